//! The peers of this node: which ones to dial and when, which connections become links, and what is known of each peer.
//!
//! There is at most one link per peer. If two nodes dial each other at once, both keep the
//! connection that the node with the smaller id dialled. The dialling end decides first whether to
//! keep a connection, and then sends [`ready`](kith_base::wire). The accepting end decides when
//! `ready` has arrived. If both ends decided at the same time, and one node had dialled twice, each
//! end could close the connection that the other end keeps.

mod absent;
mod addresses;
mod admission;
mod backoff;
mod carried;
mod connections;
mod counts;
mod dialing;
mod duplicate_identity;
mod events;
mod first_contact;
mod forgetting;
mod host_names;
mod incoming_limit;
mod known_peers;
mod lan;
mod link_demand;
mod link_lifecycle;
mod link_selection;
mod lobby;
mod local_addresses;
mod local_status;
mod located;
mod meeting;
mod owner_decisions;
mod policy;
mod public_address;
mod race;
mod reasons;
mod refusals;
mod requested_dials;
mod router_port;
mod rows;
mod seed_names;
mod seeds;
mod stream_links;
mod successors;

use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::sync::Arc;
use std::time::Duration;

use absent::AbsentMembers;
use addresses::PeerAddresses;
use carried::CarriedLinks;
use connections::Connections;
pub use counts::COUNTED;
use duplicate_identity::DuplicateIdentity;
pub use events::{
    CloseReason, Command, ConnectionEnd, DialError, Effect, Event, LinkDownReason, LocalNode,
};
use host_names::Lookups;
use known_peers::{KnownPeers, LinkState};
use lan::LanPeers;
pub use lan::{LanEvent, NEAR_MAX};
use lobby::Lobby;
use local_addresses::LocalAddresses;
use local_status::LocalStatus;
use located::Located;
pub use located::{DiscoveryState, Location, Punching};
use meeting::Meetings;
pub use meeting::{AddressFrame, MEET_FOR, PUNCHING_PORTS, may_punch};
pub use policy::{IncomingPolicy, OutgoingPolicy, PeerPolicy, Policy};
pub use public_address::Nat;
use public_address::PublicAddress;
pub use reasons::{NEEDS_UPGRADE, REFUSED_AS_REMOVED};
use refusals::Refusals;
use requested_dials::RequestedDials;
pub use router_port::{ForwardedPort, PortError, PortProtocol, RouterPort};
pub use rows::{Evidence, LinkPhase, PeerProblem, PeerRow};
use seeds::Seeds;
pub use stream_links::LinkUse;
use stream_links::StreamLinks;
use successors::Successors;

use super::access::{Access, AccessHold, Roster};
use super::address_book::AddressBook;
use super::neighbor_selection::MeshMode;
use super::seeded_rng::SeededRng;
use super::{ClockReading, ConnId, Core, Time};

pub struct Peers {
    home: LocalNode,
    policy: Policy,
    book: AddressBook,
    access: Arc<Access>,
    rng: SeededRng,
    status: LocalStatus,
    known: KnownPeers,
    absent: AbsentMembers,
    lookups: Lookups,
    conns: Connections,
    lobby: Lobby,
    carried: CarriedLinks,
    meetings: Meetings,
    located: Located,
    stream_links: StreamLinks,
    public: PublicAddress,
    seeds: Seeds,
    lan: LanPeers,
    requests: RequestedDials,
    refusals: Refusals,
    successors: Successors,
    local_addrs: LocalAddresses,
    duplicate: DuplicateIdentity,
    /// The result of [`Peers::next_due`] after the last event that can change it. It is stored because `next_due` looks
    /// at all known nodes.
    due: Option<Time>,
}

