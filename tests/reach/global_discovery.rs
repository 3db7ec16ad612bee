//! Members of which none has an address that the others know. They find each other through a DHT.

use std::io::{Read, Write};
use std::net::Ipv4Addr;
use std::process::Stdio;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use tempfile::TempDir;

use crate::common::clock::{Clock, HOUR, MINUTE};
use crate::common::dht::{BOOTSTRAP, Dht};
use crate::common::internet::{Host, Internet, Place};
use crate::common::{Node, Setup, terminal, text, wait_at_most, wait_or_say};
use crate::reach::ssh;

/// Twice the time that finding a device may take.
const FOUND_WITHIN: Duration = Duration::from_mins(3);
const PLACES: [Place; 6] = [
    Place::Open,
    Place::Home,
    Place::RandomPorts,
    Place::DoubleNat,
    Place::OnlyIpv6,
    Place::Ipv6Firewall,
];

/// An internet with a DHT.
fn lab() -> Option<(Internet, Dht)> {
    let mut internet = Internet::new()?;
    let dht = Dht::start(&mut internet)?;
    Some((internet, dht))
}

/// Open hosts share one segment, on which they must not find each other as in a LAN.
fn setup(host: &Host, label: &str) -> Setup {
    let setup = host.machine.node(label).set("network.controller.listen.port=8100");
    setup.set("network.discovery.mdns=false").set(BOOTSTRAP)
}

/// The settings of a device that has created or joined a network.
fn again(host: &Host, label: &str, home: Arc<TempDir>) -> Setup {
    setup(host, label).arg("-p").arg("home").at(home)
}

/// The first device of a network.
fn admin(host: &Host) -> Node {
    let home = Arc::new(TempDir::new().unwrap());
    let dir = home.path().join(".config/kith/network");
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("home.toml"), "[network]\nname = \"home\"\n").unwrap();
    let node = again(host, "desk", home).start();
    node.tell(&["members", "enable"]);
    node
}

/// The flags with which a command finds both the settings and the daemon.
fn flags(node: &Node) -> [String; 2] {
    ["--profile=home".into(), format!("-sstate.dir={}", node.state.display())]
}

fn set_discovery(node: &Node, value: &str) {
    let [profile, state] = flags(node);
    node.tell(&[&profile, &state, "config", "set", "global_discovery", value]);
}

fn discovery(node: &Node) -> String {
    text(&node.json("status")["global_discovery"])
}

fn join(host: &Host, label: &str, invitation: &str) -> Node {
    joined(setup(host, label).joins_by(invitation))
}

fn joined(joining: Setup) -> Node {
    let mut node = joining.spawn();
    let has_joined = || node.stdout().contains("joined as");
    wait_at_most(FOUND_WITHIN, "a join", has_joined, || node.stderr());
    node.wait_ready();
    node
}

/// A desk and a laptop that are connected, and use global discovery.
fn network(desk: &Host, laptop: &Host) -> [Node; 2] {
    let desk = admin(desk);
    set_discovery(&desk, "true");
    let laptop = join(laptop, "laptop", &desk.tell(&["invite"]));
    until_connected(&desk, &laptop);
    [desk, laptop]
}

/// Waits until each has the other's card.
fn until_connected(one: &Node, other: &Node) {
    let are_connected = || one.sees(&other.id) == "alive" && other.sees(&one.id) == "alive";
    let logs = || [one, other].map(Node::stderr).join("\n---- the other:\n");
    wait_at_most(FOUND_WITHIN, "a connection", are_connected, logs);
}

fn stop(mut node: Node) -> Arc<TempDir> {
    node.assert_well();
    node.tell(&["stop"]);
    node.end();
    node.home.clone()
}

fn until_why(node: &Node, about: &str, words: &str) {
    let why = || node.ask(&["why", about]).stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    wait_at_most(FOUND_WITHIN, words, || why().contains(words), || why() + &node.stderr());
}

