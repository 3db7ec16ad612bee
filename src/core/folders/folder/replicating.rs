//! Runs the replicas of a folder, and does their actions.

use std::sync::Arc;

use kith_mesh::NodeId;

use super::replicas::{Action, Change, Delivery, Replica};
use super::{Folder, FolderView, Miss, Turn, view};
use crate::Holder;
use crate::attributes::ScannedAttributes;
use crate::frame::NamedPart;
use crate::replica::job::{Done, ReplicaHistory};
use crate::replica::protocol::ReplicaError;

impl Folder {
    /// Runs a function on a replica, and then does its actions.
    fn on_replica<T>(
        &mut self,
        id: &NodeId,
        turn: &mut Turn,
        run: impl FnOnce(&mut Replica, &FolderView, &mut Turn) -> T,
    ) -> Option<T> {
        let replica = self.replicas.get_mut(id)?;
        let result = run(replica, &view!(self), turn);
        for action in replica.take_actions() {
            self.perform(Holder::Replica(*id), action, turn);
        }
        Some(result)
    }

    fn perform(&mut self, replica: Holder, action: Action, turn: &mut Turn) {
        match action {
            Action::Save => self.state_changed(turn.now),
            Action::Connected => {
                self.state_changed(turn.now);
                self.puller.wants.offer_reverts(replica);
            }
            Action::Disconnected => {
                for part in turn.requests.take_folder(replica, self.id, turn.out) {
                    self.puller.missed(&part, &replica, Miss::Lacks);
                }
                self.end_conversation(&replica, turn);
                self.restores.restart_gathering(turn.now);
            }
            Action::Withdraw(path) => self.withdraw(&path, &replica, turn),
            Action::Deleted(path, entry) => {
                self.exclusions.note_ignored(&path, &entry, &view!(self))
            }
            Action::HalfMove(from, to) => {
                if self.exclusions.note_move(&from, &to, &view!(self), turn.now) {
                    self.drop_held_wants(turn);
                }
            }
            Action::Look(path) => self.demand(&path, turn),
            Action::Equal(id) => self.copies.has_all(id),
            Action::Read(summary, is_latest) => {
                self.copies.read(replica.device(), summary, is_latest)
            }
            Action::Accept(all) => _ = self.accept_all(&all),
            Action::Writer(id) => self.writer_named(id, turn),
            Action::Heard(id, record) => _ = self.state.members.insert(id, record),
        }
    }

    /// Follows the member list and the graph.
    pub(super) fn follow_replicas(&mut self, turn: &mut Turn) {
        for id in self.replicas.outdated(&self.view()) {
            self.on_replica(&id, turn, |replica, _, turn| replica.stop(turn));
            self.state.replicas.extend(self.replicas.remove(&id).map(|memo| (id, memo)));
            self.state_changed(turn.now);
        }
        self.replicas.add_listed(&view!(self), turn.unix_ms);
        if self.attributes.want(!self.replicas.ids().is_empty() && self.view().writes()) {
            self.schedule.rescan_now(false, turn.now);
        }
        for (id, disk) in self.replicas.disks.clone() {
            self.on_replica(&id, turn, |replica, _, turn| replica.follow_disk(disk, turn));
        }
        for id in self.replicas.ids() {
            if self.on_replica(&id, turn, Replica::follow_network) == Some(true) {
                self.disconnect_replica(&id, turn);
                self.on_replica(&id, turn, |replica, _, turn| replica.restart(turn));
            }
        }
    }

    /// Whether it has a replica, and no other member.
    pub fn is_only_backed_up(&self) -> bool {
        !self.replicas.ids().is_empty()
            && self.view().member_ids().iter().all(|id| *id == self.rights.me)
    }

    /// A scan has read attributes.
    pub fn attributes_scanned(&mut self, scan: u64, scanned: ScannedAttributes) {
        if self.schedule.is_running(scan) {
            self.replicas.touch_attributes(&self.attributes.take(scan, scanned));
        }
    }

