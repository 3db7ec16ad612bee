//! `backup` to a disk: begins it, asks for a recovery code if one is needed, and shows the
//! progress.

use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use kith_api::folders::{
    AskDiskBackup, AskFolderWait, AskUnshareFolder, CopyState, DiskBackup, DiskBackupOutcome,
    FixAction, Folder, FolderNotice, MemberProgress, NoticeKind, WAIT_TIMEOUT_MS_MAX,
};
use kith_api::op;
use kith_api::shapes::{HexId, Shaped};
use kith_store::replicas::RecoveryCode;
use kith_store::unix_ms;
use kith_text::pasted::find_all;
use kith_text::program::KITH;
use kith_text::{escape, in_shell, quantity, size};

use super::args::FolderOptions;
use super::args::everyday::BackupArgs;
use super::backup::only;
use super::naming::{SANDBOXED, absolute, is_missing};
use super::sharing::shown_code;
use super::table;
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::{pretty, print_note};
use crate::cli::base::paste;
use crate::cli::base::terminal_style::{TerminalStyle, print, print_aside};

/// The interval at which the progress is read; once the files are written; and at which it is a
/// line if there is no terminal.
const READ_EVERY: Duration = Duration::from_millis(250);
const END_AWAITED_EVERY: Duration = Duration::from_millis(20);
const LINE_EVERY: Duration = Duration::from_secs(2);
/// An idle disk that has all files ends the wait after this, which other members may hold up.
const IDLE_ENOUGH: Duration = Duration::from_secs(3);

/// `known`: the folder, if the directory is one already.
pub fn back_up(
    client: &Client,
    dir: &Path,
    known: Option<&Folder>,
    destination: &Path,
    args: &BackupArgs,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let ask = AskDiskBackup {
        folder: known.map_or_else(|| absolute(dir), |folder| Ok(folder.key().to_owned()))?,
        to: absolute(destination)?,
        keep_s: args.policy.keep_s.map(Into::into),
        max_bytes: args.policy.max_bytes.map(Into::into),
        exclude_caches: args.exclude_caches,
        ..AskDiskBackup::default()
    };
    let mut run = Run { client, ask, json: args.json, new_code: None };
    let result = run.until_written(destination);
    if args.json && (result.is_ok() || run.new_code.is_some()) {
        let mut json = result
            .as_ref()
            .map_or(serde_json::json!({}), |folder| table::backups_json(&only(folder.clone())));
        json["recovery_code"] = run.new_code.into();
        print(&pretty(&serde_json::json!(Shaped::new(json))))?;
    }
    let folder = result?;
    let is_here = |one: &&MemberProgress| one.disk().is_some_and(|disk| disk.attached);
    let lacks =
        folder.replicas().filter(is_here).any(|one| one.copy.state == CopyState::Incomplete);
    let left_out = folder.left_out.clone();
    if folder.notices.iter().any(is_choice) {
        print_note(
            "the backup has files or versions of another computer that are not here. If you have deleted \
             them, or restored an earlier state, drop them; they then stay in its history",
        );
    }
    if !args.json {
        print(&table::backups(&only(folder), unix_ms(), style))?;
    }
    if lacks && !left_out.is_empty() {
        let remedy = "check the permissions, or ignore such paths in .kithignore";
        let error = CliError::new(Exit::Failed, "the backup lacks files", String::new(), remedy);
        return Err(error.because(left_out));
    }
    Ok(())
}

