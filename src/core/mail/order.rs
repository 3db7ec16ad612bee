//! The order in which one sender's letters were written. They travel separately, so they may arrive in any order.

use std::collections::BTreeMap;

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

use super::LetterId;

/// Maximum length of an encoded [`Sequence`], bytes.
pub const SEQUENCE_BYTES_MAX: usize = 10 + 5;

/// Where a letter stands among its sender's letters to the same reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Sequence {
    /// Higher for each later letter, see [`next_order`].
    pub order: u64,
    /// The letter before this one, if both have waited and may arrive together.
    pub after: Option<IdPrefix>,
}

/// The beginning of a [`LetterId`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IdPrefix(pub [u8; 4]);

impl From<LetterId> for IdPrefix {
    fn from(LetterId([a, b, c, d, ..]): LetterId) -> IdPrefix {
        IdPrefix([a, b, c, d])
    }
}

/// The order of a letter that is written at `now_ms`, after one with the order `last`. A clock alone would go wrong when
/// it is set back, and a counter alone when the node is restored from a backup.
pub fn next_order(last: u64, now_ms: u64) -> u64 {
    now_ms.max(last.saturating_add(1))
}

/// Sorts letters that are listed by arrival: a late letter moves up, before the first one that its sender wrote after
/// it. `written` returns a letter's sender and order, or None for a letter that stays where it is.
pub fn in_written_order<T>(
    letters: Vec<T>,
    written: impl Fn(&T) -> Option<(NodeId, u64)>,
) -> Vec<T> {
    let mut latest_first: Vec<_> = letters
        .into_iter()
        .enumerate()
        .map(|(arrival, letter)| (written(&letter), arrival, letter))
        .collect();
    latest_first.sort_by_key(|(written, arrival, _)| std::cmp::Reverse((*written, *arrival)));
    let mut earliest: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut placed = Vec::with_capacity(latest_first.len());
    for (written, arrival, letter) in latest_first {
        let place = written.map_or(arrival, |(sender, _)| {
            let earliest = earliest.entry(sender).or_insert(arrival);
            *earliest = arrival.min(*earliest);
            *earliest
        });
        placed.push(((place, written, arrival), letter));
    }
    placed.sort_by_key(|(key, _)| *key);
    placed.into_iter().map(|(_, letter)| letter).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn sorted(letters: &[(u8, u64)]) -> Vec<(u8, u64)> {
        in_written_order(letters.to_vec(), |(from, order)| {
            (*from > 0).then_some((NodeId([*from; 32]), *order))
        })
    }

    #[test]
    fn a_late_letter_moves_up_and_a_reply_stays_below_what_it_answers() {
        let arrived = [(1, 1), (1, 3), (0, 9), (2, 1), (1, 2), (1, 4)];
        assert_eq!(sorted(&arrived), [(1, 1), (1, 2), (1, 3), (0, 9), (2, 1), (1, 4)]);
    }

    #[test]
    fn the_longest_sequence_has_the_stated_length() {
        let longest = Sequence { order: u64::MAX, after: Some(IdPrefix([0xff; 4])) };
        assert_eq!(postcard::to_vec(&longest).unwrap().len(), SEQUENCE_BYTES_MAX);
    }

    proptest! {
        #[test]
        fn each_sender_is_in_order_and_no_letter_is_lost(
            arrived in prop::collection::vec((0..4_u8, 0..20_u64), 0..40),
        ) {
            let shown = sorted(&arrived);
            for sender in 0..4 {
                let of = |all: &[(u8, u64)]| -> Vec<u64> {
                    all.iter().filter(|letter| letter.0 == sender).map(|letter| letter.1).collect()
                };
                let mut expected = of(&arrived);
                if sender > 0 {
                    expected.sort_unstable();
                }
                prop_assert_eq!(of(&shown), expected);
            }
            prop_assert_eq!(sorted(&shown), shown);
        }
    }
}
