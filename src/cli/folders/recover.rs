//! `folder recover`. It needs no daemon and no membership, because every other device may be lost.

use std::net::SocketAddr;
use std::path::Path;

use indicatif::{ProgressBar, ProgressStyle};

use super::parse_time;
use crate::api::op;
use crate::cli::args::{Flags, RecoverArgs};
use crate::cli::client::Client;
use crate::cli::error::{CliError, Exit};
use crate::cli::members::prompt::say;
use crate::cli::table::{local_time, sentence};
use crate::cli::terminal_style::print;
use crate::cli::time_zone::local_zone;
use crate::cli::{daemon, paste};
use crate::net::replica::Call;
use crate::net::tls::Tls;
use crate::store::identity::Identity;
use crate::store::replicas::{
    Conversation, RecoveredTree, Recovery, RecoveryCode, RecoveryError, RecoveryTally,
    ReplicaDirectory,
};
use crate::text::address::{dialable, look_up};
use crate::text::pasted::find;
use crate::text::program::KITH;
use crate::text::{first_few, in_shell, quantity, size};

const SOURCES: &str = "give the replica's directory, a copy of it, or its address as HOST:PORT";

enum Source {
    Directory(ReplicaDirectory),
    Addresses(Vec<SocketAddr>),
}

pub fn recover(flags: &Flags, args: &RecoverArgs) -> Result<(), CliError> {
    let at_ms = args
        .at
        .as_deref()
        .map(|text| parse_time(text, jiff::Timestamp::now(), &local_zone()))
        .transpose();
    let at_ms = at_ms.map_err(|error| {
        CliError::usage("invalid --at", &error.to_string(), "write '2d ago' or 2026-05-01")
    })?;
    RecoveredTree::check_vacant(&args.dir).map_err(|error| unwritable(args, &error))?;
    let source = locate(flags, args)?;
    let code = find::<RecoveryCode>(&paste::read::<RecoveryCode>("Recovery code: ")?).map_err(
        |error| {
            CliError::usage(
                "cannot read the recovery code",
                &error.to_string(),
                "enter the code that was printed when the replica was added",
            )
        },
    )?;
    let remedy = format!("{SOURCES}; behind NAT, it needs a forwarded port");
    let mut replica = connect(source, &code).map_err(|error| unreadable(args, error, &remedy))?;
    let mut recovery =
        Recovery::open(&mut *replica, &code, at_ms).map_err(|error| match error {
            RecoveryError::TooEarly(oldest_ms) => unreadable(
                args,
                error,
                &format!("its oldest state is of {}", shown_time(oldest_ms)),
            ),
            RecoveryError::WrongCode => {
                unreadable(args, error, "each replica of each folder has its own code")
            }
            RecoveryError::Replica(_) | RecoveryError::Empty => unreadable(args, error, ""),
        })?;
    let mut tally = RecoveryTally::default();
    for (_, stored) in recovery.paths().filter(|(_, stored)| stored.entry.kind.has_content()) {
        tally.files += 1;
        tally.bytes += stored.entry.kind.bytes();
    }
    if !args.dry_run {
        let style = ProgressStyle::with_template("{bar:24} {binary_bytes} of {binary_total_bytes}")
            .expect("a valid template");
        let mut tree =
            RecoveredTree::create(&args.dir).map_err(|error| unwritable(args, &error))?;
        // It shows only on a terminal, and is cleared when it is dropped.
        let bar = ProgressBar::new(tally.bytes).with_style(style);
        tree.on_progress = Box::new(move |bytes| bar.inc(bytes));
        let written = recovery.write(&mut *replica, &mut tree);
        tally = tree.finish().map_err(|error| unwritable(args, &error))?;
        written.map_err(|error| {
            unreadable(
                args,
                error,
                "only some files were written; start again with an empty directory",
            )
        })?;
    }
    report(args, &recovery, &tally)
}

fn unreadable(args: &RecoverArgs, why: impl ToString, remedy: &str) -> CliError {
    CliError::new(
        Exit::Failed,
        format!("cannot recover from {}", args.source.display()),
        why.to_string(),
        remedy,
    )
}

fn unwritable(args: &RecoverArgs, error: &std::io::Error) -> CliError {
    let what = format!("cannot recover into {}", args.dir.display());
    CliError::new(
        Exit::Failed,
        what,
        error.to_string(),
        "choose a new or empty directory with enough room",
    )
}

/// A time rounded up, so that `--at` selects the state that it names.
fn shown_time(ms: u64) -> String {
    local_time(ms.saturating_add(999).cast_signed(), &local_zone())
}

fn locate(flags: &Flags, args: &RecoverArgs) -> Result<Source, CliError> {
    let directory = ReplicaDirectory(args.source.clone());
    let Err(error) = directory.check_readable() else { return Ok(Source::Directory(directory)) };
    let name = args.source.to_str().filter(|text| !text.contains(std::path::is_separator));
    let addrs = name.and_then(|name| {
        addresses_of_device(flags, name).or_else(|| look_up(&dialable(name).ok()?).ok())
    });
    addrs.map(Source::Addresses).ok_or_else(|| match name {
        Some(_) if !Path::exists(&args.source) => {
            unreadable(args, "no directory, device or host has this name", SOURCES)
        }
        _ => unreadable(args, error, SOURCES),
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

fn connect(
    source: Source,
    code: &RecoveryCode,
) -> Result<Box<dyn Conversation>, Box<dyn std::error::Error>> {
    Ok(match source {
        Source::Directory(directory) => Box::new(directory.converse()?),
        Source::Addresses(addrs) => {
            Box::new(Call::dial(&addrs, &Tls::new(&Identity::generate()?)?, &code.key())?)
        }
    })
}

fn report(args: &RecoverArgs, recovery: &Recovery, tally: &RecoveryTally) -> Result<(), CliError> {
    let unvouched = Vec::from_iter(recovery.unvouched().map(|path| path.to_string()));
    if !unvouched.is_empty() {
        let paths = sentence(&first_few(&unvouched));
        say(&format!(
            "warning: a device that was removed has last written or deleted {paths}; if it was stolen, use --at with an earlier time\n"
        ));
    }
    let is_complete = recovery.is_whole && tally.failed == 0;
    let dir = sentence(&in_shell(args.dir.display()));
    let found = format!(
        "{} ({}), last changed {}",
        quantity(tally.files, "file"),
        size(tally.bytes),
        shown_time(recovery.changed_ms)
    );
    print(&if args.json {
        let mut json = serde_json::json!(tally);
        json["changed_ms"] = recovery.changed_ms.into();
        json["by_removed_devices"] = unvouched.len().into();
        json["complete"] = is_complete.into();
        format!("{json:#}\n")
    } else if args.dry_run {
        format!("would recover {found}\n")
    } else {
        format!("recovered {found}, into {dir}\nto sync them again: {KITH} folder add {dir}\n")
    })?;
    if is_complete {
        return Ok(());
    }
    let gap =
        "records are damaged, or need a newer recovery code, so files may be missing or outdated";
    let unlisted = tally.failed - tally.failures.len() as u64;
    let reasons = (!recovery.is_whole)
        .then(|| gap.to_owned())
        .into_iter()
        .chain(tally.failures.iter().map(|(path, why)| format!("{path}: {why}")));
    let reasons = reasons.chain((unlisted > 0).then(|| format!("and {unlisted} more")));
    let error = CliError::new(
        Exit::Failed,
        "the recovery is incomplete",
        String::new(),
        "use the latest recovery code; --at with an earlier time may find older versions",
    );
    Err(error.because(reasons.collect()))
}
