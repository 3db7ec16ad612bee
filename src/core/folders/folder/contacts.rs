//! Keeps a folder in sync with members to which it has no permanent link.
//!
//! The author of a change contacts the members at once. A member that has received the change checks a few seconds later
//! that the others have it, too. `Synced` frames pass confirmations on, so that not every pair needs a link for that.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use super::wants::Origin;
use super::{Folder, Phase, Turn};
use crate::folders::contact::{Contact, Sighting, Standing, Urgency};
use crate::folders::event::Effect;
use crate::folders::frame::FolderFrame;
use crate::folders::holder::Holder;
use crate::folders::index::FolderPath;
use crate::folders::link_budget::Need;
use crate::folders::member::{Member, Stamps};
use crate::folders::status::PATHS_SHOWN;
use crate::mesh::access::FolderRole;
use crate::mesh::{NodeId, Time};
use crate::wire::bounded::List;

/// Number of writers that a node contacts: the reachable ones whose ids follow its own. They reach the rest.
const WRITERS_CONTACTED: usize = 16;
/// Members of version 0.2.0 do not open links for their changes, so a link is kept with those among this many members.
const LEGACY_LINKS: usize = 4;
/// Pause between two links to such a member. It closes a relayed link after a minute without transfers.
const LEGACY_PAUSE: Duration = Duration::from_secs(2);
/// Wait between a received change and the check that the other members have it.
const CHECK_AFTER: Duration = Duration::from_secs(3);
/// Maximum random addition to that wait, for each member.
const CHECK_SPREAD: Duration = Duration::from_millis(500);
/// Further changes postpone the check, at most by this much.
const CHECK_WITHIN: Duration = Duration::from_secs(30);
/// If there are more wants than this, they are searched for a member at most once in [`SEARCH_EVERY`].
const SEARCHED_AT_ONCE: usize = 256;
const SEARCH_EVERY: Duration = Duration::from_millis(500);

/// What has happened that members without a link must learn.
#[derive(Debug, Default)]
pub(super) struct News {
    /// Whether the index has a change that no other member delivers.
    pub own: bool,
    /// Whether the index has a change that its author delivers, or the status has changed.
    pub other: bool,
    /// When the members' backlogs are checked, and the latest time for that.
    check: Option<(Time, Time)>,
    stamps: Stamps,
}

impl News {
    pub fn set_stamps(&mut self, stamps: Stamps) {
        self.other |= std::mem::replace(&mut self.stamps, stamps) != stamps;
    }
}

impl Folder {
    /// The schedule for a member.
    pub(super) fn contact(&mut self, id: NodeId, turn: &Turn) -> &mut Contact {
        let new = || Contact::new(Sighting::of(turn.graph, &id), turn.now);
        self.contacts.entry(id).or_insert_with(new)
    }

    /// Follows the graph. A member that comes back gets its missing changes at once.
    pub fn graph_changed(&mut self, turn: &mut Turn) {
        self.follow_replicas(turn);
        let known: BTreeSet<NodeId> =
            self.view().known().filter(|id| !self.view().is_excluded(id)).collect();
        self.contacts.retain(|id, _| known.contains(id));
        for id in known {
            let behind = self.backlog_of(&id) != Some(0);
            let check_at = self.check_time(turn);
            let contact = self.contact(id, turn);
            if !contact.sighted(Sighting::of(turn.graph, &id), turn.now) {
                continue;
            }
            if behind {
                contact.request(Urgency::Change, turn.now);
            } else {
                contact.request(Urgency::Routine, check_at);
            }
        }
    }

    fn check_time(&self, turn: &mut Turn) -> Time {
        let members = u32::try_from(self.contacts.len().min(WRITERS_CONTACTED)).unwrap_or(0);
        turn.now + turn.rng.between(CHECK_AFTER, CHECK_AFTER + CHECK_SPREAD * members)
    }

