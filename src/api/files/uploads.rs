//! Uploads: a browser sends a file to this machine in parts, and the daemon then shares the file.

use std::sync::Arc;
use std::time::{Duration, Instant};

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use bytes::Bytes;
use kith_actors::messages::{Refused, Share};
use kith_store::paths::path_text;
use kith_store::uploads::{UploadError, UploadId, Uploads};
use serde::{Deserialize, Serialize};

use super::pieces::{self, recipient_if_any};
use crate::base::answers::{Answer, answer};
use crate::base::bodies::BODY_BYTES_MAX;
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::operation::operations;
use crate::base::shapes::{HexId, Shaped};

/// How often abandoned uploads are removed, as long as there are uploads.
const TIDY_EVERY: Duration = Duration::from_secs(60);

operations! {
    /// Starts an upload
    ///
    /// Upload the parts with `PUT uploads/{upload}`, and end with `POST uploads/{upload}/share`. An upload that gets no
    /// part for half an hour is removed.
    begin_upload: post "/api/v1/uploads" (AskUpload) -> Upload;
        [tag = "files"] 200 "the transfer has started", 409 "not enough disk space, or too many uploads";
    /// Uploads a part of a file
    upload_part: put "/api/v1/uploads/{upload}" at upload -> Upload;
        [tag = "files", params(Numbered, PartQuery),
         request_body(content = Vec<u8>, content_type = "application/octet-stream", description = "at most 1 MiB")]
        200 "the part was written", 404 "there is no such upload",
        409 "wrong offset or size, or a disk error";
    /// Ends an upload: moves the complete file to the downloads, and shares it
    share_upload: post "/api/v1/uploads/{upload}/share" at upload -> SharedUpload;
        [tag = "files", params(Numbered, ShareQuery)] 202 "sharing has started",
        404 "there is no such upload, or no node matches the recipient",
        409 "the upload is incomplete or was refused";
    /// Cancels an upload, and removes the parts that were received
    cancel_upload: delete "/api/v1/uploads/{upload}" at upload;
        [tag = "files", params(Numbered)] 204 "the upload was cancelled", 404 "there is no such upload";
}

/// Body of `POST uploads`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskUpload {
    /// The name of the file, without a directory.
    pub name: String,
    /// The length of the file in bytes.
    pub bytes: u64,
}

/// Response to `POST uploads` and to each part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Upload {
    /// The number of the upload.
    pub upload: UploadId,
    /// Number of bytes received so far. The next part begins at this position.
    pub received: u64,
    /// Maximum length of a part in bytes.
    pub part_bytes_max: u64,
}

/// Response to `POST uploads/{upload}/share`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct SharedUpload {
    /// The path of the file on this machine.
    pub path: String,
    /// The number of the transfer that shares the file. The transfer has the ticket when it is done.
    pub transfer: u64,
    /// The node that `to` names. Address the message with the ticket to this id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipient: Option<HexId>,
    /// Why the recipient may not be the intended node; untrusted text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

fn upload(upload: UploadId, received: u64) -> Upload {
    Upload { upload, received, part_bytes_max: BODY_BYTES_MAX as u64 }
}

/// The path parameter that selects an upload.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Path))]
struct Numbered {
    /// The number of the upload.
    upload: UploadId,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct PartQuery {
    /// The position in the file where the part begins, in bytes.
    at: u64,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct ShareQuery {
    /// The recipient, as in `POST share`. Without a recipient, the file becomes public.
    #[cfg_attr(test, param(max_length = 256))]
    to: Option<String>,
}

/// Runs a function on the uploads. Uses a thread for blocking calls, because the function may wait for the disk.
async fn on_disk<T: Send + 'static>(
    context: &ApiContext,
    run: impl FnOnce(&Uploads) -> Result<T, UploadError> + Send + 'static,
) -> Result<T, Failure> {
    let uploads = Arc::clone(&context.uploads);
    let done = web::block(move || run(&uploads)).await;
    let done = done
        .map_err(|error| Failure::refused("cannot upload", Refused { why: error.to_string() }))?;
    done.map_err(|error| match error {
        UploadError::Gone => {
            let (status, remedy) = (StatusCode::NOT_FOUND, "choose the file again");
            Failure::new(
                status,
                Code::NotFound,
                "there is no such upload",
                error.to_string(),
                remedy,
            )
        }
        UploadError::Name(_) | UploadError::Unsupported(_) => {
            Failure::usage(error.to_string(), "give the file another name")
        }
        error => Failure::refused("cannot upload the file", Refused { why: error.to_string() }),
    })
}

async fn begin_upload(
    context: web::Data<ApiContext>,
    body: web::Json<AskUpload>,
) -> Answer<Upload> {
    let AskUpload { name, bytes } = body.into_inner();
    let begun = on_disk(&context, move |uploads| {
        uploads.tidy(Instant::now());
        uploads.begin(&name, bytes, Instant::now())
    });
    let number = begun.await?;
    let uploads = Arc::clone(&context.uploads);
    if !context.tidies.swap(true, std::sync::atomic::Ordering::Relaxed) {
        actix_web::rt::spawn(tidy(uploads, context));
    }
    answer(upload(number, 0))
}

/// Removes abandoned uploads again and again, until there are no uploads.
async fn tidy(uploads: Arc<Uploads>, context: web::Data<ApiContext>) {
    loop {
        tokio::time::sleep(TIDY_EVERY).await;
        let uploads = Arc::clone(&uploads);
        // After a failure, the next round tries again.
        if web::block(move || uploads.tidy(Instant::now())).await.is_ok_and(|left| left == 0) {
            return context.tidies.store(false, std::sync::atomic::Ordering::Relaxed);
        }
    }
}

pub(super) fn unreadable_part(error: actix_web::Error) -> Failure {
    let status = error.as_response_error().status_code();
    Failure::new(
        status,
        Code::Usage,
        "cannot read the part",
        error.to_string(),
        "send at most 1 MiB in one request",
    )
}

async fn upload_part(
    context: web::Data<ApiContext>,
    numbered: web::Path<Numbered>,
    query: web::Query<PartQuery>,
    part: Result<Bytes, actix_web::Error>,
) -> Answer<Upload> {
    let part = part.map_err(unreadable_part)?;
    let (number, at) = (numbered.upload, query.at);
    let write = move |uploads: &Uploads| uploads.write(number, at, &part, Instant::now());
    answer(upload(number, on_disk(&context, write).await?))
}

async fn share_upload(
    context: web::Data<ApiContext>,
    numbered: web::Path<Numbered>,
    query: web::Query<ShareQuery>,
) -> Result<HttpResponse, Failure> {
    let (to, warning) = recipient_if_any(&context, query.to.as_deref()).await?;
    pieces::check_replica(&context, to, false).await?;
    let number = numbered.upload;
    let path = on_disk(&context, move |uploads| uploads.finish(number)).await?;
    let shown = path_text(&path);
    let begun = context.ask(Share { path, to }).await?;
    let transfer = begun.map_err(|why| Failure::refused(&format!("cannot share {shown}"), why))?;
    let shared = SharedUpload { path: shown, transfer, recipient: to.map(HexId), warning };
    Ok(HttpResponse::Accepted().json(Shaped::new(shared)))
}

async fn cancel_upload(
    context: web::Data<ApiContext>,
    numbered: web::Path<Numbered>,
) -> Result<HttpResponse, Failure> {
    let number = numbered.upload;
    let cancel =
        move |uploads: &Uploads| uploads.cancel(number)?.then_some(()).ok_or(UploadError::Gone);
    on_disk(&context, cancel).await?;
    Ok(HttpResponse::NoContent().finish())
}
