//! The topology core: keeps the graph and the directory. It announces our own records, spreads the records of other nodes, requests
//! missing ones, and passes on broadcasts and routed messages. In a full mesh, the author of a new record sends it over
//! each of its own links. In a partial mesh, new records go over a tree.
//!
//! Each job is done by a part that owns its state. [`Topology`] composes these parts and gives each event to the parts
//! that need it.

mod announcer;
mod broadcasts;
mod cut_off;
mod derivations;
mod devices;
pub(crate) mod events;
mod own_records;
mod pinger;
mod queries;
mod receive;
mod watchers;

use std::collections::BTreeSet;
use std::sync::Arc;

use kith_base::wire::bounded::List;

use self::announcer::Announcer;
use self::derivations::Derivations;
pub use self::events::{Effect, Event, Policy, ReceivedBroadcast, RunIdentity};
use self::own_records::OwnRecords;
use self::pinger::Pinger;
use crate::access::Access;
use crate::anti_entropy::AntiEntropy;
use crate::dial_back::DialBacks;
use crate::directory::{Directory, DirectorySync};
use crate::gossip::Gossip;
use crate::graph::Graph;
use crate::links::Links;
use crate::neighbor_selection::NeighborSelection;
use crate::plumtree::{Flood, Plumtree, PlumtreeCounters};
use crate::query::Queries;
use crate::record::{Crypto, Direction, Record, SignedCard, SignedRecord};
use crate::replay_window::ReplayWindow;
use crate::round_trip::{LOW_POWER_NOISE_US, NOISE_US, PARTIAL_NOISE_US};
use crate::route::{RouteMap, Router};
use crate::seeded_rng::SeededRng;
use crate::shouts::{Moment, Pacer, Shouts};
use crate::view::{NodeState, View};
use crate::{ClockReading, Core, NodeId, Time};

pub struct Topology {
    crypto: Arc<dyn Crypto + Send + Sync>,
    pub(crate) graph: Graph,
    pub(crate) links: Links,
    /// The peers of our spare links, as the failure detector knows them.
    spare: BTreeSet<NodeId>,
    directory: Directory,
    directory_sync: DirectorySync,
    announcer: Announcer,
    pinger: Pinger,
    derivations: Derivations,
    anti_entropy: AntiEntropy,
    plumtree: Plumtree,
    broadcasts: ReplayWindow,
    shouts: Shouts,
    pacer: Pacer,
    queries: Queries,
    pub(crate) router: Router,
    pub(crate) selection: NeighborSelection,
    /// The seed differs between nodes and between boots, so that nodes do not all act at the same time.
    rng: SeededRng,
    access: Arc<Access>,
    /// Number of records that were invalid, in conflict, or over a neighbor's budget.
    pub dropped_records: u64,
}

impl Topology {
    /// Creates a topology that knows only this node. It announces nothing before its first event.
    pub fn new(
        identity: RunIdentity,
        policy: Policy,
        crypto: Arc<dyn Crypto + Send + Sync>,
    ) -> Topology {
        let me = NodeId::of_key(&crypto.key());
        let epoch = identity.epoch;
        let rng = SeededRng::new(me.head() ^ epoch.rotate_left(32));
        let mut graph = Graph::new(me, identity.start_ms, policy.limits);
        let mut links = Links::new(policy.limits);
        let selection = NeighborSelection::new(policy.plan, policy.degree_max);
        let dial_backs = DialBacks::new(crypto.clone(), identity.card.network.clone());
        let directory = Directory::new(me, identity.card.network.clone());
        let mut own = OwnRecords::new(identity, crypto.clone());
        own.card.carries = policy.carries;
        own.card.low_power = policy.low_power;
        let capacity = selection.capacity(0);
        let announcer = Announcer::new(own, &mut graph, &mut links, capacity);
        let mut topology = Topology {
            queries: Queries::new(epoch, crypto.clone()),
            crypto,
            graph,
            links,
            spare: BTreeSet::new(),
            directory,
            directory_sync: DirectorySync::default(),
            announcer,
            pinger: Pinger::new(Time(0), policy.period, policy.quiet),
            derivations: Derivations::default(),
            anti_entropy: AntiEntropy::default(),
            plumtree: Plumtree::default(),
            broadcasts: ReplayWindow::default(),
            shouts: Shouts::default(),
            pacer: Pacer::default(),
            router: Router::new(epoch, dial_backs),
            selection,
            rng,
            access: Arc::default(),
            dropped_records: 0,
        };
        topology.derive(Time(0), &mut Vec::new());
        topology
    }

