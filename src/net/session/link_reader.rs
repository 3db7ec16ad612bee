//! The reading half of a link: turns received bytes into events, and reports them as signs of life.

use std::pin::pin;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use kith_core::wire::compression::{CompressedFrame, decompress_frame};
use kith_core::wire::{Frame, LINK_BYTES_MAX, Lane};
use kith_folders::frame::FolderFrame;
use kith_mesh::Time;
use kith_mesh::failure_detector::Beat;
use kith_mesh::gossip::HeartbeatMessage;
use kith_mesh::peers::ConnectionEnd;
use kith_mesh::record::Crypto;
use kith_pieces::frame::PieceFrame;
use kith_streams::StreamId;

use super::shared_stream::SharedStream;
use super::{Incoming, LinkContext};
use crate::buffers::Buffer;
use crate::goodbye::read_bye;
use crate::lanes::Link;
use crate::pending_requests::IncomingBlock;
use crate::reader::{FrameReader, Head};

/// Minimum interval between two [`Incoming::Alive`] events.
const ALIVE_EVERY: Duration = Duration::from_millis(250);

pub struct LinkReader {
    reader: FrameReader<SharedStream>,
    /// A second handle to the stream of `reader`, to count received bytes while a read is pending.
    stream: SharedStream,
    block: Option<IncomingBlock>,
    /// The data frame of a stream that is being read.
    data: Option<IncomingData>,
    /// Whether the peer has accepted the link. Until then, an incomplete frame may be its refusal.
    accepted: bool,
    /// When bytes were last read, unless that was considered for an [`Incoming::Alive`] already.
    heard_at: Option<Time>,
    /// When the last [`Incoming::Alive`] was reported.
    alive_reported_at: Option<Time>,
}

/// The payload of a data frame that is being read.
struct IncomingData {
    stream: StreamId,
    buffer: Buffer,
    /// Number of bytes that were read.
    filled: usize,
    /// Number of bytes that were handed to the stream before the frame was complete.
    delivered: usize,
}

impl LinkReader {
    pub(super) fn new(mut reader: FrameReader<SharedStream>) -> LinkReader {
        reader.max = LINK_BYTES_MAX;
        LinkReader {
            stream: reader.stream().clone(),
            reader,
            block: None,
            data: None,
            accepted: false,
            heard_at: None,
            alive_reported_at: None,
        }
    }

    /// Reads the next event. This function also answers pings, and reads blocks into their buffers. The caller must
    /// repeat the call until it fails, because only this reader knows the progress of the current block.
    pub async fn next(
        &mut self,
        shared: &LinkContext,
        link: &Link,
        crypto: &(dyn Crypto + Send + Sync),
    ) -> Result<Incoming, ConnectionEnd> {
        let stream = self.stream.clone();
        loop {
            if let Some(at) = self.heard_at.take()
                && self.accepted
                && self.alive_reported_at.is_none_or(|last| at.since(last) >= ALIVE_EVERY)
            {
                self.alive_reported_at = Some(at);
                self.deliver_partial_data(link)?;
                return Ok(Incoming::Alive { at });
            }
            let step = until_bytes_arrive(&stream, self.step(shared, link)).await;
            let at = shared.clock.now();
            match step.transpose()?.flatten() {
                Some(Incoming::Frame(frame)) => {
                    if !is_reported_as_sign_of_life(&frame) {
                        self.heard_at = Some(at);
                    }
                    return self.handle_frame(frame, at, shared, link, crypto);
                }
                Some(event) => {
                    self.heard_at = Some(at);
                    return Ok(event);
                }
                None => self.heard_at = Some(at),
            }
        }
    }

    /// Reads a frame or a part of one. Cancel safe: all progress is kept in `self`.
    async fn step(
        &mut self,
        shared: &LinkContext,
        link: &Link,
    ) -> Result<Option<Incoming>, ConnectionEnd> {
        if self.block.is_none() && self.data.is_none() {
            match self.reader.head().await? {
                Head::Block { give, bytes } => {
                    self.block = Some(link.requests.begin_block(give, bytes).map_err(broken)?);
                }
                Head::Stream { stream, bytes } => {
                    let buffer = link.lanes.streams().buffer(bytes);
                    self.data = Some(IncomingData { stream, buffer, filled: 0, delivered: 0 });
                }
                Head::Frame { len } => return self.read_frame(len, shared, link).await,
            }
            self.accepted = true;
            shared.counters.frames_in.of(Lane::Bulk).add(1);
        }
        if self.data.is_some() {
            self.read_data(link).await?;
            return Ok(None);
        }
        self.read_block(link).await
    }

    async fn read_frame(
        &mut self,
        len: usize,
        shared: &LinkContext,
        link: &Link,
    ) -> Result<Option<Incoming>, ConnectionEnd> {
        let Some(frame) = self.reader.frame(len).await? else { return Ok(None) };
        self.accepted = true;
        shared.counters.frames_in.of(frame.lane()).add(1);
        match frame {
            Frame::Stream(frame) => {
                let opened = link.lanes.streams().received(frame).map_err(broken)?;
                Ok(opened.map(|(stream, to)| Incoming::Opened { stream, to }))
            }
            Frame::Compressed(CompressedFrame::Chunk(chunk)) => {
                link.requests.begin_compressed(chunk).map_err(broken)?;
                Ok(None)
            }
            Frame::Compressed(CompressedFrame::Folders { bytes, data }) => {
                let frame = decompress_frame(bytes, &data).map(Frame::Folders);
                Ok(self.reader.unless_unknown(frame)?.map(Incoming::Frame))
            }
            frame => Ok(Some(Incoming::Frame(frame))),
        }
    }

