//! The directory, on topologies that are linked by hand.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::{Blob, List, Text};
use proptest::prelude::*;

use super::anti_entropy::policy;
use super::{addr, card_of_many, id, node, plain_card};
use crate::access::{Access, Roster};
use crate::address_book::{AddressBook, AddressBookEntry};
use crate::directory::{DirectoryMessage, SavedDevice};
use crate::gossip::Gossip;
use crate::record::{Card, Direction, Record, SignedCard};
use crate::topology::{Effect, Event, RunIdentity, Topology};
use crate::view::{NodeState, NodeView};
use crate::{Core, NodeId, Time, Ver};

const START_MS: u64 = 1_800_000_000_000;
const DAY: u64 = 86_400;

struct Network {
    nodes: Vec<Option<Topology>>,
    disks: Vec<Vec<SavedDevice>>,
    links: Vec<(u8, u8)>,
    roster: Option<Roster>,
    now: Time,
    /// How many messages of the directory were sent, and how many of the next ones are lost.
    messages: usize,
    losses: usize,
    duplicate_alarms: usize,
}

fn roster(count: u8) -> Roster {
    Roster { members: (0..count).map(|n| (id(n), format!("n{n}"))).collect(), ..Roster::default() }
}

fn saved(card: &Record) -> SavedDevice {
    SavedDevice { card: SignedCard::of(card).unwrap(), seen_ms: 1 }
}

impl Network {
    fn new(roster: Option<Roster>) -> Network {
        Network {
            nodes: (0..5).map(|_| None).collect(),
            disks: vec![Vec::new(); 5],
            links: Vec::new(),
            roster,
            now: Time(0),
            messages: 0,
            losses: 0,
            duplicate_alarms: 0,
        }
    }

    fn access(&self) -> Access {
        Access { roster: self.roster.clone().map(Arc::new), ..Access::default() }
    }

    fn node(&mut self, n: u8) -> &mut Topology {
        self.nodes[usize::from(n)].as_mut().unwrap()
    }

    fn start(&mut self, n: u8, epoch: u64) {
        let card = Card { tags: Text::new("list=x").unwrap(), ..plain_card(n, Ver::default()) };
        let hosts = vec![format!("n{n}.example:8100")];
        let identity =
            RunIdentity { temporary: false, card, hosts, port: 8100, epoch, start_ms: START_MS };
        let disk = self.disks[usize::from(n)].clone();
        let topology = Topology::new(identity, policy(), Arc::new(node(n)));
        self.nodes[usize::from(n)] =
            Some(topology.with_directory(disk, &AddressBook::default(), self.access()));
        self.tell(n, Event::Reachable { addrs: vec![addr(n)] });
    }

    fn crash(&mut self, n: u8) {
        let now = self.now;
        self.disks[usize::from(n)] = self.node(n).saved_directory(now);
        self.nodes[usize::from(n)] = None;
        for (a, b) in self.links.extract_if(.., |(a, b)| *a == n || *b == n).collect::<Vec<_>>() {
            self.tell(a + b - n, Event::LinkDown { peer: id(n), lost: true });
        }
        self.run(1);
    }

    fn stop(&mut self, n: u8) {
        self.tell(n, Event::Leave);
        self.crash(n);
    }

    fn link(&mut self, a: u8, b: u8) {
        self.links.push((a, b));
        let mut up = |to: u8, peer: u8, dir| {
            let card = self.node(peer).card();
            (to, Event::LinkUp { peer: id(peer), dir, rtt_us: 1000, addr: addr(peer), card })
        };
        let events = [up(a, b, Direction::Out), up(b, a, Direction::In)];
        self.deliver(events.into());
        self.run(2);
    }

    fn tell(&mut self, n: u8, event: Event) {
        self.deliver([(n, event)].into());
    }

    fn deliver(&mut self, mut queue: VecDeque<(u8, Event)>) {
        while let Some((n, event)) = queue.pop_front() {
            let (now, mut out) = (self.now, Vec::new());
            self.node(n).handle(now, event, &mut out);
            queue.extend(self.sent(n, out));
        }
    }

