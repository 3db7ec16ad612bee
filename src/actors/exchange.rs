//! The Exchange: the actor around [`kith_pieces::exchange`]. Its worker threads write received
//! pieces, and read the pieces to send.

mod deliveries;
mod disk;
mod holding_area;
mod queue;
mod reading;
mod requests;
mod store_pieces;
mod view;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture, fut};
use kith_core::wire::Frame;
use kith_core::wiring::{self, Signal};
use kith_folders::event::{self as folders, RateLimits};
use kith_mesh::NodeId;
use kith_mesh::peers::{self, CloseReason};
use kith_mesh::view::View;
use kith_net::lanes::SendError;
use kith_pieces::FileId;
use kith_pieces::attributes::AttributesId;
use kith_pieces::deliveries::Deliveries;
use kith_pieces::event::{Effect, Event, TransferId};
use kith_pieces::exchange::Exchange as ExchangeCore;
use kith_pieces::frame::{PieceFrame, Reject};
use kith_pieces::ticket::Ticket;
use kith_settings::{DownloadDir, Settings};
use kith_store::pieces::{Download, DownloadTarget, PieceStore};
use kith_store::unix_ms;
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use self::deliveries::{DeliveryWork, recall_deliveries};
pub use self::disk::FileWorkers;
use self::disk::Progress;
use self::holding_area::Holder;
use self::store_pieces::ReceivedPiece;
use super::blocks::{Blocks, MovesBlocks};
use super::core_actor::{CoreActor, Driver};
use super::cores::Cores;
use super::gathering::Gathering;
use super::messages::PiecesView;
use super::notices::Notices;
use super::policy;
use crate::hooks::{self, Dispatcher, StopDelay};

/// Minimum interval between two updates of the view.
const SHOW_EVERY: Duration = Duration::from_millis(100);
/// How often the core is told the time of day.
const WALL_CLOCK_EVERY: Duration = Duration::from_secs(60);
/// How often the progress of open requests and running shares is checked.
const TICK: Duration = Duration::from_millis(250);

/// What the Exchange uses, and the actors that it informs.
pub struct Ports {
    pub files: FileWorkers,
    pub cores: Cores,
    /// Publishes files and transfers.
    pub view: watch::Sender<Arc<PiecesView>>,
    /// Receives the events that hooks run on.
    pub hooks: Dispatcher,
}

/// The store of files, and what the Exchange needs to know about this node. Calls that read the disk go through
/// [`FileWorkers`].
pub struct ExchangeSetup {
    /// The shared files and downloads.
    pub store: PieceStore,
    pub downloads: DownloadDir,
    pub me: NodeId,
}

/// A download that was requested with `get`.
struct Get {
    file: FileId,
    target: DownloadTarget,
    /// The final path, once it is known.
    path: PathBuf,
    since_ms: u64,
    /// Whether the data of an earlier run is being verified. If so, the manifest is on disk already.
    resuming: bool,
    /// The download in the store. Set once the target is prepared.
    download: Option<Arc<Download>>,
    /// The manifest, kept until the target is prepared. Preparing may need several tries, for example while the disk is
    /// full.
    manifest: Vec<u8>,
    /// The progress of verifying. Its flag `stop` is set once the download has ended.
    progress: Arc<Progress>,
    /// What was left out of the shared directory.
    left_out: Vec<String>,
    /// The dates, permissions and links that the ticket names.
    attributes: Option<AttributesId>,
    /// The sender of a private file.
    sender: Option<NodeId>,
    /// The ticket with which a restart begins the download again, until the target is prepared.
    queued: Option<Ticket>,
    /// Whether it goes to the holding area, which people do not see.
    is_hold: bool,
    /// Set from when the file is in its place until its event is queued.
    unreported: Option<StopDelay>,
}

/// A `share` that was requested.
struct Share {
    path: PathBuf,
    /// The recipient, if the file is sent.
    to: Option<NodeId>,
    since_ms: u64,
    progress: Arc<Progress>,
    left_out: Vec<String>,
    missed: u64,
    replaced: Vec<FileId>,
}

pub type Exchange = CoreActor<ExchangeDriver>;

/// The state that this actor keeps beside its core.
pub struct ExchangeDriver {
    ports: Ports,
    place: ExchangeSetup,
    blocks: Blocks,
    /// Whether the settings limit the speed of transfers. If so, the Folders actor must know what the Exchange
    /// transfers.
    limited: bool,
    gathering: Gathering<ReceivedPiece>,
    gets: BTreeMap<TransferId, Get>,
    saved_queue: queue::SavedQueue,
    /// Dropping one of these releases an answer that waits for the queue to be saved.
    queue_waiters: Vec<oneshot::Sender<()>>,
    shares: BTreeMap<TransferId, Share>,
    next_transfer: TransferId,
    graph: Option<Arc<View>>,
    showing: view::Showing,
    /// The known files as they were shown last.
    files: view::Files,
    ticking: bool,
    /// Whether a timer will close idle files.
    closing: bool,
    notices: Notices,
    deliveries: Deliveries,
    delivery_work: DeliveryWork,
    holder: Holder,
}

