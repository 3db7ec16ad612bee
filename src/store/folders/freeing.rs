//! Removes freed files, and confirms to members that files are on this disk.

use std::collections::BTreeSet;
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Instant;

use kith_folders::browsing::{
    COPIES_MAX, FreeCandidate, FreeScope, Held, Inventory, KeptFiles, NamedKind, Tag, WhyKept,
};
use kith_folders::entry::{Entry, Kind};
use kith_folders::filter::{PathState, TEMPORARY_PREFIX, is_rules_file};
use kith_folders::git::Class;
use kith_folders::index::{FolderPath, Stamp, fnv1a};
use kith_os::{Meta, unless_gone};
use kith_pieces::names::real;

use super::applier::{Outgoing, Programs};
use super::browsing::open_root;
use super::database::Database;
use super::git::local;
use super::git::packed::{self, Leaving};
use super::hash::kind_of;
use super::history::surface;
use super::root::{Place, Root};
use super::site::Site;
use super::stamp::{CLOCK_STEP, age, is_as_it_was, stamp};
use super::walk::{Tolerance, Walk};
use crate::pieces::place::split;

/// A batch ends after this many bytes of files, so that space is freed while the rest is hashed.
const BATCH_BYTES: u64 = 256 << 20;
/// A batch ends after this many bytes of paths and link targets, so that it fits into a frame.
const NAMES_BYTES: usize = 24 << 10;
/// This much of each file in a batch is requested from the disk before the first is compared.
const AHEAD_BYTES: u64 = 128 << 10;

fn tag_prefix() -> String {
    format!("{TEMPORARY_PREFIX}freeing-")
}

fn tag_name(Tag(number): Tag) -> Vec<u8> {
    format!("{}{number:016x}", tag_prefix()).into_bytes()
}

fn has_tag(place: &Place, tag: Tag) -> io::Result<bool> {
    Ok(unless_gone(place.dir.stat(&tag_name(tag)))?.is_some())
}

/// Removes the tag from the directories of these files.
pub(super) fn untag(root: &Root, paths: &[FolderPath], tag: Tag) -> io::Result<()> {
    for above in BTreeSet::from_iter(paths.iter().map(|path| split(path).0)) {
        unless_gone(root.place(above).and_then(|place| place.dir.remove_file(&tag_name(tag))))?;
    }
    Ok(())
}

/// The name of a file during its last check.
pub(super) fn aside_name(path: &str) -> Vec<u8> {
    format!("{TEMPORARY_PREFIX}freed-{:016x}", fnv1a(split(path).1.bytes())).into_bytes()
}

/// Gives a file its name back, if a crash or an error has left it aside.
fn recover(root: &Root, path: &str) -> io::Result<()> {
    let Some(place) = unless_gone(root.place(split(path).0))? else { return Ok(()) };
    let aside = aside_name(path);
    let Some(meta) = unless_gone(place.dir.stat(&aside))? else { return Ok(()) };
    // Another command may be freeing it right now.
    let _applying = root.site.applying.lock();
    unless_gone(surface((&place.dir, &aside, &meta), &place, path)).map(drop)
}

/// The same for all files that an interrupted command was returning to on demand.
pub(super) fn recover_all(site: &Site) -> io::Result<()> {
    let selection = site.options.lock().selection.clone();
    if !selection.has_on_demand() {
        return Ok(());
    }
    let mut paths = Vec::new();
    let visited = site.tables().visit_parked(&site.id, "", "", |path, _| {
        paths.extend(selection.defers(path).then(|| path.to_owned()));
        ControlFlow::Continue(())
    });
    visited.map_err(io::Error::other)?;
    let root = open_root(site)?;
    // One failure must not keep the other files aside.
    Vec::from_iter(paths.iter().map(|path| recover(&root, path))).into_iter().collect()
}

