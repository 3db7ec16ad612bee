//! Two devices and a DHT in virtual time. The registry is a model: the devices connect when one is
//! told the other's open port, or when both dial each other's port for hole punching.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use kith_mesh::access::{Access, Roster};
use kith_mesh::peers::{DiscoveryState, Location};
use kith_mesh::record::Card;
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::view::{NodeState, NodeView, View};
use kith_mesh::{Core, NodeId, Time};

use super::swarm::{Conduct, LAN, Swarm, public};
use crate::record::DAY_MS;
use crate::{Effect, Event, GlobalDiscovery, LocalNode, Policy};

/// Eight in the morning.
pub const START_MS: u64 = 20_000 * DAY_MS + DAY_MS / 3;
const PORT: u16 = 8100;
const DHT_PORT: u16 = 40_000;
/// What Ethernet, IPv4 and UDP add to a packet.
const HEADER_BYTES: usize = 42;

/// The seeds of a test. `KITH_SIM_SEED` replays one.
pub fn seeds(count: u64) -> std::ops::Range<u64> {
    match std::env::var("KITH_SIM_SEED").map(|seed| seed.parse().unwrap()) {
        Ok(seed) => seed..seed + 1,
        Err(_) => 0..count,
    }
}

pub fn key(device: usize) -> [u8; 32] {
    [device as u8 + 1; 32]
}

pub fn id(device: usize) -> NodeId {
    NodeId::of_key(&key(device))
}

/// The core of a device, before it knows any other.
pub fn core(device: usize, start_ms: u64, policy: Policy, seed: u64) -> GlobalDiscovery {
    let agree = Box::new(move |other: &[u8; 32]| Some(other.map(|byte| byte ^ key(device)[0])));
    let home = LocalNode { me: id(device), listen: ([0; 4], PORT).into(), start_ms, agree };
    GlobalDiscovery::new(home, policy, seed)
}

/// A graph in which all others have this state.
pub fn graph(me: usize, devices: usize, state: NodeState) -> Arc<View> {
    let mut nodes = Vec::from_iter((0..devices).map(|device| NodeView {
        id: id(device),
        state: if device == me { NodeState::Alive } else { state },
        since_ms: device as u64,
        card: Arc::new(Card { key: key(device), ..Card::default() }),
    }));
    nodes.sort_by_key(|node| node.id);
    Arc::new(View { me: id(me), nodes, ..View::nothing() })
}

pub fn roster(devices: usize) -> Roster {
    let members = (0..devices).map(|device| (id(device), device.to_string())).collect();
    Roster { members, global_discovery: true, ..Roster::default() }
}

