//! The rules of the code base: which module may use which, and what must not be used. Each error message
//! names the place in the code and what to do instead.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Arg, Command, CommandFactory};
use kith::cli::Cli;

/// A source file.
struct Source {
    /// Path from the root of the repository.
    path: String,
    /// The lines of the file up to the tests, with empty lines in place of comments.
    lines: Vec<String>,
    /// Whether the file is a test or an example.
    test: bool,
}

impl Source {
    fn room(&self) -> &str {
        let inner = self.path.strip_prefix("src/").unwrap_or("");
        let guests = ["settings/logs", "actors/hooks", "actors/alarms", "core/"];
        let is_guest = guests.iter().any(|guest| inner.starts_with(guest));
        let inner = inner.split_once('/').filter(|_| is_guest).map_or(inner, |(_, rest)| rest);
        inner.split('/').next().unwrap_or("").trim_end_matches(".rs")
    }

    /// The name of the file without `.rs`.
    fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or("").trim_end_matches(".rs")
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).into()
}

fn files(dir: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            files(&path, found);
        } else if path.extension().is_some_and(|e| e == "rs") {
            found.push(path);
        }
    }
}

/// All source files below a directory.
fn sources(dir: &str) -> Vec<Source> {
    let mut paths = Vec::new();
    files(&root().join(dir), &mut paths);
    paths.sort();
    assert!(!paths.is_empty(), "{dir} is not there");
    let read = |path: &PathBuf| {
        let text = fs::read_to_string(path).expect("our own file");
        let path = path.strip_prefix(root()).expect("below").to_string_lossy().into_owned();
        let test = ["tests", "testing", "samples", "examples", "simulator"]
            .iter()
            .any(|t| path.contains(&format!("/{t}/")) || path.ends_with(&format!("/{t}.rs")));
        let body = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let code = |line: &str| match line.trim_start().starts_with("//") {
            true => String::new(),
            false => line.to_owned(),
        };
        Source { path, lines: body.lines().map(code).collect(), test }
    };
    paths.iter().map(read).collect()
}

fn product() -> Vec<Source> {
    sources("src").into_iter().filter(|s| !s.test).collect()
}

/// Whether `line` contains `word` as a separate word or path.
fn says(line: &str, word: &str) -> bool {
    let letter = |c: char| c.is_alphanumeric() || c == '_';
    line.match_indices(word).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        let after = line[at + word.len()..].chars().next();
        let open = word.ends_with(|c: char| !letter(c));
        !before.is_some_and(letter) && (open || !after.is_some_and(letter))
    })
}

/// The rooms that a file uses: `net` for `crate::net::…` or `kith_net::…`, also in groups.
fn rooms_named(source: &Source) -> Vec<(usize, String)> {
    let mut named = Vec::new();
    let mut group = false;
    for (number, line) in source.lines.iter().enumerate() {
        for (at, _) in line.match_indices("crate::") {
            let rest = &line[at + "crate::".len()..];
            if let Some(inside) = rest.strip_prefix('{') {
                group = !inside.contains('}');
                named.extend(inside.split(',').map(|part| (number + 1, first(part))));
            } else {
                named.push((number + 1, first(rest)));
            }
        }
        if group && !line.contains("crate::") {
            named.extend(line.split(',').map(|part| (number + 1, first(part))));
            group = !line.contains("};");
        }
        let starts = line.match_indices("kith_").filter(|(at, _)| !line[..*at].ends_with('"'));
        let rooms = starts.filter_map(|(at, _)| room_of(&line[at..]));
        named.extend(rooms.map(|room| (number + 1, room)));
    }
    named.retain(|(_, room)| !room.is_empty());
    named
}

/// The room of a path into another crate. A few crates have several rooms.
fn room_of(path: &str) -> Option<String> {
    let package = first(path);
    let module = first(path[package.len()..].strip_prefix("::")?);
    match (package.strip_prefix("kith_")?, module.as_str()) {
        ("base" | "core", _) | ("actors", "alarms" | "hooks") | ("settings", "logs") => {
            Some(module)
        }
        (package, _) => Some(package.into()),
    }
}

