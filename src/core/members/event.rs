//! Events, effects and commands of the members core.

use std::sync::Arc;

use kith_base::text::program::{KITH, PROGRAM};
use kith_base::wire::bounded::Text;
use kith_mesh::NodeId;
use kith_mesh::access::{Access, AccessHold, FolderRole, ReplicaKeys, Roster};
use kith_mesh::view::View;

use super::absences::Absence;
use super::frame::{MemberFrame, Redemption, Rejection};
use super::global_discovery::Awaited;
use super::invitation::{InvitationToken, Issued, Terms};
use super::owner_key::OwnerKey;
use super::saved::SavedMembers;
use super::statement::{ADMINS_MAX, ListId, Name, Signed};
use super::succession::KeySource;

#[derive(Clone, Debug)]
pub enum Event {
    /// A link is up, direct or relayed.
    LinkUp {
        peer: NodeId,
    },
    /// There is no link to the peer any more.
    LinkDown {
        peer: NodeId,
    },
    /// A peer has sent a message, on a link or before one.
    FromPeer {
        peer: NodeId,
        frame: MemberFrame,
    },
    /// A handshake has begun or ended at an address of a member that has answered a dial.
    Handshake {
        peer: NodeId,
        /// Whether the handshake is under way.
        under_way: bool,
    },
    /// A peer has compared its list with ours before a link.
    Compared(NodeId),
    Graph(Arc<View>),
    Access(Arc<Access>),
    /// Whether the clocks of the peers contradict this node's.
    ClockDoubted(bool),
    /// The setting of global discovery; none if it is left to the list.
    DiscoveryChoice(Option<bool>),
    /// A command from a person. [`Effect::Answer`] follows.
    Command {
        /// The number that the answer repeats.
        job: u64,
        command: Command,
    },
    /// A newcomer has connected. [`Effect::Redeemed`] follows.
    Redeem {
        /// The number that the answer repeats.
        job: u64,
        /// The key that the newcomer has proven.
        newcomer: NodeId,
        request: Redemption,
    },
    /// The result of [`Effect::Save`].
    Saved(Result<(), String>),
}

#[derive(Clone, Debug)]
pub enum Effect {
    Send {
        peer: NodeId,
        frame: MemberFrame,
    },
    Enforce {
        /// What the list says.
        roster: Option<Arc<Roster>>,
        /// The members that have to wait.
        hold: AccessHold,
    },
    /// Put these tags on our card.
    Tags(Text<1024>),
    NeedLink(NodeId),
    /// Whom global discovery must look for besides the members, the latest first.
    Awaited(Vec<Awaited>),
    /// Write the state and sync it. Only one write is under way at a time.
    Save(Box<SavedMembers>),
    Answer {
        job: u64,
        result: Result<CommandOutcome, ListRefusal>,
    },
    /// The answer for a newcomer.
    Redeemed {
        job: u64,
        /// The statements that prove its admission; none if the invitation was only checked.
        result: Result<Option<Vec<Signed>>, Rejection>,
    },
    /// A change for the log. It may contain hostile text.
    Notice(String),
}

/// A command from a person. Where there is a `key`, it comes from a recovery code, and replaces the one on this disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Create a list with this node as its admin.
    Enable {
        /// A new owner key.
        key: OwnerKey,
        /// The other nodes to admit, with their labels.
        nodes: Vec<(NodeId, String)>,
    },
    /// Replace the list by one with the same members, a new owner key and this node as its only admin.
    Reset {
        /// A new owner key.
        key: OwnerKey,
    },
    /// Fetch a list from peers and enforce it from then on.
    Accept(ListId),
    /// Like [`Command::Accept`], but also for a list that this node has replaced.
    Return(ListId),
    Add {
        id: NodeId,
        name: Name,
    },
    Remove {
        id: NodeId,
        key: Option<OwnerKey>,
        /// Void what the node signed as an admin and this node first saw at or after this time, in Unix milliseconds.
        since_ms: Option<u64>,
        /// Leave open invitations valid.
        keep_invitations: bool,
        dry_run: bool,
    },
    /// Promote or demote a member.
    SetAdmin {
        id: NodeId,
        admin: bool,
        key: Option<OwnerKey>,
    },
    Rename {
        id: NodeId,
        name: Name,
    },
    /// Limit what a member may do in a folder.
    FolderRole {
        folder: [u8; 16],
        member: NodeId,
        /// The limit.
        role: FolderRole,
    },
    /// Make a member an encrypted replica of a folder, or end that. It stays excluded from the folder.
    Replica {
        folder: [u8; 16],
        member: NodeId,
        /// The public keys; none to end it.
        keys: Option<ReplicaKeys>,
    },
    Invite {
        /// A new secret.
        token: InvitationToken,
        terms: Terms,
    },
    /// Like [`Command::Invite`], with choices about the device that it replaces.
    InviteSuccessor {
        /// A new secret.
        token: InvitationToken,
        terms: Terms,
        /// The owner key, with which the new device can become an admin.
        key: KeySource,
        /// Whether the old device stays a member until it leaves.
        keeps_old: bool,
    },
    /// Revoke the invitation with this id.
    Revoke(String),
    ExportKey,
    /// Delete the owner key from this disk. Giving it shows that a copy exists.
    DeleteKey(OwnerKey),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommandOutcome {
    Done,
    Removed(Removal),
    Invited(Issued),
    Key(OwnerKey),
}

