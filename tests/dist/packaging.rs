//! The files in `dist/`: the unit, the package, the image and the examples match each other, and are valid
//! for the programs that read them.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::common::{Done, run, skipped};

const UNIT: &str = "dist/systemd/kith.service";
/// The unit for users, which is installed but not enabled.
const USER_UNIT: &str = "dist/systemd/user/kith.service";

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).into()
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

fn home() -> TempDir {
    tempfile::tempdir().expect("a directory")
}

/// Runs a program. If it is not installed, prints that and returns `None`.
fn done(program: &str, args: &[&str]) -> Option<Done> {
    match Command::new(program).args(args).env("SYSTEMD_COLORS", "0").output() {
        Ok(output) => Some(Done::of(output)),
        Err(_) => {
            skipped(&format!("{program} is not installed"));
            None
        }
    }
}

/// The last value of a key in the unit.
fn unit(key: &str) -> String {
    value(UNIT, key)
}

fn value(unit: &str, key: &str) -> String {
    let text = read(unit);
    let line = text.lines().rev().find_map(|line| line.strip_prefix(&format!("{key}=")));
    line.unwrap_or_else(|| panic!("no {key} in {unit}")).to_owned()
}

#[test]
fn the_unit_is_one() {
    let text = read(UNIT);
    let mut section = "";
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_prefix('[') {
            Some(name) => section = name.trim_end_matches(']'),
            None => {
                assert!(line.split_once('=').is_some_and(|(key, _)| !key.contains(' ')), "{line}")
            }
        }
        assert!(["Unit", "Service", "Install"].contains(&section), "{section}");
    }
    for (key, value) in [
        ("Type", "notify"),
        ("User", "kith"),
        ("Restart", "on-failure"),
        // The exit status for invalid settings.
        ("RestartPreventExitStatus", "2"),
        ("KillMode", "mixed"),
        // The number of restarts is not limited.
        ("StartLimitIntervalSec", "0"),
        ("ExecReload", "/bin/kill -HUP $MAINPID"),
    ] {
        assert_eq!(unit(key), value, "{key}");
    }
    for key in ["WatchdogSec", "TimeoutStopSec", "LimitNOFILE"] {
        assert!(!unit(key).is_empty(), "{key}");
    }
}

#[test]
#[ignore = "system: needs systemd-analyze"]
fn system_systemd_takes_the_unit_and_finds_it_well_walled() {
    let home = home();
    let file = home.path().join("kith.service");
    // The program is not installed on the machine that verifies the unit.
    let here = read(UNIT).replace("/usr/bin/kith", env!("CARGO_BIN_EXE_kith"));
    fs::write(&file, here).expect("ours");
    let file = file.to_string_lossy();
    let Some(verified) = done("systemd-analyze", &["verify", "--man=no", &file]) else { return };
    // systemd also reads other units of this machine and may complain about them.
    let ours: Vec<&str> = verified.stderr.lines().filter(|line| line.contains("kith")).collect();
    assert_eq!(ours, Vec::<&str>::new(), "{verified:?}");
    let args = ["security", "--offline=true", "--no-pager", "--threshold=15", &file];
    let security = done("systemd-analyze", &args).expect("it is installed");
    assert_eq!(security.code, Some(0), "above 1.5: {}", security.stdout);
    assert!(security.stdout.contains("exposure level"), "{security:?}");
}

/// A user's systemd has no privileges, so directives that need some would prevent the start.
#[test]
#[ignore = "system: needs systemd-analyze"]
fn system_a_users_unit_is_taken_by_a_users_systemd() {
    for (key, expected) in [
        ("Type", "notify"),
        ("ExecStart", "/usr/bin/kith -p home"),
        ("RestartPreventExitStatus", "2"),
        ("KillMode", "mixed"),
        ("WantedBy", "default.target"),
    ] {
        assert_eq!(value(USER_UNIT, key), expected, "{key}");
    }
    for key in ["WatchdogSec", "TimeoutStopSec", "LimitNOFILE", "ExecReload"] {
        assert_eq!(value(USER_UNIT, key), unit(key), "{key}");
    }
    let text = read(USER_UNIT);
    let needs_rights =
        ["User=", "Group=", "AmbientCapabilities=", "Private", "Protect", "StateDirectory="];
    for key in needs_rights {
        assert!(!text.lines().any(|line| line.starts_with(key)), "{key}");
    }
    let home = home();
    let file = home.path().join("kith.service");
    fs::write(&file, text.replace("/usr/bin/kith", env!("CARGO_BIN_EXE_kith"))).expect("ours");
    let mut analyze = Command::new("systemd-analyze");
    analyze.args(["--user", "verify", "--man=no"]).arg(&file);
    let Ok(output) = analyze.env("XDG_RUNTIME_DIR", home.path()).output() else {
        return skipped("systemd-analyze is not installed");
    };
    let verified = Done::of(output);
    let ours: Vec<&str> = verified.stderr.lines().filter(|line| line.contains("kith")).collect();
    assert_eq!((verified.code, ours), (Some(0), Vec::new()), "{verified:?}");
}

