//! The commands for files. This module has `share` and `get`, which start a transfer and wait for it.

pub mod args;
pub mod link;
mod pipe;
mod progress;
pub mod receive;
pub mod send;
pub mod table;
pub mod transfers;

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use kith_api::op;
use kith_api::pieces::AHEAD;
use kith_api::shapes::{AskGet, AskShare, Begun, HexFile, Kind, Shaped, ShareBegun, Transfer};
use kith_os::{canonical, names_directory, shell};
use kith_pieces::FileId;
use kith_pieces::rows::TransferPhase;
use kith_pieces::ticket::{PASTED_BYTES_MAX, Ticket};
use kith_text::program::KITH;
use kith_text::typed::decode;
use kith_text::{escape_to, in_shell, quantity};
use serde::Serialize;
use serde_json::Value;

use self::args::{Follow, Progress};
use self::progress::ProgressDisplay;
use crate::cli::base::client::{Client, wait_ms_until};
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output::pretty;
use crate::cli::base::terminal_style::print;
use crate::cli::base::{daemon, interrupt};

/// Maximum width of a path or a line, in columns.
const LINE_COLUMNS_MAX: usize = 4096;
const HASHING_SHOWN_EVERY: Duration = Duration::from_millis(250);

/// `node share --json`
#[derive(Serialize)]
pub(super) struct ShareOutput {
    ticket: String,
    file_id: HexFile,
    size: u64,
    pieces: u32,
    left_out: Vec<String>,
    replaced: Vec<HexFile>,
}

/// `node get --json`
#[derive(Serialize)]
struct GetOutput {
    file_id: HexFile,
    path: String,
    bytes: u64,
    verified: bool,
    seconds: f64,
    left_out: Vec<String>,
}

/// `node share PATH…`: a failure does not stop the other shares.
pub fn share(flags: &Flags, paths: &[PathBuf], follow: &Follow) -> Result<(), CliError> {
    let (mut named, mut troubles) = (Vec::new(), Vec::new());
    let paths = shell::expand_wildcards(paths);
    for path in &paths {
        match existing(path) {
            Ok(path) => named.push(path),
            Err(trouble) => troubles.push(trouble),
        }
    }
    if !named.is_empty() {
        let unsent = Arc::new(AtomicUsize::new(named.len()));
        match daemon::find(flags) {
            Ok(daemon) => {
                interrupt_says(follow, unsent.clone());
                share_all(&Client::to(daemon), named, follow, &unsent, &mut troubles);
            }
            Err(trouble) => troubles.push(trouble),
        }
    }
    all_of(paths.len(), troubles, follow)
}

/// Prints the errors of several shares, except the last one, which it returns. The returned error gets [`Exit::Failed`]
/// if the errors have different exit statuses, or if it is a usage error and other shares succeeded. It always keeps
/// [`Exit::NoDaemon`].
fn all_of(tried: usize, mut troubles: Vec<CliError>, follow: &Follow) -> Result<(), CliError> {
    let Some(last) = troubles.pop() else { return Ok(()) };
    let json = follow.progress == Progress::Json;
    let exit = last.exit();
    let alike = troubles.iter().all(|t| t.exit() == exit);
    let whole = alike && (troubles.len() + 1 == tried || exit != Exit::Usage);
    // If the daemon is gone, no further share is tried, so this is the last error.
    let exit = if whole || exit == Exit::NoDaemon { exit } else { Exit::Failed };
    for trouble in troubles {
        trouble.in_json(json).report();
    }
    Err(last.ending(exit).in_json(json))
}

/// Starts the shares, at most [`AHEAD`] at once, and waits for each. `unsent` counts those not yet started.
pub(super) fn share_all(
    client: &Client,
    paths: Vec<String>,
    follow: &Follow,
    unsent: &AtomicUsize,
    troubles: &mut Vec<CliError>,
) {
    let until = deadline(follow);
    let (mut paths, mut begun) = (paths.into_iter(), VecDeque::new());
    loop {
        while begun.len() < AHEAD
            && let Some(path) = paths.next()
        {
            match client.call(&op::share(&AskShare { path, to: None, plain: false })) {
                Ok(one) => begun.push_back(one),
                Err(trouble) if trouble.exit() == Exit::NoDaemon => return troubles.push(trouble),
                Err(trouble) => troubles.push(trouble),
            }
            unsent.fetch_sub(1, Ordering::Relaxed);
        }
        let Some(one) = begun.pop_front() else { return };
        match end_share(client, &one, follow, until) {
            Ok(()) => {}
            Err(trouble) if trouble.exit() == Exit::NoDaemon => return troubles.push(trouble),
            Err(trouble) => troubles.push(trouble),
        }
    }
}

