//! Puts an assessment into words and JSON shapes. PURE.

use kith_health::{ListedProblem, Mute, Severity, Source, Version};
use kith_mesh::view::NodeView;
use kith_text::program::PROGRAM;

use super::gather::Assessment;
use super::shapes::{DeviceHealth, Problem, ProblemFolder};
use crate::base::shapes::HexId;
use crate::folders::FolderMember;

impl Assessment {
    pub(super) fn describe(&self, listed: &ListedProblem) -> Problem {
        let finding = &listed.finding;
        let key = finding.key;
        let label = self.view.name(&key.device);
        let (folder, cause) = match &finding.source {
            Source::Folder(folder, problem) => (Some(*folder), Some(problem)),
            _ => (key.folder, None),
        };
        let folder = folder.and_then(|id| self.folders.as_ref()?.get(&id));
        let fixes = folder.zip(cause).map(|(folder, problem)| folder.fixes(problem));
        let remedy = match (&finding.source, finding.remedy) {
            (Source::Report, "") => format!("for details, run on {label}: {PROGRAM} status"),
            (_, remedy) => remedy.to_owned(),
        };
        let reporter = self.view.node(&key.device).filter(|_| finding.source == Source::Report);
        // The problems of this device's folders name their replica themselves.
        let is_elsewhere = key.device != self.view.me && fixes.is_none();
        let subject = [
            is_elsewhere.then(|| format!("{label}: ")),
            folder.map(|folder| format!("folder {}: ", folder.name)),
        ];
        let mut problem = Problem {
            id: key.id(),
            kind: key.kind.name().into(),
            severity: listed.severity,
            area: key.kind.area(),
            device: FolderMember { id: HexId(key.device), label },
            folder: folder.map(|folder| ProblemFolder {
                name: folder.name.clone(),
                path: folder.path.clone(),
            }),
            since_ms: listed.since_ms,
            reported_ms: reporter.and_then(last_seen_ms),
            text: finding.text.clone(),
            summary: key.kind.summary().into(),
            remedy,
            fixes: fixes.unwrap_or_default(),
            line: subject.into_iter().flatten().collect::<String>() + &finding.text,
            muted: listed.mute.is_some(),
            muted_until_ms: match listed.mute {
                Some(Mute::Until(ms)) => Some(ms),
                _ => None,
            },
        };
        let steps = problem.steps();
        if !steps.is_empty() {
            problem.line += &format!("; {steps}");
        }
        problem
    }

    /// The health of all devices as far as their reports tell, this one first.
    pub fn devices(&self) -> Vec<DeviceHealth> {
        let mut all = Vec::from_iter(self.view.nodes.iter().map(|node| self.device(node)));
        all.sort_by_cached_key(|device| (device.id.0 != self.view.me, device.label.clone()));
        all
    }

    fn device(&self, node: &NodeView) -> DeviceHealth {
        let report = self.seen.reports.get(&node.id);
        let own = (node.id == self.view.me).then(Version::current);
        let version = report.map(|report| report.version).or(own);
        let about = self.list.iter().filter(|listed| listed.finding.key.device == node.id);
        DeviceHealth {
            id: HexId(node.id),
            label: self.view.name(&node.id),
            health: self.seen.verdict(node, &self.list),
            online: node.state.is_online(),
            last_seen_ms: last_seen_ms(node),
            has_report: version.is_some(),
            version: version.map(|version| version.to_string()),
            free_bytes: report.and_then(|report| report.free_bytes),
            problems: about.filter(|listed| listed.severity != Severity::Note).count(),
        }
    }
}

fn last_seen_ms(node: &NodeView) -> Option<u64> {
    Some(node.since_ms).filter(|ms| *ms > 0 && !node.state.is_online())
}
