//! The Forwarder: the actor around [`kith_streams::forwarder`]. It connects streams with TCP ports
//! of this machine, or with streams to other nodes. Streams with carried links go to the
//! PeerRegistry.

mod connections;
mod listeners;
mod relay;
mod report;
mod requests;
mod saved;
mod web_ui;

use std::collections::BTreeMap;
use std::sync::Arc;

use actix::{ArbiterHandle, AsyncContext, Context, Handler, Recipient, WrapFuture};
use kith_core::wiring;
use kith_health::Kind;
use kith_mesh::NodeId;
use kith_mesh::view::View;
use kith_net::counters::LinkCounters;
use kith_net::session::Clock;
use kith_settings::Settings;
use kith_store::state_dir::StateDir;
use kith_streams::forward_spec::ForwardSpec;
use kith_streams::forwarder::{
    Effect, Event, Forwarder as ForwarderCore, Policy, StreamHandle, WEB_UI_PORT,
};
use kith_streams::grants::{Grants, NameResolver};
use kith_streams::offer::PortOffer;
use tokio::sync::watch;

use self::connections::Connections;
use self::listeners::{Accepting, Listeners};
use self::relay::CarryRate;
use self::saved::Saved;
use self::web_ui::WebUi;
use super::core_actor::{CoreActor, Driver};
use super::cores::Cores;
use super::messages::{CarriedArrived, LabelsPinned, StreamOpened};
use super::policy;
use super::send::try_send;
use crate::alarms::{Alarms, Topic};

/// What the Forwarder uses, and the actors that it informs.
pub struct Ports {
    pub cores: Cores,
    /// PeerRegistry: receives connections that arrive inside streams.
    pub arrived: Recipient<CarriedArrived>,
    /// The thread that copies bytes.
    pub net: ArbiterHandle,
    /// The graph, to find nodes by their label.
    pub view: watch::Receiver<Arc<View>>,
    /// Counts the bytes that this node carries for others.
    pub counters: Arc<LinkCounters>,
    /// Holds the saved offers and forwards; none if state is in memory only.
    pub state: Option<Arc<StateDir>>,
    /// Shows problems with the names in offers.
    pub alarms: Alarms,
    /// The pinned labels.
    pub labels: BTreeMap<String, NodeId>,
}

pub type Forwarder = CoreActor<ForwarderDriver>;

/// The state that this actor keeps beside its core.
pub struct ForwarderDriver {
    ports: Ports,
    last_handle: StreamHandle,
    /// Streams opened by peers, kept until the core has decided about them.
    opened: BTreeMap<StreamHandle, StreamOpened>,
    connections: Connections,
    listeners: Listeners,
    /// The core's policy according to the settings, without the saved offers.
    policy: Policy,
    /// The forwards that the settings name.
    configured: Vec<ForwardSpec>,
    saved: Saved,
    web_ui: WebUi,
    /// Whether the first access check has arrived. Names are not bound before that, because a member list may apply.
    has_access: bool,
    carry_rate: Arc<CarryRate>,
}

impl ForwarderDriver {
    pub fn new(ports: Ports, clock: Clock, settings: &Settings) -> ForwarderDriver {
        ForwarderDriver {
            // Handles are the ids of tunnels, and peers may still hold the tunnels of an earlier run.
            last_handle: kith_store::random_number() / 2,
            opened: BTreeMap::new(),
            connections: Connections::default(),
            listeners: Listeners::default(),
            policy: policy::forwarder(settings),
            configured: settings.forward.open.clone(),
            saved: Saved::load(ports.state.clone()),
            web_ui: WebUi::load(ports.state.clone()),
            has_access: false,
            carry_rate: Arc::new(CarryRate::new(clock, settings.carry.bytes_per_second)),
            ports,
        }
    }

    fn name_handle(&mut self) -> StreamHandle {
        self.last_handle += 1;
        self.last_handle
    }

    /// Runs a task on the thread that copies bytes.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if !self.ports.net.spawn(task) {
            log::error!("the thread for forwarded connections has ended");
        }
    }

    /// The offers of the settings and the saved ones.
    fn offers(&self) -> Vec<PortOffer> {
        self.policy.offers.iter().chain(&self.saved.content.offer).cloned().collect()
    }
}

