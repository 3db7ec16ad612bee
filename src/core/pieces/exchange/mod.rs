//! The exchange core. It decides which pieces are requested from which peer, which peers are served, and which nodes
//! keep the index of which file.
//!
//! [`Exchange`] only routes each event to the parts that it concerns. After every event, downloads request pieces and
//! uploads read chunks until their limits are reached. While files are transferred, a tick every 100 ms does the work
//! that depends on time.

mod disk_retries;
mod downloads;
mod holdings;
mod index;
mod local_files;
mod local_transfers;
mod missing_files;
mod peer;
#[cfg(test)]
mod tests;
mod transfers;
mod uploads;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use disk_retries::DiskRetries;
use downloads::{DownloadCounters, Downloads};
use index::Index;
use kith_mesh::record::Crypto;
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::{Core, NodeId, Time};
use local_files::LocalFiles;
use local_transfers::LocalTransfers;
use missing_files::MissingFiles;
use peer::Peer;
use uploads::{UploadCounters, UploadRequest, Uploads};

use super::FileId;
use super::event::{Effect, Event, Policy};
use super::frame::{HeldPieces, PieceFrame, Reject};
use super::rows::{ReceiverRow, TransferPhase, TransferRow};

const TICK: Duration = Duration::from_millis(100);
/// Maximum number of links that the core uses. It ignores further links.
const LINKS_MAX: usize = 8_192;

/// This node, and when it started.
#[derive(Clone, Copy, Debug)]
pub struct LocalNode {
    pub me: NodeId,
    /// The wall clock when [`Time`] began, Unix milliseconds. [`Event::WallClock`] corrects it.
    pub start_ms: u64,
}

pub struct Exchange {
    me: NodeId,
    rng: SeededRng,
    /// The latest time that the core was given.
    now: Time,
    /// All linked peers.
    peers: BTreeMap<NodeId, Peer>,
    files: LocalFiles,
    /// Maximum number of files known here.
    files_max: usize,
    missing: MissingFiles,
    downloads: Downloads,
    disk_retries: DiskRetries,
    local: LocalTransfers,
    uploads: Uploads,
    index: Index,
    tick_at: Option<Time>,
    /// Whether the rows that people see have changed. [`Effect::Changed`] reports this with the next tick.
    changed: bool,
}

impl Exchange {
    pub fn new(
        home: LocalNode,
        policy: Policy,
        seed: u64,
        crypto: Arc<dyn Crypto + Send + Sync>,
    ) -> Exchange {
        Exchange {
            me: home.me,
            rng: SeededRng::new(seed),
            now: Time(0),
            peers: BTreeMap::new(),
            files: LocalFiles::default(),
            files_max: policy.files_max,
            missing: MissingFiles::default(),
            downloads: Downloads::new(&policy),
            disk_retries: DiskRetries::default(),
            local: LocalTransfers::default(),
            uploads: Uploads::new(&policy),
            index: Index::new(home, policy.index_max, crypto),
            tick_at: None,
            changed: false,
        }
    }

    /// Highest number of bytes that were in buffers at once: requested, or received and not yet written.
    pub fn buffered_peak(&self) -> u64 {
        self.downloads.buffered_peak()
    }

    /// Whether the buffer of a completely answered request is still needed: its piece waits for the disk.
    pub fn keeps(&self, peer: &NodeId, request: u64) -> bool {
        self.downloads.needs_buffer(peer, request)
    }

    /// Whether any request to a peer is open.
    pub fn is_requesting(&self) -> bool {
        self.downloads.is_requesting()
    }

    /// Downloads that run or wait, and the last 64 that ended, in the order of their numbers.
    pub fn rows(&self) -> Vec<TransferRow> {
        let mut rows = self.downloads.rows(self.now);
        // Holders give a replica no reason, so only the replica itself can tell its user.
        if self.files.access.is_replica(&self.me) {
            let seeks = |row: &&mut TransferRow| row.phase == TransferPhase::Seeking;
            for row in rows.iter_mut().filter(seeks).filter(|row| row.problem.is_empty()) {
                row.problem =
                    "this encrypted replica gets only files that are sent to it with --plain"
                        .into();
            }
        }
        rows
    }

    /// Peers that received parts of a file from this node, the fastest first. The rates fall as time passes, even
    /// without any event, so they depend on `now`.
    pub fn receivers(&self, now: Time, file: &FileId) -> Vec<ReceiverRow> {
        self.uploads.receivers(now, file)
    }

    /// Counters by name, in stable order. They begin with 0 at each start of the daemon.
    pub fn counters(&self) -> Vec<(&'static str, u64)> {
        counters(self.downloads.counts(), self.uploads.counts())
    }

