//! The laws: some hold at every moment, the others once all members have settled.

use std::collections::{BTreeMap, BTreeSet};

use kith_core::folders::entry::{Kind, Verdict};
use kith_core::folders::event::Effect;
use kith_core::folders::frame::FolderFrame;
use kith_core::folders::index::{Index, is_within};
use kith_core::folders::status::Presence;
use kith_core::folders::{CONFLICT_COPIES_MAX, FolderRow};

use crate::ledger::{content, copies_of};
use crate::world::{KEY, SECOND, World, number_of};

/// Time in which a member's report is still on its way.
const IN_FLIGHT: u64 = SECOND / 2;
/// Time for which a settled world is watched.
const REST: u64 = 600 * SECOND;
/// Maximum number of turns of a core in that time, for each member.
const RESTING_TURNS_MAX: u64 = 60;

impl World {
    pub fn index(&self, i: usize) -> Option<&Index> {
        self.machines[i].core.as_ref()?.index(&KEY.id())
    }

    /// Whether the core of a machine ignores a path.
    pub fn ignores(&self, i: usize, path: &str, kind: &Kind) -> bool {
        let filter = self.machines[i].filter.as_ref();
        filter.is_some_and(|(_, filter)| filter.ignores(path, *kind == Kind::Directory))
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
        match effect {
            Effect::Send { frame: FolderFrame::Entries { entries, .. }, .. } => {
                entries.iter().for_each(|(path, entry)| check_public(path, &entry.kind));
            }
            Effect::Send { frame: FolderFrame::History { page: Some(page), .. }, .. } => {
                page.records.iter().for_each(|one| check_public(&one.path, &one.record.seen.kind));
            }
            Effect::Read { file, .. } => {
                check_public(&file.path, &Kind::File { content: file.content, executable: false });
            }
            Effect::Apply(apply) => {
                let ignored = self.ignores(i, &apply.path, apply.row.kind());
                assert!(!ignored, "member {i} changes the ignored {}", apply.path);
            }
            _ => {}
        }
    }

    /// A member without a backlog has every change of this machine, unless it ignores the path, or has lost it too
    /// recently to say so.
    pub fn check_backlogs(&self, i: usize) {
        let Some((status, index)) = self.status(i).zip(self.index(i)) else { return };
        // Nobody takes changes from a member that can only read.
        if self.machines[i].reads_only {
            return;
        }
        for member in status.members.iter().filter(|member| member.backlog == Some(0)) {
            let other = number_of(&member.id);
            let machine = &self.machines[other];
            let online = member.presence == Presence::Online;
            let theirs = self.index(other).filter(|_| machine.filter.is_some());
            let Some(theirs) = theirs else { continue };
            if machine.forgot_at.is_some_and(|at| !online || self.now < at + IN_FLIGHT)
                || theirs.digests() == index.digests()
            {
                continue;
            }
            for (path, row) in index.iter().filter(|(_, row)| row.is_shared()) {
                let has = theirs.get(path).is_some_and(|theirs| {
                    theirs.entry.kind == row.entry.kind
                        || !matches!(theirs.entry.judge(&row.entry), Verdict::Take { .. })
                });
                let forgotten = row.is_tombstone() && theirs.get(path).is_none();
                assert!(
                    has || forgotten || self.ignores(other, path, &row.entry.kind),
                    "member {i} reports no backlog for member {other}, which lacks {path}: {:?} {row:?}",
                    theirs.get(path)
                );
            }
        }
    }

    /// Whether a member reports that its own files are in the way of a change: ignored ones, or any on a receive-only
    /// copy. It then does not get that change.
    fn is_obstructed(&self, i: usize, status: &FolderRow) -> bool {
        let machine = &self.machines[i];
        let store = &machine.store;
        let is_own = |path: &str| {
            store.is_left_out(path)
                || machine.receive_only
                    && store.db.rows.get(path).is_some_and(|row| row.stray.is_some())
        };
        let is_blocked = |path: &str| {
            let mut paths = store.tree.nodes.keys();
            paths.any(|own| (is_within(own, path) || is_within(path, own)) && is_own(own))
        };
        !status.troubles.is_empty() && status.troubles.iter().all(|(path, _)| is_blocked(path))
    }

    /// Checks a world in which everything has settled.
    pub fn check_settled(&mut self) {
        let mut obstructed = false;
        let mut free = Vec::new();
        for i in self.all() {
            let status = self.status(i).expect("the folder is open");
            self.check_disk(i);
            if self.is_obstructed(i, &status) {
                obstructed = true;
            } else {
                self.check_finished(i, &status);
                free.push(i);
            }
        }
        for (a, b) in free.iter().flat_map(|a| free.iter().map(move |b| (*a, *b))) {
            self.check_pair(a, b);
        }
        self.check_nothing_is_lost();
        if !obstructed {
            self.check_rest();
        }
    }

    /// The index describes the disk, and conflict copies are bounded.
    fn check_disk(&self, i: usize) {
        let store = &self.machines[i].store;
        let index = self.index(i).expect("the folder is open");
        assert!(index.iter().eq(&store.db.rows), "the saved index of member {i} differs");
        let rows = index.iter().map(|(path, _)| &**path);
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
        assert_eq!(status.with.len() + 1, self.machines.len(), "member {i} misses a member");
        assert!(machine.jobs.is_empty(), "member {i} has not answered {:?}", machine.jobs);
        assert!(machine.store.partials.is_empty(), "member {i} keeps {:?}", machine.store.partials);
        let doubts = machine.store.db.anchors.doubts();
        assert!(doubts.is_empty(), "member {i} still doubts {doubts:?}");
        let strays = self.index(i).expect("the folder is open").strays();
        assert!(machine.receive_only || strays.is_empty(), "member {i} keeps back {strays:?}");
    }

    /// Two members have the same entries, apart from what they ignore, and know it.
    fn check_pair(&self, a: usize, b: usize) {
        let entries = |i: usize| -> BTreeMap<_, _> {
            let rows = self.index(i).expect("the folder is open").iter();
            let common = rows.filter(|(path, row)| {
                let ignored = |i: usize| self.ignores(i, path, &Kind::Directory);
                row.is_shared() && !ignored(a) && !ignored(b)
            });
            common.map(|(path, row)| (path, &row.entry)).collect()
        };
        let ours = entries(a);
        let theirs = entries(b);
        for path in ours.keys().chain(theirs.keys()) {
            assert_eq!(ours.get(path), theirs.get(path), "members {a} and {b} differ at {path}");
        }
        let status = self.status(a).expect("the folder is open");
        if let Some(member) = status.members.iter().find(|member| number_of(&member.id) == b) {
            let legacy = self.machines[a].legacy || self.machines[b].legacy;
            assert_eq!(member.backlog, (!legacy).then_some(0), "backlog of member {b} at {a}");
        }
    }

    /// Everything that was saved is in a folder, unless somebody has given it up. The history does not count.
    fn check_nothing_is_lost(&self) {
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
        self.run_for(REST);
        for (i, before) in before.into_iter().enumerate() {
            let turns = self.machines[i].turns - before;
            let most = RESTING_TURNS_MAX * self.machines.len() as u64;
            assert!(turns <= most, "member {i} does not rest: {turns} turns");
        }
    }
}
