//! Folders that are offered instead of joined with a ticket.

use kith_base::wire::bounded::{List, Text};
use kith_folders::FolderKey;
use kith_folders::event::Event;
use kith_folders::frame::FolderFrame;
use kith_folders::replica::keys::public_keys;
use kith_folders::sharing::{
    FolderGrant, OFFERS_PER_SENDER, Offer, OfferRow, RoleChange, ShareCommand, ShareError,
    ShareState,
};
use kith_mesh::access::FolderRole;

use super::{members, play};
use crate::world::{KEY, Operation, SECOND, Setup, World, id_of, number_of};

impl World {
    fn order(&mut self, i: usize, command: ShareCommand) -> Result<(), ShareError> {
        self.tell(i, Event::Share { job: 1, command });
        self.run_for(SECOND);
        self.share_results.remove(&1).expect("an answer")
    }

    fn share(&mut self, from: usize, to: usize, grant: FolderGrant) {
        let command = ShareCommand::Set { folder: KEY.id(), nodes: vec![id_of(to)], grant };
        assert_eq!(self.order(from, command), Ok(()));
    }

    fn role_change(
        &self,
        from: usize,
        to: usize,
        grant: FolderGrant,
    ) -> Result<Option<RoleChange>, ShareError> {
        let core = self.machines[from].core.as_ref().expect("it runs");
        core.plan_sharing(&KEY.id(), &id_of(to), grant).map(|plan| plan.change)
    }

    fn offers(&self, i: usize) -> Vec<OfferRow> {
        self.machines[i].core.as_ref().expect("it runs").offers()
    }

    fn share_state(&self, from: usize, to: usize) -> Option<ShareState> {
        self.machines[from].shares.sent.get(&(id_of(to), KEY.id())).map(|share| share.state)
    }

    fn accept(&mut self, i: usize) {
        let [OfferRow { offer, .. }] = &self.offers(i)[..] else { panic!("not one offer") };
        self.machines[i].reads_only = !offer.key.writes();
        self.join(i, offer.writers.first().map(number_of));
        self.wait();
    }
}

#[test]
fn an_offer_survives_restarts_and_lost_frames_and_reaches_a_recipient_that_was_offline() {
    for relay in [None, Some(8)] {
        play(Setup { relay, ..members(2) }, |world| {
            let new = world.add_stranger();
            world.crash(new, 0);
            world.share(0, new, FolderGrant::Write);
            world.restart(0);
            world.wait();
            assert_eq!(world.share_state(0, new), Some(ShareState::Queued));
            world.stormy = true;
            world.boot(new);
            world.wait();
            world.stormy = false;
            assert_eq!(world.share_state(0, new), Some(ShareState::Offered));
            assert!(world.setup.relay.is_none() || !world.links.contains_key(&(0, new)));
            world.crash(0, 0);
            world.restart(new);
            assert!(world.files(new).is_empty());
            world.accept(new);
            world.boot(0);
            world.wait();
            world.wait();
            assert!(world.offers(new).is_empty() && world.machines[new].shares.received.is_empty());
            world.check_all_have(&world.files(0));
        });
    }
}

#[test]
fn a_declined_or_withdrawn_offer_vanishes_and_does_not_block_the_next() {
    for relay in [None, Some(8)] {
        play(Setup { relay, ..members(2) }, |world| {
            let new = world.add_stranger();
            world.share(0, new, FolderGrant::Write);
            world.wait();
            world.crash(0, 0);
            assert_eq!(world.order(new, ShareCommand::Decline(KEY.id())), Ok(()));
            world.restart(new);
            world.boot(0);
            world.wait();
            assert!(world.offers(new).is_empty());
            assert_eq!(world.share_state(0, new), Some(ShareState::Declined));

            world.share(0, new, FolderGrant::Read);
            world.wait();
            assert_eq!(world.offers(new)[0].offer.key, KEY.reader());
            world.crash(new, 0);
            world.share(0, new, FolderGrant::Nothing);
            world.restart(0);
            world.boot(new);
            world.wait();
            assert!(world.offers(new).is_empty());
            assert_eq!(world.share_state(0, new), Some(ShareState::Withdrawn));
        });
    }
}

