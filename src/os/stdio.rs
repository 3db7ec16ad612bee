//! The standard streams of this process.

use std::fs::File;
use std::io::{self, Write};

/// Gives the reader of standard output an EOF while this process keeps running.
pub fn close_stdout() -> io::Result<()> {
    let mut stdout = io::stdout();
    stdout.flush()?;
    // Standard input may be the same socket, which would keep it open.
    let socket = socket2::SockRef::from(&stdout);
    if socket.r#type().is_ok() {
        socket.shutdown(std::net::Shutdown::Write)?;
    }
    let nowhere = File::options().write(true).open("/dev/null")?;
    Ok(rustix::stdio::dup2_stdout(&nowhere)?)
}
