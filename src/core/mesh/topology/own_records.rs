//! The records that this node signs: its card, its link state and its broadcasts.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use kith_base::backoff;
use kith_base::wire::bounded::{Blob, List, Text};

use super::{Effect, RunIdentity};
use crate::neighbor_selection::LinkCapacity;
use crate::record::{
    ADDRS_MAX, Broadcast, CARD_KEYS_BYTES_MAX, CARRIES, CAST_BYTES_MAX, Card, Crypto, EPOCH_MAX,
    HOST_TAG, HOSTS_MAX, LINKS_MAX, LIST_TAG, LOST_MAX, LOW_POWER, LinkEntry, LinkState, PORT_TAG,
    Record, RecordBody, SIGNED_TAG, TEMPORARY,
};
use crate::shouts::BroadcastCounter;
use crate::tags::Tags;
use crate::{NodeId, Time, Ver};

/// How long we leave our id to another daemon with our key before we claim the id again. The time doubles with each
/// claim.
const YIELD: Duration = Duration::from_secs(30);
/// Maximum number of doublings of [`YIELD`]. The time is then about an hour.
const YIELD_DOUBLINGS_MAX: u32 = 7;
/// How long records of the last boot may still arrive after a start.
const LAST_BOOT: Duration = Duration::from_secs(10);

/// The content of our card that may change.
#[derive(Default)]
pub(super) struct CardContent {
    pub(super) addrs: Vec<SocketAddr>,
    pub(super) keys: Blob<CARD_KEYS_BYTES_MAX>,
    /// Tags that name successors of other nodes. The node's own words are added when the card is
    /// signed.
    pub(super) tags: Text<1024>,
    /// Tags about the member list.
    pub(super) member_tags: Text<1024>,
    pub(super) user_tags: Tags,
    pub(super) health: Text<1024>,
    pub(super) carries: bool,
    pub(super) low_power: bool,
    pub(super) leaving: bool,
}

/// Signs our records. Each record has a higher version than the one of its kind before.
pub(super) struct OwnRecords {
    me: NodeId,
    crypto: Arc<dyn Crypto + Send + Sync>,
    identity: RunIdentity,
    ver: Ver,
    broadcasts: BroadcastCounter,
    pub(super) card: CardContent,
    /// How often we have claimed our id again, because of a newer record with our id.
    copies: u32,
    /// Until when another daemon with our key keeps our id.
    yield_until: Time,
    /// The epoch of a newer record with our id that is not superseded yet.
    rival_epoch: Option<u64>,
}

impl OwnRecords {
    pub(super) fn new(identity: RunIdentity, crypto: Arc<dyn Crypto + Send + Sync>) -> OwnRecords {
        OwnRecords {
            me: NodeId::of_key(&crypto.key()),
            crypto,
            ver: Ver { epoch: identity.epoch, seq: 0 },
            card: CardContent { member_tags: identity.card.tags.clone(), ..CardContent::default() },
            identity,
            broadcasts: BroadcastCounter::default(),
            copies: 0,
            yield_until: Time(0),
            rival_epoch: None,
        }
    }

    pub(super) fn epoch(&self) -> u64 {
        self.ver.epoch
    }

