//! Brings wanted states to this disk.

use std::cmp::Ordering;

use super::wants::{Origin, SMALL_BYTES, Stage, Want};
use super::{Folder, Turn, view};

use crate::folders::entry::{Entry, Kind, Verdict};
use crate::folders::event::{Apply, Effect, Obstacle, WriteError};
use crate::folders::filter::is_git_lock;
use crate::folders::git::order::Phase;
use crate::folders::history::Fate;
use crate::folders::holder::Holder;
use crate::folders::index::{FolderPath, Row, Seen, Stamp, above, is_within};
use crate::folders::member::{Priority, Untaken};
use crate::folders::status::HoldReason;
use crate::folders::version::Version;
use crate::mesh::NodeId;
use crate::mesh::access::FolderRole;
use crate::pieces::names::check_path;

/// After this many attempts, which take about five minutes, a change that is still blocked must be offered again.
const ATTEMPTS_MAX: u8 = 40;

/// How many entries of a directory are sent to a member whose file it blocks. The member may ignore some.
const OBSTACLES_TOLD: usize = 8;

const EDIT_PENDING: &str = "its local change is about to be published";

impl Folder {
    /// Handles an entry that a member has sent.
    pub(super) fn offered(&mut self, peer: &Holder, path: &str, entry: Entry, turn: &mut Turn) {
        if !entry.is_valid() || check_path(path).is_err() {
            return;
        }
        // A replica offers nothing that is ignored, so it cannot show that a path is gone.
        let may_rename = peer.member().is_some_and(|id| self.view().may_write(&id));
        if self.view().is_ignored(path, entry.kind == Kind::Directory) {
            // Older versions send git's temporary files, of which nobody needs a copy.
            self.declines |= entry.kind.has_content() && !is_git_lock(path);
            let why = self.view().why_untaken(path);
            self.note_untaken(peer, path, entry.kind.has_content().then_some(why));
            if may_rename {
                self.exclusions.note_ignored(path, &entry, &view!(self));
                if why == Untaken::Unselected {
                    self.alerts.count_unselected(path, &entry, turn);
                }
            }
            return;
        }
        self.note_untaken(peer, path, None);
        if may_rename && self.exclusions.note_offered(path, &entry, &view!(self), turn.now) {
            self.drop_held_wants(turn);
        }
        if self.exclusions.holds(path) {
            return;
        }
        let path: FolderPath = path.into();
        let member = peer.member();
        member.iter().for_each(|id| self.note_contest(id, &path, &entry));
        self.note_edited_move(&path, &entry);
        let verdict = self.view().judge(&path, &entry);
        // This holds even if the entry is wanted, because the index may have overtaken the want.
        if verdict == Verdict::Keep
            && let Some(member) = member.and_then(|id| self.members.get_mut(&id))
            && let Some(row) = self.index.get(&path)
        {
            member.tell(path.clone(), &row.entry.kind);
        }
        if self.wants.get(&path).is_some() && !self.gives_way(&path, peer, &entry, turn) {
            return;
        }
        match verdict {
            Verdict::Same | Verdict::Keep => {}
            Verdict::Take { .. } if self.is_orphaned_deletion(peer, &path, &entry) => {
                self.resist_deletion(peer, &path, &entry, turn);
            }
            // New entries from a member that can only read are ignored.
            Verdict::Take { .. } if !self.accepts(peer, &path, &entry) => {
                self.note_untaken(peer, &path, self.why_refused(&peer.device(), &path, &entry));
                member.iter().for_each(|id| self.note_refused(id, &path, &entry));
            }
            Verdict::Take { .. } => {
                self.drop_want(&path, turn);
                if self.index.get(&path).is_some()
                    || !self.view().is_collected(&entry) && self.has_room(turn)
                {
                    self.alerts.count_remote(&path, &entry, &view!(self), turn);
                    if !entry.kind.is_live()
                        && self.index.get(&path).is_some_and(|row| row.kind().is_live())
                    {
                        self.upkeep.deleted_by(&peer.device(), &path);
                    }
                    if let Some(from) = self.note_move(&path, &entry, turn.now)
                        && may_rename
                        && self.exclusions.note_move(&from, &path, &view!(self), turn.now)
                    {
                        self.drop_held_wants(turn);
                    }
                    self.copies.wanted_from(peer.device(), turn.unix_ms);
                    self.wants.insert(path, entry, vec![*peer], Origin::Remote);
                }
            }
        }
    }

