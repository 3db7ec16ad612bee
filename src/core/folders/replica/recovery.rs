//! Fetches one state of a folder from a replica.

use sha2::{Digest, Sha256};

use super::RecentObjects;
use super::download::{Download, StoredPart};
use super::job::LocalFiles;
use super::ledger::{Ledger, Slot};
use super::log::LogReader;
use super::protocol::{Denial, ReplicaConversation, ReplicaError};
use super::record::is_finished;
use super::record::{Condition, StoredEntry};
use crate::attributes::{Attributes, Twins, WantedAttributes};
use crate::conflict_path;
use crate::entry::{Entry, Kind};
use crate::index::{FolderPath, Seen};
use crate::layout::Part;

/// Number of paths and pieces that are planned at once.
const PLANNED_MAX: usize = 1 << 16;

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
    /// No state has a possible time.
    #[error("the replica's clock was wrong, or its records are damaged")]
    Undated,
    /// The log has no whole state with this number.
    #[error("the replica does not have the state after change {0}")]
    NoSuchChange(u64),
}

impl From<ReplicaError> for RecoveryError {
    fn from(error: ReplicaError) -> RecoveryError {
        match error {
            ReplicaError::Denied(Denial::NoAccess) => RecoveryError::WrongCode,
            error => RecoveryError::Replica(error),
        }
    }
}

/// What an earlier attempt has left of a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Present {
    /// The path needs nothing more.
    Settled,
    /// The hashes of its first pieces, which may be wrong.
    Pieces(Vec<[u8; 32]>),
}

/// The hash of a content that has these pieces.
pub fn hash_of_pieces(pieces: &[[u8; 32]]) -> [u8; 32] {
    if let [only] = pieces { *only } else { Sha256::digest(pieces.as_flattened()).into() }
}

/// Takes the recovered paths, one after the other.
pub trait RecoveryTarget {
    /// Looks at a path before it is fetched.
    fn present(&mut self, _path: &str, _entry: &Entry) -> Present {
        Present::Pieces(Vec::new())
    }

    /// Makes a path another name of a file that it has taken. If it returns false, the path is
    /// fetched.
    fn link(&mut self, _path: &str, _entry: &Entry, _twin: &str) -> bool {
        false
    }

    /// Takes a piece of a file, in order, or a path without content as an empty piece 0. `bytes` is none if the piece is
    /// damaged. Returns whether to go on.
    fn put(&mut self, path: &str, entry: &Entry, piece: u32, bytes: Option<&[u8]>) -> bool;
}

/// The state of a folder at one time.
pub struct Recovery {
    log: LogReader<'static>,
    ledger: Ledger,
    /// The number of its last record.
    pub change: u64,
    /// False if another state may be the one of the requested time.
    pub is_dated: bool,
    /// When the replica received the last change in it, Unix milliseconds.
    pub changed_ms: u64,
    /// False if records are damaged or need a newer code, so that files may be missing or outdated.
    pub is_whole: bool,
    /// False if its last writer had more to upload.
    pub is_finished: bool,
    /// False if no upload had finished by then.
    pub was_ever_finished: bool,
}

struct NoFiles;

impl LocalFiles for NoFiles {}

impl Recovery {
    pub(super) fn new(log: LogReader<'static>, change: u64, is_dated: bool) -> Recovery {
        Recovery {
            log,
            ledger: Ledger::default(),
            change,
            is_dated,
            changed_ms: 0,
            is_whole: false,
            is_finished: true,
            was_ever_finished: true,
        }
    }

    /// Reads the state from the records that begin with this number.
    pub(super) fn read(
        &mut self,
        replica: &mut dyn ReplicaConversation,
        from: u64,
    ) -> Result<(), ReplicaError> {
        self.ledger = Ledger::default();
        self.was_ever_finished = from > 0;
        let mut has_changes = false;
        let removed =
            self.log.ciphers.keyring.latest.clone().map(|latest| latest.barred).unwrap_or_default();
        let position = self.log.visit(replica, from..self.change + 1, |_, record| {
            let Some(record) = record else { return };
            has_changes |= !record.content.changes.is_empty();
            self.is_finished = is_finished(record.content.digest);
            self.was_ever_finished |= has_changes && self.is_finished;
            if !record.content.changes.is_empty()
                || self.changed_ms == 0
                || !record.content.attributes.is_empty()
            {
                self.changed_ms = record.at_ms;
            }
            self.ledger.set_attributes(record.number, &record.content);
            for (path, mut stored) in record.content.changes.into_vec() {
                if stored.condition == Condition::Sound && removed.contains(&record.signer) {
                    stored.condition = Condition::Unvouched;
                }
                self.ledger.set(&path, &Slot { number: record.number, stored }, record.at_ms);
            }
        })?;
        self.is_whole = position.is_whole();
        self.was_ever_finished |= self.is_finished;
        if self.is_whole {
            self.ledger.rebase(position.base, false);
        }
        Ok(())
    }

