//! What each device must know by now. This is a lower bound: it counts only the paths that the manual promises, and
//! daemons may find more, for example by hole punching.
//!
//! - Two devices connect if they are in one LAN, or if one knows the address that the router forwards to the other.
//! - With global discovery, two members that have each other's cards reach each other, directly or
//!   through others, unless a router gives each connection a new port.
//! - Connected devices tell each other all members, cards and file changes.
//! - Every member is a mailbox for every other, so messages and receipts spread in the same way until they expire.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;
use std::time::Duration;

use crate::household::network::Site;

/// A little less than the default lifetime of a message.
const LIFETIME: Duration = Duration::from_secs(30 * 24 * 3600 - 3600);

/// The name of the device that is mostly on.
pub const NAS: &str = "nas";

/// A device, by the order of joining. A replacement is a new device.
pub type Who = usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fact {
    Admitted(Who),
    Removed(Who),
    /// An index into [`Member::cards`].
    Card(Who, usize),
    /// An index into [`Model::changes`].
    Change(usize),
}

/// What a device tells the others about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Card {
    pub address: Option<SocketAddrV4>,
    /// A restore loses the keys that were made since the backup.
    restores: u32,
}

/// What a backup contains.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    pub facts: BTreeSet<Fact>,
    /// Indexes into [`Model::messages`].
    pub inbox: BTreeSet<usize>,
    /// The files of the folder that has a replica.
    pub notes: BTreeSet<String>,
    /// On the replica, the devices for which it has a key.
    pub granted: BTreeSet<Who>,
}

#[derive(Debug)]
pub struct Member {
    pub name: String,
    pub site: Site,
    /// The last number of its address.
    pub host: u8,
    pub is_on: bool,
    pub is_removed: bool,
    pub disk: Disk,
    pub backup: Option<Disk>,
    cards: Vec<Card>,
}

/// A file was saved or deleted. Only a device that has the latest version changes a file, so there are no conflicts.
#[derive(Debug)]
pub struct Change {
    pub file: String,
    pub content: Option<String>,
}

/// A message or a receipt on its way.
#[derive(Debug, Default)]
pub struct Journey {
    /// The devices that must have a copy.
    pub holders: BTreeSet<Who>,
    /// Whether it must have reached its recipient.
    pub is_due: bool,
    /// Whether it may be encrypted to keys that a restore has lost. Copies at mailboxes are then useless.
    has_lost_keys: bool,
}

#[derive(Debug)]
pub struct Message {
    pub id: String,
    pub from: Who,
    pub to: Who,
    /// The times before and after the command that wrote it.
    pub written: (Duration, Duration),
    pub journey: Journey,
    pub receipt: Journey,
    /// Whether its recipient has ever had it.
    pub has_arrived: bool,
    /// Whether its sender was restored since, and may have forgotten it or its receipt.
    pub is_forgotten: bool,
}

impl Message {
    pub fn is_alive(&self, now: Duration) -> bool {
        now < self.written.0 + LIFETIME
    }

    /// Whether its sender still expects a receipt, which has a lifetime of its own.
    pub fn is_awaited(&self, now: Duration) -> bool {
        now < self.written.0 + 2 * LIFETIME
    }
}

#[derive(Debug, Default)]
pub struct Model {
    pub members: Vec<Member>,
    pub changes: Vec<Change>,
    pub messages: Vec<Message>,
    pub has_global_discovery: bool,
}

impl Model {
    /// Adds a device that is off. It learns what its inviter knows when the two connect.
    pub fn admit(&mut self, name: &str, site: Site, inviter: Option<Who>) -> Who {
        let new = self.members.len();
        let mut disk = Disk::default();
        disk.facts.extend([Fact::Admitted(new), Fact::Card(new, 0)]);
        if let Some(inviter) = inviter {
            let known = &mut self.members[inviter].disk.facts;
            known.insert(Fact::Admitted(new));
            // An invitation has the addresses of members.
            disk.facts.extend(known.iter().filter(|fact| matches!(fact, Fact::Card(..))));
        }
        self.members.push(Member {
            name: name.into(),
            site,
            host: 0,
            is_on: false,
            is_removed: false,
            disk,
            backup: None,
            cards: vec![Card::default()],
        });
        new
    }

    pub fn remove(&mut self, who: Who, admin: Who) {
        self.members[who].is_removed = true;
        self.distrust_uploads();
        self.members[admin].disk.facts.insert(Fact::Removed(who));
        for message in self.messages.iter_mut().filter(|m| m.from == who || m.to == who) {
            message.journey.holders.clear();
            message.receipt.holders.clear();
        }
    }

    pub fn restore(&mut self, who: Who) {
        let member = &mut self.members[who];
        member.disk = member.backup.clone().expect("it has a backup");
        self.publish(who, |card| *card = Card { address: None, restores: card.restores + 1 });
        for message in &mut self.messages {
            message.journey.holders.remove(&who);
            message.receipt.holders.remove(&who);
            if message.from == who {
                message.is_forgotten = true;
            } else if message.to == who {
                // A sender does not repeat what was confirmed.
                let is_pending = !message.has_arrived;
                message.journey.holders.retain(|holder| is_pending && *holder == message.from);
                message.journey.is_due = false;
                message.journey.has_lost_keys = true;
            }
        }
    }

    pub fn change(&mut self, who: Who, change: Change) {
        self.members[who].disk.facts.insert(Fact::Change(self.changes.len()));
        self.changes.push(change);
    }

