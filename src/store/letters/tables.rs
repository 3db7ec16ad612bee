//! The tables of the letters and the format of their keys and values.
//!
//! Letters are numbered in the order in which they are written here or received. Each text has the number of its letter
//! as key, so a new text is written at the end of its table. Texts never change, and rows that change are small. Only
//! the tables that find a number by an id are written in random places.

use kith_mail::LetterId;
use kith_mail::rows::{InLetter, OutLetter};
use kith_mesh::NodeId;
use redb::{ReadTransaction, ReadableTable, TableDefinition, TableError, WriteTransaction};
use serde::{Deserialize, Serialize};

use crate::database::{Table, Unreadable, decode, encode};

/// This node's own keys in postcard, in a single row with an empty key.
pub(super) const KEYS: Table = TableDefinition::new("letters.keys.1");
/// The [`kith_mail::rows::Memo`] in postcard, in a single row with an empty key.
pub(super) const MEMO: Table = TableDefinition::new("letters.memo.1");
/// The [`Numbers`] in postcard, in a single row with an empty key.
pub(super) const NUMBERS: Table = TableDefinition::new("letters.numbers.1");

/// Finds letters written here. Key: letter id. Value: number.
pub(super) const OUT_IDS: Table = TableDefinition::new("letters.out.ids.1");
/// Letters written here. Key: number. Value: an [`OutLetter`] in postcard.
pub(super) const OUT_ROWS: Table = TableDefinition::new("letters.out.rows.1");
/// The texts of letters written here. Key: number. Value: text. [`OUT_ROWS`] does not contain the text, because a row
/// is written again whenever the letter's state changes.
pub(super) const OUT_TEXTS: Table = TableDefinition::new("letters.out.texts.1");
/// Letters written here, by reader. Key: reader, number. Value: when the letter was written, and its order if that
/// is another number.
pub(super) const OUT_WITH: Table = TableDefinition::new("letters.out.with.1");
/// Letters written here that are not finished. Key: number. Value: nothing.
pub(super) const OUT_OPEN: Table = TableDefinition::new("letters.out.open.1");
/// Letters written here that are finished. Key: place in the order of finishing. Value: number, and how many bytes of
/// the text are kept. Version 0.1 kept all texts and wrote the number only.
pub(super) const OUT_OVER: Table = TableDefinition::new("letters.out.over.1");

/// Received letters. Key: number. Value: an [`InHeader`] in postcard, then the text. Each row is written once.
pub(super) const IN_LETTERS: Table = TableDefinition::new("letters.in.letters.1");
/// Received letters, by sender. Key: sender, 0 (unread) or 1 (read), number. Value: when the letter came, and how many
/// bytes its text has, and its order if that is not the time when it was written.
pub(super) const IN_WITH: Table = TableDefinition::new("letters.in.with.1");
/// Unread letters. Key: number. Value: nothing.
pub(super) const IN_UNREAD: Table = TableDefinition::new("letters.in.unread.1");
/// The ids of received letters, which reveal duplicates. Key: sender, letter id, number. Value: 1 while a duplicate may
/// come, then 0. After that, a letter with the same id counts as another one, so the number is part of the key.
pub(super) const IN_NAMES: Table = TableDefinition::new("letters.in.names.1");
/// The ids in [`IN_NAMES`], by expiry. Key: when the last duplicate may come, number. Value: sender, letter id.
pub(super) const IN_SEEN: Table = TableDefinition::new("letters.in.seen.1");

/// Letters kept for others. Key: reader, expiry, token. Value: the sealed letter. Neither its sender nor the time when
/// it came is saved.
pub(super) const KEPT: Table = TableDefinition::new("letters.kept.sealed.1");
/// Letters kept for others, by token. Key: reader, token. Value: expiry, and bytes of the sealed letter.
pub(super) const KEPT_TOKENS: Table = TableDefinition::new("letters.kept.tokens.1");
/// Letters kept for others, by expiry. Key: expiry, reader, token. Value: nothing.
pub(super) const KEPT_UNTIL: Table = TableDefinition::new("letters.kept.until.1");

pub(super) const TABLES: [Table; 17] = [
    KEYS,
    MEMO,
    NUMBERS,
    OUT_IDS,
    OUT_ROWS,
    OUT_TEXTS,
    OUT_WITH,
    OUT_OPEN,
    OUT_OVER,
    IN_LETTERS,
    IN_WITH,
    IN_UNREAD,
    IN_NAMES,
    IN_SEEN,
    KEPT,
    KEPT_TOKENS,
    KEPT_UNTIL,
];

/// An error of redb, or a damaged entry.
pub(super) type RedbResult<T> = Result<T, redb::Error>;

/// A table that is being written.
pub(super) type Writing<'t> = redb::Table<'t, &'static [u8], &'static [u8]>;