pub fn access(roster: Roster) -> Event {
    Event::Access(Arc::new(Access { roster: Some(Arc::new(roster)), ..Access::default() }))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Router {
    /// It forwards kith's port.
    Open,
    KeepsPorts,
    ChangesPorts,
}

pub struct Device {
    core: Option<GlobalDiscovery>,
    pub policy: Policy,
    pub router: Router,
    /// The number of its public addresses, and whether it has one of IPv4 and of IPv6.
    pub place: u16,
    pub versions: [bool; 2],
    /// Its clock at [`Time`] 0.
    pub start_ms: u64,
    pub is_blocked: bool,
    pub state: DiscoveryState,
    /// The last report, and its time.
    pub located: Option<(Location, Time)>,
    pub bytes: usize,
    pub wakes: usize,
}

impl Device {
    fn ips(&self) -> impl Iterator<Item = IpAddr> {
        [false, true]
            .into_iter()
            .filter(|v6| self.versions[usize::from(*v6)])
            .map(|v6| public(v6, self.place))
    }
}

pub struct World {
    pub now: Time,
    pub rng: SeededRng,
    pub devices: [Device; 2],
    pub swarms: [Swarm; 2],
    pub round_trip: Duration,
    pub loss_percent: u64,
    pub is_connected: bool,
    /// The answers on their way, each with its device and the place to which it was sent.
    packets: BTreeMap<(Time, u64), (usize, u16, Event)>,
    /// The addresses that each device has had.
    former: [BTreeSet<IpAddr>; 2],
}

impl World {
    /// The DHT has 200 nodes of each IP version, with these faults in percent.
    pub fn new(seed: u64, faults: &[(Conduct, u64)]) -> World {
        let device = |place| Device {
            core: None,
            policy: Policy::default(),
            router: Router::KeepsPorts,
            place,
            versions: [true, false],
            start_ms: START_MS,
            is_blocked: false,
            state: DiscoveryState::Off,
            located: None,
            bytes: 0,
            wakes: 0,
        };
        World {
            now: Time(0),
            rng: SeededRng::new(seed),
            devices: [1, 2].map(device),
            swarms: [false, true].map(|v6| Swarm::new(v6, 200, faults, seed + u64::from(v6))),
            round_trip: Duration::from_millis(100),
            loss_percent: 0,
            is_connected: false,
            packets: BTreeMap::new(),
            former: Default::default(),
        }
    }

    pub fn start(&mut self, device: usize) {
        let Device { start_ms, policy, .. } = &self.devices[device];
        self.devices[device].core =
            Some(core(device, *start_ms, policy.clone(), self.rng.below(1 << 40)));
        self.tell(device, access(roster(2)));
        self.tell(device, Event::Graph(graph(device, 2, NodeState::Failed)));
    }

    pub fn stop(&mut self, device: usize) {
        self.devices[device].core = None;
        self.disconnect();
    }

    /// The provider gives the router another address. The device is not told.
    pub fn readdress(&mut self, device: usize) {
        self.devices[device].place += 2;
        self.disconnect();
    }

    fn disconnect(&mut self) {
        if std::mem::take(&mut self.is_connected) {
            (0..2).for_each(|device| {
                self.tell(device, Event::Graph(graph(device, 2, NodeState::Failed)))
            });
        }
    }

    pub fn tell(&mut self, device: usize, event: Event) {
        let (now, mut out) = (self.now, Vec::new());
        self.devices[device]
            .core
            .iter_mut()
            .for_each(|core| core.handle(now, event.clone(), &mut out));
        self.perform(device, out);
    }

    fn perform(&mut self, device: usize, effects: Vec<Effect>) {
        self.devices[device].wakes += 1;
        self.former[device].extend(self.devices[device].ips());
        for effect in effects {
            match effect {
                Effect::Send { to, packet } => self.send(device, to, &packet),
                Effect::ResolveHosts if self.devices[device].is_blocked => {}
                Effect::ResolveHosts => {
                    let hosts = self.swarms.iter().map(|swarm| swarm.nodes[0].addr);
                    self.deliver(device, Event::Resolved(hosts.collect()));
                }
                Effect::Located(location) => {
                    let is_true = |addr: &SocketAddr| {
                        self.former[1 - device].contains(&addr.ip())
                            || addr.ip() == public(addr.is_ipv6(), 999)
                    };
                    // Liars can mislead a device about its address, but nobody can forge its
                    // record.
                    assert!(location.peer == id(1 - device) && location.addrs.iter().all(is_true));
                    self.devices[device].located = Some((location, self.now));
                }
                Effect::State(state) => self.devices[device].state = state,
                Effect::CloseSockets => self.packets.retain(|_, (to, ..)| *to != device),
            }
        }
    }

    fn deliver(&mut self, device: usize, event: Event) {
        let at = self.now + self.rng.between(self.round_trip, self.round_trip * 5 / 4);
        self.packets
            .insert((at, self.rng.below(u64::MAX)), (device, self.devices[device].place, event));
    }

    fn send(&mut self, number: usize, to: SocketAddr, packet: &[u8]) {
        assert!(!self.is_connected, "a packet although all members are connected");
        assert_ne!(to.ip(), IpAddr::from(LAN));
        let device = &mut self.devices[number];
        let Some(ip) = device.ips().find(|ip| ip.is_ipv6() == to.is_ipv6()) else { return };
        let header = HEADER_BYTES + if to.is_ipv6() { 20 } else { 0 };
        device.bytes += header + packet.len();
        let changed =
            if device.router == Router::ChangesPorts { 1 + self.rng.below(9_999) } else { 0 };
        if device.is_blocked || self.rng.below(100) < self.loss_percent {
            return;
        }
        let from = SocketAddr::new(ip, DHT_PORT + changed as u16);
        if let Some(packet) =
            self.swarms[usize::from(to.is_ipv6())].answer(self.now, from, to, packet)
        {
            device.bytes += header + packet.len();
            self.deliver(number, Event::Packet { from: to, local_port: DHT_PORT, packet });
        }
    }

    /// Whether a device has just been told of the other's open port.
    fn has_dialled(&self, device: usize) -> bool {
        let (own, other) = (&self.devices[device], &self.devices[1 - device]);
        let is_open = |addr: &SocketAddr| {
            other.ips().any(|ip| *addr == (ip, PORT).into())
                && own.ips().any(|ip| ip.is_ipv4() == addr.is_ipv4())
        };
        let told = own.located.as_ref().filter(|(_, at)| *at == self.now);
        other.router == Router::Open
            && told.is_some_and(|(location, _)| location.addrs.iter().any(is_open))
    }

    /// Whether a device is dialling the port from which the other one does.
    fn is_punching(&self, device: usize) -> bool {
        let window = |device: &Device| {
            let (location, at) = device.located.as_ref()?;
            location.punching.clone().filter(|punching| self.now < *at + punching.within)
        };
        let other = &self.devices[1 - device];
        window(&self.devices[device]).zip(window(other)).is_some_and(|(ours, theirs)| {
            other.ips().any(|ip| ours.addrs.contains(&(ip, theirs.port).into()))
        })
    }

    /// Runs until the devices are connected, and returns how long that took.
    pub fn run(&mut self, longest: Duration) -> Option<Duration> {
        let (began, end) = (self.now, self.now + longest);
        while !self.is_connected {
            let wakes = (0..2)
                .filter_map(|at| Some((self.devices[at].core.as_ref()?.next_wake()?, Some(at))));
            let arrival = self.packets.keys().next().map(|(at, _)| (*at, None));
            let Some((at, device)) = wakes.chain(arrival).min().filter(|(at, _)| *at <= end) else {
                self.now = end;
                return None;
            };
            self.now = self.now.max(at);
            self.step(device);
            let both_run = self.devices.iter().all(|device| device.core.is_some());
            if both_run
                && ((0..2).any(|at| self.has_dialled(at)) || (0..2).all(|at| self.is_punching(at)))
            {
                self.is_connected = true;
                for device in 0..2 {
                    self.devices[device].located = None;
                    self.tell(device, Event::Graph(graph(device, 2, NodeState::Alive)));
                    assert_eq!(self.devices[device].core.as_ref().unwrap().next_wake(), None);
                }
            }
        }
        Some(self.now.since(began))
    }

    /// Wakes a device, or else delivers the next packet.
    fn step(&mut self, woken: Option<usize>) {
        let Some(device) = woken else {
            let (_, (device, place, event)) = self.packets.pop_first().unwrap();
            if place == self.devices[device].place {
                self.tell(device, event);
            }
            return;
        };
        let (core, mut out) = (self.devices[device].core.as_mut().unwrap(), Vec::new());
        core.wake(self.now, &mut out);
        assert!(core.next_wake().is_none_or(|next| next > self.now), "it would spin");
        self.perform(device, out);
    }

    /// Lets time pass, in which the devices must not connect.
    pub fn pass(&mut self, time: Duration) {
        assert_eq!(self.run(time), None);
    }
}