    /// The network as users see it: [`Graph::view`], completed by the directory.
    pub fn view(&self) -> View {
        let mut view = self.graph.view();
        self.directory.complete(&mut view);
        view.of_members(&self.access)
    }

    /// The graph. Cheaper than [`Topology::view`] for a single question.
    pub fn graph(&self) -> &Graph {
        &self.graph
    }

    /// The nodes that a node has confirmed links with.
    pub fn neighbors(&self, id: &NodeId) -> Vec<NodeId> {
        self.graph.neighbors(id)
    }

    /// A node's state; none if the node was never reached.
    pub fn state_of(&self, id: &NodeId) -> Option<NodeState> {
        self.graph.state_of(id)
    }

    /// The root: the digest of the whole graph.
    pub fn root(&self) -> u64 {
        self.anti_entropy.root()
    }

    /// Our own card, for the handshake of every connection.
    pub fn card(&self) -> Record {
        let card = self.graph.card(&self.graph.me());
        card.cloned().expect("our own card is signed before anything else")
    }

    pub fn is_partial(&self) -> bool {
        self.selection.is_partial()
    }

    pub fn tree_counts(&self) -> PlumtreeCounters {
        self.plumtree.counts()
    }

    fn derive(&mut self, now: Time, out: &mut Vec<Effect>) {
        let was_alone = self.graph.live_count() == 1;
        let derived = self.graph.derive(now);
        self.nodes_changed(now, &derived.nodes);
        self.derivations.derived(now, derived.next, self.graph.listed());
        if self.is_partial() {
            self.plumtree.graph_derived(now, &self.graph);
        }
        self.pinger.resized(now, self.graph.live_count(), self.is_partial(), &mut self.rng);
        out.extend(self.anti_entropy.derived(now, &self.graph).map(Effect::Root));
        let has_joined = was_alone && self.graph.live_count() > 1 && self.is_partial();
        if has_joined || self.selection.must_switch(&self.graph) {
            // The advice must go out before `Effect::Changed`. Without the advice, the registry takes the mesh for a
            // full one and dials every node in `Effect::Changed`, which may be hundreds.
            self.review_links(now, out);
        }
        if derived.shown {
            out.push(Effect::Changed(derived.nodes));
            let spare = watchers::spare_links(&self.graph);
            if spare != self.spare {
                self.spare.clone_from(&spare);
                out.push(Effect::SpareLinks(spare));
            }
        }
    }

    /// Asks for the normal heartbeats on the link with this peer, if it is spare.
    fn watch(&self, peer: NodeId) -> Option<Effect> {
        self.spare.contains(&peer).then_some(Effect::Watch { peer })
    }

    fn review_links(&mut self, now: Time, out: &mut Vec<Effect>) {
        let was_partial = self.is_partial();
        let advice = self.selection.review(now, &self.graph, &self.links, &mut self.rng);
        let turned = advice.partial != was_partial;
        if turned {
            // Our link state says how many links we accept, and that number has changed.
            self.announcer.links_changed(now, &self.graph);
        }
        if turned || advice.names_nodes() {
            out.push(Effect::LinkAdvice(Box::new(advice)));
        }
        if turned && was_partial {
            // The mesh is full now. While the mesh was partial, the registry was told of only some nodes.
            out.push(Effect::NodeStates(self.graph.all()));
        }
    }

