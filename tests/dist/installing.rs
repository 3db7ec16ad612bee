//! `scripts/install.sh` with fake releases: under the system's `sh`, and with nothing but BusyBox.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::thread;

use tempfile::TempDir;

use crate::common::{Done, skipped, wait_until};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/install.sh");
const INSTALLED: &str = "my home/.local/bin/kith";
/// The binary of each target prints the target's name.
const RELEASE: &str = r#"
mkdir release tools 'my home'
for target in linux-x86_64 linux-aarch64 linux-armv7; do
    name=kith-1.2.3-$target
    mkdir $name
    printf '#!/bin/sh\necho kith 1.2.3 %s\n' $target >$name/kith
    tar -czf release/$name.tar.gz $name
done
cd release && sha256sum kith-* >SHA256SUMS
"#;

/// A machine with a release in `release`, and an ordinary user.
struct Machine {
    dir: TempDir,
    shell: PathBuf,
    path: String,
}

impl Machine {
    fn new() -> Machine {
        let dir = tempfile::tempdir().unwrap();
        let path = format!("{}/tools:/usr/bin:/bin", dir.path().display());
        let machine = Machine { dir, shell: "/bin/sh".into(), path };
        machine.sh(RELEASE);
        machine.tool("id", "echo 1000");
        machine.is("Linux", "x86_64", 64);
        machine
    }

    fn with_only_busybox() -> Option<Machine> {
        if Command::new("busybox").output().is_err() {
            skipped("busybox is not installed");
            return None;
        }
        let mut machine = Machine::new();
        machine.sh("rm tools/* && busybox --install -s tools");
        machine.shell = machine.at("tools/sh");
        machine.path = machine.at("tools").display().to_string();
        Some(machine)
    }

    fn at(&self, path: &str) -> PathBuf {
        self.dir.path().join(path)
    }

    fn sh(&self, script: &str) -> String {
        let output = Command::new("sh").args(["-ec", script]).current_dir(&self.dir).output();
        let done = Done::of(output.unwrap());
        assert_eq!(done.code, Some(0), "{script}: {done:?}");
        done.stdout
    }

    /// Replaces a command. Another process writes the file, so that no thread of this one has it open when it runs.
    fn tool(&self, name: &str, body: &str) {
        self.sh(&format!(
            "cat >tools/{name} <<'END'\n#!/bin/sh\n{body}\nEND\nchmod +x tools/{name}"
        ));
    }

    fn is(&self, system: &str, processor: &str, bits: u8) {
        self.tool("uname", &format!("case $1 in -s) echo {system};; -m) echo {processor};; esac"));
        self.tool("getconf", &format!("echo {bits}"));
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.shell);
        command.arg(SCRIPT).args(args).current_dir(&self.dir).env_clear();
        command.env("PATH", &self.path).env("HOME", self.at("my home"));
        command
    }

    fn install(&self, args: &[&str]) -> Done {
        let done = Done::of(self.command(args).output().unwrap());
        assert_eq!(self.sh("find . -name '.kith-install*'"), "", "{done:?}");
        done
    }

    /// Installs, and returns what the installed binary prints.
    fn installs(&self, args: &[&str]) -> String {
        let done = self.install(args);
        assert_eq!(done.code, Some(0), "{done:?}");
        self.sh(&format!("'./{INSTALLED}'"))
    }

    /// The installation must fail for this reason, and keep the old binary.
    fn refuses(&self, args: &[&str], reason: &str) {
        self.sh(&format!("mkdir -p 'my home/.local/bin' && echo old >'{INSTALLED}'"));
        let done = self.install(args);
        assert!(done.code == Some(1) && done.stderr.contains(reason), "{reason}: {done:?}");
        assert_eq!(fs::read_to_string(self.at(INSTALLED)).unwrap(), "old\n");
    }

    /// Serves the release over HTTP, and returns its URL.
    fn serve(&self) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/release/", listener.local_addr().unwrap());
        let root = self.dir.path().to_owned();
        thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                let lines = BufReader::new(&client).lines().map_while(Result::ok);
                let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
                let file = fs::read(root.join(&head[0].split(' ').nth(1).unwrap()[1..]));
                let status = if file.is_ok() { "200 OK" } else { "404 Not Found" };
                let body = file.unwrap_or_default();
                let head = format!("HTTP/1.0 {status}\r\nContent-Length: {}\r\n\r\n", body.len());
                client.write_all(&[head.as_bytes(), &body].concat()).unwrap();
            }
        });
        url
    }
}

