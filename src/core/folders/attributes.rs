//! What a disk knows about a path besides its content. Backups keep it, and members never see it.
//!
//! Every directory has attributes of its own. Most files have those that their directory
//! [implies](Attributes::implied), and need no record.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::entry::Kind;
use crate::index::{FolderPath, Seen, above};
use crate::packed::PackedMap;
use crate::replica::{decode, encode};
use crate::status::PATHS_SHOWN;

/// Maximum length of the names and values of a path's extended attributes.
pub const EXTENDED_BYTES_MAX: usize = 256 << 10;
/// The mode of every symbolic link. Only macOS has others, and ignores them.
pub const LINK_MODE: u32 = 0o777;
const MODE_BITS: u32 = 0o7777;
const EXECUTE_BITS: u32 = 0o111;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributes {
    pub form: Form,
    /// The permission bits, with setuid, setgid and the sticky bit.
    pub mode: u32,
    pub user: u32,
    pub group: u32,
    /// Each name with its value, in order. On Linux, the access lists are among them.
    pub extended: Vec<(Vec<u8>, Vec<u8>)>,
}

/// What has the attributes. Times are Unix nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Form {
    /// A file or symbolic link. All names of one that has several have the same `inode`.
    File {
        inode: Option<u64>,
    },
    Directory {
        modified_ns: i64,
    },
    /// It has no entry, so it exists only as its attributes.
    Special {
        modified_ns: i64,
        special: Special,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Special {
    Pipe,
    /// A device node, with its major and minor number.
    Character(u32, u32),
    Block(u32, u32),
}

/// The directory of a path. None for the root.
pub fn parent(path: &str) -> Option<&str> {
    above(path).next().or((!path.is_empty()).then_some(""))
}

impl Attributes {
    /// What a file or link in the directory with these attributes has, unless it has its own.
    pub fn implied(&self, is_link: bool, is_executable: bool) -> Attributes {
        let mode = match (is_link, is_executable) {
            (true, _) => LINK_MODE,
            (false, true) => self.mode & 0o777,
            (false, false) => self.mode & 0o666,
        };
        let Attributes { user, group, .. } = *self;
        Attributes { form: Form::File { inode: None }, mode, user, group, extended: Vec::new() }
    }

    /// The attributes of a file or link, given those of all paths. None for any other kind.
    pub fn of_file(
        path: &str,
        kind: &Kind,
        recorded: impl Fn(&str) -> Option<Attributes>,
    ) -> Option<Attributes> {
        if !kind.has_content() {
            return None;
        }
        let is_link = matches!(kind, Kind::Link { .. });
        let is_executable = matches!(kind, Kind::File { executable: true, .. });
        let Some(mut own) = recorded(path).filter(|own| matches!(own.form, Form::File { .. }))
        else {
            let directory = recorded(parent(path)?).filter(Attributes::is_directory)?;
            return Some(directory.implied(is_link, is_executable));
        };
        // Another member may have changed that since the attributes were recorded.
        match (is_executable, own.mode & 0o100 != 0) {
            (true, false) => own.mode |= 0o100 | (own.mode & 0o044) >> 2,
            (false, true) if !is_link => own.mode &= 0o777 & !EXECUTE_BITS,
            _ => {}
        }
        Some(own)
    }

    pub fn is_directory(&self) -> bool {
        matches!(self.form, Form::Directory { .. })
    }

    pub fn is_special(&self) -> bool {
        matches!(self.form, Form::Special { .. })
    }

    /// What all names of a file that has several have in common.
    pub fn inode(&self) -> Option<u64> {
        if let Form::File { inode } = self.form { inode } else { None }
    }

    /// Whether they are the same but for the time, which changes with each name in a directory and
    /// with each use of a pipe.
    pub fn is_like(&self, other: &Attributes) -> bool {
        let is_same_form = match (self.form, other.form) {
            (Form::Directory { .. }, Form::Directory { .. }) => true,
            (Form::Special { special, .. }, Form::Special { special: other, .. }) => {
                special == other
            }
            (form, other) => form == other,
        };
        is_same_form
            && (self.mode, self.user, self.group) == (other.mode, other.user, other.group)
            && self.extended == other.extended
    }

    /// Whether they fit into a record.
    pub fn is_valid(&self) -> bool {
        // An empty attribute takes room, too.
        let lengths = self.extended.iter().map(|(name, value)| name.len() + value.len() + 8);
        self.mode <= MODE_BITS && lengths.sum::<usize>() <= EXTENDED_BYTES_MAX
    }
}

/// The attributes that a scan has read.
#[derive(Clone, Debug, Default)]
pub struct ScannedAttributes {
    /// The paths at and below which it has read everything.
    pub trees: BTreeSet<FolderPath>,
    /// Encoded attributes, or nothing for a path that the index has and the scan could not see.
    pub(crate) items: PackedMap,
}

impl ScannedAttributes {
    pub fn add(&mut self, path: &str, attributes: &Attributes) {
        self.items.insert(path, &crate::replica::encode(attributes));
    }

    /// Notes a path that is missing or unreadable. What a backup has recorded for it stays.
    pub fn add_unseen(&mut self, path: &str) {
        // Nothing changes in a directory that was not read. But an earlier scan may have read that
        // of a path that was asked for.
        if self.trees.contains(path) || has_directory_of(&self.items, path) {
            self.items.insert(path, &[]);
        }
    }
}

/// Whether the scans that have reported these items have read the directory of a path.
pub(crate) fn has_directory_of(items: &PackedMap, path: &str) -> bool {
    parent(path).and_then(|directory| items.get(directory)).is_some_and(|value| !value.is_empty())
}

/// Finds the paths that are names of one file.
#[derive(Debug, Default)]
pub(crate) struct Twins(BTreeMap<u64, (FolderPath, Seen)>);

impl Twins {
    /// The first path that was given with this inode and version, unless this is the first. The
    /// version counts because a disk uses the inode of a deleted file again.
    pub fn of(
        &mut self,
        path: &FolderPath,
        own: &Attributes,
        version: &Seen,
    ) -> Option<FolderPath> {
        let (first, seen) =
            self.0.entry(own.inode()?).or_insert_with(|| (path.clone(), version.clone()));
        (first != path && seen == version && version.kind.has_content()).then(|| first.clone())
    }
}

/// Attributes that a path is to get back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedAttributes {
    pub path: FolderPath,
    pub attributes: Attributes,
    /// For a file or link, the version that they belong to. Any other one is left alone.
    pub version: Option<Seen>,
    /// Another name of the file, of which this path should be a hard link.
    pub twin: Option<FolderPath>,
    /// Whether the file was just written, so that a hard link may replace it.
    pub is_new: bool,
}

