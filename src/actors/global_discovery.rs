//! The GlobalDiscovery actor: the actor around [`kith_discovery`]. It has sockets only while a
//! device is sought.

use std::rc::Rc;
use std::sync::Arc;

use actix::{ActorFutureExt, AsyncContext, Context, SpawnHandle, WrapFuture};
use kith_core::wiring;
use kith_discovery::{Effect, Event, GlobalDiscovery as DiscoveryCore};
use kith_mesh::peers::DiscoveryState;
use kith_mesh::view::View;
use kith_net::dht_sockets::{DhtSockets, Packet};
use kith_net::names::look_up;
use kith_settings::Settings;
use kith_text::escape;
use tokio::sync::watch;

use super::core_actor::{CoreActor, Driver};
use super::cores::Cores;
use super::policy;

pub type GlobalDiscovery = CoreActor<DiscoveryDriver>;

/// The state that this actor keeps beside its core.
pub struct DiscoveryDriver {
    cores: Cores,
    graph: watch::Receiver<Arc<View>>,
    /// The sockets, and the wait for their next packet.
    open: Option<(Rc<DhtSockets>, SpawnHandle)>,
    /// The number of hosts that are being resolved.
    resolving: usize,
}

impl DiscoveryDriver {
    pub fn new(cores: Cores, graph: watch::Receiver<Arc<View>>) -> DiscoveryDriver {
        DiscoveryDriver { cores, graph, open: None, resolving: 0 }
    }
}

impl GlobalDiscovery {
    /// Hands the core the graph, now and after each change.
    fn follow_graph(&mut self, ctx: &mut Context<Self>) {
        let graph = self.graph.borrow_and_update().clone();
        self.handle_event(Event::Graph(graph), ctx);
        let mut graph = self.graph.clone();
        let changed = async move { graph.changed().await };
        ctx.spawn(changed.into_actor(self).map(|changed, actor, ctx| {
            // An error means that the daemon stops.
            if changed.is_ok() {
                actor.follow_graph(ctx);
            }
        }));
    }

    fn await_packet(&mut self, sockets: Rc<DhtSockets>, ctx: &mut Context<Self>) {
        let reading = sockets.clone();
        let received = async move { (reading.receive().await, reading) };
        let handle = ctx.spawn(received.into_actor(self).map(|(packet, sockets), actor, ctx| {
            let Packet { from, local_port, bytes } = packet;
            actor.await_packet(sockets, ctx);
            actor.handle_event(Event::Packet { from, local_port, packet: bytes }, ctx);
        }));
        self.open = Some((sockets, handle));
    }

    fn resolve_hosts(&mut self, ctx: &mut Context<Self>) {
        let hosts = self.core.policy().hosts.clone();
        // Lookups that hang must not take the threads that the names of devices need.
        if self.resolving > hosts.len() {
            return;
        }
        for host in hosts {
            self.resolving += 1;
            ctx.spawn(look_up(host.clone()).into_actor(self).map(move |found, actor, ctx| {
                actor.resolving -= 1;
                match found {
                    Ok(addrs) if actor.core.policy().hosts.contains(&host) => {
                        actor.handle_event(Event::Resolved(addrs), ctx);
                    }
                    Ok(_) => {}
                    Err(why) => log::debug!("DHT: cannot resolve {}: {why}", escape(&host)),
                }
            }));
        }
    }
}

impl Driver for DiscoveryDriver {
    type Core = DiscoveryCore;
    const MAILBOX: usize = 16;

    fn started(actor: &mut GlobalDiscovery, ctx: &mut Context<GlobalDiscovery>) {
        actor.follow_graph(ctx);
    }

    fn configure(
        actor: &mut GlobalDiscovery,
        settings: &Settings,
        ctx: &mut Context<GlobalDiscovery>,
    ) {
        actor.handle_event(Event::Configure(policy::discovery(settings)), ctx);
    }

    fn perform(actor: &mut GlobalDiscovery, effect: Effect, ctx: &mut Context<GlobalDiscovery>) {
        match effect {
            Effect::Send { to, packet } => {
                if actor.open.is_none() {
                    actor.await_packet(Rc::new(DhtSockets::open()), ctx);
                }
                actor.open.iter().for_each(|(sockets, _)| sockets.send(to, &packet));
            }
            Effect::CloseSockets => {
                if let Some((_, receiving)) = actor.open.take() {
                    ctx.cancel_future(receiving);
                }
            }
            Effect::ResolveHosts => actor.resolve_hosts(ctx),
            Effect::State(_) | Effect::Located(_) => {
                if effect == Effect::State(DiscoveryState::Blocked) {
                    log::info!("global discovery: no node of the DHT answers; it keeps trying");
                }
                actor.cores.tell(wiring::discovery(effect));
            }
        }
    }
}
