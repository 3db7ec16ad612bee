//! Runs [`kith_pieces::deliveries`] beside the exchange core: shows it what happens, and performs
//! its effects.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

use actix::{
    ActorFutureExt, AsyncContext, Context, Handler, ResponseActFuture, ResponseFuture, WrapFuture,
};
use kith_core::wiring;
use kith_mesh::{NodeId, Time};
use kith_pieces::FileId;
use kith_pieces::deliveries::{
    Deliveries, DeliveryDirection, DeliveryEffect, DeliveryKey, DeliveryObstacle, DeliveryRecord,
    DeliveryRow, DeliveryState, SentFile,
};
use kith_pieces::event::{DownloadError, Effect, Event};
use kith_pieces::frame::PieceFrame;
use kith_store::pieces::{FileInfo, PieceStore, Rehashed, Spool};
use kith_store::unix_ms;
use tokio::sync::oneshot;

use super::super::messages::{
    DeclineFiles, DeliveriesReport, DeliveriesWanted, DeliveryFilter, FilesSent, Refused, Transfer,
};
use super::Exchange;

/// How long a request for the deliveries waits for the checks of the sent files.
const CHECKED_WITHIN: Duration = Duration::from_secs(1);
/// After a round of checks, requests start no new round for this many times its duration.
const CHECK_PAUSE_FACTOR: u32 = 10;
/// How often finished transfers are released. It may wake their disks.
const RELEASE_EVERY: Duration = Duration::from_hours(1);

type Saved = oneshot::Sender<Result<(), Refused>>;

#[derive(Default)]
pub(super) struct DeliveryWork {
    /// Whether records are being saved. Writes run one at a time, so that none overtakes another.
    saving: bool,
    /// Changes whose write has failed. They are repeated with the next write.
    failed: BTreeMap<DeliveryKey, Option<DeliveryRecord>>,
    /// The callers that wait for the next write.
    savers: Vec<Saved>,
    /// The sent files to check. Checks run one at a time, because a file server that is down blocks their thread.
    unchecked: BTreeSet<FileId>,
    /// When the running round of checks began.
    checking_since: Option<Time>,
    /// When a request may start the next round.
    next_round: Option<Time>,
    /// The requests that wait for the end of the round.
    askers: Vec<oneshot::Sender<()>>,
}

/// Continues with the saved records. What a crash has left open is saved at once, because the hooks
/// that it has cut off may move the files that prove it.
pub(super) fn recall_deliveries(store: &PieceStore) -> (Deliveries, DeliveryWork) {
    let mut deliveries =
        Deliveries::new(store.deliveries(), |peer, file| is_downloaded(store, peer, file));
    let mut work = DeliveryWork::default();
    let changes = deliveries.take_unsaved();
    if !changes.is_empty()
        && let Err(error) = store.save_deliveries(&changes)
    {
        log::error!("cannot save the state of sent files: {error}");
        work.failed.extend(changes);
    }
    (deliveries, work)
}

/// Whether this node has a complete download of a file, and a peer may know that.
fn is_downloaded(store: &PieceStore, peer: &NodeId, file: &FileId) -> bool {
    let audience = store.audience_of(file);
    store.is_whole(file)
        && !store.is_held(file)
        && store.problem_of(file).is_empty()
        && audience.is_some_and(|audience| audience.is_public() || audience.sender() == Some(*peer))
}

impl Exchange {
    /// Calls the deliveries, performs their effects, and saves what has changed.
    pub(super) fn with_deliveries(
        &mut self,
        ctx: &mut Context<Self>,
        call: impl FnOnce(&mut Deliveries, &mut Vec<DeliveryEffect>),
    ) {
        let mut effects = Vec::new();
        call(&mut self.deliveries, &mut effects);
        for effect in effects {
            match effect {
                DeliveryEffect::Send { peer, frame } => self.send(peer, frame),
                DeliveryEffect::Check(file) => self.check_sent(file, ctx),
                DeliveryEffect::NeedLink(peer) => {
                    let need = Effect::NeedLink { peer, addrs: Vec::new() };
                    self.ports.cores.tell(wiring::exchange(need));
                }
                DeliveryEffect::GiveUp { transfer, file, why, discard } => {
                    log::warn!("cannot receive file {}: {why}", file.short());
                    let trouble =
                        DownloadError { why: why.into(), remedy: String::new(), full: false };
                    self.handle_event(Event::Refused { transfer, trouble }, ctx);
                    self.put_away(transfer, ctx);
                    match discard {
                        true => self.discard(file, ctx),
                        false => drop(self.set_aside(file, ctx)),
                    }
                }
            }
        }
        if self.deliveries.has_unsaved() {
            self.show(ctx);
            self.save_deliveries(ctx);
        }
    }

