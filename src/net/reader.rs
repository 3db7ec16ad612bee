//! Reads frames from a stream, and the bytes of blocks straight into their buffers.

use std::sync::Arc;

use kith_core::wire::{
    BlockHeader, Frame, FrameError, GIVE_BYTES, HEADER_BYTES, LENGTH_BYTES, STREAM_BYTES, decode,
    frame_len, is_block, is_stream_data, stream_data_len,
};
use kith_mesh::peers::ConnectionEnd;
use kith_streams::StreamId;
use tokio::io::{AsyncRead, AsyncReadExt};

use super::counters::LinkCounters;
use super::session::FLUSH;

/// Size of a read from the TLS stream; larger only while a longer frame is incomplete. Each idle link keeps this much
/// memory. Heartbeats fit, and the rest of a record waits in the TLS stream.
const READ_BYTES: usize = 512;

fn broken(error: FrameError) -> ConnectionEnd {
    ConnectionEnd::Broken(error.to_string())
}

/// What comes next in a stream.
pub(super) enum Head {
    /// A frame of this many bytes, kind and payload.
    Frame { len: usize },
    /// A block of this many bytes.
    Block { give: BlockHeader, bytes: usize },
    /// This many bytes of a stream.
    Stream { stream: StreamId, bytes: usize },
}

/// Reads whole frames from a stream, however the bytes are split.
pub(super) struct FrameReader<R> {
    stream: R,
    buffer: Vec<u8>,
    /// Start of the unread bytes in the buffer.
    taken: usize,
    /// End of the unread bytes.
    filled: usize,
    /// Maximum length of a frame (kind and payload) that is accepted.
    pub(super) max: usize,
    counters: Arc<LinkCounters>,
}

impl<R: AsyncRead + Unpin> FrameReader<R> {
    pub(super) fn new(stream: R, max: usize, counters: Arc<LinkCounters>) -> FrameReader<R> {
        FrameReader { stream, buffer: Vec::new(), taken: 0, filled: 0, max, counters }
    }

    pub(super) fn stream(&self) -> &R {
        &self.stream
    }

    /// Reads the next known frame. Blocks and bytes of streams are errors here.
    pub(super) async fn next(&mut self) -> Result<Frame, ConnectionEnd> {
        loop {
            let Head::Frame { len } = self.head().await? else {
                let text = "it sent data before the handshake finished";
                return Err(ConnectionEnd::Broken(text.into()));
            };
            if let Some(frame) = self.frame(len).await? {
                return Ok(frame);
            }
        }
    }

    /// Reads the header of a frame. The caller must then read the rest: a frame with [`FrameReader::frame`], and a
    /// block or bytes of a stream with [`FrameReader::read_some`] or [`FrameReader::skip_some`].
    ///
    /// Cancel safe: nothing is consumed before the last `await`.
    pub(super) async fn head(&mut self) -> Result<Head, ConnectionEnd> {
        self.fill(LENGTH_BYTES).await?;
        let mut length = [0; LENGTH_BYTES];
        length.copy_from_slice(&self.ahead()[..LENGTH_BYTES]);
        let len = frame_len(length, self.max).map_err(broken)?;
        self.fill(HEADER_BYTES).await?;
        if is_stream_data(self.ahead()[LENGTH_BYTES]) {
            let bytes = stream_data_len(len).map_err(broken)?;
            self.fill(HEADER_BYTES + STREAM_BYTES).await?;
            let mut stream = [0; STREAM_BYTES];
            stream.copy_from_slice(&self.ahead()[HEADER_BYTES..HEADER_BYTES + STREAM_BYTES]);
            self.consume(HEADER_BYTES + STREAM_BYTES);
            return Ok(Head::Stream { stream: StreamId::from_be_bytes(stream), bytes });
        }
        if !is_block(self.ahead()[LENGTH_BYTES]) {
            return Ok(Head::Frame { len });
        }
        let end = HEADER_BYTES + GIVE_BYTES;
        self.fill(end).await?;
        let mut rest = [0; GIVE_BYTES];
        rest.copy_from_slice(&self.ahead()[HEADER_BYTES..end]);
        let (give, bytes) = BlockHeader::read(rest, len).map_err(broken)?;
        self.consume(end);
        Ok(Head::Block { give, bytes })
    }

    /// Reads the frame of `len` bytes (kind and payload) whose header was read. If this is cancelled, the next call of
    /// [`FrameReader::head`] returns the same header again. None if the frame is unknown.
    pub(super) async fn frame(&mut self, len: usize) -> Result<Option<Frame>, ConnectionEnd> {
        let end = LENGTH_BYTES + len;
        self.fill(end).await?;
        let frame = decode(&self.ahead()[LENGTH_BYTES..end]);
        self.consume(end);
        self.unless_unknown(frame)
    }

    /// Skips and counts a frame that only a later release knows.
    pub(super) fn unless_unknown(
        &self,
        frame: Result<Frame, FrameError>,
    ) -> Result<Option<Frame>, ConnectionEnd> {
        match frame {
            Err(FrameError::Unknown(_)) => {
                self.counters.frames_unknown.add(1);
                Ok(None)
            }
            frame => frame.map(Some).map_err(broken),
        }
    }

    /// Reads some of the next bytes into `room`: buffered bytes first, else bytes from the stream. Returns how many, at
    /// least one.
    pub(super) async fn read_some(&mut self, room: &mut [u8]) -> Result<usize, ConnectionEnd> {
        let ahead = room.len().min(self.ahead().len());
        if ahead > 0 {
            room[..ahead].copy_from_slice(&self.ahead()[..ahead]);
            self.consume(ahead);
            return Ok(ahead);
        }
        match self.stream.read(room).await {
            Ok(0) | Err(_) => Err(ConnectionEnd::Lost),
            Ok(n) => Ok(n),
        }
    }

