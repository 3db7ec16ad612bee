//! The actors of the mesh: PeerRegistry, Heartbeat, Topology, Members and GlobalDiscovery. A daemon
//! adds the Supervisor and the services.

use std::sync::Arc;

use actix::{Addr, ArbiterHandle, AsyncContext, Context, Recipient};
use kith_discovery::GlobalDiscovery as DiscoveryCore;
use kith_folders::Folders;
use kith_folders::replica::keys::SecretKey;
use kith_mail::courier::Courier;
use kith_members::{Members as MembersCore, SavedMembers};
use kith_mesh::access::Access;
use kith_mesh::address_book::AddressBook;
use kith_mesh::directory::SavedDevice;
use kith_mesh::failure_detector::FailureDetector;
use kith_mesh::peers::{LocalNode, Peers};
use kith_mesh::record::Crypto;
use kith_mesh::topology::{RunIdentity, Topology as TopologyCore};
use kith_mesh::view::View;
use kith_net::session::LinkContext;
use kith_pieces::exchange::Exchange;
use kith_settings::Settings;
use kith_store::members::MemberStore;
use kith_streams::forwarder::Forwarder;
use tokio::sync::watch;

use super::connection;
use super::cores::Cores;
use super::global_discovery::{DiscoveryDriver, GlobalDiscovery};
use super::heartbeat::{Heartbeat, HeartbeatDriver};
use super::lifeline::Lifeline;
use super::members::{self, Members, MembersDriver};
use super::messages::{
    Arrived, AskRouter, CarriedArrived, Child, Close, Configure, Exited, LabelsPinned, Open,
    ReplicaCalled, SaveBook, SaveDirectory, Stop, StreamOpened, Tell, WholeFrom,
};
use super::peer_registry::{self, PeerRegistry, RegistryDriver};
use super::policy;
use super::send::{reserve, send_unbounded, to};
use super::stdout_printer::StdoutPrinter;
use super::topology::{self, Topology, TopologyDriver};
use crate::alarms::Alarms;
use crate::hooks::Dispatcher;

pub struct MeshConfig<'a> {
    pub generation: u64,
    /// The thread of the first connection. The Heartbeat runs there, so that a heartbeat wakes no
    /// other.
    pub net: ArbiterHandle,
    pub settings: &'a Settings,
    /// The address book that the last run (or generation) left.
    pub book: AddressBook,
    /// The directory that the last run (or generation) left.
    pub directory: Vec<SavedDevice>,
    /// The member list that the last run (or generation) left.
    pub members: SavedMembers,
    pub member_store: MemberStore,
    /// The addresses of this node, and the configured addresses to dial.
    pub home: LocalNode,
    /// What our card says.
    pub identity: RunIdentity,
    pub crypto: Arc<dyn Crypto + Send + Sync>,
    /// The same key, to agree on secrets with other devices.
    pub key: SecretKey,
    pub shared: Arc<LinkContext>,
    /// Publishes the graph.
    pub view: watch::Sender<Arc<View>>,
    /// Standard output.
    pub voice: StdoutPrinter,
    /// Receives the events that hooks run on, and answers queries.
    pub hooks: Dispatcher,
    /// The alarms that `node status` shows.
    pub alarms: Alarms,
    /// Seed for random numbers that need not be secret.
    pub seed: u64,
}

