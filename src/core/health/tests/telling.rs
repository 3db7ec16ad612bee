//! When the user is told.

use proptest::prelude::*;

use super::*;

pub(super) fn with_missing_disk() -> World {
    let mut world = World::new();
    world.nas.folder.problems = vec![MISSING];
    world.run(10);
    world
}

#[test]
fn a_problem_is_told_once_on_each_device_and_so_is_its_end() {
    let mut world = with_missing_disk();
    world.run(7200);
    assert_eq!(world.nas_verdict(), Verdict::Degraded);
    world.nas.folder.problems.clear();
    world.run(10);
    assert_eq!(world.laptop.told, ["+folder-missing", "-folder-missing"]);
    assert_eq!(world.nas.told, world.laptop.told);
    assert_eq!((world.nas.reports, world.nas_verdict()), (3, Verdict::Ok));
    assert_eq!(world.nas.ledger.next_change(), None);
}

#[test]
fn what_began_or_ended_while_a_device_was_off_is_told_after_its_start() {
    let mut world = World::new();
    for problems in [vec![MISSING], Vec::new()] {
        world.laptop.is_on = false;
        world.nas.folder.problems = problems;
        world.run(3600);
        world.laptop.restart();
        world.laptop.is_on = true;
        world.run(5);
        assert!(world.list().iter().all(|listed| world.now_ms - listed.since_ms > 3_000_000));
    }
    assert_eq!(world.laptop.told, ["+folder-missing", "-folder-missing"]);
}

#[test]
fn restarts_repeat_nothing_even_if_the_first_scan_takes_an_hour() {
    let mut world = World::new();
    let uncopyable = vec![FolderProblem::Uncopyable(Vec::new())];
    world.nas.folder.problems = uncopyable.clone();
    world.nas.alarms = vec![Kind::Hook];
    world.run(10);
    world.laptop.restart();
    world.nas.restart();
    world.nas.folder.row.scanned = false;
    world.nas.folder.problems.clear();
    world.nas.alarms.clear();
    world.run(30);
    world.nas.alarms = vec![Kind::Hook];
    world.run(3600);
    world.nas.folder.row.scanned = true;
    world.run(70);
    assert_eq!(world.nas.ledger.list(&world.nas.look(world.nodes(), world.now_ms)).len(), 2);
    world.nas.folder.problems = uncopyable;
    world.run(60);
    assert_eq!(world.laptop.told, ["+hook", "+uncopyable"]);
    assert_eq!(world.nas.told, world.laptop.told);
}

#[test]
fn a_device_that_is_off_or_silent_is_unknown_and_keeps_its_last_problems() {
    let mut world = World::new();
    world.nas.is_on = false;
    world.run(5 * 86_400);
    assert_eq!((world.shown(), world.nas_verdict()), (vec![], Verdict::Unknown));

    let mut world = World::new();
    world.nas.tags = Text::default();
    world.run(10);
    assert_eq!(world.shown(), ["(older-version)"]);
    assert_eq!((world.nas_verdict(), world.laptop.told), (Verdict::Unknown, vec![]));

    let mut world = with_missing_disk();
    world.nas.is_on = false;
    world.nas.tags = Text::default();
    world.run(3600);
    assert_eq!(world.shown(), ["folder-missing"]);
    assert_eq!(world.laptop.told, ["+folder-missing"]);
}

#[test]
fn the_problems_of_a_removed_device_end() {
    let mut world = with_missing_disk();
    for second in 1..5 {
        world.laptop.step(Vec::new(), world.now_ms + second * 1000);
    }
    assert_eq!(world.laptop.told, ["+folder-missing", "-folder-missing"]);
}

#[test]
fn unsharing_a_folder_ends_its_problems_on_a_device_that_is_off() {
    let mut world = with_missing_disk();
    world.nas.is_on = false;
    world.laptop.folder.row.members.clear();
    world.run(5);
    assert_eq!(world.laptop.told, ["+folder-missing", "-folder-missing"]);
}

#[test]
fn a_kind_must_last_while_the_daemon_runs_and_sleep_does_not_count() {
    let mut world = World::new();
    world.nas.folder.problems = vec![FolderProblem::Failing(1, String::new())];
    world.run(30);
    world.now_ms += 14 * DAY_MS;
    world.run(30);
    world.now_ms -= 20 * DAY_MS;
    world.run(30);
    assert_eq!((world.shown(), world.nas.told.len()), (vec![], 0));
    world.run(30);
    assert_eq!(world.laptop.told, ["+failing"]);
}

