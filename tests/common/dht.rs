//! A DHT of real libtorrent nodes in the open network of an [`Internet`], over IPv4 and IPv6.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use rustix::process::Pid;

use super::internet::{Host, Internet, Place};
use super::skipped;

/// Debian's Python, which has Debian's modules.
const PYTHON: &str = "/usr/bin/python3";
const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/common/dht.py");
/// The last numbers of the nodes' addresses. No host gets them.
const NODES: std::ops::Range<u8> = 200..212;
/// The setting that names two of the nodes.
pub const BOOTSTRAP: &str =
    r#"network.discovery.bootstrap=["198.51.100.200:6881", "[2001:db8::201]:6881"]"#;

pub struct Dht {
    process: Child,
    pub host: Host,
}

impl Dht {
    /// If libtorrent is missing, prints that a test is skipped and returns `None`.
    pub fn start(internet: &mut Internet) -> Option<Dht> {
        let found = Command::new(PYTHON).args(["-c", "import libtorrent"]).output();
        if !found.is_ok_and(|found| found.status.success()) {
            skipped("a DHT needs python3-libtorrent");
            return None;
        }
        let host = internet.host(Place::Open);
        internet.add_ipv6(&host);
        let mut command = host.machine.command(PYTHON);
        command.arg(PROGRAM).stdin(Stdio::piped()).stdout(Stdio::piped());
        for n in NODES {
            host.machine.script(&format!(
                "ip addr add 198.51.100.{n}/24 dev wan; ip addr add 2001:db8::{n}/64 dev wan nodad"
            ));
            command.arg(format!("198.51.100.{n},[2001:db8::{n}]"));
        }
        host.machine.script(
            "ip -6 route add default via 2001:db8::1
             nft 'add table inet dht; add counter inet dht asked
                  add chain inet dht in { type filter hook input priority 0; }
                  add rule inet dht in iifname wan udp dport 6881 counter name asked'",
        );
        let mut process = command.spawn().expect("nsenter");
        let said = BufReader::new(process.stdout.take().expect("piped")).lines().next();
        assert_eq!(said.and_then(Result::ok).as_deref(), Some("ready"));
        Some(Dht { process, host })
    }

    /// A test that moves a clock must wait for this process too, or its answers would seem late.
    pub fn process(&self) -> Pid {
        Pid::from_child(&self.process)
    }

    /// The number of packets that other machines have sent to it.
    pub fn packets(&self) -> u64 {
        let mut nft = self.host.machine.command("nft");
        let listed = nft.args(["-j", "list counter inet dht asked"]).output().expect("nsenter");
        let listed: serde_json::Value = serde_json::from_slice(&listed.stdout).expect("JSON");
        listed["nftables"][1]["counter"]["packets"].as_u64().expect("a number")
    }
}

impl Drop for Dht {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
