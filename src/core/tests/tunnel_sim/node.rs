//! A node: the forwarder, and a driver that performs its effects.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_mesh::record::{Card, Crypto, Record};
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::{Core, NodeId, Time, Ver};
use kith_streams::forwarder::{Effect, Event, Forwarder, Policy, StreamHandle};
use kith_streams::tunnel::TunnelSide;
use kith_streams::{StreamId, StreamTarget, TunnelStatus};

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
    pub running: BTreeMap<StreamHandle, End>,
    pub finished: Vec<End>,
    pub resumed: usize,
    last_handle: StreamHandle,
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
            last_handle: 0,
            may_reset,
            rng: SeededRng::new(seed),
        }
    }

    pub fn card(&self) -> Record {
        let key = Key(self.index as u8);
        let ver = Ver { epoch: self.boot, seq: 1 };
        Record::sign(Card { key: key.key(), ver, ..Card::default() }.into(), &key)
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

    fn handle(&mut self) -> StreamHandle {
        self.last_handle += 1;
        self.last_handle
    }

    pub fn connect(&mut self, now: Time, port: u16, links: &mut [Link]) {
        let handle = self.handle();
        self.running
            .insert(handle, End::new(port, TunnelSide::Opener, self.may_reset, &mut self.rng));
        self.tell(now, Event::Wanted { handle, to: self.peer(), port }, links);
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
        let handle = self.handle();
        let mut out = Vec::new();
        self.core.handle(now, Event::Opened { handle, peer: self.peer(), to }, &mut out);
        for effect in out {
            let streams = &mut links[link].ends[self.index];
            match effect {
                Effect::Connect { port, .. } => {
                    let end = End::new(port, TunnelSide::Acceptor, self.may_reset, &mut self.rng);
                    self.running.insert(handle, end);
                    self.attach(handle, stream, links);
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
                Effect::Open { handle, request, .. } => {
                    let link = self.link.expect("the core knows a link");
                    let id =
                        links[link].ends[self.index].open(StreamTarget::Tunnel(request)).unwrap();
                    self.attach(handle, Stream { link, id, attempt: request.attempt }, links);
                }
                Effect::Refuse { handle, why } | Effect::GiveUp { handle, why } => {
                    self.abort(now, handle, &why, links);
                }
                Effect::NoLink { handle, .. } => self.abort(now, handle, "no link", links),
                Effect::NeedLink(_) | Effect::Recover | Effect::LinkUse { .. } => {}
                effect => panic!("{effect:?}"),
            }
        }
    }

    fn attach(&mut self, handle: StreamHandle, stream: Stream, links: &mut [Link]) {
        let end = self.running.get_mut(&handle).unwrap();
        if let Some(old) = end.stream.replace(stream) {
            links[old.link].ends[self.index].release(old.id);
        }
        self.resumed += usize::from(end.established);
        end.broken = false;
        end.tunnel.attach();
    }

    fn abort(&mut self, now: Time, handle: StreamHandle, why: &str, links: &mut [Link]) {
        self.running.get_mut(&handle).unwrap().tunnel.abort(why);
        self.step(now, handle, links);
    }

    /// Lets one connection work. Returns whether anything moved.
    pub fn step(&mut self, now: Time, handle: StreamHandle, links: &mut [Link]) -> bool {
        let Some(end) = self.running.get_mut(&handle) else { return false };
        let mut events = Vec::new();
        let mut moved = end.stream.is_some_and(|stream| {
            let link = &mut links[stream.link];
            let streams = (&mut link.ends[self.index], link.closed[self.index]);
            end.step(handle, streams, &mut self.rng, &mut events)
        });
        end.outcome = end.tunnel.outcome().cloned();
        if end.outcome.is_some() {
            if let Some(stream) = end.stream {
                links[stream.link].ends[self.index].release(stream.id);
            }
            self.finished.extend(self.running.remove(&handle));
            events.push(Event::Ended { handle });
            moved = true;
        }
        events.into_iter().for_each(|event| self.tell(now, event, links));
        moved
    }
}