    /// Whether a holder's newer entry is taken. Of a read-only copy, the user must have asked for
    /// it.
    fn accepts(&self, holder: &Holder, path: &str, entry: &Entry) -> bool {
        let id = holder.device();
        self.view().vouches(holder, &self.replicas)
            || self.copies.takes_orphans_of(&id)
                && self.why_refused(&id, path, entry) == Some(Untaken::Orphan)
    }

    /// What a newer entry of a read-only copy is; none if this device lacks no file without it.
    fn why_refused(&self, id: &NodeId, path: &str, entry: &Entry) -> Option<Untaken> {
        let is_here = self.index.get(path).is_some_and(|row| row.entry.kind.is_like(&entry.kind));
        let why = if self.is_made_by(id, entry) { Untaken::Ignored } else { Untaken::Orphan };
        (entry.kind.has_content() && !is_here).then_some(why)
    }

    /// Whether a read-only copy has made a change itself, before it learned that it may only read.
    fn is_made_by(&self, id: &NodeId, entry: &Entry) -> bool {
        entry.version.is_by(id) == Some(true)
            && entry.version.latest() >= self.state.tracked_since_ms
    }

    /// Whether a read-only copy lacks a file of this writer, because another has deleted it there.
    fn is_orphaned_deletion(&self, holder: &Holder, path: &str, entry: &Entry) -> bool {
        !entry.kind.has_content()
            && !self.receive_only
            && holder.member().is_some_and(|id| !self.is_made_by(&id, entry))
            && !self.view().vouches(holder, &self.replicas)
            && self
                .index
                .get(path)
                .is_some_and(|row| row.stray.is_none() && row.kind().has_content())
    }

    /// A restore from a read-only copy deletes nothing: it gives that copy the file again.
    fn resist_deletion(
        &mut self,
        holder: &Holder,
        path: &FolderPath,
        deletion: &Entry,
        turn: &mut Turn,
    ) {
        let id = holder.device();
        let is_asked = self.copies.takes_orphans_of(&id) && self.wants.get(path).is_none();
        if let Some(row) = self.index.get(path).filter(|_| is_asked) {
            let entry = turn.entry(&deletion.version.joined(&row.entry.version), row.seen());
            self.put(path, Row::new(entry, row.stamp), turn);
        } else if let Some(member) = self.members.get_mut(&id) {
            member.contested.insert(path.clone());
            member.receipt.note(path, Some(Untaken::Orphan), &self.index);
            self.note_refused(&id, path, deletion);
        }
    }

    /// A member that expects its entry to be taken is told that this device lacks it.
    fn note_refused(&mut self, id: &NodeId, path: &FolderPath, entry: &Entry) {
        let is_restricted = self.view().role(id) < FolderRole::Write;
        let here = self.index.get(path).map_or(Kind::Deleted, |row| row.entry.kind);
        let Some(member) = self.members.get_mut(id) else { return };
        if is_restricted || member.unverified && !here.is_like(&entry.kind) {
            member.refuse(path.clone());
        } else {
            member.refused.remove(path);
        }
    }

    fn note_untaken(&mut self, holder: &Holder, path: &str, why: Option<Untaken>) {
        if let Some(member) = holder.member().and_then(|id| self.members.get_mut(&id)) {
            member.receipt.note(path, why, &self.index);
        }
    }

    /// Whether a want is what `git gc` does to an object, and this node could undo it.
    fn is_collection(&self, path: &str, want: &Want) -> bool {
        let Some((repository, Phase::DeletedObjects)) = Phase::of(path, &want.entry.kind) else {
            return false;
        };
        // A repository that is renamed or deleted loses its `config` before its objects.
        let config = format!("{repository}/config");
        want.origin == Origin::Remote
            && !self.receive_only
            && self.index.get(path).is_some_and(|row| row.stray.is_none())
            && self.wants.get(&config).is_none_or(|want| want.entry.kind.is_live())
            && self.index.get(&config).is_some_and(|row| row.kind().is_live())
    }

