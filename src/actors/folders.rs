//! The Folders actor: the actor around [`kith_folders`]. Its worker threads read and write the
//! folders.

mod browsing;
mod commands;
mod disk;
mod disk_backups;
mod disk_commands;
pub(super) mod events;
mod flushing;
mod hosting;
mod overlaps;
mod replica_jobs;
mod requests;
mod scans;
mod serving;
mod sharing;
mod staging;
mod write_ahead;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, fut};
use actix_rt::ArbiterHandle;
use kith_core::wire::Frame;
use kith_core::wiring::{self, Signal};
use kith_folders::browsing::DiskTask;
use kith_folders::event::{Effect, Event, FileState, RateLimits};
use kith_folders::frame::FolderFrame;
use kith_folders::layout::Part;
use kith_folders::replica::RecentObjects;
use kith_folders::replica::keys::SecretKey;
use kith_folders::{FolderId, Folders as FoldersCore};
use kith_mesh::NodeId;
use kith_mesh::peers::CloseReason;
use kith_mesh::view::View;
use kith_net::lanes::Flow;
use kith_net::replica::Throttle;
use kith_pieces::event as exchange;
use kith_pieces::frame::Reject;
use kith_settings::Settings;
use kith_store::folders::{FolderStore, OffersFile};
use kith_store::replicas::ReplicaStore;
use tokio::sync::watch;

use self::commands::{Caller, Reply};
use self::disk::Batch;
use self::events::Events;
use self::staging::{Answer, NewContent};
use self::write_ahead::WriteAhead;
use super::blocks::{Blocks, Key, MovesBlocks};
use super::core_actor::{CoreActor, Driver};
use super::cores::Cores;
use super::gathering::Gathering;
use super::worker::Workers;
use crate::alarms::Alarms;
use crate::hooks::Dispatcher;

/// What the Folders actor uses, and the actors that it informs. Each folder has its own lane in every pool of workers,
/// so that a disk that hangs stops no other folder.
pub struct Ports {
    /// Reads the parts that peers request, and writes the parts that arrive.
    pub quick: Workers<FolderStore>,
    /// Copies what large files have in common with files on this disk.
    pub copying: Workers<FolderStore>,
    /// Writes changes to the disk, one batch after the other.
    pub writer: Workers<FolderStore>,
    /// Scans changed paths, and reads histories.
    pub looks: Workers<FolderStore>,
    /// Scans whole folders, and tidies their histories.
    pub long: Workers<FolderStore>,
    /// Hashes large files.
    pub large: Workers<FolderStore>,
    pub offers: Workers<OffersFile>,
    /// Holds conversations with encrypted replicas.
    pub replica_jobs: Workers<FolderStore>,
    /// Holds those that fetch content, of which there can be many.
    pub replica_fetches: Workers<FolderStore>,
    /// This node's key.
    pub device: SecretKey,
    /// The encrypted replicas on this node.
    pub hosted: ReplicaStore,
    /// Reads and writes them.
    pub hosts: Workers<ReplicaStore>,
    /// The thread that copies the bytes of their conversations.
    pub net: ArbiterHandle,
    /// Shows their failures.
    pub alarms: Alarms,
    pub cores: Cores,
    /// The graph: which members are reachable, and their addresses for tickets.
    pub graph: watch::Receiver<Arc<View>>,
    /// Receives the events that hooks run on.
    pub hooks: Dispatcher,
}

pub type Folders = CoreActor<FoldersDriver>;

