//! The law of a backup: whatever was recoverable stays recoverable until `--keep` ends it.
//!
//! It is checked on a copy of the directory in which the passing faults are over: files that were
//! away are back, and only the lasting damage remains.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use kith_core::folders::entry::Kind;
use kith_core::folders::replica::archive::Moment;
use kith_core::folders::replica::protocol::{DatedRecord, ReplicaRequest, ReplicaResponse, Right};
use kith_core::folders::replica::record::Condition;

use super::Replica;
use super::memory::File;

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
    /// The paths whose latest save a person has given up.
    pub given_up: BTreeSet<String>,
    /// Whether a person has just decided to go on without some of the latest state.
    pub is_giving_up: bool,
    pub keep_s: u32,
    promises: Vec<Promise>,
    checked_at: u64,
}

impl Replica {
    fn ask(&mut self, request: ReplicaRequest) -> ReplicaResponse {
        self.host.answer(request, Right::Read, 0)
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
        let found = self
            .recovery(at_ms.map_or(Moment::Latest, |at_ms| Moment::Time { at_ms, now_ms }))
            .ok();
        let found = found.filter(|found| found.is_whole && found.is_dated)?;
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
    pub fn check_recoveries(&mut self, now_ms: u64) {
        let keeping = self.keeping.as_ref().expect("the law is checked");
        let mut copy = self.copy();
        if let Some((files, _)) = copy.files_at(None, now_ms) {
            keeping.progress(&files);
        }
        let time = |promise: &Promise| promise.records.last().unwrap().at_ms;
        let is_true = |promise: &&Promise| time(promise).abs_diff(now_ms) < 86_400_000;
        let Some(at_ms) = keeping.promises.iter().find(is_true).map(time) else { return };
        if let Some((files, false)) = copy.files_at(Some(at_ms), now_ms) {
            let promise = keeping.promises.iter().rfind(|promise| time(promise) == at_ms);
            assert_eq!(files, promise.unwrap().files, "the state at {at_ms}");
        }
    }

    fn copy(&self) -> Replica {
        let mut copy = Replica::new(self.host.state);
        *copy.disk.lock() = self.disk.lock().clone();
        copy.disk.lock().changes_left = None;
        copy.reopen();
        copy
    }
}

impl Keeping {
    fn mended(&self, replica: &Replica) -> Replica {
        let mut copy = Replica::new(replica.host.state);
        let mut directory = replica.disk.lock().clone();
        directory.changes_left = None;
        directory.files.extend(self.away.clone());
        directory.unreadable.retain(|fault| Some(fault) == self.bad_sector.as_ref());
        *copy.disk.lock() = directory;
        copy.reopen();
        copy
    }

    /// Which save of each path these files have. None may be earlier than one that was recoverable.
    fn progress(&self, files: &Files) -> BTreeMap<String, usize> {
        let kept = self.saves.iter().filter(|(path, _)| !self.given_up.contains(*path));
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
        self.reached = self.progress(&files);
        if !has_lost {
            self.promises.iter_mut().for_each(|old| _ = old.replaced_s.get_or_insert(age_s));
            let records = records.range(last.record.header.base..).map(|(_, one)| one.clone());
            self.promises.push(Promise { records: records.collect(), files, replaced_s: None });
        }
    }
}
