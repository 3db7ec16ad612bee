//! Delta transfers from one store to another.

#[cfg(target_os = "linux")]
use super::super::staging::sparse;
use super::*;

fn noise(seed: u8, bytes: usize) -> Vec<u8> {
    let block = |n: u32| <[u8; 32]>::from(Sha256::digest([&[seed], &n.to_le_bytes()[..]].concat()));
    (0..).flat_map(block).take(bytes).collect()
}

fn with_file(bytes: &[u8]) -> Bench {
    let bench = Bench::new();
    fs::write(bench.path("x"), bytes).unwrap();
    bench.index();
    bench
}

/// Replaces the receiver's file with `new`. `meddle` sees each part on its way. Returns the bytes that were sent.
fn transfer(receiver: &Bench, new: &[u8], meddle: impl FnMut(Part, &mut [u8])) -> usize {
    transfer_to(receiver, "x", new, meddle)
}

fn transfer_to(
    receiver: &Bench,
    path: &str,
    new: &[u8],
    mut meddle: impl FnMut(Part, &mut [u8]),
) -> usize {
    let (sender, content) = (with_file(new), content(new).0);
    let stamp = sender.row("x").unwrap().stamp;
    let state = FileState { folder: sender.id, path: "x".into(), content, stamp };
    let mut missing = receiver.prepare(path, content).unwrap();
    let mut sent = 0;
    while let Some(part) = missing.pop() {
        let mut bytes = vec![0; content.part_bytes(part) as usize];
        // A speed limit cuts an answer anywhere.
        for (chunk, offset) in bytes.chunks_mut(5_000).zip((0..).step_by(5_000)) {
            sender.store.read(&[(state.clone(), part)], offset, chunk).unwrap();
        }
        sent += bytes.len();
        meddle(part, &mut bytes);
        match receiver.store_part(path, content, part, &bytes) {
            Stored::Missing(pieces) => missing = pieces,
            Stored::Needs(next) => missing.push(next),
            Stored::Good => {}
            other => panic!("{other:?}"),
        }
    }
    receiver.index();
    receiver.apply(receiver.change(path, file(new))).unwrap();
    assert!(fs::read(receiver.path(path)).unwrap() == new);
    sent
}

fn edited(old: &[u8]) -> Vec<u8> {
    [&old[..1_000], b"one more line\n", &old[1_000..]].concat()
}

#[test]
#[ignore = "full: slow"]
fn insertions_appends_and_cuts_send_little() {
    let old = noise(1, 5 * PIECE + 77);
    let appended = [&old[..], b"one more line\n"].concat();
    for new in [edited(&old), appended, old[70_000..].to_vec(), edited(&old[..100_000])] {
        let sent = transfer(&with_file(&old), &new, |_, _| {});
        assert!(sent < 20_000, "{sent} of {}", new.len());
    }
}

#[test]
#[ignore = "full: slow"]
fn a_wrong_chunk_list_or_slice_falls_back_to_the_whole_piece() {
    let old = noise(1, 2 * PIECE);
    let spoilers: [fn(Part, &mut [u8]); 3] = [
        |part, bytes| bytes[0] ^= u8::from(matches!(part, Part::Slices(..))),
        |part, bytes| bytes[0] ^= u8::from(matches!(part, Part::Chunks(_))),
        |part, bytes| {
            if part == Part::Chunks(1) {
                bytes[80..96].rotate_left(8);
            }
        },
    ];
    for spoil in spoilers {
        assert!(transfer(&with_file(&old), &edited(&old), spoil) > PIECE);
    }
}

#[test]
#[ignore = "full: slow"]
fn a_basis_that_changes_or_vanishes_meanwhile_spoils_nothing() {
    let old = noise(1, 3 * PIECE);
    for replacement in [Some(noise(2, old.len())), Some(vec![1]), None] {
        let receiver = with_file(&old);
        let sent = transfer(&receiver, &edited(&old), |part, _| match (part, &replacement) {
            (Part::Slices(..), Some(bytes)) => fs::write(receiver.path("x"), bytes).unwrap(),
            (Part::Slices(..), None) => drop(fs::remove_file(receiver.path("x"))),
            _ => {}
        });
        assert!(sent > PIECE);
    }
}

