//! Does what the [`Puller`](super::Puller) decides: fetches changes, and has the disk make them.

use std::cmp::Ordering;

use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;
use kith_pieces::names::check_path;

use super::conflicts::{NO_ROOM_BESIDE, lacks_room_beside};
use super::puller::rules::{self, Offer, Response, Start};
use super::wants::{Origin, SMALL_BYTES, Stage, Want};
use super::{Folder, Turn, view};
use crate::cause::Cause;
use crate::entry::{Content, Entry, Kind, Verdict};
use crate::event::{Apply, ApplyObstacle, ContentPart, Effect, WriteError};
use crate::history::Fate;
use crate::holder::Holder;
use crate::index::{FolderPath, Row, Seen, Stamp};
use crate::layout::Part;
use crate::member::{Priority, Untaken};
use crate::requests::Manner;

/// After this many attempts, which take about five minutes, a change that is still blocked must be offered again.
const ATTEMPTS_MAX: u8 = 40;

/// How many entries of a directory are sent to a member whose file it blocks. The member may ignore some.
const OBSTACLES_TOLD: usize = 8;

/// Maximum number of files that wait for busy peers. When it is reached, no parts of further files
/// are requested.
const BUSY_MAX: usize = 16;

impl Folder {
    pub(super) fn offered(&mut self, peer: &Holder, path: &str, entry: Entry, turn: &mut Turn) {
        if !entry.is_valid() || check_path(path).is_err() {
            return;
        }
        let path: FolderPath = path.into();
        if !self.admits(peer, &path, &entry, turn) {
            return;
        }
        let member = peer.member();
        member.iter().for_each(|id| self.note_contest(id, &path, &entry));
        self.puller.note_edited_move(&path, &entry, &self.index);
        let verdict = self.view().judge(&path, &entry);
        // This holds even if the entry is wanted, because the index may have overtaken the want.
        if verdict == Verdict::Keep
            && let Some(member) = member.and_then(|id| self.members.get_mut(&id))
            && let Some(row) = self.index.get(&path)
        {
            member.tell(path.clone(), &row.entry.kind);
        }
        if self.puller.wants.get(&path).is_some() && !self.gives_way(&path, peer, &entry, turn) {
            return;
        }
        let is_trusted = self.view().vouches(peer, &self.replicas);
        // The old want is outdated even if no new one takes its place.
        if is_trusted && matches!(verdict, Verdict::Take { .. }) {
            self.drop_want(&path, turn);
        }
        let is_invited = self.copies.takes_orphans_of(&peer.device());
        let offer = Offer { path: &path, entry: &entry, from: *peer, is_trusted, is_invited };
        let (response, cause) = rules::respond(&self.view(), offer, verdict);
        self.log(&path, cause, turn);
        match response {
            Response::Nothing => {}
            Response::Resist => self.resist_deletion(peer, &path, &entry, turn),
            Response::Refuse(why) => {
                self.note_untaken(peer, &path, why);
                member.iter().for_each(|id| self.note_refused(id, &path, &entry));
            }
            Response::ReportFullIndex => self.report_full_index(turn),
            Response::Want => self.want(peer, path, entry, turn),
        }
    }

    fn may_rename(&self, peer: &Holder) -> bool {
        peer.member().is_none_or(|id| self.view().may_write(&id))
    }

    /// Notes what an entry means for the selection. Returns whether its path is synced.
    fn admits(&mut self, peer: &Holder, path: &FolderPath, entry: &Entry, turn: &mut Turn) -> bool {
        let may_rename = self.may_rename(peer);
        let Some((why, cause)) = rules::decline(&self.view(), path, entry) else {
            self.note_untaken(peer, path, None);
            if may_rename && self.exclusions.note_offered(path, entry, &view!(self), turn.now) {
                self.drop_held_wants(turn);
            }
            return !self.exclusions.holds(path);
        };
        if cause == Cause::OnDemand && entry.kind.has_content() {
            self.puller.departed.note_declined(entry, turn.unix_ms);
            self.inclusions.note_declined(path, entry);
        }
        self.log(path, cause, turn);
        // A replica's log may list git's local files, of which nobody needs a copy.
        self.puller.declines |= why == Untaken::Ignored
            && entry.kind.has_content()
            && !self.view().git().is_local(path);
        self.note_untaken(peer, path, entry.kind.has_content().then_some(why));
        if may_rename {
            self.exclusions.note_ignored(path, entry, &view!(self));
            if why == Untaken::Unselected {
                self.alerts.count_unselected(path, entry, turn);
            }
        }
        false
    }