/// Recipients outside the mesh.
#[derive(Clone)]
pub struct MeshOutputs {
    /// Supervisor: starts connections.
    pub open: Recipient<Open>,
    /// Supervisor: ends connections.
    pub close: Recipient<Close>,
    /// Supervisor: learns that an actor has ended.
    pub exited: Recipient<Exited>,
    /// Supervisor: asks the router to forward our port.
    pub ask_router: Recipient<AskRouter>,
    /// Disk: saves the address book.
    pub save: Recipient<SaveBook>,
    /// Disk: saves the directory.
    pub save_directory: Recipient<SaveDirectory>,
    /// Exchange: receives events of its core.
    pub exchange: Recipient<Tell<Exchange>>,
    /// Courier: receives events of its core.
    pub courier: Recipient<Tell<Courier>>,
    /// Exchange: receives the answers to its requests.
    pub wholes: Recipient<WholeFrom>,
    /// Folders: receives events of its core.
    pub folders: Recipient<Tell<Folders>>,
    /// Folders: receives the answers to its requests.
    pub folder_wholes: Recipient<WholeFrom>,
    /// Folders: receives conversations with the replicas on this node.
    pub replicas: Recipient<ReplicaCalled>,
    /// Forwarder: receives events of its core.
    pub forwarder: Recipient<Tell<Forwarder>>,
    /// Forwarder: receives the streams that peers open.
    pub opened: Recipient<StreamOpened>,
    /// Forwarder: receives the pinned labels.
    pub labels: Recipient<LabelsPinned>,
}

/// The actors of the mesh. [`Mesh::stop`] ends them.
pub struct Mesh {
    pub(super) registry: Addr<PeerRegistry>,
    pub(super) heartbeat: Addr<Heartbeat>,
    pub(super) topology: Addr<Topology>,
    pub(super) members: Addr<Members>,
    pub(super) discovery: Addr<GlobalDiscovery>,
    /// The addresses of the actors around all cores, also of Exchange, Courier, Forwarder and Folders.
    pub cores: Cores,
    shared: Arc<LinkContext>,
    crypto: Arc<dyn Crypto + Send + Sync>,
    outputs: MeshOutputs,
}

impl Mesh {
    /// Starts the actors, all but the Heartbeat on this thread.
    pub fn build(config: MeshConfig<'_>, outputs: MeshOutputs) -> Mesh {
        let MeshConfig { generation, settings, shared, crypto, .. } = config;
        let lifeline = |child| Lifeline::new(outputs.exited.clone(), child, generation);
        let registry_ctx = Context::<PeerRegistry>::new();
        let (heartbeat, start_heartbeat) = reserve(&config.net);
        let topology_ctx = Context::<Topology>::new();
        let (registry, topology) = (registry_ctx.address(), topology_ctx.address());
        let members_ctx = Context::<Members>::new();
        let members = members_ctx.address();
        let discovery_ctx = Context::<GlobalDiscovery>::new();
        let discovery = discovery_ctx.address();
        let cores = Cores {
            discovery: to(&discovery),
            members: to(&members),
            peers: to(&registry),
            failure_detector: to(&heartbeat),
            topology: to(&topology),
            exchange: outputs.exchange.clone(),
            courier: outputs.courier.clone(),
            forwarder: outputs.forwarder.clone(),
            folders: outputs.folders.clone(),
        };
        let view = config.view.subscribe();

        let home = kith_members::LocalNode {
            crypto: crypto.clone(),
            label: config.identity.card.label.to_string(),
            start_ms: config.home.start_ms,
            persistent: config.member_store.is_persistent(),
        };
        let core = MembersCore::new(home, config.members);
        // The first card and the first handshake must already reflect the list.
        let mut identity = config.identity;
        identity.card.tags = core.tags().clone();
        let roster = core.roster().cloned();
        let hold = core.hold();
        let ports = members::Ports {
            cores: cores.clone(),
            graph: view.clone(),
            store: config.member_store,
            alarms: config.alarms.clone(),
        };
        members_ctx.run(Members::new(
            core,
            MembersDriver::new(ports, settings),
            &shared,
            lifeline(Child::Members),
        ));

        let home = kith_discovery::LocalNode {
            me: config.home.me,
            listen: config.home.listen,
            start_ms: config.home.start_ms,
            agree: Box::new(move |other| config.key.agree(other)),
        };
        let core =
            DiscoveryCore::new(home, policy::discovery(settings), kith_store::random_number());
        let driver = DiscoveryDriver::new(cores.clone(), view.clone());
        let line = lifeline(Child::GlobalDiscovery);
        discovery_ctx.run(GlobalDiscovery::new(core, driver, &shared, line));

        let access = Access { roster: roster.clone(), hold, ..Access::default() };
        let core = TopologyCore::new(identity, policy::topology(settings), crypto.clone())
            .with_session(kith_store::random_number())
            .with_tags(settings.tags.clone())
            .with_directory(config.directory, &config.book, access);
        let card = core.card();
        let ports = topology::Ports {
            cores: cores.clone(),
            card: to(&registry),
            save: outputs.save_directory.clone(),
            view: config.view,
            stdout: config.voice,
            hooks: config.hooks,
            shared: shared.clone(),
        };
        let driver = TopologyDriver::new(&core, ports);
        topology_ctx.run(Topology::new(core, driver, &shared, lifeline(Child::Topology)));

        let core = FailureDetector::new(policy::heartbeats(settings), config.seed ^ 1);
        let driver = HeartbeatDriver::new(cores.clone(), view);
        start_heartbeat(Heartbeat::new(core, driver, &shared, lifeline(Child::Heartbeat)));

        let core = Peers::new(config.home, policy::peers(settings), config.book, config.seed)
            .with_members(roster, hold);
        let ports = peer_registry::Ports {
            cores: cores.clone(),
            open: outputs.open.clone(),
            close: outputs.close.clone(),
            save: outputs.save.clone(),
            ask_router: outputs.ask_router.clone(),
            labels: outputs.labels.clone(),
        };
        let save_every = settings.network.controller.peer_file_dump_interval;
        let driver = RegistryDriver::new(ports, card, config.alarms, save_every, &shared.cadence);
        registry_ctx.run(PeerRegistry::new(core, driver, &shared, lifeline(Child::Registry)));
        Mesh { registry, heartbeat, topology, members, discovery, cores, shared, crypto, outputs }
    }

