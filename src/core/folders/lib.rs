//! Synced folders.
//!
//! PURE: nothing here opens a socket, reads a clock, touches a disk or draws randomness of its own.
//! `tests/folders_sim` runs many of these cores on disks in memory. ARCHITECTURE.md lists the
//! invariants.
//!
//! Read in this order: `version` and [`entry`] (which state of a file is newer), [`index`] (what a
//! member has), [`frame`] (what members send each other), [`event`] (events and effects of the
//! core), `folder` (the decisions). [`anchors`], [`filter`] and [`retention`] are decisions that
//! the store calls directly, while it reads the disk.
#![forbid(unsafe_code)]

pub mod anchors;
mod area;
pub mod attributes;
pub mod browsing;
mod burst;
pub mod cause;
mod conflict;
mod contact;
pub mod copies;
pub mod delta;
pub mod entry;
pub mod event;
pub mod explanation;
mod farewells;
pub mod filter;
mod folder;
pub mod frame;
pub mod git;
pub mod history;
mod holder;
pub mod index;
mod key;
pub mod layout;
mod limit;
mod link_budget;
mod member;
mod outbox;
mod pacing;
pub mod packed;
pub mod problem;
pub mod removal;
pub mod replica;
mod requests;
pub mod restore;
pub mod retention;
pub mod safety;
pub mod scan;
mod schedule;
mod setbacks;
pub mod sharing;
pub mod sqlite;
pub mod stall;
pub mod state;
pub mod status;
pub mod switches;
pub mod ticket;
mod transfers;
mod uploads;
mod version;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kith_base::wire::bounded::Text;
use kith_mesh::access::{Access, FolderRole};
use kith_mesh::record::LABEL_BYTES_MAX;
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::view::View;
use kith_mesh::{Calendar, ClockReading, Core, NodeId, Time};
use kith_pieces::frame::Reject;

use self::browsing::{Browsing, DiskResult};
pub use self::conflict::{conflict_path, is_conflict, original_of, winner_of};
use self::contact::{Sighting, Urgency};
use self::event::{ContentPart, Effect, Event, OpenFolder, RateLimits, Reader};
use self::explanation::{Explanation, OnDisk};
use self::farewells::Farewells;
pub use self::filter::OWN_DIRECTORY;
pub use self::folder::{CONFLICT_COPIES_MAX, PATHS_MAX, SMALL_BYTES, TOMBSTONES_MAX, WANTS_MAX};
use self::folder::{Folder, Miss, Turn};
use self::frame::{Absence, FolderFrame};
use self::history::HistoryPage;
pub use self::holder::Holder;
use self::index::Index;
pub use self::key::{FolderId, FolderKey};
use self::link_budget::LinkBudget;
use self::replica::disk::{DiskHint, Disks};
use self::replica::inheritance::{Inheritance, InheritedReplica};
pub use self::requests::FOLDER_REQUEST;
use self::requests::Requests;
use self::restore::FolderRefusal;
use self::sharing::{ShareRow, ShareState};
use self::sharing::{Sharing, Surroundings};
pub use self::status::FolderRow;
use self::uploads::Uploads;
pub use self::version::{Author, Version};

/// Maximum number of pages of history that are being read for one peer.
const PAGES_MAX: usize = 8;
pub const FOLDERS_MAX: usize = 256;

/// The nodes to which this one has a link.
type Peers = BTreeSet<NodeId>;

#[derive(Clone, Debug)]
pub struct LocalNode {
    pub me: NodeId,
    /// The name of this node. If a file that this node changed loses a conflict, the node's name becomes part of the
    /// file's new name.
    pub label: Text<LABEL_BYTES_MAX>,
    /// The wall clock at [`Time`] 0, in Unix milliseconds.
    pub start_ms: u64,
    /// A random number that differs in each run.
    pub seed: u64,
}

