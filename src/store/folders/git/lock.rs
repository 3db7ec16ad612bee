//! Git changes a file only while it holds `NAME.lock`. kith does the same.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use kith_os::{Dir, unless_gone};

use super::super::created::create_whole;
use super::super::root::Place;
use super::super::site::Site;
use super::super::stamp::age;

/// The content of kith's locks, by which it knows them after a crash.
const OWN: &[u8] = b"kith is replacing this file\n";
/// An older lock is probably left from a crash, or waits for an editor.
const BRIEF: Duration = Duration::from_secs(10);

/// A lock of kith. It is held only under [`Site::applying`].
pub struct Lock {
    place: Arc<Place>,
    name: Vec<u8>,
}

fn is_own(dir: &Dir, lock: &[u8]) -> io::Result<bool> {
    let text = unless_gone(dir.open_file(lock).and_then(|file| file.read_at_most(OWN.len() + 1)))?;
    Ok(text.as_deref() == Some(OWN))
}

impl Lock {
    /// Locks a file. Fails with `WouldBlock` if git has just done so.
    pub fn take(site: &Site, place: &Arc<Place>, name: &[u8]) -> io::Result<Lock> {
        let name = [name, b".lock"].concat();
        let is_taken = create_whole(site, &place.dir, &name, |file| {
            file.write_at(OWN, 0).and_then(|()| file.sync())
        })? || is_own(&place.dir, &name)?;
        if is_taken {
            return Ok(Lock { place: Arc::clone(place), name });
        }
        if unless_gone(place.dir.stat(&name))?.is_none_or(|meta| age(meta.changed_ns()) < BRIEF) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let name = String::from_utf8_lossy(&name);
        Err(io::Error::other(format!("git has locked it; if no git command runs, delete {name}")))
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        if let Err(error) = self.place.dir.remove_file(&self.name) {
            log::warn!("the next scan removes a lock in {}: {error}", self.place.path);
        }
    }
}

/// Removes a lock if kith has left it behind.
pub fn clear_own(site: &Site, dir: &Dir, lock: &[u8]) -> io::Result<()> {
    if lock.ends_with(b".lock") && is_own(dir, lock)? {
        let _applying = site.applying.lock();
        if is_own(dir, lock)? {
            dir.remove_file(lock)?;
        }
    }
    Ok(())
}
