//! Which paths letters take.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::view::View;
use kith_mesh::{NodeId, Time};

use crate::courier::members::MailMembers;
use crate::courier::path_selector::{PATHS_REMEMBERED, PathRequest, PathSelector};
use crate::courier::testing::*;
use crate::event::{Fallback, PushError};

/// A network without changes, as node 0 sees it. Node 1 is the reader.
fn members(count: usize, change: impl FnOnce(&mut World)) -> MailMembers {
    let mut w = World::new(count, 1, policy());
    change(&mut w);
    w.start_all();
    w.run_for(secs(1));
    let mut members = MailMembers::new(id(0));
    members.update(Time(0), START_MS, Arc::new(w.view()));
    members
}

fn shown(view: View) -> MailMembers {
    let mut members = MailMembers::new(id(0));
    members.update(Time(0), START_MS, Arc::new(view));
    members
}

fn candidates(selector: &PathSelector, members: &MailMembers, now: Time) -> Vec<NodeId> {
    selector.candidates(members, now, &[id(1)], 3)
}

fn choose(
    selector: &mut PathSelector,
    members: &MailMembers,
    hops: usize,
    rng: &mut SeededRng,
) -> Option<Vec<NodeId>> {
    let candidates = candidates(selector, members, Time(0));
    let used = &BTreeMap::new();
    let wanted = PathRequest { end: id(1), hops, used, from: id(0), guards: &[], straight: true };
    selector.choose(members, Time(0), &candidates, &wanted, rng)
}

#[test]
fn only_volunteers_with_good_keys_that_are_there() {
    let mut w = World::new(8, 1, policy());
    w.nodes[2].policy.relay.volunteer = false;
    w.nodes[3].disk.fails = true;
    w.start_all();
    w.crash(4, ms(1));
    w.run_for(secs(1));
    let members = shown(w.view());
    let found: BTreeSet<NodeId> =
        candidates(&PathSelector::default(), &members, Time(0)).into_iter().collect();
    assert_eq!(found, BTreeSet::from([id(5), id(6), id(7)]));
    let late = candidates(&PathSelector::default(), &members, Time::from_ms(7 * 3600 * 1000));
    assert!(late.is_empty(), "keys that are too old");
}

#[test]
#[ignore = "full: slow"]
fn of_n_paths_the_first_n_are_different_and_none_comes_twice_running() {
    for volunteers in 1..=6 {
        let members = members(2 + volunteers, |_| {});
        for hops in 1..=4 {
            let long = hops.min(volunteers);
            let paths: usize = (0..long).map(|i| volunteers - i).product();
            for seed in 0..10 {
                let (mut selector, mut rng) = (PathSelector::default(), SeededRng::new(seed));
                let mut seen: Vec<Vec<NodeId>> = Vec::new();
                for _ in 0..100 {
                    let path = choose(&mut selector, &members, hops, &mut rng);
                    let path = path.expect("there is one");
                    let distinct: BTreeSet<&NodeId> = path.iter().collect();
                    assert_eq!((path.len(), distinct.len()), (long, long));
                    assert!(!path.contains(&id(0)) && !path.contains(&id(1)));
                    if paths > 1 {
                        assert_ne!(seen.last(), Some(&path), "{volunteers} volunteers");
                    }
                    seen.push(path);
                }
                let first: BTreeSet<_> = seen.iter().take(paths.min(PATHS_REMEMBERED)).collect();
                assert_eq!(first.len(), paths.min(PATHS_REMEMBERED), "{volunteers}, {hops} hops");
            }
        }
    }
}

#[test]
#[ignore = "full: slow"]
fn ten_thousand_letters_through_eight_volunteers_never_go_the_same_way_twice_running() {
    let members = members(10, |_| {});
    let (mut selector, mut rng) = (PathSelector::default(), SeededRng::new(1));
    let mut last = Vec::new();
    let began = std::time::Instant::now();
    let mut each: BTreeMap<NodeId, u32> = BTreeMap::new();
    for _ in 0..10_000 {
        let path = choose(&mut selector, &members, 3, &mut rng).expect("there is one");
        assert_ne!(path, last);
        path.iter().for_each(|id| *each.entry(*id).or_default() += 1);
        last = path;
    }
    println!("10,000 paths in {:?}", began.elapsed());
    assert_eq!(each.len(), 8);
    assert!(each.values().all(|n| (3000..4500).contains(n)), "{:?}", each.values());
}

