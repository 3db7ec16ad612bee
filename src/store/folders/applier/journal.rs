//! The journal names changes before they are made. After a crash or a failed step, it tells what each temporary file is,
//! and which files in the folder came from other members.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};

use kith_folders::entry::{Entry, Kind};
use kith_folders::event::Apply;
use kith_folders::git::GitFile;
use kith_folders::history::Fate;
use kith_folders::index::{Row, Stamp};
use kith_os::{Dir, unless_gone};
use kith_pieces::names::{check_path, real};
use serde::{Deserialize, Serialize};

use super::super::git;
use super::super::hash::kind_of;
use super::super::history::History;
use super::super::partial::partial_name;
use super::super::site::Site;
use super::super::staging::NEW;
use super::super::stamp::stamp;
use super::stage::{Role, temporary_name};
use super::{Applier, Done};
use crate::database::{decode, encode};
use crate::pieces::place::split;
use crate::unix_ms;

/// The journal in the staging directory, and the one of format 2.
const JOURNAL: &[u8] = b"changes";
const JOURNAL_OF_FORMAT_2: &[u8] = b"journal";
/// Maximum number of changes that stay in the journal while the index takes no writes.
const UNSAVED_MAX: usize = 16_384;
/// Maximum size of a journal that is read.
const JOURNAL_BYTES_MAX: usize = 256 << 20;

/// A change, and the number that its temporary files are named after.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Planned {
    pub number: u64,
    pub change: Apply,
}

/// A change in the journal of format 2.
#[derive(Debug, Deserialize)]
struct PlannedInFormat2 {
    number: u64,
    path: String,
    entry: Entry,
    known: Option<Stamp>,
    keep: Option<(String, Row)>,
}

/// The changes of a folder that must stay in its journal.
#[derive(Debug)]
pub(in crate::folders) struct Unfinished {
    /// Whether the journal of the last run has been dealt with.
    pub recovered: bool,
    next_number: u64,
    /// Changes that have left temporary files, and whether their path is empty because of that.
    interrupted: Vec<(Planned, bool)>,
    /// Changes whose rows are not in the database yet.
    unsaved: Vec<Planned>,
    /// Directories that have refused a rename from or to the staging directory.
    pub(super) distant: BTreeSet<String>,
}

impl Default for Unfinished {
    fn default() -> Unfinished {
        // An earlier run may have left files with lower numbers.
        Unfinished {
            recovered: false,
            next_number: unix_ms().saturating_mul(1_000),
            interrupted: Vec::new(),
            unsaved: Vec::new(),
            distant: BTreeSet::new(),
        }
    }
}

impl Unfinished {
    pub(super) fn plan(&mut self, change: Apply) -> Planned {
        self.next_number += 1;
        Planned { number: self.next_number, change }
    }

    pub(super) fn add(&mut self, planned: Planned, displaced: bool) {
        self.interrupted.push((planned, displaced));
    }

    /// Notes a batch whose rows could not be saved, or that all rows are saved now.
    pub(super) fn keep_unsaved(&mut self, batch: Option<&[Planned]>) {
        match batch {
            Some(batch) => self.unsaved.extend_from_slice(batch),
            None => self.unsaved.clear(),
        }
        self.unsaved.drain(..self.unsaved.len().saturating_sub(UNSAVED_MAX));
    }

    pub fn is_empty(&self) -> bool {
        self.interrupted.is_empty()
    }

    pub(super) fn concerns(&self, path: &str) -> bool {
        self.interrupted.iter().any(|(planned, _)| &*planned.change.path == path)
    }

    /// Whether the file of a path is at a temporary name. It is then not deleted.
    pub fn displaces(&self, path: &str) -> bool {
        self.interrupted
            .iter()
            .any(|(planned, displaced)| *displaced && &*planned.change.path == path)
    }
}

