//! Detects mass changes: many files that are deleted or rewritten without a pause.
//!
//! Content that has only moved does not count, nor do temporary files and the oldest files of a recorder. The history
//! protects the state before every mass change, but people are alerted only if no tool explains it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_mesh::{NodeId, Time};

use super::area::{Area, is_compiled};
use super::entry::Kind;
use super::git::{GitSign, git_sign, shows_git};
use super::index::{above, fnv1a};
use super::setbacks::MOVES_AWAITED;
use super::status::MassChange;

/// A burst ends when no further file has changed for this long.
const GAP: Duration = Duration::from_secs(10);
/// A burst is judged after this pause. By then, the new names of moved files have been seen.
const QUIET: Duration = Duration::from_secs(2);
/// How long git's own files may arrive after those of a member's work tree.
const GIT_AWAITED: Duration = Duration::from_secs(20);
/// This many files are a mass change in any folder.
const MANY: u64 = 100;
/// This many files are a mass change if they are a quarter of the folder.
const SOME: u64 = 10;
/// Maximum number of new files that are remembered in case their old paths are deleted later.
const EARLY_MAX: usize = 1 << 17;
/// Files of a series are rotated once this many deletions have each followed a new file.
const ROUNDS: u8 = 2;

/// The fingerprint of a content, and the hash of a path that has or had it.
type Placed = (u64, u64);

/// Numbers of lost files.
#[derive(Clone, Copy, Debug, Default)]
struct Tally {
    deleted: u64,
    rewritten: u64,
}

impl Tally {
    fn of(&mut self, deleted: bool) -> &mut u64 {
        if deleted { &mut self.deleted } else { &mut self.rewritten }
    }

    fn total(self) -> u64 {
        self.deleted + self.rewritten
    }
}

/// A file whose content is gone.
#[derive(Clone, Copy, Debug)]
struct Loss {
    /// Its place in [`Burst::areas`].
    area: usize,
    deleted: bool,
}

/// Files in one directory whose names differ only in their digits, as those of a recorder do.
#[derive(Debug, Default)]
struct Series {
    added: u64,
    deleted: u64,
    /// Whether a file was added since the last deletion.
    has_grown: bool,
    rounds: u8,
    /// The date of the earliest deletion.
    first_deleted_ns: Option<i64>,
    /// The deletions that count, until the series turns out to be rotated.
    counted: Vec<Placed>,
}

impl Series {
    /// New files take the place of the deleted ones. A burst may begin with the deletions of one round.
    fn is_rotated(&self) -> bool {
        self.rounds >= ROUNDS && self.deleted <= 2 * self.added
    }
}

fn series_of(path: &str) -> u64 {
    let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
    let (stem, ending) = name.rsplit_once('.').unwrap_or((name, ""));
    let shape = stem.bytes().filter(|byte| !byte.is_ascii_hexdigit());
    fnv1a(directory.bytes().chain([0]).chain(shape).chain([0]).chain(ending.bytes()))
}

/// The result of a review of a mass change.
#[derive(Debug)]
pub(super) struct Review {
    /// The change. It is dismissed if a tool explains it, or may yet do so.
    pub change: MassChange,
    /// Whether it is an alert that has grown since the last review.
    pub has_grown: bool,
}

/// Rewrites that were too few for a mass change. Their author publishes the first files of one before it notices it, and
/// the rest only when it has ended.
#[derive(Clone, Copy, Debug)]
pub(super) struct Prelude {
    before_ms: u64,
    /// As [`Burst::authored_ms`].
    pub authored_ms: u64,
    /// Number of the rewritten files that no tool manages, and [`Burst::dates_ns`].
    personal: u64,
    dates_ns: (i64, i64),
}

