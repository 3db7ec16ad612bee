//! This program's file, its host, and running it in the background.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf, absolute};
pub(crate) use std::process::Child as Background;
use std::process::{Command, ExitCode, Stdio};

pub(crate) use crate::sys::processes::{is_attached, runs_other_file};

pub(crate) fn run_main(main: fn() -> ExitCode) -> ExitCode {
    main()
}

pub(crate) fn host_name() -> Option<String> {
    rustix::system::uname().nodename().to_str().ok().map(str::to_owned)
}

pub(crate) fn path() -> io::Result<PathBuf> {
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

pub(crate) fn is_named(file: &OsStr, name: &str) -> bool {
    file == name
}

pub(crate) fn same_file(a: &Path, b: &Path) -> Option<bool> {
    let a = fs::metadata(a).ok()?;
    let b = fs::metadata(b).ok()?;
    Some(a.dev() == b.dev() && a.ino() == b.ino())
}

pub(crate) fn detach() -> io::Result<()> {
    match rustix::process::setsid() {
        Ok(_) => Ok(()),
        // A daemon that has restarted in place leads its session already.
        Err(_) if !is_attached(std::process::id()) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

pub(crate) fn redirect_output(file: &fs::File) -> io::Result<()> {
    rustix::stdio::dup2_stdout(file)?;
    Ok(rustix::stdio::dup2_stderr(file)?)
}

pub(crate) fn replace_with(mut command: Command) -> io::Error {
    if let Some(called) = std::env::args_os().next() {
        command.arg0(called);
    }
    command.exec()
}

pub(crate) fn start_background(mut command: Command) -> io::Result<Background> {
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.current_dir("/").spawn()
}
