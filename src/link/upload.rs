//! Answers upload requests. The body of a request is the content of one file.

use std::io;
use std::sync::Arc;

use actix_web::http::StatusCode;
use actix_web::http::header::CONTENT_LENGTH;
use actix_web::{HttpRequest, HttpResponse, web};
use futures_util::StreamExt;
use serde::Deserialize;
use tokio::time::timeout;

use super::inbox::{Inbox, UploadError};
use super::server::{Event, IDLE_TIMEOUT, Site, busy, message, peer};

/// Data is collected up to this size before it is written.
const WRITE_BYTES: usize = 256 << 10;

#[derive(Deserialize)]
struct UploadQuery {
    name: String,
    /// The file's modification time, Unix milliseconds.
    modified: Option<i64>,
}

#[derive(Deserialize)]
struct CheckQuery {
    name: String,
    bytes: u64,
}

/// Says whether a file would be accepted. Browsers hide a response that arrives while they are still sending, so the
/// page asks first.
pub(super) async fn check(site: &Site, inbox: &Arc<Inbox>, request: &HttpRequest) -> HttpResponse {
    let Ok(query) = web::Query::<CheckQuery>::from_query(request.query_string()) else {
        return message(StatusCode::BAD_REQUEST, "expected ?name=NAME&bytes=SIZE");
    };
    let CheckQuery { name, bytes } = query.into_inner();
    let inbox = Arc::clone(inbox);
    match on_disk(move || inbox.check(bytes)).await {
        Ok(()) => HttpResponse::NoContent().finish(),
        Err(error) => refuse(site, name, &error),
    }
}

/// Saves an upload, and responds with the name that it got.
pub(super) async fn respond(
    site: &Site,
    inbox: &Arc<Inbox>,
    request: &HttpRequest,
    body: web::Payload,
) -> HttpResponse {
    let Ok(query) = web::Query::<UploadQuery>::from_query(request.query_string()) else {
        return message(StatusCode::BAD_REQUEST, "expected ?name=NAME");
    };
    let Some(_slot) = site.slot() else { return busy() };
    let length = request.headers().get(CONTENT_LENGTH).and_then(|length| length.to_str().ok());
    let announced = length.and_then(|length| length.parse().ok()).unwrap_or(0);
    let name = query.name.clone();
    match save(Arc::clone(inbox), query.into_inner(), announced, body).await {
        Ok((name, bytes)) => {
            let path = inbox.path().join(&name);
            site.report(Event::Received { path, bytes, from: peer(request) });
            message(StatusCode::CREATED, &name)
        }
        Err(error) => refuse(site, name, &error),
    }
}

async fn save(
    inbox: Arc<Inbox>,
    query: UploadQuery,
    announced: u64,
    mut body: web::Payload,
) -> Result<(String, u64), UploadError> {
    let mut upload = on_disk(move || inbox.begin(announced)).await?;
    loop {
        let data = next_data(&mut body).await?;
        if data.is_empty() {
            return on_disk(move || upload.finish(&query.name, query.modified)).await;
        }
        upload = on_disk(move || upload.append(&data).map(|()| upload)).await?;
    }
}

/// The next part of the body; empty at its end.
async fn next_data(body: &mut web::Payload) -> Result<Vec<u8>, UploadError> {
    let mut data = Vec::new();
    while data.len() < WRITE_BYTES {
        match timeout(IDLE_TIMEOUT, body.next()).await {
            Ok(Some(Ok(chunk))) => data.extend_from_slice(&chunk),
            Ok(None) => break,
            Ok(Some(Err(_))) | Err(_) => return Err(UploadError::Interrupted),
        }
    }
    Ok(data)
}

async fn on_disk<T: Send + 'static>(
    call: impl FnOnce() -> Result<T, UploadError> + Send + 'static,
) -> Result<T, UploadError> {
    web::block(call).await.map_err(io::Error::other)?
}

fn refuse(site: &Site, name: String, error: &UploadError) -> HttpResponse {
    let status = match error {
        UploadError::Quota(_) => StatusCode::PAYLOAD_TOO_LARGE,
        UploadError::NoSpace(_) => StatusCode::INSUFFICIENT_STORAGE,
        UploadError::Interrupted => StatusCode::BAD_REQUEST,
        UploadError::Disk(_) => StatusCode::INTERNAL_SERVER_ERROR,
    };
    site.report(Event::Failed { name, why: error.to_string() });
    message(status, &error.to_string())
}
