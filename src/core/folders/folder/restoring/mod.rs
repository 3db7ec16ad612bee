//! The commands that list and restore versions. `job` takes one of them through its steps.

mod attributes;
mod job;
mod planning;
mod unkept;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kith_mesh::Time;

use self::attributes::Listed;
use self::job::{Job, Query, SKEW_MS_MAX, Step};
use super::alerts::Alerts;
use super::replicas::Replicas;
use super::wants::{Origin, Wants};
use super::{FolderView, Turn};
use crate::Holder;
use crate::attributes::AttributeReport;
use crate::browsing::search::Search;
use crate::entry::Entry;
use crate::event::Answer;
use crate::history::{Cursor, ListedRecord};
use crate::index::FolderPath;
use crate::replica::job::ReplicaHistory;
use crate::restore::{FolderRefusal, PastQuery, PathSet, RestoreOptions, RestoreReport, Select};

/// How long a job waits for local changes to be scanned and for members to connect.
const START_AWAITED: Duration = Duration::from_secs(5);

/// Versions and where the listing goes on, or why they cannot be read.
pub(super) type Listing<Records = Vec<ListedRecord>> = Result<(Records, Option<Cursor>), String>;

/// What a job must know to go on.
pub(super) struct Surroundings<'a> {
    pub folder: FolderView<'a>,
    pub replicas: &'a Replicas,
    pub alerts: &'a Alerts,
    /// Whether a scan, or the report of a member, is awaited.
    pub is_behind: bool,
}

/// What the folder must do for a job, in this order.
#[derive(Debug, Default)]
pub(super) struct Work {
    /// Paths to publish as they are.
    pub adopted: BTreeSet<FolderPath>,
    /// States to fetch, and who has them.
    pub wanted: Vec<(FolderPath, Entry, Vec<Holder>)>,
    pub ended: Option<Ended>,
}

#[derive(Debug)]
pub(super) struct Ended {
    pub number: u64,
    pub answer: Result<Answer, FolderRefusal>,
    /// If the whole folder is completely as it was at a time: that time, and when the restore
    /// began.
    pub undone_ms: Option<(u64, u64)>,
}

impl Ended {
    fn of(number: u64, job: &Job, answer: Result<Answer, FolderRefusal>) -> Ended {
        let mut undone_ms = None;
        if let Ok(Answer::Restored(report)) = &answer
            && let Some(RestoreOptions { select: Select::At(at_ms), to: None, dry_run: false }) =
                job.options
            && job.paths.covers("")
            && report.restored > 0
            && report.failed + report.approximate == 0
            && report.unasked.is_empty()
        {
            undone_ms = Some((at_ms, report.undo_ms));
        }
        Ended { number, answer, undone_ms }
    }
}

/// The jobs of a folder, by their numbers.
#[derive(Debug, Default)]
pub(super) struct Restores(BTreeMap<u64, Job>);

impl Restores {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn numbers(&self) -> Vec<u64> {
        self.0.keys().copied().collect()
    }

    /// Whether a job still needs the history of every member.
    pub fn are_gathering(&self) -> bool {
        self.0.values().any(|job| matches!(job.step, Step::Waiting { .. } | Step::Gathering { .. }))
    }

    pub fn next_wake(&self) -> Option<Time> {
        let of_job = |job: &Job| match &job.step {
            Step::Waiting { until } => Some(*until),
            Step::Gathering { queries, .. } => {
                queries.values().filter_map(|query| query.deadline).min()
            }
            Step::Restoring { .. } | Step::Attributing(_) => None,
        };
        self.0.values().filter_map(of_job).min()
    }

    /// Adds a job. Without `options`, it only lists versions.
    pub fn begin(
        &mut self,
        number: u64,
        paths: PathSet,
        options: Option<RestoreOptions>,
        now: Time,
    ) {
        let step = Step::Waiting { until: now + START_AWAITED };
        self.0.insert(
            number,
            Job {
                number,
                paths,
                options,
                search: None,
                past: None,
                step,
                unasked: BTreeSet::new(),
                unkept: BTreeSet::new(),
                refused: Vec::new(),
                attributes: None,
            },
        );
    }

    /// Adds a job that lists only what a search finds.
    pub fn begin_search(&mut self, number: u64, path: FolderPath, search: Search, now: Time) {
        self.begin(number, path.into(), None, now);
        self.0.entry(number).and_modify(|job| job.search = Some(search));
    }

    /// Adds a job that lists the past of a directory.
    pub fn begin_past(&mut self, number: u64, path: FolderPath, query: PastQuery, now: Time) {
        self.begin(number, path.into(), None, now);
        self.0.entry(number).and_modify(|job| job.past = Some(query));
    }

    /// Discards the histories that were gathered so far, because a member that sent one may not be trusted any more.
    pub fn restart_gathering(&mut self, now: Time) {
        for job in self.0.values_mut().filter(|job| matches!(job.step, Step::Gathering { .. })) {
            job.step = Step::Waiting { until: now + START_AWAITED };
            job.unasked.clear();
            job.unkept.clear();
            job.attributes = None;
        }
    }

