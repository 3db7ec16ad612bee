//! Open requests to other members for parts of files.
//!
//! Parts for one peer are collected into bundles, so that small files share a request and compress together. A bundle
//! is held back only while the peer is busy with earlier requests, and its size follows the speed of the link.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_base::backoff;
use kith_base::wire::bounded::{List, Text};
use kith_mesh::{NodeId, Time};
use kith_pieces::deadline::{PATIENCE, patience_for};

use super::event::{ContentPart, Effect};
use super::frame::{FolderFrame, NamedPart, PARTS_MAX};
use super::holder::Holder;
use super::key::FolderId;
use super::limit::Limit;

/// The bit that marks numbers of requests about folders. The exchange never sets this bit in the numbers of its
/// requests. Both kinds of requests share the buffers of a link.
pub const FOLDER_REQUEST: u64 = 1 << 63;
/// Maximum number of open requests to one peer.
const OPEN_MAX: usize = 64;
/// Once all open requests and all received parts that are not on the disk yet together have this many bytes, nothing
/// more is requested.
const BYTES_MAX: u64 = 32 << 20;
/// A folder may always have this many bytes, because the disks of other folders may hang.
const FOLDER_BYTES_MIN: u64 = 4 << 20;
/// Pause between a peer's answer that it is busy and the next request to it.
const PAUSE: Duration = Duration::from_secs(1);
/// Maximum cost of open requests to one peer, so that a peer that hangs leaves room for the others.
const PEER_BYTES_MAX: u64 = BYTES_MAX / 4;
/// Urgent parts may exceed the limits by this many requests and bytes.
const URGENT_ROOM: (usize, u64) = (16, 1 << 20);
/// Each timeout doubles the next deadline of a peer, at most this many times. So a very slow link still makes progress.
const DOUBLINGS_MAX: u32 = 5;
/// The size of bundles on a new or slow link. An interruption loses the bundles that are under way.
const BUNDLE_BYTES_MIN: u64 = 128 << 10;
/// Maximum cost of a request with several parts.
pub(super) const BUNDLE_BYTES_MAX: u64 = 512 << 10;
/// Bundles grow if an answer takes less than the first time, and shrink if it takes more than the second.
const ANSWER_TIMES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(2));
/// The window of a peer holds this many bundles.
const BUNDLES_OPEN: u64 = PEER_BYTES_MAX / BUNDLE_BYTES_MAX;
/// Maximum bytes of paths in one request. With the other fields, the request must fit into a frame.
const PATHS_BYTES_MAX: usize = 24 << 10;
/// How long a bundle that is not full waits for more parts.
const FILL_FOR: Duration = Duration::from_millis(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Manner {
    /// At once, and ahead of other parts.
    Urgent,
    /// In a request of its own, so that a refusal concerns only this part.
    Alone,
    Bundled,
}

/// The parts of one request, all of one folder.
#[derive(Debug, Default)]
pub(super) struct Request {
    /// The parts that are still wanted, each with its offset in the answer.
    pub parts: Vec<(u32, ContentPart)>,
    /// Whether several parts were requested.
    pub is_bundle: bool,
    /// Whether the part is for a reader, and not for the folder.
    is_read: bool,
    /// The length of the answer.
    pub bytes: u32,
    /// The sum of [`part_cost`](super::entry::Content::part_cost).
    cost: u64,
    path_bytes: usize,
}

fn cost(part: &ContentPart) -> u64 {
    part.content.part_cost(part.part).into()
}

impl Request {
    fn push(&mut self, part: ContentPart) {
        let offset = self.bytes;
        self.bytes += part.bytes();
        self.cost += cost(&part);
        self.path_bytes += part.path.len();
        self.is_bundle = !self.parts.is_empty();
        self.parts.push((offset, part));
    }

    fn has_room(&self, part: &ContentPart, bundle_bytes: u64) -> bool {
        self.parts.first().is_none_or(|(_, first)| {
            first.folder == part.folder
                && self.parts.len() < PARTS_MAX
                && self.cost + cost(part) <= bundle_bytes
                && self.path_bytes + part.path.len() <= PATHS_BYTES_MAX
        })
    }

    /// The parts that the folder waits for.
    pub fn into_parts(self) -> impl Iterator<Item = ContentPart> {
        self.parts.into_iter().map(|(_, part)| part).filter(move |_| !self.is_read)
    }

    fn named(&self) -> impl Iterator<Item = NamedPart> {
        self.parts.iter().map(|(_, one)| (Text::first_of(&one.path), one.content, one.part))
    }
}

/// What a folder must do about a request to one of its replicas.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ReplicaCall {
    Fetch { replica: NodeId, request: u64, folder: FolderId, parts: Vec<NamedPart> },
    Cancel { replica: NodeId, request: u64 },
}

