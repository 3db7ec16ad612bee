//! What the Supervisor needs to start a daemon.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use actix::{Arbiter, Recipient};
use sha2::{Digest, Sha256};
use tokio::sync::watch;

use super::lifeline::Lifeline;
use super::messages::{Answers, MailView, PiecesView, Stop};
use super::services::Services;
use super::stdout_printer::StdoutPrinter;
use crate::alarms::Alarms;
use crate::folders::replica::keys::SecretKey;
use crate::mail::rows::Recalled;
use crate::mesh::address_book::AddressBook;
use crate::mesh::peers::LocalNode;
use crate::mesh::record::Crypto;
use crate::mesh::topology::Identity;
use crate::mesh::view::View;
use crate::net::cadence::Cadence;
use crate::net::session::LinkContext;
use crate::settings::{HealthSettings, Loaded, Sources};
use crate::store::book_db::BookDb;
use crate::store::folders::FolderStore;
use crate::store::letters::LetterStore;
use crate::store::pieces::PieceStore;
use crate::store::replicas::ReplicaStore;
use crate::store::state_dir::StateDir;

/// What Control needs to start.
pub struct ControlParts {
    /// Recipients of requests.
    pub services: Services,
    /// The current graph.
    pub view: watch::Receiver<Arc<View>>,
    /// The current files and transfers.
    pub pieces: watch::Receiver<Arc<PiecesView>>,
    /// The last events about letters.
    pub mail: watch::Receiver<Arc<MailView>>,
    /// The intervals of periodic checks.
    pub cadence: Cadence,
    /// Receives a message once Control listens.
    pub answers: Recipient<Answers>,
    /// Reports the end of Control.
    pub lifeline: Lifeline,
}

/// How the Supervisor stops Control.
pub struct ControlHandle {
    /// Makes the API answer 503.
    pub drain: Box<dyn Fn() + Send>,
    /// Ends the actor.
    pub stop: Recipient<Stop>,
}

/// Starts Control on an arbiter. The actors do not depend on the module `api`, which contains Control, so `daemon`
/// provides this function.
pub type StartControl = Box<dyn Fn(ControlParts, &Arbiter) -> ControlHandle + Send>;

/// Everything the daemon is built from.
pub struct Boot {
    /// The settings, and where they came from.
    pub loaded: Loaded,
    /// The sources of the settings, for a reload.
    pub sources: Sources,
    /// Signs and verifies records.
    pub crypto: Arc<dyn Crypto + Send + Sync>,
    /// The context that all connections share.
    pub shared: Arc<LinkContext>,
    /// The state directory, locked; `None` if state is in memory only.
    pub state: Option<Arc<StateDir>>,
    /// The address book that the last run saved. Its epoch is new, because each start has an epoch of its own.
    pub book: AddressBook,
    /// The database of the address book.
    pub book_db: BookDb,
    /// The member list that the last run saved.
    pub members: crate::members::Saved,
    /// Where the member list is saved.
    pub member_store: crate::store::members::MemberStore,
    /// The addresses of this node, and the configured addresses to dial.
    pub home: LocalNode,
    /// The content of our card.
    pub identity: Identity,
    /// The listening socket of the mesh.
    pub socket: std::net::TcpListener,
    /// Standard output.
    pub voice: StdoutPrinter,
    /// Publishes the graph.
    pub view: watch::Sender<Arc<View>>,
    /// The shared files and downloads.
    pub store: PieceStore,
    /// The folders that stay the same on all machines.
    pub folders: FolderStore,
    /// The encrypted replicas on this node.
    pub replicas: ReplicaStore,
    /// This node's key, for the replicas of its folders.
    pub replica_key: SecretKey,
    /// The default directory for downloads.
    pub downloads: Option<PathBuf>,
    /// Publishes files and transfers.
    pub pieces: watch::Sender<Arc<PiecesView>>,
    /// The letters on disk.
    pub letters: LetterStore,
    /// What the last run saved about unfinished letters, mail keys and mailboxes.
    pub recalled: Recalled,
    /// Publishes events about letters.
    pub mail: watch::Sender<Arc<MailView>>,
    /// The alarms that `node status` shows.
    pub alarms: Alarms,
    /// Publishes the settings for the list of problems.
    pub health: watch::Sender<HealthSettings>,
    /// Set by the Supervisor if the daemon must start again after it has stopped.
    pub restarts: Arc<AtomicBool>,
    /// Starts Control.
    pub control: StartControl,
    /// Seed for random numbers that need not be secret.
    pub seed: u64,
    /// Seed for random numbers that must be secret.
    pub secret: [u8; 32],
}

impl Boot {
    /// The secret seed of a generation of actors. Each generation has its own.
    pub(super) fn secret_of(&self, generation: u64) -> [u8; 32] {
        let mut hash = Sha256::new();
        hash.update(self.secret);
        hash.update(generation.to_be_bytes());
        hash.finalize().into()
    }
}
