//! Recognises renames among the members' changes: a deletion, and a new file with the same content and date. The disk
//! then renames the file once. A move that is not recognised here still costs no transfer, because the deleted file is
//! taken back from the history.
//!
//! A file may also be renamed before its last edit has arrived. Its old version then stays until the new path has the edit.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use kith_mesh::Time;

use super::Puller;
use crate::entry::{Content, Entry};
use crate::filter::is_rules_file;
use crate::folder::wants::{Origin, Stage, Want};
use crate::index::{FolderPath, Index};

/// After a large message, its sender's report of further entries is awaited for this long.
const REPORT_TAKES: Duration = Duration::from_millis(50);
/// Deletions wait at most this long for the next new path.
const WAIT_MAX: Duration = Duration::from_secs(1);
/// Maximum number of old versions that stay until their new paths are there.
const STAYING_MAX: usize = 256;

/// The wanted deletions that may be moves. It holds only paths of wants, and is emptied when the wait ends.
#[derive(Debug, Default)]
pub(in crate::folder) struct Moves {
    /// Files that are to be deleted, by fingerprint and date.
    departing: BTreeMap<(u64, i64), VecDeque<FolderPath>>,
    /// Old and new paths.
    pairs: VecDeque<(FolderPath, FolderPath)>,
    /// Files that are to be deleted, by the content that they were about to get.
    edited: BTreeMap<Content, FolderPath>,
    /// The old paths of such files, and the new paths that they wait for.
    staying: BTreeMap<FolderPath, FolderPath>,
    /// The old and new paths of databases that programs have open. Their changes are not read
    /// meanwhile, because an edit would bring the old path back beside the new one.
    pub pinned: BTreeMap<FolderPath, FolderPath>,
    /// Until when deletions wait at least, and at most.
    earliest: Time,
    latest: Option<Time>,
}

fn key(entry: &Entry) -> (u64, i64) {
    (entry.kind.fingerprint(), entry.modified_ns)
}

/// Whether one path would be in the way of the other on a disk that ignores case.
fn differ_in_case(one: &str, other: &str) -> bool {
    let mut names = one.split('/').zip(other.split('/'));
    names.any(|(one, other)| one != other && one.to_lowercase() == other.to_lowercase())
}

impl Moves {
    /// A message has come that is only a part of a large change.
    pub fn expect_more(&mut self, now: Time) {
        self.earliest = now + REPORT_TAKES;
    }

    pub fn next_wake(&self, now: Time) -> Option<Time> {
        [self.earliest, self.latest?].into_iter().filter(|at| *at > now).min()
    }
}

impl Puller {
    /// Notes a member's entry before it can replace the want of its path.
    pub fn note_edited_move(&mut self, path: &FolderPath, entry: &Entry, index: &Index) {
        let moves = &mut self.moves;
        if let Some(content) = entry.kind.content() {
            if let Some(from) = moves.edited.remove(&content).filter(|from| from != path)
                && (moves.staying.len() < STAYING_MAX || moves.staying.contains_key(&from))
            {
                moves.staying.insert(from, path.clone());
            }
        } else if !entry.kind.is_live()
            && !is_rules_file(path)
            && let Some(edit) = self.wants.get(path).and_then(|want| want.entry.kind.content())
        {
            let here = index.get(path).filter(|row| row.kind().content().is_some());
            // The file may be renamed for the second time.
            let first = moves.staying.iter().find(|(_, to)| *to == path).map(|(from, _)| from);
            moves.edited.extend(here.map(|_| path).or(first).map(|from| (edit, from.clone())));
        }
    }

    /// Whether the deletion of a file must wait, because its new path is not there yet.
    pub fn awaits_new_path(&self, from: &str, index: &Index) -> bool {
        let is_deletion = |want: &Want| want.origin == Origin::Remote && !want.entry.kind.is_live();
        self.moves.staying.get(from).is_some_and(|to| {
            self.wants.get(from).is_some_and(is_deletion)
                && self.wants.get(to).is_some_and(|want| want.entry.kind.content().is_some())
                && index.file_above(to).is_none()
                && !index.has_below(to)
                && !differ_in_case(from, to)
        })
    }

