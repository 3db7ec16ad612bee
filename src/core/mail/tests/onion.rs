use chacha20::ChaCha20Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use curve25519_dalek::constants::EIGHT_TORSION;
use hmac::{Hmac, KeyInit, Mac};
use kith_mesh::NodeId;
use proptest::prelude::*;
use sha2::Sha256;
use sphinx_packet::crypto::generate_pseudorandom_bytes;
use x25519_dalek::{PublicKey, StaticSecret};

use super::{hex, hop, sha256, unhex, way};
use crate::onion::*;

const HEADER: usize = PacketSize::Small.packet_bytes() - PacketSize::Small.payload_bytes();

/// Peels a packet at each hop. Returns what each hop saw.
fn travel(mut packet: Vec<u8>, secrets: &[OnionSecret]) -> Result<Vec<Peeled>, PeelError> {
    let mut seen = Vec::new();
    for secret in secrets {
        let peeled = peel(&packet, &[secret])?;
        if let NextStop::Next { packet: next, .. } = &peeled.to {
            assert_eq!(
                next.len(),
                packet.len(),
                "every hop passes on what is as long as what came"
            );
            packet = next.clone();
        }
        seen.push(peeled);
    }
    Ok(seen)
}

#[test]
fn sizes_are_two() {
    assert_eq!(HEADER, 348);
    assert_eq!(PacketSize::ALL.map(PacketSize::packet_bytes), [2_396, 16_732]);
    assert_eq!(PacketSize::ALL.map(PacketSize::room), [2_031, 16_367]);
    assert_eq!((HOPS_MAX, BLOCK_BYTES), (5, 396));
    assert_eq!(PacketSize::of_packet(2_396), Some(PacketSize::Small));
    assert_eq!(PacketSize::of_packet(16_732), Some(PacketSize::Large));
    assert_eq!((PacketSize::of_packet(2_395), PacketSize::of_packet(0)), (None, None));
    assert_eq!(
        (PacketSize::for_text(0), PacketSize::for_text(2_031)),
        (Some(PacketSize::Small), Some(PacketSize::Small))
    );
    assert_eq!(
        (PacketSize::for_text(2_032), PacketSize::for_text(16_367)),
        (Some(PacketSize::Large), Some(PacketSize::Large))
    );
    assert_eq!(PacketSize::for_text(16_368), None);
}

#[test]
fn a_text_arrives_over_any_number_of_hops_and_each_learns_only_the_next() {
    for size in PacketSize::ALL {
        for hops in 1..=5 {
            let (route, secrets) = way(hops);
            for len in [0, 1, size.room() - 1, size.room()] {
                let text = vec![1; len];
                let packet = wrap(&text, size, &route, &[9; 32]).expect("fits");
                assert_eq!(packet.len(), size.packet_bytes());
                let seen = travel(packet, &secrets).expect("arrives");
                for (peeled, next) in seen.iter().zip(&route[1..]) {
                    assert!(matches!(&peeled.to, NextStop::Next { id, .. } if *id == next.id));
                }
                assert_eq!(seen.last().map(|p| &p.to), Some(&NextStop::Us { text }));
            }
        }
    }
}

#[test]
fn a_relay_sees_nothing_of_the_other_hops_nor_of_the_text() {
    let (route, secrets) = way(5);
    let text = [0xab; 64];
    let mut packet = wrap(&text, PacketSize::Small, &route, &[9; 32]).expect("fits");
    for (at, secret) in secrets.iter().enumerate().take(4) {
        let NextStop::Next { packet: next, .. } = peel(&packet, &[secret]).expect("ours").to else {
            panic!("a relay")
        };
        let shows = |part: &[u8]| next.windows(part.len()).any(|w| w == part);
        for hop in &route[at + 1..] {
            assert!(!shows(&hop.id.0[..8]) && !shows(&hop.key[..8]));
        }
        assert!(!shows(&text[..8]));
        packet = next;
    }
}

