//! Checks the manual: runs its examples against real daemons, parses its other commands, and resolves its links.
//!
//! In a `console` block, a line such as `laptop$ kith up` is a command for the machine `laptop`. It must succeed, and
//! print the lines that follow it. Each machine is a shell with its own home directory. A word such as `kithjoin2…`
//! stands for the last word printed with that prefix. `console run` starts a daemon in the foreground of another
//! terminal. Commands in other blocks and in the text are only parsed.

mod copying;

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Lines, Write};
use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use crate::common::LONG;
use crate::common::ports::free_port;
use clap::error::ErrorKind;
use tempfile::TempDir;

/// Commands whose result depends on another daemon. They are repeated until they have printed the expected output.
const EVENTUAL: [&str; 12] = [
    "kith backup",
    "kith sync",
    "ls photos/",
    "accept papers",
    " devices --tag",
    " servers.conf",
    " status",
    " inbox",
    " receive",
    " accept --all",
    " PULL",
    " ping ",
];
/// The ports in the manual and in the five profiles, which are replaced by free ones.
const PORTS: [&str; 7] = ["2222", "8085", "8090", "8095", "8100", "8105", "9001"];
/// Where the manual's disk is mounted.
const DISK: &str = "/media/usb";
/// What the test's server on "port 22" sends.
const BANNER: &str = "SSH-2.0-manual";
/// Stands in for the ssh client: connects in the way that its options say, and succeeds if it reads the banner.
const SSH: &str = r#"#!/usr/bin/env bash
case $1 in
-p) read -r banner <"/dev/tcp/127.0.0.1/$2" ;;
-o) proxy=${2#ProxyCommand=}; proxy=${proxy//%[hn]/$3}; banner=$(sh -c "${proxy//%p/$SSH_PORT}") ;;
esac
[[ $banner == "$SSH_BANNER" ]]
"#;

/// A command with its expected output.
#[derive(Debug)]
struct Step {
    /// The name in the prompt; empty for a plain `$`.
    machine: String,
    command: String,
    expected: Vec<String>,
    /// Whether the command starts a daemon that keeps the terminal.
    is_daemon: bool,
}

/// The steps in the `console` blocks of a page.
fn steps(page: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let mut block = None;
    for line in page.lines() {
        if let Some(kind) = line.strip_prefix("```") {
            block = (block.is_none() && kind.starts_with("console")).then(|| kind.ends_with("run"));
            continue;
        }
        let Some(is_daemon) = block else { continue };
        if let Some((machine, command)) = split_prompt(line) {
            let command = command.split(" #").next().unwrap().trim().into();
            steps.push(Step { machine: machine.into(), command, expected: Vec::new(), is_daemon });
        } else {
            steps.last_mut().expect("a block begins with a command").expected.push(line.into());
        }
    }
    steps
}

/// Splits `laptop$ kith up` into the machine and the command.
fn split_prompt(line: &str) -> Option<(&str, &str)> {
    let parts = line.split_once("$ ");
    parts.filter(|(machine, _)| machine.chars().all(|c| c.is_ascii_lowercase() || c == '-'))
}

fn has_digit(word: &str) -> bool {
    word.bytes().any(|b| b.is_ascii_digit())
}

/// Whether a word in the manual matches the output. Whole numbers must be equal, except times. Other words with digits,
/// such as ids, may differ, and so may the directory of a path.
fn same_word(expected: &str, seen: &str, next: Option<&str>) -> bool {
    if let Some(prefix) = expected.strip_suffix('…') {
        return seen.starts_with(prefix);
    }
    if expected.starts_with('/') {
        return Path::new(expected).file_name() == Path::new(seen).file_name();
    }
    let is_time = matches!(next, Some("s" | "ms" | "s," | "min"));
    let is_count = expected.trim_end_matches(',').bytes().all(|b| b.is_ascii_digit());
    let may_differ = (!is_count || is_time) && has_digit(expected);
    expected == seen || may_differ && (has_digit(seen) || is_id(seen))
}

/// Whether a word is a short id, which by chance may have only letters.
fn is_id(word: &str) -> bool {
    let word = word.trim_matches(['(', ')']);
    word.len() == 8 && word.bytes().all(|b| b.is_ascii_hexdigit())
}

fn same_line(expected: &str, seen: &str) -> bool {
    let expected: Vec<_> = expected.split_whitespace().collect();
    let seen: Vec<_> = seen.split_whitespace().collect();
    expected.len() == seen.len()
        && (0..seen.len())
            .all(|at| same_word(expected[at], seen[at], expected.get(at + 1).copied()))
}

/// Whether the output contains all expected lines. The order may differ, because nodes are sorted by id.
fn all_seen(expected: &[String], seen: &[String]) -> bool {
    let mut seen: Vec<&String> = seen.iter().collect();
    expected.iter().filter(|line| !line.is_empty()).all(|line| {
        let found = seen.iter().position(|s| same_line(line, s));
        found.map(|at| seen.remove(at)).is_some()
    })
}

/// A shell with its own home directory and no service manager. Its daemons are stopped on drop.
struct Machine {
    shell: Child,
    stdin: ChildStdin,
    lines: Lines<BufReader<ChildStdout>>,
    home: TempDir,
}

impl Machine {
    fn new(name: &str, ssh_port: u16) -> Machine {
        let home = tempfile::tempdir().unwrap();
        let bin = home.path().join("bin");
        fs::create_dir(&bin).unwrap();
        fs::create_dir(home.path().join("run")).unwrap();
        symlink(env!("CARGO_BIN_EXE_kith"), bin.join("kith")).unwrap();
        let mut command = Command::new("bash");
        command
            .env_clear()
            .env("PATH", format!("{}:/usr/local/bin:/usr/bin:/bin", bin.display()))
            .env("HOME", home.path())
            .env("XDG_RUNTIME_DIR", home.path().join("run"))
            .env("SSH_PORT", ssh_port.to_string())
            .env("SSH_BANNER", BANNER)
            // The nodes must stay on this machine, and must not open a port on its router.
            .env("KITH__NETWORK__CONTROLLER__LISTEN__ADDR", "127.0.0.1")
            .env("KITH__NETWORK__CONTROLLER__LISTEN__ROUTER", "false");
        if !name.is_empty() {
            command.env("KITH__LABEL", name);
            command.env("KITH__NETWORK__CONTROLLER__LISTEN__PORT", free_port().to_string());
        }
        command.current_dir(home.path()).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut shell = command.spawn().expect("bash");
        let mut stdin = shell.stdin.take().unwrap();
        let lines = BufReader::new(shell.stdout.take().unwrap()).lines();
        // The trap also runs if the test process is killed, which closes the shell's input.
        let clean_up = "exec >/dev/null 2>&1; kith -p home stop; kill -9 $(jobs -p)";
        writeln!(stdin, "exec 2>&1; trap '{clean_up}' EXIT").unwrap();
        // The shell makes the executable, because one that this process has written can be busy while it forks.
        fs::write(bin.join("ssh.sh"), SSH).unwrap();
        writeln!(stdin, "install ~/bin/ssh.sh ~/bin/ssh").unwrap();
        Machine { shell, stdin, lines, home }
    }

    /// Runs a command. Returns whether it succeeded, and its output.
    fn run(&mut self, command: &str) -> (bool, Vec<String>) {
        writeln!(self.stdin, "{{ {command}\n}} </dev/null; printf '\\n--status %s\\n' $?").unwrap();
        let mut printed = Vec::new();
        for line in self.lines.by_ref().map_while(Result::ok) {
            if let Some(status) = line.strip_prefix("--status ") {
                return (status == "0", printed);
            }
            printed.push(line);
        }
        panic!("the shell ended in {command}: {printed:#?}");
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        let _ = writeln!(self.stdin, "exit");
        let _ = self.shell.wait();
    }
}

/// Starts a server that sends [`BANNER`] to each client, and returns its port.
fn start_ssh_server() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            // A client that misses the banner fails its own step.
            let _ = writeln!(client, "{BANNER}");
        }
    });
    port
}

