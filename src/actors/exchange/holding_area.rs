//! Makes the transfers and the disk match the plan of the [`HoldingArea`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actix::{AsyncContext, Context, Handler};
use kith_mesh::Time;
use kith_pieces::FileId;
use kith_pieces::deliveries::{DeliveryKey, DownloadOrigin, HoldingArea, SentBy};
use kith_pieces::event::{Event, TransferId};
use kith_pieces::rows::{TransferPhase, TransferRow};
use kith_pieces::ticket::{Hints, Ticket};
use kith_settings::Settings;
use kith_store::pieces::{DownloadTarget, PieceStore};
use kith_store::unix_ms;

use super::super::messages::{InboxRead, Refused};
use super::Exchange;

/// How often the holding area is tidied without a cause, milliseconds.
const TIDY_EVERY_MS: u64 = 3_600_000;
/// A plan looks at every delivery. After one, the next waits this many times as long as it took.
const PLAN_PAUSE_FACTOR: u32 = 10;
/// No timer is worth setting for a shorter wait.
const PLAN_PAUSE_MIN: Duration = Duration::from_millis(5);
/// A plan may also have taken long because the process was stopped.
const PLAN_PAUSE_MAX: Duration = Duration::from_millis(250);

#[derive(Default)]
pub(super) struct Holder {
    area: HoldingArea,
    fetches: BTreeMap<FileId, TransferId>,
    /// Whether the user's downloads of the last run have begun again.
    pub is_recalled: bool,
    /// The files that may be on the disk.
    kept: BTreeSet<FileId>,
    /// No fetch begins meanwhile, because its directory would be removed.
    is_tidying: bool,
    tidied_ms: u64,
    next_plan: Time,
    /// Whether a timer waits for that time.
    is_plan_due: bool,
}

impl Holder {
    pub fn configure(&mut self, settings: &Settings, store: &PieceStore) {
        self.area.bytes_max = store.dir().map_or(0, |_| settings.pieces.holding_bytes_max);
    }
}

impl Handler<InboxRead> for Exchange {
    type Result = ();

    fn handle(&mut self, InboxRead(tickets): InboxRead, ctx: &mut Context<Self>) {
        self.holder.area.inbox_read(tickets);
        self.follow_hold_plan(ctx);
    }
}

impl Exchange {
    /// Notes which fetches have ended.
    pub(super) fn report_holds(&mut self, rows: &[TransferRow], ctx: &mut Context<Self>) {
        for (file, transfer) in self.holder.fetches.clone() {
            match rows.iter().find(|row| row.transfer == transfer) {
                Some(row) if matches!(row.phase, TransferPhase::Failed | TransferPhase::Full) => {
                    log::warn!(
                        "cannot hold file {}: {}",
                        file.short(),
                        kith_text::escape(&row.problem)
                    );
                    self.holder.area.fetch_failed(
                        file,
                        row.phase == TransferPhase::Full,
                        unix_ms(),
                    );
                    self.stop_hold(&file, ctx);
                }
                Some(row) if !row.phase.is_over() => continue,
                _ => {}
            }
            self.holder.fetches.remove(&file);
        }
        // A command may still ask how its own download has ended.
        for row in rows.iter().filter(|row| row.phase.is_over()) {
            self.handle_event(Event::Dismiss { transfer: row.transfer }, ctx);
        }
        self.follow_hold_plan(ctx);
    }

    pub(super) fn follow_hold_plan(&mut self, ctx: &mut Context<Self>) {
        if !self.holder.is_recalled || self.holder.is_plan_due {
            return;
        }
        let begun = self.now();
        let wait = self.holder.next_plan.since(begun);
        if wait >= PLAN_PAUSE_MIN {
            self.holder.is_plan_due = true;
            ctx.run_later(wait, |exchange, ctx| {
                exchange.holder.is_plan_due = false;
                exchange.follow_hold_plan(ctx);
            });
            return;
        }
        let store = self.place.store.clone();
        let mut area = std::mem::take(&mut self.holder.area);
        let mut plan = None;
        self.with_deliveries(ctx, |all, out| {
            plan = area.plan(all, unix_ms(), |key| store.local_copy(&key.file, &key.peer), out);
        });
        self.holder.area = area;
        self.pause_plans(begun);
        let Some(mut plan) = plan else { return };
        for file in Vec::from_iter(self.holder.fetches.keys().copied()) {
            if !plan.fetch.contains_key(&file) {
                self.stop_hold(&file, ctx);
            }
        }
        for key in plan.expired {
            if let Err(Refused { why }) = self.save_expired(key, ctx) {
                log::warn!("cannot save the held file {}: {why}", key.file.short());
            }
        }
        plan.keep.extend(self.holder.fetches.keys());
        self.tidy_holding_area(plan.keep, plan.unwanted, ctx);
        for (file, ticket) in plan.fetch {
            let is_due = !self.holder.is_tidying && !self.holder.fetches.contains_key(&file);
            if let Some(target) = store.holding_target(&file).filter(|_| is_due) {
                self.hold(ticket, target, ctx);
            }
        }
    }

