//! Finds the first thing that keeps a path from being synced.

use kith_mesh::Time;

use super::Status;
use super::wants::Stage;
use crate::cause::Cause;
use crate::explanation::{Explanation, OnDisk, Spread, Why};
use crate::filter::PathState;
use crate::index::{FolderPath, is_within};
use crate::status::{FolderRow, HoldReason, Presence};

impl Status<'_> {
    /// The questions follow the way of a file: the rules, this disk, the changes that are coming,
    /// and the other devices. For a directory, each concerns all below it.
    pub fn explain(&self, path: &str, disk: &OnDisk, now: Time, unix_ms: u64) -> Explanation {
        let row = self.row(now, unix_ms);
        let state = disk.filter.state(path, disk.is_directory, self.view.index);
        let rule = disk.filter.selection.rule(path).0;
        let obstacle = match state {
            PathState::Ignored => disk
                .filter
                .ignorer(path, disk.is_directory)
                .map(|(about, by)| (about, Why::Ignored(by))),
            PathState::Excluded if disk.is_private => Some((rule, Why::Private)),
            PathState::Excluded => Some((rule, Why::Excluded)),
            PathState::OnDemand | PathState::Kept => halt(&row)
                .map(|why| (path, why))
                .or_else(|| self.outgoing(path, disk, now, unix_ms))
                .or_else(|| self.incoming(path)),
        };
        let (about, why) =
            obstacle.unwrap_or_else(|| (path, self.at_rest(path, state, disk, &row)));
        // If nobody has all of a directory, the file with the fewest copies speaks for it.
        if disk.is_directory
            && let Why::Published(all) = &why
            && all.declining.len() == row.members.len()
            && let Some(file) = self.least_copied(path, &row)
        {
            let why =
                self.at_rest(&file, state, &OnDisk { is_directory: false, ..disk.clone() }, &row);
            return Explanation { state, about: file.to_string(), why };
        }
        Explanation { state, about: about.to_owned(), why }
    }

    fn least_copied(&self, directory: &str, row: &FolderRow) -> Option<FolderPath> {
        let index = self.view.index;
        let files = index
            .starting_with(directory)
            .filter(|(file, row)| is_within(file, directory) && row.kind().has_content());
        files.map(|(file, _)| file).min_by_key(|file| {
            row.members
                .iter()
                .filter(|one| self.folder.copies.confirms(&one.id, file, index))
                .count()
        })
    }

    fn outgoing<'a>(
        &'a self,
        path: &'a str,
        disk: &'a OnDisk,
        now: Time,
        unix_ms: u64,
    ) -> Option<(&'a str, Why)> {
        let folder = &self.view;
        let mut missing = folder.unverified().filter(|hold| hold.reason == HoldReason::Unmounted);
        if let Some(hold) =
            missing.find(|hold| is_within(path, &hold.path) || is_within(&hold.path, path))
        {
            return Some((&hold.path, Why::Withheld(Cause::Unmounted)));
        }
        let error = disk.error.as_ref().map(|(about, why)| (&**about, &**why));
        if let Some((about, why)) = error.or_else(|| folder.unreadable_within(path)) {
            return Some((about, Why::Unreadable(why.to_owned())));
        } else if disk.is_companion {
            return Some((path, Why::Companion));
        }
        // Until the latest save is read, the index describes an earlier one.
        if let Some(about) = folder.schedule.unread().find(|other| is_within(other, path)) {
            return Some((
                about,
                match folder.schedule.pacing.due(about) {
                    Some(due) => Why::Paced(unix_ms + due.since(now).as_millis() as u64),
                    None if folder.schedule.is_unread(about) => Why::Unscanned,
                    None => Why::Open,
                },
            ));
        }
        let mut changes = folder.index.local_changes().iter();
        if let Some(about) =
            changes.find(|other| is_within(other, path) && !folder.is_reverting(other))
        {
            return Some((about, Why::Withheld(folder.why_held(about).unwrap_or(Cause::Settling))));
        }
        let is_unscanned = disk.is_changed && folder.wants.get(path).is_none()
            || disk.is_directory && folder.schedule.is_behind_at(path);
        if self.folder.upkeep.limit_reached
            && (disk.is_directory || folder.index.get(path).is_none())
        {
            return Some((path, Why::Withheld(Cause::FullIndex)));
        }
        (is_unscanned || !folder.is_running()).then_some((path, Why::Unscanned))
    }

    fn incoming<'a>(&'a self, path: &str) -> Option<(&'a str, Why)> {
        let wants = self.view.wants;
        // A failure is remembered between two links to the holder.
        let (_, errors) = self.folder.contacts.errors(&self.view);
        let all = errors.keys().copied().chain(wants.iter().map(|(path, _)| path));
        let about = all.into_iter().find(|other| is_within(other, path))?;
        let want = wants.get(about);
        let why = match want.map(|want| &want.stage) {
            Some(Stage::Waiting { why, .. }) => Some(&**why),
            _ => wants.last_error(about).or(errors.get(about).copied()),
        };
        let holders = want.iter().flat_map(|want| &want.holders).map(|holder| holder.device());
        Some((about, Why::Receiving(holders.collect(), why.map(str::to_owned))))
    }

    fn at_rest(&self, path: &str, state: PathState, disk: &OnDisk, row: &FolderRow) -> Why {
        let mut rows =
            self.view.index.starting_with(path).filter(|(other, _)| is_within(other, path));
        let entry = rows.next().map(|(_, row)| row.entry);
        // Below a file that was saved here later, a member's files stay on demand, too.
        let is_deferred = entry.is_none() && disk.filter.selection.defers(path);
        if !disk.exists && (state == PathState::OnDemand || is_deferred) {
            return Why::OnDemand;
        }
        let is_file = disk.exists && !disk.is_directory;
        let mut spread = Spread { caveat: row.received().reason(), ..Spread::default() };
        let rules =
            disk.filter.selection.rules_below(path).filter(|(_, state)| *state != PathState::Kept);
        spread.except = rules.map(|(path, _)| path.clone()).collect();
        for holder in &row.members {
            // Only files are confirmed one by one. A deletion needs an empty backlog.
            let is_heard =
                holder.presence != Presence::Stopped && !holder.observed.is_silent(row.now_ms);
            let is_done = is_heard && (holder.backlog == Some(0) || row.receive_only);
            let has_files = self.folder.copies.confirms(&holder.id, path, self.view.index);
            match (has_files, is_done) {
                (true, _) if is_done || is_file && is_heard => &mut spread.confirmed,
                (false, true) => &mut spread.declining,
                _ => &mut spread.awaited,
            }
            .push(holder.id);
        }
        let is_sending = !spread.awaited.is_empty() && (disk.exists || entry.is_some());
        match spread.caveat {
            _ if is_sending => Why::Published(spread),
            Some(reason) if !is_file => Why::Unknown(reason),
            _ if !disk.exists => Why::Absent(entry.map(|entry| entry.by.to_string())),
            _ if state == PathState::OnDemand => Why::OnDemand,
            _ => Why::Published(spread),
        }
    }
}

fn halt(row: &FolderRow) -> Option<Why> {
    row.stopped.clone().map(Why::Stopped).or(row.paused.then_some(Why::Paused))
}