    /// Takes a job to its next step, if it is ready for that.
    pub fn advance(&mut self, number: u64, around: &Surroundings, turn: &mut Turn) -> Work {
        let mut work = Work::default();
        let job = self.0.get_mut(&number);
        if let Some(answer) = job.and_then(|job| job.advance(around, &mut work, turn)) {
            work.ended = self.0.remove(&number).map(|job| Ended::of(number, &job, answer));
        }
        work
    }

    /// A holder, or else this node, has listed versions. The number beside them is its clock.
    pub fn listed(
        &mut self,
        (peer, query): (Option<Holder>, u64),
        page: (u64, Listing<impl IntoIterator<Item = ListedRecord>>),
        folder: &FolderView,
        replicas: &mut Replicas,
        turn: &mut Turn,
    ) {
        let asks = |job: &Job| match &job.step {
            Step::Gathering { queries, .. } => {
                queries.get(&query).is_some_and(|asked| asked.peer == peer)
            }
            _ => false,
        };
        let Some((&number, job)) = self.0.iter_mut().find(|(_, job)| asks(job)) else { return };
        if let Err(refusal) = job.take_page(query, page, folder, replicas, turn) {
            self.0.remove(&number);
            turn.answer(number, Err(refusal));
        }
    }

    /// Notes what the history that a replica is about to list is worth for the time of a restore.
    pub fn date_listing(
        &mut self,
        query: u64,
        history: &ReplicaHistory,
        folder: &FolderView,
        turn: &Turn,
    ) {
        for job in self.0.values_mut() {
            if let Step::Gathering { catalog, queries } = &mut job.step
                && let Some(snapshot) = &mut catalog.snapshot
                && let Some(Query { peer: Some(replica), is_dated, .. }) = queries.get_mut(&query)
            {
                let now_ms = history.now_ms;
                let at_ms = snapshot.at_ms.saturating_add(now_ms).saturating_sub(turn.unix_ms);
                *is_dated = now_ms.abs_diff(turn.unix_ms) <= SKEW_MS_MAX && history.covers(at_ms);
                if *is_dated {
                    let unvouched = history.unvouched_at(at_ms, |id| folder.trusts_signer(id));
                    snapshot.add_replica(replica.device(), unvouched);
                }
            }
        }
    }

    /// Keeps the history that a replica is about to list for its attributes, if a restore has no
    /// better ones.
    pub fn take_attributes(&mut self, query: u64, history: &Arc<ReplicaHistory>, unix_ms: u64) {
        let asks = |job: &&mut Job| matches!(&job.step, Step::Gathering { queries, .. } if queries.contains_key(&query));
        let Some(Job { options: Some(options), attributes, .. }) = self.0.values_mut().find(asks)
        else {
            return;
        };
        let moment = match options.select {
            Select::At(at_ms) => {
                history.moment_at(at_ms.saturating_add(history.now_ms).saturating_sub(unix_ms))
            }
            _ => None,
        };
        let is_better =
            attributes.as_ref().is_none_or(|known| known.moment.is_none() && moment.is_some());
        if is_better && !history.attributes.is_empty() {
            *attributes = Some(Listed { history: Arc::clone(history), moment });
        }
    }

    /// The disk has put the attributes of a restore back, which ends it.
    pub fn attributed(&mut self, number: u64, attributes: AttributeReport) -> Option<Ended> {
        let Step::Attributing(report) = &mut self.0.get_mut(&number)?.step else { return None };
        let answer = Answer::Restored(RestoreReport { attributes, ..std::mem::take(report) });
        self.0.remove(&number).map(|job| Ended::of(number, &job, Ok(answer)))
    }

    /// Where the want of a path is written, if that is outside the folder.
    pub fn export_of(&self, path: &str, wants: &Wants) -> Option<(String, FolderPath)> {
        let job = self.0.get(&job_of(path, wants)?)?;
        let Step::Restoring { plan, .. } = &job.step else { return None };
        Some((job.options.as_ref()?.to.clone()?, plan.relative(path).into()))
    }

    /// If a restore wants this path, it has got it, or is told why not. Returns the restore if that
    /// has ended it.
    pub fn end_item(
        &mut self,
        path: &str,
        replaced: Result<bool, &str>,
        wants: &Wants,
    ) -> Option<Ended> {
        let number = job_of(path, wants)?;
        let Step::Restoring { plan, report, attributes } = &mut self.0.get_mut(&number)?.step
        else {
            return None;
        };
        match (plan.items.remove(path), replaced) {
            (Some(version), Ok(replaced)) => report.restored(version, replaced),
            (Some(_), Err(why)) => report.failed(path, why),
            (None, _) => {}
        }
        let is_done = plan.items.is_empty() && attributes.is_empty();
        let answer = is_done.then(|| Answer::Restored(std::mem::take(report)))?;
        self.0.remove(&number).map(|job| Ended::of(number, &job, Ok(answer)))
    }
}

fn job_of(path: &str, wants: &Wants) -> Option<u64> {
    match wants.get(path)?.origin {
        Origin::Restore(job) => Some(job),
        _ => None,
    }
}
