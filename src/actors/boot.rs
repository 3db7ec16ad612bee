//! What the Supervisor needs to start a daemon.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use actix::{Arbiter, Recipient};
use kith_folders::replica::keys::SecretKey;
use kith_mail::rows::Recalled;
use kith_mesh::address_book::AddressBook;
use kith_mesh::peers::LocalNode;
use kith_mesh::record::Crypto;
use kith_mesh::topology::RunIdentity;
use kith_mesh::view::View;
use kith_net::cadence::Cadence;
use kith_net::session::LinkContext;
use kith_settings::{HealthSettings, Loaded, Sources};
use kith_store::book_db::BookDb;
use kith_store::folders::FolderStore;
use kith_store::letters::LetterStore;
use kith_store::pieces::PieceStore;
use kith_store::replicas::ReplicaStore;
use kith_store::state_dir::StateDir;
use sha2::{Digest, Sha256};
use tokio::sync::watch;

use super::lifeline::Lifeline;
use super::messages::{Answers, MailView, PiecesView, Stop};
use super::services::Services;
use super::stdout_printer::StdoutPrinter;
use crate::alarms::Alarms;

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

pub struct ControlHandle {
    /// Makes the API answer 503.
    pub drain: Box<dyn Fn() + Send>,
    pub stop: Recipient<Stop>,
}

/// Starts Control on an arbiter. The actors do not depend on the module `api`, which contains Control, so `daemon`
/// provides this function.
pub type StartControl = Box<dyn Fn(ControlParts, &Arbiter) -> ControlHandle + Send>;

pub struct Boot {
    /// The settings, and where they came from.
    pub loaded: Loaded,
    pub sources: Sources,
    pub crypto: Arc<dyn Crypto + Send + Sync>,
    pub shared: Arc<LinkContext>,
    /// The state directory, locked; `None` if state is in memory only.
    pub state: Option<Arc<StateDir>>,
    /// The address book that the last run saved. Its epoch is new, because each start has an epoch of its own.
    pub book: AddressBook,
    pub book_db: BookDb,
    /// The member list that the last run saved.
    pub members: kith_members::SavedMembers,
    pub member_store: kith_store::members::MemberStore,
    /// The addresses of this node, and the configured addresses to dial.
    pub home: LocalNode,
    /// The content of our card.
    pub identity: RunIdentity,
    pub socket: std::net::TcpListener,
    /// Standard output.
    pub voice: StdoutPrinter,
    /// Publishes the graph.
    pub view: watch::Sender<Arc<View>>,
    pub store: PieceStore,
    /// The folders that stay the same on all machines.
    pub folders: FolderStore,
    /// The encrypted replicas on this node.
    pub replicas: ReplicaStore,
    /// This node's key, for the replicas of its folders and for global discovery.
    pub replica_key: SecretKey,
    pub downloads: Option<PathBuf>,
    /// Publishes files and transfers.
    pub pieces: watch::Sender<Arc<PiecesView>>,
    pub letters: LetterStore,
    /// What the last run saved about unfinished letters, mail keys and mailboxes.
    pub recalled: Recalled,
    /// Publishes events about letters.
    pub mail: watch::Sender<Arc<MailView>>,
    /// The alarms that `node status` shows.
    pub alarms: Alarms,
    pub health: watch::Sender<HealthSettings>,
    /// Set by the Supervisor if the daemon must start again after it has stopped.
    pub restarts: Arc<AtomicBool>,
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
