//! Why a copy is not known to be complete, or a wait is not over.

use kith_base::text::quantity;
use kith_mesh::NodeId;

use super::SILENCE_MAX_MS;

/// What is missing or unknown. Where the device is optional, none is this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The folder is paused or has stopped there.
    Halted(Option<NodeId>),
    /// This device is still reading its disk, or comparing it.
    Scanning,
    /// This many changes are on their way here.
    Wanted(u64),
    /// Local changes there are held, or are on a receive-only copy.
    Differs(Option<NodeId>),
    /// The device leaves files out.
    Partial(Option<NodeId>),
    /// Files there cannot be read, or not be synced at all.
    Unreadable(Option<NodeId>),
    /// Saves there are not published yet.
    Unpublished(Option<NodeId>),
    /// Up to this many changes of a holder have not arrived here.
    Missing(NodeId, u64),
    /// A holder may have changes that are not here.
    Uncompared(NodeId),
    /// Only a read-only copy has this many files.
    Orphans(NodeId, u64),
    /// A holder lacks changes of this device.
    Behind(NodeId),
    /// A holder has not said what it lacks.
    Unreported(NodeId),
    /// The first holder is not known to have the files that this device leaves on the second.
    Unvouched(NodeId, NodeId),
    /// A holder has not been heard for months.
    Silent(NodeId),
    /// A holder that the user waits for is not connected.
    Offline(NodeId),
    /// This receive-only copy is connected to no source of changes.
    NoSource,
}

impl Reason {
    /// Whether something is known to be missing.
    pub(super) fn is_certain(self) -> bool {
        use Reason::*;
        match self {
            Wanted(_) | Differs(_) | Partial(_) | Unpublished(_) => true,
            Missing(..) | Orphans(..) | Behind(_) => true,
            Halted(_) | Scanning | Unreadable(_) | Uncompared(_) | Unreported(_) => false,
            Unvouched(..) | Silent(_) | Offline(_) | NoSource => false,
        }
    }

    /// The reason in words. It is untrusted text until it is escaped.
    pub fn describe(self, name: &dyn Fn(NodeId) -> String) -> String {
        let who = |id: Option<NodeId>| id.map_or_else(|| "this device".into(), name);
        match self {
            Reason::Halted(id) => format!("the folder is not running on {}", who(id)),
            Reason::Scanning => "local changes are still being scanned".into(),
            Reason::Wanted(count) => format!("this device lacks {}", quantity(count, "change")),
            Reason::Differs(id) => format!("{} has unpublished local changes", who(id)),
            Reason::Partial(id) => format!("{} keeps only a part of the folder", who(id)),
            Reason::Unreadable(id) => format!("{} has files that it cannot read or sync", who(id)),
            Reason::Unpublished(id) => format!("{} has saves that it has not sent yet", who(id)),
            Reason::Missing(id, count) => {
                format!("this device lacks up to {} from {}", quantity(count, "change"), name(id))
            }
            Reason::Uncompared(id) => format!("{} may have changes that are not here", name(id)),
            Reason::Orphans(id, count) => {
                let files = quantity(count, "file");
                format!("this device lacks {files} of the read-only copy on {}", name(id))
            }
            Reason::Behind(id) => format!("{} lacks changes", name(id)),
            Reason::Unreported(id) => format!("{} has not reported its backlog", name(id)),
            Reason::Unvouched(id, source) => {
                format!("it is unknown whether {} has all files of {}", name(id), name(source))
            }
            Reason::Silent(id) => {
                let days = SILENCE_MAX_MS / 86_400_000;
                format!("{} has not been heard for over {days} days", name(id))
            }
            Reason::Offline(id) => {
                format!("{} is not connected, and may have newer changes", name(id))
            }
            Reason::NoSource => "no member that can change the folder is connected".into(),
        }
    }
}
