//! Which paths of a folder this node neither publishes nor fetches.

mod files;
mod ignorer;
mod litter;
mod marks;
mod patterns;
mod selection;

use std::collections::btree_set::Range;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kith_base::text::typed::decode;
use kith_pieces::names::real_path;
use serde::{Deserialize, Serialize};

pub use self::files::{RuleFiles, RuleVersions};
use self::ignorer::Deciding;
pub use self::ignorer::Ignorer;
pub use self::litter::{backed_up_at, is_cache, is_draft, locks_of};
pub use self::marks::{Mark, Marks};
use self::patterns::Patterns;
pub use self::selection::Selection;
pub use super::area::may_be_generated;
use super::conflict::original_of;
use super::git::{self, GitDirs};
use super::index::{Index, above, is_within};

/// The directory in each folder where kith keeps its own files. A directory of this name is never synced, at any depth.
pub const OWN_DIRECTORY: &str = ".kith";
/// Temporary files outside [`OWN_DIRECTORY`] begin with this text. They are never synced.
pub const TEMPORARY_PREFIX: &str = ".kith-tmp-";
/// The file with the ignore rules of a directory.
pub const RULES_FILE: &str = ".kithignore";
/// The file with git's rules. It applies with [`Ignoring::gitignore`].
pub const GIT_RULES_FILE: &str = ".gitignore";
/// The file with git's rules for one work tree, below the top of that. It applies like [`GIT_RULES_FILE`].
pub const GIT_EXCLUDE_FILE: &str = ".git/info/exclude";
/// The rule files of a directory. Each overrules those after it, and all but the first are git's.
const RULE_FILES: [&str; 3] = [RULES_FILE, GIT_RULES_FILE, GIT_EXCLUDE_FILE];
/// Maximum size of [`RULES_FILE`].
pub const RULES_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadRules {
    #[error("it is larger than 1 MiB")]
    TooLarge,
    /// The file is binary, damaged UTF-16, or UTF-16 without a byte order mark.
    #[error("it is not valid text; save it as UTF-8")]
    NotText,
    /// The rule in this line is in some code page, so it is unknown which names it means.
    #[error("its line {0} is not UTF-8; save it as UTF-8")]
    Ambiguous(usize),
    /// The folder has too many rule files.
    #[error("the folder has more than 10,000 rule files, or more than 16 MiB of rules")]
    TooMany,
    /// Too many replaced versions of the file still apply.
    #[error("the ignore rules have changed too often since the last complete scan")]
    TooOften,
}

/// One version of a rule file. It is stored as its text.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "Vec<u8>", into = "Vec<u8>")]
pub struct Rules {
    text: Arc<[u8]>,
    patterns: Arc<Patterns>,
    /// The line of the first rule that is not UTF-8. Only a stored version can have one.
    ambiguous: Option<usize>,
}

impl PartialEq for Rules {
    fn eq(&self, other: &Rules) -> bool {
        self.text == other.text
    }
}

impl Eq for Rules {}

impl TryFrom<Vec<u8>> for Rules {
    type Error = BadRules;

    fn try_from(text: Vec<u8>) -> Result<Rules, BadRules> {
        Rules::stored(&text)
    }
}

impl From<Rules> for Vec<u8> {
    fn from(rules: Rules) -> Vec<u8> {
        rules.text.to_vec()
    }
}

impl Rules {
    /// Reads the file as git reads `.gitignore`. UTF-16 is understood, too, and comments may hold
    /// any bytes.
    pub fn parse(bytes: &[u8]) -> Result<Rules, BadRules> {
        let rules = Rules::stored(bytes)?;
        rules.ambiguous.map_or(Ok(rules), |line| Err(BadRules::Ambiguous(line)))
    }

