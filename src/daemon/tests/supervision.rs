//! Tests of failing actors, with several whole daemons in one process.

use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use actix::{Actor, Addr, System};
use kith_actors::boot::Boot;
use kith_actors::messages::{Child, Decide, Shutdown};
use kith_actors::supervisor::testing::{Fail, FailChild, Look, Looks, RegistryWanted, Stall};
use kith_actors::supervisor::{EXIT_INTERNAL, LEAF_WAIT, Supervisor};
use kith_actors::{send_unbounded, to, try_send};
use kith_mesh::peers::Command;
use kith_mesh::view::View;
use kith_mesh::{ConnId, NodeId};
use kith_store::book_db::{BOOK_FILE, BookDb};
use kith_store::pieces::ShareError;
use kith_store::state_dir::StateDir;
use tokio::sync::watch;
use tokio::time::sleep;

struct Daemon {
    supervisor: Addr<Supervisor>,
    view: watch::Receiver<Arc<View>>,
    listen: std::net::SocketAddr,
    store: kith_store::pieces::PieceStore,
    _home: tempfile::TempDir,
}

impl Daemon {
    fn start(label: &str, seed: Option<&Daemon>) -> Daemon {
        Daemon::start_with(label, seed, &[])
    }

    fn start_with(label: &str, seed: Option<&Daemon>, sets: &[&str]) -> Daemon {
        let (boot, home) = Daemon::boot(label, seed, sets);
        Daemon::of(boot, home)
    }

    fn boot(label: &str, seed: Option<&Daemon>, sets: &[&str]) -> (Boot, tempfile::TempDir) {
        let home = tempfile::tempdir().expect("a directory");
        let mut line: Vec<String> = vec!["node".into()];
        line.extend(["--port".into(), "0".into()]);
        for set in [
            format!("state.dir={}", home.path().display()),
            format!("label={label}"),
            "network.controller.listen.addr=127.0.0.1".into(),
        ] {
            line.extend(["-s".into(), set]);
        }
        // All tests share one log, which the test runner cannot capture.
        if std::env::var_os("RUST_LOG").is_none() {
            kith_settings::logs::redirect(std::io::sink());
        }
        for set in sets {
            line.extend(["-s".into(), set.to_string()]);
        }
        if let Some(seed) = seed {
            line.extend(["--connect".into(), seed.listen.to_string()]);
        }
        let line = crate::cli::parse(line.into_iter().map(Into::into)).expect("a good line");
        (crate::daemon::boot(&line.flags).expect("a good start"), home)
    }

    fn of(boot: Boot, home: tempfile::TempDir) -> Daemon {
        let (view, listen) = (boot.view.subscribe(), boot.home.listen);
        let store = boot.store.clone();
        Daemon { supervisor: Supervisor::new(boot).start(), view, listen, store, _home: home }
    }

    async fn look(&self) -> (u64, Vec<ConnId>) {
        self.supervisor.send(Look).await.expect("it lives")
    }

    async fn fail(&self, child: Child) {
        self.supervisor.send(FailChild(child)).await.expect("it lives");
    }

    /// Keeps a child busy until the result is dropped.
    async fn stall(&self, child: Child) -> mpsc::Sender<()> {
        let ((begins, begun), (end, ends)) = (mpsc::channel(), mpsc::channel());
        self.supervisor.send(Stall(child, begins, ends)).await.expect("it lives");
        wait("the slow call", async || begun.try_recv().is_ok()).await;
        end
    }

    fn links(&self) -> usize {
        self.view.borrow().links.iter().filter(|l| l.confirmed).count()
    }

    async fn wait_for_links(&self, count: usize) {
        wait(&format!("{count} confirmed links"), async || self.links() == count).await;
    }

    async fn wait_for_generation(&self, generation: u64) {
        wait("the next generation", async || self.look().await.0 == generation).await;
    }
}

async fn wait(what: &str, done: impl AsyncFn() -> bool) {
    let begun = Instant::now();
    while !done().await {
        assert!(begun.elapsed() < Duration::from_secs(40), "waited in vain for {what}");
        sleep(Duration::from_millis(20)).await;
    }
}

