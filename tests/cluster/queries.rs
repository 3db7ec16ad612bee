//! Tags, queries and their events with real daemons.

use std::fs;

use serde_json::{Value, json};

use crate::common::{Node, node, text, wait_or_say, wait_until};

fn handler(name: &str, allow: &str, command: &str) -> String {
    format!(
        "[[hooks]]\nevent = 'query'\nname = '{name}'\nallow = '{allow}'\ncommand = '{command}'\n"
    )
}

/// Runs a query, and returns its exit status and its results by name.
fn query(node: &Node, args: &[&str]) -> (i32, Value) {
    let done = node.ask(&[&["query", "--json"], args].concat());
    let results = done.stdout.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    (done.code.unwrap(), results.map(|result| (text(&result["name"]), result)).collect())
}

fn wait_for_line(node: &Node, line: &str) -> String {
    let read = || fs::read_to_string(node.home.path().join("events")).unwrap_or_default();
    wait_or_say(line, || read().lines().any(|found| found == line), read);
    read()
}

#[test]
#[ignore = "full: slow"]
fn a_member_is_tagged_queried_renamed_and_removed() {
    let desk = node("desk")
        .set("network.secret=hush")
        .configured(
            r#"[[hooks]]
        event = ["member-added", "member-renamed", "node-joined", "broadcast"]
        topic = "deploy"
        command = 'echo "$KITH_SUMMARY" >> events'
        [[hooks]]
        event = ["tags-changed", "member-removed"]
        tag = "role=web"
        command = 'echo "$KITH_EVENT:$KITH_OLD_TAGS:$KITH_NODE_TAGS" >> events'"#,
        )
        .start();
    desk.tell(&["members", "enable"]);
    let hooks = handler("echo", "desk", r#"printf %s "$KITH_PAYLOAD""#)
        + &handler("private", "laptop", "true");
    let nas = node("nas").configured(&format!("tags = ['role=web']\n{hooks}"));
    let nas = nas.joins_by(desk.tell(&["invite"]).trim()).start();
    for line in ["nas was added", "nas is online", "tags-changed::role=web"] {
        wait_for_line(&desk, line);
    }

    let payload = "'; $(false) \x1b[2J\ndesk: ok";
    let (code, results) = query(&desk, &["echo", payload, "--timeout", "1h"]);
    assert_eq!((code, &results["nas"]["output"]), (0, &json!(payload)), "{results}");
    assert!(desk.tell(&["query", "echo", payload]).ends_with("\\u{1b}[2J\n  desk: ok\n"));
    for (name, why) in [("private", "does not allow"), ("absent", "no handler")] {
        let (code, results) = query(&desk, &[name, "--timeout", "1h"]);
        assert!(code == 1 && text(&results["nas"]["result"]).contains(why), "{results}");
    }

    let warnings = nas.ask(&["hooks"]).stderr;
    assert!(warnings.contains("allows laptop") && !warnings.contains("desk"), "{warnings}");
    for (to, code, asked) in [
        ("nas", 0, 1),
        ("desk", 1, 1),
        ("nas,desk,nas", 1, 2),
        ("nas,typo", 1, 0),
        ("", 1, 0),
        (format!("nas,{}", "ab".repeat(32)).as_str(), 1, 0),
    ] {
        let (exit, results) = query(&desk, &["echo", "--to", to, "--timeout", "1h"]);
        assert_eq!((exit, results.as_object().unwrap().len()), (code, asked), "{to}: {results}");
    }
    assert_eq!(query(&desk, &["echo", "--to", "nas", "--tag", "role=db"]), (1, json!({})));

    nas.tell(&["shout", "--topic", "deployment", "other"]);
    nas.tell(&["shout", "other"]);
    nas.tell(&["shout", "--topic", "deploy", "v1"]);
    assert!(!wait_for_line(&desk, "broadcast from nas: [topic deploy] v1").contains("other"));
    desk.tell(&["shout", "--topic", "deploy", "v2"]);
    wait_for_line(&desk, "broadcast from desk: [topic deploy] v2");
    for sender in [&nas, &desk] {
        sender.tell(&["shout", "--topic", "deploy", "--tag", "role=web", "for-others"]);
    }
    let unheard = nas.ask(&["shout", "--tag", "zone", "to-nobody"]).stderr;
    assert!(unheard.contains("no other online device has these tags"), "{unheard}");
    desk.tell(&["tag", "zone=eu"]);
    nas.tell(&["shout", "--topic", "deploy", "--tag", "zone", "v3"]);
    assert!(!wait_for_line(&desk, "broadcast from nas: [topic deploy] v3").contains("for-others"));
    desk.tell(&["tag", "--reset"]);
    nas.tell(&["tag", "role=db"]);
    wait_for_line(&desk, "tags-changed:role=web:role=db");
    nas.tell(&["tag", "--reset"]);
    wait_for_line(&desk, "tags-changed:role=db:role=web");

    nas.kill();
    desk.tell(&["stop"]);
    let desk = node("desk").set("network.secret=hush").at(desk.home.clone());
    let desk = desk.arg("-c").arg("config").start();
    for command in ["devices", "graph"] {
        assert!(desk.tell(&[command, "--tag", "role"]).contains("role=web"));
        assert!(!desk.tell(&[command, "--tag", "role=db"]).contains("nas"));
    }
    let (code, results) = query(&desk, &["echo", "--tag", "role=web", "--timeout", "1h"]);
    assert_eq!((code, &results["nas"]["state"]), (1, &json!("offline")));
    assert_eq!(query(&desk, &["echo", "--online"]), (1, json!({})));
    assert!(desk.ask(&["query", "echo", "--online"]).stderr.contains("no online device"));
    assert_eq!(query(&desk, &["echo", "--to", "nas"]).1["nas"]["state"], "offline");
    desk.tell(&["rename", "nas", "attic"]);
    wait_for_line(&desk, "nas was renamed to attic");
    desk.tell(&["remove", "attic", "--yes"]);
    let events = wait_for_line(&desk, "member-removed::role=web");
    assert_eq!(events.matches("tags-changed").count(), 3, "a restart changes no tags");
    assert_eq!(query(&desk, &["echo", "--to", "desk,attic"]), (1, json!({})), "nobody is asked");
}

#[test]
#[ignore = "full: slow"]
fn tags_survive_a_reload_and_a_crash_and_bad_ones_change_nothing() {
    let nas = node("nas").configured("tags = ['role=db']").start();
    fs::write(nas.home.path().join("config/network/default.toml"), "tags = 'role=web a=1'")
        .unwrap();
    nas.tell(&["reload"]);
    let expected = "role=web\nzone=eu\n";
    assert_eq!(nas.tell(&["tag", "zone=eu", "--remove", "a"]), expected);
    for bad in ["role", "a=b queries", "a="] {
        assert_eq!(nas.ask(&["tag", "ok=1", bad]).code, Some(2), "{bad}");
    }
    let reloaded = nas.tell(&["reload"]);
    assert!(reloaded.contains("tag --reset") && !reloaded.contains("web UI"), "{reloaded}");
    assert_eq!(nas.tell(&["tag"]), expected);
    let nas = node("nas").at(nas.kill()).start();
    wait_until("the card", || {
        nas.json("graph")["nodes"][0]["tags"] == json!({"role": "web", "zone": "eu"})
    });
}

#[test]
fn a_test_runs_hooks_on_queries_and_broadcasts_only_by_name() {
    let topic = "[[hooks]]\nevent = 'broadcast'\ntopic = 'a'\ncommand = 'echo topic >> events'";
    let nas =
        node("nas").configured(&(handler("deploy", "*", "echo query >> events") + topic)).start();
    for event in [&[][..], &["query"], &["broadcast"]] {
        let done = nas.ask(&[&["hooks", "test"], event].concat());
        assert!(done.code == Some(1) && done.stderr.contains("skipped"), "{}", done.stderr);
    }
    nas.tell(&["hooks", "test", "--name", "deploy"]);
    assert_eq!(wait_for_line(&nas, "query"), "query\n");
}

#[test]
fn mistakes_in_tags_and_callers_are_named() {
    let nas = node("nas").configured("").start();
    assert_eq!(nas.tell(&["tag", "a=b,c=d"]), "a=b\nc=d\n");
    assert!(nas.ask(&["tag", "--remove", "rol"]).stderr.contains("no tag rol"));
    assert!(nas.ask(&["devices", "--tag", "role="]).stderr.contains("value for role"));
    assert_eq!(nas.tell(&["graph", "--tag", "rol"]), "no device has these tags\n");
    let config = format!("tags = ['a=x']\n{}", handler("load", "typo", "true"));
    fs::write(nas.home.path().join("config/network/default.toml"), config).unwrap();
    let done = nas.ask(&["reload"]);
    assert!(done.stdout.contains("tag --reset"), "{}", done.stdout);
    assert!(done.stderr.contains("hook load allows typo"), "{}", done.stderr);
}

#[test]
#[ignore = "full: slow"]
fn sizes_and_run_times_of_a_query_are_bounded_and_reported() {
    let long = handler("long", "*", r#"seq 9999; printf "\377end"; exit 3"#);
    let stuck = handler("stuck", "*", "sleep 600");
    let killed = handler("killed", "*", "sleep 600") + "timeout = 0.1";
    let nas = node("nas").configured(&[long, stuck, killed].concat()).start();
    assert_eq!(query(&nas, &["stuck", "--timeout", "0.1"]).0, 4);
    let (code, results) = query(&nas, &["long"]);
    let result = &results["nas"];
    assert_eq!(json!([code, result["exit_status"], result["truncated"]]), json!([1, 3, true]));
    assert!(text(&result["output"]).ends_with("9999\n\u{fffd}end"));
    assert_eq!(query(&nas, &["killed"]).1["nas"]["result"], "failed: timed out after 0.1 s");
    for args in [&["long", &"x".repeat(4097)][..], &["a b"], &["long", "--tag", ""]] {
        assert_eq!(query(&nas, args), (2, json!({})));
    }
    assert!(!nas.json("status")["problems"].to_string().contains("hook"));
    nas.tell(&["stop"]);
}
