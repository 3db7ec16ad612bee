//! A host, and a writer that does exactly what a test says.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use kith_mesh::seeded_rng::SeededRng;
use sha2::{Digest, Sha256};

use super::memory::Memory;
use crate::entry::{Content, Entry, Kind};
use crate::event::FileState;
use crate::layout::Part;
use crate::replica::archive::{Archive, Moment};
use crate::replica::cipher::{Cipher, Sealer, chunked_id};
use crate::replica::code::RecoveryCode;
use crate::replica::host::{Host, HostState};
use crate::replica::job::{Done, Draft, GrantPlan, LocalFiles, ReplicaJob, Task};
use crate::replica::keys::{SecretKey, public_keys};
use crate::replica::protocol::{
    ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse, ReplicaSummary, Right,
};
use crate::replica::record::{
    Condition, LogRecord, PathChange, RecordContent, RecordHeader, StoredEntry,
};
use crate::replica::recovery::{RecoveryError, RecoveryTarget};
use crate::replica::{FORMAT, Keyring, LogPosition, decode, encode};
use crate::{FolderKey, Version};

pub const KEY: FolderKey = FolderKey::Write([7; 32]);
pub const KEEP_S: u32 = 1_000;
pub const PIECE: usize = 128 << 10;

pub type Files = BTreeMap<String, Vec<u8>>;

pub fn code() -> RecoveryCode {
    RecoveryCode::new(&KEY, [9; 32])
}

fn device() -> SecretKey {
    SecretKey::from_seed(&[1; 32])
}

pub fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut rng = SeededRng::new(seed);
    (0..length).map(|_| rng.below(256) as u8).collect()
}

fn list_of(bytes: &[u8]) -> Vec<u8> {
    bytes.chunks(PIECE).flat_map(Sha256::digest).collect()
}

pub fn content_of(bytes: &[u8]) -> Content {
    let hash =
        if bytes.len() > PIECE { Sha256::digest(list_of(bytes)) } else { Sha256::digest(bytes) };
    Content { bytes: bytes.len() as u64, hash: hash.into() }
}

struct OneFile<'a>(&'a [u8]);

impl LocalFiles for OneFile<'_> {
    fn read(&self, _: &FileState, part: Part) -> Option<Vec<u8>> {
        let Part::Piece(piece) = part else { return Some(list_of(self.0)) };
        self.0.chunks(PIECE).nth(piece as usize).map(Vec::from)
    }
}

struct Recovered(Files);

impl RecoveryTarget for Recovered {
    fn put(&mut self, path: &str, _: &Entry, _: u32, bytes: Option<&[u8]>) -> bool {
        self.0.entry(path.into()).or_default().extend(bytes.unwrap_or(b"damaged"));
        true
    }
}

pub struct Bench {
    pub host: Host,
    pub disk: Arc<Memory>,
    pub unix_ms: u64,
    pub right: Right,
    /// The acknowledged files, and their states.
    pub files: Files,
    pub states: BTreeMap<String, PathChange>,
    /// All requests and their answers.
    pub transcript: Vec<(ReplicaRequest, ReplicaResponse)>,
    keyring: Keyring,
    answers: VecDeque<ReplicaResponse>,
}

impl ReplicaConversation for Bench {
    fn send(&mut self, request: ReplicaRequest) -> Result<(), ReplicaError> {
        let answer = self.ask(request);
        self.answers.push_back(answer);
        Ok(())
    }

    fn receive(&mut self) -> Result<ReplicaResponse, ReplicaError> {
        Ok(self.answers.pop_front().unwrap())
    }
}

impl Default for Bench {
    fn default() -> Bench {
        Bench::new()
    }
}

impl Bench {
    /// A replica with its first key record.
    pub fn new() -> Bench {
        let disk = Arc::new(Memory::default());
        let mut bench = Bench {
            host: Host::open(disk.clone(), HostState { keep_s: KEEP_S, ..HostState::default() })
                .unwrap(),
            disk,
            unix_ms: 1_000,
            right: Right::Write {
                writers: SecretKey::of_folder(&KEY).public(),
                device: NodeId::of_key(&device().public()),
            },
            files: Files::new(),
            states: BTreeMap::new(),
            transcript: Vec::new(),
            keyring: Keyring::default(),
            answers: VecDeque::new(),
        };
        bench.rekey().unwrap();
        bench
    }

    pub fn ask(&mut self, request: ReplicaRequest) -> ReplicaResponse {
        let answer = self.host.answer(decode(&encode(&request)).unwrap(), self.right, self.unix_ms);
        self.transcript.push((request, answer.clone()));
        answer
    }

    pub fn summary(&self) -> ReplicaSummary {
        self.host.summary(self.unix_ms).unwrap()
    }

    pub fn reopen(&mut self) {
        self.host = Host::open(self.disk.clone(), self.host.state).unwrap();
        self.host.sync();
    }

