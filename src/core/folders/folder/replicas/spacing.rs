//! Spaces the uploads of a file that changes all day, because the replica keeps every version.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::folders::entry::Content;
use crate::folders::index::FolderPath;
use crate::mesh::Time;

/// So many versions in a row are uploaded at once.
const PROMPT: u32 = 3;
/// The first and the longest interval. Each is twice the one before.
const INTERVALS: (Duration, Duration) = (Duration::from_secs(15), Duration::from_secs(3_600));
/// No interval is longer than the file takes at this rate, so documents hardly wait.
const BYTES_PER_SECOND: u64 = 1_024;
/// Maximum number of files that are followed. Others are uploaded at once.
const FILES_MAX: usize = 1_024;

#[derive(Debug)]
struct Busy {
    /// The last version that was admitted, and their number.
    content: Content,
    versions: u32,
    due: Time,
    /// If it has not changed by then, it is not busy.
    calm_at: Time,
    waits: bool,
}

/// The files that have changed recently.
#[derive(Debug, Default)]
pub(super) struct Spacing(BTreeMap<FolderPath, Busy>);

impl Spacing {
    /// Whether a new version of a file may be uploaded now.
    pub fn admits(&mut self, path: &FolderPath, content: Content, now: Time) -> bool {
        let versions = match self.0.get_mut(path) {
            Some(busy) if busy.content == content => return true,
            Some(busy) if now < busy.due => {
                busy.waits = true;
                return false;
            }
            busy => busy.map_or(0, |busy| busy.versions).saturating_add(1),
        };
        let longest = Duration::from_secs(content.bytes / BYTES_PER_SECOND).min(INTERVALS.1);
        if longest >= INTERVALS.0 && (versions > 1 || self.0.len() < FILES_MAX) {
            let doublings = versions.checked_sub(PROMPT);
            let due = now
                + doublings
                    .map_or(Duration::ZERO, |n| crate::backoff::after(INTERVALS.0, n, longest));
            self.0.insert(
                path.clone(),
                Busy { content, versions, due, calm_at: due + longest / 4, waits: false },
            );
        }
        true
    }

    /// Takes the paths whose wait is over.
    pub fn take_due(&mut self, now: Time) -> Vec<FolderPath> {
        let mut due = Vec::new();
        self.0.retain(|path, busy| {
            if busy.due <= now && std::mem::take(&mut busy.waits) {
                due.push(path.clone());
            }
            now < busy.calm_at
        });
        due
    }

    pub fn next_due(&self) -> Option<Time> {
        self.0.values().filter(|busy| busy.waits).map(|busy| busy.due).min()
    }

    /// Forgets all files, and returns their paths.
    pub fn release(&mut self) -> impl Iterator<Item = FolderPath> + use<> {
        std::mem::take(&mut self.0).into_keys()
    }
}
