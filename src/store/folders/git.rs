//! Follows git's rules for the files of a repository.

pub(super) mod branches;
pub(super) mod collection;
pub(super) mod index;
pub(super) mod lock;
