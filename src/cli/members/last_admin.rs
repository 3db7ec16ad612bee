//! Warns before the only admin, or the machine with the owner key, leaves its network.

use kith_api::members::Members;
use kith_members::{ListRole, Standing};
use kith_text::program::{KITH, PROGRAM};

use super::join::redeem::NodeKey;
use crate::cli::base::error::CliError;
use crate::cli::base::own_node::OwnNode;
use crate::cli::base::prompt;

/// What the other members lose if this node leaves; none if nothing.
pub fn warning(standing: &Standing) -> Option<String> {
    loss(standing.is_only_admin, standing.has_owner_key).filter(|_| standing.others > 0)
}

/// [`warning`] by the list of a running daemon.
fn warning_by_list(list: &Members) -> Option<String> {
    let own = list.own().filter(|own| own.role != ListRole::Removed)?;
    let others = list.members.iter().filter(|member| member.id != own.id);
    let roles: Vec<ListRole> =
        others.map(|member| member.role).filter(|role| *role != ListRole::Removed).collect();
    let is_only_admin = own.role == ListRole::Admin && !roles.contains(&ListRole::Admin);
    loss(is_only_admin, own.has_owner_key).filter(|_| !roles.is_empty())
}

fn loss(is_only_admin: bool, has_owner_key: bool) -> Option<String> {
    let promote = format!("{KITH} members promote WHO");
    let save = format!("{KITH} members recovery-code");
    let only_admin = "this device is the only admin of its network, so no other member could invite or remove devices";
    match (is_only_admin, has_owner_key) {
        (true, true) => Some(format!(
            "{only_admin}, and it has the owner key; first run {promote}, and save the output of {save}"
        )),
        (true, false) => Some(format!(
            "{only_admin}; make another member an admin with the recovery code (there: {PROGRAM} members recover)"
        )),
        (false, true) => Some(format!(
            "this device has the owner key, without which the admins cannot be changed; first save the output of {save}"
        )),
        (false, false) => None,
    }
}

/// Prints the warning. On a terminal, fails unless the user wants to go on or has passed `--yes`.
pub fn confirm(standing: Option<&Standing>, yes: bool) -> Result<(), CliError> {
    confirm_if_known(Ok(standing.and_then(warning)), yes)
}

/// [`confirm`] for a node whose daemon may be stopped.
pub fn confirm_stored(node: &OwnNode, yes: bool) -> Result<(), CliError> {
    let standing =
        node.settings().and_then(|settings| NodeKey::of(node, &settings)?.standing(&settings));
    confirm_if_known(standing.map(|standing| standing.as_ref().and_then(warning)), yes)
}

/// [`confirm`] by the list of a running daemon.
pub fn confirm_listed(list: Result<&Members, &CliError>, yes: bool) -> Result<(), CliError> {
    confirm_if_known(list.map(warning_by_list).map_err(CliError::clone), yes)
}

/// A damaged list or configuration must not keep a node from leaving.
fn confirm_if_known(warning: Result<Option<String>, CliError>, yes: bool) -> Result<(), CliError> {
    match warning {
        Ok(warning) => warning.map_or(Ok(()), |warning| prompt::warn(&warning, yes)),
        Err(error) => {
            let why = error.in_short();
            prompt::warn(&format!("cannot tell whether this device is the only admin: {why}"), true)
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    /// The warning for the first of these members.
    fn warned(roles: &[&str], has_owner_key: bool) -> Option<String> {
        let id = |at: usize| at.to_string().repeat(64);
        let members = roles.iter().enumerate().map(|(at, role)| {
            json!({ "id": id(at), "name": "n", "role": role, "has_owner_key": has_owner_key && at == 0, "online": true })
        });
        let members = Vec::from_iter(members);
        let list =
            json!({ "list": "1", "me": id(0), "members": members, "offered": [], "problems": [] });
        warning_by_list(&from_value(list).unwrap())
    }

    #[test]
    fn only_a_member_that_others_depend_on_is_warned() {
        assert!(warned(&["admin", "member"], false).unwrap().contains("only admin"));
        assert!(
            warned(&["admin", "admin"], true).unwrap().starts_with("this device has the owner")
        );
        assert_eq!(warned(&["admin", "admin"], false), None);
        assert_eq!(warned(&["admin", "removed"], true), None);
        assert_eq!(warned(&["removed", "admin"], true), None);
    }
}
