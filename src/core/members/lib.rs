//! The signed member list: who belongs to the network, and how that changes.
//!
//! PURE: nothing here opens a socket, reads a clock, touches a disk or draws randomness of its own.
//!
//! Read in this order: [`statement`] (what is signed), [`list`] (which statements count),
//! `membership` (what they mean), then the core: `sync` (spreading them), `hold` (waiting for
//! news), `admin` and `charter` (commands), and `joining`, `marks` and `succession` (invitations).
//! The result is enforced by [`kith_mesh::access`].
#![forbid(unsafe_code)]

mod absences;
mod admin;
mod charter;
mod event;
pub mod frame;
mod global_discovery;
mod hold;
pub mod invitation;
mod joining;
pub mod list;
mod marks;
mod membership;
mod owner_key;
pub mod presence;
mod removal_time;
mod replicas;
mod report;
mod saved;
mod saving;
mod standing;
pub mod statement;
mod succession;
mod sync;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::Text;
use kith_mesh::access::{Access, AccessHold, Roster};
use kith_mesh::record::Crypto;
use kith_mesh::view::View;
use kith_mesh::{Calendar, ClockReading, Core, NodeId, Time};

use self::absences::Away;
pub use self::absences::{Absence, Absences};
pub use self::event::{Command, CommandOutcome, Effect, Event, ListRefusal, Removal};
use self::frame::MemberFrame;
use self::global_discovery::Awaited;
pub use self::hold::HOLD_MAX;
use self::hold::{Confirmation, Handshakes};
use self::invitation::Issued;
use self::joining::Relay;
use self::list::{MemberList, Merged};
pub use self::membership::{BadDeviceName, check_name};
pub use self::owner_key::{BadRecoveryCode, OwnerKey};
use self::presence::{Contact, Enforcement};
pub use self::report::{ListReport, ListRole, MemberRow};
pub use self::saved::{ListSetting, SavedMembers};
use self::saving::Saving;
pub use self::standing::Standing;
pub use self::statement::ListId;
use self::statement::{Signed, Statement};
pub use self::succession::{KeySource, Succession};
use self::sync::{Candidate, Repair};

/// A node without links for this long may have missed a removal.
const ISOLATED_AFTER: Duration = Duration::from_secs(30);
/// Number of members to which links are requested at once, to compare lists.
const SOUGHT_MAX: usize = 4;

#[derive(Clone)]
pub struct LocalNode {
    /// Signs with the node's key, and verifies.
    pub crypto: Arc<dyn Crypto + Send + Sync>,
    /// The node's label, which becomes its name in a list that it creates.
    pub label: String,
    /// The wall clock at [`Time`] 0, in Unix milliseconds.
    pub start_ms: u64,
    /// Whether [`Effect::Save`] reaches a disk.
    pub persistent: bool,
}

pub struct Members {
    me: NodeId,
    home: LocalNode,
    calendar: Calendar,
    now: Time,
    list: Option<MemberList>,
    roster: Option<Arc<Roster>>,
    configured: Option<ListId>,
    retired: Vec<ListId>,
    owner_keys: Vec<OwnerKey>,
    invitations: Vec<Issued>,
    /// When the invitations are next compared with the list's marks.
    review_at: Option<Time>,
    /// Whether the clocks of the peers contradict this node's.
    clock_is_doubted: bool,
    away: Away,
    absences: Absences,
    contacts: BTreeMap<NodeId, Contact>,
    /// The linked peers.
    links: BTreeSet<NodeId>,
    /// When this node will count as isolated, while it has no link.
    isolated_at: Option<Time>,
    /// Whether the machine has slept since the last turn.
    slept: bool,
    graph: Arc<View>,
    access: Arc<Access>,
    confirmation: Confirmation,
    handshakes: Handshakes,
    /// The hold that was last published.
    published: AccessHold,
    candidate: Option<Candidate>,
    repair: Repair,
    relays: BTreeMap<u64, Relay>,
    saving: Saving,
    /// The generation at which two charters have competed.
    tie: Option<u64>,
    /// This node's setting of global discovery, and whether it must be compared with the list.
    discovery_choice: Option<bool>,
    is_choice_due: bool,
    /// What [`Effect::Awaited`] has last said.
    awaited: Vec<Awaited>,
}

