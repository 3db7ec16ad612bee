//! The rules of queries, on node 1. The tests play the other nodes.

use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::Blob;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::anti_entropy::topology;
use super::*;
use crate::access::{Access, AccessHold, Roster};
use crate::gossip::Gossip;
use crate::query::QueryResponse::{Answer, Expired, Ready, Refused};
use crate::query::*;
use crate::tags::TagFilter;
use crate::topology::{Effect, Event, Topology};
use crate::{Core, Time};

struct Bench {
    node: Topology,
    now: Time,
    effects: Vec<Effect>,
}

fn frame(path: &[u8], message: &QueryMessage) -> QueryFrame {
    QueryFrame::sign(List::first_of(path.iter().map(|n| id(*n))), message, &node(path[0]))
}

fn prepare(name: &str, tags: &[&str]) -> QueryRequest {
    QueryRequest::Prepare { name: name.parse().unwrap(), filter: TagFilter::parse(tags).unwrap() }
}

fn answer() -> QueryAnswer {
    let exit = HandlerExit::Error(Text::first_of(&"e".repeat(999)));
    QueryAnswer { exit, output: Text::first_of(&"x".repeat(TEXT_BYTES_MAX)), truncated: true }
}

fn members(names: &[(u8, &str)]) -> Access {
    let members = names.iter().map(|(n, name)| (id(*n), name.to_string())).collect();
    let names = names.iter().map(|(n, name)| (name.to_string(), id(*n))).collect();
    Access {
        roster: Some(Arc::new(Roster { members, names, ..Roster::default() })),
        ..Access::default()
    }
}

impl Bench {
    /// Node 1 has the handlers `load` and `other`, and a link with node 2.
    fn new(session: u64, allow: &str) -> Bench {
        let mut bench =
            Bench { node: topology(1).with_session(session), now: Time(0), effects: Vec::new() };
        let handlers = ["load", "other"]
            .map(|name| QueryHandler { name: name.parse().unwrap(), allow: vec![allow.into()] });
        bench.tell(Event::Query(QueryEvent::Handlers(handlers.into())));
        bench.link(2, card(2, 1), &[1]);
        bench
    }

    fn link(&mut self, n: u8, card: Record, peers: &[u8]) {
        self.tell(Event::LinkUp {
            peer: id(n),
            dir: Direction::Out,
            rtt_us: 9,
            addr: addr(n),
            card,
        });
        self.tell(Event::Measured { peer: id(n), rtt_us: 9 });
        self.tell(Event::Learned { record: links(n, 1, peers) });
        self.pass(2);
    }

    fn tell(&mut self, event: Event) {
        self.node.handle(self.now, event, &mut self.effects);
    }

    fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds * 4 {
            self.now = self.now + Duration::from_millis(250);
            self.node.wake(self.now, &mut self.effects);
        }
    }

    fn receive(&mut self, frame: QueryFrame) {
        self.tell(Event::FromPeer { peer: id(2), gossip: Gossip::Query(Box::new(frame)) });
    }

    /// Takes the messages that were sent, each with the neighbor that got it.
    fn sent(&mut self) -> Vec<(NodeId, QueryMessage)> {
        let sent = self.effects.extract_if(.., |effect| matches!(effect, Effect::Send { .. }));
        sent.filter_map(|effect| match effect {
            Effect::Send { peer, gossip: Gossip::Query(frame) } => {
                Some((peer, frame.open(&node(0)).unwrap()))
            }
            _ => None,
        })
        .collect()
    }

    /// Sends a request of node 3 through node 2.
    fn ask(&mut self, number: u64, request: &QueryRequest) -> Option<QueryResponse> {
        self.sent();
        self.receive(frame(&[3, 2, 1], &QueryMessage::Request(number, request.clone())));
        self.sent().pop().map(|(_, message)| match message {
            QueryMessage::Response(_, response) => response,
            other => panic!("{other:?}"),
        })
    }

    fn permitted_run(&mut self, name: &str, within_ms: u32) -> QueryRequest {
        let Some(Ready(permit)) = self.ask(0, &prepare(name, &[])) else { panic!("no permit") };
        QueryRequest::Run {
            name: name.parse().unwrap(),
            permit,
            within_ms,
            payload: Text::default(),
        }
    }

    fn finish(&mut self, number: u64) {
        self.tell(Event::Query(QueryEvent::Finished(CallId { caller: id(3), number }, answer())));
    }

    fn runs(&self) -> Vec<u64> {
        Vec::from_iter(self.effects.iter().filter_map(|effect| match effect {
            Effect::Query(QueryEffect::Run(id, ..)) => Some(id.number),
            _ => None,
        }))
    }

    /// Starts a query whose number is the session.
    fn start(&mut self) {
        let query = Query {
            name: "remote".parse().unwrap(),
            payload: Text::default(),
            filter: TagFilter::default(),
            online_only: false,
            to: None,
            timeout: Duration::from_secs(15),
        };
        self.tell(Event::Query(QueryEvent::Start(0, Box::new(query))));
    }

    fn progress(&self) -> Vec<QueryProgress> {
        Vec::from_iter(self.effects.iter().filter_map(|effect| match effect {
            Effect::Query(QueryEffect::Progress(_, progress)) => Some(progress.clone()),
            _ => None,
        }))
    }
}