/// A person who types the manual's commands.
struct Reader {
    machines: BTreeMap<String, Machine>,
    /// The ports in the manual, and their replacements.
    ports: BTreeMap<&'static str, u16>,
    /// The tickets and invitations that were printed.
    clipboard: Vec<String>,
    /// Stands in for [`DISK`].
    disk: TempDir,
}

impl Reader {
    fn new() -> Reader {
        let mut ports = BTreeMap::from(PORTS.map(|port| (port, free_port())));
        ports.insert("22", start_ssh_server());
        Reader {
            machines: BTreeMap::new(),
            ports,
            clipboard: Vec::new(),
            disk: TempDir::new().unwrap(),
        }
    }

    /// A reader with the README's network: laptop, desk and nas, which sync the folder `notes`.
    fn after_readme() -> Reader {
        let mut reader = Reader::new();
        reader.follow("README.md");
        reader.type_in("nas$ kith folder accept notes ~/notes");
        reader.type_in("laptop$ kith folder wait notes --for desk --for nas --timeout 40s");
        reader
    }

    /// A reader in a checkout where the five profiles run, as after `scripts/start.sh`, but on free IPv4 ports.
    fn with_cluster() -> Reader {
        let mut reader = Reader::new();
        reader.type_in("$ mkdir -p config/network profiles");
        let home = reader.machines[""].home.path().to_owned();
        let defaults = "config/network/default.toml";
        fs::copy(root().join(defaults), home.join(defaults)).unwrap();
        for name in ["alice", "bob", "carol", "dave", "erin"] {
            for file in [format!("config/network/{name}.toml"), format!("profiles/{name}.json")] {
                let text = read(&root().join(&file)).replace("[::1]", "127.0.0.1");
                fs::write(home.join(file), reader.with_free_ports(&text)).unwrap();
            }
            reader.type_in(&format!("$ kith -c config -p {name} >>daemons.log 2>&1 &"));
            reader.type_in(&format!("$ kith -c config -p {name} status"));
        }
        reader
    }

