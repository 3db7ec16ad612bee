//! What each machine can know. Whatever a member knows when it reports, its recipient knows too.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use kith_folders::event::Event;
use kith_folders::filter::Selection;
use kith_folders::frame::FolderFrame;
use kith_folders::replica::archive::Moment;
use kith_folders::replica::job::Done;

use super::disks::{Device, File, downloads};
use crate::world::World;

/// A crash may undo what a machine has heard in this time.
const UNSAVED_MS: u64 = 5_000;

/// A file is on a device.
#[derive(Clone, Debug)]
pub struct Fact {
    pub on: Device,
    pub file: File,
    /// Whether it is not published yet.
    pub is_paced: bool,
    pub heard_ms: u64,
}

type Facts = BTreeMap<(Device, File), Fact>;

/// What goes with a frame.
#[derive(Default)]
pub struct Told {
    facts: Rc<Facts>,
    /// With a report, the sender's selection and the files that it has removed.
    sender: Option<(usize, BTreeSet<File>)>,
}

impl std::fmt::Debug for Told {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} facts", self.facts.len())
    }
}

#[derive(Default)]
struct Mind {
    facts: Rc<Facts>,
    /// All files that were ever on its disk.
    had: BTreeSet<File>,
    /// Its selections, the latest last.
    selections: Vec<Selection>,
    /// For each member, when its last report came, and [`Told::sender`].
    reports: BTreeMap<usize, (u64, usize, BTreeSet<File>)>,
    ran_ms: u64,
}

impl Mind {
    fn learn(&mut self, fact: Fact) {
        let key = (fact.on, fact.file.clone());
        if self.facts.get(&key).is_none_or(|known| known.is_paced && !fact.is_paced) {
            Rc::make_mut(&mut self.facts).insert(key, fact);
        }
    }
}

#[derive(Default)]
pub struct Knowledge {
    minds: BTreeMap<usize, Mind>,
    /// The length of each replica's log, and what a recovery gives.
    stored: BTreeMap<usize, (u64, BTreeSet<File>)>,
    /// What a replica had when each job for it ran.
    logs: BTreeMap<(usize, u64), BTreeSet<File>>,
}

impl World {
    fn mind(&self, i: usize) -> Option<&Mind> {
        self.knowledge.as_ref()?.minds.get(&i)
    }

    fn mind_mut(&mut self, i: usize) -> Option<&mut Mind> {
        Some(self.knowledge.as_mut()?.minds.entry(i).or_default())
    }

    fn learn(&mut self, i: usize, on: Device, file: File, is_paced: bool) {
        let heard_ms = self.true_ms();
        if let Some(mind) = self.mind_mut(i) {
            mind.learn(Fact { on, file, is_paced, heard_ms });
        }
    }

    pub(super) fn stored_on(&self, r: usize) -> Option<&BTreeSet<File>> {
        Some(&self.knowledge.as_ref()?.stored.get(&r)?.1)
    }

    pub(super) fn survey_replicas(&mut self) {
        let Some(knowledge) = &mut self.knowledge else { return };
        for (r, replica) in self.replicas.iter_mut().enumerate() {
            let (length, files) = knowledge.stored.entry(r).or_default();
            if std::mem::replace(length, replica.summary().head.next) != *length {
                let recovery = replica.recovery(Moment::Latest).expect("it is sound");
                let stored = recovery.paths().filter(|(_, one)| one.entry.kind.has_content());
                *files = stored.map(|(path, one)| File::new(&path, &one.entry.kind)).collect();
            }
        }
    }

    /// A machine knows the files that its scans and downloads have put into its index.
    pub(super) fn survey(&mut self, i: usize) {
        self.survey_replicas();
        let rows = self.index(i).into_iter().flat_map(|index| index.iter());
        let rows = rows.filter(|(_, row)| row.local_change.is_none() && row.kind().has_content());
        let files = Vec::from_iter(rows.map(|(path, row)| File::new(&path, row.kind())));
        let heard_ms = self.true_ms();
        let Some(knowledge) = &mut self.knowledge else { return };
        for (.., gone) in knowledge.minds.values_mut().filter_map(|one| one.reports.get_mut(&i)) {
            gone.retain(|file| files.binary_search(file).is_err());
        }
        let mind = knowledge.minds.entry(i).or_default();
        mind.ran_ms = heard_ms;
        for file in files {
            mind.had.insert(file.clone());
            mind.learn(Fact { on: Device::Member(i), file, is_paced: false, heard_ms });
        }
        if let Some((_, filter)) = &self.machines[i].filter
            && mind.selections.last() != Some(&filter.selection)
        {
            mind.selections.push(filter.selection.clone());
            // If it includes these files again, that is news.
            for mind in knowledge.minds.values_mut() {
                Rc::make_mut(&mut mind.facts).retain(|(on, file), _| {
                    *on != Device::Member(i) || !filter.selection.excludes(&file.path)
                });
            }
        }
    }

