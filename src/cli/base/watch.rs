//! Repeated output: redrawn on a terminal, otherwise printed after each change.

use std::time::Duration;

use serde_json::Value;

use super::error::{CliError, Exit};

/// Interval between two requests.
pub const PERIOD: Duration = Duration::from_secs(1);
/// Moves the cursor to the upper left corner and clears the screen.
const CLEAR: &str = "\x1b[H\x1b[2J";
/// Fields that change constantly and do not count as a change.
const RESTLESS: [&str; 6] =
    ["uptime_s", "rtt_us", "counters", "handshakes", "seconds", "last_contact_ms"];

/// An answer with its formatted text.
pub struct Snapshot {
    /// The API's answer.
    pub answer: Value,
    /// The formatted text.
    pub shown: String,
}

/// Shows the results of `look` until the daemon has stopped or the output is closed.
pub fn watch(
    terminal: bool,
    pause: Duration,
    look: impl FnMut() -> Result<Snapshot, CliError>,
    mut print: impl FnMut(&str) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let mut last = None;
    repeat(pause, look, |seen| {
        let seen = match seen {
            Ok(frame) if terminal => return print(&format!("{CLEAR}{}", frame.shown)),
            Err(refused) if terminal => {
                print(CLEAR)?;
                refused.report();
                return Ok(());
            }
            seen => seen,
        };
        let calm = Some(match &seen {
            Ok(frame) => Ok(calmed(frame.answer.clone())),
            Err(refused) => Err(refused.clone()),
        });
        if calm == last {
            return Ok(());
        }
        last = calm;
        match seen {
            Ok(frame) => print(&frame.shown),
            Err(refused) => {
                refused.report();
                Ok(())
            }
        }
    })
}

/// Calls `look` repeatedly and passes the results to `show`. The first call must succeed. Later errors of
/// the daemon are shown too, since they may be temporary.
pub fn repeat<T>(
    pause: Duration,
    mut look: impl FnMut() -> Result<T, CliError>,
    mut show: impl FnMut(Result<T, CliError>) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let mut answered = false;
    loop {
        let seen = look();
        if let Err(trouble) = &seen
            && !(answered && matches!(trouble.exit(), Exit::Failed | Exit::TimedOut))
        {
            return seen.map(drop);
        }
        answered = true;
        show(seen)?;
        std::thread::sleep(pause);
    }
}

/// Removes the fields that change constantly.
fn calmed(mut answer: Value) -> Value {
    calm(&mut answer);
    answer
}

fn calm(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| !RESTLESS.contains(&name.as_str()));
            fields.values_mut().for_each(calm);
        }
        Value::Array(items) => items.iter_mut().for_each(calm),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn run(terminal: bool, answers: Vec<Value>) -> Vec<String> {
        let mut answers = answers.into_iter();
        let mut printed = Vec::new();
        let look = || {
            let answer = answers.next();
            let answer = answer.ok_or(CliError::new(Exit::NoDaemon, "gone", "".into(), ""))?;
            Ok(Snapshot { shown: answer.to_string(), answer })
        };
        let print = |text: &str| {
            printed.push(text.to_owned());
            Ok(())
        };
        assert!(watch(terminal, Duration::ZERO, look, print).is_err());
        printed
    }

    #[test]
    fn without_a_terminal_only_changes_are_printed() {
        let node = |state: &str, rtt: u32| json!({"nodes": [{"state": state, "rtt_us": rtt}]});
        let printed = run(false, vec![node("alive", 1), node("alive", 2), node("failed", 2)]);
        assert_eq!(printed, [node("alive", 1).to_string(), node("failed", 2).to_string()]);
        // A stalled transfer that only gets older counts as no change.
        let stuck = |seconds: f64| json!({"transfers": [{"phase": "seeking", "seconds": seconds}]});
        assert_eq!(run(false, vec![stuck(1.0), stuck(2.0)]), [stuck(1.0).to_string()]);
    }

    #[test]
    fn what_is_refused_for_a_while_is_shown_and_ends_nothing() {
        let gone = || CliError::new(Exit::NoDaemon, "gone", "".into(), "");
        let refused = || CliError::new(Exit::Failed, "no path to bob", "".into(), "");
        let late = || CliError::new(Exit::TimedOut, "gave up waiting", "".into(), "");
        let seen = |answers: Vec<Result<u8, CliError>>| {
            let (mut answers, mut shown) = (answers.into_iter(), Vec::new());
            let show = |seen| {
                shown.push(seen);
                Ok(())
            };
            let ended = repeat(Duration::ZERO, || answers.next().unwrap_or(Err(gone())), show);
            (shown, ended.unwrap_err())
        };
        let back = vec![Ok(1), Err(refused()), Err(late()), Ok(2)];
        assert_eq!(seen(back.clone()), (back, gone()));
        assert_eq!(
            seen(vec![Err(refused()), Ok(1)]),
            (vec![], refused()),
            "a mistake at the beginning"
        );
        let usage = || CliError::usage("what", "why", "");
        assert_eq!(seen(vec![Ok(1), Err(usage()), Ok(2)]), (vec![Ok(1)], usage()));
    }

    #[test]
    fn a_terminal_is_cleared_and_redrawn() {
        let printed = run(true, vec![json!(1), json!(1)]);
        assert_eq!(printed, ["\x1b[H\x1b[2J1", "\x1b[H\x1b[2J1"]);
    }
}
