//! Where the loser of a conflict is kept.

use kith_base::wire::bounded::Text;
use kith_mesh::record::LABEL_BYTES_MAX;
use kith_pieces::names::check_path;

use super::{FolderView, Turn};
use crate::conflict::{conflict_path, family_of};
use crate::entry::Entry;
use crate::history::Fate;
use crate::index::{FolderPath, Row, Seen};

/// Maximum number of conflict copies of one file. Further losers go to the history.
pub const CONFLICT_COPIES_MAX: usize = 10;

pub(super) const NO_ROOM_BESIDE: &str = "two devices have changed it, and the path of a conflict \
    copy would be too long; give it a shorter name or directory here";

/// The device after which the conflict copy of a file is named.
fn author<'a>(row: &'a Row, turn: &Turn<'a>) -> &'a Text<LABEL_BYTES_MAX> {
    if row.local_change.is_some() { turn.label } else { &row.entry.by }
}

/// Whether a path is too long for a conflict copy. Its file must then stay, or nobody would see it.
pub(super) fn lacks_room_beside(path: &str, row: &Row, turn: &Turn) -> bool {
    check_path(&conflict_path(path, author(row, turn), row.seen().modified_ns, 0)).is_err()
}

impl FolderView<'_> {
    /// The path at which to keep a file that lost a conflict, and the row for that path. None if the same content is
    /// there already, or if the file has too many copies.
    pub(super) fn place_beside(
        &self,
        path: &str,
        row: &Row,
        turn: &Turn,
    ) -> (Option<(FolderPath, Row)>, Fate) {
        let seen = row.seen();
        let by = author(row, turn);
        let beside = match self.path_beside(path, &seen, by) {
            Ok(beside) => beside,
            Err(fate) => return (None, fate),
        };
        let there = self.index.get(&beside);
        let row = if self.receive_only {
            let entry = there.map_or_else(Entry::unknown, |there| there.entry);
            Row { entry, stamp: None, local_change: Some(Box::new(seen)) }
        } else {
            Row::new(Entry { by: by.clone(), ..turn.successor(there.as_ref(), seen) }, None)
        };
        (Some((beside, row)), Fate::Conflict)
    }

    /// That path, or the fate of a loser that gets no copy.
    pub(super) fn path_beside(
        &self,
        path: &str,
        seen: &Seen,
        by: &str,
    ) -> Result<FolderPath, Fate> {
        if self.git().never_conflicts(path) {
            return Err(Fate::Conflict);
        }
        let mut more = 0;
        let beside = loop {
            let beside: FolderPath = conflict_path(path, by, seen.modified_ns, more).into();
            let there = self.index.get(&beside);
            // A deletion that is held or settling does not free a name: the other members still have that file.
            let shared = there.as_ref().is_some_and(|there| there.entry.kind.is_live());
            match there.as_ref().map(Row::kind) {
                Some(kind) if kind.is_like(&seen.kind) => return Err(Fate::Replaced),
                Some(kind) if shared || kind.is_live() || self.wants.is_applying(&beside) => {
                    more += 1
                }
                _ => break beside,
            }
        };
        let ending = |path: &str| {
            path.rsplit_once('.')
                .map(|(_, ending)| ending.to_owned())
                .filter(|ending| !ending.starts_with("conflict-"))
        };
        let copies = self.index.starting_with(family_of(&beside));
        let copies = copies
            .filter(|(copy, row)| row.kind().has_content() && ending(copy) == ending(&beside));
        // The name may also be too long for a path.
        if copies.count() >= CONFLICT_COPIES_MAX || check_path(&beside).is_err() {
            return Err(Fate::Conflict);
        }
        Ok(beside)
    }
}