    /// Reads a version that has been in force. Releases up to 0.6 obeyed rules in code pages, and
    /// what those have ignored must stay private.
    fn stored(bytes: &[u8]) -> Result<Rules, BadRules> {
        if bytes.len() > RULES_BYTES_MAX {
            return Err(BadRules::TooLarge);
        }
        let mut ambiguous = None;
        let mut text = match decode(bytes) {
            Ok(text) => text.into_bytes(),
            Err(_) if matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) => {
                return Err(BadRules::NotText);
            }
            Err(_) => {
                let mut text = Vec::new();
                let lines = bytes
                    .strip_prefix(b"\xef\xbb\xbf")
                    .unwrap_or(bytes)
                    .split(|byte| *byte == b'\n');
                for (line, number) in lines.zip(1..) {
                    for rule in line.split(|byte| *byte == b'\r') {
                        if rule.starts_with(b"#") || std::str::from_utf8(rule).is_ok() {
                            text.extend(rule);
                        } else {
                            ambiguous.get_or_insert(number);
                            text.extend(widened(rule));
                        }
                        text.push(b'\n');
                    }
                }
                text
            }
        };
        if text.contains(&0) || ambiguous.is_some() && bytes.contains(&0) {
            return Err(BadRules::NotText);
        }
        // Old Macs end lines with a carriage return. In a name, `?` matches one.
        text.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        Ok(Rules { text: bytes.into(), patterns: Arc::new(Patterns::parse(&text)), ambiguous })
    }

    fn text(&self) -> &[u8] {
        &self.text
    }

    fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }

    fn has_exceptions(&self) -> bool {
        self.patterns.has_exceptions()
    }

    /// Whether these rules alone, in the root of a folder, ignore a path.
    pub fn ignores(&self, path: &str, directory: bool) -> bool {
        any_level(path, directory, |path, directory| {
            self.patterns.verdict(&real_path(path), directory) == Some(true)
        })
    }
}

/// Whether a path or a directory above it is ignored. As in git, nothing below an ignored directory can be included again.
fn any_level(path: &str, directory: bool, ignores: impl Fn(&str, bool) -> bool) -> bool {
    above(path).any(|above| ignores(above, true)) || ignores(path, directory)
}

/// The directory and the name of a path.
fn split(path: &str) -> (&str, &str) {
    above(path).next().map_or(("", path), |above| (above, &path[above.len() + 1..]))
}

/// The directory to which a rule file applies, and the file's path in there.
pub fn split_rules_path(path: &str) -> (&str, &str) {
    match path.strip_suffix(GIT_EXCLUDE_FILE) {
        Some(top) if top.is_empty() || top.ends_with('/') => {
            (top.trim_end_matches('/'), GIT_EXCLUDE_FILE)
        }
        _ => split(path),
    }
}

/// Whether a path is a [`RULES_FILE`] or a [`GIT_RULES_FILE`], at any depth. These travel before the files that they cover.
pub fn is_rules_file(path: &str) -> bool {
    matches!(split(path).1, RULES_FILE | GIT_RULES_FILE)
}

/// The versions of rule files that apply, by their directories.
type Layer = BTreeMap<String, Vec<Rules>>;

/// The rule files of a folder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuleTree {
    /// One for each of [`RULE_FILES`].
    layers: [Layer; 3],
}

impl From<Rules> for RuleTree {
    fn from(root: Rules) -> RuleTree {
        let mut tree = RuleTree::default();
        tree.insert(RULES_FILE, vec![root]);
        tree
    }
}

impl RuleTree {
    /// Sets the versions of the rule file at a path.
    pub fn insert(&mut self, path: &str, versions: Vec<Rules>) {
        let (directory, name) = split_rules_path(path);
        let layer = RULE_FILES.iter().zip(&mut self.layers).find(|(file, _)| **file == name);
        if let Some((_, layer)) = layer.filter(|_| !versions.iter().all(Rules::is_empty)) {
            layer.insert(directory.to_owned(), versions);
        }
    }

    fn is_empty(&self) -> bool {
        self.layers.iter().all(Layer::is_empty)
    }

    /// All versions of the rule files of a directory.
    fn of(&self, directory: &str) -> impl Iterator<Item = &Rules> {
        self.layers.iter().filter_map(move |layer| layer.get(directory)).flatten()
    }

    /// Whether a rule leads through a directory, so that renaming it may uncover files.
    pub fn names_directory(&self, path: &str) -> bool {
        let name = real_path(split(path).1);
        let mut rules = above(path).chain([""]).flat_map(|base| self.of(base));
        rules.any(|rules| rules.patterns.names_directory(&name))
    }

