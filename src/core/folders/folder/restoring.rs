//! Lists and restores versions: gathers the histories of this node and its members, then fetches what the plan says.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::wants::Origin;
use super::{Folder, Turn};
use crate::folders::contact::Urgency;
use crate::folders::entry::{Entry, Kind};
use crate::folders::event::{Answer, Effect, Reader};
use crate::folders::frame::FolderFrame;
use crate::folders::history::{Cursor, Listed, Page};
use crate::folders::index::{FolderPath, is_within};
use crate::folders::replica::job::ReplicaHistory;
use crate::folders::restore::catalog::{Catalog, Source};
use crate::folders::restore::plan::{Plan, plan};
use crate::folders::restore::snapshot::Snapshot;
use crate::folders::restore::undo::Undo;
use crate::folders::restore::{Refusal, RestoreOptions, RestoreReport, Select, Versions};
use crate::folders::retention::KEPT_MS;
use crate::mesh::{NodeId, Time};
use crate::pieces::deadline::PATIENCE;
use crate::pieces::names::check_path;
use crate::wire::bounded::Text;

/// How long a job waits for local changes to be scanned and for members to connect.
const START_AWAITED: Duration = Duration::from_secs(5);
/// A member has [`PATIENCE`] for its whole listing, and this much more for each path in the index.
const LISTING_PER_PATH: Duration = Duration::from_millis(50);
/// Of a clock that differs more from ours, it is unknown since when it does.
const SKEW_MS_MAX: u64 = 3_600_000;

/// Versions and where the listing goes on, or why they cannot be read.
type Listing = Result<(Vec<Listed>, Option<Cursor>), String>;

/// A command that lists or restores versions.
#[derive(Debug)]
pub(super) struct Job {
    path: FolderPath,
    /// None if versions are only listed.
    options: Option<RestoreOptions>,
    step: Step,
    unasked: BTreeSet<NodeId>,
}

#[derive(Debug)]
enum Step {
    /// The index must first have the latest local changes.
    Waiting {
        until: Time,
    },
    Gathering {
        catalog: Catalog,
        queries: BTreeMap<u64, Query>,
    },
    Restoring {
        plan: Plan,
        report: RestoreReport,
    },
}

/// A page that was asked for.
#[derive(Debug)]
struct Query {
    /// None for this node.
    peer: Option<NodeId>,
    cursor: Cursor,
    deadline: Option<Time>,
    /// When the first page of this listing was asked for.
    begun: Time,
    /// False if a replica cannot tell the state at the requested time.
    is_dated: bool,
}

impl Job {
    /// Whether the job still needs the history of every member.
    pub fn is_gathering(&self) -> bool {
        !matches!(self.step, Step::Restoring { .. })
    }

    pub fn next_wake(&self) -> Option<Time> {
        match &self.step {
            Step::Waiting { until } => Some(*until),
            Step::Gathering { queries, .. } => {
                queries.values().filter_map(|query| query.deadline).min()
            }
            Step::Restoring { .. } => None,
        }
    }
}

impl Folder {
    pub(super) fn begin_job(
        &mut self,
        number: u64,
        path: FolderPath,
        options: Option<RestoreOptions>,
        turn: &mut Turn,
    ) {
        self.await_members(Urgency::Job, turn);
        let step = Step::Waiting { until: turn.now + START_AWAITED };
        self.jobs.insert(number, Job { path, options, step, unasked: BTreeSet::new() });
    }

    /// Discards the histories that were gathered so far, because a member that sent one may not be trusted any more.
    pub(super) fn restart_gathering(&mut self, now: Time) {
        for job in self.jobs.values_mut().filter(|job| matches!(job.step, Step::Gathering { .. })) {
            job.step = Step::Waiting { until: now + START_AWAITED };
            job.unasked.clear();
        }
    }

    /// Takes each job to its next step, if it is ready for that.
    pub(super) fn advance_jobs(&mut self, turn: &mut Turn) {
        for number in self.jobs.keys().copied().collect::<Vec<u64>>() {
            let Some(mut job) = self.jobs.remove(&number) else { continue };
            match self.advance(number, &mut job, turn) {
                Some(answer) => self.end_job(number, &job, answer, turn),
                None => drop(self.jobs.insert(number, job)),
            }
        }
    }

