//! The daemon's list of problems, as checks.

use kith_api::health::Problem;
use kith_api::shapes::Status;
use kith_health::{Kind, Severity};
use kith_text::program::KITH;
use kith_text::quantity;

use super::{few, ok, warning};
use crate::cli::doctor::Check;

pub(super) fn checks(status: &Status, out: &mut Vec<Check>) {
    // The check of the clock reports this device's clock.
    let is_own_clock = |one: &Problem| {
        one.counts() && one.kind == Kind::Clock.name() && one.device.id == status.id
    };
    let listed = status.problem_list.iter().filter(|problem| !is_own_clock(problem));
    let (problems, notes): (Vec<_>, Vec<_>) = listed.partition(|problem| problem.counts());
    let found = Vec::from_iter(problems.into_iter().map(|problem| check(problem, status)));
    if status.problems.is_empty() {
        out.push(match status.unknown_devices as u64 {
            0 => ok("health", "no problems"),
            count => {
                let devices = quantity(count, "device");
                ok("health", format!("no known problems; the health of {devices} is unknown"))
            }
        });
    }
    let more = |more| {
        warning("health", format!("{more} more problems"), format!("{KITH} status lists them all"))
    };
    few(&found, Check::clone, more, out);
    let note = |one: &&Problem| {
        let word = if one.severity == Severity::Note { "note" } else { "muted" };
        ok("health", format!("{word}: {}", check(one, status).what))
    };
    few(&notes, note, |more| ok("health", format!("{more} more notes")), out);
}

fn check(problem: &Problem, status: &Status) -> Check {
    let device = (problem.device.id != status.id).then_some(problem.device.label.as_str());
    let folder = problem.folder.as_ref().map(|folder| folder.name.as_str());
    let what = Vec::from_iter(device.into_iter().chain(folder).chain([&*problem.text])).join(": ");
    // The commands contain paths, and a line of the report is too short for several.
    let remedy = match problem.remedy.as_str() {
        _ if problem.fixes.len() <= 1 => problem.steps(),
        "" => format!("{KITH} folders shows the fixes"),
        first => format!("{first}; {KITH} folders shows other fixes"),
    };
    warning(if folder.is_some() { "folders" } else { "health" }, what, remedy)
}