    /// Discards some of the next bytes, at most `bytes`. Returns how many, at least one.
    pub(super) async fn skip_some(&mut self, bytes: usize) -> Result<usize, ConnectionEnd> {
        self.fill(1).await?;
        let some = bytes.min(self.ahead().len());
        self.consume(some);
        Ok(some)
    }

    /// The buffered bytes that are not consumed.
    fn ahead(&self) -> &[u8] {
        &self.buffer[self.taken..self.filled]
    }

    /// Consumes `n` buffered bytes. The rest is not moved: one read may bring many short frames, and moving
    /// the rest for each would cost more than reading them.
    fn consume(&mut self, n: usize) {
        self.taken += n;
        if self.taken == self.filled {
            (self.taken, self.filled) = (0, 0);
            if self.buffer.len() > READ_BYTES {
                // An idle link keeps no large buffer.
                self.buffer = Vec::new();
            }
        }
    }

    /// Reads until the peer closes. Closing a socket with unread bytes would reset the connection, and our
    /// last frame would be lost.
    pub(super) async fn drain(&mut self) {
        let rest = async { while self.next().await.is_ok() {} };
        // A peer that goes on sending is cut off.
        let _ = tokio::time::timeout(FLUSH, rest).await;
    }

    /// Reads until at least `want` bytes are buffered.
    async fn fill(&mut self, want: usize) -> Result<(), ConnectionEnd> {
        if self.ahead().len() >= want {
            return Ok(());
        }
        self.buffer.copy_within(self.taken..self.filled, 0);
        self.filled -= self.taken;
        self.taken = 0;
        while self.filled < want {
            let room = want.max(self.filled + READ_BYTES);
            if self.buffer.len() < room {
                self.buffer.resize(room, 0);
            }
            match self.stream.read(&mut self.buffer[self.filled..]).await {
                Ok(0) | Err(_) => return Err(ConnectionEnd::Lost),
                Ok(n) => self.filled += n,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use kith_core::wire::{UNTRUSTED_BYTES_MAX, encode};
    use kith_mesh::NodeId;
    use kith_mesh::gossip::HeartbeatMessage;
    use tokio::io::AsyncWriteExt;

    use super::*;

    fn ready_and_ask() -> Vec<u8> {
        let ask = Frame::Beat(HeartbeatMessage::Ask { target: NodeId([5; 32]) });
        [encode(&Frame::Ready).expect("encodes"), encode(&ask).expect("encodes")].concat()
    }

    #[tokio::test]
    async fn frames_come_out_whole_however_the_bytes_come() {
        for step in [1, 2, 3, 7, 1000] {
            let (mut tx, rx) = tokio::io::duplex(64);
            let mut reader = FrameReader::new(rx, UNTRUSTED_BYTES_MAX, Arc::default());
            let send = async {
                for chunk in ready_and_ask().chunks(step) {
                    tx.write_all(chunk).await.expect("written");
                }
            };
            let (first, ()) = tokio::join!(reader.next(), send);
            assert_eq!(first, Ok(Frame::Ready));
            assert!(matches!(reader.next().await, Ok(Frame::Beat(HeartbeatMessage::Ask { .. }))));
        }
    }

    #[tokio::test]
    async fn short_frames_that_were_read_at_once_are_not_moved_for_each_other() {
        let (mut tx, rx) = tokio::io::duplex(READ_BYTES);
        let mut reader = FrameReader::new(rx, UNTRUSTED_BYTES_MAX, Arc::default());
        let ready = encode(&Frame::Ready).expect("encodes");
        let many = READ_BYTES / ready.len();
        tx.write_all(&ready.repeat(many)).await.expect("written");
        for i in 1..many {
            assert_eq!(reader.next().await, Ok(Frame::Ready));
            assert_eq!(reader.taken, i * ready.len(), "the rest stays where it is");
        }
        assert_eq!(reader.next().await, Ok(Frame::Ready));
        assert!(reader.ahead().is_empty());
        // A frame that arrives in two parts comes out whole.
        tx.write_all(&[&ready[..], &ready[..2]].concat()).await.expect("written");
        assert_eq!(reader.next().await, Ok(Frame::Ready));
        tx.write_all(&ready[2..]).await.expect("written");
        assert_eq!(reader.next().await, Ok(Frame::Ready));
    }

    #[tokio::test]
    async fn a_head_that_nobody_waits_for_any_more_is_read_again_from_its_beginning() {
        let (mut tx, rx) = tokio::io::duplex(64);
        let mut reader = FrameReader::new(rx, UNTRUSTED_BYTES_MAX, Arc::default());
        let head = BlockHeader { request: 7, offset: 9 }.head(5);
        for byte in head {
            let early = tokio::time::timeout(std::time::Duration::ZERO, reader.head()).await;
            assert!(early.is_err());
            tx.write_all(&[byte]).await.expect("written");
        }
        let Ok(Head::Block { give, bytes }) = reader.head().await else { panic!("a block") };
        assert_eq!((give, bytes), (BlockHeader { request: 7, offset: 9 }, 5));
    }

    #[tokio::test]
    async fn a_frame_over_its_bound_ends_the_stream_before_it_is_read() {
        let (mut tx, rx) = tokio::io::duplex(64);
        let mut reader = FrameReader::new(rx, UNTRUSTED_BYTES_MAX, Arc::default());
        tx.write_all(&[0xff, 0xff, 0xff, 0xff]).await.expect("written");
        assert!(matches!(reader.next().await, Err(ConnectionEnd::Broken(_))));
        assert!(reader.buffer.len() <= 2 * READ_BYTES);
    }
}
