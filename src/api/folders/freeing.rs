//! What `POST folders/exclude` does and reports with `free`.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::FolderMember;
use super::list::labelled;
use super::listing::{UnaskedMember, unasked};
use crate::actors::messages::FreePath;
use crate::api::common::answers::ask_patiently;
use crate::api::common::context::ApiContext;
use crate::api::common::failure::Failure;

/// The local files that an exclusion has removed, and those that stay.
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
    /// The first 100 of them.
    pub kept: Vec<KeptFile>,
    /// The members that could not be asked.
    pub unasked: Vec<UnaskedMember>,
    /// Why not all files were looked at, if they were not.
    #[cfg_attr(test, schema(required))]
    pub stopped: Option<String>,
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

/// Removes the local files of an excluded path, as far as members hold them.
pub(super) async fn free(context: &ApiContext, path: PathBuf) -> Result<Freed, Failure> {
    let what = format!("{} is excluded, but cannot be freed", path.display());
    let report = ask_patiently(context, "folders", &context.services.free_path, FreePath(path));
    let report = report.await?.map_err(|why| Failure::refused(&what, why))?;
    let view = context.view();
    let single = report.single.into_iter();
    let kept = report.kept.first.into_iter();
    Ok(Freed {
        files: report.files,
        bytes: report.bytes,
        holders: report.holders.into_iter().map(|id| labelled(id, &view)).collect(),
        single: single
            .map(|(id, files)| SingleCopy { member: labelled(id, &view), files })
            .collect(),
        kept_files: report.kept.files,
        kept_bytes: report.kept.bytes,
        kept: kept
            .map(|(path, why)| KeptFile { path: path.to_string(), why: why.to_string() })
            .collect(),
        unasked: unasked(&report.silent, &view),
        stopped: report.stopped,
    })
}