#[test]
#[ignore = "full: slow"]
fn when_an_actor_that_others_build_on_fails_all_are_built_again_and_the_links_come_back() {
    for child in [
        Child::Registry,
        Child::Heartbeat,
        Child::Topology,
        Child::Disk,
        Child::Exchange,
        Child::Shelf,
        Child::Courier,
        Child::Letterbox,
        Child::Sealers,
        Child::Members,
        Child::GlobalDiscovery,
    ] {
        System::new().block_on(async {
            let seed = Daemon::start("seed", None);
            let other = Daemon::start("other", Some(&seed));
            seed.wait_for_links(1).await;
            other.wait_for_links(1).await;
            // The seed has no configured address to dial. It finds the other daemon through its address book.
            seed.fail(child).await;
            seed.wait_for_generation(1).await;
            seed.wait_for_links(1).await;
            other.wait_for_links(1).await;
            assert_eq!(other.look().await.0, 0, "{child:?}: the other one has nothing to mend");
        });
    }
}

#[test]
fn the_next_generation_waits_for_the_last_write_of_the_old_one() {
    for slow in [Child::Disk, Child::Letterbox, Child::Shelf] {
        System::new().block_on(async {
            let daemon = Daemon::start("slow", None);
            let stalled = daemon.stall(slow).await;
            daemon.fail(Child::Heartbeat).await;
            daemon.wait_for_generation(u64::MAX).await;
            sleep(3 * LEAF_WAIT).await;
            assert_eq!(daemon.look().await.0, u64::MAX, "{slow:?} is still busy");
            drop(stalled);
            daemon.wait_for_generation(1).await;
        });
    }
}

#[test]
#[ignore = "full: slow"]
fn a_connection_that_fails_costs_its_link_for_a_moment_and_nothing_else() {
    System::new().block_on(async {
        let seed = Daemon::start("seed", None);
        let other = Daemon::start("other", Some(&seed));
        seed.wait_for_links(1).await;
        for side in [&seed, &other] {
            wait("one connection", async || side.look().await.1.len() == 1).await;
            let before = side.look().await.1[0];
            side.fail(Child::Connection(before)).await;
            let another = async || {
                let now = side.look().await.1;
                now.len() == 1 && now[0] != before
            };
            wait("another connection", another).await;
            seed.wait_for_links(1).await;
            other.wait_for_links(1).await;
        }
        assert_eq!((seed.look().await.0, other.look().await.0), (0, 0));
    });
}

#[test]
fn a_listener_that_fails_listens_again() {
    System::new().block_on(async {
        let seed = Daemon::start("seed", None);
        wait("the first generation", async || seed.look().await.0 == 0).await;
        seed.fail(Child::Listener).await;
        let other = Daemon::start("other", Some(&seed));
        other.wait_for_links(1).await;
        assert_eq!(seed.look().await.0, 0, "a leaf takes nobody with it");
    });
}

/// Discovery would reach the machines around this one, so the test runs in a network namespace of its own.
#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_discovery_that_fails_looks_again_and_one_that_is_of_no_use_never_begins() {
    const INSIDE: &str = "KITH_TEST_ALONE";
    if std::env::var_os(INSIDE).is_none() {
        let apart = |program: &std::path::Path| {
            let mut command = std::process::Command::new("unshare");
            command.arg("--net").arg(program).env(INSIDE, "1");
            command
        };
        if !apart("true".as_ref()).status().is_ok_and(|status| status.success()) {
            return kith_os::testing::skipped("a network of its own needs root and unshare");
        }
        let this = std::thread::current().name().expect("tests have names").to_owned();
        let again = apart(&std::env::current_exe().expect("this test"))
            .args(["--exact", &this, "--nocapture", "--ignored"])
            .output()
            .expect("it starts");
        let said = String::from_utf8_lossy(&again.stdout);
        assert!(again.status.success() && said.contains("1 passed"), "{again:?}");
        return;
    }
    let (every, on) = ("network.controller.listen.addr=::", "network.discovery.mdns=true");
    System::new().block_on(async {
        let looking = Daemon::start_with("looking", None, &[every, on]);
        let looks = async |daemon: &Daemon| daemon.supervisor.send(Looks).await.expect("it lives");
        wait("the first look", async || looks(&looking).await.is_some()).await;
        let first = looks(&looking).await.expect("it runs");
        looking.fail(Child::Discovery).await;
        wait("the end of it", async || !first.connected()).await;
        wait("another look", async || looks(&looking).await.is_some()).await;
        assert_eq!(looking.look().await.0, 0, "a leaf takes nobody with it");
        looking.fail(Child::Topology).await;
        looking.wait_for_generation(1).await;
        wait("the next generation's look", async || looks(&looking).await.is_some()).await;
        for sets in [&[on][..], &[every]] {
            let not = Daemon::start_with("not", None, sets);
            wait("the first generation", async || not.look().await.0 == 0).await;
            assert!(looks(&not).await.is_none(), "{sets:?}");
        }
    });
}

