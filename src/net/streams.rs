//! The streams of a link as asynchronous readers and writers. [`kith_streams`] decides what is
//! sent; this module wakes the tasks that wait.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Instant;

use bytes::Bytes;
use kith_mesh::Time;
use kith_streams::pacing::Quantum;
use kith_streams::{
    Multiplexer, Outgoing, Read, StreamError, StreamEvent, StreamFrame, StreamId, StreamTarget,
    TunnelStatus,
};
use parking_lot::{Mutex, MutexGuard};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::Notify;

use super::buffers::{Buffer, BufferPool};

#[derive(Debug)]
pub struct LinkStreams {
    state: Mutex<State>,
    /// Wakes the writer of the link.
    changed: Arc<Notify>,
    /// Memory for the bytes of streams; empty while no stream is open.
    buffers: Arc<BufferPool>,
}

#[derive(Debug)]
struct State {
    streams: Multiplexer,
    waiting: BTreeMap<StreamId, Waiting>,
    /// Whether the link is gone.
    closed: bool,
}

/// The tasks that wait for a stream.
#[derive(Debug, Default)]
struct Waiting {
    reader: Option<Waker>,
    writer: Option<Waker>,
}

impl LinkStreams {
    /// Makes the streams of a new link. `dialled` tells whether we dialled the link; `changed` wakes its writer.
    pub(super) fn new(dialled: bool, changed: Arc<Notify>) -> LinkStreams {
        let streams = Multiplexer::new(dialled);
        let state = State { streams, waiting: BTreeMap::new(), closed: false };
        LinkStreams { state: Mutex::new(state), changed, buffers: Arc::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Memory for bytes of a stream.
    pub(super) fn buffer(&self, len: usize) -> Buffer {
        self.buffers.take(len)
    }

    /// Opens a stream. None if there are too many streams, or if the link is gone.
    pub fn open(self: &Arc<Self>, to: StreamTarget) -> Option<LinkStream> {
        let mut state = self.state();
        let id = if state.closed { None } else { state.streams.open(to) }?;
        drop(state);
        self.changed.notify_one();
        Some(LinkStream { link: self.clone(), id })
    }

    pub fn is_empty(&self) -> bool {
        self.state().streams.is_empty()
    }

    /// Handles a message of the other end. Returns a stream if the message opens one.
    pub(super) fn received(
        self: &Arc<Self>,
        frame: StreamFrame,
    ) -> Result<Option<(LinkStream, StreamTarget)>, StreamError> {
        let mut state = self.state();
        let event = state.streams.received(frame)?;
        let opened = state.tell(event);
        drop(state);
        self.changed.notify_one();
        Ok(opened.map(|(id, to)| (LinkStream { link: self.clone(), id }, to)))
    }

    /// Handles received bytes of a stream.
    pub(super) fn received_data(&self, id: StreamId, bytes: Bytes) -> Result<(), StreamError> {
        let mut state = self.state();
        let event = state.streams.received_data(id, bytes)?;
        state.tell(event);
        Ok(())
    }

    /// Takes the item that the link sends next.
    pub(super) fn next(&self) -> Option<Outgoing> {
        let mut state = self.state();
        let (next, writer) = state.streams.take_next()?;
        if let Some(waker) = writer.and_then(|id| state.waiting.get_mut(&id)?.writer.take()) {
            waker.wake();
        }
        Some(next)
    }

    /// See [`Multiplexer::loss_probe`].
    pub(super) fn loss_probe(&self, id: StreamId, bytes: usize) -> Option<StreamFrame> {
        self.state().streams.loss_probe(id, bytes)
    }

    /// Whether a message or an interactive stream waits.
    pub(super) fn has_interactive(&self) -> bool {
        self.state().streams.has_interactive()
    }

    /// Sets the size of frames, and of the queue of each stream.
    pub(super) fn set_quantum(&self, quantum: Quantum) {
        self.state().streams.set_quantum(quantum);
    }

    /// Ends all streams, because the link is gone.
    pub fn close(&self) {
        let mut state = self.state();
        state.closed = true;
        std::mem::take(&mut state.waiting).into_values().for_each(Waiting::wake);
    }
}

impl State {
    fn tell(&mut self, event: Option<StreamEvent>) -> Option<(StreamId, StreamTarget)> {
        match event {
            Some(StreamEvent::Opened(id, to)) => return Some((id, to)),
            Some(StreamEvent::Changed(id)) => {
                self.waiting.remove(&id).into_iter().for_each(Waiting::wake);
            }
            None => {}
        }
        None
    }

    fn wait_to_read(&mut self, id: StreamId, cx: &Context<'_>) {
        self.waiting.entry(id).or_default().reader = Some(cx.waker().clone());
    }

    fn wait_to_write(&mut self, id: StreamId, cx: &Context<'_>) {
        self.waiting.entry(id).or_default().writer = Some(cx.waker().clone());
    }
}

impl Waiting {
    fn wake(self) {
        self.reader.into_iter().chain(self.writer).for_each(Waker::wake);
    }
}

fn link_is_gone() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "the connection was lost")
}

