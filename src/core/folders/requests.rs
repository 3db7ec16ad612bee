//! Open requests to other members for parts of files.

use std::collections::BTreeMap;
use std::time::Duration;

use super::entry::Content;
use super::index::FolderPath;
use super::key::FolderId;
use super::layout::Part;
use crate::mesh::{NodeId, Time};
use crate::pieces::deadline::{PATIENCE, patience_for};
use crate::pieces::rate_limit::ByteRateLimit;

/// The bit that marks numbers of requests about folders. The exchange never sets this bit in the numbers of its
/// requests. Both kinds of requests share the buffers of a link.
pub const FOLDER_REQUEST: u64 = 1 << 63;
/// Maximum number of open requests to one peer.
const OPEN_MAX: usize = 64;
/// Once all open requests and all received parts that are not on the disk yet together have this many bytes, nothing
/// more is requested.
const BYTES_MAX: u64 = 32 << 20;
/// Pause between a peer's answer that it is busy and the next request to it.
const PAUSE: Duration = Duration::from_secs(1);
/// Maximum bytes of open requests to one peer, so that a peer that hangs leaves room for the others.
const PEER_BYTES_MAX: u64 = BYTES_MAX / 4;
/// Each timeout doubles the next deadline of a peer, at most this many times. So a very slow link still makes progress.
const DOUBLINGS_MAX: u32 = 5;

/// A part that was asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Request {
    pub folder: FolderId,
    pub path: FolderPath,
    pub content: Content,
    pub part: Part,
    pub bytes: u32,
}

/// The open requests to a peer, and the end of its pause.
#[derive(Debug, Default)]
struct Peer {
    open: BTreeMap<u64, Request>,
    /// Bytes of the open requests.
    bytes: u64,
    paused_until: Time,
    /// When the open requests time out, unless an answer comes first.
    deadline: Time,
    /// Number of timeouts since the last answer that came promptly.
    timeouts: u32,
    /// When the wait for the next answer began.
    waiting_since: Time,
}

impl Peer {
    fn restart_deadline(&mut self, now: Time, bytes: u32) {
        self.waiting_since = now;
        self.deadline =
            now + patience_for(u64::from(bytes)) * (1 << self.timeouts.min(DOUBLINGS_MAX));
    }

    /// A peer that has timed out gets one request at a time.
    fn takes_more(&self, now: Time) -> bool {
        let most = if self.timeouts > 0 { 1 } else { OPEN_MAX };
        self.open.len() < most && self.bytes < PEER_BYTES_MAX && self.paused_until <= now
    }
}

/// All open requests.
#[derive(Debug)]
pub(super) struct Requests {
    /// Bytes a second that may be asked for.
    limit: ByteRateLimit,
    next: u64,
    /// Bytes of all open requests.
    open: u64,
    /// Bytes of received parts that are not on the disk yet.
    received: u64,
    peers: BTreeMap<NodeId, Peer>,
}

impl Requests {
    pub fn new(limit: u64) -> Requests {
        let limit = ByteRateLimit::new(limit);
        Requests { limit, next: 0, open: 0, received: 0, peers: BTreeMap::new() }
    }

    pub fn configure(&mut self, now: Time, limit: u64) {
        self.limit.configure(now, limit);
    }

    /// The exchange has requested bytes. The limit here counts them, too.
    pub fn asked_elsewhere(&mut self, now: Time, bytes: u32) {
        self.limit.take(now, u64::from(bytes));
    }

    /// The holder with the fewest open requests, among those with the fewest timeouts. None if none of those can take
    /// another request.
    pub fn least_busy(&self, holders: &[NodeId], now: Time) -> Option<NodeId> {
        let idle = Peer::default();
        let peers = holders.iter().map(|id| (*id, self.peers.get(id).unwrap_or(&idle)));
        let fewest = peers.clone().map(|(_, peer)| peer.timeouts).min()?;
        let free = peers.filter(|(_, peer)| peer.timeouts == fewest && peer.takes_more(now));
        free.min_by_key(|(_, peer)| peer.open.len()).map(|(id, _)| id)
    }

    /// Whether the last requests to each of these peers have timed out.
    pub fn are_silent(&self, peers: &[NodeId]) -> bool {
        peers.iter().all(|id| self.peers.get(id).is_some_and(|peer| peer.timeouts > 0))
    }

    /// Whether a peer has open requests and has not timed out.
    pub fn is_delivering(&self, peer: &NodeId) -> bool {
        self.peers.get(peer).is_some_and(|peer| !peer.open.is_empty() && peer.timeouts == 0)
    }

    /// Whether nothing more may be requested now, from any peer.
    pub fn is_full(&self, now: Time) -> bool {
        self.open + self.received >= BYTES_MAX || !self.limit.ready(now)
    }

    /// Notes a request and returns its number.
    pub fn add(&mut self, now: Time, peer: NodeId, request: Request) -> u64 {
        self.limit.take(now, u64::from(request.bytes));
        self.next += 1;
        self.open += u64::from(request.bytes);
        let number = self.next | FOLDER_REQUEST;
        let peer = self.peers.entry(peer).or_default();
        if peer.open.is_empty() {
            peer.restart_deadline(now, request.bytes);
        }
        peer.bytes += u64::from(request.bytes);
        peer.open.insert(number, request);
        number
    }

