//! The reasons that the publisher and the puller give for their decisions.

/// Why something is done with a path, or is not. No text has a key or the content of a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Cause {
    #[error("nothing has changed")]
    Unchanged,
    #[error("it is scanned again, because the last scan may be out of date")]
    OutdatedScan,
    #[error("it is ignored")]
    Ignored,
    #[error("it is excluded or private")]
    Excluded,
    #[error("it is on demand, so it is not downloaded")]
    OnDemand,
    #[error("it was saved here, and is published")]
    Saved,
    #[error("only its date has changed, which is published")]
    Touched,
    #[error("it was deleted here, which is published")]
    Deleted,
    #[error("it was moved to another path, which is published")]
    Moved,
    #[error("it was freed, because another device has confirmed its copy")]
    Freed,
    #[error("it is as it was last synced")]
    Undone,
    #[error("it is published as a file of unknown origin, which replaces no other version")]
    UnknownOrigin,
    #[error("it is an empty directory that is about to be removed")]
    Emptied,
    #[error("the folder has too many paths")]
    FullIndex,
    #[error("its local change is about to be published")]
    Settling,
    #[error("its local change is not sent, because this copy is receive-only")]
    ReceiveOnly,
    #[error("its local change is held, because its directory was replaced or restored")]
    Unverified,
    #[error("its local change is held as a part of a mass change")]
    MassChange,
    #[error("its local change is held, because this device had no write access")]
    Restricted,
    #[error("it is damaged on this disk, so it is not sent")]
    Damaged,
    #[error("another device has a newer version")]
    Newer,
    #[error("another device has deleted it")]
    DeletedElsewhere,
    #[error("another device has changed it, too, and wins the conflict")]
    Conflict,
    #[error("the version of another device is older, or loses a conflict")]
    Superseded,
    #[error("its other version comes from a device that may only read")]
    ReadOnlySender,
    #[error("its file system is not mounted")]
    Unmounted,
    #[error("the local file is being hashed")]
    Hashing,
    #[error("it was renamed, and stays until its new version has arrived")]
    AwaitsNewPath,
    #[error("its local deletion is pending")]
    PendingDeletion,
    #[error("a file or symlink is in the place of its parent directory")]
    BelowFile,
    #[error("a non-empty directory is in its place")]
    AtDirectory,
    #[error(
        "two devices have changed this git repository or work tree, which cannot be merged; on the \
         device whose branches give way, copy the repository out of the folder and delete this \
         file; then merge from the copy (docs/applications.md)"
    )]
    Unmergeable,
    #[error("its new state is on its way to this disk")]
    Applying,
    #[error("its new state is on this disk")]
    Applied,
    #[error("its new state cannot be applied yet: {0}")]
    Failed(Box<str>),
}
