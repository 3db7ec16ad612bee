//! Tests of the routes of encrypted replicas.

use kith_folders::replica::code::RecoveryCode;
use kith_folders::replica::protocol::Denial;
use kith_folders::replica::status::{Incident, ReplicaTrouble};
use serde_json::json;

use super::*;

/// A node whose folder has a replica, and that stores another in this directory or is offered it.
pub fn fake(directory: Option<&str>) -> Fake {
    let fake = Fake::default();
    fake.change_folder(samples::add_replica);
    fake.hosted.lock().unwrap().push(samples::hosted_replica(directory));
    fake
}

fn was_asked(fake: &Fake, start: &str) -> bool {
    fake.asked.lock().unwrap().iter().any(|what| what.starts_with(start))
}

#[actix::test]
async fn each_action_reaches_only_the_replicas_and_a_refusal_is_in_the_result() {
    for (action, command) in [
        ("verify", "Verify { all: false }"),
        ("verify_all", "Verify { all: true }"),
        ("rekey", "Rekey"),
        ("give_up", "GiveUp"),
        ("keep_removed", "Vouch { accept: true }"),
        ("discard_removed", "Vouch { accept: false }"),
    ] {
        let fake = fake(None);
        let ask = |on: Option<&str>| {
            post(
                &fake,
                "/api/v1/folders/replicas",
                json!({"folder": "notes", "action": action, "on": on}),
            )
        };
        assert_eq!(ask(Some("bob")).await.0, 409);
        let results = ask(None).await.1["replicas"].take();
        assert_eq!(results.as_array().unwrap().len(), 1);
        assert_eq!(results[0]["verified"]["repaired"] == 1, action.starts_with("verify"));
        assert!(was_asked(&fake, &format!("replica {command}")));
        *fake.refuse.lock().unwrap() = true;
        assert_eq!(ask(Some("carol")).await.1["replicas"][0]["error"], "not today");
    }
}

#[actix::test]
async fn sharing_encrypted_returns_a_code_and_offers_no_key() {
    let fake = Fake::default();
    let ask = json!({"folder": "notes", "with": ["carol"], "encrypted": true});
    let (_, answer) = post(&fake, "/api/v1/folders/share", ask).await;
    assert!(answer["nodes"][0]["recovery_code"].as_str().unwrap().parse::<RecoveryCode>().is_ok());
    assert!(was_asked(&fake, "Replica") && !was_asked(&fake, "Set"));
}

#[actix::test]
async fn an_invalid_request_changes_no_replica() {
    let id = "05".repeat(16);
    for (directory, route, body, expected) in [
        (
            None,
            "share",
            json!({"folder": "notes", "with": ["bob", "carol"], "encrypted": true}),
            400,
        ),
        (None, "accept", json!({"offer": "taxes", "path": "/a", "merge": true}), 400),
        (None, "accept", json!({"offer": "photos", "path": "/a", "keep_s": 9}), 400),
        (None, "hosted/set", json!({"id": id}), 404),
        (Some("/a"), "hosted/set", json!({"id": id, "keep_s": 0}), 400),
        (Some("/a"), "hosted/set", json!({"id": id, "max_bytes": 200}), 400),
        (Some("/a"), "hosted/leave", json!({"id": "05"}), 404),
    ] {
        let fake = fake(directory);
        let (status, answer) = post(&fake, &format!("/api/v1/folders/{route}"), body).await;
        assert_eq!(status, expected, "{answer}");
        assert!(!["host ", "accept", "Replica"].iter().any(|start| was_asked(&fake, start)));
    }
}

#[actix::test]
async fn each_trouble_has_a_remedy_and_only_an_open_offer_is_healthy() {
    for (trouble, remedy, health) in [
        (ReplicaTrouble::Failing(Denial::NotAccepted.into()), "folder accept notes", "ok"),
        (ReplicaTrouble::Failing(Denial::Full.into()), "--max", "degraded"),
        (ReplicaTrouble::Incident(Incident::Damaged), "folder dismiss", "degraded"),
        (ReplicaTrouble::Unvouched(1, vec!["a".into()]), "--removed discard", "degraded"),
    ] {
        let fake = fake(None);
        fake.change_folder(|shown| {
            shown.row.members[1].replica.as_mut().unwrap().troubles.push(trouble)
        });
        let notice = get(&fake, "/api/v1/folders").await.1["folders"][0]["notices"][0].take();
        assert!(notice["fixes"].to_string().contains(remedy), "{notice}");
        assert_eq!(get(&fake, "/api/v1/status").await.1["health"], health);
    }
}

/// Turns the replica of [`fake`] into an attached disk.
pub fn move_to_a_disk(shown: &mut kith_actors::messages::ShownFolder) {
    let replica = shown.row.members.iter_mut().find_map(|member| member.replica.as_mut());
    replica.unwrap().disk = Some(kith_folders::replica::disk::Disk {
        path: "/media/usb/kith".into(),
        name: "/media/usb/kith".into(),
        keys: kith_folders::replica::keys::public_keys(&shown.ticket.key, [4; 32]),
        made_by: samples::id(1),
        attachment: Some(1),
        is_beside: false,
        hint: None,
        is_busy: false,
    });
}
