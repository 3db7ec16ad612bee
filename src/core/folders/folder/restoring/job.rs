//! One command that lists or restores versions: gathers the histories of this node and its members,
//! then fetches what the plan says.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_base::wire::bounded::Text;
use kith_mesh::{NodeId, Time};
use kith_pieces::deadline::PATIENCE;
use kith_pieces::names::check_path;

use super::attributes::Listed;
use super::planning::Planner;
use super::unkept::{keeps_whole, may_concern, not_kept, topmost_unkept};
use super::{Listing, Surroundings, Work};
use crate::attributes::WantedList;
use crate::browsing::search::Search;
use crate::cause::Cause;
use crate::entry::{Entry, Kind};
use crate::event::{Answer, Effect, Reader};
use crate::filter::PathState;
use crate::folder::replicas::Replicas;
use crate::folder::{FolderView, Turn};
use crate::frame::FolderFrame;
use crate::history::{Cursor, Fate, ListedRecord};
use crate::index::FolderPath;
use crate::restore::catalog::{Catalog, Source};
use crate::restore::plan::{Planned, RestorePlan};
use crate::restore::snapshot::Snapshot;
use crate::restore::{
    FolderRefusal, Past, PastQuery, PathSet, RestoreOptions, RestoreReport, Select,
};
use crate::status::PATHS_SHOWN;
use crate::{FolderId, Holder};

/// A member has [`PATIENCE`] for its whole listing, and this much more for each path in the index.
const LISTING_PER_PATH: Duration = Duration::from_millis(50);
/// Of a clock that differs more from ours, it is unknown since when it does.
pub(super) const SKEW_MS_MAX: u64 = 3_600_000;

/// A command that lists or restores versions.
#[derive(Debug)]
pub(super) struct Job {
    pub number: u64,
    /// Only a restore has several.
    pub paths: PathSet,
    /// None if versions are only listed.
    pub options: Option<RestoreOptions>,
    /// Limits a listing to the paths that it finds.
    pub search: Option<Search>,
    /// Makes a listing that of a directory's past.
    pub past: Option<PastQuery>,
    pub step: Step,
    pub unasked: BTreeSet<Holder>,
    /// The first paths that may need the restore, and that this device does not keep.
    pub unkept: BTreeSet<String>,
    /// The paths that were left out of `paths`, with the reasons.
    pub refused: Vec<(FolderPath, FolderRefusal)>,
    pub attributes: Option<Listed>,
}

#[derive(Debug)]
pub(super) enum Step {
    /// The index must first have the latest local changes.
    Waiting {
        until: Time,
    },
    Gathering {
        catalog: Catalog,
        queries: BTreeMap<u64, Query>,
    },
    Restoring {
        plan: RestorePlan,
        report: RestoreReport,
        /// What is put back once the files are there.
        attributes: WantedList,
    },
    /// The disk is doing that.
    Attributing(RestoreReport),
}

/// A page that was asked for.
#[derive(Debug)]
pub(super) struct Query {
    /// None for this node.
    pub peer: Option<Holder>,
    cursor: Cursor,
    pub deadline: Option<Time>,
    /// When the first page of this listing was asked for.
    begun: Time,
    /// False if a replica cannot tell the state at the requested time.
    pub is_dated: bool,
}

impl Job {
    /// The time whose state is wanted.
    fn at_ms(&self) -> Option<u64> {
        match self.options {
            Some(RestoreOptions { select: Select::At(at_ms), .. }) => Some(at_ms),
            _ => self.past.as_ref()?.at_ms,
        }
    }