    /// Returns the answer if the job has ended.
    fn advance(
        &mut self,
        number: u64,
        job: &mut Job,
        turn: &mut Turn,
    ) -> Option<Result<Answer, Refusal>> {
        match &mut job.step {
            Step::Waiting { until } => {
                if let Some(RestoreOptions { select: Select::BeforeRemoval, .. }) = job.options
                    && !self.has_had_late_changes(&job.path)
                {
                    return Some(Ok(Answer::Restored(RestoreReport::default())));
                }
                let greeting = turn
                    .peers
                    .keys()
                    .any(|peer| self.may_write(peer) && !self.members.contains_key(peer));
                let starting = greeting && self.members.is_empty();
                let connecting = self.contacts.values().any(|contact| contact.is_awaited())
                    || self.awaits_replicas();
                if turn.now < *until && (self.schedule.is_behind() || starting || connecting) {
                    return None;
                }
                if !job.path.is_empty() && self.is_ignored(&job.path, false) {
                    return Some(Err(Refusal::Ignored));
                }
                // This node's own history comes first, because the members' versions are matched with it.
                let cursor = match job.options {
                    Some(RestoreOptions { select: Select::At(_), .. }) => {
                        Cursor::Current(Text::default())
                    }
                    _ => Cursor::Past(Text::default(), 0),
                };
                let queries = BTreeMap::from([self.ask(&job.path, None, cursor, turn)]);
                let mut catalog = Catalog::default();
                // The time of an alert is when the change has reached this disk.
                if let Some(RestoreOptions { select: Select::At(at_ms), .. }) = job.options
                    && self.state.mass_changes.iter().all(|change| change.before_ms != at_ms)
                {
                    catalog.snapshot = Some(Snapshot::new(at_ms, turn.unix_ms));
                }
                job.step = Step::Gathering { catalog, queries };
                None
            }
            Step::Gathering { catalog, queries } => {
                queries.retain(|_, query| {
                    let gone = query.peer.is_some_and(|peer| !self.is_source(&peer));
                    let lost = gone || query.deadline.is_some_and(|deadline| deadline <= turn.now);
                    job.unasked.extend(query.peer.filter(|_| lost));
                    !lost
                });
                if !queries.is_empty() {
                    return None;
                }
                let catalog = std::mem::take(catalog);
                self.gathered(number, job, catalog, turn).transpose()
            }
            Step::Restoring { plan, report } => {
                plan.items.is_empty().then(|| Ok(Answer::Restored(std::mem::take(report))))
            }
        }
    }

    fn ask(
        &self,
        path: &FolderPath,
        peer: Option<NodeId>,
        cursor: Cursor,
        turn: &mut Turn,
    ) -> (u64, Query) {
        let folder = self.id;
        let query = turn.next_number();
        turn.out.push(match peer {
            Some(peer) => {
                let frame = FolderFrame::AskHistory {
                    folder,
                    query,
                    path: Text::first_of(path),
                    cursor: cursor.clone(),
                };
                Effect::Send { peer, frame }
            }
            None => Effect::ReadHistory {
                folder,
                reader: Reader { peer, query },
                path: path.clone(),
                cursor: cursor.clone(),
            },
        });
        (
            query,
            Query {
                peer,
                cursor,
                deadline: peer.map(|_| turn.now + PATIENCE),
                begun: turn.now,
                is_dated: true,
            },
        )
    }

    /// A page of a history has come. `now_ms`: the clock of the node that has read it.
    pub fn page(
        &mut self,
        reader: Reader,
        now_ms: u64,
        page: Result<Page, String>,
        turn: &mut Turn,
    ) {
        self.listed(reader, now_ms, page.map(|page| (page.records.into_vec(), page.next)), turn);
    }

