//! A replica in a directory of this device, usually on a disk that comes and goes.

use std::collections::BTreeMap;
use std::path::PathBuf;

use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use kith_mesh::access::ReplicaKeys;

/// Maximum number of disks of one folder.
pub const DISKS_MAX: usize = 16;

/// Why nothing can be done with a disk.
pub const AWAY: &str = "the disk is not connected";

/// The directory of a replica, relative to the mount point of its disk.
pub type DiskHint = Text<1024>;
pub type DiskHints = List<DiskHint, DISKS_MAX>;

/// The disks of a folder. Their ids are random, and belong to no device.
pub type Disks = BTreeMap<NodeId, Disk>;

/// What the core knows about a disk. The store finds it, and keeps all of this.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disk {
    /// The destination, where it was last seen.
    pub path: PathBuf,
    /// The same, with a number if disks take turns there.
    pub name: String,
    pub keys: ReplicaKeys,
    /// The device that has made the recovery code.
    pub made_by: NodeId,
    /// While it is attached, a number that changes each time it may have been elsewhere.
    pub attachment: Option<u64>,
    /// Whether it is on the disk of the folder itself. It is then no second copy.
    pub is_beside: bool,
    /// Where the other members look for it; none if it cannot be carried to them.
    pub hint: Option<DiskHint>,
    /// Whether kith is reading or writing it. The actor sets this in a status.
    pub is_busy: bool,
}