fn end_share(
    client: &Client,
    begun: &ShareBegun,
    follow: &Follow,
    until: Option<Instant>,
) -> Result<(), CliError> {
    let awaited =
        Awaited { transfer: begun.transfer, kind: Kind::Share, file: None, is_held: false };
    let Some(done) = wait(client, &awaited, follow, &mut patient(until))? else { return Ok(()) };
    let done = shared(done)?;
    if follow.json {
        return json(done);
    }
    print(&format!("{}\n", done.ticket))
}

/// What `share --json` prints about a file.
pub(super) fn shared(done: Transfer) -> Result<ShareOutput, CliError> {
    let Transfer { bytes: size, pieces, left_out, replaced, .. } = done;
    match (done.ticket, done.file_id) {
        (Some(ticket), Some(file_id)) => {
            Ok(ShareOutput { ticket, file_id, size, pieces, left_out, replaced })
        }
        _ => Err(unsaid("the daemon reported the file as shared, but returned no ticket")),
    }
}

/// Shows the hashing of these paths, which the daemon has begun on its own, until `ended` wakes.
pub(super) fn show_hashing(
    client: &Client,
    paths: &[String],
    shown: &mut ProgressDisplay,
    ended: &Receiver<()>,
) -> Result<(), CliError> {
    let is_ours = |one: &&Transfer| {
        one.kind == Kind::Share && !one.phase.is_over() && paths.contains(&one.path)
    };
    while ended.recv_timeout(HASHING_SHOWN_EVERY) == Err(RecvTimeoutError::Timeout) {
        let transfers = client.call(&op::transfers())?.transfers;
        transfers.iter().find(is_ours).into_iter().for_each(|running| shown.tell(running));
    }
    Ok(())
}

/// Says what a share has left out and replaced.
pub(super) fn show_shared(done: &Transfer, shown: &mut ProgressDisplay) {
    shown.tell(done);
    show_notes(done, shown);
}

/// `node get TICKET`
pub fn get(
    flags: &Flags,
    ticket: &[String],
    out: Option<&Path>,
    force: bool,
    follow: &Follow,
) -> Result<(), CliError> {
    let done = get_it(flags, ticket, out, force, follow);
    done.map_err(|trouble| trouble.in_json(follow.progress == Progress::Json))
}

fn get_it(
    flags: &Flags,
    words: &[String],
    out: Option<&Path>,
    force: bool,
    follow: &Follow,
) -> Result<(), CliError> {
    let ticket = ticket(words)?;
    let ask = AskGet { ticket: ticket.to_string(), out: Some(target(out)?), force };
    let client = Client::to(daemon::find(flags)?);
    interrupt_says(follow, Arc::default());
    get_one(&client, &ask, ticket.file, follow)
}

/// The ticket from the arguments or from standard input. A ticket with line breaks that is pasted without quotes
/// becomes several arguments.
fn ticket(words: &[String]) -> Result<Ticket, CliError> {
    let what = "invalid ticket";
    let text = match words {
        [dash] if dash == "-" => pasted_in(io::stdin().lock()).map_err(|error| {
            let why = format!("cannot read standard input: {error}");
            CliError::usage(what, &why, &format!("pass it as an argument: {KITH} get TICKET"))
        })?,
        words => words.join("\n"),
    };
    let ticket = Ticket::pasted(&text).map_err(|error| {
        if let [file] = words
            && Path::new(file).is_file()
            && File::open(file).and_then(pasted_in).is_ok_and(|text| Ticket::pasted(&text).is_ok())
        {
            let why = format!("{file} is a file that contains a ticket");
            return CliError::usage(what, &why, &format!("{KITH} get - < {}", in_shell(file)));
        }
        let remedy = "copy the whole ticket again, as share printed it";
        CliError::usage(what, &error.to_string(), remedy)
    })?;
    // The last argument may be meant as the target path.
    if let [_, .., last] = words {
        let letters = text.chars().filter(|c| c.is_alphanumeric()).collect::<String>();
        let letters = letters.to_ascii_lowercase();
        if ![ticket.to_string(), ticket.file.to_string()].iter().any(|end| letters.ends_with(end)) {
            let why = format!("{last} is not part of the ticket");
            let remedy = &format!("to choose the destination, use {KITH} get TICKET --out PATH");
            return Err(CliError::usage(what, &why, remedy));
        }
    }
    Ok(ticket)
}

