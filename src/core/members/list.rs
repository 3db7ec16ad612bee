//! The set of statements. Sets merge by union, so the result does not depend on order or repetition.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kith_base::wire::bounded::List;
use kith_mesh::NodeId;
use kith_mesh::record::Crypto;

use super::frame::{BUCKETS, Summary};
use super::statement::{Charter, ListId, Signed, Statement, StatementId, hash};

/// Maximum number of statements of one signer. An honest admin stops adding members long before this.
const PER_SIGNER_MAX: usize = 8_192;
/// Maximum number of statements that are held back because their signer has no authority yet. Any that are dropped come
/// again when lists are compared.
const WAITING_MAX: usize = 512;

/// A verified statement.
#[derive(Clone, Debug)]
pub struct Entry {
    pub signed: Signed,
    pub statement: Statement,
    /// When this node first saw it, in Unix milliseconds. Unlike a time in the statement, the signer cannot choose it.
    pub seen_ms: u64,
}

impl Entry {
    pub fn signer(&self) -> NodeId {
        NodeId::of_key(&self.signed.key)
    }

    fn is_charter(&self) -> bool {
        matches!(self.statement, Statement::Charter(_))
    }

    /// The node that it is about, if any.
    pub fn subject(&self) -> Option<NodeId> {
        match &self.statement {
            Statement::Charter(_) | Statement::GlobalDiscovery { .. } => None,
            Statement::Admit(admit) => Some(admit.id),
            Statement::Remove { id, .. } | Statement::Folder { id, .. } => Some(*id),
        }
    }

    /// Whether a node removes itself.
    pub fn is_resignation(&self) -> bool {
        matches!(self.statement, Statement::Remove { id, revokes: false } if id == self.signer())
    }

    /// The order in which statements are sent. What takes access away comes before what gives it.
    fn urgency(&self) -> u8 {
        match self.statement {
            Statement::Charter(_) => 0,
            Statement::Remove { .. } => 1,
            Statement::Folder { .. } | Statement::GlobalDiscovery { .. } => 2,
            Statement::Admit(_) => 3,
        }
    }
}

#[derive(Debug, Default)]
pub struct Merged {
    /// The statements that count now and did not before.
    pub added: BTreeSet<StatementId>,
    /// Whether two charters had the same generation.
    pub tie: bool,
}

#[derive(Clone, Debug)]
pub struct MemberList {
    id: ListId,
    charter: Option<StatementId>,
    /// The charter's admins, without those that the owner key has removed.
    admins: Vec<NodeId>,
    /// The statements that count, including the charter.
    entries: BTreeMap<StatementId, Box<Entry>>,
    waiting: VecDeque<(StatementId, Box<Entry>)>,
    /// The exclusions of replicas that have counted here, until a charter that was signed without
    /// knowing of them. This node keeps enforcing them, but does not pass them on.
    pub(super) disowned: BTreeMap<StatementId, Box<Entry>>,
    summary: Summary,
}

impl MemberList {
    /// A list without statements. It has no members until its charter arrives.
    pub fn new(id: ListId) -> MemberList {
        let entries = BTreeMap::new();
        MemberList {
            id,
            charter: None,
            admins: Vec::new(),
            summary: summarize(id, &entries),
            entries,
            waiting: VecDeque::new(),
            disowned: BTreeMap::new(),
        }
    }

    /// The list with the statements that this node has saved.
    pub(super) fn restore(
        id: ListId,
        saved: Vec<(Signed, u64)>,
        crypto: &dyn Crypto,
    ) -> MemberList {
        let mut list = MemberList::new(id);
        list.merge(saved, crypto);
        let exclusions =
            list.waiting.iter().filter(|(_, entry)| entry.statement.replica().is_some());
        list.disowned = exclusions.cloned().collect();
        list
    }

    pub fn id(&self) -> ListId {
        self.id
    }

