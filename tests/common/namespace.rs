//! Machines with separate networks, for tests: network namespaces without any connection to the real network.

use std::fs::{self, File};
use std::net::{Ipv4Addr, TcpListener};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use super::{Setup, node, skipped};

/// A machine that has only a loopback interface at first. Dropping this value removes the machine.
pub struct Machine {
    /// The process that keeps the namespace in existence. It runs until its standard input is closed.
    holder: Child,
}

impl Machine {
    /// Whether this process may create machines. If not, prints that a test is skipped.
    pub fn allowed() -> bool {
        let tried = Command::new("unshare").args(["--net", "true"]).stderr(Stdio::null()).status();
        let allowed = tried.is_ok_and(|status| status.success());
        if !allowed {
            skipped("a network of its own needs root, unshare, nsenter and ip");
        }
        allowed
    }

    pub fn new() -> Machine {
        let unshare = Command::new("unshare").args(["--net", "cat"]).stdin(Stdio::piped()).spawn();
        let holder = unshare.expect("it was allowed a moment ago");
        let net = |pid: &str| fs::read_link(format!("/proc/{pid}/ns/net")).expect("it runs");
        let (mine, pid, begun) = (net("thread-self"), holder.id().to_string(), Instant::now());
        while net(&pid) == mine {
            assert!(begun.elapsed().as_secs() < 5, "unshare makes no namespace");
            thread::sleep(Duration::from_millis(1));
        }
        let machine = Machine { holder };
        machine.run("ip link set lo up");
        machine
    }

    /// The process id by which `ip link` finds the machine's namespace (`netns`).
    pub fn pid(&self) -> u32 {
        self.holder.id()
    }

    /// The words that must stand before a command so that it runs on this machine.
    pub fn within(&self) -> [String; 2] {
        ["nsenter".into(), format!("--net=/proc/{}/ns/net", self.pid())]
    }

    /// A command that runs on this machine.
    pub fn command(&self, program: &str) -> Command {
        let [nsenter, net] = self.within();
        let mut command = Command::new(nsenter);
        command.args([&net, program]);
        command
    }

    /// Runs a command, which must succeed.
    pub fn run(&self, line: &str) {
        let mut words = line.split(' ');
        let mut command = self.command(words.next().expect("a program"));
        let done = command.args(words).output().expect("nsenter");
        assert!(done.status.success(), "{line}: {}", String::from_utf8_lossy(&done.stderr));
    }

    /// Runs a shell script, which must succeed.
    pub fn script(&self, text: &str) {
        let done = self.command("sh").args(["-ec", text]).output().expect("nsenter");
        assert!(done.status.success(), "{text}: {}", String::from_utf8_lossy(&done.stderr));
    }

    /// A node on this machine that listens at all its addresses.
    pub fn node(&self, label: &str) -> Setup {
        let [nsenter, net] = self.within();
        node(label).within(&[&nsenter, &net]).set("network.controller.listen.addr=::")
    }

    /// Listens on a loopback port of this machine.
    pub fn listen(&self, port: u16) -> TcpListener {
        let bind = || {
            self.enter();
            TcpListener::bind((Ipv4Addr::LOCALHOST, port)).expect("the port is free")
        };
        thread::scope(|scope| scope.spawn(bind).join().expect("it can listen"))
    }

    /// Moves the calling thread to this machine. Sockets and programs that the thread opens from now on are on this
    /// machine.
    pub fn enter(&self) {
        let net = File::open(format!("/proc/{}/ns/net", self.pid())).expect("it runs");
        let kind = Some(rustix::thread::LinkNameSpaceType::Network);
        rustix::thread::move_into_link_name_space(std::os::fd::AsFd::as_fd(&net), kind)
            .expect("it was allowed a moment ago");
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
