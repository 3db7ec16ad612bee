//! Reads the attributes of paths for a backup, and puts them back as far as this user may.

use std::io::{self, ErrorKind};

use kith_folders::attributes::{
    AttributeReport, Attributes, Form, LINK_MODE, Special, WantedAttributes,
};
use kith_folders::entry::Kind;
use kith_folders::filter::{TEMPORARY_PREFIX, is_reserved};
use kith_folders::index::Seen;
use kith_os::inode::{self, Inode, is_root};
use kith_os::{Dir, FileType, Meta, unless_gone};
use kith_pieces::names::real;
use sha2::{Digest, Sha256};

use crate::folders::descend;
use crate::pieces::place::split;

const SETUID_AND_SETGID: u32 = 0o6000;
const GROUP_BITS: u32 = 0o070;
const OWNER_WRITE: u32 = 0o200;
const OWNER_ENTERS: u32 = 0o500;
const ACCESS_LIST: &[u8] = b"system.posix_acl_access";
const CAPABILITIES: &[u8] = b"security.capability";

/// The attributes of an open directory.
pub(crate) fn of_directory(dir: &Dir) -> io::Result<Attributes> {
    let inode = dir.own_inode()?;
    let meta = inode.meta()?;
    describe(Form::Directory { modified_ns: meta.modified_ns() }, &meta, inode.extended()?)
}

/// The attributes of anything else. None for a socket, which is of no use without its program.
pub(crate) fn of_name(dir: &Dir, name: &[u8], meta: &Meta) -> io::Result<Option<Attributes>> {
    let form = if meta.kind == FileType::Special {
        let special = match dir.special(name)? {
            None => return Ok(None),
            Some(inode::Special::Pipe) => Special::Pipe,
            Some(inode::Special::Character(major, minor)) => Special::Character(major, minor),
            Some(inode::Special::Block(major, minor)) => Special::Block(major, minor),
        };
        Form::Special { modified_ns: meta.modified_ns(), special }
    } else {
        let id = || Sha256::digest([meta.device, meta.inode].map(u64::to_be_bytes).as_flattened());
        let inode =
            (meta.links > 1).then(|| u64::from_be_bytes(*id().first_chunk().expect("32 bytes")));
        Form::File { inode }
    };
    describe(form, meta, dir.extended(name)?).map(Some)
}

fn describe(form: Form, meta: &Meta, extended: inode::Extended) -> io::Result<Attributes> {
    let mode = if meta.is_link() { LINK_MODE } else { meta.mode };
    let attributes = Attributes { form, mode, user: meta.user, group: meta.group, extended };
    if attributes.is_valid() {
        Ok(attributes)
    } else {
        Err(io::Error::other("they exceed 256 KiB"))
    }
}

/// Gives the paths below a directory their attributes. A path that is missing, or has another
/// version by now, is left alone. No link is followed.
pub struct AttributeWriter<'a> {
    top: &'a Dir,
    dry_run: bool,
    /// The directory of the last path.
    entered: Option<(String, Dir)>,
    pub report: AttributeReport,
}

