//! Why a connection ended or was refused, in words, with the command that would allow the link.

use std::net::SocketAddr;

use super::{CloseReason, ConnectionEnd};
use crate::mesh::NodeId;
use crate::mesh::access::Access;
use crate::mesh::trust::DenialReason;

/// Released versions know no reasons about the member list, so the closest one that they know is sent.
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
            ConnectionEnd::Said(bye, _) => bye.is_decision() || *bye == CloseReason::Disconnected,
            _ => *self == ConnectionEnd::WrongNetwork,
        }
    }
}

/// How a connection ended, in words.
pub(super) fn in_words(how: &ConnectionEnd, addr: SocketAddr) -> String {
    match how {
        ConnectionEnd::Refused => format!("kith isn't running at {addr}"),
        ConnectionEnd::TimedOut => "no answer in time".into(),
        ConnectionEnd::Lost => "it broke without a goodbye".into(),
        ConnectionEnd::Said(bye, _) => match bye {
            CloseReason::Leaving => "it said goodbye".into(),
            CloseReason::Duplicate => "another link to the same node stays".into(),
            CloseReason::Superseded => "a newer boot of this node is linked there".into(),
            CloseReason::Full => "it has no free slot".into(),
            CloseReason::Surplus => "there are links enough without this one".into(),
            CloseReason::Banned => "this node is banned there".into(),
            CloseReason::NotNamed => "it lets only named nodes in, and this one is not".into(),
            CloseReason::LabelTaken => "this node's label belongs to another identity there".into(),
            CloseReason::WrongNetwork => "it is of another network, or the secret differs".into(),
            CloseReason::Disconnected => "its owner closed the link".into(),
            CloseReason::Silent => "it heard nothing of this node".into(),
            CloseReason::Myself => "that is this node itself".into(),
            CloseReason::Protocol => "it did not understand what was said".into(),
            CloseReason::Stalled => "it could not send fast enough".into(),
        },
        ConnectionEnd::WrongIdentity { found } => {
            format!("{} answers at {addr} instead", found.short())
        }
        ConnectionEnd::WrongNetwork => "it is of another network, or the secret differs".into(),
        ConnectionEnd::Broken(why) => why.clone(),
        ConnectionEnd::Stalled => "its outgoing lanes stayed full".into(),
        ConnectionEnd::Ours => "closed here".into(),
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
            return "this node was removed from the network".into();
        }
        ConnectionEnd::Said(CloseReason::NotNamed, _) if access.roster.is_some() => {
            return "this node is not on its member list, or is not pinned there".into();
        }
        ConnectionEnd::Said(CloseReason::Banned, _) => format!("there: node unban {}", me.short()),
        ConnectionEnd::Said(CloseReason::NotNamed, _) => {
            format!("there: node pin {me}; with a member list, ask an admin for an invitation")
        }
        ConnectionEnd::Said(CloseReason::LabelTaken, _) => {
            "was this node installed anew? There, node peers names the command that lets it in"
                .into()
        }
        _ => return in_words(how, addr),
    };
    format!("{} ({remedy})", in_words(how, addr))
}

/// Why this node refuses a node that it dialled.
pub(super) fn refused_here(id: &NodeId, bye: CloseReason, access: &Access) -> String {
    if let Err(reason @ (DenialReason::Removed | DenialReason::NotMember)) = access.check(id) {
        return format!("{} answered, and was refused: {reason}", id.short());
    }
    let id = id.short();
    match bye {
        CloseReason::Myself => "that is this node itself".into(),
        CloseReason::Banned => format!("{id} answered, and is banned here (node unban {id})"),
        CloseReason::NotNamed => {
            format!(
                "{id} answered, and only nodes named by the owner may link here (node pin {id})"
            )
        }
        CloseReason::LabelTaken => format!(
            "{id} answered, and its label belongs to another identity here (node peers says more)"
        ),
        CloseReason::Full => format!("{id} answered, and this node has no free slot"),
        CloseReason::Superseded => {
            format!("{id} answered, and a newer boot of it is linked already")
        }
        CloseReason::Leaving => "this node is stopping".into(),
        _ => format!("{id} answered, and was refused"),
    }
}
