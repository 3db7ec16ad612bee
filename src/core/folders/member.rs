//! The conversation with one connected member: digests, entries a few messages at a time, and progress reports.

mod clock;
mod receipt;

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use kith_base::wire::bounded::{List, Text};
use kith_mesh::{NodeId, Time};
use serde::{Deserialize, Serialize};

use self::clock::ClockOffset;
pub(super) use self::receipt::{Receipt, Untaken};
use super::copies::Statement;
use super::entry::{Entry, Kind};
use super::event::Effect;
use super::filter::is_rules_file;
use super::frame::{ENTRIES_MAX, FolderFrame, Progress};
use super::index::{FolderPath, Index};
use super::key::FolderId;
use super::outbox::{FRESH_MAX, Outbox};

/// Maximum number of messages that are not answered yet. They must fit into the link's lane, so a folder uses half as many
/// while another one is sending.
const WINDOW: usize = 6;
/// Number of further messages for fresh changes, so that they need not wait for the bulk.
const FRESH_WINDOW: usize = 4;
/// No bulk is sent while the member has this many of our entries to apply. Fresh changes, and the
/// rest of a group of moves, wait only at twice as many. Each takes memory there.
const PENDING_MAX: usize = 16_384;
/// Once the entries in a message have this many bytes, no more entries are added.
const BATCH_BYTES: usize = 32 * 1024;
/// Time after which a message without an answer counts as lost. Messages are lost if the peer's lane is full.
const LOST_AFTER: Duration = Duration::from_secs(20);
/// How often members compare their whole indexes.
const COMPARE_EVERY: Duration = Duration::from_secs(300);
/// Replaces [`COMPARE_EVERY`] on a low-power link.
const LOW_POWER_COMPARE_EVERY: Duration = Duration::from_hours(6);
/// Minimum interval of progress reports in which only counts have changed.
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// How often a member that has not confirmed everything is asked again, in case a report was lost.
const PROBE_EVERY: Duration = Duration::from_secs(10);
/// How long a member may take to say that it has saves to publish. It may have gone off unnoticed.
const FLUSH_AWAITED: Duration = Duration::from_secs(2);
/// How long a node that has just joined waits for a member's ignore rules before it names its own files.
const RULES_AWAITED: Duration = Duration::from_secs(3);

/// The order in which changes are sent and applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Priority {
    /// The ignore rules come before the files that they cover.
    Rules,
    /// An empty directory comes before the deletions that empty it.
    Directory,
    /// A moved file leaves its old path first. Its new path then takes it from the history, with a rename.
    Deletion,
    File,
}

impl Priority {
    pub const ALL: [Priority; 4] =
        [Priority::Rules, Priority::Directory, Priority::Deletion, Priority::File];

    pub fn of(path: &str, kind: &Kind) -> Priority {
        match kind {
            _ if is_rules_file(path) => Priority::Rules,
            Kind::Directory => Priority::Directory,
            Kind::Deleted => Priority::Deletion,
            _ => Priority::File,
        }
    }
}

/// The paths in one message.
type Batch = Vec<(Priority, FolderPath)>;

/// Hashes that show whether a member must be told something new.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Stamps {
    /// Of what it must learn at once.
    pub urgent: u64,
    /// Of what no entry would tell it about this device.
    pub own: u64,
    /// Of the whole statement.
    pub notes: u64,
}

/// The numbers of requests to publish saves at once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Flushes {
    pub ours: u64,
    /// When that was first sent.
    asked_at: Time,
    pub theirs: u64,
    /// The last of theirs that is fulfilled.
    pub done: u64,
}

/// What a report has said.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Reported {
    progress: Progress,
    stamps: Stamps,
    flushes: Flushes,
}

/// What a member is told about the folder as a whole.
pub(super) struct Outlook<'a> {
    pub folder: FolderId,
    pub index: &'a Index,
    /// The counts of this node's progress.
    pub progress: Progress,
    pub stamps: Stamps,
    pub statement: &'a dyn Fn(&Member) -> Statement,
    /// Whether new ignore rules are on their way here. Until they are in force, only the rules are sent.
    pub awaits_rules: bool,
    /// Whether another folder is sending entries.
    pub crowded: bool,
}

