//! The law of a backup: whatever was recoverable stays recoverable until `--keep` ends it.
//!
//! It is checked on a copy of the directory in which the passing faults are over: files that were
//! away are back, and only the lasting damage remains.

use std::collections::BTreeMap;
use std::ops::Range;

use kith_folders::entry::Kind;
use kith_folders::replica::archive::Moment;
use kith_folders::replica::protocol::{DatedRecord, ReplicaRequest, ReplicaResponse, Right};
use kith_folders::replica::record::Condition;
use kith_folders::replica::testing::memory::{Directory, File};
use kith_mesh::seeded_rng::SeededRng;

use super::Replica;

type Files = BTreeMap<String, Kind>;

/// A state that the replica has held.
struct Promise {
    /// The records that describe it.
    records: Vec<DatedRecord>,
    files: Files,
    /// The replica's age when it stopped being the latest sound state.
    replaced_s: Option<u32>,
}

#[derive(Default)]
pub struct Keeping {
    /// What people have saved at each path, in order.
    pub saves: BTreeMap<String, Vec<Kind>>,
    /// The files that are missing for a while.
    pub away: BTreeMap<String, File>,
    /// The sector that stays unreadable.
    pub bad_sector: Option<(String, Range<u64>)>,
    /// The latest save of each path that was recoverable.
    reached: BTreeMap<String, usize>,
    /// The paths that a person has given up, each with its number of saves then.
    given_up: BTreeMap<String, usize>,
    /// Whether a person has just decided to go on without some of the latest state.
    pub is_giving_up: bool,
    pub keep_s: u32,
    promises: Vec<Promise>,
    checked_at: u64,
}

impl Replica {
    fn ask(&mut self, request: ReplicaRequest) -> ReplicaResponse {
        self.host.answer(request, Right::Recover, 0)
    }

    fn records(&mut self) -> BTreeMap<u64, DatedRecord> {
        let answer = self.ask(ReplicaRequest::Records { from: 0, only_keys: false });
        let ReplicaResponse::Records(records) = answer else { panic!("{answer:?}") };
        records.into_vec().into_iter().map(|dated| (dated.record.number(), dated)).collect()
    }

    fn has_content_of(&mut self, dated: &DatedRecord) -> bool {
        let answer = self.ask(ReplicaRequest::Has(dated.record.header.roots.clone()));
        matches!(answer, ReplicaResponse::Has(has) if !has.contains(&false))
    }

    /// The files at a time, and whether one is marked as lost. None if a recovery reports a doubt.
    fn files_at(&mut self, at_ms: Option<u64>, now_ms: u64) -> Option<(Files, bool)> {
        self.files_of(at_ms.map_or(Moment::Latest, |at_ms| Moment::Time { at_ms, now_ms }))
    }

    fn files_of(&mut self, moment: Moment) -> Option<(Files, bool)> {
        let found = self.recovery(moment).ok().filter(|found| found.is_whole && found.is_dated)?;
        let files = found.paths().map(|(path, stored)| (path.to_string(), stored.entry.kind));
        let has_lost = found.paths().any(|(_, stored)| stored.condition == Condition::Lost);
        Some((files.filter(|(_, kind)| kind.has_content()).collect(), has_lost))
    }

    /// Checks the law, if a scenario has asked for it and the directory has changed.
    pub fn check_keeping(&mut self) {
        let Some(mut keeping) = self.keeping.take() else { return };
        let changes = self.disk.lock().changes;
        if std::mem::replace(&mut keeping.checked_at, changes) != changes {
            keeping.check(&mut keeping.mended(self));
        }
        self.keeping = Some(keeping);
    }

    /// Despite all faults, a recovery that reports no doubt has the state of its time.
    pub fn check_recoveries(&mut self, now_ms: u64, rng: &mut SeededRng) {
        let keeping = self.keeping.as_ref().expect("the law is checked");
        let mut copy = self.copy();
        if let Some((files, _)) = copy.files_at(None, now_ms) {
            keeping.progress(&files);
        }
        let Some(at_ms) = keeping.some_time(now_ms, rng) else { return };
        if let Some((files, false)) = copy.files_at(Some(at_ms), now_ms) {
            let promise = keeping.promises.iter().rfind(|promise| promise.time() == at_ms);
            assert_eq!(files, promise.unwrap().files, "the state at {at_ms}");
        }
    }

