//! All downloads: which of them run, which peers they can use, and when they end.

mod disk_queue;
mod download;
mod holder_search;
mod links;
mod picker;
mod rate_meter;
mod reassign;
mod requests;
mod rows;
mod storing;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use disk_queue::DiskQueue;
use download::{Download, ManifestProgress, PieceClaim};
use holder_search::SearchRound;
use kith_mesh::{NodeId, Time};
use links::Links;
use rate_meter::RateMeter;
pub use storing::Stored;

use super::peer::Peer;
use crate::FileId;
use crate::event::{Effect, Policy, TransferId};
#[cfg(test)]
use crate::frame::FilePart;
use crate::frame::HeldPieces;
use crate::rate_limit::ByteRateLimit;
use crate::rows::{TransferPhase, TransferRow};
use crate::ticket::Hints;

/// Maximum number of downloads that run or wait.
const DOWNLOADS_MAX: usize = 1024;
/// Maximum number of ended downloads that are still shown.
const ENDED_MAX: usize = 64;
/// A download without any progress gives up its turn after this time if other downloads wait.
const HOPE: Duration = Duration::from_secs(60);
/// The same if none of its holders is linked, while a waiting download has a linked holder and has not stalled.
const HOPE_WITHOUT_LINK: Duration = Duration::from_secs(4);
/// A download with this many sources has enough. If it loses a source and has fewer left, it searches for more within
/// [`SOON`].
const FEW: usize = 4;
const SOON: Duration = Duration::from_secs(1);

/// Counters since the daemon started.
#[derive(Debug, Default)]
pub(super) struct DownloadCounters {
    pub(super) bytes_received: u64,
    pub(super) pieces_verified: u64,
    pub(super) pieces_wrong: u64,
    pub(super) pieces_not_stored: u64,
    pub(super) done: u64,
    pub(super) stopped: u64,
    pub(super) failed: u64,
}

/// All downloads, the links they use, and what they share: buffers, limits and the disk.
#[derive(Debug)]
pub(super) struct Downloads {
    /// Downloads that run or wait.
    running: BTreeMap<TransferId, Download>,
    by_file: BTreeMap<FileId, TransferId>,
    ended: VecDeque<TransferRow>,
    links: Links,
    disk: DiskQueue,
    /// The limit for requested bytes.
    limit: ByteRateLimit,
    /// Measures how fast all peers together deliver.
    meter: RateMeter,
    /// Counts rounds of requests, so that each round begins with another download and another peer.
    turn: usize,
    /// Highest number of bytes that were in buffers at once.
    buffered_peak: u64,
    buffer_bytes_max: u64,
    running_max: usize,
    /// The waiting download for which another has just given up its turn.
    successor: Option<TransferId>,
    counts: DownloadCounters,
}

impl Downloads {
    pub(super) fn new(policy: &Policy) -> Downloads {
        Downloads {
            running: BTreeMap::new(),
            by_file: BTreeMap::new(),
            ended: VecDeque::new(),
            links: Links::default(),
            disk: DiskQueue::default(),
            limit: ByteRateLimit::new(policy.download_bytes_per_second),
            meter: RateMeter::default(),
            turn: 0,
            buffered_peak: 0,
            buffer_bytes_max: policy.buffer_bytes_max,
            running_max: policy.transfers_max,
            successor: None,
            counts: DownloadCounters::default(),
        }
    }

    pub(super) fn configure(&mut self, now: Time, policy: &Policy) {
        self.limit.configure(now, policy.download_bytes_per_second);
        self.buffer_bytes_max = policy.buffer_bytes_max;
        self.running_max = policy.transfers_max;
    }

    /// Counts bytes that folders have requested, because the limit applies to them, too.
    pub(super) fn asked_elsewhere(&mut self, now: Time, bytes: u32) {
        self.limit.take(now, u64::from(bytes));
    }

    /// The file of a download that runs or waits.
    pub(super) fn file_of(&self, transfer: TransferId) -> Option<FileId> {
        self.running.get(&transfer).map(|download| download.file)
    }

    pub(super) fn id_of(&self, file: &FileId) -> Option<TransferId> {
        self.by_file.get(file).copied()
    }

