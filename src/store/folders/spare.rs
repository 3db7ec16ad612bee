//! Keeps a little space in the state directory for the commands that make room. They must save what
//! they are about to delete, also when another program has filled the disk.

use std::io;
use std::path::Path;

use kith_os::{Dir, Faults, unless_gone};

use super::site::Site;

const SPARE: &[u8] = b"spare";
const SPARE_BYTES: u64 = 2 << 20;

/// Creates the file if it is missing, and the disk has room.
pub(super) fn keep(state: &Path) -> io::Result<()> {
    let dir = Dir::open(state, &Faults::default())?;
    if unless_gone(dir.stat(SPARE))?.is_some() || dir.space()?.shortfall(4 * SPARE_BYTES) > 0 {
        return Ok(());
    }
    // Some disks would compress anything else.
    let mut noise = vec![0; SPARE_BYTES as usize];
    aws_lc_rs::rand::fill(&mut noise).map_err(|_| io::Error::other("no random numbers"))?;
    dir.create_file(SPARE)?.write_at(&noise, 0)
}

/// Gives the space back if the disk is full, and saves what has waited for it.
pub(super) fn release(site: &Site) {
    let Some(state) = site.tables().directory() else { return };
    let released = Dir::open(state, &Faults::default()).and_then(|dir| {
        if dir.space()?.shortfall(SPARE_BYTES) > 0 && unless_gone(dir.remove_file(SPARE))?.is_some()
        {
            site.save(Vec::new(), None).map_err(io::Error::other)?;
        }
        Ok(())
    });
    if let Err(error) = released {
        log::warn!("cannot make room in {}: {error}", state.display());
    }
}
