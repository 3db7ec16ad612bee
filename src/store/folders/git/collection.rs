//! Decides whether objects may go that git has deleted on another device.
//!
//! Mostly they are in another pack now. Otherwise `git gc` has pruned them, but work on another
//! device may need them. A `gc` packs all that its device needs, so its pack shows what it has
//! seen.

use std::collections::btree_map::Entry as Slot;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use data_encoding::HEXLOWER;
use kith_folders::entry::Entry;
use kith_folders::git::references::named_objects;
use kith_folders::git::{Class, GitFile, listed_class};
use kith_folders::index::{Row, join};
use kith_os::unless_gone;
use kith_pieces::names::{portable, portable_path};

use super::super::applier::remove_tree;
use super::super::root::Root;
use super::super::site::Site;
use super::super::stamp::stamp;
use super::objects::Objects;
use super::{content_of, index, packed, read, reftable, row};
use crate::pieces::place::split;

/// The ids from which git reaches all that it needs; none if they cannot be read.
type Tips = Option<BTreeSet<Vec<u8>>>;

/// What one batch of changes has read.
#[derive(Default)]
pub struct Collections {
    /// Those of the last repository.
    objects: Option<(String, Objects)>,
    /// Whether a pack shows all work to a device, by repository, device and pack.
    verdicts: BTreeMap<(String, String, Option<String>), bool>,
    without_caches: BTreeSet<String>,
}

impl Collections {
    /// Whether a file must stay although a member has deleted it.
    pub fn is_needed(&mut self, root: &Root, file: GitFile, deletion: &Entry) -> io::Result<bool> {
        let (directory, name) = split(file.name);
        if file.class == Class::Table {
            return reftable::is_listed(&root.place(&file.sibling(directory))?.dir, name);
        }
        let objects = match self.objects.take().filter(|(last, _)| last == file.repository) {
            Some(last) => last,
            None => (file.repository.to_owned(), Objects::read(root.site, file.repository)?),
        };
        let (_, objects) = &*self.objects.insert(objects);
        let gc = match HEXLOWER.decode(format!("{}{name}", split(directory).1).as_bytes()) {
            Ok(id) if objects.is_packed(&id)? => return Ok(false),
            Ok(_) => pack_of_gc(root.site, file, objects, deletion, ("", i64::MIN))?,
            Err(_) => {
                let pack = name.rsplit_once('.').map_or(name, |(pack, _)| pack);
                let Some(written_ns) = objects.date_of_pack(pack)? else { return Ok(false) };
                if objects.is_redundant(pack)? {
                    return Ok(false);
                }
                // Two devices may each have deleted the pack that the other has kept.
                match pack_of_gc(root.site, file, objects, deletion, (pack, written_ns))? {
                    None => return Ok(true),
                    gc => gc,
                }
            }
        };
        let has_seen_all = match self.verdicts.entry((
            file.repository.into(),
            deletion.by.to_string(),
            gc.cloned(),
        )) {
            Slot::Occupied(known) => *known.get(),
            Slot::Vacant(slot) => {
                *slot.insert(shows_all(objects, gc, tips(root, file.repository, &deletion.by)?)?)
            }
        };
        Ok(!has_seen_all)
    }

    /// Removes the caches that may name an object that is about to go, as git does.
    pub fn drop_caches(&mut self, root: &Root, object: GitFile) -> io::Result<()> {
        if self.without_caches.contains(object.repository) {
            return Ok(());
        }
        for directory in ["objects/info", "objects/pack"].map(|name| object.sibling(name)) {
            let Some(place) = unless_gone(root.place(&directory))? else { continue };
            for name in place.dir.list()? {
                if root
                    .site
                    .git()
                    .class_of(&format!("{directory}/{}", String::from_utf8_lossy(&name)))
                    == Some(Class::Cache)
                {
                    unless_gone(remove_tree(&place.dir, &name, 1))?;
                }
            }
        }
        self.without_caches.insert(object.repository.to_owned());
        Ok(())
    }
}

