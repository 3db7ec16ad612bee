//! The laws: some hold at every moment, the others once all members have settled.

use std::collections::{BTreeMap, BTreeSet};

use kith_folders::browsing::{Question, Reply};
use kith_folders::entry::{Entry, Kind, Verdict};
use kith_folders::event::Effect;
use kith_folders::frame::FolderFrame;
use kith_folders::index::{Index, is_within};
use kith_folders::replica::job::Task;
use kith_folders::{CONFLICT_COPIES_MAX, FolderRow};

use crate::ledger::{content, copies_of};
use crate::world::{KEY, SECOND, World, id_of, number_of};

/// Time in which a member's report is still on its way.
const IN_FLIGHT: u64 = SECOND / 2;
/// Time for which a settled world is watched.
const REST: u64 = 600 * SECOND;
/// Maximum number of turns of a core in that time, for each member.
const RESTING_TURNS_MAX: u64 = 60;
/// Number of records of a small checkpoint. Each member may begin one before the first is complete.
const CHECKPOINT_RECORDS: u64 = 2;

impl World {
    pub fn index(&self, i: usize) -> Option<&Index> {
        self.machines[i].core.as_ref()?.index(&KEY.id())
    }

    /// Whether the core of a machine ignores a path.
    pub fn ignores(&self, i: usize, path: &str, kind: &Kind) -> bool {
        let filter = self.machines[i].filter.as_ref();
        filter.is_some_and(|(_, filter)| filter.ignores(path, *kind == Kind::Directory))
    }

    /// Whether it has a path on demand.
    fn defers(&self, i: usize, path: &str) -> bool {
        self.machines[i].filter.as_ref().is_some_and(|(_, filter)| filter.selection.defers(path))
    }

    /// Whether it ignores a path, or has it on demand and was never asked to sync it.
    fn declines(&self, i: usize, path: &str, kind: &Kind) -> bool {
        self.ignores(i, path, kind)
            || self.defers(i, path) && self.index(i).is_some_and(|index| index.get(path).is_none())
    }

    /// Ignored content never leaves its machine, ignored paths are never written, and a receive-only copy gives away
    /// nothing of its own.
    pub fn check_effect(&self, i: usize, effect: &Effect) {
        let check_public = |path: &str, kind: &Kind| {
            let kind = content(kind);
            assert!(!self.ledger.secret.contains(&kind), "member {i} reveals the ignored {path}");
            let own = self.machines[i].receive_only && self.ledger.saved.get(&kind) == Some(&i);
            assert!(!own, "the receive-only member {i} reveals its own {path}");
        };
        if let Effect::Send { peer, frame } | Effect::Ask { peer, frame, .. } = effect {
            let is_machine = self.all().any(|any| id_of(any) == *peer);
            let only_ends_link =
                *frame == FolderFrame::Release && self.replica_number(peer).is_some();
            assert!(is_machine || only_ends_link, "member {i} sends a replica {frame:?}");
        }
        match effect {
            Effect::ReplicaJob(job) => match &job.task {
                Task::Append(draft) => draft
                    .changes
                    .iter()
                    .for_each(|(path, stored)| check_public(path, &stored.entry.kind)),
                Task::Upload(files) => {
                    for (file, _) in files {
                        check_public(
                            &file.path,
                            &Kind::File { content: file.content, executable: false },
                        );
                    }
                }
                _ => {}
            },
            Effect::Send { frame: FolderFrame::Entries { entries, .. }, .. } => {
                entries.iter().for_each(|(path, entry)| check_public(path, &entry.kind));
            }
            Effect::Send { frame: FolderFrame::History { page: Some(page), .. }, .. } => {
                page.records.iter().for_each(|one| check_public(&one.path, &one.record.seen.kind));
            }
            Effect::Send { frame: FolderFrame::Query { question, .. }, .. } => {
                if let Question::Copies(files) = &**question {
                    files.iter().for_each(|(path, kind)| check_public(path, kind));
                }
            }
            Effect::Send { frame: FolderFrame::Reply { reply, .. }, .. } => {
                let items = if let Reply::Page(page) = &**reply { &page.items[..] } else { &[] };
                for (item, content) in items.iter().filter_map(|item| Some((item, item.content()?)))
                {
                    check_public(&item.path, &Kind::File { content, executable: false });
                }
            }
            Effect::Read { parts, .. } => {
                for (file, _) in parts.iter() {
                    check_public(
                        &file.path,
                        &Kind::File { content: file.content, executable: false },
                    );
                }
            }
            Effect::Apply(apply) => {
                let ignored = self.ignores(i, &apply.path, apply.row.kind());
                assert!(!ignored, "member {i} changes the ignored {}", apply.path);
            }
            _ => {}
        }
    }

