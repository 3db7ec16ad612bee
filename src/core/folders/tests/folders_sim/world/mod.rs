//! The machines, the network between them, and virtual time.

mod actor;
mod network;
mod relay;
mod replicas;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use kith_folders::browsing::{BrowseError, BrowseOutcome, Request};
use kith_folders::entry::Kind;
use kith_folders::event::{Answer, Command, Effect, Event};
use kith_folders::filter::Filter;
use kith_folders::frame::FolderFrame;
use kith_folders::replica::job::ReplicaJob;
use kith_folders::replica::keys::SecretKey;
use kith_folders::restore::FolderRefusal;
use kith_folders::sharing::{ShareBook, ShareError};
use kith_folders::{FolderKey, FolderRow, Folders};
use kith_mesh::NodeId;
use kith_mesh::access::Access;
use kith_mesh::seeded_rng::SeededRng;

pub use self::relay::Relay;
use crate::accidents::{Backup, Step};
use crate::ledger::Ledger;
use crate::oracle::{Knowledge, Told};
use crate::replica::Replica;
use crate::store::{Db, Store};
use crate::tree::{MOUNT, Submount};

pub const KEY: FolderKey = FolderKey::Write([7; 32]);
/// Virtual time counts microseconds.
pub const SECOND: u64 = 1_000_000;
/// Wall clock at the beginning, Unix milliseconds.
const BEGIN_MS: u64 = 1_800_000_000_000;
const STEPS_MAX: u64 = 3_000_000;

/// The machines of a run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Setup {
    pub members: usize,
    /// Whether the last member is receive-only.
    pub receive_only: bool,
    /// Whether the last member has only the `Read` key.
    pub reads_only: bool,
    /// Whether members are linked in a row at first: each only with the members beside it.
    pub in_a_row: bool,
    /// Whether every second member has a file system mounted in the folder.
    pub submounts: bool,
    pub confirm_deletes: bool,
    /// Number of links that the relay carries, if the members reach each other only through one.
    pub relay: Option<usize>,
    /// Whether the clocks disagree by up to two hours.
    pub skewed: bool,
    pub low_power: bool,
    pub replicas: usize,
    /// Whether they are disks. In a storm, each is attached to one machine at a time.
    pub disks: bool,
    /// How long they keep history, if not as by default.
    pub keep_s: Option<u32>,
    /// How often a storm damages their storage.
    pub replica_damages: usize,
    /// Whether members never reach each other.
    pub apart: bool,
    /// Whether content takes so long that transfers are often interrupted.
    pub slow_lines: bool,
    /// Whether the core gets the results of consecutive changes at once.
    pub batches_results: bool,
}

/// A kind of disk operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    Scan,
    Hash,
    Reopen,
    Prepare,
    Store,
    Apply,
    Read,
    Prune,
    Tidy,
    History,
    SaveShares,
}

/// Something that will happen on one machine, unless it restarts first.
#[derive(Debug)]
pub enum Task {
    /// The disk does something for the core.
    Disk(Effect),
    Sync,
    /// The core takes an event.
    Tell(Event),
    /// A job reaches a replica, on the link with this epoch.
    Converse(usize, u64, Box<ReplicaJob>),
    Wake,
    /// The folder is opened with the saved index, once the disk is idle.
    Open,
}

/// What comes over a link.
#[derive(Debug)]
pub enum Message {
    Frame(FolderFrame, Told),
    /// The last byte of a requested part.
    Whole(u64),
    /// The sender closes the link.
    Bye,
}

/// Something that will happen.
#[derive(Debug)]
pub enum Next {
    /// A person, or an accident, does something to a machine.
    Step(usize, Step),
    Link(usize, usize),
    /// The link between a machine and a replica comes up or goes down.
    ReplicaLink(usize, usize, bool),
    /// A machine asks the relay for a link, and repeats that until the given time.
    Dial(usize, usize, u64),
    /// A machine learns which machines are reachable.
    Graph(usize),
    Task(usize, u64, Task),
    Message {
        from: usize,
        to: usize,
        epoch: u64,
        message: Message,
    },
}

