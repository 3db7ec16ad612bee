//! What the others lose when this device leaves a folder. PURE.

use kith_text::{first_few, quantity};

use super::shapes::Folder;

/// The consequences of leaving, the gravest first.
pub(super) fn of_leaving(folder: &Folder) -> Vec<String> {
    let writers = folder.members.iter().filter(|one| one.writer && one.replica.is_none());
    let outlook = match &Vec::from_iter(writers.map(|one| one.label.clone()))[..] {
        [] => "ends; it keeps what it has, so keep its recovery code".into(),
        names => format!("goes on from {}, but no longer gets changes made here", first_few(names)),
    };
    let begun = folder.replicas().filter(|replica| replica.last_contact_ms.is_some());
    let backups =
        begun.map(|one| format!("the backup on the encrypted replica {} {outlook}", one.label));
    last_copies(folder).into_iter().chain(backups).collect()
}

/// Says which files the members never get if this device leaves; none if they have all.
pub fn last_copies(folder: &Folder) -> Option<String> {
    let safety = (!folder.members.is_empty()).then_some(&folder.safety)?;
    match safety.only_here_paths.first() {
        Some(first) => Some(format!(
            "this device has the last copy of {}, such as {first}; the members do not get them",
            quantity(safety.only_here, "file")
        )),
        None if folder.paused || folder.stopped.is_some() || !folder.left_out.is_empty() => {
            Some("not all files were read, so this device may have the last copy of some".into())
        }
        None => None,
    }
}
