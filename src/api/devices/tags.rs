//! The routes of this node's tags, and the filter that other routes take.

use std::collections::BTreeMap;

use actix_web::web;
use kith_actors::messages::ChangeTags;
use kith_mesh::tags::{BadTag, BadTagName, Keyword, TagFilter, Tags};
use serde::{Deserialize, Serialize};

use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;

operations! {
    /// Returns this node's tags
    own_tags: get "/api/v1/tags" -> OwnTags;
        [tag = "see"] 200 "the tags";
    /// Changes this node's tags permanently
    ///
    /// The result is saved as the setting `tags`, as by `POST settings`.
    change_tags: post "/api/v1/tags" (AskTags) -> OwnTags;
        [tag = "steer"] 200 "the new tags", 409 "the request was refused";
}

/// This node's tags.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct OwnTags {
    /// The values by key.
    pub tags: BTreeMap<String, String>,
}

/// Body of `POST tags`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct AskTags {
    /// Tags to add or replace, as `key=value`.
    pub set: Vec<String>,
    /// Keys to remove.
    pub remove: Vec<String>,
    /// Whether to first return to the tags of the settings files.
    pub reset: bool,
}

async fn own_tags(context: web::Data<ApiContext>) -> Answer<OwnTags> {
    apply(&context, ChangeTags::default()).await
}

async fn change_tags(context: web::Data<ApiContext>, body: web::Json<AskTags>) -> Answer<OwnTags> {
    let set = Tags::parse(&body.set).map_err(bad_tag)?;
    let remove = body.remove.iter().map(|key| keyword("key", key)).collect::<Result<_, _>>()?;
    apply(&context, ChangeTags { set, remove, reset: body.reset }).await
}

async fn apply(context: &ApiContext, change: ChangeTags) -> Answer<OwnTags> {
    let tags = context.ask(change).await?;
    let tags = tags.map_err(|why| Failure::refused("cannot change the setting tags", why))?;
    answer(OwnTags { tags: tags.into_map() })
}

/// Parses the conditions of a filter. Each text may have several, with commas between them.
pub(super) fn filter(texts: &[String]) -> Result<TagFilter, Failure> {
    TagFilter::parse(texts.iter().flat_map(|text| text.split(','))).map_err(|error| {
        Failure::usage(error.to_string(), "write KEY=VALUE, or KEY alone for any value")
    })
}

/// Parses a key, a topic or the name of a query; `what` says which.
pub(super) fn keyword(what: &str, text: &str) -> Result<Keyword, Failure> {
    text.parse().map_err(|error: BadTagName| Failure::usage(format!("invalid {what}: {error}"), ""))
}

fn bad_tag(error: BadTag) -> Failure {
    Failure::usage(error.to_string(), "use tags such as role=web")
}
