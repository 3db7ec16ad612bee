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
    Arrived, AskRouter, ChangeSetting, ChangeTags, Child, Close, Closed, ConfigWanted, Configure,
    Exited, Goodbye, Open, PendingRestartWanted, RefreshRouterPort, Reload, SettingsWanted,
    Shutdown, Stop, Tell,
};
use super::peer_registry::PeerRegistry;
use super::policy;
use super::send::{reserve, send_unbounded, to};
use super::services::Services;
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
    /// Asks the router to forward our port, and returns its answer.
    pub refresh_router_port: actix::Recipient<RefreshRouterPort>,
    /// Lists the settings in force.
    pub config: actix::Recipient<ConfigWanted>,
    pub pending_restart: actix::Recipient<PendingRestartWanted>,
    pub reload: actix::Recipient<Reload>,
    /// Lists the settings with their explanations.
    pub settings: actix::Recipient<SettingsWanted>,
    pub change_setting: actix::Recipient<ChangeSetting>,
    pub change_tags: actix::Recipient<ChangeTags>,
    /// Receives the events that hooks run on.
    pub hooks: Dispatcher,
    pub shutdown: actix::Recipient<Shutdown>,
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
        // The standard library seeds each `RandomState` from the system's random numbers.
        let seed = std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), start_ms);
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

    /// The recipients of requests from the API.
    pub fn services(&self, supervisor: &SupervisorPorts) -> Services {
        Services {
            peers: to(&self.mesh.registry),
            status: to(&self.mesh.registry),
            why: to(&self.mesh.registry),
            pins: to(&self.mesh.registry),
            connect: to(&self.mesh.registry),
            decide: to(&self.mesh.registry),
            unpin_label: to(&self.mesh.registry),
            members: to(&self.mesh.members),
            change_members: to(&self.mesh.members),
            probe: to(&self.mesh.heartbeat),
            trace: to(&self.mesh.topology),
            shout: to(&self.mesh.topology),
            topology: to(&self.mesh.topology),
            query: to(&self.mesh.topology),
            share: to(&self.exchange),
            get_file: to(&self.exchange),
            stop_transfer: to(&self.exchange),
            clear_transfers: to(&self.exchange),
            forget: to(&self.exchange),
            files_sent: to(&self.exchange),
            decline_files: to(&self.exchange),
            inbox_read: to(&self.exchange),
            deliveries: to(&self.exchange),
            push: to(&self.courier),
            letters: to(&self.courier),
            letter: to(&self.courier),
            conversation: to(&self.courier),
            find_letters: to(&self.courier),
            delete_letters: to(&self.courier),
            pull: to(&self.courier),
            acknowledge: to(&self.courier),
            relays: to(&self.courier),
            figures: to(&self.courier),
            open_port: to(&self.forwarder),
            open_forward: to(&self.forwarder),
            close_forward: to(&self.forwarder),
            add_offer: to(&self.forwarder),
            stop_offer: to(&self.forwarder),
            forwards: to(&self.forwarder),
            web_ui: to(&self.forwarder),
            add_folder: to(&self.folders),
            leave_folder: to(&self.folders),
            plan_sharing: to(&self.folders),
            change_sharing: to(&self.folders),
            folder_offers: to(&self.folders),
            accept_folder: to(&self.folders),
            restore_file: to(&self.folders),
            conflict: to(&self.folders),
            resolve_conflict: to(&self.folders),
            folders: to(&self.folders),
            leftovers: to(&self.folders),
            flush_folders: to(&self.folders),
            control_folder: to(&self.folders),
            folder_versions: to(&self.folders),
            folder_log: to(&self.folders),
            list_folder: to(&self.folders),
            find_path: to(&self.folders),
            read_part: to(&self.folders),
            free_path: to(&self.folders),
            select_paths: to(&self.folders),
            explain_path: to(&self.folders),
            control_replica: to(&self.folders),
            hosted: to(&self.folders),
            change_hosting: to(&self.folders),
            config: supervisor.config.clone(),
            pending_restart: supervisor.pending_restart.clone(),
            reload: supervisor.reload.clone(),
            settings: supervisor.settings.clone(),
            change_setting: supervisor.change_setting.clone(),
            change_tags: supervisor.change_tags.clone(),
            refresh_router_port: supervisor.refresh_router_port.clone(),
            hooks: supervisor.hooks.clone(),
            shutdown: supervisor.shutdown.clone(),
        }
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
