//! The simulated world: hosts, network and clock. Handles all events in order.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kith_core::wiring::Signal;
use kith_mesh::query::QueryEffect;
use kith_mesh::route::{TraceError, TraceReport};
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::view::NodeState;
use kith_mesh::{ConnId, Core, NodeId, Time};

use super::ahead::Next;
use super::crypto::Checked;
use super::host::{Host, Policies};
use super::laws::Laws;
use super::meetings::MeetingDial;
use super::net::{Net, Weather};
use super::pipe::{Due, PipeId, Pipes, ToProcess};
use super::queue::Queue;
use super::shouts::Shouts;
use super::traffic::Traffic;
use super::truth::Pushes;

/// The number of cores of a process. Each core has an index, which is also the index of its timer.
pub const CORES: usize = 4;
pub const PEERS: usize = 0;
pub const TOPOLOGY: usize = 1;
pub const PULSE: usize = 2;
pub const FORWARDER: usize = 3;

#[derive(Default, Debug, Clone, Copy)]
pub struct Counts {
    pub events: u64,
    /// The tree counters of ended processes.
    pub ended: Pushes,
    pub dials: u64,
    /// Dials of connections that other hosts carry.
    pub carried_dials: u64,
    pub announcements: u64,
    pub gossip: u64,
    /// Frames with requests to dial back.
    pub calls: u64,
    pub beats: u64,
    pub wakes: u64,
    pub notices: u64,
    pub evidence: u64,
    pub silents: u64,
    pub casts: u64,
}

/// If a law is broken, the run panics with this value. The text says which law, and when.
pub struct Broken(pub String);

pub struct World {
    pub seed: u64,
    pub now: Time,
    pub rng: SeededRng,
    pub net: Net,
    pub hosts: Vec<Host>,
    pub by_addr: BTreeMap<SocketAddr, usize>,
    pub by_id: HashMap<NodeId, usize>,
    pub policies: Policies,
    pub checked: Arc<Mutex<Checked>>,
    pub pipes: Pipes,
    /// The pipes that other hosts carry. Some of these pipes may be removed already.
    pub streams: Vec<PipeId>,
    pub counts: Counts,
    pub traffic: Traffic,
    pub laws: Laws,
    pub notices: Vec<(usize, String)>,
    pub casts: BTreeMap<(usize, String), u32>,
    /// The outcomes of probes, by their tickets.
    pub traced: BTreeMap<u64, Result<TraceReport, TraceError>>,
    /// The effects of queries with their hosts, for the test to perform.
    pub query_effects: Vec<(usize, QueryEffect)>,
    pub shouts: Shouts,
    /// Hosts whose routers let the packets of another host in while both hosts dial each other. Both hosts must be in
    /// this set.
    pub may_meet: BTreeSet<usize>,
    /// Dials that wait for the dial of the other host.
    pub meetings: Vec<MeetingDial>,
    /// Pairs whose TCP connects are refused in both directions, as by a firewall.
    pub never: BTreeSet<(usize, usize)>,
    /// The addresses of host names. Other names cannot be resolved.
    pub names: BTreeMap<String, Vec<SocketAddr>>,
    /// Whether requests to dial back are dropped.
    pub mute_calls: bool,
    pub(super) queue: Queue<Due>,
    log: VecDeque<String>,
    trace: bool,
    /// The command that repeats this run.
    pub replay: String,
}

impl World {
    pub fn new(test: &str, seed: u64, hosts: usize, weather: Weather) -> World {
        let mut rng = SeededRng::new(seed);
        let net = Net::new(hosts, weather, &mut rng);
        let mut world = World {
            seed,
            now: Time(1_000_000),
            rng,
            net,
            hosts: Vec::new(),
            by_addr: BTreeMap::new(),
            by_id: HashMap::new(),
            policies: Policies::default(),
            checked: Arc::default(),
            pipes: Pipes::default(),
            streams: Vec::new(),
            counts: Counts::default(),
            traffic: Traffic::default(),
            laws: Laws::new(hosts),
            notices: Vec::new(),
            casts: BTreeMap::new(),
            traced: BTreeMap::new(),
            query_effects: Vec::new(),
            shouts: Shouts::default(),
            may_meet: BTreeSet::new(),
            meetings: Vec::new(),
            never: BTreeSet::new(),
            names: BTreeMap::new(),
            mute_calls: false,
            queue: Queue::new(),
            log: VecDeque::new(),
            trace: std::env::var_os("KITH_SIM_TRACE").is_some(),
            replay: format!(
                "KITH_SIM_SEED={seed} cargo test-optimised --test sim {test} -- --include-ignored --nocapture\n\
                 --- (every event: KITH_SIM_TRACE=1 before it)"
            ),
        };
        for i in 0..hosts {
            let mut key = [0; 32];
            key[..8].copy_from_slice(&(seed.wrapping_mul(1000) + i as u64).to_le_bytes());
            let addr = SocketAddr::from(([10, 0, (i / 250) as u8, (i % 250) as u8 + 1], 8100));
            world.hosts.push(Host::new(key, addr));
            world.by_addr.insert(addr, i);
            world.by_id.insert(world.hosts[i].id, i);
        }
        world
    }

