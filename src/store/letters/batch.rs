//! One transaction, which changes the tables and the totals together.

use kith_mail::rows::{ChangeOutcome, MailChange, MailLimits};
use redb::{ReadableTable, WriteTransaction};

use super::tables::{Numbers, RedbResult, Tables};
use super::totals::{Delta, MailTotals, Staged};
use crate::database::encode;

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

    pub fn make(&mut self, change: &MailChange) -> RedbResult<ChangeOutcome> {
        let outcome = match change {
            MailChange::Write { letter, body, order } => self.write(letter, body, *order)?,
            MailChange::Update(letter) => self.update(letter)?,
            MailChange::Confirmed { id, shown, by, at_ms } => {
                self.confirm(id, *shown, by, *at_ms)?
            }
            MailChange::Delete(letters) => done_if(self.delete_sent(letters)?),
            MailChange::Withdrawn { from, letters, seen_until_ms } => {
                let deleted = self.withdrawn(from, letters, *seen_until_ms)?;
                // Even if no letter was deleted, the ids are saved, so that the withdrawn letters are not accepted
                // later.
                self.changed = true;
                return Ok(done_if(deleted));
            }
            MailChange::Receive(letter) => self.receive(letter)?,
            MailChange::Read(letters) => done_if(!self.read(letters)?.is_empty()),
            MailChange::Keep { reader, letter } => self.keep(reader, letter)?,
            MailChange::Fetched { reader, tokens } => done_if(self.fetched(reader, tokens)?),
            MailChange::Keys(keys) => {
                self.tables.keys.insert(&[][..], encode(keys).as_slice())?;
                ChangeOutcome::Done
            }
            MailChange::Memo(memo) => {
                self.tables.memo.insert(&[][..], encode(memo).as_slice())?;
                ChangeOutcome::Done
            }
            MailChange::Sweep { now_ms, forgotten_ms } => {
                self.changed |= self.sweep_seen(*forgotten_ms)? | self.sweep_kept(*now_ms)?;
                return Ok(ChangeOutcome::Done);
            }
        };
        self.changed |= outcome == ChangeOutcome::Done;
        Ok(outcome)
    }

    /// Marks the transaction as changed by something other than a [`MailChange`].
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
    for row in table.range(..=last)?.take(most) {
        let (key, value) = row?;
        rows.push((key.value().to_vec(), value.value().to_vec()));
    }
    Ok(rows)
}
