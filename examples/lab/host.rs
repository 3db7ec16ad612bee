//! One node: the daemon's actors for the mesh, and one actor in place of the Supervisor and all services. That actor
//! starts and ends connections, counts links, and ignores all other messages.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use actix::{Actor, Addr, ArbiterHandle, AsyncContext, Context, Handler};
use kith::actors::connection::{self, Connection};
use kith::actors::listener::Listener;
use kith::actors::mesh::{Mesh, MeshConfig, MeshOutputs};
use kith::actors::messages::{
    AskRouter, Child, Close, Exited, Hangup, LabelsPinned, LinkRef, Open, ReplicaCalled, SaveBook,
    SaveDirectory, StreamOpened, Tell, WholeFrom,
};
use kith::actors::{Lifeline, StdoutPrinter, send_unbounded, to};
use kith::alarms::Alarms;
use kith::folders::Folders;
use kith::hooks::Dispatcher;
use kith::mail::courier::Courier;
use kith::mesh::address_book::AddressBook;
use kith::mesh::peers::LocalNode;
use kith::mesh::record::Card;
use kith::mesh::topology::Identity as Said;
use kith::mesh::view::View;
use kith::mesh::{ConnId, NodeId};
use kith::net::cadence::Cadence;
use kith::net::counters::LinkCounters;
use kith::net::session::{Clock, LinkContext};
use kith::net::tls::Tls;
use kith::pieces::exchange::Exchange;
use kith::settings::Settings;
use kith::store::identity::Identity;
use kith::store::unix_ms;
use kith::streams::forwarder::Forwarder;
use kith::wire::bounded::Text;
use socket2::{Domain, Socket, Type};
use tokio::sync::watch;

/// Maximum number of connections waiting to be accepted, as in the daemon.
const BACKLOG: i32 = 1024;

/// The actual links of a node, updated at each change.
#[derive(Default)]
pub struct Links {
    /// The linked peers.
    pub now: Mutex<BTreeSet<NodeId>>,
    /// The highest number of links so far.
    pub most: AtomicUsize,
    /// Number of links that have ended.
    pub lost: AtomicU64,
    /// Number of actors that panicked.
    pub crashed: AtomicU64,
}

