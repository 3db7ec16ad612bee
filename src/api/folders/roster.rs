//! The route that lists who has a folder, who is offered it, and who is excluded from it.

use std::collections::BTreeMap;

use actix_web::web;
use kith_actors::messages::FoldersWanted;
use kith_folders::sharing::{ShareRow, ShareState};
use kith_folders::status::Presence;
use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

use super::list::{described, labelled};
use super::lookup::find_by;
use super::shapes::{Folder, FolderAccess, FolderMember};
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::local_path::expand_home;
use crate::base::operation::operations;
use crate::base::shapes::HexId;

operations! {
    /// Lists the members of a folder, this node's offers of it, and the excluded nodes
    folder_members: get "/api/v1/folders/members" -> FolderParticipants;
        [tag = "files", params(MembersQuery)] 200 "the nodes", 404 "there is no such folder",
        409 "several folders have this name";
}

/// Query of `GET folders/members`.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
struct MembersQuery {
    /// The folder's name, or its path as `GET folders` lists it.
    folder: String,
}

/// Response to `GET folders/members`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderParticipants {
    /// The folder's name.
    pub name: String,
    /// The other nodes, sorted by label. Only this node's own offers are known.
    pub members: Vec<FolderParticipant>,
}

/// A node that has a folder, is offered it, or is excluded from it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderParticipant {
    /// Its id.
    pub id: HexId,
    /// Its label.
    pub label: String,
    /// What it may do, or could do if it accepted.
    pub access: FolderAccess,
    /// Whether it is syncing; none if it has not joined, or is excluded.
    pub presence: Option<Presence>,
    /// The state of this node's offer to it, if there is one.
    pub offer: Option<OfferState>,
    /// When it was last connected, Unix milliseconds; none if it never was.
    pub last_contact_ms: Option<u64>,
}

/// The state of an offer, as its sender knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum OfferState {
    /// It is not delivered yet.
    Queued,
    /// It waits for the recipient's user.
    Offered,
    /// The recipient has too many offers. It is sent again on the next connection.
    Full,
    /// The recipient has accepted it, and has yet to sync with this node.
    Accepted,
    /// The recipient has declined it.
    Declined,
}

impl OfferState {
    pub(super) fn of(state: ShareState) -> Option<OfferState> {
        match state {
            ShareState::Queued => Some(OfferState::Queued),
            ShareState::Offered => Some(OfferState::Offered),
            ShareState::Full => Some(OfferState::Full),
            ShareState::Accepted => Some(OfferState::Accepted),
            ShareState::Declined => Some(OfferState::Declined),
            ShareState::Withdrawing | ShareState::Withdrawn => None,
        }
    }
}

async fn folder_members(
    context: web::Data<ApiContext>,
    query: web::Query<MembersQuery>,
) -> Answer<FolderParticipants> {
    let rows = context.ask(FoldersWanted).await?;
    let view = context.view();
    let shown = find_by(&rows, &expand_home(&query.folder)?, |row| (&row.name, &row.path))
        .map_err(|error| error.failure(format!("cannot find the folder {}", query.folder)))?;
    let shares = shown.shares.iter().map(|row| (labelled(row.node, &view), row));
    let members = participants(&described(shown.clone(), &view), shares);
    answer(FolderParticipants { name: shown.name.clone(), members })
}

fn participants<'a>(
    folder: &Folder,
    shares: impl Iterator<Item = (FolderMember, &'a ShareRow)>,
) -> Vec<FolderParticipant> {
    let mut all: BTreeMap<NodeId, FolderParticipant> = BTreeMap::new();
    for member in &folder.members {
        let participant = FolderParticipant {
            id: member.id,
            label: member.label.clone(),
            access: member.access(),
            presence: Some(folder.presence_of(member)),
            offer: None,
            last_contact_ms: member.last_contact_ms,
        };
        all.insert(member.id.0, participant);
    }
    for (FolderMember { id, label }, row) in shares {
        let access =
            row.share.map_or(FolderAccess::Excluded, |share| FolderAccess::of(!share.read_only));
        let new = FolderParticipant {
            id,
            label,
            access,
            presence: None,
            offer: None,
            last_contact_ms: None,
        };
        all.entry(id.0).or_insert(new).offer =
            row.share.and_then(|share| OfferState::of(share.state));
    }
    let mut all: Vec<FolderParticipant> = all.into_values().collect();
    all.sort_by(|a, b| a.label.cmp(&b.label));
    all
}
