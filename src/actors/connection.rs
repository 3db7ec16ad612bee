//! A Connection is an actor that runs one session with a peer, from the dial or accept to the end. It is never
//! restarted. Instead, the PeerRegistry dials again.

mod greeting;
mod membership;
mod newcomers;

use std::cell::RefCell;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use actix::{
    Actor, ActorContext, ActorFutureExt, AsyncContext, Context, Handler, Recipient, WrapFuture,
};
use kith_base::wire::bounded::List;
use kith_core::wire::{ByeFrame, Frame, LaneLimits, OnionPacket};
use kith_core::wiring::Signal;
use kith_folders::FOLDER_REQUEST;
use kith_folders::event::Event as FoldersEvent;
use kith_folders::frame::FolderFrame;
use kith_mail::event::Event as CourierEvent;
use kith_members::Event as MembersEvent;
use kith_mesh::failure_detector::Event as HeartbeatEvent;
use kith_mesh::link_usage::LinkUsage;
use kith_mesh::peers::{CloseReason, ConnectionEnd, Event as PeersEvent};
use kith_mesh::record::{Crypto, Record};
use kith_mesh::token_bucket::TokenBucket;
use kith_mesh::topology::Event as TopologyEvent;
use kith_mesh::{ConnId, Core, Time};
use kith_net::lanes::{Lanes, Link};
use kith_net::session::{Clock, Incoming, LinkContext, LinkReader, LinkWriter, Origin};
use kith_pieces::event::Event as ExchangeEvent;
use kith_pieces::frame::PieceFrame;
use kith_streams::frame::StreamTarget;
use tokio::sync::Notify;

use self::greeting::Candidate;
pub use self::membership::MemberPorts;
use super::cores::Cores;
use super::lifeline::Lifeline;
use super::messages::{
    CheckAccess, Closed, Confirmed, Handshaken, Hangup, LinkRef, ReplicaCalled, ReplicaCaller,
    StreamOpened, Tell, Verdict, WholeFrom,
};
use super::send::{send_unbounded, try_send};

/// Maximum time for the last step of a link that ends: to send our last frame, or to read what the peer still sends.
const FAREWELL: Duration = Duration::from_secs(1);
/// Interval at which a relayed link is checked for being idle.
const IDLE_CHECK_EVERY: Duration = Duration::from_secs(5);
/// Gossip from a peer shows that the peer is alive. This is reported to the failure detector at most once in this time.
const SIGN_EVERY: Duration = Duration::from_millis(250);
/// Maximum number of heartbeats read from one link: in a burst, and per second. A correct peer sends a handful. If a
/// peer sends more, its link is read more slowly. This leaves room in the mailbox for the heartbeats of other peers.
const BEATS_BURST: u32 = 256;
const BEATS_PER_SECOND: u32 = 256;
/// Maximum number of messages about files read from one link: in a burst, and per second. Each message takes a turn of
/// the Exchange. A correct peer sends one for each piece, at most two thousand a second.
const PIECES_BURST: u32 = 4096;
const PIECES_PER_SECOND: u32 = 4096;
/// Maximum number of packets and messages about letters read from one link: in a burst, and per second. Each of them
/// takes a turn of the Courier. The relay's own limit for packets is much lower by default.
const MAIL_BURST: u32 = 4096;
const MAIL_PER_SECOND: u32 = 8192;
/// Maximum number of messages about the member list read from one link: in a burst, and per second. One message can
/// cost 64 signature checks.
const MEMBERS_BURST: u32 = 256;
const MEMBERS_PER_SECOND: u32 = 64;

/// What every connection of one generation uses.
pub struct Ports {
    /// What all connections share: TLS, network, clock, root digest.
    pub shared: Arc<LinkContext>,
    pub crypto: Arc<dyn Crypto + Send + Sync>,
    /// PeerRegistry: says whether a peer may be told anything.
    pub access: Recipient<CheckAccess>,
    /// PeerRegistry: decides whether a connection becomes the link.
    pub handshaken: Recipient<Handshaken>,
    /// PeerRegistry: learns that the other end has kept the link, too.
    pub confirmed: Recipient<Confirmed>,
    /// PeerRegistry: learns that a connection has ended.
    pub closed: Recipient<Closed>,
    /// The core actors, which receive the frames of the link.
    pub cores: Cores,
    /// Members: compares lists, and decides about newcomers.
    pub members: MemberPorts,
    /// Exchange: receives complete answers.
    pub wholes: Recipient<WholeFrom>,
    /// Folders: receives complete answers.
    pub folder_wholes: Recipient<WholeFrom>,
    /// Folders: receives conversations with the replicas on this node.
    pub replicas: Recipient<ReplicaCalled>,
    /// Forwarder: receives streams that peers open.
    pub opened: Recipient<StreamOpened>,
    /// Maximum duration of a handshake.
    pub handshake: Duration,
    /// If a lane stays full without progress for this long, the link is closed.
    pub stalled: Duration,
    pub lanes: LaneLimits,
    /// Whether file data is compressed.
    pub compression: bool,
}