    /// Publishes a file again, in place of the state that is wanted for it.
    fn overrule(&mut self, path: &FolderPath, turn: &mut Turn) {
        let Some((want, row)) = self.wants.get(path).zip(self.index.get(path)) else { return };
        let entry = turn.entry(&want.entry.version.joined(&row.entry.version), row.seen());
        self.drop_want(path, turn);
        self.put(path, Row::new(entry, row.stamp), turn);
    }

    /// Lets the want of an entry that came almost alone go ahead of a large transfer. New large files do not.
    pub(super) fn expedite(&mut self, path: &str) {
        let is_small = self.wants.get(path).is_some_and(|w| w.entry.kind.bytes() <= SMALL_BYTES);
        if is_small || self.index.get(path).is_some_and(|row| row.kind().has_content()) {
            self.wants.mark_fresh(path);
        }
    }

    /// Notes whether a member's entry wins against the index without descending from it.
    fn note_contest(&mut self, peer: &NodeId, path: &FolderPath, entry: &Entry) {
        let Some((member, row)) = self.members.get_mut(peer).zip(self.index.get(path)) else {
            return;
        };
        member.refused.remove(path);
        let descends = entry.version > row.entry.version;
        if !descends && matches!(row.entry.judge(entry), Verdict::Take { .. }) {
            member.contested.insert(path.clone());
        } else {
            member.contested.remove(path);
        }
    }

    /// Compares a member's entry with the want of its path. Returns whether the entry may replace the want.
    fn gives_way(
        &mut self,
        path: &FolderPath,
        peer: &Holder,
        entry: &Entry,
        turn: &mut Turn,
    ) -> bool {
        let writes = self.view().vouches(peer, &self.replicas);
        let fixed = self.wants.is_fixed(path);
        let Some(want) = self.wants.get_mut(path) else { return true };
        if want.entry == *entry {
            // Even a member that can only read may have the content.
            want.add_holder(*peer);
            if matches!(want.stage, Stage::Waiting { passing: true, .. }) {
                self.wants.set_stage(path, Stage::Ready);
            }
            return false;
        }
        if fixed {
            self.wants.defer(path.clone(), *peer, entry.clone());
            return false;
        }
        // Members that are not holders get the wanted entry once it is on this disk. If a member's own entry is newer,
        // the member then sends it again.
        let better = writes && matches!(want.entry.judge(entry), Verdict::Take { .. });
        if want.remove_holder(peer) && want.holders.is_empty() && want.origin == Origin::Remote {
            self.drop_want(path, turn);
            // Entries that gave way to the want must come again, unless a new want takes its place.
            if !better || !matches!(self.view().judge(path, entry), Verdict::Take { .. }) {
                self.recheck(turn);
            }
            return true;
        }
        better
    }

    /// Forgets a want. The disk must not have begun to make the change.
    pub(super) fn drop_want(&mut self, path: &FolderPath, turn: &mut Turn) {
        self.end_attempt(path, turn);
        if self.wants.remove(path).is_some() {
            self.settle_again(path, turn);
            self.replicas.touch(path);
        }
    }

    /// Gives up the requests and the prepared content of a want.
    fn end_attempt(&mut self, path: &FolderPath, turn: &mut Turn) {
        let Some(want) = self.wants.get(path).filter(|want| want.is_prepared()) else { return };
        if matches!(want.stage, Stage::Fetching { open: 1.., .. }) {
            turn.requests.abandon(self.id, path, turn.out);
        }
        turn.out.push(Effect::Release { folder: self.id, path: path.clone() });
        self.upkeep.tidy_soon(turn.now);
    }

    /// The current attempt of a want has failed. `passing`: whether the cause usually goes away by itself.
    pub(super) fn fail(&mut self, path: &FolderPath, why: &str, passing: bool, turn: &mut Turn) {
        let Some(want) = self.wants.get(path) else { return };
        match want.origin {
            Origin::Restore(_) if want.failures >= 1 => {
                self.end_restore_of(path, Err(why), turn);
                self.drop_want(path, turn);
            }
            // The holders may ignore the path by now. If not, they offer it again.
            Origin::Remote if passing && want.failures >= ATTEMPTS_MAX => {
                self.drop_want(path, turn);
                self.recheck(turn);
            }
            // The changes that the file blocks move it when they are tried again.
            Origin::Aside => self.drop_want(path, turn),
            // Not every disk lets dates be set, and the content is right.
            Origin::Date => self.drop_want(path, turn),
            _ => {
                self.end_attempt(path, turn);
                self.wants.wait(path, why, passing, turn.now);
            }
        }
    }

