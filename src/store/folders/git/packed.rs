//! A reference is its value. One that is only in `packed-refs` is scanned and served as the file
//! that it would otherwise be, and gets that file only when it is about to be changed.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use kith_folders::entry::Kind;
use kith_folders::git::references::{PackedRefs, last_logged_ns};
use kith_folders::git::{GitFile, PACKED_REFS};
use kith_folders::index::{Row, Seen, Stamp, above, fnv1a, join};
use kith_os::{File, unless_gone};
use kith_pieces::names::{real, real_path};
use parking_lot::Mutex;

use super::super::created::create_whole;
use super::super::root::{CASE_CLASH, Root};
use super::super::site::Site;
use super::super::sources::open_live;
use super::super::stamp::{stamp, unsettled};
use super::lock::Lock;
use super::{content_of, read, read_all, rewrite, row};
use crate::pieces::place::split;

/// The last line of a log is looked for in this many bytes.
const LOG_TAIL_BYTES: u64 = 4_096;

/// The packed references that were read last, with their path and stamp.
#[derive(Debug, Default)]
pub struct LastPacked(Mutex<Option<(String, Stamp, Arc<PackedRefs>)>>);

/// The packed references of a repository.
pub fn all(site: &Site, repository: &str) -> io::Result<Arc<PackedRefs>> {
    let path = join(repository, PACKED_REFS);
    let Some(file) = unless_gone(open_live(site, &path))? else { return Ok(Arc::default()) };
    let meta = file.meta()?;
    let mut last = site.packed.0.lock();
    if let Some((.., packed)) =
        last.as_ref().filter(|last| last.0 == path && last.1 == stamp(&meta))
    {
        return Ok(Arc::clone(packed));
    }
    let is_settled = unsettled(&meta).is_zero();
    let packed = PackedRefs::parse(read_all(&file)?).map(Arc::new);
    let packed = packed.ok_or_else(|| io::Error::other(format!("{path} is damaged")))?;
    *last = is_settled.then(|| (path, stamp(&meta), Arc::clone(&packed)));
    Ok(packed)
}

/// The packed value of a path. It counts only if the path was found missing before this call.
pub fn value(site: &Site, path: &str) -> io::Result<Option<Vec<u8>>> {
    let Some(file) = site.git().file(path).filter(|file| file.may_be_packed()) else {
        return Ok(None);
    };
    Ok(all(site, file.repository)?.value(&real_path(file.name)))
}

/// Whether a path is packed with the content of this file.
pub fn has(site: &Site, path: &str, kind: &Kind) -> io::Result<bool> {
    Ok(value(site, path)?.is_some_and(|value| kind.content() == Some(content_of(&value))))
}

/// Whether a directory has packed references, and so is not empty.
pub fn fills(site: &Site, directory: &str) -> io::Result<bool> {
    let inside = format!("{directory}/");
    let Some(file) = site.git().file(&inside).filter(|file| file.may_be_packed()) else {
        return Ok(false);
    };
    Ok(all(site, file.repository)?.names(&real_path(file.name)).next().is_some())
}

/// What a scan sees of a path without a file. Packing changes neither its date nor its stamp.
pub fn seen(site: &Site, path: &str, row: Option<&Row>) -> io::Result<Option<(Seen, Stamp)>> {
    let Some((value, file)) = value(site, path)?.zip(site.git().file(path)) else {
        return Ok(None);
    };
    let content = content_of(&value);
    let own_stamp = Stamp(fnv1a(value.into_iter()));
    let known =
        row.into_iter().flat_map(|row| [(row.seen(), row.stamp), (Seen::of(&row.entry), None)]);
    if let Some((seen, stamp)) =
        known.into_iter().find(|(seen, _)| seen.kind.content() == Some(content))
    {
        return Ok(Some((seen, stamp.unwrap_or(own_stamp))));
    }
    let kind = Kind::File { content, executable: false };
    Ok(Some((Seen { kind, modified_ns: date(site, file)? }, own_stamp)))
}

/// When a reference got its value. The date decides a conflict.
fn date(site: &Site, file: GitFile) -> io::Result<i64> {
    if let Some(log) = unless_gone(open_live(site, &file.sibling(&format!("logs/{}", file.name))))?
    {
        let bytes = log.meta()?.bytes;
        let mut tail = vec![0; bytes.min(LOG_TAIL_BYTES) as usize];
        log.read_at(&mut tail, bytes.saturating_sub(LOG_TAIL_BYTES))?;
        if let Some(logged_ns) = last_logged_ns(&String::from_utf8_lossy(&tail)) {
            return Ok(logged_ns);
        }
    }
    Ok(open_live(site, &file.sibling(PACKED_REFS))?.meta()?.modified_ns())
}

/// A file that is about to be replaced or removed, if it still has this content.
pub struct Leaving<'a> {
    pub path: &'a str,
    pub kind: &'a Kind,
    pub is_removed: bool,
}

