//! Dials the devices that global discovery has located, and says why one of them stays out of
//! reach.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use kith_base::text::program::KITH;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::addresses::is_dialable;
use super::meeting::{MEET_FOR, may_punch};
use super::{Effect, Evidence, Peers};
use crate::record::Direction;
use crate::{ConnId, NodeId, Time};

/// Maximum number of located devices that are remembered.
const LOCATED_MAX: usize = 64;

/// Where a device's record says that it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    pub peer: NodeId,
    /// Where it may listen.
    pub addrs: Vec<SocketAddr>,
    /// None until this node has published its own record.
    pub punching: Option<Punching>,
}

/// Hole punching without a relay: both devices keep dialling each other for a while.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Punching {
    /// Our port to dial from.
    pub port: u16,
    /// Where the other's dials come from. Empty if the routers rule it out.
    pub addrs: Vec<SocketAddr>,
    pub within: Duration,
}

/// What global discovery is doing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = GlobalDiscoveryWord)]
pub enum DiscoveryState {
    /// Nobody has turned it on.
    #[default]
    Off,
    /// The settings of this device turn it off.
    Refused,
    /// It is not used, because this node listens only on loopback.
    Loopback,
    /// It is not used, because it would bypass the proxy.
    Proxied,
    /// It is on, and nobody is missing.
    Idle,
    /// It is looking for devices.
    Searching,
    /// It is looking, but no node of the DHT answers.
    Blocked,
}

impl DiscoveryState {
    pub fn is_on(self) -> bool {
        matches!(self, DiscoveryState::Idle | DiscoveryState::Searching | DiscoveryState::Blocked)
    }

    /// Why it cannot find any device, and what would help.
    pub fn obstacle(self) -> Option<(&'static str, String)> {
        let turn_on = format!("{KITH} config set global_discovery true");
        Some(match self {
            DiscoveryState::Off => (
                "global discovery is off, so devices in other networks are found only by address",
                format!("run this on both devices, or on an admin while they are connected: {turn_on}"),
            ),
            DiscoveryState::Refused => ("global discovery is turned off on this device", turn_on),
            DiscoveryState::Proxied => (
                "global discovery is not used, because it would bypass the proxy",
                "give another device a public address, or remove network.proxy".into(),
            ),
            DiscoveryState::Blocked => (
                "global discovery gets no answer from the DHT",
                "check the internet connection, that UDP may leave, and network.discovery.bootstrap"
                    .into(),
            ),
            DiscoveryState::Loopback | DiscoveryState::Idle | DiscoveryState::Searching => {
                return None;
            }
        })
    }
}

/// The attempts at one address.
#[derive(Debug)]
struct Lane {
    addr: SocketAddr,
    conn: Option<ConnId>,
    /// An attempt that fails at once is not repeated before this time.
    next: Time,
}

/// Hole punching with one device.
#[derive(Debug)]
struct Window {
    port: u16,
    lanes: Vec<Lane>,
    until: Time,
}

/// The devices that were located and have not connected since.
#[derive(Debug, Default)]
pub(super) struct Located {
    pub(super) state: DiscoveryState,
    windows: BTreeMap<NodeId, Window>,
}

impl Peers {
    fn is_sought(&self, id: &NodeId) -> bool {
        self.known.get(id).is_some_and(|peer| !peer.alive && peer.up().is_none() && !peer.held)
    }

    /// The peer may be a newcomer, which is on no list yet. The handshake decides about it.
    pub(super) fn located(&mut self, now: Time, Location { peer: id, addrs, punching }: Location) {
        let is_barred = self.access.banned.contains(&id) || self.access.is_removed(&id);
        if is_barred || id == self.home.me {
            return;
        }
        self.known.get_or_add(now, id, &self.policy, self.status.partial);
        let is_sought = self.is_sought(&id);
        let Some(peer) = self.known.get_mut(&id).filter(|_| is_sought) else { return };
        let addrs = Vec::from_iter(addrs.into_iter().filter(is_dialable));
        let new = peer.addrs.resolved(addrs.clone());
        let texts = Vec::from_iter(new.iter().map(ToString::to_string));
        // A new record with the old addresses means that the device is back.
        let due = if peer.dials.race.is_over() { addrs } else { new };
        peer.dials.race.add(now, due);
        if !texts.is_empty() {
            self.known.note(now, id, format!("global discovery: it was at {}", texts.join(", ")));
        }
        if let Some(punching) = punching {
            self.open_window(now, id, punching);
        }
    }

