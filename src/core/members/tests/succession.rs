//! A new device takes the place of an old one.

use super::invitations::{ONCE, join};
use super::world::World;
use super::{id, key, name, owner, remove, remove_with_code, set_admin};
use crate::frame::Rejection;
use crate::invitation::{InvitationToken, MemberInvitation, Terms};
use crate::{Command, KeySource, ListRefusal, ListRole};

const NEW: usize = 8;

fn replace(
    w: &mut World,
    by: usize,
    old: usize,
    key: KeySource,
    keeps_old: bool,
) -> MemberInvitation {
    let token = InvitationToken([w.rng.below(256) as u8; 16]);
    let terms = Terms { replaces: Some(id(old)), ..ONCE };
    w.command(by, Command::InviteSuccessor { token, terms, key, keeps_old }).unwrap();
    let list = w.hosts[by].core.report(w.now).list.unwrap();
    MemberInvitation {
        network: name("home"),
        list,
        inviter: id(by),
        token,
        places: Default::default(),
        global_discovery: false,
    }
}

fn row(w: &World, at: usize, n: usize) -> (String, ListRole) {
    let rows = w.hosts[at].core.report(w.now).rows;
    rows.into_iter().find(|row| row.id == id(n)).map(|row| (row.name, row.role)).unwrap()
}

fn problems(w: &World, at: usize) -> String {
    w.hosts[at].core.problems().join("\n")
}

#[test]
fn any_member_replaces_the_only_admin_with_the_code_and_a_device_that_was_off_agrees() {
    let mut w = World::new(4, 1);
    w.isolate(0);
    w.isolate(3);
    let line = replace(&mut w, 1, 0, KeySource::Code(owner()), false);
    assert_eq!(join(&mut w, 2, &line, NEW), Ok(true));
    w.link(3, 2);
    w.run(3);
    for at in [1, 2, 3] {
        assert_eq!(row(&w, at, NEW), ("n0".into(), ListRole::Admin));
        assert!(!w.permits(at, 0));
    }
    assert!(problems(&w, 3).starts_with("the former n0 was removed, but has the owner key"));
    assert_eq!(w.hosts[1].disk.owner_keys, []);
}

#[test]
fn a_wrong_code_changes_nothing_and_a_restart_revokes_what_needs_the_code() {
    let mut w = World::new(3, 1);
    let terms = Terms { replaces: Some(id(0)), ..ONCE };
    let wrong = KeySource::Code(key(7));
    let command = Command::InviteSuccessor {
        token: InvitationToken([1; 16]),
        terms,
        key: wrong,
        keeps_old: false,
    };
    assert_eq!(w.command(1, command), Err(ListRefusal::WrongKey));
    assert_eq!(row(&w, 2, 1).1, ListRole::Member);

    let line = replace(&mut w, 1, 0, KeySource::Code(owner()), false);
    w.crash(1);
    w.link_all();
    assert_eq!(join(&mut w, 1, &line, NEW), Err(Rejection::Revoked));
    assert_eq!(row(&w, 2, 0).1, ListRole::Admin);
}

#[test]
fn an_admin_that_was_removed_earlier_passes_on_its_role_only_with_the_owner_key() {
    for (source, role) in
        [(KeySource::Code(owner()), ListRole::Admin), (KeySource::Disk, ListRole::Member)]
    {
        let mut w = World::new(3, 1);
        w.command(1, remove_with_code(0, None)).unwrap();
        let line = replace(&mut w, 1, 0, source, false);
        assert_eq!(join(&mut w, 2, &line, NEW), Ok(true));
        assert_eq!(row(&w, 2, NEW), ("n0".into(), role));
    }
}

#[test]
fn the_owner_key_makes_no_admin_of_the_successor_of_a_member_or_a_demoted_admin() {
    let mut w = World::new(3, 1);
    for command in [set_admin(2, true), set_admin(2, false), remove(2)] {
        w.command(0, command).unwrap();
    }
    let line = replace(&mut w, 0, 2, KeySource::Disk, false);
    assert_eq!(join(&mut w, 1, &line, NEW), Ok(true));
    assert_eq!(row(&w, 1, NEW), ("n2".into(), ListRole::Member));
}

