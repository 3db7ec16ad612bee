//! The route that lists and searches a whole folder, with the files that only other members have.

use std::path::PathBuf;

use actix_web::http::StatusCode;
use actix_web::web;
use data_encoding::BASE64URL_NOPAD;
use kith_actors::messages::{self, ListFolder, ListingScope};
use kith_base::wire::bounded::Text;
use kith_folders::browsing::listing::{
    Coverage, ITEMS_MAX, ListQuery, ListedItem, ListingPosition, Order, Shape,
};
use kith_folders::browsing::{Silence, Silent};
use kith_folders::filter::Filter;
use kith_folders::is_conflict;
use kith_mesh::view::View;
use kith_pieces::names::check_path;
use kith_store::local_files::page::LocalItemKind;
use kith_store::paths::{self, path_text};
use kith_text::first_few;
use serde::{Deserialize, Serialize};

use super::content::{content_id, media_type};
use super::list::labelled;
use super::offers;
use super::shapes::FolderMember;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::local_path::{absolute, name_or_path};
use crate::base::operation::operations;

const LIMIT: usize = 200;

operations! {
    /// Lists or searches a folder, with the files that only other members have
    ///
    /// If this device lacks files, it asks the members. An offered folder can be listed, too. A page may have fewer
    /// entries than `limit`, or none, although more follow.
    folder_listing: get "/api/v1/folders/listing" -> FolderListing, patient;
        [tag = "files", params(ListingQuery)] 200 "the page", 404 "no device has this path, or there is no such offer",
        409 "the folder cannot be read, or only members that cannot be asked may have the path";
}

/// Response to `GET folders/listing`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderListing {
    /// The absolute path of the folder; null for an offer.
    #[cfg_attr(test, schema(required))]
    pub folder: Option<String>,
    /// The listed path, relative to the folder.
    pub dir: String,
    /// One page of entries: directories by name, then files. If `dir` is a file, it is the only entry.
    pub entries: Vec<ListedEntry>,
    /// Number of files on all pages and below their directories, on the device that has most.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// The size of those on this device.
    pub here_bytes: u64,
    /// The value of `after` for the next page; null on the last page.
    #[cfg_attr(test, schema(required))]
    pub next: Option<String>,
    /// The devices whose files may be missing. This one can be among them.
    pub unasked: Vec<UnaskedMember>,
    /// With `to`, the space that is usable there; null if that is unknown.
    #[cfg_attr(test, schema(required))]
    pub free_bytes: Option<u64>,
}

/// A file, directory or symbolic link that this device or a member has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ListedEntry {
    /// Its path relative to the folder.
    pub relative: String,
    /// Its absolute path on this device, where it need not exist; null for an offer.
    #[cfg_attr(test, schema(required))]
    pub path: Option<String>,
    /// Its type.
    pub kind: LocalItemKind,
    /// The size of a file, or of all below a directory.
    pub bytes: u64,
    /// Number of files at or below it.
    pub files: u64,
    /// The latest date of those files, Unix milliseconds; 0 if there is none.
    pub modified_ms: i64,
    /// How much of it is on this device.
    pub here: Here,
    /// The size of what is on this device.
    pub here_bytes: u64,
    /// The size of what the member with most of it has.
    pub held_bytes: u64,
    /// Whether this device syncs it.
    pub sync: SyncRule,
    /// The members that have listed it.
    pub holders: Vec<FolderMember>,
    /// The version of a file, for `GET folders/content`; null if it is not in an index.
    #[cfg_attr(test, schema(required))]
    pub content: Option<String>,
    /// The media type of a file that a browser may show inline; null for all others.
    #[cfg_attr(test, schema(required))]
    pub media_type: Option<String>,
    /// Whether it is a conflict copy.
    pub conflict: bool,
}

/// How much of an entry is on this device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Here {
    /// All that is listed.
    All,
    /// Some files, but not the same as a member has.
    Some,
    /// Nothing, or another version.
    None,
}

/// Whether this device syncs an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum SyncRule {
    /// All of it is synced, although it may not have arrived yet.
    Included,
    /// A directory with included or excluded paths in it.
    Partly,
    /// Only what is on this disk is synced.
    OnDemand,
    /// It is excluded or withheld.
    Excluded,
    /// The ignore rules leave it out.
    Ignored,
}

/// A member that has not helped with a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct UnaskedMember {
    /// The member.
    #[serde(flatten)]
    pub member: FolderMember,
    /// The reason, as the rest of a sentence that begins with its name.
    pub why: String,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct ListingQuery {
    /// A folder's name, or an absolute path in it, which need not exist on this device.
    folder: Option<String>,
    /// Instead of `folder`: an offer's name or id.
    offer: Option<String>,
    /// The path to list, relative to `folder` or `offer`.
    dir: Option<String>,
    /// Lists the entries at any depth whose names contain this text, ignoring case.
    search: Option<String>,
    /// With `folder`: lists only what the ignore rules leave out here, which a search otherwise
    /// omits. This reads all directories.
    ignored: Option<bool>,
    /// The order of files; by name unless it is given.
    #[cfg_attr(test, param(inline))]
    sort: Option<Order>,
    /// The value of `next` from the previous page.
    after: Option<String>,
    /// The page size: 200 by default, 1,000 at most.
    limit: Option<usize>,
    /// An absolute path, which need not exist, for `free_bytes`.
    to: Option<String>,
}

