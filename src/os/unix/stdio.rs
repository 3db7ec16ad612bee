//! The standard streams of this process.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;

use rustix::fs::{OFlags, fcntl_getfl};

pub(crate) fn close_stdout() -> io::Result<()> {
    let stdout = io::stdout();
    // Standard input may be the same socket, which would keep it open.
    let socket = socket2::SockRef::from(&stdout);
    if socket.r#type().is_ok() {
        socket.shutdown(std::net::Shutdown::Write)?;
    }
    let nowhere = File::options().write(true).open("/dev/null")?;
    Ok(rustix::stdio::dup2_stdout(&nowhere)?)
}

pub(crate) fn stdout_file() -> io::Result<Option<File>> {
    let file = duplicate_stdout()?;
    Ok(file.metadata()?.is_file().then_some(file))
}

fn duplicate_stdout() -> io::Result<File> {
    Ok(File::from(io::stdout().as_fd().try_clone_to_owned()?))
}

/// If standard output is closed, Rust's runtime opens `/dev/null` in its place, for reading and writing. A shell opens
/// it only for writing.
pub(crate) fn is_stdout_closed() -> io::Result<bool> {
    let stdout = duplicate_stdout()?;
    let mode = fcntl_getfl(&stdout)? & OFlags::RWMODE;
    Ok(mode == OFlags::RDONLY
        || mode == OFlags::RDWR && stdout.metadata()?.rdev() == fs::metadata("/dev/null")?.rdev())
}

pub(crate) fn understands_escapes() -> bool {
    true
}

pub(crate) fn stdout_columns() -> Option<usize> {
    rustix::termios::tcgetwinsize(io::stdout()).ok().map(|size| size.ws_col.into())
}

pub(crate) fn has_typed_input() -> io::Result<bool> {
    Ok(rustix::io::ioctl_fionread(io::stdin())? > 0)
}

pub(crate) fn discard_typed_input() -> io::Result<()> {
    Ok(rustix::termios::tcflush(io::stdin(), rustix::termios::QueueSelector::IFlush)?)
}
