//! Calls on the store of files, and what the Exchange does with their answers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use actix::{AsyncContext, Context};
use kith_pieces::FileId;
use kith_pieces::deliveries::{DeliveryObstacle, DownloadOrigin};
use kith_pieces::event::{DownloadError, Event, Hindrance, KnownFile, TransferId};
use kith_pieces::ticket::Hints;
use kith_store::pieces::{
    CommitError, Download, DownloadTarget, FinishError, Known, PieceStore, PrepareError,
    ReceivedManifest, Rehashed, Resumed, UnfinishedDownload,
};
use kith_store::unix_ms;
use tokio::sync::oneshot;

use super::super::worker::Workers;
use super::{Exchange, Get};
use crate::hooks::StopDelay;

/// How often idle files are closed.
const IDLE: Duration = Duration::from_secs(10);

/// What people are told if a file came without its dates, permissions and links.
const NO_ATTRIBUTES: &str = "times, permissions and symlinks: no online node has the metadata of this ticket; use a new ticket for \
     the current metadata";

/// Threads that read and write files. Short and long calls have separate threads, so that short calls never wait for
/// long ones.
pub struct FileWorkers {
    /// Threads that check and write pieces, and read what peers ask for.
    pub quick: Workers<PieceStore>,
    /// Threads that wait for disks: they sync, prepare and finish downloads.
    pub sync: Workers<PieceStore>,
    /// Threads that hash and copy whole files, which may take hours.
    pub long: Workers<PieceStore>,
    /// Saves the deliveries. Hooks wait for that, so it must not queue behind other files.
    pub deliveries: Workers<PieceStore>,
}

/// The progress of a long call, which other threads can read.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// Bytes done.
    pub done: AtomicU64,
    /// Bytes in all.
    pub total: AtomicU64,
    /// Whether the call should give up.
    pub stop: AtomicBool,
}

impl Progress {
    /// Notes the progress. Returns false if the call should give up.
    pub(super) fn update(&self, done: u64, total: u64) -> bool {
        self.total.store(total, Ordering::Relaxed);
        self.done.store(done, Ordering::Relaxed);
        !self.stop.load(Ordering::Relaxed)
    }
}

impl Exchange {
    /// Loads the files of earlier runs.
    pub(super) fn recall(&mut self, ctx: &mut Context<Self>) {
        let call = |store: &PieceStore| store.recall().and_then(|all| Ok((all, store.queue()?)));
        self.ports.files.sync.run(ctx, call, |exchange, answer, ctx| match answer {
            Ok(((whole, unfinished), queue)) => {
                exchange.recalled(whole, unfinished, ctx);
                exchange.requeue(queue, ctx);
                exchange.holder.is_recalled = true;
                exchange.release_finished(ctx);
            }
            Err(error) => log::error!("cannot read the list of shares and downloads: {error}"),
        });
    }

    /// Serves the complete files of earlier runs, and continues the unfinished downloads.
    fn recalled(
        &mut self,
        whole: Vec<Known>,
        unfinished: Vec<UnfinishedDownload>,
        ctx: &mut Context<Self>,
    ) {
        for Known { mut known, problem } in whole {
            if problem.is_empty() {
                self.update_audience(&mut known);
                self.handle_event(Event::Serve(known), ctx);
            } else {
                self.rehash(known.file, ctx);
            }
        }
        for UnfinishedDownload { file, name, path, force, .. } in unfinished {
            if self.core.download_of(&file).is_some() {
                // A person has requested the file again in the meantime.
                continue;
            }
            let transfer = self.name_transfer();
            log::info!("resuming the download of {}", kith_text::escape(&name));
            let target = DownloadTarget { path, directory: false, force, rename: false };
            let get = Get::new(file, target, unix_ms());
            let sender = self.place.store.audience_of(&file).and_then(|audience| audience.sender());
            self.gets.insert(transfer, Get { resuming: true, sender, ..get });
            let origin = DownloadOrigin::Resumed;
            self.deliveries.download_begun(unix_ms(), transfer, (file, sender), origin);
            self.handle_event(Event::Resume { transfer, file, sender }, ctx);
            self.resume(transfer, ctx);
        }
        self.show_files(ctx);
    }

