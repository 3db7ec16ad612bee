//! The JSON of the member list.

use kith_members::frame::Rejection;
use kith_members::invitation::Issued;
use kith_members::presence::Enforcement;
use kith_members::{ListReport, ListRole, MemberRow};
use kith_mesh::NodeId;
use kith_mesh::view::View;
use serde::{Deserialize, Serialize};

use crate::base::shapes::HexId;
use crate::settings::shapes::SettingOrigin;

/// Response to `GET members`, and to most changes of the list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Members {
    /// The id of the list that this node enforces; null without one.
    pub list: Option<String>,
    /// This node.
    pub me: HexId,
    /// The members and the removed nodes, by name.
    pub members: Vec<Member>,
    /// Other lists that online nodes use. Accept one only if an admin's machine shows the same id.
    pub offered: Vec<OfferedList>,
    /// Problems that need attention.
    pub problems: Vec<String>,
}

/// A node on the member list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Member {
    /// Its id.
    pub id: HexId,
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: ListRole,
    /// Whether the owner key is on its disk.
    pub has_owner_key: bool,
    /// The name of the admin that let it in; null for the first admin.
    pub invited_by: Option<String>,
    /// The node whose place it has taken; absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<HexId>,
    /// Whether it is an encrypted replica of a folder; absent if it is not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replica: bool,
    /// Whether it is online.
    pub online: bool,
    /// When it was last online; null if this node has never seen it.
    pub last_contact_ms: Option<u64>,
    /// Its version of kith; null if this node has never seen it.
    pub version: Option<String>,
    /// Whether it enforces the current list; null for a removed node.
    pub state: Option<ListState>,
}

/// Whether a member enforces the current list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ListState {
    /// It has stored every change.
    Confirmed,
    /// It is online, and has not confirmed the latest change yet.
    Pending,
    /// It gets changes when it returns.
    Offline,
    /// Its owner has not accepted this list.
    NotAccepted,
    /// Its version has no member lists.
    TooOld,
}

/// A list that other nodes use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct OfferedList {
    /// The id of the list.
    pub list: String,
    /// The name of a node that uses it.
    pub used_by: String,
}

/// Response to `POST members/remove`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct RemovedMember {
    /// The node.
    pub id: HexId,
    /// Its name.
    pub name: String,
    /// Whether nothing was changed, as requested.
    pub dry_run: bool,
    /// Whether it was an admin.
    pub was_admin: bool,
    /// Whether the owner key is on its disk. If so, the list should be reset.
    pub has_owner_key: bool,
    /// Whether this node becomes an admin, because no other is left.
    pub becomes_admin: bool,
    /// The members that it invited, and that stay.
    pub invited: Vec<String>,
    /// The members whose admission `since_ms` has undone.
    pub dropped: Vec<String>,
    /// The members whose removal `since_ms` has undone.
    pub restored: Vec<String>,
    /// The encrypted replicas that get no data until they have a new recovery code.
    pub need_new_code: Vec<String>,
    /// Number of open invitations revoked on this node. Other admins revoke theirs when they learn of the removal.
    pub revoked_invitations: usize,
    /// The id of the list.
    pub list: String,
    /// The other members. Their `state` says who enforces the removal.
    pub members: Vec<Member>,
}

/// Response to `GET invitations`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Invitations {
    /// The invitations made on this node, oldest first.
    pub invitations: Vec<IssuedInvitation>,
}

/// An invitation, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct IssuedInvitation {
    /// The id with which to revoke it.
    pub id: String,
    /// Whether it can still be used.
    pub state: InvitationState,
    /// When it was made.
    pub created_ms: u64,
    /// When it expires; null for never.
    pub expires_ms: Option<u64>,
    /// How many machines may join with it; null for any number.
    pub uses: Option<u32>,
    /// The names of the machines that have joined with it.
    pub used_by: Vec<String>,
    /// The name that it gives the newcomer.
    pub name: Option<String>,
    /// The name of the machine that the newcomer replaces.
    pub replaces: Option<String>,
}

/// Whether an invitation can still be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum InvitationState {
    /// It can.
    Open,
    /// It has no uses left.
    Used,
    /// Its time is over.
    Expired,
    /// It was revoked, by hand or by a removal.
    Revoked,
}