#[test]
fn requests_reveal_nothing_about_an_unpublished_version() {
    let private = noise(2, PIECE / 2);
    for scanned in [false, true] {
        let receiver = with_file(&noise(1, PIECE / 2));
        fs::write(receiver.path("x"), &private).unwrap();
        if scanned {
            let (seen, stamp) = receiver.scan().remove(0).now.unwrap();
            let row = Row {
                stamp: Some(stamp),
                local_change: Some(seen.into()),
                ..receiver.row("x").unwrap()
            };
            receiver
                .store
                .save(&receiver.id, vec![("x".into(), RowUpdate::Put(row), 10)], None)
                .unwrap();
        }
        assert!(transfer(&receiver, &edited(&private), |_, _| {}) > private.len());
    }
}

#[test]
#[ignore = "full: slow"]
fn zeros_that_replace_data_are_written() {
    let old = noise(1, 4 * PIECE);
    let new = [&old[..PIECE / 2], &vec![0; 2 * PIECE], &old[PIECE..], &[0; 100]].concat();
    assert!(
        transfer(&with_file(&old), &new, |_, _| {}) < PIECE + 30_000,
        "two halves of pieces are new"
    );
}

#[test]
fn a_version_that_was_given_up_no_longer_writes_to_the_partial_file() {
    let bench = Bench::new();
    let site = bench.store.site(&bench.id).unwrap();
    let old = site.partials.begin(&"x".into(), content(b"old").0, Vec::new());
    old.promise(3).unwrap();
    bench.fetch("x", b"new");
    let partial = site.open_own(staging::NEW, false).unwrap().open_writable(&old.name).unwrap();
    assert!(old.write(&partial, false, 0, b"old").is_err());
    assert_eq!(site.partials.promised(), 0);
    bench.apply(bench.change("x", file(b"new"))).unwrap();
    assert_eq!(bench.read("x").unwrap(), "new");
}

#[test]
#[ignore = "full: slow"]
fn an_edited_file_under_a_new_name_is_built_from_the_old_one() {
    let old = noise(1, 9 * PIECE);
    let appended = [&old[..], b"one more line\n"].concat();
    assert!(transfer_to(&with_file(&old), "d/y", &appended, |_, _| {}) < 20_000);

    let receiver = with_file(&old);
    receiver.apply(receiver.change("x", Kind::Deleted)).unwrap();
    assert!(transfer_to(&receiver, "d/y", &edited(&old), |_, _| {}) < 30_000);
}

#[test]
fn a_download_continues_under_a_new_name() {
    let bench = Bench::new();
    let bytes = noise(1, 3 * PIECE);
    let (content, list) = content(&bytes);
    bench.prepare("x", content).unwrap();
    bench.store_part("x", content, Part::List, &list);
    bench.store_part("x", content, Part::Piece(0), &bytes[..PIECE]);
    bench.store.release(&bench.id, "x");
    assert_eq!(bench.fetch("y", &bytes), 2);
    bench.apply(bench.change("y", file(&bytes))).unwrap();
    assert!(fs::read(bench.path("y")).unwrap() == bytes);
}

#[test]
fn a_release_does_not_wait_for_the_disk() {
    let bench = Bench::new();
    let site = bench.store.site(&bench.id).unwrap();
    let partial = site.partials.begin(&"x".into(), content(b"old").0, Vec::new());
    let release = || {
        bench.store.release(&bench.id, "x");
        Ok(())
    };
    partial.change(release).unwrap();
    site.partials.if_unused(&partial.name, release).unwrap();
    assert!(partial.change(release).is_err());
}

#[cfg(target_os = "linux")]
#[test]
fn scattered_holes_stay_holes_and_count_for_the_estimate() {
    let bench = Bench::new();
    let mut bytes = vec![0; 16 * PIECE];
    bytes.iter_mut().step_by(PIECE).for_each(|byte| *byte = 1);
    bench.fetch("x", &bytes);
    bench.apply(bench.change("x", file(&bytes))).unwrap();
    assert!(fs::read(bench.path("x")).unwrap() == bytes);
    let root = bench.store.site(&bench.id).unwrap().open_root().unwrap();
    let file = root.open_file(b"x").unwrap();
    let copy = root.create_file(b"copy").unwrap();
    file.copy_to(&copy).unwrap();
    assert_eq!([&file, &copy].map(|file| file.meta().unwrap().allocated), [16 * 4_096; 2]);

    let (content, list) = content(&bytes);
    let list = list.as_chunks().0.to_vec();
    let mut pieces = partial::Pieces { list, missing: (0..16).collect(), ..Default::default() };
    let estimate = loop {
        match sparse::estimate(content, &pieces, content.bytes, &file, None).unwrap() {
            sparse::Estimate::Sample(piece) => assert!(pieces.missing.remove(&piece)),
            sparse::Estimate::Bytes(bytes) => break bytes,
        }
    };
    assert_eq!((estimate, pieces.missing.len()), (16 * 4_096, 12));
}
