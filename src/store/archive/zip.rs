//! The records of a zip archive that is written from its beginning to its end. The checksum of a file comes after
//! its content (APPNOTE.TXT 6.3.10, section 4.3).
//!
//! Streaming readers such as Java's `ZipInputStream` accept a trailing checksum only on deflated entries, so files are
//! written as uncompressed deflate blocks (RFC 1951, section 3.2.4). That keeps the archive's length known in advance.
//! The `zip` crate cannot write these: it has no deflate level 0, and its streamed stored entries have that trailer.

use jiff::{Timestamp, tz::TimeZone};

/// The types of entries in [`Entry::mode`], as on Unix.
pub(super) const DIRECTORY: u32 = 0o040_000;
pub(super) const REGULAR: u32 = 0o100_000;
pub(super) const LINK: u32 = 0o120_000;
const TYPE_BITS: u32 = 0o170_000;

/// The version of the format that a reader must support, without and with zip64. Large files and large archives need
/// zip64.
const VERSION: u16 = 20;
const VERSION_ZIP64: u16 = 45;
/// The upper byte of the writer's version. It says that permissions are those of Unix.
const UNIX: u16 = 3 << 8;
/// Flags of an entry.
const CHECKSUM_FOLLOWS: u16 = 1 << 3;
const NAME_IS_UTF8: u16 = 1 << 11;
/// Compression methods.
const STORED: u16 = 0;
const DEFLATED: u16 = 8;
/// The most content that an uncompressed deflate block holds.
pub(super) const BLOCK_BYTES_MAX: u16 = u16::MAX;
const BLOCK_HEADER_BYTES: usize = 5;
/// The DOS attribute of a directory, for readers that ignore Unix permissions.
const DOS_DIRECTORY: u32 = 1 << 4;

/// A file, directory or symbolic link in an archive.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The path, with `/` between the names. The path of a directory also ends with `/`.
    pub name: Vec<u8>,
    /// The length of the content.
    pub bytes: u64,
    /// The time of the last change, in Unix seconds.
    pub modified_s: i64,
    /// The kind of file and the permissions, as in `stat`.
    pub mode: u32,
}

/// Little-endian numbers, one after the other.
#[derive(Default)]
struct Record(Vec<u8>);

impl Record {
    fn u16s(mut self, numbers: &[u16]) -> Record {
        self.0.extend(numbers.iter().flat_map(|number| number.to_le_bytes()));
        self
    }

    fn u32s(mut self, numbers: &[u32]) -> Record {
        self.0.extend(numbers.iter().flat_map(|number| number.to_le_bytes()));
        self
    }

    fn u64s(mut self, numbers: &[u64]) -> Record {
        self.0.extend(numbers.iter().flat_map(|number| number.to_le_bytes()));
        self
    }

    fn bytes(mut self, bytes: &[u8]) -> Record {
        self.0.extend_from_slice(bytes);
        self
    }
}

