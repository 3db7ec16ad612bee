//! A member's own copy of a replica's log, encrypted as it is there.
//!
//! It saves downloads, and lets the member repair a log whose records the replica has lost. If it
//! cannot be used, the records come from the replica.

use std::sync::Arc;

use parking_lot::Mutex;

use super::packs::{PackItem, Packs, Storage};
use super::protocol::{
    DatedRecord, Denial, PAGE_BYTES, ReplicaConversation, ReplicaError, ReplicaRequest,
    ReplicaResponse,
};
use super::record::LogHead;
use super::stock::{name_of, number_of};
use super::{decode, encode};

/// The records that a member has read from one replica. Its jobs share it.
pub struct LogCopy {
    storage: Arc<dyn Storage>,
    /// None until it is used.
    packs: Mutex<Option<Result<Packs, Denial>>>,
}

fn record(packs: &mut Packs, number: u64) -> Option<(DatedRecord, usize)> {
    let item = packs.get(&name_of(number))?;
    Some((decode(&item.data)?, item.data.len()))
}

impl LogCopy {
    /// The copy in a directory, which is read on first use.
    pub fn new(storage: Arc<dyn Storage>) -> LogCopy {
        LogCopy { storage, packs: Mutex::default() }
    }

    /// Why the copy has not been used since the last call, if it has not. It is then tried again.
    pub fn take_failure(&self) -> Option<Denial> {
        self.packs.lock().take_if(|packs| packs.is_err())?.err()
    }

    fn with<T: Default>(&self, run: impl FnOnce(&mut Packs) -> Result<T, Denial>) -> T {
        let mut state = self.packs.lock();
        let packs = state.get_or_insert_with(|| Packs::open(self.storage.clone(), "log", 0));
        packs.as_mut().map_err(|denial| denial.clone()).and_then(run).unwrap_or_else(|denial| {
            *packs = Err(denial);
            T::default()
        })
    }

    /// The end of what can be read of the copy, unless that is nothing.
    pub(super) fn head(&self) -> Option<LogHead> {
        self.with(|packs| {
            let mut end = name_of(u64::MAX);
            while let Some(last) = packs.items.last_before(&end) {
                if let Some((dated, _)) = record(packs, number_of(&last)) {
                    return Ok(Some(dated.record.head()));
                }
                end = last;
            }
            Ok(None)
        })
    }

    /// The first few of these records, up to one that it lacks.
    pub(super) fn page(&self, numbers: std::ops::Range<u64>) -> Vec<DatedRecord> {
        self.with(|packs| {
            let mut bytes = 0;
            let page = numbers.map_while(|number| {
                let (dated, length) = record(packs, (bytes < PAGE_BYTES).then_some(number)?)?;
                bytes += length;
                Some(dated)
            });
            Ok(page.collect())
        })
    }

    /// Adds authentic records. If they belong to another log, they replace the copy.
    pub(super) fn add(&self, records: &[DatedRecord]) {
        let Some(after) = records.first().map(|first| first.record.header.after) else { return };
        self.with(|packs| {
            let mut heads = records.iter().map(|dated| dated.record.head()).chain([after]);
            if heads.any(|head| {
                let known = head.next.checked_sub(1).and_then(|number| record(packs, number));
                known.is_some_and(|(known, _)| known.record.head().contradicts(&head))
            }) {
                packs.remove_before(&name_of(u64::MAX))?;
            }
            let items = records.iter().map(|dated| PackItem {
                name: name_of(dated.record.number()),
                age_s: 0,
                children: Vec::new(),
                data: encode(dated),
            });
            let items = Vec::from_iter(items.filter(|item| !packs.has(&item.name)));
            packs.add(&items)
        })
    }

    /// Gives a replica those of these records that it has lost, and returns whether it took any. It
    /// checks each by the next one, so a gap is filled from its end.
    pub(super) fn refill(
        &self,
        replica: &mut dyn ReplicaConversation,
        mut numbers: std::ops::Range<u64>,
    ) -> Result<bool, ReplicaError> {
        let mut has_taken = false;
        while !numbers.is_empty() {
            let page = match replica
                .call(ReplicaRequest::Records { from: numbers.start, only_keys: false })?
            {
                ReplicaResponse::Records(page) => page,
                other => return Err(other.unexpected()),
            };
            let present = page.iter().map(|dated| dated.record.number());
            for end in present.chain(page.is_empty().then_some(numbers.end)) {
                for dated in
                    (numbers.start..end).rev().map_while(|lost| self.page(lost..lost + 1).pop())
                {
                    if replica.call(ReplicaRequest::Refill(Box::new(dated)))?
                        != ReplicaResponse::Stored
                    {
                        break;
                    }
                    has_taken = true;
                }
                numbers.start = numbers.start.max(end).saturating_add(1);
            }
            // A replica that invents numbers must not keep this going.
            numbers.end = numbers.end.min(self.head().map_or(0, |head| head.next));
        }
        Ok(has_taken)
    }

    pub(super) fn forget_before(&self, number: u64) {
        self.with(|packs| packs.remove_before(&name_of(number)))
    }
}
