//! A pool of disks, such as mergerfs, has one device number, but may refuse to rename between two directories. A directory
//! that has refused is treated like a mount point: its files are copied.

use std::io::ErrorKind;
use std::sync::Arc;

use super::super::root::Root;
use super::journal::Planned;
use super::{Applier, Done, Failure};
use crate::pieces::place::split;

/// Maximum number of such directories that are remembered.
const DISTANT_MAX: usize = 1_024;

impl Applier<'_> {
    /// Applies one change, by copying if renaming is refused.
    pub(super) fn apply_or_copy(&mut self, planned: &Planned) -> Result<Done, Failure> {
        let directory = split(&planned.change.path).0;
        let is_distant = self.site.unfinished.lock().distant.contains(directory);
        if is_distant && let Err(why) = self.enter_distant(directory) {
            log::debug!("{directory} is not treated as another disk: {why}");
        }
        match self.apply(planned) {
            Err(Failure::Disk(error)) if error.kind() == ErrorKind::CrossesDevices => {
                self.remember_distant(directory);
                self.enter_distant(directory)?;
                self.apply(planned)
            }
            result => result,
        }
    }

    fn remember_distant(&self, directory: &str) {
        let distant = &mut self.site.unfinished.lock().distant;
        if distant.len() >= DISTANT_MAX {
            distant.clear();
        }
        distant.insert(directory.to_owned());
    }

    /// Opens the directory of the next change as if it were a mount point.
    fn enter_distant(&mut self, directory: &str) -> Result<(), Failure> {
        self.root.forget_places();
        let place = if directory.is_empty() {
            Root::open(self.site).ok().and_then(|root| Arc::into_inner(root.top))
        } else {
            Some(self.root.enter(&*self.root.place(split(directory).0)?, directory)?)
        };
        let mut place = place.ok_or(Failure::Refused("the folder is missing"))?;
        place.submounted = true;
        self.entered = Some((Arc::new(place), 0));
        Ok(())
    }
}
