//! Redeems invitations, as the inviter or as a member that passes the request on to it.
//!
//! The inviter saves the use of an invitation before it signs the admission. After a crash between the two, only the
//! same key can use the invitation again.

use std::time::Duration;

use kith_mesh::access::AccessHold;
use kith_mesh::{NodeId, Time};

use super::frame::{MemberFrame, Redemption, Rejection};
use super::invitation::{InvitationToken, Issued};
use super::membership::{check_name, unique_name};
use super::saving::Waiter;
use super::statement::{Admit, Name, Statement};
use super::{Effect, Members};

/// Maximum number of requests that wait for an inviter.
const RELAYS_MAX: usize = 64;
/// How long a request waits for the inviter.
const RELAY_WITHIN: Duration = Duration::from_secs(4);

/// Where the decision about a newcomer goes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reply {
    /// To a newcomer that is connected here.
    Direct { job: u64, newcomer: NodeId, commit: bool },
    /// To the member that has passed the request on.
    Relay { peer: NodeId, number: u64 },
}

/// A newcomer whose use of an invitation is being saved.
#[derive(Debug)]
pub(super) struct Admission {
    pub reply: Reply,
    newcomer: NodeId,
    wanted: Name,
    token: InvitationToken,
}

/// A request that waits for the inviter.
#[derive(Debug)]
pub(super) struct Relay {
    newcomer: NodeId,
    request: Redemption,
    sent: bool,
    until: Time,
}

impl Relay {
    pub fn until(&self) -> Time {
        self.until
    }

    fn reply(&self, job: u64) -> Reply {
        Reply::Direct { job, newcomer: self.newcomer, commit: self.request.commit }
    }
}

impl Members {
    /// Whether a key that is not on the list might have an invitation from this node.
    pub fn may_join(&self, id: &NodeId) -> bool {
        let now_ms = self.now_ms();
        !self.is_member(id)
            && !self.is_removed(id)
            && self.invitations.iter().any(|issued| issued.check(Some(id), now_ms).is_ok())
    }

    /// The decision that the list alone allows. If the inviter cannot be asked, a member may join again, so that an
    /// interrupted join can finish.
    fn judge_by_list(
        &self,
        newcomer: &NodeId,
        request: &Redemption,
    ) -> Option<Result<(), Rejection>> {
        let inviter = &request.inviter;
        let can_ask =
            self.is_admin(inviter) && (*inviter == self.me || self.links.contains(inviter));
        if self.list().ok().is_none_or(|list| list.id() != request.list) {
            Some(Err(Rejection::OtherList))
        } else if self.is_removed(newcomer) {
            Some(Err(Rejection::Removed))
        } else if self.is_member(newcomer) && !can_ask {
            Some(Ok(()))
        } else if !self.is_admin(inviter) {
            Some(Err(Rejection::NotAdmin))
        } else {
            None
        }
    }

    /// Handles a newcomer that is connected here.
    pub(super) fn redeem(
        &mut self,
        job: u64,
        newcomer: NodeId,
        request: Redemption,
        out: &mut Vec<Effect>,
    ) {
        let reply = Reply::Direct { job, newcomer, commit: request.commit };
        // The answer contains the secret, so a returning member passes the same check as for a link.
        if self.access.banned.contains(&newcomer) {
            return self.reply(reply, Err(Rejection::Banned), out);
        }
        let is_held = [AccessHold::Everybody, AccessHold::Only(newcomer)].contains(&self.hold());
        if self.is_member(&newcomer) && is_held {
            self.seek_witnesses(out);
            return self.reply(reply, Err(Rejection::Busy), out);
        }
        if request.inviter == self.me || self.judge_by_list(&newcomer, &request).is_some() {
            return self.decide(reply, newcomer, &request, out);
        }
        if self.relays.len() >= RELAYS_MAX {
            return self.reply(reply, Err(Rejection::Busy), out);
        }
        if !self.links.contains(&request.inviter) {
            out.push(Effect::NeedLink(request.inviter));
        }
        self.relays
            .insert(job, Relay { newcomer, request, sent: false, until: self.now + RELAY_WITHIN });
        self.pass_on_redemptions(out);
    }

    pub(super) fn pass_on_redemptions(&mut self, out: &mut Vec<Effect>) {
        for (number, relay) in self.relays.iter_mut().filter(|(_, relay)| !relay.sent) {
            let peer = relay.request.inviter;
            if self.links.contains(&peer) {
                relay.sent = true;
                let frame = MemberFrame::Relayed {
                    number: *number,
                    newcomer: relay.newcomer,
                    request: relay.request.clone(),
                };
                out.push(Effect::Send { peer, frame });
            }
        }
    }

    /// Handles a request that a member has passed on.
    pub(super) fn relayed(
        &mut self,
        peer: NodeId,
        number: u64,
        newcomer: NodeId,
        request: &Redemption,
        out: &mut Vec<Effect>,
    ) {
        self.decide(Reply::Relay { peer, number }, newcomer, request, out);
    }

    /// Hands the inviter's decision to the newcomer.
    pub(super) fn decided(
        &mut self,
        peer: NodeId,
        number: u64,
        result: Result<(), Rejection>,
        out: &mut Vec<Effect>,
    ) {
        if let Some(relay) = self.relays.get(&number).filter(|relay| relay.request.inviter == peer)
        {
            self.reply(relay.reply(number), result, out);
            self.relays.remove(&number);
        }
    }

    pub(super) fn expire_relays(&mut self, out: &mut Vec<Effect>) {
        let (expired, waiting) = std::mem::take(&mut self.relays)
            .into_iter()
            .partition(|(_, relay)| relay.until <= self.now);
        self.relays = waiting;
        for (job, relay) in expired as std::collections::BTreeMap<u64, Relay> {
            self.reply(relay.reply(job), Err(Rejection::Offline), out);
        }
    }