/// The first word of a path.
fn first(path: &str) -> String {
    let path = path.trim_start();
    path.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()
}

/// Panics with the whole list if there are violations.
#[track_caller]
fn none(wrong: Vec<String>) {
    assert!(wrong.is_empty(), "\n{}\n", wrong.join("\n"));
}

/// Cargo keeps the packages in order. These rooms share a package, and may use only some others.
const MAY_KNOW: [(&str, &str); 7] = [
    ("wire", "mesh pieces mail streams folders members"),
    ("logs", ""),
    ("alarms", "health"),
    ("hooks", "os mesh text settings alarms wire health"),
    ("link", "os store net text pieces"),
    (
        "cli",
        "api settings store mesh pieces mail text actors streams os members net wire hooks link \
         backoff health discovery",
    ),
    ("daemon", "actors api cli logs mail mesh net alarms settings store text wire os members"),
];

#[test]
fn knowledge_flows_in_one_direction() {
    let mut wrong = Vec::new();
    for (room, may) in MAY_KNOW {
        let own = Vec::from_iter(product().into_iter().filter(|source| source.room() == room));
        assert!(!own.is_empty(), "there is no {room}");
        for source in own {
            for (line, named) in rooms_named(&source) {
                if named != room && !says(may, &named) {
                    wrong.push(format!(
                        "{}:{line}: {room} must not know {named}; let the caller hand in what is needed, or \
                         move the common part to a room below both",
                        source.path
                    ));
                }
            }
        }
    }
    none(wrong);
}

/// For each module directly below `dir`, the others that it uses, with a file that does. `prefix` is
/// the path of `dir` in its crate.
fn capabilities_used(dir: &str, prefix: &str) -> BTreeMap<String, BTreeMap<String, String>> {
    let mut used: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
    // Only tests make the OpenAPI document.
    let is_product =
        |source: &Source| !source.test && !source.path.ends_with("openapi/document.rs");
    for source in sources(dir).into_iter().filter(is_product) {
        let module = source.path[dir.len() + 1..].trim_end_matches(".rs").trim_end_matches("/mod");
        let own = first(module);
        let up_to_dir = "super::".repeat(module.split('/').count());
        let code = source.lines.join(" ");
        for (at, start) in code.match_indices(prefix).chain(code.match_indices(&up_to_dir)) {
            let rest = &code[at + start.len()..];
            let group = rest.strip_prefix('{').and_then(|inside| inside.split('}').next());
            for named in group.map_or(vec![rest], |group| group.split(',').collect()) {
                let named = first(named);
                if !["", "super", &own].contains(&named.as_str()) {
                    used.entry(own.clone()).or_default().insert(named, source.path.clone());
                }
            }
        }
    }
    used
}

#[test]
fn capabilities_build_on_their_base_and_form_no_circle() {
    let mut wrong = Vec::new();
    for (dir, prefix) in [("src/cli", "crate::cli::"), ("src/api", "crate::")] {
        let used = capabilities_used(dir, prefix);
        assert!(used["folders"].contains_key("base"), "the imports of {dir} were not found");
        let exists = |module: &str| {
            let path = root().join(dir).join(module);
            path.is_dir() || path.with_extension("rs").exists()
        };
        for (own, others) in &used {
            for (other, file) in others {
                let (mut reached, mut open) = (BTreeSet::new(), vec![other]);
                while let Some(next) = open.pop() {
                    let further = used.get(next).into_iter().flat_map(BTreeMap::keys);
                    open.extend(further.filter(|module| reached.insert(*module)));
                }
                if !exists(other) {
                    wrong.push(format!("{file}: use {other} from the module that defines it"));
                } else if own == "base" || reached.contains(own) {
                    wrong.push(format!(
                        "{file}: {own} must not use {other}; move what both need to {dir}/base"
                    ));
                }
            }
        }
    }
    none(wrong);
}

