//! Formats `kith backup`: where each folder is backed up, and as of when.

use kith_api::folders::{CopyState, FolderCopy, Folders, MemberProgress, NoticeKind, Presence};
use kith_text::program::KITH;
use kith_text::{escape, first_few, in_shell, quantity, size};
use serde_json::{Value, json};

use super::replicas::{hosted_replicas, inherited};
use crate::cli::base::layout::{Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{ago, sentence};

const COLUMNS: [Column; 4] = [
    Column::new("FOLDER").cut(12),
    Column::new("BACKUP ON").cut_front(9),
    Column::new("STATE"),
    Column::new("SIZE"),
];

/// The backups of this device's folders, and those that it stores for others.
pub fn backups(all: &Folders, now_ms: u64, style: TerminalStyle) -> String {
    let mut table = Table::new(&COLUMNS, style);
    let mut notes = String::new();
    for folder in &all.folders {
        let name = escape(&folder.name);
        for replica in folder.replicas() {
            let bytes = replica.replica.as_ref().and_then(|details| details.bytes);
            let sizes =
                bytes.map(|bytes| format!("{}, for {} of files", size(bytes), size(folder.bytes)));
            let cells = [
                name.clone(),
                sentence(&replica.label),
                state(replica, now_ms),
                sizes.unwrap_or("-".into()),
            ];
            table.row(cells.map(Into::into));
            if replica.disk().is_some_and(|disk| disk.same_disk) {
                let label = sentence(&replica.label);
                notes += &format!(
                    "{label} is on the same disk as {name}: it keeps old versions, but is no second copy\n"
                );
            }
        }
        if folder.replicas().next().is_none() {
            let members = Vec::from_iter(folder.members.iter().map(|one| escape(&one.label)));
            let shared = if members.is_empty() {
                String::new()
            } else {
                format!("; shared with {}", first_few(&members))
            };
            table.row(
                [name.clone(), "-".into(), format!("no backup{shared}"), "-".into()]
                    .map(Into::into),
            );
        } else if !folder.replicas().any(|one| one.copy.state == CopyState::Complete) {
            let last = folder.safety.backup_ms;
            notes.extend(
                last.map(|ms| format!("! {name}: last complete {} ago\n", ago(ms, now_ms))),
            );
        }
        // A folder that has stopped is why its backup's state is unknown.
        let is_shown = |kind| {
            kind == NoticeKind::Replica
                || kind == NoticeKind::Stopped && folder.replicas().next().is_some()
        };
        for notice in folder.notices.iter().filter(|notice| is_shown(notice.kind)) {
            notes += &format!("! {name}: {}\n", sentence(&notice.text));
            notes.extend(
                notice.fixes.iter().map(|fix| format!("  {}\n", sentence(&fix.to_string()))),
            );
        }
    }
    for offer in all.offers.iter().filter(|offer| offer.encrypted) {
        notes += &format!(
            "{} asks this device to store a backup: {KITH} folder accept {}\n",
            escape(&offer.from.label),
            in_shell(&offer.name)
        );
    }
    if all.folders.is_empty() || all.folders.iter().any(|one| one.replicas().next().is_none()) {
        notes += &format!(
            "to back up a directory: {KITH} backup DIR DESTINATION (a directory on a disk, or a device)\n"
        );
    }
    let own =
        if all.folders.is_empty() { "this device has no folders\n".into() } else { table.lines() };
    let hosted = if all.replicas.is_empty() {
        String::new()
    } else {
        format!("\n{}", hosted_replicas(&all.replicas, style))
    };
    own + &notes + &inherited(&all.inherited) + &hosted
}

/// The same as JSON: each folder with its replicas, as `GET folders` has them.
pub fn backups_json(all: &Folders) -> Value {
    let folders = all.folders.iter().map(|folder| {
        json!({
            "name": folder.name,
            "path": folder.path,
            "files": folder.files,
            "bytes": folder.bytes,
            "safety": folder.safety,
            "backups": Vec::from_iter(folder.replicas()),
        })
    });
    json!({ "folders": Vec::from_iter(folders), "replicas": all.replicas })
}

fn state(replica: &MemberProgress, now_ms: u64) -> String {
    let FolderCopy { state, as_of_ms, why } = &replica.copy;
    let why = sentence(why.as_deref().unwrap_or_default());
    if let Some(disk) = replica.disk().filter(|disk| !disk.attached) {
        return match (replica.backlog, disk.waiting_since_ms) {
            (Some(count @ 1..), Some(ms)) => format!(
                "not connected; lacks up to {} of the last {}",
                quantity(count, "change"),
                ago(ms, now_ms)
            ),
            _ if *state == CopyState::Complete => "not connected; has all changes".into(),
            _ => format!("not connected; {why}"),
        };
    }
    match (state, as_of_ms) {
        _ if replica.disk().is_some() && replica.presence == Presence::Stopped => "failing".into(),
        (CopyState::Unknown, _) if replica.disk().is_some() => format!("unknown: {why}"),
        (CopyState::Unknown, _) if replica.last_contact_ms.is_none() => {
            "unknown: it has never answered, and may not have accepted yet".into()
        }
        (CopyState::Complete, None) => "complete as of now".into(),
        (CopyState::Complete, Some(ms)) => format!("complete as of {} ago", ago(*ms, now_ms)),
        (CopyState::Incomplete, _) => format!("incomplete: {why}"),
        (CopyState::Unknown, _) => format!("unknown: {why}"),
    }
}
