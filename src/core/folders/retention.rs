//! Decides which versions the history keeps.
//!
//! Ages are measured in running time of the daemon, never by the wall clock, so a wrong clock expires nothing.

use super::history::Fate;

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
/// How long versions are kept, milliseconds.
pub const KEPT_MS: u64 = 30 * DAY;
/// The newest versions of a path that are never thinned out, whatever their size.
const RECENT: usize = 3;
/// Further recent versions are kept while all of them together have at most this many bytes.
const RECENT_BYTES: u64 = 4 << 20;
/// Maximum number of recent versions of a path.
const RECENT_MAX: usize = 64;
/// Below each age, one version is kept for each interval.
const INTERVALS: [(u64, u64); 4] =
    [(10 * MINUTE, MINUTE), (2 * HOUR, 10 * MINUTE), (DAY, HOUR), (u64::MAX, DAY)];
/// The smallest amount of disk that a stored version takes.
const BLOCK_BYTES: u64 = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeptVersion {
    /// When it ended, Unix milliseconds.
    pub until_ms: u64,
    /// How long the daemon has run since, milliseconds.
    pub age_ms: u64,
    /// Its size, if its content is stored.
    pub stored: Option<u64>,
    /// Why it ended.
    pub fate: Fate,
}

/// How much a version is worth. Versions of a lower rank give way first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// The record and its content are removed.
    Forgotten,
    /// The content is removed. The record stays, because another member may have the content.
    Thinned,
    /// An intermediate version.
    Intermediate,
    /// The loser of a conflict.
    Notable,
    /// The newest version of a path after its first day. It outlasts the default cap, but not one
    /// that the user has set.
    Previous,
    /// The newest version of a path on its first day. It outlasts the size cap, but makes room for incoming files.
    Fresh,
    /// The last version of a deleted file, the state before a mass change, or what a restore replaced. Only age or
    /// `folder purge` removes it.
    Protected,
}

/// The disk space that a stored version counts for.
pub fn weight(bytes: u64) -> u64 {
    bytes.max(BLOCK_BYTES)
}

/// The rank of each version of one path. `versions` are ordered by time. `mass_changes` are intervals in Unix
/// milliseconds.
pub fn rank(versions: &[KeptVersion], mass_changes: &[(u64, u64)]) -> Vec<Rank> {
    let mut ranks = vec![Rank::Forgotten; versions.len()];
    let recent = versions.len().saturating_sub(RECENT_MAX);
    ranks[recent..].fill(Rank::Thinned);
    let mut recent_bytes = 0;
    let stored =
        versions.iter().enumerate().rev().filter_map(|(at, kept)| Some((at, kept, kept.stored?)));
    for (newer, (at, kept, bytes)) in stored.enumerate() {
        recent_bytes += bytes;
        ranks[at] = match newer {
            0 if kept.age_ms < DAY => Rank::Fresh,
            0 => Rank::Previous,
            _ if kept.fate == Fate::Conflict => Rank::Notable,
            _ if newer < RECENT || newer < RECENT_MAX && recent_bytes <= RECENT_BYTES => {
                Rank::Intermediate
            }
            _ => ranks[at],
        };
    }
    // The first version that ended in an interval is the state at the start of that interval. Records without content
    // are thinned separately, so that they never displace a stored version.
    let mut last_slots = [None, None];
    for (kept, rank) in versions.iter().zip(&mut ranks) {
        let interval = INTERVALS
            .iter()
            .find(|(age, _)| kept.age_ms < *age)
            .map_or(DAY, |(_, interval)| *interval);
        let slot = Some((interval, kept.until_ms / interval));
        if std::mem::replace(&mut last_slots[usize::from(kept.stored.is_some())], slot) != slot {
            *rank = (*rank).max(Rank::Intermediate);
        }
    }
    let last_of =
        |fate: Fate| versions.iter().rposition(|kept| kept.fate == fate && kept.stored.is_some());
    let before_mass = mass_changes.iter().filter_map(|(from, until)| {
        let first = versions.partition_point(|kept| kept.until_ms <= *from);
        versions.get(first).is_some_and(|kept| kept.until_ms <= *until).then_some(first)
    });
    for at in before_mass.chain(last_of(Fate::Deleted)).chain(last_of(Fate::Discarded)) {
        ranks[at] = Rank::Protected;
    }
    for (kept, rank) in versions.iter().zip(&mut ranks) {
        if kept.age_ms >= KEPT_MS {
            *rank = Rank::Forgotten;
        }
    }
    ranks
}

