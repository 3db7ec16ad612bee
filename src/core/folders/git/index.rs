//! Compares two of git's index files, after gitformat-index(5).
//!
//! Besides what is staged, an index caches the times and inode numbers of the work tree. These
//! differ on each device, and commands that only read, such as `git status`, refresh them.

/// The lengths of SHA-1 and SHA-256. An index does not say which one it uses.
const HASH_BYTES: [usize; 2] = [20, 32];
/// The extensions that are only caches.
const CACHES: [&[u8]; 5] = [b"TREE", b"UNTR", b"FSMN", b"EOIE", b"IEOT"];
/// In the first byte of an entry's flags: two more bytes of flags follow.
const EXTENDED: u8 = 0x40;

/// Whether both are well-formed, and differ at most in what they cache.
pub fn stage_the_same(one: &[u8], other: &[u8]) -> bool {
    HASH_BYTES
        .into_iter()
        .any(|hash| staged(one, hash).is_some_and(|one| Some(one) == staged(other, hash)))
}

fn number(rest: &mut &[u8]) -> Option<u32> {
    Some(u32::from_be_bytes(*rest.split_off(..4)?.first_chunk()?))
}

/// The parts of an index that say what is staged.
fn staged(index: &[u8], hash_bytes: usize) -> Option<Vec<&[u8]>> {
    let mut rest = index[..index.len().checked_sub(hash_bytes)?].strip_prefix(b"DIRC")?;
    let version = number(&mut rest).filter(|version| (2..=4).contains(version))?;
    let mut parts = Vec::new();
    for _ in 0..number(&mut rest)? {
        let flags = 40 + hash_bytes;
        let mut name = flags + if rest.get(flags)? & EXTENDED == 0 { 2 } else { 4 };
        if version == 4 {
            // A number of variable length tells how the name begins.
            name += rest.get(name..)?.iter().position(|byte| *byte < 0x80)? + 1;
        }
        let end = name + rest.get(name..)?.iter().position(|byte| *byte == 0)? + 1;
        let entry = rest.split_off(..if version == 4 { end } else { end.next_multiple_of(8) })?;
        // The mode, and then the object, the flags and the name.
        parts.extend([&entry[24..28], &entry[40..]]);
    }
    while !rest.is_empty() {
        let name = rest.split_off(..4)?;
        let bytes = number(&mut rest)? as usize;
        let extension = rest.split_off(..bytes)?;
        if !CACHES.contains(&name) {
            parts.extend([name, extension]);
        }
    }
    Some(parts)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn index() -> Vec<u8> {
        [&b"DIRC\0\0\0\x02\0\0\0\x01"[..], &[1; 60], b"\0\x01a\0", &[2; 20]].concat()
    }

    #[test]
    fn only_the_cached_metadata_and_the_checksum_may_differ() {
        for at in 0..index().len() {
            let mut other = index();
            other[at] ^= 0x10;
            assert_eq!(
                stage_the_same(&index(), &other),
                matches!(at, 12..36 | 40..52 | 76..),
                "{at}"
            );
        }
    }

    proptest! {
        #[test]
        fn no_random_index_passes_for_another(
            version in 2..5u8,
            entries in 0..3u8,
            rest in prop::collection::vec(prop_oneof![Just(0), any::<u8>()], 0..200),
        ) {
            let other = [&b"DIRC"[..], &[0, 0, 0, version, 0, 0, 0, entries], &rest].concat();
            prop_assert!(!stage_the_same(&other, &index()));
        }
    }
}
