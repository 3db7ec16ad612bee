//! What a record shows to strangers and to other members.

use std::collections::BTreeSet;
use std::net::{Ipv6Addr, SocketAddr};

use data_encoding::HEXLOWER;
use kith_base::wire::bounded::List;
use proptest::prelude::*;

use super::world::id;
use crate::record::AddressRecord;
use crate::{FirstContact, Pairing};

fn record(count: usize) -> AddressRecord {
    let addrs = vec![SocketAddr::from((Ipv6Addr::from([0xab; 16]), u16::MAX)); count];
    let (addrs, punches_from) = (List::first_of(addrs.clone()), List::first_of(addrs));
    AddressRecord { from: id(0), addrs, punches_from, looks_every_s: u16::MAX }
}

fn pairing(me: usize, peer: usize) -> Pairing {
    Pairing::of_members(&[(me + peer) as u8; 32], id(me), id(peer))
}

#[test]
fn only_the_other_device_of_the_pair_reads_a_record_and_only_as_what_it_is() {
    let ([own, _], [their_own, theirs]) = (pairing(0, 1).slots(9), pairing(1, 0).slots(9));
    let item = own.seal(5, &record(4));
    assert_eq!((own.target, theirs.open(5, &item.value)), (theirs.target, Some(record(4))));
    assert_eq!(theirs.open(6, &item.value), None);
    let others = [pairing(2, 0).slots(9), pairing(2, 1).slots(9), pairing(1, 0).slots(10)];
    for slot in others.iter().flatten().chain([&their_own]) {
        assert_eq!(slot.open(5, &item.value), None);
    }
}

#[test]
fn nothing_in_a_record_links_it_to_another_day_device_or_direction() {
    let slots =
        [(0, 1, 9), (0, 1, 10), (0, 2, 9)].map(|(me, peer, day)| pairing(me, peer).slots(day));
    let items = Vec::from_iter(
        slots
            .iter()
            .flatten()
            .zip(0..)
            .map(|(slot, count)| slot.seal(slot.seq_at(0), &record(count))),
    );
    let parts = items.iter().flat_map(|item| [&item.key[..], &item.value, &item.signature]);
    let writer = id(0);
    let words = Vec::from_iter(parts.chain([&writer.0[..]]).flat_map(|part| part.windows(6)));
    assert_eq!(BTreeSet::from_iter(&words).len(), words.len());
    assert_eq!(BTreeSet::from_iter(items.iter().map(|item| item.seq / 86_400)).len(), items.len());
    assert!(items.iter().all(|item| item.value.len() == items[0].value.len()));
}

/// Devices of all later versions must find and read this.
#[test]
fn a_record_keeps_its_place_and_its_bytes() {
    let [slot, _] = pairing(0, 1).slots(20_000);
    let item = slot.seal(slot.seq_at(1_000), &record(1));
    let seen = (HEXLOWER.encode(&slot.target), item.seq, HEXLOWER.encode(&item.signature[..8]));
    let target = "dfa54173eb99d26d94a2785bb33c0ae921612928";
    assert_eq!(seen, (target.into(), 4_010_073_965, "46a3c0de47cb3672".into()));
}

proptest! {
    #[test]
    fn any_changed_byte_is_noticed(at in any::<prop::sample::Index>(), change in 1..=u8::MAX) {
        let [slot, _] = pairing(0, 1).slots(9);
        let mut value = slot.seal(1, &record(1)).value;
        *at.get_mut(&mut value) ^= change;
        prop_assert_eq!(slot.open(1, &value), None);
        prop_assert_eq!(slot.open(1, &value[..at.index(value.len())]), None);
    }

    #[test]
    fn a_first_contact_survives_its_text_and_no_other_text_does_harm(token: [u8; 16], text in "[0-9a-f.]{0,100}|\\PC*") {
        let contact = FirstContact::new(&token, id(0), id(1));
        prop_assert_eq!(contact.to_string().parse(), Ok(contact));
        prop_assert!(text.parse::<FirstContact>().is_err());
    }
}
