//! What a greeting reveals, and what it proves.

use kith_folders::event::Event;

use super::{members, play};
use crate::world::{KEY, SECOND, Setup, World};

#[test]
fn a_peer_without_the_ticket_never_sees_the_folder_id() {
    play(members(2), |world| {
        let stranger = world.add_stranger();
        world.write(0, "new");
        world.run_for(700 * SECOND);
        for frame in world.machines[stranger].recorded.iter().flatten() {
            let bytes = postcard::to_vec(frame).unwrap();
            assert!(!bytes.windows(16).any(|part| part == KEY.id().0), "{frame:?}");
        }
    });
}

#[test]
fn a_joiner_whose_hints_are_offline_finds_the_other_members() {
    play(members(2), |world| {
        world.crash(0, 0);
        let joiner = world.add_stranger();
        world.wait();
        world.join(joiner, Some(0));
        world.run_for(10 * SECOND);
        assert_eq!(world.files(joiner), world.files(1));
    });
}

fn rejoin_read_only(world: &mut World, i: usize) {
    world.tell(i, Event::Close(KEY.id()));
    world.wait();
    world.machines[i].reads_only = true;
    world.join(i, Some(0));
    world.wait();
}

#[test]
#[ignore = "full: slow"]
fn a_writer_that_rejoins_read_only_is_no_writer_even_if_a_member_names_it() {
    for reads_only in [false, true] {
        play(Setup { reads_only, ..members(4) }, |world| {
            // Member 2 misses the change, and keeps naming member 1 as a writer.
            world.crash(2, 0);
            rejoin_read_only(world, 1);
            let is_writer = |world: &World, i| world.listed(i, 1).expect("a member").writer;
            assert!(!is_writer(world, 0) && !is_writer(world, 3));
            world.crash(1, 0);
            world.restart(0);
            world.restart(3);
            world.boot(2);
            world.wait();
            assert!(is_writer(world, 2));
            assert!(!is_writer(world, 0) && !is_writer(world, 3));

            world.machines[1].reads_only = false;
            world.boot(1);
            world.wait();
            assert!(is_writer(world, 0) && is_writer(world, 3));
        });
    }
}