/// The state that this actor keeps beside its core.
pub struct FoldersDriver {
    ports: Ports,
    store: FolderStore,
    blocks: Blocks,
    gathering: Gathering<Answer>,
    /// The small files that are prepared after the current turn.
    preparing: Vec<NewContent>,
    /// Whether the settings limit the speed of transfers. If so, the Exchange must know what folders transfer.
    limited: bool,
    /// What the next batch writes.
    batches: BTreeMap<FolderId, Batch>,
    /// The folders for which a batch is being written.
    writing: BTreeSet<FolderId>,
    /// The number of the last row of any folder.
    last_row: u64,
    unsaved: BTreeMap<FolderId, WriteAhead>,
    /// Whether a timer will write rows again after the disk was full.
    saving_again: bool,
    /// When something in a folder changed last, in Unix milliseconds.
    changed_ms: BTreeMap<FolderId, u64>,
    /// Why the index of a folder cannot be read.
    unreadable: BTreeMap<FolderId, String>,
    /// The folders whose index is being read, each with the commands that wait for that.
    opening: BTreeMap<FolderId, Vec<Event>>,
    /// Who waits for the answer to each command of the core.
    replies: BTreeMap<u64, Reply>,
    /// Who waits for each change of the offers.
    sharers: BTreeMap<u64, Caller<()>>,
    /// What follows each errand of the core.
    sequels: BTreeMap<u64, browsing::Sequel>,
    last_job: u64,
    events: Events,
    /// The running conversations with replicas. Each ends when its sender is dropped.
    replica_jobs: BTreeMap<u64, watch::Sender<()>>,
    recent_objects: Arc<RecentObjects>,
    throttle: Arc<Throttle>,
    hosting: hosting::Hosting,
    disk_backups: disk_backups::DiskBackups,
}

impl FoldersDriver {
    pub fn new(ports: Ports, store: FolderStore, limits: &RateLimits) -> FoldersDriver {
        let cores = ports.cores.clone();
        let peer = ports.graph.borrow().me;
        let throttle = Throttle::new(move |given| {
            cores.tell([
                Signal::Exchange(exchange::Event::Elsewhere { peer, asked: 0, given }),
                Signal::Folders(Event::Elsewhere { peer, asked: 0, given }),
            ])
        });
        throttle.set(replica_rate(limits));
        FoldersDriver {
            ports,
            store,
            blocks: Blocks::default(),
            gathering: Gathering::default(),
            preparing: Vec::new(),
            limited: limits.any(),
            batches: BTreeMap::new(),
            writing: BTreeSet::new(),
            last_row: 0,
            unsaved: BTreeMap::new(),
            saving_again: false,
            changed_ms: BTreeMap::new(),
            unreadable: BTreeMap::new(),
            opening: BTreeMap::new(),
            replies: BTreeMap::new(),
            sharers: BTreeMap::new(),
            sequels: BTreeMap::new(),
            last_job: 0,
            events: Events::default(),
            replica_jobs: BTreeMap::new(),
            recent_objects: Arc::default(),
            throttle,
            hosting: hosting::Hosting::default(),
            disk_backups: disk_backups::DiskBackups::default(),
        }
    }
}

impl Folders {
    /// Hands the core the graph, now and after each change.
    fn follow_graph(&mut self, ctx: &mut Context<Self>) {
        let graph = self.ports.graph.borrow_and_update().clone();
        self.handle_event(Event::Graph(graph), ctx);
        self.tell_heirs();
        let mut graph = self.ports.graph.clone();
        let changed = async move { graph.changed().await };
        ctx.spawn(fut::wrap_future::<_, Self>(changed).map(|changed, actor, ctx| {
            // An error means that the daemon stops.
            if changed.is_ok() {
                actor.follow_graph(ctx);
            }
        }));
    }

    /// Reserves a buffer and sends the request.
    fn request(
        &mut self,
        (peer, request): Key,
        frame: FolderFrame,
        bytes: u32,
        ctx: &mut Context<Self>,
    ) {
        self.tell_exchange(peer, (bytes, 0));
        let sent = self.request_block((peer, request), bytes, &Frame::Folders(frame), ctx);
        if let Err(too_many) = sent {
            log::debug!(peer:%; "{} was not asked: {too_many}", peer.short());
            self.later(FoldersDriver::busy(peer, request), ctx);
        }
    }

    /// Reads a chunk and puts it into the peer's lane.
    fn read(
        &mut self,
        (peer, request): (NodeId, u64),
        parts: Arc<[(FileState, Part)]>,
        (flow, offset, bytes): (Flow, u32, u32),
        ctx: &mut Context<Self>,
    ) {
        self.tell_exchange(peer, (0, bytes));
        let Some((file, _)) = parts.first() else { return };
        let workers = self.ports.quick.lane(file.folder.0);
        let call = move |store: &FolderStore, buffer: &mut [u8]| store.read(&parts, offset, buffer);
        self.read_block((peer, request), (flow, offset, bytes), &workers, call, ctx);
    }