impl Members {
    /// A core without links. The registry must start with its [`Members::roster`] and [`Members::hold`].
    pub fn new(home: LocalNode, saved: SavedMembers) -> Members {
        let list = saved.list.map(|id| MemberList::restore(id, saved.statements, &*home.crypto));
        let mut members = Members {
            me: NodeId::of_key(&home.crypto.key()),
            calendar: Calendar::new(home.start_ms),
            home,
            now: Time(0),
            roster: list.as_ref().map(|list| Arc::new(list.roster())),
            saving: Saving::new(presence::tags(list.as_ref())),
            list,
            configured: saved.configured,
            retired: saved.retired,
            owner_keys: saved.owner_keys,
            review_at: (!saved.invitations.is_empty()).then_some(Time(0)),
            invitations: saved.invitations,
            clock_is_doubted: false,
            away: Away::since(saved.contacts.values().map(|c| c.seen_ms).max().unwrap_or(0)),
            absences: saved.absences,
            contacts: saved.contacts,
            links: BTreeSet::new(),
            isolated_at: None,
            slept: false,
            graph: Arc::new(View::nothing()),
            access: Arc::default(),
            confirmation: Confirmation::default(),
            handshakes: Handshakes::default(),
            published: AccessHold::Nobody,
            candidate: None,
            repair: Repair::default(),
            relays: BTreeMap::new(),
            tie: None,
            discovery_choice: None,
            is_choice_due: false,
            awaited: Vec::new(),
        };
        members.await_confirmation();
        members.published = members.hold();
        members
    }

    /// What the list says; none without a list.
    pub fn roster(&self) -> Option<&Arc<Roster>> {
        self.roster.as_ref()
    }

    /// The members that have to wait.
    pub fn hold(&self) -> AccessHold {
        self.confirmation.hold()
    }

    /// The tags for this node's card. They describe what is on the disk.
    pub fn tags(&self) -> &Text<1024> {
        self.saving.tags()
    }

    fn now_ms(&self) -> u64 {
        self.calendar.unix_ms(self.now)
    }

    fn is_member(&self, id: &NodeId) -> bool {
        self.roster.as_ref().is_some_and(|roster| roster.members.contains_key(id))
    }

    fn is_removed(&self, id: &NodeId) -> bool {
        self.roster.as_ref().is_some_and(|roster| roster.removed.contains(id))
    }

    fn is_admin(&self, id: &NodeId) -> bool {
        self.list.as_ref().is_some_and(|list| list.admins().contains(id))
    }

    /// The current or last name of a node.
    fn name(&self, id: &NodeId) -> String {
        let admits = self.list.iter().flat_map(MemberList::admits).filter(|admit| admit.id == *id);
        let current = self.roster.as_ref().and_then(|roster| roster.members.get(id).cloned());
        let last = || admits.max_by_key(|admit| admit.serial).map(|admit| admit.name.to_string());
        current.or_else(last).unwrap_or_else(|| id.short())
    }

    /// Makes peers wait until another member has confirmed the list.
    fn await_confirmation(&mut self) {
        let enforces = |id: &NodeId| {
            self.contacts.get(id).is_none_or(|c| c.enforcement == Enforcement::Enforcing)
        };
        let members = self.roster.iter().flat_map(|roster| roster.members.keys().copied());
        self.confirmation =
            Confirmation::awaiting(members.filter(|id| *id != self.me && enforces(id)).collect());
        self.invitations.iter_mut().for_each(|invitation| invitation.fresh = false);
    }

    /// Starts the time limit of the hold, and asks for links to members that can end it sooner.
    fn seek_witnesses(&mut self, out: &mut Vec<Effect>) {
        if !self.confirmation.start(self.now) {
            return;
        }
        let unlinked = self.confirmation.witnesses().iter().filter(|id| !self.links.contains(id));
        let mut sought: Vec<NodeId> = unlinked.copied().collect();
        sought.sort_by_key(|id| {
            std::cmp::Reverse((self.is_admin(id), self.contacts.get(id).map(|c| c.seen_ms)))
        });
        out.extend(sought.into_iter().take(SOUGHT_MAX).map(Effect::NeedLink));
    }

