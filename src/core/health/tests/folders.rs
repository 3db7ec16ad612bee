//! Second copies and backups.

use kith_folders::FolderRow;
use kith_folders::replica::disk::Disk;
use kith_folders::replica::protocol::Denial;
use kith_folders::replica::status::{ReplicaStatus, ReplicaTrouble};
use kith_folders::safety::Backup;
use kith_folders::status::{MassChange, MemberStatus};
use kith_mesh::access::ReplicaKeys;

use super::*;

/// The laptop has a change that the NAS lacks.
fn with_change(presence: Presence) -> World {
    let mut world = World::new();
    let row = &mut world.laptop.folder.row;
    row.safety.only_here = 1;
    row.safety.only_here_since_ms = Some(world.now_ms);
    row.members[0].presence = presence;
    row.members[0].backlog = Some(1);
    world
}

/// The NAS is a replica that has just been confirmed.
fn as_replica(mut world: World) -> World {
    let row = &mut world.laptop.folder.row;
    row.safety.backups = vec![Backup { replica: NAS, confirmed_ms: None, since_ms: world.now_ms }];
    row.members[0].presence = Presence::Offline;
    row.members[0].replica = Some(ReplicaStatus {
        disk: None,
        name: "nas".into(),
        summary: None,
        verified_ms: None,
        recovery: [0; 32],
        needs_code: false,
        troubles: Vec::new(),
    });
    world
}

#[test]
fn a_change_without_a_second_copy_is_one_problem_after_three_days() {
    let mut world = as_replica(with_change(Presence::Offline));
    world.run(3 * 86_400 - 60);
    assert_eq!(world.shown(), NOTHING);
    world.run(200);
    assert_eq!(world.laptop.told, ["+only-here"]);
    let [one] = &world.list()[..] else { panic!("{:?}", world.shown()) };
    assert!(one.finding.text.starts_with("1 change has been only on this device for 3 days"));
}

#[test]
fn a_device_that_wakes_after_two_weeks_reconnects_and_a_running_transfer_gets_a_day() {
    let mut world = with_change(Presence::Offline);
    world.now_ms += 14 * DAY_MS;
    world.run(40);
    assert_eq!(world.shown(), ["(only-here)"]);
    world.laptop.folder.row.members[0].presence = Presence::Online;
    world.run(20 * 3600);
    world.laptop.restart();
    world.laptop.folder.row.members[0].presence = Presence::Offline;
    world.run(40);
    world.laptop.folder.row.members[0].presence = Presence::Online;
    assert_eq!(world.laptop.told, NOTHING);
    world.run(5 * 3600);
    assert_eq!(world.laptop.told, ["+only-here"]);
}

#[test]
fn a_device_that_is_cut_off_blames_no_other() {
    let mut world = as_replica(World::new());
    world.nas.is_on = false;
    world.laptop.alarms = vec![Kind::CutOff];
    world.run(6 * 86_400);
    assert_eq!(world.shown(), ["cut-off"]);
    world.laptop.alarms.clear();
    world.others = vec![node(NodeId([2; 32]), NodeState::Alive, Text::default())];
    world.run(40);
    assert_eq!(world.laptop.told, ["+cut-off", "-cut-off"]);
    world.run(10);
    assert_eq!(world.laptop.told[2..], ["+no-backup"]);
}

#[test]
fn a_full_disk_elsewhere_explains_the_missing_copy_unless_it_is_muted() {
    let mut world = with_change(Presence::Stopped);
    world.nas.folder.problems = vec![FolderProblem::DiskFull(1, String::new())];
    world.now_ms += 4 * DAY_MS;
    world.run(100);
    assert_eq!(world.shown(), ["disk-full"]);
    world.mute_first(Mute::WhileItLasts);
    world.run(50);
    assert_eq!(world.laptop.told, ["+disk-full", "+only-here"]);
}

#[test]
fn a_full_replica_is_one_problem_whichever_end_sees_it_first() {
    let mut world = as_replica(World::new());
    world.nas.alarms = vec![Kind::ReplicaFull];
    world.run(10);
    let full = ReplicaTrouble::Failing(Denial::Full.into());
    world.laptop.folder.problems = vec![FolderProblem::Replica("nas".into(), full)];
    world.run(10);
    assert_eq!(world.shown(), ["replica-full"]);
    assert_eq!((world.laptop.told.len(), world.laptop.reports), (1, 1));
}

#[test]
fn a_database_that_cannot_be_copied_is_a_problem_and_an_open_offer_is_a_note() {
    let mut world = World::new();
    world.nas.folder.problems = vec![FolderProblem::Uncopyable(vec!["otter.db".into()])];
    world.laptop.folder.open_offers = vec!["desk".into()];
    world.run(7200);
    assert_eq!(world.shown(), ["uncopyable", "(open-offer)"]);
    assert_eq!(world.laptop.told, ["+uncopyable"]);
    assert!(!format!("{:?}", world.list()).contains("otter"));
}

#[test]
fn a_mass_change_elsewhere_is_a_problem_where_the_files_are_on_demand() {
    for (is_partial, expected) in [(false, "(mass-change)"), (true, "mass-change")] {
        let mut world = World::new();
        world.laptop.folder.is_partial = is_partial;
        world.nas.folder.problems = vec![FolderProblem::MassChange(MassChange {
            before_ms: 1,
            until_ms: 2,
            deleted: 230,
            rewritten: 0,
            by: "nas".into(),
            dismissed: false,
        })];
        world.run(10);
        assert_eq!(world.shown(), [expected]);
    }
}

