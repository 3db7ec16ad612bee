//! The nodes of the network, with what the courier needs to know about each: its keys, its services and its clock.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use kith_mesh::access::Access;
use kith_mesh::neighbor_selection::FULL_UP_TO;
use kith_mesh::record::Card;
use kith_mesh::view::{NodeState, NodeView, View};
use kith_mesh::{NodeId, Time};

use super::clocks::{difference, in_words};
use crate::CLOCK_TOLERANCE_MS;
use crate::keys::MailKeys;
use crate::onion::OnionHop;
use crate::seal::PreKey;

/// If two nodes of a full mesh have both been alive for this long and have no link, they probably cannot link.
const LINKED_WITHIN: Duration = Duration::from_secs(3);
/// Maximum time from the making of a mail key until the node's card shows it, milliseconds.
const KEY_SHOWN_MS: u64 = 60 * 1000;
/// Maximum age of a node's newest mail key, milliseconds.
const KEY_RENEWED_MS: u64 = 70 * 60 * 1000;
const DAY_MS: i64 = 24 * 60 * 60 * 1000;
/// How many members keep letters for another member without being asked. In a household, these are all of them.
const STAND_INS: usize = 8;

/// The subnet of an address: /24 of IPv4, /48 of IPv6. All its addresses probably have the same owner. None for
/// loopback.
pub(super) type Subnet = Option<[u8; 6]>;

#[derive(Clone, Debug, Default)]
pub(super) struct MailMember {
    pub alive: bool,
    /// When `alive` last changed.
    since: Time,
    /// Whether the node may be asleep although it counts as alive. In low-power mode, that goes unnoticed for long.
    pub may_sleep: bool,
    low_power: bool,
    /// Whether the node offers to forward packets.
    pub relay: bool,
    /// Whether the node offers to keep letters for others.
    pub mailbox: bool,
    card: Arc<Card>,
    /// The keys on the card, once they are needed. Most nodes of a large network are offline and get no letters.
    keys: OnceCell<Option<Box<MailKeys>>>,
    /// Since when the node has been alive with these keys. A card may be of any age, but a live node keeps it current.
    keys_since: Time,
    /// How far the node's clock is ahead of ours, milliseconds; None if that is unknown.
    ahead_ms: Option<i64>,
    pub subnet: Subnet,
}

impl MailMember {
    /// The keys on the node's card; None if they cannot be decoded.
    fn keys(&self) -> Option<&MailKeys> {
        self.keys.get_or_init(|| MailKeys::decode(&self.card.keys).ok().map(Box::new)).as_deref()
    }
}

/// All nodes except this one.
pub(super) struct MailMembers {
    me: NodeId,
    all: BTreeMap<NodeId, MailMember>,
    /// Whether the network is small enough for a full mesh.
    full: bool,
    view: Arc<View>,
    access: Arc<Access>,
}

/// What a new view or a new member list has changed.
#[derive(Debug, Default)]
pub(super) struct MemberChanges {
    /// The live nodes that are new, came back or have new keys.
    pub back: Vec<NodeId>,
    /// The nodes that have gone, and those that are away and have another card than before.
    pub away: BTreeSet<NodeId>,
}

impl MemberChanges {
    pub fn concern(&self, id: &NodeId) -> bool {
        self.away.contains(id) || self.back.contains(id)
    }
}

impl MailMembers {
    pub fn new(me: NodeId) -> MailMembers {
        let view = View { me, ..View::nothing() };
        MailMembers {
            me,
            all: BTreeMap::new(),
            full: true,
            view: Arc::new(view),
            access: Arc::default(),
        }
    }

    /// Takes a new member list. A node that is not on it does not count as alive.
    pub fn set_access(&mut self, now: Time, now_ms: u64, access: Arc<Access>) -> MemberChanges {
        self.access = access;
        self.update(now, now_ms, self.view.clone())
    }

