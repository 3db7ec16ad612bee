//! What a node saves about a folder outside the folder.

use std::collections::{BTreeMap, BTreeSet};

use kith_folders::anchors::Anchors;
use kith_folders::entry::Entry;
use kith_folders::event::RowUpdate;
use kith_folders::filter::Selection;
use kith_folders::history::{Fate, HistoryRecord};
use kith_folders::index::{FolderPath, Row, Stamp};
use kith_folders::state::FolderState;
use kith_mesh::NodeId;

/// A record of the history.
#[derive(Clone, Debug)]
pub struct Past {
    pub record: HistoryRecord,
    pub published: bool,
    /// Whether the history keeps its content.
    pub stored: bool,
}

/// A change that a crash may undo.
#[derive(Clone, Debug)]
pub enum Write {
    Row(FolderPath, RowUpdate, u64),
    State(Box<FolderState>),
}

impl Write {
    pub fn entry(&self) -> Option<&Entry> {
        match self {
            Write::Row(_, RowUpdate::Put(row) | RowUpdate::Moved(row), _) => Some(&row.entry),
            _ => None,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Db {
    pub rows: BTreeMap<FolderPath, Row>,
    /// When each path got its state, Unix milliseconds.
    pub since: BTreeMap<FolderPath, u64>,
    pub parked: BTreeMap<FolderPath, Entry>,
    /// The records by path and end.
    pub history: BTreeMap<(FolderPath, u64), Past>,
    pub state: FolderState,
    pub anchors: Anchors,
    pub generation: u64,
    pub exclusions: u64,
    /// What is kept here. Withheld paths count as excluded.
    pub selection: Selection,
    pub members: BTreeSet<NodeId>,
    pub readers: BTreeSet<NodeId>,
}

impl Db {
    /// The database of a node that has just joined with a ticket of this member.
    pub fn joining(inviter: Option<NodeId>) -> Db {
        Db {
            state: FolderState::joining(),
            members: inviter.into_iter().collect(),
            ..Db::default()
        }
    }

    pub fn known(&self, path: &str) -> Option<Stamp> {
        self.rows.get(path).and_then(|row| row.stamp)
    }

    pub fn write(&mut self, write: Write) {
        match write {
            Write::State(state) => {
                // A part of the evidence holds only while the daemon runs.
                let bytes = postcard::to_vec(&state.copies).unwrap();
                self.state =
                    FolderState { copies: postcard::from_bytes(&bytes).unwrap(), ..*state };
            }
            Write::Row(path, RowUpdate::Put(row), at_ms) => {
                let fate = if row.kind().is_live() { Fate::Replaced } else { Fate::Deleted };
                self.put(path, row, fate, false, at_ms);
            }
            Write::Row(path, RowUpdate::Moved(row), at_ms) => {
                self.put(path.clone(), row, Fate::Moved, false, at_ms);
                let mut records = self.history.range_mut((path.clone(), 0)..=(path, u64::MAX));
                if let Some((_, last)) = records.next_back() {
                    last.record.fate = Fate::Moved;
                }
            }
            Write::Row(path, RowUpdate::Park, at_ms) => {
                let since_ms = self.since.get(&path).copied().unwrap_or(0);
                if let Some(row) = self.rows.get(&path).filter(|row| row.is_shared()).cloned() {
                    self.record(&path, &row, (since_ms, at_ms), Fate::Parked, false);
                }
                self.park(path);
            }
            Write::Row(path, RowUpdate::Remove, _) => {
                self.rows.remove(&path);
                self.parked.remove(&path);
            }
        }
    }

    pub fn park(&mut self, path: FolderPath) {
        if let Some(row) = self.rows.remove(&path) {
            self.parked.insert(path, row.entry);
        }
    }

    /// Records a state that has lasted for a span of time.
    fn record(&mut self, path: &FolderPath, old: &Row, span: (u64, u64), fate: Fate, stored: bool) {
        if old.kind().is_live() {
            let is_free = |ms: &u64| !self.history.contains_key(&(path.clone(), *ms));
            let (since_ms, until_ms) = (span.0, (span.1..).find(is_free).expect("a free key"));
            let by = old.entry.by.clone();
            let record = HistoryRecord { seen: old.seen(), by, since_ms, until_ms, fate };
            let past = Past { record, published: old.local_change.is_none(), stored };
            self.history.insert((path.clone(), until_ms), past);
        }
    }

    /// Saves a row, and records the state that it ends.
    pub fn put(&mut self, path: FolderPath, row: Row, fate: Fate, stored: bool, at_ms: u64) {
        self.parked.remove(&path);
        let old = self.rows.remove(&path);
        let is_same = |old: &Row| {
            old.kind() == row.kind() && (!old.kind().has_content() || old.seen() == row.seen())
        };
        let is_other_tombstone = |old: &Row| !row.kind().is_live() && old.entry != row.entry;
        if !old.as_ref().is_some_and(|old| is_same(old) && !is_other_tombstone(old)) {
            let since_ms = self.since.insert(path.clone(), at_ms).unwrap_or(0);
            if let Some(old) = old {
                self.record(&path, &old, (since_ms, at_ms), fate, stored);
            }
        }
        if !row.is_blank() {
            self.rows.insert(path, row);
        }
    }
}
