//! Two members exchange files and letters and use each other's ports, wherever they are. They hold an ssh session and
//! a synced folder through idling and an outage. Both are linked with a third member that everybody can dial.

use std::fmt::Write as _;
use std::fs;
use std::io::{Read, Write as _};
use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::common::internet::{Host, Internet, Place};
use crate::common::{Done, Node, wait_or_say};
use crate::reach::{folder, ssh};

const PLACES: [Place; 5] =
    [Place::Open, Place::Home, Place::RandomPorts, Place::DoubleNat, Place::OnlyIpv6];
/// Interval between the starts of two pairs. All pairs then run at the same time.
const STAGGER: Duration = Duration::from_secs(2);
/// Longer than an unused relayed link stays open.
const IDLE: Duration = Duration::from_secs(70);
/// Long enough for all links of a member to be given up.
const OUTAGE: Duration = Duration::from_secs(8);
/// The local port by which a member reaches the other's ssh server.
const SSH_PORT: u16 = 2022;
/// Bytes of each file: so few that the whole file takes hardly longer than its first byte.
const FILE: usize = 20_000;
/// Timeout of each download, letter and page, in seconds.
const PATIENCE: &str = "20";
/// The port of each member's web server, and the local port by which the other member reaches it.
const PORTS: (u16, u16) = (8080, 2080);
const PAGE: &str = "a page of the other member";

/// A member of a network of three.
struct Member {
    place: Place,
    host: Host,
    node: Node,
}

/// What one member received from another one.
struct Exchange {
    from: Place,
    to: Place,
    /// How long the file took.
    took: Duration,
    /// What did not work, and why.
    failed: Vec<String>,
    /// How the two are linked in the end.
    way: String,
}

/// Starts a member that knows only `carol`.
fn start(label: &str, (place, host): (Place, Host), network: &str, carol: SocketAddr) -> Member {
    let offer = format!("forward.offer=[\"{}\", \"{}\"]", PORTS.0, ssh::PORT);
    let node = host.machine.node(label).set(network).set(&offer).joins(carol).start();
    Member { place, host, node }
}

/// Gets a file, a letter and a page from `sender`.
fn exchange(sender: &Member, receiver: &Member) -> Exchange {
    let mut failed = Vec::new();
    let mut check = |what: &str, done: Done, good: bool| {
        if done.code != Some(0) || !good {
            failed.push(format!("{what}: {done:?}"));
        }
    };
    let (here, there) = (&receiver.node, &sender.node);
    let (path, got) = (there.home.path().join("file"), here.home.path().join("got"));
    let bytes: Vec<u8> = there.id.bytes().cycle().take(FILE).collect();
    fs::write(&path, &bytes).expect("our own file");
    let ticket = there.tell(&["share", path.to_str().expect("UTF-8")]);
    let begun = Instant::now();
    let done = here.ask(&["get", ticket.trim(), "--out", "got", "--timeout", PATIENCE]);
    let took = begun.elapsed();
    check("file", done, fs::read(got).is_ok_and(|got| got == bytes));

    let letter = ["push", "--to", &here.id, "--msg", "hello", "--wait", "--timeout", PATIENCE];
    check("letter", there.ask(&letter), true);

    let server = sender.host.machine.listen(PORTS.0);
    thread::spawn(move || {
        let (mut stream, _) = server.accept().expect("a request");
        let _ = stream.read(&mut [0; 1024]);
        write!(stream, "HTTP/1.0 200 OK\r\n\r\n{PAGE}").expect("it waits for an answer");
    });
    let (to, local) = (format!("{}:{}", there.id, PORTS.0), PORTS.1.to_string());
    here.tell(&["forward", &local, &to]);
    let mut curl = receiver.host.machine.command("curl");
    curl.args(["-sS", "--max-time", PATIENCE, &format!("http://127.0.0.1:{local}/")]);
    let done = Done::of(curl.output().expect("curl"));
    let good = done.stdout == PAGE;
    check("page", done, good);
    Exchange { from: sender.place, to: receiver.place, took, failed, way: String::new() }
}

/// Each member saves a file.
fn save_both(members: [&Member; 2], when: &str) {
    for member in members {
        folder::save(&member.node, &format!("{} {when}", member.node.label), 1);
    }
}

/// Waits until each member has the file that [`save_both`] has made on the other.
fn receive_both([one, other]: [&Member; 2], when: &str) -> Result<(), String> {
    folder::receive(&one.node, &format!("{} {when}", other.node.label), 1)?;
    folder::receive(&other.node, &format!("{} {when}", one.node.label), 1)
}

