//! Units of systemd that kith has not installed. Other systems have none.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::ServiceError;
use crate::inspect::SystemdUnit;

/// The unit whose main process this is.
pub fn supervisor_of(pid: u32) -> Option<SystemdUnit> {
    #[cfg(target_os = "linux")]
    return crate::sys::inspect::supervisor(pid);
    #[cfg(not(target_os = "linux"))]
    Some(pid).and(None)
}

/// A system service, by the name of its unit.
pub struct SystemService(pub String);

impl SystemService {
    /// Starts it, after stopping it if it runs, and waits until it is ready.
    pub fn restart(&self) -> Result<(), ServiceError> {
        self.control("restart")
    }

    /// Makes it start at boot, if it is disabled.
    pub fn enable(&self) -> Result<(), ServiceError> {
        match self.property("UnitFileState").as_deref() {
            Some("disabled") => self.control("enable"),
            _ => Ok(()),
        }
    }

    /// Whether systemd has such a unit; none if it does not tell.
    pub fn exists(&self) -> Option<bool> {
        let state = self.property("LoadState").filter(|state| !state.is_empty())?;
        Some(!["not-found", "masked"].contains(&&*state))
    }

    fn control(&self, verb: &str) -> Result<(), ServiceError> {
        let failed =
            |message| ServiceError::Command { command: format!("systemctl {verb}"), message };
        let output = Command::new("systemctl").args([verb, "--", &self.0]).output();
        match output.map_err(|error| failed(error.to_string()))? {
            output if output.status.success() => Ok(()),
            output => Err(failed(String::from_utf8_lossy(&output.stderr).trim().into())),
        }
    }

    /// The lines of a property for the next start; none if systemd does not tell.
    fn property(&self, name: &str) -> Option<String> {
        let mut command = Command::new("systemctl");
        command.args(["show", "--value", "--property", name, "--", &self.0]).stdin(Stdio::null());
        let output = command.output().ok().filter(|output| output.status.success())?;
        Some(String::from_utf8_lossy(&output.stdout).trim().into())
    }

    /// The program of the next start.
    pub fn program(&self) -> Option<PathBuf> {
        let start = self.property("ExecStart")?;
        let (path, _) = start.strip_prefix("{ path=")?.split_once(" ; argv[]=")?;
        Some(PathBuf::from(path)).filter(|path| path.is_absolute())
    }

    /// The files whose variables the next start gets. They override its
    /// [`SystemService::variables`].
    pub fn environment_files(&self) -> Option<Vec<PathBuf>> {
        let files = self.property("EnvironmentFiles")?;
        Some(files.lines().filter_map(|line| Some(line.rsplit_once(" (")?.0.into())).collect())
    }

    /// The variables that the unit sets itself.
    pub fn variables(&self) -> BTreeMap<String, String> {
        assignments(&self.property("Environment").unwrap_or_default())
    }

    fn may_use_low_ports(&self) -> bool {
        let ambient = self.property("AmbientCapabilities").unwrap_or_default();
        ambient.contains("cap_net_bind_service")
            && self.property("PrivateUsers").as_deref() == Some("no")
    }

    /// A command that runs a program with the user, the directories and the right to ports that the
    /// service has. `pid` is its running process. This needs root.
    pub fn impersonate(&self, pid: u32, program: &Path) -> io::Result<Command> {
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        let ids = |name: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(name));
            Vec::from_iter(line.unwrap_or_default().split_whitespace())
        };
        let (Some(user), Some(group)) =
            (ids("Uid:").first().copied(), ids("Gid:").first().copied())
        else {
            return Err(io::Error::other("its user is unknown"));
        };
        let enter = ["--target", &pid.to_string(), "--mount", "--wd"].map(String::from);
        // Containers may forbid that, and then the service has no sandbox either.
        let probe = Command::new("nsenter").args(&enter).arg("true").output();
        let can_enter = probe.is_ok_and(|probe| probe.status.success());
        let mut command = Command::new(if can_enter { "nsenter" } else { "setpriv" });
        if can_enter {
            command.args(enter).arg("setpriv");
        }
        let groups = [vec![group], ids("Groups:")].concat().join(",");
        command.args(["--reuid", user, "--regid", group, "--groups", &groups]);
        if self.may_use_low_ports() {
            command.args(["--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service"]);
        }
        // The sandbox may hide the program's path.
        command.arg("/proc/self/fd/0").stdin(File::open(program)?).env_clear();
        let environment = fs::read(format!("/proc/{pid}/environ"))?;
        let environment = String::from_utf8_lossy(&environment);
        let variables = environment.split('\0').filter_map(|variable| variable.split_once('='));
        let is_kept = |name: &str| ["HOME", "PATH"].contains(&name) || name.starts_with("XDG_");
        command.envs(variables.filter(|(name, _)| is_kept(name)));
        Ok(command)
    }
}

/// Reads words like `A=1 "B=two words"`.
fn assignments(text: &str) -> BTreeMap<String, String> {
    let mut words = vec![String::new()];
    let mut is_quoted = false;
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match c {
            '"' => is_quoted = !is_quoted,
            ' ' if !is_quoted => words.push(String::new()),
            c => {
                let c = if c == '\\' { chars.next() } else { Some(c) };
                words.last_mut().into_iter().for_each(|word| word.extend(c));
            }
        }
    }
    let pairs = words.iter().filter_map(|word| word.split_once('='));
    pairs.map(|(name, value)| (name.into(), value.into())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variables_of_a_unit_may_be_quoted() {
        let read = assignments(r#"A=1 "B=two \"words\"" C="#);
        let expected = [("A", "1"), ("B", "two \"words\""), ("C", "")];
        assert_eq!(read, expected.map(|(name, value)| (name.into(), value.into())).into());
        assert!(assignments("").is_empty());
    }
}
