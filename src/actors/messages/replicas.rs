//! Messages about encrypted replicas, all to the Folders actor.

use std::path::PathBuf;

use actix::Message;
use kith_folders::FolderId;
use kith_folders::replica::inheritance::InheritedReplica;
use kith_folders::replica::status::{ReplicaCommand, VerifyReport};
use kith_mesh::{ConnId, NodeId};
use kith_net::replica::Duplex;
use kith_store::replicas::{
    DiskOutcome, DiskPlan, DiskRequest, HostChange, HostedRow, RecoveryCode,
};

use super::Refused;

/// Someone begins a conversation with a replica on this node.
#[derive(Message)]
#[rtype(result = "()")]
pub struct ReplicaCalled {
    pub caller: ReplicaCaller,
    /// The bytes of the conversation.
    pub stream: Box<dyn Duplex>,
}

/// How a conversation has arrived.
#[derive(Clone, Copy)]
pub enum ReplicaCaller {
    /// On this link.
    Member(NodeId, ConnId),
    /// On a TLS connection with this exporter. The caller has proved nothing yet.
    Recovery([u8; 32]),
}

impl ReplicaCalled {
    /// The peer and its link, unless this is a recovery.
    pub fn member(&self) -> Option<(NodeId, ConnId)> {
        if let ReplicaCaller::Member(peer, conn) = self.caller { Some((peer, conn)) } else { None }
    }
}

/// Act on a replica of a folder that is synced here. Only a verification has a report.
#[derive(Debug, Message)]
#[rtype(result = "Result<Option<VerifyReport>, Refused>")]
pub struct ControlReplica {
    /// The folder's name or path.
    pub folder: String,
    pub replica: NodeId,
    pub command: ReplicaCommand,
}

/// List the replicas that this node stores or is offered.
#[derive(Debug, Message)]
#[rtype(result = "ShownReplicas")]
pub struct HostedWanted;

/// The replicas that concern this node, apart from those of its own folders.
#[derive(Clone, Debug, actix::MessageResponse)]
pub struct ShownReplicas {
    /// Those that it stores or is offered.
    pub stored: Vec<ShownReplica>,
    /// Those of a predecessor's folders that it lacks.
    pub inherited: Vec<InheritedReplica>,
}

/// A replica that this node stores or is offered.
#[derive(Clone, Debug)]
pub struct ShownReplica {
    /// Whether the node that has offered it is removed.
    pub from_removed: bool,
    /// What the store knows.
    pub row: HostedRow,
    /// Whether the member list still names this node as a replica of the folder.
    pub is_shared: bool,
}

/// Accept, change or leave a replica on this node. The answer is the size of what a purge frees.
#[derive(Debug, Message)]
#[rtype(result = "Result<u64, Refused>")]
pub struct ChangeHosting {
    pub folder: FolderId,
    pub change: HostChange,
}

/// Check a backup to a disk of a directory that is no folder yet.
#[derive(Debug, Message)]
#[rtype(result = "Result<DiskPlan, Refused>")]
pub struct PlanDisk {
    /// The directory, absolute.
    pub dir: PathBuf,
    pub request: DiskRequest,
}

/// Back a folder up to a disk, go on with its backup there, or change the policy of that.
#[derive(Debug, Message)]
#[rtype(result = "Result<DiskOutcome, Refused>")]
pub struct BeginDisk {
    /// The folder's name or path.
    pub folder: String,
    pub request: DiskRequest,
}

/// Give a disk a new recovery code.
#[derive(Debug, Message)]
#[rtype(result = "Result<RecoveryCode, Refused>")]
pub struct RenewDiskCode(pub NodeId);

/// Delete the versions of a period from a disk. The answer is their size.
#[derive(Debug, Message)]
#[rtype(result = "Result<u64, Refused>")]
pub struct PurgeDisk {
    /// The folder's name or path.
    pub folder: String,
    pub disk: NodeId,
    pub since_ms: u64,
    pub dry_run: bool,
}

/// End a backup on a disk. Its directory stays.
#[derive(Debug, Message)]
#[rtype(result = "Result<(), Refused>")]
pub struct EndDisk(pub NodeId);
