//! Runs the command of a hook once.

use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::{Duration, Instant, SystemTime};

use kith_base::wire::bounded::Text;
use kith_mesh::query::{HandlerExit, QueryAnswer, TEXT_BYTES_MAX};
use kith_os::job::{self, Job, Output, ProcessGroup};
use kith_settings::{Hook, HookCommand};
use tokio::io::AsyncWriteExt;
use tokio::process::{ChildStdin, Command};
use tokio::time::{sleep, timeout};

use super::{Event, EventKind};

/// Time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(2);
/// How much of the end of the output is kept.
const OUTPUT_BYTES_MAX: usize = 4096;
/// The usual capacity of a pipe.
const PIPE_BYTES: usize = 64 * 1024;
/// After this much output, each read is followed by [`THROTTLE`], so that endless output costs little CPU time.
const UNTHROTTLED_BYTES: usize = 1 << 20;
const THROTTLE: Duration = Duration::from_millis(10);
/// Prefixes of the variables that a hook does not inherit: kith's own, which include secrets, and the service
/// manager's, which are addressed to the daemon.
const PRIVATE_PREFIXES: [&str; 6] =
    ["KITH", "NOTIFY_SOCKET", "WATCHDOG_", "LISTEN_", "JOURNAL_STREAM", "INVOCATION_ID"];

#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub enum RunOutcome {
    #[display("exit status {_0}")]
    Exited(i32),
    /// This signal killed the command.
    #[display("killed by signal {_0}")]
    Killed(i32),
    /// The command ran for this long, and was stopped.
    #[display("timed out after {} s", _0.as_secs_f64())]
    TimedOut(Duration),
    /// The command could not be run, for this reason.
    #[display("could not run: {_0}")]
    NotRun(String),
}

impl RunOutcome {
    pub fn is_success(&self) -> bool {
        *self == RunOutcome::Exited(0)
    }