/// Deletions and rewrites by one node that follow each other closely.
#[derive(Debug)]
pub(super) struct Burst {
    /// The numbers count all of `lost`.
    change: MassChange,
    /// When this burst itself began, Unix milliseconds. `change` may begin with a [`Prelude`].
    begun_ms: u64,
    /// When the last file was lost, by the clock of the node that made the change, Unix milliseconds.
    pub authored_ms: u64,
    /// The earliest and the latest date of the files that a member has rewritten.
    dates_ns: Option<(i64, i64)>,
    /// The one before this burst, until its files are counted here.
    prelude: Option<Prelude>,
    /// The most files that the folder has had during the burst.
    files: u64,
    /// Hashes of the changes so far. A file that is saved again and again counts once.
    counted: BTreeSet<u64>,
    /// The contents that have not appeared at another path.
    lost: BTreeMap<Placed, Loss>,
    /// When files have appeared without a loss. If a directory is renamed during a scan, its new paths may be seen first.
    early: BTreeMap<Placed, Time>,
    /// The contents that have moved away. A scan may find their path empty first, and then taken.
    moved: BTreeSet<Placed>,
    areas: Vec<(Area, Tally)>,
    places: BTreeMap<Area, usize>,
    /// The directory of the last change, and its place in `areas`.
    last_directory: Option<(String, usize)>,
    git_signs: BTreeMap<String, GitSign>,
    /// The repositories whose `description` was deleted.
    going: BTreeSet<String>,
    /// For each repository, the hashes of the first few paths that were rewritten since it has moved.
    ahead_of_git: BTreeMap<String, BTreeSet<u64>>,
    series: BTreeMap<u64, Series>,
    begun: Time,
    last_loss: Time,
    last: Time,
    /// When the burst is judged next.
    review_at: Time,
    /// Since when it has been a mass change.
    mass_since: Option<Time>,
    /// Whether a review has found it to be a mass change.
    reported: bool,
    /// Number of files in the last alert.
    alerted: u64,
    /// When a review first found it alarming, while it stays so.
    suspected_at: Option<Time>,
    /// The member that has made it, if that is known.
    author: Option<NodeId>,
    /// When the author last had no link. A third device passes a work tree on at once, but git's
    /// own files only once it has their objects.
    away_at: Time,
    /// Whether what explains it, such as the new paths of moved files, may be unread or on its way.
    pub is_incomplete: bool,
}

impl Burst {
    pub fn new(now: Time, unix_ms: u64, files: u64, by: &str) -> Burst {
        let change = MassChange {
            before_ms: unix_ms.saturating_sub(1),
            until_ms: unix_ms,
            deleted: 0,
            rewritten: 0,
            by: by.to_owned(),
            dismissed: false,
        };
        Burst {
            begun_ms: change.before_ms,
            change,
            authored_ms: 0,
            dates_ns: None,
            prelude: None,
            files,
            counted: BTreeSet::new(),
            lost: BTreeMap::new(),
            early: BTreeMap::new(),
            moved: BTreeSet::new(),
            areas: Vec::new(),
            places: BTreeMap::new(),
            last_directory: None,
            git_signs: BTreeMap::new(),
            going: BTreeSet::new(),
            ahead_of_git: BTreeMap::new(),
            series: BTreeMap::new(),
            begun: now,
            last_loss: now,
            last: now,
            review_at: now + QUIET,
            mass_since: None,
            reported: false,
            alerted: 0,
            suspected_at: None,
            author: None,
            away_at: Time(0),
            is_incomplete: false,
        }
    }

    pub fn made_by(self, author: Option<NodeId>) -> Burst {
        Burst { author, ..self }
    }

    /// Lets the undo of this burst cover a prelude, too.
    pub fn after(mut self, prelude: Option<Prelude>) -> Burst {
        self.change.before_ms = prelude.map_or(self.begun_ms, |prelude| prelude.before_ms);
        self.prelude = prelude;
        self
    }

