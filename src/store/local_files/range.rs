//! The part of a file that an HTTP `Range` header selects. PURE.

use std::ops::Range;

/// The requested range starts beyond the end of the file.
#[derive(Debug, PartialEq, Eq)]
pub struct BehindEnd;

/// The range that a header selects in a file of `bytes`. `None` means the whole file: an invalid header and a list of
/// several ranges are ignored (RFC 9110, 14.2).
pub fn parse(header: &str, bytes: u64) -> Result<Option<Range<u64>>, BehindEnd> {
    let Some((first, last)) = header.strip_prefix("bytes=").and_then(|range| range.split_once('-'))
    else {
        return Ok(None);
    };
    let range = match (first.parse::<u64>(), last.parse::<u64>()) {
        (Ok(first), Ok(last)) if first <= last => first..last.saturating_add(1).min(bytes),
        (Ok(first), Err(_)) if last.is_empty() => first..bytes,
        (Err(_), Ok(last)) if first.is_empty() => bytes.saturating_sub(last)..bytes,
        _ => return Ok(None),
    };
    if range.start < range.end { Ok(Some(range)) } else { Err(BehindEnd) }
}
