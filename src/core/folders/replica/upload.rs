//! Sends a replica the content that it lacks. No record names that content yet, so an interruption changes nothing.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kith_base::wire::bounded::{Blob, List};

use super::RecentObjects;
use super::chunks::Table;
use super::cipher::{Cipher, KeyId, ObjectName, Sealer, chunked_id};
use super::cutting::{Cutting, READ_AT_ONCE};
use super::download::bundles;
use super::job::LocalFiles;
use super::log::Ciphers;
use super::packs::ITEM_HEADER_BYTES;
use super::protocol::{Object, ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse};
use crate::event::FileState;
use crate::layout::Part;

/// A request is sent once its objects have this many bytes.
const PUT_BYTES: usize = 128 << 10;
const UNANSWERED_MAX: usize = 128;
/// The replica is asked which chunks it lacks once they have this many bytes.
const QUESTION_BYTES: usize = 2 << 20;
/// Number of such questions that stay open, on a line and on a disk. The chunks of one are on their
/// way while the next is answered. A disk answers none while it syncs a pack.
const QUESTIONS_AHEAD: [usize; 2] = [2, 8];

/// Why a file was not uploaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skipped {
    /// It cannot be read, or differs from its entry.
    Unreadable,
    /// The replica has no room for it.
    NoRoom,
}

/// An object before it is encrypted.
struct Plain {
    /// The index of its file.
    file: usize,
    name: ObjectName,
    children: Vec<ObjectName>,
    text: Vec<u8>,
}

fn bytes_of<'a>(objects: impl IntoIterator<Item = &'a Plain>) -> usize {
    objects.into_iter().map(|object| object.text.len()).sum()
}

/// The most that so many bytes take on the replica, with their padding.
fn stored_bytes(plain: u64) -> u64 {
    plain + plain / 16
}

pub(super) struct Upload<'a> {
    replica: &'a mut dyn ReplicaConversation,
    disk: &'a dyn LocalFiles,
    recent: &'a RecentObjects,
    sealer: Sealer,
    cipher: &'a Cipher,
    files: &'a [(FileState, Option<KeyId>)],
    results: Vec<Result<KeyId, Skipped>>,
    room: u64,
    sent: BTreeSet<ObjectName>,
    /// Objects that the replica may have: those for the next question, and those of the open ones.
    unasked: Vec<Plain>,
    asked: VecDeque<Vec<Plain>>,
    unsent: Vec<Object>,
    unanswered: usize,
}

