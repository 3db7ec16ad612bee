//! The port that a node opens in the IPv6 firewall of a real router program, miniupnpd.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use super::ssh::Process;
use crate::common::internet::{Internet, Place};
use crate::common::{skipped, wait_or_say, wait_until};

const MINIUPNPD: &str = "/usr/sbin/miniupnpd";
const SETTINGS: &str = "ext_ifname=wan\nlistening_ip=lan\nenable_natpmp=yes\nenable_upnp=no\n\
                        ipv6_disable=no\nupnp_table_name=filter\nupnp_nat_table_name=filter\n\
                        upnp_forward_chain=miniupnpd\n";

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_port_is_opened_in_an_ipv6_firewall_and_closed_at_the_end() {
    if !Path::new(MINIUPNPD).exists() {
        return skipped("an IPv6 firewall needs miniupnpd");
    }
    let Some(mut internet) = Internet::new() else { return };
    let [inside, outside] = [Place::Ipv6Firewall, Place::OnlyIpv6].map(|at| internet.host(at));
    let router = &inside.routers[0];
    // It refuses to start without IPv4.
    router.script(&format!(
        "ip addr add 10.0.0.1/24 dev lan; ip addr add {}/24 dev wan",
        inside.public
    ));
    let dir = tempfile::tempdir().unwrap();
    let [settings, pid, log] = ["settings", "pid", "log"].map(|name| dir.path().join(name));
    fs::write(&settings, SETTINGS).unwrap();
    let mut command = router.command(MINIUPNPD);
    command.arg("-d").arg("-f").arg(settings).arg("-P").arg(pid).stdout(Stdio::null());
    let _service = Process(command.stderr(fs::File::create(&log).unwrap()).spawn().unwrap());
    let logged = || fs::read_to_string(&log).unwrap();
    wait_or_say("miniupnpd listens", || logged().contains("PCP traffic"), logged);
    let rules = || {
        let listed = router.command("nft").arg("list chain inet filter miniupnpd").output();
        String::from_utf8(listed.unwrap().stdout).unwrap()
    };

    let mut home = inside.machine.node("home").start();
    home.tell(&["invite"]);
    let pinhole = || home.json("status")["pinhole"].as_str().map(String::from);
    wait_or_say("an open port", || pinhole().is_some(), || logged() + &home.stderr());
    let addr = pinhole().unwrap();
    assert!(home.ask(&["doctor"]).stdout.contains(&format!("reachable over IPv6 at {addr}")));
    let guest = outside.machine.node("guest").joins(addr.parse().unwrap()).start();
    wait_or_say("a connection", || guest.linked(&home.id), || rules() + &guest.stderr());

    assert!(rules().contains("accept"), "{}", rules());
    home.tell(&["stop"]);
    home.end();
    wait_until("a closed port", || !rules().contains("accept"));
}
