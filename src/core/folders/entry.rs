//! What a folder's index says about one path, and which of two states of a path stays.

use std::cmp::Ordering;

use kith_base::wire::bounded::Text;
use kith_mesh::record::LABEL_BYTES_MAX;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::version::Version;

/// Maximum length of the target of a symbolic link, bytes.
pub const TARGET_BYTES_MAX: usize = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Content {
    pub bytes: u64,
    /// The SHA-256 of the file's only piece, or of the list of its pieces' hashes.
    pub hash: [u8; 32],
}

/// What is at a path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    /// Nothing, because the file or directory has been deleted.
    Deleted,
    /// A directory. Only those that had nothing to sync when they were found have an entry.
    Directory,
    /// A symbolic link. It is copied and never followed.
    Link {
        /// In the form of [`kith_pieces::names::portable_target`].
        target: Text<TARGET_BYTES_MAX>,
    },
    File {
        content: Content,
        executable: bool,
    },
}

impl Kind {
    /// Whether there is anything at the path.
    pub fn is_live(&self) -> bool {
        *self != Kind::Deleted
    }

    /// Whether this is a file or a link. Both have content that can be lost.
    pub fn has_content(&self) -> bool {
        matches!(self, Kind::File { .. } | Kind::Link { .. })
    }

    pub fn content(&self) -> Option<Content> {
        match self {
            Kind::File { content, .. } => Some(*content),
            _ => None,
        }
    }

    /// A 64-bit hash of the content, link target or type. Kinds that are alike have the same fingerprint.
    pub fn fingerprint(&self) -> u64 {
        let hash: [u8; 32] = match self {
            Kind::File { content, .. } => content.hash,
            other => {
                Sha256::digest(postcard::to_vec(other).expect("plain data always encodes")).into()
            }
        };
        u64::from_be_bytes(*hash.first_chunk().expect("32 bytes"))
    }

    /// The length of a file; 0 for anything else.
    pub fn bytes(&self) -> u64 {
        self.content().map_or(0, |content| content.bytes)
    }

    /// Whether both have the same content. Two files may still differ in `executable`.
    pub fn is_like(&self, other: &Kind) -> bool {
        match (self.content(), other.content()) {
            (Some(ours), Some(theirs)) => ours == theirs,
            _ => self == other,
        }
    }
}

/// The state of one path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub kind: Kind,
    /// The date of the file, or the time at which its deletion was noticed, in Unix nanoseconds.
    pub modified_ns: i64,
    /// The name of the node that made this state.
    pub by: Text<LABEL_BYTES_MAX>,
    pub version: Version,
}

/// What a member does with another member's entry for a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Same,
    /// Our entry stays.
    Keep,
    /// Their entry replaces ours.
    Take {
        /// Our file has content that the author of their entry did not know. Our file must be kept under another name.
        conflict: bool,
    },
}

impl Entry {
    pub fn is_valid(&self) -> bool {
        self.version.is_valid()
            && self.version.authors() > 0
            && self.kind.content().is_none_or(|content| content.is_valid())
    }

    /// Compares our entry with another member's. If the other member does the same, both choose the same state.
    pub fn judge(&self, theirs: &Entry) -> Verdict {
        match theirs.version.partial_cmp(&self.version) {
            Some(Ordering::Greater) => Verdict::Take { conflict: false },
            Some(Ordering::Less) => Verdict::Keep,
            Some(Ordering::Equal) if self == theirs => Verdict::Same,
            // Either the versions are concurrent, or equal versions have different entries. The latter happens if
            // members settled conflicts in different orders. In both cases, the entry with the higher rank stays. Equal
            // ranks mean that only the versions differ. Then each member takes the other's entry, and `Entry::over`
            // joins the versions.
            _ if theirs.rank() < self.rank() => Verdict::Keep,
            _ => Verdict::Take {
                conflict: self.kind.has_content() && !self.kind.is_like(&theirs.kind),
            },
        }
    }