    /// Returns the answer if the job has ended.
    pub fn advance(
        &mut self,
        around: &Surroundings,
        work: &mut Work,
        turn: &mut Turn,
    ) -> Option<Result<Answer, FolderRefusal>> {
        let folder = &around.folder;
        let (at_ms, top) = (self.at_ms(), self.paths.top().clone());
        match &mut self.step {
            Step::Waiting { until } => {
                if let Some(RestoreOptions { select: Select::BeforeRemoval, .. }) = self.options
                    && !folder.has_had_late_changes(&top)
                    && (keeps_whole(folder, &top) || folder.removals.nodes().is_empty())
                {
                    return Some(Ok(Answer::Restored(RestoreReport::default())));
                }
                let greeting = turn
                    .peers
                    .iter()
                    .any(|peer| folder.may_write(peer) && !folder.members.contains_key(peer));
                let starting = greeting && folder.members.is_empty();
                let is_behind = around.is_behind || around.replicas.are_awaited(folder);
                if turn.now < *until && (is_behind || starting) {
                    return None;
                }
                if let Err(refusal) = self.leave_out_unsynced(folder, turn) {
                    return Some(Err(refusal));
                }
                // This node's own history comes first, because the members' versions are matched with it.
                let cursor = match at_ms {
                    Some(_) => Cursor::Current(Text::default()),
                    None => Cursor::Past(Text::default(), 0),
                };
                let queries = BTreeMap::from([ask(folder.id, &top, None, cursor, turn)]);
                let mut catalog = Catalog::default();
                if let Some(at_ms) = at_ms {
                    catalog.at_ms = at_ms;
                    // The time of an alert is when the change has reached this disk.
                    catalog.snapshot = (!around.alerts.began_after(at_ms))
                        .then(|| Snapshot::new(at_ms, turn.unix_ms));
                }
                self.step = Step::Gathering { catalog, queries };
                None
            }
            Step::Gathering { catalog, queries } => {
                queries.retain(|_, query| {
                    let gone =
                        query.peer.is_some_and(|peer| !folder.is_source(&peer, around.replicas));
                    let lost = gone || query.deadline.is_some_and(|deadline| deadline <= turn.now);
                    self.unasked.extend(query.peer.filter(|_| lost));
                    !lost
                });
                if !queries.is_empty() {
                    return None;
                }
                let catalog = std::mem::take(catalog);
                let answer = self.gathered(catalog, folder, work, turn).transpose();
                answer.or_else(|| self.advance(around, work, turn))
            }
            Step::Restoring { plan, report, attributes } if plan.items.is_empty() => {
                let (report, wanted) = (std::mem::take(report), std::mem::take(attributes));
                let Some(RestoreOptions { to, dry_run, .. }) =
                    self.options.clone().filter(|_| !wanted.is_empty())
                else {
                    return Some(Ok(Answer::Restored(report)));
                };
                turn.out.push(Effect::RestoreAttributes {
                    folder: folder.id,
                    job: self.number,
                    to,
                    dry_run,
                    wanted,
                });
                self.step = Step::Attributing(report);
                None
            }
            Step::Restoring { .. } | Step::Attributing(_) => None,
        }
    }

    /// Leaves out the paths that are not synced here. If that is the only one, it is an error.
    fn leave_out_unsynced(
        &mut self,
        folder: &FolderView,
        turn: &Turn,
    ) -> Result<(), FolderRefusal> {
        for path in self.paths.clone().iter() {
            // A directory that is not synced as a whole may have files that are.
            let has_rows = folder.index.starting_with(&format!("{path}/")).next().is_some();
            let refusal = match folder.state_of(path, false) {
                _ if path.is_empty() || has_rows => continue,
                PathState::Ignored => FolderRefusal::Ignored,
                PathState::Excluded | PathState::OnDemand if self.options.is_some() => {
                    not_kept(folder, turn)
                }
                PathState::Excluded | PathState::OnDemand | PathState::Kept => continue,
            };
            if path == self.paths.top() {
                return Err(refusal);
            }
            self.paths.remove(path);
            self.refused.push((path.clone(), refusal));
        }
        Ok(())
    }

