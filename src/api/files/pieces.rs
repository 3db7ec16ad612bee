//! The routes for files: share, get, progress, list, forget.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use kith_actors::messages::{
    self, ClearTransfers, FoldersWanted, Forget, GetFile, PiecesView, Refused, Share, StopTransfer,
};
use kith_mesh::NodeId;
use kith_pieces::FileId;
use kith_pieces::event::TransferId;
use kith_pieces::ticket::Ticket;
use kith_store::local_files;
use kith_store::paths::path_text;
use kith_text::program::KITH;
use serde::Deserialize;
use tokio::time::timeout;

use super::deliveries;
use super::resolve_file::{self, FileLookupError};
use super::shapes::requests::{
    AskFile, AskGet, AskShare, Begun, Forgotten, ShareBegun, UploadedCopy,
};
use super::shapes::{File, Pieces, Transfer, Transfers};
use crate::base::answers::{Answer, WAIT_MS_MAX, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::{Candidate, Code, Failure};
use crate::base::local_path::absolute;
use crate::base::lookup;
use crate::base::operation::operations;
use crate::base::shapes::{HexFile, HexId, Shaped};
use crate::messages::correspondents;

/// Maximum number of transfers that one client should have begun and not seen end. The daemon takes
/// 64 shares and copies at once for all clients, and remembers only the last 64 finished ones.
pub const AHEAD: usize = 32;
/// A new transfer appears in the view after a moment. If it is still missing after this time, it does not exist.
const SHOWN_WITHIN: Duration = Duration::from_millis(500);

operations! {
    /// Shares a file or directory with one recipient, or with every node that has its ticket
    ///
    /// The daemon hashes the file after this response. `GET transfers/{transfer}` shows the progress, and then the ticket.
    share: post "/api/v1/share" (AskShare) -> ShareBegun;
        [tag = "files"] 202 "the transfer has started", 404 "no node matches the recipient",
        409 "the request was refused";
    /// Downloads a file from all nodes that hold it
    ///
    /// The download continues after this response. `GET transfers/{transfer}` shows the progress.
    get_file: post "/api/v1/get" (AskGet) -> Begun;
        [tag = "files"] 202 "the transfer has started", 409 "the request was refused";
    /// Lists shares, downloads and sent files
    transfers: get "/api/v1/transfers" -> Transfers;
        [tag = "files"] 200 "running transfers, and the last 64 that have ended";
    /// Shows one transfer
    ///
    /// With `wait_ms`, the response waits until the transfer changes. A finished transfer is returned at once.
    transfer: get "/api/v1/transfers/{transfer}" at transfer -> Transfer;
        [tag = "files", params(Numbered, Wait)] 200 "its progress", 404 "there is no such transfer";
    /// Stops a transfer
    ///
    /// Received data stays on the disk. A new download of the same file continues with this data.
    stop_transfer: post "/api/v1/transfers/{transfer}/stop" at transfer -> Begun;
        [tag = "files", params(Numbered)] 200 "the transfer was stopped", 409 "the transfer is not running";
    /// Removes ended transfers from the list
    ///
    /// The files stay on the disk.
    clear_transfers: post "/api/v1/transfers/clear";
        [tag = "files"] 204 "done";
    /// Lists the files that this node knows
    pieces: get "/api/v1/pieces" -> Pieces;
        [tag = "files"] 200 "the files, by name";
    /// Finds the copy of a file that a browser uploaded
    ///
    /// `POST forget` with `delete` removes this copy.
    uploaded: get "/api/v1/pieces/{file}/upload" at file -> UploadedCopy;
        [tag = "files", params(Named)] 200 "the copy, if there is one", 404 "no file matches",
        409 "several match";
    /// Stops sharing a file
    ///
    /// Shared files and finished downloads stay on the disk; the data of an unfinished download is removed. With `delete`,
    /// the copy that a browser uploaded is removed, too.
    forget: post "/api/v1/forget" (AskFile) -> Forgotten;
        [tag = "files"] 200 "done", 404 "no file matches", 409 "several match, or it was refused";
}

/// 202: the transfer has started and goes on after the answer.
fn begun(transfer: TransferId) -> HttpResponse {
    HttpResponse::Accepted().json(Shaped::new(Begun { transfer }))
}

/// Resolves the recipient of a file. Also returns a warning for the sender.
pub(super) async fn recipient(
    context: &ApiContext,
    to: &str,
) -> Result<(NodeId, Option<String>), Failure> {
    let (id, warning) = correspondents::reader(context, to).await?;
    if id == context.facts.id {
        let remedy = format!("choose another device; {KITH} devices lists them");
        return Err(Failure::usage("the recipient is this node itself", &remedy));
    }
    Ok((id, warning))
}

/// The same for a share, which is public without a recipient.
pub(super) async fn recipient_if_any(
    context: &ApiContext,
    to: Option<&str>,
) -> Result<(Option<NodeId>, Option<String>), Failure> {
    let Some(to) = to else { return Ok((None, None)) };
    recipient(context, to).await.map(|(id, warning)| (Some(id), warning))
}

/// Whether a recipient is an encrypted replica. Fails if it is, unless the user has said `plain`.
pub(crate) async fn check_replica(
    context: &ApiContext,
    to: Option<NodeId>,
    plain: bool,
) -> Result<bool, Failure> {
    let Some(id) = to else { return Ok(false) };
    let is_replica = lookup::member_list(context).await?.access.is_replica(&id);
    if is_replica && !plain {
        let what = format!("cannot send a file to {}", context.view().name(&id));
        let why = "that device is an encrypted replica, and could read the file".into();
        let remedy = format!("if it may: {KITH} send FILE --to WHO --plain");
        return Err(Failure::refused(&what, Refused { why }).trying(remedy));
    }
    Ok(is_replica)
}

async fn share(
    context: web::Data<ApiContext>,
    body: web::Json<AskShare>,
) -> Result<HttpResponse, Failure> {
    let path = absolute(&body.path)?;
    let (to, warning) = recipient_if_any(&context, body.to.as_deref()).await?;
    check_replica(&context, to, body.plain).await?;
    let refused = context.ask(Share { path, to }).await?;
    let what = format!("cannot share {}", body.path);
    let transfer = refused.map_err(|refused| Failure::refused(&what, refused))?;
    let begun = ShareBegun { transfer, recipient: to.map(HexId), warning };
    Ok(HttpResponse::Accepted().json(Shaped::new(begun)))
}

async fn get_file(
    context: web::Data<ApiContext>,
    body: web::Json<AskGet>,
) -> Result<HttpResponse, Failure> {
    let AskGet { ticket, out, force } = body.into_inner();
    let ticket = parse_ticket(&ticket)?;
    let out = out.as_deref().map(absolute).transpose()?;
    download(&context, GetFile { ticket, out, force, sent_by: None }).await
}

pub(crate) fn parse_ticket(text: &str) -> Result<Ticket, Failure> {
    Ticket::pasted(text).map_err(|error| {
        Failure::usage(error.to_string(), "copy the whole ticket again, as share printed it")
    })
}

/// Starts a download, and makes the response.
pub(crate) async fn download(
    context: &ApiContext,
    message: GetFile,
) -> Result<HttpResponse, Failure> {
    let what = format!("cannot download {}", message.ticket.file.short());
    let refused = context.ask(message).await?;
    refused.map(begun).map_err(|refused| Failure::refused(&what, refused))
}

async fn transfers(context: web::Data<ApiContext>) -> Answer<Transfers> {
    let sent = deliveries::recently_sent(&context).await?;
    let mut transfers = Vec::from_iter(context.pieces().transfers.iter().map(Transfer::from));
    if let Err(error) = deliveries::name_downloads(&context, &mut transfers).await {
        log::warn!("waiting downloads are listed without names: {error}");
    }
    answer(Transfers { transfers, sent })
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct Wait {
    /// How long to wait for a change of the transfer, milliseconds.
    #[serde(default)]
    #[cfg_attr(test, param(maximum = 4000))]
    wait_ms: u64,
}

/// The path parameter that selects a transfer.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Path))]
struct Numbered {
    /// The number of the transfer.
    transfer: TransferId,
}

async fn transfer(
    context: web::Data<ApiContext>,
    numbered: web::Path<Numbered>,
    query: web::Query<Wait>,
) -> Answer<Transfer> {
    check_wait(query.wait_ms)?;
    let number = numbered.transfer;
    let find =
        |view: &PiecesView| view.transfers.iter().find(|t| t.row.transfer == number).cloned();
    let mut now = find(&context.pieces());
    if now.is_none() {
        now = changed(&context, SHOWN_WITHIN, |view| find(view).is_some())
            .await
            .and_then(|v| find(&v));
    } else if query.wait_ms > 0 && now.as_ref().is_some_and(|t| !is_over(t)) {
        let wait = Duration::from_millis(query.wait_ms);
        let news = changed(&context, wait, |view| find(view) != now).await;
        // If the transfer is gone from the view, the answer has its last state.
        now = news.and_then(|view| find(&view)).or(now);
    }
    match now {
        Some(now) => answer(Transfer::from(&now)),
        None => Err(Failure::new(
            StatusCode::NOT_FOUND,
            Code::NotFound,
            format!("there is no transfer {number}"),
            "it never existed, predates the last restart, or ended long ago",
            format!("run {KITH} transfers"),
        )),
    }
}

pub(crate) fn check_wait(wait_ms: u64) -> Result<(), Failure> {
    if wait_ms > WAIT_MS_MAX {
        let why = format!("wait_ms is at most {WAIT_MS_MAX}, this is {wait_ms}");
        return Err(Failure::usage(why, "use a shorter wait and repeat the request"));
    }
    Ok(())
}

fn is_over(transfer: &messages::Transfer) -> bool {
    transfer.row.phase.is_over()
}

/// Waits for a view that matches `wanted`; `None` on timeout or shutdown.
async fn changed(
    context: &ApiContext,
    within: Duration,
    wanted: impl Fn(&PiecesView) -> bool,
) -> Option<Arc<PiecesView>> {
    let mut pieces = context.pieces.clone();
    let news = async { pieces.wait_for(|view| wanted(view)).await.ok().map(|view| view.clone()) };
    tokio::select! {
        news = timeout(within, news) => news.ok().flatten(),
        () = context.drain.wait() => None,
    }
}

async fn stop_transfer(
    context: web::Data<ApiContext>,
    numbered: web::Path<Numbered>,
) -> Answer<Begun> {
    let transfer = numbered.transfer;
    let result = context.ask(StopTransfer { transfer }).await?;
    let what = format!("cannot stop transfer {transfer}");
    result.map_err(|refused| Failure::refused(&what, refused))?;
    answer(Begun { transfer })
}

async fn clear_transfers(context: web::Data<ApiContext>) -> Result<HttpResponse, Failure> {
    context.ask(ClearTransfers).await?;
    Ok(HttpResponse::NoContent().finish())
}

async fn pieces(context: web::Data<ApiContext>) -> Answer<Pieces> {
    let view = context.pieces();
    answer(Pieces { pieces: view.files.iter().map(File::from).collect() })
}

/// The copy of a file that a browser uploaded. `None` if the copy was changed, or if another share or a folder uses it.
async fn uploaded_copy(context: &ApiContext, file: FileId) -> Result<Option<PathBuf>, Failure> {
    let view = context.pieces();
    let Some(found) = view.files.iter().find(|known| known.row.file == file) else {
        return Ok(None);
    };
    let (path, uploads) = (found.path.clone(), Arc::clone(&context.uploads));
    let others = view.files.iter().filter(|other| other.row.file != file);
    let mut others: Vec<PathBuf> = others.map(|other| other.path.clone()).collect();
    let folders = context.ask(FoldersWanted).await?;
    others.extend(folders.into_iter().map(|folder| folder.path));
    let found = on_disk(move || {
        let alone = uploads.is_untouched(&path) && local_files::find_below(&others, &path).is_err();
        Ok(alone.then_some(path))
    });
    Ok(found.await.unwrap_or(None))
}

/// The path parameter that selects a file.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Path))]
struct Named {
    /// File id, its first 8 or more digits, or the exact name.
    file: String,
}

async fn uploaded(context: web::Data<ApiContext>, named: web::Path<Named>) -> Answer<UploadedCopy> {
    let found = resolve_file::resolve(&named.file, &context.pieces().files);
    let file = found.map_err(|error| unidentified(&named.file, error))?;
    let path = uploaded_copy(&context, file).await?;
    answer(UploadedCopy { path: path.as_deref().map(path_text) })
}

async fn forget(context: web::Data<ApiContext>, body: web::Json<AskFile>) -> Answer<Forgotten> {
    let view = context.pieces();
    let found = resolve_file::resolve(&body.file, &view.files);
    let file = found.map_err(|error| unidentified(&body.file, error))?;
    let name = view.files.iter().find(|f| f.row.file == file).map(|f| f.row.name.clone());
    let what = format!("cannot forget {}", file.short());
    let copy = if body.delete { uploaded_copy(&context, file).await? } else { None };
    if body.delete && copy.is_none() {
        let why =
            "it was not uploaded from a browser, or the copy is in use; forget it without deleting";
        return Err(Failure::refused(&what, Refused { why: why.into() }));
    }
    let result = context.ask(Forget { file }).await?;
    result.map_err(|why| Failure::refused(&what, why))?;
    if let Some(path) = copy {
        let shown = path.display().to_string();
        let removed = on_disk(move || fs::remove_file(path)).await;
        removed.map_err(|error| {
            let why = format!("it is no longer shared, but its copy remains: {error}");
            Failure::refused(&format!("cannot delete {shown}"), Refused { why })
        })?;
    }
    answer(Forgotten { file_id: HexFile(file), name: name.unwrap_or_default() })
}

/// 404 or 409: the text does not name exactly one file.
fn unidentified(text: &str, error: FileLookupError) -> Failure {
    let what = format!("cannot identify the file \"{text}\"");
    let why = error.to_string();
    match error {
        FileLookupError::None | FileLookupError::TooFew(_) => {
            let remedy = &format!("{KITH} pieces lists all known files");
            Failure::new(StatusCode::NOT_FOUND, Code::NotFound, what, why, remedy)
        }
        FileLookupError::Ambiguous { fits, .. } => {
            let remedy = "use its id; the first 8 digits are enough if they are unique";
            let candidate =
                |(label, file): (String, FileId)| Candidate { id: file.to_string(), label };
            Failure::new(StatusCode::CONFLICT, Code::Ambiguous, what, why, remedy)
                .with_candidates(fits.into_iter().map(candidate))
        }
    }
}
