//! When the user is told again.

use super::telling::with_missing_disk;
use super::*;

/// Both devices sleep, and then run for a minute. Returns the laptop's new reminders.
fn after_days(world: &mut World, days: u64) -> Vec<Kind> {
    world.now_ms += days * DAY_MS;
    world.run(60);
    std::mem::take(&mut world.laptop.reminded)
}

#[test]
fn a_critical_problem_is_repeated_weekly_across_restarts_and_a_warning_is_not() {
    let mut world = with_missing_disk();
    world.nas.alarms = vec![Kind::Hook];
    for day in 1..=15 {
        world.laptop.restart();
        let expected = Vec::from_iter((day % 7 == 0).then_some(Kind::FolderMissing));
        assert_eq!(after_days(&mut world, 1), expected, "day {day}");
    }
    assert_eq!(world.nas.reminded, [Kind::FolderMissing; 2]);
    assert_eq!(world.laptop.told, ["+folder-missing", "+hook"]);
}

#[test]
fn a_running_device_saves_nothing_until_the_reminder_which_awaits_a_desktop() {
    let mut world = with_missing_disk();
    let key = world.list()[0].finding.key;
    world.laptop.ledger.shown(&key);
    let saved = world.laptop.ledger.saved();
    world.now_ms += 7 * DAY_MS - 3_600_000;
    world.run(3540);
    assert_eq!(world.laptop.ledger.saved(), saved);
    assert_eq!(after_days(&mut world, 0), [Kind::FolderMissing]);
    world.laptop.restart();
    assert!(world.laptop.ledger.awaits_desktop(&key));
}

#[test]
fn a_problem_that_ended_during_sleep_or_a_restart_is_not_repeated() {
    let mut world = with_missing_disk();
    world.now_ms += 30 * DAY_MS;
    world.run(30);
    world.nas.folder.problems.clear();
    world.laptop.alarms = vec![Kind::DiskStalled];
    assert_eq!(after_days(&mut world, 0), []);
    world.laptop.restart();
    world.laptop.alarms.clear();
    assert_eq!(after_days(&mut world, 30), []);
}

#[test]
fn the_last_problem_of_a_device_that_stays_off_is_repeated() {
    let mut world = with_missing_disk();
    world.nas.is_on = false;
    world.nas.tags = Text::default();
    assert_eq!(after_days(&mut world, 7), [Kind::FolderMissing]);
}

#[test]
fn a_wrong_clock_neither_floods_nor_silences_reminders() {
    let mut world = with_missing_disk();
    assert_eq!(after_days(&mut world, 3650), [Kind::FolderMissing]);
    world.now_ms -= 3650 * DAY_MS;
    assert_eq!(after_days(&mut world, 0), []);
    assert_eq!(after_days(&mut world, 7), [Kind::FolderMissing]);
    // A device without a hardware clock starts in 1970.
    world.now_ms -= 20_000 * DAY_MS;
    world.run(20);
    assert_eq!(after_days(&mut world, 20_000), []);
}

#[test]
fn reminders_pause_until_a_mute_expires_or_is_removed() {
    let mut world = with_missing_disk();
    world.mute_first(Mute::Until(world.now_ms + 10 * DAY_MS));
    assert_eq!(after_days(&mut world, 9), []);
    assert_eq!(after_days(&mut world, 1), [Kind::FolderMissing]);
    world.mute_first(Mute::WhileItLasts);
    assert_eq!(after_days(&mut world, 30), []);
    let key = world.list()[0].finding.key;
    world.laptop.ledger.set_mute(key, None);
    assert_eq!(after_days(&mut world, 0), [Kind::FolderMissing]);
}

#[test]
fn a_warning_that_hides_a_critical_problem_is_repeated_in_its_place() {
    let mut world = World::new();
    world.laptop.alarms = vec![Kind::HistoryFillsDisk, Kind::DiskFull];
    world.run(10);
    assert_eq!(after_days(&mut world, 7), [Kind::HistoryFillsDisk]);
    world.mute_first(Mute::WhileItLasts);
    assert_eq!(after_days(&mut world, 7), []);
}

#[test]
fn a_problem_that_version_0_5_has_told_is_repeated_a_week_after_it_began() {
    let mut world = with_missing_disk();
    let mut saved = serde_json::to_value(world.laptop.ledger.saved()).unwrap();
    saved["problems"][0][1].as_object_mut().unwrap().remove("told_ms").unwrap();
    world.laptop.ledger = Ledger::new(serde_json::from_value(saved).unwrap());
    assert_eq!(after_days(&mut world, 6), []);
    assert_eq!(after_days(&mut world, 1), [Kind::FolderMissing]);
    assert_eq!(world.laptop.told, ["+folder-missing"]);
}