fn reset(why: String) -> io::Error {
    let why = if why.is_empty() { "the other end closed it".into() } else { why };
    io::Error::new(io::ErrorKind::ConnectionReset, why)
}

/// One end of a stream. Dropping it ends the stream.
#[derive(Debug)]
pub struct LinkStream {
    link: Arc<LinkStreams>,
    id: StreamId,
}

impl LinkStream {
    /// Agrees to a stream that the other end has opened.
    pub fn accept(&self) {
        self.link.state().streams.accept(self.id);
        self.link.changed.notify_one();
    }

    /// Ends the stream, and tells the other end why.
    pub fn refuse(self, why: &str) {
        self.link.state().streams.reset(self.id, why);
    }

    /// Waits until the other end has agreed to the stream.
    pub async fn accepted(&self) -> io::Result<()> {
        std::future::poll_fn(|cx| {
            let mut state = self.link.state();
            match state.streams.accepted(self.id) {
                _ if state.closed => Poll::Ready(Err(link_is_gone())),
                Ok(true) => Poll::Ready(Ok(())),
                Err(why) => Poll::Ready(Err(reset(why))),
                Ok(false) => {
                    state.wait_to_read(self.id, cx);
                    Poll::Pending
                }
            }
        })
        .await
    }

    /// Sends the status of this end of a tunnel.
    pub fn send_status(&self, status: TunnelStatus) {
        self.link.state().streams.send_status(self.id, status);
        self.link.changed.notify_one();
    }

    /// Takes the latest status of the other end of a tunnel. Fails once the stream is reset or the link is gone.
    pub(super) fn poll_status(&self, cx: &Context<'_>) -> Poll<io::Result<TunnelStatus>> {
        let mut state = self.link.state();
        if let Some(status) = state.streams.take_status(self.id) {
            return Poll::Ready(Ok(status));
        }
        match state.streams.accepted(self.id) {
            Err(why) => Poll::Ready(Err(reset(why))),
            Ok(_) if state.closed => Poll::Ready(Err(link_is_gone())),
            Ok(_) => {
                state.wait_to_read(self.id, cx);
                Poll::Pending
            }
        }
    }

    /// Reads the next bytes, at most `most`. Returns `None` at the end of the stream.
    pub(super) fn poll_bytes(
        &self,
        cx: &Context<'_>,
        most: usize,
    ) -> Poll<io::Result<Option<Bytes>>> {
        self.poll_read_with(cx, |streams| streams.read(self.id, most))
    }

