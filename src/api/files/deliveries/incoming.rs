//! The files that were sent to this node: the tickets in its messages, with the state of each delivery.

use std::collections::{BTreeMap, BTreeSet};

use kith_actors::messages::{DeliveryFilter, LettersWanted};
use kith_mail::order::in_written_order;
use kith_mesh::NodeId;
use kith_pieces::deliveries::{
    DeliveryObstacle, DeliveryOutcome, DeliveryRecord, DeliveryRow, DeliveryState, HoldingState,
    LISTED_MS,
};
use kith_pieces::rows::Bottleneck;
use kith_pieces::ticket::Ticket;
use kith_store::unix_ms;

use super::tickets::{UNREADABLE, tickets_from};
use super::{OtherEnds, holding};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::shapes::{HexFile, HexId, HexLetter};
use crate::base::state::tickets::SentTicket;
use crate::files::shapes::deliveries::Delivery;
use crate::messages::routes::done;

pub(super) async fn list(
    context: &ApiContext,
    which: DeliveryFilter,
    rows: &[(DeliveryRow, u64)],
) -> Result<Vec<Delivery>, Failure> {
    let tickets = recent_tickets(context, which.with).await?;
    let senders = OtherEnds::of(context, tickets.iter().map(|sent| sent.from)).await?;
    let rows: BTreeMap<_, _> = rows.iter().map(|(row, _)| (row.key, row)).collect();
    let pieces = context.pieces();
    let complete = pieces.files.iter().filter(|file| !file.unfinished);
    let complete: BTreeSet<_> = complete.map(|file| file.row.file).collect();
    let running = pieces.transfers.iter().map(|transfer| &transfer.row);
    let running = running.filter(|row| !row.share && !row.phase.is_over());
    let running: BTreeMap<_, _> = running.map(|row| (row.file, row)).collect();
    let mut files = Vec::new();
    let last = BTreeMap::from_iter(
        tickets.iter().map(|sent| ((sent.from, sent.name.clone()), sent.message)),
    );
    for sent in tickets.into_iter().filter(|sent| which.message.is_none_or(|id| id == sent.message))
    {
        let from = senders.get(&sent.from);
        let Ticket { file, bytes, .. } = sent.ticket;
        let row = rows.get(&sent.key());
        let held = row.is_some_and(|row| row.record.is_held());
        let hold = row.and_then(|row| row.record.hold);
        let download = running.get(&Some(file));
        let state = match row {
            Some(row) => row.state,
            // Without an offer from the sender, only the list of files tells.
            None if complete.contains(&file) => DeliveryState::Received,
            None if download.is_some_and(|row| row.bottleneck != Bottleneck::Holders) => {
                DeliveryState::Transferring
            }
            None => DeliveryState::Waiting,
        };
        let (state, why) = match (state, row) {
            (DeliveryState::Waiting | DeliveryState::Failed, _) if from.removed && !held => {
                (DeliveryState::Failed, from.was_removed())
            }
            (DeliveryState::Failed, Some(row)) => (state, why_failed(&row.record)),
            (DeliveryState::Waiting, _) if !from.online && !held => (state, from.absence.clone()),
            (DeliveryState::Waiting, _) => (
                state,
                hold.and_then(|hold| holding::describe(hold, "this device")).unwrap_or_default(),
            ),
            _ => (state, String::new()),
        };
        let bytes_done = match state {
            DeliveryState::Received => bytes,
            _ => download.map_or(0, |row| row.bytes_done),
        };
        let has_changed =
            row.is_some_and(|row| row.record.obstacle == Some(DeliveryObstacle::Changed));
        files.push(Delivery {
            held,
            arriving: from.online && hold == Some(HoldingState::Fetching) && !state.is_over(),
            superseded: has_changed
                && !held
                && last.get(&(sent.from, sent.name.clone())) != Some(&sent.message),
            with: HexId(sent.from),
            label: from.label,
            online: from.online,
            removed: from.removed,
            message: HexLetter(sent.message),
            at_ms: sent.received_ms,
            file_id: HexFile(file),
            name: sent.name,
            bytes,
            bytes_done,
            state,
            why,
            refused: row.is_some_and(|row| row.record.refused),
            ticket: Some(sent.ticket.to_string()),
        });
    }
    Ok(files)
}

fn why_failed(record: &DeliveryRecord) -> String {
    match (record.obstacle.filter(|_| !record.is_held()), record.outcome) {
        (Some(obstacle), _) => obstacle.as_str().into(),
        (None, Some(DeliveryOutcome::Failed)) => record.problem.clone(),
        (None, _) => "the download was stopped".into(),
    }
}

/// The tickets in recent messages, oldest first. Those of one sender are in the order in which they were sent.
pub(super) async fn recent_tickets(
    context: &ApiContext,
    with: Option<NodeId>,
) -> Result<Vec<SentTicket>, Failure> {
    let since_ms = unix_ms().saturating_sub(LISTED_MS);
    let listed = context.ask(LettersWanted { with, limit: 1 }).await?;
    let conversations = done(UNREADABLE, listed)?.conversations;
    let recent = conversations.iter().filter(|with| with.received > 0 && with.last_ms >= since_ms);
    let mut tickets = Vec::new();
    for talk in recent {
        tickets.extend(tickets_from(context, talk.with, talk.received, since_ms).await?);
    }
    tickets.sort_by_key(|sent| sent.received_ms);
    Ok(in_written_order(tickets, |sent| Some((sent.from, sent.order))))
}
