//! Keeps the history within its bounds, as [`kith_folders::retention`] decides. A file that was
//! written to after it was replaced is never removed: it goes back into the folder.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::ops::ControlFlow;

use kith_folders::OWN_DIRECTORY;
use kith_folders::event::Tidy;
use kith_folders::index::FolderPath;
use kith_folders::retention::{KeptVersion, Rank, evict, rank, weight};
use kith_folders::status::HistoryUsage;
use kith_os::{Dir, FileType, processes, unless_gone};
use kith_pieces::names::real;
use kith_text::size;

use super::super::hash::kind_of;
use super::super::root::Root;
use super::super::tables::{HistoryRow, Item, StoredFile};
use super::{History, TOUCHED_MAX, TRASH, surface};
use crate::paths;
use crate::pieces::place::split;

/// By default, the history may take the size of its disk divided by this number.
const DISK_SHARE: u64 = 10;
/// The default cap on a disk that reports no size.
const CAP_WITHOUT_SIZE: u64 = 10 << 30;
/// Maximum number of records without content. The oldest go first.
const BARE_RECORDS_MAX: usize = 2 << 20;
/// Number of versions that are removed in one transaction.
const BATCH: usize = 1_024;

/// A version to act on.
#[derive(Clone, Debug)]
struct Version {
    path: FolderPath,
    until_ms: u64,
    stored: Option<StoredFile>,
    /// The disk space that `stored` takes.
    bytes: u64,
}

/// What happens to a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    /// It is only checked for late writes.
    Check,
    /// Its content is removed.
    Unstore,
    /// Its record is removed, too.
    Forget,
}

/// The versions of one pass, by what may happen to them.
#[derive(Default)]
struct Survey {
    decided: Vec<(Version, Verdict)>,
    evictable: Vec<(Rank, KeptVersion, Version)>,
    /// Number and weight of the stored versions that stay unless they are evicted.
    versions: u64,
    bytes: u64,
    /// The running time at which each record without content was made.
    bare_ages: Vec<u64>,
}

impl Survey {
    /// Adds the records of one path. `check`: whether all stored files are checked for late writes.
    fn add(
        &mut self,
        history: History,
        path: &str,
        rows: &[HistoryRow],
        (now_ms, protected): (u64, &[(u64, u64)]),
        check: bool,
    ) {
        let kept = |row: &HistoryRow| KeptVersion {
            until_ms: row.record.until_ms,
            age_ms: now_ms.saturating_sub(row.age_ms),
            stored: row.stored.map(|stored| history.size_of(path, stored)),
            fate: row.record.fate,
        };
        let kept: Vec<KeptVersion> = rows.iter().map(kept).collect();
        let path = FolderPath::from(path);
        for ((row, kept), rank) in rows.iter().zip(&kept).zip(rank(&kept, protected)) {
            let version = Version {
                path: path.clone(),
                until_ms: kept.until_ms,
                stored: row.stored,
                bytes: kept.stored.unwrap_or(0),
            };
            match (rank, kept.stored) {
                (Rank::Forgotten, _) => self.decided.push((version, Verdict::Forget)),
                (Rank::Thinned, Some(_)) => self.decided.push((version, Verdict::Unstore)),
                (_, None) => self.bare_ages.push(row.age_ms),
                (_, Some(bytes)) => {
                    self.versions += 1;
                    self.bytes += weight(bytes);
                    self.decided.extend(check.then(|| (version.clone(), Verdict::Check)));
                    self.evictable
                        .extend((rank != Rank::Protected).then_some((rank, *kept, version)));
                }
            }
        }
    }
}

