//! Reads the letters from and to one node together, a page at a time.

use std::collections::VecDeque;
use std::sync::Arc;

use kith_mail::rows::{InLetter, OutLetter};
use kith_mesh::NodeId;
use redb::{ReadTransaction, ReadableTable};

use super::LetterStore;
use super::tables::{
    IN_LETTERS, IN_UNREAD, IN_WITH, OUT_ROWS, OUT_TEXTS, OUT_WITH, RedbResult, damaged, in_letter,
    in_with_key, number, ordered, out_row, with_key,
};
use crate::database::DbError;

/// A place in a conversation. Received and sent letters are numbered separately, so a place consists of two numbers.
/// The letters before the place have lower numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConversationPosition {
    /// The place among received letters: a letter number.
    pub came: u64,
    /// The place among letters sent from here: a letter number.
    pub sent: u64,
}

impl ConversationPosition {
    /// The place after the newest letters.
    pub const END: ConversationPosition = ConversationPosition { came: u64::MAX, sent: u64::MAX };
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConversationLetter {
    /// The letter was sent from here.
    Sent {
        letter: OutLetter,
        /// The text; None if it is not kept.
        body: Option<Arc<[u8]>>,
    },
    /// The letter was received.
    Came(InLetter),
}

/// A page of a conversation: some of its letters, the newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConversationPage {
    pub letters: Vec<ConversationLetter>,
    /// Where the next page of older letters begins; None if there are no older letters.
    pub older: Option<ConversationPosition>,
}

/// Time and number of a letter.
type Stamp = (u64, u64);

impl LetterStore {
    /// The last letters from and to a node before a place, newest first. They are sorted by the time when they were
    /// written here or came here. Returns at most `limit` letters and `bytes_max` bytes of text. The first letter is
    /// returned even if it is longer.
    pub fn conversation(
        &self,
        with: &NodeId,
        before: ConversationPosition,
        limit: usize,
        bytes_max: usize,
    ) -> Result<ConversationPage, DbError> {
        self.look(|read| {
            let mut sent = last_sent(read, with, before.sent, limit + 1)?;
            let mut came = last_came(read, with, before.came, limit + 1)?;
            let (mut page, mut older, mut bytes) = (ConversationPage::default(), before, 0);
            loop {
                let is_sent = match (sent.front(), came.front()) {
                    (None, None) => return Ok(page),
                    (sent, came) => sent.map(|stamp| stamp.0) > came.map(|stamp| stamp.0),
                };
                let next = if is_sent { sent.pop_front() } else { came.pop_front() };
                let number = next.map_or(0, |(_, number)| number);
                let letter =
                    if is_sent { load_sent(read, number) } else { load_came(read, number) }?;
                bytes += match &letter {
                    ConversationLetter::Sent { body, .. } => body.as_ref().map_or(0, |b| b.len()),
                    ConversationLetter::Came(letter) => letter.body.len(),
                };
                if page.letters.len() == limit || bytes > bytes_max && !page.letters.is_empty() {
                    page.older = Some(older);
                    return Ok(page);
                }
                *(if is_sent { &mut older.sent } else { &mut older.came }) = number;
                page.letters.push(letter);
            }
        })
    }
}

fn last_sent(
    read: &ReadTransaction,
    with: &NodeId,
    before: u64,
    limit: usize,
) -> RedbResult<VecDeque<Stamp>> {
    let (first, end) = (with_key(with, 0), with_key(with, before));
    let index = read.open_table(OUT_WITH)?;
    let rows = index.range(&first[..]..&end[..])?.rev().take(limit);
    rows.map(|row| {
        let (key, value) = row?;
        Ok((number(value.value(), 0, OUT_WITH)?, number(key.value(), 32, OUT_WITH)?))
    })
    .collect()
}

fn last_came(
    read: &ReadTransaction,
    with: &NodeId,
    before: u64,
    limit: usize,
) -> RedbResult<VecDeque<Stamp>> {
    let index = read.open_table(IN_WITH)?;
    let mut stamps: Vec<Stamp> = Vec::new();
    for was_read in [false, true] {
        let (first, end) = (in_with_key(with, was_read, 0), in_with_key(with, was_read, before));
        for row in index.range(&first[..]..&end[..])?.rev().take(limit) {
            let (key, value) = row?;
            stamps.push((number(value.value(), 0, IN_WITH)?, number(key.value(), 33, IN_WITH)?));
        }
    }
    // Sorted by number and not by time, because the next page begins at a number.
    stamps.sort_unstable_by_key(|(_, number)| std::cmp::Reverse(*number));
    stamps.truncate(limit);
    Ok(stamps.into())
}

fn load_sent(read: &ReadTransaction, written: u64) -> RedbResult<ConversationLetter> {
    let letter = out_row(&read.open_table(OUT_ROWS)?, written)?;
    let text = read.open_table(OUT_TEXTS)?.get_owned(&written.to_be_bytes()[..])?;
    Ok(ConversationLetter::Sent { letter, body: text.map(|text| text.value().into()) })
}

fn load_came(read: &ReadTransaction, seq: u64) -> RedbResult<ConversationLetter> {
    let key = seq.to_be_bytes();
    let was_read = read.open_table(IN_UNREAD)?.get(&key[..])?.is_none();
    let value =
        read.open_table(IN_LETTERS)?.get_owned(&key[..])?.ok_or_else(|| damaged(IN_LETTERS))?;
    let letter = in_letter(seq, was_read, value.value())?;
    ordered(&read.open_table(IN_WITH)?, letter).map(ConversationLetter::Came)
}
