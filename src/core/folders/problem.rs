//! What counts as a problem of a folder, and how it is described. The table in `kith_health` has
//! the rest.

use std::fmt;

use kith_base::text::{ITEMS_NAMED, first_few, quantity, size};
use kith_mesh::access::FolderRole;
use kith_pieces::names::{check_sent, real_path};

use super::replica::status::ReplicaTrouble;
use super::status::{AfterRemoval, FolderRow, HeldDirectory, HoldReason, MassChange, StopReason};

/// Something in a folder that needs the user's attention. Its description is untrusted text until it is escaped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FolderProblem {
    /// The member list excludes this node.
    Unshared,
    Stopped(StopReason),
    /// Local changes are held for these reasons. Their number is zero while it is unknown.
    Held(Vec<HeldDirectory>, usize),
    /// These files are damaged, and not repaired yet.
    Damaged(Vec<String>),
    /// These damaged files were repaired from a member.
    Repaired(Vec<String>),
    /// A removed device has changed files after its removal.
    AfterRemoval(AfterRemoval),
    /// Many files were deleted or rewritten.
    MassChange(MassChange),
    /// The history, of this many bytes, fills the disk.
    HistoryFillsDisk(u64),
    /// The index cannot be saved, for this reason.
    Unsaved(String),
    /// Paths are left out, because the index is full.
    LimitReached,
    /// This many changes of other members cannot be applied; the first is described.
    Failing(usize, String),
    /// The same, while the disk is too full for at least one of them.
    DiskFull(usize, String),
    /// This many files or directories cannot be read; the first is described.
    Unreadable(usize, String),
    /// Disk calls have made no progress for a minute.
    Stalled,
    /// No consistent copy of these SQLite databases could be taken for a minute.
    Uncopyable(Vec<String>),
    /// The encrypted replica of this name needs attention.
    Replica(String, ReplicaTrouble),
    /// This many files are only on a read-only copy.
    Orphans(u64),
}

impl FolderRow {
    /// All problems, the gravest first. `unsaved` says why the index cannot be saved.
    pub fn problems(&self, unsaved: Option<String>) -> Vec<FolderProblem> {
        let mut all = Vec::new();
        all.extend((self.role == FolderRole::Excluded).then_some(FolderProblem::Unshared));
        all.extend(self.stopped.clone().map(FolderProblem::Stopped));
        all.extend(self.stalled.then_some(FolderProblem::Stalled));
        if self.holds.iter().any(|hold| hold.reason != HoldReason::Damaged) {
            all.push(FolderProblem::Held(self.holds.clone(), self.local.count));
        } else if !self.holds.is_empty() {
            let paths = self.holds.iter().map(|hold| hold.path.clone());
            all.push(FolderProblem::Damaged(paths.collect()));
        }
        if !self.repaired.is_empty() {
            all.push(FolderProblem::Repaired(self.repaired.clone()));
        }
        all.extend(self.after_removal.iter().cloned().map(FolderProblem::AfterRemoval));
        // A stopped folder cannot restore anything.
        let alerts = self.alerts.iter().filter(|alert| !alert.dismissed && self.stopped.is_none());
        all.extend(alerts.cloned().map(FolderProblem::MassChange));
        let history = self.history;
        all.extend(history.fills_disk.then_some(FolderProblem::HistoryFillsDisk(history.bytes)));
        all.extend(unsaved.map(FolderProblem::Unsaved));
        all.extend(self.limit_reached.then_some(FolderProblem::LimitReached));
        let shortfall = self.unfitting_bytes.saturating_sub(self.usable_bytes);
        let first = self.troubles.first().map(with_reason);
        all.extend(first.map(|first| match self.unfitting {
            0 => FolderProblem::Failing(self.failing, first),
            _ if self.failing < 2 || shortfall == 0 => FolderProblem::DiskFull(self.failing, first),
            _ => {
                let whole = format!("{first}; all of them need {} more", size(shortfall));
                FolderProblem::DiskFull(self.failing, whole)
            }
        }));
        if let Some((count, first)) = &self.unreadable {
            all.push(FolderProblem::Unreadable(*count, with_reason(first)));
        }
        if !self.uncopyable.is_empty() {
            all.push(FolderProblem::Uncopyable(self.uncopyable.clone()));
        }
        all.extend(self.orphans().map(|(_, count)| count).max().map(FolderProblem::Orphans));
        let removed = self.removed_replicas.iter().cloned();
        all.extend(removed.map(|name| FolderProblem::Replica(name, ReplicaTrouble::Removed)));
        for replica in self.members.iter().filter_map(|member| member.replica.as_ref()) {
            all.extend(
                replica
                    .troubles
                    .iter()
                    .map(|trouble| FolderProblem::Replica(replica.name.clone(), trouble.clone())),
            );
        }
        all
    }
}

