//! The PeerRegistry: the actor around [`kith_mesh::peers`].

mod asks;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, MessageResult, Recipient, WrapFuture};
use kith_base::wire::bounded::List;
use kith_core::wire::{ByeFrame, Frame};
use kith_core::wiring::{self, Signal};
use kith_health::Kind;
use kith_mesh::access::Access;
use kith_mesh::failure_detector;
use kith_mesh::peers::{CloseReason, ConnectionEnd, DialError, Effect, Event, Peers};
use kith_mesh::record::{Direction, Record};
use kith_mesh::trust::DenialReason;
use kith_mesh::{ConnId, NodeId};
use kith_net::cadence::{self, Cadence};
use kith_net::interfaces;
use kith_net::lanes::Link;
use kith_net::names::look_up;
use kith_net::session::Origin;
use kith_net::streams::LinkStream;
use kith_settings::Settings;
use kith_streams::StreamTarget;
use tokio::sync::oneshot;

use super::core_actor::{CoreActor, Driver};
use super::cores::Cores;
use super::messages::{
    Arrived, AskRouter, CardChanged, CarriedArrived, CheckAccess, Close, Closed, Confirmed,
    Goodbye, Handshaken, LabelsPinned, LinkRef, Open, SaveBook, Verdict,
};
use super::notices::Notices;
use super::policy;
use super::send::send_unbounded;
use super::timer::run_after;
use crate::alarms::{Alarms, Topic};

/// Wait before pins and bans are saved, so that several changes share one write.
const URGENT: Duration = Duration::from_millis(50);
/// How often, and how many times, this machine's addresses are read after the failure detector has
/// suspected a peer.
const QUICK_LOOK_EVERY: Duration = Duration::from_millis(500);
const QUICK_LOOKS: u32 = 20;
/// Wait before the log mentions a new link to a peer that has refused this node.
const LASTS: Duration = Duration::from_secs(2);
/// Maximum number of requested dials whose callers wait for the outcome.
const TICKETS_MAX: usize = 64;

/// The recipients of the PeerRegistry's decisions.
pub struct Ports {
    pub cores: Cores,
    pub open: Recipient<Open>,
    pub close: Recipient<Close>,
    pub save: Recipient<SaveBook>,
    /// Supervisor: asks the router to forward our port.
    pub ask_router: Recipient<AskRouter>,
    /// Forwarder: binds offers to keys.
    pub labels: Recipient<LabelsPinned>,
}

const SAME_KEY: &str = "another daemon is using this node's key, probably because a disk or state directory was copied; devices \
     connect to only one of the two. Stop one; to make it a separate node, remove identity.key and \
     identity.crt from its state directory before it starts again";

type DialWaiter = oneshot::Sender<Result<(NodeId, SocketAddr), DialError>>;

pub type PeerRegistry = CoreActor<RegistryDriver>;

/// The state that this actor keeps beside its core.
pub struct RegistryDriver {
    ports: Ports,
    /// Our newest card.
    card: Record,
    /// Sockets that arrived and are not admitted yet.
    arrived: BTreeMap<ConnId, Origin>,
    /// Connections after their handshake: how to write to the peer, and its card.
    greeted: BTreeMap<ConnId, (Link, Record)>,
    /// Set while [`Handshaken`] is handled: the connection, and what the core has decided about it so far.
    verdict: Option<(ConnId, Option<Verdict>)>,
    /// Connections in the lobby.
    waiting: BTreeMap<ConnId, oneshot::Sender<Verdict>>,
    tickets: BTreeMap<u64, DialWaiter>,
    /// Requested dials that led to a link. The callers have no answer yet, because the other end may still decline the
    /// link.
    unconfirmed: BTreeMap<ConnId, (DialWaiter, (NodeId, SocketAddr))>,
    next_ticket: u64,
    save_every: Duration,
    /// The delay of the planned save; none if no save is planned.
    save_planned: Option<Duration>,
    /// The access check as last sent to the services.
    access: Option<Arc<Access>>,
    /// The pinned labels as last sent to the Forwarder.
    labels: BTreeMap<String, NodeId>,
    /// This machine's addresses, as they were last read.
    interfaces: Option<BTreeSet<IpAddr>>,
    /// How many more times the addresses are read at the short interval.
    quick_looks: u32,
    /// The length of all pauses at the last look at the interfaces.
    paused: Duration,
    /// New links to peers that refused this node before. Each is logged once it has lasted [`LASTS`].
    unmentioned: BTreeMap<NodeId, ConnId>,
    notices: Notices,
    alarms: Alarms,
}

