//! Decides when our card and our link state are signed again and announced.

use std::net::SocketAddr;
use std::time::Duration;

use kith_base::wire::bounded::{Blob, Text};

use super::Effect;
use super::own_records::OwnRecords;
use crate::Time;
use crate::graph::Graph;
use crate::links::Links;
use crate::neighbor_selection::{FULL_UP_TO, LinkCapacity};
use crate::record::{CARD_KEYS_BYTES_MAX, CAST_BYTES_MAX, LinkState, Record};
use crate::tags::Tags;

/// How long an urgent change waits for other changes to be announced with it. A change is urgent if it may decide
/// whether a node is alive.
const COALESCE: Duration = Duration::from_millis(20);
/// How long changed mail keys wait to be announced. While mailboxes for us are found, our keys change a few times in a
/// row. These changes are announced together.
const COALESCE_KEYS: Duration = Duration::from_secs(3);
/// Replaces [`COALESCE_KEYS`] in a partial mesh, where new cards of all nodes would delay the start of the network.
const COALESCE_KEYS_PARTIAL: Duration = Duration::from_secs(20);
/// While changes keep coming, the pause between two announcements doubles, up to a maximum. After [`QUIET`] it is short
/// again. The maximum is this time for each link, but not more than [`PAUSE_MAX`]. It grows with the number of links,
/// because a link state has one entry for each link and is sent over each link. (A fixed budget of announcements would
/// be worse. A cold start would use it up within a tenth of a second, and the news of a crash right after the start
/// would wait a whole second.)
const PAUSE_PER_LINK: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// In a large network, the maximum pause may be longer: this time for each node of the network, but not more than
/// [`PAUSE_PER_NODE_MAX`].
const PAUSE_PER_NODE: Duration = Duration::from_millis(4);
const PAUSE_PER_NODE_MAX: Duration = Duration::from_secs(5);
/// A change that is not urgent waits for [`longest_pause`] divided by this number. Several links often change at once,
/// and are then announced together.
const COALESCE_PART: u32 = 8;
/// If nothing changes for this long after an announcement, the next pause is short again.
const QUIET: Duration = Duration::from_secs(2);
/// Changes that are not urgent wait for this many pauses in a network of more than [`FULL_UP_TO`] nodes. While a large
/// network starts, each node makes its links one after the other, and every announcement costs all nodes a verified
/// signature.
const PATIENCE: u32 = 4;
/// How long an introduced node leaves its crowd for the handshakes, for each node, and how much longer it waits for
/// missing links.
const LINKING_PER_NODE: Duration = Duration::from_millis(8);
const LINKING_LATE: Duration = Duration::from_secs(2);
/// Time after which even unchanged records are signed again, so that no node forgets them.
const REFRESH: Duration = Duration::from_mins(15);
/// That time is at least this long for each live node, because every node receives the records of all others.
const REFRESH_PER_NODE: Duration = Duration::from_secs(90);

/// Changes of our links that are not announced yet.
#[derive(Clone, Copy, Debug)]
struct PendingAnnouncement {
    since: Time,
    /// When to announce the changes, unless the pause lasts longer.
    due: Time,
    /// How many pauses must have passed since the last announcement.
    pauses: u32,
}

pub(super) struct Announcer {
    own: OwnRecords,
    /// How many links the next announcement waits for, and until when.
    awaited: Option<(usize, Time)>,
    links_pending: Option<PendingAnnouncement>,
    card_due: Option<Time>,
    round_trip_due: Option<Time>,
    announced_at: Time,
    /// Minimum time between the last announcement and the next one.
    pause: Duration,
    refreshed_at: Time,
    refresh_at: Time,
}

fn longest_pause(nodes: usize) -> Duration {
    let nodes = u32::try_from(nodes).unwrap_or(u32::MAX);
    PAUSE_PER_NODE.saturating_mul(nodes).min(PAUSE_PER_NODE_MAX)
}

/// How long a change that is not urgent waits for other changes. `nodes` is the size of the network.
fn coalesce(nodes: usize) -> Duration {
    (longest_pause(nodes) / COALESCE_PART).max(COALESCE)
}

impl Announcer {
    /// Signs our first records and puts them into the graph.
    pub(super) fn new(
        own: OwnRecords,
        graph: &mut Graph,
        links: &mut Links,
        capacity: LinkCapacity,
    ) -> Announcer {
        let mut announcer = Announcer {
            own,
            awaited: None,
            links_pending: None,
            card_due: None,
            round_trip_due: None,
            announced_at: Time(0),
            pause: COALESCE,
            refreshed_at: Time(0),
            refresh_at: Time(0) + REFRESH,
        };
        announcer.sign_card(Time(0), graph);
        announcer.sign_links(Time(0), graph, links, capacity);
        announcer
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.own.card.leaving
    }

    /// Makes our next card a goodbye, which is due now.
    pub(super) fn leave(&mut self, now: Time) {
        self.own.card.leaving = true;
        self.card_due = Some(now);
    }