impl Peers {
    /// A registry without links. Peers in `book` that were linked at the last stop are dialled first.
    pub fn new(home: LocalNode, policy: Policy, book: AddressBook, seed: u64) -> Peers {
        let mut rng = SeededRng::new(seed);
        let partial = policy.plan.mode == MeshMode::Partial;
        let mut known = KnownPeers::new(home.start_ms);
        for (id, entry) in &book.entries {
            let later = rng.between(Duration::from_secs(10), Duration::from_secs(40));
            let Some(peer) = known.get_or_add(Time(0), *id, &policy, partial) else { continue };
            peer.label.clone_from(&entry.label);
            peer.addrs =
                PeerAddresses::recalled(&entry.addrs, |at| book.addr_pins.contains_key(at));
            peer.dials.next = Some(if entry.anchor { Time(0) } else { Time(0) + later });
        }
        let mut seeds = Seeds::new(&home, policy.delays());
        seeds.pin(&book.addr_pins);
        let mut conns = Connections::new(policy.outgoing.dials_per_second);
        conns.set_proxy(policy.proxy.clone());
        let mut peers = Peers {
            access: Arc::new(Access::new(&policy.rules, &book, None, AccessHold::Nobody)),
            status: LocalStatus::new(partial),
            known,
            absent: AbsentMembers::default(),
            lookups: Lookups::default(),
            conns,
            lobby: Lobby::default(),
            carried: CarriedLinks::default(),
            meetings: Meetings::default(),
            located: Located::default(),
            stream_links: StreamLinks::default(),
            public: PublicAddress::default(),
            seeds,
            lan: LanPeers::new(),
            requests: RequestedDials::default(),
            refusals: Refusals::default(),
            successors: Successors::default(),
            local_addrs: LocalAddresses::default(),
            duplicate: DuplicateIdentity::default(),
            home,
            policy,
            book,
            rng,
            due: None,
        };
        peers.due = peers.next_due();
        peers
    }

    /// Makes a new registry start with a member list.
    pub fn with_members(mut self, roster: Option<Arc<Roster>>, hold: AccessHold) -> Peers {
        self.access = Arc::new(Access::new(&self.policy.rules, &self.book, roster, hold));
        self
    }

    /// The address book, which must survive a restart.
    pub fn book(&self) -> &AddressBook {
        &self.book
    }

    pub fn access(&self) -> &Arc<Access> {
        &self.access
    }

    /// The result of asking the router to forward our port; none if no router was asked.
    pub fn router(&self) -> Option<&RouterPort> {
        self.local_addrs.router()
    }

    /// The address at which the router's IPv6 firewall lets connections in, if it does.
    pub fn pinhole(&self) -> Option<SocketAddr> {
        self.local_addrs.pinhole
    }

    pub fn home(&self) -> &LocalNode {
        &self.home
    }

    /// An id for a connection that has just arrived.
    pub fn name_conn(&mut self) -> ConnId {
        self.conns.new_id()
    }

    /// Announces the port that the router forwards, and saves it for the next start.
    fn router_answered(&mut self, port: Option<RouterPort>, out: &mut Vec<Effect>) {
        let public = port.as_ref().and_then(RouterPort::public);
        let forwarded = public.and_then(|public| NonZeroU16::new(public.port()));
        if forwarded.is_some() && forwarded != self.book.forwarded_port && !self.status.leaving {
            self.book.forwarded_port = forwarded;
            out.push(Effect::Remember { urgent: true });
        }
        self.local_addrs.set_router(port);
        self.update_local_addrs(None, out);
    }

    /// Begins all lookups, dials and requests that are due.
    fn begin_due(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.conns.admit(now, &self.policy, &mut self.rng, out);
        self.empty_lobby(now, out);
        if !self.status.leaving {
            self.seeds.names.look_up_due(now, self.known.links() == 0, out);
        }
        self.requests.dial_due(now, &mut self.conns, out);
        self.dial_due(now, out);
        self.ask_for_dial_backs(now, out);
        self.reach_over_others(now, out);
        self.go_to_meetings(now, out);
        self.punch_due(now, out);
    }
}

impl Core for Peers {
    type Event = Event;
    type Effect = Effect;

