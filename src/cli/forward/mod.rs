//! `node forward`: connects a port of another node with a port of this machine, or with standard input and output.

use std::io::{Read, Write};
use std::net::Shutdown;

use super::args::Flags;
use super::client::Client;
use super::daemon;
use super::error::{CliError, Exit};
use super::terminal_style::print;
use crate::api::requests::{AskForward, AskForwardStop, Forwarded};
use crate::streams::forward_spec::node_and_port;
use crate::text::escape;

/// Bytes copied at once.
const COPY_BYTES: usize = 64 * 1024;

/// `node forward`: connects a port of this machine, or standard input and output, with a port of another node. With
/// `stop`, closes the port of this machine.
pub fn forward(flags: &Flags, local: &str, to: Option<&str>, stop: bool) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let port = || {
        local.parse().map_err(|_| {
            let why = format!("{local:?} is no port of this machine");
            let remedy = "write a number such as 2222, or - for standard input and output";
            CliError::usage("cannot forward", &why, remedy)
        })
    };
    let Some(to) = to.filter(|_| !stop) else {
        let closed: Forwarded = client.post("forward/stop", &AskForwardStop { local: port()? })?;
        return print(&format!("port {} leads nowhere any more\n", closed.local));
    };
    if local == "-" {
        return pipe(&client, to);
    }
    let (who, remote) = node_and_port(to).ok_or_else(|| {
        let why = format!("{to:?} does not name a node and its port");
        CliError::usage("cannot forward", &why, "write nas:22")
    })?;
    let ask = AskForward { local: port()?, to: who.to_owned(), port: remote };
    let opened: Forwarded = client.post("forward", &ask)?;
    print(&format!("127.0.0.1:{} leads to port {remote} of {}\n", opened.local, escape(who)))
}

/// Connects standard input and output with a port of another node, until both ends have finished.
fn pipe(client: &Client, to: &str) -> Result<(), CliError> {
    let broken = |error: std::io::Error| {
        CliError::new(Exit::Failed, "the connection broke", error.to_string(), "")
    };
    let mut socket = client.tunnel(to)?;
    let mut up = socket.try_clone().map_err(broken)?;
    std::thread::spawn(move || {
        // Errors are ignored: if the other end closes first, nobody needs the rest of the input.
        let _ = copy(&mut std::io::stdin().lock(), &mut up);
        let _ = up.shutdown(Shutdown::Write);
    });
    copy(&mut socket, &mut std::io::stdout().lock()).map_err(broken)
}

/// Copies everything from `from` to `to`, and flushes each part at once.
fn copy(from: &mut impl Read, to: &mut impl Write) -> std::io::Result<()> {
    let mut bytes = vec![0; COPY_BYTES];
    loop {
        let read = from.read(&mut bytes)?;
        if read == 0 {
            return Ok(());
        }
        to.write_all(&bytes[..read])?;
        to.flush()?;
    }
}
