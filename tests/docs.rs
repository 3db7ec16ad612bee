//! Runs the commands in the user documentation and compares their output with the text.
//!
//! In a `console` block, lines that start with `$` are commands, and the other lines are the expected output.
//! `console run` starts a daemon in its own terminal. Commands for root, commands in other blocks, and commands in the
//! text are only parsed.

mod common;

use std::fs;
use std::io::{BufRead, BufReader, Lines, Write};
use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use clap::error::ErrorKind;
use common::LONG;

/// A command with its expected output.
#[derive(Debug)]
struct Step {
    command: String,
    seen: Vec<String>,
    /// Whether the command starts a daemon that keeps running.
    runs: bool,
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
        let Some(runs) = block else { continue };
        match (line.strip_prefix("$ "), steps.last_mut()) {
            (Some(command), _) => {
                steps.push(Step { command: command.into(), seen: Vec::new(), runs });
            }
            // Commands for root would change this machine.
            (None, _) if line.starts_with("# ") => {}
            (None, Some(step)) => step.seen.push(line.into()),
            (None, None) => panic!("a block begins with output: {line}"),
        }
    }
    steps
}

/// Whether a word in the documentation matches the output. Whole numbers must be equal, except times. Other words with
/// digits, such as ids, may differ.
fn same_word(page: &str, seen: &str, next: Option<&str>) -> bool {
    let time = matches!(next, Some("s" | "ms" | "s," | "min"));
    let count = page.trim_end_matches(',').bytes().all(|b| b.is_ascii_digit());
    let digit = |word: &str| word.bytes().any(|b| b.is_ascii_digit());
    if page == seen || page.starts_with("[…") {
        return true;
    }
    if page.starts_with('/') {
        return Path::new(page).file_name() == Path::new(seen).file_name();
    }
    (!count || time) && digit(page) && digit(seen)
}

fn same_line(page: &str, seen: &str) -> bool {
    let (page, seen): (Vec<_>, Vec<_>) =
        (page.split_whitespace().collect(), seen.split_whitespace().collect());
    page.len() == seen.len()
        && page
            .iter()
            .zip(&seen)
            .enumerate()
            .all(|(at, (p, s))| same_word(p, s, page.get(at + 1).copied()))
}

/// Whether the output contains all expected lines. The order may differ, because nodes are sorted by id.
fn all_seen(page: &[String], seen: &[String]) -> bool {
    let mut seen: Vec<&String> = seen.iter().collect();
    page.iter().filter(|line| !line.is_empty()).all(|line| {
        let found = seen.iter().position(|s| same_line(line, s));
        found.map(|at| seen.remove(at)).is_some()
    })
}

/// A shell for the whole page, so that variables are kept between steps.
struct Shell {
    child: Child,
    stdin: ChildStdin,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Shell {
    fn begin(home: &Path) -> Shell {
        let bin = home.join("bin");
        fs::create_dir(&bin).unwrap();
        for name in ["node", "kith"] {
            symlink(env!("CARGO_BIN_EXE_kith"), bin.join(name)).unwrap();
        }
        let mut child = Command::new("bash")
            .env_clear()
            .env("PATH", format!("{}:/usr/local/bin:/usr/bin:/bin", bin.display()))
            .env("HOME", home)
            .env("XDG_RUNTIME_DIR", home.join("run"))
            // `invite` must not open a port on the router of whoever runs the tests.
            .env("KITH__NETWORK__CONTROLLER__LISTEN__ROUTER", "false")
            .current_dir(home)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("bash");
        let stdin = child.stdin.take().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut shell = Shell { child, stdin, lines };
        // Kills the daemons when the shell ends.
        assert_eq!(shell.run("exec 2>&1; trap 'kill -9 $(jobs -p)' EXIT"), [""; 0]);
        shell
    }

    /// Runs a command and returns its output.
    fn run(&mut self, command: &str) -> Vec<String> {
        writeln!(self.stdin, "{command}\necho; echo '--end--'").unwrap();
        let lines = self.lines.by_ref().map_while(Result::ok);
        let mut printed: Vec<String> = lines.take_while(|line| line != "--end--").collect();
        assert_eq!(printed.pop().as_deref(), Some(""), "the shell ended in: {command}");
        printed
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        let _ = writeln!(self.stdin, "exit");
        let _ = self.child.wait();
    }
}

fn free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}