impl Applier<'_> {
    /// Writes the journal: what is left from earlier batches, and this one. It is not synced. After a loss of power, a
    /// file from another member may count as a local change, and displaced files go to the history without their names.
    pub(super) fn write_journal(&self, batch: &[Planned]) -> io::Result<()> {
        let unfinished = self.site.unfinished.lock();
        let earlier = unfinished
            .unsaved
            .iter()
            .chain(unfinished.interrupted.iter().map(|(planned, _)| planned));
        let all: Vec<&Planned> =
            earlier.chain(batch).filter(|planned| planned.change.export.is_none()).collect();
        if all.is_empty() {
            return unless_gone(self.staging.remove_file(JOURNAL)).map(drop);
        }
        let file = unless_gone(self.staging.open_writable(JOURNAL))?
            .map_or_else(|| self.staging.create_file(JOURNAL), Ok)?;
        file.write_at(&encode(&all), 0)
    }

    fn read_journal(&self) -> io::Result<Vec<Planned>> {
        let read = |name: &[u8]| {
            unless_gone(
                self.staging.open_file(name).and_then(|file| file.read_at_most(JOURNAL_BYTES_MAX)),
            )
            .map(Option::unwrap_or_default)
        };
        // A damaged journal counts as empty. A longer one may have left bytes at the end.
        let mut planned: Vec<Planned> = postcard::from_bytes(&read(JOURNAL)?).unwrap_or_default();
        for old in decode::<Vec<PlannedInFormat2>>(&read(JOURNAL_OF_FORMAT_2)?).unwrap_or_default()
        {
            let row = self.site.tables().row(&self.site.id, &old.path).map_err(io::Error::other)?;
            let change = Apply {
                folder: self.site.id,
                path: old.path.into(),
                fate: if old.entry.kind.is_live() { Fate::Replaced } else { Fate::Deleted },
                row: Row::new(old.entry, None),
                known: old.known,
                old: row.map_or(Kind::Deleted, |row| row.kind().clone()),
                keep: old.keep.map(|(path, row)| (path.into(), row)),
                at_ms: self.at_ms,
                export: None,
                moved_from: None,
                urgent: false,
                is_collection: false,
            };
            planned.push(Planned { number: old.number, change });
        }
        planned.retain(|planned| {
            planned.change.folder == self.site.id && check_path(&planned.change.path).is_ok()
        });
        Ok(planned)
    }

    /// Finishes the changes that an earlier run has begun, and saves the rows of those that it made.
    pub fn recover(site: &Site) -> io::Result<()> {
        let _applying = site.applying.lock();
        if unless_gone(site.open_own(NEW, false))?.is_none() && site.inspect().is_ok() {
            // Nothing was ever applied here, and the disk may be read-only.
            site.unfinished.lock().recovered = true;
            return Ok(());
        }
        let mut applier = Applier::new(site, unix_ms()).map_err(io::Error::other)?;
        applier.finish_unfinished();
        let mut rows = Vec::new();
        for planned in applier.read_journal()? {
            let change = &planned.change;
            if site.unfinished.lock().concerns(&change.path) {
                continue;
            }
            match applier.finish(&planned).and_then(|done| applier.outcome(change, done)) {
                Ok(done) => rows.extend(done.iter().flat_map(|done| applier.rows(change, done))),
                Err(error) => {
                    log::warn!(
                        "cannot finish a change to {} yet: {error}",
                        site.path(&change.path).display()
                    );
                    site.unfinished.lock().add(planned, true);
                }
            }
            applier.touched.extend(rows.last().map(|row| split(&row.path).0.to_owned()));
        }
        applier.sync_directories()?;
        let saved = site.save(rows, None);
        site.unfinished.lock().recovered = true;
        saved.map_err(io::Error::other)?;
        site.unfinished.lock().keep_unsaved(None);
        applier.write_journal(&[])?;
        unless_gone(applier.staging.remove_file(JOURNAL_OF_FORMAT_2))?;
        if site.unfinished.lock().is_empty() { applier.clear_away() } else { Ok(()) }
    }

    /// The result of an interrupted change, if it was made and the index does not know that yet.
    fn outcome(&self, change: &Apply, done: Done) -> io::Result<Option<Done>> {
        let row = self.site.tables().row(&self.site.id, &change.path).map_err(io::Error::other)?;
        let unsaved = row.as_ref().is_none_or(|row| {
            row.entry != change.row.entry || row.local_change != change.row.local_change
        });
        // A reference that was packed has got a file for the change, and with it another stamp.
        let is_loosened = self.site.git().file(&change.path).is_some_and(GitFile::may_be_packed)
            && row.as_ref().is_some_and(|row| {
                row.kind().is_like(&change.old)
                    && row.entry.version.partial_cmp(&change.row.entry.version)
                        != Some(Ordering::Greater)
            });
        if !unsaved || row.and_then(|row| row.stamp) != change.known && !is_loosened {
            return Ok(None);
        }
        let (above, name) = split(&change.path);
        let name = real(name);
        let here = unless_gone(
            self.root.place(above).and_then(|place| Ok((place.dir.stat(&name)?, place))),
        )?;
        let Some((meta, place)) = here else {
            return Ok(match git::packed::seen(self.site, &change.path, None)? {
                Some((seen, stamp)) => seen
                    .kind
                    .is_like(change.row.kind())
                    .then_some(Done { stamp: Some(stamp), ..done }),
                None => (!change.row.kind().is_live()).then_some(done),
            });
        };
        let is_refreshed = match change.row.kind().content() {
            Some(content) if meta.is_file() && self.site.git().is_index(&change.path) => {
                git::index::is_refreshed(self.site, &place.dir.open_file(&name)?, content)?
            }
            _ => false,
        };
        let made = Some(stamp(&meta)) != change.known
            && (is_refreshed
                || kind_of(&place.dir, &name, &meta)?
                    .is_some_and(|kind| kind.is_like(change.row.kind())));
        Ok(made.then(|| Done { stamp: Some(stamp(&meta)), ..done }))
    }

    /// Tries again to put away the temporary files of failed changes.
    pub fn retry(site: &Site) {
        let _applying = site.applying.lock();
        // If the folder cannot be opened, this is tried when it is back.
        if !site.unfinished.lock().is_empty()
            && let Ok(applier) = Applier::new(site, unix_ms())
        {
            applier.finish_unfinished();
        }
    }

    fn finish_unfinished(&self) {
        let interrupted = self.site.unfinished.lock().interrupted.clone();
        for (planned, _) in interrupted {
            if self
                .finish(&planned)
                .inspect_err(|error| log::debug!("{}: {error}", planned.change.path))
                .is_ok()
            {
                self.site
                    .unfinished
                    .lock()
                    .interrupted
                    .retain(|(other, _)| other.number != planned.number);
                self.site.history.reconcile_soon();
            }
        }
    }

    /// Puts away the temporary files of a failed change, now or later.
    pub(super) fn finish_or_keep(&self, planned: &Planned, displaced: bool) {
        match self.finish(planned) {
            Ok(done) if done.stored.is_some() => self.site.history.reconcile_soon(),
            Ok(_) => {}
            Err(error) => {
                log::debug!(
                    "cannot remove the temporary files of {} yet: {error}",
                    planned.change.path
                );
                self.site.unfinished.lock().add(planned.clone(), displaced);
            }
        }
    }

    /// Puts each temporary file of a change where it belongs.
    fn finish(&self, planned: &Planned) -> io::Result<Done> {
        self.root.forget_places();
        let above = split(&planned.change.path).0;
        let place = unless_gone(self.root.place(above))?;
        let mut done = Done::default();
        for (dir, local) in
            place.iter().map(|place| (&place.dir, true)).chain([(&self.staging, false)])
        {
            let copy = temporary_name(planned.number, Role::Copy, local);
            if unless_gone(dir.stat(&copy))?.is_some() {
                dir.remove_file(&copy)?;
            }
            for role in [Role::Old, Role::New] {
                self.finish_file(
                    &planned.change,
                    (dir, &temporary_name(planned.number, role, local)),
                    role,
                    &mut done,
                )?;
            }
        }
        Ok(done)
    }

    fn finish_file(
        &self,
        change: &Apply,
        (dir, name): (&Dir, &[u8]),
        role: Role,
        done: &mut Done,
    ) -> io::Result<()> {
        let Some(meta) = unless_gone(dir.stat(name))? else { return Ok(()) };
        let kind = kind_of(dir, name, &meta)?;
        let is = |expected: &Kind| kind.as_ref().is_some_and(|kind| kind.is_like(expected));
        if role == Role::New && is(change.row.kind()) {
            return self.keep_for_later(change, dir, name);
        }
        // An index has left its path under git's lock, and git never writes to it in place. So it
        // can differ only by an earlier refresh.
        let is_old = is(&change.old) || meta.is_file() && self.site.git().is_index(&change.path);
        let (above, own_name) = split(&change.path);
        // If its directory has become a file, it goes to the root.
        let place = &unless_gone(self.root.make_place(above, |_, _| {}))?
            .unwrap_or_else(|| self.root.top.clone());
        if role == Role::Old && change.row.kind().is_live() && place.path == above {
            // If the new file did not reach the path, the old one goes back.
            match dir.rename(name, &place.dir, &real(own_name)) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                renamed => return renamed,
            }
        }
        self.retire(change, place, (dir, name, &meta), is_old, done)
    }

    /// Makes a staged file the partial file of its path again, so that it need not be fetched twice. It may also be the
    /// only copy of a version that was taken out of the history.
    fn keep_for_later(&self, change: &Apply, dir: &Dir, name: &[u8]) -> io::Result<()> {
        let content = change.row.kind().content().filter(|content| content.bytes > 0);
        let Some(content) = content else { return dir.remove_file(name) };
        let sources =
            self.site.tables().sources(&self.site.id, &content.hash).map_err(io::Error::other)?;
        if History(self.site).put_back((dir, name), &sources)? {
            return Ok(());
        }
        match dir.rename(name, &self.staging, &partial_name(&change.path)) {
            Err(error)
                if matches!(error.kind(), ErrorKind::AlreadyExists | ErrorKind::CrossesDevices) =>
            {
                dir.remove_file(name)
            }
            renamed => renamed,
        }
    }

    /// Puts temporary files that no journal names into the history.
    fn clear_away(&self) -> io::Result<()> {
        for name in self.staging.list()?.into_iter().filter(|name| name.contains(&b'.')) {
            let meta = self.staging.stat(&name)?;
            if meta.is_dir() && self.staging.remove_dir(&name)? {
                continue;
            }
            History(self.site).put(
                (&self.staging, &name, &meta),
                &String::from_utf8_lossy(&name),
                self.at_ms,
            )?;
            self.site.history.reconcile_soon();
        }
        Ok(())
    }
}