/// The core: all folders of this node.
#[derive(Debug)]
pub struct Folders {
    home: LocalNode,
    calendar: Calendar,
    now: Time,
    rng: SeededRng,
    /// Signs this node's changes. It is replaced whenever the node may have forgotten changes that it has made.
    author: Author,
    peers: Peers,
    /// The peers whose link no relay carries.
    direct: BTreeSet<NodeId>,
    graph: Arc<View>,
    access: Arc<Access>,
    links: LinkBudget,
    farewells: Farewells,
    sharing: Sharing,
    browsing: Browsing,
    /// What each replica has said that it stores for the predecessors of this node.
    inheritances: BTreeMap<NodeId, Inheritance>,
    /// The disks of each folder, whether or not it is open.
    disks: BTreeMap<FolderId, Disks>,
    folders: BTreeMap<FolderId, Folder>,
    requests: Requests,
    uploads: Uploads,
    /// The last number that a scan or a query has got.
    numbers: u64,
    /// Number of folders that are sending entries.
    sending: usize,
    /// How many pages of history are being read for each peer.
    pages: BTreeMap<NodeId, usize>,
}

/// What offers and browsing may read. Unlike a method, this leaves them free to be borrowed for a change.
macro_rules! surroundings {
    ($core:expr) => {
        Surroundings {
            me: $core.home.me,
            now: $core.now,
            folders: &$core.folders,
            access: &$core.access,
            peers: &$core.peers,
            graph: &$core.graph,
        }
    };
}

impl Folders {
    /// A core without folders and links.
    pub fn new(home: LocalNode, limits: RateLimits) -> Folders {
        Folders {
            calendar: Calendar::new(home.start_ms),
            rng: SeededRng::new(home.seed),
            author: Author::new(&home.me, home.seed),
            home,
            now: Time(0),
            peers: Peers::new(),
            direct: BTreeSet::new(),
            graph: Arc::new(View::nothing()),
            access: Arc::default(),
            links: LinkBudget::default(),
            farewells: Farewells::default(),
            sharing: Sharing::default(),
            browsing: Browsing::default(),
            inheritances: BTreeMap::new(),
            disks: BTreeMap::new(),
            folders: BTreeMap::new(),
            requests: Requests::new(limits.download),
            uploads: Uploads::new(&limits),
            numbers: 0,
            sending: 0,
            pages: BTreeMap::new(),
        }
    }

    /// The status of each folder.
    pub fn rows(&self, now: Time) -> Vec<FolderRow> {
        self.folders
            .values()
            .map(|folder| folder.status().row(now, self.calendar.unix_ms(now)))
            .collect()
    }

    /// Why a path is synced or is not; none if its folder is not open.
    pub fn explain(
        &self,
        folder: &FolderId,
        path: &str,
        disk: &OnDisk,
        now: Time,
    ) -> Option<Explanation> {
        Some(self.folders.get(folder)?.status().explain(
            path,
            disk,
            now,
            self.calendar.unix_ms(now),
        ))
    }

    /// The folders with files that have changed recently, and whose next version may wait.
    pub fn paced(&self) -> Vec<FolderId> {
        self.folders.iter().filter(|(_, folder)| folder.is_pacing()).map(|(id, _)| *id).collect()
    }

    /// Whether parts of files are requested.
    pub fn is_requesting(&self) -> bool {
        self.requests.are_open()
    }

    /// Members that are online and may change a folder.
    pub fn writers(&self, folder: &FolderId) -> Vec<NodeId> {
        let folder = self.folders.get(folder).into_iter();
        let writers = folder
            .flat_map(|folder| folder.status().online().filter(|id| folder.view().may_write(id)));
        writers.collect()
    }

    /// The most that a node may do in a folder. The node may be this one.
    pub fn role(&self, folder: &FolderId, id: &NodeId) -> FolderRole {
        if *id == self.home.me {
            folder::own_role(&self.access, folder, id)
        } else {
            self.access.folder_role(&folder.0, id)
        }
    }

    /// Whether another node is or was an encrypted replica of any folder.
    pub fn is_replica(&self, id: &NodeId) -> bool {
        *id != self.home.me && self.access.is_replica(id)
    }

    /// Whether this node is an encrypted replica of any folder.
    pub fn is_on_replica(&self) -> bool {
        self.access.is_replica(&self.home.me)
    }

