//! Outgoing links through a proxy.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crate::common::internet::{Host, Internet, Place};
use crate::common::{Node, program, wait_or_say};

const USER: &str = "carmen";
const PASSWORD: &str = "hunter2";
/// [`USER`] and [`PASSWORD`] in HTTP basic authentication.
const TOKEN: &str = "Y2FybWVuOmh1bnRlcjI=";

/// An HTTP CONNECT and SOCKS5 proxy that requires a password. It stops listening when dropped.
struct MockProxy {
    addr: SocketAddr,
    /// The addresses that it has connected to.
    targets: Arc<Mutex<Vec<SocketAddr>>>,
    ended: Arc<AtomicBool>,
}

impl MockProxy {
    fn start(host: &Host) -> MockProxy {
        let addr = SocketAddr::from((host.public, 3128));
        let proxy = MockProxy { addr, targets: Arc::default(), ended: Arc::default() };
        let targets = proxy.targets.clone();
        let ended = proxy.ended.clone();
        thread::scope(|scope| {
            scope.spawn(|| {
                // A new thread is in the same network as the thread that starts it.
                host.machine.enter();
                let listener = TcpListener::bind(addr).expect("the port is free");
                listener.set_nonblocking(true).expect("a socket can do that");
                thread::spawn(move || {
                    while !ended.load(Ordering::Relaxed) {
                        let targets = targets.clone();
                        match listener.accept() {
                            Ok((client, _)) => drop(thread::spawn(move || serve(client, &targets))),
                            Err(_) => thread::sleep(Duration::from_millis(20)),
                        }
                    }
                });
            });
        });
        proxy
    }

    fn targets(&self) -> Vec<SocketAddr> {
        self.targets.lock().expect("no panic while locked").clone()
    }
}

impl Drop for MockProxy {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
    }
}

fn serve(mut client: TcpStream, targets: &Mutex<Vec<SocketAddr>>) -> io::Result<()> {
    client.set_nonblocking(false)?;
    let mut first = [0];
    client.peek(&mut first)?;
    let (target, success) = match first {
        [5] => (socks5(&mut client)?, &b"\x05\0\0\x01\0\0\0\0\0\0"[..]),
        _ => (http(&mut client)?, &b"HTTP/1.1 200 Connection established\r\n\r\n"[..]),
    };
    let Some(target) = target else { return Ok(()) };
    targets.lock().expect("no panic while locked").push(target);
    let server = TcpStream::connect(target)?;
    client.write_all(success)?;
    let copy = |mut from: &TcpStream, mut to: &TcpStream| {
        // Either end may reset its connection.
        let _ = io::copy(&mut from, &mut to);
        let _ = to.shutdown(Shutdown::Both);
    };
    thread::scope(|scope| {
        scope.spawn(|| copy(&client, &server));
        copy(&server, &client);
    });
    Ok(())
}

/// Reads a request. Returns its target if the credentials are right.
fn http(client: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let lines = BufReader::new(&*client).lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    if !head.contains(&format!("Proxy-Authorization: Basic {TOKEN}")) {
        // Like some real proxies, this one quotes the request.
        write!(client, "HTTP/1.1 407 {head:?}\r\n\r\n")?;
        return Ok(None);
    }
    Ok(head[0].split(' ').nth(1).and_then(|target| target.parse().ok()))
}

/// Like [`http`], for SOCKS5.
fn socks5(client: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    fn bytes<const N: usize>(client: &mut TcpStream) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        client.read_exact(&mut bytes).map(|()| bytes)
    }
    fn counted(client: &mut TcpStream) -> io::Result<Vec<u8>> {
        let mut field = vec![0; bytes::<1>(client)?[0].into()];
        client.read_exact(&mut field).map(|()| field)
    }
    bytes::<1>(client)?;
    counted(client)?;
    client.write_all(&[5, 2])?;
    bytes::<1>(client)?;
    let known = [counted(client)?, counted(client)?] == [USER.as_bytes(), PASSWORD.as_bytes()];
    client.write_all(&[1, u8::from(!known)])?;
    if !known {
        return Ok(None);
    }
    let [.., a, b, c, d, high, low] = bytes::<10>(client)?;
    Ok(Some(([a, b, c, d], u16::from_be_bytes([high, low])).into()))
}

