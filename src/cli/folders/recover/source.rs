//! Finds a replica, and the recovery code that opens it.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use kith_api::op;
use kith_net::redial::{REDIAL_FOR, Redial};
use kith_net::replica::Call;
use kith_net::tls::Tls;
use kith_store::identity::Identity;
use kith_store::replicas::{
    Archive, BackupOnDisk, Pipeline, RecoveryCode, RecoveryError, ReplicaConversation,
    ReplicaDirectory, ReplicaError, USUAL_NAME, backups_in,
};
use kith_text::address::{dialable, look_up};
use kith_text::pasted::find_all;
use kith_text::{escape, in_shell};

use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::terminal_style::print_aside;
use crate::cli::base::{daemon, paste};

const SOURCES: &str = "give the replica's directory, a copy of it, or its address as HOST:PORT";
/// What precedes the names of the folder and the replica where a code is printed.
pub const CODE_TITLE: &str = "Recovery code of ";

enum Source {
    /// One that was on a disk has a charter.
    Directory(ReplicaDirectory, Option<Box<BackupOnDisk>>),
    Addresses(Vec<SocketAddr>),
}

/// A replica that a code has opened.
pub struct Opened {
    pub replica: Box<dyn ReplicaConversation>,
    pub archive: Archive,
    pub code: RecoveryCode,
    /// The destination of its disk, if it is on one.
    pub destination: Option<PathBuf>,
}

pub fn unreadable(source: &Path, why: impl ToString, remedy: &str) -> CliError {
    CliError::new(
        Exit::Failed,
        format!("cannot recover from {}", source.display()),
        why.to_string(),
        remedy,
    )
}

/// Opens a replica with the code from standard input that opens the most of it. Of the backups on a
/// disk, it takes that of `folder`, or else the one with the name of `dir`.
pub fn open(
    flags: &Flags,
    source: &Path,
    folder: Option<&str>,
    dir: Option<&Path>,
) -> Result<Opened, CliError> {
    let located = match on_disk(source, folder, dir)? {
        Some(backup) => {
            Source::Directory(ReplicaDirectory(backup.directory.clone()), Some(backup.into()))
        }
        None => locate(flags, source)?,
    };
    // The code of a disk has the title of only its first folder.
    let folder = folder.filter(|_| !matches!(located, Source::Directory(_, Some(_))));
    let mut best: Option<Opened> = None;
    let mut folders = BTreeSet::new();
    for code in read_codes(folder)? {
        let opened = match located.open(code) {
            Ok(opened) => opened,
            Err(RecoveryError::WrongCode) => continue,
            Err(error @ RecoveryError::Replica(ReplicaError::Connection(_))) => {
                return Err(unreadable(
                    source,
                    error,
                    &format!(
                        "{SOURCES}; behind NAT, offer its port 8100 there, and forward it here"
                    ),
                ));
            }
            Err(error) => return Err(unreadable(source, error, "")),
        };
        folders.insert(opened.archive.folder);
        best = best.into_iter().chain([opened]).max_by_key(|one| one.archive.keys().len());
    }
    if folders.len() > 1 {
        let why = format!("the recovery codes open {} of its folders", folders.len());
        return Err(unreadable(source, why, "add --folder NAME, or enter only one code"));
    }
    best.ok_or_else(|| {
        unreadable(
            source,
            RecoveryError::WrongCode,
            "each disk, and each folder on each device, has its own code",
        )
    })
}

/// The codes on standard input, without those of other folders.
fn read_codes(folder: Option<&str>) -> Result<Vec<RecoveryCode>, CliError> {
    let text = paste::read::<RecoveryCode>("Backup recovery code: ")?;
    let refusal = |why: &str| {
        CliError::usage(
            "cannot read the recovery code",
            why,
            "enter the code that was printed when the replica was added",
        )
    };
    let mut codes = find_all::<RecoveryCode>(&text).map_err(|error| refusal(&error.to_string()))?;
    if let Some(folder) = folder.filter(|_| text.contains(CODE_TITLE)) {
        let title = format!("{} on ", escape(folder));
        let titled: String =
            text.split(CODE_TITLE).filter(|part| part.starts_with(&title)).collect();
        let titled = find_all::<RecoveryCode>(&titled)
            .map_err(|_| refusal(&format!("no code has the title \"{CODE_TITLE}{folder}\"")))?;
        // The folder may have had another name when a later code was made.
        codes.retain(|code| titled.iter().any(|one| one.is_sibling(code)));
    }
    Ok(codes)
}

