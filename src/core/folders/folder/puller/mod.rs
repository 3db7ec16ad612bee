//! The changes of other members that are on their way to this disk. `rules` decides about them.

mod moves;
pub(super) mod rules;

use self::moves::Moves;
use super::Turn;
use super::following::Departed;
use super::wants::{SMALL_BYTES, Stage, Want, Wants};
use crate::FolderId;
use crate::entry::Content;
use crate::event::ContentPart;
use crate::holder::Holder;
use crate::index::{FolderPath, Index};
use crate::requests::Manner;

/// Why a part did not arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Miss {
    /// The peer is busy. It is asked again.
    Busy,
    /// The peer has refused a bundle. The cause may be another file, so it is asked again for this
    /// one alone.
    Bundle,
    /// The peer does not have the part, sent a wrong one, or did not answer in time.
    Lacks,
}

/// The wanted changes of a folder.
#[derive(Debug, Default)]
pub(crate) struct Puller {
    pub(super) wants: Wants,
    pub(super) moves: Moves,
    pub(super) departed: Departed,
    /// Whether a member has a file that the present rules ignore.
    pub(super) declines: bool,
    /// Whether entries were dropped because there were too many wants.
    pub(super) overrun: bool,
}

impl Puller {
    /// Lets the want of an entry that came almost alone go ahead of a large transfer. New large
    /// files do not.
    pub(super) fn expedite(&mut self, path: &str, index: &Index) {
        let is_small = self.wants.get(path).is_some_and(|w| w.entry.kind.bytes() <= SMALL_BYTES);
        if is_small || index.get(path).is_some_and(|row| row.kind().has_content()) {
            self.wants.mark_fresh(path);
        }
    }

    /// The want of a path, if it is waiting for this content.
    pub(super) fn fetching(&self, path: &str, content: Content) -> Option<&Want> {
        let want =
            self.wants.get(path).filter(|want| want.entry.kind.content() == Some(content))?;
        matches!(want.stage, Stage::Preparing | Stage::Fetching { .. }).then_some(want)
    }

    /// Whether a want only queues behind requests that time out. It must then leave its place to
    /// other files.
    pub(super) fn is_starved(&self, folder: FolderId, path: &str, turn: &Turn) -> bool {
        self.wants.get(path).is_some_and(|want| {
            matches!(want.stage, Stage::Fetching { open: 0, .. })
                && !turn.requests.is_full(folder, turn.now, self.wants.manner(path))
                && turn.requests.are_silent(want.sources())
        })
    }

    /// Requests parts of one file. Returns whether all are requested now.
    pub(super) fn request_parts(
        &mut self,
        folder: FolderId,
        path: &FolderPath,
        turn: &mut Turn,
    ) -> bool {
        let request = |Want { entry, holders, lacking, stage, .. }: &mut Want| {
            let Stage::Fetching { missing, open, manner } = stage else { return true };
            let Some(content) = entry.kind.content() else { return true };
            while !turn.requests.is_full(folder, turn.now, *manner)
                && let Some(peer) =
                    turn.requests.least_busy(&holders[*lacking..], turn.now, *manner)
                && let Some(part) = missing.pop()
            {
                *open += 1;
                let part = ContentPart { folder, path: path.clone(), content, part };
                turn.requests.add(turn.now, peer, part, *manner, turn.out);
            }
            missing.is_empty()
        };
        self.wants.update(path, request).unwrap_or(true)
    }

    /// The disk has written a part. Returns whether the file is complete.
    pub(super) fn stored(&mut self, part: &ContentPart) -> bool {
        self.close(part, |want| match &want.stage {
            Stage::Fetching { missing, open, .. } => *open == 0 && missing.is_empty(),
            _ => false,
        }) == Some(true)
    }

    /// A piece of a delta transfer needs this part next.
    pub fn needs(&mut self, next: &ContentPart) {
        self.request_again(next, |_| {});
    }

    /// A part did not arrive, and must be requested again.
    pub fn missed(&mut self, request: &ContentPart, peer: &Holder, miss: Miss) {
        self.request_again(request, |want| match (miss, &mut want.stage) {
            (Miss::Bundle, Stage::Fetching { manner: manner @ Manner::Bundled, .. }) => {
                *manner = Manner::Alone;
            }
            (Miss::Lacks, _) => want.mark_lacking(peer),
            _ => {}
        });
    }

    /// Replaces an open part of a want with one that is requested next.
    fn request_again(&mut self, next: &ContentPart, then: impl FnOnce(&mut Want)) {
        self.close(next, |want| {
            if let Stage::Fetching { missing, .. } = &mut want.stage {
                missing.push(next.part);
            }
            then(want);
        });
    }

    /// Ends an open part, if its want is still fetching that content.
    fn close<T>(&mut self, part: &ContentPart, then: impl FnOnce(&mut Want) -> T) -> Option<T> {
        self.fetching(&part.path, part.content)?;
        self.wants.update(&part.path, |want| {
            let Stage::Fetching { open, .. } = &mut want.stage else { return None };
            *open = open.saturating_sub(1);
            Some(then(want))
        })?
    }
}
