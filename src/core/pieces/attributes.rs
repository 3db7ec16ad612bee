//! The attributes of a shared file or directory: dates, permissions and symbolic links.
//!
//! Attributes are not part of the manifest. So the same content always has the same [`FileId`](super::FileId), and
//! every node that has the content can serve pieces of it. A peer sends the attributes directly after the manifest. A
//! [`Ticket`](super::ticket::Ticket) has their hash and length ([`AttributesId`]). A node that has
//! only a file id gets the content without attributes.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::manifest::Manifest;
use super::names::{self, BadFileName};
use super::{ATTRIBUTES_BYTES_MAX, ENTRIES_MAX};

/// Maximum length of the target of a symbolic link, bytes. Linux does not allow longer targets.
pub const TARGET_BYTES_MAX: usize = 4_096;
/// The permission bits that are shared.
pub const PERMISSIONS: u16 = 0o777;
/// The version of encoded attributes. There is only this one.
const VERSION: u8 = 1;

/// The SHA-256 and the length of the bytes from [`Attributes::encode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AttributesId {
    pub hash: [u8; 32],
    /// The length; at least 1.
    pub bytes: u32,
}

impl AttributesId {
    /// The id of encoded attributes. None if `bytes` is empty or too long.
    pub fn of(bytes: &[u8]) -> Option<AttributesId> {
        let len = u32::try_from(bytes.len()).ok();
        let len = len.filter(|len| (1..=ATTRIBUTES_BYTES_MAX).contains(len))?;
        Some(AttributesId { hash: Sha256::digest(bytes).into(), bytes: len })
    }
}

/// The date and the permissions of a file or directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attribute {
    /// When the content was last changed, Unix nanoseconds.
    pub modified_ns: i64,
    /// Who may read, write and run the file: the last nine bits of its mode.
    pub permissions: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SymbolicLink {
    /// Its path, as in [`ManifestEntry::path`](super::manifest::Entry::path).
    pub path: String,
    /// The path to which the link points. Nothing needs to exist there.
    pub target: String,
    /// Its date, Unix nanoseconds.
    pub modified_ns: i64,
}

/// The attributes of a file, or of all files of a directory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributes {
    /// One for each entry of the manifest, in the same order.
    pub entries: Vec<Attribute>,
    /// Directories that are not empty, in byte order of their paths. The first is the shared directory, with an empty
    /// path.
    pub directories: Vec<(String, Attribute)>,
    /// Symbolic links, in byte order of their paths.
    pub links: Vec<SymbolicLink>,
    /// What could not be shared, and why, for people.
    pub left_out: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadAttributes {
    /// The attributes are damaged, or another program made them.
    #[error("the file metadata (times, permissions and symlinks) is malformed")]
    Unreadable,
    /// The attributes belong to other files.
    #[error("the file metadata (times, permissions and symlinks) does not match the file list")]
    OtherFiles,
    #[error("the name '{name}' cannot be used: {why}")]
    Name {
        /// The name; hostile until escaped.
        name: String,
        why: BadFileName,
    },
    /// A symbolic link and another path exclude each other. For example, an entry lies below the link.
    #[error("'{0}' is listed both as a symbolic link and as something else")]
    LinkInTheWay(String),
}

impl Attributes {
    /// Reads attributes from a peer.
    ///
    /// # Errors
    /// The first rule that is broken. For example, no file may lie below a link, because it would be written to the
    /// target of the link.
    pub fn parse(bytes: &[u8], manifest: &Manifest) -> Result<Attributes, BadAttributes> {
        let Some((&VERSION, bytes)) = bytes.split_first() else {
            return Err(BadAttributes::Unreadable);
        };
        let Ok(attributes) = postcard::from_bytes_exact::<Attributes>(bytes) else {
            return Err(BadAttributes::Unreadable);
        };
        attributes.check(manifest).map(|()| attributes)
    }

    pub fn encode(&self) -> Vec<u8> {
        let bytes = postcard::serialize_with_flavor(self, vec![VERSION]);
        bytes.expect("plain data always encodes")
    }

