//! Finds out what would start a daemon again after a reboot.

use std::ffi::OsStr;
use std::path::Path;

use super::machine::{answer, output};
use super::process::{by_id, name_of};
use crate::inspect::{Startup, SystemdUnit};
use crate::processes::user_id;

/// Docker and Podman create one of these. Their restart policy cannot be seen from inside.
const CONTAINER_MARKS: [&str; 2] = ["/.dockerenv", "/run/.containerenv"];
const SHELLS: [&str; 3] = ["sh", "bash", "dash"];

/// `unit` contains the process, but may be that of a terminal or of the ssh server.
pub(super) fn startup(pid: u32, unit: Option<&SystemdUnit>) -> Option<Startup> {
    if let Some(unit) = unit.filter(|unit| property(unit, "MainPID") == Some(pid.to_string())) {
        let enabled = match property(unit, "UnitFileState")?.as_str() {
            "enabled" => true,
            "disabled" | "linked" | "masked" => false,
            _ => return None,
        };
        return Some(Startup::Service { enabled, needs_login: unit.of_user && !lingers() });
    }
    let is_detached = by_id(pid)?.cmdline().ok()?.iter().any(|word| word == "--detach");
    let is_contained = CONTAINER_MARKS.iter().any(|mark| Path::new(mark).exists());
    // A system service such as cron or rc-local has started it, and will probably do so again.
    let is_scripted = unit.is_some_and(|unit| !unit.of_user && !unit.name.starts_with("ssh"));
    (is_detached && !is_contained && !is_scripted).then(|| {
        // crontab fails for a user who has none.
        let crontab = output("crontab", vec!["-l".into()]).unwrap_or_default();
        Startup::Background { in_crontab: crontab.lines().any(starts_kith) }
    })
}

/// The unit that has started a process, directly or through a shell that waits for it.
pub(crate) fn supervisor(pid: u32) -> Option<SystemdUnit> {
    let process = by_id(pid)?;
    let (name, of_user) = super::machine::unit(&process.cgroups().ok()?.0)?;
    let unit = SystemdUnit { name, of_user, restarts: None };
    let parent = process.stat().ok()?.ppid.cast_unsigned();
    let has_shell = name_of(parent).is_some_and(|name| SHELLS.contains(&name.as_str()));
    let is_main = |main: &str| main.parse() == Ok(pid) || has_shell && main.parse() == Ok(parent);
    // Without D-Bus, only root can ask systemd.
    let environment = process.environ().unwrap_or_default();
    let started = environment.get(OsStr::new("SYSTEMD_EXEC_PID")).and_then(|main| main.to_str());
    (started.is_some_and(is_main) || property(&unit, "MainPID").is_some_and(|main| is_main(&main)))
        .then_some(unit)
}

fn property(unit: &SystemdUnit, name: &str) -> Option<String> {
    let manager = if unit.of_user { "--user" } else { "--system" };
    let args = [manager, "show", "--value", "--property", name, "--", &unit.name];
    answer("systemctl", args.map(String::from).to_vec())
}

/// loginctl fails for a user who neither lingers nor is logged in.
fn lingers() -> bool {
    let args = vec!["show-user".into(), user_id().to_string(), "--property=Linger".into()];
    answer("loginctl", args).is_some_and(|answer| answer == "Linger=yes")
}

fn starts_kith(line: &str) -> bool {
    let is_node_up = line.contains("node") && line.split_whitespace().any(|word| word == "up");
    line.trim_start().starts_with("@reboot") && (line.contains("kith") || is_node_up)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_active_reboot_line_for_kith_counts() {
        assert!(starts_kith("@reboot /usr/bin/kith up --no-service"));
        assert!(starts_kith(" @reboot /opt/node -p work up"));
        for line in ["# @reboot kith up", "@reboot node app.js", "@daily kith status"] {
            assert!(!starts_kith(line), "{line}");
        }
    }
}
