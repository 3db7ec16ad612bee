//! Messages about the files of a folder that this device does not keep.

use std::path::PathBuf;

use actix::Message;
use bytes::Bytes;
use kith_folders::FolderId;
use kith_folders::browsing::listing::{ListQuery, Listing};
use kith_folders::browsing::{FreeReport, FreeScope, PartWanted, Silent};
use kith_folders::explanation::Explanation;
use kith_folders::filter::Filter;
use kith_folders::index::FolderPath;
use kith_mesh::NodeId;
use kith_store::folders::Choice;

use super::Refused;

/// To the Folders actor: list what this device and the members have.
#[derive(Message)]
#[rtype(result = "Result<FolderListing, Refused>")]
pub struct ListFolder {
    pub scope: ListingScope,
    /// The page. Its path is relative to the scope.
    pub query: ListQuery,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListingScope {
    /// A folder's name, or an absolute path in it, which need not exist.
    Named(PathBuf),
    /// As `Named`, but only what the ignore rules leave out on this disk.
    Ignored(PathBuf),
    /// A folder that is offered.
    Offer(FolderId),
}

#[derive(Clone, Debug)]
pub struct FolderListing {
    /// The folder's directory; none for an offer.
    pub root: Option<PathBuf>,
    /// The listed path in it.
    pub path: String,
    /// The page.
    pub listing: Listing,
    /// What this device leaves out.
    pub filter: Filter,
    /// The members whose files may be missing.
    pub silent: Silent,
}

/// To the Folders actor: find the folder with this name, or around this absolute path.
#[derive(Message)]
#[rtype(result = "Result<FoundPath, Refused>")]
pub struct FindPath(pub PathBuf);

#[derive(Clone, Debug)]
pub struct FoundPath {
    pub folder: FolderId,
    pub name: String,
    pub root: PathBuf,
    /// The path in it.
    pub path: FolderPath,
    pub is_excluded: bool,
}

/// To the Folders actor: read a part of a version of a file.
#[derive(Message)]
#[rtype(result = "Result<PartRead, Refused>")]
pub struct ReadPart {
    pub folder: FolderId,
    pub wanted: PartWanted,
    /// Whether this disk is tried before the members.
    pub may_be_here: bool,
}

#[derive(Clone, Debug, Default)]
pub struct PartRead {
    /// The bytes, which the caller must check; none if nobody has delivered them.
    pub bytes: Option<Bytes>,
    /// The member that has sent them; none for this disk.
    pub from: Option<NodeId>,
    /// The members that have failed.
    pub silent: Silent,
}

/// To the Folders actor: remove local files, as far as members confirm that they hold them.
#[derive(Message)]
#[rtype(result = "Result<FreeReport, Refused>")]
pub struct FreePath(pub FolderId, pub FreeScope);

/// To the Folders actor: include or exclude paths. The answer says for each why it was refused.
#[derive(Message)]
#[rtype(result = "Result<Vec<Option<Refused>>, Refused>")]
pub struct SelectPaths(pub FolderId, pub Vec<FolderPath>, pub Choice);

/// To the Folders actor: say why a path is synced, or is not.
#[derive(Message)]
#[rtype(result = "Result<Explanation, Refused>")]
pub struct ExplainPath(pub FolderId, pub FolderPath);
