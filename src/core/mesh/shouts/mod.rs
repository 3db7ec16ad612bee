//! Delivers each shout once and in its author's order, or reports that it was missed.
//!
//! Shouts spread like pings, which is fast but may lose or reorder them. So each node tells its
//! neighbors how far it is in each series until they confirm it, and a neighbor that is behind
//! requests the rest. Nothing is sent while nobody shouts.

mod buffer;
mod confirmations;
mod message;
mod neighbors;
mod numbering;
mod pacer;
mod series;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::List;

use self::buffer::{Buffer, KEEP_MS};
use self::confirmations::{CONFIRM_WAIT, Confirmations};
use self::message::ENTRIES_MAX;
pub use self::message::{Held, Position, SeriesId, ShoutMessage};
use self::neighbors::Neighbors;
pub(super) use self::numbering::{BroadcastCounter, number_of};
pub(super) use self::pacer::Pacer;
pub use self::pacer::TooManyShouts;
use self::series::{Arrival, Mark, Series};
use super::gossip::BATCH_BYTES;
use super::graph::Graph;
use super::record::{Record, SignedRecord};
use super::{NodeId, Time};

/// How long a gap without progress holds back later shouts.
const GAP_WAIT: Duration = Duration::from_secs(30);
/// Replaces [`GAP_WAIT`] if no neighbor can repair, so that only a late shout can fill the gap.
const LATE_WAIT: Duration = Duration::from_secs(1);
/// How long a request may be unanswered before another neighbor is asked.
const REQUEST_WAIT: Duration = Duration::from_millis(400);
/// Older shouts do not count as missed. A series that has ended is remembered for twice as long.
const REPORT_MS: i64 = 24 * 3600 * 1000;
const SWEEP_EVERY: Duration = Duration::from_hours(1);
/// Maximum number of series. The one with the oldest shout makes room.
const SERIES_MAX: usize = 8192;
/// Maximum size of the shouts that wait behind gaps.
const EARLY_BYTES_MAX: usize = 4 << 20;

#[derive(Debug)]
pub(super) enum ShoutEffect {
    Send(NodeId, ShoutMessage),
    Deliver { record: Record, hops: u8 },
    Missed { from: NodeId, count: u32 },
}

/// The present moment, on the timer and on the clock of [`Mark`].
#[derive(Clone, Copy)]
pub(super) struct Moment {
    time: Time,
    ms: i64,
}

impl Moment {
    pub fn new(time: Time, graph: &Graph) -> Moment {
        Moment { time, ms: graph.running_ms(time).cast_signed() }
    }

    /// Shouts from before this time were not meant for this node.
    fn horizon_ms(self) -> i64 {
        (self.ms - REPORT_MS).max(0)
    }
}

/// A series in which this node is behind.
#[derive(Debug)]
struct Gap {
    deadline: Time,
    /// The neighbor that was asked last, and when.
    asked: Option<(NodeId, Time)>,
}

/// The shouts from, to and through this node.
#[derive(Debug, Default)]
pub(super) struct Shouts {
    series: BTreeMap<SeriesId, Series>,
    gaps: BTreeMap<SeriesId, Gap>,
    early_bytes: usize,
    buffer: Buffer,
    neighbors: Neighbors,
    confirmations: Confirmations,
    next_sweep: Time,
    effects: Vec<ShoutEffect>,
}

/// The series and the number of a shout.
fn place_of(record: &Record) -> Option<(SeriesId, u32)> {
    let number = number_of(record.broadcast()?)?;
    Some((SeriesId { author: record.id(), epoch: record.ver().epoch }, number))
}

impl Shouts {
    pub fn take_effects(&mut self) -> Vec<ShoutEffect> {
        std::mem::take(&mut self.effects)
    }

    /// Handles a new link. Whatever was sent on an earlier one may be lost.
    pub fn link_up(&mut self, peer: NodeId) {
        let begun = self.series.iter().filter(|(_, series)| series.done.number > 0);
        self.neighbors.insert(peer, begun.map(|(id, _)| *id).collect());
    }