    /// Notes the new date of a file that a member has rewritten. If the files of the prelude have
    /// such dates, both are one change, which only its publication has split.
    pub fn note_date(&mut self, date_ns: i64) {
        let mut dates = self.dates_ns.unwrap_or((date_ns, date_ns));
        let continues = |prelude: &mut Prelude| {
            let nearest_ns = date_ns.clamp(prelude.dates_ns.0, prelude.dates_ns.1);
            Duration::from_nanos(date_ns.abs_diff(nearest_ns)) < GAP
        };
        if let Some(prelude) = self.prelude.take_if(continues) {
            let area = self.place_for(Area::Personal);
            self.areas[area].1.rewritten += prelude.personal;
            self.change.rewritten += prelude.personal;
            dates = (dates.0.min(prelude.dates_ns.0), dates.1.max(prelude.dates_ns.1));
        }
        self.dates_ns = Some((dates.0.min(date_ns), dates.1.max(date_ns)));
    }

    fn personal(&self) -> Tally {
        self.places.get(&Area::Personal).map_or_else(Tally::default, |at| self.areas[*at].1)
    }

    /// What a burst that was no mass change leaves for the next one.
    pub fn as_prelude(&self) -> Option<Prelude> {
        let prelude = Prelude {
            before_ms: self.begun_ms,
            authored_ms: self.authored_ms,
            personal: self.personal().rewritten,
            dates_ns: self.dates_ns?,
        };
        (self.unexplained().rewritten >= SOME).then_some(prelude)
    }

    /// Whether the change of a file from `old` to `new` may lose anything.
    pub fn is_loss(old: &Kind, new: &Kind) -> bool {
        let is_empty = old.content().is_some_and(|content| content.bytes == 0);
        old.has_content() && !is_empty && !old.is_like(new)
    }

    /// Counts the change of a file from `old` to `new`. Returns whether it is a new loss.
    /// `dates`: those of `old` and `new`. `exists`: as in [`Area::of`].
    pub fn count(
        &mut self,
        path: &str,
        (old, new): (&Kind, &Kind),
        dates: (i64, i64),
        now: Time,
        exists: impl Fn(&str) -> bool,
    ) -> bool {
        let deleted = !new.has_content();
        if deleted {
            self.recall_arrival(path, old, dates, now);
        }
        let area = self.place_of(path, exists);
        self.note_git_sign(path, Loss { area, deleted }, now);
        let placed = (old.fingerprint(), fnv1a(path.bytes()));
        // Programs write a file in several steps, and make temporary ones.
        let is_young = self.early.remove(&placed).is_some_and(|at| now.since(at) < GAP);
        let elsewhere = self.early.range(with_content(placed.0)).next().map(|(file, _)| *file);
        if is_young && !deleted || self.moved.contains(&placed) {
            return false;
        }
        if let Some(file) = elsewhere {
            self.early.remove(&file);
            self.note_moved(placed);
            return false;
        }
        let is_routine = deleted && (self.rotates(path, placed) || is_young);
        if is_routine || !self.counted.insert(placed.1 ^ u64::from(deleted)) {
            return false;
        }
        let loss = Loss { area, deleted };
        if let Some(earlier) = self.lost.insert(placed, loss) {
            self.tally(earlier, u64::saturating_sub);
        }
        self.tally(loss, u64::saturating_add);
        (self.last_loss, self.last) = (now, now);
        // Deletions may turn out to be moves. The state before a rewrite needs protection at once.
        if self.is_unreported() && self.change.deleted == 0 {
            self.review_at = self.review_at.min(now);
        }
        self.postpone_review(now);
        true
    }

    /// Lets git explain the work tree of `path` if this burst has no sign of its own, as after a restart or a lost link.
    /// `has_moved` tells whether a repository's last move is later than the change at `path`.
    pub fn recall_git_move(
        &mut self,
        path: &str,
        exists: impl Fn(&str) -> bool,
        has_moved: impl FnOnce(&str) -> bool,
    ) {
        let place = self.place_of(path, exists);
        if let Area::WorkTree(git) = &self.areas[place].0
            && !self.git_signs.contains_key(git)
            && has_moved(git)
        {
            self.git_signs.insert(git.clone(), GitSign::Moved);
        }
    }

