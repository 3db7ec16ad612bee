//! Where a repository has its objects.

use std::collections::BTreeMap;
use std::io;

use data_encoding::HEXLOWER;
use kith_folders::git::pack::{HEADER_BYTES, PackIds};
use kith_folders::index::join;
use kith_os::{Dir, unless_gone};

use super::super::site::{Site, descend};

/// A pack with a larger index, of over 30 million objects, counts as unreadable.
const INDEX_BYTES_MAX: u64 = 1 << 30;

pub(super) struct Objects {
    dir: Dir,
    /// By their names without an ending.
    pub packs: BTreeMap<String, PackIds>,
}

fn read_ids(dir: &Dir, name: &[u8]) -> io::Result<Option<PackIds>> {
    let file = dir.open_file(name)?;
    let bytes = file.meta()?.bytes;
    let header = file.read_at_most(HEADER_BYTES)?;
    let ids = (bytes <= INDEX_BYTES_MAX).then(|| PackIds::sized_for(&header, bytes));
    let Some(mut ids) = ids.flatten() else { return Ok(None) };
    file.read_at(&mut ids.bytes, HEADER_BYTES as u64)?;
    Ok(Some(ids))
}

impl Objects {
    pub fn read(site: &Site, repository: &str) -> io::Result<Objects> {
        let dir = descend(site.open_root()?, &join(repository, "objects"), None)?;
        let mut packs = BTreeMap::new();
        if let Some(dir) = unless_gone(dir.child(b"pack"))? {
            for name in dir.list()? {
                if let Some(pack) =
                    str::from_utf8(&name).ok().and_then(|name| name.strip_suffix(".idx"))
                    && !pack.starts_with('.')
                    && let Some(ids) = unless_gone(read_ids(&dir, &name))?.flatten()
                {
                    packs.insert(pack.to_owned(), ids);
                }
            }
        }
        Ok(Objects { dir, packs })
    }

    /// The date of a file, if it exists.
    pub fn date(&self, directory: &str, name: &str) -> io::Result<Option<i64>> {
        let meta = self.dir.child(directory.as_bytes()).and_then(|dir| dir.stat(name.as_bytes()));
        Ok(unless_gone(meta)?.map(|meta| meta.modified_ns()))
    }

    /// When a pack was written; none unless git can use it now. Git renews the date of the pack
    /// itself, but not that of its index.
    pub fn date_of_pack(&self, pack: &str) -> io::Result<Option<i64>> {
        Ok(self
            .date("pack", &format!("{pack}.pack"))?
            .and(self.date("pack", &format!("{pack}.idx"))?))
    }

    pub fn is_loose(&self, id: &[u8]) -> io::Result<bool> {
        let id = HEXLOWER.encode(id);
        Ok(self.date(&id[..2], &id[2..])?.is_some())
    }

    pub fn is_packed(&self, id: &[u8]) -> io::Result<bool> {
        for (pack, _) in self.packs.iter().filter(|(_, ids)| ids.contains(id)) {
            if self.date_of_pack(pack)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether each object of a pack is also somewhere else.
    pub fn is_redundant(&self, pack: &str) -> io::Result<bool> {
        let Some(ids) = self.packs.get(pack) else { return Ok(false) };
        let mut others = Vec::new();
        for (other, ids) in self.packs.iter().filter(|(other, _)| *other != pack) {
            others.extend(self.date_of_pack(other)?.map(|_| ids));
        }
        for id in ids.iter() {
            if !others.iter().any(|other| other.contains(id)) && !self.is_loose(id)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
