//! A command reaches only the daemon that the user means, whoever has its port.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::thread;

use tempfile::TempDir;

use crate::common::{Done, Node, isolated, node, program, program_called, run, wait_until};

/// One command for each way to talk to the daemon.
const COMMANDS: [&[&str]; 6] = [
    &["shout", "SECRET"],
    &["events"],
    &["inbox", "--follow"],
    &["forward", "-", "desk:22"],
    &["open"],
    &["connect", "SECRET:1"],
];

fn read(node: &Node, name: &str) -> String {
    fs::read_to_string(node.state.join(name)).unwrap()
}

fn ask(state: &Path, args: &[&str]) -> Done {
    Done::of(program(state).env("KITH_STATE", state).args(args).output().unwrap())
}

/// The state directory of a daemon that holds its lock but not its port, as while it starts.
fn locked_state(listener: &TcpListener, token: &str) -> (TempDir, File) {
    let state = TempDir::new().unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    fs::write(state.path().join("control.addr"), addr).unwrap();
    fs::write(state.path().join("control.token"), token).unwrap();
    let lock = File::create(state.path().join("lock")).unwrap();
    lock.lock().unwrap();
    (state, lock)
}

fn read_head(socket: &TcpStream) -> String {
    let lines = BufReader::new(socket).lines().map(Result::unwrap);
    lines.take_while(|line| !line.is_empty()).map(|line| line + "\r\n").collect::<String>() + "\r\n"
}

/// Runs a command that must find no daemon, and returns all that it has sent to `listener`, where
/// `answer` responds to its first request.
fn heard(
    listener: &TcpListener,
    command: impl FnOnce() -> Done + Send,
    answer: impl FnOnce(&str) -> String,
) -> String {
    thread::scope(|scope| {
        let done = scope.spawn(command);
        let (mut socket, _) = listener.accept().unwrap();
        let mut heard = read_head(&socket);
        socket.write_all(answer(&heard).as_bytes()).unwrap();
        socket.shutdown(Shutdown::Write).unwrap();
        socket.read_to_string(&mut heard).unwrap();
        let done = done.join().unwrap();
        assert!(done.code == Some(3) && done.stderr.contains("another program"), "{done:?}");
        heard
    })
}

#[track_caller]
fn assert_only_a_challenge(heard: &str, token: &str) {
    assert!(heard.starts_with("GET /healthz ") && heard.lines().count() == 4, "{heard}");
    assert!(!heard.contains(token), "{heard}");
}

#[test]
fn no_command_connects_to_the_port_of_a_daemon_that_was_stopped_or_killed() {
    for is_killed in [false, true] {
        let mut laptop = node("laptop").start();
        let addr = read(&laptop, "control.addr");
        laptop.signal(if is_killed { "KILL" } else { "TERM" });
        laptop.end();
        let listener = TcpListener::bind(addr).unwrap();
        listener.set_nonblocking(true).unwrap();
        for args in COMMANDS {
            let done = laptop.ask(args);
            assert!(done.code == Some(3) && done.stderr.contains("not running"), "{done:?}");
            assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock, "{args:?}");
        }
    }
}

#[test]
fn a_program_on_the_port_of_a_starting_daemon_gets_only_a_challenge() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    let token = "AB".repeat(32);
    let (state, _lock) = locked_state(&listener, &token);
    let agree = |_: &str| "HTTP/1.1 204 No Content\r\nx-kith-proof: a b\r\n\r\n".to_owned();
    for args in COMMANDS {
        assert_only_a_challenge(&heard(&listener, || ask(state.path(), args), agree), &token);
    }
    let named = || run(state.path(), &["--control", &addr, "--token", &token, "shout", "SECRET"]);
    assert_only_a_challenge(&heard(&listener, named, agree), &token);
}

