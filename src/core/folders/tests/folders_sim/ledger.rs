//! What people have saved, and which of it may be gone or must stay on its machine.

use std::collections::{BTreeMap, BTreeSet};

use kith_folders::entry::{Entry, Kind};
use kith_folders::event::{Apply, Command, Effect};
use kith_folders::history::Fate;
use kith_folders::index::{FolderPath, Row};
use kith_folders::{CONFLICT_COPIES_MAX, is_conflict, winner_of};

use crate::tree::Tree;
use crate::world::{KEY, World};

#[derive(Debug, Default)]
pub struct Ledger {
    numbers: u64,
    /// Each content, and the machine on which it was saved.
    pub saved: BTreeMap<Kind, usize>,
    /// Contents that a person has replaced or deleted, or whose last copy an accident has destroyed.
    pub given_up: BTreeSet<Kind>,
    /// Contents that were saved at an ignored path, and that nobody on their machine has released since.
    pub secret: BTreeSet<Kind>,
    /// Entries that a crash, or a suspect file, has taken out of an index. They may have been sent already.
    pub forgotten: Vec<Entry>,
    /// Each state that the index of a machine has had at a path.
    pub indexed: BTreeSet<(usize, FolderPath, Kind)>,
    /// Number of files that were freed.
    pub freed: u64,
}

impl Ledger {
    /// A number for new content. Each number is returned only once.
    pub fn next(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }
}

/// Clears `executable`, which is not part of a file's content.
pub fn content(kind: &Kind) -> Kind {
    match kind {
        Kind::File { content, .. } => Kind::File { content: *content, executable: false },
        other => other.clone(),
    }
}

/// The file from which a conflict copy, or a copy of a copy, stems.
pub fn original_of(path: &str) -> String {
    winner_of(path).map_or_else(|| path.to_owned(), |winner| original_of(&winner))
}

pub fn copies_of(tree: &Tree, path: &str) -> usize {
    let original = original_of(path);
    tree.files().filter(|(copy, _)| is_conflict(copy) && original_of(copy) == original).count()
}

impl World {
    /// A person has saved new content.
    pub fn record_saved(&mut self, i: usize, path: &str, kind: &Kind) {
        self.ledger.saved.insert(content(kind), i);
        if self.machines[i].store.filter().ignores(path, false) {
            self.ledger.secret.insert(content(kind));
        }
    }

    /// A person has replaced or deleted a file. On a receive-only copy, or at a path that the index does not track
    /// because it is ignored, that concerns only this disk.
    pub fn record_removed(&mut self, i: usize, path: &str, kind: &Kind) {
        let store = &self.machines[i].store;
        let untracked = store.db.parked.contains_key(path)
            && store.filter().ignores(path, false)
            && self.ignores(i, path, kind);
        if self.machines[i].receive_only || untracked {
            self.record_destroyed(i, path, kind);
        } else {
            self.ledger.given_up.insert(content(kind));
        }
    }

    /// A file is gone from one disk, and nobody meant to delete it elsewhere. Its content may be lost only if no other
    /// member that publishes has the same file.
    pub fn record_destroyed(&mut self, i: usize, path: &str, kind: &Kind) {
        // A member that is freeing the file may have got its confirmation from this disk.
        let others = self.all().filter(|other| *other != i && !self.is_freeing(*other, path));
        let mut others = others.map(|other| &self.machines[other]);
        let safe = others.any(|other| {
            let mut files = other.store.tree.files();
            !other.receive_only && files.any(|(at, theirs)| at == path && theirs.is_like(kind))
        });
        let is_own = self.ledger.saved.get(&content(kind)) == Some(&i);
        if !safe && (is_own || !self.machines[i].receive_only) {
            self.ledger.given_up.insert(content(kind));
        }
    }

    /// Something on this machine itself has changed what is ignored there. What is not ignored now may be published.
    pub fn release_secrets(&mut self, i: usize) {
        let store = &self.machines[i].store;
        let filter = store.filter();
        for (_, kind) in store.tree.files().filter(|(path, _)| !filter.ignores(path, false)) {
            self.ledger.secret.remove(&content(kind));
        }
    }

    /// The rows with unpublished changes, if a person is about to confirm or revert them.
    pub fn unpublished(&self, i: usize) -> Vec<Row> {
        let machine = &self.machines[i];
        let index = machine.core.as_ref().and_then(|core| core.index(&KEY.id()));
        let Some(index) = index.filter(|_| !machine.jobs.is_empty()) else { return Vec::new() };
        index.local_changes().iter().filter_map(|path| index.get(path)).collect()
    }

    /// The disk is about to save a row.
    pub fn record_row(&mut self, i: usize, path: &FolderPath, entry: &Entry) {
        self.ledger.indexed.insert((i, path.clone(), entry.kind.clone()));
        let old = self.machines[i].store.db.rows.get(path).map(|row| &row.entry);
        if entry.version.is_of_unknown_origin(&entry.kind) {
            self.ledger.forgotten.extend(old.filter(|old| *old != entry).cloned());
        }
    }

    /// A confirmation gives up the members' side of the held changes, and a revert gives up the local side.
    pub fn record_effect(&mut self, i: usize, effect: &Effect, unpublished: &[Row]) {
        if let Effect::Apply(apply) = effect
            && self.is_restoring(i, apply)
            && let Some(row) = self.index(i).and_then(|index| index.get(&apply.path))
        {
            // A restored version replaces the file, and the entry even if this disk does not have its content.
            let replaced = [content(&row.entry.kind), content(&apply.old)];
            self.ledger.given_up.extend(replaced);
        }
        let Effect::Answer { job, answer: Ok(_) } = effect else { return };
        let given_up =
            unpublished.iter().filter_map(|row| match self.machines[i].jobs.get(job)? {
                Command::Confirm => Some(content(&row.entry.kind)),
                Command::Revert => Some(content(row.kind())),
                _ => None,
            });
        self.ledger.given_up.extend(given_up);
    }

    fn is_restoring(&self, i: usize, apply: &Apply) -> bool {
        let covers = |command: &Command| matches!(command, Command::Restore(paths, _) if paths.covers(&apply.path));
        apply.export.is_none()
            && apply.fate == Fate::Discarded
            && self.machines[i].jobs.values().any(covers)
    }

    /// The loser of a conflict may go to the history if the file has too many conflict copies.
    pub fn record_applied(&mut self, i: usize, apply: &Apply) {
        self.record_row(i, &apply.path, &apply.row.entry);
        let crowded = copies_of(&self.machines[i].store.tree, &apply.path) >= CONFLICT_COPIES_MAX;
        if apply.keep.is_none() && crowded {
            self.ledger.given_up.insert(content(&apply.old));
        }
    }
}