#[derive(Default)]
pub struct Machine {
    pub store: Store,
    pub core: Option<Folders>,
    pub receive_only: bool,
    pub reads_only: bool,
    pub paused: bool,
    pub left: bool,
    /// Whether it runs, but is cut off from the relay.
    pub offline: bool,
    /// Whether it leaves all requests for content unanswered.
    pub stalled: bool,
    /// Operations that fail more often than not.
    pub failing: BTreeSet<Operation>,
    /// Whether its disk has no room for new content.
    pub is_full: bool,
    pub skew_ms: i64,
    pub backup: Option<Backup>,
    /// The commands that are not answered yet.
    pub jobs: BTreeMap<u64, Command>,
    /// The same for requests.
    pub requests: BTreeMap<u64, Request>,
    /// The files that restores have written outside the folder.
    pub exported: BTreeMap<String, Kind>,
    /// The filter that the core knows, and its epoch.
    pub filter: Option<(u64, Arc<Filter>)>,
    /// The same, but kept while the folder is closed.
    last_filter: Option<Arc<Filter>>,
    /// When it last lost a part of its index, or changed what it leaves out.
    pub forgot_at: Option<u64>,
    /// When the last progress report of each other machine arrived.
    pub heard_at: BTreeMap<usize, u64>,
    /// The machines whose greeting it has accepted, which it shows by sending a digest.
    pub conversations: BTreeSet<usize>,
    pub access: Arc<Access>,
    /// The saved offers.
    pub shares: ShareBook,
    /// The frames that have arrived since a scenario began to record them.
    pub recorded: Option<Vec<FolderFrame>>,
    /// Number of turns of its core.
    pub turns: u64,
    /// Number of starts.
    boot: u64,
    booted_at: u64,
    /// When the disk is free again. It does one thing after the other.
    busy_until: u64,
    wake_at: Option<u64>,
    /// Number of turns in a row after which the core was due again at once.
    overdue: u32,
    /// Requests for which a buffer is reserved, by peer and number.
    open: BTreeSet<(usize, u64)>,
    /// The jobs for replicas that have neither run nor been cancelled.
    replica_jobs: BTreeSet<u64>,
}

pub struct World {
    pub rng: SeededRng,
    pub now: u64,
    pub setup: Setup,
    pub machines: Vec<Machine>,
    pub replicas: Vec<Replica>,
    pub ledger: Ledger,
    /// Present if the oracle checks the claims.
    pub knowledge: Option<Knowledge>,
    /// Time that has passed on all clocks without being simulated.
    pub skipped_ms: u64,
    /// Whether frames and notices are lost, and scans are slow.
    pub stormy: bool,
    pub answers: BTreeMap<u64, Result<Answer, FolderRefusal>>,
    pub outcomes: BTreeMap<u64, Result<BrowseOutcome, BrowseError>>,
    pub share_results: BTreeMap<u64, Result<(), ShareError>>,
    /// The epoch of each link that is up, and when its last message arrives.
    pub links: BTreeMap<(usize, usize), (u64, u64)>,
    pub relay: Relay,
    steps: u64,
    queue: BTreeMap<(u64, u64), Next>,
    trace: bool,
}

/// The ids and keys of all devices, by id. The replicas come after the machines.
static DEVICES: LazyLock<Vec<(NodeId, SecretKey)>> = LazyLock::new(|| {
    let keys = (0..=u8::MAX).map(|seed| SecretKey::from_seed(&[seed; 32]));
    let mut devices = Vec::from_iter(keys.map(|key| (NodeId::of_key(&key.public()), key)));
    devices.sort_by_key(|(id, _)| *id);
    devices
});
const FIRST_REPLICA: usize = 250;

pub fn id_of(i: usize) -> NodeId {
    DEVICES[i].0
}

pub fn replica_id(r: usize) -> NodeId {
    id_of(FIRST_REPLICA + r)
}

pub fn number_of(id: &NodeId) -> usize {
    DEVICES[..FIRST_REPLICA].binary_search_by_key(id, |(id, _)| *id).expect("the id of a machine")
}

