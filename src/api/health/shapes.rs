//! Problems and health as JSON. Names and texts are untrusted until they are escaped.

use kith_health::{Area, Severity, Verdict};
use serde::{Deserialize, Serialize};

use crate::base::shapes::HexId;
use crate::folders::{FolderFix, FolderMember};

/// The folder of a problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ProblemFolder {
    /// Its name on this device.
    pub name: String,
    /// Its path on this device.
    pub path: String,
}

/// A problem of any device, or a note.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = HealthProblem))]
pub struct Problem {
    /// Eight hex digits. Rows with one cause share them.
    pub id: String,
    /// What is wrong, such as `disk-full`. Later versions add kinds.
    pub kind: String,
    /// How grave it is.
    pub severity: Severity,
    /// Where to find more.
    pub area: Area,
    /// The device that it is about.
    pub device: FolderMember,
    /// The folder that it is about.
    pub folder: Option<ProblemFolder>,
    /// When it began, Unix milliseconds.
    pub since_ms: u64,
    /// If it is from the last report of a device that is offline: when that was last seen.
    pub reported_ms: Option<u64>,
    /// What is wrong. It may name files.
    pub text: String,
    /// The same without any name.
    pub summary: String,
    /// The harmless first step; empty if `text` or `fixes` has it.
    pub remedy: String,
    /// What can be done in the folder on this device, the safest first.
    pub fixes: Vec<FolderFix>,
    /// All of that in one line.
    pub line: String,
    /// Whether it is muted on this device.
    pub muted: bool,
    /// When the mute ends, Unix milliseconds; none if it ends with the problem.
    pub muted_until_ms: Option<u64>,
}

impl Problem {
    /// Whether it needs attention: it is neither a note nor muted.
    pub fn counts(&self) -> bool {
        self.severity != Severity::Note && !self.muted
    }

    /// The remedy and the fixes in one line.
    pub fn steps(&self) -> String {
        let remedy = Some(self.remedy.clone()).filter(|remedy| !remedy.is_empty());
        let fixes = self.fixes.iter().map(ToString::to_string);
        Vec::from_iter(remedy.into_iter().chain(fixes)).join("; ")
    }

    /// The same problem without names of files and folders.
    pub fn anonymous(&self) -> Problem {
        if self.area != Area::Folders && self.folder.is_none() {
            return self.clone();
        }
        Problem {
            folder: None,
            text: self.summary.clone(),
            remedy: String::new(),
            fixes: Vec::new(),
            line: format!("{}: {}", self.device.label, self.summary),
            ..self.clone()
        }
    }
}

/// The health of a device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DeviceHealth {
    /// Its id.
    pub id: HexId,
    /// Its name.
    pub label: String,
    /// Its health.
    pub health: Verdict,
    /// Whether it is online.
    pub online: bool,
    /// When it was last seen, Unix milliseconds; none if it is online or was never seen.
    pub last_seen_ms: Option<u64>,
    /// Whether a report of it is known. That of an offline device dates from `last_seen_ms`.
    pub has_report: bool,
    /// Its version of kith.
    pub version: Option<String>,
    /// The free space on the fullest disk that kith uses there.
    pub free_bytes: Option<u64>,
    /// Number of its problems, including muted ones.
    pub problems: usize,
}

/// Response to `GET health`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct NetworkHealth {
    /// The devices, this one first.
    pub devices: Vec<DeviceHealth>,
    /// Their problems and notes, the gravest first.
    pub problems: Vec<Problem>,
}

/// Body of `POST problems/mute`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskMute {
    /// The id of a problem, or a kind for all its present problems.
    pub problem: String,
    /// False unmutes.
    pub muted: bool,
    /// For how many seconds, even if it ends and returns; without this, until it ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub for_s: Option<u32>,
}

/// Response to `POST problems/mute`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Muted {
    /// The problems that were muted or unmuted.
    pub problems: Vec<Problem>,
}
