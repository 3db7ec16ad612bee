//! Start at login through the user's `Run` key, which needs no administrator. The key starts a [`supervisor`].

use std::fs;
use std::io;
use std::path::Path;

use super::background::command_line;
use super::registry::Key;
use super::supervisor::{self, Files};
use crate::readiness::Listener;
pub(crate) use crate::service::entry::is_generated;
use crate::service::{
    Autostart, Launch, Service, ServiceError, Traits, entry, file_error, remove_file,
};

pub(crate) const TRAITS: Traits = Traits {
    name: "a startup entry",
    instance: "registry",
    service: "startup entry",
    file: "startup file",
    starts_at: "login",
    has_cron: false,
    awaits_readiness: false,
    restart_stops: false,
    needs_detach: true,
};
pub(crate) const JOURNAL: Option<&str> = None;
const RUN_KEY: &str = r"Software\Microsoft\Windows\CurrentVersion\Run";
/// Windows ignores a longer command in the `Run` key.
const COMMAND_UNITS_MAX: usize = 259;

pub(crate) fn readiness_listener() -> Option<Listener> {
    None
}

pub(crate) fn locate(name: &str, config_home: &Path) -> Service {
    Service { name: name.into(), file: config_home.join("startup").join(format!("{name}.txt")) }
}

pub(crate) fn text(_service: &Service, launch: &Launch) -> Result<String, ServiceError> {
    entry::text(launch)
}

pub(crate) fn disable(service: &Service, _manager: Option<&Manager>) -> Result<(), ServiceError> {
    // The value may belong to a node with the same name in another `%LOCALAPPDATA%`.
    let key = Key::of_user(RUN_KEY);
    let file = service.file.to_string_lossy().to_lowercase();
    if key.get(&service.name).is_ok_and(|line| line.to_lowercase().contains(&file)) {
        key.delete(&service.name).map_err(registry_error)?;
    }
    let files = Files::of(&service.file);
    files.retire_supervisor().map_err(|source| file_error(&files.retired, source))
}

pub(crate) struct Manager;

impl Manager {
    pub(crate) fn find() -> Option<Manager> {
        Some(Manager)
    }

    pub(crate) fn enable_autostart(&self) -> Autostart {
        Autostart::Enabled
    }

    pub(crate) fn enable(&self, service: &Service) -> Result<(), ServiceError> {
        let command = supervisor::at_login(&service.file);
        let line = command_line(&command.map_err(|source| file_error(&service.file, source))?);
        if line.len() > COMMAND_UNITS_MAX {
            let text = String::from_utf16_lossy(&line);
            return Err(ServiceError::Unrepresentable { text, needs: "that is shorter" });
        }
        Key::of_user(RUN_KEY).set(&service.name, &line).map_err(registry_error)
    }

    pub(crate) fn is_active(&self, service: &Service) -> bool {
        Files::of(&service.file).is_supervised()
    }

    pub(crate) fn restart(&self, service: &Service) -> Result<(), ServiceError> {
        supervisor::restart(&service.file).map_err(|source| file_error(&service.file, source))
    }

    pub(crate) fn program(&self, _service: &Service) -> Option<std::path::PathBuf> {
        None
    }

    pub(crate) fn forget(&self, service: &Service) -> Result<(), ServiceError> {
        let files = Files::of(&service.file);
        // A supervisor that is still exiting also gives up when its startup file is gone.
        for path in [&files.retired, &files.running, &files.supervisor, &files.errors] {
            remove_file(path)?;
        }
        // This fails while the directory has the files of other nodes.
        drop(service.file.parent().map(fs::remove_dir));
        Ok(())
    }
}

fn registry_error(error: io::Error) -> ServiceError {
    ServiceError::Command { command: format!(r"HKCU\{RUN_KEY}"), message: error.to_string() }
}
