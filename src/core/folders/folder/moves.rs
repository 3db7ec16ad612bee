//! Recognises renames among the members' changes: a deletion, and a new file with the same content and date. The disk
//! then renames the file once. A move that is not recognised here still costs no transfer, because the deleted file is
//! taken back from the history.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::wants::{Origin, Stage, Want};
use super::{Folder, Turn};
use crate::folders::entry::Entry;
use crate::folders::filter::RULES_FILE;
use crate::folders::index::FolderPath;
use crate::mesh::Time;

/// After a large message, its sender's report of further entries is awaited for this long.
const REPORT_TAKES: Duration = Duration::from_millis(50);
/// Deletions wait at most this long for the next new path.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// The wanted deletions that may be moves. It holds only paths of wants, and is emptied when the wait ends.
#[derive(Debug, Default)]
pub(super) struct Moves {
    /// Files that are to be deleted, by fingerprint and date.
    departing: BTreeMap<(u64, i64), VecDeque<FolderPath>>,
    /// Old and new paths.
    pairs: VecDeque<(FolderPath, FolderPath)>,
    /// Until when deletions wait at least, and at most.
    earliest: Time,
    latest: Option<Time>,
}

fn key(entry: &Entry) -> (u64, i64) {
    (entry.kind.fingerprint(), entry.modified_ns)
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

impl Folder {
    /// Notes a new want of a member's entry. Deletions come before the files that they may be paired with.
    pub(super) fn note_move(&mut self, path: &FolderPath, entry: &Entry, now: Time) {
        if &**path == RULES_FILE {
            return;
        }
        let moves = &mut self.moves;
        if !entry.kind.is_live() {
            if let Some(old) = self.index.get(path).filter(|row| row.kind().content().is_some()) {
                moves.departing.entry(key(&old.entry)).or_default().push_back(path.clone());
                moves.latest.get_or_insert(now + WAIT_MAX);
            }
        } else if entry.kind.content().is_some()
            && let Some(paths) = moves.departing.get_mut(&key(entry))
        {
            moves.pairs.extend(paths.pop_front().map(|from| (from, path.clone())));
            if paths.is_empty() {
                moves.departing.remove(&key(entry));
            }
            moves.latest = Some(now + WAIT_MAX);
        }
    }

    /// Begins the recognised moves. Returns whether other deletions and files must wait, because they may be moves, too.
    pub(super) fn begin_moves(&mut self, turn: &mut Turn) -> bool {
        while self.wants.has_room_for_move()
            && let Some((from, to)) = self.moves.pairs.pop_front()
        {
            if self.is_move(&from, &to) {
                self.begin(&from, None, turn);
                if self.wants.is_applying(&from) {
                    self.begin(&to, Some(from), turn);
                }
            }
        }
        let moves = &mut self.moves;
        let more_come = turn.now < moves.earliest
            || self.members.values().any(|member| member.progress.is_some_and(|p| p.unsent > 0));
        if moves.departing.is_empty() || !more_come || moves.latest <= Some(turn.now) {
            moves.departing.clear();
            moves.latest = None;
        }
        !moves.departing.is_empty() || !moves.pairs.is_empty()
    }

    /// Whether both wants are still as they were paired, and nothing is in the way of the new path.
    fn is_move(&self, from: &str, to: &str) -> bool {
        let is_ready =
            |want: &&Want| want.origin == Origin::Remote && matches!(want.stage, Stage::Ready);
        let ready = |path| self.wants.get(path).filter(is_ready).map(|want| &want.entry);
        let (Some(deletion), Some(new), Some(old)) = (ready(from), ready(to), self.index.get(from))
        else {
            return false;
        };
        !deletion.kind.is_live()
            && old.stray.is_none()
            && old.seen().is_as(new)
            && self.index.get(to).is_none_or(|row| row.is_tombstone())
            && self.index.file_above(to).is_none()
            && !self.index.has_below(to)
    }
}