    /// The same for any number of versions.
    pub(super) fn listed(
        &mut self,
        Reader { peer, query }: Reader,
        now_ms: u64,
        page: Listing,
        turn: &mut Turn,
    ) {
        let asks = |job: &Job| matches!(&job.step, Step::Gathering { queries, .. } if queries.get(&query).is_some_and(|asked| asked.peer == peer));
        let Some(number) = self.jobs.iter().find(|(_, job)| asks(job)).map(|(number, _)| *number)
        else {
            return;
        };
        let Some(mut job) = self.jobs.remove(&number) else { return };
        match self.take_page(&mut job, query, now_ms, page, turn) {
            Ok(()) => drop(self.jobs.insert(number, job)),
            Err(refusal) => turn.answer(number, Err(refusal)),
        }
    }

    /// Notes what the history that a replica is about to list is worth for the time of a restore.
    pub(super) fn date_listing(&mut self, query: u64, history: &ReplicaHistory, turn: &Turn) {
        let mut jobs = std::mem::take(&mut self.jobs);
        for job in jobs.values_mut() {
            if let Step::Gathering { catalog, queries } = &mut job.step
                && let Some(snapshot) = &mut catalog.snapshot
                && let Some(Query { peer: Some(replica), is_dated, .. }) = queries.get_mut(&query)
            {
                let now_ms = history.now_ms;
                let at_ms = snapshot.at_ms.saturating_add(now_ms).saturating_sub(turn.unix_ms);
                *is_dated = now_ms.abs_diff(turn.unix_ms) <= SKEW_MS_MAX && history.covers(at_ms);
                if *is_dated {
                    let unvouched = history.unvouched_at(at_ms, |id| self.trusts_signer(id));
                    snapshot.add_replica(*replica, unvouched);
                }
            }
        }
        self.jobs = jobs;
    }

    fn take_page(
        &mut self,
        job: &mut Job,
        query: u64,
        now_ms: u64,
        page: Listing,
        turn: &mut Turn,
    ) -> Result<(), Refusal> {
        let Step::Gathering { catalog, queries } = &mut job.step else { return Ok(()) };
        let Some(Query { peer, cursor, begun, is_dated, .. }) = queries.remove(&query) else {
            return Ok(());
        };
        let (records, next) = match (page, peer) {
            (Ok((records, next)), _) if next.as_ref().is_none_or(|next| *next > cursor) => {
                (records, next)
            }
            (Err(why), None) => return Err(Refusal::Disk(why)),
            _ => {
                job.unasked.extend(peer);
                return Ok(());
            }
        };
        let ahead_ms = now_ms.cast_signed().saturating_sub(turn.unix_ms.cast_signed());
        let source = peer.map_or(Source::Local, |id| Source::Member {
            id,
            trusted: self.vouches(&id),
            ahead_ms,
            is_dated: is_dated && ahead_ms.unsigned_abs() <= SKEW_MS_MAX,
        });
        let wanted = records.into_iter().filter(|listed| {
            check_path(&listed.path).is_ok()
                && !self.is_ignored(&listed.path, listed.record.seen.kind == Kind::Directory)
        });
        catalog.add(&job.path, source, wanted)?;
        if let Some(next) = next {
            let paths = u32::try_from(self.index.len()).unwrap_or(u32::MAX);
            if peer.is_some() && turn.now.since(begun) > PATIENCE + LISTING_PER_PATH * paths {
                job.unasked.extend(peer);
                return Ok(());
            }
            let (number, query) = self.ask(&job.path, peer, next, turn);
            queries.insert(number, Query { begun, ..query });
        } else if peer.is_none() {
            for source in Vec::from_iter(self.replicas.stand_ins()) {
                let query = Query {
                    peer: Some(source),
                    cursor: cursor.clone(),
                    deadline: None,
                    begun,
                    is_dated: false,
                };
                match self.ask_replica(&source, &job.path, turn) {
                    Some(number) => _ = queries.insert(number, query),
                    None => _ = job.unasked.insert(source),
                }
            }
            for id in self.member_ids() {
                if self.members.get(&id).is_some_and(|member| member.modern) {
                    queries.extend([self.ask(
                        &job.path,
                        Some(id),
                        Cursor::Current(Text::default()),
                        turn,
                    )]);
                } else {
                    job.unasked.insert(id);
                }
            }
        }
        Ok(())
    }