/// Checks that no log, command or bundle shows the credentials.
fn assert_no_credentials(node: &Node) {
    let bundle = node.home.path().join("bundle.json");
    let mut shown = String::new();
    for args in [
        &["status", "--json"][..],
        &["peers"],
        &["config", "--running", "--origin"],
        &["doctor", "--bundle", bundle.to_str().expect("UTF-8")],
    ] {
        let done = node.ask(args);
        shown += &(done.stdout + &done.stderr);
    }
    shown += &std::fs::read_to_string(bundle).expect("written");
    shown += &node.stderr();
    for secret in [USER, PASSWORD, &TOKEN[..12]] {
        assert!(!shown.contains(secret), "{secret} in {shown}");
    }
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_public_addresses_are_dialled_through_the_proxy_and_local_ones_directly() {
    let Some(mut internet) = Internet::new() else { return };
    let outside = internet.host(Place::Open);
    for scheme in ["http", "socks5"] {
        let server = outside.machine.node("server").start();
        let seed = SocketAddr::new(outside.public.into(), server.addr.port());
        let proxy_host = internet.host(Place::Open);
        let proxy = MockProxy::start(&proxy_host);
        let office = internet.host(Place::Home);
        office.routers[0].script(&format!(
            "nft insert rule ip home through iifname lan ip daddr != {} drop",
            proxy_host.public
        ));
        let url = format!("network.proxy={scheme}://{USER}:{PASSWORD}@{}", proxy.addr);
        let client = office.machine.node("client").set(&url).set("log.levels=trace");
        let client = client.joins(seed).start();
        wait_or_say("a link through the proxy", || client.linked(&server.id), || client.stderr());
        client.tell(&["ping", "server"]);
        assert_eq!(client.json("status")["nat"], "unknown", "the server only sees the proxy");

        let colleague = office.machine.node("colleague").start();
        let lan = Ipv4Addr::new(10, office.public.octets()[3], 0, 2);
        client.tell(&["connect", &format!("{lan}:{}", colleague.addr.port())]);
        assert!(proxy.targets().iter().all(|target| *target == seed), "{:?}", proxy.targets());

        let doctor = client.ask(&["doctor"]).stdout;
        assert!(doctor.contains(&format!("go through {scheme}://{}", proxy.addr)), "{doctor}");
        assert_no_credentials(&client);
    }
}

/// Syncthing silently connected directly when its proxy was down (syncthing/syncthing#3006).
#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_proxy_that_fails_is_named_and_not_bypassed() {
    let Some(mut internet) = Internet::new() else { return };
    let outside = internet.host(Place::Open);
    let server = outside.machine.node("server").start();
    let seed = SocketAddr::new(outside.public.into(), server.addr.port());
    let proxy = MockProxy::start(&outside);
    let office = internet.host(Place::Home);
    for (scheme, port, why) in [
        ("http", proxy.addr.port(), "requires a valid user name and password"),
        ("socks5", proxy.addr.port(), "requires a valid user name and password"),
        ("socks5", 9, "cannot be reached"),
    ] {
        let server_addr = SocketAddr::new(proxy.addr.ip(), port);
        let url = format!("network.proxy={scheme}://{USER}:{PASSWORD}0@{server_addr}");
        let client = office.machine.node("client").set(&url).joins(seed).start();
        let expected = format!("the proxy {scheme}://{server_addr} {why}");
        let status = || client.ask(&["status", "--json"]).stdout;
        wait_or_say(&expected, || status().contains(&expected), status);
        assert_eq!(server.json("status")["counters"]["links_up_in"], 0);
        assert_no_credentials(&client);
    }
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_doctor_suggests_the_setting_if_a_proxy_variable_is_set() {
    let home = tempfile::tempdir().expect("a directory");
    let url = format!("http://{USER}:{PASSWORD}@proxy.invalid:3128");
    let done = program(home.path()).env("https_proxy", url).arg("doctor").output().expect("starts");
    let shown = String::from_utf8_lossy(&done.stdout);
    assert!(shown.contains("https_proxy is set") && shown.contains("set network.proxy"), "{shown}");
    assert!(!shown.contains(PASSWORD), "{shown}");
}
