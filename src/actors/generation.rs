//! One generation of actors. When any of these actors fails, all are dropped and built again.

use std::mem::{replace, take};
use std::sync::Arc;

use actix::{Actor, Addr, Arbiter, ArbiterHandle, AsyncContext, Context};
use kith_folders::event::RateLimits;
use kith_mail::courier as mail;
use kith_mail::work::RealSealer;
use kith_mesh::peers::Peers;
use kith_pieces::exchange as pieces;
use kith_settings::{DownloadDir, Settings};
use kith_store::book_db::BookDb;
use kith_store::directory::DirectoryStore;
use kith_store::folders::OffersFile;
use kith_streams::forwarder as streams;
use tokio::sync::watch;

use super::boot::Boot;
use super::connection;
use super::courier::{self, Courier, CourierDriver};
use super::disk::Disk;
use super::exchange::{self, Exchange, ExchangeDriver};
use super::folders::{self, Folders, FoldersDriver};
use super::forwarder::{self, Forwarder, ForwarderDriver};
use super::lifeline::Lifeline;
use super::mesh::{Mesh, MeshConfig, MeshOutputs};
use super::messages::{
    Arrived, AskRouter, Child, Close, Closed, Configure, Exited, Goodbye, Open, Stop, Tell,
};
use super::peer_registry::PeerRegistry;
use super::policy;
use super::send::{reserve, send_unbounded, to};
use super::topology::Topology;
use super::worker::Workers;
use crate::hooks::Dispatcher;

/// Number of threads in each pool that works on files: enough to keep two processors hashing.
const FILE_THREADS: usize = 2;
/// Number of conversations with replicas in each pool. They mostly wait for the network.
const REPLICA_THREADS: usize = 8;
/// Maximum number of threads for the cryptography of letters.
const CRYPTO_THREADS_MAX: usize = 8;

/// The Supervisor's recipients, one for each kind of message.
pub struct SupervisorPorts {
    /// Learns that a child has ended.
    pub exited: actix::Recipient<Exited>,
    /// Starts a connection.
    pub open: actix::Recipient<Open>,
    /// Ends a connection.
    pub close: actix::Recipient<Close>,
    /// Asks the router to forward our port.
    pub ask_router: actix::Recipient<AskRouter>,
    /// Receives the events that hooks run on.
    pub hooks: Dispatcher,
}

/// The actors of one generation. [`Generation::stop`] ends them.
pub struct Generation {
    pub(super) mesh: Mesh,
    pub(super) disk: Addr<Disk>,
    pub(super) exchange: Addr<Exchange>,
    pub(super) courier: Addr<Courier>,
    pub(super) forwarder: Addr<Forwarder>,
    pub(super) folders: Addr<Folders>,
    /// Closes when the actors outside the mesh have ended, and the last call of their workers has returned.
    running: watch::Sender<()>,
    #[cfg(debug_assertions)]
    pub(super) files: Workers<kith_store::pieces::PieceStore>,
    #[cfg(debug_assertions)]
    pub(super) letters: Workers<kith_store::letters::LetterStore>,
    #[cfg(debug_assertions)]
    pub(super) crypto: Workers<Arc<RealSealer>>,
    pub ports: Arc<connection::Ports>,
}

