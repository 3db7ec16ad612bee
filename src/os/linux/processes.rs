//! Other processes, as `/proc` shows them. Only those that this user may inspect are seen.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::inspect::process::by_id;
use crate::processes::OpenFile;
use crate::unix::program::same_file;

pub(crate) fn user_id() -> u32 {
    rustix::process::geteuid().as_raw()
}

pub(crate) fn is_running(pid: u32) -> bool {
    Path::new("/proc").join(pid.to_string()).exists()
}

pub(crate) fn runs_other_file(pid: u32, program: &Path) -> bool {
    same_file(Path::new(&format!("/proc/{pid}/exe")), program) == Some(false)
}

pub(crate) fn is_attached(pid: u32) -> bool {
    // `getsid` returns 0 if the session's leader is outside this PID namespace, which rustix cannot represent.
    let stat = by_id(pid).and_then(|process| process.stat().ok());
    stat.is_some_and(|stat| stat.session != stat.pid)
}

/// The directories of other processes in `/proc`. Processes end at any time, so whatever cannot be read is left out.
/// Their open and mapped files are not read with `procfs`, which loses paths that are not UTF-8.
fn processes() -> impl Iterator<Item = PathBuf> {
    let is_other = |entry: &fs::DirEntry| {
        let id = entry.file_name().to_str().and_then(|name| name.parse::<u32>().ok());
        id.is_some_and(|id| id != std::process::id())
    };
    fs::read_dir("/proc").into_iter().flatten().flatten().filter(is_other).map(|entry| entry.path())
}

pub(crate) fn open_files(directory: &Path) -> Vec<OpenFile> {
    let Ok(directory) = directory.canonicalize() else { return Vec::new() };
    let mut files = Vec::new();
    for process in processes() {
        let descriptors = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
        files.extend(descriptors.filter_map(|descriptor| {
            let path =
                fs::read_link(descriptor.path()).ok()?.strip_prefix(&directory).ok()?.to_owned();
            // The mode of the link says how the file was opened.
            let mode = descriptor.metadata().ok()?.mode();
            let (reads, writes) = (mode & 0o400 != 0, mode & 0o200 != 0);
            let appends = writes && appends(&process.join("fdinfo").join(descriptor.file_name()))?;
            let program = String::from_utf8_lossy(&fs::read(process.join("comm")).ok()?)
                .trim_end()
                .to_owned();
            Some(OpenFile { path, program, reads, writes, appends })
        }));
    }
    files
}

/// Whether a descriptor was opened for appending, given its file in `fdinfo`.
fn appends(info: &Path) -> Option<bool> {
    let info = fs::read_to_string(info).ok()?;
    let flags = info.lines().find_map(|line| line.strip_prefix("flags:"))?;
    Some(u32::from_str_radix(flags.trim(), 8).ok()? & rustix::fs::OFlags::APPEND.bits() != 0)
}

pub(crate) fn mapped_for_writing(directory: &Path) -> BTreeSet<PathBuf> {
    let Ok(directory) = directory.canonicalize() else { return BTreeSet::new() };
    let mut files = BTreeSet::new();
    for maps in processes().filter_map(|process| fs::read(process.join("maps")).ok()) {
        let mapped = maps.split(|byte| *byte == b'\n').filter_map(shared_writable_file);
        files.extend(
            mapped.filter_map(|file| file.strip_prefix(&directory).ok()).map(Path::to_owned),
        );
    }
    files
}

/// The file of a line like `7f00-7f10 rw-s 00000000 fe:00 1234    /data/db`.
fn shared_writable_file(line: &[u8]) -> Option<&Path> {
    let mut fields = line.splitn(6, |byte| *byte == b' ');
    let shared_writable = matches!(fields.nth(1)?, [_, b'w', _, b's']);
    shared_writable
        .then(|| fields.nth(3))
        .flatten()
        .map(|file| Path::new(OsStr::from_bytes(file.trim_ascii_start())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_is_attached_and_a_process_that_does_not_exist_is_not() {
        let mut child = std::process::Command::new("sleep").arg("60").spawn().unwrap();
        let attached = is_attached(child.id());
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(attached && !is_attached(u32::MAX));
    }

    #[test]
    fn only_shared_writable_maps_count() {
        let file = |line: &'static str| shared_writable_file(line.as_bytes());
        assert_eq!(file("7f00-7f10 rw-s 00000000 fe:00 12    /a b/db"), Some(Path::new("/a b/db")));
        let latin1 = shared_writable_file(b"7f00-7f10 rw-s 00000000 fe:00 12    /caf\xe9 ");
        assert_eq!(latin1, Some(Path::new(OsStr::from_bytes(b"/caf\xe9 "))));
        for line in [
            "7f00-7f10 rw-p 00000000 fe:00 12  /lib",
            "7f00-7f10 r--s 0 fe:00 12  /db",
            "x rw-s",
            "",
        ] {
            assert_eq!(file(line), None);
        }
    }

    #[test]
    fn a_file_that_another_program_writes_to_is_found() {
        let home = tempfile::tempdir().unwrap();
        fs::write(home.path().join("read"), "").unwrap();
        let log = OsStr::from_bytes(b"caf\xe9.log");
        let mut program = std::process::Command::new("sleep");
        program.arg("60").stdin(fs::File::open(home.path().join("read")).unwrap());
        let mut child =
            program.stdout(fs::File::create(home.path().join(log)).unwrap()).spawn().unwrap();
        let open = crate::processes::open_for_writing(home.path());
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!(open, BTreeSet::from([PathBuf::from(log)]));
    }
}
