//! The versions that a replica's log has of each path. Numbers of records stand for their times.
//!
//! A restore of a whole folder reads every path, so the versions are packed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use kith_base::wire::bounded::Text;
use kith_mesh::NodeId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::attribute_history::NOW;
use super::cipher::KeyId;
use super::log::OpenRecord;
use super::record::Condition;
use super::{decode, encode};
use crate::history::Fate;
use crate::index::{Seen, is_within};
use crate::packed::PackedMap;
use kith_mesh::record::LABEL_BYTES_MAX;

/// Only this many versions of a path are listed, the newest ones.
const OF_PATH_MAX: usize = 1_024;
/// Beyond this many versions in all, each further one displaces the oldest of its path.
const VERSIONS_MAX: usize = 1 << 20;

/// What begins or ends a version.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Change {
    /// The number of its record.
    pub number: u64,
    /// A position in [`Timeline::signers`]. None if the change is unvouched.
    signer: Option<usize>,
}

/// The author of a version, and the key of its content. Most versions share both with many others.
pub(super) type Origin = (Text<LABEL_BYTES_MAX>, KeyId);

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Version {
    pub seen: Seen,
    /// A position in [`Timeline::origins`].
    origin: usize,
    /// Whether the replica still has its content.
    pub available: bool,
    pub begun: Change,
    pub ended: Option<(Change, Fate)>,
}

impl Version {
    pub fn changes(&self) -> impl DoubleEndedIterator<Item = Change> {
        std::iter::once(self.begun).chain(self.ended.map(|(change, _)| change))
    }

    /// The last moment at which the path had it.
    fn last_moment(&self) -> u64 {
        self.ended.map_or(NOW, |(change, _)| change.number)
    }

    fn spans(&self, moment: u64) -> bool {
        self.begun.number < moment && moment <= self.last_moment()
    }
}

/// The last version of a path.
#[derive(Serialize, Deserialize)]
struct Latest {
    version: Version,
    /// The ordinals of those before it.
    earlier: Range<u32>,
}

fn earlier_key(path: &str, ordinal: u32) -> String {
    format!("{path}\0{ordinal:08x}")
}

fn unpack<T: DeserializeOwned>(bytes: &[u8]) -> T {
    decode(bytes).expect("the timeline has encoded it")
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Timeline {
    latest: PackedMap,
    /// The other versions. Each has a key of its own, so that a change does not copy them all.
    earlier: PackedMap,
    signers: Vec<NodeId>,
    origins: Vec<Origin>,
    positions: BTreeMap<Origin, usize>,
    /// No version that has outlasted this record is left out.
    pub(super) listed_from: u64,
}

impl Timeline {
    /// Follows the changes at and below `scope`.
    pub(super) fn add(&mut self, scope: &str, record: &OpenRecord) {
        let signer = self.signers.iter().position(|id| *id == record.signer).unwrap_or_else(|| {
            self.signers.push(record.signer);
            self.signers.len() - 1
        });
        let changes = &record.content.changes;
        let arrived =
            BTreeSet::from_iter(changes.iter().filter_map(|(_, stored)| stored.content()));
        for (path, stored) in changes.iter().filter(|(path, _)| is_within(path, scope)) {
            let signer = (stored.condition != Condition::Unvouched).then_some(signer);
            let change = Change { number: record.number, signer };
            let exists = stored.entry.kind.is_live() && stored.condition != Condition::Dropped;
            let mut new = exists.then(|| Version {
                seen: Seen::of(&stored.entry),
                origin: self.position_of((stored.entry.by.clone(), stored.key)),
                available: stored.condition != Condition::Lost,
                begun: change,
                ended: None,
            });
            let mut latest = self.latest.get(path).map(unpack::<Latest>);
            let last = latest.as_mut().map(|latest| &mut latest.version);
            if let Some(current) = last.filter(|last| last.ended.is_none()) {
                if let Some(same) = new.take_if(|new| new.seen == current.seen) {
                    let (by, _) = self.origin(current).clone();
                    current.origin = self.position_of((by, stored.key));
                    current.available = same.available;
                } else {
                    let fate = match current.seen.kind.content() {
                        _ if exists => Fate::Replaced,
                        Some(content) if arrived.contains(&content) => Fate::Moved,
                        _ => Fate::Deleted,
                    };
                    current.ended = Some((change, fate));
                }
            }
            if let Some(version) = new {
                let earlier = latest.map_or(0..0, |old| self.push_earlier(path, old));
                latest = Some(Latest { version, earlier });
            }
            if let Some(latest) = latest {
                self.latest.insert(path, &encode(&latest));
            }
        }
    }

    fn position_of(&mut self, origin: Origin) -> usize {
        *self.positions.entry(origin).or_insert_with_key(|origin| {
            self.origins.push(origin.clone());
            self.origins.len() - 1
        })
    }

    pub(super) fn origin(&self, version: &Version) -> &Origin {
        &self.origins[version.origin]
    }

    /// Keeps a version that gets a successor. Returns the ordinals of all that precede that one.
    fn push_earlier(&mut self, path: &str, Latest { version, mut earlier }: Latest) -> Range<u32> {
        let is_full = self.latest.len() + self.earlier.len() >= VERSIONS_MAX;
        self.earlier.insert(&earlier_key(path, earlier.end), &encode(&version));
        earlier.end += 1;
        if earlier.len() >= OF_PATH_MAX || is_full && earlier.len() > 1 {
            let oldest = self.earlier.remove(&earlier_key(path, earlier.start));
            let ended = oldest.map_or(0, |oldest| unpack::<Version>(&oldest).last_moment());
            self.listed_from = self.listed_from.max(ended);
            earlier.start += 1;
        }
        earlier
    }

    /// The device that vouches for a change.
    pub(super) fn signer(&self, change: Change) -> Option<&NodeId> {
        self.signers.get(change.signer?)
    }

    fn versions(&self, path: &str, latest: &[u8]) -> Vec<Version> {
        let Latest { version, earlier } = unpack(latest);
        let earlier = earlier.filter_map(|ordinal| self.earlier.get(&earlier_key(path, ordinal)));
        earlier.map(unpack).chain([version]).collect()
    }

    /// Each path in order, with its versions, oldest first.
    pub(super) fn paths(&self) -> impl Iterator<Item = (String, Vec<Version>)> {
        self.latest.within("").map(|(path, latest)| {
            let versions = self.versions(&path, latest);
            (path, versions)
        })
    }

    /// The version that each path had at a moment.
    pub fn versions_at(&self, moment: u64) -> impl Iterator<Item = (String, Seen)> {
        self.paths().filter_map(move |(path, versions)| {
            Some((path, versions.into_iter().find(|one| one.spans(moment))?.seen))
        })
    }

    /// The moment whose attributes belong to a version: the given one if the path had the version
    /// then, or else the last one at which it had. For a version that never reached the replica, it
    /// is the last moment at which the path existed.
    pub fn moment_of(&self, path: &str, version: &Seen, preferred: Option<u64>) -> Option<u64> {
        let versions = self.versions(path, self.latest.get(path)?);
        let mut spells = versions.iter().filter(|one| one.seen == *version);
        let preferred = preferred.filter(|moment| spells.clone().any(|one| one.spans(*moment)));
        preferred.or(spells.next_back().or(versions.last()).map(Version::last_moment))
    }
}
