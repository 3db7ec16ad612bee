//! The client of the control API.

mod stream;

use std::io::{BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use serde::Serialize;
use serde::de::DeserializeOwned;
use ureq::http::Response;
use ureq::{Agent, Body, BodyReader, Error};

pub use stream::{Event, Events};

use super::daemon::{Daemon, no_daemon};
use super::error::{CliError, Exit};
use crate::api::failure::ErrorBody;
use crate::api::pieces::WAIT_MS_MAX;
use crate::store::lock_holder::lock_holder;

/// Timeout of a request; a little longer than the daemon's own timeout.
const ASK_TIMEOUT: Duration = Duration::from_secs(6);
/// Maximum pause in an event stream. The daemon sends its status every two seconds.
const SILENCE_MAX: Duration = Duration::from_secs(25);
/// Maximum size of an answer in bytes; ten times the size of a graph with ten thousand nodes.
const ANSWER_BYTES_MAX: u64 = 64 << 20;
/// Maximum length of the head of an answer in bytes.
const HEAD_BYTES_MAX: usize = 16 * 1024;
/// Maximum time to wait for a daemon to stop; a little longer than the daemon needs.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);
/// Pause between two checks of [`poll`].
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Sends requests to a daemon.
pub struct Client {
    agent: Agent,
    daemon: Daemon,
}

impl Client {
    /// A client for this daemon.
    pub fn to(daemon: Daemon) -> Client {
        let config = Agent::config_builder()
            .timeout_global(Some(ASK_TIMEOUT))
            .http_status_as_error(false)
            .max_redirects(0)
            // A proxy in the environment is for the internet, not for this machine.
            .proxy(None);
        Client { agent: config.build().new_agent(), daemon }
    }

    /// Sends a GET to `/api/v1/<path>` and returns the answer as text.
    pub fn text(&self, path: &str) -> Result<String, CliError> {
        let request = self.agent.get(self.url(path)).header("authorization", self.bearer());
        self.finish(request.call())
    }

    /// Sends a GET and parses the answer.
    pub fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, CliError> {
        parse(&self.text(path)?)
    }

    /// Sends a POST and returns the answer as text.
    pub fn post_text(&self, path: &str, body: &impl Serialize) -> Result<String, CliError> {
        let request = self.agent.post(self.url(path)).header("authorization", self.bearer());
        self.finish(request.send_json(body))
    }

    /// Like [`post_text`](Self::post_text), for a request that may take up to `timeout`.
    pub fn post_within(
        &self,
        path: &str,
        body: &impl Serialize,
        timeout: Duration,
    ) -> Result<String, CliError> {
        let request = self.agent.post(self.url(path)).header("authorization", self.bearer());
        self.finish(request.config().timeout_global(Some(timeout)).build().send_json(body))
    }

    /// Sends a POST and parses the answer.
    pub fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, CliError> {
        parse(&self.post_text(path, body)?)
    }

    /// Like [`text`](Self::text), but waits as long as the daemon works.
    pub fn text_patiently(&self, path: &str) -> Result<String, CliError> {
        let request = self.agent.get(self.url(path)).header("authorization", self.bearer());
        let request = request.config().timeout_global(None).timeout_connect(Some(ASK_TIMEOUT));
        self.finish(request.build().call())
    }

    /// Like [`post_text`](Self::post_text), but waits as long as the daemon works.
    pub fn post_patiently(&self, path: &str, body: &impl Serialize) -> Result<String, CliError> {
        let request = self.agent.post(self.url(path)).header("authorization", self.bearer());
        let request = request.config().timeout_global(None).timeout_connect(Some(ASK_TIMEOUT));
        self.finish(request.build().send_json(body))
    }

    /// Opens a connection to a port of another node, such as `nas:22`. It carries [`crate::api::tunnel::frames`].
    pub fn tunnel(&self, to: &str) -> Result<TcpStream, CliError> {
        let addr = self.daemon.addr;
        let failed = |error: std::io::Error| self.silent(&Error::Io(error));
        let mut socket = TcpStream::connect_timeout(&addr, ASK_TIMEOUT).map_err(failed)?;
        socket.set_nodelay(true).map_err(failed)?;
        socket.set_read_timeout(Some(ASK_TIMEOUT)).map_err(failed)?;
        let path = format!("/api/v1/tunnel/{}?framed=true", segment(to));
        let auth = self.bearer();
        write!(socket, "CONNECT {path} HTTP/1.1\r\nhost: {addr}\r\nauthorization: {auth}\r\n\r\n")
            .map_err(failed)?;
        let head = read_head(&mut socket).map_err(failed)?;
        if head.starts_with("HTTP/1.1 101 ") {
            if !head.contains(crate::api::tunnel::frames::FRAMED) {
                let why = "the running daemon is older than this command".to_owned();
                return Err(CliError::new(
                    Exit::Failed,
                    "cannot forward",
                    why,
                    "restart the daemon",
                ));
            }
            socket.set_read_timeout(None).map_err(failed)?;
            return Ok(socket);
        }
        let mut body = String::new();
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let length = length.and_then(|length| length.parse().ok()).unwrap_or(0);
        socket.take(length).read_to_string(&mut body).map_err(failed)?;
        Err(CliError::from_daemon(parse::<ErrorBody>(&body)?.error))
    }

    /// Opens the stream of `GET events`.
    pub fn events(&self) -> Result<Events<BufReader<BodyReader<'static>>>, CliError> {
        self.stream("events")
    }

    /// Opens a stream of server-sent events at `/api/v1/<path>`.
    pub fn stream(&self, path: &str) -> Result<Events<BufReader<BodyReader<'static>>>, CliError> {
        self.events_within(path, SILENCE_MAX)
    }

    /// Like [`stream`](Self::stream), but ends after a pause longer than `silence`.
    fn events_within(
        &self,
        path: &str,
        silence: Duration,
    ) -> Result<Events<BufReader<BodyReader<'static>>>, CliError> {
        let request = self.agent.get(self.url(path)).header("authorization", self.bearer());
        let request =
            request.config().timeout_global(None).timeout_recv_response(Some(ASK_TIMEOUT));
        let answer = request.timeout_per_read(Some(silence)).build().call();
        let (_, body) = self.good(answer)?.into_parts();
        Ok(Events::new(BufReader::new(body.into_reader())))
    }

    /// Collects the events before the event `whole`. Stops earlier after an error, or when `wait` is over.
    pub fn first_events(&self, wait: Duration) -> Vec<Event> {
        let begun = Instant::now();
        let events = self.events_within("events", wait).into_iter().flatten().map_while(Result::ok);
        events.take_while(|e| e.name != "whole" && begun.elapsed() < wait).collect()
    }

    /// Posts to a route that ends the daemon, and waits until a new daemon can start. Returns the answer as text.
    pub fn stop(&self, path: &str) -> Result<String, CliError> {
        let holder = || self.daemon.dir.as_deref().and_then(lock_holder);
        let before = holder();
        let answer = self.post_text(path, &())?;
        let has_ended = || match before {
            // A supervisor may start the next daemon at once.
            Some(_) => holder() != before,
            None => TcpStream::connect_timeout(&self.daemon.addr, ASK_TIMEOUT).is_err(),
        };
        poll(STOP_TIMEOUT, || Ok(has_ended().then_some(())))?.ok_or_else(|| {
            let why = format!("it has not exited after {} seconds", STOP_TIMEOUT.as_secs());
            CliError::new(
                Exit::TimedOut,
                "kith is still running",
                why,
                "its log says what it waits for",
            )
        })?;
        Ok(answer)
    }

    fn url(&self, path: &str) -> String {
        format!("http://{}/api/v1/{path}", self.daemon.addr)
    }

    fn bearer(&self) -> String {
        format!("Bearer {}", self.daemon.token)
    }

    fn finish(&self, answer: Result<Response<Body>, Error>) -> Result<String, CliError> {
        self.body(self.good(answer)?)
    }

    fn body(&self, mut response: Response<Body>) -> Result<String, CliError> {
        let body = response.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_string();
        body.map_err(|error| self.silent(&error))
    }

    /// Returns an answer with an error status as `Err`.
    fn good(&self, answer: Result<Response<Body>, Error>) -> Result<Response<Body>, CliError> {
        let response = answer.map_err(|error| self.silent(&error))?;
        if response.status().is_success() {
            return Ok(response);
        }
        let body = self.body(response)?;
        match serde_json::from_str::<ErrorBody>(&body) {
            Ok(told) => Err(CliError::from_daemon(told.error)),
            Err(_) => Err(no_daemon(
                &format!("another program answers on {}", self.daemon.addr),
                &self.daemon.start,
            )),
        }
    }

    /// The error for a request without an answer.
    fn silent(&self, error: &Error) -> CliError {
        let addr = self.daemon.addr;
        match error {
            Error::Timeout(_) => {
                let why = format!("{addr} did not answer within 6 seconds");
                CliError::new(Exit::TimedOut, "timed out", why, "try again in a moment")
            }
            Error::Io(io) if io.kind() == ErrorKind::TimedOut => {
                let why = format!("{addr} did not answer");
                CliError::new(Exit::TimedOut, "timed out", why, "try again in a moment")
            }
            Error::Io(_) | Error::ConnectionFailed => {
                no_daemon(&format!("{addr}: {error}"), &self.daemon.start)
            }
            other => CliError::new(Exit::Internal, "request failed", other.to_string(), ""),
        }
    }
}

