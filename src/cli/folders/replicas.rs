//! `folder verify` and `rekey`, and `set` and `leave` for the replicas that this device stores.

use super::call_and_print;
use super::naming::{absolute, lookup, whole};
use crate::api::folders::{
    AskHostedPolicy, AskLeaveHosted, AskReplicas, Folders, HostedReplica, NoticeKind, ReplicaAction,
};
use crate::api::op;
use crate::cli::args::{FolderOptions, OneFolder, RemovedChanges, ReplicaArgs, VerifyArgs};
use crate::cli::client::Client;
use crate::cli::error::{CliError, Exit};
use crate::cli::letters::print_note;
use crate::cli::table::{hosted_policy, replica_results, sentence};
use crate::cli::terminal_style::print;
use crate::text::program::KITH;
use crate::text::quantity;

pub fn verify(client: &Client, args: &VerifyArgs) -> Result<(), CliError> {
    let action = match args.removed {
        Some(RemovedChanges::Keep) => ReplicaAction::KeepRemoved,
        Some(RemovedChanges::Discard) => ReplicaAction::DiscardRemoved,
        None if args.all => ReplicaAction::VerifyAll,
        None => ReplicaAction::Verify,
    };
    control(client, &args.replicas, action)
}

pub fn control(client: &Client, args: &ReplicaArgs, action: ReplicaAction) -> Result<(), CliError> {
    let folder = whole(client, &args.one.folder)?;
    let ask = AskReplicas { folder: folder.key().to_owned(), on: args.on.clone(), action };
    let done = call_and_print(client, &op::control_replicas(&ask), args.one.json, |done| {
        replica_results(done, action)
    })?;
    // Sound storage is not yet a complete backup.
    let notices = whole(client, folder.key())?.notices;
    for notice in
        notices.iter().filter(|notice| notice.kind == NoticeKind::Replica && !args.one.json)
    {
        print_note(&notice.text);
    }
    CliError::gravest(done.replicas.iter().map(|replica| {
        let place = format!("{} on {}", done.name, replica.label);
        let lost = replica.verified.as_ref().map_or(0, |verified| verified.lost);
        if let Some(why) = &replica.error {
            let verb = if action == ReplicaAction::Rekey { "rekey" } else { "verify" };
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
                "bring a device online that has them",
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
    let policy = options.policy;
    if options != (FolderOptions { policy, ..FolderOptions::default() }) {
        return Err(CliError::usage(
            "cannot set this option",
            "an encrypted replica has only --keep and --max",
            "",
        ));
    }
    let ask =
        AskHostedPolicy { id: replica.id, keep_s: policy.keep_s, max_bytes: policy.max_bytes };
    call_and_print(client, &op::set_hosted_replica(&ask), one.json, hosted_policy).map(drop)
}

pub fn leave(client: &Client, replica: HostedReplica) -> Result<(), CliError> {
    let left = client.call(&op::leave_hosted_replica(&AskLeaveHosted { id: replica.id }))?;
    print(&format!("left the folder; its encrypted data stays in {}\n", sentence(&left.path)))
}