impl ExchangeDriver {
    pub fn new(ports: Ports, place: ExchangeSetup, settings: &Settings) -> ExchangeDriver {
        let store = &place.store;
        let (deliveries, delivery_work) = recall_deliveries(store);
        let mut holder = Holder::default();
        holder.configure(settings, store);
        ExchangeDriver {
            ports,
            place,
            blocks: Blocks::default(),
            limited: RateLimits::of(&settings.pieces.exchange).any(),
            gathering: Gathering::default(),
            gets: BTreeMap::new(),
            saved_queue: queue::SavedQueue::Unread,
            queue_waiters: Vec::new(),
            shares: BTreeMap::new(),
            next_transfer: 1,
            graph: None,
            showing: view::Showing::default(),
            files: view::Files::default(),
            ticking: false,
            closing: false,
            notices: Notices::default(),
            deliveries,
            delivery_work,
            holder,
        }
    }
}

impl Exchange {
    fn name_transfer(&mut self) -> TransferId {
        self.next_transfer += 1;
        self.next_transfer - 1
    }

    fn send(&mut self, peer: NodeId, frame: PieceFrame) {
        let Some(link) = self.links.get(&peer) else { return };
        let owed = frame.is_owed();
        let Err(error) = link.try_send(&Frame::Pieces(frame)) else { return };
        if owed && error == SendError::Full {
            return self.close(peer, "it sends requests without reading the responses".into());
        }
        log::debug!(peer:%; "a message about files to {} not sent: {error}", peer.short());
    }

    fn close(&mut self, peer: NodeId, why: String) {
        log::warn!(peer:%; "closing the link to {}: {why}", peer.short());
        if let Some(link) = self.links.get(&peer) {
            link.close(CloseReason::Protocol);
        }
        self.ports.cores.tell([Signal::Peers(peers::Event::Note { peer, text: why })]);
    }

    /// Reserves a buffer and sends the request.
    fn request(
        &mut self,
        peer: NodeId,
        request: u64,
        bytes: u32,
        ask: PieceFrame,
        ctx: &mut Context<Self>,
    ) {
        let sent = self.request_block((peer, request), bytes, &Frame::Pieces(ask), ctx);
        if let Err(too_many) = sent {
            return self.close(peer, too_many.to_string());
        }
        self.tick(ctx);
    }

    /// Tells the Folders actor what the Exchange transfers, because both share the speed limits. If this event is lost,
    /// the limits are exceeded a little.
    fn tell_folders(&self, peer: NodeId, (asked, given): (u32, u32)) {
        if self.limited {
            let elsewhere = folders::Event::Elsewhere { peer, asked, given };
            self.ports.cores.tell([Signal::Folders(elsewhere)]);
        }
    }

    /// Emits the event for a download that is verified and in its place.
    ///
    /// Hooks wait until the delivery is saved. Otherwise, a file that a hook has moved would be
    /// downloaded again after a crash.
    fn report_received(&mut self, transfer: TransferId, ctx: &mut Context<Self>) {
        let _delay = self.gets.get_mut(&transfer).and_then(|get| get.unreported.take());
        let mut rows = self.core.rows().into_iter().chain(self.core.local_rows(self.now()));
        let row = rows.find(|row| row.transfer == transfer);
        if let Some((get, row)) = self.gets.get(&transfer).filter(|get| !get.is_hold).zip(row) {
            let hooks = self.ports.hooks.clone();
            let sender = get.sender.map(|sender| hooks.node(sender));
            let event = hooks::Event::file_received(sender.as_ref(), &get.path, row.bytes);
            let saved = timeout(queue::LEFT_WITHIN, self.deliveries_saved());
            ctx.spawn(hooks.emit_after(event, saved).into_actor(self));
        }
    }

    /// Tells the core the time of day. The core's own time stands still while the machine sleeps.
    fn tell_time(&mut self, ctx: &mut Context<Self>) {
        self.handle_event(Event::WallClock(unix_ms()), ctx);
        self.follow_hold_plan(ctx);
        ctx.run_later(WALL_CLOCK_EVERY, Exchange::tell_time);
    }

    /// Checks the progress repeatedly, until nothing is under way.
    fn tick(&mut self, ctx: &mut Context<Self>) {
        if std::mem::replace(&mut self.ticking, true) {
            return;
        }
        self.close_idle(ctx);
        ctx.run_later(TICK, |exchange, ctx| {
            exchange.ticking = false;
            let mut open = false;
            for (peer, link) in exchange.links.clone() {
                for (request, bytes) in link.requests.progress() {
                    open = true;
                    exchange.handle_event(Event::Progress { peer, request, bytes }, ctx);
                }
            }
            let hashing = exchange.core.hashing();
            for transfer in &hashing {
                exchange.hashed_so_far(*transfer, ctx);
            }
            let resuming = exchange.gets.values().any(|get| get.resuming);
            if open || resuming || !hashing.is_empty() || !exchange.blocks.reading.is_empty() {
                exchange.show(ctx);
                exchange.tick(ctx);
            }
        });
    }
}

