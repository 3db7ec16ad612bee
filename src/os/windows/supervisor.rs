//! A process that restarts the daemon after a crash, because Windows does that only for system services.
//!
//! At login, Windows runs `kith --startup FILE` in a console window. That process starts `kith --supervise FILE`
//! without a console and exits, which closes the window. Hiding the window instead does not work in Windows Terminal.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use super::background::start_background;
use crate::processes::is_locked;
use crate::service::entry;
use crate::unless_gone;

const STARTUP: &str = "--startup";
const SUPERVISE: &str = "--supervise";
/// The variable that tells a daemon that it has a supervisor.
const SUPERVISED: &str = "KITH_SUPERVISED";
/// The exit status of a supervised daemon after a clean stop. It is not 0, because whoever kills a process chooses its
/// status, and some programs choose 0.
const STOPPED: u8 = 80;
/// The exit statuses that are final: stopped, invalid configuration, and interrupted.
const FINAL_STATUSES: [i32; 3] = [STOPPED as i32, 2, 130];
/// The pause before a restart, as in the systemd unit.
const RESTART_DELAY: Duration = Duration::from_secs(5);
/// How long a supervisor may take to start or to exit.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a supervisor tries to take its lock, which others may be probing.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The files next to a startup file through which commands and the supervisor communicate.
pub(super) struct Files {
    /// Locked by the supervisor.
    pub supervisor: PathBuf,
    /// Locked by the supervisor while its daemon runs.
    pub running: PathBuf,
    /// Exists if the supervisor must not start another daemon.
    pub retired: PathBuf,
    /// Why the supervisor last failed.
    pub errors: PathBuf,
}

impl Files {
    pub(super) fn of(file: &Path) -> Files {
        Files {
            supervisor: file.with_extension("lock"),
            running: file.with_extension("running"),
            retired: file.with_extension("retired"),
            errors: file.with_extension("log"),
        }
    }

    pub(super) fn is_supervised(&self) -> bool {
        is_locked(&self.running) && !self.retired.exists()
    }

    pub(super) fn retire_supervisor(&self) -> io::Result<()> {
        if is_locked(&self.supervisor) { fs::write(&self.retired, "") } else { Ok(()) }
    }
}

/// The command for the `Run` key.
pub(super) fn at_login(file: &Path) -> io::Result<Command> {
    this_program(STARTUP, file)
}

/// Replaces the supervisor by one that runs this program, and waits until it has started the daemon.
pub(super) fn restart(file: &Path) -> io::Result<()> {
    let files = Files::of(file);
    files.retire_supervisor()?;
    if !wait_until(CHANGE_TIMEOUT, || !is_locked(&files.supervisor)) {
        return Err(io::Error::new(ErrorKind::TimedOut, "the previous daemon is still running"));
    }
    unless_gone(fs::remove_file(&files.retired))?;
    let mut supervisor = start_background(this_program(SUPERVISE, file)?)?;
    wait_until(CHANGE_TIMEOUT, || {
        files.is_supervised() || !matches!(supervisor.try_wait(), Ok(None))
    });
    match supervisor.try_wait()? {
        Some(status) if !status.success() => {
            Err(io::Error::other(fs::read_to_string(&files.errors)?))
        }
        _ => Ok(()),
    }
}

/// Does the work of this module if the command line asks for it.
pub(super) fn run_if_asked() -> Option<ExitCode> {
    let args: Vec<OsString> = std::env::args_os().skip(1).collect();
    let [role, file] = args.as_slice() else { return None };
    let file = Path::new(file);
    let result = match role.to_str()? {
        STARTUP => this_program(SUPERVISE, file).and_then(start_background).map(drop),
        SUPERVISE => supervise(file, RESTART_DELAY),
        _ => return None,
    };
    let Err(error) = result else { return Some(ExitCode::SUCCESS) };
    // There is no console to print to. If the file cannot be written either, only the exit status is left.
    drop(fs::write(Files::of(file).errors, error.to_string()));
    Some(ExitCode::FAILURE)
}

/// The status with which this process exits after its main function has returned `exit`.
pub(super) fn exit_status(exit: ExitCode) -> ExitCode {
    let is_supervised = std::env::var_os(SUPERVISED).is_some();
    if is_supervised && exit == ExitCode::SUCCESS { STOPPED.into() } else { exit }
}

fn this_program(role: &str, file: &Path) -> io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg(role).arg(file);
    Ok(command)
}

fn supervise(file: &Path, delay: Duration) -> io::Result<()> {
    let files = Files::of(file);
    let lock = open_lock(&files.supervisor)?;
    if !wait_until(LOCK_TIMEOUT, || lock.try_lock().is_ok()) {
        return Ok(());
    }
    unless_gone(fs::remove_file(&files.retired))?;
    loop {
        let mut daemon = start_background(daemon_command(file)?)?;
        let running = open_lock(&files.running)?;
        running.lock()?;
        let status = daemon.wait()?;
        drop(running);
        let is_final = status.code().is_some_and(|code| FINAL_STATUSES.contains(&code));
        if is_final || wait_until(delay, || files.retired.exists() || !file.exists()) {
            return Ok(());
        }
    }
}

fn daemon_command(file: &Path) -> io::Result<Command> {
    let command = entry::command(&fs::read_to_string(file)?);
    let mut command = command.ok_or_else(|| io::Error::other("the file names no program"))?;
    // As under systemd, settings in the shell that ran `kith up` do not reach the daemon.
    for (name, _) in std::env::vars_os() {
        let upper = name.to_string_lossy().to_uppercase();
        let is_in_file = command.get_envs().any(|(set, _)| set.eq_ignore_ascii_case(&name));
        if (upper.contains("KITH__") || upper == "RUST_LOG") && !is_in_file {
            command.env_remove(name);
        }
    }
    command.env(SUPERVISED, "1");
    Ok(command)
}

fn open_lock(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create(true).truncate(false).open(path)
}

/// Returns whether the condition became true in time.
fn wait_until(timeout: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let begun = Instant::now();
    while !condition() {
        if begun.elapsed() >= timeout {
            return false;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service::Launch;

    /// Supervises a batch file that counts its runs, and returns their number.
    fn runs(script: &str) -> usize {
        let dir = tempfile::tempdir().unwrap();
        let batch = dir.path().join("daemon.bat");
        fs::write(&batch, format!("cd /d \"%~dp0\"\r\necho x>>runs\r\n{script}\r\n")).unwrap();
        let program = std::env::var_os("ComSpec").unwrap().into();
        let launch = Launch { program, args: vec!["/c".into(), batch.into()], environment: vec![] };
        let file = dir.path().join("kith.txt");
        fs::write(&file, entry::text(&launch).unwrap()).unwrap();
        supervise(&file, Duration::ZERO).unwrap();
        assert!(!Files::of(&file).is_supervised());
        fs::read_to_string(dir.path().join("runs")).unwrap().lines().count()
    }

    #[test]
    fn a_daemon_is_restarted_after_a_crash_but_not_after_a_stop() {
        for crash in [0, 1, 101] {
            let script =
                format!("if exist crashed exit {STOPPED}\r\necho x>crashed\r\nexit {crash}");
            assert_eq!(runs(&script), 2, "{crash}");
        }
    }

    #[test]
    fn an_invalid_configuration_or_a_retired_supervisor_ends_the_restarts() {
        assert_eq!(runs("exit 2"), 1);
        assert_eq!(runs("echo x>kith.retired\r\nexit 1"), 1);
    }
}
