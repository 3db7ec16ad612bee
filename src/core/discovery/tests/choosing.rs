//! Whether global discovery is on, and whom it seeks.

use std::collections::BTreeSet;

use kith_mesh::access::Roster;
use kith_mesh::peers::DiscoveryState::{self, Idle, Loopback, Off, Proxied, Refused, Searching};
use kith_mesh::view::NodeState::{Alive, Failed};
use kith_mesh::{Core, Time};

use super::world::{START_MS, access, core, graph, id, roster};
use crate::{DEVICES_MAX, Effect, Event, FirstContact, GlobalDiscovery, Invited, Pairing, Policy};

fn told(policy: Policy, events: impl IntoIterator<Item = Event>) -> (GlobalDiscovery, Vec<Effect>) {
    let (mut core, mut out) = (core(0, START_MS, policy, 1), Vec::new());
    events.into_iter().for_each(|event| core.handle(Time(0), event, &mut out));
    (core, out)
}

/// The state with one member off. Unless it is searching, not even a name may be resolved.
fn state(policy: Policy, is_on_by_list: bool) -> DiscoveryState {
    let list = Roster { global_discovery: is_on_by_list, ..roster(2) };
    let (core, out) = told(policy, [access(list), Event::Graph(graph(0, 2, Failed))]);
    let is_silent = core.next_wake().is_none() && !out.contains(&Effect::ResolveHosts);
    assert_eq!(is_silent, core.state() != Searching);
    core.state()
}

#[test]
fn it_is_off_until_an_admin_or_the_user_wants_it_and_a_refusal_wins() {
    let chosen = |choice| Policy { choice, ..Policy::default() };
    assert_eq!([false, true].map(|list| state(chosen(None), list)), [Off, Searching]);
    assert_eq!([false, true].map(|list| state(chosen(Some(true)), list)), [Searching; 2]);
    assert_eq!([false, true].map(|list| state(chosen(Some(false)), list)), [Refused; 2]);
}

/// libtorrent's DHT has bypassed proxies (arvidn/libtorrent#6388).
#[test]
fn it_is_not_used_beside_a_proxy_or_on_loopback() {
    assert_eq!(state(Policy { has_proxy: true, ..Policy::default() }, true), Proxied);
    let (mut core, _) = told(Policy::default(), [access(roster(2))]);
    core.home.listen = ([127, 0, 0, 1], 8100).into();
    assert_eq!(core.state(), Loopback);
}

#[test]
fn only_offline_members_are_sought_and_not_too_many() {
    let sought = |list: Roster, devices, state| {
        let (mut core, _) =
            told(Policy::default(), [access(list), Event::Graph(graph(0, devices, state))]);
        BTreeSet::from_iter(core.targets().into_iter().filter_map(|target| target.peer))
    };
    assert_eq!(sought(roster(3), 3, Alive), [].into());
    assert_eq!(sought(Roster { removed: [id(2)].into(), ..roster(2) }, 3, Failed), [id(1)].into());
    assert_eq!(sought(Roster { removed: [id(0)].into(), ..roster(2) }, 2, Failed), [].into());
    assert_eq!(sought(roster(100), 100, Failed), (100 - DEVICES_MAX..100).map(id).collect());
}

#[test]
fn turning_it_off_ends_the_search_at_once() {
    let off = Event::Configure(Policy { choice: Some(false), ..Policy::default() });
    let (core, out) =
        told(Policy::default(), [access(roster(2)), Event::Graph(graph(0, 2, Failed)), off]);
    assert!(out.contains(&Effect::CloseSockets) && core.next_wake().is_none());
}

#[test]
fn a_newcomer_and_its_inviter_use_the_invitation_until_they_have_met() {
    let token = [7; 16];
    let invited = |newcomer| Event::Invitations(vec![Invited { token, newcomer }]);
    let (mut inviter, _) = told(Policy::default(), [access(roster(1)), invited(None)]);
    let theirs = Pairing::of_invitation(&token, false).slots(1);
    assert_eq!(inviter.targets()[0].pairing.slots(1)[0].target, theirs[1].target);

    inviter.handle(Time(0), invited(Some(id(1))), &mut Vec::new());
    let first_contact = FirstContact::new(&token, id(0), id(1)).to_string().parse().ok();
    let mut newcomer = core(1, START_MS, Policy { first_contact, ..Policy::default() }, 1);
    newcomer.handle(Time(0), access(Roster::default()), &mut Vec::new());
    let [ours, theirs] =
        [&mut inviter, &mut newcomer].map(|core| core.targets()[0].pairing.slots(1));
    assert_eq!((ours[0].target, ours[1].target), (theirs[1].target, theirs[0].target));

    // From then on the list decides.
    newcomer.handle(Time(0), Event::Graph(graph(1, 2, Alive)), &mut Vec::new());
    assert_eq!(newcomer.state(), Off);
    newcomer.handle(Time(0), access(roster(2)), &mut Vec::new());
    assert_eq!(newcomer.state(), Idle);
}
