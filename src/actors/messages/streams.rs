//! Messages about streams, carried links and forwarded ports.

use actix::Message;
use kith_mesh::NodeId;
use kith_net::streams::LinkStream;
use kith_net::tunnel::pipe::{PipeReceiver, PipeSender};
use kith_store::web_grants::WebGrant;
use kith_streams::StreamTarget;
use kith_streams::forward_spec::ForwardSpec;
use kith_streams::offer::PortOffer;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use utoipa::ToSchema;

use super::Refused;

/// To the Forwarder: a peer opens a stream. If the message is lost, the stream ends.
#[derive(Message)]
#[rtype(result = "()")]
pub struct StreamOpened {
    pub peer: NodeId,
    /// Our end of the stream.
    pub stream: LinkStream,
    pub to: StreamTarget,
}

/// To the PeerRegistry: a connection arrived inside a stream. If the message is lost, the stream ends.
#[derive(Message)]
#[rtype(result = "()")]
pub struct CarriedArrived {
    pub stream: LinkStream,
    /// The neighbor that the stream came over.
    pub carrier: NodeId,
}

/// To the Forwarder: connect a pipe with a TCP port of a node, once there is a link to the node.
#[derive(Message)]
#[rtype(result = "Result<(PipeSender, PipeReceiver), Refused>")]
pub struct OpenPort {
    pub to: NodeId,
    pub port: u16,
    /// Only ask whether the port is offered. The service is not contacted, and the pipe fails with the node's answer.
    pub probe: bool,
}

/// To the Forwarder: manage access to this node's web UI through the mesh. The answer lists the grants afterwards.
#[derive(Debug, Message)]
#[rtype(result = "Result<Vec<NodeId>, Refused>")]
pub enum WebUiAccess {
    /// Change nothing.
    List,
    /// Allow a node to open the web UI.
    Grant(NodeId),
    /// Delete a node's grant, and end its connections.
    Revoke(NodeId),
    /// Hand the connections of granted nodes to this queue.
    Serve(mpsc::Sender<WebUiConnection>),
}

/// A connection of another node to this node's web UI.
#[derive(Debug)]
pub struct WebUiConnection {
    /// The grant that admitted it.
    pub grant: WebGrant,
    /// Sends to the node.
    pub sender: PipeSender,
    /// Receives from the node.
    pub receiver: PipeReceiver,
}

/// To the Forwarder: forward a port of this machine to a port of another node. The answer is the number of the port
/// here.
#[derive(Message)]
#[rtype(result = "Result<u16, Refused>")]
pub struct OpenForward {
    /// The ports.
    pub spec: ForwardSpec,
    /// Whether the forward is saved for later runs.
    pub save: bool,
}

/// To the Forwarder: close a port of this machine that leads to another node.
#[derive(Message)]
#[rtype(result = "Result<(), Refused>")]
pub struct CloseForward(pub u16);

/// To the Forwarder: offer a port. The answer is the offer in force, and whether it was saved for
/// later runs.
#[derive(Message)]
#[rtype(result = "Result<(PortOffer, bool), Refused>")]
pub struct AddOffer {
    pub offer: PortOffer,
    /// Whether the nodes of an earlier offer of the port keep it.
    pub keeps_earlier: bool,
}

/// To the Forwarder: withdraw the offer of a port.
#[derive(Message)]
#[rtype(result = "Result<(), Refused>")]
pub struct StopOffer(pub u16);

/// To the Forwarder: list the forwarded and the offered ports.
#[derive(Message)]
#[rtype(result = "ForwardsReport")]
pub struct ForwardsWanted;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ForwardsReport {
    /// The local ports that lead to other nodes.
    pub forwards: Vec<ForwardRow>,
    /// The nodes and ports that clients of the API use, or have failed to use.
    pub stdio: Vec<(NodeId, u16, ForwardUsage)>,
    pub offers: Vec<OfferRow>,
    /// The totals.
    pub figures: ForwardFigures,
    /// Why the saved forwards and offers cannot be read.
    pub problem: Option<String>,
}

/// Where a forward or an offer is defined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = DefinedIn)]
pub enum ForwardSource {
    /// Nowhere: it lasts until the daemon stops.
    Temporary,
    /// In the state directory, by a command.
    Saved,
    /// In the settings.
    Settings,
}

/// The connections of a forward or an offer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ForwardUsage {
    pub open: u32,
    /// How many of them wait to be resumed.
    pub interrupted: u32,
    /// Bytes sent to other nodes.
    pub sent: u64,
    /// Bytes received from other nodes.
    pub received: u64,
    /// Why the last connection failed, if it did.
    pub problem: Option<String>,
}

/// A port of this machine that leads to another node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardRow {
    /// The port here, on 127.0.0.1.
    pub local: u16,
    /// The other node: its id, or its label as the settings name it.
    pub to: String,
    /// The port of the other node.
    pub port: u16,
    /// Where the forward is defined.
    pub source: ForwardSource,
    /// Whether the local port is open.
    pub listening: bool,
    pub usage: ForwardUsage,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OfferRow {
    pub offer: PortOffer,
    /// Where the offer is defined.
    pub source: ForwardSource,
    /// The nodes that are connected.
    pub clients: Vec<ClientRow>,
    pub usage: ForwardUsage,
}

/// A node that is connected to an offered port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientRow {
    pub peer: NodeId,
    pub open: u32,
    /// How many of them wait to be resumed.
    pub interrupted: u32,
}

/// The totals of the Forwarder, for metrics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ForwardFigures {
    /// Open connections to offered ports.
    pub incoming: usize,
    /// Open connections to other nodes.
    pub outgoing: usize,
    /// Connections that wait to be resumed.
    pub interrupted: usize,
    /// Maximum number of connections.
    pub limit: usize,
    /// Connections that delivered all data.
    pub completed: u64,
    /// Connections that ended in a reset.
    pub failed: u64,
    /// Streams of other nodes that were refused.
    pub refused: u64,
    /// Moves of a connection to a new stream.
    pub resumed: u64,
    /// Bytes sent to other nodes.
    pub sent: u64,
    /// Bytes received from other nodes.
    pub received: u64,
    /// Bytes in replay buffers.
    pub buffered: usize,
    /// Streams that this node relays for others.
    pub relayed: usize,
}

/// To the Forwarder: the pinned labels have changed. It is never lost.
#[derive(Message)]
#[rtype(result = "()")]
pub struct LabelsPinned {
    pub labels: std::collections::BTreeMap<String, NodeId>,
    /// The node that this node's owner has just unpinned.
    pub unpinned: Option<NodeId>,
}
