//! The routes of the editor for `.kithignore`.

use actix_web::web;
use kith_actors::messages::Refused;
use kith_store::folders::RulesFile;
use serde::{Deserialize, Serialize};

use super::files::root_of;
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;

operations! {
    /// Reads the `.kithignore` at the top of a folder
    ignore_rules: get "/api/v1/folders/ignore" -> IgnoreRules, patient;
        [tag = "files", params(IgnoreQuery)] 200 "its text", 404 "no such folder", 409 "it cannot be read or edited here";
    /// Replaces the `.kithignore` at the top of a folder
    ///
    /// Files that it no longer ignores are synced.
    save_ignore_rules: post "/api/v1/folders/ignore" (AskIgnoreRules) -> IgnoreRules, patient;
        [tag = "files"] 200 "it is saved", 404 "no such folder", 409 "it has changed meanwhile, or cannot be written";
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
struct IgnoreQuery {
    /// The folder's name or path.
    folder: String,
}

/// Response to `GET` and `POST folders/ignore`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct IgnoreRules {
    /// Empty if there is no such file.
    pub text: String,
    /// The value for `if_unchanged`.
    pub state: String,
}

/// Body of `POST folders/ignore`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskIgnoreRules {
    /// The folder's name or path.
    pub folder: String,
    /// The new rules.
    pub text: String,
    /// The `state` of the text that was edited.
    pub if_unchanged: String,
}

fn rules(what: &str, text: std::io::Result<String>) -> Answer<IgnoreRules> {
    let text = text.map_err(|error| Failure::refused(what, Refused { why: error.to_string() }))?;
    answer(IgnoreRules { state: RulesFile::state(&text), text })
}

async fn ignore_rules(
    context: web::Data<ApiContext>,
    query: web::Query<IgnoreQuery>,
) -> Answer<IgnoreRules> {
    let root = root_of(&context, &query.folder).await?;
    rules("cannot edit .kithignore", on_disk(move || RulesFile::open(&root)?.read()).await)
}

async fn save_ignore_rules(
    context: web::Data<ApiContext>,
    body: web::Json<AskIgnoreRules>,
) -> Answer<IgnoreRules> {
    let AskIgnoreRules { folder, text, if_unchanged } = body.into_inner();
    let root = root_of(&context, &folder).await?;
    let save = move || RulesFile::open(&root)?.replace(&if_unchanged, &text).map(|()| text);
    rules("cannot save .kithignore", on_disk(save).await)
}
