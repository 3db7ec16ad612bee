//! What a member does in one conversation with a replica. A job has everything it needs, and changes no state but the
//! replica's and its copy of the log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use kith_base::wire::bounded::List;
use kith_mesh::NodeId;
use kith_mesh::access::ReplicaKeys;
use kith_pieces::sha256::{Method, digests};

use super::archive::Archive;
use super::attribute_history::AttributeHistory;
use super::cipher::{KeyId, Sealer, StorageKey};
use super::code::{RecoveryCode, anchor_of};
use super::dating::Dating;
use super::download::Download;
pub use super::download::{Flaw, StoredPart};
pub(crate) use super::history::LoggedVersion;
pub use super::history::ReplicaHistory;
use super::keys::{KeyGrant, PublicKey, SecretKey, shared_secret};
use super::log::{Keyring, LogPosition, LogReader, OpenRecord};
use super::log_copy::LogCopy;
use super::protocol::{
    DatedRecord, Greeting, ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse,
    ReplicaSummary, binding,
};
use super::record::{
    AttributeChange, Condition, ITEMS_MAX, LogHead, LogRecord, PathChange, RecordContent,
    RecordHeader, Recorder,
};
use super::recovery::RecoveryError;
use super::timeline::Timeline;
pub use super::upload::Skipped;
use super::upload::Upload;
use super::{FORMAT, RecentObjects};
use crate::FolderKey;
use crate::entry::Content;
use crate::event::FileState;
use crate::index::FolderPath;
use crate::layout::Part;

/// The folder on this disk. By default it is empty.
pub trait LocalFiles {
    /// A part of a file; none if the file has changed or cannot be read.
    fn read(&self, _file: &FileState, _part: Part) -> Option<Vec<u8>> {
        None
    }

    /// What jobs keep for later ones.
    fn recent(&self) -> Option<&RecentObjects> {
        None
    }

    /// Whether each text has its hash. The simulator's files have invented hashes.
    fn have_hashes(&self, texts: &[&[u8]], hashes: &[[u8; 32]]) -> Vec<bool> {
        digests(Method::best(), texts)
            .iter()
            .zip(hashes)
            .map(|(found, wanted)| found == wanted)
            .collect()
    }
}

/// A conversation to hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaJob {
    pub number: u64,
    pub replica: NodeId,
    pub key: FolderKey,
    pub task: Task,
    /// The folder's name.
    pub name: String,
    /// The public keys that the folder lists for the replica.
    pub listed: ReplicaKeys,
    /// The storage keys that are known so far.
    pub keyring: Arc<Keyring>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Read the next records. Ends in [`Done::Log`].
    Read {
        /// Where the last job has stopped; none to begin at the base.
        from: Option<LogPosition>,
        /// A state that the log has had.
        seen: LogHead,
        /// Whether it begins at the oldest record instead, which may have what a gap had repeated.
        with_history: bool,
        /// Whether it finds out which records the replica lacks, although this node has a copy.
        audits: bool,
        /// A recovery code that opens the keys which this node lacks.
        code: Option<RecoveryCode>,
    },
    /// Add a record. It must wait until the rows so far are saved. Ends in [`Done::Log`].
    Append(Draft),
    /// Upload files, each with the key that its content had before.
    Upload(Vec<(FileState, Option<KeyId>)>),
    /// Fetch parts for the puller.
    Fetch { request: u64, parts: Vec<StoredPart> },
    /// List the versions at and below a path. The number is this node's clock, Unix milliseconds.
    History(FolderPath, u64),
    /// Have the replica check a pack.
    Scrub(u64),
    /// Check that contents are stored.
    Check {
        contents: Vec<(KeyId, Content)>,
        /// Parts of them that are also fetched and decrypted.
        sample: Vec<StoredPart>,
    },
}

/// A record before it is encrypted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Draft {
    pub changes: Vec<PathChange>,
    pub recorder: Option<Recorder>,
    pub attributes: Vec<AttributeChange>,
    /// The end of the log, which the record continues.
    pub position: LogPosition,
    /// The first record that is needed for the whole folder.
    pub base: u64,
    /// The digest of this device's index.
    pub digest: u64,
    /// Present for a key record.
    pub grants: Option<GrantPlan>,
}