/// Gives up a request.
fn cancel(holder: Holder, request: u64, calls: &mut Vec<ReplicaCall>, out: &mut Vec<Effect>) {
    match holder {
        Holder::Member(peer) => out.push(Effect::Drop { peer, request }),
        Holder::Replica(replica) => calls.push(ReplicaCall::Cancel { replica, request }),
    }
}

/// The open requests to a peer, and the end of its pause.
#[derive(Debug)]
struct Peer {
    open: BTreeMap<u64, Request>,
    /// The bundle that is being filled, and when it is sent at the latest.
    filling: Option<(Request, Time)>,
    /// The size of bundles.
    bundle_bytes: u64,
    paused_until: Time,
    /// When the open requests time out, unless an answer comes first.
    deadline: Time,
    /// Number of timeouts since the last answer that came promptly.
    timeouts: u32,
    /// When the wait for the next answer began.
    waiting_since: Time,
}

impl Default for Peer {
    fn default() -> Peer {
        Peer {
            open: BTreeMap::new(),
            filling: None,
            bundle_bytes: BUNDLE_BYTES_MIN,
            paused_until: Time(0),
            deadline: Time(0),
            timeouts: 0,
            waiting_since: Time(0),
        }
    }
}

impl Peer {
    fn restart_deadline(&mut self, now: Time, bytes: u32) {
        self.waiting_since = now;
        let patience = patience_for(u64::from(bytes));
        self.deadline = now + backoff::doubled(patience, self.timeouts.min(DOUBLINGS_MAX));
    }

    fn requests(&self) -> impl Iterator<Item = &Request> {
        self.open.values().chain(self.filling.iter().map(|(bundle, _)| bundle))
    }

    /// A peer that has timed out gets one request at a time, besides urgent ones.
    fn takes_more(&self, now: Time, manner: Manner) -> bool {
        let (requests, bytes) = if manner == Manner::Urgent { URGENT_ROOM } else { (0, 0) };
        let most = requests + if self.timeouts > 0 { 1 } else { OPEN_MAX };
        let window = match manner {
            Manner::Urgent => PEER_BYTES_MAX + bytes,
            Manner::Alone | Manner::Bundled => self.bundle_bytes * BUNDLES_OPEN,
        };
        // The bundle that is being filled does not count, so that the end of the window does not cut it short.
        let cost: u64 = self.open.values().map(|request| request.cost).sum();
        self.open.len() < most && cost < window && self.paused_until <= now
    }

    fn resize_bundles(&mut self, waited: Duration) {
        if waited < ANSWER_TIMES.0 {
            self.bundle_bytes = (self.bundle_bytes * 2).min(BUNDLE_BYTES_MAX);
        } else if waited > ANSWER_TIMES.1 {
            self.bundle_bytes = (self.bundle_bytes / 2).max(BUNDLE_BYTES_MIN);
        }
    }
}

#[derive(Debug)]
pub(super) struct Requests {
    /// Bytes a second that may be asked for.
    limit: Limit,
    next: u64,
    /// Bytes of all open requests, and of the bundles that are being filled.
    open: u64,
    /// Bytes of received parts that are not on the disk yet, for each folder that has any.
    received: BTreeMap<FolderId, u64>,
    /// The folder of the last requested part.
    last_folder: Option<FolderId>,
    peers: BTreeMap<Holder, Peer>,
    /// Emptied after each event.
    replica_calls: Vec<ReplicaCall>,
}

