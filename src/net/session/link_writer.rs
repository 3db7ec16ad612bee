//! The writing half of a link: writes the frames of the lanes, and measures how fast they leave.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::{Duration, Instant};

use bytes::Bytes;
use kith_core::wire::compression::CompressedFrame;
use kith_core::wire::{Frame, FrameError, encode, stream_data_head};
use kith_mesh::gossip::HeartbeatMessage;
use kith_mesh::peers::ConnectionEnd;
use kith_streams::pacing::{DrainRate, Quantum};
use tokio::io::{AsyncWrite, AsyncWriteExt};

use super::shared_stream::SharedStream;
use super::tuning::limit_unsent;
use super::{FLUSH, LinkContext};
use crate::lanes::{Chunk, Item, Lanes};
use crate::transport::Transport;

pub struct LinkWriter {
    writer: SharedStream,
    rate: DrainRate,
    /// The quantum that the lanes and the socket are set to.
    quantum: Quantum,
    /// False once the kernel has refused to limit the unsent bytes of the socket.
    tunable: bool,
}

impl LinkWriter {
    pub(super) fn new(writer: SharedStream) -> LinkWriter {
        LinkWriter { writer, rate: DrainRate::default(), quantum: Quantum::MAX, tunable: true }
    }

    /// Writes the queued items until the lanes are closed and empty, or the stream fails. If a write hangs, this
    /// function gives up once a lane has been full for `stalled`, or once the link has been closing for `FLUSH`. Calls
    /// `sent` with the request and size of each chunk that is written completely, and `used`
    /// before the first data that follows a heartbeat.
    pub async fn run(
        mut self,
        shared: &LinkContext,
        lanes: &Lanes,
        stalled: Duration,
        sent: impl Fn(u64, u32),
        used: impl Fn(),
    ) -> ConnectionEnd {
        self.adapt(lanes);
        let mut probe = None;
        let mut was_data = false;
        while let Some(item) = lanes.next_or(probe.take()).await {
            let is_data = !matches!(item, Item::Ping { .. } | Item::Pong(_));
            if is_data && !was_data {
                used();
            }
            was_data = is_data;
            let mut chunk_ends = None;
            let is_block = matches!(item, Item::Chunk(_));
            let (head, bytes) = match item {
                Item::Bytes(bytes) | Item::Pong(bytes) => (None, bytes),
                Item::Chunk(chunk) => {
                    chunk_ends = chunk.total.map(|bytes| (chunk.header.request, bytes));
                    match head_of(&chunk) {
                        Ok(head) => (Some(head), chunk.bytes),
                        Err(e) => return ConnectionEnd::Broken(e.to_string()),
                    }
                }
                Item::Stream(stream, bytes) => {
                    probe = lanes.streams().loss_probe(stream, bytes.len());
                    let head = stream_data_head(stream, bytes.len());
                    (Some(Bytes::copy_from_slice(&head)), bytes)
                }
                Item::Ping { rtt_us } => {
                    let root = shared.root.load(Ordering::Relaxed);
                    let sent_us = shared.clock.now().0;
                    match encode(&Frame::Beat(HeartbeatMessage::Ping { sent_us, rtt_us, root })) {
                        Ok(bytes) => (None, bytes),
                        Err(e) => return ConnectionEnd::Broken(e.to_string()),
                    }
                }
            };
            let bytes = if head.is_none() { lanes.fill_packet(bytes) } else { bytes };
            let waited = match self.write(head.as_deref(), &bytes, lanes, stalled).await {
                Ok(waited) => waited,
                Err(end) => return end,
            };
            self.rate.record(shared.clock.now(), bytes.len());
            if is_block {
                lanes.compressor().written(bytes.len(), waited);
            }
            self.adapt(lanes);
            if let Some((request, bytes)) = chunk_ends {
                sent(request, bytes);
            }
        }
        // Everything is written; a lost close_notify does not matter.
        let _ = tokio::time::timeout(FLUSH, self.writer.shutdown()).await;
        ConnectionEnd::Ours
    }

    /// Writes one frame, and waits until the transport has taken all of it. So no frames queue up
    /// in TLS, where an urgent frame could not overtake them. Returns how long it has waited for
    /// the transport.
    async fn write(
        &mut self,
        head: Option<&[u8]>,
        bytes: &[u8],
        lanes: &Lanes,
        stalled: Duration,
    ) -> Result<Duration, ConnectionEnd> {
        let mut write = pin!(async {
            write_both(&mut self.writer, head.unwrap_or_default(), bytes).await?;
            self.writer.flush().await
        });
        if let Poll::Ready(written) = poll_fn(|cx| Poll::Ready(write.as_mut().poll(cx))).await {
            return written.map(|()| Duration::ZERO).map_err(|_| ConnectionEnd::Lost);
        }
        let begin = Instant::now();
        loop {
            match tokio::time::timeout(stalled.min(FLUSH / 4), &mut write).await {
                Ok(Ok(())) => return Ok(begin.elapsed()),
                Ok(Err(_)) => return Err(ConnectionEnd::Lost),
                Err(_) if lanes.closing_for() >= FLUSH => return Err(ConnectionEnd::Ours),
                Err(_) if lanes.stuck_for() >= stalled => return Err(ConnectionEnd::Stalled),
                Err(_) => {}
            }
        }
    }

    /// Sizes frames and queues to the measured rate.
    fn adapt(&mut self, lanes: &Lanes) {
        let quantum = self.rate.quantum();
        if std::mem::replace(&mut self.quantum, quantum) == quantum {
            return;
        }
        self.writer.with_transport(|transport| match transport {
            Transport::Tcp(tcp, _) => {
                lanes.set_quantum(quantum);
                self.tunable = self.tunable && limit_unsent(tcp, quantum);
            }
            Transport::Carried(_) => lanes.set_quantum(quantum.relayed()),
        });
    }
}

/// What precedes the bytes of a block.
fn head_of(block: &Chunk) -> Result<Bytes, FrameError> {
    let announce = |chunk| encode(&Frame::Compressed(CompressedFrame::Chunk(chunk)));
    let announcement = block.announcement.map(announce).transpose()?.unwrap_or_default();
    Ok([&announcement[..], &block.header.head(block.bytes.len())].concat().into())
}

/// Writes both slices, in one call if possible: two calls would cost two TLS records and two system calls.
async fn write_both<W: AsyncWrite + Unpin>(
    writer: &mut W,
    head: &[u8],
    bytes: &[u8],
) -> io::Result<()> {
    let mut written = 0;
    while written < head.len() {
        let slices = [IoSlice::new(&head[written..]), IoSlice::new(bytes)];
        match writer.write_vectored(&slices).await? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            n => written += n,
        }
    }
    writer.write_all(&bytes[written - head.len()..]).await
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;

    use super::*;

    #[tokio::test]
    async fn a_head_and_its_block_arrive_as_one_however_they_are_taken() {
        for room in [1, 3, 17, 18, 64, 1000] {
            let (mut tx, mut rx) = tokio::io::duplex(room);
            let (head, block) = ([1; 17], [2; 100]);
            let write = async {
                write_both(&mut tx, &head, &block).await.expect("written");
                drop(tx);
            };
            let mut got = Vec::new();
            let (_, read) = tokio::join!(write, rx.read_to_end(&mut got));
            assert_eq!(read.expect("read"), 117);
            assert_eq!(got, [&head[..], &block[..]].concat());
        }
    }
}
