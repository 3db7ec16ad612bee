//! Tells the holding area which tickets the inbox has, and describes its decisions.

use std::time::Duration;

use actix_web::web;
use kith_actors::messages::InboxRead;
use kith_pieces::deliveries::{HoldingState, InboxTicket};
use tokio::time::{sleep, timeout};

use super::incoming::recent_tickets;
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::lookup;

/// The least time between two readings of the inbox.
const PAUSE: Duration = Duration::from_millis(250);
/// The most, because tickets expire and the member list changes.
const READ_EVERY: Duration = Duration::from_secs(600);
const RETRY: Duration = Duration::from_secs(30);

/// Runs until the courier ends.
pub(crate) async fn follow_inbox(context: web::Data<ApiContext>) {
    let mut mail = context.mail.clone();
    loop {
        mail.mark_unchanged();
        let wait = match read_inbox(&context).await {
            Ok(()) => READ_EVERY,
            Err(failure) => {
                log::warn!("cannot look for sent files: {failure}");
                RETRY
            }
        };
        sleep(PAUSE).await;
        if let Ok(Err(_)) = timeout(wait, mail.changed()).await {
            return;
        }
    }
}

async fn read_inbox(context: &ApiContext) -> Result<(), Failure> {
    let access = lookup::member_list(context).await?.access;
    let tickets = recent_tickets(context, None).await?;
    let tickets = tickets.into_iter().map(|sent| {
        let is_trusted =
            access.roster.is_some() && access.permits(&sent.from) && !access.is_replica(&sent.from);
        (sent.key(), InboxTicket { ticket: sent.ticket, received_ms: sent.received_ms, is_trusted })
    });
    context.ask(InboxRead(tickets.collect())).await
}

/// What the holding area of a device has done with a file.
pub(super) fn describe(hold: HoldingState, device: &str) -> Option<String> {
    Some(match hold {
        HoldingState::Fetching => format!("{device} is fetching it"),
        HoldingState::Held => format!("{device} holds it until it is received"),
        HoldingState::TooLarge => {
            format!(
                "it exceeds the holding_limit of {device} or the number of files that it holds, so it stays on its sender"
            )
        }
        HoldingState::NoRoom => {
            format!("the disk of {device} is too full to hold it, so it stays on its sender")
        }
        HoldingState::Refused => return None,
    })
}