    /// Whether a rewrite may be part of a checkout that is under way. If members got those files without git's own, they
    /// would raise an alert. The arguments are as in [`Burst::recall_git_move`].
    pub fn awaits_git(
        &mut self,
        path: &str,
        exists: impl Fn(&str) -> bool,
        has_moved: impl FnOnce(&str) -> bool,
    ) -> bool {
        let place = self.place_of(path, exists);
        let Area::WorkTree(git) = &self.areas[place].0 else { return false };
        if has_moved(git) {
            return false;
        }
        let (first, path) =
            (self.ahead_of_git.entry(git.clone()).or_default(), fnv1a(path.bytes()));
        if first.len() + 1 < SOME as usize {
            first.insert(path);
        }
        !first.contains(&path)
    }

    fn place_of(&mut self, path: &str, exists: impl Fn(&str) -> bool) -> usize {
        if is_compiled(path) {
            return self.place_for(Area::Generated);
        }
        let directory = above(path).next().unwrap_or("");
        match &self.last_directory {
            Some((last, place)) if last == directory => *place,
            _ => {
                let place = self.place_for(Area::of(directory, exists));
                self.last_directory = Some((directory.to_owned(), place));
                place
            }
        }
    }

    fn place_for(&mut self, area: Area) -> usize {
        *self.places.entry(area).or_insert_with_key(|area| {
            self.areas.push((area.clone(), Tally::default()));
            self.areas.len() - 1
        })
    }

    fn note_git_sign(&mut self, path: &str, Loss { area, deleted }: Loss, now: Time) {
        let Area::Git(git) = &self.areas[area].0 else { return };
        let Some(sign) = git_sign(git, path, deleted) else { return };
        self.ahead_of_git.remove(git);
        if deleted && path.ends_with("/description") {
            self.going.insert(git.clone());
        }
        let known = self.git_signs.entry(git.clone()).or_insert(sign);
        if sign == GitSign::Harmed {
            *known = sign;
        }
        // The changes of the work tree may come later.
        self.extend(now);
    }

    /// Notes a deletion in its series. Returns whether a recorder has made room for a new file.
    fn rotates(&mut self, path: &str, placed: Placed) -> bool {
        let series = self.series.entry(series_of(path)).or_default();
        series.deleted += 1;
        series.rounds = series.rounds.saturating_add(std::mem::take(&mut series.has_grown).into());
        if !series.is_rotated() {
            series.counted.push(placed);
            return false;
        }
        for earlier in std::mem::take(&mut series.counted) {
            self.recover(earlier);
        }
        true
    }

    /// Judges recorders only by what they do from now on.
    pub fn forget_series(&mut self) {
        self.series.clear();
    }

    /// Whether a recorder deletes old files like this one.
    pub fn is_rotated(&self, path: &str) -> bool {
        self.series.get(&series_of(path)).is_some_and(Series::is_rotated)
    }

    fn tally(&mut self, Loss { area, deleted }: Loss, change: fn(u64, u64) -> u64) {
        let (_, tally) = &mut self.areas[area];
        let all = if deleted { &mut self.change.deleted } else { &mut self.change.rewritten };
        for count in [tally.of(deleted), all] {
            *count = change(*count, 1);
        }
    }

    fn note_moved(&mut self, placed: Placed) {
        if self.moved.len() < EARLY_MAX {
            self.moved.insert(placed);
        }
    }

    /// Lets git explain the losses of the repositories that were only renamed. `is_renamed` is told
    /// whether this burst has deleted the repository.
    pub fn follow_renames(&mut self, is_renamed: impl Fn(&str, bool) -> bool) {
        for (area, _) in &self.areas {
            if let Area::WorkTree(git) | Area::Git(git) = area
                && is_renamed(git, self.going.contains(git))
            {
                self.git_signs.insert(git.clone(), GitSign::Moved);
            }
        }
    }

    /// A lost file does not count after all.
    fn recover(&mut self, placed: Placed) {
        if let Some(loss) = self.lost.remove(&placed) {
            self.tally(loss, u64::saturating_sub);
            self.counted.remove(&(placed.1 ^ u64::from(loss.deleted)));
        }
    }