#[test]
fn the_pure_rooms_touch_nothing_of_the_world() {
    const WORLD: [(&str, &str); 12] = [
        ("tokio", "an event in, an effect out"),
        ("actix", "an event in, an effect out; actors are in src/actors"),
        ("std::fs", "src/store"),
        ("std::io", "src/net or src/store"),
        ("std::thread", "an effect; threads are the actors' business"),
        ("std::time::Instant", "the `now: Time` that is handed in"),
        ("SystemTime", "the `now: Time` that is handed in, and `start_ms`"),
        ("Instant", "the `now: Time` that is handed in"),
        ("TcpStream", "src/net"),
        ("TcpListener", "src/net"),
        ("rand::", "mesh::seeded_rng, seeded from outside"),
        ("HashMap", "BTreeMap: a run must be replayed from its seed"),
    ];
    let mut wrong = Vec::new();
    // An address in `text` can be resolved like those of std.
    let is_pure = |s: &&Source| s.path.starts_with("src/core/") && !s.path.contains("/text/");
    for source in product().iter().filter(is_pure) {
        for (number, line) in source.lines.iter().enumerate() {
            for (word, instead) in WORLD.iter().filter(|(word, _)| says(line, word)) {
                let at = format!("{}:{}", source.path, number + 1);
                wrong.push(format!("{at}: {word} in a pure room; instead: {instead}"));
            }
        }
    }
    none(wrong);
}

#[test]
fn only_the_platform_layer_knows_the_operating_system() {
    const SYSTEM: [&str; 19] = [
        "std::os",
        "os::unix",
        "os::windows",
        "os::fd",
        "rustix",
        "libc",
        "windows_sys",
        "sd_notify",
        "notify_rust",
        "signal::unix",
        "signal::windows",
        "/proc",
        "/sys/",
        "\"/dev/",
        "target_os",
        "target_family",
        // On Windows it returns paths that compare unequal to typed ones; os::canonical does not.
        "canonicalize",
        "UnixStream",
        "UnixDatagram",
    ];
    let mut wrong = Vec::new();
    for source in product().iter().filter(|source| source.room() != "os") {
        for (number, line) in source.lines.iter().enumerate() {
            let condition = ["cfg(", "cfg!(", "cfg_attr("].iter().any(|word| line.contains(word));
            let systems = ["unix", "windows"].iter().filter(|_| condition);
            for word in SYSTEM.iter().chain(systems).filter(|word| says(line, word)) {
                wrong.push(format!("{}:{}: {word} belongs in src/os", source.path, number + 1));
            }
        }
    }
    none(wrong);
}

#[test]
fn actors_know_messages_and_not_one_another() {
    let wiring = ["supervisor", "generation", "mesh", "mod", "lib"];
    let common = [
        "alarms",
        "hooks",
        "blocks",
        "gathering",
        "boot",
        "lifeline",
        "messages",
        "policy",
        "send",
        "services",
        "signals",
        "core_actor",
        "cores",
        "notices",
        "stdout_printer",
        "timer",
        "worker",
    ];
    let mut wrong = Vec::new();
    for source in product().iter().filter(|s| s.room() == "actors") {
        if wiring.contains(&source.name()) || source.path.contains("/supervisor/") {
            continue;
        }
        for (number, line) in source.lines.iter().enumerate() {
            let paths = line.match_indices("super::").map(|(at, _)| first(&line[at + 7..]));
            let inside = line.match_indices("crate::").map(|(at, _)| first(&line[at + 7..]));
            for named in paths.chain(inside).filter(|n| n.starts_with(char::is_lowercase)) {
                let beside = root().join(&source.path).with_file_name(format!("{named}.rs"));
                let own = source.path.matches('/').count() > 2 && beside.exists();
                if !own && !common.contains(&named.as_str()) && named != "super" {
                    wrong.push(format!(
                        "{}:{}: an actor must not know {named}; send a message (messages.rs) through a \
                         Recipient that generation.rs hands in",
                        source.path,
                        number + 1
                    ));
                }
            }
        }
    }
    none(wrong);
}

