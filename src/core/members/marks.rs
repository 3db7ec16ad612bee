//! Marks: statements that record the use, revocation or expiry of an invitation. An admin that is restored from a backup,
//! or whose clock goes back, learns from them what it has forgotten.
//!
//! A mark is a [`Statement::Folder`] with serial 0 that allows everything in a folder that does not exist: its id is a
//! hash of the invitation's secret. Stored lists have their marks in this form.

use std::collections::{BTreeMap, BTreeSet};

use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;
use kith_mesh::record::domain_separated;

use super::invitation::InvitationToken;
use super::list::MemberList;
use super::removal_time::time_in;
use super::statement::{Signed, Statement, hash};
use super::{Effect, Members};

/// Maximum number of marks in a list. Beyond it, only the inviter's disk records an invitation's state.
const MARKS_MAX: usize = 3_000;
/// The subject of marks that concern no member.
const NOBODY: NodeId = NodeId([0; 32]);

/// What a mark says about an invitation.
#[derive(Clone, Copy, Debug)]
enum Mark {
    Used,
    Revoked,
    Expired,
    /// The device that it replaces stays a member.
    KeepsOld,
}

impl Mark {
    /// What stands in place of a folder's id.
    fn tag(self, token: &InvitationToken) -> [u8; 16] {
        let purpose = match self {
            Mark::Used => "invitation-used",
            Mark::Revoked => "invitation-revoked",
            Mark::Expired => "invitation-expired",
            Mark::KeepsOld => "invitation-keeps-old",
        };
        hash(&[&domain_separated(purpose, &token.0)])
    }

    fn statement(self, token: &InvitationToken, id: NodeId) -> Statement {
        Statement::Folder { folder: self.tag(token), id, serial: 0, role: FolderRole::Write }
    }
}

impl Statement {
    /// The tag and the subject, if this is a mark.
    fn as_mark(&self) -> Option<([u8; 16], NodeId)> {
        match *self {
            Statement::Folder { folder, id, serial: 0, role: FolderRole::Write }
                if time_in(self).is_none() =>
            {
                Some((folder, id))
            }
            _ => None,
        }
    }

    /// Whether this is a mark, which changes nobody's access.
    pub(super) fn is_mark(&self) -> bool {
        self.as_mark().is_some()
    }
}

/// The marks of a list: the subjects of each tag.
pub(super) struct Marks(BTreeMap<[u8; 16], BTreeSet<NodeId>>);

impl Marks {
    pub fn of(list: &MemberList) -> Marks {
        let mut marks: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for (tag, id) in list.entries().filter_map(|(_, entry)| entry.statement.as_mark()) {
            marks.entry(tag).or_default().insert(id);
        }
        Marks(marks)
    }

    /// Whether a member has used this invitation; none if no mark says which invitation it has used.
    pub fn has_used(&self, member: &NodeId, token: &InvitationToken) -> Option<bool> {
        let is_recorded = self.0.values().any(|subjects| subjects.contains(member));
        is_recorded.then(|| self.has(Mark::Used, token, member))
    }

    /// Says that the device that an invitation replaces stays a member.
    pub fn keeping_old(token: &InvitationToken) -> Statement {
        Mark::KeepsOld.statement(token, NOBODY)
    }

    pub fn keeps_old(&self, token: &InvitationToken) -> bool {
        self.has(Mark::KeepsOld, token, &NOBODY)
    }

    fn has(&self, mark: Mark, token: &InvitationToken, subject: &NodeId) -> bool {
        self.0.get(&mark.tag(token)).is_some_and(|subjects| subjects.contains(subject))
    }

    fn users(&self, token: &InvitationToken) -> impl Iterator<Item = &NodeId> {
        self.0.get(&Mark::Used.tag(token)).into_iter().flatten()
    }

    fn room(&self) -> usize {
        MARKS_MAX.saturating_sub(self.0.values().map(BTreeSet::len).sum())
    }
}

impl Members {
    /// Makes the next turn compare the invitations with the marks.
    pub(super) fn plan_review(&mut self) {
        self.review_at = (!self.invitations.is_empty()).then_some(self.now);
    }

    /// Evens out the invitations and the marks in both directions, after either has changed or an invitation has expired.
    pub(super) fn review_invitations(&mut self, out: &mut Vec<Effect>) {
        if self.review_at.take_if(|at| *at <= self.now).is_none() {
            return;
        }
        let Some(marks) = self.list.as_ref().map(Marks::of) else { return };
        self.learn_from(&marks);
        if let Ok(list) = self.administered().map(MemberList::id) {
            let missing = self.missing_from(&marks).into_iter().take(marks.room());
            let signed = missing.map(|mark| Signed::new(list, &mark, &*self.home.crypto));
            self.merge(signed.collect(), None, out);
        }
        let running = self.invitations.iter().filter(|issued| !issued.expired);
        let next_expiry_ms = running.filter_map(|issued| issued.expires_ms()).min();
        self.review_at = next_expiry_ms.map(|ms| self.calendar.time_of(ms.min(self.horizon_ms())));
    }

    /// A lifetime may be longer than a timer can hold.
    fn horizon_ms(&self) -> u64 {
        const YEAR_MS: u64 = 365 * 24 * 60 * 60 * 1000;
        self.now_ms() + YEAR_MS
    }

    fn learn_from(&mut self, marks: &Marks) {
        let now_ms = self.now_ms();
        for issued in &mut self.invitations {
            for user in marks.users(&issued.token) {
                if !issued.used_by.contains(user) {
                    issued.used_by.push(*user);
                }
            }
            issued.revoked |= marks.has(Mark::Revoked, &issued.token, &NOBODY);
            issued.expired |= marks.has(Mark::Expired, &issued.token, &NOBODY)
                || issued.expires_ms().is_some_and(|expires_ms| now_ms >= expires_ms);
            issued.succession.key.take_if(|_| issued.revoked || issued.expired);
        }
    }

    fn missing_from(&self, marks: &Marks) -> Vec<Statement> {
        let mut missing = Vec::new();
        for issued in &self.invitations {
            let is_admitted = |id: &&NodeId| self.is_member(id) || self.is_removed(id);
            let uses = issued.used_by.iter().filter(is_admitted).map(|id| (Mark::Used, *id));
            let end = match issued {
                _ if issued.is_exhausted() => None,
                _ if issued.revoked => Some((Mark::Revoked, NOBODY)),
                _ => issued.expired.then_some((Mark::Expired, NOBODY)),
            };
            let unmarked =
                uses.chain(end).filter(|(mark, id)| !marks.has(*mark, &issued.token, id));
            missing.extend(unmarked.map(|(mark, id)| mark.statement(&issued.token, id)));
        }
        missing
    }
}
