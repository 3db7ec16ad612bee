//! The route that compares two versions of a text file, from this device or from members.

use actix_web::web;
use kith_actors::messages::Refused;
use kith_store::folders::{NotText, as_text};
use serde::{Deserialize, Serialize};

use super::content::{find, named_content};
use super::merge::difference;
use super::reader::Reader;
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::absolute;
use crate::base::operation::operations;

operations! {
    /// Compares two versions of a text file
    folder_comparison: get "/api/v1/folders/comparison" -> Comparison, patient;
        [tag = "files", params(ComparisonQuery)] 200 "their difference",
        409 "a version cannot be read now";
}

/// Response to `GET folders/comparison`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Comparison {
    /// The hunks of a unified diff; empty if the versions are equal, and none if they cannot be
    /// compared. Untrusted text until it is escaped.
    pub diff: Option<String>,
    /// Why they cannot be compared, if they cannot.
    pub not_text: Option<String>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct ComparisonQuery {
    /// The absolute path of the file. It need not exist on this device.
    path: String,
    /// The `content` of the older version, from `GET folders/versions` or `GET folders/listing`.
    from: String,
    /// That of the newer version.
    to: String,
}

async fn folder_comparison(
    context: web::Data<ApiContext>,
    query: web::Query<ComparisonQuery>,
) -> Answer<Comparison> {
    let what = format!("cannot compare {}", query.path);
    let from = text(&context, &query.path, &query.from, &what).await?;
    let to = text(&context, &query.path, &query.to, &what).await?;
    let diff = on_disk(move || Ok(from.and_then(|from| Ok(difference(&from, &to?))))).await;
    let diff = diff.map_err(|error| Failure::refused(&what, Refused { why: error.to_string() }))?;
    answer(Comparison { not_text: diff.as_ref().err().map(ToString::to_string), diff: diff.ok() })
}

async fn text(
    context: &web::Data<ApiContext>,
    path: &str,
    content: &str,
    what: &str,
) -> Result<Result<String, NotText>, Failure> {
    let content = named_content(content)?;
    let file = find(context, absolute(path)?, what).await?;
    if let Err(why) = NotText::check_size(content.bytes) {
        return Ok(Err(why));
    }
    let mut reader = Reader::new(context.clone(), file, content, 0..content.bytes, what.to_owned());
    let mut bytes = Vec::new();
    while let Some(more) = reader.next().await? {
        bytes.extend_from_slice(&more);
    }
    Ok(as_text(bytes))
}