/// The unit, the package, the verbs and the maintainer scripts must use the same paths.
#[test]
fn everybody_means_the_same_places() {
    // packing.rs checks that the package puts the binary and the configuration there.
    assert_eq!(unit("ExecStart"), "/usr/bin/kith -c /etc/kith");
    assert_eq!(unit("EnvironmentFile"), "-/etc/kith/environment");
    let state = format!("/var/lib/{}", unit("StateDirectory"));
    assert_eq!(unit("WorkingDirectory"), state);
    let settings: toml::Table = read("dist/debian/default.toml").parse().expect("TOML");
    assert_eq!(settings["state"]["dir"].as_str(), Some(state.as_str()));
    for (file, says) in [
        ("dist/debian/postinst", "/etc/kith/environment"),
        ("dist/debian/postinst", state.as_str()),
        ("dist/debian/postrm", "/etc/kith/environment"),
        ("dist/debian/postrm", state.as_str()),
        ("src/cli/base/daemon.rs", state.as_str()),
        ("src/cli/args/manual.rs", state.as_str()),
        ("dist/container/Containerfile", state.as_str()),
    ] {
        assert!(read(file).contains(says), "{file} does not name {says}");
    }
}

#[test]
fn the_changelog_and_the_maintainer_scripts_are_valid() {
    let version = format!("kith ({}-", env!("CARGO_PKG_VERSION"));
    assert!(read("dist/debian/changelog").starts_with(&version), "{version}");
    for (name, action) in [("postinst", "enable"), ("prerm", "stop"), ("postrm", "purge")] {
        let path = root().join("dist/debian").join(name);
        let parsed = done("sh", &["-n", &path.to_string_lossy()]).expect("sh is always there");
        assert_eq!((parsed.code, parsed.stderr.as_str()), (Some(0), ""), "{name}");
        let script = read(&format!("dist/debian/{name}"));
        assert!(script.contains(&format!(" {action} kith.service ")), "{name}");
    }
}

#[test]
fn the_settings_that_are_packaged_are_good() {
    let home = home();
    let network = home.path().join("etc/network");
    fs::create_dir_all(&network).expect("ours");
    fs::copy(root().join("dist/debian/default.toml"), network.join("default.toml")).expect("ours");
    let checked = run(home.path(), &["-c", "etc", "check"]);
    assert_eq!(checked.code, Some(0), "{checked:?}");
    // The examples that are commented out must be valid, too.
    let text = read("dist/debian/default.toml");
    let suggested = |line: &str| {
        let bare = line.strip_prefix("# ").unwrap_or(line);
        let key = bare.split(" = ").next().unwrap_or_default();
        let is_one =
            bare.contains(" = ") && key.chars().all(|c| c.is_ascii_lowercase() || c == '_');
        if is_one { bare.to_owned() } else { line.to_owned() }
    };
    let all: Vec<String> = text.lines().map(suggested).collect();
    assert!(all.iter().any(|line| line.starts_with("connect = ")), "{all:?}");
    fs::write(network.join("default.toml"), all.join("\n")).expect("ours");
    let checked = run(home.path(), &["-c", "etc", "check"]);
    assert_eq!(checked.code, Some(0), "{checked:?}");
}

/// After a reboot, Docker does not start containers with the policy on-failure.
#[test]
fn containers_are_started_again_after_a_reboot() {
    assert!(read("dist/container/compose.yaml").contains("\n  restart: unless-stopped\n"));
}

