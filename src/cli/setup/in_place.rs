//! The restart of a daemon by itself. It keeps its process id, so its terminal, service manager or container sees no
//! exit.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use kith_actors::messages::Refused;
use kith_api::RestartCheck;
use kith_os::program;
use kith_settings::load;
use kith_text::program::KITH;

use super::preflight;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::Flags;
use crate::cli::base::own_node::ENVIRONMENT_FILE;

/// What a running daemon needs to start again.
#[derive(Debug)]
pub struct InPlaceRestart {
    flags: Flags,
    state_dir: Option<PathBuf>,
    program: io::Result<PathBuf>,
    /// When the file with the variables of a system service was changed, as of the start.
    environment: Option<SystemTime>,
}

/// Only systemd may read that file, and only when it starts the service.
fn environment_changed(flags: &Flags) -> Option<SystemTime> {
    flags.sources().config_dir?.join(ENVIRONMENT_FILE).metadata().ok()?.modified().ok()
}

impl InPlaceRestart {
    /// Call this when the daemon starts: after an upgrade, the path of its program is no longer known.
    pub fn prepare(flags: &Flags, state_dir: Option<PathBuf>) -> InPlaceRestart {
        InPlaceRestart {
            flags: flags.clone(),
            state_dir,
            program: program::path(),
            environment: environment_changed(flags),
        }
    }

    /// Runs the program again in this process. Returns only on failure.
    pub fn execute(self) -> io::Error {
        match self.program {
            Ok(path) => {
                let mut command = Command::new(path);
                command.args(std::env::args_os().skip(1));
                program::replace_with(command)
            }
            Err(error) => error,
        }
    }

    fn usable_program(&self) -> Result<&Path, Refused> {
        let why = match &self.program {
            _ if self.state_dir.is_none() => {
                "it has no state directory, so a restart would lose its data and changed settings"
                    .into()
            }
            _ if !program::CAN_REPLACE => format!("on this system, run {KITH} restart instead"),
            _ if environment_changed(&self.flags) != self.environment => {
                format!("the service's variables have changed; as root, run {KITH} restart instead")
            }
            Err(error) => format!("cannot find its program: {error}"),
            Ok(path) => return Ok(path),
        };
        Err(Refused { why })
    }
}

impl RestartCheck for InPlaceRestart {
    fn unavailable(&self) -> Option<String> {
        self.usable_program().err().map(|refused| refused.why)
    }

    fn check(&self, listen: &[SocketAddr], control: SocketAddr) -> Result<(), Refused> {
        let program = self.usable_program()?;
        let loaded = load(&self.flags.sources())
            .map_err(|problems| Refused { why: problems.to_string() })?;
        if loaded.state_dir != self.state_dir {
            return Err(Refused {
                why: format!("state.dir has changed; run {KITH} restart instead"),
            });
        }
        preflight::check_settings(&loaded, listen, control).map_err(refused)?;
        preflight::check_program(program, &self.flags).map_err(refused)
    }
}

fn refused(error: CliError) -> Refused {
    let (_, why, _) = error.words();
    Refused { why }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_daemon_without_a_state_directory_or_a_program_does_not_restart() {
        let control = SocketAddr::from(([127, 0, 0, 1], 0));
        let in_memory = InPlaceRestart::prepare(&Flags::default(), None);
        assert!(in_memory.unavailable().unwrap().contains("no state directory"));
        assert!(in_memory.check(&[], control).is_err());

        let dir = tempfile::tempdir().unwrap();
        let set = vec![format!("state.dir={}", dir.path().display())];
        let mut restart =
            InPlaceRestart::prepare(&Flags { set, ..Flags::default() }, Some(dir.path().into()));
        assert_eq!(restart.check(&[], control).is_ok(), program::CAN_REPLACE);
        restart.program = Ok(dir.path().join("kith"));
        assert!(restart.check(&[], control).is_err());
    }
}
