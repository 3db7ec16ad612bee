//! Couriers in virtual time with a simulated network, disks and sealers. The seed decides everything.

pub mod disk;
mod effects;
mod faults;
mod laws;
mod members;
pub mod toy;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use kith_mesh::access::Roster;
use kith_mesh::record::Card;
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::view::View;
use kith_mesh::{Core, NodeId, Time};

pub use self::disk::Disk;
pub use self::laws::Laws;
use crate::LetterId;
use crate::courier::Courier;
pub use crate::event::Policy;
use crate::event::{AskId, Deletion, Draft, Event, Fallback, LetterPolicy, PushError, RelayPolicy};
use crate::frame::MailFrame;
use crate::rows::{LetterState, MailChange, OutLetter};
use crate::work::Sealer;

/// The time of day at the start of a world.
pub const START_MS: u64 = 1_700_000_000_000;

pub fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

pub fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

pub fn key(n: usize) -> [u8; 32] {
    let mut key = [9; 32];
    key[..8].copy_from_slice(&(n as u64).to_be_bytes());
    key
}

pub fn id(n: usize) -> NodeId {
    static IDS: OnceLock<Vec<NodeId>> = OnceLock::new();
    let ids = IDS.get_or_init(|| (0..100).map(|n| NodeId::of_key(&key(n))).collect());
    ids[n]
}

pub fn policy_with(change: impl FnOnce(&mut Policy)) -> Policy {
    let mut policy = policy();
    change(&mut policy);
    policy
}

pub fn policy() -> Policy {
    Policy {
        relay: RelayPolicy {
            volunteer: true,
            mailbox: false,
            packets_per_second: 2000,
            packets_per_second_per_link: 200,
        },
        letters: LetterPolicy {
            hops: 3,
            fallback: Fallback::Always,
            ttl: Duration::from_hours(7 * 24),
            body_bytes_max: 64 * 1024,
            outbox_max: 100_000,
            mailboxes: 3,
            read_receipts: true,
            requests_per_day: 1000,
        },
    }
}

/// Delays and losses. A delay is drawn between a lowest and a highest value.
#[derive(Clone, Copy)]
pub struct Weather {
    /// The delay of a packet or message, one way. Packets can overtake each other, messages cannot.
    pub delay: (Duration, Duration),
    /// How many of 1,000 packets are lost.
    pub loss_permille: u64,
    /// How many of 1,000 packets find the lane full.
    pub full_permille: u64,
    /// Time of a commit or a read.
    pub disk: (Duration, Duration),
    /// Time of a crypto job.
    pub work: (Duration, Duration),
    /// Time until a node has a new view of the network.
    pub news: (Duration, Duration),
}

impl Default for Weather {
    fn default() -> Weather {
        Weather {
            delay: (ms(1), ms(5)),
            loss_permille: 0,
            full_permille: 0,
            disk: (ms(2), ms(5)),
            work: (Duration::from_micros(100), Duration::from_micros(500)),
            news: (ms(5), ms(50)),
        }
    }
}

pub struct Node {
    pub core: Option<Courier>,
    pub policy: Policy,
    pub disk: Disk,
    pub boot: u32,
    /// How far the node's clock is ahead of the true time, milliseconds.
    pub skew_ms: i64,
    pub addr: SocketAddr,
    /// The keys on the node's card.
    pub published: Vec<u8>,
    /// The node's last view of the network.
    pub view: Arc<View>,
    /// With a member list: the latest card that the node has seen of each member.
    cards: BTreeMap<NodeId, Arc<Card>>,
    /// The member list as the node knows it.
    roster: Option<Arc<Roster>>,
    started: Time,
    /// The changes that are being committed.
    committing: Vec<(u64, MailChange)>,
    /// The changes that wait for the next commit.
    queued: Vec<(u64, MailChange)>,
    armed: Option<Time>,
    news_until: Time,
    sealer: Option<Box<dyn Sealer>>,
    pub pushed: BTreeMap<AskId, Result<OutLetter, PushError>>,
    pub deleted: BTreeMap<AskId, Result<Vec<Deletion>, String>>,
    pub turned: BTreeMap<LetterId, LetterState>,
    pub notices: Vec<String>,
    /// The alarm about the node's clock.
    pub clock_wrong: Option<String>,
    /// All messages that the node has sent.
    pub frames: Vec<(NodeId, MailFrame)>,
    /// The reader and the route of each packet that the node made, newest last. A route includes both ends.
    pub routes: Vec<(NodeId, Vec<NodeId>)>,
    /// The letter of each seal job.
    pub sealed: Vec<LetterId>,
    pub wakes: u64,
}

