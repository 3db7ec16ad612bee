//! Events, and the two forms in which a hook receives them.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use kith_mesh::tags::Tags;
use kith_mesh::{NodeId, topic};
use kith_text::{escape_to, size};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use super::EventKind;

/// Maximum length of a message's text in an event, and of any environment variable of a hook.
const TEXT_BYTES_MAX: usize = 16 * 1024;
const SUMMARY_COLUMNS_MAX: usize = 300;

/// Something that has happened on this node. Fields that do not apply to its type are absent. All text is untrusted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = HookEvent)]
pub struct Event {
    /// The type.
    pub event: EventKind,
    /// When it was reported, in Unix milliseconds.
    pub at_ms: u64,
    /// One line for people, with control characters escaped.
    pub summary: String,
    /// Whether it is a sample from `POST hooks/test`.
    pub test: bool,
    /// The id of the node that it is about, or of the sender.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_id: Option<String>,
    /// The name of that node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_name: Option<String>,
    /// Why a node is down or offline, or the kind of a problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// How long the outage has lasted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub down_seconds: Option<u64>,
    /// The folder's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub folder_name: Option<String>,
    /// The folder's directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub folder_path: Option<String>,
    /// Number of changes that the folder has received.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changes: Option<u64>,
    /// The first 100 changed paths, relative to the folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paths: Option<Vec<String>>,
    /// The absolute path of the received file or directory, or of the file that has a conflict.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file_path: Option<String>,
    /// The size of the received file or directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file_bytes: Option<u64>,
    /// The absolute path of the conflict copy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub conflict_path: Option<String>,
    /// The message's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_id: Option<String>,
    /// The first 16 KiB of the message. Invalid UTF-8 is replaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_text: Option<String>,
    /// The size of the whole message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_bytes: Option<u64>,
    /// The node's tags: `key=value` pairs with spaces between them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_tags: Option<String>,
    /// Its tags before they changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_tags: Option<String>,
    /// Its name before it was renamed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_name: Option<String>,
    /// The broadcast's topic, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The query's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub query: Option<String>,
    /// The text of the broadcast or query.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payload: Option<String>,
    /// Number of broadcasts that were missed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed: Option<u32>,
    /// The problem's id, which is the same when it ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem_id: Option<String>,
    /// Its severity: `critical` or `warning`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    /// When it began, in Unix milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// The harmless first step; may be empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProblemRef {
    pub id: String,
    pub kind: String,
    pub severity: &'static str,
    pub node: NodeRef,
    pub folder: Option<FolderRef>,
    /// When it began, in Unix milliseconds.
    pub since_ms: u64,
    pub text: String,
    /// The harmless first step.
    pub remedy: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeRef {
    pub id: NodeId,
    /// Its name, or its short id.
    pub name: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FolderRef {
    /// Its name on this machine.
    pub name: String,
    pub path: PathBuf,
}

/// The part of a message that an event carries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageText {
    start: String,
    bytes: u64,
}

impl MessageText {
    /// Takes the start of a message.
    pub fn of(body: &[u8]) -> MessageText {
        // The extra bytes complete the last character.
        let start = String::from_utf8_lossy(&body[..body.len().min(TEXT_BYTES_MAX + 3)]);
        MessageText { start: truncated(&start).to_owned(), bytes: body.len() as u64 }
    }
}

impl Event {
    fn new(event: EventKind, summary: &str) -> Event {
        let since_epoch = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        Event {
            event,
            at_ms: u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX),
            summary: escape_to(summary, SUMMARY_COLUMNS_MAX),
            test: false,
            node_id: None,
            node_name: None,
            reason: None,
            down_seconds: None,
            folder_name: None,
            folder_path: None,
            changes: None,
            paths: None,
            file_path: None,
            file_bytes: None,
            conflict_path: None,
            message_id: None,
            message_text: None,
            message_bytes: None,
            node_tags: None,
            old_tags: None,
            old_name: None,
            topic: None,
            query: None,
            payload: None,
            missed: None,
            problem_id: None,
            severity: None,
            since_ms: None,
            remedy: None,
        }
    }

    fn with_node(self, node: &NodeRef) -> Event {
        Event { node_id: Some(node.id.to_string()), node_name: Some(node.name.clone()), ..self }
    }

    pub(super) fn with_tags(self, tags: &Tags) -> Event {
        Event { node_tags: Some(tags.to_string()), ..self }
    }