    /// The disk has refused the current attempt of a want.
    pub(super) fn fail_to_write(&mut self, path: &FolderPath, why: &WriteError, turn: &mut Turn) {
        self.fail(path, &why.text, false, turn);
        self.wants.set_unfitting(path, why.is_full);
    }

    /// Begins changes and requests their content, as far as limits allow.
    pub(super) fn pull(&mut self, turn: &mut Turn) {
        self.end_outdated_moves(turn);
        for (path, entries) in self.wants.take_deferred() {
            for (peer, entry) in entries {
                if peer.member().is_some_and(|id| self.members.contains_key(&id)) {
                    self.offered(&peer, &path, entry, turn);
                }
            }
            self.replicas.touch(&path);
        }
        self.wants.retry_due(turn.now);
        self.retry_pinned_moves(turn);
        self.release_references();
        loop {
            self.begin_ready(Priority::Directory, turn);
            if !self.begin_moves(turn) {
                self.begin_ready(Priority::File, turn);
            }
            self.request(turn);
            // A change may end without the disk, and then causes no event.
            if !self.release_references() {
                break;
            }
        }
    }

    fn release_references(&mut self) -> bool {
        let members = self.members.iter().filter(|(_, member)| member.is_midway);
        let replicas = self.replicas.sources().filter(|_| self.replicas.owed() > 0);
        self.wants.release_references(members.map(|(id, _)| Holder::Member(*id)).chain(replicas))
    }

    fn begin_ready(&mut self, last: Priority, turn: &mut Turn) {
        while let Some(path) = self.wants.next_ready(last) {
            if !self.wants.wait_for_objects(&path, turn.now) {
                self.begin(&path, None, turn);
            }
        }
    }

    /// Begins to make a change on this disk. `moved_from`: as in [`Apply`].
    pub(super) fn begin(
        &mut self,
        path: &FolderPath,
        moved_from: Option<FolderPath>,
        turn: &mut Turn,
    ) {
        let Some(want) = self.wants.get(path) else {
            return debug_assert!(false, "every ready path is wanted");
        };
        if self.is_obsolete(path) || want.origin == Origin::Aside {
            return self.drop_want(path, turn);
        }
        if self.index.get(path).is_some_and(|row| {
            self.has_come_back(&row, want, turn) || self.would_be_emptied(&row, want)
        }) {
            return self.overrule(path, turn);
        }
        let kind = want.entry.kind.clone();
        let remote = want.origin == Origin::Remote;
        let reverts = want.origin == Origin::Revert;
        // On demand, a path may have been wanted only because a local file was in its way.
        if remote && self.view().is_ignored(path, kind == Kind::Directory) {
            return self.drop_want(path, turn);
        }
        let export = self.restores.export_of(path, &self.wants).is_some();
        if !export {
            if self
                .doubts()
                .any(|doubt| doubt.reason == HoldReason::Unmounted && is_within(path, &doubt.path))
            {
                return self.fail(path, "its file system is not mounted", false, turn);
            }
            if self.schedule.is_unread(path) {
                return self.wants.wait(path, "the local file is being hashed", true, turn.now);
            }
            if self.awaits_new_path(path) {
                let why = "it was renamed, and stays until its new version has arrived";
                return self.wants.wait(path, why, true, turn.now);
            }
            if remote && self.is_being_superseded(path, &want.entry) {
                return self.wants.wait(path, "its local deletion is pending", true, turn.now);
            }
            if remote && self.is_settling_edit(path) {
                return self.wants.wait(path, EDIT_PENDING, true, turn.now);
            }
            if kind.is_live()
                && let Some(file) = self.index.file_above(path)
            {
                self.fail(
                    path,
                    "a file or symlink is in the place of its parent directory",
                    true,
                    turn,
                );
                if (remote || reverts) && self.wants.get(&file).is_none() {
                    self.move_aside(&file, turn);
                }
                return;
            }
            if kind.has_content() && self.index.has_below(path) {
                self.tell_of_directory(path);
                return self.fail(path, "a non-empty directory is in its place", true, turn);
            }
        }
        let here = self.index.get(path).and_then(|row| row.kind().content()).filter(|_| !export);
        match kind.content().filter(|content| content.bytes > 0 && Some(*content) != here) {
            Some(content) if moved_from.is_none() => {
                if self.wants.wait_for_twin(path, turn.now) {
                    return;
                }
                self.wants.set_stage(path, Stage::Preparing);
                turn.out.push(Effect::Prepare { folder: self.id, path: path.clone(), content });
            }
            _ => self.apply_from(path, moved_from, turn),
        }
    }

