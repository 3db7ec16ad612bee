//! Lists the synced folders: converts the actor's rows to JSON shapes.

use actix_web::web;
use kith_actors::messages::{FoldersWanted, ShownFolder};
use kith_folders::FolderRow;
use kith_folders::problem::with_reason;
use kith_folders::safety::Safety;
use kith_folders::status::{Action, AfterRemoval, MassChange, MemberStatus, Presence, StopReason};
use kith_health::discount_copies;
use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;
use kith_mesh::view::View;

use super::copies::FolderCopy;
use super::git::{diverged, stranded};
use super::hosting::{self, hosted};
use super::lookup::find;
use super::notices::{doubts, notices, silences, unanswered};
use super::offers::offers;
use super::replicas::ReplicaDetails;
use super::roster::OfferState;
use super::shapes::{
    ChangesAfterRemoval, Folder, FolderAccess, FolderMember, FolderSafety, FolderStop, Folders,
    LocalChange, MassChangeAlert, MemberProgress,
};
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::expand_home;
use crate::base::operation::operations;
use crate::base::shapes::HexId;

operations! {
    /// Lists the synced folders, and those that are offered to this node
    folders: get "/api/v1/folders" -> Folders;
        [tag = "files"] 200 "the folders";
}

async fn folders(context: web::Data<ApiContext>) -> Answer<Folders> {
    answer(Folders {
        folders: current(&context).await?,
        offers: offers(&context).await?,
        replicas: hosted(&context).await?,
        inherited: hosting::inherited(&context).await?,
    })
}

/// The current status of all folders.
pub(crate) async fn current(context: &ApiContext) -> Result<Vec<Folder>, Failure> {
    let view = context.view();
    Ok(shown(context).await?.into_iter().map(|shown| described(shown, &view)).collect())
}

/// The current status of the folder that a text names. `verb` names the action in errors.
pub(super) async fn named(context: &ApiContext, verb: &str, text: &str) -> Result<Folder, Failure> {
    let found = find(&current(context).await?, &expand_home(text)?).cloned();
    found.map_err(|error| error.failure(format!("cannot {verb} {text}")))
}

/// The status of all folders, before it is put into words.
pub(super) async fn shown(context: &ApiContext) -> Result<Vec<ShownFolder>, Failure> {
    let mut rows = context.ask(FoldersWanted).await?;
    for shown in &mut rows {
        discount_copies(&mut shown.row, &context.facts.health.ledger());
    }
    Ok(rows)
}

/// A node with its label; the label is its short id if no other is known.
pub(super) fn labelled(id: NodeId, view: &View) -> FolderMember {
    FolderMember { id: HexId(id), label: view.name(&id) }
}

pub(crate) fn described(shown: ShownFolder, view: &View) -> Folder {
    let problems = shown.problems();
    let open_offers = open_offers(&shown, view);
    let row = shown.row;
    let activity = row.activity();
    let received = FolderCopy::of(row.received(), &row, view);
    let members = row.members.iter().map(|member| progress(member, &row, view)).collect();
    let safety = FolderSafety::of(&row);
    let doubts = [doubts(&row, view), silences(&row, shown.is_on_replica, view)].concat();
    let with =
        row.with.iter().map(|id| FolderMember { id: HexId(*id), label: row.name_of(id, view) });
    let with = with.collect();
    let waiting: Vec<String> = row.troubles.iter().map(with_reason).collect();
    let mut folder = Folder {
        name: shown.name,
        path: shown.path.display().to_string(),
        state: activity,
        receive_only: row.receive_only,
        files: row.totals.files,
        bytes: row.totals.bytes,
        wanted: row.wanted as u64,
        conflicts: row.totals.conflicts,
        with,
        changed_ms: shown.changed_ms,
        problem: row
            .stopped
            .as_ref()
            .map(StopReason::to_string)
            .or_else(|| waiting.first().cloned()),
        failing: row.failing as u64,
        waiting,
        left_out: shown.skipped.iter().map(with_reason).collect(),
        paused: row.paused,
        scanning: row.scanning || !row.scanned,
        stopped: row.stopped.as_ref().map(FolderStop::from),
        members,
        local_changes: row.local.count as u64,
        local_paths: changes(row.local.paths),
        holds: row.holds,
        alerts: row.alerts.into_iter().filter(|alert| !alert.dismissed).map(Into::into).collect(),
        after_removal: row.after_removal.into_iter().map(Into::into).collect(),
        repaired: row.repaired,
        busy: row.busy,
        polling: row.polling,
        limit_reached: row.limit_reached,
        history: row.history,
        switches: shown.switches,
        read_only_directory: shown.backup.is_detached,
        excluded: shown.selection.excluded.into_iter().collect(),
        included: shown.selection.included.into_iter().collect(),
        freed: shown.selection.freed.into_iter().collect(),
        on_demand: shown.selection.on_demand,
        unselected: shown.unselected,
        withheld: shown.withheld,
        unsaved: shown.unsaved,
        restriction: match row.role {
            FolderRole::Write => None,
            FolderRole::Read => Some(FolderAccess::ReadOnly),
            FolderRole::Excluded => Some(FolderAccess::Excluded),
        },
        notices: Vec::new(),
        safety,
        received,
        open_offers,
    };
    folder.notices = notices(&folder, &problems, shown.ticket.key.writes());
    folder.notices.extend(doubts);
    folder.notices.extend(row.diverged.iter().filter_map(|copy| diverged(copy)));
    folder.notices.extend(row.stranded.iter().filter_map(|path| stranded(path)));
    if folder.members.is_empty() {
        folder.notices.extend(unanswered(&folder));
    }
    folder
}