/// Changes the policy on the attached disks of a folder.
pub fn set_policy(
    client: &Client,
    folder: &Folder,
    options: FolderOptions,
) -> Result<(), CliError> {
    let attached = Vec::from_iter(
        folder.replicas().filter_map(MemberProgress::disk).filter(|disk| disk.attached),
    );
    if attached.is_empty() {
        let why = "--keep and --max are changed where a backup is stored";
        return Err(CliError::usage(
            "cannot set this option",
            why,
            "plug its disk in, or run this on the replica",
        ));
    }
    CliError::gravest(attached.into_iter().map(|disk| {
        let ask = AskDiskBackup {
            folder: folder.key().to_owned(),
            to: disk.path.clone(),
            keep_s: options.policy.keep_s.map(Into::into),
            max_bytes: options.policy.max_bytes.map(Into::into),
            now: options.now,
            ..AskDiskBackup::default()
        };
        // If its backup was deleted, this begins a new one.
        let done = Run { client, ask, json: false, new_code: None }.begin()?;
        if done.outcome == DiskBackupOutcome::NeedsCode {
            return Err(CliError::new(
                Exit::Failed,
                format!("cannot change the policy on {}", disk.path),
                "this device needs its recovery code".into(),
                &format!("{KITH} backup {} {}", in_shell(folder.key()), in_shell(&disk.path)),
            ));
        }
        print_note(&format!(
            "changed the policy on {}; {KITH} folder status NAME shows it",
            disk.path
        ));
        Ok(())
    }))
}

/// Whether a notice is about files of the backup that the folder lacks. The backup goes on.
fn is_choice(notice: &FolderNotice) -> bool {
    notice.fixes.iter().any(|fix| fix.action == FixAction::KeepRemoved)
}

/// One backup of one directory.
struct Run<'a> {
    client: &'a Client,
    ask: AskDiskBackup,
    json: bool,
    new_code: Option<String>,
}

/// How a wait for a disk has ended.
enum Ending {
    Written(Box<Folder>),
    Locked,
}

