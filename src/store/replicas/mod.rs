//! The encrypted replicas that this node stores for others, or is offered.
//!
//! Their list has its own file in the state directory. Only [`ReplicaStore::rows`] and
//! [`ReplicaStore::row`] never block.

mod copies;
mod directory;
mod disks;
mod finishing;
mod pipeline;
mod recovered;
#[cfg(test)]
mod tests;
mod unfinished;
mod watched;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

pub use kith_folders::replica::archive::{Archive, Moment};
pub use kith_folders::replica::code::RecoveryCode;
use kith_folders::replica::host::{Host, HostReport, HostState, PurgeError};
use kith_folders::replica::keys::PublicKey;
use kith_folders::replica::protocol::{
    Denial, ReplicaRequest, ReplicaResponse, ReplicaSummary, Right,
};
pub use kith_folders::replica::protocol::{ReplicaConversation, ReplicaError};
pub use kith_folders::replica::recovery::{Recovery, RecoveryError};
pub use kith_folders::ticket::FolderTicket;
use kith_folders::{FOLDERS_MAX, FolderId};
use kith_mesh::NodeId;
use kith_os::Op;
use kith_os::{path_bytes, path_from};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

pub use self::copies::LogCopies;
use self::directory::disk_denial;
pub use self::directory::{DirectoryError, ReplicaDirectory};
pub(crate) use self::disks::is_backup_of;
pub use self::disks::{
    BackupOnDisk, DiskError, DiskOutcome, DiskPlan, DiskRequest, DiskSession, DiskStore, DiskUser,
    USUAL_NAME, backups_in, destinations_for, resolved_destination,
};
pub use self::finishing::finish_recovery;
pub use self::pipeline::Pipeline;
pub use self::recovered::{RecoveredTree, RecoveryTally, is_below_any};
pub use self::unfinished::UnfinishedRecovery;
use self::watched::Watched;
use super::state_dir::{Durability, StateDir, StateError};
use super::{checked, unix_ms};

/// The name of the list in the state directory.
const LIST_FILE: &str = "replicas";
const HEADER: &[u8] = b"kith replicas 1\n";
/// Maximum number of recovery codes of a replica. Beyond it, the latest one is replaced.
const CODES_MAX: usize = 64;
/// A restart loses at most this much running time, which only delays expiry.
const AGE_SAVED_EVERY_S: u32 = 600;

/// A folder that this node stores or is offered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hosted {
    /// The sender's name for the folder. Untrusted text.
    pub name: String,
    pub from: NodeId,
    /// Whether the user has declined or left it.
    pub declined: bool,
    /// The policy and the running time.
    pub state: HostState,
    directory: Option<Vec<u8>>,
    /// The keys of all its recovery codes. They outlive the member list, which a compromised admin could change.
    codes: Vec<PublicKey>,
}

impl Hosted {
    /// Where it is stored; none unless it is accepted.
    pub fn directory(&self) -> Option<PathBuf> {
        self.directory.as_ref().map(|bytes| path_from(bytes).into_owned())
    }
}

/// A replica and its last known condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostedRow {
    pub folder: FolderId,
    /// What is saved about it.
    pub hosted: Hosted,
    /// None until its directory is read.
    pub condition: Option<Result<ReplicaSummary, Denial>>,
    /// What it tells only its own user.
    pub report: HostReport,
    /// Whether its quota or disk keeps it from taking what members have.
    pub is_full: bool,
}

/// What the user changes about a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostChange {
    /// Accept it, or change what is given.
    Set {
        /// The directory, absolute.
        directory: Option<PathBuf>,
        /// How long history stays, seconds.
        keep_s: Option<u32>,
        /// The quota; 0 for none.
        max_bytes: Option<u64>,
    },
    /// Let a shorter history take effect without its day of grace.
    ShortenNow,
    /// Delete the replaced versions that arrived after a time.
    Purge {
        since_ms: u64,
        /// Whether to only count them.
        dry_run: bool,
    },
    /// Decline or leave it. Its directory stays.
    Decline,
}