    pub fn write(&mut self, id: String, from: Who, to: Who, written: (Duration, Duration)) {
        let has_lost_keys = !self.knows_keys(from, to);
        self.messages.push(Message {
            id,
            from,
            to,
            written,
            journey: Journey { holders: [from].into(), is_due: false, has_lost_keys },
            receipt: Journey::default(),
            has_arrived: false,
            is_forgotten: false,
        });
    }

    /// Notes that a recipient has a message.
    pub fn arrive(&mut self, number: usize) {
        let Message { from, to, has_arrived, .. } = self.messages[number];
        self.members[to].disk.inbox.insert(number);
        if !has_arrived && !self.members[from].is_removed {
            let has_lost_keys = !self.knows_keys(to, from);
            let receipt = Journey { holders: [to].into(), is_due: false, has_lost_keys };
            self.messages[number].receipt = receipt;
        }
        self.messages[number].has_arrived = true;
    }

    pub fn publish(&mut self, who: Who, edit: impl FnOnce(&mut Card)) {
        let mut card = self.card(who).clone();
        edit(&mut card);
        if card != *self.card(who) {
            let member = &mut self.members[who];
            member.disk.facts.insert(Fact::Card(who, member.cards.len()));
            member.cards.push(card);
        }
    }

    pub fn card(&self, who: Who) -> &Card {
        self.members[who].cards.last().expect("it begins with one")
    }

    pub fn living(&self) -> Vec<Who> {
        (0..self.members.len()).filter(|who| !self.members[*who].is_removed).collect()
    }

    pub fn running(&self) -> Vec<Who> {
        (0..self.members.len()).filter(|who| self.members[*who].is_on).collect()
    }

    pub fn knows(&self, who: Who, fact: Fact) -> bool {
        self.members[who].disk.facts.contains(&fact)
    }

    pub fn knows_all_members(&self, who: Who) -> bool {
        self.members.iter().enumerate().all(|(other, member)| {
            self.knows(who, Fact::Admitted(other))
                && self.knows(who, Fact::Removed(other)) == member.is_removed
        })
    }

    /// Whether another device has every admission, removal and file change that this one has.
    pub fn is_dispensable(&self, who: Who) -> bool {
        let others: Vec<Who> = self.living().into_iter().filter(|other| *other != who).collect();
        self.members[who].disk.facts.iter().all(|fact| {
            matches!(fact, Fact::Card(..)) || others.iter().any(|other| self.knows(*other, *fact))
        })
    }

    /// Whether something is true of each card of `about` that `who` may have.
    fn is_sure(&self, who: Who, about: Who, holds: impl Fn(&Card) -> bool) -> bool {
        let cards = &self.members[about].cards;
        let known = (0..cards.len()).rfind(|number| self.knows(who, Fact::Card(about, *number)));
        known.is_some_and(|known| cards[known..].iter().all(holds))
    }

    fn knows_keys(&self, who: Who, about: Who) -> bool {
        self.is_sure(who, about, |card| card.restores == self.card(about).restores)
    }

    /// Whether two devices that are on must have a direct connection.
    pub fn must_link(&self, a: Who, b: Who) -> bool {
        let can_dial = |from: Who, to: Who| {
            let address = self.card(to).address;
            if self.members[from].site == self.members[to].site {
                self.knows(from, Fact::Admitted(to))
            } else {
                address.is_some() && self.is_sure(from, to, |card| card.address == address)
            }
        };
        a != b && (can_dial(a, b) || can_dial(b, a))
    }

    /// Whether two devices that are on must find each other through the DHT, if in no other way.
    pub fn must_find(&self, a: Who, b: Who) -> bool {
        let seeks = |who: Who, other: Who| {
            self.members[who].site != Site::Cafe
                && self.knows(who, Fact::Admitted(other))
                && self.is_sure(who, other, |_| true)
        };
        self.has_global_discovery && a != b && seeks(a, b) && seeks(b, a)
    }

    /// The devices that one reaches, directly or through others, and itself.
    pub fn group(&self, who: Who) -> BTreeSet<Who> {
        let mut group = BTreeSet::from([who]);
        while let Some(next) = self.running().into_iter().find(|other| {
            let reaches = |one: &Who| self.must_link(*one, *other) || self.must_find(*one, *other);
            !group.contains(other) && group.iter().any(reaches)
        }) {
            group.insert(next);
        }
        group
    }

    /// Lets connected devices tell each other what they know, which may connect more of them.
    pub fn gossip(&mut self) {
        let mut has_changed = true;
        while std::mem::take(&mut has_changed) {
            for who in self.running() {
                for other in self.group(who) {
                    let told = self.members[other].disk.facts.clone();
                    let disk = &mut self.members[who].disk;
                    has_changed |= !told.is_subset(&disk.facts);
                    disk.facts.extend(told);
                }
            }
        }
    }

    /// Moves messages and receipts as far as the present connections allow.
    pub fn carry(&mut self, now: Duration) {
        let mut messages = std::mem::take(&mut self.messages);
        for message in messages.iter_mut().filter(|message| message.is_alive(now)) {
            self.travel(&mut message.journey, message.from, message.to);
            self.travel(&mut message.receipt, message.to, message.from);
        }
        self.messages = messages;
    }

    fn travel(&self, journey: &mut Journey, from: Who, to: Who) {
        let senders = self.running().into_iter().filter(|who| journey.holders.contains(who));
        let reached = Vec::from_iter(senders.flat_map(|who| self.group(who)));
        journey.is_due |= reached.contains(&to);
        if !journey.has_lost_keys {
            journey.holders.extend(reached.into_iter().filter(|who| ![from, to].contains(who)));
        }
    }
}