    /// Notes that content has appeared. If a lost file had it, that file was moved or is back. `is_new`: whether the path
    /// had no file before.
    pub fn arrived(&mut self, path: &str, kind: &Kind, is_new: bool, now: Time) {
        let placed = (kind.fingerprint(), fnv1a(path.bytes()));
        self.moved.remove(&placed);
        // That directory may be a work tree now.
        self.last_directory.take_if(|_| shows_git(path));
        let elsewhere = || self.lost.range(with_content(placed.0)).next().map(|(lost, _)| *lost);
        if let Some(lost) = self.lost.contains_key(&placed).then_some(placed).or_else(elsewhere) {
            self.recover(lost);
            if lost != placed {
                self.note_moved(lost);
            }
            return self.postpone_review(now);
        }
        if self.early.len() < EARLY_MAX {
            self.early.insert(placed, now);
        }
        if is_new {
            self.grow_series(path, now);
        }
    }

    /// Notes the dates of a file and of its deletion, before that is counted. Deletions may be
    /// published long after the files that took their place, but then these are among them.
    fn recall_arrival(&mut self, path: &str, old: &Kind, dates: (i64, i64), now: Time) {
        let (written_ns, deleted_ns) = dates;
        let series = self.series.entry(series_of(path)).or_default();
        let first_ns = series.first_deleted_ns.map_or(deleted_ns, |ns| ns.min(deleted_ns));
        series.first_deleted_ns = Some(first_ns);
        let has_arrived = self.early.contains_key(&(old.fingerprint(), fnv1a(path.bytes())));
        if first_ns < written_ns && written_ns < deleted_ns && !has_arrived {
            self.grow_series(path, now);
        }
    }

    fn grow_series(&mut self, path: &str, now: Time) {
        let Some(series) = self.series.get_mut(&series_of(path)) else { return };
        series.added += 1;
        series.has_grown = true;
        // After a pause, all of a recorder's deletions come before its new files.
        if let Some(replaced) = series.counted.pop() {
            self.recover(replaced);
            self.postpone_review(now);
        }
    }

    /// Waits for a pause, but not for ever, because a busy program makes none. A reported change is
    /// reviewed regularly, so that its interval covers what follows.
    fn postpone_review(&mut self, now: Time) {
        self.mass_since = self.is_mass().then(|| self.mass_since.unwrap_or(now));
        let is_due = |since| {
            self.change.deleted == 0 || self.is_mass_rewrite() || now.since(since) >= MOVES_AWAITED
        };
        let stays = self.reported || self.mass_since.is_some_and(is_due);
        self.review_at = if stays { self.review_at.min(now + QUIET) } else { now + QUIET };
    }

    /// Notes how many files the folder has now. Busy programs keep a burst open while the folder grows.
    pub fn is_among(&mut self, files: u64) {
        self.files = self.files.max(files);
    }

    /// Keeps the burst open.
    pub fn extend(&mut self, now: Time) {
        self.last = now;
    }

    fn are_many(&self, changed: u64) -> bool {
        changed >= MANY || changed >= SOME && changed * 4 >= self.files
    }

    pub fn is_mass(&self) -> bool {
        self.are_many(self.change.deleted + self.change.rewritten)
    }

    /// Whether the rewrites that no tool explains are a mass change by themselves.
    pub fn is_mass_rewrite(&self) -> bool {
        self.are_many(self.change.rewritten)
            && self.unexplained_so_far().any(|sum| self.are_many(sum.rewritten))
    }

    /// The losses that no tool explains.
    fn unexplained(&self) -> Tally {
        self.unexplained_so_far().last().unwrap_or_default()
    }

