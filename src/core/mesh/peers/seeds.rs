//! The seeds: addresses from the settings that this node dials for as long as it runs, whichever node answers there.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use kith_base::backoff;

use super::backoff::Backoff;
use super::race::NEXT_AFTER;
use super::seed_names::SeedNames;
use super::{CloseReason, ConnectionEnd, Effect, LocalNode};
use crate::record::Card;
use crate::seeded_rng::SeededRng;
use crate::{ConnId, NodeId, Time};

/// Wait before a seed is dialled again by a node that has just started and never had a link. The wait is short, because
/// all nodes of a cluster may start together.
const EAGER: Duration = Duration::from_millis(100);
/// How long after its start a node uses the wait [`EAGER`].
const EAGER_FOR: Time = Time::from_ms(1500);
/// Minimum wait before a seed that had no room for us is dialled again. The maximum is three times as long.
const CROWDED: Duration = Duration::from_secs(1);
/// Like [`CROWDED`], but for a node that has other links. Such a node learns about the seed over these links anyway. If
/// it waited less, the seeds of a large network that starts all at once would do nothing but turn nodes away.
const FULL: Duration = Duration::from_secs(30);
/// Minimum wait before a dial to a seed whose address is on the card of a live node.
const BELIEVED: Duration = Duration::from_mins(30);
/// Number of seeds dialled at once, unless the mesh is configured to be full.
const AT_ONCE: usize = 2;
/// Maximum number of seeds that all names together lead to.
const NAMED_MAX: usize = 4096;
/// Wait before an address that led to this node itself is dialled again. Another machine may have the address by then.
pub(super) const OWN_ADDRESS: Duration = Duration::from_mins(10);

/// All seeds, and the names that lead to some of them.
#[derive(Debug)]
pub(super) struct Seeds {
    seeds: Vec<Seed>,
    pub(super) names: SeedNames,
    /// Minimum and maximum wait between dials.
    delay: (Duration, Duration),
}

/// An address to dial.
#[derive(Debug)]
struct Seed {
    addr: SocketAddr,
    /// Whether the settings contain the address itself and not only a name that leads to it.
    configured: bool,
    /// The last node that answered at the address.
    id: Option<NodeId>,
    /// This node itself answered at the address.
    myself: bool,
    /// The dial under way, and when it began.
    dialing: Option<(ConnId, Time)>,
    next_dial: Time,
    /// The node there has no room for us. While this node has other links, it does not dial the seed before this time.
    full_until: Time,
    backoff: Backoff,
    /// How many links or dials in a row ended because the owner of either end does not allow them.
    refusals: u32,
    problem: Option<String>,
}

/// When and how seeds may be dialled, which depends on the links of this node.
#[derive(Clone, Copy, Debug)]
pub(super) struct SeedTiming {
    pub(super) now: Time,
    /// No link is up.
    pub(super) alone: bool,
    /// No seed is dialled before this time, because news of the seeds may come over the links.
    pub(super) not_before: Time,
    /// Any number of seeds may be dialled at once.
    pub(super) all_at_once: bool,
}

impl Seed {
    fn new(addr: SocketAddr, configured: bool, next_dial: Time, shortest: Duration) -> Seed {
        Seed {
            addr,
            configured,
            id: None,
            myself: false,
            dialing: None,
            next_dial,
            full_until: Time(0),
            backoff: Backoff::prompt(shortest),
            refusals: 0,
            problem: None,
        }
    }

    fn due_at(&self, timing: SeedTiming) -> Time {
        let full_until = if timing.alone { Time(0) } else { self.full_until };
        self.next_dial.max(full_until).max(timing.not_before)
    }

    /// Whether the seed should be dialled: no dial is under way, and `is_settled` is false for its node.
    fn is_wanted(&self, is_settled: impl Fn(&NodeId) -> bool) -> bool {
        self.dialing.is_none() && !self.id.as_ref().is_some_and(is_settled)
    }

    /// Postpones the next dial, because one end refused the link. Each refusal doubles the wait. The first waits are
    /// short, so that a link soon follows when a person allows it.
    fn refused(
        &mut self,
        now: Time,
        (shortest, longest): (Duration, Duration),
        rng: &mut SeededRng,
    ) {
        self.refusals = self.refusals.saturating_add(1);
        let wait = backoff::after(shortest, self.refusals, longest);
        self.next_dial = self.next_dial.max(now + rng.between(wait / 2, wait));
    }

    /// The problem as text that names the address.
    fn problem(&self) -> Option<String> {
        let (addr, problem) = (self.addr.to_string(), self.problem.as_ref()?);
        let named = problem.contains(&addr);
        Some(if named { problem.clone() } else { format!("{addr}: {problem}") })
    }
}

