//! The bodies of requests about the member list.

use serde::{Deserialize, Serialize};

use crate::base::shapes::HexId;

/// Body of `POST members/accept`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskAcceptList {
    /// The id of the list, as an admin's machine shows it.
    pub list: String,
    /// Whether to return to a list that this node has replaced.
    #[serde(default)]
    pub force: bool,
}

/// Body of `POST members/add`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskAddMember {
    /// The full id of the node.
    pub id: HexId,
    /// Its name.
    pub name: String,
}

/// Body of `POST members/remove`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskRemoveMember {
    /// The member's name or id.
    pub who: String,
    /// The recovery code, to remove an admin where the owner key is not on the disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_code: Option<String>,
    /// Undo what the node signed as an admin, if this node first saw it at or after this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// Leave open invitations valid.
    #[serde(default)]
    pub keep_invitations: bool,
    /// Only report what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

/// Body of `POST members/promote` and `POST members/demote`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskAdmin {
    /// The member's name or id; this node if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub who: Option<String>,
    /// The recovery code, where the owner key is not on the disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_code: Option<String>,
}

/// Body of `POST members/rename`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskRename {
    /// The member's name or id; this node if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub who: Option<String>,
    /// The new name.
    pub name: String,
}

/// Response to `POST members/recovery-code`, and body of `POST members/delete-key`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct RecoveryCode {
    /// The owner key as text. Whoever has it controls the member list.
    pub recovery_code: String,
}

/// Body of `POST invitation`. All fields need a member list.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskInvitation {
    /// How many machines may join with it; 1 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(minimum = 1))]
    pub uses: Option<u32>,
    /// Any number of machines may join with it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unlimited: bool,
    /// How long it is valid, in seconds; 24 hours by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(minimum = 1))]
    pub lifetime_s: Option<u64>,
    /// It never expires.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forever: bool,
    /// The newcomer's name, in place of its label.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The name or id of a machine whose name, role, folders, ports and forwards pass to the
    /// newcomer. Its key is removed then, unless it is this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replace: Option<String>,
    /// The replaced machine stays a member until it leaves, so that it can hand over its folders.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_old: bool,
    /// The recovery code, to replace an admin. This node becomes an admin too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_code: Option<String>,
    /// Reset the member list first, to replace an admin without the recovery code.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub new_list: bool,
}

/// Body of `POST invitations/revoke`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskRevoke {
    /// The id of the invitation, or its line.
    pub id: String,
}
