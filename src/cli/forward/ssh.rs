//! `kith ssh`: runs the system's ssh client with `kith forward` as its ProxyCommand.
//!
//! ssh reads its own arguments, so all of its options and its configuration files apply.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::Command;

use crate::api::op;
use crate::cli::args::Flags;
use crate::cli::client::Client;
use crate::cli::daemon;
use crate::cli::error::{CliError, Exit};
use crate::os::program::replace_with;
use crate::os::shell::IS_WINDOWS;
use crate::text::in_shell;

/// Replaces this process with ssh. Returns only on failure.
pub fn ssh(flags: &Flags, arguments: &[OsString]) -> Result<(), CliError> {
    // ssh would report a stopped daemon as a closed connection.
    Client::to(daemon::find(flags)?).reply(&op::status())?;
    let program = std::env::current_exe().map_err(|error| unstarted(&error, ""))?;
    let mut ssh = Command::new("ssh");
    ssh.arg("-o").arg(proxy_option(&program, flags)).args(arguments);
    ssh.envs(flags.token.iter().map(|token| ("KITH_TOKEN", token)));
    Err(unstarted(&replace_with(ssh), "install the OpenSSH client"))
}

fn unstarted(error: &io::Error, remedy: &str) -> CliError {
    CliError::new(Exit::Failed, "cannot run ssh", error.to_string(), remedy)
}

/// `%n` is the name as it was typed, whatever `HostName` the user's configuration has for it.
fn proxy_option(program: &Path, flags: &Flags) -> String {
    let flags = Flags { token: None, ..flags.clone() }.finding();
    let kith = (in_shell(program.display()) + &flags).replace('%', "%%");
    let target = if IS_WINDOWS { "\"%n:%p\"" } else { "'%n:%p'" };
    format!("ProxyCommand={kith} forward - {target}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_proxy_command_is_quoted_and_has_no_token() {
        let flags =
            Flags { profile: Some("work".into()), token: Some("hush".into()), ..Flags::default() };
        assert_eq!(
            proxy_option(Path::new("/opt/100% mine/kith"), &flags),
            "ProxyCommand='/opt/100%% mine/kith' -p work forward - '%n:%p'"
        );
    }
}
