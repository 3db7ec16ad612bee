//! The files that this node has sent.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use kith_actors::messages::{DeliveriesWanted, DeliveryFilter, LetterWanted};
use kith_mail::LetterId;
use kith_mail::rows::{LetterState, OutLetter};
use kith_mesh::record::LIST_TAG;
use kith_pieces::FileId;
use kith_pieces::deliveries::{
    DeliveryDirection, DeliveryOutcome, DeliveryRow, DeliveryState, HoldingState,
};

use super::{OtherEnd, OtherEnds, holding};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::shapes::{HexFile, HexId, HexLetter};
use crate::files::shapes::deliveries::Delivery;
use crate::messages::routes::done;

/// Maximum number of received files in `GET transfers`.
const RECENT_MAX: usize = 64;

/// The sent files that are not received, and the latest others.
pub(crate) async fn recently_sent(context: &ApiContext) -> Result<Vec<Delivery>, Failure> {
    let wanted = DeliveriesWanted(DeliveryFilter::default());
    let report = context.ask(wanted).await?;
    let mut sent = list(context, &report.rows).await?;
    let is_received = |file: &Delivery| file.state == DeliveryState::Received;
    let mut received = sent.iter().filter(|file| is_received(file)).count();
    sent.retain(|file| {
        let surplus = is_received(file) && received > RECENT_MAX;
        received -= usize::from(surplus);
        !surplus
    });
    Ok(sent)
}

/// The outgoing deliveries among these rows, each of which comes with the bytes that were sent.
pub(super) async fn list(
    context: &ApiContext,
    rows: &[(DeliveryRow, u64)],
) -> Result<Vec<Delivery>, Failure> {
    let rows = rows.iter().filter(|(row, _)| row.key.direction == DeliveryDirection::Outgoing);
    let recipients = OtherEnds::of(context, rows.clone().map(|(row, _)| row.key.peer)).await?;
    let mut letters = BTreeMap::new();
    let mut files = Vec::new();
    for (DeliveryRow { key, record, state }, bytes_sent) in rows {
        let to = recipients.get(&key.peer);
        let message = LetterId(key.message);
        let node = recipients.view.node(&key.peer);
        // Only devices with a member list fetch into a holding area.
        let holds = node.is_some_and(|node| node.card.tag(LIST_TAG).is_some());
        let hold = record.hold.filter(|hold| to.online || *hold != HoldingState::Fetching);
        let hold = hold.and_then(|hold| holding::describe(hold, &to.name));
        let (state, why) = match *state {
            DeliveryState::Waiting if to.removed => (DeliveryState::Failed, to.was_removed()),
            DeliveryState::Waiting if hold.is_some() => {
                (DeliveryState::Waiting, hold.unwrap_or_default())
            }
            DeliveryState::Waiting => {
                if let Entry::Vacant(entry) = letters.entry(message) {
                    let found = context.ask(LetterWanted(message));
                    entry.insert(done("cannot read a sent message", found.await?)?);
                }
                why_waiting(letters.get(&message).and_then(Option::as_ref), &to)
            }
            DeliveryState::Failed => {
                let why = match (record.outcome, record.obstacle.filter(|_| !record.is_held())) {
                    (Some(DeliveryOutcome::Declined), _) => {
                        format!("{} has deleted the message", to.name)
                    }
                    (_, Some(obstacle)) => obstacle.as_str().into(),
                    (Some(DeliveryOutcome::Stopped), _) => {
                        format!("{} has stopped the download", to.name)
                    }
                    _ => format!("the download has failed on {}", to.name),
                };
                (DeliveryState::Failed, why)
            }
            state => (state, String::new()),
        };
        let received = state == DeliveryState::Received;
        files.push(Delivery {
            with: HexId(key.peer),
            label: to.label,
            online: to.online,
            removed: to.removed,
            message: HexLetter(message),
            at_ms: record.at_ms,
            file_id: HexFile(key.file),
            name: record.name.clone(),
            bytes: record.bytes,
            bytes_done: if received { record.bytes } else { record.bytes.min(*bytes_sent) },
            state,
            why,
            refused: false,
            held: record.is_held() && !to.removed,
            arriving: holds
                && to.online
                && !state.is_over()
                && matches!(record.hold, None | Some(HoldingState::Fetching)),
            superseded: false,
            ticket: None,
        });
    }
    files.sort_by_key(|file| file.at_ms);
    mark_superseded(&mut files, &context.pieces().files.iter().map(|file| file.row.file).collect());
    Ok(files)
}

/// A name alone proves nothing. But sending a path again ends the share of its old content.
fn mark_superseded(files: &mut [Delivery], shared: &BTreeSet<FileId>) {
    let mut names = BTreeSet::new();
    let mut contents = BTreeSet::new();
    for file in files.iter_mut().rev() {
        let is_replaced =
            !names.insert((file.with.0, file.name.clone())) && !shared.contains(&file.file_id.0);
        file.superseded = !contents.insert((file.with.0, file.file_id)) || is_replaced;
    }
}

/// The state of a file that nobody has asked for. It has failed if its message never arrives.
fn why_waiting(letter: Option<&OutLetter>, to: &OtherEnd) -> (DeliveryState, String) {
    let name = &to.name;
    let why = match letter.map(|letter| letter.state) {
        Some(LetterState::Expired) => {
            return (DeliveryState::Failed, "no receipt for the message has come in time".into());
        }
        Some(LetterState::Failed) => {
            let why = letter.map_or("", |letter| &letter.why);
            return (DeliveryState::Failed, format!("the message to {name} has failed: {why}"));
        }
        _ if !to.online => to.absence.clone(),
        Some(state) if !state.is_over() => "the message is on its way".into(),
        _ => format!("{name} has not downloaded the file yet"),
    };
    (DeliveryState::Waiting, why)
}