#[test]
fn a_working_device_retires_under_another_name_also_after_a_restart_of_the_inviter() {
    for (old, keeps_old, role) in [(0, false, ListRole::Admin), (2, true, ListRole::Member)] {
        let mut w = World::new(3, 1);
        let line = replace(&mut w, 0, old, KeySource::Disk, keeps_old);
        w.crash(0);
        w.link_all();
        w.run(3);
        assert_eq!(join(&mut w, 1, &line, NEW), Ok(true));
        assert_eq!(row(&w, 1, NEW), (format!("n{old}"), role));
        assert_eq!(row(&w, 1, old), (format!("n{old}-old"), ListRole::Member));
        assert_eq!(w.hosts[1].access.member_named(&format!("n{old}")), Some(id(NEW)));
        assert!(problems(&w, old).contains(&format!("run on n{old}-old: kith leave")));
        let agrees = !w.hosts[old].access.roster.as_ref().unwrap().handovers.is_empty();
        assert_eq!((agrees, problems(&w, old).contains("share --all")), (old == 0, old != 0));
        assert_eq!(w.names(1).len(), 4, "the members that it has admitted stay");

        w.command(old, remove(old)).unwrap();
        assert_eq!(w.hosts[1].access.successor(id(old)), id(NEW));
    }
}

#[test]
fn without_the_code_a_new_list_is_a_problem_on_both_sides_until_all_have_accepted_it() {
    let mut w = World::new(4, 1);
    w.isolate(0);
    w.isolate(3);
    let line = replace(&mut w, 1, 0, KeySource::NewList(key(7)), false);
    assert_eq!(join(&mut w, 1, &line, NEW), Ok(true));
    assert_eq!(row(&w, 1, NEW), ("n0".into(), ListRole::Admin));
    assert!(!w.permits(1, 0));
    w.run(3);
    let step = format!("run: kith members accept {}", line.list);
    assert!(problems(&w, 2).ends_with(&step), "{}", problems(&w, 2));
    for (next, behind) in [(2, "n2, n3"), (3, "n3")] {
        let expected = format!("on {behind}; run there: kith members accept {}", line.list);
        assert!(problems(&w, 1).ends_with(&expected), "{}", problems(&w, 1));
        w.link(next, 1);
        w.command(next, Command::Accept(line.list)).unwrap();
        w.run(3);
    }
    assert_eq!(problems(&w, 1), "");
}

#[test]
fn only_the_owner_key_can_say_that_a_removed_node_was_an_admin_and_a_reset_keeps_that() {
    let mut w = World::new(4, 1);
    w.command(0, set_admin(1, true)).unwrap();
    w.command(0, set_admin(3, true)).unwrap();
    let claim = crate::succession::former_admin(id(2));
    w.hosts[1].core.sign(&[claim], &mut Vec::new()).unwrap();
    w.command(1, remove(2)).unwrap();
    w.command(0, remove(3)).unwrap();
    w.run(3);
    for _ in 0..2 {
        let known = [2, 3].map(|n| w.hosts[0].core.is_or_was_admin(&id(n)));
        assert_eq!(known, [false, true]);
        let fresh = key(w.rng.below(1000) as usize + 20);
        w.command(0, Command::Reset { key: fresh }).unwrap();
    }
}

#[test]
fn a_device_retires_on_when_its_successor_is_replaced() {
    let mut w = World::new(3, 1);
    let line = replace(&mut w, 0, 2, KeySource::Disk, true);
    assert_eq!(join(&mut w, 1, &line, NEW), Ok(true));
    let line = replace(&mut w, 0, NEW, KeySource::Disk, false);
    assert_eq!(join(&mut w, 1, &line, NEW + 1), Ok(true));
    assert_eq!(w.hosts[2].access.roster.as_ref().unwrap().heir(&id(2)), Some(id(NEW + 1)));
}

#[test]
fn a_device_that_has_joined_the_new_list_does_not_suggest_the_old_one() {
    let mut w = World::new(4, 1);
    w.isolate(0);
    let old = w.hosts[1].core.report(w.now).list.unwrap();
    let new = replace(&mut w, 1, 0, KeySource::NewList(key(7)), false).list;
    w.command(2, Command::Accept(new)).unwrap();
    w.run(3);
    w.hosts[2].core.retired.clear();
    let expected = format!("on n3; run there: kith members accept {new}");
    assert!(problems(&w, 2).ends_with(&expected), "{}", problems(&w, 2));
    assert_eq!(w.command(2, Command::Accept(old)), Err(ListRefusal::Retired));
}