fn name(report: &ListReport, id: &NodeId) -> String {
    let removed = || report.rows.iter().find(|row| row.id == *id).map(|row| row.name.clone());
    report.access.name(id).map(str::to_owned).or_else(removed).unwrap_or_else(|| id.short())
}

impl Members {
    /// The entry of this node; none while the list does not name it.
    pub fn own(&self) -> Option<&Member> {
        self.members.iter().find(|member| member.id == self.me)
    }

    /// The node whose place this one has taken.
    pub fn predecessor(&self) -> Option<&Member> {
        let old = self.own()?.replaces?;
        self.members.iter().find(|member| member.id == old)
    }

    /// The member that has the place of this node now.
    pub fn successor(&self) -> Option<&Member> {
        let mut members = self.members.iter().filter(|member| member.role != ListRole::Removed);
        let replaced = |id: &HexId| self.members.iter().find(|one| one.id == *id)?.replaces;
        members.find(|member| {
            let predecessors = std::iter::successors(member.replaces, replaced);
            predecessors.take(self.members.len()).any(|id| id == self.me)
        })
    }

    /// Whether this node was removed from the list.
    pub fn is_removed(&self) -> bool {
        self.own().is_some_and(|own| own.role == ListRole::Removed)
    }

    pub(super) fn of(report: &ListReport, view: &View) -> Members {
        let offered = |(list, node): (&kith_members::ListId, &NodeId)| OfferedList {
            list: list.to_string(),
            used_by: view.name(node),
        };
        Members {
            list: report.list.map(|list| list.to_string()),
            me: HexId(view.me),
            members: report.rows.iter().map(|row| Member::of(row, report)).collect(),
            offered: report.offered.iter().map(offered).collect(),
            problems: report.problems.clone(),
        }
    }
}

impl Member {
    pub(super) fn of(row: &MemberRow, report: &ListReport) -> Member {
        let state = match row.contact.as_ref().map(|contact| contact.enforcement) {
            Some(Enforcement::Unsupported) => ListState::TooOld,
            Some(Enforcement::NotAccepted) => ListState::NotAccepted,
            _ if row.confirmed => ListState::Confirmed,
            _ if row.online => ListState::Pending,
            _ => ListState::Offline,
        };
        let seen = row.contact.as_ref().filter(|contact| contact.was_seen());
        Member {
            id: HexId(row.id),
            name: row.name.clone(),
            role: row.role,
            has_owner_key: row.has_owner_key,
            invited_by: row.invited_by.map(|id| name(report, &id)),
            replaces: row.replaces.map(HexId),
            replica: report.access.is_replica(&row.id),
            online: row.online,
            last_contact_ms: seen.map(|contact| contact.seen_ms),
            version: seen.map(|contact| contact.version.to_string()),
            state: (row.role != ListRole::Removed).then_some(state),
        }
    }
}

impl IssuedInvitation {
    pub(crate) fn of(issued: &Issued, report: &ListReport) -> IssuedInvitation {
        IssuedInvitation {
            id: issued.token.id(),
            state: match issued.check(None, report.now_ms) {
                Ok(()) => InvitationState::Open,
                Err(Rejection::Used) => InvitationState::Used,
                Err(Rejection::Expired) => InvitationState::Expired,
                Err(_) => InvitationState::Revoked,
            },
            created_ms: issued.created_ms,
            expires_ms: issued.expires_ms(),
            uses: issued.terms.uses,
            used_by: issued.used_by.iter().map(|id| name(report, id)).collect(),
            name: issued.terms.name.as_ref().map(|name| name.to_string()),
            replaces: issued.terms.replaces.map(|id| name(report, &id)),
        }
    }
}

/// How a node that has left gets back into the network. Even if it connects to nobody, former peers that have its
/// address can connect to it, until its `network.secret` or `network.name` is changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Rejoin {
    /// The settings that make it connect to other nodes.
    pub dials: Vec<SettingOrigin>,
    /// Where the network's secret is set; null if there is no secret.
    pub secret_origin: Option<String>,
}
