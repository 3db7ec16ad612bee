//! Fetches parts of files from a replica, and checks them.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use bytes::Bytes;
use kith_base::wire::bounded::List;

use super::RecentObjects;
use super::chunks::Table;
use super::cipher::{KeyId, ObjectName, Unsealer};
use super::job::LocalFiles;
use super::log::Ciphers;
use super::protocol::{ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse};
use crate::entry::Content;
use crate::layout::Part;

/// A request asks for at most this many objects, and this many bytes unless one object has more.
const BUNDLE: (usize, u32) = (512, 2 << 20);
/// Number of requests that are sent ahead. Together they fit into the first window of a stream.
const AHEAD: usize = 8;

/// A piece or the list of a content that is stored under a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredPart {
    /// The storage key.
    pub key: KeyId,
    pub content: Content,
    pub part: Part,
}

/// Why a part cannot be had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The replica lacks it, so it can be uploaded again.
    Missing,
    /// The replica takes wrong bytes for it. They are never replaced, so only a new key helps.
    Forged,
}

/// Takes each part with its index. Returns whether to go on.
pub(super) type Sink<'a> = dyn FnMut(usize, Result<Vec<u8>, Flaw>) -> bool + 'a;

pub(super) struct Download<'a> {
    pub replica: &'a mut dyn ReplicaConversation,
    pub ciphers: &'a mut Ciphers,
    pub files: &'a dyn LocalFiles,
    pub recent: &'a RecentObjects,
}

/// An object to fetch.
struct Wanted {
    key: KeyId,
    name: ObjectName,
    /// Its length, or for a root the most that it can have.
    bytes: u32,
    /// Where it begins in its file.
    start: u64,
    /// Its plain text, if no request is needed.
    known: Option<Bytes>,
}

/// How a part is put together.
struct Recipe {
    hash: [u8; 32],
    /// The numbers of its objects among the wanted ones. The first may be the last of the part
    /// before.
    objects: Range<usize>,
}

type Tables = BTreeMap<(KeyId, Content), Result<Table, Flaw>>;

impl Download<'_> {
    /// Fetches parts in their order.
    pub fn parts(&mut self, parts: &[StoredPart], sink: &mut Sink) -> Result<(), ReplicaError> {
        let tables = self.tables(parts)?;
        let mut wanted = Vec::new();
        let recipes = Vec::from_iter(parts.iter().map(|one| self.plan(one, &tables, &mut wanted)));
        let mut objects = Objects::new(&wanted);
        let mut recipes = recipes.into_iter();
        let mut index = 0;
        for bundle in bundles(parts, |one| one.content.part_bytes(one.part), BUNDLE) {
            let (mut texts, mut hashes) = (Vec::new(), Vec::new());
            for (one, recipe) in bundle.iter().zip(recipes.by_ref()) {
                hashes.push(recipe.as_ref().map_or([0; 32], |recipe| recipe.hash));
                texts.push(match (recipe, one.part, tables.get(&(one.key, one.content))) {
                    (Err(flaw), ..) => Err(flaw),
                    (_, Part::List, Some(Ok(table))) => Ok(table.list.clone()),
                    (Ok(recipe), ..) => self.assemble(one, recipe.objects, &mut objects)?,
                });
            }
            let slices = Vec::from_iter(texts.iter().map(|text| text.as_deref().unwrap_or(&[])));
            let matching = self.files.have_hashes(&slices, &hashes);
            for (text, matches) in texts.into_iter().zip(matching) {
                if !sink(index, if matches { text } else { text.and(Err(Flaw::Forged)) }) {
                    return Ok(());
                }
                index += 1;
            }
        }
        Ok(())
    }

    fn want(&self, key: KeyId, name: ObjectName, bytes: u32, start: u64) -> Wanted {
        Wanted { key, name, bytes, start, known: self.recent.get(&name) }
    }

    /// The tables of the contents that have several pieces.
    fn tables(&mut self, parts: &[StoredPart]) -> Result<Tables, ReplicaError> {
        let long = parts.iter().filter(|one| one.content.pieces() > 1);
        let mut tables =
            Tables::from_iter(long.map(|one| ((one.key, one.content), Err(Flaw::Missing))));
        let mut wanted = Vec::new();
        let mut contents = Vec::new();
        for &(key, content) in tables.keys() {
            if let Some(name) = self.ciphers.get(&key).map(|cipher| cipher.root(&content)) {
                wanted.push(self.want(key, name, Table::bytes_max(&content), 0));
                contents.push(content);
            }
        }
        let mut objects = Objects::new(&wanted);
        for (number, (one, content)) in wanted.iter().zip(contents).enumerate() {
            let table = objects.get(number, self)?.and_then(|root| {
                let cipher = self.ciphers.get(&one.key).ok_or(Flaw::Missing)?;
                let table = Table::read(cipher, &content, &root)
                    .filter(|table| self.files.have_hashes(&[&table.list], &[content.hash])[0])
                    .ok_or(Flaw::Forged)?;
                self.recent.add(one.name, root);
                Ok(table)
            });
            tables.insert((one.key, content), table);
        }
        Ok(tables)
    }

    /// Adds the objects of a part to the wanted ones.
    fn plan(
        &mut self,
        &StoredPart { key, content, part }: &StoredPart,
        tables: &Tables,
        wanted: &mut Vec<Wanted>,
    ) -> Result<Recipe, Flaw> {
        let mut first = wanted.len();
        let table =
            tables.get(&(key, content)).map(Result::as_ref).transpose().map_err(|it| *it)?;
        let hash = match (table, part) {
            (Some(table), Part::Piece(piece)) => {
                let hash = table.hash_of(piece).ok_or(Flaw::Missing)?;
                for (at, chunk) in table.covering(&content.piece_range(piece)).iter().enumerate() {
                    let place = (key, chunk.name, chunk.bytes(), chunk.range.start);
                    let is_same =
                        |last: &Wanted| (last.key, last.name, last.bytes, last.start) == place;
                    if at == 0 && wanted.last().is_some_and(is_same) {
                        first -= 1;
                    } else {
                        wanted.push(self.want(key, chunk.name, chunk.bytes(), chunk.range.start));
                    }
                }
                hash
            }
            (Some(_), Part::List) => content.hash,
            (None, Part::Piece(0)) => {
                let name = self.ciphers.get(&key).ok_or(Flaw::Missing)?.root(&content);
                wanted.push(self.want(key, name, content.part_bytes(part), 0));
                content.hash
            }
            _ => return Err(Flaw::Missing),
        };
        Ok(Recipe { hash, objects: first..wanted.len() })
    }

    /// Copies a piece out of its objects.
    fn assemble(
        &mut self,
        one: &StoredPart,
        numbers: Range<usize>,
        objects: &mut Objects,
    ) -> Result<Result<Vec<u8>, Flaw>, ReplicaError> {
        let Part::Piece(piece) = one.part else { return Ok(Err(Flaw::Missing)) };
        let Range { start, end } = one.content.piece_range(piece);
        let mut text = Ok(Vec::with_capacity((end - start) as usize));
        for number in numbers {
            let wanted = &objects.wanted[number];
            // Each object is taken even after a flaw, so that no answer stays unread.
            let plain = objects.get(number, self)?;
            text = text.and_then(|mut text| {
                let plain = Some(plain?).filter(|plain| plain.len() == wanted.bytes as usize);
                let plain = plain.ok_or(Flaw::Forged)?;
                let to = plain.len().min((end - wanted.start) as usize);
                text.extend_from_slice(&plain[start.saturating_sub(wanted.start) as usize..to]);
                if to < plain.len() && number + 1 == objects.wanted.len() {
                    self.recent.add(wanted.name, plain);
                }
                Ok(text)
            });
        }
        Ok(text)
    }
}