    pub fn link_down(&mut self, peer: &NodeId) {
        self.neighbors.remove(peer);
    }

    /// Handles a shout of this node, and asks the neighbors to confirm it at once.
    pub fn insert_own(&mut self, now: Moment, ticket: u64, record: Record) {
        let Some((id, number)) = place_of(&record) else { return };
        self.confirmations.sent(ticket, id, number, now.time + CONFIRM_WAIT);
        self.insert(now, record, 0, 0);
        self.neighbors.hurry(now.time);
    }

    /// The ticket of an own shout whose caller need not wait any more, and whether it is confirmed.
    pub fn pop_answer(&mut self, now: Time) -> Option<(u64, bool)> {
        self.confirmations.pop_answer(now)
    }

    /// How many of this node's shouts no neighbor has confirmed.
    pub fn unconfirmed(&self) -> usize {
        self.confirmations.unconfirmed()
    }

    /// Handles a verified record. Only a shout counts.
    pub fn insert(&mut self, now: Moment, record: Record, hops: u8, age_ms: u64) {
        let Some((id, number)) = place_of(&record) else { return };
        if !self.has_room_for(&id) {
            let oldest = self.series.iter().min_by_key(|(_, s)| (s.delivered > 0, s.known.sent_ms));
            if let Some(oldest) = oldest.map(|(id, _)| *id) {
                self.forget(&oldest);
            }
        }
        let mark = Mark::of(Position { number, age_ms }, now.ms);
        let is_overtaken = self.is_overtaken(id);
        let series = self.series.entry(id).or_default();
        if is_overtaken {
            return self.skip(now, id, mark);
        }
        if series.is_new(number) {
            self.early_bytes += record.signed().size();
            series.insert(Arrival { mark, record, hops });
            self.advance(now, id);
        }
        while self.early_bytes > EARLY_BYTES_MAX
            && let Some(last) = self.series.get_mut(&id).and_then(Series::pop_last)
        {
            self.early_bytes -= last.record.signed().size();
        }
    }

    /// Handles a message. `open` verifies a shout.
    pub fn receive(
        &mut self,
        now: Moment,
        peer: NodeId,
        message: ShoutMessage,
        mut open: impl FnMut(&Arc<SignedRecord>) -> Option<Record>,
    ) {
        if !self.neighbors.contains(&peer) {
            return;
        }
        match message {
            ShoutMessage::Have(positions) => self.compare(now, peer, &positions),
            ShoutMessage::Confirm(entries) => {
                for (id, held) in entries.iter() {
                    self.confirmations.confirm(*id, *held);
                    self.confirmed(&peer, id, held.last);
                }
            }
            ShoutMessage::Want { series, after, within_ms } => {
                let repair = self.repair(now, series, after, within_ms);
                self.effects.push(ShoutEffect::Send(peer, repair));
            }
            ShoutMessage::Repair { series: id, .. } if !self.gaps.contains_key(&id) => {}
            ShoutMessage::Repair { series: id, omitted, shouts } => {
                let before = self.done(&id);
                if let Some(omitted) = omitted {
                    self.learn(now, id, omitted);
                }
                let hops = if id.author == peer { 1 } else { 2 };
                for (age_ms, signed) in shouts.iter() {
                    let Some(record) = open(signed) else { break };
                    self.insert(now, record, hops, *age_ms);
                }
                if self.done(&id) > before {
                    self.request(now, peer, id);
                }
            }
        }
    }

    pub fn next_wake(&self) -> Option<Time> {
        let gaps = self.gaps.values().map(|gap| gap.deadline);
        gaps.chain(self.neighbors.next_due()).chain(self.confirmations.next_due()).min()
    }

