//! Findings about this device's folders.

use kith_base::text::{first_few, quantity};
use kith_folders::FolderRow;
use kith_folders::copies::Reason;
use kith_folders::problem::FolderProblem;
use kith_folders::replica::status::ReplicaTrouble;
use kith_folders::status::{MemberStatus, Presence};
use kith_mesh::NodeId;

use super::observation::{Facts, Unchecked};
use super::{Finding, FolderCase, Key, Kind, Source, millis, period};

const PLUG_IN: &str = "plug that disk in";

/// What is known about a folder of this device.
#[derive(Clone, Debug)]
pub struct FolderFacts {
    pub row: FolderRow,
    pub problems: Vec<FolderProblem>,
    /// The names of the devices that have not accepted it yet.
    pub open_offers: Vec<String>,
    /// Whether some of its files are only on other devices.
    pub is_partial: bool,
}

impl FolderFacts {
    pub(super) fn findings(&self, facts: &Facts) -> Vec<Finding> {
        let me = facts.view.me;
        let mut all = Vec::from_iter(self.problems.iter().map(|problem| self.finding(problem, me)));
        all.extend(self.only_here(facts));
        all.extend(self.overdue_backups(facts));
        all.extend(self.forgotten_pause(facts));
        if !self.open_offers.is_empty() {
            let text = format!("offered to {}, but not accepted yet", first_few(&self.open_offers));
            all.push(Finding { text, ..self.about(Kind::OpenOffer, me) });
        }
        all
    }

    /// What cannot be told now, so that its absence proves nothing.
    pub(super) fn unchecked(&self, me: NodeId) -> Vec<Unchecked> {
        let row = &self.row;
        if row.paused || row.stopped.is_some() {
            return Vec::new();
        }
        if !row.scanned {
            return vec![Unchecked::Folder(row.folder)];
        }
        let key = |kind, device| Unchecked::Key(Key { kind, device, folder: Some(row.folder) });
        let devices = row.members.iter().filter(|member| member.disk().is_none());
        let offline = devices.filter(|member| member.presence == Presence::Offline);
        let mut all = Vec::from_iter(offline.map(|member| key(Kind::ReplicaFailing, member.id)));
        if row.with.is_empty() && self.member_ids().next().is_some() {
            all.extend([Kind::DiskFull, Kind::Failing].map(|kind| key(kind, me)));
        }
        all
    }

    pub(super) fn member_ids(&self) -> impl Iterator<Item = NodeId> {
        let devices = self.row.members.iter().filter(|member| member.disk().is_none());
        devices.map(|member| member.id)
    }

    fn about(&self, kind: Kind, device: NodeId) -> Finding {
        Finding::about(kind, device, Some(self.row.folder))
    }

    fn finding(&self, problem: &FolderProblem, me: NodeId) -> Finding {
        let FolderCase { kind, advice, .. } = FolderCase::of(problem);
        let subject = match problem {
            // All folders share one database.
            FolderProblem::Unsaved(_) => Finding::about(kind, me, None),
            FolderProblem::Replica(name, _) => self.about_replica(kind, name, me),
            _ => self.about(kind, me),
        };
        Finding {
            source: Source::Folder(self.row.folder, problem.clone()),
            text: problem.to_string(),
            remedy: advice.unwrap_or_default(),
            count: problem.count(),
            ..subject
        }
    }

    /// What the replica's device sees too has the key under which that device reports it.
    fn about_replica(&self, kind: Kind, name: &str, me: NodeId) -> Finding {
        let is_it = |member: &&MemberStatus| member.replica.iter().any(|one| one.name == name);
        let member = self.row.members.iter().find(is_it);
        let device = member.map_or(me, |member| device_of(member, me));
        let folder = member.and_then(MemberStatus::disk).map(|_| self.row.folder);
        match kind {
            Kind::ReplicaFull | Kind::ReplicaStorage => Finding::about(kind, device, folder),
            Kind::ReplicaFailing => Finding { depends_on: vec![me], ..self.about(kind, device) },
            Kind::Unreadable => self.about(kind, me),
            _ => self.about(kind, device),
        }
    }