    /// Shows the deliveries an event from another actor.
    pub(super) fn observe_for_deliveries(&mut self, event: &Event, ctx: &mut Context<Self>) {
        match event {
            Event::LinkUp { peer, .. } => {
                self.with_deliveries(ctx, |all, out| all.link_up(*peer, out));
            }
            Event::LinkDown { peer } => self.deliveries.link_down(peer),
            Event::Graph(view) => {
                self.with_deliveries(ctx, |all, out| all.graph_changed(view.clone(), out));
            }
            Event::FromPeer { peer, frame } => self.observe_frame(*peer, frame, ctx),
            _ => {}
        }
    }

    fn observe_frame(&mut self, peer: NodeId, frame: &PieceFrame, ctx: &mut Context<Self>) {
        let now = self.now();
        match frame {
            PieceFrame::Have { file, wants: true, .. } => {
                self.with_deliveries(ctx, |all, out| all.peer_wants(now, peer, *file, out));
            }
            PieceFrame::Have { file, .. } => {
                self.with_deliveries(ctx, |all, out| all.peer_rests(now, peer, *file, out));
            }
            PieceFrame::Offers(offers) => {
                let store = self.place.store.clone();
                let held = |file: &FileId| is_downloaded(&store, &peer, file);
                let time = (now, unix_ms());
                self.with_deliveries(ctx, |all, out| all.offers(time, peer, offers, held, out));
                self.show(ctx);
            }
            PieceFrame::Holds(holds) => {
                self.with_deliveries(ctx, |all, _| all.holds(now, peer, holds))
            }
            PieceFrame::Receipts(receipts) => {
                self.with_deliveries(ctx, |all, _| all.receipts(now, peer, receipts));
            }
            _ => {}
        }
    }

    /// Shows the deliveries the progress of the downloads.
    pub(super) fn report_transfers(&mut self, transfers: &[Transfer], ctx: &mut Context<Self>) {
        let rows: Vec<_> = transfers.iter().map(|transfer| &transfer.row).collect();
        let now = self.now();
        self.with_deliveries(ctx, |all, out| all.transfers_changed(now, &rows, out));
    }

    /// Bytes of a file that were sent to a peer since the daemon started.
    fn bytes_given(&self, peer: &NodeId, file: &FileId) -> u64 {
        let receivers = self.core.receivers(self.now(), file);
        receivers.iter().find(|row| row.peer == *peer).map_or(0, |row| row.bytes)
    }

    /// Removes an unfinished download and its data.
    fn discard(&mut self, file: FileId, ctx: &mut Context<Self>) {
        let call = move |store: &PieceStore| match store.path_of(&file) {
            Some(_) if !store.is_whole(&file) => store.forget(&file),
            _ => Ok(()),
        };
        self.ports.files.sync.run(ctx, call, |exchange, answer, ctx| {
            if let Err(error) = answer {
                log::warn!("cannot remove a failed download: {error}");
            }
            exchange.show_files(ctx);
        });
    }

