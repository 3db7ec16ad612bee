//! Messages about the member list.

use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

use super::statement::{ListId, Name, Signed, hash};

/// Number of groups into which statements are divided for comparing.
pub const BUCKETS: usize = 64;
/// Maximum number of statements in one frame. Verifying them takes a few milliseconds.
const STATEMENTS_MAX: usize = 64;
/// Maximum size of the statements in one frame.
const STATEMENT_BYTES_MAX: usize = 63 * 1024;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    pub list: ListId,
    pub buckets: List<[u8; 8], BUCKETS>,
}

impl Summary {
    /// Differs from every list in every bucket.
    pub fn of_nothing(list: ListId) -> Summary {
        Summary { list, buckets: List::default() }
    }

    /// One hash of the whole list. A node's card shows it.
    pub fn digest(&self) -> u64 {
        u64::from_be_bytes(hash(&[self.buckets.as_flattened()]))
    }
}

/// A newcomer's request to use an invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Redemption {
    pub list: ListId,
    pub inviter: NodeId,
    /// The name that the newcomer would like.
    pub name: Name,
    /// Shows that the newcomer has the invitation. It is useless for any other key, so members can pass it on.
    pub proof: [u8; 32],
    /// If false, the invitation is only checked.
    pub commit: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// The inviter has no such invitation.
    #[error("the inviting device does not know this invitation")]
    Unknown,
    #[error("the invitation has expired")]
    Expired,
    /// It has no uses left.
    #[error("the invitation has already been used")]
    Used,
    #[error("the invitation was revoked")]
    Revoked,
    /// The inviter was removed or demoted.
    #[error("the inviting device is no longer an admin")]
    NotAdmin,
    /// The newcomer's key was removed from the list.
    #[error("this device was removed from the network, and its key cannot return")]
    Removed,
    /// The node that answered uses another list, or none.
    #[error("the device at this address does not use the invitation's member list")]
    OtherList,
    /// The node that answered cannot reach the inviter.
    #[error("the inviting device is offline")]
    Offline,
    /// The answer has to wait a few seconds.
    #[error("the inviting device is busy")]
    Busy,
    /// The list has no room.
    #[error("the member list is full")]
    Full,
    /// The inviter's disk has failed.
    #[error("the inviting device cannot save its member list")]
    NotSaved,
    /// The node that answered has banned the newcomer.
    #[error("this device is banned there")]
    Banned,
    /// The invitation gives a name or a place to a new key, and the newcomer's key is a member.
    #[error("the invitation is for a new device, but this one has the key of a member")]
    Member,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberFrame {
    /// What the sender has. The receiver sends what differs.
    Summary {
        summary: Summary,
        /// Whether this answers the receiver's summary. If not, the receiver also sends its own.
        reply: bool,
    },
    Statements {
        list: ListId,
        statements: List<Signed, STATEMENTS_MAX>,
    },
    /// Ends the statements that are sent before a link starts.
    Done,
    /// A newcomer sends this in place of its hello.
    Redeem(Redemption),
    /// Answers `Redeem`: the invitation is valid, and was not used.
    Valid,
    /// Answers `Redeem`, after the statements that prove the admission.
    Welcome {
        /// The network's secret.
        secret: Text<256>,
    },
    /// Answers `Redeem`.
    Rejected(Rejection),
    /// A member passes a newcomer's request on to the inviter.
    Relayed {
        /// The number that `Decided` repeats.
        number: u64,
        /// The key that the newcomer has proven to the sender.
        newcomer: NodeId,
        request: Redemption,
    },
    /// Answers `Relayed`.
    Decided {
        number: u64,
        /// The inviter's decision.
        result: Result<(), Rejection>,
    },
}

impl MemberFrame {
    /// Divides statements into frames, keeping their order.
    pub fn pack(list: ListId, statements: Vec<Signed>) -> Vec<MemberFrame> {
        let mut batches: Vec<Vec<Signed>> = Vec::new();
        let mut bytes = 0;
        for signed in statements {
            bytes += signed.size();
            match batches.last_mut() {
                Some(batch) if batch.len() < STATEMENTS_MAX && bytes <= STATEMENT_BYTES_MAX => {
                    batch.push(signed)
                }
                _ => {
                    bytes = signed.size();
                    batches.push(vec![signed]);
                }
            }
        }
        let frame = |batch: Vec<Signed>| MemberFrame::Statements {
            list,
            statements: List::first_of(batch),
        };
        batches.into_iter().map(frame).collect()
    }
}