/// Holds an ssh session and a folder through idling, and through an outage of the client.
fn hold(internet: &Internet, client: &Member, server: &Member) -> Result<(), String> {
    let both = [client, server];
    let sshd = ssh::Server::start(&server.host.machine);
    let target = format!("{}:{}", server.node.id, ssh::PORT);
    client.node.tell(&["forward", &SSH_PORT.to_string(), &target]);
    let mut session = sshd.login(&client.host.machine, SSH_PORT);
    session.echo("at first")?;
    folder::join(&server.node, &folder::add(&client.node));
    save_both(both, "at first");
    receive_both(both, "at first")?;

    thread::sleep(IDLE);
    save_both(both, "after idling");
    receive_both(both, "after idling")?;
    session.echo("after idling")?;

    internet.disconnect(&client.host);
    save_both(both, "in the outage");
    let typed = session.send("in the outage");
    thread::sleep(OUTAGE);
    internet.reconnect(&client.host);
    receive_both(both, "in the outage")?;
    typed?;
    session.expect("in the outage")?;
    session.echo("after the outage")
}

/// How a node is linked with another one.
fn way(node: &Node, other: &Node) -> String {
    let peer = node.peer(&other.id);
    match &peer["over"] {
        _ if peer["link"] != "up" => "no link".into(),
        Value::Array(over) if !over.is_empty() => "over carol".into(),
        _ => "direct".into(),
    }
}

/// Lets two members exchange files, letters and pages in both directions. At the start, both know only `carol`.
fn try_pair(
    internet: &Internet,
    number: usize,
    places: [(Place, Host); 2],
    open: &Host,
) -> [Exchange; 2] {
    let network = format!("network.name=pair-{number}");
    let mut carol = open.machine.node("carol").set(&network).start();
    let start = |label, place: (Place, Host)| {
        let v6 = place.0 == Place::OnlyIpv6;
        let ip = if v6 { open.ipv6().into() } else { open.public.into() };
        start(label, place, &network, SocketAddr::new(ip, carol.addr.port()))
    };
    let [one, other] = places;
    let (one, other) = (start("alice", one), start("bob", other));
    let logs = || [&one, &other].map(|member| member.node.stderr()).join("\n---- the other:\n");
    let known =
        || one.node.sees(&other.node.id) == "alive" && other.node.sees(&one.node.id) == "alive";
    wait_or_say("both know each other", known, logs);
    let mut done = [exchange(&one, &other), exchange(&other, &one)];
    if one.place.can_be_direct(other.place) {
        // At first the link may lead over carol. A direct link replaces it later.
        wait_or_say("a direct link", || way(&one.node, &other.node) == "direct", logs);
    }
    for exchange in &mut done {
        exchange.way = way(&one.node, &other.node);
    }
    // Each place is the client in some of its pairs.
    let (client, server) = if number.is_multiple_of(2) { (&one, &other) } else { (&other, &one) };
    if let Err(why) = hold(internet, client, server) {
        eprintln!("---- {:?} to {:?}: {why}\n{}", client.place, server.place, logs());
        done[number % 2].failed.push(why);
    }
    for mut node in [one.node, other.node] {
        node.assert_well();
    }
    carol.assert_well();
    done
}

/// All exchanges as a table: a row for each sender's place, a column for each receiver's.
fn table(done: &[Exchange]) -> String {
    let mut text = format!("{:12}", "from");
    PLACES.iter().for_each(|place| write!(text, "{:>18}", format!("{place:?}")).expect("memory"));
    for from in PLACES {
        write!(text, "\n{:12}", format!("{from:?}")).expect("memory");
        for to in PLACES {
            let cell = done.iter().find(|cell| (cell.from, cell.to) == (from, to));
            let cell = cell.map_or_else(String::new, |cell| match cell.failed.len() {
                0 => format!("{} {:.1} s", cell.way, cell.took.as_secs_f64()),
                n => format!("{n} failed"),
            });
            write!(text, "{cell:>18}").expect("memory");
        }
    }
    text
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_members_at_any_two_places_exchange_data_and_keep_ssh_and_a_folder_through_an_outage() {
    let Some(mut internet) = Internet::new().filter(|_| ssh::installed()) else { return };
    let open = internet.host(Place::Open);
    internet.add_ipv6(&open);
    let mut pairs = Vec::new();
    for (n, one) in PLACES.into_iter().enumerate() {
        for other in &PLACES[n..] {
            pairs.push([one, *other].map(|place| (place, internet.host(place))));
        }
    }
    let begun = Instant::now();
    let done: Vec<Exchange> = thread::scope(|scope| {
        let mut running = Vec::new();
        for (number, places) in pairs.into_iter().enumerate() {
            let (internet, open) = (&internet, &open);
            running.push(scope.spawn(move || try_pair(internet, number, places, open)));
            thread::sleep(STAGGER);
        }
        running.into_iter().flat_map(|pair| pair.join().expect("the pair came up")).collect()
    });
    println!("{}\nin {:.0} s", table(&done), begun.elapsed().as_secs_f64());
    let failed = done.iter().filter(|cell| !cell.failed.is_empty());
    let failed = failed.map(|cell| format!("{:?} to {:?}: {:?}", cell.from, cell.to, cell.failed));
    let failed: Vec<String> = failed.collect();
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}
