//! The dispatcher with real commands.

mod restarts;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use kith_mesh::NodeId;
use kith_mesh::access::{Access, AccessHold, Roster};
use kith_mesh::view::View;
use kith_settings::{DEFAULT_HOLD, Hook, HookCommand, Sources, load};
use serde_json::Value;
use strum::VariantArray;
use tempfile::TempDir;
use tokio::sync::watch;

use super::filter::matches;
use super::sample::sample;
use super::worker::QUEUE_MAX;
use super::*;
use crate::alarms::{Alarms, Topic};

/// Reached only when a test fails.
const LONG: Duration = Duration::from_secs(60);

/// A dispatcher whose scripts run in a temporary directory.
struct Bench {
    dir: TempDir,
    hooks: Dispatcher,
    alarms: Alarms,
}

impl Bench {
    fn new(scripts: &[&str]) -> Bench {
        let dir = tempfile::tempdir().unwrap();
        let alarms = Alarms::default();
        let view = watch::channel(Arc::new(View::nothing())).1;
        let hooks = Dispatcher::new(view, alarms.clone(), Some(dir.path().into()));
        hooks.configure(scripts.iter().map(|script| hook(script)).collect());
        Bench { dir, hooks, alarms }
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.dir.path().join(name)).unwrap_or_default()
    }

    fn touch(&self, name: &str) {
        fs::write(self.dir.path().join(name), "").unwrap();
    }

    async fn run(&self, text: &[u8]) -> Run {
        self.hooks.emit(message(text));
        self.idle().await;
        self.hooks.list().remove(0).last.unwrap()
    }

    async fn idle(&self) {
        until(|| self.hooks.list().iter().all(|hook| !hook.running)).await;
    }

    fn alarm(&self) -> String {
        self.alarms.text(Topic::Hooks).unwrap_or_default()
    }

    /// The id of a process, once a script has written it to a file.
    async fn pid(&self, name: &str) -> String {
        until(|| self.read(name).ends_with('\n')).await;
        self.read(name).trim().to_owned()
    }
}

impl Drop for Bench {
    fn drop(&mut self) {
        self.hooks.kill();
    }
}

fn hook(script: &str) -> Hook {
    Hook {
        name: "alert".into(),
        file: PathBuf::from("home.toml"),
        line: 1,
        events: vec![EventKind::MessageReceived],
        command: HookCommand::Shell(format!("cd \"$KITH_STATE\" || exit; {script}")),
        nodes: Vec::new(),
        folders: Vec::new(),
        tags: Default::default(),
        topics: Vec::new(),
        allow: Vec::new(),
        hold: DEFAULT_HOLD,
        timeout: LONG,
        disabled: None,
    }
}

fn bob() -> NodeRef {
    NodeRef { id: NodeId([0xab; 32]), name: "Bob".into() }
}

fn message(text: &[u8]) -> Event {
    Event::message_received(&bob(), "1".into(), MessageText::of(text))
}

