//! Tests of the routes of synced folders.

use kith_folders::status::{Action, HeldDirectory, HoldReason, MassChange, Presence, StopReason};
use kith_mesh::access::FolderRole;
use serde_json::json;

use super::*;
use crate::folders::NoticeKind;

type Change = fn(&mut ShownFolder);

fn last_asked(fake: &Fake) -> String {
    fake.asked.lock().unwrap().last().cloned().unwrap_or_default()
}

fn fake_with(change: impl FnOnce(&mut ShownFolder)) -> Fake {
    let fake = Fake::default();
    fake.change_folder(change);
    fake
}

fn hold(shown: &mut ShownFolder) {
    shown.row.holds.push(HeldDirectory { path: "photos".into(), reason: HoldReason::Unmounted });
    shown.row.local.count = 7;
}

fn fill_disk(shown: &mut ShownFolder) {
    shown.row.troubles.push(("a/new".into(), "no space".into()));
    shown.row.failing = 500;
    shown.row.unfitting = 500;
}

fn damage(shown: &mut ShownFolder) {
    shown.row.holds.push(HeldDirectory { path: "a.jpg".into(), reason: HoldReason::Damaged });
}

fn alert(shown: &mut ShownFolder) {
    shown.row.alerts.push(MassChange {
        before_ms: 1_700_000_000_120,
        until_ms: 1_700_000_001_000,
        deleted: 40,
        rewritten: 1,
        by: "bob".into(),
        dismissed: false,
    });
}

async fn wait(fake: &Fake, mut body: Value) -> (u16, Value) {
    body["timeout_ms"] = body.get("timeout_ms").cloned().unwrap_or(1.into());
    let (status, answer) = post(fake, "/api/v1/folders/wait", body).await;
    (status.as_u16(), answer)
}

#[actix::test]
async fn the_state_keeps_its_released_meaning() {
    let cases: [(Change, &str); 9] = [
        (|_| {}, "up_to_date"),
        (|shown| shown.row.members[0].backlog = Some(5), "up_to_date"),
        (|shown| shown.row.with.clear(), "alone"),
        (|shown| shown.row.scanning = true, "scanning"),
        (|shown| (shown.row.scanned, shown.row.wanted) = (false, 1), "scanning"),
        (|shown| (shown.row.scanning, shown.row.wanted) = (true, 1), "syncing"),
        (|shown| shown.row.stopped = Some(StopReason::Rules("denied".into())), "missing"),
        (|shown| shown.row.paused = true, "paused"),
        (hold, "held"),
    ];
    for (change, state) in cases {
        let (_, body) = get(&fake_with(change), "/api/v1/folders").await;
        assert_eq!(body["folders"][0]["state"], state);
    }
}

#[actix::test]
async fn problems_degrade_the_status_but_not_the_readiness() {
    let cases: [(Change, &str); 9] = [
        (damage, "not published: a.jpg"),
        (|shown| shown.row.repaired.push("a.jpg".into()), "check the disk; to clear this notice"),
        (
            |shown| shown.row.stopped = Some(StopReason::RootMissing),
            "kith folder move /srv/notes DIR",
        ),
        (hold, "7 local changes held, because the file system at photos is not mounted"),
        (alert, "kith folder restore /srv/notes --at 2023-11-14T22:13:20.120Z"),
        (|shown| shown.row.history.fills_disk = true, ".kith/trash"),
        (|shown| shown.row.limit_reached = true, "limit"),
        (|shown| shown.unsaved = Some("the disk is full".into()), "index cannot be saved"),
        (|shown| shown.row.troubles.push(("a".into(), "denied".into())), "a: denied"),
    ];
    for (change, expected) in cases {
        let fake = fake_with(change);
        let (_, status) = get(&fake, "/api/v1/status").await;
        assert_eq!(status["health"], "degraded");
        let problem = status["problems"][0].as_str().unwrap();
        assert!(problem.starts_with("folder notes: ") && problem.contains(expected), "{problem}");
        assert_eq!(get(&fake, "/readyz").await.0, 200);
    }
}

#[actix::test]
async fn a_pause_an_offline_member_and_a_dismissed_alert_are_not_problems() {
    let fake = fake_with(|shown| {
        alert(shown);
        shown.row.alerts[0].dismissed = true;
        shown.row.paused = true;
        shown.row.members[0].id = crate::samples::id(4);
        shown.row.members[0].presence = Presence::Offline;
        shown.row.members[0].backlog = Some(2);
    });
    assert_eq!(get(&fake, "/api/v1/status").await.1["health"], "ok");
    let (_, body) = get(&fake, "/api/v1/folders").await;
    assert_eq!(body["folders"][0]["notices"][1]["text"], "dave (offline) lacks up to 2 changes");
}

