//! A problem in one snapshot.

use data_encoding::HEXLOWER;
use kith_folders::FolderId;
use kith_folders::problem::FolderProblem;
use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::Kind;
use super::kind::{Reach, Severity, Timing};

/// The identity of a problem. Findings with the same key are told and muted together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Key {
    pub kind: Kind,
    /// The device that it is about.
    pub device: NodeId,
    /// The folder that it is about.
    pub folder: Option<FolderId>,
}

impl Key {
    /// Eight hex digits, which are the same on every device.
    pub fn id(&self) -> String {
        let hash = Sha256::new()
            .chain_update([u8::from(self.kind)])
            .chain_update(self.device.0)
            .chain_update(self.folder.map_or([0; 16], |folder| folder.0));
        HEXLOWER.encode(&hash.finalize()[..4])
    }
}

/// How this device knows of a finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// This daemon has found it.
    Daemon,
    /// A folder of this device has this problem.
    Folder(FolderId, FolderProblem),
    /// Its device has reported it.
    Report,
}

/// A problem in one snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub key: Key,
    /// How it is known.
    pub source: Source,
    /// The description. It may name files, and is untrusted text until it is escaped.
    pub text: String,
    /// The harmless first step; empty if the text has it, or if it depends on the details.
    pub remedy: &'static str,
    /// When it began, in Unix milliseconds, if the source knows.
    pub since_ms: Option<u64>,
    /// How many files, changes or messages it concerns; 0 if they are not counted.
    pub count: u64,
    /// Whether it may pass by itself, as when a transfer is running.
    pub(super) may_pass: bool,
    /// Whether it may be about files that this device does not keep, and so cannot watch.
    pub(super) is_out_of_sight: bool,
    /// The other devices on which its cause may be.
    pub(super) depends_on: Vec<NodeId>,
}

impl Finding {
    /// A finding about this device, whose text includes the remedy.
    pub fn of_daemon(kind: Kind, me: NodeId, text: String) -> Finding {
        Finding { text, remedy: "", ..Finding::about(kind, me, None) }
    }

    /// A finding with the summary of its kind.
    pub fn about(kind: Kind, device: NodeId, folder: Option<FolderId>) -> Finding {
        Finding {
            key: Key { kind, device, folder },
            source: Source::Daemon,
            text: kind.summary().to_owned(),
            remedy: kind.remedy(),
            since_ms: None,
            count: 0,
            may_pass: false,
            is_out_of_sight: false,
            depends_on: Vec::new(),
        }
    }

    pub(super) fn severity(&self) -> Severity {
        match (&self.source, self.key.kind.rules().reach) {
            (Source::Report, Reach::AsNote) if !self.is_out_of_sight => Severity::Note,
            _ => self.key.kind.severity(),
        }
    }

    /// A reported problem has lasted on its device already.
    pub(super) fn timing(&self) -> Timing {
        if self.source == Source::Report { Timing::AtOnce(0) } else { self.key.kind.rules().timing }
    }

    pub(super) fn is_explained_by(&self, cause: &Key) -> bool {
        self.key.kind.rules().explained_by.contains(&cause.kind)
            && (cause.device == self.key.device || self.depends_on.contains(&cause.device))
            && (cause.folder.is_none() || cause.folder == self.key.folder)
    }
}