#[test]
fn what_has_a_better_way_is_not_used() {
    let banned: [(&str, &str); 10] = [
        (".unwrap()", "expect(\"why this cannot be\"), or an error that says what state it left"),
        (".do_send(", "actors::send::try_send (may be lost) or send_unbounded (life and death)"),
        ("run_interval(", "one re-armed run_later (actors::core_actor)"),
        ("ctx.wait(", "ctx.spawn, and come back as a message"),
        ("todo!(", "the code, or an error that says what is missing"),
        ("unimplemented!(", "the code, or an error that says what is missing"),
        ("dbg!(", "log::debug!"),
        ("println!(", "the StdoutPrinter in the daemon, terminal_style::print in a command"),
        ("thread::sleep(", "a timer of the actor, or a wait with a bound"),
        ("unsafe ", "a library that has it reviewed, or a call in src/os"),
    ];
    let excused = [
        ("src/actors/send.rs", ".do_send("),
        // A build script talks to cargo.
        ("src/core/pieces/build.rs", "println!("),
        // Commands are synchronous and have no timers.
        ("src/cli/base/client/mod.rs", "thread::sleep("),
        ("src/cli/base/reconnect.rs", "thread::sleep("),
        ("src/cli/base/watch.rs", "thread::sleep("),
        ("src/os/macos/service.rs", "thread::sleep("),
        // A process and a thread that do nothing else.
        ("src/os/windows/supervisor.rs", "thread::sleep("),
        ("src/os/windows/window.rs", "thread::sleep("),
        // These functions run on threads that only read folders, so sleeping delays nothing else.
        ("src/actors/folders/scans.rs", "thread::sleep("),
        ("src/store/folders/scanner/inspect.rs", "thread::sleep("),
        ("src/store/folders/consistent.rs", "thread::sleep("),
        ("src/os/linux/fs/watch.rs", "thread::sleep("),
        // It delays only its own folder, by 30 ms for each file that an unknown program has open.
        ("src/store/folders/applier/in_use.rs", "thread::sleep("),
        // It waits for another daemon's lock, on a thread that serves only that disk.
        ("src/store/replicas/disks/attached.rs", "thread::sleep("),
        // The lock is taken before any actor runs.
        ("src/store/state_dir.rs", "thread::sleep("),
        // File operations block anyway, and this wait is at most half a second.
        ("src/os/windows/fs/error.rs", "thread::sleep("),
    ];
    let mut wrong = Vec::new();
    for source in product() {
        for (number, line) in source.lines.iter().enumerate() {
            for (word, instead) in banned.iter().filter(|(word, _)| line.contains(word)) {
                let os_call = *word == "unsafe " && source.room() == "os";
                if !os_call && !excused.contains(&(source.path.as_str(), word)) {
                    let at = format!("{}:{}", source.path, number + 1);
                    wrong.push(format!("{at}: {word} is not used here; instead: {instead}"));
                }
            }
        }
    }
    none(wrong);
}

#[test]
fn tests_are_not_silently_left_out_and_name_no_machine() {
    let mut wrong = Vec::new();
    let ignore = ["#[", "ignore"].concat();
    let marks = ["full", "system"].map(|tier| format!("{ignore} = \"{tier}: "));
    let homes = [["/ho", "me/"].concat(), ["/wo", "rk/"].concat(), ["/ro", "ot/"].concat()];
    let excused = "/home/bob";
    for source in ["src", "tests"].into_iter().flat_map(sources) {
        for (number, line) in source.lines.iter().enumerate() {
            let at = format!("{}:{}", source.path, number + 1);
            if line.contains(&ignore) && !marks.iter().any(|mark| line.contains(mark)) {
                wrong.push(format!(
                    "{at}: name its tier, full or system, and why: {}…\"]",
                    marks[0]
                ));
            }
            if line.contains(&ignore) {
                let mut below = source.lines[number..].iter();
                let test = below.find(|line| line.contains("fn ")).expect("its test");
                if line.contains(&marks[1]) != test.contains("fn system_") {
                    wrong.push(format!("{at}: exactly the system tests begin with system_"));
                }
            }
            if homes.iter().any(|home| says(&line.replace(excused, ""), home)) {
                wrong.push(format!(
                    "{at}: a path of one machine; use tempfile or env!(\"CARGO_…\")"
                ));
            }
        }
    }
    none(wrong);
}

