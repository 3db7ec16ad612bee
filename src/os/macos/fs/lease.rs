//! macOS gives ordinary programs no file leases.

use std::fs::File;

use crate::lease::Tolerate;
pub(crate) use crate::unix::fs::locks::has_locks;

pub(crate) fn take(_: &File, _: Tolerate) -> Option<bool> {
    None
}

pub(crate) fn holds(_: &File, _: Tolerate) -> bool {
    false
}

pub(crate) fn end(_: &File) {}
