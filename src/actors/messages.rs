//! The messages between actors. The comment of each message names the receiver, and says what the loss of the message
//! costs. Events of cores are in [`kith_core::wiring`].

mod asked;
mod browsing;
mod folders;
mod mail;
mod members;
mod pieces;
mod replicas;
mod streams;

use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;

use actix::Message;
pub use asked::*;
pub use browsing::*;
pub use folders::*;
use kith_core::wire::ByeFrame;
use kith_mesh::address_book::AddressBook;
use kith_mesh::peers::{AddressFrame, ConnectionEnd};
pub use kith_mesh::peers::{Evidence, LinkPhase, PeerRow};
use kith_mesh::record::Record;
use kith_mesh::trust::DenialReason;
use kith_mesh::{ConnId, Core, NodeId};
use kith_net::lanes::Link;
use kith_net::session::Origin;
pub use mail::*;
pub use members::*;
pub use pieces::*;
pub use replicas::*;
pub use streams::*;
use tokio::sync::oneshot;

// ---- start and end of actors: these messages are never lost ----

/// To the Supervisor: a child has ended.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Exited {
    pub child: Child,
    /// The generation of actors that the child belongs to.
    pub generation: u64,
    /// Whether the child panicked.
    pub crashed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Child {
    Registry,
    Heartbeat,
    Topology,
    Members,
    GlobalDiscovery,
    Disk,
    Exchange,
    Courier,
    Forwarder,
    Folders,
    /// A thread that reads or writes letters.
    Letterbox,
    /// A thread for cryptography.
    Sealers,
    /// A thread that reads or writes files.
    Shelf,
    Listener,
    Control,
    Discovery,
    PortMapper,
    Connection(ConnId),
}

/// To the Supervisor: the control API listens.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Answers;

/// To the Supervisor: read the settings without applying them, and list the changed keys that need a restart.
#[derive(Message)]
#[rtype(result = "Result<Vec<&'static str>, Refused>")]
pub struct PendingRestartWanted;

/// To any actor: end now.
#[derive(Clone, Copy, Message)]
#[rtype(result = "()")]
pub struct Stop;

/// To every actor around a core: apply these settings.
#[derive(Clone, Message)]
#[rtype(result = "()")]
pub struct Configure(pub Arc<kith_settings::Settings>);

// ---- connections ----

/// To the PeerRegistry: a connection arrived. If the message is lost, the socket closes.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Arrived {
    /// The socket, in non-blocking mode.
    pub socket: TcpStream,
    /// The address of the other end.
    pub from: SocketAddr,
}

/// To the Supervisor: start a Connection. Never lost.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Open {
    pub conn: ConnId,
    /// How the connection is made, for example dialled or accepted.
    pub origin: Origin,
    /// Our newest card.
    pub card: Record,
}

/// To the Supervisor: end a Connection. Never lost.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Close {
    pub conn: ConnId,
    /// The last frame to send.
    pub bye: ByeFrame,
}

/// To a Connection: send this frame and end.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Hangup {
    /// The last frame to send.
    pub bye: ByeFrame,
}

/// To the PeerRegistry, during a handshake: say whether this node deals with a peer.
#[derive(Message)]
#[rtype(result = "Result<(), DenialReason>")]
pub struct CheckAccess(pub NodeId);

/// To the PeerRegistry: the handshake of a connection is done. The answer says whether the connection becomes the link.
#[derive(Message)]
#[rtype(result = "Verdict")]
pub struct Handshaken {
    /// The peer's verified card.
    pub card: Record,
    /// Sends frames to the peer.
    pub link: Link,
    /// First measure of the round trip, microseconds; 0 if there is none.
    pub rtt_us: u32,
    /// The local address of the connection; none if other nodes carry it.
    pub local: Option<SocketAddr>,
}

/// To the PeerRegistry: the first frame has arrived over a link that we dialled. This shows that the other end has kept
/// the link. If the message is lost, the caller that requested this dial gets no answer until the link ends.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Confirmed {
    pub conn: ConnId,
}

/// Whether a handshaken connection becomes a link.
#[derive(Debug)]
pub enum Verdict {
    /// The connection becomes the link.
    Keep,
    /// The connection sends this frame and ends.
    Decline(ByeFrame),
    /// The connection sends this frame, and ends as surplus.
    Introduce(AddressFrame),
    /// The verdict comes later.
    Wait(oneshot::Receiver<Verdict>),
}

/// To the PeerRegistry: a connection has ended. Never lost.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Closed {
    pub conn: ConnId,
    pub how: ConnectionEnd,
}

/// To the Supervisor and the PortMapper: a link with another machine came up, so the router may be asked to forward our
/// port. Never lost.
#[derive(Message)]
#[rtype(result = "()")]
pub struct AskRouter {
    /// The external port that a router last granted.
    pub previous: Option<std::num::NonZeroU16>,
}

// ---- events of cores ----

/// An event for the actor around the core `C`. [`kith_core::wiring`] says which events must arrive, and what the loss of
/// other events costs.
pub struct Tell<C: Core> {
    pub event: C::Event,
    /// The link that the event is about, if any.
    pub link: Option<LinkRef>,
}

impl<C: Core> Tell<C> {
    /// An event that is not about a link.
    pub fn new(event: C::Event) -> Tell<C> {
        Tell { event, link: None }
    }
}

impl<C: Core + 'static> Message for Tell<C> {
    type Result = ();
}

/// The link that an event is about.
#[derive(Clone, Debug)]
pub enum LinkRef {
    /// The link is up. The receiver of the event replaces its earlier link to the peer, if any, by this link.
    Up(Link),
    /// The link to this peer is gone.
    Down(NodeId),
    /// The event comes from this connection, and is dropped unless the connection still is the link to the peer.
    From(NodeId, ConnId),
}

/// To the PeerRegistry: our newest card, which new connections send first.
#[derive(Message)]
#[rtype(result = "()")]
pub struct CardChanged(pub Record);

/// To the Topology and the PeerRegistry: say goodbye to the network, because the links will be closed. Never lost.
#[derive(Clone, Copy, Message)]
#[rtype(result = "()")]
pub struct Goodbye {
    /// Whether to also forget the peers that this node was linked with.
    pub forget: bool,
}

// ---- disk ----

/// To the Disk: save the address book. The answer comes once the book is synced or saving has failed.
#[derive(Message)]
#[rtype(result = "Result<(), String>")]
pub struct SaveBook(pub AddressBook);

/// To Disk: save the directory. The answer says whether it is saved.
#[derive(Message)]
#[rtype(result = "bool")]
pub struct SaveDirectory(pub Vec<kith_mesh::directory::SavedDevice>);
