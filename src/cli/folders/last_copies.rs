//! Says which files have no other copy, before a device stops, leaves a folder or is removed.

use std::time::Duration;

use kith_api::folders::{Folder, last_copies};
use kith_api::op;
use kith_api::shapes::HexId;

use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::print_note;

/// A daemon that hangs must still be stopped.
const FLUSH_AWAITED: Duration = Duration::from_secs(10);

/// Has the daemon send its paced files, and says what is left.
pub fn before_stop(client: &Client) {
    flush(client).iter().for_each(|line| print_note(&format!("warning: {line}")));
}

/// Has the daemon send its paced files, and warns of the files that the network would lose with it.
pub fn before_leaving(client: &Client) {
    flush(client);
    warn(client, |folder| {
        let unshared = folder.members.is_empty().then(|| "no other device has it".into());
        let cost = unshared.or_else(|| last_copies(folder));
        Vec::from_iter(cost.map(|cost| format!("{}: {cost}", folder.name)))
    });
}

/// Warns of the files that would lose their last copy, or their last other one, with these devices.
pub fn before_removal(client: &Client, removed: &[HexId]) {
    warn(client, |folder| cost_of_removal(folder, removed));
}

/// Returns what is left.
fn flush(client: &Client) -> Vec<String> {
    match client.within(FLUSH_AWAITED).call(&op::flush_folders()) {
        Ok(done) => return done.left,
        // The command itself reports a missing daemon.
        Err(error) if error.exit() == Exit::NoDaemon => {}
        Err(error) => unchecked(&error),
    }
    Vec::new()
}

fn warn(client: &Client, costs: impl Fn(&Folder) -> Vec<String>) {
    match client.call(&op::folders()) {
        Ok(all) => all
            .folders
            .iter()
            .flat_map(costs)
            .for_each(|cost| print_note(&format!("warning: {cost}"))),
        Err(error) => unchecked(&error),
    }
}

fn unchecked(error: &CliError) {
    print_note(&format!("warning: cannot check the folders: {}", error.in_short()));
}

fn cost_of_removal(folder: &Folder, removed: &[HexId]) -> Vec<String> {
    let name = &folder.name;
    let (going, staying): (Vec<_>, Vec<_>) =
        folder.members.iter().partition(|member| removed.contains(&member.id));
    let last = going.iter().filter(|member| member.copied_to.iter().all(|id| removed.contains(id)));
    let mut costs = Vec::from_iter(
        last.map(|member| format!("{} may have the last copy of files in {name}", member.label)),
    );
    if !going.is_empty() && (folder.paused || folder.stopped.is_some()) {
        costs.push(format!("{name} is not syncing here, so it is unknown who has its last copies"));
    } else if !going.is_empty()
        && folder.files > 0
        && !staying.iter().any(|one| one.has_local_files)
    {
        costs.push(format!("files in {name} may then be only on this device"));
    }
    costs
}
