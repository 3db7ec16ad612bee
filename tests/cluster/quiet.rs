//! Which nodes print pings. The output of all of them is a pipe.

use crate::common::{Node, Setup, node, wait_until};

/// A node with a variable that a shell computes in the node's own process.
fn with_variable(name: &str, assignment: &str) -> Setup {
    node(name).within(&["sh", "-c", &format!("export {assignment}; exec \"$@\""), "sh"])
}

fn pinger() -> Node {
    node("pinger").arg("--period=0.1").start()
}

fn pings(node: &Node) -> usize {
    node.stdout().matches("ping from").count()
}

#[test]
#[ignore = "full: slow"]
fn a_service_prints_shouts_but_no_pings() {
    let pinger = pinger();
    let services = [
        with_variable("systemd", "SYSTEMD_EXEC_PID=$$"),
        with_variable("old-systemd", "WATCHDOG_PID=$$"),
        with_variable("wrapped", "JOURNAL_STREAM=$(stat -Lc %d:%i /proc/$$/fd/1)"),
        node("container").env("KITH_SERVICE", "1"),
        node("told").set("network.quiet=true").arg("--period=5"),
    ];
    let services = services.map(|setup| setup.joins(pinger.addr).start());
    wait_until("connections", || services.iter().all(|service| service.linked(&pinger.id)));
    let witness = node("witness").joins(pinger.addr).start();
    wait_until("pings are sent", || witness.stdout().matches("ping from pinger").count() > 3);
    pinger.tell(&["shout", "backup done"]);
    for service in &services {
        wait_until("the shout", || service.stdout().contains("backup done"));
        assert_eq!(pings(service), 0, "{}", service.label);
    }
}

#[test]
#[ignore = "full: slow"]
fn inherited_variables_make_no_service_and_a_service_prints_pings_on_request() {
    let pinger = pinger();
    let inherited = "INVOCATION_ID=1f JOURNAL_STREAM=8:1 SYSTEMD_EXEC_PID=$PPID WATCHDOG_PID=$PPID";
    for setup in [
        with_variable("desktop", inherited),
        node("period").env("KITH_SERVICE", "1").arg("--period=5"),
    ] {
        let node = setup.joins(pinger.addr).start();
        wait_until(&node.label, || pings(&node) > 0);
    }
    let service =
        node("service").configured("").env("KITH_SERVICE", "1").joins(pinger.addr).start();
    let file = service.home.path().join("config/network/default.toml");
    std::fs::write(file, "network.quiet = false\n").unwrap();
    assert!(service.tell(&["reload"]).contains("applied: network.quiet"));
    wait_until("pings after the reload", || pings(&service) > 0);
}
