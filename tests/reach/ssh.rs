//! Real OpenSSH servers and sessions on the machines of the lab.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use tempfile::TempDir;

use crate::common::namespace::Machine;
use crate::common::{LONG, skipped, wait_or_say, wait_until};

/// The port of each server.
pub const PORT: u16 = 22;
const SSHD: &str = "/usr/sbin/sshd";

/// Whether OpenSSH is installed. If not, prints that a test is skipped.
pub fn installed() -> bool {
    let installed = Path::new(SSHD).exists() && Command::new("ssh").arg("-V").output().is_ok();
    if !installed {
        skipped("ssh sessions need the OpenSSH client and server");
    }
    installed
}

/// A child process that is killed on drop.
pub struct Process(pub Child);

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// An `sshd` on the loopback address of a machine. It accepts only its own key.
pub struct Server {
    _process: Process,
    home: TempDir,
}

impl Server {
    pub fn start(machine: &Machine) -> Server {
        let home = TempDir::new().expect("a directory");
        let dir = home.path().display();
        machine.script(&format!("ssh-keygen -q -t ed25519 -N '' -f {dir}/key"));
        let server = format!(
            "ListenAddress 127.0.0.1:{PORT}\nHostKey {dir}/key\nAuthorizedKeysFile {dir}/key.pub\nStrictModes no\n\
             PasswordAuthentication no\nPidFile none\nPermitUserRC no\nSetEnv HOME={dir}\n"
        );
        let client = format!(
            "IdentityFile {dir}/key\nIdentityAgent none\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\n\
             LogLevel error\nBatchMode yes\nKexAlgorithms curve25519-sha256\n"
        );
        fs::write(home.path().join("sshd.conf"), server).expect("our own file");
        fs::write(home.path().join("ssh.conf"), client).expect("our own file");
        // sshd needs /run/sshd, so it gets a /run of its own.
        let script = format!(
            "mount -t tmpfs -o mode=755 none /run; mkdir /run/sshd; exec {SSHD} -D -e -f {dir}/sshd.conf"
        );
        let log = home.path().join("sshd.log");
        let mut command = machine.command("unshare");
        command.args(["--mount", "sh", "-ec", &script]).stdin(Stdio::null()).stdout(Stdio::null());
        command.stderr(File::create(&log).expect("our own file"));
        let process = Process(command.spawn().expect("nsenter"));
        let logged = || fs::read_to_string(&log).expect("our own file");
        wait_or_say("sshd listens", || logged().contains("Server listening"), logged);
        Server { _process: process, home }
    }

    /// Logs in from another machine, where `port` is forwarded to this server.
    pub fn login(&self, from: &Machine, port: u16) -> Session {
        let mut command = from.command("ssh");
        command.arg("-F").arg(self.home.path().join("ssh.conf"));
        command.args(["-p", &port.to_string(), "127.0.0.1", "cat"]);
        let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = spawned.expect("nsenter");
        let stdout = BufReader::new(child.stdout.take().expect("piped"));
        let (sender, lines) = channel();
        thread::spawn(move || {
            stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Session { process: Process(child), lines }
    }
}

/// An ssh session that runs `cat`.
pub struct Session {
    process: Process,
    lines: Receiver<String>,
}

impl Session {
    /// Types a line.
    pub fn send(&mut self, line: &str) -> Result<(), String> {
        let stdin = self.process.0.stdin.as_mut().expect("piped");
        writeln!(stdin, "{line}").map_err(|error| format!("ssh has ended: {error}"))
    }

    /// Waits for the next line, which must be this one.
    pub fn expect(&mut self, line: &str) -> Result<(), String> {
        match self.lines.recv_timeout(LONG) {
            Ok(got) if got == line => Ok(()),
            Ok(got) => Err(format!("ssh returned {got:?} instead of {line:?}")),
            Err(error) => Err(format!("ssh did not return {line:?}: {error}")),
        }
    }

    /// Types a line and waits for its echo.
    pub fn echo(&mut self, line: &str) -> Result<(), String> {
        self.send(line)?;
        self.expect(line)
    }
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_kith_ssh_keeps_the_options_the_configuration_and_the_exit_status_of_ssh() {
    if !Machine::allowed() || !installed() {
        return;
    }
    let machine = Machine::new();
    let server = Server::start(&machine);
    let nas = machine.node("nas").start();
    let laptop = machine.node("laptop").joins(nas.addr).start();
    wait_until("a connection", || laptop.linked(&nas.id));
    let file = server.home.path().join("ssh.conf");
    let own = "Host nas\nHostName nas.invalid\nRemoteCommand echo configured\n";
    fs::write(&file, fs::read_to_string(&file).unwrap() + own).unwrap();
    let ssh = |args: &[&str]| laptop.ask(&[&["ssh", "-F", file.to_str().unwrap()], args].concat());

    let refused = ssh(&["nas"]);
    assert!(refused.code == Some(255) && refused.stderr.contains("offer 22"), "{refused:?}");
    assert!(nas.tell(&["offer", "22", "--to", "laptop"]).contains("ssh nas"));
    assert_eq!(ssh(&["root@nas"]).stdout, "configured\n");

    nas.tell(&["offer", "2200=127.0.0.1:22"]);
    assert_eq!(nas.json("offer")["offers"].as_array().unwrap().len(), 2);
    let done = ssh(&[
        "-p",
        "2200",
        "-l",
        "root",
        "-oRemoteCommand=none",
        "nas",
        "echo",
        "--help;",
        "exit 7",
    ]);
    assert_eq!((done.code, done.stdout.as_str(), done.stderr.as_str()), (Some(7), "--help\n", ""));
}