/// The member that a machine's ticket names.
pub fn inviter_of(i: usize) -> Option<NodeId> {
    i.checked_sub(1).map(id_of)
}

impl World {
    /// A world whose machines have not started yet.
    pub fn new(seed: u64, setup: Setup) -> World {
        let mut rng = SeededRng::new(seed);
        let machines = (0..setup.members).map(|i| {
            let last = i + 1 == setup.members;
            let mut machine = Machine {
                receive_only: last && (setup.receive_only || setup.reads_only),
                reads_only: last && setup.reads_only,
                skew_ms: if setup.skewed { rng.below(7_200_000) as i64 - 3_600_000 } else { 0 },
                ..Machine::default()
            };
            machine.store.db = Db::joining(inviter_of(i));
            if setup.submounts && i % 2 == 0 {
                machine.store.tree.make_directory(MOUNT);
                machine.store.tree.submount = Submount::Mounted;
            }
            machine
        });
        let mut world = World {
            machines: machines.collect(),
            replicas: Vec::new(),
            rng,
            now: 0,
            setup,
            ledger: Ledger::default(),
            knowledge: None,
            skipped_ms: 0,
            stormy: false,
            answers: BTreeMap::new(),
            outcomes: BTreeMap::new(),
            share_results: BTreeMap::new(),
            links: BTreeMap::new(),
            relay: Relay::default(),
            steps: 0,
            queue: BTreeMap::new(),
            trace: std::env::var("KITH_SIM_TRACE").is_ok(),
        };
        (0..setup.replicas).for_each(|_| world.add_replica());
        world
    }

    /// Starts one more machine, whose ticket names `inviter`.
    pub fn add_machine(&mut self, inviter: usize) {
        let mut machine = Machine::default();
        machine.store.db = Db::joining(Some(id_of(inviter)));
        self.machines.push(machine);
        self.boot(self.machines.len() - 1);
    }

    pub fn all(&self) -> std::ops::Range<usize> {
        0..self.machines.len()
    }

    /// The wall clock of a machine.
    pub fn unix_ms(&self, i: usize) -> u64 {
        self.true_ms().saturating_add_signed(self.machines[i].skew_ms)
    }

    /// The status of the folder on a machine; none if it is not open.
    pub fn status(&self, i: usize) -> Option<FolderRow> {
        self.machines[i].core.as_ref()?.rows(self.uptime(i)).pop()
    }

    /// Whether something happens that has a chance of one in `n` during a storm.
    pub fn mishap(&mut self, n: u64) -> bool {
        self.stormy && self.rng.below(n) == 0
    }

    pub fn log(&self, line: std::fmt::Arguments) {
        if self.trace {
            println!("{:>12} {line}", self.now);
        }
    }

    pub fn at(&mut self, at: u64, next: Next) {
        self.steps += 1;
        self.queue.insert((at.max(self.now), self.steps), next);
    }

    fn task(&mut self, at: u64, i: usize, task: Task) {
        self.at(at, Next::Task(i, self.machines[i].boot, task));
    }

    pub fn run_for(&mut self, time: u64) {
        let end = self.now + time;
        while let Some(first) = self.queue.first_entry().filter(|entry| entry.key().0 < end) {
            let ((at, _), next) = first.remove_entry();
            self.now = at;
            self.log(format_args!("{next:?}"));
            assert!(self.steps < STEPS_MAX, "it never comes to rest");
            match next {
                Next::Step(i, step) => self.step(i, step),
                Next::Link(a, b) => self.link(a, b, true),
                Next::Dial(a, b, until) => self.dial(a, b, until),
                Next::ReplicaLink(i, r, up) => self.link_replica(i, r, up),
                Next::Graph(i) => self.show_graph(i),
                Next::Task(i, boot, task) => {
                    if self.machines[i].core.is_some() && self.machines[i].boot == boot {
                        self.run_task(i, task);
                    }
                }
                Next::Message { from, to, epoch, message } => self.arrive(from, to, epoch, message),
            }
        }
        self.now = end;
    }
}
