//! Removes the local files of an excluded path, as far as other members hold them.
//!
//! A device asks only after it has stopped holding a file, and confirms only files that it holds.
//! So of several devices that free a file, the one that stops last gets no confirmation.

use std::collections::{BTreeMap, BTreeSet};

use super::poll::{Poll, obstacle};
use super::{DiskResult, DiskTask, Held, Question, Reply, Silence, Silent, Step, Tag};
use crate::folders::entry::Kind;
use crate::folders::event::Effect;
use crate::folders::folder::Folder;
use crate::folders::index::{FolderPath, Stamp, is_within};
use crate::folders::key::FolderId;
use crate::folders::sharing::Surroundings;
use crate::folders::status::PATHS_SHOWN;
use crate::mesh::NodeId;
use crate::wire::bounded::{List, Text};

const HALTED: &str = "the folder is paused or stopped";
const INCLUDED: &str = "the path was included again";
const ALONE: &str = "no other member can confirm a copy now";

/// A local file that is as it was last synced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// Its path.
    pub path: FolderPath,
    /// Its content.
    pub kind: Kind,
    /// Its stamp before it was hashed.
    pub stamp: Stamp,
}

/// Why a local file stays.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WhyKept {
    /// It is not as it was last synced.
    #[error("it has changed here since it was last synced")]
    Changed,
    /// It is new.
    #[error("it was never synced")]
    Unsynced,
    /// The ignore rules leave it out.
    #[error("it is ignored, so it is not synced")]
    Ignored,
    /// Another device may use the same file, and need not be there to say so.
    #[error("it is on a network or FUSE mount, which another device may use")]
    Mounted,
    /// A member has this instead of a copy.
    #[error("{}", instead(*.0))]
    Unconfirmed(Held),
    /// It cannot be read or removed, for this reason.
    #[error("{0}")]
    Failed(String),
}

fn instead(held: Held) -> &'static str {
    match held {
        Held::Nothing | Held::Copy => {
            "no other member has confirmed a copy, so this may be the last one"
        }
        Held::OtherVersion => {
            "another member has changed or deleted it; including it would do the same here"
        }
        Held::SameFile => "another member uses this same file through a mount, so do not delete it",
        Held::Damaged => {
            "no other member has confirmed a copy, and one seems damaged or unreadable, so keep this file"
        }
    }
}

/// The local files that stay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Kept {
    /// Their number.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// The first of them.
    pub first: Vec<(FolderPath, WhyKept)>,
}

impl Kept {
    /// Adds a file.
    pub fn add(&mut self, path: &str, bytes: u64, why: WhyKept) {
        self.extend(Kept { files: 1, bytes, first: vec![(path.into(), why)] });
    }

    fn extend(&mut self, more: Kept) {
        self.files += more.files;
        self.bytes += more.bytes;
        self.first.extend(more.first);
        self.first.truncate(PATHS_SHOWN);
    }
}

/// The next files of an excluded path.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inventory {
    /// Those that may go. They fit into one question.
    pub candidates: Vec<Candidate>,
    /// The others.
    pub kept: Kept,
    /// The path after which more may follow.
    pub next: Option<FolderPath>,
}

/// What was freed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FreeReport {
    /// Number of removed files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// The members that have confirmed any of them.
    pub holders: BTreeSet<NodeId>,
    /// How many of them each member alone has confirmed.
    pub single: BTreeMap<NodeId, u64>,
    /// The files that stay.
    pub kept: Kept,
    /// The members that could not be asked.
    pub silent: Silent,
    /// Why not all files were looked at, if they were not.
    pub stopped: Option<String>,
}

#[derive(Debug)]
enum Stage {
    /// Between two batches.
    Ready,
    /// The disk works on the task with this number.
    Disk(u64),
    Asking(Poll),
    Ended,
}

/// A path that is being freed, one batch of files after the other.
#[derive(Debug)]
pub(super) struct Freeing {
    folder: FolderId,
    path: FolderPath,
    stage: Stage,
    /// The path after which the next batch begins; none after the last one.
    next: Option<FolderPath>,
    /// The files of this batch, each with what the members have of it.
    batch: Vec<(Candidate, Vec<(NodeId, Held)>)>,
    tag: Tag,
    report: FreeReport,
}

impl Freeing {
    pub fn new(folder: FolderId, path: FolderPath) -> Freeing {
        let (next, report) = (Some(FolderPath::default()), FreeReport::default());
        Freeing {
            folder,
            path,
            stage: Stage::Ready,
            next,
            batch: Vec::new(),
            tag: Tag::default(),
            report,
        }
    }

    pub fn covers(&self, folder: &FolderId, path: &str) -> bool {
        self.folder == *folder && is_within(path, &self.path)
    }

    pub fn awaits(&self, task: u64) -> bool {
        matches!(self.stage, Stage::Disk(number) if number == task)
    }

    pub fn poll(&mut self) -> Option<&mut Poll> {
        if let Stage::Asking(poll) = &mut self.stage { Some(poll) } else { None }
    }

    /// The members that have not been silent yet.
    fn members(&self, folder: &Folder) -> Vec<NodeId> {
        let mut members = folder.view().vouchers();
        members.retain(|id| !self.report.silent.contains_key(id));
        members
    }

