//! `backup --dry-run`.

use std::path::Path;

use kith_api::folders::Folder;
use kith_settings::load;
use kith_store::folders::{BackupPreview, Omission, PreviewRules};
use kith_text::{quantity, size};

use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::terminal_style::print;
use crate::cli::base::words::{folder_path, sentence};
use crate::cli::settings::private_paths::private_paths;

/// Maximum number of paths that each list shows.
const SHOWN: usize = 20;

/// `folder`: the one that the directory is already.
pub fn backup(
    flags: &Flags,
    dir: &Path,
    folder: Option<&Folder>,
    exclude_caches: bool,
) -> Result<(), CliError> {
    let dir = folder.map_or(dir, |folder| Path::new(&folder.path));
    let sources = flags.sources();
    let loaded = load(&sources).map_err(|problems| CliError::settings(&problems))?;
    let excluded = folder.iter().flat_map(|folder| folder.excluded.iter().chain(&folder.withheld));
    let rules = PreviewRules {
        ignores_litter: folder.is_none_or(|folder| folder.ignore_litter),
        follows_gitignore: folder.is_some_and(|folder| folder.gitignore),
        excludes_caches: exclude_caches || folder.is_some_and(|folder| folder.exclude_caches),
        excluded: excluded.cloned().collect(),
        own: private_paths(&sources, &loaded, loaded.state_dir.as_deref()),
    };
    let preview = BackupPreview::of(dir, rules).map_err(|error| {
        let what = format!("cannot read {}", dir.display());
        CliError::new(Exit::Failed, what, error.to_string(), "check its name and permissions")
    })?;
    print(&describe(&preview))
}

fn describe(preview: &BackupPreview) -> String {
    let mut text =
        format!("would back up {} ({})\n", quantity(preview.files, "file"), size(preview.bytes));
    if preview.left_out > 0 {
        let (paths, bytes) = (quantity(preview.left_out, "path"), size(preview.left_out_bytes));
        text += &format!("would leave out {paths} ({bytes}):\n");
        let sized = |one: &Omission| format!("{:>10}  ", size(one.bytes));
        text += &list(preview.left_out, &preview.largest_left_out, sized);
    }
    if preview.unreadable > 0 {
        text += &format!("would be incomplete without {}:\n", quantity(preview.unreadable, "path"));
        text += &list(preview.unreadable, &preview.first_unreadable, |_| String::new());
    }
    text
}

fn list(count: u64, first: &[Omission], start: impl Fn(&Omission) -> String) -> String {
    let line = |one: &Omission| {
        format!("  {}{}: {}\n", start(one), folder_path(&one.path), sentence(&one.why))
    };
    let mut text = String::from_iter(first.iter().take(SHOWN).map(line));
    if let Some(more @ 1..) = count.checked_sub(SHOWN as u64) {
        text += &format!("  and {more} more\n");
    }
    text
}
