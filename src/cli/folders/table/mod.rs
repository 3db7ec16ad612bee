//! Formats the status of synced folders.

mod backups;
mod conflicts;
mod history;
mod listing;
mod replicas;
mod sharing;

use super::lines;
use kith_api::folders::{
    Folder, FolderActivity, FolderNotice, FolderSafety, Folders, NoticeKind, Presence, Reverted,
    SWITCHES, quantity,
};
use kith_base::text::variant_name;
use kith_store::folders::{LostVersion, SKIPPED_MAX};
use kith_text::program::KITH;
use kith_text::typed::folded;
use kith_text::{COMMAND_COLUMNS_MAX, escape, size, tame};

pub use self::backups::{backups, backups_json};
pub use self::conflicts::{conflict, conflicts, resolved};
pub use self::history::{attribute_lacks, folder_log, found, restored, versions};
pub use self::listing::ListingTable;
use self::replicas::replica_lines;
pub use self::replicas::{hosted_policy, hosted_replicas, inherited, replica_results};
pub use self::sharing::folder_members;
use self::sharing::offers;
use crate::cli::base::layout::{Cell, Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{ago, folder_path, sentence};

/// Maximum number of files that are listed for each folder, if all folders are shown.
const FILES_SHOWN: usize = 3;

const FOLDERS: [Column; 7] = [
    Column::new("NAME").cut(8),
    Column::new("PATH").cut(12),
    Column::new("STATE"),
    Column::new("FILES").spare(2),
    Column::new("SIZE").spare(1),
    Column::new("WITH").cut(8).spare(3),
    Column::new("").cut(20).spare(0),
];

const MEMBERS: [Column; 6] = [
    Column::new("MEMBER").cut(8),
    Column::new("ID").spare(1),
    Column::new("STATE"),
    Column::new("ACCESS").spare(0),
    Column::new("BACKLOG"),
    Column::new("LAST CONTACT"),
];

pub fn folders(all: &Folders, style: TerminalStyle) -> String {
    let tables = [
        (!all.folders.is_empty()).then(|| {
            overview(&by_name(&all.folders), FILES_SHOWN, style)
                + &at_risk(&all.folders, kith_store::unix_ms())
        }),
        (!all.replicas.is_empty()).then(|| hosted_replicas(&all.replicas, style)),
        (!all.offers.is_empty()).then(|| offers(&all.offers, style)),
        (!all.inherited.is_empty()).then(|| inherited(&all.inherited)),
    ];
    match Vec::from_iter(tables.into_iter().flatten()) {
        none if none.is_empty() => format!("no folders; {KITH} folder add DIR creates one\n"),
        tables => tables.join("\n"),
    }
}

/// A line for each folder with changes that have been only here for a while.
fn at_risk(folders: &[Folder], now_ms: u64) -> String {
    const SHOWN_AFTER_MS: u64 = 60_000;
    let lines = by_name(folders).into_iter().filter_map(|folder| {
        let safety = &folder.safety;
        let is_old = now_ms.saturating_sub(safety.only_here_since_ms?) >= SHOWN_AFTER_MS;
        is_old.then(|| {
            format!("{}: only here: {}\n", escape(&folder.name), only_here(safety, now_ms))
        })
    });
    lines.collect()
}

/// The folders in the order in which they are listed.
pub fn by_name(folders: &[Folder]) -> Vec<&Folder> {
    let mut sorted: Vec<&Folder> = folders.iter().collect();
    sorted.sort_by_cached_key(|folder| (folded(&folder.name), folder.path.clone()));
    sorted
}

/// `node folders NAME`
pub fn folder_details(
    folder: &Folder,
    conflicts: &[LostVersion],
    now_ms: u64,
    style: TerminalStyle,
) -> String {
    let mut text = overview(&[folder], usize::MAX, style);
    if !folder.members.is_empty() {
        text += &format!("\n{}", members(folder, now_ms, style));
    }
    let mut table = Table::pairs(style);
    for (word, line) in safety_lines(&folder.safety, now_ms) {
        table.pair(word, line);
    }
    for member in &folder.members {
        if let Some(ms) = member.copy.as_of_ms.filter(|_| member.presence != Presence::Online) {
            table.pair(
                "complete",
                format!("on {}, as of {} ago", escape(&member.label), ago(ms, now_ms)),
            );
        }
    }
    replica_lines(folder, now_ms).for_each(|line| table.pair("replica", line));
    let history = &folder.history;
    let versions = quantity(history.versions, "version");
    let usage = format!("{versions}, {}", size(history.bytes));
    table.pair("history", if folder.paused { "not measured while paused".into() } else { usage });
    table.pair("options", folder_options(folder));
    for change in &folder.local_paths {
        table.pair(&format!("{} here", variant_name(change.action)), folder_path(&change.path));
    }
    let unlisted = folder.local_changes.saturating_sub(folder.local_paths.len() as u64);
    if unlisted > 0 {
        table.pair("changed here", format!("{unlisted} more"));
    }
    let lists = [
        ("repaired", &folder.repaired),
        ("busy", &folder.busy),
        ("excluded", &folder.excluded),
        ("included", &folder.included),
        ("on demand", &folder.freed),
        ("withheld", &folder.withheld),
    ];
    for (word, paths) in lists {
        for path in paths {
            table.pair(word, folder_path(path));
        }
    }
    for conflict in conflicts {
        table.pair("conflict", folder_path(&conflict.lost.path));
    }
    if !conflicts.is_empty() {
        table.pair("to resolve", format!("{KITH} folder resolve PATH"));
    }
    format!("{text}\n{}", table.lines())
}

/// What the loss of this device would cost, each line with its heading.
fn safety_lines(safety: &FolderSafety, now_ms: u64) -> Vec<(&'static str, String)> {
    let mut lines = vec![("copies", format!("{} known to be complete", safety.copies))];
    if safety.only_here > 0 {
        lines.push(("only here", only_here(safety, now_ms)));
    }
    if safety.has_backup {
        let confirmed = safety.backup_ms.map(|ms| format!("confirmed {} ago", ago(ms, now_ms)));
        lines.push(("backup", confirmed.unwrap_or_else(|| "not confirmed yet".into())));
    }
    lines
}

fn only_here(safety: &FolderSafety, now_ms: u64) -> String {
    let mut text = quantity(safety.only_here, "file");
    if let Some(since_ms) = safety.only_here_since_ms {
        text += &format!(", for {}", ago(since_ms, now_ms));
    }
    let paths = &safety.only_here_paths;
    let named = &paths[..paths.len().min(FILES_SHOWN)];
    if !named.is_empty() {
        let listed = paths.len() as u64;
        let lead = if listed > safety.only_here { ", among" } else { ":" };
        let rest =
            if listed.max(safety.only_here) > named.len() as u64 { " and others" } else { "" };
        text += &format!("{lead} {}{rest}", sentence(&named.join(", ")));
    }
    text
}

/// `folder revert`: the changes that are discarded, or would be.
pub fn reverted(done: &Reverted, dry_run: bool) -> String {
    let name = escape(&done.result.name);
    let count = done.result.count;
    let mut text = match count {
        0 if !dry_run => return format!("{name} had no local changes to revert\n"),
        _ if dry_run => lines(&done.result.consequences),
        _ => {
            let changes = quantity(count, "change");
            format!("reverting {changes} in {name}; replaced local files go to the history\n")
        }
    };
    for change in &done.changes {
        text += &format!("  {} here: {}\n", variant_name(change.action), folder_path(&change.path));
    }
    match count.saturating_sub(done.changes.len() as u64) {
        0 => text,
        _ if done.changes.is_empty() => text,
        more => format!("{text}  and {more} more, {count} in total\n"),
    }
}

/// The options of a folder, with the names of their flags.
pub fn folder_options(folder: &Folder) -> String {
    let mode = if folder.receive_only { "receive-only, " } else { "" };
    let cap = Some(folder.history.max_bytes).filter(|max| *max > 0).map_or("auto".into(), size);
    let shown =
        SWITCHES.iter().map(|one| format!("{} {}", one.flag(), (one.is_on)(&folder.switches)));
    format!("{mode}history-max {cap}, {}", Vec::from_iter(shown).join(", "))
}

/// A row for each folder, followed by their notices and at most `most` files of each.
fn overview(shown: &[&Folder], most: usize, style: TerminalStyle) -> String {
    let mut table = Table::new(&FOLDERS, style);
    for folder in shown {
        let with: Vec<String> = folder.with.iter().map(|member| escape(&member.label)).collect();
        // The reason of a stop is in a notice, with its remedies.
        let problem = folder.problem.as_deref().filter(|_| folder.stopped.is_none());
        table.row([
            escape(&folder.name).into(),
            escape(&folder.path).into(),
            state(folder, style.is_for_people()).into(),
            folder.files.to_string().into(),
            size(folder.bytes).into(),
            with.join(", ").into(),
            notes(folder, problem).into(),
        ]);
    }
    let mut text = table.lines();
    for folder in shown {
        // Failing files are listed one by one.
        for notice in folder.notices.iter().filter(|notice| notice.kind != NoticeKind::Failing) {
            text += &notice_lines(folder, notice);
        }
        text += &files(folder, most);
    }
    text
}

fn notice_lines(folder: &Folder, notice: &FolderNotice) -> String {
    let mark = if notice.problem { '!' } else { '-' };
    let mut text = format!("  {mark} {}: {}\n", escape(&folder.name), sentence(&notice.text));
    if let Some(advice) = &notice.advice {
        text += &format!("      {}\n", sentence(advice));
    }
    for fix in &notice.fixes {
        text += &format!("      to {}: {}\n", sentence(&fix.effect), command(&fix.command));
    }
    text
}

/// A suggested command, safe to print. Its arguments keep their shell quoting.
pub fn command(text: &str) -> String {
    tame(text, COMMAND_COLUMNS_MAX)
}

fn members(folder: &Folder, now_ms: u64, style: TerminalStyle) -> String {
    let mut table = Table::new(&MEMBERS, style);
    for member in &folder.members {
        let apart = matches!(member.presence, Presence::Offline | Presence::Connecting);
        let contact = match member.last_contact_ms {
            _ if !apart => "now".into(),
            Some(ms) => format!("{} ago", ago(ms, now_ms)),
            None => "never".into(),
        };
        let released =
            if folder.paused { "unknown" } else { variant_name(folder.presence_of(member)) };
        table.row([
            escape(&member.label).into(),
            member.id.0.short().into(),
            style.word(variant_name(folder.presence_of(member)), released).into(),
            member.access().as_str().into(),
            Cell::number(member.backlog.map_or("unknown".into(), |count| count.to_string())),
            contact.into(),
        ]);
    }
    table.lines()
}

/// The files of a folder that wait or are left out, one per line.
fn files(folder: &Folder, most: usize) -> String {
    let name = escape(&folder.name);
    let line = |word: &str, file: &String| format!("  ! {name}: {word}: {}\n", sentence(file));
    // One of the waiting files may already be in the table, as the problem of the folder.
    let waiting = folder.waiting.iter().filter(|file| folder.problem.as_ref() != Some(*file));
    let waiting = waiting.map(|file| line("waiting", file));
    let left_out = folder.left_out.iter().map(|file| line("not shared", file));
    let lines: Vec<String> = waiting.chain(left_out).collect();
    let cut = lines.len().saturating_sub(most) as u64;
    let more = cut + folder.failing.saturating_sub(folder.waiting.len() as u64);
    let hint = if cut > 0 { format!(": {KITH} folders NAME") } else { String::new() };
    let more = match (more, folder.left_out.len() >= SKIPPED_MAX) {
        (0, false) => None,
        (0, true) => Some(format!("  ! {name}: further files may not be shared\n")),
        (_, false) => Some(format!("  ! {name}: {more} more{hint}\n")),
        (_, true) => Some(format!("  ! {name}: at least {more} more{hint}\n")),
    };
    lines.into_iter().take(most).chain(more).collect()
}

/// A folder in one line: what it is doing, with whom, and what is wrong.
pub fn folder(folder: &Folder) -> String {
    let with: Vec<String> = folder.with.iter().map(|member| escape(&member.label)).collect();
    let with = if with.is_empty() { String::new() } else { format!(", with {}", with.join(", ")) };
    let notices: Vec<&str> = folder.notices.iter().map(|notice| notice.text.as_str()).collect();
    let notices = (!notices.is_empty()).then(|| notices.join("; "));
    let notes = match notes(folder, notices.as_deref().or(folder.problem.as_deref())) {
        notes if notes.is_empty() => notes,
        notes => format!(": {notes}"),
    };
    format!("{} {}{with}{notes}", escape(&folder.name), state(folder, true))
}

fn state(folder: &Folder, for_terminal: bool) -> String {
    match folder.label() {
        _ if folder.state == FolderActivity::Syncing && folder.wanted > 0 => {
            format!("{} to sync", folder.wanted)
        }
        // Scripts match the released words.
        Folder::NOT_SHARED | Folder::NOT_CONNECTED if !for_terminal => "no other linked".into(),
        label => label.into(),
    }
}

fn notes(folder: &Folder, problem: Option<&str>) -> String {
    let conflicts = match folder.conflicts {
        0 => None,
        1 => Some("1 conflict copy".to_owned()),
        some => Some(format!("{some} conflict copies")),
    };
    let problem = problem.map(sentence);
    problem.into_iter().chain(conflicts).collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use kith_api::samples::described_folder;
    use kith_folders::status::{Action, HeldDirectory, HoldReason, Polling, Presence, StopReason};

    use super::*;
    use crate::cli::folders::naming;

    fn folder(name: &str) -> Folder {
        Folder {
            name: name.into(),
            path: format!("/srv/{name}"),
            state: FolderActivity::Syncing,
            receive_only: false,
            files: 12,
            bytes: 3 << 20,
            wanted: 2,
            conflicts: 0,
            with: vec![],
            changed_ms: None,
            problem: Some("a: the disk is full".into()),
            waiting: vec!["a: the disk is full".into(), "b: the disk is full".into()],
            left_out: (1..=4).map(|n| format!("x\n{n}: its name cannot be shared")).collect(),
            ..Folder::default()
        }
    }

    #[test]
    fn files_that_wait_or_are_left_out_are_named() {
        let all = Folders {
            inherited: Vec::new(),
            offers: Vec::new(),
            replicas: Vec::new(),
            folders: vec![folder("notes"), folder("photos")],
        };
        let style = TerminalStyle::default();
        insta::assert_snapshot!(folders(&all, style), @r#"
        NAME    PATH         STATE      FILES  SIZE     WITH
        notes   /srv/notes   2 to sync  12     3.0 MiB        a: the disk is full
        photos  /srv/photos  2 to sync  12     3.0 MiB        a: the disk is full
          ! notes: waiting: b: the disk is full
          ! notes: not shared: x\n1: its name cannot be shared
          ! notes: not shared: x\n2: its name cannot be shared
          ! notes: 2 more: kith folders NAME
          ! photos: waiting: b: the disk is full
          ! photos: not shared: x\n1: its name cannot be shared
          ! photos: not shared: x\n2: its name cannot be shared
          ! photos: 2 more: kith folders NAME
        "#);
        insta::assert_snapshot!(overview(&[&all.folders[1]], usize::MAX, style), @r#"
        NAME    PATH         STATE      FILES  SIZE     WITH
        photos  /srv/photos  2 to sync  12     3.0 MiB        a: the disk is full
          ! photos: waiting: b: the disk is full
          ! photos: not shared: x\n1: its name cannot be shared
          ! photos: not shared: x\n2: its name cannot be shared
          ! photos: not shared: x\n3: its name cannot be shared
          ! photos: not shared: x\n4: its name cannot be shared
        "#);
        assert!(naming::lookup(&all.folders, "music").is_err());
    }

    #[test]
    fn failing_changes_that_the_daemon_does_not_list_are_counted() {
        let many = Folder { failing: 350, ..folder("notes") };
        assert!(files(&many, FILES_SHOWN).ends_with("  ! notes: 350 more: kith folders NAME\n"));
        assert!(files(&many, usize::MAX).ends_with("  ! notes: 348 more\n"));
    }

    #[test]
    fn states_have_the_same_labels_as_in_the_web_ui() {
        use serde_json::{Map, Value, from_value, json};
        let cases = include_str!("../../../../web/test/folder-states.json");
        for case in serde_json::from_str::<Map<String, Value>>(cases).unwrap() {
            let mut folder = json!(Folder::default());
            folder.as_object_mut().unwrap().extend(case.1.as_object().unwrap().clone());
            assert_eq!(state(&from_value(folder).unwrap(), true), case.0);
        }
    }

    #[test]
    fn a_healthy_folder_takes_one_row() {
        let healthy = described_folder(|shown| shown.skipped.clear());
        let text = folders(
            &Folders {
                offers: Vec::new(),
                replicas: Vec::new(),
                inherited: Vec::new(),
                folders: vec![healthy],
            },
            TerminalStyle::default(),
        );
        assert_eq!(text.lines().count(), 2, "{text}");
        assert!(text.contains("up to date") && text.contains(" bob"), "{text}");
    }

    #[test]
    fn a_missing_directory_comes_with_quoted_commands() {
        let missing = described_folder(|shown| {
            shown.path = "/srv/bob's node status".into();
            shown.row.stopped = Some(StopReason::RootMissing);
            shown.skipped.clear();
        });
        let all = Folders {
            offers: Vec::new(),
            replicas: Vec::new(),
            inherited: Vec::new(),
            folders: vec![missing],
        };
        insta::assert_snapshot!(folders(&all, TerminalStyle::default()), @r#"
        NAME   PATH                    STATE    FILES  SIZE     WITH
        notes  /srv/bob's node status  missing  1204   310 MiB  bob   1 conflict copy
          ! notes: stopped, because its directory is missing: it was deleted, moved, emptied or unmounted
              mount its disk; syncing resumes by itself
              to use its new location: kith folder move "/srv/bob's node status" DIR
              to download it again: kith folder revert "/srv/bob's node status"
              to delete its files on all members: kith folder confirm "/srv/bob's node status"
        "#);
    }

    #[test]
    fn the_details_show_members_holds_and_options() {
        let held = described_folder(|shown| {
            shown
                .row
                .holds
                .push(HeldDirectory { path: String::new(), reason: HoldReason::Restored });
            shown.row.local.count = 2;
            shown.row.local.paths.push(("a\u{1b}".into(), Action::Deleted));
            shown.row.members[0].presence = Presence::Offline;
            shown.row.members[0].backlog = Some(4);
            shown.row.with.clear();
            shown.row.busy.push("app.log".into());
            shown.row.polling = Some(Polling::FileSystem);
            shown.selection.exclude("videos");
        });
        let text = folder_details(&held, &[], 1_800_000_600_000, TerminalStyle::default());
        insta::assert_snapshot!(text, @r#"
        NAME   PATH        STATE  FILES  SIZE     WITH
        notes  /srv/notes  held   1204   310 MiB        1 conflict copy
          ! notes: 2 local changes held, because the folder or kith's state was restored from a backup
              to fetch the files back: kith folder revert /srv/notes
              to apply the changes on all members: kith folder confirm /srv/notes
          - notes: bob (offline) lacks up to 4 changes
          - notes: changing too often to be synced now: app.log
          - notes: it is scanned about every 30 seconds, because its file system does not report all changes
          - notes: excluded on this device: videos
              to sync videos: kith folder include /srv/notes/videos
          ! notes: not shared: a\tb: its name cannot be shared

        MEMBER  ID        STATE    ACCESS      BACKLOG  LAST CONTACT
        bob     22222222  offline  read-write        4  10 min ago

        copies        0 known to be complete
        history       0 versions, 0 B
        options       history-max auto, confirm-deletes false, gitignore false, ignore-litter false, exclude-caches false
        deleted here  a\u{1b}
        changed here  1 more
        busy          app.log
        excluded      videos
        "#);
    }

    #[test]
    fn the_details_say_what_is_only_here_and_how_old_the_backup_is() {
        let mut safety = FolderSafety {
            copies: 1,
            only_here: 5,
            only_here_since_ms: Some(1),
            only_here_paths: vec!["a\n".into(), "b".into()],
            has_backup: true,
            backup_ms: Some(1),
        };
        let lines = safety_lines(&safety, 600_001);
        assert_eq!(lines[1].1, "5 files, for 10 min: a\\n, b and others");
        assert_eq!(lines[2].1, "confirmed 10 min ago");
        safety.only_here = 1;
        assert_eq!(only_here(&safety, 600_001), "1 file, for 10 min, among a\\n, b");
        let all = [Folder { name: "notes".into(), safety, ..Folder::default() }];
        assert!(at_risk(&all, 600_001).starts_with("notes: only here: 1 file"));
        assert_eq!(at_risk(&all, 1_000), "");
    }

    #[test]
    fn a_full_list_of_unshared_files_is_not_taken_for_their_number() {
        let full = Folder { left_out: vec!["a: socket".into(); SKIPPED_MAX], ..Folder::default() };
        assert!(files(&full, 3).contains("at least 97 more"));
        assert!(files(&full, usize::MAX).ends_with("further files may not be shared\n"));
    }
}
