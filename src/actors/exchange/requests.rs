//! Handles requests from the API about files.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use actix::{ActorFutureExt, Context, Handler, ResponseActFuture, ResponseFuture, WrapFuture};
use futures_util::future::{OptionFuture, join, join3};
use kith_pieces::Audience;
use kith_pieces::deliveries::{AutomaticDownload, DownloadOrigin};
use kith_pieces::event::{Event, TransferId};
use kith_pieces::ticket::Ticket;
use kith_store::pieces::{DownloadTarget, PieceStore};
use kith_store::unix_ms;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::super::messages::{
    AcceptFile, ClearTransfers, Forget, GetFile, Refused, Share as ShareMessage, StopTransfer,
    TakeBack,
};
use super::queue::SAVED_WITHIN;
use super::{Exchange, Get, Share};

fn refused(why: impl Into<String>) -> Refused {
    Refused { why: why.into() }
}

fn name_of(path: &Path) -> String {
    path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
}

impl Handler<ShareMessage> for Exchange {
    type Result = Result<TransferId, Refused>;

    fn handle(
        &mut self,
        ShareMessage { path, to }: ShareMessage,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        if !path.is_absolute() {
            return Err(refused("the path is not absolute"));
        }
        self.core.refuses_local().map_or(Ok(()), |why| Err(refused(why)))?;
        let (transfer, name) = (self.name_transfer(), name_of(&path));
        let share = Share {
            path,
            to,
            since_ms: unix_ms(),
            progress: Arc::default(),
            left_out: Vec::new(),
            missed: 0,
            replaced: Vec::new(),
        };
        self.shares.insert(transfer, share);
        self.handle_event(Event::Share { transfer, name }, ctx);
        Ok(transfer)
    }
}

impl Handler<GetFile> for Exchange {
    type Result = ResponseFuture<Result<TransferId, Refused>>;

    fn handle(&mut self, message: GetFile, ctx: &mut Context<Self>) -> Self::Result {
        let GetFile { ticket, out, force, sent_by } = message;
        let directory = out.is_none() || sent_by.is_some();
        let origin = sent_by.map_or(DownloadOrigin::Ticket, DownloadOrigin::Message);
        let begun = match out.or_else(|| self.place.downloads.path()) {
            Some(path) if path.is_absolute() => {
                let target = DownloadTarget { path, directory, force, rename: directory && !force };
                self.begin(ticket, target, origin, true, ctx)
            }
            Some(_) => Err(refused("the destination path is not absolute")),
            None => Err(refused(
                "a destination is required, because this daemon has no state directory",
            )),
        };
        self.once_saved(begun, ctx)
    }
}

impl Handler<AcceptFile> for Exchange {
    type Result = Result<Option<TransferId>, Refused>;

    fn handle(&mut self, message: AcceptFile, ctx: &mut Context<Self>) -> Self::Result {
        let AcceptFile { ticket, dir, sent_by, is_earlier } = message;
        let rename = match self.deliveries.automatic_download(sent_by, ticket.file, is_earlier) {
            AutomaticDownload::Begin => true,
            AutomaticDownload::Retry => false,
            AutomaticDownload::Skip => return Ok(None),
        };
        let target = DownloadTarget { path: dir, directory: true, force: false, rename };
        self.begin(ticket, target, DownloadOrigin::Message(sent_by), false, ctx).map(Some)
    }
}

impl Exchange {
    /// Gets a file, and notes that in the deliveries and, if it is `durable`, in the queue.
    pub(super) fn begin(
        &mut self,
        mut ticket: Ticket,
        target: DownloadTarget,
        origin: DownloadOrigin,
        durable: bool,
        ctx: &mut Context<Self>,
    ) -> Result<TransferId, Refused> {
        let before = self.place.store.audience_of(&ticket.file);
        ticket.hints.sender = Audience::after_get(before.as_ref(), ticket.hints.sender).sender();
        // A file that was shared from here and is sent back has no sender, but is private all the same.
        let private = before.is_some_and(|audience| !audience.is_public());
        let owner = ticket.hints.sender.or(private.then_some(self.place.me));
        // The new download takes over the pieces that have arrived.
        self.stop_hold(&ticket.file, ctx);
        let transfer = self.get(ticket.clone(), target, ctx)?;
        self.with_deliveries(ctx, |all, _| {
            all.download_begun(unix_ms(), transfer, (ticket.file, owner), origin);
        });
        if let Some(get) = self.gets.get_mut(&transfer)
            && durable
            && get.download.is_none()
            && !get.is_over()
        {
            get.queued.get_or_insert(ticket);
        }
        Ok(transfer)
    }

    /// Begins a download or a copy, unless the same one is running.
    pub(super) fn get(
        &mut self,
        ticket: Ticket,
        target: DownloadTarget,
        ctx: &mut Context<Self>,
    ) -> Result<TransferId, Refused> {
        let Some(transfer) = self.core.download_of(&ticket.file) else {
            return match self.place.store.is_whole(&ticket.file) {
                true => self.get_copy(ticket, target, ctx),
                false => Ok(self.download(ticket, target, ctx)),
            };
        };
        match self.gets.get(&transfer) {
            Some(get) if !goes_to(get, &target) => self.get_copy(ticket, target, ctx),
            Some(get) if target.force && !get.target.force => Err(refused(
                "it is already being downloaded without --force; stop that transfer, then get it with --force",
            )),
            // The same `get` again, for example after the terminal was closed.
            _ => Ok(transfer),
        }
    }