/// In these functions, `is_settled` returns true for a node whose seeds need no dial. Such a node is alive in the
/// graph, linked, being dialled, or not allowed to link.
impl Seeds {
    pub(super) fn new(home: &LocalNode, delay: (Duration, Duration)) -> Seeds {
        let seeds = home.seeds.iter().map(|addr| Seed::new(*addr, true, Time(0), delay.0));
        Seeds { seeds: seeds.collect(), names: SeedNames::new(&home.names), delay }
    }

    pub(super) fn set_delay(&mut self, delay: (Duration, Duration)) {
        self.delay = delay;
    }

    /// Sets the node of each seed to the node that is pinned to the seed's address.
    pub(super) fn pin(&mut self, pins: &BTreeMap<SocketAddr, NodeId>) {
        for seed in &mut self.seeds {
            seed.id = pins.get(&seed.addr).copied();
        }
    }

    /// When the limit [`AT_ONCE`] allows one more dial; none if a dial has to end first. While this node has no link, a
    /// dial counts towards the limit only for the time [`NEXT_AFTER`].
    fn place_at(&self, timing: SeedTiming) -> Option<Time> {
        if timing.all_at_once {
            return Some(Time(0));
        }
        let dials = self.seeds.iter().filter_map(|seed| seed.dialing);
        let until = dials.map(|(_, since)| since + NEXT_AFTER);
        let mut until: Vec<Time> =
            until.filter(|until| !timing.alone || *until > timing.now).collect();
        if until.len() < AT_ONCE {
            return Some(Time(0));
        }
        until.sort_unstable();
        timing.alone.then(|| until[until.len() - AT_ONCE])
    }

    /// When the next seed is to be dialled. None if no seed has to be dialled, or if a dial has to end first.
    pub(super) fn next_dial(
        &self,
        timing: SeedTiming,
        is_settled: impl Fn(&NodeId) -> bool,
    ) -> Option<Time> {
        let wanted = self.seeds.iter().filter(|seed| seed.is_wanted(&is_settled));
        let next = wanted.map(|seed| seed.due_at(timing)).min()?;
        self.place_at(timing).map(|place| next.max(place))
    }

    /// Dials the seeds that are due: first those without a problem, then the others, both in random order. `dial`
    /// returns none if other limits do not allow the dial now.
    pub(super) fn dial_due(
        &mut self,
        timing: SeedTiming,
        is_settled: impl Fn(&NodeId) -> bool,
        rng: &mut SeededRng,
        mut dial: impl FnMut(SocketAddr) -> Option<ConnId>,
    ) {
        let now = timing.now;
        if self.next_dial(timing, &is_settled).is_none_or(|at| at > now) {
            return;
        }
        let mut order: Vec<usize> = (0..self.seeds.len()).collect();
        rng.shuffle(&mut order);
        order.sort_by_key(|i| self.seeds[*i].problem.is_some());
        for i in order {
            if self.place_at(timing).is_none_or(|at| at > now) {
                break;
            }
            let seed = &mut self.seeds[i];
            if now >= seed.due_at(timing) && seed.is_wanted(&is_settled) {
                seed.dialing = dial(seed.addr).map(|conn| (conn, now));
            }
        }
    }

    /// Postpones dials to seeds whose address is on the card of a live node. Otherwise every node of a partial mesh
    /// would dial each seed, only to find a node that the graph shows already.
    pub(super) fn card_seen(&mut self, now: Time, card: &Card, rng: &mut SeededRng) {
        let unknown = |seed: &Seed| seed.id.is_none() && card.addrs.contains(&seed.addr);
        for seed in self.seeds.iter_mut().filter(|seed| unknown(seed)) {
            seed.next_dial = now + rng.between(BELIEVED, 2 * BELIEVED);
        }
    }

    /// Records that the node `id` answered a dial to a seed. The node counts as the seed's node until another node
    /// answers at the seed's address.
    pub(super) fn answered(
        &mut self,
        now: Time,
        conn: ConnId,
        id: NodeId,
        me: NodeId,
        rng: &mut SeededRng,
    ) {
        let Some(seed) = dialled_by(&mut self.seeds, conn) else { return };
        let wait = seed.backoff.next(self.delay, rng);
        seed.dialing = None;
        seed.id = Some(id);
        seed.problem = None;
        seed.myself = id == me;
        seed.next_dial = now + if seed.myself { OWN_ADDRESS } else { wait };
        self.names.confirm(seed.addr);
    }