    /// Whether a folder has a replica, and neither another member nor an offer that could bring
    /// one.
    pub fn is_only_backed_up(&self, id: &FolderId) -> bool {
        let is_offered =
            |row: &ShareRow| row.share.is_some_and(|share| share.state != ShareState::Declined);
        self.folders.get(id).is_some_and(Folder::is_only_backed_up)
            && !self.shares(id).iter().any(is_offered)
    }

    /// Where the disks of other members have replicas, each with the key of its folder.
    pub fn disk_hints(&self) -> Vec<(FolderKey, DiskHint)> {
        let of = |folder: &Folder| {
            let key = folder.key;
            folder.disk_hints().into_iter().map(move |hint| (key, hint))
        };
        self.folders.values().flat_map(of).collect()
    }

    /// Runs a function on the offers.
    fn on_sharing<T>(
        &mut self,
        run: impl FnOnce(&mut Sharing, &Surroundings, &mut SeededRng) -> T,
    ) -> T {
        run(&mut self.sharing, &surroundings!(self), &mut self.rng)
    }

    pub fn index(&self, folder: &FolderId) -> Option<&Index> {
        self.folders.get(folder).map(|folder| &folder.index)
    }

    /// Runs a function on a folder. None if the folder is not open.
    fn on<T>(
        &mut self,
        folder: &FolderId,
        out: &mut Vec<Effect>,
        run: impl FnOnce(&mut Folder, &mut Turn) -> T,
    ) -> Option<T> {
        let folder = self.folders.get_mut(folder)?;
        let mut turn = Turn {
            me: &self.home.me,
            author: self.author,
            label: &self.home.label,
            unix_ms: self.calendar.unix_ms(self.now),
            now: self.now,
            peers: &self.peers,
            direct: &self.direct,
            graph: &self.graph,
            farewells: &mut self.farewells,
            rng: &mut self.rng,
            requests: &mut self.requests,
            numbers: &mut self.numbers,
            sending: self.sending,
            out,
        };
        Some(run(folder, &mut turn))
    }

    /// Runs a function on a folder, if it is open.
    fn tell(
        &mut self,
        folder: FolderId,
        out: &mut Vec<Effect>,
        run: impl FnOnce(&mut Folder, &mut Turn),
    ) {
        self.on(&folder, out, run);
    }

    fn on_all(&mut self, out: &mut Vec<Effect>, mut run: impl FnMut(&mut Folder, &mut Turn)) {
        for folder in self.requests.in_turn(self.folders.keys().copied().collect()) {
            self.on(&folder, out, &mut run);
        }
    }