enum Due {
    Tell {
        to: usize,
        boot: u32,
        event: Event,
    },
    /// An event that comes over a link. It is lost if the link breaks before it arrives.
    Over {
        from: usize,
        to: usize,
        epoch: u64,
        event: Event,
    },
    Commit {
        node: usize,
        boot: u32,
    },
    Load {
        node: usize,
        boot: u32,
        what: Load,
    },
    Wake {
        node: usize,
        boot: u32,
        at: Time,
    },
    Link {
        a: usize,
        b: usize,
    },
    /// A node notices that a link is gone, unless there is a new one.
    Down {
        to: usize,
        boot: u32,
        peer: usize,
    },
    News,
}

enum Load {
    Body(LetterId),
    Kept { reader: NodeId, but: BTreeSet<[u8; 16]>, bytes: usize },
    Copies { peer: NodeId, reader: NodeId, tokens: Vec<[u8; 16]>, bytes: usize },
}

struct Entry(Time, u64, Due);

impl PartialEq for Entry {
    fn eq(&self, other: &Entry) -> bool {
        (self.0, self.1) == (other.0, other.1)
    }
}
impl Eq for Entry {}
impl PartialOrd for Entry {
    fn partial_cmp(&self, other: &Entry) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Entry {
    fn cmp(&self, other: &Entry) -> std::cmp::Ordering {
        (self.0, self.1).cmp(&(other.0, other.1))
    }
}

pub struct World {
    pub now: Time,
    pub rng: SeededRng,
    pub weather: Weather,
    pub nodes: Vec<Node>,
    pub by_id: BTreeMap<NodeId, usize>,
    /// Pairs of nodes that cannot be linked, the smaller number first.
    pub never: BTreeSet<(usize, usize)>,
    /// How many links a node makes when it starts. Other links are made when they are needed.
    pub first_links: usize,
    /// The member list, if the network has one.
    pub members: Option<Arc<Roster>>,
    pub laws: Laws,
    pub replay: String,
    /// Whether letters are sealed without a sequence, as mailboxes stored them before version 0.4.
    pub unordered: bool,
    /// The nodes that are in low-power mode.
    pub low_power: BTreeSet<usize>,
    pub links: BTreeMap<(usize, usize), u64>,
    /// When the last message from one node to another arrives.
    frames_until: BTreeMap<(usize, usize), Time>,
    seed: u64,
    queue: BinaryHeap<Reverse<Entry>>,
    planned: u64,
    asks: AskId,
    news_planned: bool,
    log: VecDeque<String>,
    trace: bool,
}

fn pair(a: usize, b: usize) -> (usize, usize) {
    (a.min(b), a.max(b))
}

impl World {
    /// A world whose nodes are not started yet; see [`World::start_all`].
    pub fn new(count: usize, seed: u64, policy: Policy) -> World {
        let nobody = |n| View {
            me: id(n),
            nodes: Vec::new(),
            former: Vec::new(),
            links: Vec::new(),
            changed_ms: 0,
        };
        let node = |n| Node {
            core: None,
            policy,
            disk: Disk::default(),
            boot: 0,
            skew_ms: 0,
            addr: SocketAddr::from(([127, 0, 0, 1], 8100)),
            published: Vec::new(),
            view: Arc::new(nobody(n)),
            cards: BTreeMap::new(),
            roster: None,
            started: Time(0),
            committing: Vec::new(),
            queued: Vec::new(),
            armed: None,
            news_until: Time(0),
            sealer: Some(Box::new(toy::Toy { me: id(n), key: key(n) })),
            pushed: BTreeMap::new(),
            deleted: BTreeMap::new(),
            turned: BTreeMap::new(),
            notices: Vec::new(),
            clock_wrong: None,
            frames: Vec::new(),
            routes: Vec::new(),
            sealed: Vec::new(),
            wakes: 0,
        };
        World {
            now: Time(1_000_000),
            rng: SeededRng::new(seed),
            weather: Weather::default(),
            nodes: (0..count).map(node).collect(),
            by_id: (0..count).map(|n| (id(n), n)).collect(),
            never: BTreeSet::new(),
            first_links: usize::MAX,
            members: None,
            laws: Laws::default(),
            replay: String::new(),
            unordered: false,
            low_power: BTreeSet::new(),
            links: BTreeMap::new(),
            frames_until: BTreeMap::new(),
            seed,
            queue: BinaryHeap::new(),
            planned: 0,
            asks: 0,
            news_planned: false,
            log: VecDeque::new(),
            trace: std::env::var_os("KITH_SIM_TRACE").is_some(),
        }
    }

