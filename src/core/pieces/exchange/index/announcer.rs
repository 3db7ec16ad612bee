//! Announces our files to the nodes that keep the index of these files, and repeats each announcement before it
//! expires.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kith_base::backoff;
use kith_base::wire::bounded::List;
use kith_mesh::record::Crypto;
use kith_mesh::{NodeId, Time};

use super::super::local_files::{LocalFile, LocalFiles};
use super::super::peer::Peer;
use super::placement::IndexPlacement;
use crate::FileId;
use crate::event::Effect;
use crate::frame::PieceFrame;
use crate::holding::{HOLDING_MS, SignedHolding};

/// Maximum number of files that are announced in one turn. Each of them costs a signature.
const FILES_A_TURN: usize = 64;
/// How long the announcement of a file waits, so that other files can be announced together with it.
const GATHER: Duration = Duration::from_millis(100);
/// Time between two announcements of a file to the same keeper.
const REPEAT: Duration = Duration::from_millis(HOLDING_MS / 2);
/// Maximum age of a signed holding when it is announced. An older holding is signed again.
const FRESH: Duration = Duration::from_millis(HOLDING_MS / 12);
/// Minimum time between two announcements of a file to a keeper whose link goes down and comes up again. The
/// announcement is repeated, because the keeper may have restarted and forgotten everything.
const RELINKED: Duration = Duration::from_secs(30);
/// Time until a link to a keeper is requested again. It doubles each time, up to [`UNLINKED_MAX`].
const UNLINKED: Duration = Duration::from_secs(30);
const UNLINKED_MAX: Duration = Duration::from_mins(30);
/// Maximum number of links to keepers that are requested in one turn.
const NEEDS_MAX: usize = 8;

/// The announcements of all our files.
pub(super) struct Announcer {
    crypto: Arc<dyn Crypto + Send + Sync>,
    files: BTreeMap<FileId, Announcement>,
    /// When each file is announced next.
    due: BTreeSet<(Time, FileId)>,
    unlinked: UnlinkedKeepers,
}

/// The announcements of one file.
#[derive(Debug, Default)]
struct Announcement {
    /// For each keeper: when the file was last announced to it, and how long to wait until the next announcement.
    told: BTreeMap<NodeId, (Time, Duration)>,
    /// When the file is announced next.
    due: Option<Time>,
    /// Our latest signed holding of the file.
    signed: Option<SignedHolding>,
}

/// Keepers to which files must be announced, but to which there is no link.
#[derive(Debug, Default)]
struct UnlinkedKeepers {
    /// When a link to each keeper is requested next.
    due: BTreeSet<(Time, NodeId)>,
    /// For each keeper: when a link is requested next, and how long to wait after that request.
    waits: BTreeMap<NodeId, (Time, Duration)>,
}

impl UnlinkedKeepers {
    fn insert(&mut self, keeper: NodeId, until: Time, then: Duration) {
        self.remove(&keeper);
        self.waits.insert(keeper, (until, then));
        self.due.insert((until, keeper));
    }

    fn remove(&mut self, keeper: &NodeId) {
        if let Some((at, _)) = self.waits.remove(keeper) {
            self.due.remove(&(at, *keeper));
        }
    }
}

impl Announcer {
    pub(super) fn new(crypto: Arc<dyn Crypto + Send + Sync>) -> Announcer {
        Announcer {
            crypto,
            files: BTreeMap::new(),
            due: BTreeSet::new(),
            unlinked: UnlinkedKeepers::default(),
        }
    }

    /// Adds a file that is known here. It is not announced before [`Announcer::announce_soon`] is called.
    pub(super) fn insert(&mut self, file: FileId) {
        self.remove(&file);
        self.files.insert(file, Announcement::default());
    }

    pub(super) fn remove(&mut self, file: &FileId) {
        if let Some(at) = self.files.remove(file).and_then(|announcement| announcement.due) {
            self.due.remove(&(at, *file));
        }
    }

    pub(super) fn announce_soon(&mut self, now: Time, file: FileId) {
        self.announce_by(file, now + GATHER);
    }

    /// Plans an announcement of a file for `at`, unless it is already planned for an earlier time.
    fn announce_by(&mut self, file: FileId, at: Time) {
        let Some(announcement) = self.files.get_mut(&file) else { return };
        let at = match announcement.due {
            Some(before) => {
                self.due.remove(&(before, file));
                before.min(at)
            }
            None => at,
        };
        announcement.due = Some(at);
        self.due.insert((at, file));
    }

    /// Announces these files soon, because their keepers have changed. Files that this node does not announce are left
    /// out.
    pub(super) fn keepers_changed(&mut self, now: Time, files: Vec<FileId>) {
        for file in files {
            if self.files.get(&file).is_some_and(|announcement| announcement.due.is_some()) {
                self.announce_soon(now, file);
            }
        }
    }

    /// Announces all files again after a jump of the wall clock. By the new time, the earlier holdings may have ended.
    /// If the clock was ahead, other nodes may have refused them, because their end was too far in the future.
    pub(super) fn clock_jumped(&mut self, now: Time) {
        for announcement in self.files.values_mut().filter(|a| a.due.is_some()) {
            announcement.told.clear();
        }
        self.keepers_changed(now, self.files.keys().copied().collect());
    }

    /// A signed holding of a file, at most `age` old.
    pub(super) fn sign(
        &mut self,
        file: &FileId,
        unix_ms: u64,
        age: Duration,
    ) -> Option<SignedHolding> {
        let announcement = self.files.get_mut(file)?;
        // The age is measured by the wall clock, because other nodes check holdings by their wall clocks.
        let age_ms = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
        let ends_ms = unix_ms.saturating_add(HOLDING_MS);
        announcement.signed.take_if(|signed| signed.until_ms.abs_diff(ends_ms) > age_ms);
        let crypto = &*self.crypto;
        let sign = || SignedHolding::sign(*file, unix_ms, crypto);
        Some(announcement.signed.get_or_insert_with(sign).clone())
    }

