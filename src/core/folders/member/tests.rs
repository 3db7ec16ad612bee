//! The order in which entries are sent, and back-pressure.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::entry::Content;
use crate::index::Row;
use crate::outbox::{FRESH_MAX, GROUP_MOVES};
use crate::{Author, FolderKey, Version};

const PEER: NodeId = NodeId([2; 32]);
const FILE: Kind = Kind::File { content: Content { bytes: 1, hash: [1; 32] }, executable: false };
/// The most that a member may have to apply: the limit, and a window of messages.
const PENDING_BOUND: usize = PENDING_MAX + WINDOW * ENTRIES_MAX;

/// A sender, and the model of a receiver that answers every message and probe.
struct Pair {
    index: Index,
    member: Member,
    changes: u64,
    received: Vec<(String, Entry)>,
    report: Progress,
    /// Whether received entries become wants.
    lacks: bool,
}

impl Pair {
    fn new(files: usize) -> Pair {
        let mut pair = Pair {
            index: Index::default(),
            member: Member::new(false, Time(0)),
            changes: 0,
            received: Vec::new(),
            report: Progress { compared: true, ..Progress::default() },
            lacks: true,
        };
        (0..files).for_each(|number| pair.set(&format!("d/{number:06}"), FILE));
        pair.member.reported(pair.report, Time(0));
        pair
    }

    fn set(&mut self, path: &str, kind: Kind) {
        self.changes += 1;
        let version = Version::default().changed_by(Author::new(&PEER, 0), self.changes + 1);
        self.index.set(path.into(), Row::new(Entry { kind, version, ..Entry::unknown() }, None));
    }

    fn change(&mut self, path: &str, kind: Kind) {
        self.member.tell(path.into(), &kind);
        self.set(path, kind);
    }

    fn digest(&mut self) {
        self.member.digest(&self.index, &[], Time(0));
    }

    /// One round trip. Returns whether anything was sent.
    fn round(&mut self) -> bool {
        let outlook = Outlook {
            folder: FolderKey::Write([7; 32]).id(),
            index: &self.index,
            progress: Progress::default(),
            stamps: Stamps::default(),
            statement: &|_| Statement::default(),
            awaits_rules: false,
            crowded: false,
        };
        let mut out = Vec::new();
        self.member.send(PEER, &outlook, Time(0), &mut out);
        for effect in &out {
            match effect {
                Effect::Send { frame: FolderFrame::Entries { number, entries, .. }, .. } => {
                    self.received.extend(
                        entries.iter().map(|(path, entry)| (path.to_string(), entry.clone())),
                    );
                    self.report.wanted += if self.lacks { entries.len() as u32 } else { 0 };
                    self.member.taken(*number);
                }
                Effect::Send { frame: FolderFrame::Report { status, .. }, .. }
                    if status.probe != self.report.echo =>
                {
                    self.report.echo = status.probe;
                    self.member.reported(self.report, Time(0));
                }
                _ => {}
            }
        }
        !out.is_empty()
    }

    fn run(&mut self) {
        while self.round() {}
    }

    fn apply_all(&mut self) {
        self.report.wanted = 0;
        self.member.reported(self.report, Time(0));
    }

    fn position(&self, path: &str) -> usize {
        self.received.iter().rposition(|(sent, _)| sent == path).expect("it was sent")
    }
}

#[test]
#[ignore = "full: slow"]
fn the_bulk_waits_for_a_slow_member_and_a_fresh_change_does_not() {
    let files = 3 * PENDING_MAX;
    let mut pair = Pair::new(files);
    pair.digest();
    pair.run();
    let before = pair.received.len();
    assert!((PENDING_MAX..PENDING_BOUND).contains(&before), "{before}");
    assert_eq!(pair.member.backlog(), Some(files as u64));
    pair.change("z", FILE);
    pair.round();
    assert_eq!((pair.position("z"), pair.received.len()), (before, before + 1));
    for _ in 0..3 {
        // Routine comparisons do not start the sweep again.
        pair.digest();
        pair.apply_all();
        pair.run();
        assert!((pair.report.wanted as usize) < PENDING_BOUND);
        if pair.member.unsent() == 0 {
            break;
        }
    }
    pair.apply_all();
    assert_eq!(pair.member.backlog(), Some(0));
    assert!(pair.received.len() <= files + 2, "only the fresh change may be sent twice");
}

