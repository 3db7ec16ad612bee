//! The Topology: the actor around [`kith_mesh::topology`]. It publishes the graph, and prints pings
//! and shouts.

mod publishing;
mod queries;
mod reporting;
mod saving;
mod shouting;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use actix::{AsyncContext, Context, Handler, Recipient, ResponseFuture};
use kith_core::wire::Frame;
use kith_core::wiring::{self, Signal};
use kith_mail::event::Event as CourierEvent;
use kith_mesh::Ver;
use kith_mesh::query::QueryProgress;
use kith_mesh::route::{PATH_MAX, TraceError};
use kith_mesh::tags::Tags;
use kith_mesh::topology::{Effect, Event, Topology as TopologyCore};
use kith_mesh::view::{NodeState, View};
use kith_net::session::LinkContext;
use kith_pieces::event::Event as ExchangeEvent;
use kith_settings::Settings;
use tokio::sync::{mpsc, oneshot, watch};

use self::publishing::Publishing;
use self::saving::Saving;
use self::shouting::PendingShouts;
use super::core_actor::{CoreActor, Driver};
use super::cores::Cores;
use super::messages::{CardChanged, Goodbye, Refused, SaveDirectory, Trace, TraceReport};
use super::notices::Notices;
use super::policy;
use super::send::try_send;
use super::stdout_printer::StdoutPrinter;
use crate::hooks::Dispatcher;
use crate::hooks::broadcasts::HeldBroadcasts;
use crate::hooks::devices::DeviceSnapshot;

/// Where the Topology sends what it learns.
pub struct Ports {
    pub cores: Cores,
    /// PeerRegistry: receives our newest card.
    pub card: Recipient<CardChanged>,
    pub save: Recipient<SaveDirectory>,
    /// Publishes the graph.
    pub view: watch::Sender<Arc<View>>,
    /// Standard output.
    pub stdout: StdoutPrinter,
    /// Receives the events that hooks run on, and answers queries.
    pub hooks: Dispatcher,
    /// Holds the root digest that heartbeats carry.
    pub shared: Arc<LinkContext>,
}

pub type Topology = CoreActor<TopologyDriver>;

/// The state that this actor keeps beside its core.
pub struct TopologyDriver {
    ports: Ports,
    /// Callers that wait for the outcome of a probe. The core reports an outcome for each probe.
    traces: BTreeMap<u64, oneshot::Sender<Result<TraceReport, TraceError>>>,
    last_trace: u64,
    /// The clients of this node's queries, by ticket.
    queries: BTreeMap<u64, mpsc::UnboundedSender<QueryProgress>>,
    last_query: u64,
    /// What the hooks know about the devices.
    devices: DeviceSnapshot,
    broadcasts: HeldBroadcasts,
    shouts: PendingShouts,
    /// The version of our card that the PeerRegistry has.
    card_sent: Ver,
    publishing: Publishing,
    saving: Saving,
    notices: Notices,
}

impl TopologyDriver {
    /// Makes the state, and publishes the first graph. The core has signed this node's own records already.
    pub fn new(core: &TopologyCore, ports: Ports) -> TopologyDriver {
        let view = Arc::new(core.view());
        ports.hooks.set_access(core.access(), view.me);
        ports.view.send_replace(view.clone());
        ports.shared.root.store(core.root(), Ordering::Relaxed);
        TopologyDriver {
            ports,
            traces: BTreeMap::new(),
            last_trace: 0,
            queries: BTreeMap::new(),
            last_query: 0,
            devices: DeviceSnapshot { view, access: core.access().clone() },
            broadcasts: HeldBroadcasts::default(),
            shouts: PendingShouts::default(),
            card_sent: core.card().ver(),
            publishing: Publishing::begun(Instant::now()),
            saving: Saving::Idle,
            notices: Notices::default(),
        }
    }
}

impl Topology {
    /// Publishes the graph soon, together with the changes that come until then. `gone` tells whether a node has gone.
    fn show_soon(&mut self, gone: bool, ctx: &mut Context<Self>) {
        let listed = self.core.graph().listed();
        if let Some(wait) = self.publishing.changed(Instant::now(), listed, gone) {
            ctx.run_later(wait, |topology, _| topology.show());
        }
    }

    /// Publishes the graph if that is due and the graph has changed visibly.
    fn show(&mut self) {
        if !self.publishing.is_due(Instant::now()) {
            return;
        }
        let view = Arc::new(self.core.view());
        if *self.ports.view.borrow() != view {
            self.publish(view);
        }
        self.report_devices();
    }

    fn publish(&self, view: Arc<View>) {
        self.ports.cores.tell([
            Signal::Exchange(ExchangeEvent::Graph(view.clone())),
            Signal::Courier(CourierEvent::Graph(view.clone())),
        ]);
        self.ports.view.send_replace(view);
    }

    /// Sends our card to the PeerRegistry if it has changed, because each new connection sends the newest card first.
    fn send_card(&mut self) {
        let card = self.core.card();
        if card.ver() != self.card_sent {
            self.card_sent = card.ver();
            if card.card().is_some_and(|card| Tags::of(card) != *self.core.tags()) {
                log::warn!(
                    "some tags are not published; shorten them or the advertised host names"
                );
            }
            try_send(&self.ports.card, CardChanged(card));
        }
    }
}

fn has_gone(state: NodeState) -> bool {
    matches!(state, NodeState::Failed | NodeState::Unreachable | NodeState::Left)
}