/// Requests objects ahead of their use, and decrypts them.
struct Objects<'a> {
    wanted: &'a [Wanted],
    unsent: std::vec::IntoIter<&'a [Wanted]>,
    unanswered: VecDeque<&'a [Wanted]>,
    /// The objects of the last answer, and the number of the first one.
    arrived: Vec<Result<Bytes, Flaw>>,
    first: usize,
    unsealer: Unsealer,
}

impl<'a> Objects<'a> {
    fn new(wanted: &'a [Wanted]) -> Objects<'a> {
        Objects {
            wanted,
            unsent: bundles(wanted, |one| one.bytes, BUNDLE).into_iter(),
            unanswered: VecDeque::new(),
            arrived: Vec::new(),
            first: 0,
            unsealer: Unsealer::default(),
        }
    }

    /// The object with this number, which must not be lower than in the call before.
    fn get(
        &mut self,
        number: usize,
        download: &mut Download,
    ) -> Result<Result<Bytes, Flaw>, ReplicaError> {
        let unknown = |bundle: &'a [Wanted]| bundle.iter().filter(|one| one.known.is_none());
        while number >= self.first + self.arrived.len() {
            while self.unanswered.len() < AHEAD
                && let Some(bundle) = self.unsent.next()
            {
                let names = List::first_of(unknown(bundle).map(|one| one.name));
                if !names.is_empty() {
                    download.replica.send(ReplicaRequest::Get(names))?;
                }
                self.unanswered.push_back(bundle);
            }
            let bundle = self.unanswered.pop_front().expect("the object is a wanted one");
            let mut sealed = match unknown(bundle).count() {
                0 => Vec::new(),
                count => match download.replica.receive()? {
                    ReplicaResponse::Objects(all) if all.len() == count => all.into_vec(),
                    other => return Err(other.unexpected()),
                },
            }
            .into_iter();
            let open = |one: &Wanted| {
                if let Some(known) = &one.known {
                    return Ok(known.clone());
                }
                let found = sealed.next().flatten().zip(download.ciphers.get(&one.key));
                let (sealed, cipher) = found.ok_or(Flaw::Missing)?;
                self.unsealer.open(cipher, &one.name, &sealed).ok_or(Flaw::Forged)
            };
            self.first += self.arrived.len();
            self.arrived = bundle.iter().map(open).collect();
        }
        Ok(self.arrived[number - self.first].clone())
    }
}

/// Divides items into runs of at most so many items and bytes. A longer item is a run of its own.
pub(super) fn bundles<T>(
    mut items: &[T],
    bytes: impl Fn(&T) -> u32,
    (count_max, bytes_max): (usize, u32),
) -> Vec<&[T]> {
    let mut bundles = Vec::new();
    while !items.is_empty() {
        let mut total = 0;
        let fitting = items.iter().take(count_max).take_while(|item| {
            total += bytes(item);
            total <= bytes_max
        });
        let (bundle, rest) = items.split_at(fitting.count().max(1));
        bundles.push(bundle);
        items = rest;
    }
    bundles
}
