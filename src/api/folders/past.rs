//! The route that lists a directory as it was at a time, or its deleted files.

use actix_web::web;
use kith_actors::messages::PastWanted;
use kith_folders::browsing::listing::{Item, Order};
use kith_folders::restore::{EXPIRED, Past, PastQuery};
use kith_store::local_files::page::LocalItemKind;
use kith_store::unix_ms;
use kith_text::quantity;
use serde::{Deserialize, Serialize};

use super::content::{content_id, media_type};
use super::history::Labels;
use super::listing::kind_of;
use super::restoring::doubts;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::absolute;
use crate::base::operation::operations;

operations! {
    /// Lists a directory as it was at a time, or its deleted files
    ///
    /// It reads the histories of this device, its members and its backups. `POST folders/restore`
    /// with the same time brings back what is listed.
    folder_past: get "/api/v1/folders/past" -> PastListing, patient;
        [tag = "files", params(AskPast)] 200 "the entries", 409 "the request was refused";
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct AskPast {
    /// The absolute path of a folder, or of a directory in one. It need not exist.
    path: String,
    /// The time, Unix milliseconds. Without it, the deleted files are listed.
    at_ms: Option<u64>,
    /// Lists the entries at any depth that this finds, as in `GET folders/listing`.
    search: Option<String>,
    /// The order of files; by name unless it is given.
    #[cfg_attr(test, param(inline))]
    sort: Option<Order>,
}

/// Response to `GET folders/past`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PastListing {
    /// The first 100,000 entries: directories by name, then files.
    pub entries: Vec<PastEntry>,
    /// Number of files, with those below the directories.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// Why the list may be incomplete or inexact. Untrusted text until it is escaped.
    pub doubts: Vec<String>,
}

/// A file, directory or symbolic link of the past.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PastEntry {
    /// Its path relative to the folder.
    pub relative: String,
    /// Its type.
    pub kind: LocalItemKind,
    /// The size of a file, or of all below a directory.
    pub bytes: u64,
    /// Number of files at or below it.
    pub files: u64,
    /// The latest date of those files, or of their deletion, Unix milliseconds; 0 if there is none.
    pub modified_ms: i64,
    /// The version of a file, for `GET folders/content`.
    #[cfg_attr(test, schema(required))]
    pub content: Option<String>,
    /// The media type of a file that a browser may show inline; null for all others.
    #[cfg_attr(test, schema(required))]
    pub media_type: Option<String>,
    /// Whether an older version stands in for it, or for a file below it, because no history
    /// within reach has the exact one.
    pub approximate: bool,
}

impl PastEntry {
    fn of(item: &Item, past: &Past) -> PastEntry {
        let content = item.content();
        PastEntry {
            kind: kind_of(item.shape),
            bytes: item.extent.bytes,
            files: item.extent.files,
            modified_ms: item.extent.modified_ns.div_euclid(1_000_000),
            content: content.map(content_id),
            media_type: content.and(media_type(&item.path)).map(str::to_owned),
            approximate: past.is_approximate(&item.path),
            relative: item.path.to_string(),
        }
    }
}

async fn folder_past(
    context: web::Data<ApiContext>,
    query: web::Query<AskPast>,
) -> Answer<PastListing> {
    let AskPast { path, at_ms, search, sort } = query.into_inner();
    let query = PastQuery {
        // The clock of a browser on another device may be ahead.
        at_ms: at_ms.map(|at_ms| at_ms.min(unix_ms())),
        search: search.unwrap_or_default(),
        order: sort.unwrap_or_default(),
    };
    let labels = Labels::of(&context).await?;
    let past = context.ask_patiently(PastWanted { path: absolute(&path)?, query }).await?;
    let past = past.map_err(|why| Failure::refused(&format!("cannot list {path}"), why))?;
    let (unasked, undated) = (labels.all(past.unasked.clone()), labels.all(past.undated.clone()));
    let mut all = doubts(at_ms.is_some(), past.approximate.len() as u64, &unasked, &undated);
    all.extend(gaps(&past));
    answer(PastListing {
        files: past.total.files,
        bytes: past.total.bytes,
        doubts: all,
        entries: past.items.iter().map(|item| PastEntry::of(item, &past)).collect(),
    })
}

/// What the list lacks.
fn gaps(past: &Past) -> impl Iterator<Item = String> {
    let unavailable = quantity(past.unavailable, "further file");
    [
        (past.unavailable > 0).then(|| format!("no device within reach has {unavailable}")),
        past.is_expired.then(|| EXPIRED.into()),
        past.more.then(|| "there are more entries; use the search".into()),
    ]
    .into_iter()
    .flatten()
}