async fn until(mut done: impl FnMut() -> bool) {
    let start = Instant::now();
    while !done() {
        assert!(start.elapsed() < LONG);
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// An orphan may stay a zombie if nothing reaps for PID 1.
fn is_running(pid: &str) -> bool {
    fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z "))
}

#[actix::test]
async fn event_data_arrives_as_data_and_never_as_code() {
    let bench = Bench::new(&["cat > json; printf %s \"$KITH_MESSAGE_TEXT\" > text"]);
    let text = "'; touch owned; $(touch owned) `touch owned` \"\n-rf \u{1b}[31m\0 ä";
    assert_eq!(bench.run(text.as_bytes()).await.outcome, RunOutcome::Exited(0));
    assert_eq!(bench.read("text"), text.replace('\0', "\u{fffd}"));
    let json: Value = serde_json::from_str(&bench.read("json")).unwrap();
    assert_eq!((&json["message_text"], &json["node_name"]), (&text.into(), &"Bob".into()));
    assert_eq!((&json["schema"], &json["test"]), (&1.into(), &false.into()));
    assert!(!bench.dir.path().join("owned").exists());
    assert!(!message(b"\x1b[31m").summary.contains('\x1b'));
}

#[actix::test]
async fn a_huge_event_reaches_a_hook_that_never_reads_its_input() {
    let bench = Bench::new(&["printf %s \"$KITH_MESSAGE_TEXT\" > text; echo $KITH_MESSAGE_BYTES"]);
    // Escaped as JSON, the first text is larger than a pipe.
    for byte in [0, 0xff] {
        let run = bench.run(&vec![byte; 1 << 20]).await;
        assert_eq!((run.outcome, run.output.as_str()), (RunOutcome::Exited(0), "1048576\n"));
        assert_eq!(bench.read("text"), "\u{fffd}".repeat(16 * 1024 / 3));
    }
}

#[actix::test]
async fn a_timeout_kills_the_whole_group_even_if_it_ignores_sigterm_and_prints_endlessly() {
    let bench = Bench::new(&[]);
    let script = "trap '' TERM; echo $$ > shell; sleep 600 & echo $! > child; yes";
    let timeout = Duration::from_secs(1);
    bench.hooks.configure(vec![Hook { timeout, ..hook(script) }]);
    let run = bench.run(b"").await;
    assert_eq!((run.outcome, run.output.len()), (RunOutcome::TimedOut(timeout), 4096));
    assert!(!Path::new("/proc").join(bench.pid("shell").await).exists(), "a zombie is left");
    let child = bench.pid("child").await;
    until(|| !is_running(&child)).await;
    assert!(bench.alarm().contains("timed out after 1 s"), "{}", bench.alarm());
}

#[actix::test]
async fn a_background_process_does_not_hold_up_the_hook() {
    let bench = Bench::new(&["(while [ -e \"$PWD/stay\" ]; do sleep 0.1; done) & echo $!"]);
    bench.touch("stay");
    let run = bench.run(b"").await;
    assert!(run.outcome.is_success() && is_running(run.output.trim()), "{run:?}");
}

#[actix::test]
async fn stopping_ends_running_commands_and_starts_no_more() {
    let script = "trap 'echo term >> runs' TERM; echo run >> runs
        (trap '' TERM; exec sleep 600) & echo $! > child; wait";
    let bench = Bench::new(&[script]);
    bench.hooks.emit(message(b""));
    bench.hooks.emit(message(b""));
    let child = bench.pid("child").await;
    bench.hooks.stop();
    bench.hooks.clone().finish().await;
    until(|| !is_running(&child) && bench.read("runs").contains("term")).await;
    bench.idle().await;
    assert_eq!((bench.read("runs").as_str(), bench.alarm().as_str()), ("run\nterm\n", ""));
}

#[actix::test]
async fn a_slow_hook_keeps_its_order_across_a_reload_and_delays_no_other() {
    let slow = "until [ -e go ]; do sleep 0.01; done; echo $KITH_MESSAGE_TEXT >> slow";
    let bench = Bench::new(&["echo $KITH_MESSAGE_TEXT >> quick", slow]);
    (1..=5).for_each(|number| bench.hooks.emit(message(number.to_string().as_bytes())));
    until(|| bench.read("quick") == "1\n2\n3\n4\n5\n").await;
    bench.hooks.configure(vec![Hook { line: 9, ..hook(slow) }]);
    bench.hooks.emit(message(b"6"));
    bench.touch("go");
    bench.idle().await;
    assert_eq!(bench.read("slow"), "1\n2\n3\n4\n5\n6\n");
    assert_eq!(bench.read("quick"), "1\n2\n3\n4\n5\n");
}

#[actix::test]
async fn a_full_queue_drops_events_visibly_until_the_hook_is_removed() {
    let bench = Bench::new(&["echo $$ > pid; sleep 600"]);
    bench.hooks.emit(message(b""));
    bench.pid("pid").await;
    (0..QUEUE_MAX + 7).for_each(|_| bench.hooks.emit(message(b"")));
    let status = bench.hooks.list().remove(0);
    assert_eq!((status.queued, status.dropped), (QUEUE_MAX, 7));
    assert!(bench.alarm().contains("dropped events: 7"), "{}", bench.alarm());
    let tests = bench.hooks.test(None, None).await;
    assert!(
        matches!(tests[0].run.outcome, RunOutcome::NotRun(_)),
        "a test does not join a backlog"
    );
    bench.hooks.configure(Vec::new());
    assert_eq!(bench.alarm(), "");
}

#[test]
fn drops_stay_visible_until_a_later_event_succeeds() {
    let mut worker = worker::Worker::new(1, hook(""));
    let event = Arc::new(message(b""));
    let success =
        Run { outcome: RunOutcome::Exited(0), ..Run::not_run(event.event, String::new()) };
    for (events, visible) in [(QUEUE_MAX + 1, true), (1, false)] {
        for _ in 0..events {
            worker.push(worker::Task::new(event.clone(), None, None));
        }
        while let Some(task) = worker.pop() {
            worker.record(&task, &success);
        }
        assert_eq!(worker.problem().is_some(), visible);
    }
}

#[actix::test]
async fn a_failure_is_an_alarm_without_output_until_a_run_or_a_test_succeeds() {
    let bench = Bench::new(&["[ -e fixed ] || { echo hunter2 >&2; exit 3; }"]);
    assert_eq!(bench.hooks.test(None, None).await[0].run.outcome, RunOutcome::Exited(3));
    assert_eq!(bench.alarm(), "", "a failed test is no lasting problem");
    assert_eq!(bench.run(b"").await.output, "hunter2\n");
    assert!(bench.alarm().starts_with("hook alert failed on message-received: exit status 3; see"));
    bench.touch("fixed");
    assert!(bench.hooks.test(Some(EventKind::NodeUp), None).await.is_empty());
    assert!(bench.hooks.test(None, Some("other")).await.is_empty());
    assert!(bench.hooks.test(None, Some("alert")).await[0].run.outcome.is_success());
    assert_eq!(bench.alarm(), "");
}

#[actix::test]
async fn a_removed_hook_leaves_its_failure_to_no_other_with_the_same_command() {
    let bench = Bench::new(&[]);
    let hooks = ["bob", "nas"].map(|node| Hook { nodes: vec![node.into()], ..hook("false") });
    bench.hooks.configure(hooks.to_vec());
    assert_eq!(bench.run(b"").await.outcome, RunOutcome::Exited(1));
    bench.hooks.configure(hooks[1..].to_vec());
    assert_eq!(bench.alarm(), "");
}

#[actix::test]
async fn a_program_gets_its_arguments_unchanged_and_a_missing_one_is_a_failure() {
    let bench = Bench::new(&[]);
    let command = HookCommand::Program("echo".into(), vec!["$KITH_EVENT; *".into()]);
    bench.hooks.configure(vec![Hook { command, ..hook("") }]);
    assert_eq!(bench.run(b"").await.output, "$KITH_EVENT; *\n");
    let command = HookCommand::Program("/nonexistent/hunter2".into(), Vec::new());
    bench.hooks.configure(vec![Hook { command, ..hook("") }]);
    bench.run(b"").await;
    assert!(bench.alarm().contains("could not run: No such file"), "{}", bench.alarm());
    assert!(!bench.alarm().contains("hunter2"));
}

#[actix::test]
async fn a_disabled_hook_never_runs() {
    let bench = Bench::new(&[]);
    bench.hooks.configure(vec![Hook { disabled: Some("unsafe".into()), ..hook("true") }]);
    bench.hooks.emit(message(b""));
    assert!(!bench.hooks.test(None, None).await[0].run.outcome.is_success());
    let status = bench.hooks.list().remove(0);
    assert_eq!((status.running, status.runs), (false, 0));
    assert!(bench.alarm().contains("is disabled: unsafe"));
}

#[actix::test]
async fn hooks_get_the_events_of_their_own_hold_and_subscribers_those_of_the_shortest() {
    let bench = Bench::new(&[]);
    let holds = [5, 50].map(Duration::from_secs);
    let hooks = holds.map(|hold| Hook { hold, events: vec![EventKind::NodeDown], ..hook("true") });
    bench.hooks.configure(hooks.into());
    let mut events = bench.hooks.subscribe();
    for hold in [holds[1], holds[1], holds[0]] {
        bench.hooks.emit_held(Event::node_down(&bob(), "failed", hold), hold);
    }
    bench.idle().await;
    assert_eq!(bench.hooks.list().iter().map(|hook| hook.runs).collect::<Vec<_>>(), [1, 2]);
    assert_eq!(events.try_recv().unwrap().down_seconds, Some(5));
    assert!(events.is_empty());
}

#[test]
fn filters_match_names_ids_and_paths() {
    let notes = FolderRef { name: "notes".into(), path: "/srv/notes".into() };
    let synced = Event::folder_synced(&notes, 1, Vec::new());
    let impostor = NodeRef { id: NodeId([1; 32]), name: "abababab".into() };
    for (node, folder, event, expected) in [
        ("bob", "x", message(b""), true),
        ("ABABABAB", "x", message(b""), true),
        ("ab", "x", message(b""), false),
        ("abababab", "x", Event::node_up(&impostor, LONG), false),
        ("bob", "x", Event::file_received(None, Path::new("/a"), 1), false),
        ("bob", "x", Event::online(LONG), true),
        ("x", "notes", synced.clone(), true),
        ("x", "/srv/notes/", synced.clone(), true),
        ("x", "/srv", synced, false),
    ] {
        let hook = Hook {
            events: EventKind::VARIANTS.into(),
            nodes: vec![node.into()],
            folders: vec![folder.into()],
            ..hook("")
        };
        assert_eq!(matches(&hook, &event), expected, "{node} {folder} {event:?}");
    }
}

#[test]
fn the_variables_are_documented_and_do_not_confuse_kith_inside_a_hook() {
    let manual = include_str!("../../../docs/reference/hooks.md");
    for &kind in EventKind::VARIANTS {
        assert!(manual.contains(&format!("`{kind}`")), "{kind}");
        let event = sample(kind, &hook(""));
        assert_eq!((event.event, event.test), (kind, true));
        assert_eq!(event.node_id.is_some(), kind.has_node());
        assert_eq!(event.folder_name.is_some(), kind.has_folder());
        let mut sources = Sources::default();
        for (name, value) in event.variables() {
            assert!(manual.contains(&format!("`{name}`")), "{name}");
            sources.env.push((name, value.into()));
        }
        assert_eq!(load(&sources).unwrap().warnings, [""; 0]);
    }
}

#[test]
fn a_broadcast_waits_for_the_member_list_and_is_dropped_if_its_sender_lost_access() {
    let mut held = broadcasts::HeldBroadcasts::default();
    let removed = NodeRef { id: NodeId([1; 32]), name: "lost".into() };
    assert!(held.push(removed.clone(), "no".into()) && held.push(bob(), "yes".into()));
    assert_eq!(held.release(&Access { hold: AccessHold::Everybody, ..Access::default() }), []);
    let events = held.release(&Access { banned: [removed.id].into(), ..Access::default() });
    assert_eq!(Vec::from_iter(events.into_iter().filter_map(|event| event.payload)), ["yes"]);
    assert_eq!(held.release(&Access::default()), []);
}

#[actix::test]
async fn a_query_runs_no_hook_that_is_disabled_or_has_other_callers_now() {
    let bench = Bench::new(&[]);
    let open = Hook { events: vec![EventKind::Query], allow: vec!["*".into()], ..hook("echo ran") };
    let handler = open.handler().unwrap();
    let disabled = Hook { disabled: Some("unsafe".into()), ..open.clone() };
    let narrowed = Hook { allow: vec!["desk".into()], ..open.clone() };
    for (hook, expected) in [(open, "ran\n"), (disabled, ""), (narrowed, "")] {
        bench.hooks.configure(vec![hook]);
        let answer = bench.hooks.answer(&handler, Event::query(&bob(), "alert", "")).await;
        assert_eq!(&*answer.output, expected);
    }
}

#[actix::test]
async fn an_encrypted_replica_runs_only_the_hooks_that_name_it_or_watch_its_presence() {
    let bench = Bench::new(&[]);
    let events = vec![EventKind::MessageReceived, EventKind::Broadcast, EventKind::NodeJoined];
    let all = Hook { events, ..hook("true") };
    bench.hooks.configure(vec![Hook { nodes: vec!["bob".into()], ..all.clone() }, all]);
    let roster = Roster { replicas: [(([1; 16], bob().id), None)].into(), ..Roster::default() };
    bench.hooks.set_access(
        &Access { roster: Some(Arc::new(roster)), ..Access::default() },
        NodeId([1; 32]),
    );
    for event in [message(b"hi"), Event::broadcast(&bob(), "deploy"), Event::node_joined(&bob())] {
        bench.hooks.emit(event);
    }
    bench.idle().await;
    assert_eq!(Vec::from_iter(bench.hooks.list().iter().map(|hook| hook.runs)), [3, 1]);
}
