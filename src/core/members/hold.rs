//! A node that was away may have missed a removal, and the first node that it meets may be the removed one. So each
//! peer waits until another member has confirmed the list. An admin is no exception, because admins get lost too.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::mesh::access::Hold;
use crate::mesh::{NodeId, Time};

/// How long peers wait if no member confirms the list, counted from the first contact.
pub const HOLD_MAX: Duration = Duration::from_secs(10);

/// The wait for a confirmation of the list.
#[derive(Debug, Default)]
pub(super) struct Confirmation {
    hold: Hold,
    /// The members that can confirm. They are fixed when the wait begins, so a lost admin cannot add its own.
    witnesses: BTreeSet<NodeId>,
    until: Option<Time>,
}

impl Confirmation {
    /// Begins to wait, unless there is nobody to wait for.
    pub fn awaiting(witnesses: BTreeSet<NodeId>) -> Confirmation {
        let hold = if witnesses.is_empty() { Hold::Nobody } else { Hold::Everybody };
        Confirmation { hold, witnesses, until: None }
    }

    pub fn hold(&self) -> Hold {
        self.hold
    }

    pub fn witnesses(&self) -> &BTreeSet<NodeId> {
        &self.witnesses
    }

    pub fn until(&self) -> Option<Time> {
        self.until
    }

    /// Starts the time limit, because somebody waits now. Returns whether this has started it.
    pub fn start(&mut self, now: Time) -> bool {
        let starts = self.hold != Hold::Nobody && self.until.is_none();
        if starts {
            self.until = Some(now + HOLD_MAX);
        }
        starts
    }

    /// A member has compared its list with ours.
    pub fn confirmed_by(&mut self, member: NodeId) {
        if !self.witnesses.contains(&member) || self.hold == Hold::Only(member) {
            return;
        }
        if self.hold == Hold::Everybody && self.witnesses.len() > 1 {
            self.hold = Hold::Only(member);
        } else {
            *self = Confirmation::default();
        }
    }

    /// Stops waiting for nodes that are no longer members.
    pub fn retain(&mut self, is_member: impl Fn(&NodeId) -> bool) {
        self.witnesses.retain(is_member);
        match self.hold {
            _ if self.witnesses.is_empty() => *self = Confirmation::default(),
            Hold::Only(member) if !self.witnesses.contains(&member) => self.hold = Hold::Everybody,
            Hold::Only(_) if self.witnesses.len() == 1 => *self = Confirmation::default(),
            _ => {}
        }
    }

    pub fn expire(&mut self, now: Time) {
        if self.until.is_some_and(|until| now >= until) {
            *self = Confirmation::default();
        }
    }
}
