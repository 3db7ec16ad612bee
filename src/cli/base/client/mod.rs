//! The client of the control API.

mod connection;
pub mod stream;

use std::io::{BufReader, ErrorKind, Read, Write};
use std::marker::PhantomData;
use std::net::TcpStream;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use kith_api::WAIT_MS_MAX;
use kith_api::failure::{ErrorBody, Problem};
use kith_api::operation::{Operation, Request, encoded};
use kith_api::{REQUEST_TIMEOUT, op};
use kith_store::lock_holder::lock_holder;
use serde::de::DeserializeOwned;
use ureq::http::{HeaderValue, Response};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::{Agent, Body, BodyReader, Error, RequestBuilder, Timeout};

use self::connection::{connect, is_timeout, read_head};
use self::stream::{Event, Events};
use super::daemon::{Daemon, no_daemon};
use super::error::{CliError, Exit};
use super::output::pretty;

/// Timeout of a request; a little longer than the daemon's own timeout.
pub const ASK_TIMEOUT: Duration = Duration::from_secs(REQUEST_TIMEOUT.as_secs() + 1);
const UNANSWERED: &str = "try again in a moment; the request may still take effect";
const JSON: &str = "application/json";
/// A daemon that is silent for this long hangs. In an event stream, it sends its status every two seconds.
const SILENCE_MAX: Duration = Duration::from_secs(25);
/// The same for a file, whose next piece may come over a slow link after another member has failed.
const DOWNLOAD_SILENCE_MAX: Duration = Duration::from_secs(600);
/// Maximum size of an answer in bytes; ten times the size of a graph with ten thousand nodes.
const ANSWER_BYTES_MAX: u64 = 64 << 20;
/// Maximum time to wait for a daemon to stop; a little longer than the daemon needs.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Clone)]
pub struct Client {
    agent: Agent,
    daemon: Daemon,
    /// A timeout that applies even to patient operations.
    timeout: Option<Duration>,
}

/// The text of an answer that has the shape `T`. `--json` prints it with the fields that only a newer daemon knows.
pub struct Reply<T> {
    pub text: String,
    shape: PhantomData<fn() -> T>,
}

/// A file that is being sent.
pub struct Download {
    /// Its bytes. Reading fails if they end early.
    pub body: BodyReader<'static>,
    /// Their number.
    pub bytes: u64,
    /// A value that differs for each version of the file.
    pub mark: Option<HeaderValue>,
}

impl<T: DeserializeOwned> Reply<T> {
    pub fn body(&self) -> Result<T, CliError> {
        parse(&self.text)
    }

    /// The output for `--json`.
    pub fn pretty(&self) -> Result<String, CliError> {
        Ok(pretty(&parse(&self.text)?))
    }
}

impl Client {
    pub fn to(daemon: Daemon) -> Client {
        let config = Agent::config_builder()
            .http_status_as_error(false)
            .max_redirects(0)
            // A proxy in the environment is for the internet, not for this machine.
            .proxy(None);
        let agent = Agent::with_parts(config.build(), daemon.clone(), DefaultResolver::default());
        Client { agent, daemon, timeout: None }
    }

    /// A client that waits this long for any answer.
    pub fn within(&self, timeout: Duration) -> Client {
        Client { timeout: Some(timeout), ..self.clone() }
    }

    /// Sends a request and parses the answer.
    pub fn call<T: DeserializeOwned>(&self, request: &Request<T>) -> Result<T, CliError> {
        self.reply(request)?.body().map_err(|error| self.or_outdated(error))
    }

    /// Blames an upgrade for a misunderstanding, if the daemon has another version.
    fn or_outdated(&self, error: CliError) -> CliError {
        let status =
            self.prepare(self.agent.get(self.url(&op::status().target)), Some(ASK_TIMEOUT)).call();
        let status = status
            .map_err(|error| self.silent(&error))
            .and_then(|answer| parse::<serde_json::Value>(&self.body(answer)?));
        match status.as_ref().ok().and_then(|status| status["version"].as_str()) {
            Some(version) if version != env!("CARGO_PKG_VERSION") => error.outdated(version),
            _ => error,
        }
    }

    /// Sends bytes as the body of a request.
    pub fn upload<T: DeserializeOwned>(
        &self,
        request: &Request<T>,
        bytes: &[u8],
    ) -> Result<T, CliError> {
        parse(&self.send(request.operation, &request.target, bytes)?)
    }

