//! What stays here when the user sends or shares a directory: kith's own files, and what a synced
//! folder ignores, excludes or keeps private.
//!
//! The evidence comes from the disk and not from the daemon's state. So it is never out of date, and
//! also covers paused folders, other profiles, and `share --link` while kith is stopped.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use kith_folders::OWN_DIRECTORY;
use kith_folders::filter::{
    Filter, GIT_EXCLUDE_FILE, GIT_RULES_FILE, Mark, Marks, RULES_BYTES_MAX, RULES_FILE, RuleTree,
    Rules, is_reserved,
};
use kith_folders::index::is_within;
use kith_os::{Dir, Faults, File, Meta, Open, unless_gone};
use kith_pieces::names::portable;

use super::guard::{entry_mark, file_mark, read_marker, recorded_privacy, resolved};
use super::root::holds_state;
use crate::identity::KEY_FILE;
use crate::paths;

const OWN: &str = "it belongs to kith";
const RULED: &str = "its synced folder ignores it, excludes it or keeps it private";

/// Judges the paths of a walk, which must see each directory before its entries.
#[derive(Debug)]
pub struct HeldBack {
    /// The path that the user has named, and the same with its links resolved.
    named: (PathBuf, PathBuf),
    /// The settings and keys of this user's nodes, resolved.
    own: Vec<PathBuf>,
    folders: Vec<FolderRules>,
}

#[derive(Debug)]
struct FolderRules {
    root: PathBuf,
    /// What the folder has recorded, including rules that another device has removed since.
    recorded: Filter,
    marks: Marks,
    /// The rule files as they are now. The daemon may not have read them yet.
    current: Filter,
    /// Whether some marks are from a disk that keeps no identity.
    has_entry_marks: bool,
    /// The new and the old paths of the directories whose renames no scan has recorded yet.
    renamed: Vec<(String, String)>,
}

impl HeldBack {
    /// Begins a walk. Naming a path overrules the folder's rules for that path, but fails for
    /// kith's own files. `own`: the settings and keys of this user's nodes.
    pub fn below(named: &Path, own: &[PathBuf]) -> io::Result<HeldBack> {
        let real = kith_os::canonical(named)?;
        let own = Vec::from_iter(own.iter().map(|path| resolved(path)));
        if own.contains(&real) || is_state_or_history(&real) {
            let why = "kith hands out neither its keys, settings and state nor a folder's history";
            return Err(io::Error::other(why));
        }
        let mut held = HeldBack { named: (named.into(), real.clone()), own, folders: Vec::new() };
        if real.is_dir() {
            for above in Vec::from_iter(real.ancestors().skip(1)).into_iter().rev() {
                match held.descend(above) {
                    // This user may only pass through it.
                    Err(error) if error.kind() == ErrorKind::PermissionDenied => {}
                    entered => _ = entered?,
                }
            }
            held.descend(&real)?;
        }
        Ok(held)
    }

    /// Why a path below the named one stays here, if it does.
    pub fn why(&mut self, path: &Path, is_directory: bool) -> io::Result<Option<&'static str>> {
        let below = path.strip_prefix(&self.named.0).map_err(io::Error::other)?;
        let real = self.named.1.join(below);
        if real.file_name().is_some_and(|name| is_reserved(&name.to_string_lossy()))
            || self.own.contains(&real)
        {
            return Ok(Some(OWN));
        }
        for folder in &mut self.folders {
            let Some(path) = folder.path_of(&real) else { continue };
            if folder.holds_back(&path, is_directory) || folder.was_held_back(&path, &real)? {
                return Ok(Some(RULED));
            }
        }
        Ok((is_directory && self.enter(&real)?).then_some(OWN))
    }

    /// Enters a directory that the user has named, or one above it.
    fn descend(&mut self, real: &Path) -> io::Result<bool> {
        for folder in &mut self.folders {
            if let Some(path) = folder.path_of(real) {
                folder.note_rename(&path, real, &Meta::of_path(real)?)?;
            }
        }
        self.enter(real)
    }

    /// Reads what a directory says about its entries. Returns whether it is the state of a node.
    fn enter(&mut self, path: &Path) -> io::Result<bool> {
        let dir = Dir::open(path, &Faults::default())?;
        if read_marker(&dir).map_err(unreadable)?.is_some() {
            let (recorded, marks) = recorded_privacy(&dir).map_err(unreadable)?;
            self.folders.push(FolderRules {
                root: path.into(),
                recorded,
                has_entry_marks: marks.has_entries(),
                marks,
                current: Filter::default(),
                renamed: Vec::new(),
            });
        }
        for folder in &mut self.folders {
            let follows_git = folder.recorded.ignoring.gitignore;
            let git = [GIT_RULES_FILE, GIT_EXCLUDE_FILE].into_iter().filter(|_| follows_git);
            for file in [RULES_FILE].into_iter().chain(git).map(|name| path.join(name)) {
                if let Some(name) = folder.path_of(&file) {
                    read_rules(&file, &name, &mut folder.current.rules).map_err(unreadable)?;
                }
            }
        }
        holds_state(&dir)
    }
}