    pub fn sealer(&mut self, n: usize, sealer: Box<dyn Sealer>) {
        self.nodes[n].sealer = Some(sealer);
    }

    /// Adds a line to the log that a failure prints.
    pub fn log(&mut self, line: impl FnOnce() -> String) {
        let line = format!("{:>12.6} {}", self.now.0 as f64 / 1e6, line());
        if self.trace {
            println!("{line}");
        }
        self.log.push_back(line);
        if self.log.len() > 50 {
            self.log.pop_front();
        }
    }

    pub fn broken(&self, law: String) -> ! {
        panic!("law broken at {:.6} s: {law}", self.now.0 as f64 / 1e6);
    }

    pub fn name(&self, id: &NodeId) -> String {
        self.by_id.get(id).map_or_else(|| id.short(), |i| format!("n{i}"))
    }

    fn plan(&mut self, at: Time, due: Due) {
        self.planned += 1;
        self.queue.push(Reverse(Entry(at.max(self.now), self.planned, due)));
    }

    fn between(&mut self, range: (Duration, Duration)) -> Duration {
        self.rng.between(range.0, range.1)
    }

    /// Sends an event to a node after the time `after`.
    pub fn tell(&mut self, to: usize, after: Duration, event: Event) {
        let boot = self.nodes[to].boot;
        self.plan(self.now + after, Due::Tell { to, boot, event });
    }

    /// The time of day by a node's clock.
    pub fn clock(&self, n: usize) -> u64 {
        (START_MS + self.now.as_ms()).saturating_add_signed(self.nodes[n].skew_ms)
    }

    /// The time since the start of a node. The node's core uses this time.
    pub fn local(&self, n: usize) -> Time {
        Time(self.now.0 - self.nodes[n].started.0)
    }

    pub fn core(&self, n: usize) -> &Courier {
        self.nodes[n].core.as_ref().expect("it is up")
    }

    pub fn is_up(&self, n: usize) -> bool {
        self.nodes[n].core.is_some()
    }

    /// Sends an event to a node now.
    pub fn give(&mut self, n: usize, event: Event) {
        let now = self.local(n);
        let mut out = Vec::new();
        let Some(core) = &mut self.nodes[n].core else { return };
        core.handle(now, event, &mut out);
        self.perform(n, out);
    }

    /// Tells a node to send a letter. Returns the request.
    pub fn push(&mut self, from: usize, draft: Draft) -> AskId {
        self.asks += 1;
        let ask = self.asks;
        self.laws.asked.insert(ask, from);
        self.give(from, Event::Push { ask, draft });
        ask
    }