    /// Runs all steps of a page.
    fn follow(&mut self, page: &str) {
        let steps = steps(&read(&root().join(page)));
        assert!(!steps.is_empty(), "{page} has no commands");
        steps.iter().for_each(|step| self.run(step));
    }

    /// Runs steps that are written as in a `console` block.
    fn type_in(&mut self, text: &str) {
        steps(&format!("```console\n{text}\n```")).iter().for_each(|step| self.run(step));
    }

    fn run(&mut self, step: &Step) {
        let words: Vec<String> = step.command.split(' ').map(|word| self.fill_in(word)).collect();
        let mut command = words.join(" ");
        if step.is_daemon {
            command += " >>daemons.log 2>&1 &";
        }
        // The new computer has a copy of the disk, so that the laptop goes on, and asks for its code.
        if step.machine == "new" && step.command.contains(DISK) {
            let (disk, code) = (self.fill_in(DISK), self.fill_in("kithreplica1…"));
            let on_copy = command.replace(&disk, "~/usb");
            command = format!("[ -d ~/usb ] || cp -a {disk} ~/usb; {on_copy} <<< {code}");
        }
        let ssh_port = self.ports["22"];
        let entry = self.machines.entry(step.machine.clone());
        let machine = entry.or_insert_with(|| Machine::new(&step.machine, ssh_port));
        let repeats = EVENTUAL.iter().any(|words| command.contains(words));
        let begun = Instant::now();
        // `inbox` prints each message once, so the output of all attempts counts.
        let mut seen = Vec::new();
        loop {
            let (succeeded, printed) = machine.run(&command);
            seen.extend(printed.iter().cloned());
            if succeeded && all_seen(&step.expected, &seen) {
                break;
            }
            assert!(repeats && begun.elapsed() < LONG, "{step:#?}\nprinted {printed:#?}");
            std::thread::sleep(Duration::from_millis(50));
        }
        println!("{:6.2} s  {}$ {}", begun.elapsed().as_secs_f64(), step.machine, step.command);
        let lines = seen.iter().map(|line| line.trim().to_owned());
        let tickets = lines.filter(|line| line.starts_with("kith") && !line.contains(' '));
        self.clipboard.extend(tickets);
    }

