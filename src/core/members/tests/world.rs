//! Cores with disks and links in virtual time. Links start and end as the connections and the registry would have it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use kith_mesh::access::Access;
use kith_mesh::record::{Card, Crypto};
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::view::{NodeState, NodeView, View};
use kith_mesh::{ClockReading, Core, NodeId, Time};

use super::{id, key, owner};
use crate::frame::{MemberFrame, Redemption, Rejection, Summary};
use crate::global_discovery::Awaited;
use crate::{
    Command, CommandOutcome, Effect, Event, ListRefusal, LocalNode, Members, SavedMembers,
};

pub const START_MS: u64 = 1_800_000_000_000;

pub struct Host {
    pub core: Members,
    pub id: NodeId,
    pub disk: SavedMembers,
    /// A write that has not reached the disk.
    pub writing: Option<SavedMembers>,
    /// Whether writes wait for [`World::finish_write`].
    pub slow_disk: bool,
    pub access: Access,
    pub awaited: Vec<Awaited>,
}

pub struct World {
    pub hosts: Vec<Host>,
    pub now: Time,
    pub links: BTreeSet<(usize, usize)>,
    pub rng: SeededRng,
    /// Percentage of frames on links that are lost.
    pub loss: u64,
    pub answers: BTreeMap<u64, Result<CommandOutcome, ListRefusal>>,
    pub redeemed: BTreeMap<u64, Result<bool, Rejection>>,
    frames: VecDeque<(usize, usize, MemberFrame)>,
    jobs: u64,
}

fn host(n: usize, disk: SavedMembers) -> Host {
    let home = LocalNode {
        crypto: Arc::new(key(n)),
        label: format!("n{n}"),
        start_ms: START_MS,
        persistent: true,
    };
    let core = Members::new(home, disk.clone());
    let access = Access { roster: core.roster().cloned(), hold: core.hold(), ..Access::default() };
    Host { core, id: id(n), disk, writing: None, slow_disk: false, access, awaited: Vec::new() }
}

impl World {
    /// Linked nodes without a list.
    pub fn unlisted(nodes: usize, seed: u64) -> World {
        let mut world = World {
            hosts: (0..nodes).map(|n| host(n, SavedMembers::default())).collect(),
            now: Time(0),
            links: BTreeSet::new(),
            rng: SeededRng::new(seed),
            loss: 0,
            answers: BTreeMap::new(),
            redeemed: BTreeMap::new(),
            frames: VecDeque::new(),
            jobs: 0,
        };
        world.link_all();
        world
    }

    /// Linked nodes that all enforce the list of node 0.
    pub fn new(nodes: usize, seed: u64) -> World {
        let mut world = World::unlisted(nodes, seed);
        let others = (1..nodes).map(|n| (id(n), format!("n{n}"))).collect();
        world.command(0, Command::Enable { key: owner(), nodes: others }).unwrap();
        for n in 1..nodes {
            world.command(n, Command::Accept(owner().list())).unwrap();
        }
        world.run(3);
        world
    }

    pub fn tell(&mut self, n: usize, event: Event) {
        let mut out = Vec::new();
        self.hosts[n].core.handle(self.now, event, &mut out);
        self.perform(n, out);
    }

