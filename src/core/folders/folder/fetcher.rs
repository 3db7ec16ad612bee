//! Fetches the content of wanted files from the members that have it.

use super::wants::{Origin, SMALL_BYTES, Stage, Want};
use super::{Folder, Turn};
use crate::folders::entry::Content;
use crate::folders::event::{FilePart, WriteError};
use crate::folders::holder::Holder;
use crate::folders::index::FolderPath;
use crate::folders::layout::Part;
use crate::folders::requests::Manner;
use crate::mesh::NodeId;

/// Maximum number of files that wait for busy peers. When it is reached, no parts of further files are requested.
const BUSY_MAX: usize = 16;

/// Why a part did not arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::folders) enum Miss {
    /// The peer is busy. It is asked again.
    Busy,
    /// The peer has refused a bundle. The cause may be another file, so it is asked again for this one alone.
    Bundle,
    /// The peer does not have the part, sent a wrong one, or did not answer in time.
    Lacks,
}

impl Folder {
    /// The want of a path, if it is waiting for this content.
    fn fetching(&mut self, path: &str, content: Content) -> Option<&mut Want> {
        let want =
            self.wants.get_mut(path).filter(|want| want.entry.kind.content() == Some(content))?;
        matches!(want.stage, Stage::Preparing | Stage::Fetching { .. }).then_some(want)
    }

    /// The disk has made room for a file, and lacks these parts of it.
    pub fn prepared(
        &mut self,
        path: &FolderPath,
        content: Content,
        mut missing: Vec<Part>,
        turn: &mut Turn,
    ) {
        let Some(want) = self.fetching(path, content) else { return };
        let bytes: u64 = missing.iter().map(|part| u64::from(content.part_cost(*part))).sum();
        let manner =
            if want.fresh && bytes <= SMALL_BYTES { Manner::Urgent } else { Manner::Bundled };
        if missing.is_empty() {
            return self.apply(path, turn);
        }
        missing.reverse();
        self.wants.set_stage(path, Stage::Fetching { missing, open: 0, manner });
    }

    /// The disk cannot write the new content of a file.
    pub fn not_prepared(
        &mut self,
        path: &FolderPath,
        content: Content,
        why: &WriteError,
        turn: &mut Turn,
    ) {
        if self.fetching(path, content).is_some() {
            self.fail_to_write(path, why, turn);
        }
    }

    /// Asks other members for missing parts.
    pub(super) fn request(&mut self, turn: &mut Turn) {
        let mut busy = 0;
        let mut last = None;
        while busy < BUSY_MAX
            && let Some(next) = self.wants.next_hungry(last.as_ref())
            && !turn.requests.is_full(self.id, turn.now, self.wants.manner(&next.1))
        {
            let path = &last.insert(next).1;
            if self.wants.get(path).is_some_and(|want| want.sources().is_empty()) {
                self.fail(path, "no connected member can provide this version", true, turn);
            } else if self.request_parts(path, turn) {
                self.wants.reindex(path);
            } else if self.is_starved(path, turn) {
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

    /// Whether a want only queues behind requests that time out. It must then leave its place to other files.
    fn is_starved(&self, path: &str, turn: &Turn) -> bool {
        self.wants.get(path).is_some_and(|want| {
            matches!(want.stage, Stage::Fetching { open: 0, .. })
                && !turn.requests.is_full(self.id, turn.now, self.wants.manner(path))
                && turn.requests.are_silent(want.sources())
        })
    }

    /// Requests parts of one file. Returns whether all are requested now.
    fn request_parts(&mut self, path: &FolderPath, turn: &mut Turn) -> bool {
        let folder = self.id;
        let Some(Want {
            entry,
            holders,
            lacking,
            stage: Stage::Fetching { missing, open, manner },
            ..
        }) = self.wants.get_mut(path)
        else {
            return true;
        };
        let Some(content) = entry.kind.content() else { return true };
        while !turn.requests.is_full(folder, turn.now, *manner)
            && let Some(peer) = turn.requests.least_busy(&holders[*lacking..], turn.now, *manner)
            && let Some(part) = missing.pop()
        {
            *open += 1;
            let part = FilePart { folder, path: path.clone(), content, part };
            turn.requests.add(turn.now, peer, part, *manner, turn.out);
        }
        missing.is_empty()
    }

    /// The disk has written a part.
    pub fn stored(&mut self, request: &FilePart, turn: &mut Turn) {
        let Some(Want { stage: Stage::Fetching { missing, open, .. }, .. }) =
            self.fetching(&request.path, request.content)
        else {
            return;
        };
        *open = open.saturating_sub(1);
        if *open == 0 && missing.is_empty() {
            self.apply(&request.path, turn);
        }
    }

    /// A member has no entry with the requested content any more, for example because it now ignores the path. It offers
    /// the entry again if that changes. Older versions give the same answer for a file that is only being changed.
    pub fn withdrawn(&mut self, request: &FilePart, peer: &NodeId, turn: &mut Turn) {
        let modern = self.members.get(peer).is_some_and(|member| member.modern);
        if modern && self.fetching(&request.path, request.content).is_some() {
            self.withdraw(&request.path, &Holder::Member(*peer), turn);
        }
    }

    /// A holder no longer has what is wanted at this path. The want ends with its last holder.
    pub(super) fn withdraw(&mut self, path: &FolderPath, holder: &Holder, turn: &mut Turn) {
        if let Some(want) = self.wants.get_mut(path)
            && want.origin == Origin::Remote
            && !want.is_applying()
            && !want.pinned
            && want.remove_holder(holder)
            && want.holders.is_empty()
        {
            self.drop_want(path, turn);
            self.recheck(turn);
        }
    }

    /// A piece of a delta transfer needs this part next.
    pub fn needs(&mut self, next: &FilePart) {
        self.request_again(next);
    }

    /// A part did not arrive, and must be requested again.
    pub fn missed(&mut self, request: &FilePart, peer: &Holder, miss: Miss) {
        let Some(want) = self.request_again(request) else { return };
        match (miss, &mut want.stage) {
            (Miss::Bundle, Stage::Fetching { manner: manner @ Manner::Bundled, .. }) => {
                *manner = Manner::Alone;
            }
            (Miss::Lacks, _) => want.mark_lacking(peer),
            _ => {}
        }
    }

    /// Replaces an open part of a want with one that is requested next.
    fn request_again(&mut self, next: &FilePart) -> Option<&mut Want> {
        let want = self.fetching(&next.path, next.content)?;
        let Stage::Fetching { missing, open, .. } = &mut want.stage else { return None };
        *open = open.saturating_sub(1);
        missing.push(next.part);
        self.wants.reindex(&next.path);
        self.wants.get_mut(&next.path)
    }
}