/// Who gets which key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrantPlan {
    /// Whether the record begins a new storage key.
    pub new_key: bool,
    /// The devices that get the key.
    pub devices: BTreeSet<PublicKey>,
    /// The devices that must not get it.
    pub barred: BTreeSet<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Done {
    /// Records were read or added.
    Log(Box<LogPage>),
    /// For each file, the key under which it is stored.
    Uploaded(Vec<Result<KeyId, Skipped>>),
    /// The parts, one after the other.
    Fetched(Bytes),
    History(Box<ReplicaHistory>),
    /// Where the scrub goes on, if it does.
    Scrubbed(Option<u64>),
    /// The contents that are damaged.
    Checked(BTreeMap<Content, Flaw>),
}

impl Done {
    /// The result of a check, from those of its [`ReplicaJob::halves`].
    pub fn joined(mut self, other: Done) -> Done {
        if let (Done::Checked(flaws), Done::Checked(more)) = (&mut self, other) {
            for (content, flaw) in more {
                if flaws.get(&content) != Some(&Flaw::Forged) {
                    flaws.insert(content, flaw);
                }
            }
        }
        self
    }
}

/// Records that continue what was read before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogPage {
    pub(crate) summary: ReplicaSummary,
    /// The storage keys after these records.
    pub keyring: Keyring,
    pub(crate) position: LogPosition,
    pub(crate) records: Vec<OpenRecord>,
    /// The last of them that only this node has.
    pub(crate) lacking: Option<u64>,
    /// Whether the replica has got lost records back.
    pub(crate) was_refilled: bool,
}

impl ReplicaJob {
    /// The first message of the conversation.
    pub fn greeting(&self, me: &NodeId) -> Greeting {
        Greeting::new(&SecretKey::of_folder(&self.key), &self.name, &binding(me, &self.replica))
    }

    /// A check as two that can run at the same time; none for any other job.
    pub fn halves(&self) -> Option<[ReplicaJob; 2]> {
        let Task::Check { contents, sample } = &self.task else { return None };
        let (first, second) = sample.split_at(sample.len() / 2);
        let half = |sample: &[StoredPart]| ReplicaJob {
            task: Task::Check { contents: contents.clone(), sample: sample.to_vec() },
            ..self.clone()
        };
        Some([half(first), half(second)])
    }

    /// Holds the conversation. `device`: the key of this node. `seed` must be secret and random.
    pub fn run(
        &self,
        replica: &mut dyn ReplicaConversation,
        files: &dyn LocalFiles,
        copy: Option<&LogCopy>,
        device: &SecretKey,
        seed: [u8; 32],
    ) -> Result<Done, ReplicaError> {
        let keyring = Keyring { folder: Some(self.key.id()), ..Keyring::clone(&self.keyring) };
        let mut log = LogReader::new(
            keyring,
            anchor_of(&self.listed.writers),
            device.clone(),
            Some(shared_secret(&self.key)),
        );
        log.copy = copy;
        let ciphers = &mut log.ciphers;
        let empty = RecentObjects::default();
        let recent = files.recent().unwrap_or(&empty);
        match &self.task {
            Task::Read { from, seen, with_history, audits, code } => {
                let code = code.map(|code| code.anchored(&self.listed.writers));
                match code.map(|code| Archive::open(replica, &code)) {
                    Some(Ok(archive)) => ciphers.keyring.keys.extend(archive.keys()),
                    Some(Err(RecoveryError::Replica(error))) => return Err(error),
                    // The log then stays locked, which is reported.
                    Some(Err(_)) | None => {}
                }
                log.prefers_replica = *audits;
                read(replica, log, *from, seen, *with_history)
            }
            Task::Append(draft) => self.append(replica, log, draft, device, Sealer::new(seed)),
            Task::Upload(wanted) => {
                let sealer = Sealer::for_replica(seed, replica.is_local());
                Upload::run(replica, ciphers, (files, recent), sealer, wanted).map(Done::Uploaded)
            }
            Task::Fetch { parts, .. } => fetch(Download { replica, ciphers, files, recent }, parts),
            // Only what the replica sends now says something about it.
            Task::Check { contents, sample } => {
                check(Download { replica, ciphers, files, recent: &empty }, contents, sample)
            }
            Task::History(scope, now_ms) => history(replica, log, scope, *now_ms),
            Task::Scrub(from) => match replica.call(ReplicaRequest::Scrub(*from))? {
                ReplicaResponse::Scrubbed(next) if next.is_none_or(|next| next > *from) => {
                    Ok(Done::Scrubbed(next))
                }
                other => Err(other.unexpected()),
            },
        }
    }