    /// Signs our card. `now_ms`: the time of day, Unix milliseconds.
    pub(super) fn sign_card(&mut self, now_ms: u64) -> Record {
        let ver = self.next_ver();
        let CardContent {
            addrs,
            keys,
            tags,
            member_tags,
            user_tags,
            health,
            carries,
            low_power,
            leaving,
        } = &self.card;
        let carries = carries.then_some(CARRIES);
        let modes = carries.into_iter().chain(low_power.then_some(LOW_POWER));
        let hosts = self.identity.hosts.iter().take(HOSTS_MAX);
        let mut values: Vec<String> = hosts.map(|host| format!("{HOST_TAG}={host}")).collect();
        values.push(format!("{PORT_TAG}={}", self.identity.port));
        // Only members pass on the cards of offline nodes, whose time is then their last contact.
        let is_listed = member_tags.split(' ').any(|tag| tag.starts_with(LIST_TAG));
        values.extend(is_listed.then(|| format!("{SIGNED_TAG}={}", now_ms / 1000)));
        // If the tags do not fit, the oldest successors are left out.
        let mut words: Vec<&str> = modes.chain(member_tags.split_whitespace()).collect();
        words.extend(self.identity.temporary.then_some(TEMPORARY));
        words.extend(values.iter().map(String::as_str));
        let first_successor = words.len();
        words.extend(tags.split_whitespace());
        let tags = loop {
            match Text::new(words.join(" ")) {
                Err(_) if words.len() > first_successor => drop(words.remove(first_successor)),
                tags => break tags.unwrap_or_default(),
            }
        };
        // The user's tags and then the health report get only the room that is left.
        let tags = user_tags
            .words()
            .chain(health.split_whitespace().map(str::to_owned))
            .fold(tags, |all, word| Text::new(format!("{} {word}", &*all)).unwrap_or(all));
        let card = Card {
            key: self.crypto.key(),
            ver,
            addrs: List::first_of(addrs.iter().copied().take(ADDRS_MAX)),
            keys: keys.clone(),
            tags,
            leaving_ms: leaving.then_some(now_ms),
            ..self.identity.card.clone()
        };
        Record::sign(card.into(), &*self.crypto)
    }

    pub(super) fn sign_links(
        &mut self,
        links: List<LinkEntry, LINKS_MAX>,
        lost: List<NodeId, LOST_MAX>,
        capacity: LinkCapacity,
    ) -> Record {
        let LinkCapacity { slots_free, degree_max } = capacity;
        let (id, ver) = (self.me, self.next_ver());
        let state = LinkState { id, ver, slots_free, degree_max, links, lost };
        Record::sign(RecordBody::Links(state), &*self.crypto)
    }

    /// Signs a ping, or a `shout` of a person.
    pub(super) fn sign_broadcast(&mut self, text: Text<CAST_BYTES_MAX>, shout: bool) -> Record {
        let ver = Ver { seq: self.broadcasts.next(shout), ..self.ver };
        let broadcast = Broadcast { id: self.me, ver, shout, text };
        Record::sign(RecordBody::Cast(broadcast), &*self.crypto)
    }

    fn next_ver(&mut self) -> Ver {
        self.ver.seq += 1;
        self.ver
    }

    /// Handles a record with our id that came from another node. Returns true if our records must be signed again
    /// now, because it is newer. Either a second daemon with our key signed the
    /// newer record, or we signed it before our disk was restored from a backup.
    pub(super) fn outbid(&mut self, now: Time, record: &Record, out: &mut Vec<Effect>) -> bool {
        // Shortly after the start, an older card may be from our last boot. Later, an older card proves that another
        // daemon runs with our key.
        let settled = now >= self.yield_until && now >= Time(0) + LAST_BOOT;
        if settled && record.card().is_some() && record.ver().epoch < self.ver.epoch {
            out.push(Effect::DuplicateKey);
        }
        // Broadcasts are numbered separately.
        if record.ver() <= self.ver || record.broadcast().is_some() {
            return false;
        }
        if record.card().is_some_and(|card| card.leaving_ms.is_some()) {
            // The daemon that signed it has stopped, so there is nobody to yield to.
            self.supersede(record.ver().epoch, out);
            return true;
        }
        self.rival_epoch = self.rival_epoch.max(Some(record.ver().epoch));
        self.claim(now, out)
    }

    fn supersede(&mut self, epoch: u64, out: &mut Vec<Effect>) {
        self.ver = Ver { epoch: (epoch + 1).min(EPOCH_MAX), seq: 0 };
        self.broadcasts = BroadcastCounter::default();
        self.rival_epoch.take_if(|rival| *rival <= epoch);
        out.push(Effect::Epoch(self.ver.epoch));
    }