    /// Adds statements to the list, and acts on those that are new. `from` is the peer that sent them.
    fn merge(&mut self, statements: Vec<Signed>, from: Option<NodeId>, out: &mut Vec<Effect>) {
        let now_ms = self.now_ms();
        let Some(list) = &mut self.list else { return };
        let Merged { added, tie } =
            list.merge(statements.into_iter().map(|s| (s, now_ms)), &*self.home.crypto);
        if tie {
            self.tie = list.charter().map(|charter| charter.generation);
        }
        if added.is_empty() {
            return;
        }
        if let Some(absence) = from.and(self.away.catching_up(now_ms)) {
            self.absences.record(now_ms, absence, list);
        }
        let revokes = list.entries().any(|(id, entry)| {
            added.contains(id) && matches!(entry.statement, Statement::Remove { revokes: true, .. })
        });
        if revokes {
            let open = self.invitations.iter_mut().filter(|issued| !issued.expired);
            open.for_each(|issued| issued.revoked = true);
        }
        let before = self.roster.replace(Arc::new(list.roster()));
        // The statements are queued before the roster closes any link, so a removed node learns why.
        self.spread(&added, from, out);
        self.enforce(out);
        self.log_changes(before.as_deref(), out);
    }

    /// Replaces the list by another one.
    fn adopt(&mut self, list: MemberList, out: &mut Vec<Effect>) {
        out.push(Effect::Notice(format!("the member list {} is now enforced", list.id())));
        self.roster = Some(Arc::new(list.roster()));
        self.retired.retain(|retired| *retired != list.id());
        self.retired.extend(self.list.replace(list).map(|old| old.id()));
        self.invitations.clear();
        self.confirmation = Confirmation::default();
        self.tie = None;
        self.enforce(out);
    }

    /// Publishes and saves a new roster.
    fn enforce(&mut self, out: &mut Vec<Effect>) {
        let Some(roster) = self.roster.clone() else { return };
        self.contacts.retain(|id, _| roster.members.contains_key(id));
        self.confirmation.retain(|id| roster.members.contains_key(id));
        self.published = self.hold();
        out.push(Effect::Enforce { roster: Some(roster), hold: self.published });
        self.note_contacts();
        self.repair.restart(self.now);
        self.plan_review();
        self.is_choice_due = true;
        self.saving.changed();
    }

    fn log_changes(&self, before: Option<&Roster>, out: &mut Vec<Effect>) {
        let Some((before, after)) = before.zip(self.roster.as_ref()) else { return };
        if !before.members.contains_key(&self.me) {
            // The list is still arriving.
            return;
        }
        let ids: BTreeSet<&NodeId> = before.members.keys().chain(after.members.keys()).collect();
        for id in ids {
            let short = id.short();
            out.push(Effect::Notice(match (before.members.get(id), after.members.get(id)) {
                (None, Some(name)) => format!("{name} ({short}) is now a member"),
                (Some(name), None) => format!("{name} ({short}) was removed from the network"),
                (Some(old), Some(new)) if old != new => {
                    format!("{old} ({short}) is now called {new}")
                }
                _ => continue,
            }));
        }
    }

    /// Records what the cards of the members say, and when each was last online.
    fn note_contacts(&mut self) {
        let Some(list) = self.list.as_ref().map(MemberList::id) else { return };
        let now_ms = self.now_ms();
        let graph = self.graph.clone();
        // A node's links may be known before its card.
        for node in
            graph.nodes.iter().filter(|node| node.card.id() == node.id && node.id != self.me)
        {
            if self.is_member(&node.id) {
                let seen_ms = if node.state.is_online() { now_ms } else { node.since_ms };
                let contact = Contact::of(&node.card, list, seen_ms);
                if self.contacts.get(&node.id) == Some(&contact) {
                    continue;
                }
                let before = self.contacts.insert(node.id, contact.clone());
                let same = before.is_some_and(|old| Contact { seen_ms, ..old } == contact);
                self.saving.contact_changed(self.now, !same);
            }
        }
    }