    /// Lets the deletions begin whose new paths are there, or are not wanted any more.
    pub fn end_stays(&mut self, index: &Index) {
        let ended = self.moves.staying.keys().filter(|from| !self.awaits_new_path(from, index));
        for from in Vec::from_iter(ended.cloned()) {
            self.moves.staying.remove(&from);
            self.wants.unblock_around(&from);
        }
    }

    /// Notes a new want of a member's entry. Deletions come before the files that they may be paired with.
    /// Returns the old path, if this is the new one of a move.
    pub fn note_move(
        &mut self,
        path: &FolderPath,
        entry: &Entry,
        index: &Index,
        now: Time,
    ) -> Option<FolderPath> {
        if is_rules_file(path) {
            return None;
        }
        let moves = &mut self.moves;
        if !entry.kind.is_live() {
            if let Some(old) = index.get(path).filter(|row| row.kind().content().is_some()) {
                moves.departing.entry(key(&old.entry)).or_default().push_back(path.clone());
                moves.latest.get_or_insert(now + WAIT_MAX);
            }
        } else if entry.kind.content().is_some()
            && let Some(paths) = moves.departing.get_mut(&key(entry))
        {
            let from = paths.pop_front()?;
            moves.pairs.push_back((from.clone(), path.clone()));
            if paths.is_empty() {
                moves.departing.remove(&key(entry));
            }
            moves.latest = Some(now + WAIT_MAX);
            return Some(from);
        }
        self.redirect_pinned_move(path, entry)
    }

    /// Gives a pinned move this new path, if its file was renamed once more. Returns the old path.
    fn redirect_pinned_move(&mut self, path: &FolderPath, entry: &Entry) -> Option<FolderPath> {
        let (from, to) = self.moves.pinned.iter().find(|(_, to)| {
            let is_same = |want: &Want| key(&want.entry) == key(entry) && !want.is_applying();
            self.wants.get(to).is_some_and(is_same) && self.wants.is_overtaken(to, false)
        })?;
        let (from, to) = (from.clone(), to.clone());
        self.wants.update(&to, |want| want.pinned = false)?;
        self.moves.pinned.insert(from.clone(), path.clone());
        Some(from)
    }

    /// Keeps both halves of a move together until a program has closed the file, or ends that.
    pub fn pin_move(&mut self, from: &FolderPath, to: &FolderPath, pinned: bool) {
        for path in [from, to] {
            self.wants.update(path, |want| want.pinned = pinned);
        }
        if pinned {
            self.moves.pinned.insert(from.clone(), to.clone());
        } else {
            self.moves.pinned.remove(from);
        }
    }

    /// The old and the new path of the next move that may begin.
    pub fn next_move(&mut self) -> Option<(FolderPath, FolderPath)> {
        self.wants.has_room_for_move().then(|| self.moves.pairs.pop_front())?
    }

    /// Whether other deletions and files must wait, because they may be moves, too.
    pub fn awaits_moves(&mut self, are_announced: bool, now: Time) -> bool {
        let moves = &mut self.moves;
        let more_come = now < moves.earliest || are_announced;
        if moves.departing.is_empty() || !more_come || moves.latest <= Some(now) {
            moves.departing.clear();
            moves.edited.clear();
            moves.latest = None;
        }
        !moves.departing.is_empty() || !moves.pairs.is_empty()
    }

    /// Whether both wants are still as they were paired, and nothing is in the way of the new path.
    pub fn is_move(&self, from: &str, to: &str, index: &Index) -> bool {
        let is_ready =
            |want: &&Want| want.origin == Origin::Remote && matches!(want.stage, Stage::Ready);
        let ready = |path| self.wants.get(path).filter(is_ready).map(|want| &want.entry);
        let (Some(deletion), Some(new), Some(old)) = (ready(from), ready(to), index.get(from))
        else {
            return false;
        };
        !deletion.kind.is_live()
            && old.local_change.is_none()
            && old.seen().is_as(new)
            && index.get(to).is_none_or(|row| row.is_tombstone())
            && index.file_above(to).is_none()
            && !index.has_below(to)
    }
}
