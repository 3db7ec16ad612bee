//! The nodes of the network, with what the courier needs to know about each: its keys, its services and its clock.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use super::clocks::{difference, in_words};
use super::notices::Subject;
use crate::mail::CLOCK_TOLERANCE_MS;
use crate::mail::keys::MailKeys;
use crate::mail::onion::OnionHop;
use crate::mail::seal::PreKey;
use crate::mesh::neighbor_selection::FULL_UP_TO;
use crate::mesh::record::{READ_RECEIPTS, WITHDRAWALS};
use crate::mesh::view::{NodeState, NodeView, View};
use crate::mesh::{NodeId, Time};

/// If two nodes of a full mesh have both been alive for this long and have no link, they probably cannot link.
const LINKED_WITHIN: Duration = Duration::from_secs(3);
/// Maximum time from the making of a mail key until the node's card shows it, milliseconds.
const KEY_SHOWN_MS: u64 = 60 * 1000;
/// Maximum age of a node's newest mail key, milliseconds.
const KEY_RENEWED_MS: u64 = 70 * 60 * 1000;
const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// The subnet of an address: /24 of IPv4, /48 of IPv6. All its addresses probably have the same owner. None for
/// loopback.
pub(super) type Subnet = Option<[u8; 6]>;

#[derive(Clone, Debug, Default)]
pub(super) struct MailMember {
    pub alive: bool,
    /// When `alive` last changed.
    since: Time,
    /// Whether the node offers to forward packets.
    pub relay: bool,
    /// Whether the node offers to keep letters for others.
    pub mailbox: bool,
    /// Whether the node's version understands withdrawals of letters.
    withdrawals: bool,
    /// Whether the node's version confirms read receipts.
    read_receipts: bool,
    /// The keys on the node's card; None if they cannot be decoded.
    keys: Option<MailKeys>,
    /// The keys as they are encoded on the card.
    bytes: Vec<u8>,
    /// When this node first saw the keys.
    keys_since: Time,
    /// How far the node's clock is ahead of ours, milliseconds; None if that is unknown.
    ahead_ms: Option<i64>,
    pub subnet: Subnet,
}

impl MailMember {
    /// Whether the node confirms notices on this subject.
    pub fn answers(&self, subject: Subject) -> bool {
        match subject {
            Subject::Withdrawn => self.withdrawals,
            Subject::Shown => self.read_receipts,
        }
    }
}

/// All nodes except this one.
pub(super) struct MailMembers {
    me: NodeId,
    all: BTreeMap<NodeId, MailMember>,
    /// Whether the network is small enough for a full mesh.
    full: bool,
    view: Arc<View>,
}

impl MailMembers {
    pub fn new(me: NodeId) -> MailMembers {
        let view =
            View { me, nodes: Vec::new(), former: Vec::new(), links: Vec::new(), changed_ms: 0 };
        MailMembers { me, all: BTreeMap::new(), full: true, view: Arc::new(view) }
    }

    /// Takes a new view of the network. Returns the live nodes that are new, came back or have new keys.
    pub fn update(&mut self, now: Time, now_ms: u64, view: Arc<View>) -> Vec<NodeId> {
        let (mut back, mut others) = (Vec::new(), 0);
        for node in view.nodes.iter().filter(|node| node.id != self.me) {
            others += 1;
            let member = self.all.entry(node.id).or_default();
            let was_there = member.alive && member.keys.is_some();
            let same = member.bytes == *node.card.keys;
            if !same {
                let before =
                    std::mem::replace(&mut member.keys, MailKeys::decode(&node.card.keys).ok());
                member.compare_clocks(before.as_ref(), was_there, now_ms);
                member.bytes = node.card.keys.to_vec();
                member.keys_since = now;
            }
            let alive = matches!(node.state, NodeState::Alive | NodeState::Suspect);
            if std::mem::replace(&mut member.alive, alive) != alive {
                member.since = now;
            }
            member.relay = node.card.relay;
            member.mailbox = node.card.mailbox;
            member.withdrawals = node.card.speaks(WITHDRAWALS);
            member.read_receipts = node.card.speaks(READ_RECEIPTS);
            member.subnet = node.card.addrs.first().and_then(|addr| subnet(addr.ip()));
            // If a node has new keys, it may have been away without our noticing.
            if member.alive && member.keys.is_some() && (!was_there || !same) {
                back.push(node.id);
            }
        }
        if self.all.len() > others {
            self.all.retain(|id, _| view.node(id).is_some());
        }
        self.full = view.alive().count() <= FULL_UP_TO;
        self.view = view;
        back
    }

