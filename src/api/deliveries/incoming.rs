//! The files that were sent to this node: the tickets in its messages, with the state of each delivery.

use std::collections::{BTreeMap, BTreeSet};

use super::{OtherEnd, oldest_first};
use crate::actors::messages::{ConversationLetter, ConversationWanted, LettersWanted, Place};
use crate::api::answers::ask;
use crate::api::context::ApiContext;
use crate::api::failure::Failure;
use crate::api::letters::{INBOX_BYTES, done};
use crate::api::shapes::{Delivery, DeliveryState, HexFile, HexId, HexLetter};
use crate::mail::rows::InLetter;
use crate::mesh::NodeId;
use crate::pieces::deliveries::{DeliveryKey, DeliveryRecord, DeliveryRow, Direction, Outcome};
use crate::pieces::rows::Bottleneck;
use crate::pieces::ticket::Ticket;
use crate::store::unix_ms;
use crate::text::size;

/// How long an incoming file is listed.
const LISTED_MS: u64 = 30 * 24 * 3600 * 1000;
/// Maximum number of conversations that are searched, newest first.
const CONVERSATIONS_MAX: usize = 100;
/// Maximum number of messages that are searched in one conversation, newest first.
const MESSAGES_MAX: usize = 1000;

pub(super) async fn list(
    context: &ApiContext,
    with: Option<NodeId>,
    rows: &[(DeliveryRow, u64)],
) -> Result<Vec<Delivery>, Failure> {
    let letters = recent_letters(context, with).await?;
    let view = context.view();
    let rows: BTreeMap<_, _> = rows.iter().map(|(row, _)| (row.key, row)).collect();
    let pieces = context.pieces();
    let complete = pieces.files.iter().filter(|file| !file.unfinished);
    let complete: BTreeSet<_> = complete.map(|file| file.row.file).collect();
    let running = pieces.transfers.iter().map(|transfer| &transfer.row);
    let running = running.filter(|row| !row.share && !row.phase.is_over());
    let running: BTreeMap<_, _> = running.map(|row| (row.file, row)).collect();
    let mut files = Vec::new();
    for letter in &letters {
        for (name, ticket) in named_tickets(&String::from_utf8_lossy(&letter.body)) {
            let from = OtherEnd::of(&view, &letter.from);
            let Ticket { file, bytes, .. } = ticket;
            let direction = Direction::Incoming;
            let key = DeliveryKey { direction, peer: letter.from, file, message: letter.id.0 };
            let row = rows.get(&key);
            let download = running.get(&Some(file));
            let state = match row {
                Some(row) => row.state.into(),
                // Without an offer from the sender, only the list of files tells.
                None if complete.contains(&file) => DeliveryState::Received,
                None if download.is_some_and(|row| row.bottleneck != Bottleneck::Holders) => {
                    DeliveryState::Transferring
                }
                None => DeliveryState::Waiting,
            };
            let why = match (state, row) {
                (DeliveryState::Failed, Some(row)) => why_failed(&row.record),
                (DeliveryState::Waiting, _) if !from.online => format!("{} is offline", from.name),
                _ => String::new(),
            };
            let bytes_done = match state {
                DeliveryState::Received => bytes,
                _ => download.map_or(0, |row| row.bytes_done),
            };
            files.push(Delivery {
                with: HexId(letter.from),
                label: from.label,
                online: from.online,
                message: HexLetter(letter.id),
                at_ms: letter.received_ms,
                file_id: HexFile(file),
                name,
                bytes,
                bytes_done,
                state,
                why,
                refused: row.is_some_and(|row| row.record.refused),
                ticket: Some(ticket.to_string()),
            });
        }
    }
    Ok(oldest_first(files))
}

fn why_failed(record: &DeliveryRecord) -> String {
    match (record.obstacle, record.outcome) {
        (Some(obstacle), _) => obstacle.as_str().into(),
        (None, Some(Outcome::Failed)) => record.problem.clone(),
        (None, _) => "the download was stopped".into(),
    }
}

/// The recent messages to this node, oldest first for each sender. Strangers' messages are left out.
async fn recent_letters(
    context: &ApiContext,
    with: Option<NodeId>,
) -> Result<Vec<InLetter>, Failure> {
    let what = "cannot read the messages";
    let since_ms = unix_ms().saturating_sub(LISTED_MS);
    let listed =
        ask("courier", &context.services.letters, LettersWanted { with, limit: 1 }).await?;
    let conversations = done(what, listed)?.conversations;
    let recent = conversations.iter().filter(|with| with.received > 0 && with.last_ms >= since_ms);
    let mut letters = Vec::new();
    for conversation in recent.take(CONVERSATIONS_MAX) {
        let wanted = ConversationWanted {
            with: conversation.with,
            before: Place::END,
            limit: MESSAGES_MAX,
            bytes_max: INBOX_BYTES,
        };
        let page = done(what, ask("courier", &context.services.conversation, wanted).await?)?;
        for letter in page.letters.into_iter().rev() {
            if let ConversationLetter::Came(letter) = letter
                && !letter.request
                && letter.received_ms >= since_ms
                && !super::ticketed_files(&letter.body).is_empty()
            {
                letters.push(letter);
            }
        }
    }
    Ok(letters)
}

/// The tickets in a text, one for each file, with the names that the text gives them.
fn named_tickets(text: &str) -> Vec<(String, Ticket)> {
    let mut files = Vec::new();
    let mut seen = BTreeSet::new();
    let mut previous = "";
    for line in text.lines() {
        for ticket in Ticket::all_in(line).into_iter().filter(|ticket| seen.insert(ticket.file)) {
            // `send` writes "NAME (SIZE)" above each ticket.
            let name = previous.strip_suffix(&format!(" ({})", size(ticket.bytes)));
            files.push((name.map_or_else(|| ticket.file.short(), str::to_owned), ticket));
        }
        previous = line;
    }
    files
}