    fn open_window(&mut self, now: Time, id: NodeId, Punching { port, addrs, within }: Punching) {
        let windows = &mut self.located.windows;
        let earlier = windows.remove(&id).filter(|window| window.port == port);
        let mut kept = earlier.map_or_else(Vec::new, |window| window.lanes);
        let lanes = addrs.into_iter().filter(may_punch).map(|addr| {
            let same = kept.extract_if(.., |lane| lane.addr == addr).next();
            same.unwrap_or(Lane { addr, conn: None, next: now })
        });
        let window = Window { port, lanes: lanes.collect(), until: now + within };
        if windows.len() >= LOCATED_MAX
            && let Some((oldest, _)) = windows.iter().min_by_key(|(_, window)| window.until)
        {
            windows.remove(&oldest.clone());
        }
        windows.insert(id, window);
    }

    /// Begins the attempts that are due.
    pub(super) fn punch_due(&mut self, now: Time, out: &mut Vec<Effect>) {
        let mut windows = std::mem::take(&mut self.located.windows);
        windows.retain(|id, _| self.is_sought(id) && self.located.state.is_on());
        for (&peer, Window { port, lanes, until }) in &mut windows {
            for lane in lanes {
                lane.conn.take_if(|conn| self.conns.get(*conn).is_none());
                if lane.conn.is_none() && (lane.next..*until).contains(&now) && !self.status.leaving
                {
                    let dir = if self.home.me < peer { Direction::Out } else { Direction::In };
                    let conn = self.conns.meet(now, peer, lane.addr, dir);
                    (lane.conn, lane.next) = (Some(conn), now + MEET_FOR);
                    out.push(Effect::MeetAt { conn, peer, port: *port, addr: lane.addr, dir });
                }
            }
        }
        self.located.windows = windows;
    }

    pub(super) fn next_punch(&self) -> Option<Time> {
        let open = self.located.windows.values().filter(|window| self.status.now < window.until);
        let due = open.flat_map(|window| {
            window.lanes.iter().filter(|lane| lane.conn.is_none() && lane.next < window.until)
        });
        due.map(|lane| lane.next).min()
    }

    /// What global discovery has to say about a member that is offline.
    pub fn discovery_advice(&self, now: Time, id: &NodeId) -> Option<Evidence> {
        let is_online = self.known.get(id).is_some() && !self.is_sought(id);
        if is_online || *id == self.home.me || self.access.name(id).is_none() {
            return None;
        }
        let help = format!(
            "forward TCP port {} on either router, or add a device that has a public address",
            self.home.listen.port()
        );
        let text = match (self.located.state.obstacle(), self.located.windows.get(id)) {
            _ if self.home.listen.ip().to_canonical().is_loopback() => return None,
            (Some((why, remedy)), _) => format!("{why}; {remedy}"),
            (None, None) => "global discovery has no current record of it: it is off, has no \
                             internet, does not use global discovery, or has not heard of this device"
                .into(),
            (None, Some(window)) if window.lanes.is_empty() => format!(
                "no direct connection is possible without an open port: a router uses symmetric \
                 NAT, or one end has only IPv4 and the other only IPv6; {help}"
            ),
            (None, Some(window)) if now < window.until => {
                "trying hole punching at its last address; it may have stopped looking since".into()
            }
            (None, Some(_)) => format!("hole punching failed; unless it is off, {help}"),
        };
        Some(Evidence { at_ms: self.known.calendar.unix_ms(now), text })
    }

    pub fn discovery_state(&self) -> DiscoveryState {
        self.located.state
    }
}
