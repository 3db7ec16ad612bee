//! Routes to accept and decline the folders that other nodes offer.

use std::path::PathBuf;

use actix_web::http::StatusCode;
use actix_web::web;
use data_encoding::HEXLOWER;
use kith_actors::messages::{
    AcceptFolder, ChangeSharing, FolderOffersWanted, Refused, ShownReplica,
};
use kith_folders::FolderId;
use kith_folders::filter::Selection;
use kith_folders::sharing::{ShareCommand, directory_name};
use kith_os::space::Space;
use kith_store::folders::{AcceptMode, Destination};
use kith_store::replicas::HostChange;
use kith_text::program::KITH;
use kith_text::typed::folded;
use serde::{Deserialize, Serialize};

use super::hosting;
use super::list::labelled;
use super::listing::relative;
use super::shapes::FolderMember;
use crate::base::amounts::Amount;
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::local_path::{absolute, home};
use crate::base::operation::operations;

/// Minimum length of the beginning of an id that names an offer.
const ID_PREFIX_MIN: usize = 8;

operations! {
    /// Joins an offered folder
    accept_folder: post "/api/v1/folders/accept" (AskAccept) -> AcceptedFolders, patient;
        [tag = "files"] 200 "the folder was joined", 404 "there is no such offer",
        409 "the request was refused";
    /// Joins all offered folders, each in a new directory
    accept_all_folders: post "/api/v1/folders/accept-all" (AskAcceptAll) -> AcceptedFolders, uninterrupted;
        [tag = "files"] 200 "the result for each offer";
    /// Declines an offered folder
    ///
    /// It can be offered again.
    decline_folder: post "/api/v1/folders/decline" (AskDecline) -> FolderOffer, patient;
        [tag = "files"] 200 "the declined offer", 404 "there is no such offer", 409 "the request was refused";
}

/// A folder that another node offers to this one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderOffer {
    /// The folder's id, 32 hex digits.
    pub id: String,
    /// The sender's name for it, made safe as a directory name. Untrusted text until it is escaped.
    pub name: String,
    /// The sender.
    pub from: FolderMember,
    /// Whether this node could only receive changes.
    pub read_only: bool,
    /// Whether the offer adds write access to a folder that is here already.
    pub upgrade: bool,
    /// Whether this node would be an encrypted replica, which cannot read the folder.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub encrypted: bool,
    /// Whether the sender is an encrypted replica of another folder. Accepting then needs `plain`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub from_replica: bool,
    /// The size of the folder; missing until the sender has told it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<OfferedSize>,
    /// The space that is usable in the daemon's home directory; missing if that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free_bytes: Option<u64>,
}

/// The size of an offered folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct OfferedSize {
    /// Number of files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// Whether that is all. If not, the sender has only a part, or is still reading the folder.
    pub whole: bool,
}

/// Body of `POST folders/accept`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskAccept {
    /// The offer's name, its id, or the first 8 or more digits of its id.
    pub offer: String,
    /// The absolute path of the folder's directory. By default, a new one is created in `parent`.
    #[serde(default)]
    pub path: Option<String>,
    /// The absolute path of the directory in which that happens; the daemon's home directory by default.
    #[serde(default)]
    pub parent: Option<String>,
    /// Whether `path` may have files already. They are sent to all members.
    #[serde(default)]
    pub merge: bool,
    /// For an encrypted replica, how long history stays, in seconds; 90 days by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_s: Option<Amount>,
    /// For an encrypted replica, its quota; none by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_bytes: Option<Amount>,
    /// Whether changes made here stay here.
    #[serde(default)]
    pub receive_only: bool,
    /// Whether `.gitignore` files apply, too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gitignore: bool,
    /// Whether only the included paths, and the files that are on this disk, are synced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_demand: bool,
    /// Whether mass deletions and rewrites wait for confirmation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirm_deletes: bool,
    /// Paths to exclude or include from the start, relative to the folder. Each overrules those before it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub select: Vec<SelectedPath>,
    /// Whether the sender may read the folder although it is an encrypted replica of another.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain: bool,
}

/// A path that is included, on demand or excluded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct SelectedPath {
    /// The path, relative to the folder.
    pub path: String,
    /// Whether it is synced.
    pub include: bool,
    /// Whether a path that is not included is on demand, instead of excluded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_demand: bool,
}

/// Body of `POST folders/accept-all`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskAcceptAll {
    /// The absolute path of the directory in which each folder gets a new one; the daemon's home directory by default.
    #[serde(default)]
    pub parent: Option<String>,
    /// Whether changes made here stay here.
    #[serde(default)]
    pub receive_only: bool,
    /// Whether `.gitignore` files apply, too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gitignore: bool,
    /// Whether only the included paths, and the files that are on this disk, are synced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_demand: bool,
}

