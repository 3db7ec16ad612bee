//! The route that finds tickets in texts, so that clients need no parser of their own.

mod split;

use actix_web::web;
use serde::{Deserialize, Serialize};

pub use self::split::{SplitText, split_tickets};
use crate::base::answers::{Answer, answer};
use crate::base::failure::Failure;
use crate::base::operation::operations;
use crate::base::shapes::HexFile;

pub const TEXTS_MAX: usize = 1000;
/// Maximum length of the request body in bytes: room for the longest message, even if JSON escapes double it.
pub(crate) const TICKETS_BODY_BYTES_MAX: usize = 4 << 20;

operations! {
    /// Finds the file and folder tickets in texts
    ///
    /// A ticket must be a whole word. Damaged tickets stay in the text. Nothing is downloaded or joined.
    parse_tickets: post "/api/v1/tickets/parse" (AskParseTickets) -> ParsedTickets, body_max(TICKETS_BODY_BYTES_MAX);
        [tag = "files"] 200 "one result per text";
}

/// Body of `POST tickets/parse`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskParseTickets {
    /// Up to 1,000 texts, such as messages or pasted input, of up to 4 MiB in total.
    pub texts: Vec<String>,
}

/// Response to `POST tickets/parse`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ParsedTickets {
    /// One result per text, in the order of the request.
    pub results: Vec<ParsedText>,
}

/// A text and the tickets that were in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ParsedText {
    /// The text without its valid tickets, trimmed if it had any.
    pub rest: String,
    /// The file tickets, one per file.
    pub files: Vec<ParsedFileTicket>,
    /// The folder tickets, without repeats.
    pub folders: Vec<ParsedFolderTicket>,
}

/// A file ticket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ParsedFileTicket {
    /// The ticket, for `POST get`.
    pub ticket: String,
    /// The file's id.
    pub file_id: HexFile,
    /// The file's size in bytes.
    pub bytes: u64,
}

/// A folder ticket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ParsedFolderTicket {
    /// The ticket, for `POST folders`.
    pub ticket: String,
    /// The folder's name on the node that made the ticket. Untrusted text: escape it.
    pub name: String,
}

impl From<SplitText> for ParsedText {
    fn from(split: SplitText) -> ParsedText {
        let files = split.files.iter().map(|ticket| ParsedFileTicket {
            ticket: ticket.to_string(),
            file_id: HexFile(ticket.file),
            bytes: ticket.bytes,
        });
        let folders = split.folders.iter().map(|ticket| ParsedFolderTicket {
            ticket: ticket.to_string(),
            name: ticket.name.to_string(),
        });
        ParsedText { rest: split.rest, files: files.collect(), folders: folders.collect() }
    }
}

async fn parse_tickets(body: web::Json<AskParseTickets>) -> Answer<ParsedTickets> {
    if body.texts.len() > TEXTS_MAX {
        let why = format!("{} texts exceed the limit of {TEXTS_MAX}", body.texts.len());
        return Err(Failure::usage(why, "split them across several requests"));
    }
    let results = body.texts.iter().map(|text| split_tickets(text).into());
    answer(ParsedTickets { results: results.collect() })
}