    /// Puts other tags on our card. Returns whether to announce the card at once, as [`Announcer::set_addrs`] and
    /// [`Announcer::set_keys`] do.
    pub(super) fn set_tags(&mut self, now: Time, tags: Text<1024>, links: &Links) -> bool {
        self.own.card.tags = tags;
        self.card_changed(now, COALESCE, links)
    }

    /// Puts the tags about the member list on our card. Returns whether to announce the card now.
    pub(super) fn set_member_tags(&mut self, now: Time, tags: Text<1024>, links: &Links) -> bool {
        self.own.card.member_tags = tags;
        self.card_changed(now, COALESCE, links)
    }

    pub(super) fn user_tags(&self) -> &Tags {
        &self.own.card.user_tags
    }

    /// Puts the user's tags on our card. Returns whether to announce the card now.
    pub(super) fn set_user_tags(&mut self, now: Time, tags: Tags, links: &Links) -> bool {
        let before = std::mem::replace(&mut self.own.card.user_tags, tags);
        before != self.own.card.user_tags && self.card_changed(now, COALESCE, links)
    }

    /// Puts a health report on our card. Returns whether to announce the card now.
    pub(super) fn set_health(&mut self, now: Time, report: Text<1024>, links: &Links) -> bool {
        let before = std::mem::replace(&mut self.own.card.health, report);
        before != self.own.card.health && self.card_changed(now, COALESCE, links)
    }

    /// Puts on our card whether we carry streams between other nodes.
    pub(super) fn set_carries(&mut self, now: Time, carries: bool, links: &Links) {
        if carries != std::mem::replace(&mut self.own.card.carries, carries) {
            self.card_changed(now, COALESCE, links);
        }
    }

    pub(super) fn is_low_power(&self) -> bool {
        self.own.card.low_power
    }

    /// Puts on our card whether we are in low-power mode.
    pub(super) fn set_low_power(&mut self, now: Time, low_power: bool, links: &Links) {
        if low_power != std::mem::replace(&mut self.own.card.low_power, low_power) {
            self.card_changed(now, COALESCE, links);
        }
    }

    /// Puts on our card the addresses where we can be dialled.
    pub(super) fn set_addrs(&mut self, now: Time, addrs: Vec<SocketAddr>, links: &Links) -> bool {
        let before = std::mem::replace(&mut self.own.card.addrs, addrs);
        before != self.own.card.addrs && self.card_changed(now, COALESCE, links)
    }

    /// Puts other onion and mail keys on our card. The first keys are urgent, because without keys nobody can send us a
    /// letter.
    pub(super) fn set_keys(
        &mut self,
        now: Time,
        keys: Blob<CARD_KEYS_BYTES_MAX>,
        links: &Links,
        is_partial: bool,
    ) -> bool {
        let before = std::mem::replace(&mut self.own.card.keys, keys);
        let within = match is_partial {
            _ if before.is_empty() => COALESCE,
            true => COALESCE_KEYS_PARTIAL,
            false => COALESCE_KEYS,
        };
        before != self.own.card.keys && self.card_changed(now, within, links)
    }

    /// Plans to sign our card again within this time. Returns true if there are no links. The card must then be signed
    /// at once, because the first handshake needs it.
    fn card_changed(&mut self, now: Time, within: Duration, links: &Links) -> bool {
        let due = if links.is_empty() { now } else { now + within };
        self.card_due = Some(self.card_due.map_or(due, |at| at.min(due)));
        links.is_empty()
    }

    /// Plans an announcement, because our links have changed.
    pub(super) fn links_changed(&mut self, now: Time, graph: &Graph) {
        self.link_changed(now, false, graph);
    }

    /// Plans an announcement, because our link with a neighbor has changed. It is `urgent` if the change may decide
    /// whether the neighbor is alive.
    pub(super) fn link_changed(&mut self, now: Time, urgent: bool, graph: &Graph) {
        let due = now + if urgent { COALESCE } else { coalesce(graph.size()) };
        let pauses = if urgent || graph.size() <= FULL_UP_TO { 1 } else { PATIENCE };
        let new = PendingAnnouncement { since: now, due, pauses };
        let pending = self.links_pending.get_or_insert(new);
        (pending.due, pending.pauses) = (pending.due.min(due), pending.pauses.min(pauses));
    }

    /// Plans to announce a changed round trip by this time.
    pub(super) fn round_trip_changed(&mut self, due: Time) {
        self.round_trip_due = Some(self.round_trip_due.map_or(due, |at| at.min(due)));
    }

    /// Cancels that plan, because no change has lasted.
    pub(super) fn round_trips_returned(&mut self) {
        self.round_trip_due = None;
    }

    /// Announces nothing until there are this many links, and then both of our records. Returns the earliest time.
    pub(super) fn await_links(&mut self, now: Time, crowd: u8, links: usize) -> Time {
        self.announced_at = now + LINKING_PER_NODE * crowd.into();
        self.awaited = Some((links, self.announced_at + LINKING_LATE));
        self.card_due = Some(now);
        self.announced_at
    }

    /// Ends the wait of [`Announcer::await_links`] if there are enough links.
    pub(super) fn count_links(&mut self, links: &Links) {
        self.awaited.take_if(|(wanted, _)| links.confirmed().count() >= *wanted);
    }

