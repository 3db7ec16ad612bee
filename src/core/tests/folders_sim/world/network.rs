//! The links between machines.

use kith_core::folders::event::Event;
use kith_core::folders::frame::FolderFrame;
use kith_core::pieces::frame::Reject;

use super::{Message, Next, World, id_of};

fn pair(a: usize, b: usize) -> (usize, usize) {
    (a.min(b), a.max(b))
}

impl World {
    /// Links a machine with the others. In a row, it is linked only with its neighbours, and must find the rest itself.
    pub fn meet_others(&mut self, at: u64, i: usize) {
        for other in self.all() {
            if !self.setup.in_a_row || i.abs_diff(other) == 1 {
                self.at(at, Next::Link(i, other));
            }
        }
    }

    pub fn link(&mut self, a: usize, b: usize, up: bool) {
        let running = self.machines[a].core.is_some() && self.machines[b].core.is_some();
        if a == b || up == self.links.contains_key(&pair(a, b)) || up && !running {
            return;
        }
        if up {
            self.steps += 1;
            self.links.insert(pair(a, b), (self.steps, self.now));
        } else {
            self.links.remove(&pair(a, b));
        }
        let history = !self.machines[a].legacy && !self.machines[b].legacy;
        for (i, other) in [(a, b), (b, a)] {
            let peer = id_of(other);
            self.machines[i].open.retain(|(from, _)| *from != other);
            let linked = Event::LinkUp { peer, speaks: true, history };
            self.tell(i, if up { linked } else { Event::LinkDown { peer } });
        }
    }

    /// Sends a frame. A full lane may drop any frame except `Nope`, which ends a request.
    pub(super) fn send_frame(&mut self, from: usize, to: usize, frame: FolderFrame) {
        if matches!(frame, FolderFrame::Nope { .. }) || !self.mishap(50) {
            self.send(from, to, Message::Frame(frame));
        }
    }

    pub(super) fn send_request(&mut self, from: usize, to: usize, frame: FolderFrame) {
        let FolderFrame::Ask { request, .. } = frame else { panic!("not a request: {frame:?}") };
        self.machines[from].open.insert((to, request));
        if self.mishap(50) {
            self.send(to, from, Message::Frame(FolderFrame::Nope { request, why: Reject::Busy }));
        } else if !self.machines[to].stalled {
            self.send(from, to, Message::Frame(frame));
        }
    }

    /// Everything on a link stays in order.
    pub(super) fn send(&mut self, from: usize, to: usize, message: Message) {
        let delay = 100 + self.rng.below(30_000);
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
            Message::Frame(frame) => {
                if let FolderFrame::Nope { request, .. } = frame {
                    self.machines[to].open.remove(&(from, request));
                }
                if matches!(frame, FolderFrame::Status { .. }) {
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
