//! `kith forward - WHO:PORT`: connects standard input and output with a port of another node. It succeeds only if all
//! data was delivered in both directions.

use std::io::{self, ErrorKind, IsTerminal, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, OnceLock};

use bytes::{Bytes, BytesMut};
use kith_api::tunnel::frames::{PAYLOAD_MAX, TunnelFrame};
use kith_os::stdio::close_stdout;
use parking_lot::Mutex;

use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};

fn broken(why: impl ToString) -> CliError {
    CliError::new(Exit::Failed, "the connection broke", why.to_string(), "")
}

pub(super) fn forward(client: &Client, who: &str, port: u16) -> Result<(), CliError> {
    let mut socket = client.tunnel(&format!("{who}:{port}"))?;
    let upstream = Arc::new(Upstream::new(socket.try_clone().map_err(broken)?));
    std::thread::spawn({
        let upstream = upstream.clone();
        move || upstream.send_stdin()
    });
    let mut buffer = BytesMut::new();
    loop {
        let frame = next_frame(&mut socket, &mut buffer).map_err(|error| {
            match upstream.input_error.get() {
                Some(error) => broken(format!("cannot read standard input: {error}")),
                None => broken(error),
            }
        })?;
        match frame {
            TunnelFrame::Data(bytes) => {
                let mut stdout = io::stdout().lock();
                stdout.write_all(&bytes).and_then(|()| stdout.flush()).map_err(broken)?;
            }
            TunnelFrame::Eof => {
                close_stdout().map_err(broken)?;
                if io::stdin().is_terminal() {
                    // A person would not know that the command waits for Ctrl-D.
                    upstream.send(&TunnelFrame::Eof);
                }
            }
            TunnelFrame::Done => return Ok(()),
            TunnelFrame::Reset(why) => return Err(broken(why)),
            TunnelFrame::Refused(why) => {
                let what = format!("cannot reach port {port} of {who}");
                return Err(CliError::new(Exit::Failed, &what, why, ""));
            }
        }
    }
}

fn next_frame(socket: &mut TcpStream, buffer: &mut BytesMut) -> io::Result<TunnelFrame> {
    let mut chunk = [0; PAYLOAD_MAX];
    loop {
        if let Some(frame) = TunnelFrame::decode(buffer).map_err(io::Error::other)? {
            return Ok(frame);
        }
        match socket.read(&mut chunk) {
            Ok(0) => return Err(io::Error::other("kith has stopped on this device")),
            Ok(count) => buffer.extend_from_slice(&chunk[..count]),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// The direction towards the other node.
struct Upstream {
    /// The socket, until the EOF is sent or a write fails.
    socket: Mutex<Option<TcpStream>>,
    input_error: OnceLock<io::Error>,
}

impl Upstream {
    fn new(socket: TcpStream) -> Upstream {
        Upstream { socket: Some(socket).into(), input_error: OnceLock::new() }
    }

    /// Returns whether more may be sent. If a write fails, the other direction brings the reason.
    fn send(&self, frame: &TunnelFrame) -> bool {
        let mut socket = self.socket.lock();
        let written = socket.as_mut().is_some_and(|s| s.write_all(&frame.encode()).is_ok());
        if !written || *frame == TunnelFrame::Eof {
            *socket = None;
        }
        socket.is_some()
    }

    fn send_stdin(&self) {
        let mut chunk = vec![0; PAYLOAD_MAX];
        loop {
            let frame = match io::stdin().read(&mut chunk) {
                Ok(0) => TunnelFrame::Eof,
                Ok(count) => TunnelFrame::Data(Bytes::copy_from_slice(&chunk[..count])),
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => return self.abort(error),
            };
            if !self.send(&frame) {
                return;
            }
        }
    }

    /// Closes the connection without an EOF frame, which resets it at the other node.
    fn abort(&self, error: io::Error) {
        self.input_error.get_or_init(|| error);
        let socket = self.socket.lock().take();
        // This fails only if the connection is closed already.
        drop(socket.map(|socket| socket.shutdown(Shutdown::Both)));
    }
}
