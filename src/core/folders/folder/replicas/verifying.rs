//! Checks what a replica stores. Damaged content is recorded as lost, and the ordinary upload then repairs it.

use std::collections::BTreeMap;

use super::{Purpose, Replica};
use crate::folders::entry::Content;
use crate::folders::event::Answer;
use crate::folders::folder::damage::MONTH_MS;
use crate::folders::folder::{Folder, Turn};
use crate::folders::index::FolderPath;
use crate::folders::layout::Part;
use crate::folders::replica::job::{Done, Flaw, StoredPart, Task};
use crate::folders::replica::record::Condition;
use crate::folders::replica::status::{Incident, VerifyReport};
use crate::folders::status::PATHS_SHOWN;

/// One job checks this many paths, or fewer if they have this many pieces to decrypt.
const CHECKED_AT_ONCE: usize = 1_024;
/// A sample has about this many pieces for each job.
const SAMPLE: usize = 32;

/// How thorough a verification is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Depth {
    /// Whether the replica has all records and objects, as far as it knows.
    Presence,
    /// It reads all its packs first, and this node decrypts a sample.
    Sample,
    /// This node decrypts everything.
    All,
}

#[derive(Debug)]
enum Stage {
    Packs(u64),
    /// The paths after this one are next.
    Files(FolderPath),
    Repairs,
    /// The replica counts what is still missing.
    Recount,
    Finished,
}

/// A verification under way.
#[derive(Debug)]
pub(super) struct Audit {
    /// The command that waits for it.
    pub command: Option<u64>,
    pub report: VerifyReport,
    depth: Depth,
    stage: Stage,
    /// The files of the running job, the last path that it covers, and the size of its sample.
    checking: (Vec<(FolderPath, Content)>, FolderPath, u64),
    damaged: BTreeMap<FolderPath, Content>,
}

impl Audit {
    /// `from`: where the replica begins to read its packs.
    pub fn new(command: Option<u64>, depth: Depth, from: u64) -> Audit {
        Audit {
            command,
            report: VerifyReport::default(),
            depth,
            stage: Stage::Packs(from),
            checking: Default::default(),
            damaged: BTreeMap::new(),
        }
    }
}

impl Folder {
    /// Begins a verification if one is due, and takes it a step further.
    pub(super) fn audit(&mut self, replica: &mut Replica, turn: &mut Turn) {
        let Some((_, summary)) = replica.memo.contact else { return };
        if !self.writes_replicas()
            || self.is_locked(replica)
            || turn.now < replica.writing.at
            || replica.runs(&Purpose::Audit)
        {
            return;
        }
        let memo = &mut replica.memo;
        let is_due =
            memo.scrubbing.is_some() || memo.scrubbed_ms.abs_diff(turn.unix_ms) >= MONTH_MS;
        let mut audit = match replica.audit.take() {
            Some(audit) => audit,
            None if memo.damaged_ms != summary.damaged_ms => {
                Audit::new(None, Depth::Presence, u64::MAX)
            }
            None if is_due && !turn.graph.saves_power_with(&replica.id) => {
                Audit::new(None, Depth::Sample, memo.scrubbing.unwrap_or(0))
            }
            None => return,
        };
        let mut task = match &audit.stage {
            Stage::Packs(from) => Some(Task::Scrub(*from)),
            Stage::Files(after) => next_check(replica, &after.clone(), &mut audit, turn),
            Stage::Finished if !replica.is_reading() => {
                return self.end_audit(replica, audit, turn);
            }
            Stage::Repairs | Stage::Recount | Stage::Finished => None,
        };
        let is_repaired =
            !replica.is_writing() && replica.log.is_whole() && replica.comparison.is_done();
        let is_sound = audit.damaged.is_empty() && !audit.report.log_repaired;
        if matches!(audit.stage, Stage::Repairs | Stage::Recount) && (is_repaired || is_sound) {
            audit.stage = Stage::Recount;
            task = Some(Task::Scrub(u64::MAX));
        }
        replica.audit = Some(audit);
        if let Some(task) = task {
            self.start(replica, Purpose::Audit, task, turn);
        }
    }

