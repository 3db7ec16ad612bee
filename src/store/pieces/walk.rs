//! Finds the files of a shared path.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use kith_os::{CAPABILITIES, Meta};
use kith_pieces::ENTRIES_MAX;
use kith_pieces::attributes::SymbolicLink;
use kith_pieces::manifest::ManifestEntry;
use kith_pieces::names;

use super::place::{Place, Stamp};
use super::share::ShareError;
use crate::folders::HeldBack;
use crate::paths;

/// Maximum number of lines about what was left out.
const LEFT_OUT_MAX: usize = 16;

#[derive(Debug)]
pub(super) struct Walked {
    pub name: String,
    pub place: Place,
    /// The entries in byte order of their paths, with the stamps of the files.
    pub entries: Vec<(ManifestEntry, Stamp)>,
    /// The symbolic links, in byte order of their paths.
    pub links: Vec<SymbolicLink>,
    pub left_out: LeftOut,
    /// What stays here on purpose. Unlike `left_out`, the recipient does not learn of it.
    pub held_back: LeftOut,
}

/// What a walk must leave out.
pub(super) struct Without<'a> {
    /// Whether a path is an unfinished download.
    pub parts: &'a dyn Fn(&Path) -> bool,
    /// Paths in the manifest that could not be read, with the reason.
    pub failed: &'a BTreeMap<String, String>,
    /// The settings and keys of this user's nodes.
    pub own: &'a [PathBuf],
}

/// Finds all files below a path. [`Walked::left_out`] names the files that cannot be shared. Files that disappear
/// during the walk are ignored.
pub(super) fn walk(path: &Path, without: &Without) -> Result<Walked, ShareError> {
    let failed = |source| ShareError::Unreadable { path: path.to_owned(), source };
    if !path.is_absolute() {
        return Err(ShareError::Relative(path.to_owned()));
    }
    let meta = Meta::of_path(path).map_err(failed)?;
    if meta.is_link() {
        return Err(ShareError::Link(path.to_owned()));
    }
    let bad_name = |why: String| ShareError::Name { path: path.to_owned(), why };
    let name = path.file_name().ok_or_else(|| bad_name("it has no file name".into()))?;
    let name = paths::shared(name).map_err(|why| bad_name(why.to_string()))?;
    names::check_sent(&name).map_err(|why| bad_name(why.to_string()))?;
    let place = Place { root: path.to_owned(), directory: meta.is_dir() };
    let mut walk = Walk {
        place: &place,
        without,
        rules: HeldBack::below(path, without.own)
            .map_err(|why| ShareError::HeldBack { path: path.to_owned(), why })?,
        held_back: LeftOut::default(),
        entries: Vec::new(),
        links: Vec::new(),
        left_out: LeftOut::default(),
    };
    if meta.is_dir() {
        walk.directories()?;
    } else if meta.is_file() {
        walk.entries.push(file(name.clone(), &meta));
    } else {
        return Err(ShareError::Kind(path.to_owned()));
    }
    let Walk { mut entries, mut links, left_out, held_back, .. } = walk;
    links.sort_by(|a, b| a.path.cmp(&b.path));
    entries.sort_by(|(a, _), (b, _)| a.path.as_bytes().cmp(b.path.as_bytes()));
    Ok(Walked { name, place, entries, links, left_out, held_back })
}

struct Walk<'a> {
    place: &'a Place,
    without: &'a Without<'a>,
    rules: HeldBack,
    held_back: LeftOut,
    entries: Vec<(ManifestEntry, Stamp)>,
    links: Vec<SymbolicLink>,
    left_out: LeftOut,
}

/// What was left out: the first paths for each reason. The result depends only on the directory, not on the order in
/// which it was read.
#[derive(Clone, Debug, Default)]
pub(super) struct LeftOut {
    paths: BTreeMap<String, BTreeSet<String>>,
    count: usize,
    /// How many of them have nothing that a recipient would miss, such as sockets.
    harmless: usize,
}

impl LeftOut {
    pub fn add(&mut self, path: String, why: &str) {
        self.count += 1;
        if self.paths.len() < LEFT_OUT_MAX || self.paths.contains_key(why) {
            let paths = self.paths.entry(why.to_owned()).or_default();
            paths.insert(path);
            if paths.len() > LEFT_OUT_MAX {
                paths.pop_last();
            }
        }
    }

    /// The number of paths that should have been shared.
    pub fn missed(&self) -> u64 {
        (self.count - self.harmless) as u64
    }

    /// A copy that also lists these links as left out, for the notes in the manifest. The file's id
    /// depends on these notes.
    pub fn and_links(&self, links: &[SymbolicLink]) -> LeftOut {
        let mut all = self.clone();
        for link in links {
            let path = names::real_path(&link.path);
            all.add(String::from_utf8_lossy(&path).into_owned(), "it is a symbolic link");
        }
        all
    }

    /// At most 16 lines. Every reason gets one line before any reason gets two. So a hundred links do not hide a file
    /// that cannot be read.
    pub fn lines(&self) -> Vec<String> {
        let room = if self.count > LEFT_OUT_MAX { LEFT_OUT_MAX - 1 } else { LEFT_OUT_MAX };
        let ranked = self.paths.iter().flat_map(|(why, paths)| {
            (0..).zip(paths).map(move |(rank, path): (usize, _)| (rank, format!("{path}: {why}")))
        });
        let mut ranked: Vec<(usize, String)> = ranked.collect();
        ranked.sort();
        let mut lines: Vec<String> = ranked.into_iter().map(|(_, line)| line).take(room).collect();
        lines.sort();
        let more = self.count - lines.len();
        lines.extend((more > 0).then(|| format!("and {more} more")));
        lines
    }
}

