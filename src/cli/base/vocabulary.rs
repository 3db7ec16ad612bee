//! The words that people read in place of the column names and state values that scripts rely on.

use kith_api::shapes::{Kind, NodeState, Peer, Status, Transfer};
use kith_base::text::variant_name;
use kith_mesh::peers::LinkPhase;
use kith_pieces::rows::TransferPhase;
use kith_text::quantity;

use super::terminal_style::TerminalStyle;

impl TerminalStyle {
    /// Whether stdout is a terminal, even one that cannot be redrawn. Other output keeps its released fields.
    pub fn is_for_people(self) -> bool {
        self.terminal || self.columns.is_some()
    }

    /// Chooses between the wording for people and the released one.
    pub fn word<T>(self, people: T, scripts: T) -> T {
        if self.is_for_people() { people } else { scripts }
    }
}

/// Whether a node of the graph is online.
pub fn presence(state: NodeState) -> &'static str {
    online_or_offline(matches!(state, NodeState::Alive | NodeState::Suspect))
}

/// Whether a device is online. One that has just connected is, although the graph may lack it.
pub fn device_state(peer: &Peer) -> &'static str {
    online_or_offline(peer.is_online())
}

fn online_or_offline(is_online: bool) -> &'static str {
    if is_online { "online" } else { "offline" }
}

/// How traffic reaches a device.
pub fn connection(peer: &Peer) -> &'static str {
    match peer.link {
        LinkPhase::Up if peer.over.is_empty() => "direct",
        _ if peer.is_online() && !peer.banned && !peer.refused => "relayed",
        LinkPhase::Connecting => "connecting",
        LinkPhase::Up | LinkPhase::Down => "-",
    }
}

/// How much of the network can be reached.
pub fn reach(status: &Status) -> String {
    let others = status.nodes_alive.saturating_sub(1).max(status.links);
    format!("{} online", quantity(others as u64, "other device"))
}

/// What a transfer is doing.
pub fn activity(transfer: &Transfer) -> &'static str {
    match transfer.phase {
        TransferPhase::Waiting => "queued",
        TransferPhase::Hashing => "reading",
        TransferPhase::Seeking => "searching",
        TransferPhase::Fetching => "downloading",
        TransferPhase::Full => "disk full",
        TransferPhase::Done if transfer.kind == Kind::Share => "shared",
        TransferPhase::Finishing
        | TransferPhase::Done
        | TransferPhase::Stopped
        | TransferPhase::Failed => variant_name(transfer.phase),
    }
}