#[actix::test]
async fn each_control_route_sends_its_action() {
    let notes = json!({"folder": "notes"});
    let path = json!({"path": "/srv/notes/a"});
    let unchanged = crate::folders::SwitchChanges::default();
    let set = format!("notes Set {{ switches: {unchanged:?}, history_max_bytes: Some(9) }}");
    for (route, body, expected) in [
        ("pause", &notes, "notes Pause"),
        ("resume", &notes, "notes Resume"),
        ("confirm", &notes, "notes Confirm"),
        ("dismiss", &notes, "notes Dismiss"),
        ("revert", &notes, "notes Revert"),
        ("purge", &notes, "notes Purge { dry_run: false }"),
        ("rescan", &json!({"folder": "notes", "verify": true}), "notes Rescan { verify: true }"),
        ("move", &json!({"folder": "notes", "to": "/mnt/n"}), "notes Move(\"/mnt/n\")"),
        ("exclude", &path, "a Exclude"),
        ("include", &path, "a Include"),
        ("set", &json!({"folder": "notes", "history_max_bytes": 9}), &set),
    ] {
        let fake = Fake::default();
        let route = format!("/api/v1/folders/{route}");
        assert_eq!(post(&fake, &route, body.clone()).await.0, 200);
        assert_eq!(last_asked(&fake), format!("control {expected}"));
        *fake.refuse.lock().unwrap() = true;
        assert_eq!(post(&fake, &route, body.clone()).await.0, 409);
    }
}

#[actix::test]
async fn an_unknown_option_is_refused() {
    let body = json!({"folder": "notes", "gitignore": true, "git_ignore": true});
    assert_eq!(post(&Fake::default(), "/api/v1/folders/set", body).await.0, 400);
}

#[actix::test]
async fn a_confirmation_is_refused_if_it_would_do_more_than_its_preview_has_said() {
    let (fake, route) = (Fake::default(), "/api/v1/folders/confirm");
    let preview = json!({"folder": "notes", "dry_run": true});
    assert_eq!(post(&fake, route, preview.clone()).await.1["consequences"], Value::Null);
    let missing = kith_folders::status::StopReason::RootMissing;
    fake.change_folder(|folder| folder.row.stopped = Some(missing));
    assert_eq!(post(&fake, route, json!({"folder": "notes", "shown": []})).await.0, 409);
    let shown = post(&fake, route, preview).await.1["consequences"].take();
    assert!(fake.asked.lock().unwrap().iter().all(|asked| !asked.contains("Confirm")));
    assert_eq!(post(&fake, route, json!({"folder": "notes", "shown": shown})).await.0, 200);
    assert_eq!(last_asked(&fake), "control notes Confirm");
}

#[actix::test]
async fn an_operation_of_several_steps_goes_on_without_its_client() {
    let fake = Fake::default();
    let app = init_service(app(context_of(&fake, services(&fake), &Drain::default()))).await;
    let ask = request(Method::POST, "/api/v1/folders/revert").set_json(json!({"folder": "notes"}));
    // This drops the request when it first has to wait, as the server does with a lost connection.
    assert!(futures_util::FutureExt::now_or_never(app.call(ask.to_request())).is_none());
    let has_ended = async {
        while !fake.asked.lock().unwrap().iter().any(|asked| asked.ends_with("Revert")) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(30), has_ended).await.unwrap();
}

#[actix::test]
async fn the_daemon_reads_a_typed_time() {
    let (fake, route) = (Fake::default(), "/api/v1/folders/restore");
    let at = |time| json!({"path": "/srv/notes", "at_ms": time});
    assert_eq!(post(&fake, route, at("2026-12-24T14:30:00Z")).await.0, 200);
    assert!(fake.asked.lock().unwrap().iter().any(|asked| asked.contains("1798122600000")));
    assert_eq!(post(&fake, route, at("last week")).await.0, 400);
}

#[actix::test]
async fn released_requests_keep_their_defaults_and_answers() {
    let fake = Fake::default();
    post(&fake, "/api/v1/folders", json!({"path": "/srv/notes"})).await;
    assert_eq!(last_asked(&fake), "add folder /srv/notes false create=true");
    let (_, body) = post(&fake, "/api/v1/folders/restore", json!({"path": "/srv/notes/a"})).await;
    assert_eq!(last_asked(&fake), "restore /srv/notes/a Previous None false");
    assert_eq!(body["replaced_ms"], 1_800_000_000_000u64);
}

