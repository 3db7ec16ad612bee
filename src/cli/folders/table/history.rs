//! Formats the history of synced folders: versions, the result of a restore, and the change log.

use std::path::Path;

use jiff::tz::TimeZone;
use kith_api::folders::{
    Action, AskRestore, Folder, FolderLog, FolderMember, FolderVersions, PathVersion, Restored,
    VersionKind, quantity, restore_command,
};
use kith_api::times::local_time;
use kith_base::text::variant_name;
use kith_text::program::KITH;
use kith_text::{escape, escape_to, in_shell, size};

use super::command;
use crate::cli::base::layout::{Cell, Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{self, folder_path, sentence};

/// Maximum number of restored files that are named, except in a dry run.
const RESTORED_SHOWN: usize = 20;
/// The same for paths that lack attributes. All usually lack the same.
const LACKS_SHOWN: usize = 5;

const VERSIONS: [Column; 7] = [
    Column::new("PATH").cut_front(16),
    Column::new("VERSION"),
    Column::new("MODIFIED"),
    Column::new("SIZE"),
    Column::new("BY").cut(6).spare(0),
    Column::new("STATE"),
    Column::new("STORED").cut(6).spare(1),
];
const LOG: [Column; 5] = [
    Column::new("TIME"),
    Column::new("BY").cut(6),
    Column::new("ACTION"),
    Column::new("SIZE").spare(0),
    Column::new("PATH").cut_front(16),
];

pub fn versions(all: &FolderVersions, zone: &TimeZone, style: TerminalStyle) -> String {
    let mut table = Table::new(&VERSIONS, style);
    for version in &all.versions {
        let state = match version.replaced_ms {
            None => "current".into(),
            Some(ms) if version.deleted => format!("deleted {}", local_time(signed(ms), zone)),
            Some(ms) => format!("replaced {}", local_time(signed(ms), zone)),
        };
        let here = version.here.then(|| "here".to_owned());
        let stored: Vec<String> = here.into_iter().chain(labels(&version.holders)).collect();
        table.row([
            folder_path(&version.path).into(),
            Cell::number(version.number.to_string()),
            local_time(version.modified_ms, zone).into(),
            Cell::number(extent(version)),
            words::label(&version.by).into(),
            state.into(),
            stored.join(", ").into(),
        ]);
    }
    let mut text = if all.versions.is_empty() { "no versions\n".into() } else { table.lines() };
    if all.more {
        text += "there are more versions; choose a file or a smaller directory\n";
    }
    text + &unasked(&all.unasked)
}

/// The files that a search has found in each folder, with the commands that restore them.
pub fn found(folders: &[(Folder, FolderVersions)], zone: &TimeZone) -> String {
    let mut text = String::new();
    for (folder, all) in folders {
        for versions in all.versions.chunk_by(|a, b| a.path == b.path) {
            text += &found_file(folder, versions, zone);
        }
        if all.more {
            text +=
                &format!("{} has more such files; use more of the name\n", escape(&folder.name));
        }
        if !all.unasked.is_empty() {
            text += &format!("{}: {}", escape(&folder.name), unasked(&all.unasked));
        }
    }
    text
}

/// `versions`: the current one if there is any, and the last earlier one.
fn found_file(folder: &Folder, versions: &[PathVersion], zone: &TimeZone) -> String {
    let [latest, ..] = versions else { return String::new() };
    let path = Path::new(&folder.path).join(&latest.path).display().to_string();
    let argument = escape_to(&in_shell(&path), usize::MAX);
    let (state, advice) = match (latest.replaced_ms, versions.len()) {
        (Some(ms), _) => (
            format!("deleted {}", local_time(signed(ms), zone)),
            format!("  to get it back: {KITH} restore {argument}\n"),
        ),
        (None, _) if !latest.here => {
            ("on another device".into(), format!("  to get it: {KITH} folder include {argument}\n"))
        }
        (None, 1) => ("present".into(), String::new()),
        (None, _) => {
            ("present".into(), format!("  for its previous version: {KITH} restore {argument}\n"))
        }
    };
    format!("{}  {}, {state}\n{advice}", folder_path(&path), extent(latest))
}

pub fn folder_log(log: &FolderLog, zone: &TimeZone, style: TerminalStyle) -> String {
    if log.changes.is_empty() {
        return "no changes\n".into();
    }
    let mut table = Table::new(&LOG, style);
    for change in &log.changes {
        let folder = change.folder.as_ref().map(|name| format!("{name}/")).unwrap_or_default();
        let deleted = change.action == Action::Deleted;
        table.row([
            local_time(signed(change.at_ms), zone).into(),
            words::label(&change.by).into(),
            variant_name(change.action).into(),
            Cell::number(if deleted { "-".into() } else { size(change.bytes) }),
            folder_path(&format!("{folder}{}", change.path)).into(),
        ]);
    }
    table.lines()
}

pub fn restored(ask: &AskRestore, typed: &str, report: &Restored) -> String {
    let mut text = headline(ask, report);
    let most = if ask.dry_run { usize::MAX } else { RESTORED_SHOWN };
    let shown = report.files.len().min(most);
    for file in &report.files[..shown] {
        text +=
            &format!("  {} (version {}, {})\n", folder_path(&file.path), file.number, extent(file));
    }
    if shown > 0 && report.restored > shown as u64 {
        text += &format!("  and {} more\n", report.restored - shown as u64);
    }
    if report.deleted > 0 {
        let verb = if ask.dry_run { "would move" } else { "moved" };
        text += &format!("{verb} {} to the history\n", quantity(report.deleted, "added file"));
        for path in report.deleted_paths.iter().take(most) {
            text += &format!("  {}\n", folder_path(path));
        }
    }
    for failure in &report.failures {
        text += &format!("  ! {}: {}\n", folder_path(&failure.path), sentence(&failure.why));
    }
    // That restored files have their attributes goes without saying.
    if report.attributes_changed > 0
        && (ask.at_ms.is_some() && ask.to.is_none() || report.restored == 0)
    {
        let verb = if ask.dry_run { "would put" } else { "put" };
        let paths = quantity(report.attributes_changed, "path");
        text += &format!("{verb} back the attributes of {paths}\n");
    }
    let lacks = report.attribute_lacks.iter().map(|lack| (&*lack.path, &*lack.why));
    text += &attribute_lacks(report.attributes_lacking, lacks);
    text += &edited(report);
    if report.replaced > 0 {
        let files = quantity(report.replaced, "existing file");
        text += &match report.undo_ms {
            Some(ms) => {
                format!(
                    "replaced {files}; to undo that: {}\n",
                    command(&restore_command(typed, ms))
                )
            }
            None => format!("{files} would be replaced and kept in the history\n"),
        };
    } else if let Some(ms) = report.undo_ms {
        text += &format!("to undo that: {}\n", command(&restore_command(typed, ms)));
    }
    text
}

/// Names the first of the paths that have not got all their attributes.
pub fn attribute_lacks<'a>(count: u64, lacks: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    if count == 0 {
        return String::new();
    }
    let mut text = format!("could not put back all attributes of {}:\n", quantity(count, "path"));
    for (path, lack) in lacks.take(LACKS_SHOWN) {
        text += &format!("  {} lacks its {}\n", folder_path(path), sentence(lack));
    }
    if let Some(more @ 1..) = count.checked_sub(LACKS_SHOWN as u64) {
        text += &format!("  and {more} more\n");
    }
    text
}