    fn of(&self, file: &FileId) -> Option<&Download> {
        self.running.get(self.by_file.get(file)?)
    }

    fn of_mut(&mut self, file: &FileId) -> Option<&mut Download> {
        self.running.get_mut(self.by_file.get(file)?)
    }

    /// Whether all pieces of a download are stored and the disk puts the file into its place.
    pub(super) fn is_finishing(&self, transfer: TransferId) -> bool {
        self.running.get(&transfer).is_some_and(|d| d.phase == TransferPhase::Finishing)
    }

    /// The effect that repeats the disk operation for which a download waits.
    pub(super) fn disk_operation(&self, transfer: TransferId) -> Option<Effect> {
        let download = self.running.get(&transfer)?;
        Some(match download.phase {
            TransferPhase::Finishing => Effect::Finish { transfer },
            _ if download.disk.committing => Effect::Commit { transfer },
            _ => Effect::PrepareAgain { transfer },
        })
    }

    /// Whether peers are asked which pieces of a file they hold.
    pub(super) fn wants(&self, file: &FileId) -> bool {
        self.of(file).is_some_and(Download::is_wanted)
    }

    /// Whether a peer may learn that a file is downloaded here.
    pub(super) fn may_ask(&self, peer: &NodeId, file: &FileId) -> bool {
        self.of(file).is_some_and(|download| download.search.may_ask(peer))
    }

    /// Whether this peer is asked which pieces of a file it holds.
    pub(super) fn wants_from(&self, peer: &NodeId, file: &FileId) -> bool {
        self.wants(file) && self.may_ask(peer, file)
    }

    /// Bytes in buffers: requested, or received and not yet written.
    fn buffered(&self) -> u64 {
        self.links.requested() + self.disk.bytes()
    }

    pub(super) fn is_requesting(&self) -> bool {
        self.links.requested() > 0
    }

    pub(super) fn buffered_peak(&self) -> u64 {
        self.buffered_peak
    }

    pub(super) fn counts(&self) -> &DownloadCounters {
        &self.counts
    }

    /// Whether the buffer of a completely answered request is still needed.
    pub(super) fn needs_buffer(&self, peer: &NodeId, request: u64) -> bool {
        self.disk.needs(peer, request)
    }

    /// Whether the tick has anything to do for downloads.
    pub(super) fn is_busy(&self) -> bool {
        self.buffered() > 0 || self.running.values().any(|d| d.is_busy() || d.may_go_on())
    }

    /// Adds a link. Returns the files to ask the peer about, and for each file whether the peer keeps its index.
    pub(super) fn link_up(&mut self, peer: NodeId, rtt_us: u32) -> Vec<(FileId, bool)> {
        self.links.insert(peer, rtt_us);
        let wanted = self.running.values_mut().filter(|download| download.is_wanted());
        let asked = wanted.filter_map(|download| {
            let asks = download.search.link_up(peer);
            asks.then(|| (download.file, download.search.is_keeper(&peer)))
        });
        asked.collect()
    }

    pub(super) fn measured(&mut self, peer: &NodeId, rtt_us: u32) {
        if let Some(link) = self.links.get_mut(peer) {
            link.rtt_us = rtt_us;
        }
    }

    /// Notes how many bytes of the answer to a request have arrived so far. Returns whether the request is open.
    pub(super) fn progress(&mut self, now: Time, peer: &NodeId, number: u64, bytes: u32) -> bool {
        let Some((transfer, new)) = self.links.progress(now, peer, number, bytes) else {
            return false;
        };
        if new > 0
            && let Some(download) = self.running.get_mut(&transfer)
        {
            download.traffic.arrived(now, new);
        }
        true
    }

    /// Removes a link. Pieces that were requested over it are free again.
    pub(super) fn link_down(&mut self, now: Time, peer: &NodeId) {
        for (number, request) in self.links.remove(peer) {
            self.unanswered(*peer, number, &request);
        }
        let transfers: Vec<TransferId> = self.running.keys().copied().collect();
        for transfer in transfers {
            self.source_gone(now, transfer, peer);
        }
    }

