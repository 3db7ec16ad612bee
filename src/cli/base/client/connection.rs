//! Opens every connection to the daemon, and hands out none whose other end is unproven.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use kith_api::proof::{self, CHALLENGE_HEADER, PROOF_HEADER};
use kith_store::lock_holder::lock_holder;
use kith_store::state_dir::is_older_token;
use ureq::Error;
use ureq::unversioned::transport::{
    ConnectionDetails, Connector, Either, LazyBuffers, TcpConnector,
};

use super::ASK_TIMEOUT;
use crate::cli::base::daemon::Daemon;

/// Maximum length of the head of an answer in bytes.
const HEAD_BYTES_MAX: usize = 16 * 1024;
const HEADERS_MAX: usize = 32;

/// Connects to the daemon, and waits up to `timeout` for its proof. The error `PermissionDenied`
/// means that the token which the user gave is refused.
pub fn connect(daemon: &Daemon, timeout: Option<Duration>) -> io::Result<TcpStream> {
    if daemon.has_exited() {
        return Err(io::Error::other("the daemon has exited"));
    }
    let Daemon { addr, token, dir, .. } = daemon;
    let mut socket = TcpStream::connect_timeout(addr, ASK_TIMEOUT)?;
    socket.set_nodelay(true)?;
    let another = || io::Error::other("another program answers there");
    if let Some(dir) = dir.as_deref().filter(|_| is_older_token(token)) {
        // An upgrade meets a daemon that gives no proof. Its lock and its files vouch for it.
        let is_still_running = lock_holder(dir).is_some() && daemon.is_current();
        return if is_still_running { Ok(socket) } else { Err(another()) };
    }
    let challenge = proof::challenge(token)?;
    let request =
        format!("GET /healthz HTTP/1.1\r\nhost: {addr}\r\n{CHALLENGE_HEADER}: {challenge}\r\n\r\n");
    socket.write_all(request.as_bytes())?;
    let (status, shown) = read_head(&mut socket, PROOF_HEADER, timeout)?;
    let ends = proof::ends(socket.local_addr()?, *addr);
    match (proof::proven_ends(token, &challenge, &shown), dir) {
        (Some(proven), Some(_)) if proven == ends => Ok(socket),
        // The address that a user names may be that of an ssh tunnel, which has other ends.
        (Some(_), None) => Ok(socket),
        (None, None) if status == 401 => Err(ErrorKind::PermissionDenied.into()),
        _ => Err(another()),
    }
}

/// Reads the head of an HTTP answer and nothing behind it. Returns the status, and the value of one
/// header, which is empty if the header is missing.
pub fn read_head(
    socket: &mut TcpStream,
    header: &str,
    timeout: Option<Duration>,
) -> io::Result<(u16, String)> {
    let deadline = timeout.map(|timeout| Instant::now() + timeout);
    let (mut head, mut byte) = (Vec::new(), [0]);
    while !head.ends_with(b"\r\n\r\n") && head.len() < HEAD_BYTES_MAX {
        // A socket's timeout begins again with each byte, and after each signal.
        let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        if left == Some(Duration::ZERO) {
            return Err(ErrorKind::TimedOut.into());
        }
        socket.set_read_timeout(left)?;
        match socket.read(&mut byte) {
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            Ok(_) => head.extend(byte),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    socket.set_read_timeout(None)?;
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut response = httparse::Response::new(&mut headers);
    let (Ok(httparse::Status::Complete(_)), Some(status)) = (response.parse(&head), response.code)
    else {
        return Err(io::Error::other("the answer is not HTTP"));
    };
    let found = response.headers.iter().find(|one| one.name.eq_ignore_ascii_case(header));
    Ok((status, String::from_utf8_lossy(found.map_or(&[], |one| one.value)).into_owned()))
}

/// Whether a socket's timeout has passed. Unix and Windows report that differently.
pub fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut)
}

/// ureq's transport for a `TcpStream`. It is exported only as a part of its connector's output.
type TcpTransport = <<TcpConnector as Connector>::Out as Second>::Type;

pub trait Second {
    type Type;
}

impl<A, B> Second for Either<A, B> {
    type Type = B;
}

impl Connector for Daemon {
    type Out = TcpTransport;

    fn connect(
        &self,
        details: &ConnectionDetails<'_>,
        _: Option<()>,
    ) -> Result<Option<TcpTransport>, Error> {
        let ConnectionDetails { config, timeout, .. } = details;
        let buffers = LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size());
        match connect(self, timeout.not_zero().map(|left| *left)) {
            Ok(socket) => Ok(Some(TcpTransport::new(socket, buffers))),
            Err(error) if is_timeout(&error) => Err(Error::Timeout(timeout.reason)),
            Err(error) => Err(Error::Io(error)),
        }
    }
}