    /// A member without a backlog has every change of this machine, unless it ignores the path, or has not reported
    /// since it lost something.
    pub fn check_backlogs(&self, i: usize) {
        // Nobody takes changes from a member that can only read.
        let status = self.status(i).filter(|_| !self.machines[i].reads_only);
        let Some((status, index)) = status.zip(self.index(i)) else { return };
        for member in status
            .members
            .iter()
            .filter(|member| member.backlog == Some(0) && member.replica.is_none())
        {
            let other = number_of(&member.id);
            let machine = &self.machines[other];
            let heard_at = self.machines[i].heard_at.get(&other).copied().unwrap_or(0);
            let reported = machine.forgot_at.is_none_or(|at| at + IN_FLIGHT < heard_at);
            let theirs = self.index(other).filter(|_| reported && machine.filter.is_some());
            let Some(theirs) = theirs.filter(|theirs| theirs.digests() != index.digests()) else {
                continue;
            };
            for (path, row) in index.iter().filter(|(_, row)| row.is_shared()) {
                let kind = &row.entry.kind;
                let has = theirs.get(&path).map_or(!kind.is_live(), |theirs| {
                    // It may have changed the path since it had this state.
                    !matches!(theirs.entry.judge(&row.entry), Verdict::Take { .. })
                        || theirs.entry.kind == *kind
                        || theirs.entry.version.partial_cmp(&row.entry.version).is_none()
                            && self.ledger.indexed.contains(&(other, path.clone(), kind.clone()))
                });
                // A member that saves a path which it has on demand cannot tell that it lacks it.
                let is_outdated = theirs.get(&path).is_some_and(|theirs| {
                    theirs.is_shared() && theirs.entry.version < row.entry.version
                });
                assert!(
                    has || self.ignores(other, &path, kind)
                        || self.defers(other, &path) && !is_outdated,
                    "member {i} reports no backlog for member {other}, which lacks {path}: {row:?}"
                );
            }
        }
    }

    /// Whether a member reports that its files are in the way of a change, and nobody can settle that: a member ignores
    /// them, or they are on a receive-only copy. It then does not get that change.
    fn is_obstructed(&self, i: usize, status: &FolderRow) -> bool {
        let machine = &self.machines[i];
        let store = &machine.store;
        let is_own = |path: &str| {
            self.all().any(|any| self.machines[any].store.is_left_out(path))
                || machine.receive_only
                    && store.db.rows.get(path).is_some_and(|row| row.local_change.is_some())
        };
        let is_blocked = |path: &str| {
            let mut paths = store.tree.nodes.keys();
            paths.any(|own| (is_within(own, path) || is_within(path, own)) && is_own(own))
        };
        !status.troubles.is_empty() && status.troubles.iter().all(|(path, _)| is_blocked(path))
    }

    /// Checks a world in which everything has settled.
    pub fn check_settled(&mut self) {
        // Members that differ for a known reason keep asking each other.
        let mut agreed = true;
        let mut free = Vec::new();
        for i in self.all() {
            let status = self.status(i).expect("the folder is open");
            self.check_disk(i);
            if self.is_obstructed(i, &status) {
                agreed = false;
            } else {
                self.check_finished(i, &status);
                free.push(i);
            }
        }
        for (a, b) in free.iter().flat_map(|a| free.iter().map(move |b| (*a, *b))) {
            agreed &= self.check_pair(a, b);
        }
        self.check_nothing_is_lost();
        self.check_replicas_settled(&free);
        if agreed {
            self.check_rest();
        }
    }

    /// The index describes the disk, and conflict copies are bounded.
    fn check_disk(&self, i: usize) {
        let store = &self.machines[i].store;
        let index = self.index(i).expect("the folder is open");
        assert!(index.iter().eq(store.db.rows.clone()), "the saved index of member {i} differs");
        let rows = store.db.rows.keys().map(|path| &**path);
        for path in rows.chain(store.tree.nodes.keys().map(String::as_str)) {
            let disk = store.present(path).map(|(seen, stamp)| (seen.kind, stamp));
            let row = index.get(path).and_then(|row| Some((row.kind().clone(), row.stamp?)));
            if !store.is_left_out(path) {
                assert_eq!(disk, row, "{path} of member {i} is not as its index says");
            }
            // Members that are apart can each make the last copy.
            let most = CONFLICT_COPIES_MAX + self.machines.len();
            assert!(copies_of(&store.tree, path) <= most, "too many conflict copies of {path}");
        }
    }