/// Reads a text that should contain a ticket. Stops one byte after the longest text that [`Ticket::pasted`] accepts.
fn pasted_in(from: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    from.take(PASTED_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    Ok(decode(&bytes).unwrap_or_else(|_| String::from_utf8_lossy(&bytes).into_owned()))
}

pub(super) fn get_one(
    client: &Client,
    ask: &AskGet,
    file: FileId,
    follow: &Follow,
) -> Result<(), CliError> {
    let until = deadline(follow);
    let begun = client.call(&op::get_file(ask))?;
    until_downloaded(client, &begun, (file, false), follow, &mut patient(until))
}

/// Waits until a download is verified, and prints its path.
pub(super) fn until_downloaded(
    client: &Client,
    begun: &Begun,
    (file, is_held): (FileId, bool),
    follow: &Follow,
    patience: Patience,
) -> Result<(), CliError> {
    let awaited = Awaited { transfer: begun.transfer, kind: Kind::Get, file: Some(file), is_held };
    let Some(done) = wait(client, &awaited, follow, patience)? else { return Ok(()) };
    let Some(file_id) = done.file_id.filter(|_| done.verified) else {
        return Err(unsaid("the daemon reported the download as done, but not as verified"));
    };
    if follow.json {
        return json(got(file_id, done));
    }
    let path = done.path;
    // Programs need the exact path. On a terminal the path is escaped, since it contains the name that a peer chose.
    match io::stdout().is_terminal() {
        true => print(&format!("{}\n", escape_to(&path, LINE_COLUMNS_MAX))),
        false => print(&format!("{path}\n")),
    }
}

fn got(file_id: HexFile, done: Transfer) -> GetOutput {
    let Transfer { path, bytes, verified, seconds, left_out, .. } = done;
    GetOutput { file_id, path, bytes, verified, seconds, left_out }
}

fn unsaid(why: &str) -> CliError {
    let remedy = "check that this program and the daemon have the same version";
    CliError::new(Exit::Internal, "cannot read the response", why.into(), remedy)
}

fn json(shape: impl Serialize) -> Result<(), CliError> {
    let value: Value = serde_json::to_value(Shaped::new(shape))
        .map_err(|error| unsaid(&format!("cannot encode it as JSON: {error}")))?;
    print(&pretty(&value))
}

pub(super) fn interrupt_says(follow: &Follow, unsent: Arc<AtomicUsize>) {
    if !follow.no_wait {
        let continues = format!(
            "stopped waiting; the transfer continues in the background: {KITH} transfers shows it, and \
             {KITH} transfers --stop NR stops it"
        );
        interrupt::says(move || match unsent.load(Ordering::Relaxed) {
            0 => continues.clone(),
            some => format!("{continues}\nnot started: the last {some} of the paths"),
        });
    }
}

/// When to stop waiting; `None` means never.
fn deadline(follow: &Follow) -> Option<Instant> {
    follow.timeout.map(|seconds| Instant::now() + Duration::from_secs(seconds.into()))
}

/// Decides how many milliseconds to wait for the next change of a running transfer, or gives up.
pub(super) type Patience<'a> = &'a mut dyn FnMut(&Transfer) -> Result<u64, CliError>;

/// The patience that lasts until a deadline.
fn patient(until: Option<Instant>) -> impl FnMut(&Transfer) -> Result<u64, CliError> {
    move |now| wait_ms_until(until).ok_or_else(|| too_long(now))
}

/// The transfer that a command waits for.
pub(super) struct Awaited {
    transfer: u64,
    kind: Kind,
    /// The expected file; `None` while the file is being hashed.
    file: Option<FileId>,
    /// Whether it is in the holding area.
    is_held: bool,
}

impl Awaited {
    /// Whether `now` is the awaited transfer. After a restart of the actors, another transfer may have its number.
    fn is(&self, now: &Transfer, first: Option<u64>) -> bool {
        let file = self.file.zip(now.file_id).is_none_or(|(wanted, is)| wanted == is.0);
        now.kind == self.kind && file && first.is_none_or(|since_ms| since_ms == now.since_ms)
    }

    fn lost(&self) -> CliError {
        let (what, remedy) = match self.kind {
            Kind::Share => (
                "share",
                format!("{KITH} pieces shows whether it is shared; if not, share it again"),
            ),
            Kind::Get => ("download", "run the same command again to resume".to_owned()),
        };
        let why = format!(
            "the daemon was restarted, and {} is now the number of a different transfer",
            self.transfer
        );
        CliError::new(Exit::Failed, format!("lost track of the {what}"), why, &remedy)
    }
}

/// Waits for the end of the transfer and shows its progress. With `--no-wait`, only prints the number of the transfer.
fn wait(
    client: &Client,
    awaited: &Awaited,
    follow: &Follow,
    patience: Patience,
) -> Result<Option<Transfer>, CliError> {
    let (transfer, kind) = (awaited.transfer, awaited.kind);
    if follow.no_wait {
        match follow.json {
            true => json(Begun { transfer })?,
            false => print(&format!("{transfer}\n"))?,
        }
        return Ok(None);
    }
    let mut shown = ProgressDisplay::new(follow.progress, kind)?;
    let last = until_over(client, awaited, patience, &mut shown);
    shown.end();
    let last = last?;
    show_notes(&last, &shown);
    let verb = if kind == Kind::Share { "share" } else { "download" };
    let what = match (last.name.as_str(), awaited.file) {
        ("", Some(file)) => format!("cannot {verb} file {}", file.short()),
        ("", None) => format!("cannot {verb} {}", last.path),
        (name, _) => format!("cannot {verb} {name}"),
    };
    match last.phase {
        TransferPhase::Failed => {
            // If some files could not be stored, a program may need both the result and the error.
            if follow.json
                && kind == Kind::Get
                && !last.left_out.is_empty()
                && let Some(file_id) = last.file_id
            {
                json(got(file_id, last.clone()))?;
            }
            Err(CliError::new(Exit::Failed, what, last.problem.unwrap_or_default(), ""))
        }
        TransferPhase::Stopped => {
            let why = format!("transfer {} was stopped", last.transfer);
            let remedy = "run the same command again to resume";
            Err(CliError::new(Exit::Failed, what, why, remedy))
        }
        _ => {
            shown.note(&summary(&last, awaited.is_held));
            Ok(Some(last))
        }
    }
}

fn show_notes(last: &Transfer, shown: &ProgressDisplay) {
    for line in &last.left_out {
        shown.note(&format!("skipped: {}", escape_to(line, LINE_COLUMNS_MAX)));
    }
    for old in &last.replaced {
        let old = old.0.short();
        shown.note(&format!(
            "the earlier version ({old}) is no longer shared; send the new ticket to anyone who has the old one"
        ));
    }
    for liar in last.sources.iter().filter(|s| s.lies > 0) {
        let who = liar.id.0.short();
        shown.note(&format!("{who} sent corrupt pieces ({}), which were discarded", liar.lies));
    }
}

fn summary(done: &Transfer, is_held: bool) -> String {
    let (size, seconds) = (kith_text::size(done.bytes), done.seconds);
    let but = if done.left_out.is_empty() { "" } else { ", without the skipped files" };
    let done = match done.kind {
        Kind::Share => format!("shared: {size}"),
        Kind::Get if is_held && done.bytes_received == 0 => {
            format!("verified: {size} from the holding area")
        }
        Kind::Get if done.bytes > 0 && done.bytes_received == 0 => {
            format!("verified: {size}, already present")
        }
        Kind::Get => {
            let peers = done.sources.iter().filter(|s| s.pieces > 0).count();

            format!("verified: {size} in {seconds:.1} s from {}", quantity(peers as u64, "device"))
        }
    };
    done + but
}

fn until_over(
    client: &Client,
    awaited: &Awaited,
    patience: Patience,
    shown: &mut ProgressDisplay,
) -> Result<Transfer, CliError> {
    let (mut wait_ms, mut since_ms) = (0, None);
    loop {
        let now = client.call(&op::transfer(awaited.transfer).with("wait_ms", wait_ms))?;
        if !awaited.is(&now, since_ms) {
            return Err(awaited.lost());
        }
        since_ms = Some(now.since_ms);
        shown.tell(&now);
        if now.phase.is_over() {
            return Ok(now);
        }
        wait_ms = patience(&now)?;
    }
}

fn too_long(now: &Transfer) -> CliError {
    let remedy = format!(
        "it continues in the background: {KITH} transfers shows it, and {KITH} transfers --stop {} stops it",
        now.transfer
    );
    CliError::new(Exit::TimedOut, "timed out", table::standing(now), &remedy)
}

/// The absolute path of a file or directory to share. A symbolic link is shared as a link. If the path ends with a
/// slash, the target of the link is shared, as with cp and rsync.
pub(super) fn existing(path: &Path) -> Result<String, CliError> {
    let what = format!("cannot share {}", path.display());
    let whole = if names_directory(path) { canonical(path) } else { whole(path) };
    let whole = whole.and_then(|whole| fs::symlink_metadata(&whole).map(|_| whole));
    let whole = whole.map_err(|error| {
        CliError::usage(&what, &error.to_string(), "give an existing file or directory")
    })?;
    text(whole, &what)
}

/// The absolute target of a download: an existing directory, or a new name in an existing directory.
pub(super) fn target(out: Option<&Path>) -> Result<String, CliError> {
    let out = out.unwrap_or(Path::new("."));
    let what = format!("cannot download to {}", out.display());
    if out.is_dir() {
        let here = canonical(out);
        let here = here.map_err(|error| CliError::usage(&what, &error.to_string(), ""))?;
        return text(here, &what);
    }
    let named_as_directory = names_directory(out);
    let missing = if named_as_directory { out } else { parent(out) };
    if named_as_directory || !missing.is_dir() {
        let why = format!("the directory {} does not exist", missing.display());
        let remedy = shell::make_directory(&in_shell(missing.display()));
        return Err(CliError::usage(&what, &why, &remedy));
    }
    let whole = whole(out).map_err(|error| CliError::usage(&what, &error.to_string(), ""))?;
    text(whole, &what)
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|p| !p.is_empty()).unwrap_or(Path::new("."))
}

