//! The routes for letters: send, status, inbox, relays.

use std::sync::Arc;
use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::web;
use data_encoding::BASE64;
use kith_actors::messages::{
    Acknowledge, LetterEvent, LetterWanted, LettersWanted, MailView, Portion, Pull, Push, Refused,
    RelayStanding, RelaysWanted,
};
use kith_mail::LetterId;
use kith_mail::event::Draft;
use kith_mail::onion::HOPS_MAX;
use kith_mail::order::in_written_order;
use kith_mail::rows::{OutLetter, Shards};
use kith_mail::seal::TTL_S_MAX;
use kith_mail::shards::{BODY_BYTES_MAX, FRAGMENTS_MAX};
use kith_mesh::NodeId;
use kith_text::program::KITH;
use kith_text::typed::{bare, id_digits};
use serde::Deserialize;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::correspondents;
use super::deliveries::{note_sent, ticketed_files};
use super::shapes::requests::{Acknowledged, AskAcknowledge, AskPush, Came};
use super::shapes::{Conversation, Inbox, Letter, Letters, Pushed, Received, Relays};
use crate::base::answers::{Answer, WAIT_MS_MAX, answer};
use crate::base::bodies::LETTER_BODY_BYTES_MAX;
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::operation::operations;
use crate::base::resolve_node::PREFIX_DIGITS_MIN;

/// Maximum length of the text of a letter in bytes, regardless of the settings.
pub const TEXT_BYTES_MAX: usize = BODY_BYTES_MAX;
/// Maximum number of relays between sender and reader.
pub const RELAYS_MAX: u8 = HOPS_MAX as u8 - 1;
/// Maximum length of the caller's own name for a letter (`id` in `POST letters`), in bytes.
pub const KEY_BYTES_MAX: usize = 128;
/// Default number of letters in a list.
const LIMIT: usize = 100;
/// Maximum number of letters in a list. An abbreviated id is looked up among this many of the last sent
/// letters.
pub const LIMIT_MAX: usize = 10_000;
/// Maximum total length of the texts in an answer with several letters, in bytes. The command line can read such an
/// answer even if JSON escapes every byte.
pub(crate) const INBOX_BYTES: usize = 4 << 20;

operations! {
    /// Sends a message
    ///
    /// Responds once the message is on disk. The daemon then tries to deliver it until it expires. This request has a
    /// higher body limit than others, so that 1 MiB fits in base64.
    push: post "/api/v1/letters" (AskPush) -> Pushed, body_max(LETTER_BODY_BYTES_MAX);
        [tag = "letters"] 200 "the message is on disk", 404 "no node matches",
        409 "several match, or it was refused";
    /// Lists the messages sent from this node, newest first, and all conversations
    letters: get "/api/v1/letters" -> Letters;
        [tag = "letters", params(Which)] 200 "sent messages and conversations", 404 "no node matches",
        409 "several match, or they cannot be read";
    /// Shows a sent message with its route
    ///
    /// With `wait_ms`, the response waits until the state changes. A message in a final state is returned immediately.
    letter: get "/api/v1/letters/{letter}" at letter -> Letter;
        [tag = "letters", params(Lettered, Wait)] 200 "the message", 404 "no message matches",
        409 "several match, or it cannot be read";
    /// Returns received messages, oldest first
    ///
    /// Unless `after` is given, each sender's messages in a response are in the order in which they were written.
    ///
    /// The messages are leased to the caller: for 30 s, no other caller gets them. `POST inbox/ack` marks them as read;
    /// otherwise a later request returns them again. With `peek`, messages are not leased. A response has at most about 4
    /// MiB of text, so repeat the request until the response is empty.
    inbox: get "/api/v1/inbox" -> Inbox;
        [tag = "letters", params(AskInbox)] 200 "the messages, if any", 404 "no node matches",
        409 "several match, or they cannot be read";
    /// Marks received messages as read
    ///
    /// Their senders get a read receipt, unless the configuration disables that.
    acknowledge: post "/api/v1/inbox/ack" (AskAcknowledge) -> Acknowledged;
        [tag = "letters"] 200 "how many of them were unread", 409 "it cannot be saved";
    /// Lists relays and mailboxes, with packet and message counters
    relays: get "/api/v1/relays" -> Relays;
        [tag = "letters"] 200 "all other online nodes, as relays";
}