    /// The rules once a directory has taken its rule files to a new path.
    pub fn renamed(&self, from: &str, to: &str) -> RuleTree {
        let mut tree = self.clone();
        for (layer, moved) in self.layers.iter().zip(&mut tree.layers) {
            let inside = layer.iter().filter(|(base, _)| is_within(base, from));
            for (base, versions) in inside {
                moved.insert(format!("{to}{}", &base[from.len()..]), versions.clone());
            }
        }
        tree
    }

    /// Whether the rule files above two directories are sure to say the same about all below them.
    fn is_alike_below(&self, one: &str, other: &str) -> bool {
        let is_neutral = |directory: &str, other: &str| {
            above(directory).chain([""]).all(|base| {
                let relative = real_path(directory[base.len()..].trim_start_matches('/'));
                self.of(base).all(|rules| {
                    is_within(other, base) && !rules.patterns.may_single_out(&relative)
                })
            })
        };
        is_neutral(one, other) && is_neutral(other, one)
    }

    /// Whether the rules ignore the path itself; none if they leave that open. The nearest file with a matching pattern
    /// decides, and git's files only if none of kith's does. Of several versions, the one that ignores counts.
    fn verdict(&self, path: &str, directory: bool, is_tracked: bool) -> Option<bool> {
        self.deciding(path, directory, is_tracked).map(|rule| rule.is_some())
    }

    /// Whether the rules ignore the path itself, whatever applies to the directories above it.
    pub fn single_out(&self, path: &str, directory: bool) -> bool {
        self.verdict(path, directory, false) == Some(true)
    }

    /// The same as [`RuleTree::verdict`], with the version that ignores the path.
    fn deciding<'a>(
        &'a self,
        path: &'a str,
        directory: bool,
        is_tracked: bool,
    ) -> Option<Option<Deciding<'a>>> {
        // Git applies no rule to its own files, or to tracked ones.
        let applies = |(name, layer): &(&str, &Layer)| {
            !layer.is_empty() && (*name == RULES_FILE || !is_tracked && !git::is_in_git(path))
        };
        for (name, layer) in RULE_FILES.into_iter().zip(&self.layers).filter(applies) {
            for base in above(path).chain([""]) {
                let Some(versions) = layer.get(base) else { continue };
                let relative = real_path(path[base.len()..].trim_start_matches('/'));
                let mut included = true;
                for (age, rules) in versions.iter().enumerate() {
                    match rules.patterns.verdict(&relative, directory) {
                        Some(true) => return Some(Some(Deciding { base, name, rules, age })),
                        Some(false) => {}
                        None => included = false,
                    }
                }
                if included {
                    return Some(None);
                }
            }
        }
        None
    }
}

/// What a folder ignores on this device, besides what its [`RULES_FILE`]s name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ignoring {
    /// Whether git's rule files apply, too.
    pub gitignore: bool,
    /// Whether the caches of file managers, and the lock and swap files of editors, are ignored.
    pub litter: bool,
}

/// A rule that ignores whatever this one may mean in any code page. An exception is dropped.
fn widened(rule: &[u8]) -> Vec<u8> {
    if rule.starts_with(b"!") {
        return Vec::new();
    }
    let names = rule.split(|byte| *byte == b'/').map(|name| match name {
        _ if name.is_ascii() => name,
        // A set such as `[äa]` matches plain names, too.
        _ if name.contains(&b'[') => b"*",
        _ => b"*[! -~]*",
    });
    Vec::from_iter(names).join(&b'/')
}

/// What a path is on one device. The states are ordered by how much of it is synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PathState {
    /// It is no part of the folder.
    Ignored,
    /// It is excluded or private: the others may have it, but it is neither downloaded nor sent.
    Excluded,
    /// It is not downloaded, but what is saved there is sent, and kept from then on.
    OnDemand,
    /// It is synced in both directions.
    Kept,
}

