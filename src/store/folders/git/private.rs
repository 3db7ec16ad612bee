//! Keeps a private file from leaving inside a repository. `git commit -a` and `git stash` store the
//! file of a tracked path whatever the rules say, and a member's `!` rule overrides `info/exclude`.
//!
//! Git names an object after its content, so the ids of the private files show which objects they
//! are. Such an object is withheld, and the repository's other changes wait as for an unreadable one.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use data_encoding::HEXLOWER;
use kith_folders::git::index::BlobIds;
use kith_folders::git::{Class, GitFile, is_in_git};
use kith_folders::index::{Stamp, join};
use kith_os::{Meta, unless_gone};
use kith_pieces::names::portable;
use parking_lot::Mutex;

use super::super::site::{Site, descend};
use super::super::sources::open_live;
use super::super::stamp::stamp;
use super::objects::Objects;
use super::{row, work_trees};
use crate::pieces::place::split;

/// A file of up to this size is read at once. Only then does it also count with git's line ends.
const PART_BYTES: u64 = 16 << 20;

pub const HAS_PRIVATE: &str = "git has stored a private file, so the repository's changes wait; \
    include what is kept private, or take it out of git (docs/reference/folders.md)";

type Ids = BTreeSet<Vec<u8>>;

/// The stamps and the ids of the private files, when they were last read.
#[derive(Debug, Default)]
pub struct PrivateIds(Mutex<BTreeMap<String, (Stamp, Ids)>>);

fn loose_id(file: GitFile) -> Option<Vec<u8>> {
    let name = file.name.strip_prefix("objects/").filter(|_| file.class == Class::Object)?;
    HEXLOWER.decode(name.replace('/', "").as_bytes()).ok()
}

fn loose_path(repository: &str, id: &[u8]) -> String {
    let id = HEXLOWER.encode(id);
    join(repository, &format!("objects/{}/{}", &id[..2], &id[2..]))
}

fn ids_of(site: &Site, path: &str, meta: &Meta) -> io::Result<Ids> {
    let file = open_live(site, path)?;
    let (mut ids, mut part) = (BlobIds::new(meta.bytes), Vec::new());
    for at in (0..meta.bytes).step_by(PART_BYTES as usize) {
        part.resize((meta.bytes - at).min(PART_BYTES) as usize, 0);
        file.read_at(&mut part, at)?;
        ids.update(&part);
    }
    let lines = part.split_inclusive(|byte| *byte == b'\n');
    let lines =
        lines.flat_map(|line| line.strip_suffix(b"\r\n").map_or([line, b""], |it| [it, b"\n"]));
    let converted = BlobIds::of(&Vec::from_iter(lines).concat());
    Ok(ids.finish().into_iter().chain(converted).collect())
}

/// The ids of the private files in work trees, and of the objects that are withheld already. An
/// empty file has nothing to hide.
fn private_ids(site: &Site) -> io::Result<Ids> {
    let (mut ids, mut open, git) = (Ids::new(), Vec::new(), site.git());
    for path in site.private_files() {
        ids.extend(git.file(&path).and_then(loose_id));
        if !is_in_git(&path) && work_trees::top_of(site, &path)?.is_some() {
            open.push(path);
        }
    }
    let (known, mut now) = (&mut *site.private_ids.0.lock(), BTreeMap::new());
    while let Some(path) = open.pop() {
        let Some(meta) = site.stat(&path)? else { continue };
        if meta.is_dir() {
            let names =
                unless_gone(descend(site.open_root()?, &path, None).and_then(|it| it.list()))?;
            let names = names.iter().flatten().filter_map(|name| portable(name).ok());
            open.extend(names.map(|name| join(&path, &name)));
        } else if meta.is_file() && meta.bytes > 0 {
            let own = match known.remove(&path).filter(|(known, _)| *known == stamp(&meta)) {
                Some((_, own)) => own,
                None => ids_of(site, &path, &meta)?,
            };
            ids.extend(own.iter().cloned());
            now.insert(path, (stamp(&meta), own));
        }
    }
    *known = now;
    Ok(ids)
}

/// Fails if a repository has a private file that the members lack. Its id is then withheld, even if
/// the file changes. `new`: the files of objects that are about to be published.
pub fn check(site: &Site, repository: &str, new: &[GitFile]) -> io::Result<()> {
    let ids = private_ids(site)?;
    if ids.is_empty() {
        return Ok(());
    }
    let objects = Objects::read(site, repository)?;
    let mut packs = new.iter().filter_map(|file| split(file.name).1.strip_suffix(".pack"));
    if packs.any(|pack| !objects.packs.contains_key(pack)) {
        return Err(io::Error::other("a pack has no index, and may hold a private file"));
    }
    let mut stored = Vec::new();
    for id in &ids {
        let packs = objects.packs.iter().filter(|(_, ids)| ids.contains(id));
        let mut files = Vec::from_iter(
            packs.map(|(pack, _)| join(repository, &format!("objects/pack/{pack}.pack"))),
        );
        if files.is_empty() && !objects.is_loose(id)? {
            continue;
        }
        // A row shows that the members have it anyway, or have had it until a `git gc`.
        files.push(loose_path(repository, id));
        let rows = io::Result::<Vec<_>>::from_iter(files.iter().map(|path| row(site, path)))?;
        stored.extend(files.pop().filter(|_| rows.iter().all(Option::is_none)));
    }
    site.withhold_paths(&stored)?;
    if stored.is_empty() { Ok(()) } else { Err(io::Error::other(HAS_PRIVATE)) }
}
