//! Lists what this device has of a folder, and does the disk's tasks for browsing.

use std::collections::HashMap;
use std::io;

use kith_base::wire::bounded::List;
use kith_folders::FolderId;
use kith_folders::browsing::listing::{
    Item, ListQuery, Lister, Listing, ListingPage, Shape, merge,
};
use kith_folders::browsing::{DiskResult, DiskTask};
use kith_folders::entry::Content;
use kith_folders::event::FileState;
use kith_folders::filter::{Filter, Selection};
use kith_folders::index::{FolderPath, Row, above, fnv1a, is_within};
use kith_folders::layout::Part;
use kith_mesh::NodeId;
use kith_os::{FileType, Meta};
use kith_pieces::names::real;

use super::FolderStore;
use super::database::Database;
use super::freeing;
use super::listers::Source;
use super::root::{Place, Root};
use super::site::Site;
use super::stamp::stamp;
use super::walk::{Tolerance, Walk};
use crate::pieces::place::split;

pub(super) fn open_root(site: &Site) -> io::Result<Root<'_>> {
    Root::open(site).map_err(|stop| io::Error::other(stop.to_string()))
}

impl FolderStore {
    /// Does a task of the core.
    pub fn browse(&self, id: &FolderId, task: &DiskTask) -> io::Result<DiskResult> {
        let site = self.site_or_error(id)?;
        Ok(match task {
            DiskTask::List(query) => DiskResult::List(published(&site, query)?),
            DiskTask::Check(files, tag) => {
                DiskResult::Check(freeing::check(&open_root(&site)?, files, *tag)?)
            }
            DiskTask::Inventory { scope, after, tag } => {
                DiskResult::Inventory(freeing::inventory(&open_root(&site)?, scope, after, *tag)?)
            }
            DiskTask::Untag(paths, tag) => {
                freeing::untag(&open_root(&site)?, paths, *tag)?;
                DiskResult::Untag
            }
            DiskTask::Remove(files) => DiskResult::Remove(freeing::remove(&site, files)?),
            DiskTask::Sweep(scope) => DiskResult::Sweep(freeing::sweep(&site, scope)?),
            DiskTask::Defer(paths) => {
                DiskResult::Defer(*id, self.defer(id, paths).map_err(io::Error::other)?)
            }
        })
    }

    /// Merges the members' pages with what is on this disk. Also returns what the folder leaves out.
    pub fn listing(
        &self,
        id: &FolderId,
        query: &ListQuery,
        pages: Vec<(NodeId, ListingPage)>,
    ) -> io::Result<(Listing, Filter)> {
        // A folder that is only offered has nothing here.
        let Some(site) = self.site(id) else {
            let selection = Selection { on_demand: true, ..Selection::default() };
            let filter = Filter { selection, ..Filter::default() };
            return Ok((merge(query, ListingPage::default(), pages, |_| false), filter));
        };
        let root = open_root(&site)?;
        let filter = &root.conditions.filter;
        let is_hidden = |item: &Item| filter.rules_out(&item.path, item.shape == Shape::Directory);
        Ok((merge(query, local(&root, query)?, pages, is_hidden), Filter::clone(filter)))
    }

    /// The page of what the ignore rules leave out on this disk. No index has it.
    pub fn ignored_listing(
        &self,
        id: &FolderId,
        query: &ListQuery,
    ) -> io::Result<(Listing, Filter)> {
        let site = self.site_or_error(id)?;
        let root = open_root(&site)?;
        let filter = &root.conditions.filter;
        let mut lister = Lister::new(query);
        let walk = Walk::new(&root, usize::MAX).with(Tolerance::All);
        walk.run(&query.path, &mut |path, meta| {
            if let Some((shape, bytes)) = unindexed(meta)
                && !path.is_empty()
                && filter.rules_out(path, shape == Shape::Directory)
            {
                lister.add(path, shape, bytes, meta.modified_ns());
            }
            Ok(())
        })?;
        let page = ListingPage { exists: true, ..lister.finish() };
        Ok((merge(query, page, Vec::new(), |_| false), Filter::clone(filter)))
    }

    /// A part of a content that is in the folder or in its history, not checked yet.
    pub fn read_content(
        &self,
        (folder, path): (FolderId, FolderPath),
        content: Content,
        part: Part,
    ) -> Option<Vec<u8>> {
        let mut bytes = vec![0; content.part_bytes(part) as usize];
        let file = FileState { folder, path, content, stamp: None };
        // The reason is logged, and the members are asked instead.
        self.read(&[(file, part)], 0, &mut bytes).ok().map(|()| bytes)
    }
}