    /// The code opens a state that was promised, with exactly its files.
    pub fn check_a_promise(&mut self, rng: &mut SeededRng) {
        let keeping = self.keeping.as_ref().expect("the law is checked");
        let promise = &keeping.promises[rng.index(keeping.promises.len())];
        let number = promise.records.last().unwrap().record.number();
        let found = keeping.mended(self).files_of(Moment::Change(number));
        assert_eq!(found, Some((promise.files.clone(), false)), "the state after {number}");
    }

    /// The user purges the versions after a time. That ends only the states between it and the
    /// last checkpoint.
    pub fn purge(&mut self, now_ms: u64, rng: &mut SeededRng) {
        let keeping = self.keeping.as_mut().expect("the law is checked");
        let Some(since_ms) = keeping.some_time(now_ms, rng) else { return };
        if self.host.purge(since_ms, false, now_ms.saturating_add_signed(self.skew_ms)).is_ok() {
            let base = self.host.summary(0).unwrap().base;
            keeping.promises.retain(|promise| {
                promise.records[0].record.number() >= base
                    || promise.time() <= since_ms && promise.has_true_time(now_ms)
            });
        }
    }

    fn copy(&self) -> Replica {
        self.copy_of(self.disk.lock().clone())
    }

    fn copy_of(&self, directory: Directory) -> Replica {
        let mut copy = Replica::new(self.host.state);
        *copy.disk.lock() = Directory { changes_left: None, ..directory };
        copy.codes.clone_from(&self.codes);
        copy.reopen();
        copy
    }
}

impl Promise {
    fn time(&self) -> u64 {
        self.records.last().unwrap().at_ms
    }

    fn has_true_time(&self, now_ms: u64) -> bool {
        self.time().abs_diff(now_ms) < 86_400_000
    }
}

impl Keeping {
    fn mended(&self, replica: &Replica) -> Replica {
        let mut directory = replica.disk.lock().clone();
        directory.files.extend(self.away.clone());
        directory.unreadable.retain(|fault| Some(fault) == self.bad_sector.as_ref());
        replica.copy_of(directory)
    }

    /// The time of a promise that was made while the clock was right.
    fn some_time(&self, now_ms: u64, rng: &mut SeededRng) -> Option<u64> {
        let dated = Vec::from_iter(self.promises.iter().filter(|one| one.has_true_time(now_ms)));
        (!dated.is_empty()).then(|| dated[rng.index(dated.len())].time())
    }

    /// A person gives up the saves of a path so far. They must still stay in the history.
    pub fn give_up(&mut self, path: String) {
        let saves = self.saves.get(&path).map_or(0, Vec::len);
        self.given_up.insert(path, saves);
    }

    /// Which save of each path these files have. None may be earlier than one that was recoverable.
    fn progress(&self, files: &Files) -> BTreeMap<String, usize> {
        let kept = self.saves.iter().filter(|(path, _)| !self.given_up.contains_key(*path));
        let reached = kept.map(|(path, saves)| {
            let found = files.get(path).unwrap_or(&Kind::Deleted);
            let from = self.reached.get(path).copied().unwrap_or(0);
            let ahead = saves[from..].iter().position(|save| save == found);
            let ahead = ahead.unwrap_or_else(|| panic!("save {from} of {path} is now {found:?}"));
            (path.clone(), from + ahead)
        });
        reached.collect()
    }

    fn check(&mut self, copy: &mut Replica) {
        let age_s = copy.host.state.age_s;
        self.promises.retain(|old| old.replaced_s.is_none_or(|at| age_s <= at + self.keep_s));
        let records = copy.records();
        let promised = self.promises.iter().flat_map(|promise| &promise.records);
        for (number, dated) in BTreeMap::from_iter(promised.map(|one| (one.record.number(), one))) {
            assert!(records.get(&number) == Some(dated), "record {number} is gone");
            assert!(copy.has_content_of(dated), "content of record {number} is gone");
        }
        let (_, last) = records.last_key_value().expect("a log");
        if self.promises.last().is_some_and(|promise| promise.records.last() == Some(last)) {
            return;
        }
        let (files, has_lost) = copy.files_at(None, 0).expect("the latest state is whole");
        if self.is_giving_up {
            self.reached.clear();
        }
        // A later save is under the law again.
        self.given_up.retain(|path, count| {
            let found = files.get(path);
            !self
                .saves
                .get(path)
                .is_some_and(|saves| saves[*count..].iter().any(|save| Some(save) == found))
        });
        self.reached = self.progress(&files);
        if !has_lost {
            self.promises.iter_mut().for_each(|old| _ = old.replaced_s.get_or_insert(age_s));
            let records = records.range(last.record.header.base..).map(|(_, one)| one.clone());
            self.promises.push(Promise { records: records.collect(), files, replaced_s: None });
        }
    }
}