    /// Plans a contact with each member.
    pub(super) fn contact_all(&mut self, urgency: Urgency, now: Time) {
        self.contacts.values_mut().for_each(|contact| contact.request(urgency, now));
    }

    /// Gets a fresh report from each reachable member, because the user waits for it.
    pub(super) fn await_members(&mut self, urgency: Urgency, turn: &Turn) {
        self.replicas.refresh(None);
        for id in self.view().member_ids() {
            if !self.members.contains_key(&id) {
                self.contact(id, turn).await_report(urgency, turn.now);
            }
        }
    }

    /// Plans contacts for the news, and greets linked members whose contact is due.
    pub(super) fn keep_in_contact(&mut self, turn: &mut Turn) {
        if std::mem::take(&mut self.news.own) {
            self.contact_all(Urgency::Change, turn.now);
        }
        if std::mem::take(&mut self.news.other) && self.contacts.len() > self.members.len() {
            let latest = self.news.check.map_or(turn.now + CHECK_WITHIN, |(_, latest)| latest);
            self.news.check = Some((self.check_time(turn).min(latest), latest));
        }
        let check = self.news.check.take_if(|(at, _)| *at <= turn.now).is_some();
        let apart = self.contacts.keys().filter(|id| !self.members.contains_key(id));
        for id in apart.copied().collect::<Vec<NodeId>>() {
            let is_due = check && (self.backlog_of(&id) != Some(0) || self.has_news_for(&id, turn));
            let linked = turn.peers.contains_key(&id) && self.talks_to(&id);
            let contact = self.contact(id, turn);
            contact.expire(turn.now);
            if is_due {
                contact.request(Urgency::Routine, turn.now);
            }
            if linked && contact.due(turn.now).is_some() && !contact.is_greeted() {
                contact.greeted(turn.now);
                self.greet(id, false, turn);
            }
        }
    }

    /// Whether a member without a backlog needs a conversation all the same.
    fn has_news_for(&self, id: &NodeId, turn: &Turn) -> bool {
        let told = self.contacts.get(id).map(|contact| contact.told).unwrap_or_default();
        told.own != self.news.stamps.own
            || told != self.news.stamps && self.copies.needs_notes(id)
            || self.copies.is_in_doubt(id, turn.unix_ms)
    }

    /// The members that are reachable through the mesh.
    pub fn reachable(&self) -> impl Iterator<Item = NodeId> {
        self.contacts.iter().filter(|(_, contact)| contact.sighting.is_some()).map(|(id, _)| *id)
    }

    /// The members that must be contacted now.
    pub fn demands(&self, me: NodeId, now: Time) -> Vec<(NodeId, Urgency)> {
        let mut demands = Vec::from_iter(self.replicas.demands(&self.view(), now));
        if !self.is_talking() {
            return demands;
        }
        let ring = self.contacts.range((Excluded(me), Unbounded)).chain(self.contacts.range(..me));
        // Number of syncing writers between this node and the member.
        let mut between = 0;
        for (id, contact) in ring {
            let Some(sighting) = contact.sighting.filter(|_| self.talks_to(id)) else { continue };
            let writes = self.view().may_write(id);
            let most = if sighting.modern { WRITERS_CONTACTED } else { LEGACY_LINKS };
            if between < most || !writes || contact.is_awaited() {
                demands.extend(contact.due(now).map(|urgency| (*id, urgency)));
            }
            between += usize::from(writes && contact.standing != Standing::Absent);
        }
        demands
    }

