//! Refusals: both ends show the reason, and one decision of an owner lets a node in everywhere.

use std::time::Duration;

use super::peers::{closed_with, comes_in, connect, dialled, registry, tell};
use super::*;
use crate::address_book::AddressBook;
use crate::graph::NodeChange;
use crate::peers::{CloseReason, Command, ConnectionEnd, Effect, Event, Peers};
use crate::view::NodeState;
use crate::{ConnId, Core, Time};

/// Dials node 1 and links with it.
fn links(peers: &mut Peers, now: Time) -> ConnId {
    let command = connect(&[addr(1)]);
    let out = tell(peers, now, Event::Command(command));
    let (conn, _) = dialled(&out).into_iter().find(|(_, to)| *to == addr(1)).expect("dialled");
    let up = Event::Handshaken { conn, card: card(1, 1), rtt_us: 1, local: Some(addr(0)) };
    tell(peers, now, up);
    assert!(peers.is_up(&id(1)));
    conn
}

#[test]
fn a_refusal_before_any_card_is_evidence_once_even_after_other_failures() {
    let refusal = |bye| ConnectionEnd::Said(bye, vec![]);
    for (how, why) in [
        (refusal(CloseReason::WrongNetwork), "the secret differs"),
        (refusal(CloseReason::Banned), "banned there"),
        (ConnectionEnd::Outdated { found: id(1) }, "until it is upgraded"),
    ] {
        let mut peers = registry(0, &[], AddressBook::default());
        let conn = links(&mut peers, Time(1));
        let mut out = tell(&mut peers, Time(2), Event::Closed { conn, how: ConnectionEnd::Lost });
        let mut now = Time(2);
        for how in [ConnectionEnd::TimedOut, ConnectionEnd::TimedOut, how.clone(), how] {
            while dialled(&out).is_empty() {
                now = peers.next_wake().expect("a planned dial");
                peers.wake(now, &mut out);
            }
            out = tell(&mut peers, now, Event::Closed { conn: dialled(&out)[0].0, how });
        }
        let evidence = peers.evidence(&id(1));
        assert_eq!(
            evidence.iter().filter(|seen| seen.text.contains(why)).count(),
            1,
            "{evidence:?}"
        );
    }
}

/// The accepting end decides last, so the dialling end has a link for a moment before it is refused.
#[test]
fn a_refused_node_says_why_in_its_peers_and_its_status() {
    let me = id(0).short();
    for (bye, why) in [
        (CloseReason::Banned, format!("banned there (on that device, run: kith unban {me})")),
        (
            CloseReason::NotNamed,
            format!(
                "only pinned or allowed devices, and this node is neither (on that device, run: kith pin {}; with a member list, ask an admin for an invitation)",
                id(0)
            ),
        ),
        (CloseReason::LabelTaken, "name under a different key".into()),
        (CloseReason::Full, "it has reached its connection limit".into()),
        (CloseReason::WrongNetwork, "another network, or the secret differs".into()),
    ] {
        let mut peers = registry(0, &[], AddressBook::default());
        let conn = links(&mut peers, Time(1));
        let closed = Event::Closed { conn, how: ConnectionEnd::Said(bye, vec![]) };
        let out = tell(&mut peers, Time(2), closed);
        let row = peers.rows().into_iter().find(|row| row.id == Some(id(1))).expect("a row");
        assert!(row.problem.as_ref().is_some_and(|p| p.contains(&why)), "{bye:?}: {row:?}");
        assert_eq!(row.refused, bye != CloseReason::Full, "{bye:?}");
        assert!(
            peers.problem_texts().iter().any(|p| p.contains(&why)),
            "{:?}",
            peers.problem_texts()
        );
        let told = out.iter().any(|e| matches!(e, Effect::Notice(text) if text.contains(&why)));
        assert_eq!(told, bye != CloseReason::Full, "{bye:?}: {out:?}");
        links(&mut peers, Time::from_ms(400_000));
        assert_eq!(peers.problem_texts(), [""; 0], "there is a link");
    }
}

