//! Events, effects and settings of the forwarder.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::mesh::NodeId;
use crate::mesh::access::Access;
use crate::mesh::graph::NodeChange;
use crate::mesh::peers::LinkUse;
use crate::mesh::record::Record;
use crate::streams::frame::StreamTarget;
use crate::streams::offer::{Offer, Service};

/// Identifies a stream, or a forwarded connection. The driver chooses this number. The ticket of an outgoing
/// connection is also the id of its tunnel, so it must not repeat after a restart. It has nothing to do with the ticket
/// of a file.
pub type Ticket = u64;

/// The settings of the forwarder.
#[derive(Clone, Debug, Default)]
pub struct Policy {
    /// The ports that others may reach. Only ids count, so names must have been bound to keys.
    pub offers: Vec<Offer>,
    /// Maximum number of streams that this node carries for others at once; 0: none.
    pub carried_max: usize,
    /// Maximum number of forwarded connections, incoming and outgoing together.
    pub connections_max: usize,
    /// How long an interrupted connection waits to be resumed.
    pub resume_timeout: Duration,
}

/// What the forwarder handles.
#[derive(Clone, Debug)]
pub enum Event {
    /// A link to a peer is up, direct or carried. It may replace an earlier one.
    LinkUp {
        /// The peer.
        peer: NodeId,
        /// The card of the peer.
        card: Record,
        /// Whether the link is direct: no other node carries it.
        direct: bool,
    },
    /// There is no link to the peer any more.
    LinkDown {
        /// The peer.
        peer: NodeId,
    },
    /// These nodes have changed in the graph.
    Nodes(Vec<NodeChange>),
    /// A relay did not connect this node with a peer.
    RelayFailed {
        /// The peer.
        peer: NodeId,
        /// The relay and its reason.
        why: String,
    },
    /// One end has decided against a link between this node and a peer.
    LinkDenied {
        /// The peer.
        peer: NodeId,
        /// The decision.
        why: String,
    },
    /// A peer opens a stream here.
    Opened {
        /// The stream.
        ticket: Ticket,
        /// The peer.
        peer: NodeId,
        /// Where the stream is to lead.
        to: StreamTarget,
    },
    /// A connection from this machine needs a stream to a port of another node.
    Wanted {
        /// The connection.
        ticket: Ticket,
        /// The node.
        to: NodeId,
        /// The port of that node.
        port: u16,
    },
    /// The other node has accepted an outgoing connection.
    Established {
        /// The connection.
        ticket: Ticket,
    },
    /// The stream of a tunnel has broken.
    Detached {
        /// The connection.
        ticket: Ticket,
        /// Which of the tunnel's streams it was.
        attempt: u64,
    },
    /// A stream or connection is over, or nobody waits for it any more.
    Ended {
        /// The stream or connection.
        ticket: Ticket,
    },
    /// Which nodes this node deals with.
    Access(Arc<Access>),
    /// New settings.
    Configure(Policy),
    /// The nodes that may open the web UI from now on.
    WebUiGrants(BTreeSet<NodeId>),
}

/// What the driver of the forwarder must do.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Accept a link that runs inside the stream.
    HandToAcceptor(Ticket),
    /// Connect the stream with an offered service. The stream's ticket now identifies the connection.
    Connect {
        /// The stream.
        ticket: Ticket,
        /// The offered port.
        port: u16,
        /// Where the port leads.
        service: Service,
    },
    /// Continue an incoming connection on a new stream.
    Resume {
        /// The stream.
        ticket: Ticket,
        /// The connection.
        connection: Ticket,
    },
    /// Open a stream to the neighbor `next`, and pass bytes between the new stream and the stream `ticket` in both
    /// directions.
    PassOn {
        /// The stream that a peer has opened.
        ticket: Ticket,
        /// The neighbor.
        next: NodeId,
        /// Where the new stream is to lead.
        to: StreamTarget,
    },
    /// Open a stream for an outgoing connection. It replaces the connection's earlier stream.
    Open {
        /// The connection.
        ticket: Ticket,
        /// The peer.
        peer: NodeId,
        /// A tunnel, or a plain port if the peer does not support tunnels.
        to: StreamTarget,
    },
    /// Drop a stream without a reason, so that its tunnel tries another one.
    Discard(Ticket),
    /// End the stream or connection at once.
    Refuse {
        /// The stream or connection.
        ticket: Ticket,
        /// The reason, for people at both ends.
        why: String,
    },
    /// Pass on what has already arrived for a connection that cannot be resumed, then end it.
    GiveUp {
        /// The connection.
        ticket: Ticket,
        /// The reason.
        why: String,
    },
    /// End a new connection, because no link to its node came up.
    NoLink {
        /// The connection.
        ticket: Ticket,
        /// The node.
        peer: NodeId,
        /// Why the last relay failed, if one was tried.
        relay: Option<String>,
    },
    /// Request a link to the node with this id.
    NeedLink(NodeId),
    /// Redial lost neighbors, because an interrupted connection waits for the network to return.
    Recover,
    /// Tell the registry what depends on the link to a peer.
    LinkUse {
        /// The peer.
        peer: NodeId,
        /// What depends on the link.
        usage: LinkUse,
    },
}