/// The string literals in a source, each with its first line.
fn texts(code: &str) -> Vec<(usize, String)> {
    let chars: Vec<char> = code.chars().collect();
    let get = |at: usize| chars.get(at).copied().unwrap_or('\0');
    let (mut at, mut found) = (0, Vec::new());
    while at < chars.len() {
        match (get(at), get(at + 1)) {
            ('/', '/') => {
                while at < chars.len() && get(at) != '\n' {
                    at += 1;
                }
            }
            ('\'', '\\') => {
                at += 3;
                while at < chars.len() && get(at) != '\'' {
                    at += 1;
                }
                at += 1;
            }
            ('\'', _) if get(at + 2) == '\'' => at += 3,
            ('"', _) => {
                let line = 1 + chars[..at].iter().filter(|c| **c == '\n').count();
                let mut text = String::new();
                at += 1;
                while at < chars.len() && get(at) != '"' {
                    match (get(at), get(at + 1)) {
                        ('\\', '\n') => {
                            at += 2;
                            while get(at).is_whitespace() {
                                at += 1;
                            }
                            continue;
                        }
                        ('\\', 'n') => text.push('\n'),
                        ('\\', escaped) => text.push(escaped),
                        (c, _) => {
                            text.push(c);
                            at += 1;
                            continue;
                        }
                    }
                    at += 2;
                }
                at += 1;
                found.push((line, text));
            }
            _ => at += 1,
        }
    }
    found
}

/// How a command starts in a product string: inserted where a message is built, or literally in help texts.
const PROGRAM_NAMES: [&str; 3] = ["{KITH} ", "{PROGRAM} ", "kith "];

/// The commands in a text. A command consists of subcommands, flags with their values, quoted words, placeholders, and words
/// that are no prose, such as paths and numbers. Any other word ends it, except in an indented example, where the
/// command is the whole line. Valid values replace the placeholders.
fn commands(text: &str, names: &[&str], program: &Command) -> Vec<Vec<String>> {
    let letter = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '/');
    let mut found = Vec::new();
    for line in text.lines() {
        let example = line.starts_with("  ");
        let mut starts: Vec<_> = names.iter().flat_map(|name| line.match_indices(name)).collect();
        starts.retain(|(at, _)| {
            !line[..*at].ends_with(letter) && !ends_with_determiner(&line[..*at])
        });
        starts.sort_unstable();
        for (start, name) in starts {
            let rest = line[start + name.len()..].split(['|', '>']).next().unwrap_or_default();
            found.extend(command(rest, example, program));
        }
    }
    found
}

/// Whether the next word is a noun, as in "let this node join".
fn ends_with_determiner(text: &str) -> bool {
    const DETERMINERS: [&str; 10] =
        ["a", "another", "any", "each", "every", "no", "one", "that", "the", "this"];
    let last = text.split_whitespace().next_back().unwrap_or_default();
    DETERMINERS.iter().any(|word| last.eq_ignore_ascii_case(word))
}

fn command(rest: &str, example: bool, program: &Command) -> Option<Vec<String>> {
    let (mut verb, mut value, mut quoted) = (program, false, false);
    let mut said = vec!["kith".to_owned()];
    for word in rest.split(' ') {
        let in_quotes = quoted;
        let open = word.strip_prefix('\'');
        quoted = (in_quotes || open.is_some()) && !open.unwrap_or(word).ends_with('\'');
        if in_quotes {
            continue;
        }
        let bare = word.trim_end_matches([',', ';', ':', '.', ')', '?', '"', '`']);
        let flag = bare.trim_start_matches('-');
        let is_flag = flag.len() < bare.len() && flag.starts_with(char::is_alphabetic);
        let capitals = !bare.contains(char::is_lowercase) && bare.contains(char::is_uppercase);
        let filled = bare.contains('{') || capitals && bare.len() > 1;
        let no_prose = bare.contains(['.', '/', '-', '_', '\''])
            || bare.contains(|c: char| c.is_ascii_digit())
            || bare == "true";
        if let Some(below) = verb.find_subcommand(bare) {
            (verb, value) = (below, false);
            said.push(bare.into());
        } else if is_flag {
            let short = |arg: &Arg| arg.get_short().map(String::from);
            let named =
                |arg: &&Arg| arg.get_long() == Some(flag) || short(arg).as_deref() == Some(flag);
            let arg = verb.get_arguments().chain(program.get_arguments()).find(named);
            value = arg.is_some_and(|arg| arg.get_action().takes_values());
            said.push(bare.into());
        } else if filled && !value && std::ptr::eq(verb, program) {
            // The subcommand itself is inserted at run time.
            break;
        } else if said.len() > 1 && !bare.is_empty() && (value || filled || no_prose || example) {
            value = false;
            let sample = match bare {
                "SIZE" => "1MiB",
                "{duration}" => "1d",
                _ => "1",
            };
            said.push(if filled { sample } else { bare }.into());
        } else {
            break;
        }
        if bare.len() < word.len() && !example {
            break;
        }
    }
    (said.len() > 1).then_some(said)
}

