//! The flags of all commands, and those of the commands that show something.

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use clap::Args;
use clap::builder::{OsStringValueParser, TypedValueParser, ValueParser};
use kith_settings::{Sources, process_environment};
use kith_text::in_shell;
use kith_text::typed::word;

/// A heading of the help, and the names of its commands.
pub type Group = (&'static str, &'static str);

/// Flags that may appear before or after the command.
#[derive(Clone, Debug, Default, Args)]
pub struct Flags {
    /// Configuration directory, containing network/default.toml and network/PROFILE.toml
    #[arg(short, long, value_name = "DIR", global = true, display_order = 900)]
    pub config: Option<PathBuf>,
    /// Profile to use; each has its own configuration and state
    #[arg(short, long, value_name = "NAME", global = true, display_order = 900, value_parser = profile)]
    pub profile: Option<String>,
    /// Override a setting, such as network.controller.listen.port=9001 (repeatable)
    #[arg(short, long, value_name = "KEY=VALUE", global = true, display_order = 900)]
    pub set: Vec<String>,
    /// Address of the daemon's control API, which it prints at startup
    #[arg(long, value_name = "IP:PORT", global = true, help_heading = "Connection options")]
    pub control: Option<String>,
    /// API token; prefer KITH_TOKEN, because other users can see command lines
    #[arg(long, value_name = "TOKEN", global = true, help_heading = "Connection options")]
    pub token: Option<String>,
    /// Settings for running a daemon.
    #[command(flatten)]
    pub running: RunFlags,
    /// The variables of the system service that these flags name. They override those of this
    /// process.
    #[arg(skip)]
    pub variables: Vec<(String, String)>,
}

/// Short forms of settings, for running.
#[derive(Clone, Debug, Default, PartialEq, Args)]
#[command(next_help_heading = "Daemon options")]
pub struct RunFlags {
    /// Seconds between pings to each connected device, or auto
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true)]
    pub period: Option<String>,
    /// Port to listen on; 0 picks a free port
    #[arg(long, value_name = "PORT", value_parser = port)]
    pub port: Option<u16>,
    /// Join the network of the device at this address: IP:port or host:port (repeatable)
    #[arg(long, value_name = "ADDR", value_delimiter = ',')]
    pub connect: Vec<String>,
    /// This device's private key: a PEM file with an Ed25519, RSA or ECDSA key
    #[arg(long, value_name = "FILE", value_parser = utf8_path())]
    pub key: Option<String>,
    /// Certificate for that key: a PEM file
    #[arg(long, value_name = "FILE", value_parser = utf8_path())]
    pub cert: Option<String>,
}

impl Flags {
    /// The flags that choose settings and state, with a space before each flag.
    pub fn of_node(&self) -> String {
        let config = self.config.as_ref().map(|dir| format!(" -c {}", in_shell(dir.display())));
        let profile = self.profile.as_ref().map(|profile| format!(" -p {}", in_shell(profile)));
        let is_state =
            |set: &&String| set.split_once('=').is_some_and(|(key, _)| key.trim() == "state.dir");
        let state = self.set.iter().filter(is_state).map(|set| format!(" -s {}", in_shell(set)));
        config.into_iter().chain(profile).chain(state).collect()
    }

    /// The flags that select the same daemon again, with a space before each flag. The secret token is replaced by a
    /// placeholder.
    pub fn finding(&self) -> String {
        let control = self.control.as_ref().map(|addr| format!(" --control {}", in_shell(addr)));
        let token = if self.token.is_some() { " --token TOKEN" } else { "" };
        format!("{}{}{token}", self.of_node(), control.unwrap_or_default())
    }

    /// The sources of the settings for this command line.
    pub fn sources(&self) -> Sources {
        let mut given: Vec<(String, String, toml::Value)> = Vec::new();
        let mut give = |flag: &str, key: &str, value: toml::Value| {
            given.push((flag.to_owned(), key.to_owned(), value));
        };
        let running = &self.running;
        if let Some(period) = &running.period {
            let number = period.parse().map(toml::Value::Float);
            give("--period", "network.period", number.unwrap_or_else(|_| period.as_str().into()));
        }
        if let Some(port) = running.port {
            give("--port", "network.controller.listen.port", i64::from(port).into());
        }
        if !running.connect.is_empty() {
            let addrs = running.connect.iter().cloned().map(toml::Value::String).collect();
            give("--connect", "network.controller.target.connect", toml::Value::Array(addrs));
        }
        for (flag, key, path) in
            [("--key", "network.key", &running.key), ("--cert", "network.cert", &running.cert)]
        {
            if let Some(path) = path {
                give(flag, key, path.as_str().into());
            }
        }
        let mut env = process_environment();
        for (name, value) in &self.variables {
            env.retain(|(other, _)| other != name);
            env.push((name.clone(), value.into()));
        }
        Sources {
            config_dir: self.config.clone(),
            profile: self.profile.clone(),
            env,
            flags: given,
            sets: self.set.clone(),
            chosen: None,
            draft: None,
            working_dir: std::env::current_dir().ok(),
        }
        .at_home()
    }

    /// The arguments that start a daemon with these flags.
    pub fn words(&self) -> Vec<OsString> {
        let RunFlags { period, port, connect, key, cert } = &self.running;
        let mut words = Vec::new();
        // A flag and its value are joined with `=`, because the value may start with a dash.
        let mut give = |flag: &str, value: &OsStr| {
            let mut word = OsString::from(flag);
            word.push("=");
            word.push(value);
            words.push(word);
        };
        if let Some(dir) = &self.config {
            give("--config", dir.as_os_str());
        }
        let port = port.map(|port| port.to_string());
        for (flag, value) in [
            ("--profile", &self.profile),
            ("--period", period),
            ("--port", &port),
            ("--key", key),
            ("--cert", cert),
        ] {
            if let Some(value) = value {
                give(flag, value.as_ref());
            }
        }
        self.set.iter().for_each(|set| give("--set", set.as_ref()));
        connect.iter().for_each(|addr| give("--connect", addr.as_ref()));
        words
    }
}

/// How a command that shows what changes shows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct ShowLive {
    /// Print JSON (with --watch: one line per change)
    #[arg(long)]
    pub json: bool,
    /// Keep updating: every second on a terminal, otherwise after each change
    #[arg(short, long)]
    pub watch: bool,
}

pub fn port(text: &str) -> Result<u16, String> {
    let typed = word(text);
    let any = typed.eq_ignore_ascii_case("auto").then_some(0);
    any.or_else(|| typed.parse().ok()).ok_or_else(|| "expected a number from 0 to 65535".into())
}

/// Accepts paths in UTF-8 only, since they become settings, which are text.
fn utf8_path() -> ValueParser {
    let text = |path: OsString| {
        path.into_string().map_err(|_| "the path is not valid UTF-8; rename the file")
    };
    ValueParser::new(OsStringValueParser::new().try_map(text))
}

/// Checks the name of a profile. It must be a valid file name, because a file and a directory get this name.
fn profile(text: &str) -> Result<String, String> {
    let plain = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    if text.is_empty() || text.len() > 64 || text.starts_with('.') || !text.chars().all(plain) {
        return Err("a profile name has 1 to 64 letters, digits, -, _ or . (not first)".into());
    }
    Ok(text.into())
}
