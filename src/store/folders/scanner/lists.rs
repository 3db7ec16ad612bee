//! The paths that a scan keeps in memory. They are packed, because they may be all paths of a folder.

use kith_folders::index::Stamp;
use kith_folders::packed::PackedMap;
use kith_folders::scan::{ScanTarget, WatchReport};

/// A stamp for each path.
#[derive(Default)]
pub(super) struct Stamps(PackedMap);

fn stamp_in(value: &[u8]) -> Stamp {
    Stamp(u64::from_le_bytes(value.try_into().expect("only stamps are inserted")))
}

impl Stamps {
    pub fn get(&self, path: &str) -> Option<Stamp> {
        self.0.get(path).map(stamp_in)
    }

    pub fn insert(&mut self, path: &str, stamp: Stamp) {
        self.0.insert(path, &stamp.0.to_le_bytes());
    }

    pub fn remove(&mut self, path: &str) -> Option<Stamp> {
        self.0.remove(path).as_deref().map(stamp_in)
    }

    /// Removes a path and all below it. The empty path is the root.
    pub fn remove_within(&mut self, path: &str) {
        self.0.remove(path);
        let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
        let first = |map: &PackedMap| map.starting_with(&prefix).next().map(|item| item.path());
        while let Some(below) = first(&self.0) {
            self.0.remove(&below);
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (String, Stamp)> {
        self.0.iter_from("").map(|item| (item.path(), stamp_in(item.value)))
    }

    /// Removes the first path.
    pub fn pop_first(&mut self) -> Option<String> {
        self.0.pop_first().map(|(path, _)| path)
    }
}

/// Paths to inspect, in order.
#[derive(Default)]
pub(super) struct Targets(PackedMap);

fn options_in(value: &[u8]) -> (WatchReport, bool) {
    (WatchReport { verify: value[0] != 0, finished: value[1] != 0 }, value[2] != 0)
}

impl Targets {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, path: &str) -> bool {
        self.0.get(path).is_some()
    }

    /// Adds a path with its [`ScanTarget::notice`] and [`ScanTarget::force`].
    pub fn insert(&mut self, path: &str, (notice, force): (WatchReport, bool)) {
        self.0.insert(path, &[notice.verify, notice.finished, force].map(u8::from));
    }

    pub fn remove(&mut self, path: &str) -> Option<(WatchReport, bool)> {
        self.0.remove(path).as_deref().map(options_in)
    }

    /// Removes the first targets, at most this many.
    pub fn take(&mut self, most: usize) -> Vec<ScanTarget> {
        let first = std::iter::from_fn(|| self.0.pop_first()).take(most);
        Vec::from_iter(first.map(|(path, value)| {
            let (notice, force) = options_in(&value);
            ScanTarget { path: path.into(), notice, force }
        }))
    }
}
