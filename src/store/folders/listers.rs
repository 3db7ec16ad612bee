//! Keeps the rest of long listings, so that not every page takes a pass over all paths.

use std::collections::VecDeque;
use std::io;
use std::time::{Duration, Instant};

use kith_folders::FolderId;
use kith_folders::browsing::listing::{ITEMS_MAX, ListQuery, Lister, ListingPage};
use parking_lot::Mutex;

/// How many items one pass collects. Each takes about 40 bytes and its path.
const AHEAD_ITEMS: usize = 200_000;
/// Maximum number of listings that are kept.
const KEPT_MAX: usize = 4;
/// How old a page may be.
const KEPT_FOR: Duration = Duration::from_secs(20);

/// What is listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Source {
    pub folder: FolderId,
    /// The epoch of its conditions, which decide what is private.
    pub epoch: u64,
    /// Whether it has only the files that members may see.
    pub is_published: bool,
}

/// The listings that are being read, each with the time of its pass.
#[derive(Debug, Default)]
pub(super) struct Listers(Mutex<VecDeque<(Source, Instant, Lister)>>);

impl Listers {
    /// The page of a query. `fill` adds all paths.
    pub fn page(
        &self,
        source: Source,
        query: &ListQuery,
        fill: impl FnOnce(&mut Lister) -> io::Result<()>,
    ) -> io::Result<ListingPage> {
        // Whoever asks for a page of the largest size probably wants them all.
        let is_long = usize::from(query.limit) >= ITEMS_MAX;
        let (made_at, mut lister) = match self.take(source, query) {
            Some(kept) => kept,
            None => {
                let mut lister = match is_long {
                    true => Lister::with_capacity(query, AHEAD_ITEMS),
                    false => Lister::new(query),
                };
                fill(&mut lister)?;
                (Instant::now(), lister)
            }
        };
        let page = lister.finish();
        if is_long && page.more {
            let mut kept = self.0.lock();
            kept.push_front((source, made_at, lister));
            kept.truncate(KEPT_MAX);
        }
        Ok(page)
    }

    /// Drops the listings that nobody has read to their end.
    pub fn expire(&self) {
        self.0.lock().retain(|(_, made_at, _)| made_at.elapsed() < KEPT_FOR);
    }

    /// Removes the listing of a query, and returns it if it has the page. It never has the first.
    fn take(&self, source: Source, query: &ListQuery) -> Option<(Instant, Lister)> {
        self.expire();
        let mut kept = self.0.lock();
        let at = kept.iter().position(|(of, _, lister)| *of == source && lister.is_for(query))?;
        let (_, made_at, lister) = kept.remove(at)?;
        Some((made_at, lister.turned_to(query)?))
    }
}

#[cfg(test)]
mod tests {
    use kith_base::wire::bounded::Text;
    use kith_folders::browsing::listing::{ListingPosition, Shape};

    use super::*;

    #[test]
    fn a_pass_is_used_again_only_for_later_pages_of_the_same_source() {
        let listers = Listers::default();
        let own = Source { folder: FolderId([1; 16]), epoch: 1, is_published: false };
        for (source, after, expected) in [
            (own, Some("a"), true),
            (own, Some("b"), false),
            (Source { is_published: true, ..own }, Some("c"), true),
            (Source { epoch: 2, ..own }, Some("c"), true),
            (own, Some("c"), false),
            (own, None, true),
            (own, Some("d"), false),
        ] {
            let after = after.map(|path| ListingPosition { rank: 1, path: Text::first_of(path) });
            let query = ListQuery { after, limit: 1_000, ..ListQuery::default() };
            let mut has_passed = false;
            let fill = |lister: &mut Lister| {
                has_passed = true;
                (0..=ITEMS_MAX).for_each(|n| lister.add(&format!("z{n}"), Shape::Link, 0, 0));
                Ok(())
            };
            listers.page(source, &query, fill).unwrap();
            assert_eq!(has_passed, expected, "{source:?} {query:?}");
        }
    }
}
