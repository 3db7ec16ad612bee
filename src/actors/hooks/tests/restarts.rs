//! The events that wait for a hook when the daemon ends.

use futures_util::FutureExt;
use tokio::sync::oneshot;

use super::super::hook_queue::{HookQueue, QueueKey};
use super::*;

/// Records each file, and then waits until `go` exists.
const SLOW: &str = "echo $KITH_FILE_PATH >> slow; until [ -e go ]; do sleep 0.01; done";
const QUICK: &str = "echo $KITH_FILE_PATH >> quick";

fn on_file(script: &str) -> Hook {
    Hook { events: vec![EventKind::FileReceived], ..hook(script) }
}

fn file(name: &str) -> Event {
    Event::file_received(Some(&bob()), Path::new(name), 1)
}

impl Bench {
    fn on_files(scripts: &[&str]) -> Bench {
        let bench = Bench::new(&[]);
        bench.hooks.configure(scripts.iter().map(|script| on_file(script)).collect());
        bench
    }

    async fn receive(&self, name: &str) {
        self.hooks.emit(file(name));
        self.idle().await;
    }

    /// Its slow hook is busy with file 1, and files 1 to 3 are stored for it.
    async fn busy(scripts: &[&str]) -> Bench {
        let bench = Bench::on_files(scripts);
        ["1", "2", "3"].into_iter().for_each(|name| bench.hooks.emit(file(name)));
        until(|| bench.read("slow") == "1\n" && bench.stored() == 3).await;
        bench
    }

    /// Waits until the hooks have ended, and their events are removed.
    async fn done(&self) {
        self.idle().await;
        until(|| self.stored() == 0).await;
    }

    fn queue(&self) -> HookQueue {
        HookQueue::of(self.dir.path())
    }

    /// The number of events that are completely written.
    fn stored(&self) -> usize {
        let keys = self.queue().keys().unwrap().into_iter();
        keys.filter(|key| matches!(self.queue().read::<Event>(*key), Ok(Some(_)))).count()
    }

    fn restart(&mut self, hooks: Vec<Hook>) -> Gate {
        self.hooks.kill();
        // The old dispatcher still updates its alarms when its command has ended.
        self.alarms = Alarms::default();
        let view = watch::channel(Arc::new(View::nothing())).1;
        self.hooks = Dispatcher::new(view, self.alarms.clone(), Some(self.dir.path().into()));
        self.hooks.configure(hooks);
        self.touch("go");
        self.hooks.resume()
    }
}

#[actix::test]
async fn each_hook_continues_in_order_after_the_last_event_that_it_finished() {
    let mut bench = Bench::busy(&[QUICK, SLOW]).await;
    // The events of the two hooks have alternate numbers.
    let is_slow = |key: &QueueKey| key.number.is_multiple_of(2);
    until(|| bench.queue().keys().unwrap().iter().all(is_slow)).await;
    for name in ["4", "5"] {
        let moved = Hook { name: "home.toml:9".into(), line: 9, ..on_file(SLOW) };
        let gate = bench.restart(vec![moved, on_file(QUICK)]);
        bench.hooks.emit(file(name));
        drop(gate);
        bench.done().await;
    }
    assert_eq!(bench.read("slow"), "1\n1\n2\n3\n4\n5\n");
    assert_eq!(bench.read("quick"), "1\n2\n3\n4\n5\n");
}

#[actix::test]
async fn a_command_that_is_interrupted_every_time_is_given_up() {
    let endless = "echo $KITH_FILE_PATH >> slow; exec sleep 600";
    let mut bench = Bench::busy(&[endless]).await;
    for runs in ["1\n1\n", "1\n1\n1\n", "1\n1\n1\n2\n"] {
        drop(bench.restart(vec![on_file(endless)]));
        until(|| bench.read("slow") == runs).await;
    }
    bench.hooks.kill();
}

#[actix::test]
async fn a_command_that_gets_sigterm_before_the_daemon_runs_again() {
    let script = "[ -e go ] || kill $$; echo $KITH_FILE_PATH >> quick";
    let mut bench = Bench::on_files(&[script]);
    bench.receive("1").await;
    drop(bench.restart(vec![on_file(script)]));
    bench.done().await;
    assert_eq!(bench.read("quick"), "1\n");
}

