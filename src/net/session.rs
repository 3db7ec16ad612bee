//! One connection from start to end: TCP, TLS, handshake, frames.
//!
//! Everything is bounded: the time of the handshake, the size of frames, the bytes in each lane. Pings are
//! answered here, so that a busy actor cannot make a live node look dead.

mod dial;
mod handshake;
mod link_reader;
mod link_writer;
mod membership;
mod shared_stream;
mod tuning;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use kith_base::wire::bounded::Text;
use kith_core::wire::{Frame, Hello};
use kith_members::ListId;
use kith_members::frame::Summary;
use kith_members::presence::list_of;
use kith_mesh::failure_detector::Beat;
use kith_mesh::peers::{CloseReason, ConnectionEnd};
use kith_mesh::proxy::Proxy;
use kith_mesh::record::{Crypto, Record};
use kith_mesh::{NodeId, Time};
use kith_streams::StreamTarget;
use tokio::net::TcpStream;

use self::dial::{Dialled, dial, meet};
use self::handshake::{Handshake, bye, unexpected};
pub use self::link_reader::LinkReader;
pub use self::link_writer::LinkWriter;
pub use self::membership::{Newcomer, RedeemError, Sponsor, Welcome};
use self::tuning::configure;
use super::buffers::Buffer;
use super::cadence::Cadence;
use super::counters::LinkCounters;
use super::proof::{Credentials, Role};
use super::replica::Duplex;
use super::stream::Stream;
use super::streams::LinkStream;
use super::tls::{RECOVERY_ALPN, Tls, identity_mismatch};
use super::transport::Transport;

/// How long a closing link may go on writing its queued frames.
pub(super) const FLUSH: Duration = Duration::from_secs(2);

/// The daemon's clock: microseconds since its start.
#[derive(Clone, Copy, Debug)]
pub struct Clock(Instant);

impl Clock {
    /// A clock that starts at zero.
    #[expect(clippy::new_without_default, reason = "a default that reads the clock would surprise")]
    pub fn new() -> Clock {
        Clock(Instant::now())
    }

    pub fn now(&self) -> Time {
        Time(u64::try_from(self.0.elapsed().as_micros()).unwrap_or(u64::MAX))
    }
}

/// What all connections of a daemon share. This type has no `Debug`, because it contains the secret.
pub struct LinkContext {
    pub tls: Tls,
    pub network: Text<64>,
    /// The network's secret; empty means none.
    pub secret: Vec<u8>,
    pub clock: Clock,
    /// The intervals of periodic checks.
    pub cadence: Cadence,
    /// Digest of all known records, sent with heartbeats.
    pub root: AtomicU64,
    /// Counters of all links.
    pub counters: Arc<LinkCounters>,
}

impl LinkContext {
    fn credentials(&self, list: Option<ListId>) -> Credentials<'_> {
        Credentials { network: &self.network, secret: &self.secret, list, joins: false }
    }
}

#[derive(Debug)]
pub enum Origin {
    /// This node dials.
    Dial {
        addr: SocketAddr,
        /// The node that must answer; `None` accepts any.
        expect: Option<NodeId>,
        /// The proxy to connect through; `None` connects directly.
        proxy: Option<Arc<Proxy>>,
    },
    /// The peer dialled.
    Accepted(std::net::TcpStream),
    /// Both ends dial at the same time.
    Met {
        /// The local port to dial from.
        port: u16,
        /// The address that the peer dials from.
        addr: SocketAddr,
        /// The node that must answer. `None` if this node takes the acceptor's role.
        dialled: Option<NodeId>,
    },
    /// Other nodes carry the connection.
    Carried {
        /// The stream that the connection runs over.
        stream: LinkStream,
        /// The node that must answer, if this node dials.
        dialled: Option<NodeId>,
    },
}

impl Origin {
    /// Whether this node dials.
    pub fn is_dialled(&self) -> bool {
        match self {
            Origin::Dial { .. } => true,
            Origin::Accepted(_) => false,
            Origin::Met { dialled, .. } | Origin::Carried { dialled, .. } => dialled.is_some(),
        }
    }
}

