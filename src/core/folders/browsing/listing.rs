//! Makes one page of a directory or a search, and merges the pages of several devices.

use std::collections::BTreeMap;

use data_encoding::HEXLOWER;
use kith_base::text::typed::folded;
use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use kith_pieces::names::{NAME_BYTES_MAX, PATH_BYTES_MAX, check_path};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::search::Search;
use crate::entry::{Content, Kind};
use crate::index::{above, is_within};
use crate::packed::PackedMap;
use crate::replica::{decode, encode};

pub const ITEMS_MAX: usize = 1_000;
/// A page takes about this many bytes at most, so that it fits into a frame.
const PAGE_BYTES: usize = 48 << 10;
/// The most that an item takes besides its path.
const ITEM_BYTES: usize = 72;

/// The order of the files in a listing.
// Directories come first, by name, because devices may differ in their sizes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = Sort)]
pub enum Order {
    /// By path, whatever the case.
    #[default]
    Name,
    Largest,
    Newest,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListingPosition {
    /// 0 for a directory. Files with lower ranks come first.
    pub rank: u64,
    pub path: Text<PATH_BYTES_MAX>,
}

/// A [`ListingPosition`] as a text in the same order: the rank, the folded path, and the path.
type Key = String;

const RANK_DIGITS: usize = 16;

fn key(rank: u64, path: &str) -> Key {
    [&HEXLOWER.encode(&rank.to_be_bytes()), &folded(path), "\0", path].concat()
}

fn position(key: &str) -> ListingPosition {
    let (rank, paths) = key.split_at(RANK_DIGITS);
    let (_, path) = paths.split_once('\0').expect("a key has both paths");
    let rank = u64::from_str_radix(rank, 16).expect("a key begins with its rank");
    ListingPosition { rank, path: Text::first_of(path) }
}

/// Which page is wanted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListQuery {
    /// A directory, or a file, which is then the only item. Empty for the root.
    pub path: Text<PATH_BYTES_MAX>,
    /// If not empty, the items are those at any depth whose names have this text, in any case.
    pub search: Text<NAME_BYTES_MAX>,
    pub order: Order,
    /// The last item of the previous page.
    pub after: Option<ListingPosition>,
    pub limit: u16,
}

impl ListQuery {
    fn rank(&self, shape: Shape, extent: &Extent) -> u64 {
        let descending = |value: u64| (u64::MAX - value).max(1);
        match self.order {
            _ if shape == Shape::Directory => 0,
            Order::Name => 1,
            Order::Largest => descending(extent.bytes),
            Order::Newest => descending(extent.modified_ns.max(0).cast_unsigned()),
        }
    }

    fn key(&self, item: &Item) -> Key {
        key(self.rank(item.shape, &item.extent), &item.path)
    }

    fn start(&self) -> Option<Key> {
        self.after.as_ref().map(|after| key(after.rank, &after.path))
    }

    fn limit(&self) -> usize {
        usize::from(self.limit).clamp(1, ITEMS_MAX)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shape {
    Directory,
    /// A symbolic link.
    Link,
    /// A file, with the hash of its content unless it is not in the index.
    File(Option<[u8; 32]>),
}

impl From<&Kind> for Shape {
    fn from(kind: &Kind) -> Shape {
        match kind {
            Kind::File { content, .. } => Shape::File(Some(content.hash)),
            Kind::Link { .. } => Shape::Link,
            Kind::Directory | Kind::Deleted => Shape::Directory,
        }
    }
}

/// A file, or all files below a directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    /// Number of files and links.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// Their latest date, Unix nanoseconds.
    pub modified_ns: i64,
}

impl Extent {
    fn add(&mut self, more: Extent) {
        self.files += more.files;
        self.bytes = self.bytes.saturating_add(more.bytes);
        self.modified_ns = self.modified_ns.max(more.modified_ns);
    }

    fn widen(&mut self, other: Extent) {
        self.files = self.files.max(other.files);
        self.bytes = self.bytes.max(other.bytes);
        self.modified_ns = self.modified_ns.max(other.modified_ns);
    }
}

/// A file, link or directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    /// Its path in the folder.
    pub path: Text<PATH_BYTES_MAX>,
    pub shape: Shape,
    /// Its size and date.
    pub extent: Extent,
}

