//! What the member list has to do with global discovery: whether an admin has turned it on, and
//! which newcomers this node must look for.

use std::cmp::Reverse;

use kith_mesh::NodeId;

use super::invitation::InvitationToken;
use super::list::{Entry, MemberList};
use super::presence::Contact;
use super::statement::Statement;
use super::{Effect, Members};

/// An invitation that is open, or the newcomer that has used it and has not connected yet.
pub type Awaited = (InvitationToken, Option<NodeId>);

/// The serial and the choice that count among these statements. On a tie, it is off.
fn latest<'a>(entries: impl Iterator<Item = &'a Entry>) -> (u32, bool) {
    let choices = entries.filter_map(|entry| match entry.statement {
        Statement::GlobalDiscovery { serial, is_on } => Some((serial, Reverse(is_on))),
        _ => None,
    });
    choices.max().map_or((0, false), |(serial, Reverse(is_on))| (serial, is_on))
}

impl MemberList {
    pub(super) fn has_global_discovery(&self) -> bool {
        latest(self.changes()).1
    }
}

impl Members {
    /// Puts the setting of an admin on the list, if it differs from what that admin has last said.
    /// Two admins with different settings thus do not overrule each other for ever.
    pub(super) fn state_discovery_choice(&mut self, out: &mut Vec<Effect>) {
        let Some((is_on, list)) = self.discovery_choice.zip(self.administered().ok()) else {
            return;
        };
        let (_, was_on) = latest(list.changes().filter(|entry| entry.signer() == self.me));
        let serial = latest(list.changes()).0.saturating_add(1);
        // At the highest serial, the statement could repeat an earlier one and change nothing.
        if is_on == was_on || serial == u32::MAX {
            return;
        }
        let room = if is_on { self.check_room() } else { Ok(()) };
        let statement = Statement::GlobalDiscovery { serial, is_on };
        let signed = room.and_then(|()| self.sign(&[statement], out));
        let state = if is_on { "on" } else { "off" };
        out.push(Effect::Notice(match signed {
            Ok(_) => format!("global discovery is now {state} for all devices with \"auto\""),
            Err(refusal) => format!("cannot turn global discovery {state} for all: {refusal}"),
        }));
    }

    /// Tells whom this node has invited, if that has changed.
    pub(super) fn tell_awaited(&mut self, out: &mut Vec<Effect>) {
        let now_ms = self.now_ms();
        let mut awaited = Vec::new();
        for issued in self.invitations.iter().rev() {
            let is_unseen = |id: &&NodeId| !self.contacts.get(id).is_some_and(Contact::was_seen);
            let joined = issued.used_by.iter().filter(|id| self.is_member(id)).filter(is_unseen);
            awaited.extend(joined.map(|id| (issued.token, Some(*id))));
            awaited.extend(issued.check(None, now_ms).ok().map(|()| (issued.token, None)));
        }
        if awaited != self.awaited {
            self.awaited.clone_from(&awaited);
            out.push(Effect::Awaited(awaited));
        }
    }
}