impl RegistryDriver {
    /// Makes the state. `card` is this node's own card.
    pub fn new(
        ports: Ports,
        card: Record,
        alarms: Alarms,
        save_every: Duration,
        cadence: &Cadence,
    ) -> RegistryDriver {
        RegistryDriver {
            ports,
            card,
            arrived: BTreeMap::new(),
            greeted: BTreeMap::new(),
            verdict: None,
            waiting: BTreeMap::new(),
            tickets: BTreeMap::new(),
            unconfirmed: BTreeMap::new(),
            next_ticket: 0,
            save_every,
            save_planned: None,
            access: None,
            labels: BTreeMap::new(),
            interfaces: None,
            quick_looks: 0,
            paused: cadence.paused(),
            unmentioned: BTreeMap::new(),
            notices: Notices::default(),
            alarms,
        }
    }
}

impl PeerRegistry {
    fn plan_save(&mut self, wait: Duration, ctx: &mut Context<Self>) {
        if self.save_planned.is_some_and(|planned| planned <= wait) {
            return;
        }
        self.save_planned = Some(wait);
        ctx.run_later(wait, |registry, ctx| registry.save(ctx));
    }

    fn save(&mut self, ctx: &mut Context<Self>) {
        self.save_planned = None;
        let saved = self.ports.save.send(SaveBook(self.core.book().clone()));
        ctx.spawn(saved.into_actor(self).map(|saved, registry, ctx| {
            if !matches!(saved, Ok(Ok(()))) {
                registry.plan_save(registry.save_every.max(Duration::from_secs(1)), ctx);
            }
        }));
    }

    /// Makes the services apply the access check again if it has changed.
    fn tell_access(&mut self) {
        let access = self.core.access().clone();
        if !self.access.as_ref().is_some_and(|told| Arc::ptr_eq(told, &access)) {
            self.ports.cores.tell(wiring::access(&access));
            self.access = Some(access);
        }
    }

    /// Tells the Forwarder about changed pins. `unpinned` is a node that the owner has just unpinned.
    fn tell_labels(&mut self, unpinned: Option<NodeId>) {
        if unpinned.is_some() || self.labels != self.core.book().label_pins {
            self.labels = self.core.book().label_pins.clone();
            send_unbounded(
                &self.ports.labels,
                LabelsPinned { labels: self.labels.clone(), unpinned },
            );
        }
    }

    /// Reads this machine's addresses periodically, and notices whether it has slept.
    fn look_at_interfaces(&mut self, ctx: &mut Context<Self>) {
        self.read_interfaces(ctx);
        let paused = self.cadence.paused();
        if paused > std::mem::replace(&mut self.paused, paused) {
            self.check_links();
        }
        let wait = self.cadence.wait(cadence::TICK, cadence::SHORT);
        self.cadence.expect_check(wait);
        run_after(ctx, wait, Self::look_at_interfaces);
    }

    /// Has resting links pinged now. If the signal is lost, their next heartbeat finds a broken link.
    fn check_links(&self) {
        self.ports.cores.tell([Signal::FailureDetector(failure_detector::Event::CheckLinks)]);
    }

    /// Reads this machine's addresses more often while a peer is silent, because the machine may have moved.
    fn watch_interfaces(&mut self, ctx: &mut Context<Self>) {
        self.read_interfaces(ctx);
        self.quick_looks -= 1;
        if self.quick_looks > 0 {
            ctx.run_later(QUICK_LOOK_EVERY, Self::watch_interfaces);
        }
    }

    /// Tells the core if this machine's addresses have changed.
    fn read_interfaces(&mut self, ctx: &mut Context<Self>) {
        match interfaces::addresses() {
            Ok(addrs) if self.interfaces.as_ref() != Some(&addrs) => {
                self.interfaces = Some(addrs.clone());
                self.handle_event(Event::Interfaces(addrs), ctx);
                self.check_links();
                self.tell_addresses();
            }
            Ok(_) => {}
            // The core keeps using the addresses that were read last.
            Err(error) => log::debug!("cannot read the addresses of this machine: {error}"),
        }
    }

    /// Tells global discovery where this machine can be dialled.
    fn tell_addresses(&self) {
        let home = self.core.home();
        match interfaces::dialable(home.listen, &home.advertise) {
            Ok(addrs) => {
                self.ports.cores.tell([Signal::Discovery(kith_discovery::Event::Addresses(addrs))]);
            }
            Err(error) => log::debug!("cannot read the addresses of this machine: {error}"),
        }
    }

