//! Redeeming invitations.

use kith_mesh::access::{Access, FolderRole};

use super::world::{START_MS, World};
use super::{id, key, name, owner, remove, remove_with_code, set_admin};
use crate::frame::Rejection;
use crate::invitation::{InvitationToken, MemberInvitation, Terms};
use crate::{Command, Event, ListRefusal, Standing};

pub(super) const ONCE: Terms =
    Terms { uses: Some(1), lifetime_ms: Some(60_000), name: None, replaces: None };

pub(super) fn invite(w: &mut World, by: usize, terms: Terms) -> MemberInvitation {
    let token = InvitationToken(
        [w.rng.below(256) as u8, w.rng.below(256) as u8].repeat(8).try_into().unwrap(),
    );
    w.command(by, Command::Invite { token, terms }).unwrap();
    MemberInvitation {
        network: name("home"),
        list: owner().list(),
        inviter: id(by),
        token,
        places: Default::default(),
        global_discovery: false,
    }
}

fn begin(w: &mut World, at: usize, line: &MemberInvitation, newcomer: usize) -> u64 {
    w.knock(at, id(newcomer), line.redemption(&id(newcomer), name("pi"), true))
}

pub(super) fn join(
    w: &mut World,
    at: usize,
    line: &MemberInvitation,
    newcomer: usize,
) -> Result<bool, Rejection> {
    let job = begin(w, at, line, newcomer);
    w.redeemed[&job]
}

#[test]
fn of_two_simultaneous_joins_one_wins_and_a_check_uses_nothing() {
    let mut w = World::new(3, 1);
    let line = invite(&mut w, 0, ONCE);
    let check = w.knock(1, id(7), line.redemption(&id(7), name("pi"), false));
    assert_eq!(w.redeemed[&check], Ok(false));
    w.hosts[0].slow_disk = true;
    let first = begin(&mut w, 1, &line, 8);
    assert_eq!(join(&mut w, 2, &line, 9), Err(Rejection::Used));
    w.hosts[0].slow_disk = false;
    w.settle();
    assert_eq!(w.redeemed[&first], Ok(true));
    assert_eq!(w.names(2), ["n0", "n1", "n2", "pi"]);
}

#[test]
fn a_crash_of_the_inviter_at_any_step_admits_one_key_and_lets_it_retry() {
    for writes in 0..3 {
        for retries_first in [true, false] {
            let mut w = World::new(2, 1);
            let line = invite(&mut w, 0, ONCE);
            w.hosts[0].slow_disk = true;
            begin(&mut w, 0, &line, 8);
            for _ in 0..writes {
                w.finish_write(0);
                w.settle();
            }
            w.crash(0);
            w.link_all();
            let order = if retries_first { [8, 9] } else { [9, 8] };
            let admitted: Vec<usize> =
                order.into_iter().filter(|n| join(&mut w, 0, &line, *n).is_ok()).collect();
            let expected = if writes == 0 { order[0] } else { 8 };
            assert_eq!(admitted, [expected], "after {writes} writes");
            assert_eq!(w.names(1).len(), 3);
        }
    }
}

#[test]
fn an_ended_invitation_names_its_reason_and_its_member_stays() {
    let mut w = World::new(2, 1);
    let used = invite(&mut w, 0, ONCE);
    let revoked = invite(&mut w, 0, ONCE);
    let expired = invite(&mut w, 0, ONCE);
    assert_eq!(join(&mut w, 0, &used, 8), Ok(true));
    w.command(0, Command::Revoke(revoked.token.id())).unwrap();
    w.run(61);
    w.crash(0);
    w.link_all();
    let before = w.hosts[0].core.summary().cloned();
    let unknown = MemberInvitation { token: InvitationToken([0; 16]), ..used.clone() };
    for (line, reason) in [
        (&used, Rejection::Used),
        (&revoked, Rejection::Revoked),
        (&expired, Rejection::Expired),
        (&unknown, Rejection::Unknown),
    ] {
        assert_eq!(join(&mut w, 1, line, 9), Err(reason));
    }
    assert_eq!(w.hosts[0].core.summary().cloned(), before);
    w.isolate(0);
    assert_eq!(
        join(&mut w, 1, &used, 8),
        Ok(true),
        "a member needs neither the inviter nor a valid invitation"
    );
}

#[test]
fn a_member_that_passes_a_request_on_cannot_use_it_for_another_key() {
    let mut w = World::new(2, 1);
    let line = invite(&mut w, 0, ONCE);
    let stolen = w.knock(1, id(9), line.redemption(&id(8), name("pi"), true));
    assert_eq!(w.redeemed[&stolen], Err(Rejection::Unknown));
    w.isolate(0);
    let job = begin(&mut w, 1, &line, 8);
    w.run(5);
    assert_eq!(w.redeemed[&job], Err(Rejection::Offline));
}

