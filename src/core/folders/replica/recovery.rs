//! Reads a folder from a replica with nothing but the recovery code.

use super::code::RecoveryCode;
use super::download::{Download, StoredPart};
use super::job::LocalFiles;
use super::ledger::{Ledger, Slot};
use super::log::{Keyring, LogReader, Position};
use super::protocol::{Conversation, Denial, ReplicaError};
use super::record::{Condition, StoredEntry};
use crate::folders::conflict_path;
use crate::folders::entry::Entry;
use crate::folders::index::FolderPath;
use crate::folders::layout::Part;

/// Number of paths and pieces that are planned at once.
const PLANNED_MAX: usize = 1 << 16;

/// Why nothing can be recovered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecoveryError {
    /// The conversation has failed.
    #[error(transparent)]
    Replica(ReplicaError),
    /// The log is empty.
    #[error("the replica has no records: nothing was uploaded, or its log is lost")]
    Empty,
    /// The code opens no key record.
    #[error("the recovery code does not belong to this replica")]
    WrongCode,
    /// The time is before the oldest state, which has this time in Unix milliseconds.
    #[error("the replica's history does not go back that far")]
    TooEarly(u64),
}

impl From<ReplicaError> for RecoveryError {
    fn from(error: ReplicaError) -> RecoveryError {
        match error {
            ReplicaError::Denied(Denial::NoAccess) => RecoveryError::WrongCode,
            error => RecoveryError::Replica(error),
        }
    }
}

/// Takes the recovered paths, one after the other.
pub trait RecoveryTarget {
    /// Takes a piece of a file, in order, or a path without content as an empty piece 0. `bytes` is none if the piece is
    /// damaged. Returns whether to go on.
    fn put(&mut self, path: &str, entry: &Entry, piece: u32, bytes: Option<&[u8]>) -> bool;
}

/// The state of a folder at one time.
pub struct Recovery {
    log: LogReader,
    ledger: Ledger,
    /// When the replica received the last change in it, Unix milliseconds.
    pub changed_ms: u64,
    /// False if records are damaged or need a newer code, so that files may be missing or outdated.
    pub is_whole: bool,
}

struct NoFiles;

impl LocalFiles for NoFiles {}

impl Recovery {
    /// Reads the state at a time by the replica's clock, or the latest one.
    pub fn open(
        replica: &mut dyn Conversation,
        code: &RecoveryCode,
        at_ms: Option<u64>,
    ) -> Result<Recovery, RecoveryError> {
        let summary = replica.summary()?;
        let end = summary.head.next;
        if end == 0 {
            return Err(RecoveryError::Empty);
        }
        let mut log = LogReader::new(Keyring::default(), code.anchor(), code.key(), None);
        log.read_keys(replica, 0)?;
        let mut recovery =
            Recovery { log, ledger: Ledger::default(), changed_ms: 0, is_whole: true };
        if at_ms.is_none() && recovery.read(replica, summary.base..end, u64::MAX)?.is_whole() {
            return Ok(recovery);
        }
        // The history may have what a damaged record had repeated.
        let position = recovery.read(replica, summary.first..end, at_ms.unwrap_or(u64::MAX))?;
        if recovery.log.ciphers.keyring.keys.is_empty() {
            return Err(RecoveryError::WrongCode);
        }
        if at_ms.is_some() && (position.head.next == summary.first || position.base < summary.first)
        {
            return Err(RecoveryError::TooEarly(recovery.oldest_ms(replica, summary.first)?));
        }
        Ok(Recovery { is_whole: position.is_whole(), ..recovery })
    }

    fn read(
        &mut self,
        replica: &mut dyn Conversation,
        numbers: std::ops::Range<u64>,
        until_ms: u64,
    ) -> Result<Position, ReplicaError> {
        self.ledger = Ledger::default();
        let removed =
            self.log.ciphers.keyring.latest.clone().map(|latest| latest.barred).unwrap_or_default();
        let position = self.log.visit(replica, numbers, until_ms, |record| {
            if !record.content.changes.is_empty() || self.changed_ms == 0 {
                self.changed_ms = record.at_ms;
            }
            for (path, mut stored) in record.content.changes.into_vec() {
                if stored.condition == Condition::Sound && removed.contains(&record.signer) {
                    stored.condition = Condition::Unvouched;
                }
                self.ledger.set(&path, &Slot { number: record.number, stored }, record.at_ms);
            }
        })?;
        if position.is_whole() {
            self.ledger.rebase(position.base);
        }
        Ok(position)
    }

    /// The time of the first record whose base has not expired.
    fn oldest_ms(&self, replica: &mut dyn Conversation, first: u64) -> Result<u64, ReplicaError> {
        let mut from = first;
        loop {
            let page = self.log.page(replica, from, false)?;
            from = page.last().ok_or(ReplicaError::Damaged)?.record.number() + 1;
            if let Some(oldest) = page.iter().find(|dated| dated.record.header.base >= first) {
                return Ok(oldest.at_ms);
            }
        }
    }

    /// What exists in this state, by path.
    pub fn paths(&self) -> impl Iterator<Item = (FolderPath, StoredEntry)> {
        paths(&self.ledger)
    }

    /// The paths that are as a removed device has left them, as far as the log knows of removals.
    pub fn unvouched(&self) -> impl Iterator<Item = FolderPath> {
        self.ledger
            .after("")
            .filter(|(_, slot)| slot.stored.condition == Condition::Unvouched)
            .map(|(path, _)| path)
    }

    /// Fetches everything.
    pub fn write(
        &mut self,
        replica: &mut dyn Conversation,
        target: &mut dyn RecoveryTarget,
    ) -> Result<(), ReplicaError> {
        let mut download = Download { replica, ciphers: &mut self.log.ciphers, files: &NoFiles };
        let mut paths = paths(&self.ledger).peekable();
        let mut goes_on = true;
        while goes_on && paths.peek().is_some() {
            let mut files = Vec::new();
            let mut owners = Vec::new();
            let mut parts = Vec::new();
            while parts.len() < PLANNED_MAX
                && let Some((path, stored)) = paths.next()
            {
                let Some(content) = stored.content() else {
                    if !target.put(
                        &path,
                        &stored.entry,
                        0,
                        (stored.condition != Condition::Lost).then_some(&[]),
                    ) {
                        return Ok(());
                    }
                    continue;
                };
                for piece in 0..content.pieces() {
                    parts.push(StoredPart { key: stored.key, content, part: Part::Piece(piece) });
                    owners.push((files.len(), piece));
                }
                files.push((path, stored.entry));
            }
            download.parts(&parts, &mut |at, bytes| {
                let (file, piece) = owners[at];
                let (path, entry) = &files[file];
                goes_on = target.put(path, entry, piece, bytes.as_deref().ok());
                goes_on
            })?;
        }
        Ok(())
    }
}

/// A file in the place of a directory gets the name of a conflict copy, as it would on a member.
fn paths(ledger: &Ledger) -> impl Iterator<Item = (FolderPath, StoredEntry)> {
    let live = ledger.after("").filter(|(_, slot)| slot.stored.entry.kind.is_live());
    live.map(|(path, Slot { stored, .. })| {
        let Entry { kind, by, modified_ns, .. } = &stored.entry;
        if !kind.has_content() || !ledger.has_below(&path) {
            return (path, stored);
        }
        let mut names = (0..).map(|more| conflict_path(&path, by, *modified_ns, more));
        let free = names.find(|name| ledger.get(name).is_none()).expect("numbers outlast paths");
        (free.into(), stored)
    })
}
