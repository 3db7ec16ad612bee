//! The errors of settings. Each message names the key, the value, the layer and a remedy.

use std::fmt;
use std::path::PathBuf;

use toml::Value;

/// An error in the settings. Nothing was changed or started.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SettingProblem {
    #[error("{key}{} (from {layer}): unknown setting{}", given(value), hint(nearest))]
    UnknownKey {
        /// The key as written.
        key: String,
        /// The value if it is a number or a flag. A text might be a secret.
        value: Option<String>,
        /// Where the setting was written.
        layer: String,
        /// A question that suggests the most similar key.
        nearest: Option<String>,
    },
    /// The key is a section, not a setting.
    #[error("{key} (from {layer}): this is a section; it contains {}", names.join(", "))]
    Section {
        /// The section.
        key: String,
        /// Where the setting was written.
        layer: String,
        /// The names in the section.
        names: Vec<String>,
    },
    /// The value has the wrong type or is out of range.
    #[error("{key} = {value} (from {layer}): expected {expected}{}", hint(why))]
    WrongValue {
        key: String,
        /// The value as written, shortened, or `(secret)`.
        value: String,
        /// Where the setting was written.
        layer: String,
        /// The expected type and range.
        expected: String,
        /// A hint about the mistake.
        why: Option<String>,
    },
    /// Two settings contradict each other.
    #[error("{key} = {value} (from {layer}): expected {expected}, which is {other}")]
    Mismatch {
        /// The setting that is out of range.
        key: String,
        /// The value of this setting.
        value: String,
        /// Where this setting was written.
        layer: String,
        /// The expected range, relative to the other setting.
        expected: String,
        /// The value and origin of the other setting.
        other: String,
    },
    /// A file or the environment contains a setting twice.
    #[error("{key} (from {layer}): already set in {first}; keep one of them")]
    Duplicate {
        key: String,
        /// Where the setting was written the second time.
        layer: String,
        /// Where the setting was written first.
        first: String,
    },
    /// A `-s` argument is not of the form `key=value`.
    #[error("-s {text}: expected key=value, such as -s network.controller.listen.port=9002")]
    NotAssignment {
        /// The argument, shortened.
        text: String,
    },
    /// The value of an environment variable is not UTF-8.
    #[error(
        "{name} is not UTF-8; save the file it comes from as UTF-8, or use only ASCII; the first \
         invalid character is at {place}"
    )]
    NotUtf8 {
        /// The variable.
        name: String,
        /// Where the first invalid character is.
        place: String,
    },
    #[error("{}:{line}:{column}: not TOML: {message}", path.display())]
    NotToml {
        path: PathBuf,
        /// Line, from 1.
        line: usize,
        /// Column in characters, from 1.
        column: usize,
        /// The message of the parser.
        message: String,
    },
    #[error("cannot read {}: {message}", path.display())]
    Unreadable {
        /// The file or directory.
        path: PathBuf,
        message: String,
    },
    /// The configuration directory does not exist.
    #[error("no such directory: {} (-c expects the directory that contains network/)", path.display())]
    NoDirectory { path: PathBuf },
    /// The profile does not exist in the configuration directory.
    #[error("no profile {name} in {}; {}{}", dir.display(), profiles(known), hint(nearest))]
    NoProfile {
        /// The missing profile.
        name: String,
        /// The directory of the profiles.
        dir: PathBuf,
        /// The existing profiles.
        known: Vec<String>,
        /// A question that suggests the most similar profile.
        nearest: Option<String>,
    },
    /// The name of the profile is not a valid file name.
    #[error(
        "-p {name}: a profile name must be 1 to 64 letters, digits, '-', '_' or '.', not starting with '.'"
    )]
    BadProfileName {
        /// The name, shortened.
        name: String,
    },
    /// The file of initial peers is missing or invalid.
    #[error("{} (network.controller.target.path, from {layer}): {message}", path.display())]
    PeerFile {
        path: PathBuf,
        /// Where the path was written.
        layer: String,
        message: String,
    },
    /// A hook is invalid, or is defined outside the configuration files.
    #[error("{key} (from {layer}): {message}")]
    Hook {
        /// `hooks`, or a field such as `hooks.event`.
        key: String,
        /// Where it was written.
        layer: String,
        message: String,
    },
    /// The checked values do not fit the typed settings. This is a bug in kith.
    #[error("internal error in the settings table: {message}")]
    Internal {
        /// The message of the deserialiser.
        message: String,
    },
}

/// The parts of a problem, for programs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProblemParts {
    pub key: Option<String>,
    /// The value as written.
    pub value: Option<String>,
    pub range: Option<String>,
    /// Where the setting was written.
    pub layer: Option<String>,
}