#[actix::test]
async fn invalid_requests_reach_no_folder() {
    let file_ticket = samples::file(10).to_string();
    for (route, body, expected) in [
        ("/restore", json!({"path": "/a", "version": 1, "at_ms": 1}), "conflict"),
        ("/restore", json!({"path": "/a", "at_ms": u64::MAX}), "future"),
        ("/restore", json!({"path": "/a", "to": "out"}), "not absolute"),
        ("/move", json!({"folder": "notes", "to": "out"}), "not absolute"),
        ("/exclude", json!({"path": "notes"}), "not absolute"),
        ("/wait", json!({"timeout_ms": u64::MAX}), "a week"),
        ("", json!({"path": "/a", "ticket": file_ticket}), "a file ticket"),
        ("", json!({"path": "/a", "ticket": "kithjoin1abc"}), "an invitation"),
    ] {
        let fake = Fake::default();
        let (status, answer) = post(&fake, &format!("/api/v1/folders{route}"), body).await;
        assert_eq!(status, 400, "{answer}");
        assert!(answer["error"]["why"].as_str().unwrap().contains(expected), "{answer}");
        assert_eq!(last_asked(&fake), "");
    }
    let ticket = samples::folder_ticket().to_string();
    let (_, answer) = post(&Fake::default(), "/api/v1/get", json!({"ticket": ticket})).await;
    assert!(answer["error"]["why"].as_str().unwrap().contains("folder ticket"), "{answer}");
}

#[actix::test]
async fn a_wait_scans_first_and_ends_when_the_member_confirms() {
    let fake = fake_with(|shown| shown.row.members[0].backlog = Some(1));
    let confirm = async {
        while !fake.asked.lock().unwrap().iter().any(|what| what.contains("Rescan")) {
            tokio::task::yield_now().await;
        }
        fake.change_folder(|shown| shown.row.members[0].backlog = Some(0));
    };
    let ask = json!({"folder": "notes", "members": ["bob"], "timeout_ms": 60_000});
    let ((status, answer), ()) = tokio::join!(wait(&fake, ask), confirm);
    assert_eq!((status, &answer["synced"]), (200, &json!(true)));
    assert_eq!(answer["folders"][0]["warnings"][0], "not synced: a\tb: its name cannot be shared");
}

#[actix::test]
async fn a_wait_does_not_succeed_while_anything_is_unconfirmed() {
    let cases: [(Change, &str); 5] = [
        (|shown| shown.row.scanning = true, "local changes are still being scanned"),
        (|shown| shown.row.wanted = 2, "this device lacks 2 changes"),
        (|shown| shown.row.members[0].backlog = Some(1), "bob lacks 1 change"),
        (|shown| shown.row.members[0].backlog = None, "bob has not reported its backlog yet"),
        (
            |shown| {
                (shown.row.receive_only, shown.row.members[0].presence) = (true, Presence::Offline)
            },
            "no member that can change the folder is connected",
        ),
    ];
    for (change, expected) in cases {
        let (status, answer) = wait(&fake_with(change), json!({})).await;
        assert_eq!((status, &answer["synced"]), (200, &json!(false)));
        assert_eq!(answer["folders"][0]["pending"][0], expected);
    }
}

#[actix::test]
async fn a_wait_lasts_until_damage_is_repaired() {
    let (status, answer) = wait(&fake_with(damage), json!({})).await;
    assert_eq!((status, &answer["synced"]), (200, &json!(false)));
    assert!(answer["folders"][0]["pending"][0].as_str().unwrap().contains("a.jpg"), "{answer}");
}

#[actix::test]
async fn a_wait_that_needs_the_user_fails_with_the_reason() {
    let cases: [(Change, &str); 4] = [
        (|shown| shown.row.paused = true, "paused"),
        (|shown| shown.row.stopped = Some(StopReason::RootMissing), "missing"),
        (hold, "held"),
        (|shown| shown.row.members.clear(), "no other member"),
    ];
    for (change, expected) in cases {
        let (status, answer) = wait(&fake_with(change), json!({})).await;
        assert_eq!(status, 409);
        assert!(answer["error"]["why"].as_str().unwrap().contains(expected), "{answer}");
    }
    let fake = Fake::default();
    let (status, answer) = wait(&fake, json!({"members": ["mallory"]})).await;
    assert_eq!((status, &answer["error"]["why"]), (409, &json!("mallory is not a member")));
    assert_eq!(wait(&fake, json!({"members": ["nobody"]})).await.0, 404);
    assert_eq!(wait(&fake, json!({"folder": "music"})).await.0, 404);
}

