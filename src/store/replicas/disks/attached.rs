//! The host of a replica whose disk is attached.
//!
//! Files are open only during a session, and all is synced when the last session ends. So an idle
//! disk can be unmounted, and pulling it out loses nothing.

use std::collections::VecDeque;
use std::fs::{self, TryLockError};
use std::io::{self, ErrorKind, Read, Seek, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use kith_folders::FolderId;
use kith_folders::replica::charter::Charter;
use kith_folders::replica::host::{Host, HostState};
use kith_folders::replica::keys::SecretKey;
use kith_folders::replica::protocol::{
    Denial, ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse, Right,
};
use kith_mesh::NodeId;
use kith_os::mounts::Mount;
use kith_os::{Op, lock, private};
use parking_lot::Mutex;

use super::{DiskError, DiskStore, DiskUser};
use crate::replicas::ReplicaDirectory;
use crate::replicas::directory::disk_denial;
use crate::replicas::watched::Watched;
use crate::{random_secret, unix_ms};

/// Its lock keeps other daemons of this machine out. Its content says who has last used the
/// replica, so that a daemon notices when what it has read is outdated.
const LOCK_FILE: &str = "lock";
/// How long another daemon's lock is waited for, and at which interval.
const LOCK_AWAITED: (Duration, Duration) = (Duration::from_secs(10), Duration::from_millis(20));
const TAKEN_OVER: &str = "another device has taken this backup over";

pub(super) struct Attached {
    /// The replica's directory, and the mount that it is on.
    pub place: (PathBuf, Option<Mount>),
    open: Mutex<Open>,
    /// The number of sessions, and the size of the replica. No call to the disk holds this.
    activity: Mutex<(usize, Option<u64>)>,
}

#[derive(Default)]
struct Open {
    host: Option<Host>,
    sessions: usize,
    lock: Option<fs::File>,
    /// What this daemon has last written to the lock file.
    token: Option<[u8; 32]>,
}

impl Attached {
    pub fn new(place: (PathBuf, Option<Mount>)) -> Attached {
        Attached { place, open: Mutex::default(), activity: Mutex::default() }
    }

    pub fn activity(&self) -> (bool, Option<u64>) {
        let (sessions, bytes) = *self.activity.lock();
        (sessions > 0, bytes)
    }

    fn directory(&self) -> Watched {
        Watched(ReplicaDirectory(self.place.0.clone()))
    }
}

impl Open {
    /// Takes the lock. Returns whether anyone else may have used the replica since the last time.
    fn take_lock(&mut self, directory: &ReplicaDirectory) -> Result<bool, Denial> {
        let mut file = match private::open_or_create(&directory.0.join(LOCK_FILE)) {
            // Nobody can write to it, and it is still good for restores.
            Err(error) if error.kind() == ErrorKind::ReadOnlyFilesystem => {
                return Ok(self.host.is_none());
            }
            opened => opened.map_err(disk_denial)?,
        };
        let deadline = Instant::now() + LOCK_AWAITED.0;
        while let Err(error) = lock::try_lock(&file) {
            match error {
                TryLockError::WouldBlock if Instant::now() >= deadline => return Err(Denial::Busy),
                TryLockError::WouldBlock => std::thread::sleep(LOCK_AWAITED.1),
                // Some network mounts have no locks. There, only one device uses a replica.
                TryLockError::Error(error) => {
                    log::debug!("cannot lock {}: {error}", directory.0.display());
                    break;
                }
            }
        }
        let is_news = self.leave_token(&mut file).map_err(disk_denial)?;
        self.lock = Some(file);
        Ok(is_news)
    }

    fn leave_token(&mut self, file: &mut fs::File) -> io::Result<bool> {
        let mut found = Vec::new();
        Read::by_ref(file).take(32).read_to_end(&mut found)?;
        if self.token.is_some_and(|token| token == *found) {
            return Ok(false);
        }
        let token = random_secret().map_err(io::Error::other)?;
        file.rewind()?;
        file.write_all(&token)?;
        file.sync_data()?;
        self.token = Some(token);
        Ok(true)
    }

    fn release(&mut self) {
        if let Some(Err(error)) = self.lock.take().map(|file| lock::release(&file)) {
            log::debug!("cannot unlock a backup: {error}");
        }
    }
}

/// The use of a disk by one job or command.
pub struct DiskSession<'a> {
    store: &'a DiskStore,
    id: NodeId,
    folder: FolderId,
    attached: Arc<Attached>,
    right: Right,
    answers: VecDeque<ReplicaResponse>,
}

