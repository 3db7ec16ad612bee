//! The `[[hooks]]` of the configuration files.
//!
//! A hook runs a command, so it is not a setting: it has no row in the table of settings, and no other layer (the API,
//! the state directory, the environment, flags) can define one. Commands may contain secrets, and never appear in
//! messages.

use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use kith_base::text::variant_name;
use kith_mesh::NodeId;
use kith_mesh::query::QueryHandler;
use kith_mesh::tags::{BadTag, BadTagName, Keyword, TagFilter};
use kith_os::ownership::check_protected;
use serde::{Deserialize, Serialize};
use strum::VariantArray;
use toml::Value;
use toml::de::{DeTable, DeValue};
use utoipa::ToSchema;

use super::check::ValueType;
use super::home::expand;
use super::layer::{plain_value, position};
use super::problem::{SettingProblem, shown, shown_text};
use super::table::nearest_of;

/// The key of the hooks in a configuration file.
pub(super) const KEY: &str = "hooks";
pub const HOOKS_MAX: usize = 64;
/// How long a node must be away to count as down, unless a hook sets `hold`.
pub const DEFAULT_HOLD: Duration = Duration::from_secs(30);
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);
const FIELDS: [&str; 10] =
    ["event", "command", "name", "node", "folder", "tag", "topic", "allow", "hold", "timeout"];
const NAME: ValueType = ValueType::Text { least: 1, most: 64 };
const HOLD: ValueType = ValueType::Seconds { least: 1.0, most: 604_800.0 };
const TIMEOUT: ValueType = ValueType::Seconds { least: 0.1, most: 86_400.0 };
/// `network/` and the configuration directory.
const PROTECTED_PARENTS: usize = 2;

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema, VariantArray)]
#[serde(rename_all = "kebab-case")]
pub enum EventKind {
    /// A node has been away for the hold time.
    NodeDown,
    /// A node that was reported as down is back.
    NodeUp,
    /// This node has been cut off from all others for the hold time.
    Offline,
    /// This node is no longer cut off.
    Online,
    /// A folder has received changes and is complete.
    FolderSynced,
    /// A conflict copy has appeared in a folder.
    FolderConflict,
    /// A folder needs attention.
    FolderProblem,
    /// Another node offers a folder.
    FolderOffered,
    /// A message has arrived.
    MessageReceived,
    /// A download has finished.
    FileReceived,
    /// A node has come online, or is seen for the first time since the start.
    NodeJoined,
    /// The tags of a node have changed.
    TagsChanged,
    /// A node was added to the member list.
    MemberAdded,
    /// A node was removed from the member list.
    MemberRemoved,
    /// A member has a new name.
    MemberRenamed,
    /// A node has sent a text to all.
    Broadcast,
    /// Broadcasts of a node have not arrived, and cannot be repaired.
    BroadcastMissed,
    /// A node runs a query here.
    Query,
    /// This node has started, and accepts commands.
    Started,
    /// A device, this one or another, has a new problem.
    Problem,
    /// That problem is over.
    ProblemEnded,
    /// A critical problem has lasted another week.
    ProblemReminder,
}

impl EventKind {
    /// The types that report a change of the devices at once.
    pub const OF_DEVICES: [EventKind; 5] = [
        EventKind::NodeJoined,
        EventKind::TagsChanged,
        EventKind::MemberAdded,
        EventKind::MemberRemoved,
        EventKind::MemberRenamed,
    ];

    pub fn named(name: &str) -> Option<EventKind> {
        EventKind::VARIANTS.iter().copied().find(|kind| variant_name(kind) == name)
    }

    /// Whether events of this type depend on the hold time.
    pub fn has_hold(self) -> bool {
        matches!(self, Self::NodeDown | Self::NodeUp | Self::Offline | Self::Online)
    }

    /// Whether events of this type can name a node.
    pub fn has_node(self) -> bool {
        matches!(
            self,
            Self::NodeDown
                | Self::NodeUp
                | Self::FolderOffered
                | Self::MessageReceived
                | Self::FileReceived
                | Self::Broadcast
                | Self::BroadcastMissed
                | Self::Query
                | Self::Problem
                | Self::ProblemEnded
                | Self::ProblemReminder
        ) || Self::OF_DEVICES.contains(&self)
    }

