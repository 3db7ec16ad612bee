//! The verbs `check`, `config` and `init`, which need no daemon.

use std::fs;
use std::io::Write;
use std::path::Path;

use data_encoding::HEXLOWER;
use kith_actors::messages::SettingRow;
use kith_api::shapes::{Checked, Config, Shaped, Wrong};
use kith_os::{access, canonical};
use kith_settings::{
    ALIASES, Problems, Sources, check_profile_name, config_home, edit, in_settings, ports,
    process_environment,
};
use kith_text::program::KITH;
use kith_text::{escape_to, in_shell, tame};
use serde::Serialize;

use super::listening;
use crate::cli::base::environment_file::environment_variables;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::layout::{Column, Table};
use crate::cli::base::output::pretty;
use crate::cli::base::own_node::{ENVIRONMENT_FILE, HOME};
use crate::cli::base::program_name::{called, typed};
use crate::cli::base::terminal_style::{TerminalStyle, print, print_aside};

/// Port of the first profile in a directory. Other profiles get the next free ports.
const FIRST_PORT: u16 = 8090;
const WARNING_COLUMNS_MAX: usize = 400;
/// Maximum width of a value and of its origin, in columns.
const TEXT_COLUMNS_MAX: usize = 4096;

#[derive(Clone, Debug, Default)]
pub struct ValidSettings {
    /// All settings with their origins, secrets redacted.
    pub rows: Vec<SettingRow>,
    /// Warnings about harmless settings that are probably mistakes.
    pub warnings: Vec<String>,
}

pub type LoadSettings = fn(&Flags) -> Result<ValidSettings, Problems>;

/// `node check`: reports that the settings are valid, or lists all errors.
pub fn check(flags: &Flags, effective: LoadSettings, json: bool) -> Result<(), CliError> {
    let mut read = effective(flags);
    if let Ok(valid) = &mut read {
        valid.warnings.extend(listening::listen_warning(flags));
        let file = flags.sources().config_dir.map(|dir| dir.join(ENVIRONMENT_FILE));
        let unread = file.and_then(|file| environment_variables(&file).err());
        valid.warnings.extend(unread.map(|error| format!("not checked: {}", error.in_short())));
    }
    if json {
        let checked = match &read {
            Ok(ValidSettings { rows, warnings }) => Checked {
                good: true,
                settings: Some(rows.len()),
                problems: Vec::new(),
                warnings: warnings.clone(),
            },
            Err(Problems(all)) => Checked {
                good: false,
                settings: None,
                problems: all.iter().map(Wrong::from).collect(),
                warnings: Vec::new(),
            },
        };
        print(&as_json(checked)?)?;
        // The errors are printed already; only the exit status is left.
        return read.map(drop).map_err(|_| CliError::usage("", "", ""));
    }
    let good = read.map_err(|problems| CliError::settings(&problems))?;
    warn(&good.warnings);
    print(&format!("{} settings, all valid\n", good.rows.len()))
}

fn warn(warnings: &[String]) {
    let line = |text: &String| format!("warning: {}\n", tame(text, WARNING_COLUMNS_MAX));
    let lines: String = warnings.iter().map(line).collect();
    print_aside(&lines);
}

fn as_json(shape: impl Serialize) -> Result<String, CliError> {
    let value = serde_json::to_value(Shaped::new(shape)).map_err(|error| {
        CliError::new(Exit::Internal, "cannot write JSON", error.to_string(), "")
    })?;
    Ok(pretty(&value))
}

/// `node config`: prints the settings for this command line.
pub fn config(
    flags: &Flags,
    effective: LoadSettings,
    json: bool,
    origin: bool,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let good = effective(flags).map_err(|problems| CliError::settings(&problems))?;
    warn(&good.warnings);
    let config = Config::of(good.rows, origin);
    if !json {
        return print(&table(&config, style));
    }
    print(&as_json(config)?)
}

