//! The requests of the API, and the actors that answer them.

use actix::dev::ToEnvelope;
use actix::{Addr, Handler, Message, Recipient};
use kith_mesh::topology::Topology;

use super::messages::*;
use crate::hooks::Dispatcher;

/// A message that the API may send. Its type selects the actor.
pub trait Request: Message<Result: Send> + Send + Sized + 'static {
    /// The name of the actor in errors.
    const ACTOR: &str;

    fn recipient(services: &Services) -> &Recipient<Self>;
}

/// The address of an actor that answers a request.
pub trait Serves<M: Request> {
    fn to(&self) -> Recipient<M>;
}

impl<M: Request, A: Handler<M, Context: ToEnvelope<A, M>>> Serves<M> for &Addr<A> {
    fn to(&self) -> Recipient<M> {
        super::send::to(*self)
    }
}

/// The API's way to the actors. It knows only their messages, so tests can put a fake in their
/// place.
pub struct Services {
    pub recipients: Recipients,
    /// The hooks, and the events that they run on.
    pub hooks: Dispatcher,
}

/// Takes a row for each actor: its parameter of [`Recipients::new`], its name, and its requests.
macro_rules! requests {
    ($($actor:ident, $name:literal: $($request:ty),+;)+) => {
        /// One recipient for each [`Request`].
        #[derive(derive_more::AsRef, derive_more::AsMut)]
        pub struct Recipients($($(Recipient<$request>,)+)+);

        impl Recipients {
            #[expect(clippy::too_many_arguments, reason = "no actor fits another's parameter")]
            pub fn new($($actor: impl $(Serves<$request> +)+,)+) -> Recipients {
                Recipients($($(Serves::<$request>::to(&$actor),)+)+)
            }
        }

        $($(impl Request for $request {
            const ACTOR: &str = $name;

            fn recipient(services: &Services) -> &Recipient<Self> {
                services.recipients.as_ref()
            }
        })+)+
    };
}

requests! {
    registry, "registry":
        PeersWanted, StatusWanted, WhyWanted, PinsWanted, Connect, Decide, UnpinLabel;
    members, "member list": MembersWanted, ChangeMembers;
    heartbeat, "heartbeat": Probe;
    topology, "topology": Trace, Shout, Tell<Topology>, StartQuery;
    exchange, "exchange":
        Share, GetFile, StopTransfer, ClearTransfers, Forget, FilesSent, DeclineFiles, InboxRead,
        DeliveriesWanted, TakeBack;
    courier, "courier":
        Push, LettersWanted, LetterWanted, ConversationWanted, FindLetters, DeleteLetters, Pull,
        Acknowledge, RelaysWanted, FiguresWanted;
    forwarder, "forwarder":
        OpenPort, OpenForward, CloseForward, AddOffer, StopOffer, ForwardsWanted, WebUiAccess;
    folders, "folders":
        AddFolder, LeaveFolder, PlanSharing, ChangeSharing, FolderOffersWanted, AcceptFolder,
        RestoreFile, ConflictWanted, ConflictsWanted, ResolveConflict, FoldersWanted,
        LeftoversWanted, PreviewWanted, FlushFolders, ControlFolder, VersionsWanted, PastWanted,
        FolderLogWanted, ListFolder, FindPath, ReadPart, FreePath, SelectPaths, ExplainPath,
        ControlReplica, HostedWanted, ChangeHosting, PlanDisk, BeginDisk, RenewDiskCode, PurgeDisk,
        EndDisk;
    supervisor, "supervisor":
        ConfigWanted, PendingRestartWanted, Reload, SettingsWanted, ChangeSetting, ChangeTags,
        RefreshRouterPort, Shutdown;
}
