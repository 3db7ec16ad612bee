//! Notices when the disk of the state or of a replica hangs.

use std::collections::BTreeMap;
use std::time::Instant;

use kith_actors::alarms::Alarm;
use kith_folders::stall::StallWatch;
use kith_health::Kind;
use kith_mesh::Time;
use kith_store::activity::{self, DiskContent};

/// The reads and the writes of each disk.
#[derive(Default)]
pub struct DiskWatches(BTreeMap<DiskContent, [StallWatch; 2]>);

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
                DiskContent::State => (Kind::DiskStalled, "kith's state".into()),
                DiskContent::Replica(dir) => {
                    (Kind::ReplicaStorage, format!("the encrypted replica in {}", dir.display()))
                }
            };
            let remedy = Kind::DiskStalled.remedy();
            (kind, format!("the disk with {content} does not respond; {remedy}"))
        })
    }
}