    /// Replaces a placeholder for a ticket, the disk, or a port.
    fn fill_in(&self, word: &str) -> String {
        if let Some(prefix) = word.strip_suffix('…') {
            let pasted = self.clipboard.iter().rfind(|ticket| ticket.starts_with(prefix));
            return pasted.unwrap_or_else(|| panic!("nothing has printed {word}")).clone();
        }
        match word.strip_prefix(DISK) {
            Some(rest) => format!("{}{rest}", self.disk.path().display()),
            // No day passes here. A test of disks in `folders` has a clock for that.
            None if word == "yesterday" => "now".into(),
            None => self.with_free_ports(word),
        }
    }

    /// Replaces each number that is one of the manual's ports.
    fn with_free_ports(&self, text: &str) -> String {
        let runs = text.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit());
        runs.map(|run| str::from_utf8(run).unwrap())
            .map(|run| self.ports.get(run).map_or_else(|| run.into(), u16::to_string))
            .collect()
    }
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The pages in `docs` whose `console` blocks the tests below run, like those of the README.
const FOLLOWED: [&str; 19] = [
    "backup.md",
    "cluster.md",
    "devices.md",
    "everyday.md",
    "files.md",
    "folders.md",
    "large-folders.md",
    "messages.md",
    "nas.md",
    "reach.md",
    "reference/predecessors.md",
    "reference/settings.md",
    "replicas.md",
    "setup.md",
    "ssh.md",
    "troubleshooting.md",
    "tutorial.md",
    "undo.md",
    "uninstall.md",
];

#[test]
fn what_the_readme_sets_up_survives_a_restart_of_every_machine() {
    Reader::after_readme().type_in(
        "laptop$ kith forward 2222 nas:22 --save\n\
         laptop$ kith stop\ndesk$ kith stop\nnas$ kith stop\n\
         laptop$ kith up\ndesk$ kith up\nnas$ kith up\n\
         laptop$ kith status\ndevices 2 online (desk, nas)\n\
         laptop$ kith ssh nas\nlaptop$ ssh -p 2222 localhost\n\
         desk$ echo 'call home' >> ~/notes/todo.txt\n\
         desk$ kith folder wait notes --for nas --timeout 40s\n\
         nas$ cat ~/notes/todo.txt\nbuy milk\ncall home",
    );
}

#[test]
#[ignore = "full: slow"]
fn a_conflict_is_resolved_and_a_device_removed_in_the_network_of_the_readme() {
    Reader::after_readme().type_in(
        "desk$ kith folder pause notes\n\
         desk$ echo 'buy tea' > ~/notes/todo.txt && touch -d '1 hour ago' ~/notes/todo.txt\n\
         laptop$ echo 'buy bread' > ~/notes/todo.txt\n\
         desk$ kith folder resume notes\n\
         laptop$ kith status && cat ~/notes/todo.conflict-*\nbuy tea\n\
         laptop$ kith folder wait notes --timeout 40s\n\
         laptop$ kith folder conflicts | grep todo.conflict-desk\n\
         laptop$ kith folder resolve ~/notes/todo.txt\n\
         laptop$ kith folder resolve ~/notes/todo.txt --keep copy\n\
         laptop$ kith folder wait notes --timeout 40s\n\
         nas$ cat ~/notes/todo.txt\nbuy tea\n\
         laptop$ kith remove nas --yes\n\
         desk$ kith status\ndevices 1 online (laptop)",
    );
}

#[test]
#[ignore = "full: slow"]
fn the_setup_page_works() {
    Reader::new().follow("docs/setup.md");
}

