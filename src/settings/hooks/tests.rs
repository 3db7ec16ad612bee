use std::fs;
use std::os::unix::fs::PermissionsExt;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tempfile::TempDir;

use super::*;
use crate::{Sources, choose, diff, load};
use kith_base::text::variant_name;
use strum::VariantArray;

const HOOK: &str = "[[hooks]]\nevent = 'node-down'\ncommand = 'notify hunter2'\n";
const QUERY: &str = "[[hooks]]\nevent = 'query'\nname = 'load'\nallow = '*'\ncommand = 'hunter2'\n";

fn config(profile: &str) -> (TempDir, Sources) {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("network")).unwrap();
    fs::write(dir.path().join("network/home.toml"), profile).unwrap();
    let sources = Sources {
        config_dir: Some(dir.path().into()),
        profile: Some("home".into()),
        env: vec![("HOME".into(), "/home/bob".into())],
        chosen: Some(String::new()),
        ..Sources::default()
    };
    (dir, sources)
}

#[test]
fn hooks_of_both_files_are_read_in_order() {
    let (dir, sources) = config(
        "label = 'x'\n\n[[hooks]]\nname = 'alert'\nnode = 'nas'\nfolder = ['notes', '~/Photos']\n\
         event = ['node-up', 'folder-synced']\ncommand = ['~/bin/alert', '', '~/as is']\n\
         hold = '5m'\ntimeout = 2\n[network]\nperiod = 5\n",
    );
    fs::write(dir.path().join("network/default.toml"), HOOK).unwrap();
    let loaded = load(&sources).unwrap();
    let [plain, full] = &loaded.hooks[..] else { panic!("{:?}", loaded.hooks) };
    assert_eq!((plain.name.as_str(), plain.hold), ("default.toml:1", DEFAULT_HOLD));
    assert!(plain.command == HookCommand::Shell("notify hunter2".into()));
    let arguments = vec![String::new(), "~/as is".into()];
    let expected = Hook {
        name: "alert".into(),
        file: dir.path().join("network/home.toml"),
        line: 3,
        events: vec![EventKind::NodeUp, EventKind::FolderSynced],
        command: HookCommand::Program("/home/bob/bin/alert".into(), arguments),
        nodes: vec!["nas".into()],
        folders: vec!["notes".into(), "/home/bob/Photos".into()],
        tags: Default::default(),
        topics: Vec::new(),
        allow: Vec::new(),
        hold: Duration::from_secs(300),
        timeout: Duration::from_secs(2),
        disabled: None,
    };
    assert_eq!(full, &expected);
    let shown = format!("{loaded:?} {:?} {:?} {plain:?}", loaded.describe(true), loaded.explain());
    assert!(!shown.contains("hunter2"));
}

#[test]
fn each_mistake_is_reported_with_its_line_and_without_the_command() {
    for (text, line, expected) in [
        (format!("{HOOK}timout = 5"), 4, "did you mean timeout?"),
        (format!("{HOOK}url = 'hunter2'"), 4, "a hook has event, command"),
        (format!("{HOOK}timeout = 0"), 4, "expected seconds from 0.1"),
        (format!("{HOOK}hold = nan"), 4, "expected seconds from 1"),
        (format!("{HOOK}folder = 'notes'"), 4, "does not apply"),
        (format!("{HOOK}node = []"), 4, "non-empty"),
        (format!("{HOOK}[[hooks]]\nevent = 'online'"), 4, "missing"),
        (HOOK.replace("node-down", "down"), 2, "unknown event \"down\"; expected node-down, "),
        (HOOK.replace("'notify hunter2'", "['hunter2', 1]"), 3, "list of strings"),
        (HOOK.replace("'notify hunter2'", "\"hunter2\\u0000\""), 3, "NUL"),
        (HOOK.replace("'notify hunter2'", "' '"), 3, "non-empty"),
        (HOOK.replace("[[hooks]]", "[hooks]"), 1, "[[hooks]] table"),
        ("hooks = ['hunter2']".into(), 1, "[[hooks]] table"),
        ("'hooks.command' = 'hunter2'".into(), 1, "[[hooks]] table"),
        (format!("{HOOK}tag = 'role='"), 4, "invalid value"),
        (format!("{HOOK}topic = 'deploy'"), 4, "does not apply"),
        (format!("{HOOK}allow = '*'"), 4, "does not apply"),
        (format!("{QUERY}tag = 'role=admin'"), 6, "does not apply"),
        (format!("{QUERY}node = 'desk'"), 6, "does not apply"),
        (QUERY.replace("allow = '*'", ""), 1, "the devices that may run it"),
        (QUERY.replace('*', "5fbbee76"), 4, "all 64 digits"),
        (QUERY.replace("load", "a b"), 3, "A-Z a-z"),
        (QUERY.replace("'query'", "['query', 'online']"), 2, "other events"),
        (QUERY.repeat(2), 6, "another hook"),
        (HOOK.repeat(HOOKS_MAX + 5), 3 * HOOKS_MAX + 1, "the limit is 64"),
    ] {
        let problems = load(&config(&text).1).expect_err(&text);
        let message = problems.to_string();
        assert_eq!(problems.0.len(), 1, "{message}");
        assert!(message.contains(&format!("home.toml:{line})")), "{message}");
        assert!(message.contains(expected) && !message.contains("hunter2"), "{message}");
    }
}

