//! The route that tells what syncing a directory, or backing it up, would send.

use std::path::Path;

use actix_web::web;
use kith_actors::messages::PreviewWanted;
use kith_folders::filter::GIT_RULES_FILE;
use kith_folders::switches::Switches;
use kith_store::folders::{Omission, Preview};
use kith_text::{quantity, size};
use serde::{Deserialize, Serialize};

use super::consequences::readable_path;
use super::list::current;
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::absolute;
use crate::base::operation::operations;

/// Maximum number of paths that each list shows.
const SHOWN: usize = 20;
const SENDS_IGNORED: &str =
    "would also send what .gitignore names, unless the option gitignore is on";

operations! {
    /// Tells what syncing a directory, or backing it up, would send and leave out
    ///
    /// It reads the directory, and changes nothing. If that is a folder, its options apply.
    preview_directory: post "/api/v1/folders/preview" (AskPreview) -> DirectoryPreview, patient;
        [tag = "files"] 200 "the consequences", 409 "it cannot be read";
}

/// Body of `POST folders/preview`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskPreview {
    /// The absolute path of the directory.
    pub path: String,
    /// Whether it would be backed up, and not synced.
    #[serde(default)]
    pub backup: bool,
    /// Whether `.gitignore` files would apply, too.
    #[serde(default)]
    pub gitignore: bool,
    /// Whether `~/.cache` and the directories with a `CACHEDIR.TAG` would be left out.
    #[serde(default)]
    pub exclude_caches: bool,
}

/// Response to `POST folders/preview`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DirectoryPreview {
    /// Number of the files and links that would be sent.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// That in words, and what would stay here. Untrusted text until it is escaped.
    pub consequences: Vec<String>,
}

async fn preview_directory(
    context: web::Data<ApiContext>,
    body: web::Json<AskPreview>,
) -> Answer<DirectoryPreview> {
    let directory = absolute(&body.path)?;
    let all = current(&context).await?;
    let folder = all.iter().find(|folder| Path::new(&folder.path) == directory);
    let of_new = Switches { ignore_litter: true, ..Switches::default() };
    let mut switches = folder.map_or(of_new, |folder| folder.switches);
    switches.gitignore |= body.gitignore;
    switches.exclude_caches |= body.exclude_caches;
    let excluded = folder.iter().flat_map(|folder| folder.excluded.iter().chain(&folder.withheld));
    let git_rules = directory.join(GIT_RULES_FILE);
    let message = PreviewWanted { directory, switches, excluded: excluded.cloned().collect() };
    let preview = context.ask_patiently(message).await?.map_err(|why| {
        Failure::refused(&format!("cannot read {}", body.path), why)
            .trying("check its name and permissions")
    })?;
    let mut consequences = describe(&preview, if body.backup { "back up" } else { "send" });
    if !body.backup && !switches.gitignore && on_disk(move || git_rules.metadata()).await.is_ok() {
        consequences.push(SENDS_IGNORED.into());
    }
    answer(DirectoryPreview { files: preview.files, bytes: preview.bytes, consequences })
}

fn describe(preview: &Preview, verb: &str) -> Vec<String> {
    let (files, bytes) = (quantity(preview.files, "file"), size(preview.bytes));
    let mut lines = vec![format!("would {verb} {files} ({bytes})")];
    if preview.left_out > 0 {
        let (paths, bytes) = (quantity(preview.left_out, "path"), size(preview.left_out_bytes));
        lines.push(format!("would leave out {paths} ({bytes}):"));
        let sized = |one: &Omission| format!("{:>10}  ", size(one.bytes));
        lines.extend(list(preview.left_out, &preview.largest_left_out, sized));
    }
    if preview.unreadable > 0 {
        lines
            .push(format!("would be incomplete without {}:", quantity(preview.unreadable, "path")));
        lines.extend(list(preview.unreadable, &preview.first_unreadable, |_| String::new()));
    }
    lines
}

fn list(count: u64, first: &[Omission], start: impl Fn(&Omission) -> String) -> Vec<String> {
    let line =
        |one: &Omission| format!("  {}{}: {}", start(one), readable_path(&one.path), one.why);
    let more = count.checked_sub(SHOWN as u64).filter(|more| *more > 0);
    first
        .iter()
        .take(SHOWN)
        .map(line)
        .chain(more.map(|more| format!("  and {more} more")))
        .collect()
}
