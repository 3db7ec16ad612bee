//! `receive`: downloads the files whose tickets have arrived in messages.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::args::{Flags, Follow, ReceiveArgs};
use super::client::{Client, segment};
use super::error::{CliError, Exit};
use super::letters::json;
use super::table::{Column, Table, sentence};
use super::terminal_style::{TerminalStyle, print};
use super::{daemon, files};
use crate::api::requests::AskGet;
use crate::api::shapes::{
    Conversation, Correspondence, HexFile, HexId, HexLetter, Letters, NodeState, Peers, Pieces,
    Shaped,
};
use crate::pieces::FileId;
use crate::pieces::ticket::Ticket;
use crate::store::unix_ms;
use crate::text::program::KITH;
use crate::text::{escape, size};

/// How long a sent file counts as waiting.
const WAITING_MS: u64 = 30 * 24 * 3600 * 1000;
/// Maximum number of conversations that are searched, newest first.
const CONVERSATIONS_MAX: usize = 100;
/// Maximum number of messages that are searched in one conversation, newest first.
const MESSAGES_MAX: usize = 1000;

/// A file that was sent to this node and has not been downloaded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct WaitingFile {
    /// The name that the message gives; only for display.
    name: String,
    bytes: u64,
    from: HexId,
    label: String,
    message: HexLetter,
    file_id: HexFile,
    ticket: String,
}

#[derive(Serialize)]
struct ListOutput<'a> {
    files: &'a [WaitingFile],
}

/// Runs `receive`. A failed download does not stop the others.
pub fn receive(flags: &Flags, args: &ReceiveArgs, style: TerminalStyle) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let senders = match &args.from {
        Some(who) => vec![who.clone()],
        None => {
            recent_senders(&client.get::<Shaped<Letters>>("letters?limit=1")?.body.conversations)
        }
    };
    let waiting = waiting_files(&client, &senders)?;
    if args.json && (args.list || waiting.is_empty()) {
        return print(&json(ListOutput { files: &waiting }, true)?);
    }
    if waiting.is_empty() {
        return print("no files are waiting\n");
    }
    if args.list {
        return print(&list(&waiting, style));
    }
    let out = files::target(Some(&directory(args.out.as_deref())?))?;
    let follow = Follow { progress: args.progress, json: args.json, ..Follow::default() };
    files::interrupt_says(&follow, Default::default());
    let mut failed = 0;
    for file in &waiting {
        let ask = AskGet { ticket: file.ticket.clone(), out: Some(out.clone()), force: args.force };
        match check_available(&client, file)
            .and_then(|()| files::get_one(&client, &ask, file.file_id.0, &follow))
        {
            Ok(()) => {}
            Err(error) if matches!(error.exit(), Exit::NoDaemon | Exit::Done) => return Err(error),
            Err(error) => {
                error.report();
                failed += 1;
            }
        }
    }
    if failed == 0 { Ok(()) } else { Err(CliError::silent(Exit::Failed)) }
}

/// The ids of the nodes whose messages may carry waiting files.
pub fn recent_senders(conversations: &[Conversation]) -> Vec<String> {
    let since_ms = unix_ms().saturating_sub(WAITING_MS);
    let recent = conversations.iter().filter(|with| with.received > 0 && with.last_ms >= since_ms);
    recent.take(CONVERSATIONS_MAX).map(|with| with.with.0.to_string()).collect()
}

/// The files from these nodes that this node does not have.
pub fn waiting_files(client: &Client, senders: &[String]) -> Result<Vec<WaitingFile>, CliError> {
    let since_ms = unix_ms().saturating_sub(WAITING_MS);
    let mut sent = Vec::new();
    for who in senders {
        let path = format!("conversation/{}?limit={MESSAGES_MAX}", segment(who));
        sent.extend(sent_files(&client.get::<Shaped<Correspondence>>(&path)?.body, since_ms));
    }
    if sent.is_empty() {
        return Ok(sent);
    }
    let known = client.get::<Shaped<Pieces>>("pieces")?.body.pieces;
    let complete = known.iter().filter(|file| !file.unfinished);
    let mut seen: BTreeSet<FileId> = complete.map(|file| file.file_id.0).collect();
    sent.retain(|file| seen.insert(file.file_id.0));
    Ok(sent)
}

/// The files in the received messages of a conversation. Strangers' messages are left out.
fn sent_files(conversation: &Correspondence, since_ms: u64) -> Vec<WaitingFile> {
    let mut files = Vec::new();
    for message in &conversation.letters {
        if message.sent || message.request || message.at_ms < since_ms {
            continue;
        }
        let mut previous = "";
        for line in message.text.as_deref().unwrap_or_default().lines() {
            for ticket in Ticket::all_in(line) {
                // `send` writes "NAME (SIZE)" above each ticket.
                let name = previous.strip_suffix(&format!(" ({})", size(ticket.bytes)));
                files.push(WaitingFile {
                    name: name.map_or_else(|| ticket.file.short(), str::to_owned),
                    bytes: ticket.bytes,
                    from: conversation.with,
                    label: conversation.label.clone(),
                    message: message.id,
                    file_id: HexFile(ticket.file),
                    ticket: ticket.to_string(),
                });
            }
            previous = line;
        }
    }
    files
}

/// Fails if the sender is offline, because the download would wait for it and hold up the other files.
fn check_available(client: &Client, file: &WaitingFile) -> Result<(), CliError> {
    let peers = client.get::<Shaped<Peers>>("peers")?.body.peers;
    if peers.iter().any(|peer| peer.id == Some(file.from) && peer.state == NodeState::Alive) {
        return Ok(());
    }
    let remedy = format!(
        "run {KITH} receive again when it is online, or drop the file: {KITH} messages delete {}",
        file.message.0.short()
    );
    Err(CliError::new(
        Exit::Failed,
        format!("cannot receive {}", file.name),
        format!("{} is offline", file.label),
        &remedy,
    ))
}

/// The directory for the files, which is created if it is missing. The sender chooses the names, so the home directory
/// is only used if it is asked for.
fn directory(out: Option<&Path>) -> Result<PathBuf, CliError> {
    let home = std::env::home_dir().and_then(|home| crate::os::canonical(&home).ok());
    let dir = match out {
        Some(out) => out.to_owned(),
        None if home.is_some() && home == crate::os::canonical(Path::new(".")).ok() => {
            "Downloads".into()
        }
        None => ".".into(),
    };
    fs::create_dir_all(&dir).map_err(|error| {
        let what = format!("cannot use {}", dir.display());
        CliError::new(Exit::Failed, what, error.to_string(), "choose another directory with --out")
    })?;
    Ok(dir)
}

fn list(waiting: &[WaitingFile], style: TerminalStyle) -> String {
    let columns = [
        Column::new("NAME").cut(12),
        Column::new("SIZE"),
        Column::new("FROM").cut(8),
        Column::new("MESSAGE"),
    ];
    let mut table = Table::new(&columns, style);
    for file in waiting {
        table.row(
            [sentence(&file.name), size(file.bytes), escape(&file.label), file.message.0.short()]
                .map(Into::into),
        );
    }
    table.lines()
}