    /// Logs that a link is up. A peer that refuses this node closes each link at once, so a link to such a peer is
    /// logged only once it has lasted [`LASTS`].
    fn mention_up(&mut self, peer: NodeId, conn: ConnId, text: String, ctx: &mut Context<Self>) {
        if !self.core.refuses_us(&peer) {
            log::info!(peer:%, conn; "{text}");
            return;
        }
        self.unmentioned.insert(peer, conn);
        ctx.run_later(LASTS, move |registry, _| {
            if registry.unmentioned.get(&peer) == Some(&conn) {
                registry.unmentioned.remove(&peer);
                log::info!(peer:%, conn; "{text}");
            }
        });
    }

    /// Gives a connection its verdict. Returns the verdict if the connection does not wait for one.
    fn give_verdict(&mut self, conn: ConnId, verdict: Verdict) -> Option<Verdict> {
        match (self.waiting.remove(&conn), &mut self.verdict) {
            (Some(waiting), _) => waiting.send(verdict).err(),
            (None, Some((asking, answer))) if *asking == conn => {
                *answer = Some(verdict);
                None
            }
            (None, _) => Some(verdict),
        }
    }

    /// Tells the Supervisor to start a connection.
    fn open(&self, conn: ConnId, origin: Origin) {
        send_unbounded(&self.ports.open, Open { conn, origin, card: self.card.clone() });
    }

    /// Opens a stream to a peer over these nodes.
    fn open_over(&self, peer: NodeId, carriers: &[NodeId]) -> Option<LinkStream> {
        let (first, rest) = carriers.split_first()?;
        let link = self.greeted.values().map(|(link, _)| link).find(|link| link.peer == *first)?;
        let path = List::first_of(rest.iter().copied().chain([peer]));
        link.lanes.streams().open(StreamTarget::Carry(path))
    }

    /// The last frame of a connection. If there is no room for the peer, the frame carries the cards of other nodes
    /// that the peer can dial.
    fn last_words(&self, why: CloseReason) -> ByeFrame {
        let cards = match why {
            // The cards of our neighbors are added in case no node with room is known.
            CloseReason::Full | CloseReason::Surplus => {
                let neighbors = self.greeted.values().map(|(_, card)| card);
                let cards = self.core.roomy().iter().chain(neighbors);
                List::first_of(cards.map(|card| (**card.signed()).clone()))
            }
            _ => List::default(),
        };
        ByeFrame { why, cards }
    }

    /// Answers the request for this dial, if there was one. If the connection has `ended`, the answer is an error.
    fn confirm(&mut self, conn: ConnId, ended: Option<&ConnectionEnd>) {
        if let Some((waiting, made)) = self.unconfirmed.remove(&conn) {
            let core = &self.core;
            let no_link = |how| DialError { why: core.explain(how, made.1), goes_on: false };
            let result = ended.map_or(Ok(made), |how| Err(no_link(how)));
            // The caller may have stopped waiting.
            drop(waiting.send(result));
        }
    }
}

impl Driver for RegistryDriver {
    type Core = Peers;
    /// While the mailbox is full, arriving connections are dropped.
    const MAILBOX: usize = 1024;
    const WAKES_WHILE_IDLE: bool = true;

    fn started(actor: &mut PeerRegistry, ctx: &mut Context<PeerRegistry>) {
        // A restarted registry has no evidence of a second daemon yet. If there is a second daemon, the alarm is raised
        // again.
        actor.alarms.clear(Topic::Identity);
        actor.tell_access();
        actor.tell_labels(None);
        actor.look_at_interfaces(ctx);
        actor.handle_event(Event::Start, ctx);
        // The epoch of this start must be saved. If the disk takes no writes, this save raises an alarm immediately.
        actor.plan_save(URGENT, ctx);
    }

    fn receive(actor: &mut PeerRegistry, event: Event, ctx: &mut Context<PeerRegistry>) {
        let suspects = matches!(event, Event::Note { .. });
        actor.handle_event(event, ctx);
        actor.tell_access();
        if suspects && std::mem::replace(&mut actor.quick_looks, QUICK_LOOKS) == 0 {
            actor.watch_interfaces(ctx);
        }
    }

    fn configure(actor: &mut PeerRegistry, settings: &Settings, ctx: &mut Context<PeerRegistry>) {
        actor.save_every = settings.network.controller.peer_file_dump_interval;
        actor.handle_event(Event::Configure(policy::peers(settings)), ctx);
        actor.tell_access();
    }