impl Item {
    /// The content of a file, if it is known.
    pub fn content(&self) -> Option<Content> {
        let Shape::File(hash) = self.shape else { return None };
        Some(Content { bytes: self.extent.bytes, hash: hash? })
    }

    /// Whether both are directories, or the same version of a file.
    fn is_like(&self, other: &Item) -> bool {
        match (self.content(), other.content(), self.shape, other.shape) {
            (Some(one), Some(other), ..) => one == other,
            (.., Shape::File(_), Shape::File(_)) => self.extent == other.extent,
            _ => self.shape == other.shape,
        }
    }
}

/// How far the index of a device can be relied on, at and below a path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Coverage {
    /// The device has not selected all of it.
    #[default]
    Partial,
    /// Its disk has something that it cannot read.
    Unreadable,
    /// Its disk may have files that it has not read yet.
    Scanning,
    /// Its disk has changes that it has not published.
    Unpublished,
    /// The index has all that is on its disk, but other members may have more.
    Local,
    /// It lacks nothing.
    Whole,
}

/// The page of one device.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListingPage {
    /// The items, in order.
    pub items: List<Item, ITEMS_MAX>,
    pub more: bool,
    /// The files on all pages, with those below their directories.
    pub total: Extent,
    /// Whether anything is at the path of the query.
    pub exists: bool,
    /// What the device may lack at and below that path.
    pub coverage: Coverage,
}

/// Consecutive paths in one directory. Their sum is added once, because an item is stored encoded.
#[derive(Debug)]
struct Run {
    directory: String,
    /// The keys of the items that contain it.
    keys: Vec<Key>,
    sum: Extent,
}

/// Makes a page from all paths of a device, in any order.
#[derive(Debug)]
pub struct Lister {
    query: ListQuery,
    search: Search,
    after: Option<Key>,
    /// The shapes and extents of the first items, by their keys.
    items: PackedMap,
    /// Maximum number of those.
    capacity: usize,
    /// The first item for which there is no room.
    beyond: Option<Key>,
    run: Option<Run>,
    page: ListingPage,
}

impl Lister {
    pub fn new(query: &ListQuery) -> Lister {
        Lister::with_capacity(query, query.limit())
    }

    /// The same, with room for the items of later pages.
    pub fn with_capacity(query: &ListQuery, capacity: usize) -> Lister {
        Lister {
            query: query.clone(),
            capacity,
            search: Search::new(&query.search),
            after: query.start(),
            items: PackedMap::default(),
            beyond: None,
            run: None,
            page: ListingPage::default(),
        }
    }

    /// Whether a path below that of the query is an item.
    fn is_item(&self, path: &str) -> bool {
        match self.search.is_empty() {
            true => above(path).next().unwrap_or("") == &*self.query.path,
            false => self.search.finds(path),
        }
    }

    /// Adds a path, once. Directories with something in them need not be added.
    pub fn add(&mut self, path: &str, shape: Shape, bytes: u64, modified_ns: i64) {
        let top = &*self.query.path;
        if !is_within(path, top) {
            return;
        }
        self.page.exists = true;
        let is_directory = shape == Shape::Directory;
        let file = Extent { files: 1, bytes, modified_ns };
        let extent = if is_directory { Extent::default() } else { file };
        let parent = if is_directory { path } else { above(path).next().unwrap_or("") };
        let is_item = !is_directory && (path == top || self.is_item(path));
        let mut run = self.run.take_if(|run| run.directory == parent).unwrap_or_else(|| {
            self.end_run();
            let way = std::iter::once(parent).chain(above(parent));
            let items = way.filter(|it| it.len() > self.query.path.len() && self.is_item(it));
            let keys = items.map(|above| key(0, above)).collect();
            Run { directory: parent.to_owned(), keys, sum: Extent::default() }
        });
        run.sum.add(extent);
        if is_item {
            self.insert(&key(self.query.rank(shape, &extent), path), shape, extent);
        }
        if is_item || !run.keys.is_empty() {
            self.page.total.add(extent);
        }
        self.run = Some(run);
    }

