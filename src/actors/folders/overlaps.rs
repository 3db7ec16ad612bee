//! Which folders may contain each other. Of two that do, at most one has members. Otherwise each
//! set of members would get the other's changes, and its deletions.

use std::collections::BTreeSet;

use kith_folders::FolderId;
use kith_store::folders::Folder;

use super::Folders;

impl Folders {
    /// The folders that another one may contain or lie in. `is_backup`: whether that one is only
    /// backed up.
    pub(super) fn may_overlap(&self, is_backup: bool) -> BTreeSet<FolderId> {
        let all = self.store.folders().into_iter().map(|folder| folder.key.id());
        all.filter(|id| is_backup || self.core.is_only_backed_up(id)).collect()
    }

    /// Why a folder may get no members.
    pub(super) fn why_unshareable(&self, folder: &Folder) -> Option<String> {
        let id = folder.key.id();
        if self.store.options(&id).backup.is_detached {
            return Some("its directory is read-only, so it can only be backed up".into());
        }
        let mut others = self.store.overlapping(&folder.root(), Some(id)).into_iter();
        let (_, other) = others.find(|(other, _)| !self.core.is_only_backed_up(other))?;
        Some(format!(
            "it contains or lies in the synced folder {}, so it can only be backed up",
            other.display()
        ))
    }
}
