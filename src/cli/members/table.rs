//! Formats the member list, removals and invitations.

use kith_api::members::{
    InvitationState, Invitations, IssuedInvitation, ListState, Member, Members, RemovedMember,
};
use kith_members::ListRole;
use kith_text::program::KITH;
use kith_text::{escape, quantity};

use crate::cli::base::layout::{Column, Table};
use crate::cli::base::program_name::typed;
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{age, ago, sentence};

const NAMES_MAX: usize = 20;

const MEMBERS: [Column; 7] = [
    Column::new("NAME").cut(12),
    Column::new("ID"),
    Column::new("ROLE"),
    Column::new("LAST CONTACT"),
    Column::new("VERSION").cut(7),
    Column::new("INVITED BY").cut(10),
    Column::new("LIST").spare(0),
];

const INVITATIONS: [Column; 6] = [
    Column::new("ID"),
    Column::new("STATE"),
    Column::new("USES"),
    Column::new("EXPIRES"),
    Column::new("USED BY").cut(10),
    Column::new("FOR").cut(10),
];

fn names<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| escape(name)).collect();
    match names.split_at_checked(NAMES_MAX) {
        Some((shown, rest)) if !rest.is_empty() => {
            format!("{} and {} more", shown.join(", "), rest.len())
        }
        _ => names.join(", "),
    }
}

/// The names of the members in one state; none if there are none.
fn in_state(members: &[Member], state: ListState) -> Option<String> {
    let matching = members.iter().filter(|member| member.state == Some(state));
    Some(names(matching.map(|member| &member.name))).filter(|names| !names.is_empty())
}

pub fn members(all: &Members, with_removed: bool, now_ms: u64, style: TerminalStyle) -> String {
    let kith = typed();
    let mut lines = Vec::new();
    match &all.list {
        None if all.offered.is_empty() => lines.push(format!("This node has no member list: whoever knows the network's secret can join. Create one: {KITH} \
             members enable")),
        None => lines.push("This node has no member list.".into()),
        Some(list) => {
            lines.push(member_table(all, with_removed, now_ms, style).trim_end().to_owned());
            lines.push(format!("member list {list}"));
            // If others use another list, this one may be the old one.
            let is_only_list = all.offered.is_empty();
            if let Some(names) = in_state(&all.members, ListState::NotAccepted).filter(|_| is_only_list) {
                lines.push(format!("! Not enforced yet on {names}. Run there: {kith} members accept {list}"));
            }
        }
    }
    for offered in &all.offered {
        lines.push(format!(
            "! {} uses the list {list}. If an admin's own device shows that id, run: \
             {KITH} members accept {list}",
            escape(&offered.used_by),
            list = offered.list
        ));
    }
    lines.extend(all.problems.iter().map(|problem| format!("! {}", sentence(problem))));
    lines.join("\n") + "\n"
}

fn member_table(all: &Members, with_removed: bool, now_ms: u64, style: TerminalStyle) -> String {
    let mut table = Table::new(&MEMBERS, style);
    for member in
        all.members.iter().filter(|m| with_removed || m.role != ListRole::Removed || m.id == all.me)
    {
        let role = match member.role {
            ListRole::Admin => "admin",
            ListRole::Member => "member",
            ListRole::Removed => "removed",
        };
        let contact = match member.last_contact_ms {
            _ if member.id == all.me => style.word("this device", "this node").into(),
            _ if member.online => "online".into(),
            Some(then_ms) => format!("{} ago", ago(then_ms, now_ms)),
            None => "-".into(),
        };
        let state = match member.state {
            Some(ListState::Confirmed) => "current",
            Some(ListState::Pending) => "updating",
            Some(ListState::NotAccepted) => "not accepted",
            Some(ListState::Offline | ListState::TooOld) | None => "-",
        };
        let or_dash = |text: &Option<String>| text.as_deref().map_or_else(|| "-".into(), escape);
        table.row([
            escape(&member.name).into(),
            member.id.0.short().into(),
            format!("{role}{}", if member.has_owner_key { ", owner key" } else { "" }).into(),
            contact.into(),
            or_dash(&member.version).into(),
            or_dash(&member.invited_by).into(),
            state.into(),
        ]);
    }
    table.lines()
}

