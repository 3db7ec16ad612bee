//! `folder verify` and `rekey`, and `set`, `purge` and `leave` for replicas on this device.

use std::time::Duration;

use kith_api::folders::{
    AskHostedPolicy, AskLeaveHosted, AskPurgeDisks, AskPurgeHosted, AskReplicas, FixAction, Folder,
    Folders, HostedReplica, MemberProgress, NoticeKind, ReplicaAction, ReplicaResult,
    ReplicaResults,
};
use kith_api::op;
use kith_api::times::local_time;
use kith_store::replicas::ReplicaError;
use kith_text::program::KITH;
use kith_text::{device_argument, folder_argument, quantity, size};

use super::args::replicas::{RemovedChanges, ReplicaArgs, VerifyArgs};
use super::args::{FolderOptions, OneFolder};
use super::call_and_print;
use super::naming::{absolute, lookup, whole};
use super::sharing::new_code;
use super::table::{hosted_policy, replica_results};
use crate::cli::base::client::{Client, poll};
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::print_note;
use crate::cli::base::prompt;
use crate::cli::base::terminal_style::{print, print_aside};
use crate::cli::base::time_zone::{local_zone, time_ms};
use crate::cli::base::words::sentence;

/// How long the folders may take to learn of a removal.
const REMOVAL_KNOWN_IN: Duration = Duration::from_secs(1);

pub fn verify(client: &Client, args: &VerifyArgs) -> Result<(), CliError> {
    let action = match args.removed {
        Some(RemovedChanges::Keep) => ReplicaAction::KeepRemoved,
        Some(RemovedChanges::Discard) => ReplicaAction::DiscardRemoved,
        None if args.all => ReplicaAction::VerifyAll,
        None => ReplicaAction::Verify,
    };
    if action == ReplicaAction::DiscardRemoved {
        confirm_discard(&whole(client, &args.replicas.one.folder)?, args.yes)?;
    }
    let done = act(client, &args.replicas, action)?;
    if !args.give_up {
        return verdict(&done, action);
    }
    CliError::gravest(done.replicas.iter().map(|replica| {
        let one = ReplicaResults { name: done.name.clone(), replicas: vec![replica.clone()] };
        let Some(cost) = cost_of_giving_up(replica) else { return verdict(&one, action) };
        print_aside(&format!("{cost}\nMembers then upload their own versions. The history stays until --keep ends it.\n"));
        prompt::confirm(args.yes, "", "Give that up?")?;
        let only = ReplicaArgs { on: Some(replica.id.0.to_string()), ..args.replicas.clone() };
        control(client, &only, ReplicaAction::GiveUp)
    }))
}

/// Shows what a discard drops. A terminal is asked, and a script goes on.
fn confirm_discard(folder: &Folder, yes: bool) -> Result<(), CliError> {
    let notices = folder
        .notices
        .iter()
        .filter(|notice| notice.fixes.iter().any(|fix| fix.action == FixAction::DiscardRemoved));
    let changes: String = notices.map(|notice| sentence(&notice.text) + "\n").collect();
    if changes.is_empty() {
        return Ok(());
    }
    let cost = "Discarding drops them from the backup. They may have no other copy, and stay in \
                its history only until --keep ends it.";
    prompt::warn_unless_unattended(&format!("{changes}{cost}"), yes)
}

/// None if a verification has found nothing to give up.
fn cost_of_giving_up(replica: &ReplicaResult) -> Option<String> {
    let name = device_argument(&replica.label, replica.id.0);
    let gaps = [ReplicaError::Incomplete, ReplicaError::Undecryptable];
    if gaps.iter().any(|gap| replica.error == Some(gap.to_string())) {
        return Some(format!(
            "Giving up drops all changes in the unreadable part of the list on {name}. Their names are unknown.\n\
             It also drops any lost files that are named above.\n\
             To see what remains: {KITH} folder recover {name} --list"
        ));
    }
    let lost = replica.verified.as_ref().map(|verified| verified.lost).filter(|lost| *lost > 0)?;
    Some(format!(
        "Giving up drops {} from the backup on {name}, as named above.",
        quantity(lost, "lost file")
    ))
}

/// The recovery codes that an action has made.
pub fn new_codes(done: &ReplicaResults) -> String {
    let codes = done
        .replicas
        .iter()
        .filter_map(|one| Some(new_code(&done.name, &one.label, one.recovery_code.as_ref()?)));
    codes.collect()
}

