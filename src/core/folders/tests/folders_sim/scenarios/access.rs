//! Roles, removals and holds.

use kith_base::wire::bounded::List;
use kith_folders::event::{Command, Event, RateLimits};
use kith_folders::frame::FolderFrame;
use kith_folders::status::{HoldReason, Presence};
use kith_mesh::access::{Access, AccessHold, FolderRole};

use super::{members, play};
use crate::world::{KEY, SECOND, Setup, World, id_of};

/// Three members with direct links, and three behind a relay.
fn setups() -> [Setup; 2] {
    [members(3), Setup { relay: Some(8), ..members(3) }]
}

/// Gives a machine a role, but does not tell it: it behaves like a node that ignores the list.
fn restrict_unaware(world: &mut World, i: usize, role: FolderRole) {
    let core = world.machines[i].core.take();
    world.set_role(i, role);
    world.machines[i].core = core;
    world.machines[i].access = Default::default();
}

#[test]
#[ignore = "full: slow"]
fn an_excluded_node_gets_and_changes_nothing_until_its_role_returns() {
    for setup in setups() {
        play(setup, |world| {
            restrict_unaware(world, 2, FolderRole::Excluded);
            world.run_for(SECOND);
            world.machines[2].recorded = Some(Vec::new());
            world.write(0, "secret");
            world.write(2, "planted");
            world.delete(2, "a");
            world.restart(1);
            world.command(2, Command::Versions("".into()));
            world.run_for(400 * SECOND);
            let mut frames = world.machines[2].recorded.iter().flatten();
            assert_eq!(frames.find(|frame| **frame != FolderFrame::Release), None);
            assert!(world.row(2).with.is_empty());
            for i in [0, 1] {
                assert!(
                    world.files(i).contains_key("a") && !world.files(i).contains_key("planted")
                );
                assert_eq!(world.listed(i, 2), None);
                assert_eq!(world.listed(i, 1 - i).unwrap().backlog, Some(0));
            }

            world.set_role(2, FolderRole::Write);
            world.run_for(5 * SECOND);
            assert!(
                world.files(2).contains_key("secret") && world.files(0).contains_key("planted")
            );
            world.wait();
            world.check_all_have(&world.files(2));
        });
    }
}

#[test]
fn an_exclusion_ends_the_transfers_under_way_in_both_directions() {
    for (from, to) in [(0, 1), (1, 0)] {
        play(members(2), move |world| {
            world.tell(from, Event::Configure(RateLimits { upload: 1, ..RateLimits::default() }));
            for n in 0..20 {
                world.write(from, &format!("new{n}"));
            }
            world.run_for(3 * SECOND);
            assert!(world.row(to).wanted > 0);
            restrict_unaware(world, 1, FolderRole::Excluded);
            // A chunk that is already on the link still arrives.
            world.run_for(SECOND / 10);
            let before = world.files(to);
            assert_ne!(before, world.files(from));
            world.tell(from, Event::Configure(RateLimits::default()));
            world.wait();
            assert_eq!(world.files(to), before);
            assert_eq!(world.row(0).wanted, 0);
        });
    }
}

#[test]
fn a_removed_node_is_neither_dialled_nor_named_nor_believed() {
    play(Setup { relay: Some(8), ..members(3) }, |world| {
        world.set_offline(2, true);
        world.change_list(|roster| roster.removed.extend([id_of(2)]));
        world.set_offline(2, false);
        world.add_machine(2);
        world.change_list(|_| {});
        world.wait();
        world.link(1, 3, true);
        world.wait();
        assert_eq!(world.listed(3, 2), None, "the hint of a ticket");
        world.link(0, 1, true);
        world.run_for(SECOND);
        let members = List::first_of([id_of(2)]);
        let frame = FolderFrame::Members { folder: KEY.id(), members };
        world.tell(0, Event::FromPeer { peer: id_of(1), frame });
        world.write(0, "new");
        world.restart(1);
        for _ in 0..400 {
            world.run_for(SECOND);
            assert!(world.links.keys().all(|(a, b)| *a != 2 && *b != 2));
        }
        assert_eq!(world.listed(0, 2), None);
        assert!(world.files(3).contains_key("new") && !world.files(2).contains_key("new"));
    });
}

