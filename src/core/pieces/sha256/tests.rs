use proptest::prelude::*;
use sha2::{Digest, Sha256};

use super::*;

fn hex(hash: &[u8; 32]) -> String {
    hash.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn noise(seed: usize, bytes: usize) -> Vec<u8> {
    let mut state = seed as u32;
    let mut next = || {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 24) as u8
    };
    (0..bytes).map(|_| next()).collect()
}

fn expected(message: &[u8]) -> [u8; 32] {
    Sha256::digest(message).into()
}

/// The examples of NIST for FIPS 180-4 ("SHA256.pdf", "SHA2_Additional.pdf").
#[test]
#[ignore = "full: slow"]
fn the_published_examples_have_their_published_hashes() {
    let million = vec![b'a'; 1_000_000];
    let (c, zeros) = (b"\xbd".as_slice(), vec![0; 1_000_000]);
    let examples: [(&[u8], &str); 12] = [
        (b"abc", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
        (
            b"abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq",
            "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1",
        ),
        (b"", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
        (&million, "cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0"),
        (c, "68325720aabd7c82f30f554b313d0570c95accbb7dc4b5aae11204c08ffe732b"),
        (b"\xc9\x8c\x8e\x55", "7abc22c0ae5af26ce93dbb94433a0e0b2e119d014f8e7f65bd56c61ccccd9504"),
        (&zeros[..55], "02779466cdec163811d078815c633f21901413081449002f24aa3e80f0b88ef7"),
        (&zeros[..56], "d4817aa5497628e7c77e6b606107042bbba3130888c5f47a375e6179be789fbb"),
        (&zeros[..57], "65a16cb7861335d5ace3c60718b5052e44660726da4cd13bb745381b235a1785"),
        (&zeros[..64], "f5a5fd42d16a20302798ef6ed309979b43003d2320d9f0e8ea9831a92759fb4b"),
        (&zeros[..1000], "541b3e9daa09b20bf85fa273e5cbd3e80185aa4ec298e765db87742b70138a53"),
        (&zeros, "d29751f2649b32ff572b5e0a9f541ea660a50f94ff0beedfb0b692b924cc8025"),
    ];
    let messages = examples.map(|(message, _)| message);
    for method in Method::all() {
        let hashes = digests(method, &messages);
        for (hash, (message, published)) in hashes.iter().zip(examples) {
            assert_eq!(hex(hash), published, "{} bytes, {method}", message.len());
        }
    }
}

#[test]
fn every_length_around_the_ends_of_blocks_is_right_with_any_number_of_messages() {
    for method in Method::all() {
        for count in 0..=2 * method.at_once() + 1 {
            for bytes in (0..=3 * BLOCK + 1).step_by(if count > 3 { 7 } else { 1 }) {
                let messages: Vec<_> = (0..count).map(|n| noise(n, bytes)).collect();
                let messages: Vec<&[u8]> = messages.iter().map(Vec::as_slice).collect();
                let expected: Vec<_> = messages.iter().map(|message| expected(message)).collect();
                assert_eq!(digests(method, &messages), expected, "{count} of {bytes}, {method}");
            }
        }
    }
}

proptest! {
    #[test]
    #[ignore = "full: slow"]
    fn messages_of_any_lengths_in_any_parts_have_the_hashes_that_sha2_gives(
        messages in prop::collection::vec(prop::collection::vec(0..400usize, 4), 0..20),
    ) {
        let messages: Vec<(Vec<u8>, Vec<usize>)> = messages
            .into_iter()
            .enumerate()
            .map(|(seed, parts)| (noise(seed, parts.iter().sum()), parts))
            .collect();
        for method in Method::all() {
            let mut hashers = vec![Hasher::default(); messages.len()];
            for part in 0..4 {
                let parts: Vec<&[u8]> = messages
                    .iter()
                    .map(|(bytes, parts)| {
                        &bytes[parts[..part].iter().sum::<usize>()..][..parts[part]]
                    })
                    .collect();
                Hasher::update_all(method, &mut hashers, &parts);
            }
            for (hasher, (bytes, _)) in hashers.into_iter().zip(&messages) {
                prop_assert_eq!(hasher.finish(), expected(bytes), "{}", method);
            }
        }
    }
}

#[test]
fn the_best_method_is_one_of_all() {
    let best = Method::best().to_string();
    assert!(Method::all().iter().any(|method| method.to_string() == best));
}