    /// Replaces the audience in a worker's answer by the saved one. Answers of different workers overtake each other,
    /// and a late one must not bring back an earlier audience.
    fn update_audience(&self, known: &mut KnownFile) {
        if let Some(audience) = self.place.store.audience_of(&known.file) {
            known.audience = audience;
        }
    }

    /// Hashes the file or directory of a new share.
    pub(super) fn hash(&mut self, transfer: TransferId, ctx: &mut Context<Self>) {
        let Some(share) = self.shares.get(&transfer) else { return };
        let (path, progress) = (share.path.clone(), share.progress.clone());
        let to = share.to;
        let call = move |store: &PieceStore| {
            store.share_with(&path, to, &|done, total| progress.update(done, total))
        };
        self.ports.files.long.run(ctx, call, move |exchange, mut answer, ctx| {
            if let Ok(shared) = &mut answer {
                for known in std::iter::once(&mut shared.known).chain(shared.same.as_deref_mut()) {
                    exchange.update_audience(known);
                }
            }
            if let (Ok(shared), Some(share)) = (&answer, exchange.shares.get_mut(&transfer)) {
                share.left_out.clone_from(&shared.left_out);
                share.missed = shared.missed;
                share.replaced.clone_from(&shared.replaced);
            }
            exchange.hashed_so_far(transfer, ctx);
            let result = answer.map_err(|error| error.to_string());
            exchange.handle_event(Event::Shared { transfer, result: result.clone() }, ctx);
            if let Ok(shared) = result {
                for file in shared.replaced {
                    exchange.report_obstacle(file, DeliveryObstacle::Changed, ctx);
                }
                for known in std::iter::once(&shared.known).chain(shared.same.as_deref()) {
                    exchange.report_listed(known.file, ctx);
                }
            }
            exchange.show_end(ctx);
        });
        self.tick(ctx);
    }

    /// Copies a complete local file to the target of a `get`, unless the file is there already.
    pub(super) fn copy(&mut self, transfer: TransferId, ctx: &mut Context<Self>) {
        let Some(get) = self.gets.get(&transfer) else { return };
        let (file, target, progress) = (get.file, get.target.clone(), get.progress.clone());
        if !self.place.store.is_whole(&file) {
            return self.later(Event::Copied { transfer, result: Ok(None) }, ctx);
        }
        let call = move |store: &PieceStore| {
            let mut left_out = Vec::new();
            let progress = |done, total| progress.update(done, total);
            (store.get_here(&file, &target, &progress, &mut left_out), left_out)
        };
        let call = self.unless_exiting(call);
        self.ports.files.long.run(ctx, call, move |exchange, answer, ctx| {
            let Some((delay, (answer, left_out))) = answer else { return };
            exchange.hashed_so_far(transfer, ctx);
            let Some(get) = exchange.gets.get_mut(&transfer) else { return };
            let result = match answer {
                Ok(Some((path, known))) => {
                    get.left_out = left_out;
                    get.path = path;
                    get.unreported = Some(delay);
                    Ok(Some(known))
                }
                Ok(None) if get.is_over() => Err("stopped".into()),
                Ok(None) => {
                    get.progress = Arc::default();
                    Ok(None)
                }
                Err(error) => {
                    if let FinishError::Without { named, .. } = &error {
                        get.left_out.clone_from(named);
                    }
                    let DownloadError { why, remedy, .. } = error.trouble();
                    Err(format!("{why}; {remedy}"))
                }
            };
            let has_ended = !matches!(result, Ok(None));
            let report = move |exchange: &mut Exchange, ctx: &mut Context<Exchange>| {
                exchange.handle_event(Event::Copied { transfer, result }, ctx);
                exchange.show_end(ctx);
            };
            if !has_ended {
                return report(exchange, ctx);
            }
            get.progress.stop.store(true, Ordering::Relaxed);
            exchange.leave_queue(transfer, ctx, report);
        });
        self.tick(ctx);
    }

