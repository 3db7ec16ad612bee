//! Messages about the member list.

use actix::Message;

use super::Refused;
use crate::members::frame::{MemberFrame, Redemption, Rejection, Summary};
use crate::members::statement::Signed;
use crate::members::{Command, Outcome, Report};
use crate::mesh::NodeId;

/// To the Members actor: carry out a command. The answer comes once the change is saved.
#[derive(Message)]
#[rtype(result = "Result<Outcome, Refused>")]
pub struct ChangeMembers(pub Command);

/// To the Members actor: report the state of the list.
#[derive(Message)]
#[rtype(result = "Report")]
pub struct MembersWanted;

/// To the Members actor, from a connection before its link: return the summary of the list.
#[derive(Message)]
#[rtype(result = "Option<Summary>")]
pub struct SummaryWanted;

/// To the Members actor, from a connection before its link: return the statements for a peer.
#[derive(Message)]
#[rtype(result = "Vec<MemberFrame>")]
pub struct StatementsWanted {
    /// The peer.
    pub peer: NodeId,
    /// Its summary.
    pub theirs: Summary,
}

/// To the Members actor: a newcomer wants to use an invitation. The answer has the statements that prove its
/// admission, unless it only checks the invitation.
#[derive(Message)]
#[rtype(result = "Result<Option<Vec<Signed>>, Rejection>")]
pub struct Redeem {
    /// The key that the newcomer has proven.
    pub newcomer: NodeId,
    /// Its request.
    pub request: Redemption,
}

/// To the Members actor, from a connection that has found an unexpected key at an address: say whether that key might
/// be waiting with an invitation.
#[derive(Message)]
#[rtype(result = "bool")]
pub struct MayJoin(pub NodeId);
