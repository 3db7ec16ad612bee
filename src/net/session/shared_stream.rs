//! The encrypted stream of a link, shared by its reading and writing halves. Unlike [`tokio::io::split`], it leaves
//! the transport accessible.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::Encrypted;
use crate::transport::Transport;

/// A handle to the stream. One handle may read while another writes.
#[derive(Clone)]
pub(super) struct SharedStream(Arc<Mutex<Encrypted>>);

impl SharedStream {
    pub(super) fn new(stream: Encrypted) -> SharedStream {
        SharedStream(Arc::new(Mutex::new(stream)))
    }

    /// Number of encrypted bytes that were received.
    pub(super) fn bytes_received(&self) -> u64 {
        self.0.lock().bytes_received()
    }

    /// Calls `visit` with the connection below TLS.
    pub(super) fn with_transport(&self, visit: impl FnOnce(&Transport)) {
        visit(self.0.lock().transport());
    }
}

impl AsyncRead for SharedStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0.lock()).poll_read(cx, into)
    }
}

impl AsyncWrite for SharedStream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.0.lock()).poll_write(cx, from)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.0.lock()).poll_write_vectored(cx, from)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.lock().is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0.lock()).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0.lock()).poll_shutdown(cx)
    }
}
