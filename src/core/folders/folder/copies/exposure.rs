//! Follows which of this device's files each holder lacks. What all of them lack is only here.

use std::collections::BTreeSet;

use kith_mesh::NodeId;

use crate::copies::{ExposureMemo, PathRanges};
use crate::entry::Kind;
use crate::folder::FolderView;
use crate::holder::Holder;
use crate::index::{FolderPath, Index};
use crate::safety::Safety;
use crate::status::{Action, FolderRow, HoldReason, PATHS_SHOWN};

impl ExposureMemo {
    /// A new holder has confirmed nothing.
    pub(super) fn follow_holders(&mut self, holders: &BTreeSet<NodeId>) {
        if !holders.iter().eq(self.lacking.keys()) {
            self.lacking.retain(|id, _| holders.contains(id));
            for id in holders {
                self.lacking.entry(*id).or_insert_with(|| PathRanges::all(0));
            }
        }
    }

    /// A path has new content, which only its sources have.
    pub(super) fn changed(
        &mut self,
        path: &str,
        new: &Kind,
        sources: &[Holder],
        index: &Index,
        unix_ms: u64,
    ) {
        for (id, lacking) in &mut self.lacking {
            if sources.iter().any(|source| source.device() == *id) {
                if lacking.is_full() {
                    lacking.retain_published(index);
                }
                lacking.remove(path, index);
            } else if new.has_content() {
                lacking.insert(path, unix_ms, index);
            }
        }
    }

    /// What a holder has confirmed is void.
    pub(super) fn invalidate(&mut self, id: NodeId, unix_ms: u64) {
        let lacking = self.lacking.entry(id).or_default();
        *lacking = PathRanges::all(lacking.since_ms().unwrap_or(unix_ms));
    }

    /// A member lacks the files in these gaps. If `unconfirmed` is known, it has all others but
    /// those. Returns whether that is news.
    pub(super) fn reported(
        &mut self,
        id: NodeId,
        gaps: &[(&str, &str)],
        unconfirmed: Option<Vec<&FolderPath>>,
        index: &Index,
        unix_ms: u64,
    ) -> bool {
        let Some(old) = self.lacking.get_mut(&id) else { return false };
        if gaps.is_empty() && unconfirmed.is_none() {
            return false;
        }
        let mut new = if unconfirmed.is_some() { PathRanges::default() } else { old.clone() };
        for gap in gaps {
            new.insert_range(*gap, old.since_ms_within(*gap).unwrap_or(unix_ms), index);
        }
        // After a reconnection, every entry is unconfirmed for a moment.
        for path in unconfirmed.into_iter().flatten() {
            new.insert(path, old.since_ms_of(path).unwrap_or(unix_ms), index);
        }
        new.retain_published(index);
        std::mem::replace(old, new) != *old
    }

    pub(super) fn lacks_files(&self, id: &NodeId, index: &Index) -> bool {
        self.lacking.get(id).is_none_or(|lacking| {
            lacking.bounds().any(|range| index.files_between(range).next().is_some())
        })
    }

    /// The files that none of these holders has.
    fn only_here(&self, witnesses: &[NodeId], index: &Index) -> PathRanges {
        let lacking = witnesses.iter().filter_map(|id| self.lacking.get(id));
        let mut common = lacking.fold(PathRanges::all(0), |all, one| all.intersection(one));
        common.retain_files(index);
        common
    }

    /// Since when files have been only here. If none were at the last save, an earlier time in the
    /// ranges means that the holder which had them is gone, which it has been since `gone_ms`.
    fn since_ms(&self, ranges: &PathRanges, (saved_ms, gone_ms): (u64, u64)) -> Option<u64> {
        let lacked_ms = ranges.since_ms()?;
        let is_recent = lacked_ms > 0 && lacked_ms >= saved_ms;
        Some(lacked_ms.max(self.exposed_ms.unwrap_or(if is_recent { 0 } else { gone_ms })))
    }

    /// Prepares for saving.
    pub(super) fn tidy(&mut self, witnesses: &[NodeId], index: &Index, times: (u64, u64)) {
        for lacking in self.lacking.values_mut() {
            lacking.retain_published(index);
            lacking.fit(index);
        }
        self.exposed_ms = self.since_ms(&self.only_here(witnesses, index), times);
    }

    pub(super) fn safety(
        &self,
        witnesses: &[NodeId],
        times: (u64, u64),
        row: &FolderRow,
        folder: &FolderView,
    ) -> Safety {
        let ranges = self.only_here(witnesses, folder.index);
        let files = ranges.files(folder.index);
        // During a large transfer, a member says how many changes it lacks, but not which.
        let takers = row.members.iter().filter(|one| {
            witnesses.contains(&one.id) && !one.partial && one.differing == 0 && !row.receive_only
        });
        let takers = takers.filter(|one| !one.observed.has_named_gaps);
        let most = takers.filter_map(|one| one.backlog.filter(|count| *count > 0)).min();
        let count = ranges.count_files(folder.index);

        let mut safety = Safety {
            only_here: most.map_or(count, |most| most.min(count)),
            only_here_since_ms: self.since_ms(&ranges, times),
            only_here_paths: files.take(PATHS_SHOWN).map(|item| item.path()).collect(),
            ..Safety::default()
        };
        self.add_unpublished(&mut safety, row, folder);
        safety
    }

    /// Adds held and receive-only edits. Neither a missing file nor damage is worth keeping.
    fn add_unpublished(&self, safety: &mut Safety, row: &FolderRow, folder: &FolderView) {
        let damaged = row.holds.iter().filter(|hold| hold.reason == HoldReason::Damaged);
        let damaged = Vec::from_iter(damaged.map(|hold| &hold.path));
        let count = folder.index.edited_files().min(row.local.count).saturating_sub(damaged.len());
        if count == 0 {
            return;
        }
        safety.only_here += count as u64;
        safety.only_here_since_ms =
            safety.only_here_since_ms.into_iter().chain(self.edited_ms).min();
        let paths = &mut safety.only_here_paths;
        for (path, action) in row.local.paths.iter().take(folder.index.edited_files()) {
            if *action != Action::Deleted && !damaged.contains(&path) && !paths.contains(path) {
                paths.push(path.clone());
            }
        }
        paths.truncate(PATHS_SHOWN);
    }
}