/// A linked peer that has the ticket.
#[derive(Debug)]
pub(super) struct Member {
    pub receipt: Receipt,
    pub clock: ClockOffset,
    pub flushes: Flushes,
    /// Whether the member says that it may change the folder, and nobody has vouched for it yet. Its entries are
    /// ignored meanwhile.
    pub unverified: bool,
    /// Whether it has sent entries, and has yet to report that they were all.
    pub is_midway: bool,
    /// Its last [`Statement::last_entries`].
    pub announced: Option<u32>,
    /// Paths whose entries must still be sent to the member.
    outbox: Outbox,
    /// At most this many of the entries that the member has taken are still to be applied. Those that fail do not count,
    /// so that they block no others.
    pending: usize,
    /// Number of entries that the member has taken since the probe was changed.
    taken_since_probe: usize,
    /// Paths at which the member's entry wins a conflict that this node has yet to settle. Until then, the member lacks
    /// this node's side of it.
    pub contested: BTreeSet<FolderPath>,
    /// Paths at which the member's newer entry was ignored for lack of rights. They are reported as
    /// wanted, so that a member that does not know its role never takes its changes for delivered.
    pub refused: BTreeSet<FolderPath>,
    /// Whether wants depend on the member, and whether those of a restore do.
    pub supplies: bool,
    pub restores: bool,
    /// When the wants were last searched for that.
    pub searched_at: Time,
    /// The folder's counts of changes and confirmations when the member was last sent [`FolderFrame::Synced`].
    pub informed: Option<(u64, u64)>,
    sent: VecDeque<(u32, Time, Batch)>,
    number: u32,
    compare_at: Time,
    met_at: Time,
    /// When our last digest was sent.
    compared_at: Time,
    /// When the digest is sent again, because the member reports that it needs one.
    repeat_at: Option<Time>,
    /// How often this node has forgotten entries of the member.
    rechecks: u32,
    /// The probe that went with the last recheck.
    recheck_probe: u64,
    /// Our hash and the member's for each bucket at the last comparison; empty before the first. Buckets differ forever
    /// if either side ignores files, and need not be sent again.
    answered: Vec<(u64, u64)>,
    compared: bool,
    /// Until when only the ignore rules are sent.
    quiet_until: Option<Time>,
    /// The member's last report.
    pub progress: Option<Progress>,
    /// Our last report, and when it was sent.
    reported: Option<(Reported, Time)>,
    /// Whether that is sent again with the next digest, because nothing shows if it was lost.
    repeats_report: bool,
    report_at: Option<Time>,
    probe: u64,
    /// Whether entries were sent since the probe was changed.
    unprobed: bool,
    probe_at: Time,
}

impl Member {
    /// `joining`: whether this node has not seen the folder's ignore rules yet.
    pub fn new(joining: bool, now: Time) -> Member {
        Member {
            clock: ClockOffset::default(),
            unverified: false,
            is_midway: false,
            announced: None,
            outbox: Outbox::default(),
            pending: 0,
            taken_since_probe: 0,
            contested: BTreeSet::new(),
            refused: BTreeSet::new(),
            supplies: true,
            restores: false,
            searched_at: now,
            informed: None,
            sent: VecDeque::new(),
            number: 0,
            compare_at: now,
            met_at: now,
            compared_at: now,
            repeat_at: None,
            rechecks: 0,
            recheck_probe: 0,
            answered: Vec::new(),
            compared: false,
            quiet_until: joining.then_some(now + LOST_AFTER),
            progress: None,
            reported: None,
            report_at: None,
            // Probes of an earlier conversation with this member are lower.
            probe: now.0,
            unprobed: true,
            probe_at: now,
            receipt: Receipt::default(),
            flushes: Flushes::default(),
            repeats_report: false,
        }
    }

    /// Has the member send all entries that this node lacks, even those that it has sent before.
    pub fn recheck(&mut self) {
        // It sends those again that it has not excluded since.
        self.contested.clear();
        self.receipt = Receipt::default();
        self.rechecks = self.rechecks.wrapping_add(1);
        self.probe += 1;
        self.recheck_probe = self.probe;
    }

