//! People include, exclude and free paths, and list what they do not keep.

use std::sync::Arc;

use kith_folders::browsing::listing::{Coverage, ListQuery};
use kith_folders::browsing::{
    BrowseOutcome, DiskResult, DiskTask, FreeScope, Question, Reply, Request, Silence,
};
use kith_folders::entry::Kind;
use kith_folders::event::{Command, Event};
use kith_folders::filter::PathState;
use kith_folders::frame::FolderFrame;

use crate::accidents::{Accident, Step};
use crate::ledger::content;
use crate::storm::{CALM, REPAIRS, STORM, Storm};
use crate::world::{KEY, Next, SECOND, Setup, Task, World, id_of};
use crate::{for_each_seed, for_seeds, some_members};

const SELECTABLE: [&str; 7] = ["d", "d", "d/e", "d/e/a", "e", "e/a", "b.txt"];
const DIRECTORIES: [&str; 3] = ["d", "d/e", "e"];
const ROLLBACKS: [Accident; 4] = [
    Accident::LoseIndex,
    Accident::RollBackIndex,
    Accident::RollBackFiles,
    Accident::RollBackBlocks,
];

impl World {
    pub fn include(&mut self, i: usize, path: &str) {
        let store = &mut self.machines[i].store;
        store.sync();
        store.db.selection.include(path);
        self.release_secrets(i);
        self.report_conditions(i);
    }

    fn report_conditions(&mut self, i: usize) {
        if let Ok(conditions) = self.machines[i].store.observe() {
            self.tell(i, Event::Conditions { folder: KEY.id(), conditions });
        }
    }

    /// `folder exclude --free`. Returns the number of its outcome.
    pub fn exclude_and_free(&mut self, i: usize, path: &str) -> u64 {
        self.exclude(i, path);
        self.report_conditions(i);
        self.browse(
            i,
            Request::Free(FreeScope { paths: Arc::new([path.into()].into()), on_demand: false }),
        )
    }

    pub fn free(&mut self, i: usize, path: &str) -> u64 {
        self.browse(
            i,
            Request::Free(FreeScope { paths: Arc::new([path.into()].into()), on_demand: true }),
        )
    }

    pub fn free_somehow(&mut self, i: usize, path: &str) -> u64 {
        if self.rng.below(2) == 0 { self.free(i, path) } else { self.exclude_and_free(i, path) }
    }

    pub fn follow_renames(&mut self, i: usize, rules: &[(String, PathState)]) {
        self.machines[i].store.sync();
        for (path, state) in rules {
            match state {
                PathState::Excluded => self.exclude(i, path),
                _ => self.machines[i].store.db.selection.follow(path, *state),
            }
        }
        self.report_conditions(i);
    }

    pub fn browse(&mut self, i: usize, request: Request) -> u64 {
        let job = self.ledger.next();
        if self.machines[i].core.is_some() {
            self.machines[i].requests.insert(job, request.clone());
            self.tell(i, Event::Browse { folder: KEY.id(), job, request });
        }
        job
    }

    pub fn change_selection(&mut self, i: usize) {
        let path = SELECTABLE[self.rng.index(SELECTABLE.len())];
        match self.rng.below(8) {
            0 => self.exclude(i, path),
            1..4 => self.include(i, path),
            4 => _ = self.browse(i, Request::List(ListQuery { limit: 9, ..ListQuery::default() })),
            5 => _ = self.free_somehow(i, path),
            // Each of them would count on the others.
            _ => self.all().for_each(|i| {
                let at = self.now + self.rng.below(SECOND / 20);
                self.at(at, Next::Step(i, Step::Free(path)));
            }),
        }
    }

    /// Saves a file under a name that was never used.
    pub fn add_file(&mut self, i: usize) {
        let directory = DIRECTORIES[self.rng.index(DIRECTORIES.len())];
        let path = format!("{directory}/{}", self.ledger.next());
        self.write(i, &path);
    }

    pub fn is_freeing(&self, i: usize, path: &str) -> bool {
        let mut requests = self.machines[i].requests.values();
        requests.any(|request| matches!(request, Request::Free(scope) if scope.covers(path)))
    }