/// Body of `POST folders/decline`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskDecline {
    /// The offer's name, its id, or the first 8 or more digits of its id.
    pub offer: String,
}

/// Response to `POST folders/accept` and `POST folders/accept-all`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct AcceptedFolders {
    /// The result for each offer.
    pub folders: Vec<AcceptedFolder>,
}

/// The result of accepting one offer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct AcceptedFolder {
    /// The offer.
    pub offer: FolderOffer,
    /// The folder's directory; none if it was not accepted.
    pub path: Option<String>,
    /// Why it was not accepted. The offer then remains.
    pub error: Option<String>,
}

async fn accept_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskAccept>,
) -> Answer<AcceptedFolders> {
    let to = match &body.path {
        Some(path) => Destination::At { path: absolute(path)?, merge: body.merge },
        None if body.merge => {
            return Err(Failure::usage("merging needs a directory", "name the directory"));
        }
        None => Destination::Below(parent(body.parent.as_deref())?),
    };
    let mut offers = with_ids(&context).await?;
    if body.path.is_some() && !offers.iter().any(|(_, offer)| offer.answers_to(&body.offer)) {
        // A replica can be given another directory, also after it was left.
        offers = replica_offers(&context, |_| true).await?;
    }
    let (folder, offer) = find(offers, &body.offer)?;
    let selection = selection(body.on_demand, &body.select)?;
    let AskAccept { receive_only, confirm_deletes, gitignore, .. } = *body;
    let mode = AcceptMode { receive_only, confirm_deletes, gitignore, selection };
    let policy = hosting::policy(body.keep_s.as_ref(), body.max_bytes.as_ref())?;
    if offer.encrypted && (body.merge || mode != AcceptMode::default()) {
        return Err(Failure::usage(
            "an encrypted replica has no files to merge, publish or ignore",
            "use only --keep and --max",
        ));
    }
    if !offer.encrypted && policy != (None, None) {
        return Err(Failure::usage(
            "this offer is not encrypted, so --keep and --max do not apply",
            "leave them out, or decline the offer",
        ));
    }
    let path = accept(&context, (folder, &offer), to, mode, policy, body.plain).await?;
    let path =
        path.map_err(|why| Failure::refused(&format!("cannot accept {}", offer.name), why))?;
    answer(AcceptedFolders {
        folders: vec![AcceptedFolder { offer, path: Some(path), error: None }],
    })
}

async fn accept_all_folders(
    context: web::Data<ApiContext>,
    body: web::Json<AskAcceptAll>,
) -> Answer<AcceptedFolders> {
    let to = Destination::Below(parent(body.parent.as_deref())?);
    let selection = selection(body.on_demand, &[])?;
    let AskAcceptAll { receive_only, gitignore, .. } = *body;
    let mode = AcceptMode { receive_only, confirm_deletes: false, gitignore, selection };
    let mut folders = Vec::new();
    for (folder, offer) in with_ids(&context).await? {
        folders.push(
            match accept(&context, (folder, &offer), to.clone(), mode.clone(), (None, None), false)
                .await?
            {
                Ok(path) => AcceptedFolder { offer, path: Some(path), error: None },
                Err(refused) => AcceptedFolder { offer, path: None, error: Some(refused.why) },
            },
        );
    }
    answer(AcceptedFolders { folders })
}

async fn decline_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskDecline>,
) -> Answer<FolderOffer> {
    let (folder, offer) = find(with_ids(&context).await?, &body.offer)?;
    let declined = if offer.encrypted {
        hosting::change(&context, folder, HostChange::Decline).await?
    } else {
        let message = ChangeSharing(ShareCommand::Decline(folder));
        context.ask_patiently(message).await?
    };
    declined.map_err(|why| Failure::refused(&format!("cannot decline {}", offer.name), why))?;
    answer(offer)
}

async fn accept(
    context: &ApiContext,
    (folder, offer): (FolderId, &FolderOffer),
    to: Destination,
    mode: AcceptMode,
    (keep_s, max_bytes): (Option<u32>, Option<u64>),
    plain: bool,
) -> Result<Result<String, Refused>, Failure> {
    if offer.encrypted {
        let path = match to {
            Destination::At { path, .. } => path,
            Destination::Below(parent) => parent.join(&offer.name),
        };
        let changed = hosting::change(
            context,
            folder,
            HostChange::Set { directory: Some(path.clone()), keep_s, max_bytes },
        )
        .await?;
        return Ok(changed.map(|()| path.display().to_string()));
    }
    let message = AcceptFolder { folder, to, mode, plain };
    let path = context.ask_patiently(message).await?;
    Ok(path.map(|path| path.display().to_string()))
}

fn selection(on_demand: bool, paths: &[SelectedPath]) -> Result<Selection, Failure> {
    let mut selection = Selection { on_demand, ..Selection::default() };
    for SelectedPath { path, include, on_demand } in paths {
        match relative(path)? {
            "" => return Err(Failure::usage("a selected path is empty", "use on_demand instead")),
            path if *include => selection.include(path),
            path if *on_demand => selection.free(path),
            path => selection.exclude(path),
        }
    }
    Ok(selection)
}

