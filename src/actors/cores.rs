//! The addresses of the actors around the cores.

use actix::Recipient;
use kith_core::wiring::Signal;
use kith_discovery::GlobalDiscovery;
use kith_folders::Folders;
use kith_mail::courier::Courier;
use kith_members::Members;
use kith_mesh::Core;
use kith_mesh::failure_detector::FailureDetector;
use kith_mesh::peers::Peers;
use kith_mesh::topology::Topology;
use kith_pieces::exchange::Exchange;
use kith_streams::forwarder::Forwarder;

use super::messages::{LinkRef, Tell};
use super::send::{send_unbounded, try_send};

#[derive(Clone)]
pub struct Cores {
    pub peers: Recipient<Tell<Peers>>,
    /// Heartbeat.
    pub failure_detector: Recipient<Tell<FailureDetector>>,
    pub topology: Recipient<Tell<Topology>>,
    pub exchange: Recipient<Tell<Exchange>>,
    pub courier: Recipient<Tell<Courier>>,
    pub forwarder: Recipient<Tell<Forwarder>>,
    pub folders: Recipient<Tell<Folders>>,
    pub members: Recipient<Tell<Members>>,
    pub discovery: Recipient<Tell<GlobalDiscovery>>,
}

impl Cores {
    /// Sends each core its event. Events that may be lost are dropped if the mailbox is full.
    pub fn tell(&self, signals: impl IntoIterator<Item = Signal>) {
        signals.into_iter().for_each(|signal| self.send(signal, None));
    }

    /// Like [`Cores::tell`], for events about a link that has come up or ended.
    pub fn tell_of_link(&self, link: &LinkRef, signals: impl IntoIterator<Item = Signal>) {
        signals.into_iter().for_each(|signal| self.send(signal, Some(link.clone())));
    }

    fn send(&self, signal: Signal, link: Option<LinkRef>) {
        let must_arrive = signal.must_arrive();
        match signal {
            Signal::Peers(event) => send(&self.peers, event, link, must_arrive),
            Signal::FailureDetector(event) => {
                send(&self.failure_detector, event, link, must_arrive);
            }
            Signal::Topology(event) => send(&self.topology, event, link, must_arrive),
            Signal::Exchange(event) => send(&self.exchange, event, link, must_arrive),
            Signal::Courier(event) => send(&self.courier, event, link, must_arrive),
            Signal::Forwarder(event) => send(&self.forwarder, event, link, must_arrive),
            Signal::Members(event) => send(&self.members, event, link, must_arrive),
            Signal::Discovery(event) => send(&self.discovery, event, link, must_arrive),
            Signal::Folders(event) => send(&self.folders, event, link, must_arrive),
        }
    }
}

fn send<C: Core<Event: Send> + 'static>(
    to: &Recipient<Tell<C>>,
    event: C::Event,
    link: Option<LinkRef>,
    must_arrive: bool,
) {
    let tell = Tell { event, link };
    if must_arrive { send_unbounded(to, tell) } else { try_send(to, tell) }
}