    pub fn take_page(
        &mut self,
        query: u64,
        (now_ms, page): (u64, Listing<impl IntoIterator<Item = ListedRecord>>),
        folder: &FolderView,
        replicas: &mut Replicas,
        turn: &mut Turn,
    ) -> Result<(), FolderRefusal> {
        let at_ms = self.at_ms();
        let Step::Gathering { catalog, queries } = &mut self.step else { return Ok(()) };
        let Some(Query { peer, cursor, begun, is_dated, .. }) = queries.remove(&query) else {
            return Ok(());
        };
        let (records, next) = match (page, peer) {
            (Ok((records, next)), _) if next.as_ref().is_none_or(|next| *next > cursor) => {
                (records, next)
            }
            (Err(why), None) => return Err(FolderRefusal::Disk(why)),
            _ => {
                self.unasked.extend(peer);
                return Ok(());
            }
        };
        let ahead_ms = now_ms.cast_signed().saturating_sub(turn.unix_ms.cast_signed());
        let source = peer.map_or(Source::Local, |id| Source::Member {
            id,
            trusted: folder.vouches(&id, replicas),
            ahead_ms,
            is_dated: is_dated && ahead_ms.unsigned_abs() <= SKEW_MS_MAX,
        });
        let their_at_ms = at_ms.map(|at_ms| at_ms.saturating_add_signed(ahead_ms));
        let valid = records.into_iter().filter(|listed| {
            self.paths.covers(&listed.path)
                && listed.record.is_evidence(their_at_ms)
                && check_path(&listed.path).is_ok()
                && self.search.as_ref().is_none_or(|search| search.finds(&listed.path))
        });
        catalog.begin(source);
        for listed in valid {
            let ListedRecord { path, record, .. } = &listed;
            let is_wanted =
                match (folder.state_of(path, record.seen.kind == Kind::Directory), &self.options) {
                    (PathState::Ignored, _) => false,
                    (PathState::Kept, _) => true,
                    (PathState::Excluded | PathState::OnDemand, None) => {
                        if let Source::Member { id, trusted: true, .. } = source
                            && record.fate == Fate::Current
                            && record.seen.kind.has_content()
                        {
                            catalog.add_elsewhere(id, &listed);
                        }
                        true
                    }
                    (PathState::Excluded | PathState::OnDemand, Some(options)) => {
                        if may_concern(options, &listed, ahead_ms, folder)
                            && let Some(selection) = folder.selection()
                            && self.unkept.len() < PATHS_SHOWN
                        {
                            self.unkept.insert(topmost_unkept(selection, path).to_owned());
                        }
                        false
                    }
                };
            if is_wanted {
                catalog.add(self.paths.top(), source, listed)?;
            }
        }
        if let Some(next) = next {
            let paths = u32::try_from(folder.index.len()).unwrap_or(u32::MAX);
            if peer.is_some() && turn.now.since(begun) > PATIENCE + LISTING_PER_PATH * paths {
                self.unasked.extend(peer);
                return Ok(());
            }
            let (number, query) =
                ask(folder.id, self.paths.top(), peer.and_then(Holder::member), next, turn);
            queries.insert(number, Query { begun, ..query });
        } else if peer.is_none() {
            for id in replicas.ids() {
                let source = Holder::Replica(id);
                let query = Query {
                    peer: Some(source),
                    cursor: cursor.clone(),
                    deadline: None,
                    begun,
                    is_dated: false,
                };
                match replicas.ask_history(&id, self.paths.top(), folder, turn) {
                    Some(number) => _ = queries.insert(number, query),
                    None => _ = self.unasked.insert(source),
                }
            }
            for id in folder.member_ids() {
                if folder.members.contains_key(&id) {
                    queries.extend([ask(
                        folder.id,
                        self.paths.top(),
                        Some(id),
                        Cursor::Current(Text::default()),
                        turn,
                    )]);
                } else {
                    self.unasked.insert(Holder::Member(id));
                }
            }
        }
        Ok(())
    }

