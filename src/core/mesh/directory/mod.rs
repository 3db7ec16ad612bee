//! The directory: the latest signed card of each device and the last contact with it, whether the device is online or
//! not. Liveness stays in the graph, which forgets; the directory is saved, and does not.
//!
//! With a member list, the list decides which entries exist, so nothing ages and nothing is resurrected. Members
//! compare their entries (`sync`). Without a list, the directory holds only nodes that this node has seen online, up to
//! a limit.

mod sync;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use kith_base::wire::bounded::{Blob, List, Text};
use serde::{Deserialize, Serialize};

pub use self::sync::DirectoryMessage;
pub(super) use self::sync::DirectorySync;
use super::access::Roster;
use super::address_book::AddressBook;
use super::record::{Card, Crypto, LABEL_BYTES_MAX, Record, SignedCard};
use super::view::{NodeState, NodeView, View};
use super::{NodeId, Ver};

/// Maximum number of entries without a member list. The entry with the oldest contact makes room.
const UNLISTED_MAX: usize = 4096;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedDevice {
    /// The device's latest card.
    pub card: SignedCard,
    /// The last contact with the device, Unix milliseconds.
    pub seen_ms: u64,
}

/// What is known of one device. The signed bytes are not kept, because encoding the card gives them again.
#[derive(Clone, Debug)]
struct Device {
    /// The card, with the name on the member list as its label. Views can then share it.
    card: Arc<Card>,
    /// The label that the device has given itself.
    own_label: Text<LABEL_BYTES_MAX>,
    /// None if no card is known, and `card` has only what the address book says.
    sig: Option<[u8; 64]>,
    seen_ms: u64,
    online: bool,
}

impl Device {
    fn new(card: Arc<Card>, sig: Option<[u8; 64]>, seen_ms: u64) -> Device {
        Device { own_label: card.label.clone(), card, sig, seen_ms, online: false }
    }

    fn take_name(&mut self, id: &NodeId, roster: Option<&Roster>) {
        let listed = roster.and_then(|roster| roster.members.get(id));
        let name = listed.map_or(&*self.own_label, String::as_str);
        if *self.card.label != *name {
            Arc::make_mut(&mut self.card).label = Text::first_of(name);
        }
    }

    /// The card as the device wrote it.
    fn own_card(&self) -> Card {
        Card { label: self.own_label.clone(), ..Card::clone(&self.card) }
    }

    fn signed(&self) -> Option<SignedCard> {
        let body = Blob::new(postcard::to_vec(&self.own_card()).ok()?).ok()?;
        Some(SignedCard { key: self.card.key, body, sig: Blob::new(self.sig?.to_vec()).ok()? })
    }

    fn offline(&self, id: NodeId) -> NodeView {
        let has_left = self.card.leaving_ms.is_some();
        let state = if has_left { NodeState::Left } else { NodeState::Failed };
        NodeView { id, state, since_ms: self.seen_ms, card: self.card.clone() }
    }
}

#[derive(Debug, Default)]
pub(super) struct Changes {
    /// Something is worth saving. A card that was only signed again is not.
    pub unsaved: bool,
    /// A device has gone offline or come back, or an offline device has a new card.
    pub absent: bool,
}

/// The directory. It has no entry for this node.
#[derive(Debug)]
pub(super) struct Directory {
    me: NodeId,
    network: Text<64>,
    roster: Option<Arc<Roster>>,
    devices: BTreeMap<NodeId, Device>,
    /// The limit of entries without a member list.
    unlisted_max: usize,
    changes: Changes,
}

impl Directory {
    /// A directory that keeps nothing unless there is a member list.
    pub fn new(me: NodeId, network: Text<64>) -> Directory {
        let (roster, devices, changes) = Default::default();
        Directory { me, network, roster, devices, unlisted_max: 0, changes }
    }

