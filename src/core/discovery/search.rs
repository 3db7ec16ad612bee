//! The search for one device: publishes where this device is, and watches for the other's record.
//!
//! The two need no common clock to dial together. Each new record, whether written or read, makes a
//! device dial for longer than the other takes to notice that record, so their dials overlap.

use std::net::SocketAddr;
use std::time::Duration;

use kith_base::backoff;
use kith_base::wire::bounded::List;
use kith_mesh::ip_scope::is_public;
use kith_mesh::peers::{Location, PUNCHING_PORTS, Punching};
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::{NodeId, Time};

use crate::Effect;
use crate::dht::{Dht, POLLED, Returned};
use crate::finder::Target;
use crate::krpc::{DhtId, Item};
use crate::record::{AddressRecord, DAY_MS, Slot};

/// The wait after the first round, and the longest one. A round finds the holders of both slots and
/// writes a new record. Nodes keep a record for about two hours.
const ROUND_EVERY: (Duration, Duration) = (Duration::from_secs(90), Duration::from_mins(30));
/// The same for rounds that no node has answered.
const RETRY_EVERY: (Duration, Duration) = (Duration::from_secs(5), Duration::from_mins(2));
/// The shortest time between two rounds that the DHT's nodes can cause.
const ROUND_GAP: Duration = Duration::from_secs(60);
/// A device that has written no record for this long is off.
const SILENT_AFTER: Duration = Duration::from_mins(35);
/// Both devices often begin together. So the first polls follow quickly, and the wait between two
/// is then the age of the search, divided by this number.
const POLL_DIVISOR: u32 = 6;
const POLL_EVERY_MIN: Duration = Duration::from_secs(2);
/// Dialling lasts for two of the other's polls, and this much more, up to a limit.
const PUNCHING_MARGIN: Duration = Duration::from_secs(15);
const PUNCHING_MAX: Duration = Duration::from_mins(15);

/// What all searches share during a turn.
pub struct Turn<'a> {
    pub now: Time,
    pub unix_ms: u64,
    pub me: NodeId,
    pub port: u16,
    /// The addresses at which this device knows itself to listen, the best first.
    pub addrs: &'a [SocketAddr],
    pub dhts: &'a mut [Dht; 2],
    pub rng: &'a mut SeededRng,
    pub out: &'a mut Vec<Effect>,
}

impl Turn<'_> {
    /// Public addresses come first, because the other device is probably elsewhere. A private one
    /// helps two devices behind one router.
    fn listening_addrs(&self) -> Vec<SocketAddr> {
        let (mut public, private): (Vec<SocketAddr>, Vec<SocketAddr>) =
            self.addrs.iter().partition(|addr| is_public(addr.ip()));
        for outside in self.dhts.iter().filter_map(Dht::outside) {
            // The router may forward the port without having been asked.
            let at = public.iter().position(|addr| addr.ip() == outside.ip);
            let addr = at.map_or((outside.ip, self.port).into(), |at| public.remove(at));
            public.insert(0, addr);
        }
        public.truncate(crate::record::ADDRS_MAX - private.len().min(1));
        [public, private].concat()
    }
}

/// The other device's latest record.
#[derive(Debug)]
struct Read {
    seq: i64,
    record: AddressRecord,
    at: Time,
}

#[derive(Debug)]
pub struct Search {
    pub target: Target,
    day: u64,
    own: Slot,
    theirs: Slot,
    written: Option<(AddressRecord, Item)>,
    /// The highest number in our slot so far. A clock that has gone back must not undercut it.
    highest_seq: i64,
    /// Whether a new record is due even if it says the same.
    is_rewrite_due: bool,
    read: Option<Read>,
    /// Whether either record has changed since the last report.
    has_news: bool,
    /// Our port for hole punching, and until when it may be in use.
    punching: (u16, Time),
    began: Time,
    /// When the last round began, and whether it still runs.
    round: (Time, bool),
    next_round: Time,
    /// The numbers of rounds in a row that have worked, and that have failed.
    successes: u32,
    failures: u32,
    next_poll: Time,
}

