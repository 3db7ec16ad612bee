//! How nodes find each other.

use crate::common::{node, wait_for_full_mesh, wait_or_say, wait_until};

#[test]
fn two_nodes_print_each_others_pings_also_when_nothing_is_logged() {
    let first = node("").in_memory().set("network.period=0.2").start();
    let second = node("bob").in_memory().env("RUST_LOG", "off").arg("--period").arg("0.2");
    let second = second.joins(first.addr).start();
    let from_second = format!("ping from bob ({}): \"", second.short());
    let from_first = format!(" ({}): \"", first.short());
    let heard = || first.stdout().contains(&from_second) && second.stdout().contains(&from_first);
    wait_or_say("pings", heard, || format!("{}\n{}", first.stdout(), second.stdout()));
    assert_eq!(second.stderr(), "", "RUST_LOG=off means silence");
    for line in second.stdout().lines() {
        assert!(line.starts_with("ping from ") && line.ends_with(" ms"), "{line}");
    }
}

/// Host names are resolved after the start, so a slow name server does not delay the daemon.
#[test]
#[ignore = "full: slow"]
fn a_name_is_joined_and_one_that_leads_nowhere_is_a_problem() {
    let first = node("alice").start();
    let port = first.addr.port();
    let second = node("bob").arg("--connect").arg(format!("localhost:{port}")).start();
    wait_until("a link by a name", || second.linked(&first.id));
    let lost = node("carol").arg("--connect").arg("no.such.name.invalid:1").start();
    let problems = || lost.json("status")["problems"].to_string();
    wait_or_say(
        "the name",
        || problems().contains("cannot resolve no.such.name.invalid:1"),
        problems,
    );
    let status = lost.json("status");
    assert_eq!((&status["joined"], &status["health"]), (&false.into(), &"degraded".into()));
    assert!(lost.tell(&["peers"]).contains("no.such.name"));
}

#[test]
#[ignore = "full: slow"]
fn a_shout_reaches_everyone_once() {
    let first = node("alice").start();
    let second = node("bob").joins(first.addr).start();
    let third = node("carol").joins(first.addr).start();
    let nodes = [first, second, third];
    wait_for_full_mesh(&nodes);
    let said = nodes[0].tell(&["shout", "the", "king\x1b[2J", "is", "dead"]);
    assert!(said.contains("2 connections"), "{said}");
    let line = format!("shout from alice ({}): \"the king\\u{{1b}}[2J is dead\"", nodes[0].short());
    for node in &nodes[1..] {
        wait_or_say("the shout", || node.stdout().contains(&line), || node.stdout());
        assert_eq!(node.stdout().matches(&line).count(), 1);
    }
    assert!(!nodes[0].stdout().contains("shout from"), "nobody hears himself");
}
