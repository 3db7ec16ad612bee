//! What the monitor and the routes share.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use kith_folders::replica::keys::SecretKey;
use kith_health::{Ledger, SavedLedger};
use kith_settings::{HealthSettings, Secret};
use kith_store::health::HealthFile;
use kith_store::state_dir::Durability;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;

use super::disks::DiskWatches;
use super::gather::SentMessages;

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
    pub(super) secret: Secret,
    pub(super) device: SecretKey,
    /// The port that the daemon usually listens on, if it does not now.
    pub(super) usual_port: Option<u16>,
    pub(super) messages: Mutex<SentMessages>,
    pub(super) disks: Mutex<DiskWatches>,
    pub(super) free_bytes: Mutex<Option<u64>>,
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
    pub(super) async fn save(&self) -> io::Result<()> {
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
