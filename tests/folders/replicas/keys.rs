//! Keys are printed only when they are asked for. This searches the output of every command and
//! every GET route, on a device that has all kinds of keys.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::process::Child;

use clap::CommandFactory;
use data_encoding::{BASE64_NOPAD, HEXLOWER};
use kith::cli::Cli;
use kith_folders::FolderKey;
use kith_folders::ticket::FolderTicket;
use serde_json::Value;

use super::{CODE, address, replicate};
use crate::common::{Done, control, wait_until};
use crate::folders::machine::{Machine, list, stopped};
use crate::folders::sharing::until_offered;

const SECRET: &str = "planted-secret-of-the-network";

/// The commands that are run, in this order. Each is run with `--json` too, if it takes that flag.
const LINES: &str = "
    status; status lap; devices; graph; members; folders; folders notes; sync; sync notes; sync notes lap
    backup; backup notes; restore notes/a --dry-run; open; invite
    folder list; folder list notes; folder ls; folder ls notes; folder ls ./notes; folder ls notes/d
    folder ls notes --find a; folder ls photos; folder cat notes/a; folder why notes/a; folder members notes
    folder versions notes/a; folder restore notes/a --dry-run; folder log; folder conflicts
    folder find a; folder resolve notes/a; folder wait notes; folder verify notes; folder rekey notes
    folder share notes --with lap; folder rescan notes; folder set notes --confirm-deletes true
    folder confirm notes; folder revert notes --dry-run; folder dismiss notes; folder exclude notes/d
    folder include notes/d; folder free notes/d; folder purge notes --yes; folder pause notes
    folder resume notes; folder recover REPLICA recovered; folder rejoin vps notes
    folder accept photos; folder decline music; folder join TICKET videos; folder move videos films
    folder unshare notes --with lap; folder leave photos
    share notes/a; send notes/a --to lap; get nonsense; receive; transfers; pieces; forget a
    msg lap hello; push --to lap --msg hello; inbox; pull; messages; shout hello; relays
    messages show 0a1b2c3d; messages read lap; messages delete --with lap
    offer 9; offer; forwards; tag; query none --to lap; ping lap; path lap; why lap
    config; config get network.secret; config set log_level debug; config unset log_level; check; reload
    init profile; hooks; hooks test folder-offered; completions bash; version; man; logs
    doctor; doctor --bundle bundle --with-names; mute none; unmute none
    members enable; members accept x; members add lap la; members promote lap; members demote lap
    members recover; rename lap laptop; pin laptop; unpin laptop; connect REPLICA; disconnect laptop
    ban laptop; unban laptop; remove laptop --yes
";

/// The commands that are not searched, each with the reason.
const OTHERS: &[(&str, &str)] = &[
    ("folder ticket", "it asks for a key"),
    ("members recovery-code", "it asks for a key"),
    ("folder add", "it gives a script the ticket of the folder that it has made"),
    ("members reset", "it makes a recovery code"),
    ("events", "it runs beside the others"),
    ("top", "it needs a terminal, and shows what the routes return"),
    ("ssh", "it prints what the other end sends"),
    ("forward", "it prints what the other end sends"),
    ("up", "it changes this machine's services"),
    ("down", "it changes this machine's services"),
    ("uninstall", "it changes this machine's services"),
    ("restart", "it ends the daemon"),
    ("stop", "it ends the daemon"),
    ("leave", "it ends the daemon"),
    ("join", "it runs a daemon"),
    ("serve", "it runs a daemon"),
    ("relaunch", "it runs a daemon"),
    ("trial", "it runs a daemon"),
];

fn lines() -> impl Iterator<Item = &'static str> {
    LINES.split([';', '\n']).map(str::trim).filter(|line| !line.is_empty())
}

/// The command in a line.
fn command_of(line: &str) -> String {
    let root = Cli::command();
    let mut command = &root;
    let mut names = Vec::new();
    for word in line.split(' ') {
        let Some(below) = command.find_subcommand(word) else { break };
        command = below;
        names.push(command.get_name());
    }
    names.join(" ")
}

fn commands_below(command: &clap::Command) -> Vec<String> {
    let mut all = Vec::new();
    for one in command.get_subcommands() {
        let name = one.get_name();
        all.extend((!one.is_subcommand_required_set()).then(|| name.to_owned()));
        all.extend(commands_below(one).iter().map(|below| format!("{name} {below}")));
    }
    all
}

#[test]
fn every_command_is_searched_for_keys_or_has_a_reason_not_to_be() {
    let others = OTHERS.iter().map(|(name, _)| name.to_string());
    let covered = BTreeSet::from_iter(lines().map(command_of).chain(others));
    assert_eq!(covered, BTreeSet::from_iter(commands_below(&Cli::command())));
}

/// The texts that would give away a key.
struct Keys(Vec<String>);

impl Keys {
    fn add_tickets(&mut self, machine: &Machine, folder: &str) {
        for options in [&[][..], &["--read-only"]] {
            let ticket = machine.folder(&[&["ticket", folder], options].concat());
            let parsed: FolderTicket = ticket.trim().parse().expect("a ticket");
            let (FolderKey::Write(key) | FolderKey::Read(key)) = &parsed.key;
            let numbers = format!("{key:?}").replace(' ', "");
            // The end of a ticket changes with the members that are online.
            let forms =
                [ticket[..40].into(), HEXLOWER.encode(key), BASE64_NOPAD.encode(key), numbers];
            self.0.extend(forms);
        }
    }