impl SettingProblem {
    pub fn parts(&self) -> ProblemParts {
        let some = |text: &String| Some(text.clone());
        let of = |key: &String, value: Option<String>, range: Option<String>, layer: &String| {
            ProblemParts { key: some(key), value, range, layer: some(layer) }
        };
        let file = |path: &PathBuf| ProblemParts {
            layer: Some(path.display().to_string()),
            ..ProblemParts::default()
        };
        let flag = |flag: &str, value: String, range: Option<String>| ProblemParts {
            value: Some(value),
            range,
            layer: Some(flag.into()),
            ..ProblemParts::default()
        };
        match self {
            SettingProblem::UnknownKey { key, value, layer, nearest: _ } => {
                of(key, value.clone(), None, layer)
            }
            SettingProblem::Section { key, layer, names } => {
                of(key, None, Some(format!("a section with {}", names.join(", "))), layer)
            }
            SettingProblem::WrongValue { key, value, layer, expected, why: _ } => {
                of(key, some(value), some(expected), layer)
            }
            SettingProblem::Mismatch { key, value, layer, expected, other } => {
                of(key, some(value), Some(format!("{expected}, which is {other}")), layer)
            }
            SettingProblem::Duplicate { key, layer, first } => {
                of(key, None, Some(format!("only once; it is in {first}")), layer)
            }
            SettingProblem::NotAssignment { text } => {
                flag("-s", text.clone(), Some("key=value".into()))
            }
            SettingProblem::NotUtf8 { name, place: _ } => ProblemParts {
                layer: some(name),
                range: Some("UTF-8".into()),
                ..ProblemParts::default()
            },
            SettingProblem::NotToml { path, line, column, message: _ } => {
                let layer = format!("{}:{line}:{column}", path.display());
                ProblemParts {
                    layer: Some(layer),
                    range: Some("TOML".into()),
                    ..ProblemParts::default()
                }
            }
            SettingProblem::Unreadable { path, message: _ } => file(path),
            SettingProblem::NoDirectory { path } => flag("-c", path.display().to_string(), None),
            SettingProblem::NoProfile { name, known, dir: _, nearest: _ } => {
                flag("-p", name.clone(), Some(profiles(known)))
            }
            SettingProblem::BadProfileName { name } => {
                let range = "1 to 64 letters, digits, '-', '_' or '.', not starting with '.'";
                flag("-p", name.clone(), Some(range.into()))
            }
            SettingProblem::PeerFile { path, layer, message: _ } => {
                let key = "network.controller.target.path".to_owned();
                of(
                    &key,
                    Some(path.display().to_string()),
                    Some("a JSON array of addresses".into()),
                    layer,
                )
            }
            SettingProblem::Hook { key, layer, message: _ } => of(key, None, None, layer),
            SettingProblem::Internal { message: _ } => ProblemParts::default(),
        }
    }
}

/// All errors in the order of the layers; never empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problems(pub Vec<SettingProblem>);

impl Problems {
    /// The text for somebody who has just entered a value. It lacks the key and the origin, since
    /// a refused value is in no file.
    pub fn of_entered_value(&self) -> String {
        match self.0.as_slice() {
            [SettingProblem::WrongValue { value, expected, why, .. }] => {
                format!("expected {expected}, not {value}{}", hint(why))
            }
            _ => self.to_string(),
        }
    }
}

impl std::error::Error for Problems {}

impl fmt::Display for Problems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [only] => write!(f, "{only}"),
            all => {
                write!(f, "{} configuration errors", all.len())?;
                all.iter().try_for_each(|problem| write!(f, "\n  {problem}"))
            }
        }
    }
}

fn given(value: &Option<String>) -> String {
    value.as_ref().map_or(String::new(), |value| format!(" = {value}"))
}

fn hint(hint: &Option<String>) -> String {
    hint.as_ref().map_or(String::new(), |hint| format!("; {hint}"))
}

fn profiles(known: &[String]) -> String {
    if known.is_empty() {
        "it has no profiles".into()
    } else {
        format!("available: {}", known.join(", "))
    }
}

/// Maximum length of a value in a message, in characters.
const SHOWN_CHARS_MAX: usize = 80;

/// Formats a value for a message: one line, shortened, safe to print.
pub(super) fn shown(value: &Value) -> String {
    match value {
        Value::String(text) => format!("\"{}\"", shown_text(text)),
        other => shown_text(&other.to_string()),
    }
}

/// Formats a text for a message: one line, shortened, without control characters.
pub(super) fn shown_text(text: &str) -> String {
    let mut out = String::new();
    for (count, letter) in text.chars().enumerate() {
        if count == SHOWN_CHARS_MAX {
            out.push('…');
            break;
        }
        if letter.is_control() {
            out.extend(letter.escape_default());
        } else {
            out.push(letter);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shown_value_is_one_short_line() {
        assert_eq!(shown(&Value::from("a\n\x1b[31m")), "\"a\\n\\u{1b}[31m\"");
        assert_eq!(shown(&Value::from("é".repeat(500))).chars().count(), 83);
        assert_eq!(shown(&Value::from(8100)), "8100");
    }
}
