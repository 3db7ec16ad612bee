//! A copy of what a folder keeps private, in the folder itself. It outlives a rollback or a loss of the state.

use std::collections::BTreeSet;
use std::io;

use kith_folders::filter::{Filter, Marks, RuleVersions, Selection};
use kith_folders::{FolderId, OWN_DIRECTORY};
use kith_os::{Dir, unless_gone};
use kith_pieces::names::check_path;
use serde::{Deserialize, Serialize};

use super::super::site::Site;
use super::{Guard, Privacy};
use crate::database::{decode, encode};

/// The file in [`OWN_DIRECTORY`] with the [`Record`].
const RECORD: &[u8] = b"private";
const NEXT_RECORD: &[u8] = b"private.new";
/// A longer file counts as damaged.
const RECORD_BYTES_MAX: usize = 256 << 20;

#[derive(Serialize, Deserialize)]
struct Record {
    folder: FolderId,
    excluded: BTreeSet<String>,
    withheld: BTreeSet<String>,
    privacy: Privacy,
}

fn read_record(own: &Dir) -> io::Result<Option<Vec<u8>>> {
    // While the record is replaced, the next one is complete, and may get the name at any moment.
    for name in [RECORD, NEXT_RECORD, RECORD] {
        if let Some(file) = unless_gone(own.open_file(name))? {
            return file.read_at_most(RECORD_BYTES_MAX).map(Some);
        }
    }
    Ok(None)
}

/// What the record in a folder keeps from other devices, and how to recognize that after a rename.
pub(in crate::folders) fn recorded_privacy(root: &Dir) -> io::Result<(Filter, Marks)> {
    let Some(bytes) = read_record(&root.child(OWN_DIRECTORY.as_bytes())?)? else {
        return Ok(Default::default());
    };
    let record =
        decode::<Record>(&bytes).ok_or_else(|| io::Error::other("its record is damaged"))?;
    let filter = Filter {
        rules: record.privacy.files.tree(RuleVersions::Replaced),
        ignoring: record.privacy.ignoring,
        selection: Selection {
            excluded: &record.excluded | &record.withheld,
            ..Selection::default()
        },
        ..Filter::default()
    };
    Ok((filter, record.privacy.marks))
}

impl Site {
    /// Compares the record with the state. If the record is newer, what it kept private stays so.
    pub(super) fn compare_record(&self, guard: &mut Guard, own: &Dir) -> io::Result<()> {
        let bytes = read_record(own)?;
        // The state is saved first, so a record that a crash has cut short has nothing to add.
        let record = bytes.and_then(|bytes| decode::<Record>(&bytes));
        match record.filter(|record| record.folder == self.id) {
            Some(record) if record.privacy.serial == guard.privacy.serial => {}
            Some(record) if record.privacy.serial > guard.privacy.serial => {
                self.catch_up(guard, record)
            }
            _ => guard.unrecorded = true,
        }
        Ok(())
    }

    fn catch_up(&self, guard: &mut Guard, record: Record) {
        let Privacy { serial, ignoring, files, marks } = record.privacy;
        guard.privacy.serial = serial;
        guard.privacy.ignoring.gitignore |= ignoring.gitignore;
        guard.privacy.files.catch_up(files);
        let known = self.options.lock().selection.excluded.clone();
        let is_valid = |path: &&String| check_path(path).is_ok();
        // The deletion of excluded files that are gone is held instead.
        let forgotten = record.excluded.difference(&known).filter(is_valid);
        let forgotten = forgotten.filter(|path| !matches!(self.stat(path), Ok(None)));
        guard
            .saved
            .withheld
            .extend(record.withheld.iter().filter(is_valid).chain(forgotten).cloned());
        guard.privacy.marks.catch_up(marks);
        guard.privacy_changed();
    }

    /// Brings the record up to date with the saved state. A folder that keeps nothing private needs none.
    pub(super) fn write_record(&self, guard: &Guard) -> io::Result<()> {
        let root = self.open_marked().map_err(|_| io::Error::other("the folder is missing"))?;
        let own = self.own_of(&root)?;
        let remove = |name| unless_gone(own.remove_file(name)).map(drop);
        if !self.filter(guard, RuleVersions::Replaced).has_rules()
            && !guard.privacy.ignoring.gitignore
        {
            return remove(NEXT_RECORD).and(remove(RECORD));
        }
        let excluded = self.options.lock().selection.excluded.clone();
        let record = Record {
            folder: self.id,
            excluded,
            withheld: guard.saved.withheld.clone(),
            privacy: guard.privacy.clone(),
        };
        // `send` reads the record without a lock, and must never find none.
        remove(NEXT_RECORD)?;
        let file = own.create_file(NEXT_RECORD)?;
        file.write_at(&encode(&record), 0)?;
        file.sync()?;
        remove(RECORD)?;
        own.rename(NEXT_RECORD, &own, RECORD)
    }
}

#[cfg(test)]
mod tests {
    use kith_base::testing::notation;

    use super::*;

    #[test]
    fn the_record_of_version_0_5_keeps_its_bytes() {
        let bytes = notation::parse(
            "88dd707eace4c47aee3a7c07eed179a0 02 0432303232 08323032332f726177 00
             fbd0f998ad34 0001 0000 0001 03
             0432303232 01 00e682e804eedbbfadcffae0f631
             0432303233 01 00e782e804ecaf8bdfcffae0f631
             08323032332f726177 02 00cf83e804ecaf8bdfcffae0f631 008881e804c89597a4d7fae0f631",
        );
        let record = decode::<Record>(&bytes).unwrap();
        assert_eq!(Vec::from_iter(&record.excluded), ["2022", "2023/raw"]);
        assert!(record.withheld.is_empty());
        assert_eq!(encode(&record), bytes);
    }
}