    /// Whether the filters `node` and `tag` apply. A node can choose its name and tags, so they do not guard queries.
    fn has_node_filters(self) -> bool {
        self.has_node() && self != Self::Query
    }

    pub fn has_folder(self) -> bool {
        matches!(
            self,
            Self::FolderSynced
                | Self::FolderConflict
                | Self::FolderProblem
                | Self::FolderOffered
                | Self::Problem
                | Self::ProblemEnded
                | Self::ProblemReminder
        )
    }
}

impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(variant_name(self))
    }
}

#[derive(Clone, PartialEq, Eq)]
pub enum HookCommand {
    /// A script for the system's shell.
    Shell(String),
    Program(String, Vec<String>),
}

impl fmt::Debug for HookCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(super::values::REDACTED)
    }
}

/// A command that runs on events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hook {
    /// Its name in messages; by default its file name and line.
    pub name: String,
    /// The configuration file.
    pub file: PathBuf,
    /// The line of its `[[hooks]]`.
    pub line: usize,
    /// The events on which it runs; never empty.
    pub events: Vec<EventKind>,
    pub command: HookCommand,
    /// The names or ids of the nodes that it is limited to; empty for all.
    pub nodes: Vec<String>,
    /// The names or paths of the folders that it is limited to; empty for all.
    pub folders: Vec<String>,
    /// The tags of the nodes that it is limited to.
    pub tags: TagFilter,
    /// The topics of the broadcasts that it is limited to; empty for all.
    pub topics: Vec<Keyword>,
    /// Who may run it as a query; empty if it is for other events.
    pub allow: Vec<String>,
    /// How long a node must be away to count as down.
    pub hold: Duration,
    pub timeout: Duration,
    /// Why it must not run.
    pub disabled: Option<String>,
}

impl Hook {
    /// The query that this hook answers, if any.
    pub fn handler(&self) -> Option<QueryHandler> {
        let name = self.name.parse().ok().filter(|_| self.is_query())?;
        Some(QueryHandler { name, allow: self.allow.clone() })
    }

    fn is_query(&self) -> bool {
        self.events.contains(&EventKind::Query)
    }
}

