//! Issues, lists and revokes the invitations of a network with a member list.

use actix_web::web;
use kith_members::invitation::{InvitationToken, Issued, MemberInvitation, Terms};
use kith_members::{Command, CommandOutcome, KeySource};
use kith_store::random_secret;
use kith_text::typed::bare;

use super::requests::{AskInvitation, AskRevoke};
use super::shapes::{Invitations, IssuedInvitation};
use super::{change, internal, listed, name, new_key, owner_key};
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::lookup::member_list;
use crate::base::operation::operations;

/// How long an invitation is valid by default, in seconds.
const LIFETIME_S: u64 = 24 * 60 * 60;

operations! {
    /// Lists the invitations created on this node
    list_invitations: get "/api/v1/invitations" -> Invitations;
        [tag = "see"] 200 "the invitations, without their secrets";
    /// Revokes an invitation
    ///
    /// Machines that have joined with it stay members.
    revoke_invitation: post "/api/v1/invitations/revoke" (AskRevoke) -> Invitations, patient;
        [tag = "steer"] 200 "the invitations", 409 "it was refused";
}

/// Makes and saves an invitation.
pub(crate) async fn issue(context: &ApiContext, asked: &AskInvitation) -> Result<Issued, Failure> {
    let what = "cannot create an invitation";
    if asked.uses == Some(0) || asked.lifetime_s == Some(0) {
        return Err(Failure::usage(
            "uses and lifetime_s must be at least 1",
            "set unlimited or forever for no limit",
        ));
    }
    if asked.unlimited && asked.uses.is_some() || asked.forever && asked.lifetime_s.is_some() {
        return Err(Failure::usage("a limit is both set and lifted", "omit one of the two"));
    }
    let has_choices = asked.keep_old || asked.new_list || asked.recovery_code.is_some();
    if has_choices && asked.replace.is_none() || asked.new_list && asked.recovery_code.is_some() {
        return Err(Failure::usage(
            "keep_old, and one of recovery_code and new_list, are options of replace",
            "name the device to replace, and give at most one of the two",
        ));
    }
    let key = match &asked.recovery_code {
        Some(code) => KeySource::Code(owner_key(code)?),
        None if asked.new_list => KeySource::NewList(new_key()?),
        None => KeySource::Disk,
    };
    let terms = Terms {
        uses: (!asked.unlimited).then(|| asked.uses.unwrap_or(1)),
        lifetime_ms: (!asked.forever)
            .then(|| asked.lifetime_s.unwrap_or(LIFETIME_S).saturating_mul(1000)),
        name: asked.name.as_deref().map(name).transpose()?,
        replaces: match &asked.replace {
            Some(who) => Some(listed(context, what, Some(who)).await?),
            None => None,
        },
    };
    let random = random_secret().map_err(internal)?;
    let token = InvitationToken(*random.first_chunk().expect("16 of 32 bytes"));
    let command = match has_choices {
        true => Command::InviteSuccessor { token, terms, key, keeps_old: asked.keep_old },
        false => Command::Invite { token, terms },
    };
    match change(context, what, command).await? {
        CommandOutcome::Invited(issued) => Ok(issued),
        _ => Err(internal("the invitation was not returned")),
    }
}

async fn current(context: &ApiContext) -> Answer<Invitations> {
    let report = member_list(context).await?;
    let invitations = report.invitations.iter().map(|issued| IssuedInvitation::of(issued, &report));
    answer(Invitations { invitations: invitations.collect() })
}

async fn list_invitations(context: web::Data<ApiContext>) -> Answer<Invitations> {
    current(&context).await
}

async fn revoke_invitation(
    context: web::Data<ApiContext>,
    body: web::Json<AskRevoke>,
) -> Answer<Invitations> {
    let id = body
        .id
        .parse::<MemberInvitation>()
        .map_or_else(|_| bare(&body.id).to_owned(), |line| line.token.id());
    change(&context, "cannot revoke the invitation", Command::Revoke(id)).await?;
    current(&context).await
}
