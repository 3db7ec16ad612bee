//! The open root of a folder, for one scan or one batch of changes. Every directory is reached from here, so that no link
//! is followed and every mount point is compared with the anchors on the way.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::{Arc, OnceLock};

use kith_folders::OWN_DIRECTORY;
use kith_folders::index::is_within;
use kith_folders::scan::ScanConditions;
use kith_folders::status::{HoldReason, StopReason};
use kith_os::access::Access;
use kith_os::{CAPABILITIES, Dir, FileSystem, Meta, is_gone, unless_gone};
use kith_pieces::names::real;
use parking_lot::Mutex;

use super::caches::is_cache;
use super::guard::{MARKER, identity};
use super::site::Site;
use crate::book_db::BOOK_FILE;
use crate::identity::KEY_FILE;
use crate::pieces::place::split;
use crate::replicas::is_backup_of;

/// What a file system can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Abilities {
    /// Whether it stores which files are executable.
    pub modes: bool,
    /// Whether it stores dates as they are set.
    pub dates: bool,
    /// Whether a file only answers to its exact name, and not to another case, Unicode form or 8.3 alias.
    pub case: bool,
    /// Whether all changes on it cause notifications.
    pub notifies: bool,
    /// Whether a file keeps its inode number when it is renamed, or the disk is mounted again. Only then does a stamp
    /// identify a file.
    pub inodes: bool,
}

impl Abilities {
    /// What can be relied on without a test.
    fn of(file_system: FileSystem) -> Abilities {
        let native = file_system == FileSystem::Native;
        Abilities {
            modes: native && CAPABILITIES.modes,
            dates: native,
            case: native && !CAPABILITIES.aliases,
            notifies: file_system != FileSystem::Remote,
            inodes: native,
        }
    }

    /// Tests the root's file system on the marker. What a write-protected disk refuses counts as absent, so that its
    /// dates and modes change nothing elsewhere.
    fn test(root: &Dir, file_system: FileSystem) -> io::Result<Abilities> {
        const DATE_NS: i64 = 1_234_567_890_123_456_789;
        let own = root.child(OWN_DIRECTORY.as_bytes())?;
        let case =
            !CAPABILITIES.aliases && unless_gone(own.stat(&MARKER.to_ascii_uppercase()))?.is_none();
        let assumed = Abilities { case, ..Abilities::of(file_system) };
        if file_system == FileSystem::Native {
            return Ok(assumed);
        }
        let modes = own.open_file(MARKER)?.keeps_executable();
        let dated = own.set_modified(MARKER, DATE_NS).unwrap_or(false);
        Ok(Abilities {
            modes,
            dates: dated && own.stat(MARKER)?.modified_ns() == DATE_NS,
            ..assumed
        })
    }
}

/// An open directory of a folder.
#[derive(Debug)]
pub(super) struct Place {
    pub dir: Dir,
    pub path: String,
    pub abilities: Abilities,
    /// Whether it is on another file system than the root. Files cannot be renamed between the two.
    pub submounted: bool,
    device: u64,
    /// Whether this directory tells case apart, once a name in it has shown that.
    has_case: OnceLock<bool>,
    for_new: OnceLock<Access>,
}

impl Place {
    /// What a file gets that is created here.
    pub fn access_for_new(&self) -> io::Result<&Access> {
        match self.for_new.get() {
            Some(access) => Ok(access),
            None => self.dir.access_for_new().map(|access| self.for_new.get_or_init(|| access)),
        }
    }

    /// Whether an existing name is certainly spelled as it is listed. A single ext4 directory or ZFS dataset can ignore
    /// case although the root does not.
    fn is_exact(&self, name: &[u8]) -> io::Result<bool> {
        if !self.abilities.case || self.path.is_empty() {
            return Ok(self.abilities.case);
        }
        if let Some(has_case) = self.has_case.get() {
            return Ok(*has_case);
        }
        let twins = [name.to_ascii_uppercase(), name.to_ascii_lowercase()];
        let Some(twin) = twins.into_iter().find(|twin| twin != name) else {
            return self.is_exact_without_ascii(name);
        };
        let has_case = unless_gone(self.dir.stat(&twin))?.is_none();
        Ok(*self.has_case.get_or_init(|| has_case))
    }

    /// The same for a name without ASCII letters. Disks fold other letters differently, so it proves nothing for others.
    fn is_exact_without_ascii(&self, name: &[u8]) -> io::Result<bool> {
        let text = String::from_utf8_lossy(name);
        let twins = [text.to_uppercase(), text.to_lowercase()];
        let Some(twin) = twins.into_iter().find(|twin| *twin != text) else { return Ok(true) };
        // Not every disk takes SS for ß.
        let is_one_to_one =
            twin.len() == name.len() && twin.chars().count() == text.chars().count();
        Ok(is_one_to_one && unless_gone(self.dir.stat(twin.as_bytes()))?.is_none())
    }
}