pub struct Connection {
    conn: ConnId,
    /// How the connection is made, and our card for the hello. `None` once the actor has started.
    begin: Option<(Origin, Record)>,
    ports: Arc<Ports>,
    lanes: Arc<Lanes>,
    /// Ends a handshake that is under way.
    hung_up: Arc<Notify>,
    lifeline: Lifeline,
}

impl Connection {
    /// Makes the actor. The connection begins when the actor starts.
    pub fn new(
        conn: ConnId,
        origin: Origin,
        card: Record,
        ports: Arc<Ports>,
        lifeline: Lifeline,
    ) -> Connection {
        let lanes =
            Arc::new(Lanes::new(ports.lanes, ports.shared.counters.clone(), origin.is_dialled()));
        let begin = Some((origin, card));
        Connection { conn, begin, ports, lanes, hung_up: Arc::new(Notify::new()), lifeline }
    }
}

impl Actor for Connection {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Context<Self>) {
        let Some((origin, card)) = self.begin.take() else { return ctx.stop() };
        let (conn, ports, lanes) = (self.conn, self.ports.clone(), self.lanes.clone());
        let hung_up = self.hung_up.clone();
        let life = async move {
            let how = live(conn, origin, card, &ports, &lanes, &hung_up).await;
            send_unbounded(&ports.closed, Closed { conn, how });
        };
        ctx.spawn(life.into_actor(self).map(|(), _, ctx| ctx.stop()));
    }

    fn stopped(&mut self, _: &mut Context<Self>) {
        self.lifeline.release();
    }
}

impl Handler<Hangup> for Connection {
    type Result = ();

    fn handle(&mut self, Hangup { bye }: Hangup, _: &mut Context<Self>) {
        self.lanes.close(bye);
        self.hung_up.notify_one();
    }
}

/// Runs a connection to its end, and returns how it ended.
async fn live(
    conn: ConnId,
    origin: Origin,
    card: Record,
    ports: &Ports,
    lanes: &Arc<Lanes>,
    hung_up: &Notify,
) -> ConnectionEnd {
    let dialled = origin.is_dialled();
    let handshake = async {
        let reaching = membership::Reaching::new(&origin, ports);
        let session = newcomers::meet(origin, &card, ports, &|| reaching.answered()).await?;
        Box::pin(greeting::greet(session, &card, dialled, ports)).await
    };
    let candidate = tokio::select! {
        candidate = tokio::time::timeout(ports.handshake, handshake) => candidate,
        () = hung_up.notified() => return ConnectionEnd::Ours,
    };
    match candidate {
        Ok(Ok(candidate)) => linked(conn, dialled, candidate, ports, lanes).await,
        Ok(Err(how)) => how,
        Err(_) => ConnectionEnd::TimedOut,
    }
}

