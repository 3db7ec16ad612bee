//! A snapshot of the problems in the network, and of what is unknown.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_base::text::quantity;
use kith_folders::FolderId;
use kith_mesh::NodeId;
use kith_mesh::view::{NodeView, View};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::clocks::blame;
use super::kind::Reach;
use super::{
    Finding, FolderFacts, HealthReport, Key, Kind, ListedProblem, ReportKeys, Reported, Severity,
    Source, Version,
};

/// Maximum number of findings from the reports of all other devices.
pub(super) const REPORTED_MAX: usize = 256;

/// What an observation is made from.
pub struct Facts<'a> {
    /// The time, in Unix milliseconds.
    pub now_ms: u64,
    /// The devices, with their cards.
    pub view: &'a View,
    /// The keys for their reports.
    pub keys: &'a ReportKeys,
    /// This device's folders; none if they are unknown.
    pub folders: Option<&'a [FolderFacts]>,
    /// How long a folder may lack a second copy or its backup.
    pub unsafe_after: Duration,
}

impl Facts<'_> {
    pub(super) fn is_alone(&self) -> bool {
        self.view.alive().all(|node| node.id == self.view.me)
    }
}

/// Something that could not be checked. Its earlier problems neither end nor disappear.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Unchecked {
    /// The report of this device is missing or incomplete.
    Report(NodeId),
    AllFolders,
    Folder(FolderId),
    Key(Key),
}

/// The health of a device. One that is offline, older or silent is never `ok`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = HealthVerdict)]
pub enum Verdict {
    /// It is online, and says that nothing is wrong.
    Ok,
    /// It has a problem, which may be muted.
    Degraded,
    /// Neither is known.
    Unknown,
}

/// The findings of one moment.
#[derive(Clone, Debug)]
pub struct Observation {
    /// The time, in Unix milliseconds.
    pub now_ms: u64,
    /// The last reports of the other devices.
    pub reports: BTreeMap<NodeId, HealthReport>,
    pub(super) me: NodeId,
    pub(super) findings: Vec<Finding>,
    unchecked: BTreeSet<Unchecked>,
}

impl Observation {
    /// Adds the findings about folders and other devices to those of the daemon.
    pub fn new(facts: &Facts, findings: Vec<Finding>) -> Observation {
        let mut seen = Observation {
            now_ms: facts.now_ms,
            reports: BTreeMap::new(),
            me: facts.view.me,
            findings: Vec::new(),
            unchecked: facts
                .folders
                .is_none()
                .then_some(Unchecked::AllFolders)
                .into_iter()
                .collect(),
        };
        for finding in findings.into_iter().flat_map(|finding| blame(finding, facts)) {
            // Several parts of the daemon can run into one cause.
            if !seen.findings.contains(&finding) {
                seen.findings.push(finding);
            }
        }
        // No other remedy works until a removed device has joined again.
        if seen.findings.iter().all(|finding| finding.key.kind != Kind::Removed) {
            for folder in facts.folders.unwrap_or_default() {
                seen.findings.extend(folder.findings(facts));
                seen.unchecked.extend(folder.unchecked(seen.me));
            }
            seen.add_reports(facts);
            if facts.is_alone() {
                // Only its members know what a replica lacks.
                let key = Key { kind: Kind::ReplicaFull, device: seen.me, folder: None };
                seen.unchecked.insert(Unchecked::Key(key));
            }
        }
        seen
    }

    /// The health of a device, given the list that was made from this observation. A muted problem
    /// is still a problem of its device.
    pub fn verdict(&self, node: &NodeView, list: &[ListedProblem]) -> Verdict {
        let mut about = list.iter().filter(|listed| listed.finding.key.device == node.id);
        let is_clean = self.reports.get(&node.id).is_some_and(HealthReport::is_clean);
        if about.any(|listed| listed.severity != Severity::Note) {
            Verdict::Degraded
        } else if node.id == self.me || is_clean && node.state.is_online() {
            Verdict::Ok
        } else {
            Verdict::Unknown
        }
    }

    pub(super) fn is_unchecked(&self, key: &Key, was_reported: bool) -> bool {
        let source = match was_reported {
            true => Some(Unchecked::Report(key.device)),
            false => key.folder.map(Unchecked::Folder),
        };
        let parts = [source, Some(Unchecked::Key(*key)), key.folder.map(|_| Unchecked::AllFolders)];
        parts.iter().flatten().any(|part| self.unchecked.contains(part))
    }

