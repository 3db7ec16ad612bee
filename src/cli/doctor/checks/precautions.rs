//! Checks of what is only missed later: after a reboot, or after the loss of this device.

use kith_os::inspect::Startup;
use kith_text::in_shell;
use kith_text::program::KITH;

use super::{ok, warning};
use crate::cli::doctor::Check;
use crate::cli::doctor::facts::{DaemonAnswer, Facts};

pub(super) fn checks(facts: &Facts, out: &mut Vec<Check>) {
    let DaemonAnswer::Answers(answers) = &facts.daemon else { return };
    if !answers.is_removed {
        out.extend(boot(facts));
        out.extend(answers.recovery_code_shown.map(recovery));
    }
}

fn boot(facts: &Facts) -> Option<Check> {
    Some(match facts.machine.startup? {
        Startup::Service { enabled: false, .. } => {
            let unit = facts.machine.unit.as_ref()?;
            let systemctl = if unit.of_user { "systemctl --user" } else { "sudo systemctl" };
            warning(
                "boot",
                format!("kith will not start at boot: {} is not enabled", unit.name),
                format!("{systemctl} enable {}", in_shell(&unit.name)),
            )
        }
        Startup::Service { needs_login: true, .. } => warning(
            "boot",
            "kith will not start at boot: it runs only while you are logged in",
            "sudo loginctl enable-linger $USER",
        ),
        Startup::Service { .. } => ok("boot", "systemd starts kith at boot"),
        Startup::Background { in_crontab: true } => ok("boot", "cron starts kith at boot"),
        Startup::Background { in_crontab: false } => warning(
            "boot",
            "kith will not start at boot: it has no service and no @reboot line in your crontab",
            format!("{KITH} up installs the service, or prints that line"),
        ),
    })
}

fn recovery(was_shown: bool) -> Check {
    if was_shown {
        return ok("recovery", "the recovery code was shown; keep it away from this device");
    }
    warning(
        "recovery",
        "there is no record that the recovery code was saved; you need it if this device is lost",
        format!("{KITH} members recovery-code"),
    )
}
