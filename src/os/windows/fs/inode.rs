//! Windows has nothing of [`crate::inode`].

use std::fs::File;
use std::io::{self, ErrorKind};

use crate::inode::{Extended, Special};

fn unsupported<T>() -> io::Result<T> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn is_root() -> bool {
    false
}

pub(crate) fn open(_: &File, _: &[u8]) -> io::Result<File> {
    unsupported()
}

pub(crate) fn extended(_: &File) -> io::Result<Extended> {
    unsupported()
}

pub(crate) fn extended_at(_: &File, _: &[u8]) -> io::Result<Extended> {
    unsupported()
}

pub(crate) fn set_extended(_: &File, _: &[u8], _: Option<&[u8]>) -> io::Result<()> {
    unsupported()
}

pub(crate) fn set_owner(_: &File, _: Option<u32>, _: Option<u32>) -> io::Result<()> {
    unsupported()
}

pub(crate) fn set_mode(_: &File, _: u32) -> io::Result<()> {
    unsupported()
}

pub(crate) fn set_modified(_: &File, _: i64) -> io::Result<()> {
    unsupported()
}

pub(crate) fn special(_: &File, _: &[u8]) -> io::Result<Option<Special>> {
    unsupported()
}

pub(crate) fn make_special(_: &File, _: &[u8], _: Special) -> io::Result<()> {
    unsupported()
}

pub(crate) fn make_hard_link(_: &File, _: &[u8], _: &File, _: &[u8]) -> io::Result<()> {
    unsupported()
}
