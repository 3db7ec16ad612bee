//! The web UI of a headless machine: through the mesh, across restarts, and behind an ssh tunnel.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use aws_lc_rs::hmac;
use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use crate::common::{Node, node, text, wait_until};

/// What a browser keeps for one origin.
#[derive(Clone)]
struct Tab {
    host: String,
    /// The port that connections go to.
    port: u16,
    cookie: String,
    page_key: String,
    seed: String,
}

struct Response {
    status: u16,
    head: String,
    body: BufReader<TcpStream>,
}

impl Response {
    fn text(mut self) -> String {
        let mut text = String::new();
        self.body.read_to_string(&mut text).unwrap();
        text
    }

    fn json(self) -> Value {
        serde_json::from_str(&self.text()).unwrap()
    }

    /// Waits for the end of an event stream.
    fn assert_ends(mut self) {
        let statuses = (&mut self.body).lines().map_while(|line| match line {
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => panic!("it is stalled"),
            line => line.ok(),
        });
        assert!(statuses.filter(|line| line == "event: status").nth(15).is_none(), "it goes on");
    }
}

impl Tab {
    /// A tab without a session, and the key of the link.
    fn at(link: &str) -> (Tab, String) {
        let link = link.trim().strip_prefix("http://").expect(link);
        let (host, key) = link.split_once("/#").expect(link);
        let port = host.rsplit_once(':').unwrap().1.parse().unwrap();
        let [cookie, page_key, seed] = ["a=b", "a", "a"].map(String::from);
        (Tab { host: host.into(), port, cookie, page_key, seed }, key.into())
    }

    fn open(link: &str) -> Tab {
        let (tab, key) = Tab::at(link);
        tab.sign_in(&key)
    }

    fn sign_in(self, key: &str) -> Tab {
        let response = self.post("session", &json!({"key": key}));
        assert_eq!(response.status, 200, "{}", response.head);
        let cookie = response.head.lines().find_map(|line| line.strip_prefix("set-cookie: "));
        let cookie = cookie.unwrap().split(';').next().unwrap().to_owned();
        let session = response.json();
        Tab { cookie, page_key: text(&session["page_key"]), seed: text(&session["seed"]), ..self }
    }

    /// This tab with the page key for the current run, which the web UI derives after a refusal.
    fn resumed(&self) -> Tab {
        let head = self.get("status").head;
        let Some(run) = head.lines().find_map(|line| line.strip_prefix("x-kith-run: ")) else {
            return self.clone();
        };
        let seed = hmac::Key::new(hmac::HMAC_SHA256, self.seed.as_bytes());
        Tab {
            page_key: HEXLOWER.encode(hmac::sign(&seed, run.as_bytes()).as_ref()),
            ..self.clone()
        }
    }

    fn send(&self, request: &str, headers: &str, body: &str) -> Response {
        let Tab { host, port, cookie, page_key, .. } = self;
        let mut socket = TcpStream::connect(("127.0.0.1", *port)).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let request = format!(
            "{request} HTTP/1.1\r\nhost: {host}\r\ncookie: {cookie}\r\nx-kith-page: {page_key}\r\n{headers}\
             connection: close\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        socket.write_all(request.as_bytes()).unwrap();
        let mut body = BufReader::new(socket);
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            assert!(body.read_line(&mut head).unwrap() > 0, "{head}");
        }
        Response { status: head[9..12].parse().unwrap(), head, body }
    }

    fn get(&self, path: &str) -> Response {
        self.send(&format!("GET /api/v1/{path}"), "", "")
    }

    fn post(&self, path: &str, body: &Value) -> Response {
        let origin = format!("origin: http://{}\r\n", self.host);
        self.send(&format!("POST /api/v1/{path}"), &origin, &body.to_string())
    }

    fn status(&self) -> u16 {
        self.get("status").status
    }

    fn events(&self) -> Response {
        let mut events = self.get("events");
        assert!((&mut events.body).lines().any(|line| line.unwrap() == "event: whole"));
        events
    }

    /// This tab with the secrets of another one.
    fn with_session_of(&self, other: &Tab) -> Tab {
        let name = self.cookie.split_once('=').unwrap().0;
        let value = other.cookie.split_once('=').unwrap().1;
        let cookie = format!("{name}={value}");
        Tab { cookie, host: self.host.clone(), port: self.port, ..other.clone() }.resumed()
    }
}

fn joining(label: &str, nas: &Node) -> Node {
    let member = node(label).joins(nas.addr).start();
    wait_until("a link", || member.linked(&nas.id) && nas.linked(&member.id));
    wait_until("the labels", || member.sees(&nas.id) == "alive" && nas.sees(&member.id) == "alive");
    member
}

fn granted(nas: &Node, member: &Node) -> Tab {
    nas.tell(&["open", "--grant", &member.label]);
    Tab::open(&member.tell(&["open", "nas"]))
}

