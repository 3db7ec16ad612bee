//! Tells the recipients of offers how large the folders are. Sizes are not saved.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_mesh::{NodeId, Time};
use serde::{Deserialize, Serialize};

use super::{ShareBook, ShareState, Surroundings};
use crate::FolderId;
use crate::browsing::listing::Coverage;
use crate::event::Effect;
use crate::frame::FolderFrame;

/// Minimum interval between two sizes of a folder that changes.
const TELL_EVERY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderSize {
    /// Number of files and links.
    pub files: u64,
    pub bytes: u64,
    /// Whether that is all. If not, the sender has only a part, or is still reading the folder.
    pub is_whole: bool,
}

/// The sizes of open offers.
#[derive(Debug, Default)]
pub(crate) struct Sizes {
    /// What each recipient was told on its present link.
    told: BTreeMap<(NodeId, FolderId), FolderSize>,
    told_at: Option<Time>,
    /// When a size that has changed is told.
    pub due: Option<Time>,
    pub heard: BTreeMap<(NodeId, FolderId), FolderSize>,
}

impl Sizes {
    pub fn linked(&mut self, peer: &NodeId) {
        self.told.retain(|(node, _), _| node != peer);
    }

    pub fn settle(&mut self, book: &ShareBook, around: &Surroundings, out: &mut Vec<Effect>) {
        let is_offered =
            |key: &_| book.sent.get(key).is_some_and(|s| s.state == ShareState::Offered);
        self.heard.retain(|key, _| book.received.contains_key(key));
        self.told.retain(|key, _| is_offered(key));
        let paused_until = self.told_at.map(|at| at + TELL_EVERY).filter(|at| *at > around.now);
        self.due = None;
        for &(peer, id) in book.sent.keys().filter(|key| is_offered(key)) {
            let listens = around.talks_to(&peer) && around.allows(&peer, &id);
            let Some(folder) = around.folders.get(&id).filter(|_| listens) else { continue };
            let totals = folder.index.totals();
            let size = FolderSize {
                files: totals.files,
                bytes: totals.bytes,
                is_whole: folder.status().coverage("", around.now) == Coverage::Whole,
            };
            match self.told.get(&(peer, id)) {
                Some(told) if *told == size => {}
                Some(_) if paused_until.is_some() => self.due = paused_until,
                _ => {
                    self.told.insert((peer, id), size);
                    self.told_at = Some(around.now);
                    out.push(Effect::Send {
                        peer,
                        frame: FolderFrame::OfferSize { folder: id, size },
                    });
                }
            }
        }
    }
}