/// Users type the commands in messages, so these must be valid.
#[test]
fn commands_and_settings_named_in_texts_are_there() {
    let program = Cli::command();
    let loaded =
        kith_settings::load(&kith_settings::Sources::default()).expect("the defaults are good");
    let keys: Vec<&str> = loaded.describe(false).iter().map(|line| line.key).collect();
    // The first lines of stored files, which nobody types.
    let headers = ["kith folder offers 1\n", "kith members 1\n", "# Written by "];
    let (mut wrong, mut seen) = (Vec::new(), 0);
    for source in product() {
        for (line, text) in texts(&source.lines.join("\n")) {
            if headers.iter().any(|header| text.starts_with(header)) {
                continue;
            }
            let at = format!("{}:{line}", source.path);
            for said in commands(&text, &["node "], &program) {
                wrong.push(format!(
                    "{at}: `node {}` runs Node.js; instead: {{KITH}} or {{PROGRAM}} from text::program, or \
                     `kith` in help; in: {text}",
                    said[1..].join(" ")
                ));
            }
            for said in commands(&text, &PROGRAM_NAMES, &program) {
                seen += 1;
                if let Err(error) = program.clone().try_get_matches_from(&said) {
                    let error = error.to_string();
                    let why = error.lines().next().unwrap_or_default();
                    wrong.push(format!(
                        "{at}: `{}` cannot be typed: {why}; in: {text}",
                        said.join(" ")
                    ));
                }
            }
            for set in text.split("-s ").skip(1) {
                let key = set.split_once('=').map_or("", |(key, _)| key);
                let is_key = key.contains('.') && !key.contains([' ', '{']);
                if is_key && !keys.contains(&key) {
                    wrong.push(format!("{at}: there is no setting {key}; in: {text}"));
                }
            }
        }
    }
    none(wrong);
    assert!(seen > 60, "only {seen} commands were found");
}

/// The help of a command and of all its subcommands, each with the command's name.
fn help_texts(command: &mut Command, found: &mut Vec<(String, String)>) {
    let help = command.render_long_help().to_string();
    found.push((command.get_bin_name().unwrap_or(command.get_name()).to_owned(), help));
    for below in command.get_subcommands_mut().filter(|below| below.get_name() != "help") {
        help_texts(below, found);
    }
}

#[test]
fn the_help_uses_standard_terms() {
    const PARAPHRASES: [(&str, &str); 22] = [
        ("machine", "device"),
        ("machines", "devices"),
        ("peer", "device"),
        ("peers", "devices"),
        ("label", "name"),
        ("alive", "online"),
        ("trash", "history"),
        ("verb", "command"),
        ("verbs", "commands"),
        ("letter", "message"),
        ("letters", "messages"),
        ("reader", "recipient"),
        ("the page", "the web UI"),
        ("the full screen", "the terminal UI"),
        ("carrier", "relay"),
        ("carried link", "relayed connection"),
        ("being read", "scanning"),
        ("stay the same", "synced"),
        ("anew", "again"),
        ("for good", "as a service, or permanently"),
        ("daemon to ask", "kith is not running"),
        ("read again", "reloaded"),
    ];
    let mut program = Cli::command();
    program.build();
    let mut helps = Vec::new();
    help_texts(&mut program, &mut helps);
    assert!(helps.len() > 60, "only {} commands were found", helps.len());
    let mut wrong = Vec::new();
    for (name, help) in helps {
        for line in help.lines() {
            // `letters` and `peers` are the names of released commands.
            let prose =
                line.replace("[alias: letters]", "").replace("[alias: peers]", "").to_lowercase();
            for (word, instead) in PARAPHRASES.iter().filter(|(word, _)| says(&prose, word)) {
                wrong
                    .push(format!("{name} --help says \"{word}\"; instead: {instead}; in: {line}"));
            }
        }
    }
    none(wrong);
}