/// Two devices meet by an invitation, and again at other addresses and with different clocks.
fn meet_twice([first, second]: [[Host; 2]; 2]) {
    let [desk, laptop] = network(&first[0], &first[1]).map(stop);
    let mut clock = Clock::new(laptop.path());
    clock.skip(MINUTE, &[]);
    let desk = again(&second[0], "desk", desk).start();
    let laptop = again(&second[1], "laptop", laptop).on(&clock).start();
    until_connected(&desk, &laptop);
    laptop.tell(&["push", "--to", "desk", "--msg", "hello", "--wait", "--timeout", "30"]);
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_every_pair_that_can_be_direct_joins_and_connects_also_after_both_have_moved() {
    let Some((mut internet, _dht)) = lab() else { return };
    thread::scope(|scope| {
        for (n, one) in PLACES.into_iter().enumerate() {
            for other in PLACES[n..].iter().copied().filter(|other| one.can_be_direct(*other)) {
                // The inviter is the one that is harder to reach.
                let hosts = [(); 2].map(|()| [other, one].map(|place| internet.host(place)));
                let named = thread::Builder::new().name(format!("{other:?} and {one:?}"));
                named.spawn_scoped(scope, || meet_twice(hosts)).unwrap();
            }
        }
    });
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_an_ssh_session_outlives_a_change_of_the_homes_address() {
    let Some((mut internet, dht)) = lab().filter(|_| ssh::installed()) else { return };
    let [home, away] = [Place::Home; 2].map(|place| internet.host(place));
    let [desk, laptop] = network(&home, &away);
    let server = ssh::Server::start(&home.machine);
    desk.tell(&["offer", "22", "--to", "laptop"]);
    laptop.tell(&["forward", "2022", "desk:22"]);
    let mut session = server.login(&away.machine, 2022);
    session.echo("before").unwrap();

    let before = dht.packets();
    home.readdress(Ipv4Addr::new(198, 51, 100, 77));
    session.send("meanwhile").unwrap();
    wait_at_most(FOUND_WITHIN, "a search", || dht.packets() > before, || laptop.stderr());
    until_connected(&desk, &laptop);
    session.expect("meanwhile").unwrap();
    session.echo("after").unwrap();
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_the_dht_hears_nothing_until_it_is_wanted_nor_while_all_are_connected() {
    let Some((mut internet, dht)) = lab() else { return };
    let [open, home, away] = [Place::Open, Place::Home, Place::Home].map(|at| internet.host(at));
    let desk = admin(&open);
    let laptop = join(&away, "laptop", &desk.tell(&["invite"]));
    until_connected(&desk, &laptop);
    let [desk, laptop] = [desk, laptop].map(stop);
    let dir = TempDir::new().unwrap();
    let mut clock = Clock::new(dir.path());
    let desk = again(&home, "desk", desk).on(&clock).start();
    let laptop = again(&away, "laptop", laptop).on(&clock).start();
    let daemons = [desk.process(), laptop.process()];
    clock.pass(MINUTE / 2, &daemons);
    assert_eq!(dht.packets(), 0);
    until_why(&laptop, "desk", "config set global_discovery true");
    assert!(laptop.ask(&["doctor"]).stdout.contains("config set global_discovery true"));

    [&desk, &laptop].into_iter().for_each(|node| set_discovery(node, "true"));
    until_connected(&desk, &laptop);
    let are_idle = || [&desk, &laptop].map(discovery) == ["idle"; 2];
    wait_or_say("the end of both searches", are_idle, || desk.stderr());
    let before = dht.packets();
    clock.pass(MINUTE, &daemons);
    assert!(before > 0 && dht.packets() == before, "{}", desk.stderr());

    // The admin's setting reaches a device that leaves it open, and no device that refuses.
    set_discovery(&laptop, "auto");
    set_discovery(&desk, "false");
    wait_or_say("the admin's no", || discovery(&laptop) == "off", || laptop.stderr());
    set_discovery(&desk, "true");
    wait_or_say("the admin's yes", || discovery(&laptop) == "idle", || laptop.stderr());
    set_discovery(&laptop, "false");
    wait_or_say("a refusal", || discovery(&laptop) == "refused", || laptop.stderr());
    drop(desk);
    clock.skip(HOUR, &daemons[1..]);
    let before = dht.packets();
    clock.pass(MINUTE / 2, &daemons[1..]);
    assert_eq!(dht.packets(), before);
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_why_names_a_symmetric_nat_and_a_blocked_dht_which_delays_nothing_else() {
    let Some((mut internet, dht)) = lab() else { return };
    let [open, home, cafe] =
        [Place::Open, Place::Home, Place::RandomPorts].map(|at| internet.host(at));
    let [desk, laptop] = network(&open, &cafe);
    let desk = again(&home, "desk", stop(desk)).start();
    for (node, other) in [(&laptop, "desk"), (&desk, "laptop")] {
        until_why(node, other, "no direct connection is possible without an open port");
    }

    internet.disconnect(&dht.host);
    let desk = stop(desk);
    let laptop = again(&cafe, "laptop", stop(laptop)).start();
    until_why(&laptop, "desk", "global discovery gets no answer from the DHT");
    let desk = again(&open, "desk", desk).start();
    laptop.tell(&["connect", &format!("{}:8100", open.public)]);
    wait_or_say("a connection", || laptop.linked(&desk.id), || laptop.stderr());
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_an_earlier_invitation_works_if_both_turn_it_on_and_a_used_one_is_suspected() {
    let Some((mut internet, dht)) = lab() else { return };
    let [home, away, late] = [Place::Home; 3].map(|place| internet.host(place));
    let desk = admin(&home);
    let line = desk.tell(&["invite"]);
    set_discovery(&desk, "true");
    let joining = |host| setup(host, "laptop").set("global_discovery=true").joins_by(&line);
    until_connected(&desk, &joined(joining(&away)));

    let dir = TempDir::new().unwrap();
    let mut clock = Clock::new(dir.path());
    let mut late = joining(&late).on(&clock).spawn();
    while late.is_running() {
        clock.skip(MINUTE / 120, &[late.process(), dht.process()]);
    }
    wait_or_say("the advice", || late.stderr().contains("invite --list"), || late.stderr());
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_invite_offers_it_on_a_terminal_and_only_a_yes_turns_it_on() {
    let Some((mut internet, _dht)) = lab() else { return };
    let [home, away] = [Place::Home; 2].map(|place| internet.host(place));
    let desk = admin(&home);
    let invite = |answer: &str| {
        let line =
            [home.machine.within().join(" "), flags(&desk).join(" ") + " invite"].join(" kith ");
        let mut command = terminal(&line, &desk.command(&[]));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut typing = child.stdin.take().unwrap();
        writeln!(typing, "{answer}").unwrap();
        let mut shown = String::new();
        child.stdout.take().unwrap().read_to_string(&mut shown).unwrap();
        assert!(child.wait().unwrap().success(), "{shown}");
        shown
    };
    assert!(desk.ask(&["invite"]).stderr.contains("turn on global_discovery"));
    assert!(invite("").contains("whose nodes are strangers"));
    assert_eq!(discovery(&desk), "off");

    let shown = invite("y");
    assert!(shown.contains("It works from anywhere"), "{shown}");
    let line = shown.split_whitespace().rfind(|word| word.starts_with("kithjoin")).unwrap();
    until_connected(&desk, &join(&away, "laptop", line));
}