    /// Sends the holders of a wanted file some entries of the directory that is in its place. A member
    /// that has the directory on demand has declined them, and now needs one to move its file aside.
    fn tell_of_directory(&mut self, path: &str) {
        let prefix = format!("{path}/");
        let rows = self.index.starting_with(&prefix);
        let rows = rows.filter(|(_, row)| row.is_shared() && row.entry.kind.is_live());
        for (below, row) in rows.take(OBSTACLES_TOLD) {
            let holders = self.wants.get(path).into_iter().flat_map(|want| &want.holders);
            for id in holders.filter_map(|holder| holder.member()) {
                self.members.entry(id).and_modify(|one| one.tell(below.clone(), &row.entry.kind));
            }
        }
    }

    /// Whether a member's empty file would displace a written one.
    fn would_be_emptied(&self, row: &Row, want: &Want) -> bool {
        want.origin == Origin::Remote
            && !self.receive_only
            && row.stray.is_none()
            && want.entry.yields_to(&row.entry)
    }

    /// Whether a file came back after this node had deleted it. The node has lost its index since, but its directory was
    /// synced until after the deletion, so the file is no leftover.
    fn has_come_back(&self, row: &Row, Want { entry, origin, .. }: &Want, turn: &Turn) -> bool {
        let deleted_ms = u64::try_from(entry.modified_ns / 1_000_000).unwrap_or(u64::MAX);
        *origin == Origin::Remote
            && !entry.kind.is_live()
            && deleted_ms < self.damage.indexed_until_ms()
            && entry.by == *turn.label
            && !self.receive_only
            && row.stray.is_none()
            && row.entry.version == Version::of_unknown_origin(&row.entry.kind)
    }

    /// Whether an entry is a joining member's old copy of a file whose deletion is about to be published.
    fn is_being_superseded(&self, path: &str, entry: &Entry) -> bool {
        let is_deleted = |row: Row| !row.kind().is_live() && row.entry.kind.is_like(&entry.kind);
        entry.kind.has_content()
            && self.index.get(path).is_some_and(is_deleted)
            && entry.version == Version::of_unknown_origin(&entry.kind)
            && !self.is_held(path)
    }

    /// Whether the index has overtaken the want of a path.
    fn is_obsolete(&self, path: &str) -> bool {
        self.wants.get(path).is_none_or(|want| match want.origin {
            Origin::Remote => !matches!(self.view().judge(path, &want.entry), Verdict::Take { .. }),
            Origin::Revert => self
                .index
                .get(path)
                .is_none_or(|row| row.stray.is_none() || row.entry != want.entry),
            Origin::Date => self
                .index
                .get(path)
                .is_none_or(|row| row.stray.is_some() || row.entry != want.entry),
            Origin::Aside | Origin::Restore(_) => false,
        })
    }

    /// Moves a file out of the way of a directory that another member has at the same path.
    fn move_aside(&mut self, path: &FolderPath, turn: &mut Turn) {
        let Some(row) = self.index.get(path) else { return };
        let entry = match &row.stray {
            // Only this node has a file here. The entry that the members share needs no change.
            Some(_) if !row.entry.kind.has_content() => row.entry.clone(),
            // This node must not publish anything here. Another member will move the file.
            Some(_) => return,
            None if self.receive_only => return,
            None => turn.entry(&row.entry.version, Seen::deleted(turn.unix_ms)),
        };
        self.wants.insert(path.clone(), entry, Vec::new(), Origin::Aside);
        self.apply(path, turn);
    }

    /// Lets the disk make a change. New content is on this disk already.
    pub(super) fn apply(&mut self, path: &FolderPath, turn: &mut Turn) {
        self.apply_from(path, None, turn);
    }