/// Parses `K/N`: N fragments are sent, and K of them suffice to restore the letter.
pub fn shards(text: &str) -> Result<Shards, String> {
    let number =
        |part: &str| part.bytes().all(|b| b.is_ascii_digit()).then(|| part.parse().ok())?;
    let parts = text.split_once('/').and_then(|(k, n)| Some((number(k)?, number(n)?)));
    match parts {
        Some((k, n)) if (1..=n).contains(&k) && n <= FRAGMENTS_MAX => Ok(Shards { k, n }),
        _ => Err(format!("shards are K/N with 1 <= K <= N <= {FRAGMENTS_MAX}, such as 3/5")),
    }
}

/// Takes the text of the letter out of the request. Fails if the text is missing, empty or too long.
fn body_of(asked: &mut AskPush) -> Result<Vec<u8>, Failure> {
    let remedy = "set exactly one of text and body_base64 to a non-empty value";
    let body = match (asked.text.take(), asked.body_base64.take()) {
        (Some(text), None) => text.into_bytes(),
        (None, Some(base64)) => BASE64.decode(base64.as_bytes()).map_err(|error| {
            Failure::usage(
                format!("body_base64 is not valid base64: {error}"),
                "use RFC 4648 with padding",
            )
        })?,
        _ => return Err(Failure::usage("a message needs exactly one body", remedy)),
    };
    match body.len() {
        0 => Err(Failure::usage("the message is empty", remedy)),
        1..=TEXT_BYTES_MAX => Ok(body),
        bytes => {
            let why =
                format!("a message can have at most {TEXT_BYTES_MAX} bytes; this has {bytes}");
            Err(Failure::usage(why, &format!("use {KITH} share PATH for larger content")))
        }
    }
}

pub(super) async fn push(
    context: web::Data<ApiContext>,
    body: web::Json<AskPush>,
) -> Answer<Pushed> {
    answer(send_message(&context, body.into_inner()).await?)
}

pub(crate) async fn send_message(
    context: &ApiContext,
    mut asked: AskPush,
) -> Result<Pushed, Failure> {
    let body = body_of(&mut asked)?;
    let AskPush { to, hops, ttl_s, id: key, .. } = asked;
    if let Some(hops) = hops.filter(|hops| *hops > RELAYS_MAX) {
        let why = format!("a message can use at most {RELAYS_MAX} relays, not {hops}");
        return Err(Failure::usage(why, "0 sends it directly to the recipient"));
    }
    if ttl_s.is_some_and(|s| !(1..=TTL_S_MAX).contains(&s)) {
        let why = format!("a message's lifetime must be 1 to {TTL_S_MAX} seconds");
        return Err(Failure::usage(why, "omit ttl_s to use the configured default"));
    }
    if key.as_ref().is_some_and(|key| !(1..=KEY_BYTES_MAX).contains(&key.len())) {
        let why = format!("the idempotency key must have 1 to {KEY_BYTES_MAX} bytes");
        return Err(Failure::usage(why, "omit it to send a new message each time"));
    }
    let shards = asked.shards.as_deref().map(shards).transpose();
    let shards =
        shards.map_err(|why| Failure::usage(why, "omit shards to send a single fragment"))?;
    let (reader, warning) = correspondents::reader(context, &to).await?;
    if reader == context.facts.id {
        let (status, why) = (StatusCode::BAD_REQUEST, "the recipient is this node");
        let remedy = &format!("choose another device; {KITH} devices lists them");
        return Err(Failure::new(status, Code::Usage, "cannot send the message", why, remedy));
    }
    let files = ticketed_files(&body);
    let mut warnings: Vec<String> = warning.into_iter().collect();
    if let Some(shards) = shards.filter(|shards| shards.n > 1) {
        let relays = context.ask(RelaysWanted).await?;
        warnings.extend(shared_routes(shards, hops.unwrap_or(relays.hops), reader, &relays.nodes));
    }
    let message = Push(Draft { to: reader, body, key, hops, shards, ttl_s });
    let sent = context.ask(message).await?;
    let letter = done(&format!("cannot send a message to {}", context.view().name(&reader)), sent)?;
    let unsaved = note_sent(context, &letter, files).await;
    let letter = shape(context, &letter);
    warnings.extend(unsaved);
    Ok(Pushed { letter, warnings })
}