#[test]
#[ignore = "full: slow"]
fn the_changes_of_a_node_with_the_role_read_are_ignored() {
    for setup in setups() {
        play(setup, |world| {
            restrict_unaware(world, 2, FolderRole::Read);
            world.write(2, "planted");
            world.write(0, "new");
            world.wait();
            assert!(world.files(2).contains_key("new"));
            for i in [0, 1] {
                assert!(!world.files(i).contains_key("planted"));
                let member = world.listed(i, 2).unwrap();
                assert!(!member.writer && member.backlog == Some(0), "{member:?}");
                assert_ne!(world.listed(2, i).unwrap().backlog, Some(0));
            }
        });
    }
}

#[test]
fn a_restricted_node_says_so_and_holds_its_changes_when_it_may_write_again() {
    for role in [FolderRole::Read, FolderRole::Excluded] {
        play(members(2), move |world| {
            world.set_role(1, role);
            world.write(1, "own");
            world.write(1, "a");
            world.delete(1, "b.txt");
            let files = world.files(1);
            world.wait();
            world.restart(1);
            world.wait();
            assert_eq!((world.row(1).role, world.row(1).local.count), (role, 3));
            assert_eq!(world.files(1), files);
            assert!(!world.files(0).contains_key("own"));
            world.set_role(1, FolderRole::Write);
            world.wait();
            world.restart(1);
            world.wait();
            let holds = Vec::from_iter(world.row(1).holds.iter().map(|hold| hold.reason));
            assert_eq!(holds, [HoldReason::Restricted]);
            assert!(world.files(0).contains_key("b.txt") && !world.files(0).contains_key("own"));
            world.ask(1, Command::Confirm).expect("confirmed");
            world.wait();
            world.check_all_have(&files);
            world.delete(1, "own");
            world.wait();
            assert!(!world.files(0).contains_key("own"), "the hold has ended");
        });
    }
}

#[test]
fn changes_made_before_a_node_learns_that_it_only_reads_stay_beside_the_members_versions() {
    play(members(2), |world| {
        restrict_unaware(world, 1, FolderRole::Read);
        world.crash(0, 0);
        world.write(0, "a");
        world.delete(0, "d/a");
        let mut own = vec![world.write(1, "b.txt"), world.write(1, "d/a")];
        world.run_for(SECOND);
        own.push(world.write(1, "a"));
        world.run_for(SECOND);
        world.boot(0);
        world.wait();
        world.set_role(1, FolderRole::Read);
        world.write(0, "b.txt");
        world.wait();
        let files = world.files(1);
        assert!(world.files(0).iter().all(|(path, kind)| files.get(path) == Some(kind)));
        assert!(own.iter().all(|own| files.values().any(|kind| kind == own)), "{files:?}");
        assert!(!files.contains_key("d/a"));
        assert_eq!(world.listed(0, 1).unwrap().backlog, Some(0));
        assert_eq!(world.listed(1, 0).unwrap().backlog, Some(0));
    });
}

#[test]
#[ignore = "full: slow"]
fn a_held_member_waits_without_seeming_up_to_date_and_then_syncs_at_once() {
    for setup in setups() {
        play(setup, |world| {
            world.set_access(0, Access { hold: AccessHold::Everybody, ..Access::default() });
            assert!(world.row(0).scanning && world.row(0).with.is_empty());
            let member = world.listed(0, 1).unwrap();
            assert_eq!((member.presence, member.backlog), (Presence::Connecting, None));
            world.write(0, "ours");
            world.write(1, "theirs");
            world.run_for(10 * SECOND);
            assert!(!world.files(0).contains_key("theirs") && !world.files(1).contains_key("ours"));
            assert_ne!(world.listed(1, 0).unwrap().backlog, Some(0));
            assert!(world.row(0).scanning && world.row(0).troubles.is_empty());

            world.set_access(0, Access::default());
            world.run_for(2 * SECOND);
            assert!(world.files(0).contains_key("theirs") && world.files(1).contains_key("ours"));
            world.wait();
            world.check_all_have(&world.files(0));
        });
    }
}
