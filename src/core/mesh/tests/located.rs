//! How the registry dials a member that global discovery has located.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::peers::{comes_in, dialled, registry, tell};
use super::{card, id};
use crate::access::{AccessHold, Roster};
use crate::address_book::AddressBook;
use crate::peers::{
    ConnectionEnd, DiscoveryState, Effect, Event, Location, MEET_FOR, Peers, Punching,
};
use crate::{Core, Time};

const WITHIN: Duration = Duration::from_secs(60);

fn at(text: &str) -> SocketAddr {
    text.parse().unwrap()
}

/// Node 0 of the members 0 and 1. Node 2 was removed.
fn searching() -> Peers {
    let members = (0..2).map(|n| (id(n), format!("n{n}"))).collect();
    let removed = [id(2)].into();
    let roster = Some(Arc::new(Roster { members, removed, ..Roster::default() }));
    let mut peers =
        registry(0, &[], AddressBook::default()).with_members(roster, AccessHold::Nobody);
    tell(&mut peers, Time(0), Event::Discovery(DiscoveryState::Searching));
    peers
}

fn located(n: u8, punches_from: &[&str]) -> Event {
    let addrs = punches_from.iter().copied().map(at).collect();
    let punching = Some(Punching { port: 50_000, addrs, within: WITHIN });
    Event::Located(Location { peer: id(n), addrs: vec![at("198.51.100.7:8100")], punching })
}

/// Fails each attempt at once for two minutes. Returns when and where holes were punched.
fn punches(peers: &mut Peers, mut out: Vec<Effect>) -> Vec<(Time, SocketAddr)> {
    let (mut now, mut punches) = (Time(0), Vec::new());
    loop {
        while let Some(effect) = out.pop() {
            if let Effect::MeetAt { addr, .. } = effect {
                punches.push((now, addr));
            }
            if let Effect::MeetAt { conn, .. } | Effect::Dial { conn, .. } = effect {
                out.extend(tell(peers, now, Event::Closed { conn, how: ConnectionEnd::Refused }));
            }
        }
        match peers.next_wake().filter(|due| *due < Time(0) + 2 * WITHIN) {
            Some(due) => now = due.max(Time(now.0 + 1)),
            None => return punches,
        }
        peers.wake(now, &mut out);
    }
}

fn advice(peers: &Peers, now: Time) -> String {
    peers.discovery_advice(now, &id(1)).map(|advice| advice.text).unwrap_or_default()
}

#[test]
fn its_address_is_dialled_and_holes_are_punched_at_a_steady_pace_until_the_window_ends() {
    let mut peers = searching();
    assert!(advice(&peers, Time(0)).contains("has no current record"));
    let out = tell(&mut peers, Time(0), located(1, &["198.51.100.7:60000", "10.0.0.9:60000"]));
    assert_eq!(Vec::from_iter(dialled(&out).iter().map(|dial| dial.1)), [at("198.51.100.7:8100")]);
    assert!(advice(&peers, Time(0)).starts_with("trying hole punching"));
    let expected = (0..15).map(|n| (Time(0) + n * MEET_FOR, at("198.51.100.7:60000")));
    assert_eq!(punches(&mut peers, out), Vec::from_iter(expected));
    assert!(advice(&peers, Time(0) + WITHIN).contains("forward TCP port 8100 on either router"));
}

#[test]
fn hole_punching_ends_with_a_connection_or_when_global_discovery_is_turned_off() {
    for is_connected in [true, false] {
        let mut peers = searching();
        let mut out = tell(&mut peers, Time(0), located(1, &["198.51.100.7:60000"]));
        out.extend(match is_connected {
            true => comes_in(&mut peers, Time(0), card(1, 1)),
            false => tell(&mut peers, Time(0), Event::Discovery(DiscoveryState::Refused)),
        });
        assert_eq!(punches(&mut peers, out).len(), 1);
        assert_eq!(advice(&peers, Time(0)).is_empty(), is_connected);
    }
}

#[test]
fn a_removed_device_is_not_dialled_whatever_its_record_says() {
    let mut peers = searching();
    let out = tell(&mut peers, Time(0), located(2, &["198.51.100.7:60000"]));
    assert!(dialled(&out).is_empty() && punches(&mut peers, out).is_empty());
}