    /// Forgets the private files and the records that finished deliveries no longer need, now and
    /// regularly.
    pub(super) fn release_finished(&mut self, ctx: &mut Context<Self>) {
        let now_ms = unix_ms();
        let finished = self.deliveries.finished_files(now_ms);
        let open = self.deliveries.open_files();
        let call = move |store: &PieceStore| {
            let spooled = store
                .dir()
                .map(|dir| Spool::of(dir).tidy(store, &open, &finished, SystemTime::now()));
            let spooled = spooled.transpose().unwrap_or_else(|error| {
                log::warn!("cannot remove the copy of a sent pipe: {error}");
                None
            });
            store.release(finished).map(|files| [files, spooled.unwrap_or_default()].concat())
        };
        self.ports.files.long.run(ctx, call, move |exchange, released, ctx| {
            ctx.run_later(RELEASE_EVERY, Exchange::release_finished);
            let released = match released {
                Ok(released) => released,
                Err(error) => return log::warn!("cannot release finished transfers: {error}"),
            };
            exchange.unlisted(released, ctx);
            exchange.with_deliveries(ctx, |all, _| all.expire(now_ms));
        });
    }

    /// Stops serving files that have left the list, unless they are wanted again.
    pub(super) fn unlisted(&mut self, files: Vec<FileId>, ctx: &mut Context<Self>) {
        for file in files {
            let is_wanted = self.core.download_of(&file).is_some()
                || self
                    .gets
                    .iter()
                    .any(|(transfer, get)| get.file == file && self.core.is_copying(*transfer));
            if !is_wanted && self.place.store.info(&file).is_none() {
                self.handle_event(Event::Forget { file }, ctx);
            }
            self.show_files(ctx);
        }
    }

    /// Checks a sent file on the disk soon.
    pub(super) fn check_sent(&mut self, file: FileId, ctx: &mut Context<Self>) {
        self.delivery_work.unchecked.insert(file);
        if self.delivery_work.checking_since.is_none() {
            self.delivery_work.checking_since = Some(self.now());
            self.check_next(ctx);
        }
    }

    fn check_next(&mut self, ctx: &mut Context<Self>) {
        let now = self.now();
        let work = &mut self.delivery_work;
        let Some(file) = work.unchecked.pop_first() else {
            let took = work.checking_since.take().map(|since| now.since(since));
            work.next_round = took.map(|took| now + took * CHECK_PAUSE_FACTOR);
            // Dropping a sender wakes its request.
            return work.askers.clear();
        };
        let call = move |store: &PieceStore| {
            let served = store.problem_of(&file).is_empty();
            // If the list cannot be read, the full check reports that.
            let unchanged = served && matches!(store.intact(&file), Ok(Some(_)));
            (!unchanged).then(|| store.rehash(&file, &|_, _| true))
        };
        self.ports.files.long.run(ctx, call, move |exchange, answer, ctx| {
            match answer {
                None | Some(Rehashed::Forgotten) => exchange.report_listed(file, ctx),
                Some(answer) => exchange.rehashed(file, answer, ctx),
            }
            exchange.check_next(ctx);
        });
    }

    /// Tells the deliveries to whom a file is served, if it is in the list of files at all.
    pub(super) fn report_listed(&mut self, file: FileId, ctx: &mut Context<Self>) {
        let store = &self.place.store;
        let audience = store.audience_of(&file).filter(|_| store.is_whole(&file));
        let result = audience.as_ref().ok_or(DeliveryObstacle::Withdrawn);
        self.with_deliveries(ctx, |all, out| all.checked(file, result, out));
    }

    /// Tells the deliveries that a file cannot be served.
    pub(super) fn report_obstacle(
        &mut self,
        file: FileId,
        why: DeliveryObstacle,
        ctx: &mut Context<Self>,
    ) {
        self.with_deliveries(ctx, |all, out| all.checked(file, Err(why), out));
    }

    /// The receiver wakes once the changes so far are on the disk, or their write has failed.
    pub(super) fn deliveries_saved(&mut self) -> oneshot::Receiver<Result<(), Refused>> {
        let (tell, told) = oneshot::channel();
        if self.delivery_work.saving {
            self.delivery_work.savers.push(tell);
        }
        told
    }

