//! The routes of the member list.

pub mod invitation;
pub(super) mod invitations;
pub(super) mod rejoin;
mod requests;
mod shapes;

use std::collections::BTreeMap;
use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::web;
use kith_actors::messages::{ChangeMembers, PeersWanted, PinsWanted, Refused};
use kith_members::statement::Name;
use kith_members::{Command, CommandOutcome, ListReport, ListRole, MemberRow, OwnerKey};
use kith_mesh::NodeId;
use kith_store::{random_secret, recovery_mark};
use kith_text::program::{KITH, PROGRAM};
use kith_text::typed::{bare, folded, joined};
use tokio::time::Instant;

pub use self::requests::{
    AskAcceptList, AskAddMember, AskAdmin, AskInvitation, AskRemoveMember, AskRename, AskRevoke,
    RecoveryCode,
};
pub use self::shapes::{
    InvitationState, Invitations, IssuedInvitation, ListState, Member, Members, OfferedList,
    Rejoin, RemovedMember,
};
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::lookup::member_list;
use crate::base::operation::operations;
use crate::base::resolve_node::{self, KnownNode};
use crate::base::shapes::HexId;

/// How long a removal waits for online members to confirm it, and how often it checks.
const CONFIRM_WITHIN: Duration = Duration::from_secs(5);
const CONFIRM_CHECK_EVERY: Duration = Duration::from_millis(25);

operations! {
    /// Lists the members
    list_members: get "/api/v1/members" -> Members;
        [tag = "see"] 200 "the member list";
    /// Creates a member list
    ///
    /// This node becomes its admin, and all known nodes that are not banned become members. Each of them enforces the list
    /// once it is accepted there.
    enable_members: post "/api/v1/members/enable" -> Members, patient;
        [tag = "steer"] 200 "the new list", 409 "it was refused";
    /// Fetches a member list from other nodes, and enforces it
    ///
    /// Waits up to 10 seconds. Nothing changes unless the list arrives and has this node on it.
    accept_members: post "/api/v1/members/accept" (AskAcceptList) -> Members, patient;
        [tag = "steer"] 200 "the list", 409 "it was refused";
    /// Replaces the member list by one with a new owner key
    ///
    /// The members stay, and this node becomes the only admin. Each other member must accept the new list.
    reset_members: post "/api/v1/members/reset" -> Members, patient;
        [tag = "steer"] 200 "the new list", 409 "it was refused";
    /// Admits a node by its id
    add_member: post "/api/v1/members/add" (AskAddMember) -> Members, patient;
        [tag = "steer"] 200 "the list", 409 "it was refused";
    /// Removes a member from the whole network, permanently
    ///
    /// Waits up to 5 seconds for online members to confirm.
    remove_member: post "/api/v1/members/remove" (AskRemoveMember) -> RemovedMember, patient;
        [tag = "steer"] 200 "the consequences, and who enforces the removal", 404 "no member matches",
        409 "several match, or it was refused";
    /// Makes a member an admin
    ///
    /// Needs the owner key on this disk, or the recovery code.
    promote_member: post "/api/v1/members/promote" (AskAdmin) -> Members, patient;
        [tag = "steer"] 200 "the list", 404 "no member matches", 409 "several match, or it was refused";
    /// Makes an admin an ordinary member
    ///
    /// Needs the owner key on this disk, or the recovery code.
    demote_member: post "/api/v1/members/demote" (AskAdmin) -> Members, patient;
        [tag = "steer"] 200 "the list", 404 "no member matches", 409 "several match, or it was refused";
    /// Renames a member
    ///
    /// Offers and forwards that use the old name keep working.
    rename_member: post "/api/v1/members/rename" (AskRename) -> Members, patient;
        [tag = "steer"] 200 "the list", 404 "no member matches", 409 "several match, or it was refused";
    /// Returns the recovery code, if the owner key is on this disk
    recovery_code: post "/api/v1/members/recovery-code" -> RecoveryCode, patient;
        [tag = "steer"] 200 "the code", 409 "it was refused";
    /// Deletes the owner key from this disk
    ///
    /// The recovery code in the request shows that a copy exists.
    delete_owner_key: post "/api/v1/members/delete-key" (RecoveryCode) -> Members, patient;
        [tag = "steer"] 200 "the list", 409 "it was refused";
}

/// Carries out a command. `what` begins the error.
async fn change(
    context: &ApiContext,
    what: &str,
    command: Command,
) -> Result<CommandOutcome, Failure> {
    let result = context.ask_patiently(ChangeMembers(command)).await?;
    result.map_err(|refused| Failure::refused(what, refused))
}

/// Carries out a command, and answers with the list.
async fn changed(context: &ApiContext, what: &str, command: Command) -> Answer<Members> {
    change(context, what, command).await?;
    answer(Members::of(&member_list(context).await?, &context.view()))
}

