//! Finds out what would start a daemon again after a reboot.

use std::path::Path;

use super::machine::{answer, output};
use crate::inspect::{Startup, SystemdUnit, content};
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
    let is_detached = content(format!("/proc/{pid}/cmdline"))?.contains("\0--detach\0");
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
    let of = |pid: &str, file: &str| content(format!("/proc/{pid}/{file}"));
    let pid = pid.to_string();
    let (name, of_user) = super::machine::unit(&of(&pid, "cgroup")?)?;
    let unit = SystemdUnit { name, of_user, restarts: None };
    let status = of(&pid, "status")?;
    let parent = status.lines().find_map(|line| line.strip_prefix("PPid:")).map(str::trim);
    let is_shell = |pid: &&str| of(pid, "comm").is_some_and(|name| SHELLS.contains(&name.trim()));
    let is_main = |main: &str| main == pid || parent.filter(is_shell) == Some(main);
    // Without D-Bus, only root can ask systemd.
    let environment = of(&pid, "environ").unwrap_or_default();
    let mut started =
        environment.split('\0').filter_map(|one| one.strip_prefix("SYSTEMD_EXEC_PID="));
    (started.any(is_main) || property(&unit, "MainPID").is_some_and(|main| is_main(&main)))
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