#[actix::test]
async fn files_that_come_during_a_stop_are_kept_but_the_text_of_a_message_is_not() {
    let both =
        Hook { events: vec![EventKind::FileReceived, EventKind::MessageReceived], ..on_file(SLOW) };
    let mut bench = Bench::busy(&[SLOW]).await;
    drop(bench.restart(vec![both.clone()]));
    bench.done().await;
    bench.hooks.stop();
    bench.hooks.emit(message(b"secret"));
    bench.hooks.emit(file("4"));
    bench.hooks.clone().finish().await;
    until(|| bench.stored() > 0).await;
    assert_eq!((bench.stored(), bench.read("slow").as_str()), (1, "1\n1\n2\n3\n"));
    drop(bench.restart(vec![both]));
    bench.idle().await;
    assert_eq!(bench.read("slow"), "1\n1\n2\n3\n4\n");
}

#[actix::test]
async fn an_event_is_stored_before_it_is_ready_and_reaches_nobody_until_then() {
    let mut bench = Bench::on_files(&[QUICK]);
    let mut subscriber = bench.hooks.subscribe();
    let (_unready, ready) = oneshot::channel::<()>();
    actix_rt::spawn(bench.hooks.emit_after(file("1"), ready));
    until(|| bench.stored() == 1).await;
    assert!(subscriber.try_recv().is_err());

    // The gate of a start holds the event, too.
    let _gate = bench.restart(vec![on_file(QUICK)]);
    drop(bench.restart(vec![on_file(QUICK)]));
    let mut subscriber = bench.hooks.subscribe();
    bench.hooks.emit_after(file("2"), async {}).await;
    bench.idle().await;
    assert_eq!(bench.read("quick"), "1\n2\n");
    assert_eq!(subscriber.try_recv().unwrap().file_path.as_deref(), Some("2"));
}

#[actix::test]
async fn a_reload_that_removes_a_hook_discards_its_events_even_behind_a_gate() {
    let mut bench = Bench::busy(&[SLOW]).await;
    let gate = bench.restart(vec![on_file(SLOW)]);
    until(|| bench.hooks.list()[0].queued == 2).await;
    bench.hooks.configure(vec![on_file(QUICK)]);
    drop(gate);
    until(|| bench.stored() == 0).await;
    bench.receive("4").await;
    assert_eq!([bench.read("slow"), bench.read("quick")], ["1\n", "4\n"]);
}

#[actix::test]
async fn a_start_gives_no_event_to_another_command_or_past_a_new_filter() {
    for other in [on_file(QUICK), Hook { nodes: vec!["carol".into()], ..on_file(SLOW) }] {
        let mut bench = Bench::busy(&[SLOW]).await;
        drop(bench.restart(vec![other]));
        until(|| bench.stored() == 0).await;
        bench.idle().await;
        assert_eq!([bench.read("slow"), bench.read("quick")], ["1\n", ""]);
    }
}

#[actix::test]
async fn a_disabled_hook_gets_its_events_at_a_later_start() {
    let mut bench = Bench::busy(&[SLOW]).await;
    let disabled = Hook { disabled: Some("others can write to it".into()), ..on_file(SLOW) };
    for (hook, runs) in [(disabled, "1\n"), (on_file(SLOW), "1\n1\n2\n3\n")] {
        drop(bench.restart(vec![hook]));
        bench.idle().await;
        assert_eq!(bench.read("slow"), runs);
    }
}

#[actix::test]
async fn a_hook_that_a_reload_enables_gets_the_files_that_waited() {
    let disabled = Hook { disabled: Some("others can write to it".into()), ..on_file(SLOW) };
    for restarts in [false, true] {
        let mut bench = Bench::busy(&[SLOW]).await;
        bench.hooks.configure(vec![disabled.clone()]);
        bench.touch("go");
        bench.receive("4").await;
        let numbers = || Vec::from_iter(bench.queue().keys().unwrap().iter().map(|key| key.number));
        until(|| numbers() == [2, 3, 4] && bench.stored() == 3).await;
        if restarts {
            drop(bench.restart(vec![disabled.clone()]));
        }
        bench.idle().await;
        assert_eq!((bench.read("slow").as_str(), bench.hooks.list()[0].queued), ("1\n", 3));
        bench.hooks.configure(vec![on_file(SLOW)]);
        bench.idle().await;
        assert_eq!(bench.read("slow"), "1\n2\n3\n4\n");
    }
}

#[actix::test]
async fn a_reload_that_changes_a_filter_keeps_the_events_that_pass_it() {
    let bench = Bench::busy(&[SLOW]).await;
    bench.hooks.emit(Event::file_received(None, Path::new("public"), 1));
    bench.hooks.configure(vec![Hook { nodes: vec!["bob".into()], ..on_file(SLOW) }]);
    bench.touch("go");
    bench.receive("4").await;
    bench.done().await;
    assert_eq!(bench.read("slow"), "1\n2\n3\n4\n");
}