/// A reader whose laptop lists desk and nas as its servers.
fn after_cluster_page() -> Reader {
    let mut reader = Reader::after_readme();
    let page = read(&root().join("docs/cluster.md"));
    let blocks = Vec::from_iter(page.split("```").filter_map(|block| block.strip_prefix("toml")));
    for (machine, hook) in [("desk", blocks[0]), ("nas", blocks[0]), ("laptop", blocks[1])] {
        let profile = reader.machines[machine].home.path().join(".config/kith/network/home.toml");
        fs::write(&profile, read(&profile) + hook).unwrap();
    }
    reader.follow("docs/cluster.md");
    reader
}

fn expect_servers(reader: &mut Reader, list: &str) {
    reader.type_in(&format!("laptop$ test \"$(cat servers.conf)\" = '{list}'"));
}

const NO_SERVERS: &str = "server 127.0.0.1:1 down;";

#[test]
#[ignore = "system: needs jq"]
fn system_the_cluster_page_works() {
    let mut reader = after_cluster_page();
    reader.type_in("laptop$ kith remove desk --yes");
    expect_servers(&mut reader, "server 10.0.0.3:80;");
}

#[test]
#[ignore = "system: needs jq"]
fn system_the_balancer_drops_servers_that_stopped_while_it_was_off_and_can_list_itself() {
    let mut reader = after_cluster_page();
    reader.type_in("laptop$ kith stop\ndesk$ kith stop\nnas$ kith stop\nlaptop$ kith up");
    expect_servers(&mut reader, NO_SERVERS);
    reader.type_in("laptop$ kith tag role=web addr=10.0.0.1:80");
    expect_servers(&mut reader, "server 10.0.0.1:80;");
}

#[test]
#[ignore = "system: needs jq"]
fn system_the_balancer_drops_servers_that_all_crash_together() {
    let mut reader = after_cluster_page();
    reader.type_in("desk$ kith stop\nnas$ kith stop");
    expect_servers(&mut reader, NO_SERVERS);
    let pids = ["desk", "nas"].map(|name| {
        let machine = reader.machines.get_mut(name).unwrap();
        machine.run("kith -p home >>daemons.log 2>&1 & echo $!").1.remove(0)
    });
    reader.type_in("laptop$ grep -c :80 servers.conf\n2");
    reader.type_in(&format!("laptop$ kill -9 {}", pids.join(" ")));
    expect_servers(&mut reader, NO_SERVERS);
}

#[test]
#[ignore = "full: slow"]
fn the_tutorial_works() {
    Reader::with_cluster().follow("docs/tutorial.md");
}

#[test]
fn the_page_on_the_predecessors_works() {
    Reader::with_cluster().follow("docs/reference/predecessors.md");
}

#[test]
#[ignore = "full: slow"]
fn the_everyday_commands_work() {
    let mut reader = Reader::new();
    reader.type_in("laptop$ kith up && mkdir notes papers src && echo milk | tee notes/todo.txt papers/a src/b");
    for name in ["desk", "nas", "vps"] {
        reader.type_in(&format!("laptop$ kith invite\nkithjoin2…\n{name}$ kith up kithjoin2…"));
    }
    reader.follow("docs/everyday.md");
    reader.type_in(
        "laptop$ cat notes/todo.txt\nmilk\ndesk$ kith receive && tar xOf Downloads/src.tar\nmilk",
    );
}

#[test]
fn the_page_on_replicas_works() {
    Reader::after_readme().follow("docs/replicas.md");
}

#[test]
#[ignore = "full: slow"]
fn the_page_on_large_folders_works() {
    Reader::after_readme().follow("docs/large-folders.md");
}

#[test]
#[ignore = "full: slow"]
fn the_pages_on_folders_work() {
    let mut reader = Reader::after_readme();
    for page in ["docs/undo.md", "docs/nas.md", "docs/folders.md"] {
        reader.follow(page);
    }
}