#[actix::test]
async fn a_receive_only_copy_waits_for_its_downloads_and_warns_about_local_changes() {
    let fake = fake_with(|shown| {
        shown.row.receive_only = true;
        shown.row.local.count = 2;
        shown.row.members[0].backlog = Some(2);
    });
    let (_, answer) = wait(&fake, json!({"timeout_ms": 60_000})).await;
    assert_eq!(answer["synced"], true);
    assert!(answer["folders"][0]["warnings"][0].as_str().unwrap().contains("2 local changes"));
}

#[test]
fn only_requests_that_wait_for_folders_have_no_timeout() {
    for (method, path, long) in [
        (Method::POST, "/api/v1/folders/restore", true),
        (Method::GET, "/api/v1/folders/versions", true),
        (Method::GET, "/api/v1/folders", false),
        (Method::POST, "/api/v1/share", false),
    ] {
        assert_eq!(super::super::routes::limits_of(&method, path).is_patient, long, "{path}");
    }
}

#[actix::test]
async fn a_restricted_node_says_so_and_an_excluded_one_cannot_wait() {
    let fake = fake_with(|shown| shown.row.role = FolderRole::Read);
    let (_, body) = get(&fake, "/api/v1/folders").await;
    assert_eq!(body["folders"][0]["restriction"], "read_only");
    assert_eq!(body["folders"][0]["notices"][0]["kind"], "read_only");
    let fake = fake_with(|shown| shown.row.role = FolderRole::Excluded);
    let (status, answer) = wait(&fake, json!({})).await;
    assert_eq!(status, 409);
    assert!(answer.to_string().contains("no longer shared"), "{answer}");
}

#[actix::test]
async fn an_exclusion_names_only_members_that_certainly_have_the_files() {
    let cases: [(Change, usize); 10] = [
        (|_| {}, 1),
        (|shown| shown.row.failing = 500, 0),
        (fill_disk, 1),
        (|shown| shown.row.members[0].backlog = Some(1), 0),
        (|shown| shown.row.members[0].backlog = None, 0),
        (|shown| shown.row.members[0].lacks_files = true, 0),
        (|shown| shown.row.members[0].differing = 1, 0),
        (|shown| shown.row.troubles.push(("a".into(), "it is open".into())), 0),
        (|shown| shown.withheld.push("a/private".into()), 0),
        (hold, 0),
    ];
    for (change, copies) in cases {
        let fake = fake_with(|shown| {
            shown.skipped.clear();
            change(shown);
        });
        let (_, body) =
            post(&fake, "/api/v1/folders/exclude", json!({"path": "/srv/notes/a"})).await;
        assert_eq!(body["copies"].as_array().unwrap().len(), copies, "{body}");
    }
}

#[actix::test]
async fn a_revert_discards_no_edit_that_was_not_shown() {
    let fake = fake_with(|shown| {
        hold(shown);
        shown.row.local.paths =
            vec![("thesis".into(), Action::Modified), ("a".into(), Action::Deleted)];
    });
    let route = "/api/v1/folders/revert";
    let (_, status) = get(&fake, "/api/v1/status").await;
    assert!(status["problems"][0].as_str().unwrap().contains("edits to thesis"), "{status}");
    let (_, plan) = post(&fake, route, json!({"folder": "notes", "dry_run": true})).await;
    assert_eq!((&plan["count"], &plan["changes"][0]["path"]), (&json!(7), &json!("thesis")));
    let (status, refusal) = post(&fake, route, json!({"folder": "notes", "shown": []})).await;
    assert_eq!(status, 409);
    assert!(refusal["error"]["why"].as_str().unwrap().ends_with("thesis"), "{refusal}");
    assert!(!fake.asked.lock().unwrap().iter().any(|what| what.contains("Revert")));
    let shown = json!({"folder": "notes", "shown": [plan["changes"][0]]});
    assert_eq!(post(&fake, route, shown).await.1["changes"], plan["changes"]);
    assert_eq!(last_asked(&fake), "control notes Revert");
}