/// The absolute path. If the last part is a link, it is not followed.
fn whole(path: &Path) -> io::Result<PathBuf> {
    match path.file_name() {
        Some(name) => Ok(canonical(parent(path))?.join(name)),
        None => canonical(path),
    }
}

/// The path as text for JSON. JSON only supports Unicode, so bytes that are not UTF-8 are encoded.
fn text(path: PathBuf, what: &str) -> Result<String, CliError> {
    path.into_os_string().into_string().or_else(|path| {
        kith_store::paths::to_text(path.as_ref()).map_err(|error| {
            let why = format!("{} is not valid UTF-8, and {error}", path.display());
            CliError::usage(what, &why, "rename it")
        })
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStrExt;
    use std::os::unix::fs::symlink;

    use super::*;

    /// A directory with a file, a directory, and a link to each.
    fn home() -> (tempfile::TempDir, PathBuf) {
        let home = tempfile::tempdir().unwrap();
        let real = fs::canonicalize(home.path()).unwrap();
        fs::write(real.join("file"), "x").unwrap();
        fs::create_dir(real.join("dir")).unwrap();
        symlink("file", real.join("link")).unwrap();
        symlink("dir", real.join("way")).unwrap();
        symlink("nowhere", real.join("dangling")).unwrap();
        (home, real)
    }

    #[test]
    fn what_is_shared_is_named_from_the_root_and_the_last_link_is_not_followed() {
        let (_home, at) = home();
        for (given, meant) in [
            ("file", "file"),
            ("dir/", "dir"),
            ("dir/.", "dir"),
            ("dir/../file", "file"),
            ("dir/..", ""),
            ("link", "link"),
            ("way", "way"),
            ("way/", "dir"),
            ("way/.", "dir"),
            ("dangling", "dangling"),
            ("way/../file", "file"),
        ] {
            let meant = at.join(meant).display().to_string();
            let meant = meant.trim_end_matches('/');
            assert_eq!(existing(&at.join(given)), Ok(meant.to_owned()), "{given}");
        }
        fs::write(at.join("dir/below"), "x").unwrap();
        let through = at.join("dir/below").display().to_string();
        assert_eq!(existing(&at.join("way/below")), Ok(through));
        for given in ["", "gone", "gone/file", "file/below"] {
            let given = if given.is_empty() { PathBuf::new() } else { at.join(given) };
            assert_eq!(existing(&given).unwrap_err().report(), Exit::Usage, "{given:?}");
        }
        let odd = at.join(std::ffi::OsStr::from_bytes(b"\xff"));
        fs::write(&odd, "x").unwrap();
        assert_eq!(existing(&odd), Ok(format!("{}/\u{f0ff}", at.display())));
    }

    #[test]
    fn the_same_number_with_another_beginning_is_another_transfer() {
        let now = Transfer::from(&kith_api::samples::fetching(8));
        let file = now.file_id.map(|file| file.0);
        let awaited = Awaited { transfer: 8, kind: Kind::Get, file, is_held: false };
        assert!(awaited.is(&now, None) && awaited.is(&now, Some(now.since_ms)));
        assert!(!awaited.is(&now, Some(now.since_ms - 1)));
        assert!(!Awaited { kind: Kind::Share, ..awaited }.is(&now, None));
        let trouble = |exit| CliError::new(exit, "", String::new(), "");
        let (failed, usage) = (trouble(Exit::Failed), trouble(Exit::Usage));
        let exit = |tried, troubles: &[&CliError]| {
            let troubles = troubles.iter().map(|t| (*t).clone()).collect();
            all_of(tried, troubles, &Follow::default()).err().map_or(Exit::Done, |t| t.exit())
        };
        assert_eq!(exit(2, &[]), Exit::Done);
        assert_eq!(exit(1, &[&usage]), Exit::Usage);
        assert_eq!(exit(2, &[&usage, &usage]), Exit::Usage);
        assert_eq!(exit(2, &[&usage]), Exit::Failed, "the other was shared");
        assert_eq!(exit(2, &[&usage, &failed]), Exit::Failed);
        assert_eq!(exit(3, &[&trouble(Exit::TimedOut)]), Exit::TimedOut);
        assert_eq!(exit(2, &[&usage, &trouble(Exit::NoDaemon)]), Exit::NoDaemon);
    }

    #[test]
    fn a_ticket_may_come_in_several_words_and_nothing_else_with_it() {
        let given = Ticket::from(FileId([7; 32]));
        let (text, id) = (given.to_string(), given.file.to_string());
        let (half, rest) = text.split_at(40);
        let read = |words: &[&str]| {
            let words = words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
            ticket(&words).map_err(|trouble| trouble.words().1)
        };
        for words in [
            &[text.as_str()][..],
            &[half, rest],
            &["ticket:", half, rest],
            &[&text, &text],
            &[&id[..30], &id[30..]],
        ] {
            assert_eq!(read(words), Ok(given.clone()), "{words:?}");
        }
        assert_eq!(read(&[&text, "films/"]).unwrap_err(), "films/ is not part of the ticket");
        assert!(read(&[half]).unwrap_err().contains("truncated"));
        let (_home, at) = home();
        let (file, other) = (at.join("mail.txt"), at.join("file"));
        fs::write(&file, format!("Hello,\r\n> {half}\r\n> {rest}\r\n")).unwrap();
        assert!(
            read(&[&file.display().to_string()]).unwrap_err().contains("that contains a ticket")
        );
        assert!(read(&[&other.display().to_string()]).unwrap_err().contains("invalid ticket"));
    }

    #[test]
    fn a_download_goes_into_a_directory_or_under_a_new_name() {
        let (_home, at) = home();
        for (given, meant) in [
            ("dir", "dir"),
            ("way", "dir"),
            ("dir/", "dir"),
            ("new", "new"),
            ("way/new", "dir/new"),
            ("file", "file"),
            ("dangling", "dangling"),
        ] {
            let meant = at.join(meant).display().to_string();
            assert_eq!(target(Some(&at.join(given))), Ok(meant), "{given}");
        }
        for given in ["gone/new", "new/", "file/new", "gone/"] {
            assert_eq!(target(Some(&at.join(given))).unwrap_err().report(), Exit::Usage, "{given}");
        }
        let here = fs::canonicalize(".").unwrap().display().to_string();
        assert_eq!(target(None), Ok(here));
    }
}
