//! Keeps the directory current: from the graph, from the member list, and from the neighbors' directories.

use std::sync::Arc;

use kith_base::wire::bounded::List;

use super::{Effect, Topology};
use crate::access::Access;
use crate::address_book::AddressBook;
use crate::directory::{DirectoryMessage, SavedDevice};
use crate::gossip::Gossip;
use crate::graph::NodeChange;
use crate::record::{Record, SignedCard};
use crate::{NodeId, Time, Ver};

impl Topology {
    /// Makes a new topology start with what the last run has saved.
    pub fn with_directory(
        mut self,
        saved: Vec<SavedDevice>,
        book: &AddressBook,
        access: Access,
    ) -> Topology {
        self.directory.set_roster(access.roster.clone());
        self.directory.recall(saved, book, &*self.crypto);
        self.access = Arc::new(access);
        self
    }

    pub fn saved_directory(&self, now: Time) -> Vec<SavedDevice> {
        self.directory.saved(self.graph.unix_ms(now))
    }

    pub(super) fn access_changed(&mut self, now: Time, access: Arc<Access>) {
        let joined = self.directory.set_roster(access.roster.clone());
        self.access = access;
        let Some(joined) = joined else { return };
        for id in joined {
            // A member's card may have arrived before its admission.
            self.nodes_changed(now, self.graph.change_of(&id).as_slice());
            if !self.graph.is_alive(&id) {
                self.directory_sync.compare(id, None);
            }
        }
    }

    pub(super) fn nodes_changed(&mut self, now: Time, nodes: &[NodeChange]) {
        let now_ms = self.graph.unix_ms(now);
        for node in nodes {
            if let Some(card) = &node.card {
                self.directory.learn(card, now_ms);
            }
            if self.directory.set_online(&node.id, node.state.is_online(), now_ms) {
                // Its last card may not have reached every node.
                self.directory_sync.compare(node.id, None);
            }
        }
    }

    /// Handles the card of a new neighbor. If a card from a later boot is known, the neighbor's disk was restored and
    /// its clock is behind. It is sent that card, which it then supersedes.
    pub(super) fn neighbor_met(&mut self, now: Time, card: &Record, out: &mut Vec<Effect>) {
        let peer = card.id();
        let in_graph = self.graph.card(&peer).filter(|known| known.ver().epoch > card.ver().epoch);
        let later = if self.directory.ver(&peer).epoch > card.ver().epoch {
            self.directory.signed(&peer).map(|signed| Arc::new(signed.into_signed()))
        } else {
            in_graph.map(|known| known.signed().clone())
        };
        if let Some(later) = later {
            out.push(Effect::Send { peer, gossip: Gossip::Records(List::first_of([later])) });
        }
        // The card of a handshake may lack the addresses. The graph supplies a complete one with the link state.
        if self.directory.ver(&peer) == Ver::default() {
            self.directory.learn(card, self.graph.unix_ms(now));
        }
        self.directory_sync.link_up(peer, &self.directory);
    }

    pub(super) fn directory_received(
        &mut self,
        now: Time,
        peer: NodeId,
        message: DirectoryMessage,
        out: &mut Vec<Effect>,
    ) {
        match message {
            DirectoryMessage::Have { number, versions } => {
                let own = self.card().ver();
                let answer =
                    self.directory_sync.answer(&peer, (number, &versions), &self.directory, own);
                if self.links.may_request(now, &peer, answer.cost()) {
                    out.push(Effect::Send { peer, gossip: Gossip::Directory(answer) });
                }
            }
            DirectoryMessage::Newer { number, compared, cards } => {
                if self.directory_sync.answered(&peer, number, compared) {
                    for card in cards.into_vec() {
                        self.card_received(now, peer, card, out);
                    }
                }
            }
        }
    }

    fn card_received(&mut self, now: Time, peer: NodeId, card: SignedCard, out: &mut Vec<Effect>) {
        let id = NodeId::of_key(&card.key);
        if !self.directory.is_member(&id) {
            self.dropped_records += 1;
            return;
        }
        let Ok(record) = self.crypto.open(&Arc::new(card.into_signed())) else {
            return self.forged_received(now, &peer);
        };
        if id == self.graph.me() {
            if record.ver() > self.card().ver() {
                self.insert(now, record, out);
            }
        } else if self.directory.learn(&record, self.graph.unix_ms(now)) {
            self.directory_sync.compare(id, Some(peer));
        }
    }

    /// Reports the changes of the directory, and sends the questions that are due.
    pub(super) fn flush_directory(&mut self, now: Time, out: &mut Vec<Effect>) {
        let changes = self.directory.take_changes();
        if changes.unsaved {
            out.push(Effect::SaveDirectory { entries: self.directory.len() });
        }
        if changes.absent
            && let Some(absent) = self.directory.absent()
        {
            out.push(Effect::Absent(absent));
        }
        let own = self.graph.card(&self.graph.me()).map(Record::ver).unwrap_or_default();
        for (peer, question) in self.directory_sync.ask(now, &self.directory, own) {
            out.push(Effect::Send { peer, gossip: Gossip::Directory(question) });
        }
    }
}
