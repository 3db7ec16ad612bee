//! The rule files of a folder, with those earlier versions that still apply.
//!
//! Only an edit on this device may publish a file that was ignored. If a member or git
//! changes a rule file, or it goes missing, its old version is *replaced*: it applies until a
//! full scan has withheld what it covered.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{BadRules, RULE_FILES, RULES_FILE, RuleTree, Rules, split_rules_path};

/// Old rules still apply for this long, because an editor may empty or remove the file while it saves it.
const LINGER_MS: u64 = 2_000;
/// Maximum number of earlier versions of one file that are replaced, and that linger.
const VERSIONS_MAX: usize = 64;
/// The same for versions that a program has replaced, which cannot be made to wait.
const DISTRUSTED_MAX: usize = 1_024;
const FILES_MAX: usize = 10_000;
/// Maximum size of all rule files.
const BYTES_MAX: usize = 16 << 20;

/// Which versions of the rule files are meant. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RuleVersions {
    /// What the files contain.
    Current,
    /// Versions that a member has replaced, or that went missing.
    Replaced,
    /// Versions from before a recent edit.
    Lingering,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct RuleFile {
    /// What the file contained last.
    rules: Rules,
    replaced: Vec<Rules>,
    /// Whether this process has read the file.
    #[serde(skip)]
    read: bool,
    #[serde(skip)]
    missing: bool,
    #[serde(skip)]
    lingering: Vec<Rules>,
    /// When the last edit or the loss was seen, if that was recently.
    #[serde(skip)]
    changed_ms: Option<u64>,
}

impl RuleFile {
    /// Takes new rules, and keeps the old ones in force if they may ignore more.
    fn replace(&mut self, new: Rules) {
        let may_ignore_more = !self.rules.is_empty() || new.has_exceptions();
        let old = std::mem::replace(&mut self.rules, new);
        if may_ignore_more && !self.replaced.contains(&old) {
            self.replaced.push(old);
        }
    }

    fn edit(&mut self, new: Rules, now_ms: u64) {
        let old = std::mem::replace(&mut self.rules, new);
        if self.read && !self.lingering.contains(&old) && self.lingering.len() < VERSIONS_MAX {
            self.lingering.push(old);
        }
        self.changed_ms = self.read.then_some(now_ms);
    }

    fn is_needed(&self) -> bool {
        !self.rules.text().is_empty() || !self.replaced.is_empty() || self.changed_ms.is_some()
    }
}

/// The paths that the rule files of a directory below the root may have.
fn rule_files(directory: &str) -> impl Iterator<Item = String> {
    RULE_FILES.into_iter().map(move |name| format!("{directory}/{name}"))
}

/// All rule files of a folder, by their paths.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RuleFiles {
    files: BTreeMap<Arc<str>, RuleFile>,
    /// The rule files that are links, and their targets.
    links: BTreeMap<String, String>,
    /// The rule files that the applier is changing.
    expected: BTreeSet<String>,
    /// Whether every rule file was read once. Version 0.3.0 disregarded nested ones, so until then their exceptions
    /// must not publish anything.
    pub surveyed: bool,
}

impl RuleFiles {
    /// Takes a file as it is on the disk. `text`: none if it is missing. Returns whether anything has changed.
    pub fn observe(
        &mut self,
        path: &str,
        text: Option<&[u8]>,
        link: Option<String>,
        now_ms: u64,
    ) -> Result<bool, BadRules> {
        let relinked = self.links.get(path) != link.as_ref();
        if relinked && self.links.len() >= FILES_MAX && link.is_some() && path != RULES_FILE {
            return Err(BadRules::TooMany);
        }
        let changed = match text {
            Some(text) => self.observe_text(path, text, now_ms)?,
            None => self.observe_missing(path, now_ms),
        };
        match link {
            Some(target) => self.links.insert(path.to_owned(), target),
            None => self.links.remove(path),
        };
        if self.files.get(path).is_some_and(|file| !file.is_needed()) {
            self.files.remove(path);
        }
        Ok(changed || relinked)
    }

