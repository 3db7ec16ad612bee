//! The view of files and transfers that people see.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use actix::{AsyncContext, Context};
use kith_mesh::{NodeId, Time};
use kith_pieces::attributes::AttributesId;
use kith_pieces::event::TransferId;
use kith_pieces::rows::{Bottleneck, FileRow, ReceiverRow, TransferPhase, TransferRow};
use kith_pieces::ticket::{Hints, Ticket};
use kith_pieces::{Audience, FileId};
use kith_store::pieces::{FileInfo, FileOrigin};

use super::super::messages::{AudienceMember, File, PiecesView, Receiver, Transfer};
use super::{Exchange, SHOW_EVERY};

/// Minimum interval between two updates of the known files, of which there may be thousands.
const FILES_EVERY: Duration = Duration::from_secs(1);
/// If the list of known files is older than this, the next update renews it, because some changes cause no event, for
/// example a problem found on the disk.
const FILES_OLD: Duration = Duration::from_secs(30);
/// Interval of updates while transfers run, because the waiting time of transfers and the speed of their receivers
/// change without an event.
const REFRESH_EVERY: Duration = Duration::from_secs(1);
/// Up to this many known files, the next update shows a new file. With more files, a new file may be shown only after
/// [`FILES_EVERY`].
const FEW: usize = 256;

/// Keeps track of when to publish the view.
#[derive(Default)]
pub(super) struct Showing {
    /// When the view was published last; none if never.
    at: Option<Time>,
    /// Whether an update is planned because something has changed.
    planned: bool,
    /// Whether an update is planned because transfers run.
    refreshing: bool,
}

/// The known files as they were shown last.
#[derive(Default)]
pub(super) struct Files {
    /// When the list was made last; none if never.
    at: Option<Time>,
    /// Whether files were added or removed after the list was made.
    stale: bool,
    /// Whether other details changed after the list was made: the holders, the bytes uploaded, or the speed.
    moved: bool,
    /// Whether an update is planned.
    planned: bool,
    shown: Arc<Vec<File>>,
}

/// Whether a peer gets pieces now. If so, the view is updated regularly, because the rate of an upload changes without
/// an event.
fn is_uploading(receivers: &[Receiver]) -> bool {
    receivers.iter().any(|receiver| receiver.row.bytes_per_second > 0)
}

/// Uploads belong to a file, which may have been shared several times. Only its last transfer keeps them.
fn list_uploads_once(transfers: &mut [Transfer]) {
    let mut seen = BTreeSet::new();
    for transfer in transfers.iter_mut().rev() {
        if !seen.insert(transfer.row.file) {
            transfer.receivers.clear();
        }
    }
}

impl Exchange {
    /// Publishes the view soon.
    pub(super) fn show(&mut self, ctx: &mut Context<Self>) {
        if !std::mem::replace(&mut self.showing.planned, true) {
            let since = self.showing.at.map_or(SHOW_EVERY, |at| self.now().since(at));
            ctx.run_later(SHOW_EVERY.saturating_sub(since), |exchange, ctx| {
                exchange.showing.planned = false;
                exchange.publish(ctx);
            });
        }
    }

    /// Publishes the view at once, because a transfer has ended and people wait for its end.
    pub(super) fn show_end(&mut self, ctx: &mut Context<Self>) {
        self.files.stale = true;
        self.publish(ctx);
    }

    /// Publishes the view soon, because files were added or removed.
    pub(super) fn show_files(&mut self, ctx: &mut Context<Self>) {
        self.files.stale = true;
        self.show(ctx);
    }

    fn publish(&mut self, ctx: &mut Context<Self>) {
        let gets = self.core.rows();
        for row in gets
            .iter()
            .filter(|row| matches!(row.phase, TransferPhase::Stopped | TransferPhase::Failed))
        {
            self.put_away(row.transfer, ctx);
        }
        self.save_queue(ctx);
        let now = self.now();
        let local = self.core.local_rows(now);
        let shown: BTreeSet<TransferId> =
            gets.iter().chain(&local).map(|row| row.transfer).collect();
        self.gets.retain(|transfer, _| shown.contains(transfer));
        self.shares.retain(|transfer, _| shown.contains(transfer));
        let mut transfers: Vec<Transfer> =
            gets.into_iter().map(|row| self.shown_get(row)).collect();
        transfers.extend(local.into_iter().map(|row| self.shown_local(row)));
        transfers.sort_by_key(|transfer| transfer.row.transfer);
        let is_hold =
            |one: &mut Transfer| self.gets.get(&one.row.transfer).is_some_and(|get| get.is_hold);
        let holds = Vec::from_iter(transfers.extract_if(.., is_hold).map(|one| one.row));
        list_uploads_once(&mut transfers);
        self.report_transfers(&transfers, ctx);
        self.report_holds(&holds, ctx);
        let few = self.place.store.count() <= FEW;
        let since = self.files.at.map_or(FILES_OLD, |at| now.since(at));
        self.files.moved |= self.core.file_rows_changed();
        let changed = self.files.stale || self.files.moved;
        if since >= FILES_OLD || changed && since >= FILES_EVERY || self.files.stale && few {
            let (shown, planned) = (Arc::new(self.shown_files()), self.files.planned);
            let moved = shown.iter().any(|file| is_uploading(&file.receivers));
            self.files = Files { at: Some(now), stale: false, moved, planned, shown };
        }
        if (self.files.stale || self.files.moved)
            && !std::mem::replace(&mut self.files.planned, true)
        {
            ctx.run_later(FILES_EVERY, |exchange, ctx| {
                exchange.files.planned = false;
                exchange.show(ctx);
            });
        }
        self.showing.at = Some(now);
        let runs = |shown: &Transfer| !shown.row.phase.is_over() || is_uploading(&shown.receivers);
        let runs = transfers.iter().any(runs);
        if runs && !std::mem::replace(&mut self.showing.refreshing, true) {
            ctx.run_later(REFRESH_EVERY, |exchange, ctx| {
                exchange.showing.refreshing = false;
                exchange.show(ctx);
            });
        }
        let files = Arc::clone(&self.files.shown);
        let counters = self.core.counters();
        self.ports.view.send_replace(Arc::new(PiecesView { transfers, files, counters }));
    }

