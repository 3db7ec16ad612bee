//! Two devices with one folder in virtual time. They exchange reports through their cards.

mod folders;
mod manual;
mod messages;
mod reminders;
mod reports;
mod telling;

use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::Text;
use kith_folders::problem::FolderProblem;
use kith_folders::replica::keys::SecretKey;
use kith_folders::status::{MemberStatus, Presence, StopReason};
use kith_folders::{FolderKey, FolderRow};
use kith_mesh::NodeId;
use kith_mesh::view::{NodeState, NodeView, View};

use super::*;

const LAPTOP: NodeId = NodeId([0; 32]);
const NAS: NodeId = NodeId([1; 32]);
const FOLDER: FolderKey = FolderKey::Write([7; 32]);
const MISSING: FolderProblem = FolderProblem::Stopped(StopReason::RootMissing);
const DAY_MS: u64 = 86_400_000;
const NOTHING: [&str; 0] = [];

fn keys() -> ReportKeys {
    let folders = [(FOLDER.id(), ReportKey::of_folder(&FOLDER))].into();
    ReportKeys {
        device: SecretKey::from_seed(&[1; 32]),
        network: ReportKey::of_network(b"secret"),
        folders,
    }
}

fn node(id: NodeId, state: NodeState, tags: Text<1024>) -> NodeView {
    let card = kith_mesh::record::Card { tags, ..Default::default() };
    NodeView { id, state, since_ms: 1, card: Arc::new(card) }
}

struct Device {
    id: NodeId,
    is_on: bool,
    keys: ReportKeys,
    alarms: Vec<Kind>,
    folder: FolderFacts,
    ledger: Ledger,
    publisher: Publisher,
    tags: Text<1024>,
    reports: usize,
    told: Vec<String>,
    reminded: Vec<Kind>,
}

impl Device {
    fn new(id: NodeId, other: NodeId) -> Device {
        let member = MemberStatus {
            presence: Presence::Online,
            writer: true,
            last_contact_ms: None,
            backlog: Some(0),
            ..MemberStatus::unknown(other)
        };
        let unread = FolderRow::unread(FOLDER.id(), false);
        let row = FolderRow {
            scanned: true,
            now_ms: 1,
            members: vec![member],
            with: vec![other],
            ..unread
        };
        Device {
            id,
            is_on: true,
            keys: keys(),
            alarms: Vec::new(),
            folder: FolderFacts {
                row,
                problems: Vec::new(),
                open_offers: Vec::new(),
                is_partial: false,
            },
            ledger: Ledger::default(),
            publisher: Publisher::default(),
            tags: Text::default(),
            reports: 0,
            told: Vec::new(),
            reminded: Vec::new(),
        }
    }

    fn restart(&mut self) {
        let saved = serde_json::to_string(&self.ledger.saved()).unwrap();
        self.ledger = Ledger::new(serde_json::from_str(&saved).unwrap());
        self.publisher = Publisher::default();
        self.tags = Text::default();
    }

    fn look(&self, nodes: Vec<NodeView>, now_ms: u64) -> Observation {
        let mut folder = self.folder.clone();
        discount_copies(&mut folder.row, &self.ledger);
        let facts = Facts {
            now_ms,
            view: &View { me: self.id, nodes, ..View::nothing() },
            keys: &self.keys,
            folders: Some(std::slice::from_ref(&folder)),
            unsafe_after: Duration::from_millis(3 * DAY_MS),
        };
        let own = self.alarms.iter().map(|kind| Finding::of_daemon(*kind, self.id, String::new()));
        Observation::new(&facts, own.collect())
    }

    fn step(&mut self, nodes: Vec<NodeView>, now_ms: u64) {
        let changes = self.ledger.observe(&self.look(nodes, now_ms));
        for change in changes {
            match change {
                ProblemChange::Began(one) => {
                    self.told.push(format!("+{}", one.finding.key.kind.name()))
                }
                ProblemChange::Reminder(one) => self.reminded.push(one.finding.key.kind),
                ProblemChange::Ended(one) => {
                    self.told.push(format!("-{}", one.finding.key.kind.name()))
                }
            }
        }
        let problems = self.ledger.reported(&self.id);
        let report =
            HealthReport { version: Version::current(), problems, ..HealthReport::default() };
        if self.publisher.is_due(now_ms, &report.problems) && self.publisher.offer(now_ms, &report)
        {
            self.tags = report.write(&self.id, &self.keys);
            self.reports += 1;
        }
    }
}

struct World {
    laptop: Device,
    nas: Device,
    /// Further devices, which do nothing.
    others: Vec<NodeView>,
    now_ms: u64,
}

impl World {
    fn new() -> World {
        let mut world = World {
            laptop: Device::new(LAPTOP, NAS),
            nas: Device::new(NAS, LAPTOP),
            others: Vec::new(),
            now_ms: 20_000 * DAY_MS,
        };
        world.run(2);
        world
    }

    fn nodes(&self) -> Vec<NodeView> {
        let both = [&self.laptop, &self.nas].map(|device| {
            let state = if device.is_on { NodeState::Alive } else { NodeState::Failed };
            node(device.id, state, device.tags.clone())
        });
        [&both[..], &self.others].concat()
    }

    /// Long times pass in steps of a minute.
    fn run(&mut self, seconds: u64) {
        let step = if seconds > 1000 { 60 } else { 1 };
        for _ in 0..seconds / step {
            self.now_ms += step * 1000;
            let nodes = self.nodes();
            for device in [&mut self.laptop, &mut self.nas].into_iter().filter(|one| one.is_on) {
                device.step(nodes.clone(), self.now_ms);
            }
        }
    }

    fn list(&self) -> Vec<ListedProblem> {
        self.laptop.ledger.list(&self.laptop.look(self.nodes(), self.now_ms))
    }

    /// The kinds in the laptop's list. Those that do not count are in brackets.
    fn shown(&self) -> Vec<String> {
        let name = |listed: &ListedProblem| match listed.finding.key.kind.name() {
            name if listed.counts() => name.to_owned(),
            name => format!("({name})"),
        };
        self.list().iter().map(name).collect()
    }

    fn nas_verdict(&self) -> Verdict {
        self.laptop.look(self.nodes(), self.now_ms).verdict(&self.nodes()[1], &self.list())
    }

    fn mute_first(&mut self, mute: Mute) {
        let key = self.list()[0].finding.key;
        assert!(self.laptop.ledger.set_mute(key, Some(mute)));
    }
}