/// Formats settings as a table: key, value, and the origin if there is one. A terminal also shows the aliases.
pub fn table(config: &Config, style: TerminalStyle) -> String {
    let origins = config.settings.iter().any(|s| s.origin.is_some());
    // Keys and file names are cut at the front, because their ends are more specific. 38 columns
    // distinguish all keys; terminals with less than 60 columns have no room for that.
    let key_min = if style.columns.is_some_and(|columns| columns < 60) { 18 } else { 38 };
    let columns = [
        Column::new("KEY").cut_front(key_min),
        Column::new("VALUE").cut(10),
        Column::new("FROM").cut_front(8),
    ];
    let mut table = Table::new(if origins { &columns } else { &columns[..2] }, style);
    for setting in &config.settings {
        let value = escape_to(&setting.value.to_string(), TEXT_COLUMNS_MAX);
        let from = setting.origin.as_deref().map(|from| escape_to(from, TEXT_COLUMNS_MAX));
        let row = [Some(setting.key.clone()), Some(value), from];
        table.row(row.into_iter().flatten().map(Into::into));
    }
    if style.terminal { format!("{}\n{}", table.lines(), aliases(style)) } else { table.lines() }
}

fn aliases(style: TerminalStyle) -> String {
    let mut table = Table::new(&[Column::new("ALIAS"), Column::new("KEY").cut_front(18)], style);
    for (alias, key) in ALIASES {
        table.row([alias, key].map(|text| text.to_string().into()));
    }
    let hint = format!("change one with: {KITH} config set ALIAS VALUE");
    format!("{}\n{hint}\n", table.lines())
}

/// `node init`: creates a profile in `dir` or in the user's own settings, with its state in `state` if
/// given. Overwrites nothing. The printed commands work in any directory.
pub fn init(flags: &Flags, dir: Option<&Path>, state: Option<&Path>) -> Result<(), CliError> {
    let written = match dir {
        Some(dir) => write_profile(flags, dir, false, state),
        None => match config_home(&process_environment()) {
            Some(own) => write_profile(flags, &own, true, state),
            None => {
                Err(cannot("HOME is not set", &format!("name a directory: {} init DIR", typed())))
            }
        },
    };
    print(&written?)
}

/// Writes a profile to `dir` and returns the text to print. `own` means that `dir` is the user's own
/// settings directory, which needs no `-c`.
fn write_profile(
    flags: &Flags,
    dir: &Path,
    own: bool,
    state: Option<&Path>,
) -> Result<String, CliError> {
    let profile = flags.profile.as_deref().unwrap_or(HOME);
    check_profile_name(profile).map_err(|problem| {
        CliError::usage("cannot write the profile", &problem.to_string(), "choose another name")
    })?;
    for (key, path) in [("network.controller.target.path", Some(dir)), ("state.dir", state)] {
        let Some(path) = path else { continue };
        let quoted = toml::Value::from(path.to_string_lossy().as_ref()).to_string();
        edit::parse_value(key, &quoted).map_err(|error| {
            CliError::usage("cannot write the profile", &error.to_string(), "choose another path")
        })?;
    }
    let files = [format!("network/{profile}.toml"), format!("peers/{profile}.json")];
    for file in &files {
        let file = dir.join(file);
        if file.exists() {
            let why = format!("{} exists", file.display());
            let remedy = if own {
                format!(
                    "start it with: {} -p {profile}; or choose another profile with -p",
                    typed()
                )
            } else {
                "choose another directory, or another profile with -p".into()
            };
            return Err(cannot(&why, &remedy));
        }
    }
    let made = fs::create_dir_all(dir).and_then(|()| canonical(dir));
    let dir = made.map_err(|error| cannot(&format!("{}: {error}", dir.display()), ""))?;
    let [settings, peers] = files.map(|file| dir.join(file));
    let env = process_environment();
    let sources = Sources { config_dir: (!own).then(|| dir.clone()), env, ..Sources::default() };
    let utf8 = |path: &Path| {
        let path = in_settings(path, &sources).to_str().map(ToOwned::to_owned);
        path.ok_or_else(|| {
            CliError::usage("cannot write the profile", "the path is not UTF-8", "choose another")
        })
    };
    let state = state.map(utf8).transpose()?;
    // Profiles in one directory should link with each other, so they get no secret. A user's own node gets
    // a random one, so that strangers cannot join.
    let secret = own.then(kith_store::random_secret).transpose();
    let secret = secret.map_err(|error| cannot(&error.to_string(), ""))?;
    // The default profile has the same name on all machines, so it cannot be the label.
    let label = kith_os::program::host_name().filter(|_| own && profile == HOME);
    let text = starter(
        label.as_deref().unwrap_or(profile),
        free_port(&dir),
        &utf8(&peers)?,
        state.as_deref(),
        secret.as_ref(),
    );
    let mode = if own { 0o600 } else { 0o666 };
    write_new(&settings, &text, mode)?;
    write_new(&peers, "[]\n", mode)?;
    let config = if own { String::new() } else { format!(" -c {}", in_shell(dir.display())) };
    Ok(format!(
        "wrote {}\nwrote {}\nstart it with: {}{config} -p {}\n",
        in_shell(settings.display()),
        in_shell(peers.display()),
        typed(),
        in_shell(profile)
    ))
}