#[test]
fn a_proof_that_is_fetched_from_the_daemon_convinces_no_command() {
    let laptop = node("laptop").start();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let token = read(&laptop, "control.token");
    let (state, _lock) = locked_state(&listener, &token);
    let relay = |request: &str| {
        let mut daemon = TcpStream::connect(read(&laptop, "control.addr")).unwrap();
        daemon.write_all(request.as_bytes()).unwrap();
        let answer = read_head(&daemon);
        assert!(answer.contains("x-kith-proof"), "{answer}");
        answer
    };
    let heard = heard(&listener, || ask(state.path(), &["shout", "SECRET"]), relay);
    assert_only_a_challenge(&heard, &token);
}

#[test]
fn a_daemon_of_an_older_version_is_asked_without_a_proof_while_it_holds_its_lock() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (state, lock) = locked_state(&listener, &"ab".repeat(32));
    thread::scope(|scope| {
        scope.spawn(|| ask(state.path(), &["reload"]));
        let (socket, _) = listener.accept().unwrap();
        assert!(read_head(&socket).starts_with("POST /api/v1/reload "));
    });
    lock.unlock().unwrap();
    assert!(ask(state.path(), &["reload"]).stderr.contains("the daemon has exited"));
}

#[test]
fn a_stopped_node_is_replaced_by_no_other_profile_and_no_temporary_node() {
    let temporary = node("temporary").in_memory().start();
    let home = temporary.home.path();
    assert!(run(home, &["status"]).stdout.starts_with("temporary "));
    let profiles = home.join(".config/kith/network");
    fs::create_dir_all(&profiles).unwrap();
    fs::write(profiles.join("home.toml"), "").unwrap();
    let assert_stopped = || {
        let done = run(home, &["offer", "7000"]);
        assert!(
            done.code == Some(3) && done.stderr.contains("(profile home) is stopped"),
            "{done:?}"
        );
    };
    assert_stopped();
    let done = run(home, &["-p", "hmoe", "offer", "7000"]);
    assert!(done.code == Some(3) && done.stderr.contains("no profile hmoe"), "{done:?}");
    assert!(done.stderr.contains("yours: home") && !done.stderr.contains("start it"), "{done:?}");

    let _club = node("club").at(temporary.home.clone()).in_memory().arg("-p").arg("club").spawn();
    wait_until("club runs", || run(home, &["-p", "club", "status"]).code == Some(0));
    assert_stopped();

    fs::rename(profiles.join("home.toml"), profiles.join("work.toml")).unwrap();
    let done = run(home, &["offer", "7000"]);
    assert!(done.code == Some(2) && done.stderr.contains("club, work"), "{done:?}");
}

#[test]
#[ignore = "full: slow"]
fn the_hints_of_a_temporary_node_lead_to_it_although_the_user_has_a_profile() {
    let home = std::sync::Arc::new(TempDir::new().unwrap());
    let profiles = home.path().join(".config/kith/network");
    fs::create_dir_all(&profiles).unwrap();
    fs::write(profiles.join("home.toml"), "").unwrap();
    let temporary = node("temporary").at(home.clone()).in_memory().spawn();
    let hint = || {
        Some(
            temporary
                .stderr()
                .split_once("web UI with: node ")?
                .1
                .split_once(" open")?
                .0
                .to_owned(),
        )
    };
    wait_until("the hint", || hint().is_some());
    let hint = hint().unwrap();
    let status = Vec::from_iter(hint.split(' ').chain(["status"]));
    assert!(run(home.path(), &status).stdout.starts_with("temporary "), "{hint}");
}

#[test]
fn bare_kith_prints_the_help_also_to_a_pipe_and_with_settings_in_the_environment() {
    let home = TempDir::new().unwrap();
    let mut kith = isolated(&program_called("kith"), &[], home.path());
    // A daemon ends at once with this setting.
    kith.env("KITH__NETWORK__PERIOD", "soon");
    let done = Done::of(kith.output().unwrap());
    assert!(done.code == Some(0) && done.stdout.contains("Usage: kith"), "{done:?}");
    let as_container = Done::of(kith.arg("--").output().unwrap());
    assert!(as_container.stderr.contains("invalid configuration"), "{as_container:?}");
}