    /// Adds a line to the log, which is printed if the run fails.
    pub fn log(&mut self, line: impl FnOnce() -> String) {
        let line = format!("{:>10.6} {}", self.now.0 as f64 / 1e6, line());
        if self.trace {
            println!("{line}");
        }
        self.log.push_back(line);
        if self.log.len() > 50 {
            self.log.pop_front();
        }
    }

    /// Ends the run because a law is broken. Dropping the world prints the log.
    pub fn broken(&self, law: String) -> ! {
        let law = format!("law broken at {:.6} s: {law}", self.now.0 as f64 / 1e6);
        eprintln!("{law}");
        std::panic::resume_unwind(Box::new(Broken(law)))
    }

    pub fn plan(&mut self, at: Time, due: Due) {
        self.queue.push(at.max(self.now), due);
    }

    pub fn run_for(&mut self, span: Duration) {
        let until = self.now + span;
        loop {
            let next = self.next_together(until);
            if next.is_empty() {
                break;
            }
            for (at, next) in next {
                self.now = at;
                self.counts.events += 1;
                match next {
                    Next::Due(due) => self.happen(due),
                    Next::Topology(host, result) => self.follow(host, result),
                }
            }
        }
        self.now = until;
        self.checked.lock().expect("nobody panics while holding it").sweep(until);
    }

    /// Runs until `done` returns `Ok`, and returns how long that took. Fails after `limit`.
    pub fn run_until(
        &mut self,
        limit: Duration,
        step: Duration,
        mut done: impl FnMut(&World) -> Result<(), String>,
    ) -> Duration {
        let start = self.now;
        loop {
            let why = match done(self) {
                Ok(()) => return self.now.since(start),
                Err(why) => why,
            };
            if self.now.since(start) >= limit {
                self.broken(format!("not within {limit:?}: {why}"));
            }
            self.run_for(step);
        }
    }

    fn happen(&mut self, due: Due) {
        match due {
            Due::Arrive { pipe, side, item } => self.arrive(pipe, side, item),
            Due::Retransmit { pipe, side } => self.retransmit(pipe, side),
            Due::Timeout { pipe, side } => {
                let Some(p) = self.pipes.get(&pipe) else { return };
                let (host, boot) = (p.ends[side].host, p.ends[side].boot);
                self.give(host, boot, ToProcess::Timeout { pipe, side });
                self.grown(pipe, side);
            }
            Due::Wake { host, boot, core, at } => {
                let Some(process) = &mut self.hosts[host].process else { return };
                if process.boot == boot && process.armed[core] == Some(at) {
                    process.armed[core] = None;
                    self.give(host, boot, ToProcess::Wake { core });
                }
            }
        }
    }

    /// Delivers an item to a process, or keeps it while the process is stopped.
    pub fn give(&mut self, host: usize, boot: u32, what: ToProcess) {
        let h = &mut self.hosts[host];
        if h.process.as_ref().is_none_or(|p| p.boot != boot) {
            return;
        }
        if h.stopped {
            h.inbox.push(what);
        } else {
            self.process(host, what);
        }
    }

    fn process(&mut self, host: usize, what: ToProcess) {
        match what {
            ToProcess::Net { pipe, side, item } => self.receive(pipe, side, item),
            ToProcess::Timeout { pipe, side } => self.handshake_timeout(pipe, side),
            ToProcess::Wake { core } => self.wake(host, core),
        }
    }