    fn with_folder(self, folder: &FolderRef) -> Event {
        let folder_path = Some(folder.path.display().to_string());
        Event { folder_name: Some(folder.name.clone()), folder_path, ..self }
    }

    fn with_reason(self, reason: &str) -> Event {
        Event { reason: Some(reason.to_owned()), ..self }
    }

    fn with_outage(self, outage: Duration) -> Event {
        Event { down_seconds: Some(outage.as_secs()), ..self }
    }

    /// A node has been away for `outage`.
    pub fn node_down(node: &NodeRef, reason: &str, outage: Duration) -> Event {
        let event = Event::new(EventKind::NodeDown, &format!("{} is down ({reason})", node.name));
        event.with_node(node).with_reason(reason).with_outage(outage)
    }

    pub fn node_up(node: &NodeRef, outage: Duration) -> Event {
        let event = Event::new(EventKind::NodeUp, &format!("{} is up again", node.name));
        event.with_node(node).with_outage(outage)
    }

    /// This node has been cut off for `outage`.
    pub fn offline(reason: &str, outage: Duration) -> Event {
        let event = Event::new(EventKind::Offline, &format!("this device is offline ({reason})"));
        event.with_reason(reason).with_outage(outage)
    }

    /// This node has started, and accepts commands.
    pub fn started() -> Event {
        Event::new(EventKind::Started, "kith has started")
    }

    /// This node is no longer cut off.
    pub fn online(outage: Duration) -> Event {
        Event::new(EventKind::Online, "this device is online again").with_outage(outage)
    }

    pub fn folder_synced(folder: &FolderRef, changes: u64, paths: Vec<String>) -> Event {
        let plural = if changes == 1 { "" } else { "s" };
        let summary = format!("folder {} is synced: {changes} change{plural}", folder.name);
        let event = Event::new(EventKind::FolderSynced, &summary).with_folder(folder);
        Event { changes: Some(changes), paths: Some(paths), ..event }
    }

    /// `file` has a new conflict copy. Both paths are relative to the folder.
    pub fn folder_conflict(folder: &FolderRef, file: &str, copy: &str) -> Event {
        let summary = format!("folder {}: conflict in {file}", folder.name);
        Event {
            file_path: Some(
                kith_os::name::join(&folder.path, file.as_bytes()).display().to_string(),
            ),
            conflict_path: Some(
                kith_os::name::join(&folder.path, copy.as_bytes()).display().to_string(),
            ),
            ..Event::new(EventKind::FolderConflict, &summary).with_folder(folder)
        }
    }

    pub fn folder_problem(folder: &FolderRef, reason: &str, text: &str) -> Event {
        let summary = format!("folder {}: {text}", folder.name);
        Event::new(EventKind::FolderProblem, &summary).with_folder(folder).with_reason(reason)
    }

    /// A problem has begun, still lasts, or is over.
    pub fn problem(event: EventKind, problem: ProblemRef) -> Event {
        let stage = match event {
            EventKind::ProblemEnded => "ended: ",
            EventKind::ProblemReminder => "reminder: ",
            _ => "",
        };
        let folder = problem.folder.as_ref().map(|folder| format!("folder {}: ", folder.name));
        let summary =
            format!("{stage}{}: {}{}", problem.node.name, folder.unwrap_or_default(), problem.text);
        let event = Event {
            problem_id: Some(problem.id),
            severity: Some(problem.severity.to_owned()),
            since_ms: Some(problem.since_ms),
            remedy: Some(problem.remedy),
            ..Event::new(event, &summary).with_node(&problem.node).with_reason(&problem.kind)
        };
        problem.folder.iter().fold(event, Event::with_folder)
    }

    pub fn folder_offered(from: &NodeRef, name: &str) -> Event {
        let summary = format!("{} offers the folder {name}", from.name);
        let event = Event::new(EventKind::FolderOffered, &summary).with_node(from);
        Event { folder_name: Some(name.to_owned()), ..event }
    }

    pub fn message_received(from: &NodeRef, id: String, text: MessageText) -> Event {
        let first_line = text.start.lines().next().unwrap_or_default();
        let summary = format!("message from {}: {first_line}", from.name);
        Event {
            message_id: Some(id),
            message_text: Some(text.start),
            message_bytes: Some(text.bytes),
            ..Event::new(EventKind::MessageReceived, &summary).with_node(from)
        }
    }