    /// Tells the core how far the hashing or copying of a file is.
    pub(super) fn hashed_so_far(&mut self, transfer: TransferId, ctx: &mut Context<Self>) {
        let share = self.shares.get(&transfer).map(|share| &share.progress);
        let progress = share.or_else(|| self.gets.get(&transfer).map(|get| &get.progress));
        let Some(progress) = progress else { return };
        let done = progress.done.load(Ordering::Relaxed);
        let total = progress.total.load(Ordering::Relaxed);
        self.handle_event(Event::Hashing { transfer, done, total }, ctx);
    }

    pub(super) fn prepare(
        &mut self,
        transfer: TransferId,
        manifest: Vec<u8>,
        ctx: &mut Context<Self>,
    ) {
        let Some(get) = self.gets.get_mut(&transfer) else { return };
        get.manifest.clone_from(&manifest);
        let (file, target, wanted) = (get.file, get.target.clone(), get.attributes);
        let sender = get.sender;
        self.ports.files.sync.run(
            ctx,
            move |store| {
                let received =
                    ReceivedManifest { sender, ..ReceivedManifest::part(manifest, &file, wanted)? };
                store.prepare(&file, received, &target)
            },
            move |exchange, answer, ctx| exchange.prepared(transfer, answer, ctx),
        );
    }

    /// Continues a download of an earlier run. The data on disk is verified first.
    fn resume(&mut self, transfer: TransferId, ctx: &mut Context<Self>) {
        let Some(get) = self.gets.get_mut(&transfer) else { return };
        get.resuming = true;
        let (file, progress) = (get.file, get.progress.clone());
        let call = move |store: &PieceStore| {
            store.resume(&file, &|done, total| progress.update(done, total))
        };
        self.ports.files.long.run(ctx, call, move |exchange, answer, ctx| {
            if let Ok(Resumed { dropped, .. }) = &answer
                && *dropped > 0
            {
                log::warn!(
                    "{dropped} pieces recorded as downloaded are missing; downloading them again"
                );
            }
            exchange.prepared(transfer, answer.map(|resumed| resumed.download), ctx);
        });
        self.tick(ctx);
    }

    /// Retries a download after the disk was full. A download that is prepared already is only synced again.
    pub(super) fn prepare_again(&mut self, transfer: TransferId, ctx: &mut Context<Self>) {
        let Some(get) = self.gets.get(&transfer) else { return };
        match get.download.clone() {
            Some(download) => {
                let synced = Arc::clone(&download);
                let call = move |_: &PieceStore| download.commit();
                self.ports.files.sync.run(ctx, call, move |exchange, answer, ctx| {
                    let event = match answer {
                        Ok(()) => Event::Prepared { transfer, file: synced.known() },
                        Err(error) => Event::Refused { transfer, trouble: error.trouble() },
                    };
                    exchange.handle_event(event, ctx);
                });
            }
            None => self.prepare_or_resume(transfer, ctx),
        }
    }

    /// Prepares a download again. A download of an earlier run has no manifest in memory, and is resumed instead.
    fn prepare_or_resume(&mut self, transfer: TransferId, ctx: &mut Context<Self>) {
        let Some(get) = self.gets.get(&transfer).filter(|get| !get.is_over()) else { return };
        match get.manifest.is_empty() {
            true => self.resume(transfer, ctx),
            false => self.prepare(transfer, get.manifest.clone(), ctx),
        }
    }