    fn wake(&mut self, host: usize, core: usize) {
        let now = self.now;
        let Some(process) = &mut self.hosts[host].process else { return };
        let clock = process.clock(now);
        self.counts.wakes += 1;
        if process.next_wake(core).is_none_or(|at| at > clock) {
            return self.arm(host, core);
        }
        let mut todo = VecDeque::new();
        match core {
            PEERS => {
                let mut out = Vec::new();
                process.peers.wake(clock, &mut out);
                self.peers_effects(host, out, &mut todo);
            }
            TOPOLOGY => {
                let mut out = Vec::new();
                process.topology.wake(clock, &mut out);
                self.topology_effects(host, out, &mut todo);
            }
            FORWARDER => {
                let mut out = Vec::new();
                process.forwarder.wake(clock, &mut out);
                self.forwarder_effects(host, out, &mut todo);
            }
            _ => {
                let mut out = Vec::new();
                process.pulse.wake(clock, &mut out);
                self.pulse_effects(host, out, &mut todo);
            }
        }
        self.turn(host, todo);
        self.arm(host, core);
    }

    /// Handles events of a host until no further ones follow.
    pub fn turn(&mut self, host: usize, mut todo: VecDeque<Signal>) {
        let mut moved = [false; CORES];
        while let Some(act) = todo.pop_front() {
            let now = self.now;
            let Some(process) = &mut self.hosts[host].process else { return };
            let clock = process.clock(now);
            match act {
                Signal::Peers(event) => {
                    moved[PEERS] = true;
                    let mut out = Vec::new();
                    process.peers.handle(clock, event, &mut out);
                    self.peers_effects(host, out, &mut todo);
                }
                Signal::Topology(event) => {
                    moved[TOPOLOGY] = true;
                    let mut out = Vec::new();
                    process.topology.handle(clock, event, &mut out);
                    self.topology_effects(host, out, &mut todo);
                }
                Signal::FailureDetector(event) => {
                    moved[PULSE] = true;
                    let mut out = Vec::new();
                    process.pulse.handle(clock, event, &mut out);
                    self.pulse_effects(host, out, &mut todo);
                }
                Signal::Forwarder(event) => {
                    moved[FORWARDER] = true;
                    let mut out = Vec::new();
                    process.forwarder.handle(clock, event, &mut out);
                    self.forwarder_effects(host, out, &mut todo);
                }
                // The simulated hosts have neither files nor letters.
                Signal::Exchange(_)
                | Signal::Courier(_)
                | Signal::Folders(_)
                | Signal::Members(_)
                | Signal::Discovery(_) => {}
            }
        }
        for core in (0..CORES).filter(|core| moved[*core]) {
            self.arm(host, core);
        }
    }

    pub fn act(&mut self, host: usize, act: Signal) {
        self.turn(host, VecDeque::from([act]));
    }

    /// Arms the timer of a core. It fires up to a millisecond late, as timers do.
    fn arm(&mut self, host: usize, core: usize) {
        let wanted = self.hosts[host].process.as_ref().and_then(|process| process.next_wake(core));
        self.arm_for(host, core, wanted);
    }

    pub(super) fn arm_for(&mut self, host: usize, core: usize, wanted: Option<Time>) {
        let Some(process) = &mut self.hosts[host].process else { return };
        let Some(wanted) = wanted else { return };
        let at = process.true_time(wanted).max(self.now);
        if process.armed[core].is_some_and(|armed| armed <= at + Duration::from_millis(1)) {
            return;
        }
        let at = at + Duration::from_micros(50 + self.rng.below(950));
        process.armed[core] = Some(at);
        let boot = process.boot;
        self.plan(at, Due::Wake { host, boot, core, at });
    }

    pub fn name(&self, id: &NodeId) -> String {
        self.by_id.get(id).map_or_else(|| id.short(), |i| format!("n{i}"))
    }

    /// The link of a host to a peer: the pipe and the side the host is on.
    pub fn link(&self, host: usize, peer: &NodeId) -> Option<(PipeId, usize)> {
        let process = self.hosts[host].process.as_ref()?;
        let conn: &ConnId = process.links.get(peer)?;
        process.conns.get(conn).copied()
    }

    /// The carried link of a host to a peer: the pipe and the side the host is on.
    pub fn carried_link(&self, host: usize, peer: &NodeId) -> Option<(PipeId, usize)> {
        let process = self.hosts[host].process.as_ref()?;
        process.conns.get(process.carried.get(peer)?).copied()
    }

    /// The state of `of` that `host` shows.
    pub fn sees(&self, host: usize, of: usize) -> Option<NodeState> {
        let process = self.hosts[host].process.as_ref()?;
        process.topology.state_of(&self.hosts[of].id)
    }
}

impl Drop for World {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- the last {} events of seed {}:", self.log.len(), self.seed);
            for line in &self.log {
                eprintln!("{line}");
            }
            eprintln!("--- replay: {}", self.replay);
        }
    }
}
