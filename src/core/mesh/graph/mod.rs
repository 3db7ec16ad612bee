//! All known cards and link states, and what follows from them: which nodes are alive, and which are linked.
//!
//! Liveness is derived, never gossiped: no message says "X is dead", so nothing has to be refuted, and hearsay cannot
//! keep a dead node alive. A link is confirmed if both ends list it. A node is alive if a path of confirmed links leads
//! to it.

mod by_prefix;
mod derive;
mod limits;
mod queries;
mod reach;
mod snapshot;
mod spanning;

use std::collections::BTreeSet;
use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use self::reach::PendingChanges;
use crate::gossip::BUCKETS;
use crate::record::{Card, Direction, LinkEntry, LinkState, Record, RecordBody, RecordKind};
use crate::view::NodeState;
use crate::{Calendar, ClockReading, NodeId, Time};

/// How long a node stays suspect after its last confirmed link is gone. Then it counts as failed. This time is long
/// enough to replace a link, and too short for people to notice.
pub const GRACE: Duration = Duration::from_millis(100);
/// How long a lost link makes a reachable node suspect.
pub const SUSPECT: Duration = Duration::from_secs(10);
/// How long a goodbye is remembered at most.
pub const TOMBSTONE: Duration = Duration::from_hours(1);

/// The settings in `[network.graph]`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct GraphLimits {
    /// Maximum number of nodes, dead ones included.
    pub nodes_max: usize,
    /// Maximum number of records accepted from a neighbor per second on average. Bursts of 2 x `nodes_max` are allowed,
    /// because a new node receives all records at once.
    pub records_per_second: u32,
    /// How long a failed node is remembered.
    #[serde(with = "kith_base::seconds")]
    pub forget_after: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InsertOutcome {
    New {
        /// Nodes that still list their link with the author, although the author has lost it.
        lost: Vec<NodeId>,
    },
    /// The record was known, or is older than the known one.
    Stale,
    /// The author has signed two different records of one version. The first one is kept.
    Conflict,
    /// There is no room for another node, or for all links of this link state.
    Full,
}

/// Everything known about one node. Entries are small, because there may be ten thousand nodes.
#[derive(Clone, Debug)]
struct NodeEntry {
    card: Option<Record>,
    links: Option<Record>,
    since: Time,
    state: NodeState,
    /// Whether a confirmed path has ever led to the node.
    met: bool,
    /// Whether a confirmed path leads to the node.
    reached: bool,
    /// The next hop on the node's path to us, as an index into the node's own list of links.
    via: Option<u16>,
    /// None for a node that is alive and not suspect.
    notes: Option<Box<LivenessNotes>>,
}

/// More about a node that was never reached, is lost, or is suspect.
#[derive(Clone, Debug)]
struct LivenessNotes {
    /// When the node's last record arrived.
    heard: Time,
    /// Since when no confirmed path leads to the node.
    lost: Option<Time>,
    /// Nodes that lost their link with the node described here: the first 8 bytes of each id, and the time. Usually
    /// there are few; in a mass failure there are as many as there are nodes.
    lost_by: Vec<([u8; 8], Time)>,
}

impl LivenessNotes {
    fn new(heard: Time) -> LivenessNotes {
        LivenessNotes { heard, lost: None, lost_by: Vec::new() }
    }

    fn is_lost_by(&mut self, observer: &NodeId, now: Time) {
        self.is_found_by(observer);
        self.lost_by.push((observer.prefix(), now));
    }

    fn is_found_by(&mut self, observer: &NodeId) {
        self.lost_by.retain(|(by, _)| *by != observer.prefix());
    }

    /// When the node was lost. For a node that was never reached: when its last record arrived.
    fn gone_at(&self) -> Time {
        self.lost.unwrap_or(self.heard)
    }
}

impl NodeEntry {
    fn new(now: Time) -> NodeEntry {
        NodeEntry {
            card: None,
            links: None,
            since: now,
            state: NodeState::Suspect,
            met: false,
            reached: false,
            via: None,
            notes: Some(Box::new(LivenessNotes::new(now))),
        }
    }

    fn links(&self) -> &[LinkEntry] {
        self.links.as_ref().and_then(Record::links).map_or(&[], |state| &state.links)
    }

    fn card(&self) -> Option<&Arc<Card>> {
        self.card.as_ref().and_then(Record::card)
    }

    fn lists(&self, peer: &NodeId) -> Option<&LinkEntry> {
        self.links.as_ref()?.links()?.lists(peer)
    }