    fn decide(
        &mut self,
        reply: Reply,
        newcomer: NodeId,
        request: &Redemption,
        out: &mut Vec<Effect>,
    ) {
        if let Some(result) = self.judge_by_list(&newcomer, request) {
            return self.reply(reply, result, out);
        }
        self.review_invitations(out);
        let index =
            self.invitations.iter().position(|issued| issued.is_proved_by(&newcomer, request));
        if self.is_member(&newcomer)
            && let Some(result) = judge_member(&newcomer, index.map(|i| &self.invitations[i]))
        {
            return self.reply(reply, result, out);
        }
        let Some(index) = index else { return self.reply(reply, Err(Rejection::Unknown), out) };
        let token = self.invitations[index].token;
        if let Err(rejection) = self.check_invitation(&token, &newcomer) {
            return self.reply(reply, Err(rejection), out);
        }
        // A removal that this node has missed would have revoked the invitation.
        let doubtful = self.hold() != AccessHold::Nobody && !self.invitations[index].fresh;
        if doubtful || self.saving.is_crowded() {
            self.confirmation.contact(self.now);
            self.seek_witnesses(out);
            return self.reply(reply, Err(Rejection::Busy), out);
        }
        if !request.commit {
            return self.reply(reply, Ok(()), out);
        }
        let used_by = &mut self.invitations[index].used_by;
        if !used_by.contains(&newcomer) {
            used_by.push(newcomer);
        }
        self.saving.then(Waiter::Used(Admission {
            reply,
            newcomer,
            wanted: request.name.clone(),
            token,
        }));
    }

    /// The invitation with this secret, if it admits the newcomer now.
    fn check_invitation(
        &self,
        token: &InvitationToken,
        newcomer: &NodeId,
    ) -> Result<&Issued, Rejection> {
        let issued = self
            .invitations
            .iter()
            .find(|issued| issued.token == *token)
            .ok_or(Rejection::Unknown)?;
        issued.check(Some(newcomer), self.now_ms())?;
        if self.clock_is_doubted && !issued.fresh && issued.expires_ms().is_some() {
            // It may have expired while this node was off.
            return Err(Rejection::Expired);
        }
        self.administered().map_err(|_| Rejection::NotAdmin)?;
        self.check_room().map_err(|_| Rejection::Full)?;
        if let Some(old) = &issued.terms.replaces {
            self.key_for_successor(issued, old).map_err(|_| Rejection::Revoked)?;
        }
        Ok(issued)
    }

    pub(super) fn admit_newcomer(&mut self, admission: Admission, out: &mut Vec<Effect>) {
        let reply = admission.reply;
        self.plan_review();
        match self.sign_admission(admission, out) {
            Ok(()) => self.saving.then(Waiter::Admitted(reply)),
            Err(rejection) => self.reply(reply, Err(rejection), out),
        }
    }

    fn sign_admission(
        &mut self,
        admission: Admission,
        out: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        let Admission { newcomer: id, wanted, token, .. } = admission;
        if self.is_member(&id) {
            return Ok(());
        }
        let issued = self.check_invitation(&token, &id)?;
        let replaces = issued.terms.replaces;
        let inherited = || replaces.map(|old| Name::first_of(&self.name(&old)));
        let given = issued.terms.name.clone().or_else(inherited);
        let taken = self.list().map_err(|_| Rejection::OtherList)?.used_names();
        let name = match given {
            Some(name) if self.check_name_is_free(&name, replaces.as_ref()).is_ok() => name,
            Some(name) => unique_name(&name, &taken),
            None if check_name(&wanted).is_ok() => unique_name(&wanted, &taken),
            None => unique_name(&id.short(), &taken),
        };
        let admit = Admit { id, name, serial: 0, invited_by: self.me, replaces };
        let Some(old) = replaces else {
            let signed = self.sign(&[Statement::Admit(admit)], out);
            return signed.map(drop).map_err(|_| Rejection::NotAdmin);
        };
        let statements = self.plan_succession(issued, old, admit).map_err(|_| Rejection::Full)?;
        for issued in self.invitations.iter_mut().filter(|one| one.terms.replaces == replaces) {
            issued.revoked |= issued.succession.key.take().is_some() && issued.token != token;
        }
        self.merge(statements, None, out);
        Ok(())
    }

    pub(super) fn reply(&self, reply: Reply, result: Result<(), Rejection>, out: &mut Vec<Effect>) {
        match reply {
            Reply::Relay { peer, number } => {
                out.push(Effect::Send { peer, frame: MemberFrame::Decided { number, result } })
            }
            Reply::Direct { job, newcomer, commit } => {
                // The secret goes only to a key that is on this node's own list, whatever the inviter says.
                let result = result.and_then(|()| match &self.list {
                    _ if !commit => Ok(None),
                    Some(list) if self.is_member(&newcomer) => Ok(Some(list.about(&newcomer))),
                    _ => Err(Rejection::Busy),
                });
                out.push(Effect::Redeemed { job, result });
            }
        }
    }
}

/// The inviter's decision about a key that is a member already. None if it uses the invitation as a newcomer would, for
/// example to get a changed secret.
fn judge_member(member: &NodeId, issued: Option<&Issued>) -> Option<Result<(), Rejection>> {
    // The invitation with which it has joined may have made room for newer ones.
    let Some(issued) = issued.filter(|issued| !issued.used_by.contains(member)) else {
        return Some(Ok(()));
    };
    let is_for_new_key = issued.terms.name.is_some() || issued.terms.replaces.is_some();
    is_for_new_key.then_some(Err(Rejection::Member))
}