/// The number if it fits into 32 bits. Otherwise a marker, which says that the number is in the zip64 field.
fn short(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

fn is_long(number: u64) -> bool {
    short(number) == u32::MAX
}

/// The zip64 field with the numbers that do not fit into 32 bits; empty if there are none.
fn zip64_field(numbers: &[u64]) -> Record {
    match numbers {
        [] => Record::default(),
        _ => Record::default().u16s(&[1, numbers.len() as u16 * 8]).u64s(numbers),
    }
}

/// The header of an uncompressed deflate block.
pub(super) fn block_header(bytes: u16, last: bool) -> [u8; BLOCK_HEADER_BYTES] {
    let [low, high] = bytes.to_le_bytes();
    [last.into(), low, high, !low, !high]
}

impl Entry {
    /// Whether the content is written as deflate blocks and followed by a trailer. Otherwise it is stored, and its
    /// checksum is in the header.
    pub(super) fn is_streamed(&self) -> bool {
        self.bytes > 0 && self.mode & TYPE_BITS == REGULAR
    }

    /// The length of the content in the archive.
    pub(super) fn packed_bytes(&self) -> u64 {
        let blocks =
            if self.is_streamed() { self.bytes.div_ceil(BLOCK_BYTES_MAX.into()) } else { 0 };
        self.bytes + blocks * BLOCK_HEADER_BYTES as u64
    }

    /// Whether the trailer has 64-bit lengths. Streaming readers infer this from the number of bytes that they read.
    fn has_long_trailer(&self) -> bool {
        self.packed_bytes() > u32::MAX.into()
    }

    fn flags(&self) -> u16 {
        let name = if std::str::from_utf8(&self.name).is_ok() { NAME_IS_UTF8 } else { 0 };
        let content = if self.is_streamed() { CHECKSUM_FOLLOWS } else { 0 };
        name | content
    }

    /// Version, flags, method, time and date. Time and date are local, in steps of two seconds; an extra field
    /// has the exact time.
    fn beginning(&self, version: u16) -> [u16; 5] {
        let at = Timestamp::from_second(self.modified_s)
            .ok()
            .map(|at| TimeZone::system().to_datetime(at));
        let at = at.filter(|at| (1980..=2107).contains(&at.year()));
        let (time, date) = at.map_or((0, 1 << 5 | 1), |at| {
            let [month, day, hour, minute, second] =
                [at.month(), at.day(), at.hour(), at.minute(), at.second()]
                    .map(|n| u16::from(n.unsigned_abs()));
            (
                hour << 11 | minute << 5 | (second / 2),
                at.year().abs_diff(1980) << 9 | month << 5 | day,
            )
        });
        let method = if self.is_streamed() { DEFLATED } else { STORED };
        [version, self.flags(), method, time, date]
    }

    /// The extra field with the exact time.
    fn modified(&self) -> Record {
        match i32::try_from(self.modified_s) {
            Ok(at) => Record::default().u16s(&[0x5455, 5]).bytes(&[1]).u32s(&[at.cast_unsigned()]),
            Err(_) => Record::default(),
        }
    }

    fn name_len(&self) -> u16 {
        u16::try_from(self.name.len()).expect("paths are shorter")
    }

    /// The record before the content. `checksum` is 0 for a streamed entry.
    pub(super) fn header(&self, checksum: u32) -> Vec<u8> {
        let (version, size, zip64) = if self.has_long_trailer() {
            // A zip64 field here tells the reader that lengths in the trailer have 64 bits.
            (VERSION_ZIP64, u32::MAX, zip64_field(&[0, 0]))
        } else if self.is_streamed() {
            (VERSION, 0, Record::default())
        } else {
            (VERSION, short(self.bytes), Record::default())
        };
        let extra = zip64.bytes(&self.modified().0).0;
        let record = Record::default().u32s(&[0x0403_4b50]).u16s(&self.beginning(version));
        let record =
            record.u32s(&[checksum, size, size]).u16s(&[self.name_len(), extra.len() as u16]);
        record.bytes(&self.name).bytes(&extra).0
    }

    /// The record after the content.
    pub(super) fn trailer(&self, checksum: u32) -> Vec<u8> {
        let record = Record::default().u32s(&[0x0807_4b50, checksum]);
        if !self.is_streamed() {
            Vec::new()
        } else if self.has_long_trailer() {
            record.u64s(&[self.packed_bytes(), self.bytes]).0
        } else {
            record.u32s(&[short(self.packed_bytes()), short(self.bytes)]).0
        }
    }

    /// The record of this entry in the list at the end of the archive. `offset`: where the header of the entry begins.
    pub(super) fn listed(&self, checksum: u32, offset: u64) -> Vec<u8> {
        let mut long = Vec::new();
        let mut sizes = [short(self.packed_bytes()), short(self.bytes)];
        if is_long(self.packed_bytes()) {
            long.extend([self.bytes, self.packed_bytes()]);
            sizes = [u32::MAX; 2];
        }
        if is_long(offset) {
            long.push(offset);
        }
        let zip64 = zip64_field(&long);
        let version = if zip64.0.is_empty() { VERSION } else { VERSION_ZIP64 };
        let extra = zip64.bytes(&self.modified().0).0;
        let directory = if self.name.ends_with(b"/") { DOS_DIRECTORY } else { 0 };
        let record = Record::default().u32s(&[0x0201_4b50]).u16s(&[UNIX | version]);
        let record = record.u16s(&self.beginning(version));
        let record = record.u32s(&[checksum]).u32s(&sizes);
        let record = record.u16s(&[self.name_len(), extra.len() as u16, 0, 0, 0]);
        let record = record.u32s(&[self.mode << 16 | directory, short(offset)]);
        record.bytes(&self.name).bytes(&extra).0
    }
}

/// The last record of the archive. It describes the list before it: the number of `entries`, the length in `bytes`, and
/// the `offset` at which the list begins.
pub(super) fn end(entries: u64, bytes: u64, offset: u64) -> Vec<u8> {
    let mut record = Record::default();
    let few = u16::try_from(entries).unwrap_or(u16::MAX);
    if few == u16::MAX || is_long(bytes) || is_long(offset) {
        record = record.u32s(&[0x0606_4b50]).u64s(&[44]);
        record = record.u16s(&[UNIX | VERSION_ZIP64, VERSION_ZIP64]).u32s(&[0, 0]);
        record = record.u64s(&[entries, entries, bytes, offset]);
        record = record.u32s(&[0x0706_4b50, 0]).u64s(&[offset + bytes]).u32s(&[1]);
    }
    let record = record.u32s(&[0x0605_4b50]).u16s(&[0, 0, few, few]);
    record.u32s(&[short(bytes), short(offset)]).u16s(&[0]).0
}