#[test]
fn a_removal_neither_frees_a_used_invitation_nor_leaves_open_ones_even_at_an_offline_admin() {
    let mut w = World::new(3, 1);
    w.command(0, set_admin(1, true)).unwrap();
    let used = invite(&mut w, 0, ONCE);
    let fleet = invite(&mut w, 1, Terms { uses: None, lifetime_ms: None, ..ONCE });
    assert_eq!(join(&mut w, 0, &used, 8), Ok(true));
    w.crash(1);
    w.command(0, remove(8)).unwrap();
    assert_eq!(join(&mut w, 0, &used, 8), Err(Rejection::Removed));
    assert_eq!(join(&mut w, 0, &used, 9), Err(Rejection::Used));
    assert_eq!(join(&mut w, 1, &fleet, 9), Err(Rejection::Busy));
    w.link_all();
    assert_eq!(join(&mut w, 1, &fleet, 9), Err(Rejection::Revoked));
}

#[test]
fn a_reusable_invitation_gives_unique_names_and_can_survive_a_removal() {
    let mut w = World::new(1, 1);
    let fleet = invite(&mut w, 0, Terms { uses: Some(3), ..ONCE });
    assert_eq!([7, 8].map(|n| join(&mut w, 0, &fleet, n)), [Ok(true); 2]);
    let keep = Command::Remove {
        id: id(7),
        key: None,
        since_ms: None,
        keep_invitations: true,
        dry_run: false,
    };
    w.command(0, keep).unwrap();
    assert_eq!([9, 10].map(|n| join(&mut w, 0, &fleet, n)), [Ok(true), Err(Rejection::Used)]);
    assert_eq!(w.names(0), ["n0", "pi-2", "pi-3"], "a removed member's name goes to no newcomer");
}

#[test]
fn the_invitations_of_a_removed_admin_are_void() {
    let mut w = World::new(3, 1);
    let line = invite(&mut w, 0, ONCE);
    w.isolate(0);
    w.command(1, remove_with_code(0, None)).unwrap();
    assert_eq!(join(&mut w, 2, &line, 9), Err(Rejection::NotAdmin));
    assert_eq!(join(&mut w, 0, &line, 9), Ok(true), "the lost machine does not know");
    w.link_all();
    assert_eq!(w.names(2), ["n1", "n2"]);
}

#[test]
fn a_replacement_gets_the_name_and_the_restrictions_and_the_old_key_is_out() {
    let mut w = World::new(3, 1);
    w.command(
        0,
        Command::FolderRole { folder: [1; 16], member: id(2), role: FolderRole::Excluded },
    )
    .unwrap();
    let replacing = |n| Terms { replaces: Some(id(n)), ..ONCE };
    let admin =
        w.command(1, Command::Invite { token: InvitationToken([1; 16]), terms: replacing(0) });
    assert_eq!(admin, Err(ListRefusal::ReplacesAdmin(None)));
    for (old, new) in [(2, 8), (8, 9)] {
        let line = invite(&mut w, 0, replacing(old));
        assert!(w.hosts[1].access.permits(&id(old)), "only a join replaces it");
        assert_eq!(join(&mut w, 1, &line, new), Ok(true));
    }
    let access = &w.hosts[1].access;
    assert_eq!((access.successor(id(2)), access.member_named("n2")), (id(9), Some(id(9))));
    assert!(access.is_removed(&id(2)) && access.is_removed(&id(8)));
    assert_eq!(access.folder_role(&[1; 16], &id(9)), FolderRole::Excluded);
}

#[test]
fn a_member_that_may_have_been_removed_or_is_banned_does_not_get_the_secret_again() {
    let mut w = World::new(3, 1);
    let line = invite(&mut w, 0, ONCE);
    assert_eq!(join(&mut w, 0, &line, 8), Ok(true));
    w.crash(2);
    w.command(0, remove(8)).unwrap();
    assert_eq!(join(&mut w, 2, &line, 8), Err(Rejection::Busy));
    w.link_all();
    assert_eq!(join(&mut w, 2, &line, 8), Err(Rejection::Removed));
    w.tell(2, Event::Access(Access { banned: [id(1)].into(), ..Access::default() }.into()));
    assert_eq!(join(&mut w, 2, &line, 1), Err(Rejection::Banned));
}