impl Source {
    fn open(&self, code: RecoveryCode) -> Result<Opened, RecoveryError> {
        let (code, destination) = match self {
            Source::Directory(_, Some(backup)) => (
                backup.charter.admit(code).ok_or(RecoveryError::WrongCode)?,
                backup.directory.parent().map(Path::to_owned),
            ),
            _ => (code, None),
        };
        let mut replica: Box<dyn ReplicaConversation> = match self {
            Source::Directory(directory, _) => {
                let directory = directory.clone().converse().map_err(ReplicaError::from)?;
                let (pipeline, serve) = Pipeline::to(directory);
                std::thread::spawn(serve);
                Box::new(pipeline)
            }
            Source::Addresses(addrs) => {
                let failure =
                    |error: &dyn std::error::Error| ReplicaError::Connection(error.to_string());
                let identity = Identity::generate().map_err(|error| failure(&error))?;
                let tls = Tls::new(&identity).map_err(|error| failure(&error))?;
                let (call, addr) = Call::find(addrs.clone(), &tls, &code.key())?;
                let dial = move || Call::dial(&[addr], &tls, &code.key()).map(|(call, _)| call);
                Box::new(Redial::new(call, dial, || {
                    print_aside(&format!(
                        "the connection broke; trying again for {} s\n",
                        REDIAL_FOR.as_secs()
                    ))
                }))
            }
        };
        Ok(Opened { archive: Archive::open(&mut *replica, &code)?, replica, code, destination })
    }
}

/// The backup that is meant, if the source is one on a disk, a destination, or the disk itself.
fn on_disk(
    source: &Path,
    folder: Option<&str>,
    dir: Option<&Path>,
) -> Result<Option<BackupOnDisk>, CliError> {
    if !source.is_dir() {
        return Ok(None);
    }
    let list = |path: &Path| backups_in(path).map_err(|error| unreadable(source, error, SOURCES));
    let mut all = Vec::from_iter(BackupOnDisk::read(source.into()));
    for destination in [source.to_owned(), source.join(USUAL_NAME)] {
        if all.is_empty() && destination.is_dir() {
            all = list(&destination)?;
        }
    }
    let is_named =
        |one: &&BackupOnDisk, name: &OsStr| name == one.name() || one.directory.ends_with(name);
    let wanted = folder.map(OsStr::new).or(dir.and_then(Path::file_name));
    let named =
        Vec::from_iter(all.iter().filter(|one| wanted.is_some_and(|name| is_named(one, name))));
    match (&named[..], &all[..]) {
        ([one], _) => Ok(Some((*one).clone())),
        (_, [one]) if folder.is_none() => Ok(Some(one.clone())),
        (_, []) => Ok(None),
        _ => {
            let has_twin = |one: &BackupOnDisk| {
                all.iter().filter(|other| other.name() == one.name()).count() > 1
            };
            let names =
                all.iter().map(|one| match one.directory.file_name().filter(|_| has_twin(one)) {
                    Some(name) => in_shell(name.display()),
                    None => in_shell(one.name()),
                });
            let why = format!("it has backups of {}", Vec::from_iter(names).join(", "));
            Err(unreadable(source, why, "choose one with --folder NAME"))
        }
    }
}

fn locate(flags: &Flags, source: &Path) -> Result<Source, CliError> {
    let directory = ReplicaDirectory(source.into());
    let Err(error) = directory.check_readable() else {
        return Ok(Source::Directory(directory, None));
    };
    let name = source.to_str().filter(|text| !text.contains(std::path::is_separator));
    let addrs = name.and_then(|name| {
        addresses_of_device(flags, name).or_else(|| look_up(&dialable(name).ok()?).ok())
    });
    addrs.map(Source::Addresses).ok_or_else(|| match name {
        Some(_) if !source.exists() => {
            unreadable(source, "no directory, device or host has this name", SOURCES)
        }
        _ => unreadable(source, error, SOURCES),
    })
}

/// None unless this is a name, and a daemon runs here that knows it.
fn addresses_of_device(flags: &Flags, name: &str) -> Option<Vec<SocketAddr>> {
    if name.contains(':') {
        return None;
    }
    let client = Client::to(daemon::find(flags).ok()?);
    let id = client.call(&op::why(name)).ok()?.id;
    let peer =
        client.call(&op::peers()).ok()?.peers.into_iter().find(|peer| peer.id == Some(id))?;
    let named = peer.hosts.iter().filter_map(|host| look_up(host).ok()).flatten();
    Some(peer.addr.into_iter().chain(peer.listens).chain(named).collect())
}
