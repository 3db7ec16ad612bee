//! Files that differ only in their dates.

use kith_mesh::access::FolderRole;

use super::{members, play};
use crate::world::World;

fn date(world: &World, i: usize, path: &str) -> i64 {
    world.index(i).unwrap().get(path).unwrap().entry.modified_ns
}

#[test]
fn a_merged_copy_changes_no_date_and_undoes_no_deletion() {
    play(members(3), |world| {
        let original = date(world, 0, "a");
        world.crash(1, 0);
        world.delete(1, "b.txt");
        let new = world.add_stranger();
        for (path, kind) in world.files(0) {
            world.save_file(new, &path, kind);
        }
        world.set_role(2, FolderRole::Read);
        world.join(new, Some(0));
        world.wait();
        world.boot(1);
        world.wait();
        for i in world.all() {
            assert_eq!(date(world, i, "a"), original, "{i}");
            assert!(!world.files(i).contains_key("b.txt"), "{i}");
        }
    });
}

#[test]
fn of_two_found_copies_the_earlier_date_stays_and_an_offline_edit_is_no_conflict() {
    play(members(2), |world| {
        let [early, late] = [(); 2].map(|()| world.add_stranger());
        world.write(early, "photo");
        world.write(early, "note");
        world.join(early, Some(0));
        world.wait();
        let original = date(world, early, "photo");
        world.crash(1, 0);
        world.write(1, "note");
        let edited = world.files(1);
        for (path, kind) in world.files(0) {
            world.save_file(late, &path, kind);
        }
        world.join(late, Some(0));
        world.wait();
        world.boot(1);
        world.wait();
        for i in world.all() {
            assert_eq!(date(world, i, "photo"), original, "{i}");
            assert!(world.files(i)["note"] == edited["note"]);
            assert_eq!(world.files(i).len(), edited.len(), "{i}");
        }
    });
}

#[test]
fn a_touch_undoes_no_deletion_that_is_about_to_be_published() {
    play(members(2), |world| {
        let kind = world.files(0)["a"].clone();
        world.crash(1, 0);
        world.delete(1, "a");
        world.save_file(0, "a", kind);
        world.wait();
        world.boot(1);
        world.wait();
        assert!(world.all().all(|i| !world.files(i).contains_key("a")));
    });
}
