//! The JSON of requests to share, download and forget files.

use serde::{Deserialize, Serialize};

use crate::base::shapes::{HexFile, HexId};

/// Body of `POST share`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskShare {
    /// The absolute path of the file or directory.
    pub path: String,
    /// The recipient: id, prefix of an id, label, IP or `IP:port`. The file is served only to its recipients, unless it
    /// is public already. Without a recipient, the file becomes public.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Whether the recipient may read the file although it is an encrypted replica.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain: bool,
}

/// Response to `share`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ShareBegun {
    /// The number of the transfer. `GET transfers/{transfer}` shows its progress.
    pub transfer: u64,
    /// The node that `to` names. Address the message with the ticket to this id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipient: Option<HexId>,
    /// Why the recipient may not be the intended node; hostile text until escaped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// Body of `POST get`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskGet {
    /// A ticket or a file id.
    pub ticket: String,
    /// Where to save the file: the absolute path of an existing directory, or the new path of the file. By default the
    /// download directory in the settings.
    #[serde(default)]
    pub out: Option<String>,
    /// Whether to overwrite existing files.
    #[serde(default)]
    pub force: bool,
}

/// Body of `POST forget`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskFile {
    /// File id, its first 8 or more digits, a ticket, or the exact name.
    pub file: String,
    /// Whether to also delete the copy that a browser uploaded. The request is refused if there is no such copy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub delete: bool,
}

/// Response to `GET pieces/{file}/upload`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct UploadedCopy {
    /// The path of the copy that a browser uploaded. None if the copy is missing, was changed or moved, or is used by
    /// another share or a folder.
    pub path: Option<String>,
}

/// Response to `get` and `transfers/{transfer}/stop`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Begun {
    /// The number of the transfer. `GET transfers/{transfer}` shows its progress.
    pub transfer: u64,
}

/// Response to `forget`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Forgotten {
    /// The file.
    pub file_id: HexFile,
    /// Its name, hostile text until escaped; empty if it was not known.
    pub name: String,
}