    /// How much the folder needs the link to a peer; none if it has nothing to do with the peer.
    pub fn need(&mut self, peer: &NodeId, now: Time) -> Option<Need> {
        let Some(member) = self.members.get_mut(peer) else {
            let Some(contact) = self.contacts.get(peer) else {
                return self.replicas.need(peer, !self.restores.is_empty(), &self.view(), now);
            };
            let greeted = contact.is_greeted() && self.is_talking();
            return Some(if greeted { Need::Sync } else { Need::Nothing });
        };
        if self.restores.are_gathering() {
            return Some(Need::Job);
        }
        let holder = Holder::Member(*peer);
        if self.wants.len() <= SEARCHED_AT_ONCE || member.searched_at + SEARCH_EVERY <= now {
            member.searched_at = now;
            member.supplies = self.wants.depend_on(&holder);
            member.restores = !self.restores.is_empty()
                && (self.wants.held_by(&holder))
                    .any(|(_, want)| matches!(want.origin, Origin::Restore(_)));
        }
        Some(if member.restores {
            Need::Job
        } else if member.supplies || !member.has_exchanged() {
            Need::Sync
        } else {
            Need::Nothing
        })
    }

    /// Plans the next contact with a member whose link has closed. Its wants must not have been dropped yet.
    pub(super) fn plan_contact(&mut self, peer: &NodeId, member: &Member, turn: &Turn) {
        let holder = Holder::Member(*peer);
        let exchanged = member.has_exchanged() && !self.wants.depend_on(&holder);
        let lost = || self.wants.held_by(&holder).filter(|(_, want)| want.holders.len() == 1);
        let held = lost().count();
        // Two holders of a change that keeps failing must not take turns without a pause.
        let is_finished = exchanged && self.wants.held_by(&holder).next().is_none();
        let troubles =
            || lost().filter_map(|(path, _)| Some((path, self.wants.last_trouble(path)?)));
        let failing = troubles().count();
        let unfitting = lost().filter(|(path, _)| self.wants.unfitting().contains(*path)).count();
        let unfitting_bytes = if unfitting > 0 { self.wants.bytes() } else { 0 };
        let troubles = troubles().take(PATHS_SHOWN).map(|(path, why)| (path.clone(), why.into()));
        let troubles = troubles.collect();
        let unsent =
            member.progress.filter(|_| self.view().may_write(peer)).map_or(0, |p| p.unsent);
        // The last report may have been put off.
        self.news.other |= member.told() != self.news.stamps;
        let contact = self.contact(*peer, turn);
        contact.progress = member.progress.unwrap_or_default();
        contact.told = member.told();
        if !member.modern {
            contact.finished(true, turn.now);
            contact.standing = Standing::Unknown;
            contact.request(Urgency::Routine, turn.now + LEGACY_PAUSE);
        } else if is_finished {
            contact.finished(member.backlog() == Some(0), turn.now);
        } else {
            contact.interrupted(exchanged, turn.now);
            contact.owed = held + unsent as usize;
            (contact.failing, contact.troubles) = (failing, troubles);
            (contact.unfitting, contact.unfitting_bytes) = (unfitting, unfitting_bytes);
        }
    }

    /// The number of changes that cannot be applied, and the first ones with their reasons. They stay listed between two
    /// links to their holder.
    pub(super) fn troubles(&self) -> (usize, BTreeMap<&FolderPath, &str>) {
        let (mut count, mut troubles) = (self.wants.troubles().len(), BTreeMap::new());
        for (id, contact) in &self.contacts {
            let compared = self.members.get(id).is_some_and(Member::has_exchanged);
            let open = contact
                .troubles
                .iter()
                .filter(|(path, _)| !compared || self.wants.get(path).is_some());
            troubles.extend(open.map(|(path, why)| (path, &**why)));
            if !compared && !contact.troubles.is_empty() {
                count = count.max(contact.failing);
            }
        }
        troubles.extend(self.wants.troubles().take(PATHS_SHOWN));
        (count.max(troubles.len()), troubles)
    }

    /// How many of those changes find the disk full.
    pub(super) fn unfitting(&self) -> usize {
        let remembered = self.contacts.iter().filter(|(id, contact)| {
            let compared = self.members.get(id).is_some_and(Member::has_exchanged);
            contact.troubles.keys().any(|path| {
                !compared
                    || self.wants.get(path).is_some() && self.wants.last_trouble(path).is_none()
            })
        });
        remembered
            .map(|(_, contact)| contact.unfitting)
            .fold(self.wants.unfitting().len(), usize::max)
    }