#[test]
fn an_offer_vanishes_when_its_sender_leaves_or_loses_access() {
    let endings: [fn(&mut World); 3] = [
        |world| world.tell(1, Event::Close(KEY.id())),
        |world| world.set_role(1, FolderRole::Excluded),
        |world| world.change_list(|roster| roster.removed.extend([id_of(1)])),
    ];
    for end in endings {
        play(members(2), move |world| {
            let new = world.add_stranger();
            world.share(1, new, FolderGrant::Write);
            world.wait();
            assert_eq!(world.offers(new).len(), 1);
            end(world);
            world.run_for(SECOND);
            assert!(world.machines[new].shares.received.is_empty());
        });
    }
}

#[test]
fn offers_are_bounded_for_each_sender() {
    play(members(2), |world| {
        let new = world.add_stranger();
        world.wait();
        for n in 100..=255 {
            let key = FolderKey::Write([n; 32]);
            let offer = Offer { number: 1, key, name: Text::default(), writers: List::default() };
            let frame = FolderFrame::Offer(Box::new(offer));
            world.tell(new, Event::FromPeer { peer: id_of(1), frame });
        }
        world.share(0, new, FolderGrant::Write);
        world.share(1, new, FolderGrant::Write);
        assert_eq!(world.offers(new).len(), OFFERS_PER_SENDER + 1);
        assert_eq!(world.share_state(1, new), Some(ShareState::Full));
    });
}

#[test]
fn nothing_is_offered_or_confirmed_that_is_not_saved() {
    play(members(2), |world| {
        let new = world.add_stranger();
        for i in [0, new] {
            world.machines[i].failing.insert(Operation::SaveShares);
        }
        let grant = FolderGrant::Write;
        let command = ShareCommand::Set { folder: KEY.id(), nodes: vec![id_of(new)], grant };
        assert!(matches!(world.order(0, command), Err(ShareError::Disk(_))));
        world.machines[0].failing.clear();
        world.wait();
        assert_eq!(world.share_state(0, new), None);
        world.share(0, new, grant);
        world.wait();
        assert_eq!(world.share_state(0, new), Some(ShareState::Queued));
        world.machines[new].failing.clear();
        world.wait();
        assert_eq!(world.share_state(0, new), Some(ShareState::Offered));
    });
}

#[test]
fn a_successor_is_offered_the_folders_of_its_predecessor_with_the_same_rights() {
    for (role, key) in [
        (FolderRole::Write, Some(KEY)),
        (FolderRole::Read, Some(KEY.reader())),
        (FolderRole::Excluded, None),
    ] {
        play(members(2), move |world| {
            world.set_role(1, role);
            world.crash(1, 0);
            let new = world.add_stranger();
            world.change_list(|roster| {
                roster.removed.insert(id_of(1));
                roster.successors.insert(id_of(1), id_of(new));
            });
            world.wait();
            assert_eq!(world.offers(new).first().map(|row| row.offer.key), key);
            if key.is_some() {
                assert_eq!(world.order(new, ShareCommand::Decline(KEY.id())), Ok(()));
                world.restart(0);
                world.wait();
                assert!(world.offers(new).is_empty());
            }
        });
    }
}

#[test]
fn taking_access_back_needs_the_member_list() {
    play(members(2), |world| {
        let required = |role| Ok(Some(RoleChange { role, required: true }));
        let new = world.add_stranger();
        world.wait();
        assert_eq!(world.role_change(0, 0, FolderGrant::Write), Err(ShareError::Itself));
        assert_eq!(world.role_change(0, new, FolderGrant::Nothing), Err(ShareError::NotShared));
        assert_eq!(world.role_change(0, 1, FolderGrant::Nothing), Err(ShareError::NeedsMemberList));
        assert_eq!(world.role_change(0, 1, FolderGrant::Read), Err(ShareError::NeedsMemberList));
        world.share(0, new, FolderGrant::Write);
        assert_eq!(world.role_change(0, new, FolderGrant::Nothing), Ok(None));

        world.change_list(|_| {});
        let precaution = RoleChange { role: FolderRole::Excluded, required: false };
        assert_eq!(world.role_change(0, new, FolderGrant::Nothing), Ok(Some(precaution)));
        assert_eq!(world.role_change(0, 1, FolderGrant::Nothing), required(FolderRole::Excluded));
        assert_eq!(world.role_change(0, 1, FolderGrant::Read), required(FolderRole::Read));
        assert_eq!(world.role_change(0, 1, FolderGrant::Write), Ok(None));
        world.set_role(1, FolderRole::Excluded);
        assert_eq!(world.role_change(0, 1, FolderGrant::Write), required(FolderRole::Write));
        assert_eq!(world.role_change(1, new, FolderGrant::Read), Err(ShareError::ExcludedHere));
    });
}

