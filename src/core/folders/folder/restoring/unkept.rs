//! What a restore cannot do, because this device keeps only a part of the folder.

use kith_base::text::first_few;
use kith_base::text::program::KITH;

use crate::filter::Selection;
use crate::folder::{FolderView, Turn};
use crate::history::{Fate, ListedRecord};
use crate::index::above;
use crate::restore::{FolderRefusal, RestoreOptions, Select};

pub(super) fn keeps_whole(folder: &FolderView, path: &str) -> bool {
    let is_file = folder.index.get(path).is_some() && !folder.index.has_below(path);
    is_file || folder.selection().is_none_or(|all| all.keeps_whole(path))
}

/// Whether a restore may need a version. `ahead_ms`: how far the clock of its history is ahead.
pub(super) fn may_concern(
    options: &RestoreOptions,
    ListedRecord { path, record, .. }: &ListedRecord,
    ahead_ms: i64,
    folder: &FolderView,
) -> bool {
    match options.select {
        // A copy has always left out the excluded files that are unchanged.
        Select::At(_) if !record.fate.is_end() => {
            options.to.is_some() && folder.selection().is_some_and(|all| all.defers(path))
        }
        Select::At(at_ms) => record.until_ms > at_ms.saturating_add_signed(ahead_ms),
        Select::Previous | Select::Number(_) | Select::Id(_) => record.fate == Fate::Deleted,
        // A restore replaces only files that are kept.
        Select::Undo(_) => false,
        // A record does not say who has deleted the file.
        Select::BeforeRemoval => folder.removals.nodes().iter().any(|one| {
            one.is_named(&record.by) && record.since_ms >= one.removal.at_ms
                || record.fate.left_nothing() && record.until_ms >= one.removal.at_ms
        }),
    }
}

/// The largest directory around a path of which nothing is included.
pub(super) fn topmost_unkept<'a>(selection: &Selection, path: &'a str) -> &'a str {
    let rule = selection.rule(path).0;
    above(path)
        .rfind(|above| above.len() >= rule.len() && !selection.leads_to_included(above))
        .unwrap_or(path)
}

pub(super) fn not_kept(folder: &FolderView, turn: &Turn) -> FolderRefusal {
    let names = Vec::from_iter(
        folder
            .keepers()
            .iter()
            .map(|id| folder.access.name(id).map_or_else(|| turn.graph.name(id), str::to_owned)),
    );
    let include = format!("use {KITH} folder include PATH first");
    FolderRefusal::NotKept(if names.is_empty() {
        include
    } else {
        format!("run this on {}, or {include}", first_few(&names))
    })
}
