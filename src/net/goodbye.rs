//! Reads the `Bye` frame that ends a link.

use std::sync::Arc;

use kith_core::wire::ByeFrame;
use kith_mesh::peers::ConnectionEnd;
use kith_mesh::record::{Crypto, Record, SignedRecord};

/// Maximum number of cards of a `Bye` that are verified: twice as many as this node dials at once.
const CARDS_READ: usize = 8;

/// Translates a `Bye` from the peer. Only some of its cards are read, because each costs a signature check. `turn` says
/// with which card to begin. It differs from node to node, so that nodes refused at the same time dial different
/// members. Invalid cards are skipped.
pub(super) fn read_bye(
    bye: ByeFrame,
    crypto: &(dyn Crypto + Send + Sync),
    turn: u64,
) -> ConnectionEnd {
    let mut cards = bye.cards.into_vec();
    if let Some(turn) = turn.checked_rem(cards.len() as u64) {
        cards.rotate_left(usize::try_from(turn).unwrap_or(0));
    }
    cards.truncate(CARDS_READ);
    let open = |signed: SignedRecord| {
        Arc::new(signed).open(crypto).ok().filter(|r: &Record| r.card().is_some())
    };
    ConnectionEnd::Said(bye.why, cards.into_iter().filter_map(open).collect())
}