    /// Handles a record with our id that came from another node. If that record is newer than our own records, we sign
    /// ours again.
    pub(super) fn met_copy(
        &mut self,
        now: Time,
        record: &Record,
        graph: &Graph,
        out: &mut Vec<Effect>,
    ) {
        if self.own.outbid(now, record, out) {
            self.sign_again(now, graph);
        }
    }

    fn sign_again(&mut self, now: Time, graph: &Graph) {
        self.card_due = Some(now);
        self.links_changed(now, graph);
    }

    /// Signs a ping, or a `shout` of a person.
    pub(super) fn sign_broadcast(&mut self, text: Text<CAST_BYTES_MAX>, shout: bool) -> Record {
        self.own.sign_broadcast(text, shout)
    }

    /// When to announce the pending changes.
    fn due(&self) -> Option<Time> {
        let after = |pauses| self.announced_at + self.pause * pauses;
        let links_due = self.links_pending.map(|pending| pending.due.max(after(pending.pauses)));
        let card_due = self.card_due.map(|due| due.max(after(1)));
        let due = links_due.into_iter().chain(card_due).min()?;
        Some(self.awaited.map_or(due, |(_, until)| due.max(until)))
    }

    pub(super) fn next_wake(&self) -> Option<Time> {
        // A refresh waits until a pending announcement is sent.
        let refresh = self.links_pending.is_none().then_some(self.refresh_at);
        [self.due(), refresh, self.round_trip_due, self.own.claim_at()].into_iter().flatten().min()
    }

    /// Whether to call [`Announcer::announce`] now.
    pub(super) fn wake(&mut self, now: Time, graph: &Graph, out: &mut Vec<Effect>) -> bool {
        if self.own.claim(now, out) {
            self.sign_again(now, graph);
        }
        let live = u32::try_from(graph.live_count()).unwrap_or(u32::MAX);
        self.refresh_at = self.refreshed_at + REFRESH.max(REFRESH_PER_NODE.saturating_mul(live));
        if self.round_trip_due.take_if(|due| now >= *due).is_some() || now >= self.refresh_at {
            self.links_changed(now, graph);
        }
        self.due().is_some_and(|at| now >= at)
    }

    /// Signs the records that are due, puts them into the graph and returns them.
    pub(super) fn announce(
        &mut self,
        now: Time,
        graph: &mut Graph,
        links: &mut Links,
        capacity: LinkCapacity,
    ) -> Vec<Record> {
        let refresh = now >= self.refresh_at;
        let pending = self.links_pending.take();
        let mut news = Vec::new();
        if refresh || self.card_due.is_some_and(|at| now >= at) {
            news.push(self.sign_card(now, graph));
        }
        if refresh || pending.is_some() && self.has_link_news(now, graph, links, capacity) {
            news.push(self.sign_links(now, graph, links, capacity));
        }
        if refresh {
            (self.refreshed_at, self.refresh_at) = (now, now + REFRESH);
        }
        if let Some(pending) = pending {
            // A link that came and went is not announced, but still counts as activity.
            self.pause = self.pause_after(pending.since, links.len(), graph.size());
        }
        self.announced_at = self.announced_at.max(now);
        news
    }

    fn sign_card(&mut self, now: Time, graph: &mut Graph) -> Record {
        // A card that is signed for the first handshake must still be announced after the wait.
        self.card_due = self.awaited.filter(|(_, until)| now < *until).map(|_| now);
        let card = self.own.sign_card(graph.unix_ms(now));
        graph.insert(now, card.clone());
        card
    }

    fn sign_links(
        &mut self,
        now: Time,
        graph: &mut Graph,
        links: &mut Links,
        capacity: LinkCapacity,
    ) -> Record {
        self.round_trip_due = None;
        let entries = links.announce();
        let state = self.own.sign_links(entries, links.announce_lost(now), capacity);
        graph.insert(now, state.clone());
        state
    }

    /// Whether our link state would differ from the announced one.
    fn has_link_news(
        &self,
        now: Time,
        graph: &Graph,
        links: &Links,
        capacity: LinkCapacity,
    ) -> bool {
        graph.listed_by(&graph.me()).is_none_or(|announced| {
            let LinkState { slots_free, degree_max, ver, .. } = announced;
            capacity != LinkCapacity { slots_free: *slots_free, degree_max: *degree_max }
                || ver.epoch != self.own.epoch()
                || links.differ_from(now, announced)
        })
    }

    /// The pause after an announcement. `changed` is the time of the first change in the announcement.
    fn pause_after(&self, changed: Time, links: usize, nodes: usize) -> Duration {
        if changed.since(self.announced_at) >= self.pause.max(QUIET) {
            return COALESCE;
        }
        let links = u32::try_from(links).unwrap_or(u32::MAX);
        let longest = PAUSE_PER_LINK.saturating_mul(links).clamp(COALESCE, PAUSE_MAX);
        (self.pause * 2).max(coalesce(nodes)).min(longest.max(longest_pause(nodes)))
    }
}