#[test]
fn a_goodbye_is_no_refusal() {
    let mut peers = registry(0, &[], AddressBook::default());
    let conn = links(&mut peers, Time(1));
    let how = ConnectionEnd::Said(CloseReason::Leaving, vec![]);
    tell(&mut peers, Time(2), Event::Closed { conn, how });
    assert!(!peers.rows().iter().find(|row| row.id == Some(id(1))).expect("a row").refused);
}

#[test]
fn a_stranger_with_another_secret_is_named_for_a_while() {
    let mut peers = registry(0, &[], AddressBook::default());
    let mut comes = |n: u8, at: Time| {
        let conn = peers.name_conn();
        tell(&mut peers, at, Event::Arrived { conn, from: addr(n) });
        let out = tell(&mut peers, at, Event::Closed { conn, how: ConnectionEnd::WrongNetwork });
        out.iter().filter(|e| matches!(e, Effect::Notice(_))).count()
    };
    let notices: usize = (1..=50).map(|n| comes(n, Time::from_ms(u64::from(n)))).sum();
    assert_eq!(notices, 1, "a crowd does not fill the log");
    let shown = peers.problem_texts();
    assert_eq!(shown.len(), 4, "{shown:?}");
    assert!(shown[0].contains("10.0.0.") && shown[0].contains("the secret differs"), "{shown:?}");
    assert!(peers.rows().iter().any(|row| row.problem.as_ref() == Some(&shown[0])));
    peers.wake(Time::from_ms(3_600_000), &mut Vec::new());
    assert_eq!(peers.problem_texts(), [""; 0]);
}

#[test]
fn a_refused_node_dials_ever_more_rarely_and_at_once_after_a_reload() {
    let mut peers = registry(0, &[1], AddressBook::default());
    let (mut now, mut times) = (Time(0), Vec::new());
    let mut out = tell(&mut peers, now, Event::Start);
    loop {
        for (conn, _) in dialled(&out) {
            times.push(now);
            tell(&mut peers, now, Event::Closed { conn, how: ConnectionEnd::WrongNetwork });
        }
        let next =
            peers.next_wake().expect("it tries for ever").max(now + Duration::from_micros(1));
        if next.as_ms() >= 600_000 {
            break;
        }
        now = next;
        out = Vec::new();
        peers.wake(now, &mut out);
    }
    assert!(times.len() < 60, "{times:?}");
    let gaps = times.windows(2).map(|two| two[1].since(two[0]));
    assert!(gaps.clone().all(|gap| gap <= Duration::from_secs(31)), "{times:?}");
    let late = gaps.skip(times.len() / 2).min();
    assert!(late >= Some(Duration::from_secs(14)), "{times:?}");
    let reload = Event::Configure(super::peers::policy());
    assert_eq!(dialled(&tell(&mut peers, now, reload)).len(), 1);
}

/// A refusal is logged once, and not at each attempt.
#[test]
fn a_node_that_is_refused_again_and_again_is_told_of_once() {
    let mut book = AddressBook::default();
    book.label_pins.insert("node1".into(), id(9));
    let mut peers = registry(0, &[], book);
    let mut notices = 0;
    for minute in 0..60 {
        let out = comes_in(&mut peers, Time::from_ms(minute * 60_000), card(1, 1));
        notices += out.iter().filter(|e| matches!(e, Effect::Notice(_))).count();
    }
    assert_eq!(notices, 1);
    assert!(peers.problem_texts().iter().any(|p| p.contains("identity changed")));
}

fn doubles(out: &[Effect]) -> Vec<bool> {
    let double = |e: &Effect| if let Effect::Double(is) = e { Some(*is) } else { None };
    out.iter().filter_map(double).collect()
}

/// A single sign of a second daemon is no proof: it may come from a link of the last boot that the peer has not given
/// up yet.
#[test]
fn a_second_daemon_with_our_key_is_told_of_while_it_runs() {
    let mut peers = registry(0, &[], AddressBook::default());
    let mut sign = |ms: u64| {
        let conn = links(&mut peers, Time::from_ms(ms));
        let how = ConnectionEnd::Said(CloseReason::Superseded, vec![]);
        doubles(&tell(&mut peers, Time::from_ms(ms), Event::Closed { conn, how }))
    };
    assert_eq!(sign(1_000), [false; 0]);
    assert_eq!(sign(30_000), [true]);
    assert_eq!(sign(60_000), [false; 0], "once");
    let mut out = Vec::new();
    peers.wake(Time::from_ms(200_000), &mut out);
    assert_eq!(doubles(&out), [false; 0]);
    peers.wake(Time::from_ms(600_000), &mut out);
    assert_eq!(doubles(&out), [false]);
}

