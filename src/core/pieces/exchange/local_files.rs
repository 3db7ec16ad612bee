//! The files whose manifests this node has, and which parts of these files peers can get.

use std::collections::{BTreeMap, BTreeSet};

use kith_base::wire::bounded::Blob;
use kith_mesh::NodeId;

use crate::event::{KnownFile, TransferId};
use crate::frame::{FilePart, HeldPieces, Reject};
use crate::{
    ATTRIBUTES_BYTES_MAX, Audience, Bitmap, FileId, MANIFEST_BYTES_MAX, PIECE_BYTES_MAX, PIECES_MAX,
};

/// A file whose manifest this node has. Pieces may be missing.
#[derive(Debug)]
pub(super) struct LocalFile {
    pub(super) name: String,
    pub(super) bytes: u64,
    piece_bytes: u32,
    manifest_bytes: u32,
    attributes_bytes: u32,
    pub(super) held: Bitmap,
    /// The download that fills the file, while it runs.
    pub(super) transfer: Option<TransferId>,
    /// Whether peers can get pieces of the file.
    pub(super) served: bool,
    /// The peers that may get them.
    pub(super) audience: Audience,
    /// Bytes sent to peers since the daemon started.
    pub(super) given: u64,
    /// New pieces that were not yet reported to interested peers.
    new_pieces: Vec<u32>,
}

impl LocalFile {
    pub(super) fn new(file: KnownFile, transfer: Option<TransferId>) -> LocalFile {
        LocalFile {
            name: file.name,
            bytes: file.bytes,
            piece_bytes: file.piece_bytes,
            manifest_bytes: file.manifest_bytes,
            attributes_bytes: file.attributes_bytes,
            held: file.held,
            transfer,
            served: true,
            audience: file.audience,
            given: 0,
            new_pieces: Vec::new(),
        }
    }

    /// Whether a peer could get anything: a piece, or an empty file, which has no pieces.
    pub(super) fn has_some(&self) -> bool {
        !self.held.is_empty() || self.held.is_full()
    }

    /// Whether the file is announced as held here. A private file never is: keepers pass announcements on to anybody.
    pub(super) fn is_offered(&self) -> bool {
        self.served && self.audience.is_public() && self.has_some()
    }

    /// Length of a part, bytes; None if there is no such part.
    fn part_bytes(&self, part: FilePart) -> Option<u32> {
        match part {
            // In an answer, the attributes directly follow the manifest.
            FilePart::Manifest => Some(self.manifest_bytes + self.attributes_bytes),
            FilePart::Piece(piece) => piece_bytes(self.bytes, self.piece_bytes, piece),
        }
    }

    /// Why a request for this part is refused; None if it is accepted.
    pub(super) fn refusal(&self, part: FilePart, offset: u32, bytes: u32) -> Option<Reject> {
        let absent = match part {
            FilePart::Manifest => false,
            FilePart::Piece(piece) => piece < self.held.len() && !self.held.contains(piece),
        };
        let within = offset.checked_add(bytes).zip(self.part_bytes(part));
        if !self.served || absent {
            Some(Reject::Absent)
        } else if bytes == 0 || within.is_none_or(|(end, len)| end > len) {
            Some(Reject::OutOfRange)
        } else {
            None
        }
    }
}

/// Length of a piece, bytes; None if the file has no such piece.
pub(super) fn piece_bytes(bytes: u64, piece_bytes: u32, piece: u32) -> Option<u32> {
    let begin = u64::from(piece) * u64::from(piece_bytes);
    let left = bytes.checked_sub(begin).filter(|left| *left > 0)?;
    Some(u32::try_from(left).unwrap_or(u32::MAX).min(piece_bytes))
}

/// Whether the numbers of a file are consistent. They come from our own disk, and a mistake there must not cause a
/// panic.
pub(super) fn is_possible(file: &KnownFile) -> bool {
    let pieces = file.bytes.div_ceil(u64::from(file.piece_bytes.max(1)));
    (1..=PIECE_BYTES_MAX).contains(&file.piece_bytes)
        && pieces == u64::from(file.held.len())
        && file.held.len() <= PIECES_MAX
        && (1..=MANIFEST_BYTES_MAX).contains(&file.manifest_bytes)
        && file.attributes_bytes <= ATTRIBUTES_BYTES_MAX
}

#[derive(Debug, Default)]
pub(super) struct LocalFiles {
    files: BTreeMap<FileId, LocalFile>,
    pub(super) access: std::sync::Arc<kith_mesh::access::Access>,
    /// Files with new pieces that were not yet reported to interested peers.
    with_news: BTreeSet<FileId>,
    /// Whether anything has changed since [`LocalFiles::take_changed`].
    changed: bool,
}

impl LocalFiles {
    pub(super) fn len(&self) -> usize {
        self.files.len()
    }

    pub(super) fn contains(&self, file: &FileId) -> bool {
        self.files.contains_key(file)
    }

    pub(super) fn get(&self, file: &FileId) -> Option<&LocalFile> {
        self.files.get(file)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&FileId, &LocalFile)> {
        self.files.iter()
    }

    /// A file as a peer may see it. For a peer outside of its audience, the file does not exist. An
    /// encrypted replica is not part of the public: it may learn the ids of files from
    /// announcements.
    pub(super) fn get_for(&self, peer: &NodeId, file: &FileId) -> Option<&LocalFile> {
        let local = self.files.get(file).filter(|local| local.audience.admits(peer))?;
        (!local.audience.is_public() || !self.access.is_replica(peer)).then_some(local)
    }