#[test]
fn a_replay_runs_nothing_during_or_after_the_run_or_after_a_restart_with_the_same_clock() {
    let mut bench = Bench::new(7, "*");
    let run = bench.permitted_run("load", 600_000);
    assert_eq!([bench.ask(1, &run), bench.ask(1, &run)], [None, None]);
    bench.finish(1);
    for seconds in [59, 540] {
        bench.pass(seconds);
        assert_eq!(bench.ask(1, &run), Some(Answer(answer())));
    }
    bench.pass(1);
    assert_eq!((bench.ask(1, &run), bench.runs()), (Some(Expired), vec![1]));
    let mut restarted = Bench::new(8, "*");
    assert_eq!((restarted.ask(1, &run), restarted.runs()), (Some(Expired), vec![]));
}

#[test]
fn long_timeouts_do_not_use_up_the_rate_and_a_forgotten_call_does_not_run_again() {
    let mut bench = Bench::new(7, "*");
    let first = bench.permitted_run("load", u32::MAX);
    bench.ask(0, &first);
    bench.finish(0);
    for number in 1..1200 {
        bench.pass(1);
        bench.sent();
        let run = bench.permitted_run("load", u32::MAX);
        bench.ask(number, &run);
        bench.finish(number);
    }
    bench.sent();
    assert_eq!((bench.ask(0, &first), bench.runs().len()), (Some(Expired), 1200));
}

#[test]
fn a_slow_handler_delays_only_its_own_calls_and_none_starts_after_its_timeout() {
    let mut bench = Bench::new(7, "*");
    for (number, name, within_ms) in
        [(1, "load", 999), (2, "load", 999), (3, "load", 9999), (4, "other", 999)]
    {
        let run = bench.permitted_run(name, within_ms);
        bench.ask(number, &run);
    }
    let withheld = bench.permitted_run("load", 999);
    bench.pass(1);
    assert_eq!(bench.ask(5, &withheld), Some(Expired));
    bench.finish(1);
    assert_eq!(bench.runs(), [1, 4, 3]);
}

#[test]
fn only_ids_and_names_on_the_member_list_grant_access() {
    for (allow, access, expected) in [
        (id(3).to_string(), Access::default(), true),
        (id(2).to_string(), Access::default(), false),
        ("node3".into(), Access::default(), false),
        ("node3".into(), members(&[(2, "node3"), (3, "desk")]), false),
        ("Desk".into(), members(&[(3, "desk")]), true),
        ("*".into(), members(&[(2, "nas")]), false),
        ("*".into(), Access { banned: [id(3)].into(), ..Access::default() }, false),
    ] {
        let run = Bench::new(7, "*").permitted_run("load", 999);
        let mut bench = Bench::new(7, &allow);
        bench.tell(Event::Learned { record: card(3, 1) });
        bench.tell(Event::Access(access.into()));
        let is_denied = bench.ask(1, &prepare("load", &[])) == Some(Refused(QueryRefusal::Denied));
        bench.ask(1, &run);
        assert_eq!([is_denied, bench.runs().is_empty()], [!expected; 2], "{allow}");
    }
}

#[test]
fn a_caller_that_is_removed_gets_neither_its_waiting_call_nor_an_answer() {
    let mut bench = Bench::new(7, "*");
    let run = bench.permitted_run("load", 9999);
    bench.ask(1, &run);
    bench.ask(2, &run);
    bench.tell(Event::Access(members(&[(2, "nas")]).into()));
    bench.finish(1);
    assert_eq!((bench.sent(), bench.runs()), (vec![], vec![1]));
    assert_eq!(bench.ask(1, &run), Some(Expired));
}

#[test]
fn queries_in_both_directions_wait_for_the_member_list() {
    let mut bench = Bench::new(7, "*");
    let run = bench.permitted_run("load", 9999);
    bench.tell(Event::Access(Access { hold: AccessHold::Everybody, ..Access::default() }.into()));
    assert_eq!([bench.ask(1, &prepare("load", &[])), bench.ask(1, &run)], [None, None]);
    bench.start();
    bench.pass(3);
    assert_eq!((bench.sent(), bench.runs()), (vec![], vec![]));
    bench.tell(Event::Access(Arc::default()));
    bench.pass(1);
    assert_eq!(bench.sent()[0], (id(2), QueryMessage::Request(7, prepare("remote", &[]))));
}

