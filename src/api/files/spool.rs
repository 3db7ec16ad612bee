//! Stores what is sent from a pipe or a browser, so that it can be shared like a file.

use actix_web::web;
use bytes::Bytes;
use kith_actors::messages::Refused;
use kith_store::paths::path_text;
use kith_store::pieces::Spool;
use serde::{Deserialize, Serialize};

use super::uploads;
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;

operations! {
    /// Appends to a temporary file of unknown length
    ///
    /// An empty part ends the file, and `POST send` sends it. It is removed after its recipients
    /// have received it, or after a day if it is not ended.
    spool_part: put "/api/v1/spool" -> Spooled, patient;
        [tag = "files", params(SpoolQuery),
         request_body(content = Vec<u8>, content_type = "application/octet-stream", description = "at most 1 MiB")]
        200 "the part was written", 409 "a wrong name or position, or a disk error";
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
struct SpoolQuery {
    /// A random number that is the same for all parts of a file.
    number: u64,
    /// The name of the file, without a directory.
    name: String,
    /// Bytes of the earlier parts.
    at: u64,
}

/// Response to `PUT spool`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Spooled {
    /// The path of the file, which changes at its end.
    pub path: String,
}

async fn spool_part(
    context: web::Data<ApiContext>,
    query: web::Query<SpoolQuery>,
    part: Result<Bytes, actix_web::Error>,
) -> Answer<Spooled> {
    let part = part.map_err(uploads::unreadable_part)?;
    let SpoolQuery { number, name, at } = query.into_inner();
    let what = format!("cannot store {name} in the state directory");
    let refusal = |why: String| Failure::refused(&what, Refused { why });
    let spool = context
        .facts
        .state_dir
        .as_deref()
        .map(Spool::of)
        .ok_or_else(|| refusal("this daemon has none".into()))?;
    let path = on_disk(move || spool.append(number, &name, at, &part)).await;
    answer(Spooled { path: path_text(&path.map_err(|error| refusal(error.to_string()))?) })
}
