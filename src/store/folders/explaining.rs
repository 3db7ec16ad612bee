//! Looks at one path on the disk, for `folder why`.

use std::io;

use kith_folders::FolderId;
use kith_folders::explanation::OnDisk;
use kith_folders::filter::is_covered;
use kith_folders::index::is_within;
use kith_pieces::names::real;

use super::FolderStore;
use super::browsing::open_root;
use super::database::{Database, is_companion};
use super::git::packed;
use super::site::Site;
use super::stamp::provisional;
use crate::pieces::place::split;

impl FolderStore {
    /// What is at a path. A failure to find that out is a part of the answer.
    pub fn on_disk(&self, id: &FolderId, path: &str) -> io::Result<OnDisk> {
        let site = self.site_or_error(id)?;
        let mut disk = OnDisk {
            is_private: is_covered(path, &site.guard.lock().saved.withheld),
            ..OnDisk::default()
        };
        let failure =
            look(&site, path, &mut disk).err().map(|error| (path.into(), error.to_string()));
        let mut skipped = site.skipped.all(&site.root).into_iter();
        disk.error = failure.or_else(|| skipped.find(|(file, _)| is_within(file, path)));
        Ok(disk)
    }
}

fn look(site: &Site, path: &str, disk: &mut OnDisk) -> io::Result<()> {
    let root = open_root(site)?;
    disk.filter = root.conditions.filter.clone();
    let row = site.tables().row(&site.id, path).map_err(io::Error::other)?;
    let known = row.as_ref().and_then(|row| row.stamp);
    let found = if path.is_empty() {
        Some((root.top.clone(), root.top.dir.meta()?))
    } else {
        root.locate(path)?
    };
    let Some((place, meta)) = found else {
        let packed = packed::seen(site, path, row.as_ref())?;
        disk.exists = packed.is_some();
        disk.is_changed = known != packed.map(|(_, stamp)| stamp);
        return Ok(());
    };
    disk.exists = true;
    disk.is_directory = meta.is_dir();
    if !meta.is_dir() {
        let stamp = Database { dir: &place.dir, name: &real(split(path).1) }.stamp(&meta)?;
        disk.is_changed = known != Some(stamp) && known != Some(provisional(stamp));
        disk.is_companion = is_companion(&place.dir, path)?;
    }
    Ok(())
}
