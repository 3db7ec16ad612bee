//! Compares the attributes on this disk with those that a replica has.
//!
//! Only one device records attributes. It is the one that has written most of the folder when the
//! log names no other, or the one that has taken the backup over with its recovery code.

use std::collections::BTreeMap;

use kith_base::wire::bounded::Text;

use super::{Replica, Replicas};
use crate::attributes::{Attributes, parent};
use crate::folder::FolderView;
use crate::folder::attributes::{Changed, Reading};
use crate::index::{FolderPath, Row};
use crate::packed::PackedMap;
use crate::replica::encode;
use crate::replica::ledger::Ledger;
use crate::replica::record::{ATTRIBUTES_BYTES, AttributeChange, ITEMS_MAX, Recorder};

/// The differences between the attributes on this disk and on a replica.
#[derive(Debug, Default)]
pub(super) struct Recording {
    /// The paths to compare, and those below which everything is to be compared.
    unchecked: PackedMap,
    unchecked_trees: PackedMap,
    due: PackedMap,
    /// Paths of which only the time differs. They go with the next record, or when the user waits.
    /// Otherwise each ignored file that comes and goes would wake the replica.
    outdated: PackedMap,
    is_awaited: bool,
    /// Pipes and device nodes in directories that are not in the index yet.
    homeless: PackedMap,
    /// Whether this device has written most of the folder, once that is counted.
    is_main_author: Option<bool>,
    /// Whether it was the recorder at the last comparison.
    was_recorder: bool,
}

impl Recording {
    pub fn touch(&mut self, path: &str) {
        self.unchecked.insert(path, &[]);
    }

    pub fn sweep(&mut self) {
        self.unchecked_trees.insert("", &[]);
        self.is_main_author = None;
    }
}

/// What the replica should have for a path.
enum Verdict {
    /// What it has.
    Settled,
    Differs(Option<Attributes>),
    Outdated(Attributes),
    Homeless,
}

/// The attributes of one record.
#[derive(Debug, Default)]
pub(super) struct AttributeChanges {
    list: BTreeMap<String, Option<Attributes>>,
    bytes: usize,
}

impl AttributeChanges {
    fn is_full(&self) -> bool {
        self.list.len() >= ITEMS_MAX || self.bytes >= ATTRIBUTES_BYTES
    }

    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    fn push(&mut self, path: String, attributes: Option<Attributes>) {
        self.bytes += encode(&(&path, &attributes)).len();
        self.list.entry(path).or_insert(attributes);
    }

    /// Repeats the attributes that are older than a checkpoint, from a path on. Returns the first
    /// path that has not fitted.
    pub fn repeat(&mut self, ledger: &Ledger, base: u64, first: &str) -> Option<FolderPath> {
        for (path, (number, attributes)) in ledger.attributes_from(first) {
            if self.is_full() {
                return Some(path.into());
            }
            if number < base {
                // A reader of the history must be told that they have ended.
                let kept = ledger.has_use_for(&path, &attributes).then_some(attributes);
                self.push(path, kept);
            }
        }
        None
    }

    pub fn into_list(self) -> Vec<AttributeChange> {
        Vec::from_iter(self.list.into_iter().map(|(path, value)| (Text::first_of(&path), value)))
    }
}

/// Whether the replica gets a path, or anything below it. The name of any other may be private.
fn is_published(folder: &FolderView, path: &str) -> bool {
    let is_live = |row: Row| row.is_shared() && row.entry.kind.is_live();
    path.is_empty()
        || folder.index.get(path).is_some_and(is_live)
        || folder.index.starting_with(&format!("{path}/")).any(|(_, row)| is_live(row))
}

