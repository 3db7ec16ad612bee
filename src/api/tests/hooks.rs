//! The routes of hooks.

use std::future::poll_fn;
use std::time::Duration;

use actix_web::body::MessageBody;
use kith_actors::hooks::Event;
use kith_folders::FolderRow;
use kith_folders::status::{HeldDirectory, HoldReason, StopReason};
use kith_mesh::access::FolderRole;
use serde_json::json;

use super::*;
use crate::base::state::sessions::PAGE_HEADER;

#[actix::test]
async fn a_test_accepts_no_command() {
    let body = json!({"event": "node-down", "command": "true"});
    assert_eq!(post(&Fake::default(), "/api/v1/hooks/test", body).await.0, 400);
}

#[actix::test]
async fn a_browser_session_can_list_hooks_but_not_run_them() {
    let app = init_service(app(context(services(&Fake::default()), &Drain::default()))).await;
    let (_, link) = call(&app, request(Method::POST, "/api/v1/session/link").to_request()).await;
    let link: Value = serde_json::from_str(&link).unwrap();
    let key = link["url"].as_str().unwrap().split_once('#').unwrap().1;
    let browser = TestRequest::post().insert_header(("host", "127.0.0.1:7777"));
    let sign_in = browser.uri("/api/v1/session").set_json(json!({"key": key}));
    let response = try_call_service(&app, sign_in.to_request()).await.unwrap();
    let cookie = response.response().cookies().next().unwrap().into_owned();
    let session: Value = serde_json::from_slice(&read_body(response).await).unwrap();
    for (method, path, status) in [
        (Method::GET, "hooks", 200),
        (Method::POST, "hooks/test", 403),
        (Method::POST, "query", 403),
    ] {
        let asks = TestRequest::with_uri(&format!("/api/v1/{path}"))
            .method(method)
            .insert_header(("host", "127.0.0.1:7777"))
            .insert_header((PAGE_HEADER, session["page_key"].as_str().unwrap()))
            .cookie(cookie.clone())
            .set_json(json!({"name": "load"}));
        assert_eq!(call(&app, asks.to_request()).await.0, status, "{path}");
    }
}

#[actix::test]
async fn a_slow_client_learns_how_many_events_it_missed_and_gets_no_earlier_ones() {
    let services = services(&Fake::default());
    let hooks = services.hooks.clone();
    let drain = Drain::default();
    let app = init_service(app(context(services, &drain))).await;
    hooks.emit(Event::online(Duration::ZERO));
    let asks = request(Method::GET, "/api/v1/hooks/events").to_request();
    let mut body = std::pin::pin!(try_call_service(&app, asks).await.unwrap().into_body());
    (1..=1030).for_each(|seconds| hooks.emit(Event::online(Duration::from_secs(seconds))));
    for (start, end) in [("missed", "\"count\":6}"), ("online", "\"down_seconds\":7}")] {
        let chunk = poll_fn(|cx| body.as_mut().poll_next(cx)).await.unwrap().unwrap();
        let text = String::from_utf8(chunk.to_vec()).unwrap();
        assert!(text.starts_with(&format!("event: {start}\n")), "{text}");
        assert!(text.ends_with(&format!("{end}\n\n")), "{text}");
    }
}

#[test]
fn hooks_and_notices_agree_on_the_problems_of_a_folder() {
    let mut shown = samples::folder();
    shown.unsaved = Some("the disk is full".into());
    shown.row = FolderRow {
        role: FolderRole::Excluded,
        stopped: Some(StopReason::RootMissing),
        holds: vec![HeldDirectory { path: String::new(), reason: HoldReason::Unmounted }],
        troubles: vec![("a".into(), "permission denied".into())],
        limit_reached: true,
        paused: true,
        alerts: Vec::new(),
        ..shown.row
    };
    shown.row.history.fills_disk = true;
    let problems = shown.row.problems(shown.unsaved.clone());
    let reasons: Vec<Value> =
        problems.iter().map(|problem| json!(kith_health::FolderCase::of(problem).reason)).collect();
    let folder = crate::folders::described(shown, &view());
    assert_eq!(reasons, folder.problems().map(|notice| json!(notice.kind)).collect::<Vec<_>>());
}
