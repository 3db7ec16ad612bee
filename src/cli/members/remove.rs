//! `kith remove`

use kith_api::members::{AskRemoveMember, RemovedMember};
use kith_api::op;
use kith_text::escape;
use kith_text::program::KITH;
use serde_json::json;

use super::args::RemoveArgs;
use super::table;
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output::pretty;
use crate::cli::base::terminal_style::{print, print_aside};
use crate::cli::base::time_zone::time_ms;
use crate::cli::base::{daemon, prompt};
use crate::cli::folders::last_copies;
use crate::cli::folders::replicas::after_removal;

/// Removes devices after a confirmation, and reports who enforces that.
pub fn remove(flags: &Flags, args: &RemoveArgs) -> Result<(), CliError> {
    let since_ms = args.since.as_deref().map(time_ms).transpose()?;
    let client = Client::to(daemon::find(flags)?);
    let terms = AskRemoveMember {
        who: String::new(),
        recovery_code: args.recovery_code.then(prompt::recovery_code).transpose()?,
        since_ms,
        keep_invitations: args.keep_invitations,
        dry_run: false,
    };
    match &args.who[..] {
        [who] => remove_one(&client, args, AskRemoveMember { who: who.clone(), ..terms }),
        _ => remove_several(&client, args, &terms),
    }
}

fn remove_one(
    client: &Client,
    args: &RemoveArgs,
    mut ask: AskRemoveMember,
) -> Result<(), CliError> {
    let dry_run = AskRemoveMember { dry_run: true, ..ask.clone() };
    let plan = client.call(&op::remove_member(&dry_run))?;
    last_copies::before_removal(client, &[plan.id]);
    if !args.yes {
        prompt::confirm(
            false,
            &table::removal_plan(&plan),
            &format!("Remove {}?", escape(&plan.name)),
        )?;
        // The name may mean another node by now.
        ask.who = plan.id.0.to_string();
    }
    let answer = client.reply(&op::remove_member(&ask))?;
    if args.json {
        return print(&answer.pretty()?);
    }
    print(&table::removal(&answer.body()?))?;
    after_removal(client)
}

fn remove_several(
    client: &Client,
    args: &RemoveArgs,
    terms: &AskRemoveMember,
) -> Result<(), CliError> {
    let mut plans = plan_all(client, &args.who, terms)?;
    let names: Vec<String> = plans.iter().map(|plan| escape(&plan.name)).collect();
    // The first removal revokes all invitations.
    plans.iter_mut().skip(1).for_each(|plan| plan.revoked_invitations = 0);
    let shown: String = plans.iter().map(table::removal_plan).collect();
    last_copies::before_removal(client, &Vec::from_iter(plans.iter().map(|plan| plan.id)));
    prompt::confirm(args.yes, &shown, &format!("Remove {}?", names.join(", ")))?;
    let mut removed = Vec::new();
    let mut failures = Vec::new();
    let mut exit = Exit::Failed;
    for plan in &plans {
        let ask = AskRemoveMember { who: plan.id.0.to_string(), ..terms.clone() };
        match client.call(&op::remove_member(&ask)) {
            Ok(member) => removed.push(member),
            Err(error) => {
                let (status, why, _) = error.words();
                exit = status;
                failures.push(format!("{}: {why}", plan.name));
            }
        }
    }
    let what = format!("removed only {} of {} devices", removed.len(), plans.len());
    // Printing comes last, so that a closed pipe neither stops the removals nor hides a failure.
    let printed = report(client, removed, args.json);
    if failures.is_empty() {
        return printed;
    }
    let remedy = format!("see who is left with: {KITH} members");
    let failed = CliError::new(exit, what, String::new(), &remedy).because(failures);
    CliError::gravest([printed, Err(failed)].into_iter())
}

/// One plan for each device, in the order of removal. Fails if any device cannot be removed.
fn plan_all(
    client: &Client,
    names: &[String],
    terms: &AskRemoveMember,
) -> Result<Vec<RemovedMember>, CliError> {
    let me = client.call(&op::list_members())?.me;
    let mut plans: Vec<RemovedMember> = Vec::new();
    let checked: Vec<Result<(), CliError>> = names
        .iter()
        .map(|who| {
            let ask = AskRemoveMember { who: who.clone(), dry_run: true, ..terms.clone() };
            let plan = client.call(&op::remove_member(&ask))?;
            if plans.iter().all(|other| other.id != plan.id) {
                plans.push(plan);
            }
            Ok(())
        })
        .collect();
    if checked.iter().any(Result::is_err) {
        print_aside("no device was removed\n");
    }
    CliError::gravest(checked.into_iter())?;
    // Removing an admin can undo admissions, and a device that has left can remove no other.
    plans.sort_by_key(|plan| (plan.id == me, plan.was_admin));
    Ok(plans)
}

fn report(client: &Client, mut removed: Vec<RemovedMember>, json: bool) -> Result<(), CliError> {
    let gone: Vec<_> = removed.iter().map(|member| member.id).collect();
    for removal in &mut removed {
        removal.members.retain(|member| !gone.contains(&member.id));
    }
    if json {
        return print(&pretty(&json!(removed)));
    }
    if removed.is_empty() {
        return Ok(());
    }
    print(&removed.iter().map(table::removal).collect::<String>())?;
    after_removal(client)
}