    fn route(&mut self, event: Event, out: &mut Vec<Effect>) {
        match event {
            Event::LinkUp { peer, relayed } => {
                self.link_down(&peer, out);
                self.links.link_up(peer, relayed, self.now);
                if !relayed {
                    self.direct.insert(peer);
                    // The new neighbor may relay to members that were out of reach.
                    self.links.forget_failures(|_| self.direct.len() == 1);
                }
                self.peers.insert(peer);
                self.sharing.linked(peer);
                self.on_all(out, |folder, turn| folder.linked(peer, turn));
            }
            Event::Graph(graph) => {
                let old = std::mem::replace(&mut self.graph, graph);
                let new = &self.graph;
                self.links.forget_failures(|id| Sighting::of(&old, id) != Sighting::of(new, id));
                self.sharing.forget_failures(|id| Sighting::of(&old, id) != Sighting::of(new, id));
                self.on_all(out, Folder::graph_changed);
            }
            Event::Access(access) => self.set_access(access, out),
            Event::AllowPlain { folder, replica } => {
                self.tell(folder, out, |folder, turn| folder.allow_plain(replica, turn))
            }
            Event::SharesLoaded(book) => {
                self.sharing.loaded(book);
                self.allow_offered(out);
            }
            Event::SharesSaved(result) => {
                self.sharing.saved(result, self.now, out);
                self.allow_offered(out);
            }
            Event::Share { job, command } => self
                .on_sharing(|sharing, around, rng| sharing.command(job, command, around, rng, out)),
            Event::Browse { folder, job, request } => {
                let is_offered = !self.folders.contains_key(&folder);
                let offers = is_offered.then(|| self.offers()).into_iter().flatten();
                let offer = offers.into_iter().find(|row| row.offer.key.id() == folder);
                let begun =
                    self.browsing.begin((folder, job), request, offer, &surroundings!(self));
                out.extend(begun.err().map(|why| Effect::Browsed { job, outcome: Err(why) }));
            }
            Event::DiskAnswered { number, result } => {
                if let Ok(DiskResult::Defer(folder, conditions)) = &result {
                    self.route(
                        Event::Conditions { folder: *folder, conditions: conditions.clone() },
                        out,
                    );
                }
                let around = &surroundings!(self);
                if let Some((id, damaged)) =
                    self.browsing.disk_answered(number, result, around, out)
                {
                    self.tell(id, out, |folder, turn| folder.verify(damaged, turn));
                }
            }
            Event::ReleasedInUse { peer } => self.links.released(peer, true, self.now, out),
            Event::LinkDown { peer } => self.link_down(&peer, out),
            Event::FromPeer { peer, frame } => self.handle_frame(peer, frame, out),
            Event::Received { peer, request } => self.received(Holder::Member(peer), request, out),
            Event::Sent { peer, request, bytes } => self.uploads.sent(&peer, request, bytes),
            Event::ReadFailed { peer, request, why } => {
                let why = if why == Reject::Absent { Reject::Changed } else { why };
                let file = self.uploads.fail(peer, request, why, out);
                if let Some(file) =
                    file.filter(|file| why == Reject::Changed && file.stamp.is_some())
                {
                    self.tell(file.folder, out, |folder, turn| folder.demand(&file.path, turn));
                }
            }
            Event::ReplicaJobEnded { folder, replica, number, result } => {
                self.replica_job_ended(folder, (replica, number), result, out)
            }
            Event::Disks { folder, disks } => {
                self.disks.insert(folder, disks.clone());
                self.tell(folder, out, |folder, turn| folder.set_disks(disks, turn));
            }
            Event::Configure(limits) => {
                self.requests.configure(self.now, limits.download);
                self.uploads.configure(self.now, &limits);
            }
            Event::Elsewhere { peer, asked, given } => {
                self.requests.asked_elsewhere(self.now, asked);
                self.uploads.given_elsewhere(self.now, &peer, given);
            }
            Event::Open(opened) => self.open(*opened, out),
            Event::Close(id) => {
                self.tell(id, out, |folder, turn| folder.halt(Absence::Left, turn));
                self.folders.remove(&id);
                self.sharing.folder_left(&id);
            }
            Event::Pause(id) => {
                self.tell(id, out, |folder, turn| folder.halt(Absence::Paused, turn))
            }
            Event::Flush => self.on_all(out, Folder::flush),
            Event::Switches { folder, switches } => {
                self.tell(folder, out, |folder, _| folder.switches = switches)
            }
            Event::Command { folder, job, command } => {
                if self
                    .on(&folder, out, |folder, turn| folder.command(job, command, turn))
                    .is_none()
                {
                    out.push(Effect::Answer { job, answer: Err(FolderRefusal::NotRunning) });
                }
            }
            Event::Noticed { folder, paths, rescan } => {
                self.tell(folder, out, |folder, turn| folder.noticed(paths, rescan, turn))
            }
            Event::Conditions { folder, conditions } => {
                let changed =
                    self.on(&folder, out, |folder, turn| folder.conditions(conditions, turn));
                // Ignored and suspect files lose their entries, and with them versions that this run has made.
                if changed == Some(true) {
                    self.renew_author(0);
                }
            }
            Event::Found { folder, scan, found } => {
                let is_freeing = self.browsing.is_removing(&folder);
                self.tell(folder, out, |folder, turn| {
                    folder.found_all(scan, found, is_freeing, turn)
                })
            }
            Event::Attributes { folder, scan, scanned } => {
                self.tell(folder, out, |folder, _| folder.attributes_scanned(scan, *scanned))
            }
            Event::AttributesRestored { folder, job, report } => {
                self.tell(folder, out, |folder, turn| folder.attributes_restored(job, report, turn))
            }
            Event::Scanned { folder, scan, report } => {
                self.tell(folder, out, |folder, turn| folder.scanned(scan, report, turn))
            }
            Event::Reviewed { folder, removed, accepted } => {
                self.tell(folder, out, |folder, turn| folder.reviewed(&removed, accepted, turn))
            }
            Event::Pruned(folder) => self.tell(folder, out, |folder, _| folder.upkeep.pruned()),
            Event::Tidied { folder, usage, open } => {
                self.tell(folder, out, |folder, turn| folder.upkeep.tidied(usage, open, turn))
            }
            Event::History { folder, reader, page } => self.page_read(folder, reader, page, out),
            Event::Results(events) => events.into_iter().for_each(|event| self.route(event, out)),
            Event::Prepared { folder, path, content, missing } => {
                self.tell(folder, out, |folder, turn| {
                    folder.prepared(&path, content, missing, turn)
                });
            }
            Event::NotPrepared { folder, path, content, why } => {
                self.tell(folder, out, |folder, turn| {
                    folder.not_prepared(&path, content, &why, turn)
                });
            }
            Event::Stored { folder, path, content, part, peer, good } => {
                let request = ContentPart { folder, path, content, part };
                if good {
                    self.tell(folder, out, |folder, turn| folder.stored(&request, turn));
                } else {
                    self.missed(&request, &peer, Miss::Lacks);
                }
            }
            Event::Needs { folder, path, content, part } => self.tell(folder, out, |open, _| {
                open.puller.needs(&ContentPart { folder, path, content, part })
            }),
            Event::Freed { folder, bytes } => self.requests.freed(folder, bytes),
            Event::Applied { folder, path, stamp, kept } => {
                self.tell(folder, out, |folder, turn| folder.applied(&path, stamp, kept, turn))
            }
            Event::NotApplied { folder, path, why } => {
                self.tell(folder, out, |folder, turn| folder.not_applied(&path, why, turn))
            }
        }
    }