    fn observe_text(&mut self, path: &str, text: &[u8], now_ms: u64) -> Result<bool, BadRules> {
        match self.files.get_mut(path) {
            Some(file) if file.rules.text() == text && file.rules.ambiguous.is_none() => {
                file.read = true;
                return Ok(std::mem::take(&mut file.missing));
            }
            None if text.is_empty() => return Ok(false),
            _ => {}
        }
        let rules = Rules::parse(text)?;
        let others = self.files.iter().filter(|(other, _)| &***other != path);
        let bytes: usize = others.clone().map(|(_, file)| file.rules.text().len()).sum();
        if path != RULES_FILE && (others.count() >= FILES_MAX || bytes + text.len() > BYTES_MAX) {
            return Err(BadRules::TooMany);
        }
        let is_new = !self.files.contains_key(path);
        let file = self.files.entry(path.into()).or_default();
        if self.expected.contains(path) || is_new && !self.surveyed && path != RULES_FILE {
            file.replace(rules);
        } else {
            file.edit(rules, now_ms);
        }
        file.read = true;
        file.missing = false;
        Ok(true)
    }

    fn observe_missing(&mut self, path: &str, now_ms: u64) -> bool {
        let Some(file) = self.files.get_mut(path) else { return false };
        if file.missing || file.rules.text().is_empty() {
            return false;
        }
        if self.expected.contains(path) || !file.read {
            file.replace(Rules::default());
        } else {
            file.missing = true;
            file.changed_ms = Some(now_ms);
        }
        true
    }

    /// Whether a file was observed with rules.
    pub fn knows(&self, path: &str) -> bool {
        self.files.contains_key(path)
    }

    /// Whether a file has changed on this device since it was observed.
    pub fn is_edited(&self, path: &str, text: &[u8]) -> bool {
        !self.expected.contains(path)
            && self.files.get(path).map_or(&[][..], |file| file.rules.text()) != text
    }

    /// Keeps the rules of a file in force, because a program has given it this text.
    pub fn distrust(&mut self, path: &str, text: &[u8]) -> Result<(), BadRules> {
        let old = self.files.get(path).map(|file| file.rules.clone()).unwrap_or_default();
        let may_ignore_less = match text
            .strip_prefix(old.text())
            .filter(|_| old.is_empty() || old.text().ends_with(b"\n"))
        {
            Some(added) => added.contains(&b'!'),
            None => true,
        };
        if may_ignore_less {
            let replaced = &mut self.files.entry(path.into()).or_default().replaced;
            if replaced.len() >= DISTRUSTED_MAX {
                return Err(BadRules::TooOften);
            }
            if !replaced.contains(&old) {
                replaced.push(old);
            }
        }
        Ok(())
    }

    /// Ends the lingering that is over. Returns whether anything has changed.
    pub fn expire(&mut self, now_ms: u64) -> bool {
        let mut changed = false;
        self.files.retain(|_, file| {
            if file.changed_ms.take_if(|at| now_ms.saturating_sub(*at) >= LINGER_MS).is_some() {
                changed = true;
                file.lingering.clear();
                if std::mem::take(&mut file.missing) {
                    file.replace(Rules::default());
                }
            }
            file.is_needed()
        });
        changed
    }

    /// Whether the rules are going to change even if the files do not.
    pub fn is_lingering(&self) -> bool {
        self.files.values().any(|file| file.changed_ms.is_some())
    }

