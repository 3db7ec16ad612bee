//! Messages between neighbors about packets and kept letters. They are never forwarded.

use kith_base::wire::bounded::{Blob, List};
use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

use super::rows::KeptLetter;

/// Maximum number of tokens in one [`MailFrame::Fetched`].
pub const TOKENS_MAX: usize = 1024;
/// Maximum number of tokens in one [`MailFrame::Offer`].
pub const OFFERED_MAX: usize = 256;

/// A message between neighbors.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MailFrame {
    /// The sender of this message was too busy for a packet and has dropped it.
    Busy { number: u32 },
    /// Asks a neighbor to be a mailbox for the sender of this message.
    AskKeep,
    /// The answer to [`MailFrame::AskKeep`].
    WillKeep {
        /// Until when letters are kept, Unix milliseconds; 0: the mailbox refuses.
        until_ms: u64,
    },
    /// The mailbox that sends this message has letters for the receiver.
    Waiting,
    /// Asks a mailbox for the letters that it keeps for the sender of this message.
    Fetch {
        /// Tokens of letters that the mailbox leaves out.
        but: List<[u8; 16], TOKENS_MAX>,
    },
    /// A letter from the mailbox, padded like the payload of a packet.
    Kept(KeptLetterFrame),
    /// The end of a mailbox's answer to one [`MailFrame::Fetch`].
    NoMore {
        /// Whether the mailbox has more letters, for the next [`MailFrame::Fetch`].
        more: bool,
    },
    /// The reader has saved these letters, so the mailbox deletes them.
    Fetched { tokens: List<[u8; 16], TOKENS_MAX> },
    /// A mailbox offers letters to another mailbox of the same reader.
    Offer(TokenList),
    /// The answer to [`MailFrame::Offer`]: the letters that are new to the other mailbox.
    Want(TokenList),
    /// A letter that the other mailbox wants.
    Copy(LetterCopy),
}

/// Some of the letters that are kept for a reader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenList {
    pub reader: NodeId,
    /// Identifies an offer. The answer has the same number.
    pub number: u64,
    pub tokens: List<[u8; 16], OFFERED_MAX>,
}

/// A letter that one mailbox sends to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LetterCopy {
    pub reader: NodeId,
    /// The time of the mailbox that sends the copy, Unix milliseconds.
    pub sent_ms: u64,
    /// When the letter expires by the same clock.
    pub expires_ms: u64,
    pub letter: KeptLetterFrame,
}

/// The lengths that kept letters are padded to, bytes. The payloads of packets have the same lengths.
pub const KEPT_BYTES: [usize; 2] = [2 * 1024, 16 * 1024];

/// The padded length of a sealed letter of `len` bytes.
pub fn padded(len: usize) -> usize {
    KEPT_BYTES.into_iter().find(|bytes| *bytes >= len).unwrap_or(len)
}

/// A letter that a mailbox sends to its reader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptLetterFrame {
    /// The letter's token, see [`KeptLetter`].
    pub token: [u8; 16],
    len: u16,
    /// The sealed letter, padded with zeros to one of [`KEPT_BYTES`].
    padded: Blob<{ 16 * 1024 }>,
}

impl KeptLetterFrame {
    /// Pads a letter for sending; None if it is too long.
    pub fn of(letter: &KeptLetter) -> Option<KeptLetterFrame> {
        let len = u16::try_from(letter.sealed.len()).ok()?;
        let whole = KEPT_BYTES.into_iter().find(|bytes| *bytes >= letter.sealed.len())?;
        let mut padded = letter.sealed.clone();
        padded.resize(whole, 0);
        Some(KeptLetterFrame { token: letter.token, len, padded: Blob::new(padded).ok()? })
    }

    /// The sealed letter without its padding; None if a length is invalid.
    pub fn sealed(&self) -> Option<&[u8]> {
        self.padded.get(..usize::from(self.len)).filter(|_| KEPT_BYTES.contains(&self.padded.len()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kept_letter_travels_in_one_of_two_lengths() {
        for (len, whole) in [(0, 2048), (2048, 2048), (2049, 16384), (16384, 16384)] {
            let letter = KeptLetter { token: [7; 16], expires_ms: 1, sealed: vec![9; len] };
            let kept = KeptLetterFrame::of(&letter).expect("fits");
            assert_eq!(kept.padded.len(), whole);
            assert_eq!(kept.sealed(), Some(&letter.sealed[..]));
        }
        let long = KeptLetter { token: [7; 16], expires_ms: 1, sealed: vec![9; 16385] };
        assert_eq!(KeptLetterFrame::of(&long), None);
        let odd = KeptLetterFrame {
            token: [0; 16],
            len: 3,
            padded: Blob::new(vec![0; 100]).expect("fits"),
        };
        assert_eq!(odd.sealed(), None);
    }
}