    /// None if the recovery key is invalid.
    fn grants(
        &self,
        key: &StorageKey,
        plan: &GrantPlan,
        own: PublicKey,
        sealer: &mut Sealer,
    ) -> Option<List<KeyGrant, ITEMS_MAX>> {
        let (FolderKey::Write(folder_key) | FolderKey::Read(folder_key)) = self.key;
        let shared = shared_secret(&self.key);
        let mut seal =
            |key: &StorageKey, to, shared| KeyGrant::seal(key, &self.key.id(), to, shared, sealer);
        let mut grants = vec![
            seal(key, self.listed.recovery, None)?,
            seal(key, own, Some(&shared))?,
            seal(&StorageKey(folder_key), self.listed.recovery, None)?,
        ];
        // See `RecordHeader::sealed_folder_key`.
        grants[2].recipient = own;
        let others = plan.devices.iter().filter(|to| **to != own);
        grants.extend(others.filter_map(|to| seal(key, *to, Some(&shared))));
        Some(List::first_of(grants))
    }

    fn append(
        &self,
        replica: &mut dyn ReplicaConversation,
        mut log: LogReader,
        draft: &Draft,
        device: &SecretKey,
        mut sealer: Sealer,
    ) -> Result<Done, ReplicaError> {
        let keyring = &mut log.ciphers.keyring;
        let key = if draft.grants.as_ref().is_some_and(|plan| plan.new_key) {
            StorageKey(sealer.random())
        } else {
            keyring.keys[&keyring.current().ok_or(ReplicaError::Locked)?]
        };
        keyring.keys.insert(key.id(), key);
        let writers = SecretKey::of_folder(&self.key);
        let mut content = RecordContent {
            digest: draft.digest,
            recorder: draft.recorder.clone(),
            attributes: List::first_of(draft.attributes.iter().cloned()),
            ..RecordContent::default()
        };
        let mut header = RecordHeader {
            format: FORMAT,
            folder: self.key.id(),
            after: draft.position.head,
            base: draft.base,
            writers: writers.public(),
            device: device.public(),
            key: key.id(),
            grants: List::default(),
            roots: List::default(),
        };
        if let Some(plan) = &draft.grants {
            content.keys = List::first_of(keyring.keys.values().copied());
            content.barred = List::first_of(plan.barred.iter().copied());
            header.grants =
                self.grants(&key, plan, header.device, &mut sealer).ok_or(ReplicaError::Locked)?;
        }
        let mut changes = draft.changes.clone();
        // The second attempt says which content the replica has lost, so that members upload it again.
        for _ in 0..2 {
            header.roots = List::first_of(log.ciphers.roots(&changes).ok_or(ReplicaError::Locked)?);
            content.changes = List::first_of(changes.iter().cloned());
            let cipher = log.ciphers.get(&header.key).ok_or(ReplicaError::Locked)?;
            let record =
                LogRecord::new(header.clone(), &content, cipher, [&writers, device], &mut sealer);
            match replica.call(ReplicaRequest::Append(Box::new(record.clone())))? {
                ReplicaResponse::Summary(summary) if summary.head == record.head() => {
                    let mut position = draft.position;
                    let dated = [DatedRecord { at_ms: summary.now_ms, record }];
                    log.copy.inspect(|copy| copy.add(&dated));
                    let records = Vec::from_iter(log.advance(&mut position, &dated[0]));
                    return Ok(Done::Log(Box::new(LogPage {
                        summary,
                        keyring: log.ciphers.keyring,
                        position,
                        records,
                        lacking: None,
                        was_refilled: false,
                    })));
                }
                ReplicaResponse::Has(has) => {
                    // The earlier records keep what is left of that content.
                    header.base = draft.position.base;
                    let stored =
                        changes.iter_mut().filter(|(_, stored)| stored.content().is_some());
                    for ((_, stored), _) in stored.zip(has.iter()).filter(|(_, has)| !**has) {
                        stored.condition = Condition::Lost;
                    }
                }
                other => return Err(other.unexpected()),
            }
        }
        Err(ReplicaError::Damaged)
    }
}