    fn has_left(&self) -> bool {
        self.card().is_some_and(|card| card.leaving_ms.is_some())
    }

    fn is_live(&self) -> bool {
        matches!(self.state, NodeState::Alive | NodeState::Suspect)
    }

    /// Whether the node's records are in the digest and are exchanged with neighbors. Those of dead nodes are not. Two
    /// neighbors may forget a dead node at different times, and would otherwise send its records back to each other for
    /// ever.
    fn counts(&self) -> bool {
        self.met && self.is_live()
    }

    /// Whether the node is alive, and only a new record can change its state.
    fn is_settled(&self) -> bool {
        self.reached && self.notes.is_none()
    }

    /// The sum of the hashes of the node's records, for the digest.
    fn hashes(&self) -> u64 {
        let hash = |r: &Option<Record>| r.as_ref().map_or(0, Record::hash);
        hash(&self.card).wrapping_add(hash(&self.links))
    }

    fn weight(&self) -> u64 {
        if self.counts() { self.hashes() } else { 0 }
    }

    fn notes(&mut self, now: Time) -> &mut LivenessNotes {
        self.notes.get_or_insert_with(|| Box::new(LivenessNotes::new(now)))
    }
}

/// A node whose state or card has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeChange {
    pub id: NodeId,
    pub state: NodeState,
    pub card: Option<Record>,
}

/// The graph as one node knows it.
#[derive(Debug)]
pub struct Graph {
    me: NodeId,
    limits: GraphLimits,
    calendar: Calendar,
    nodes: BTreeMap<NodeId, NodeEntry>,
    digest: [u64; BUCKETS],
    /// When nodes or links changed last.
    changed_at: Time,
    /// Total number of links in all link states.
    listed: usize,
    /// Number of nodes that a confirmed path leads to, as of the last derivation.
    live: usize,
    /// Number of known nodes that were never reached and have not said goodbye, as of the last derivation.
    strangers: usize,
    /// Nodes whose card arrived since the last derivation.
    new_cards: BTreeSet<NodeId>,
    /// Nodes that are not reached or have [`LivenessNotes`]. The states of all other nodes change only by a new record.
    unsettled: BTreeSet<NodeId>,
    /// Whether a record has arrived since the last derivation, so that the view may have changed.
    touched: bool,
    /// Whether the state or the card of a node may have changed since the last derivation.
    moved: bool,
    /// Changes since the last derivation that may change which nodes are reached.
    changes: PendingChanges,
    /// When the next state changes without a new record.
    due: Option<Time>,
}

impl Graph {
    /// An empty graph of the node `me`. `start_ms` is the time 0 in unix milliseconds.
    pub fn new(me: NodeId, start_ms: u64, limits: GraphLimits) -> Graph {
        Graph {
            me,
            limits,
            calendar: Calendar::new(start_ms),
            nodes: BTreeMap::new(),
            digest: [0; BUCKETS],
            changed_at: Time(0),
            listed: 0,
            live: 0,
            strangers: 0,
            new_cards: BTreeSet::new(),
            unsettled: BTreeSet::new(),
            touched: false,
            moved: true,
            changes: PendingChanges::all(),
            due: None,
        }
    }

    pub fn me(&self) -> NodeId {
        self.me
    }

    /// Replaces the limits. If there are more nodes than the new limit allows, all of them stay, but each new node
    /// displaces an old one.
    pub fn set_limits(&mut self, limits: GraphLimits) {
        self.limits = limits;
        self.moved = true;
    }

    /// Inserts a verified card or link state. Records may come in any order, and more than once.
    pub fn insert(&mut self, now: Time, record: Record) -> InsertOutcome {
        let id = record.id();
        if let Some(stale) = self.not_news(&record) {
            return stale;
        }
        if self.is_old_goodbye(now, &record) {
            return InsertOutcome::Stale;
        }
        if self.lists_too_much(&record) || !self.nodes.contains_key(&id) && !self.make_room() {
            return InsertOutcome::Full;
        }
        let (gone, added) = self.compare_links(now, &record);
        if let Entry::Vacant(place) = self.nodes.entry(id) {
            place.insert(NodeEntry::new(now));
            self.unsettled.insert(id);
            self.moved = true;
            if id == self.me {
                self.recompute_paths();
            }
        }
        if let Some(state) = record.links() {
            self.links_change(&id, state, (&gone, &added));
        }
        let Some(known) = self.nodes.get_mut(&id) else { return InsertOutcome::Stale };
        if let Some(notes) = &mut known.notes {
            notes.heard = now;
        }
        let (before, left) = (known.weight(), known.has_left());
        match record.body() {
            RecordBody::Card(_) => {
                known.card = Some(record);
                self.new_cards.insert(id);
                self.moved = true;
            }
            RecordBody::Links(state) => {
                self.listed = self.listed + state.links.len() - known.links().len();
                known.links = Some(record);
            }
            RecordBody::Cast(_) => return InsertOutcome::Stale,
        }
        if known.has_left() != left {
            self.changes = PendingChanges::all();
        }
        let bucket = &mut self.digest[usize::from(id.0[0])];
        *bucket = bucket.wrapping_add(known.weight()).wrapping_sub(before);
        self.touched = true;
        InsertOutcome::New { lost: self.note_lost(now, &id, &gone) }
    }

