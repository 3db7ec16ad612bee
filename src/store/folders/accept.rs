//! Chooses the directory of an offered folder.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use kith_folders::filter::{RULES_BYTES_MAX, RULES_FILE, Rules, Selection, is_cache};
use kith_folders::sharing::{FALLBACK_NAME, Offer, directory_name};
use kith_folders::{FolderId, FolderKey};
use kith_os::{Dir, name, unless_gone};
use kith_pieces::names::portable;

use super::admin::unusable;
use super::guard::{last_synced_ms, read_marker};
use super::tables::{Folder, Item};
use super::{AddError, FolderStore, NewFolder};
use crate::database::encode;

/// Maximum number of names that are tried for a new directory.
const NAMES_TRIED: usize = 1_000;

/// Where an offered folder goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// Into a new or empty directory below this one, named after the offer.
    Below(PathBuf),
    At {
        path: PathBuf,
        /// Whether it may have files, which are then published.
        merge: bool,
    },
}

/// How an offered folder is synced here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AcceptMode {
    /// Whether this node publishes no changes.
    pub receive_only: bool,
    /// Whether mass changes wait for confirmation.
    pub confirm_deletes: bool,
    /// Whether `.gitignore` files apply.
    pub gitignore: bool,
    /// What is kept here from the start.
    pub selection: Selection,
}

impl FolderStore {
    /// Joins an offered folder.
    pub fn accept(
        &self,
        offer: &Offer,
        to: &Destination,
        AcceptMode { receive_only, confirm_deletes, gitignore, selection }: AcceptMode,
        may_overlap: BTreeSet<FolderId>,
    ) -> Result<Folder, AddError> {
        let path = match to {
            Destination::Below(parent) => {
                let name = directory_name(&offer.name);
                let usable = name::check(name.as_bytes()).is_ok();
                self.free_directory(parent, if usable { name } else { FALLBACK_NAME })?
            }
            Destination::At { path, .. } => path.clone(),
        };
        self.add(&NewFolder {
            key: offer.key,
            path,
            receive_only,
            confirm_deletes,
            gitignore,
            selection,
            create: true,
            merge: matches!(to, Destination::At { merge: true, .. }),
            is_backup: false,
            excludes_caches: false,
            may_overlap,
        })
    }

    /// Replaces the `Read` key of a folder with its `Write` key. The folder must be opened again afterwards.
    pub fn upgrade(&self, key: FolderKey) -> Result<Folder, AddError> {
        let site = self.existing(&key.id())?;
        let folder = Folder { key, ..site.folder.clone() };
        site.tables().put_folder(&folder, &[(Item::Age, encode(&site.age_ms()))])?;
        self.stop_watching(&site);
        self.install(folder)
    }

    /// The first of NAME, NAME-2, NAME-3 and so on that is missing or an empty directory, and is no folder's name.
    fn free_directory(&self, parent: &Path, name: &str) -> Result<PathBuf, AddError> {
        let folders = self.folders();
        let numbered = (2..=NAMES_TRIED).map(|number| format!("{name}-{number}"));
        for name in std::iter::once(name.to_owned()).chain(numbered) {
            let path = parent.join(&name);
            let free = match path.symlink_metadata() {
                Ok(found) => found.is_dir() && is_empty(&path).map_err(unusable(&path))?,
                Err(error) if error.kind() == ErrorKind::NotFound => true,
                Err(error) => return Err(unusable(&path)(error)),
            };
            if free && folders.iter().all(|folder| folder.name != name && folder.root() != path) {
                return Ok(path);
            }
        }
        Err(unusable(&parent.join(name))(ErrorKind::AlreadyExists.into()))
    }

    /// Whether a directory has nothing to send, is marked as a folder, or is the one in which this folder was left.
    pub(super) fn is_vacant_or_copy(
        &self,
        root: &Dir,
        path: &Path,
        id: &FolderId,
    ) -> io::Result<bool> {
        let left_ms = self.0.shared.tables.item(id, Item::Generation).map_err(io::Error::other)?;
        let was_left = left_ms.is_some() && unless_gone(last_synced_ms(root))? == left_ms;
        Ok(was_left || read_marker(root)?.is_some() || has_only_ignored(root, path)?)
    }
}

/// Whether a directory has just its rules, and what they ignore. People write these before they join.
fn has_only_ignored(root: &Dir, path: &Path) -> io::Result<bool> {
    let Some(file) = unless_gone(root.open_file(RULES_FILE.as_bytes()))? else {
        return is_empty(path);
    };
    let Ok(rules) = Rules::parse(&file.read_at_most(RULES_BYTES_MAX + 1)?) else {
        return Ok(false);
    };
    for real in root.list()? {
        let is_directory = root.stat(&real)?.is_dir();
        let stays = |name: String| {
            name == RULES_FILE || is_cache(&name) || rules.ignores(&name, is_directory)
        };
        if !portable(&real).is_ok_and(stays) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// What a file manager leaves in a directory that was only looked at does not count. A new folder ignores it.
fn is_empty(directory: &Path) -> io::Result<bool> {
    for entry in directory.read_dir()? {
        if !entry?.file_name().to_str().is_some_and(is_cache) {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use kith_base::wire::bounded::{List, Text};
    use kith_os::Faults;

    use super::*;

    #[test]
    fn offers_never_share_a_directory_nor_leave_the_parent_nor_take_existing_files() {
        let home = tempfile::tempdir().unwrap();
        let parent = home.path().canonicalize().unwrap().join("parent");
        fs::create_dir_all(parent.join("private")).unwrap();
        fs::write(parent.join("private/diary"), "mine").unwrap();
        fs::create_dir(parent.join("viewed")).unwrap();
        fs::write(parent.join("viewed/.DS_Store"), "").unwrap();
        fs::create_dir(home.path().join("outside")).unwrap();
        std::os::unix::fs::symlink("../outside", parent.join("link")).unwrap();
        let (store, _) = FolderStore::open(None, Vec::new(), Faults::default()).unwrap();
        let offer = |n: u8, name: &str| Offer {
            number: 0,
            key: FolderKey::Write([n; 32]),
            name: Text::first_of(name),
            writers: List::default(),
        };
        let cases = [
            ("notes", "notes"),
            ("notes", "notes-2"),
            ("", "folder"),
            ("..", "folder-2"),
            ("../outside", "folder-3"),
            ("private", "private-2"),
            ("link", "link-2"),
            ("viewed", "viewed"),
        ];
        for (n, (name, expected)) in (0..).zip(cases) {
            let folder = store.accept(
                &offer(n, name),
                &Destination::Below(parent.clone()),
                AcceptMode::default(),
                BTreeSet::new(),
            );
            assert_eq!(folder.unwrap().root(), parent.join(expected));
        }
        let at = |merge| Destination::At { path: parent.join("private"), merge };
        let refused =
            store.accept(&offer(99, "x"), &at(false), AcceptMode::default(), BTreeSet::new());
        assert!(matches!(refused, Err(AddError::NotEmpty(_))));
        assert!(!parent.join("private/.kith").exists());
        store.accept(&offer(99, "x"), &at(true), AcceptMode::default(), BTreeSet::new()).unwrap();
    }
}