#[test]
fn the_secret_that_fits_is_found_and_named() {
    let (route, secrets) = way(1);
    let (_, other) = hop(77);
    let packet = wrap(b"x", PacketSize::Small, &route, &[9; 32]).expect("fits");
    assert_eq!(peel(&packet, &[&secrets[0], &other]).expect("ours").key, 0);
    assert_eq!(peel(&packet, &[&other, &secrets[0]]).expect("ours").key, 1);
    assert_eq!(peel(&packet, &[&other]), Err(PeelError::Mac));
    assert_eq!(peel(&packet, &[]), Err(PeelError::Mac));
    assert_eq!(format!("{other:?}"), "OnionSecret");
}

#[test]
fn a_changed_header_is_refused_wherever_it_is_changed() {
    for hops in [1, 3] {
        let (route, secrets) = way(hops);
        let packet = wrap(b"text", PacketSize::Small, &route, &[9; 32]).expect("fits");
        for at in 0..HEADER {
            for bit in [0x01, 0x80] {
                let mut changed = packet.clone();
                changed[at] ^= bit;
                let refused = peel(&changed, &[&secrets[0]]).expect_err("changed");
                // X25519 ignores this bit of the point, so the MAC does not cover it.
                let ignored = at == 31 && bit == 0x80;
                let why = if ignored { PeelError::Malformed } else { PeelError::Mac };
                assert_eq!(refused, why, "byte {at} bit {bit}");
            }
        }
    }
}

#[test]
fn a_changed_payload_gives_no_text_at_the_end() {
    for hops in [1, 3] {
        let (route, secrets) = way(hops);
        let packet = wrap(b"text", PacketSize::Small, &route, &[9; 32]).expect("fits");
        for at in (HEADER..packet.len()).step_by(37).chain([packet.len() - 1]) {
            let mut changed = packet.clone();
            changed[at] ^= 0x10;
            assert_eq!(travel(changed, &secrets), Err(PeelError::Malformed), "byte {at}");
        }
    }
}

#[test]
fn another_length_is_refused() {
    let (route, secrets) = way(1);
    for size in PacketSize::ALL {
        let packet = wrap(b"text", size, &route, &[9; 32]).expect("fits");
        for len in [0, 1, 32, HEADER, packet.len() - 1] {
            assert_eq!(peel(&packet[..len], &[&secrets[0]]), Err(PeelError::Size(len)));
        }
        let longer = [packet.as_slice(), &[0]].concat();
        assert_eq!(peel(&longer, &[&secrets[0]]), Err(PeelError::Size(longer.len())));
    }
    // If a packet is cut or extended to the other size, its header is still valid, but its payload is not.
    let large = wrap(b"text", PacketSize::Large, &route, &[9; 32]).expect("fits");
    let cut = &large[..PacketSize::Small.packet_bytes()];
    assert_eq!(peel(cut, &[&secrets[0]]), Err(PeelError::Malformed));
}

#[test]
fn a_copy_has_the_same_tag_and_another_packet_has_not() {
    let (route, secrets) = way(3);
    let tags = |packet: &[u8]| {
        let seen = travel(packet.to_vec(), &secrets).expect("arrives");
        seen.into_iter().map(|p| p.tag).collect::<Vec<_>>()
    };
    let one = wrap(b"text", PacketSize::Small, &route, &[1; 32]).expect("fits");
    let two = wrap(b"text", PacketSize::Small, &route, &[2; 32]).expect("fits");
    assert_eq!(tags(&one), tags(&one));
    assert!(tags(&one).iter().all(|tag| !tags(&two).contains(tag)));
    let mut three = tags(&one);
    three.dedup();
    assert_eq!(three.len(), 3, "each hop has its own");

    // A copy with a changed payload has the same tag.
    let mut changed = one.clone();
    changed[HEADER + 5] ^= 1;
    assert_eq!(peel(&changed, &[&secrets[0]]).expect("a relay cannot see it").tag, tags(&one)[0]);
}

#[test]
fn two_packets_of_one_text_share_nothing() {
    let (route, _) = way(3);
    let one = wrap(&[0; 2_000], PacketSize::Small, &route, &[1; 32]).expect("fits");
    let two = wrap(&[0; 2_000], PacketSize::Small, &route, &[2; 32]).expect("fits");
    // The chance of four equal bytes at the same place is 2,396 * 2^-32.
    assert!(one.windows(4).zip(two.windows(4)).all(|(a, b)| a != b));
}