    /// Sends a request, and keeps the text of the answer.
    pub fn reply<T>(&self, request: &Request<T>) -> Result<Reply<T>, CliError> {
        let text = self.send(request.operation, &request.target, request.body.as_bytes())?;
        Ok(Reply { text, shape: PhantomData })
    }

    fn send(&self, operation: Operation, target: &str, body: &[u8]) -> Result<String, CliError> {
        if !operation.is_patient {
            return self.exchange(operation, target, body, self.timeout.or(Some(ASK_TIMEOUT)));
        }
        // A patient operation may take any time, as long as the daemon answers other requests.
        let (client, target, body) = (self.clone(), target.to_owned(), body.to_owned());
        let ((answer, first), (running, ended)) = (mpsc::channel(), mpsc::channel::<()>());
        let (prober, hung) = (self.within(SILENCE_MAX), answer.clone());
        std::thread::spawn(move || {
            let _running = running;
            answer.send(client.exchange(operation, &target, &body, client.timeout))
        });
        std::thread::spawn(move || {
            while ended.recv_timeout(ASK_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
                if let Err(error) = prober.reply(&op::healthz())
                    && error.exit() == Exit::TimedOut
                {
                    return hung.send(Err(error));
                }
            }
            Ok(())
        });
        first.recv().expect("the request's thread sends its result")
    }

    fn exchange(
        &self,
        operation: Operation,
        target: &str,
        body: &[u8],
        timeout: Option<Duration>,
    ) -> Result<String, CliError> {
        let (agent, url) = (&self.agent, self.url(target));
        let answer = match operation.method {
            "get" => self.prepare(agent.get(url), timeout).call(),
            "post" => self.prepare(agent.post(url), timeout).content_type(JSON).send(body),
            "put" => self
                .prepare(agent.put(url), timeout)
                .content_type("application/octet-stream")
                .send(body),
            other => Err(Error::BadUri(format!("no command sends a {other} request"))),
        };
        self.body(self.good(answer)?)
    }

    fn prepare<B>(
        &self,
        request: RequestBuilder<B>,
        timeout: Option<Duration>,
    ) -> RequestBuilder<B> {
        request.header("authorization", self.bearer()).config().timeout_global(timeout).build()
    }

    /// Opens a connection to a port of another node, such as `nas:22`. It carries [`kith_api::tunnel::frames`].
    pub fn tunnel(&self, to: &str) -> Result<TcpStream, CliError> {
        let addr = self.daemon.addr;
        let failed = |error: std::io::Error| self.silent(&Error::Io(error));
        let mut socket = connect(&self.daemon, Some(ASK_TIMEOUT)).map_err(failed)?;
        let path = format!("/api/v1/tunnel/{}?framed=true", encoded(to));
        let auth = self.bearer();
        write!(socket, "CONNECT {path} HTTP/1.1\r\nhost: {addr}\r\nauthorization: {auth}\r\n\r\n")
            .map_err(failed)?;
        let (status, length) =
            read_head(&mut socket, "content-length", Some(ASK_TIMEOUT)).map_err(failed)?;
        if status == 101 {
            return Ok(socket);
        }
        socket.set_read_timeout(Some(ASK_TIMEOUT)).map_err(failed)?;
        let mut body = String::new();
        socket.take(length.parse().unwrap_or(0)).read_to_string(&mut body).map_err(failed)?;
        Err(CliError::from_daemon(parse::<ErrorBody>(&body)?.error))
    }