    /// Delays the next plan in proportion to the time since `begun`.
    fn pause_plans(&mut self, begun: Time) {
        let now = self.now();
        self.holder.next_plan = now + PLAN_PAUSE_MAX.min(now.since(begun) * PLAN_PAUSE_FACTOR);
    }

    fn hold(&mut self, ticket: Ticket, target: DownloadTarget, ctx: &mut Context<Self>) {
        let file = ticket.file;
        match self.get(ticket, target, ctx) {
            Ok(transfer) => {
                self.gets.entry(transfer).and_modify(|get| get.is_hold = true);
                self.holder.fetches.insert(file, transfer);
            }
            // The next plan tries again.
            Err(Refused { why }) => log::debug!("cannot hold file {} now: {why}", file.short()),
        }
    }

    /// Stops the fetch of a file, unless it is about to end. Its pieces stay.
    pub(super) fn stop_hold(&mut self, file: &FileId, ctx: &mut Context<Self>) {
        if let Some(&transfer) = self.holder.fetches.get(file)
            && self.core.download_of(file) == Some(transfer)
            && self.core.refuses_stop(transfer).is_none()
        {
            self.holder.fetches.remove(file);
            self.handle_event(Event::Stop { transfer }, ctx);
            self.put_away(transfer, ctx);
        }
    }

    fn save_expired(
        &mut self,
        key: DeliveryKey,
        ctx: &mut Context<Self>,
    ) -> Result<TransferId, Refused> {
        let DeliveryKey { peer, file, message, .. } = key;
        let downloads = self
            .place
            .downloads
            .path()
            .ok_or_else(|| Refused { why: "there is no download directory".into() })?;
        // The sender has chosen the name, and the download directory may be a home directory.
        let path = downloads.join("kith-unreceived");
        log::info!(
            "file {} was not received in time, and goes to {}",
            file.short(),
            path.display()
        );
        let target = DownloadTarget { path, directory: true, force: false, rename: true };
        let ticket = Ticket { file, bytes: 0, hints: Hints::default() };
        self.begin(ticket, target, DownloadOrigin::Message(SentBy { peer, message }), false, ctx)
    }

    fn tidy_holding_area(
        &mut self,
        keep: BTreeSet<FileId>,
        unwanted: BTreeSet<FileId>,
        ctx: &mut Context<Self>,
    ) {
        let holder = &mut self.holder;
        if holder.is_tidying {
            return;
        }
        let some_leave = !holder.kept.is_subset(&keep);
        holder.is_tidying = some_leave
            || holder.kept.is_empty() != keep.is_empty()
            || unix_ms().abs_diff(holder.tidied_ms) >= TIDY_EVERY_MS;
        holder.kept.clone_from(&keep);
        if !holder.is_tidying {
            return;
        }
        holder.tidied_ms = unix_ms();
        let call = move |store: &PieceStore| store.tidy_holding_area(&keep, &unwanted);
        let begun = self.now();
        self.ports.files.sync.run(ctx, call, move |exchange, answer, ctx| {
            exchange.holder.is_tidying = false;
            if some_leave {
                // More will follow, and each tidying lists the whole area while their copies wait.
                exchange.pause_plans(begun);
            }
            match answer {
                Ok(files) => exchange.unlisted(files, ctx),
                Err(error) => log::warn!("cannot tidy the holding area: {error}"),
            }
            exchange.follow_hold_plan(ctx);
        });
    }
}