    /// Lets the replica run.
    pub fn pass(&mut self, seconds: u32) -> Result<(), ReplicaError> {
        self.host.state.age_s += seconds;
        self.unix_ms += u64::from(seconds) * 1_000;
        while self.host.tidy(self.unix_ms)? {}
        Ok(())
    }

    fn run(&mut self, task: Task, file: &[u8]) -> Result<Done, ReplicaError> {
        let listed = public_keys(&KEY, code().key().public());
        let keyring = Arc::new(self.keyring.clone());
        let job = ReplicaJob {
            number: 1,
            replica: NodeId([2; 32]),
            key: KEY,
            task,
            name: "notes".into(),
            listed,
            keyring,
        };
        let seed = Sha256::digest(encode(&self.transcript.len())).into();
        let done = job.run(self, &OneFile(file), None, &device(), seed);
        self.answers.clear();
        done
    }

    fn append(
        &mut self,
        changes: Vec<PathChange>,
        base: u64,
        grants: Option<GrantPlan>,
    ) -> Result<(), ReplicaError> {
        let position = LogPosition { head: self.summary().head, base, ..LogPosition::at(0) };
        let draft = Draft {
            changes,
            recorder: None,
            attributes: Vec::new(),
            position,
            base,
            digest: 0,
            grants,
        };
        let Done::Log(page) = self.run(Task::Append(draft), &[])? else { panic!("no page") };
        self.keyring = page.keyring;
        Ok(())
    }

    pub fn rekey(&mut self) -> Result<(), ReplicaError> {
        let plan = GrantPlan { new_key: true, devices: BTreeSet::new(), barred: BTreeSet::new() };
        self.append(Vec::new(), self.summary().base, Some(plan))
    }

    pub fn checkpoint(&mut self) -> Result<(), ReplicaError> {
        let base = self.summary().head.next;
        self.rekey()?;
        self.append(self.states.values().cloned().collect(), base, None)
    }

    pub fn upload(&mut self, bytes: &[u8]) -> Result<Done, ReplicaError> {
        let file = FileState {
            folder: KEY.id(),
            path: "any".into(),
            content: content_of(bytes),
            stamp: None,
        };
        self.run(Task::Upload(vec![(file, None)]), bytes)
    }

    pub fn save(&mut self, path: &str, bytes: &[u8]) -> Result<(), ReplicaError> {
        let key = self.keyring.current().unwrap();
        let key = if bytes.len() > PIECE { chunked_id(key) } else { key };
        if !bytes.is_empty() {
            assert_eq!(self.upload(bytes)?, Done::Uploaded(vec![Ok(key)]));
        }
        let kind = Kind::File { content: content_of(bytes), executable: false };
        let entry = Entry {
            version: Version::of_unknown_origin(&kind),
            kind,
            modified_ns: 0,
            by: Text::first_of("laptop"),
        };
        let change =
            (Text::first_of(path), StoredEntry { entry, key, condition: Condition::Sound });
        self.append(vec![change.clone()], self.summary().base, None)?;
        self.states.insert(path.into(), change);
        self.files.insert(path.into(), bytes.into());
        Ok(())
    }

    pub fn cipher(&self) -> Cipher {
        Cipher::new(&self.keyring.keys[&self.keyring.current().unwrap()], KEY.id())
    }

    /// Appends an empty record after changing it at will.
    pub fn craft(
        &mut self,
        change: impl FnOnce(&mut RecordHeader, &mut RecordContent),
    ) -> ReplicaResponse {
        let writers = SecretKey::of_folder(&KEY);
        let mut header = RecordHeader {
            format: FORMAT,
            folder: KEY.id(),
            after: self.summary().head,
            base: self.summary().base,
            writers: writers.public(),
            device: device().public(),
            key: self.keyring.current().unwrap(),
            grants: List::default(),
            roots: List::default(),
        };
        let mut content = RecordContent::default();
        change(&mut header, &mut content);
        let record = LogRecord::new(
            header,
            &content,
            &self.cipher(),
            [&writers, &device()],
            &mut Sealer::new([3; 32]),
        );
        self.ask(ReplicaRequest::Append(Box::new(record)))
    }

    /// The files at a time, and whether the log was whole.
    pub fn recover(&mut self, at_ms: Option<u64>) -> Result<(Files, bool), RecoveryError> {
        let moment =
            at_ms.map_or(Moment::Latest, |at_ms| Moment::Time { at_ms, now_ms: self.unix_ms });
        let mut recovery = Archive::open(self, &code())?.state(self, moment)?;
        let mut files = Recovered(Files::new());
        recovery.write(self, &mut files, |_| true)?;
        Ok((files.0, recovery.is_whole && recovery.is_dated))
    }

    #[track_caller]
    pub fn check_recovers(&mut self, at_ms: Option<u64>, expected: &Files) {
        let (files, is_whole) = self.recover(at_ms).unwrap();
        assert!(is_whole && files == *expected, "whole: {is_whole}, {:?}", files.keys());
    }
}