    fn poll_read_with(
        &self,
        cx: &Context<'_>,
        read: impl FnOnce(&mut Multiplexer) -> Read,
    ) -> Poll<io::Result<Option<Bytes>>> {
        let mut state = self.link.state();
        let read = match read(&mut state.streams) {
            Read::Bytes(bytes) => Ok(Some(bytes)),
            Read::End => Ok(None),
            Read::Reset(why) => Err(reset(why)),
            Read::Nothing if state.closed => Err(link_is_gone()),
            Read::Nothing => {
                state.wait_to_read(self.id, cx);
                return Poll::Pending;
            }
        };
        // After this read, there may be new credit to send to the other end.
        let news = state.streams.has_next();
        drop(state);
        if news {
            self.link.changed.notify_one();
        }
        Poll::Ready(read)
    }

    /// How many bytes can be written now. A stream that is nearly full still takes a whole frame, because two short
    /// frames would cost twice as much.
    pub(super) fn poll_room(&self, cx: &Context<'_>) -> Poll<io::Result<usize>> {
        let mut state = self.link.state();
        match state.streams.room(self.id) {
            _ if state.closed => Poll::Ready(Err(link_is_gone())),
            None => Poll::Ready(Err(match state.streams.accepted(self.id) {
                Err(why) => reset(why),
                Ok(_) => io::ErrorKind::BrokenPipe.into(),
            })),
            Some(0) => {
                state.wait_to_write(self.id, cx);
                Poll::Pending
            }
            Some(room) => Poll::Ready(Ok(room.max(state.streams.frame_bytes()))),
        }
    }

    pub(super) fn write(&self, bytes: Bytes) {
        self.link.state().streams.write(self.id, bytes);
        self.link.changed.notify_one();
    }

    fn finish(&self) {
        self.link.state().streams.finish(self.id);
        self.link.changed.notify_one();
    }

    /// Forwards the bytes of this stream to the stream `to`, without copying them, until this stream ends. Before each
    /// part is forwarded, `allowed` is called with its size and awaited.
    pub async fn pass_on<F: Future<Output = ()>>(
        &self,
        to: &LinkStream,
        allowed: impl Fn(usize) -> F,
    ) -> io::Result<()> {
        let started = Instant::now();
        loop {
            let most = std::future::poll_fn(|cx| to.poll_room(cx)).await?;
            let read = |streams: &mut Multiplexer| {
                streams.read_to_relay(Time(0) + started.elapsed(), self.id, most)
            };
            let next = std::future::poll_fn(|cx| self.poll_read_with(cx, read)).await?;
            let Some(bytes) = next else {
                to.finish();
                return Ok(());
            };
            allowed(bytes.len()).await;
            to.write(bytes);
        }
    }
}

impl Drop for LinkStream {
    fn drop(&mut self) {
        let mut state = self.link.state();
        state.waiting.remove(&self.id);
        state.streams.release(self.id);
        let last = state.streams.is_empty();
        drop(state);
        if last {
            self.link.buffers.trim();
        }
        self.link.changed.notify_one();
    }
}

