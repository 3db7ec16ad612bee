//! What the monitor and the routes share.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use kith_actors::messages::{LetterEvent, MailView};
use kith_folders::replica::keys::SecretKey;
use kith_health::{Finding, Ledger, SavedLedger};
use kith_mail::rows::LetterState;
use kith_settings::{HealthSettings, Secret};
use kith_store::health::HealthFile;
use kith_store::state_dir::Durability;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;

use super::disks::DiskWatches;

/// How long a save is waited for. It goes on afterwards.
const SAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// The state behind the list of problems. It outlives restarts of the actors.
#[derive(derive_more::Debug)]
#[debug("HealthState")]
pub struct HealthState {
    ledger: Mutex<Ledger>,
    file: HealthFile,
    /// What the file contains. It is locked while the file is written.
    saved: Arc<tokio::sync::Mutex<Option<SavedLedger>>>,
    pub(crate) secret: Secret,
    pub(crate) device: SecretKey,
    /// The port that the daemon usually listens on, if it does not now.
    pub(crate) usual_port: Option<u16>,
    pub(crate) messages: Mutex<SentMessages>,
    pub(crate) disks: Mutex<DiskWatches>,
    pub(crate) free_bytes: Mutex<Option<u64>>,
    pub settings: watch::Sender<HealthSettings>,
}

impl HealthState {
    /// Reads the file. `picked_port` is the mesh's port, unless the user has set it.
    pub fn open(
        file: HealthFile,
        secret: Secret,
        device: SecretKey,
        settings: HealthSettings,
        picked_port: Option<u16>,
    ) -> HealthState {
        let saved: Option<SavedLedger> = file.load();
        let mut ledger = Ledger::new(saved.clone().unwrap_or_default());
        HealthState {
            usual_port: ledger.listens_on(picked_port),
            ledger: Mutex::new(ledger),
            file,
            saved: Arc::new(saved.into()),
            secret,
            device,
            messages: Mutex::default(),
            disks: Mutex::default(),
            free_bytes: Mutex::default(),
            settings: watch::Sender::new(settings),
        }
    }

    pub(crate) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock()
    }

    /// Saves the ledger if it has changed.
    pub(crate) async fn save(&self) -> io::Result<()> {
        let save = async {
            let mut on_disk = self.saved.clone().lock_owned().await;
            let new = self.ledger().saved();
            if on_disk.as_ref() == Some(&new) || self.file.0.is_none() {
                return Ok(());
            }
            let is_empty = new == SavedLedger::default();
            let durability = if is_empty { Durability::Cached } else { Durability::Synced };
            let file = self.file.clone();
            let write = move || file.save(&new, durability).map(|()| *on_disk = Some(new));
            tokio::task::spawn_blocking(write).await?
        };
        tokio::time::timeout(SAVE_TIMEOUT, save).await?
    }
}

/// They are read again after this long at the latest.
const MESSAGES_EVERY_MS: u64 = 3_600_000;

/// The findings about sent messages, which take a read of the database.
#[derive(Default)]
pub struct SentMessages {
    pub findings: Vec<Finding>,
    pub read_ms: u64,
    /// The number of the last event about messages that they account for.
    pub news: u64,
}

impl SentMessages {
    pub fn is_stale(&self, mail: &MailView, now_ms: u64, patience: Duration) -> bool {
        let has_missed = mail.news.front().is_some_and(|first| first.number > self.news + 1);
        let mut news = mail.news.iter().filter(|news| news.number > self.news);
        let age = Duration::from_millis(now_ms.abs_diff(self.read_ms));
        has_missed
            || age >= patience.min(Duration::from_millis(MESSAGES_EVERY_MS))
            || news.any(|news| match news.what {
                LetterEvent::StateChanged {
                    state: LetterState::Failed | LetterState::Expired,
                    ..
                } => true,
                _ => !self.findings.is_empty(),
            })
    }
}
