//! When a disk that was plugged in can be unplugged again.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use kith_folders::FolderRow;
use kith_mesh::NodeId;

/// One stay of a disk at this device.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Visit {
    /// The destination.
    pub path: PathBuf,
    /// Its backups, each with the number of its attachment.
    backups: BTreeSet<(NodeId, u64)>,
}

/// The visits with which all folders are done. A disk that was there at the start is no visitor,
/// and neither is one that cannot be carried away.
pub fn finished_visits<'a>(rows: impl Iterator<Item = &'a FolderRow>) -> BTreeSet<Visit> {
    let mut all: BTreeMap<&PathBuf, BTreeSet<(NodeId, u64)>> = BTreeMap::new();
    let mut in_use = BTreeSet::new();
    for row in rows {
        for member in &row.members {
            if let Some(disk) = member.disk().filter(|disk| disk.hint.is_some())
                && let Some(attachment) = disk.attachment
            {
                in_use.extend((!row.can_unplug(member)).then_some(&disk.path));
                if attachment > 0 {
                    all.entry(&disk.path).or_default().insert((member.id, attachment));
                }
            }
        }
    }
    let finished = all.into_iter().filter(|(path, _)| !in_use.contains(path));
    finished.map(|(path, backups)| Visit { path: path.clone(), backups }).collect()
}
