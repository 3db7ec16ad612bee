//! The topic of a broadcast, and the tags that it is for. Both are part of the text, which the
//! author signs.

use super::tags::{Keyword, TagFilter, Tags};

const START: &str = "[topic ";
const TAGS_START: &str = "[tags ";
const END: &str = "] ";

/// The text of a broadcast with a topic.
pub fn join(topic: &Keyword, payload: &str) -> String {
    format!("{START}{topic}{END}{payload}")
}

/// The topic of a broadcast, if it has one, and its payload.
pub fn split(text: &str) -> (Option<Keyword>, &str) {
    let parts = text.strip_prefix(START).and_then(|rest| rest.split_once(END));
    match parts.map(|(topic, payload)| (topic.parse(), payload)) {
        Some((Ok(topic), payload)) => (Some(topic), payload),
        _ => (None, text),
    }
}

/// The text of a broadcast for the nodes that match a filter. A text that looks as if it had a
/// filter gets an empty one, so that a payload cannot choose its recipients.
pub fn address(filter: &TagFilter, text: &str) -> String {
    if filter.is_empty() && !text.starts_with(TAGS_START) {
        return text.to_owned();
    }
    format!("{TAGS_START}{}{END}{text}", Vec::from_iter(filter.conditions()).join(","))
}

/// The text of a broadcast without its filter, if it is for a node with these tags.
pub fn addressed_to<'a>(own: &Tags, text: &'a str) -> Option<&'a str> {
    match text.strip_prefix(TAGS_START).and_then(|rest| rest.split_once(END)) {
        Some(("", text)) => Some(text),
        Some((filter, text)) => {
            TagFilter::parse(filter.split(',')).ok()?.matches(own).then_some(text)
        }
        None => Some(text),
    }
}
