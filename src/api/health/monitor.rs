//! Keeps the ledger current, publishes this device's report, and tells the user of changes.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use actix::Arbiter;
use actix_web::web;
use kith_actors::hooks::{Event, EventKind, FolderRef, NodeRef, ProblemRef};
use kith_actors::messages::{MembersWanted, Tell};
use kith_actors::send_unbounded;
use kith_actors::services::Request;
use kith_base::text::variant_name;
use kith_base::wire::bounded::Text;
use kith_folders::FolderId;
use kith_health::{
    HealthReport, ProblemChange, Publisher, ReportAudience, Reported, Version, Visit,
};
use kith_mesh::topology;
use kith_net::cadence::{self, Cadence};
use kith_os::clock::sleep;
use kith_os::memory::Trimmer;
use kith_os::space::Space;
use kith_text::escape;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::desktop;
use super::gather::{Assessment, briefly, gather};
use super::shapes::Problem;
use crate::base::context::ApiContext;
use crate::base::thread::ApiThread;
use crate::folders::hosting::hosted;

/// How often the daemon is checked without a cause.
const CHECK_EVERY: Duration = cadence::TICK.saturating_mul(2);
/// The same while a call on a disk is under way.
const SAMPLE_EVERY: Duration = Duration::from_secs(2);
/// The least time between two checks.
const PAUSE: Duration = Duration::from_millis(250);
/// How long a report waits for the free space.
const SPACE_TIMEOUT: Duration = Duration::from_millis(500);
/// How often a missing desktop is looked for. The user may log in later.
const DESKTOP_EVERY: Duration = Duration::from_secs(60);

struct Monitor {
    context: web::Data<ApiContext>,
    publisher: Publisher,
    /// A measurement that hangs is not started again.
    measuring: Option<JoinHandle<Option<u64>>>,
    desktop_failed: Option<Instant>,
    save_fails: bool,
    /// Number of folders when the free space was measured.
    folders: Option<usize>,
    /// The last visit at each destination of which the user was told.
    visits: BTreeMap<PathBuf, Visit>,
}

/// Runs the monitor on a thread of its own, which no disk can block, until the future is dropped.
/// The future is ready only if the monitor has failed.
pub(crate) async fn serve(context: web::Data<ApiContext>, cadence: Cadence) {
    let thread = ApiThread(Arbiter::new());
    let (alive, mut failed) = mpsc::channel::<()>(1);
    thread.0.spawn_fn(move || {
        actix::spawn(async move {
            let _alive = alive;
            run(context, cadence).await;
        });
    });
    failed.recv().await;
}

async fn run(context: web::Data<ApiContext>, cadence: Cadence) {
    let mut view = context.view.clone();
    let mut monitor = Monitor {
        context: context.clone(),
        publisher: Publisher::default(),
        measuring: None,
        desktop_failed: None,
        save_fails: false,
        folders: None,
        visits: BTreeMap::new(),
    };
    // It shares the wake-ups of this thread, which nothing urgent waits for.
    let mut trimmer = Trimmer::default();
    loop {
        trimmer.tick();
        let began = tokio::time::Instant::now();
        view.mark_unchanged();
        let is_busy = context.facts.health.disks.lock().sample(context.facts.started);
        match gather(&context).await {
            // Actors that stop have no problems, and the last report must stay.
            _ if context.drain.has_begun() => std::future::pending().await,
            Ok(assessment) => monitor.follow(assessment).await,
            Err(failure) => {
                log::warn!("the health of this device is unknown: {}", failure.in_words());
                monitor.publisher = Publisher::default();
                monitor.send(Text::default());
            }
        }
        let periodic =
            if is_busy { SAMPLE_EVERY } else { cadence.wait(CHECK_EVERY, cadence::LONG) };
        let due = context.facts.health.ledger().next_change();
        tokio::select! {
            () = context.facts.alarms.changed() => {}
            Ok(()) = view.changed() => {}
            () = sleep(due.map_or(periodic, |due| due.min(periodic))) => {}
        }
        if let Some(rest) = PAUSE.checked_sub(began.elapsed()) {
            sleep(rest).await;
        }
    }
}

impl Monitor {
    async fn follow(&mut self, mut assessment: Assessment) {
        let health = self.context.facts.health.clone();
        let changes = health.ledger().observe(&assessment.seen);
        assessment.list = health.ledger().list(&assessment.seen);
        self.publish(&assessment).await;
        for change in &changes {
            let (kind, listed) = match change {
                ProblemChange::Began(listed) => (EventKind::Problem, listed),
                ProblemChange::Reminder(listed) => (EventKind::ProblemReminder, listed),
                ProblemChange::Ended(listed) => (EventKind::ProblemEnded, listed),
            };
            let mut problem = assessment.describe(listed);
            if kind == EventKind::ProblemEnded {
                problem.remedy.clear();
            } else if problem.remedy.is_empty() {
                problem.remedy = problem.steps();
            }
            let event = Event::problem(kind, in_event(problem));
            log::info!("{kind}: {}", event.summary);
            self.context.services.hooks.emit(event);
        }
        self.save().await;
        if self.notify(&assessment).await {
            self.save().await;
        }
        for visit in assessment.finished_disks {
            self.announce(visit).await;
        }
    }

