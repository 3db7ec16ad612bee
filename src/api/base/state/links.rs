//! The links with which browsers download files.

use std::collections::{BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::sessions::{fits, random_text};
use crate::base::failure::Failure;

/// Maximum number of links. If there are more, the link that was unused for longest is removed.
pub(crate) const LINKS_MAX: usize = 256;

/// How long a link works after its last use. A browser may continue a download after a pause.
pub(crate) const LINK_LIFE: Duration = Duration::from_hours(1);

/// The links that were made.
#[derive(Default)]
pub struct SaveLinks {
    links: Mutex<VecDeque<SaveLink>>,
    /// Counts the archives that are being made: each archive holds a clone of this `Arc`.
    pub archives: Arc<()>,
}

/// What a link leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LinkTarget {
    pub path: PathBuf,
    /// The paths below a directory that its archive has; all if there are none.
    pub only: Arc<BTreeSet<PathBuf>>,
}

impl LinkTarget {
    pub fn whole(path: impl Into<PathBuf>) -> LinkTarget {
        LinkTarget { path: path.into(), only: Arc::default() }
    }
}

struct SaveLink {
    key: String,
    /// The run for which alone it works, because a tab may send it while a daemon is stopped.
    run: String,
    target: LinkTarget,
    used: Instant,
}

impl SaveLinks {
    pub(crate) fn make(
        &self,
        target: LinkTarget,
        run: String,
        now: Instant,
    ) -> Result<String, Failure> {
        let key = random_text()?;
        let mut links = self.links.lock();
        if links.len() >= LINKS_MAX {
            links.pop_front();
        }
        links.push_back(SaveLink { key: key.clone(), run, target, used: now });
        Ok(key)
    }

    /// The target of a link. Renews the link's lifetime.
    pub(crate) fn find(&self, key: &str, run: &str, now: Instant) -> Option<LinkTarget> {
        let mut links = self.links.lock();
        links.retain(|link| now.duration_since(link.used) < LINK_LIFE);
        let at = links.iter().position(|link| link.run == run && fits(&link.key, key).into())?;
        let link = links.remove(at)?;
        let target = link.target.clone();
        links.push_back(SaveLink { used: now, ..link });
        Some(target)
    }
}