    /// The charter in force.
    pub fn charter(&self) -> Option<&Charter> {
        match &self.entries.get(self.charter.as_ref()?)?.statement {
            Statement::Charter(charter) => Some(charter),
            _ => None,
        }
    }

    pub fn admins(&self) -> &[NodeId] {
        &self.admins
    }

    /// The statements that count.
    pub fn entries(&self) -> impl ExactSizeIterator<Item = (&StatementId, &Entry)> {
        self.entries.iter().map(|(id, entry)| (id, &**entry))
    }

    /// The statements that count, without the marks of invitations.
    pub(super) fn changes(&self) -> impl Iterator<Item = &Entry> {
        self.entries().map(|(_, entry)| entry).filter(|entry| !entry.statement.is_mark())
    }

    /// Hashes of the statements, for comparing lists.
    pub fn summary(&self) -> &Summary {
        &self.summary
    }

    /// Whether the owner key signed a statement.
    pub fn is_by_owner(&self, entry: &Entry) -> bool {
        ListId::of_key(&entry.signed.key) == self.id
    }

    /// The statements for which `which` is true, in the order in which to send them.
    pub fn select(&self, which: impl Fn(&StatementId, &Entry) -> bool) -> Vec<Signed> {
        let mut selected: Vec<&Entry> =
            self.entries().filter(|(id, e)| which(id, e)).map(|(_, e)| e).collect();
        selected.sort_by_key(|entry| entry.urgency());
        selected.into_iter().map(|entry| entry.signed.clone()).collect()
    }

    /// The statements that a node with this summary may lack.
    pub fn missing_from(&self, theirs: &Summary) -> Vec<Signed> {
        self.select(|id, _| self.summary.buckets.get(bucket(id)) != theirs.buckets.get(bucket(id)))
    }

    /// The charter and the statements about a node. They prove whether the node is a member.
    pub fn about(&self, node: &NodeId) -> Vec<Signed> {
        self.select(|_, entry| entry.is_charter() || entry.subject() == Some(*node))
    }

    /// The removal of a node, and the charter by which it counts. Nothing if there is no removal.
    pub fn removal_of(&self, node: &NodeId) -> Vec<Signed> {
        let removes =
            |entry: &Entry| matches!(entry.statement, Statement::Remove { id, .. } if id == *node);
        if !self.entries().any(|(_, entry)| removes(entry)) {
            return Vec::new();
        }
        self.select(|_, entry| entry.is_charter() || removes(entry))
    }

    /// Adds statements, each with the time at which it was first seen. Forged, foreign and unauthorised ones change
    /// nothing.
    pub fn merge(
        &mut self,
        statements: impl IntoIterator<Item = (Signed, u64)>,
        crypto: &dyn Crypto,
    ) -> Merged {
        let mut merged = Merged::default();
        let old_charter = self.charter;
        let mut fresh = BTreeMap::new();
        for (signed, seen_ms) in statements {
            let id = signed.id();
            if self.entries.contains_key(&id)
                || self.waiting.iter().any(|(waiting, _)| *waiting == id)
            {
                continue;
            }
            let Some(statement) = signed.open(self.id, crypto) else { continue };
            let entry = Box::new(Entry { signed, statement, seen_ms });
            if entry.is_charter() {
                self.offer_charter(id, entry, &mut merged);
            } else {
                fresh.entry(id).or_insert(entry);
            }
        }
        if self.charter == old_charter && fresh.is_empty() {
            return merged;
        }
        let counted: BTreeSet<StatementId> = self.entries.keys().copied().collect();
        let mut candidates = Vec::new();
        let admins = self.admins_with(&fresh);
        if self.charter != old_charter || self.admins != admins {
            self.admins = admins;
            merged.added.extend(self.charter.filter(|_| self.charter != old_charter));
            let (charter, others) = std::mem::take(&mut self.entries)
                .into_iter()
                .partition(|(id, _)| Some(*id) == self.charter);
            self.entries = charter;
            candidates.extend::<BTreeMap<_, _>>(others);
            let exclusions =
                candidates.iter().filter(|(_, entry)| entry.statement.replica().is_some());
            self.disowned.extend(exclusions.cloned());
        }
        candidates.extend(self.waiting.drain(..));
        candidates.extend(fresh);
        self.authorise(candidates);
        self.disowned.retain(|id, _| !self.entries.contains_key(id));
        merged.added.extend(self.entries.keys().filter(|id| !counted.contains(*id)));
        self.summary = summarize(self.id, &self.entries);
        merged
    }

