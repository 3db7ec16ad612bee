//! Alarms: lasting problems of this daemon that a person should know about. `kith status`, `/readyz` and `kith doctor`
//! show them.
//!
//! The module that detects a problem raises an alarm, and clears the alarm when the problem is over. Alarms are the
//! current state; the log has the history.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The topic of an alarm. Each topic has at most one alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Topic {
    /// The address book, with pins and bans, cannot be saved.
    AddressBook,
    /// Messages cannot be saved.
    Mail,
    /// Other nodes show that the clock is wrong.
    Clock,
    /// The disk with the state directory is full or accepts no writes.
    StateDirectory,
    /// The address book could not be read and was set aside.
    AddressBookLost,
    /// The message database could not be read and were set aside.
    MailLost,
    /// The list of files could not be read and was set aside.
    FilesLost,
    /// The database of synced folders could not be read and was set aside.
    FoldersLost,
    /// Another daemon runs with this node's key.
    Identity,
    /// An offered port names a node that is unknown, or whose name has passed to another key.
    Offers,
    /// The encrypted replicas on this node.
    Replicas,
    /// The member list cannot be saved, or needs a decision.
    Members,
    /// A hook has failed, has dropped events or is disabled.
    Hooks,
}

/// The alarms of one daemon. Clones share one list.
#[derive(Clone, Debug, Default)]
pub struct Alarms(Arc<Mutex<BTreeMap<Topic, String>>>);

impl Alarms {
    /// Raises an alarm. The text says what is wrong and what to do, and replaces the text of an earlier alarm on this
    /// topic.
    pub fn raise(&self, topic: Topic, text: impl Into<String>) {
        self.lock().insert(topic, text.into());
    }

    /// Clears the alarm on this topic.
    pub fn clear(&self, topic: Topic) {
        self.lock().remove(&topic);
    }

    /// The text of the alarm on this topic.
    pub fn text(&self, topic: Topic) -> Option<String> {
        self.lock().get(&topic).cloned()
    }

    /// Clears every alarm with this text. One cause may raise alarms with the same text on several topics.
    pub fn clear_all(&self, text: &str) {
        self.lock().retain(|_, said| said != text);
    }

    /// The texts of all alarms, without duplicates.
    pub fn all(&self) -> Vec<String> {
        let mut texts: Vec<String> = Vec::new();
        for text in self.lock().values() {
            if !texts.contains(text) {
                texts.push(text.clone());
            }
        }
        texts
    }

    /// The topics of all alarms.
    pub fn topics(&self) -> Vec<Topic> {
        self.lock().keys().copied().collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Topic, String>> {
        // Every change is a single call on the map, so a panic cannot leave the map half changed.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_has_one_alarm_until_it_is_cleared() {
        let alarms = Alarms::default();
        let same = alarms.clone();
        alarms.raise(Topic::Mail, "the disk is full");
        alarms.raise(Topic::Mail, "the disk is read-only");
        alarms.raise(Topic::AddressBook, "it cannot be saved");
        assert_eq!(same.all(), ["it cannot be saved", "the disk is read-only"]);
        assert_eq!(same.topics(), [Topic::AddressBook, Topic::Mail]);
        alarms.raise(Topic::StateDirectory, "the disk is read-only");
        assert_eq!(same.all(), ["it cannot be saved", "the disk is read-only"], "told once");
        alarms.clear_all("the disk is read-only");
        assert_eq!(alarms.topics(), [Topic::AddressBook]);
        same.clear(Topic::Mail);
        assert_eq!(alarms.all(), ["it cannot be saved"]);
        assert_eq!(alarms.text(Topic::AddressBook).as_deref(), Some("it cannot be saved"));
        assert_eq!(alarms.text(Topic::Mail), None);
    }
}
