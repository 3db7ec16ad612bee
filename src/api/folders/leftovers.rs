//! What a folder keeps beside its files: versions that lost a conflict, and the trash.

use actix_web::web;
use kith_actors::messages::LeftoversWanted;
use kith_store::folders::Leftovers;
use serde::Deserialize;

use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::absolute;
use crate::base::operation::operations;

operations! {
    /// Lists a folder's conflict copies and trash
    folder_leftovers: get "/api/v1/folders/leftovers" -> Leftovers, patient;
        [tag = "files", params(OfFolder)] 200 "the conflict copies and the trash",
        409 "there is no such folder, or it cannot be read";
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct OfFolder {
    /// The absolute path of the folder.
    folder: String,
}

async fn folder_leftovers(
    context: web::Data<ApiContext>,
    query: web::Query<OfFolder>,
) -> Answer<Leftovers> {
    let message = LeftoversWanted { root: absolute(&query.folder)? };
    let found = context.ask_patiently(message).await?;
    let why = |why| Failure::refused(&format!("cannot read {}", query.folder), why);
    answer(found.map_err(why)?)
}
