//! Reads git's index, after gitformat-index(5).
//!
//! Besides what is staged, an index caches the times and inode numbers of the work tree. These
//! differ on each device, and commands that only read, such as `git status`, refresh them.

use std::ops::Range;

use aws_lc_rs::digest;

/// The lengths of SHA-1 and SHA-256. An index does not say which one it uses.
const HASH_BYTES: [usize; 2] = [20, 32];
/// The extensions that are only caches.
const CACHES: [&[u8]; 5] = [b"TREE", b"UNTR", b"FSMN", b"EOIE", b"IEOT"];
/// In the first byte of an entry's flags: two more bytes of flags follow.
const EXTENDED: u8 = 0x40;
/// Longer paths cannot be synced.
const PATH_BYTES_MAX: usize = 4_096;

/// The metadata that a file had when git last read it. An index has only the low 32 bits of the
/// size and the inode number.
#[derive(Clone, Copy, Debug)]
pub struct CachedMeta {
    modified_ns: i64,
    /// Zero if git does not record it, as on Windows.
    inode: u32,
    bytes: u32,
}

impl CachedMeta {
    /// Whether git has read the file that has this metadata. Whole seconds are too coarse to tell.
    pub fn is_of(self, modified_ns: i64, inode: u64, bytes: u64) -> bool {
        modified_ns % 1_000_000_000 != 0
            && (self.modified_ns, self.bytes) == (modified_ns, bytes as u32)
            && [0, inode as u32].contains(&self.inode)
    }
}

/// A file that git tracks.
#[derive(Debug)]
pub struct Staged<'a> {
    /// How many bytes of the previous path begin this one, and the rest.
    path: (usize, &'a [u8]),
    /// The id of its content.
    pub object: &'a [u8],
    pub cached: CachedMeta,
    mode: &'a [u8],
    flags: &'a [u8],
}

impl PartialEq for Staged<'_> {
    fn eq(&self, other: &Self) -> bool {
        (self.path, self.object, self.mode, self.flags)
            == (other.path, other.object, other.mode, other.flags)
    }
}

impl Staged<'_> {
    pub fn is_submodule(&self) -> bool {
        self.mode == 0o160_000_u32.to_be_bytes()
    }
}

/// The parts of an index that say what is staged.
#[derive(Debug, PartialEq)]
pub struct GitIndex<'a> {
    entries: Vec<Staged<'a>>,
    extensions: Vec<(&'a [u8], &'a [u8])>,
    hash_bytes: usize,
}