#[test]
fn what_does_not_fit_is_refused() {
    let (route, _) = way(5);
    let wrap = |text: &[u8], route: &[OnionHop]| wrap(text, PacketSize::Small, route, &[9; 32]);
    let six: Vec<OnionHop> = route.iter().copied().chain([route[0]]).collect();
    assert_eq!(wrap(b"", &six), Err(WrapError::Hops(6)));
    assert_eq!(wrap(b"", &[]), Err(WrapError::Hops(0)));
    let too_long = WrapError::TooLong { len: 2_032, room: 2_031 };
    assert_eq!(wrap(&[0; 2_032], &route), Err(too_long));
    assert_eq!(reply_block(&route, [0; 16], &[9; 32]).err(), Some(WrapError::ZeroMark));
    assert_eq!(reply_block(&six, [1; 16], &[9; 32]).err(), Some(WrapError::Hops(6)));
    let (block, _) = reply_block(&route, [1; 16], &[9; 32]).expect("five");
    assert_eq!(reply(&block, &[0; 2_032], PacketSize::Small), Err(too_long));
    assert_eq!(reply(&block[1..], b"", PacketSize::Small), Err(WrapError::Block));
    let older = [block.as_slice(), &[0; 16]].concat();
    assert_eq!(reply(&older, b"", PacketSize::Small), Err(WrapError::Block));
}

#[test]
fn a_reply_comes_back_to_the_maker_of_the_block_and_to_nobody_else() {
    for size in PacketSize::ALL {
        for hops in 1..=5 {
            let (route, secrets) = way(hops);
            let (block, key) = reply_block(&route, [7; 16], &[3; 32]).expect("short");
            assert_eq!(block.len(), BLOCK_BYTES);
            let text = vec![5; size.room()];
            let (first, packet) = reply(&block, &text, size).expect("fits");
            assert_eq!((first, packet.len()), (route[0].id, size.packet_bytes()));
            let seen = travel(packet, &secrets).expect("arrives");
            let Some(Peeled { to: NextStop::Reply { mark, sealed }, .. }) = seen.last() else {
                panic!("a reply")
            };
            assert_eq!((*mark, key.mark()), ([7; 16], [7; 16]));
            assert_eq!(key.open(sealed), Ok(text));
            if hops == 1 {
                // The maker is the only hop, so peeling has opened the reply with its onion key.
                continue;
            }
            assert!(!sealed.windows(8).any(|w| w == [5; 8]));
            let (_, other) = reply_block(&route, [7; 16], &[4; 32]).expect("short");
            assert_eq!(other.open(sealed), Err(ReplyError));
            let mut changed = sealed.clone();
            changed[1_000] ^= 1;
            assert_eq!(key.open(&changed), Err(ReplyError));
            for len in [0, 16, 31, 100, sealed.len() - 1] {
                assert_eq!(key.open(&sealed[..len]), Err(ReplyError));
            }
        }
    }
}

#[test]
fn a_block_shows_its_first_hop_only() {
    let (route, _) = way(4);
    let (block, _) = reply_block(&route, [7; 16], &[3; 32]).expect("short");
    let shows = |part: &[u8]| block.windows(part.len()).any(|w| w == part);
    assert!(shows(&route[0].id.0));
    assert!(!route[1..].iter().any(|hop| shows(&hop.id.0[..8])) && !shows(&[7; 16]));
}

/// The first 32 bytes the library derives for a hop: 16 of the cipher key, 16 of the MAC key.
fn derived(secret: &[u8; 32]) -> [u8; 32] {
    let hmac = |key: &[u8], data: &[u8]| {
        let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("any length");
        mac.update(data);
        <[u8; 32]>::from(mac.finalize().into_bytes())
    };
    let info = sphinx_packet::constants::EXPANDED_SHARED_SECRET_HKDF_INFO;
    hmac(&hmac(&[0; 32], secret), &[info, &[1]].concat())
}