/// Repeats a step until its output matches. If that takes too long, panics with the last output. Without `again`, runs
/// the step once.
fn until_seen(step: &Step, mut look: impl FnMut() -> Vec<String>, again: bool) {
    let begun = Instant::now();
    loop {
        let seen = look();
        if all_seen(&step.seen, &seen) {
            return println!("{:6.2} s  {}", begun.elapsed().as_secs_f64(), step.command);
        }
        let late = !again || begun.elapsed() > LONG;
        assert!(!late, "{}\n{:#?}\nwas seen instead of\n{:#?}", step.command, seen, step.seen);
        std::thread::sleep(Duration::from_millis(50));
    }
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Runs all steps of a page in this home, with free ports in place of the page's ports. Returns the number of steps.
fn type_page(page: &str, home: &Path, shell: &mut Shell) -> usize {
    let text = fs::read_to_string(root().join(page)).unwrap();
    let ports = ["8100", "8090", "8091"].map(|port| (port, free_port().to_string()));
    // Texts that are copied from one command to the next: tickets and invitations.
    let mut copied = String::new();
    let steps = steps(&text);
    for (number, step) in steps.iter().enumerate() {
        let words = step.command.split(' ').map(|word| {
            if word.starts_with("kith") && word.ends_with('…') {
                return copied.clone();
            }
            let port = ports.iter().find(|(port, _)| word.ends_with(port));
            port.map_or(word.into(), |(port, free)| word.replace(port, free))
        });
        let mut command = words.collect::<Vec<_>>().join(" ");
        if !step.runs {
            // These commands are repeated until the output matches.
            let looks = ["peers", "graph", "pull", "invite"].iter().any(|v| command.ends_with(v));
            // `pull` prints each letter only once, so what all its runs have printed counts.
            let prints_once = command.ends_with("pull");
            let mut seen = Vec::new();
            until_seen(
                step,
                || {
                    if !prints_once {
                        seen.clear();
                    }
                    seen.extend(shell.run(&command));
                    seen.clone()
                },
                looks,
            );
            let long = |line: &String| line.starts_with("kith") && !line.contains(' ');
            copied = seen.into_iter().find(long).unwrap_or(copied);
            continue;
        }
        if command.contains(" join ") {
            // This command is for the second machine, which has its own home.
            command = format!("HOME=$HOME/other XDG_RUNTIME_DIR=$HOME/other/run {command}");
        } else if !command.contains("--port") {
            let port = if command.ends_with("bob") { 2 } else { 1 };
            command = format!("{command} --port {}", ports[port].1);
        }
        let log = home.join(format!("{number}.log"));
        shell.run(&format!("{command} >{} 2>&1 </dev/null &", log.display()));
        let read = || fs::read_to_string(&log).unwrap_or_default();
        until_seen(step, || read().lines().map(Into::into).collect(), true);
    }
    steps.len()
}

#[test]
fn the_tutorial_is_true() {
    let home = tempfile::tempdir().unwrap();
    fs::copy(root().join("LICENSE-MIT"), home.path().join("LICENSE-MIT")).unwrap();
    let mut shell = Shell::begin(home.path());
    assert!(type_page("docs/tutorial.md", home.path(), &mut shell) > 15);
}

#[test]
fn the_readme_is_true() {
    let home = tempfile::tempdir().unwrap();
    let mut shell = Shell::begin(home.path());
    fs::create_dir(home.path().join("other")).unwrap();
    assert!(type_page("README.md", home.path(), &mut shell) > 2);
}

/// These pages use two of the nodes of `scripts/start.sh`.
#[test]
fn the_pages_on_commands_files_and_letters_are_true() {
    let home = tempfile::tempdir().unwrap();
    let network = home.path().join("config/network");
    fs::create_dir_all(&network).unwrap();
    let (alice, bob) = (free_port(), free_port());
    for (name, port, other) in [("alice", alice, bob), ("bob", bob, alice)] {
        let profile = format!(
            "label = \"{name}\"\n[network.controller]\nlisten = {{ addr = \"127.0.0.1\", port = {port} }}\n\
             target = {{ connect = [\"127.0.0.1:{other}\"] }}\n"
        );
        fs::write(network.join(format!("{name}.toml")), profile).unwrap();
    }
    fs::write(home.path().join("film.mkv"), vec![7; 24 << 20]).unwrap();
    let mut shell = Shell::begin(home.path());
    for name in ["alice", "bob"] {
        shell.run(&format!("node -c config -p {name} >{name}.log 2>&1 </dev/null &"));
    }
    let linked = Step {
        command: "node -c config -p alice ping bob".into(),
        seen: vec!["bob (5fbbee76) answered in 0.09 ms".into()],
        runs: false,
    };
    until_seen(&linked, || shell.run(&linked.command), true);
    for page in ["docs/commands.md", "docs/files.md", "docs/letters.md"] {
        assert!(type_page(page, home.path(), &mut shell) > 0, "{page}");
    }
}

/// Splits a command into words like a shell.
fn words(command: &str) -> Vec<String> {
    let (mut words, mut quote) = (vec![String::new()], None);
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

/// All commands of this program in a page, without shell syntax.
fn commands(page: &str) -> Vec<Vec<String>> {
    let mut found = Vec::new();
    let mut block = false;
    for line in page.lines() {
        if line.trim_start().starts_with("```") {
            block = !block;
            continue;
        }
        let pieces: Vec<&str> =
            if block { vec![line] } else { line.split('`').skip(1).step_by(2).collect() };
        for piece in pieces {
            let piece = piece.trim_start().trim_start_matches(['$', '#', ' ']);
            let piece = piece.split([';', '|', '<', '>', '&']).next().unwrap_or_default();
            let piece = piece.split(" #").next().unwrap_or_default();
            let words = words(piece);
            let Some((program, rest)) = words.split_first() else { continue };
            let ours = ["node", "kith", "target/release/node"].contains(&program.as_str());
            // Skips the program's name if no verb or flag follows.
            let verb = |word: &String| word.chars().all(|c| c.is_ascii_lowercase() || c == '-');
            if ours && rest.first().is_some_and(verb) {
                found.push(words);
            }
        }
    }
    found
}

#[test]
fn every_command_in_the_docs_is_one_that_the_program_takes() {
    let docs = fs::read_dir(root().join("docs")).unwrap().flatten().map(|entry| entry.path());
    let pages = docs.filter(|path| path.extension().is_some_and(|kind| kind == "md"));
    let mut wrong = Vec::new();
    let mut read = 0;
    for page in pages.chain([root().join("README.md"), root().join("CHANGELOG.md")]) {
        for words in commands(&fs::read_to_string(&page).unwrap()) {
            read += 1;
            // Placeholders for numbers are replaced by a number.
            let typed = words.iter().map(|word| match word.as_str() {
                "SECONDS" | "N" | "NR" => "1",
                word => word,
            });
            // A text may name a verb without its arguments.
            let named = |error: &clap::Error| {
                error.kind() == ErrorKind::MissingRequiredArgument || !error.use_stderr()
            };
            if let Err(error) = kith::cli::args::read(typed.map(Into::into))
                && !named(&error)
            {
                wrong.push(format!("{}: {}: {error}", page.display(), words.join(" ")));
            }
        }
    }
    assert!(read > 50, "{read}");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn what_differs_from_the_page_is_found() {
    let seen = |page: &str, seen: &str| all_seen(&[page.to_owned()], &[seen.to_owned()]);
    assert!(seen("bob (5fbbee76) answered in 0.09 ms", "bob (c71f6fa0) answered in 1.2 ms"));
    assert!(seen("/home/bob/copy.txt", "/else/where/copy.txt"));
    assert!(seen("2 nodes alive, 1 link, up 2 s", "2 nodes alive, 1 link, up 31 s"));
    assert!(!seen("2 nodes alive, 1 link, up 2 s", "2 nodes alive, 0 links, up 2 s"));
    assert!(!seen("2 nodes alive", "3 nodes alive"));
    assert!(!seen("bob  5fbbee76  alive", "bob  5fbbee76  failed"));
    assert!(!seen("the same", ""));
    let two = ["a".to_owned(), "b".to_owned()];
    assert!(all_seen(&two, &["b".into(), "x".into(), "a".into()]));
    assert!(!all_seen(&["a".to_owned(), "a".into()], &["b".into(), "a".into()]));
}
