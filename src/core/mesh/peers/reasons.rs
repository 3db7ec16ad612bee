//! Why a connection ended or was refused, in words, with the command that would allow the link.

use std::net::SocketAddr;

use kith_base::text::program::{KITH, PROGRAM};

use super::{CloseReason, ConnectionEnd};
use crate::NodeId;
use crate::access::Access;
use crate::trust::DenialReason;

/// The problem of a peer that refuses this node because it knows of its removal.
pub const REFUSED_AS_REMOVED: &str = "this device was removed from the network";

/// The problem of a peer that speaks only protocol 1.
pub const NEEDS_UPGRADE: &str =
    "it runs kith 0.6 or older, and cannot connect until it is upgraded";

/// A stranger is not told what the member list says. A removed device learns it from the signed
/// removal.
impl From<DenialReason> for CloseReason {
    fn from(reason: DenialReason) -> CloseReason {
        match reason {
            DenialReason::Banned => CloseReason::Banned,
            DenialReason::NotNamed | DenialReason::Removed | DenialReason::NotMember => {
                CloseReason::NotNamed
            }
            DenialReason::LabelTaken(_) => CloseReason::LabelTaken,
        }
    }
}

impl CloseReason {
    /// Whether a person has chosen to end the link.
    pub(super) fn is_on_purpose(self) -> bool {
        self.is_decision() || self == CloseReason::Disconnected
    }

    /// Whether a person has to change something before there can be a link.
    pub(super) fn is_decision(self) -> bool {
        matches!(
            self,
            CloseReason::Banned
                | CloseReason::NotNamed
                | CloseReason::LabelTaken
                | CloseReason::WrongNetwork
        )
    }
}

impl ConnectionEnd {
    /// Whether the other end refuses the link for a lasting reason. Dialling again soon would change nothing.
    pub(super) fn is_on_purpose(&self) -> bool {
        match self {
            ConnectionEnd::Said(bye, _) => bye.is_on_purpose(),
            _ => *self == ConnectionEnd::WrongNetwork,
        }
    }
}

pub(super) fn in_words(how: &ConnectionEnd, addr: SocketAddr) -> String {
    match how {
        ConnectionEnd::Refused => format!("kith isn't running at {addr}"),
        ConnectionEnd::TimedOut => "timed out".into(),
        ConnectionEnd::Lost => "connection lost".into(),
        ConnectionEnd::Said(bye, _) => match bye {
            CloseReason::Leaving => "it shut down".into(),
            CloseReason::Duplicate => "duplicate connection".into(),
            CloseReason::Superseded => "a newer instance of this node is connected to it".into(),
            CloseReason::Full => "it has reached its connection limit".into(),
            CloseReason::Surplus => "the connection is no longer needed".into(),
            CloseReason::Banned => "this node is banned there".into(),
            CloseReason::NotNamed => {
                "it accepts only pinned or allowed devices, and this node is neither".into()
            }
            CloseReason::LabelTaken => "it knows this node's name under a different key".into(),
            CloseReason::WrongNetwork => {
                "it belongs to another network, or the secret differs".into()
            }
            CloseReason::Disconnected => "its user closed the connection".into(),
            CloseReason::Silent => "it received no heartbeats from this node".into(),
            CloseReason::Myself => "that is this node".into(),
            CloseReason::Protocol => "it reported a protocol error".into(),
            CloseReason::Stalled => "it could not send fast enough".into(),
        },
        ConnectionEnd::WrongIdentity { found } => {
            format!("{} answers at {addr} instead", found.short())
        }
        ConnectionEnd::WrongNetwork => {
            "it belongs to another network, or the secret differs".into()
        }
        ConnectionEnd::Outdated { .. } => NEEDS_UPGRADE.into(),
        ConnectionEnd::Broken(why) => why.clone(),
        ConnectionEnd::Stalled => "its send queues stayed full".into(),
        ConnectionEnd::Ours => "closed by this node".into(),
    }
}

/// How a connection ended, in words, with the command that would let this node (`me`) in.
pub(super) fn explain(
    how: &ConnectionEnd,
    addr: SocketAddr,
    me: &NodeId,
    access: &Access,
) -> String {
    let remedy = match how {
        ConnectionEnd::Said(CloseReason::NotNamed, _) if access.is_removed(me) => {
            return REFUSED_AS_REMOVED.into();
        }
        ConnectionEnd::Said(CloseReason::NotNamed, _) if access.roster.is_some() => {
            return "this node is not on its member list, or is not pinned there".into();
        }
        ConnectionEnd::Said(CloseReason::Banned, _) => {
            format!("on that device, run: {PROGRAM} unban {}", me.short())
        }
        ConnectionEnd::Said(CloseReason::NotNamed, _) => {
            format!(
                "on that device, run: {PROGRAM} pin {me}; with a member list, ask an admin for an invitation"
            )
        }
        ConnectionEnd::Said(CloseReason::LabelTaken, _) => {
            format!(
                "if this device was reinstalled, {PROGRAM} devices on the other one shows the command that admits it"
            )
        }
        _ => return in_words(how, addr),
    };
    format!("{} ({remedy})", in_words(how, addr))
}

/// Why this node refuses a node that it dialled.
pub(super) fn refused_here(id: &NodeId, bye: CloseReason, access: &Access) -> String {
    if let Err(reason @ (DenialReason::Removed | DenialReason::NotMember)) = access.check(id) {
        return format!("{} answered, but was refused: {reason}", id.short());
    }
    let id = id.short();
    match bye {
        CloseReason::Myself => "that is this node".into(),
        CloseReason::Banned => format!("{id} answered, but is banned here ({KITH} unban {id})"),
        CloseReason::NotNamed => {
            format!(
                "{id} answered, but this node accepts only pinned or allowed devices ({KITH} pin {id})"
            )
        }
        CloseReason::LabelTaken => format!(
            "{id} answered, but its name belongs to a different key here (see {KITH} devices)"
        ),
        CloseReason::Full => {
            format!("{id} answered, but this node has reached its connection limit")
        }
        CloseReason::Superseded => {
            format!("{id} answered, but a newer instance of it is already connected")
        }
        CloseReason::Leaving => "this node is stopping".into(),
        _ => format!("{id} answered, but was refused"),
    }
}
