//! The events that wait for a hook when the daemon ends.

use kith_store::hook_queue::{HookQueue, QueueKey};
use tokio::sync::oneshot;

use super::*;

/// Records each message, and then waits until `go` exists.
const SLOW: &str = "echo $KITH_MESSAGE_TEXT >> slow; until [ -e go ]; do sleep 0.01; done";
const QUICK: &str = "echo $KITH_MESSAGE_TEXT >> quick";

impl Bench {
    /// Its slow hook is busy with message 1, and messages 2 and 3 are stored for it.
    async fn busy(scripts: &[&str]) -> Bench {
        let bench = Bench::new(scripts);
        [b"1", b"2", b"3"].into_iter().for_each(|text| bench.hooks.emit(message(text)));
        until(|| bench.read("slow") == "1\n" && bench.stored() == 2).await;
        bench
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
        let view = watch::channel(Arc::new(View::nothing())).1;
        self.hooks = Dispatcher::new(view, self.alarms.clone(), Some(self.dir.path().into()));
        self.hooks.configure(hooks);
        self.touch("go");
        self.hooks.resume()
    }
}

#[actix::test]
async fn each_hook_continues_in_order_after_the_last_event_that_it_began() {
    let mut bench = Bench::busy(&[QUICK, SLOW]).await;
    until(|| bench.read("quick") == "1\n2\n3\n").await;
    for text in [b"4", b"5"] {
        let moved = Hook { name: "home.toml:9".into(), line: 9, ..hook(SLOW) };
        let gate = bench.restart(vec![moved, hook(QUICK)]);
        bench.hooks.emit(message(text));
        drop(gate);
        bench.idle().await;
    }
    assert_eq!([bench.read("slow"), bench.read("quick")], ["1\n2\n3\n4\n5\n"; 2]);
    assert_eq!(bench.stored(), 0);
}

#[actix::test]
async fn events_that_come_during_a_stop_are_kept_but_those_about_devices_are_not() {
    let both =
        Hook { events: vec![EventKind::MessageReceived, EventKind::NodeJoined], ..hook(SLOW) };
    let mut bench = Bench::busy(&[SLOW]).await;
    drop(bench.restart(vec![both.clone()]));
    bench.idle().await;
    bench.hooks.stop();
    bench.hooks.emit(Event::node_joined(&bob()));
    bench.hooks.emit(message(b"4"));
    bench.idle().await;
    until(|| bench.stored() == 1).await;
    assert_eq!(bench.read("slow"), "1\n2\n3\n");
    drop(bench.restart(vec![both]));
    bench.idle().await;
    assert_eq!(bench.read("slow"), "1\n2\n3\n4\n");
}

#[actix::test]
async fn an_event_is_stored_before_it_is_ready_and_reaches_nobody_until_then() {
    let mut bench = Bench::new(&[QUICK]);
    let mut subscriber = bench.hooks.subscribe();
    let (_unready, ready) = oneshot::channel::<()>();
    actix_rt::spawn(bench.hooks.clone().emit_after(message(b"1"), ready));
    until(|| bench.stored() == 1).await;
    assert!(subscriber.try_recv().is_err());

    // The gate of a start holds the event, too.
    let _gate = bench.restart(vec![hook(QUICK)]);
    drop(bench.restart(vec![hook(QUICK)]));
    let mut subscriber = bench.hooks.subscribe();
    bench.hooks.clone().emit_after(message(b"2"), async {}).await;
    bench.idle().await;
    assert_eq!(bench.read("quick"), "1\n2\n");
    assert_eq!(subscriber.try_recv().unwrap().message_text.as_deref(), Some("2"));
}

#[actix::test]
async fn a_reload_that_removes_a_hook_discards_its_events_even_behind_a_gate() {
    let mut bench = Bench::busy(&[SLOW]).await;
    let gate = bench.restart(vec![hook(SLOW)]);
    until(|| bench.hooks.list()[0].queued == 1).await;
    bench.hooks.configure(vec![hook(QUICK)]);
    drop(gate);
    until(|| bench.stored() == 0).await;
    bench.run(b"4").await;
    assert_eq!([bench.read("slow"), bench.read("quick")], ["1\n", "4\n"]);
}

#[actix::test]
async fn a_start_gives_no_event_to_another_command_or_past_a_new_filter() {
    for other in [hook(QUICK), Hook { nodes: vec!["carol".into()], ..hook(SLOW) }] {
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
    let disabled = Hook { disabled: Some("others can write to it".into()), ..hook(SLOW) };
    for (hook, runs) in [(disabled, "1\n"), (hook(SLOW), "1\n2\n3\n")] {
        drop(bench.restart(vec![hook]));
        bench.idle().await;
        assert_eq!(bench.read("slow"), runs);
    }
}

#[actix::test]
async fn a_damaged_or_unreadable_event_does_not_hold_up_the_others() {
    let mut bench = Bench::busy(&[SLOW]).await;
    let QueueKey { number, hook: name } = bench.queue().keys().unwrap()[0];
    bench.touch(&format!("hook-queue/{number}-{name:016x}"));
    bench.touch("hook-queue/.DS_Store");
    fs::create_dir(bench.dir.path().join(format!("hook-queue/0-{name:016x}"))).unwrap();
    drop(bench.restart(vec![hook(SLOW)]));
    bench.idle().await;
    assert_eq!(bench.read("slow"), "1\n3\n");
    assert_eq!(bench.queue().keys().unwrap(), [QueueKey { number: 0, hook: name }]);
}

#[actix::test]
async fn a_hook_runs_even_if_its_event_cannot_be_stored() {
    let bench = Bench::new(&[QUICK]);
    bench.touch("hook-queue");
    bench.run(b"1").await;
    assert_eq!(bench.read("quick"), "1\n");
}

#[actix::test]
async fn an_event_that_cannot_be_removed_is_a_failure_instead_of_a_run_at_every_start() {
    let mut bench = Bench::busy(&[SLOW]).await;
    let gate = bench.restart(vec![hook(SLOW)]);
    let QueueKey { number, hook: name } = bench.queue().keys().unwrap()[1];
    let path = bench.dir.path().join(format!("hook-queue/{number}-{name:016x}"));
    fs::remove_file(&path).and_then(|()| fs::create_dir(&path)).unwrap();
    drop(gate);
    bench.idle().await;
    assert_eq!(bench.read("slow"), "1\n2\n");
    assert!(bench.alarm().contains("cannot remove its event"), "{}", bench.alarm());
}

#[actix::test]
async fn the_stored_events_of_0_6_still_run() {
    let mut bench = Bench::new(&[]);
    fs::create_dir(bench.dir.path().join("hook-queue")).unwrap();
    for (name, text) in
        [("10-5f16a0dc6427cb46", "b"), ("9-5f16a0dc6427cb46", "a"), ("11-050142c55b66706a", "c")]
    {
        let event = format!(
            r#"{{"event":"message-received","at_ms":1,"summary":"s","test":false,
            "node_name":"Bob","message_id":"1","message_text":"{text}","message_bytes":1}}"#
        );
        fs::write(bench.dir.path().join("hook-queue").join(name), event).unwrap();
    }
    let script = "echo $KITH_MESSAGE_TEXT >> \"$KITH_STATE/program\"";
    let command = HookCommand::Program("sh".into(), vec!["-c".into(), script.into()]);
    drop(bench.restart(vec![hook(QUICK), Hook { command, ..hook("") }]));
    bench.idle().await;
    assert_eq!([bench.read("quick"), bench.read("program")], ["a\nb\n", "c\n"]);
}
