//! Lists the history in pages, for this node and for its members.

use std::io;
use std::ops::ControlFlow;

use kith_base::wire::bounded::{List, Text};
use kith_folders::entry::Kind;
use kith_folders::history::{
    Cursor, Fate, HistoryPage, HistoryRecord, ListedRecord, PAGE_BYTES, PAGE_RECORDS_MAX,
};

use super::History;
use crate::database::encode;

/// Collects records until a page is full.
#[derive(Default)]
struct Collector {
    records: Vec<ListedRecord>,
    bytes: usize,
}

impl Collector {
    fn add(&mut self, path: &str, record: HistoryRecord, available: bool) -> ControlFlow<()> {
        let listed = ListedRecord { path: Text::first_of(path), record, available };
        self.bytes += encode(&listed).len();
        self.records.push(listed);
        if self.is_full() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn is_full(&self) -> bool {
        self.records.len() >= PAGE_RECORDS_MAX || self.bytes >= PAGE_BYTES
    }

    /// The last record, if more may follow it.
    fn last(&self) -> Option<&ListedRecord> {
        self.records.last().filter(|_| self.is_full())
    }
}

impl History<'_> {
    /// A page of the versions at and below `scope`. `member`: whether it is for another node, which learns nothing that
    /// is ignored here or was never published.
    pub fn page(self, scope: &str, cursor: &Cursor, member: bool) -> io::Result<HistoryPage> {
        let site = self.0;
        self.reconcile_if_needed()?;
        let filter = site.guard.lock().conditions().filter.clone();
        let mut page = Collector::default();
        let next = match cursor {
            Cursor::Current(after) => {
                let visited = site.tables().visit_rows_after(
                    &site.id,
                    scope,
                    after,
                    |path, row, since_ms| {
                        let served = row.local_change.is_none() && row.kind().bytes() > 0;
                        if !row.kind().is_live() || member && !served || filter.ignores(path, false)
                        {
                            return ControlFlow::Continue(());
                        }
                        page.add(
                            path,
                            HistoryRecord {
                                seen: row.seen(),
                                by: row.entry.by,
                                since_ms,
                                until_ms: 0,
                                fate: Fate::Current,
                            },
                            true,
                        )
                    },
                );
                visited.map_err(io::Error::other)?;
                Some(page.last().map_or(Cursor::Past(Text::default(), 0), |last| {
                    Cursor::Current(last.path.clone())
                }))
            }
            Cursor::Past(path, until_ms) => {
                let visited =
                    site.tables().visit_records(&site.id, scope, (path, *until_ms), |path, row| {
                        if member
                            && (!row.published
                                || filter.ignores(path, row.record.seen.kind == Kind::Directory))
                        {
                            return ControlFlow::Continue(());
                        }
                        page.add(path, row.record, row.stored.is_some())
                    });
                visited.map_err(io::Error::other)?;
                page.last().map(|last| Cursor::Past(last.path.clone(), last.record.until_ms))
            }
        };
        // The content of a moved or copied file is under another name.
        for listed in page.records.iter_mut().filter(|listed| !listed.available) {
            if let Some(content) = listed.record.seen.kind.content() {
                listed.available = !site
                    .tables()
                    .sources(&site.id, &content.hash)
                    .map_err(io::Error::other)?
                    .is_empty();
            }
        }
        Ok(HistoryPage { records: List::first_of(page.records), next })
    }
}
