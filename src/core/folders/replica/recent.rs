//! Objects that the next job will probably need again.

use std::collections::VecDeque;

use bytes::Bytes;
use parking_lot::Mutex;

use super::cipher::ObjectName;

/// Enough for a table and a chunk of each file that is being fetched.
const OBJECTS_MAX: usize = 16;
const BYTES_MAX: usize = 32 << 20;

/// The plain texts of the objects that were used last. A large file takes many jobs, and each of
/// them needs its table and the chunk in which the job before has ended.
#[derive(Debug, Default)]
pub struct RecentObjects(Mutex<VecDeque<(ObjectName, Bytes)>>);

impl RecentObjects {
    pub(super) fn get(&self, name: &ObjectName) -> Option<Bytes> {
        let all = self.0.lock();
        all.iter().find(|(known, _)| known == name).map(|(_, plain)| plain.clone())
    }

    pub(super) fn add(&self, name: ObjectName, plain: Bytes) {
        let mut all = self.0.lock();
        all.retain(|(known, _)| *known != name);
        all.push_front((name, plain));
        let mut bytes = 0;
        let fitting = all.iter().take(OBJECTS_MAX).take_while(|(_, plain)| {
            bytes += plain.len();
            bytes <= BYTES_MAX
        });
        let count = fitting.count();
        all.truncate(count);
    }
}