impl Forwarder {
    fn directory(&self) -> NameResolver<'_> {
        NameResolver { access: self.core.access(), labels: &self.ports.labels }
    }

    fn name(&self, peer: &NodeId) -> String {
        let access = self.core.access();
        let peer = access.successor(*peer);
        access.name(&peer).map_or_else(|| self.ports.view.borrow().name(&peer), str::to_owned)
    }

    /// Finds the node that a forward leads to. The member list and the pins count before what nodes call themselves.
    fn find(&self, name: &str) -> Result<NodeId, String> {
        let access = self.core.access();
        match name.parse().ok().or_else(|| self.directory().find(name)) {
            Some(id) => Ok(access.successor(id)),
            None if access.roster.is_some() => Err(format!("no single member is called {name:?}")),
            None => self.ports.view.borrow().find(name),
        }
    }

    /// Binds the names in all offers to keys, and gives the offers to the core.
    fn apply_offers(&mut self, ctx: &mut Context<Self>) {
        if !self.has_access {
            return;
        }
        let mut keys = self.saved.content.keys.clone();
        let named = self.offers();
        let offers = keys.bind(&named, self.directory());
        match keys.problems(&named, self.directory()).join("; ") {
            none if none.is_empty() => self.ports.alarms.clear(Topic::Offers),
            problems => self.ports.alarms.raise(Topic::Offers, Kind::PortOffer, problems),
        }
        self.save_keys(keys, ctx);
        self.connections.forget_offers(|port| offers.iter().all(|offer| offer.port() != port));
        let policy = Policy { offers, ..self.policy.clone() };
        self.handle_event(Event::Configure(policy), ctx);
    }

    fn save_keys(&mut self, keys: Grants, ctx: &mut Context<Self>) {
        if keys == self.saved.content.keys {
            return;
        }
        self.saved.content.keys = keys;
        let written = self.saved.write();
        let report = async {
            if let Err(refused) = written.await {
                log::warn!("binding offers to keys: {}", refused.why);
            }
        };
        ctx.spawn(report.into_actor(self));
    }
}

impl Handler<LabelsPinned> for Forwarder {
    type Result = ();

    fn handle(&mut self, message: LabelsPinned, ctx: &mut Context<Self>) {
        self.ports.labels = message.labels;
        if let Some(id) = message.unpinned {
            let mut keys = self.saved.content.keys.clone();
            keys.release(&id);
            self.save_keys(keys, ctx);
        }
        self.apply_offers(ctx);
    }
}

impl Driver for ForwarderDriver {
    type Core = ForwarderCore;
    /// While the mailbox is full, links are not read.
    const MAILBOX: usize = 256;

    fn started(actor: &mut Forwarder, ctx: &mut Context<Forwarder>) {
        actor.converge(ctx);
        ctx.spawn(Accepting);
    }

    fn receive(actor: &mut Forwarder, event: Event, ctx: &mut Context<Forwarder>) {
        let renames = matches!(event, Event::Access(_));
        actor.handle_event(event, ctx);
        if renames {
            actor.has_access = true;
            actor.apply_offers(ctx);
            actor.review_grants(ctx);
        }
    }

    fn configure(actor: &mut Forwarder, settings: &Settings, ctx: &mut Context<Forwarder>) {
        actor.carry_rate.set(settings.carry.bytes_per_second);
        actor.policy = policy::forwarder(settings);
        actor.configured.clone_from(&settings.forward.open);
        actor.apply_offers(ctx);
        actor.converge(ctx);
    }

    fn perform(actor: &mut Forwarder, effect: Effect, ctx: &mut Context<Forwarder>) {
        match effect {
            Effect::HandToAcceptor(handle) => {
                if let Some(StreamOpened { peer: carrier, stream, .. }) =
                    actor.opened.remove(&handle)
                {
                    try_send(&actor.ports.arrived, CarriedArrived { stream, carrier });
                }
            }
            Effect::Connect { handle, port: WEB_UI_PORT, .. } => actor.connect_web_ui(handle, ctx),
            Effect::Connect { handle, port, service } => actor.connect(handle, port, service, ctx),
            Effect::Resume { handle, connection } => actor.resume(handle, connection),
            Effect::PassOn { handle, next, to } => actor.pass_on(handle, next, to, ctx),
            Effect::Open { handle, peer, request } => actor.open(handle, peer, request, ctx),
            Effect::Discard(handle) => drop(actor.opened.remove(&handle)),
            Effect::Refuse { handle, why } => actor.refuse(handle, &why),
            Effect::GiveUp { handle, why } => actor.connections.give_up(handle, why),
            Effect::NoLink { handle, peer, relay } => {
                let why = actor.explain_no_link(&peer, relay);
                actor.connections.give_up(handle, why);
            }
            Effect::NeedLink(_) | Effect::Recover | Effect::LinkUse { .. } => {
                actor.ports.cores.tell(wiring::forwarder(effect));
            }
        }
    }
}

impl Handler<StreamOpened> for Forwarder {
    type Result = ();

    fn handle(&mut self, message: StreamOpened, ctx: &mut Context<Self>) {
        let handle = self.name_handle();
        let event = Event::Opened { handle, peer: message.peer, to: message.to.clone() };
        self.opened.insert(handle, message);
        self.handle_event(event, ctx);
    }
}