    /// The size of all files that are still to come, if any of them finds the disk full.
    pub(super) fn unfitting_bytes(&self) -> u64 {
        if self.unfitting() == 0 {
            return 0;
        }
        let apart = self.contacts.iter().filter(|(id, contact)| {
            !contact.troubles.is_empty() && !self.members.get(id).is_some_and(Member::has_exchanged)
        });
        apart.map(|(_, contact)| contact.unfitting_bytes).fold(self.wants.bytes(), u64::max)
    }

    /// Whether a member has no link, but is reachable and opens one when it has a change.
    pub(super) fn is_idle(&self, id: &NodeId) -> bool {
        let idle =
            |contact: &Contact| contact.standing == Standing::Idle && contact.sighting.is_some();
        !self.members.contains_key(id) && self.contacts.get(id).is_some_and(idle)
    }

    /// Number of changes that a reachable member has yet to deliver when it is linked again.
    pub(super) fn owed(&self) -> usize {
        let reachable = self.contacts.values().filter(|contact| contact.sighting.is_some());
        reachable.map(|contact| contact.owed).max().unwrap_or(0)
    }

    /// Tells each linked member that has the whole index which other members have it, too.
    pub(super) fn pass_on_confirmations(&mut self, turn: &mut Turn) {
        let stamp = (self.state.changes, self.confirmations);
        let is_due =
            |member: &Member| member.informed != Some(stamp) && member.backlog() == Some(0);
        let writes = self.key.writes() && self.own_role == FolderRole::Write;
        if !writes || self.phase != Phase::Running || !self.members.values().any(is_due) {
            return;
        }
        let syncing = |id: &&NodeId| self.members.contains_key(id) || self.is_idle(id);
        let synced = self.contacts.keys().filter(syncing).filter(|id| {
            self.backlog_of(id) == Some(0) && self.copies.confirms_all(id, &self.index)
        });
        let synced: Vec<NodeId> = synced.copied().collect();
        let digest = self.index.digest();
        for (peer, member) in self.members.iter_mut().filter(|(_, member)| is_due(member)) {
            member.informed = Some(stamp);
            let members = List::first_of(synced.iter().copied().filter(|id| id != peer));
            if !members.is_empty() {
                let frame = FolderFrame::Synced { folder: self.id, digest, members };
                turn.out.push(Effect::Send { peer: *peer, frame });
            }
        }
    }

    /// A writer reports that these members have applied an index with this digest.
    pub fn synced(&mut self, peer: &NodeId, digest: u64, members: &[NodeId], turn: &Turn) {
        let trusted = self.members.contains_key(peer) && self.view().may_write(peer);
        if !trusted || digest != self.index.digest() {
            return;
        }
        for id in members {
            if !self.is_idle(id) || self.backlog_of(id) == Some(0) {
                continue;
            }
            // Only a partial member itself can say which files it has.
            let Some(record) = self.state.members.get_mut(id).filter(|one| !one.partial) else {
                continue;
            };
            self.copies.has_all(*id);
            record.backlog = Some(0);
            record.changes = self.state.changes;
            self.confirmations += 1;
            self.state_changed(turn.now);
            let has_news = self.has_news_for(id, turn);
            let contact = self.contact(*id, turn);
            contact.progress.failing = 0;
            if !has_news {
                contact.confirmed(turn.now);
            }
        }
    }

    /// The next time at which [`Folder::keep_in_contact`] or [`Folder::demands`] has something new.
    pub(super) fn next_contact(&self, now: Time) -> Option<Time> {
        let apart = self.contacts.iter().filter(|(id, _)| !self.members.contains_key(id));
        let contacts = apart.filter_map(|(_, contact)| contact.next_wake(now));
        contacts.chain(self.news.check.map(|(at, _)| at)).min()
    }
}
