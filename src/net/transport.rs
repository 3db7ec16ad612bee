//! What a link runs over: TCP, or a stream that other nodes carry.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use kith_base::wire::FILLING_BYTES;
use kith_os::net::END_OF_RECORD;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;

use super::counters::LinkCounters;
use super::streams::LinkStream;

/// Writes of these sizes get [`END_OF_RECORD`]. Linux checks `TCP_NOTSENT_LOWAT` only when it starts a new buffer, and a
/// buffer holds 64 KiB. Without the flag, that much would wait in the kernel however low the limit is. Shorter writes
/// may share a packet, and longer ones fill a buffer anyway.
const SEPARATE_WRITES: Range<usize> = 1024..FILLING_BYTES;

/// The connection below TLS.
pub(super) enum Transport {
    /// Its bytes are added to these counters.
    Tcp(TcpStream, Arc<LinkCounters>),
    /// The links that carry the stream count its bytes.
    Carried(LinkStream),
}

impl AsyncRead for Transport {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Transport::Tcp(tcp, counters) => {
                let before = into.filled().len();
                let read = Pin::new(tcp).poll_read(cx, into);
                counters.bytes_in.add((into.filled().len() - before) as u64);
                read
            }
            Transport::Carried(stream) => Pin::new(stream).poll_read(cx, into),
        }
    }
}

impl AsyncWrite for Transport {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(from)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Transport::Tcp(tcp, counters) => {
                let sent = ready!(poll_send(tcp, cx, from));
                Poll::Ready(sent.inspect(|bytes| counters.bytes_out.add(*bytes as u64)))
            }
            Transport::Carried(stream) => Pin::new(stream).poll_write_vectored(cx, from),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Transport::Tcp(tcp, _) => Pin::new(tcp).poll_flush(cx),
            Transport::Carried(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Transport::Tcp(tcp, _) => Pin::new(tcp).poll_shutdown(cx),
            Transport::Carried(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}

fn poll_send(
    tcp: &mut TcpStream,
    cx: &mut Context<'_>,
    from: &[IoSlice<'_>],
) -> Poll<io::Result<usize>> {
    let length: usize = from.iter().map(|slice| slice.len()).sum();
    while let Some(flag) = END_OF_RECORD.filter(|_| SEPARATE_WRITES.contains(&length)) {
        ready!(tcp.poll_write_ready(cx))?;
        let socket = SockRef::from(&*tcp);
        match tcp.try_io(Interest::WRITABLE, || socket.send_vectored_with_flags(from, flag)) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            // The flag only tunes, so a kernel that refuses it gets a plain write.
            Err(error) if is_unsupported(&error) => break,
            sent => return Poll::Ready(sent),
        }
    }
    Pin::new(tcp).poll_write_vectored(cx, from)
}

fn is_unsupported(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::Unsupported | io::ErrorKind::InvalidInput)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn what_passes_is_counted_once_each_way_and_nothing_else_is() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let near = TcpStream::connect(listener.local_addr().expect("bound")).await.expect("near");
        let (mut far, _) = listener.accept().await.expect("far");
        let tally = Arc::new(LinkCounters::default());
        let mut near = Transport::Tcp(near, tally.clone());
        let slices = [IoSlice::new(&[2; 3]), IoSlice::new(&[3; 4])];
        assert_eq!(near.write_vectored(&slices).await.expect("written"), 7);
        let written = near.write(&vec![1; 64 << 20]).await.expect("some");
        assert!(written < 64 << 20, "the rest waits");
        assert_eq!((tally.bytes_out.now(), tally.bytes_in.now()), (7 + written as u64, 0));
        far.write_all(&[4; 10]).await.expect("written");
        far.shutdown().await.expect("closed");
        let mut got = Vec::new();
        near.read_to_end(&mut got).await.expect("read");
        assert_eq!((got.len(), tally.bytes_in.now()), (10, 10));
    }
}