/// TLS with byte counters.
type Encrypted = Stream<Transport>;

/// A connection with a peer that has proven the network's secret.
pub struct Session {
    pub peer: NodeId,
    /// The member list, if both ends use the same one.
    pub list: Option<ListId>,
    /// First measured round trip in microseconds; 0 if there is none.
    pub rtt_us: u32,
    /// The local address; none if other nodes carry the connection.
    pub local: Option<SocketAddr>,
    role: Role,
    handshake: Handshake,
}

/// What one end tells the other, if it permits that node.
#[derive(Clone)]
pub struct Introduction {
    pub card: Record,
    /// What it has of [`Session::list`].
    pub summary: Option<Summary>,
}

#[derive(Debug)]
pub enum Incoming {
    /// A heartbeat. Pings are answered already.
    Heartbeat {
        /// When the heartbeat was read.
        at: Time,
        /// Its kind, and what it says about the round trip.
        beat: Beat,
        /// Whether the peer's root digest differs from ours.
        differs: bool,
    },
    /// Bytes have arrived, perhaps only part of a frame or of a TLS record. They show that the peer is alive while its
    /// heartbeats wait behind them.
    Alive {
        /// When the bytes were read.
        at: Time,
    },
    /// All bytes that answer a request.
    Complete { request: u64, buffer: Buffer },
    /// The peer opens a stream.
    Opened {
        /// Our end of the stream.
        stream: LinkStream,
        to: StreamTarget,
    },
    /// Any other frame.
    Frame(Frame),
}

/// Who is at the other end after the knocks.
pub enum Greeted {
    /// A node of this network.
    Peer(Session),
    /// A machine that wants to use an invitation. It has not proven the network's secret.
    Newcomer(Box<Newcomer>),
    /// A machine that wants to recover a folder, and the exporter of its connection. It has proven nothing.
    Recovery(Box<dyn Duplex>, [u8; 32]),
}

/// Establishes a session: TCP, TLS and knocks. The caller limits the time.
///
/// `answered` is called when the other end accepts a dial, before the handshake.
pub async fn establish(
    shared: &LinkContext,
    origin: Origin,
    card: &Record,
    answered: &(dyn Fn() + Sync),
) -> Result<Greeted, ConnectionEnd> {
    let (stream, role, local, rtt_us) = match origin {
        Origin::Dial { addr, expect, proxy } => {
            let Dialled { stream, local, rtt_us } =
                dial(shared, addr, expect, proxy.as_deref(), answered).await?;
            (stream, Role::Dialler, Some(local), rtt_us)
        }
        Origin::Accepted(socket) => {
            let tcp = TcpStream::from_std(socket).map_err(broken)?;
            let local = configure(&tcp)?;
            let tcp = Transport::Tcp(tcp, shared.counters.clone());
            let tls = Stream::accept(shared.tls.server(), tcp).await;
            (tls.map_err(|e| tls_error(&e))?, Role::Acceptor, Some(local), 0)
        }
        Origin::Carried { stream, dialled } => {
            if dialled.is_none() {
                stream.accept();
            }
            let stream = Transport::Carried(stream);
            let (tls, role) = either_end(shared, stream, dialled).await?;
            (tls, role, None, 0)
        }
        Origin::Met { port, addr, dialled } => {
            let tcp = meet(port, addr).await?;
            let local = configure(&tcp)?;
            let tcp = Transport::Tcp(tcp, shared.counters.clone());
            let (tls, role) = either_end(shared, tcp, dialled).await?;
            (tls, role, Some(local), 0)
        }
    };
    if stream.is_for(RECOVERY_ALPN) {
        let exporter = stream.exporter().map_err(broken)?;
        return Ok(Greeted::Recovery(Box::new(stream), exporter));
    }
    let list = card.card().and_then(|card| list_of(card)).map(|(list, _)| list);
    let (handshake, visitor) =
        Handshake::begin(shared, stream, role, card.id(), shared.credentials(list)).await?;
    if visitor.joins {
        return Ok(Greeted::Newcomer(Box::new(Newcomer::listen_to(visitor.id, handshake).await?)));
    }
    let list = list.filter(|_| visitor.proven.list);
    Ok(Greeted::Peer(Session { peer: visitor.id, list, rtt_us, local, role, handshake }))
}