    fn of(status: io::Result<ExitStatus>) -> RunOutcome {
        match status {
            Ok(status) => match job::fatal_signal(status) {
                Some(signal) => RunOutcome::Killed(signal),
                None => RunOutcome::Exited(status.code().unwrap_or(-1)),
            },
            Err(error) => RunOutcome::NotRun(error.to_string()),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    pub event: EventKind,
    pub ended: SystemTime,
    pub duration: Duration,
    pub outcome: RunOutcome,
    /// The end of its standard output and standard error. This may contain secrets, so it is never logged.
    pub output: String,
    /// Whether the beginning of the output is missing.
    pub truncated: bool,
}

impl Run {
    pub(super) fn not_run(event: EventKind, why: String) -> Run {
        Run {
            event,
            ended: SystemTime::now(),
            duration: Duration::ZERO,
            outcome: RunOutcome::NotRun(why),
            output: String::new(),
            truncated: false,
        }
    }
}

impl From<Run> for QueryAnswer {
    fn from(run: Run) -> QueryAnswer {
        let exit = match run.outcome {
            RunOutcome::Exited(status) => HandlerExit::Status(status),
            other => HandlerExit::Error(Text::first_of(&other.to_string())),
        };
        // Replacing invalid UTF-8 makes the output longer.
        let excess = run.output.len().saturating_sub(TEXT_BYTES_MAX);
        let end = (excess..run.output.len()).find_map(|start| run.output.get(start..));
        let output = Text::first_of(end.unwrap_or_default());
        QueryAnswer { exit, output, truncated: run.truncated || excess > 0 }
    }
}

/// The system does not find the interpreter of a script whose first line ends in a carriage return.
fn explained(error: io::Error, command: &HookCommand) -> io::Error {
    let HookCommand::Program(program, _) = command else { return error };
    let mut start = Vec::new();
    let read = std::fs::File::open(program)
        .and_then(|file| io::Read::read_to_end(&mut io::Read::take(file, 256), &mut start));
    let end = start.iter().find(|byte| b"\r\n".contains(byte));
    if read.is_ok() && start.starts_with(b"#!") && end == Some(&b'\r') {
        return io::Error::other("the script has carriage returns; save it with LF line ends");
    }
    error
}

/// A command that has been started.
pub(super) struct Process {
    job: Job,
    started: Instant,
    event: EventKind,
    input: String,
    timeout: Duration,
}

impl Process {
    /// Starts the hook's command. `state_dir` lets the hook address this daemon.
    pub fn start(hook: &Hook, event: &Event, state_dir: Option<&Path>) -> io::Result<Process> {
        let mut command = match &hook.command {
            HookCommand::Shell(script) => job::shell(script)?,
            HookCommand::Program(program, arguments) => command_line(program, arguments),
        };
        for (name, _) in std::env::vars_os().filter(|(name, _)| is_private(name)) {
            command.env_remove(name);
        }
        for (name, text) in event.variables() {
            job::set_untrusted(&mut command, &name, &text);
        }
        command.envs(state_dir.map(|dir| ("KITH_STATE", dir)));
        let home = std::env::home_dir().filter(|home| home.is_dir());
        command.current_dir(home.unwrap_or_else(|| PathBuf::from("/")));
        Ok(Process {
            job: job::spawn(command).map_err(|error| explained(error, &hook.command))?,
            started: Instant::now(),
            event: event.event,
            input: format!("{}\n", event.json()),
            timeout: hook.timeout,
        })
    }

    pub fn group(&self) -> ProcessGroup {
        self.job.group.clone()
    }

    /// Waits until the command has exited, but not for processes that it leaves in the background.
    pub async fn finish(self) -> Run {
        let Job { mut child, group, mut output } = self.job;
        let stdin = child.stdin.take();
        let mut tail = Tail::default();
        let exit = async {
            if let Ok(status) = timeout(self.timeout, child.wait()).await {
                return RunOutcome::of(status);
            }
            group.terminate();
            let exited = timeout(GRACE, child.wait()).await.is_ok();
            group.kill();
            if !exited && timeout(GRACE, child.wait()).await.is_err() {
                log::warn!("a hook survived SIGKILL; it may be waiting for a disk");
            }
            RunOutcome::TimedOut(self.timeout)
        };
        let pipes = async {
            tokio::join!(feed(stdin, &self.input), tail.follow(&mut output));
            std::future::pending().await
        };
        let outcome = tokio::select! {
            outcome = exit => outcome,
            never = pipes => never,
        };
        tail.take_rest(&output);
        Run {
            event: self.event,
            ended: SystemTime::now(),
            duration: self.started.elapsed(),
            outcome,
            output: String::from_utf8_lossy(&tail.bytes).into_owned(),
            truncated: tail.truncated,
        }
    }
}

fn command_line(program: &str, arguments: impl IntoIterator<Item: AsRef<OsStr>>) -> Command {
    let mut command = Command::new(program);
    command.args(arguments);
    command
}

/// Settings are also read from names in lower case, or behind `export` or a byte-order mark.
pub(super) fn is_private(name: &OsStr) -> bool {
    let name = name.to_string_lossy().to_uppercase();
    name.contains("KITH__") || PRIVATE_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

async fn feed(stdin: Option<ChildStdin>, input: &str) {
    let Some(mut stdin) = stdin else { return };
    // A hook need not read its input.
    if let Err(error) = stdin.write_all(input.as_bytes()).await {
        log::debug!("a hook did not read its event: {error}");
    }
}

/// The end of a command's output.
#[derive(Default)]
struct Tail {
    bytes: Vec<u8>,
    truncated: bool,
}

impl Tail {
    async fn follow(&mut self, output: &mut Output) {
        let mut buffer = vec![0; PIPE_BYTES];
        let mut total = 0_usize;
        while let Ok(count @ 1..) = output.read(&mut buffer).await {
            self.push(&buffer[..count]);
            total = total.saturating_add(count);
            if total > UNTHROTTLED_BYTES {
                sleep(THROTTLE).await;
            }
        }
    }

    fn take_rest(&mut self, output: &Output) {
        let mut buffer = vec![0; PIPE_BYTES];
        match output.read_buffered(&mut buffer) {
            Ok(count) => self.push(&buffer[..count]),
            Err(error) => log::debug!("cannot read the output of a hook: {error}"),
        }
    }

    fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        self.truncated |= self.bytes.len() > OUTPUT_BYTES_MAX;
        self.bytes.drain(..self.bytes.len().saturating_sub(OUTPUT_BYTES_MAX));
    }
}