/// The last pack of reachable objects that a device has written before a deletion, and after the
/// pack that it has deleted.
fn pack_of_gc<'a>(
    site: &Site,
    file: GitFile,
    objects: &'a Objects,
    deletion: &Entry,
    (deleted, since_ns): (&str, i64),
) -> io::Result<Option<&'a String>> {
    let mut last = None;
    for pack in objects.packs.keys().filter(|pack| *pack != deleted) {
        if let Some(written_ns) = objects.date_of_pack(pack)?
            && (since_ns..=deletion.modified_ns).contains(&written_ns)
            && objects.date("pack", &format!("{pack}.mtimes"))?.is_none()
            && published_by(site, &file.sibling(&format!("objects/pack/{pack}.idx")), &deletion.by)?
                .is_some()
        {
            last = last.max(Some((written_ns, pack)));
        }
    }
    Ok(last.map(|(_, pack)| pack))
}

/// Whether a pack has all of these objects that the repository has.
fn shows_all(objects: &Objects, pack: Option<&String>, tips: Tips) -> io::Result<bool> {
    let Some(tips) = tips else { return Ok(false) };
    let pack = pack.and_then(|pack| objects.packs.get(pack));
    for id in tips.iter().filter(|id| !pack.is_some_and(|pack| pack.contains(id))) {
        if objects.is_loose(id)? || objects.is_packed(id)? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn published_by(site: &Site, path: &str, device: &str) -> io::Result<Option<Row>> {
    Ok(row(site, path)?.filter(|row| row.local_change.is_none() && *row.entry.by == *device))
}

/// What the references, logs and indexes name, except those that a device has written itself.
fn tips(root: &Root, repository: &str, device: &str) -> io::Result<Tips> {
    let site = root.site;
    if root.conditions.unknown_repositories.contains(repository) {
        return Ok(None);
    }
    let mut tips = BTreeSet::new();
    let mut loose = BTreeSet::new();
    let mut directories = vec![repository.to_owned()];
    while let Some(directory) = directories.pop() {
        let Some(place) = unless_gone(root.place(&directory))? else { continue };
        for name in place.dir.list()? {
            let Some(meta) = unless_gone(place.dir.stat(&name))? else { continue };
            let Ok(name) = portable(&name) else { return Ok(None) };
            let path = join(&directory, &name);
            let name = path[repository.len()..].trim_start_matches('/');
            let linked = name.strip_prefix("worktrees/").and_then(|rest| rest.split_once('/'));
            let name = linked.map_or(name, |(_, name)| name);
            let is_searched =
                matches!(name.split('/').next(), Some("refs" | "logs" | "reftable" | "worktrees"));
            if meta.is_dir() && is_searched {
                directories.push(path);
                continue;
            }
            let is_theirs = published_by(site, &path, device)?
                .is_some_and(|row| row.stamp == Some(stamp(&meta)));
            match listed_class(name).filter(|_| meta.is_file() && !is_theirs) {
                Some(Class::TableList) => return Ok(None),
                Some(Class::Index) => {
                    index::visit(site, &path, &mut |_, file| _ = tips.insert(file.object.to_vec()))?
                }
                Some(class)
                    if class == Class::Reference || class == Class::Bookkeeping && is_searched =>
                {
                    let Some(text) = read(site, &path)? else { continue };
                    tips.extend(named_objects(&text));
                }
                _ => {}
            }
            loose.insert(path);
        }
    }
    let all = packed::all(site, repository)?;
    for name in all.names(b"") {
        let path = join(repository, &portable_path(name).unwrap_or_default());
        let value = all.value(name).unwrap_or_default();
        let theirs = published_by(site, &path, device)?.and_then(|row| row.entry.kind.content());
        if !loose.contains(&path) && theirs != Some(content_of(&value)) {
            tips.extend(named_objects(&value));
        }
    }
    Ok(Some(tips))
}