    fn stop(&mut self, why: &str) {
        self.report.stopped = Some(why.to_owned());
        self.stage = Stage::Ended;
    }

    fn ask_disk(&mut self, task: DiskTask, step: &mut Step) {
        let number = step.number();
        self.stage = Stage::Disk(number);
        step.out.push(Effect::AskDisk { folder: self.folder, number, task });
    }

    fn untag(&self, step: &mut Step) {
        let paths = self.batch.iter().map(|(file, _)| file.path.clone()).collect();
        let task = DiskTask::Untag(paths, self.tag);
        step.out.push(Effect::AskDisk { folder: self.folder, number: self.tag.0, task });
    }

    pub fn disk_answered(&mut self, result: Result<DiskResult, String>, around: &Surroundings) {
        self.stage = Stage::Ready;
        match result {
            Ok(DiskResult::Inventory(Inventory { candidates, kept, next })) => {
                self.report.kept.extend(kept);
                self.next = next;
                let folder = around.folders.get(&self.folder).filter(|_| !candidates.is_empty());
                let Some(folder) = folder else { return };
                let files =
                    candidates.iter().map(|one| (Text::first_of(&one.path), one.kind.clone()));
                let question = Question::Copies(List::first_of(files));
                let poll = Poll::new(folder.key, self.members(folder), question, around.now);
                self.stage = Stage::Asking(poll.numbered(self.tag.0));
                self.batch = candidates.into_iter().map(|one| (one, Vec::new())).collect();
            }
            Ok(DiskResult::Remove(results)) => {
                for ((file, holders), kept) in self.batch.drain(..).zip(results) {
                    if let Some(why) = kept {
                        self.report.kept.add(&file.path, file.kind.bytes(), why);
                        continue;
                    }
                    self.report.files += 1;
                    self.report.bytes += file.kind.bytes();
                    if let [(only, _)] = holders[..] {
                        *self.report.single.entry(only).or_default() += 1;
                    }
                    self.report.holders.extend(holders.iter().map(|(id, _)| id));
                }
            }
            Ok(DiskResult::Sweep(kept)) => {
                self.report.kept.extend(kept);
                self.stage = Stage::Ended;
            }
            Ok(DiskResult::List(_) | DiskResult::Check(_) | DiskResult::Untag) => {
                unreachable!("it awaits no such task")
            }
            Err(why) => self.stop(&why),
        }
    }

    /// Takes the next step. Returns the report at the end.
    pub fn advance(&mut self, step: &mut Step) -> Option<FreeReport> {
        // While the disk may be removing files, this node must go on refusing to confirm them.
        if !matches!(self.stage, Stage::Disk(_) | Stage::Ended) {
            match step.around.folders.get(&self.folder).filter(|one| one.view().is_active()) {
                None => self.stop(HALTED),
                Some(folder) => match folder.view().excludes(&self.path) {
                    None => {}
                    Some(false) => self.stop(INCLUDED),
                    Some(true) => self.go_on(folder, step),
                },
            }
        }
        let has_ended = matches!(self.stage, Stage::Ended);
        if has_ended && !self.batch.is_empty() {
            self.untag(step);
        }
        has_ended.then(|| std::mem::take(&mut self.report))
    }

    fn go_on(&mut self, folder: &Folder, step: &mut Step) {
        if let Stage::Asking(poll) = &mut self.stage {
            if !poll.advance(step) {
                return;
            }
            self.report.silent.append(&mut poll.silent);
            for (peer, reply) in poll.replies.drain(..) {
                // A member may have gone, or lost its rights, while others were awaited.
                match (reply, obstacle(&peer, &folder.key, step.around)) {
                    (Reply::Copies(held), None) if folder.view().may_write(&peer) => {
                        let files = self.batch.iter_mut().zip(held.iter());
                        files.for_each(|(file, held)| file.1.push((peer, *held)));
                    }
                    (_, why) => {
                        _ = self.report.silent.insert(peer, why.unwrap_or(Silence::Refused))
                    }
                }
            }
            self.untag(step);
            self.batch.retain_mut(|(file, answers)| {
                let instead = answers.iter().map(|(_, held)| *held).max().unwrap_or(Held::Nothing);
                // A member with the same file would publish its removal, and so end all copies.
                answers.retain(|(_, held)| *held == Held::Copy && instead != Held::SameFile);
                if answers.is_empty() {
                    self.report.kept.add(
                        &file.path,
                        file.kind.bytes(),
                        WhyKept::Unconfirmed(instead),
                    );
                }
                !answers.is_empty()
            });
            let files = self.batch.iter().map(|(file, _)| file.clone()).collect();
            return self.ask_disk(DiskTask::Remove(files), step);
        }
        let path = self.path.clone();
        let Some(after) = self.next.clone() else {
            return self.ask_disk(DiskTask::Sweep(path), step);
        };
        for id in self.members(folder) {
            self.report.silent.extend(obstacle(&id, &folder.key, step.around).map(|why| (id, why)));
        }
        if self.members(folder).is_empty() {
            return self.stop(ALONE);
        }
        self.tag = Tag(step.number());
        self.ask_disk(DiskTask::Inventory { path, after, tag: self.tag }, step);
    }
}
