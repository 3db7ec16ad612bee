//! The routes that report the settings that wait for a restart, and restart the daemon.
//!
//! A remote web UI may use them: its grant already allows it to change settings and to stop the daemon.

use std::fmt::Debug;

use actix_web::web;
use kith_actors::messages::{PendingRestartWanted, Refused, Shutdown};
use serde::{Deserialize, Serialize};

use super::catalog;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;
use crate::base::shapes::Stopping;

operations! {
    /// Lists the changed settings that take effect after a restart
    pending_restart: get "/api/v1/restart" -> PendingRestart;
        [tag = "see"] 200 "the settings, if any", 409 "the settings files have errors";
    /// Restarts the daemon
    ///
    /// The daemon checks that it could start with the current settings. It then stops, and runs its program again with
    /// the same process id, arguments and environment. Sessions of the web UI stay valid.
    restart: post "/api/v1/restart" -> Stopping;
        [tag = "steer"] 200 "the daemon is restarting", 409 "it could not start again, and keeps running";
}

/// Response to `GET restart`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PendingRestart {
    /// The changed settings that take effect after a restart.
    pub settings: Vec<PendingSetting>,
    /// Why `POST restart` cannot restart this daemon; null if it can.
    pub unavailable: Option<String>,
}

/// A changed setting that takes effect after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PendingSetting {
    /// Its full key, such as `pieces.dir`.
    pub key: String,
    /// Its name for users, such as "Download directory".
    pub title: String,
}

async fn pending_restart(context: web::Data<ApiContext>) -> Answer<PendingRestart> {
    let keys = context.ask(PendingRestartWanted).await?;
    let keys = keys.map_err(|why| Failure::refused("cannot read the settings", why))?;
    let settings = keys
        .into_iter()
        .map(|key| PendingSetting { key: key.into(), title: catalog::entry(key).title.into() });
    answer(PendingRestart {
        settings: settings.collect(),
        unavailable: context.facts.restart.unavailable(),
    })
}

async fn restart(context: web::Data<ApiContext>) -> Answer<Stopping> {
    let facts = context.facts.clone();
    let control = context.addr;
    let checked = web::block(move || facts.restart.check(&facts.listen, control)).await;
    checked.unwrap_or_else(|error| Err(Refused { why: error.to_string() })).map_err(|why| {
        Failure::refused("kith keeps running, because it could not start again", why)
    })?;
    let message = Shutdown { why: "a restart", leave: false, restart: true };
    context.ask(message).await?;
    answer(Stopping { stopping: true })
}
