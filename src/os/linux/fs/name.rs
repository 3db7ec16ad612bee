//! Linux stores every name as it is.

use std::borrow::Cow;
use std::fs::File;

use crate::name::Unsupported;

pub(crate) fn check(_: &[u8]) -> Result<(), Unsupported> {
    Ok(())
}

pub(crate) fn harmless(name: &[u8]) -> Cow<'_, [u8]> {
    name.into()
}

pub(crate) fn shared(path: &[u8]) -> Cow<'_, [u8]> {
    path.into()
}

pub(crate) fn listed(_: &File, name: &[u8]) -> Vec<u8> {
    name.to_vec()
}