#[test]
fn each_refusal_comes_at_once_with_its_reason() {
    let mut bench = Bench::new(7, "*");
    assert_eq!(bench.ask(0, &prepare("absent", &[])), Some(Refused(QueryRefusal::NoHandler)));
    assert_eq!(bench.ask(0, &prepare("load", &["role"])), Some(Refused(QueryRefusal::TagsChanged)));
    let run = bench.permitted_run("load", 60_000);
    for number in 0..=CALLS_PER_CALLER_MAX as u64 {
        bench.now = bench.now + Duration::from_millis(10);
        bench.ask(number, &run);
        bench.finish(number);
    }
    assert_eq!(bench.runs().len(), CALLS_PER_CALLER_MAX);
    assert_eq!(bench.ask(0, &prepare("load", &[])), Some(Refused(QueryRefusal::Busy)));
    bench.pass(60);
    bench.permitted_run("load", 1);
}

#[test]
fn a_caller_uses_one_permit_and_accepts_only_the_targets_answer_to_this_query() {
    let mut bench = Bench::new(7, "*");
    bench.start();
    bench.sent();
    let [first, second] = [1, 2].map(|session| Permit { session, issued_us: 0 });
    for response in [Ready(first), Ready(second), Refused(QueryRefusal::Busy)] {
        bench.receive(frame(&[2, 1], &QueryMessage::Response(7, response)));
    }
    bench.receive(frame(&[2, 1], &QueryMessage::Response(6, Answer(answer()))));
    bench.receive(frame(&[3, 2, 1], &QueryMessage::Response(7, Answer(answer()))));
    bench.pass(15);
    let sent = bench.sent();
    assert!(sent.len() > 1 && sent.iter().all(|request| *request == sent[0]), "{sent:?}");
    assert_eq!(
        bench.progress(),
        [QueryProgress::Outcome(id(2), QueryOutcome::Silent), QueryProgress::Done]
    );
}

#[test]
fn a_target_behind_a_banned_node_is_asked_over_a_relayed_link() {
    let mut bench = Bench::new(7, "*");
    for record in [card(5, 1), links(5, 1, &[4])] {
        bench.tell(Event::Learned { record });
    }
    bench.link(4, card(4, 1), &[1, 5]);
    let access = Access { banned: [id(4)].into(), ..Access::default() };
    bench.tell(Event::Access(Arc::new(access)));
    bench.start();
    assert!(
        bench.effects.iter().any(|effect| matches!(effect, Effect::NeedLink(to) if *to == id(5)))
    );
    bench.tell(Event::Query(QueryEvent::RelayedUp(id(5))));
    bench.pass(1);
    let peers = Vec::from_iter(bench.sent().into_iter().map(|(peer, _)| peer));
    assert!(peers.contains(&id(5)) && !peers.contains(&id(4)));
    bench.tell(Event::Query(QueryEvent::Cancel(0)));
    bench.pass(5);
    assert_eq!(bench.sent(), []);
}

#[test]
fn one_link_carries_the_longest_answers_of_600_nodes_but_no_flood() {
    let mut bench = Bench::new(7, "*");
    bench.link(4, card(4, 1), &[1]);
    let long = frame(&[3, 2, 1, 4], &QueryMessage::Response(u64::MAX, Answer(answer())));
    (0..1000).for_each(|_| bench.receive(long.clone()));
    assert!((600..1000).contains(&bench.sent().len()));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_frame_with_other_ends_or_another_body_runs_nothing(
        path in prop::collection::vec(1..5_u8, 0..5),
        at: prop::sample::Index,
        flipped in 1..=u8::MAX,
    ) {
        let mut bench = Bench::new(7, "*");
        let run = QueryMessage::Request(1, bench.permitted_run("load", 999));
        let good = frame(&[3, 2, 1], &run);
        let mut body = good.body.to_vec();
        *at.get_mut(&mut body) ^= flipped;
        bench.receive(QueryFrame { body: Blob::new(body).unwrap(), ..good.clone() });
        for path in [List::first_of(path.into_iter().map(id)), good.path.clone()] {
            bench.receive(QueryFrame { path: path.clone(), ..frame(&[3, 9], &run) });
            bench.receive(QueryFrame { path, ..frame(&[9, 1], &run) });
        }
        prop_assert!(bench.runs().is_empty());
        bench.receive(good);
        prop_assert_eq!(bench.runs(), [1]);
    }
}
