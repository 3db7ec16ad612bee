//! Uploads the references of a git repository only after the replica has its objects.

use std::collections::{BTreeMap, BTreeSet};

use crate::entry::Kind;
use crate::git::GitDirs;
use crate::git::order::Phase;
use crate::index::FolderPath;

/// The changes that wait, by repository; none for one that was found complete in this turn.
#[derive(Debug, Default)]
pub(super) struct References(BTreeMap<FolderPath, Option<BTreeSet<FolderPath>>>);

impl References {
    /// Lets a change wait if it is too early. Returns whether it does.
    pub fn holds(
        &mut self,
        git: &GitDirs,
        path: &FolderPath,
        kind: &Kind,
        lacks_objects: impl Fn(&str) -> bool,
    ) -> bool {
        let Some((repository, _)) =
            Phase::of(git, path, kind).filter(|(_, phase)| *phase != Phase::Objects)
        else {
            return false;
        };
        let known = self.0.entry(repository.into());
        let waiting = known.or_insert_with(|| lacks_objects(repository).then(BTreeSet::new));
        waiting.as_mut().map(|waiting| waiting.insert(path.clone())).is_some()
    }

    /// Takes the changes whose turn has come.
    pub fn release(&mut self, lacks_objects: impl Fn(&str) -> bool) -> Vec<FolderPath> {
        let mut due = Vec::new();
        self.0.retain(|repository, waiting| {
            due.extend(waiting.take_if(|_| !lacks_objects(repository)).into_iter().flatten());
            waiting.is_some()
        });
        due
    }
}