    fn handle(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        self.status.now = now;
        match event {
            Event::Start => {
                self.recall_forgotten();
                self.update_local_addrs(None, out);
                self.local_addrs.started(&self.home, &self.book, out);
            }
            Event::Arrived { conn, .. } if self.status.leaving => self.conns.refuse(conn, out),
            Event::Arrived { conn, from } => {
                self.conns.accept(now, (conn, from), &self.policy, &mut self.rng, out);
                // This event is frequent in a crowd and makes no dial due, so the search for due work is skipped.
                return;
            }
            Event::CarriedArrived { conn, carrier } => {
                self.carried_arrived(now, conn, carrier, out);
            }
            Event::FromPeer { peer, frame } => self.address_frame(now, peer, frame, out),
            Event::Ways { peer, ways } => self.ways_found(now, peer, ways, out),
            Event::Handshaken { conn, card, .. } if self.carried.owns(conn) => {
                self.carried_handshaken(now, conn, card, out);
            }
            Event::Handshaken { conn, card, rtt_us, local } => {
                self.handshaken(now, conn, card, rtt_us, local, out);
            }
            Event::Closed { conn, how } if self.carried.owns(conn) => {
                self.carried_closed(now, conn, &how, out);
            }
            Event::Closed { conn, how } => {
                let arriving = self.conns.is_arriving(conn);
                self.closed(now, conn, how, out);
                if arriving {
                    // This connection was never a link, so its end only makes room for another handshake.
                    return self.conns.admit(now, &self.policy, &mut self.rng, out);
                }
            }
            Event::Graph(nodes) => self.graph_changed(now, &nodes, out),
            Event::Absent(members) => self.absent_changed(now, members, out),
            Event::AnsweredAt { peer, host } => self.remember_host(peer, host, out),
            Event::Silent { peer, silent, vouched } => {
                self.silent(now, peer, silent, vouched, out);
            }
            Event::Note { peer, text } => self.known.note(now, peer, text),
            Event::Measured { peer, rtt_us } => {
                if let Some(known) = self.known.get_mut(&peer)
                    && let LinkState::Up(link) = &mut known.link
                {
                    link.rtt_us = rtt_us;
                }
                self.carried.measured(&peer, rtt_us);
                // This event is frequent and makes nothing due, so the search for due work is skipped.
                return;
            }
            Event::Health(health) => self.status.health = health,
            Event::DuplicateKey => self.duplicate.record(now, out),
            Event::Epoch(epoch) => {
                self.book.epoch = epoch;
                out.push(Effect::Remember { urgent: true });
            }
            Event::Command(command) => self.command(now, command, out),
            Event::Interfaces(addrs) => self.interfaces_changed(now, addrs, out),
            Event::LookedUp { name, found } => {
                self.host_looked_up(now, &name, &found);
                let longest = self.policy.peers.delay_max;
                self.seeds.names.looked_up(now, &name, found, longest, &mut self.rng, out);
                self.follow_seed_names(now);
            }
            Event::NeedLink { peer, addrs } => self.need_link(now, peer, addrs),
            Event::LinkUse { peer, usage } => self.set_link_use(now, peer, usage),
            Event::Recover => self.recover(now, out),
            Event::DialBackRequested { card } => self.dial_back_requested(now, &card),
            Event::Sighted(event) => self.lan_event(now, event),
            Event::LinkAdvice(advice) => {
                self.follow_advice(now, &advice, out);
                self.status.roomy = advice.room;
            }
            Event::SpareLinks(spare) => {
                self.status.spare = spare;
                // This event makes nothing due.
                return;
            }
            Event::Configure(policy) => {
                self.conns.set_dials_per_second(policy.outgoing.dials_per_second);
                self.conns.set_proxy(policy.proxy.clone());
                self.seeds.set_delay(policy.delays());
                self.policy = policy;
                self.enforce_rules(now, out);
                self.reconsider(now);
            }
            Event::Members { roster, hold } => self.members_changed(now, roster, hold, out),
            Event::Leave { forget } => {
                self.status.leaving = true;
                if forget {
                    self.book.entries.clear();
                    self.book.hosts.clear();
                    self.book.forwarded_port = None;
                }
                for (id, entry) in &mut self.book.entries {
                    entry.anchor = self.known.is_linked(id);
                }
                out.push(Effect::Remember { urgent: true });
            }
            Event::Router(port) => self.router_answered(port, out),
            Event::Pinhole(addr) => {
                self.local_addrs.pinhole = addr;
                self.update_local_addrs(None, out);
            }
            Event::Located(location) => self.located(now, location),
            Event::Discovery(state) => self.located.state = state,
        }
        self.begin_due(now, out);
        let unqueried = self.known.take_unqueried();
        if !unqueried.is_empty() {
            out.push(Effect::RequestNodes(unqueried));
        }
        self.due = self.next_due();
    }

    fn next_wake(&self) -> Option<Time> {
        self.due.into_iter().chain(self.conns.next_admission()).chain(self.lobby.next_due()).min()
    }

    fn read_clock(&mut self, now: Time, reading: ClockReading) {
        if self.known.calendar.read(now, reading).slept {
            self.resume(now, Duration::ZERO);
        }
    }

    fn resume(&mut self, now: Time, _: Duration) {
        // The waits between dials may have stood still, and the machine may be in another place.
        self.network_changed(now);
        self.due = Some(now);
    }

    fn wake(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.status.now = now;
        self.end_broken_links(now, out);
        self.duplicate.expire(now, out);
        self.refusals.expire(now);
        self.heal(now, out);
        self.report_no_contact(now, out);
        self.begin_due(now, out);
        self.due = self.next_due();
    }
}
