//! [`Presence`] in virtual time.

use std::sync::Arc;

use kith_base::text::variant_name;
use kith_mesh::view::NodeState::{Alive, Failed, Left, Suspect, Unreachable};
use kith_mesh::view::{LinkView, NodeView};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

const HOME: &str = "192.0.2.7";

/// Node 0 with a link to each other node that is alive. It drives [`Presence`] as the daemon does.
struct World {
    presence: Presence,
    states: BTreeMap<u8, NodeState>,
    host: Host,
    planned: Option<Time>,
    reports: Vec<String>,
}

impl World {
    fn new(peers: u8, holds: &[u64]) -> World {
        let mut world = World {
            presence: Presence::default(),
            states: (0..=peers).map(|node| (node, Alive)).collect(),
            host: Host::default(),
            planned: None,
            reports: Vec::new(),
        };
        world.presence.set_holds(holds.iter().copied().map(Duration::from_secs).collect());
        world.network(Some(HOME));
        world.update();
        world
    }

    fn view(&self) -> View {
        let mut view = View::nothing();
        for (number, state) in &self.states {
            let id = NodeId([*number; 32]);
            view.nodes.push(NodeView { id, state: *state, since_ms: 0, card: Arc::default() });
            if *number != 0 && *state == Alive {
                view.links.push(LinkView { from: view.me, to: id, rtt_us: 1, confirmed: true });
            }
        }
        view
    }

    fn update(&mut self) {
        for report in self.presence.update(&self.view(), &self.host, self.planned) {
            let what = match report.change {
                Change::Down(node, state) => format!("{} {}", node.id.0[0], variant_name(state)),
                Change::Up(node) => format!("{} up", node.id.0[0]),
                Change::Offline(cause) => variant_name(cause).to_owned(),
                Change::Online => "online".to_owned(),
            };
            let second = self.host.now.as_ms() / 1000;
            self.reports.push(format!("{second}: {what}/{}", report.hold.as_secs()));
        }
        self.planned = self.presence.next_wake(self.host.now);
        assert!(self.planned.is_none_or(|planned| planned > self.host.now), "it would spin");
    }

    /// Lets time pass until this second.
    fn at(&mut self, second: u64) -> &mut World {
        let end = Time::from_ms(second * 1000);
        while let Some(planned) = self.planned.filter(|planned| *planned <= end) {
            self.host.now = planned;
            self.update();
        }
        self.host.now = end;
        self
    }

    fn set(&mut self, nodes: &[u8], state: NodeState) -> &mut World {
        self.states.extend(nodes.iter().map(|node| (*node, state)));
        self.publish()
    }

    fn forget(&mut self, node: u8) -> &mut World {
        self.states.remove(&node);
        self.publish()
    }

    fn publish(&mut self) -> &mut World {
        if self.presence.is_news(&self.view()) {
            self.update();
        }
        self
    }

    fn network(&mut self, address: Option<&str>) -> &mut World {
        self.host.primary = address.map(|address| address.parse().unwrap());
        // Loopback and a container bridge stay up.
        let others = ["127.0.0.1", "172.17.0.1"].map(|address| address.parse().unwrap());
        self.host.addresses = self.host.primary.into_iter().chain(others).collect();
        self
    }

    fn sleep(&mut self) -> &mut World {
        self.host.slept += Duration::from_secs(8 * 3600);
        self
    }

    #[track_caller]
    fn expect(&mut self, reports: &[&str]) {
        self.at(1_000_000);
        assert_eq!(self.reports, reports);
        assert_eq!(self.planned, None, "no timer remains");
    }
}

#[test]
fn the_only_peer_is_reported_when_it_dies_and_when_it_returns() {
    let mut world = World::new(1, &[30]);
    world.at(10).set(&[1], Failed).at(500).set(&[1], Alive);
    world.expect(&["40: 1 failed/30", "500: 1 up/30"]);
}

#[test]
fn flaps_restarts_and_new_nodes_report_nothing() {
    let mut world = World::new(2, &[30]);
    for start in (0..600).step_by(30) {
        world.at(start).set(&[1], Failed).at(start + 29).set(&[1], Alive);
    }
    world.at(700).set(&[2], Left).at(705).set(&[2], Alive);
    world.at(800).set(&[2], Suspect).at(900).set(&[2, 3], Alive);
    world.expect(&[]);
}

#[test]
fn each_hold_time_gets_an_up_only_after_its_own_down() {
    let mut world = World::new(2, &[10, 3600]);
    world.set(&[1], Left).at(100).set(&[1], Alive);
    world.at(200).set(&[1], Unreachable).at(5000).set(&[1], Alive);
    world.expect(&[
        "10: 1 left/10",
        "100: 1 up/10",
        "210: 1 unreachable/10",
        "3800: 1 unreachable/3600",
        "5000: 1 up/10",
        "5000: 1 up/3600",
    ]);
}

#[test]
fn a_forgotten_node_is_still_paired_and_a_removed_one_is_not_down() {
    let mut world = World::new(3, &[7200]);
    world.set(&[1], Left).forget(2).at(3600).forget(1).at(200_000).set(&[1], Alive);
    world.expect(&["7200: 1 left/7200", "200000: 1 up/7200"]);
}

#[test]
fn a_laptop_that_wakes_gives_its_links_time_to_return() {
    for peers in [&[1][..], &[1, 2, 3]] {
        let mut world = World::new(peers.len() as u8, &[5]);
        world.at(100).sleep().at(103).set(peers, Failed).at(150).set(peers, Alive);
        world.expect(&[]);
    }
}

