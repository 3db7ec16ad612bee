//! The encrypted stream to a peer: TCP, a read buffer, TLS.
//!
//! tokio-rustls reads 4 to 16 KiB at a time from the socket, which costs at least one system call per
//! record. The buffer reads all that is available in one call. It exists only while data arrives, so an
//! idle link keeps none.
//!
//! `rustls::unbuffered` would save copying out of this buffer, a few percent of the cost of
//! receiving. But it lacks the exporter that binds the proof of the network's secret to the
//! connection.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use kith_mesh::NodeId;
use rustls::{ClientConfig, ServerConfig};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::tls::{TlsError, exporter, peer_id, server_name};

/// Size of the first read after a pause: enough for heartbeats and gossip.
const ROOM_MIN: usize = 4 * 1024;
/// Maximum size of a read. 128 and 256 KiB were no faster and often slower. A link keeps this much memory until its
/// data is consumed.
const ROOM_MAX: usize = 64 * 1024;
/// Maximum number of bytes that TLS encrypts before it writes them to the socket. The longest block of a file fits,
/// together with its header, so one system call writes it. The library's default of 64 KiB would need two.
const AHEAD_MAX: usize = 80 * 1024;

/// A TLS stream to a peer that has proven its key.
pub struct Stream<S> {
    /// Boxed, because each future that moves it would reserve its size once more.
    tls: Box<TlsStream<Buffered<S>>>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Stream<S> {
    /// Runs the dialler's handshake. The returned error wraps the library's error: see
    /// [`super::tls::identity_mismatch`].
    pub async fn dial(config: Arc<ClientConfig>, transport: S) -> io::Result<Stream<S>> {
        let connector = TlsConnector::from(config);
        let tls = connector.connect_with(server_name(), Buffered::new(transport), |connection| {
            connection.set_buffer_limit(Some(AHEAD_MAX));
        });
        Ok(Stream { tls: Box::new(tls.await?.into()) })
    }

    pub async fn accept(config: Arc<ServerConfig>, transport: S) -> io::Result<Stream<S>> {
        let acceptor = TlsAcceptor::from(config);
        let tls = acceptor.accept_with(Buffered::new(transport), |connection| {
            connection.set_buffer_limit(Some(AHEAD_MAX));
        });
        Ok(Stream { tls: Box::new(tls.await?.into()) })
    }
}

impl<S> Stream<S> {
    /// The connection below TLS.
    pub fn transport(&self) -> &S {
        &self.tls.get_ref().0.transport
    }

    /// Number of encrypted bytes that were read from the transport, including those of an incomplete record.
    pub fn bytes_received(&self) -> u64 {
        self.tls.get_ref().0.received
    }

    /// Whether the ends have negotiated this protocol.
    pub fn is_for(&self, alpn: &[u8]) -> bool {
        self.tls.get_ref().1.alpn_protocol() == Some(alpn)
    }

    /// The id and key of the peer; see [`super::tls::peer_id`].
    pub fn peer_id(&self) -> Result<(NodeId, [u8; 32]), TlsError> {
        peer_id(self.tls.get_ref().1)
    }

    /// Bytes known only to the two ends of this connection; see [`super::tls::exporter`].
    pub fn exporter(&self) -> Result<[u8; 32], TlsError> {
        match &*self.tls {
            TlsStream::Client(stream) => exporter(stream.get_ref().1),
            TlsStream::Server(stream) => exporter(stream.get_ref().1),
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Stream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tls).poll_read(cx, into)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Stream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tls).poll_write(cx, from)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tls).poll_write_vectored(cx, from)
    }

    fn is_write_vectored(&self) -> bool {
        self.tls.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tls).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tls).poll_shutdown(cx)
    }
}

/// Reads ahead from a transport. Writes go straight through.
struct Buffered<S> {
    transport: S,
    bytes: Vec<u8>,
    /// How many of `bytes` are consumed.
    taken: usize,
    /// Size of the next read: doubled after a full read, halved after a pause.
    room: usize,
    /// Number of bytes that were read from the transport.
    received: u64,
}

impl<S> Buffered<S> {
    fn new(transport: S) -> Buffered<S> {
        Buffered { transport, bytes: Vec::new(), taken: 0, room: ROOM_MIN, received: 0 }
    }
}

impl<S: AsyncRead + Unpin> Buffered<S> {
    /// Refills the buffer. All its bytes must be consumed.
    fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.taken = 0;
        self.bytes.clear();
        if self.bytes.capacity() < self.room {
            self.bytes = Vec::with_capacity(self.room);
        }
        let read = pin!(self.transport.read_buf(&mut self.bytes)).poll(cx);
        self.received += self.bytes.len() as u64;
        if self.bytes.is_empty() {
            // No data yet, or end of stream.
            self.bytes = Vec::new();
            self.room = (self.room / 2).max(ROOM_MIN);
        } else if self.bytes.len() >= self.room {
            self.room = (self.room * 2).min(ROOM_MAX);
        }
        read.map_ok(|_| ())
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Buffered<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.taken == self.bytes.len() {
            ready!(self.poll_fill(cx))?;
        }
        let n = into.remaining().min(self.bytes.len() - self.taken);
        into.put_slice(&self.bytes[self.taken..self.taken + n]);
        self.taken += n;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Buffered<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.transport).poll_write(cx, from)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.transport).poll_write_vectored(cx, from)
    }

    fn is_write_vectored(&self) -> bool {
        self.transport.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.transport).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.transport).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests;