#[track_caller]
fn assert_refused(node: &Node, args: &[&str], reason: &str) {
    let done = node.ask(args);
    assert!(done.code == Some(1) && done.stdout.is_empty(), "{done:?}");
    assert!(done.stderr.contains(reason), "{done:?}");
}

fn grants(node: &Node) -> Value {
    serde_json::from_str::<Value>(&node.tell(&["open", "--grants", "--json"])).unwrap()["grants"]
        .take()
}

fn control_port(node: &Node) -> u16 {
    let addr = std::fs::read_to_string(node.state.join("control.addr")).unwrap();
    addr.rsplit_once(':').unwrap().1.parse().unwrap()
}

#[test]
#[ignore = "full: slow"]
fn only_a_granted_member_with_its_own_session_gets_in() {
    let nas = node("nas").start();
    let laptop = joining("laptop", &nas);
    let desk = joining("desk", &nas);
    nas.tell(&["offer", &control_port(&nas).to_string()]);
    assert_refused(&laptop, &["open", "nas"], "open --grant laptop");

    let tab = granted(&nas, &laptop);
    assert_eq!(grants(&nas), json!([{"id": laptop.id, "name": "laptop"}]));
    assert!(tab.host.starts_with("nas-") && tab.host.contains(".localhost:"), "{}", tab.host);
    assert_eq!(tab.get("status").json()["id"], nas.id);
    assert!(tab.send("GET /", "", "").text().contains("<html"));
    assert_refused(&desk, &["open", "nas"], "open --grant desk");
    assert_refused(&nas, &["open", "laptop"], "open --grant nas");

    // Sessions are valid in one place each.
    let others =
        [granted(&nas, &desk), Tab::open(&nas.tell(&["open"])), Tab::open(&laptop.tell(&["open"]))];
    for other in &others {
        assert_eq!(other.status(), 200);
        assert_eq!(other.with_session_of(&tab).status(), 401, "{}", other.host);
        assert_eq!(tab.with_session_of(other).status(), 401, "{}", other.host);
    }

    // The address alone opens nothing, even with a token.
    let stranger = Tab { cookie: "a=b".into(), ..tab.clone() };
    for holder in [&nas, &laptop] {
        let token = std::fs::read_to_string(holder.state.join("control.token")).unwrap();
        let headers = format!("authorization: Bearer {token}\r\nx-kith-sign-in: 1\r\n");
        for request in ["GET /api/v1/status", "GET /readyz", "POST /api/v1/session/link"] {
            assert_eq!(stranger.send(request, &headers, "").status, 401, "{request}");
        }
    }
    assert_eq!(Tab { host: "nas.localhost".into(), ..tab.clone() }.status(), 421);

    // The pages of two nodes cannot send requests to each other.
    let local = &others[2];
    for (page, target) in [(&tab, local), (local, &tab)] {
        let origin = format!("origin: http://{}\r\n", page.host);
        assert_eq!(target.send("GET /api/v1/status", &origin, "").status, 403);
    }
    for path in ["session/link", "remote-ui/link", "remote-ui/grant"] {
        assert_eq!(tab.post(path, &json!({"who": "desk"})).status, 403, "{path}");
    }
}

#[test]
#[ignore = "full: slow"]
fn revoking_or_banning_ends_connections_and_sessions_for_good() {
    let nas = node("nas").start();
    let laptop = joining("laptop", &nas);
    let first = granted(&nas, &laptop);
    let (unused, key) = Tab::at(&laptop.tell(&["open", "nas"]));
    let events = first.events();
    nas.tell(&["open", "--revoke", "laptop"]);
    assert_eq!(first.status(), 401);
    events.assert_ends();
    assert_refused(&nas, &["open", "--revoke", "laptop"], "has no grant");

    let second = granted(&nas, &laptop);
    assert_eq!((first.status(), second.status()), (401, 200));
    assert_eq!(unused.post("session", &json!({"key": key})).status, 401);
    let events = second.events();
    nas.tell(&["ban", "laptop"]);
    events.assert_ends();
    assert_eq!(grants(&nas), json!([]));
    assert_refused(&nas, &["open", "--grant", &laptop.id], "banned");
    nas.tell(&["unban", &laptop.id]);
    assert_eq!(grants(&nas), json!([]));
}

#[test]
#[ignore = "full: slow"]
fn a_removed_member_loses_access_and_a_replacement_inherits_none() {
    let nas = node("nas").set("network.secret=hush").start();
    nas.tell(&["members", "enable"]);
    let join = |label: &str, terms: &[&str]| {
        let invitation = nas.tell(&[&["invite"], terms].concat());
        let member = node(label).joins_by(invitation.trim()).start();
        wait_until("a link", || member.linked(&nas.id) && member.sees(&nas.id) == "alive");
        member
    };
    let laptop = join("laptop", &[]);
    let tab = granted(&nas, &laptop);
    let events = tab.events();
    nas.tell(&["remove", "laptop", "--yes"]);
    events.assert_ends();
    assert_ne!(tab.status(), 200);

    let desk = join("desk", &[]);
    assert_eq!(granted(&nas, &desk).status(), 200);
    let replacement = join("new", &["--replace", "desk"]);
    assert_refused(&replacement, &["open", "nas"], "has not granted access");
    assert_eq!(grants(&nas), json!([]));
}

