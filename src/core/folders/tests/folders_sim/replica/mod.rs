//! Encrypted replicas: the real host on a disk in memory.

mod files;
pub mod keeping;
mod laws;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, LazyLock};

use kith_folders::replica::archive::{Archive, Moment};
use kith_folders::replica::code::RecoveryCode;
use kith_folders::replica::host::{Host, HostState};
use kith_folders::replica::log_copy::LogCopy;
use kith_folders::replica::protocol::{
    Denial, ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse, ReplicaSummary,
    Right,
};
use kith_folders::replica::recovery::{Recovery, RecoveryError};
use kith_folders::replica::testing::memory::Memory;
use kith_mesh::seeded_rng::SeededRng;

use crate::world::KEY;

pub static CODE: LazyLock<RecoveryCode> = LazyLock::new(|| RecoveryCode::new(&KEY, [9; 32]));

pub struct Replica {
    pub host: Host,
    pub disk: Arc<Memory>,
    pub is_down: bool,
    /// The linked machines, each with the epoch of its link.
    pub links: BTreeMap<usize, u64>,
    /// Those that have used it on that link.
    pub users: BTreeSet<usize>,
    /// Number of `Put` requests after which each conversation breaks.
    pub puts_max: Option<usize>,
    /// Number of objects that it was sent.
    pub objects: usize,
    /// The names of those objects.
    pub names: std::collections::BTreeSet<[u8; 16]>,
    /// Number of records without keys that it has sent.
    pub records_sent: usize,
    /// The numbers of the records that have reached a member, or that one knows to be stored.
    pub delivered: BTreeSet<u64>,
    /// The copy of its log on each machine.
    pub copies: BTreeMap<usize, Arc<LogCopy>>,
    /// Whether a scenario has damaged its storage, which members cannot know at once.
    pub is_tampered: bool,
    /// How far its clock is ahead.
    pub skew_ms: i64,
    pub keeping: Option<keeping::Keeping>,
    /// Its recovery codes, the latest one last.
    pub codes: Vec<RecoveryCode>,
    /// The length of the log at the last trial recovery.
    recovered_at: u64,
}

impl Replica {
    pub fn new(state: HostState) -> Replica {
        let disk = Arc::new(Memory::default());
        Replica {
            host: Host::open(disk.clone(), state).unwrap(),
            disk,
            is_down: false,
            links: BTreeMap::new(),
            users: BTreeSet::new(),
            puts_max: None,
            objects: 0,
            names: Default::default(),
            records_sent: 0,
            delivered: BTreeSet::new(),
            copies: BTreeMap::new(),
            is_tampered: false,
            skew_ms: 0,
            keeping: None,
            codes: vec![*CODE],
            recovered_at: 0,
        }
    }

    pub fn summary(&self) -> ReplicaSummary {
        self.host.summary(0).unwrap()
    }

    pub fn copy_on(&mut self, i: usize) -> Arc<LogCopy> {
        self.copies
            .entry(i)
            .or_insert_with(|| Arc::new(LogCopy::new(Arc::new(Memory::default()))))
            .clone()
    }

    pub fn recovery(&mut self, moment: Moment) -> Result<Recovery, RecoveryError> {
        let codes = self.codes.clone();
        let session = &mut self.session(Ok(Right::Recover), 0);
        let opened = Vec::from_iter(codes.iter().map(|code| Archive::open(session, code)));
        let keys = |archive: &Archive| archive.keys().len();
        let best = opened.into_iter().max_by_key(|opened| opened.as_ref().map_or(0, keys));
        best.expect("there is a code")?.state(session, moment)
    }

    pub fn reopen(&mut self) {
        self.host = Host::open(self.disk.clone(), self.host.state).unwrap();
        self.host.sync();
    }

    /// Alters, cuts or removes a file, or removes all.
    pub fn damage(&mut self, rng: &mut SeededRng) {
        self.is_tampered = true;
        let files = &mut self.disk.lock().files;
        let Some(name) = files.keys().nth(rng.index(files.len())).cloned() else { return };
        let bytes = &mut files.get_mut(&name).unwrap().bytes;
        let at = rng.index(bytes.len());
        match rng.below(6) {
            0 => files.clear(),
            1 => _ = files.remove(&name),
            2 => bytes.truncate(at),
            _ => bytes.iter_mut().skip(at).take(4).for_each(|byte| *byte ^= 1),
        }
    }

    pub fn tidy(&mut self, unix_ms: u64) {
        for _ in 0..100 {
            let step = self.host.tidy(unix_ms);
            self.check_keeping();
            match step {
                Ok(true) => {}
                Ok(false) => return,
                Err(_) if self.is_tampered => return,
                Err(error) => return assert_eq!(self.disk.lock().changes_left, Some(0), "{error}"),
            }
        }
        let disk = self.disk.lock().clone();
        let files = Vec::from_iter(disk.files.iter().map(|(name, file)| (name, file.bytes.len())));
        panic!("the housekeeping never ends: {files:?}, unreadable: {:?}", disk.unreadable);
    }

    pub fn session(&mut self, right: Result<Right, Denial>, unix_ms: u64) -> Session<'_> {
        Session {
            replica: self,
            right,
            unix_ms,
            answers: VecDeque::new(),
            puts: 0,
            messages_left: usize::MAX,
        }
    }
}

pub struct Session<'a> {
    replica: &'a mut Replica,
    right: Result<Right, Denial>,
    unix_ms: u64,
    /// Each with the number of the record that its request appends.
    answers: VecDeque<(ReplicaResponse, Option<u64>)>,
    puts: usize,
    /// Number of requests and answers that pass before the stream breaks.
    pub messages_left: usize,
}

impl Session<'_> {
    fn pass(&mut self) -> Result<(), ReplicaError> {
        if self.messages_left == 0 || self.replica.puts_max.is_some_and(|max| self.puts > max) {
            return Err(ReplicaError::Connection("reset".into()));
        }
        self.messages_left -= 1;
        Ok(())
    }
}

impl ReplicaConversation for Session<'_> {
    fn send(&mut self, request: ReplicaRequest) -> Result<(), ReplicaError> {
        self.puts += usize::from(matches!(request, ReplicaRequest::Put(_)));
        self.pass()?;
        if let ReplicaRequest::Put(objects) = &request {
            self.replica.objects += objects.len();
            self.replica.names.extend(objects.iter().map(|object| object.name));
        }
        let appended = match &request {
            ReplicaRequest::Append(record) => Some(record.number()),
            _ => None,
        };
        let answer = match self.right.clone() {
            Ok(right) => self.replica.host.answer(request, right, self.unix_ms),
            Err(denial) => ReplicaResponse::Denied(denial),
        };
        self.answers.push_back((answer, appended));
        self.replica.check_keeping();
        // The housekeeping does not wait for the end of a conversation.
        if self.replica.keeping.is_some() && self.unix_ms % 2 == 1 {
            self.replica.tidy(self.unix_ms);
        }
        Ok(())
    }

    fn receive(&mut self) -> Result<ReplicaResponse, ReplicaError> {
        self.pass()?;
        let (answer, appended) =
            self.answers.pop_front().expect("a job waits only for what it has requested");
        match (&answer, &self.right) {
            (ReplicaResponse::Records(page), Ok(Right::Write { .. })) => {
                self.replica.records_sent +=
                    page.iter().filter(|one| one.record.header.grants.is_empty()).count();
                self.replica.delivered.extend(page.iter().map(|one| one.record.number()));
            }
            (ReplicaResponse::Summary(_), _) => self.replica.delivered.extend(appended),
            _ => {}
        }
        Ok(answer)
    }
}
