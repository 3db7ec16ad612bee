//! Events, effects and settings of the forwarder.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use kith_mesh::NodeId;
use kith_mesh::access::Access;
use kith_mesh::graph::NodeChange;
use kith_mesh::peers::LinkUse;
use kith_mesh::record::Record;

use crate::frame::{StreamTarget, TunnelRequest};
use crate::offer::{PortOffer, Service};

/// Identifies a stream, or a forwarded connection. The driver chooses this number. The handle of an outgoing
/// connection is also the id of its tunnel, so it must not repeat after a restart.
pub type StreamHandle = u64;

#[derive(Clone, Debug, Default)]
pub struct Policy {
    /// The ports that others may reach. Only ids count, so names must have been bound to keys.
    pub offers: Vec<PortOffer>,
    /// Maximum number of streams that this node carries for others at once; 0: none.
    pub carried_max: usize,
    /// Maximum number of forwarded connections, incoming and outgoing together.
    pub connections_max: usize,
    /// How long an interrupted connection waits to be resumed.
    pub resume_timeout: Duration,
}

#[derive(Clone, Debug)]
pub enum Event {
    /// A link to a peer is up, direct or carried. It may replace an earlier one.
    LinkUp {
        peer: NodeId,
        card: Record,
        /// Whether the link is direct: no other node carries it.
        direct: bool,
    },
    /// There is no link to the peer any more.
    LinkDown {
        peer: NodeId,
    },
    /// These nodes have changed in the graph.
    Nodes(Vec<NodeChange>),
    /// A relay did not connect this node with a peer.
    RelayFailed {
        peer: NodeId,
        /// The relay and its reason.
        why: String,
    },
    /// One end has decided against a link between this node and a peer.
    LinkDenied {
        peer: NodeId,
        /// The decision.
        why: String,
    },
    /// A peer opens a stream here.
    Opened {
        handle: StreamHandle,
        peer: NodeId,
        to: StreamTarget,
    },
    /// A connection from this machine needs a stream to a port of another node.
    Wanted {
        handle: StreamHandle,
        to: NodeId,
        port: u16,
    },
    /// The other node has accepted an outgoing connection.
    Established {
        handle: StreamHandle,
    },
    /// The stream of a tunnel has broken.
    Detached {
        handle: StreamHandle,
        /// Which of the tunnel's streams it was.
        attempt: u64,
    },
    /// A stream or connection is over, or nobody waits for it any more.
    Ended {
        handle: StreamHandle,
    },
    /// Which nodes this node deals with.
    Access(Arc<Access>),
    Configure(Policy),
    /// The nodes that may open the web UI from now on.
    WebUiGrants(BTreeSet<NodeId>),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Accept a link that runs inside the stream.
    HandToAcceptor(StreamHandle),
    /// Connect the stream with an offered service. The stream's handle now identifies the connection.
    Connect {
        handle: StreamHandle,
        /// The offered port.
        port: u16,
        /// Where the port leads.
        service: Service,
    },
    /// Continue an incoming connection on a new stream.
    Resume { handle: StreamHandle, connection: StreamHandle },
    /// Open a stream to the neighbor `next`, and pass bytes between the new stream and the stream `handle` in both
    /// directions.
    PassOn {
        /// The stream that a peer has opened.
        handle: StreamHandle,
        /// The neighbor.
        next: NodeId,
        to: StreamTarget,
    },
    /// Open a stream for an outgoing connection. It replaces the connection's earlier stream.
    Open { handle: StreamHandle, peer: NodeId, request: TunnelRequest },
    /// Drop a stream without a reason, so that its tunnel tries another one.
    Discard(StreamHandle),
    /// End the stream or connection at once.
    Refuse {
        handle: StreamHandle,
        /// The reason, for people at both ends.
        why: String,
    },
    /// Pass on what has already arrived for a connection that cannot be resumed, then end it.
    GiveUp { handle: StreamHandle, why: String },
    /// End a new connection, because no link to its node came up.
    NoLink {
        handle: StreamHandle,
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
        peer: NodeId,
        /// What depends on the link.
        usage: LinkUse,
    },
}
