//! Syncs or backs up a directory for the first time: adds it as a folder, and offers it.

use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;

use actix_web::web;
use kith_actors::messages::{LeaveFolder, Refused};
use kith_folders::filter::OWN_DIRECTORY;
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};

use super::list::{described, shown};
use super::membership::{AskFolder, add};
use super::sharing::{FolderShared, Request, checked_nodes, grant};
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::{Failure, Problem};
use crate::base::local_path::absolute;
use crate::base::operation::operations;

operations! {
    /// Adds a directory as a folder, and offers it to devices
    ///
    /// If no device gets the offer, the folder is removed again. The daemon finishes even if the
    /// client goes away.
    offer_directory: post "/api/v1/folders/offer" (AskOfferDirectory) -> DirectoryOffered, uninterrupted;
        [tag = "files"] 200 "at least one device gets the offer", 404 "there is no such node", 409 "it was refused";
}

/// Body of `POST folders/offer`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskOfferDirectory {
    /// The new folder, without a ticket. Its directory must exist. With `backup`, the devices
    /// become encrypted replicas. With `plain`, they may be encrypted replicas of other folders.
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
    body: web::Json<AskOfferDirectory>,
) -> Answer<DirectoryOffered> {
    answer(offer(&context, body.into_inner()).await?)
}

async fn offer(context: &ApiContext, ask: AskOfferDirectory) -> Result<DirectoryOffered, Failure> {
    let AskOfferDirectory { folder, with, read_only } = ask;
    if folder.ticket.is_some() {
        return Err(Failure::usage("a folder with a ticket is not new", "leave out the ticket"));
    }
    let grant = grant(folder.backup, read_only)?;
    let nodes = checked_nodes(context, &with).await?;
    let plain = folder.plain;
    let added = NewFolder::add(context, folder).await?;
    let request = Request { context, folder: &added.key, grant, plain };
    let (mut shared, mut failures) = (None::<FolderShared>, Vec::new());
    // One at a time, because a refusal for one device must not lose the recovery code of another.
    for node in nodes {
        match (request.run_for(vec![node]).await, &mut shared) {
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
        None => Err(added.take_back(context, failures.remove(0)).await),
    }
}

/// A folder that this request has added.
struct NewFolder {
    /// What names it in requests. The path that the client has sent could also name a folder around
    /// it.
    key: String,
    /// kith's own directory in it, unless that was there before.
    own_directory: Option<PathBuf>,
}

impl NewFolder {
    async fn add(context: &ApiContext, ask: AskFolder) -> Result<NewFolder, Failure> {
        let root = absolute(&ask.path)?;
        if shown(context).await?.iter().any(|known| known.path == root) {
            let why = "it is a folder already".into();
            let failure = Failure::refused(&format!("cannot add {}", ask.path), Refused { why });
            return Err(failure.trying("offer it with POST folders/share"));
        }
        let own = root.join(OWN_DIRECTORY);
        // If that cannot be told, nothing is deleted.
        let own_directory =
            on_disk(move || Ok((!fs::exists(&own)?).then_some(own))).await.unwrap_or(None);
        let ticket = add(context, AskFolder { create: Some(false), ..ask }).await?;
        let added =
            shown(context).await?.into_iter().find(|known| known.row.folder == ticket.key.id());
        let added = described(added.ok_or_else(Failure::stopping)?, &context.view());
        Ok(NewFolder { key: added.key().to_owned(), own_directory })
    }

    /// Removes it again, and returns the failure for the user.
    async fn take_back(self, context: &ApiContext, failure: Failure) -> Failure {
        if !matches!(context.ask_patiently(LeaveFolder { folder: self.key }).await, Ok(Ok(_))) {
            return failure
                .also_trying(&format!("the folder stays; {KITH} folder leave NAME removes it"));
        }
        let Some(own) = self.own_directory else { return failure };
        match on_disk(move || fs::remove_dir_all(own)).await {
            // A read-only directory gets none.
            Err(error) if error.kind() != ErrorKind::NotFound => {
                failure.also_trying(&format!("its directory {OWN_DIRECTORY} stays: {error}"))
            }
            _ => failure,
        }
    }
}