impl Upload<'_> {
    /// Uploads files, each with the key under which its content may be stored already. Returns the key of each. New content
    /// is never named under an old key, because a holder of that key could then confirm guesses.
    pub fn run(
        replica: &mut dyn ReplicaConversation,
        ciphers: &mut Ciphers,
        (disk, recent): (&dyn LocalFiles, &RecentObjects),
        sealer: Sealer,
        files: &[(FileState, Option<KeyId>)],
    ) -> Result<Vec<Result<KeyId, Skipped>>, ReplicaError> {
        let current = ciphers.keyring.current().ok_or(ReplicaError::Locked)?;
        let cipher = &ciphers.get(&chunked_id(current)).ok_or(ReplicaError::Locked)?.clone();
        let is_long = |at: &usize| files[*at].0.content.pieces() > 1;
        let new_key = |at: usize| if is_long(&at) { chunked_id(current) } else { current };
        let key = |at: usize| files[at].1.unwrap_or(new_key(at));
        let roots =
            (0..files.len()).map(|at| Some(ciphers.get(&key(at))?.root(&files[at].0.content)));
        let roots: Vec<_> = roots.collect::<Option<_>>().ok_or(ReplicaError::Locked)?;
        replica.send(ReplicaRequest::Summary)?;
        replica.send_has(&roots)?;
        let room = replica.receive_summary()?.room;
        let has = replica.receive_has(&roots)?;
        let results = (0..files.len()).map(|at| Ok(if has[at] { key(at) } else { new_key(at) }));
        let mut upload = Upload {
            replica,
            disk,
            recent,
            sealer,
            cipher,
            files,
            results: results.collect(),
            room,
            sent: BTreeSet::new(),
            unasked: Vec::new(),
            asked: VecDeque::new(),
            unsent: Vec::new(),
            unanswered: 0,
        };
        let (long, short): (Vec<_>, Vec<_>) =
            (0..files.len()).filter(|at| !has[*at]).partition(is_long);
        for bundle in bundles(&short, |at| files[*at].0.content.bytes as u32, READ_AT_ONCE) {
            upload.send_short(bundle)?;
        }
        long.into_iter().try_for_each(|at| upload.send_long(at))?;
        upload.finish()?;
        if upload.results.contains(&Err(Skipped::NoRoom)) {
            // An empty request tells the replica that it is full.
            upload.replica.send(ReplicaRequest::Put(List::default()))?;
            upload.unanswered += 1;
            upload.finish()?;
        }
        Ok(upload.results)
    }

    /// Sends files that have one piece.
    fn send_short(&mut self, bundle: &[usize]) -> Result<(), ReplicaError> {
        let files = Vec::from_iter(bundle.iter().map(|at| &self.files[*at].0));
        let texts = Vec::from_iter(
            files.iter().map(|file| self.disk.read(file, Part::Piece(0)).unwrap_or_default()),
        );
        let hashes = Vec::from_iter(files.iter().map(|file| file.content.hash));
        let matching =
            self.disk.have_hashes(&Vec::from_iter(texts.iter().map(Vec::as_slice)), &hashes);
        for ((&file, text), matches) in bundle.iter().zip(texts).zip(matching) {
            let name = self.cipher.root(&self.files[file].0.content);
            if matches || self.sent.contains(&name) {
                self.put(Plain { file, name, children: Vec::new(), text })?;
            } else {
                self.results[file] = Err(Skipped::Unreadable);
            }
        }
        self.keep_pace()
    }

    /// Sends the chunks of a file that the replica lacks, and then its table.
    fn send_long(&mut self, at: usize) -> Result<(), ReplicaError> {
        let file = &self.files[at].0;
        self.check_room(at)?;
        let mut cutting = Cutting::new(self.cipher, self.disk, file);
        while self.results[at].is_ok() {
            let Some(chunks) = cutting.next_chunks() else { break };
            for (name, text) in chunks {
                self.offer(Plain { file: at, name, children: Vec::new(), text })?;
            }
        }
        let Some(table) = cutting.finish() else {
            self.results[at] = self.results[at].and(Err(Skipped::Unreadable));
            return Ok(());
        };
        let children = distinct_chunks(&table).into_keys().collect();
        let name = self.cipher.root(&file.content);
        self.offer(Plain { file: at, name, children, text: table.write() })
    }

    /// Skips a file that does not fit, because its beginning would use up the room of all others.
    fn check_room(&mut self, at: usize) -> Result<(), ReplicaError> {
        let file = &self.files[at].0;
        let waiting = bytes_of(self.asked.iter().flatten().chain(&self.unasked)) as u64;
        if stored_bytes(file.content.bytes + waiting) <= self.room {
            return Ok(());
        }
        // The replica may have most of it. The table is kept, because this is tried again and
        // again.
        let root = self.cipher.root(&file.content);
        let known = self.recent.get(&root);
        let known = known.and_then(|root| Table::read(self.cipher, &file.content, &root));
        let Some(table) = known.or_else(|| Cutting::new(self.cipher, self.disk, file).table())
        else {
            self.results[at] = Err(Skipped::Unreadable);
            return Ok(());
        };
        self.recent.add(root, table.write().into());
        self.finish()?;
        let (names, lengths): (Vec<_>, Vec<_>) = distinct_chunks(&table).into_iter().unzip();
        let lacking = lengths.into_iter().zip(self.replica.has(&names)?).filter(|(_, has)| !has);
        if stored_bytes(lacking.map(|(bytes, _)| u64::from(bytes)).sum()) > self.room {
            self.results[at] = Err(Skipped::NoRoom);
        }
        Ok(())
    }

    /// Sends an object unless the replica says that it has it.
    fn offer(&mut self, object: Plain) -> Result<(), ReplicaError> {
        self.unasked.push(object);
        if bytes_of(&self.unasked) >= QUESTION_BYTES {
            self.ask()?;
            self.keep_pace()?;
        }
        Ok(())
    }

    fn ask(&mut self) -> Result<(), ReplicaError> {
        if !self.unasked.is_empty() {
            let names = List::new(self.unasked.iter().map(|object| object.name).collect());
            self.replica
                .send(ReplicaRequest::Has(names.expect("a long file fills a part of it")))?;
            self.asked.push_back(std::mem::take(&mut self.unasked));
        }
        Ok(())
    }

    fn put(&mut self, Plain { file, name, children, text }: Plain) -> Result<(), ReplicaError> {
        if self.sent.contains(&name) || self.results[file].is_err() {
            return Ok(());
        }
        let sealed = self.sealer.seal(self.cipher, &name, &text);
        let bytes = ITEM_HEADER_BYTES + size_of_val(&*children) + sealed.len();
        let Some(room) = self.room.checked_sub(bytes as u64) else {
            self.results[file] = Err(Skipped::NoRoom);
            return Ok(());
        };
        self.room = room;
        self.sent.insert(name);
        let sealed = Blob::new(sealed).expect("the longest chunk fits");
        self.unsent.push(Object { name, children: List::first_of(children), sealed });
        if self.unsent.iter().map(|object| object.sealed.len()).sum::<usize>() >= PUT_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    /// Sends the collected objects.
    fn flush(&mut self) -> Result<(), ReplicaError> {
        if !self.unsent.is_empty() {
            let objects = List::new(std::mem::take(&mut self.unsent))
                .expect("the shortest objects fill a request first");
            self.replica.send(ReplicaRequest::Put(objects))?;
            self.unanswered += 1;
        }
        Ok(())
    }

    /// Waits while too many requests are unanswered.
    fn keep_pace(&mut self) -> Result<(), ReplicaError> {
        self.receive_until(QUESTIONS_AHEAD[usize::from(self.replica.is_local())], UNANSWERED_MAX)
    }

    /// Waits until at most so many questions and other requests are unanswered.
    fn receive_until(&mut self, questions: usize, others: usize) -> Result<(), ReplicaError> {
        while self.asked.len() > questions || self.unanswered > others {
            match self.replica.receive()? {
                ReplicaResponse::Stored if self.unanswered > 0 => self.unanswered -= 1,
                ReplicaResponse::Has(has) => {
                    let asked = self.asked.pop_front().filter(|asked| asked.len() == has.len());
                    let objects = asked.ok_or(ReplicaError::Protocol)?.into_iter().zip(has.iter());
                    objects.filter(|(_, has)| !**has).try_for_each(|(one, _)| self.put(one))?;
                }
                other => return Err(other.unexpected()),
            }
        }
        Ok(())
    }

    /// Sends all that is left, and waits for all answers.
    fn finish(&mut self) -> Result<(), ReplicaError> {
        self.ask()?;
        self.receive_until(0, UNANSWERED_MAX)?;
        self.flush()?;
        self.receive_until(0, 0)
    }
}

/// The length of each chunk, by its name.
fn distinct_chunks(table: &Table) -> BTreeMap<ObjectName, u32> {
    table.chunks.iter().map(|chunk| (chunk.name, chunk.bytes())).collect()
}