#[test]
#[ignore = "full: slow"]
fn a_remote_sign_in_survives_a_restart_of_either_node_but_nothing_that_its_tab_sends_does() {
    let nas = node("nas").start();
    let laptop = joining("laptop", &nas);
    let tab = granted(&nas, &laptop);
    let dir = nas.home.path().join("papers");
    std::fs::create_dir(&dir).unwrap();
    nas.tell(&["folder", "add", dir.to_str().unwrap()]);
    let saved = tab.post("save", &json!({"path": dir, "archive": true})).json();
    let download = format!("GET {}", text(&saved["url"]));
    assert_eq!(tab.send(&download, "", "").status, 200);
    let (unused, key) = Tab::at(&laptop.tell(&["open", "nas"]));
    let laptop = node("laptop").at(laptop.kill()).joins(nas.addr).start();
    wait_until("the session", || tab.resumed().status() == 200);
    assert_eq!(tab.status(), 401);
    assert_eq!(tab.send(&download, "", "").status, 404);
    assert_eq!(unused.post("session", &json!({"key": key})).status, 401);
    let nas = node("nas").at(nas.kill()).joins(laptop.addr).start();
    wait_until("the session", || tab.resumed().status() == 200);
    nas.tell(&["open", "--revoke", "laptop"]);
    let nas = node("nas").at(nas.kill()).joins(laptop.addr).start();
    wait_until("the refusal", || tab.resumed().status() == 401);
    assert_eq!(grants(&nas), json!([]));
}

#[test]
#[ignore = "full: slow"]
fn a_local_sign_in_keeps_its_port_and_a_sign_out_lasts() {
    let nas = node("nas").start();
    let [kept, left] = [(); 2].map(|()| Tab::open(&nas.tell(&["open"])));
    assert_eq!(left.send("DELETE /api/v1/session", "", "").status, 204);
    let file = nas.state.join("control.addr");
    let written = || std::fs::metadata(&file).unwrap().modified().unwrap();
    let before = written();
    let (unused, key) = Tab::at(&nas.tell(&["open"]));
    let nas = node("nas").at(nas.kill()).start();
    assert_eq!(kept.status(), 401, "the tab has sent this while the daemon was stopped");
    assert_eq!(unused.post("session", &json!({"key": key})).status, 401);
    assert_eq!((kept.resumed().status(), left.resumed().status()), (200, 401));
    wait_until("scripts see a new control.addr", || written() > before);

    // Whoever took the port may have received the secrets of an open tab.
    let home = nas.kill();
    let _taken = TcpListener::bind(("127.0.0.1", kept.port)).unwrap();
    let nas = node("nas").at(home).start();
    assert_eq!(Tab { port: control_port(&nas), ..kept }.resumed().status(), 401);
}

#[test]
#[ignore = "full: slow"]
fn signing_out_also_ends_the_sessions_on_other_devices() {
    let nas = node("nas").start();
    let laptop = joining("laptop", &nas);
    let remote = granted(&nas, &laptop);
    let events = remote.events();
    let local = Tab::open(&laptop.tell(&["open"]));
    assert_eq!(local.send("DELETE /api/v1/session", "", "").status, 204);
    assert_eq!(remote.status(), 421);
    events.assert_ends();

    let laptop = node("laptop").at(laptop.kill()).joins(nas.addr).start();
    assert_eq!(remote.status(), 421);
    wait_until("a link", || laptop.sees(&nas.id) == "alive");
    let again = Tab::open(&laptop.tell(&["open", "nas"]));
    assert_eq!((again.status(), again.with_session_of(&remote).status()), (200, 401));
}

#[test]
fn the_web_ui_works_behind_a_tunnel_with_another_port() {
    let nas = node("nas").start();
    let done = nas.ask(&["open", "--local-port", "9000"]);
    let port = control_port(&nas);
    assert!(done.stderr.contains(&format!("-L 9000:127.0.0.1:{port}")), "{done:?}");
    let (tab, key) = Tab::at(&done.stdout);
    assert_eq!(tab.host, "127.0.0.1:9000");
    let tab = Tab { port, ..tab }.sign_in(&key);
    assert!(tab.cookie.starts_with("kith-9000="), "{}", tab.cookie);
    assert_eq!(tab.status(), 200);
    for origin in ["127.0.0.1:9001", &format!("127.0.0.1:{port}")] {
        let origin = format!("origin: http://{origin}\r\n");
        assert_eq!(tab.send("GET /api/v1/status", &origin, "").status, 403);
    }
    assert_eq!(Tab { host: "rebound.example:9000".into(), ..tab }.status(), 421);
}