#[test]
#[ignore = "full: slow"]
fn in_no_order_of_commands_does_a_device_become_a_replica_and_get_the_key() {
    const GRANTS: [FolderGrant; 4] =
        [FolderGrant::Nothing, FolderGrant::Encrypted, FolderGrant::Read, FolderGrant::Write];
    for order in 0..256 {
        let mut world = World::new(1, members(1));
        world.boot(0);
        let new = world.add_stranger();
        world.wait();
        assert_eq!(
            world.role_change(0, new, FolderGrant::Encrypted),
            Err(ShareError::ReplicaNeedsMemberList)
        );
        world.change_list(|_| {});
        let (mut was_replica, mut had_key) = (false, false);
        let grants = [0, 2, 4, 6].map(|shift| GRANTS[order >> shift & 3]);
        for grant in grants {
            let is_plain = matches!(grant, FolderGrant::Read | FolderGrant::Write);
            let refusal = match grant {
                FolderGrant::Encrypted if had_key => Some(ShareError::HadKey),
                _ => (is_plain && was_replica).then_some(ShareError::Replica),
            };
            let plan = world.role_change(0, new, grant);
            assert_eq!(plan.as_ref().err(), refusal.as_ref(), "{grant:?} of {grants:?}");
            let Ok(change) = plan else { continue };
            had_key |= is_plain;
            was_replica |= grant == FolderGrant::Encrypted;
            world.change_list(|roster| {
                let at = (KEY.id().0, id_of(new));
                roster.folders.extend(change.map(|change| (at, change.role)));
                if was_replica {
                    roster.folders.insert(at, FolderRole::Excluded);
                    roster.replicas.insert(
                        at,
                        (grant == FolderGrant::Encrypted).then(|| public_keys(&KEY, [1; 32])),
                    );
                }
            });
            world.share(0, new, grant);
            assert_eq!(world.offers(new).len(), usize::from(is_plain), "{grants:?}");
        }
    }
}

fn make_replica_of_another_folder(world: &mut World, i: usize) {
    world.change_list(|roster| _ = roster.replicas.insert(([9; 16], id_of(i)), None));
}

#[test]
fn a_ticket_lets_a_replica_in_only_after_the_user_has_named_it() {
    play(members(2), |world| {
        let replica = world.add_stranger();
        make_replica_of_another_folder(world, replica);
        world.write(0, "diary");
        world.wait();
        world.join(replica, Some(0));
        world.run_for(700 * crate::world::SECOND);
        assert!(world.files(replica).is_empty());
        world.share(0, replica, FolderGrant::Write);
        world.wait();
        assert_eq!(world.files(replica), world.files(0));
        // The other members take the word of the one that has named it.
        world.crash(0, 0);
        world.write(1, "later");
        world.wait();
        assert_eq!(world.files(replica), world.files(1));
    });
}

#[test]
fn the_offer_of_a_replica_does_not_hide_that_of_another_member() {
    for (replica, member) in [(0, 1), (1, 0)] {
        play(members(2), move |world| {
            let new = world.add_stranger();
            make_replica_of_another_folder(world, replica);
            let senders = |world: &World| {
                Vec::from_iter(world.offers(new).iter().map(|row| (row.from, row.from_replica)))
            };
            world.share(replica, new, FolderGrant::Write);
            world.wait();
            assert_eq!(senders(world), [(id_of(replica), true)]);
            world.share(member, new, FolderGrant::Write);
            world.wait();
            assert_eq!(senders(world), [(id_of(member), false)]);
        });
    }
}

#[test]
fn a_member_that_becomes_the_replica_of_another_folder_goes_on_syncing() {
    play(members(2), |world| {
        make_replica_of_another_folder(world, 1);
        world.restart(0);
        world.write(0, "later");
        world.wait();
        assert_eq!(world.files(1), world.files(0));
    });
}