    /// Notes either half of a move, if that may lead to a path on demand.
    fn follow_move(&mut self, peer: &Holder, path: &FolderPath, entry: &Entry, turn: &Turn) {
        let selection = self.conditions.as_ref().map(|known| &known.filter.selection);
        let Some(selection) = selection.filter(|all| all.has_on_demand()) else { return };
        let departed = &mut self.puller.departed;
        if let Some(from) = departed.origin(entry) {
            if self.inclusions.note_move((from, path), entry.version.latest(), selection, turn.now)
            {
                self.save_at = Some(turn.now);
            }
        } else if !entry.kind.is_live()
            && let Some(old) = self.index.get(path).filter(|row| row.entry.kind.has_content())
            && (departed.add(path, &old.entry, entry, turn.now) || peer.member().is_none())
        {
            self.inclusions.recheck(turn.now);
        }
    }

    fn want(&mut self, peer: &Holder, path: FolderPath, entry: Entry, turn: &mut Turn) {
        self.follow_move(peer, &path, &entry, turn);
        self.alerts.count_remote(&path, &entry, &view!(self), turn);
        if !entry.kind.is_live() && self.index.get(&path).is_some_and(|row| row.kind().is_live()) {
            self.upkeep.deleted_by(&peer.device(), &path);
        }
        if let Some(from) = self.puller.note_move(&path, &entry, &self.index, turn.now)
            && self.may_rename(peer)
            && self.exclusions.note_move(&from, &path, &view!(self), turn.now)
        {
            self.drop_held_wants(turn);
        }
        self.copies.wanted_from(peer.device(), turn.unix_ms);
        if self.view().is_unmergeable(&path, &entry) {
            self.puller.wants.arrivals.note_unmergeable(path.clone());
        }
        self.puller.wants.insert(path, entry, vec![*peer], Origin::Remote);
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
        let is_asked = self.copies.takes_orphans_of(&id) && self.puller.wants.get(path).is_none();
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

    /// Publishes a file again, in place of the state that is wanted for it.
    fn overrule(&mut self, path: &FolderPath, turn: &mut Turn) {
        let Some((want, row)) = self.puller.wants.get(path).zip(self.index.get(path)) else {
            return;
        };
        let entry = turn.entry(&want.entry.version.joined(&row.entry.version), row.seen());
        self.drop_want(path, turn);
        self.put(path, Row::new(entry, row.stamp), turn);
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
        let fixed = self.puller.wants.is_fixed(path);
        let Some(want) = self.puller.wants.get(path) else { return true };
        if want.entry == *entry {
            self.puller.wants.update(path, |want| {
                // Even a member that can only read may have the content.
                want.add_holder(*peer);
                if matches!(want.stage, Stage::Waiting { passing: true, .. }) {
                    want.stage = Stage::Ready;
                }
            });
            return false;
        }
        if fixed {
            self.puller.wants.defer(path.clone(), *peer, entry.clone());
            return false;
        }
        // Members that are not holders get the wanted entry once it is on this disk. If a member's own entry is newer,
        // the member then sends it again.
        let better = writes && matches!(want.entry.judge(entry), Verdict::Take { .. });
        let was_last = |want: &mut Want| {
            want.remove_holder(peer) && want.holders.is_empty() && want.origin == Origin::Remote
        };
        if self.puller.wants.update(path, was_last) == Some(true) {
            self.drop_want(path, turn);
            // Entries that gave way to the want must come again, unless a new want takes its place.
            if !better || !matches!(self.view().judge(path, entry), Verdict::Take { .. }) {
                self.recheck(turn);
            }
            return true;
        }
        better
    }

    /// Forgets a want. If its path is left out by now, its holders must not count this as a copy.
    fn decline_want(&mut self, path: &FolderPath, turn: &mut Turn) {
        if let Some(want) = self.puller.wants.get(path).filter(|want| want.entry.kind.has_content())
            && let Some((why, _)) = rules::decline(&self.view(), path, &want.entry)
        {
            want.holders
                .clone()
                .iter()
                .for_each(|holder| self.note_untaken(holder, path, Some(why)));
            self.inclusions.recheck(turn.now);
        }
        self.drop_want(path, turn);
    }

    /// Forgets a want. The disk must not have begun to make the change.
    pub(super) fn drop_want(&mut self, path: &FolderPath, turn: &mut Turn) {
        self.end_attempt(path, turn);
        if self.puller.wants.remove(path).is_some() {
            self.publisher.settle_again(path, &view!(self), turn);
            self.replicas.touch(path);
        }
    }

    /// Gives up the requests and the prepared content of a want.
    fn end_attempt(&mut self, path: &FolderPath, turn: &mut Turn) {
        let Some(want) = self.puller.wants.get(path).filter(|want| want.is_prepared()) else {
            return;
        };
        if matches!(want.stage, Stage::Fetching { open: 1.., .. }) {
            turn.requests.abandon(self.id, path, turn.out);
        }
        turn.out.push(Effect::Release { folder: self.id, path: path.clone() });
        self.upkeep.tidy_soon(turn.now);
    }

    /// The current attempt of a want has failed. `passing`: whether the cause usually goes away by itself.
    pub(super) fn fail(&mut self, path: &FolderPath, why: &str, passing: bool, turn: &mut Turn) {
        let Some(want) = self.puller.wants.get(path) else { return };
        self.log(path, Cause::Failed(why.into()), turn);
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
                self.puller.wants.wait(path, why, passing, turn.now);
            }
        }
    }

    /// The disk has refused the current attempt of a want.
    pub(super) fn fail_to_write(&mut self, path: &FolderPath, why: &WriteError, turn: &mut Turn) {
        self.fail(path, &why.text, false, turn);
        self.puller.wants.set_unfitting(path, why.is_full);
    }

    /// Begins changes and requests their content, as far as limits allow.
    pub(super) fn pull(&mut self, turn: &mut Turn) {
        self.end_outdated_moves(turn);
        for (path, entries) in self.puller.wants.take_deferred() {
            for (peer, entry) in entries {
                if peer.member().is_some_and(|id| self.members.contains_key(&id)) {
                    self.offered(&peer, &path, entry, turn);
                }
            }
            self.replicas.touch(&path);
        }
        self.puller.wants.retry_due(turn.now);
        self.retry_pinned_moves(turn);
        self.release_references();
        loop {
            self.begin_ready(Priority::Directory, turn);
            self.puller.end_stays(&self.index);
            while let Some((from, to)) = self.puller.next_move() {
                self.begin_move(&from, &to, turn);
            }
            let mut reports = self.members.values().filter_map(|member| member.progress);
            if !self.puller.awaits_moves(reports.any(|theirs| theirs.unsent > 0), turn.now) {
                self.begin_ready(Priority::File, turn);
            }
            self.request(turn);
            // A change may end without the disk, and then causes no event.
            if !self.release_references() {
                break;
            }
        }
    }

    fn begin_ready(&mut self, last: Priority, turn: &mut Turn) {
        while let Some(path) = self.puller.wants.next_ready(last) {
            if !self.puller.wants.wait_for_objects(&path, turn.now) {
                self.begin(&path, None, turn);
            }
        }
    }

    /// Begins to make a change on this disk. `moved_from`: as in [`Apply`].
    fn begin(&mut self, path: &FolderPath, moved_from: Option<FolderPath>, turn: &mut Turn) {
        let Some(want) = self.puller.wants.get(path) else {
            return debug_assert!(false, "every ready path is wanted");
        };
        let export = self.restores.export_of(path, &self.puller.wants).is_some();
        let (start, cause) =
            self.puller.start((path, want), export, &self.publisher, &self.view(), turn);
        self.log(path, cause.clone(), turn);
        match start {
            Start::Drop => self.decline_want(path, turn),
            Start::Overrule => self.overrule(path, turn),
            Start::KeepDate(entry) => {
                let stamp = self.index.get(path).and_then(|row| row.stamp);
                self.drop_want(path, turn);
                self.put(path, Row::new(entry, stamp), turn);
            }
            Start::Fail => self.fail(path, &cause.to_string(), false, turn),
            Start::Wait => self.puller.wants.wait(path, &cause.to_string(), true, turn.now),
            Start::BelowFile(file) => {
                let displaces = matches!(want.origin, Origin::Remote | Origin::Revert);
                self.fail(path, &cause.to_string(), true, turn);
                if displaces && self.puller.wants.get(&file).is_none() {
                    self.move_aside(&file, turn);
                }
            }
            Start::AtDirectory => {
                self.tell_of_directory(path);
                self.fail(path, &cause.to_string(), true, turn);
            }
            Start::Proceed => {
                let here =
                    self.index.get(path).and_then(|row| row.kind().content()).filter(|_| !export);
                let new =
                    want.entry.kind.content().filter(|new| new.bytes > 0 && Some(*new) != here);
                match new.filter(|_| moved_from.is_none()) {
                    None => self.apply_from(path, moved_from, turn),
                    Some(_) if self.puller.wants.wait_for_twin(path, turn.now) => {}
                    Some(content) => {
                        self.puller.wants.set_stage(path, Stage::Preparing);
                        turn.out.push(Effect::Prepare {
                            folder: self.id,
                            path: path.clone(),
                            content,
                        });
                    }
                }
            }
        }
    }

    /// Sends the holders of a wanted file some entries of the directory that is in its place. A member
    /// that has the directory on demand has declined them, and now needs one to move its file aside.
    fn tell_of_directory(&mut self, path: &str) {
        let prefix = format!("{path}/");
        let rows = self.index.starting_with(&prefix);
        let rows = rows.filter(|(_, row)| row.is_shared() && row.entry.kind.is_live());
        for (below, row) in rows.take(OBSTACLES_TOLD) {
            let holders = self.puller.wants.get(path).into_iter().flat_map(|want| &want.holders);
            for id in holders.filter_map(|holder| holder.member()) {
                self.members.entry(id).and_modify(|one| one.tell(below.clone(), &row.entry.kind));
            }
        }
    }

    /// Moves a file out of the way of a directory that another member has at the same path.
    fn move_aside(&mut self, path: &FolderPath, turn: &mut Turn) {
        let Some(row) = self.index.get(path) else { return };
        let entry = match &row.local_change {
            // Only this node has a file here. The entry that the members share needs no change.
            Some(_) if !row.entry.kind.has_content() => row.entry.clone(),
            // This node must not publish anything here. Another member will move the file.
            Some(_) => return,
            None if self.rights.is_receive_only() => return,
            None => turn.entry(&row.entry.version, Seen::deleted(turn.unix_ms)),
        };
        self.puller.wants.insert(path.clone(), entry, Vec::new(), Origin::Aside);
        self.apply(path, turn);
    }

    /// Lets the disk make a change. New content is on this disk already.
    pub(super) fn apply(&mut self, path: &FolderPath, turn: &mut Turn) {
        self.apply_from(path, None, turn);
    }

    fn apply_from(&mut self, path: &FolderPath, moved_from: Option<FolderPath>, turn: &mut Turn) {
        let Some(want) =
            self.puller.wants.get(path).filter(|_| !rules::is_obsolete(&self.view(), path))
        else {
            return self.drop_want(path, turn);
        };
        if want.origin == Origin::Remote && self.publisher.is_settling_edit(path, &self.view()) {
            return self.fail(path, &Cause::Settling.to_string(), true, turn);
        }
        if want.origin == Origin::Remote && self.view().is_unmergeable(path, &want.entry) {
            return self.fail(path, &Cause::Unmergeable.to_string(), false, turn);
        }
        let old = self.index.get(path);
        let old = old.as_ref();
        let export = self.restores.export_of(path, &self.puller.wants);
        let row = match (&want.origin, old) {
            (Origin::Restore(_), _) => {
                rules::restored_row(&self.view(), old, Seen::of(&want.entry), turn)
            }
            // This node keeps and shares the file that lost the conflict. The joined version tells this to other
            // members. A node that does not have that file, or does not share it, leaves the version as it is.
            (Origin::Remote, Some(old))
                if !self.rights.is_receive_only() && old.local_change.is_none() =>
            {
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
        let (keep, fate) = rules::fate_of_old(&self.view(), path, &row, turn);
        if fate == Fate::Conflict && old.is_some_and(|old| lacks_room_beside(path, old, turn)) {
            return self.fail(path, NO_ROOM_BESIDE, false, turn);
        }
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
            is_collection: rules::is_collection(&self.view(), path, want),
        });
        if let Some(directory) = change.may_empty() {
            self.upkeep.emptying(directory);
            if !self.state.emptied.contains(directory) {
                self.save_at = Some(turn.now);
            }
        }
        self.puller.wants.set_stage(path, Stage::Applying { change: change.clone(), look: false });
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
        let Some(Stage::Applying { change, look }) =
            self.puller.wants.get(path).map(|want| &want.stage)
        else {
            return;
        };
        let look = *look;
        if let Some(directory) = change.may_empty() {
            self.upkeep.emptied(directory, turn.now);
        }
        let Apply { row, keep, old, export, moved_from, .. } = *change.clone();
        if export.is_some() {
            self.end_restore_of(path, Ok(false), turn);
            self.drop_want(path, turn);
        } else {
            if moved_from.is_some() {
                self.upkeep.moved();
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
        if !self.view().keeps(beside, false) {
            self.park(beside, turn);
        }
    }

    /// Ends a want, because the wanted state is on the disk. `row`: the new row of the path.
    fn done(&mut self, path: &FolderPath, row: Row, turn: &mut Turn) {
        let replaced = self.index.get(path).is_some_and(|old| old.kind().has_content());
        self.end_restore_of(path, Ok(replaced), turn);
        let Some(want) = self.puller.wants.remove(path) else { return };
        // The holders wait to hear that a change which they ignore is gone.
        let yields = self.index.get(path).is_some_and(|old| self.view().may_be_ignored(&old.entry));
        let holders = if want.entry == row.entry && !yields { want.holders } else { Vec::new() };
        self.log(path, Cause::Applied, turn);
        self.end_damage(path, true, turn);
        let directory = *row.kind() == Kind::Directory;
        self.set(path, row, &holders, turn);

        // The rules may have changed while the disk made the change.
        if !self.view().keeps(path, directory) {
            self.park(path, turn);
        }
    }

    pub fn not_applied(&mut self, path: &FolderPath, why: ApplyObstacle, turn: &mut Turn) {
        let Some(Stage::Applying { change, look }) =
            self.puller.wants.get(path).map(|want| &want.stage)
        else {
            return;
        };
        let look = *look;
        let beside = change.keep.as_ref().map(|(beside, _)| beside.clone());
        let moved_from = change.moved_from.clone();
        if let Some(from) = &moved_from {
            self.puller.pin_move(from, path, matches!(why, ApplyObstacle::MoveWaits(_)));
        }
        self.replicas.touch(path);
        match why {
            ApplyObstacle::MoveWaits(why) => self.fail(path, &why, false, turn),
            ApplyObstacle::Needed => {
                self.overrule(path, turn);
                self.look(path, turn);
            }
            // The file could not be renamed directly, so its content is looked for as usual.
            _ if moved_from.is_some() => {
                self.look(path, turn);
                self.puller.wants.set_stage(path, Stage::Ready);
            }
            ApplyObstacle::Changed => {
                beside.iter().for_each(|beside| self.look(beside, turn));
                self.demand(path, turn);
                self.fail(path, "the local file keeps changing, or cannot be read", true, turn);
            }
            ApplyObstacle::Failed(why) => {
                if look {
                    self.look(path, turn);
                }
                self.fail_to_write(path, &why, turn);
            }
        }
        let wanted =
            self.puller.wants.get(path).map_or_else(Entry::unknown, |want| want.entry.clone());
        if rules::decline(&self.view(), path, &wanted).is_some() {
            self.park_left_out(turn);
            self.recheck(turn);
        }
    }

    fn release_references(&mut self) -> bool {
        let members = self.members.iter().filter(|(_, member)| member.is_midway);
        let replicas = self.replicas.sources().filter(|_| self.replicas.owed() > 0);
        self.puller
            .wants
            .release_references(members.map(|(id, _)| Holder::Member(*id)).chain(replicas))
    }

    /// Gives up the pinned moves that their author has undone, or whose file it has deleted.
    pub(super) fn end_outdated_moves(&mut self, turn: &Turn) {
        for (from, to) in self.puller.moves.pinned.clone() {
            let is_outdated = self.puller.wants.is_overtaken(&from, true)
                || self.puller.wants.is_overtaken(&to, false);
            if is_outdated
                && !self.puller.wants.is_applying(&from)
                && !self.puller.wants.is_applying(&to)
            {
                self.give_up_move(&from, &to, turn);
            }
        }
    }

    /// Ends a pinned move, and reads what its program has written meanwhile.
    fn give_up_move(&mut self, from: &FolderPath, to: &FolderPath, turn: &Turn) {
        self.puller.pin_move(from, to, false);
        [from, to].into_iter().for_each(|path| self.demand(path, turn));
    }

    /// Tries the pinned moves again whose wait is over.
    pub(super) fn retry_pinned_moves(&mut self, turn: &mut Turn) {
        for (from, to) in self.puller.moves.pinned.clone() {
            let halves =
                [&from, &to].map(|path| self.puller.wants.get(path).map(|want| &want.stage));
            match halves {
                [Some(Stage::Applying { .. }), _]
                | [_, Some(Stage::Applying { .. })]
                | [Some(Stage::Waiting { .. }), Some(Stage::Waiting { .. })] => continue,
                [
                    Some(Stage::Ready | Stage::Waiting { .. }),
                    Some(Stage::Ready | Stage::Waiting { .. }),
                ] => {
                    [&from, &to]
                        .into_iter()
                        .for_each(|path| self.puller.wants.set_stage(path, Stage::Ready));
                    self.begin_move(&from, &to, turn);
                }
                _ => {}
            }
            if !self.puller.wants.is_applying(&to) {
                self.give_up_move(&from, &to, turn);
            }
        }
    }

    fn begin_move(&mut self, from: &FolderPath, to: &FolderPath, turn: &mut Turn) {
        if self.puller.is_move(from, to, &self.index) {
            self.begin(from, None, turn);
            if self.puller.wants.is_applying(from) {
                self.begin(to, Some(from.clone()), turn);
            }
        }
    }

    /// The disk has made room for a file, and lacks these parts of it.
    pub fn prepared(
        &mut self,
        path: &FolderPath,
        content: Content,
        mut missing: Vec<Part>,
        turn: &mut Turn,
    ) {
        let Some(want) = self.puller.fetching(path, content) else { return };
        let bytes: u64 = missing.iter().map(|part| u64::from(content.part_cost(*part))).sum();
        let manner =
            if want.fresh && bytes <= SMALL_BYTES { Manner::Urgent } else { Manner::Bundled };
        if missing.is_empty() {
            return self.apply(path, turn);
        }
        missing.reverse();
        self.puller.wants.set_stage(path, Stage::Fetching { missing, open: 0, manner });
    }

    /// The disk cannot write the new content of a file.
    pub fn not_prepared(
        &mut self,
        path: &FolderPath,
        content: Content,
        why: &WriteError,
        turn: &mut Turn,
    ) {
        if self.puller.fetching(path, content).is_some() {
            self.fail_to_write(path, why, turn);
        }
    }

    /// Asks other members for missing parts.
    pub(super) fn request(&mut self, turn: &mut Turn) {
        let mut busy = 0;
        let mut last = None;
        while busy < BUSY_MAX
            && let Some(next) = self.puller.wants.next_hungry(last.as_ref())
            && !turn.requests.is_full(self.id, turn.now, self.puller.wants.manner(&next.1))
        {
            let path = &last.insert(next).1;
            let want = self.puller.wants.get(path);
            if want.is_some_and(Want::is_abandoned) {
                // Its last holder left while the disk was making the change, which then failed. A
                // member that has the entry offers it again.
                self.drop_want(path, turn);
                self.recheck(turn);
            } else if want.is_some_and(|want| want.sources().is_empty())
                && self.is_deleted_orphan(path)
            {
                // If a member has it after all, it offers it again.
                self.drop_want(path, turn);
                self.park(path, turn);
                self.recheck(turn);
            } else if want.is_some_and(|want| want.sources().is_empty()) {
                self.fail(path, "no connected member can provide this version", true, turn);
            } else if self.puller.request_parts(self.id, path, turn) {
                continue;
            } else if self.puller.is_starved(self.id, path, turn) {
                self.fail(
                    path,
                    "the members that have this version are not responding",
                    true,
                    turn,
                );
            } else {
                busy += 1;
            }
        }
    }

    /// Whether a revert waits for a file that was deleted in this receive-only copy, and that all
    /// writers were asked for. Only this copy had it, so its deletion is the members' state.
    fn is_deleted_orphan(&self, path: &str) -> bool {
        let writers = self.view().vouchers();
        self.rights.is_receive_only()
            && self.view().is_reverting(path)
            && !self.damage.has(path)
            && self.index.get(path).is_some_and(|row| !row.kind().is_live())
            && !writers.is_empty()
            && writers.iter().all(|id| self.members.contains_key(id))
    }

    /// The disk has written a part.
    pub fn stored(&mut self, request: &ContentPart, turn: &mut Turn) {
        if self.puller.stored(request) {
            self.apply(&request.path, turn);
        }
    }

    /// A member has no entry with the requested content any more, for example because it now
    /// ignores the path. It offers the entry again if that changes.
    pub fn withdrawn(&mut self, request: &ContentPart, peer: &NodeId, turn: &mut Turn) {
        if self.members.contains_key(peer)
            && self.puller.fetching(&request.path, request.content).is_some()
        {
            self.withdraw(&request.path, &Holder::Member(*peer), turn);
        }
    }

    /// A holder has left paths out. A blocked want requests nothing, and so would not learn that it
    /// is among them. If it is not, the holder offers it again.
    pub(super) fn withdraw_blocked(&mut self, holder: &Holder, turn: &mut Turn) {
        let blocked = self.puller.wants.held_by(holder).filter(|(_, want)| want.is_blocked());
        let paths = Vec::from_iter(blocked.map(|(path, _)| path.clone()));
        paths.iter().for_each(|path| self.withdraw(path, holder, turn));
        if !paths.is_empty() {
            self.recheck(turn);
        }
    }

    /// A holder no longer has what is wanted at this path. The want ends with its last holder.
    pub(super) fn withdraw(&mut self, path: &FolderPath, holder: &Holder, turn: &mut Turn) {
        let is_abandoned = |want: &mut Want| {
            want.origin == Origin::Remote
                && !want.is_applying()
                && !want.pinned
                && want.remove_holder(holder)
                && want.holders.is_empty()
        };
        if self.puller.wants.update(path, is_abandoned) == Some(true) {
            self.drop_want(path, turn);
            self.recheck(turn);
        }
    }
}
