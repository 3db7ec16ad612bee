//! Sends a replica the content that it lacks. No record names that content yet, so an interruption changes nothing.

use std::collections::BTreeSet;

use kith_base::wire::bounded::{Blob, List};

use super::cipher::{Cipher, KeyId, ObjectKind, ObjectName, Sealer};
use super::download::bundles;
use super::job::LocalFiles;
use super::log::Ciphers;
use super::packs::ITEM_HEADER_BYTES;
use super::protocol::{Object, ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse};
use crate::event::FileState;
use crate::layout::Part;

/// At most this many pieces and bytes are read and hashed together.
const READ_AT_ONCE: (usize, u32) = (32, 2 << 20);
/// A request is sent once its objects have this many bytes.
const PUT_BYTES: usize = 128 << 10;
const UNANSWERED_MAX: usize = 128;

/// Why a file was not uploaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skipped {
    /// It cannot be read, or differs from its entry.
    Unreadable,
    /// The replica has no room for it.
    NoRoom,
}

/// An object to upload.
struct Planned {
    /// The index of its file.
    file: usize,
    part: Part,
    hash: [u8; 32],
    name: ObjectName,
    children: Vec<ObjectName>,
}

pub(super) struct Upload<'a> {
    replica: &'a mut dyn ReplicaConversation,
    disk: &'a dyn LocalFiles,
    sealer: Sealer,
    cipher: Cipher,
    files: &'a [(FileState, Option<KeyId>)],
    results: Vec<Result<KeyId, Skipped>>,
    room: u64,
    sent: BTreeSet<ObjectName>,
    unsent: Vec<Object>,
    unanswered: usize,
}