#[test]
fn a_peer_that_died_while_we_slept_is_reported() {
    let mut world = World::new(1, &[5]);
    world.at(100).sleep().at(103).set(&[1], Failed);
    world.expect(&["163: 1 failed/5"]);
}

#[test]
fn sleep_or_a_frozen_process_restarts_a_running_hold() {
    let mut world = World::new(1, &[30]);
    world.set(&[1], Failed).at(29).sleep().at(60).set(&[1], Alive);
    world.at(100).set(&[1], Failed);
    // A paused virtual machine shows only in a late timer.
    world.host.now = Time::from_ms(5_000_000);
    world.update();
    world.at(5010).set(&[1], Alive).expect(&[]);
}

#[test]
fn losing_or_changing_our_network_is_one_event_about_ourselves() {
    for peers in [&[1][..], &[1, 2, 3]] {
        for elsewhere in [None, Some("198.51.100.9")] {
            let mut world = World::new(peers.len() as u8, &[30]);
            world.at(7).network(elsewhere).at(10).set(peers, Failed);
            world.at(1000).network(Some(HOME)).set(peers, Alive);
            world.expect(&["40: network-lost/30", "1000: online/30"]);
        }
    }
}

#[test]
fn the_first_link_to_time_out_is_not_blamed_even_with_a_short_hold() {
    let mut world = World::new(2, &[1]);
    world.network(None).at(3).set(&[1], Failed).at(6).set(&[2], Failed);
    world.at(50).network(Some(HOME)).set(&[1], Alive).at(80).set(&[2], Alive);
    world.expect(&["7: network-lost/1", "50: online/1"]);
}

#[test]
fn a_peer_that_stays_away_after_our_network_is_back_is_reported() {
    let mut world = World::new(1, &[30]);
    world.network(None).set(&[1], Failed).at(102).network(Some(HOME));
    world.expect(&["30: network-lost/30", "105: online/30", "165: 1 failed/30"]);
}

#[test]
fn a_dead_uplink_shows_in_all_peers_vanishing_together() {
    let mut world = World::new(3, &[30]);
    world.at(10).set(&[1, 2], Unreachable).at(12).set(&[3], Failed);
    world.at(900).set(&[1], Alive).at(940).set(&[2], Alive);
    world.expect(&["42: peers-lost/30", "900: online/30", "960: 3 failed/30"]);
}

#[test]
fn peers_that_die_one_by_one_or_say_goodbye_or_leave_a_witness_are_all_reported() {
    let mut world = World::new(2, &[30]);
    world.set(&[1], Failed).at(20).set(&[2], Failed);
    world.expect(&["30: 1 failed/30", "50: 2 failed/30"]);
    World::new(2, &[30]).set(&[1, 2], Left).expect(&["30: 1 left/30", "30: 2 left/30"]);
    World::new(3, &[30]).set(&[1, 2], Failed).expect(&["30: 1 failed/30", "30: 2 failed/30"]);
}

#[test]
fn a_new_address_that_works_does_not_hide_a_later_death() {
    let mut world = World::new(1, &[30]);
    world.network(Some("2001:db8::1")).set(&[1], Failed).at(5).set(&[1], Alive);
    world.at(90).network(Some("2001:db8::2")).at(100).set(&[1], Failed);
    world.expect(&["130: 1 failed/30"]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn downs_and_ups_alternate_whatever_happens(
        steps in prop::collection::vec((0..90_u64, 0..7_u8, 1..4_u8), 0..60),
    ) {
        let mut world = World::new(3, &[5, 40]);
        let mut second = 0;
        for (pause, action, node) in steps {
            second += pause;
            world.at(second);
            match action {
                0 => world.set(&[node], Failed),
                1 => world.set(&[node], Left),
                2 => world.set(&[1, 2, 3], Unreachable),
                3 => world.sleep(),
                4 => world.network((node > 1).then_some(HOME)),
                _ => world.set(&[node], Alive),
            };
        }
        world.network(Some(HOME)).set(&[1, 2, 3], Alive);
        let mut open = BTreeSet::new();
        for report in &world.reports {
            let (what, hold) = report.split_once(": ").unwrap().1.split_once('/').unwrap();
            let (who, what) = what.split_once(' ').unwrap_or(("us", what));
            let paired = if matches!(what, "up" | "online") {
                open.remove(&(who, hold))
            } else {
                open.insert((who, hold))
            };
            prop_assert!(paired, "{report} in {:?}", world.reports);
        }
        prop_assert!(open.is_empty(), "{:?}", world.reports);
    }
}

#[test]
fn a_member_that_stays_absent_after_a_start_is_down_once_another_is_reached() {
    let mut world = World::new(0, &[2]);
    world.set(&[1, 2, 3], Failed).at(500).set(&[1], Alive).at(530).set(&[2], Alive);
    world.at(900).set(&[3], Alive).expect(&["560: 3 failed/2", "900: 3 up/2"]);
}

#[test]
fn the_only_other_member_is_down_after_a_start_unless_this_device_has_no_network() {
    for (address, reports) in [(Some(HOME), &["60: 1 failed/2"][..]), (None, &[])] {
        let mut world = World::new(0, &[2]);
        world.network(address).set(&[1], Failed).update();
        world.expect(reports);
    }
}