    /// Forgets the failed dials to a node that is linked now, whichever end has dialled.
    pub(super) fn linked(&mut self, id: NodeId, dialled: Option<SocketAddr>) {
        for seed in self.seeds.iter_mut().filter(|seed| seed.refusals == 0 && !seed.myself) {
            if dialled == Some(seed.addr) || seed.id == Some(id) {
                (seed.id, seed.problem) = (Some(id), None);
            }
        }
    }

    /// Records a failed dial to a seed, and plans the next dial. Returns false if the connection was no dial to a seed.
    /// `eager` means that this node never had a link.
    pub(super) fn dial_failed(
        &mut self,
        now: Time,
        conn: ConnId,
        (how, text): (&ConnectionEnd, String),
        eager: bool,
        rng: &mut SeededRng,
        out: &mut Vec<Effect>,
    ) -> bool {
        let Some(seed) = dialled_by(&mut self.seeds, conn) else { return false };
        let addr = seed.addr;
        seed.dialing = None;
        seed.myself = false;
        seed.next_dial = now
            + match how {
                ConnectionEnd::Said(CloseReason::Full, _) => rng.between(CROWDED, 3 * CROWDED),
                _ if eager && now < EAGER_FOR => EAGER.min(self.delay.0),
                _ => seed.backoff.next(self.delay, rng),
            };
        if how.is_on_purpose() && seed.problem.as_ref() != Some(&text) {
            out.push(Effect::Notice(format!("cannot connect to {addr}: {text}")));
        }
        seed.problem = Some(text);
        self.count_refusal(now, how, |seed| seed.addr == addr, rng);
        self.names.doubt(addr);
        true
    }

    /// Postpones dials to the seeds of the node `id`, because a connection with it has ended. `stable` means that the
    /// link was up for a long time.
    pub(super) fn link_ended(
        &mut self,
        now: Time,
        id: NodeId,
        how: &ConnectionEnd,
        stable: bool,
        rng: &mut SeededRng,
    ) {
        for seed in self.seeds.iter_mut().filter(|seed| seed.id == Some(id)) {
            if stable {
                seed.backoff.shorten(self.delay.0);
            }
            seed.next_dial = seed.next_dial.max(now + seed.backoff.last());
            // An introduction ends without cards. The introduced nodes may have no link with the others.
            if matches!(how, ConnectionEnd::Said(CloseReason::Full, _))
                || matches!(how, ConnectionEnd::Said(CloseReason::Surplus, cards) if !cards.is_empty())
            {
                seed.full_until = now + rng.between(FULL, 3 * FULL);
            }
        }
        self.count_refusal(now, how, |seed| seed.id == Some(id), rng);
    }

    /// Postpones dials to the seeds of the node `id`, which has named other nodes to dial.
    pub(super) fn introduced_by(&mut self, now: Time, id: NodeId, rng: &mut SeededRng) {
        for seed in self.seeds.iter_mut().filter(|seed| seed.id == Some(id)) {
            seed.next_dial = now + rng.between(2 * CROWDED, 4 * CROWDED);
        }
    }

    fn count_refusal(
        &mut self,
        now: Time,
        how: &ConnectionEnd,
        which: impl Fn(&Seed) -> bool,
        rng: &mut SeededRng,
    ) {
        for seed in self.seeds.iter_mut().filter(|seed| which(seed)) {
            match how.is_on_purpose() {
                true => seed.refused(now, self.delay, rng),
                false => seed.refusals = 0,
            }
        }
    }

    /// Postpones dials to the seeds of the node `id`, because this node refuses it.
    pub(super) fn refused_here(&mut self, now: Time, id: NodeId, rng: &mut SeededRng) {
        for seed in self.seeds.iter_mut().filter(|seed| seed.id == Some(id)) {
            seed.refused(now, self.delay, rng);
        }
    }

    /// Marks the seeds with this address as leading to this node itself.
    pub(super) fn found_myself_at(&mut self, addr: SocketAddr) {
        for seed in self.seeds.iter_mut().filter(|seed| seed.addr == addr) {
            seed.myself = true;
        }
    }

    /// Adds a seed for each address that a name leads to, and removes seeds whose names lead elsewhere by now. A seed
    /// stays while it is being dialled, and while `is_settled` is true for its node.
    pub(super) fn follow_names(&mut self, now: Time, is_settled: impl Fn(&NodeId) -> bool) {
        if self.names.is_empty() {
            return;
        }
        let named = self.names.addrs();
        let busy = |seed: &Seed| {
            let settled = || seed.id.as_ref().is_some_and(&is_settled);
            seed.dialing.is_some() || !seed.myself && settled()
        };
        self.seeds.retain(|seed| seed.configured || named.contains(&seed.addr) || busy(seed));
        let known: BTreeSet<SocketAddr> = self.addrs().collect();
        let room = NAMED_MAX.saturating_sub(self.seeds.iter().filter(|s| !s.configured).count());
        let new = named.into_iter().filter(|addr| !known.contains(addr)).take(room);
        self.seeds.extend(new.map(|addr| Seed::new(addr, false, now, self.delay.0)));
    }