    fn not_news(&self, record: &Record) -> Option<InsertOutcome> {
        let known = self.nodes.get(&record.id())?;
        let held = match record.body() {
            RecordBody::Card(_) => known.card.as_ref(),
            RecordBody::Links(_) => known.links.as_ref(),
            RecordBody::Cast(_) => return Some(InsertOutcome::Stale),
        }?;
        match record.ver().cmp(&held.ver()) {
            std::cmp::Ordering::Greater => None,
            std::cmp::Ordering::Equal if record.body() != held.body() => {
                Some(InsertOutcome::Conflict)
            }
            _ => Some(InsertOutcome::Stale),
        }
    }

    /// Whether the record is a goodbye older than [`TOMBSTONE`]. Some nodes may have forgotten such a goodbye already.
    /// If they accepted it again, it would be passed round for ever. A node that was here lately has just left, whatever
    /// the date of its goodbye: its clock may be wrong.
    fn is_old_goodbye(&self, now: Time, record: &Record) -> bool {
        let Some(leaving_ms) = record.card().and_then(|card| card.leaving_ms) else { return false };
        let lost = |n: &NodeEntry| n.notes.as_ref().and_then(|notes| notes.lost);
        let was_here = |n: &NodeEntry| n.met && lost(n).is_none_or(|at| now < at + TOMBSTONE);
        let tombstone_ms = u64::try_from(TOMBSTONE.as_millis()).unwrap_or(u64::MAX);
        !self.nodes.get(&record.id()).is_some_and(was_here)
            && leaving_ms.saturating_add(tombstone_ms) < self.unix_ms(now)
    }

    /// Compares a new link state with the last one of its author. Returns two lists of peers: those that the author no
    /// longer lists although they still list the author, and those that are new in the author's list.
    fn compare_links(&mut self, now: Time, record: &Record) -> (Vec<NodeId>, Vec<NodeId>) {
        let Some(state) = record.links() else { return (Vec::new(), Vec::new()) };
        let author = record.id();
        let Some(known) = self.nodes.get_mut(&author) else {
            return (Vec::new(), state.links.iter().map(|l| l.peer).collect());
        };
        if let Some(notes) = &mut known.notes {
            let listed = |by: &[u8; 8]| state.links.iter().any(|l| l.peer.prefix() == *by);
            notes.lost_by.retain(|(by, _)| listed(by));
        }
        // Without an earlier link state, the author has lost no link, so no `lost_by` names it.
        let again = known.links.is_some();
        let (mut gone, added) = differences(known.links(), &state.links);
        if known.links().iter().map(|l| (l.peer, l.dir)).ne(links_of(state)) {
            self.moved = true;
            self.changed_at = now;
        }
        for peer in added.iter().filter(|_| again) {
            if let Some(notes) = self.nodes.get_mut(peer).and_then(|peer| peer.notes.as_mut()) {
                notes.is_found_by(&author);
            }
        }
        gone.retain(|id| self.lists(id, &author));
        (gone, added)
    }

    /// Notes which links of the author broke, and returns the peers at their other ends. These are the peers in `gone`
    /// that the author's link state names as lost. The links with the others were closed on purpose, which is no
    /// evidence of a failure.
    fn note_lost(&mut self, now: Time, author: &NodeId, gone: &[NodeId]) -> Vec<NodeId> {
        let Some(state) = self.listed_by(author) else { return Vec::new() };
        let lost: Vec<NodeId> = gone.iter().filter(|id| state.lost.contains(id)).copied().collect();
        for id in &lost {
            if let Some(peer) = self.nodes.get_mut(id) {
                peer.notes(now).is_lost_by(author, now);
                self.unsettled.insert(*id);
            }
        }
        lost
    }

