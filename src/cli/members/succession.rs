//! What `invite`, `up` and `leave` add when a new device replaces an old one.

use std::time::{Duration, Instant};

use kith_api::folders::Folder;
use kith_api::invitation::Replacement;
use kith_api::members::{ListState, Member, Members};
use kith_api::op;
use kith_members::ListRole;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{escape, first_few};

use crate::cli::base::client::{Client, poll};
use crate::cli::base::error::CliError;
use crate::cli::base::terminal_style::{print, print_aside, print_for_good};
use crate::cli::folders;

/// How long the new device waits for the whole member list.
const LIST_TIMEOUT: Duration = Duration::from_secs(15);
/// The offers of folders count as complete when none has come for the first time, or after the
/// second.
const OFFERS_SETTLE: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(10));

fn is_admin(list: &Members) -> bool {
    list.own().is_some_and(|own| own.role == ListRole::Admin)
}

fn names<'a>(members: impl Iterator<Item = &'a Member>) -> Option<String> {
    let names = Vec::from_iter(members.map(|member| escape(&member.name)));
    (!names.is_empty()).then(|| first_few(&names))
}

/// Explains an invitation that replaces `old`, and what it has changed in the list.
pub fn outlook(old: &str, plan: Replacement, before: &Members, after: &Members) -> String {
    let mut entries = after.members.iter().filter(|member| member.name == old);
    let member = entries.find(|member| member.role != ListRole::Removed);
    let old = escape(old);
    let role = if plan.becomes_admin { " as an admin" } else { "" };
    let mut text = match member {
        None => format!("The new device replaces {old}{role}.\n"),
        Some(_) if plan.keeps_old => format!(
            "The new device replaces {old}{role}. The old one gets another name, and stays a member \
             to hand over its folders.\n"
        ),
        Some(_) => format!("The new device replaces {old}{role}, whose key is removed then.\n"),
    };
    if !plan.keeps_old && member.is_some_and(|member| member.online) {
        text += "It is online. If it may have files that no other device has, invite again with --keep-old.\n";
    }
    if plan.was_admin && !plan.becomes_admin {
        text += "It will not be an admin, as the old one was, unless you add --recovery-code.\n";
    }
    if plan.ends_at_restart {
        text +=
            "The recovery code is not saved, so a restart of kith here revokes the invitation.\n";
    }
    if before.list != after.list {
        text += &new_list(before, after);
    } else if is_admin(after) && !is_admin(before) {
        text += "This device is now an admin, because only admins can invite.\n";
    }
    text
}

/// What follows from a reset of the list.
fn new_list(before: &Members, after: &Members) -> String {
    let others = || {
        let others = after.members.iter().filter(|member| member.id != after.me);
        others.filter(|member| member.role != ListRole::Removed)
    };
    let was_admin = |member: &&Member| {
        before.members.iter().any(|old| old.id == member.id && old.role == ListRole::Admin)
    };
    let mut text = format!(
        "started a new member list, in which the old owner key and recovery code are void\n\
         save the new code: {KITH} members recovery-code\n"
    );
    if let Some(names) = names(others().filter(was_admin)) {
        text += &format!("no longer admins: {names}; to undo that: {KITH} members promote WHO\n");
    }
    if let Some((names, list)) = names(others()).zip(after.list.as_ref()) {
        text += &format!("run on {names}: {PROGRAM} members accept {list}\n");
    }
    text
}

/// Completes the arrival of a device that has replaced another: takes the owner key out of the
/// hands of a lost predecessor, and says which folders wait.
pub fn arrive(client: &Client) -> Result<(), CliError> {
    let read = || client.call(&op::list_members());
    if read()?.own().is_none_or(|own| own.replaces.is_none()) {
        return Ok(());
    }
    let is_whole = |list: &Members| {
        let mut others = list.members.iter().filter(|member| member.id != list.me);
        others.any(|member| member.state == Some(ListState::Confirmed))
    };
    // Without the whole list, `status` says what is left to do.
    let list = poll(LIST_TIMEOUT, || Ok(Some(read()?).filter(is_whole)))?;
    let has_lost_key = |list: &Members| {
        let old = list.predecessor().filter(|old| old.role == ListRole::Removed);
        is_admin(list) && old.is_some_and(|old| old.has_owner_key)
    };
    let mut offers = (0, Instant::now());
    poll(OFFERS_SETTLE.1, || {
        let count = client.call(&op::folders())?.offers.len();
        if count != offers.0 {
            offers = (count, Instant::now());
        }
        Ok((offers.1.elapsed() >= OFFERS_SETTLE.0).then_some(()))
    })?;
    if let Some(before) = list.filter(has_lost_key) {
        let after = client.call(&op::reset_members())?;
        print("the owner key is on the disk of the device that this one replaces\n")?;
        print(&new_list(&before, &after))?;
    } else {
        read()?.problems.iter().for_each(|problem| print_aside(&format!("warning: {problem}\n")));
    }
    let folders = client.call(&op::folders())?;
    let offered = Vec::from_iter(folders.offers.iter().map(|offer| escape(&offer.name)));
    if !offered.is_empty() {
        print(&format!("to get {}: {KITH} folder accept --all\n", first_few(&offered)))?;
    }
    print(&folders::table::inherited(&folders.inherited))
}

/// Warns of the folders that the successor of this device is not known to have completely.
pub fn unfinished_handover(client: &Client, successor: &Member) -> Result<String, CliError> {
    let has_arrived = |folder: &Folder| {
        let mut members = folder.members.iter();
        members.any(|member| member.id == successor.id && member.has_local_files)
    };
    let folders = client.call(&op::folders())?.folders;
    let open = folders.iter().filter(|folder| !has_arrived(folder));
    let open = Vec::from_iter(open.map(|folder| escape(&folder.name)));
    Ok(match open.is_empty() {
        true => String::new(),
        false => format!(
            "warning: {} has not confirmed that it has all files of {}\n",
            escape(&successor.name),
            first_few(&open)
        ),
    })
}

/// Prints the recovery code and deletes the owner key, which must not leave with this device.
pub fn surrender_key(client: &Client) -> Result<(), CliError> {
    let code = client.call(&op::recovery_code())?;
    print_for_good(&format!("{}\n", code.recovery_code))?;
    client.reply(&op::delete_owner_key(&code))?;
    print_aside(
        "Store this recovery code. The owner key is deleted here, so it is the only copy.\n",
    );
    Ok(())
}
