//! The topic of a broadcast. It is part of the text, which the author signs.

use super::tags::Keyword;

const START: &str = "[topic ";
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