    /// Removes a source of a download.
    fn source_gone(&mut self, now: Time, transfer: TransferId, peer: &NodeId) {
        if let Some(download) = self.running.get_mut(&transfer) {
            let was_source = download.remove_source(peer);
            download.search.remove_other(peer);
            if was_source && download.sources.len() < FEW {
                download.search.hurry(now + SOON);
            }
        }
    }

    /// Sets which pieces of a file a peer claims to hold.
    pub(super) fn claimed(
        &mut self,
        peer: NodeId,
        file: &FileId,
        manifest_bytes: u32,
        held: HeldPieces,
    ) {
        if let Some(download) = self.of_mut(file).filter(|download| download.takes_claims_of(&peer))
        {
            download.set_claim(peer, manifest_bytes, PieceClaim::new(held));
        }
    }

    /// Adds pieces of a file that a peer claims to hold.
    pub(super) fn holds_more(&mut self, peer: NodeId, file: &FileId, pieces: &[u32]) {
        if self.links.get(&peer).is_some()
            && let Some(download) =
                self.of_mut(file).filter(|download| download.takes_claims_of(&peer))
        {
            download.holds_more(peer, pieces);
        }
    }

    /// Length of the bitmap in a peer's claim, bytes; 0 if the claim has no bitmap.
    pub(super) fn claim_len(&self, peer: &NodeId, file: &FileId) -> usize {
        match self.of(file).and_then(|d| d.sources.get(peer)).map(|source| &source.claim) {
            Some(PieceClaim::Some(set)) => set.as_bytes().len(),
            _ => 0,
        }
    }

    /// Whether to add a holder that `keeper` names. The holder must be new, and `keeper` must keep the index of the
    /// file.
    pub(super) fn needs_holder(&self, file: &FileId, holder: &NodeId, keeper: &NodeId) -> bool {
        self.of(file).is_some_and(|download| {
            let known = download.search.is_holder(holder) || download.sources.contains_key(holder);
            download.search.is_keeper(keeper) && !known
        })
    }

    /// Adds a holder that `keeper` named. Returns whether it was added.
    pub(super) fn add_holder(&mut self, file: &FileId, holder: NodeId, keeper: NodeId) -> bool {
        self.of_mut(file).is_some_and(|download| download.search.add_holder(holder, keeper))
    }

    /// Brings the next search round forward to `at` if it is planned for later.
    pub(super) fn hurry_search(&mut self, file: &FileId, at: Time) {
        if let Some(download) = self.of_mut(file) {
            download.search.hurry(at);
        }
    }

    /// Brings the next search round forward for downloads that starve: no linked peer holds any part that they need.
    pub(super) fn hurry_starving(&mut self, now: Time) {
        for download in self.running.values_mut().filter(|download| download.is_starving()) {
            download.search.hurry_starving(now);
        }
    }

    /// Begins a round of the search for holders. `keepers`: the nodes that keep the index of the file. `linked`: all
    /// linked peers in random order.
    pub(super) fn next_round(
        &mut self,
        now: Time,
        file: &FileId,
        keepers: Vec<NodeId>,
        linked: Vec<NodeId>,
        peers: &BTreeMap<NodeId, Peer>,
    ) -> SearchRound {
        let Some(download) = self.of_mut(file) else { return SearchRound::default() };
        download.search.set_keepers(keepers, peers);
        download.next_round(now, linked, peers)
    }

    /// Begins a download. Returns true if it waits for its turn, and false if it has failed.
    pub(super) fn get(
        &mut self,
        now: Time,
        transfer: TransferId,
        file: FileId,
        hints: Hints,
        out: &mut Vec<Effect>,
    ) -> bool {
        self.begin(now, transfer, Download::new(file, hints, now), out)
    }

    /// Continues a download of an earlier run. Its manifest is not requested, because the disk has it.
    pub(super) fn resume(
        &mut self,
        now: Time,
        transfer: TransferId,
        file: FileId,
        sender: Option<NodeId>,
        out: &mut Vec<Effect>,
    ) -> bool {
        let mut download = Download::new(file, Hints { sender, ..Hints::default() }, now);
        download.manifest = ManifestProgress::Preparing;
        self.begin(now, transfer, download, out)
    }