    /// Does a task on the disk. A file goes only while another member has it, unless a person or an
    /// accident has taken it from there.
    pub fn do_disk_task(&mut self, i: usize, number: u64, task: &DiskTask, works: bool) {
        let result = works.then(|| self.machines[i].store.browse(task));
        if let (DiskTask::Remove(files), Some(DiskResult::Remove(kept))) = (task, &result) {
            for (file, _) in files.iter().zip(kept).filter(|(_, kept)| kept.is_none()) {
                let kind = content(&file.kind);
                let has = |other: usize| {
                    self.machines[other].store.tree.files().any(|(_, theirs)| theirs.is_like(&kind))
                };
                let is_safe = self.all().any(|other| other != i && has(other));
                assert!(
                    is_safe || self.ledger.given_up.contains(&kind),
                    "member {i} frees the last copy of {}",
                    file.path
                );
                self.ledger.freed += 1;
                self.notice(i, &file.path, SECOND / 10);
            }
        }
        let result = result.ok_or_else(|| "input/output error".to_owned());
        self.enqueue(i, Task::Tell(Event::DiskAnswered { number, result }));
    }

    /// Nobody has deleted a file, so no member may know of a deletion, and all saved files must exist.
    fn check_nothing_is_deleted(&self) {
        for i in self.all() {
            for (path, row) in &self.machines[i].store.db.rows {
                let is_file = !DIRECTORIES.contains(&&**path);
                let is_deleted = row.is_shared() && row.entry.kind == Kind::Deleted;
                assert!(!(is_file && is_deleted), "member {i} has a deletion of {path}");
            }
        }
        self.check_nothing_is_lost();
    }
}

/// People only add files. Returns the number of freed ones.
fn select_in_a_storm(seed: u64) -> u64 {
    let mut world =
        World::new(seed, Setup { relay: (seed & 4 == 0).then_some(16), ..some_members(seed) });
    world.machines[0].store.db.selection.on_demand = seed & 8 == 0;
    for i in world.all() {
        world.boot(i);
        (0..3).for_each(|_| world.add_file(i));
    }
    world.write(1, "d/e/a");
    world.write(1, "b.txt");
    world.run_for(20 * SECOND);
    world.stormy = true;
    let start = world.now;
    world.plan(12, |_| Step::AddFile);
    world.plan(16, |_| Step::ChangeSelection);
    world.plan(4, |_| Step::Begin(Accident::Crash));
    world.plan(4, |world| world.accident_of(&Accident::PASSING));
    world.plan(6, |_| Step::BackUp);
    world.plan(2, |world| world.accident_of(&ROLLBACKS));
    while world.now < start + STORM + REPAIRS {
        world.run_for(10 * SECOND);
        world.check_nothing_is_deleted();
    }
    world.stormy = false;
    for i in world.all() {
        world.include(i, "");
        world.meet_others(world.now, i);
    }
    world.run_for(REPAIRS);
    world.all().for_each(|i| _ = world.command(i, Command::Revert));
    world.run_for(CALM);
    world.check_nothing_is_deleted();
    world.calm_down();
    world.ledger.freed
}

#[test]
#[ignore = "full: slow"]
fn no_include_exclude_or_free_deletes_a_file_elsewhere_or_loses_its_last_copy() {
    for_seeds(1_000, |seed| _ = select_in_a_storm(seed));
}

#[test]
#[ignore = "full: slow"]
fn those_storms_free_files() {
    assert!((1..=8).map(select_in_a_storm).sum::<u64>() > 20);
}

#[test]
#[ignore = "full: slow"]
fn the_laws_hold_while_people_edit_and_select() {
    let storm = Storm { changes: 50, selections: 10, faults: 6, ..Storm::default() };
    // In this one, a file is saved in the place of a directory that is on demand.
    storm.run(57, some_members(57));
    for_each_seed(move |seed| storm.run(seed, some_members(seed)));
}

#[test]
#[ignore = "full: slow"]
fn they_hold_with_rollbacks_and_changing_rules() {
    let storm = Storm {
        changes: 50,
        mass_changes: 2,
        filter_changes: 3,
        selections: 10,
        faults: 8,
        disasters: 3,
        commands: 6,
    };
    for_each_seed(move |seed| storm.run(seed, some_members(seed)));
}

#[test]
#[ignore = "full: slow"]
fn they_hold_with_an_encrypted_replica() {
    let storm = Storm { changes: 24, selections: 6, ..Storm::default() };
    for_seeds(20, move |seed| storm.run(seed, Setup { replicas: 1, ..some_members(seed) }));
}

