//! Routes for the options of a folder.

use actix_web::web;
use kith_actors::messages::FolderAction;
use kith_folders::switches::{SWITCHES, SwitchChanges};
use serde::{Deserialize, Serialize};

use super::control::{FolderResult, act};
use super::list::named;
use crate::base::amounts::Amount;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::operation::operations;

operations! {
    /// Lists the options of a folder that are on or off, each with its description
    folder_switches: get "/api/v1/folders/switches" -> FolderSwitches;
        [tag = "files", params(SwitchesQuery)] 200 "the options", 404 "there is no such folder";
    /// Changes the options of a folder
    set_folder: post "/api/v1/folders/set" (AskFolderOptions) -> FolderResult, patient;
        [tag = "files"] 200 "done", 409 "the request was refused";
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
struct SwitchesQuery {
    /// The folder's name or its absolute path.
    folder: String,
}

/// Response to `GET folders/switches`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderSwitches {
    /// The options.
    pub switches: Vec<FolderSwitch>,
}

/// An option that is on or off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderSwitch {
    /// Its field in `POST folders/set`.
    pub name: String,
    /// What it does while it is on.
    pub about: String,
    /// Whether it is on.
    pub on: bool,
}

/// Body of `POST folders/set`. A missing option stays as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskFolderOptions {
    /// The folder's name, its absolute path, or the absolute path of anything in it.
    pub folder: String,
    /// The size cap of the history in bytes; 0 selects the default, a tenth of the disk.
    #[serde(default)]
    pub history_max_bytes: Option<Amount>,
    /// The options that are on or off.
    #[serde(flatten)]
    pub switches: SwitchChanges,
}

async fn folder_switches(
    context: web::Data<ApiContext>,
    query: web::Query<SwitchesQuery>,
) -> Answer<FolderSwitches> {
    let folder = named(&context, "show the options of", &query.folder).await?;
    let switches = SWITCHES.iter().map(|switch| FolderSwitch {
        name: switch.name.into(),
        about: switch.about.into(),
        on: (switch.is_on)(&folder.switches),
    });
    answer(FolderSwitches { switches: switches.collect() })
}

async fn set_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskFolderOptions>,
) -> Answer<FolderResult> {
    let history_max_bytes = body.history_max_bytes.as_ref().map(Amount::limit_bytes).transpose()?;
    let action = FolderAction::Set { switches: body.switches, history_max_bytes };
    answer(act(&context, "change", &body.folder, action).await?.into())
}
