//! Reads single letters and bounded lists.
//!
//! Each call sees the state after one commit, and reads only the letters that it returns. [`LetterStore::kept`] also
//! reads the tokens of the letters that it leaves out.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use kith_mail::LetterId;
use kith_mail::frame::padded;
use kith_mail::rows::{
    Conversation, InLetter, KeptLetter, KeptToken, OutLetter, Recalled, Withdrawal,
};
use kith_mesh::NodeId;
use redb::{ReadTransaction, ReadableDatabase, ReadableTable};

use super::loans::{Loans, Portion, Wanted};
use super::tables::{
    IN_LETTERS, IN_UNREAD, IN_WITH, KEPT, KEPT_TOKENS, KEYS, MEMO, OUT_IDS, OUT_OPEN, OUT_ROWS,
    OUT_TEXTS, OUT_WITH, RedbResult, damaged, in_letter, in_with_key, kept_key, number, ordered,
    out_letter, out_order, out_row, part, token_key, with_key,
};
use super::{Amounts, LetterStore};
use crate::database::{DbError, Table, decode};

/// Maximum number of tokens of kept and fetched letters that are loaded at the start.
const RECALLED_TOKENS_MAX: usize = 65_536;

impl LetterStore {
    /// Loads what the courier needs at the start.
    pub fn recall(&self) -> Result<Recalled, DbError> {
        let mut recalled = self.look(|read| {
            let rows = read.open_table(OUT_ROWS)?;
            let index = read.open_table(OUT_WITH)?;
            let order =
                |reader: &NodeId, written| match index.get(&with_key(reader, written)[..])? {
                    Some(value) => out_order(value.value()),
                    None => Err(damaged(OUT_WITH)),
                };
            let (mut outbox, mut orders) = (Vec::new(), BTreeMap::new());
            for row in read.open_table(OUT_OPEN)?.iter()? {
                let written = number(row?.0.value(), 0, OUT_OPEN)?;
                let letter = out_row(&rows, written)?;
                orders.insert(letter.id, order(&letter.reader, written)?);
                outbox.push(letter);
            }
            let mut written_to = BTreeMap::new();
            for row in index.iter()? {
                let (key, value) = row?;
                written_to
                    .insert(NodeId(part(key.value(), 0, OUT_WITH)?), out_order(value.value())?);
            }
            let kept_tokens = kept_tokens(read)?;
            let keys = one(read, KEYS)?;
            let memo = one(read, MEMO)?.unwrap_or_default();
            Ok(Recalled {
                outbox,
                orders,
                keys,
                memo,
                kept_tokens,
                written_to,
                ..Recalled::default()
            })
        })?;
        recalled.kept = self.kept_counts();
        let kept = self.kept(&Withdrawal::READER, &BTreeSet::new(), usize::MAX, usize::MAX, 0)?;
        recalled.withdrawals = kept.iter().filter_map(Withdrawal::of).collect();
        Ok(recalled)
    }

    /// The text of a letter written here; None if it was deleted.
    pub fn body(&self, id: &LetterId) -> Result<Option<Arc<[u8]>>, DbError> {
        self.look(|read| {
            let Some(written) = written(read, id)? else { return Ok(None) };
            let texts = read.open_table(OUT_TEXTS)?;
            Ok(texts.get(&written.to_be_bytes()[..])?.map(|text| text.value().into()))
        })
    }

    /// A letter written here, without its text; None if it was deleted.
    pub fn letter(&self, id: &LetterId) -> Result<Option<OutLetter>, DbError> {
        self.look(|read| {
            let Some(written) = written(read, id)? else { return Ok(None) };
            out_row(&read.open_table(OUT_ROWS)?, written).map(Some)
        })
    }