#[test]
fn a_restored_admin_learns_from_any_member_which_invitations_have_ended() {
    let mut w = World::new(2, 1);
    let lasting = Terms { lifetime_ms: None, ..ONCE };
    let used = invite(&mut w, 0, lasting.clone());
    let half_used = invite(&mut w, 0, Terms { uses: Some(2), ..lasting.clone() });
    let revoked = invite(&mut w, 0, Terms { uses: None, ..lasting });
    let expired = invite(&mut w, 0, ONCE);
    let backup = w.hosts[0].disk.clone();
    assert_eq!([join(&mut w, 0, &used, 7), join(&mut w, 1, &half_used, 8)], [Ok(true); 2]);
    w.command(0, Command::Revoke(revoked.token.id())).unwrap();
    w.run(61);
    w.restore(0, &backup);
    w.set_clock(0, START_MS + 5_000);
    w.link_all();
    assert_eq!(join(&mut w, 0, &used, 9), Err(Rejection::Used));
    assert_eq!(join(&mut w, 0, &revoked, 9), Err(Rejection::Revoked));
    assert_eq!(join(&mut w, 0, &expired, 9), Err(Rejection::Expired));
    assert_eq!([9, 10].map(|n| join(&mut w, 0, &half_used, n)), [Ok(true), Err(Rejection::Used)]);
    assert!(w.hosts[1].access.roster.as_ref().unwrap().folders.is_empty());
}

#[test]
fn no_clock_revives_an_invitation() {
    let mut w = World::new(1, 1);
    let expired = invite(&mut w, 0, ONCE);
    let long = invite(&mut w, 0, Terms { lifetime_ms: Some(u64::MAX), ..ONCE });
    w.run(61);
    w.crash(0);
    w.set_clock(0, START_MS + 5_000);
    assert_eq!(join(&mut w, 0, &expired, 8), Err(Rejection::Expired), "it was seen to expire");
    w.set_clock(0, 100_000);
    assert_eq!(join(&mut w, 0, &long, 8), Err(Rejection::Expired), "its age is unknown");
    w.set_clock(0, START_MS + 70_000);
    w.tell(0, Event::ClockDoubted(true));
    assert_eq!(join(&mut w, 0, &long, 8), Err(Rejection::Expired), "the peers disagree");
    let new = invite(&mut w, 0, ONCE);
    assert_eq!(join(&mut w, 0, &new, 9), Ok(true));
    w.tell(0, Event::ClockDoubted(false));
    assert_eq!(join(&mut w, 0, &long, 8), Ok(true), "the clock is right again");
}

#[test]
fn a_member_cannot_take_a_name_or_a_place_and_uses_up_a_plain_invitation() {
    let mut w = World::new(4, 1);
    let named = invite(&mut w, 0, Terms { name: Some(name("garage")), ..ONCE });
    let replacing = invite(&mut w, 0, Terms { replaces: Some(id(3)), ..ONCE });
    for (at, line) in [(0, &named), (1, &named), (0, &replacing), (1, &replacing)] {
        assert_eq!(join(&mut w, at, line, 2), Err(Rejection::Member));
    }
    assert_eq!([8, 8].map(|n| join(&mut w, 1, &named, n)), [Ok(true); 2]);
    let plain = invite(&mut w, 0, ONCE);
    assert_eq!([2, 9].map(|n| join(&mut w, 0, &plain, n)), [Ok(true), Err(Rejection::Used)]);

    let standing = |n| Standing::of(w.hosts[1].disk.clone(), id(n), &key(n)).unwrap();
    assert_eq!(
        [&named, &plain].map(|it| standing(8).has_used(&it.token)),
        [Some(true), Some(false)]
    );
    assert_eq!(standing(1).has_used(&plain.token), None);
    assert!(standing(0).is_only_admin && !standing(1).is_only_admin);
}

#[test]
fn a_newcomer_does_not_wait_for_members_that_are_off() {
    let mut w = World::new(2, 1);
    let line = invite(&mut w, 0, ONCE);
    w.crash(0);
    assert_eq!(join(&mut w, 0, &line, 8), Err(Rejection::Busy));
    w.run(1);
    assert_eq!(join(&mut w, 0, &line, 8), Ok(true));
}

#[test]
fn only_an_admin_with_an_open_invitation_expects_unknown_keys() {
    let mut w = World::new(2, 1);
    assert!(!w.hosts[0].core.may_join(&id(8)));
    invite(&mut w, 0, ONCE);
    assert!(w.hosts[0].core.may_join(&id(8)) && !w.hosts[0].core.may_join(&id(1)));
    w.run(61);
    assert!(!w.hosts[0].core.may_join(&id(8)));
}