/// What else a removal changes.
fn consequences(removed: &RemovedMember) -> Vec<String> {
    let name = escape(&removed.name);
    let mut lines = Vec::new();
    if removed.becomes_admin {
        lines.push(format!("admin: this node, because {name} was the last one"));
    }
    for (what, members) in [
        ("admission undone", &removed.dropped),
        ("removal undone", &removed.restored),
        ("invited by it and still members (remove any that you do not know)", &removed.invited),
    ] {
        if !members.is_empty() {
            lines.push(format!("{what}: {}", names(members)));
        }
    }
    if removed.revoked_invitations > 0 {
        lines.push(format!(
            "{}: {}",
            if removed.dry_run { "to be revoked" } else { "revoked" },
            quantity(removed.revoked_invitations as u64, "open invitation")
        ));
    }
    if !removed.need_new_code.is_empty() {
        lines.push(format!(
            "! Backups on {} stop until they have a new recovery code. For a folder that this device lacks, another admin makes it with: \
             {KITH} folder rekey NAME",
            names(&removed.need_new_code)
        ));
    }
    if removed.has_owner_key {
        lines.push(format!(
            "! The owner key is on the disk of {name}, and whoever reads it can undo this. Afterwards, run: \
             {KITH} members reset"
        ));
    }
    lines
}

/// What `kith remove` shows before it asks.
pub fn removal_plan(plan: &RemovedMember) -> String {
    let admin = if plan.was_admin { "the admin " } else { "" };
    let first = format!(
        "This removes {admin}{} ({}) from all devices, permanently.",
        escape(&plan.name),
        plan.id.0.short()
    );
    std::iter::once(first).chain(consequences(plan)).map(|line| line + "\n").collect()
}

/// `kith remove`
pub fn removal(removed: &RemovedMember) -> String {
    let kith = typed();
    let id = removed.id.0;
    let accept = format!("{kith} members accept {}", removed.list);
    let mut lines = vec![format!("removed {} ({})", escape(&removed.name), id.short())];
    for (state, label, advice) in [
        (ListState::Confirmed, "confirmed", String::new()),
        (ListState::Pending, "not confirmed yet", format!("\n  check again with: {KITH} members")),
        (
            ListState::Offline,
            "offline",
            "\n  if they have accepted the list, they learn of it from any member when they return"
                .into(),
        ),
        (
            ListState::NotAccepted,
            "! not enforced, because the list was not accepted",
            format!("\n  run there: {accept}"),
        ),
    ] {
        lines.extend(
            in_state(&removed.members, state).map(|names| format!("{label}: {names}{advice}")),
        );
    }
    lines.into_iter().chain(consequences(removed)).map(|line| line + "\n").collect()
}

/// How long an invitation lasts from now.
pub fn validity(invitation: &IssuedInvitation, now_ms: u64) -> String {
    match invitation.expires_ms {
        None => "never".into(),
        Some(expires_ms) if expires_ms <= now_ms => format!("{} ago", ago(expires_ms, now_ms)),
        Some(expires_ms) => format!("in {}", age(expires_ms - now_ms)),
    }
}

pub fn invitations(all: &Invitations, now_ms: u64, style: TerminalStyle) -> String {
    if all.invitations.is_empty() {
        return "no invitations are recorded on this node\n".into();
    }
    let mut table = Table::new(&INVITATIONS, style);
    for invitation in &all.invitations {
        let state = match invitation.state {
            InvitationState::Open => "open",
            InvitationState::Used => "used",
            InvitationState::Expired => "expired",
            InvitationState::Revoked => "revoked",
        };
        let limit = invitation.uses.map_or_else(|| "unlimited".into(), |uses| uses.to_string());
        let ended = matches!(invitation.state, InvitationState::Used | InvitationState::Revoked);
        let replaces =
            invitation.replaces.as_ref().map(|name| format!("replacing {}", escape(name)));
        table.row([
            escape(&invitation.id).into(),
            state.into(),
            format!("{} of {limit}", invitation.used_by.len()).into(),
            if ended { "-".into() } else { validity(invitation, now_ms).into() },
            names(&invitation.used_by).into(),
            replaces.or_else(|| invitation.name.as_deref().map(escape)).unwrap_or_default().into(),
        ]);
    }
    table.lines()
}