    fn route(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        match event {
            Event::LinkUp { peer, rtt_us } => self.link_up(now, peer, rtt_us, out),
            Event::LinkDown { peer } => self.link_down(now, peer),
            Event::Measured { peer, rtt_us } => self.downloads.measured(&peer, rtt_us),
            Event::Graph(view) => self.index.graph_changed(&view),
            Event::Access(access) => self.files.access = access,
            Event::FromPeer { peer, frame } => self.handle_frame(now, peer, frame, out),
            Event::Received { peer, request } => {
                self.changed |= self.downloads.received(now, peer, request, out)
            }
            Event::Progress { peer, request, bytes } => {
                self.changed |= self.downloads.progress(now, &peer, request, bytes)
            }
            Event::Sent { peer, request, bytes } => {
                if let Some(file) = self.uploads.sent(now, peer, request, bytes, &mut self.rng) {
                    self.files.add_given(&file, bytes);
                    self.changed = true;
                }
            }
            Event::ReadFailed { peer, request, why } => {
                self.read_failed(now, peer, request, why, out)
            }
            Event::Serve(file) => self.serve(now, file, out),
            Event::Withdraw { file } => self.withdraw(now, &file, out),
            Event::Away { file, why } => self.away(now, file, &why, out),
            Event::Share { transfer, name } => self.share(now, transfer, name, out),
            Event::Shared { transfer, result } => self.shared(now, transfer, result, out),
            Event::Copy { transfer, file, name, hints } => {
                self.copy(now, transfer, (file, name), hints, out)
            }
            Event::Copied { transfer, result } => self.copied(now, transfer, result, out),
            Event::Hashing { transfer, done, total } => self.local.progress(transfer, done, total),
            Event::Get { transfer, file, hints } => self.get(now, transfer, file, hints, out),
            Event::Resume { transfer, file, sender } => {
                if self.downloads.resume(now, transfer, file, sender, out) {
                    self.start_waiting(now, out);
                }
            }
            Event::Stop { transfer } => {
                self.local.stop_waiting(now, |row| row.transfer == transfer);
                self.stop(now, transfer, out);
            }
            Event::Prepared { transfer, file } => {
                self.disk_retries.clear(transfer);
                self.prepared(now, transfer, file, out);
            }
            Event::Forged { transfer } => self.downloads.forged(now, transfer, out),
            Event::OtherAttributes { transfer } => self.downloads.other_attributes(transfer),
            Event::Refused { transfer, trouble } => self.refused(now, transfer, trouble, out),
            Event::Hindered { transfer, by, trouble } => {
                self.hindered(now, transfer, &by, trouble, out)
            }
            Event::Stored { transfer, piece, outcome } => {
                self.stored(now, transfer, piece, outcome, out)
            }
            Event::Committed { transfer } => {
                self.disk_retries.clear(transfer);
                self.downloads.committed(now, transfer, out);
            }
            Event::Finished { transfer } => self.finished(now, transfer, out),
            Event::Forget { file } => {
                self.local.stop_waiting(now, |row| row.file == Some(file));
                self.forget(now, &file, out);
            }
            Event::ClearEnded => {
                self.local.clear_ended();
                self.downloads.clear_ended();
                self.changed = true;
            }
            Event::Dismiss { transfer } => self.downloads.dismiss(transfer),
            Event::WallClock(unix_ms) => self.index.set_clock(now, unix_ms),
            Event::Elsewhere { peer, asked, given } => {
                self.downloads.asked_elsewhere(now, asked);
                self.uploads.given_elsewhere(now, &peer, given);
            }
            Event::Configure(policy) => {
                self.files_max = policy.files_max;
                self.index.configure(policy.index_max);
                self.downloads.configure(now, &policy);
                self.uploads.configure(now, &policy);
                self.start_waiting(now, out);
            }
        }
    }

    fn handle_frame(&mut self, now: Time, id: NodeId, frame: PieceFrame, out: &mut Vec<Effect>) {
        let cost = self.cost(&id, &frame);
        let Some(peer) = self.peers.get_mut(&id) else { return };
        match frame {
            // `Ask`, `Nope` and `Cancel` need no budget: the connection hands over the next frame only after this frame
            // was handled.
            PieceFrame::Ask { request, file, part, offset, bytes } => {
                let refusal = match self.files.get_for(&id, &file) {
                    Some(local) => local.refusal(part, offset, bytes),
                    None => Some(Reject::Absent),
                };
                let request = UploadRequest::new(now, request, (file, part), (offset, bytes));
                self.uploads.request(id, request, refusal, &mut self.rng, out);
            }
            PieceFrame::Nope { request, why } => {
                self.downloads.rejected(now, id, request, why, &mut self.rng)
            }
            PieceFrame::Cancel { request } => {
                self.uploads.end(id, request, Reject::Cancelled, out);
                self.uploads.assign_slots(now, &mut self.rng);
            }
            // These are for `pieces::deliveries`.
            PieceFrame::Offers(_) | PieceFrame::Receipts(_) | PieceFrame::Holds(_) => {}
            // The other frames cause more work, so each peer has a budget for them. A frame beyond the budget is
            // dropped. The peer will repeat it.
            _ if !peer.frames.take(now, cost) => {}
            PieceFrame::Have { file, manifest_bytes, held, wants } => {
                self.have(now, id, file, (manifest_bytes, held, wants), out)
            }
            PieceFrame::More { file, pieces } => self.downloads.holds_more(id, &file, &pieces),
            PieceFrame::Announce(holdings) => {
                self.index.announced(now, id, holdings.into_vec(), peer)
            }
            PieceFrame::Seek { file } => {
                let local = self.files.get(&file);
                let frame = self.index.answer(now, id, file, local, &mut self.rng);
                out.push(Effect::Send { peer: id, frame });
            }
            PieceFrame::Peer { file, holdings } => self.named(now, id, file, holdings.into_vec()),
        }
    }