fn read(
    replica: &mut dyn ReplicaConversation,
    mut log: LogReader,
    from: Option<LogPosition>,
    seen: &LogHead,
    with_history: bool,
) -> Result<Done, ReplicaError> {
    let summary = log.begin(replica)?;
    let refills = log.prefers_replica && from.is_none() && summary.missing > 0;
    let refill = |copy: &LogCopy| copy.refill(replica, summary.first..summary.head.next);
    let was_refilled = log.copy.filter(|_| refills).map_or(Ok(false), refill)?;
    log.prefers_replica |= summary.missing > 0;
    let start = if with_history { summary.first } else { summary.base };
    let mut position = from.unwrap_or(LogPosition::at(start.min(summary.head.next)));
    if summary.head.next < seen.next.max(position.head.next)
        || seen.contradicts(&summary.head)
        || position.head.contradicts(&summary.head)
    {
        return Err(ReplicaError::RolledBack);
    }
    let mut records = Vec::new();
    if position.head.next < summary.head.next {
        let page = log.page(replica, position.head.next, false)?;
        let keys = &log.ciphers.keyring.keys;
        if from.is_none() || page.iter().any(|dated| !keys.contains_key(&dated.record.header.key)) {
            log.read_keys(replica, from.map_or(0, |from| from.head.next))?;
        }
        if page.is_empty() {
            position.head = summary.head;
            position.skip_to(summary.head.next);
        }
        for dated in &page {
            if seen.contradicts(&dated.record.header.after) {
                return Err(ReplicaError::RolledBack);
            }
            records.extend(log.advance(&mut position, dated));
        }
    }
    if position.head.next == summary.head.next {
        // The replica forgets the hash of a last record that is damaged, and may have set a base in one.
        position.head = summary.head;
        position.base = position.base.max(summary.base.min(position.whole_from.saturating_sub(1)));
    }
    Ok(Done::Log(Box::new(LogPage {
        summary,
        keyring: log.ciphers.keyring,
        position,
        records,
        lacking: log.lacking,
        was_refilled,
    })))
}

fn history(
    replica: &mut dyn ReplicaConversation,
    mut log: LogReader,
    scope: &str,
    now_ms: u64,
) -> Result<Done, ReplicaError> {
    let summary = log.begin(replica)?;
    let numbers = summary.first..summary.head.next;
    let mut dating = Dating::new(numbers.clone(), now_ms.max(summary.now_ms));
    let (mut timeline, mut attributes) = (Timeline::default(), AttributeHistory::default());
    let position = log.visit(replica, numbers, |dated, record| {
        dating.add(dated);
        if let Some(record) = &record {
            timeline.add(scope, record);
            attributes.add(scope, record);
        }
    })?;
    let now_ms = replica.summary()?.now_ms;
    let history = ReplicaHistory::new(timeline, attributes, dating, position.whole_from, now_ms);
    Ok(Done::History(Box::new(history)))
}

fn fetch(mut download: Download, parts: &[StoredPart]) -> Result<Done, ReplicaError> {
    let mut bytes = Vec::new();
    let mut is_sound = true;
    download.parts(parts, &mut |_, part| {
        is_sound = part.map(|part| bytes.extend_from_slice(&part)).is_ok();
        is_sound
    })?;
    if is_sound { Ok(Done::Fetched(bytes.into())) } else { Err(ReplicaError::Damaged) }
}

fn check(
    mut download: Download,
    contents: &[(KeyId, Content)],
    sample: &[StoredPart],
) -> Result<Done, ReplicaError> {
    let roots =
        contents.iter().map(|(key, content)| Some(download.ciphers.get(key)?.root(content)));
    let roots: Vec<_> = roots.collect::<Option<_>>().ok_or(ReplicaError::Locked)?;
    let missing = contents.iter().zip(download.replica.has(&roots)?).filter(|(_, has)| !has);
    let mut flaws = BTreeMap::from_iter(missing.map(|((_, content), _)| (*content, Flaw::Missing)));
    let sample =
        Vec::from_iter(sample.iter().filter(|one| !flaws.contains_key(&one.content)).copied());
    download.parts(&sample, &mut |at, part| {
        if let Err(flaw) = part
            && flaws.get(&sample[at].content) != Some(&Flaw::Forged)
        {
            flaws.insert(sample[at].content, flaw);
        }
        true
    })?;
    Ok(Done::Checked(flaws))
}