/// Everything that keeps paths out of a folder on this node. It applies in both directions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// The current rules, and earlier ones that still apply.
    pub rules: RuleTree,
    /// The options of the folder.
    pub ignoring: Ignoring,
    /// What the user keeps here. Paths that are withheld after another member changed the rules count as excluded.
    pub selection: Selection,
    /// Paths of kith's own state and configuration, in ASCII lower case because some disks ignore case.
    pub private: BTreeSet<String>,
    /// The files that are synced only because git tracks them.
    pub tracked: BTreeSet<String>,
    /// Which paths are git's own.
    pub git: GitDirs,
}

/// Why git's rules do not apply to a path, or to the directories on the way to it.
#[derive(Clone, Copy)]
struct Exemption<'a> {
    is_tracked: bool,
    /// The bare repository whose own file it is.
    owner: Option<&'a str>,
}

impl Exemption<'_> {
    /// Whether it covers the path itself or one of those directories.
    fn covers(self, level: &str) -> bool {
        self.is_tracked || self.owner.is_some_and(|repository| level.len() > repository.len())
    }
}

impl Filter {
    pub fn ignores(&self, path: &str, directory: bool) -> bool {
        self.selection.excludes(path) || self.rules_out(path, directory)
    }

    /// Whether a scan passes over a path. It enters excluded directories that lead to an included path.
    pub fn skips(&self, path: &str, directory: bool) -> bool {
        self.selection.excludes(path) && !(directory && self.selection.leads_to_included(path))
            || self.rules_out(path, directory)
    }

    /// What a path is. A file that is in the index is kept, even in a directory on demand.
    pub fn state(&self, path: &str, directory: bool, index: &Index) -> PathState {
        if self.rules_out(path, directory) {
            return PathState::Ignored;
        }
        match self.selection.state(path) {
            PathState::OnDemand if self.is_needed(path, index) => PathState::Kept,
            state => state,
        }
    }

    /// Whether a path is downloaded although nobody has asked for it.
    fn is_needed(&self, path: &str, index: &Index) -> bool {
        // What is saved here later must find its rules.
        let name = split(path).1;
        let has_rules = name == RULES_FILE || name == GIT_RULES_FILE && self.ignoring.gitignore;
        // A local file must give way to a member's directory.
        has_rules
            || index.get(path).is_some()
            || original_of(path).is_some_and(|original| index.get(&original).is_some())
            || index.file_above(path).is_some()
    }

    /// Whether a path is left out whatever the user selects.
    pub fn rules_out(&self, path: &str, directory: bool) -> bool {
        self.rules_out_as(path, directory, self.is_tracked(path, directory))
    }

    /// Whether the user holds back this very path, whatever applies to the directories above it.
    pub fn singles_out(&self, path: &str, directory: bool) -> bool {
        self.selection.rule(path) == (path, PathState::Excluded)
            || self.rules.single_out(path, directory)
            || !directory && self.is_backup_of_held(path)
    }

    /// Whether a file is an editor's copy of one that the user holds back.
    fn is_backup_of_held(&self, path: &str) -> bool {
        backed_up_at(path).is_some_and(|original| {
            self.selection.rule(&original) == (&original, PathState::Excluded)
                || self.is_ruled(&original, false)
        })
    }

    /// Whether a rule of the user keeps this very path from being synced. Litter does not count.
    pub fn is_ruled(&self, path: &str, directory: bool) -> bool {
        self.rules.single_out(path, directory)
            && self.matches(path, directory, self.exemption(path, directory))
    }

    /// Whether a file must be in [`Filter::tracked`] to be synced, and is synced then.
    pub fn is_synced_only_if_tracked(&self, path: &str) -> bool {
        self.rules_out_as(path, false, false) && !self.rules_out_as(path, false, true)
    }

    /// Whether a work tree's index exempts files from git's rules. A clone in an ignored directory
    /// is no part of the project, unless its `.git` is synced as that of a submodule.
    pub fn follows_work_tree(&self, top: &str) -> bool {
        !self.rules_out_as(top, true, false) || !self.ignores(&format!("{top}/{}", git::GIT), false)
    }

    /// Whether a path is a tracked file, its conflict copy, or a directory on the way to one.
    fn is_tracked(&self, path: &str, directory: bool) -> bool {
        !self.tracked.is_empty()
            && match directory {
                true => paths_below(&self.tracked, path).next().is_some(),
                false => {
                    self.tracked.contains(path)
                        || original_of(path)
                            .is_some_and(|original| self.tracked.contains(&original))
                }
            }
    }