    /// Dials all seeds soon, because other nodes can be reached again.
    pub(super) fn dial_soon(&mut self, now: Time) {
        for seed in self.seeds.iter_mut().filter(|seed| !seed.myself) {
            seed.next_dial = now;
        }
    }

    /// Allows dials to the addresses at which this node itself answered. In another network, these addresses may belong
    /// to other nodes.
    pub(super) fn forget_myself(&mut self) {
        for seed in self.seeds.iter_mut().filter(|seed| seed.myself) {
            seed.next_dial = Time(0);
        }
    }

    /// Makes the waits between dials short again and looks up all names soon, because this machine has a new address.
    pub(super) fn network_changed(&mut self, now: Time) {
        for seed in &mut self.seeds {
            seed.backoff = Backoff::prompt(self.delay.0);
        }
        self.names.look_up_soon(now);
    }

    /// Plans immediate dials to the seeds that refused this node or were refused here, because the rules have changed.
    pub(super) fn retry_refused(&mut self, now: Time) {
        for seed in self.seeds.iter_mut().filter(|seed| seed.refusals > 0) {
            (seed.refusals, seed.next_dial) = (0, now);
        }
    }

    /// Applies changed pins, and dials all seeds again.
    pub(super) fn repin(&mut self, pins: &BTreeMap<SocketAddr, NodeId>) {
        self.pin(pins);
        for seed in &mut self.seeds {
            seed.problem = None;
            seed.next_dial = Time(0);
        }
    }

    /// Whether the node `id` was the last one to answer at a seed's address.
    pub(super) fn contains(&self, id: &NodeId) -> bool {
        self.seeds.iter().any(|seed| seed.id == Some(*id))
    }

    /// Whether a node at a seed's address has refused this node or was refused by it.
    pub(super) fn any_refused(&self) -> bool {
        self.seeds.iter().any(|seed| seed.refusals > 0)
    }

    pub(super) fn addrs(&self) -> impl Iterator<Item = SocketAddr> {
        self.seeds.iter().map(|seed| seed.addr)
    }

    /// Whether there is no other node to join: every name has an address, and every seed leads to this node itself.
    pub(super) fn has_nobody_to_join(&self) -> bool {
        self.names.missing().next().is_none() && self.seeds.iter().all(|seed| seed.myself)
    }

    /// The seeds where no node answered or that have a problem. Each comes with its address, whether it is being
    /// dialled, and the problem.
    pub(super) fn unsolved(&self) -> impl Iterator<Item = (SocketAddr, bool, Option<&String>)> {
        let shown = |seed: &&Seed| !seed.myself && (seed.id.is_none() || seed.problem.is_some());
        let seeds = self.seeds.iter().filter(shown);
        seeds.map(|seed| (seed.addr, seed.dialing.is_some(), seed.problem.as_ref()))
    }

    /// The problems of seeds and of their names, as text for people.
    pub(super) fn problems(&self) -> impl Iterator<Item = String> {
        self.names.problems().cloned().chain(self.seeds.iter().filter_map(Seed::problem))
    }
}

