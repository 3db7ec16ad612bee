//! Tests of the forwarder's decisions.

use kith_base::wire::bounded::Text;
use kith_mesh::Ver;
use kith_mesh::access::Roster;
use kith_mesh::graph::NodeChange;
use kith_mesh::record::{Card, Record};
use kith_mesh::samples::{id, node, plain_card};
use kith_mesh::view::NodeState;

use super::*;
use crate::TunnelRequest;

const NOW: Time = Time::from_ms(1000);
const HOUR: Duration = Duration::from_secs(3600);

fn card(n: u8, epoch: u64) -> Record {
    let label = Text::new(format!("n{n}")).expect("short");
    let card = Card { label, ..plain_card(n, Ver { epoch, seq: 1 }) };
    Record::sign(card.into(), &node(n))
}

fn up(n: u8, direct: bool) -> Event {
    Event::LinkUp { peer: id(n), card: card(n, 1), direct }
}

fn tell_all(forwarder: &mut Forwarder, event: Event) -> Vec<Effect> {
    let mut out = Vec::new();
    forwarder.handle(NOW, event, &mut out);
    out
}

/// The effects of an event, without those about the use of links.
fn tell(forwarder: &mut Forwarder, event: Event) -> Vec<Effect> {
    let mut out = tell_all(forwarder, event);
    out.retain(|effect| !matches!(effect, Effect::LinkUse { .. }));
    out
}

fn wake(forwarder: &mut Forwarder, after: Duration) -> Vec<Effect> {
    let mut out = Vec::new();
    forwarder.wake(NOW + after, &mut out);
    out
}

fn policy(offers: &[&str], carried_max: usize) -> Policy {
    let offers = offers.iter().map(|offer| offer.parse().expect("an offer")).collect();
    Policy { offers, carried_max, connections_max: 3, resume_timeout: HOUR }
}

fn forwarder(offers: &[&str], carried_max: usize) -> Forwarder {
    Forwarder::new(id(1), policy(offers, carried_max))
}

fn carry(handle: StreamHandle, path: &[u8]) -> Event {
    let to = StreamTarget::Carry(List::first_of(path.iter().map(|n| id(*n))));
    Event::Opened { handle, peer: id(2), to }
}

fn new_tunnel(port: u16) -> StreamTarget {
    StreamTarget::Tunnel(TunnelRequest { id: port.into(), port, attempt: 1, resume: false })
}

/// Node `n` asks for its tunnel 7 on a stream with handle `attempt`.
fn request(n: u8, port: u16, attempt: u64) -> Event {
    let to = StreamTarget::Tunnel(TunnelRequest { id: 7, port, attempt, resume: attempt > 1 });
    Event::Opened { handle: attempt, peer: id(n), to }
}

/// A node that is linked with nodes 2 and 3, and has accepted a tunnel of node 2 as connection 1.
fn serving(offers: &[&str]) -> Forwarder {
    let mut forwarder = forwarder(offers, 0);
    tell(&mut forwarder, up(2, true));
    tell(&mut forwarder, up(3, true));
    let out = tell(&mut forwarder, request(2, 22, 1));
    assert!(matches!(out[..], [Effect::Connect { handle: 1, port: 22, .. }]), "{out:?}");
    forwarder
}

#[track_caller]
fn assert_ends(out: &[Effect], expected: StreamHandle, reason: &str) {
    let ends = |effect: &Effect| match effect {
        Effect::Refuse { handle, why } | Effect::GiveUp { handle, why } => {
            *handle == expected && why.contains(reason)
        }
        _ => false,
    };
    assert!(out.iter().any(ends), "{out:?}");
}

#[test]
fn a_port_is_reached_by_whom_it_is_offered_to_and_a_refusal_names_the_setting() {
    let mut forwarder = forwarder(&[&format!("22 for {}", id(2))], 0);
    tell(&mut forwarder, up(2, true));
    tell(&mut forwarder, up(3, true));
    let mut open = |n, port| {
        let to = new_tunnel(port);
        tell(&mut forwarder, Event::Opened { handle: 7, peer: id(n), to })
    };
    assert!(matches!(open(2, 22)[..], [Effect::Connect { handle: 7, port: 22, .. }]));
    assert_ends(&open(3, 22), 7, "forward.offer");
    assert_ends(&open(2, 23), 7, "forward.offer");
}

#[test]
fn streams_are_carried_to_directly_linked_nodes_and_only_so_many() {
    let mut forwarder = forwarder(&[], 2);
    tell(&mut forwarder, up(3, true));
    tell(&mut forwarder, up(7, false));
    let refused = |out: Vec<Effect>| matches!(out[..], [Effect::Refuse { .. }]);
    let next = id(3);
    let to = StreamTarget::Link;
    assert_eq!(tell(&mut forwarder, carry(1, &[3])), [Effect::PassOn { handle: 1, next, to }]);
    for path in [&[5][..], &[1], &[2], &[7], &[]] {
        assert!(refused(tell(&mut forwarder, carry(9, path))), "{path:?}");
    }
    let to = StreamTarget::Carry(List::first_of([id(6)]));
    let passed = tell(&mut forwarder, carry(2, &[3, 6]));
    assert_eq!(passed, [Effect::PassOn { handle: 2, next, to }]);
    assert_ends(&tell(&mut forwarder, carry(3, &[3])), 3, "full (carry.links_max = 2)");
    tell(&mut forwarder, Event::Ended { handle: 1 });
    assert!(!refused(tell(&mut forwarder, carry(3, &[3]))));
}