/// DNS may be answered by a cache on the host (NodeLocal DNSCache), which is not a pod.
#[test]
fn the_network_policy_allows_names_to_be_asked_anywhere() {
    let text = read("dist/kubernetes/kith.yaml");
    let egress = text.split_once("\n  egress:\n").expect("a policy for what goes out").1;
    let rules = egress.split("\n    - ");
    let names: Vec<&str> = rules.filter(|rule| rule.contains("port: 53,")).collect();
    assert!(names.len() == 1 && names[0].starts_with("ports:"), "{names:?}");
}

const DEPLOYED: [&str; 5] = [
    "dist/container/Containerfile",
    "dist/container/compose.yaml",
    "dist/kubernetes/kith.yaml",
    "dist/debian/postinst",
    UNIT,
];

/// An invalid setting would end the node with exit status 2.
#[test]
fn settings_in_the_environment_are_settings() {
    let config = run(home().path(), &["config", "--json"]);
    let config: Value = serde_json::from_str(&config.stdout).expect("JSON");
    let rows = config["settings"].as_array().expect("a list").iter();
    let keys: BTreeSet<&str> = rows.map(|row| row["key"].as_str().expect("a text")).collect();
    let mut named = 0;
    for file in DEPLOYED {
        let text = read(file);
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        for name in words.filter(|word| word.starts_with("KITH__")) {
            let key = name.trim_start_matches("KITH__").to_lowercase().replace("__", ".");
            assert!(keys.contains(key.as_str()), "{file}: {name} is no setting");
            named += 1;
        }
    }
    assert!(named > 10, "{named}");
}

#[test]
fn the_port_is_the_same_everywhere() {
    let settings: toml::Table = read("config/network/default.toml").parse().expect("TOML");
    let port = settings["network"]["controller"]["listen"]["port"].as_integer().expect("a number");
    for (file, says) in [
        ("dist/container/Containerfile", format!("EXPOSE {port}/tcp")),
        ("dist/container/compose.yaml", format!("[\"seed:{port}\"]")),
        ("dist/kubernetes/kith.yaml", format!("containerPort: {port}")),
        ("dist/kubernetes/kith.yaml", format!("kith-0.kith:{port}")),
        ("dist/debian/default.toml", format!("# port = {port}")),
    ] {
        assert!(read(file).contains(&says), "{file} does not say {says}");
    }
}

#[test]
#[ignore = "system: needs python3 with yaml"]
fn system_the_examples_are_yaml() {
    let files = ["dist/container/compose.yaml", "dist/kubernetes/kith.yaml"];
    let parse =
        "import sys, yaml\nfor f in sys.argv[1:]:\n    assert all(yaml.safe_load_all(open(f)))";
    let paths: Vec<String> =
        files.iter().map(|file| root().join(file).to_string_lossy().into_owned()).collect();
    let args: Vec<&str> =
        ["-c", parse].into_iter().chain(paths.iter().map(String::as_str)).collect();
    let has_yaml = |python: &&str| {
        let asked = Command::new(python).args(["-c", "import yaml"]).output();
        asked.is_ok_and(|output| output.status.success())
    };
    // The yaml package may be installed only for Debian's Python, and another Python may come first in the path.
    let mut pythons = ["python3", "/usr/bin/python3"].into_iter();
    if let Some(python) = pythons.find(has_yaml) {
        let parsed = done(python, &args).expect("it was there");
        assert_eq!((parsed.code, parsed.stderr.as_str()), (Some(0), ""));
    } else {
        skipped("no python3 has yaml");
    }
    for file in files {
        assert!(!read(file).contains('\t'), "{file}: a tab is no indentation");
    }
    let compose = ["compose", "-f", &paths[0], "config", "--quiet"];
    let mut docker = Command::new("docker");
    match docker.args(compose).env("KITH_SECRET", "x").output() {
        Ok(output) if !String::from_utf8_lossy(&output.stderr).contains("unknown") => {
            assert!(output.status.success(), "{:?}", Done::of(output));
        }
        // Does not use `skipped`: Debian has no package of `docker compose`, so even a complete run may lack this
        // program.
        _ => eprintln!("SKIPPED: docker has no compose"),
    }
}