    /// A download has finished. Public files have no sender.
    pub fn file_received(from: Option<&NodeRef>, path: &Path, bytes: u64) -> Event {
        let name = path.file_name().unwrap_or_default().display();
        let sender = from.map(|from| format!(" from {}", from.name)).unwrap_or_default();
        let summary = format!("received {name} ({}){sender}", size(bytes));
        let event = Event {
            file_path: Some(path.display().to_string()),
            file_bytes: Some(bytes),
            ..Event::new(EventKind::FileReceived, &summary)
        };
        match from {
            Some(from) => event.with_node(from),
            None => event,
        }
    }

    /// Names the event for the log. The text of a message is private, but the path of a file tells
    /// the user what is left to do.
    pub(super) fn for_log(&self) -> String {
        let file = self.file_path.as_ref().map(|path| format!(" for {}", kith_text::escape(path)));
        format!("{}{}", self.event, file.unwrap_or_default())
    }

    pub fn node_joined(node: &NodeRef) -> Event {
        Event::new(EventKind::NodeJoined, &format!("{} is online", node.name)).with_node(node)
    }

    pub fn tags_changed(node: &NodeRef, old: &Tags, new: &Tags) -> Event {
        let summary = match new.to_string().as_str() {
            "" => format!("{} has no tags now", node.name),
            tags => format!("{} has new tags: {tags}", node.name),
        };
        let event = Event::new(EventKind::TagsChanged, &summary).with_node(node).with_tags(new);
        Event { old_tags: Some(old.to_string()), ..event }
    }

    pub fn member_added(node: &NodeRef) -> Event {
        Event::new(EventKind::MemberAdded, &format!("{} was added", node.name)).with_node(node)
    }

    pub fn member_removed(node: &NodeRef) -> Event {
        Event::new(EventKind::MemberRemoved, &format!("{} was removed", node.name)).with_node(node)
    }

    pub fn member_renamed(node: &NodeRef, old_name: &str) -> Event {
        let summary = format!("{old_name} was renamed to {}", node.name);
        let event = Event::new(EventKind::MemberRenamed, &summary).with_node(node);
        Event { old_name: Some(old_name.to_owned()), ..event }
    }

    /// A node has sent a text to all, which may begin with a topic.
    pub fn broadcast(from: &NodeRef, text: &str) -> Event {
        let (topic, payload) = topic::split(text);
        let summary = format!("broadcast from {}: {text}", from.name);
        Event {
            topic: topic.map(|topic| topic.to_string()),
            payload: Some(payload.to_owned()),
            ..Event::new(EventKind::Broadcast, &summary).with_node(from)
        }
    }

    /// Broadcasts of a node have not arrived, and no other node can supply them.
    pub fn broadcast_missed(from: &NodeRef, count: u32) -> Event {
        let plural = if count == 1 { "" } else { "s" };
        let summary = format!("missed {count} broadcast{plural} from {}", from.name);
        let event = Event::new(EventKind::BroadcastMissed, &summary).with_node(from);
        Event { missed: Some(count), ..event }
    }

    /// A node runs a query here.
    pub fn query(from: &NodeRef, name: &str, payload: &str) -> Event {
        let summary = format!("query {name} from {}", from.name);
        Event {
            query: Some(name.to_owned()),
            payload: Some(payload.to_owned()),
            ..Event::new(EventKind::Query, &summary).with_node(from)
        }
    }

    /// The event as JSON, as the API sends it.
    pub(super) fn json(&self) -> Value {
        let mut json = serde_json::json!({"schema": 1});
        if let (Some(all), Value::Object(fields)) = (json.as_object_mut(), serde_json::json!(self))
        {
            all.extend(fields);
        }
        json
    }

    /// One environment variable for each field that is not a list.
    pub(super) fn variables(&self) -> Vec<(String, String)> {
        let Value::Object(fields) = serde_json::json!(self) else { return Vec::new() };
        fields.into_iter().filter_map(variable).collect()
    }
}

fn variable((field, value): (String, Value)) -> Option<(String, String)> {
    let text = match value {
        Value::Array(_) => return None,
        // The environment cannot hold NUL.
        Value::String(text) => truncated(&text.replace('\0', "\u{fffd}")).to_owned(),
        other => other.to_string(),
    };
    Some((format!("KITH_{}", field.to_uppercase()), text))
}

fn truncated(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}