impl FolderRules {
    fn holds_back(&self, path: &str, is_directory: bool) -> bool {
        [&self.recorded, &self.current].iter().any(|filter| filter.singles_out(path, is_directory))
    }

    /// Whether a path was held back before it, or a directory above it, was renamed. The marks of a
    /// file are not enough, because an editor may have replaced it since.
    fn was_held_back(&mut self, path: &str, real: &Path) -> io::Result<bool> {
        if self.marks.is_empty() {
            return Ok(false);
        }
        let Some(meta) = unless_gone(Meta::of_path(real))? else { return Ok(false) };
        let mut former = BTreeSet::new();
        if meta.is_dir() {
            self.note_rename(path, real, &meta)?;
        } else {
            former = self.origins(identity(&meta).into_iter().chain(file_mark(&meta)));
        }
        let renamed = self.renamed.iter().filter(|(new, _)| is_within(path, new));
        former.extend(renamed.map(|(new, old)| format!("{old}{}", &path[new.len()..])));
        Ok(former.iter().any(|old| self.holds_back(old, meta.is_dir())))
    }

    /// Notes where a directory has come from.
    fn note_rename(&mut self, path: &str, real: &Path, meta: &Meta) -> io::Result<()> {
        let mut marks = Vec::from_iter(identity(meta));
        if self.has_entry_marks {
            let dir = Dir::open(real, &Faults::default())?;
            for name in dir.list()? {
                let entry = portable(&name).ok().zip(unless_gone(dir.stat(&name))?);
                marks.extend(entry.map(|(name, meta)| entry_mark(&name, &meta)));
            }
        }
        let origins = self.origins(marks).into_iter().filter(|old| old != path);
        self.renamed.extend(origins.map(|old| (path.to_owned(), old)));
        Ok(())
    }

    /// The paths that had these marks. What only looks like a path that is still there is a copy.
    fn origins(&self, marks: impl IntoIterator<Item = Mark>) -> BTreeSet<String> {
        let known = marks.into_iter().flat_map(|mark| self.marks.matching(mark));
        let left = known.filter(|(mark, old)| {
            matches!(mark, Mark::Identity(..))
                || Meta::of_path(paths::below(&self.root, old)).is_err()
        });
        left.map(|(_, old)| old.clone()).collect()
    }

    /// The path in the folder, unless it is outside. A rule also covers a name that cannot be synced.
    fn path_of(&self, real: &Path) -> Option<String> {
        let below = real.strip_prefix(&self.root).ok()?;
        Some(paths::shared(below).unwrap_or_else(|_| below.to_string_lossy().into_owned()))
    }
}

fn identity(meta: &Meta) -> Option<Mark> {
    Some(Mark::Identity(meta.inode, meta.created_ns?))
}

/// Whether a path is the state or the key of a node, or lies in a folder's own directory. Other
/// files in the state can be named, because what is sent from a pipe is there.
fn is_state_or_history(real: &Path) -> bool {
    // What cannot be read is not sent anyway.
    let is_state = |path: &Path| {
        Dir::open(path, &Faults::default()).and_then(|dir| holds_state(&dir)).unwrap_or(false)
    };
    let state = real.ancestors().find(|path| is_state(path));
    // The state itself may be in a directory of that name.
    let rest = state.and_then(|state| real.strip_prefix(state).ok()).unwrap_or(real);
    state.is_some_and(|state| real == state || real == state.join(KEY_FILE))
        || rest.iter().any(|name| name.eq_ignore_ascii_case(OWN_DIRECTORY))
}

pub(super) fn read_rules(file: &Path, name: &str, rules: &mut RuleTree) -> io::Result<()> {
    if let Some(real) = unless_gone(kith_os::canonical(file))?.filter(|real| real.is_file()) {
        let text = File::open(&real, Open::Read)?.read_at_most(RULES_BYTES_MAX + 1)?;
        rules.insert(name, vec![Rules::parse(&text).map_err(io::Error::other)?]);
    }
    Ok(())
}

/// Unlike a directory that cannot be listed, rules that cannot be read are never passed over.
fn unreadable(error: io::Error) -> io::Error {
    io::Error::other(format!("the rules of its synced folder cannot be read: {error}"))
}