    fn save_deliveries(&mut self, ctx: &mut Context<Self>) {
        if std::mem::replace(&mut self.delivery_work.saving, true) {
            return;
        }
        let mut changes = std::mem::take(&mut self.delivery_work.failed);
        changes.extend(self.deliveries.take_unsaved());
        let changes: Vec<_> = changes.into_iter().collect();
        let savers = std::mem::take(&mut self.delivery_work.savers);
        let call = move |store: &PieceStore| (store.save_deliveries(&changes), changes);
        self.ports.files.deliveries.run(ctx, call, move |exchange, (result, changes), ctx| {
            exchange.delivery_work.saving = false;
            let result = result.map_err(|error| Refused { why: error.to_string() });
            if let Err(Refused { why }) = &result {
                log::error!("cannot save the state of sent files: {why}");
                exchange.delivery_work.failed.extend(changes);
            }
            for saver in savers {
                // The caller may have stopped waiting.
                let _ = saver.send(result.clone());
            }
            if exchange.deliveries.has_unsaved() || !exchange.delivery_work.savers.is_empty() {
                exchange.save_deliveries(ctx);
            }
        });
    }

    fn deliveries_report(
        &self,
        DeliveryFilter { with, message }: DeliveryFilter,
    ) -> DeliveriesReport {
        let with_progress = |row: DeliveryRow| {
            let DeliveryKey { direction, peer, file, .. } = row.key;
            let sending = direction == DeliveryDirection::Outgoing
                && row.state == DeliveryState::Transferring;
            (row, if sending { self.bytes_given(&peer, &file) } else { 0 })
        };
        let rows = self.deliveries.rows(with).into_iter();
        let rows = rows.filter(|row| message.is_none_or(|id| id.0 == row.key.message));
        let download_dir = self.place.downloads.path();
        DeliveriesReport { rows: rows.map(with_progress).collect(), download_dir }
    }
}

impl Handler<FilesSent> for Exchange {
    type Result = ResponseFuture<Result<(), Refused>>;

    fn handle(&mut self, sent: FilesSent, ctx: &mut Context<Self>) -> Self::Result {
        let FilesSent { to, message, files } = sent;
        let store = &self.place.store;
        // A message may also pass on the ticket of a file that other nodes serve.
        let served = |info: &FileInfo| store.is_whole(&info.file) && info.audience.admits(&to);
        let files = files.iter().filter_map(|file| store.info(file)).filter(served);
        let files = files
            .map(|FileInfo { file, name, bytes, .. }| SentFile { file, name, bytes })
            .collect();
        let (tell, told) = oneshot::channel();
        self.delivery_work.savers.push(tell);
        self.with_deliveries(ctx, |all, out| all.sent(unix_ms(), to, message.0, files, out));
        self.save_deliveries(ctx);
        Box::pin(async {
            let restarting = || Refused { why: "the daemon is restarting its services".into() };
            told.await.unwrap_or_else(|_| Err(restarting()))
        })
    }
}

impl Handler<DeclineFiles> for Exchange {
    type Result = ();

    fn handle(&mut self, DeclineFiles { from, message }: DeclineFiles, ctx: &mut Context<Self>) {
        self.with_deliveries(ctx, |all, out| all.decline(from, message.map(|id| id.0), out));
    }
}

impl Handler<DeliveriesWanted> for Exchange {
    type Result = ResponseActFuture<Self, DeliveriesReport>;

    fn handle(&mut self, wanted: DeliveriesWanted, ctx: &mut Context<Self>) -> Self::Result {
        let report = self.deliveries_report(wanted.0);
        let mut rows = report.rows.iter().map(|(row, _)| row);
        if !rows.any(|row| row.key.direction == DeliveryDirection::Outgoing && row.record.is_open())
        {
            return Box::pin(actix::fut::ready(report));
        }
        let now = self.now();
        let work = &self.delivery_work;
        if work.checking_since.is_none() && work.next_round.is_none_or(|at| at <= now) {
            for file in self.deliveries.open_files() {
                self.check_sent(file, ctx);
            }
        }
        let (done, checked) = oneshot::channel();
        let work = &mut self.delivery_work;
        if work.checking_since.is_some() {
            work.askers.retain(|asker| !asker.is_closed());
            work.askers.push(done);
        } else {
            drop(done);
        }
        // A check that takes longer is shown by a later request.
        let checked = tokio::time::timeout(CHECKED_WITHIN, checked).into_actor(self);
        Box::pin(checked.map(move |_, exchange, _| exchange.deliveries_report(wanted.0)))
    }
}
