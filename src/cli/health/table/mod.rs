//! Problems, and the health of one device.

mod status;

use kith_api::health::{DeviceHealth, NetworkHealth, Problem};
use kith_base::text::variant_name;
use kith_health::{Severity, Verdict};
use kith_text::program::KITH;
use kith_text::{COMMAND_COLUMNS_MAX, escape, escape_to, size};

pub use self::status::{headline, nodes_and_links, status};
use crate::cli::base::layout::{Table, painted};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{age, ago, label};

const NOTES_MAX: usize = 10;

/// Each problem with its details in a second line, and then the notes.
pub fn problems(all: &[Problem], now_ms: u64) -> String {
    let (notes, problems): (Vec<_>, Vec<_>) =
        all.iter().partition(|problem| problem.severity == Severity::Note);
    let mut text = String::new();
    for problem in problems {
        let (mark, verb) = match problem.muted {
            true => (format!("{}:", mute_state(problem, now_ms)), "unmute"),
            false => ("!".into(), "mute"),
        };
        let report =
            problem.reported_ms.map(|ms| format!("; offline, last report {} ago", ago(ms, now_ms)));
        text += &format!(
            "  {mark} {}\n    {}, {}, for {}{} ({KITH} {verb} {})\n",
            line(problem),
            escape(&problem.kind),
            variant_name(problem.severity),
            age(now_ms.saturating_sub(problem.since_ms)),
            report.unwrap_or_default(),
            escape(&problem.id),
        );
    }
    text.extend(notes.iter().take(NOTES_MAX).map(|note| format!("  note: {}\n", line(note))));
    if notes.len() > NOTES_MAX {
        text += &format!("  note: and {} more, which --json lists\n", notes.len() - NOTES_MAX);
    }
    text
}

/// `kith status NAME`
pub fn device_health(health: &NetworkHealth, now_ms: u64, style: TerminalStyle) -> String {
    let one = |device: &DeviceHealth| {
        let word = match device.health {
            Verdict::Ok => painted("ok", "32", style),
            Verdict::Degraded => painted("degraded", "31", style),
            Verdict::Unknown => "of unknown health".into(),
        };
        let head = format!("{} ({}) is {word}\n", label(&device.label), device.id.0.short());
        head + &problems(&health.problems, now_ms) + &facts(device, now_ms, style)
    };
    health.devices.iter().map(one).collect()
}

fn facts(device: &DeviceHealth, now_ms: u64, style: TerminalStyle) -> String {
    let seen = device.last_seen_ms.map_or("never".into(), |ms| format!("{} ago", ago(ms, now_ms)));
    let (state, report) = match device.online {
        true => ("online".into(), "current".into()),
        false => (format!("offline, last seen {seen}"), seen),
    };
    let mut table = Table::pairs(style);
    table.pair("state", state);
    table.pair("last report", if device.has_report { report } else { "none".into() });
    table.pair("version", device.version.as_deref().map_or("unknown".into(), escape));
    table.pair("free space", device.free_bytes.map_or("unknown".into(), size));
    table.lines()
}

/// `kith mute` and `kith unmute`
pub fn muted(problems: &[Problem], now_ms: u64) -> String {
    let lines = problems.iter().map(|one| format!("{}: {}", mute_state(one, now_ms), line(one)));
    Vec::from_iter(lines).join("\n")
}

fn mute_state(problem: &Problem, now_ms: u64) -> String {
    match problem.muted_until_ms {
        Some(until_ms) => {
            // The margin keeps 7 days from being shown as 6 a moment later.
            format!("muted for {}", age(until_ms.saturating_sub(now_ms) + 999))
        }
        None if problem.muted => "muted until it ends".into(),
        None => "unmuted".into(),
    }
}

fn line(problem: &Problem) -> String {
    escape_to(&problem.line, COMMAND_COLUMNS_MAX)
}

#[cfg(test)]
mod tests {
    use kith_api::testing::problem;

    use super::*;

    #[test]
    fn a_problem_shows_its_age_and_that_of_its_report_and_stays_text() {
        let old = Problem { reported_ms: Some(1), line: "nas: \x1b[2J".into(), ..problem() };
        let muted = Problem { muted: true, ..problem() };
        let note = Problem { severity: Severity::Note, line: "older".into(), ..problem() };
        let text = problems(&[vec![old, muted], vec![note; 12]].concat(), 180_001);
        let lines = Vec::from_iter(text.lines().map(str::trim));
        assert_eq!(lines[0], "! nas: \\u{1b}[2J");
        assert!(
            lines[1].starts_with("unreadable, warning, for 3 min; offline, last report 3 min ago")
        );
        assert!(
            lines[2].starts_with("muted until it ends: ") && lines[3].ends_with("unmute 0a1b2c3d)")
        );
        assert_eq!(lines[13..], ["note: older", "note: and 2 more, which --json lists"]);
    }
}
