//! The routes about health.

use std::collections::BTreeMap;

use actix_web::http::StatusCode;
use actix_web::web;
use kith_actors::messages::{MembersWanted, Refused};
use kith_health::Mute;
use kith_text::program::KITH;
use kith_text::typed::bare;

use super::gather::{assess, briefly};
use super::shapes::{AskMute, Muted, NetworkHealth};
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::lookup::{Named, named};
use crate::base::operation::operations;
use crate::base::resolve_node::NodeLookupError;

operations! {
    /// Returns the health and the problems of all devices
    health: get "/api/v1/health" -> NetworkHealth;
        [tag = "see"] 200 "all devices";
    /// Returns the health and the problems of one device
    device_health: get "/api/v1/health/{who}" at who -> NetworkHealth;
        [tag = "see", params(Named)] 200 "that device", 404 "no node matches", 409 "several match";
    /// Mutes or unmutes a problem on this device
    ///
    /// A muted problem stays listed, but does not count, and causes no notification.
    mute: post "/api/v1/problems/mute" (AskMute) -> Muted;
        [tag = "steer"] 200 "the problems", 404 "there is no such problem", 409 "it was refused";
}

async fn health(context: web::Data<ApiContext>) -> Answer<NetworkHealth> {
    answer(network_health(&context).await?)
}

async fn device_health(
    context: web::Data<ApiContext>,
    path: web::Path<Named>,
) -> Answer<NetworkHealth> {
    let id = named(&context, &path.who).await?;
    let mut health = network_health(&context).await?;
    health.devices.retain(|device| device.id.0 == id);
    health.problems.retain(|problem| problem.device.id.0 == id);
    if health.devices.is_empty() {
        return Err(Failure::who(&path.who, NodeLookupError::Nobody));
    }
    answer(health)
}

async fn network_health(context: &ApiContext) -> Result<NetworkHealth, Failure> {
    let (assessment, members) = tokio::join!(assess(context), briefly(context, MembersWanted));
    let assessment = assessment?;
    // The member list also knows the versions of devices that send no report.
    let rows = members.into_iter().flat_map(|members| members.rows);
    let versions = BTreeMap::from_iter(rows.filter_map(|row| Some((row.id, row.contact?.version))));
    let mut devices = assessment.devices();
    for device in &mut devices {
        if device.id.0 == context.facts.id {
            device.free_bytes = *context.facts.health.free_bytes.lock();
        } else if !device.has_report {
            let listed = versions.get(&device.id.0).filter(|version| !version.is_empty());
            device.version = listed.map(|version| version.to_string());
        }
    }
    Ok(NetworkHealth { devices, problems: assessment.problems() })
}

async fn mute(context: web::Data<ApiContext>, body: web::Json<AskMute>) -> Answer<Muted> {
    let health = &context.facts.health;
    if body.for_s == Some(0) {
        return Err(Failure::usage("for_s is 0", "leave it out to mute a problem until it ends"));
    }
    let assessment = assess(&context).await?;
    let now_ms = assessment.seen.now_ms;
    let until = body.for_s.map(|seconds| Mute::Until(now_ms + u64::from(seconds) * 1000));
    let mute = body.muted.then(|| until.unwrap_or(Mute::WhileItLasts));
    let wanted = bare(&body.problem).to_ascii_lowercase();
    let (verb, which, mut chosen) = match body.muted {
        true => ("mute", "present", assessment.list.clone()),
        false => ("unmute", "muted", health.ledger().muted(now_ms)),
    };
    chosen.retain(|one| one.finding.key.id() == wanted || one.finding.key.kind.name() == wanted);
    let what = format!("cannot {verb} {wanted}");
    if chosen.is_empty() {
        let why = format!("no {which} problem has this id or kind");
        let remedy = format!("{KITH} status lists the problems");
        return Err(Failure::new(StatusCode::NOT_FOUND, Code::NotFound, what, why, remedy));
    }
    for listed in &mut chosen {
        listed.mute = mute;
        if !health.ledger().set_mute(listed.finding.key, mute) {
            return Err(Failure::refused(
                &what,
                Refused { why: "there are too many problems".into() },
            ));
        }
    }
    context.facts.alarms.recheck();
    health.save().await.map_err(|error| {
        let what = format!("{wanted} is {verb}d, but perhaps only until a restart");
        Failure::refused(&what, Refused { why: error.to_string() })
    })?;
    answer(Muted { problems: chosen.iter().map(|listed| assessment.describe(listed)).collect() })
}