    /// Notes that the applier is about to change a path. `git`: whether git's files count. Returns the rule
    /// files that this changes.
    pub fn expect(&mut self, path: &str, git: bool) -> Result<Vec<String>, BadRules> {
        let (_, name) = split_rules_path(path);
        let directory = &path[..path.len() - name.len()];
        // Some disks ignore case.
        let named = RULE_FILES
            .into_iter()
            .filter(|rules| (git || *rules == RULES_FILE) && name.eq_ignore_ascii_case(rules))
            .map(|rules| format!("{directory}{rules}"));
        let linking = self.links.iter().filter(|(_, target)| target.eq_ignore_ascii_case(path));
        let changed: Vec<String> = named.chain(linking.map(|(link, _)| link.clone())).collect();
        for path in &changed {
            if self.files.get(&**path).is_some_and(|file| file.replaced.len() >= VERSIONS_MAX) {
                return Err(BadRules::TooOften);
            }
            if self.expected.len() >= FILES_MAX && !self.expected.contains(path) {
                return Err(BadRules::TooMany);
            }
            self.expected.insert(path.clone());
        }
        Ok(changed)
    }

    /// The rule files that the applier is changing.
    pub fn expected(&self) -> &BTreeSet<String> {
        &self.expected
    }

    /// Notes that the applier's change of a file was observed. Later changes are edits on this device.
    pub fn settle(&mut self, path: &str) {
        self.expected.remove(path);
    }

    /// The directories at and below a path that have rules.
    pub fn directories_within(&self, path: &str) -> BTreeSet<String> {
        let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
        let files = self.files.range(Arc::<str>::from(&*prefix)..).map(|(path, _)| path);
        let within = files.take_while(|path| path.starts_with(&prefix));
        within.map(|path| split_rules_path(path).0.to_owned()).collect()
    }

    /// The versions of a rule file that are replaced, or are about to be.
    fn outgoing(&self, path: &str) -> Vec<Rules> {
        let file = self.files.get(path);
        let mut versions = file.map(|file| file.replaced.clone()).unwrap_or_default();
        if self.expected.contains(path) || file.is_some_and(|file| file.missing) {
            versions.push(file.map(|file| file.rules.clone()).unwrap_or_default());
        }
        versions
    }

    /// Whether a directory has rules that apply although they are not in its files, or soon will not be.
    pub fn has_outgoing(&self, directory: &str) -> bool {
        rule_files(directory).any(|path| !self.outgoing(&path).is_empty())
    }

    /// Lets those rules follow a directory that was renamed.
    pub fn follow_rename(&mut self, from: &str, to: &str) {
        for (from, to) in rule_files(from).zip(rule_files(to)) {
            for rules in self.outgoing(&from) {
                let replaced = &mut self.files.entry((*to).into()).or_default().replaced;
                if !replaced.contains(&rules) {
                    replaced.push(rules);
                }
            }
        }
    }

    /// Whether any replaced version applies.
    pub fn has_replaced(&self) -> bool {
        self.files.values().any(|file| !file.replaced.is_empty())
    }

    /// Drops the replaced versions, because what they covered is withheld.
    pub fn drop_replaced(&mut self) {
        self.files.retain(|_, file| {
            file.replaced.clear();
            file.is_needed()
        });
    }

    /// Forgets git's files.
    pub fn drop_git(&mut self) {
        self.files.retain(|path, _| split_rules_path(path).1 == RULES_FILE);
        self.expected.retain(|path| split_rules_path(path).1 == RULES_FILE);
    }

    /// Git's files stop counting on another member's word.
    pub fn replace_git(&mut self) {
        let is_gits = |path: &str| split_rules_path(path).1 != RULES_FILE;
        for (_, file) in self.files.iter_mut().filter(|(path, _)| is_gits(path)) {
            file.replace(Rules::default());
        }
        self.expected.retain(|path| !is_gits(path));
    }

    /// The rules that apply.
    pub fn tree(&self, versions: RuleVersions) -> RuleTree {
        let mut tree = RuleTree::default();
        for (path, file) in &self.files {
            let mut all = vec![file.rules.clone()];
            if versions >= RuleVersions::Replaced {
                all.extend(file.replaced.iter().cloned());
            }
            if versions >= RuleVersions::Lingering {
                all.extend(file.lingering.iter().cloned());
                all.extend(file.missing.then(Rules::default));
            }
            tree.insert(path, all);
        }
        tree
    }