    /// The admins once these statements are added. A charter that was signed without knowing of an admin's removal
    /// does not bring that admin back.
    fn admins_with(&self, fresh: &BTreeMap<StatementId, Box<Entry>>) -> Vec<NodeId> {
        let mut admins = self.charter().map(|charter| charter.admins.to_vec()).unwrap_or_default();
        for entry in self.entries.values().chain(fresh.values()) {
            if let Statement::Remove { id, .. } = entry.statement
                && admins.contains(&id)
                && self.is_by_owner(entry)
            {
                admins.retain(|admin| *admin != id);
            }
        }
        admins
    }

    /// Keeps the charter with the highest generation, and on a tie the one with the lower id.
    fn offer_charter(&mut self, id: StatementId, entry: Box<Entry>, merged: &mut Merged) {
        let Statement::Charter(new) = &entry.statement else { return };
        if !self.is_by_owner(&entry) || !new.kept.is_sorted() {
            return;
        }
        if let Some((current, charter)) = self.charter.zip(self.charter()) {
            merged.tie |= charter.generation == new.generation;
            if (new.generation, Reverse(id)) < (charter.generation, Reverse(current)) {
                return;
            }
            self.entries.remove(&current);
        }
        self.charter = Some(id);
        self.entries.insert(id, entry);
    }

    /// Moves each candidate to the statements that count, or to those that wait.
    fn authorise(&mut self, mut candidates: Vec<(StatementId, Box<Entry>)>) {
        let mut counts: BTreeMap<[u8; 32], usize> = BTreeMap::new();
        let mut admitted = BTreeSet::new();
        for entry in self.entries.values() {
            *counts.entry(entry.signed.key).or_default() += 1;
            if let Statement::Admit(admit) = &entry.statement {
                admitted.insert(admit.id);
            }
        }
        // A resignation counts only for an admitted key, or any stranger could fill the list.
        candidates.sort_by_key(|(_, entry)| entry.is_resignation());
        for (id, entry) in candidates {
            let signer = entry.signer();
            let authorised = self.admins.contains(&signer)
                || self.charter().is_some_and(|charter| charter.kept.binary_search(&id).is_ok())
                || self.is_by_owner(&entry)
                || entry.is_resignation() && admitted.contains(&signer);
            if !authorised {
                if self.waiting.len() == WAITING_MAX {
                    self.waiting.pop_front();
                }
                self.waiting.push_back((id, entry));
                continue;
            }
            let count = counts.entry(entry.signed.key).or_default();
            if *count < PER_SIGNER_MAX {
                *count += 1;
                if let Statement::Admit(admit) = &entry.statement {
                    admitted.insert(admit.id);
                }
                self.entries.insert(id, entry);
            }
        }
    }
}

fn bucket(id: &StatementId) -> usize {
    usize::from(id[0]) % BUCKETS
}

fn summarize(list: ListId, entries: &BTreeMap<StatementId, Box<Entry>>) -> Summary {
    let mut buckets: Vec<Vec<&[u8]>> = vec![Vec::new(); BUCKETS];
    for id in entries.keys() {
        buckets[bucket(id)].push(id);
    }
    Summary { list, buckets: List::first_of(buckets.iter().map(|ids| hash(ids))) }
}
