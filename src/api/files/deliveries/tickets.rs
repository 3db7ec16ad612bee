//! Finds the tickets in received messages.

use std::collections::BTreeSet;

use kith_actors::messages::Pull;
use kith_mail::rows::InLetter;
use kith_mesh::NodeId;
use kith_pieces::ticket::Ticket;

use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::state::tickets::{Search, SentTicket};
use crate::files::attachments::name_in;
use crate::messages::routes::{INBOX_BYTES, done};

/// Number of messages that are read at once.
const PAGE_MESSAGES: usize = 1000;
pub(super) const UNREADABLE: &str = "cannot read the messages";

/// Searches the messages that have come since. Returns false if the last one that was searched
/// has changed: it is deleted, a ban hides it, or its sender is no stranger any more.
async fn advance(search: &mut Search, context: &ApiContext, from: NodeId) -> Result<bool, Failure> {
    if let Some(newest) = search.newest {
        let last = read(context, from, newest.saturating_sub(1), 1).await?;
        if last.first().is_none_or(|last| (last.seq, last.request) != (newest, search.is_request)) {
            return Ok(false);
        }
    }
    loop {
        let page = read(context, from, search.newest.unwrap_or(0), PAGE_MESSAGES).await?;
        let Some(last) = page.last() else { return Ok(true) };
        search.newest = Some(last.seq);
        search.is_request = last.request;
        search.messages += page.len() as u64;
        search.tickets.extend(page.iter().filter(|letter| !letter.request).flat_map(tickets_in));
    }
}

/// The tickets that a node has sent since a time, in the order of arrival. Strangers' messages
/// are left out. `received`: the present number of messages from that node.
pub(crate) async fn tickets_from(
    context: &ApiContext,
    from: NodeId,
    received: u64,
    since_ms: u64,
) -> Result<Vec<SentTicket>, Failure> {
    let mut search = context.tickets.last_search(&from);
    // Sequence numbers are never reused, so only a deletion or a race gives another count.
    let was_searched = search.newest.is_some();
    if !advance(&mut search, context, from).await? || was_searched && search.messages != received {
        search = Search::default();
        advance(&mut search, context, from).await?;
    }
    let recent = search.tickets.iter().filter(|sent| sent.received_ms >= since_ms);
    let recent = recent.cloned().collect();
    context.tickets.remember(from, search);
    Ok(recent)
}

/// The messages from a node after a sequence number, oldest first.
async fn read(
    context: &ApiContext,
    from: NodeId,
    after: u64,
    limit: usize,
) -> Result<Vec<InLetter>, Failure> {
    let pull = Pull { with: Some(from), peek: true, after, limit, bytes_max: INBOX_BYTES };
    Ok(done(UNREADABLE, context.ask(pull).await?)?.letters)
}

/// The tickets in a message, one for each file.
fn tickets_in(letter: &InLetter) -> Vec<SentTicket> {
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    let mut previous = "";
    for line in std::str::from_utf8(&letter.body).unwrap_or_default().lines() {
        for ticket in Ticket::all_in(line).into_iter().filter(|ticket| seen.insert(ticket.file)) {
            let name = name_in(previous, &ticket);
            found.push(SentTicket {
                from: letter.from,
                message: letter.id,
                order: letter.order,
                received_ms: letter.received_ms,
                name: name.map_or_else(|| ticket.file.short(), str::to_owned),
                ticket,
            });
        }
        previous = line;
    }
    found
}