/// A warning if the shards of a letter cannot each take their own route to `reader`. `online` has all other live nodes.
fn shared_routes(
    shards: Shards,
    hops: u8,
    reader: NodeId,
    online: &[RelayStanding],
) -> Option<String> {
    let is_relay = |row: &&RelayStanding| row.id != reader && row.volunteer && row.state == "ready";
    let n = shards.n;
    let why = match online.iter().filter(is_relay).count() {
        _ if hops == 0 => "the message is sent without relays".to_owned(),
        _ if online.iter().all(|row| row.id != reader) => {
            "the recipient is offline, so one mailbox receives all of them".to_owned()
        }
        0 => "no relay is available".to_owned(),
        1 => "only 1 relay is available".to_owned(),
        relays if relays < usize::from(n) => format!("only {relays} relays are available"),
        _ => return None,
    };
    Some(format!(
        "the {n} shards cannot take separate routes: {why}; the message is still encrypted"
    ))
}

/// Converts the refusal of the Courier to an error answer.
pub(crate) fn done<T>(what: &str, result: Result<T, Refused>) -> Result<T, Failure> {
    result.map_err(|refused| Failure::refused(what, refused))
}

fn shape(context: &ApiContext, letter: &OutLetter) -> Letter {
    let view = context.view();
    Letter::of(letter, view.label(&letter.reader).to_owned())
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct Which {
    /// The id, id prefix, label, IP or `IP:port` of a node. Only messages to that node and the conversation with it are
    /// listed.
    #[cfg_attr(test, param(max_length = 256))]
    with: Option<String>,
    /// Maximum number of messages; 100 by default.
    #[cfg_attr(test, param(minimum = 1, maximum = 10000))]
    limit: Option<usize>,
}

/// The number of letters to list, if it is in range.
pub(crate) fn bounded(limit: Option<usize>) -> Result<usize, Failure> {
    match limit.unwrap_or(LIMIT) {
        limit @ 1..=LIMIT_MAX => Ok(limit),
        _ => Err(Failure::usage(
            format!("limit must be 1 to {LIMIT_MAX}"),
            "use a limit in that range",
        )),
    }
}

async fn correspondent(context: &ApiContext, who: Option<&str>) -> Result<Option<NodeId>, Failure> {
    match who {
        Some(who) => correspondents::with(context, who).await.map(Some),
        None => Ok(None),
    }
}

async fn letters(context: web::Data<ApiContext>, query: web::Query<Which>) -> Answer<Letters> {
    let limit = bounded(query.limit)?;
    let with = correspondent(&context, query.with.as_deref()).await?;
    let listed = context.ask(LettersWanted { with, limit }).await?;
    let listed = done("cannot list the messages", listed)?;
    let view = context.view();
    let conversation = |c| Conversation::of(c, view.label(&c.with).to_owned());
    answer(Letters {
        letters: listed
            .sent
            .iter()
            .map(|l| Letter::of(l, view.label(&l.reader).to_owned()))
            .collect(),
        conversations: listed.conversations.iter().map(conversation).collect(),
    })
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct Wait {
    /// How long to wait for a change of the message's state, milliseconds.
    #[serde(default)]
    #[cfg_attr(test, param(maximum = 4000))]
    wait_ms: u64,
}

/// The path parameter that selects a letter.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Path))]
struct Lettered {
    /// The id of the message, or its first 8 or more digits.
    #[cfg_attr(test, param(pattern = "^[0-9a-fA-F]{8,32}$"))]
    letter: String,
}

fn too_long(wait_ms: u64) -> Option<Failure> {
    let why = format!("wait_ms must be at most {WAIT_MS_MAX}, not {wait_ms}");
    (wait_ms > WAIT_MS_MAX).then(|| Failure::usage(why, "repeat the request to wait longer"))
}

async fn letter(
    context: web::Data<ApiContext>,
    lettered: web::Path<Lettered>,
    query: web::Query<Wait>,
) -> Answer<Letter> {
    if let Some(failure) = too_long(query.wait_ms) {
        return Err(failure);
    }
    // Subscribes before the first lookup, so that no change in between is missed.
    let mut news = MailWatcher::from_now_on(&context);
    let mut now = find(&context, &lettered.letter).await?;
    let (before, until) = (now.state, Instant::now() + Duration::from_millis(query.wait_ms));
    let id = now.id;
    let turned = move |what: &LetterEvent| matches!(what, LetterEvent::StateChanged { id: of, .. } if *of == id);
    while !now.state.is_over() && now.state == before && news.tell_of(turned, until).await {
        now = one(&context, id).await?;
    }
    answer(shape(&context, &now))
}

/// The events about letters since a request started.
struct MailWatcher<'a> {
    context: &'a ApiContext,
    mail: watch::Receiver<Arc<MailView>>,
    /// Number of the last event that was checked.
    seen: u64,
}

impl MailWatcher<'_> {
    fn from_now_on(context: &ApiContext) -> MailWatcher<'_> {
        let mut mail = context.mail.clone();
        let seen = mail.borrow_and_update().news.back().map_or(0, |news| news.number);
        MailWatcher { context, mail, seen }
    }

    /// Waits for an event that matches `such`. Returns `false` on timeout or shutdown.
    async fn tell_of(&mut self, such: impl Fn(&LetterEvent) -> bool, until: Instant) -> bool {
        loop {
            let changed = tokio::select! {
                changed = timeout_at(until, self.mail.changed()) => changed,
                () = self.context.drain.wait() => return false,
            };
            if !matches!(changed, Ok(Ok(()))) {
                return false;
            }
            let view = self.mail.borrow_and_update().clone();
            let after = std::mem::replace(&mut self.seen, view.news.back().map_or(0, |n| n.number));
            // Events that this watcher has missed may have matched.
            let gap = view.news.front().is_some_and(|first| first.number > after + 1);
            let new = view.news.iter().filter(|news| news.number > after);
            if gap || self.seen < after || new.into_iter().any(|news| such(&news.what)) {
                return true;
            }
        }
    }
}

