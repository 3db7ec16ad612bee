//! Tells the files about the messages that have their tickets.

use kith_actors::messages::{DeclineFiles, Deleting, FilesSent};
use kith_mail::rows::OutLetter;
use kith_pieces::FileId;
use kith_pieces::ticket::Ticket;

use crate::base::context::ApiContext;
use crate::base::failure::Failure;

/// The files whose tickets are in the body of a message.
pub(crate) fn ticketed_files(body: &[u8]) -> Vec<FileId> {
    let text = std::str::from_utf8(body).unwrap_or_default();
    Ticket::all_in(text).into_iter().map(|ticket| ticket.file).collect()
}

/// Begins the deliveries of a message's files. The message is sent anyway, so a failure is only a warning.
pub(crate) async fn note_sent(
    context: &ApiContext,
    letter: &OutLetter,
    files: Vec<FileId>,
) -> Option<String> {
    if files.is_empty() {
        return None;
    }
    let sent = FilesSent { to: letter.reader, message: letter.id, files };
    let why = match context.ask(sent).await {
        Ok(saved) => saved.err()?.why,
        Err(_) => "the daemon is busy or restarting".into(),
    };
    Some(format!("the state of the files may be lost: {why}"))
}

/// Tells the senders of deleted messages that their files are declined.
pub(crate) async fn note_deleted(context: &ApiContext, which: &Deleting) -> Result<(), Failure> {
    let declined: Vec<DeclineFiles> = match which {
        Deleting::Conversation(from) => vec![DeclineFiles { from: *from, message: None }],
        Deleting::Letters(letters) => (letters.iter())
            .filter_map(|found| Some(DeclineFiles { from: found.from?, message: Some(found.id) }))
            .collect(),
    };
    for message in declined {
        context.ask(message).await?;
    }
    Ok(())
}
