//! Makes the records match the files in the history. Files without records come from format 2, a lost database or a
//! crash; records without files from people who have emptied the directory.

use std::collections::BTreeSet;
use std::io;
use std::ops::ControlFlow;

use kith_folders::history::{Fate, HistoryRecord};
use kith_folders::index::{Row, Seen};
use kith_os::{Dir, unless_gone};
use kith_pieces::names::{check_path, portable, real};

use super::super::hash::kind_of;
use super::super::tables::{HistoryRow, StoredFile};
use super::{History, TRASH};
use crate::pieces::place::split;

/// Number of records that are written in one transaction.
const BATCH: usize = 1_024;

/// Stored files, by their directory in the trash and their path.
type Files = BTreeSet<(u64, String)>;

impl History<'_> {
    pub(in crate::folders) fn reconcile_if_needed(self) -> io::Result<()> {
        if self.0.history.ledger.lock().reconciled {
            return Ok(());
        }
        let _working = self.0.history.working.lock();
        if self.0.history.ledger.lock().reconciled { Ok(()) } else { self.reconcile() }
    }

    /// The caller holds the lock `working`.
    pub(super) fn reconcile(self) -> io::Result<()> {
        let site = self.0;
        site.open_marked().map_err(|_| io::Error::other("the folder is missing"))?;
        // No file enters or leaves the history while both sides are read.
        let applying = site.applying.lock();
        if let Some(error) = site.tables().save_error() {
            return Err(io::Error::other(error));
        }
        let mut unknown = self.files()?;
        let mut lost = Vec::new();
        let visited = site.tables().visit_records(&site.id, "", ("", 0), |path, row| {
            if row.stored.is_some_and(|stored| !unknown.remove(&(stored.batch, path.to_owned()))) {
                lost.push((path.to_owned(), row.record.until_ms));
            }
            ControlFlow::Continue(())
        });
        visited.map_err(io::Error::other)?;
        for lost in lost.chunks(BATCH) {
            let edited = site.tables().edit_records(|records| {
                lost.iter().try_for_each(|(path, until_ms)| {
                    records.unstore(&site.id, path, *until_ms, false)
                })
            });
            edited.map_err(io::Error::other)?;
        }
        drop(applying);
        for files in Vec::from_iter(unknown).chunks(BATCH) {
            self.import(files)?;
        }
        site.history.ledger.lock().reconciled = true;
        Ok(())
    }

    fn files(self) -> io::Result<Files> {
        let mut files = Files::new();
        let Some(trash) = unless_gone(self.0.open_own(TRASH, false))? else { return Ok(files) };
        for name in trash.list()? {
            let batch = std::str::from_utf8(&name)
                .ok()
                .and_then(|name| name.parse::<u64>().ok())
                .filter(|batch| batch.to_string().as_bytes() == name);
            if let Some(batch) = batch {
                collect(&trash, &name, (batch, ""), &mut files)?;
            }
        }
        Ok(files)
    }

    /// Makes records for stored files. A file that cannot be read is left for the next time.
    fn import(self, files: &[(u64, String)]) -> io::Result<()> {
        let site = self.0;
        let mut rows = Vec::new();
        for (batch, path) in files {
            match self.describe(*batch, path) {
                Ok(row) => rows.extend(row.map(|row| (path, row))),
                Err(error) => log::warn!(
                    "a version of {} in the history cannot be read: {error}",
                    site.path(path).display()
                ),
            }
        }
        let edited = site.tables().edit_records(|records| {
            rows.into_iter().try_for_each(|(path, (row, replaces))| {
                if replaces {
                    records.remove(&site.id, path, row.record.until_ms)?;
                }
                records.add(&site.id, path, row)
            })
        });
        edited.map_err(io::Error::other)
    }

    /// The record for a stored file, and whether it replaces one without a file.
    fn describe(self, batch: u64, path: &str) -> io::Result<Option<(HistoryRow, bool)>> {
        let site = self.0;
        let dir = self.directory(batch, path, false)?;
        let name = real(split(path).1);
        let meta = dir.stat(&name)?;
        let Some(kind) = kind_of(&dir, &name, &meta)? else { return Ok(None) };
        let stored = Some(StoredFile::new(batch, &meta));
        let known = site.tables().records_of(&site.id, path).map_err(io::Error::other)?;
        if let Some(row) = known
            .into_iter()
            .rfind(|row| row.stored.is_none() && row.record.seen.kind.is_like(&kind))
        {
            return Ok(Some((HistoryRow { stored, ..row }, true)));
        }
        let row = site.tables().row(&site.id, path).map_err(io::Error::other)?;
        let fate = if row.as_ref().map(Row::kind).is_some_and(|kind| kind.is_live()) {
            Fate::Replaced
        } else {
            Fate::Deleted
        };
        let record = HistoryRecord {
            seen: Seen { kind, modified_ns: meta.modified_ns() },
            by: Default::default(),
            since_ms: 0,
            until_ms: batch,
            fate,
        };
        // Its 30 days begin now, because the name of its directory comes from a clock.
        Ok(Some((
            HistoryRow {
                record,
                published: !site.folder.receive_only,
                age_ms: site.age_ms(),
                stored,
            },
            false,
        )))
    }
}

/// Adds the files below a directory of the trash, and removes it if it is empty.
fn collect(
    above: &Dir,
    name: &[u8],
    (batch, path): (u64, &str),
    files: &mut Files,
) -> io::Result<()> {
    let Some(dir) = unless_gone(above.child(name))? else { return Ok(()) };
    let before = files.len();
    for name in dir.list()? {
        let below = portable(&name)
            .map(|name| if path.is_empty() { name } else { format!("{path}/{name}") });
        let Some(below) = below.ok().filter(|below| check_path(below).is_ok()) else { continue };
        match unless_gone(dir.stat(&name))? {
            Some(meta) if meta.is_dir() => collect(&dir, &name, (batch, &below), files)?,
            Some(_) => drop(files.insert((batch, below))),
            None => {}
        }
    }
    if files.len() == before
        && let Err(error) = above.remove_dir(name)
    {
        log::debug!("cannot remove an empty directory from the history: {error}");
    }
    Ok(())
}