    fn prepared(
        &mut self,
        transfer: TransferId,
        answer: Result<Arc<Download>, PrepareError>,
        ctx: &mut Context<Self>,
    ) {
        let Some(get) = self.gets.get_mut(&transfer) else { return };
        if let Err(PrepareError::Unfinished(path)) = &answer
            && !get.is_over()
        {
            get.path.clone_from(path);
            return self.resume(transfer, ctx);
        }
        get.resuming = false;
        let manifest = std::mem::take(&mut get.manifest);
        let event = match answer {
            Ok(download) => {
                let file = download.known();
                get.path = download.path();
                get.left_out = download.left_out();
                if get.attributes.is_some() && !download.has_attributes() {
                    get.left_out.push(NO_ATTRIBUTES.into());
                }
                get.download = Some(download);
                get.queued = None;
                Event::Prepared { transfer, file }
            }
            Err(PrepareError::Forged) => Event::Forged { transfer },
            Err(PrepareError::OtherAttributes) => Event::OtherAttributes { transfer },
            Err(error) => {
                let trouble = error.trouble();
                let by = match error {
                    PrepareError::Running(_) => Some(Hindrance::StillOpen),
                    PrepareError::Taken { path, file } => Some(Hindrance::PathTaken {
                        file,
                        path: path.display().to_string(),
                        force: get.target.force,
                    }),
                    _ => None,
                };
                if (by.is_some() || trouble.full) && !get.is_over() {
                    get.manifest = manifest;
                }
                match by {
                    Some(by) => Event::Hindered { transfer, by, trouble },
                    None => Event::Refused { transfer, trouble },
                }
            }
        };
        self.handle_event(event, ctx);
        self.show_files(ctx);
    }

    pub(super) fn download_of(&self, transfer: TransferId) -> Option<Arc<Download>> {
        self.gets.get(&transfer)?.download.clone()
    }

    pub(super) fn commit(&mut self, transfer: TransferId, ctx: &mut Context<Self>) {
        let Some(download) = self.download_of(transfer) else { return };
        let call = move |_: &PieceStore| download.commit();
        self.ports.files.sync.run(ctx, call, move |exchange, answer, ctx| {
            let event = match answer {
                Ok(()) => Event::Committed { transfer },
                Err(error) => {
                    let trouble = error.trouble();
                    match error {
                        CommitError::Database(error) if !error.is_full() => {
                            Event::Hindered { transfer, by: Hindrance::Database, trouble }
                        }
                        error => {
                            log::error!("{error}");
                            Event::Refused { transfer, trouble }
                        }
                    }
                }
            };
            exchange.handle_event(event, ctx);
        });
    }

    /// Wraps a call that puts a file in its place. A stop waits for its event, or else leaves the
    /// call to the next start.
    fn unless_exiting<T, F: FnOnce(&PieceStore) -> T>(
        &self,
        call: F,
    ) -> impl FnOnce(&PieceStore) -> Option<(StopDelay, T)> + use<T, F> {
        let hooks = self.ports.hooks.clone();
        move |store| hooks.delay_stop().map(|delay| (delay, call(store)))
    }

    pub(super) fn finish(&mut self, transfer: TransferId, ctx: &mut Context<Self>) {
        let Some(download) = self.download_of(transfer) else { return };
        let finished = Arc::clone(&download);
        let call = self.unless_exiting(move |_| download.finish());
        self.ports.files.sync.run(ctx, call, move |exchange, answer, ctx| {
            let Some((delay, answer)) = answer else { return };
            let event = match answer {
                Ok(path) => {
                    log::info!("{} is verified and complete", path.display());
                    if let Some(get) = exchange.gets.get_mut(&transfer) {
                        get.path = path;
                        get.download = None;
                        get.unreported = Some(delay);
                        let missing = finished.missing_links();
                        get.left_out.extend(missing);
                    }
                    Event::Finished { transfer }
                }
                // A sync has failed before. The pieces that it lost are downloaded again.
                Err(FinishError::Incomplete(_)) => {
                    Event::Prepared { transfer, file: finished.known() }
                }
                Err(error) => {
                    let trouble = error.trouble();
                    match error {
                        FinishError::Database(error)
                        | FinishError::Commit(CommitError::Database(error))
                            if !error.is_full() =>
                        {
                            Event::Hindered { transfer, by: Hindrance::Database, trouble }
                        }
                        FinishError::Without { named, .. } => {
                            if let Some(get) = exchange.gets.get_mut(&transfer) {
                                get.left_out.extend(named);
                                get.left_out.extend(finished.missing_links());
                                get.download = None;
                            }
                            Event::Refused { transfer, trouble }
                        }
                        _ => Event::Refused { transfer, trouble },
                    }
                }
            };
            exchange.handle_event(event, ctx);
            exchange.show_end(ctx);
        });
    }

