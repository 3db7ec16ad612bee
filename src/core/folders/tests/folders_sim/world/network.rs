//! The links between machines.

use std::sync::Arc;

use kith_base::wire::bounded::Text;
use kith_folders::event::Event;
use kith_folders::frame::FolderFrame;
use kith_mesh::Ver;
use kith_mesh::record::{Card, LOW_POWER};
use kith_mesh::view::{NodeState, NodeView, View};
use kith_pieces::frame::Reject;

use super::{DEVICES, FIRST_REPLICA, Message, Next, SECOND, World, id_of, replica_id};
use crate::oracle::Told;

pub(super) fn pair(a: usize, b: usize) -> (usize, usize) {
    (a.min(b), a.max(b))
}

impl World {
    /// Links a machine with the others. In a row, it is linked only with its neighbours, and must find the rest itself.
    /// Links through a relay come up only on request.
    pub fn meet_others(&mut self, at: u64, i: usize) {
        self.meet_replicas(at, i);
        for other in self.all().filter(|_| self.setup.relay.is_none()).collect::<Vec<_>>() {
            if !self.setup.in_a_row || i.abs_diff(other) == 1 {
                self.at(at, Next::Link(i, other));
            }
        }
    }

    pub(super) fn can_meet(&self, a: usize, b: usize) -> bool {
        self.is_reachable(a) && self.is_reachable(b) && (a == b || !self.setup.apart)
    }

    pub(super) fn is_reachable(&self, i: usize) -> bool {
        self.machines[i].core.is_some() && !self.machines[i].offline
    }

    /// All machines soon learn that one has come or gone.
    pub fn spread_graph(&mut self) {
        for i in self.all() {
            let at = self.now + self.rng.below(SECOND / 8);
            self.at(at, Next::Graph(i));
        }
    }

    pub(super) fn show_graph(&mut self, i: usize) {
        let nodes = self.all().map(|other| {
            let machine = &self.machines[other];
            let tags = if self.setup.low_power { LOW_POWER.to_owned() } else { String::new() };
            let ver = Ver { epoch: machine.boot, ..Ver::default() };
            let card = Arc::new(Card {
                ver,
                key: DEVICES[other].1.public(),
                tags: Text::first_of(&tags),
                ..Card::default()
            });
            let alive = self.can_meet(i, other);
            let state = if alive { NodeState::Alive } else { NodeState::Failed };
            NodeView { id: id_of(other), state, since_ms: 0, card }
        });
        let replicas = self.replicas.iter().enumerate().filter(|_| !self.setup.disks);
        let replicas = replicas.map(|(r, replica)| {
            let card =
                Arc::new(Card { key: DEVICES[FIRST_REPLICA + r].1.public(), ..Card::default() });
            let alive = self.is_reachable(i) && !replica.is_down;
            let state = if alive { NodeState::Alive } else { NodeState::Failed };
            NodeView { id: replica_id(r), state, since_ms: 0, card }
        });
        let graph =
            View { me: id_of(i), nodes: nodes.chain(replicas).collect(), ..View::nothing() };
        self.tell(i, Event::Graph(Arc::new(graph)));
    }

    pub fn link(&mut self, a: usize, b: usize, up: bool) {
        let running = self.can_meet(a, b);
        if a == b || up == self.links.contains_key(&pair(a, b)) || up && !running {
            return;
        }
        if up {
            self.steps += 1;
            self.links.insert(pair(a, b), (self.steps, self.now));
        } else {
            self.links.remove(&pair(a, b));
            self.relay.closing.retain(|(from, to)| pair(*from, *to) != pair(a, b));
        }
        for (i, other) in [(a, b), (b, a)] {
            let peer = id_of(other);
            self.machines[i].conversations.remove(&other);
            self.machines[i].open.retain(|(from, _)| *from != other);
            let relayed = self.setup.relay.is_some();
            let linked = Event::LinkUp { peer, relayed };
            self.tell(i, if up { linked } else { Event::LinkDown { peer } });
        }
    }

    /// Sends a frame. A full lane may drop any frame except `Nope`, which ends a request.
    pub(super) fn send_frame(&mut self, from: usize, to: usize, frame: FolderFrame) {
        if matches!(frame, FolderFrame::Digest { .. }) {
            self.machines[from].conversations.insert(to);
        }
        if matches!(frame, FolderFrame::Nope { .. }) || !self.mishap(50) {
            let told = self.told_by(from, &frame);
            self.send(from, to, Message::Frame(frame, told));
        }
    }

    pub(super) fn send_request(
        &mut self,
        from: usize,
        to: usize,
        request: u64,
        frame: FolderFrame,
    ) {
        self.machines[from].open.insert((to, request));
        if self.mishap(50) {
            let busy = FolderFrame::Nope { request, why: Reject::Busy };
            self.send(to, from, Message::Frame(busy, Told::default()));
        } else if !self.machines[to].stalled {
            let told = self.told_by(from, &frame);
            self.send(from, to, Message::Frame(frame, told));
        }
    }

    /// Everything on a link stays in order.
    pub(super) fn send(&mut self, from: usize, to: usize, message: Message) {
        if self.relay.closing.contains(&(from, to)) {
            return;
        }
        let is_slow = self.setup.slow_lines && matches!(message, Message::Whole(_));
        let delay = 100 + self.rng.below(if is_slow { SECOND } else { 30_000 });
        let Some((epoch, last)) = self.links.get_mut(&pair(from, to)) else { return };
        *last = (*last).max(self.now + delay) + 1;
        let (epoch, at) = (*epoch, *last);
        self.at(at, Next::Message { from, to, epoch, message });
    }

    pub(super) fn arrive(&mut self, from: usize, to: usize, epoch: u64, message: Message) {
        if self.links.get(&pair(from, to)).is_none_or(|(current, _)| *current != epoch) {
            return;
        }
        let peer = id_of(from);
        match message {
            Message::Bye => self.link(from, to, false),
            _ if self.relay.closing.contains(&(to, from)) => {}
            Message::Frame(FolderFrame::Release, _)
                if self.relay.streams.contains(&pair(from, to)) =>
            {
                self.tell(to, Event::ReleasedInUse { peer });
            }
            Message::Frame(frame, told) => {
                self.hear(from, to, told);
                if matches!(frame, FolderFrame::Gone { .. }) {
                    self.machines[to].conversations.remove(&from);
                }
                if let Some(recorded) = &mut self.machines[to].recorded {
                    recorded.push(frame.clone());
                }
                if let FolderFrame::Nope { request, .. } = frame {
                    self.machines[to].open.remove(&(from, request));
                }
                // A folder that has stopped refuses a report.
                let is_taken = self.machines[to].conversations.contains(&from);
                if is_taken && matches!(frame, FolderFrame::Report { .. }) {
                    self.machines[to].heard_at.insert(from, self.now);
                }
                self.tell(to, Event::FromPeer { peer, frame });
            }
            Message::Whole(request) => {
                if self.machines[to].open.remove(&(from, request)) {
                    self.tell(to, Event::Received { peer, request });
                }
            }
        }
    }
}
