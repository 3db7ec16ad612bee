//! Notices when the disk of the state or of a replica hangs.

use std::collections::BTreeMap;
use std::time::Instant;

use crate::alarms::Alarm;
use crate::folders::stall::StallWatch;
use crate::health::Kind;
use crate::mesh::Time;
use crate::store::activity::{self, Disk};

/// The reads and the writes of each disk.
#[derive(Default)]
pub(super) struct DiskWatches(BTreeMap<Disk, [StallWatch; 2]>);

impl DiskWatches {
    /// Samples the calls, without making any. Returns whether one is under way.
    pub fn sample(&mut self, started: Instant) -> bool {
        let mut is_busy = false;
        for (disk, samples) in activity::samples() {
            for (watch, ended) in self.0.entry(disk).or_default().iter_mut().zip(samples) {
                watch.sample(ended, Time(0) + started.elapsed());
                is_busy |= ended.is_some();
            }
        }
        is_busy
    }

    pub fn alarms(&self) -> impl Iterator<Item = Alarm> {
        let stalled = self.0.iter().filter(|(_, both)| both.iter().any(StallWatch::is_stalled));
        stalled.map(|(disk, _)| {
            let (kind, content) = match disk {
                Disk::State => (Kind::DiskStalled, "kith's state".into()),
                Disk::Replica(dir) => {
                    (Kind::ReplicaStorage, format!("the encrypted replica in {}", dir.display()))
                }
            };
            let remedy = Kind::DiskStalled.remedy();
            (kind, format!("the disk with {content} does not respond; {remedy}"))
        })
    }
}