/// All attributes that a restore puts back. A restore by time checks those of every file, so
/// these are packed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WantedList {
    files: PackedMap,
    /// Directories, pipes and device nodes. Each directory comes after what is in it.
    pub others: Vec<WantedAttributes>,
}

impl WantedList {
    pub(crate) fn add_file(&mut self, file: &WantedAttributes) {
        let WantedAttributes { path, attributes, version, twin, is_new } = file;
        self.files.insert(path, &encode(&(attributes, version, twin.as_deref(), is_new)));
    }

    pub fn is_empty(&self) -> bool {
        self.files.is_empty() && self.others.is_empty()
    }

    /// All of them, in the order in which they must be put back.
    pub fn iter(&self) -> impl Iterator<Item = WantedAttributes> {
        let files = self.files.within("").map(|(path, value)| {
            let (attributes, version, twin, is_new): (_, _, Option<String>, _) =
                decode(value).expect("the list has encoded it");
            let (path, twin) = (path.into(), twin.map(FolderPath::from));
            WantedAttributes { path, attributes, version, twin, is_new }
        });
        files.chain(self.others.iter().cloned())
    }
}

/// How far attributes were put back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct AttributeReport {
    /// Number of paths whose attributes were changed.
    pub changed: u64,
    /// Number of paths that lack some of theirs.
    pub lacking: u64,
    /// The first 100 of those, each with what it lacks and why. Untrusted text.
    pub lacks: Vec<(String, String)>,
}

impl AttributeReport {
    pub fn add_lack(&mut self, path: &str, lack: String) {
        self.lacking += 1;
        if self.lacks.len() < PATHS_SHOWN {
            self.lacks.push((if path.is_empty() { "." } else { path }.to_owned(), lack));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::Content;

    fn attributes(form: Form, mode: u32) -> Attributes {
        Attributes { form, mode, user: 7, group: 8, extended: Vec::new() }
    }

    fn mode_of(own: Option<Attributes>, executable: bool) -> Option<u32> {
        let kind = Kind::File { content: Content { bytes: 1, hash: [1; 32] }, executable };
        let directory = attributes(Form::Directory { modified_ns: 0 }, 0o2750);
        let recorded = |path: &str| if path == "d" { Some(directory.clone()) } else { own.clone() };
        Attributes::of_file("d/f", &kind, recorded).map(|found| found.mode)
    }

    #[test]
    fn a_file_has_the_mode_that_its_directory_implies_unless_it_has_its_own() {
        assert_eq!([false, true].map(|runs| mode_of(None, runs)), [Some(0o640), Some(0o750)]);
        let private = attributes(Form::File { inode: None }, 0o600);
        assert_eq!(mode_of(Some(private), false), Some(0o600));
        let earlier_directory = attributes(Form::Directory { modified_ns: 0 }, 0o777);
        assert_eq!(mode_of(Some(earlier_directory), false), Some(0o640));
    }

    #[test]
    fn the_entry_decides_whether_a_file_is_executable() {
        let file = |mode| Some(attributes(Form::File { inode: None }, mode));
        assert_eq!(mode_of(file(0o640), true), Some(0o750));
        assert_eq!(mode_of(file(0o4755), false), Some(0o644));
        assert_eq!(mode_of(file(0o4755), true), Some(0o4755));
    }
}
