//! What an operation loses or publishes, in the words that all clients show. PURE.

use kith_folders::status::Action;
use kith_pieces::names::real_path;
use kith_text::{ITEMS_NAMED, first_few, quantity, size};

use super::shapes::{Folder, FolderStop, MemberProgress};

/// A path in a folder, with the bytes that its placeholders stand for.
pub fn readable_path(path: &str) -> String {
    let mut text = String::new();
    for chunk in real_path(path).utf8_chunks() {
        text += chunk.valid();
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text
}

pub(super) fn of_confirming(folder: &Folder) -> Vec<String> {
    if folder.stopped == Some(FolderStop::RootMissing) {
        return vec![
            "its directory is missing here, so this deletes its files on all devices".into(),
        ];
    }
    if folder.local_changes == 0 {
        return Vec::new();
    }
    let all =
        format!("this applies {} on all devices", quantity(folder.local_changes, "held change"));
    let edits = edits(folder).map(|paths| format!("it publishes the edits to {paths}"));
    [Some(all), deletions(folder), edits].into_iter().flatten().collect()
}

pub(super) fn of_reverting(folder: &Folder) -> Vec<String> {
    let changes = quantity(folder.local_changes, "local change");
    let edits = edits(folder).map(|paths| format!(", including the edits to {paths}"));
    let discarded = format!("this discards {changes}{}", edits.unwrap_or_default());
    let rest = "the other devices' files are downloaded, and local files go to the history".into();
    let is_alone = !folder.members.iter().any(MemberProgress::is_in_reach);
    let delay =
        is_alone.then(|| "the files come only when another device or a disk is back".into());
    [(folder.local_changes > 0).then_some(discarded), Some(rest), delay]
        .into_iter()
        .flatten()
        .collect()
}

pub(super) fn of_purging(versions: u64, bytes: u64) -> Vec<String> {
    let (versions, bytes) = (quantity(versions, "stored version"), size(bytes));
    vec![
        format!(
            "this deletes {versions} ({bytes}) on this device, including those of deleted files"
        ),
        "a purge cannot be undone".into(),
    ]
}

/// Names the added and modified files among the local changes; none if there are none.
pub(super) fn edits(folder: &Folder) -> Option<String> {
    let edits = folder.local_paths.iter().filter(|change| change.action != Action::Deleted);
    let edits = Vec::from_iter(edits.map(|change| readable_path(&change.path)));
    let is_cut =
        edits.len() == folder.local_paths.len() && folder.local_changes > edits.len() as u64;
    match edits.len() {
        0 => None,
        count if is_cut => {
            Some(format!("{} and others", edits[..count.min(ITEMS_NAMED)].join(", ")))
        }
        _ => Some(first_few(&edits)),
    }
}

/// The status lists the edits first, so all changes from the first deletion on are deletions.
fn deletions(folder: &Folder) -> Option<String> {
    let listed = &folder.local_paths;
    let Some(first) = listed.iter().position(|change| change.action == Action::Deleted) else {
        let is_cut = folder.local_changes > listed.len() as u64;
        return is_cut.then(|| "they may include deletions".into());
    };
    let paths = quantity(folder.local_changes - first as u64, "path");
    Some(format!("it deletes {paths} there, such as {}", readable_path(&listed[first].path)))
}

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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::folders::LocalChange;

    fn holding(count: u64, listed: &[(&str, Action)]) -> Folder {
        let change =
            |(path, action): &(&str, Action)| LocalChange { path: (*path).into(), action: *action };
        let local_paths = listed.iter().map(change).collect();
        Folder { local_changes: count, local_paths, ..Folder::default() }
    }

    #[test]
    fn a_confirmation_names_what_the_others_lose() {
        let held = holding(151, &[("thesis", Action::Modified), ("photo", Action::Deleted)]);
        assert_eq!(
            of_confirming(&held),
            [
                "this applies 151 held changes on all devices",
                "it deletes 150 paths there, such as photo",
                "it publishes the edits to thesis"
            ]
        );
        let cut = holding(2, &[("thesis", Action::Added)]);
        assert_eq!(of_confirming(&cut)[1], "they may include deletions");
        assert!(of_confirming(&holding(0, &[])).is_empty());
        let missing = Folder { stopped: Some(FolderStop::RootMissing), ..holding(0, &[]) };
        assert!(of_confirming(&missing)[0].ends_with("deletes its files on all devices"));
    }

    #[test]
    fn a_revert_names_the_edits_that_it_discards() {
        let (edit, deletion) = (("thesis", Action::Modified), ("photo", Action::Deleted));
        for (folder, expected) in [
            (holding(151, &[edit, deletion]), "151 local changes, including the edits to thesis"),
            (holding(2, &[edit]), "2 local changes, including the edits to thesis and others"),
            (holding(1, &[deletion]), "1 local change"),
        ] {
            assert_eq!(of_reverting(&folder)[0], format!("this discards {expected}"));
            assert!(of_reverting(&folder)[2].ends_with("is back"), "no member is in reach");
        }
    }
}