    pub fn get(&self, id: &NodeId) -> Option<&MailMember> {
        self.all.get(id)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&NodeId, &MailMember)> {
        self.all.iter()
    }

    /// Whether a link with this node is a low-power link.
    pub fn saves_power_with(&self, id: &NodeId) -> bool {
        self.view.saves_power_with(id)
    }

    pub fn is_alive(&self, id: &NodeId) -> bool {
        self.all.get(id).is_some_and(|member| member.alive)
    }

    /// Whether both nodes list a link between them.
    pub fn linked(&self, a: &NodeId, b: &NodeId) -> bool {
        let links = &self.view.links;
        let found = |from: &NodeId, to: &NodeId| {
            let at = links.binary_search_by(|l| (l.from, l.to).cmp(&(*from, *to)));
            at.is_ok_and(|at| links[at].confirmed)
        };
        found(a, b) || found(b, a)
    }

    /// Whether two nodes probably cannot link, for example because both are behind routers. Always false in a partial
    /// mesh, where two nodes may have no link although they could make one.
    pub fn apart(&self, a: &NodeId, b: &NodeId, now: Time) -> bool {
        let long_there = |id: &NodeId| {
            *id == self.me
                || self.get(id).is_some_and(|m| m.alive && now.since(m.since) >= LINKED_WITHIN)
        };
        self.full && long_there(a) && long_there(b) && !self.linked(a, b)
    }

    /// The node as a hop; None if it is not alive or its onion key is too old.
    pub fn hop(&self, id: &NodeId, now: Time) -> Option<OnionHop> {
        let member = self.all.get(id).filter(|member| member.alive)?;
        let known = now.since(member.keys_since);
        let keys = member.keys.as_ref().filter(|keys| keys.usable_onion(known))?;
        Some(OnionHop { id: *id, key: keys.onion })
    }

    /// The route over these relays to `end`.
    pub fn route<'a>(
        &self,
        relays: impl IntoIterator<Item = &'a NodeId>,
        end: OnionHop,
        now: Time,
    ) -> Vec<OnionHop> {
        let relays = relays.into_iter().filter_map(|id| self.hop(id, now));
        relays.chain([end]).collect()
    }

    /// The key to seal a letter for a reader. Letters to a mailbox (`offline`) need a key that lives longer.
    pub fn prekey(&self, id: &NodeId, now: Time, offline: bool) -> Option<PreKey> {
        let member = self.all.get(id)?;
        member.keys.as_ref()?.prekey(now.since(member.keys_since), offline).copied()
    }

    /// The live mailboxes of a reader.
    pub fn mailboxes(&self, id: &NodeId, now: Time) -> Vec<OnionHop> {
        let keys = self.all.get(id).and_then(|member| member.keys.as_ref());
        let listed = keys.into_iter().flat_map(|keys| keys.mailboxes.iter());
        listed.filter(|m| *m != id).filter_map(|m| self.hop(m, now)).collect()
    }

    /// A text that tells people why nothing can be sent to a reader.
    pub fn explain_absence(&self, reader: &NodeId, linked: bool) -> String {
        if linked || self.is_alive(reader) {
            return "the recipient is online but has not published its encryption keys yet".into();
        }
        if self.get(reader).is_none() {
            return "the recipient is offline, and its keys are unknown".into();
        }
        let away = "the recipient is offline, and none of its mailboxes is online";
        match self.namesake(reader) {
            Some(other) => {
                format!("{away}; another node with the same name is online: {}", other.short())
            }
            None => away.into(),
        }
    }

    /// A text that tells people why a reader that is alive does not answer.
    pub fn explain_silence(&self, reader: &NodeId) -> String {
        let ahead_ms = self.clock_ahead_ms(reader);
        match ahead_ms.filter(|ms| ms.unsigned_abs() > CLOCK_TOLERANCE_MS) {
            None => "no acknowledgement yet; will retry".into(),
            Some(ms) => {
                let way = if ms > 0 { "ahead of" } else { "behind" };
                let by = in_words(ms);
                format!("no acknowledgement yet; its clock is {by} {way} this node's; will retry")
            }
        }
    }

    /// Another live node with the same name (`label`).
    fn namesake(&self, id: &NodeId) -> Option<NodeId> {
        let label = &self.view.node(id)?.card.label;
        let other =
            |node: &&NodeView| node.id != *id && node.card.label == *label && node.id != self.me;
        self.view.alive().find(other).map(|node| node.id).filter(|_| !label.is_empty())
    }

    /// How far the clock of a live node is ahead of ours, milliseconds; None if that is unknown.
    pub fn clock_ahead_ms(&self, id: &NodeId) -> Option<i64> {
        self.get(id).filter(|member| member.alive)?.ahead_ms
    }

    /// Notes how far a node's clock is ahead of ours. The node has sent its time of day, `their_ms`.
    pub fn record_clock(&mut self, id: &NodeId, their_ms: u64, now_ms: u64) {
        let Some(member) = self.all.get_mut(id) else { return };
        let newest_ms = member.keys.as_ref().map_or(0, newest_ms);
        // By a node's own clock, its newest key is at most about an hour old, so `their_ms` must be close to the date
        // of that key. Otherwise `their_ms` is ignored, because it may come from an old promise to keep letters.
        let fits = newest_ms.saturating_sub(KEY_SHOWN_MS)..newest_ms.saturating_add(KEY_RENEWED_MS);
        if fits.contains(&their_ms) {
            member.ahead_ms = Some(difference(their_ms, now_ms));
        }
    }

    pub fn clock_was_set(&mut self, by_ms: i64) {
        for member in self.all.values_mut() {
            member.ahead_ms = after_setting(member.ahead_ms, by_ms.saturating_neg());
        }
    }
}