    /// Their running total, area by area.
    fn unexplained_so_far(&self) -> impl Iterator<Item = Tally> {
        self.areas.iter().scan(Tally::default(), |sum, (area, tally)| {
            let is_explained = match area {
                Area::Personal => false,
                Area::Generated => true,
                Area::WorkTree(git) => self.git_signs.get(git) == Some(&GitSign::Moved),
                Area::LinkedWorkTree => self.git_signs.values().any(|it| *it == GitSign::Moved),
                Area::Git(git) => self.git_signs.get(git) != Some(&GitSign::Harmed),
            };
            if !is_explained {
                sum.deleted += tally.deleted;
                sum.rewritten += tally.rewritten;
            }
            Some(*sum)
        })
    }

    /// Whether this is a mass change that no tool explains.
    pub fn is_alarming(&self) -> bool {
        self.are_many(self.unexplained().total())
    }

    pub fn is_over(&self, now: Time) -> bool {
        now.since(self.last) >= GAP
    }

    /// The mass change so far, if this is or was one. An alert waits for a pause, because git changes its own files
    /// last, unless the review `is_final` or the change goes on for long.
    pub fn review(&mut self, now: Time, unix_ms: u64, is_final: bool) -> Option<Review> {
        let is_alarming = self.is_alarming();
        self.suspected_at = is_alarming.then(|| self.suspected_at.unwrap_or(now));
        let is_unknown =
            self.is_incomplete && self.suspected_at.is_some_and(|at| now.since(at) < MOVES_AWAITED);
        let is_ripe = !is_unknown
            && (is_final || now.since(self.last_loss) >= QUIET || now.since(self.begun) >= GAP);
        if is_unknown {
            self.extend(now);
        }
        self.review_at = match is_alarming && !is_ripe {
            true if is_unknown => now + QUIET,
            true => self.last_loss + QUIET,
            false => (self.last + GAP).max(now + QUIET),
        };
        self.change.until_ms = unix_ms.saturating_add(GAP.as_secs() * 1_000);
        self.reported |= self.is_mass();
        if !self.reported {
            return None;
        }
        if !(is_alarming && (is_ripe || self.alerted > 0)) {
            self.alerted = 0;
            let change = MassChange { dismissed: true, ..self.change.clone() };
            return Some(Review { change, has_grown: false });
        }
        let Tally { deleted, rewritten } = self.unexplained();
        let has_grown = std::mem::replace(&mut self.alerted, deleted + rewritten) < self.alerted;
        Some(Review { change: MassChange { deleted, rewritten, ..self.change.clone() }, has_grown })
    }

    /// Whether this is a mass change that no review has reported yet.
    pub fn is_unreported(&self) -> bool {
        self.is_mass() && !self.reported
    }

    /// What has been counted so far.
    pub fn change(&self) -> &MassChange {
        &self.change
    }

    /// Whether only work trees make this a mass change, and git may yet explain them. If a rename
    /// overtakes a checkout, git's own files come only under the new name.
    pub fn may_be_git(&self, now: Time) -> bool {
        !self.are_many(self.personal().total())
            && self.suspected_at.is_none_or(|at| now.since(at.max(self.away_at)) < GIT_AWAITED)
    }

    /// Prolongs the wait for git while the author has no link.
    pub fn await_author(&mut self, now: Time, is_linked: impl Fn(&NodeId) -> bool) {
        if !self.author.as_ref().is_some_and(is_linked) {
            self.away_at = now;
        }
    }

    /// Begins the wait for an explanation again.
    pub fn restart_wait(&mut self) {
        self.suspected_at = None;
    }

    /// Whether the last review has found it alarming, but has raised no alert yet.
    pub fn is_undecided(&self) -> bool {
        self.suspected_at.is_some() && self.alerted == 0
    }

    /// The time up to which all changes must be known before an alert is raised.
    pub fn judged_until(&self) -> Time {
        self.suspected_at.unwrap_or(self.last_loss)
    }

    pub fn review_at(&self) -> Time {
        self.review_at
    }
}

fn with_content(fingerprint: u64) -> std::ops::RangeInclusive<Placed> {
    (fingerprint, 0)..=(fingerprint, u64::MAX)
}

#[cfg(test)]
mod tests;