#[test]
fn the_last_relay_is_linked_to_the_reader_where_one_is() {
    for friend in 2..7 {
        let members = members(7, |w| {
            for n in (0..7).filter(|n| *n != friend && *n != 1) {
                w.part(1, n, true);
            }
        });
        let (mut selector, mut rng) = (PathSelector::default(), SeededRng::new(1));
        for n in 0..50 {
            let path = choose(&mut selector, &members, 3, &mut rng).expect("there is one");
            // Twelve paths end with this relay. All are taken before any other path.
            assert_eq!(path.last(), Some(&id(friend)), "letter {n}");
        }
    }
}

#[test]
#[ignore = "full: slow"]
fn with_ten_candidates_the_first_hop_is_one_of_three() {
    for (volunteers, firsts) in [(9, 9), (10, 3), (20, 3)] {
        let mut w = World::new(2 + volunteers, 1, policy());
        w.start_all();
        for n in 0..200 {
            w.letter(0, 1, &[n]);
            w.run_for(ms(100));
        }
        let first: BTreeSet<NodeId> = w.nodes[0].routes.iter().map(|(_, r)| r[1]).collect();
        assert_eq!(first.len(), firsts, "{volunteers} volunteers");
        // The same guards are used after a restart.
        w.run_for(secs(700));
        w.crash(0, ms(1));
        w.nodes[0].routes.clear();
        w.start(0);
        w.run_for(secs(1));
        for n in 0..100 {
            w.letter(0, 1, &[n, n]);
            w.run_for(ms(100));
        }
        let again: BTreeSet<NodeId> = w.nodes[0].routes.iter().map(|(_, r)| r[1]).collect();
        if firsts == 3 {
            assert_eq!(again, first);
        }
    }
}

#[test]
fn a_silent_relay_rests_twice_as_long_each_time_and_is_cleared_by_a_receipt() {
    let members = members(6, |_| {});
    let mut selector = PathSelector::default();
    let quarantined =
        |selector: &PathSelector, at: Time| !candidates(selector, &members, at).contains(&id(2));
    selector.record_timeout(Time(0), &[id(2)]);
    assert!(!quarantined(&selector, Time(0)), "once says little");
    for (times, long) in [(2, 4), (3, 8), (4, 16), (5, 32)] {
        selector.record_timeout(Time(0), &[id(2)]);
        assert!(quarantined(&selector, Time::from_ms(long * 1000 - 1)), "{times} times");
        assert!(!quarantined(&selector, Time::from_ms(long * 1000)), "{times} times");
    }
    for _ in 0..100 {
        selector.record_timeout(Time(0), &[id(2)]);
    }
    assert!(
        quarantined(&selector, Time::from_ms(599_000))
            && !quarantined(&selector, Time::from_ms(600_000))
    );
    selector.record_success(&[id(2)]);
    assert!(!quarantined(&selector, Time(0)));
    // If there are too few other relays for a whole path, relays whose quarantine ends next are added.
    for n in 2..6 {
        for _ in 0..n {
            selector.record_timeout(Time(0), &[id(n)]);
        }
    }
    let found: BTreeSet<NodeId> = candidates(&selector, &members, Time(0)).into_iter().collect();
    assert_eq!(found, BTreeSet::from([id(2), id(3), id(4)]));
}