    /// A job reads the log of a replica as it is now.
    pub fn note_job(&mut self, i: usize, r: usize, number: u64) {
        self.survey_replicas();
        if let Some(knowledge) = &mut self.knowledge {
            knowledge.logs.insert((i, number), knowledge.stored[&r].1.clone());
        }
    }

    /// A machine is about to take an event.
    pub fn note_event(&mut self, i: usize, event: &Event) {
        let Some(knowledge) = &mut self.knowledge else { return };
        match event {
            Event::Scanned { report: Ok(report), .. } if !self.machines[i].paused => {
                for target in &report.paced {
                    if let Some(kind) = self.machines[i].store.tree.kind(&target.path) {
                        self.learn(i, Device::Member(i), File::new(&target.path, kind), true);
                    }
                }
            }
            Event::ReplicaJobEnded { replica, number, result: Ok(Done::Log(_)), .. } => {
                for file in knowledge.logs.remove(&(i, *number)).into_iter().flatten() {
                    self.learn(i, Device::of(replica), file, false);
                }
            }
            _ => {}
        }
    }

    /// A machine will not look at the result of a job.
    pub fn note_cancelled(&mut self, i: usize, number: u64) {
        self.knowledge.iter_mut().for_each(|all| _ = all.logs.remove(&(i, number)));
    }

    pub fn note_crash(&mut self, i: usize) {
        let saved_ms = self.true_ms() - UNSAVED_MS;
        if let Some(mind) = self.mind_mut(i) {
            Rc::make_mut(&mut mind.facts).retain(|_, fact| fact.heard_ms < saved_ms);
            mind.reports.retain(|_, (at_ms, ..)| *at_ms < saved_ms);
        }
    }

    pub fn told_by(&self, from: usize, frame: &FolderFrame) -> Told {
        let Some(mind) = self.mind(from) else { return Told::default() };
        let on = Device::Member(from);
        match frame {
            FolderFrame::Report { .. } => {
                let gone = mind.had.iter().filter(|file| !self.is_on(on, file)).cloned().collect();
                Told { facts: mind.facts.clone(), sender: Some((mind.selections.len() - 1, gone)) }
            }
            FolderFrame::Entries { entries, .. } => {
                let files = entries.iter().filter(|(_, entry)| entry.kind.has_content());
                let facts = files.map(|(path, entry)| {
                    let file = File::new(path, &entry.kind);
                    ((on, file.clone()), Fact { on, file, is_paced: false, heard_ms: 0 })
                });
                Told { facts: Rc::new(facts.collect()), sender: None }
            }
            _ => Told::default(),
        }
    }

    /// A frame arrives. It is believed only from a member that has proved that it has the ticket.
    pub fn hear(&mut self, from: usize, to: usize, told: Told) {
        let heard_ms = self.true_ms();
        if !self.machines[to].conversations.contains(&from) {
            return;
        }
        let holds =
            |fact: &&Fact| fact.on != Device::Member(to) && self.is_shared_on(fact.on, &fact.file);
        let facts = Vec::from_iter(told.facts.values().filter(holds));
        let Some(mind) = self.mind_mut(to) else { return };
        for fact in facts {
            mind.learn(Fact { heard_ms, ..fact.clone() });
        }
        if let Some((selection, gone)) = told.sender {
            mind.reports.insert(from, (heard_ms, selection, gone));
        }
    }

    /// The facts that a machine has heard and that still hold, about files that nobody has
    /// replaced or deleted.
    pub(super) fn known_files(&self, i: usize) -> Vec<&Fact> {
        let holders = Vec::from_iter(self.holders());
        let facts = self.mind(i).into_iter().flat_map(|mind| mind.facts.values());
        Vec::from_iter(facts.filter(|fact| {
            holders.contains(&fact.on)
                && self.is_shared_on(fact.on, &fact.file)
                && !self.ledger.given_up.contains(&fact.file.kind)
        }))
    }

    /// Whether a device has a file, or has removed it and not reported to machine `i` since.
    pub(super) fn may_believe(&self, i: usize, device: Device, file: &File) -> bool {
        self.is_on(device, file)
            || matches!(device, Device::Member(other) if other != i && {
                let report = self.mind(i).and_then(|mind| mind.reports.get(&other));
                self.mind(other).is_some_and(|mind| mind.had.contains(file))
                    && report.is_none_or(|(.., gone)| !gone.contains(file))
            })
    }

    /// Whether a device has wanted a file all the time since its last report to machine `i`.
    pub(super) fn expects(&self, i: usize, device: Device, file: &File) -> bool {
        let Device::Member(other) = device else { return true };
        let report = self.mind(i).and_then(|mind| mind.reports.get(&other));
        let selections = self.mind(other).into_iter().flat_map(|mind| &mind.selections);
        let mut since = selections.skip(report.map_or(0, |(_, selection, _)| *selection));
        since.all(|selection| downloads(selection, &file.path))
    }

    /// For how long a device has not run.
    pub(super) fn off_ms(&self, device: Device) -> u64 {
        match device {
            Device::Member(i) if self.machines[i].core.is_none() => {
                self.mind(i).map_or(0, |mind| self.true_ms() - mind.ran_ms)
            }
            _ => 0,
        }
    }
}