    /// All histories are in the catalog. Returns the answer if nothing is to be fetched.
    fn gathered(
        &mut self,
        number: u64,
        job: &mut Job,
        mut catalog: Catalog,
        turn: &mut Turn,
    ) -> Result<Option<Answer>, Refusal> {
        catalog.finish();
        let unasked: Vec<NodeId> = job.unasked.iter().map(|id| self.replicas.device(*id)).collect();
        let Some(options) = &job.options else {
            return Ok(Some(Answer::Versions(catalog.versions(&job.path, &self.index, unasked))));
        };
        let expired_ms = turn.unix_ms.saturating_sub(KEPT_MS);
        let planned = if options.select == Select::BeforeRemoval {
            self.plan_undo(&catalog, &job.path, options, unasked.is_empty(), turn)
        } else {
            plan(
                &catalog,
                &self.index,
                &job.path,
                options,
                self.state.tracked_since_ms.max(expired_ms),
            )
        };
        let (mut plan, report) = planned.map_err(|refusal| match refusal {
            Refusal::NoVersion if !unasked.is_empty() => Refusal::NoVersionInReach,
            other => other,
        })?;
        let undated = catalog.snapshot.iter().flat_map(Snapshot::undated);
        let undated = undated.map(|id| self.replicas.device(id)).collect();
        let mut report =
            RestoreReport { unasked, undated, undo_ms: turn.unix_ms.saturating_sub(1), ..report };
        if catalog.snapshot.is_some_and(|snapshot| {
            snapshot.at_ms < expired_ms && !snapshot.is_complete_for(&job.path)
        }) {
            let why = "no history within reach is complete for that time, so files may be missing";
            report.failed(if job.path.is_empty() { "." } else { &job.path }, why);
        }
        if let RestoreOptions { select: Select::At(at_ms), to: Some(_), .. } = options {
            self.report_absent(&job.path, *at_ms, &mut plan, &mut report);
        }
        if options.dry_run {
            for (path, version) in plan.items {
                let replaces = options.to.is_none()
                    && self.index.get(&path).is_some_and(|row| row.kind().has_content());
                report.restored(version, replaces);
            }
            return Ok(Some(Answer::Restored(report)));
        }
        plan.items.retain(|path, version| {
            // The rules may have changed while the histories were read.
            if self.is_ignored(path, version.kind == Kind::Directory) {
                report.failed(path, "it is ignored");
                return false;
            }
            if self.wants.is_fixed(path) {
                report.failed(path, "it is being changed; try again");
                return false;
            }
            if self.wants.get(path).is_some() {
                self.drop_want(path, turn);
                self.recheck(turn);
            }
            let entry = Entry {
                kind: version.kind.clone(),
                modified_ns: version.modified_ns,
                ..Entry::unknown()
            };
            self.wants.insert(
                path.clone(),
                entry,
                version.holders.clone(),
                Origin::Restore(number),
            );
            true
        });
        if plan.items.is_empty() {
            return Ok(Some(Answer::Restored(report)));
        }
        job.step = Step::Restoring { plan, report };
        Ok(None)
    }

    /// Plans the undo of what removed nodes have changed, and settles the paths that need no change.
    fn plan_undo(
        &mut self,
        catalog: &Catalog,
        scope: &str,
        options: &RestoreOptions,
        is_complete: bool,
        turn: &mut Turn,
    ) -> Result<(Plan, RestoreReport), Refusal> {
        let exports = options.to.is_some();
        if self.receive_only && !exports && self.late_changes(scope).next().is_some() {
            return Err(Refusal::ReceiveOnly);
        }
        let mut undo = Undo {
            plan: Plan::empty(catalog, &self.index, scope),
            report: RestoreReport::default(),
            unchanged: BTreeSet::new(),
        };
        for change in self.late_changes(scope) {
            // What is on its way may be the later work of a member.
            if self.wants.get(change.path).is_some() {
                undo.report.failed(change.path, "it is being changed; try again");
            } else {
                undo.add(&change, catalog, (is_complete, exports), turn.unix_ms);
            }
        }
        for path in self.edited_late_changes(catalog) {
            undo.report.edited(path);
        }
        if !exports && !options.dry_run {
            self.adopt(undo.unchanged, turn);
        }
        Ok((undo.plan, undo.report))
    }

