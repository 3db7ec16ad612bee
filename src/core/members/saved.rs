//! What survives a restart.

use std::collections::BTreeMap;

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

use super::absences::Absences;
use super::invitation::Issued;
use super::owner_key::OwnerKey;
use super::presence::Contact;
use super::statement::{BadListId, ListId, Signed};

/// The setting `network.member_list`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum ListSetting {
    /// `""`: use the stored list, if there is one.
    #[default]
    Stored,
    /// `"none"`: use no list.
    Off,
    /// Use this list, and fetch it from members if it is not stored.
    List(ListId),
}

impl TryFrom<String> for ListSetting {
    type Error = BadListId;

    fn try_from(text: String) -> Result<ListSetting, BadListId> {
        match kith_base::text::typed::bare(&text) {
            "" => Ok(ListSetting::Stored),
            "none" => Ok(ListSetting::Off),
            id => id.parse().map(ListSetting::List),
        }
    }
}

impl From<ListSetting> for String {
    fn from(setting: ListSetting) -> String {
        match setting {
            ListSetting::Stored => String::new(),
            ListSetting::Off => "none".into(),
            ListSetting::List(list) => list.to_string(),
        }
    }
}

/// The stored state. It is written as a whole, so a use of an invitation and the list never disagree.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedMembers {
    /// The list that this node enforces.
    pub list: Option<ListId>,
    /// The value of the setting `network.member_list` that was applied last.
    pub configured: Option<ListId>,
    /// The lists that this node has replaced, oldest first. They are never recommended again.
    pub retired: Vec<ListId>,
    /// The statements, each with the time at which it was first seen.
    pub statements: Vec<(Signed, u64)>,
    /// The owner keys on this machine. Joining another network does not delete the key of the previous one.
    pub owner_keys: Vec<OwnerKey>,
    /// The invitations made here, oldest first.
    pub invitations: Vec<Issued>,
    /// What was last seen of each member.
    pub contacts: BTreeMap<NodeId, Contact>,
    /// When this node was away. The store appends them to the other fields, because files of 0.3
    /// lack them.
    #[serde(skip)]
    pub absences: Absences,
}

impl SavedMembers {
    /// Switches to the list that the settings name, once. A list that is accepted later by command stays in force.
    pub fn configured(self, list: ListId) -> SavedMembers {
        if self.configured == Some(list) || self.list == Some(list) {
            return SavedMembers { configured: Some(list), ..self };
        }
        SavedMembers {
            retired: self.retired.into_iter().chain(self.list).collect(),
            list: Some(list),
            configured: Some(list),
            owner_keys: self.owner_keys,
            ..SavedMembers::default()
        }
    }
}