/// Whether no other writer has made more of the folder's files. None while there are none.
fn is_main_author(folder: &FolderView) -> Option<bool> {
    let others = folder.vouchers();
    if others.is_empty() {
        return Some(true);
    }
    let mut counts: BTreeMap<String, u64> = BTreeMap::new();
    for (_, row) in folder.index.iter().filter(|(_, row)| row.entry.kind.is_live()) {
        *counts.entry(row.entry.by.to_string()).or_default() += 1;
    }
    let mut rivals = others.iter().filter_map(|id| counts.get(folder.access.name(id)?));
    (!counts.is_empty()).then(|| rivals.all(|theirs| Some(theirs) <= counts.get(folder.label)))
}

impl Replicas {
    /// A scan has read attributes.
    pub(in crate::folder) fn touch_attributes(&mut self, changed: &Changed) {
        for Replica { recording, .. } in self.all.values_mut().filter(|one| one.log.was_read) {
            recording.is_awaited |= changed.is_awaited;
            for tree in &changed.scanned.trees {
                recording.unchecked_trees.insert(tree, &[]);
                parent(tree).into_iter().for_each(|parent| recording.touch(parent));
            }
            if recording.unchecked_trees.get("").is_some() {
                recording.sweep();
            }
        }
    }
}

impl Replica {
    /// The recorder that the log names, if it is still a trusted member.
    fn recorder(&self, folder: &FolderView) -> Option<&Recorder> {
        let has_left = |id| folder.state.members.get(id).is_some_and(|member| member.left);
        let named = self.log.ledger.recorder.as_ref().filter(|_| !self.takes_over);
        named.filter(|named| folder.trusts_signer(&named.id) && !has_left(&named.id))
    }

    fn is_recorder(&self, folder: &FolderView) -> bool {
        let claims = self.takes_over || self.recording.is_main_author == Some(true);
        folder.attributes.exist()
            && self.recorder(folder).map_or(claims, |one| one.id == *folder.me)
    }

    /// Whether it is on a disk, and gets the attributes of this device.
    pub fn is_own_disk(&self, folder: &FolderView) -> bool {
        self.disk.is_some() && self.is_recorder(folder)
    }

    /// The recorder for the next record.
    pub(super) fn next_recorder(&self, folder: &FolderView) -> Option<Recorder> {
        let me = || Recorder { id: *folder.me, name: Text::first_of(folder.label) };
        self.is_recorder(folder).then(me).or_else(|| self.log.ledger.recorder.clone())
    }

    fn judge_attributes(&self, folder: &FolderView, path: &str) -> Verdict {
        let recorded = self.log.ledger.attributes(path);
        let is_on_disk = || folder.index.get(path).is_some_and(|row| row.stamp.is_some());
        match (folder.attributes.of(path), recorded) {
            (Reading::Own(own), Some(recorded)) if own == recorded => Verdict::Settled,
            (Reading::Own(own), _)
                if own.is_special() && !is_published(folder, parent(path).unwrap_or("")) =>
            {
                Verdict::Homeless
            }
            (Reading::Own(own), _) if !own.is_special() && !is_published(folder, path) => {
                Verdict::Settled
            }
            (Reading::Own(own), Some(recorded)) if own.is_like(&recorded) => Verdict::Outdated(own),
            (Reading::Own(own), _) => Verdict::Differs(Some(own)),
            // A file that is not on this disk keeps its attributes, until it has left the replica.
            (Reading::NoneOfItsOwn, Some(recorded)) if recorded.is_special() || is_on_disk() => {
                Verdict::Differs(None)
            }
            (Reading::NoneOfItsOwn | Reading::Unseen | Reading::Unknown, _) => Verdict::Settled,
        }
    }

    /// Returns whether the path is newly due.
    fn check_attributes(&mut self, folder: &FolderView, path: &str) -> bool {
        let verdict = self.judge_attributes(folder, path);
        let Recording { due, outdated, homeless, is_awaited, .. } = &mut self.recording;
        let was_due = due.remove(path).is_some();
        outdated.remove(path);
        homeless.remove(path);
        let is_due = match verdict {
            Verdict::Outdated(_) => was_due || *is_awaited,
            _ => matches!(verdict, Verdict::Differs(_)),
        };
        match verdict {
            _ if is_due => due.insert(path, &[]),
            Verdict::Outdated(_) => outdated.insert(path, &[]),
            Verdict::Homeless => homeless.insert(path, &[]),
            Verdict::Settled | Verdict::Differs(_) => None,
        };
        is_due && !was_due
    }

