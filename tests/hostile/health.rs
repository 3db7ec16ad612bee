//! Malformed, copied and exaggerated health reports.

use std::sync::Arc;

use kith_core::wire::bounded::List;
use kith_health::{HealthReport, Kind, ReportKey, ReportKeys, Reported, Version};
use kith_mesh::NodeId;
use kith_mesh::gossip::Gossip;
use kith_mesh::record::Record;
use kith_store::identity::Identity;

use crate::common::{node, wait_until};
use crate::hostile::client::{Liar, VER};
use crate::hostile::linked::links;
use crate::hostile::queries::tagged_card;

/// The health that must be shown, and the tags of the card.
type Case = (&'static str, fn(NodeId) -> String);

fn report(author: NodeId, kinds: &[Kind]) -> String {
    let problem =
        |kind: &Kind| Reported { kind: *kind, folder: None, since_s: u32::MAX, count: u32::MAX };
    let problems = kinds.iter().map(problem).collect();
    let keys = ReportKeys {
        device: Identity::generate().unwrap().replica_key(),
        network: ReportKey::of_network(b""),
        folders: Default::default(),
    };
    let report = HealthReport { version: Version([0, 4, 9]), problems, ..HealthReport::default() };
    report.write(&author, &keys).to_string()
}

#[test]
#[ignore = "full: slow"]
fn a_malformed_report_is_never_ok_and_no_report_says_anything_about_another_device() {
    let cases: [Case; 10] = [
        ("ok", |id| report(id, &[])),
        ("unknown", |_| "health= p= health".into()),
        ("unknown", |_| format!("health=\x1b[2J<b>$(id) p={}", "A".repeat(900))),
        ("unknown", |id| report(id, &[])[..30].into()),
        ("unknown", |_| report(NodeId([1; 32]), &[])),
        ("unknown", |id| report(id, &[]) + &" p=x".repeat(200)),
        ("degraded", |id| report(id, &[Kind::Hook]).split(' ').next().unwrap().into()),
        ("unknown", |id| report(id, &[]) + " k= k=! k=" + &"A".repeat(800)),
        ("degraded", |id| report(id, &[Kind::Removed, Kind::OnlyHere])),
        ("degraded", |id| report(id, &Kind::ALL.repeat(20))),
    ];
    let mut target = node("target").start();
    for (health, tags) in cases {
        let identity = Identity::generate().unwrap();
        let id = identity.id();
        let links = Record::sign(links(id, VER, &[target.id.parse().unwrap()]), &identity);
        let records =
            [tagged_card(&identity, &tags(id)), links].map(|one| Arc::clone(one.signed()));
        let _liar =
            Liar::start(target.addr, identity, vec![Gossip::Records(List::first_of(records))]);
        wait_until("the node", || target.sees(&id.to_string()) == "alive");
        let shown = target.poll(&format!("health/{id}"));
        assert_eq!(shown["devices"][0]["health"], health, "{}: {shown}", tags(id));
        assert!(shown["problems"].as_array().unwrap().len() <= 14, "{shown}");
        assert!(!target.tell(&["status"]).contains(['\x1b', '<', '$']));
        wait_until("its own health", || {
            target.poll("health/target")["devices"][0]["health"] == "ok"
        });
    }
    target.assert_well();
}