#[actix::test]
async fn a_new_hook_with_the_same_command_does_not_take_the_queue_of_an_unchanged_one() {
    let bench = Bench::busy(&[SLOW]).await;
    bench.hooks.configure(vec![hook(SLOW), on_file(SLOW)]);
    assert_eq!(Vec::from_iter(bench.hooks.list().iter().map(|hook| hook.queued)), [0, 2]);
}

#[actix::test]
async fn a_stop_waits_for_the_running_command_and_for_a_file_that_is_being_placed() {
    let mut bench = Bench::busy(&[&format!("{SLOW}; echo done > done")]).await;
    let placing = bench.hooks.delay_stop().unwrap();
    bench.hooks.stop();
    let mut finish = Box::pin(bench.hooks.clone().finish());
    assert!((&mut finish).now_or_never().is_none());
    assert!(bench.hooks.delay_stop().is_none());
    bench.touch("go");
    bench.idle().await;
    assert!((&mut finish).now_or_never().is_none());
    drop(bench.hooks.emit_after(file("4"), async {}));
    drop(placing);
    finish.await;
    assert_eq!((bench.read("done").as_str(), bench.stored()), ("done\n", 3));
    drop(bench.restart(vec![on_file(&format!("{SLOW}; echo done > done"))]));
    bench.idle().await;
    assert_eq!(bench.read("slow"), "1\n2\n3\n4\n");
}

#[actix::test]
async fn a_damaged_or_unreadable_event_does_not_hold_up_the_others() {
    let mut bench = Bench::busy(&[SLOW]).await;
    let QueueKey { number, hook: name } = bench.queue().keys().unwrap()[0];
    bench.touch(&format!("hook-queue/{number}-{name:016x}"));
    bench.touch("hook-queue/.DS_Store");
    fs::create_dir(bench.dir.path().join(format!("hook-queue/0-{name:016x}"))).unwrap();
    drop(bench.restart(vec![on_file(SLOW)]));
    bench.done().await;
    assert_eq!(bench.read("slow"), "1\n2\n3\n");
    assert_eq!(bench.queue().keys().unwrap(), [QueueKey { number: 0, hook: name }]);
}

#[actix::test]
async fn a_hook_runs_even_if_its_event_cannot_be_stored() {
    let bench = Bench::on_files(&[QUICK]);
    bench.touch("hook-queue");
    bench.receive("1").await;
    assert_eq!(bench.read("quick"), "1\n");
}

#[actix::test]
async fn an_event_that_cannot_be_removed_is_a_failure_instead_of_a_run_at_every_start() {
    let mut bench = Bench::busy(&[SLOW]).await;
    let gate = bench.restart(vec![on_file(SLOW)]);
    let QueueKey { number, hook: name } = bench.queue().keys().unwrap()[2];
    let path = bench.dir.path().join(format!("hook-queue/{number}-{name:016x}"));
    fs::remove_file(&path).and_then(|()| fs::create_dir(&path)).unwrap();
    drop(gate);
    bench.idle().await;
    assert_eq!(bench.read("slow"), "1\n1\n2\n");
    assert!(bench.alarm().contains("cannot remove its event"), "{}", bench.alarm());
}

#[actix::test]
async fn the_stored_events_of_0_6_still_run() {
    let mut bench = Bench::on_files(&[]);
    fs::create_dir(bench.dir.path().join("hook-queue")).unwrap();
    for (name, text) in
        [("10-4b94075c442a1fab", "b"), ("9-4b94075c442a1fab", "a"), ("11-aea50b88ee2f0a9d", "c")]
    {
        let event = format!(
            r#"{{"event":"file-received","at_ms":1,"summary":"s","test":false,
            "node_name":"Bob","file_path":"{text}","file_bytes":1}}"#
        );
        fs::write(bench.dir.path().join("hook-queue").join(name), event).unwrap();
    }
    let script = "echo $KITH_FILE_PATH >> \"$KITH_STATE/program\"";
    let command = HookCommand::Program("sh".into(), vec!["-c".into(), script.into()]);
    drop(bench.restart(vec![on_file(QUICK), Hook { command, ..on_file("") }]));
    bench.idle().await;
    assert_eq!([bench.read("quick"), bench.read("program")], ["a\nb\n", "c\n"]);
}