    fn perform(actor: &mut PeerRegistry, effect: Effect, ctx: &mut Context<PeerRegistry>) {
        match effect {
            Effect::Dial { conn, addr, expect, proxy } => {
                actor.open(conn, Origin::Dial { addr, expect, proxy });
            }
            Effect::Admit(conn) => {
                if let Some(origin) = actor.arrived.remove(&conn) {
                    actor.open(conn, origin);
                }
            }
            Effect::DialOver { conn, peer, carriers } => match actor.open_over(peer, &carriers) {
                Some(stream) => {
                    actor.open(conn, Origin::Carried { stream, dialled: Some(peer) });
                }
                None => {
                    let how = ConnectionEnd::Broken("the connection to the relay was lost".into());
                    actor.later(Event::Closed { conn, how }, ctx);
                }
            },
            // A connection that takes no verdict has ended, and reports that itself.
            Effect::Keep(conn) => drop(actor.give_verdict(conn, Verdict::Keep)),
            Effect::Wait(conn) => {
                let (waiting, later) = oneshot::channel();
                actor.give_verdict(conn, Verdict::Wait(later));
                actor.waiting.insert(conn, waiting);
            }
            Effect::Introduce { conn, frame } => {
                actor.greeted.remove(&conn);
                actor.give_verdict(conn, Verdict::Introduce(frame));
            }
            Effect::Close { conn, bye } => {
                actor.arrived.remove(&conn);
                let bye = actor.last_words(bye);
                actor.greeted.remove(&conn);
                if let Some(Verdict::Decline(bye)) = actor.give_verdict(conn, Verdict::Decline(bye))
                {
                    send_unbounded(&actor.ports.close, Close { conn, bye });
                }
            }
            Effect::Up { peer, conn, dir, ref card, .. } => {
                let Some((link, _)) = actor.greeted.get(&conn) else { return };
                let up = LinkRef::Up(link.clone());
                let how = if dir == Direction::Out { "outgoing" } else { "incoming" };
                let label = actor.core.access().name(&peer).or(card.card().map(|c| &*c.label));
                let label = label.unwrap_or_default();
                let text = format!("link to {} up: {how}", named(&peer, label));
                actor.mention_up(peer, conn, text, ctx);
                actor.ports.cores.tell_of_link(&up, wiring::peers(effect));
            }
            Effect::MeetAt { conn, peer, port, addr, dir } => {
                let dialled = (dir == Direction::Out).then_some(peer);
                actor.open(conn, Origin::Met { port, addr, dialled });
            }
            Effect::Tell { peer, frame } => {
                // If the frame is lost, there is no direct link for the time being.
                let mut links = actor.greeted.values().map(|(link, _)| link);
                if let Some(link) = links.find(|link| link.peer == peer)
                    && let Err(error) = link.try_send(&Frame::Address(frame))
                {
                    log::debug!(peer:%; "an address for {} not sent: {error}", peer.short());
                }
            }
            Effect::CarriedUp { peer, conn, ref card, .. } => {
                let Some((link, _)) = actor.greeted.get(&conn) else { return };
                let up = LinkRef::Up(link.clone());
                let label = actor.core.access().name(&peer).or(card.card().map(|c| &*c.label));
                let label = label.unwrap_or_default();
                log::info!(peer:%, conn; "link to {} up through a relay", named(&peer, label));
                actor.ports.cores.tell_of_link(&up, wiring::peers(effect));
            }
            Effect::CarriedDown { peer } => {
                let label = actor.core.label_of(&peer).to_owned();
                log::info!(peer:%; "relayed link to {} down", named(&peer, &label));
                actor.ports.cores.tell_of_link(&LinkRef::Down(peer), wiring::peers(effect));
            }
            Effect::Down { peer, why } => {
                let label = actor.core.label_of(&peer).to_owned();
                if actor.unmentioned.remove(&peer).is_none() {
                    log::info!(peer:%; "link to {} down: {why}", named(&peer, &label));
                }
                actor.ports.cores.tell_of_link(&LinkRef::Down(peer), wiring::peers(effect));
            }
            Effect::Double(true) => {
                log::warn!("{SAME_KEY}");
                actor.alarms.raise(Topic::Identity, Kind::DuplicateKey, SAME_KEY);
            }
            Effect::Double(false) => actor.alarms.clear(Topic::Identity),
            Effect::Remember { urgent } => {
                if urgent {
                    actor.tell_access();
                    actor.tell_labels(None);
                }
                let wait = if urgent { URGENT } else { actor.save_every };
                actor.plan_save(wait, ctx);
            }
            Effect::Connected { ticket, result } => {
                let Some(waiting) = actor.tickets.remove(&ticket) else { return };
                match (result, &actor.verdict) {
                    // The other end decides after this node, and may still decline.
                    (Ok(made), Some((conn, _))) => {
                        let conn = *conn;
                        actor.unconfirmed.insert(conn, (waiting, made));
                    }
                    // The caller may have stopped waiting.
                    (result, _) => drop(waiting.send(result)),
                }
            }
            Effect::LookUp { name } => {
                let found = look_up(name.clone()).into_actor(actor);
                ctx.spawn(found.map(|found, registry, ctx| {
                    registry.handle_event(Event::LookedUp { name, found }, ctx);
                }));
            }
            Effect::Notice(text) => {
                let now = actor.now();
                actor.notices.tell(now, &text);
            }
            Effect::AskRouter => {
                let previous = actor.core.book().forwarded_port;
                send_unbounded(&actor.ports.ask_router, AskRouter { previous });
            }
            effect => actor.ports.cores.tell(wiring::peers(effect)),
        }
    }
}