    fn perform(&mut self, n: usize, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Send { peer, frame } => {
                    super::framed(&frame);
                    let to = self.hosts.iter().position(|host| host.id == peer).unwrap();
                    if self.is_linked(n, to) && self.rng.below(100) >= self.loss {
                        self.frames.push_back((n, to, frame));
                    }
                }
                Effect::Enforce { roster, hold } => {
                    self.hosts[n].access = Access { roster, hold, ..Access::default() }
                }
                Effect::Save(saved) => {
                    assert!(self.hosts[n].writing.replace(*saved).is_none(), "one write at a time")
                }
                Effect::Answer { job, result } => {
                    assert!(self.answers.insert(job, result).is_none())
                }
                Effect::Redeemed { job, result } => {
                    assert!(
                        self.redeemed.insert(job, result.map(|proof| proof.is_some())).is_none()
                    );
                }
                Effect::Awaited(awaited) => self.hosts[n].awaited = awaited,
                Effect::Tags(_) | Effect::NeedLink(_) | Effect::Notice(_) => {}
            }
        }
    }

    pub fn finish_write(&mut self, n: usize) {
        if let Some(saved) = self.hosts[n].writing.take() {
            let stored = postcard::from_bytes(&postcard::to_vec(&saved).unwrap()).unwrap();
            self.hosts[n].disk = SavedMembers { absences: saved.absences, ..stored };
            self.tell(n, Event::Saved(Ok(())));
        }
    }

    /// Delivers frames, finishes writes, and closes the links that a list does not permit.
    pub fn settle(&mut self) {
        loop {
            while let Some((from, to, frame)) = self.frames.pop_front() {
                if self.is_linked(from, to) && self.permits(to, from) {
                    self.tell(to, Event::FromPeer { peer: self.hosts[from].id, frame });
                }
            }
            for (a, b) in self.links.clone() {
                if !self.permits(a, b) || !self.permits(b, a) {
                    self.unlink(a, b);
                }
            }
            let writing =
                self.hosts.iter().position(|host| host.writing.is_some() && !host.slow_disk);
            match writing {
                Some(n) => self.finish_write(n),
                None if self.frames.is_empty() => return,
                None => {}
            }
        }
    }

    pub fn permits(&self, n: usize, other: usize) -> bool {
        self.hosts[n].access.permits(&self.hosts[other].id)
    }

    /// Whether a node would sync folders with another one now.
    pub fn serves(&self, n: usize, other: usize) -> bool {
        self.permits(n, other) && !self.hosts[n].access.is_held(&self.hosts[other].id)
    }

    pub fn is_linked(&self, a: usize, b: usize) -> bool {
        self.links.contains(&(a.min(b), a.max(b)))
    }

    /// A handshake: compares lists, and starts a link if both ends permit it.
    pub fn link(&mut self, a: usize, b: usize) {
        if a == b || self.is_linked(a, b) {
            return;
        }
        let summary = |n: usize| self.hosts[n].core.summary().cloned();
        if let (Some(of_a), Some(of_b)) = (summary(a), summary(b))
            && of_a.list == of_b.list
        {
            // An end that does not permit the other keeps its summary to itself.
            let of_a = self.permits(a, b).then_some(of_a);
            let told = self.permits(b, a).then(|| of_b.clone());
            let differ = of_a.is_none() || of_a != told;
            for (from, to, theirs) in [(a, b, &told), (b, a, &of_a)].into_iter().filter(|_| differ)
            {
                let theirs = theirs.clone().unwrap_or(Summary::of_nothing(of_b.list));
                for frame in self.hosts[from].core.statements_for(self.hosts[to].id, &theirs) {
                    self.tell(to, Event::FromPeer { peer: self.hosts[from].id, frame });
                }
            }
            for (at, peer, theirs) in [(a, b, told), (b, a, of_a)] {
                if theirs.is_some() {
                    self.tell(at, Event::Compared(self.hosts[peer].id));
                }
            }
        }
        if self.permits(a, b) && self.permits(b, a) {
            self.links.insert((a.min(b), a.max(b)));
            self.tell(a, Event::LinkUp { peer: self.hosts[b].id });
            self.tell(b, Event::LinkUp { peer: self.hosts[a].id });
        }
        self.settle();
    }

    pub fn link_among(&mut self, group: &[usize]) {
        for a in group {
            group.iter().for_each(|b| self.link(*a, *b));
        }
    }

    pub fn link_all(&mut self) {
        self.link_among(&(0..self.hosts.len()).collect::<Vec<_>>());
    }

    pub fn unlink(&mut self, a: usize, b: usize) {
        if self.links.remove(&(a.min(b), a.max(b))) {
            self.tell(a, Event::LinkDown { peer: self.hosts[b].id });
            self.tell(b, Event::LinkDown { peer: self.hosts[a].id });
        }
    }

    pub fn isolate(&mut self, n: usize) {
        (0..self.hosts.len()).for_each(|other| self.unlink(n, other));
    }

    /// Restarts a node from its disk, without links.
    pub fn crash(&mut self, n: usize) {
        self.isolate(n);
        self.hosts[n] = host(n, self.hosts[n].disk.clone());
    }

    /// Restarts a node from a backup, without links.
    pub fn restore(&mut self, n: usize, backup: &SavedMembers) {
        self.hosts[n].disk = backup.clone();
        self.crash(n);
    }

    pub fn set_clock(&mut self, n: usize, unix_ms: u64) {
        let reading = ClockReading { unix_ms, running_ms: self.now.as_ms() };
        self.hosts[n].core.read_clock(self.now, reading);
    }

    /// Lets time pass. Each node sees the cards of its neighbors.
    pub fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.now = self.now + Duration::from_secs(1);
            let cards: Vec<Arc<Card>> = self.hosts.iter().map(card).collect();
            for n in 0..self.hosts.len() {
                let seen =
                    (0..cards.len()).filter(|other| *other == n || self.is_linked(n, *other));
                let node = |other: usize| NodeView {
                    id: self.hosts[other].id,
                    state: NodeState::Alive,
                    since_ms: 0,
                    card: cards[other].clone(),
                };
                let mut nodes: Vec<NodeView> = seen.map(node).collect();
                nodes.sort_by_key(|node| node.id);
                self.tell(
                    n,
                    Event::Graph(Arc::new(View { me: self.hosts[n].id, nodes, ..View::nothing() })),
                );
                if self.hosts[n].core.next_wake().is_some_and(|at| at <= self.now) {
                    let mut out = Vec::new();
                    self.hosts[n].core.wake(self.now, &mut out);
                    self.perform(n, out);
                    assert!(
                        self.hosts[n].core.next_wake().is_none_or(|at| at > self.now),
                        "the timer spins"
                    );
                }
            }
            self.settle();
        }
    }

    pub fn begin(&mut self, n: usize, command: Command) -> u64 {
        self.jobs += 1;
        self.tell(n, Event::Command { job: self.jobs, command });
        self.settle();
        self.jobs
    }

    pub fn command(&mut self, n: usize, command: Command) -> Result<CommandOutcome, ListRefusal> {
        let job = self.begin(n, command);
        self.answers.remove(&job).expect("an answer")
    }

    /// A newcomer's request at a node. Returns the key of its answer in `redeemed`.
    pub fn knock(&mut self, at: usize, newcomer: NodeId, request: Redemption) -> u64 {
        self.jobs += 1;
        self.tell(at, Event::Redeem { job: self.jobs, newcomer, request });
        self.settle();
        self.jobs
    }

    /// The names of the members, as a node has them.
    pub fn names(&self, n: usize) -> Vec<String> {
        let mut names: Vec<String> =
            self.hosts[n].core.roster().unwrap().members.values().cloned().collect();
        names.sort();
        names
    }
}

fn card(host: &Host) -> Arc<Card> {
    let tags = host.core.tags().clone();
    Arc::new(Card { key: Crypto::key(&*host.core.home.crypto), tags, ..Card::default() })
}
