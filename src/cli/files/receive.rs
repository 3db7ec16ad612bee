//! `receive`: downloads the files whose tickets have arrived in messages.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use kith_api::pieces::AHEAD;
use kith_api::shapes::{AskReceive, Begun, Came, Delivery, HexFile, HexId, HexLetter, Transfer};
use kith_api::{attachments, op};
use kith_pieces::deliveries::DeliveryState;
use kith_text::program::KITH;
use kith_text::size;
use kith_text::typed::folded;
use serde::Serialize;

use super::args::{Follow, Progress, ReceiveArgs};
use super::table;
use crate::cli::base::client::Client;
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::layout::{Column, Table};
use crate::cli::base::output::{json, print_note};
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::words::sentence;
use crate::cli::messages::acknowledge;
use crate::cli::messages::conversations::deliveries;

/// How long to wait for a sender that is online, but cannot be reached. The daemon gives up sooner on a sender that is
/// connected.
const UNREACHABLE: Duration = Duration::from_secs(40);
/// How often a download without progress checks whether its sender is still online, milliseconds.
const POLL_MS: u64 = 1000;
/// Maximum size of the downloads that run together.
const AHEAD_BYTES: u64 = 64 << 20;

/// A file in `receive --list --json`.
#[derive(Serialize)]
struct ListedFile<'a> {
    name: &'a str,
    bytes: u64,
    from: HexId,
    label: &'a str,
    message: HexLetter,
    file_id: HexFile,
    ticket: Option<&'a str>,
    state: DeliveryState,
    why: &'a str,
}

impl<'a> From<&'a Delivery> for ListedFile<'a> {
    fn from(file: &'a Delivery) -> ListedFile<'a> {
        ListedFile {
            name: &file.name,
            bytes: file.bytes,
            from: file.with,
            label: &file.label,
            message: file.message,
            file_id: file.file_id,
            ticket: file.ticket.as_deref(),
            state: file.state,
            why: &file.why,
        }
    }
}

#[derive(Serialize)]
struct ListOutput<'a> {
    files: Vec<ListedFile<'a>>,
}

/// Runs `receive`. A failed download does not stop the others.
pub fn receive(flags: &Flags, args: &ReceiveArgs, style: TerminalStyle) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let all = deliveries(&client, args.from.as_deref())?;
    let waiting = unreceived(&all.incoming);
    if args.json && (args.list || waiting.is_empty()) {
        let files = waiting.into_iter().map(ListedFile::from).collect();
        return print(&json(ListOutput { files }, true)?);
    }
    if waiting.is_empty() {
        return print("no files are waiting\n");
    }
    if args.list {
        return print(&list(&waiting, style));
    }
    let out = directory(args.out.as_deref(), all.download_dir.is_some())?;
    let into = out.as_ref().or(all.download_dir.as_ref()).map_or(".", String::as_str);
    let follow = Follow { progress: args.progress, json: args.json, ..Follow::default() };
    super::interrupt_says(&follow, Default::default());
    let waiting = in_order(waiting, args.force);
    let in_json = args.progress == Progress::Json;
    let mut failed = false;
    let senders: BTreeSet<_> = waiting.iter().map(|(file, _)| file.with.0).collect();
    let (mut waiting, mut running) = (waiting.into_iter().peekable(), VecDeque::new());
    loop {
        while let Some((file, force)) = waiting.next_if(|(next, _)| may_begin(next, &running)) {
            if let Some(error) = absent_sender(file) {
                error.in_json(in_json).report();
                failed = true;
                continue;
            }
            let ask = AskReceive {
                from: file.with,
                message: file.message,
                ticket: file.ticket.clone().unwrap_or_default(),
                out: out.clone(),
                force,
            };
            running.push_back((file, client.call(&op::receive_file(&ask))));
        }
        let Some((file, begun)) = running.pop_front() else { break };
        if let Err(error) = begun.and_then(|begun| download(&client, file, &begun, &follow)) {
            failed |= report_failure(&client, file, error, into, in_json)?;
        }
    }
    // Scripts expect to find the messages in `inbox` afterwards.
    if style.is_for_people()
        && let Err(error) = senders.into_iter().try_for_each(|id| mark_read(&client, HexId(id)))
    {
        // The files are there, so this is no reason to fail.
        error.in_json(in_json).report();
    }
    if failed { Err(CliError::silent(Exit::Failed)) } else { Ok(()) }
}

