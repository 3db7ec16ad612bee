//! The JSON of the settings in effect, and of their check.

use kith_actors::messages::SettingRow;
use serde::{Deserialize, Serialize};

/// A setting, and where it is set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct SettingOrigin {
    /// Its full key.
    pub key: String,
    /// A file with its line, an environment variable or a flag.
    pub origin: String,
}

/// Response to `config`: the effective settings, in the order of `default.toml`, secrets redacted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Config {
    /// The settings.
    pub settings: Vec<SettingRow>,
}

impl Config {
    /// Makes the shape of `rows`. `with_origin` includes where each value comes from.
    pub fn of(rows: Vec<SettingRow>, with_origin: bool) -> Config {
        let setting =
            |row: SettingRow| SettingRow { origin: row.origin.filter(|_| with_origin), ..row };
        Config { settings: rows.into_iter().map(setting).collect() }
    }
}

/// The result of `node check`, which works without a daemon.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checked {
    /// Whether there are no errors.
    pub good: bool,
    /// The number of settings if there are no errors.
    pub settings: Option<usize>,
    /// All errors, in the order in which the layers of settings are read.
    pub problems: Vec<Wrong>,
    /// Warnings about settings that are probably mistakes but harmless.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wrong {
    /// The dotted key; `None` if the error is about a whole file or argument.
    pub key: Option<String>,
    /// The value as written in TOML, shortened, or `(secret)`.
    pub value: Option<String>,
    /// The expected range.
    pub range: Option<String>,
    /// Where it was written: a file with line number, an environment variable, or a flag.
    pub layer: Option<String>,
    /// The whole message.
    pub text: String,
}

impl From<&kith_settings::SettingProblem> for Wrong {
    fn from(problem: &kith_settings::SettingProblem) -> Wrong {
        let kith_settings::ProblemParts { key, value, range, layer } = problem.parts();
        Wrong { key, value, range, layer, text: problem.to_string() }
    }
}
