//! Real daemons that find each other by multicast DNS. Each runs in its own network namespace, on a common
//! bridge that is isolated from the real network.

use std::fs;
use std::path::Path;
use std::time::Instant;

use crate::common::namespace::Machine;
use crate::common::{Node, Setup, wait_or_say, wait_until};

/// Machines on an isolated local network, which is removed on drop.
pub struct Lan {
    hub: Machine,
    pub hosts: Vec<Machine>,
}

impl Lan {
    /// A network without machines. If this process may not create one, prints that and returns `None`.
    pub fn new() -> Option<Lan> {
        if !Machine::allowed() {
            return None;
        }
        let hub = Machine::new();
        hub.run("ip link add bridge type bridge");
        hub.run("ip link set bridge up");
        Some(Lan { hub, hosts: Vec::new() })
    }

    /// Adds a machine without an address and returns its number.
    pub fn machine(&mut self) -> usize {
        let host = Machine::new();
        let n = self.hosts.len();
        self.hub.run(&format!("ip link add b{n} type veth peer name eth0 netns {}", host.pid()));
        self.hub.run(&format!("ip link set b{n} master bridge up"));
        self.hosts.push(host);
        n
    }

    /// Gives a machine its address.
    pub fn plug_in(&self, n: usize) {
        self.hosts[n].run(&format!("ip address add 10.77.0.{}/24 dev eth0", n + 1));
        self.hosts[n].run("ip link set eth0 up");
    }

    /// Replaces the address of a machine by the one that ends in `last`.
    pub fn readdress(&self, n: usize, last: usize) {
        self.hosts[n].run("ip -4 address flush dev eth0");
        self.hosts[n].run(&format!("ip address add 10.77.0.{last}/24 dev eth0"));
    }

    /// A daemon with discovery on a new machine with an address.
    fn node(&mut self, label: &str) -> Setup {
        let n = self.machine();
        self.plug_in(n);
        self.on(n, label).set("network.discovery.mdns=true")
    }

    pub fn on(&self, n: usize, label: &str) -> Setup {
        self.hosts[n].node(label)
    }
}