/// The files that an undo leaves to the user.
fn edited(report: &Restored) -> String {
    if report.edited == 0 {
        return String::new();
    }
    let files = quantity(report.edited, "file");
    let mut text = format!("{files} edited since may still contain a removed device's change:\n");
    for path in &report.edited_paths {
        text += &format!("  {}\n", folder_path(path));
    }
    let more = report.edited.saturating_sub(report.edited_paths.len() as u64);
    if more > 0 {
        text += &format!("  and {more} more\n");
    }
    text + &format!("to see who wrote each version: {KITH} folder versions FILE\n")
}

fn headline(ask: &AskRestore, report: &Restored) -> String {
    let unchanged = match report.unchanged {
        0 => String::new(),
        count => format!("; {} already in that state", quantity(count, "path")),
    };
    if report.recreated && ask.dry_run {
        return "would fetch the missing directory again\n".into();
    }
    if report.recreated && report.restored == 0 {
        return format!(
            "restored the missing directory with {}\n",
            quantity(report.unchanged, "path")
        );
    }
    if report.restored == 0 && report.attributes_changed > 0 {
        return String::new();
    }
    if report.restored == 0 {
        return format!(
            "nothing {}restored{unchanged}\n",
            if ask.dry_run { "would be " } else { "" }
        );
    }
    let verb = if ask.dry_run { "would restore" } else { "restored" };
    let target = ask.to.as_ref().map(|dir| format!(" to {}", sentence(dir))).unwrap_or_default();
    let files = quantity(report.restored, "file");
    format!("{verb} {files} ({}){target}{unchanged}\n", size(report.bytes))
}