impl Generation {
    /// Builds and starts the actors, when the daemon starts and after a failure. The Disk runs on
    /// `disk`, the Courier and the Heartbeat on `net`, and the other actors on this thread. The
    /// state that was read from the disk is moved out of `boot`.
    pub fn build(
        boot: &mut Boot,
        generation: u64,
        supervisor: &SupervisorPorts,
        disk: &Arbiter,
        net: ArbiterHandle,
    ) -> Generation {
        let (settings, shared, crypto) = (&boot.loaded.settings, boot.shared.clone(), &boot.crypto);
        let seed = boot.seed.wrapping_add(generation);
        let directory_store = DirectoryStore(boot.state.clone());
        let directory = directory_store.load();
        let labels = boot.book.label_pins.clone();
        let running = watch::Sender::new(());
        let lifelines = |child| {
            let (exited, channel) = (supervisor.exited.clone(), running.subscribe());
            move || Lifeline::new(exited.clone(), child, generation).awaited(channel.clone())
        };
        let lifeline = |child| lifelines(child)();
        let exchange_ctx = Context::<Exchange>::new();
        let forwarder_ctx = Context::<Forwarder>::new();
        let (exchange, forwarder) = (exchange_ctx.address(), forwarder_ctx.address());
        // A relay passes packets from link to link. If the Courier shares their thread, no other thread has to wake up
        // for a packet.
        let (courier, start_courier) = reserve(&net);
        let folders_ctx = Context::<Folders>::new();
        let folders = folders_ctx.address();
        let label = boot.identity.card.label.clone();
        let graph = boot.view.subscribe();
        let (me, start_ms) = (boot.home.me, boot.home.start_ms);
        let disk = {
            let (book_db, lifeline) =
                (replace(&mut boot.book_db, BookDb::memory()), lifeline(Child::Disk));
            let alarms = boot.alarms.clone();
            let cadence = shared.cadence.clone();
            Disk::start_in_arbiter(&disk.handle(), |_| {
                Disk::new(book_db, directory_store, alarms, cadence, lifeline)
            })
        };
        let mut recalled = take(&mut boot.recalled);
        recalled.acquaintances.extend(boot.book.entries.keys());

        let mesh = MeshConfig {
            net: net.clone(),
            generation,
            settings,
            book: take(&mut boot.book),
            directory,
            members: take(&mut boot.members),
            member_store: boot.member_store.clone(),
            home: boot.home.clone(),
            identity: boot.identity.clone(),
            crypto: crypto.clone(),
            key: boot.replica_key.clone(),
            shared: shared.clone(),
            view: boot.view.clone(),
            voice: boot.voice.clone(),
            hooks: supervisor.hooks.clone(),
            alarms: boot.alarms.clone(),
            seed,
        };
        let outputs = MeshOutputs {
            open: supervisor.open.clone(),
            close: supervisor.close.clone(),
            exited: supervisor.exited.clone(),
            ask_router: supervisor.ask_router.clone(),
            save: to(&disk),
            save_directory: to(&disk),
            exchange: to(&exchange),
            courier: to(&courier),
            wholes: to(&exchange),
            forwarder: to(&forwarder),
            opened: to(&forwarder),
            labels: to(&forwarder),
            folders: to(&folders),
            folder_wholes: to(&folders),
            replicas: to(&folders),
        };
        let mesh = Mesh::build(mesh, outputs);

        let files = || Workers::new(FILE_THREADS, boot.store.clone(), lifelines(Child::Shelf));
        let quick = files();
        let files = exchange::FileWorkers {
            quick: quick.clone(),
            sync: files(),
            long: files(),
            deliveries: files(),
        };
        let home = pieces::LocalNode { me, start_ms };
        let core = pieces::Exchange::new(home, settings.pieces.exchange, seed ^ 2, crypto.clone());
        let shown = boot.pieces.subscribe();
        let ports = exchange::Ports {
            files,
            cores: mesh.cores.clone(),
            view: boot.pieces.clone(),
            hooks: supervisor.hooks.clone(),
        };
        let downloads = DownloadDir::new(boot.downloads.clone(), settings);
        let place = exchange::ExchangeSetup { store: boot.store.clone(), downloads, me };
        let limits = RateLimits::of(&settings.pieces.exchange);
        let driver = ExchangeDriver::new(ports, place, settings);
        exchange_ctx.run(Exchange::new(core, driver, &shared, lifeline(Child::Exchange)));

        let letters = || Workers::new(1, boot.letters.clone(), lifelines(Child::Letterbox));
        let (writer, reader) = (letters(), letters());
        let sealer = Arc::new(RealSealer::new(crypto.clone()));
        let crypto = Workers::new(crypto_threads(), sealer.clone(), lifelines(Child::Sealers));
        let home = mail::LocalNode { me, start_ms, seed: boot.secret_of(generation) };
        let core = mail::Courier::new(home, policy::mail(settings), recalled);
        let ports = courier::Ports {
            writer: writer.clone(),
            reader,
            crypto: crypto.clone(),
            sealer,
            cores: mesh.cores.clone(),
            parcels: courier::ParcelPorts {
                peers: to(&mesh.registry),
                accept_file: to(&exchange),
                stop_transfer: to(&exchange),
                forget: to(&exchange),
                pieces: shown,
            },
            view: boot.mail.clone(),
            hooks: supervisor.hooks.clone(),
            alarms: boot.alarms.clone(),
        };
        let driver = CourierDriver::new(ports, boot.letters.clone(), settings);
        let actor = Courier::new(core, driver, &shared, lifeline(Child::Courier));
        start_courier(actor);

        let ports = forwarder::Ports {
            cores: mesh.cores.clone(),
            arrived: mesh.carried_arrivals(),
            net: net.clone(),
            view: graph.clone(),
            counters: shared.counters.clone(),
            state: boot.state.clone(),
            labels,
            alarms: boot.alarms.clone(),
        };
        let core = streams::Forwarder::new(me, policy::forwarder(settings));
        let driver = ForwarderDriver::new(ports, shared.clock, settings);
        forwarder_ctx.run(Forwarder::new(core, driver, &shared, lifeline(Child::Forwarder)));

        let workers =
            |threads| Workers::new(threads, boot.folders.clone(), lifelines(Child::Shelf));
        let ports = folders::Ports {
            quick: workers(FILE_THREADS),
            copying: workers(FILE_THREADS),
            writer: workers(1),
            looks: workers(FILE_THREADS),
            long: workers(2 * FILE_THREADS),
            large: workers(FILE_THREADS),
            replica_jobs: workers(REPLICA_THREADS),
            replica_fetches: workers(REPLICA_THREADS),
            device: boot.replica_key.clone(),
            hosts: Workers::new(1, boot.replicas.clone(), lifelines(Child::Shelf)),
            hosted: boot.replicas.clone(),
            net,
            alarms: boot.alarms.clone(),
            offers: Workers::new(1, OffersFile(boot.state.clone()), lifelines(Child::Shelf)),
            cores: mesh.cores.clone(),
            graph,
            hooks: supervisor.hooks.clone(),
        };
        let seed = kith_store::random_number();
        let home = kith_folders::LocalNode { me, label, start_ms, seed };
        let core = kith_folders::Folders::new(home, limits);
        let driver = FoldersDriver::new(ports, boot.folders.clone(), &limits);
        folders_ctx.run(Folders::new(core, driver, &shared, lifeline(Child::Folders)));

        let ports = mesh.ports_of_links(settings);
        Generation {
            mesh,
            disk,
            exchange,
            courier,
            forwarder,
            folders,
            running,
            #[cfg(debug_assertions)]
            files: quick,
            #[cfg(debug_assertions)]
            letters: writer,
            #[cfg(debug_assertions)]
            crypto,
            ports,
        }
    }