    /// The replicas of a predecessor's folders that this node neither has nor is offered.
    pub fn inherited_replicas(&self) -> Vec<InheritedReplica> {
        let offered = BTreeSet::from_iter(self.offers().iter().map(|row| row.offer.key.id()));
        let mut all = replica::inheritance::of(&self.home.me, &self.access, &self.inheritances);
        all.retain(|one| !self.folders.contains_key(&one.folder) && !offered.contains(&one.folder));
        all
    }

    fn set_access(&mut self, access: Arc<Access>, out: &mut Vec<Effect>) {
        if let Some(name) = access.name(&self.home.me) {
            self.home.label = Text::first_of(name);
        }
        if self.access == access {
            return;
        }
        for id in self.folders.keys().copied().collect::<Vec<_>>() {
            let changed = self.on(&id, out, |folder, turn| folder.set_access(access.clone(), turn));
            for peer in changed.into_iter().flatten() {
                self.uploads.cancel(peer, &id, out);
            }
        }
        self.access = access;
        self.inheritances.retain(|replica, _| self.access.permits(replica));
        self.sharing.access_changed(&self.peers);
        self.allow_offered(out);
    }

    /// Lets replicas read the folders that the user has offered them.
    fn allow_offered(&mut self, out: &mut Vec<Effect>) {
        let offered = self.sharing.offered_keys().filter(|(node, _)| self.is_replica(node));
        for (replica, id) in Vec::from_iter(offered) {
            self.tell(id, out, |folder, turn| folder.allow_plain(replica, turn));
        }
    }

