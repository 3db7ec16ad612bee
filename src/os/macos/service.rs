//! The user's service manager: launchd.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::processes::user_id;
use crate::readiness::Listener;
pub(crate) use crate::service::plist::is_generated;
use crate::service::{Autostart, Launch, Service, ServiceError, Traits, plist, remove_file};
use crate::unix::command::output;

pub(crate) const TRAITS: Traits = Traits {
    name: "launchd",
    instance: "desktop session",
    service: "launch agent",
    file: "property list",
    starts_at: "login",
    has_cron: true,
    awaits_readiness: false,
    restart_stops: false,
    needs_detach: false,
};
pub(crate) const JOURNAL: Option<&str> = None;
/// How often, and at what interval, an agent is checked until it is unloaded. launchd kills it after 15 seconds.
const UNLOAD_CHECKS: u32 = 100;
const UNLOAD_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) fn readiness_listener() -> Option<Listener> {
    None
}

pub(crate) fn locate(name: &str, config_home: &Path) -> Service {
    let home = std::env::home_dir().unwrap_or_else(|| config_home.into());
    let name = format!("local.{name}");
    Service { file: home.join(format!("Library/LaunchAgents/{name}.plist")), name }
}

pub(crate) fn text(service: &Service, launch: &Launch) -> Result<String, ServiceError> {
    plist::text(&service.name, launch)
}

pub(crate) fn disable(service: &Service, manager: Option<&Manager>) -> Result<(), ServiceError> {
    let Some(manager) = manager else {
        // Without a session, only a missing file keeps the agent from starting at the next login.
        let is_ours = std::fs::read_to_string(&service.file).is_ok_and(|text| is_generated(&text));
        return if is_ours { remove_file(&service.file) } else { Ok(()) };
    };
    if service.file.exists() {
        launchctl(&["disable", &manager.target(service)])?;
    }
    manager.unload(service)
}

pub(crate) struct Manager {
    domain: String,
}

impl Manager {
    pub(crate) fn find() -> Option<Manager> {
        let domain = format!("gui/{}", user_id());
        launchctl(&["print", &domain]).ok().map(|_| Manager { domain })
    }

    pub(crate) fn enable_autostart(&self) -> Autostart {
        Autostart::Enabled
    }

    pub(crate) fn enable(&self, service: &Service) -> Result<(), ServiceError> {
        launchctl(&["enable", &self.target(service)]).map(drop)
    }

    pub(crate) fn is_active(&self, service: &Service) -> bool {
        let state = launchctl(&["print", &self.target(service)]);
        state.is_ok_and(|state| state.lines().any(|line| line.trim().starts_with("pid = ")))
    }

    /// launchd reads the file only when it loads the agent.
    pub(crate) fn restart(&self, service: &Service) -> Result<(), ServiceError> {
        self.unload(service)?;
        launchctl(&["bootstrap", &self.domain, &service.file.to_string_lossy()])?;
        launchctl(&["kickstart", &self.target(service)]).map(drop)
    }

    pub(crate) fn program(&self, _service: &Service) -> Option<std::path::PathBuf> {
        None
    }

    pub(crate) fn forget(&self, service: &Service) -> Result<(), ServiceError> {
        self.unload(service)
    }

    /// `bootout` may return, even with an error, while the agent is still stopping.
    fn unload(&self, service: &Service) -> Result<(), ServiceError> {
        let target = self.target(service);
        let result = launchctl(&["bootout", &target]);
        for _ in 0..UNLOAD_CHECKS {
            if launchctl(&["print", &target]).is_err() {
                return Ok(());
            }
            std::thread::sleep(UNLOAD_INTERVAL);
        }
        result?;
        let message = format!("{} is still loaded", service.name);
        Err(ServiceError::Command { command: "launchctl bootout".into(), message })
    }

    fn target(&self, service: &Service) -> String {
        format!("{}/{}", self.domain, service.name)
    }
}

fn launchctl(args: &[&str]) -> Result<String, ServiceError> {
    output(Command::new("/bin/launchctl").args(args))
}