impl Requests {
    pub fn new(limit: u64) -> Requests {
        Requests {
            limit: Limit::new(limit),
            next: 0,
            open: 0,
            received: BTreeMap::new(),
            last_folder: None,
            peers: BTreeMap::new(),
            replica_calls: Vec::new(),
        }
    }

    pub fn configure(&mut self, now: Time, limit: u64) {
        self.limit.configure(now, limit);
    }

    /// The exchange has requested bytes. The limit here counts them, too.
    pub fn asked_elsewhere(&mut self, now: Time, bytes: u32) {
        self.limit.take(now, bytes, false);
    }

    /// The holder with the fewest open requests, among those with the fewest timeouts. None if none of those can take
    /// another request.
    pub fn least_busy(&self, holders: &[Holder], now: Time, manner: Manner) -> Option<Holder> {
        let idle = Peer::default();
        let peers = holders.iter().map(|id| (*id, self.peers.get(id).unwrap_or(&idle)));
        let fewest = peers.clone().map(|(_, peer)| peer.timeouts).min()?;
        let free =
            peers.filter(|(_, peer)| peer.timeouts == fewest && peer.takes_more(now, manner));
        free.min_by_key(|(_, peer)| peer.open.len()).map(|(id, _)| id)
    }

    /// Whether the last requests to each of these peers have timed out.
    pub fn are_silent(&self, peers: &[Holder]) -> bool {
        peers.iter().all(|id| self.peers.get(id).is_some_and(|peer| peer.timeouts > 0))
    }

    /// Whether a peer has open requests and has not timed out.
    pub fn is_delivering(&self, peer: &Holder) -> bool {
        self.peers.get(peer).is_some_and(|peer| !peer.open.is_empty() && peer.timeouts == 0)
    }

    /// Whether a folder may request nothing more in this manner now, from any peer.
    pub fn is_full(&self, folder: FolderId, now: Time, manner: Manner) -> bool {
        let is_urgent = manner == Manner::Urgent;
        let room = if is_urgent { URGENT_ROOM.1 } else { 0 };
        let own = self.open + self.received.get(&folder).unwrap_or(&0);
        let all = self.open + self.received.values().sum::<u64>();
        all >= BYTES_MAX + room && own >= FOLDER_BYTES_MIN + room
            || !self.limit.of(is_urgent).ready(now)
    }

    /// Puts sorted folders into the order in which they may request. They take turns, or the first would use up a limit.
    pub fn in_turn(&self, mut folders: Vec<FolderId>) -> Vec<FolderId> {
        let served = folders.partition_point(|folder| Some(*folder) <= self.last_folder);
        folders.rotate_left(served);
        folders
    }

    /// Requests a part. A bundled part may wait for [`Requests::flush`].
    pub fn add(
        &mut self,
        now: Time,
        id: Holder,
        mut part: ContentPart,
        manner: Manner,
        out: &mut Vec<Effect>,
    ) {
        let peer = self.peers.entry(id).or_default();
        if let Holder::Replica(_) = id {
            part.part = part.part.plain();
        }
        self.limit.take(now, part.bytes(), manner == Manner::Urgent);
        self.last_folder = Some(part.folder);
        self.open += u64::from(part.bytes());
        if manner != Manner::Bundled || peer.timeouts > 0 {
            let mut request = Request::default();
            request.push(part);
            return self.send(now, id, request, manner == Manner::Urgent, out);
        }
        let most = peer.bundle_bytes;
        let full = peer.filling.take_if(|(bundle, _)| !bundle.has_room(&part, most));
        peer.filling.get_or_insert_with(|| (Request::default(), now + FILL_FOR)).0.push(part);
        let filled = peer.filling.take_if(|(bundle, _)| bundle.cost >= most);
        for (bundle, _) in full.into_iter().chain(filled) {
            self.send(now, id, bundle, false, out);
        }
    }