impl Search {
    /// A search whose first round is at `begins`.
    pub fn new(target: Target, unix_ms: u64, begins: Time) -> Search {
        let day = unix_ms / DAY_MS;
        let [own, theirs] = target.pairing.slots(day);
        Search {
            target,
            day,
            own,
            theirs,
            written: None,
            highest_seq: 0,
            is_rewrite_due: false,
            read: None,
            has_news: false,
            punching: (0, Time(0)),
            began: begins,
            round: (begins, false),
            next_round: begins,
            successes: 0,
            failures: 0,
            next_poll: begins + POLL_EVERY_MIN,
        }
    }

    pub fn has_slot(&self, target: &DhtId) -> bool {
        [self.own.target, self.theirs.target].contains(target)
    }

    /// Whether its slots are those of another day.
    pub fn is_outdated(&self, unix_ms: u64) -> bool {
        self.day != unix_ms / DAY_MS
    }

    /// Whether the last round has reached no node.
    pub fn is_failing(&self) -> bool {
        self.failures > 0
    }

    pub fn next_wake(&self) -> Time {
        self.next_round.min(self.next_poll)
    }

    /// Takes an item from one of its slots.
    pub fn take(&mut self, now: Time, Returned { target, seq, value }: &Returned) {
        if *target == self.own.target {
            let is_written = self.written.as_ref().is_some_and(|(_, item)| item.value == *value);
            if !is_written && *seq >= self.highest_seq && self.own.open(*seq, value).is_some() {
                self.highest_seq = *seq;
                self.is_rewrite_due = true;
            }
            return;
        }
        // A lower number counts after a silence, because the writer's clock may have gone back.
        let is_news = self.read.as_ref().is_none_or(|read| {
            *seq > read.seq || *seq < read.seq && now.since(read.at) >= SILENT_AFTER
        });
        if is_news
            && let Some(record) = self.theirs.open(*seq, value)
            && self.target.peer.is_none_or(|peer| peer == record.from)
        {
            self.read = Some(Read { seq: *seq, record, at: now });
            self.has_news = true;
        }
    }

    /// Does what is due. `poll_every`: the longest wait between two polls.
    pub fn advance(&mut self, poll_every: Duration, turn: &mut Turn) {
        // Both may find that a round is due now.
        self.write(poll_every, turn);
        self.review_round(poll_every, turn);
        if turn.now >= self.next_round {
            self.begin_round(turn);
            // It ends at once if there is nobody to ask.
            self.review_round(poll_every, turn);
        }
        if turn.now >= self.next_poll {
            let known = self.read.as_ref().map(|read| read.seq);
            for dht in turn.dhts.iter_mut() {
                dht.poll(turn.now, self.theirs.target, known, turn.out);
            }
            let wait = turn.now.since(self.began) / POLL_DIVISOR;
            self.next_poll = turn.now + wait.clamp(POLL_EVERY_MIN, poll_every);
        }
        if std::mem::take(&mut self.has_news) {
            self.report(turn);
        }
    }

    fn begin_round(&mut self, turn: &mut Turn) {
        let now = turn.now;
        if self.successes == 0 {
            self.began = now;
        }
        // A new port gets around one that is taken, here or on the router.
        if now >= self.punching.1 {
            self.punching.0 = *PUNCHING_PORTS.start() + turn.rng.index(PUNCHING_PORTS.len()) as u16;
        }
        for dht in turn.dhts.iter_mut() {
            dht.look_up(now, self.theirs.target, turn.out);
            dht.look_up(now, self.own.target, turn.out);
        }
        self.round = (now, true);
        self.is_rewrite_due = true;
        self.next_round = now + backoff::after(ROUND_EVERY.0, self.successes, ROUND_EVERY.1);
    }

