//! This program's file, its host, and running it in the background.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf, absolute};

use rustix::process::setsid;

/// The host name without its domain; `None` if it does not tell machines apart.
pub fn host_name() -> Option<String> {
    let system = rustix::system::uname();
    let host = system.nodename().to_str().ok()?.trim().split('.').next()?;
    (!matches!(host, "" | "localhost" | "(none)")).then(|| host.to_owned())
}

/// The path by which this program was started. Symbolic links are kept, because a package manager may replace their
/// targets in an upgrade.
pub fn path() -> io::Result<PathBuf> {
    let real = std::env::current_exe()?;
    let called = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    let candidates: Vec<PathBuf> = if called.components().count() > 1 {
        vec![called]
    } else {
        let search = std::env::var_os("PATH").unwrap_or_default();
        std::env::split_paths(&search).map(|dir| dir.join(&called)).collect()
    };
    let found = candidates.into_iter().find(|path| same_file(path, &real) == Some(true));
    absolute(found.unwrap_or(real))
}

/// Whether a process runs another file than `program`, as it does after an upgrade. `false` if that is unknown.
pub fn runs_other_file(pid: u32, program: &Path) -> bool {
    same_file(Path::new(&format!("/proc/{pid}/exe")), program) == Some(false)
}

fn same_file(a: &Path, b: &Path) -> Option<bool> {
    let a = fs::metadata(a).ok()?;
    let b = fs::metadata(b).ok()?;
    Some(a.dev() == b.dev() && a.ino() == b.ino())
}

/// Whether a process belongs to another one's session, such as that of a shell, and would end with it.
pub fn is_attached(pid: u32) -> bool {
    // `getsid` returns 0 if the session's leader is outside this PID namespace, which rustix cannot represent.
    let stat = fs::read(format!("/proc/{pid}/stat")).unwrap_or_default();
    session_in(&String::from_utf8_lossy(&stat)).is_some_and(|session| session != pid)
}

/// The session id in the text of `/proc/PID/stat`. The command name before it may contain any character.
fn session_in(stat: &str) -> Option<u32> {
    stat.rsplit_once(')')?.1.split_whitespace().nth(3)?.parse().ok()
}

/// Leaves the terminal's session, so that this process survives a logout.
pub fn detach() -> io::Result<()> {
    setsid()?;
    Ok(())
}

/// Sends standard output and standard error to a file.
pub fn redirect_output(file: &fs::File) -> io::Result<()> {
    rustix::stdio::dup2_stdout(file)?;
    Ok(rustix::stdio::dup2_stderr(file)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_led_from_outside_the_container_has_the_id_zero() {
        assert_eq!(session_in("7 (kith) S 1 7 0 0 -1"), Some(0));
        assert_eq!(session_in("7 (a) S 1 2 3 (b) S 1 7 7 0 -1"), Some(7));
        assert_eq!(session_in(""), None);
    }
}
