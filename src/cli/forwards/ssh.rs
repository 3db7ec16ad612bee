//! `kith ssh`: runs the system's ssh client with `kith forward` as its ProxyCommand.
//!
//! ssh reads its own arguments, so all of its options and its configuration files apply.

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};

use kith_api::op;
use kith_mesh::NodeId;
use kith_os::program::replace_with;
use kith_os::shell::IS_WINDOWS;
use kith_text::in_shell;

use super::ssh_line::SshLine;
use crate::cli::base::client::Client;
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;

const INSTALL: &str = "install the OpenSSH client";

/// Replaces this process with ssh. Returns only on failure.
pub fn ssh(flags: &Flags, arguments: &[OsString]) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    // ssh would report a stopped daemon as a closed connection.
    client.reply(&op::status())?;
    let program = std::env::current_exe().map_err(|error| unstarted(&error, ""))?;
    let kith = command_start(&program, flags);
    let mut line = SshLine::parse(arguments);
    let jumps = match line.jumps.take() {
        Some(jumps) => Some(jumps),
        None => configured_jumps(arguments)?,
    };
    let proxy = match jumps.filter(|jumps| jumps != "none") {
        Some(jumps) => through_jump_hosts(&kith, &jumps, line.config.as_deref()),
        None => {
            let find = |name: &str| client.call(&op::why(name)).ok().map(|device| device.id.0);
            let typed = line.destination.as_ref().and_then(|typed| typed.to_str());
            let device = typed.and_then(|typed| acceptable(typed, find));
            // `%n` is the name as it was typed, and `%h` is the `HostName` of an alias.
            let host = if device.is_some() { "%n" } else { "%h" };
            line.destination = device.map(OsString::from).or(line.destination);
            format!("{} forward - {}", literal(&kith), quoted(&format!("{host}:%p")))
        }
    };
    let mut ssh = Command::new("ssh");
    ssh.arg("-o").arg(format!("ProxyCommand={proxy}")).args(line.options);
    let needs_end = line
        .destination
        .iter()
        .chain(line.command.first())
        .any(|word| word.as_encoded_bytes().starts_with(b"-"));
    ssh.args(needs_end.then_some("--")).args(line.destination).args(line.command);
    ssh.envs(flags.token.iter().map(|token| ("KITH_TOKEN", token)));
    Err(unstarted(&replace_with(ssh), INSTALL))
}

/// The `ProxyJump` that ssh would use, which our `ProxyCommand` overrides. For arguments that ssh
/// refuses there is none, and the real run reports the mistake.
fn configured_jumps(arguments: &[OsString]) -> Result<Option<String>, CliError> {
    let printed = Command::new("ssh").arg("-G").args(arguments).stdin(Stdio::null()).output();
    let settings = printed.map_err(|error| unstarted(&error, INSTALL))?.stdout;
    let settings = String::from_utf8_lossy(&settings);
    Ok(settings.lines().find_map(|line| line.strip_prefix("proxyjump ")).map(str::to_owned))
}

fn unstarted(error: &io::Error, remedy: &str) -> CliError {
    CliError::new(Exit::Failed, "cannot run ssh", error.to_string(), remedy)
}

/// The program with the flags that select the daemon. The token travels in the environment.
fn command_start(program: &Path, flags: &Flags) -> String {
    in_shell(program.display()) + &Flags { token: None, ..flags.clone() }.finding()
}

/// The destination in a form that ssh takes, if it names a device. The id stands for a name that
/// ssh would refuse or split.
fn acceptable(typed: &str, find: impl Fn(&str) -> Option<NodeId>) -> Option<String> {
    let is_refused = |c: char| c.is_whitespace() || "'`\"$\\;&<>|(){},@".contains(c);
    // For ssh, the user ends at the last `@`.
    let starts = typed.rmatch_indices('@').map(|(at, _)| at + 1).chain([0]);
    starts.map(|start| typed.split_at(start)).find_map(|(user, name)| {
        let id = find(name)?;
        let is_usable = !name.starts_with('-') && !name.contains(is_refused);
        Some(if is_usable { typed.to_owned() } else { format!("{user}{}", id.short()) })
    })
}

/// What ssh does for `-J`, but with `kith ssh` for the way to the last jump host.
fn through_jump_hosts(kith: &str, jumps: &str, config: Option<&OsStr>) -> String {
    let (earlier, last) = jumps.rsplit_once(',').map_or((None, jumps), |(a, b)| (Some(a), b));
    let with_port = last.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok());
    let config = config.map(OsStr::to_string_lossy);
    let options =
        [("-F", config.as_deref()), ("-J", earlier), ("-p", with_port.map(|(_, port)| port))];
    let options = options
        .into_iter()
        .filter_map(|(flag, value)| Some(format!(" {flag} {}", in_shell(value?))));
    let host = in_shell(with_port.map_or(last, |(host, _)| host));
    let start = format!("{kith} ssh{}", String::from_iter(options));
    format!("{} -W {} {}", literal(&start), quoted("[%h]:%p"), literal(&host))
}

/// Keeps ssh from expanding anything in a text.
fn literal(text: &str) -> String {
    text.replace('%', "%%")
}

fn quoted(tokens: &str) -> String {
    if IS_WINDOWS { format!("\"{tokens}\"") } else { format!("'{tokens}'") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_ssh_would_refuse_or_split_becomes_an_id() {
        let id = NodeId([0xab; 32]);
        let find =
            |name: &str| ["nas", "living room", "pi@home", "-x"].contains(&name).then_some(id);
        for (typed, expected) in [
            ("me@nas", Some("me@nas")),
            ("me@work@nas", Some("me@work@nas")),
            ("living room", Some("abababab")),
            ("pi@home", Some("abababab")),
            ("me@pi@home", Some("me@abababab")),
            ("-x", Some("abababab")),
            ("alias", None),
        ] {
            assert_eq!(acceptable(typed, find).as_deref(), expected, "{typed}");
        }
    }

    #[test]
    fn the_proxy_command_is_quoted_and_has_no_token() {
        let flags =
            Flags { profile: Some("work".into()), token: Some("hush".into()), ..Flags::default() };
        let start = command_start(Path::new("/opt/100% mine/kith"), &flags);
        assert_eq!(literal(&start), "'/opt/100%% mine/kith' -p work");
    }

    #[test]
    fn jump_hosts_are_reached_through_kith() {
        assert_eq!(
            through_jump_hosts("kith", "living room,me@pi:2222", Some("100% ssh".as_ref())),
            "kith ssh -F '100%% ssh' -J 'living room' -p 2222 -W '[%h]:%p' me@pi"
        );
    }
}