    /// Letters written here, newest first: all letters, or only those to the reader `with`.
    pub fn sent(&self, with: Option<&NodeId>, limit: usize) -> Result<Vec<OutLetter>, DbError> {
        self.look(|read| {
            let rows = read.open_table(OUT_ROWS)?;
            let mut letters = Vec::new();
            let Some(with) = with else {
                for row in rows.iter()?.rev().take(limit) {
                    letters.push(out_letter(row?.1.value())?);
                }
                return Ok(letters);
            };
            let (first, last) = (with_key(with, 0), with_key(with, u64::MAX));
            let index = read.open_table(OUT_WITH)?;
            for row in index.range(&first[..]..=&last[..])?.rev().take(limit) {
                letters.push(out_row(&rows, number(row?.0.value(), 32, OUT_WITH)?)?);
            }
            Ok(letters)
        })
    }

    /// Received letters, read or unread, oldest first.
    pub fn peek(&self, wanted: &Wanted, now: Instant) -> Result<Portion, DbError> {
        let letters = self.list(wanted, false)?;
        let mut loans = self.loans();
        loans.expire(now);
        Ok(Portion { letters, ..self.counts(wanted, &loans) })
    }

    /// Unread letters, oldest first, including those on loan.
    pub fn unread_letters(&self, wanted: &Wanted) -> Result<Vec<InLetter>, DbError> {
        self.list(wanted, true)
    }

    /// Received letters, oldest first: all letters, or only unread ones.
    pub(super) fn list(&self, wanted: &Wanted, unread: bool) -> Result<Vec<InLetter>, DbError> {
        self.look(|read| {
            let numbers = self.numbers(read, wanted, unread)?;
            load_letters(read, numbers.take(wanted.limit), wanted.bytes_max)
        })
    }

    /// Lends unread letters that are not on loan, oldest first. Other programs do not get these letters until the loan
    /// ends, which is after half a minute at the latest.
    ///
    /// The time that this takes depends on how many letters are returned or on loan, not on how many are unread.
    pub fn lend(&self, wanted: &Wanted, now: Instant) -> Result<Portion, DbError> {
        self.guarded(false, |database| {
            // The loans are locked before the disk is read. If a letter is marked as read meanwhile, its loan still
            // exists, so the letter is not lent again.
            let mut loans = self.loans();
            loans.expire(now);
            let read = database.begin_read()?;
            let free =
                |number: &RedbResult<u64>| !matches!(number, Ok(number) if loans.has(*number));
            let numbers = self.numbers(&read, wanted, true)?.filter(free);
            let letters = load_letters(
                &read,
                numbers.take(wanted.limit.min(loans.room())),
                wanted.bytes_max,
            )?;
            let lent = loans.count(wanted);
            loans.begin(&letters, now);
            Ok(Portion { letters, lent, ..self.counts(wanted, &loans) })
        })
    }

    fn counts(&self, wanted: &Wanted, loans: &Loans) -> Portion {
        let totals = self.totals();
        let fits = totals.nodes.iter().filter(|(from, _)| wanted.fits(from));
        let theirs: u64 = fits.map(|(_, node)| node.unread).sum();
        let lent = loans.count(wanted);
        let more = theirs.saturating_sub(lent);
        Portion { letters: Vec::new(), unread: totals.sums.unread, more, lent }
    }

    /// The numbers of the wanted letters, in order. Only rows of wanted senders are read from the disk.
    fn numbers(
        &self,
        read: &ReadTransaction,
        wanted: &Wanted,
        unread: bool,
    ) -> RedbResult<Numbers> {
        let Some(first) = wanted.after.checked_add(1) else {
            return Ok(Box::new(std::iter::empty()));
        };
        let senders: Vec<NodeId> = match wanted.with {
            Some(with) => vec![with],
            None => {
                let totals = self.totals();
                if !wanted.but.iter().any(|from| totals.nodes.contains_key(from)) {
                    return all_numbers(read, if unread { IN_UNREAD } else { IN_LETTERS }, first);
                }
                let some = totals.nodes.iter().filter(|(_, node)| node.unread > 0 || !unread);
                some.map(|(from, _)| *from).collect()
            }
        };
        let mut lists = Vec::new();
        for from in senders.iter().filter(|from| wanted.fits(from)) {
            lists.push(numbers_of(read, from, false, first)?);
            if !unread {
                lists.push(numbers_of(read, from, true, first)?);
            }
        }
        merged(lists)
    }