    fn add_reports(&mut self, facts: &Facts) {
        let mut found = Vec::new();
        for node in facts.view.nodes.iter().filter(|node| node.id != facts.view.me) {
            let report = HealthReport::read(&node.id, &node.card.key, &node.card.tags, facts.keys);
            if report.as_ref().is_none_or(|report| report.omitted > 0) {
                self.unchecked.insert(Unchecked::Report(node.id));
            }
            found.extend(version_note(node, report.as_ref()));
            if let Some(report) = report {
                found.extend(self.of_report(node, &report, facts));
                self.reports.insert(node.id, report);
            }
        }
        // What this device has found itself has more details.
        let mut keys = BTreeSet::from_iter(self.findings.iter().map(|finding| finding.key));
        found.retain(|finding| keys.insert(finding.key));
        found.sort_by_key(Finding::severity);
        let rest = found.split_off(found.len().min(REPORTED_MAX));
        if rest.first().is_some_and(|finding| finding.severity() != Severity::Note) {
            found.push(Finding::about(Kind::More, self.me, None));
        }
        self.unchecked.extend(rest.iter().map(|finding| Unchecked::Key(finding.key)));
        self.findings.extend(found);
    }

    fn of_report(&self, node: &NodeView, report: &HealthReport, facts: &Facts) -> Vec<Finding> {
        let news = report.problems.iter().filter(|problem| self.is_news(node, problem));
        let mut all = Vec::from_iter(news.filter_map(|problem| reported(node, problem, facts)));
        let sealed = report.sealed > 0 && facts.folders.is_some();
        let others = [(sealed, Kind::OtherFolder), (report.omitted > 0, Kind::More)];
        all.extend(others.into_iter().filter(|(applies, _)| *applies).map(|(_, kind)| Finding {
            source: Source::Report,
            ..Finding::about(kind, node.id, None)
        }));
        all
    }

    /// What every device sees by itself is news only from an online one, and if not seen here.
    fn is_news(&self, node: &NodeView, problem: &Reported) -> bool {
        let own = Key { kind: problem.kind, device: self.me, folder: problem.folder };
        let is_seen_here = || self.findings.iter().any(|finding| finding.key == own);
        match problem.kind {
            // Two devices whose clocks differ blame each other.
            Kind::Clock => !is_seen_here(),
            kind if kind.rules().reach == Reach::AsNote => {
                node.state.is_online() && !is_seen_here()
            }
            _ => true,
        }
    }
}

fn reported(node: &NodeView, problem: &Reported, facts: &Facts) -> Option<Finding> {
    let mut finding = Finding::about(problem.kind, node.id, problem.folder);
    finding.source = Source::Report;
    finding.count = problem.count.into();
    let since_ms = u64::from(problem.since_s) * 1000;
    finding.since_ms = (problem.kind != Kind::Clock).then_some(since_ms);
    if problem.kind == Kind::DiskStalled && problem.folder.is_none() {
        finding.text = "the disk with kith's state does not respond".into();
    }
    if finding.count > 0 {
        let noun = if problem.folder.is_some() { "path" } else { "message" };
        finding.text += &format!(" ({})", quantity(finding.count, noun));
    }
    if let Some(id) = problem.folder {
        let folder = facts.folders?.iter().find(|folder| folder.row.folder == id)?;
        // A device that is off cannot withdraw its report after the folder was unshared.
        if !node.state.is_online() && folder.member_ids().all(|member| member != node.id) {
            return None;
        }
        finding.is_out_of_sight = folder.is_partial;
        if problem.kind == Kind::OnlyHere {
            finding.depends_on = folder.member_ids().chain([facts.view.me]).collect();
        }
    }
    Some(finding)
}

fn version_note(node: &NodeView, report: Option<&HealthReport>) -> Option<Finding> {
    let text = match (node.outdated_version(), report) {
        (Some(text), _) => text,
        (_, Some(HealthReport { version, .. })) if *version < Version::current() => {
            format!("it runs an older version of kith, {version}")
        }
        (_, None) if node.state.is_online() => {
            "its health is unknown, because its record has no report".into()
        }
        _ => return None,
    };
    Some(Finding { text, ..Finding::about(Kind::OlderVersion, node.id, None) })
}
