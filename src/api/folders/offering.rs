//! Syncs or backs up a directory for the first time: adds it as a folder, and offers it.

use actix_web::web;
use kith_actors::messages::LeaveFolder;
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};

use super::membership::{AskFolder, add};
use super::sharing::{FolderShared, Request, checked_nodes, grant};
use crate::base::answers::{Answer, answer, to_its_end};
use crate::base::context::ApiContext;
use crate::base::failure::{Failure, Problem};
use crate::base::local_path::expand_home;
use crate::base::operation::operations;

operations! {
    /// Adds a directory as a folder, and offers it to devices
    ///
    /// If no device gets the offer, the folder is removed again. The daemon finishes even if the client goes away.
    offer_directory: post "/api/v1/folders/offer" (AskOffer) -> DirectoryOffered, patient;
        [tag = "files"] 200 "at least one device gets the offer", 404 "there is no such node", 409 "it was refused";
}

/// Body of `POST folders/offer`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskOffer {
    /// The new folder, without a ticket. With `backup`, the devices become encrypted replicas. With `plain`, they may be
    /// encrypted replicas of other folders.
    pub folder: AskFolder,
    /// The devices, by name or id.
    pub with: Vec<String>,
    /// Whether they only receive changes.
    #[serde(default)]
    pub read_only: bool,
}

/// Response to `POST folders/offer`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DirectoryOffered {
    /// The folder, and the devices that get the offer.
    #[serde(flatten)]
    pub shared: FolderShared,
    /// Why the others do not.
    pub failed: Vec<Problem>,
}

async fn offer_directory(
    context: web::Data<ApiContext>,
    body: web::Json<AskOffer>,
) -> Answer<DirectoryOffered> {
    answer(to_its_end(async move { offer(&context, body.into_inner()).await }).await?)
}

async fn offer(context: &ApiContext, ask: AskOffer) -> Result<DirectoryOffered, Failure> {
    let AskOffer { folder, with, read_only } = ask;
    if folder.ticket.is_some() {
        return Err(Failure::usage("a folder with a ticket is not new", "leave out the ticket"));
    }
    let grant = grant(folder.backup, read_only)?;
    let nodes = checked_nodes(context, &with).await?;
    let (path, plain) = (folder.path.clone(), folder.plain);
    add(context, folder).await?;
    let request = Request { context, folder: &path, grant, plain };
    let (mut shared, mut failures) = (None::<FolderShared>, Vec::new());
    // One at a time, because a refusal for one device must not lose the recovery code of another.
    for node in nodes {
        match (request.run(&[node.to_string()]).await, &mut shared) {
            (Ok(done), Some(shared)) => shared.nodes.extend(done.nodes),
            (Ok(done), None) => shared = Some(done),
            (Err(failure), _) => failures.push(failure),
        }
    }
    match shared {
        Some(shared) => {
            let failed = failures.into_iter().map(Failure::into_problem).collect();
            Ok(DirectoryOffered { shared, failed })
        }
        None => Err(take_back(context, &path, failures.remove(0)).await?),
    }
}

/// Removes the folder again, and returns the failure for the user.
async fn take_back(context: &ApiContext, path: &str, failure: Failure) -> Result<Failure, Failure> {
    Ok(match context.ask_patiently(LeaveFolder { folder: expand_home(path)?.into() }).await? {
        Ok(_) => failure,
        Err(refused) => failure.also_trying(&format!(
            "the folder stays, because {}; {KITH} folder leave NAME removes it",
            refused.why
        )),
    })
}
