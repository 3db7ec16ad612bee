//! The user's service manager: `systemd --user`.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(crate) use super::readiness::readiness_listener;
use crate::processes::user_id;
pub(crate) use crate::service::unit::is_generated;
use crate::service::{Autostart, Launch, Service, ServiceError, Traits, remove_file, unit};
use crate::unix::command::output;

pub(crate) const TRAITS: Traits = Traits {
    name: "systemd",
    instance: "systemd user manager",
    service: "user service",
    file: "unit file",
    starts_at: "boot",
    has_cron: true,
    awaits_readiness: true,
    restart_stops: true,
    needs_detach: false,
};
pub(crate) const JOURNAL: Option<&str> = Some("journalctl");

pub(crate) fn locate(name: &str, config_home: &Path) -> Service {
    let name = format!("{name}.service");
    Service { file: config_home.join("systemd/user").join(&name), name }
}

pub(crate) fn text(_service: &Service, launch: &Launch) -> Result<String, ServiceError> {
    unit::text(launch)
}

pub(crate) fn disable(service: &Service, manager: Option<&Manager>) -> Result<(), ServiceError> {
    let Some(manager) = manager else {
        // The manager may start later, at the next login or boot.
        return remove_file(
            &service.file.with_file_name("default.target.wants").join(&service.name),
        );
    };
    let state = manager.systemctl(&["show", &service.name, "--property=LoadState"])?;
    if state.trim() != "LoadState=loaded" {
        return Ok(());
    }
    // The caller may end with a running daemon, if that forwards its ssh connection.
    let steps = if manager.is_active(service) { ["disable", "stop"] } else { ["stop", "disable"] };
    steps.into_iter().try_for_each(|step| manager.systemctl(&[step, &service.name]).map(drop))
}

pub(crate) struct Manager {
    runtime_dir: PathBuf,
}

impl Manager {
    pub(crate) fn find() -> Option<Manager> {
        // `su` and `sudo -u` leave the variable unset, or set for the previous user.
        let is_foreign = |dir: &PathBuf| fs::metadata(dir).is_ok_and(|dir| dir.uid() != user_id());
        let named = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
        let runtime_dir = named
            .filter(|dir| !is_foreign(dir))
            .unwrap_or_else(|| format!("/run/user/{}", user_id()).into());
        if !runtime_dir.join("systemd").is_dir() {
            return None;
        }
        let manager = Manager { runtime_dir };
        let environment = manager.systemctl(&["show-environment"]).ok()?;
        // Values with special characters are quoted and do not start with a slash.
        let home = environment.lines().find_map(|line| line.strip_prefix("HOME=/"));
        let ours = std::env::var_os("HOME").and_then(|home| fs::canonicalize(home).ok());
        let theirs = home.and_then(|home| fs::canonicalize(format!("/{home}")).ok());
        (theirs.is_none() || theirs == ours).then_some(manager)
    }

    pub(crate) fn enable_autostart(&self) -> Autostart {
        let Err(error) = enable_linger() else { return Autostart::Enabled };
        log::debug!("cannot enable lingering: {error}");
        let name = std::env::var("USER").ok().filter(|name| !name.is_empty());
        let name = name.unwrap_or_else(|| user_id().to_string());
        Autostart::NeedsCommand(format!("sudo loginctl enable-linger {name}"))
    }

    pub(crate) fn enable(&self, service: &Service) -> Result<(), ServiceError> {
        // With a path, a manager that has another configuration directory links the file. It also reloads its units.
        self.systemctl(&["enable", &service.file.to_string_lossy()]).map(drop)
    }

    pub(crate) fn is_active(&self, service: &Service) -> bool {
        self.systemctl(&["is-active", &service.name]).is_ok()
    }

    pub(crate) fn program(&self, service: &Service) -> Option<PathBuf> {
        let start = self.systemctl(&["show", &service.name, "--property=ExecStart"]).ok()?;
        let (path, _) = start.strip_prefix("ExecStart={ path=")?.split_once(" ; argv[]=")?;
        // systemd searches its own directories for a bare name.
        Some(PathBuf::from(path)).filter(|path| path.is_absolute())
    }

    pub(crate) fn restart(&self, service: &Service) -> Result<(), ServiceError> {
        self.systemctl(&["restart", &service.name]).map(drop)
    }

    pub(crate) fn forget(&self, _service: &Service) -> Result<(), ServiceError> {
        self.systemctl(&["daemon-reload"]).map(drop)
    }

    fn systemctl(&self, args: &[&str]) -> Result<String, ServiceError> {
        let mut command = Command::new("systemctl");
        command.args(args).args(["--user", "--no-ask-password"]);
        output(command.env("XDG_RUNTIME_DIR", &self.runtime_dir))
    }
}

/// Makes the manager start at boot instead of at login.
fn enable_linger() -> Result<(), ServiceError> {
    let user = user_id().to_string();
    let linger = output(Command::new("loginctl").args(["show-user", &user, "--property=Linger"]));
    if linger.is_ok_and(|linger| linger.trim() == "Linger=yes") {
        return Ok(());
    }
    output(Command::new("loginctl").args(["enable-linger", "--no-ask-password", &user])).map(drop)
}
