//! The id of a file.

use std::str::FromStr;

use kith_mesh::{NodeId, ParseIdError};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The id of a file or directory: the SHA-256 of its manifest.
#[derive(
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    derive_more::Debug,
    derive_more::Display,
)]
#[debug("FileId({})", self.short())]
#[display("{}", NodeId(*_0))]
pub struct FileId(pub [u8; 32]);

impl FileId {
    pub fn of_manifest(bytes: &[u8]) -> FileId {
        FileId(Sha256::digest(bytes).into())
    }

    /// The first 8 hex digits, for people.
    pub fn short(&self) -> String {
        NodeId(self.0).short()
    }
}

impl FromStr for FileId {
    type Err = ParseIdError;

    /// Reads 64 hex digits.
    fn from_str(text: &str) -> Result<FileId, ParseIdError> {
        text.parse().map(|NodeId(bytes)| FileId(bytes))
    }
}
