//! Dials the initial addresses in parallel.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use kith_mesh::proxy::Proxy;
use kith_os::timeout::within;
use kith_text::address::look_up;

use crate::cli::doctor::facts::{DialResult, SeedResult};

/// Maximum number of addresses that are dialled.
const TRIED_MAX: usize = 16;
const DIAL: Duration = Duration::from_secs(2);
/// Timeout for resolving a name and dialling all its addresses.
const ALL: Duration = Duration::from_secs(6);

/// Checks whether anything listens at the targets. Those that are reached through `proxy` are not dialled.
pub fn probe(targets: Vec<String>, proxy: Option<&Proxy>) -> Vec<SeedResult> {
    dial(targets, &[], proxy).0
}

/// Checks whether anything listens at the proxy's address.
pub fn dial_proxy(proxy: &Proxy) -> DialResult {
    let server = proxy.server.clone();
    let dial = move || match look_up(&server) {
        Ok(addrs) => connect(addrs, ToString::to_string),
        Err(error) => DialResult::Unknown(error.to_string()),
    };
    within(ALL, dial).unwrap_or_else(|| DialResult::Failed("timed out".into()))
}

/// Dials the targets, but at most `TRIED_MAX` of them. Returns the results in the order of the targets, and the number
/// of targets that were not dialled. `listens` has the addresses of this node.
pub fn dial(
    mut targets: Vec<String>,
    listens: &[SocketAddr],
    proxy: Option<&Proxy>,
) -> (Vec<SeedResult>, usize) {
    let untried = targets.len().saturating_sub(TRIED_MAX);
    targets.truncate(TRIED_MAX);
    let dials: Vec<_> = targets
        .into_iter()
        .map(|target| {
            let (name, listens) = (target.clone(), listens.to_vec());
            let proxy = proxy.cloned();
            let dial = std::thread::Builder::new().spawn(move || {
                within(ALL, move || one(&name, &listens, proxy.as_ref()))
                    .unwrap_or_else(|| DialResult::Failed("timed out".into()))
            });
            (target, dial)
        })
        .collect();
    let end =
        |dial: std::io::Result<std::thread::JoinHandle<DialResult>>| match dial.map(|d| d.join()) {
            Ok(Ok(end)) => end,
            _ => DialResult::Failed("it could not be tested".into()),
        };
    (
        dials.into_iter().map(|(target, dial)| SeedResult { target, end: end(dial) }).collect(),
        untried,
    )
}

fn one(target: &str, listens: &[SocketAddr], proxy: Option<&Proxy>) -> DialResult {
    let addrs: Vec<SocketAddr> = match look_up(target) {
        Ok(addrs) => addrs.into_iter().take(4).collect(),
        Err(error) => return DialResult::Unknown(error.to_string()),
    };
    let is_mine = |addr: &SocketAddr| {
        let here = |listen: &SocketAddr| {
            listen == addr || listen.ip().is_unspecified() && addr.ip().to_canonical().is_loopback()
        };
        listens.iter().any(|listen| listen.port() == addr.port() && here(listen))
    };
    if addrs.iter().any(is_mine) {
        return DialResult::Myself;
    }
    if proxy.is_some_and(|proxy| addrs.iter().any(|addr| proxy.applies_to(*addr))) {
        return DialResult::Proxied;
    }
    connect(addrs, in_words)
}

/// Tries the addresses in turn. `explain` words the error of the last one.
fn connect(addrs: Vec<SocketAddr>, explain: fn(&std::io::Error) -> String) -> DialResult {
    let mut why = "the name has no address".to_owned();
    for addr in addrs {
        match TcpStream::connect_timeout(&addr, DIAL) {
            Ok(_) => return DialResult::Answered,
            Err(error) => why = explain(&error),
        }
    }
    DialResult::Failed(why)
}

fn in_words(error: &std::io::Error) -> String {
    match error.kind() {
        std::io::ErrorKind::ConnectionRefused => "kith isn't running there".into(),
        std::io::ErrorKind::TimedOut => "no response within 2 s".into(),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_is_dialled_and_none_of_them_is_this_node() {
        let there = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let there = there.local_addr().map(|addr| (there, addr)).expect("bound");
        // Bound, so that no other test listens there.
        let deaf = tokio::net::TcpSocket::new_v4().expect("a socket");
        deaf.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
        let gone = deaf.local_addr().expect("bound");
        let mine = "[::]:8100".parse().expect("an address");
        let targets = [
            there.1.to_string(),
            gone.to_string(),
            "no.such.name.invalid:1".into(),
            "127.0.0.1:8100".into(),
        ];
        let many = std::iter::repeat_n("127.0.0.1:8100".to_owned(), 20);
        let (seeds, untried) = dial(targets.into_iter().chain(many).collect(), &[mine], None);
        assert_eq!((seeds.len(), untried), (16, 8));
        assert_eq!(seeds[0].end, DialResult::Answered);
        assert_eq!(seeds[1].end, DialResult::Failed("kith isn't running there".into()));
        assert!(matches!(seeds[2].end, DialResult::Unknown(_)), "{:?}", seeds[2]);
        assert_eq!(seeds[3].end, DialResult::Myself);
    }
}