    /// Queues the entries in the buckets that differ from the member's digest.
    pub fn digest(&mut self, index: &Index, buckets: &[u64], now: Time) {
        let theirs = |bucket: usize| buckets.get(bucket).copied().unwrap_or(0);
        let mut pairs: Vec<(u64, u64)> =
            index.digests().iter().enumerate().map(|(at, ours)| (*ours, theirs(at))).collect();
        let may_have_rules = pairs.iter().any(|(ours, theirs)| *theirs != 0 && theirs != ours);
        if self.compared {
            // The member has forgotten nothing, so buckets that are being sent can wait for the next comparison.
            let sweeping =
                pairs.iter_mut().enumerate().filter(|(at, _)| self.outbox.is_sweeping(*at));
            sweeping.for_each(|(_, pair)| *pair = (0, 0));
        }
        let wanted = pairs
            .iter()
            .enumerate()
            .map(|(at, pair)| pair.0 != pair.1 && self.answered.get(at) != Some(pair));
        self.unprobed |= self.outbox.add_buckets(wanted.collect(), index);
        self.quiet_until =
            self.quiet_until.filter(|_| may_have_rules).map(|until| until.min(now + RULES_AWAITED));
        self.compared = true;
        self.answered = pairs;
    }

    /// The member has sent entries. Its ignore rules would have been the first.
    pub fn has_spoken(&mut self) {
        self.quiet_until = None;
    }

    /// Notes that the entry of this path must be sent to the member.
    pub fn tell(&mut self, path: FolderPath, kind: &Kind) {
        self.outbox.add(Priority::of(&path, kind), path);
        self.unprobed = true;
    }

    /// Notes that the member's entry for this path was ignored for lack of rights.
    pub fn refuse(&mut self, path: FolderPath) {
        if self.refused.len() < ENTRIES_MAX {
            self.refused.insert(path);
        }
    }

    /// The member has received a message.
    pub fn taken(&mut self, number: u32) {
        let at = self.sent.iter().position(|(sent, _, _)| *sent == number);
        if let Some((_, _, paths)) = at.and_then(|at| self.sent.remove(at)) {
            self.pending += paths.len();
            self.taken_since_probe += paths.len();
        }
    }

    /// Takes the member's report.
    pub fn reported(&mut self, progress: Progress, now: Time) {
        if self.progress.map_or(0, |last| last.rechecks) != progress.rechecks {
            self.answered.clear();
            self.compared = false;
        }
        self.repeat_at = (!progress.compared).then(|| now.max(self.compared_at + REPORT_EVERY));
        // The link keeps its order, so the report accounts for every message that is taken.
        self.pending = self.pending.min(progress.wanted.saturating_sub(progress.failing) as usize);
        self.progress = Some(progress);
        self.is_midway &= progress.unsent > 0 || !progress.compared;
    }

    /// Whether a statement has preceded its message with this number. The numbers wrap around.
    pub fn has_announced(&self, number: u32) -> bool {
        self.announced.is_some_and(|last| last.wrapping_sub(number) <= u32::MAX / 2)
    }

    /// Whether the member's last report proves that it has sent all entries that this node lacks.
    pub fn has_delivered(&self) -> bool {
        !self.is_midway
            && self.progress.is_some_and(|theirs| {
                theirs.compared
                    && theirs.unsent == 0
                    && theirs.echo >= self.recheck_probe.max(self.met_at.0 + 1)
            })
    }

    /// The paths that the report which has just come does not account for; none if they are many
    /// or unknown. In a busy folder, the next change is always on its way.
    pub fn unconfirmed(&self) -> Option<Vec<&FolderPath>> {
        let is_known = self.compared
            && self.has_delivered()
            && self.outbox.len() == 0
            && self.unsent() <= FRESH_MAX;
        let sent = self.sent.iter().flat_map(|(_, _, paths)| paths).map(|(_, path)| path);
        is_known.then(|| sent.chain(&self.contested).collect())
    }

    /// Whether the member has forgotten entries. It may then lack one that it has offered.
    pub fn has_forgotten(&self) -> bool {
        self.progress.is_some_and(|theirs| theirs.rechecks > 0)
    }

    /// Whether messages are not answered yet.
    pub fn is_sending(&self) -> bool {
        !self.sent.is_empty()
    }

    fn unsent(&self) -> usize {
        self.outbox.len() + self.sent.iter().map(|(_, _, paths)| paths.len()).sum::<usize>()
    }

    /// Whether both sides have compared their indexes, and the member's report accounts for everything that was sent.
    fn has_answered(&self) -> bool {
        self.compared
            && !self.unprobed
            && self.progress.is_some_and(|theirs| theirs.compared && theirs.echo == self.probe)
    }