#[test]
fn three_failures_within_a_minute_end_the_process_with_70() {
    let system = System::new();
    system.block_on(async {
        let daemon = Daemon::start("doomed", None);
        for generation in 0..3 {
            daemon.wait_for_generation(generation).await;
            daemon.fail(Child::Topology).await;
        }
    });
    assert_eq!(system.run_with_code().expect("it ends"), EXIT_INTERNAL);
}

#[test]
fn a_supervisor_that_fails_ends_the_process_with_70() {
    let system = System::new();
    system.block_on(async {
        let daemon = Daemon::start("headless", None);
        wait("the first generation", async || daemon.look().await.0 == 0).await;
        try_send(&to(&daemon.supervisor), Fail);
    });
    assert_eq!(system.run_with_code().expect("it ends"), EXIT_INTERNAL);
}

#[test]
fn a_daemon_told_to_stop_ends_with_0_also_between_two_generations() {
    let system = System::new();
    let store = system.block_on(async {
        let daemon = Daemon::start("stopped", None);
        wait("the first generation", async || daemon.look().await.0 == 0).await;
        let _stalled = daemon.stall(Child::Disk).await;
        daemon.fail(Child::Heartbeat).await;
        wait("the end of the generation", async || daemon.look().await.0 == u64::MAX).await;
        send_unbounded(
            &to(&daemon.supervisor),
            Shutdown { leave: false, why: "a test", restart: false },
        );
        daemon.store.clone()
    });
    assert_eq!(system.run_with_code().expect("it ends"), 0);
    let this = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.toml");
    let shared = store.share(&this, &|_, _| true);
    assert!(matches!(shared, Err(ShareError::Stopped)), "nothing is hashed for nobody");
}

#[test]
fn a_ban_is_answered_once_it_is_saved_and_refused_if_it_was_not() {
    System::new().block_on(async {
        let ban = async |daemon: &Daemon, n: u8| {
            let registry = daemon.supervisor.send(RegistryWanted).await.expect("it lives");
            let ban = Decide(Command::Ban(NodeId([n; 32])));
            registry.send(ban).await.expect("it lives")
        };
        let sound = Daemon::start("sound", None);
        for n in 1..20 {
            ban(&sound, n).await.expect("there is room");
            // This copy has the bytes that the file would have after a kill at this moment.
            let copy = tempfile::tempdir().expect("a directory");
            let file = |dir: &tempfile::TempDir| dir.path().join(BOOK_FILE);
            std::fs::copy(file(&sound._home), file(&copy)).expect("it is there");
            let state = StateDir::open(copy.path()).expect("nobody else has it");
            let (_, book, aside) = BookDb::open(&state).expect("it is whole");
            assert_eq!((book.banned.len(), aside), (usize::from(n), None));
        }

        let (mut boot, home) = Daemon::boot("broken", None, &[]);
        boot.book_db = BookDb::at(std::env::current_exe().expect("a test").join(BOOK_FILE));
        let alarms = boot.alarms.clone();
        let broken = Daemon::of(boot, home);
        let refused = ban(&broken, 1).await.expect_err("it cannot be saved");
        assert!(refused.why.starts_with("it is banned only until the next start"), "{refused:?}");
        assert!(alarms.all().iter().any(|(_, text)| text.contains("address book")), "{alarms:?}");
    });
}