#[test]
fn a_member_that_is_away_is_named_at_once_and_confirms_nothing() {
    for_each_seed(|seed| {
        let mut world = World::new(seed, Setup { members: 2, ..Setup::default() });
        world.all().for_each(|i| world.boot(i));
        world.write(1, "d/a");
        world.run_for(REPAIRS);
        world.crash(1, 0);
        world.run_for(REPAIRS);
        let silent = [(id_of(1), Silence::Offline { keeps_all: true })].into();
        let freed = world.exclude_and_free(0, "d");
        let listed = world.browse(0, Request::List(ListQuery::default()));
        let Ok(BrowseOutcome::Freed(report)) = &world.outcomes[&freed] else { panic!("no report") };
        assert!(report.files == 0 && report.stopped.is_some() && report.silent == silent);
        assert_eq!(world.outcomes[&listed], Ok(BrowseOutcome::Pages(Vec::new(), silent)));
    });
}

#[test]
#[ignore = "full: slow"]
fn a_listing_during_the_first_scan_is_whole_or_says_that_it_is_not() {
    let mut during_a_scan = 0;
    for seed in 1..=20 {
        let mut world = World::new(seed, Setup { members: 2, ..Setup::default() });
        world.machines[1].store.db.selection.on_demand = true;
        world.all().for_each(|i| world.boot(i));
        world.run_for(REPAIRS);
        world.crash(0, 0);
        (0..30).for_each(|n| _ = world.write(0, &format!("d/{n}")));
        world.stormy = true;
        world.boot(0);
        for _ in 0..100 {
            world.browse(1, Request::List(ListQuery::default()));
            world.run_for(SECOND / 10);
        }
        for outcome in world.outcomes.values() {
            let Ok(BrowseOutcome::Pages(pages, silent)) = outcome else { panic!("{outcome:?}") };
            let why = silent.get(&id_of(0));
            assert!(why.is_some() || pages[0].1.total.files == 30, "seed {seed}: {outcome:?}");
            during_a_scan += u32::from(why == Some(&Silence::Incomplete(Coverage::Scanning)));
        }
    }
    assert!(during_a_scan > 0);
}

#[test]
fn a_query_without_the_key_learns_nothing() {
    let mut world = World::new(1, Setup { members: 2, ..Setup::default() });
    world.all().for_each(|i| world.boot(i));
    world.write(0, "a");
    world.run_for(REPAIRS);
    world.machines[1].recorded = Some(Vec::new());
    let question = Box::new(Question::List(ListQuery::default()));
    let frame = FolderFrame::Query { folder: KEY.id(), number: 7, proof: [0; 32], question };
    world.tell(0, Event::FromPeer { peer: id_of(1), frame });
    world.run_for(SECOND);
    let mut frames = world.machines[1].recorded.take().expect("they are recorded");
    frames.retain(|frame| matches!(frame, FolderFrame::Reply { .. }));
    assert_eq!(frames, [FolderFrame::Reply { number: 7, reply: Box::new(Reply::Refused) }]);
}

#[test]
#[ignore = "full: slow"]
fn a_change_that_is_withdrawn_by_an_exclusion_leaves_no_backlog() {
    Storm { changes: 50, selections: 10, faults: 6, ..Storm::default() }.run(37, some_members(37));
}

#[test]
fn of_members_that_free_at_the_same_time_one_keeps_each_file() {
    for_each_seed(|seed| {
        let mut world = World::new(seed, some_members(seed));
        world.all().for_each(|i| world.boot(i));
        (0..8).for_each(|n| _ = world.write(0, &format!("d/{n}")));
        world.run_for(REPAIRS);
        for i in world.all() {
            world.free_somehow(i, "d");
            let pause = world.rng.below(SECOND / 10);
            world.run_for(pause);
        }
        world.run_for(REPAIRS);
        world.check_nothing_is_deleted();
        let kept = world.outcomes.values().map(|outcome| match outcome {
            Ok(BrowseOutcome::Freed(report)) => report.kept.files,
            other => panic!("{other:?}"),
        });
        assert!(kept.sum::<u64>() >= 8 && world.outcomes.len() == world.machines.len());
    });
}