#[test]
fn the_archive_matches_the_system_and_not_only_the_kernel() {
    let machine = Machine::new();
    for (processor, bits, target) in [
        ("x86_64", 64, "linux-x86_64"),
        ("aarch64", 64, "linux-aarch64"),
        ("aarch64", 32, "linux-armv7"),
        ("armv8l", 32, "linux-armv7"),
        ("armv7l", 32, "linux-armv7"),
    ] {
        machine.is("Linux", processor, bits);
        assert_eq!(machine.installs(&["release"]), format!("kith 1.2.3 {target}\n"));
    }
    let chosen = machine.installs(&["--target", "linux-aarch64", "release"]);
    assert_eq!(chosen, "kith 1.2.3 linux-aarch64\n");
}

#[test]
fn without_getconf_the_shell_shows_whether_the_system_has_32_bits() {
    let machine = Machine::new();
    machine.is("Linux", "aarch64", 64);
    machine.tool("getconf", "exit 127");
    for (class, target) in [(1, "linux-armv7"), (2, "linux-aarch64")] {
        machine.tool("dd", &format!("printf '\\00{class}'"));
        assert_eq!(machine.installs(&["release"]), format!("kith 1.2.3 {target}\n"));
    }
}

#[test]
fn a_machine_without_a_binary_is_refused() {
    let machine = Machine::new();
    for (system, processor, bits, reason) in [
        ("Linux", "armv6l", 32, "needs ARMv7"),
        ("Linux", "armv5tel", 32, "needs ARMv7"),
        ("Linux", "x86_64", 32, "32-bit x86"),
        ("Linux", "riscv64", 64, "no binary for riscv64"),
        ("Darwin", "arm64", 64, "no binary for Darwin"),
        ("MINGW64_NT-10.0", "x86_64", 64, "zip archive"),
    ] {
        machine.is(system, processor, bits);
        machine.refuses(&["release"], reason);
    }
}

#[test]
#[ignore = "full: slow"]
fn a_bad_release_leaves_the_old_binary() {
    let sums = "sha256sum kith-* >SHA256SUMS";
    let name = "kith-1.2.3-linux-x86_64";
    for (damage, reason) in [
        (format!("echo >>{name}.tar.gz"), "checksum of kith-1.2.3-linux-x86_64.tar.gz is wrong"),
        (format!("rm {name}.tar.gz"), "cannot get release/kith-1.2.3"),
        ("rm SHA256SUMS".into(), "cannot get release/SHA256SUMS"),
        ("echo '<html>' >SHA256SUMS".into(), "lists no archive for linux-x86_64"),
        ("sed -i 's,kith-1.2.3,kith-1/../x,' SHA256SUMS".into(), "lists no archive"),
        (format!("cp {name}.tar.gz kith-1.2.4-linux-x86_64.tar.gz; {sums}"), "several archives"),
        (format!("truncate -s 60 {name}.tar.gz; {sums}"), "cannot extract"),
        (
            format!("echo 'exit 127' >../{name}/kith; tar -C .. -czf {name}.tar.gz {name}; {sums}"),
            "does not run on this machine",
        ),
    ] {
        let machine = Machine::new();
        machine.sh(&format!("cd release; {damage}"));
        machine.refuses(&["release"], reason);
    }
}

