//! What the folder was at a time, where this node had not received that yet or has forgotten it.
//!
//! It has every path that is asked about, also the unchanged ones, so their states are packed.

use std::collections::BTreeSet;

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

use crate::entry::Kind;
use crate::history::{Fate, HistoryRecord};
use crate::index::{FolderPath, Seen, is_within};
use crate::packed::PackedMap;
use crate::replica::dating::is_anachronism;
use crate::replica::{decode, encode};

/// Maximum number of states of one path. Those that began first make room.
const OF_PATH_MAX: usize = 64;

/// Stands for a [`Seen`] in comparisons.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outline {
    fingerprint: [u8; 8],
    modified_ns: i64,
    /// None for a directory.
    is_executable: Option<bool>,
}

impl Outline {
    pub fn of(Seen { kind, modified_ns }: &Seen) -> Outline {
        let is_executable = matches!(kind, Kind::File { executable: true, .. });
        Outline {
            fingerprint: kind.fingerprint().to_be_bytes(),
            modified_ns: *modified_ns,
            is_executable: kind.has_content().then_some(is_executable),
        }
    }

    pub fn is(&self, seen: &Seen) -> bool {
        *self == Outline::of(seen)
    }

    /// As [`Kind::is_like`].
    pub fn is_like(&self, kind: &Kind) -> bool {
        self.fingerprint == kind.fingerprint().to_be_bytes()
    }

    pub fn has_content(&self) -> bool {
        self.is_executable.is_some()
    }
}

/// A state that a device has had up to that time.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct State<Version = Outline> {
    /// A position in [`Snapshot::devices`], or [`HERE`].
    device: usize,
    seen: Version,
    since_ms: u64,
    has_ended: bool,
    fate: Fate,
}

/// The position of this node among the devices.
const HERE: usize = 0;

impl<Version> State<Version> {
    fn with<Other>(self, seen: Other) -> State<Other> {
        let State { device, since_ms, has_ended, fate, .. } = self;
        State { device, seen, since_ms, has_ended, fate }
    }
}

/// Devices nearly always have the same version, so each is encoded once.
fn pack(states: &[State]) -> Vec<u8> {
    let mut versions = Vec::new();
    let states = Vec::from_iter(states.iter().map(|state| {
        let known = versions.iter().position(|seen| *seen == state.seen);
        versions.extend(known.is_none().then_some(state.seen));
        state.with(known.unwrap_or(versions.len() - 1))
    }));
    encode(&(versions, states))
}

fn unpack(bytes: &[u8]) -> Vec<State> {
    let (versions, states): (Vec<Outline>, Vec<State<usize>>) =
        decode(bytes).expect("the snapshot has encoded them");
    states.into_iter().map(|state| state.with(versions[state.seen])).collect()
}

/// What other devices show about a path.
#[derive(Debug, PartialEq, Eq)]
pub enum Then {
    /// Nothing that this node's own records do not.
    AsHere,
    /// No history has it.
    Unrecorded,
    /// The histories have it only after that time.
    Later,
    Deleted,
    Was(Outline),
}

/// The histories of all devices up to a time.
#[derive(Debug)]
pub struct Snapshot {
    pub at_ms: u64,
    now_ms: u64,
    /// The devices whose clocks were behind at that time.
    misdated: BTreeSet<NodeId>,
    /// Those whose times were known to be of no use.
    left_out: BTreeSet<NodeId>,
    /// The replicas that have the whole state of that time.
    replicas: BTreeSet<NodeId>,
    /// The paths whose state on a replica is the work of a device that may not write any more.
    unvouched: BTreeSet<FolderPath>,
    /// None for this node.
    devices: Vec<Option<NodeId>>,
    paths: PackedMap,
}

impl Snapshot {
    pub fn new(at_ms: u64, now_ms: u64) -> Snapshot {
        Snapshot {
            at_ms,
            now_ms,
            misdated: BTreeSet::new(),
            left_out: BTreeSet::new(),
            replicas: BTreeSet::new(),
            unvouched: BTreeSet::new(),
            devices: vec![None],
            paths: PackedMap::default(),
        }
    }

    /// The records of this replica will describe the whole state.
    pub fn add_replica(&mut self, id: NodeId, unvouched: impl Iterator<Item = FolderPath>) {
        self.replicas.insert(id);
        self.unvouched.extend(unvouched);
    }

    pub fn leave_out(&mut self, device: NodeId) {
        self.left_out.insert(device);
    }

    /// Whether a replica has the whole state of that time.
    pub fn is_on_replica(&self) -> bool {
        !self.replicas.is_empty() && self.misdated.is_empty()
    }

    /// The devices that might have shown another state, if their times could be used.
    pub fn undated(&self) -> impl Iterator<Item = NodeId> {
        self.misdated.union(&self.left_out).copied().filter(|_| !self.is_on_replica())
    }

