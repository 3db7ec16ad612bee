//! Shapes that only the event stream sends: `whole`, `gone`, `folder` and `log`.

use kith_folders::copies::FolderActivity;
use kith_pieces::event::TransferId;
use kith_settings::logs;
use serde::{Deserialize, Serialize};

use crate::base::shapes::{HexFile, HexId};
use crate::folders::{Folder, FolderNotice};

/// The event `whole`: all initial rows were sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Whole {}

/// The event `gone`: a transfer, a file, a node, a link or a folder was removed. Exactly one field is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Gone {
    /// The removed transfer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transfer: Option<TransferId>,
    /// The removed file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_id: Option<HexFile>,
    /// The removed node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<HexId>,
    /// The removed link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<Ends>,
    /// The path of the folder that was left or moved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
}

/// The event `folder`: the state or the problems of a synced folder have changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderEvent {
    /// The folder's name.
    pub name: String,
    /// Its path.
    pub path: String,
    /// Its state.
    pub state: FolderActivity,
    /// Its problems, with their remedies.
    pub problems: Vec<FolderNotice>,
}

impl From<&Folder> for FolderEvent {
    fn from(folder: &Folder) -> FolderEvent {
        FolderEvent {
            name: folder.name.clone(),
            path: folder.path.clone(),
            state: folder.state,
            problems: folder.problems().cloned().collect(),
        }
    }
}

/// The two ends of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Ends {
    /// The node that opened the connection.
    pub from: HexId,
    /// The node that accepted the connection.
    pub to: HexId,
}

/// The event `log`: a log line of level info or above, or a received shout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct LogLine {
    /// The number of the line in this run of the daemon, from 1; 0 for lines that a client adds itself.
    pub number: u64,
    /// When it was logged, Unix milliseconds.
    pub at_ms: u64,
    /// Its level.
    pub level: Level,
    /// The module it comes from.
    pub target: String,
    /// The message.
    pub text: String,
}

/// The level of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// Something is broken.
    Error,
    /// Something may soon be broken.
    Warn,
    /// Worth knowing.
    Info,
    /// Details for finding mistakes.
    Debug,
    /// All details. Clients also use this level for levels that they do not know.
    #[serde(other)]
    Trace,
}

impl From<log::Level> for Level {
    fn from(value: log::Level) -> Level {
        match value {
            log::Level::Error => Level::Error,
            log::Level::Warn => Level::Warn,
            log::Level::Info => Level::Info,
            log::Level::Debug => Level::Debug,
            log::Level::Trace => Level::Trace,
        }
    }
}

impl From<&logs::Line> for LogLine {
    fn from(line: &logs::Line) -> LogLine {
        LogLine {
            number: line.number,
            at_ms: line.at_ms,
            level: line.level.into(),
            target: line.target.clone(),
            text: line.text.clone(),
        }
    }
}