#[test]
fn a_connection_waits_for_its_link_and_not_for_ever() {
    let mut forwarder = forwarder(&[], 0);
    let peer = id(2);
    let wanted = |handle| Event::Wanted { handle, to: peer, port: 80 };
    assert_eq!(tell(&mut forwarder, wanted(1)), [Effect::NeedLink(peer)]);
    let open = Effect::Open {
        handle: 1,
        peer,
        request: TunnelRequest { id: 1, port: 80, attempt: 1, resume: false },
    };
    assert_eq!(tell(&mut forwarder, up(2, false)), [open]);
    tell(&mut forwarder, Event::LinkDown { peer });
    tell(&mut forwarder, Event::Ended { handle: 1 });
    tell(&mut forwarder, wanted(2));
    assert!(wake(&mut forwarder, RETRY_EVERY).contains(&Effect::NeedLink(peer)));
    tell(&mut forwarder, Event::RelayFailed { peer, why: "full".into() });
    let no_link = Effect::NoLink { handle: 2, peer, relay: Some("full".into()) };
    let unused = Effect::LinkUse { peer, usage: LinkUse::Unused };
    assert_eq!(wake(&mut forwarder, LINK_WITHIN), [no_link, unused]);
    assert_eq!(forwarder.next_wake(), None);
}

#[test]
fn a_connection_to_a_node_that_has_refused_this_one_fails_with_that_reason() {
    let mut forwarder = forwarder(&[], 0);
    tell(&mut forwarder, Event::LinkDenied { peer: id(2), why: "banned".into() });
    tell(&mut forwarder, Event::Wanted { handle: 1, to: id(2), port: 22 });
    assert_ends(&wake(&mut forwarder, LINK_WITHIN), 1, "banned");
}

#[test]
fn only_the_peer_that_opened_a_tunnel_resumes_it_and_only_with_a_newer_request() {
    let mut forwarder = serving(&["22", "23"]);
    assert_ends(&tell(&mut forwarder, request(3, 22, 2)), 2, "cannot resume");
    assert_ends(&tell(&mut forwarder, request(2, 23, 3)), 3, "cannot resume");
    let resumed = Effect::Resume { handle: 5, connection: 1 };
    assert_eq!(tell(&mut forwarder, request(2, 22, 5)), [resumed]);
    for stale in [4, 5] {
        assert_ends(&tell(&mut forwarder, request(2, 22, stale)), stale, "stale");
    }
    assert_eq!(tell(&mut forwarder, request(4, 22, 6)), [Effect::Discard(6)], "it has no link");
    assert_eq!(forwarder.connections().count(), 1);
}

#[test]
fn withdrawing_or_redirecting_an_offer_ends_its_tunnels_and_refuses_their_resumes() {
    for offers in [&[][..], &[&*format!("22 for {}", id(3))], &["22=nas.lan:22"]] {
        let mut forwarder = serving(&[&format!("22 for {}", id(2))]);
        assert_eq!(tell(&mut forwarder, Event::Configure(policy(&["22"], 0))), []);
        assert_ends(&tell(&mut forwarder, Event::Configure(policy(offers, 0))), 1, "withdrawn");
        assert_ends(&tell(&mut forwarder, request(2, 22, 2)), 2, "");
        assert_eq!(forwarder.connections().count(), 0);
    }
}

#[test]
fn an_interrupted_tunnel_waits_for_the_network_until_its_timeout() {
    let mut forwarder = serving(&["22"]);
    tell(&mut forwarder, Event::LinkDown { peer: id(2) });
    assert_eq!(wake(&mut forwarder, HOUR - RETRY_EVERY), [Effect::Recover]);
    assert_ends(&wake(&mut forwarder, HOUR), 1, "forward.resume_timeout");
    assert_eq!(forwarder.next_wake(), None);
}

#[test]
fn a_tunnel_is_freed_early_when_its_other_end_is_gone() {
    let graph = |state, epoch| {
        Event::Nodes(vec![NodeChange { id: id(2), state, card: Some(card(2, epoch)) }])
    };
    for (event, reason) in [
        (graph(NodeState::Left, 1), "stopped"),
        (graph(NodeState::Alive, 2), "restarted"),
        (Event::LinkDenied { peer: id(2), why: "banned".into() }, "banned"),
    ] {
        let mut forwarder = serving(&["22"]);
        tell(&mut forwarder, Event::LinkDown { peer: id(2) });
        assert_eq!(tell(&mut forwarder, graph(NodeState::Failed, 1)), []);
        assert_eq!(tell(&mut forwarder, graph(NodeState::Left, 0)), [], "an earlier boot left");
        assert_ends(&tell(&mut forwarder, event), 1, reason);
    }
    let mut forwarder = serving(&["22"]);
    tell(&mut forwarder, Event::Detached { handle: 1, attempt: 1 });
    assert_eq!(wake(&mut forwarder, Duration::from_secs(29)), []);
    assert_ends(&wake(&mut forwarder, Duration::from_secs(30)), 1, "abandoned");
}