impl<'a> GitIndex<'a> {
    /// None unless it is well-formed.
    pub fn parse(index: &'a [u8]) -> Option<GitIndex<'a>> {
        HASH_BYTES.into_iter().find_map(|hash_bytes| GitIndex::with_hash(index, hash_bytes))
    }

    fn with_hash(index: &'a [u8], hash_bytes: usize) -> Option<GitIndex<'a>> {
        let mut rest = index[..index.len().checked_sub(hash_bytes)?].strip_prefix(b"DIRC")?;
        let version = number(&mut rest).filter(|version| (2..=4).contains(version))?;
        let mut entries = Vec::new();
        let mut path_bytes: usize = 0;
        for _ in 0..number(&mut rest)? {
            let before = rest.len();
            rest.split_off(..8)?;
            let modified_ns =
                i64::from(number(&mut rest)?) * 1_000_000_000 + i64::from(number(&mut rest)?);
            let (_device, inode) = (number(&mut rest)?, number(&mut rest)?);
            let (mode, _owner) = (rest.split_off(..4)?, rest.split_off(..8)?);
            let cached = CachedMeta { modified_ns, inode, bytes: number(&mut rest)? };
            let object = rest.split_off(..hash_bytes)?;
            let flags = rest.split_off(..if rest.first()? & EXTENDED == 0 { 2 } else { 4 })?;
            let kept = if version == 4 { path_bytes.checked_sub(varint(&mut rest)?)? } else { 0 };
            let name = rest.split_off(..rest.iter().position(|byte| *byte == 0)?)?;
            let padding =
                rest.split_off(..if version == 4 { 1 } else { 8 - (before - rest.len()) % 8 })?;
            path_bytes = kept + name.len();
            let stated = usize::from(flags[0] & 0xf) << 8 | usize::from(flags[1]);
            if stated != path_bytes.min(0xfff) || padding.iter().any(|byte| *byte != 0) {
                return None;
            }
            entries.push(Staged { path: (kept, name), object, cached, mode, flags });
        }
        let mut extensions = Vec::new();
        while !rest.is_empty() {
            let name = rest.split_off(..4)?;
            let bytes = number(&mut rest)? as usize;
            let extension = rest.split_off(..bytes)?;
            extensions.extend((!CACHES.contains(&name)).then_some((name, extension)));
        }
        Some(GitIndex { entries, extensions, hash_bytes })
    }

    /// Visits each entry with its path, except those at some sorted positions.
    pub fn visit(&self, skipped: &[Range<usize>], visit: &mut dyn FnMut(&[u8], &Staged)) {
        let mut path = Vec::new();
        for (position, entry) in self.entries.iter().enumerate() {
            path.truncate(entry.path.0);
            path.extend(entry.path.1);
            let next = skipped.get(skipped.partition_point(|range| range.end <= position));
            if path.len() <= PATH_BYTES_MAX && next.is_none_or(|range| position < range.start) {
                visit(&path, entry);
            }
        }
    }

    /// For a split index: the file with further entries, and the positions of its deleted ones.
    pub fn shared(&self) -> Option<(String, Vec<Range<usize>>)> {
        let (_, link) = self.extensions.iter().find(|(name, _)| name == b"link")?;
        let (id, bitmap) = link.split_at_checked(self.hash_bytes)?;
        let deleted = if bitmap.is_empty() { Vec::new() } else { set_bits(bitmap)? };
        let name = format!("sharedindex.{}", data_encoding::HEXLOWER.encode(id));
        id.iter().any(|byte| *byte != 0).then_some((name, deleted))
    }
}

/// Whether both are well-formed, and differ at most in what they cache.
pub fn stage_the_same(one: &[u8], other: &[u8]) -> bool {
    GitIndex::parse(one).is_some_and(|one| Some(one) == GitIndex::parse(other))
}

/// Finds the ids that git gives a file, in both formats.
pub struct BlobIds([digest::Context; 2]);

impl BlobIds {
    pub fn new(bytes: u64) -> BlobIds {
        let mut ids =
            BlobIds([&digest::SHA1_FOR_LEGACY_USE_ONLY, &digest::SHA256].map(digest::Context::new));
        ids.update(format!("blob {bytes}\0").as_bytes());
        ids
    }

    pub fn of(content: &[u8]) -> [Vec<u8>; 2] {
        let mut ids = BlobIds::new(content.len() as u64);
        ids.update(content);
        ids.finish()
    }

    pub fn update(&mut self, part: &[u8]) {
        self.0.iter_mut().for_each(|hash| hash.update(part));
    }

    pub fn finish(self) -> [Vec<u8>; 2] {
        self.0.map(|hash| hash.finish().as_ref().to_vec())
    }
}

fn number(rest: &mut &[u8]) -> Option<u32> {
    Some(u32::from_be_bytes(*rest.split_off(..4)?.first_chunk()?))
}

fn varint(rest: &mut &[u8]) -> Option<usize> {
    let mut value: usize = 0;
    loop {
        let byte = rest.split_off_first()?;
        value |= usize::from(byte & 0x7f);
        if *byte < 0x80 {
            return Some(value);
        }
        value = value.checked_add(1)?.checked_mul(0x80)?;
    }
}

/// Decodes an EWAH bitmap. Each marker has a run of equal words, and counts the plain ones
/// after it.
fn set_bits(mut rest: &[u8]) -> Option<Vec<Range<usize>>> {
    let (_bits, count) = (number(&mut rest)?, number(&mut rest)?);
    let mut words =
        rest.as_chunks().0.get(..count as usize)?.iter().map(|word| u64::from_be_bytes(*word));
    let mut ranges = Vec::new();
    let mut end: usize = 0;
    while let Some(marker) = words.next() {
        let start = end;
        end = end.checked_add(((marker >> 1) as u32 as usize).checked_mul(64)?)?;
        ranges.extend((marker & 1 == 1).then_some(start..end));
        for word in words.by_ref().take((marker >> 33) as usize) {
            let start = end;
            end = end.checked_add(64)?;
            ranges.extend(
                (start..end).filter(|at| word >> (at - start) & 1 == 1).map(|at| at..at + 1),
            );
        }
    }
    Some(ranges)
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

    #[test]
    fn an_equal_date_alone_does_not_show_that_git_has_read_a_file() {
        let cached = |nanoseconds: u32, inode: u32| {
            let mut bytes = index();
            for (at, number) in [(20, 2), (24, nanoseconds), (32, inode), (48, 7)] {
                bytes[at..at + 4].copy_from_slice(&number.to_be_bytes());
            }
            GitIndex::parse(&bytes).unwrap().entries[0].cached
        };
        assert!(cached(5, 9).is_of(2_000_000_005, 9, 7));
        assert!(cached(5, 9).is_of(2_000_000_005, (1 << 32) + 9, (1 << 32) + 7));
        assert!(cached(5, 0).is_of(2_000_000_005, 9, 7));
        assert!(!cached(5, 9).is_of(2_000_000_006, 9, 7));
        assert!(!cached(5, 9).is_of(2_000_000_005, 8, 7));
        assert!(!cached(5, 9).is_of(2_000_000_005, 9, 8));
        assert!(!cached(0, 9).is_of(2_000_000_000, 9, 7));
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
            let bitmap = [&[0, 0, 0, 0, 0, 0, 0, entries], &rest[..]].concat();
            prop_assert!(set_bits(&bitmap).is_none_or(|all| all.is_sorted_by_key(|one| one.end)));
        }
    }
}