    fn end_run(&mut self) {
        if let Some(Run { keys, sum, .. }) = self.run.take() {
            keys.iter().for_each(|key| self.insert(key, Shape::Directory, sum));
        }
    }

    fn insert(&mut self, key: &Key, shape: Shape, mut extent: Extent) {
        let is_outside = self.after.as_ref().is_some_and(|after| key <= after)
            || self.beyond.as_ref().is_some_and(|beyond| key >= beyond);
        if is_outside {
            return;
        }
        // Only a directory is met again, with each run below it.
        if shape == Shape::Directory
            && let Some(known) = self.items.get(key)
        {
            extent.add(unpack(known).1);
        }
        self.items.insert(key, &encode(&(shape, extent)));
        if self.items.len() > self.capacity {
            self.beyond = self.items.pop_last();
        }
    }

    /// The items of the present page and the later ones.
    fn rest(&self) -> impl Iterator<Item = Item> {
        let after = self.after.as_deref().unwrap_or_default();
        let items = self.items.iter_from(after).map(|item| (item.path(), item.value));
        items.skip_while(move |(key, _)| key == after).map(|(key, value)| {
            let (shape, extent) = unpack(value);
            Item { path: position(&key).path, shape, extent }
        })
    }

    /// Whether a query is for any page of the same list.
    pub fn is_for(&self, query: &ListQuery) -> bool {
        self.query == ListQuery { after: self.query.after.clone(), ..query.clone() }
    }

    /// Goes on to the page of such a query, unless it is an earlier one or beyond the capacity.
    pub fn turned_to(mut self, query: &ListQuery) -> Option<Lister> {
        let start = query.start().filter(|start| Some(start) >= self.after.as_ref())?;
        self.after = Some(start);
        (self.beyond.is_none() || self.rest().next().is_some()).then_some(self)
    }

    /// All items instead of a page, whether more are beyond the capacity, and the total.
    pub fn into_whole(mut self) -> (Vec<Item>, bool, Extent) {
        self.end_run();
        (self.rest().collect(), self.beyond.is_some(), self.page.total)
    }

    pub fn finish(&mut self) -> ListingPage {
        self.end_run();
        let (mut rest, mut bytes) = (self.rest().peekable(), 0);
        let mut fits = |item: &Item| {
            bytes += item.path.len() + ITEM_BYTES;
            bytes <= PAGE_BYTES
        };
        let items = std::iter::from_fn(|| rest.next_if(&mut fits)).take(self.query.limit());
        let items = List::first_of(items);
        ListingPage { more: self.beyond.is_some() || rest.peek().is_some(), items, ..self.page }
    }
}

fn unpack(value: &[u8]) -> (Shape, Extent) {
    decode(value).expect("the lister has encoded them")
}

/// An item, and where it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedItem {
    /// The item. For a directory, the extent is the largest that any device has.
    pub item: Item,
    /// What this disk has of it; none if nothing, or another version.
    pub here: Option<Extent>,
    /// The most that a member has of it.
    pub held: Extent,
    /// The members that have listed it.
    pub holders: Vec<NodeId>,
}

/// The pages of all devices as one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listing {
    /// The items, in order.
    pub items: Vec<ListedItem>,
    /// The position after which more follow.
    pub next: Option<ListingPosition>,
    /// The largest total of any device, or that of the items if it is larger.
    pub total: Extent,
    /// The total of this device.
    pub here: Extent,
    /// Whether any device has something at the path of the query.
    pub exists: bool,
}