#[test]
#[ignore = "full: slow"]
fn a_burst_of_changes_waits_too_and_later_changes_overtake_it() {
    let mut pair = Pair::new(0);
    pair.digest();
    (0..2 * PENDING_MAX).for_each(|number| pair.change(&format!("d/{number}"), FILE));
    pair.run();
    assert!(pair.received.len() < PENDING_BOUND);
    pair.change("z", FILE);
    pair.round();
    assert_eq!(pair.position("z"), pair.received.len() - 1);
}

#[test]
#[ignore = "full: slow"]
fn entries_that_fail_or_that_the_member_has_already_block_no_others() {
    let files = 2 * PENDING_MAX;
    let mut pair = Pair::new(files);
    pair.digest();
    pair.run();
    pair.report.failing = pair.report.wanted;
    pair.member.reported(pair.report, Time(0));
    pair.run();
    assert_eq!(pair.received.len(), files);

    let mut pair = Pair { lacks: false, ..Pair::new(files) };
    pair.digest();
    pair.run();
    assert_eq!((pair.received.len(), pair.member.backlog()), (files, Some(0)));
}

#[test]
#[ignore = "full: slow"]
fn the_deletion_of_a_moved_file_is_sent_before_its_new_path() {
    for sweeping in [false, true] {
        let mut pair = Pair { lacks: false, ..Pair::new(12_000) };
        if sweeping {
            pair.digest();
        }
        let mut moved = 0;
        for batch in [5_000, 1, FRESH_MAX, 3, 500, 1] {
            for number in moved..moved + batch {
                pair.change(&format!("a/{number:06}"), FILE);
                pair.change(&format!("d/{number:06}"), Kind::Deleted);
            }
            moved += batch;
            pair.round();
        }
        pair.run();
        let mut deleted = BTreeSet::new();
        for (path, entry) in &pair.received {
            match path.split_at(2) {
                ("a/", name) => assert!(deleted.contains(name), "{path} comes first"),
                (_, name) => deleted.extend((entry.kind == Kind::Deleted).then_some(name)),
            }
        }
        assert_eq!(deleted.len(), moved);
    }
}

#[test]
#[ignore = "full: slow"]
fn a_slow_member_never_waits_with_deletions_whose_new_paths_are_held_back() {
    let mut pair = Pair::new(0);
    pair.digest();
    let moves = 2 * PENDING_MAX;
    for number in 0..moves {
        pair.change(&format!("a/{number:06}"), FILE);
        pair.change(&format!("d/{number:06}"), Kind::Deleted);
        if number % 512 == 511 {
            pair.round();
        }
    }
    while pair.received.len() < 2 * moves {
        pair.run();
        let deletions = pair.received.iter().filter(|(_, entry)| entry.kind == Kind::Deleted);
        assert_eq!(2 * deletions.count(), pair.received.len());
        assert!((pair.report.wanted as usize) < PENDING_BOUND + 4 * GROUP_MOVES);
        pair.apply_all();
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    #[ignore = "full: slow"]
    fn the_member_gets_the_last_entry_of_every_path(
        steps in prop::collection::vec((0..6_u8, 0..5_000_usize, 1..200_usize), 0..30),
    ) {
        let mut pair = Pair { lacks: false, ..Pair::new(4_000) };
        pair.digest();
        for (step, first, count) in steps {
            match [FILE, Kind::Deleted, Kind::Directory].get(usize::from(step)) {
                Some(kind) => (first..first + count).for_each(|n| pair.change(&format!("d/{n:06}"), kind.clone())),
                None if step == 3 => pair.digest(),
                None if step == 4 => {
                    pair.received.clear();
                    pair.report.rechecks += 1;
                    pair.member.reported(pair.report, Time(0));
                    pair.digest();
                }
                None => drop(pair.round()),
            }
        }
        pair.run();
        prop_assert_eq!(pair.member.backlog(), Some(0));
        let ours = BTreeMap::from_iter(pair.index.iter().map(|(path, row)| (path.to_string(), row.entry)));
        prop_assert!(pair.received.into_iter().collect::<BTreeMap<_, _>>() == ours);
    }
}