/// A node as the log names it: its label, escaped, and its short id.
fn named(id: &NodeId, label: &str) -> String {
    let label = kith_text::escape(label);
    if label.is_empty() { id.short() } else { format!("{label} ({})", id.short()) }
}

impl Handler<Arrived> for PeerRegistry {
    type Result = ();

    fn handle(&mut self, Arrived { socket, from }: Arrived, ctx: &mut Context<Self>) {
        let conn = self.core.name_conn();
        self.arrived.insert(conn, Origin::Accepted(socket));
        self.handle_event(Event::Arrived { conn, from }, ctx);
    }
}

impl Handler<CarriedArrived> for PeerRegistry {
    type Result = ();

    fn handle(&mut self, message: CarriedArrived, ctx: &mut Context<Self>) {
        let CarriedArrived { stream, carrier } = message;
        let conn = self.core.name_conn();
        self.arrived.insert(conn, Origin::Carried { stream, dialled: None });
        self.handle_event(Event::CarriedArrived { conn, carrier }, ctx);
    }
}

impl Handler<CheckAccess> for PeerRegistry {
    type Result = Result<(), DenialReason>;

    fn handle(&mut self, CheckAccess(peer): CheckAccess, _: &mut Context<Self>) -> Self::Result {
        self.core.access().check(&peer)
    }
}

impl Handler<Handshaken> for PeerRegistry {
    type Result = MessageResult<Handshaken>;

    fn handle(&mut self, message: Handshaken, ctx: &mut Context<Self>) -> Self::Result {
        let Handshaken { card, link, rtt_us, local } = message;
        let conn = link.conn;
        self.greeted.insert(conn, (link, card.clone()));
        self.verdict = Some((conn, None));
        self.handle_event(Event::Handshaken { conn, card, rtt_us, local }, ctx);
        match self.verdict.take() {
            Some((_, Some(stays @ (Verdict::Keep | Verdict::Wait(_))))) => MessageResult(stays),
            Some((_, declined)) => {
                // The core may have closed this connection during the handshake. Then the connection is declined.
                let full = || Verdict::Decline(self.last_words(CloseReason::Full));
                let declined = declined.unwrap_or_else(full);
                self.greeted.remove(&conn);
                if matches!(&declined, Verdict::Decline(bye) if bye.why == CloseReason::Duplicate) {
                    // The peer may have dialled because the link that stays is broken at its end.
                    self.check_links();
                }
                // The dial counts as successful, because another link to the same node stays.
                self.confirm(conn, None);
                MessageResult(declined)
            }
            None => MessageResult(Verdict::Decline(self.last_words(CloseReason::Leaving))),
        }
    }
}

impl Handler<Confirmed> for PeerRegistry {
    type Result = ();

    fn handle(&mut self, Confirmed { conn }: Confirmed, _: &mut Context<Self>) {
        self.confirm(conn, None);
    }
}

impl Handler<Closed> for PeerRegistry {
    type Result = ();

    fn handle(&mut self, Closed { conn, how }: Closed, ctx: &mut Context<Self>) {
        log::debug!(conn; "connection {conn} ended: {how:?}");
        self.greeted.remove(&conn);
        self.waiting.remove(&conn);
        self.confirm(conn, Some(&how));
        self.handle_event(Event::Closed { conn, how }, ctx);
    }
}

impl Handler<CardChanged> for PeerRegistry {
    type Result = ();

    fn handle(&mut self, CardChanged(card): CardChanged, _: &mut Context<Self>) {
        self.card = card;
    }
}

impl Handler<Goodbye> for PeerRegistry {
    type Result = ();

    fn handle(&mut self, Goodbye { forget }: Goodbye, ctx: &mut Context<Self>) {
        self.handle_event(Event::Leave { forget }, ctx);
        self.save(ctx);
    }
}
