//! The routes for files that were sent in messages: their states, and receiving them.

mod holding;
mod incoming;
mod sent;
mod tickets;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actix_web::{HttpResponse, web};
use kith_actors::messages::{DeliveriesWanted, DeliveryFilter, GetFile, Refused};
use kith_mesh::NodeId;
use kith_mesh::access::Access;
use kith_mesh::view::View;
use kith_pieces::deliveries::{DeliveryRow, SentBy};
use kith_store::paths::path_text;
use serde::Deserialize;
use tokio::time::timeout;

pub(crate) use self::holding::follow_inbox;
pub(crate) use self::sent::recently_sent;
#[cfg(test)]
pub(crate) use self::tickets::tickets_from;
use super::pieces::{check_wait, download, parse_ticket};
use super::shapes::Transfer;
use super::shapes::deliveries::{AskReceive, Deliveries};
use super::shapes::requests::Begun;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::absolute;
use crate::base::lookup;
use crate::base::operation::operations;
use crate::base::shapes::HexLetter;
use crate::messages::correspondents;

operations! {
    /// Lists the files that were sent to and from this node, with their states
    ///
    /// Sent files that are not received yet are checked on the disk first.
    deliveries: get "/api/v1/deliveries" -> Deliveries;
        [tag = "files", params(DeliveriesQuery)] 200 "the files", 404 "no node matches",
        409 "several match, or the messages cannot be read";
    /// Downloads a file that was sent to this node
    ///
    /// Unlike `POST get`, it chooses another name if the file's name is taken, and it fails if the sender no longer has
    /// the file. `GET transfers/{transfer}` shows the progress.
    receive_file: post "/api/v1/deliveries/receive" (AskReceive) -> Begun;
        [tag = "files"] 202 "the transfer has started", 409 "the request was refused";
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct DeliveriesQuery {
    /// The id, id prefix, label, IP or `IP:port` of a node. Only files to and from that node are listed.
    #[cfg_attr(test, param(max_length = 256))]
    with: Option<String>,
    /// The full id of a message. Only its files are listed. A received message is found only together with `with`.
    #[cfg_attr(test, param(value_type = Option<String>, pattern = "^[0-9a-f]{32}$"))]
    message: Option<HexLetter>,
    /// How long to wait for a change while a sent file is waiting or transferring, milliseconds.
    #[serde(default)]
    #[cfg_attr(test, param(maximum = 4000))]
    wait_ms: u64,
}

async fn deliveries(
    context: web::Data<ApiContext>,
    query: web::Query<DeliveriesQuery>,
) -> Answer<Deliveries> {
    check_wait(query.wait_ms)?;
    let until = tokio::time::Instant::now() + Duration::from_millis(query.wait_ms) / 2;
    let with = match &query.with {
        Some(who) => Some(correspondents::with(&context, who).await?),
        None => None,
    };
    let which = DeliveryFilter { with, message: query.message.map(|id| id.0) };
    let mut changes = context.pieces.clone();
    changes.mark_unchanged();
    let before = list(&context, which).await?;
    if query.wait_ms == 0 || before.sent.iter().all(|file| file.state.is_over()) {
        return answer(before);
    }
    // Half of the time is left for the second listing, which may wait for the disk.
    let left = until.saturating_duration_since(tokio::time::Instant::now());
    tokio::select! {
        changed = timeout(left, changes.changed()) => match changed {
            Ok(Ok(())) => answer(list(&context, which).await?),
            _ => answer(before),
        },
        () = context.drain.wait() => answer(before),
    }
}

async fn list(context: &ApiContext, which: DeliveryFilter) -> Result<Deliveries, Failure> {
    let report = context.ask(DeliveriesWanted(which)).await?;
    let sent = sent::list(context, &report.rows).await?;
    let incoming = match which {
        // An id is unique only among the messages of one sender.
        DeliveryFilter { with: None, message: Some(_) } => Vec::new(),
        _ => incoming::list(context, which, &report.rows).await?,
    };
    Ok(Deliveries { sent, incoming, download_dir: report.download_dir.as_deref().map(path_text) })
}

/// What is known about the other ends of some deliveries.
struct OtherEnds {
    view: Arc<View>,
    access: Arc<Access>,
}

impl OtherEnds {
    async fn of(
        context: &ApiContext,
        mut peers: impl Iterator<Item = NodeId>,
    ) -> Result<OtherEnds, Failure> {
        let view = context.view();
        // The view has every member, so only a node that it lacks can be removed.
        let access = match peers.all(|peer| view.node(&peer).is_some()) {
            true => Arc::default(),
            false => lookup::member_list(context).await?.access,
        };
        Ok(OtherEnds { view, access })
    }

    fn get(&self, id: &NodeId) -> OtherEnd {
        OtherEnd {
            label: self.view.label(id).to_owned(),
            name: self.view.name(id),
            online: self.view.node(id).is_some_and(|node| node.state.is_online()),
            absence: self.view.absence(id),
            removed: self.access.is_removed(id),
        }
    }
}

struct OtherEnd {
    label: String,
    /// Its name, or its short id.
    name: String,
    online: bool,
    /// What to say if it is not online.
    absence: String,
    removed: bool,
}

impl OtherEnd {
    fn was_removed(&self) -> String {
        format!("{} was removed from the network", self.name)
    }
}

async fn receive_file(
    context: web::Data<ApiContext>,
    body: web::Json<AskReceive>,
) -> Result<HttpResponse, Failure> {
    let AskReceive { from, message, ticket, out, force } = body.into_inner();
    let ticket = parse_ticket(&ticket)?;
    let out = out.as_deref().map(absolute).transpose()?;
    let sender = OtherEnds::of(&context, [from.0].into_iter()).await?.get(&from.0);
    let wanted = DeliveriesWanted(DeliveryFilter { with: Some(from.0), message: Some(message.0) });
    let is_held =
        |(row, _): &(DeliveryRow, u64)| row.key.file == ticket.file && row.record.is_held();
    if sender.removed && !context.ask(wanted).await?.rows.iter().any(is_held) {
        let refused = Refused { why: sender.was_removed() };
        return Err(Failure::refused("cannot receive the file", refused));
    }
    let sent_by = Some(SentBy { peer: from.0, message: message.0.0 });
    download(&context, GetFile { ticket, out, force, sent_by }).await
}

/// Gives downloads that have no manifest yet the names that their messages state.
pub(super) async fn name_downloads(
    context: &ApiContext,
    transfers: &mut [Transfer],
) -> Result<(), Failure> {
    if transfers.iter().any(|one| one.name.is_empty()) {
        let sent = incoming::recent_tickets(context, None).await?;
        let names = BTreeMap::from_iter(sent.iter().map(|sent| (sent.ticket.file, &sent.name)));
        for one in transfers.iter_mut().filter(|one| one.name.is_empty()) {
            if let Some(name) = one.file_id.and_then(|file| names.get(&file.0)) {
                one.name.clone_from(name);
            }
        }
    }
    Ok(())
}
