//! Collects facts about the machine.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use procfs::process::{LimitValue, Process};
use procfs::{Current, Meminfo, ProcessCGroup};

use super::process::by_id;
use super::startup::startup;
use crate::inspect::{Conditions, SystemdUnit, content};
use crate::timeout::within;

/// Timeout for other programs.
const ASK: Duration = Duration::from_secs(2);

/// Collects the facts; `pid` is the daemon's process if known.
pub fn conditions(pid: Option<u32>) -> Conditions {
    // If the daemon runs as another user, its files in `/proc` may be unreadable. The limits of this process are then
    // the best estimate.
    let processes = [pid.and_then(by_id), Process::myself().ok()];
    let groups = processes.iter().flatten().find_map(|process| process.cgroups().ok());
    let groups = groups.map(|groups| groups.0).unwrap_or_default();
    let limits = processes.iter().flatten().find_map(|process| process.limits().ok());
    let files = limits.map(|limits| limits.max_open_files);
    let (memory_limit, memory_kills) = memory_of(&groups, Path::new("/sys/fs/cgroup"));
    let unit = pid.and_then(|_| unit(&groups)).map(|(name, of_user)| {
        let restarts = restarts(&name, of_user);
        SystemdUnit { name, of_user, restarts }
    });
    Conditions {
        synchronised: synchronised(),
        files: files.map(|files| (number(files.soft_limit), number(files.hard_limit))),
        files_open: pid.and_then(|pid| {
            let open = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count();
            u64::try_from(open).ok()
        }),
        memory_limit,
        memory_kills,
        memory: Meminfo::current().ok().map(|memory| memory.mem_total),
        ipv6: Some(content("/proc/self/net/if_inet6").is_some_and(|text| speaks_ipv6(&text))),
        startup: pid.and_then(|pid| startup(pid, unit.as_ref())),
        unit,
    }
}

/// The first line of a program's output, if it succeeds in time.
pub(super) fn answer(program: &'static str, args: Vec<String>) -> Option<String> {
    Some(output(program, args)?.lines().next()?.trim().to_owned())
}

/// The output of a program, if it succeeds in time.
pub(super) fn output(program: &'static str, args: Vec<String>) -> Option<String> {
    let run = move || {
        let mut command = Command::new(program);
        command.args(args).stdin(Stdio::null()).stderr(Stdio::null());
        command.output().ok().filter(|output| output.status.success())
    };
    let output = within(ASK, run).flatten()?;
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn synchronised() -> Option<bool> {
    if Path::new("/run/systemd/timesync/synchronized").exists() {
        return Some(true);
    }
    let args = ["show", "--property=NTPSynchronized", "--value"].map(String::from).to_vec();
    match answer("timedatectl", args)?.as_str() {
        "yes" => Some(true),
        "no" => Some(false),
        _ => None,
    }
}

fn number(limit: LimitValue) -> u64 {
    match limit {
        LimitValue::Unlimited => u64::MAX,
        LimitValue::Value(value) => value,
    }
}

/// Returns two facts about the control groups of a process: the lowest memory limit of all groups, and how often the
/// kernel killed a process of the innermost group for lack of memory.
/// Supports versions 1 and 2 of control groups.
fn memory_of(groups: &[ProcessCGroup], root: &Path) -> (Option<u64>, Option<u64>) {
    let mut limit: Option<u64> = None;
    let mut kills = None;
    for ProcessCGroup { controllers, pathname, .. } in groups {
        let (root, name) = match &controllers[..] {
            [] => (root.to_path_buf(), "memory.max"),
            kinds if kinds.iter().any(|kind| kind == "memory") => {
                (root.join("memory"), "memory.limit_in_bytes")
            }
            _ => continue,
        };
        let inner = root.join(pathname.trim_start_matches('/'));
        for group in inner.ancestors().take_while(|group| group.starts_with(&root)) {
            let allowed =
                content(group.join(name)).and_then(|text| text.trim().parse::<u64>().ok());
            // Without a limit, version 1 of control groups reports a huge number.
            let allowed = allowed.filter(|bytes| *bytes < 1 << 60);
            limit = [limit, allowed].into_iter().flatten().min();
        }
        let events = content(inner.join("memory.events"));
        kills = kills.or_else(|| {
            let events = events?;
            let count = events.lines().find_map(|line| line.strip_prefix("oom_kill "))?;
            count.trim().parse().ok()
        });
    }
    (limit, kills)
}

/// Whether an interface other than the loopback has an IPv6 address that is not link-local (scope 0x20).
fn speaks_ipv6(if_inet6: &str) -> bool {
    let speaks = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        matches!(words[..], [_, _, _, scope, _, name] if scope != "20" && scope != "10" && name != "lo")
    };
    if_inet6.lines().any(speaks)
}

