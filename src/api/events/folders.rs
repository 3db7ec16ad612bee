//! Events about synced folders.

use super::shapes::{FolderEvent, Gone};
use crate::base::state::streams::event;
use crate::folders::Folder;

/// Writes an event for each folder whose state or problems differ from `told`, and for each folder that was left.
pub fn write_folder_events(folders: &[Folder], told: &mut Vec<FolderEvent>, text: &mut String) {
    let now: Vec<FolderEvent> = folders.iter().map(FolderEvent::from).collect();
    for before in told.iter().filter(|before| now.iter().all(|one| one.path != before.path)) {
        event("gone", Gone { folder: Some(before.path.clone()), ..Gone::default() }, text);
    }
    for changed in now.iter().filter(|one| !told.contains(one)) {
        event("folder", changed, text);
    }
    *told = now;
}