/// Puts a valid MAC on a changed header. A hostile sender can do this, a relay cannot.
fn forge(packet: &mut [u8], node: &StaticSecret) {
    let point: [u8; 32] = packet[..32].try_into().expect("32 bytes");
    let secret = node.diffie_hellman(&PublicKey::from(point)).to_bytes();
    let mut mac = Hmac::<Sha256>::new_from_slice(&derived(&secret)[16..]).expect("any length");
    mac.update(&packet[48..HEADER]);
    let tag: [u8; 32] = mac.finalize().into_bytes().into();
    packet[32..48].copy_from_slice(&tag[..16]);
}

/// The secret key of [`hop`] number `n`. [`OnionSecret`] does not reveal it, so it is derived again.
fn secret_behind(n: u8) -> StaticSecret {
    let mut bytes = [0; 32];
    ChaCha20Rng::from_seed([n; 32]).fill_bytes(&mut bytes);
    StaticSecret::from(bytes)
}

#[test]
#[ignore = "full: slow"]
fn nothing_a_hostile_sender_puts_behind_a_right_mac_panics() {
    let node = secret_behind(1);
    for hops in [1, 2] {
        let (route, secrets) = way(hops);
        let packet = wrap(b"text", PacketSize::Small, &route, &[9; 32]).expect("fits");
        let mut same = packet.clone();
        forge(&mut same, &node);
        assert_eq!(same, packet, "the forger knows how the library does it");
        let mut taken = 0;
        // Each byte behind the MAC is changed: flag, version, address, delay or mark, MAC of the next hop, and slots.
        for at in 48..HEADER {
            for change in [0x01, 0x02, 0x03, 0x80, 0xff] {
                let mut forged = packet.clone();
                forged[at] ^= change;
                forge(&mut forged, &node);
                let peeled = peel(&forged, &[&secrets[0]]);
                assert!(matches!(peeled, Ok(_) | Err(PeelError::Malformed)), "byte {at}");
                taken += usize::from(peeled.is_ok());
                // Byte 49 is unused, like the delay.
                let flag_or_version = [48, 50, 51].contains(&at);
                let turned = at == 48 && change == 0x03;
                assert!(peeled.is_err() || !flag_or_version || turned, "byte {at} ^ {change:02x}");
            }
        }
        assert!(taken > 0, "the laws above were tested");
    }
}

#[test]
fn every_point_of_small_order_is_refused_although_its_mac_fits() {
    let (route, secrets) = way(1);
    // The coordinate -1 is not on the curve. Zero and one have a second form modulo 2^255 - 19.
    let unreduced = [0xec, 0xed, 0xee].map(|low| {
        let mut point = [0xff; 32];
        (point[0], point[31]) = (low, 0x7f);
        point
    });
    let on_curve = EIGHT_TORSION.map(|point| point.to_montgomery().to_bytes());
    for point in on_curve.into_iter().chain(unreduced) {
        let mut packet = wrap(b"text", PacketSize::Small, &route, &[9; 32]).expect("fits");
        packet[..32].copy_from_slice(&point);
        // The MAC is the right one for the secret, which is zero for every node.
        forge(&mut packet, &StaticSecret::from([1; 32]));
        assert_eq!(peel(&packet, &[&secrets[0]]), Err(PeelError::Mac), "{}", hex(&point));
    }
}

/// Nothing behind the MAC may cause a panic, but the library has a debug assertion on this byte.
#[test]
fn the_unused_byte_before_the_version_causes_no_panic() {
    let (route, secrets) = way(1);
    let mut packet = wrap(b"text", PacketSize::Small, &route, &[9; 32]).expect("fits");
    packet[49] ^= 1;
    forge(&mut packet, &secret_behind(1));
    assert!(peel(&packet, &[&secrets[0]]).is_ok());
}

/// What a hop can read of a header: the slots after decryption, and the slot that the hop appends.
fn readable(packet: &[u8], node: &StaticSecret) -> Vec<u8> {
    let point: [u8; 32] = packet[..32].try_into().expect("32 bytes");
    let secret = node.diffie_hellman(&PublicKey::from(point)).to_bytes();
    let keys = derived(&secret);
    let key = keys.first_chunk().expect("32 bytes");
    let slots = [&packet[48..HEADER], &[0; 60]].concat();
    let stream = generate_pseudorandom_bytes(key, &[0; 16], slots.len());
    slots.iter().zip(stream).map(|(byte, key)| byte ^ key).collect()
}

