//! Restores several paths in one operation.

use actix_web::web;
use serde::{Deserialize, Serialize};

use super::history::{AskRestore, RestoreFailure, Restored, restore};
use crate::base::answers::{Answer, answer};
use crate::base::bodies::PATHS_BODY_BYTES_MAX;
use crate::base::context::ApiContext;
use crate::base::operation::operations;
use crate::base::times::PastTime;

/// The limits of the lists in [`Restored`].
const FILES_MAX: usize = 1_000;
const FAILURES_MAX: usize = 100;

operations! {
    /// Restores several files or directories
    ///
    /// Each is restored as by `POST folders/restore`, and one that is refused stops no other. The
    /// daemon finishes even if the client goes away.
    restore_all: post "/api/v1/folders/restore-all" (AskRestoreAll) -> Restored, uninterrupted, body_max(PATHS_BODY_BYTES_MAX);
        [tag = "files"] 200 "the sum of what was restored, and what failed";
}

/// Body of `POST folders/restore-all`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskRestoreAll {
    /// Absolute paths, which need not exist.
    pub paths: Vec<String>,
    /// Restore the state at this time.
    #[serde(default)]
    pub at_ms: Option<PastTime>,
    /// Whether to report the plan without changing anything.
    #[serde(default)]
    pub dry_run: bool,
}

async fn restore_all(
    context: web::Data<ApiContext>,
    body: web::Json<AskRestoreAll>,
) -> Answer<Restored> {
    let AskRestoreAll { paths, at_ms, dry_run } = body.into_inner();
    // A relative time must mean the same moment for all paths.
    let at_ms = at_ms.as_ref().map(PastTime::unix_ms).transpose()?;
    let mut sum = Restored::default();
    for path in paths {
        let ask = AskRestore { path, at_ms: at_ms.map(Into::into), dry_run, ..Default::default() };
        sum.add(restore(&context, &ask).await.unwrap_or_else(|failure| {
            let failure = RestoreFailure { path: ask.path, why: failure.into_problem().why };
            Restored { failed: 1, failures: vec![failure], ..Restored::default() }
        }));
    }
    answer(sum)
}

impl Restored {
    /// Adds the result for a later path.
    fn add(&mut self, later: Restored) {
        self.replaced_ms = self.replaced_ms.max(later.replaced_ms);
        self.restored += later.restored;
        self.bytes += later.bytes;
        self.replaced += later.replaced;
        self.unchanged += later.unchanged;
        self.approximate += later.approximate;
        self.failed += later.failed;
        self.attributes_changed += later.attributes_changed;
        self.attributes_lacking += later.attributes_lacking;
        // At the time of the first replacement, all later paths were still as before.
        self.undo_ms = self.undo_ms.or(later.undo_ms);
        self.advice = self.advice.take().or(later.advice);
        append(&mut self.files, later.files, FILES_MAX);
        append(&mut self.failures, later.failures, FAILURES_MAX);
        append(&mut self.attribute_lacks, later.attribute_lacks, FAILURES_MAX);
        unite(&mut self.unasked, later.unasked);
        unite(&mut self.undated, later.undated);
        unite(&mut self.consequences, later.consequences);
    }
}

fn append<T>(list: &mut Vec<T>, more: Vec<T>, most: usize) {
    list.extend(more.into_iter().take(most.saturating_sub(list.len())));
}

fn unite<T: PartialEq>(list: &mut Vec<T>, mut more: Vec<T>) {
    more.retain(|one| !list.contains(one));
    append(list, more, FAILURES_MAX);
}