    /// Announces those of our own records that have changed.
    fn announce(&mut self, now: Time, out: &mut Vec<Effect>) {
        let is_partial = self.is_partial();
        let Topology { graph, links, .. } = self;
        let capacity = self.selection.capacity(links.len());
        let is_listed = |peer: &&NodeId| graph.lists(&graph.me(), peer);
        let new_peers: Vec<NodeId> =
            links.peers().filter(|peer| is_partial && !is_listed(peer)).copied().collect();
        let news = self.announcer.announce(now, graph, links, capacity);
        if news.is_empty() {
            return;
        }
        self.derivations.record_changed(now, self.graph.listed());
        if is_partial {
            for record in &news {
                self.plumtree.publish(now, record);
                // A new link is lazy, and a newcomer sees nobody until it has this record.
                new_peers.iter().for_each(|peer| self.plumtree.answer(now, record, peer));
            }
            return;
        }
        let signed: Vec<Arc<SignedRecord>> = news.iter().map(|r| r.signed().clone()).collect();
        self.send_all(|| Gossip::Records(List::first_of(signed.iter().cloned())), out);
    }

    /// Whether the link with this neighbor is a low-power link, which carries no periodic pings.
    fn saves_power_with(&self, peer: &NodeId) -> bool {
        let card = self.graph.card(peer).and_then(Record::card);
        self.announcer.is_low_power() || card.is_some_and(|card| card.is_low_power())
    }

    fn next_ping(&self) -> Option<Time> {
        (!self.announcer.is_low_power()).then(|| self.pinger.next_at())
    }

    fn send_all(&self, gossip: impl Fn() -> Gossip, out: &mut Vec<Effect>) {
        out.extend(self.links.peers().map(|peer| Effect::Send { peer: *peer, gossip: gossip() }));
    }

    fn link_up(
        &mut self,
        now: Time,
        peer: NodeId,
        dir: Direction,
        confirmed: bool,
        out: &mut Vec<Effect>,
    ) {
        self.router.link_up(peer);
        if confirmed {
            self.announcer.link_changed(now, !self.graph.is_alive(&peer), &self.graph);
        }
        self.selection.links_changed(now);
        if self.plumtree.flood.is_some() {
            // Anti-entropy covers only live nodes, so the neighbor would miss those that are still joining.
            for record in self.graph.records_of_joining() {
                self.plumtree.answer(now, record, &peer);
            }
        }
        let digest = self.anti_entropy.link_up(now, peer, dir, &self.graph);
        out.extend(digest.map(|gossip| Effect::Send { peer, gossip }));
    }

    fn link_down(&mut self, now: Time, peer: &NodeId, lost: bool) {
        let Some(confirmed) = self.links.remove(now, peer, lost) else { return };
        if lost && self.is_partial() {
            self.plumtree.bypass(peer);
        }
        self.plumtree.link_down(peer, self.is_partial());
        self.router.link_down(peer);
        self.queries.link_down(peer);
        self.shouts.link_down(peer);
        self.anti_entropy.link_down(peer);
        self.directory_sync.link_down(peer);
        if confirmed {
            self.announcer.link_changed(now, lost, &self.graph);
        }
        self.selection.link_down(now, lost, &self.links);
    }

    /// Marks a link as confirmed, because something has come over it. This shows that the neighbor wants the link, too.
    fn confirm_link(&mut self, now: Time, peer: &NodeId) {
        if self.links.confirm(peer) {
            let is_urgent =
                !self.graph.is_alive(peer) || self.selection.has_first_links(&self.links);
            self.announcer.link_changed(now, is_urgent, &self.graph);
        }
    }

    fn measured(&mut self, now: Time, peer: &NodeId, rtt_us: u32) {
        self.confirm_link(now, peer);
        self.plumtree.measured(peer, rtt_us);
        self.links.measured(peer, rtt_us);
        let least_us = if self.is_partial() { PARTIAL_NOISE_US } else { NOISE_US };
        if !self.links.iter().any(|(_, link)| link.has_moved(least_us)) {
            return self.announcer.round_trips_returned();
        }
        let Some(link) = self.links.get(peer).filter(|link| link.has_moved(least_us)) else {
            return;
        };
        let saves_power = self.links.peers().any(|peer| self.saves_power_with(peer));
        let noise_us = if saves_power { LOW_POWER_NOISE_US } else { least_us };
        if !link.has_announced_rtt() {
            self.announcer.links_changed(now, &self.graph);
        } else if link.has_moved(noise_us) {
            // The graph does not show a crowd yet, and its round trips change the most.
            let crowd = self.plumtree.flood.as_ref().map_or(0, Flood::crowd);
            let pause = link.rtt_pause(self.graph.size().max(crowd), self.is_partial());
            self.announcer.round_trip_changed(now + self.rng.between(pause / 2, pause));
        }
    }

