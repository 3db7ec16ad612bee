//! Tests of a link whose bytes arrive slowly.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use futures_util::FutureExt;
use kith_base::wire::bounded::Text;
use kith_core::wire::{LaneLimits, encode, stream_data_head};
use kith_mesh::NodeId;
use kith_store::identity::Identity;
use kith_streams::{Outgoing, StreamFrame, StreamTarget};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::cadence::Cadence;
use crate::lanes::Lanes;
use crate::session::Clock;
use crate::stream::Stream;
use crate::streams::{LinkStream, LinkStreams};
use crate::tls::Tls;
use crate::transport::Transport;

/// A reader, and the TLS stream of its peer. The test decides when the bytes of the peer arrive.
struct Path {
    reader: LinkReader,
    peer: Stream<LinkStream>,
    /// The links below TLS: that of the peer, and that of the reader.
    below: [Arc<LinkStreams>; 2],
    /// Encrypted bytes of the peer that have not arrived.
    in_flight: Vec<u8>,
    shared: LinkContext,
    link: Link,
    identity: Identity,
}

/// Takes all bytes that a link has to send.
fn take_bytes(link: &LinkStreams) -> Vec<u8> {
    let mut all = Vec::new();
    while let Some(next) = link.next() {
        if let Outgoing::Data(_, bytes) = next {
            all.extend(bytes);
        }
    }
    all
}

impl Path {
    async fn new() -> Path {
        let identity = Identity::generate().expect("a key");
        let tls = Tls::new(&identity).expect("a certificate");
        let below =
            [true, false].map(|dialled| Arc::new(LinkStreams::new(dialled, Arc::default())));
        let theirs = below[0].open(StreamTarget::Link).expect("room");
        let open = StreamFrame::Open { stream: 0, to: StreamTarget::Link };
        let (ours, _) = below[1].received(open).expect("allowed").expect("a stream");
        let ours = Transport::Carried(ours);
        let handshake = async {
            tokio::try_join!(
                Stream::dial(tls.client(None), theirs),
                Stream::accept(tls.server(), ours)
            )
        };
        let deliver = async {
            loop {
                for from in [0, 1] {
                    let bytes = take_bytes(&below[from]).into();
                    below[1 - from].received_data(0, bytes).expect("allowed");
                }
                tokio::task::yield_now().await;
            }
        };
        let (peer, ours) = tokio::select! {
            done = handshake => done.expect("a handshake"),
            () = deliver => unreachable!("it never ends"),
        };
        let limits = LaneLimits { normal: 1 << 18, bulk: 1 << 20 };
        Path {
            reader: LinkReader::new(FrameReader::new(
                SharedStream::new(ours),
                LINK_BYTES_MAX,
                Default::default(),
            )),
            peer,
            below,
            in_flight: Vec::new(),
            shared: LinkContext {
                tls,
                network: Text::default(),
                secret: Vec::new(),
                clock: Clock::new(),
                cadence: Cadence::new(Clock::new(), false),
                root: AtomicU64::new(0),
                counters: Arc::default(),
            },
            link: Link {
                peer: NodeId([1; 32]),
                conn: 1,
                lanes: Arc::new(Lanes::new(limits, Arc::default(), false)),
                requests: Arc::default(),
            },
            identity,
        }
    }

    async fn send(&mut self, bytes: &[u8]) {
        self.peer.write_all(bytes).await.expect("written");
        self.peer.flush().await.expect("flushed");
        self.in_flight.extend(take_bytes(&self.below[0]));
    }

    /// Lets at most `most` bytes arrive, long after the last ones. Returns the events that they cause.
    fn arrive(&mut self, most: usize) -> Vec<Incoming> {
        let bytes: Vec<u8> = self.in_flight.drain(..most.min(self.in_flight.len())).collect();
        self.below[1].received_data(0, bytes.into()).expect("allowed");
        let mut events = Vec::new();
        loop {
            self.reader.alive_reported_at = None;
            let next = self.reader.next(&self.shared, &self.link, &self.identity);
            let Some(event) = next.now_or_never() else { return events };
            events.push(event.expect("the link is intact"));
        }
    }
}

fn pong() -> Bytes {
    encode(&Frame::Beat(HeartbeatMessage::Pong { sent_us: 0, root: 0 })).expect("encodes")
}

/// In yamux pull request 38, keepalives failed on a slow line although data was arriving.
#[tokio::test]
async fn each_part_of_a_tls_record_is_a_sign_of_life_and_silence_is_not() {
    let mut path = Path::new().await;
    path.send(&pong()).await;
    assert!(matches!(path.arrive(usize::MAX)[..], [Incoming::Heartbeat { .. }]));
    path.send(&pong()).await;
    while path.in_flight.len() > 1 {
        assert!(matches!(path.arrive(1)[..], [Incoming::Alive { .. }]));
        assert!(path.arrive(0).is_empty());
    }
    assert!(matches!(path.arrive(1)[..], [Incoming::Heartbeat { .. }]));
}

#[tokio::test]
async fn a_part_of_the_first_frame_does_not_confirm_the_link() {
    let mut path = Path::new().await;
    path.send(&pong()).await;
    assert!(path.arrive(10).is_empty(), "the frame may be a refusal");
}

#[tokio::test]
async fn a_long_frame_reaches_its_stream_in_parts_and_intact() {
    let mut path = Path::new().await;
    let open = Frame::Stream(StreamFrame::Open { stream: 0, to: StreamTarget::Link });
    path.send(&encode(&open).expect("encodes")).await;
    let Some(Incoming::Opened { mut stream, .. }) = path.arrive(usize::MAX).into_iter().next()
    else {
        panic!("a stream");
    };
    let sent: Vec<u8> = (0..64_000u32).map(|i| (i ^ (i >> 8)) as u8).collect();
    path.send(&[&stream_data_head(0, 0)[..], &stream_data_head(0, sent.len()), &sent].concat())
        .await;
    let mut received = Vec::new();
    let mut parts = 0;
    while !path.in_flight.is_empty() {
        assert!(!path.arrive(1_400).is_empty());
        while let Some(read) = stream.read_buf(&mut received).now_or_never() {
            read.expect("open");
        }
        parts += usize::from((1..sent.len()).contains(&received.len()));
    }
    assert!(parts > 0, "nothing was delivered before the end of the frame");
    assert!(received == sent);
}
