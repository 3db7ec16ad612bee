//! Reports broadcasts and changes of devices to the hooks.

use kith_mesh::NodeId;
use kith_mesh::topic::addressed_to;
use kith_mesh::topology::ReceivedBroadcast;

use super::Topology;
use crate::hooks::devices::DeviceSnapshot;
use crate::hooks::{Event, EventKind};

impl Topology {
    /// Must follow the publication of the view, so that a hook that lists the devices sees the change.
    pub(super) fn report_devices(&mut self) {
        let view = self.ports.view.borrow().clone();
        let current = DeviceSnapshot { view, access: self.core.access().clone() };
        let old = std::mem::replace(&mut self.devices, current);
        let hooks = &self.ports.hooks;
        if EventKind::OF_DEVICES.into_iter().any(|kind| hooks.wants(kind)) {
            self.devices.events_since(&old).into_iter().for_each(|event| hooks.emit(event));
        }
    }

    pub(super) fn report_broadcast(&mut self, mut broadcast: ReceivedBroadcast) {
        if broadcast.shout {
            let Some(text) = addressed_to(self.core.tags(), &broadcast.text) else { return };
            broadcast.text = text.to_owned();
        }
        self.ports.stdout.say(&broadcast);
        if !broadcast.shout || !self.ports.hooks.wants(EventKind::Broadcast) {
            return;
        }
        let from = self.ports.hooks.node(broadcast.from);
        if !self.broadcasts.push(from, broadcast.text) {
            let now = self.now();
            self.notices
                .tell(now, "too many broadcasts wait for the member list; hooks will miss some");
        }
        self.release_broadcasts();
    }

    pub(super) fn report_missed(&mut self, from: NodeId, count: u32) {
        let event = Event::broadcast_missed(&self.ports.hooks.node(from), count);
        let now = self.now();
        self.notices.tell(now, &event.summary);
        self.ports.hooks.emit(event);
    }

    pub(super) fn release_broadcasts(&mut self) {
        let access = self.core.access().clone();
        for event in self.broadcasts.release(&access) {
            self.ports.hooks.emit(event);
        }
    }
}