fn internal(why: impl ToString) -> Failure {
    Failure::new(
        StatusCode::INTERNAL_SERVER_ERROR,
        Code::Internal,
        "cannot change the member list",
        why.to_string(),
        "",
    )
}

fn new_key() -> Result<OwnerKey, Failure> {
    random_secret().map(OwnerKey::from_seed).map_err(internal)
}

fn owner_key(code: &str) -> Result<OwnerKey, Failure> {
    kith_text::pasted::find(code)
        .map_err(|error| Failure::usage(error.to_string(), "enter the whole recovery code"))
}

fn name(text: &str) -> Result<Name, Failure> {
    kith_members::check_name(text.trim())
        .map_err(|error| Failure::usage(error.to_string(), "choose another name"))
}

/// Finds a node on the list by name or id; this node if none is given. Unlike elsewhere, being online never decides
/// between two matches. A member counts before a removed node with the same name, and a node before its predecessors.
async fn listed(context: &ApiContext, what: &str, who: Option<&str>) -> Result<NodeId, Failure> {
    let report = member_list(context).await?;
    if report.list.is_none() {
        let refused = Refused { why: kith_members::ListRefusal::NoList.to_string() };
        return Err(Failure::refused(what, refused)
            .trying(format!("without a list, {KITH} ban WHO blocks a device only here")));
    }
    let Some(who) = who else { return Ok(context.facts.id) };
    let among = |which: fn(&MemberRow) -> bool| {
        let rows = report.rows.iter().filter(|row| which(row));
        let known = rows.map(|row| KnownNode {
            id: row.id,
            label: row.name.clone(),
            alive: false,
            addrs: Vec::new(),
            pinned: false,
        });
        resolve_node::resolve(who, &known.collect::<Vec<_>>())
    };
    let found = among(|row| row.role != ListRole::Removed).or_else(|error| match error {
        resolve_node::NodeLookupError::Nobody => among(|row| !row.replaced)
            .or_else(|_| among(|_| true))
            .or_else(|error| report.access.member_named(bare(who)).ok_or(error)),
        error => Err(error),
    });
    found.map_err(|error| {
        Failure::who(who, error).trying(format!("list names and ids with: {KITH} members --all"))
    })
}

/// The nodes that a new list starts with. Where labels collide, the node that the label is pinned to comes first.
async fn known_nodes(context: &ApiContext) -> Result<Vec<(NodeId, String)>, Failure> {
    let rows = context.ask(PeersWanted).await?;
    let mut by_label: BTreeMap<String, Vec<KnownNode>> = BTreeMap::new();
    // A node without a label has only been refused, or been heard of.
    for node in resolve_node::known(&context.view(), &rows)
        .into_iter()
        .filter(|node| !node.label.is_empty())
    {
        by_label.entry(folded(&node.label)).or_default().push(node);
    }
    let mut nodes = Vec::new();
    for mut alike in by_label.into_values() {
        if alike.len() > 1 {
            let pins = context.ask(PinsWanted(alike[0].label.clone())).await?;
            alike.sort_by_key(|node| (!node.pinned, pins.label != Some(node.id)));
        }
        nodes.extend(alike.into_iter().map(|node| (node.id, node.label)));
    }
    Ok(nodes)
}

async fn list_members(context: web::Data<ApiContext>) -> Answer<Members> {
    answer(Members::of(&member_list(&context).await?, &context.view()))
}

async fn enable_members(context: web::Data<ApiContext>) -> Answer<Members> {
    let command = Command::Enable { key: new_key()?, nodes: known_nodes(&context).await? };
    changed(&context, "cannot enable the member list", command).await
}

async fn accept_members(
    context: web::Data<ApiContext>,
    body: web::Json<AskAcceptList>,
) -> Answer<Members> {
    let list = joined(&body.list).parse::<kith_members::ListId>();
    let list = list.map_err(|error| {
        Failure::usage(
            error.to_string(),
            &format!("copy it from the list on an admin (there: {PROGRAM} members)"),
        )
    })?;
    let command = if body.force { Command::Return(list) } else { Command::Accept(list) };
    changed(&context, "cannot accept the member list", command).await
}

async fn reset_members(context: web::Data<ApiContext>) -> Answer<Members> {
    changed(&context, "cannot reset the member list", Command::Reset { key: new_key()? }).await
}

async fn add_member(
    context: web::Data<ApiContext>,
    body: web::Json<AskAddMember>,
) -> Answer<Members> {
    let what = format!("cannot add {}", context.view().name(&body.id.0));
    changed(&context, &what, Command::Add { id: body.id.0, name: name(&body.name)? }).await
}