impl Run<'_> {
    fn failure(&self, why: &str, remedy: &str) -> CliError {
        let what = format!("cannot back up {} to {}", self.ask.folder, self.ask.to);
        CliError::new(Exit::Failed, what, why.into(), remedy)
    }

    /// Returns the folder when the disk has all of it.
    fn until_written(&mut self, destination: &Path) -> Result<Folder, CliError> {
        let mut done = self.begin()?;
        loop {
            if let Some(disk) = &done.disk {
                if is_missing(destination) {
                    // It would count as complete, although the user cannot find it.
                    if matches!(done.outcome, DiskBackupOutcome::Begun | DiskBackupOutcome::Added) {
                        let (folder, with) = (self.ask.folder.clone(), vec![disk.id.0.to_string()]);
                        self.client
                            .call(&op::unshare_folder(&AskUnshareFolder { folder, with }))?;
                    }
                    return Err(
                        self.failure(SANDBOXED, "choose a directory that the daemon can see")
                    );
                }
                if let Ending::Written(folder) = self.follow(disk.id)? {
                    return Ok(*folder);
                }
            }
            if self.ask.recovery_code.is_some() {
                return Err(
                    self.failure("this recovery code does not open it", "enter the latest one")
                );
            }
            done = self.begin_with_code()?;
        }
    }

    fn begin(&mut self) -> Result<DiskBackup, CliError> {
        let done = self.client.call(&op::back_up_to_disk(&self.ask))?;
        if let Some((code, disk)) = done.recovery_code.as_ref().zip(done.disk.as_ref()) {
            self.new_code = Some(code.clone());
            let name =
                Path::new(&self.ask.folder).file_name().unwrap_or_default().to_string_lossy();
            if !self.json {
                print(&(shown_code(&name, &disk.label, code) + "\n"))?;
            }
        }
        if let Some(why) = &done.error {
            return Err(
                self.failure(why, "keep all codes, deal with that, and repeat this command")
            );
        }
        if done.outcome == DiskBackupOutcome::Added {
            print_note(
                "this begins a new backup; the recovery code of the others there opens it too",
            );
        }
        Ok(done)
    }

    /// Tries the codes on standard input, which may have those of other backups.
    fn begin_with_code(&mut self) -> Result<DiskBackup, CliError> {
        print_note(&format!("{} has backups whose recovery code this device needs", self.ask.to));
        let text = paste::read::<RecoveryCode>("Backup recovery code: ")?;
        let codes = find_all::<RecoveryCode>(&text).map_err(|error| {
            let remedy =
                "enter the code of that disk; for a separate backup, choose another directory";
            CliError::usage("cannot read the recovery code", &error.to_string(), remedy)
        })?;
        let mut result = Err(self.failure("no recovery code was entered", ""));
        for code in codes.into_iter().rev() {
            self.ask.recovery_code = Some(code.to_string());
            result = self.begin();
            if result.is_ok() || self.new_code.is_some() {
                break;
            }
        }
        result
    }

    /// Shows the progress. The daemon goes on if this command is interrupted.
    fn follow(&self, id: HexId) -> Result<Ending, CliError> {
        let (client, (tell, waited)) = (self.client.clone(), mpsc::channel());
        let wait = op::wait_for_folders(&AskFolderWait {
            folder: Some(self.status(id)?.0.key().to_owned()),
            members: vec![id.0.to_string()],
            timeout_ms: Some(WAIT_TIMEOUT_MS_MAX),
            allow_only_here: true,
            quick: false,
        });
        // The sender stays, so that each turn below has its pause.
        let thread_tell = tell.clone();
        thread::spawn(move || thread_tell.send(client.call(&wait)));
        let mut progress = Progress { bar: ProgressBar::new_spinner(), shown: Instant::now() };
        let (mut has_waited, mut busy_at) = (false, Instant::now());
        loop {
            let pause = if has_waited { END_AWAITED_EVERY } else { READ_EVERY };
            if let Ok(waited) = waited.recv_timeout(pause) {
                has_waited = waited.map(|_| true)?;
            }
            let (folder, member) = self.status(id)?;
            match member.disk() {
                Some(disk) if disk.locked => return Ok(Ending::Locked),
                Some(disk) if !disk.can_unplug => busy_at = Instant::now(),
                _ if has_waited || busy_at.elapsed() >= IDLE_ENOUGH => {
                    return Ok(Ending::Written(Box::new(folder)));
                }
                _ => {}
            }
            self.check(&folder, &member)?;
            progress.show(&folder, &member);
        }
    }

    fn status(&self, id: HexId) -> Result<(Folder, MemberProgress), CliError> {
        let all = self.client.call(&op::folders())?.folders.into_iter();
        let mut found = all.filter_map(|folder| {
            let member = folder.members.iter().find(|one| one.id == id)?.clone();
            Some((folder, member))
        });
        found.next().ok_or_else(|| self.failure("the backup was ended", ""))
    }

    /// Fails if the backup does not go on by itself.
    fn check(&self, folder: &Folder, member: &MemberProgress) -> Result<(), CliError> {
        if member.disk().is_some_and(|disk| !disk.attached) {
            return Err(self.failure(
                "the disk is gone",
                "plug it in again; the backup then goes on by itself",
            ));
        }
        let mut notices =
            folder.problems().filter(|one| one.kind == NoticeKind::Replica && !is_choice(one));
        match notices.find(|notice| notice.text.contains(&member.label)) {
            Some(notice) if member.replica.as_ref().is_some_and(|one| one.obstacle.is_some()) => {
                let status = format!("{KITH} backup {} shows its state", in_shell(folder.key()));
                Err(self.failure(
                    &notice.text,
                    &Some(notice.remedy()).filter(|text| !text.is_empty()).unwrap_or(status),
                ))
            }
            _ => Ok(()),
        }
    }
}

struct Progress {
    /// It is hidden without a terminal.
    bar: ProgressBar,
    shown: Instant,
}

impl Progress {
    fn show(&mut self, folder: &Folder, disk: &MemberProgress) {
        let written = disk.replica.as_ref().and_then(|replica| replica.bytes).unwrap_or(0);
        let left = match disk.backlog {
            _ if folder.scanning => "still scanning".into(),
            Some(count @ 1..) => format!("{} to go", quantity(count, "change")),
            _ => "finishing".into(),
        };
        let (files, bytes) = (quantity(folder.files, "file"), size(folder.bytes));
        let line = format!(
            "{}: {files} ({bytes}); {} on the disk, {left}",
            escape(&folder.name),
            size(written)
        );
        if self.bar.is_hidden() && self.shown.elapsed() >= LINE_EVERY {
            self.shown = Instant::now();
            print_aside(&format!("{line}\n"));
        }
        self.bar.set_message(line);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
