//! Examines the state directory without changing it.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use kith_os::inspect::{content, lock_holder, permissions as mode};
use kith_os::is_writable;
use kith_store::identity::{CERTIFICATE_FILE, KEY_FILE};
use kith_store::state_dir::{LOCK, TOKEN, keeps_modes};

use crate::cli::doctor::facts::{PathState, Space, StateFacts};

/// Maximum number of files that are examined to find the newest one.
const ENTRIES_MAX: usize = 1000;

/// Examines `dir`. `key` is the configured key file if there is one.
pub fn look(dir: PathBuf, key: Option<&Path>) -> StateFacts {
    let key = key.map_or_else(|| dir.join(KEY_FILE), Path::to_path_buf);
    let token = mode(&dir.join(TOKEN));
    // `keeps_modes` creates a file for a moment, so it is only called if other users seem to have access.
    let open = [mode(&dir), mode(&key), token].into_iter().flatten().any(|mode| mode & 0o077 != 0);
    let addr = content(dir.join("control.addr"));
    StateFacts {
        there: path_state(&dir),
        key: mode(&key).map(|mode| (key, mode)),
        certificate: dir.join(CERTIFICATE_FILE).exists(),
        keeps_modes: !open || keeps_modes(&dir),
        token,
        addr: addr.map(|addr| addr.trim().to_owned()).filter(|addr| !addr.is_empty()),
        held_by: lock_holder(&dir.join(LOCK)),
        space: space(&dir),
        newest_ms: newest_ms(&dir),
        dir,
    }
}

pub fn path_state(dir: &Path) -> PathState {
    match fs::metadata(dir) {
        Ok(about) if !about.is_dir() => PathState::Else,
        Ok(_) => match mode(dir) {
            Some(mode) => PathState::Directory {
                mode,
                ours: kith_os::processes::is_root() || kith_os::ownership::is_mine(dir),
                // The dot makes it need the right to enter the directory, too.
                writable: is_writable(&dir.join(".")),
            },
            None => PathState::Unseen("its permissions cannot be read".into()),
        },
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let above = existing(dir);
            let usable = |above: &PathBuf| above.is_dir() && is_writable(above);
            PathState::Nothing { can_be_made: above.as_ref().is_some_and(usable) }
        }
        Err(error) if error.kind() == ErrorKind::NotADirectory => PathState::Else,
        Err(error) => PathState::Unseen(error.to_string()),
    }
}

/// The closest existing ancestor of `path`, or `path` itself.
fn existing(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    path.ancestors().find(|above| above.exists()).map(Path::to_path_buf)
}

/// Space on the disk of `path`, which may not exist yet.
pub fn space(path: &Path) -> Option<Space> {
    let space = kith_os::space::Space::at(&existing(path)?).ok()?;
    Some(Space { free: space.free, total: space.size? })
}

fn newest_ms(dir: &Path) -> Option<u64> {
    let entries = fs::read_dir(dir).ok()?.take(ENTRIES_MAX).flatten();
    let changed = entries.filter_map(|entry| entry.metadata().ok()?.modified().ok());
    let since = changed.max()?.duration_since(UNIX_EPOCH).ok()?;
    u64::try_from(since.as_millis()).ok()
}

#[cfg(test)]
mod tests {
    use std::process::id;

    use kith_store::identity::Identity;
    use kith_store::state_dir::StateDir;

    use super::*;

    #[test]
    fn a_directory_that_a_daemon_has_is_seen_as_it_is() {
        let tmp = tempfile::tempdir().expect("a directory");
        let path = tmp.path().join("s");
        let before = look(path.clone(), None);
        assert_eq!(before.there, PathState::Nothing { can_be_made: true });
        assert_eq!((before.key, before.held_by, before.newest_ms), (None, None, None));
        assert!(before.space.is_some_and(|space| space.free <= space.total && space.total > 0));

        let held = StateDir::open(&path).expect("new");
        Identity::load_or_create(&held).expect("new");
        held.token().expect("new");
        let now = look(path.clone(), None);
        assert_eq!(now.there, PathState::Directory { mode: 0o700, ours: true, writable: true });
        assert_eq!(now.key, Some((path.join(KEY_FILE), 0o600)));
        assert_eq!((now.certificate, now.token, now.held_by), (true, Some(0o600), Some(id())));
        assert!(now.newest_ms.is_some_and(|ms| ms <= kith_store::unix_ms() + 1000));
        assert!(now.keeps_modes);
        drop(held);
        assert_eq!(look(path.clone(), None).held_by, None, "looking takes no lock and keeps none");

        let file = path.join("file");
        fs::write(&file, "").expect("our own file");
        assert_eq!(look(file.clone(), None).there, PathState::Else);
        assert_eq!(look(file.join("below"), None).there, PathState::Else);
    }
}