    /// Letters kept for `reader`, sorted by expiry. Expired letters and those with a token in `but` are left out.
    /// Returns at most `limit` letters and `bytes_max` sealed bytes. The first letter is returned even if it is longer.
    pub fn kept(
        &self,
        reader: &NodeId,
        but: &BTreeSet<[u8; 16]>,
        limit: usize,
        bytes_max: usize,
        now_ms: u64,
    ) -> Result<Vec<KeptLetter>, DbError> {
        self.look(|read| {
            let first = kept_key(reader, now_ms, &[0; 16]);
            let last = kept_key(reader, u64::MAX, &[0xff; 16]);
            let (mut letters, mut bytes) = (Vec::new(), 0);
            for row in read.open_table(KEPT)?.range(&first[..]..=&last[..])? {
                let (key, sealed) = row?;
                let (key, sealed) = (key.value(), sealed.value());
                let token = part(key, 40, KEPT)?;
                if but.contains(&token) {
                    continue;
                }
                bytes += sealed.len();
                if letters.len() == limit || (bytes > bytes_max && !letters.is_empty()) {
                    break;
                }
                let expires_ms = number(key, 32, KEPT)?;
                letters.push(KeptLetter { token, expires_ms, sealed: sealed.to_vec() });
            }
            Ok(letters)
        })
    }

    /// The letters with these tokens that are kept for `reader`, as many as have `bytes_max` bytes with their padding.
    /// The first letter is returned even if it is longer.
    pub fn copies(
        &self,
        reader: &NodeId,
        tokens: &[[u8; 16]],
        bytes_max: usize,
    ) -> Result<Vec<KeptLetter>, DbError> {
        self.look(|read| {
            let (index, kept) = (read.open_table(KEPT_TOKENS)?, read.open_table(KEPT)?);
            let (mut letters, mut bytes) = (Vec::new(), 0);
            for token in tokens {
                let Some(row) = index.get(&token_key(reader, token)[..])? else { continue };
                let expires_ms = number(row.value(), 0, KEPT_TOKENS)?;
                let sealed = kept.get(&kept_key(reader, expires_ms, token)[..])?;
                let sealed = sealed.ok_or_else(|| damaged(KEPT))?.value().to_vec();
                bytes += padded(sealed.len());
                if bytes > bytes_max && !letters.is_empty() {
                    break;
                }
                letters.push(KeptLetter { token: *token, expires_ms, sealed });
            }
            Ok(letters)
        })
    }

    /// A summary for each node that letters came from or went to. The node with the newest letter comes first. Does not
    /// read the disk.
    pub fn conversations(&self, limit: usize) -> Vec<Conversation> {
        self.totals().conversations(limit)
    }

    /// How many letters and bytes are on the disk. Does not read the disk.
    pub fn amounts(&self) -> Amounts {
        let sums = self.totals().sums;
        Amounts {
            inbox_letters: sums.inbox_letters,
            inbox_bytes: sums.inbox_bytes,
            sent_letters: sums.history,
            kept_bytes: sums.kept_bytes,
        }
    }

    /// How many letters are kept for each absent reader. Does not read the disk.
    pub fn kept_counts(&self) -> Vec<(NodeId, u64)> {
        self.totals().kept_counts()
    }

    /// How many letters are unread. Does not read the disk.
    pub fn unread(&self) -> u64 {
        self.totals().sums.unread
    }
}