    /// Removes a request that has ended.
    pub fn take(&mut self, peer: &NodeId, number: u64) -> Option<Request> {
        let peer = self.peers.get_mut(peer)?;
        let request = peer.open.remove(&number)?;
        peer.bytes -= u64::from(request.bytes);
        self.open -= u64::from(request.bytes);
        Some(request)
    }

    /// Removes a request whose part has arrived. The part counts until [`Requests::freed`].
    pub fn received(&mut self, peer: &NodeId, number: u64, now: Time) -> Option<Request> {
        let request = self.take(peer, number)?;
        self.received += u64::from(request.bytes);
        let peer = self.peers.get_mut(peer)?;
        if now.since(peer.waiting_since) < PATIENCE / 4 {
            peer.timeouts = 0;
        }
        let longest = peer.open.values().map(|open| open.bytes).max();
        peer.restart_deadline(now, longest.unwrap_or(0));
        Some(request)
    }

    /// Removes the requests to peers that have answered nothing before their deadline.
    pub fn take_overdue(&mut self, now: Time) -> Vec<(NodeId, u64, Request)> {
        let mut overdue = Vec::new();
        for (id, peer) in &mut self.peers {
            if !peer.open.is_empty() && peer.deadline <= now {
                peer.timeouts = peer.timeouts.saturating_add(1);
                self.open -= std::mem::take(&mut peer.bytes);
                let open = std::mem::take(&mut peer.open);
                overdue.extend(open.into_iter().map(|(number, request)| (*id, number, request)));
            }
        }
        overdue
    }

    /// The buffer of a received part is free again.
    pub fn freed(&mut self, bytes: u32) {
        self.received = self.received.saturating_sub(u64::from(bytes));
    }

    /// Whether any request is open.
    pub fn are_open(&self) -> bool {
        self.open > 0
    }

    /// Pauses requests to a busy peer.
    pub fn pause(&mut self, peer: &NodeId, now: Time) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.paused_until = now + PAUSE;
        }
    }

    /// Removes all requests to a peer, because its link has ended.
    pub fn take_all(&mut self, peer: &NodeId) -> Vec<Request> {
        let peer = self.peers.remove(peer).unwrap_or_default();
        let open: Vec<Request> = peer.open.into_values().collect();
        self.open -= open.iter().map(|request| u64::from(request.bytes)).sum::<u64>();
        open
    }

    /// The requests about one file, or about a whole folder.
    pub fn of(&self, folder: FolderId, path: Option<&str>) -> Vec<(NodeId, u64)> {
        let about = |request: &Request| {
            request.folder == folder && path.is_none_or(|path| *request.path == *path)
        };
        let peers = self.peers.iter().flat_map(|(id, peer)| peer.open.iter().map(|one| (*id, one)));
        peers.filter(|(_, (_, request))| about(request)).map(|(id, (n, _))| (id, *n)).collect()
    }

    /// When the next pause ends, a deadline passes or the limit lets more pass, whichever is first.
    pub fn next_wake(&self, now: Time) -> Option<Time> {
        let pauses = self.peers.values().map(|peer| peer.paused_until);
        let deadlines =
            self.peers.values().filter(|peer| !peer.open.is_empty()).map(|peer| peer.deadline);
        pauses.chain([self.limit.next_at()]).filter(|until| *until > now).chain(deadlines).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_that_a_slow_disk_has_not_taken_yet_count_like_requested_ones() {
        let (mut requests, peer, now) = (Requests::new(0), NodeId([1; 32]), Time(0));
        let bytes = 16 << 20;
        let request = Request {
            folder: FolderId([0; 16]),
            path: "film".into(),
            content: Content { bytes: 1 << 40, hash: [0; 32] },
            part: super::Part::Piece(0),
            bytes,
        };
        let mut numbers = Vec::new();
        while !requests.is_full(now) {
            numbers.push(requests.add(now, peer, request.clone()));
        }
        assert_eq!(numbers.len(), 2);
        for number in numbers {
            assert!(requests.received(&peer, number, now).is_some());
        }
        assert!(!requests.are_open() && requests.is_full(now), "both wait for the disk");
        requests.freed(bytes);
        assert!(!requests.is_full(now));
    }

    #[test]
    fn a_hung_peer_leaves_room_for_others_and_loses_its_requests() {
        let (mut requests, hung, good) = (Requests::new(0), NodeId([1; 32]), NodeId([2; 32]));
        let request = Request {
            folder: FolderId([0; 16]),
            path: "film".into(),
            content: Content { bytes: 1 << 33, hash: [0; 32] },
            part: super::Part::Piece(0),
            bytes: 1 << 20,
        };
        while let Some(peer) = requests.least_busy(&[hung], Time(0)) {
            requests.add(Time(0), peer, request.clone());
        }
        assert!(!requests.is_full(Time(0)));
        let deadline = requests.next_wake(Time(0)).expect("a deadline");
        assert!(requests.take_overdue(Time(deadline.0 - 1)).is_empty());
        assert_eq!(requests.take_overdue(deadline).len(), 8);
        assert!(!requests.are_open());
        assert_eq!(requests.least_busy(&[hung, good], deadline), Some(good));
        assert_eq!(
            requests.least_busy(&[hung], deadline),
            Some(hung),
            "the only holder is tried again"
        );
    }
}