#[test]
fn relays_of_different_owners_are_preferred_and_loopback_is_nobodys() {
    let net = |n: usize, host: u8| std::net::SocketAddr::from(([10, 0, n as u8, host], 8100));
    let members = members(8, |w| {
        for (n, node) in w.nodes[..8].iter_mut().enumerate().skip(2) {
            // Two relays in each of three subnets.
            node.addr = net(n / 2, n as u8);
        }
    });
    let nets = |path: &[NodeId]| {
        let nets = path.iter().filter_map(|id| members.get(id)?.subnet);
        nets.collect::<BTreeSet<_>>().len()
    };
    let (mut selector, mut rng) = (PathSelector::default(), SeededRng::new(1));
    // 48 of 120 paths have their relays in three subnets.
    for _ in 0..PATHS_REMEMBERED {
        let path = choose(&mut selector, &members, 3, &mut rng).expect("there is one");
        assert_eq!(nets(&path), 3);
    }
    let members = self::members(8, |_| {});
    assert!(members.iter().all(|(_, member)| member.subnet.is_none()));
}

#[test]
fn a_first_hop_that_cannot_be_reached_makes_room() {
    let mut w = World::new(14, 1, policy());
    w.start_all();
    w.letter(0, 1, b"hello");
    w.run_for(secs(1));
    let guard = w.by_id[&w.nodes[0].routes[0].1[1]];
    w.part(0, guard, true);
    for n in 0..20 {
        w.letter(0, 1, &[n]);
        w.run_for(secs(2));
    }
    w.run_until(secs(60), World::all_delivered);
    w.nodes[0].routes.clear();
    for n in 0..50 {
        w.letter(0, 1, &[n, n]);
        w.run_for(ms(200));
    }
    let first: BTreeSet<NodeId> = w.nodes[0].routes.iter().map(|(_, r)| r[1]).collect();
    assert!((1..=3).contains(&first.len()) && !first.contains(&id(guard)), "{first:?}");
}

/// A world in which these pairs cannot be linked.
fn apart(count: usize, pairs: &[(usize, usize)], fallback: Fallback) -> World {
    let mut w = World::new(count, 1, policy_with(|policy| policy.letters.fallback = fallback));
    w.never.extend(pairs);
    w.start_all();
    w.run_for(secs(5));
    w
}

#[test]
fn letters_and_receipts_go_over_links_that_are_there() {
    // In the first two networks, one node refuses another one. In the others, some nodes are behind routers, and only
    // one or two nodes can be reached by all.
    let star = [(1, 2), (1, 3), (1, 4), (2, 3), (2, 4), (3, 4)];
    let networks: [(usize, &[(usize, usize)]); 4] =
        [(3, &[(1, 2)]), (4, &[(1, 2)]), (5, &star), (6, &star)];
    for (count, pairs) in networks {
        let mut w = apart(count, pairs, Fallback::Always);
        for _ in 0..3 {
            for (from, to) in (0..count * count).map(|n| (n / count, n % count)) {
                if from != to {
                    w.letter(from, to, b"hello");
                }
            }
            w.run_for(secs(1));
            w.all_delivered().expect("none goes where there is no link");
        }
    }
}

#[test]
fn relays_that_do_not_reach_the_reader_are_no_relays_and_the_rules_decide() {
    let mut w = apart(3, &[(1, 2)], Fallback::Never);
    w.letter(0, 1, b"hello");
    w.run_for(secs(60));
    assert!(w.nodes[1].disk.came.is_empty(), "never straight");
    w.part(1, 2, false);
    w.run_until(secs(400), World::all_delivered);
    let mut w = apart(3, &[(1, 2)], Fallback::Ask);
    let ask = w.letter(0, 1, b"hello");
    assert_eq!(w.nodes[0].pushed[&ask], Err(PushError::NoRelay));
}

#[test]
fn in_a_large_network_a_link_that_was_not_made_is_not_waited_for_again() {
    // Node 1 can be linked only with node 0. The other nodes can all be linked with one another.
    let pairs: Vec<(usize, usize)> = (2..40).map(|n| (1, n)).collect();
    let mut w = apart(40, &pairs, Fallback::Always);
    w.letter(0, 1, b"hello");
    w.run_until(secs(10), World::all_delivered);
    for _ in 0..5 {
        w.letter(0, 1, b"again");
        w.run_for(ms(500));
        w.all_delivered().expect("straight, and the receipt too");
    }
}