fn dialled_by(seeds: &mut [Seed], conn: ConnId) -> Option<&mut Seed> {
    seeds.iter_mut().find(|seed| seed.dialing.is_some_and(|(dial, _)| dial == conn))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DELAY: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(30));
    const ME: NodeId = NodeId([1; 32]);
    const BOB: NodeId = NodeId([2; 32]);

    fn addr(n: u8) -> SocketAddr {
        SocketAddr::from(([192, 0, 2, n], 8100))
    }

    fn seeds(count: u8) -> Seeds {
        let home = LocalNode {
            me: ME,
            start_ms: 0,
            listen: addr(0),
            advertise: Vec::new(),
            seeds: (1..=count).map(addr).collect(),
            names: Vec::new(),
        };
        Seeds::new(&home, DELAY)
    }

    fn alone(now: Time) -> SeedTiming {
        SeedTiming { now, alone: true, not_before: Time(0), all_at_once: false }
    }

    /// Dials the seeds that are due, and returns the number of dials.
    fn dial(seeds: &mut Seeds, timing: SeedTiming, linked: Option<NodeId>) -> u64 {
        let mut dials = 0;
        let settled = |id: &NodeId| linked == Some(*id);
        seeds.dial_due(timing, settled, &mut SeededRng::new(1), |_| {
            dials += 1;
            Some(dials)
        });
        dials
    }

    /// Ends the first dial with a failure.
    fn fail(seeds: &mut Seeds, now: Time, how: &ConnectionEnd, rng: &mut SeededRng) {
        seeds.dial_failed(now, 1, (how, String::new()), false, rng, &mut Vec::new());
    }

    #[test]
    fn a_lonely_node_dials_two_more_seeds_when_the_first_ones_are_silent() {
        let mut seeds = seeds(5);
        let start = Time::from_ms(1000);
        assert_eq!(dial(&mut seeds, alone(start), None), 2);
        assert_eq!(seeds.next_dial(alone(start), |_| false), Some(start + NEXT_AFTER));
        assert_eq!(dial(&mut seeds, alone(start + NEXT_AFTER), None), 2);
        let linked = SeedTiming { alone: false, ..alone(start + NEXT_AFTER) };
        assert_eq!(seeds.next_dial(linked, |_| false), None, "a dial has to end first");
    }

    #[test]
    fn refusals_double_the_wait_and_a_linked_seed_is_not_dialled() {
        let (mut seeds, mut rng, mut out) = (seeds(1), SeededRng::new(1), Vec::new());
        let mut now = Time::from_ms(10_000);
        let banned = ConnectionEnd::Said(CloseReason::Banned, Vec::new());
        for _ in 0..12 {
            assert_eq!(dial(&mut seeds, alone(now), None), 1);
            assert!(seeds.dial_failed(now, 1, (&banned, String::new()), false, &mut rng, &mut out));
            now = seeds.next_dial(alone(now), |_| false).expect("it is tried for ever");
        }
        assert_eq!(out.len(), 1, "the log says it once");
        let before = now;
        assert_eq!(dial(&mut seeds, alone(now), None), 1);
        seeds.dial_failed(now, 1, (&banned, String::new()), false, &mut rng, &mut out);
        now = seeds.next_dial(alone(now), |_| false).expect("a time");
        assert!(now.since(before) >= DELAY.1 / 2);
        assert_eq!(dial(&mut seeds, alone(now), None), 1);
        seeds.answered(now, 1, BOB, ME, &mut rng);
        assert_eq!(dial(&mut seeds, alone(now + DELAY.1), Some(BOB)), 0);
        assert!(seeds.contains(&BOB));
    }

    #[test]
    fn a_seed_that_is_offline_has_not_refused() {
        let (mut seeds, mut rng) = (seeds(1), SeededRng::new(1));
        let now = Time::from_ms(10_000);
        seeds.linked(BOB, Some(addr(1)));
        assert_eq!(dial(&mut seeds, alone(now), None), 1);
        fail(&mut seeds, now, &ConnectionEnd::Refused, &mut rng);
        assert_eq!((seeds.problems().count(), seeds.any_refused()), (1, false));
        let later = now + DELAY.1;
        assert_eq!(dial(&mut seeds, alone(later), None), 1);
        fail(&mut seeds, later, &ConnectionEnd::WrongNetwork, &mut rng);
        assert!(seeds.any_refused());
    }

    #[test]
    fn a_failed_dial_is_no_problem_once_another_dial_has_linked_there() {
        let (mut seeds, mut rng) = (seeds(1), SeededRng::new(1));
        let now = Time::from_ms(10_000);
        assert_eq!(dial(&mut seeds, alone(now), None), 1);
        fail(&mut seeds, now, &ConnectionEnd::Refused, &mut rng);
        seeds.linked(BOB, Some(addr(2)));
        assert_eq!(seeds.problems().count(), 1);
        seeds.linked(BOB, Some(addr(1)));
        assert_eq!((seeds.problems().count(), seeds.unsolved().count()), (0, 0));
    }

    #[test]
    fn a_node_with_links_leaves_a_full_seed_alone() {
        let (mut seeds, mut rng) = (seeds(1), SeededRng::new(1));
        let now = Time::from_ms(1000);
        assert_eq!(dial(&mut seeds, alone(now), None), 1);
        seeds.answered(now, 1, BOB, ME, &mut rng);
        let full = ConnectionEnd::Said(CloseReason::Full, Vec::new());
        seeds.link_ended(now, BOB, &full, false, &mut rng);
        let next = |timing| seeds.next_dial(timing, |_| false).expect("a time");
        assert!(next(alone(now)) <= now + DELAY.0 * 3);
        assert!(next(SeedTiming { alone: false, ..alone(now) }) >= now + FULL);
    }
}