/// The files in the order of their downloads, each with whether it may overwrite. Of files with
/// the same name, only the last may, and it goes first. So none overwrites another.
fn in_order(waiting: Vec<&Delivery>, force: bool) -> Vec<(&Delivery, bool)> {
    let mut names = BTreeSet::new();
    let backwards = waiting.into_iter().rev();
    let mut files =
        Vec::from_iter(backwards.map(|file| (file, force && names.insert(folded(&file.name)))));
    files.reverse();
    // Failed files are tried last, because their senders may take a while to refuse them.
    files.sort_by_key(|(file, overwrites)| (!overwrites, file.state == DeliveryState::Failed));
    files
}

/// Whether a download may begin beside the running ones. Large files gain nothing from that, and
/// files with the same name keep their order.
fn may_begin<T>(next: &Delivery, running: &VecDeque<(&Delivery, T)>) -> bool {
    let bytes = running.iter().fold(next.bytes, |sum, (file, _)| sum.saturating_add(file.bytes));
    let name = folded(&next.name);
    running.is_empty()
        || running.len() < AHEAD
            && bytes <= AHEAD_BYTES
            && running.iter().all(|(file, _)| folded(&file.name) != name)
}

/// Says why a file was not received. Returns whether that is a failure of the command.
fn report_failure(
    client: &Client,
    file: &Delivery,
    error: CliError,
    into: &str,
    in_json: bool,
) -> Result<bool, CliError> {
    if matches!(error.exit(), Exit::NoDaemon | Exit::Done) {
        return Err(error);
    }
    let skip = |note: String| {
        if !in_json {
            print_note(&note);
        }
        Ok(false)
    };
    let error = match current(client, file)?.filter(|now| now.refused) {
        Some(now) if now.superseded => {
            return skip(format!("skipped an earlier {}: {}", now.name, now.why));
        }
        // Only the sender can mend this, so it is an error just once.
        Some(now) if file.refused => return skip(format!("skipped {}: {}", now.name, now.why)),
        Some(now) if now.online => {
            let remedy = format!("ask {} to send it again", table::other_end(file));
            cannot_receive(file, now.why, &remedy)
        }
        _ => {
            let (exit, why, remedy) = error.words();
            CliError::new(exit, format!("cannot receive {} into {into}", file.name), why, &remedy)
        }
    };
    error.in_json(in_json).report();
    Ok(true)
}

/// Marks a sender's recent messages as read if they have nothing but files that are received.
fn mark_read(client: &Client, from: HexId) -> Result<(), CliError> {
    let sender = from.0.to_string();
    let mut complete = BTreeMap::new();
    for file in deliveries(client, Some(&sender))?.incoming {
        *complete.entry(file.message.0).or_insert(true) &= file.state == DeliveryState::Received;
    }
    let messages = client.call(&op::conversation(&sender))?.letters;
    let done = messages
        .iter()
        .filter(|message| !message.sent && !message.read)
        .filter(|message| complete.get(&message.id.0) == Some(&true))
        .filter(|message| message.text.as_deref().is_some_and(attachments::has_only_files));
    acknowledge(client, done.map(|message| Came { id: message.id, from }))
}

/// The present state of an incoming file; None if its message was deleted.
fn current(client: &Client, file: &Delivery) -> Result<Option<Delivery>, CliError> {
    let request = op::deliveries().with("with", file.with.0).with("message", file.message.0);
    let files = client.call(&request)?.incoming;
    Ok(files.into_iter().find(|now| now.file_id == file.file_id))
}