    /// Whether each side has received all entries of the other. It may still have to apply them.
    pub fn has_exchanged(&self) -> bool {
        self.has_answered()
            && self.unsent() == 0
            && self.progress.is_some_and(|theirs| theirs.unsent == 0)
    }

    /// Asks the member to publish its saves, unless the number is 0.
    pub fn ask_to_flush(&mut self, number: u64, now: Time) {
        if std::mem::replace(&mut self.flushes.ours, number) != number {
            self.flushes.asked_at = now;
        }
    }

    pub fn is_flush_awaited(&self, now: Time) -> bool {
        self.flushes.ours > 0 && now.since(self.flushes.asked_at) < FLUSH_AWAITED
    }

    /// The stamps of our last report.
    pub fn told(&self) -> Stamps {
        self.reported.map(|(ours, _)| ours.stamps).unwrap_or_default()
    }

    /// Whether the member has yet to say what this node lacks. One that never reports is not waited for; its backlog
    /// stays unknown.
    pub fn is_comparing(&self, now: Time) -> bool {
        (self.progress.is_some() || now.since(self.met_at) < LOST_AFTER)
            && self
                .progress
                .is_none_or(|theirs| !theirs.compared || theirs.echo < self.recheck_probe)
    }

    /// Whether the member has sent all entries that this node lacks, as far as it can tell.
    pub fn has_sent_all(&self, now: Time) -> bool {
        !self.is_comparing(now)
            && !self.is_midway
            && self.progress.is_none_or(|theirs| theirs.unsent == 0)
    }

    /// Whether none of the member's changes are settling or held, as far as it can tell.
    pub fn has_published(&self) -> bool {
        self.progress.is_none_or(|theirs| theirs.differing == 0)
    }

    /// Number of changes that are not on the member's disk. Zero only if the member has confirmed that.
    pub fn backlog(&self) -> Option<u64> {
        let theirs = self.progress?;
        let known = (self.unsent() + self.contested.len()) as u64 + u64::from(theirs.wanted);
        Some(if self.has_answered() && theirs.unsent == 0 { known } else { known.max(1) })
    }

    /// Skips a periodic digest that is due, because the link is a low-power link. Digests with a cause are still sent.
    pub fn postpone_digest(&mut self, now: Time) {
        let is_periodic = self.compare_at.since(self.compared_at) >= COMPARE_EVERY;
        let is_recent = now.since(self.compared_at) < LOW_POWER_COMPARE_EVERY;
        if self.compare_at <= now && is_periodic && is_recent && self.compared {
            self.compare_at = now + COMPARE_EVERY;
        }
    }

    /// Sends what is due: a digest, as many waiting entries as are allowed now, and a report.
    pub fn send(&mut self, peer: NodeId, outlook: &Outlook, now: Time, out: &mut Vec<Effect>) {
        let folder = outlook.folder;
        let mut send = |frame: FolderFrame| out.push(Effect::Send { peer, frame });
        let repeats = self.compare_at <= now && std::mem::take(&mut self.repeats_report);
        if self.repeat_at.take_if(|at| *at <= now).is_some() || self.compare_at <= now {
            self.compare_at = now + COMPARE_EVERY;
            self.compared_at = now;
            send(FolderFrame::Digest {
                folder,
                buckets: List::first_of(outlook.index.digests().iter().copied()),
            });
        }
        if self.sent.front().is_some_and(|(_, at, _)| now.since(*at) >= LOST_AFTER) {
            for (priority, path) in self.sent.drain(..).flat_map(|(_, _, paths)| paths) {
                self.outbox.add(priority, path);
            }
        }
        self.quiet_until.take_if(|until| *until <= now);
        self.outbox.sort_fresh();
        let rules_only = outlook.awaits_rules || self.quiet_until.is_some();
        let last = if rules_only { Priority::Rules } else { Priority::File };
        let window = if outlook.crowded { WINDOW / 2 } else { WINDOW };
        let mut frames = Vec::new();
        while self.sent.len() < WINDOW + FRESH_WINDOW
            && self.pending < 2 * PENDING_MAX
            && let Some(frame) = self.next_entries(outlook, now, |outbox| outbox.next_fresh(last))
        {
            frames.push(frame);
        }
        let has_room = self.pending < PENDING_MAX;
        let next_bulk = |outbox: &mut Outbox| {
            (has_room || outbox.is_amid_moves()).then(|| outbox.next_bulk(outlook.index))?
        };
        while !rules_only
            && self.sent.len() < window
            && self.pending < 2 * PENDING_MAX
            && let Some(frame) = self.next_entries(outlook, now, next_bulk)
        {
            frames.push(frame);
        }
        if let Some(status) = self.next_report(outlook, repeats || !frames.is_empty(), now) {
            let statement = Statement { last_entries: self.number, ..(outlook.statement)(self) };
            send(FolderFrame::Report { folder, status, statement: Box::new(statement) });
        }
        frames.into_iter().for_each(send);
    }