    pub(super) fn rehash(&mut self, file: FileId, ctx: &mut Context<Self>) {
        let call = move |store: &PieceStore| store.rehash(&file, &|_, _| true);
        self.ports.files.long.run(ctx, call, move |exchange, answer, ctx| {
            exchange.rehashed(file, answer, ctx);
            exchange.show_files(ctx);
        });
    }

    /// Serves a file that was checked, or stops serving it.
    pub(super) fn rehashed(&mut self, file: FileId, answer: Rehashed, ctx: &mut Context<Self>) {
        let (event, obstacle) = match answer {
            Rehashed::Same(mut known) => {
                self.update_audience(&mut known);
                log::info!("file {} is unchanged, and is being served", file.short());
                (Event::Serve(known), None)
            }
            Rehashed::Stopped => return,
            Rehashed::Forgotten => (Event::Withdraw { file }, None),
            Rehashed::Different(why) => {
                (Event::Away { file, why }, Some(DeliveryObstacle::Changed))
            }
            Rehashed::Gone(why) => (Event::Away { file, why }, Some(DeliveryObstacle::Missing)),
        };
        self.handle_event(event, ctx);
        match obstacle {
            Some(obstacle) => self.report_obstacle(file, obstacle, ctx),
            None => self.report_listed(file, ctx),
        }
    }

    /// Closes idle files periodically, for as long as any file is open.
    pub(super) fn close_idle(&mut self, ctx: &mut Context<Self>) {
        if std::mem::replace(&mut self.closing, true) {
            return;
        }
        ctx.run_later(IDLE, |exchange, ctx| {
            let call = PieceStore::close_idle;
            exchange.ports.files.quick.run(ctx, call, |exchange, some_left, ctx| {
                exchange.closing = false;
                if some_left {
                    exchange.close_idle(ctx);
                }
            });
        });
    }

    /// Marks a download on disk as stopped by a person, so that the next start does not continue
    /// it. The receiver wakes after the write.
    pub(super) fn set_aside(
        &mut self,
        file: FileId,
        ctx: &mut Context<Self>,
    ) -> oneshot::Receiver<()> {
        let (waiter, written) = oneshot::channel();
        let call = move |store: &PieceStore| store.set_aside(&file);
        self.ports.files.sync.run(ctx, call, |_, answer, _| {
            if let Err(error) = answer {
                log::error!("a stopped download will resume after the next start: {error}");
            }
            drop(waiter);
        });
        written
    }

    /// Closes the files of a transfer that has ended, and stops verifying them.
    pub(super) fn put_away(&mut self, transfer: TransferId, ctx: &mut Context<Self>) {
        let Some(get) = self.gets.get_mut(&transfer) else { return };
        get.progress.stop.store(true, Ordering::Relaxed);
        get.manifest = Vec::new();
        let Some(download) = get.download.take() else { return };
        let call = move |_: &PieceStore| download.stop();
        self.ports.files.sync.run(ctx, call, |_, answer, _| {
            if let Err(error) = answer {
                log::error!("{error}");
            }
        });
    }
}

impl Get {
    pub(super) fn new(file: FileId, target: DownloadTarget, since_ms: u64) -> Get {
        Get {
            file,
            path: target.path.clone(),
            target,
            since_ms,
            resuming: false,
            download: None,
            manifest: Vec::new(),
            progress: Arc::new(Progress::default()),
            left_out: Vec::new(),
            attributes: None,
            sender: None,
            queued: None,
            is_hold: false,
            unreported: None,
        }
    }

    /// A download that starts now, from a ticket with these hints.
    pub(super) fn with_hints(file: FileId, target: DownloadTarget, hints: &Hints) -> Get {
        Get {
            attributes: hints.attributes,
            sender: hints.sender,
            ..Get::new(file, target, unix_ms())
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.progress.stop.load(Ordering::Relaxed)
    }

    /// Whether the verification of an earlier run's data has begun.
    pub(super) fn is_checked(&self) -> bool {
        self.resuming && !self.is_over() && self.progress.total.load(Ordering::Relaxed) > 0
    }
}