/// The files that are not received. One that a sender has sent several times counts once, with its last message.
pub fn unreceived(incoming: &[Delivery]) -> Vec<&Delivery> {
    let mut seen = BTreeSet::new();
    let last = incoming.iter().rev().filter(|file| seen.insert((file.with.0, file.file_id)));
    let mut files: Vec<_> = last.filter(|file| file.state != DeliveryState::Received).collect();
    files.retain(|file| !(file.refused && file.superseded));
    files.reverse();
    files
}

/// The error for a file whose sender is offline or removed.
fn absent_sender(file: &Delivery) -> Option<CliError> {
    if file.held {
        return None;
    }
    let sender = table::other_end(file);
    let drop = format!("drop the file: {KITH} messages delete {}", file.message.0.short());
    if file.removed {
        let why = format!("{sender} was removed from the network, so the file cannot arrive");
        return Some(cannot_receive(file, why, &drop));
    }
    let remedy = format!("run {KITH} receive again when it is online, or {drop}");
    (!file.online).then(|| cannot_receive(file, format!("{sender} is offline"), &remedy))
}

/// Follows one download. It does not wait for a sender that is away, because that would hold up the other files.
fn download(
    client: &Client,
    file: &Delivery,
    begun: &Begun,
    follow: &Follow,
) -> Result<(), CliError> {
    let sender = table::other_end(file);
    let mut served_at = Instant::now();
    let mut patience = |now: &Transfer| {
        if !now.unheld {
            served_at = Instant::now();
            return Ok(POLL_MS);
        }
        let latest = current(client, file)?;
        if let Some(error) = latest.as_ref().filter(|now| now.removed).and_then(absent_sender) {
            return Err(error);
        }
        let why = if latest.is_some_and(|now| !now.online) {
            format!("{sender} is offline")
        } else if served_at.elapsed() >= UNREACHABLE {
            format!("{sender} cannot be reached")
        } else {
            return Ok(POLL_MS);
        };
        let remedy = format!("the download continues when it is back; {KITH} transfers shows it");
        Err(cannot_receive(file, why, &remedy))
    };
    super::until_downloaded(
        client,
        begun,
        (file.file_id.0, file.held || file.arriving),
        follow,
        &mut patience,
    )
}

fn cannot_receive(file: &Delivery, why: String, remedy: &str) -> CliError {
    CliError::new(Exit::Failed, format!("cannot receive {}", file.name), why, remedy)
}

/// The directory for the files, which is created if it is missing; None for the daemon's download directory. The sender
/// chooses the names, so the home directory is only used if it is asked for.
fn directory(out: Option<&Path>, has_download_dir: bool) -> Result<Option<String>, CliError> {
    let home = std::env::home_dir().and_then(|home| kith_os::canonical(&home).ok());
    let at_home = home.is_some() && home == kith_os::canonical(Path::new(".")).ok();
    let dir: PathBuf = match out {
        Some(out) => out.to_owned(),
        None if at_home && has_download_dir => return Ok(None),
        None if at_home => "Downloads".into(),
        None => ".".into(),
    };
    fs::create_dir_all(&dir).map_err(|error| {
        let what = format!("cannot use {}", dir.display());
        CliError::new(Exit::Failed, what, error.to_string(), "choose another directory with --out")
    })?;
    super::target(Some(&dir)).map(Some)
}

fn list(files: &[&Delivery], style: TerminalStyle) -> String {
    let columns = [
        Column::new("NAME").cut(12),
        Column::new("SIZE"),
        Column::new("FROM").cut(8),
        Column::new("MESSAGE"),
        Column::new("STATE").cut(16),
    ];
    let mut table = Table::new(&columns, style);
    for file in files {
        let cells = [
            sentence(&file.name),
            size(file.bytes),
            table::other_end(file),
            file.message.0.short(),
            table::delivery_state(file),
        ];
        table.row(cells.map(Into::into));
    }
    table.lines()
}