#[test]
fn a_copy_that_is_reported_as_lost_does_not_count_even_after_its_device_has_gone_off() {
    for mut world in [World::new(), as_replica(World::new())] {
        let row = &mut world.laptop.folder.row;
        row.totals.files = 7;
        assert_eq!(row.copies(), 2);
        match row.members[0].replica {
            Some(_) => world.nas.alarms = vec![Kind::ReplicaStorage],
            None => world.nas.folder.problems = vec![MISSING],
        }
        world.run(10);
        world.nas.is_on = false;
        world.laptop.restart();
        let mut row = world.laptop.folder.row.clone();
        discount_copies(&mut row, &world.laptop.ledger);
        assert_eq!((row.copies(), row.safety.only_here), (1, 7));
        world.mute_first(Mute::WhileItLasts);
        world.now_ms += 4 * DAY_MS;
        world.run(50);
        assert_eq!(world.laptop.told[1..], ["+only-here"]);
    }
}

#[test]
fn a_disk_stays_full_while_the_only_writer_is_off() {
    let mut world = World::new();
    for _ in 0..3 {
        world.laptop.is_on = true;
        world.nas.folder.row.with = vec![LAPTOP];
        world.run(20);
        world.nas.alarms = vec![Kind::ReplicaFull];
        world.nas.folder.problems = vec![FolderProblem::DiskFull(1, String::new())];
        world.run(20);
        world.laptop.is_on = false;
        world.nas.folder.row.with.clear();
        world.nas.alarms.clear();
        world.nas.folder.problems.clear();
        world.run(7200);
    }
    assert_eq!(world.nas.told, ["+replica-full", "+disk-full"]);
}

#[test]
fn a_pause_is_a_problem_after_three_days_also_for_the_other_members() {
    let mut world = World::new();
    world.nas.folder.row.paused = true;
    world.nas.folder.row.paused_ms = Some(world.now_ms);
    world.now_ms += 2 * DAY_MS;
    world.run(100);
    assert_eq!(world.shown(), NOTHING);
    world.now_ms += DAY_MS;
    world.run(100);
    assert_eq!([&world.nas.told, &world.laptop.told], [&["+paused"]; 2]);
}

#[test]
fn a_backup_that_is_never_accepted_becomes_a_problem() {
    let mut world = as_replica(World::new());
    let replica = world.laptop.folder.row.members[0].replica.as_mut().unwrap();
    replica.troubles.push(ReplicaTrouble::Failing(Denial::NotAccepted.into()));
    world.run(100);
    assert_eq!(world.shown(), NOTHING);
    world.now_ms += 3 * DAY_MS;
    world.run(100);
    assert_eq!(world.laptop.told, ["+no-backup"]);
    assert_eq!(world.list()[0].finding.text, "its backup has not been accepted for 3 days");
}

#[test]
fn each_problem_of_a_folder_carries_its_own_remedy() {
    let mut world = World::new();
    let problems = [FolderProblem::LimitReached, FolderProblem::Uncopyable(vec!["a.db".into()])];
    world.laptop.folder.problems = problems.to_vec();
    world.run(7200);
    let list = world.list();
    for (problem, remedy) in
        problems.into_iter().zip([None, Some("close the program that uses it")])
    {
        let source = crate::Source::Folder(world.laptop.folder.row.folder, problem);
        let listed = list.iter().find(|listed| listed.finding.source == source).unwrap();
        assert_eq!(listed.finding.remedy.split(';').find(|step| !step.is_empty()), remedy);
    }
}

/// The laptop's only other holders are disks that are away, one for each of these ages.
fn with_disks(days_behind: &[u64]) -> World {
    let mut world = as_replica(World::new());
    let row = &mut world.laptop.folder.row;
    let member = row.members.remove(0);
    row.safety.backups.clear();
    for (number, days) in days_behind.iter().enumerate() {
        let mut disk = MemberStatus { id: NodeId([90 + number as u8; 32]), ..member.clone() };
        disk.replica.as_mut().unwrap().disk = Some(Disk {
            path: "/media/usb".into(),
            name: format!("disk {number}"),
            keys: ReplicaKeys { writers: [0; 32], readers: [0; 32], recovery: [0; 32] },
            made_by: NAS,
            attachment: None,
            is_beside: false,
            hint: Some(Text::first_of("kith/a")),
            is_busy: false,
        });
        let since_ms = world.now_ms - days * DAY_MS;
        row.safety.backups.push(Backup { replica: disk.id, confirmed_ms: None, since_ms });
        row.members.push(disk);
    }
    world
}

#[test]
fn disks_that_take_turns_are_overdue_only_together() {
    for (days_behind, is_overdue) in
        [(&[1][..], false), (&[4], true), (&[30, 1], false), (&[30, 4], true)]
    {
        let mut world = with_disks(days_behind);
        world.run(200);
        let remedies = Vec::from_iter(world.list().iter().map(|one| one.finding.remedy));
        assert_eq!(remedies, Vec::from_iter(is_overdue.then_some("plug that disk in")));
    }
}

#[test]
fn a_visit_is_finished_when_all_folders_are_done_with_the_disk() {
    let row = |attachment, backlog| {
        let mut row = with_disks(&[0]).laptop.folder.row;
        (row.scanned, row.scanning) = (true, false);
        (row.members[0].presence, row.members[0].backlog) = (Presence::Online, Some(backlog));
        row.members[0].replica.as_mut().unwrap().disk.as_mut().unwrap().attachment = attachment;
        row
    };
    let finished = |rows: &[FolderRow]| crate::finished_visits(rows.iter());
    assert_eq!(finished(&[row(Some(1), 0), row(Some(1), 0)]).len(), 1);
    assert_ne!(finished(&[row(Some(1), 0)]), finished(&[row(Some(3), 0)]));
    for rows in [[row(Some(1), 0), row(Some(1), 2)], [row(Some(0), 0), row(None, 0)]] {
        assert!(finished(&rows).is_empty());
    }
}
