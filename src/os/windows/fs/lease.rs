//! Windows needs no leases or advisory locks: it refuses to move a file that a program has not agreed to share.

use std::fs::File;

use crate::lease::Tolerate;

pub(crate) fn take(_: &File, _: Tolerate) -> Option<bool> {
    None
}

pub(crate) fn holds(_: &File, _: Tolerate) -> bool {
    false
}

pub(crate) fn end(_: &File) {}

pub(crate) fn has_locks(_: &File) -> bool {
    false
}
