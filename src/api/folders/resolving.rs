//! Resolves many conflicts in the same way.

use std::collections::BTreeSet;

use actix_web::web;
use kith_actors::messages::ConflictsWanted;
use kith_store::folders::LostVersion;
use serde::{Deserialize, Serialize};

use super::conflicts::{AskResolve, Keep, Resolved, resolve};
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::bodies::PATHS_BODY_BYTES_MAX;
use crate::base::context::ApiContext;
use crate::base::failure::{Failure, Problem};
use crate::base::local_path::absolute;
use crate::base::operation::operations;

operations! {
    /// Resolves several conflicts, or all below some directories
    ///
    /// A conflict that cannot be resolved stays as it is, and stops no other. The daemon finishes
    /// even if the client goes away.
    resolve_all: post "/api/v1/folders/resolve-all" (AskResolveAll) -> ResolvedAll, uninterrupted, body_max(PATHS_BODY_BYTES_MAX);
        [tag = "files"] 200 "the result for each conflict";
}

/// Body of `POST folders/resolve-all`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskResolveAll {
    /// Absolute paths of directories, or as in `POST folders/resolve`.
    pub paths: Vec<String>,
    /// What stays. `copy` is refused for a file in a directory that has several copies.
    pub keep: Keep,
}

/// Response to `POST folders/resolve-all`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ResolvedAll {
    /// The conflicts that are resolved.
    pub resolved: Vec<Resolved>,
    /// Why the others are not.
    pub failed: Vec<Problem>,
}

async fn resolve_all(
    context: web::Data<ApiContext>,
    body: web::Json<AskResolveAll>,
) -> Answer<ResolvedAll> {
    let mut run = Run { context: &context, keep: body.keep, done: ResolvedAll::default() };
    for path in &body.paths {
        if let Err(failure) = run.at_or_below(path).await {
            run.done.failed.push(failure.into_problem());
        }
    }
    answer(run.done)
}

struct Run<'a> {
    context: &'a ApiContext,
    keep: Keep,
    done: ResolvedAll,
}

impl Run<'_> {
    async fn at_or_below(&mut self, path: &str) -> Result<(), Failure> {
        let directory = absolute(path)?;
        let looked_at = directory.clone();
        // A file that is missing may still have a conflict copy.
        if !on_disk(move || looked_at.metadata()).await.is_ok_and(|meta| meta.is_dir()) {
            self.one(path.to_owned()).await;
            return Ok(());
        }
        let listed = self.context.ask_patiently(ConflictsWanted { directory }).await?;
        let listed = listed.map_err(|why| Failure::refused(&format!("cannot read {path}"), why))?;
        for path in BTreeSet::from_iter(listed.into_iter().map(|one| self.name_of(one))) {
            self.one(path).await;
        }
        Ok(())
    }

    /// Naming the file itself refuses one with several copies, of which the last would win.
    fn name_of(&self, LostVersion { lost, stayed }: LostVersion) -> String {
        stayed.filter(|_| self.keep == Keep::Copy).unwrap_or(lost).path
    }

    async fn one(&mut self, path: String) {
        let ask = AskResolve { path, keep: self.keep, if_unchanged: None };
        match resolve(self.context, &ask).await {
            Ok(resolved) => self.done.resolved.push(resolved),
            Err(failure) => self.done.failed.push(failure.into_problem()),
        }
    }
}