    /// The digest: one hash for each bucket of nodes, over the versions of the records of all live nodes.
    pub fn digest(&self) -> &[u64; BUCKETS] {
        &self.digest
    }

    /// The root: one hash over the whole digest.
    pub fn root(&self) -> u64 {
        self.digest.iter().fold(0, |sum, bucket| sum.wrapping_mul(31).wrapping_add(*bucket))
    }

    /// Nodes whose records are in the digest.
    fn live(&self) -> impl Iterator<Item = (&NodeId, &NodeEntry)> {
        self.nodes.iter().filter(|(_, n)| n.counts())
    }

    /// Number of nodes that a confirmed path leads to, as of the last derivation. This node is included.
    pub fn live_count(&self) -> usize {
        self.live
    }

    /// An estimate of the size of the network: the live nodes, and the known nodes that were never reached.
    pub fn size(&self) -> usize {
        self.live + self.strangers
    }

    /// When nodes or links changed last.
    pub fn changed_at(&self) -> Time {
        self.changed_at
    }

    /// Total number of links in all link states. Both ends list a link, so this is about twice the number of links.
    pub fn listed(&self) -> usize {
        self.listed
    }

    pub fn card(&self, id: &NodeId) -> Option<&Record> {
        self.nodes.get(id)?.card.as_ref()
    }

    pub fn link_state(&self, id: &NodeId) -> Option<&Record> {
        self.nodes.get(id)?.links.as_ref()
    }

    pub fn record(&self, id: &NodeId, kind: RecordKind) -> Option<&Record> {
        match kind {
            RecordKind::Card => self.card(id),
            RecordKind::Links => self.link_state(id),
            RecordKind::Cast => None,
        }
    }

    /// The content of a node's link state, if known.
    pub fn listed_by(&self, id: &NodeId) -> Option<&LinkState> {
        self.link_state(id)?.links()
    }

    /// Whether a confirmed path leads to the node, or did until a moment ago.
    pub fn is_alive(&self, id: &NodeId) -> bool {
        self.nodes.get(id).is_some_and(NodeEntry::counts)
    }

    /// Whether any record of the node is known. The node may not exist.
    pub fn is_known(&self, id: &NodeId) -> bool {
        self.nodes.contains_key(id)
    }

    /// A node's state, if it was ever reached.
    pub fn state_of(&self, id: &NodeId) -> Option<NodeState> {
        self.nodes.get(id).filter(|n| n.met).map(|n| n.state)
    }

    /// Whether both nodes list a link with the other.
    pub fn linked(&self, a: &NodeId, b: &NodeId) -> bool {
        self.lists(a, b) && self.lists(b, a)
    }

    /// Whether `id` lists a link with `peer`.
    pub fn lists(&self, id: &NodeId, peer: &NodeId) -> bool {
        self.nodes.get(id).is_some_and(|n| n.lists(peer).is_some())
    }

    /// The time of day at `at`, Unix milliseconds.
    pub(crate) fn unix_ms(&self, at: Time) -> u64 {
        self.calendar.unix_ms(at)
    }

    /// The milliseconds from the start of this node to `at`, sleep included.
    pub(crate) fn running_ms(&self, at: Time) -> u64 {
        self.calendar.running_ms(at)
    }

    /// Takes a reading of the clock. Returns whether the view may have changed by it.
    pub(crate) fn read_clock(&mut self, now: Time, reading: ClockReading) -> bool {
        let changed = self.calendar.read(now, reading).is_any();
        self.touched |= changed;
        changed
    }
}

fn links_of(state: &LinkState) -> impl Iterator<Item = (NodeId, Direction)> + '_ {
    state.links.iter().map(|l| (l.peer, l.dir))
}

/// Compares two ordered lists of links. Returns the peers that are only in `before`, and the peers that are only in
/// `after`.
fn differences(before: &[LinkEntry], after: &[LinkEntry]) -> (Vec<NodeId>, Vec<NodeId>) {
    let lists = |b: &[LinkEntry], peer: &NodeId| b.binary_search_by(|l| l.peer.cmp(peer)).is_ok();
    let only = |a: &[LinkEntry], b: &[LinkEntry]| {
        a.iter().map(|l| l.peer).filter(|peer| !lists(b, peer)).collect()
    };
    (only(before, after), only(after, before))
}