    /// Takes a new view of the network.
    pub fn update(&mut self, now: Time, now_ms: u64, view: Arc<View>) -> MemberChanges {
        let (mut changes, mut others) = (MemberChanges::default(), 0);
        for node in view.nodes.iter().chain(&view.former).filter(|node| node.id != self.me) {
            others += 1;
            let member = self.all.entry(node.id).or_default();
            let was_there = member.alive && member.keys().is_some();
            let same = member.card.keys == node.card.keys;
            // Parsing the tags is too slow to repeat for every node of every view.
            if member.card.tags != node.card.tags {
                member.low_power = node.card.is_low_power();
            }
            let alive = node.state.is_online() && !self.access.is_outsider(&node.id);
            if !same {
                let before = member.keys().cloned();
                (member.card, member.keys) = (node.card.clone(), OnceCell::new());
                member.compare_clocks(before.as_ref(), was_there, now_ms);
                member.keys_since = now;
                // Old keys of an absent node show how long it has been away, not how far its clock is behind.
                member.ahead_ms = member.ahead_ms.filter(|ms| alive || *ms > 0);
            }
            member.card = node.card.clone();
            if !alive {
                member.keys.take();
            }
            if std::mem::replace(&mut member.alive, alive) != alive {
                member.since = now;
                member.keys_since = now;
            }
            member.may_sleep = node.state == NodeState::Suspect || member.low_power;
            member.relay = node.card.relay;
            member.mailbox = node.card.mailbox;
            member.subnet = node.card.addrs.first().and_then(|addr| subnet(addr.ip()));
            // If a node has new keys, it may have been away without our noticing.
            if member.alive && member.keys().is_some() && (!was_there || !same) {
                changes.back.push(node.id);
            } else if !alive && (was_there || !same) {
                changes.away.insert(node.id);
            }
        }
        if self.all.len() > others {
            changes.away.extend(self.all.keys().filter(|id| view.device(id).is_none()));
            self.all.retain(|id, _| view.device(id).is_some());
        }
        self.full = view.alive().count() <= FULL_UP_TO;
        self.view = view;
        changes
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

    /// Whether a node is offline without having said goodbye.
    pub fn has_vanished(&self, id: &NodeId) -> bool {
        self.get(id).is_some_and(|member| !member.alive && member.card.leaving_ms.is_none())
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
        let keys = member.keys().filter(|keys| keys.usable_onion(known))?;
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
        Some(*member.keys()?.prekey(now.since(member.keys_since), offline))
    }

    /// A node's onion key. It changes with each start, so it shows whether the node has been online since some time.
    pub fn onion_key(&self, id: &NodeId) -> Option<[u8; 32]> {
        Some(self.all.get(id)?.keys()?.onion)
    }

    /// See [`MailMember::may_sleep`].
    pub fn may_sleep(&self, id: &NodeId) -> bool {
        self.all.get(id).is_some_and(|member| member.may_sleep)
    }

    /// The mailboxes on a reader's card. A reader without any wants none.
    fn listed_mailboxes(&self, reader: &NodeId) -> &[NodeId] {
        let keys = self.all.get(reader).and_then(|member| member.keys());
        keys.map_or(&[], |keys| &keys.mailboxes)
    }

    /// The mailboxes of a reader, alive or not, without this node: those on its card, and the members that follow it in
    /// the order of ids. An absent reader cannot replace its mailboxes, so these stand in for them.
    pub fn all_mailboxes(&self, reader: &NodeId) -> Vec<NodeId> {
        let listed = self.listed_mailboxes(reader);
        let serves = |id: &NodeId| {
            let offers = self.all.get(id).is_some_and(|member| member.mailbox);
            offers && id != reader && !self.access.is_outsider(id)
        };
        let mut all: Vec<NodeId> = listed.iter().copied().filter(serves).collect();
        if !listed.is_empty() && is_member(&self.access, reader) {
            let following = self.all.range(*reader..).chain(self.all.range(..*reader));
            let able = following.map(|(id, _)| *id).filter(serves);
            all.extend(able.take(STAND_INS).filter(|id| !listed.contains(id)));
        }
        all
    }

    /// The live mailboxes of a reader, without this node.
    pub fn mailboxes(&self, reader: &NodeId, now: Time) -> Vec<OnionHop> {
        self.all_mailboxes(reader).iter().filter_map(|id| self.hop(id, now)).collect()
    }

    /// Whether a reader expects letters at this node, if this node is a mailbox at all.
    pub fn expects_letters_here(&self, reader: &NodeId) -> bool {
        let listed = self.listed_mailboxes(reader);
        listed.contains(&self.me) || !listed.is_empty() && is_member(&self.access, reader)
    }

    /// A text that tells people why nothing can be sent to a reader.
    pub fn explain_absence(&self, reader: &NodeId, linked: bool) -> String {
        if linked || self.is_alive(reader) {
            return "the recipient is online but has not published its encryption keys yet".into();
        }
        if self.onion_key(reader).is_none() {
            return "the recipient is offline, and its keys are unknown".into();
        }
        let away = "the recipient is offline, and none of its mailboxes is online";
        match self.namesake(reader) {
            Some(other) => {
                format!("{away}; another device with the same name is online: {}", other.short())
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
        let newest_ms = member.keys().map_or(0, newest_ms);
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
        let Some(keys) = self.keys().cloned() else { return };
        let newest_ms = newest_ms(&keys);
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

/// Whether there is a member list, and the node is on it and has access.
pub(super) fn is_member(access: &Access, id: &NodeId) -> bool {
    access.roster.is_some() && access.permits(id)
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
