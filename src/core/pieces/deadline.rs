//! How long downloads and folders wait for a peer's answer.

use std::time::Duration;

/// If a peer is silent for this long, it loses all its requests. This time is long, because only whole blocks are
/// reported, and a block takes many seconds on a slow link.
pub const PATIENCE: Duration = Duration::from_secs(20);
/// Bytes a second. A manifest that comes more slowly is requested from another peer.
pub const MANIFEST_RATE: u64 = 64 * 1024;

/// How long to wait for an answer of this size that is only reported when it is complete.
pub fn patience_for(bytes: u64) -> Duration {
    PATIENCE + Duration::from_secs(bytes / MANIFEST_RATE)
}
