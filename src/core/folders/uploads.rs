//! Answers the requests of other members for parts of files.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

use super::event::{Effect, FileState, Limits};
use super::frame::FolderFrame;
use super::key::FolderId;
use super::layout::Part;
use crate::mesh::{NodeId, Time};
use crate::pieces::frame::Reject;
use crate::pieces::rate_limit::ByteRateLimit;
use crate::wire::CHUNK_BYTES;

/// Maximum number of waiting requests from one peer. A correct peer has fewer.
const WAITING_MAX: usize = 256;
/// Maximum number of requests from one peer that are answered at the same time, one chunk each.
const READING_MAX: usize = 8;
/// Once this many bytes are being read for a peer or wait in its lane, nothing more is read for this peer.
const AHEAD_BYTES: u32 = 512 << 10;

/// A request of a peer.
#[derive(Debug)]
struct Upload {
    file: FileState,
    part: Part,
    offset: u32,
    bytes: u32,
    /// Bytes of the chunk that is being read or waits in the lane; 0 if there is none.
    chunk: u32,
}

#[derive(Debug)]
struct Peer {
    waiting: VecDeque<(u64, Upload)>,
    reading: BTreeMap<u64, Upload>,
    limit: ByteRateLimit,
}

/// The requests of all peers.
#[derive(Debug)]
pub(super) struct Uploads {
    peers: BTreeMap<NodeId, Peer>,
    /// The limit for all peers together.
    limit: ByteRateLimit,
    per_peer: u64,
    /// The peer for which the last chunk was read.
    last: Option<NodeId>,
}

impl Uploads {
    pub fn new(limits: &Limits) -> Uploads {
        let limit = ByteRateLimit::new(limits.upload);
        Uploads { peers: BTreeMap::new(), limit, per_peer: limits.upload_per_peer, last: None }
    }

    pub fn configure(&mut self, now: Time, limits: &Limits) {
        self.per_peer = limits.upload_per_peer;
        self.limit.configure(now, limits.upload);
        self.peers.values_mut().for_each(|peer| peer.limit.configure(now, limits.upload_per_peer));
    }

    /// The exchange has sent bytes to a peer. The limits here count them, too.
    pub fn given_elsewhere(&mut self, now: Time, peer: &NodeId, bytes: u32) {
        self.limit.take(now, u64::from(bytes));
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.limit.take(now, u64::from(bytes));
        }
    }

    /// A peer asks for a part, which has `bytes` bytes.
    pub fn add(
        &mut self,
        id: NodeId,
        request: u64,
        (file, part, bytes): (FileState, Part, u32),
        out: &mut Vec<Effect>,
    ) {
        let limit = ByteRateLimit::new(self.per_peer);
        let new = || Peer { waiting: VecDeque::new(), reading: BTreeMap::new(), limit };
        let peer = self.peers.entry(id).or_insert_with(new);
        if peer.waiting.len() >= WAITING_MAX {
            return out.push(nope(id, request, Reject::Busy));
        }
        peer.waiting.push_back((request, Upload { file, part, offset: 0, bytes, chunk: 0 }));
    }

    /// A chunk has been written to the peer's link.
    pub fn sent(&mut self, id: &NodeId, request: u64, bytes: u32) {
        let Some(peer) = self.peers.get_mut(id) else { return };
        let Some(upload) = peer.reading.get_mut(&request) else { return };
        upload.offset = upload.offset.saturating_add(bytes);
        upload.chunk = 0;
        if upload.offset >= upload.bytes {
            peer.reading.remove(&request);
        }
    }

    /// Ends a request early, because its file could not be read. Returns the file.
    pub fn fail(
        &mut self,
        id: NodeId,
        request: u64,
        why: Reject,
        out: &mut Vec<Effect>,
    ) -> Option<FileState> {
        let upload = self.peers.get_mut(&id)?.reading.remove(&request)?;
        out.push(nope(id, request, why));
        Some(upload.file)
    }

    /// Forgets all requests of a peer, because its link has ended.
    pub fn forget(&mut self, id: &NodeId) {
        self.peers.remove(id);
    }

    /// Ends a peer's requests about one folder. If it asks again, its access is checked again.
    pub fn cancel(&mut self, id: NodeId, folder: &FolderId, out: &mut Vec<Effect>) {
        let Some(peer) = self.peers.get_mut(&id) else { return };
        let mut keep = |request: u64, upload: &Upload| {
            // No block may follow a refusal. A request with a chunk on its way times out instead.
            if upload.file.folder == *folder && upload.chunk == 0 {
                out.push(nope(id, request, Reject::Busy));
            }
            upload.file.folder != *folder
        };
        peer.waiting.retain(|(request, upload)| keep(*request, upload));
        peer.reading.retain(|request, upload| keep(*request, upload));
    }

    /// Reads as much as lanes and limits allow.
    pub fn read(&mut self, now: Time, out: &mut Vec<Effect>) {
        while self.limit.ready(now)
            && let Some(id) = self.next_peer(now)
            && let Some(peer) = self.peers.get_mut(&id)
            && let Some(request) = peer.next(now)
            && let Some(upload) = peer.reading.get_mut(&request)
        {
            let portion = peer.limit.portion(self.limit.portion(CHUNK_BYTES));
            let bytes = portion.min(upload.bytes - upload.offset);
            upload.chunk = bytes;
            peer.limit.take(now, u64::from(bytes));
            self.limit.take(now, u64::from(bytes));
            let (file, part, offset) = (upload.file.clone(), upload.part, upload.offset);
            out.push(Effect::Read { peer: id, request, file, part, offset, bytes });
            self.last = Some(id);
        }
    }

    /// The peer that gets the next chunk. Peers take turns. Otherwise, one of them could use up the limit for all.
    fn next_peer(&self, now: Time) -> Option<NodeId> {
        let ready = |(_, peer): &(&NodeId, &Peer)| peer.has_work() && peer.limit.ready(now);
        let after = self.last.map_or(Bound::Unbounded, Bound::Excluded);
        let next = self.peers.range((after, Bound::Unbounded)).find(ready);
        next.or_else(|| self.peers.iter().find(ready)).map(|(id, _)| *id)
    }

    /// When a limit lets the next chunk pass.
    pub fn next_wake(&self) -> Option<Time> {
        let waits = |peer: &&Peer| peer.has_work();
        let next = self.peers.values().filter(waits).map(|peer| peer.limit.next_at()).min()?;
        Some(next.max(self.limit.next_at()))
    }
}