#[test]
fn no_other_layer_can_define_a_hook() {
    let inline = "[{event = 'node-down', command = 'hunter2'}]";
    let (_dir, plain) = config("");
    for sources in [
        Sources { chosen: Some(HOOK.into()), ..plain.clone() },
        Sources { sets: vec![format!("hooks={inline}")], ..plain.clone() },
        Sources { env: vec![("KITH__HOOKS".into(), inline.into())], ..plain.clone() },
        Sources {
            env: vec![("KITH__HOOKS__0__COMMAND".into(), "hunter2".into())],
            ..plain.clone()
        },
    ] {
        let message = load(&sources).unwrap_err().to_string();
        assert!(message.contains("can only be defined in a profile"), "{message}");
        assert!(!message.contains("hunter2"), "{message}");
    }
    assert!(choose("", "hooks", Some(inline)).is_err());
    let smuggled = choose("", "log.levels", Some(&format!("\"info\"\n{HOOK}"))).unwrap();
    assert!(!smuggled.parse::<toml::Table>().unwrap().contains_key("hooks"), "{smuggled}");
}

#[test]
fn hooks_in_a_file_that_others_can_write_are_disabled() {
    let (dir, sources) = config(HOOK);
    let before = load(&sources).unwrap();
    assert_eq!((&before.hooks[0].disabled, before.warnings.len()), (&None, 0));
    let file = dir.path().join("network/home.toml");
    fs::set_permissions(&file, fs::Permissions::from_mode(0o666)).unwrap();
    let after = load(&sources).unwrap();
    assert!(after.hooks[0].disabled.as_ref().unwrap().contains("chmod go-w"));
    assert!(after.warnings[0].contains("are disabled"), "{:?}", after.warnings);
    assert_eq!(diff(&before, &after).applied[0].key, "hooks");
    assert_eq!(diff(&after, &after).applied, []);
}

#[test]
fn names_of_events_are_the_same_in_json() {
    for &kind in EventKind::VARIANTS {
        assert_eq!(EventKind::named(variant_name(kind)), Some(kind));
    }
}

fn line() -> impl Strategy<Value = String> {
    let values =
        ["'node-up'", "['online', 'x']", "[]", "''", "-1", "1e300", "5", "'~x'", "{}", "[[1]]"];
    let key = prop::sample::select(FIELDS.to_vec());
    (key, prop::sample::select(values.to_vec())).prop_map(|(key, value)| format!("{key} = {value}"))
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_table_becomes_a_usable_hook_or_a_problem(lines in prop::collection::vec(line(), 0..5)) {
        let text = format!("[[hooks]]\n{}", lines.join("\n"));
        let mut reader = HookReader::default();
        reader.read(Path::new("home.toml"), &text, &[]);
        if text.parse::<toml::Table>().is_ok() {
            prop_assert_ne!(reader.hooks.is_empty(), reader.problems.is_empty());
        }
        for hook in reader.hooks {
            prop_assert!(!hook.events.is_empty() && !hook.hold.is_zero() && !hook.timeout.is_zero());
        }
    }
}

#[test]
fn a_command_of_several_lines_is_the_same_with_any_line_ends() {
    let profile = "[[hooks]]\nevent = 'node-down'\ncommand = '''\nset -e\necho > list\n'''\n";
    let read = |end| load(&config(&profile.replace('\n', end)).1);
    for end in ["\n", "\r\n", "\r"] {
        let command = read(end).unwrap().hooks.remove(0).command.clone();
        assert!(command == HookCommand::Shell("set -e\necho > list\n".into()), "{end:?}");
    }
}