    /// Reports the files that a copy of `scope` at a time lacks, because they have not arrived.
    fn report_absent(&self, scope: &str, at_ms: u64, plan: &mut Plan, report: &mut RestoreReport) {
        const ABSENT: &str = "it has not arrived on this device";
        for (path, why) in self.wants.troubles().filter(|(path, _)| is_within(path, scope)) {
            let existed = self.wants.get(path).is_some_and(|want| {
                want.entry.kind.has_content()
                    && want.entry.modified_ns / 1_000_000 <= at_ms.cast_signed()
            });
            let is_here = self.index.get(path).is_some_and(|row| row.kind().is_live());
            if plan.absent.remove(path) || existed && !is_here && !plan.items.contains_key(path) {
                report.failed(path, &format!("{ABSENT}: {why}"));
            }
        }
        plan.absent.iter().for_each(|path| report.failed(path, ABSENT));
    }

    fn job_of(&self, path: &str) -> Option<u64> {
        match self.wants.get(path)?.origin {
            Origin::Restore(job) => Some(job),
            _ => None,
        }
    }

    /// Where the want of a path is written, if that is outside the folder.
    pub(super) fn export_of(&self, path: &str) -> Option<(String, FolderPath)> {
        let job = self.jobs.get(&self.job_of(path)?)?;
        let Step::Restoring { plan, .. } = &job.step else { return None };
        Some((job.options.as_ref()?.to.clone()?, plan.relative(path).into()))
    }

    /// If a restore wants this path, it has got it.
    pub(super) fn finish_job_item(&mut self, path: &str, replaced: bool, turn: &mut Turn) {
        self.end_job_item(path, Ok(replaced), turn);
    }

    /// If a restore wants this path, it does not get it.
    pub(super) fn fail_job_item(&mut self, path: &str, why: &str, turn: &mut Turn) {
        self.end_job_item(path, Err(why), turn);
    }

    fn end_job_item(&mut self, path: &str, replaced: Result<bool, &str>, turn: &mut Turn) {
        let Some(number) = self.job_of(path) else { return };
        let Some(Job { step: Step::Restoring { plan, report }, .. }) = self.jobs.get_mut(&number)
        else {
            return;
        };
        match (plan.items.remove(path), replaced) {
            (Some(version), Ok(replaced)) => report.restored(version, replaced),
            (Some(_), Err(why)) => report.failed(path, why),
            (None, _) => {}
        }
        if plan.items.is_empty() {
            let answer = Ok(Answer::Restored(std::mem::take(report)));
            if let Some(job) = self.jobs.remove(&number) {
                self.end_job(number, &job, answer, turn);
            }
        }
    }

    /// Answers a job. A complete restore of the whole folder ends the alerts of the mass changes that it has undone.
    fn end_job(
        &mut self,
        number: u64,
        job: &Job,
        mut answer: Result<Answer, Refusal>,
        turn: &mut Turn,
    ) {
        if let Ok(
            Answer::Versions(Versions { versions, .. })
            | Answer::Restored(RestoreReport { files: versions, .. }),
        ) = &mut answer
        {
            let holders = versions.iter_mut().flat_map(|version| &mut version.holders);
            holders.for_each(|holder| *holder = self.replicas.device(*holder));
        }
        if let Ok(Answer::Restored(report)) = &answer
            && let Some(RestoreOptions { select: Select::At(at_ms), to: None, dry_run: false }) =
                job.options
            && job.path.is_empty()
            && report.restored > 0
            && report.failed + report.approximate == 0
            && report.unasked.is_empty()
        {
            self.dismiss_undone(at_ms, report.undo_ms, turn);
        }
        turn.answer(number, answer);
    }
}
