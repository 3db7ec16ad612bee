//! Writes received letters to the tables, and deletes them.

use kith_mail::LetterId;
use kith_mail::rows::{ChangeOutcome, InLetter};
use kith_mesh::NodeId;
use redb::ReadableTable;

use super::batch::{Batch, first_up_to};
use super::tables::{
    IN_LETTERS, IN_NAMES, IN_SEEN, IN_WITH, RedbResult, damaged, encode_in_letter, in_letter,
    in_with_key, join, name_key, number, ordered, part, time_key, with_order,
};

/// Maximum number of ids that one sweep forgets. Sweeps are ten minutes apart, so this is enough for 50 letters a second
/// all the time.
const SWEPT_MAX: usize = 32_768;

/// To make room, at most this many of the oldest letters are checked. Those that were read can be deleted.
const LOOKED_AT_MAX: usize = 1024;

impl Batch<'_> {
    pub fn receive(&mut self, letter: &InLetter) -> RedbResult<ChangeOutcome> {
        if self.seen(&letter.from, &letter.id)? || self.is_in_inbox(letter)? {
            return Ok(ChangeOutcome::Duplicate);
        }
        let bytes = letter.body.len() as u64;
        if !self.make_room(bytes)? {
            return Ok(ChangeOutcome::Full);
        }
        let sums = self.staged.sums();
        sums.numbers.came += 1;
        sums.inbox_letters += 1;
        sums.inbox_bytes += bytes;
        sums.unread += u64::from(!letter.read);
        let seq = sums.numbers.came;
        let key = seq.to_be_bytes();
        self.tables.in_letters.insert(&key[..], encode_in_letter(letter).as_slice())?;
        if !letter.read {
            self.tables.in_unread.insert(&key[..], &[][..])?;
        }
        let with = in_with_key(&letter.from, letter.read, seq);
        let short: [u8; 16] = join(&[&letter.received_ms.to_be_bytes(), &bytes.to_be_bytes()]);
        let short = with_order(&short, letter.order, letter.created_ms);
        self.tables.in_with.insert(&with[..], short.as_slice())?;
        self.mark_seen(&letter.from, &letter.id, seq, letter.seen_until_ms)?;
        let node = self.staged.node(&letter.from);
        node.received += 1;
        node.unread += u64::from(!letter.read);
        node.last_in = (seq, letter.received_ms);
        Ok(ChangeOutcome::Done)
    }

    /// Makes room for a new letter of this many bytes: deletes the oldest letters that were read. Unread letters are
    /// never deleted. Returns whether there is room.
    fn make_room(&mut self, bytes: u64) -> RedbResult<bool> {
        let limits = self.limits;
        let sums = self.staged.sums();
        let mut letters_over = (sums.inbox_letters + 1).saturating_sub(limits.own.inbox_letters);
        let mut bytes_over =
            sums.inbox_bytes.saturating_add(bytes).saturating_sub(limits.own.inbox_bytes);
        let mut oldest = Vec::new();
        for row in self.tables.in_letters.iter()?.take(LOOKED_AT_MAX) {
            if letters_over == 0 && bytes_over == 0 {
                break;
            }
            let (key, value) = row?;
            if self.tables.in_unread.get(key.value())?.is_none() {
                let seq = number(key.value(), 0, IN_LETTERS)?;
                let letter = in_letter(seq, true, value.value())?;
                let bytes = letter.body.len() as u64;
                letters_over = letters_over.saturating_sub(1);
                bytes_over = bytes_over.saturating_sub(bytes);
                oldest.push((seq, letter.from));
            }
        }
        if letters_over > 0 || bytes_over > 0 {
            return Ok(false);
        }
        for (seq, from) in oldest {
            self.remove_came(&from, seq)?;
        }
        Ok(true)
    }

    /// Deletes a received letter. Returns whether the letter was there. Its row in [`IN_NAMES`] stays as long as a
    /// duplicate may come.
    fn remove_came(&mut self, from: &NodeId, seq: u64) -> RedbResult<bool> {
        let key = seq.to_be_bytes();
        let id = match self.tables.in_letters.remove(&key[..])? {
            Some(value) => in_letter(seq, true, value.value())?.id,
            None => return Ok(false),
        };
        let was_read = self.tables.in_unread.remove(&key[..])?.is_none();
        let bytes = match self.tables.in_with.remove(&in_with_key(from, was_read, seq)[..])? {
            Some(short) => number(short.value(), 8, IN_WITH)?,
            None => return Err(damaged(IN_WITH)),
        };
        let name = name_key(from, &id, seq);
        let expired = self.tables.in_names.get(&name[..])?.is_some_and(|mark| mark.value() == [0]);
        if expired {
            self.tables.in_names.remove(&name[..])?;
        }
        let last_in = self.last_in(from)?;
        let node = self.staged.node(from);
        node.received -= 1;
        node.unread -= u64::from(!was_read);
        node.last_in = last_in;
        let sums = self.staged.sums();
        sums.inbox_letters -= 1;
        sums.inbox_bytes -= bytes;
        if !was_read {
            sums.unread -= 1;
            self.staged.read(seq);
        }
        Ok(true)
    }

    /// Deletes received letters. Returns how many were deleted.
    pub fn delete_came(&mut self, letters: &[(NodeId, LetterId)]) -> RedbResult<u64> {
        let mut deleted = 0;
        for (from, id) in letters {
            for seq in self.numbers_of(from, id)? {
                deleted += u64::from(self.remove_came(from, seq)?);
            }
        }
        Ok(deleted)
    }

    /// Deletes at most `limit` letters that came from a node. Returns how many were deleted.
    pub fn delete_all_from(&mut self, from: &NodeId, limit: usize) -> RedbResult<u64> {
        let (first, end) = (in_with_key(from, false, 0), in_with_key(from, true, u64::MAX));
        let mut numbers = Vec::new();
        for row in self.tables.in_with.range(&first[..]..=&end[..])?.take(limit) {
            numbers.push(number(row?.0.value(), 33, IN_WITH)?);
        }
        for seq in &numbers {
            self.remove_came(from, *seq)?;
        }
        Ok(numbers.len() as u64)
    }

    /// Deletes unread letters that their sender has withdrawn. Returns whether any was deleted.
    pub fn withdrawn(
        &mut self,
        from: &NodeId,
        letters: &[LetterId],
        seen_until_ms: u64,
    ) -> RedbResult<bool> {
        let mut any = false;
        for id in letters {
            for seq in self.numbers_of(from, id)? {
                let is_unread = self.tables.in_unread.get(&seq.to_be_bytes()[..])?.is_some();
                any |= is_unread && self.remove_came(from, seq)?;
            }
            if !self.seen(from, id)? {
                // The letter may still come. Then it counts as a duplicate.
                let numbers = &mut self.staged.sums().numbers;
                numbers.came += 1;
                let seq = numbers.came;
                self.mark_seen(from, id, seq, seen_until_ms)?;
            }
        }
        Ok(any)
    }

    /// The numbers of the letters with this sender and id. Some of these letters may have been deleted already.
    fn numbers_of(&self, from: &NodeId, id: &LetterId) -> RedbResult<Vec<u64>> {
        let (first, last) = (name_key(from, id, 0), name_key(from, id, u64::MAX));
        let rows = self.tables.in_names.range(&first[..]..=&last[..])?;
        rows.map(|row| number(row?.0.value(), 48, IN_NAMES)).collect()
    }

    /// Marks a letter as seen, so that duplicates are recognized until `until_ms`.
    fn mark_seen(
        &mut self,
        from: &NodeId,
        id: &LetterId,
        seq: u64,
        until_ms: u64,
    ) -> RedbResult<()> {
        self.tables.in_names.insert(&name_key(from, id, seq)[..], &[1][..])?;
        let name: [u8; 48] = join(&[&from.0, &id.0]);
        self.tables.in_seen.insert(&time_key(until_ms, seq)[..], &name[..])?;
        Ok(())
    }

    /// Number and time of the last letter that came from the node `from`; zeros if there is none.
    fn last_in(&self, from: &NodeId) -> RedbResult<(u64, u64)> {
        let mut last = (0, 0);
        for read in [false, true] {
            let (first, end) = (in_with_key(from, read, 0), in_with_key(from, read, u64::MAX));
            let mut rows = self.tables.in_with.range(&first[..]..=&end[..])?;
            if let Some(row) = rows.next_back() {
                let (key, value) = row?;
                let found = (number(key.value(), 33, IN_WITH)?, number(value.value(), 0, IN_WITH)?);
                last = last.max(found);
            }
        }
        Ok(last)
    }

    /// Whether a letter with this sender and id counts as a duplicate.
    fn seen(&self, from: &NodeId, id: &LetterId) -> RedbResult<bool> {
        let (first, last) = (name_key(from, id, 0), name_key(from, id, u64::MAX));
        let mut rows = self.tables.in_names.range(&first[..]..=&last[..])?;
        match rows.next_back() {
            Some(row) => Ok(row?.1.value() == [1]),
            None => Ok(false),
        }
    }

    /// Whether this very letter is in the inbox. A sender that was restored from an old backup sends letters again whose
    /// ids no longer count as duplicates. A new letter that reuses an id has another order.
    fn is_in_inbox(&self, letter: &InLetter) -> RedbResult<bool> {
        for seq in self.numbers_of(&letter.from, &letter.id)? {
            let key = seq.to_be_bytes();
            let Some(value) = self.tables.in_letters.get(&key[..])? else { continue };
            let was_read = self.tables.in_unread.get(&key[..])?.is_none();
            let old = ordered(&self.tables.in_with, in_letter(seq, was_read, value.value())?)?;
            if old.order == letter.order {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Marks letters as read. Returns those that were unread.
    pub fn read(&mut self, letters: &[(NodeId, LetterId)]) -> RedbResult<Vec<(NodeId, LetterId)>> {
        let mut fresh = Vec::new();
        for (from, id) in letters {
            let mut any = false;
            for seq in self.numbers_of(from, id)? {
                any |= self.read_one(from, seq)?;
            }
            if any {
                fresh.push((*from, *id));
            }
        }
        Ok(fresh)
    }

    /// Marks one letter as read. Returns whether it was unread.
    fn read_one(&mut self, from: &NodeId, seq: u64) -> RedbResult<bool> {
        if self.tables.in_unread.remove(&seq.to_be_bytes()[..])?.is_none() {
            return Ok(false);
        }
        let short = match self.tables.in_with.remove(&in_with_key(from, false, seq)[..])? {
            Some(short) => short.value().to_vec(),
            None => return Err(damaged(IN_WITH)),
        };
        self.tables.in_with.insert(&in_with_key(from, true, seq)[..], short.as_slice())?;
        self.staged.sums().unread -= 1;
        self.staged.node(from).unread -= 1;
        self.staged.read(seq);
        Ok(true)
    }

    /// Forgets the ids of letters of which no duplicate can come. Returns whether there were any.
    pub fn sweep_seen(&mut self, now_ms: u64) -> RedbResult<bool> {
        let Some(last_ms) = now_ms.checked_sub(1) else { return Ok(false) };
        let last = time_key(last_ms, u64::MAX);
        let expired = first_up_to(&self.tables.in_seen, &last, SWEPT_MAX)?;
        for (key, name) in &expired {
            self.tables.in_seen.remove(key.as_slice())?;
            let (from, id) = (NodeId(part(name, 0, IN_SEEN)?), LetterId(part(name, 32, IN_SEEN)?));
            let name = name_key(&from, &id, number(key, 8, IN_SEEN)?);
            if self.tables.in_letters.get(&key[8..])?.is_some() {
                self.tables.in_names.insert(&name[..], &[0][..])?;
            } else {
                self.tables.in_names.remove(&name[..])?;
            }
        }
        Ok(!expired.is_empty())
    }
}
