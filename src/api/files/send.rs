//! Sends files: shares them with one recipient, and then sends it their tickets in messages.

use std::collections::VecDeque;
use std::path::PathBuf;

use actix_web::web;
use kith_actors::messages::{PiecesView, Refused, Share, TakeBack};
use kith_mesh::NodeId;
use kith_pieces::event::TransferId;
use kith_pieces::rows::TransferPhase;
use kith_pieces::ticket::Ticket;
use kith_text::first_few;
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};

use super::attachments::compose;
use super::pieces::{AHEAD, check_replica, recipient};
use super::shapes::Transfer;
use crate::base::answers::{Answer, answer};
use crate::base::bodies::PATHS_BODY_BYTES_MAX;
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::local_path::absolute;
use crate::base::operation::operations;
use crate::messages::routes::send_message;
use crate::messages::shapes::Pushed;
use crate::messages::shapes::requests::AskPush;

const NONE_SENT: &str = "send all again when that is mended, because no file was sent";
const NOTHING_SENT: &str = "nothing was sent";

operations! {
    /// Sends files and directories to one device
    ///
    /// Responds once all are hashed and the messages with their tickets are on disk. If one cannot
    /// be shared, none is. The daemon finishes even if the client goes away.
    send_files: post "/api/v1/send" (AskSend) -> SentFiles, uninterrupted, body_max(PATHS_BODY_BYTES_MAX);
        [tag = "files"] 200 "the messages and their files", 404 "no node matches the recipient",
        409 "the request was refused";
}

/// Body of `POST send`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskSend {
    /// The recipient, as in `POST letters`.
    pub to: String,
    /// The absolute paths of the files and directories.
    pub paths: Vec<String>,
    /// Words for the recipient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// Whether the recipient may be an encrypted replica, which can then read the files.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain: bool,
}

/// Response to `POST send`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct SentFiles {
    /// As many messages as the files need; at least one.
    pub messages: Vec<MessageWithFiles>,
}

/// A message that was sent with files.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MessageWithFiles {
    /// The message, with the warnings about it and its files.
    pub message: Pushed,
    /// Its text, which has the tickets.
    pub text: String,
    /// The finished shares, in the order of the request.
    pub files: Vec<Transfer>,
}

async fn send_files(context: web::Data<ApiContext>, body: web::Json<AskSend>) -> Answer<SentFiles> {
    answer(send(&context, body.into_inner()).await?)
}

async fn send(context: &ApiContext, ask: AskSend) -> Result<SentFiles, Failure> {
    if ask.paths.is_empty() {
        return Err(Failure::usage("the request names no file", "set `paths`"));
    }
    let paths = ask.paths.iter().map(|path| absolute(path)).collect::<Result<_, _>>()?;
    // The name is resolved once, so that all files and messages go to the same key.
    let (to, warning) = recipient(context, &ask.to).await?;
    let is_replica = check_replica(context, Some(to), ask.plain).await?;
    let mut sending = Sending { context, to, unsent: VecDeque::new() };
    let sent = async {
        sending.share_all(paths).await.map_err(|failure| failure.also_trying(NONE_SENT))?;
        if let Some(file) = sending.unsent.iter().find(|file| is_replica && is_public(file)) {
            let why =
                format!("{} is public, and an encrypted replica gets no public files", file.name);
            let remedy = format!("run {KITH} forget FILE, and send it again");
            return Err(Failure::refused(NOTHING_SENT, Refused { why }).trying(remedy));
        }
        sending.send_tickets(ask.text.as_deref(), warning).await
    };
    match sent.await {
        Ok(messages) => Ok(SentFiles { messages }),
        Err(failure) => Err(sending.take_back(failure).await),
    }
}

struct Sending<'a> {
    context: &'a ApiContext,
    to: NodeId,
    /// The files that are shared, and in no message yet.
    unsent: VecDeque<Transfer>,
}