    /// Whether a download fills the file.
    pub(super) fn is_downloading(&self, file: &FileId) -> bool {
        self.files.get(file).is_some_and(|local| local.transfer.is_some())
    }

    /// Adds a file, or replaces what was known about it.
    pub(super) fn insert(&mut self, file: FileId, mut local: LocalFile) {
        self.changed = true;
        local.given = self.files.get(&file).map_or(0, |before| before.given);
        self.files.insert(file, local);
    }

    /// Removes a file. Returns whether it was known.
    pub(super) fn remove(&mut self, file: &FileId) -> bool {
        self.changed = true;
        self.with_news.remove(file);
        self.files.remove(file).is_some()
    }

    /// What a [`Have`](crate::frame::PieceFrame::Have) tells a peer about a file: the length of its manifest,
    /// and which pieces we hold.
    pub(super) fn held(&self, peer: &NodeId, file: &FileId) -> (u32, HeldPieces) {
        let Some(local) = self.get_for(peer, file).filter(|local| local.served) else {
            return (0, HeldPieces::Nothing);
        };
        let held = if local.held.is_full() {
            HeldPieces::All
        } else if local.held.is_empty() {
            HeldPieces::Nothing
        } else {
            let bits = Blob::new(local.held.as_bytes().to_vec());
            HeldPieces::Some(bits.expect("65,536 pieces are 8,192 bytes"))
        };
        (local.manifest_bytes, held)
    }

    /// Counts bytes of a file that were sent to a peer.
    pub(super) fn add_given(&mut self, file: &FileId, bytes: u32) {
        if let Some(local) = self.files.get_mut(file) {
            local.given = local.given.saturating_add(u64::from(bytes));
            self.changed = true;
        }
    }

    /// Adds a stored piece. Returns whether it is the first piece of its file.
    pub(super) fn add_piece(&mut self, file: FileId, piece: u32) -> bool {
        let Some(local) = self.files.get_mut(&file) else { return false };
        let first = local.held.is_empty();
        if !local.held.insert(piece) {
            return false;
        }
        local.new_pieces.push(piece);
        self.with_news.insert(file);
        self.changed = true;
        first
    }

    /// Notes that a download has finished: the file is whole and in its place.
    pub(super) fn finish(&mut self, file: &FileId) {
        if let Some(local) = self.files.get_mut(file) {
            local.transfer = None;
            local.new_pieces.clear();
            self.with_news.remove(file);
        }
    }

    /// Stops serving a file. Returns whether it was served.
    pub(super) fn stop_serving(&mut self, file: &FileId) -> bool {
        let Some(local) = self.files.get_mut(file) else { return false };
        let was_served = std::mem::replace(&mut local.served, false);
        self.changed |= was_served;
        was_served
    }

    pub(super) fn has_news(&self) -> bool {
        !self.with_news.is_empty()
    }

    /// Takes the new pieces that must be reported to interested peers.
    pub(super) fn take_news(&mut self) -> Vec<(FileId, Vec<u32>)> {
        let mut news = Vec::new();
        for file in std::mem::take(&mut self.with_news) {
            let Some(local) = self.files.get_mut(&file) else { continue };
            let pieces = std::mem::take(&mut local.new_pieces);
            if local.served {
                news.push((file, pieces));
            }
        }
        news
    }

    /// Notes that other nodes hold more or fewer of the files.
    pub(super) fn holders_changed(&mut self) {
        self.changed = true;
    }

    pub(super) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_held_and_within_is_given() {
        let mut held = Bitmap::none(3);
        held.insert(0);
        held.insert(2);
        let file = KnownFile {
            file: FileId([1; 32]),
            name: "x".into(),
            bytes: 2 * 1024 + 10,
            piece_bytes: 1024,
            manifest_bytes: 200,
            attributes_bytes: 50,
            held,
            audience: Audience::Public,
        };
        assert!(is_possible(&file));
        let mut local = LocalFile::new(file, None);
        for (part, offset, bytes, wanted) in [
            (FilePart::Piece(0), 0, 1024, None),
            (FilePart::Piece(0), 1023, 1, None),
            (FilePart::Piece(0), 1023, 2, Some(Reject::OutOfRange)),
            (FilePart::Piece(0), 0, 0, Some(Reject::OutOfRange)),
            (FilePart::Piece(0), u32::MAX, 2, Some(Reject::OutOfRange)),
            (FilePart::Piece(1), 0, 1, Some(Reject::Absent)),
            (FilePart::Piece(2), 0, 10, None),
            (FilePart::Piece(2), 0, 11, Some(Reject::OutOfRange)),
            (FilePart::Piece(3), 0, 1, Some(Reject::OutOfRange)),
            (FilePart::Piece(u32::MAX), 0, 1, Some(Reject::OutOfRange)),
            (FilePart::Manifest, 0, 200, None),
            (FilePart::Manifest, 0, 250, None),
            (FilePart::Manifest, 1, 250, Some(Reject::OutOfRange)),
        ] {
            assert_eq!(local.refusal(part, offset, bytes), wanted, "{part:?} {offset} {bytes}");
        }
        local.served = false;
        assert_eq!(local.refusal(FilePart::Piece(0), 0, 1), Some(Reject::Absent));
    }
}