/// The names of the devices that are offered a folder, and have neither answered nor joined.
fn open_offers(shown: &ShownFolder, view: &View) -> Vec<String> {
    let offers = shown.shares.iter().filter(|row| {
        let state = row.share.and_then(|share| OfferState::of(share.state));
        matches!(state, Some(OfferState::Queued | OfferState::Offered | OfferState::Full))
            && shown.row.members.iter().all(|member| member.id != row.node)
    });
    offers.map(|row| view.name(&row.node)).collect()
}

fn changes(paths: Vec<(String, Action)>) -> Vec<LocalChange> {
    paths.into_iter().map(|(path, action)| LocalChange { path, action }).collect()
}

fn progress(member: &MemberStatus, row: &FolderRow, view: &View) -> MemberProgress {
    let is_halted = row.paused || row.stopped.is_some();
    let copies = row.copies_of(member).into_iter();
    let is_online = view.node(&member.id).is_some_and(|node| node.state.is_online());
    let presence = match member.presence {
        // A paused or stopped folder hears from nobody, so only the graph knows who is reachable.
        Presence::Offline if is_halted && is_online => Presence::Connecting,
        presence => presence,
    };
    MemberProgress {
        id: HexId(member.id),
        label: row.name_of(&member.id, view),
        presence,
        writer: member.writer,
        last_contact_ms: member.last_contact_ms,
        backlog: member.backlog,
        failing: member.failing,
        differing: member.differing,
        partial: member.partial,
        legacy: false,
        replica: ReplicaDetails::of(member, row),
        copy: FolderCopy::of(row.copy_on(member), row, view),
        has_local_files: row.is_confirmed_by(member),
        copied_to: copies.map(|id| HexId(id.unwrap_or(view.me))).collect(),
    }
}

impl From<&StopReason> for FolderStop {
    fn from(stop: &StopReason) -> FolderStop {
        match stop {
            StopReason::RootMissing => FolderStop::RootMissing,
            StopReason::Rules(_) => FolderStop::Rules,
            StopReason::Disk(_) => FolderStop::Disk,
        }
    }
}

impl FolderSafety {
    fn of(row: &FolderRow) -> FolderSafety {
        let Safety { only_here, only_here_since_ms, only_here_paths, mut backups, .. } =
            row.safety.clone();
        for undo in row.members.iter().filter(|member| !member.is_second_copy()) {
            backups.retain(|backup| backup.replica != undo.id);
        }
        FolderSafety {
            copies: row.copies(),
            only_here,
            only_here_since_ms,
            only_here_paths,
            has_backup: !backups.is_empty(),
            backup_ms: backups.iter().filter_map(|backup| backup.confirmed_ms).max(),
        }
    }
}

impl From<MassChange> for MassChangeAlert {
    fn from(change: MassChange) -> MassChangeAlert {
        let MassChange { before_ms, until_ms, deleted, rewritten, by, .. } = change;
        MassChangeAlert { before_ms, until_ms, deleted, rewritten, by }
    }
}

impl From<AfterRemoval> for ChangesAfterRemoval {
    fn from(report: AfterRemoval) -> ChangesAfterRemoval {
        let AfterRemoval { node, name, removed_ms, deleted, written, paths } = report;
        let id = HexId(node);
        ChangesAfterRemoval { id, name, removed_ms, deleted, written, paths: changes(paths) }
    }
}