    fn are_in(&self, output: &str) -> bool {
        let output = output.replace(char::is_whitespace, "");
        self.0.iter().any(|key| output.contains(key))
    }

    #[track_caller]
    fn check(&self, what: &str, output: &str) {
        assert!(!self.are_in(output), "{what} shows a key: {output}");
    }
}

/// Ends a command that runs until it is stopped.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).expect("it is our child");
    }
}

fn search_routes(desk: &Machine, keys: &Keys) {
    let get = |route: &str| {
        control::request(&desk.node().state, &format!("GET {route}"), None).expect("an answer")
    };
    let document = get("/api/openapi.json").into_body().read_to_string().expect("text");
    let document: Value = serde_json::from_str(&document).expect("JSON");
    let file = desk.path("a").display().to_string();
    let mut answered = 0;
    for (path, methods) in document["paths"].as_object().expect("routes") {
        let Some(operation) = methods.get("get") else { continue };
        let mut route = path.clone();
        let mut query = Vec::new();
        for parameter in operation.get("parameters").map_or(&[][..], list) {
            let name = parameter["name"].as_str().expect("a name");
            let value = match name {
                "folder" => "notes",
                "path" if parameter["required"] == true => &file,
                "who" | "by" => "lap",
                _ if parameter["required"] == true => "1",
                _ => continue,
            };
            if parameter["in"] == "path" {
                route = route.replace(&format!("{{{name}}}"), value);
            } else {
                query.push(format!("{name}={value}"));
            }
        }
        let answer = get(&format!("{route}?{}", query.join("&")));
        answered += usize::from(answer.status().is_success());
        let is_stream = answer.body().mime_type() == Some("text/event-stream");
        let lines = BufReader::new(answer.into_body().into_reader()).lines();
        // A stream begins with the present state, and has no end.
        let lines = lines
            .map(|line| line.expect("text"))
            .take_while(|line| !(is_stream && line.is_empty()));
        keys.check(path, &String::from_iter(lines));
    }
    assert!(answered >= 30, "only {answered} routes have answered");
}

#[test]
#[ignore = "full: slow"]
fn no_command_and_no_route_shows_a_key_that_was_not_asked_for() {
    let mut machines = stopped(["desk", "vps", "lap"]);
    for machine in &mut machines {
        machine.env.push(("KITH__NETWORK__SECRET", SECRET.into()));
        machine.env.push(("RUST_LOG", "kith=debug".into()));
        machine.start();
    }
    let [desk, vps, lap] = &machines;
    replicate(&[desk, vps, lap], &[]);
    let followers = [&["events"][..], &["events", "--json"]].map(|args| {
        let file = desk.at(&args.concat());
        let output = File::create(&file).expect("created");
        (Running(desk.node().command(args).stdout(output).spawn().expect("it starts")), file)
    });
    desk.write("a", "text");
    desk.write("d/b", "more text");
    lap.join(desk, &[]);
    lap.sh("mkdir photos music videos");
    lap.node().tell(&["sync", "photos", "desk"]);
    lap.node().tell(&["sync", "music", "desk"]);
    let ticket = lap.folder(&["add", "videos"]);
    until_offered(desk, 2);

    let network_code = desk.node().tell(&["members", "recovery-code"]);
    let network_code =
        network_code.split_whitespace().find(|word| word.starts_with("kithrecover1"));
    let backup_code = fs::read_to_string(desk.at(CODE)).expect("written");
    let mut keys = Keys(vec![SECRET.into(), network_code.expect("a code").into(), backup_code]);
    keys.add_tickets(desk, "notes");
    ["photos", "music", "videos"].iter().for_each(|folder| keys.add_tickets(lap, folder));
    assert!(keys.are_in(&ticket), "the search finds a ticket");

    search_routes(desk, &keys);
    for line in lines() {
        let typed = line.replace("REPLICA", &address(vps)).replace("TICKET", ticket.trim());
        // The first run changes what the second finds, and JSON tells more.
        for flag in [Some("--json"), None] {
            let args = Vec::from_iter(typed.split(' ').chain(flag));
            let parsed = Cli::command().try_get_matches_from(["kith"].iter().chain(&args));
            if let Err(error) = parsed {
                assert!(flag.is_some(), "{line}: {error}");
                continue;
            }
            let mut command = desk.node().command(&args);
            command.env("KITH__NETWORK__SECRET", SECRET);
            if line.starts_with("folder re") {
                command.stdin(File::open(desk.at(CODE)).expect("there"));
            }
            let done = Done::of(command.output().expect("it starts"));
            keys.check(&args.join(" "), &(done.stdout + &done.stderr));
        }
    }
    keys.check("the bundle", &fs::read_to_string(desk.at("bundle")).expect("written"));
    keys.check("the log", &desk.log());
    for (_running, file) in &followers {
        let events = || fs::read_to_string(file).expect("there");
        wait_until("the events are printed", || events().contains("photos"));
        keys.check("events", &events());
    }
}