    /// All histories are in the catalog. Returns the answer if only versions are listed.
    fn gathered(
        &mut self,
        mut catalog: Catalog,
        folder: &FolderView,
        work: &mut Work,
        turn: &Turn,
    ) -> Result<Option<Answer>, FolderRefusal> {
        catalog.finish();
        let unasked: Vec<NodeId> = self.unasked.iter().map(|id| id.device()).collect();
        // Without the history of a whole copy, it is unknown what the rest of the folder needs.
        let is_covered =
            unasked.is_empty() || folder.keepers().iter().any(|id| !unasked.contains(id));
        if !is_covered && self.unkept.is_empty() {
            let partial = self.paths.iter().filter(|path| !keeps_whole(folder, path));
            self.unkept.extend(partial.take(PATHS_SHOWN).map(ToString::to_string));
        }
        let top = self.paths.top();
        if let Some(search) = &self.search {
            let found = catalog.found(top, search, folder.index, unasked);
            return Ok(Some(Answer::Versions(found)));
        }
        let planner = Planner { job: self, folder, catalog: &catalog, turn };
        if let Some(query) = &self.past {
            let past = Past::of(&catalog, folder.index, top, query, planner.tracked_since_ms());
            let is_expired = planner.is_expired(top);
            return Ok(Some(Answer::Past(Past { unasked, is_expired, ..past })));
        }
        let Some(options) = &self.options else {
            let all = catalog.versions(top, folder.index, unasked);
            let is_unknown = all.versions.is_empty() && !self.unkept.is_empty();
            return if is_unknown {
                Err(not_kept(folder, turn))
            } else {
                Ok(Some(Answer::Versions(all)))
            };
        };
        let Planned { mut plan, report, undone } = planner.plan(options)?;
        work.adopted = undone;
        let undated = catalog.snapshot.iter().flat_map(Snapshot::undated).collect();
        let mut report =
            RestoreReport { unasked, undated, undo_ms: turn.unix_ms.saturating_sub(1), ..report };
        let listed = self.attributes.take();
        let attributes =
            listed.map(|all| all.choose(folder, &self.paths, options, &plan)).unwrap_or_default();
        if options.dry_run {
            for (path, version) in std::mem::take(&mut plan.items) {
                if options.to.is_none()
                    && version.kind.has_content()
                    && folder.index.has_below(&path)
                {
                    report.failed(&path, &Cause::AtDirectory.to_string());
                    continue;
                }
                let replaces = options.to.is_none()
                    && folder.index.get(&path).is_some_and(|row| row.kind().has_content());
                report.restored(version, replaces);
            }
        }
        plan.items.retain(|path, version| {
            // The rules may have changed while the histories were read.
            if !folder.keeps(path, version.kind == Kind::Directory) {
                report.failed(path, "it is not synced here any more");
                return false;
            }
            if folder.wants.is_fixed(path) {
                report.failed(path, "it is being changed; try again");
                return false;
            }
            let entry = Entry {
                kind: version.kind.clone(),
                modified_ns: version.modified_ns,
                ..Entry::unknown()
            };
            work.wanted.push((path.clone(), entry, version.holders.clone()));
            true
        });
        self.step = Step::Restoring { plan, report, attributes };
        Ok(None)
    }
}

fn ask(
    folder: FolderId,
    path: &FolderPath,
    peer: Option<NodeId>,
    cursor: Cursor,
    turn: &mut Turn,
) -> (u64, Query) {
    let query = turn.next_number();
    turn.out.push(match peer {
        Some(peer) => {
            let frame = FolderFrame::AskHistory {
                folder,
                query,
                path: Text::first_of(path),
                cursor: cursor.clone(),
            };
            Effect::Send { peer, frame }
        }
        None => Effect::ReadHistory {
            folder,
            reader: Reader { peer, query },
            path: path.clone(),
            cursor: cursor.clone(),
        },
    });
    (
        query,
        Query {
            peer: peer.map(Holder::Member),
            cursor,
            deadline: peer.map(|_| turn.now + PATIENCE),
            begun: turn.now,
            is_dated: true,
        },
    )
}