    /// Publishes a new record if one is due, or if this device has moved.
    fn write(&mut self, poll_every: Duration, turn: &mut Turn) {
        if turn.dhts.iter().all(|dht| dht.holders(&self.own.target) == 0) {
            return;
        }
        let outside = turn.dhts.iter().filter_map(Dht::outside);
        let punchable = outside.filter(|outside| outside.keeps_ports);
        let record = AddressRecord {
            from: turn.me,
            addrs: List::first_of(turn.listening_addrs()),
            punches_from: List::first_of(punchable.map(|one| (one.ip, self.punching.0).into())),
            looks_every_s: u16::try_from(poll_every.as_secs()).unwrap_or(u16::MAX),
        };
        let is_written = self.written.as_ref().is_some_and(|(written, _)| *written == record);
        if std::mem::take(&mut self.is_rewrite_due) || !is_written {
            self.highest_seq =
                self.own.seq_at(turn.unix_ms).max(self.highest_seq.saturating_add(1));
            let item = self.own.seal(self.highest_seq, &record);
            self.written = Some((record, item));
            self.has_news = true;
        }
        let Some((_, item)) = &self.written else { return };
        for dht in turn.dhts.iter_mut() {
            if !dht.store(turn.now, self.own.target, item, turn.out) {
                self.next_round = self.next_round.min(turn.now.max(self.round.0 + ROUND_GAP));
            }
        }
    }

    /// Ends a round whose lookups have ended, and brings the next one forward if need be.
    fn review_round(&mut self, poll_every: Duration, turn: &mut Turn) {
        let slots = [self.own.target, self.theirs.target];
        let most_holders = |slot| turn.dhts.iter().map(|dht| dht.holders(slot)).max();
        if !self.round.1 {
            if self.successes > 0 && most_holders(&self.theirs.target) < Some(POLLED) {
                self.next_round = self.next_round.min(turn.now.max(self.round.0 + ROUND_GAP));
            }
            return;
        }
        if turn.dhts.iter().any(|dht| slots.iter().any(|slot| dht.is_looking_up(slot))) {
            return;
        }
        self.round.1 = false;
        if slots.iter().all(|slot| most_holders(slot) > Some(0)) {
            self.successes += 1;
            self.failures = 0;
            self.next_poll = self.next_poll.min(turn.now + POLL_EVERY_MIN);
            return;
        }
        let longest = RETRY_EVERY.1.max(poll_every);
        self.next_round = turn.now + backoff::after(RETRY_EVERY.0, self.failures, longest);
        self.next_poll = self.next_round;
        self.successes = 0;
        self.failures += 1;
        // The hosts may have new addresses, or their names could not be resolved.
        turn.out.push(Effect::ResolveHosts);
    }

    /// Has the other device dialled, unless it is off.
    fn report(&mut self, turn: &mut Turn) {
        let read = self.read.as_ref().filter(|read| turn.now.since(read.at) < SILENT_AFTER);
        let Some(Read { record: theirs, .. }) = read else { return };
        let punching = self.written.as_ref().map(|(ours, _)| {
            let has_version =
                |addr: &SocketAddr| ours.punches_from.iter().any(|a| a.is_ipv4() == addr.is_ipv4());
            let polls = 2 * Duration::from_secs(theirs.looks_every_s.into());
            Punching {
                port: self.punching.0,
                addrs: theirs.punches_from.iter().copied().filter(has_version).collect(),
                within: PUNCHING_MAX.min(polls + PUNCHING_MARGIN),
            }
        });
        if let Some(punching) = &punching {
            self.punching.1 = turn.now + punching.within;
        }
        // Whoever has an invitation is no member yet, and must not aim dials at the LAN.
        let may_dial = |addr: &SocketAddr| self.target.peer.is_some() || is_public(addr.ip());
        let addrs = theirs.addrs.iter().copied().filter(may_dial).collect();
        turn.out.push(Effect::Located(Location { peer: theirs.from, addrs, punching }));
    }
}
