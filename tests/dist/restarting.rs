//! `POST restart`: the daemon comes back in the same process, or keeps running.

use std::fs;
use std::net::TcpListener;

use serde_json::{Value, json};

use crate::common::{Node, control, node, text, wait_until};

/// The status and body of the answer; `None` while the daemon does not answer.
fn request(node: &Node, method: &str, path: &str, body: &Value) -> Option<(u16, Value)> {
    let (line, body) = (format!("{method} /api/v1/{path}"), Some(body).filter(|b| !b.is_null()));
    let mut answer = control::request(&node.state, &line, body).ok()?;
    Some((answer.status().as_u16(), answer.body_mut().read_json().ok()?))
}

pub fn restart(node: &Node) -> (u16, Value) {
    request(node, "POST", "restart", &Value::Null).expect("it answers")
}

fn set(node: &Node, key: &str, value: &str) {
    let (status, body) = request(node, "POST", "settings", &json!({"key": key, "value": value}))
        .expect("it answers");
    assert_eq!(status, 200, "{body}");
}

fn pending(node: &Node) -> Option<Value> {
    request(node, "GET", "restart", &Value::Null).map(|(_, body)| body["settings"].clone())
}

#[test]
#[ignore = "full: slow"]
fn a_restart_applies_pending_settings_in_the_foreground_and_in_the_background() {
    for setup in [node("alice"), node("alice").arg("serve").arg("--detach")] {
        let mut alice = setup.spawn();
        wait_until("the start", || pending(&alice) == Some(json!([])));
        for dir in ["~/first", "~/second"] {
            set(&alice, "pieces.dir", dir);
            assert_eq!(
                pending(&alice),
                Some(json!([{"key": "pieces.dir", "title": "Download directory"}]))
            );
            assert_eq!(restart(&alice).0, 200);
            wait_until("the restart", || pending(&alice) == Some(json!([])));
            assert!(alice.is_running());
        }
        alice.signal("TERM");
        assert!(alice.end().success(), "a stop is final");
    }
}

#[test]
fn a_daemon_that_could_not_start_again_keeps_running() {
    let alice = node("alice").start();
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port");
    let addr = taken.local_addr().expect("it is bound").to_string();
    set(&alice, "control.listen", &addr);
    let (status, body) = restart(&alice);
    assert_eq!(status, 409);
    assert!(text(&body["error"]["why"]).contains(&format!("cannot listen on {addr}")), "{body}");

    fs::write(alice.state.join("settings.toml"), "not toml").expect("it is writable");
    assert_eq!(restart(&alice).0, 409);
    assert_eq!(request(&alice, "GET", "status", &Value::Null).expect("it answers").0, 200);
}