impl<'a> AttributeWriter<'a> {
    pub fn new(top: &'a Dir, dry_run: bool) -> AttributeWriter<'a> {
        AttributeWriter { top, dry_run, entered: None, report: AttributeReport::default() }
    }

    /// Lets the owner into the directories that it could enter before, so that the paths in them
    /// can be reached.
    pub fn open_directories(&mut self, all: &[WantedAttributes]) {
        let was_open = |one: &&WantedAttributes| {
            one.attributes.is_directory() && one.attributes.mode & OWNER_ENTERS == OWNER_ENTERS
        };
        for WantedAttributes { path, .. } in all.iter().rev().filter(was_open) {
            let open = || {
                let (directory, name) = split(path);
                let inode = descend(self.top.reopen()?, directory, None)?.inode(&real(name))?;
                let meta = inode.meta()?;
                let is_closed = meta.is_dir() && meta.mode & OWNER_ENTERS != OWNER_ENTERS;
                if is_closed { inode.set_mode(meta.mode | OWNER_ENTERS) } else { Ok(()) }
            };
            // The paths in it report that they cannot be reached.
            if let Some(Err(error)) = (!self.dry_run && !path.is_empty()).then(open) {
                log::debug!("cannot open {path}: {error}");
            }
        }
    }

    pub fn write(&mut self, wanted: &WantedAttributes) {
        // Another device may have made up the path.
        if wanted.path.split('/').any(is_reserved) {
            return;
        }
        let mut change = Change { dry_run: self.dry_run, is_made: false, lacks: Vec::new() };
        if let Err(error) = unless_gone(self.change(wanted, &mut change)) {
            change.lacks.push(format!("attributes ({error})"));
        }
        self.report.changed += u64::from(change.is_made);
        if !change.lacks.is_empty() {
            self.report.add_lack(&wanted.path, change.lacks.join(", "));
        }
    }

    fn change(&mut self, wanted: &WantedAttributes, change: &mut Change) -> io::Result<()> {
        let WantedAttributes { path, attributes, version, twin, is_new } = wanted;
        if path.is_empty() {
            return change.give(&self.top.own_inode()?, attributes);
        }
        let (directory, name) = split(path);
        let name = &real(name);
        if self.entered.as_ref().is_none_or(|(entered, _)| entered != directory) {
            self.entered =
                Some((directory.to_owned(), descend(self.top.reopen()?, directory, None)?));
        }
        let dir = self.entered.as_ref().map_or(self.top, |(_, dir)| dir);
        if let Form::Special { special, .. } = attributes.form {
            let special = match special {
                Special::Pipe => inode::Special::Pipe,
                Special::Character(major, minor) => inode::Special::Character(major, minor),
                Special::Block(major, minor) => inode::Special::Block(major, minor),
            };
            let is_there = match unless_gone(dir.special(name))? {
                Some(found) => found == Some(special),
                None => change.make("pipe or device node", || dir.make_special(name, special)),
            };
            if !is_there {
                return Ok(());
            }
        }
        if let Some((twin, version)) = twin.as_ref().zip(version.as_ref())
            && is_version(&dir.stat(name)?, version)
        {
            let (directory, twin) = split(twin);
            let (from, twin) = (descend(self.top.reopen()?, directory, None)?, &*real(twin));
            let found = from.stat(twin)?;
            match found.id() == dir.stat(name)?.id() {
                true => {}
                false if *is_new && is_version(&found, version) => {
                    change.make("hard link", || link((&from, twin), (dir, name)));
                }
                false => change.lacks.push("hard link (its names are separate files now)".into()),
            }
        }
        let inode = dir.inode(name)?;
        let meta = inode.meta()?;
        let fits = match attributes.form {
            Form::File { .. } => version.as_ref().is_some_and(|version| is_version(&meta, version)),
            Form::Directory { .. } => meta.is_dir(),
            Form::Special { .. } => meta.kind == FileType::Special,
        };
        if fits { change.give(&inode, attributes) } else { Ok(()) }
    }
}

fn is_version(meta: &Meta, version: &Seen) -> bool {
    // Some disks round times to two seconds.
    let is_dated = meta.modified_ns().abs_diff(version.modified_ns) < 2_000_000_000
        && (meta.modified.1 == 0 || meta.modified_ns() == version.modified_ns);
    match version.kind {
        Kind::File { content, .. } => meta.is_file() && meta.bytes == content.bytes && is_dated,
        Kind::Link { .. } => meta.is_link(),
        Kind::Directory | Kind::Deleted => false,
    }
}

/// Replaces a file that was just restored by a further name of its twin.
fn link((from, twin): (&Dir, &[u8]), (dir, name): (&Dir, &[u8])) -> io::Result<()> {
    let temporary = format!("{TEMPORARY_PREFIX}link").into_bytes();
    unless_gone(dir.remove_file(&temporary))?;
    from.make_hard_link(twin, dir, &temporary)?;
    let exchanged = dir.exchange(&temporary, dir, name);
    dir.remove_file(&temporary)?;
    exchanged?.then_some(()).ok_or(ErrorKind::Unsupported.into())
}

/// What is done to one path.
struct Change {
    dry_run: bool,
    is_made: bool,
    /// What it does not get, and why.
    lacks: Vec<String>,
}

impl Change {
    /// Takes one step. Returns whether that has succeeded, or would be tried.
    fn make(&mut self, what: &str, step: impl FnOnce() -> io::Result<()>) -> bool {
        let result = if self.dry_run { Ok(()) } else { step() };
        let is_made =
            result.map_err(|error| self.lacks.push(format!("{what} ({})", error.kind()))).is_ok();
        self.is_made |= is_made;
        is_made
    }