pub fn wait_for_link(one: &Node, other: &Node) {
    let both = || one.linked(&other.id) && other.linked(&one.id);
    let what = format!("a link between {} and {}", one.label, other.label);
    wait_or_say(&what, both, || format!("{}\n{}", one.stderr(), other.stderr()));
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_those_of_one_network_find_each_other_without_any_address_and_nobody_else_is_dialled() {
    let Some(mut lan) = Lan::new() else { return };
    let one = lan.node("one").start();
    let stranger = lan.node("stranger").set("network.name=office").start();
    let silent = lan.node("silent").set("network.discovery.mdns=false").start();

    let begun = Instant::now();
    let mut two = lan.node("two").start();
    wait_for_link(&one, &two);
    println!("linked {:.2} s after the second one was started", begun.elapsed().as_secs_f64());

    // Once a third node is linked, `stranger` and `silent` have had enough time to link, too.
    let three = lan.node("three").start();
    wait_for_link(&one, &three);
    wait_for_link(&two, &three);
    for other in [&stranger, &silent] {
        let peers = other.json("peers");
        assert!(peers["peers"].as_array().is_some_and(Vec::is_empty), "{}: {peers}", other.label);
        for ours in [&one, &two, &three] {
            assert_eq!(ours.peer(&other.id), serde_json::Value::Null, "{}", ours.label);
        }
    }
    let heard = one.stderr();
    assert!(!heard.contains(stranger.short()), "{heard}");
    assert!(!silent.stderr().contains("mDNS"), "{}", silent.stderr());

    // `leave` removes the address book, so the node must find the others again.
    two.tell(&["leave"]);
    two.end();
    let begun = Instant::now();
    let two = lan.on(3, "two").set("network.discovery.mdns=true").at(two.home.clone()).start();
    wait_for_link(&one, &two);
    println!("linked again {:.2} s after it came back", begun.elapsed().as_secs_f64());
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_an_interface_that_comes_later_is_used_and_a_reload_switches_it_on_and_off() {
    let Some(mut lan) = Lan::new() else { return };
    let late = lan.machine();
    let one = lan.on(late, "one").set("network.discovery.mdns=true").start();
    let says = |node: &Node, what: &str| node.stderr().contains(what);
    wait_until("the warning", || says(&one, "no usable interface"));
    lan.plug_in(late);

    let there = lan.machine();
    lan.plug_in(there);
    let config = tempfile::tempdir().expect("a directory");
    fs::create_dir(config.path().join("network")).expect("a directory");
    let switch = |on: bool| {
        let text = format!("[network.discovery]\nmdns = {on}\n");
        fs::write(config.path().join("network/default.toml"), text).expect("our own file");
    };
    switch(false);
    let dir = config.path().to_str().expect("UTF-8").to_owned();
    let two = lan.on(there, "two").arg("-c").arg(dir).start();
    switch(true);
    assert!(two.tell(&["reload"]).contains("applied: network.discovery.mdns"));
    wait_for_link(&one, &two);
    switch(false);
    two.tell(&["reload"]);
    // With discovery switched off, `two` keeps its link but does not find new nodes.
    let three = lan.node("three").start();
    wait_for_link(&one, &three);
    assert!(one.linked(&two.id));
    assert!(!says(&two, &format!("{} is announced", three.short())), "{}", two.stderr());
}

/// A DNS record: name, type, class, TTL of two minutes, data.
fn record(name: &[u8], kind: u16, data: &[u8]) -> Vec<u8> {
    let mut out = name.to_vec();
    out.extend(kind.to_be_bytes());
    out.extend([0, 1, 0, 0, 0, 120]);
    out.extend(u16::try_from(data.len()).expect("short").to_be_bytes());
    out.extend(data);
    out
}

fn name(labels: &[&[u8]]) -> Vec<u8> {
    let mut out = Vec::new();
    for label in labels {
        out.push(u8::try_from(label.len()).expect("short"));
        out.extend(*label);
    }
    out.push(0);
    out
}

/// An unsolicited mDNS response.
fn message(records: &[Vec<u8>]) -> Vec<u8> {
    let mut out = vec![0, 0, 0x84, 0, 0, 0];
    out.extend(u16::try_from(records.len()).expect("few").to_be_bytes());
    out.extend([0; 4]);
    out.extend(records.concat());
    out
}

/// An announcement of kith with this TXT record, for an address that nobody has.
fn announcement(instance: &[u8], txt: &[u8]) -> Vec<u8> {
    announcement_at(instance, txt, b"evil", &[[10, 77, 0, 250]])
}

fn announcement_at(instance: &[u8], txt: &[u8], host: &[u8], addresses: &[[u8; 4]]) -> Vec<u8> {
    let service: [&[u8]; 3] = [b"_kith", b"_tcp", b"local"];
    let (full, host) = (name(&[&[instance][..], &service].concat()), name(&[host, b"local"]));
    let srv = [&[0, 0, 0, 0, 0x1f, 0xa4][..], &host].concat();
    let mut records =
        vec![record(&name(&service), 12, &full), record(&full, 33, &srv), record(&full, 16, txt)];
    records.extend(addresses.iter().map(|address| record(&host, 1, address)));
    message(&records)
}

/// Sends the messages to all machines on the local network.
fn shout(host: &Machine, home: &Path, messages: &[Vec<u8>]) {
    let files = home.join("shouts");
    fs::create_dir_all(&files).expect("a directory");
    for (n, message) in messages.iter().enumerate() {
        fs::write(files.join(format!("{n:05}")), message).expect("our own file");
    }
    let script = "for m in shouts/*; do cat \"$m\" >/dev/udp/224.0.0.251/5353; done; rm -r shouts";
    let done = host.command("bash").args(["-c", script]).current_dir(home).status();
    assert!(done.expect("bash").success());
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_what_strangers_shout_on_the_local_network_harms_nobody() {
    let Some(mut lan) = Lan::new() else { return };
    let mut one = lan.node("one").start();
    wait_until("the announcement", || one.stderr().contains("mDNS: announced"));
    let stranger = lan.machine();
    lan.plug_in(stranger);
    lan.hosts[stranger].run("ip route add 224.0.0.0/4 dev eth0");
    let before = one.memory_kib();

    let text = |word: &str| [&[u8::try_from(word.len()).expect("short")], word.as_bytes()].concat();
    let id = "id=".to_owned() + &"7".repeat(64);
    let hostile: Vec<Vec<u8>> = vec![
        Vec::new(),
        vec![0; 3],
        vec![0xff; 8000],
        // A compressed name that points to itself.
        message(&[[&[0xc0, 12][..], &[0, 12, 0, 1, 0, 0, 0, 9, 0, 2, 0xc0, 12]].concat()]),
        announcement(b"\x1b[2Jevil\0\xff", &text("v=1")),
        announcement(&[b'x'; 63], &[255]),
        announcement(b"long", &text(&"n=".repeat(120))),
        announcement(b"none", &[]),
        announcement(
            b"copy",
            &[text("v=1"), text(&id), text(&format!("n={}", "0".repeat(32)))].concat(),
        ),
    ];
    shout(&lan.hosts[stranger], one.home.path(), &hostile);
    one.assert_well();
    let peers = one.json("peers");
    assert!(peers["peers"].as_array().is_some_and(Vec::is_empty), "{peers}");
    assert!(!one.stderr().contains('\x1b'), "{}", one.stderr());

    // The library discards names that belong to no service when its cache is full.
    let names: Vec<Vec<u8>> = (0..60)
        .map(|m| {
            let host = |n: u32| name(&[format!("h{m}-{n}").as_bytes(), b"local"]);
            message(&(0..250).map(|n| record(&host(n), 1, &[10, 77, 0, 250])).collect::<Vec<_>>())
        })
        .collect();
    shout(&lan.hosts[stranger], one.home.path(), &names);

    // It keeps the records of services, and would then ignore real nodes. A busy machine drops many
    // packets, so each round has new services.
    let addresses: Vec<[u8; 4]> = (0..200).map(|n| [10, 78, 0, n]).collect();
    let mut hosts = (0..).map(|n: u32| format!("h{n}").into_bytes());
    let is_overrun = || {
        let services = hosts.by_ref().take(60);
        let flood: Vec<Vec<u8>> =
            services.map(|host| announcement_at(&host, &[0], &host, &addresses)).collect();
        shout(&lan.hosts[stranger], one.home.path(), &flood);
        one.stderr().contains("too much traffic")
    };
    wait_or_say("the end of listening", is_overrun, || one.stderr());
    let grown = one.memory_kib().saturating_sub(before);
    println!("the floods cost {grown} KiB");
    assert!(grown < 32 * 1024, "{grown} KiB");

    let begun = Instant::now();
    let two = lan.node("two").start();
    wait_for_link(&one, &two);
    println!("linked {:.2} s after the second one was started", begun.elapsed().as_secs_f64());
    one.assert_well();
}