/// If the padding were zeros, the last hop could count them and would know the length of the route.
#[test]
fn no_hop_sees_how_long_the_route_is() {
    for hops in 1..=5 {
        let (route, secrets) = way(hops);
        let mut packet = wrap(b"text", PacketSize::Small, &route, &[9; 32]).expect("fits");
        for (n, secret) in (1..=hops).zip(&secrets) {
            let slots = readable(&packet, &secret_behind(n));
            // The slot of a relay has 60 bytes. The last slot has a flag, a version and 48 zeros.
            let own = if n == hops { 52 } else { 60 };
            assert_eq!(slots[0], if n == hops { 2 } else { 1 });
            // The chance of four equal bytes in a row is 308 * 2^-24.
            let alike = |bytes: &[u8]| bytes.iter().all(|byte| *byte == bytes[0]);
            assert!(!slots[own..].windows(4).any(alike), "hop {n} of {hops}");
            if let NextStop::Next { packet: next, .. } = peel(&packet, &[secret]).expect("ours").to
            {
                packet = next;
            }
        }
    }
}

proptest! {
    #[test]
    fn no_bytes_panic(mut bytes in prop::collection::vec(any::<u8>(), 512), size in prop::sample::select(&PacketSize::ALL[..])) {
        let (_, secret) = hop(1);
        let _ = peel(&bytes, &[&secret]);
        bytes.resize(size.packet_bytes(), bytes[0]);
        prop_assert!(peel(&bytes, &[&secret]).is_err());
        // The same bytes, with a valid MAC.
        bytes[31] &= 0x7f;
        forge(&mut bytes, &secret_behind(1));
        let _ = peel(&bytes, &[&secret]);
    }

    #[test]
    #[ignore = "full: slow"]
    fn no_reply_block_and_no_reply_panics(mut block in prop::collection::vec(any::<u8>(), BLOCK_BYTES), sealed in prop::collection::vec(any::<u8>(), 0..100)) {
        let (route, secrets) = way(2);
        let (_, key) = reply_block(&route, [1; 16], &[2; 32]).expect("short");
        prop_assert_eq!(key.open(&sealed), Err(ReplyError));
        let mut long = sealed.clone();
        long.resize(PacketSize::Small.payload_bytes(), 0);
        prop_assert_eq!(key.open(&long), Err(ReplyError));
        if let Ok((_, packet)) = reply(&block, b"text", PacketSize::Small) {
            prop_assert!(peel(&packet, &[&secrets[0]]).is_err());
        }
        block.truncate(sealed.len());
        prop_assert_eq!(reply(&block, b"text", PacketSize::Small), Err(WrapError::Block));
    }
}

/// The headers of a recorded packet and reply block: three hops, seed 42. The library pads headers with random bytes,
/// so these headers cannot be made again. All other bytes follow from the seed.
const RECORDED_HEADER: &str = "7638d04176f97ced442a413e0d61ba20c71e5d3ecf5bf7e822f562db9c7e9e514c3563eb7ffac10ed32977a222\
     01d572e4a4566391e7e9526ff9e51d19e50cb7b91aa43132753a0287936bce97ef8f5d0675095729eabd87303e\
     ede5a7274998b86d86fd7c83c09209a2f3d07d538f44d81539c01a6ffa9cd4e9842f0b7f8088e73f9d7b62fe87\
     bcc833b81d8edc0ece559dff6744aaf78ed2eb9325a9dca640c782779692ed8d05dade598bda39ea3ee442f69c\
     b1395e63b38ba87eb4d046519c946052fd6dd4fb7906d3dbac803e159a44cfa4a58d6a4174b9aa7e268731ec79\
     0ee86bec984a2703d4391d55ba67cee841438c06535a463fe7b1fe4d74a330efcbf4655acc3d350a8b438ef5a3\
     8d34c8fa7853417f908f8089dc22836d6e867dee8581bb08482045acfff17471bcf45cbbd743b9fc6053f55fb0\
     86306ff16795e68c25ba82f8a2ea4b648b3d5a0ea32e9c149dce255ade0559edd7";