    /// The files of the store, sorted by name. Each comes with the core's data about it.
    fn shown_files(&self) -> Vec<File> {
        let rows = self.core.file_rows().into_iter().map(|row| (row.file, row));
        let mut served: BTreeMap<FileId, FileRow> = rows.collect();
        let shown = |info: FileInfo| {
            let unfinished = info.kind == FileOrigin::Unfinished;
            let FileInfo { file, name, bytes, pieces, path, problem, attributes, audience, .. } =
                info;
            let idle = FileRow {
                file,
                name,
                bytes,
                pieces,
                pieces_held: 0,
                served: false,
                bytes_given: 0,
                holders: Vec::new(),
            };
            let row = served.remove(&file).unwrap_or(idle);
            let receivers = self.receivers(&file);
            let ticket = self.ticket(file, bytes, attributes, &audience);
            File {
                row,
                path,
                ticket,
                audience: self.members_of(&audience),
                unfinished,
                problem,
                receivers,
            }
        };
        let mut files: Vec<File> = self.place.store.rows().into_iter().map(shown).collect();
        files.sort_by(|a, b| (&a.row.name, a.row.file).cmp(&(&b.row.name, b.row.file)));
        files
    }

    fn shown_get(&self, mut row: TransferRow) -> Transfer {
        let get = self.gets.get(&row.transfer);
        let ticket = row.file.map(|file| self.ticket_of(file, row.bytes));
        if let Some(get) = get.filter(|get| get.is_checked()) {
            // The core does not know the progress of this verification.
            row.phase = TransferPhase::Hashing;
            row.bytes_done = get.progress.done.load(Ordering::Relaxed);
            row.bytes = get.progress.total.load(Ordering::Relaxed);
            row.bytes_per_second = row.bytes_done.saturating_mul(1000) / row.elapsed_ms.max(1);
            row.bottleneck = Bottleneck::Disk;
            if row.name.is_empty() {
                let name = get.path.file_name();
                row.name = name.map(|n| n.to_string_lossy().into_owned()).unwrap_or_default();
            }
        }
        Transfer {
            path: get.map(|get| get.path.clone()).unwrap_or_default(),
            since_ms: get.map(|get| get.since_ms).unwrap_or_default(),
            ticket,
            left_out: get.map(|get| get.left_out.clone()).unwrap_or_default(),
            missed: 0,
            replaced: Vec::new(),
            receivers: self.receivers_of(&row),
            row,
        }
    }

    fn shown_local(&self, row: TransferRow) -> Transfer {
        let done = row.phase == TransferPhase::Done;
        let ticket = row.file.filter(|_| done).map(|file| self.ticket_of(file, row.bytes));
        match self.shares.get(&row.transfer) {
            Some(share) => Transfer {
                path: share.path.clone(),
                since_ms: share.since_ms,
                ticket,
                left_out: share.left_out.clone(),
                missed: share.missed,
                replaced: share.replaced.clone(),
                receivers: self.receivers_of(&row),
                row,
            },
            None => Transfer { ticket, ..self.shown_get(row) },
        }
    }

    fn receivers_of(&self, row: &TransferRow) -> Vec<Receiver> {
        row.file.map(|file| self.receivers(&file)).unwrap_or_default()
    }

    /// The peers that got pieces of a file from here.
    fn receivers(&self, file: &FileId) -> Vec<Receiver> {
        let rows = self.core.receivers(self.now(), file).into_iter();
        let receiver = |row: ReceiverRow| Receiver { label: self.label(&row.peer), row };
        rows.map(receiver).collect()
    }

    fn members_of(&self, audience: &Audience) -> Option<Vec<AudienceMember>> {
        let member = |id: &NodeId| AudienceMember { id: *id, label: self.label(id) };
        Some(audience.recipients()?.iter().map(member).collect())
    }

    fn label(&self, id: &NodeId) -> String {
        self.graph.as_ref().map(|graph| graph.label(id).to_owned()).unwrap_or_default()
    }

    fn ticket_of(&self, file: FileId, bytes: u64) -> Ticket {
        let audience = self.place.store.audience_of(&file).unwrap_or_default();
        self.ticket(file, bytes, self.place.store.attributes_of(&file), &audience)
    }

    /// Makes a ticket that names this node as a holder, at the addresses on its card.
    fn ticket(
        &self,
        file: FileId,
        bytes: u64,
        attributes: Option<AttributesId>,
        audience: &Audience,
    ) -> Ticket {
        let me = self.place.me;
        let own = self.graph.as_ref().and_then(|graph| graph.node(&me));
        let addrs = own.map(|node| node.card.addrs.to_vec()).unwrap_or_default();
        // Two addresses are enough, and keep the ticket short. A node that has moved is found by its id.
        let holders = addrs.into_iter().take(2).map(|addr| (me, addr)).collect();
        // A received file that is not sent on can be had only from its sender.
        let sender = audience
            .recipients()
            .map(|recipients| audience.sender().filter(|_| recipients.is_empty()).unwrap_or(me));
        Ticket { file, bytes, hints: Hints { holders, attributes, sender } }
    }
}