    /// Announces the files that are due.
    pub(super) fn announce_due(
        &mut self,
        now: Time,
        unix_ms: u64,
        files: &LocalFiles,
        placement: &IndexPlacement,
        peers: &BTreeMap<NodeId, Peer>,
        out: &mut Vec<Effect>,
    ) {
        let mut batches: BTreeMap<NodeId, Vec<SignedHolding>> = BTreeMap::new();
        for _ in 0..FILES_A_TURN {
            let Some((at, file)) = self.due.first().copied().filter(|(at, _)| *at <= now) else {
                break;
            };
            self.due.remove(&(at, file));
            let offered = files.get(&file).is_some_and(LocalFile::is_offered);
            let signed = if offered { self.sign(&file, unix_ms, FRESH) } else { None };
            let Some(announcement) = self.files.get_mut(&file) else { continue };
            announcement.due = None;
            let Some(signed) = signed else { continue };
            let keepers: Vec<NodeId> = placement.keepers(&file).collect();
            announcement.told.retain(|node, _| keepers.contains(node));
            let mut next = now + REPEAT;
            for keeper in keepers {
                let again = announcement.told.get(&keeper).map(|(at, wait)| *at + *wait);
                if let Some(again) = again.filter(|again| *again > now) {
                    next = next.min(again);
                } else if peers.contains_key(&keeper) {
                    announcement.told.insert(keeper, (now, REPEAT));
                    batches.entry(keeper).or_default().push(signed.clone());
                } else if !self.unlinked.waits.contains_key(&keeper) {
                    // The file is announced to this keeper as soon as the link is up.
                    self.unlinked.insert(keeper, now, UNLINKED);
                }
            }
            announcement.due = Some(next);
            self.due.insert((next, file));
        }
        for (peer, holdings) in batches {
            let frame = PieceFrame::Announce(List::first_of(holdings));
            out.push(Effect::Send { peer, frame });
        }
    }

    /// Requests links to keepers to which files must be announced. If many files wait for the same keeper, its link is
    /// requested only once.
    pub(super) fn request_links(
        &mut self,
        now: Time,
        placement: &IndexPlacement,
        peers: &BTreeMap<NodeId, Peer>,
        out: &mut Vec<Effect>,
    ) {
        for _ in 0..NEEDS_MAX {
            let first = self.unlinked.due.first().copied();
            let Some((_, keeper)) = first.filter(|(at, _)| *at <= now) else { return };
            let wait = self.unlinked.waits.get(&keeper).map_or(UNLINKED, |(_, wait)| *wait);
            if peers.contains_key(&keeper) || !placement.is_member(&keeper) {
                self.unlinked.remove(&keeper);
            } else {
                self.unlinked.insert(keeper, now + wait, backoff::next(wait, UNLINKED_MAX));
                out.push(Effect::NeedLink { peer: keeper, addrs: Vec::new() });
            }
        }
    }

    /// Announces files to a peer whose link has come up, if the peer keeps the index of these files. Earlier
    /// announcements to this peer are repeated, because it may have restarted.
    pub(super) fn link_up(&mut self, now: Time, peer: &NodeId, placement: &IndexPlacement) {
        self.unlinked.remove(peer);
        let mut again: Vec<(FileId, Time)> = Vec::new();
        for (file, announcement) in &mut self.files {
            if announcement.due.is_some() && placement.keepers(file).any(|keeper| keeper == *peer) {
                let told = announcement.told.get_mut(peer).map(|(at, wait)| {
                    *wait = RELINKED;
                    *at + RELINKED
                });
                again.push((*file, told.unwrap_or(now).max(now + GATHER)));
            }
        }
        for (file, at) in again {
            self.announce_by(file, at);
        }
    }

    pub(super) fn next_wake(&self) -> Option<Time> {
        let file = self.due.first().map(|(at, _)| *at);
        let keeper = self.unlinked.due.first().map(|(at, _)| *at);
        file.into_iter().chain(keeper).min()
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::tests::{Plain, file, id, key, view};
    use super::*;
    use crate::Bitmap;

    #[test]
    fn a_file_is_announced_to_linked_keepers_and_links_to_the_others_are_requested() {
        let mut placement = IndexPlacement::new(id(0));
        placement.graph_changed(&view(0..3));
        let mut announcer = Announcer::new(Arc::new(Plain(key(0))));
        let (known, mut files) = (file(1, 2, Bitmap::all(2)), LocalFiles::default());
        let file = known.file;
        files.insert(file, LocalFile::new(known, None));
        placement.insert(file);
        announcer.insert(file);
        announcer.announce_soon(Time(0), file);
        let peers = BTreeMap::from([(id(1), Peer::new())]);
        let run = |announcer: &mut Announcer, now: Time| {
            let mut out = Vec::new();
            announcer.announce_due(now, 1_000_000, &files, &placement, &peers, &mut out);
            announcer.request_links(now, &placement, &peers, &mut out);
            out
        };
        assert!(run(&mut announcer, Time(0)).is_empty(), "others may come with it");
        let out = run(&mut announcer, Time(0) + GATHER);
        assert!(
            matches!(&out[..], [Effect::Send { peer, frame: PieceFrame::Announce(holdings) },
                Effect::NeedLink { peer: other, .. }]
                if (*peer, *other, holdings.len()) == (id(1), id(2), 1)),
            "{out:?}"
        );
        assert_eq!(announcer.next_wake(), Some(Time(0) + GATHER + UNLINKED));
    }
}