/// All tables, opened in a write transaction. Only tables that are changed are written to the disk.
pub(super) struct Tables<'t> {
    pub keys: Writing<'t>,
    pub memo: Writing<'t>,
    pub numbers: Writing<'t>,
    pub out_ids: Writing<'t>,
    pub out_rows: Writing<'t>,
    pub out_texts: Writing<'t>,
    pub out_with: Writing<'t>,
    pub out_open: Writing<'t>,
    pub out_over: Writing<'t>,
    pub in_letters: Writing<'t>,
    pub in_with: Writing<'t>,
    pub in_unread: Writing<'t>,
    pub in_names: Writing<'t>,
    pub in_seen: Writing<'t>,
    pub kept: Writing<'t>,
    pub kept_tokens: Writing<'t>,
    pub kept_until: Writing<'t>,
}

impl<'t> Tables<'t> {
    /// Opens all tables and creates missing ones.
    pub fn of(write: &'t WriteTransaction) -> RedbResult<Tables<'t>> {
        Ok(Tables {
            keys: write.open_table(KEYS)?,
            memo: write.open_table(MEMO)?,
            numbers: write.open_table(NUMBERS)?,
            out_ids: write.open_table(OUT_IDS)?,
            out_rows: write.open_table(OUT_ROWS)?,
            out_texts: write.open_table(OUT_TEXTS)?,
            out_with: write.open_table(OUT_WITH)?,
            out_open: write.open_table(OUT_OPEN)?,
            out_over: write.open_table(OUT_OVER)?,
            in_letters: write.open_table(IN_LETTERS)?,
            in_with: write.open_table(IN_WITH)?,
            in_unread: write.open_table(IN_UNREAD)?,
            in_names: write.open_table(IN_NAMES)?,
            in_seen: write.open_table(IN_SEEN)?,
            kept: write.open_table(KEPT)?,
            kept_tokens: write.open_table(KEPT_TOKENS)?,
            kept_until: write.open_table(KEPT_UNTIL)?,
        })
    }
}

/// The last numbers that were assigned. No number is assigned twice, even if its letter was deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Numbers {
    /// The number of the last received letter.
    pub came: u64,
    /// The number of the last letter written here.
    pub written: u64,
    /// The place of the last finished letter in the order of finishing.
    pub finished: u64,
}

/// The fields of an [`InLetter`] before its text. The letter's number is the key of its row, and [`IN_UNREAD`] tells
/// whether the letter was read.
#[derive(Serialize, Deserialize)]
struct InHeader {
    id: LetterId,
    from: NodeId,
    created_ms: u64,
    received_ms: u64,
    seen_until_ms: u64,
    request: bool,
}

/// Encodes a value of [`IN_LETTERS`].
pub(super) fn encode_in_letter(letter: &InLetter) -> Vec<u8> {
    let mut value = encode(&InHeader {
        id: letter.id,
        from: letter.from,
        created_ms: letter.created_ms,
        received_ms: letter.received_ms,
        seen_until_ms: letter.seen_until_ms,
        request: letter.request,
    });
    value.extend_from_slice(&letter.body);
    value
}

/// Decodes a value of [`IN_LETTERS`]. Its order is right only after [`ordered`].
pub(super) fn in_letter(seq: u64, read: bool, value: &[u8]) -> RedbResult<InLetter> {
    let header = postcard::take_from_bytes::<InHeader>(value);
    let (header, body) = header.map_err(|_| damaged(IN_LETTERS))?;
    Ok(InLetter {
        seq,
        id: header.id,
        from: header.from,
        created_ms: header.created_ms,
        order: header.created_ms,
        received_ms: header.received_ms,
        seen_until_ms: header.seen_until_ms,
        read,
        request: header.request,
        body: body.to_vec(),
    })
}

/// Completes a received letter with its order from [`IN_WITH`].
pub(super) fn ordered(
    index: &impl ReadableTable<&'static [u8], &'static [u8]>,
    letter: InLetter,
) -> RedbResult<InLetter> {
    let key = in_with_key(&letter.from, letter.read, letter.seq);
    let value = index.get(&key[..])?.ok_or_else(|| damaged(IN_WITH))?;
    let order = match value.value() {
        value if value.len() > 16 => number(value, 16, IN_WITH)?,
        _ => letter.created_ms,
    };
    Ok(InLetter { order, ..letter })
}

/// Appends a letter's order to a value of [`IN_WITH`] or [`OUT_WITH`], unless it is the time of
/// writing.
pub(super) fn with_order(value: &[u8], order: u64, created_ms: u64) -> Vec<u8> {
    let order = (order != created_ms).then(|| order.to_be_bytes());
    value.iter().copied().chain(order.into_iter().flatten()).collect()
}

/// The order in a value of [`OUT_WITH`].
pub(super) fn out_order(value: &[u8]) -> RedbResult<u64> {
    number(value, if value.len() > 8 { 8 } else { 0 }, OUT_WITH)
}

