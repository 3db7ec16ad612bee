//! What goes in comes out, and only with the recovery code.

use super::bench::{Bench, KEY, PIECE, noise};
use crate::folders::is_conflict;
use crate::folders::replica::code::RecoveryCode;
use crate::folders::replica::recovery::{Recovery, RecoveryError};

#[test]
fn every_earlier_state_is_recovered_across_new_keys_and_checkpoints() {
    let mut bench = Bench::new();
    let mut states = Vec::new();
    for (step, length) in (0..).zip([0, 1, 4_000, PIECE - 1, PIECE, PIECE + 1, 3 * PIECE]) {
        bench.pass(1).unwrap();
        bench.save("d/noise", &noise(step, length)).unwrap();
        bench.save(&format!("same{}", step % 2), &vec![7; length]).unwrap();
        if step % 2 == 0 { bench.rekey() } else { bench.checkpoint() }.unwrap();
        states.push((Some(bench.unix_ms), bench.files.clone()));
    }
    states.push((None, bench.files.clone()));
    bench.reopen();
    states.iter().for_each(|(at_ms, files)| bench.check_recovers(*at_ms, files));
    assert_eq!(bench.recover(Some(999)), Err(RecoveryError::TooEarly(1_000)));
}

#[test]
fn the_storage_shows_no_plain_text_and_opens_with_no_other_code() {
    let mut bench = Bench::new();
    bench.save("secret", b"hidden").unwrap();
    for file in bench.disk.lock().files.values() {
        assert!(
            !file.bytes.windows(6).any(|bytes| matches!(bytes, b"secret" | b"hidden" | b"laptop"))
        );
    }
    let other = RecoveryCode::new(&KEY, [8; 32]);
    assert_eq!(Recovery::open(&mut bench, &other, None).err(), Some(RecoveryError::WrongCode));
}

#[test]
fn a_file_in_the_place_of_a_directory_gets_another_name() {
    let mut bench = Bench::new();
    bench.save("a", b"file").unwrap();
    bench.save("a/b", b"below").unwrap();
    let files = Vec::from_iter(bench.recover(None).unwrap().0);
    assert!(is_conflict(&files[0].0) && files[0].1 == b"file");
    assert_eq!(files[1..], [("a/b".into(), b"below".into())]);
}

#[test]
fn a_path_that_leaves_the_folder_is_not_recovered() {
    let mut bench = Bench::new();
    bench.save("a", b"sound").unwrap();
    let files = bench.files.clone();
    bench.save("../b", b"outside").unwrap();
    assert_eq!(bench.recover(None), Ok((files, false)));
}

#[test]
fn a_resumed_upload_and_an_edit_store_only_the_missing_pieces() {
    let mut bench = Bench::new();
    let mut bytes = noise(1, 4 * PIECE);
    bench.disk.lock().changes_left = Some(3);
    bench.save("a", &bytes).unwrap_err();
    bench.disk.lock().changes_left = None;
    for pieces in [4, 5] {
        bench.save("a", &bytes).unwrap();
        assert_eq!(bench.summary().bytes as usize / PIECE, pieces);
        bytes[0] ^= 1;
    }
    bench.check_recovers(None, &bench.files.clone());
}