#[test]
fn others_stay_calm_about_two_daemons_with_one_key_and_tell_the_newer_one() {
    let at = |epoch| Record::sign(plain_card(1, Ver { epoch, seq: 1 }).into(), &node(1));
    let mut peers = registry(0, &[], AddressBook::default());
    comes_in(&mut peers, Time(1), at(2));
    let out = comes_in(&mut peers, Time(2), at(1));
    assert_eq!(closed_with(&out), Some(CloseReason::Superseded));
    assert!(out.iter().any(|e| matches!(e, Effect::Learned(card) if *card == at(1))), "{out:?}");
    assert!(!out.iter().any(|e| matches!(e, Effect::Notice(_))), "{out:?}");
    assert_eq!(peers.problem_texts(), [""; 0]);
    assert!(peers.rows().iter().all(|row| row.problem.is_none()));
}

/// The card of node 2 with the label of node 1, as if the machine of node 1 was reinstalled.
fn anew() -> Record {
    let label = Text::new("node1").expect("short");
    Record::sign(Card { label, ..plain_card(2, Ver::default()) }.into(), &node(2))
}

fn words(out: &[Effect]) -> Option<Text<1024>> {
    out.iter().find_map(|e| if let Effect::Tags(words) = e { Some(words.clone()) } else { None })
}

/// The tags on the card of node 3, after the owner of node 3 has let in node 2 as the successor of node 1.
fn decision() -> Text<1024> {
    let mut peers = registry(3, &[], AddressBook::default());
    comes_in(&mut peers, Time(1), card(1, 1));
    assert_eq!(closed_with(&comes_in(&mut peers, Time(2), anew())), Some(CloseReason::LabelTaken));
    tell(&mut peers, Time(3), Event::Command(Command::Unpin(id(1))));
    let out = comes_in(&mut peers, Time(4), anew());
    assert!(peers.is_up(&id(2)));
    words(&out).expect("it tells others")
}

/// Whether a node lets in node 2, after node 3 has named node 2 as the successor of node 1.
fn heeds(secret: bool, trusted: bool, first_at_seed: bool, old_is_there: bool) -> bool {
    let mut book = AddressBook::default();
    book.label_pins.insert("node1".into(), id(1));
    if trusted {
        book.trusted.insert(id(3));
    }
    book.addr_pins.insert(addr(3), id(if first_at_seed { 3 } else { 4 }));
    let mut peers = registry(0, &[3], book);
    let mut policy = super::peers::policy();
    policy.rules.secret = secret;
    tell(&mut peers, Time(0), Event::Configure(policy));
    let seen = |n: u8, state, card| NodeChange { id: id(n), state, card: Some(card) };
    let old = if old_is_there { NodeState::Alive } else { NodeState::Failed };
    let said = Card { tags: decision(), ..plain_card(3, Ver { epoch: 1, seq: 2 }) };
    let said = Record::sign(said.into(), &node(3));
    let graph = vec![seen(1, old, card(1, 1)), seen(2, NodeState::Alive, anew())];
    tell(&mut peers, Time(1), Event::Graph(graph));
    tell(&mut peers, Time(2), Event::Graph(vec![seen(3, NodeState::Alive, said)]));
    let mut out = Vec::new();
    peers.wake(Time(0) + Duration::from_secs(1), &mut out);
    closed_with(&comes_in(&mut peers, Time::from_ms(2000), anew())).is_none()
}

#[test]
fn one_decision_lets_a_node_in_everywhere_and_a_strangers_word_nowhere() {
    assert!(heeds(true, false, false, false), "all who know the secret count");
    assert!(heeds(false, true, false, false), "pinned by hand");
    assert!(heeds(false, false, true, false), "the first at a configured address");
    assert!(!heeds(false, false, false, false), "anybody");
    assert!(!heeds(true, true, true, true), "the one that has the label is there");
}