    /// What connections use, with the limits from these settings.
    pub fn ports_of_links(&self, settings: &Settings) -> Arc<connection::Ports> {
        let outputs = &self.outputs;
        Arc::new(connection::Ports {
            shared: self.shared.clone(),
            crypto: self.crypto.clone(),
            access: to(&self.registry),
            handshaken: to(&self.registry),
            confirmed: to(&self.registry),
            closed: to(&self.registry),
            cores: self.cores.clone(),
            members: connection::MemberPorts {
                summary: to(&self.members),
                statements: to(&self.members),
                redeem: to(&self.members),
                may_join: to(&self.members),
            },
            wholes: outputs.wholes.clone(),
            folder_wholes: outputs.folder_wholes.clone(),
            replicas: outputs.replicas.clone(),
            opened: outputs.opened.clone(),
            handshake: settings.network.link.handshake_timeout,
            stalled: settings.network.link.stalled_timeout,
            lanes: settings.network.link.lanes,
            compression: settings.network.link.compression,
        })
    }

    pub fn arrivals(&self) -> Recipient<Arrived> {
        to(&self.registry)
    }

    pub fn carried_arrivals(&self) -> Recipient<CarriedArrived> {
        to(&self.registry)
    }

    pub fn configure(&self, settings: &Arc<Settings>) {
        send_unbounded(&to(&self.registry), Configure(settings.clone()));
        send_unbounded(&to(&self.heartbeat), Configure(settings.clone()));
        send_unbounded(&to(&self.topology), Configure(settings.clone()));
        send_unbounded(&to(&self.members), Configure(settings.clone()));
        send_unbounded(&to(&self.discovery), Configure(settings.clone()));
    }

    pub fn stop(&self) {
        send_unbounded(&to(&self.registry), Stop);
        send_unbounded(&to(&self.heartbeat), Stop);
        send_unbounded(&to(&self.topology), Stop);
        send_unbounded(&to(&self.members), Stop);
        send_unbounded(&to(&self.discovery), Stop);
    }
}