    /// Opens a stream of server-sent events.
    pub fn stream(
        &self,
        request: &Request<()>,
    ) -> Result<Events<BufReader<BodyReader<'static>>>, CliError> {
        let url = self.url(&request.target);
        let answer = match request.operation.method {
            "post" => {
                self.prepare_stream(self.agent.post(url)).content_type(JSON).send(&request.body)
            }
            _ => self.prepare_stream(self.agent.get(url)).call(),
        };
        let (_, body) = self.good(answer)?.into_parts();
        Ok(Events::new(BufReader::new(body.into_reader())))
    }

    fn prepare_stream<B>(&self, request: RequestBuilder<B>) -> RequestBuilder<B> {
        let config = self.prepare(request, None).config().timeout_connect(Some(ASK_TIMEOUT));
        let config = config.timeout_recv_response(Some(ASK_TIMEOUT));
        config.timeout_per_read(self.timeout.or(Some(SILENCE_MAX))).build()
    }

    /// Requests a file, or its rest from a byte on.
    pub fn download(&self, request: &Request<()>, from: Option<u64>) -> Result<Download, CliError> {
        let mut get = self.prepare(self.agent.get(self.url(&request.target)), None);
        if let Some(from) = from {
            get = get.header("range", format!("bytes={from}-"));
        }
        let config = get.config().timeout_connect(Some(DOWNLOAD_SILENCE_MAX));
        let config = config.timeout_recv_response(Some(DOWNLOAD_SILENCE_MAX));
        let get = config.timeout_per_read(Some(DOWNLOAD_SILENCE_MAX)).build();
        let (head, body) = self.good(get.call())?.into_parts();
        let bytes = head.headers.get("content-length").and_then(|bytes| bytes.to_str().ok());
        let bytes = bytes.and_then(|bytes| bytes.parse().ok()).ok_or_else(|| {
            CliError::new(Exit::Internal, "request failed", "the file has no length".into(), "")
        })?;
        Ok(Download { bytes, mark: head.headers.get("etag").cloned(), body: body.into_reader() })
    }

    /// Collects the events before the event `whole`. Stops earlier after an error, or when `wait` is over.
    pub fn first_events(&self, wait: Duration) -> Vec<Event> {
        let begun = Instant::now();
        let events = self.within(wait).stream(&op::events());
        let events = events.into_iter().flatten().map_while(Result::ok);
        events.take_while(|e| e.name != "whole" && begun.elapsed() < wait).collect()
    }

    /// Sends a request that ends the daemon, and waits until a new daemon can start.
    pub fn stop<T>(&self, request: &Request<T>) -> Result<Reply<T>, CliError> {
        let holder = || self.daemon.dir.as_deref().and_then(lock_holder);
        let before = holder();
        let answer = self.reply(request)?;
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

    fn url(&self, target: &str) -> String {
        format!("http://{}{target}", self.daemon.addr)
    }

    fn bearer(&self) -> String {
        format!("Bearer {}", self.daemon.token)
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
        let told = parse::<ErrorBody>(&self.body(response)?)?.error;
        if is_news_to_daemon(&told) {
            return Err(self.or_outdated(CliError::from_daemon(told)));
        }
        Err(CliError::from_daemon(told))
    }

    /// The error for a request without an answer.
    fn silent(&self, error: &Error) -> CliError {
        let addr = self.daemon.addr;
        match error {
            Error::Timeout(which) => {
                let own = self.timeout.filter(|_| *which == Timeout::Global);
                let seconds = own.unwrap_or(ASK_TIMEOUT).as_secs();
                let why = format!("{addr} did not answer within {seconds} seconds");
                CliError::new(Exit::TimedOut, "timed out", why, UNANSWERED)
            }
            Error::Io(io) if is_timeout(io) => {
                let why = format!("{addr} did not answer");
                CliError::new(Exit::TimedOut, "timed out", why, UNANSWERED)
            }
            Error::Io(io) if io.kind() == ErrorKind::PermissionDenied => {
                let why = format!("{addr} does not accept the token");
                let remedy = "select the daemon with -c and -p, or set KITH_TOKEN to its token";
                CliError::new(Exit::Failed, "not allowed", why, remedy)
            }
            Error::Io(io) => no_daemon(&format!("{addr}: {io}"), &self.daemon.start),
            other => CliError::new(Exit::Internal, "request failed", other.to_string(), ""),
        }
    }
}

/// Whether the daemon does not know a route or a field.
fn is_news_to_daemon(problem: &Problem) -> bool {
    problem.what == "no such route"
        || ["unknown field `", "unknown variant `"].iter().any(|text| problem.why.contains(text))
}

/// Repeats `check` until it returns a value or an error. `None` after the timeout.
pub fn poll<T>(
    timeout: Duration,
    check: impl FnMut() -> Result<Option<T>, CliError>,
) -> Result<Option<T>, CliError> {
    repeat(timeout, check)
}

/// [`poll`] for any kind of error.
pub fn repeat<T, E>(
    timeout: Duration,
    mut check: impl FnMut() -> Result<Option<T>, E>,
) -> Result<Option<T>, E> {
    let begun = Instant::now();
    loop {
        let found = check()?;
        if found.is_some() || begun.elapsed() > timeout {
            return Ok(found);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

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

#[cfg(test)]
pub mod tests;