    fn only_here(&self, facts: &Facts) -> Option<Finding> {
        let FolderRow { safety, members, .. } = &self.row;
        let age = overdue(safety.only_here_since_ms?, facts)?;
        let verb = if safety.only_here == 1 { "has" } else { "have" };
        let changes = quantity(safety.only_here, "change");
        let others = members.iter().filter(|member| member.is_second_copy());
        let names = Vec::from_iter(others.map(|member| self.row.name_of(&member.id, facts.view)));
        let reasons = members.iter().filter_map(|member| self.row.copy_on(member).reason());
        let reasons = Vec::from_iter(
            reasons.filter(|one| matches!(one, Reason::Partial(_) | Reason::Silent(_))),
        );
        let (why, remedy) = if self.row.receive_only && self.row.local.count > 0 {
            ("because this copy is receive-only".into(), "copy the files elsewhere, and revert it")
        } else if safety.excluded == safety.only_here {
            (
                "because their path was excluded to free space".into(),
                "include the path, or exclude it again without --free to keep them private",
            )
        } else if self.row.paused {
            ("because the folder is paused".into(), "resume it")
        } else if members.is_empty() {
            ("because the folder is not shared".into(), "share it with another device")
        } else if names.is_empty() {
            (
                "because its backup is on the same disk".into(),
                "back it up to another disk or device",
            )
        } else if reasons.len() == members.len() {
            let reasons = Vec::from_iter(reasons.iter().map(|one| self.describe(*one, facts)));
            (
                format!("because {}", first_few(&reasons)),
                "share it with a device that is on and keeps everything",
            )
        } else {
            let has_device = self.member_ids().next().is_some();
            let remedy = if has_device { Kind::OnlyHere.remedy() } else { PLUG_IN };
            (format!("and not confirmed by {}", first_few(&names)), remedy)
        };
        Some(Finding {
            text: format!("{changes} {verb} been only on this device for {age}, {why}"),
            remedy,
            since_ms: safety.only_here_since_ms,
            count: safety.only_here,
            may_pass: self.is_starting() || members.iter().any(is_catching_up),
            depends_on: self.member_ids().filter(|_| safety.excluded == 0).collect(),
            ..self.about(Kind::OnlyHere, facts.view.me)
        })
    }

    fn overdue_backups(&self, facts: &Facts) -> impl Iterator<Item = Finding> {
        self.row.safety.backups.iter().filter_map(|backup| {
            let age = overdue(backup.since_ms, facts)?;
            let member = self.row.members.iter().find(|member| member.id == backup.replica)?;
            if member.disk().is_some() && self.latest_disk() != Some(member.id) {
                return None;
            }
            let is_offer = member.replica.as_ref()?.troubles.iter().any(ReplicaTrouble::is_offer);
            let unconfirmed = format!("its backup has not been confirmed for {age}");
            let (text, remedy) = match self.row.copy_on(member).reason() {
                _ if is_offer => (
                    format!("its backup has not been accepted for {age}"),
                    "accept the folder on that device",
                ),
                _ if self.row.paused => (unconfirmed, "resume the folder here"),
                Some(reason @ Reason::Unvouched(..)) => (
                    format!("{unconfirmed}: {}", self.describe(reason, facts)),
                    "switch on a device that keeps the whole folder",
                ),
                _ if let Some(disk) = member.disk() => {
                    let remedy = disk.attachment.map_or(PLUG_IN, |_| "check that disk");
                    (format!("changes have waited for {} for {age}", disk.name), remedy)
                }
                _ => (unconfirmed, Kind::NoBackup.remedy()),
            };
            Some(Finding {
                text,
                remedy,
                since_ms: Some(backup.since_ms),
                // A device that reaches nobody cannot tell on whose side the fault is.
                may_pass: !is_offer
                    && (facts.is_alone() && member.disk().is_none()
                        || self.is_starting()
                        || is_catching_up(member)),
                depends_on: vec![facts.view.me],
                ..self.about(Kind::NoBackup, device_of(member, facts.view.me))
            })
        })
    }

    /// Disks take turns, so only the one with the most recent second copy can be overdue.
    fn latest_disk(&self) -> Option<NodeId> {
        let ranked = self.row.safety.backups.iter().filter_map(|backup| {
            let member = self.row.members.iter().find(|member| member.id == backup.replica)?;
            member.disk().map(|_| (member.is_second_copy(), backup.since_ms, member.id))
        });
        ranked.max().map(|(.., id)| id)
    }

    fn describe(&self, reason: Reason, facts: &Facts) -> String {
        reason.describe(&|id| self.row.name_of(&id, facts.view))
    }

    /// A paused folder does not see what is saved in it.
    fn forgotten_pause(&self, facts: &Facts) -> Option<Finding> {
        let since_ms = self.row.paused_ms.filter(|_| !self.row.members.is_empty());
        let age = overdue(since_ms?, facts)?;
        let text = format!("it has been paused for {age}, so new work in it has no second copy");
        Some(Finding { text, since_ms, ..self.about(Kind::Paused, facts.view.me) })
    }

    /// Whether the first scan is running, before which nothing is sent.
    fn is_starting(&self) -> bool {
        !self.row.scanned && !self.row.paused && self.row.stopped.is_none()
    }
}

/// The device that a holder's problems are about.
fn device_of(holder: &MemberStatus, me: NodeId) -> NodeId {
    if holder.disk().is_some() { me } else { holder.id }
}

/// The time since then in words, if it is too long.
fn overdue(since_ms: u64, facts: &Facts) -> Option<String> {
    let age_ms = facts.now_ms.saturating_sub(since_ms);
    (age_ms >= millis(facts.unsafe_after)).then(|| period(age_ms))
}

fn is_catching_up(member: &MemberStatus) -> bool {
    member.presence == Presence::Online && member.backlog.is_none_or(|count| count > member.failing)
}
