//! Runs the core's conversations with encrypted replicas, each on a worker thread, and on a stream
//! of its own unless the replica is a disk.

use std::panic::resume_unwind;
use std::thread;

use actix::{Context, Handler};
use kith_folders::event::{Answer, Command, Event, FileState};
use kith_folders::layout::Part;
use kith_folders::replica::RecentObjects;
use kith_folders::replica::job::{Done, LocalFiles, ReplicaJob, Task};
use kith_folders::replica::protocol::{
    ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse,
};
use kith_folders::replica::status::VerifyReport;
use kith_mesh::NodeId;
use kith_net::replica::{Call, Messages};
use kith_store::folders::FolderStore;
use kith_store::random_secret;
use kith_store::replicas::{DiskSession, DiskStore, DiskUser, Pipeline};
use kith_streams::frame::StreamTarget;
use tokio::sync::watch;

use super::Folders;
use super::disk_backups::log_failure;
use super::requests::Later;
use crate::messages::ControlReplica;

struct FolderFiles<'a>(&'a FolderStore, &'a RecentObjects);

impl LocalFiles for FolderFiles<'_> {
    fn read(&self, file: &FileState, part: Part) -> Option<Vec<u8>> {
        let mut buffer = vec![0; file.content.part_bytes(part) as usize];
        // The store logs the reason.
        self.0.read(&[(file.clone(), part)], 0, &mut buffer).ok().map(|()| buffer)
    }

    fn recent(&self) -> Option<&RecentObjects> {
        Some(self.1)
    }
}

fn ended() -> ReplicaError {
    ReplicaError::Connection("it has ended".into())
}

/// A conversation with a disk. Like a call, it ends when its job is cancelled.
struct DiskCall<'a>(DiskSession<'a>, watch::Receiver<()>);

impl ReplicaConversation for DiskCall<'_> {
    fn send(&mut self, request: ReplicaRequest) -> Result<(), ReplicaError> {
        self.1.has_changed().map_err(|_| ended())?;
        self.0.send(request)
    }

    fn receive(&mut self) -> Result<ReplicaResponse, ReplicaError> {
        self.0.receive()
    }
}

fn on_disk(
    disks: &DiskStore,
    (id, user): (NodeId, &DiskUser),
    wanted: watch::Receiver<()>,
    run: impl FnOnce(&mut dyn ReplicaConversation) -> Result<Done, ReplicaError>,
) -> Result<Done, ReplicaError> {
    let session = disks.session(&id, user).map_err(ReplicaError::from);
    let result = session.and_then(|session| {
        thread::scope(|scope| {
            let (mut pipeline, serve) = Pipeline::to(DiskCall(session, wanted));
            scope.spawn(serve);
            run(&mut pipeline)
        })
    });
    // It may have been pulled out.
    result.inspect_err(|_| _ = log_failure(disks.look(&id, user, true)))
}

/// Runs a job on two threads if it can be divided. A disk is faster than one thread decrypts.
fn in_halves(
    job: &ReplicaJob,
    run: impl Fn(&ReplicaJob) -> Result<Done, ReplicaError> + Sync,
) -> Result<Done, ReplicaError> {
    let Some([first, second]) = job.halves() else { return run(job) };
    thread::scope(|scope| {
        let second = scope.spawn(|| run(&second));
        let first = run(&first);
        Ok(first?.joined(second.join().unwrap_or_else(|panic| resume_unwind(panic))?))
    })
}

impl Folders {
    /// Begins a job. A record waits for the rows before it, as entries do in `write_ahead`.
    pub(super) fn plan_replica_job(&mut self, job: ReplicaJob, ctx: &mut Context<Self>) {
        let folder = job.key.id();
        self.replica_jobs.insert(job.number, watch::Sender::new(()));
        if matches!(job.task, Task::Append(_)) && self.unsaved.contains_key(&folder) {
            self.enqueue(folder, ctx, |batch| batch.appends.push(job));
        } else {
            self.run_replica_job(job, ctx);
        }
    }

    pub(super) fn run_replica_job(&mut self, job: ReplicaJob, ctx: &mut Context<Self>) {
        let ReplicaJob { number, replica, .. } = job;
        let folder = job.key.id();
        let Some(wanted) = self.replica_jobs.get(&number).map(watch::Sender::subscribe) else {
            return;
        };
        let (workers, request) = match job.task {
            Task::Fetch { request, .. } => {
                (self.ports.replica_fetches.lane((folder, replica.0)), Some((replica, request)))
            }
            _ => (self.ports.replica_jobs.lane(number), None),
        };
        let streams = self.links.get(&replica).map(|link| link.lanes.streams().clone());
        let is_disk = self.disk_backups.has(&folder, &replica);
        let user = is_disk.then(|| self.disk_user_of(&folder)).flatten();
        let device = self.ports.device.clone();
        let throttle = self.throttle.clone();
        let hosted = self.ports.hosted.clone();
        let recent = self.recent_objects.clone();
        let call = move |store: &FolderStore| {
            wanted.has_changed().map_err(|_| ended())?;
            let seed =
                random_secret().map_err(|error| ReplicaError::Connection(error.to_string()))?;
            let copy = hosted.copies().get(folder, replica);
            let run = |job: &ReplicaJob, conversation: &mut dyn ReplicaConversation| {
                job.run(conversation, &FolderFiles(store, &recent), copy.as_deref(), &device, seed)
            };
            if let Some(user) = user {
                return in_halves(&job, |job| {
                    on_disk(hosted.disks(), (replica, &user), wanted.clone(), |disk| run(job, disk))
                });
            }
            let stream = streams.and_then(|streams| streams.open(StreamTarget::Replica));
            let stream = Box::new(stream.ok_or_else(ended)?);
            let greeting = job.greeting(&NodeId::of_key(&device.public()));
            run(&job, &mut Call::begin(Messages { stream, throttle }, &greeting, wanted)?)
        };
        workers.run(ctx, call, move |actor, result, ctx| {
            actor.replica_jobs.remove(&number);
            if is_disk {
                // The core must know first that a disk is gone, or it would report a failure.
                actor.tell_disks(ctx);
                actor.tidy_disk(folder, replica, ctx);
            }
            match (&result, request) {
                (Ok(Done::Fetched(bytes)), Some(request)) => {
                    let mut buffer = actor.take_buffer(bytes.len() as u32, ctx);
                    buffer.copy_from_slice(bytes);
                    actor.blocks.arrived.insert(request, buffer);
                    if !is_disk {
                        actor.tell_exchange(replica, (bytes.len() as u32, 0));
                    }
                }
                (Err(error), _) => {
                    log::debug!("{}, replica {}: {error:?}", actor.name_of(folder), replica.short())
                }
                _ => {}
            }
            actor.handle_event(Event::ReplicaJobEnded { folder, replica, number, result }, ctx);
            // The bytes were handed to the disk, or are not needed.
            request.and_then(|request| actor.blocks.arrived.remove(&request));
        });
    }
}

impl Handler<ControlReplica> for Folders {
    type Result = Later<Option<VerifyReport>>;

    fn handle(&mut self, message: ControlReplica, ctx: &mut Context<Self>) -> Self::Result {
        let ControlReplica { folder, replica, command } = message;
        self.with_folder(folder.as_ref(), ctx, move |actor, folder, _, caller, ctx| {
            let result = |answer: Answer| {
                Some(if let Answer::Verified(report) = answer { Some(report) } else { None })
            };
            actor.command(folder.key.id(), Command::Replica(replica, command), caller, result, ctx);
        })
    }
}
