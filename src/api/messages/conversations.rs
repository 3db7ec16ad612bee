//! The routes for conversations: the letters from and to one node together.

use actix_web::web;
use kith_actors::messages::{
    ConversationPosition, ConversationWanted, DeleteLetters, DeletedLetters, Deleting, FindLetters,
    FoundLetter,
};
use kith_mail::event::Deletion;
use kith_mail::order::in_written_order;
use kith_mesh::NodeId;
use kith_text::program::KITH;
use kith_text::typed::bare;
use serde::Deserialize;

use super::correspondents;
use super::deliveries::note_deleted;
use super::routes::{INBOX_BYTES, bounded, done, typed_digits, unknown};
use super::shapes::requests::{AskDelete, Deleted};
use super::shapes::{Correspondence, Exchanged};
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::lookup::Named;
use crate::base::operation::operations;
use crate::base::resolve_node::PREFIX_DIGITS_MIN;
use crate::base::shapes::HexId;

operations! {
    /// Lists the latest messages to and from a node, oldest first
    ///
    /// Each side's messages in a response are in the order in which they were written.
    ///
    /// Messages are not marked as read. A response has at most about 4 MiB of text. To get earlier messages, pass the
    /// response's `older` field as `before`. The setting `mail.keep_sent` controls whether the text of sent messages is
    /// stored.
    conversation: get "/api/v1/conversation/{who}" at who -> Correspondence;
        [tag = "letters", params(Named, AskConversation)] 200 "the messages, if any", 404 "no node matches",
        409 "several match, or they cannot be read";
    /// Deletes messages on this node
    ///
    /// Their text is erased from the disk shortly afterwards. Pending messages are not retried; if one may have reached its
    /// recipient, that node is asked to delete it. With `everywhere`, recipients are also asked to delete delivered
    /// messages. Messages that a recipient has read stay there.
    delete: post "/api/v1/letters/delete" (AskDelete) -> Deleted;
        [tag = "letters"] 200 "what was deleted, and the effect on the recipients",
        404 "no node or message matches", 409 "several match, or they cannot be deleted";
}

/// Maximum number of letters named in one request.
const NAMED_MAX: usize = 1000;
const SEARCH_CHARS_MAX: usize = 256;

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct AskConversation {
    /// The field `older` of the last response, to get earlier messages. By default the newest messages are returned.
    #[cfg_attr(test, param(pattern = "^[0-9]+\\.[0-9]+$"))]
    before: Option<String>,
    /// Maximum number of messages; 100 by default.
    #[cfg_attr(test, param(minimum = 1, maximum = 10000))]
    limit: Option<usize>,
    /// Returns only the messages of the page that contain this text, ignoring case. A page may then be empty although
    /// `older` is set.
    #[cfg_attr(test, param(max_length = 256))]
    contains: Option<String>,
}

/// Formats a place in a conversation for the field `older`.
fn written(place: ConversationPosition) -> String {
    format!("{}.{}", place.came, place.sent)
}

fn place(text: &str) -> Option<ConversationPosition> {
    let number =
        |part: &str| part.bytes().all(|b| b.is_ascii_digit()).then(|| part.parse().ok())?;
    let (came, sent) = text.split_once('.')?;
    Some(ConversationPosition { came: number(came)?, sent: number(sent)? })
}

async fn conversation(
    context: web::Data<ApiContext>,
    named: web::Path<Named>,
    query: web::Query<AskConversation>,
) -> Answer<Correspondence> {
    let limit = bounded(query.limit)?;
    let before = query.before.as_deref().map_or(Some(ConversationPosition::END), place);
    let before = before.ok_or_else(|| {
        Failure::usage(
            "before is not a valid cursor",
            "pass the older field of a previous response",
        )
    })?;
    if query.contains.as_ref().is_some_and(|text| text.chars().count() > SEARCH_CHARS_MAX) {
        let why = format!("the search text has more than {SEARCH_CHARS_MAX} characters");
        return Err(Failure::usage(why, "search for a part of it"));
    }
    let with = correspondents::with(&context, &named.who).await?;
    let wanted = ConversationWanted { with, before, limit, bytes_max: INBOX_BYTES };
    let page = context.ask(wanted).await?;
    let page = done("cannot read the conversation", page)?;
    let view = context.view();
    let mut arrived: Vec<Exchanged> = page.letters.into_iter().rev().map(Into::into).collect();
    if let Some(wanted) = query.contains.as_deref().map(str::to_lowercase) {
        arrived.retain(|letter| {
            letter.text.as_ref().is_some_and(|text| text.to_lowercase().contains(&wanted))
        });
    }
    answer(Correspondence {
        with: HexId(with),
        label: view.label(&with).to_owned(),
        letters: in_written_order(arrived, |letter| (!letter.sent).then_some((with, letter.order))),
        older: page.older.map(written),
    })
}

/// Finds the letters with these ids or beginnings of ids. If `with` is given, finds only letters from or to that node.
async fn named(
    context: &ApiContext,
    with: Option<NodeId>,
    ids: &[String],
) -> Result<Vec<FoundLetter>, Failure> {
    let mut letters = Vec::new();
    for text in ids {
        let text = bare(text);
        let digits = typed_digits(text);
        if digits.len() < PREFIX_DIGITS_MIN {
            let why = format!(
                "\"{text}\" is not a message id, or a prefix of at least {PREFIX_DIGITS_MIN} digits"
            );
            return Err(Failure::usage(why, &format!("{KITH} messages read WHO shows the ids")));
        }
        let wanted = FindLetters { digits, with };
        let found = context.ask(wanted).await?;
        let found = done("cannot look up the message", found)?;
        match found[..] {
            [] => return Err(unknown(text, "no sent or received message has this id prefix")),
            [letter] => letters.push(letter),
            _ => {
                let view = context.view();
                let name = |letter: &FoundLetter| match letter.from {
                    Some(from) => format!("from {}", view.label(&from)),
                    None => "sent from this node".into(),
                };
                let fits = found.iter().map(|letter| (letter.id.to_string(), name(letter)));
                return Err(Failure::which_letter(text, fits.collect()));
            }
        }
    }
    Ok(letters)
}

async fn delete(context: web::Data<ApiContext>, body: web::Json<AskDelete>) -> Answer<Deleted> {
    let AskDelete { with, letters, everywhere } = body.into_inner();
    let with = match &with {
        Some(who) => Some(correspondents::with(&context, who).await?),
        None => None,
    };
    let which = match (with, letters) {
        (with, Some(ids)) if (1..=NAMED_MAX).contains(&ids.len()) => {
            Deleting::Letters(named(&context, with, &ids).await?)
        }
        (Some(with), None) => Deleting::Conversation(with),
        _ => {
            let why = format!("the request names neither a device nor 1 to {NAMED_MAX} messages");
            return Err(Failure::usage(why, "set `with`, `letters`, or both"));
        }
    };
    let mut all = Deleted::default();
    loop {
        let message = DeleteLetters { which: which.clone(), everywhere };
        let deleted = context.ask(message).await?;
        let DeletedLetters { came, sent } = done("cannot delete messages", deleted)?;
        let count = |which: Deletion| sent.iter().filter(|one| **one == which).count() as u64;
        all.deleted += came + sent.len() as u64;
        all.withdrawn += count(Deletion::Withdrawn);
        all.asked += count(Deletion::Asked);
        all.there += count(Deletion::There);
        // The sent letters of a long conversation are deleted in parts, until none is left.
        if sent.is_empty() || matches!(which, Deleting::Letters(_)) {
            note_deleted(&context, &which).await?;
            return answer(all);
        }
    }
}
