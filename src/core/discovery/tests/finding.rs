//! How soon and at what cost two devices find each other, also in a bad DHT.

use std::time::Duration;

use kith_mesh::peers::DiscoveryState;

use super::swarm::Conduct::{self, Forging, Losing, Lying, Silent, Stale};
use super::world::{Router, START_MS, World, seeds};
use crate::record::DAY_MS;

const HOME: usize = 0;
const LAPTOP: usize = 1;
const USUAL: &[(Conduct, u64)] = &[(Silent, 20)];
const HOSTILE: &[(Conduct, u64)] =
    &[(Silent, 20), (Losing, 10), (Stale, 10), (Forging, 10), (Lying, 5)];

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

#[track_caller]
fn connects(w: &mut World, limit_s: u64, seed: u64) {
    assert!(w.run(seconds(limit_s)).is_some(), "KITH_SIM_SEED={seed}: not within {limit_s} s");
}

/// The home has been waiting for up to an hour when the laptop starts.
fn laptop_returns(w: &mut World) {
    w.start(HOME);
    let wait = w.rng.between(seconds(10), seconds(3_600));
    w.pass(wait);
    w.start(LAPTOP);
}

#[test]
fn a_laptop_soon_reaches_a_home_with_an_open_port_whatever_its_own_router() {
    for seed in seeds(3) {
        let mut w = World::new(seed, USUAL);
        (w.devices[HOME].router, w.devices[LAPTOP].router) = (Router::Open, Router::ChangesPorts);
        laptop_returns(&mut w);
        connects(&mut w, 10, seed);
    }
}

#[test]
fn two_devices_behind_nat_dial_together_although_their_clocks_differ() {
    for seed in seeds(3) {
        let mut w = World::new(seed, USUAL);
        w.devices[seed as usize % 2].start_ms += 60_000;
        laptop_returns(&mut w);
        connects(&mut w, 75, seed);
    }
}

#[test]
fn they_meet_over_ipv6_if_one_has_nothing_else() {
    let mut w = World::new(1, USUAL);
    (w.devices[HOME].versions, w.devices[LAPTOP].versions) = ([true, true], [false, true]);
    laptop_returns(&mut w);
    connects(&mut w, 75, 1);
}

/// Syncthing went on giving out old addresses (syncthing/syncthing#358, #3124).
#[test]
fn a_new_address_is_published_also_if_the_device_is_not_told_of_it() {
    for seed in seeds(2) {
        let mut w = World::new(seed, USUAL);
        (0..2).for_each(|device| w.start(device));
        connects(&mut w, 20, seed);
        w.readdress(HOME);
        connects(&mut w, 20, seed);
        w.stop(LAPTOP);
        w.pass(seconds(700));
        (0..2).for_each(|device| w.readdress(device));
        w.pass(seconds(100));
        w.start(LAPTOP);
        connects(&mut w, 75, seed);
    }
}

#[test]
fn midnight_between_two_clocks_costs_only_their_difference() {
    let mut w = World::new(1, USUAL);
    let midnight_ms = START_MS.next_multiple_of(DAY_MS);
    (w.devices[HOME].start_ms, w.devices[LAPTOP].start_ms) =
        (midnight_ms - 30_000, midnight_ms + 30_000);
    (0..2).for_each(|device| w.start(device));
    connects(&mut w, 30 + 45, 1);
}

#[test]
fn a_clock_that_has_gone_back_does_not_hide_the_new_record() {
    let mut w = World::new(1, USUAL);
    (0..2).for_each(|device| w.start(device));
    connects(&mut w, 20, 1);
    w.stop(LAPTOP);
    w.pass(seconds(60));
    w.devices[LAPTOP].start_ms -= 3_600_000;
    w.readdress(LAPTOP);
    w.start(LAPTOP);
    connects(&mut w, 45, 1);
}