#[test]
fn a_release_that_rejects_working_settings_is_not_installed() {
    let machine = Machine::new();
    machine.installs(&["release"]);
    let name = "kith-1.2.3-linux-x86_64";
    machine.sh(&format!(
        "echo '[ $1 != check ]' >>{name}/kith; cd release; tar -C .. -czf {name}.tar.gz {name}; sha256sum kith-* >SHA256SUMS"
    ));
    let done = machine.install(&["release"]);
    assert!(done.code == Some(1) && done.stderr.contains("rejects your settings"), "{done:?}");
    machine.sh(&format!("'./{INSTALLED}' check"));
}

#[test]
fn a_copy_that_is_no_working_kith_leaves_the_old_binary() {
    let machine = Machine::new();
    for (make, reason) in [
        (":", "copy does not exist"),
        (": >copy", "is empty"),
        ("cat release/*armv7.tar.gz >copy", "is not a Linux program"),
        ("cat /bin/bash >copy", "is not kith"),
        ("head -c 20 /bin/bash >copy", "is incomplete"),
        ("head -c 9000 /bin/bash >copy", "is incomplete; copy it again"),
        ("head -c -1 /bin/bash >copy", "is incomplete"),
        ("head -c -512 /bin/bash >copy; truncate -r /bin/bash copy", "is incomplete"),
        ("sed 's/GLIBC_2/GLIBC_9/g; s/ld-musl/ld-none/' /bin/bash >copy", "no newer glibc"),
        // The header names the processor at byte 18.
        ("{ head -c 18 /bin/bash; printf zz; tail -c +21 /bin/bash; } >copy", "type (x86_64)"),
    ] {
        machine.sh(make);
        machine.refuses(&["copy"], reason);
    }
}

#[test]
fn the_length_of_a_32_bit_copy_is_checked() {
    let machine = Machine::new();
    // Two sections of 40 bytes, at byte 52.
    let mut program = [0; 132];
    program[..5].copy_from_slice(b"\x7fELF\x01");
    (program[32], program[46], program[48]) = (52, 40, 2);
    program[92..].fill(1);
    for (length, reason) in [(131, "is incomplete"), (132, "does not run on this machine")] {
        fs::write(machine.at("copy"), &program[..length]).unwrap();
        machine.refuses(&["copy"], reason);
    }
}

#[test]
fn a_full_disk_leaves_the_old_binary() {
    let machine = Machine::new();
    machine.tool("cat", "head -c 9000 \"$2\"; echo No space left on device >&2; exit 1");
    machine.refuses(&["/bin/bash"], "cannot copy /bin/bash");
}

#[test]
fn a_downgrade_is_pointed_out() {
    let machine = Machine::new();
    machine.installs(&["release"]);
    for (before, is_newer) in
        [("1.10.0", true), ("1.2.4", true), ("1.2.3", false), ("0.9.9", false)]
    {
        machine.sh(&format!("sed -i s/1.2.3/{before}/ '{INSTALLED}'"));
        let done = machine.install(&["release"]);
        let warned = done.stderr.contains(&format!("downgrade from {before} to 1.2.3"));
        assert_eq!((done.code, warned), (Some(0), is_newer), "{done:?}");
    }
}

#[test]
fn an_upgrade_replaces_the_program_that_cargo_has_installed() {
    let machine = Machine::new();
    machine.sh("mkdir -p 'my home/.cargo/bin' && echo old >'my home/.cargo/bin/kith'");
    assert_eq!(machine.install(&["release"]).code, Some(0));
    assert_eq!(machine.sh("'my home/.cargo/bin/kith'"), "kith 1.2.3 linux-x86_64\n");
    assert!(!machine.at(INSTALLED).exists());
}

#[test]
fn an_older_installation_is_named_although_the_new_one_is_not_on_the_path() {
    let machine = Machine::new();
    machine.tool("kith", "echo from a package");
    let done = machine.install(&["release"]);
    assert!(done.stderr.contains("tools/kith comes first on your PATH"), "{done:?}");
}