/// Repeats `check` until it returns a value or an error. `None` after the timeout.
pub fn poll<T>(
    timeout: Duration,
    mut check: impl FnMut() -> Result<Option<T>, CliError>,
) -> Result<Option<T>, CliError> {
    let begun = Instant::now();
    loop {
        let found = check()?;
        if found.is_some() || begun.elapsed() > timeout {
            return Ok(found);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Reads the head of an HTTP answer and nothing behind it.
fn read_head(socket: &mut TcpStream) -> std::io::Result<String> {
    let (mut head, mut byte) = (Vec::new(), [0]);
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() >= HEAD_BYTES_MAX {
            return Err(ErrorKind::InvalidData.into());
        }
        socket.read_exact(&mut byte)?;
        head.push(byte[0]);
    }
    Ok(String::from_utf8_lossy(&head).into_owned())
}

/// Parses an answer.
pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, CliError> {
    serde_json::from_str(text).map_err(|error| {
        let remedy = "check that this program and the daemon have the same version";
        CliError::new(
            Exit::Internal,
            "cannot read the daemon's response",
            error.to_string(),
            remedy,
        )
    })
}

/// How long the daemon should wait for news, in ms; `None` after the deadline. Rounded up, so that the
/// daemon does not answer just before the deadline.
pub fn wait_ms_until(until: Option<Instant>) -> Option<u64> {
    let Some(until) = until else { return Some(WAIT_MS_MAX) };
    let left = until.saturating_duration_since(Instant::now());
    let left_ms = left.as_nanos().div_ceil(1_000_000);
    (left_ms > 0).then(|| u64::try_from(left_ms).unwrap_or(u64::MAX).min(WAIT_MS_MAX))
}

/// Percent-encodes a segment of a path.
pub fn segment(text: &str) -> String {
    let mut out = String::new();
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'~' => out.push(byte.into()),
            byte => out += &format!("%{byte:02X}"),
        }
    }
    out
}

#[cfg(test)]
pub mod tests;
