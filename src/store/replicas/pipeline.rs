//! Lets a directory be read or written while its files are encrypted or decrypted on another
//! thread.

use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;

use kith_folders::entry::Entry;
use kith_folders::replica::protocol::{
    ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse,
};
use kith_folders::replica::recovery::{Present, RecoveryTarget};

use super::RecoveredTree;

/// Number of requests that wait for the disk: about a pack, so that its sync stops no upload.
const REQUESTS_MAX: usize = 96;
/// Number of pieces that wait for the disk.
const PIECES_MAX: usize = 32;

/// A conversation with a directory of this machine.
pub struct Pipeline {
    requests: SyncSender<ReplicaRequest>,
    /// The caller bounds its unanswered requests.
    answers: Receiver<Result<ReplicaResponse, ReplicaError>>,
}

impl Pipeline {
    /// Also returns what the other thread must run. That ends when the pipeline is dropped.
    pub fn to(mut directory: impl ReplicaConversation + Send) -> (Pipeline, impl FnOnce() + Send) {
        let (requests, asked) = mpsc::sync_channel(REQUESTS_MAX);
        let (answer, answers) = mpsc::channel();
        let serve = move || {
            for request in asked {
                if answer.send(directory.send(request).and_then(|()| directory.receive())).is_err()
                {
                    break;
                }
            }
        };
        (Pipeline { requests, answers }, serve)
    }
}

fn ended<E>(_: E) -> ReplicaError {
    ReplicaError::Connection("its thread has ended".into())
}

impl ReplicaConversation for Pipeline {
    fn send(&mut self, request: ReplicaRequest) -> Result<(), ReplicaError> {
        self.requests.send(request).map_err(ended)
    }

    fn receive(&mut self) -> Result<ReplicaResponse, ReplicaError> {
        self.answers.recv().map_err(ended)?
    }

    fn is_local(&self) -> bool {
        true
    }
}

/// Returns whether the recovery goes on.
type Step = Box<dyn FnOnce(&mut RecoveredTree) -> bool + Send>;

/// Stands in for a tree that is written on another thread.
struct Writer {
    steps: SyncSender<Step>,
    resumes: bool,
}

impl RecoveredTree {
    /// Runs a recovery into this tree, which is written on another thread.
    pub fn receive<T>(&mut self, recover: impl FnOnce(&mut dyn RecoveryTarget) -> T) -> T {
        let (steps, queued) = mpsc::sync_channel::<Step>(PIECES_MAX);
        let resumes = self.resumes;
        thread::scope(|scope| {
            scope.spawn(move || queued.into_iter().all(|step| step(self)));
            recover(&mut Writer { steps, resumes })
        })
    }
}

impl Writer {
    /// Runs a call after the earlier steps. None if one of them has ended the recovery.
    fn ask<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut RecoveredTree) -> T + Send + 'static,
    ) -> Option<T> {
        let (answer, answered) = mpsc::channel();
        self.steps.send(Box::new(move |tree| answer.send(call(tree)).is_ok())).ok()?;
        answered.recv().ok()
    }
}

impl RecoveryTarget for Writer {
    fn present(&mut self, path: &str, entry: &Entry) -> Present {
        if !self.resumes {
            return Present::Pieces(Vec::new());
        }
        let (path, entry) = (path.to_owned(), entry.clone());
        self.ask(move |tree| tree.present(&path, &entry)).unwrap_or(Present::Settled)
    }

    fn link(&mut self, path: &str, entry: &Entry, twin: &str) -> bool {
        let (path, entry, twin) = (path.to_owned(), entry.clone(), twin.to_owned());
        self.ask(move |tree| tree.link(&path, &entry, &twin)).unwrap_or(false)
    }

    fn put(&mut self, path: &str, entry: &Entry, piece: u32, bytes: Option<&[u8]>) -> bool {
        let (path, entry, bytes) = (path.to_owned(), entry.clone(), bytes.map(Vec::from));
        self.steps
            .send(Box::new(move |tree| tree.put(&path, &entry, piece, bytes.as_deref())))
            .is_ok()
    }
}