    fn exemption<'a>(&self, path: &'a str, directory: bool) -> Exemption<'a> {
        let owner = self.git.bare_owner(path, directory);
        Exemption { is_tracked: self.is_tracked(path, directory), owner }
    }

    fn rules_out_as(&self, path: &str, directory: bool, is_tracked: bool) -> bool {
        let exemption = Exemption { is_tracked, owner: self.git.bare_owner(path, directory) };
        self.is_private(path)
            || self.git.is_local(path)
            || !path.is_empty()
                && any_level(path, directory, |path, directory| {
                    self.matches(path, directory, exemption)
                })
    }

    fn matches(&self, path: &str, directory: bool, exemption: Exemption) -> bool {
        let is_litter = || {
            let is_named = self.ignoring.litter && litter::is_litter(split(path).1, directory);
            !exemption.is_tracked
                && (is_named && !self.git.is_reference(path)
                    || !directory && self.is_backup_of_held(path))
        };
        // The conflict copy of a synced file is synced, whatever the rules say about its name.
        self.rules.verdict(path, directory, exemption.covers(path)).unwrap_or_else(is_litter)
            && (directory
                || original_of(path).is_none_or(|original| self.ignores(&original, false)))
    }

    /// Whether a file is left out because it is a lock or litter, and not by a rule of the user.
    pub fn is_transient(&self, path: &str) -> bool {
        self.is_litter(path)
            && !self.selection.excludes(path)
            && !self.tracked.contains(path)
            && self.rules.verdict(path, false, false).is_none()
    }

    /// Whether a file is a lock or litter.
    pub fn is_litter(&self, path: &str) -> bool {
        self.ignoring.litter
            && litter::is_litter(split(path).1, false)
            && !self.git.is_reference(path)
            || self.git.is_temporary(path)
    }

    /// Whether a file is sure to be left out below both of two directories, or below neither.
    pub fn is_alike_below(&self, one: &str, other: &str) -> bool {
        let has_exceptions = |directory: &str| {
            let mut private = paths_below(&self.private, &directory.to_ascii_lowercase());
            private.next().is_some()
                || self.is_tracked(directory, true)
                || self.selection.rules_below(directory).next().is_some()
        };
        !has_exceptions(one) && !has_exceptions(other) && self.has_same_rules_below(one, other)
    }

    /// Whether the rules are sure to say the same about all below two directories.
    pub fn has_same_rules_below(&self, one: &str, other: &str) -> bool {
        self.git.may_hold_own(one) == self.git.may_hold_own(other)
            && self.rules.is_alike_below(one, other)
    }

    /// Whether the user leaves anything out.
    pub fn has_rules(&self) -> bool {
        !self.selection.excluded.is_empty() || !self.rules.is_empty()
    }

    /// Whether a path belongs to kith itself.
    pub fn is_private(&self, path: &str) -> bool {
        (path.starts_with('.') || path.contains("/.")) && path.split('/').any(is_reserved)
            || !self.private.is_empty() && is_covered(&path.to_ascii_lowercase(), &self.private)
    }
}

/// Whether a path is one of these, or lies below one.
pub fn is_covered(path: &str, paths: &BTreeSet<String>) -> bool {
    !paths.is_empty() && [path, ""].into_iter().chain(above(path)).any(|at| paths.contains(at))
}

/// Those of the paths that lie below a directory.
pub(super) fn paths_below<'a>(paths: &'a BTreeSet<String>, directory: &str) -> Range<'a, String> {
    if directory.is_empty() || paths.is_empty() {
        return paths.range::<String, _>(..);
    }
    // In the order of paths, `0` follows `/`.
    paths.range(format!("{directory}/")..format!("{directory}0"))
}

