//! Applies the rules of [`crate::name::macos`].

use std::borrow::Cow;
use std::fs::File;

use super::meta;
pub(crate) use crate::name::macos::{check, shared};

pub(crate) fn harmless(name: &[u8]) -> Cow<'_, [u8]> {
    name.into()
}

pub(crate) fn may_be_short(_: &[u8]) -> bool {
    false
}

/// The composed form of a listed name, if that leads to the same file. On some network volumes it does not.
pub(crate) fn listed(dir: &File, name: &[u8]) -> Vec<u8> {
    let id = |name: &[u8]| meta::at(dir, name).ok().map(|meta| meta.id());
    match shared(name) {
        Cow::Owned(composed) if id(&composed) == id(name) => composed,
        _ => name.to_vec(),
    }
}
