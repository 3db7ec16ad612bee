//! Files that are stored in chunks.

use kith_base::wire::bounded::{Blob, List, Text};
use proptest::prelude::*;
use sha2::{Digest, Sha256};

use crate::entry::{Content, Kind};
use crate::replica::chunks::{Chunker, Table};
use crate::replica::cipher::{Cipher, ObjectKind, Sealer, StorageKey};
use crate::replica::protocol::{Object, ReplicaRequest};
use crate::replica::record::StoredEntry;
use crate::replica::testing::bench::{Bench, KEY, PIECE, content_of, noise};

fn cipher(key: u8) -> Cipher {
    Cipher::new(&StorageKey([key; 32]), KEY.id()).chunked()
}

fn lengths(key: u8, mut bytes: &[u8]) -> Vec<usize> {
    let cipher = cipher(key);
    let chunker = Chunker::new(&cipher, &content_of(bytes));
    Vec::from_iter(std::iter::from_fn(|| {
        let length = Some(chunker.cut(bytes)).filter(|length| *length > 0)?;
        bytes = &bytes[length..];
        Some(length)
    }))
}

fn sent_bytes(bench: &mut Bench) -> usize {
    let bytes = |request| match request {
        ReplicaRequest::Put(objects) => objects.iter().map(|one| one.sealed.len()).sum(),
        _ => 0,
    };
    bench.transcript.drain(..).map(|(request, _)| bytes(request)).sum()
}

#[test]
fn the_cuts_keep_their_places_and_differ_for_each_key() {
    let file = noise(1, 1 << 20);
    assert_eq!(lengths(1, &file), [238_804, 204_260, 90_495, 103_708, 82_643, 71_402, 257_264]);
    let other = lengths(2, &file);
    assert!(lengths(1, &file).iter().all(|length| !other.contains(length)), "{other:?}");
}

#[test]
fn an_insertion_costs_a_few_chunks_and_both_versions_are_recovered() {
    let mut bench = Bench::new();
    let mut file = noise(2, 3 << 20);
    bench.save("dump", &file).unwrap();
    assert!(sent_bytes(&mut bench) < file.len() * 103 / 100);
    let (earlier, then_ms) = (bench.files.clone(), bench.unix_ms);
    bench.pass(10).unwrap();
    file.splice(1_000..1_000, *b"one more row");
    bench.save("dump", &file).unwrap();
    assert!(sent_bytes(&mut bench) < 600 << 10);
    bench.check_recovers(None, &bench.files.clone());
    bench.check_recovers(Some(then_ms), &earlier);
}

#[test]
fn files_of_any_length_and_with_repeated_chunks_are_recovered() {
    let mut bench = Bench::new();
    for length in [PIECE, PIECE + 1, 4 * PIECE, 9 * PIECE - 1] {
        bench.save(&format!("noise {length}"), &noise(3, length)).unwrap();
        bench.save(&format!("zeros {length}"), &vec![0; length]).unwrap();
    }
    bench.check_recovers(None, &bench.files.clone());
}

#[test]
fn a_file_of_format_1_is_recovered_beside_new_ones() {
    let mut bench = Bench::new();
    let (file, cipher) = (noise(4, 3 * PIECE + 5), bench.cipher());
    let object = |kind, plain: &[u8], children| {
        let name = cipher.name(kind, &Sha256::digest(plain).into());
        let sealed = Blob::new(Sealer::new([5; 32]).seal(&cipher, &name, plain)).unwrap();
        Object { name, children, sealed }
    };
    let mut objects = Vec::from_iter(
        file.chunks(PIECE).map(|piece| object(ObjectKind::Piece, piece, List::default())),
    );
    let list = Vec::from_iter(file.chunks(PIECE).flat_map(Sha256::digest));
    objects.push(object(
        ObjectKind::List,
        &list,
        List::first_of(objects.iter().map(|one| one.name)),
    ));
    bench.ask(ReplicaRequest::Put(List::first_of(objects)));
    bench.save("new", &file[1..]).unwrap();
    let mut old = bench.states["new"].1.clone();
    old.entry.kind = Kind::File { content: content_of(&file), executable: false };
    bench.craft(|header, content| {
        header.roots = List::first_of([cipher.root(&content_of(&file))]);
        content.changes =
            List::first_of([(Text::first_of("old"), StoredEntry { key: header.key, ..old })]);
    });
    bench.files.insert("old".into(), file);
    bench.check_recovers(None, &bench.files.clone());
}

proptest! {
    #[test]
    fn a_table_is_read_only_if_its_chunks_make_up_the_file(
        lengths in prop::collection::vec(prop_oneof![Just(0), Just(u32::MAX), Just(PIECE as u32), 1..300_000_u32], 0..4),
        extra in 0..3_usize,
    ) {
        let content = Content { bytes: 2 * PIECE as u64, hash: [0; 32] };
        let entries = lengths.iter().flat_map(|length| [&length.to_be_bytes()[..], &[7; 16]].concat());
        let root = Vec::from_iter([1; 64].into_iter().chain(entries).chain(vec![0; extra]));
        let total: u64 = lengths.iter().copied().map(u64::from).sum();
        let table = Table::read(&cipher(1), &content, &root);
        prop_assert_eq!(table.is_some(), extra == 0 && total == content.bytes && !lengths.contains(&0));
        prop_assert!(table.is_none_or(|table| table.write() == root));
    }
}