    /// When to call [`OwnRecords::claim`].
    pub(super) fn claim_at(&self) -> Option<Time> {
        self.rival_epoch.map(|_| self.yield_until)
    }

    /// Supersedes a newer record with our id, once `yield_until` has passed. Returns true if our records must be signed
    /// again.
    pub(super) fn claim(&mut self, now: Time, out: &mut Vec<Effect>) -> bool {
        let Some(epoch) = self.rival_epoch.filter(|_| now >= self.yield_until) else {
            return false;
        };
        // The first newer record may be from before our disk was restored. If more of them come, two daemons with our
        // key outbid each other. In each round all nodes lose their link with us, so the time between rounds grows.
        self.yield_until = now + backoff::doubled(YIELD, self.copies.min(YIELD_DOUBLINGS_MAX));
        self.supersede(epoch, out);
        self.copies += 1;
        if self.copies > 1 {
            out.push(Effect::DuplicateKey);
            out.push(Effect::Notice(format!(
                "another daemon is using this node's key (seen {} times): stop one of them, or give it its \
                 own state directory",
                self.copies
            )));
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{card, node};

    #[test]
    fn the_card_names_what_the_node_can_do_beside_the_successors_it_knows() {
        let identity = RunIdentity {
            temporary: false,
            card: Card {
                network: Text::new("test").expect("short"),
                label: Text::default(),
                ..Card::default()
            },
            hosts: Vec::new(),
            port: 8100,
            epoch: 1,
            start_ms: 0,
        };
        let mut own = OwnRecords::new(identity, Arc::new(node(1)));
        own.card.tags = Text::new("heir=a:b").expect("short");
        let signed = own.sign_card(0);
        let card = signed.card().expect("a card");
        assert!(!card.has_word(CARRIES) && card.has_word("heir=a:b"));
        own.card.carries = true;
        own.card.user_tags = Tags::parse(["role=nas"]).expect("valid");
        own.card.health = Text::new(format!("health=a {}", "p=b ".repeat(250))).expect("fits");
        let signed = own.sign_card(0);
        let card = signed.card().expect("a card");
        assert!(card.has_word("heir=a:b") && card.has_word("health=a"));
        assert_eq!(Tags::of(card), own.card.user_tags, "a report displaces nothing");
        // The longest list of successors (see `peers::successors`) leaves room for the node's own
        // words.
        own.card.tags = Text::new("h".repeat(944)).expect("fits");
        let signed = own.sign_card(0);
        assert!(signed.card().expect("a card").has_word(CARRIES));
    }

    #[test]
    fn a_copy_is_outbid_at_once_and_the_next_one_only_after_a_while() {
        let identity = RunIdentity {
            temporary: false,
            card: Card {
                network: Text::new("test").expect("short"),
                label: Text::new("one").expect("short"),
                ..Card::default()
            },
            hosts: Vec::new(),
            port: 8100,
            epoch: 1,
            start_ms: 0,
        };
        let mut own = OwnRecords::new(identity, Arc::new(node(1)));
        let (mut out, at) = (Vec::new(), |s| Time(0) + Duration::from_secs(s));
        let first = own.sign_card(0);
        assert!(!own.outbid(at(0), &first, &mut out), "it is our own");
        assert!(own.outbid(at(60), &card(1, 9), &mut out));
        assert!(matches!(out[..], [Effect::Epoch(2)]), "a disk may have been restored: {out:?}");
        let newer = Record::sign(
            Card {
                ver: Ver { epoch: 5, seq: 1 },
                ..Card::clone(card(1, 1).card().expect("a card"))
            }
            .into(),
            &node(1),
        );
        assert!(!own.outbid(at(61), &newer, &mut out), "the other daemon keeps our id for now");
        assert!(own.outbid(at(91), &newer, &mut out));
        assert!(out.iter().any(|e| matches!(e, Effect::DuplicateKey)), "{out:?}");
        assert_eq!(own.epoch(), 6);
    }
}