/// Gives the packed references among these paths files of their own, which means the same to git.
/// Those that are to be removed also leave `packed-refs`. Returns the stamps of the new files, and
/// the errors by repository. The caller holds [`Site::applying`].
pub fn loosen<'a>(
    root: &Root,
    files: impl Iterator<Item = Leaving<'a>>,
) -> (BTreeMap<String, Stamp>, BTreeMap<String, io::Error>) {
    let mut repositories: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for leaving in files.filter(|one| one.kind.has_content()) {
        if let Some(file) =
            root.conditions.filter.git.file(leaving.path).filter(|file| file.may_be_packed())
        {
            repositories.entry(file.repository).or_default().push((file.name, leaving));
        }
    }
    let mut stamps = BTreeMap::new();
    let errors = repositories.into_iter().filter_map(|(repository, files)| {
        Some((
            repository.to_owned(),
            unless_gone(loosen_in(root, repository, &files, &mut stamps)).err()?,
        ))
    });
    let errors = errors.collect();
    (stamps, errors)
}

fn loosen_in(
    root: &Root,
    repository: &str,
    files: &[(&str, Leaving)],
    stamps: &mut BTreeMap<String, Stamp>,
) -> io::Result<()> {
    let site = root.site;
    let is_loose = |path: &str| io::Result::Ok(site.stat(path)?.is_some_and(|meta| !meta.is_dir()));
    let packed = all(site, repository)?;
    let mut is_needed = false;
    for (_, file) in files.iter().filter(|(name, _)| packed.value(&real_path(name)).is_some()) {
        is_needed = is_needed || file.is_removed || !is_loose(file.path)?;
    }
    if !is_needed {
        return Ok(());
    }
    let git = root.place(repository)?;
    let _lock = Lock::take(site, &git, PACKED_REFS.as_bytes())?;
    let packed = all(site, repository)?;
    let access = git.dir.open_file(PACKED_REFS.as_bytes())?.access()?;
    let write = |file: &File, text: &[u8]| {
        file.write_at(text, 0)
            .and_then(|()| file.set_access(&access, false))
            .and_then(|()| file.sync())
    };
    let mut removed = BTreeSet::new();
    let mut directories = BTreeSet::new();
    for (name, Leaving { path, kind, is_removed }) in files {
        let Some(value) = packed.value(&real_path(name)) else { continue };
        let loose = if is_loose(path)? { read(site, path)? } else { None };
        if kind.content() != Some(content_of(loose.as_ref().unwrap_or(&value))) {
            continue;
        }
        if loose.is_none() {
            let (above, own_name) = split(path);
            let (place, own_name) = (root.make_place(above, |_, _| {})?, real(own_name));
            let modified_ns = row(site, path)?.map(|row| row.seen().modified_ns);
            unless_gone(place.dir.remove_dir(&own_name))?;
            create_whole(site, &place.dir, &own_name, |file| {
                write(file, &value)?;
                modified_ns.map_or(Ok(()), |ns| file.set_modified(ns))
            })?;
            // Git may have been faster.
            let file = place.dir.open_file(&own_name)?;
            if read_all(&file)? != value {
                continue;
            }
            stamps.insert((*path).to_owned(), stamp(&file.meta()?));
            directories.insert(above);
        }
        removed.extend(is_removed.then(|| real_path(name).into_owned()));
    }
    if removed.is_empty() {
        return Ok(());
    }
    directories.into_iter().try_for_each(|path| root.place(path)?.dir.sync())?;
    match packed.without(|name| removed.contains(name)) {
        Some(text) => rewrite(site, (&git, PACKED_REFS), &text, None)?,
        None => git.dir.remove_file(PACKED_REFS.as_bytes())?,
    }
    git.dir.sync()
}

/// Whether a reference can have no file, because the disk takes its name for another that is there.
pub fn clashes(root: &Root, path: &str) -> io::Result<bool> {
    let git = &root.conditions.filter.git;
    if root.top.abilities.case || !git.file(path).is_some_and(GitFile::may_be_packed) {
        return Ok(false);
    }
    for path in above(path).rev().chain([path]) {
        if root.locate(path)?.is_none() {
            return Ok(root.site.stat(path)?.is_some());
        }
    }
    Ok(false)
}

/// Changes such a reference in `packed-refs` itself. Returns false unless it was as `old` says.
pub fn set(root: &Root, file: GitFile, old: &Kind, new: Option<&[u8]>) -> io::Result<bool> {
    let (site, git) = (root.site, root.place(file.repository)?);
    let _lock = Lock::take(site, &git, PACKED_REFS.as_bytes())?;
    let (packed, name) = (all(site, file.repository)?, real_path(file.name));
    if packed.value(&name).map(|value| content_of(&value)) != old.content() {
        return Ok(false);
    }
    let text = packed.with(&name, new).ok_or_else(|| io::Error::other(CASE_CLASH))?;
    rewrite(site, (&git, PACKED_REFS), &text, None)?;
    git.dir.sync().map(|()| true)
}