impl History<'_> {
    /// Thins the history out. Returns its disk use, and whether a program has one of its files open.
    pub fn tidy(self, tidy: &Tidy) -> io::Result<(HistoryUsage, bool)> {
        let site = self.0;
        let _working = site.history.working.lock();
        let root = site.open_marked().map_err(|_| io::Error::other("the folder is missing"))?;
        let space = root.space()?;
        let max_bytes = self.cap(&root)?;
        let mut ledger = site.history.ledger.lock();
        let touched = std::mem::take(&mut ledger.touched);
        let recent: BTreeSet<FolderPath> = ledger.recent.iter().cloned().collect();
        // A pass over everything is repeated only once the history has grown by a tenth.
        let pressed = (ledger.bytes > max_bytes || space.shortfall(0) > 0)
            && ledger.bytes > ledger.bytes_after_pass / 10 * 11;
        let reconcile = tidy.full || !ledger.reconciled;
        let was_open = ledger.open;
        ledger.starving &= !tidy.complete;
        drop(ledger);
        if reconcile {
            self.reconcile()?;
        }
        if reconcile || pressed || touched.len() > TOUCHED_MAX {
            self.tidy_all(max_bytes, space.shortfall(0), tidy.full)?;
        } else {
            let open = if was_open || !recent.is_empty() && !touched.is_empty() {
                self.open_files()
            } else {
                BTreeSet::new()
            };
            let open_paths = open.iter().map(|(_, path)| path.clone());
            let checked: BTreeSet<FolderPath> = recent.into_iter().chain(open_paths).collect();
            self.tidy_paths(&touched, &checked)?;
            self.watch_open(&open);
        }
        let short = root.space()?.shortfall(0) > 0;
        let ledger = site.history.ledger.lock();
        let fills_disk =
            ledger.bytes > 0 && (ledger.starving || short && ledger.bytes >= space.shortfall(0));
        Ok((
            HistoryUsage { versions: ledger.versions, bytes: ledger.bytes, max_bytes, fills_disk },
            ledger.open,
        ))
    }

    fn cap(self, root: &Dir) -> io::Result<u64> {
        Ok(match self.0.options.lock().history_max_bytes {
            0 => root.space()?.size.map_or(CAP_WITHOUT_SIZE, |size| size / DISK_SHARE),
            chosen => chosen,
        })
    }

    /// Remembers the files that programs have open, so that they are checked until they are closed, and once more.
    fn watch_open(self, open: &BTreeSet<(u64, FolderPath)>) {
        let mut ledger = self.0.history.ledger.lock();
        ledger.open = !open.is_empty();
        for (_, path) in open {
            if !ledger.recent.contains(path) {
                ledger.recent.push_front(path.clone());
            }
        }
    }

    fn tidy_paths(
        self,
        touched: &BTreeSet<FolderPath>,
        checked: &BTreeSet<FolderPath>,
    ) -> io::Result<()> {
        let site = self.0;
        let protected = site.history.ledger.lock().protected.clone();
        let mut survey = Survey::default();
        for path in touched.union(checked) {
            let rows = site.tables().records_of(&site.id, path).map_err(io::Error::other)?;
            survey.add(self, path, &rows, (site.age_ms(), &protected), checked.contains(path));
        }
        self.carry_out(&survey.decided).map(drop)
    }

    /// Goes through the whole history. `needed`: disk space to free, apart from the cap.
    fn tidy_all(self, max_bytes: u64, needed: u64, check: bool) -> io::Result<()> {
        let site = self.0;
        let protected = site.history.ledger.lock().protected.clone();
        let clock = (site.age_ms(), &protected[..]);
        let mut survey = Survey::default();
        let mut current = (String::new(), Vec::new());
        let visited = site.tables().visit_records(&site.id, "", ("", 0), |path, row| {
            if current.0 != path {
                survey.add(self, &current.0, &current.1, clock, check);
                current = (path.to_owned(), Vec::new());
            }
            current.1.push(row);
            ControlFlow::Continue(())
        });
        visited.map_err(io::Error::other)?;
        survey.add(self, &current.0, &current.1, clock, check);
        let removed = survey
            .decided
            .iter()
            .filter(|(version, verdict)| version.stored.is_some() && *verdict != Verdict::Check);
        let (thinned, thinned_bytes) = removed.fold((0, 0), |(count, bytes), (version, _)| {
            (count + 1, bytes + weight(version.bytes))
        });
        let is_chosen = site.options.lock().history_max_bytes > 0;
        let evicted = evict(
            survey.evictable,
            (survey.bytes.saturating_sub(max_bytes), is_chosen),
            needed.saturating_sub(thinned_bytes),
        );
        let evicted_bytes: u64 = evicted.iter().map(|version| weight(version.bytes)).sum();
        survey.decided.extend(evicted.into_iter().map(|version| (version, Verdict::Unstore)));
        survey.decided.extend(self.surplus_records(survey.bare_ages)?);
        {
            let mut ledger = site.history.ledger.lock();
            ledger.versions = survey.versions + thinned;
            ledger.bytes = survey.bytes + thinned_bytes;
        }
        self.carry_out(&survey.decided)?;
        if survey.versions > 0 {
            self.watch_open(&self.open_files());
        }
        if check && !current.1.is_empty() {
            site.tables()
                .put_item(&site.id, Item::Age, &site.age_ms())
                .map_err(io::Error::other)?;
        }
        let mut ledger = site.history.ledger.lock();
        // Versions that have arrived during the pass count as growth.
        ledger.bytes_after_pass = ledger.bytes.min(survey.bytes.saturating_sub(evicted_bytes));
        ledger.exhausted_at = None;
        Ok(())
    }

    /// The oldest records without content, if there are too many.
    fn surplus_records(self, mut ages: Vec<u64>) -> io::Result<Vec<(Version, Verdict)>> {
        let mut surplus = Vec::new();
        if let Some(count) = ages.len().checked_sub(BARE_RECORDS_MAX) {
            let oldest_kept = *ages.select_nth_unstable(count).1;
            let visited = self.0.tables().visit_records(&self.0.id, "", ("", 0), |path, row| {
                if row.stored.is_none() && row.age_ms < oldest_kept {
                    surplus.push((
                        Version {
                            path: path.into(),
                            until_ms: row.record.until_ms,
                            stored: None,
                            bytes: 0,
                        },
                        Verdict::Forget,
                    ));
                }
                ControlFlow::Continue(())
            });
            visited.map_err(io::Error::other)?;
        }
        Ok(surplus)
    }

    /// The stored files that programs have open for writing.
    fn open_files(self) -> BTreeSet<(u64, FolderPath)> {
        let open = processes::open_for_writing(&self.0.root.join(OWN_DIRECTORY).join(TRASH));
        let stored = open.iter().filter_map(|file| {
            let file = paths::shared(file).ok()?;
            let (batch, path) = file.split_once('/')?;
            Some((batch.parse().ok()?, path.into()))
        });
        stored.collect()
    }

    /// Acts on versions. One that fails stays as it is. Returns the number and size of the removed files.
    fn carry_out(self, versions: &[(Version, Verdict)]) -> io::Result<(u64, u64)> {
        let site = self.0;
        let removes = versions
            .iter()
            .any(|(version, verdict)| version.stored.is_some() && *verdict != Verdict::Check);
        // Files are checked for writes after this, so a program that closes one meanwhile loses nothing.
        let open = if removes { self.open_files() } else { BTreeSet::new() };
        let claims = site.partials.claims();
        let mut removed = (0, 0);
        for versions in versions.chunks(BATCH) {
            let mut edits = Vec::new();
            for (version, verdict) in versions {
                let Some(stored) = version.stored else {
                    edits.push((version, *verdict));
                    continue;
                };
                let in_use = open.contains(&(stored.batch, version.path.clone()))
                    || claims.contains(&(version.path.to_string(), version.until_ms));
                let verdict = if in_use { Verdict::Check } else { *verdict };
                match self.act_on(version, stored, verdict) {
                    Ok(false) => {}
                    Ok(true) => {
                        site.history.ledger.lock().subtract(version.bytes);
                        removed = (removed.0 + 1, removed.1 + version.bytes);
                        edits.push((version, verdict));
                    }
                    Err(error) => log::warn!(
                        "cannot remove a version of {} from the history: {error}",
                        site.path(&version.path).display()
                    ),
                }
            }
            if edits.is_empty() {
                continue;
            }
            let edited = site.tables().edit_records(|records| {
                edits.iter().try_for_each(|(version, verdict)| match verdict {
                    Verdict::Forget => {
                        records.remove(&site.id, &version.path, version.until_ms).map(drop)
                    }
                    Verdict::Check | Verdict::Unstore => {
                        records.unstore(&site.id, &version.path, version.until_ms, false)
                    }
                })
            });
            edited.inspect_err(|_| site.history.reconcile_soon()).map_err(io::Error::other)?;
        }
        Ok(removed)
    }

    /// Returns whether the file has left the history.
    fn act_on(self, version: &Version, stored: StoredFile, verdict: Verdict) -> io::Result<bool> {
        let name = real(split(&version.path).1);
        let found = unless_gone(
            self.directory(stored.batch, &version.path, false)
                .and_then(|dir| Ok((dir.stat(&name)?, dir))),
        )?;
        // A missing file may be on its way back into the folder. If not, the next reconciliation notices it.
        let Some((meta, dir)) = found else { return Ok(false) };
        // A copy of the history has other inodes, and may have other dates. A file with further names changes with them.
        let written = !stored.matches(&meta)
            && meta.inode == stored.inode
            && meta.kind == FileType::File
            && meta.links == 1;
        if written && self.differs(version, kind_of(&dir, &name, &meta)?)? {
            let _applying = self.0.applying.lock();
            let root =
                Root::open(self.0).map_err(|_| io::Error::other("the folder has stopped"))?;
            if root.conditions.filter.ignores(&version.path, false) {
                return Ok(false);
            }
            // If its directory has become a file, it goes to the root.
            let place = unless_gone(root.make_place(split(&version.path).0, |_, _| {}))?
                .unwrap_or_else(|| root.top.clone());
            surface((&dir, &name, &meta), &place, &version.path)?;
            log::warn!(
                "{} was written to after it was replaced; those writes are in a conflict copy",
                self.0.path(&version.path).display()
            );
        } else if verdict == Verdict::Check {
            return Ok(false);
        } else {
            dir.remove_file(&name)?;
        }
        if let Err(error) = self.remove_empty_above(stored.batch, &version.path) {
            log::debug!("cannot remove an empty directory from the history: {error}");
        }
        Ok(true)
    }

    fn differs(
        self,
        version: &Version,
        now: Option<kith_folders::entry::Kind>,
    ) -> io::Result<bool> {
        let row = self
            .0
            .tables()
            .record(&self.0.id, &version.path, version.until_ms)
            .map_err(io::Error::other)?;
        Ok(row.zip(now).is_none_or(|(row, now)| !row.record.seen.kind.is_like(&now)))
    }

    /// Makes sure that `needed` bytes fit beside the reserve and `promised` bytes of other downloads, by removing versions
    /// that are not protected.
    pub fn make_room(self, dir: &Dir, needed: u64, promised: u64) -> io::Result<()> {
        let site = self.0;
        let shortfall =
            || dir.space().map(|space| space.shortfall(needed.saturating_add(promised)));
        if needed == 0 || shortfall()? == 0 {
            return Ok(());
        }
        let _working = site.history.working.lock();
        let (bytes, exhausted) = {
            let ledger = site.history.ledger.lock();
            (ledger.bytes, ledger.exhausted_at == Some(ledger.bytes))
        };
        // Versions are not given up for a file that would not fit anyway.
        if !exhausted && (1..=bytes).contains(&shortfall()?) {
            self.tidy_all(self.cap(dir)?, shortfall()?, false)?;
        }
        let missing = shortfall()?;
        *site.usable_bytes.lock() = dir.space()?.usable();
        let mut ledger = site.history.ledger.lock();
        if missing == 0 {
            return Ok(());
        }
        let mut why = format!("the disk is full: {} more must be free", size(missing));
        if missing <= ledger.bytes {
            ledger.exhausted_at = Some(ledger.bytes);
            ledger.starving = true;
            why += &format!(
                ", and protected versions in {OWN_DIRECTORY}/{TRASH} take {}",
                size(ledger.bytes)
            );
        }
        Err(io::Error::new(ErrorKind::StorageFull, why))
    }

    /// Removes all stored versions at and below a path. Returns their number and size.
    pub fn purge(self, scope: &str, dry_run: bool) -> io::Result<(u64, u64)> {
        let site = self.0;
        let _working = site.history.working.lock();
        self.reconcile()?;
        let mut versions = Vec::new();
        let visited = site.tables().visit_records(&site.id, scope, ("", 0), |path, row| {
            if let Some(stored) = row.stored {
                let (until_ms, bytes) = (row.record.until_ms, self.size_of(path, stored));
                let version = Version { path: path.into(), until_ms, stored: row.stored, bytes };
                versions.push((version, Verdict::Unstore));
            }
            ControlFlow::Continue(())
        });
        visited.map_err(io::Error::other)?;
        if dry_run {
            let bytes = versions.iter().map(|(version, _)| version.bytes).sum();
            return Ok((versions.len() as u64, bytes));
        }
        site.history.ledger.lock().starving = false;
        self.carry_out(&versions)
    }
}