impl Links {
    /// The peers that the node is linked with.
    pub fn peers(&self) -> BTreeSet<NodeId> {
        self.now.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn changed(&self, peer: NodeId, up: bool) {
        let mut now = self.now.lock().unwrap_or_else(PoisonError::into_inner);
        if up {
            now.insert(peer);
            self.most.fetch_max(now.len(), Ordering::Relaxed);
        } else if now.remove(&peer) {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// A running node, as the lab sees it.
pub struct Node {
    /// The id of the node.
    pub id: NodeId,
    /// The address that the node listens on.
    pub addr: SocketAddr,
    /// The graph that this node knows.
    pub view: watch::Receiver<Arc<View>>,
    /// The actual links of the node.
    pub links: Arc<Links>,
    /// Counters of what this node sends and receives.
    pub tally: Arc<LinkCounters>,
}

/// The threads that a node runs on. As in the daemon, links have their own threads, so that they do not wait for the
/// other actors.
#[derive(Clone)]
pub struct Threads {
    /// The thread of PeerRegistry, Heartbeat and Topology.
    pub mesh: ArbiterHandle,
    /// The threads of the links.
    pub net: Vec<ArbiterHandle>,
}

/// Starts a node.
pub fn start(
    label: &str,
    settings: &Arc<Settings>,
    seeds: &[SocketAddr],
    threads: Threads,
) -> Result<Node, String> {
    let cannot = |what: &str, why: &dyn std::fmt::Display| format!("{label}: cannot {what}: {why}");
    let identity = Identity::generate().map_err(|e| cannot("make an identity", &e))?;
    let id = identity.id();
    let (socket, addr) = listen().map_err(|e| cannot("listen", &e))?;
    let start_ms = unix_ms();
    let said = Said {
        hosts: Vec::new(),
        port: addr.port(),
        card: Card {
            network: Text::new(settings.network.name.clone()).unwrap_or_default(),
            label: Text::new(label.to_owned()).unwrap_or_default(),
            relay: settings.relay.packets.volunteer,
            mailbox: settings.relay.packets.mailbox,
            ..Card::default()
        },
        epoch: start_ms,
        start_ms,
    };
    let tally: Arc<LinkCounters> = Arc::default();
    let shared = Arc::new(LinkContext {
        tls: Tls::new(&identity).map_err(|e| cannot("set up TLS", &e))?,
        network: said.card.network.clone(),
        secret: Vec::new(),
        clock: Clock::new(),
        cadence: Cadence::new(Clock::new(), false),
        root: AtomicU64::new(0),
        counters: tally.clone(),
    });
    let nobody = View { me: id, changed_ms: start_ms, ..View::nothing() };
    let (tx, view) = watch::channel(Arc::new(nobody));
    let home = LocalNode {
        me: id,
        start_ms,
        listen: addr,
        advertise: Vec::new(),
        seeds: seeds.iter().copied().filter(|seed| *seed != addr).collect(),
        names: Vec::new(),
    };
    let links: Arc<Links> = Arc::default();
    let (settings, counted, mesh) = (settings.clone(), links.clone(), threads.mesh.clone());
    let build = move |ctx: &mut Context<Host>| {
        let me = ctx.address();
        let config = MeshConfig {
            generation: 0,
            settings: &settings,
            book: AddressBook { epoch: start_ms, ..AddressBook::default() },
            directory: Vec::new(),
            members: Default::default(),
            member_store: Default::default(),
            home,
            identity: said,
            crypto: Arc::new(identity),
            shared,
            hooks: Dispatcher::new(tx.subscribe(), Alarms::default(), None),
            view: tx,
            voice: StdoutPrinter::silent(),
            alarms: Alarms::default(),
            seed: id.head() ^ start_ms,
        };
        let mesh = Mesh::build(config, outputs(&me));
        let lifeline = Lifeline::new(to(&me), Child::Listener, 0);
        let arrivals = mesh.arrivals();
        let listener = Listener::start_in_arbiter(&threads.net[0], |_| {
            Listener::new(socket, arrivals, lifeline)
        });
        let ports = mesh.ports_of_links(&settings);
        let connections = BTreeMap::new();
        Host {
            _mesh: mesh,
            _listener: listener,
            ports,
            net: threads.net,
            connections,
            links: counted,
        }
    };
    Host::start_in_arbiter(&mesh, build);
    Ok(Node { id, addr, view, links, tally })
}

fn listen() -> std::io::Result<(TcpListener, SocketAddr)> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.set_nonblocking(true)?;
    socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
    socket.listen(BACKLOG)?;
    let socket = TcpListener::from(socket);
    let addr = socket.local_addr()?;
    Ok((socket, addr))
}

/// Takes the place of the Supervisor and of all services.
struct Host {
    /// Keeps the actors of the mesh running: they stop when this value is dropped.
    _mesh: Mesh,
    _listener: Addr<Listener>,
    ports: Arc<connection::Ports>,
    net: Vec<ArbiterHandle>,
    connections: BTreeMap<ConnId, Addr<Connection>>,
    links: Arc<Links>,
}

impl Actor for Host {
    type Context = Context<Self>;
}

/// The host receives all messages from the mesh.
fn outputs(host: &Addr<Host>) -> MeshOutputs {
    MeshOutputs {
        open: to(host),
        close: to(host),
        exited: to(host),
        ask_router: to(host),
        save: to(host),
        save_directory: to(host),
        exchange: to(host),
        courier: to(host),
        wholes: to(host),
        folders: to(host),
        folder_wholes: to(host),
        replicas: to(host),
        forwarder: to(host),
        opened: to(host),
        labels: to(host),
    }
}

impl Handler<Open> for Host {
    type Result = ();

    fn handle(&mut self, Open { conn, origin, card }: Open, ctx: &mut Context<Self>) {
        let lifeline = Lifeline::new(to(&ctx.address()), Child::Connection(conn), 0);
        let ports = self.ports.clone();
        let turn = usize::try_from(conn).unwrap_or(0) % self.net.len();
        let start =
            move |_: &mut Context<Connection>| Connection::new(conn, origin, card, ports, lifeline);
        self.connections.insert(conn, Connection::start_in_arbiter(&self.net[turn], start));
    }
}

impl Handler<Close> for Host {
    type Result = ();

    fn handle(&mut self, Close { conn, bye }: Close, _: &mut Context<Self>) {
        if let Some(connection) = self.connections.get(&conn) {
            send_unbounded(&to(connection), Hangup { bye });
        }
    }
}

impl Handler<Exited> for Host {
    type Result = ();

    fn handle(&mut self, Exited { child, crashed, .. }: Exited, _: &mut Context<Self>) {
        self.links.crashed.fetch_add(u64::from(crashed), Ordering::Relaxed);
        if let Child::Connection(conn) = child {
            self.connections.remove(&conn);
        }
    }
}

/// All nodes are on this machine, so no router is ever asked.
impl Handler<AskRouter> for Host {
    type Result = ();

    fn handle(&mut self, _: AskRouter, _: &mut Context<Self>) {}
}

/// The mesh sends news of links to the Exchange. The host receives this news in its place, and counts the links.
impl Handler<Tell<Exchange>> for Host {
    type Result = ();

    fn handle(&mut self, Tell { link, .. }: Tell<Exchange>, _: &mut Context<Self>) {
        match link {
            Some(LinkRef::Up(link)) => self.links.changed(link.peer, true),
            Some(LinkRef::Down(peer)) => self.links.changed(peer, false),
            Some(LinkRef::From(..)) | None => {}
        }
    }
}

/// A node here has no disk, so saving the address book does nothing and succeeds.
impl Handler<SaveBook> for Host {
    type Result = Result<(), String>;

    fn handle(&mut self, _: SaveBook, _: &mut Context<Self>) -> Self::Result {
        Ok(())
    }
}

impl Handler<SaveDirectory> for Host {
    type Result = bool;

    fn handle(&mut self, _: SaveDirectory, _: &mut Context<Self>) -> bool {
        true
    }
}

macro_rules! takes_no_notice {
    ($($message:ty),*) => {$(
        impl Handler<$message> for Host {
            type Result = ();

            fn handle(&mut self, _: $message, _: &mut Context<Self>) {}
        }
    )*};
}
takes_no_notice!(
    Tell<Courier>,
    Tell<Folders>,
    Tell<Forwarder>,
    StreamOpened,
    ReplicaCalled,
    WholeFrom,
    LabelsPinned
);