/// Whether a text is a node id, or at least its first 8 digits.
pub fn is_id(text: &str) -> bool {
    text.len() >= 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// What is wrong with a field of a hook.
#[derive(Debug, thiserror::Error)]
enum Mistake {
    #[error("write each hook as a [[hooks]] table")]
    NotTables,
    #[error("unknown key; a hook has {}", FIELDS.join(", "))]
    UnknownKey,
    #[error("unknown key; did you mean {0}?")]
    MisspeltKey(&'static str),
    #[error("missing; every hook needs an event and a command")]
    Missing,
    #[error("unknown event {0}; expected {all}", all = Vec::from_iter(EventKind::VARIANTS.iter().map(variant_name)).join(", "))]
    UnknownEvent(String),
    #[error("expected a non-empty string, or a list of strings, without NUL characters")]
    NotStrings,
    #[error("expected {expected}, not {value}")]
    Range { expected: String, value: String },
    #[error("does not apply to any event of this hook")]
    Inapplicable,
    #[error("{0}")]
    Path(&'static str),
    #[error("too many hooks; the limit is {HOOKS_MAX}")]
    TooMany,
    #[error(transparent)]
    Tag(#[from] BadTag),
    #[error(transparent)]
    Name(#[from] BadTagName),
    #[error("a hook that answers a query cannot have other events")]
    MixedQuery,
    #[error("missing; a query needs a name, and allow: the devices that may run it, or \"*\"")]
    IncompleteQuery,
    #[error("another hook answers the query of this name")]
    DuplicateQuery,
    #[error("a short id can be forged; write all 64 digits")]
    ShortId,
}

#[derive(Default)]
pub(super) struct HookReader {
    pub hooks: Vec<Hook>,
    pub problems: Vec<SettingProblem>,
    pub warnings: Vec<String>,
}

/// A configuration file.
struct Source<'a> {
    path: &'a Path,
    text: &'a str,
    env: &'a [(String, OsString)],
}

impl Source<'_> {
    fn line(&self, offset: usize) -> usize {
        position(self.text, offset).0
    }

    fn problem(&self, field: &str, offset: usize, mistake: &Mistake) -> SettingProblem {
        let key = if field.is_empty() { KEY.to_owned() } else { format!("{KEY}.{field}") };
        SettingProblem::Hook {
            key: shown_text(&key),
            layer: format!("{}:{}", self.path.display(), self.line(offset)),
            message: mistake.to_string(),
        }
    }

    /// Replaces a leading `~` or `$HOME`.
    fn expand(&self, path: &str) -> Result<String, Mistake> {
        expand(path, self.env).map(|expanded| expanded.path).map_err(Mistake::Path)
    }
}

pub(super) fn is_hook_key(key: &str) -> bool {
    key.split('.').next() == Some(KEY)
}

impl HookReader {
    /// Adds the hooks of a file.
    pub fn read(&mut self, path: &Path, text: &str, env: &[(String, OsString)]) {
        // Syntax errors are reported with the file's settings.
        let Ok(document) = DeTable::parse(text) else { return };
        let source = Source { path, text, env };
        let first = self.hooks.len();
        for (key, value) in document.get_ref().iter().filter(|(key, _)| is_hook_key(key.get_ref()))
        {
            match value.get_ref() {
                DeValue::Array(items) if key.get_ref() == KEY => {
                    for item in items.iter() {
                        if self.hooks.len() == HOOKS_MAX {
                            let offset = item.span().start;
                            self.problems.push(source.problem("", offset, &Mistake::TooMany));
                            break;
                        }
                        self.read_hook(&source, item.get_ref(), item.span().start);
                    }
                }
                _ => self.problems.push(source.problem("", key.span().start, &Mistake::NotTables)),
            }
        }
        if self.hooks.len() > first
            && let Err(exposure) = check_protected(path, PROTECTED_PARENTS)
        {
            self.warnings.push(format!("the hooks in {} are disabled: {exposure}", path.display()));
            for hook in &mut self.hooks[first..] {
                hook.disabled = Some(exposure.to_string());
            }
        }
    }

    fn read_hook(&mut self, source: &Source, item: &DeValue, offset: usize) {
        let DeValue::Table(table) = item else {
            return self.problems.push(source.problem("", offset, &Mistake::NotTables));
        };
        let line = source.line(offset);
        let mut hook = Hook {
            name: format!("{}:{line}", source.path.file_name().unwrap_or_default().display()),
            file: source.path.to_owned(),
            line,
            events: Vec::new(),
            command: HookCommand::Shell(String::new()),
            nodes: Vec::new(),
            folders: Vec::new(),
            tags: TagFilter::default(),
            topics: Vec::new(),
            allow: Vec::new(),
            hold: DEFAULT_HOLD,
            timeout: DEFAULT_TIMEOUT,
            disabled: None,
        };
        let known_problems = self.problems.len();
        let mut fields: Vec<_> = table.iter().collect();
        // Whether a filter applies depends on the events.
        fields.sort_by_key(|(key, _)| (key.get_ref() != "event", key.span().start));
        for (key, value) in &fields {
            let value = plain_value((*value).clone(), source.text);
            if let Err(mistake) = set_field(&mut hook, key.get_ref(), &value, source) {
                self.problems.push(source.problem(key.get_ref(), key.span().start, &mistake));
            }
        }
        for required in ["event", "command"] {
            if fields.iter().all(|(key, _)| key.get_ref() != required) {
                self.problems.push(source.problem(required, offset, &Mistake::Missing));
            }
        }
        if hook.is_query() {
            for required in ["name", "allow"] {
                if fields.iter().all(|(key, _)| key.get_ref() != required) {
                    self.problems.push(source.problem(required, offset, &Mistake::IncompleteQuery));
                }
            }
            if self.hooks.iter().any(|other| other.is_query() && other.name == hook.name) {
                self.problems.push(source.problem("name", offset, &Mistake::DuplicateQuery));
            }
        }
        if self.problems.len() == known_problems {
            self.hooks.push(hook);
        }
    }
}

fn set_field(hook: &mut Hook, key: &str, value: &Value, source: &Source) -> Result<(), Mistake> {
    match key {
        "event" => hook.events = events(value)?,
        "command" => hook.command = command(value, source)?,
        "name" if hook.is_query() => {
            hook.name = value.as_str().ok_or(BadTagName)?.parse::<Keyword>()?.to_string()
        }
        "name" => hook.name = accept(&NAME, value)?.as_str().unwrap_or_default().to_owned(),
        "timeout" => hook.timeout = seconds(&TIMEOUT, value)?,
        "hold" => {
            require_event(hook, EventKind::has_hold)?;
            hook.hold = seconds(&HOLD, value)?;
        }
        "node" => {
            require_event(hook, EventKind::has_node_filters)?;
            hook.nodes = strings(value)?;
        }
        "tag" => {
            require_event(hook, EventKind::has_node_filters)?;
            hook.tags = TagFilter::parse(strings(value)?)?;
        }
        "topic" => {
            require_event(hook, |kind| kind == EventKind::Broadcast)?;
            hook.topics =
                strings(value)?.iter().map(|topic| topic.parse()).collect::<Result<_, _>>()?;
        }
        "allow" => {
            require_event(hook, |kind| kind == EventKind::Query)?;
            hook.allow = strings(value)?;
            if hook.allow.iter().any(|entry| is_id(entry) && entry.parse::<NodeId>().is_err()) {
                return Err(Mistake::ShortId);
            }
        }
        "folder" => {
            require_event(hook, EventKind::has_folder)?;
            let folders = strings(value)?;
            let folders = folders.iter().map(|folder| source.expand(folder));
            hook.folders = folders.collect::<Result<_, _>>()?;
        }
        _ => {
            let nearest = nearest_of(key, FIELDS.into_iter().map(|field| (field, field)));
            return Err(nearest.map_or(Mistake::UnknownKey, Mistake::MisspeltKey));
        }
    }
    Ok(())
}

/// Fails if the hook has events, and none of them passes the test.
fn require_event(hook: &Hook, applies: fn(EventKind) -> bool) -> Result<(), Mistake> {
    let fits = hook.events.is_empty() || hook.events.iter().copied().any(applies);
    if fits { Ok(()) } else { Err(Mistake::Inapplicable) }
}

fn events(value: &Value) -> Result<Vec<EventKind>, Mistake> {
    let events: Vec<_> =
        strings(value)?.iter().map(|name| event(name)).collect::<Result<_, _>>()?;
    let is_mixed = events.len() > 1 && events.contains(&EventKind::Query);
    if is_mixed { Err(Mistake::MixedQuery) } else { Ok(events) }
}

fn event(name: &str) -> Result<EventKind, Mistake> {
    EventKind::named(name).ok_or_else(|| Mistake::UnknownEvent(format!("\"{}\"", shown_text(name))))
}

fn command(value: &Value, source: &Source) -> Result<HookCommand, Mistake> {
    // A text of several lines has the line ends of its file, which a shell would take for letters.
    let mut words = Vec::from_iter(strings(value)?.iter().map(|word| word.replace("\r\n", "\n")));
    let first = words.remove(0);
    if value.is_str() {
        Ok(HookCommand::Shell(first))
    } else {
        Ok(HookCommand::Program(source.expand(&first)?, words))
    }
}

/// A string, or a list of strings. The first one is not blank.
fn strings(value: &Value) -> Result<Vec<String>, Mistake> {
    let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    let texts = items.iter().map(|item| item.as_str().filter(|text| !text.contains('\0')));
    let texts: Option<Vec<String>> = texts.map(|text| text.map(str::to_owned)).collect();
    let texts = texts.filter(|texts| texts.first().is_some_and(|first| !first.trim().is_empty()));
    texts.ok_or(Mistake::NotStrings)
}

fn accept(kind: &ValueType, value: &Value) -> Result<Value, Mistake> {
    kind.accept(value)
        .map_err(|_| Mistake::Range { expected: kind.expected(), value: shown(value) })
}

fn seconds(kind: &ValueType, value: &Value) -> Result<Duration, Mistake> {
    Ok(Duration::from_secs_f64(accept(kind, value)?.as_float().unwrap_or_default()))
}

#[cfg(test)]
mod tests;