impl AsyncRead for LinkStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(bytes) = ready!(self.poll_bytes(cx, into.remaining()))? {
            into.put_slice(&bytes);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for LinkStream {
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
        let most = ready!(self.poll_room(cx))?;
        let length = from.iter().map(|slice| slice.len()).sum::<usize>().min(most);
        let mut buffer = self.link.buffer(length);
        let mut rest = &mut buffer[..];
        for slice in from {
            let (part, after) = rest.split_at_mut(slice.len().min(rest.len()));
            part.copy_from_slice(&slice[..part.len()]);
            rest = after;
        }
        self.write(Bytes::from_owner(buffer));
        Poll::Ready(Ok(length))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.finish();
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::sync::mpsc;

    use super::*;

    type Opened = mpsc::UnboundedReceiver<(LinkStream, StreamTarget)>;

    /// Two ends of a link, tasks that carry frames between them, and the streams that the first end opens at the
    /// second.
    pub(crate) fn linked() -> ([Arc<LinkStreams>; 2], Opened) {
        let changed = [Arc::new(Notify::new()), Arc::new(Notify::new())];
        let ends = [0, 1].map(|i| Arc::new(LinkStreams::new(i == 0, changed[i].clone())));
        let (tx, opened) = mpsc::unbounded_channel();
        for from in [0, 1] {
            let (ends, changed, tx) = (ends.clone(), changed[from].clone(), tx.clone());
            tokio::spawn(async move {
                loop {
                    while let Some(next) = ends[from].next() {
                        let to = &ends[1 - from];
                        match next {
                            Outgoing::Data(id, bytes) => {
                                to.received_data(id, bytes).expect("allowed")
                            }
                            Outgoing::Message(frame) => {
                                let opened = to.received(frame).expect("allowed");
                                opened.into_iter().for_each(|opened| drop(tx.send(opened)));
                            }
                        }
                    }
                    changed.notified().await;
                }
            });
        }
        (ends, opened)
    }

    async fn echo(opened: &mut Opened) {
        let (mut stream, _) = opened.recv().await.expect("a stream");
        stream.accept();
        let (mut rx, mut tx) = tokio::io::split(&mut stream);
        tokio::io::copy(&mut rx, &mut tx).await.expect("copied");
        tx.shutdown().await.expect("ended");
    }

    async fn send_and_receive(stream: &mut LinkStream, sent: &[u8]) -> Vec<u8> {
        let (mut rx, mut tx) = tokio::io::split(stream);
        let write = async {
            tx.write_all(sent).await.expect("written");
            tx.shutdown().await.expect("ended");
        };
        let mut got = Vec::new();
        let (read, ()) = tokio::join!(rx.read_to_end(&mut got), write);
        read.expect("read");
        got
    }

    #[tokio::test]
    async fn bytes_go_there_and_back_also_over_a_node_in_between() {
        let (([near, _], mut to_carrier), ([onward, far], mut to_far)) = (linked(), linked());
        let mut stream = near.open(StreamTarget::Link).expect("room");
        let carry = async {
            let (from, _) = to_carrier.recv().await.expect("a stream");
            let to = onward.open(StreamTarget::Link).expect("room");
            let there = from.pass_on(&to, async |_| {});
            let back = to.pass_on(&from, async |_| {});
            let (there, back) = tokio::join!(there, back);
            there.and(back).expect("passed on");
        };
        let sent: Vec<u8> = (0..3_000_000u32).map(|i| (i ^ (i >> 9)) as u8).collect();
        let (got, (), ()) =
            tokio::join!(send_and_receive(&mut stream, &sent), carry, echo(&mut to_far));
        assert!(got == sent);
        drop(stream);
        while !near.is_empty() || !onward.is_empty() || !far.is_empty() {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn no_frame_is_cut_because_a_stream_is_nearly_full() {
        let link = Arc::new(LinkStreams::new(true, Arc::default()));
        let mut stream = link.open(StreamTarget::Link).expect("room");
        let (frame, mut written) = (vec![0; 64_000], Vec::new());
        let mut write = async || AsyncWriteExt::write(&mut stream, &frame).await.expect("open");
        while let Ok(bytes) = tokio::time::timeout(Duration::ZERO, write()).await {
            written.push(bytes);
        }
        assert_eq!(written, [64_000; 5]);
    }

    #[tokio::test]
    async fn a_refusal_and_the_end_of_the_link_reach_who_waits() {
        let ([near, _], mut opened) = linked();
        let stream = near.open(StreamTarget::Replica).expect("room");
        let refuse = async {
            let (stream, to) = opened.recv().await.expect("a stream");
            assert_eq!(to, StreamTarget::Replica);
            stream.refuse("it is no replica");
        };
        let (accepted, ()) = tokio::join!(stream.accepted(), refuse);
        assert_eq!(accepted.expect_err("refused").to_string(), "it is no replica");
        let mut stream = near.open(StreamTarget::Link).expect("room");
        let mut byte = [0];
        let close = async { near.close() };
        let (read, ()) = tokio::join!(stream.read(&mut byte), close);
        assert_eq!(read.expect_err("gone").to_string(), "the connection was lost");
        assert!(near.open(StreamTarget::Link).is_none());
    }
}