/// Replaces the recovery codes that a removed device has made, and advises on the others. The
/// removal has succeeded, whatever the folders say.
pub fn after_removal(client: &Client) -> Result<(), CliError> {
    for folder in renew_exposed_codes(client)? {
        let name = folder_argument(&folder.name, folder.key());
        print(&format!(
            "{name} gets a new key at the next contact with its encrypted replica; to be sure of that now: {KITH} folder rekey {name}\n  \
             add --new-code if the removed device has had the recovery code\n"
        ))?;
    }
    Ok(())
}

/// Replaces the recovery codes that a removed device has made. Returns the other folders that have
/// replicas.
pub fn renew_exposed_codes(client: &Client) -> Result<Vec<Folder>, CliError> {
    let needs_code =
        |member: &MemberProgress| member.replica.as_ref().is_some_and(|one| one.needs_code);
    let mut folders = Vec::new();
    let listed = poll(REMOVAL_KNOWN_IN, || {
        folders = client.call(&op::folders())?.folders;
        folders.retain(|folder| folder.replicas().next().is_some());
        Ok((folders.is_empty() || folders.iter().flat_map(Folder::replicas).any(needs_code))
            .then_some(()))
    });
    if let Err(error) = listed {
        print(&format!("cannot list the encrypted replicas: {}\n", error.in_short()))?;
        return Ok(Vec::new());
    }
    for folder in folders.extract_if(.., |folder| folder.replicas().any(needs_code)) {
        let name = folder_argument(&folder.name, folder.key());
        print(&format!(
            "the encrypted replica of {name} needs a new recovery code, because a removed device knows the old one\n"
        ))?;
        let args = ReplicaArgs {
            one: OneFolder { folder: folder.key().to_owned(), json: false },
            on: None,
        };
        let done = act(client, &args, ReplicaAction::Rekey);
        let has_code = |one: &ReplicaResult| one.error.is_none() || one.recovery_code.is_some();
        let outlook = if done.as_ref().is_ok_and(|done| done.replicas.iter().all(has_code)) {
            "the new code takes effect at the next contact".to_owned()
        } else {
            format!(
                "the backup stays stopped until this succeeds on an admin: {KITH} folder rekey {name}"
            )
        };
        if let Err(error) = done.and_then(|done| verdict(&done, ReplicaAction::Rekey)) {
            print_note(&format!("{}; {outlook}", error.in_short()));
        }
    }
    Ok(folders)
}

pub fn control(client: &Client, args: &ReplicaArgs, action: ReplicaAction) -> Result<(), CliError> {
    verdict(&act(client, args, action)?, action)
}

fn act(
    client: &Client,
    args: &ReplicaArgs,
    action: ReplicaAction,
) -> Result<ReplicaResults, CliError> {
    let folder = whole(client, &args.one.folder)?;
    let ask = AskReplicas {
        folder: folder.key().to_owned(),
        on: args.on.clone(),
        action,
        recovery_code: None,
    };
    let done = call_and_print(client, &op::control_replicas(&ask), args.one.json, |done| {
        replica_results(done, action) + &new_codes(done)
    })?;
    // Sound storage is not yet a complete backup.
    if !args.one.json {
        print_notices(&whole(client, folder.key())?);
    }
    Ok(done)
}

/// Says what is wrong with the replicas of a folder, and what helps.
pub fn print_notices(folder: &Folder) {
    for notice in folder.notices.iter().filter(|notice| notice.kind == NoticeKind::Replica) {
        print_note(&notice.text);
        notice.fixes.iter().for_each(|fix| print_note(&format!("  {fix}")));
    }
}

fn verdict(done: &ReplicaResults, action: ReplicaAction) -> Result<(), CliError> {
    CliError::gravest(done.replicas.iter().map(|replica| {
        let place = format!("{} on {}", done.name, replica.label);
        let lost = replica.verified.as_ref().map_or(0, |verified| verified.lost);
        if let Some(why) = &replica.error {
            let verb = if matches!(action, ReplicaAction::Rekey | ReplicaAction::NewCode) {
                "rekey"
            } else {
                "verify"
            };
            Err(CliError::new(
                Exit::Failed,
                format!("cannot {verb} {place}"),
                why.clone(),
                &format!("{KITH} folders shows its state"),
            ))
        } else if lost > 0 {
            let why = format!(
                "{} could not be uploaded from this device",
                quantity(lost, "damaged file")
            );
            Err(CliError::new(
                Exit::Failed,
                format!("cannot repair {place}"),
                why,
                "bring a device online that has them, or add --give-up",
            ))
        } else {
            Ok(())
        }
    }))
}