fn file(path: String, meta: &Meta) -> (ManifestEntry, Stamp) {
    let executable = meta.is_executable();
    (ManifestEntry { path, bytes: meta.bytes, executable, directory: false }, Stamp::of(meta))
}

/// Reads a symbolic link. None if its target is not UTF-8.
fn read_link(at: &Path, path: String, meta: &Meta) -> io::Result<Option<SymbolicLink>> {
    let target = fs::read_link(at)?.into_os_string().into_string().ok();
    let modified_ns = meta.modified_ns();
    Ok(target.map(|target| SymbolicLink { path, target, modified_ns }))
}

/// Whether an error means that a file has disappeared.
pub(super) fn vanished(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

impl Walk<'_> {
    /// Reads the root and all directories below it. The length of paths limits the depth.
    fn directories(&mut self) -> Result<(), ShareError> {
        let mut ahead = vec![String::new()];
        while let Some(dir) = ahead.pop() {
            let root = dir.is_empty();
            let path = if root { self.place.root.clone() } else { self.place.path(&dir) };
            let found_before = self.entries.len() + ahead.len();
            let children = match fs::read_dir(&path) {
                Ok(children) => children,
                Err(source) if root => return Err(ShareError::Unreadable { path, source }),
                Err(error) if vanished(&error) => continue,
                Err(error) => {
                    self.leave_out(&path, &cannot_read(&error));
                    continue;
                }
            };
            for child in children {
                let child = match child {
                    Ok(child) => child,
                    Err(source) if root => return Err(ShareError::Unreadable { path, source }),
                    Err(error) => {
                        self.leave_out(&path, &format!("the rest of it: {}", cannot_read(&error)));
                        break;
                    }
                };
                let at = child.path();
                if self.holds_back(&child) {
                    continue;
                }
                let name = paths::shared(child.file_name());
                let below = name.and_then(|name| {
                    let below = if root { name } else { format!("{dir}/{name}") };
                    names::check_sent(&below).map(|()| below)
                });
                match (below, Meta::of_path(&at)) {
                    (_, Err(error)) if vanished(&error) => {}
                    (_, Err(error)) => self.leave_out(&at, &cannot_read(&error)),
                    (Err(why), _) => self.leave_out(&at, &why.to_string()),
                    (Ok(below), Ok(meta)) => self.child(&at, below, &meta, &mut ahead),
                }
                if self.entries.len() + self.links.len() + ahead.len() > ENTRIES_MAX {
                    return Err(ShareError::TooMany(self.place.root.clone()));
                }
            }
            if !root && self.entries.len() + ahead.len() == found_before {
                let entry =
                    ManifestEntry { path: dir, bytes: 0, executable: false, directory: true };
                self.entries.push((entry, Stamp::default()));
            }
        }
        Ok(())
    }

    /// Whether an entry stays here. If its rules cannot be read, it does.
    fn holds_back(&mut self, child: &fs::DirEntry) -> bool {
        let at = child.path();
        let why = match child.file_type().and_then(|kind| self.rules.why(&at, kind.is_dir())) {
            Ok(None) => return false,
            Ok(Some(why)) => why,
            Err(error) if vanished(&error) => return true,
            Err(error) => {
                self.leave_out(&at, &cannot_read(&error));
                return true;
            }
        };
        let path = at.trim_prefix(&self.place.root);
        self.held_back.add(path.display().to_string(), why);
        true
    }

    fn child(&mut self, at: &Path, below: String, meta: &Meta, ahead: &mut Vec<String>) {
        if let Some(why) = self.without.failed.get(&below) {
            self.leave_out(at, why);
        } else if (self.without.parts)(at) {
            self.pass_over(at, "it is an unfinished download");
        } else if meta.is_dir() {
            ahead.push(below);
        } else if meta.is_file() {
            self.entries.push(file(below, meta));
        } else if meta.is_link() && !CAPABILITIES.links {
            self.leave_out(at, "links are not shared from this operating system");
        } else if meta.is_link() {
            match read_link(at, below, meta) {
                Ok(Some(link)) => self.links.push(link),
                Ok(None) => {
                    self.leave_out(at, "it is a symbolic link whose target is not valid UTF-8")
                }
                Err(error) if vanished(&error) => {}
                Err(error) => self.leave_out(at, &cannot_read(&error)),
            }
        } else {
            self.pass_over(at, "it is neither a file nor a directory");
        }
    }

    fn pass_over(&mut self, path: &Path, why: &str) {
        self.left_out.harmless += 1;
        self.leave_out(path, why);
    }

    fn leave_out(&mut self, path: &Path, why: &str) {
        let path = path.trim_prefix(&self.place.root);
        self.left_out.add(path.display().to_string(), why);
    }
}

/// The reason for leaving out something that the system refuses to read.
pub(super) fn cannot_read(error: &io::Error) -> String {
    format!("it cannot be read ({error})")
}
