//! Handles the requests of peers for parts of files, and their refusals of ours.

use kith_mesh::NodeId;
use kith_pieces::frame::Reject;

use super::Folders;
use super::entry::Content;
use super::event::{ContentPart, Effect, FileState};
use super::folder::Miss;
use super::frame::NamedPart;
use super::holder::Holder;
use super::index::Row;
use super::key::FolderId;
use super::layout::Part;
use super::replica::job::Done;
use super::replica::protocol::{Denial, ReplicaError};
use super::requests::{ReplicaCall, Request};
use super::uploads::nope;

impl Folders {
    /// A peer asks for parts.
    pub(super) fn asked(
        &mut self,
        peer: NodeId,
        request: u64,
        folder: FolderId,
        parts: &[NamedPart],
        urgent: bool,
        out: &mut Vec<Effect>,
    ) {
        let file = |(path, content, part): &NamedPart| {
            Ok((self.file_for(&peer, folder, path, *content, *part)?, *part))
        };
        match parts.iter().map(file).collect() {
            Ok(parts) => self.uploads.add(peer, request, parts, urgent, out),
            Err(why) => out.push(nope(peer, request, why)),
        }
    }

    /// The file from which a peer's request is answered. Only members that may change the folder get earlier versions.
    fn file_for(
        &self,
        peer: &NodeId,
        id: FolderId,
        path: &str,
        content: Content,
        part: Part,
    ) -> Result<FileState, Reject> {
        if self.access.is_held(peer) {
            return Err(Reject::Busy);
        }
        let folder = self.shared_with(peer, &id).ok_or(Reject::Absent)?;
        let row = folder.index.get(path);
        let row = row.as_ref();
        let current = row.filter(|row| {
            row.kind().content() == Some(content) && row.entry.kind.content() == Some(content)
        });
        let earlier = row.is_some_and(Row::is_shared) && folder.view().may_write(peer);
        if current.is_none() && !earlier {
            // `Absent` withdraws the entry, so it is not the answer to a mere local change.
            let listed = row.is_some_and(|row| row.entry.kind.content() == Some(content));
            return Err(if listed { Reject::Changed } else { Reject::Absent });
        }
        if !content.is_valid() || content.part_bytes(part) == 0 {
            return Err(Reject::OutOfRange);
        }
        Ok(FileState {
            folder: id,
            path: path.into(),
            content,
            stamp: current.and_then(|row| row.stamp),
        })
    }

    /// A peer refuses a request.
    pub(super) fn refused(
        &mut self,
        peer: Holder,
        number: u64,
        why: Reject,
        out: &mut Vec<Effect>,
    ) {
        let Some(request) = self.requests.take(&peer, number) else { return };
        out.extend(peer.member().map(|peer| Effect::Drop { peer, request: number }));
        self.browsing.request_ended((peer.device(), number), Err(why), self.now);
        let miss = match why {
            Reject::Busy => {
                self.requests.pause(&peer, self.now);
                Miss::Busy
            }
            _ if request.is_bundle => Miss::Bundle,
            _ => Miss::Lacks,
        };
        for part in request.into_parts() {
            self.missed(&part, &peer, miss);
            if let (Holder::Member(peer), Reject::Absent, Miss::Lacks) = (peer, why, miss) {
                self.tell(part.folder, out, |folder, turn| folder.withdrawn(&part, &peer, turn));
            }
        }
    }

    /// The answer to a request has arrived.
    pub(super) fn received(&mut self, peer: Holder, request: u64, out: &mut Vec<Effect>) {
        if let Some((folder, open)) = self.requests.received(&peer, request, self.now) {
            let Request { bytes, parts, .. } = open;
            if self.browsing.request_ended((peer.device(), request), Ok(()), self.now) {
                self.requests.freed(folder, bytes);
            } else {
                out.push(Effect::Store { folder, peer, request, bytes, parts });
            }
        }
    }

    /// Turns the requests to replicas into jobs.
    pub(super) fn ask_replicas(&mut self, out: &mut Vec<Effect>) {
        for call in self.requests.take_replica_calls() {
            match call {
                ReplicaCall::Fetch { replica, request, folder, parts } => {
                    self.tell(folder, out, |folder, turn| {
                        folder.fetch_from_replica(&replica, request, &parts, turn)
                    })
                }
                ReplicaCall::Cancel { replica, request } => self.on_all(out, |folder, turn| {
                    folder.replicas.cancel_fetch(&replica, request, turn)
                }),
            }
        }
    }

    /// A job for a replica has ended. If it was a fetch, its request ends like one to a member.
    pub(super) fn replica_job_ended(
        &mut self,
        folder: FolderId,
        (replica, number): (NodeId, u64),
        result: Result<Done, ReplicaError>,
        out: &mut Vec<Effect>,
    ) {
        let refusal = result
            .as_ref()
            .err()
            .map(|error| if *error == Denial::Busy.into() { Reject::Busy } else { Reject::Disk });
        let fetch = self.on(&folder, out, |folder, turn| {
            folder.replica_job_ended(&replica, number, result, turn)
        });
        match (fetch.flatten(), refusal) {
            (Some(request), None) => self.received(Holder::Replica(replica), request, out),
            (Some(request), Some(why)) => self.refused(Holder::Replica(replica), request, why, out),
            (None, _) => {}
        }
    }

    pub(super) fn missed(&mut self, part: &ContentPart, peer: &Holder, miss: Miss) {
        if let Some(folder) = self.folders.get_mut(&part.folder) {
            folder.puller.missed(part, peer, miss);
        }
    }
}