/// The open root of a folder.
#[derive(Debug)]
pub(super) struct Root<'a> {
    pub site: &'a Site,
    pub conditions: Arc<ScanConditions>,
    pub top: Arc<Place>,
    /// The directories from the root to the one that was opened last.
    trail: Mutex<Vec<Arc<Place>>>,
    /// The names in directories, on disks that ignore case.
    listings: Mutex<BTreeMap<String, BTreeSet<Vec<u8>>>>,
}

/// Why a directory is not entered. The error is not one that [`is_gone`] takes for a missing path.
fn barred(why: &'static str) -> io::Error {
    io::Error::new(ErrorKind::Unsupported, why)
}

/// Whether an error means that a directory is left alone on purpose.
pub(super) fn is_barred(error: &io::Error) -> bool {
    error.kind() == ErrorKind::Unsupported && error.raw_os_error().is_none()
}

/// Whether a directory is the state directory of a kith daemon.
pub(super) fn holds_state(dir: &Dir) -> io::Result<bool> {
    let has = |name: &str| Ok::<bool, io::Error>(unless_gone(dir.stat(name.as_bytes()))?.is_some());
    Ok(has(BOOK_FILE)? && (has(KEY_FILE)? || has("control.token")?))
}

pub(super) const CASE_CLASH: &str = "its name differs only in case from another, or is its 8.3 short name, and this file system is case-insensitive";
pub(super) const NO_LINKS: &str =
    "symbolic links and junctions are not synced on this operating system";

impl<'a> Root<'a> {
    pub fn open(site: &'a Site) -> Result<Root<'a>, StopReason> {
        let (dir, conditions) = site.inspect()?;
        let describe = |dir: Dir| {
            let device = dir.meta()?.device;
            let mut tested = site.abilities.lock();
            let abilities = match tested.filter(|(known, _)| *known == device) {
                Some((_, abilities)) => abilities,
                None if site.detached.is_some() => {
                    tested.insert((device, Abilities::of(dir.file_system()?))).1
                }
                None => tested.insert((device, Abilities::test(&dir, dir.file_system()?)?)).1,
            };
            Ok(Place {
                path: String::new(),
                abilities,
                submounted: false,
                device,
                dir,
                has_case: OnceLock::new(),
                for_new: OnceLock::new(),
            })
        };
        let top = Arc::new(
            describe(dir).map_err(|error: io::Error| StopReason::Disk(error.to_string()))?,
        );
        Ok(Root { site, conditions, top, trail: Mutex::default(), listings: Mutex::default() })
    }

    /// Opens a directory of the folder.
    pub fn place(&self, path: &str) -> io::Result<Arc<Place>> {
        self.walk(path, &mut |_, _| Err(ErrorKind::NotFound.into()))
    }

    /// The directory and the metadata of a path, if anything is there.
    pub fn locate(&self, path: &str) -> io::Result<Option<(Arc<Place>, Meta)>> {
        let (above, name) = split(path);
        let name = real(name);
        let located =
            unless_gone(self.place(above).and_then(|place| Ok((place.dir.stat(&name)?, place))))?;
        match located {
            Some((meta, place)) if self.is_listed(&place, &name)? => Ok(Some((place, meta))),
            _ => self.check_mounted(path).map(|()| None),
        }
    }

    /// Opens a directory, and creates missing ones. `made` gets the parent and the path of each new one.
    pub fn make_place(
        &self,
        path: &str,
        mut made: impl FnMut(&str, &str),
    ) -> io::Result<Arc<Place>> {
        // A directory that was opened earlier may have been moved or removed since.
        self.forget_places();
        self.walk(path, &mut |above, path| {
            let name = real(split(path).1);
            match above.dir.make_dir(&name, false) {
                Err(error)
                    if error.kind() == ErrorKind::AlreadyExists
                        && !self.is_listed(above, &name)? =>
                {
                    Err(io::Error::other(CASE_CLASH))
                }
                Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
                _ => {
                    made(&above.path, path);
                    Ok(())
                }
            }
        })
    }

    /// Makes the next calls open their directories again.
    pub fn forget_places(&self) {
        self.trail.lock().clear();
    }

    fn walk(
        &self,
        path: &str,
        missing: &mut dyn FnMut(&Place, &str) -> io::Result<()>,
    ) -> io::Result<Arc<Place>> {
        let mut trail = self.trail.lock();
        trail.retain(|place| is_within(path, &place.path));
        loop {
            let above = Arc::clone(trail.last().unwrap_or(&self.top));
            if above.path.len() == path.len() {
                return Ok(above);
            }
            let start = above.path.len() + usize::from(!above.path.is_empty());
            let next = &path[..path[start..].find('/').map_or(path.len(), |slash| start + slash)];
            let place = match self.enter(&above, next) {
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    missing(&above, next)
                        .or_else(|error| self.check_mounted(path).and(Err(error)))?;
                    self.enter(&above, next)
                }
                entered => entered,
            };
            trail.push(Arc::new(place.or_else(|error| self.check_mounted(path).and(Err(error)))?));
        }
    }