    /// Sorts the unchecked paths. This goes on while the replica is offline.
    pub fn compare_attributes(&mut self, folder: &FolderView) {
        if !self.log.is_at_end {
            return;
        }
        self.takes_over &= self.log.ledger.recorder.as_ref().is_none_or(|one| one.id != *folder.me);
        if self.recording.is_main_author.is_none() && self.recorder(folder).is_none() {
            self.recording.is_main_author = is_main_author(folder);
        }
        if !self.is_recorder(folder) {
            let is_main_author = self.recording.is_main_author;
            self.recording = Recording { is_main_author, ..Recording::default() };
            return;
        }
        if !std::mem::replace(&mut self.recording.was_recorder, true) {
            self.recording.unchecked_trees.insert("", &[]);
        }
        let mut paths = std::mem::take(&mut self.recording.unchecked);
        while let Some((tree, _)) = self.recording.unchecked_trees.pop_first() {
            let all =
                folder.attributes.within(&tree).chain(self.log.ledger.attributed_within(&tree));
            all.for_each(|path| _ = paths.insert(&path, &[]));
        }
        let mut has_news = false;
        for path in paths.iter_from("").map(|item| item.path()) {
            has_news |= self.check_attributes(folder, &path);
            // A directory is published with the first file below it.
            let mut above = parent(&path);
            while let Some(directory) = above
                && self.recording.due.get(directory).is_none()
                && self.check_attributes(folder, directory)
            {
                has_news = true;
                above = parent(directory);
            }
        }
        if has_news {
            for item in std::mem::take(&mut self.recording.homeless).iter_from("") {
                self.check_attributes(folder, &item.path());
            }
        }
        self.recording.is_awaited = false;
    }

    /// Whether this device has attributes for the replica, or has yet to tell it that they are its.
    pub(super) fn has_attributes_due(&self, folder: &FolderView) -> bool {
        !self.recording.due.is_empty() || self.next_recorder(folder) != self.log.ledger.recorder
    }

    /// Whether the replica lacks attributes of this device, or may do so.
    pub(super) fn may_lack_attributes(&self, folder: &FolderView) -> bool {
        let Recording { unchecked, unchecked_trees, was_recorder, .. } = &self.recording;
        if !folder.attributes.are_read() {
            return folder.writes() && self.recorder(folder).is_none_or(|one| one.id == *folder.me);
        }
        self.has_attributes_due(folder)
            || *was_recorder && !(unchecked.is_empty() && unchecked_trees.is_empty())
    }

    /// Whether a record with these attributes leaves none due.
    pub(super) fn ends_attributes(&self, changes: &[AttributeChange]) -> bool {
        let due = &self.recording.due;
        changes.iter().filter(|(path, _)| due.get(path).is_some()).count() == due.len()
    }

    /// The attributes for the next record. They stay due until the log has them.
    pub(super) fn attribute_changes(
        &mut self,
        folder: &FolderView,
        has_more: bool,
    ) -> AttributeChanges {
        let Recording { due, outdated, .. } = &self.recording;
        let outdated = outdated.iter_from("").take_while(|_| has_more || !due.is_empty());
        let mut changes = AttributeChanges::default();
        let mut needless = Vec::new();
        for path in due.iter_from("").chain(outdated).map(|item| item.path()) {
            match self.judge_attributes(folder, &path) {
                _ if changes.is_full() => break,
                Verdict::Differs(attributes) => changes.push(path, attributes),
                Verdict::Outdated(attributes) => changes.push(path, Some(attributes)),
                // Such as a directory whose last file was deleted meanwhile.
                Verdict::Settled | Verdict::Homeless => needless.push(path),
            }
        }
        needless.iter().for_each(|path| _ = self.check_attributes(folder, path));
        changes
    }
}