    fn open(&mut self, opened: OpenFolder, out: &mut Vec<Effect>) {
        let id = opened.key.id();
        let why = if opened.paused { Absence::Paused } else { Absence::Stopped };
        self.tell(id, out, |folder, turn| folder.halt(why, turn));
        if !opened.paused {
            self.farewells.cancel(&id);
        }
        if self.folders.contains_key(&id) || self.folders.len() < FOLDERS_MAX {
            // The index may be older than changes that this run has made in the same folder.
            self.renew_author(0);
            let unix_ms = self.calendar.unix_ms(self.now);
            let mut folder =
                Folder::new(opened, &self.home, self.access.clone(), self.now, unix_ms);
            if let Some(halted) = self.folders.remove(&id) {
                folder.resume(halted, self.now);
            }
            folder.replicas.disks = self.disks.get(&id).cloned().unwrap_or_default();
            self.folders.insert(id, folder);
            self.sharing.review_soon();
            self.tell(id, out, Folder::graph_changed);
            self.allow_offered(out);
        }
    }

    fn renew_author(&mut self, salt: u64) {
        self.author = Author::new(&self.home.me, self.rng.below(u64::MAX) ^ salt);
    }

    fn link_down(&mut self, peer: &NodeId, out: &mut Vec<Effect>) {
        self.peers.remove(peer);
        self.uploads.forget(peer);
        let holder = Holder::Member(*peer);
        for request in self.requests.take_all(&holder) {
            self.missed(&request, &holder, Miss::Lacks);
        }
        self.on_all(out, |folder, turn| folder.unlinked(peer, turn));
        self.direct.remove(peer);
        self.links.link_down(peer, self.now);
    }

    /// The folder, if the peer is a member of it. Until a peer proves that it has the ticket, it learns nothing about
    /// the folder.
    fn shared_with(&self, peer: &NodeId, folder: &FolderId) -> Option<&Folder> {
        self.folders.get(folder).filter(|folder| folder.members.contains_key(peer))
    }