    fn apply_from(&mut self, path: &FolderPath, moved_from: Option<FolderPath>, turn: &mut Turn) {
        let Some(want) = self.wants.get(path).filter(|_| !self.is_obsolete(path)) else {
            return self.drop_want(path, turn);
        };
        if want.origin == Origin::Remote && self.is_settling_edit(path) {
            return self.fail(path, EDIT_PENDING, true, turn);
        }
        let old = self.index.get(path);
        let old = old.as_ref();
        let export = self.restores.export_of(path, &self.wants);
        let row = match (&want.origin, old) {
            (Origin::Restore(_), _) => self.restored_row(old, Seen::of(&want.entry), turn),
            // This node keeps and shares the file that lost the conflict. The joined version tells this to other
            // members. A node that does not have that file, or does not share it, leaves the version as it is.
            (Origin::Remote, Some(old)) if !self.receive_only && old.stray.is_none() => {
                Row::new(want.entry.over(&old.entry), None)
            }
            _ => Row::new(want.entry.clone(), None),
        };
        let known = old.and_then(|old| old.stamp);
        // Until a scan has ended, a path that was left out may have a file but no row.
        let is_absent = !row.kind().is_live() && !self.schedule.is_surveying();
        if export.is_none()
            && want.origin != Origin::Date
            && old.map_or(is_absent, |old| old.seen().is_as(&want.entry))
        {
            self.end_attempt(path, turn);
            let row = Row { stamp: known, ..row };
            self.save_row(path, &row, turn);
            return self.done(path, row, turn);
        }
        let (keep, fate) = self.fate_of_old(path, &row, turn);
        let old = old.map_or(Kind::Deleted, |old| old.kind().clone());
        // The halves of a move must stay together.
        let urgent = want.fresh && row.kind().has_content() && moved_from.is_none();
        let change = Box::new(Apply {
            folder: self.id,
            path: path.clone(),
            row,
            known,
            old,
            keep,
            fate,
            at_ms: turn.unix_ms,
            export,
            moved_from,
            urgent,
            is_collection: self.is_collection(path, want),
        });
        self.wants.set_stage(path, Stage::Applying { change: change.clone(), look: false });
        turn.out.push(Effect::Apply(change));
    }

    /// The new state of a path is on the disk.
    pub fn applied(
        &mut self,
        path: &FolderPath,
        stamp: Option<Stamp>,
        kept: Option<Stamp>,
        turn: &mut Turn,
    ) {
        let Some(Stage::Applying { change, look }) = self.wants.get(path).map(|want| &want.stage)
        else {
            return;
        };
        let look = *look;
        let Apply { row, keep, old, export, moved_from, .. } = *change.clone();
        if export.is_some() {
            self.end_restore_of(path, Ok(false), turn);
            self.drop_want(path, turn);
        } else {
            let directory = if old.has_content() { above(path).next() } else { Some(&**path) };
            if let Some(directory) = directory.filter(|_| !row.kind().is_live()) {
                self.upkeep.emptied(directory, turn.now);
            }
            if moved_from.is_some() && self.wants.len() == 1 {
                self.upkeep.prune_now(turn.now);
            }
            if old.has_content() {
                self.upkeep.tidy_soon(turn.now);
            }
            self.done(path, Row { stamp, ..row }, turn);
        }
        if let Some((beside, row)) = keep.filter(|_| kept.is_some()) {
            self.kept_beside(&beside, Row { stamp: kept, ..row }, turn);
        }
        if look {
            self.look(path, turn);
        }
    }

    fn kept_beside(&mut self, beside: &FolderPath, mut row: Row, turn: &mut Turn) {
        if let Some(there) = self.index.get(beside)
            && row.entry.version.partial_cmp(&there.entry.version).is_none_or(Ordering::is_lt)
        {
            // A scan has found the kept file before this event came.
            row.entry = row.entry.over(&there.entry);
            self.save_row(beside, &row, turn);
        }
        self.set(beside, row, &[], turn);
        if self.view().is_ignored(beside, false) {
            self.park(beside, turn);
        }
    }

