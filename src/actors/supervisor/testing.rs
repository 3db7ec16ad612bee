//! Messages that make actors fail or stall, for the tests of whole daemons.

use std::sync::mpsc;

use actix::{MessageResult, Recipient};

use super::*;
use crate::courier::Courier;
use crate::disk::Disk;
use crate::exchange::Exchange;
use crate::folders::Folders;
use crate::forwarder::Forwarder;
use crate::heartbeat::Heartbeat;
use crate::messages::Decide;
use crate::peer_registry::PeerRegistry;
use crate::send::try_send;
use crate::topology::Topology;
use crate::worker::Workers;

/// To any actor: panic.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Fail;

macro_rules! can_fail {
    ($($actor:ty),*) => {$(
        impl Handler<Fail> for $actor {
            type Result = ();

            fn handle(&mut self, _: Fail, _: &mut Context<Self>) {
                panic!("told to fail");
            }
        }
    )*};
}
can_fail!(
    PeerRegistry,
    Heartbeat,
    Topology,
    Disk,
    Exchange,
    Courier,
    Forwarder,
    Folders,
    Listener,
    Connection,
    Supervisor
);
can_fail!(Discovery, crate::members::Members, crate::global_discovery::GlobalDiscovery);

/// Makes a worker thread panic.
fn fail<S: Clone + Send + Sync + Unpin + 'static>(workers: &Workers<S>) {
    actix::spawn(workers.call(|_| -> () { panic!("told to fail") }));
}

/// To the Supervisor: make this child panic.
#[derive(Message)]
#[rtype(result = "()")]
pub struct FailChild(pub Child);

impl Handler<FailChild> for Supervisor {
    type Result = ();

    fn handle(&mut self, FailChild(child): FailChild, _: &mut Context<Self>) {
        let actors = self.actors.as_ref().expect("between two generations there is nobody to fail");
        match child {
            Child::Registry => try_send(&to(&actors.mesh.registry), Fail),
            Child::Heartbeat => try_send(&to(&actors.mesh.heartbeat), Fail),
            Child::Topology => try_send(&to(&actors.mesh.topology), Fail),
            Child::Members => try_send(&to(&actors.mesh.members), Fail),
            Child::GlobalDiscovery => try_send(&to(&actors.mesh.discovery), Fail),
            Child::Disk => try_send(&to(&actors.disk), Fail),
            Child::Exchange => try_send(&to(&actors.exchange), Fail),
            Child::Shelf => fail(&actors.files),
            Child::Courier => try_send(&to(&actors.courier), Fail),
            Child::Forwarder => try_send(&to(&actors.forwarder), Fail),
            Child::Folders => try_send(&to(&actors.folders), Fail),
            Child::Letterbox => fail(&actors.letters),
            Child::Sealers => fail(&actors.crypto),
            Child::Listener => try_send(&to(self.listener.as_ref().expect("it listens")), Fail),
            Child::Connection(conn) => try_send(&to(&self.connections[&conn].0), Fail),
            Child::Discovery => try_send(&to(&self.discovery.as_ref().expect("it looks").0), Fail),
            Child::Control => unreachable!("it is in a room above"),
            Child::PortMapper => unreachable!("a node on the loopback asks no router"),
        }
    }
}

/// To the Supervisor or the Disk: keep this child busy, like a slow disk, until the sender is dropped.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Stall(pub Child, pub mpsc::Sender<()>, pub mpsc::Receiver<()>);

impl Stall {
    fn hold(self) {
        self.1.send(()).expect("the test waits for it");
        self.2.recv().expect_err("nothing is sent");
    }
}

impl Handler<Stall> for Disk {
    type Result = ();

    fn handle(&mut self, stall: Stall, _: &mut Context<Self>) {
        stall.hold();
    }
}

impl Handler<Stall> for Supervisor {
    type Result = ();

    fn handle(&mut self, stall: Stall, _: &mut Context<Self>) {
        let actors = self.actors.as_ref().expect("nothing failed");
        match stall.0 {
            Child::Disk => try_send(&to(&actors.disk), stall),
            Child::Letterbox => drop(actix::spawn(actors.letters.call(|_| stall.hold()))),
            Child::Shelf => drop(actix::spawn(actors.files.call(|_| stall.hold()))),
            other => unreachable!("{other:?} uses no database"),
        }
    }
}

/// To the Supervisor: report the generation and the connections.
#[derive(Message)]
#[rtype(result = "(u64, Vec<ConnId>)")]
pub struct Look;

impl Handler<Look> for Supervisor {
    type Result = MessageResult<Look>;

    fn handle(&mut self, _: Look, _: &mut Context<Self>) -> Self::Result {
        let built = self.actors.is_some();
        let generation = if built { self.generation } else { u64::MAX };
        MessageResult((generation, self.connections.keys().copied().collect()))
    }
}

/// To the Supervisor: return the address of Discovery, if it runs.
#[derive(Message)]
#[rtype(result = "Option<Addr<Discovery>>")]
pub struct Looks;

impl Handler<Looks> for Supervisor {
    type Result = Option<Addr<Discovery>>;

    fn handle(&mut self, _: Looks, _: &mut Context<Self>) -> Self::Result {
        self.discovery.as_ref().map(|(actor, _)| actor.clone()).filter(Addr::connected)
    }
}

/// To the Supervisor: return the address of the registry.
#[derive(Message)]
#[rtype(result = "Recipient<Decide>")]
pub struct RegistryWanted;

impl Handler<RegistryWanted> for Supervisor {
    type Result = MessageResult<RegistryWanted>;

    fn handle(&mut self, _: RegistryWanted, _: &mut Context<Self>) -> Self::Result {
        MessageResult(
            self.actors.as_ref().expect("nothing failed").mesh.registry.clone().recipient(),
        )
    }
}