/// Asks the PeerRegistry whether this session becomes the link. If so, runs the link to its end.
async fn linked(
    conn: ConnId,
    dialled: bool,
    Candidate { mut session, card, denial }: Candidate,
    ports: &Ports,
    lanes: &Arc<Lanes>,
) -> ConnectionEnd {
    let link =
        Link { peer: session.peer, conn, lanes: lanes.clone(), requests: Default::default() };
    let (rtt_us, local) = (session.rtt_us, session.local);
    let carried = local.is_none();
    if ports.compression {
        lanes.compressor().enable();
    }
    let asked = Handshaken { card, link: link.clone(), rtt_us, local };
    let verdict = match ports.handshaken.send(asked).await {
        Ok(Verdict::Wait(later)) => later.await.ok(),
        verdict => verdict.ok(),
    };
    if let Some(why) = denial {
        // The registry has recorded the refusal. Its verdict is not sent, because one that it gives
        // under load has the cards of other nodes.
        session.decline(&[Frame::Bye(ByeFrame::without_cards(why))]).await;
        return ConnectionEnd::Ours;
    }
    match verdict {
        Some(Verdict::Keep) => {}
        Some(Verdict::Introduce(frame)) => {
            let bye = ByeFrame::without_cards(CloseReason::Surplus);
            session.decline(&[Frame::Address(frame), Frame::Bye(bye)]).await;
            return ConnectionEnd::Ours;
        }
        Some(Verdict::Decline(mut bye)) => {
            if dialled {
                // The acceptor needs no cards, and reads only short frames before `Ready`.
                bye.cards = List::default();
            }
            session.decline(&[Frame::Bye(bye)]).await;
            return ConnectionEnd::Ours;
        }
        Some(Verdict::Wait(_)) | None => return ConnectionEnd::Ours,
    }
    if dialled && let Err(how) = session.say_ready().await {
        return how;
    }
    let usage = RefCell::new(LinkUsage::new(ports.shared.clock.now()));
    let talk = Talk { dialled, carried, ports, link, usage };
    let (mut reader, writer) = session.split();
    let how = talk.until_the_end(&mut reader, writer).await;
    lanes.streams().close();
    how
}

/// What the reading half and the writing half of a link share.
struct Talk<'a> {
    dialled: bool,
    /// Whether other nodes carry the link. Letters and most gossip are not allowed on such a link.
    carried: bool,
    ports: &'a Ports,
    link: Link,
    usage: RefCell<LinkUsage>,
}

