//! The records of deliveries. They are kept with the list of files.

use std::collections::{BTreeMap, BTreeSet};

use kith_pieces::FileId;
use kith_pieces::deliveries::{DeliveryDirection, DeliveryKey, DeliveryRecord};

use super::PieceStore;
use crate::database::DbError;

impl PieceStore {
    /// All saved records. This does not read the disk.
    pub fn deliveries(&self) -> BTreeMap<DeliveryKey, DeliveryRecord> {
        self.0.deliveries.lock().clone()
    }

    /// The files of the outgoing deliveries that match.
    pub(super) fn sent_files(
        &self,
        matches: impl Fn(&DeliveryKey, &DeliveryRecord) -> bool,
    ) -> BTreeSet<FileId> {
        let deliveries = self.0.deliveries.lock();
        let sent = deliveries.iter().filter(|(key, record)| {
            key.direction == DeliveryDirection::Outgoing && matches(key, record)
        });
        sent.map(|(key, _)| key.file).collect()
    }

    /// Saves and syncs records, and removes those that are None.
    pub fn save_deliveries(
        &self,
        changes: &[(DeliveryKey, Option<DeliveryRecord>)],
    ) -> Result<(), DbError> {
        self.0.catalog.put_deliveries(changes)?;
        let mut saved = self.0.deliveries.lock();
        for (key, record) in changes {
            match record {
                Some(record) => saved.insert(*key, record.clone()),
                None => saved.remove(key),
            };
        }
        Ok(())
    }
}
