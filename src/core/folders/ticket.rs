//! The line of text with which another node joins a folder.
//!
//! A ticket is `kithfolder1`, followed by [`FolderTicket`] as [`checked_text`]. Upper case is accepted as well. Blanks
//! and quotes that were added by pasting are ignored.

use std::net::SocketAddr;
use std::str::FromStr;

use kith_base::text::program::PROGRAM;
use kith_base::text::typed::joined;
use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use kith_mesh::checked_text::{self, Unreadable};
use kith_pieces::names::{NAME_BYTES_MAX, check_name};
use serde::{Deserialize, Serialize};

use super::key::FolderKey;

/// Maximum number of members named in a ticket.
pub const HINTS_MAX: usize = 3;
/// The beginning of each ticket of a folder, of any version.
const KIND: &str = "kithfolder";
/// The version of tickets that this program writes and reads.
const VERSION: char = '1';
/// Maximum length of a ticket, characters. Even a ticket with the longest name and three IPv6 addresses is shorter.
const CHARS_MAX: usize = 1_024;

/// The right to take part in a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[display("{KIND}{VERSION}{}", checked_text::encode(self))]
pub struct FolderTicket {
    pub key: FolderKey,
    /// The name that the folder has on the node that made the ticket.
    pub name: Text<NAME_BYTES_MAX>,
    /// Members that may change the folder, and their last known addresses. A member that can only read trusts them
    /// without a proof.
    pub hints: List<(NodeId, SocketAddr), HINTS_MAX>,
}

/// Why a text is not the ticket of a folder.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadFolderTicket {
    /// The text does not begin like the ticket of a folder.
    #[error("a folder ticket starts with {KIND}{VERSION}; {PROGRAM} folder ticket NAME prints one")]
    Other,
    /// A later version of the program made the ticket.
    #[error("this ticket was created by a newer version of kith; upgrade to use it")]
    Newer,
    /// The text is far longer than any ticket.
    #[error("the ticket is too long: the limit is {CHARS_MAX} characters")]
    TooLong,
    /// A character is wrong, or missing.
    #[error("checksum mismatch: a character of the ticket is wrong or missing")]
    Checksum,
}

impl FolderTicket {
    /// The ticket with which others can only read the folder.
    pub fn reader(&self) -> FolderTicket {
        FolderTicket { key: self.key.reader(), ..self.clone() }
    }
}

impl FromStr for FolderTicket {
    type Err = BadFolderTicket;

    fn from_str(text: &str) -> Result<FolderTicket, BadFolderTicket> {
        let text = joined(text).to_ascii_lowercase();
        let rest = text.strip_prefix(KIND).ok_or(BadFolderTicket::Other)?;
        let Some(body) = rest.strip_prefix(VERSION) else {
            let newer = rest.starts_with(|c: char| c.is_ascii_digit());
            return Err(if newer { BadFolderTicket::Newer } else { BadFolderTicket::Other });
        };
        if text.len() > CHARS_MAX {
            return Err(BadFolderTicket::TooLong);
        }
        match checked_text::decode::<FolderTicket>(body) {
            Ok(ticket) if check_name(&ticket.name).is_ok() => Ok(ticket),
            Ok(_) | Err(Unreadable::Content) => Err(BadFolderTicket::Newer),
            Err(Unreadable::Checksum) => Err(BadFolderTicket::Checksum),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ticket() -> FolderTicket {
        let addr = "[2001:db8:ffff:ffff:ffff:ffff:ffff:ffff]:65535".parse().expect("valid");
        let hints = List::first_of([(NodeId([255; 32]), addr); HINTS_MAX]);
        let name = Text::new("n".repeat(NAME_BYTES_MAX)).expect("fits");
        FolderTicket { key: FolderKey::Write([7; 32]), name, hints }
    }

    #[test]
    fn the_longest_ticket_survives_its_text_and_pasting() {
        let text = ticket().to_string();
        assert!(text.len() <= CHARS_MAX, "{}", text.len());
        assert_eq!(text.parse(), Ok(ticket()));
        let pasted = format!(" \"{}\n{}\" ", &text[..100], text[100..].to_ascii_uppercase());
        assert_eq!(pasted.parse(), Ok(ticket()));
    }

    #[test]
    fn any_other_text_is_refused() {
        let text = ticket().to_string();
        let parse = |text: &str| text.parse::<FolderTicket>();
        assert_eq!(parse("kith1abc"), Err(BadFolderTicket::Other));
        assert_eq!(parse("kithfolder2abc"), Err(BadFolderTicket::Newer));
        assert_eq!(parse(&text[..text.len() - 1]), Err(BadFolderTicket::Checksum));
        assert_eq!(parse(&text.replace("7", "6")), Err(BadFolderTicket::Checksum));
        assert_eq!(parse(&"kithfolder1a".repeat(100)), Err(BadFolderTicket::TooLong));
    }
}