/// The systemd unit of a process, and whether it belongs to a user.
pub(super) fn unit(groups: &[ProcessCGroup]) -> Option<(String, bool)> {
    let of_systemd =
        |group: &&ProcessCGroup| group.hierarchy == 0 || group.controllers == ["name=systemd"];
    // Where both hierarchies are mounted, systemd may use only one.
    let group =
        groups.iter().filter(of_systemd).find(|group| group.pathname.contains(".service"))?;
    let mut services =
        Vec::from_iter(group.pathname.split('/').filter(|part| part.ends_with(".service")));
    let name = services.pop()?;
    // Processes of a login session belong to no unit that could restart them.
    let manager = name.starts_with("user@");
    (!manager).then(|| (name.to_owned(), services.iter().any(|s| s.starts_with("user@"))))
}

fn restarts(unit: &str, of_user: bool) -> Option<u64> {
    let mut args = ["show", "--property=NRestarts", "--value"].map(String::from).to_vec();
    args.extend(of_user.then(|| "--user".into()));
    args.extend(["--".into(), unit.into()]);
    answer("systemctl", args)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use procfs::{FromRead, ProcessCGroups};

    use super::*;

    fn groups(text: &str) -> Vec<ProcessCGroup> {
        ProcessCGroups::from_read(text.as_bytes()).expect("valid").0
    }

    #[test]
    fn limits_of_all_groups_above_count_and_the_least_holds() {
        let root = tempfile::tempdir().expect("a directory");
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().expect("below")).expect("our own");
            fs::write(path, text).expect("our own");
        };
        let memory_of = |text: &str, root: &Path| memory_of(&groups(text), root);
        write("a.slice/memory.max", "1048576\n");
        write("a.slice/k.service/memory.max", "max\n");
        write("a.slice/k.service/memory.events", "low 0\noom 3\noom_kill 2\n");
        assert_eq!(memory_of("0::/a.slice/k.service\n", root.path()), (Some(1 << 20), Some(2)));
        assert_eq!(memory_of("0::/b.slice\n", root.path()), (None, None));

        write("memory/x/memory.limit_in_bytes", "9223372036854771712\n");
        write("memory/x/y/memory.limit_in_bytes", "2097152\n");
        let v1 = "9:name=systemd:/\n4:memory:/x/y\n0::/\n";
        assert_eq!(memory_of(v1, root.path()), (Some(2 << 20), None));
        assert_eq!(memory_of("4:memory:/x\n", root.path()), (None, None));
    }

    #[test]
    fn the_unit_is_the_innermost_service() {
        let unit = |text: &str| unit(&groups(text));
        let of = |name: &str, user| Some((name.to_owned(), user));
        assert_eq!(unit("0::/system.slice/kith@alice.service\n"), of("kith@alice.service", false));
        let user = "0::/user.slice/user-1000.slice/user@1000.service/app.slice/kith.service\n";
        assert_eq!(unit(user), of("kith.service", true));
        assert_eq!(unit("0::/user.slice/user-1000.slice/session-3.scope\n"), None);
        assert_eq!(unit("0::/user.slice/user@1000.service/app.slice/x.scope\n"), None);
        assert_eq!(unit("1:name=systemd:/system.slice/kith.service\n"), of("kith.service", false));
        assert_eq!(unit(""), None);
    }

    #[test]
    fn the_limit_of_open_files_is_that_of_the_process() {
        assert_eq!(conditions(None).files.map(|(soft, _)| soft), Some(crate::limits::open_files()));
    }

    #[test]
    fn only_an_address_beyond_the_link_counts_as_ipv6() {
        let lo = "00000000000000000000000000000001 01 80 10 80       lo\n";
        let link = "fe8000000000000000fc00fffe000001 04 40 20 80     eth0\n";
        let global = "fd000000000000000000000000000002 04 40 00 82     eth0\n";
        assert!(!speaks_ipv6(lo) && !speaks_ipv6(link) && !speaks_ipv6(""));
        assert!(speaks_ipv6(&[lo, link, global].concat()));
    }
}
