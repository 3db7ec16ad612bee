//! Keeps a folder in sync with members to which it has no permanent link.
//!
//! The author of a change contacts the members at once. A member that has received the change checks a few seconds later
//! that the others have it, too. `Synced` frames pass confirmations on, so that not every pair needs a link for that.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use kith_mesh::{NodeId, Time};

use super::{Copies, FolderView, Turn};
use crate::contact::{Contact, Sighting, Standing, Urgency};
use crate::event::Effect;
use crate::holder::Holder;
use crate::index::FolderPath;
use crate::member::{Member, Stamps};
use crate::status::PATHS_SHOWN;

/// Number of writers that a node contacts: the reachable ones whose ids follow its own. They reach the rest.
const WRITERS_CONTACTED: usize = 16;
/// Wait between a received change and the check that the other members have it.
const CHECK_AFTER: Duration = Duration::from_secs(3);
/// Maximum random addition to that wait, for each member.
const CHECK_SPREAD: Duration = Duration::from_millis(500);
/// Further changes postpone the check, at most by this much.
const CHECK_WITHIN: Duration = Duration::from_secs(30);
/// Number of members to which a folder keeps links.
const LINKS: usize = 4;
/// Maximum number of members to which links are requested at once.
pub(super) const SOUGHT_MAX: usize = 16;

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

/// When the members of a folder are contacted.
#[derive(Debug, Default)]
pub(super) struct Contacts {
    /// The schedule of each known member, for the time in which it is not linked.
    pub all: BTreeMap<NodeId, Contact>,
    pub news: News,
    /// Number of times that a member's backlog has become zero.
    pub confirmations: u64,
    /// Whether this node has just joined, and has not heard from a writer yet.
    pub joining: bool,
    /// The next request for links skips this many writers. It grows while no member is linked.
    sought: usize,
    /// When peers that are not members are greeted again.
    pub join_at: Time,
}

impl Contacts {
    pub fn new(joining: bool) -> Contacts {
        Contacts { joining, ..Contacts::default() }
    }

    /// The schedule for a member.
    pub fn of(&mut self, id: NodeId, turn: &Turn) -> &mut Contact {
        let new = || Contact::new(Sighting::of(turn.graph, &id), turn.now);
        self.all.entry(id).or_insert_with(new)
    }

    /// A member that comes back gets its missing changes at once.
    pub fn follow_graph(&mut self, folder: &FolderView, turn: &mut Turn) {
        let known = BTreeSet::from_iter(folder.known().filter(|id| !folder.is_excluded(id)));
        self.all.retain(|id, _| known.contains(id));
        for id in known {
            let check_at = self.check_time(turn);
            let contact = self.of(id, turn);
            if !contact.sighted(Sighting::of(turn.graph, &id), turn.now) {
                continue;
            }
            if folder.backlog_of(&id) != Some(0) {
                contact.request(Urgency::Change, turn.now);
            } else {
                contact.request(Urgency::Routine, check_at);
            }
        }
    }

    fn check_time(&self, turn: &mut Turn) -> Time {
        let members = u32::try_from(self.all.len().min(WRITERS_CONTACTED)).unwrap_or(0);
        turn.now + turn.rng.between(CHECK_AFTER, CHECK_AFTER + CHECK_SPREAD * members)
    }

    /// Plans a contact with each member.
    pub fn request_all(&mut self, urgency: Urgency, now: Time) {
        self.all.values_mut().for_each(|contact| contact.request(urgency, now));
    }

