//! The recipients of a command: one name, or several with commas between them.

use std::collections::BTreeSet;

use kith_api::op;
use kith_api::shapes::Correspondence;
use kith_members::ListRole;
use kith_text::typed::{bare, folded};

use super::client::Client;
use super::error::{CliError, Exit};

const NAMES_MAX: usize = 64;
const NOTHING_SENT: &str = "nothing was sent";
const LEAVE_OUT: &str = "leave it out of the recipients";

/// One name for each device in `to`. Fails if a name in a list is wrong, or is an encrypted replica
/// without `allows_replicas`; a single name is checked when it is used.
pub fn checked<'a>(
    client: &Client,
    to: &'a str,
    allows_replicas: bool,
) -> Result<Vec<&'a str>, CliError> {
    if !bare(to).contains(',') {
        return Ok(vec![to]);
    }
    split(to).and_then(|names| distinct(client, names, allows_replicas)).or_else(|error| {
        // Without a member list, a name may contain a comma. The list counts first, so such a name cannot capture it.
        if is_name(client, to) { Ok(vec![to]) } else { Err(error) }
    })
}

/// The names of a list that is already split. As in [`checked`], they are one name with commas if only that is known.
pub fn rejoined(client: &Client, names: &[String]) -> Vec<String> {
    let whole = names.join(",");
    let is_one = names.len() > 1
        && is_name(client, &whole)
        && names.iter().any(|name| look_up(client, name).is_err());
    if is_one { vec![whole] } else { names.to_vec() }
}

fn is_name(client: &Client, text: &str) -> bool {
    look_up(client, text).is_ok_and(|one| folded(&one.label) == folded(bare(text)))
}

fn split(list: &str) -> Result<Vec<&str>, CliError> {
    let names: Vec<&str> = list.split(',').map(str::trim).collect();
    // In `msg desk,nas, laptop hello`, the last name would become a part of the text.
    if names.contains(&"") {
        let remedy = "write the names without spaces, such as desk,nas";
        return Err(CliError::usage(NOTHING_SENT, "a recipient's name is empty", remedy));
    }
    if names.len() > NAMES_MAX {
        let why = format!("there are more than {NAMES_MAX} recipients");
        return Err(CliError::usage(NOTHING_SENT, &why, "split the list"));
    }
    Ok(names)
}

fn distinct<'a>(
    client: &Client,
    names: Vec<&'a str>,
    allows_replicas: bool,
) -> Result<Vec<&'a str>, CliError> {
    let list = client.call(&op::list_members())?;
    let mut seen = BTreeSet::new();
    let mut distinct = Vec::new();
    for name in names {
        let id = look_up(client, name)?.with;
        if id == list.me {
            return Err(CliError::usage(
                NOTHING_SENT,
                &format!("{name} is this device"),
                LEAVE_OUT,
            ));
        }
        let member = list.members.iter().find(|member| member.id == id);
        if member.is_some_and(|member| member.replica && !allows_replicas) {
            let why = format!("{name} is an encrypted replica, and could read the files");
            let remedy = format!("{LEAVE_OUT}, or add --plain");
            return Err(CliError::new(Exit::Failed, NOTHING_SENT, why, &remedy));
        }
        if member.is_some_and(|member| member.role == ListRole::Removed) {
            let why = format!("{name} was removed from the network");
            return Err(CliError::new(Exit::Failed, NOTHING_SENT, why, LEAVE_OUT));
        }
        if seen.insert(id.0) {
            distinct.push(name);
        }
    }
    Ok(distinct)
}

/// Resolves a name by the rules for a recipient, without side effects.
pub fn look_up(client: &Client, name: &str) -> Result<Correspondence, CliError> {
    client.call(&op::conversation(name).with("limit", 1))
}

/// Sends to all recipients before it waits for any, so that one that is offline or fails holds up no other.
pub fn send_to_all<T>(
    names: Vec<&str>,
    send: impl FnMut(&str) -> Result<T, CliError>,
    mut finish: impl FnMut(T) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let sent: Vec<_> = names.into_iter().map(send).collect();
    CliError::gravest(sent.into_iter().map(|sent| sent.and_then(&mut finish)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        #[ignore = "full: slow"]
        fn a_list_gives_its_names_unless_one_is_empty_or_there_are_too_many(
            names in prop::collection::vec("[a-zü:.]{0,40}", 1..80),
            comma in " ?, ?",
        ) {
            let list = names.join(&comma);
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            let is_valid = names.len() <= NAMES_MAX && !names.contains(&"");
            prop_assert_eq!(split(&list).ok(), is_valid.then_some(names));
        }
    }

    #[test]
    fn a_failure_stops_no_other_recipient_and_outranks_a_timeout() {
        let mut awaited = Vec::new();
        let result = send_to_all(
            vec!["desk", "nas"],
            |name| (name == "nas").then(|| name.to_owned()).ok_or(CliError::silent(Exit::Failed)),
            |name| {
                awaited.push(name);
                Err(CliError::silent(Exit::TimedOut))
            },
        );
        assert_eq!(result.unwrap_err().exit(), Exit::Failed);
        assert_eq!(awaited, ["nas"]);
    }
}