    /// The rank of this state. Of two concurrent states, the state with the higher rank stays. Deletions rank lowest.
    /// Among all other states, later dates rank higher.
    fn rank(&self) -> impl Ord + '_ {
        (self.kind.is_live(), self.modified_ns, &self.kind, &self.by)
    }

    /// Whether this is an empty file whose author has never seen the other, written one. Stored
    /// indexes were settled by the later date, so [`Entry::judge`] still lets that win.
    pub fn yields_to(&self, written: &Entry) -> bool {
        self.kind.content().is_some_and(|content| content.bytes == 0)
            && written.kind.bytes() > 0
            && self.version.partial_cmp(&written.version).is_none()
    }

    /// This entry with a version that supersedes another device's found copy of the same file, as
    /// `cp -r` makes it. None if the other entry is no such copy. A touched file keeps its `by`.
    pub fn above_copy(&self, copy: &Entry) -> Option<Entry> {
        let is_copy = copy.kind == self.kind
            && copy.kind.has_content()
            && copy.modified_ns > self.modified_ns
            && copy.by != self.by
            && copy.version.is_of_unknown_origin(&copy.kind);
        let version = is_copy.then(|| self.version.with_fingerprint(&self.kind))?;
        (version > copy.version).then(|| Entry { version, ..self.clone() })
    }

    /// This entry, but with the joined version of both entries.
    pub fn over(&self, ours: &Entry) -> Entry {
        Entry { version: self.version.joined(&ours.version), ..self.clone() }
    }

    /// Says that the members share nothing at a path. A file that exists only on this node, in a receive-only folder,
    /// has this entry.
    pub fn unknown() -> Entry {
        let (by, version) = Default::default();
        Entry { kind: Kind::Deleted, modified_ns: 0, by, version }
    }
}

#[cfg(test)]
mod tests {
    use kith_mesh::NodeId;

    use super::*;

    fn entry(byte: u8, modified_ns: i64, version: Version) -> Entry {
        let content = Content { bytes: 1, hash: [byte; 32] };
        let kind = Kind::File { content, executable: false };
        Entry { kind, modified_ns, by: Text::default(), version }
    }

    fn made(member: u8, after: &Version) -> Version {
        after.changed_by(crate::Author::new(&NodeId([member; 32]), 0), 1)
    }

    #[test]
    fn the_later_of_two_concurrent_changes_stays_whoever_compares() {
        let none = Version::default();
        let (early, late) = (entry(1, 10, made(1, &none)), entry(2, 20, made(2, &none)));
        assert_eq!(early.judge(&late), Verdict::Take { conflict: true });
        assert_eq!(late.judge(&early), Verdict::Keep);
        let settled = late.over(&early);
        assert_eq!(late.judge(&settled), Verdict::Take { conflict: false });
        assert_eq!(early.judge(&settled), Verdict::Take { conflict: false });
    }

    #[test]
    fn a_deletion_yields_to_a_concurrent_change_and_replaces_what_it_knew() {
        let first = entry(1, 10, made(1, &Version::default()));
        let deleted = |version| Entry { kind: Kind::Deleted, ..entry(1, 99, version) };
        let (gone, changed) =
            (deleted(made(2, &first.version)), entry(2, 5, made(3, &first.version)));
        assert_eq!(first.judge(&gone), Verdict::Take { conflict: false });
        assert_eq!(gone.judge(&changed), Verdict::Take { conflict: false });
        assert_eq!(changed.judge(&gone), Verdict::Keep);
    }

    #[test]
    fn the_same_content_found_twice_is_no_conflict() {
        let none = Version::default();
        let (one, other) = (entry(1, 10, made(1, &none)), entry(1, 10, made(2, &none)));
        assert_eq!(one.judge(&other), Verdict::Take { conflict: false });
        assert_eq!(other.judge(&one), Verdict::Take { conflict: false });
        assert_eq!(one.over(&other), other.over(&one));
    }
}