    fn root_differs(&mut self, now: Time, peer: NodeId, out: &mut Vec<Effect>) {
        self.confirm_link(now, &peer);
        if self.plumtree.flood.is_some() {
            // The missing records are on their way.
            return;
        }
        // Only a second heartbeat shows whether the difference lasts.
        out.extend(self.watch(peer));
        let digest = self.anti_entropy.root_differs(now, &peer, &self.graph);
        out.extend(digest.map(|gossip| Effect::Send { peer, gossip }));
    }

    /// Handles a card that did not come by gossip. If a neighbor has the same id as the card, and a card from a later
    /// boot, two daemons run with one key. The neighbor is then sent the older card, so that it learns of the other
    /// daemon.
    fn card_learned(&mut self, now: Time, record: Record, out: &mut Vec<Effect>) {
        let peer = record.id();
        let newer = |known: &Record| known.ver().epoch > record.ver().epoch;
        if self.links.contains(&peer) && self.graph.card(&peer).is_some_and(newer) {
            let gossip = Gossip::Records(List::first_of([record.signed().clone()]));
            out.push(Effect::Send { peer, gossip });
        }
        self.learn(now, record, out);
    }

    fn request_dial_back(&mut self, now: Time, target: NodeId, out: &mut Vec<Effect>) {
        let needless = target == self.graph.me() || self.links.contains(&target);
        if needless || self.announcer.is_leaving() {
            return;
        }
        if let Some(card) = SignedCard::of(&self.card()) {
            let map = RouteMap { graph: &self.graph, links: &self.links };
            self.router.request_dial_back(now, target, card, map, out);
        }
    }

    fn configure(&mut self, now: Time, policy: &Policy) {
        self.graph.set_limits(policy.limits);
        self.pinger.configure(now, policy.period, policy.quiet);
        self.announcer.set_carries(now, policy.carries, &self.links);
        self.announcer.set_low_power(now, policy.low_power, &self.links);
        self.links.configure(policy.limits);
        self.selection.configure(policy.plan, policy.degree_max);
    }

    fn next_review(&self) -> Option<Time> {
        self.selection.next_review(&self.graph).filter(|_| !self.announcer.is_leaving())
    }
}

impl Core for Topology {
    type Event = Event;
    type Effect = Effect;

