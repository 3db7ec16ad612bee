//! A month in which nothing is wrong, and then one fault after the other.

use std::fs;
use std::time::Duration;

use crate::common::clock::{DAY, MINUTE};
use crate::common::text;
use crate::household::device::FOLDER;
use crate::household::house::{Ending, House};
use crate::household::life::Life;
use crate::household::model::Who;
use crate::household::network::{Network, Site};
use crate::household::replica::{PRIVATE, write_note};

const LAPTOP: Who = 0;
const NAS: Who = 1;
const PC: Who = 2;

/// After how many days which device is used where, and how it goes off. Only the NAS stays on.
const MONTH: [(u32, Who, Site, Ending); 6] = [
    (1, LAPTOP, Site::Home, Ending::PowerCut),
    (4, PC, Site::Office, Ending::Shutdown),
    (2, LAPTOP, Site::Cafe, Ending::Crash),
    (15, LAPTOP, Site::Office, Ending::Shutdown),
    (3, PC, Site::Home, Ending::PowerCut),
    (6, LAPTOP, Site::Home, Ending::Shutdown),
];

/// The problems that a device has told of.
fn told(house: &House, who: Who) -> Vec<String> {
    let log = house.devices[who].log();
    log.lines().filter(|line| line.contains(" problem: ")).map(Into::into).collect()
}

/// Waits until the laptop lists exactly these problems, and has told of `in_all` so far.
fn expect(house: &mut House, problems: &[&str], in_all: usize) {
    house.wait_for(10 * MINUTE, |house, who| {
        let status = house.devices[who].get("status");
        let listed = status["problem_list"].as_array().into_iter().flatten();
        let listed = listed.filter(|one| one["severity"] != "note" && one["kind"] != "overloaded");
        let name =
            |one: &serde_json::Value| text(&one["device"]["label"]) + " " + &text(&one["kind"]);
        let listed = Vec::from_iter(listed.map(name));
        let told = told(house, who);
        let is_wrong = who == LAPTOP && (listed != problems || told.len() != in_all);
        Vec::from_iter(is_wrong.then(|| format!("lists {listed:?}, not {problems:?}: {told:#?}")))
    });
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_healthy_month_raises_no_problem_and_every_fault_is_reported() {
    let Some(network) = Network::new() else { return };
    let dir = tempfile::tempdir().expect("a directory");
    let house = &mut House::new(network, dir.path(), env!("CARGO_BIN_EXE_kith").into(), None);
    Life::move_in(house);
    house.switch_off(LAPTOP, Ending::Shutdown);
    house.switch_off(PC, Ending::Shutdown);
    for (days, who, site, ending) in MONTH {
        house.skip(days * DAY);
        house.switch_on(who, site, 20);
        write_note(house, who);
        house.settle();
        (0..60).for_each(|_| house.skip(Duration::from_secs(1)));
        house.switch_off(who, ending);
    }
    assert_eq!([LAPTOP, NAS, PC].map(|who| told(house, who)).concat(), [""; 0]);

    house.switch_on(LAPTOP, Site::Cafe, 20);
    house.settle();
    let home = house.devices[NAS].home();
    for (count, folder, problem) in
        [(1, FOLDER, "nas folder-missing"), (2, PRIVATE, "nas replica-storage")]
    {
        fs::rename(home.join(folder), home.join("away")).unwrap();
        expect(house, &[problem], count);
        fs::rename(home.join("away"), home.join(folder)).unwrap();
        expect(house, &[], count);
    }

    house.relocate(LAPTOP, Site::Home, 20);
    house.switch_on(PC, Site::Home, 21);
    house.settle();
    house.switch_off(NAS, Ending::PowerCut);
    house.settle();
    house.skip(20 * DAY);
    expect(house, &["nas no-backup"], 3);
    house.switch_on(NAS, Site::Home, 22);
    expect(house, &[], 3);
}