    fn route(&mut self, event: Event, out: &mut Vec<Effect>) {
        match event {
            Event::LinkUp { peer } => {
                self.links.insert(peer);
                self.isolated_at = None;
                self.confirmation.contact(self.now);
                self.away.end(self.now_ms());
                self.seek_witnesses(out);
                self.offer_summary(peer, out);
                self.pass_on_redemptions(out);
            }
            Event::LinkDown { peer } => {
                self.links.remove(&peer);
                if self.links.is_empty() && self.list.is_some() {
                    self.isolated_at = Some(self.now + ISOLATED_AFTER);
                    self.away.begin(self.now_ms());
                }
            }
            Event::FromPeer { peer, frame } => match frame {
                MemberFrame::Summary { summary, reply } => {
                    self.summary_received(peer, &summary, reply, out)
                }
                MemberFrame::Statements { list, statements } => {
                    self.statements_received(peer, list, statements.into_vec(), out);
                }
                MemberFrame::Relayed { number, newcomer, request } => {
                    self.relayed(peer, number, newcomer, &request, out)
                }
                MemberFrame::Decided { number, result } => self.decided(peer, number, result, out),
                // These have no meaning on a link.
                MemberFrame::Done
                | MemberFrame::Redeem(_)
                | MemberFrame::Valid
                | MemberFrame::Welcome { .. }
                | MemberFrame::Rejected(_) => {}
            },
            Event::Handshake { peer, under_way } => self.handshakes.count(peer, under_way),
            Event::Compared(peer) => self.confirmation.confirmed_by(self.now, peer),
            Event::Graph(graph) => {
                // Members that have just gone were online until now.
                self.note_contacts();
                self.graph = graph;
                self.note_contacts();
                self.plan_repair();
            }
            Event::ClockDoubted(is_doubted) => self.clock_is_doubted = is_doubted,
            Event::Access(access) => self.access = access,
            Event::DiscoveryChoice(choice) => {
                self.discovery_choice = choice;
                self.is_choice_due = true;
            }
            Event::Command { job, command } => self.command(job, command, out),
            Event::Redeem { job, newcomer, request } => self.redeem(job, newcomer, request, out),
            Event::Saved(result) => self.saved(result, out),
        }
    }

    fn return_from_sleep(&mut self, from_ms: u64, until_ms: u64) {
        self.slept = true;
        self.away.begin(from_ms);
        if !self.links.is_empty() {
            self.away.end(until_ms);
        }
    }

    /// Notices a sleep or a long time without links.
    fn begin_turn(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.now = now;
        let isolated = self.isolated_at.take_if(|at| *at <= now).is_some();
        if (std::mem::take(&mut self.slept) || isolated) && self.list.is_some() {
            self.await_confirmation();
            for peer in self.links.clone() {
                self.seek_witnesses(out);
                self.offer_summary(peer, out);
            }
        }
    }

    fn end_turn(&mut self, out: &mut Vec<Effect>) {
        self.confirmation.expire(self.now, &self.handshakes, &self.graph);
        self.review_invitations(out);
        if std::mem::take(&mut self.is_choice_due) {
            self.state_discovery_choice(out);
        }
        self.tell_awaited(out);
        if self.published != self.hold() {
            self.published = self.hold();
            out.push(Effect::Enforce { roster: self.roster.clone(), hold: self.published });
        }
        self.save_if_due(out);
    }
}

impl Core for Members {
    type Event = Event;
    type Effect = Effect;

    fn handle(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        self.begin_turn(now, out);
        self.route(event, out);
        self.end_turn(out);
    }

    fn next_wake(&self) -> Option<Time> {
        let relays = self.relays.values().map(Relay::until).min();
        let candidate = self.candidate.as_ref().map(Candidate::next_wake);
        let timers = [
            self.isolated_at,
            self.review_at,
            self.confirmation.until(),
            self.repair.at(),
            self.saving.next_wake(),
        ];
        timers.into_iter().chain([relays, candidate]).flatten().min()
    }

    fn wake(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.begin_turn(now, out);
        self.pursue_candidate(out);
        self.expire_relays(out);
        self.repair(out);
        self.end_turn(out);
    }

    fn read_clock(&mut self, now: Time, reading: ClockReading) {
        let before_ms = self.calendar.unix_ms(now);
        let change = self.calendar.read(now, reading);
        if change.slept {
            self.return_from_sleep(before_ms, reading.unix_ms);
        }
        if change.is_any() {
            self.plan_review();
        }
    }

    fn resume(&mut self, now: Time, pause: Duration) {
        let now_ms = self.calendar.unix_ms(now);
        self.return_from_sleep(now_ms.saturating_sub(pause.as_millis() as u64), now_ms);
    }
}
