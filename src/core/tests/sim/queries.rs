//! Queries run at most once on each node, and their reports are exact.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_base::wire::bounded::Text;
use kith_core::wiring::Signal;
use kith_mesh::neighbor_selection::{MeshMode, NeighborPolicy};
use kith_mesh::query::{
    HandlerExit, Query, QueryAnswer, QueryEffect, QueryEvent, QueryHandler, QueryOutcome,
    QueryProgress, TEXT_BYTES_MAX,
};
use kith_mesh::tags::{TagFilter, Tags};
use kith_mesh::topology::Event;
use kith_mesh::view::NodeState;
use kith_simulator::host::FULL;
use kith_simulator::net::Weather;
use kith_simulator::world::World;

use crate::STEP;
use crate::run::seeds;

const PARTIAL: NeighborPolicy =
    NeighborPolicy { mode: MeshMode::Partial, degree: 4, conns_max: 16 };
const TIMEOUT: Duration = Duration::from_secs(15);
/// The host that asks. It is behind NAT, like every fourth.
const CALLER: usize = 3;

#[derive(Default)]
struct Report {
    ran: Vec<usize>,
    outcomes: BTreeMap<usize, QueryOutcome>,
    done: bool,
}

struct Cluster {
    w: World,
    /// By ticket, which is also the payload.
    reports: Vec<Report>,
    timeout: Duration,
}

fn is_web(host: usize) -> bool {
    host != 1
}

fn answer(host: usize, ticket: usize) -> QueryAnswer {
    let output = Text::first_of(&format!("{host:<TEXT_BYTES_MAX$}"));
    QueryAnswer { exit: HandlerExit::Status(ticket as i32), output, truncated: false }
}

impl Cluster {
    fn new(test: &str, seed: u64, hosts: usize, plan: NeighborPolicy) -> Cluster {
        let w = World::new(test, seed, hosts, Weather::default());
        let mut cluster = Cluster { w, reports: Vec::new(), timeout: TIMEOUT };
        for host in 0..hosts {
            let w = &mut cluster.w;
            w.net.hide(host, host % 4 == CALLER);
            w.hosts[host].plan = plan;
            w.hosts[host].seeds = vec![w.hosts[0].addr, w.hosts[1].addr];
            cluster.start(host);
            cluster.w.run_for(STEP);
        }
        cluster.settle();
        cluster
    }

    fn settle(&mut self) {
        self.w.run_for(Duration::from_secs(30));
        self.w.run_until(Duration::from_secs(120), STEP, |w| {
            let missing =
                (0..w.hosts.len()).find(|host| w.sees(CALLER, *host) != Some(NodeState::Alive));
            missing.map_or(Ok(()), |host| Err(format!("n{host} is not online")))
        });
    }

    fn start(&mut self, host: usize) {
        self.w.start(host);
        let tags = Tags::parse([if is_web(host) { "role=web" } else { "role=db" }]).unwrap();
        self.w.act(host, Signal::Topology(Event::UserTags(tags)));
        let handler = QueryHandler { name: "load".parse().unwrap(), allow: vec!["*".into()] };
        self.tell(host, QueryEvent::Handlers(vec![handler]));
    }

    fn tell(&mut self, host: usize, event: QueryEvent) {
        self.w.act(host, Signal::Topology(Event::Query(event)));
    }

    fn ask(&mut self) {
        let ticket = self.reports.len() as u64;
        self.reports.push(Report::default());
        let query = Query {
            name: "load".parse().unwrap(),
            payload: Text::first_of(&ticket.to_string()),
            filter: TagFilter::parse(["role=web"]).unwrap(),
            online_only: false,
            to: None,
            timeout: self.timeout,
        };
        self.tell(CALLER, QueryEvent::Start(ticket, Box::new(query)));
    }

    /// Runs the network. A handler takes up to one step.
    fn run_for(&mut self, span: Duration) {
        let end = self.w.now + span;
        while self.w.now < end {
            self.w.run_for(STEP);
            for (host, effect) in std::mem::take(&mut self.w.query_effects) {
                self.perform(host, effect);
            }
        }
    }

    fn perform(&mut self, host: usize, effect: QueryEffect) {
        match effect {
            QueryEffect::Run(id, _, payload) => {
                let ticket: usize = payload.parse().unwrap();
                self.reports[ticket].ran.push(host);
                self.tell(host, QueryEvent::Finished(id, answer(host, ticket)));
            }
            QueryEffect::Progress(ticket, QueryProgress::Done) => {
                self.reports[ticket as usize].done = true
            }
            QueryEffect::Progress(ticket, QueryProgress::Outcome(id, outcome)) => {
                let report = &mut self.reports[ticket as usize];
                if report.done || report.outcomes.insert(self.w.by_id[&id], outcome).is_some() {
                    self.w.broken(format!("query {ticket} reports {id} twice or late"));
                }
            }
        }
    }