    fn begin(
        &mut self,
        now: Time,
        transfer: TransferId,
        mut download: Download,
        out: &mut Vec<Effect>,
    ) -> bool {
        if self.running.contains_key(&transfer) {
            return false;
        }
        let refusal = match self.id_of(&download.file) {
            Some(other) => Some(format!("transfer {other} is already downloading this file")),
            None => (self.running.len() >= DOWNLOADS_MAX)
                .then(|| format!("{DOWNLOADS_MAX} downloads are already running or queued")),
        };
        out.push(Effect::Changed);
        if let Some(refusal) = refusal {
            download.problem = refusal;
            download.phase = TransferPhase::Failed;
            self.show_ended(now, transfer, &download);
            return false;
        }
        self.by_file.insert(download.file, transfer);
        self.running.insert(transfer, download);
        true
    }

    /// Starts the successor, or else the download that has waited longest, if one more may run.
    pub(super) fn start_next(&mut self, now: Time) -> Option<TransferId> {
        // Downloads that wait for room on a disk do not count as running, because other downloads may write to another
        // disk.
        let waits = |d: &&Download| matches!(d.phase, TransferPhase::Waiting | TransferPhase::Full);
        let running = self.running.values().filter(|download| !waits(download)).count();
        if running >= self.running_max.max(1) {
            return None;
        }
        let waiting = self.running.iter_mut().filter(|(_, d)| d.phase == TransferPhase::Waiting);
        let first = self.successor.take();
        let (transfer, download) =
            waiting.min_by_key(|(t, d)| (Some(**t) != first, d.turn_at, **t))?;
        download.turn_at = now;
        download.phase = match download.content {
            Some(_) => TransferPhase::Fetching,
            None => TransferPhase::Seeking,
        };
        download.search.restart();
        Some(*transfer)
    }

    /// Moves a download to the end of the queue if it has made no progress for [`HOPE`] and other downloads wait. It
    /// must give way even if peers claim to hold its missing pieces. Returns whether the download gave up its turn.
    pub(super) fn give_up_turn(
        &mut self,
        now: Time,
        transfer: TransferId,
        out: &mut Vec<Effect>,
    ) -> bool {
        let others_wait = self.running.values().any(|d| d.phase == TransferPhase::Waiting);
        let incoming = self.received_of_requests(transfer) > 0;
        let Some(download) = self.running.get(&transfer) else { return false };
        let seeks = matches!(download.phase, TransferPhase::Seeking | TransferPhase::Fetching);
        let storing = download.disk.committing
            || download.content.as_ref().is_some_and(|content| !content.received.is_empty());
        let quiet = now.since(download.turn_at.max(download.traffic.heard_at));
        let linked = |d: &Download| {
            !d.sources.is_empty()
                || d.search.ticket_holders().any(|id| self.links.get(&id).is_some())
        };
        let has_link = linked(download);
        let waiting = self.running.iter().filter(|(_, d)| d.phase == TransferPhase::Waiting);
        let ready = waiting.filter(|(_, d)| !has_link && !d.stalled && linked(d));
        let ready = ready.min_by_key(|(_, d)| d.turn_at);
        let hope = if ready.is_some() { HOPE_WITHOUT_LINK } else { HOPE };
        if !others_wait || !seeks || incoming || storing || quiet < hope {
            return false;
        }
        self.successor = ready.map(|(transfer, _)| *transfer);
        self.take_back_all(transfer, None, out);
        if let Some(download) = self.running.get_mut(&transfer) {
            download.phase = TransferPhase::Waiting;
            download.turn_at = now;
            download.stalled = has_link;
            download.search.stop();
        }
        true
    }

    /// The downloads that [`Downloads::wake`] must handle at this time.
    pub(super) fn due(&self, now: Time) -> Vec<TransferId> {
        let due = self.running.iter().filter(|(_, d)| d.next_wake().is_some_and(|at| at <= now));
        due.map(|(transfer, _)| *transfer).collect()
    }