impl Upload<'_> {
    /// Uploads files, each with the key under which its content may be stored already. Returns the key of each. New content
    /// is never named under an old key, because a holder of that key could then confirm guesses.
    pub fn run(
        replica: &mut dyn ReplicaConversation,
        ciphers: &mut Ciphers,
        disk: &dyn LocalFiles,
        sealer: Sealer,
        files: &[(FileState, Option<KeyId>)],
    ) -> Result<Vec<Result<KeyId, Skipped>>, ReplicaError> {
        let current = ciphers.keyring.current().ok_or(ReplicaError::Locked)?;
        let cipher = ciphers.get(&current).ok_or(ReplicaError::Locked)?.clone();
        let mut names = Vec::new();
        let mut plans = Vec::new();
        for (at, (file, known)) in files.iter().enumerate() {
            names.push(
                ciphers
                    .get(&known.unwrap_or(current))
                    .ok_or(ReplicaError::Locked)?
                    .root(&file.content),
            );
            // Asking for the pieces of new content at once saves a round trip.
            plans.push(known.is_none().then(|| plan(at, file, &cipher, disk)).flatten());
        }
        names.extend(plans.iter().flatten().flatten().flat_map(|object| &object.children));
        replica.send(ReplicaRequest::Summary)?;
        replica.send_has(&names)?;
        let room = replica.receive_summary()?.room;
        let has = replica.receive_has(&names)?;
        let results = vec![Ok(current); files.len()];
        let mut upload = Upload {
            replica,
            disk,
            sealer,
            cipher,
            files,
            results,
            room,
            sent: BTreeSet::new(),
            unsent: Vec::new(),
            unanswered: 0,
        };
        upload.note_stored(&names, &has);
        let mut objects = Vec::new();
        for (at, planned) in plans.into_iter().enumerate() {
            if has[at] {
                upload.results[at] = Ok(files[at].1.unwrap_or(current));
            } else {
                objects.extend(upload.missing(at, planned)?);
            }
        }
        for bundle in bundles(
            &objects,
            |object| files[object.file].0.content.part_bytes(object.part),
            READ_AT_ONCE,
        ) {
            upload.send(bundle)?;
        }
        if upload.results.contains(&Err(Skipped::NoRoom)) {
            // An empty request tells the replica that it is full.
            upload.replica.send(ReplicaRequest::Put(List::default()))?;
            upload.unanswered += 1;
        }
        upload.flush(0)?;
        Ok(upload.results)
    }

    fn note_stored(&mut self, names: &[ObjectName], has: &[bool]) {
        self.sent.extend(names.iter().zip(has).filter(|(_, has)| **has).map(|(name, _)| *name));
    }

    /// The objects of a file that the replica lacks.
    fn missing(
        &mut self,
        at: usize,
        mut planned: Option<Vec<Planned>>,
    ) -> Result<Vec<Planned>, ReplicaError> {
        let file = &self.files[at].0;
        if planned.is_none() {
            planned = plan(at, file, &self.cipher, self.disk);
            let pieces =
                Vec::from_iter(planned.iter().flatten().flat_map(|object| object.children.clone()));
            let has = self.replica.has(&pieces)?;
            self.note_stored(&pieces, &has);
        }
        let Some(mut objects) = planned else {
            self.results[at] = Err(Skipped::Unreadable);
            return Ok(Vec::new());
        };
        objects.retain(|object| !self.sent.contains(&object.name));
        // The beginning of a file that does not fit would use up the room of all others.
        let bytes: u64 =
            objects.iter().map(|object| u64::from(file.content.part_bytes(object.part))).sum();
        if objects.len() > 1 && bytes + bytes / 16 > self.room {
            self.results[at] = Err(Skipped::NoRoom);
        }
        Ok(objects)
    }

    fn send(&mut self, bundle: &[Planned]) -> Result<(), ReplicaError> {
        let due = Vec::from_iter(bundle.iter().filter(|object| self.results[object.file].is_ok()));
        let texts = Vec::from_iter(due.iter().map(|object| {
            self.disk.read(&self.files[object.file].0, object.part).unwrap_or_default()
        }));
        let hashes = Vec::from_iter(due.iter().map(|object| object.hash));
        let matching =
            self.disk.have_hashes(&Vec::from_iter(texts.iter().map(Vec::as_slice)), &hashes);
        for ((object, text), matches) in due.into_iter().zip(&texts).zip(matching) {
            if self.sent.contains(&object.name) || self.results[object.file].is_err() {
                continue;
            }
            if !matches {
                self.results[object.file] = Err(Skipped::Unreadable);
                continue;
            }
            let sealed = self.sealer.seal(&self.cipher, &object.name, text);
            let bytes = ITEM_HEADER_BYTES + size_of_val(&*object.children) + sealed.len();
            let Some(room) = self.room.checked_sub(bytes as u64) else {
                self.results[object.file] = Err(Skipped::NoRoom);
                continue;
            };
            self.room = room;
            self.sent.insert(object.name);
            let sealed = Blob::new(sealed).expect("the longest piece fits");
            self.unsent.push(Object {
                name: object.name,
                children: List::first_of(object.children.clone()),
                sealed,
            });
            if self.unsent.iter().map(|object| object.sealed.len()).sum::<usize>() >= PUT_BYTES {
                self.flush(UNANSWERED_MAX)?;
            }
        }
        Ok(())
    }

    /// Sends the collected objects, and waits until at most so many requests are unanswered.
    fn flush(&mut self, unanswered_max: usize) -> Result<(), ReplicaError> {
        if !self.unsent.is_empty() {
            let objects = List::new(std::mem::take(&mut self.unsent))
                .expect("the shortest objects fill a request first");
            self.replica.send(ReplicaRequest::Put(objects))?;
            self.unanswered += 1;
        }
        while self.unanswered > unanswered_max {
            match self.replica.receive()? {
                ReplicaResponse::Stored => self.unanswered -= 1,
                other => return Err(other.unexpected()),
            }
        }
        Ok(())
    }
}

/// The distinct objects of a file, its root last. None if its list cannot be read.
fn plan(
    at: usize,
    file: &FileState,
    cipher: &Cipher,
    disk: &dyn LocalFiles,
) -> Option<Vec<Planned>> {
    let content = file.content;
    let root = Planned {
        file: at,
        part: Part::Piece(0),
        hash: content.hash,
        name: cipher.root(&content),
        children: Vec::new(),
    };
    if content.pieces() == 1 {
        return Some(vec![root]);
    }
    let list = disk.read(file, Part::List)?;
    let mut seen = BTreeSet::new();
    let pieces = (0..).zip(list.as_chunks().0).filter(|(_, hash)| seen.insert(**hash));
    let mut objects = Vec::from_iter(pieces.map(|(piece, hash)| Planned {
        file: at,
        part: Part::Piece(piece),
        hash: *hash,
        name: cipher.name(ObjectKind::Piece, hash),
        children: Vec::new(),
    }));
    let children = objects.iter().map(|object| object.name).collect();
    objects.push(Planned { part: Part::List, children, ..root });
    Some(objects)
}