    /// Tells the Exchange what folders transfer, because both share the speed limits. If this event is lost, the limits
    /// are exceeded a little.
    fn tell_exchange(&self, peer: NodeId, (asked, given): (u32, u32)) {
        if self.limited {
            let elsewhere = exchange::Event::Elsewhere { peer, asked, given };
            self.ports.cores.tell([Signal::Exchange(elsewhere)]);
        }
    }
}

/// The lower of the two upload limits; 0 if there is none.
fn replica_rate(limits: &RateLimits) -> u64 {
    [limits.upload, limits.upload_per_peer].into_iter().filter(|rate| *rate > 0).min().unwrap_or(0)
}

impl MovesBlocks for FoldersDriver {
    const READ_TIMEOUT: Option<Duration> = Some(Duration::from_secs(10));

    fn blocks(&mut self) -> &mut Blocks {
        &mut self.blocks
    }

    fn received(peer: NodeId, request: u64) -> Event {
        Event::Received { peer, request }
    }

    fn read_failed(peer: NodeId, request: u64, why: Reject) -> Event {
        Event::ReadFailed { peer, request, why }
    }

    fn busy(peer: NodeId, request: u64) -> Event {
        Event::FromPeer { peer, frame: FolderFrame::Nope { request, why: Reject::Busy } }
    }
}

impl Driver for FoldersDriver {
    type Core = FoldersCore;
    /// While the mailbox is full, links are not read.
    const MAILBOX: usize = 256;

    fn started(actor: &mut Folders, ctx: &mut Context<Folders>) {
        actor.watch(ctx);
        actor.follow_graph(ctx);
        actor.load_offers(ctx);
        actor.tend_hosted(ctx);
        actor.tell_disks(ctx);
        for folder in actor.store.folders() {
            actor.open(folder.key.id(), ctx);
        }
    }

    fn configure(actor: &mut Folders, settings: &Settings, ctx: &mut Context<Folders>) {
        let limits = RateLimits::of(&settings.pieces.exchange);
        actor.limited = limits.any();
        actor.throttle.set(replica_rate(&limits));
        actor.handle_event(Event::Configure(limits), ctx);
    }

    fn observe(actor: &mut Folders, event: &Event, ctx: &mut Context<Folders>) {
        actor.close_commits();
        actor.observe(event, ctx);
    }

    fn receive(actor: &mut Folders, event: Event, ctx: &mut Context<Folders>) {
        if let Event::LinkUp { peer, .. } | Event::LinkDown { peer } = &event {
            actor.blocks.reading.forget(*peer);
            actor.hosting.heirs.remove(peer);
        }
        if let Event::Access(access) = &event {
            actor.hosting.access.send_replace(access.clone());
        }
        let is_access = matches!(event, Event::Access(_));
        let may_concern_heirs = is_access || matches!(event, Event::LinkUp { .. });
        actor.handle_event(event, ctx);
        if is_access {
            actor.disk_backups.has_access = true;
            actor.watch_disks(ctx);
        }
        if may_concern_heirs {
            actor.tell_heirs();
        }
    }