const RECORDED_BLOCK: &str = "7638d04176f97ced442a413e0d61ba20c71e5d3ecf5bf7e822f562db9c7e9e51d1cea5b103c5bca37866d70c4d\
     b55081e4a4566391e7e9526ff9e51d19e50cb7b91aa43132753a0287936bce97ef8f5d0675095729eabd87303e\
     ede521c235bb643f1ac3392b56be134b4b4a7d538f44d81539c01a6ffa9cd4e9842f0b7f8088e73f9d7b62fe87\
     bcc833b81d8edc0ece559dff6744aaf78efd1ef94a55b35203985a4789be7048dbdade598bda39ea3ee442f69c\
     b1395e63b38ba87eb4d046519c946052fd6dd4fb7906d3dbab8739129d43c8a3a28a6d4673bead79ba1f916b9c\
     f95d6786feea8511f096c234dcd51ccc6849b3eda674859d14c59ff9c7119d53d61ca26a7b1e3d379d422b0045\
     75b4c094798af177823358940503155da0807e2bd16d779a227f06125f296e94dc57b8a253a33d350bf1a0a22e\
     75321d59c683190ba16c117ca74aae31fb20f889f0ef69ba224c9a7d8a68e0e1d0";

/// This test fails if a dependency changes a byte.
#[test]
fn a_packet_is_the_same_as_ever() {
    let (route, secrets) = way(3);
    let packet = wrap(b"a letter of long ago", PacketSize::Small, &route, &[42; 32]).expect("fits");
    assert_eq!(packet[..32], unhex(RECORDED_HEADER)[..32]);
    let recorded = [&unhex(RECORDED_HEADER), &packet[HEADER..]].concat();
    assert_eq!(
        sha256(&recorded),
        "3a6f9494060f3542bd1111b4b130d265d4b8496e82f89846ee76aed97edb4c87"
    );
    let seen = travel(recorded, &secrets).expect("arrives");
    let tags: Vec<String> = seen.iter().map(|p| hex(&p.tag)).collect();
    assert_eq!(
        tags,
        [
            "6004d63910125f0a0ef961d3e6464d0e",
            "1f49cb4969dc2849698bb833cd437b4c",
            "556a2b857d307457d96faffac1fafa3c",
        ]
    );

    let passed = |to: &NextStop| match to {
        NextStop::Next { id, packet } => Some((id.0[0], sha256(packet))),
        _ => None,
    };
    let passed: Vec<_> = seen.iter().filter_map(|p| passed(&p.to)).collect();
    assert_eq!(
        passed,
        [
            (2, "ac0b62f131194ed16b470f8bb0420b9cf6b0da92edff85af21e944ec92aacd5f".into()),
            (3, "fcb85be7de64e9776144f51be71a2345c8025ac478962e7741af876178dacd0f".into()),
        ]
    );
    assert_eq!(seen[2].to, NextStop::Us { text: b"a letter of long ago".to_vec() });
}

#[test]
fn a_reply_is_the_same_as_ever() {
    let (route, secrets) = way(3);
    let (block, key) = reply_block(&route, [7; 16], &[42; 32]).expect("short");
    assert_eq!(block[..32], unhex(RECORDED_BLOCK)[..32]);
    let recorded = [&unhex(RECORDED_BLOCK), &block[HEADER..]].concat();
    assert_eq!(
        sha256(&recorded),
        "907a0d269b680dfc0e2e9ed1b04ab18dcdaed630074af965f0d532a136108f45"
    );
    let (first, packet) = reply(&recorded, b"an answer", PacketSize::Small).expect("fits");
    assert_eq!(first, NodeId([1; 32]));
    assert_eq!(sha256(&packet), "489d8013885365e8e54bcdb9ffaf358dbb96e69642e978fe1a144e8f6a759d99");
    let seen = travel(packet, &secrets).expect("arrives");
    let NextStop::Reply { mark, sealed } = &seen[2].to else { panic!("a reply") };
    assert_eq!(*mark, [7; 16]);
    assert_eq!(sha256(sealed), "b57fa6896ec65b783a845c31d7f8190a0b6e5789a90f9becf192552a514f50ce");
    assert_eq!(key.open(sealed), Ok(b"an answer".to_vec()));
}