    fn sent(&mut self, from: u8, effects: Vec<Effect>) -> VecDeque<(u8, Event)> {
        let mut events = VecDeque::new();
        for effect in effects {
            self.duplicate_alarms += usize::from(matches!(effect, Effect::DuplicateKey));
            let Effect::Send { peer, gossip } = effect else { continue };
            let to = (0..5).find(|n| id(*n) == peer).unwrap();
            if matches!(gossip, Gossip::Directory(_)) {
                self.messages += 1;
                if self.losses > 0 {
                    self.losses -= 1;
                    continue;
                }
            }
            if self.links.contains(&(from, to)) || self.links.contains(&(to, from)) {
                events.push_back((to, Event::FromPeer { peer: id(from), gossip }));
            }
        }
        events
    }

    fn run(&mut self, seconds: u64) {
        let end = self.now + Duration::from_secs(seconds);
        loop {
            let wakes = (0..5)
                .filter_map(|n: u8| Some((self.nodes[usize::from(n)].as_ref()?.next_wake()?, n)));
            let Some((at, n)) = wakes.min().filter(|(at, _)| *at <= end) else { break };
            self.now = self.now.max(at);
            let (now, mut out) = (self.now, Vec::new());
            self.node(n).wake(now, &mut out);
            let events = self.sent(n, out);
            self.deliver(events);
        }
        self.now = end;
    }

    /// Lets neighbors whose graphs differ notice that, and runs for a second.
    fn heartbeats(&mut self) {
        for (a, b) in self.links.clone() {
            if self.node(a).root() != self.node(b).root() {
                self.tell(a, Event::RootDiffers { peer: id(b) });
                self.tell(b, Event::RootDiffers { peer: id(a) });
            }
        }
        self.run(1);
    }

    fn sees(&mut self, n: u8, other: u8) -> NodeView {
        self.node(n).view().node(&id(other)).cloned().expect("it is listed")
    }

    fn set_roster(&mut self, roster: Roster, nodes: &[u8]) {
        self.roster = Some(roster);
        for n in nodes {
            self.tell(*n, Event::Access(Arc::new(self.access())));
        }
    }
}

/// Node 1 has met node 0 and has stopped.
fn with_one_off(roster: Option<Roster>) -> Network {
    let mut net = Network::new(roster);
    net.start(0, 1);
    net.start(1, 1);
    net.link(0, 1);
    net.stop(1);
    net
}

#[test]
fn a_newcomer_learns_a_member_that_is_off_and_remembers_it_for_ever() {
    let mut net = with_one_off(Some(roster(3)));
    let known = net.sees(0, 1);
    net.start(2, 1);
    assert_eq!((&*net.sees(2, 1).card.label, net.sees(2, 1).since_ms), ("n1", 0), "never seen");
    net.link(2, 0);
    net.crash(0);
    net.crash(2);
    net.start(2, 2);
    net.run(2 * DAY);
    let learned = net.sees(2, 1);
    assert_eq!((learned.state, &learned.card), (NodeState::Left, &known.card));
    assert_eq!(learned.card.hosts().collect::<Vec<_>>(), ["n1.example:8100"]);
    assert_eq!((&learned.card.addrs[..], learned.since_ms), (&[addr(1)][..], START_MS + 2000));
    assert_eq!(net.sees(2, 0).state, NodeState::Failed);
    assert_eq!(net.node(2).view().nodes.len(), 3);
}

#[test]
fn views_share_the_card_of_a_renamed_member_and_it_is_passed_on_as_it_was_signed() {
    let mut net = with_one_off(Some(roster(3)));
    net.roster.as_mut().unwrap().members.insert(id(1), "attic".into());
    net.tell(0, Event::Access(Arc::new(net.access())));
    assert!(Arc::ptr_eq(&net.sees(0, 1).card, &net.sees(0, 1).card));
    net.start(2, 1);
    net.link(2, 0);
    let learned = net.sees(2, 1).card;
    assert_eq!((&*learned.label, &learned.addrs[..]), ("attic", &[addr(1)][..]));
}

#[test]
fn a_newer_card_reaches_members_that_were_connected_before_it_arrived() {
    let mut net = with_one_off(Some(roster(4)));
    net.start(2, 1);
    net.start(3, 1);
    net.link(2, 3);
    net.losses = 3;
    net.link(0, 2);
    net.run(30);
    assert_eq!(net.sees(3, 1).card, net.sees(0, 1).card, "despite lost messages");
}