#[test]
fn connections_past_the_limit_are_refused_by_name_but_resumes_are_not() {
    let mut forwarder = serving(&["22"]);
    let wanted = |handle| Event::Wanted { handle, to: id(3), port: 80 };
    for handle in [10, 11] {
        assert!(matches!(tell(&mut forwarder, wanted(handle))[..], [Effect::Open { .. }]));
    }
    assert_ends(&tell(&mut forwarder, wanted(12)), 12, "forward.connections_max");
    let to = new_tunnel(22);
    let incoming = Event::Opened { handle: 13, peer: id(3), to };
    assert_ends(&tell(&mut forwarder, incoming), 13, "forward.connections_max");
    assert!(matches!(tell(&mut forwarder, request(2, 22, 2))[..], [Effect::Resume { .. }]));
}

#[test]
fn the_registry_learns_whether_tunnels_or_carried_streams_depend_on_a_link() {
    let mut forwarder = forwarder(&[], 1);
    let told = |n, usage| Effect::LinkUse { peer: id(n), usage };
    assert_eq!(tell_all(&mut forwarder, up(2, false)), []);
    tell(&mut forwarder, up(3, true));
    let out = tell_all(&mut forwarder, Event::Wanted { handle: 1, to: id(2), port: 22 });
    assert_eq!(out[0], told(2, LinkUse::Tunnels));
    tell(&mut forwarder, Event::Established { handle: 1 });
    let out = tell_all(&mut forwarder, carry(2, &[3]));
    assert_eq!(out[..2], [told(3, LinkUse::PlainStreams), told(2, LinkUse::PlainStreams)]);
    assert_eq!(wake(&mut forwarder, HOUR), []);
    tell(&mut forwarder, Event::Ended { handle: 2 });
    let out = wake(&mut forwarder, HOUR);
    assert!(out.contains(&told(2, LinkUse::Tunnels)) && out.contains(&told(3, LinkUse::Unused)));
    tell(&mut forwarder, Event::Ended { handle: 1 });
    assert_eq!(wake(&mut forwarder, HOUR), [told(2, LinkUse::Unused)]);
}

#[test]
fn the_web_ui_needs_a_grant_which_no_offer_implies_and_which_opens_no_port() {
    let mut forwarder = forwarder(&["22", "8100"], 0);
    tell(&mut forwarder, up(2, true));
    tell(&mut forwarder, up(3, true));
    assert_ends(&tell(&mut forwarder, request(2, WEB_UI_PORT, 1)), 1, NOT_GRANTED);
    tell(&mut forwarder, Event::WebUiGrants([id(2)].into()));
    assert_ends(&tell(&mut forwarder, request(3, WEB_UI_PORT, 1)), 1, NOT_GRANTED);
    assert_ends(&tell(&mut forwarder, request(2, 23, 1)), 1, NOT_OFFERED);
    let out = tell(&mut forwarder, request(2, WEB_UI_PORT, 1));
    assert!(matches!(out[..], [Effect::Connect { handle: 1, port: WEB_UI_PORT, .. }]), "{out:?}");
    assert_eq!(tell(&mut forwarder, Event::Configure(policy(&[], 0))), []);
    assert_ends(&tell(&mut forwarder, Event::WebUiGrants(BTreeSet::new())), 1, NOT_GRANTED);
    assert_ends(&tell(&mut forwarder, request(2, WEB_UI_PORT, 2)), 2, NOT_GRANTED);
}

#[test]
fn a_replica_reaches_only_ports_that_name_it_and_loses_its_other_connections() {
    let mut forwarder = serving(&["22", &format!("23 for {}", id(2))]);
    let members = [2, 3].map(|n| (id(n), format!("n{n}"))).into();
    let roster =
        Roster { members, replicas: [(([1; 16], id(2)), None)].into(), ..Roster::default() };
    let access = Access { roster: Some(roster.into()), ..Access::default() };
    assert_ends(&tell(&mut forwarder, Event::Access(access.into())), 1, "offer");
    let mut open = |handle, n, port| {
        tell(&mut forwarder, Event::Opened { handle, peer: id(n), to: new_tunnel(port) })
    };
    assert_ends(&open(7, 2, 22), 7, "forward.offer");
    assert!(matches!(open(8, 2, 23)[..], [Effect::Connect { port: 23, .. }]));
    assert!(matches!(open(9, 3, 22)[..], [Effect::Connect { port: 22, .. }]));
}