/// The space that a folder at a path could use; none if that is unknown.
pub(super) async fn usable_at(path: PathBuf) -> Option<u64> {
    let space =
        on_disk(move || Space::at(path.ancestors().find(|up| up.exists()).unwrap_or(&path)));
    let space = space.await.inspect_err(|error| log::debug!("the free space is unknown: {error}"));
    space.ok().filter(|space| space.size.is_some()).map(|space| space.usable())
}

/// The offer that a text names.
pub(super) async fn named(
    context: &ApiContext,
    text: &str,
) -> Result<(FolderId, FolderOffer), Failure> {
    find(with_ids(context).await?, text)
}

fn parent(text: Option<&str>) -> Result<PathBuf, Failure> {
    absolute(text.unwrap_or("~"))
}

/// The offers that wait for the user.
pub(super) async fn offers(context: &ApiContext) -> Result<Vec<FolderOffer>, Failure> {
    Ok(with_ids(context).await?.into_iter().map(|(_, offer)| offer).collect())
}

async fn with_ids(context: &ApiContext) -> Result<Vec<(FolderId, FolderOffer)>, Failure> {
    let rows = context.ask(FolderOffersWanted).await?;
    let free_bytes = match home().filter(|_| !rows.is_empty()) {
        Some(home) => usable_at(home).await,
        None => None,
    };
    let view = context.view();
    let offers = rows.iter().map(|row| {
        let id = row.offer.key.id();
        let offer = FolderOffer {
            id: HEXLOWER.encode(&id.0),
            name: directory_name(&row.offer.name).to_owned(),
            from: labelled(row.from, &view),
            read_only: !row.offer.key.writes(),
            upgrade: row.upgrade,
            encrypted: false,
            from_replica: row.from_replica,
            size: row.size.map(|size| OfferedSize {
                files: size.files,
                bytes: size.bytes,
                whole: size.is_whole,
            }),
            free_bytes,
        };
        (id, offer)
    });
    let is_open = |one: &ShownReplica| {
        one.is_shared && !one.row.hosted.declined && one.row.hosted.directory().is_none()
    };
    Ok(offers.chain(replica_offers(context, is_open).await?).collect())
}

async fn replica_offers(
    context: &ApiContext,
    which: fn(&ShownReplica) -> bool,
) -> Result<Vec<(FolderId, FolderOffer)>, Failure> {
    let chosen = hosting::shown(context).await?.into_iter().filter(which);
    Ok(chosen.map(|one| (one.row.folder, hosting::as_offer(&one, &context.view()))).collect())
}

impl FolderOffer {
    /// Whether a text is this offer's name, in upper or lower case, or the beginning of its id.
    pub fn answers_to(&self, text: &str) -> bool {
        folded(&self.name) == folded(text)
            || text.len() >= ID_PREFIX_MIN && self.id.starts_with(text)
    }
}

/// The one offer that a text names. A full id wins, so that no sender can shadow another's offer with a name.
fn find(
    mut offers: Vec<(FolderId, FolderOffer)>,
    text: &str,
) -> Result<(FolderId, FolderOffer), Failure> {
    if let Some(at) = offers.iter().position(|(_, offer)| offer.id == text) {
        return Ok(offers.swap_remove(at));
    }
    let has_exact_name = offers.iter().any(|(_, offer)| offer.name == text);
    offers.retain(|(_, offer)| {
        offer.answers_to(text)
            && (!has_exact_name || offer.name == text || offer.id.starts_with(text))
    });
    let what = format!("cannot find the offer {text}");
    if offers.len() > 1 {
        let ids = offers.iter().map(|(_, offer)| format!("{} from {}", offer.id, offer.from.label));
        let why = format!("several offers match: {}", ids.collect::<Vec<_>>().join(", "));
        return Err(Failure::new(
            StatusCode::CONFLICT,
            Code::Ambiguous,
            what,
            why,
            "use the offer's id",
        ));
    }
    offers.pop().ok_or_else(|| {
        let why = "no offer has this name or id";
        Failure::new(
            StatusCode::NOT_FOUND,
            Code::NotFound,
            what,
            why,
            format!("run {KITH} folders to list the offers"),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_that_is_not_included_is_excluded_unless_it_is_on_demand() {
        let paths = r#"[{"path": "a", "include": false, "on_demand": true},
                        {"path": "a/b", "include": true}, {"path": "c", "include": false}]"#;
        let chosen = selection(false, &serde_json::from_str::<Vec<_>>(paths).unwrap()).unwrap();
        assert!(chosen.defers("a/x") && chosen.keeps_whole("a/b") && chosen.excludes("c"));
    }
}