    /// What exists in this state, by path.
    pub fn paths(&self) -> impl Iterator<Item = (FolderPath, StoredEntry)> {
        paths(&self.ledger)
    }

    /// The paths that are as a removed device has left them, as far as the log knows of removals.
    pub fn unvouched(&self) -> impl Iterator<Item = FolderPath> {
        self.ledger
            .after("")
            .filter(|(_, slot)| {
                slot.stored.condition == Condition::Unvouched
                    && slot.stored.entry.kind != Kind::Directory
            })
            .map(|(path, _)| path)
    }

    /// The attributes of the wanted paths and of all directories but the root. Each directory comes
    /// after what is in it, because it may be closed to its owner, and its time changes with its
    /// names.
    pub fn attributes(
        &self,
        is_wanted: impl Fn(&str) -> bool,
    ) -> impl Iterator<Item = WantedAttributes> {
        let ledger = &self.ledger;
        let wanted = |path: FolderPath, attributes, version| WantedAttributes {
            path,
            attributes,
            version,
            twin: None,
            is_new: true,
        };
        let others = ledger.attributes_from("").filter(|(path, (_, own))| {
            (own.is_directory() || own.is_special() && is_wanted(path))
                && !path.is_empty()
                && ledger.has_use_for(path, own)
        });
        let others = Vec::from_iter(others.map(|(path, (_, own))| wanted(path.into(), own, None)));
        let files = self.paths().filter_map(move |(path, StoredEntry { entry, .. })| {
            let own = Attributes::of_file(&path, &entry.kind, |path| ledger.attributes(path));
            let attributes = own.filter(|_| is_wanted(&path))?;
            Some(wanted(path, attributes, Some(Seen::of(&entry))))
        });
        files.chain(others.into_iter().rev())
    }

    pub fn attributes_of_root(&self) -> Option<Attributes> {
        self.ledger.attributes("")
    }

    /// Fetches the wanted paths. Content that is marked as lost may have come back, so it is tried.
    pub fn write(
        &mut self,
        replica: &mut dyn ReplicaConversation,
        target: &mut dyn RecoveryTarget,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<(), ReplicaError> {
        let Recovery { log, ledger, .. } = self;
        let recent = &RecentObjects::default();
        let mut download = Download { replica, ciphers: &mut log.ciphers, files: &NoFiles, recent };
        let mut twins = Twins::default();
        let mut links = Vec::new();
        let firsts = paths(ledger).filter(|(path, stored)| {
            if !is_wanted(path) {
                return false;
            }
            let own = ledger.attributes(path);
            let twin = own.and_then(|own| twins.of(path, &own, &Seen::of(&stored.entry)));
            twin.map(|twin| links.push((path.clone(), stored.clone(), twin))).is_none()
        });
        if fetch(&mut download, target, firsts)? {
            links.retain(|(path, stored, twin)| !target.link(path, &stored.entry, twin));
            fetch(
                &mut download,
                target,
                links.into_iter().map(|(path, stored, _)| (path, stored)),
            )?;
        }
        Ok(())
    }
}

/// Hands paths to the target. Returns whether it goes on.
fn fetch(
    download: &mut Download,
    target: &mut dyn RecoveryTarget,
    paths: impl Iterator<Item = (FolderPath, StoredEntry)>,
) -> Result<bool, ReplicaError> {
    let mut paths = paths.peekable();
    let mut goes_on = true;
    while goes_on && paths.peek().is_some() {
        let mut files = Vec::new();
        let mut owners = Vec::new();
        let mut parts = Vec::new();
        while parts.len() < PLANNED_MAX
            && let Some((path, stored)) = paths.next()
        {
            let Present::Pieces(present) = target.present(&path, &stored.entry) else {
                continue;
            };
            let Some(content) = stored.entry.kind.content().filter(|content| content.bytes > 0)
            else {
                if !target.put(&path, &stored.entry, 0, Some(&[])) {
                    return Ok(false);
                }
                continue;
            };
            let list = StoredPart { key: stored.key, content, part: Part::List };
            for piece in first_needed(download, list, &present)?..content.pieces() {
                parts.push(StoredPart { part: Part::Piece(piece), ..list });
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
    Ok(goes_on)
}

/// The first piece that is not present. The last one is always fetched, which completes the file.
fn first_needed(
    download: &mut Download,
    list: StoredPart,
    present: &[[u8; 32]],
) -> Result<u32, ReplicaError> {
    let mut first = 0;
    if !present.is_empty() && list.content.pieces() > 1 {
        download.parts(&[list], &mut |_, list| {
            let wanted = list.iter().flat_map(|list| list.as_chunks::<32>().0);
            first =
                wanted.zip(present).take_while(|(wanted, found)| wanted == found).count() as u32;
            true
        })?;
    }
    Ok(first.min(list.content.pieces() - 1))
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