    /// Fails if a path belongs to a file system that is missing.
    pub fn check_mounted(&self, path: &str) -> io::Result<()> {
        let guard = self.site.guard.lock();
        if guard.saved.anchors.is_unmounted(path) {
            Err(barred("its file system is not mounted"))
        } else {
            Ok(())
        }
    }

    /// Notes that there is no directory at a path, and so no mount point at or below it.
    pub fn observe_missing(&self, path: &str) {
        self.site.change_anchors(|anchors, _| {
            anchors
                .mounts_within(path)
                .iter()
                .fold(false, |changed, mount| anchors.observe_directory(mount, None) | changed)
        });
    }

    /// Opens a directory in another one. `path`: its path in the folder.
    pub fn enter(&self, above: &Place, path: &str) -> io::Result<Place> {
        let name = real(split(path).1);
        let opened = above.dir.child(&name).and_then(|dir| {
            if self.is_listed(above, &name)? { Ok(dir) } else { Err(ErrorKind::NotFound.into()) }
        });
        if opened.as_ref().is_err_and(is_gone) {
            self.observe_missing(path);
            self.check_mounted(path)?;
        }
        let dir = opened?;
        let meta = dir.meta()?;
        let file_system =
            (meta.mounted || meta.device != above.device).then(|| dir.file_system()).transpose()?;
        let mount = file_system.map(|file_system| identity(&meta, file_system));
        let conditions =
            self.site.change_anchors(|anchors, _| anchors.observe_directory(path, mount));
        if conditions.unverified.iter().any(|hold| hold.reason == HoldReason::Unmounted) {
            self.check_mounted(path)?;
        }
        if holds_state(&dir)? {
            self.site.keep_private(path);
            return Err(barred("it holds the state of a kith node"));
        }
        if is_backup_of(&self.site.folder.key.id(), &name, || self.site.path(path)) {
            return Err(barred("it is the backup of this folder"));
        }
        if self.site.options.lock().backup.excludes_caches && is_cache(&dir, &self.site.path(path))?
        {
            return Err(barred("it is a cache"));
        }
        let abilities = file_system.map_or(above.abilities, Abilities::of);
        Ok(Place {
            dir,
            path: path.to_owned(),
            abilities,
            submounted: above.submounted || mount.is_some(),
            device: meta.device,
            has_case: OnceLock::new(),
            for_new: OnceLock::new(),
        })
    }

    /// Whether an existing name is listed in exactly this spelling. A disk that ignores case opens others, too.
    pub fn is_listed(&self, place: &Place, name: &[u8]) -> io::Result<bool> {
        if place.is_exact(name)? {
            return Ok(true);
        }
        let mut listings = self.listings.lock();
        let names = listings.entry(place.path.clone()).or_default();
        if !names.contains(name) {
            *names = place.dir.list()?.into_iter().collect();
        }
        Ok(names.contains(name))
    }

    /// Notes that a name was removed from a directory.
    pub fn unlist(&self, place: &Place, name: &[u8]) {
        if let Some(names) = self.listings.lock().get_mut(&place.path) {
            names.remove(name);
        }
    }
}

#[cfg(test)]
mod tests {
    use kith_os::{Faults, Quirk};

    use super::*;

    #[test]
    fn a_directory_can_ignore_case_on_a_disk_that_does_not() {
        let home = tempfile::tempdir().unwrap();
        for name in ["Name", "фото", "дом", "ДОМ", "ß"] {
            std::fs::write(home.path().join(name), "").unwrap();
        }
        for (quirks, is_exact) in [(&[][..], true), (&[Quirk::IgnoresCase], false)] {
            let place = Place {
                dir: Dir::open(home.path(), &Faults::of_disk(quirks)).unwrap(),
                path: "games".into(),
                abilities: Abilities::of(FileSystem::Native),
                submounted: false,
                device: 0,
                has_case: OnceLock::new(),
                for_new: OnceLock::new(),
            };
            assert!(place.is_exact(b"2026").unwrap(), "it has one spelling, and proves nothing");
            let needs_no_listing =
                ["фото", "дом", "ß"].map(|name| place.is_exact(name.as_bytes()).unwrap());
            assert_eq!(needs_no_listing, [true, false, false]);
            assert_eq!(place.is_exact(b"Name").unwrap(), is_exact);
        }
    }
}
