use super::*;
use crate::cli::args;

fn words(line: &str) -> Line {
    line.split(' ').map(str::to_owned).collect()
}

fn error(line: &str) -> String {
    args::read(format!("kith {line}").split(' ').map(Into::into)).unwrap_err().to_string()
}

#[test]
fn a_wrong_guess_gets_the_right_line() {
    for (guess, right) in [
        ("send a.txt desk", "send a.txt --to desk"),
        ("-p bob send desk nas a.txt --wait", "-p bob send a.txt --wait --to desk,nas"),
        ("--token secret file cp a.txt desk:", "--token TOKEN send a.txt --to desk"),
        ("folder share notes desk nas", "folder share notes --with desk,nas"),
        ("folder share notes desk --send-only", "folder share notes --read-only --with desk"),
        ("offer 22 desk", "offer 22 --to desk"),
        ("forward nas 8096", "forward nas:8096"),
        ("forward nas:80 8080", "forward 8080 nas:80"),
        ("forward -L 8080:localhost:80 nas", "forward 8080 nas:80"),
        ("sync pause notes", "folder pause notes"),
        ("backup list", "backup"),
        ("sync status notes", "folder status notes"),
        ("cp desk:notes/a .", "folder cat notes/a"),
        ("sync ignore notes build", "folder exclude notes/build"),
        ("ignore a b", "folder exclude a b"),
        ("promote desk", "members promote desk"),
        ("event deploy $1;x", "shout --topic deploy '$1;x'"),
        ("send desk --text hello", "msg desk hello"),
        ("backup ls latest", "folder ls FOLDER"),
        ("restore latest --target copy", "restore FOLDER --to copy"),
        ("backup stats nas", "backup"),
        ("force-leave desk", "remove --help"),
    ] {
        assert!(
            error(guess).ends_with(&format!("try: node {right}\n")),
            "{guess}: {}",
            error(guess)
        );
    }
    assert!(error("sync ignore notes *.tmp").contains("try: echo '*.tmp' >> notes/.kithignore"));
}

#[test]
fn every_subcommand_is_named_at_the_top_level() {
    let all = args::command();
    let mut command = all.clone();
    for group in all.get_subcommands() {
        for name in group.get_subcommands().map(Command::get_name) {
            let is_taken = all.find_subcommand(name).is_some() || name == "log";
            let named = corrections(&mut command, &words(name));
            assert!(
                is_taken
                    || named
                        .iter()
                        .any(|line| line.starts_with(&[group.get_name().into(), name.into()])),
                "{name}: {named:?}"
            );
        }
    }
}

#[test]
fn every_row_leads_to_a_command_and_none_to_a_destructive_one() {
    let mut command = args::command();
    for (_, ours) in WORDS.iter().filter(|(theirs, _)| !theirs.starts_with('-')) {
        let line = words(&format!("kith {} --help", ours.replace(['$'], "")));
        let kind = command.try_get_matches_from_mut(&line).unwrap_err().kind();
        let is_known = !matches!(kind, ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument);
        assert!(is_known || WORDS.iter().any(|row| replace(&line[1..], row).is_some()), "{ours}");
        assert!(
            ours.ends_with("--help")
                || ours.ends_with("--dry-run")
                || line
                    .iter()
                    .take(3)
                    .all(|word| word == "--stop" || !DESTRUCTIVE.contains(&&**word)),
            "{ours}"
        );
    }
}

#[test]
fn no_tip_is_an_opposite_or_destructive() {
    for (guess, tip) in [
        ("folder add d --send-only", "--receive-only"),
        ("sync d --send-only", "sync d --read-only"),
        ("restor", "remove"),
        ("folder resolve --keep both", "backup"),
        ("remote", "remove"),
        ("step", "stop"),
        ("folder merge", "purge"),
        ("folder unexclude", "'exclude"),
        ("reconnect", "disconnect"),
    ] {
        assert!(!error(guess).contains(tip), "{}", error(guess));
    }
    assert!(error("stauts").contains("'status'"));
}

proptest::proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig::with_cases(48))]
    #[test]
    fn any_correction_is_a_valid_line(line in "(send|forward|sync|cp|find|offer|)( (-|--to|-r|-p|:|a:1|7|add|ü|)){0,5}") {
        let mut command = args::command();
        for right in corrections(&mut command, &words(&line)) {
            let parsed = command.try_get_matches_from_mut([String::new()].iter().chain(&right));
            proptest::prop_assert!(!parsed.is_err_and(|error| error.use_stderr()));
        }
    }
}
