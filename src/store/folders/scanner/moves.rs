//! The files that a scan has found missing, to recognise them under their new names.

use std::collections::{BTreeMap, BTreeSet};

use super::super::stamp::{stamp, unrounded};
use crate::folders::entry::{Content, Kind};
use crate::folders::index::{Seen, Stamp};
use crate::os::Meta;

#[derive(Default)]
pub(super) struct Moves {
    /// Renaming a directory leaves the stamps of its files as they are.
    by_stamp: BTreeMap<Stamp, Content>,
    /// The exact date and the executable bit, for disks that do not store them.
    attributes: BTreeSet<(Content, i64, bool)>,
}

impl Moves {
    /// Notes a missing file. `lossy`: whether its disk lacks some of its attributes.
    pub fn add(&mut self, stamp: Option<Stamp>, was: &Seen, lossy: bool) {
        let Kind::File { content, executable } = was.kind else { return };
        self.by_stamp.extend(stamp.map(|stamp| (stamp, content)));
        if lossy {
            self.attributes.insert((content, was.modified_ns, executable));
        }
    }

    /// The content of a file that has moved with its directory.
    pub fn content(&self, meta: &Meta) -> Option<Content> {
        self.by_stamp.get(&stamp(meta)).copied().filter(|content| content.bytes == meta.bytes)
    }

    /// The state of a missing file that has the content and the date of this one.
    pub fn origin(&self, content: Content, meta: &Meta) -> Option<Seen> {
        let dates = unrounded(meta);
        let candidates = (content, *dates.start(), false)..=(content, *dates.end(), true);
        let (_, modified_ns, executable) = *self.attributes.range(candidates).next()?;
        Some(Seen { kind: Kind::File { content, executable }, modified_ns })
    }
}