    pub fn arrivals(&self) -> actix::Recipient<Arrived> {
        self.mesh.arrivals()
    }

    /// The recipient of events from Discovery and the PortMapper.
    pub fn sightings(&self) -> actix::Recipient<Tell<Peers>> {
        self.mesh.cores.peers.clone()
    }

    /// Puts new settings in force. Links that are up already keep their old limits.
    pub fn configure(&mut self, settings: &Arc<Settings>) {
        self.mesh.configure(settings);
        send_unbounded(&to(&self.exchange), Configure(settings.clone()));
        send_unbounded(&to(&self.courier), Configure(settings.clone()));
        send_unbounded(&to(&self.forwarder), Configure(settings.clone()));
        send_unbounded(&to(&self.folders), Configure(settings.clone()));
        self.ports = self.mesh.ports_of_links(settings);
    }

    /// Reports the end of a connection to the PeerRegistry, because the connection panicked and could not report its
    /// end.
    pub fn connection_crashed(&self, closed: Closed) {
        send_unbounded(&self.ports.closed, closed);
    }

    /// Puts a goodbye into the lanes of every link.
    pub async fn say_goodbye(registry: Addr<PeerRegistry>, topology: Addr<Topology>, forget: bool) {
        // Sending fails if the actor has ended. Then it cannot say goodbye.
        let _ = registry.send(Goodbye { forget }).await;
        let _ = topology.send(Goodbye { forget }).await;
    }

    /// The actors that say goodbye.
    pub fn speakers(&self) -> (Addr<PeerRegistry>, Addr<Topology>) {
        (self.mesh.registry.clone(), self.mesh.topology.clone())
    }

    /// The recipient that stops the Disk. It answers once the last save is done.
    pub fn disk(&self) -> actix::Recipient<Stop> {
        to(&self.disk)
    }

    /// Ends all actors of the generation. The result is ready when they no longer use any database.
    pub fn stop(self) -> impl Future<Output = ()> {
        self.mesh.stop();
        send_unbounded(&to(&self.exchange), Stop);
        send_unbounded(&to(&self.courier), Stop);
        send_unbounded(&to(&self.forwarder), Stop);
        send_unbounded(&to(&self.folders), Stop);
        send_unbounded(&to(&self.disk), Stop);
        let running = self.running;
        async move { running.closed().await }
    }
}

/// One thread for each processor, up to a limit.
fn crypto_threads() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from).min(CRYPTO_THREADS_MAX)
}