#[test]
fn a_running_binary_is_replaced() {
    let machine = Machine::new();
    machine.sh(&format!("mkdir -p 'my home/.local/bin' && cp /bin/sh '{INSTALLED}'"));
    let mut running = Command::new(machine.at(INSTALLED)).stdin(Stdio::piped()).spawn().unwrap();
    let done = machine.install(&["release"]);
    assert!(done.stdout.contains("restarts a running daemon"), "{done:?}");
    assert_eq!(machine.sh(&format!("'./{INSTALLED}'")), "kith 1.2.3 linux-x86_64\n");
    writeln!(running.stdin.take().unwrap(), "exit 7").unwrap();
    assert_eq!(running.wait().unwrap().code(), Some(7));
}

#[test]
fn an_interrupted_installation_leaves_nothing() {
    let machine = Machine::new();
    machine.tool("tar", "touch extracting; read -r line");
    let mut installer = machine.command(&["release"]).stdin(Stdio::piped()).spawn().unwrap();
    wait_until("tar runs", || machine.at("extracting").exists());
    machine.sh(&format!("kill {}", installer.id()));
    assert_eq!(installer.wait().unwrap().code(), Some(1));
    assert_eq!(machine.sh("ls -A 'my home/.local/bin'"), "");
}

#[test]
fn the_destination_is_checked_and_so_is_the_path() {
    let mut machine = Machine::new();
    machine.refuses(&["--dir", "release/SHA256SUMS/bin", "release"], "cannot write to");
    machine.sh("mkdir -p taken/kith");
    machine.refuses(&["--dir", "taken", "release"], "is a directory");

    let args = ["--dir", "bin/", "release"];
    assert!(machine.install(&args).stdout.contains("/bin is not on your PATH"));
    machine.path += &format!(":{}", machine.at("bin").canonicalize().unwrap().display());
    machine.tool("kith", "echo from another installation");
    let done = machine.install(&args);
    assert!(done.stderr.contains("tools/kith comes first on your PATH"), "{done:?}");
    assert!(!done.stdout.contains("not on your PATH"), "{done:?}");
}

#[test]
fn there_is_no_default_location() {
    let machine = Machine::new();
    for args in [&[][..], &["a", "b"], &["release", "--dir"], &["--target", "mips", "release"]] {
        let done = machine.install(args);
        assert!(done.code == Some(2) && done.stderr.contains("usage:"), "{done:?}");
    }
    assert_eq!(machine.sh("ls -A 'my home'"), "");
}

#[test]
#[ignore = "system: needs curl"]
fn system_a_release_is_downloaded_from_a_url() {
    let machine = Machine::new();
    let url = machine.serve();
    machine.refuses(&[&format!("{url}missing")], "cannot get http://");
    assert_eq!(machine.installs(&[&url]), "kith 1.2.3 linux-x86_64\n");
}

#[test]
#[ignore = "system: needs busybox"]
fn system_busybox_is_enough() {
    let Some(machine) = Machine::with_only_busybox() else { return };
    // BusyBox's shell may prefer its own `id` to any on the path.
    let dir = ["--dir", "my home/.local/bin"];
    let url = machine.serve();
    for location in ["release", &url] {
        let printed = machine.installs(&[dir[0], dir[1], location]);
        assert!(printed.starts_with("kith 1.2.3 linux-"), "{printed}");
        fs::remove_file(machine.at(INSTALLED)).unwrap();
    }
    machine.sh("for archive in release/*.gz; do echo >>$archive; done");
    machine.refuses(&[dir[0], dir[1], &url], "is wrong");
    machine.sh("head -c -1 /bin/bash >copy");
    machine.refuses(&[dir[0], dir[1], "copy"], "is incomplete");
    machine.refuses(&[dir[0], dir[1], "/bin/bash"], "is not kith");
}
