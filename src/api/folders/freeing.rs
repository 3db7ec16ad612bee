//! The route that frees paths, and its report.

use std::sync::Arc;

use actix_web::web;
use kith_actors::messages::{FolderAction, FoundPath, FreePath};
use kith_folders::browsing::FreeScope;
use kith_folders::index::FolderPath;
use kith_text::{first_few, quantity, size};
use serde::{Deserialize, Serialize};

use super::control::act;
use super::list::labelled;
use super::listing::{UnaskedMember, unasked};
use super::matching::in_one_folder;
use super::shapes::FolderMember;
use crate::base::answers::{Answer, answer};
use crate::base::bodies::PATHS_BODY_BYTES_MAX;
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;

/// Maximum number of kept files that the consequences name.
const KEPT_NAMED: usize = 10;

operations! {
    /// Returns paths, or a whole folder, to on demand
    ///
    /// It removes the local files that another member then finds on its disk. All others
    /// stay synced.
    free_paths: post "/api/v1/folders/free" (AskFree) -> Freed, uninterrupted, body_max(PATHS_BODY_BYTES_MAX);
        [tag = "files"] 200 "what was removed, and what stays", 409 "the request was refused";
}

/// Body of `POST folders/free`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskFree {
    /// Absolute paths in one folder.
    pub paths: Vec<String>,
}

/// The local files that were removed, and those that stay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Freed {
    /// Number of removed files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// The members that have confirmed any of them.
    pub holders: Vec<FolderMember>,
    /// The members that alone have confirmed some of them. Encrypted replicas are not asked.
    pub single: Vec<SingleCopy>,
    /// Number of files that stay.
    pub kept_files: u64,
    /// Their size.
    pub kept_bytes: u64,
    /// How many of them are ignored or excluded.
    pub left_out_files: u64,
    /// The first 100 files that stay.
    pub kept: Vec<KeptFile>,
    /// The members that could not be asked.
    pub unasked: Vec<UnaskedMember>,
    /// Why not all files were looked at, if they were not.
    #[cfg_attr(test, schema(required))]
    pub stopped: Option<String>,
    /// What was freed and what stays, in words. Untrusted text until it is escaped.
    pub consequences: Vec<String>,
}

impl Freed {
    fn explained(self) -> Freed {
        let holders = Vec::from_iter(self.holders.iter().map(|one| one.label.clone()));
        let mut lines = vec![match self.files {
            0 => "freed nothing".to_owned(),
            files => {
                let (bytes, files) = (size(self.bytes), quantity(files, "file"));
                format!("freed {bytes} in {files}, confirmed by {}", first_few(&holders))
            }
        }];
        lines.extend(self.single.iter().map(|one| {
            let files = quantity(one.files, "file");
            format!("warning: only one confirmed copy remains of {files}, on {}", one.member.label)
        }));
        let kept = self.kept.iter().take(KEPT_NAMED);
        lines.extend(kept.map(|file| format!("kept {}: {}", file.path, file.why)));
        if self.kept_files > KEPT_NAMED as u64 {
            let files = quantity(self.kept_files, "file");
            lines.push(format!("kept {} in {files} altogether", size(self.kept_bytes)));
        }
        lines.extend(self.unasked.iter().map(|UnaskedMember { member, why }| {
            format!("{} {why}, so its copies do not count", member.label)
        }));
        Freed { consequences: lines, ..self }
    }
}

/// Files of which one member has the only confirmed copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct SingleCopy {
    /// The member.
    #[serde(flatten)]
    pub member: FolderMember,
    /// Their number.
    pub files: u64,
}

/// A local file that was not removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct KeptFile {
    /// Its path in the folder.
    pub path: String,
    /// The reason.
    pub why: String,
}

async fn free_paths(context: web::Data<ApiContext>, body: web::Json<AskFree>) -> Answer<Freed> {
    let (found, paths) =
        in_one_folder(&context, &body.paths, |path| format!("cannot free {path}")).await?;
    act(&context, "free", &body.paths[0], FolderAction::Rescan { verify: false }).await?;
    answer(free(&context, &found, &paths, true).await?)
}

/// Removes local files, as far as members hold them. `on_demand`: as in [`FreeScope`].
pub(super) async fn free(
    context: &ApiContext,
    found: &FoundPath,
    paths: &[FolderPath],
    on_demand: bool,
) -> Result<Freed, Failure> {
    let what = format!(
        "cannot free {} in {}",
        if on_demand { "files" } else { "the excluded files" },
        found.name
    );
    let scope =
        FreeScope { paths: Arc::new(paths.iter().map(ToString::to_string).collect()), on_demand };
    let report = context.ask_patiently(FreePath(found.folder, scope));
    let report = report.await?.map_err(|why| Failure::refused(&what, why))?;
    let view = context.view();
    let single = report.single.into_iter();
    let kept = report.kept.first.into_iter();
    let freed = Freed {
        files: report.files,
        bytes: report.bytes,
        holders: report.holders.into_iter().map(|id| labelled(id, &view)).collect(),
        single: single
            .map(|(id, files)| SingleCopy { member: labelled(id, &view), files })
            .collect(),
        kept_files: report.kept.files,
        kept_bytes: report.kept.bytes,
        left_out_files: report.kept.left_out,
        kept: kept
            .map(|(path, why)| KeptFile { path: path.to_string(), why: why.to_string() })
            .collect(),
        unasked: unasked(&report.silent, &view),
        stopped: report.stopped,
        consequences: Vec::new(),
    };
    Ok(freed.explained())
}