#[test]
#[ignore = "full: slow"]
fn the_pages_on_ssh_files_messages_troubleshooting_settings_and_connectivity_work() {
    let mut reader = Reader::after_readme();
    for page in ["ssh", "messages", "files", "troubleshooting", "reference/settings", "reach"] {
        reader.follow(&format!("docs/{page}.md"));
    }
}

#[test]
#[ignore = "full: slow"]
fn the_pages_on_backups_uninstalling_and_devices_work() {
    let mut reader = Reader::after_readme();
    for page in ["docs/backup.md", "docs/uninstall.md", "docs/devices.md"] {
        reader.follow(page);
    }
}

#[test]
#[ignore = "full: slow"]
fn the_reference_names_every_file_in_the_state_directory() {
    let mut reader = Reader::after_readme();
    reader.type_in(
        "laptop$ kith open --grant desk\nlaptop$ kith members recovery-code\n\
         laptop$ kith backup ~/notes /media/usb/kith\nlaptop$ kith stop",
    );
    let laptop = reader.machines.get_mut("laptop").unwrap();
    let (_, files) = laptop.run("ls -A ~/.local/share/kith/home");
    assert!(files.contains(&"folders.redb".into()), "{files:?}");
    let page = read(&root().join("docs/reference/state.md"));
    for file in files.iter().filter(|file| !file.is_empty()) {
        assert!(
            page.contains(&format!("`{file}`")) || page.contains(&format!("`{file}/`")),
            "{file}"
        );
    }
}

/// The Markdown files at the top and in `docs`.
fn pages() -> Vec<PathBuf> {
    let directories = ["", "docs", "docs/reference", "docs/internals"];
    let entries = directories.map(|dir| fs::read_dir(root().join(dir)).unwrap());
    let paths = entries.into_iter().flatten().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.extension().is_some_and(|kind| kind == "md")).collect()
}

#[test]
fn no_console_block_is_left_untested() {
    for page in pages() {
        let is_followed = page == root().join("README.md")
            || FOLLOWED.iter().any(|name| page == root().join("docs").join(name));
        assert_eq!(!steps(&read(&page)).is_empty(), is_followed, "{}", page.display());
    }
}

/// Splits a command into words like a shell.
fn words(command: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut quote = None;
    for c in command.chars() {
        match (c, quote) {
            ('\'' | '"', None) => quote = Some(c),
            (_, Some(begun)) if begun == c => quote = None,
            (_, None) if c.is_whitespace() => words.push(String::new()),
            _ => words.last_mut().expect("one to begin with").push(c),
        }
    }
    words.retain(|word| !word.is_empty());
    words
}

/// The lines of a page, without the fences of code blocks, and whether each is in such a block.
fn lines(page: &str) -> Vec<(&str, bool)> {
    let mut lines = Vec::new();
    let mut in_block = false;
    for line in page.lines() {
        if line.trim_start().starts_with("```") {
            in_block = !in_block;
        } else {
            lines.push((line, in_block));
        }
    }
    lines
}

/// All commands of this program in a page, without shell syntax and optional arguments.
fn commands(page: &str) -> Vec<Vec<String>> {
    let mut found = Vec::new();
    for (line, in_block) in lines(page) {
        let pieces: Vec<&str> =
            if in_block { vec![line] } else { line.split('`').skip(1).step_by(2).collect() };
        for piece in pieces {
            let piece = split_prompt(piece).map_or(piece, |(_, command)| command);
            let piece = piece.split([';', '|', '<', '>', '&', '[']).next().unwrap_or_default();
            let words = words(piece.split(" #").next().unwrap_or_default());
            let [program, first, ..] = words.as_slice() else { continue };
            let is_ours = ["node", "kith", "target/debug/node", "target/release/node"]
                .contains(&program.as_str());
            let is_command = first.chars().all(|c| c.is_ascii_lowercase() || c == '-');
            if is_ours && (is_command || first.starts_with('-')) {
                found.push(words);
            }
        }
    }
    found
}