    fn handle(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        self.links.scale(if self.is_partial() { self.graph.live_count() } else { 0 });
        match event {
            Event::LinkUp { peer, dir, rtt_us, addr, card } => {
                let new = self.insert(now, card.clone(), out);
                let confirmed = self.links.insert(now, peer, dir, rtt_us, addr);
                self.plumtree.link_up(peer, rtt_us, self.is_partial());
                self.link_up(now, peer, dir, confirmed, out);
                self.neighbor_met(now, &card, out);
                self.queries.link_up(peer);
                self.shouts.link_up(peer);
                if new && self.is_partial() && self.plumtree.flood.is_none() {
                    // A node gives its card to its neighbors in the handshake and does not announce it. So each
                    // neighbor must spread the card. Only introduced nodes announce theirs.
                    self.plumtree.relay(now, &card, 1, &peer);
                }
            }
            Event::LinkDown { peer, lost } => self.link_down(now, &peer, lost),
            Event::Introduced { crowd } => {
                let begins = self.announcer.await_links(now, crowd, self.selection.expect_crowd());
                self.plumtree.flood = Some(Flood::new(self.graph.me(), crowd, begins));
                self.review_links(now, out);
            }
            Event::Overdue { peer } => {
                if self.links.mark_overdue(&peer) {
                    self.announcer.link_changed(now, true, &self.graph);
                }
            }
            Event::Measured { peer, rtt_us } => self.measured(now, &peer, rtt_us),
            Event::FromPeer { peer, gossip } => self.gossip_received(now, peer, gossip, out),
            Event::RootDiffers { peer } => self.root_differs(now, peer, out),
            Event::Learned { record } => self.card_learned(now, record, out),
            Event::Tags(tags) => {
                if self.announcer.set_tags(now, tags, &self.links) {
                    self.announce(now, out);
                }
            }
            Event::MemberTags(tags) => {
                if self.announcer.set_member_tags(now, tags, &self.links) {
                    self.announce(now, out);
                }
            }
            Event::UserTags(tags) => self.set_user_tags(now, tags, out),
            Event::Health(report) => {
                if self.announcer.set_health(now, report, &self.links) {
                    self.announce(now, out);
                }
            }
            Event::Query(event) => self.query_event(now, event, out),
            Event::Access(access) => self.access_changed(now, access),
            Event::Reachable { addrs } => {
                if self.announcer.set_addrs(now, addrs, &self.links) {
                    self.announce(now, out);
                }
            }
            Event::Keys(keys) => {
                if self.announcer.set_keys(now, keys, &self.links, self.selection.is_partial()) {
                    self.announce(now, out);
                }
            }
            Event::RequestDialBack { target } => self.request_dial_back(now, target, out),
            Event::FindWays { to } => {
                let map = RouteMap { graph: &self.graph, links: &self.links };
                out.push(Effect::Ways { to, ways: map.ways_of_streams(to) });
            }
            Event::Trace { ticket, to } => {
                let map = RouteMap { graph: &self.graph, links: &self.links };
                self.router.trace(now, ticket, to, map, out);
            }
            Event::Shout { ticket, text } => {
                if let Err(refusal) = self.pacer.add(now, ticket, text) {
                    out.push(Effect::Shouted { ticket, outcome: Err(refusal) });
                }
            }
            Event::RequestNodes { ids } => {
                let known = ids.iter().filter_map(|id| self.graph.change_of(id)).collect();
                out.push(Effect::NodeStates(known));
            }
            Event::Leave => {
                out.extend(self.unconfirmed_shouts());
                self.announcer.leave(now);
                self.announce(now, out);
                self.plumtree.drain(now, out);
            }
            Event::Configure(policy) => self.configure(now, &policy),
        }
        self.announcer.count_links(&self.links);
        self.flush_shouts(now, out);
        self.plumtree.flush(now, out);
        self.flush_directory(now, out);
    }

    fn next_wake(&self) -> Option<Time> {
        let timers = [
            self.announcer.next_wake(),
            self.derivations.next_at(),
            self.next_ping(),
            self.next_review(),
            self.plumtree.next_wake(),
            self.router.next_wake(),
            self.queries.next_wake(),
            self.shouts.next_wake(),
            self.pacer.next_due(),
            self.directory_sync.next_wake(),
        ];
        timers.into_iter().flatten().min()
    }

    fn read_clock(&mut self, now: Time, reading: ClockReading) {
        if self.graph.read_clock(now, reading) {
            // Publishes the graph with the right times.
            self.derivations.record_changed(now, self.graph.listed());
        }
    }

    fn wake(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.announcer.wake(now, &self.graph, out) {
            self.announce(now, out);
        }
        if self.derivations.next_at().is_some_and(|at| now >= at) {
            self.derive(now, out);
        }
        if self.next_ping().is_some_and(|at| now >= at) {
            self.ping(now, out);
        }
        let map = RouteMap { graph: &self.graph, links: &self.links };
        self.router.wake(now, map, out);
        self.wake_queries(now, out);
        self.shouts.wake(Moment::new(now, &self.graph), &self.graph);
        if self.next_review().is_some_and(|at| now >= at) {
            self.review_links(now, out);
        }
        self.plumtree.follow_graph(now, &self.graph);
        self.plumtree.wake(now);
        self.flush_shouts(now, out);
        self.plumtree.flush(now, out);
        self.flush_directory(now, out);
    }
}