    /// Reads a part of the current block.
    async fn read_block(&mut self, link: &Link) -> Result<Option<Incoming>, ConnectionEnd> {
        let Some(block) = &mut self.block else { return Ok(None) };
        let read = match block.room() {
            Some(room) => self.reader.read_some(room).await?,
            None => self.reader.skip_some(block.rest()).await?,
        };
        block.advance(read);
        let Some(block) = self.block.take_if(|block| block.rest() == 0) else { return Ok(None) };
        let complete = link.requests.finish_block(block).map_err(broken)?;
        Ok(complete.map(|(request, buffer)| Incoming::Complete { request, buffer }))
    }

    /// Reads the rest of the current data frame, and hands it to its stream.
    async fn read_data(&mut self, link: &Link) -> Result<(), ConnectionEnd> {
        while let Some(data) = self.data.as_mut().filter(|data| data.filled < data.buffer.len()) {
            data.filled += self.reader.read_some(&mut data.buffer[data.filled..]).await?;
        }
        let Some(data) = self.data.take() else { return Ok(()) };
        let bytes = Bytes::from_owner(data.buffer).slice(data.delivered..);
        link.lanes.streams().received_data(data.stream, bytes).map_err(broken)
    }

    /// Hands the beginning of an incomplete data frame to its stream. The stream may contain a relayed link, which
    /// would look dead while a long frame crosses a slow path.
    fn deliver_partial_data(&mut self, link: &Link) -> Result<(), ConnectionEnd> {
        let Some(data) = self.data.as_mut().filter(|data| data.delivered < data.filled) else {
            return Ok(());
        };
        let bytes = Bytes::copy_from_slice(&data.buffer[data.delivered..data.filled]);
        data.delivered = data.filled;
        link.lanes.streams().received_data(data.stream, bytes).map_err(broken)
    }

    fn handle_frame(
        &mut self,
        frame: Frame,
        at: Time,
        shared: &LinkContext,
        link: &Link,
        crypto: &(dyn Crypto + Send + Sync),
    ) -> Result<Incoming, ConnectionEnd> {
        let ours = shared.root.load(Ordering::Relaxed);
        match frame {
            Frame::Beat(HeartbeatMessage::Ping { sent_us, rtt_us, root }) => {
                // A full urgent lane means that the peer does not read, so the pong would not reach it.
                let _ = link.try_send(&Frame::Beat(HeartbeatMessage::Pong { sent_us, root: ours }));
                Ok(Incoming::Heartbeat {
                    at,
                    beat: Beat::Ping((rtt_us != 0).then_some(rtt_us)),
                    differs: root != ours,
                })
            }
            Frame::Beat(HeartbeatMessage::Pong { sent_us, root }) => {
                let rtt = at.0.checked_sub(sent_us).and_then(|us| u32::try_from(us).ok());
                Ok(Incoming::Heartbeat { at, beat: Beat::Pong(rtt), differs: root != ours })
            }
            Frame::Bye(bye) => Err(read_bye(bye, crypto, at.0)),
            Frame::Hello(_) | Frame::Ready => {
                Err(ConnectionEnd::Broken("it sent a second hello".into()))
            }
            Frame::Pieces(PieceFrame::Nope { request, .. })
            | Frame::Folders(FolderFrame::Nope { request, .. }) => {
                link.requests.remove(request);
                Ok(Incoming::Frame(frame))
            }
            frame => Ok(Incoming::Frame(frame)),
        }
    }
}

/// Runs `read` to its end, or cancels it and returns `None` as soon as bytes arrive that do not complete it.
async fn until_bytes_arrive<T>(stream: &SharedStream, read: impl Future<Output = T>) -> Option<T> {
    let mut read = pin!(read);
    let before = stream.bytes_received();
    std::future::poll_fn(|cx| match read.as_mut().poll(cx) {
        Poll::Ready(done) => Poll::Ready(Some(done)),
        Poll::Pending if stream.bytes_received() > before => Poll::Ready(None),
        Poll::Pending => Poll::Pending,
    })
    .await
}

/// Whether the failure detector hears of this frame without an [`Incoming::Alive`]. The connection reports gossip and
/// folder frames itself, because it may wait long for their actors.
fn is_reported_as_sign_of_life(frame: &Frame) -> bool {
    matches!(
        frame,
        Frame::Beat(HeartbeatMessage::Ping { .. } | HeartbeatMessage::Pong { .. })
            | Frame::Gossip(_)
            | Frame::Folders(_)
    )
}

fn broken(error: impl std::error::Error) -> ConnectionEnd {
    ConnectionEnd::Broken(error.to_string())
}

#[cfg(test)]
mod tests;