async fn remove_member(
    context: web::Data<ApiContext>,
    body: web::Json<AskRemoveMember>,
) -> Answer<RemovedMember> {
    let AskRemoveMember { who, recovery_code, since_ms, keep_invitations, dry_run } =
        body.into_inner();
    let what = format!("cannot remove {}", context.name_of(&who));
    let id = listed(&context, &what, Some(&who)).await?;
    let key = recovery_code.as_deref().map(owner_key).transpose()?;
    let command = Command::Remove { id, key, since_ms, keep_invitations, dry_run };
    let CommandOutcome::Removed(removal) = change(&context, &what, command).await? else {
        return Err(internal("the removal was not described"));
    };
    // A node that has removed itself has no links over which to hear confirmations.
    let waits = !dry_run && id != context.facts.id;
    let report =
        confirmations(&context, if waits { CONFIRM_WITHIN } else { Duration::ZERO }).await?;
    if !dry_run && !report.access.is_removed(&id) {
        let why =
            "the admins were changed elsewhere at the same time, which has undone the removal"
                .into();
        return Err(Failure::refused(&what, Refused { why })
            .trying(format!("check {KITH} members, and remove it again")));
    }
    let others = report
        .rows
        .iter()
        .filter(|row| row.role != ListRole::Removed && ![id, context.facts.id].contains(&row.id));
    answer(RemovedMember {
        id: HexId(id),
        name: removal.name,
        dry_run,
        was_admin: removal.was_admin,
        has_owner_key: removal.has_owner_key,
        becomes_admin: removal.becomes_admin,
        invited: removal.invited,
        dropped: removal.dropped,
        restored: removal.restored,
        need_new_code: removal.need_new_code,
        revoked_invitations: removal.revoked,
        list: report.list.map(|list| list.to_string()).unwrap_or_default(),
        members: others.map(|row| Member::of(row, &report)).collect(),
    })
}

/// The report, once no online member is behind or the time is over.
async fn confirmations(context: &ApiContext, within: Duration) -> Result<ListReport, Failure> {
    let until = Instant::now() + within;
    loop {
        let report = member_list(context).await?;
        let pending = report
            .rows
            .iter()
            .any(|row| Member::of(row, &report).state == Some(ListState::Pending));
        if !pending || Instant::now() >= until {
            return Ok(report);
        }
        tokio::time::sleep(CONFIRM_CHECK_EVERY).await;
    }
}

async fn set_admin(
    context: &ApiContext,
    verb: &str,
    body: &AskAdmin,
    admin: bool,
) -> Answer<Members> {
    let what =
        format!("cannot {verb} {}", context.name_of(body.who.as_deref().unwrap_or("this device")));
    let id = listed(context, &what, body.who.as_deref()).await?;
    let key = body.recovery_code.as_deref().map(owner_key).transpose()?;
    changed(context, &what, Command::SetAdmin { id, admin, key }).await
}

async fn promote_member(
    context: web::Data<ApiContext>,
    body: web::Json<AskAdmin>,
) -> Answer<Members> {
    set_admin(&context, "promote", &body, true).await
}

async fn demote_member(
    context: web::Data<ApiContext>,
    body: web::Json<AskAdmin>,
) -> Answer<Members> {
    set_admin(&context, "demote", &body, false).await
}

async fn rename_member(
    context: web::Data<ApiContext>,
    body: web::Json<AskRename>,
) -> Answer<Members> {
    let what =
        format!("cannot rename {}", context.name_of(body.who.as_deref().unwrap_or("this device")));
    let id = listed(&context, &what, body.who.as_deref()).await?;
    changed(&context, &what, Command::Rename { id, name: name(&body.name)? }).await
}

async fn recovery_code(context: web::Data<ApiContext>) -> Answer<RecoveryCode> {
    match change(&context, "cannot show the recovery code", Command::ExportKey).await? {
        CommandOutcome::Key(key) => {
            mark_code_as_shown(&context).await?;
            answer(RecoveryCode { recovery_code: key.code() })
        }
        _ => Err(internal("the owner key was not returned")),
    }
}

/// Ends the warning of `doctor`. A full disk must not keep the code from its owner.
async fn mark_code_as_shown(context: &ApiContext) -> Result<(), Failure> {
    if let Some((dir, list)) = context.facts.state_dir.clone().zip(member_list(context).await?.list)
        && let Err(error) = on_disk(move || recovery_mark::set(&dir, &list.to_string())).await
    {
        log::warn!("cannot record that the recovery code was shown: {error}");
    }
    Ok(())
}

async fn delete_owner_key(
    context: web::Data<ApiContext>,
    body: web::Json<RecoveryCode>,
) -> Answer<Members> {
    changed(
        &context,
        "cannot delete the owner key",
        Command::DeleteKey(owner_key(&body.recovery_code)?),
    )
    .await
}
