//! `GET /metrics`: metrics for Prometheus in the OpenMetrics format.
//!
//! Each scrape collects all values again; nothing is kept in between. The number of label values is bounded: labels are
//! constants, or name a synced folder, one of its members, or one of at most [`mesh::LINKS_MAX`] linked peers.

mod api;
mod files;
mod folders;
mod forwards;
mod health;
mod limits;
mod mail;
mod mesh;
mod node;
mod process;
mod sheet;

use std::sync::Arc;

use actix_web::{HttpResponse, web};
use kith_actors::messages::{
    ConfigWanted, FiguresWanted, ForwardsReport, ForwardsWanted, MailFigures, MailView, PeerRow,
    PeersWanted, PiecesView, RegistryStatus, SettingRow,
};
use kith_mesh::view::View;

use self::sheet::MetricSheet;
use crate::base::context::ApiContext;
use crate::base::operation::operations;
use crate::folders::hosting::hosted;
use crate::folders::{Folder, HostedReplica};
use crate::health::{NetworkHealth, assess};

/// The media type of OpenMetrics 1.0.
const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The data for a scrape. A field is `None` if its actor did not answer in time. The metrics of that actor are then
/// missing.
struct Scrape {
    status: Option<RegistryStatus>,
    health: Option<NetworkHealth>,
    peers: Option<Vec<PeerRow>>,
    figures: Option<MailFigures>,
    settings: Option<Vec<SettingRow>>,
    folders: Option<Vec<Folder>>,
    hosted: Option<Vec<HostedReplica>>,
    forwards: Option<ForwardsReport>,
    view: Arc<View>,
    pieces: Arc<PiecesView>,
    mail: Arc<MailView>,
}

impl Scrape {
    async fn of(context: &ApiContext) -> Scrape {
        let (assessment, peers, figures, settings, hosted, forwards) = tokio::join!(
            assess(context),
            context.ask(PeersWanted),
            context.ask(FiguresWanted),
            context.ask(ConfigWanted),
            hosted(context),
            context.ask(ForwardsWanted),
        );
        let assessment = assessment.ok();
        Scrape {
            status: assessment.as_ref().map(|found| found.registry.clone()),
            health: (assessment.as_ref()).map(|found| NetworkHealth {
                devices: found.devices(),
                problems: found.problems(),
            }),
            peers: peers.ok(),
            figures: figures.ok(),
            settings: settings.ok(),
            folders: assessment.and_then(|found| Some(found.folders?.into_values().collect())),
            hosted: hosted.ok(),
            forwards: forwards.ok(),
            view: context.view(),
            pieces: context.pieces(),
            mail: context.mail.borrow().clone(),
        }
    }
}

fn text(context: &ApiContext, seen: &Scrape) -> Result<String, std::fmt::Error> {
    let mut sheet = MetricSheet::new("kith");
    node::add_to(&mut sheet, context, seen);
    health::add_to(&mut sheet, seen);
    mesh::add_to(&mut sheet, context, seen);
    files::add_to(&mut sheet, seen);
    folders::add_to(&mut sheet, seen);
    forwards::add_to(&mut sheet, seen);
    mail::add_to(&mut sheet, seen);
    api::add_to(&mut sheet, context);
    limits::add_to(&mut sheet, seen);
    let mut process = MetricSheet::new("process");
    process::add_to(&mut process);
    sheet::written(&[sheet, process])
}

operations! {
    /// Returns metrics for Prometheus
    ///
    /// The format is OpenMetrics 1.0, with a help text for each family. If a part of the daemon does not respond in time,
    /// its metrics are missing and its `kith_service_up` is 0.
    metrics: get "/metrics";
        [tag = "see"]
        200 "all metric families" [body = String, content_type = "application/openmetrics-text"];
}

async fn metrics(context: web::Data<ApiContext>) -> HttpResponse {
    let seen = Scrape::of(&context).await;
    match text(&context, &seen) {
        Ok(text) => HttpResponse::Ok().content_type(CONTENT_TYPE).body(text),
        // Writing to a String cannot fail.
        Err(error) => {
            log::error!("cannot encode the metrics: {error}");
            HttpResponse::InternalServerError().finish()
        }
    }
}

#[cfg(test)]
mod tests;