impl ListingQuery {
    fn page(&self) -> Result<ListQuery, Failure> {
        let limit = u16::try_from(self.limit.unwrap_or(LIMIT)).ok();
        let limit = limit.filter(|limit| (1..=ITEMS_MAX).contains(&usize::from(*limit)));
        let remedy = format!("use a number from 1 to {ITEMS_MAX}");
        let limit = limit.ok_or_else(|| Failure::usage("limit is out of range", &remedy))?;
        let after = self.after.as_deref().filter(|cursor| !cursor.is_empty()).map(|cursor| {
            let remedy = "set after to the previous page's next";
            position(cursor).ok_or_else(|| Failure::usage("invalid cursor", remedy))
        });
        let search = Text::new(self.search.clone().unwrap_or_default());
        Ok(ListQuery {
            path: Text::first_of(relative(self.dir.as_deref().unwrap_or_default())?),
            search: search.map_err(|_| Failure::usage("no name is that long", "shorten search"))?,
            order: self.sort.unwrap_or_default(),
            after: after.transpose()?,
            limit,
        })
    }
}

/// Checks a path that is relative to a folder. It is empty for the folder itself.
pub(super) fn relative(path: &str) -> Result<&str, Failure> {
    let path = if path.starts_with('/') { path } else { path.trim_end_matches('/') };
    match check_path(path) {
        Err(why) if !path.is_empty() => Err(Failure::usage(
            format!("\"{path}\" is not a path inside a folder: {why}"),
            "use a path relative to the folder, without ..",
        )),
        _ => Ok(path),
    }
}

fn cursor(ListingPosition { rank, path }: &ListingPosition) -> String {
    BASE64URL_NOPAD.encode(format!("{rank} {}", &**path).as_bytes())
}

fn position(cursor: &str) -> Option<ListingPosition> {
    let text = String::from_utf8(BASE64URL_NOPAD.decode(cursor.as_bytes()).ok()?).ok()?;
    let (rank, path) = text.split_once(' ')?;
    Some(ListingPosition { rank: rank.parse().ok()?, path: Text::new(path).ok()? })
}

async fn folder_listing(
    context: web::Data<ApiContext>,
    query: web::Query<ListingQuery>,
) -> Answer<FolderListing> {
    let page = query.page()?;
    let (scope, named) = match (&query.folder, &query.offer) {
        (Some(folder), None) if query.ignored == Some(true) => {
            (ListingScope::Ignored(name_or_path(folder)?), folder.clone())
        }
        (Some(folder), None) => (ListingScope::Named(name_or_path(folder)?), folder.clone()),
        (None, Some(offer)) => {
            let (id, offer) = offers::named(&context, offer).await?;
            (ListingScope::Offer(id), offer.name)
        }
        _ => return Err(Failure::usage("nothing to list", "send either folder or offer")),
    };
    let slash = if page.path.is_empty() { "" } else { "/" };
    let what = format!("cannot list {named}{slash}{}", &*page.path);
    let messages::FolderListing { root, path, listing, filter, silent, .. } =
        list(&context, ListFolder { scope, query: page }, &what).await?;
    let free_bytes = match &query.to {
        Some(to) => offers::usable_at(absolute(to)?).await,
        None => None,
    };
    let view = context.view();
    let entries = listing.items.into_iter().map(|one| entry(one, root.as_ref(), &filter, &view));
    answer(FolderListing {
        entries: entries.collect(),
        folder: root.as_deref().map(path_text),
        dir: path,
        files: listing.total.files,
        bytes: listing.total.bytes,
        here_bytes: listing.here.bytes,
        next: listing.next.as_ref().map(cursor),
        unasked: unasked(&silent, &view),
        free_bytes,
    })
}

/// Gets a page. A path that nobody lists is missing only if all members have answered.
pub(super) async fn list(
    context: &ApiContext,
    message: ListFolder,
    what: &str,
) -> Result<messages::FolderListing, Failure> {
    let listed = context.ask_patiently(message).await?;
    let listed = listed.map_err(|why| Failure::refused(what, why))?;
    if listed.listing.exists || listed.path.is_empty() {
        Ok(listed)
    } else if listed.silent.is_empty() {
        let why = "the folder has no such file or directory";
        let remedy = "list its parent; what a device has excluded is listed only there";
        Err(Failure::new(StatusCode::NOT_FOUND, Code::NotFound, what, why, remedy))
    } else {
        Err(out_of_reach(what, &listed.silent, &context.view()))
    }
}