    /// Takes the last and the replaced texts of the root's file. They were in force, so they can be
    /// read.
    pub fn set_root_texts(&mut self, last: &[u8], replaced: &[Vec<u8>]) {
        let file = self.files.entry(RULES_FILE.into()).or_default();
        file.rules = Rules::stored(last).unwrap_or_default();
        file.replaced = replaced.iter().filter_map(|text| Rules::stored(text).ok()).collect();
    }

    /// Takes over what a later state knew, after a rollback.
    pub fn catch_up(&mut self, later: RuleFiles) {
        self.files.extend(later.files);
        self.links.extend(later.links);
        self.expected.extend(later.expected);
    }
}

#[cfg(test)]
mod tests {
    use super::super::Filter;
    use super::*;

    const NESTED: &str = "d/.kithignore";

    fn with(path: &str, text: &str) -> RuleFiles {
        let mut files = RuleFiles { surveyed: true, ..RuleFiles::default() };
        files.observe(path, Some(text.as_bytes()), None, 0).expect("readable");
        files
    }

    fn ignores(files: &RuleFiles, path: &str) -> bool {
        Filter { rules: files.tree(RuleVersions::Lingering), ..Filter::default() }
            .ignores(path, false)
    }

    #[test]
    fn an_edit_applies_after_a_moment_but_a_loss_does_not() {
        for text in [Some(&b"other"[..]), None] {
            let mut files = with(NESTED, "key");
            assert_eq!(files.observe(NESTED, text, None, 10), Ok(true));
            assert!(!files.expire(LINGER_MS) && ignores(&files, "d/key"));
            assert!(files.expire(10 + LINGER_MS) && !files.is_lingering());
            assert_eq!(ignores(&files, "d/key"), text.is_none());
        }
    }

    #[test]
    fn a_new_exception_of_a_member_or_from_before_an_upgrade_waits_for_a_scan() {
        for upgraded in [false, true] {
            let mut files = with(RULES_FILE, "*.key");
            files.surveyed = !upgraded;
            if !upgraded {
                assert_eq!(files.expect("d/.KithIgnore", false), Ok(vec![NESTED.into()]));
            }
            files.observe(NESTED, Some(b"!id.key"), None, 0).expect("readable");
            files.expire(u64::MAX);
            assert!(ignores(&files, "d/id.key"));
            files.drop_replaced();
            assert!(!ignores(&files, "d/id.key"));
        }
    }

    #[test]
    fn a_stored_file_in_a_code_page_is_unreadable_until_it_is_saved_as_utf_8() {
        let text = b"Schl\xfcssel\n";
        let mut files = RuleFiles::default();
        files.set_root_texts(text, &[]);
        let mut files: RuleFiles =
            postcard::from_bytes(&postcard::to_vec(&files).unwrap()).unwrap();
        assert_eq!(files.observe(RULES_FILE, Some(text), None, 0), Err(BadRules::Ambiguous(1)));
        assert!(ignores(&files, "Schlüssel"));
        assert_eq!(files.observe(RULES_FILE, Some("Schlüssel".as_bytes()), None, 0), Ok(true));
        assert!(ignores(&files, "Schlüssel") && !ignores(&files, "Bücher"));
    }

    #[test]
    fn replaced_versions_are_bounded() {
        let mut files = with(NESTED, "first");
        for number in 0..VERSIONS_MAX {
            files.expect(NESTED, false).expect("room");
            files.observe(NESTED, Some(number.to_string().as_bytes()), None, 0).expect("readable");
        }
        assert_eq!(files.expect(NESTED, false), Err(BadRules::TooOften));
        assert!(ignores(&files, "d/first"));
    }
}