    /// Nothing is stuck or left over.
    fn check_finished(&self, i: usize, status: &FolderRow) {
        let machine = &self.machines[i];
        let idle = status.scanned && status.wanted == 0 && status.troubles.is_empty();
        assert!(idle && status.holds.is_empty(), "member {i} is stuck: {status:?}");
        let others = if self.setup.apart { 0 } else { self.machines.len() - 1 };
        assert_eq!(status.with.len(), others + self.replicas.len(), "member {i} misses a member");
        assert!(machine.jobs.is_empty(), "member {i} has not answered {:?}", machine.jobs);
        assert!(machine.requests.is_empty(), "member {i} has not ended {:?}", machine.requests);
        assert!(machine.store.partials.is_empty(), "member {i} keeps {:?}", machine.store.partials);
        let unverified = machine.store.db.anchors.unverified();
        assert!(unverified.is_empty(), "member {i} has unverified directories: {unverified:?}");
        let local_changes = self.index(i).expect("the folder is open").local_changes();
        assert!(
            machine.receive_only || local_changes.is_empty(),
            "member {i} keeps back {local_changes:?}"
        );
    }

    /// Two members have the same entries, apart from what they ignore, and know it. False if they differ for a known
    /// reason.
    fn check_pair(&self, a: usize, b: usize) -> bool {
        let entries = |i: usize| -> BTreeMap<_, _> {
            let rows = self.index(i).expect("the folder is open").iter();
            let common = rows.filter(|(path, row)| {
                let ignored = |i: usize| self.declines(i, path, &Kind::Directory);
                row.is_shared() && !ignored(a) && !ignored(b)
            });
            common.map(|(path, row)| (path, row.entry)).collect()
        };
        let ours = entries(a);
        let theirs = entries(b);
        let mut diverged = false;
        for path in
            ours.keys().chain(theirs.keys()).filter(|path| ours.get(*path) != theirs.get(*path))
        {
            // Nobody takes back from a member with the `Read` key what the writers have forgotten.
            let is_orphan = |i: usize, entry: Option<&Entry>| {
                self.machines[i].reads_only
                    && entry.is_some_and(|entry| self.ledger.forgotten.contains(entry))
            };
            let (ours, theirs) = (ours.get(path), theirs.get(path));
            diverged = is_orphan(a, ours) || is_orphan(b, theirs);
            assert!(diverged, "members {a} and {b} differ at {path}: {ours:?}, {theirs:?}");
        }
        let status = self.status(a).expect("the folder is open");
        // A replica passes on only the digest of a whole index, which says nothing to a member that leaves out other paths.
        let can_know = !self.setup.apart
            || self.index(a).map(Index::digests) == self.index(b).map(Index::digests);
        if let Some(member) =
            status.members.iter().find(|member| member.id == id_of(b) && !diverged && can_know)
        {
            assert_eq!(member.backlog, Some(0), "backlog of member {b} at {a}");
        }
        !diverged
    }

    /// Everything that was saved is in a folder, unless somebody has given it up. The history does not count.
    pub fn check_nothing_is_lost(&self) {
        let contents =
            |i: usize| self.machines[i].store.tree.files().map(|(_, kind)| content(kind));
        let publishers = self.all().filter(|i| !self.machines[*i].receive_only);
        let shared: BTreeSet<Kind> = publishers.flat_map(contents).collect();
        for (kind, i) in &self.ledger.saved {
            let present = if self.machines[*i].receive_only {
                contents(*i).any(|there| there == *kind)
            } else {
                shared.contains(kind)
            };
            assert!(
                present || self.ledger.given_up.contains(kind),
                "saved on member {i}, never given up by anybody, and gone: {kind:?}"
            );
        }
    }

    /// The cores do little more than their routine scans and comparisons.
    fn check_rest(&mut self) {
        let before: Vec<u64> = self.machines.iter().map(|machine| machine.turns).collect();
        let records = |world: &World| {
            Vec::from_iter(world.replicas.iter().map(|replica| replica.summary().head.next))
        };
        let logged = records(self);
        self.run_for(REST);
        for (before, after) in logged.into_iter().zip(records(self)) {
            // One checkpoint may still be due.
            let most = if self.setup.keep_s.is_some() {
                CHECKPOINT_RECORDS * self.machines.len() as u64
            } else {
                0
            };
            assert!(after - before <= most, "a log grows from {before} to {after} records");
        }
        for (i, before) in before.into_iter().enumerate() {
            let turns = self.machines[i].turns - before;
            let most = RESTING_TURNS_MAX * self.machines.len() as u64;
            assert!(turns <= most, "member {i} does not rest: {turns} turns");
        }
    }
}