/// The first port that no profile in this directory uses.
fn free_port(dir: &Path) -> u16 {
    let taken = ports(dir);
    (FIRST_PORT..=u16::MAX).find(|port| !taken.contains(port)).unwrap_or(FIRST_PORT)
}

/// The content of a new profile.
fn starter(
    label: &str,
    port: u16,
    peers: &str,
    state: Option<&str>,
    secret: Option<&[u8; 32]>,
) -> String {
    // A JSON string is also a valid TOML string.
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let state = state.map_or_else(String::new, |dir| {
        format!(
            "\n[state]\n# Holds the key, the address book and the messages.\ndir = {}\n",
            quoted(dir)
        )
    });
    let secret = secret.map_or_else(String::new, |secret| {
        format!(
            "\n[network]\n# Only nodes with the same secret connect; {} invite passes it on. Keep this file private.\n\
             secret = \"{}\"\n",
            called(),
            HEXLOWER.encode(secret)
        )
    });
    format!(
        "# Settings of this node. Anything that is not set here has its default;\n\
         # {} config --origin prints all settings and where they come from.\n\
         \n\
         # The name that others see.\n\
         label = {}\n\
         {secret}\
         \n\
         [network.controller.listen]\n\
         # The port other nodes connect to.\n\
         port = {port}\n\
         \n\
         [network.controller.target]\n\
         # Nodes to join first: a JSON array of addresses, [\"192.0.2.7:8090\", \"[::1]:8095\"].\n\
         path = {}\n\
         {state}",
        called(),
        quoted(label),
        quoted(peers)
    )
}

fn write_new(path: &Path, content: &str, mode: u32) -> Result<(), CliError> {
    let write = || {
        fs::create_dir_all(path.parent().unwrap_or(Path::new(".")))?;
        access::create_new(path, mode)?.write_all(content.as_bytes())
    };
    write().map_err(|error| cannot(&format!("{}: {error}", path.display()), ""))
}