/// Why the replicas cannot be changed. They are as before.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// The list cannot be read. It is then never overwritten.
    #[error("{0}")]
    List(String),
    /// The list cannot be saved.
    #[error(transparent)]
    State(#[from] StateError),
    /// The directory is unsuitable.
    #[error("{}: {}", .0.display(), .1)]
    Directory(PathBuf, DirectoryError),
    /// The directory cannot be changed.
    #[error(transparent)]
    Denied(#[from] Denial),
    /// The purge is refused.
    #[error(transparent)]
    Purge(#[from] PurgeError),
    #[error("there is no such replica")]
    Unknown,
    #[error("the limit of {FOLDERS_MAX} replicas is reached")]
    TooMany,
}

/// An open replica, and the time up to which its age is counted.
type Running = Arc<Mutex<Option<(Host, Instant)>>>;

/// The replicas of this node. Clones share one store.
#[derive(Clone)]
pub struct ReplicaStore(Arc<Inner>);

struct Inner {
    state: Option<Arc<StateDir>>,
    unreadable: Option<String>,
    copies: LogCopies,
    disks: DiskStore,
    rows: Mutex<BTreeMap<FolderId, (HostedRow, Running)>>,
    /// Held while the list is changed and written.
    saving: Mutex<()>,
}

fn read_list(path: &Path) -> Result<BTreeMap<FolderId, Hosted>, String> {
    let list = match std::fs::read(path) {
        Ok(bytes) => checked::decode(HEADER, &bytes).map_err(str::to_owned),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(BTreeMap::new()),
        Err(error) => Err(error.to_string()),
    };
    list.map_err(|why| format!("cannot read {}: {why}; delete it, restart kith, and accept each replica into its directory again", path.display()))
}

fn unopened(folder: FolderId, hosted: Hosted) -> (HostedRow, Running) {
    (
        HostedRow {
            folder,
            hosted,
            condition: None,
            report: HostReport::default(),
            is_full: false,
        },
        Running::default(),
    )
}

impl ReplicaStore {
    /// Reads the list. Without a state directory, it is only in memory.
    pub fn open(state: Option<Arc<StateDir>>) -> ReplicaStore {
        let list = state
            .as_ref()
            .map_or(Ok(BTreeMap::new()), |state| read_list(&state.path().join(LIST_FILE)));
        let unreadable = list.as_ref().err().cloned();
        let rows =
            list.into_iter().flatten().map(|(folder, hosted)| (folder, unopened(folder, hosted)));
        ReplicaStore(Arc::new(Inner {
            copies: LogCopies::new(state.as_deref()),
            disks: DiskStore::open(state.clone()),
            state,
            unreadable,
            rows: Mutex::new(rows.collect()),
            saving: Mutex::default(),
        }))
    }

    /// Why the list cannot be read, if it cannot.
    pub fn unreadable(&self) -> Option<&str> {
        self.0.unreadable.as_deref()
    }

    /// This node's copies of the logs on other replicas.
    pub fn copies(&self) -> &LogCopies {
        &self.0.copies
    }

    /// The replicas of this node's own folders on its disks.
    pub fn disks(&self) -> &DiskStore {
        &self.0.disks
    }

    /// All replicas and offers.
    pub fn rows(&self) -> Vec<HostedRow> {
        self.0.rows.lock().values().map(|(row, _)| row.clone()).collect()
    }

    pub fn row(&self, folder: &FolderId) -> Option<HostedRow> {
        self.0.rows.lock().get(folder).map(|(row, _)| row.clone())
    }

    fn running(&self, folder: &FolderId) -> Option<Running> {
        self.0.rows.lock().get(folder).map(|(_, running)| running.clone())
    }

    /// The folder to which a recovery key belongs.
    pub fn folder_of_code(&self, key: &PublicKey) -> Option<FolderId> {
        self.rows().into_iter().find(|row| row.hosted.codes.contains(key)).map(|row| row.folder)
    }

    /// Changes an entry of the list, once that is saved. `new`: the entry if there is none.
    fn save(
        &self,
        folder: FolderId,
        new: Option<Hosted>,
        change: impl FnOnce(&mut Hosted),
    ) -> Result<(), HostError> {
        self.0.unreadable.clone().map_or(Ok(()), |why| Err(HostError::List(why)))?;
        let _one_at_a_time = self.0.saving.lock();
        let mut list =
            BTreeMap::from_iter(self.rows().into_iter().map(|row| (row.folder, row.hosted)));
        let mut hosted = list.remove(&folder).or(new).ok_or(HostError::Unknown)?;
        if list.len() >= FOLDERS_MAX {
            return Err(HostError::TooMany);
        }
        change(&mut hosted);
        list.insert(folder, hosted.clone());
        if let Some(state) = &self.0.state {
            state.write_atomic(
                LIST_FILE,
                &checked::encode(HEADER, &list),
                0o600,
                Durability::Synced,
            )?;
        }
        let mut rows = self.0.rows.lock();
        rows.entry(folder)
            .and_modify(|(row, _)| row.hosted = hosted.clone())
            .or_insert(unopened(folder, hosted));
        Ok(())
    }

    /// A writer has greeted this node. With a new recovery key, that is an offer. Returns whether one begins to wait.
    pub fn greeted(
        &self,
        folder: FolderId,
        name: &str,
        from: NodeId,
        code: PublicKey,
    ) -> Result<bool, Denial> {
        let known = self.row(&folder).map(|row| row.hosted);
        if known.as_ref().is_some_and(|hosted| hosted.codes.contains(&code)) {
            return Ok(false);
        }
        let new = Hosted {
            name: name.to_owned(),
            from,
            declined: false,
            state: HostState::default(),
            directory: None,
            codes: Vec::new(),
        };
        let saved = self.save(folder, Some(new), |hosted| {
            hosted.declined = false;
            hosted.codes.truncate(CODES_MAX - 1);
            hosted.codes.push(code);
        });
        saved.map(|()| known.is_none_or(|hosted| hosted.directory.is_none())).map_err(disk_denial)
    }

    /// Does what the user asks. Returns the size of what a purge frees.
    pub fn change(&self, folder: FolderId, change: HostChange) -> Result<u64, HostError> {
        match change {
            HostChange::Purge { since_ms, dry_run } => {
                return Ok(
                    self.with_host(folder, |host| Ok(host.purge(since_ms, dry_run, unix_ms())))??
                );
            }
            HostChange::ShortenNow => self.with_host(folder, Host::shorten_now)?,
            HostChange::Set { .. } | HostChange::Decline => self.change_entry(folder, change)?,
        }
        Ok(0)
    }

    fn change_entry(&self, folder: FolderId, change: HostChange) -> Result<(), HostError> {
        let running = self.running(&folder).ok_or(HostError::Unknown)?;
        let mut running = running.lock();
        if let HostChange::Set { directory: Some(path), .. } = &change {
            ReplicaDirectory(path.clone())
                .claim(&folder)
                .map_err(|error| HostError::Directory(path.clone(), error))?;
        }
        // The policy can also be set while the directory is away, which its row reports.
        if let HostChange::Set { keep_s: Some(keep_s), .. } = change
            && let Ok(host) = self.opened(folder, &mut running)
            && keep_s < host.state.keep_s
        {
            host.record_policy()?;
        }
        self.save(folder, None, |hosted| {
            hosted.state = running.as_ref().map_or(hosted.state, |(host, _)| host.state);
            hosted.declined = change == HostChange::Decline;
            let HostChange::Set { directory, keep_s, max_bytes } = change else {
                return hosted.directory = None;
            };
            hosted.directory =
                directory.map(|path| path_bytes(&path).to_vec()).or(hosted.directory.take());
            hosted.state.keep_s = keep_s.unwrap_or(hosted.state.keep_s);
            hosted.state.max_bytes = max_bytes.or(hosted.state.max_bytes).filter(|max| *max > 0);
        })?;
        *running = None;
        Ok(())
    }

    pub fn answer(
        &self,
        folder: FolderId,
        request: ReplicaRequest,
        right: Right,
    ) -> ReplicaResponse {
        let answer = self.with_host(folder, |host| match host.answer(request, right, unix_ms()) {
            ReplicaResponse::Denied(denial @ Denial::Disk(_)) => Err(denial),
            response => Ok(response),
        });
        answer.unwrap_or_else(ReplicaResponse::Denied)
    }

    /// Does one step of the housekeeping. Returns whether another one is due. An error shows in the replica's row.
    pub fn tidy(&self, folder: FolderId) -> bool {
        let step = self.with_host(folder, |host| {
            let has_more = host.tidy(unix_ms())?;
            let saved = self.row(&folder).map_or(host.state, |row| row.hosted.state);
            if (host.state.damaged_ms, host.state.missing) != (saved.damaged_ms, saved.missing)
                || host.state.age_s.abs_diff(saved.age_s) >= AGE_SAVED_EVERY_S
            {
                self.save(folder, None, |hosted| hosted.state = host.state).map_err(disk_denial)?;
            }
            if let Some(directory) = self.row(&folder).and_then(|row| row.hosted.directory()) {
                Watched(ReplicaDirectory(directory))
                    .call(Op::Write, |dir| dir.repair_marker(&folder))
                    .map_err(disk_denial)?;
            }
            Ok(has_more)
        });
        step == Ok(true)
    }

    /// Runs a function on a replica, and notes its condition afterwards.
    fn with_host<T>(
        &self,
        folder: FolderId,
        run: impl FnOnce(&mut Host) -> Result<T, Denial>,
    ) -> Result<T, Denial> {
        let running = self.running(&folder).ok_or(Denial::NotAccepted)?;
        let mut running = running.lock();
        let result = self
            .opened(folder, &mut running)
            .and_then(|host| Ok((run(host)?, host.summary(unix_ms())?)));
        let condition = result.as_ref().map(|(_, summary)| *summary).map_err(Denial::clone);
        let host = running.as_ref().map(|(host, _)| host);
        self.0.rows.lock().entry(folder).and_modify(|(row, _)| {
            row.condition = Some(host.and_then(Host::obstacle).map_or(condition, Err));
            row.is_full = match &row.condition {
                Some(Ok(summary)) => host.is_some_and(|host| host.is_full(summary)),
                condition => *condition == Some(Err(Denial::Full)),
            };
            row.report = host.map(Host::report).unwrap_or_default();
        });
        result.map(|(value, _)| value)
    }

    fn opened<'a>(
        &self,
        folder: FolderId,
        running: &'a mut Option<(Host, Instant)>,
    ) -> Result<&'a mut Host, Denial> {
        let open = running.take();
        let hosted = self.row(&folder).ok_or(Denial::NotAccepted)?.hosted;
        let absence = if hosted.declined { Denial::Declined } else { Denial::NotAccepted };
        let directory = Watched(ReplicaDirectory(hosted.directory().ok_or(absence)?));
        directory.call(Op::Read, |dir| dir.check(&folder)).map_err(disk_denial)?;
        let (host, counted) = running.insert(match open {
            Some(open) => open,
            None => {
                let mut host = Host::open(Arc::new(directory), hosted.state)?;
                host.sync();
                (host, Instant::now())
            }
        });
        let seconds = counted.elapsed().as_secs();
        *counted += Duration::from_secs(seconds);
        host.state.age_s = host.state.age_s.saturating_add(seconds as u32);
        Ok(host)
    }
}