    /// The cost of a frame in the budget of its peer. Sets of pieces cost most, because the core counts the pieces of
    /// the old and of the new set.
    fn cost(&self, peer: &NodeId, frame: &PieceFrame) -> u32 {
        let cost = match frame {
            PieceFrame::Have { file, held, .. } => {
                let bits = if let HeldPieces::Some(bits) = held { bits.len() } else { 0 };
                bits / 64 + self.downloads.claim_len(peer, file) / 64
            }
            PieceFrame::More { pieces, .. } => pieces.len() / 256,
            PieceFrame::Seek { .. } => 4,
            _ => 0,
        };
        1 + u32::try_from(cost).expect("frames are short")
    }

    fn link_up(&mut self, now: Time, peer: NodeId, rtt_us: u32, out: &mut Vec<Effect>) {
        if peer == self.me {
            return;
        }
        self.link_down(now, peer);
        if self.peers.len() < LINKS_MAX {
            self.peers.insert(peer, Peer::new());
            self.uploads.link_up(peer);
            for (file, is_keeper) in self.downloads.link_up(peer, rtt_us) {
                self.tell(now, peer, &file, out);
                if is_keeper {
                    out.push(Effect::Send { peer, frame: PieceFrame::Seek { file } });
                }
            }
            self.index.link_up(now, &peer);
        }
    }

    fn link_down(&mut self, now: Time, id: NodeId) {
        let Some(peer) = self.peers.remove(&id) else { return };
        if !peer.whole().is_empty() {
            self.files.holders_changed();
        }
        self.downloads.link_down(now, &id);
        self.uploads.link_down(&id);
        self.uploads.assign_slots(now, &mut self.rng);
        self.changed = true;
    }

    /// Runs after every event: requests pieces, reads chunks, and starts or stops the tick.
    fn settle(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.local.start_copies(&self.downloads, out);
        self.downloads.request(now, &mut self.rng, out);
        self.uploads.read(now, out);
        if self.downloads.is_busy() || !self.uploads.is_empty() || self.files.has_news() {
            self.tick_at.get_or_insert(now + TICK);
        } else {
            self.tick_at = None;
            self.tell_changed(out);
        }
    }

    fn tick(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.tick_at = Some(now + TICK);
        self.downloads.reassign(now, out);
        self.downloads.hurry_starving(now);
        self.tell_news(out);
        self.uploads.tick(now, &mut self.rng, out);
        self.tell_changed(out);
    }

    fn tell_changed(&mut self, out: &mut Vec<Effect>) {
        if std::mem::take(&mut self.changed) {
            out.push(Effect::Changed);
        }
    }
}

impl Core for Exchange {
    type Event = Event;
    type Effect = Effect;

    fn handle(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        self.now = self.now.max(now);
        self.route(now, event, out);
        self.settle(now, out);
    }

    fn next_wake(&self) -> Option<Time> {
        let uploads = self.uploads.next_wake().map(|at| at.max(self.now));
        (self.tick_at.into_iter())
            .chain(self.downloads.next_wake(self.now))
            .chain(self.disk_retries.next_wake())
            .chain(uploads)
            .chain(self.missing.next_wake())
            .chain(self.index.next_wake(self.now))
            .min()
    }

    fn wake(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.now = self.now.max(now);
        if self.tick_at.is_some_and(|at| at <= now) {
            self.tick(now, out);
        }
        self.wake_downloads(now, out);
        self.disk_retries.wake(now, &self.downloads, out);
        for found in self.index.update(now) {
            self.holder_found(now, found, out);
        }
        self.index.announce(now, &self.files, &self.peers, out);
        self.check_missing(now, out);
        self.settle(now, out);
    }
}

fn counters(downloads: &DownloadCounters, uploads: &UploadCounters) -> Vec<(&'static str, u64)> {
    vec![
        ("bytes_received", downloads.bytes_received),
        ("bytes_given", uploads.bytes_given),
        ("pieces_verified", downloads.pieces_verified),
        ("pieces_wrong", downloads.pieces_wrong),
        ("pieces_not_stored", downloads.pieces_not_stored),
        ("asks_refused", uploads.refused),
        ("gets_done", downloads.done),
        ("gets_stopped", downloads.stopped),
        ("gets_failed", downloads.failed),
    ]
}

pub fn counted() -> Vec<&'static str> {
    let counters = counters(&DownloadCounters::default(), &UploadCounters::default());
    counters.into_iter().map(|(name, _)| name).collect()
}