    pub fn wake(&mut self, now: Moment, graph: &Graph) {
        let overdue = self.gaps.iter().filter(|(_, gap)| gap.deadline <= now.time);
        for id in overdue.map(|(id, _)| *id).collect::<Vec<_>>() {
            // Giving up one gap can close another.
            if self.gaps.get(&id).is_some_and(|gap| gap.deadline <= now.time)
                && let Some(series) = self.series.get(&id)
            {
                let end = series.end_of_gap();
                self.give_up_earlier_runs(now, id);
                self.gaps.remove(&id);
                self.skip(now, id, end);
            }
        }
        for (peer, ids) in self.neighbors.take_due(now.time) {
            let position = |id| Some((id, self.series.get(&id)?.done.position(now.ms)));
            let have = ShoutMessage::Have(List::first_of(ids.into_iter().filter_map(position)));
            self.effects.push(ShoutEffect::Send(peer, have));
        }
        self.evict(now);
        if now.time >= self.next_sweep {
            self.next_sweep = now.time + SWEEP_EVERY;
            self.forget_ended(now, graph);
        }
    }

    fn has_room_for(&self, id: &SeriesId) -> bool {
        self.series.len() < SERIES_MAX || self.series.contains_key(id)
    }

    fn done(&self, id: &SeriesId) -> u32 {
        self.series.get(id).map_or(0, |series| series.done.number)
    }

    /// Whether a shout from a later run of the author has been delivered.
    fn is_overtaken(&self, id: SeriesId) -> bool {
        let mut later = self.series.range(id..=SeriesId { epoch: u64::MAX, ..id });
        later.any(|(other, series)| *other != id && series.delivered > 0)
    }

    fn confirmed(&mut self, peer: &NodeId, id: &SeriesId, number: u32) {
        if number >= self.done(id) {
            self.neighbors.confirmed(peer, id);
        }
    }

    /// Confirms the positions of a neighbor that this node has reached, and requests the others.
    fn compare(&mut self, now: Moment, peer: NodeId, positions: &[(SeriesId, Position)]) {
        let mut reached = Vec::new();
        for (id, position) in positions.iter().copied() {
            if self.has_room_for(&id) {
                self.learn(now, id, position);
            }
            // A position does not say what the neighbor has skipped, which the author must know.
            if !self.confirmations.awaits(id) {
                self.confirmed(&peer, &id, position.number);
            }
            if self.done(&id) >= position.number || !self.has_room_for(&id) {
                let last = position.number;
                let after = self.series.get(&id).map_or(last, |series| series.omitted.number);
                reached.push((id, Held { after, last }));
            } else {
                self.request(now, peer, id);
            }
        }
        if !reached.is_empty() {
            let confirm = ShoutMessage::Confirm(List::first_of(reached));
            self.effects.push(ShoutEffect::Send(peer, confirm));
        }
    }

    /// Notes that a shout exists. It is not awaited if it is too old to be wanted or kept.
    fn learn(&mut self, now: Moment, id: SeriesId, position: Position) {
        let mark = Mark::of(position, now.ms);
        self.series.entry(id).or_default().learn(mark);
        if mark.sent_ms < now.horizon_ms() || now.ms - mark.sent_ms >= KEEP_MS {
            self.skip(now, id, mark);
        } else {
            self.advance(now, id);
        }
    }

    /// Asks a neighbor, unless a request is under way. Neighbors that do not help take turns.
    fn request(&mut self, now: Moment, peer: NodeId, id: SeriesId) {
        let after = self.done(&id);
        let Some(gap) = self.gaps.get_mut(&id) else { return };
        let wait = |asked| if asked == peer { 6 * REQUEST_WAIT } else { REQUEST_WAIT };
        if gap.asked.is_none_or(|(asked, at)| now.time >= at + wait(asked)) {
            gap.asked = Some((peer, now.time));
            let within_ms = (now.ms - now.horizon_ms()).cast_unsigned();
            let want = ShoutMessage::Want { series: id, after, within_ms };
            self.effects.push(ShoutEffect::Send(peer, want));
        }
    }

