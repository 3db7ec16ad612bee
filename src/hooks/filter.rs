//! Decides whether an event is for a hook.

use std::path::Path;

use super::Event;
use crate::settings::Hook;
use crate::text::typed::folded;

/// Minimum length of an abbreviated node id.
const SHORT_ID_DIGITS: usize = 8;

/// Whether the hook runs on this event. A filter is ignored for types of events that it cannot apply to.
pub(super) fn matches(hook: &Hook, event: &Event) -> bool {
    let any_node = hook.nodes.is_empty() || !event.event.has_node();
    let any_folder = hook.folders.is_empty() || !event.event.has_folder();
    hook.events.contains(&event.event)
        && (any_node || hook.nodes.iter().any(|node| is_node(node, event)))
        && (any_folder || hook.folders.iter().any(|folder| is_folder(folder, event)))
}

/// A filter that looks like an id is never compared with names, because a node may choose any name.
fn is_node(filter: &str, event: &Event) -> bool {
    if is_id(filter) {
        event.node_id.as_ref().is_some_and(|id| id.starts_with(&filter.to_ascii_lowercase()))
    } else {
        event.node_name.as_ref().is_some_and(|name| folded(name) == folded(filter))
    }
}

/// Whether a node filter is an id or the start of one.
pub(super) fn is_id(filter: &str) -> bool {
    filter.len() >= SHORT_ID_DIGITS && filter.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn is_folder(filter: &str, event: &Event) -> bool {
    event.folder_name.as_ref().is_some_and(|name| folded(name) == folded(filter))
        || event.folder_path.as_ref().is_some_and(|path| Path::new(path) == Path::new(filter))
}
