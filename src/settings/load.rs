//! Combines all layers into settings, or reports everything that is wrong with them.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};

use serde::Serialize;
use toml::Value;

use super::chosen::{self, CHOSEN_FILE};
use super::environment::from_environment;
use super::files::{Directory, check_profile_name, read_directory, read_own};
use super::home::expand;
use super::hooks::{Hook, HookReader};
use super::layer::{RawSetting, duplicates, embedded, from_set, from_toml};
use super::locations::{config_home, make_absolute, state_dir, unused_state};
use super::merge::{Effective, check, check_together, name_after_profile, redacted, typed};
use super::problem::{Problems, SettingProblem};
use super::sections::Settings;
use super::table::{ROWS, find};
use super::targets::read_targets;

/// The sources of settings. Later fields have precedence, except `chosen`, which only overrides the configuration
/// files.
///
/// This type has no `Debug`, because it may contain secrets.
#[derive(Clone, Default)]
pub struct Sources {
    /// `-c`: the directory that contains `network/`. Without this flag, a profile uses the user's own configuration
    /// directory, if that exists.
    pub config_dir: Option<PathBuf>,
    /// `-p`: the profile, `network/<profile>.toml` in the configuration directory.
    pub profile: Option<String>,
    /// Environment variables ([`process_environment`](super::process_environment)). `KITH__…` and `RUST_LOG` are
    /// settings; `XDG_CONFIG_HOME`, `XDG_DATA_HOME` and `HOME` locate the user's own settings and state. Other
    /// variables set nothing.
    pub env: Vec<(String, OsString)>,
    /// Flags: name (`--port`), key, value.
    pub flags: Vec<(String, String, Value)>,
    /// `-s key=value` in the given order.
    pub sets: Vec<String>,
    /// The text of [`CHOSEN_FILE`]. If `None`, the file is read from the state directory.
    pub chosen: Option<String>,
    /// A configuration file and the text that is read in its place, to validate a change before it is written.
    pub draft: Option<(PathBuf, String)>,
    /// The working directory, in which version 0.1.0 kept state and files. If `None`, they are not looked for.
    pub working_dir: Option<PathBuf>,
}

/// Checked settings.
#[derive(Clone)]
pub struct Loaded {
    /// The typed settings. `label` defaults to the name of the profile.
    pub settings: Settings,
    /// Addresses to dial first, without duplicates: the addresses in the file `target.path`, then `target.connect`.
    pub targets: Vec<String>,
    /// The hooks of the configuration files, in order.
    pub hooks: Vec<Hook>,
    /// The files that were read, in order.
    pub files: Vec<PathBuf>,
    /// The state directory; `None` keeps state in memory only ([`state_dir`]).
    pub state_dir: Option<PathBuf>,
    /// Another directory with the state of a node, created by version 0.1.0. It is ignored, because `state_dir` has
    /// state, too.
    pub state_unused: Option<PathBuf>,
    /// Warnings about settings that are probably mistakes but harmless. One sentence each, safe to print.
    pub warnings: Vec<String>,
    /// The path of [`CHOSEN_FILE`], if there is one.
    pub(super) chosen_at: Option<PathBuf>,
    /// The effective value of each key with its layer.
    pub(super) effective: Effective,
    /// The values that would be effective without [`CHOSEN_FILE`]; empty if there is no such file.
    pub(super) without_chosen: Effective,
}

/// A line of `node config`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SettingLine {
    /// The full dotted key.
    pub key: &'static str,
    /// The value, or `(secret)`. `Display` formats it as TOML.
    pub value: Value,
    /// The layer of the value, if requested: `default`, `config/network/bob.toml:3`, `KITH__…`, `--port` or `-s`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
}

impl Loaded {
    /// All settings with their values, in the order of `default.toml`, and their origins if requested.
    pub fn describe(&self, origin: bool) -> Vec<SettingLine> {
        ROWS.iter()
            .filter_map(|row| {
                let won = self.effective.get(row.key)?;
                let value = redacted(&row.kind, &won.value);
                Some(SettingLine { key: row.key, value, origin: origin.then(|| won.layer.clone()) })
            })
            .collect()
    }

    /// The layer of a setting; `None` if there is no such setting.
    pub fn origin(&self, key: &str) -> Option<&str> {
        self.effective.get(find(key)?.key).map(|won| won.layer.as_str())
    }
}

impl fmt::Debug for Loaded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loaded")
            .field("settings", &self.settings)
            .field("targets", &self.targets)
            .field("files", &self.files)
            .field("state_dir", &self.state_dir)
            .finish_non_exhaustive()
    }
}