    /// The paths at and below `scope`, in order.
    pub fn paths_within<'a>(&'a self, scope: &'a str) -> impl Iterator<Item = FolderPath> {
        let later = self.paths.iter_from(scope).map(|item| FolderPath::from(item.path()));
        later.take_while(move |path| path.starts_with(scope)).filter(|path| is_within(path, scope))
    }

    fn is_among(&self, state: &State, devices: &BTreeSet<NodeId>) -> bool {
        self.devices[state.device].is_some_and(|id| devices.contains(&id))
    }

    /// The states of a path, without those of misdated devices.
    fn states(&self, path: &str) -> Option<Vec<State>> {
        let mut states = unpack(self.paths.get(path)?);
        states.retain(|one| !self.is_among(one, &self.misdated));
        Some(states)
    }

    /// Whether a removed device has made the state of a path, and no member had taken it by then.
    pub fn is_unvouched(&self, path: &str, then: &Then) -> bool {
        let states = self.states(path).into_iter().flatten();
        let mut of_members = states.filter(|one| !self.is_among(one, &self.replicas));
        self.unvouched.contains(path)
            && match then {
                Then::Was(seen) => !of_members.any(|one| one.seen == *seen),
                Then::Deleted => !of_members.any(|one| one.has_ended && one.fate.left_nothing()),
                Then::AsHere | Then::Unrecorded | Then::Later => false,
            }
    }

    /// `ahead_ms`: how far the device's clock is ahead of ours.
    pub fn add(
        &mut self,
        device: Option<NodeId>,
        ahead_ms: i64,
        path: &str,
        record: &HistoryRecord,
    ) {
        let at_ms = self.at_ms.saturating_add_signed(ahead_ms);
        let has_ended = record.fate != Fate::Current && record.until_ms <= at_ms;
        let has_begun = record.since_ms <= at_ms && (record.since_ms > 0 || device.is_none());
        let mut states = self.paths.get(path).map(unpack).unwrap_or_default();
        if !has_begun && !has_ended {
            if record.since_ms > 0 {
                self.paths.insert(path, &pack(&states));
            }
            return;
        }
        let since_ms = record.since_ms.saturating_sub_signed(ahead_ms);
        if record.since_ms > 0
            && is_anachronism(record.seen.modified_ns, since_ms, self.at_ms, self.now_ms)
        {
            self.misdated.extend(device);
        }
        let known = self.devices.iter().position(|other| *other == device);
        self.devices.extend(known.is_none().then_some(device));
        states.push(State {
            device: known.unwrap_or(self.devices.len() - 1),
            seen: Outline::of(&record.seen),
            since_ms,
            has_ended,
            fate: record.fate,
        });
        if states.len() > 2 * OF_PATH_MAX {
            let held =
                Vec::from_iter(states.iter().filter(|one| !one.has_ended).map(|one| one.seen));
            states.sort_by_key(|one| (!held.contains(&one.seen), std::cmp::Reverse(one.since_ms)));
            states.truncate(OF_PATH_MAX);
        }
        self.paths.insert(path, &pack(&states));
    }

    pub fn len(&self) -> usize {
        self.paths.len()
    }

    /// Whether the state of a path is known, even if the members' histories have expired.
    pub fn is_complete_for(&self, scope: &str) -> bool {
        let mut states = self.states(scope).into_iter().flatten();
        self.is_on_replica() || states.any(|one| !one.has_ended && one.seen.has_content())
    }

    pub fn of(&self, path: &str) -> Then {
        let Some(states) = self.states(path) else { return Then::Unrecorded };
        let held_by = |device| states.iter().find(|one| one.device == device && !one.has_ended);
        // A version that has come back on any device has not ended.
        let end_of = |seen: &Outline| {
            let mut ends = states.iter().filter(|one| one.has_ended && one.seen == *seen);
            let is_back =
                ends.clone().any(|end| held_by(end.device).is_some_and(|held| held.seen == *seen));
            ends.next().filter(|_| !is_back)
        };
        // The time that undoes a restore means this disk.
        if held_by(HERE)
            .is_some_and(|own| own.fate == Fate::Discarded || end_of(&own.seen).is_none())
        {
            return Then::AsHere;
        }
        let first_ms = |state: &&State| {
            states.iter().filter(|one| one.seen == state.seen).map(|one| one.since_ms).min()
        };
        let Some(latest) = states.iter().max_by_key(first_ms) else { return Then::Later };
        match end_of(&latest.seen).map(|end| (held_by(end.device), end.fate)) {
            None => Then::Was(latest.seen),
            Some((Some(successor), _)) => Then::Was(successor.seen),
            Some((None, fate)) if fate.left_nothing() => Then::Deleted,
            Some((None, _)) => Then::AsHere,
        }
    }
}