    /// Requests a part for a reader. Returns the number of the request.
    pub fn add_read(
        &mut self,
        now: Time,
        holder: Holder,
        part: ContentPart,
        manner: Manner,
        out: &mut Vec<Effect>,
    ) -> u64 {
        debug_assert_ne!(manner, Manner::Bundled);
        self.add(now, holder, part, manner, out);
        let number = self.next | FOLDER_REQUEST;
        let request = self.peers.get_mut(&holder).and_then(|peer| peer.open.get_mut(&number));
        request.expect("it has just been sent").is_read = true;
        number
    }

    pub fn is_open(&self, peer: &Holder, number: u64) -> bool {
        self.peers.get(peer).is_some_and(|peer| peer.open.contains_key(&number))
    }

    /// Sends the bundles that have waited long enough, or whose peers have nothing else to do.
    pub fn flush(&mut self, now: Time, out: &mut Vec<Effect>) {
        let due = self.peers.iter_mut().filter_map(|(id, peer)| {
            let is_idle = peer.open.is_empty();
            Some((*id, peer.filling.take_if(|(_, until)| is_idle || *until <= now)?.0))
        });
        for (id, bundle) in Vec::from_iter(due) {
            self.send(now, id, bundle, false, out);
        }
    }

    fn send(&mut self, now: Time, id: Holder, open: Request, urgent: bool, out: &mut Vec<Effect>) {
        let Some(&(_, ContentPart { folder, .. })) = open.parts.first() else { return };
        self.next += 1;
        let request = self.next | FOLDER_REQUEST;
        match id {
            Holder::Member(peer) => {
                let parts = List::first_of(open.named());
                let frame = FolderFrame::Ask { request, folder, parts, urgent };
                out.push(Effect::Ask { peer, request, frame, bytes: open.bytes });
            }
            Holder::Replica(replica) => {
                let parts = open.named().collect();
                self.replica_calls.push(ReplicaCall::Fetch { replica, request, folder, parts });
            }
        }
        let peer = self.peers.entry(id).or_default();
        if peer.open.is_empty() {
            peer.restart_deadline(now, open.bytes);
        }
        peer.open.insert(request, open);
    }

    pub fn take_replica_calls(&mut self) -> Vec<ReplicaCall> {
        std::mem::take(&mut self.replica_calls)
    }

    /// Removes a request that has ended.
    pub fn take(&mut self, peer: &Holder, number: u64) -> Option<Request> {
        let request = self.peers.get_mut(peer)?.open.remove(&number)?;
        self.open -= u64::from(request.bytes);
        Some(request)
    }

    /// Removes a request whose answer has arrived. The answer counts until [`Requests::freed`].
    pub fn received(
        &mut self,
        peer: &Holder,
        number: u64,
        now: Time,
    ) -> Option<(FolderId, Request)> {
        let request = self.take(peer, number)?;
        let folder = request.parts.first()?.1.folder;
        *self.received.entry(folder).or_default() += u64::from(request.bytes);
        let peer = self.peers.get_mut(peer)?;
        let waited = now.since(peer.waiting_since);
        if waited < PATIENCE / 4 {
            peer.timeouts = 0;
        }
        peer.resize_bundles(waited);
        let longest = peer.open.values().map(|open| open.bytes).max();
        peer.restart_deadline(now, longest.unwrap_or(0));
        Some((folder, request))
    }

    /// Removes the requests to peers that have answered nothing before their deadline. Returns their parts.
    pub fn take_overdue(&mut self, now: Time, out: &mut Vec<Effect>) -> Vec<(Holder, ContentPart)> {
        let mut overdue = Vec::new();
        for (id, peer) in &mut self.peers {
            if !peer.open.is_empty() && peer.deadline <= now {
                peer.timeouts = peer.timeouts.saturating_add(1);
                peer.bundle_bytes = BUNDLE_BYTES_MIN;
                peer.open.keys().for_each(|n| cancel(*id, *n, &mut self.replica_calls, out));
                let unsent = peer.filling.take().map(|(bundle, _)| bundle);
                for request in std::mem::take(&mut peer.open).into_values().chain(unsent) {
                    self.open -= u64::from(request.bytes);
                    overdue.extend(request.into_parts().map(|part| (*id, part)));
                }
            }
        }
        overdue
    }