    fn perform(actor: &mut Folders, effect: Effect, ctx: &mut Context<Folders>) {
        match effect {
            Effect::Send { peer, frame } => actor.send(peer, frame, ctx),
            Effect::Ask { peer, request, frame, bytes } => {
                actor.request((peer, request), frame, bytes, ctx)
            }
            Effect::Drop { peer, request } => {
                actor.blocks.arrived.remove(&(peer, request));
                if let Some(link) = actor.links.get(&peer) {
                    link.requests.cancel(request);
                }
            }
            Effect::Read { peer, request, parts, offset, bytes, urgent } => {
                let flow = if urgent { Flow::UrgentFolders } else { Flow::Folders };
                actor.read((peer, request), parts, (flow, offset, bytes), ctx);
            }
            effect @ Effect::NeedLink { .. } => actor.ports.cores.tell(wiring::folders(effect)),
            Effect::CloseLink { peer } => {
                // A stream may have been opened since the peer released the link.
                let link = actor.links.get(&peer).filter(|link| link.lanes.streams().is_empty());
                if let Some(link) = link {
                    link.close(CloseReason::Surplus);
                }
            }
            Effect::Remember { folder, member, writes } => {
                let call = move |store: &FolderStore| store.remember_key(&folder, member, writes);
                actor.ports.writer.lane(folder.0).run(ctx, call, |_, saved, _| {
                    if let Err(error) = saved {
                        log::warn!("cannot save a folder member: {error}");
                    }
                });
            }
            Effect::ReplicaJob(job) => actor.plan_replica_job(*job, ctx),
            Effect::CancelReplicaJob(number) => drop(actor.replica_jobs.remove(&number)),
            Effect::LookForDisks => actor.plan_disk_watch(ctx),
            Effect::SaveShares(book) => actor.save_offers(book, ctx),
            Effect::Shared { job, result } => actor.shared(job, result),
            Effect::Scan { folder, scan, scope, paced, reads_attributes } => {
                actor.scan(folder, scan, scope, paced, reads_attributes, ctx)
            }
            Effect::RestoreAttributes { folder, job, to, dry_run, wanted } => {
                let call = move |store: &FolderStore| {
                    store.restore_attributes(&folder, to.as_deref(), dry_run, &wanted)
                };
                actor.ports.long.lane(folder.0).run(ctx, call, move |actor, report, ctx| {
                    actor.handle_event(Event::AttributesRestored { folder, job, report }, ctx)
                });
            }
            Effect::Reopen(folder) => actor.open(folder, ctx),
            Effect::Review { folder, removed } => actor.review(folder, removed, ctx),
            Effect::Tidy { folder, tidy } => actor.tidy(folder, tidy, ctx),
            Effect::Save { folder, path, update, at_ms } => {
                let number = actor.expect_row(folder, &path);
                actor.enqueue(folder, ctx, |batch| {
                    batch.open.rows.push((path, update, at_ms));
                    batch.open.last_row = Some(number);
                })
            }
            Effect::SaveState { folder, state } => {
                actor.enqueue(folder, ctx, |batch| batch.open.state = Some(state))
            }
            Effect::Apply(change) => {
                actor.expect_change(&change);
                actor.enqueue(change.folder, ctx, |batch| batch.changes.push(*change))
            }
            Effect::Prune { folder, directories } => {
                actor.enqueue(folder, ctx, |batch| batch.prune = directories)
            }
            Effect::FollowGitignore { folder, applies } => {
                actor.follow_gitignore(folder, applies, ctx)
            }
            Effect::Select { folder, rules } => actor.follow_renames(folder, rules, ctx),
            Effect::Trust { folder, epoch } => {
                actor.enqueue(folder, ctx, |batch| batch.trust = Some(epoch))
            }
            Effect::ReadHistory { folder, reader, path, cursor } => {
                actor.enqueue(folder, ctx, |batch| batch.pages.push((reader, path, cursor)))
            }
            Effect::Release { folder, path } => actor.store.release(&folder, &path),
            Effect::Answer { job, answer } => actor.answer(job, answer),
            Effect::Browsed { job, outcome } => {
                if let Some(sequel) = actor.sequels.remove(&job) {
                    sequel(actor, outcome, ctx);
                }
            }
            // A list need not wait for the folder's writes.
            Effect::AskDisk { folder, number, task: task @ DiskTask::List(_) } => {
                actor.run_disk_task(folder, (number, task), ctx)
            }
            Effect::AskDisk { folder, number, task } => {
                actor.enqueue(folder, ctx, |batch| batch.tasks.push((number, task)))
            }
            Effect::Decided { folder, path, cause } => {
                log::debug!(
                    "{}: {}",
                    actor.name_of(folder),
                    kith_text::escape_to(&format!("{path}: {cause}"), usize::MAX)
                )
            }
            Effect::Warn { folder, problem } => actor.warn(folder, &problem, ctx),
            Effect::Prepare { folder, path, content } => {
                actor.prepare(NewContent { folder, path, content }, ctx);
            }
            Effect::Store { folder, peer, request, bytes, parts } => {
                match actor.blocks.arrived.remove(&(peer.device(), request)) {
                    Some(buffer) => actor.store(Answer { folder, peer, parts, buffer }, ctx),
                    None => actor.later(Event::Freed { folder, bytes }, ctx),
                }
            }
        }
    }
}
