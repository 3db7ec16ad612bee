//! The format of reports, and its limits.

use kith_mesh::access::{Access, FolderRole, Roster};
use proptest::prelude::*;

use super::*;
use crate::observation::REPORTED_MAX;
use crate::report::PROBLEMS_MAX;

fn report(problems: usize) -> HealthReport {
    let one = Reported { kind: Kind::DiskFull, folder: Some(FOLDER.id()), since_s: 9, count: 2 };
    let problems = vec![one; problems];
    HealthReport {
        version: Version([0, 5, 0]),
        free_bytes: Some(3 << 20),
        problems,
        ..HealthReport::default()
    }
}

#[test]
fn a_report_and_the_saved_ledger_keep_their_formats() {
    let words = "health=s2SzmphSt58UctKpww3LPv4jw7fBlUZq p=8v1h2GpJm5Qt-Ejwf29kY4tuUkJHwGAzHg";
    assert_eq!(&*report(1).write(&NAS, &keys()), words);
    assert_eq!(
        HealthReport::read(&NAS, &[0; 32], &format!("folders {words} +a=b"), &keys()),
        Some(report(1))
    );

    let memo = serde_json::json!({
        "since_ms": 5, "lasted_ms": 0, "reported": true, "raised": true, "told": true,
        "shown": true, "mute": {"Until": 9},
    });
    let key = serde_json::json!({"kind": 20, "device": NAS, "folder": null});
    let file = serde_json::json!({"usual_port": 8100, "problems": [[key, memo]]});
    let ledger = Ledger::new(serde_json::from_value(file.clone()).unwrap());
    assert_eq!(serde_json::json!(ledger.saved()), file);
}

#[test]
fn only_the_network_reads_a_report_and_only_members_read_about_a_folder() {
    let words = report(1).write(&NAS, &keys());
    let stranger = ReportKeys { network: ReportKey::of_network(b""), ..keys() };
    assert_eq!(HealthReport::read(&NAS, &[0; 32], &words, &stranger), None);
    assert_eq!(
        HealthReport::read(&LAPTOP, &[0; 32], &words, &keys()),
        None,
        "it was copied from another card"
    );

    let mut world = World::new();
    world.nas.folder.problems = vec![MISSING];
    world.laptop.keys.folders.clear();
    world.run(10);
    assert_eq!(world.shown(), ["(other-folder)"]);
    assert_eq!(world.nas_verdict(), Verdict::Unknown);
    world.laptop.keys.folders.insert(FOLDER.id(), ReportKey::of_folder(&FOLDER.reader()));
    assert_eq!(world.shown(), ["folder-missing"]);
}

#[test]
fn a_former_member_cannot_read_about_a_folder_although_it_has_the_keys() {
    let devices = Vec::from_iter((1..=40).map(|number| {
        (NodeId([number; 32]), ReportKeys { device: SecretKey::from_seed(&[number; 32]), ..keys() })
    }));
    let mut view = View { me: NAS, ..View::nothing() };
    let mut roster = Roster::default();
    for (id, keys) in &devices {
        let mut node = node(*id, NodeState::Alive, Text::default());
        Arc::make_mut(&mut node.card).key = keys.device.public();
        view.nodes.push(node);
        roster.members.insert(*id, String::new());
    }
    let [former, member] = [&devices[1], &devices[39]];
    let read = |roster: &Roster| {
        let access = Access { roster: Some(Arc::new(roster.clone())), ..Access::default() };
        let audience = ReportAudience::of(FOLDER.id(), &[former.0, member.0], &access, &view);
        let audiences = audience.map(|one| (FOLDER.id(), one)).into_iter().collect();
        let words = HealthReport { audiences, ..report(2) }.write(&NAS, &keys());
        [former, member].map(|(_, own)| {
            let read = HealthReport::read(&NAS, &keys().device.public(), &words, own).unwrap();
            (read.problems.len(), read.sealed, read.omitted)
        })
    };
    assert_eq!(read(&roster), [(2, 0, 0); 2]);
    roster.folders.insert((FOLDER.id().0, former.0), FolderRole::Excluded);
    assert_eq!(read(&roster), [(0, 2, 0), (2, 0, 0)]);
    roster.folders.clear();
    roster.members.remove(&former.0);
    roster.removed.insert(former.0);
    assert_eq!(read(&roster), [(0, 2, 0), (2, 0, 0)]);
}

#[test]
fn problems_that_do_not_fit_or_are_from_a_later_version_are_still_problems() {
    let words = report(1000).write(&NAS, &keys());
    assert!(words.len() < 512);
    assert_eq!(
        HealthReport::read(&NAS, &[0; 32], &words, &keys()).unwrap().problems.len(),
        PROBLEMS_MAX
    );
    let mut world = World::new();
    let head = keys().network.seal("health=", &NAS, vec![9, 0, 0, 2, 0, 0, 0, 0, 42]);
    let later = keys().network.seal("p=", &NAS, vec![250; 20]);
    world.nas.tags = Text::first_of(&format!("{head} {later}"));
    assert_eq!(world.shown(), ["other", "more"]);
    assert!(world.list()[0].since_ms <= world.now_ms);
}

#[test]
fn the_list_of_a_large_network_is_bounded() {
    let mut world = World::new();
    for number in 0..400u16 {
        let mut id = NodeId([9; 32]);
        id.0[1..3].copy_from_slice(&number.to_be_bytes());
        world.others.push(node(id, NodeState::Alive, report(1).write(&id, &keys())));
    }
    assert_eq!(world.shown()[REPORTED_MAX..], ["more"]);
}

#[test]
fn free_space_is_sent_again_only_after_a_minute_and_a_notable_change() {
    let mut publisher = Publisher::default();
    let sent = [(0, 1000), (10, 500), (60, 950), (120, 800)].map(|(second, mib): (u64, u64)| {
        let report = HealthReport { free_bytes: Some(mib << 20), ..report(0) };
        publisher.is_due(second * 1000, &[]) && publisher.offer(second * 1000, &report)
    });
    assert_eq!(sent, [true, false, false, true]);
}

proptest! {
    #[test]
    fn a_damaged_report_of_problems_is_never_clean(
        at in 0..120usize, cut in 0..120usize, noise in "(p=|health=| |\\PC){0,8}",
    ) {
        let mut words = report(3).write(&NAS, &keys()).to_string();
        words.replace_range(at..(at + cut).min(words.len()), &noise);
        prop_assert!(HealthReport::read(&NAS, &[0; 32], &words, &keys()).is_none_or(|read| !read.is_clean()));
    }

    #[test]
    fn any_bytes_from_a_member_give_a_bounded_list(
        words in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..12), 1..20),
    ) {
        let prefixes = ["health="].into_iter().chain(std::iter::repeat("p="));
        let sealed = prefixes.zip(words).map(|(prefix, bytes)| keys().network.seal(prefix, &NAS, bytes));
        let mut world = World::new();
        world.nas.tags = Text::first_of(&Vec::from_iter(sealed).join(" "));
        world.run(6);
        prop_assert!(world.list().len() <= PROBLEMS_MAX + 2);
        prop_assert!(world.list().iter().all(|listed| listed.finding.key.device == NAS));
    }
}