    fn handle_frame(&mut self, peer: NodeId, frame: FolderFrame, out: &mut Vec<Effect>) {
        if !self.peers.contains(&peer) {
            return;
        }
        let about = frame.conversation().and_then(|id| self.folders.get(&id));
        if about.is_some_and(|folder| !folder.view().talks_to(&peer)) {
            return;
        }
        if matches!(frame, FolderFrame::Entries { .. } | FolderFrame::Taken { .. }) {
            self.links.progress(&peer, self.now);
        }
        match frame {
            FolderFrame::Join { folder, proof, known, writer } => {
                let is_proved = |one: &&Folder| one.key.is_proved_by(&proof, &peer, &self.home.me);
                let search = || self.folders.values().find(is_proved).map(|one| one.key.id());
                let Some(folder) = folder.or_else(search) else { return };
                self.tell(folder, out, |folder, turn| {
                    folder.greeted(peer, (&proof, writer.as_ref()), known, turn)
                });
            }
            FolderFrame::Offer(offer) => {
                self.on_sharing(|sharing, around, _| sharing.offered(peer, *offer, around))
            }
            FolderFrame::EndOffer { folder, number } => {
                self.on_sharing(|sharing, around, _| sharing.ended(peer, folder, number, around))
            }
            FolderFrame::OfferReply { folder, number, reply } => {
                self.on_sharing(|sharing, around, _| {
                    sharing.replied(peer, folder, number, reply, around)
                })
            }
            FolderFrame::Gone { folder, why } => {
                self.tell(folder, out, |folder, turn| folder.parted(&peer, why, turn))
            }
            FolderFrame::Digest { folder, buckets } => {
                self.tell(folder, out, |folder, turn| folder.digest(&peer, &buckets, turn))
            }
            FolderFrame::Report { folder, status, statement } => {
                self.tell(folder, out, |folder, turn| {
                    folder.reported(&peer, status, *statement, turn)
                })
            }
            FolderFrame::Entries { folder, number, entries }
                if self.shared_with(&peer, &folder).is_some() =>
            {
                self.tell(folder, out, |folder, turn| {
                    folder.entries(&peer, number, entries.into_vec(), turn)
                });
                out.push(Effect::Send { peer, frame: FolderFrame::Taken { folder, number } });
            }
            FolderFrame::Members { folder, members }
                if self
                    .shared_with(&peer, &folder)
                    .is_some_and(|folder| folder.view().may_write(&peer)) =>
            {
                self.tell(folder, out, |folder, turn| {
                    members
                        .into_vec()
                        .into_iter()
                        .for_each(|member| folder.writer_named(member, turn))
                });
            }
            FolderFrame::Taken { folder, number } => {
                let member = self.folders.get_mut(&folder).and_then(|f| f.members.get_mut(&peer));
                member.into_iter().for_each(|member| member.taken(number));
            }
            FolderFrame::Ask { request, folder, parts, urgent } => {
                self.asked(peer, request, folder, &parts, urgent, out)
            }
            FolderFrame::Nope { request, why } => {
                self.refused(Holder::Member(peer), request, why, out)
            }
            FolderFrame::AskHistory { folder, query, path, cursor } => {
                let Some(writes) =
                    self.shared_with(&peer, &folder).map(|folder| folder.view().may_write(&peer))
                else {
                    return;
                };
                let reading = self.pages.entry(peer).or_default();
                if writes && *reading < PAGES_MAX {
                    *reading += 1;
                    out.push(Effect::ReadHistory {
                        folder,
                        reader: Reader { peer: Some(peer), query },
                        path: (&*path).into(),
                        cursor,
                    });
                } else {
                    out.push(Effect::Send {
                        peer,
                        frame: FolderFrame::History { folder, query, now_ms: 0, page: None },
                    });
                }
            }
            FolderFrame::History { folder, query, now_ms, page } => {
                let page = page.ok_or_else(String::new);
                self.tell(folder, out, |folder, turn| {
                    folder.page(Reader { peer: Some(peer), query }, now_ms, page, turn)
                });
            }
            FolderFrame::Synced { folder, digest, members } => {
                self.tell(folder, out, |folder, turn| folder.synced(&peer, digest, &members, turn));
            }
            FolderFrame::Accepted { folder, node, at_ms, accepted } => {
                self.tell(folder, out, |folder, turn| {
                    folder.member_accepts(peer, (node, at_ms), &accepted, turn)
                });
            }
            FolderFrame::Dismissed { folder, dismissals } => {
                self.tell(folder, out, |folder, turn| {
                    folder.member_dismissed(&peer, &dismissals, turn)
                });
            }
            FolderFrame::Gitignore { folder, choice } => {
                self.tell(folder, out, |folder, turn| folder.member_chose(&peer, choice, turn));
            }
            FolderFrame::Disks { folder, hints } => {
                self.tell(folder, out, |folder, turn| folder.member_has_disks(peer, hints, turn));
            }
            FolderFrame::Inheritance(folders) => drop(self.inheritances.insert(peer, folders)),
            FolderFrame::Query { folder, number, proof, question } => {
                let (around, serving) = (surroundings!(self), &mut self.browsing.serving);
                let (query, question) = ((peer, folder, number), (&proof, *question));
                let files = serving.asked(query, question, &around, &mut self.rng, out);
                self.tell(folder, out, |folder, turn| folder.left_with(&peer, &files, turn));
            }
            FolderFrame::Reply { number, reply } => {
                self.browsing.replied(peer, number, *reply, self.now)
            }
            FolderFrame::OfferSize { folder, size } => {
                _ = self.sharing.sizes.heard.insert((peer, folder), size)
            }
            FolderFrame::ReplicaChanged { folder } => {
                self.tell(folder, out, |folder, _| folder.replicas.refresh(Some(&peer)))
            }
            FolderFrame::Release => {
                // A new link may have just become old enough to need a slot.
                self.settle_links(out);
                self.links.released(peer, false, self.now, out);
            }
            FolderFrame::Entries { .. } | FolderFrame::Members { .. } => {}
        }
    }