/// Syncthing gave up after an outage, and OpenDHT did not enter again (syncthing/syncthing#240,
/// savoirfairelinux/opendht#134).
#[test]
fn a_blocked_dht_is_reported_costs_little_and_is_entered_when_it_answers() {
    let mut w = World::new(1, USUAL);
    w.start(LAPTOP);
    w.pass(seconds(100));
    w.devices.iter_mut().for_each(|device| (device.is_blocked, device.bytes) = (true, 0));
    w.start(HOME);
    w.pass(seconds(3_600));
    for device in &mut w.devices {
        assert!(
            device.state == DiscoveryState::Blocked && device.bytes < 100_000,
            "{}",
            device.bytes
        );
        device.is_blocked = false;
    }
    connects(&mut w, 180, 1);
}

#[test]
fn a_slow_line_costs_only_time() {
    let mut w = World::new(1, USUAL);
    w.round_trip = Duration::from_millis(1_500);
    (0..2).for_each(|device| w.start(device));
    connects(&mut w, 60, 1);
}

#[test]
fn symmetric_nat_is_recognized_and_nothing_is_punched() {
    let mut w = World::new(1, USUAL);
    w.devices[HOME].router = Router::ChangesPorts;
    (0..2).for_each(|device| w.start(device));
    w.pass(seconds(60));
    for device in &w.devices {
        let (location, _) = device.located.as_ref().unwrap();
        assert_eq!(
            (location.addrs.len(), &location.punching.as_ref().unwrap().addrs[..]),
            (1, &[][..])
        );
    }
}

/// qBittorrent's users saw constant traffic without any work (qbittorrent/qBittorrent#12222).
#[test]
fn waiting_for_a_device_that_is_off_costs_little_and_less_in_low_power_mode() {
    let cost = |versions, low_power| {
        let mut w = World::new(1, USUAL);
        w.devices[HOME].versions = versions;
        w.devices[HOME].policy.low_power = low_power;
        w.start(HOME);
        w.pass(seconds(3_600));
        (w.devices[HOME].bytes, w.devices[HOME].wakes)
    };
    let [usual, both, saving] =
        [cost([true, false], false), cost([true, true], false), cost([true, false], true)];
    println!(
        "bytes and wake-ups in the first hour: {usual:?}; with IPv6 {both:?}; low power {saving:?}"
    );
    assert!(both.0 < 1_000_000 && both.1 < 3_600 && 3 * saving.0 < 2 * usual.0);
}

#[test]
fn two_devices_in_low_power_mode_still_dial_together() {
    for seed in seeds(3) {
        let mut w = World::new(seed, USUAL);
        w.devices.iter_mut().for_each(|device| device.policy.low_power = true);
        laptop_returns(&mut w);
        connects(&mut w, 630, seed);
    }
}

#[test]
fn the_record_of_a_device_that_is_off_stops_causing_dials() {
    let mut w = World::new(1, USUAL);
    w.start(LAPTOP);
    w.pass(seconds(20));
    w.stop(LAPTOP);
    w.start(HOME);
    w.pass(seconds(40 * 60));
    assert!(w.devices[HOME].located.take().is_some());
    w.pass(seconds(3_600));
    assert_eq!(w.devices[HOME].located, None);
}

/// The devices stop, move and start at random, and must find each other each time.
fn storm(seed: u64) {
    let mut w = World::new(seed, HOSTILE);
    w.loss_percent = 5;
    w.devices[LAPTOP].start_ms += w.rng.below(60_000);
    (0..2).for_each(|device| w.start(device));
    for _ in 0..4 {
        connects(&mut w, 15 * 60, seed);
        let (off, moved) = (w.rng.index(2), w.rng.index(3));
        w.stop(off);
        let wait = w.rng.between(seconds(1), seconds(1_500));
        w.pass(wait);
        (0..moved).for_each(|device| w.readdress(device));
        w.start(off);
    }
}

#[test]
fn lost_stale_and_forged_records_cost_only_time() {
    seeds(1).for_each(storm);
}

#[test]
#[ignore = "full: many seeds"]
fn lost_stale_and_forged_records_cost_only_time_with_many_seeds() {
    seeds(40).for_each(storm);
}