    /// Ends a want, because the wanted state is on the disk. `row`: the new row of the path.
    fn done(&mut self, path: &FolderPath, row: Row, turn: &mut Turn) {
        let replaced = self.index.get(path).is_some_and(|old| old.kind().has_content());
        self.end_restore_of(path, Ok(replaced), turn);
        let Some(want) = self.wants.remove(path) else { return };
        // The holders wait to hear that a change which they ignore is gone.
        let yields = self.index.get(path).is_some_and(|old| self.view().may_be_ignored(&old.entry));
        let holders = if want.entry == row.entry && !yields { want.holders } else { Vec::new() };
        self.end_damage(path, true, turn);
        let directory = *row.kind() == Kind::Directory;
        self.set(path, row, &holders, turn);

        // The rules may have changed while the disk made the change.
        if self.view().is_ignored(path, directory) {
            self.park(path, turn);
        }
    }

    /// A change could not be made.
    pub fn not_applied(&mut self, path: &FolderPath, why: Obstacle, turn: &mut Turn) {
        let Some(Stage::Applying { change, look }) = self.wants.get(path).map(|want| &want.stage)
        else {
            return;
        };
        let look = *look;
        let beside = change.keep.as_ref().map(|(beside, _)| beside.clone());
        let moved_from = change.moved_from.clone();
        if let Some(from) = &moved_from {
            self.pin_move(from, path, matches!(why, Obstacle::MoveWaits(_)));
        }
        self.replicas.touch(path);
        match why {
            Obstacle::MoveWaits(why) => self.fail(path, &why, false, turn),
            Obstacle::Needed => {
                self.overrule(path, turn);
                self.look(path, turn);
            }
            // The file could not be renamed directly, so its content is looked for as usual.
            _ if moved_from.is_some() => {
                self.look(path, turn);
                self.wants.set_stage(path, Stage::Ready);
            }
            Obstacle::Changed => {
                beside.iter().for_each(|beside| self.look(beside, turn));
                self.demand(path, turn);
                self.fail(path, "the local file keeps changing, or cannot be read", true, turn);
            }
            Obstacle::Failed(why) => {
                if look {
                    self.look(path, turn);
                }
                self.fail_to_write(path, &why, turn);
            }
        }
        let directory = self.wants.get(path).is_some_and(|want| want.entry.kind == Kind::Directory);
        if self.view().is_ignored(path, directory) {
            self.park_ignored(turn);
        }
    }

    /// What a restore makes of a row.
    fn restored_row(&self, old: Option<&Row>, seen: Seen, turn: &Turn) -> Row {
        match old {
            Some(old) if seen.is_as(&old.entry) => Row::new(old.entry.clone(), None),
            _ if self.receive_only => {
                let entry = old.map_or_else(Entry::unknown, |old| old.entry.clone());
                Row { entry, stamp: None, stray: Some(Box::new(seen)) }
            }
            _ => Row::new(turn.successor(old, seen), None),
        }
    }

    /// Where the file goes that `new` replaces: beside it, or into the history.
    fn fate_of_old(
        &self,
        path: &FolderPath,
        new: &Row,
        turn: &Turn,
    ) -> (Option<(FolderPath, Row)>, Fate) {
        let plain = if new.kind().is_live() { Fate::Replaced } else { Fate::Deleted };
        let Some((want, old)) = self.wants.get(path).zip(self.index.get(path)) else {
            return (None, plain);
        };
        let differs = old.kind().has_content() && !old.kind().is_like(new.kind());
        let lost = match want.origin {
            Origin::Revert | Origin::Restore(_) if new.kind().is_live() => {
                return (None, Fate::Discarded);
            }
            Origin::Revert | Origin::Restore(_) | Origin::Date => false,
            Origin::Remote if self.damage.has(path) => false,
            Origin::Aside => true,
            Origin::Remote if old.stray.is_some() => true,
            Origin::Remote => {
                (!self.receive_only || self.view().may_be_ignored(&old.entry))
                    && self.view().judge(path, &want.entry) == Verdict::Take { conflict: true }
            }
        };
        match (lost && differs).then(|| self.view().place_beside(path, &old, turn)) {
            // The history must show that nothing is at the path afterwards.
            Some((Some(keep), _)) if !new.kind().is_live() => (Some(keep), Fate::Moved),
            Some((None, _)) if !new.kind().is_live() => (None, Fate::Deleted),
            Some(kept) => kept,
            None => (None, plain),
        }
    }
}