/// Merges the members' pages with this device's. Of several versions of a file, the one in this
/// device's index is listed, or else the newest. `is_hidden` says what the rules here ignore.
pub fn merge(
    query: &ListQuery,
    own: ListingPage,
    others: Vec<(NodeId, ListingPage)>,
    is_hidden: impl Fn(&Item) -> bool,
) -> Listing {
    let after = query.start();
    let mut listing = Listing { here: own.total, ..Listing::default() };
    let mut items: BTreeMap<Text<PATH_BYTES_MAX>, ListedItem> = BTreeMap::new();
    // Beyond this, the items of some device are unknown.
    let mut end: Option<Key> = None;
    for (id, page) in
        [(None, own)].into_iter().chain(others.into_iter().map(|(id, p)| (Some(id), p)))
    {
        listing.total.widen(page.total);
        listing.exists |= page.exists;
        let mut valid = page.items.into_vec();
        valid.retain(|item| {
            check_path(&item.path).is_ok()
                && is_within(&item.path, &query.path)
                && item.content().is_none_or(|content| content.is_valid())
                && after.as_ref().is_none_or(|after| query.key(item) > *after)
        });
        if page.more {
            end = end.into_iter().chain(valid.iter().map(|item| query.key(item)).max()).min();
        }
        for item in valid.into_iter().filter(|item| id.is_none() || !is_hidden(item)) {
            let here = id.is_none().then_some(item.extent);
            let new = || ListedItem {
                item: item.clone(),
                here,
                held: Extent::default(),
                holders: Vec::new(),
            };
            let known = items.entry(item.path.clone()).or_insert_with(new);
            let is_indexed = known.here.is_some() && known.item.content().is_some();
            if known.item.is_like(&item) && item.shape == Shape::Directory {
                known.item.extent.widen(item.extent);
            } else if known.item.is_like(&item) {
                known.item.shape = if is_indexed { known.item.shape } else { item.shape };
            } else if is_indexed || known.item.extent.modified_ns >= item.extent.modified_ns {
                continue;
            } else {
                *known = new();
            }
            if let Some(id) = id {
                known.held.widen(item.extent);
                known.holders.push(id);
            }
        }
    }
    let mut items = Vec::from_iter(items.into_values().map(|one| (query.key(&one.item), one)));
    items.sort_by(|one, other| one.0.cmp(&other.0));
    if items.len() > query.limit() {
        end = end.into_iter().chain([items[query.limit() - 1].0.clone()]).min();
    }
    items.retain(|(key, _)| end.as_ref().is_none_or(|end| key <= end));
    listing.items = items.into_iter().map(|(_, listed)| listed).collect();
    if query.search.is_empty() {
        // Devices may have different files.
        let mut sum = Extent::default();
        listing.items.iter().for_each(|one| sum.add(one.item.extent));
        listing.total.widen(sum);
    }
    listing.next = end.as_deref().map(position);
    listing
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn page<'a>(query: &ListQuery, files: impl IntoIterator<Item = (&'a str, u8)>) -> ListingPage {
        filled(Lister::new(query), files).finish()
    }

    fn filled<'a>(mut lister: Lister, files: impl IntoIterator<Item = (&'a str, u8)>) -> Lister {
        for (path, bytes) in files {
            lister.add(path, Shape::File(Some([bytes; 32])), bytes.into(), bytes.into());
        }
        lister
    }

    fn query(path: &str, search: &str) -> ListQuery {
        let (path, search) = (Text::first_of(path), Text::first_of(search));
        ListQuery { path, search, limit: 100, ..ListQuery::default() }
    }

    fn shown(page: &ListingPage) -> Vec<(&str, u64)> {
        page.items.iter().map(|item| (&*item.path, item.extent.bytes)).collect()
    }

    #[test]
    fn directories_have_the_size_of_all_below_them_and_a_search_goes_to_any_depth() {
        let files = [("a/Tram.jpg", 1), ("b.txt", 2), ("a/trams/x", 4), ("ab/y", 8), ("A.txt", 16)];
        let root = page(&query("", ""), files);
        assert_eq!(shown(&root), [("a", 5), ("ab", 8), ("A.txt", 16), ("b.txt", 2)]);
        assert_eq!((root.total.files, root.total.bytes), (5, 31));
        assert_eq!(shown(&page(&query("a", ""), files)), [("a/trams", 4), ("a/Tram.jpg", 1)]);
        assert_eq!(shown(&page(&query("", "TRAM"), files)), [("a/trams", 4), ("a/Tram.jpg", 1)]);
        assert_eq!(shown(&page(&query("b.txt", ""), files)), [("b.txt", 2)]);
        assert!(!page(&query("b", ""), files).exists && page(&query("a", "zoo"), files).exists);
    }

    #[test]
    fn a_member_lists_nothing_outside_the_query_and_does_not_hide_a_synced_file() {
        let query = query("a", "");
        let item = |path| Item {
            path: Text::first_of(path),
            shape: Shape::File(Some([9; 32])),
            extent: Extent { files: 1, bytes: 9, modified_ns: 9 },
        };
        let items = List::first_of(["a/../x", "b", "a/hidden", "a/mine", "a/new"].map(item));
        let theirs = vec![(NodeId([1; 32]), ListingPage { items, ..ListingPage::default() })];
        let own = page(&query, [("a/mine", 1)]);
        let all = merge(&query, own, theirs, |item| &*item.path == "a/hidden").items;
        let found = all.iter().map(|one| (&*one.item.path, one.here.is_some(), one.holders.len()));
        assert_eq!(Vec::from_iter(found), [("a/mine", true, 0), ("a/new", false, 1)]);
    }

    #[test]
    fn a_page_of_long_paths_fits_into_a_frame() {
        let paths = Vec::from_iter((0..ITEMS_MAX).map(|n| format!("{n:0250}")));
        let query = ListQuery { limit: u16::MAX, ..query("", "") };
        let page = page(&query, paths.iter().map(|path| (path.as_str(), 255)));
        assert!(page.more && postcard::to_vec(&page).unwrap().len() <= PAGE_BYTES);
    }

    proptest! {
        #[test]
        fn one_pass_gives_the_pages_that_its_capacity_holds(
            files in prop::collection::btree_map("([a-f]/)?[x-z]{1,3}", any::<u8>(), 1..40),
            capacity in 3..12usize,
        ) {
            let files = || files.iter().map(|(path, bytes)| (path.as_str(), *bytes));
            let all = page(&query("", ""), files()).items.into_vec();
            let mut query = ListQuery { limit: 3, ..query("", "") };
            let (mut found, mut passes, mut last) = (Vec::new(), 0, None::<Lister>);
            loop {
                let mut lister = last.and_then(|last| last.turned_to(&query)).unwrap_or_else(|| {
                    passes += 1;
                    filled(Lister::with_capacity(&query, capacity), files())
                });
                let Listing { items, next, .. } = merge(&query, lister.finish(), vec![], |_| false);
                found.extend(items.into_iter().map(|one| one.item));
                let Some(next) = next else { break };
                (query.after, last) = (Some(next), Some(lister));
            }
            prop_assert_eq!(passes, all.len().div_ceil(capacity));
            prop_assert_eq!(found, all);
        }

        #[test]
        fn the_pages_of_several_devices_have_each_item_once(
            files in prop::collection::btree_map("([abAB]/)?[x-zX]{1,2}", (any::<u8>(), 1..8u8), 0..30),
            order in prop::sample::select(&[Order::Name, Order::Largest, Order::Newest][..]),
            search in "x?",
            limit in 1..5u16,
        ) {
            let list = |query: &ListQuery| {
                let of = |device: u8| {
                    let held = files.iter().filter(|(_, (_, on))| on >> device & 1 == 1);
                    page(query, held.map(|(path, (bytes, _))| (path.as_str(), *bytes)))
                };
                let others = Vec::from([1, 2].map(|n| (NodeId([n; 32]), of(n))));
                merge(query, of(0), others, |_| false)
            };
            let whole = ListQuery { order, ..query("", &search) };
            let (mut query, mut found) = (ListQuery { limit, ..whole.clone() }, Vec::new());
            loop {
                let Listing { items, next, .. } = list(&query);
                prop_assert!(items.len() <= usize::from(limit));
                found.extend(items);
                let Some(next) = next else { break };
                query.after = Some(next);
            }
            prop_assert_eq!(found, list(&whole).items);
        }
    }
}