    pub(super) fn audited(&mut self, replica: &mut Replica, done: Done, turn: &mut Turn) {
        let Some(audit) = &mut replica.audit else { return };
        match done {
            Done::Scrubbed(_) if matches!(audit.stage, Stage::Recount) => {
                audit.stage = Stage::Finished;
                replica.is_stale = true;
            }
            Done::Scrubbed(Some(next)) => {
                audit.stage = Stage::Packs(next);
                replica.memo.scrubbing = Some(next);
                self.state_changed(turn.now);
            }
            Done::Scrubbed(None) => {
                audit.stage = Stage::Files("".into());
                replica.restart(turn);
            }
            Done::Checked(flaws) => {
                let (files, last, decrypted) = std::mem::take(&mut audit.checking);
                audit.stage = Stage::Files(last);
                audit.report.decrypted += decrypted;
                for (path, content) in files {
                    audit.report.files += 1;
                    audit.report.bytes += content.bytes;
                    let slot = flaws.get(&content).and_then(|_| replica.log.ledger.get(&path));
                    if let Some(slot) = slot.filter(|slot| slot.stored.content() == Some(content)) {
                        audit.damaged.insert(path.clone(), content);
                        replica.outgoing.amend(path, slot, Condition::Lost);
                    }
                }
                replica.outgoing.needs_new_key |= flaws.values().any(|flaw| *flaw == Flaw::Forged);
                if !flaws.is_empty() {
                    self.note_incident(replica, Incident::Damaged, turn);
                }
            }
            _ => debug_assert!(false, "a verification starts no other jobs"),
        }
    }

    fn end_audit(&mut self, replica: &mut Replica, audit: Audit, turn: &mut Turn) {
        let Audit { command, mut report, depth, damaged, .. } = audit;
        for (path, content) in damaged {
            if replica
                .log
                .ledger
                .get(&path)
                .is_some_and(|slot| slot.stored.content() == Some(content))
            {
                report.repaired += 1;
            } else {
                report.lost += 1;
                report
                    .lost_paths
                    .extend((report.lost_paths.len() < PATHS_SHOWN).then(|| path.to_string()));
            }
        }
        let memo = &mut replica.memo;
        if let Some((_, summary)) = memo.contact {
            report.missing = summary.missing;
            memo.damaged_ms = summary.damaged_ms;
        }
        if depth != Depth::Presence {
            memo.scrubbing = None;
            memo.scrubbed_ms = turn.unix_ms;
            memo.verified_ms = Some(turn.unix_ms);
        }
        self.state_changed(turn.now);
        if let Some(job) = command {
            replica.answer(job, Answer::Verified(report), turn);
        }
    }
}

/// The job for the next paths; none after the last one.
fn next_check(replica: &Replica, after: &str, audit: &mut Audit, turn: &mut Turn) -> Option<Task> {
    let mut files = Vec::new();
    let mut contents = Vec::new();
    let mut sample = Vec::new();
    let mut last = None;
    let mut slots = replica.log.ledger.after(after).take(CHECKED_AT_ONCE);
    while (sample.len() < CHECKED_AT_ONCE || audit.depth != Depth::All)
        && let Some((path, slot)) = slots.next()
    {
        last = Some(path.clone());
        let Some(content) = slot.stored.content() else {
            let lost = slot
                .stored
                .entry
                .kind
                .content()
                .filter(|_| slot.stored.condition == Condition::Lost);
            audit.damaged.extend(lost.map(|content| (path, content)));
            continue;
        };
        let key = slot.stored.key;
        let some = turn.rng.below(content.pieces().into()) as u32;
        let pieces = match audit.depth {
            Depth::Presence => 0..0,
            Depth::Sample => some..some + 1,
            Depth::All => 0..content.pieces(),
        };
        sample.extend(pieces.map(|piece| StoredPart { key, content, part: Part::Piece(piece) }));
        contents.push((key, content));
        files.push((path, content));
    }
    let Some(last) = last else {
        audit.stage = Stage::Repairs;
        return None;
    };
    if audit.depth == Depth::Sample {
        turn.rng.shuffle(&mut sample);
        sample.truncate(SAMPLE);
    }
    audit.checking =
        (files, last, sample.iter().map(|one| u64::from(one.content.part_bytes(one.part))).sum());
    Some(Task::Check { contents, sample })
}