/// The error for something that only members can have, none of which has helped.
pub(super) fn out_of_reach(what: &str, silent: &Silent, view: &View) -> Failure {
    let members = unasked(silent, view).into_iter();
    let reasons = Vec::from_iter(members.map(|one| format!("{} {}", one.member.label, one.why)));
    let why = match reasons.is_empty() {
        true => "it is not on this device, and the folder has no other member".to_owned(),
        false => format!("it is not on this device, and {}", first_few(&reasons)),
    };
    let holders = silent.iter().filter(|(_, why)| **why == Silence::Offline { keeps_all: true });
    let holders = Vec::from_iter(holders.map(|(id, _)| labelled(*id, view).label));
    let remedy = if !holders.is_empty() {
        &format!("start a device that keeps the whole folder: {}", first_few(&holders))
    } else if silent.values().all(|why| *why == Silence::Incomplete(Coverage::Partial)) {
        "check the path, or include it on a member that has it"
    } else if silent.values().all(|why| matches!(why, Silence::Incomplete(_))) {
        "check the path, and the folder's status on that device"
    } else if silent.values().all(|why| *why == Silence::Lacks) {
        "the file may have changed; try again"
    } else {
        "try again when a member that has it is online"
    };
    Failure::new(StatusCode::CONFLICT, Code::Refused, what, why, remedy)
}

pub(super) fn unasked(silent: &Silent, view: &View) -> Vec<UnaskedMember> {
    let described = silent.iter().map(|(id, why)| {
        let why = match why {
            Silence::Offline { .. } => "is offline",
            Silence::NoAnswer => "does not answer",
            Silence::Refused => "has paused the folder or cannot read it",
            Silence::Unshared => "no longer shares the folder with this device",
            Silence::Incomplete(Coverage::Partial) => "keeps only a part of the folder",
            Silence::Incomplete(Coverage::Unreadable) => "cannot read some of its files",
            Silence::Incomplete(Coverage::Scanning) => "is still scanning its files",
            Silence::Incomplete(_) => "has changes that are not synced",
            Silence::Lacks => "has no sound copy of this version",
        };
        UnaskedMember { member: labelled(*id, view), why: why.to_owned() }
    });
    described.collect()
}

pub(super) fn kind_of(shape: Shape) -> LocalItemKind {
    match shape {
        Shape::Directory => LocalItemKind::Directory,
        Shape::Link => LocalItemKind::Symlink,
        Shape::File(_) => LocalItemKind::File,
    }
}

fn entry(listed: ListedItem, root: Option<&PathBuf>, filter: &Filter, view: &View) -> ListedEntry {
    let ListedItem { item, here, held, holders } = listed;
    let (path, selection) = (&*item.path, &filter.selection);
    let is_file = matches!(item.shape, Shape::File(_));
    ListedEntry {
        relative: path.to_owned(),
        path: root.map(|root| path_text(&paths::below(root, path))),
        kind: kind_of(item.shape),
        bytes: item.extent.bytes,
        files: item.extent.files,
        modified_ms: item.extent.modified_ns.div_euclid(1_000_000),
        here: match here {
            Some(here) if held.files == 0 || here == held || item.shape != Shape::Directory => {
                Here::All
            }
            // The dates of synced files may be rounded, and other files may be here besides.
            Some(here)
                if here.files >= held.files
                    && here.bytes >= held.bytes
                    && selection.keeps_whole(path) =>
            {
                Here::All
            }
            Some(here) if here.files > 0 => Here::Some,
            _ => Here::None,
        },
        here_bytes: here.map_or(0, |here| here.bytes),
        held_bytes: held.bytes,
        sync: match () {
            () if filter.rules_out(path, item.shape == Shape::Directory) => SyncRule::Ignored,
            () if selection.keeps_whole(path) => SyncRule::Included,
            () if selection.leads_to_included(path) => SyncRule::Partly,
            () if selection.excludes(path) => SyncRule::Excluded,
            () if !selection.defers(path) => SyncRule::Partly,
            () if here.is_some() && item.shape != Shape::Directory => SyncRule::Included,
            () => SyncRule::OnDemand,
        },
        holders: holders.into_iter().map(|id| labelled(id, view)).collect(),
        content: item.content().map(content_id),
        media_type: media_type(path).filter(|_| is_file).map(str::to_owned),
        conflict: is_conflict(path),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_cursor_keeps_its_position_and_no_text_panics(rank: u64, path: String) {
            let at = ListingPosition { rank, path: Text::first_of(&path) };
            prop_assert_eq!(position(&cursor(&at)), Some(at));
            prop_assert!(position(&path).is_none_or(|at| !cursor(&at).is_empty()));
        }
    }
}
