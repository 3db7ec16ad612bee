//! The admins' choice of global discovery, and the newcomers that it must look for.

use super::invitations::{ONCE, invite, join};
use super::world::World;
use super::{id, key, owner, remove, set_admin};
use crate::invitation::MemberInvitation;
use crate::statement::Statement;
use crate::{Command, Event};

fn choose(w: &mut World, n: usize, choice: Option<bool>) {
    w.tell(n, Event::DiscoveryChoice(choice));
    w.run(3);
}

fn is_on(w: &World) -> Vec<bool> {
    let rosters = w.hosts.iter().map(|host| host.access.roster.as_ref().unwrap());
    rosters.map(|roster| roster.global_discovery).collect()
}

#[test]
fn only_an_admin_chooses_for_all_and_the_choice_outlives_restarts() {
    let mut w = World::new(3, 1);
    choose(&mut w, 1, Some(true));
    assert_eq!(is_on(&w), [false; 3]);

    w.isolate(2);
    choose(&mut w, 0, Some(true));
    assert_eq!(is_on(&w), [true, true, false]);
    w.link_all();
    (0..3).for_each(|n| w.crash(n));
    assert_eq!(is_on(&w), [true; 3]);

    w.link_all();
    choose(&mut w, 0, None);
    assert_eq!(is_on(&w), [true; 3]);
    choose(&mut w, 0, Some(false));
    assert_eq!(is_on(&w), [false; 3]);
}

#[test]
fn two_admins_with_different_settings_do_not_overrule_each_other_for_ever() {
    let mut w = World::new(3, 1);
    w.command(0, set_admin(1, true)).unwrap();
    choose(&mut w, 1, Some(false));
    choose(&mut w, 0, Some(true));
    let statements = w.hosts[2].disk.statements.len();
    for (n, choice) in [(1, false), (0, true), (1, false)] {
        w.crash(n);
        w.link_all();
        choose(&mut w, n, Some(choice));
    }
    assert_eq!((is_on(&w), w.hosts[2].disk.statements.len()), (vec![true; 3], statements));
}

#[test]
fn the_choice_is_carried_over_to_a_new_list() {
    let mut w = World::new(2, 1);
    choose(&mut w, 0, Some(true));
    w.command(1, Command::Reset { key: key(50) }).unwrap();
    assert_ne!(w.hosts[1].core.summary().unwrap().list, owner().list());
    assert!(is_on(&w)[1]);
}

#[test]
fn a_newcomer_is_awaited_from_its_invitation_until_it_is_removed() {
    let mut w = World::new(2, 1);
    let line = invite(&mut w, 0, ONCE);
    assert_eq!(w.hosts[0].awaited, [(line.token, None)]);
    join(&mut w, 0, &line, 8).unwrap();
    w.crash(0);
    w.link_all();
    assert_eq!(w.hosts[0].awaited, [(line.token, Some(id(8)))]);
    w.command(0, remove(8)).unwrap();
    assert_eq!(w.hosts[0].awaited, []);
}

#[test]
fn nobody_is_awaited_for_an_expired_invitation() {
    let mut w = World::new(2, 1);
    invite(&mut w, 0, ONCE);
    w.run(61);
    assert_eq!(w.hosts[0].awaited, []);
}

#[test]
fn an_invitation_carries_it_and_the_statement_keeps_its_bytes() {
    let plain = invite(&mut World::new(1, 1), 0, ONCE);
    let carrying = MemberInvitation { global_discovery: true, ..plain.clone() };
    for line in [plain, carrying] {
        assert_eq!(line.to_string().parse(), Ok(line));
    }
    let statement = Statement::GlobalDiscovery { serial: 2, is_on: true };
    assert_eq!(postcard::to_vec(&statement).unwrap(), [4, 2, 1]);
}
