//! Services under a real systemd: that of `up` in `service.sh`, and the Debian package in
//! `server.sh`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::common::namespace::Machine;
use crate::common::{Done, skipped, wait_until};

const SYSTEMD: &str = "/usr/lib/systemd/systemd";

/// A new control group for the manager, below the one of this process. It is removed on drop.
struct ControlGroup(PathBuf);

impl ControlGroup {
    fn new() -> Option<ControlGroup> {
        let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
        let own = groups.lines().find_map(|line| line.strip_prefix("0::/"))?;
        let roots = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"].map(Path::new);
        let root = roots.into_iter().find(|root| root.join("cgroup.controllers").exists())?;
        let dir = root.join(own).join(format!("kith-test-{}", std::process::id()));
        fs::create_dir(&dir).ok().map(|()| ControlGroup(dir))
    }
}

impl Drop for ControlGroup {
    fn drop(&mut self) {
        wait_until("the control group is removed", || {
            let mut find = Command::new("find");
            find.arg(&self.0).args(["-depth", "-type", "d", "-exec", "rmdir", "{}", "+"]);
            find.output().is_ok() && !self.0.exists()
        });
    }
}

#[test]
#[ignore = "system: needs root and systemd"]
fn system_the_user_service_survives_a_reboot_an_upgrade_and_a_failed_start() {
    run("service.sh");
}

#[test]
#[ignore = "system: needs root and systemd"]
fn system_the_server_guides_work_with_the_debian_package() {
    run("server.sh");
}

fn run(script: &str) {
    if !Machine::allowed() {
        return;
    }
    if !Path::new(SYSTEMD).exists() {
        return skipped("systemd is not installed");
    }
    // Containers often have read-only control groups even for root, so KITH_TESTS_COMPLETE does not demand them.
    let Some(group) = ControlGroup::new() else {
        return eprintln!("SKIPPED: systemd needs a writable cgroup v2 hierarchy");
    };
    let enter =
        r#"echo $$ >"$0/cgroup.procs" && exec unshare -nmpfC --mount-proc --kill-child bash "$@""#;
    let script = &format!("{}/tests/cluster/setup/{script}", env!("CARGO_MANIFEST_DIR"));
    let mut command = Command::new("sh");
    command.args(["-c", enter]).arg(&group.0).args([
        script.as_str(),
        env!("CARGO_BIN_EXE_kith"),
        SYSTEMD,
    ]);
    let done = Done::of(command.output().unwrap());
    assert_eq!(done.code, Some(0), "{}\n{}", done.stdout, done.stderr);
    assert!(done.stdout.ends_with("all steps passed\n"));
}
