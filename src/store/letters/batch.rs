//! One transaction, which changes the tables and the totals together.

use redb::{ReadableTable, WriteTransaction};

use super::tables::{Numbers, RedbResult, Tables};
use super::totals::{Delta, MailTotals, Staged};
use crate::mail::rows::{Change, ChangeOutcome, MailLimits};
use crate::store::database::encode;

/// A transaction that is not committed.
pub(super) struct Batch<'t> {
    pub tables: Tables<'t>,
    pub staged: Staged<'t>,
    pub limits: MailLimits,
    /// The last assigned numbers before this transaction.
    numbers: Numbers,
    /// Whether there is anything to commit.
    changed: bool,
}

impl<'t> Batch<'t> {
    pub fn on(
        write: &'t WriteTransaction,
        totals: &'t MailTotals,
        limits: MailLimits,
    ) -> RedbResult<Batch<'t>> {
        let tables = Tables::of(write)?;
        let numbers = totals.sums.numbers;
        Ok(Batch { tables, staged: Staged::on(totals), limits, numbers, changed: false })
    }

    /// Makes one change.
    pub fn make(&mut self, change: &Change) -> RedbResult<ChangeOutcome> {
        let outcome = match change {
            Change::Write { letter, body, order } => self.write(letter, body, *order)?,
            Change::Update(letter) => self.update(letter)?,
            Change::Confirmed { id, shown, by, at_ms } => self.confirm(id, *shown, by, *at_ms)?,
            Change::Delete(letters) => done_if(self.delete_sent(letters)?),
            Change::Withdrawn { from, letters, seen_until_ms } => {
                let deleted = self.withdrawn(from, letters, *seen_until_ms)?;
                // Even if no letter was deleted, the ids are saved, so that the withdrawn letters are not accepted
                // later.
                self.changed = true;
                return Ok(done_if(deleted));
            }
            Change::Receive(letter) => self.receive(letter)?,
            Change::Read(letters) => done_if(!self.read(letters)?.is_empty()),
            Change::Keep { reader, letter } => self.keep(reader, letter)?,
            Change::Fetched { reader, tokens } => done_if(self.fetched(reader, tokens)?),
            Change::Keys(keys) => {
                self.tables.keys.insert(&[][..], encode(keys).as_slice())?;
                ChangeOutcome::Done
            }
            Change::Memo(memo) => {
                self.tables.memo.insert(&[][..], encode(memo).as_slice())?;
                ChangeOutcome::Done
            }
            Change::Sweep { now_ms, forgotten_ms } => {
                self.changed |= self.sweep_seen(*forgotten_ms)? | self.sweep_kept(*now_ms)?;
                return Ok(ChangeOutcome::Done);
            }
        };
        self.changed |= outcome == ChangeOutcome::Done;
        Ok(outcome)
    }

    /// Marks the transaction as changed by something other than a [`Change`].
    pub fn changed(&mut self) {
        self.changed = true;
    }

    /// Deletes surplus letters and returns the new totals; None if there is nothing to commit.
    pub fn done(mut self) -> RedbResult<Option<Delta>> {
        let added = self.staged.sums().numbers.finished - self.numbers.finished;
        self.changed |= self.prune(added)?;
        let numbers = self.staged.sums().numbers;
        if numbers != self.numbers {
            self.tables.numbers.insert(&[][..], encode(&numbers).as_slice())?;
        }
        Ok(self.changed.then(|| self.staged.done()))
    }
}

/// The outcome of a change: [`ChangeOutcome::Duplicate`] if it had no effect.
fn done_if(changed: bool) -> ChangeOutcome {
    if changed { ChangeOutcome::Done } else { ChangeOutcome::Duplicate }
}

/// The first rows of a table: at most `most` rows, up to and including the key `last`.
pub(super) fn first_up_to(
    table: &impl ReadableTable<&'static [u8], &'static [u8]>,
    last: &[u8],
    most: usize,
) -> RedbResult<Vec<(Vec<u8>, Vec<u8>)>> {
    let mut rows = Vec::new();
    for row in table.range::<&[u8]>(..=last)?.take(most) {
        let (key, value) = row?;
        rows.push((key.value().to_vec(), value.value().to_vec()));
    }
    Ok(rows)
}