impl Driver for TopologyDriver {
    type Core = TopologyCore;
    /// While the mailbox is full, links are not read.
    const MAILBOX: usize = 256;
    const WAKES_WHILE_IDLE: bool = true;

    fn started(actor: &mut Topology, ctx: &mut Context<Topology>) {
        // The services need the cards from the directory even if no link ever comes up.
        let view = actor.ports.view.borrow().clone();
        actor.publish(view);
        actor.load_handlers(ctx);
    }

    fn receive(actor: &mut Topology, event: Event, ctx: &mut Context<Topology>) {
        let renames = matches!(event, Event::Access(_));
        actor.handle_event(event, ctx);
        if renames {
            actor.ports.hooks.set_access(actor.core.access(), actor.core.graph().me());
            actor.show_soon(true, ctx);
            actor.release_broadcasts();
        }
        actor.send_card();
        let tally = &actor.ports.shared.counters;
        tally.records_dropped.set(actor.core.dropped_records);
        *tally.tree.lock() = actor.core.tree_counts();
    }

    fn perform(actor: &mut Topology, effect: Effect, ctx: &mut Context<Topology>) {
        match effect {
            // `links` includes relayed links, which other gossip would break.
            Effect::Send { peer, gossip } | Effect::SendWithHeartbeat { peer, gossip }
                if gossip.needs_direct_link() && !actor.core.is_neighbor(&peer) => {}
            Effect::Send { peer, gossip } => {
                // If the lane is full, the next digest makes up for the lost message.
                if let Some(link) = actor.links.get(&peer)
                    && let Err(error) = link.try_send(&Frame::Gossip(gossip))
                {
                    log::debug!(peer:%; "gossip to {} not sent: {error}", peer.short());
                }
            }
            Effect::SendWithHeartbeat { peer, gossip } => {
                if let Some(link) = actor.links.get(&peer)
                    && let Err(error) = link.lanes.send_with_next(&Frame::Gossip(gossip))
                {
                    log::debug!(peer:%; "a ping to {} not sent: {error}", peer.short());
                }
            }
            Effect::Root(root) => actor.ports.shared.root.store(root, Ordering::Relaxed),
            Effect::SaveDirectory { entries } => actor.save_soon(entries, ctx),
            Effect::BroadcastReceived(broadcast) => actor.report_broadcast(broadcast),
            Effect::Shouted { ticket, outcome } => {
                if let Some(event) = actor.shouts.sent(ticket, outcome) {
                    actor.ports.hooks.emit(event);
                }
            }
            Effect::ShoutAnswered { ticket, confirmed, links } => {
                actor.shouts.answer(ticket, links, confirmed)
            }
            Effect::ShoutsMissed { from, count } => actor.report_missed(from, count),
            Effect::Query(effect) => actor.perform_query(effect, ctx),
            Effect::Traced { ticket, outcome } => {
                if let Some(waiting) = actor.traces.remove(&ticket) {
                    // The caller may have stopped waiting.
                    let _ = waiting.send(outcome);
                }
            }
            Effect::Notice(text) => {
                let now = actor.now();
                actor.notices.tell(now, &text);
            }
            effect => {
                let changed = match &effect {
                    Effect::Changed(nodes) => Some(nodes.iter().any(|node| has_gone(node.state))),
                    Effect::Absent(_) => Some(false),
                    _ => None,
                };
                actor.ports.cores.tell(wiring::topology(effect));
                if let Some(gone) = changed {
                    actor.show_soon(gone, ctx);
                    actor.send_card();
                }
            }
        }
    }

    fn configure(actor: &mut Topology, settings: &Settings, ctx: &mut Context<Topology>) {
        actor.handle_event(Event::Configure(policy::topology(settings)), ctx);
        // A card with the old tags must not be compared with the new ones.
        actor.send_card();
        actor.handle_event(Event::UserTags(settings.tags.clone()), ctx);
        actor.load_handlers(ctx);
    }
}

impl Handler<Trace> for Topology {
    type Result = ResponseFuture<Result<TraceReport, Refused>>;

    fn handle(&mut self, Trace { peer }: Trace, ctx: &mut Context<Self>) -> Self::Result {
        let (tx, rx) = oneshot::channel();
        self.last_trace += 1;
        let ticket = self.last_trace;
        self.traces.insert(ticket, tx);
        self.handle_event(Event::Trace { ticket, to: peer }, ctx);
        Box::pin(async {
            // The sender is dropped without an answer only when the actor ends.
            let outcome = rx.await.unwrap_or(Err(TraceError::Silent));
            outcome.map_err(|lost| Refused { why: why(lost) })
        })
    }
}

/// Explains to people why a probe was not answered.
fn why(lost: TraceError) -> String {
    match lost {
        TraceError::NoPath => "there is no known route".into(),
        TraceError::TooFar => {
            format!("the best route has more than {} hops", PATH_MAX - 1)
        }
        TraceError::Silent => "timed out; a connection on the route may have just gone down".into(),
        TraceError::Stuck(at) => {
            format!("it reached {}, which has no onward route", at.short())
        }
        TraceError::TooMany => "this node has reached its rate limit; try again in a moment".into(),
    }
}

impl Handler<Goodbye> for Topology {
    type Result = ();

    fn handle(&mut self, Goodbye { forget }: Goodbye, ctx: &mut Context<Self>) {
        self.handle_event(Event::Leave, ctx);
        self.save_at_end(forget);
    }
}