    fn check(&self, manifest: &Manifest) -> Result<(), BadAttributes> {
        let Attributes { entries, directories, links, .. } = self;
        let ascending = |paths: &mut dyn Iterator<Item = &str>| paths.is_sorted_by(|a, b| a < b);
        if entries.len() != manifest.entries.len()
            || entries.len() + links.len() > ENTRIES_MAX
            || !(manifest.directory || links.is_empty() && directories.is_empty())
            || !ascending(&mut directories.iter().map(|(path, _)| path.as_str()))
            || !ascending(&mut links.iter().map(|link| link.path.as_str()))
        {
            return Err(BadAttributes::OtherFiles);
        }
        let paths = directories.iter().map(|(path, _)| path).filter(|path| !path.is_empty());
        for path in paths.chain(links.iter().map(|link| &link.path)) {
            names::check_sent(path)
                .map_err(|why| BadAttributes::Name { name: names::shortened(path), why })?;
        }
        let length = 1..=TARGET_BYTES_MAX;
        for SymbolicLink { path, target, .. } in links {
            if !length.contains(&target.len()) || target.contains('\0') {
                return Err(BadAttributes::Unreadable);
            }
            if self.is_in_the_way(path, manifest) {
                return Err(BadAttributes::LinkInTheWay(path.clone()));
            }
        }
        Ok(())
    }

    /// Whether a symbolic link at the path `link` and another path exclude each other: an entry has the same path or
    /// lies below it, or a file or another link lies above it.
    fn is_in_the_way(&self, link: &str, manifest: &Manifest) -> bool {
        let entry = |path: &str| {
            let at = manifest.entries.binary_search_by(|entry| entry.path.as_str().cmp(path));
            at.ok().map(|at| &manifest.entries[at])
        };
        let has_link =
            |path: &str| self.links.binary_search_by(|l| l.path.as_str().cmp(path)).is_ok();
        let below = format!("{link}/");
        let next = manifest.entries.partition_point(|entry| entry.path < below);
        let mut above = link.match_indices('/').map(|(end, _)| &link[..end]);
        entry(link).is_some()
            || manifest.entries.get(next).is_some_and(|entry| entry.path.starts_with(&below))
            || above.any(|path| has_link(path) || entry(path).is_some_and(|entry| !entry.directory))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::manifest::ManifestEntry;

    const WHEN: Attribute = Attribute { modified_ns: -5, permissions: 0o640 };

    fn manifest() -> Manifest {
        let entry = |path: &str, directory| ManifestEntry {
            path: path.into(),
            bytes: 0,
            executable: false,
            directory,
        };
        let entries = vec![entry("a-b", false), entry("a/b", false), entry("c", true)];
        Manifest::new("dir".into(), true, entries, Vec::new()).expect("keeps the rules")
    }

    fn link(path: &str) -> SymbolicLink {
        SymbolicLink { path: path.into(), target: "../x".into(), modified_ns: 7 }
    }

    fn with_links(paths: &[&str]) -> Attributes {
        Attributes {
            entries: vec![WHEN; 3],
            directories: vec![(String::new(), WHEN), ("a".into(), WHEN)],
            links: paths.iter().map(|path| link(path)).collect(),
            left_out: vec!["x: it is a socket".into()],
        }
    }

    #[test]
    fn attributes_survive_their_bytes() {
        let attributes = with_links(&["a/c", "c/d", "x"]);
        assert_eq!(Attributes::parse(&attributes.encode(), &manifest()), Ok(attributes));
    }

    #[test]
    fn a_link_has_its_path_alone() {
        for path in ["a", "a-b", "a-b/x", "a/b", "a/b/x", "c"] {
            let read = Attributes::parse(&with_links(&[path]).encode(), &manifest());
            assert_eq!(read, Err(BadAttributes::LinkInTheWay(path.into())), "{path}");
        }
        let read = Attributes::parse(&with_links(&["x", "x/y"]).encode(), &manifest());
        assert_eq!(read, Err(BadAttributes::LinkInTheWay("x/y".into())));
        for path in ["../x", "/x", "x//y", "x\u{202e}y"] {
            let read = Attributes::parse(&with_links(&[path]).encode(), &manifest());
            assert!(matches!(read, Err(BadAttributes::Name { .. })), "{path} {read:?}");
        }
    }

    #[test]
    fn what_does_not_fit_the_manifest_is_refused() {
        let mut few = with_links(&[]);
        few.entries.pop();
        let unsorted = with_links(&["y", "x"]);
        for bad in [few, unsorted] {
            let read = Attributes::parse(&bad.encode(), &manifest());
            assert_eq!(read, Err(BadAttributes::OtherFiles));
        }
        let mut empty = with_links(&["x"]);
        empty.links[0].target.clear();
        assert_eq!(Attributes::parse(&empty.encode(), &manifest()), Err(BadAttributes::Unreadable));
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_or_refused(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let versioned = [&[VERSION], &bytes[..]].concat();
            if let Ok(read) = Attributes::parse(&versioned, &manifest()) {
                prop_assert_eq!(read.entries.len(), 3);
            }
            let mut cut = with_links(&["x"]).encode();
            cut.truncate(bytes.len() % cut.len());
            prop_assert_eq!(Attributes::parse(&cut, &manifest()), Err(BadAttributes::Unreadable));
        }
    }
}