/// Chooses stored versions to remove, the least valuable first, until `over_cap` bytes of the cap and `needed` bytes of
/// disk space are recovered or only protected versions are left. `is_chosen`: whether the user has set the cap.
pub fn evict<T>(
    mut versions: Vec<(Rank, KeptVersion, T)>,
    (over_cap, is_chosen): (u64, bool),
    needed: u64,
) -> Vec<T> {
    versions.sort_by_key(|(rank, kept, _)| (*rank, std::cmp::Reverse(kept.age_ms), kept.until_ms));
    let mut freed = 0;
    let mut evicted = Vec::new();
    for (rank, kept, version) in versions {
        let goal = match rank {
            Rank::Protected => 0,
            Rank::Fresh => needed,
            Rank::Previous if !is_chosen => needed,
            _ => needed.max(over_cap),
        };
        if freed >= goal {
            break;
        }
        freed += kept.stored.map_or(0, weight);
        evicted.push(version);
    }
    evicted
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replaced(until_ms: u64, bytes: u64) -> KeptVersion {
        KeptVersion { until_ms, age_ms: 0, stored: Some(bytes), fate: Fate::Replaced }
    }

    fn kept(versions: &[KeptVersion], mass_changes: &[(u64, u64)]) -> Vec<usize> {
        let ranks = rank(versions, mass_changes).into_iter().enumerate();
        ranks.filter(|(_, rank)| *rank > Rank::Thinned).map(|(at, _)| at).collect()
    }

    #[test]
    fn a_large_log_keeps_its_first_and_newest_versions_and_a_small_text_keeps_all() {
        let saves = |bytes| Vec::from_iter((0..60).map(|save| replaced(500 * save, bytes)));
        assert_eq!(kept(&saves(5 << 20), &[]), [0, 57, 58, 59]);
        assert_eq!(kept(&saves(2_000), &[]).len(), 60);
    }

    #[test]
    fn a_month_of_saves_leaves_a_bounded_number_of_versions() {
        let save =
            |until_ms| KeptVersion { age_ms: 31 * DAY - until_ms, ..replaced(until_ms, 1 << 30) };
        let versions = Vec::from_iter((0..31 * DAY).step_by(20_000).map(save));
        let kept = kept(&versions, &[]);
        assert!((60..90).contains(&kept.len()), "{}", kept.len());
        assert!(kept.iter().all(|at| versions[*at].age_ms < KEPT_MS));
    }

    #[test]
    fn deleted_files_and_the_state_before_a_mass_change_outlast_any_pressure() {
        let mut versions = Vec::from_iter((0..10).map(|save| replaced(save, 1 << 30)));
        versions[9].fate = Fate::Deleted;
        let ranks = rank(&versions, &[(3, 8)]);
        let all =
            ranks.into_iter().zip(&versions).zip(0..).map(|((rank, kept), at)| (rank, *kept, at));
        let mut evicted: Vec<usize> = evict(all.collect(), (u64::MAX, true), u64::MAX);
        evicted.sort_unstable();
        assert_eq!(evicted, [0, 1, 2, 3, 5, 6, 7, 8]);
    }

    #[test]
    fn the_newest_version_outlasts_the_cap_but_not_a_full_disk() {
        let version = replaced(1, 1 << 30);
        let all = || vec![(rank(&[version], &[])[0], version, ())];
        assert!(evict(all(), (1 << 30, true), 0).is_empty());
        assert_eq!(evict(all(), (0, true), 1).len(), 1);
    }

    #[test]
    fn after_its_first_day_it_gives_way_only_to_a_full_disk_or_a_chosen_cap() {
        let versions =
            [1, 2].map(|save| KeptVersion { age_ms: 29 * DAY, ..replaced(save, 1 << 30) });
        let all = || {
            Vec::from_iter(
                rank(&versions, &[])
                    .into_iter()
                    .zip(versions)
                    .map(|(rank, kept)| (rank, kept, kept.until_ms)),
            )
        };
        assert_eq!(evict(all(), (u64::MAX, false), 0), [1]);
        assert_eq!(evict(all(), (u64::MAX, true), 0), [1, 2]);
        assert_eq!(evict(all(), (0, false), u64::MAX), [1, 2]);
    }
}