fn unasked(members: &[FolderMember]) -> String {
    if members.is_empty() {
        return String::new();
    }
    let names: Vec<String> = labels(members).collect();
    format!("could not query {}; more versions may exist there\n", names.join(", "))
}

fn labels(members: &[FolderMember]) -> impl Iterator<Item = String> {
    members.iter().map(|member| escape(&member.label))
}

/// The size of a file, or the kind of anything else.
fn extent(version: &PathVersion) -> String {
    match version.kind {
        VersionKind::File => size(version.bytes),
        VersionKind::Link => "link".into(),
        VersionKind::Directory => "directory".into(),
    }
}

fn signed(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use kith_api::folders::{FolderChange, RestoreFailure};
    use kith_api::samples::id;
    use kith_api::shapes::HexId;

    use super::*;

    const AT_MS: u64 = 1_800_000_000_120;

    fn bob() -> FolderMember {
        FolderMember { id: HexId(id(2)), label: "bob".into() }
    }

    fn version(number: u32) -> PathVersion {
        PathVersion {
            id: format!("{number:016x}"),
            path: "to\ndo".into(),
            number,
            kind: VersionKind::File,
            bytes: 9,
            modified_ms: 1_700_000_000_000,
            by: "bob".into(),
            replaced_ms: (number > 0).then_some(AT_MS),
            deleted: false,
            here: number == 0,
            holders: vec![bob()],
            content: None,
            media_type: None,
        }
    }

    #[test]
    fn versions_say_when_they_were_replaced_and_who_has_them() {
        let all = FolderVersions {
            versions: vec![version(0), version(1)],
            more: true,
            unasked: vec![bob()],
        };
        insta::assert_snapshot!(versions(&all, &TimeZone::UTC, TerminalStyle::default()), @r#"
        PATH    VERSION  MODIFIED                 SIZE  BY   STATE                             STORED
        to\ndo        0  2023-11-14 22:13:20.000   9 B  bob  current                           here, bob
        to\ndo        1  2023-11-14 22:13:20.000   9 B  bob  replaced 2027-01-15 08:00:00.120  bob
        there are more versions; choose a file or a smaller directory
        could not query bob; more versions may exist there
        "#);
    }

    #[test]
    fn the_log_says_who_changed_what() {
        let change = FolderChange {
            at_ms: AT_MS,
            folder: Some("notes".into()),
            path: "a\u{1b}b".into(),
            action: Action::Deleted,
            by: "bob".into(),
            bytes: 0,
        };
        let log = FolderLog { changes: vec![change] };
        insta::assert_snapshot!(folder_log(&log, &TimeZone::UTC, TerminalStyle::default()), @r#"
        TIME                     BY   ACTION   SIZE  PATH
        2027-01-15 08:00:00.120  bob  deleted     -  notes/a\u{1b}b
        "#);
    }

    #[test]
    fn a_restore_names_failures_and_the_command_that_undoes_it() {
        let ask = AskRestore::default();
        let report = Restored {
            restored: 3,
            bytes: 27,
            files: vec![version(1)],
            edited: 2,
            edited_paths: vec!["a\u{1b}b".into()],
            replaced: 2,
            unchanged: 5,
            failed: 1,
            failures: vec![RestoreFailure { path: "big".into(), why: "the disk is full".into() }],
            undo_ms: Some(AT_MS),
            ..Restored::default()
        };
        insta::assert_snapshot!(restored(&ask, "/srv/bob's notes", &report), @r#"
        restored 3 files (27 B); 5 paths already in that state
          to\ndo (version 1, 9 B)
          and 2 more
          ! big: the disk is full
        2 files edited since may still contain a removed device's change:
          a\u{1b}b
          and 1 more
        to see who wrote each version: kith folder versions FILE
        replaced 2 existing files; to undo that: kith folder restore "/srv/bob's notes" --at 2027-01-15T08:00:00.120Z
        "#);
    }
}