/// Whether kith uses this file name itself.
pub fn is_reserved(name: &str) -> bool {
    let prefix = name.get(..TEMPORARY_PREFIX.len());
    name.eq_ignore_ascii_case(OWN_DIRECTORY)
        || prefix.is_some_and(|prefix| prefix.eq_ignore_ascii_case(TEMPORARY_PREFIX))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn ignores(rules: &[u8], path: &str) -> bool {
        Rules::parse(rules).expect("readable").ignores(path, false)
    }

    #[test]
    fn all_line_ends_give_the_same_rules() {
        for end in [&b"\n"[..], b"\r\n", b"\r"] {
            for comment in [&b"# keys"[..], b"# cl\xe9s"] {
                let rules = [comment, b"*.key", b"!pub.key", b"private/", b""].join(end);
                let ignored = ["a.key", "pub.key", "private/a"].map(|path| ignores(&rules, path));
                assert_eq!(ignored, [true, false, true], "{end:?}");
            }
        }
    }

    #[test]
    fn patterns_mean_what_they_mean_to_git() {
        let rules =
            b"*.key\n!keep/\nscan[[:digit:]].pdf\n*.{jpg,png}\nprivate/\n!*.md\n/top\nlast\r";
        for path in ["keep/a.key", "scan1.pdf", "a.{jpg,png}", "private/a.md", "top", "d/last"] {
            assert!(ignores(rules, path), "{path}");
        }
        for path in ["a.jpg", "scanx.pdf", "private", "d/top", "a.md"] {
            assert!(!ignores(rules, path), "{path}");
        }
    }

    #[test]
    fn every_encoding_of_notepad_is_obeyed() {
        let units = || "\u{feff}Schlüssel\r\n".encode_utf16();
        let files: [Vec<u8>; 5] = [
            "Schlüssel\r\n".into(),
            "\u{feff}Schlüssel\r\n".into(),
            units().flat_map(u16::to_le_bytes).collect(),
            units().flat_map(u16::to_be_bytes).collect(),
            [b"# f\xfcr mich\r\n", "Schlüssel\r\n".as_bytes()].concat(),
        ];
        for file in files {
            assert!(ignores(&file, "Schlüssel") && !ignores(&file, "Schlussel"), "{file:?}");
        }
    }

    #[test]
    fn a_rule_in_a_code_page_is_refused_with_its_line() {
        let refused = Rules::parse(b"# f\xfcr mich\r\n*.key\r\nSchl\xfcssel\r\n").unwrap_err();
        assert_eq!(refused.to_string(), "its line 3 is not UTF-8; save it as UTF-8");
    }

    #[test]
    fn a_stored_rule_in_a_code_page_still_ignores_all_that_it_did() {
        for (text, path) in [
            (&b"Schl\xfcssel\r\n"[..], "d/Schlüssel"),
            (b"/\xea\xeb\xfe\xf7/*.txt", "ключ/a.txt"),
            // In Shift JIS, the second byte of this character is a backslash.
            (b"\x95\\/", "表/a"),
            (b"b[\xe4a]r", "bar"),
            (b"*.key\n!\xe4.key", "ö.key"),
        ] {
            let rules = Rules::try_from(text.to_vec()).expect("stored rules open");
            assert_eq!(rules.ignores("x/y.md", false), text.contains(&b'['), "{path}");
            assert!(rules.ignores(path, false), "{path}");
        }
    }

    #[test]
    fn rules_that_are_not_text_are_refused() {
        for file in [&b"*\0.\0k\0"[..], b"\xff\xfe*\0.", b"\xff\xfe\0\0*\0\0\0"] {
            assert_eq!(Rules::parse(file), Err(BadRules::NotText));
        }
        assert_eq!(Rules::parse(&vec![b'a'; RULES_BYTES_MAX + 1]), Err(BadRules::TooLarge));
    }

    #[test]
    fn no_rule_includes_what_belongs_to_kith() {
        let rules = Rules::parse(b"!*\n").expect("readable").into();
        let filter = Filter { rules, private: [".local/kith".into()].into(), ..Filter::default() };
        for path in [".kith", "a/.KITH/trash/x", "a/.kith-tmp-7", ".Local/kith/identity.key"] {
            assert!(filter.ignores(path, false), "{path}");
        }
        assert!(!filter.ignores(".kithignore", false) && !filter.ignores(".local/kith2", false));
    }

    #[test]
    fn the_nearest_file_decides_and_kiths_rules_come_before_gits_and_litter() {
        let mut filter = Filter::default();
        assert!(!filter.ignores(".DS_Store", false) && filter.ignores("a/.git/index.lock", false));
        filter.ignoring.litter = true;
        for (path, text) in [
            (".kithignore", "*.key\n!.env\nbuild/\n"),
            ("d/.kithignore", "!pub.key\n/top\n!Thumbs.db\n"),
            ("build/.kithignore", "!*\n"),
            ("d/.gitignore", "!id.key\n.env\n*.o\n"),
        ] {
            filter.rules.insert(path, vec![Rules::parse(text.as_bytes()).expect("readable")]);
        }
        let litter = [
            "Thumbs.db",
            "d/desktop.ini",
            "$RECYCLE.BIN/x",
            "d/@eaDir/x",
            "~$a.docx",
            ".~lock.a.odt#",
            "d/.a.swp",
        ];
        for path in ["pub.key", "d/id.key", "d/top", "build/x", "d/e/a.o"].iter().chain(&litter) {
            assert!(filter.ignores(path, false), "{path}");
        }
        for path in ["d/e/pub.key", "top", "d/e/top", "d/.env", "a.o", "d/Thumbs.db", "Cargo.lock"]
        {
            assert!(!filter.ignores(path, false), "{path}");
        }
    }

    #[test]
    fn gits_rules_spare_its_own_files_and_those_of_a_work_tree_come_last() {
        let mut filter = Filter::default();
        filter.ignoring.litter = true;
        for (path, text) in [
            (".gitignore", "*.idx\ntags\nlogs/\n!keep.local\n"),
            ("app/.git/info/exclude", "*.local\n/top\n"),
        ] {
            filter.rules.insert(path, vec![Rules::parse(text.as_bytes()).expect("readable")]);
        }
        filter.git.unnamed.insert("store".into());
        for path in [
            "a.idx",
            "app/d/a.local",
            "app/top",
            "app.git/main/a.idx",
            "app.git/logs/app.log",
            "logs/app.git/HEAD",
            "app/.git/Thumbs.db",
        ] {
            assert!(filter.ignores(path, false), "{path}");
        }
        for path in [
            "app.git/objects/pack/pack-1.idx",
            "app.git/refs/tags/v1",
            "app.git/logs/HEAD",
            "store/refs/tags/v1",
            "app/.git/refs/heads/Thumbs.db",
            "app/keep.local",
            "a.local",
            "app/d/top",
        ] {
            assert!(!filter.ignores(path, false), "{path}");
        }
    }

    proptest! {
        #[test]
        fn directories_that_are_alike_below_ignore_the_same_files(
            base in "(a/|b/|)",
            rule in r"!?/?((a|b|\*|\*\*|\[ab\])/){0,2}(a|x|\*|\*\*)",
            [one, other] in prop::array::uniform2("[abc](/[ab])?"),
        ) {
            let rules = Rules::parse(format!("x\n{rule}").as_bytes()).expect("readable");
            let mut filter = Filter::default();
            filter.rules.insert(&format!("{base}{RULES_FILE}"), vec![rules]);
            // Rules inside a directory move with it.
            let is_plain = |top: &str| !filter.ignores(top, true) && base != format!("{top}/");
            if is_plain(&one) && is_plain(&other) && filter.is_alike_below(&one, &other) {
                for file in ["x", "a", "a/x", "b/a"] {
                    let [here, there] = [&one, &other].map(|top| format!("{top}/{file}"));
                    prop_assert_eq!(filter.ignores(&here, false), filter.ignores(&there, false));
                }
            }
        }

        #[test]
        fn no_file_panics_and_a_final_rule_always_holds(mut file in prop::collection::vec(any::<u8>(), 0..200)) {
            file.splice(0..0, *b"#\n");
            file.extend(b"\n\nsecret\n");
            match Rules::parse(&file) {
                Ok(rules) => prop_assert!(rules.ignores("a/secret", false)),
                Err(BadRules::Ambiguous(_)) => prop_assert!(std::str::from_utf8(&file).is_err()),
                Err(_) => prop_assert!(file.contains(&0)),
            }
        }
    }
}