    /// Plans contacts for the news. Returns the linked members that must be greeted.
    pub fn plan(&mut self, copies: &Copies, folder: &FolderView, turn: &mut Turn) -> Vec<NodeId> {
        let mut due = Vec::new();
        if std::mem::take(&mut self.news.own) {
            self.request_all(Urgency::Change, turn.now);
        }
        if std::mem::take(&mut self.news.other) && self.all.len() > folder.members.len() {
            let latest = self.news.check.map_or(turn.now + CHECK_WITHIN, |(_, latest)| latest);
            self.news.check = Some((self.check_time(turn).min(latest), latest));
        }
        let check = self.news.check.take_if(|(at, _)| *at <= turn.now).is_some();
        let apart = self.all.keys().filter(|id| !folder.members.contains_key(id));
        for id in apart.copied().collect::<Vec<NodeId>>() {
            let is_due = check
                && (folder.backlog_of(&id) != Some(0) || self.has_news_for(&id, copies, turn));
            let linked = turn.peers.contains(&id) && folder.talks_to(&id);
            let contact = self.of(id, turn);
            contact.expire(turn.now);
            if is_due {
                contact.request(Urgency::Routine, turn.now);
            }
            if linked && contact.due(turn.now).is_some() && !contact.is_greeted() {
                contact.greeted(turn.now);
                due.push(id);
            }
        }
        due
    }

    /// Whether a member without a backlog needs a conversation all the same.
    pub fn has_news_for(&self, id: &NodeId, copies: &Copies, turn: &Turn) -> bool {
        let told = self.all.get(id).map(|contact| contact.told).unwrap_or_default();
        told.own != self.news.stamps.own
            || told != self.news.stamps && copies.needs_notes(id)
            || copies.is_in_doubt(id, turn.unix_ms)
    }

    /// The members that are reachable through the mesh.
    pub fn reachable(&self) -> impl Iterator<Item = NodeId> {
        self.all.iter().filter(|(_, contact)| contact.sighting.is_some()).map(|(id, _)| *id)
    }

    /// The members that must be contacted now.
    pub fn demands(&self, folder: &FolderView, now: Time) -> Vec<(NodeId, Urgency)> {
        let mut demands = Vec::new();
        let me = *folder.me;
        if !folder.is_talking() {
            return demands;
        }
        let ring = self.all.range((Excluded(me), Unbounded)).chain(self.all.range(..me));
        // Number of syncing writers between this node and the member.
        let mut between = 0;
        for (id, contact) in ring {
            if contact.sighting.is_none() || !folder.talks_to(id) {
                continue;
            }
            let writes = folder.may_write(id);
            if between < WRITERS_CONTACTED || !writes || contact.is_awaited() {
                demands.extend(contact.due(now).map(|urgency| (*id, urgency)));
            }
            between += usize::from(writes && contact.standing != Standing::Absent);
        }
        demands
    }

    /// Plans the next contact with a member whose link has closed. Its wants must not have been dropped yet.
    pub fn link_closed(
        &mut self,
        peer: &NodeId,
        member: &Member,
        folder: &FolderView,
        turn: &Turn,
    ) {
        let holder = Holder::Member(*peer);
        let exchanged = member.has_exchanged() && !folder.wants.depend_on(&holder);
        let lost = || folder.wants.held_by(&holder).filter(|(_, want)| want.holders.len() == 1);
        let held = lost().count();
        // Two holders of a change that keeps failing must not take turns without a pause.
        let is_finished = exchanged && folder.wants.held_by(&holder).next().is_none();
        let errors = || lost().filter_map(|(path, _)| Some((path, folder.wants.last_error(path)?)));
        let failing = errors().count();
        let unfitting = lost().filter(|(path, _)| folder.wants.unfitting().contains(*path)).count();
        let unfitting_bytes = if unfitting > 0 { folder.wants.bytes() } else { 0 };
        let errors = errors().take(PATHS_SHOWN).map(|(path, why)| (path.clone(), why.into()));
        let errors = errors.collect();
        let unsent = member.progress.filter(|_| folder.may_write(peer)).map_or(0, |p| p.unsent);
        // The last report may have been put off.
        self.news.other |= member.told() != self.news.stamps;
        let contact = self.of(*peer, turn);
        contact.progress = member.progress.unwrap_or_default();
        contact.told = member.told();
        if is_finished {
            contact.finished(member.backlog() == Some(0), turn.now);
        } else {
            contact.interrupted(exchanged, turn.now);
            contact.owed = held + unsent as usize;
            (contact.failing, contact.errors) = (failing, errors);
            (contact.unfitting, contact.unfitting_bytes) = (unfitting, unfitting_bytes);
        }
    }