    /// Says once that a disk can be unplugged.
    async fn announce(&mut self, visit: Visit) {
        if self.visits.insert(visit.path.clone(), visit.clone()).as_ref() == Some(&visit) {
            return;
        }
        let path = escape(&visit.path.display().to_string());
        let text = format!("the backup in {path} is up to date; its disk can be unplugged");
        log::info!("{text}");
        if self.context.facts.health.settings.borrow().notify
            && let Err(error) = desktop::show_news("kith: backup finished", text).await
        {
            log::debug!("that is not shown on a desktop: {error}");
        }
    }

    async fn save(&mut self) {
        let saved = self.context.facts.health.save().await;
        let was_failing = std::mem::replace(&mut self.save_fails, saved.is_err());
        if let (Err(error), false) = (saved, was_failing) {
            log::warn!("cannot save the list of problems; will retry: {error}");
        }
    }

    async fn publish(&mut self, assessment: &Assessment) {
        let me = self.context.facts.id;
        let now_ms = assessment.seen.now_ms;
        let mut problems = self.context.facts.health.ledger().reported(&me);
        if assessment.folders.is_some() {
            // Nobody is told about a folder that this device has left, or is excluded from.
            problems.retain(|one| {
                one.folder.is_none_or(|id| assessment.keys.folders.contains_key(&id))
            });
        }
        let folders = assessment.folders.as_ref().map(|all| all.len());
        let has_same_disks = std::mem::replace(&mut self.folders, folders) == folders;
        if has_same_disks && !self.publisher.is_due(now_ms, &problems) {
            return;
        }
        let free_bytes = timeout(SPACE_TIMEOUT, self.free_bytes(assessment)).await.ok().flatten();
        *self.context.facts.health.free_bytes.lock() = free_bytes;
        let audiences = self.audiences(&problems, assessment).await;
        let report = HealthReport {
            version: Version::current(),
            free_bytes,
            problems,
            audiences,
            ..HealthReport::default()
        };
        if self.publisher.offer(now_ms, &report) {
            self.send(report.write(&me, &assessment.keys));
        }
    }

    /// Who may read about the folders of these problems; nobody while the member list is unknown.
    async fn audiences(
        &self,
        problems: &[Reported],
        assessment: &Assessment,
    ) -> BTreeMap<FolderId, ReportAudience> {
        let folders = Vec::from_iter(problems.iter().filter_map(|problem| problem.folder));
        if folders.is_empty() {
            return BTreeMap::new();
        }
        let Some(list) = briefly(&self.context, MembersWanted).await else {
            return folders.into_iter().map(|id| (id, ReportAudience::default())).collect();
        };
        let audiences = folders.into_iter().filter_map(|id| {
            let members = assessment.folders.as_ref()?.get(&id)?.members.iter();
            let members = Vec::from_iter(members.map(|member| member.id.0));
            Some((id, ReportAudience::of(id, &members, &list.access, &assessment.view)?))
        });
        audiences.collect()
    }

    fn send(&self, report: Text<1024>) {
        let event = topology::Event::Health(report);
        send_unbounded(Request::recipient(&self.context.services), Tell { event, link: None });
    }

    /// The least free space on the disks of the state, the folders and the replicas. A directory
    /// that is missing is a problem of its own.
    async fn free_bytes(&mut self, assessment: &Assessment) -> Option<u64> {
        if self.measuring.as_ref().is_some_and(|running| !running.is_finished()) {
            return None;
        }
        let folders = assessment.folders.as_ref()?.values();
        let running = folders.filter(|folder| folder.stopped.is_none() && !folder.paused);
        let mut dirs = Vec::from_iter(running.map(|folder| PathBuf::from(&folder.path)));
        dirs.extend(hosted(&self.context).await.ok()?.into_iter().map(|one| one.path.into()));
        dirs.extend(self.context.facts.state_dir.clone());
        if dirs.is_empty() {
            return None;
        }
        let measure = move || {
            let spaces = dirs.iter().filter_map(|dir| Space::at(dir).ok());
            spaces.filter(|space| space.size.is_some()).map(|space| space.free).min()
        };
        self.measuring.insert(tokio::task::spawn_blocking(measure)).await.ok()?
    }

    /// Returns whether a notification was shown.
    async fn notify(&mut self, assessment: &Assessment) -> bool {
        let health = &self.context.facts.health;
        let counted = assessment.list.iter().filter(|listed| listed.counts());
        let new =
            Vec::from_iter(counted.filter(|one| health.ledger().awaits_desktop(&one.finding.key)));
        let waits = self.desktop_failed.is_some_and(|at| at.elapsed() < DESKTOP_EVERY);
        if new.is_empty() || waits || !health.settings.borrow().notify {
            return false;
        }
        let problems = Vec::from_iter(new.iter().map(|listed| assessment.describe(listed)));
        if let Err(error) = desktop::show(&problems).await {
            if self.desktop_failed.replace(Instant::now()).is_none() {
                log::info!("problems are not shown on a desktop: {error}");
            }
            return false;
        }
        new.iter().for_each(|listed| health.ledger().shown(&listed.finding.key));
        true
    }
}

fn in_event(problem: Problem) -> ProblemRef {
    let Problem { id, kind, severity, device, folder, since_ms, text, remedy, .. } = problem;
    let node = NodeRef { id: device.id.0, name: device.label };
    let folder = folder.map(|folder| FolderRef { name: folder.name, path: folder.path.into() });
    ProblemRef { id, kind, severity: variant_name(severity), node, folder, since_ms, text, remedy }
}