impl MailMember {
    /// Finds out from a node's new card how far its clock is ahead of ours. If the card has a new key, the key was made
    /// a moment ago, so its date is the node's time. If a known key has another date than before, the node's clock was
    /// set by the difference.
    fn compare_clocks(&mut self, before: Option<&MailKeys>, was_there: bool, now_ms: u64) {
        let Some(keys) = &self.keys else { return };
        let newest_ms = newest_ms(keys);
        match before {
            Some(old) if old.onion == keys.onion && old.onion_made_s != keys.onion_made_s => {
                let by_ms = difference(keys.onion_made_s, old.onion_made_s).saturating_mul(1000);
                self.ahead_ms = after_setting(self.ahead_ms, by_ms);
            }
            Some(old) if was_there && self::newest_ms(old) < newest_ms => {
                self.ahead_ms = Some(difference(newest_ms, now_ms));
            }
            Some(old) if self::newest_ms(old) == newest_ms => {}
            // The newest key of a live node is less than a day old. If the key seems older or from the future, the
            // clocks differ.
            _ => {
                let ahead_ms = difference(newest_ms, now_ms);
                self.ahead_ms = Some(ahead_ms).filter(|ms| *ms > 0 || *ms < -DAY_MS);
            }
        }
    }
}

/// Corrects the difference between two clocks after one of them was set by `by_ms`. Returns None (unknown) if the new
/// difference is small, because it may come only from the age of a key.
fn after_setting(ahead_ms: Option<i64>, by_ms: i64) -> Option<i64> {
    let ahead_ms = ahead_ms?.saturating_add(by_ms);
    Some(ahead_ms).filter(|ms| ms.unsigned_abs() > KEY_RENEWED_MS)
}

/// When the newest of these keys was made, Unix milliseconds by the clock of its owner.
fn newest_ms(keys: &MailKeys) -> u64 {
    keys.onion_made_s.max(keys.short_made_s).max(keys.long_made_s).saturating_mul(1000)
}

fn subnet(ip: IpAddr) -> Subnet {
    match ip.to_canonical() {
        ip if ip.is_loopback() => None,
        IpAddr::V4(ip) => {
            let [a, b, c, _] = ip.octets();
            Some([4, a, b, c, 0, 0])
        }
        IpAddr::V6(ip) => {
            let [a, b, c, d, e, f, ..] = ip.octets();
            Some([a, b, c, d, e, f])
        }
    }
}