    /// The number of changes that cannot be applied, and the first ones with their reasons. They stay listed between two
    /// links to their holder.
    pub fn errors<'a>(
        &'a self,
        folder: &FolderView<'a>,
    ) -> (usize, BTreeMap<&'a FolderPath, &'a str>) {
        let (mut count, mut errors) = (folder.wants.errors().len(), BTreeMap::new());
        for (id, contact) in &self.all {
            let compared = folder.members.get(id).is_some_and(Member::has_exchanged);
            let open = contact
                .errors
                .iter()
                .filter(|(path, _)| !compared || folder.wants.get(path).is_some());
            errors.extend(open.map(|(path, why)| (path, &**why)));
            if !compared && !contact.errors.is_empty() {
                count = count.max(contact.failing);
            }
        }
        errors.extend(folder.wants.errors().take(PATHS_SHOWN));
        (count.max(errors.len()), errors)
    }

    /// How many of those changes find the disk full.
    pub fn unfitting(&self, folder: &FolderView) -> usize {
        let remembered = self.all.iter().filter(|(id, contact)| {
            let compared = folder.members.get(id).is_some_and(Member::has_exchanged);
            contact.errors.keys().any(|path| {
                !compared
                    || folder.wants.get(path).is_some() && folder.wants.last_error(path).is_none()
            })
        });
        remembered
            .map(|(_, contact)| contact.unfitting)
            .fold(folder.wants.unfitting().len(), usize::max)
    }

    /// The size of all files that are still to come, if any of them finds the disk full.
    pub fn unfitting_bytes(&self, folder: &FolderView) -> u64 {
        if self.unfitting(folder) == 0 {
            return 0;
        }
        let apart = self.all.iter().filter(|(id, contact)| {
            !contact.errors.is_empty() && !folder.members.get(id).is_some_and(Member::has_exchanged)
        });
        apart.map(|(_, contact)| contact.unfitting_bytes).fold(folder.wants.bytes(), u64::max)
    }

    /// Whether a member has no link, but is reachable and opens one when it has a change.
    pub fn is_idle(&self, id: &NodeId, folder: &FolderView) -> bool {
        let idle =
            |contact: &Contact| contact.standing == Standing::Idle && contact.sighting.is_some();
        !folder.members.contains_key(id) && self.all.get(id).is_some_and(idle)
    }

    /// Number of changes that a reachable member has yet to deliver when it is linked again.
    pub fn owed(&self) -> usize {
        let reachable = self.all.values().filter(|contact| contact.sighting.is_some());
        reachable.map(|contact| contact.owed).max().unwrap_or(0)
    }

    /// The next time at which [`Contacts::plan`] or [`Contacts::demands`] has something new.
    pub fn next_wake(&self, folder: &FolderView, now: Time) -> Option<Time> {
        let apart = self.all.iter().filter(|(id, _)| !folder.members.contains_key(id));
        let contacts = apart.filter_map(|(_, contact)| contact.next_wake(now));
        contacts.chain(self.news.check.map(|(at, _)| at)).min()
    }

    /// Requests the permanent links.
    pub fn request_links(&mut self, folder: &FolderView, turn: &mut Turn) {
        // Each member keeps its direct links to the members whose ids follow its own, and dials
        // those that the mesh does not reach. If none of them answers, the members after them are
        // tried.
        let me = *turn.me;
        let after =
            folder.writers.range((Excluded(me), Unbounded)).chain(folder.writers.range(..me));
        let after: Vec<NodeId> = after.copied().filter(|id| !folder.is_excluded(id)).collect();
        if !folder.members.is_empty() {
            self.sought = 0;
        }
        let first = self.sought % after.len().max(1);
        self.sought += SOUGHT_MAX;
        let mut linked = 0;
        for peer in after.iter().cycle().skip(first).take(after.len().min(SOUGHT_MAX)) {
            let direct = turn.direct.contains(peer);
            if direct || !turn.peers.contains(peer) && Sighting::of(turn.graph, peer).is_none() {
                turn.out.push(Effect::NeedLink { peer: *peer });
            }
            linked += usize::from(folder.members.contains_key(peer));
            if linked >= LINKS {
                return;
            }
        }
    }
}