    /// Loads the saved entries. The address book supplies the devices whose card was never saved.
    pub fn recall(&mut self, saved: Vec<SavedDevice>, book: &AddressBook, crypto: &dyn Crypto) {
        self.unlisted_max = UNLISTED_MAX;
        for SavedDevice { card, seen_ms } in saved {
            // The other members repair an entry that does not verify.
            if let Ok(record) = crypto.open(&Arc::new(card.into_signed())) {
                self.store(&record, seen_ms);
            }
        }
        for (id, entry) in &book.entries {
            if self.devices.contains_key(id) || !self.make_room(id) {
                continue;
            }
            let addrs = List::first_of(entry.addrs.iter().copied());
            let card = Card { label: Text::first_of(&entry.label), addrs, ..Card::default() };
            self.insert(*id, Device::new(card.into(), None, entry.seen_ms));
        }
        // Entries that are inserted in order leave the nodes of the tree half empty.
        self.devices = std::mem::take(&mut self.devices).into_iter().collect();
        self.changes = Changes { unsaved: false, absent: true };
    }

    pub fn saved(&self, now_ms: u64) -> Vec<SavedDevice> {
        let save = |device: &Device| {
            let seen_ms = if device.online { now_ms } else { device.seen_ms };
            Some(SavedDevice { card: device.signed()?, seen_ms })
        };
        self.devices.values().filter_map(save).collect()
    }

    pub fn len(&self) -> usize {
        self.devices.len()
    }

    pub fn take_changes(&mut self) -> Changes {
        std::mem::take(&mut self.changes)
    }

    /// Applies a member list. Returns the new members; none if the list is unchanged.
    pub fn set_roster(&mut self, roster: Option<Arc<Roster>>) -> Option<Vec<NodeId>> {
        if self.roster == roster {
            return None;
        }
        let before = std::mem::replace(&mut self.roster, roster);
        if let Some(roster) = &self.roster {
            let count = self.devices.len();
            self.devices.retain(|id, _| roster.members.contains_key(id));
            self.changes.unsaved |= self.devices.len() < count;
        }
        for (id, device) in &mut self.devices {
            device.take_name(id, self.roster.as_deref());
        }
        self.changes.absent = true;
        let was_member = |id: &NodeId| before.as_ref().is_some_and(|r| r.members.contains_key(id));
        Some(self.members().filter(|id| !was_member(id)).collect())
    }

    pub fn is_member(&self, id: &NodeId) -> bool {
        self.roster.as_ref().is_some_and(|roster| roster.members.contains_key(id))
    }

    /// All members, this node included.
    fn members(&self) -> impl Iterator<Item = NodeId> {
        self.roster.iter().flat_map(|roster| roster.members.keys().copied())
    }

    /// The members whose cards the graph does not keep current: those that are offline. This node is included, because
    /// others may have a card from before its disk was restored.
    pub fn uncertain(&self) -> impl Iterator<Item = NodeId> {
        self.members().filter(|id| !self.devices.get(id).is_some_and(|device| device.online))
    }

    /// The version of a device's card; zero if none is known.
    pub fn ver(&self, id: &NodeId) -> Ver {
        self.devices.get(id).map_or_else(Ver::default, |device| device.card.ver)
    }

    /// A device's card as the device signed it.
    pub fn signed(&self, id: &NodeId) -> Option<SignedCard> {
        self.devices.get(id)?.signed()
    }

    /// Stores a verified card if it is newer than the known one, and returns whether it was. The time on the card
    /// counts as a contact, unless it is in the future.
    pub fn learn(&mut self, record: &Record, now_ms: u64) -> bool {
        record.card().is_some_and(|card| self.store(record, card.signed_ms().min(now_ms)))
    }

    /// Records the state of a device in the graph. Returns whether a member has gone offline.
    pub fn set_online(&mut self, id: &NodeId, online: bool, now_ms: u64) -> bool {
        let Some(device) = self.devices.get_mut(id).filter(|device| device.online != online) else {
            return false;
        };
        device.online = online;
        device.seen_ms = now_ms;
        self.changes = Changes { unsaved: true, absent: true };
        !online && self.is_member(id)
    }

