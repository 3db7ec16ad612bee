//! Compares what the commands say about the copies of a folder with the disks.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use serde_json::Value;

use crate::common::clock::{DAY, MINUTE};
use crate::common::{noise, wait_until};
use crate::household::device::FOLDER;
use crate::household::house::{Ending, House};
use crate::household::judge::{Complaints, rows};
use crate::household::life::Life;
use crate::household::model::Who;
use crate::household::network::{Network, Site};
use crate::household::replica::PRIVATE;

const LAPTOP: Who = 0;
const NAS: Who = 1;
const PC: Who = 2;
const PHOTOS: usize = 12;

fn folder_in(answer: &Value, name: &str) -> Value {
    let mut all = rows(answer, "folders").iter();
    all.find(|folder| folder["name"] == name).cloned().unwrap_or_default()
}

fn status(house: &House, who: Who, folder: &str) -> Value {
    let printed = house.devices[who].tell(&["folders", "--json"]);
    folder_in(&serde_json::from_str(&printed).expect("JSON"), folder)
}

/// Devices that are together agree with the disks of each other. If all are, nothing is in doubt.
pub fn check(house: &House, who: Who) -> Complaints {
    let folder = folder_in(&house.devices[who].get("folders"), FOLDER);
    if folder.is_null() {
        return Vec::new();
    }
    let mut group = house.model.group(who);
    let is_reunion = group.len() == house.model.living().len();
    group.remove(&who);
    let files = house.devices[who].files(FOLDER);
    let is_equal = |other: &Who| house.devices[*other].files(FOLDER) == files;
    let complete = rows(&folder, "members").iter().filter(|one| one["copy"]["state"] == "complete");
    let mut complete = complete.filter_map(|member| house.find(&member["id"]));
    let is_up_to_date = folder["state"] == "up_to_date";
    let faults = [
        ("state", is_up_to_date && !group.iter().all(is_equal) || is_reunion && !is_up_to_date),
        ("copy", complete.any(|other| group.contains(&other) && !is_equal(&other))),
        ("copies", is_reunion && folder["safety"]["copies"] != group.len() + 1),
        ("only here", group.iter().any(is_equal) && folder["safety"]["only_here"] != 0),
    ];
    let wrong = faults.into_iter().filter(|(_, is_wrong)| *is_wrong);
    wrong.map(|(claim, _)| format!("is wrong about its {claim}: {folder}")).collect()
}

/// What a device has of a folder. The NAS has one of them as a replica.
fn disk(house: &House, who: Who, folder: &str) -> BTreeMap<String, String> {
    match (who, folder) {
        (NAS, PRIVATE) => house.devices[NAS].recover(PRIVATE).expect("it is sound"),
        _ => house.devices[who].files(folder),
    }
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_after_a_lid_closes_on_a_slow_line_no_command_claims_more_than_the_disks_have() {
    let Some(network) = Network::new() else { return };
    let dir = tempfile::tempdir().expect("a directory");
    let checks = Some("claims,replica".into());
    let house = &mut House::new(network, dir.path(), env!("CARGO_BIN_EXE_kith").into(), checks);
    Life::move_in(house);
    house.devices[LAPTOP].tell(&["folder", "wait"]);
    house.relocate(LAPTOP, Site::Cafe, 20);
    house.settle();

    let laptop = &house.devices[LAPTOP];
    laptop.machine.run("tc qdisc add dev eth0 root tbf rate 8mbit burst 32k latency 100ms");
    for (n, folder) in (0..2 * PHOTOS).zip([FOLDER, PRIVATE].repeat(PHOTOS)) {
        let photo = BASE64.encode(&noise(n as u64 + 1, 600_000));
        laptop.change(folder, &format!("photo{n}"), Some(&photo), house.clock.now());
    }
    wait_until("the first photo", || !disk(house, PC, FOLDER).is_empty());
    let wants = || folder_in(&house.devices[PC].get("folders"), PRIVATE)["wanted"] != 0;
    wait_until("the other folder to begin", wants);
    house.switch_off(LAPTOP, Ending::PowerCut);
    house.switch_off(PC, Ending::Crash);
    house.skip(DAY);
    house.switch_on(PC, Site::Office, 21);
    house.settle();
    for (who, folder, other) in [(PC, FOLDER, "nas"), (NAS, FOLDER, "pc"), (PC, PRIVATE, "nas")] {
        assert!(disk(house, who, folder).len() < PHOTOS, "the line was too fast");
        let waited =
            house.devices[who].ask(&["folder", "wait", folder, "--for", other, "--timeout", "1"]);
        assert!(waited.code == Some(4) && waited.stdout.is_empty(), "{waited:?}");
        let said = status(house, who, folder);
        assert!(
            said["state"] != "up_to_date" && said["received"]["state"] == "incomplete",
            "{said}"
        );
        assert!(said["safety"]["copies"].as_u64() <= Some(1), "{said}");
        let yesterday_ms = (house.clock.now() - DAY).as_millis() as u64;
        assert!(said["safety"]["backup_ms"].as_u64() <= Some(yesterday_ms), "{said}");
    }

    house.switch_on(LAPTOP, Site::Home, 20);
    house.settle();
    for folder in [FOLDER, PRIVATE] {
        house.devices[LAPTOP].tell(&["folder", "wait", folder]);
        assert_eq!([NAS, PC].map(|who| disk(house, who, folder).len()), [PHOTOS; 2]);
        house.wait_for(10 * MINUTE, |house, who| {
            let safety = &status(house, who, folder)["safety"];
            let is_safe = safety.is_null() || safety["copies"] == 3 && safety["only_here"] == 0;
            Vec::from_iter((!is_safe).then(|| format!("still says {safety}")))
        });
    }

    let laptop = &house.devices[LAPTOP];
    laptop.tell(&["folder", "exclude", &format!("{FOLDER}/photo0"), "--free"]);
    laptop.tell(&["folder", "wait", FOLDER]);
    let one = laptop.ask(&["remove", "pc"]);
    let both = laptop.ask(&["remove", "pc", "nas"]);
    assert!(!one.stderr.contains("last copy"), "{one:?}");
    assert!(both.stderr.contains("may have the last copy of files in shared"), "{both:?}");
}