#[test]
fn a_card_that_arrives_before_the_admission_is_requested_again() {
    let mut net = with_one_off(Some(roster(3)));
    let mut behind = roster(3);
    behind.members.remove(&id(1));
    net.roster = Some(behind);
    net.start(2, 1);
    net.link(2, 0);
    assert!(net.node(2).view().device(&id(1)).is_none());
    net.set_roster(roster(3), &[2]);
    assert_eq!(net.sees(2, 1).card, net.sees(0, 1).card);
}

#[test]
fn a_member_that_goes_off_before_it_has_published_its_keys_keeps_the_earlier_ones() {
    let mut net = Network::new(Some(roster(2)));
    net.start(0, 1);
    net.start(1, 1);
    net.tell(1, Event::Keys(Blob::new(vec![7]).unwrap()));
    net.link(0, 1);
    net.stop(1);
    net.start(1, 2);
    net.link(0, 1);
    net.crash(1);
    let seen = net.sees(0, 1);
    assert_eq!((seen.state, &seen.card.keys[..]), (NodeState::Failed, &[7][..]));
}

#[test]
fn a_removed_member_keeps_only_its_name_and_is_not_resurrected() {
    let mut net = with_one_off(Some(roster(3)));
    net.disks[2] = net.node(0).saved_directory(Time(0));
    net.start(2, 1);
    let mut after = roster(3);
    after.former_names.extend(after.members.remove_entry(&id(1)));
    after.removed.insert(id(1));
    net.set_roster(after, &[0]);
    net.link(2, 0);
    let view = net.node(0).view();
    assert_eq!((view.node(&id(1)), view.name(&id(1))), (None, "n1".into()));
    assert_eq!(net.node(0).saved_directory(Time(0)).len(), 1);
}

#[test]
fn a_thousand_offline_members_are_learned_once_and_then_cause_no_messages() {
    let cards: Vec<Record> = (0..1000).map(card_of_many).collect();
    let mut all = roster(2);
    all.members.extend(cards.iter().map(|card| (card.id(), card.id().short())));
    let mut net = Network::new(Some(all));
    net.disks[0] = cards.iter().map(saved).collect();
    net.start(0, 1);
    net.start(1, 1);
    net.link(1, 0);
    assert_eq!(net.node(1).saved_directory(Time(0)).len(), 1001);
    let messages = net.messages;
    net.run(1000);
    assert_eq!(net.messages, messages);
}

#[test]
fn a_restored_node_with_an_old_clock_supersedes_its_own_records() {
    for (crashed, witness_restarts) in [(false, false), (true, false), (false, true), (true, true)]
    {
        let mut net = Network::new(Some(roster(3)));
        net.start(0, 1);
        net.start(1, 900);
        net.link(1, 0);
        if crashed {
            net.crash(1)
        } else {
            net.stop(1)
        }
        if witness_restarts {
            net.crash(0);
            net.start(0, 2);
        }
        net.start(1, 5);
        net.link(1, 0);
        let seen = net.sees(0, 1);
        assert_eq!((seen.state, seen.card.ver.epoch), (NodeState::Alive, 901));
        assert_eq!(net.duplicate_alarms, 0);
    }
}

#[test]
fn a_restored_node_learns_its_newer_card_from_a_member_that_is_not_its_neighbor() {
    let mut net = Network::new(Some(roster(3)));
    net.start(0, 1);
    net.start(1, 900);
    net.link(1, 0);
    net.crash(1);
    net.start(1, 5);
    net.start(2, 1);
    net.link(1, 2);
    net.link(0, 2);
    for _ in 0..5 {
        net.heartbeats();
    }
    assert_eq!(net.node(1).card().ver().epoch, 901);
    assert_eq!(net.sees(0, 1).state, NodeState::Alive);
}

#[test]
fn without_a_list_a_forgotten_node_keeps_its_name_but_is_neither_shown_nor_passed_on() {
    let mut net = with_one_off(None);
    net.crash(0);
    net.start(0, 2);
    net.start(2, 1);
    net.link(2, 0);
    let view = net.node(0).view();
    assert_eq!((view.node(&id(1)), view.find("node1")), (None, Ok(id(1))));
    assert!(net.node(2).view().device(&id(1)).is_none());
}