#[actix::test]
async fn a_revert_discards_no_new_edit_beyond_the_listed_ones() {
    let fake = fake_with(|shown| {
        hold(shown);
        shown.row.local.paths = vec![("thesis".into(), Action::Modified)];
    });
    let route = "/api/v1/folders/revert";
    let (_, plan) = post(&fake, route, json!({"folder": "notes", "dry_run": true})).await;
    let ask = |count| json!({"folder": "notes", "shown": plan["changes"], "shown_count": count});
    let (_, refusal) = post(&fake, route, ask(5)).await;
    assert!(refusal["error"]["why"].as_str().unwrap().ends_with("2 files"), "{refusal}");
    assert_eq!(post(&fake, route, ask(7)).await.0, 200);
}

#[actix::test]
async fn a_stale_or_impossible_resolution_changes_nothing() {
    for (body, expected) in [
        (json!({"path": "/srv/notes/a", "keep": "copy", "if_unchanged": "0"}), "has changed"),
        (json!({"path": "/srv/notes/a", "keep": "merged"}), "no version that both sides"),
    ] {
        let fake = Fake::default();
        let (status, answer) = post(&fake, "/api/v1/folders/resolve", body).await;
        assert_eq!(status, 409);
        assert!(answer["error"]["why"].as_str().unwrap().contains(expected), "{answer}");
        assert!(!last_asked(&fake).starts_with("resolve"));
    }
}

#[actix::test]
async fn the_log_of_all_folders_does_not_rely_on_paths_that_a_move_changes() {
    let fake = Fake::default();
    let (_, body) = get(&fake, "/api/v1/folders/log?limit=8").await;
    assert_eq!(body["changes"][0]["folder"], "notes");
    assert_eq!(last_asked(&fake), "log by id 8");
}

#[test]
fn a_member_that_needs_the_upgrade_is_named() {
    let mut shown = samples::folder();
    shown.row.members[0].presence = kith_folders::status::Presence::Offline;
    let mut view = samples::view();
    view.nodes[1].state = kith_mesh::view::NodeState::Failed;
    let names_it = |view: &kith_mesh::view::View| {
        let notices = crate::folders::described(shown.clone(), view).notices;
        notices
            .iter()
            .any(|notice| notice.text.contains("bob is out of reach until it is upgraded"))
    };
    assert!(!names_it(&view));
    let tags = kith_base::wire::bounded::Text::first_of("v=0.6.0");
    std::sync::Arc::make_mut(&mut view.nodes[1].card).tags = tags;
    assert!(names_it(&view));
}

#[test]
fn the_first_notices_are_the_problems_and_have_advice() {
    let mut problems = Vec::new();
    let folder = samples::described_folder(|shown| {
        fill_disk(shown);
        shown.row.stalled = true;
        shown.row.unreadable = Some((2, ("b".into(), "denied".into())));
        shown.row.uncopyable.push("db".into());
        shown.row.busy.push("db".into());
        problems = shown.problems();
    });
    let kinds = Vec::from_iter(folder.notices.iter().map(|notice| notice.kind));
    assert_eq!(
        kinds,
        [NoticeKind::Stalled, NoticeKind::Failing, NoticeKind::Unreadable, NoticeKind::Uncopyable]
    );
    for (notice, problem) in folder.notices.iter().zip(&problems) {
        assert!(notice.text == problem.to_string() && notice.advice.is_some(), "{notice:?}");
    }
    assert_eq!(folder.notices[1].text, "500 changes cannot be applied here: a/new: no space");
    assert_eq!(kith_health::FolderCase::of(&problems[1]).reason, Some("failing"));
}

#[test]
fn a_missing_folder_advises_mounting_first_and_calls_no_online_device_offline() {
    let folder = samples::described_folder(|shown| {
        shown.row.stopped = Some(StopReason::RootMissing);
        shown.row.members[0].presence = Presence::Offline;
        shown.row.members[0].backlog = None;
    });
    let [notice] = &folder.notices[..] else { panic!("{:?}", folder.notices) };
    assert!(notice.remedy().starts_with("mount its disk; syncing resumes by itself; to use"));
    assert_eq!(
        Vec::from_iter(notice.fixes.iter().map(|fix| fix.destructive)),
        [false, false, true]
    );
    assert_eq!(folder.presence_of(&folder.members[0]), Presence::Online);
}

#[actix::test]
async fn bytes_of_a_member_that_fail_their_hash_are_never_served() {
    let (status, body) =
        get(&Fake::default(), "/api/v1/folders/content?path=/srv/notes/todo.txt").await;
    assert_eq!(status, 409);
    assert!(body["error"]["why"].to_string().contains("bob has no sound copy"), "{body}");
}
