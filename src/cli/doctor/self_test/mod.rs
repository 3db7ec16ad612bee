//! `kith doctor --self-test`: tries kith on a disk, with throwaway nodes that use only loopback.

mod disk;
mod node;
mod steps;
mod system;

use std::fs;
use std::io::{self, IsTerminal};
use std::path::Path;
use std::time::{Duration, Instant};

use kith_os::signals::Signals;
use kith_os::space::Space;
use kith_os::timeout::within;
use kith_os::{canonical, places, private};
use kith_store::folders::TEMPORARY_PREFIX;
use kith_text::program::KITH;
use kith_text::size;
use tempfile::TempDir;

use super::checks::{failed, ok, warning};
use super::{Check, Outcome, has_failure};
use crate::cli::base::client::repeat;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::print_note;

/// Maximum duration of one step. The whole test usually takes a few seconds.
const STEP_TIMEOUT: Duration = Duration::from_secs(25);
/// Windows can keep files open for a moment after their process has ended.
const RELEASED_WITHIN: Duration = Duration::from_secs(2);
/// With less free space, a full disk could look like a broken one.
const SPACE_MIN: u64 = 8 << 20;

/// Runs the self-test in a temporary directory below `dir`.
pub fn run(dir: &Path) -> Result<Vec<Check>, CliError> {
    if io::stderr().is_terminal() {
        print_note("testing; this can take half a minute");
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.and_then(|runtime| runtime.block_on(test(dir))).map_err(|error| {
        let what = format!("cannot run the self-test in {}", dir.display());
        CliError::new(Exit::Failed, what, error.to_string(), "")
    })
}

async fn test(dir: &Path) -> io::Result<Vec<Check>> {
    let begun = Instant::now();
    let mut signals = Signals::listen()?;
    let dir = canonical(dir)?;
    let files = scratch(&dir)?;
    // As in real use, the state is not on the disk of the folders.
    let state = scratch(&std::env::temp_dir()).map_err(|error| {
        io::Error::other(format!("the system's temporary directory is unusable: {error}"))
    })?;
    private::protect(state.path())?;
    let mut checks = system::checks();
    checks.extend(cloud(&dir));
    checks.extend(on_disk(files.path(), disk::all));
    if !has_failure(&checks) {
        let mut nodes = Vec::new();
        let has_finished = tokio::select! {
            // Ctrl-C also ends the nodes, which must not count as a failure.
            biased;
            _ = signals.next() => false,
            _ = steps::run(state.path(), files.path(), &mut nodes, &mut checks) => true,
        };
        for node in nodes {
            node.end().await?;
        }
        ensure(has_finished, "it was interrupted")?;
    }
    let seconds = begun.elapsed().as_secs_f64();
    checks.push(if has_failure(&checks) {
        warning("result", "the test stopped at the failure", "put this output in a bug report")
    } else {
        ok("result", format!("sync works in {}; the test took {seconds:.1} s", dir.display()))
    });
    checks.extend([files, state].into_iter().filter_map(remove));
    Ok(checks)
}

/// What will not work in a new folder. `own` is kith's directory in it, which only the daemon's user can test.
pub fn folder_warnings(dir: &Path, own: &Path) -> Vec<String> {
    let mut checks = Vec::from_iter(cloud(dir));
    match scratch(own) {
        Ok(files) => {
            checks.extend(on_disk(files.path(), disk::quick));
            checks.extend(remove(files));
        }
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
        Err(error) => checks.push(warning("disk", format!("cannot check the disk: {error}"), "")),
    }
    let describe = |check: Check| match check.result {
        Outcome::Ok => None,
        Outcome::Warning => Some(check.what),
        Outcome::Failed => Some(format!("{}; run {KITH} doctor --self-test there", check.what)),
    };
    checks.into_iter().filter_map(describe).collect()
}

/// A temporary directory that is not synced, even inside a folder.
fn scratch(dir: &Path) -> io::Result<TempDir> {
    let space = Space::at(dir)?;
    let missing = space.shortfall(SPACE_MIN);
    ensure(
        space.read_only || missing == 0,
        &format!("the test needs {} more free space", size(missing)),
    )?;
    tempfile::Builder::new().prefix(&format!("{TEMPORARY_PREFIX}test-")).tempdir_in(dir)
}

fn remove(dir: TempDir) -> Option<Check> {
    let removed = eventually(RELEASED_WITHIN, || Ok(fs::remove_dir_all(dir.path()).is_ok()));
    let error = removed.and_then(|is_gone| if is_gone { Ok(()) } else { dir.close() }).err()?;
    Some(warning("cleanup", format!("cannot delete the test files: {error}"), ""))
}

fn on_disk(dir: &Path, checks: fn(&Path) -> io::Result<Vec<Check>>) -> Vec<Check> {
    let dir = dir.to_owned();
    let checks =
        within(STEP_TIMEOUT, move || checks(&dir)).unwrap_or(Err(io::ErrorKind::TimedOut.into()));
    checks.unwrap_or_else(|error| vec![judged("disk", "the disk answers", Err(error))])
}

fn cloud(dir: &Path) -> Option<Check> {
    let provider = places::cloud_provider(dir)?;
    let what =
        format!("files here may be placeholders of {provider}, and syncing downloads all of them");
    Some(warning("cloud", what, format!("use a directory outside {provider}")))
}

/// The check for a statement that must be true.
fn judged(name: &'static str, expected: &str, result: io::Result<()>) -> Check {
    match result {
        Ok(()) => ok(name, expected),
        Err(error) => failed(name, format!("expected that {expected}: {error}"), ""),
    }
}

fn ensure(holds: bool, otherwise: &str) -> io::Result<()> {
    if holds { Ok(()) } else { Err(io::Error::other(otherwise)) }
}

/// Bytes without zeros, whose period divides no block size.
fn sample(bytes: usize) -> Vec<u8> {
    let mut all = Vec::from_iter(1..=251).repeat(bytes.div_ceil(251));
    all.truncate(bytes);
    all
}

/// Whether a condition comes true within this time.
fn eventually(time: Duration, mut holds: impl FnMut() -> io::Result<bool>) -> io::Result<bool> {
    repeat(time, || Ok(holds()?.then_some(()))).map(|found| found.is_some())
}