    /// The buffer of an answer is free again.
    pub fn freed(&mut self, folder: FolderId, bytes: u32) {
        let before = self.received.remove(&folder).unwrap_or(0);
        if before > u64::from(bytes) {
            self.received.insert(folder, before - u64::from(bytes));
        }
    }

    pub fn are_open(&self) -> bool {
        self.open > 0
    }

    /// Pauses requests to a busy peer.
    pub fn pause(&mut self, peer: &Holder, now: Time) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.paused_until = now + PAUSE;
        }
    }

    /// Removes all requests to a peer, because its link has ended. Returns their parts.
    pub fn take_all(&mut self, peer: &Holder) -> Vec<ContentPart> {
        let peer = self.peers.remove(peer).unwrap_or_default();
        self.open -= peer.requests().map(|request| u64::from(request.bytes)).sum::<u64>();
        let unsent = peer.filling.map(|(bundle, _)| bundle);
        peer.open.into_values().chain(unsent).flat_map(Request::into_parts).collect()
    }

    /// Ends the requests to a peer about one folder. Returns their parts.
    pub fn take_folder(
        &mut self,
        id: Holder,
        folder: FolderId,
        out: &mut Vec<Effect>,
    ) -> Vec<ContentPart> {
        let Some(peer) = self.peers.get_mut(&id) else { return Vec::new() };
        let is_about =
            |request: &Request| request.parts.iter().any(|(_, part)| part.folder == folder);
        let mut ended = Vec::from_iter(
            peer.filling.take_if(|(bundle, _)| is_about(bundle)).map(|(bundle, _)| bundle),
        );
        for (number, request) in std::mem::take(&mut peer.open) {
            if is_about(&request) {
                cancel(id, number, &mut self.replica_calls, out);
                ended.push(request);
            } else {
                peer.open.insert(number, request);
            }
        }
        self.open -= ended.iter().map(|request| u64::from(request.bytes)).sum::<u64>();
        ended.into_iter().flat_map(Request::into_parts).collect()
    }

    /// Gives up the parts of a file. A request ends when none of its parts is wanted.
    pub fn abandon(&mut self, folder: FolderId, path: &str, out: &mut Vec<Effect>) {
        let is_wanted = |part: &ContentPart| part.folder != folder || *part.path != *path;
        for (id, peer) in &mut self.peers {
            peer.open.retain(|number, request| {
                request.parts.retain(|(_, part)| request.is_read || is_wanted(part));
                if request.parts.is_empty() {
                    self.open -= u64::from(request.bytes);
                    cancel(*id, *number, &mut self.replica_calls, out);
                }
                !request.parts.is_empty()
            });
            if let Some((old, until)) = peer.filling.take() {
                self.open -= u64::from(old.bytes);
                let mut bundle = Request::default();
                old.into_parts().filter(is_wanted).for_each(|part| bundle.push(part));
                self.open += u64::from(bundle.bytes);
                peer.filling = (!bundle.parts.is_empty()).then_some((bundle, until));
            }
        }
    }

    /// When the next pause ends, a deadline passes, a bundle is due or the limit lets more pass, whichever is first.
    pub fn next_wake(&self, now: Time) -> Option<Time> {
        let pauses = self.peers.values().map(|peer| peer.paused_until);
        let deadlines =
            self.peers.values().filter(|peer| !peer.open.is_empty()).map(|peer| peer.deadline);
        let bundles = self.peers.values().filter_map(|peer| Some(peer.filling.as_ref()?.1));
        let limits = [false, true].map(|urgent| self.limit.of(urgent).next_at());
        let waits = pauses.chain(limits).filter(|until| *until > now);
        waits.chain(deadlines).chain(bundles).min()
    }
}

#[cfg(test)]
mod tests;