/// Visits the row of a path, and all below it.
fn visit(site: &Site, path: &str, mut visit: impl FnMut(&str, Row)) -> io::Result<()> {
    let tables = site.tables();
    tables
        .row(&site.id, path)
        .map_err(io::Error::other)?
        .into_iter()
        .for_each(|row| visit(path, row));
    tables.visit_rows(&site.id, path, visit).map_err(io::Error::other)
}

/// The page for a member. It has nothing that is private, held or ignored.
fn published(site: &Site, query: &ListQuery) -> io::Result<ListingPage> {
    let conditions = site.guard.lock().conditions();
    let source = Source { folder: site.id, epoch: conditions.epoch, is_published: true };
    site.shared.listers.page(source, query, |lister| {
        visit(site, &query.path, |path, Row { entry, local_change, .. }| {
            let shape = Shape::from(&entry.kind);
            if entry.kind.is_live()
                && local_change.is_none()
                && !conditions.filter.ignores(path, shape == Shape::Directory)
            {
                lister.add(path, shape, entry.kind.bytes(), entry.modified_ns);
            }
        })
    })
}

/// The page of this device.
fn local(root: &Root, query: &ListQuery) -> io::Result<ListingPage> {
    let site = root.site;
    let source = Source { folder: site.id, epoch: root.conditions.epoch, is_published: false };
    let mut page =
        site.shared.listers.page(source, query, |lister| add_local(root, query, lister))?;
    let mut items = page.items.into_vec();
    for item in items.iter_mut().filter(|item| item.shape == Shape::File(None)) {
        if let Some(row) = site.tables().row(&site.id, &item.path).map_err(io::Error::other)?
            && let Some((place, meta)) = root.locate(&item.path)?
            && (row.stamp == Some(stamp(&meta)) || has_log(&place, &item.path, &meta)?)
        {
            item.extent.bytes = row.kind().bytes();
            item.shape = Shape::File(row.kind().content().map(|content| content.hash));
        }
    }
    page.items = List::first_of(items);
    Ok(page)
}

/// Whether a file is a database with a log, so that only its snapshot has a whole state.
fn has_log(place: &Place, path: &str, meta: &Meta) -> io::Result<bool> {
    Ok(Database { dir: &place.dir, name: &real(split(path).1) }.overlay(meta)?.is_some())
}

/// The shape and size of what is on the disk; none for sockets and devices.
fn unindexed(meta: &Meta) -> Option<(Shape, u64)> {
    match meta.kind {
        FileType::Directory => Some((Shape::Directory, 0)),
        FileType::Link => Some((Shape::Link, 0)),
        FileType::File => Some((Shape::File(None), meta.bytes)),
        FileType::Special => None,
    }
}

/// The items of a directory are as they are on the disk, and so is all that is excluded. The index
/// supplies the rest.
fn add_local(root: &Root, query: &ListQuery, lister: &mut Lister) -> io::Result<()> {
    let (site, filter, top) = (root.site, &root.conditions.filter, &*query.path);
    let is_near = |path: &str| query.search.is_empty() && (path == top || split(path).0 == top);
    // The contents of the items, by the hashes of their paths and by their stamps.
    let mut contents = HashMap::new();
    visit(site, top, |path, row| {
        if is_near(path) {
            let key = row.stamp.map(|stamp| (fnv1a(path.bytes()), stamp));
            contents.extend(key.zip(row.kind().content()));
        } else if row.kind().is_live() && !filter.selection.excludes(path) {
            let modified_ns =
                row.local_change.as_ref().map_or(row.entry.modified_ns, |s| s.modified_ns);
            lister.add(path, row.kind().into(), row.kind().bytes(), modified_ns);
        }
    })?;
    let mut add = |path: &str, meta: &Meta| {
        let Some(found) = unindexed(meta) else { return Ok(()) };
        let (shape, bytes) = match contents.get(&(fnv1a(path.bytes()), stamp(meta))) {
            Some(content) if meta.is_file() => (Shape::File(Some(content.hash)), content.bytes),
            _ => found,
        };
        lister.add(path, shape, bytes, meta.modified_ns());
        Ok(())
    };
    if query.search.is_empty() {
        Walk::new(root, 1).run(top, &mut add)?;
    }
    let excluded = &filter.selection.excluded;
    let is_topmost = |path: &&String| !above(path).any(|above| excluded.contains(above));
    for path in excluded.iter().filter(is_topmost) {
        let from = if is_within(top, path) { top } else { path };
        if is_within(from, top) {
            Walk::new(root, usize::MAX).with(Tolerance::All).run(from, &mut |path, meta| {
                let is_new = !is_near(path) && filter.selection.excludes(path);
                if is_new { add(path, meta) } else { Ok(()) }
            })?;
        }
    }
    Ok(())
}