    pub fn letter(&mut self, from: usize, to: usize, body: &[u8]) -> AskId {
        self.push(from, draft(to, body))
    }

    pub fn run_for(&mut self, span: Duration) {
        let until = self.now + span;
        while self.queue.peek().is_some_and(|Reverse(e)| e.0 <= until) {
            let Some(Reverse(Entry(at, _, due))) = self.queue.pop() else { break };
            self.now = at;
            self.happen(due);
        }
        self.now = until;
    }

    /// Runs until `done` and returns how long that took. Fails after `limit`.
    #[track_caller]
    pub fn run_until(
        &mut self,
        limit: Duration,
        mut done: impl FnMut(&World) -> Result<(), String>,
    ) -> Duration {
        let (start, step) = (self.now, (limit / 1000).max(ms(5)));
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
            Due::Tell { to, boot, event } if self.nodes[to].boot == boot => {
                if let Event::Graph(view) = &event {
                    self.nodes[to].view = view.clone();
                }
                self.give(to, event);
            }
            Due::Over { from, to, epoch, event }
                if self.links.get(&pair(from, to)) == Some(&epoch) =>
            {
                self.give(to, event);
            }
            Due::Commit { node, boot } if self.nodes[node].boot == boot => self.committed(node),
            Due::Load { node, boot, what } if self.nodes[node].boot == boot => {
                self.loaded(node, what);
            }
            Due::Wake { node, boot, at } => {
                let n = &mut self.nodes[node];
                if n.boot == boot && n.armed == Some(at) {
                    n.armed = None;
                    self.wake(node);
                }
            }
            Due::Link { a, b } => self.link(a, b),
            Due::Down { to, boot, peer }
                if self.nodes[to].boot == boot && !self.links.contains_key(&pair(to, peer)) =>
            {
                self.give(to, Event::LinkDown { peer: id(peer) });
            }
            Due::News => self.spread_news(),
            Due::Down { .. }
            | Due::Tell { .. }
            | Due::Over { .. }
            | Due::Commit { .. }
            | Due::Load { .. } => {}
        }
    }

    fn wake(&mut self, n: usize) {
        let now = self.local(n);
        let mut out = Vec::new();
        let Some(core) = &mut self.nodes[n].core else { return };
        if core.next_wake().is_some_and(|at| at <= now) {
            core.wake(now, &mut out);
            let next = core.next_wake();
            self.nodes[n].wakes += 1;
            if next.is_some_and(|at| at <= now) {
                self.broken(format!("n{n} wakes at {now:?} and wants to at {next:?}: it spins"));
            }
        }
        self.perform(n, out);
    }

    /// Arms the timer of a node. It fires up to a millisecond late, as timers do.
    fn arm(&mut self, n: usize) {
        let node = &self.nodes[n];
        let Some(wanted) = node.core.as_ref().and_then(Core::next_wake) else { return };
        let (boot, at) = (node.boot, Time(node.started.0.saturating_add(wanted.0)).max(self.now));
        if node.armed.is_some_and(|armed| armed <= at + ms(1)) {
            return;
        }
        let at = at + Duration::from_micros(50 + self.rng.below(950));
        self.nodes[n].armed = Some(at);
        self.plan(at, Due::Wake { node: n, boot, at });
    }
}

pub fn draft(to: usize, body: &[u8]) -> Draft {
    Draft { to: id(to), body: body.into(), key: None, hops: None, shards: None, ttl_s: None }
}

impl Drop for World {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- the last {} events of seed {}:", self.log.len(), self.seed);
            for line in &self.log {
                eprintln!("{line}");
            }
            if !self.replay.is_empty() {
                eprintln!("--- replay: KITH_SIM_SEED={} {}", self.seed, self.replay);
                eprintln!("--- (every event: KITH_SIM_TRACE=1 before it)");
            }
        }
    }
}