#[test]
fn nobody_knows_the_daemon_but_main() {
    let knows =
        |s: &Source| s.lines.iter().any(|l| says(l, "crate::daemon") || says(l, "kith::daemon"));
    let who =
        product().into_iter().filter(|s| knows(s) && s.room() != "main" && s.room() != "daemon");
    none(who.map(|s| format!("{}: only main puts a daemon together", s.path)).collect());
}

/// Tests the checks themselves.
#[test]
fn a_path_is_found_however_it_is_written() {
    let source = |text: &str| Source {
        path: "src/core/mesh/x.rs".into(),
        lines: text.lines().map(str::to_owned).collect(),
        test: false,
    };
    let rooms =
        |text: &str| rooms_named(&source(text)).into_iter().map(|(_, r)| r).collect::<Vec<_>>();
    assert_eq!(rooms("use crate::net::tls;"), ["net"]);
    assert_eq!(rooms("let x = crate::api::serve(crate::cli::run());"), ["api", "cli"]);
    assert_eq!(rooms("use crate::{net::tls, store};"), ["net", "store"]);
    assert_eq!(rooms("use crate::{\n    net::tls,\n    store,\n};\nlet a = b;"), ["net", "store"]);
    assert_eq!(
        rooms("kith_net::tls(kith_actors::hooks::X, kith_core::wire::Y)"),
        ["net", "hooks", "wire"]
    );
    assert_eq!(rooms(r#"kith_actors::messages::Stop(kith_nodes, "kith_os::dir")"#), ["actors"]);
    assert!(says("use tokio::time;", "tokio") && !says("use tokios::time;", "tokio"));
    assert!(says("let a = Instant::now();", "Instant") && !says("InstantBook", "Instant"));
    assert_eq!(source("").room(), "mesh");
}

#[test]
fn a_command_is_found_in_prose() {
    let program = Cli::command();
    let named = |text: &str| {
        let found = commands(text, &PROGRAM_NAMES, &program);
        found.iter().map(|said| said[1..].join(" ")).collect::<Vec<_>>()
    };
    assert_eq!(named("{KITH} peers lists them; kith is running"), ["peers"]);
    assert_eq!(
        named("{PROGRAM} get TICKET uses it ({KITH} letters show {id})"),
        ["get 1", "letters show 1"]
    );
    assert_eq!(
        named("kith push --to bob --msg 'at twelve?' --wait"),
        ["push --to bob --msg 'at --wait"]
    );
    assert_eq!(named("kith -c my-net -p alice runs it"), ["-c my-net -p alice"]);
    let leftovers = commands("let this node join; run node peers", &["node "], &program);
    assert_eq!(leftovers, [["kith", "peers"]]);
    assert_eq!(named("it is:\n  date | kith why bob"), ["why bob"]);
    let code = "let a = 'x'; // \"no\"\nlet b = \"one \\\n    two\"; let c = '\"'; f(\"three\")";
    assert_eq!(texts(code), [(2, "one two".into()), (3, "three".into())]);
}

#[test]
fn modules_are_where_their_names_say_and_no_crate_passes_on_another() {
    let attribute = ["#[", "path"].concat();
    let mut wrong = Vec::new();
    for source in ["src", "tests"].into_iter().flat_map(sources) {
        for (number, line) in source.lines.iter().enumerate() {
            let at = format!("{}:{}", source.path, number + 1);
            if line.trim_start().starts_with(&attribute) {
                wrong.push(format!(
                    "{at}: share the file as a module, such as the crate's `testing`"
                ));
            }
            if line.starts_with("pub use kith_") && line.ends_with("*;") {
                wrong.push(format!("{at}: let each user import from that crate"));
            }
        }
    }
    none(wrong);
}
