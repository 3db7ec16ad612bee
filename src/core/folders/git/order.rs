//! Keeps the order in which git writes a repository, so that no copy names an object that it lacks.

use std::collections::{BTreeMap, BTreeSet};

use kith_mesh::Time;

use super::{Class, GitDirs, GitFile};
use crate::Holder;
use crate::entry::Kind;
use crate::index::{FolderPath, join};
use crate::scan::Found;
use crate::schedule::Schedule;

/// While this many changes wait, further entries are not awaited. A member sends none while twice
/// as many are open.
const WAITING_MAX: usize = 8_192;

/// The changes of a repository, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    Objects,
    /// If it cannot be applied, nothing that follows may be.
    TableList,
    References,
    /// Objects that are packed now, or that nothing names any more.
    DeletedObjects,
}

impl Phase {
    /// The repository and the phase of a change; none if its order does not matter.
    pub fn of<'a>(git: &GitDirs, path: &'a str, kind: &Kind) -> Option<(&'a str, Phase)> {
        let file = git.file(path)?;
        let phase = match (file.class, kind) {
            (_, Kind::Directory) => return None,
            (Class::Object | Class::Table, Kind::Deleted) => Phase::DeletedObjects,
            (Class::Object | Class::Table, _) => Phase::Objects,
            (Class::TableList, _) => Phase::TableList,
            (Class::Reference | Class::Index | Class::Bookkeeping, _) => Phase::References,
            _ => return None,
        };
        Some((file.common(), phase))
    }
}

/// Holds members' changes back until the earlier phases are on this disk.
#[derive(Debug, Default)]
pub(crate) struct Arrivals {
    /// The repositories by which the changes were counted.
    git: GitDirs,
    /// Number of wanted changes.
    open: BTreeMap<(FolderPath, Phase), usize>,
    waiting: BTreeMap<(FolderPath, Phase, Holder), BTreeSet<FolderPath>>,
    /// The holders that may have more entries to send.
    midway: BTreeSet<Holder>,
    /// The wanted files that cannot be merged. Only objects pass them.
    unmergeable: BTreeSet<FolderPath>,
}

impl Arrivals {
    /// Follows the repositories of the folder. `wanted`: all changes that were counted.
    pub fn follow<'a>(&mut self, git: &GitDirs, wanted: impl Iterator<Item = (&'a str, &'a Kind)>) {
        if self.git != *git {
            self.git = git.clone();
            self.open.clear();
            wanted.for_each(|(path, kind)| self.count(path, kind, true));
        }
    }

    /// Counts a change that begins or ceases to be wanted.
    pub fn count(&mut self, path: &str, kind: &Kind, begins: bool) {
        if !begins {
            self.unmergeable.remove(path);
        }
        let Some((repository, phase)) = Phase::of(&self.git, path, kind) else { return };
        let key = (repository.into(), phase);
        let before = self.open.remove(&key).unwrap_or(0);
        let count = if begins { before + 1 } else { before.saturating_sub(1) };
        self.open.extend((count > 0).then_some((key, count)));
    }

    /// Notes that a wanted file cannot be merged with this device's version.
    pub fn note_unmergeable(&mut self, path: FolderPath) {
        self.unmergeable.insert(path);
    }

    /// Whether a repository has such a file.
    pub fn is_split(&self, repository: &str) -> bool {
        self.unmergeable
            .iter()
            .filter_map(|path| self.git.file(path))
            .any(|file| file.repository == repository)
    }

    fn is_early(&self, (repository, phase, holder): &(FolderPath, Phase, Holder)) -> bool {
        let earlier = (repository.clone(), Phase::Objects)..(repository.clone(), *phase);
        self.midway.contains(holder)
            || self.is_split(repository)
            || self.open.range(earlier).next().is_some()
    }

    /// Lets a change wait if it is too early. Returns whether it does.
    pub fn holds(&mut self, path: &FolderPath, kind: &Kind, holder: Holder) -> bool {
        let is_split = |file: &GitFile| self.is_split(file.repository);
        let held_back = self.git.file(path).filter(is_split);
        let phase = Phase::of(&self.git, path, kind)
            .filter(|(_, phase)| held_back.is_none() || *phase == Phase::Objects)
            .or(held_back.map(|file| (file.repository, Phase::References)));
        let Some((repository, phase)) = phase.filter(|_| !self.unmergeable.contains(path)) else {
            return false;
        };
        let key = (repository.into(), phase, holder);
        let waits = phase != Phase::Objects && self.is_early(&key);
        if waits {
            self.waiting.entry(key).or_default().insert(path.clone());
        }
        waits
    }

    /// Takes the changes whose turn has come, given who may have more entries to send.
    pub fn release(&mut self, midway: impl Iterator<Item = Holder>) -> Vec<FolderPath> {
        let later = self.open.iter().filter(|((_, phase), _)| *phase != Phase::Objects);
        let awaits_entries = (1..WAITING_MAX).contains(&later.map(|(_, count)| count).sum());
        self.midway = if awaits_entries { midway.collect() } else { BTreeSet::new() };
        let due = Vec::from_iter(self.waiting.keys().filter(|key| !self.is_early(key)).cloned());
        due.iter().filter_map(|key| self.waiting.remove(key)).flatten().collect()
    }
}

/// Holds what a scan has found back until a later scan has read all objects of the repository.
#[derive(Debug, Default)]
pub(crate) struct Departures(BTreeMap<FolderPath, Rounds>);

/// The findings that wait for one directory of objects.
#[derive(Debug, Default)]
struct Rounds {
    /// Those from before `since`.
    current: BTreeMap<FolderPath, Found>,
    since: Time,
    next: BTreeMap<FolderPath, Found>,
}

impl Departures {
    /// Keeps a finding if it has to wait, and returns it otherwise.
    pub fn hold(&mut self, git: &GitDirs, found: Found) -> Option<Found> {
        let kind = found.now.as_ref().map_or(&Kind::Deleted, |(seen, _)| &seen.kind);
        let Some((repository, _)) =
            Phase::of(git, &found.path, kind).filter(|(_, phase)| *phase != Phase::Objects)
        else {
            return Some(found);
        };
        let rounds = self.0.entry(join(repository, "objects").into()).or_default();
        rounds.next.insert(found.path.clone(), found);
        None
    }

    /// Takes the findings whose objects are read, and asks for the scans that the others need.
    pub fn release(&mut self, schedule: &mut Schedule, now: Time) -> Vec<Found> {
        let mut due = Vec::new();
        self.0.retain(|objects, rounds| {
            if schedule.has_read_within(objects, rounds.since) {
                due.extend(std::mem::take(&mut rounds.current).into_values());
            }
            if rounds.current.is_empty() && !rounds.next.is_empty() {
                rounds.current = std::mem::take(&mut rounds.next);
                rounds.since = now;
                schedule.look(objects.clone(), now);
            }
            !rounds.current.is_empty()
        });
        // The disk may have changed again meanwhile.
        due.iter().for_each(|found| schedule.look(found.path.clone(), now));
        due
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether findings are about to be released. Unreadable objects are reported instead.
    pub fn are_pending(&self, schedule: &Schedule) -> bool {
        self.0.keys().any(|objects| !schedule.setbacks.is_unreadable_within(objects))
    }
}