    /// The disk has read a page of the history, for this node or for a member.
    fn page_read(
        &mut self,
        folder: FolderId,
        reader: Reader,
        page: Result<HistoryPage, String>,
        out: &mut Vec<Effect>,
    ) {
        let now_ms = self.calendar.unix_ms(self.now);
        let Some(peer) = reader.peer else {
            return self.tell(folder, out, |folder, turn| folder.page(reader, now_ms, page, turn));
        };
        self.pages.entry(peer).and_modify(|reading| *reading = reading.saturating_sub(1));
        self.pages.retain(|_, reading| *reading > 0);
        if let Some(shared) = self.shared_with(&peer, &folder) {
            out.push(Effect::Send {
                peer,
                frame: FolderFrame::History {
                    folder,
                    query: reader.query,
                    now_ms,
                    page: page.ok().filter(|_| shared.view().may_write(&peer)),
                },
            });
        }
    }

    fn settle(&mut self, out: &mut Vec<Effect>) {
        for (peer, request) in self.requests.take_overdue(self.now, out) {
            self.missed(&request, &peer, Miss::Lacks);
        }
        self.sending = self.folders.values().filter(|folder| folder.is_sending()).count();
        // Somebody waits for a read, so its requests come before those of the folders.
        let releases =
            self.browsing.settle(&surroundings!(self), &mut self.rng, &mut self.requests, out);
        for (id, release) in releases {
            self.tell(id, out, |folder, turn| folder.release(release, turn));
            // Freed files lose their entries, and with them versions that this run has made.
            self.renew_author(0);
        }
        self.on_all(out, Folder::settle);
        self.requests.flush(self.now, out);
        self.ask_replicas(out);
        self.uploads.read(self.now, out);
        self.farewells.send(&self.peers, &self.access, self.now, out);
        self.on_sharing(|sharing, around, rng| sharing.settle(around, rng, out));
        self.settle_links(out);
    }

    /// Tells the budget which links the folders need.
    fn settle_links(&mut self, out: &mut Vec<Effect>) {
        let now = self.now;
        for peer in self.links.peers() {
            let need = self.folders.values_mut().filter_map(|folder| folder.need(&peer, now)).max();
            let need = need.max(self.sharing.need(&peer, now)).max(self.browsing.need(&peer));
            self.links.set_need(&peer, need, now);
            if self.requests.is_delivering(&Holder::Member(peer)) {
                self.links.progress(&peer, now);
            }
        }
        let farewells =
            self.farewells.members().filter(|id| Sighting::of(&self.graph, id).is_some());
        let offers = self.sharing.demands(&self.graph, now);
        let notified = farewells.chain(offers).filter(|id| !self.access.is_held(id));
        let notified = notified.map(|member| (member, Urgency::Change));
        let contacts = self.folders.values().flat_map(|folder| folder.demands(now));
        let mut demands = BTreeMap::new();
        let asked = self.browsing.demands().map(|member| (member, Urgency::Job));
        for (peer, urgency) in contacts.chain(notified).chain(asked) {
            if !self.peers.contains(&peer) {
                let known = demands.entry(peer).or_insert(urgency);
                *known = urgency.min(*known);
            }
        }
        let members: BTreeSet<NodeId> = self.folders.values().flat_map(Folder::reachable).collect();
        self.links.settle(&demands, members.len() + 1, now, out);
    }
}

impl Core for Folders {
    type Event = Event;
    type Effect = Effect;

    fn handle(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        self.now = self.now.max(now);
        self.route(event, out);
        self.settle(out);
    }

    fn next_wake(&self) -> Option<Time> {
        let folders = self.folders.values().filter_map(|folder| folder.next_wake(self.now));
        let limits = self.uploads.next_wake().filter(|at| *at > self.now);
        let links = self.links.next_wake(self.now);
        let others = [
            self.requests.next_wake(self.now),
            limits,
            links,
            self.sharing.next_wake(self.now),
            self.browsing.next_wake(self.now),
        ];
        folders.chain(others.into_iter().flatten()).min()
    }

    fn wake(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.now = self.now.max(now);
        self.settle(out);
    }

    fn read_clock(&mut self, now: Time, reading: ClockReading) {
        // A virtual machine that is reverted to a snapshot sees its clock jump.
        if self.calendar.read(now, reading).is_any() {
            self.renew_author(reading.unix_ms);
        }
    }
}
