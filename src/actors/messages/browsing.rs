//! Messages about the files of a folder that this device does not keep.

use std::path::PathBuf;

use actix::Message;
use bytes::Bytes;

use super::Refused;
use crate::folders::FolderId;
use crate::folders::browsing::listing::{ListQuery, Listing};
use crate::folders::browsing::{FreeReport, PartWanted, Silent};
use crate::folders::filter::Filter;
use crate::folders::index::FolderPath;
use crate::mesh::NodeId;

/// To the Folders actor: list what this device and the members have.
#[derive(Message)]
#[rtype(result = "Result<FolderListing, Refused>")]
pub struct ListFolder {
    /// The folder, or a path in it.
    pub scope: ListingScope,
    /// The page. Its path is relative to the scope.
    pub query: ListQuery,
}

/// What is listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListingScope {
    /// A folder's name, or an absolute path in it, which need not exist.
    Named(PathBuf),
    /// A folder that is offered.
    Offer(FolderId),
}

/// The answer to [`ListFolder`].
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

/// The answer to [`FindPath`].
#[derive(Clone, Debug)]
pub struct FoundPath {
    /// The folder.
    pub folder: FolderId,
    /// Its directory.
    pub root: PathBuf,
    /// The path in it.
    pub path: FolderPath,
    /// Whether the user has excluded the path.
    pub is_excluded: bool,
}

/// To the Folders actor: read a part of a version of a file.
#[derive(Message)]
#[rtype(result = "Result<PartRead, Refused>")]
pub struct ReadPart {
    /// The folder.
    pub folder: FolderId,
    /// The part.
    pub wanted: PartWanted,
    /// Whether this disk is tried before the members.
    pub may_be_here: bool,
}

/// The answer to [`ReadPart`].
#[derive(Clone, Debug, Default)]
pub struct PartRead {
    /// The bytes, which the caller must check; none if nobody has delivered them.
    pub bytes: Option<Bytes>,
    /// The member that has sent them; none for this disk.
    pub from: Option<NodeId>,
    /// The members that have failed.
    pub silent: Silent,
}

/// To the Folders actor: remove the local files at and below this absolute path, which is excluded,
/// as far as members confirm that they hold them.
#[derive(Message)]
#[rtype(result = "Result<FreeReport, Refused>")]
pub struct FreePath(pub PathBuf);