/// The consequences of a removal. Names are hostile text until they are escaped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Removal {
    pub name: String,
    pub was_admin: bool,
    /// Whether it has the owner key on its disk.
    pub has_owner_key: bool,
    /// Whether this node becomes an admin, because no other is left.
    pub becomes_admin: bool,
    /// The members that it invited, and that stay.
    pub invited: Vec<String>,
    /// The members whose admission is void.
    pub dropped: Vec<String>,
    /// The members whose removal is void.
    pub restored: Vec<String>,
    /// The encrypted replicas that get no data until they have a new recovery code.
    pub need_new_code: Vec<String>,
    /// Number of open invitations that are revoked on this node.
    pub revoked: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ListRefusal {
    /// One node would be both.
    #[error("an encrypted replica cannot be an admin, because an admin can give itself any folder")]
    ReplicaAsAdmin,
    /// An encrypted replica would become an admin by inviting a successor.
    #[error(
        "an encrypted replica cannot invite; run this on another device. If none is left, start a new network \
         with {PROGRAM} up on the new device, and move this one there: {KITH} up INVITATION --replace"
    )]
    ReplicaInvites,
    #[error("this node has no member list ({KITH} members enable creates one)")]
    NoList,
    /// The list is empty so far.
    #[error("the member list has not arrived yet; wait for a connection to a member")]
    NotArrived,
    /// There is a list already.
    #[error("this node already has a member list")]
    Enabled,
    /// Other nodes have a list.
    #[error(
        "this network already has a member list; to use it here, compare its id on an admin and on this node \
         ({KITH} members), and accept it"
    )]
    Offered,
    /// A list could not be kept.
    #[error("this node has no state directory, or network.member_list is \"none\"")]
    Disabled,
    /// Only admins may do this.
    #[error("only an admin can do this; run it on {}", .0.join(" or "))]
    NotAdmin(Vec<String>),
    /// The owner key is needed.
    #[error("this needs the owner key: {}add --recovery-code; if the code is lost too, {KITH} members reset \
         starts a new list", .0.as_ref().map_or_else(String::new, |name| format!("run it on {name}, or ")))]
    NoOwnerKey(Option<String>),
    /// The owner key is elsewhere.
    #[error("the owner key is not on this device")]
    KeyNotHere,
    /// The recovery code is for another list.
    #[error("this recovery code belongs to another member list")]
    WrongKey,
    /// No admin would be left.
    #[error("it is the last admin; promote another member first ({KITH} members promote WHO)")]
    LastAdmin,
    /// The statements that `--since` would void cannot be dated.
    #[error("{}", undated(.0))]
    Undated(Absence),
    #[error("a list can have at most {ADMINS_MAX} admins")]
    TooManyAdmins,
    /// The charter cannot be superseded.
    #[error("the owner key has been misused; start a new list with {KITH} members reset")]
    GenerationExhausted,
    #[error("it is not a member")]
    NotMember,
    #[error("it is already a member")]
    AlreadyMember,
    #[error("it was removed, and its key cannot return")]
    Removed,
    /// Replacing an admin needs the owner key, which this other member may have.
    #[error("it is an admin, so this needs the owner key: {}add --recovery-code; if the code is lost too, add \
         --new-list", .0.as_ref().map_or_else(String::new, |name| format!("run it on {name}, or ")))]
    ReplacesAdmin(Option<String>),
    /// This node has replaced that list by another one.
    #[error(
        "this node has replaced that list, and its removals would be lost; accept the current list on the other devices, or use --force"
    )]
    Retired,
    /// The node has a successor.
    #[error("it has already been replaced")]
    AlreadyReplaced,
    /// A name or a place can go to only one machine.
    #[error("an invitation that sets a name or replaces a device can be used only once")]
    NotReusable,
    /// Another member has or had the name.
    #[error("that name belongs to the member {0}, now or formerly")]
    NameTaken(String),
    #[error(
        "the member list is full; removals still work, and {KITH} members reset drops the history"
    )]
    Full,
    /// There are too many open invitations.
    #[error("{0} invitations are open; revoke some ({KITH} invite --list)")]
    TooManyInvitations(usize),
    #[error("no invitation created on this device has that id ({KITH} invite --list)")]
    UnknownInvitation,
    /// No peer has sent the list.
    #[error(
        "no connected device has that list; check the id, and that an admin is online and lists this node \
         (there: {PROGRAM} members add ID NAME)"
    )]
    NotFound,
    /// This node is not on the list.
    #[error("this node is not on that list; ask an admin for an invitation")]
    NotListed,
    /// Too many commands are under way.
    #[error("earlier commands are still running; try again")]
    Busy,
    /// The disk has failed.
    #[error("the change applies, but is not saved yet: {0}")]
    NotSaved(String),
}

fn undated(absence: &Absence) -> String {
    let time = |ms: u64| format!("@{}.{:03}", ms / 1000, ms % 1000);
    let after = time(absence.until_ms + 1);
    let (why, undo) = match absence.from_ms {
        0 => ("joined after that time", String::new()),
        from_ms => {
            ("was offline at that time", format!(", or --since {} to undo them all", time(from_ms)))
        }
    };
    format!(
        "this node {why}, so it cannot tell which of the changes that it has caught up on are older; run this on a member \
         that was online then, or use --since {after} to keep those changes{undo}"
    )
}
