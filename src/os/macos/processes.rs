//! Other processes, as libproc shows them.
#![allow(unsafe_code)]

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use rustix::process::{Pid, getsid, test_kill_process};

use crate::processes::OpenFile;
use crate::unix::program::same_file;

pub(crate) fn user_id() -> u32 {
    rustix::process::geteuid().as_raw()
}

fn checked(pid: u32) -> Option<Pid> {
    Pid::from_raw(i32::try_from(pid).ok()?)
}

pub(crate) fn is_running(pid: u32) -> bool {
    checked(pid).is_some_and(|pid| test_kill_process(pid) != Err(Errno::SRCH))
}

pub(crate) fn is_attached(pid: u32) -> bool {
    checked(pid).is_some_and(|pid| getsid(Some(pid)).is_ok_and(|session| session != pid))
}

/// An upgrade puts the program at another path, or changes the file after the process has started.
pub(crate) fn runs_other_file(pid: u32, program: &Path) -> bool {
    let Some(info) = task_info(pid) else { return false };
    let started = i64::try_from(info.pbsd.pbi_start_tvsec).unwrap_or(i64::MAX);
    program.metadata().is_ok_and(|file| file.ctime() > started)
        || program_of(pid).is_none_or(|running| same_file(&running, program) != Some(true))
}

fn program_of(pid: u32) -> Option<PathBuf> {
    let pid = i32::try_from(pid).ok()?;
    let mut path = [0_u8; libc::PROC_PIDPATHINFO_MAXSIZE as usize];
    // SAFETY: the buffer has the given size.
    let length = unsafe { libc::proc_pidpath(pid, path.as_mut_ptr().cast(), path.len() as u32) };
    let length = usize::try_from(length).ok().filter(|length| *length > 0)?;
    Some(OsStr::from_bytes(path.get(..length)?).into())
}

pub(super) fn task_info(pid: u32) -> Option<libc::proc_taskallinfo> {
    let pid = i32::try_from(pid).ok()?;
    let size = size_of::<libc::proc_taskallinfo>() as i32;
    let mut info = std::mem::MaybeUninit::<libc::proc_taskallinfo>::zeroed();
    // SAFETY: the buffer has the given size, and the structure consists of integers, for which zero is valid.
    unsafe {
        let written =
            libc::proc_pidinfo(pid, libc::PROC_PIDTASKALLINFO, 0, info.as_mut_ptr().cast(), size);
        (written == size).then(|| info.assume_init())
    }
}

pub(crate) fn open_files(_directory: &Path) -> Vec<OpenFile> {
    Vec::new()
}

pub(crate) fn mapped_for_writing(_directory: &Path) -> BTreeSet<PathBuf> {
    BTreeSet::new()
}
