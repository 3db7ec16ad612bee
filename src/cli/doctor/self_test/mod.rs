//! `kith doctor --self-test`: tries kith on a disk, with throwaway nodes that use only loopback.

mod disk;
mod node;
mod steps;
mod system;

use std::io;
use std::path::Path;
use std::time::Duration;

use tempfile::TempDir;

use super::checks::{failed, ok, warning};
use super::{Check, Outcome};
use crate::cli::client::repeat;
use crate::cli::error::{CliError, Exit};
use crate::os::signals::Signals;
use crate::os::timeout::within;
use crate::os::{canonical, places};
use crate::store::folders::TEMPORARY_PREFIX;
use crate::text::program::KITH;

/// Maximum duration of one step. The whole test usually takes a few seconds.
const STEP_TIMEOUT: Duration = Duration::from_secs(25);

/// Runs the self-test in a temporary directory below `dir`.
pub fn run(dir: &Path) -> Result<Vec<Check>, CliError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.and_then(|runtime| runtime.block_on(test(dir))).map_err(|error| {
        let what = format!("cannot run the self-test in {}", dir.display());
        CliError::new(
            Exit::Failed,
            what,
            error.to_string(),
            "name a directory that you can write to",
        )
    })
}

async fn test(dir: &Path) -> io::Result<Vec<Check>> {
    let mut signals = Signals::listen()?;
    let dir = canonical(dir)?;
    let files = scratch(&dir)?;
    // As in real use, the state is not on the disk of the folders.
    let state = scratch(&std::env::temp_dir())?;
    let mut checks = system::checks();
    checks.extend(cloud(&dir));
    checks.extend(on_disk(files.path(), disk::all));
    if checks.iter().all(|check| check.result != Outcome::Failed) {
        let mut nodes = Vec::new();
        tokio::select! {
            _ = steps::run(state.path(), files.path(), &mut nodes, &mut checks) => {}
            _ = signals.next() => checks.push(failed("self-test", "it was interrupted", "")),
        }
        for node in nodes {
            node.end().await?;
        }
    }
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
    tempfile::Builder::new().prefix(&format!("{TEMPORARY_PREFIX}test-")).tempdir_in(dir)
}

fn remove(dir: TempDir) -> Option<Check> {
    dir.close()
        .err()
        .map(|error| warning("cleanup", format!("cannot delete the test files: {error}"), ""))
}

fn on_disk(dir: &Path, checks: fn(&Path) -> io::Result<Vec<Check>>) -> Vec<Check> {
    let dir = dir.to_owned();
    let checks =
        within(STEP_TIMEOUT, move || checks(&dir)).unwrap_or(Err(io::ErrorKind::TimedOut.into()));
    checks.unwrap_or_else(|error| vec![judged("disk", "the disk answers", Err(error))])
}

fn cloud(dir: &Path) -> Option<Check> {
    let provider = places::cloud_provider(dir)?;
    let what = format!(
        "this directory is in {provider}, whose files may be placeholders; kith needs all of them on the disk"
    );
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