#[test]
fn every_command_in_the_manual_parses_and_says_kith() {
    let mut wrong = Vec::new();
    let mut count = 0;
    for page in pages() {
        for words in commands(&read(&page)) {
            count += 1;
            let place = format!("{}: {}", page.display(), words.join(" "));
            if words[0] == "node" && words[1] != "-c" {
                wrong.push(format!("{place}: this would run Node.js"));
            }
            // Placeholders for numbers are replaced by a number.
            let typed = words.iter().map(|word| match word.as_str() {
                "SECONDS" | "N" | "NR" => "1",
                word => word,
            });
            if let Err(error) = kith::cli::args::read(typed.map(Into::into))
                && !is_only_incomplete(&error)
            {
                wrong.push(format!("{place}: {error}"));
            }
        }
    }
    assert!(count > 200, "{count}");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// A text may name a command without its arguments.
fn is_only_incomplete(error: &clap::Error) -> bool {
    error.kind() == ErrorKind::MissingRequiredArgument
        || error.to_string().contains("a value is required")
        || !error.use_stderr()
}

/// The targets of a page's links and images.
fn links(page: &str) -> Vec<&str> {
    let mut links = Vec::new();
    for (line, _) in lines(page).into_iter().filter(|(_, in_block)| !in_block) {
        for (start, end) in [("](", ')'), ("src=\"", '"'), ("srcset=\"", '"')] {
            links.extend(line.split(start).skip(1).filter_map(|rest| rest.split(end).next()));
        }
    }
    links
}

/// The anchors that GitHub gives a page's headings.
fn anchors(page: &str) -> Vec<String> {
    let headings =
        lines(page).into_iter().filter(|(line, in_block)| !in_block && line.starts_with('#'));
    headings.map(|(line, _)| anchor(line)).collect()
}

fn anchor(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    text.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
}

#[test]
fn every_relative_link_resolves() {
    let mut broken = Vec::new();
    let mut count = 0;
    for page in pages() {
        for link in links(&read(&page)).into_iter().filter(|link| !link.contains("://")) {
            count += 1;
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let resolves = target.exists()
                && (anchor.is_empty() || anchors(&read(&target)).contains(&anchor.into()));
            if !resolves {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(count > 100, "{count}");
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn the_index_lists_every_page() {
    assert!(links(&read(&root().join("README.md"))).contains(&"docs/README.md"));
    let index = read(&root().join("docs/README.md"));
    for page in pages().iter().filter(|page| !page.ends_with("README.md")) {
        let path = page.strip_prefix(root()).unwrap().to_str().unwrap();
        let link = path.strip_prefix("docs/").map_or_else(|| format!("../{path}"), Into::into);
        assert!(links(&index).contains(&link.as_str()), "{path}");
    }
}

#[test]
fn output_that_differs_from_the_page_is_found() {
    fn seen(expected: &str, seen: &str) -> bool {
        all_seen(&[expected.to_owned()], &[seen.to_owned()])
    }
    assert!(seen("bob (5fbbee76) answered in 0.09 ms", "bob (c71f6fa0) answered in 1.2 ms"));
    assert!(seen("bob (5fbbee76)", "bob (abcdefab)"));
    assert!(seen("/home/bob/copy.txt", "/else/where/copy.txt"));
    assert!(seen("2 nodes alive, 1 link, up 2 s", "2 nodes alive, 1 link, up 31 s"));
    assert!(seen("kithjoin2…", "kithjoin2abc"));
    assert!(!seen("kithjoin2…", "kithjoin1abc"));
    assert!(!seen("2 nodes alive, 1 link, up 2 s", "2 nodes alive, 0 links, up 2 s"));
    assert!(!seen("2 nodes alive", "3 nodes alive"));
    assert!(!seen("bob  5fbbee76  alive", "bob  5fbbee76  failed"));
    assert!(!seen("the same", ""));
    let two = ["a".to_owned(), "b".to_owned()];
    assert!(all_seen(&two, &["b".into(), "x".into(), "a".into()]));
    assert!(!all_seen(&["a".to_owned(), "a".into()], &["b".into(), "a".into()]));
}
