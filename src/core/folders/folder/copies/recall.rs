//! Reads the saved evidence, and makes up for what a crash or an older version has left out of it.

use std::cell::LazyCell;

use kith_mesh::NodeId;

use crate::copies::{CopiesMemo, ExposureMemo, Intake, Observation, PathRanges, Summary};
use crate::index::Index;
use crate::is_conflict;
use crate::state::FolderState;

/// A run can have stated at most this many marks after its last save.
const UNSAVED_MARKS: u64 = 1 << 24;

/// Takes its share of a saved state. `has_joined`: whether the folder comes from another device.
pub(super) fn memo(
    state: &mut FolderState,
    index: &Index,
    has_joined: bool,
    unix_ms: u64,
) -> CopiesMemo {
    let mut memo = std::mem::take(&mut state.copies);
    let mark = memo.mark.saturating_add(UNSAVED_MARKS).max(unix_ms);
    let is_outdated = state.digest != index.digest();
    if memo.mark == 0 || memo.saved_with != (state.tracked_since_ms, state.changes) {
        memo = migrate(state, index, is_outdated);
        // Version 0.2 saved an index, but no record of its members.
        let is_unrecorded = state.tracked_since_ms == 0 && !index.is_empty();
        memo.is_new = has_joined && memo.observations.is_empty() && !is_unrecorded;
        memo.dropped_at = mark;
        memo.published_ms = unix_ms;
        memo.has_brought_files = !index.is_empty();
    } else if is_outdated {
        let recent = changed_since(memo.saved_ms, index);
        for (id, lacking) in &mut memo.exposure.lacking {
            for range in recent.bounds() {
                lacking.insert_range(range, recent.since_ms_within(range).unwrap_or(0), index);
            }
            // Nothing shows which files have arrived since.
            if !memo.senders.is_empty() && !memo.senders.contains(id) {
                *lacking = PathRanges::all(lacking.since_ms().unwrap_or(memo.saved_ms));
            }
        }
        memo.exposure.exposed_ms.get_or_insert(memo.saved_ms);
    }
    memo.senders.clear();
    CopiesMemo { mark, ..memo }
}

/// The files whose versions are from a time on, and the conflict copies, which may keep theirs.
fn changed_since(from_ms: u64, index: &Index) -> PathRanges {
    let mut recent = PathRanges::default();
    for (path, row) in index.iter().filter(|(_, row)| row.entry.kind.has_content()) {
        let made_ms = row.entry.version.latest();
        if made_ms >= from_ms || is_conflict(&path) {
            recent.insert(&path, made_ms.max(from_ms), index);
        }
    }
    recent
}

/// Older versions saved only the backlog of each holder. One without any was in sync.
fn migrate(state: &FolderState, index: &Index, is_outdated: bool) -> CopiesMemo {
    let old = &state.safety;
    let mut memo = CopiesMemo {
        backups: old.backups.clone(),
        exposure: ExposureMemo {
            exposed_ms: old.exposed_ms().or(Some(state.tracked_since_ms).filter(|ms| *ms > 0)),
            edited_ms: old.edited_since_ms,
            ..ExposureMemo::default()
        },
        ..CopiesMemo::default()
    };
    let mut add = |id: NodeId, heard_ms: u64, backlog: Option<(u64, u64)>, is_partial: bool| {
        let recent = LazyCell::new(|| changed_since(heard_ms, index));
        let files = || recent.count_files(index);
        let lacking = match backlog.filter(|_| !is_partial) {
            Some((0, changes)) if changes == state.changes && !is_outdated => PathRanges::default(),
            // The saved backlog of a replica includes what has changed while it was away.
            Some((count, _))
                if count == 0 || state.replicas.contains_key(&id) && count <= files() =>
            {
                recent.clone()
            }
            _ => PathRanges::all(heard_ms.min(old.exposed_ms().unwrap_or(heard_ms))),
        };
        memo.exposure.lacking.insert(id, lacking);
        let observation = Observation {
            summary: Summary { heard_ms, ..Summary::default() },
            intake: if backlog.is_some() { Intake::All } else { Intake::Unheard },
            is_incomplete: is_partial,
            ..Observation::default()
        };
        memo.observations.insert(id, observation);
    };
    for (id, record) in &state.members {
        let logged = state.replicas.values().filter_map(|replica| replica.heard_ms.get(id));
        let heard_ms = logged.copied().fold(record.last_contact_ms, u64::max);
        add(*id, heard_ms, record.backlog.map(|count| (count, record.changes)), record.partial);
    }
    for (id, replica) in &state.replicas {
        let contact_ms = replica.contact.map_or(0, |(at_ms, _)| at_ms);
        add(*id, old.confirmed_ms(id).unwrap_or(contact_ms), replica.backlog, false);
    }
    memo
}