/// The tokens of kept and fetched letters, without withdrawals.
fn kept_tokens(read: &ReadTransaction) -> RedbResult<Vec<KeptToken>> {
    let end = token_key(&Withdrawal::READER, &[0; 16]);
    let table = read.open_table(KEPT_TOKENS)?;
    let rows = table.range(..&end[..])?.take(RECALLED_TOKENS_MAX);
    rows.map(|row| {
        let (key, value) = row?;
        Ok(KeptToken {
            reader: NodeId(part(key.value(), 0, KEPT_TOKENS)?),
            token: part(key.value(), 32, KEPT_TOKENS)?,
            expires_ms: number(value.value(), 0, KEPT_TOKENS)?,
        })
    })
    .collect()
}

/// Numbers of received letters, in order.
type Numbers = Box<dyn Iterator<Item = RedbResult<u64>>>;

/// Loads the letters with these numbers, at most `bytes_max` bytes of text. The first letter is loaded even if it is
/// longer.
fn load_letters(
    read: &ReadTransaction,
    numbers: impl Iterator<Item = RedbResult<u64>>,
    bytes_max: usize,
) -> RedbResult<Vec<InLetter>> {
    let (texts, unread) = (read.open_table(IN_LETTERS)?, read.open_table(IN_UNREAD)?);
    let index = read.open_table(IN_WITH)?;
    let (mut letters, mut bytes) = (Vec::new(), 0);
    for seq in numbers {
        let seq = seq?;
        let key = seq.to_be_bytes();
        let value = texts.get(&key[..])?.ok_or_else(|| damaged(IN_LETTERS))?;
        let was_read = unread.get(&key[..])?.is_none();
        let letter = ordered(&index, in_letter(seq, was_read, value.value())?)?;
        bytes += letter.body.len();
        if bytes > bytes_max && !letters.is_empty() {
            break;
        }
        letters.push(letter);
    }
    Ok(letters)
}

/// All letter numbers from `first` on, in order. They are the keys of `table`.
fn all_numbers(read: &ReadTransaction, table: Table, first: u64) -> RedbResult<Numbers> {
    let first = first.to_be_bytes();
    let rows = read.open_table(table)?.range_owned(&first[..]..)?;
    Ok(Box::new(rows.map(move |row| number(row?.0.value(), 0, table))))
}

/// The numbers of letters from one sender, from `first` on. `was_read` selects the read letters or the unread ones.
fn numbers_of(
    read: &ReadTransaction,
    with: &NodeId,
    was_read: bool,
    first: u64,
) -> RedbResult<Numbers> {
    let (first, last) = (in_with_key(with, was_read, first), in_with_key(with, was_read, u64::MAX));
    let rows = read.open_table(IN_WITH)?.range_owned(&first[..]..=&last[..])?;
    Ok(Box::new(rows.map(|row| number(row?.0.value(), 33, IN_WITH))))
}

/// Merges sorted lists into one.
fn merged(lists: Vec<Numbers>) -> RedbResult<Numbers> {
    let mut heads = BTreeMap::new();
    for mut list in lists {
        if let Some(first) = list.next() {
            heads.insert(first?, list);
        }
    }
    Ok(Box::new(std::iter::from_fn(move || {
        let (number, mut list) = heads.pop_first()?;
        match list.next() {
            Some(Ok(next)) => drop(heads.insert(next, list)),
            Some(Err(error)) => return Some(Err(error)),
            None => {}
        }
        Some(Ok(number))
    })))
}

/// The number of a letter written here; None if the letter was deleted.
fn written(read: &ReadTransaction, id: &LetterId) -> RedbResult<Option<u64>> {
    match read.open_table(OUT_IDS)?.get(&id.0[..])? {
        Some(value) => number(value.value(), 0, OUT_IDS).map(Some),
        None => Ok(None),
    }
}

/// The value in a table with a single row; None if the table is empty.
fn one<T: serde::de::DeserializeOwned>(
    read: &ReadTransaction,
    table: Table,
) -> RedbResult<Option<T>> {
    match read.open_table(table)?.get(&[][..])? {
        Some(value) => decode(value.value()).map(Some).ok_or_else(|| damaged(table)),
        None => Ok(None),
    }
}
