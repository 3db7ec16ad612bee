//! Changed or cut input is refused.

use kith_mesh::seeded_rng::SeededRng;

use crate::FolderId;
use crate::replica::cipher::{Cipher, Sealer, StorageKey, Unsealer};
use crate::replica::code::{BadCode, RecoveryCode};
use crate::replica::contents::Contents;
use crate::replica::item::with_checksum;
use crate::replica::keys::SecretKey;
use crate::replica::packs::PackItem;
use crate::replica::parity;
use crate::replica::protocol::{Greeting, ReplicaRequest, ReplicaResponse};
use crate::replica::record::LogRecord;
use crate::replica::testing::bench::{Bench, KEY, code, noise};
use crate::replica::{decode, encode};

/// The bytes cut at each position, and changed at each position.
fn mutations(bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let mut rng = SeededRng::new(1);
    (0..bytes.len()).flat_map(move |at| {
        let mut changed = bytes.to_vec();
        changed[at] ^= 1 + rng.below(255) as u8;
        [bytes[..at].to_vec(), changed]
    })
}

#[test]
fn a_code_is_read_in_any_case_and_spacing_but_not_with_a_wrong_character() {
    let text = code().to_string();
    assert_eq!(text.to_uppercase().replace('-', " \n").replace('O', "0").parse(), Ok(code()));
    for (at, old) in text.char_indices().skip(12).filter(|(_, old)| *old != '-') {
        for new in ['a', '7', '9', 'é'].into_iter().filter(|new| *new != old) {
            let typed = format!("{}{new}{}", &text[..at], &text[at + 1..]);
            assert_eq!(typed.parse::<RecoveryCode>(), Err(BadCode::Mistyped));
        }
    }
    assert_eq!(text[1..].parse::<RecoveryCode>(), Err(BadCode::Prefix));
    assert_eq!(text[..text.len() - 1].parse::<RecoveryCode>(), Err(BadCode::Length(55)));
}

#[test]
fn a_changed_pack_item_is_skipped() {
    let item = PackItem { name: [1; 16], age_s: 2, children: vec![[3; 16]], data: noise(1, 40) };
    let mut pack = Vec::new();
    item.write(&mut pack);
    assert_eq!(PackItem::read(&pack), Ok(item));
    for bytes in mutations(&pack) {
        assert!((1..=pack.len()).contains(&PackItem::read(&bytes).unwrap_err()));
    }
}

#[test]
fn sealed_text_opens_only_unchanged_and_with_its_key_folder_and_context() {
    let cipher = |key, folder| Cipher::new(&StorageKey([key; 32]), FolderId([folder; 16]));
    let (own, mut sealer, mut unsealer) = (cipher(1, 1), Sealer::new([1; 32]), Unsealer::default());
    for plain in [Vec::new(), vec![1], noise(1, 300), vec![0; 50_000]] {
        let sealed = sealer.seal(&own, b"name", &plain);
        assert_ne!(sealer.seal(&own, b"name", &plain), sealed);
        assert_eq!(unsealer.open(&own, b"name", &sealed), Some(plain.into()));
        for (other, context) in
            [(cipher(2, 1), b"name"), (cipher(1, 2), b"name"), (cipher(1, 1), b"else")]
        {
            assert_eq!(unsealer.open(&other, context, &sealed), None);
        }
        assert!(mutations(&sealed).all(|bytes| unsealer.open(&own, b"name", &bytes).is_none()));
    }
    let lengths = [1_000, 1_010].map(|length| sealer.seal(&own, &[], &noise(1, length)).len());
    assert_eq!(lengths[0], lengths[1]);
}

#[test]
fn no_changed_record_is_valid() {
    let ReplicaRequest::Append(record) = Bench::new().transcript.remove(0).0 else {
        panic!("no record")
    };
    assert!(record.is_valid());
    assert!(
        mutations(&encode(&record))
            .filter_map(|bytes| decode::<LogRecord>(&bytes))
            .all(|record| !record.is_valid())
    );
}

#[test]
fn changed_messages_do_not_change_what_is_stored() {
    let mut bench = Bench::new();
    bench.save("a", b"content").unwrap();
    bench.recover(None).unwrap();
    bench.ask(ReplicaRequest::Scrub(u64::MAX));
    for (request, answer) in bench.transcript.split_off(1) {
        mutations(&encode(&request))
            .filter_map(|bytes| decode(&bytes))
            .for_each(|request| _ = bench.ask(request));
        assert!(
            mutations(&encode(&answer))
                .all(|bytes| decode::<ReplicaResponse>(&bytes).as_ref() != Some(&answer))
        );
    }
    bench.check_recovers(None, &bench.files.clone());
}

#[test]
fn a_greeting_proves_only_its_own_key_on_its_own_stream() {
    let mut greeting = Greeting::new(&SecretKey::of_folder(&KEY.reader()), "notes", b"here");
    assert!(greeting.is_proved(b"here") && !greeting.is_proved(b"there"));
    greeting.key = SecretKey::of_folder(&KEY).public();
    assert!(!greeting.is_proved(b"here"));
}

#[test]
fn changed_parity_and_contents_are_refused_and_forged_ones_cause_no_panic() {
    let pack = noise(1, 300);
    let entry = parity::of(&pack);
    let contents = Bench::new().disk.lock().files["contents-0"].bytes.clone();
    assert!(parity::StripeParity::read(&entry).is_some() && Contents::decode(&contents).is_some());
    for sound in [entry, contents] {
        assert!(mutations(&sound).all(|bytes| parity::StripeParity::read(&bytes).is_none()
            && Contents::decode(&bytes).is_none()));
        for forged in mutations(&sound[..sound.len() - 8]).map(with_checksum) {
            parity::StripeParity::read(&forged).inspect(|entry| entry.mend(&mut pack.clone()));
            Contents::decode(&forged).iter_mut().for_each(|contents| contents.follow(1, 2));
        }
    }
}