impl Talk<'_> {
    async fn until_the_end(&self, reader: &mut LinkReader, writer: LinkWriter) -> ConnectionEnd {
        let Link { peer, lanes, .. } = &self.link;
        let sent = |request, bytes| {
            // Each sent chunk causes one message to an actor. These messages are sent without a limit, because the
            // Exchange and Folders limit the chunks in a lane.
            self.note_transfer(request);
            if request & FOLDER_REQUEST != 0 {
                let sent = FoldersEvent::Sent { peer: *peer, request, bytes };
                return send_unbounded(&self.ports.cores.folders, self.of_link(sent));
            }
            let sent = ExchangeEvent::Sent { peer: *peer, request, bytes };
            send_unbounded(&self.ports.cores.exchange, self.of_link(sent));
        };
        let used = || self.tell_heartbeat(HeartbeatEvent::DataSent { peer: *peer });
        // This future is kept until the link ends. A new future would begin in the middle of a half-read frame.
        let mut read = pin!(self.read(reader));
        let mut write = pin!(writer.run(&self.ports.shared, lanes, self.ports.stalled, sent, used));
        let mut close_if_idle = pin!(self.close_if_idle());
        let how = tokio::select! {
            never = &mut close_if_idle => never,
            how = &mut read => how,
            how = &mut write => {
                if how == ConnectionEnd::Ours {
                    // Closing a socket with unread bytes resets the connection, and our last frame would be lost.
                    let _ = tokio::time::timeout(FAREWELL, &mut read).await;
                }
                return how;
            }
        };
        if matches!(how, ConnectionEnd::Broken(_)) {
            lanes.close(ByeFrame::without_cards(CloseReason::Protocol));
            // The link ends either way.
            let _ = tokio::time::timeout(FAREWELL, write).await;
        }
        how
    }

    /// Closes a carried link when it is idle, because carrying it takes resources of other nodes.
    async fn close_if_idle(&self) -> ! {
        if self.carried {
            loop {
                tokio::time::sleep(IDLE_CHECK_EVERY).await;
                self.note_streams();
                if self.usage.borrow().is_idle(self.ports.shared.clock.now()) {
                    self.link.close(CloseReason::Surplus);
                }
            }
        }
        std::future::pending().await
    }

    /// Counts open streams as use of the link. Returns whether there are any.
    fn note_streams(&self) -> bool {
        let open = !self.link.lanes.streams().is_empty();
        if open {
            self.usage.borrow_mut().reserve(self.ports.shared.clock.now());
        }
        open
    }

    /// Counts the bytes of a request as use of the link.
    fn note_transfer(&self, request: u64) {
        let now = self.ports.shared.clock.now();
        match request & FOLDER_REQUEST {
            0 => self.usage.borrow_mut().reserve(now),
            _ => self.usage.borrow_mut().active(now),
        }
    }

    /// Counts what has arrived as use of a relayed link. Everything that this end uses the link for gets an answer, so
    /// both ends see the same use.
    fn note_arrival(&self, incoming: &Incoming) {
        if !self.carried || self.note_streams() {
            return;
        }
        let now = self.ports.shared.clock.now();
        match incoming {
            Incoming::Complete { request, .. } => self.note_transfer(*request),
            Incoming::Opened { .. }
            | Incoming::Frame(Frame::Gossip(_))
            | Incoming::Frame(Frame::Pieces(
                PieceFrame::Have { .. } | PieceFrame::More { .. } | PieceFrame::Ask { .. },
            )) => self.usage.borrow_mut().reserve(now),
            Incoming::Frame(Frame::Folders(FolderFrame::Release)) => {}
            Incoming::Alive { .. } => {
                // On a slow path, one answer may take minutes.
                for (request, _) in self.link.requests.progress() {
                    self.note_transfer(request);
                }
            }
            Incoming::Frame(Frame::Pieces(_) | Frame::Folders(_)) => {
                self.usage.borrow_mut().active(now);
            }
            Incoming::Heartbeat { .. } | Incoming::Frame(_) => {}
        }
    }

    /// Hands incoming frames to the actors until the link ends.
    async fn read(&self, reader: &mut LinkReader) -> ConnectionEnd {
        let ports = self.ports;
        let Link { peer, conn, lanes, .. } = &self.link;
        let (peer, conn) = (*peer, *conn);
        let mut beats = TokenBucket::new(BEATS_BURST, BEATS_PER_SECOND);
        let mut pieces = TokenBucket::new(PIECES_BURST, PIECES_PER_SECOND);
        let mut mail = TokenBucket::new(MAIL_BURST, MAIL_PER_SECOND);
        let mut members = TokenBucket::new(MEMBERS_BURST, MEMBERS_PER_SECOND);
        let mut unconfirmed = self.dialled;
        let mut told = ports.shared.clock.now();
        loop {
            let next = match reader.next(&ports.shared, &self.link, &*ports.crypto).await {
                Ok(next) => next,
                Err(how) => return how,
            };
            if lanes.is_closing() {
                continue;
            }
            if std::mem::take(&mut unconfirmed) {
                try_send(&ports.confirmed, Confirmed { conn });
            }
            self.note_arrival(&next);
            let budget = match next {
                Incoming::Heartbeat { .. }
                | Incoming::Frame(Frame::Beat(_) | Frame::Address(_)) => Some(&mut beats),
                Incoming::Frame(Frame::Pieces(_) | Frame::Folders(_)) | Incoming::Opened { .. } => {
                    Some(&mut pieces)
                }
                Incoming::Frame(Frame::Packet(_) | Frame::Mail(_)) => Some(&mut mail),
                Incoming::Frame(Frame::Members(_)) => Some(&mut members),
                _ => None,
            };
            if let Some(budget) = budget {
                pace(budget, ports.shared.clock).await;
            }
            match next {
                Incoming::Heartbeat { at, beat, differs } => {
                    self.tell_heartbeat(HeartbeatEvent::HeartbeatReceived { peer, at, beat });
                    if differs && !self.carried {
                        let event = TopologyEvent::RootDiffers { peer };
                        ports.cores.tell([Signal::Topology(event)]);
                    }
                }
                Incoming::Alive { at } => self.tell_heartbeat(HeartbeatEvent::Alive { peer, at }),
                Incoming::Frame(Frame::Beat(beat)) => {
                    self.tell_heartbeat(HeartbeatEvent::FromPeer { peer, beat });
                }
                Incoming::Opened { stream, to: StreamTarget::Replica } => {
                    stream.accept();
                    let called = ReplicaCalled {
                        caller: ReplicaCaller::Member(peer, conn),
                        stream: Box::new(stream),
                    };
                    if ports.replicas.send(called).await.is_err() {
                        return ConnectionEnd::Ours;
                    }
                }
                Incoming::Opened { stream, to } => {
                    let opened = StreamOpened { peer, stream, to };
                    if ports.opened.send(opened).await.is_err() {
                        return ConnectionEnd::Ours;
                    }
                }
                Incoming::Frame(frame) if self.carried && frame.needs_direct_link() => {
                    let text = "it sent gossip or mail on a relayed connection";
                    return ConnectionEnd::Broken(text.into());
                }
                Incoming::Frame(Frame::Gossip(gossip)) => {
                    self.sign_of_life(&mut told);
                    // While the mailbox is full, this waits and does not read the link, so the peer must wait, too.
                    let tell = Tell::new(TopologyEvent::FromPeer { peer, gossip });
                    if ports.cores.topology.send(tell).await.is_err() {
                        return ConnectionEnd::Ours;
                    }
                    // Heartbeats wait behind the gossip, so their absence does not mean that the peer is silent.
                    self.sign_of_life(&mut told);
                }
                Incoming::Frame(Frame::Address(frame)) => {
                    // If this event is lost, there is no direct link for the time being.
                    ports.cores.tell([Signal::Peers(PeersEvent::FromPeer { peer, frame })]);
                }
                Incoming::Frame(Frame::Pieces(frame)) => {
                    let tell = self.of_link(ExchangeEvent::FromPeer { peer, frame });
                    if ports.cores.exchange.send(tell).await.is_err() {
                        return ConnectionEnd::Ours;
                    }
                }
                Incoming::Frame(Frame::Folders(frame)) => {
                    let reserved = self.usage.borrow().is_reserved(ports.shared.clock.now());
                    let tell = self.of_link(match frame {
                        FolderFrame::Release if reserved => FoldersEvent::ReleasedInUse { peer },
                        frame => FoldersEvent::FromPeer { peer, frame },
                    });
                    if ports.cores.folders.send(tell).await.is_err() {
                        return ConnectionEnd::Ours;
                    }
                    // Heartbeats wait behind these frames, too.
                    self.sign_of_life(&mut told);
                }
                Incoming::Frame(Frame::Packet(OnionPacket { number, bytes: packet })) => {
                    let tell = self.of_link(CourierEvent::Packet { peer, number, packet });
                    if ports.cores.courier.send(tell).await.is_err() {
                        return ConnectionEnd::Ours;
                    }
                }
                Incoming::Frame(Frame::Mail(frame)) => {
                    let tell = self.of_link(CourierEvent::FromPeer { peer, frame });
                    if ports.cores.courier.send(tell).await.is_err() {
                        return ConnectionEnd::Ours;
                    }
                }
                Incoming::Frame(Frame::Members(frame)) => {
                    let tell = self.of_link(MembersEvent::FromPeer { peer, frame });
                    if ports.cores.members.send(tell).await.is_err() {
                        return ConnectionEnd::Ours;
                    }
                }
                Incoming::Complete { request, buffer } => {
                    let whole = WholeFrom { peer, conn, request, buffer };
                    let wholes = match request & FOLDER_REQUEST {
                        0 => &ports.wholes,
                        _ => &ports.folder_wholes,
                    };
                    if wholes.send(whole).await.is_err() {
                        return ConnectionEnd::Ours;
                    }
                }
                Incoming::Frame(_) => {
                    return ConnectionEnd::Broken("it repeated the handshake".into());
                }
            }
        }
    }

    /// Tells the failure detector that the peer is alive, because heartbeats may wait behind incoming gossip.
    fn sign_of_life(&self, told: &mut Time) {
        let at = self.ports.shared.clock.now();
        if at.since(*told) >= SIGN_EVERY {
            *told = at;
            self.tell_heartbeat(HeartbeatEvent::Alive { peer: self.link.peer, at });
        }
    }

    /// Makes an event that is ignored unless this connection is the link to the peer.
    fn of_link<C: Core>(&self, event: C::Event) -> Tell<C> {
        Tell { event, link: Some(LinkRef::From(self.link.peer, self.link.conn)) }
    }

    fn tell_heartbeat(&self, event: HeartbeatEvent) {
        self.ports.cores.tell([Signal::FailureDetector(event)]);
    }
}

/// Waits until the budget allows one more frame.
async fn pace(budget: &mut TokenBucket, clock: Clock) {
    while !budget.take(clock.now(), 1) {
        // One more millisecond, because timers can fire early.
        let wait = budget.next_at(1).since(clock.now()) + Duration::from_millis(1);
        tokio::time::sleep(wait).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_flood_of_heartbeats_is_read_no_faster_than_its_budget() {
        let clock = Clock::new();
        let mut beats = TokenBucket::new(BEATS_BURST, BEATS_PER_SECOND);
        let begun = std::time::Instant::now();
        for _ in 0..BEATS_BURST + BEATS_PER_SECOND / 4 {
            pace(&mut beats, clock).await;
        }
        assert!(begun.elapsed() >= Duration::from_millis(240), "{:?}", begun.elapsed());
    }
}