    /// Does everything that is due. Each step sees what the actions of the one before have changed.
    pub(super) fn tend_replicas(&mut self, turn: &mut Turn) {
        let touched = self.replicas.take_touched();
        for id in &self.replicas.ids() {
            let is_restoring = !self.restores.is_empty();
            self.on_replica(id, turn, |replica, folder, turn| {
                replica.catch_up(&touched, is_restoring, folder, turn)
            });
            self.on_replica(id, turn, |replica, folder, turn| {
                replica.compare_paths(folder, turn.unix_ms);
                replica.compare_attributes(folder);
            });
            self.on_replica(id, turn, Replica::serve_commands);
            if self.on_replica(id, turn, |replica, _, _| replica.is_ready()) == Some(true) {
                self.take_changes(id, turn);
                self.on_replica(id, turn, |replica, folder, _| {
                    replica.follow_confirmations(folder)
                });
                self.on_replica(id, turn, Replica::write_replica);
                self.on_replica(id, turn, Replica::audit);
            }
            self.on_replica(id, turn, Replica::read_log);
        }
    }

    /// Hands the puller what it has room for.
    fn take_changes(&mut self, id: &NodeId, turn: &mut Turn) {
        let holder = Holder::Replica(*id);
        let is_edit = self.replicas.get_mut(id).is_some_and(|replica| replica.has_single_edit());
        while let Some(replica) = self.replicas.get_mut(id)
            && let Some(change) = replica.next_change(&view!(self), turn)
        {
            match change {
                Change::Take(path, entry) => {
                    self.offered(&holder, &path, entry, turn);
                    if is_edit {
                        self.puller.expedite(&path, &self.index)
                    } else {
                        self.puller.moves.expect_more(turn.now)
                    }
                }
                Change::Copy(path, entry) => self.offered(&holder, &path, entry, turn),
                Change::Absorb(path, row) => self.put(&path, row, turn),
            }
        }
    }

    pub(super) fn halt_replicas(&mut self, turn: &mut Turn) {
        for id in self.replicas.ids() {
            self.on_replica(&id, turn, |replica, _, turn| replica.stop(turn));
        }
    }

    /// Ends the jobs of a replica, and the wants that only it could deliver.
    pub(super) fn disconnect_replica(&mut self, id: &NodeId, turn: &mut Turn) {
        self.on_replica(id, turn, |replica, _, turn| replica.disconnect(turn));
    }

    /// Turns a request of the puller into a job.
    pub fn fetch_from_replica(
        &mut self,
        id: &NodeId,
        request: u64,
        parts: &[NamedPart],
        turn: &mut Turn,
    ) {
        self.on_replica(id, turn, |replica, folder, turn| {
            replica.fetch(request, parts, folder, turn)
        });
    }

    /// A job has ended. If it was a fetch, returns the puller's request.
    pub fn replica_job_ended(
        &mut self,
        id: &NodeId,
        number: u64,
        result: Result<Done, ReplicaError>,
        turn: &mut Turn,
    ) -> Option<u64> {
        let ended = self.on_replica(id, turn, |replica, folder, turn| {
            replica.job_ended(number, result, folder, turn)
        });
        match ended?? {
            Delivery::Fetch(request) => return Some(request),
            Delivery::History(history) => self.history_listed(id, number, history, turn),
        }
        None
    }

    /// A replica has listed its versions for a command, or has failed to.
    fn history_listed(
        &mut self,
        id: &NodeId,
        query: u64,
        history: Option<Box<ReplicaHistory>>,
        turn: &mut Turn,
    ) {
        let folder = view!(self);
        let history = history.map(Arc::<ReplicaHistory>::from);
        let mut page = (0, Err(String::new()));
        if let Some((history, replica)) = history.as_ref().zip(self.replicas.get_mut(id)) {
            self.restores.date_listing(query, history, &folder, turn);
            self.restores.take_attributes(query, history, turn.unix_ms);
            page = (history.now_ms, Ok((replica.versions(history, folder.index), None)));
        }
        let asked = (Some(Holder::Replica(*id)), query);
        self.restores.listed(asked, page, &folder, &mut self.replicas, turn);
    }
}