    fn store(&mut self, record: &Record, seen_ms: u64) -> bool {
        let id = record.id();
        let Some(card) = record.card() else { return false };
        if card.ver <= self.ver(&id) || card.network != self.network {
            return false;
        }
        // The first card of a boot has no keys yet. If its node goes off at once, the earlier keys are still needed.
        if card.keys.is_empty()
            && self.devices.get(&id).is_some_and(|old| !old.card.keys.is_empty())
        {
            return false;
        }
        let sig = <[u8; 64]>::try_from(&record.signed().sig[..]).ok();
        let mut device = Device::new(card.clone(), sig, seen_ms);
        // A card in another encoding than ours could not be passed on.
        if device.signed().is_none_or(|signed| signed.body[..] != record.signed().body[..])
            || !self.make_room(&id)
        {
            return false;
        }
        let before = self.devices.get(&id);
        self.changes.unsaved |= before.is_none_or(|old| !old.own_card().says_the_same_as(card));
        if let Some(before) = before {
            device.online = before.online;
            device.seen_ms = seen_ms.max(before.seen_ms);
        }
        self.changes.absent |= !device.online;
        self.insert(id, device);
        true
    }

    fn insert(&mut self, id: NodeId, mut device: Device) {
        device.take_name(&id, self.roster.as_deref());
        self.devices.insert(id, device);
    }

    /// Whether the device may have an entry. Removes another entry if that is needed.
    fn make_room(&mut self, id: &NodeId) -> bool {
        if *id == self.me {
            return false;
        }
        if self.roster.is_some() {
            return self.is_member(id);
        }
        if self.devices.len() < self.unlisted_max || self.devices.contains_key(id) {
            return true;
        }
        let offline = self.devices.iter().filter(|(_, device)| !device.online);
        let oldest = offline.min_by_key(|(_, device)| device.seen_ms).map(|(id, _)| *id);
        oldest.is_some_and(|oldest| self.devices.remove(&oldest).is_some())
    }

    /// The offline members, the latest contact first; none without a member list.
    pub fn absent(&self) -> Option<Vec<NodeView>> {
        self.roster.as_ref()?;
        let offline = self.devices.iter().filter(|(_, device)| !device.online);
        let mut absent: Vec<NodeView> = offline.map(|(id, device)| device.offline(*id)).collect();
        absent.sort_by_key(|node| Reverse(node.since_ms));
        Some(absent)
    }

    /// Adds to a view of the graph what the graph has forgotten.
    pub fn complete(&self, view: &mut View) {
        let Some(roster) = &self.roster else {
            let forgotten = self.devices.iter().filter(|(id, _)| view.node(id).is_none());
            view.former = forgotten.map(|(id, device)| device.offline(*id)).collect();
            return;
        };
        let missing: Vec<NodeView> = (roster.members.iter())
            .filter(|(id, _)| view.node(id).is_none())
            .map(|(id, name)| match self.devices.get(id) {
                Some(device) => device.offline(*id),
                None => named(*id, name, NodeState::Failed),
            })
            .collect();
        for node in view.nodes.iter_mut().filter(|node| !node.state.is_online()) {
            match self.devices.get(&node.id) {
                Some(device) if device.card.ver > node.card.ver => *node = device.offline(node.id),
                Some(device) if device.sig.is_some() => {
                    *node = NodeView { state: node.state, ..device.offline(node.id) };
                }
                _ => {}
            }
        }
        view.nodes.extend(missing);
        view.nodes.sort_by_key(|node| node.id);
        let removed = roster.former_names.iter();
        view.former = removed.map(|(id, name)| named(*id, name, NodeState::Left)).collect();
    }
}

/// A device of which only the name is known.
fn named(id: NodeId, name: &str, state: NodeState) -> NodeView {
    let card = Card { label: Text::first_of(name), ..Card::default() };
    NodeView { id, state, since_ms: 0, card: card.into() }
}
