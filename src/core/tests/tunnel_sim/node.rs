//! A node: the forwarder, and a driver that performs its effects.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_core::mesh::record::{Card, Crypto, Record};
use kith_core::mesh::seeded_rng::SeededRng;
use kith_core::mesh::{Core, NodeId, Time, Ver};
use kith_core::streams::forwarder::{Effect, Event, Forwarder, Policy, Ticket};
use kith_core::streams::tunnel::Role;
use kith_core::streams::{StreamId, StreamTarget, TunnelStatus};
use kith_core::wire::bounded::Text;

use crate::end::{End, Stream};
use crate::link::Link;

pub const PORTS: u16 = 40;

/// A key without signatures, since no card crosses a wire here.
struct Key(u8);

impl Crypto for Key {
    fn key(&self) -> [u8; 32] {
        [self.0; 32]
    }
    fn sign(&self, _: &[u8]) -> [u8; 64] {
        [0; 64]
    }
    fn verify(&self, _: &[u8; 32], _: &[u8], _: &[u8]) -> bool {
        true
    }
}

fn id(index: usize) -> NodeId {
    NodeId::of_key(&Key(index as u8).key())
}

pub struct Node {
    index: usize,
    boot: u64,
    pub core: Forwarder,
    /// The link on which new streams are opened.
    pub link: Option<usize>,
    pub running: BTreeMap<Ticket, End>,
    pub finished: Vec<End>,
    pub resumed: usize,
    last_ticket: Ticket,
    may_reset: bool,
    rng: SeededRng,
}

fn forwarder(index: usize) -> Forwarder {
    let policy = Policy {
        offers: (1..=PORTS).map(|port| port.to_string().parse().unwrap()).collect(),
        carried_max: 0,
        connections_max: 1000,
        resume_timeout: Duration::from_secs(3600),
    };
    Forwarder::new(id(index), policy)
}

impl Node {
    pub fn new(index: usize, may_reset: bool, seed: u64) -> Node {
        Node {
            index,
            boot: 1,
            core: forwarder(index),
            link: None,
            running: BTreeMap::new(),
            finished: Vec::new(),
            resumed: 0,
            last_ticket: 0,
            may_reset,
            rng: SeededRng::new(seed),
        }
    }

    pub fn card(&self) -> Record {
        let key = Key(self.index as u8);
        let tags = Text::new("streams tunnels").unwrap();
        let ver = Ver { epoch: self.boot, seq: 1 };
        Record::sign(Card { key: key.key(), tags, ver, ..Card::default() }.into(), &key)
    }

    pub fn peer(&self) -> NodeId {
        id(1 - self.index)
    }

    pub fn restart(&mut self) {
        self.boot += 1;
        self.core = forwarder(self.index);
        self.link = None;
        for mut end in std::mem::take(&mut self.running).into_values() {
            end.outcome = Some(Err("restarted".into()));
            self.finished.push(end);
        }
    }

    fn ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        self.last_ticket
    }

    pub fn connect(&mut self, now: Time, port: u16, links: &mut [Link]) {
        let ticket = self.ticket();
        self.running.insert(ticket, End::new(port, Role::Opener, self.may_reset, &mut self.rng));
        self.tell(now, Event::Wanted { ticket, to: self.peer(), port }, links);
    }

    pub fn opened(
        &mut self,
        now: Time,
        link: usize,
        (id, to): (StreamId, StreamTarget),
        links: &mut [Link],
    ) {
        let StreamTarget::Tunnel(request) = to else { panic!("{to:?}") };
        let stream = Stream { link, id, attempt: request.attempt };
        let ticket = self.ticket();
        let mut out = Vec::new();
        self.core.handle(now, Event::Opened { ticket, peer: self.peer(), to }, &mut out);
        for effect in out {
            let streams = &mut links[link].ends[self.index];
            match effect {
                Effect::Connect { port, .. } => {
                    let end = End::new(port, Role::Acceptor, self.may_reset, &mut self.rng);
                    self.running.insert(ticket, end);
                    self.attach(ticket, stream, links);
                }
                Effect::Resume { connection, .. } => self.attach(connection, stream, links),
                Effect::Refuse { why, .. } => {
                    streams.send_status(id, TunnelStatus::abort(&why));
                    streams.release(id);
                }
                Effect::Discard(_) => streams.release(id),
                Effect::LinkUse { .. } => {}
                effect => panic!("{effect:?}"),
            }
        }
    }

    pub fn tell(&mut self, now: Time, event: Event, links: &mut [Link]) {
        let mut out = Vec::new();
        self.core.handle(now, event, &mut out);
        self.perform(now, out, links);
    }

    pub fn wake(&mut self, now: Time, links: &mut [Link]) {
        let mut out = Vec::new();
        self.core.wake(now, &mut out);
        self.perform(now, out, links);
    }

    fn perform(&mut self, now: Time, effects: Vec<Effect>, links: &mut [Link]) {
        for effect in effects {
            match effect {
                Effect::Open { ticket, to: to @ StreamTarget::Tunnel(request), .. } => {
                    let link = self.link.expect("the core knows a link");
                    let id = links[link].ends[self.index].open(to).unwrap();
                    self.attach(ticket, Stream { link, id, attempt: request.attempt }, links);
                }
                Effect::Refuse { ticket, why } | Effect::GiveUp { ticket, why } => {
                    self.abort(now, ticket, &why, links);
                }
                Effect::NoLink { ticket, .. } => self.abort(now, ticket, "no link", links),
                Effect::NeedLink(_) | Effect::Recover | Effect::LinkUse { .. } => {}
                effect => panic!("{effect:?}"),
            }
        }
    }

    fn attach(&mut self, ticket: Ticket, stream: Stream, links: &mut [Link]) {
        let end = self.running.get_mut(&ticket).unwrap();
        if let Some(old) = end.stream.replace(stream) {
            links[old.link].ends[self.index].release(old.id);
        }
        self.resumed += usize::from(end.established);
        end.broken = false;
        end.tunnel.attach();
    }

    fn abort(&mut self, now: Time, ticket: Ticket, why: &str, links: &mut [Link]) {
        self.running.get_mut(&ticket).unwrap().tunnel.abort(why);
        self.step(now, ticket, links);
    }

    /// Lets one connection work. Returns whether anything moved.
    pub fn step(&mut self, now: Time, ticket: Ticket, links: &mut [Link]) -> bool {
        let Some(end) = self.running.get_mut(&ticket) else { return false };
        let mut events = Vec::new();
        let mut moved = end.stream.is_some_and(|stream| {
            let link = &mut links[stream.link];
            let streams = (&mut link.ends[self.index], link.closed[self.index]);
            end.step(ticket, streams, &mut self.rng, &mut events)
        });
        end.outcome = end.tunnel.outcome().cloned();
        if end.outcome.is_some() {
            if let Some(stream) = end.stream {
                links[stream.link].ends[self.index].release(stream.id);
            }
            self.finished.extend(self.running.remove(&ticket));
            events.push(Event::Ended { ticket });
            moved = true;
        }
        events.into_iter().for_each(|event| self.tell(now, event, links));
        moved
    }
}