async fn one(context: &ApiContext, id: LetterId) -> Result<OutLetter, Failure> {
    let found = context.ask(LetterWanted(id)).await?;
    let found = done("cannot show the message", found)?;
    found.ok_or_else(|| {
        unknown(&id.to_string(), "it was not sent from this node, or is no longer in the history")
    })
}

pub(crate) fn unknown(text: &str, why: &str) -> Failure {
    let what = format!("there is no message {text}");
    let status = StatusCode::NOT_FOUND;
    Failure::new(
        status,
        Code::NotFound,
        what,
        why,
        format!("{KITH} messages lists the sent messages"),
    )
}

/// The digits of a pasted message id; empty if it is none. `push` prints ids after "message", formerly after "letter".
pub(crate) fn typed_digits(text: &str) -> String {
    let id = ["message ", "letter "].iter().find_map(|word| text.strip_prefix(word));
    id_digits(id.unwrap_or(text)).unwrap_or_default()
}

/// Finds a sent letter by its full id, or by the beginning of its id. The beginning must be unique among the last
/// 10,000 sent letters.
async fn find(context: &ApiContext, text: &str) -> Result<OutLetter, Failure> {
    let text = bare(text);
    let prefix = typed_digits(text);
    if let Ok(id) = prefix.parse() {
        return one(context, id).await;
    }
    if prefix.len() < PREFIX_DIGITS_MIN {
        let why = match prefix.len() {
            few @ 2.. => {
                format!("{few} digits are too few; a message id needs at least {PREFIX_DIGITS_MIN}")
            }
            _ => format!("\"{text}\" is not a message id"),
        };
        let remedy = "use its id; the first 8 digits are enough if they are unique";
        return Err(Failure::usage(why, remedy));
    }
    let wanted = LettersWanted { with: None, limit: LIMIT_MAX };
    let listed = context.ask(wanted).await?;
    let mut sent = done("cannot show the message", listed)?.sent;
    sent.retain(|letter| letter.id.to_string().starts_with(&prefix));
    match sent.len() {
        0 => Err(unknown(text, "none of the last 10000 sent messages has this id prefix")),
        1 => Ok(sent.remove(0)),
        _ => {
            let view = context.view();
            let fits = sent.iter().map(|l| (l.id.to_string(), view.label(&l.reader).to_owned()));
            Err(Failure::which_letter(text, fits.collect()))
        }
    }
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct AskInbox {
    /// The id, id prefix, label, IP or `IP:port` of a node. Only messages from that node are returned.
    #[cfg_attr(test, param(max_length = 256))]
    with: Option<String>,
    /// Whether to only look at the messages, so that other callers still get them. The response then includes messages
    /// that were read before.
    #[serde(default)]
    peek: bool,
    /// Only messages whose `seq` is higher than this number. With this parameter, the response is sorted by `seq`.
    #[cfg_attr(test, param(format = "uint64"))]
    after: Option<u64>,
    /// Maximum number of messages; 100 by default.
    #[cfg_attr(test, param(minimum = 1, maximum = 10000))]
    limit: Option<usize>,
    /// How long to wait for a message, milliseconds.
    #[serde(default)]
    #[cfg_attr(test, param(maximum = 4000))]
    wait_ms: u64,
}

async fn inbox(context: web::Data<ApiContext>, query: web::Query<AskInbox>) -> Answer<Inbox> {
    if let Some(failure) = too_long(query.wait_ms) {
        return Err(failure);
    }
    let limit = bounded(query.limit)?;
    let with = correspondent(&context, query.with.as_deref()).await?;
    let until = Instant::now() + Duration::from_millis(query.wait_ms);
    let mut news = MailWatcher::from_now_on(&context);
    let came = move |what: &LetterEvent| match what {
        LetterEvent::Received { from, .. } => with.is_none_or(|with| with == *from),
        LetterEvent::StateChanged { .. } | LetterEvent::Deleted { .. } => false,
    };
    let mut pulled = pull(&context, with, &query, limit).await?;
    while pulled.letters.is_empty() && news.tell_of(came, until).await {
        pulled = pull(&context, with, &query, limit).await?;
    }
    let Portion { mut letters, unread, more, lent } = pulled;
    if query.after.is_none() {
        letters = in_written_order(letters, |letter| Some((letter.from, letter.order)));
    }
    let view = context.view();
    let shown = letters.into_iter().map(|letter| {
        let label = view.label(&letter.from).to_owned();
        Received::of(letter, label)
    });
    answer(Inbox { letters: shown.collect(), unread, more, lent })
}

async fn pull(
    context: &ApiContext,
    with: Option<NodeId>,
    query: &AskInbox,
    limit: usize,
) -> Result<Portion, Failure> {
    let (peek, after) = (query.peek, query.after.unwrap_or(0));
    let message = Pull { with, peek, after, limit, bytes_max: INBOX_BYTES };
    let pulled = context.ask(message).await?;
    done("cannot read the inbox", pulled)
}

async fn acknowledge(
    context: web::Data<ApiContext>,
    body: web::Json<AskAcknowledge>,
) -> Answer<Acknowledged> {
    let seen = body.letters.iter().map(|Came { id, from }| (from.0, id.0)).collect();
    let acknowledged = context.ask(Acknowledge(seen)).await?;
    let what = "cannot mark the messages as read";
    answer(Acknowledged { acknowledged: done(what, acknowledged)? })
}

async fn relays(context: web::Data<ApiContext>) -> Answer<Relays> {
    let relays = context.ask(RelaysWanted).await?;
    let view = context.view();
    answer(Relays::of(relays, |id| view.label(id).to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_shard_needs_its_own_relay_and_an_online_recipient() {
        let online = [1, 2, 3, 4].map(|n| RelayStanding {
            id: NodeId([n; 32]),
            volunteer: n != 4,
            mailbox: true,
            state: "ready",
            guard: false,
            delivered: 0,
            silent: 0,
        });
        let warning = |n, hops, reader| {
            shared_routes(Shards { k: 2, n }, hops, NodeId([reader; 32]), &online)
        };
        assert_eq!(warning(2, 3, 1), None);
        assert!(warning(3, 3, 1).unwrap().contains("only 2 relays are available"));
        assert!(warning(2, 0, 1).unwrap().contains("without relays"));
        assert!(warning(2, 3, 9).unwrap().contains("the recipient is offline"));
    }
}
