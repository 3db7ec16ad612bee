//! The copies of what was sent from a pipe or a browser, and of databases that were sent while they
//! were open: `spool/NUMBER/NAME` in the state directory. An unfinished one is in `NUMBER.part`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use kith_os::space::Space;
use kith_os::sync::sync_dir_of;
use kith_os::{File, Open, name, path_from, private};
use kith_pieces::FileId;
use kith_pieces::deliveries::KEPT_MS;
use kith_pieces::names::{check_sent, portable, real};

use super::PieceStore;
use super::holding_area::{entries, set_aside, sync_above};
use crate::folders::IncompleteDatabase;
use crate::random_secret;

/// How long a received copy stays, because the command may still be sending it to other devices.
const RECEIVED_STAYS: Duration = Duration::from_hours(1);
/// How long a pipe may be silent.
const UNSHARED_STAYS: Duration = Duration::from_secs(86_400);

/// The directory of those copies.
#[derive(Debug)]
pub struct Spool(PathBuf);

impl Spool {
    /// That of a state directory.
    pub fn of(state: &Path) -> Spool {
        Spool(state.join("spool"))
    }

    /// Appends to a copy that has `at` bytes, and returns its path. An empty part ends it. The last
    /// part may be repeated, because its answer may be lost. A copy that cannot be written is removed.
    pub fn append(
        &self,
        number: u64,
        file_name: &str,
        at: u64,
        part: &[u8],
    ) -> io::Result<PathBuf> {
        let file_name = portable(file_name.as_bytes()).map_err(io::Error::other)?;
        check_sent(&file_name).map_err(io::Error::other)?;
        let file_name = real(&file_name);
        name::check(&file_name).map_err(io::Error::other)?;
        let ended = std::path::absolute(self.0.join(number.to_string()))?;
        let dir = ended.with_extension("part");
        let path = dir.join(&*path_from(&file_name));
        if path.parent() != Some(&dir) || path.file_name().is_none() {
            return Err(io::Error::other("its name must not be a path"));
        }
        private::create_dir_all(&dir)?;
        let mut file =
            OpenOptions::new().write(true).create(at == 0).truncate(false).open(&path)?;
        if !(at..=at.saturating_add(part.len() as u64)).contains(&file.metadata()?.len()) {
            return Err(io::Error::other("a part is missing or out of order"));
        }
        file.seek(SeekFrom::Start(at))?;
        let written = if part.is_empty() {
            file.sync_all().and_then(|()| sync_dir_of(&path))
        } else if Space::at(&dir)?.usable() < part.len() as u64 {
            Err(ErrorKind::StorageFull.into())
        } else {
            file.write_all(part)
        };
        drop(file);
        if written.is_err() {
            fs::remove_dir_all(&dir)?;
        } else if part.is_empty() {
            fs::rename(&dir, &ended)?;
            let path = ended.join(&*path_from(&file_name));
            return sync_above(&path).map(|()| path);
        }
        written.map(|()| path)
    }

    /// Stores the committed state of the database at a path, and returns the path of that copy. None
    /// if it changes during each attempt.
    pub(super) fn copy(
        &self,
        path: &Path,
        database: &IncompleteDatabase,
    ) -> io::Result<Option<PathBuf>> {
        let number = u64::from_be_bytes(*random_secret()?.first_chunk().expect("32 bytes"));
        let dir = std::path::absolute(self.0.join(number.to_string()))?;
        let copy = dir.join(path.file_name().ok_or(ErrorKind::InvalidInput)?);
        private::create_dir_all(&dir)?;
        let fill = || {
            if Space::at(&dir)?.usable() < path.metadata()?.len() {
                return Err(ErrorKind::StorageFull.into());
            }
            let is_whole = database.copy_to(&File::open(&copy, Open::MakeNew)?)?;
            sync_above(&copy).map(|()| is_whole)
        };
        let filled = fill();
        if !matches!(filled, Ok(true)) {
            fs::remove_dir_all(&dir)?;
        }
        Ok(filled?.then_some(copy))
    }

    /// Removes the copies that no delivery needs. Returns those that have left the list of files.
    pub fn tidy(
        &self,
        store: &PieceStore,
        open: &BTreeSet<FileId>,
        finished: &BTreeMap<FileId, bool>,
        now: SystemTime,
    ) -> io::Result<Vec<FileId>> {
        let rows = store.rows();
        // By number, because the state may be reached by another path than when a copy was shared.
        let shared = BTreeMap::from_iter(rows.iter().filter_map(|row| {
            let dir = row.path.parent()?;
            dir.parent()?.ends_with("spool").then_some((dir.file_name()?, row.file))
        }));
        let mut forgotten = Vec::new();
        for dir in entries(&self.0)?.into_iter().filter(|dir| dir.is_dir()) {
            let file = dir.file_name().and_then(|number| shared.get(number));
            let stays = match file {
                Some(file) if open.contains(file) => continue,
                Some(file) if finished.contains_key(file) => RECEIVED_STAYS,
                // A crash may have lost the record of a message that was sent.
                Some(_) => Duration::from_millis(KEPT_MS),
                None => UNSHARED_STAYS,
            };
            let written = entries(&dir)?.first().unwrap_or(&dir).metadata()?.modified()?;
            if written + stays < now {
                if let Some(file) = file {
                    store.forget(file).map_err(io::Error::other)?;
                    forgotten.push(*file);
                }
                if file.is_none() && dir.extension().is_none() {
                    set_aside(&self.0, &dir)?;
                } else {
                    fs::remove_dir_all(&dir)?;
                }
            }
        }
        Ok(forgotten)
    }
}

#[cfg(test)]
mod tests {
    use super::super::StoreLimits;
    use super::*;

    #[test]
    fn a_copy_stays_until_it_is_received_and_an_abandoned_one_for_a_day() {
        let state = tempfile::tempdir().unwrap();
        let (store, _) = PieceStore::open(None, StoreLimits::default()).unwrap();
        let spool = Spool::of(state.path());
        let [_, abandoned, _] =
            [1, 2, 3].map(|number| spool.append(number, "a", 0, b"text").unwrap());
        let repeated = spool.append(1, "a", 0, b"text").unwrap();
        assert_eq!(fs::read(repeated).unwrap(), b"text");
        for (name, at) in [("a", 0), ("a", 5), ("..", 0), ("", 0), ("../b", 0)] {
            assert!(spool.append(1, name, at, b"abc").is_err(), "{name} {at}");
        }
        let [sent, _unlisted] = [1, 3].map(|number| spool.append(number, "a", 4, b"").unwrap());
        let file = store.share(&sent, &|_, _| true).unwrap().known.file;
        let left = |hours: u32, open: &[FileId]| {
            let now = SystemTime::now() + RECEIVED_STAYS * hours;
            spool
                .tidy(&store, &open.iter().copied().collect(), &[(file, false)].into(), now)
                .unwrap();
            (sent.exists(), abandoned.exists())
        };
        assert_eq!(left(0, &[]), (true, true));
        assert_eq!(left(9_000, &[file]), (true, false));
        assert_eq!(left(2, &[]), (false, false));
        assert_eq!(store.info(&file), None);
        let aside = entries(&state.path().join("unlisted")).unwrap();
        assert_eq!(
            Vec::from_iter(aside.iter().map(|dir| fs::read(dir.join("a")).unwrap())),
            [b"text"]
        );
    }
}