    fn repair(&mut self, now: Moment, id: SeriesId, after: u32, within_ms: u64) -> ShoutMessage {
        self.evict(now);
        let mut omitted = self.series.get(&id).map(|series| series.omitted).unwrap_or_default();
        let mut shouts = Vec::new();
        let mut bytes = 0;
        for (mark, signed) in self.buffer.after(id, after) {
            let age_ms = mark.position(now.ms).age_ms;
            if age_ms > within_ms {
                omitted = *mark;
            } else if bytes < BATCH_BYTES && shouts.len() < ENTRIES_MAX {
                bytes += signed.size();
                shouts.push((age_ms, signed.clone()));
            } else {
                break;
            }
        }
        let omitted = (omitted.number > after).then(|| omitted.position(now.ms));
        ShoutMessage::Repair { series: id, omitted, shouts: List::first_of(shouts) }
    }

    /// Gives up the shouts up to a mark, and reports them if they were meant for this node.
    fn skip(&mut self, now: Moment, id: SeriesId, mark: Mark) {
        let Some(series) = self.series.get_mut(&id) else { return };
        // Without a neighbor to ask, a series begins with the first shout that arrives.
        let is_beginning = series.done.number == 0 && self.neighbors.is_empty();
        let count = series.skip_to(mark);
        if count > 0 {
            if mark.sent_ms >= now.horizon_ms() && !(is_beginning && series.is_waiting()) {
                self.effects.push(ShoutEffect::Missed { from: id.author, count });
            }
            self.progressed(now, id);
        }
        self.advance(now, id);
    }

    /// Keeps a series from waiting for longer than its own deadline.
    fn give_up_earlier_runs(&mut self, now: Moment, id: SeriesId) {
        let earlier = self.gaps.range(SeriesId { epoch: 0, ..id }..id);
        let ends = earlier.filter_map(|(id, _)| Some((*id, self.series.get(id)?.known)));
        for (id, known) in ends.collect::<Vec<_>>() {
            self.skip(now, id, known);
        }
    }

    fn progressed(&mut self, now: Moment, id: SeriesId) {
        self.gaps.remove(&id);
        self.neighbors.advanced(now.time, id);
    }

    /// Delivers what is ready in a series, and in the later ones that have waited for it.
    fn advance(&mut self, now: Moment, id: SeriesId) {
        let later = self.gaps.range(id..=SeriesId { epoch: u64::MAX, ..id }).map(|(id, _)| *id);
        for id in [id].into_iter().chain(later).collect::<Vec<_>>() {
            // A run that was overtaken has nothing left to deliver, so it holds nothing back.
            let earlier = self.gaps.range(SeriesId { epoch: 0, ..id }..id).next_back();
            let must_wait = earlier.is_some_and(|(earlier, _)| !self.is_overtaken(*earlier));
            while !must_wait
                && let Some(arrival) = self.series.get_mut(&id).and_then(Series::pop_ready)
            {
                let Arrival { mark, record, hops } = arrival;
                self.early_bytes -= record.signed().size();
                self.buffer.insert(id, mark, record.signed().clone());
                self.effects.push(ShoutEffect::Deliver { record, hops });
                self.progressed(now, id);
            }
            if self.series.get(&id).is_some_and(Series::is_waiting) {
                let wait = if self.neighbors.is_empty() { LATE_WAIT } else { GAP_WAIT };
                self.gaps.entry(id).or_insert(Gap { deadline: now.time + wait, asked: None });
                break;
            }
            self.gaps.remove(&id);
        }
        self.evict(now);
    }

    fn evict(&mut self, now: Moment) {
        while let Some((id, mark)) = self.buffer.evict(now.ms) {
            if let Some(series) = self.series.get_mut(&id) {
                series.omitted = series.omitted.max(mark);
            }
        }
    }

    fn forget_ended(&mut self, now: Moment, graph: &Graph) {
        let ended = self.series.iter().filter(|(id, series)| {
            now.ms - series.known.sent_ms > 2 * REPORT_MS
                && graph.card(&id.author).is_none_or(|card| card.ver().epoch != id.epoch)
        });
        for id in ended.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.forget(&id);
        }
    }

    fn forget(&mut self, id: &SeriesId) {
        let Some(mut series) = self.series.remove(id) else { return };
        while let Some(arrival) = series.pop_last() {
            self.early_bytes -= arrival.record.signed().size();
        }
        self.gaps.remove(id);
        self.neighbors.forget(id);
    }
}