impl Sending<'_> {
    /// Shares several files at a time. After a failure, it only waits for those that have begun.
    async fn share_all(&mut self, paths: Vec<PathBuf>) -> Result<(), Failure> {
        let (context, to) = (self.context, Some(self.to));
        let (mut paths, mut running) = (paths.into_iter(), VecDeque::new());
        let mut result = Ok(());
        loop {
            while result.is_ok()
                && running.len() < AHEAD
                && let Some(path) = paths.next()
            {
                let what = format!("cannot share {}", path.display());
                let begun = context.ask(Share { path, to }).await;
                let begun =
                    begun.and_then(|begun| begun.map_err(|why| Failure::refused(&what, why)));
                result = begun.map(|transfer| running.push_back(transfer));
            }
            let Some(transfer) = running.pop_front() else { return result };
            let shared = until_shared(context, transfer).await;
            result = result.and(shared.map(|file| self.unsent.push_back(file)));
        }
    }

    /// The first message gets the words and the warning.
    async fn send_tickets(
        &mut self,
        words: Option<&str>,
        mut warning: Option<String>,
    ) -> Result<Vec<MessageWithFiles>, Failure> {
        let shared = Vec::from(self.unsent.clone());
        let mut messages = Vec::new();
        for (text, files) in compose(words, &shared) {
            let push =
                AskPush { to: self.to.to_string(), text: Some(text.clone()), ..AskPush::default() };
            let mut message = send_message(self.context, push).await?;
            message.warnings.extend(warning.take());
            message.warnings.extend(files.iter().filter(|file| is_public(file)).map(stays_public));
            let files = self.unsent.drain(..files.len()).collect();
            messages.push(MessageWithFiles { message, text, files });
        }
        Ok(messages)
    }

    /// Ends the shares that no message names, and returns the failure for the user.
    async fn take_back(self, failure: Failure) -> Failure {
        let files = Vec::from_iter(self.unsent.iter().filter_map(|file| Some(file.file_id?.0)));
        // After a timeout, the message may still be sent, and then needs its files.
        let is_certain = !matches!(failure.code(), Code::Timeout | Code::Unavailable);
        let message = TakeBack { files, from: self.to };
        if self.unsent.is_empty()
            || is_certain && matches!(self.context.ask_patiently(message).await, Ok(Ok(())))
        {
            return failure;
        }
        let names = first_few(&Vec::from_iter(self.unsent.into_iter().map(|file| file.name)));
        failure.also_trying(&format!(
            "{names} stays shared; to stop sharing it, run {KITH} forget FILE"
        ))
    }
}

async fn until_shared(context: &ApiContext, number: TransferId) -> Result<Transfer, Failure> {
    // The view is sorted by number, so a later transfer shows that this one is not still to come.
    let from_it =
        |view: &PiecesView| view.transfers.iter().find(|one| one.row.transfer >= number).cloned();
    let has_ended = |view: &PiecesView| {
        from_it(view).is_some_and(|one| one.row.transfer > number || one.row.phase.is_over())
    };
    let mut pieces = context.pieces.clone();
    let ended = tokio::select! {
        view = pieces.wait_for(|view| has_ended(view)) => view.ok().and_then(|view| from_it(&view)),
        () = context.drain.wait() => None,
    };
    let ended = Transfer::from(&ended.ok_or_else(Failure::stopping)?);
    let (what, why) = match ended.phase {
        _ if ended.transfer != number => {
            (NOTHING_SENT.to_owned(), format!("transfer {number} was removed from the list"))
        }
        TransferPhase::Done => return Ok(ended),
        TransferPhase::Stopped => {
            (format!("cannot share {}", ended.name), format!("transfer {number} was stopped"))
        }
        _ => (format!("cannot share {}", ended.name), ended.problem.unwrap_or_default()),
    };
    Err(Failure::refused(&what, Refused { why }))
}

/// Whether every member can download a shared file.
fn is_public(file: &Transfer) -> bool {
    let ticket = file.ticket.as_deref().and_then(|ticket| ticket.parse::<Ticket>().ok());
    ticket.is_some_and(|ticket| ticket.hints.sender.is_none())
}

fn stays_public(file: &Transfer) -> String {
    format!(
        "{} was public already and stays public; to restrict it, run {KITH} forget FILE and send it again",
        file.name
    )
}
