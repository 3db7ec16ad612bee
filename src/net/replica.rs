//! Carries a conversation with a replica: messages with a big-endian `u32` length, on a stream of a link or, for a recovery,
//! on a TLS connection of their own.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_ok;
use kith_folders::replica::keys::SecretKey;
use kith_folders::replica::protocol::{
    Denial, Greeting, MESSAGE_BYTES_MAX, ReplicaConversation, ReplicaError, ReplicaRequest,
    ReplicaResponse,
};
use kith_folders::replica::{decode, encode};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

use super::stream::Stream;
use super::tls::Tls;

/// A conversation fails if no byte moves for this long. A replica may have to read its directory first.
const SILENCE_MAX: Duration = Duration::from_secs(180);
/// Maximum time for connecting and greeting.
pub const GREETING_WITHIN: Duration = Duration::from_secs(10);
/// Maximum number of bytes that are read or written at once.
const PORTION_BYTES: usize = 64 << 10;

/// Bytes in both directions.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// Limits the rate at which all conversations of a node send.
pub struct Throttle {
    /// Bytes a second, or 0 for no limit, and when the next bytes may go.
    state: Mutex<(u64, Instant)>,
    /// Learns of limited bytes, because other transfers share the limit.
    count: Box<dyn Fn(u32) + Send + Sync>,
}

impl Throttle {
    /// A throttle without a limit.
    pub fn new(count: impl Fn(u32) + Send + Sync + 'static) -> Arc<Throttle> {
        Arc::new(Throttle { state: Mutex::new((0, Instant::now())), count: Box::new(count) })
    }

    /// Sets the limit in bytes a second; 0 for none.
    pub fn set(&self, rate: u64) {
        *self.state.lock() = (rate, Instant::now());
    }

    /// How many of these bytes may be sent next, and when if not at once.
    fn reserve(&self, bytes: usize) -> (usize, Option<Instant>) {
        let (rate, next) = &mut *self.state.lock();
        let bytes = bytes.min(PORTION_BYTES);
        if *rate == 0 {
            return (bytes, None);
        }
        let bytes = bytes.min(usize::try_from(rate.div_ceil(4)).unwrap_or(bytes));
        let at = Instant::now().max(*next);
        *next = at + Duration::from_secs_f64(bytes as f64 / *rate as f64);
        (self.count)(bytes as u32);
        (bytes, Some(at))
    }
}

async fn patiently<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(SILENCE_MAX, work).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
}

/// One end of a conversation.
pub struct Messages {
    pub stream: Box<dyn Duplex>,
    /// The limit for sending.
    pub throttle: Arc<Throttle>,
}

impl Messages {
    /// Reads a message of at most `max` bytes. Memory grows only with the bytes that arrive.
    pub async fn read(&mut self, max: usize) -> io::Result<Vec<u8>> {
        let length = patiently(self.stream.read_u32()).await? as usize;
        if length > max {
            return Err(io::Error::other("a message is too long"));
        }
        let mut message = Vec::new();
        while message.len() < length {
            let rest = length - message.len();
            message.reserve(rest.min(PORTION_BYTES));
            if patiently((&mut self.stream).take(rest as u64).read_buf(&mut message)).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(message)
    }

    pub async fn write(&mut self, message: &[u8]) -> io::Result<()> {
        let framed = [&(message.len() as u32).to_be_bytes(), message].concat();
        let mut rest = &framed[..];
        while !rest.is_empty() {
            let (bytes, at) = self.throttle.reserve(rest.len());
            if let Some(at) = at {
                sleep_until(at).await;
            }
            patiently(self.stream.write_all(&rest[..bytes])).await?;
            rest = &rest[bytes..];
        }
        patiently(self.stream.flush()).await
    }
}

/// The caller's end, for a thread that may block.
pub struct Call {
    messages: Messages,
    runtime: Runtime,
    /// The call ends when the sender of this is dropped.
    wanted: Option<watch::Receiver<()>>,
}

fn failure(error: impl ToString) -> ReplicaError {
    ReplicaError::Connection(error.to_string())
}

impl Call {
    /// Greets a replica on a stream of a link.
    pub fn begin(
        messages: Messages,
        greeting: &Greeting,
        wanted: watch::Receiver<()>,
    ) -> Result<Call, ReplicaError> {
        let runtime = Builder::new_current_thread().enable_time().build().map_err(failure)?;
        Call { messages, runtime, wanted: Some(wanted) }.greet(greeting)
    }

    /// Connects to the first of these addresses that answers, and greets it with a recovery key. The replica is not
    /// authenticated, because everything that it sends is.
    pub fn dial(
        addrs: &[SocketAddr],
        tls: &Tls,
        key: &SecretKey,
    ) -> Result<(Call, SocketAddr), ReplicaError> {
        if addrs.is_empty() {
            return Err(failure("no address is known"));
        }
        let runtime = Builder::new_current_thread().enable_all().build().map_err(failure)?;
        let attempts = addrs.iter().map(|addr| {
            Box::pin(async move {
                let tcp = TcpStream::connect(addr).await?;
                tcp.set_nodelay(true)?;
                Stream::dial(tls.recovery_client(), tcp).await.map(|stream| (stream, *addr))
            })
        });
        let connected =
            runtime.block_on(async { timeout(GREETING_WITHIN, select_ok(attempts)).await });
        let ((stream, addr), _) =
            connected.map_err(|_| failure("there was no answer"))?.map_err(failure)?;
        let greeting = Greeting::new(key, "", &stream.exporter().map_err(failure)?);
        let messages = Messages { stream: Box::new(stream), throttle: Throttle::new(drop) };
        Call { messages, runtime, wanted: None }.greet(&greeting).map(|call| (call, addr))
    }

    /// Connects to the address at which the key is known. Private addresses repeat, so another node
    /// may answer first.
    pub fn find(
        mut addrs: Vec<SocketAddr>,
        tls: &Tls,
        key: &SecretKey,
    ) -> Result<(Call, SocketAddr), ReplicaError> {
        let mut refusal = None;
        loop {
            let (mut call, addr) =
                Call::dial(&addrs, tls, key).map_err(|error| refusal.take().unwrap_or(error))?;
            refusal = match call.send(ReplicaRequest::Summary).and_then(|()| call.receive()) {
                Ok(ReplicaResponse::Denied(Denial::NoAccess)) => Some(Denial::NoAccess.into()),
                Ok(ReplicaResponse::Denied(denial)) => return Err(denial.into()),
                Ok(_) => return Ok((call, addr)),
                Err(error) => Some(error),
            };
            addrs.retain(|other| *other != addr);
        }
    }

    fn greet(mut self, greeting: &Greeting) -> Result<Call, ReplicaError> {
        self.run(async |messages| messages.write(&encode(greeting)).await).map(|()| self)
    }

    fn run<T>(
        &mut self,
        work: impl AsyncFnOnce(&mut Messages) -> io::Result<T>,
    ) -> Result<T, ReplicaError> {
        let cancelled = async { self.wanted.as_mut()?.changed().await.err() };
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                Some(_) = cancelled => Err(failure("it was cancelled")),
                result = work(&mut self.messages) => result.map_err(failure),
            }
        })
    }
}

impl ReplicaConversation for Call {
    fn send(&mut self, request: ReplicaRequest) -> Result<(), ReplicaError> {
        self.run(async |messages| messages.write(&encode(&request)).await)
    }

    fn receive(&mut self) -> Result<ReplicaResponse, ReplicaError> {
        decode(&self.run(async |messages| messages.read(MESSAGE_BYTES_MAX).await)?)
            .ok_or(ReplicaError::Protocol)
    }
}
