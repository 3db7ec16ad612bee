//! Checks of the machine: clock, limits, service.

use kith_os::inspect::SystemdUnit;
use kith_os::shell::SYNCHRONISE_CLOCK;
use kith_text::size;

use super::{failed, ok, warning};
use crate::cli::doctor::Check;
use crate::cli::doctor::facts::{DaemonAnswer, Facts};

/// Earliest plausible time: the start of 2026 in Unix milliseconds.
const EARLIEST_MS: u64 = 1_767_225_600_000;
/// Tolerance for files that seem to come from the future.
const AHEAD_MS: u64 = 120_000;
/// The lowest limit of open files with which a daemon can work.
const FILES_MIN: u64 = 128;
/// Number of open files that the daemon needs for its control API and its own data.
const FILES_OTHER: u64 = 256;
/// Memory that a daemon needs besides its download buffers.
const MEMORY_OTHER: u64 = 64 << 20;

pub(super) fn checks(facts: &Facts, out: &mut Vec<Check>) {
    clock(facts, out);
    files(facts, out);
    memory(facts, out);
    if let Some(unit) = &facts.machine.unit {
        systemd(unit, out);
    }
}

fn clock(facts: &Facts, out: &mut Vec<Check>) {
    let newest = facts.state.as_ref().and_then(|state| state.newest_ms).unwrap_or(0);
    let behind = newest.saturating_sub(facts.now_ms);
    let remedy = format!("correct the clock; {SYNCHRONISE_CLOCK} keeps it synchronised");
    let told = match &facts.daemon {
        DaemonAnswer::Answers(answers) => answers.status.clock.as_ref(),
        DaemonAnswer::Silent { .. } => None,
    };
    out.push(if facts.now_ms < EARLIEST_MS {
        let what = "is set to before 2026, so messages and files would get wrong timestamps";
        failed("clock", what, remedy)
    } else if let Some(told) = told {
        failed("clock", told, "")
    } else if behind > AHEAD_MS {
        let what = format!(
            "is {} behind the newest file in the state directory, so it was set back",
            long(behind)
        );
        failed("clock", what, remedy)
    } else {
        match facts.machine.synchronised {
            Some(true) => ok("clock", "synchronised with a time server"),
            Some(false) => {
                warning("clock", "not synchronised with a time server", SYNCHRONISE_CLOCK)
            }
            None => ok("clock", "no error found; time synchronisation status is unknown"),
        }
    });
}

fn long(ms: u64) -> String {
    match ms / 60_000 {
        minutes @ 0..120 => format!("{minutes} min"),
        minutes @ 120..2880 => format!("{} h", minutes / 60),
        minutes => format!("{} days", minutes / 1440),
    }
}

fn files(facts: &Facts, out: &mut Vec<Check>) {
    let Some((soft, hard)) = facts.machine.files else { return };
    let values = &facts.values;
    // `links_max` only limits accepted links. In a full mesh, a node also dials about as many.
    let links = values.links_max.saturating_mul(2);
    let need = links + values.handshakes_max + values.transfers_max * 4 + FILES_OTHER;
    let open = facts.machine.files_open.map_or(String::new(), |open| format!(", {open} in use"));
    let remedy = match hard >= need {
        true => format!(
            "run ulimit -n {need} before starting, or set LimitNOFILE={need} in the service unit"
        ),
        false => format!(
            "set LimitNOFILE={need} in the service unit, or raise the hard limit of {hard} first"
        ),
    };
    out.push(if soft < FILES_MIN {
        let what = format!("the limit is {soft} open files, enough for only a few connections");
        failed("files", what, remedy)
    } else if soft < need {
        let what = format!(
            "the limit is {soft} open files{open}; the configuration may need up to {need}"
        );
        warning("files", what, remedy)
    } else {
        ok("files", format!("the limit is {soft} open files{open}"))
    });
}

fn memory(facts: &Facts, out: &mut Vec<Check>) {
    let machine = &facts.machine;
    let need = MEMORY_OTHER + facts.values.buffer_bytes;
    let remedy =
        "raise the limit (MemoryMax= in the service unit), or lower pieces.buffer_bytes_max";
    if let Some(kills @ 1..) = machine.memory_kills {
        let times = if kills == 1 { "once".into() } else { format!("{kills} times") };
        let what = format!("the OOM killer ended a process here {times}");
        out.push(warning("memory", what, remedy));
    }
    match (machine.memory_limit, machine.memory) {
        (Some(limit), _) if limit < need => {
            let what =
                format!("the limit is {}, and the daemon may need {}", size(limit), size(need));
            out.push(warning("memory", what, remedy));
        }
        (Some(limit), _) => out.push(ok("memory", format!("the limit is {}", size(limit)))),
        (None, Some(all)) => {
            out.push(ok("memory", format!("{}, with no limit for the daemon", size(all))))
        }
        (None, None) => {}
    }
}

fn systemd(unit: &SystemdUnit, out: &mut Vec<Check>) {
    let (name, user) = (&unit.name, if unit.of_user { " --user" } else { "" });
    let log = format!("journalctl{user} -u {name}");
    out.push(match unit.restarts {
        Some(times @ 1..) => {
            let times = if times == 1 { "once".into() } else { format!("{times} times") };
            warning("systemd", format!("{name} was restarted {times} after failures"), log)
        }
        _ => ok("systemd", format!("{name}; view its log with {log}")),
    });
}
