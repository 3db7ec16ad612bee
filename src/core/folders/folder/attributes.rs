//! The attributes on this disk, as the scans have read them. They are read only for backups.

use crate::attributes::{Attributes, Form, ScannedAttributes, has_directory_of};
use crate::index::fnv1a;
use crate::packed::PackedMap;
use crate::replica::{decode, encode};
use crate::scan::Scope;

/// What the disk says about the attributes of a path.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Reading {
    Own(Attributes),
    /// Its directory was read, and it has none of its own or does not exist.
    NoneOfItsOwn,
    /// It is in the index, and missing or unreadable.
    Unseen,
    /// Its directory was not read.
    Unknown,
}

/// A full scan that is walking the folder.
#[derive(Debug)]
struct Walk {
    scan: u64,
    /// Whether the user waits for it.
    is_awaited: bool,
    /// What other scans have read since it began, which may be newer than what it is going to
    /// report.
    meanwhile: Vec<ScannedAttributes>,
}

/// The paths whose attributes may have changed.
#[derive(Debug)]
pub(super) struct Changed {
    pub scanned: ScannedAttributes,
    pub is_awaited: bool,
}

#[derive(Debug, Default)]
pub(super) struct DiskAttributes {
    are_wanted: bool,
    /// Whether a full scan has read them.
    are_read: bool,
    items: PackedMap,
    /// The sum of their hashes.
    digest: u64,
    walk: Option<Walk>,
}

/// The hash of an item. It leaves out the time and the inode, which change although nobody has
/// changed an attribute.
fn hash(path: &str, value: &[u8]) -> u64 {
    let Some(mut own) = decode::<Attributes>(value) else { return 0 };
    match &mut own.form {
        Form::File { inode } => *inode = None,
        Form::Directory { modified_ns } | Form::Special { modified_ns, .. } => *modified_ns = 0,
    }
    fnv1a(encode(&(path, own)).into_iter())
}

impl DiskAttributes {
    /// Begins or ends the reading. Returns whether that needs a full scan.
    pub fn want(&mut self, are_wanted: bool) -> bool {
        let has_changed = self.are_wanted != are_wanted;
        if has_changed {
            *self = DiskAttributes { are_wanted, ..DiskAttributes::default() };
        }
        has_changed && are_wanted
    }

    pub fn are_read(&self) -> bool {
        self.are_read
    }

    /// A number that changes with any mode, owner or extended attribute. None until they are read.
    pub fn digest(&self) -> Option<u64> {
        self.are_read.then_some(self.digest)
    }

    /// Whether this disk has attributes at all.
    pub fn exist(&self) -> bool {
        self.are_read && matches!(self.of(""), Reading::Own(_))
    }

    /// A scan begins. Returns whether it is to read attributes.
    pub fn begin(&mut self, scan: u64, scope: &Scope, is_awaited: bool) -> bool {
        if self.are_wanted && matches!(scope, Scope::Full { .. }) {
            self.walk = Some(Walk { scan, is_awaited, meanwhile: Vec::new() });
        }
        self.are_wanted && matches!(scope, Scope::Full { .. } | Scope::Paths(_))
    }

    /// A scan has ended. It has reported nothing if this system has no attributes.
    pub fn end(&mut self, scan: u64) {
        self.are_read |= self.walk.take_if(|walk| walk.scan == scan).is_some();
    }

    /// Takes the report of a scan.
    pub fn take(&mut self, scan: u64, mut scanned: ScannedAttributes) -> Changed {
        let Some(walk) = self.walk.take_if(|walk| walk.scan == scan) else {
            self.replace(&scanned);
            self.walk.iter_mut().for_each(|walk| walk.meanwhile.push(scanned.clone()));
            return Changed { scanned, is_awaited: false };
        };
        self.items = std::mem::take(&mut scanned.items);
        let hashes = self.items.iter_from("").map(|item| hash(&item.path(), item.value));
        self.digest = hashes.fold(0, u64::wrapping_add);
        walk.meanwhile.iter().for_each(|later| self.replace(later));
        self.are_read = true;
        Changed { scanned, is_awaited: walk.is_awaited }
    }

    fn replace(&mut self, ScannedAttributes { trees, items }: &ScannedAttributes) {
        for path in Vec::from_iter(trees.iter().flat_map(|tree| self.within(tree))) {
            let old = self.items.remove(&path).unwrap_or_default();
            self.digest = self.digest.wrapping_sub(hash(&path, &old));
        }
        for item in items.iter_from("") {
            let path = item.path();
            let old = self.items.insert(&path, item.value).unwrap_or_default();
            self.digest =
                self.digest.wrapping_sub(hash(&path, &old)).wrapping_add(hash(&path, item.value));
        }
    }

    pub fn of(&self, path: &str) -> Reading {
        match self.items.get(path) {
            Some([]) => Reading::Unseen,
            Some(value) => Reading::Own(decode(value).expect("the scan has encoded them")),
            None if has_directory_of(&self.items, path) => Reading::NoneOfItsOwn,
            None => Reading::Unknown,
        }
    }

    /// The paths at and below this one about which a scan has said anything.
    pub fn within(&self, directory: &str) -> impl Iterator<Item = String> {
        self.items.within(directory).map(|(path, _)| path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attributes::Form;

    fn with_mode(mode: u32) -> Attributes {
        let form = Form::Directory { modified_ns: 0 };
        Attributes { form, mode, user: 0, group: 0, extended: Vec::new() }
    }

    fn scanned(tree: &str, modes: &[(&str, u32)]) -> ScannedAttributes {
        let mut scanned = ScannedAttributes { trees: [tree.into()].into(), ..Default::default() };
        modes.iter().for_each(|(path, mode)| scanned.add(path, &with_mode(*mode)));
        scanned
    }

    #[test]
    fn a_file_that_has_vanished_with_its_directory_does_not_seem_to_have_lost_its_attributes() {
        let mut disk = DiskAttributes::default();
        disk.take(1, scanned("", &[("", 0o755), ("a", 0o755), ("a/empty", 0o700)]));
        let mut later = scanned("a/empty", &[]);
        later.add_unseen("a/empty");
        disk.take(2, later);
        assert_eq!(disk.of("a/empty"), Reading::Unseen);
    }

    #[test]
    fn a_slow_full_scan_does_not_undo_what_a_later_scan_has_read() {
        let mut disk = DiskAttributes::default();
        assert!(disk.want(true) && disk.begin(1, &Scope::Full { verify: false }, false));
        disk.take(2, scanned("a", &[("", 0o755), ("a", 0o700)]));
        assert!(!disk.are_read());
        disk.take(1, scanned("", &[("", 0o755), ("a", 0o755), ("a/gone", 0o755), ("ab", 0o711)]));
        assert_eq!(disk.of("a"), Reading::Own(with_mode(0o700)));
        assert_eq!(disk.of("ab"), Reading::Own(with_mode(0o711)));
        assert_eq!(disk.of("a/gone"), Reading::NoneOfItsOwn);
        assert_eq!(disk.of("a/gone/below"), Reading::Unknown);
    }
}