/// The stamp of a file if it has this content, and no database log that would change it.
fn compare(place: &Place, name: &[u8], meta: &Meta, kind: &Kind) -> io::Result<Option<Stamp>> {
    let is_like = (!meta.is_file() || meta.bytes == kind.bytes())
        && Database { dir: &place.dir, name }.stamp(meta)? == stamp(meta)
        && kind_of(&place.dir, name, meta)?.is_some_and(|found| found.is_like(kind))
        && stamp(&place.dir.stat(name)?) == stamp(meta);
    Ok(is_like.then(|| stamp(meta)))
}

/// Whether each file is on the disk itself, and not only in the index or in memory.
pub(super) fn check(root: &Root, files: &[NamedKind], tag: Tag) -> io::Result<Vec<Held>> {
    let begun = Instant::now();
    let has_synced = files.is_empty() || root.top.dir.sync_file_system()?;
    let is_synced =
        |meta: &Meta| has_synced && age(meta.changed_ns()) > begun.elapsed() + CLOCK_STEP;
    // One after the other, each small file would wait for the disk.
    let reloads = Vec::from_iter(files.iter().map(|(path, _)| reload(root, path, is_synced)));
    let checked = files.iter().zip(reloads).map(|(file, reload)| {
        reload.and_then(|reloaded| check_one(root, file, reloaded, tag)).unwrap_or_else(|error| {
            log::warn!("cannot confirm {}: {error}", root.site.path(&file.0).display());
            Held::Damaged
        })
    });
    Ok(checked.collect())
}

/// An ignored file counts as absent: it is no copy of what a member has.
fn locate_shared(root: &Root, path: &str) -> io::Result<Option<(Arc<Place>, Meta)>> {
    Ok(root.locate(path)?.filter(|_| !root.conditions.filter.ignores(path, false)))
}

/// Makes sure that a file is on the disk, and begins to read it from there. Returns its stamp.
fn reload(root: &Root, path: &str, is_synced: impl Fn(&Meta) -> bool) -> io::Result<Option<Stamp>> {
    let Some((place, meta)) = locate_shared(root, path)? else { return Ok(None) };
    let file = meta.is_file().then(|| place.dir.open_file(&real(split(path).1))).transpose()?;
    if !is_synced(&meta) || place.submounted {
        file.iter().try_for_each(|file| file.sync_read_only())?;
        place.dir.sync()?;
    }
    if let Some(file) = file {
        file.drop_clean();
        file.read_ahead(0, AHEAD_BYTES);
    }
    Ok(Some(stamp(&meta)))
}

fn check_one(
    root: &Root,
    (path, kind): &NamedKind,
    reloaded: Option<Stamp>,
    tag: Tag,
) -> io::Result<Held> {
    let Some((place, meta)) = locate_shared(root, path)? else {
        return Ok(if packed::has(root.site, path, kind)? { Held::Copy } else { Held::Nothing });
    };
    if has_tag(&place, tag)? {
        return Ok(Held::SameFile);
    }
    // What has been written since may be only in memory.
    if reloaded != Some(stamp(&meta)) {
        return Ok(Held::Nothing);
    }
    if local::shared_content(root.site, path)?.is_some_and(|it| Some(it) == kind.content()) {
        return Ok(Held::Copy);
    }
    Ok(compare(&place, &real(split(path).1), &meta, kind)?.map_or(Held::Damaged, |_| Held::Copy))
}