    /// Gets a file that is complete on this machine, or is being downloaded to another path.
    fn get_copy(
        &mut self,
        ticket: Ticket,
        target: DownloadTarget,
        ctx: &mut Context<Self>,
    ) -> Result<TransferId, Refused> {
        let Ticket { file, hints, .. } = ticket;
        let same = |(transfer, get): &(&TransferId, &Get)| {
            get.file == file && get.target.path == target.path && self.core.is_copying(**transfer)
        };
        if let Some((transfer, _)) = self.gets.iter().find(same) {
            return Ok(*transfer);
        }
        self.core.refuses_local().map_or(Ok(()), |why| Err(refused(why)))?;
        let (transfer, name) = (self.name_transfer(), name_of(&target.path));
        self.gets.insert(transfer, Get::with_hints(file, target, &hints));
        self.handle_event(Event::Copy { transfer, file, name, hints }, ctx);
        Ok(transfer)
    }

    /// Gets a file that is not complete on this machine.
    fn download(
        &mut self,
        ticket: Ticket,
        target: DownloadTarget,
        ctx: &mut Context<Self>,
    ) -> TransferId {
        let Ticket { file, hints, .. } = ticket;
        let transfer = self.name_transfer();
        self.gets.insert(transfer, Get::with_hints(file, target, &hints));
        self.handle_event(Event::Get { transfer, file, hints }, ctx);
        transfer
    }
}

fn goes_to(get: &Get, target: &DownloadTarget) -> bool {
    let there = Some(target.path.as_path());
    // The second `get` may name the same path as the first `get`, the final path of the file, or its directory.
    [Some(get.target.path.as_path()), Some(&get.path), get.path.parent()].contains(&there)
}

impl Handler<StopTransfer> for Exchange {
    type Result = ResponseFuture<Result<(), Refused>>;

    fn handle(&mut self, message: StopTransfer, ctx: &mut Context<Self>) -> Self::Result {
        let StopTransfer { transfer } = message;
        if let Some(why) = self.core.refuses_stop(transfer) {
            return Box::pin(async { Err(refused(why)) });
        }
        if let Some(share) = self.shares.get(&transfer) {
            share.progress.stop.store(true, Ordering::Relaxed);
        }
        let file = self.gets.get(&transfer).map(|get| get.file);
        let downloaded = file.filter(|file| self.core.download_of(file) == Some(transfer));
        self.handle_event(Event::Stop { transfer }, ctx);
        let marked = downloaded.map(|file| timeout(SAVED_WITHIN, self.set_aside(file, ctx)));
        self.put_away(transfer, ctx);
        self.show_end(ctx);
        let recorded = timeout(SAVED_WITHIN, self.deliveries_saved());
        let answer = self.once_saved(Ok(()), ctx);
        Box::pin(async { join3(answer, recorded, OptionFuture::from(marked)).await.0 })
    }
}

impl Handler<ClearTransfers> for Exchange {
    type Result = ();

    fn handle(&mut self, _: ClearTransfers, ctx: &mut Context<Self>) {
        self.handle_event(Event::ClearEnded, ctx);
    }
}

impl Handler<Forget> for Exchange {
    type Result = ResponseFuture<Result<(), Refused>>;

    fn handle(&mut self, Forget { file }: Forget, ctx: &mut Context<Self>) -> Self::Result {
        self.handle_event(Event::Forget { file }, ctx);
        let of_it = self.gets.iter().filter(|(transfer, get)| {
            // A copy that has begun is not stopped.
            get.file == file && !self.core.is_copying(**transfer)
        });
        for transfer in of_it.map(|(transfer, _)| *transfer).collect::<Vec<_>>() {
            self.put_away(transfer, ctx);
        }
        self.show_end(ctx);
        let saved = join(timeout(SAVED_WITHIN, self.deliveries_saved()), self.once_saved((), ctx));
        let (tell, told) = oneshot::channel();
        let call = move |store: &PieceStore| store.forget(&file);
        self.ports.files.sync.run(ctx, call, move |exchange, answer, ctx| {
            // The caller may have stopped waiting.
            let _ = tell.send(answer.map_err(|error| refused(error.to_string())));
            exchange.check_sent(file, ctx);
            exchange.show_files(ctx);
        });
        Box::pin(async {
            // A failed write is logged and repeated.
            let _ = saved.await;
            told.await.unwrap_or_else(|_| Err(refused("the daemon is restarting its services")))
        })
    }
}

impl Handler<TakeBack> for Exchange {
    type Result = ResponseActFuture<Self, Result<(), Refused>>;

    fn handle(
        &mut self,
        TakeBack { files, from }: TakeBack,
        _: &mut Context<Self>,
    ) -> Self::Result {
        let shared = files.clone();
        let taken = self.ports.files.sync.call(move |store| store.take_back(&shared, from));
        Box::pin(taken.into_actor(self).map(move |answer, exchange, ctx| {
            let (listed, unlisted) = files
                .into_iter()
                .partition::<Vec<_>, _>(|file| exchange.place.store.is_whole(file));
            exchange.unlisted(unlisted, ctx);
            // That tells the core their audiences.
            listed.into_iter().for_each(|file| exchange.rehash(file, ctx));
            let answer = answer.map_err(|_| refused("the daemon is restarting its services"))?;
            answer.map_err(|error| refused(error.to_string()))
        }))
    }
}