impl Peer {
    /// Whether a chunk could be read if the limits allowed it.
    fn has_work(&self) -> bool {
        let ahead: u32 = self.reading.values().map(|upload| upload.chunk).sum();
        let begun = self.reading.values().any(|upload| upload.chunk == 0);
        let can_begin = self.reading.len() < READING_MAX && !self.waiting.is_empty();
        ahead < AHEAD_BYTES && (begun || can_begin)
    }

    /// The request whose next chunk is read now. Requests that have begun come first.
    fn next(&mut self, now: Time) -> Option<u64> {
        if !self.has_work() || !self.limit.ready(now) {
            return None;
        }
        let begun = self.reading.iter().find(|(_, upload)| upload.chunk == 0);
        if let Some((request, _)) = begun {
            return Some(*request);
        }
        let (request, upload) = self.waiting.pop_front()?;
        self.reading.insert(request, upload);
        Some(request)
    }
}

/// Refuses a request.
pub(super) fn nope(peer: NodeId, request: u64, why: Reject) -> Effect {
    Effect::Send { peer, frame: FolderFrame::Nope { request, why } }
}

#[cfg(test)]
mod tests {
    use super::super::entry::Content;
    use super::*;

    #[test]
    fn the_limit_holds_for_all_peers_together_and_counts_what_the_exchange_gives() {
        let rate = 1 << 20;
        let mut uploads = Uploads::new(&Limits { upload: rate, ..Limits::default() });
        let content = Content { bytes: 1 << 30, hash: [0; 32] };
        let path = "a".into();
        let file = FileState { folder: FolderId([0; 16]), path, content, stamp: None };
        let (mut out, mut given) = (Vec::new(), BTreeMap::new());
        for (peer, request) in [(1, 1), (1, 2), (2, 1)] {
            let part = (file.clone(), Part::Piece(0), 100 << 20);
            uploads.add(NodeId([peer; 32]), request, part, &mut out);
        }
        for ms in 0..10_000 {
            let now = Time::from_ms(ms);
            uploads.read(now, &mut out);
            for effect in out.drain(..) {
                let Effect::Read { peer, request, bytes, .. } = effect else {
                    panic!("{effect:?}")
                };
                uploads.sent(&peer, request, bytes);
                *given.entry(peer).or_insert(0) += u64::from(bytes);
            }
            assert!(uploads.next_wake().is_some());
            if ms % 1_000 == 0 {
                uploads.given_elsewhere(now, &NodeId([3; 32]), 1 << 19);
            }
        }
        let half = 5 * rate;
        let [one, two] = given.into_values().collect::<Vec<u64>>()[..] else { panic!("two peers") };
        assert!(one + two > half - rate && one + two < half + rate, "{one} + {two}");
        assert!(one.abs_diff(two) <= u64::from(CHUNK_BYTES), "peers take turns: {one}, {two}");
    }
}
