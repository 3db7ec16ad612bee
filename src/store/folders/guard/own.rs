//! Looks after [`OWN_DIRECTORY`] itself: hides it from git, and creates it again after a cleaner has removed it.

use std::io;
use std::time::{Duration, Instant};

use kith_folders::OWN_DIRECTORY;
use kith_folders::filter::GIT_RULES_FILE;
use kith_os::{Dir, unless_gone};

use super::super::site::Site;
use super::{identity, write_marker};

/// The directory is created again only after the root was at rest for this long, because its removal may be the
/// beginning of the removal of the whole folder.
const REST: Duration = Duration::from_secs(2);
/// A disk is at rest if it loses fewer files than this between two checks.
const REMOVED_AT_REST: u64 = 50;

/// When the directory was last found missing, and the free inodes of the disk then.
#[derive(Clone, Copy, Debug)]
pub(super) struct Loss {
    at: Instant,
    free_inodes: u64,
}

/// Lets git ignore the directory, in case the folder is a repository or lies in one.
pub(super) fn hide_from_git(own: &Dir) -> io::Result<()> {
    let name = GIT_RULES_FILE.as_bytes();
    let file = match unless_gone(own.stat(name))? {
        Some(meta) if meta.bytes > 0 => return Ok(()),
        Some(_) => own.open_writable(name)?,
        None => own.create_file(name)?,
    };
    file.write_at(b"*\n", 0)
}

impl Site {
    /// Marks the root again if it is the very directory that was indexed, has files, and has lost [`OWN_DIRECTORY`]. The
    /// generation is lost with that, so files that are missing, too, are held.
    pub fn repair_marker(&self) -> io::Result<()> {
        let guard = &mut *self.guard.lock();
        let earlier = guard.loss.take();
        let Some(root) = unless_gone(self.open_root())? else { return Ok(()) };
        let home = self.home(&root)?;
        if unless_gone(home.stat(OWN_DIRECTORY.as_bytes()))?.is_some()
            || !guard.saved.anchors.is_root(identity(&root.meta()?, root.file_system()?))
            || root.is_empty()?
        {
            return Ok(());
        }
        let now = Loss { at: Instant::now(), free_inodes: root.free_inodes().unwrap_or(0) };
        let resting = earlier.filter(|earlier| {
            now.free_inodes.saturating_sub(earlier.free_inodes) < REMOVED_AT_REST
        });
        if resting.is_none_or(|since| since.at.elapsed() < REST) {
            guard.loss = resting.or(Some(now));
            return Ok(());
        }
        log::warn!(
            "{OWN_DIRECTORY} was removed from {}, with the history in it",
            self.root.display()
        );
        write_marker(&home, &self.id)
    }
}
