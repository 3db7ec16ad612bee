//! Keeps downloads across restarts, from their request until they are in the list of files.
//!
//! A restart repeats each request in the saved queue, so a download leaves the queue before its
//! end is reported.

use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, ResponseFuture, SpawnHandle, WrapFuture};
use futures_util::FutureExt;
use kith_pieces::deliveries::DownloadOrigin;
use kith_pieces::event::TransferId;
use kith_pieces::ticket::Ticket;
use kith_store::pieces::{DownloadTarget, PieceStore};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::Exchange;

/// Pause after a failed write.
const RETRY: Duration = Duration::from_secs(30);
/// How long an answer waits for the queue to be saved. A busy or full disk must not fail the request.
pub(super) const SAVED_WITHIN: Duration = Duration::from_secs(3);
/// How long the end of a download waits for the same.
pub(super) const LEFT_WITHIN: Duration = Duration::from_secs(30);

/// What is known of the queue on disk.
#[derive(PartialEq)]
pub(super) enum SavedQueue {
    /// It has not been read yet.
    Unread,
    /// It is being written.
    Busy,
    /// The last write has failed. This timer repeats it, unless something waits for it first.
    Failed(SpawnHandle),
    /// It must be written.
    Outdated,
    /// It holds these transfers.
    Holds(Vec<TransferId>),
}

impl Exchange {
    /// Requests the queued downloads of an earlier run again.
    pub(super) fn requeue(
        &mut self,
        queue: Vec<(Ticket, DownloadTarget)>,
        ctx: &mut Context<Self>,
    ) {
        let saved =
            if queue.is_empty() { SavedQueue::Holds(Vec::new()) } else { SavedQueue::Outdated };
        for (ticket, mut target) in queue {
            let file = ticket.file;
            // The download may have ended just before a crash, and its file may have been edited since.
            target.force &= !self.place.store.is_whole(&file);
            if let Err(refused) = self.begin(ticket, target, DownloadOrigin::Resumed, true, ctx) {
                log::warn!("cannot resume the download of {}: {}", file.short(), refused.why);
            }
        }
        self.queue_is(saved, ctx);
    }

    fn queue_is(&mut self, saved: SavedQueue, ctx: &mut Context<Self>) {
        self.saved_queue = saved;
        self.save_queue(ctx);
    }

    /// Delays an answer until the queue is saved.
    pub(super) fn once_saved<T: 'static>(
        &mut self,
        answer: T,
        ctx: &mut Context<Self>,
    ) -> ResponseFuture<T> {
        Box::pin(timeout(SAVED_WITHIN, self.next_save(ctx)).map(|_| answer))
    }

    /// Removes a transfer from the queue on disk, and then continues.
    pub(super) fn leave_queue(
        &mut self,
        transfer: TransferId,
        ctx: &mut Context<Self>,
        then: impl FnOnce(&mut Exchange, &mut Context<Self>) + 'static,
    ) {
        if let Some(get) = self.gets.get_mut(&transfer) {
            get.queued = None;
        }
        if self.saved_queue == SavedQueue::Unread {
            return then(self, ctx);
        }
        let saved = timeout(LEFT_WITHIN, self.next_save(ctx)).into_actor(self);
        ctx.spawn(saved.map(|_, exchange, ctx| then(exchange, ctx)));
    }

    /// The receiver wakes once the queue on disk is up to date, or its write has failed.
    fn next_save(&mut self, ctx: &mut Context<Self>) -> oneshot::Receiver<()> {
        let (waiter, saved) = oneshot::channel();
        self.queue_waiters.retain(|waiter| !waiter.is_closed());
        self.queue_waiters.push(waiter);
        self.save_queue(ctx);
        saved
    }

    /// Saves the queue if it has changed.
    pub(super) fn save_queue(&mut self, ctx: &mut Context<Self>) {
        match self.saved_queue {
            SavedQueue::Unread | SavedQueue::Busy => return,
            SavedQueue::Failed(_) if self.queue_waiters.is_empty() => return,
            SavedQueue::Failed(retry) => _ = ctx.cancel_future(retry),
            SavedQueue::Outdated | SavedQueue::Holds(_) => {}
        }
        let queued = self.gets.iter().filter_map(|(&id, get)| {
            let runs = self.core.download_of(&get.file) == Some(id) || self.core.is_copying(id);
            Some((id, get.queued.as_ref().filter(|_| runs)?, &get.target))
        });
        let saved = SavedQueue::Holds(queued.clone().map(|(id, ..)| id).collect());
        if self.saved_queue == saved {
            return self.queue_waiters.clear();
        }
        let queue = queued.map(|(_, ticket, target)| (ticket.clone(), target.clone())).collect();
        self.saved_queue = SavedQueue::Busy;
        let waiters = std::mem::take(&mut self.queue_waiters);
        let call = move |store: &PieceStore| store.save_queue(queue);
        self.ports.files.sync.run(ctx, call, |exchange, result, ctx| {
            drop(waiters);
            let Err(error) = result else { return exchange.queue_is(saved, ctx) };
            log::error!("cannot save the queue of downloads: {error}");
            let retry =
                ctx.run_later(RETRY, |exchange, ctx| exchange.queue_is(SavedQueue::Outdated, ctx));
            exchange.queue_is(SavedQueue::Failed(retry), ctx);
        });
    }
}