#[test]
fn one_cause_gives_one_problem() {
    let mut world = World::new();
    world.nas.folder.problems =
        vec![FolderProblem::Unsaved(String::new()), FolderProblem::DiskFull(1, String::new())];
    world.nas.alarms = vec![Kind::StateDisk, Kind::StateDisk, Kind::Clock, Kind::MemberList];
    world.laptop.alarms = vec![Kind::Clock, Kind::MemberList];
    world.run(120);
    assert_eq!(world.shown(), ["state-disk", "clock", "member-list"]);
    assert_eq!(world.nas.told, ["+state-disk", "+clock"]);
    world.nas.alarms.drain(..2);
    world.nas.folder.problems.pop();
    world.run(20);
    assert_eq!(world.nas.told[2..], ["-state-disk"], "an effect gets time to pass");
}

#[test]
fn a_difference_of_clocks_is_the_problem_of_the_minority() {
    let mut world = World::new();
    let signed = |ms: u64| Text::first_of(&format!("at={}", ms / 1000));
    let blamed =
        |world: &World| Vec::from_iter(world.list().iter().map(|one| one.finding.key.device));
    world.laptop.alarms = vec![Kind::Clock];
    world.nas.tags = signed(world.now_ms - 17 * DAY_MS);
    assert_eq!(blamed(&world), [LAPTOP], "two devices cannot tell");
    world.others = vec![node(NodeId([2; 32]), NodeState::Alive, signed(world.now_ms - 600_000))];
    assert_eq!(blamed(&world), [NAS]);
}

#[test]
fn no_kind_is_among_its_own_causes() {
    for kind in Kind::ALL {
        let mut causes = kind.rules().explained_by.to_vec();
        while let Some(cause) = causes.pop() {
            assert_ne!(cause, *kind);
            causes.extend(cause.rules().explained_by);
        }
    }
}

#[test]
fn a_mute_survives_a_restart_and_ends_with_its_problem_or_its_time() {
    let mut world = with_missing_disk();
    let come_again = |world: &mut World| {
        world.laptop.restart();
        world.run(60);
        assert_eq!(world.shown(), ["(folder-missing)"]);
        world.nas.folder.problems.clear();
        world.run(60);
        world.laptop.told.clear();
        world.nas.folder.problems = vec![MISSING];
        world.run(60);
    };
    world.mute_first(Mute::WhileItLasts);
    come_again(&mut world);
    assert_eq!(world.laptop.told, ["+folder-missing"]);
    world.mute_first(Mute::Until(world.now_ms + DAY_MS));
    come_again(&mut world);
    assert_eq!(world.laptop.told, NOTHING);
    world.run(86_400);
    assert_eq!(world.laptop.told, ["+folder-missing"]);
}

#[test]
fn a_flapping_problem_is_damped_and_delays_no_other() {
    let mut world = World::new();
    for round in 0..720 {
        world.nas.folder.problems = Vec::from_iter((round % 2 == 1).then_some(MISSING));
        world.run(5);
    }
    assert!(world.nas.reports <= 4 && world.laptop.told.len() <= 3, "{:?}", world.laptop.told);
    world.nas.alarms = vec![Kind::Hook];
    world.run(1);
    assert_eq!(world.shown(), ["folder-missing", "hook"]);
}

#[test]
fn only_a_picked_port_that_differs_from_the_usual_one_is_news() {
    let mut ledger = Ledger::default();
    let starts = [Some(8100), Some(8101), Some(8101), Some(8100), None, Some(8101)];
    let usual = starts.map(|port| {
        ledger = Ledger::new(ledger.saved());
        ledger.listens_on(port)
    });
    assert_eq!(usual, [None, Some(8100), Some(8100), None, None, None]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    #[ignore = "full: slow"]
    fn events_alternate_and_the_last_gives_the_true_state(
        steps in prop::collection::vec((0..8u8, 0..20u64), 0..30),
    ) {
        let mut world = World::new();
        for (action, seconds) in steps {
            match action {
                0 | 1 => world.nas.folder.problems = vec![MISSING],
                2 | 3 => world.nas.folder.problems.clear(),
                4 => world.nas.restart(),
                5 => world.laptop.restart(),
                6 => world.laptop.is_on ^= true,
                _ => world.now_ms = world.now_ms + seconds * DAY_MS - 10 * DAY_MS,
            }
            world.run(seconds);
        }
        world.laptop.is_on = true;
        world.run(1800);
        for told in [&world.laptop.told, &world.nas.told] {
            let mut signs = told.iter().zip(['+', '-'].into_iter().cycle());
            prop_assert!(signs.all(|(event, sign)| event.starts_with(sign)), "{told:?}");
            prop_assert_eq!(told.len() % 2, world.nas.folder.problems.len());
        }
    }
}