/// Reads and checks all layers.
///
/// # Errors
/// Returns all errors in all layers, even in values that a later layer overrides. Loading has no side effects, so a
/// running daemon can keep its settings.
pub fn load(sources: &Sources) -> Result<Loaded, Problems> {
    // The other layers say where the state directory is.
    let below = load_with(sources, None)?;
    let dir = below.state_dir.clone().unwrap_or_default();
    let text = match &sources.chosen {
        Some(text) => text.clone(),
        None if below.state_dir.is_none() => return Ok(below),
        None => chosen::read(&dir).map_err(|problem| Problems(vec![problem]))?,
    };
    match text.is_empty() {
        true => Ok(below),
        false => {
            let loaded = load_with(sources, Some((dir.join(CHOSEN_FILE), text)))?;
            Ok(Loaded { without_chosen: below.effective, ..loaded })
        }
    }
}

/// As [`load()`], but with the given path and text of [`CHOSEN_FILE`], or without that file.
fn load_with(sources: &Sources, chosen: Option<(PathBuf, String)>) -> Result<Loaded, Problems> {
    let mut problems = Vec::new();
    let mut entries = embedded();

    problems.extend(sources.profile.as_deref().and_then(|name| check_profile_name(name).err()));
    let mut warnings = Vec::new();
    let written = sources.config_dir.as_deref().and_then(Path::to_str);
    let config = written.map(|config| expand(config, &sources.env)).transpose();
    let known = config.is_ok();
    match config {
        Ok(config) => {
            let told = config.and_then(|config| config.warning);
            warnings.extend(told.map(|warning| format!("-c: {warning}")));
        }
        Err(why) => {
            let path = sources.config_dir.clone().unwrap_or_default();
            problems.push(SettingProblem::Unreadable { path, message: why.into() });
        }
    }
    let draft = sources.draft.as_ref();
    let mut directory = match (&sources.config_dir, &sources.profile) {
        (Some(config), profile) if known => read_directory(config, profile.as_deref(), draft),
        (None, Some(profile)) => {
            config_home(&sources.env).map(|own| read_own(&own, profile, draft)).unwrap_or_default()
        }
        _ => Directory::default(),
    };
    make_absolute(&mut directory.entries, sources);
    entries.extend(directory.entries);
    problems.extend(directory.problems);
    let mut hooks = HookReader::default();
    for (path, text) in &directory.with_hooks {
        hooks.read(path, text, &sources.env);
    }
    problems.extend(hooks.problems);
    warnings.extend(hooks.warnings);
    let mut files = directory.files;
    if let Some((path, text)) = &chosen {
        match from_toml(text, path) {
            Ok(mut chosen) => {
                make_absolute(&mut chosen, sources);
                entries.extend(chosen);
            }
            Err(problem) => problems.push(problem),
        }
        files.push(path.clone());
    }
    let chosen_at = chosen.map(|(path, _)| path);
    let environment = from_environment(&sources.env);
    problems.extend(environment.problems);
    problems.extend(duplicates(&environment.entries));
    warnings.extend(environment.warnings);
    entries.extend(environment.entries);
    entries.extend(sources.flags.iter().map(|(layer, key, value)| RawSetting {
        key: key.clone(),
        value: value.clone(),
        layer: layer.clone(),
    }));
    for text in &sources.sets {
        match from_set(text) {
            Ok(entry) => entries.push(entry),
            Err(problem) => problems.push(problem),
        }
    }

    let checked = check(entries, &sources.env);
    problems.extend(checked.problems);
    warnings.extend(checked.warnings);
    let (mut effective, wrong) = (checked.effective, checked.wrong);
    check_together(&effective, &wrong, &mut problems);
    name_after_profile(&mut effective, sources.profile.as_deref());
    let settings = match typed(&effective) {
        Ok(settings) => settings,
        Err(problem) => {
            problems.push(problem);
            return Err(Problems(problems));
        }
    };
    let targets = targets(&settings, &effective, &mut files, &mut problems);
    if !problems.is_empty() {
        return Err(Problems(problems));
    }
    let explicit = &settings.state.dir;
    let state_dir = state_dir(explicit, sources);
    let state_unused = state_dir.as_deref().and_then(|used| unused_state(explicit, sources, used));
    Ok(Loaded {
        settings,
        targets,
        hooks: hooks.hooks,
        files,
        state_dir,
        state_unused,
        warnings,
        chosen_at,
        effective,
        without_chosen: Effective::new(),
    })
}

/// All addresses to dial first, without duplicates.
fn targets(
    settings: &Settings,
    effective: &Effective,
    files: &mut Vec<PathBuf>,
    problems: &mut Vec<SettingProblem>,
) -> Vec<String> {
    let target = &settings.network.controller.target;
    let mut all = Vec::new();
    if !target.path.is_empty() {
        let layer = effective.get("network.controller.target.path");
        match read_targets(&target.path, layer.map_or("default", |won| &won.layer)) {
            Ok(targets) => {
                files.push(target.path.clone());
                all = targets;
            }
            Err(found) => problems.extend(found),
        }
    }
    all.extend(target.connect.iter().cloned());
    let mut seen = BTreeSet::new();
    all.retain(|address| seen.insert(address.clone()));
    all
}