#[test]
fn the_address_book_of_an_older_version_supplies_names_and_last_contacts() {
    let entry =
        AddressBookEntry { label: "old".into(), addrs: vec![addr(1)], seen_ms: 77, anchor: false };
    let book = AddressBook { entries: [(id(1), entry)].into(), ..AddressBook::default() };
    let topology = super::anti_entropy::topology(0);
    let topology = topology.with_directory(Vec::new(), &book, Access::default());
    let view = topology.view();
    assert_eq!((view.label(&id(1)), view.device(&id(1)).unwrap().since_ms), ("old", 77));
    assert!(topology.saved_directory(Time(0)).is_empty(), "there is no card");
}

/// Node 0 gets this card in answer to its question about node 1. Returns whether its view has changed.
fn is_believed(card: SignedCard) -> bool {
    let mut net = with_one_off(Some(roster(3)));
    net.start(2, 1);
    net.losses = usize::MAX;
    net.link(2, 0);
    let before = net.node(0).view();
    let answer = DirectoryMessage::Newer { number: 1, compared: 9, cards: List::first_of([card]) };
    net.tell(0, Event::FromPeer { peer: id(2), gossip: Gossip::Directory(answer) });
    net.node(0).view() != before
}

fn signed(card: Card, signer: u8) -> SignedCard {
    SignedCard::of(&Record::sign(card.into(), &node(signer))).unwrap()
}

const LATER: Ver = Ver { epoch: 9, seq: 1 };

#[test]
fn only_a_members_own_newer_card_of_this_network_is_believed() {
    assert!(is_believed(signed(plain_card(1, LATER), 1)));
    assert!(!is_believed(signed(plain_card(1, LATER), 2)), "signed by another member");
    assert!(!is_believed(signed(plain_card(7, LATER), 7)), "no member");
    assert!(!is_believed(signed(plain_card(1, Ver { epoch: 1, seq: 1 }), 1)), "replayed");
    assert!(!is_believed(signed(plain_card(1, Ver { epoch: u64::MAX, seq: 1 }), 1)));
    let foreign = Card { network: Text::new("other").unwrap(), ..plain_card(1, LATER) };
    assert!(!is_believed(signed(foreign, 1)));
}

#[test]
fn a_clock_in_the_future_makes_no_contact_in_the_future() {
    let mut net = Network::new(Some(roster(3)));
    let tags = Text::new(format!("at={}", u64::MAX)).unwrap();
    let card = Record::sign(Card { tags, ..plain_card(1, LATER) }.into(), &node(1));
    net.disks[0] = vec![saved(&card)];
    net.start(0, 1);
    net.start(2, 1);
    net.link(2, 0);
    assert_eq!(net.sees(2, 1).since_ms, START_MS);
}

#[test]
fn the_messages_keep_their_bytes() {
    let versions = List::first_of([(NodeId([7; 32]), Ver { epoch: 2, seq: 3 })]);
    let have = Gossip::Directory(DirectoryMessage::Have { number: 5, versions });
    let expected = [&[11, 0, 5, 1][..], &[7; 32], &[2, 3]].concat();
    assert_eq!(postcard::to_vec(&have).unwrap(), expected);
    let (body, sig) = (Blob::new(vec![8]).unwrap(), Blob::new(vec![9]).unwrap());
    let cards = List::first_of([SignedCard { key: [6; 32], body, sig }]);
    let newer = Gossip::Directory(DirectoryMessage::Newer { number: 5, compared: 4, cards });
    let expected = [&[11, 1, 5, 4, 1][..], &[6; 32], &[1, 8, 1, 9]].concat();
    assert_eq!(postcard::to_vec(&newer).unwrap(), expected);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn an_altered_card_changes_nothing(at in any::<prop::sample::Index>(), bits in 1..=u8::MAX) {
        let mut bytes = postcard::to_vec(&signed(plain_card(1, LATER), 1)).unwrap();
        *at.get_mut(&mut bytes) ^= bits;
        if let Ok(card) = postcard::from_bytes(&bytes) {
            prop_assert!(!is_believed(card));
        }
    }

    #[test]
    fn any_tags_give_only_valid_hosts(tags in "(host=[a-z0-9.:%\\[\\]/-]{0,12} |at=[0-9-]{0,22} ){0,5}") {
        let card = Card { tags: Text::new(tags).unwrap(), ..plain_card(1, LATER) };
        card.signed_ms();
        for host in card.hosts() {
            prop_assert!(host.parse::<std::net::SocketAddr>().is_err());
            prop_assert!(host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok()));
        }
    }
}
