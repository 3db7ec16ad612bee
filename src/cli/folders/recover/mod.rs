//! `folder recover`. It needs no daemon and no membership, because every other device may be lost.

mod listing;
pub mod rejoin;
pub mod source;

use kith_api::times::local_time;
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use kith_store::replicas::{
    Moment, RecoveredTree, Recovery, RecoveryError, RecoveryTally, ReplicaConversation,
    UnfinishedRecovery, finish_recovery, is_below_any,
};
use kith_store::unix_ms;
use kith_text::program::KITH;
use kith_text::{first_few, in_shell, quantity, size};

use self::source::{Opened, unreadable};
use super::args::replicas::RecoverArgs;
use super::table::attribute_lacks;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::terminal_style::{print, print_aside};
use crate::cli::base::time_zone::{local_zone, time_ms};
use crate::cli::base::words::sentence;

/// Without a terminal, the progress is a line at this interval.
const PROGRESS_EVERY: Duration = Duration::from_secs(10);
/// A replica's clock that differs more from this one gets a warning.
const SKEW_MS_MAX: u64 = 300_000;
const GAP: &str =
    "records are damaged, or need a newer recovery code, so files may be missing or outdated";
const NEVER_FINISHED: &str =
    "the first backup had not finished, so the replica lacks files of the folder";
const UNFINISHED: &str =
    "an upload had not finished in this state, so its last changes are missing";
const BY_CHANGE: &str = "--changes lists its states, and --change NUMBER selects one";

pub fn recover(flags: &Flags, args: &RecoverArgs) -> Result<(), CliError> {
    let moment = moment(args)?;
    let choice = format!("{:?}", (&args.at, args.change));
    let earlier = args
        .dir
        .as_deref()
        .map(|dir| UnfinishedRecovery::read(dir).map_err(|error| unwritable(dir, &error)));
    let earlier = earlier.transpose()?.flatten();
    let Opened { mut replica, archive, destination, .. } =
        source::open(flags, &args.source, args.folder.as_deref(), args.dir.as_deref())?;
    if args.changes {
        return listing::changes(args, archive, &mut *replica);
    }
    let (folder, clock_ms) = (archive.folder, archive.summary.now_ms);
    if args.at.is_some() && clock_ms.abs_diff(unix_ms()) > SKEW_MS_MAX {
        print_aside(&format!(
            "warning: --at goes by the replica's clock, which now shows {}\n",
            shown_time(clock_ms)
        ));
    }
    if let Some((dir, earlier)) = args.dir.as_deref().zip(earlier.as_ref())
        && (earlier.folder != folder || earlier.choice != choice)
    {
        return Err(unwritable(
            dir,
            &io::Error::other("it is not empty: another recovery has begun there"),
        ));
    }
    let moment = earlier.as_ref().and_then(|earlier| earlier.change).map_or(moment, Moment::Change);
    let mut recovery = archive.state(&mut *replica, moment).map_err(|error| {
        let remedy = match error {
            RecoveryError::TooEarly(oldest_ms) => {
                &format!("its oldest state is of {}", shown_time(oldest_ms))
            }
            RecoveryError::Undated | RecoveryError::NoSuchChange(_) => BY_CHANGE,
            _ => "",
        };
        unreadable(&args.source, error, remedy)
    })?;
    let mut tally = count(args, &recovery)?;
    if args.list {
        let verdict = verdict(&recovery, &tally);
        return listing::files(args, &recovery, verdict.is_ok()).and(verdict);
    }
    if let Some(dir) = args.dir.as_deref().filter(|_| !args.dry_run) {
        let change = (recovery.is_whole && recovery.is_dated).then_some(recovery.change);
        let note =
            UnfinishedRecovery { folder, change, choice, paths: format!("{:?}", args.paths) };
        let mut tree = RecoveredTree::create(dir).map_err(|error| unwritable(dir, &error))?;
        tree.resumes = earlier.is_some();
        note.leave(dir, earlier.as_ref()).map_err(|error| unwritable(dir, &error))?;
        tree.on_progress = progress(tally.bytes);
        tally = fetch(args, dir, tree, &mut recovery, &mut *replica)?;
        if earlier.as_ref().is_some_and(|earlier| earlier.change.is_none()) {
            name_leftovers(dir, &recovery, &mut tally).map_err(|error| unwritable(dir, &error))?;
        }
        let has_all = args.paths.is_empty() || earlier.is_none_or(|old| old.paths == note.paths);
        let is_complete = has_all && recovery.is_whole && tally.failed == 0;
        let is_wanted = |path: &str| is_below_any(path, &args.paths);
        tally.attributes = finish_recovery(dir, &recovery, is_wanted, is_complete)
            .map_err(|error| unwritable(dir, &error))?;
    }
    report(args, &recovery, &tally, destination.as_deref())
}

