//! Alarms: how the actors put their findings on the list of problems.
//!
//! The module that detects a problem raises an alarm, and clears it when the problem is over.

use std::collections::BTreeMap;
use std::sync::Arc;

use kith_health::Kind;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use utoipa::ToSchema;

/// The part of the daemon that an alarm comes from.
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

/// What is wrong, with a text that also says what to do.
pub type Alarm = (Kind, String);

/// The alarms of one daemon. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Alarms(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    raised: Mutex<BTreeMap<Topic, Vec<Alarm>>>,
    changed: Notify,
}

impl Alarms {
    /// Replaces the alarms on a topic.
    pub fn set(&self, topic: Topic, alarms: impl IntoIterator<Item = Alarm>) {
        let alarms = Vec::from_iter(alarms);
        let mut raised = self.0.raised.lock();
        let known = raised.entry(topic).or_default();
        if *known != alarms {
            *known = alarms;
            self.recheck();
        }
    }

    /// Replaces the alarms on a topic by one.
    pub fn raise(&self, topic: Topic, kind: Kind, text: impl Into<String>) {
        self.set(topic, [(kind, text.into())]);
    }

    pub fn clear(&self, topic: Topic) {
        self.set(topic, []);
    }

    /// Clears the alarms of a kind on all topics.
    pub fn clear_kind(&self, kind: Kind) {
        self.0.raised.lock().values_mut().for_each(|alarms| alarms.retain(|alarm| alarm.0 != kind));
        self.recheck();
    }

    /// The text of the first alarm on a topic.
    pub fn text(&self, topic: Topic) -> Option<String> {
        Some(self.0.raised.lock().get(&topic)?.first()?.1.clone())
    }

    pub fn all(&self) -> Vec<Alarm> {
        self.0.raised.lock().values().flatten().cloned().collect()
    }

    pub fn topics(&self) -> Vec<Topic> {
        let raised = self.0.raised.lock();
        raised.iter().filter(|(_, alarms)| !alarms.is_empty()).map(|(topic, _)| *topic).collect()
    }

    /// Says that the list of problems may have changed.
    pub fn recheck(&self) {
        self.0.changed.notify_one();
    }

    /// Waits for [`recheck`](Self::recheck). Only for one caller.
    pub async fn changed(&self) {
        self.0.changed.notified().await;
    }
}

/// The alarm about a failed save. `of_disk` says why the whole disk takes no writes, if that is so.
pub fn unsaved(of_disk: Option<String>, text: String) -> Alarm {
    of_disk.map_or((Kind::Unsaved, text), |why| (Kind::StateDisk, why))
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_topic_has_its_alarms_until_they_are_cleared_and_only_a_change_is_announced() {
        let alarms = Alarms::default();
        let same = alarms.clone();
        alarms.raise(Topic::Mail, Kind::StateDisk, "full");
        alarms.raise(Topic::Mail, Kind::StateDisk, "read-only");
        alarms.raise(Topic::AddressBook, Kind::Unsaved, "locked");
        assert_eq!(same.topics(), [Topic::AddressBook, Topic::Mail]);
        assert_eq!(same.text(Topic::Mail).as_deref(), Some("read-only"));
        assert!(same.changed().now_or_never().is_some());
        alarms.raise(Topic::Mail, Kind::StateDisk, "read-only");
        alarms.clear(Topic::Hooks);
        assert!(same.changed().now_or_never().is_none());
        alarms.raise(Topic::StateDirectory, Kind::StateDisk, "read-only");
        alarms.clear_kind(Kind::StateDisk);
        assert_eq!(same.all(), [(Kind::Unsaved, "locked".into())]);
        alarms.clear(Topic::AddressBook);
        assert_eq!(same.topics(), []);
    }
}