    fn give(&mut self, inode: &Inode, wanted: &Attributes) -> io::Result<()> {
        let old = inode.meta()?;
        let Attributes { user, group, mut mode, .. } = *wanted;
        let has_user = old.user == user
            || match is_root() {
                true => self.make(&format!("owner {user}"), || inode.set_owner(Some(user), None)),
                false => {
                    self.lacks.push(format!("owner {user} (only root sets owners)"));
                    false
                }
            };
        let has_group = old.group == group
            || self.make(&format!("group {group}"), || inode.set_owner(None, Some(group)));
        if !has_group {
            // The rights of one group must not go to another.
            mode &= !GROUP_BITS | mode << 3;
        }
        // A backup is another device's word. And a user who owns the file could have chosen its
        // content.
        let may_raise =
            old.is_dir() || is_root() && has_user && has_group && [0, user].contains(&old.user);
        let raised = mode & SETUID_AND_SETGID & !inode.meta()?.mode;
        if raised != 0 && !may_raise {
            mode &= !raised;
            self.lacks.push(
                "setuid or setgid (only root sets it, on a file that it has restored)".into(),
            );
        }
        self.give_extended(inode, wanted, |name| match name {
            ACCESS_LIST => has_group,
            CAPABILITIES => may_raise,
            _ => true,
        })?;
        if !old.is_link() && inode.meta()?.mode != mode {
            self.make(&format!("mode {mode:o}"), || inode.set_mode(mode));
        }
        if let Form::Directory { modified_ns } | Form::Special { modified_ns, .. } = wanted.form
            && old.modified_ns() != modified_ns
        {
            // The restore itself has changed the time, so this is no news.
            let was_made = self.is_made;
            self.make("time", || inode.set_modified(modified_ns));
            self.is_made = was_made;
        }
        Ok(())
    }

    fn give_extended(
        &mut self,
        inode: &Inode,
        wanted: &Attributes,
        is_safe: impl Fn(&[u8]) -> bool,
    ) -> io::Result<()> {
        let present = inode.extended()?;
        let is_wanted = |name: &[u8]| wanted.extended.iter().any(|(other, _)| other == name);
        // The system gives new files its own labels.
        let extra =
            present.iter().filter(|(name, _)| !is_wanted(name) && !name.starts_with(b"security."));
        let missing = wanted.extended.iter().filter(|one| !present.contains(one));
        let mut changes = Vec::from_iter(
            extra
                .map(|(name, _)| (name, None))
                .chain(missing.map(|(name, value)| (name, Some(&value[..])))),
        );
        // Most need the permission to write, which the access list may take away.
        changes.sort_by_key(|(name, _)| *name == ACCESS_LIST);
        let meta = inode.meta()?;
        if !changes.is_empty() && meta.mode & OWNER_WRITE == 0 && !meta.is_link() {
            self.make("permission to write", || inode.set_mode(meta.mode | OWNER_WRITE));
        }
        for (name, value) in changes {
            let what = String::from_utf8_lossy(name);
            if value.is_none() || is_safe(name) {
                self.make(&what, || inode.set_extended(name, value));
            } else {
                self.lacks.push(format!("{what} (it would give rights to others)"));
            }
        }
        Ok(())
    }
}
