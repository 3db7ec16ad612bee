//! Checks the guarantees of [`kith_os`] on a disk, and finds the limits that kith adapts to.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use kith_os::{Dir, Faults, File, FileSystem, Meta, unless_gone};
use kith_text::size;

use super::{ensure, eventually, judged, sample};
use crate::cli::doctor::checks::{ok, warning};
use crate::cli::doctor::{Check, has_failure};

/// A name, a sentence, and a test that gets an empty directory.
type Probe<T> = (&'static str, &'static str, fn(&Dir) -> io::Result<T>);

const QUICK_GUARANTEES: [Probe<()>; 4] = [
    ("write", "a file can be written, flushed, read and deleted", writes),
    ("names", "creating or renaming a file never replaces another", keeps_names),
    ("metadata", "a file's size, date and id are steady", keeps_metadata),
    ("holes", "a copy of a sparse file has all its data", copies),
];
/// This one waits for the clock of the disk.
const CHANGES: Probe<()> = ("changes", "writing to a file changes its timestamps", shows_changes);

/// What a disk may lack, and the consequence.
const FEATURES: [Probe<bool>; 5] = [
    (
        "case",
        "this disk ignores case, so of two names that differ only in case, one is not stored here",
        has_case,
    ),
    (
        "symlinks",
        "this disk cannot store symbolic links, so they stay on the other devices",
        has_links,
    ),
    ("modes", "this disk does not store the executable bit; the other devices keep it", has_modes),
    ("dates", "this disk does not store exact dates; the other devices keep them", has_dates),
    (
        "watching",
        "this disk does not report all changes, so they can take 30 seconds to sync",
        |dir| Ok(dir.file_system()? != FileSystem::Remote),
    ),
];

/// The checks that take no noticeable time.
pub fn quick(path: &Path) -> io::Result<Vec<Check>> {
    run(path, QUICK_GUARANTEES)
}

pub fn all(path: &Path) -> io::Result<Vec<Check>> {
    run(path, QUICK_GUARANTEES.into_iter().chain([CHANGES]))
}

fn run(path: &Path, guarantees: impl IntoIterator<Item = Probe<()>>) -> io::Result<Vec<Check>> {
    let dir = Dir::open(path, &Faults::from_environment())?;
    let kind = match dir.file_system()? {
        FileSystem::Native => "local, with lasting file ids",
        FileSystem::Foreign => "local, without lasting file ids",
        FileSystem::Remote => "network or FUSE",
    };
    let mut checks = vec![ok(
        "disk",
        format!("{} ({kind}), {} free", dir.file_system_name()?, size(dir.space()?.free)),
    )];
    let empty = |name: &str| dir.child_or_new(name.as_bytes(), true);
    for (name, expected, test) in guarantees {
        checks.push(judged(name, expected, empty(name).and_then(|dir| test(&dir))));
        // The later tests rely on the earlier guarantees.
        if has_failure(&checks) {
            return Ok(checks);
        }
    }
    for (name, consequence, test) in FEATURES {
        if !test(&empty(name)?)? {
            checks.push(warning(name, consequence, ""));
        }
    }
    Ok(checks)
}

fn create(dir: &Dir, name: &[u8], content: &[u8]) -> io::Result<File> {
    let file = dir.create_file(name)?;
    file.write_at(content, 0)?;
    Ok(file)
}

fn has(dir: &Dir, name: &[u8], content: &[u8]) -> io::Result<bool> {
    Ok(dir.open_file(name)?.read_at_most(content.len() + 1)? == content)
}

fn writes(dir: &Dir) -> io::Result<()> {
    let name = "Größe 1".as_bytes();
    create(dir, name, b"text")?.sync()?;
    dir.sync()?;
    ensure(dir.list()? == [name], "it is not listed under its name")?;
    ensure(has(dir, name, b"text")?, "its content has changed")?;
    dir.remove_file(name)?;
    ensure(dir.is_empty()?, "it is still listed after its deletion")
}

fn keeps_names(dir: &Dir) -> io::Result<()> {
    let refused = |result: io::Result<()>, otherwise: &str| match result {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        other => other.and(ensure(false, otherwise)),
    };
    create(dir, b"one", b"1")?;
    create(dir, b"two", b"2")?;
    refused(dir.create_file(b"one").map(drop), "a file was created twice")?;
    refused(dir.rename(b"one", dir, b"two"), "a rename replaced a file")?;
    let [first, second] =
        if dir.exchange(b"one", dir, b"two")? { [b"2", b"1"] } else { [b"1", b"2"] };
    ensure(
        has(dir, b"one", first)? && has(dir, b"two", second)?,
        "swapping two names mixed up the files",
    )
}

fn keeps_metadata(dir: &Dir) -> io::Result<()> {
    let state = |meta: Meta| (meta.bytes, meta.modified);
    create(dir, b"one", b"1")?.sync()?;
    let before = dir.stat(b"one")?;
    let open = dir.open_file(b"one")?.meta()?;
    ensure(
        (open.id(), state(open)) == (before.id(), state(before)),
        "they differ while it is open",
    )?;
    dir.rename(b"one", dir, b"a much longer name")?;
    let after = dir.stat(b"a much longer name")?;
    ensure(state(after) == state(before), "a rename changed its size or date")?;
    ensure(
        after.id() == before.id() || dir.file_system()? != FileSystem::Native,
        "a rename changed its id",
    )
}

fn copies(dir: &Dir) -> io::Result<()> {
    const PART: usize = 160 << 10;
    let content = [sample(PART), vec![0; 2 * PART], sample(1)].concat();
    let file = dir.create_file(b"sparse")?;
    file.set_len(content.len() as u64)?;
    file.write_sparse(&content, 0, false)?;
    file.copy_unsynced_to(&dir.create_file(b"copy")?)?;
    ensure(has(dir, b"sparse", &content)?, "a hole does not read as zeros")?;
    ensure(has(dir, b"copy", &content)?, "data was reported as a hole")
}

fn shows_changes(dir: &Dir) -> io::Result<()> {
    let times = || dir.stat(b"file").map(|meta| (meta.modified, meta.changed));
    create(dir, b"file", b"1")?;
    let before = times()?;
    let changed = eventually(Duration::from_secs(4), || {
        dir.open_writable(b"file")?.write_at(b"2", 0)?;
        Ok(times()? != before)
    });
    ensure(changed?, "they stay the same, so edits can be missed")
}

fn has_case(dir: &Dir) -> io::Result<bool> {
    dir.create_file(b"file")?;
    Ok(unless_gone(dir.stat(b"FILE"))?.is_none())
}

/// Disks refuse links with many different errors.
fn has_links(dir: &Dir) -> io::Result<bool> {
    Ok(dir.make_link(b"link", b"target").is_ok() && dir.read_link(b"link")? == b"target")
}

fn has_modes(dir: &Dir) -> io::Result<bool> {
    Ok(dir.create_file(b"file")?.keeps_executable())
}

fn has_dates(dir: &Dir) -> io::Result<bool> {
    const DATE_NS: i64 = 1_234_567_891_123_000_000;
    dir.create_file(b"file")?;
    Ok(dir.set_modified(b"file", DATE_NS)? && dir.stat(b"file")?.modified_ns() == DATE_NS)
}
