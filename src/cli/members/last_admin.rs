//! Warns before the only admin, or the machine with the owner key, leaves its network.

use std::io::{self, IsTerminal};
use std::path::Path;

use super::prompt;
use crate::api::shapes::{Shaped, Status};
use crate::cli::client::Client;
use crate::cli::error::{CliError, Exit};
use crate::cli::join::NodeKey;
use crate::cli::own_node::OwnNode;
use crate::members::{ListSetting, Standing};
use crate::store::identity::Identity;
use crate::store::members;
use crate::text::program::{KITH, PROGRAM};

/// What the other members lose if this node leaves; none if nothing.
pub fn warning(standing: &Standing) -> Option<String> {
    let promote = format!("{KITH} members promote WHO");
    let save = format!("{KITH} members recovery-code");
    let only_admin = "this node is the only admin of its network, so no other member could invite or remove devices";
    match (standing.is_only_admin, standing.has_owner_key) {
        _ if standing.others == 0 => None,
        (true, true) => Some(format!(
            "{only_admin}, and it has the owner key; first run {promote}, and save the output of {save}"
        )),
        (true, false) => Some(format!(
            "{only_admin}; make another member an admin with the recovery code (there: {PROGRAM} members recover)"
        )),
        (false, true) => Some(format!(
            "this node has the owner key, without which the admins cannot be changed; first save the output of {save}"
        )),
        (false, false) => None,
    }
}

/// Prints the warning. On a terminal, fails unless the user wants to go on or has passed `--yes`.
pub fn confirm(standing: Option<&Standing>, yes: bool) -> Result<(), CliError> {
    let Some(warning) = standing.and_then(warning) else { return Ok(()) };
    prompt::say(&format!("warning: {warning}\n"));
    if yes || !io::stdin().is_terminal() || prompt::agrees("Continue anyway?")? {
        return Ok(());
    }
    Err(CliError::new(Exit::Failed, "nothing was changed", "it was not confirmed".into(), ""))
}

/// [`confirm`] for a node whose daemon may be stopped.
pub fn confirm_stored(node: &OwnNode, yes: bool) -> Result<(), CliError> {
    let standing =
        node.settings().and_then(|settings| NodeKey::of(node, &settings)?.standing(&settings));
    confirm_if_known(standing.map_err(|error| error.in_short()), yes)
}

/// [`confirm`] for a running daemon.
pub fn confirm_running(client: &Client) -> Result<(), CliError> {
    let Shaped { body: status, .. } = client.get::<Shaped<Status>>("status")?;
    let standing = || {
        let dir = status.state_dir.as_deref().map(Path::new);
        let saved = members::read(dir, ListSetting::Stored).map_err(|error| error.to_string())?;
        let verifier = Identity::generate().map_err(|error| error.to_string())?;
        Ok(Standing::of(saved, status.id.0, &verifier))
    };
    confirm_if_known(standing(), false)
}

/// A damaged list or configuration must not keep a node from leaving.
fn confirm_if_known(standing: Result<Option<Standing>, String>, yes: bool) -> Result<(), CliError> {
    match standing {
        Ok(standing) => confirm(standing.as_ref(), yes),
        Err(why) => {
            prompt::say(&format!(
                "warning: cannot tell whether this node is the only admin: {why}\n"
            ));
            Ok(())
        }
    }
}
