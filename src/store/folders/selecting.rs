//! Changes which paths of a folder are kept on this device.

use std::collections::BTreeSet;
use std::sync::Arc;

use kith_folders::FolderId;
use kith_folders::filter::{PathState, Selection, is_covered};
use kith_folders::index::{FolderPath, above};
use kith_folders::scan::ScanConditions;

use super::FolderStore;
use super::admin::{AddError, EXCLUDED_MAX, unusable};
use super::browsing::open_root;
use super::site::{Options, Site};
use super::spare;
use super::walk::Walk;

/// What the user makes of paths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Choice {
    /// Sync them, even if they are excluded, private or on demand. What is excluded or private below them stays so.
    Include,
    /// Stop syncing them on this device.
    Exclude,
    /// The same, to free their space. Files that are there afterwards are not meant to be private.
    ExcludeToFree,
}

/// The new conditions, and for each path why it was refused.
type Selected = (Arc<ScanConditions>, Vec<Option<AddError>>);

impl FolderStore {
    /// Changes the rules once for all paths.
    pub fn select(
        &self,
        id: &FolderId,
        paths: &[FolderPath],
        choice: Choice,
    ) -> Result<Selected, AddError> {
        let site = self.existing(id)?;
        let selection = self.options(id).selection.without(&site.guard.lock().saved.withheld);
        let refusals = site.refusals(paths, choice, &selection);
        let valid = paths.iter().zip(&refusals).filter(|(_, why)| why.is_none());
        let paths = BTreeSet::from_iter(valid.map(|(path, _)| path.to_string()));
        if paths.is_empty() {
            return Ok((site.guard.lock().conditions().clone(), refusals));
        }
        if choice == Choice::Include {
            site.change_selection(|options| {
                paths.iter().for_each(|path| options.selection.keep(path))
            })?;
            return Ok((site.follow_inclusion(&paths)?, refusals));
        }
        if choice == Choice::ExcludeToFree {
            spare::release(&site);
        }
        // A paused folder takes the paths out of its index only later.
        site.count_exclusion();
        site.change_selection(|options| {
            for path in paths.iter().rev() {
                options.selection.exclude(path);
                options.frees_space.insert(path.clone(), choice == Choice::ExcludeToFree);
            }
        })?;
        Ok((site.follow_selection(&paths)?, refusals))
    }

    /// Whether the user has excluded a path. This does not block.
    pub fn excludes(&self, id: &FolderId, path: &str) -> bool {
        self.site(id).is_some_and(|site| site.options.lock().selection.excludes(path))
    }

    /// Gives renamed paths their rules.
    pub fn follow_renames(
        &self,
        id: &FolderId,
        rules: &[(String, PathState)],
    ) -> Result<Arc<ScanConditions>, AddError> {
        let site = self.existing(id)?;
        let excluded = rules.iter().filter(|(_, state)| *state == PathState::Excluded);
        let excluded = BTreeSet::from_iter(excluded.map(|(path, _)| path.clone()));
        if !excluded.is_empty() {
            site.count_exclusion();
        }
        site.change_selection(|options| {
            rules.iter().for_each(|(path, state)| options.selection.follow(path, *state))
        })?;
        Ok(site.follow_selection(&excluded)?)
    }

    /// Checks that returning these paths to on demand publishes nothing.
    pub fn check_freeing(&self, id: &FolderId, paths: &BTreeSet<String>) -> Result<(), AddError> {
        let site = self.existing(id)?;
        spare::release(&site);
        let root = open_root(&site).map_err(unusable(&site.root))?;
        let filter = &root.conditions.filter;
        for path in paths.iter().filter(|path| filter.selection.excludes(path)) {
            if paths.len() > 1 {
                return Err(AddError::ExcludedAmong(path.clone()));
            }
            let mut has_files = is_covered(path, &site.guard.lock().saved.withheld);
            let walked = Walk::new(&root, usize::MAX).run(path, &mut |file, meta| {
                has_files |= meta.mounted || !meta.is_dir() && !filter.is_litter(file);
                Ok(())
            });
            walked.map_err(unusable(&site.path(path)))?;
            if has_files {
                return Err(AddError::WouldPublish(path.clone()));
            }
        }
        Ok(())
    }

    /// Returns paths to on demand. Their files stay, and are synced as before.
    pub(super) fn defer(
        &self,
        id: &FolderId,
        paths: &BTreeSet<String>,
    ) -> Result<Arc<ScanConditions>, AddError> {
        self.check_freeing(id, paths)?;
        let site = self.existing(id)?;
        site.change_selection(|options| {
            paths.iter().for_each(|path| options.selection.free(path))
        })?;
        Ok(site.follow_selection(&BTreeSet::new())?)
    }
}

impl Site {
    fn refusals(
        &self,
        paths: &[FolderPath],
        choice: Choice,
        selection: &Selection,
    ) -> Vec<Option<AddError>> {
        let guard = self.guard.lock();
        let withheld = &guard.saved.withheld;

        let filter = &guard.conditions().filter;
        Vec::from_iter(paths.iter().map(|path| {
            if choice != Choice::Include {
                return path.is_empty().then_some(AddError::WholeFolder);
            }
            if let Some(above) = above(path).find(|above| withheld.contains(*above)) {
                return Some(AddError::WithheldAbove(above.to_owned()));
            }
            let is_ignored = filter.rules_out(path, false) && filter.rules_out(path, true);
            let has_rule = selection.excluded.contains(&**path)
                || selection.rules_below(path).any(|(_, state)| state != PathState::Kept);
            (!has_rule && (is_ignored || selection.keeps_whole(path)))
                .then_some(AddError::NotExcluded)
        }))
    }

    /// Nothing changes if there would be too many rules.
    fn change_selection(&self, change: impl FnOnce(&mut Options)) -> Result<(), AddError> {
        let mut result = Ok(());
        self.change_options(|options| {
            let mut new = options.clone();
            change(&mut new);
            new.frees_space.retain(|path, _| new.selection.excluded.contains(path));
            if new.selection.len() > EXCLUDED_MAX {
                result = Err(AddError::TooManyExcluded);
            } else {
                *options = new;
            }
        })?;
        result
    }
}
