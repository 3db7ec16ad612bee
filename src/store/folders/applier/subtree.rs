//! Renames a directory in one step, if consecutive moves take everything in it to a new one.
//!
//! The directory must have nothing but the moved files, as the index knows them. Ignored files,
//! databases and git's references have rules of their own, so their directories go file by file.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use kith_folders::entry::Kind;
use kith_folders::event::Apply;
use kith_folders::git::{GitDirs, GitFile};
use kith_folders::index::{Stamp, above, is_within};
use kith_folders::sqlite::may_be_database;
use kith_os::unless_gone;
use kith_pieces::names::{check_path, portable, real};

use super::super::root::{Place, Root};
use super::super::stamp::stamp;
use super::journal::Planned;
use super::rename::is_move;
use super::{Applier, Done, Failure};
use crate::pieces::place::split;

/// The directories that one batch of changes may rename.
pub(super) struct Subtrees<'a> {
    batch: &'a [Planned],
    /// The directories that were tried, or that the batch keeps as empty ones.
    staying: BTreeSet<&'a str>,
}

/// The stamps of files, by their paths below a directory.
type Files<'a> = BTreeMap<&'a str, Stamp>;

fn below<'a>(path: &'a str, directory: &str) -> Option<&'a str> {
    path.strip_prefix(directory)?.strip_prefix('/')
}

/// The file and its stamp, if two changes move it from one directory to the same place in another.
fn moved_file<'a>(
    git: &GitDirs,
    pair: &'a [Planned; 2],
    from: &str,
    to: &str,
) -> Option<(&'a str, Stamp)> {
    let [deletion, new] = pair.each_ref().map(|planned| &planned.change);
    let file = below(&deletion.path, from).filter(|file| below(&new.path, to) == Some(file))?;
    let is_plain = !may_be_database(deletion.old.bytes())
        && !git.file(&deletion.path).is_some_and(GitFile::has_lock);
    Some((file, deletion.known.filter(|_| is_plain && is_move(deletion, new))?))
}

impl<'a> Subtrees<'a> {
    pub fn new(batch: &'a [Planned]) -> Subtrees<'a> {
        let changes = batch.iter().map(|planned| &planned.change);
        let kept = changes.filter(|change| *change.row.kind() == Kind::Directory);
        Subtrees { batch, staying: kept.map(|change| &*change.path).collect() }
    }

    /// Makes the changes from this position on that one rename covers. Returns their results.
    pub fn rename(&mut self, applier: &mut Applier, position: usize) -> Option<Vec<Done>> {
        let pairs = self.batch[position..].as_chunks::<2>().0;
        let [deletion, new] = pairs.first()?.each_ref().map(|planned| &planned.change);
        if !is_move(deletion, new) {
            return None;
        }
        let directories = Vec::from_iter(above(&deletion.path).zip(above(&new.path)));
        for (from, to) in directories.into_iter().rev() {
            if is_within(to, from) || self.staying.contains(from) {
                continue;
            }
            let files =
                Vec::from_iter(pairs.iter().map_while(|pair| {
                    moved_file(&applier.root.conditions.filter.git, pair, from, to)
                }));
            let changes = self.batch[position..][..2 * files.len()].iter().map(|one| &one.change);
            let renamed = if files.is_empty() {
                Ok(false)
            } else {
                self.try_rename(applier, (from, to), &files.iter().copied().collect(), changes)
            };
            self.staying.insert(from);
            match renamed {
                Ok(true) => {
                    let results = files.into_iter().flat_map(|(_, stamp)| {
                        let gone = Done { moved: true, ..Done::default() };
                        [gone, Done { stamp: Some(stamp), ..Done::default() }]
                    });
                    return Some(results.collect());
                }
                Ok(false) => {}
                Err(why) => log::debug!("{from} is not renamed as a whole: {why}"),
            }
        }
        None
    }

    fn try_rename(
        &self,
        applier: &mut Applier,
        (from, to): (&str, &str),
        files: &Files,
        mut changes: impl Iterator<Item = &'a Apply>,
    ) -> Result<bool, Failure> {
        let root = &applier.root;
        root.forget_places();
        // A file that a program makes just now moves along, and must stay as private as it was.
        if !root.conditions.filter.is_alike_below(from, to)
            || unless_gone(root.place(to))?.is_some()
            || !self.has_only(root, from, files)?
        {
            return Ok(false);
        }
        changes.try_for_each(|change| applier.admit(change))?;
        let (from_above, old_name) = split(from);
        let (to_above, new_name) = split(to);
        let route = applier.open_route(from_above, to_above)?;
        // The open directories are about to get other paths.
        applier.entered = None;
        applier.route = None;
        applier.root.forget_places();
        route.from.dir.rename(&real(old_name), &route.to.dir, &real(new_name))?;
        Ok(true)
    }

    /// Whether a directory has exactly these files.
    fn has_only(&self, root: &Root, directory: &str, files: &Files) -> io::Result<bool> {
        let count = self.count_files(root, &*root.place(directory)?, directory, files)?;
        Ok(count == Some(files.len()))
    }

    /// The number of files below a place; none if anything in it is not among `files`, or stays.
    fn count_files(
        &self,
        root: &Root,
        place: &Place,
        top: &str,
        files: &Files,
    ) -> io::Result<Option<usize>> {
        let row = root.site.tables().row(&root.site.id, &place.path).map_err(io::Error::other)?;
        if place.submounted
            || self.staying.contains(&*place.path)
            || row.is_some_and(|row| row.kind().is_live())
        {
            return Ok(None);
        }
        let mut count = 0;
        for name in place.dir.list()? {
            let Ok(path) = portable(&name).map(|name| format!("{}/{name}", place.path)) else {
                return Ok(None);
            };
            let meta = place.dir.stat(&name)?;
            let found = if meta.is_dir() && check_path(&path).is_ok() {
                self.count_files(root, &root.enter(place, &path)?, top, files)?
            } else {
                let known = below(&path, top).and_then(|file| files.get(file));
                (known == Some(&stamp(&meta))).then_some(1)
            };
            let Some(found) = found else { return Ok(None) };
            count += found;
        }
        Ok((count > 0).then_some(count))
    }
}