/// Decodes a value of [`OUT_ROWS`].
pub(super) fn out_letter(value: &[u8]) -> RedbResult<OutLetter> {
    decode(value).ok_or_else(|| damaged(OUT_ROWS))
}

/// Decodes a value of [`OUT_OVER`]: the number of a finished letter, and how many bytes of its text are kept. Version
/// 0.1 wrote only the number. For such a value, `bytes` returns the length of the text.
pub(super) fn finished(
    value: &[u8],
    bytes: impl FnOnce(u64) -> RedbResult<u32>,
) -> RedbResult<(u64, u64)> {
    let written = number(value, 0, OUT_OVER)?;
    let kept = match value.len() {
        8 => bytes(written)?.into(),
        _ => number(value, 8, OUT_OVER)?,
    };
    Ok((written, kept))
}

/// The letter with this number. Another table refers to the number, so a missing row is an error.
pub(super) fn out_row(
    rows: &impl ReadableTable<&'static [u8], &'static [u8]>,
    number: u64,
) -> RedbResult<OutLetter> {
    match rows.get(&number.to_be_bytes()[..])? {
        Some(value) => out_letter(value.value()),
        None => Err(damaged(OUT_ROWS)),
    }
}

/// The error for an entry that cannot be decoded, although redb found its pages undamaged.
pub(super) fn damaged(table: Table) -> redb::Error {
    use redb::TableHandle;
    redb::Error::Corrupted(format!("an entry in {} is damaged", table.name()))
}

/// Joins parts of fixed length to a key or value.
pub(super) fn join<const N: usize>(parts: &[&[u8]]) -> [u8; N] {
    let mut key = [0; N];
    let mut rest = &mut key[..];
    for part in parts {
        let (here, behind) = rest.split_at_mut(part.len());
        here.copy_from_slice(part);
        rest = behind;
    }
    key
}

/// Key in [`OUT_WITH`].
pub(super) fn with_key(with: &NodeId, number: u64) -> [u8; 40] {
    join(&[&with.0, &number.to_be_bytes()])
}

/// Key in [`IN_WITH`].
pub(super) fn in_with_key(with: &NodeId, read: bool, number: u64) -> [u8; 41] {
    join(&[&with.0, &[u8::from(read)], &number.to_be_bytes()])
}

/// Key in [`IN_NAMES`].
pub(super) fn name_key(from: &NodeId, id: &LetterId, number: u64) -> [u8; 56] {
    join(&[&from.0, &id.0, &number.to_be_bytes()])
}

/// Key in [`IN_SEEN`].
pub(super) fn time_key(ms: u64, number: u64) -> [u8; 16] {
    join(&[&ms.to_be_bytes(), &number.to_be_bytes()])
}

/// Key in [`KEPT`].
pub(super) fn kept_key(reader: &NodeId, expires_ms: u64, token: &[u8; 16]) -> [u8; 56] {
    join(&[&reader.0, &expires_ms.to_be_bytes(), token])
}

/// Key in [`KEPT_TOKENS`].
pub(super) fn token_key(reader: &NodeId, token: &[u8; 16]) -> [u8; 48] {
    join(&[&reader.0, token])
}

/// Key in [`KEPT_UNTIL`].
pub(super) fn until_key(expires_ms: u64, reader: &NodeId, token: &[u8; 16]) -> [u8; 56] {
    join(&[&expires_ms.to_be_bytes(), &reader.0, token])
}

/// Value in [`OUT_OVER`].
pub(super) fn over_value(written: u64, kept: u64) -> [u8; 16] {
    join(&[&written.to_be_bytes(), &kept.to_be_bytes()])
}

/// The `N` bytes from position `at` on, in a key or value of this table.
pub(super) fn part<const N: usize>(bytes: &[u8], at: usize, table: Table) -> RedbResult<[u8; N]> {
    let part = bytes.get(at..).and_then(|rest| rest.first_chunk());
    part.copied().ok_or_else(|| damaged(table))
}

/// The number or time at position `at`, in a key or value of this table.
pub(super) fn number(bytes: &[u8], at: usize, table: Table) -> RedbResult<u64> {
    Ok(u64::from_be_bytes(part(bytes, at, table)?))
}

/// Calls `take` for every row of a table. A table that does not exist has no rows.
pub(super) fn each(
    read: &ReadTransaction,
    definition: Table,
    mut take: impl FnMut(&[u8], &[u8]) -> RedbResult<()>,
) -> Result<(), Unreadable> {
    let table = match read.open_table(definition) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(()),
        opened => opened.map_err(Unreadable::from_redb)?,
    };
    for row in table.iter().map_err(Unreadable::from_redb)? {
        let (key, value) = row.map_err(Unreadable::from_redb)?;
        take(key.value(), value.value()).map_err(Unreadable::from_redb)?;
    }
    Ok(())
}
