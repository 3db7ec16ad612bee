//! The routes of hooks.

use serde_json::json;

use super::*;
use crate::folders::FolderRow;
use crate::folders::status::{Hold, HoldReason, Stop};
use crate::mesh::access::FolderRole;

#[actix::test]
async fn a_test_accepts_no_command() {
    let body = json!({"event": "node-down", "command": "true"});
    assert_eq!(post(&Fake::default(), "/api/v1/hooks/test", body).await.0, 400);
}

#[test]
fn hooks_and_notices_agree_on_the_problems_of_a_folder() {
    let mut shown = samples::folder();
    shown.unsaved = Some("the disk is full".into());
    shown.row = FolderRow {
        role: FolderRole::Excluded,
        stopped: Some(Stop::RootMissing),
        holds: vec![Hold { path: String::new(), reason: HoldReason::Unmounted }],
        troubles: vec![("a".into(), "permission denied".into())],
        limit_reached: true,
        paused: true,
        alerts: Vec::new(),
        ..shown.row
    };
    shown.row.history.fills_disk = true;
    let problems = crate::actors::folder_problems(&shown.row, shown.unsaved.clone());
    let reasons: Vec<Value> = problems.iter().map(|problem| json!(problem.reason)).collect();
    let folder = crate::api::folders::described(shown, &view(), &[]);
    assert_eq!(reasons, folder.problems().map(|notice| json!(notice.kind)).collect::<Vec<_>>());
}