fn moment(args: &RecoverArgs) -> Result<Moment, CliError> {
    let Some(text) = &args.at else {
        return Ok(args.change.map_or(Moment::Latest, Moment::Change));
    };
    let at_ms = time_ms(text)?;
    Ok(Moment::Time { at_ms, now_ms: unix_ms() })
}

/// Counts the wanted files. Fails if a `--path` matches nothing.
fn count(args: &RecoverArgs, recovery: &Recovery) -> Result<RecoveryTally, CliError> {
    let mut tally = RecoveryTally::default();
    let mut unmatched = Vec::from_iter(args.paths.chunks(1));
    for (path, stored) in recovery.paths().filter(|(path, _)| is_below_any(path, &args.paths)) {
        unmatched.retain(|wanted| !is_below_any(&path, wanted));
        tally.files += u64::from(stored.entry.kind.has_content());
        tally.bytes += stored.entry.kind.bytes();
        if stored.entry.kind.bytes() > 0 && stored.content().is_none() {
            tally.failed += 1;
            tally.failures.push((path.to_string(), "a member has found it damaged".into()));
        }
    }
    let Some([path]) = unmatched.first() else { return Ok(tally) };
    verdict(recovery, &tally)?;
    let why = format!("this state has no {}", path.display());
    Err(unreadable(&args.source, why, "--list shows its files, and --changes when a path existed"))
}

fn progress(total: u64) -> Box<dyn FnMut(u64) + Send> {
    let style =
        ProgressStyle::with_template("{bar:24} {binary_bytes} of {binary_total_bytes}, {eta} left");
    // It is cleared when it is dropped.
    let bar = ProgressBar::new(total).with_style(style.expect("a valid template"));
    let mut shown = Instant::now();
    Box::new(move |bytes| {
        bar.inc(bytes);
        if shown.elapsed() >= PROGRESS_EVERY && bar.is_hidden() {
            shown = Instant::now();
            print_aside(&format!("{} of {}\n", size(bar.position()), size(total)));
        }
    })
}

fn fetch(
    args: &RecoverArgs,
    dir: &Path,
    mut tree: RecoveredTree,
    recovery: &mut Recovery,
    replica: &mut dyn ReplicaConversation,
) -> Result<RecoveryTally, CliError> {
    let written = tree
        .receive(|target| recovery.write(replica, target, |path| is_below_any(path, &args.paths)));
    written.map_err(|error| {
        unreadable(&args.source, error, "repeat this command; it goes on where it has stopped")
    })?;
    tree.finish().map_err(|error| unwritable(dir, &error))
}

/// An attempt that lacked records may have written files that this state does not have.
fn name_leftovers(dir: &Path, recovery: &Recovery, tally: &mut RecoveryTally) -> io::Result<()> {
    let specials = recovery.attributes(|_| true).filter(|one| one.attributes.is_special());
    let paths = recovery.paths().map(|(path, _)| path).chain(specials.map(|one| one.path));
    for path in UnfinishedRecovery::leftovers(dir, paths)? {
        let why = "it is not part of this state; move it away";
        tally.failed += 1;
        tally.failures.push((path.display().to_string(), why.into()));
    }
    Ok(())
}

