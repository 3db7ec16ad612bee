//! Lets a file wait while another path is getting the same content. It is copied afterwards.

use std::collections::BTreeMap;

use crate::folders::entry::Content;
use crate::folders::index::FolderPath;

/// Smaller files never wait.
const BYTES_MIN: u64 = 64 << 10;

#[derive(Debug, Default)]
pub(super) struct Twins {
    /// For the contents that are being fetched: how many wants do so, and the paths that wait for them.
    fetched: BTreeMap<Content, (usize, Vec<FolderPath>)>,
    /// Contents whose last want may have ended its attempt.
    ended: Vec<Content>,
}

impl Twins {
    /// Counts a want that begins or ends an attempt.
    pub fn count(&mut self, content: Content, begins: bool) {
        if content.bytes >= BYTES_MIN {
            let (wants, _) = self.fetched.entry(content).or_default();
            *wants = if begins { *wants + 1 } else { *wants - 1 };
            self.ended.extend((!begins).then_some(content));
        }
    }

    /// Lets the path wait if its content is being fetched. Returns whether it does.
    pub fn wait_for(&mut self, content: Content, path: &FolderPath) -> bool {
        let Some((1.., waiting)) = self.fetched.get_mut(&content) else { return false };
        waiting.push(path.clone());
        true
    }

    pub fn can_release(&self) -> bool {
        let mut ended = self.ended.iter().filter_map(|content| self.fetched.get(content));
        ended.any(|(wants, waiting)| *wants == 0 && !waiting.is_empty())
    }

    /// Takes the paths that have nothing to wait for any more.
    pub fn release(&mut self) -> Vec<FolderPath> {
        self.ended.retain(|content| matches!(self.fetched.get(content), Some((0, _))));
        let ended = self.ended.drain(..).filter_map(|content| self.fetched.remove(&content));
        ended.flat_map(|(_, waiting)| waiting).collect()
    }
}
