//! Writes letters sent from here to the tables, and deletes them.

use std::collections::BTreeMap;

use kith_mail::LetterId;
use kith_mail::rows::{ChangeOutcome, LetterState, OutLetter, Withdrawal};
use kith_mesh::NodeId;
use redb::ReadableTable;

use super::batch::Batch;
use super::tables::{
    OUT_IDS, OUT_OVER, OUT_ROWS, OUT_WITH, RedbResult, damaged, finished, number, out_letter,
    out_row, over_value, with_key, with_order,
};
use crate::database::encode;

/// A transaction deletes at most this many finished letters, and one more for each finished letter that it adds. So if
/// the limit for finished letters is lowered, several quick transactions delete the surplus.
const PRUNED_MAX: u64 = 1024;

/// If the settings do not keep the texts of finished letters, one transaction deletes at most this many texts.
const TEXTS_DROPPED_MAX: usize = 4096;

impl Batch<'_> {
    pub fn write(
        &mut self,
        letter: &OutLetter,
        body: &[u8],
        order: u64,
    ) -> RedbResult<ChangeOutcome> {
        if self.tables.out_ids.get(&letter.id.0[..])?.is_some() {
            return Ok(ChangeOutcome::Duplicate);
        }
        let numbers = &mut self.staged.sums().numbers;
        numbers.written += 1;
        let written = numbers.written;
        let key = written.to_be_bytes();
        self.tables.out_ids.insert(&letter.id.0[..], &key[..])?;
        self.tables.out_rows.insert(&key[..], encode(letter).as_slice())?;
        self.tables.out_texts.insert(&key[..], body)?;
        let with = with_key(&letter.reader, written);
        let times = with_order(&letter.created_ms.to_be_bytes(), order, letter.created_ms);
        self.tables.out_with.insert(&with[..], times.as_slice())?;
        let node = self.staged.node(&letter.reader);
        node.sent += 1;
        node.last_out = (written, letter.created_ms);
        if letter.state.is_over() {
            self.finish(written, letter)?;
        } else {
            node.waiting += 1;
            self.tables.out_open.insert(&key[..], &[][..])?;
        }
        Ok(ChangeOutcome::Done)
    }

    pub fn update(&mut self, letter: &OutLetter) -> RedbResult<ChangeOutcome> {
        let written = match self.tables.out_ids.get(&letter.id.0[..])? {
            Some(written) => number(written.value(), 0, OUT_IDS)?,
            None => return Ok(ChangeOutcome::Duplicate),
        };
        let before = out_row(&self.tables.out_rows, written)?;
        let same = (before.reader, before.created_ms) == (letter.reader, letter.created_ms);
        if !same || before == *letter || !may_become(before.state, letter.state) {
            return Ok(ChangeOutcome::Duplicate);
        }
        self.replace(written, before.state, letter)
    }

    /// Marks a letter as delivered, or as read (`shown`), because its reader has signed that.
    pub fn confirm(
        &mut self,
        id: &LetterId,
        shown: bool,
        by: &NodeId,
        at_ms: u64,
    ) -> RedbResult<ChangeOutcome> {
        let written = match self.tables.out_ids.get(&id.0[..])? {
            Some(written) => number(written.value(), 0, OUT_IDS)?,
            None => return Ok(ChangeOutcome::Duplicate),
        };
        let mut letter = out_row(&self.tables.out_rows, written)?;
        let before = letter.state;
        if letter.reader != *by || !letter.confirm(shown, at_ms) {
            return Ok(ChangeOutcome::Duplicate);
        }
        self.replace(written, before, &letter)
    }

    /// Replaces the row of a letter whose state was `before`.
    fn replace(
        &mut self,
        written: u64,
        before: LetterState,
        letter: &OutLetter,
    ) -> RedbResult<ChangeOutcome> {
        let key = written.to_be_bytes();
        self.tables.out_rows.insert(&key[..], encode(letter).as_slice())?;
        if letter.state.is_over() && !before.is_over() {
            self.tables.out_open.remove(&key[..])?;
            self.staged.node(&letter.reader).waiting -= 1;
            self.finish(written, letter)?;
        }
        Ok(ChangeOutcome::Done)
    }

    fn finish(&mut self, written: u64, letter: &OutLetter) -> RedbResult<()> {
        let kept = if self.limits.own.keep_sent { letter.bytes.into() } else { 0 };
        if !self.limits.own.keep_sent {
            self.tables.out_texts.remove(&written.to_be_bytes()[..])?;
        }
        let sums = self.staged.sums();
        sums.history += 1;
        sums.history_bytes += kept;
        sums.numbers.finished += 1;
        let place = sums.numbers.finished.to_be_bytes();
        self.tables.out_over.insert(&place[..], &over_value(written, kept)[..])?;
        Ok(())
    }

    /// Deletes the oldest finished letters while there are too many, and texts that the settings do not keep. Returns
    /// whether anything was deleted.
    pub fn prune(&mut self, added: u64) -> RedbResult<bool> {
        let (limits, mut any) = (self.limits, self.drop_texts()?);
        for _ in 0..added + PRUNED_MAX {
            let sums = self.staged.sums();
            if sums.history <= limits.own.history_letters
                && sums.history_bytes <= limits.own.history_bytes
            {
                break;
            }
            any = true;
            let (written, kept) = match self.tables.out_over.pop_first()? {
                Some((_, value)) => {
                    finished(value.value(), |n| Ok(out_row(&self.tables.out_rows, n)?.bytes))?
                }
                None => return Err(damaged(OUT_OVER)),
            };
            self.remove_sent(written)?;
            let sums = self.staged.sums();
            sums.history -= 1;
            sums.history_bytes -= kept;
        }
        Ok(any)
    }

    /// Deletes letters, and saves their withdrawals. Returns whether anything has changed.
    pub fn delete_sent(&mut self, letters: &[(LetterId, Option<Withdrawal>)]) -> RedbResult<bool> {
        let (mut any, mut over) = (false, BTreeMap::new());
        for (id, withdrawal) in letters {
            if let Some(withdrawal) = withdrawal {
                let kept = self.keep(&Withdrawal::READER, &withdrawal.kept())?;
                any |= kept == ChangeOutcome::Done;
            }
            let written = match self.tables.out_ids.get(&id.0[..])? {
                Some(written) => number(written.value(), 0, OUT_IDS)?,
                None => continue,
            };
            let letter = self.remove_sent(written)?;
            if letter.state.is_over() {
                over.insert(written, letter.bytes);
            } else {
                self.tables.out_open.remove(&written.to_be_bytes()[..])?;
                self.staged.node(&letter.reader).waiting -= 1;
            }
            any = true;
        }
        if !over.is_empty() {
            self.remove_finished(&over)?;
        }
        Ok(any)
    }

    /// Deletes finished letters from [`OUT_OVER`]. `letters` has the number of each letter, and how many bytes its text
    /// has.
    fn remove_finished(&mut self, letters: &BTreeMap<u64, u32>) -> RedbResult<()> {
        let mut places = Vec::new();
        for row in self.tables.out_over.iter()? {
            let (place, value) = row?;
            let bytes = |written| Ok(letters.get(&written).copied().unwrap_or(0));
            let (written, kept) = finished(value.value(), bytes)?;
            if letters.contains_key(&written) {
                places.push((place.value().to_vec(), kept));
            }
        }
        for (place, kept) in places {
            self.tables.out_over.remove(place.as_slice())?;
            let sums = self.staged.sums();
            sums.history -= 1;
            sums.history_bytes -= kept;
        }
        Ok(())
    }

    /// Deletes a letter from all tables except `OUT_OPEN` and `OUT_OVER`.
    fn remove_sent(&mut self, written: u64) -> RedbResult<OutLetter> {
        let key = written.to_be_bytes();
        let letter = match self.tables.out_rows.remove(&key[..])? {
            Some(row) => out_letter(row.value())?,
            None => return Err(damaged(OUT_ROWS)),
        };
        self.tables.out_texts.remove(&key[..])?;
        self.tables.out_ids.remove(&letter.id.0[..])?;
        self.tables.out_with.remove(&with_key(&letter.reader, written)[..])?;
        let node = self.staged.node(&letter.reader);
        node.sent -= 1;
        if node.last_out.0 == written {
            self.staged.node(&letter.reader).last_out = self.last_out(&letter.reader)?;
        }
        Ok(letter)
    }

    /// Deletes the texts of finished letters if the settings do not keep them. Returns whether there were such texts.
    fn drop_texts(&mut self) -> RedbResult<bool> {
        if self.limits.own.keep_sent || self.staged.sums().history_bytes == 0 {
            return Ok(false);
        }
        let mut dropped = Vec::new();
        for row in self.tables.out_over.iter()? {
            let (place, value) = row?;
            let (written, kept) =
                finished(value.value(), |n| Ok(out_row(&self.tables.out_rows, n)?.bytes))?;
            if kept > 0 {
                dropped.push((place.value().to_vec(), written, kept));
            }
            if dropped.len() == TEXTS_DROPPED_MAX {
                break;
            }
        }
        for (place, written, kept) in dropped {
            self.tables.out_texts.remove(&written.to_be_bytes()[..])?;
            self.tables.out_over.insert(place.as_slice(), &over_value(written, 0)[..])?;
            self.staged.sums().history_bytes -= kept;
        }
        Ok(true)
    }

    /// Number and time of the last letter to this reader; zeros if there is none.
    fn last_out(&self, reader: &NodeId) -> RedbResult<(u64, u64)> {
        let (first, last) = (with_key(reader, 0), with_key(reader, u64::MAX));
        let mut rows = self.tables.out_with.range(&first[..]..=&last[..])?;
        let Some(row) = rows.next_back() else { return Ok((0, 0)) };
        let (key, value) = row?;
        Ok((number(key.value(), 32, OUT_WITH)?, number(value.value(), 0, OUT_WITH)?))
    }
}

/// Whether an update can replace a state with another. A finished letter keeps its state, except that a delivered letter can become a
/// read one.
fn may_become(before: LetterState, after: LetterState) -> bool {
    match before.is_over() {
        true => after == before || (before, after) == (LetterState::Delivered, LetterState::Read),
        false => after >= before,
    }
}