    /// Commits, finishes or retries a download if that is due. Returns whether its next search round is due as well.
    pub(super) fn wake(&mut self, now: Time, transfer: TransferId, out: &mut Vec<Effect>) -> bool {
        self.commit_or_finish(now, transfer, out);
        self.retry(now, transfer, out);
        let Some(download) = self.running.get_mut(&transfer) else { return false };
        // A commit may be due while another one runs. Its time is removed here, and `committed` sets a new one.
        download.disk.commit_at = download.disk.commit_at.filter(|at| *at > now);
        let due = download.search.next_at().is_some_and(|at| at <= now);
        if due {
            download.search.stop();
        }
        due
    }

    pub(super) fn next_wake(&self, now: Time) -> Option<Time> {
        let downloads = self.running.values().filter_map(Download::next_wake);
        downloads.chain(self.next_request_at(now)).min()
    }

    /// Ends a download. Its stored pieces stay on disk. Returns the file.
    pub(super) fn end(
        &mut self,
        now: Time,
        transfer: TransferId,
        phase: TransferPhase,
        problem: String,
        out: &mut Vec<Effect>,
    ) -> Option<FileId> {
        let disk = &mut self.running.get_mut(&transfer)?.disk;
        if phase != TransferPhase::Done && disk.uncommitted > 0 && !disk.committing {
            disk.commit(transfer, out);
        }
        self.take_back_all(transfer, None, out);
        self.disk.forget_writes(transfer);
        let mut download = self.running.remove(&transfer)?;
        self.by_file.remove(&download.file);
        download.phase = phase;
        download.problem = problem;
        self.show_ended(now, transfer, &download);
        Some(download.file)
    }

    fn show_ended(&mut self, now: Time, transfer: TransferId, download: &Download) {
        match download.phase {
            TransferPhase::Done => self.counts.done += 1,
            TransferPhase::Stopped => self.counts.stopped += 1,
            _ => self.counts.failed += 1,
        }
        if self.ended.len() >= ENDED_MAX {
            self.ended.pop_front();
        }
        let row = self.row(now, transfer, download);
        self.ended.push_back(row);
    }

    /// Removes the ended downloads from the rows.
    pub fn clear_ended(&mut self) {
        self.ended.clear();
    }

    /// Removes one of them.
    pub fn dismiss(&mut self, transfer: TransferId) {
        self.ended.retain(|row| row.transfer != transfer);
    }

    #[cfg(test)]
    pub(super) fn check(&self) {
        self.links.check();
        self.disk.check();
        assert!(self.ended.len() <= ENDED_MAX);
        assert_eq!(self.by_file.len(), self.running.len());
        for download in self.running.values() {
            download.check(&self.links);
        }
    }

    /// The open requests to a peer: number, part, length and received bytes.
    #[cfg(test)]
    pub(super) fn requests_to(&self, peer: &NodeId) -> Vec<(u64, FilePart, u32, u32)> {
        let requests = self.links.get(peer).into_iter().flat_map(|link| &link.requests);
        requests.map(|(number, r)| (*number, r.part, r.bytes, r.received)).collect()
    }

    /// The strikes of a peer, and how many pieces of 1 MiB may be requested from it.
    #[cfg(test)]
    pub(super) fn strikes(&self, peer: &NodeId) -> (u8, usize) {
        let link = self.links.get(peer).expect("linked");
        (link.strikes, link.window(1 << 20))
    }

    #[cfg(test)]
    pub(super) fn sources(&self, transfer: TransferId) -> usize {
        self.running[&transfer].sources.len()
    }

    #[cfg(test)]
    pub(super) fn holders(&self, transfer: TransferId) -> usize {
        self.running[&transfer].search.holders()
    }

    #[cfg(test)]
    pub(super) fn next_round_at(&self, transfer: TransferId) -> Option<Time> {
        self.running[&transfer].search.next_at()
    }

    #[cfg(test)]
    pub(super) fn claims(&self, transfer: TransferId, peer: &NodeId, piece: u32) -> bool {
        let source = self.running[&transfer].sources.get(peer);
        source.is_some_and(|source| source.claim.holds(piece))
    }

    #[cfg(test)]
    pub(super) fn is_idle(&self) -> bool {
        self.buffered() == 0
    }
}
