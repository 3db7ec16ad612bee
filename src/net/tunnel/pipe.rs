//! A channel within the daemon as the local end of a forwarded connection. The control API uses it for clients that
//! need the reason when a connection fails.

use std::io::{self, ErrorKind};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use futures_util::future::{FusedFuture, FutureExt};
use kith_base::wire::FILLING_BYTES;
use kith_streams::tunnel::TunnelOutcome;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream};
use tokio::sync::{mpsc, oneshot};

use super::LocalEnd;

/// The connection's side of a pipe.
#[derive(Debug)]
pub struct PipeEnd {
    input: mpsc::Receiver<Option<Bytes>>,
    output: DuplexStream,
    established: Option<oneshot::Sender<()>>,
    eof: Option<oneshot::Sender<()>>,
    outcome: oneshot::Sender<TunnelOutcome>,
}

/// The client's side of a pipe, for sending. Dropping it before the outcome is known resets the connection.
#[derive(Debug)]
pub struct PipeSender(mpsc::Sender<Option<Bytes>>);

/// The client's side of a pipe, for receiving.
#[derive(Debug)]
pub struct PipeReceiver {
    output: DuplexStream,
    established: oneshot::Receiver<()>,
    eof: Option<oneshot::Receiver<()>>,
    outcome: oneshot::Receiver<TunnelOutcome>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum PipeOutput {
    Bytes(Bytes),
    /// The service sends no more.
    Eof,
    /// The connection is over. Nothing may be received after this.
    Closed(TunnelOutcome),
}

pub fn pipe() -> (PipeEnd, PipeSender, PipeReceiver) {
    let (input_tx, input) = mpsc::channel(2);
    let (output_tx, output) = tokio::io::duplex(2 * FILLING_BYTES);
    let (established_tx, established) = oneshot::channel();
    let (eof_tx, eof) = oneshot::channel();
    let (outcome_tx, outcome) = oneshot::channel();
    let end = PipeEnd {
        input,
        output: output_tx,
        established: Some(established_tx),
        eof: Some(eof_tx),
        outcome: outcome_tx,
    };
    (end, PipeSender(input_tx), PipeReceiver { output, established, eof: Some(eof), outcome })
}

impl PipeSender {
    /// Sends bytes, or the EOF for `None`. Fails once the connection is over.
    pub async fn send(&self, bytes: Option<Bytes>) -> io::Result<()> {
        self.0.send(bytes).await.map_err(|_| ErrorKind::BrokenPipe.into())
    }

    /// Waits until the connection is over.
    pub async fn closed(&self) {
        self.0.closed().await;
    }
}

impl PipeReceiver {
    /// Waits until the other node has accepted the connection. Call it once, before [`PipeReceiver::receive`].
    pub async fn established(&mut self) -> TunnelOutcome {
        match (&mut self.established).await {
            Ok(()) => Ok(()),
            Err(_) => self.outcome().await,
        }
    }

    pub async fn receive(&mut self) -> PipeOutput {
        let mut bytes = BytesMut::with_capacity(FILLING_BYTES);
        if self.output.read_buf(&mut bytes).await.is_ok_and(|count| count > 0) {
            return PipeOutput::Bytes(bytes.freeze());
        }
        if let Some(eof) = self.eof.take()
            && eof.await.is_ok()
        {
            return PipeOutput::Eof;
        }
        PipeOutput::Closed(self.outcome().await)
    }

    async fn outcome(&mut self) -> TunnelOutcome {
        (&mut self.outcome).await.unwrap_or_else(|_| Err("kith is stopping".into()))
    }
}

/// Presents the client's side of a pipe as a byte stream. The future moves the bytes until the connection is over, or
/// until the stream is dropped while bytes still arrive. The stream cannot tell a reset from an EOF, so it suits only
/// protocols that delimit their messages.
pub fn byte_stream(
    sender: &PipeSender,
    mut receiver: PipeReceiver,
) -> (DuplexStream, impl Future<Output = ()> + use<>) {
    let sender = PipeSender(sender.0.clone());
    let (stream, inner) = tokio::io::duplex(2 * FILLING_BYTES);
    let (mut input, mut output) = tokio::io::split(inner);
    let moving = async move {
        let mut sending = pin!(send_all(&mut input, &sender).fuse());
        let mut receiving = pin!(receive_all(&mut receiver, &mut output));
        let received = loop {
            tokio::select! {
                () = &mut sending => {}
                received = &mut receiving => break received,
            }
        };
        // The stream was dropped, but what was written to it must still be sent.
        if received.is_err() && !sending.is_terminated() {
            sending.await;
        }
    };
    (stream, moving)
}

async fn send_all(input: &mut (impl AsyncRead + Unpin), sender: &PipeSender) {
    loop {
        let mut bytes = BytesMut::with_capacity(FILLING_BYTES);
        let more = input.read_buf(&mut bytes).await.is_ok_and(|count| count > 0);
        if sender.send(more.then(|| bytes.freeze())).await.is_err() || !more {
            return;
        }
    }
}

async fn receive_all(
    receiver: &mut PipeReceiver,
    output: &mut (impl AsyncWrite + Unpin),
) -> io::Result<()> {
    loop {
        match receiver.receive().await {
            PipeOutput::Bytes(bytes) => output.write_all(&bytes).await?,
            PipeOutput::Eof => output.shutdown().await?,
            PipeOutput::Closed(_) => return Ok(()),
        }
    }
}

/// Tells the client of a step, unless the client is gone.
fn signal(step: &mut Option<oneshot::Sender<()>>) -> io::Result<()> {
    step.take().map_or(Ok(()), |step| step.send(())).map_err(|()| ErrorKind::BrokenPipe.into())
}

impl LocalEnd for PipeEnd {
    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
        self.input.poll_recv(cx).map(|next| next.ok_or_else(|| ErrorKind::ConnectionReset.into()))
    }

    fn poll_write(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.output).poll_write(cx, bytes)
    }

    fn poll_shutdown(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.output).poll_shutdown(cx))?;
        Poll::Ready(signal(&mut self.eof))
    }

    fn poll_failed(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        self.input.poll_recv(cx).map(|_| ErrorKind::ConnectionReset.into())
    }

    fn established(&mut self) {
        // If the client is gone, the next read says so.
        drop(signal(&mut self.established));
    }

    async fn close(self, outcome: &TunnelOutcome, _flush: bool) {
        // The client may be gone.
        drop(self.outcome.send(outcome.clone()));
    }
}