impl FolderProblem {
    /// How many files or changes it concerns; 0 if they are not counted.
    pub fn count(&self) -> u64 {
        match self {
            FolderProblem::Orphans(count) => *count,
            FolderProblem::Held(_, count)
            | FolderProblem::Failing(count, _)
            | FolderProblem::DiskFull(count, _)
            | FolderProblem::Unreadable(count, _)
            | FolderProblem::Replica(_, ReplicaTrouble::Unreadable(count, _)) => *count as u64,
            FolderProblem::Damaged(paths)
            | FolderProblem::Repaired(paths)
            | FolderProblem::Uncopyable(paths) => paths.len() as u64,
            _ => 0,
        }
    }
}

impl fmt::Display for FolderProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FolderProblem::Unshared => f.write_str(
                "it is no longer shared with this device, and its files stay here. \
                 Ask an admin to share it again, or leave the folder",
            ),
            FolderProblem::Stopped(stop) => write!(f, "stopped, because {stop}"),
            FolderProblem::Held(holds, count) => {
                let reasons = first_few(&Vec::from_iter(holds.iter().map(HeldDirectory::to_string)));
                match *count as u64 {
                    0 => write!(f, "local changes are held, because {reasons}"),
                    n => write!(f, "{} held, because {reasons}", quantity(n, "local change")),
                }
            }
            FolderProblem::Damaged(paths) => write!(
                f,
                "damaged here, and not published: {}. A failing disk or a power failure may have changed the content; check the disk",
                first_few(paths)
            ),
            FolderProblem::Repaired(paths) => write!(
                f,
                "damaged here, and repaired from a member: {}. The damaged content is in the history; check the disk",
                first_few(paths)
            ),
            FolderProblem::AfterRemoval(late) => {
                let done = deeds([("deleted", late.deleted), ("wrote", late.written)]);
                let named = late.paths.iter().take(ITEMS_NAMED).map(|(path, _)| path.as_str());
                let named = Vec::from_iter(named).join(", ");
                let more = if late.paths.len() > ITEMS_NAMED { " and others" } else { "" };
                write!(f, "{} {done} after it was removed ({named}{more})", late.name)
            }
            FolderProblem::MassChange(change) => {
                let done = deeds([("deleted", change.deleted), ("rewrote", change.rewritten)]);
                let who = if change.by.is_empty() { "a member" } else { &change.by };
                write!(f, "mass change: {who} {done}")
            }
            FolderProblem::HistoryFillsDisk(bytes) => {
                write!(f, "its history in .kith/trash ({}) fills the disk", size(*bytes))
            }
            FolderProblem::Replica(name, trouble) => write!(f, "encrypted replica {name}: {trouble}"),
            FolderProblem::Orphans(count) => write!(f, "this device lacks {} that only a read-only copy has", quantity(*count, "file")),
            FolderProblem::Unsaved(why) => write!(f, "its index cannot be saved: {why}"),
            FolderProblem::LimitReached => f.write_str(
                "the path limit is reached, so new files are not synced; ignore some in .kithignore, or split the \
                 folder",
            ),
            FolderProblem::Unreadable(count, first) => {
                let paths = quantity(*count as u64, "path");
                let verb = if *count == 1 { "is" } else { "are" };
                write!(f, "{paths} cannot be read, and {verb} not synced: {first}")
            }
            FolderProblem::Stalled => f.write_str("its disk has not responded for over a minute"),
            FolderProblem::Uncopyable(paths) => write!(
                f,
                "not synced, because no consistent copy of the database can be taken: {}",
                first_few(paths)
            ),
            FolderProblem::Failing(count, first) | FolderProblem::DiskFull(count, first) => {
                write!(f, "{} cannot be applied here: {first}", quantity(*count as u64, "change"))
            }
        }
    }
}

impl fmt::Display for HeldDirectory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = if self.path.is_empty() { "the folder" } else { &self.path };
        match self.reason {
            HoldReason::Replaced => write!(f, "{place} was replaced by a copy or another disk"),
            HoldReason::Restored => write!(f, "{place} or kith's state was restored from a backup"),
            HoldReason::Unmounted => write!(f, "the file system at {place} is not mounted"),
            HoldReason::MassChange => write!(f, "a mass change in {place} needs confirmation"),
            HoldReason::Damaged => write!(f, "{place} is damaged"),
            HoldReason::Restricted => {
                write!(f, "{place} was changed while this device had no write access")
            }
        }
    }
}

/// Describes a path that is not synced, with the reason.
pub fn with_reason((path, why): &(String, String)) -> String {
    // The user may have to find the file, so it is named as on the disk, unless that is not plain text.
    let real = real_path(path);
    let plain = str::from_utf8(&real).ok().filter(|_| check_sent(path).is_ok());
    format!("{}: {why}", plain.unwrap_or(path))
}

/// Such as `deleted 2 files and wrote 1 file`.
fn deeds(counts: [(&str, u64); 2]) -> String {
    let done = counts.iter().filter(|(_, count)| *count > 0);
    Vec::from_iter(done.map(|(verb, count)| format!("{verb} {}", quantity(*count, "file"))))
        .join(" and ")
}