    /// A message with the paths that `next` takes from the outbox.
    fn next_entries(
        &mut self,
        outlook: &Outlook,
        now: Time,
        next: impl Fn(&mut Outbox) -> Option<(Priority, FolderPath)>,
    ) -> Option<FolderFrame> {
        let mut paths = Vec::new();
        let mut entries = Vec::new();
        let mut bytes = 0;
        while bytes < BATCH_BYTES
            && entries.len() < ENTRIES_MAX
            && let Some((priority, path)) = next(&mut self.outbox)
        {
            let row = outlook.index.get(&path).filter(|row| row.is_shared());
            let (Some(row), Ok(name)) = (row, Text::new(&*path)) else { continue };
            bytes += size(&path, &row.entry);
            entries.push((name, row.entry));
            paths.push((priority, path));
        }
        if entries.is_empty() {
            return None;
        }
        self.number = self.number.wrapping_add(1);
        self.sent.push_back((self.number, now, paths));
        Some(FolderFrame::Entries {
            folder: outlook.folder,
            number: self.number,
            entries: List::first_of(entries),
        })
    }

    fn next_report(&mut self, outlook: &Outlook, is_due: bool, now: Time) -> Option<Progress> {
        let unsent = self.unsent();
        let repeat = self.probe_at <= now && self.backlog() != Some(0);
        // Entries that the member has already change none of its counts, so only a probe makes it report them.
        let unreported = self.pending >= PENDING_MAX / 2
            && self.taken_since_probe >= PENDING_MAX / 4
            || self.pending >= PENDING_MAX && self.taken_since_probe > 0;
        if self.unprobed && unsent == 0 || repeat || unreported {
            self.probe += 1;
            self.taken_since_probe = 0;
            self.probe_at = now + PROBE_EVERY;
            self.unprobed = unsent > 0;
        }
        let progress = Progress {
            probe: self.probe,
            echo: self.progress.map_or(0, |theirs| theirs.probe),
            compared: self.compared,
            rechecks: self.rechecks,
            unsent: u32::try_from(unsent).unwrap_or(u32::MAX),
            wanted: outlook.progress.wanted.max((!self.refused.is_empty()).into()),
            ..outlook.progress
        };
        let report = Reported { progress, stamps: outlook.stamps, flushes: self.flushes };
        self.report_at = None;
        if let Some((last, at)) = self.reported.filter(|_| !is_due) {
            if last == report {
                return None;
            }
            if last.milestones() == report.milestones() && now < at + REPORT_EVERY {
                self.report_at = Some(at + REPORT_EVERY);
                return None;
            }
        }
        let last = self.reported.replace((report, now));
        self.repeats_report = last.is_none_or(|(last, _)| last != report);
        Some(progress)
    }

    /// The next time at which [`Member::send`] has something to do if no entry changes before.
    pub fn next_wake(&self) -> Time {
        let lost = self.sent.front().map(|(_, at, _)| *at + LOST_AFTER);
        let probe = (self.backlog() != Some(0)).then_some(self.probe_at);
        [lost, probe, self.report_at, self.repeat_at, self.quiet_until]
            .into_iter()
            .flatten()
            .fold(self.compare_at, Time::min)
    }
}

impl Reported {
    /// The parts whose change the member must learn at once.
    fn milestones(self) -> impl Eq {
        let Progress { probe, echo, compared, unsent, wanted, .. } = self.progress;
        (probe, echo, compared, unsent == 0, wanted == 0, self.stamps.urgent, self.flushes)
    }
}

/// About how many bytes an entry takes on the wire.
fn size(path: &str, entry: &Entry) -> usize {
    let target = if let Kind::Link { target } = &entry.kind { target.len() } else { 0 };
    64 + path.len() + entry.by.len() + target + 20 * entry.version.authors()
}

#[cfg(test)]
mod tests;