/// The next files that may be freed. Rule files stay, because they keep other files private.
pub(super) fn inventory(
    root: &Root,
    scope: &FreeScope,
    after: &str,
    tag: Tag,
) -> io::Result<Inventory> {
    let site = root.site;
    let mut inventory = Inventory::default();
    let (mut files, mut bytes, mut names_bytes) = (Vec::new(), 0, 0);
    let mut add = |path: &str, entry: Entry| {
        if entry.kind.has_content() && scope.covers(path) && !is_rules_file(path) {
            bytes += entry.kind.bytes();
            names_bytes += path.len();
            names_bytes += if let Kind::Link { target } = &entry.kind { target.len() } else { 0 };
            files.push((path.to_owned(), entry.kind));
        }
        let is_full =
            files.len() >= COPIES_MAX || bytes >= BATCH_BYTES || names_bytes >= NAMES_BYTES;
        inventory.next = is_full.then(|| path.into());
        if is_full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    let visited = match scope.on_demand {
        true => site
            .tables()
            .visit_rows_after(&site.id, scope.top(), after, |path, row, _| add(path, row.entry)),
        false => site.tables().visit_parked(&site.id, scope.top(), after, add),
    };
    visited.map_err(io::Error::other)?;
    // A rule below the freed path may say otherwise.
    files.retain(|(path, _)| root.conditions.filter.selection.excludes(path) != scope.on_demand);
    let applying = site.applying.lock();
    let leaving = files.iter().map(|(path, kind)| Leaving { path, kind, is_removed: true });
    packed::loosen(root, leaving).1.into_values().next().map_or(Ok(()), Err)?;
    for (path, content) in files.iter().filter_map(|(path, kind)| Some((path, kind.content()?))) {
        local::remove_lines(root, path, content)?;
    }
    drop(applying);
    for (path, kind) in files {
        match examine(root, &path, &kind, tag) {
            Ok(None) => {}
            Ok(Some(stamp)) => {
                inventory.candidates.push(FreeCandidate { path: path.into(), kind, stamp })
            }
            Err(why) => inventory.kept.add(&path, kind.bytes(), why),
        }
    }
    Ok(inventory)
}

/// Tags a file that is as it was last synced, and returns its stamp; none if it is gone.
fn examine(root: &Root, path: &str, kind: &Kind, tag: Tag) -> Result<Option<Stamp>, WhyKept> {
    let found = recover(root, path).and_then(|()| root.locate(path)).map_err(failed)?;
    // An older value would take its place.
    if packed::value(root.site, path).map_err(failed)?.is_some() {
        return Err(WhyKept::Changed);
    }
    let Some((place, meta)) = found.filter(|(_, meta)| !meta.is_dir()) else { return Ok(None) };
    if root.conditions.filter.rules_out(path, false) {
        return Err(WhyKept::Ignored);
    } else if place.submounted && !place.abilities.notifies {
        return Err(WhyKept::Mounted);
    }
    let stamp = compare(&place, &real(split(path).1), &meta, kind).map_err(failed)?;
    let stamp = stamp.ok_or(WhyKept::Changed)?;
    if !has_tag(&place, tag).map_err(failed)? {
        place.dir.create_file(&tag_name(tag)).map_err(failed)?;
    }
    Ok(Some(stamp))
}

fn failed(error: io::Error) -> WhyKept {
    WhyKept::Failed(error.to_string())
}

/// Removes files. Returns for each why it stays.
pub(super) fn remove(site: &Site, files: &[FreeCandidate]) -> io::Result<Vec<Option<WhyKept>>> {
    if files.is_empty() {
        return Ok(Vec::new());
    }
    let _applying = site.applying.lock();
    // After a restart, a file that is still in the saved index would count as deleted.
    if let Some(why) = site.tables().save_error() {
        return Err(io::Error::other(format!("the index cannot be saved: {why}")));
    }
    site.secure_exclusions()?;
    let (root, programs) = (open_root(site)?, Programs::default());
    let remove = |file| remove_one(&root, &programs, file);
    Ok(files.iter().map(|file| remove(file).unwrap_or_else(|error| Some(failed(error)))).collect())
}

fn remove_one(
    root: &Root,
    programs: &Programs,
    file: &FreeCandidate,
) -> io::Result<Option<WhyKept>> {
    let (site, path) = (root.site, &*file.path);
    if root.conditions.filter.selection.state(path) == PathState::Kept
        || site.tables().row(&site.id, path).map_err(io::Error::other)?.is_some()
    {
        return Err(io::Error::other("it is synced again"));
    }
    let Some((place, meta)) = root.locate(path)? else { return Ok(None) };
    let (dir, name) = (&place.dir, real(split(path).1));
    let outgoing = Outgoing::open(&place, &name, &meta)?;
    let lease = outgoing.as_ref().map(|file| programs.keep_out(site, (&place, path), file));
    let lease = lease.transpose().map_err(|why| io::Error::other(why.to_string()))?.flatten();
    if (Database { dir, name: &name }).stamp(&dir.stat(&name)?)? != file.stamp {
        return Ok(Some(WhyKept::Changed));
    }
    // What a program saves from now on stays under the name.
    let aside = aside_name(path);
    dir.rename(&name, dir, &aside)?;
    root.unlist(&place, &name);
    let is_unchanged = dir.stat(&aside).is_ok_and(|moved| {
        is_as_it_was(&meta, &moved) && (moved.inode == meta.inode || !place.abilities.inodes)
    });
    let removed = match is_unchanged && !lease.is_some_and(|lease| lease.is_contested()) {
        true => dir.remove_file(&aside).map(|()| None),
        false => Ok(Some(WhyKept::Changed)),
    };
    if !matches!(removed, Ok(None)) {
        surface((dir, &aside, &meta), &place, path)?;
    }
    removed
}

/// Removes a directory that has nothing but the tags that a crash has left.
fn remove_if_empty(root: &Root, path: &str) -> io::Result<bool> {
    let (above, name) = split(path);
    let (above, name) = (root.place(above)?, real(name));
    {
        let dir = above.dir.child(&name)?;
        let names = dir.list()?;
        if names.iter().all(|name| name.starts_with(tag_prefix().as_bytes())) {
            names.iter().try_for_each(|name| dir.remove_file(name))?;
        }
    }
    above.dir.remove_dir(&name)
}

/// Removes the empty directories that are not synced. Returns the files that no batch has had.
pub(super) fn sweep(site: &Site, scope: &FreeScope) -> io::Result<KeptFiles> {
    let root = open_root(site)?;
    let filter = &root.conditions.filter;
    let mut kept = KeptFiles::default();
    let mut visit = |path: &str, meta: &Meta| {
        let state = if filter.rules_out(path, meta.is_dir()) {
            PathState::Ignored
        } else {
            filter.selection.state(path)
        };
        if path.is_empty() || !scope.on_demand && !filter.selection.excludes(path) {
            return Ok(());
        }
        let row = site.tables().row(&site.id, path).map_err(io::Error::other)?.map(|row| row.entry);
        if meta.is_dir() {
            let is_unused = !scope.on_demand || state == PathState::OnDemand && row.is_none();
            return if is_unused && !meta.mounted {
                unless_gone(remove_if_empty(&root, path)).map(drop)
            } else {
                Ok(())
            };
        }
        let parked = site.tables().parked(&site.id, path).map_err(io::Error::other)?;
        let was_synced = row.or(parked).is_some_and(|entry| entry.kind.has_content());
        let why = match state {
            _ if is_rules_file(path)
                || filter.is_litter(path)
                || filter.git.class_of(path) == Some(Class::Cache)
                || was_synced && !scope.on_demand =>
            {
                return Ok(());
            }
            PathState::Ignored => WhyKept::Ignored,
            PathState::Excluded if scope.on_demand => WhyKept::Excluded,
            _ if was_synced => return Ok(()),
            PathState::Excluded | PathState::OnDemand | PathState::Kept => WhyKept::Unsynced,
        };
        kept.add(path, meta.bytes, why);
        Ok(())
    };
    for top in scope.paths.iter() {
        // The scans report the unreadable paths that are synced.
        let tolerance = if scope.on_demand { Tolerance::Forbidden } else { Tolerance::None };
        Walk::new(&root, usize::MAX).with(tolerance).run(top, &mut visit)?;
    }
    Ok(kept)
}