    fn check_reports(&self) {
        for (ticket, report) in self.reports.iter().enumerate() {
            for host in 0..self.w.hosts.len() {
                let runs = report.ran.iter().filter(|ran| **ran == host).count();
                let outcome = report.outcomes.get(&host);
                let is_true = match outcome {
                    Some(QueryOutcome::Answered(got)) => runs == 1 && *got == answer(host, ticket),
                    Some(QueryOutcome::Silent | QueryOutcome::Interrupted) => runs <= 1,
                    Some(QueryOutcome::Offline | QueryOutcome::Unreachable) | None => runs == 0,
                    Some(QueryOutcome::Refused(_)) => false,
                };
                if !report.done || !is_true || outcome.is_some() != is_web(host) {
                    self.w
                        .broken(format!("query {ticket} ran {runs} times on n{host}: {outcome:?}"));
                }
            }
        }
    }

    fn expect_all_answers_within(&mut self, span: Duration) {
        self.ask();
        self.run_for(span);
        self.expect_all_answers();
    }

    fn expect_all_answers(&self) {
        self.check_reports();
        for (host, outcome) in &self.reports.last().unwrap().outcomes {
            if !matches!(outcome, QueryOutcome::Answered(_)) {
                self.w.broken(format!("n{host} is {outcome:?}"));
            }
        }
    }
}

#[test]
#[ignore = "full: slow"]
fn a_query_runs_at_most_once_and_its_report_is_exact_despite_loss_partitions_and_restarts() {
    const HOSTS: usize = 12;
    for seed in seeds(8) {
        let plan = if seed % 2 == 0 { FULL } else { PARTIAL };
        let mut cluster = Cluster::new("a_query_runs_at_most_once", seed, HOSTS, plan);
        cluster.w.net.weather.gossip_loss_permille = 30;
        cluster.expect_all_answers_within(TIMEOUT);
        cluster.w.net.weather.gossip_loss_permille = 200;
        cluster.w.net.weather.loss_permille = 20;
        for _ in 0..12 {
            cluster.ask();
            let pause = cluster.w.rng.between(Duration::ZERO, 4 * STEP);
            cluster.run_for(pause);
            let host = CALLER + 1 + cluster.w.rng.index(HOSTS - CALLER - 1);
            match cluster.w.rng.below(3) {
                0 => cluster.w.net.move_to(host..HOSTS, 1),
                1 => cluster.w.net.move_to(0..HOSTS, 0),
                _ => {
                    cluster.w.crash(host);
                    cluster.start(host);
                }
            }
            let pause = cluster.w.rng.between(STEP, Duration::from_secs(4));
            cluster.run_for(pause);
        }
        cluster.w.net.move_to(0..HOSTS, 0);
        cluster.w.net.weather = Weather::default();
        cluster.run_for(TIMEOUT);
        cluster.settle();
        cluster.expect_all_answers_within(TIMEOUT);
    }
}

#[test]
#[ignore = "full: slow"]
fn two_hundred_nodes_answer_before_any_retry() {
    for seed in seeds(200) {
        let plan = NeighborPolicy { degree: 8, ..PARTIAL };
        let mut cluster = Cluster::new("two_hundred_nodes_answer", seed, 200, plan);
        cluster.expect_all_answers_within(Duration::from_millis(400));
    }
}

#[test]
fn a_query_survives_dead_connections_and_an_outage_shorter_than_its_timeout() {
    for seed in seeds(8) {
        let plan = if seed % 2 == 0 { FULL } else { PARTIAL };
        let mut cluster = Cluster::new("a_query_survives", seed, 7, plan);
        let target = 4 + cluster.w.rng.index(3);
        cluster.w.forget_connection(CALLER, target);
        cluster.expect_all_answers_within(TIMEOUT);
        // The outage begins at any step of the exchange.
        let outage = Duration::from_secs(*cluster.w.dice_pick(&[2, 8, 20, 90]));
        cluster.timeout = outage + TIMEOUT;
        cluster.ask();
        let pause = cluster.w.rng.between(Duration::ZERO, 2 * STEP);
        cluster.w.run_for(pause);
        let cut_off = *cluster.w.dice_pick(&[CALLER, target]);
        cluster.w.net.move_to([cut_off], 1);
        cluster.run_for(outage);
        cluster.w.net.move_to([cut_off], 0);
        cluster.run_for(TIMEOUT + STEP);
        cluster.expect_all_answers();
    }
}
