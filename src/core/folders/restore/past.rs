//! Lists a directory as it was at a time, or its deleted files. It chooses as a restore does, so
//! a restore of a listed path brings back what is listed.

use std::collections::BTreeSet;

use kith_base::wire::bounded::Text;
use kith_mesh::NodeId;

use super::catalog::Catalog;
use super::plan::{Choice, choose_at, choose_deleted, paths_below};
use super::snapshot::Snapshot;
use crate::browsing::listing::{Extent, Item, ListQuery, Lister, Order};
use crate::index::{Index, Seen};

/// Maximum number of items. There are no pages, because each would gather all histories again.
const ITEMS_MAX: usize = 100_000;

/// What is wanted of a directory's past.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PastQuery {
    /// The time, Unix milliseconds; none for the deleted files.
    pub at_ms: Option<u64>,
    /// If not empty, the items are those at any depth that this finds.
    pub search: String,
    pub order: Order,
}

/// The past of a directory. The date of a deleted item is that of its deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Past {
    pub items: Vec<Item>,
    /// Whether there are more.
    pub more: bool,
    /// All files, with those below the directories.
    pub total: Extent,
    /// The number of further files, whose version nobody within reach has.
    pub unavailable: u64,
    /// The files that are listed in an older version for that reason.
    pub approximate: BTreeSet<String>,
    /// Members whose history is missing, because they are offline or did not answer.
    pub unasked: Vec<NodeId>,
    /// The devices whose histories cannot tell the state at that time.
    pub undated: Vec<NodeId>,
    /// Whether the histories are too short for that time, so that files may be missing.
    pub is_expired: bool,
}

impl Past {
    /// Whether a file, or any file below a directory, is listed in an older version.
    pub fn is_approximate(&self, path: &str) -> bool {
        let directory = format!("{path}/");
        let next = self.approximate.range(directory.clone()..).next();
        self.approximate.contains(path) || next.is_some_and(|file| file.starts_with(&directory))
    }

    /// `tracked_since_ms`: since when this node has a history.
    pub(crate) fn of(
        catalog: &Catalog,
        index: &Index,
        scope: &str,
        query: &PastQuery,
        tracked_since_ms: u64,
    ) -> Past {
        let list = ListQuery {
            path: Text::first_of(scope),
            search: Text::first_of(&query.search),
            order: query.order,
            ..ListQuery::default()
        };
        let mut lister = Lister::with_capacity(&list, ITEMS_MAX);
        let mut past = Past::default();
        for (path, row) in paths_below(catalog, index, scope) {
            let unkept = catalog.elsewhere.get(&path);
            let choice = match query.at_ms {
                Some(at_ms) => {
                    choose_at(catalog, &path, row.as_ref(), (at_ms, tracked_since_ms), true)
                }
                // A file on demand has no row, but is not deleted.
                None if unkept.is_some() => Choice::Nothing,
                None => choose_deleted(catalog, index, &path, row.as_ref()),
            };
            if matches!(choice, Choice::Older(_)) {
                past.approximate.insert(path.to_string());
            }
            let seen = match choice {
                Choice::Nothing => continue,
                Choice::Current => row.map(|row| row.seen()),
                Choice::Exact(one) | Choice::Older(one) if query.at_ms.is_none() => {
                    let deleted_ns = one.record.until_ms.cast_signed().saturating_mul(1_000_000);
                    Some(Seen { modified_ns: deleted_ns, ..one.record.seen.clone() })
                }
                Choice::Exact(one) | Choice::Older(one) => Some(one.record.seen.clone()),
                Choice::Absent => {
                    unkept.map(|one| Seen { kind: one.kind.clone(), modified_ns: one.modified_ns })
                }
                Choice::Unavailable | Choice::Unvouched => None,
            };
            match seen {
                Some(Seen { kind, modified_ns }) => {
                    lister.add(&path, (&kind).into(), kind.bytes(), modified_ns);
                }
                None => past.unavailable += 1,
            }
        }
        past.undated = catalog.snapshot.iter().flat_map(Snapshot::undated).collect();
        (past.items, past.more, past.total) = lister.into_whole();
        past
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_version_marks_its_file_and_the_directories_above_it() {
        let past = Past { approximate: ["a.txt".into(), "b/c/d".into()].into(), ..Past::default() };
        let marks = ["a", "a.txt", "b", "b/c", "b/c/d", "b/cd"].map(|one| past.is_approximate(one));
        assert_eq!(marks, [false, true, true, true, true, false]);
    }
}