fn unwritable(dir: &Path, error: &io::Error) -> CliError {
    let remedy = match error.kind() {
        io::ErrorKind::StorageFull => "make room, and repeat this command",
        _ => "choose a new or empty directory with enough room",
    };
    CliError::new(
        Exit::Failed,
        format!("cannot recover into {}", dir.display()),
        error.to_string(),
        remedy,
    )
}

/// A time rounded up, so that `--at` selects the state that it names.
fn shown_time(ms: u64) -> String {
    local_time(ms.saturating_add(999).cast_signed(), &local_zone())
}

/// `destination`: that of the disk from which it was recovered.
fn report(
    args: &RecoverArgs,
    recovery: &Recovery,
    tally: &RecoveryTally,
    destination: Option<&Path>,
) -> Result<(), CliError> {
    let unvouched = recovery.unvouched().filter(|path| is_below_any(path, &args.paths));
    let unvouched = Vec::from_iter(unvouched.map(|path| path.to_string()));
    if !unvouched.is_empty() {
        let paths = sentence(&first_few(&unvouched));
        print_aside(&format!(
            "warning: a device that was removed has last written or deleted {paths}; if it was stolen, use --at with an earlier time\n"
        ));
    }
    let lacks = tally.attributes.lacks.iter().map(|(path, lack)| (&**path, &**lack));
    if tally.attributes.lacking > 0 {
        print_aside(&format!("warning: {}", attribute_lacks(tally.attributes.lacking, lacks)));
    }
    let verdict = verdict(recovery, tally);
    let found = format!(
        "{} ({}), last changed {}",
        quantity(tally.files, "file"),
        size(tally.bytes),
        shown_time(recovery.changed_ms)
    );
    let dir = args.dir.as_ref().filter(|_| !args.dry_run).map(|dir| in_shell(dir.display()));
    print(&match dir {
        _ if args.json => {
            let mut json = serde_json::json!(tally);
            json["change"] = recovery.change.into();
            json["changed_ms"] = recovery.changed_ms.into();
            json["by_removed_devices"] = unvouched.len().into();
            json["complete"] = verdict.is_ok().into();
            format!("{json:#}\n")
        }
        None => format!("would recover {found}\n"),
        Some(dir) if verdict.is_err() || !args.paths.is_empty() => {
            format!("recovered {found}, into {dir}\n")
        }
        Some(dir) if let Some(disk) = destination => format!(
            "recovered {found}, into {dir}\nto go on with this backup: {KITH} backup {dir} {}\n",
            in_shell(std::path::absolute(disk).as_deref().unwrap_or(disk).display())
        ),
        Some(dir) => format!(
            "recovered {found}, into {dir}\nto go on with this replica, join its network as an admin (docs/replicas.md), \
             and run: {KITH} folder rejoin REPLICA {dir}\n"
        ),
    })?;
    verdict
}

/// Fails unless the result is certainly complete.
fn verdict(recovery: &Recovery, tally: &RecoveryTally) -> Result<(), CliError> {
    let undated =
        "a clock was wrong or a record is missing, so this may not be the state of that time";
    let doubts = [
        (recovery.is_whole, GAP),
        (recovery.is_dated, undated),
        (recovery.was_ever_finished, NEVER_FINISHED),
        (recovery.is_finished || !recovery.was_ever_finished, UNFINISHED),
    ]
    .into_iter();
    let mut reasons =
        Vec::from_iter(doubts.filter(|(holds, _)| !holds).map(|(_, why)| why.to_owned()));
    reasons.extend(tally.failures.iter().map(|(path, why)| format!("{path}: {why}")));
    if reasons.is_empty() {
        return Ok(());
    }
    let remedy = if !recovery.is_dated {
        BY_CHANGE
    } else if recovery.is_whole && tally.failed == 0 {
        "look for the other files on a device that had the folder"
    } else if recovery.is_whole {
        "repeat this into an empty directory, or with a better copy; --at with an earlier time may find older versions"
    } else {
        "repeat this with the latest recovery code or a better copy; --at with an earlier time may find older versions"
    };
    Err(CliError::new(Exit::Failed, "the recovery is incomplete", String::new(), remedy)
        .because(reasons))
}