impl Driver for ExchangeDriver {
    type Core = ExchangeCore;
    /// While the mailbox is full, links are not read.
    const MAILBOX: usize = 256;

    fn started(actor: &mut Exchange, ctx: &mut Context<Exchange>) {
        actor.recall(ctx);
        actor.tell_time(ctx);
    }

    fn configure(actor: &mut Exchange, settings: &Settings, ctx: &mut Context<Exchange>) {
        actor.place.store.set_limits(policy::files(settings));
        actor.limited = RateLimits::of(&settings.pieces.exchange).any();
        actor.place.downloads.configure(settings);
        let store = actor.place.store.clone();
        actor.holder.configure(settings, &store);
        actor.show(ctx);
        actor.handle_event(Event::Configure(settings.pieces.exchange), ctx);
    }

    fn observe(_: &mut Exchange, event: &Event, ctx: &mut Context<Exchange>) {
        // Content that is on this machine already is copied instead of downloaded.
        if let Event::Finished { transfer } | Event::Copied { transfer, result: Ok(Some(_)) } =
            *event
        {
            // The size of a copy is known only after the core has handled the event.
            ctx.spawn(fut::ready(()).map(move |(), exchange: &mut Exchange, ctx| {
                exchange.report_received(transfer, ctx)
            }));
        }
    }

    fn receive(actor: &mut Exchange, event: Event, ctx: &mut Context<Exchange>) {
        match &event {
            Event::LinkUp { peer, .. } | Event::LinkDown { peer } => {
                actor.blocks.reading.forget(*peer);
            }
            Event::Graph(view) => actor.graph = Some(view.clone()),
            _ => {}
        }
        actor.observe_for_deliveries(&event, ctx);
        actor.handle_event(event, ctx);
    }

    fn perform(actor: &mut Exchange, effect: Effect, ctx: &mut Context<Exchange>) {
        match effect {
            Effect::Send { peer, frame } => actor.send(peer, frame),
            Effect::Ask { peer, request, file, part, bytes } => {
                actor.tell_folders(peer, (bytes, 0));
                let ask = PieceFrame::Ask { request, file, part, offset: 0, bytes };
                actor.request(peer, request, bytes, ask, ctx);
            }
            Effect::Drop { peer, request } => {
                actor.blocks.arrived.remove(&(peer, request));
                if let Some(link) = actor.links.get(&peer) {
                    link.requests.cancel(request);
                }
            }
            Effect::Hash { transfer } => actor.hash(transfer, ctx),
            Effect::Copy { transfer } => actor.copy(transfer, ctx),
            Effect::Prepare { transfer, peer, request } => {
                if let Some(manifest) = actor.blocks.arrived.remove(&(peer, request)) {
                    actor.prepare(transfer, manifest.to_vec(), ctx);
                }
            }
            Effect::PrepareAgain { transfer } => actor.prepare_again(transfer, ctx),
            Effect::Store { transfer, piece, peer, request } => {
                if let Some(bytes) = actor.blocks.arrived.remove(&(peer, request)) {
                    actor.store(transfer, piece, bytes, ctx);
                }
            }
            Effect::Commit { transfer } => actor.commit(transfer, ctx),
            Effect::Finish { transfer } => {
                actor.leave_queue(transfer, ctx, move |actor, ctx| actor.finish(transfer, ctx));
            }
            Effect::Read { peer, request, file, part, offset, bytes } => {
                actor.tell_folders(peer, (0, bytes));
                actor.read((peer, request), (file, part), (offset, bytes), ctx);
            }
            Effect::Unsend { peer, request } => {
                actor.blocks.reading.cancel(peer, request);
                if let Some(link) = actor.links.get(&peer) {
                    link.lanes.cancel(request);
                }
            }
            Effect::Rehash { file } => actor.rehash(file, ctx),
            Effect::Close { peer, why } => actor.close(peer, why),
            Effect::Changed => actor.show(ctx),
            Effect::Notice(text) => {
                let now = actor.now();
                actor.notices.tell(now, &text);
            }
            effect @ Effect::NeedLink { .. } => actor.ports.cores.tell(wiring::exchange(effect)),
        }
    }
}

impl MovesBlocks for ExchangeDriver {
    fn blocks(&mut self) -> &mut Blocks {
        &mut self.blocks
    }

    fn received(peer: NodeId, request: u64) -> Event {
        Event::Received { peer, request }
    }

    fn keeps(core: &ExchangeCore, peer: &NodeId, request: u64) -> bool {
        core.keeps(peer, request)
    }

    fn read_failed(peer: NodeId, request: u64, why: Reject) -> Event {
        Event::ReadFailed { peer, request, why }
    }

    fn busy(peer: NodeId, request: u64) -> Event {
        Event::FromPeer { peer, frame: PieceFrame::Nope { request, why: Reject::Busy } }
    }
}