impl DiskStore {
    pub fn session(&self, id: &NodeId, user: &DiskUser) -> Result<DiskSession<'_>, DiskError> {
        let attached = self.attached(id).ok_or(DiskError::Away)?;
        let (directory, folder) = (attached.directory(), user.key.id());
        let mut open = attached.open.lock();
        directory.call(Op::Read, |dir| dir.check(&folder)).map_err(disk_denial)?;
        if open.sessions == 0 && directory.call(Op::Write, |dir| open.take_lock(dir))? {
            open.host = None;
            if let Err(error) = self.follow_charter(id, user, &directory) {
                open.token = None;
                open.release();
                return Err(error);
            }
        }
        open.sessions += 1;
        attached.activity.lock().0 += 1;
        drop(open);
        let writers = SecretKey::of_folder(&user.key).public();
        let right = Right::Write { writers, device: user.signer().id() };
        Ok(DiskSession { store: self, id: *id, folder, attached, right, answers: VecDeque::new() })
    }

    /// Takes what another member has changed in the charter, or repairs it.
    fn follow_charter(
        &self,
        id: &NodeId,
        user: &DiskUser,
        disk: &Watched,
    ) -> Result<(), DiskError> {
        let backup = self.backup(id)?;
        let own = backup.charter.terms();
        let later = Charter::read(disk).filter(|found| {
            found.is_of(&user.key)
                && found.terms().id == own.id
                && found.terms().generation > own.generation
        });
        match later {
            Some(found)
                if backup.location.is_on_network() && found.signed_by() != user.signer().id() =>
            {
                Err(disk_denial(TAKEN_OVER).into())
            }
            Some(found) if user.trusts(&found) => {
                self.change_backup(id, |backup| backup.charter = found.clone())
            }
            // It stays, because it may have the only code that the user has now.
            Some(_) => Ok(()),
            None => {
                // A disk that cannot be written is reported by the first write of the host.
                if let Err(denial) = backup.charter.write(disk) {
                    log::warn!("cannot repair the charter in {}: {denial}", disk.0.0.display());
                }
                Ok(())
            }
        }
    }

    /// Does one step of the housekeeping. Returns whether another one is due.
    pub fn tidy(&self, id: &NodeId, user: &DiskUser) -> Result<bool, DiskError> {
        let session = self.session(id, user)?;
        let known = self.backup(id)?.state;
        let (has_more, state) =
            session.with_host(|host| Ok((host.tidy(unix_ms())?, host.state)))?;
        if (state.damaged_ms, state.missing) != (known.damaged_ms, known.missing) {
            self.save(|_| {})?;
        }
        let directory = session.attached.directory();
        directory.call(Op::Write, |dir| dir.repair_marker(&session.folder)).map_err(disk_denial)?;
        Ok(has_more)
    }

    /// Gives up the replaced versions that arrived after a time. Returns their size.
    pub fn purge(
        &self,
        id: &NodeId,
        user: &DiskUser,
        since_ms: u64,
        dry_run: bool,
    ) -> Result<u64, DiskError> {
        let session = self.session(id, user)?;
        Ok(session.with_host(|host| Ok(host.purge(since_ms, dry_run, unix_ms())))??)
    }
}

impl DiskSession<'_> {
    pub(super) fn with_host<T>(
        &self,
        run: impl FnOnce(&mut Host) -> Result<T, Denial>,
    ) -> Result<T, Denial> {
        let open = &mut *self.attached.open.lock();
        let state = self.store.host_state(&self.id).ok_or(Denial::Declined)?;
        let host = match &mut open.host {
            Some(host) => host,
            closed => {
                let mut host = Host::open(Arc::new(self.attached.directory()), state)?;
                host.sync();
                closed.insert(host)
            }
        };
        // Another member may have counted more time.
        host.state = HostState { age_s: host.state.age_s.max(state.age_s), ..state };
        let result = run(host);
        self.store.keep_host_state(&self.id, host.state);
        self.attached.activity.lock().1 = Some(host.bytes());
        result
    }

    /// Replaces the charter, first on the disk.
    pub(super) fn amend(&self, charter: &Charter) -> Result<(), DiskError> {
        charter.write(&self.attached.directory())?;
        self.store.change_backup(&self.id, |backup| backup.charter = charter.clone())
    }
}

impl DiskStore {
    fn host_state(&self, id: &NodeId) -> Option<HostState> {
        let mut state = self.state.lock();
        state.count_ages();
        let backup = state.list.backups.get(id)?;
        let terms = backup.charter.terms();
        Some(HostState { keep_s: terms.keep_s, max_bytes: terms.max_bytes, ..backup.state })
    }

    fn keep_host_state(&self, id: &NodeId, new: HostState) {
        if let Some(backup) = self.state.lock().list.backups.get_mut(id) {
            backup.state = HostState { age_s: new.age_s.max(backup.state.age_s), ..new };
        }
    }
}

impl ReplicaConversation for DiskSession<'_> {
    fn send(&mut self, request: ReplicaRequest) -> Result<(), ReplicaError> {
        let answer = self.with_host(|host| Ok(host.answer(request, self.right, unix_ms())))?;
        self.answers.push_back(answer);
        Ok(())
    }

    fn receive(&mut self) -> Result<ReplicaResponse, ReplicaError> {
        self.answers.pop_front().ok_or(ReplicaError::Protocol)
    }
}

impl Drop for DiskSession<'_> {
    fn drop(&mut self) {
        let mut open = self.attached.open.lock();
        open.sessions -= 1;
        if open.sessions == 0 {
            // After a failure, the next session reads what is really on the disk, and reports it.
            open.host.take_if(|host| {
                host.sync();
                host.obstacle().is_some()
            });
            open.release();
        }
        self.attached.activity.lock().0 -= 1;
    }
}
