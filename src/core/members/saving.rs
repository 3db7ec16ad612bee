//! When the state is written, and what waits for that. Nothing is acknowledged before it is on the disk.

use std::time::Duration;

use kith_base::wire::bounded::Text;
use kith_mesh::Time;

use super::frame::Rejection;
use super::invitation::Issued;
use super::joining::{Admission, Reply};
use super::list::MemberList;
use super::{CommandOutcome, Effect, ListRefusal, Members, SavedMembers, presence};

/// Maximum number of requests that wait for the disk.
const WAITING_MAX: usize = 256;
/// Wait after a failed write.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// How soon a member's new version or state is saved.
const NEWS_WITHIN: Duration = Duration::from_secs(2);
/// How soon a newer time of contact is saved.
const CONTACT_WITHIN: Duration = Duration::from_mins(30);

/// What follows a write.
#[derive(Debug)]
pub(super) enum Waiter {
    Command {
        job: u64,
        outcome: CommandOutcome,
    },
    /// Admit a newcomer, now that its use of the invitation cannot be forgotten.
    Used(Admission),
    /// Tell a newcomer that it is a member.
    Admitted(Reply),
}

/// A write that is under way.
#[derive(Debug)]
struct Write {
    waiters: Vec<Waiter>,
    tags: Text<1024>,
}

#[derive(Debug)]
pub(super) struct Saving {
    due: Option<Time>,
    /// Waits for the next write.
    waiters: Vec<Waiter>,
    write: Option<Write>,
    /// The tags of the state on the disk.
    tags: Text<1024>,
    error: Option<String>,
}

impl Saving {
    pub fn new(tags: Text<1024>) -> Saving {
        Saving { due: None, waiters: Vec::new(), write: None, tags, error: None }
    }

    pub fn tags(&self) -> &Text<1024> {
        &self.tags
    }

    /// Why the last write failed.
    pub fn error(&self) -> Option<&str> {
        self.error.as_deref()
    }

    pub fn is_crowded(&self) -> bool {
        self.waiters.len() >= WAITING_MAX
    }

    /// Plans a write at once.
    pub fn changed(&mut self) {
        self.due = Some(Time(0));
    }

    pub fn contact_changed(&mut self, now: Time, is_news: bool) {
        self.save_by(now + if is_news { NEWS_WITHIN } else { CONTACT_WITHIN });
    }

    /// Plans a write at once, and what follows it.
    pub fn then(&mut self, waiter: Waiter) {
        self.waiters.push(waiter);
        self.changed();
    }

    pub fn next_wake(&self) -> Option<Time> {
        self.due.filter(|_| self.write.is_none())
    }

    fn save_by(&mut self, at: Time) {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
    }
}

impl Members {
    pub(super) fn save_if_due(&mut self, out: &mut Vec<Effect>) {
        if self.saving.next_wake().is_none_or(|due| due > self.now) {
            return;
        }
        self.saving.due = None;
        self.note_contacts();
        let waiters = std::mem::take(&mut self.saving.waiters);
        self.saving.write = Some(Write { waiters, tags: presence::tags(self.list.as_ref()) });
        let entries = self.list.iter().flat_map(|list| {
            list.entries().chain(list.disowned.iter().map(|(id, entry)| (id, &**entry)))
        });
        out.push(Effect::Save(Box::new(SavedMembers {
            list: self.list.as_ref().map(MemberList::id),
            configured: self.configured,
            retired: self.retired.clone(),
            statements: entries.map(|(_, entry)| (entry.signed.clone(), entry.seen_ms)).collect(),
            owner_keys: self.owner_keys.clone(),
            invitations: self.invitations.iter().map(Issued::to_save).collect(),
            contacts: self.contacts.clone(),
            absences: self.absences.clone(),
        })));
    }

    pub(super) fn saved(&mut self, result: Result<(), String>, out: &mut Vec<Effect>) {
        let Some(Write { waiters, tags }) = self.saving.write.take() else { return };
        self.saving.error = result.clone().err();
        if result.is_err() {
            self.saving.save_by(self.now + RETRY_AFTER);
        } else if self.saving.tags != tags {
            self.saving.tags = tags.clone();
            out.push(Effect::Tags(tags));
        }
        for waiter in waiters {
            match (waiter, &result) {
                (Waiter::Command { job, outcome }, _) => {
                    let result = result.clone().map(|()| outcome).map_err(ListRefusal::NotSaved);
                    out.push(Effect::Answer { job, result });
                }
                (Waiter::Used(admission), Ok(())) => self.admit_newcomer(admission, out),
                (Waiter::Admitted(reply), Ok(())) => self.reply(reply, Ok(()), out),
                (Waiter::Used(Admission { reply, .. }) | Waiter::Admitted(reply), Err(_)) => {
                    self.reply(reply, Err(Rejection::NotSaved), out);
                }
            }
        }
    }
}
