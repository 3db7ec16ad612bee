//! The evidence for deletions: which root and which mounts the index describes, and how recent the folder must be.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::index::is_within;
use super::status::{HeldDirectory, HoldReason};

/// Identifies a directory across restarts and remounts. A copy of the directory has another identity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectoryIdentity {
    /// The inode number, if the file system keeps it stable.
    pub inode: Option<u64>,
    /// The creation time in Unix nanoseconds, if the file system records it.
    pub created_ns: Option<i64>,
}

impl DirectoryIdentity {
    /// Whether no other directory can have it. An inode number alone may be reused.
    fn is_unique(&self) -> bool {
        self.inode.is_some() && self.created_ns.is_some()
    }

    fn differs_from(&self, other: &DirectoryIdentity) -> bool {
        let inode = self.inode.zip(other.inode).is_some_and(|(ours, theirs)| ours != theirs);
        inode || self.created_ns.zip(other.created_ns).is_some_and(|(ours, theirs)| ours != theirs)
    }
}

/// What the index of a folder was made from. It must be saved before anything that a scan found under it is reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Anchors {
    root: Option<DirectoryIdentity>,
    /// Mount points and subvolumes below the root.
    mounts: BTreeMap<String, DirectoryIdentity>,
    /// Directories whose contents are not evidence, and why.
    unverified: BTreeMap<String, HoldReason>,
}

impl Anchors {
    /// Compares the root with the indexed one. `behind`: whether the folder or the index is older than the other
    /// remembers it. Returns whether there is anything to save.
    pub fn observe_root(&mut self, identity: DirectoryIdentity, behind: bool) -> bool {
        let before = self.root.replace(identity);
        if behind {
            self.unverified.insert(String::new(), HoldReason::Restored);
        } else if before.is_some_and(|before| before.differs_from(&identity)) {
            self.unverified.insert(String::new(), HoldReason::Replaced);
        }
        behind || before != self.root
    }

    /// Whether a directory is certainly the indexed root.
    pub fn is_root(&self, identity: DirectoryIdentity) -> bool {
        identity.is_unique() && self.root == Some(identity)
    }

    /// Whether the file system that a path belongs to has stable inode numbers and creation times.
    pub fn keeps_identity(&self, path: &str) -> bool {
        let mount = self.mounts.iter().rfind(|(mount, _)| is_within(path, mount));
        mount
            .map(|(_, identity)| identity)
            .or(self.root.as_ref())
            .is_some_and(DirectoryIdentity::is_unique)
    }

    /// Compares a directory with what was mounted there. `mount`: its identity if it is a mount point now. Returns
    /// whether anything has changed.
    pub fn observe_directory(&mut self, path: &str, mount: Option<DirectoryIdentity>) -> bool {
        let Some(identity) = mount else {
            return self.mounts.contains_key(path)
                && self.unverified.insert(path.into(), HoldReason::Unmounted)
                    != Some(HoldReason::Unmounted);
        };
        let before = self.mounts.insert(path.into(), identity);
        if before.is_none_or(|before| before.differs_from(&identity)) || self.is_unmounted_at(path)
        {
            // A new mount hides what was indexed below it. A disk that comes back was out of sight, and may have been
            // changed elsewhere.
            self.unverified.insert(path.into(), HoldReason::Replaced);
            return true;
        }
        before != Some(identity)
    }

    fn is_unmounted_at(&self, path: &str) -> bool {
        self.unverified.get(path) == Some(&HoldReason::Unmounted)
    }

    /// Whether the file system that a path belongs to is missing. Such paths are neither scanned nor written.
    pub fn is_unmounted(&self, path: &str) -> bool {
        self.unverified
            .iter()
            .any(|(mount, why)| *why == HoldReason::Unmounted && is_within(path, mount))
    }

    /// The known mount points at or below a path.
    pub fn mounts_within(&self, path: &str) -> Vec<String> {
        self.mounts.keys().filter(|mount| is_within(mount, path)).cloned().collect()
    }

    /// Stops waiting for missing file systems. The next scan finds their files missing, and those deletions are held.
    pub fn give_up_mounts(&mut self) {
        for (path, why) in
            self.unverified.iter_mut().filter(|(_, why)| **why == HoldReason::Unmounted)
        {
            self.mounts.remove(path);
            *why = HoldReason::Replaced;
        }
    }

    /// Whether a file system is missing.
    pub fn waits_for_mounts(&self) -> bool {
        self.unverified.values().any(|why| *why == HoldReason::Unmounted)
    }

    /// Forgets a mount point that is ignored now. Returns whether it was known.
    pub fn forget_mount(&mut self, path: &str) -> bool {
        self.unverified.remove(path);
        self.mounts.remove(path).is_some()
    }

    /// Marks the whole folder as unverified, because its root was created again.
    pub fn distrust_root(&mut self) {
        self.mounts.clear();
        self.unverified.clear();
        self.unverified.insert(String::new(), HoldReason::Replaced);
    }

    /// Accepts the folder as it is, because it agrees with the index. Missing file systems are still waited for.
    pub fn trust(&mut self) {
        self.unverified.retain(|_, why| *why == HoldReason::Unmounted);
    }

    /// The directories whose contents are not evidence.
    pub fn unverified(&self) -> Vec<HeldDirectory> {
        self.unverified
            .iter()
            .map(|(path, reason)| HeldDirectory { path: path.clone(), reason: *reason })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity(number: u64) -> DirectoryIdentity {
        DirectoryIdentity { inode: Some(number), created_ns: None }
    }

    fn reasons(anchors: &Anchors) -> Vec<HoldReason> {
        anchors.unverified().into_iter().map(|hold| hold.reason).collect()
    }

    #[test]
    fn a_copied_or_older_root_is_doubted_until_it_is_trusted() {
        let mut anchors = Anchors::default();
        assert!(
            anchors.observe_root(identity(1), false) && !anchors.observe_root(identity(1), false)
        );
        assert_eq!(reasons(&anchors), []);
        anchors.observe_root(identity(2), false);
        anchors.observe_root(identity(2), false);
        assert_eq!(reasons(&anchors), [HoldReason::Replaced]);
        anchors.trust();
        assert!(anchors.observe_root(identity(2), true));
        assert_eq!(reasons(&anchors), [HoldReason::Restored]);
    }

    #[test]
    fn a_missing_mount_is_waited_for_until_the_user_gives_it_up() {
        let mut anchors = Anchors::default();
        assert!(!anchors.observe_directory("photos", None));
        anchors.observe_directory("photos", Some(identity(1)));
        assert!(anchors.observe_directory("photos", None));
        anchors.trust();
        assert!(anchors.is_unmounted("photos/a") && !anchors.is_unmounted("photos2"));
        anchors.give_up_mounts();
        assert!(!anchors.observe_directory("photos", None));
        assert_eq!(reasons(&anchors), [HoldReason::Replaced]);
    }
}