/// The stored replica with this name, id or directory, unless the text names a synced folder.
pub fn hosted_named<'a>(
    all: &'a Folders,
    text: &str,
) -> Result<Option<&'a HostedReplica>, CliError> {
    let path = absolute(text.as_ref()).ok().map(std::path::PathBuf::from);
    let is_folder = lookup(&all.folders, text).is_ok();
    let found = all.replicas.iter().filter(|replica| {
        replica.id == text
            || !is_folder
                && (replica.name == text || path.as_deref() == Some(replica.path.as_ref()))
    });
    match Vec::from_iter(found)[..] {
        [] => Ok(None),
        [replica] => Ok(Some(replica)),
        _ => Err(CliError::usage(
            &format!("cannot find the replica {text}"),
            "several have this name",
            "give its directory",
        )),
    }
}

/// Asks the daemon for the replica that [`hosted_named`] finds.
pub fn hosted(client: &Client, text: &str) -> Result<Option<HostedReplica>, CliError> {
    Ok(hosted_named(&client.call(&op::folders())?, text)?.cloned())
}

pub fn set(
    client: &Client,
    replica: HostedReplica,
    one: &OneFolder,
    options: FolderOptions,
) -> Result<(), CliError> {
    let FolderOptions { policy, now, .. } = options;
    if options != (FolderOptions { policy, now, ..FolderOptions::default() }) {
        return Err(CliError::usage(
            "cannot set this option",
            "an encrypted replica has only --keep and --max",
            "",
        ));
    }
    let ask = AskHostedPolicy {
        id: replica.id,
        keep_s: policy.keep_s.map(Into::into),
        max_bytes: policy.max_bytes.map(Into::into),
        now,
    };
    call_and_print(client, &op::set_hosted_replica(&ask), one.json, hosted_policy).map(drop)
}

pub fn purge(
    client: &Client,
    folder: &str,
    since: &str,
    yes: bool,
    json: bool,
) -> Result<(), CliError> {
    let what = "nothing was purged";
    let since_ms = time_ms(since)?;
    let all = client.call(&op::folders())?;
    let has_disk = |folder: &&Folder| folder.members.iter().any(|one| one.disk().is_some());
    let request = |dry_run| match (
        hosted_named(&all, folder)?,
        lookup(&all.folders, folder).ok().filter(has_disk),
    ) {
        (Some(HostedReplica { id, .. }), _) => Ok(op::purge_hosted_replica(&AskPurgeHosted {
            id: id.clone(),
            since_ms: since_ms.into(),
            dry_run,
        })),
        (None, Some(folder)) => Ok(op::purge_disks(&AskPurgeDisks {
            folder: folder.key().into(),
            since_ms: since_ms.into(),
            dry_run,
        })),
        (None, None) => Err(CliError::usage(
            what,
            "--since is for an encrypted replica that this device stores",
            "run this on the replica",
        )),
    };
    let bytes = client.call(&request(true)?)?.bytes;
    if bytes == 0 {
        let why = "no version since that time is known to be replaced".into();
        let remedy = format!(
            "on a member, restore or delete the files, let that sync, and then run {KITH} folder verify NAME"
        );
        return Err(CliError::new(Exit::Failed, what, why, &remedy));
    }
    let time = local_time(since_ms.cast_signed(), &local_zone());
    let plan = format!(
        "This deletes the versions that arrived after {time} and were replaced or deleted ({}), for good.\n\
         The current files and the history up to that time stay.\n",
        size(bytes)
    );
    prompt::confirm(yes, &plan, "Delete them?")?;
    call_and_print(client, &request(false)?, json, |done| {
        format!("purged {} of versions since {time}\n", size(done.bytes))
    })
    .map(drop)
}

pub fn leave(client: &Client, replica: HostedReplica) -> Result<(), CliError> {
    let left = client.call(&op::leave_hosted_replica(&AskLeaveHosted { id: replica.id }))?;
    print(&format!("left the folder; its encrypted data stays in {}\n", sentence(&left.path)))
}