fn cannot(why: &str, remedy: &str) -> CliError {
    CliError::new(Exit::Failed, "cannot write the profile", why.into(), remedy)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use kith_settings::{SettingProblem, load};

    use super::*;

    #[test]
    fn a_new_profile_can_be_read_and_is_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("con \"fig\"");
        let flags = |profile: &str| Flags { profile: Some(profile.into()), ..Flags::default() };
        let write = |profile, dir: &Path, state| write_profile(&flags(profile), dir, false, state);
        let read = |profile: &str, dir: &Path| {
            let flags = Flags { config: Some(dir.to_path_buf()), ..flags(profile) };
            load(&Sources { env: Vec::new(), working_dir: None, ..flags.sources() }).unwrap()
        };
        let told = write("alice", &config, None).unwrap();
        let real = config.canonicalize().unwrap();
        assert!(
            told.contains(&format!(": {} -c '{}' -p alice\n", typed(), real.display())),
            "{told}"
        );
        let alice = read("alice", &config);
        assert_eq!(alice.settings.label, "alice");
        let peers = &alice.settings.network.controller.target.path;
        assert_eq!(fs::read_to_string(peers).unwrap(), "[]\n");
        assert_eq!(write("bob", &config, None).map(drop), Ok(()));
        let ports = ["alice", "bob"]
            .map(|name| read(name, &config).settings.network.controller.listen.port);
        assert_eq!(ports, [8090, 8091], "both can run");

        fs::write(config.join("network/alice.toml"), "mine").unwrap();
        fs::remove_file(config.join("peers/alice.json")).unwrap();
        assert!(write("alice", &config, None).is_err());
        assert_eq!(fs::read_to_string(config.join("network/alice.toml")).unwrap(), "mine");
        assert!(!config.join("peers/alice.json").exists(), "nothing half done");

        let secret = |name: &str, own: bool| {
            let dir = dir.path().join(name);
            write_profile(&flags("home"), &dir, own, None).unwrap();
            read("home", &dir).settings.network.secret
        };
        assert!(secret("open", false).is_empty());
        let own = [secret("own", true), secret("other", true)];
        assert!(own[0].expose().len() == 64 && own[0] != own[1], "nobody can guess it");
        let about = fs::metadata(dir.path().join("own/network/home.toml")).unwrap();
        assert_eq!(about.permissions().mode() & 0o777, 0o600);

        let b = dir.path().join("b");
        assert_eq!(write("alice", &b, Some(Path::new("/srv/a \"b\""))).map(drop), Ok(()));
        assert_eq!(read("alice", &b).state_dir.as_deref(), Some(Path::new("/srv/a \"b\"")));
    }

    #[test]
    fn all_that_is_wrong_is_told() {
        let problem = |text: &str| SettingProblem::NotAssignment { text: text.into() };
        let wrong: LoadSettings = |_| {
            let problem = |text: &str| SettingProblem::NotAssignment { text: text.into() };
            Err(Problems(vec![problem("a"), problem("b")]))
        };
        let trouble = check(&Flags::default(), wrong, false).err().unwrap();
        assert_eq!(trouble, CliError::settings(&Problems(vec![problem("a"), problem("b")])));
        assert!(format!("{trouble:?}").contains("-s b: expected key=value"));
        // The errors are in the JSON output, so no message is printed.
        let told = check(&Flags::default(), wrong, true).err().unwrap();
        assert_eq!((told.exit(), told.in_short().as_str()), (Exit::Usage, ""));
    }

    #[test]
    fn settings_are_a_table() {
        let row = |key: &str, value: serde_json::Value| SettingRow {
            key: key.into(),
            value,
            origin: Some("default".into()),
        };
        let rows = vec![row("label", "al\x1bice".into()), row("network.period", 5.into())];
        insta::assert_snapshot!(table(&Config::of(rows.clone(), false), TerminalStyle::default()), @r#"
    KEY             VALUE
    label           "al\\u001bice"
    network.period  5
    "#);
        insta::assert_snapshot!(table(&Config::of(rows, true), TerminalStyle::default()), @r#"
    KEY             VALUE           FROM
    label           "al\\u001bice"  default
    network.period  5               default
    "#);
    }

    #[test]
    fn only_a_terminal_shows_the_aliases() {
        for terminal in [true, false] {
            let style = TerminalStyle { terminal, ..TerminalStyle::default() };
            let text = table(&Config::of(Vec::new(), false), style);
            assert_eq!(text.contains("download_dir      pieces.dir"), terminal, "{text}");
        }
    }

    #[test]
    fn init_writes_nothing_that_the_daemon_would_refuse() {
        let dir = tempfile::tempdir().unwrap();
        for (profile, config, state) in [
            ("büro", "c", "s"),
            ("../x", "c", "s"),
            ("", "c", "s"),
            ("a", "c\n", "s"),
            ("a", "c", "s\t"),
        ] {
            let flags = Flags { profile: Some(profile.into()), ..Flags::default() };
            let written =
                write_profile(&flags, &dir.path().join(config), false, Some(Path::new(state)));
            assert_eq!(written.unwrap_err().exit(), Exit::Usage);
            assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
        }
    }
}