/// The TLS handshake over a connection without a clear dialler: both ends have dialled, or other nodes carry the
/// connection. If this end takes the dialler's role, `dialled` is the node that must answer.
async fn either_end(
    shared: &LinkContext,
    transport: Transport,
    dialled: Option<NodeId>,
) -> Result<(Encrypted, Role), ConnectionEnd> {
    let (tls, role) = match dialled {
        Some(peer) => (Stream::dial(shared.tls.client(Some(peer)), transport).await, Role::Dialler),
        None => (Stream::accept(shared.tls.server(), transport).await, Role::Acceptor),
    };
    Ok((tls.map_err(|e| tls_error(&e))?, role))
}

impl Session {
    /// Sends this node's hello, and reads the peer's. An end that does not permit the other sends
    /// no introduction.
    pub async fn exchange_hellos(
        &mut self,
        ours: Option<&Introduction>,
        crypto: &(dyn Crypto + Send + Sync),
    ) -> Result<Option<Introduction>, ConnectionEnd> {
        let hello = ours.map(|ours| Hello {
            rtt_us: self.rtt_us,
            card: Some((**ours.card.signed()).clone()),
            summary: ours.summary.clone(),
        });
        self.handshake.send(&[Frame::Hello(Box::new(hello.unwrap_or_default()))]).await?;
        let Frame::Hello(theirs) = self.handshake.receive().await? else {
            return Err(unexpected());
        };
        let Some(card) = theirs.card else { return Ok(None) };
        let card = Arc::new(card).open(crypto).map_err(broken)?;
        if card.id() != self.peer || card.card().is_none() {
            return Err(broken("its node record belongs to another node"));
        }
        if self.role == Role::Acceptor {
            self.rtt_us = theirs.rtt_us;
        }
        Ok(Some(Introduction { card, summary: theirs.summary }))
    }

    /// Ends a handshake in which the peer has not introduced itself, and returns the peer's reason.
    /// `ours` is this node's reason, if it does not permit the peer either.
    pub async fn await_refusal(mut self, ours: Option<CloseReason>) -> ConnectionEnd {
        let exchange = async {
            self.handshake.send(ours.map(bye).as_slice()).await?;
            self.handshake.receive().await
        };
        exchange.await.err().unwrap_or_else(unexpected)
    }

    /// As the dialler, confirms the link.
    pub async fn say_ready(&mut self) -> Result<(), ConnectionEnd> {
        self.handshake.send(&[Frame::Ready]).await
    }

    /// As the acceptor, waits for the dialler to confirm the link.
    pub async fn await_ready(&mut self) -> Result<(), ConnectionEnd> {
        match self.handshake.receive().await? {
            Frame::Ready => Ok(()),
            _ => Err(unexpected()),
        }
    }

    /// Refuses the link before it starts. The `last` frames must end with a `Bye`.
    pub async fn decline(self, last: &[Frame]) {
        self.handshake.decline(last).await;
    }

    /// Splits the session into its reading and writing halves.
    pub fn split(self) -> (LinkReader, LinkWriter) {
        (LinkReader::new(self.handshake.reader), LinkWriter::new(self.handshake.writer))
    }
}

fn broken(why: impl ToString) -> ConnectionEnd {
    ConnectionEnd::Broken(why.to_string())
}

fn tls_error(error: &io::Error) -> ConnectionEnd {
    if let Some((_, found)) = identity_mismatch(error) {
        return ConnectionEnd::WrongIdentity { found };
    }
    match error.kind() {
        io::ErrorKind::InvalidData => ConnectionEnd::Broken(format!("TLS failed: {error}")),
        // Only the reset of a stream comes with a reason, such as the refusal of a relay.
        io::ErrorKind::ConnectionReset if error.get_ref().is_some() => {
            ConnectionEnd::Broken(error.to_string())
        }
        _ => ConnectionEnd::Lost,
    }
}
