//! Copies kept letters to the other mailboxes of their readers. Mailboxes are often offline themselves, so a letter
//! spreads whenever two of them are linked, and the reader gets it from the first one that it meets.
//!
//! One mailbox offers tokens, the other names those that it wants, and the first sends these letters. A mailbox never
//! wants a letter that it has had, so copies stop spreading. Only the reader makes a mailbox delete a letter.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_base::backoff;
use kith_base::wire::bounded::List;
use kith_mesh::{NodeId, Time};

use super::context::Context;
use super::network::Network;
use super::pending_work::PendingWrite;
use super::recent::Recent;
use crate::CLOCK_TOLERANCE_MS;
use crate::event::Effect;
use crate::frame::{KeptLetterFrame, LetterCopy, MailFrame, OFFERED_MAX, TokenList};
use crate::rows::{KeptLetter, KeptToken, MailChange};

/// Maximum number of letters that are offered to other mailboxes. Further letters are only kept here.
pub(super) const HELD_MAX: usize = 16_384;
/// The part of [`HELD_MAX`] that one reader can have.
const HELD_MAX_PER_READER: usize = HELD_MAX / 4;
/// Maximum number of tokens of letters that have been here; the oldest are forgotten first.
const SEEN_MAX: usize = 2 * HELD_MAX;
/// Maximum number of bytes that are sent for one answer, padding included: half of the smallest lane.
const COPIED_BYTES_MAX: usize = 32 * 1024;
/// The wait for the answer to an offer. It doubles with each offer, up to [`AGAIN_MAX`].
const AGAIN: Duration = Duration::from_secs(1);
const AGAIN_MAX: Duration = Duration::from_mins(30);

type Token = [u8; 16];

#[derive(Debug, Default)]
pub(super) struct Handover {
    /// For each reader, the letters that are kept here, by a number that grows with each letter.
    held: BTreeMap<NodeId, BTreeMap<u64, KeptToken>>,
    held_count: usize,
    last_number: u64,
    /// Tokens of letters that are here, have been here, or were refused.
    seen: Recent<Token, SEEN_MAX>,
    /// What was offered on the current links, by neighbor and reader.
    offers: BTreeMap<(NodeId, NodeId), Offers>,
    /// Whether letters, links or nodes have changed since offers were last made.
    changed: bool,
}

#[derive(Debug, Default)]
struct Offers {
    /// The neighbor wants no letter up to this number.
    settled: u64,
    /// The number of the last letter in the last offer.
    last: u64,
    stage: Stage,
    /// Number of offers in a row without an answer.
    unanswered: u32,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Idle,
    /// The offer is repeated at this time, unless the answer comes.
    Offered(Time),
    /// The wanted letters are being read from the disk.
    Loading,
}

impl Handover {
    pub fn new(mut kept: Vec<KeptToken>) -> Handover {
        let mut handover = Handover::default();
        kept.sort_by_key(|kept| kept.expires_ms);
        for kept in kept {
            if kept.reader == KeptToken::FETCHED {
                handover.seen.insert(kept.token);
            } else {
                handover.add(kept);
            }
        }
        handover
    }

    pub fn len(&self) -> usize {
        self.held_count
    }

    pub fn next_wake(&self) -> Option<Time> {
        let repeated_at = |offers: &Offers| match offers.stage {
            Stage::Offered(at) => Some(at),
            Stage::Idle | Stage::Loading => None,
        };
        self.offers.values().filter_map(repeated_at).min()
    }

    // ---- the letters that are here ----

    /// Notes that a letter is kept here now.
    pub fn add(&mut self, kept: KeptToken) {
        self.seen.insert(kept.token);
        let of_reader = self.held.get(&kept.reader).map_or(0, BTreeMap::len);
        if self.held_count < HELD_MAX && of_reader < HELD_MAX_PER_READER {
            self.last_number += 1;
            self.held_count += 1;
            self.held.entry(kept.reader).or_default().insert(self.last_number, kept);
            self.changed = true;
        }
    }

    /// Notes that a reader has fetched letters. Their tokens are saved, because other mailboxes still offer them.
    pub fn fetched(&mut self, cx: &mut Context, reader: &NodeId, tokens: &[Token]) {
        let Some(held) = self.held.get_mut(reader) else { return };
        let tokens: BTreeSet<&Token> = tokens.iter().collect();
        held.retain(|_, kept| {
            let is_fetched = tokens.contains(&kept.token);
            if is_fetched && cx.pending.has_room_for_write() {
                let KeptToken { token, expires_ms, .. } = *kept;
                let letter = KeptLetter { token, expires_ms, sealed: Vec::new() };
                cx.persist(
                    PendingWrite::Other,
                    MailChange::Keep { reader: KeptToken::FETCHED, letter },
                );
            }
            !is_fetched
        });
        self.count_held();
    }

    pub fn forget_expired(&mut self, now_ms: u64) {
        for held in self.held.values_mut() {
            held.retain(|_, kept| kept.expires_ms >= now_ms);
        }
        self.count_held();
    }

    fn count_held(&mut self) {
        self.held.retain(|_, held| !held.is_empty());
        self.held_count = self.held.values().map(BTreeMap::len).sum();
        self.offers.retain(|(_, reader), _| self.held.contains_key(reader));
    }

    // ---- offering ----

    /// Notes that a link has come or gone. All letters are offered again on a new link.
    pub fn link_changed(&mut self, peer: &NodeId) {
        self.offers.retain(|(neighbor, _), _| neighbor != peer);
        self.changed = true;
    }

    pub fn nodes_changed(&mut self) {
        self.changed = true;
    }

    /// Makes the offers that are due.
    pub fn offer_due(&mut self, cx: &mut Context, network: &Network) {
        let is_late = self.next_wake().is_some_and(|at| at <= cx.now);
        if !std::mem::take(&mut self.changed) && !is_late {
            return;
        }
        // A reader that is linked fetches its letters.
        let absent = self.held.keys().filter(|reader| !network.queues.is_linked(reader));
        let wanted: BTreeSet<(NodeId, NodeId)> = absent
            .flat_map(|reader| {
                network.linked_mailboxes(cx, reader).into_iter().map(|peer| (peer, *reader))
            })
            .collect();
        self.offers.retain(|pair, _| wanted.contains(pair));
        for (peer, reader) in wanted {
            match self.offers.entry((peer, reader)).or_default().stage {
                Stage::Offered(again) if again > cx.now => {}
                Stage::Loading => {}
                Stage::Idle | Stage::Offered(_) => self.offer(cx, peer, reader),
            }
        }
    }

    /// Offers the next letters that are not settled.
    fn offer(&mut self, cx: &mut Context, peer: NodeId, reader: NodeId) {
        let Some(offers) = self.offers.get_mut(&(peer, reader)) else { return };
        let now_ms = cx.now_ms();
        let held = self.held.get(&reader).into_iter();
        let open = held.flat_map(|held| held.range(offers.settled + 1..));
        let next: Vec<_> =
            open.filter(|(_, kept)| kept.expires_ms > now_ms).take(OFFERED_MAX).collect();
        let Some((last, _)) = next.last() else {
            offers.stage = Stage::Idle;
            return;
        };
        offers.last = **last;
        offers.stage = Stage::Offered(cx.now + backoff::after(AGAIN, offers.unanswered, AGAIN_MAX));
        offers.unanswered = offers.unanswered.saturating_add(1);
        let tokens = List::first_of(next.iter().map(|(_, kept)| kept.token));
        cx.send(peer, MailFrame::Offer(TokenList { reader, number: offers.last, tokens }));
    }

    /// Handles the answer to an offer.
    pub fn handle_want(&mut self, cx: &mut Context, peer: NodeId, want: TokenList) {
        let TokenList { reader, number, tokens } = want;
        let Some(offers) = self.offers.get_mut(&(peer, reader)) else { return };
        if !matches!(offers.stage, Stage::Offered(_)) || number != offers.last {
            return;
        }
        offers.unanswered = 0;
        if tokens.is_empty() {
            offers.settled = offers.last;
            return self.offer(cx, peer, reader);
        }
        offers.stage = Stage::Loading;
        let tokens = tokens.into_vec();
        cx.out.push(Effect::LoadCopies { peer, reader, tokens, bytes: COPIED_BYTES_MAX });
    }

    /// Sends wanted letters, which came from the disk. The offer is then repeated, so that the neighbor names the
    /// letters that it still lacks.
    pub fn loaded(
        &mut self,
        cx: &mut Context,
        peer: NodeId,
        reader: NodeId,
        letters: &[KeptLetter],
    ) {
        let offers = self.offers.get_mut(&(peer, reader));
        let Some(offers) = offers.filter(|offers| offers.stage == Stage::Loading) else { return };
        if letters.is_empty() {
            offers.settled = offers.last;
        }
        let sent_ms = cx.now_ms();
        for kept in letters {
            if let Some(letter) = KeptLetterFrame::of(kept) {
                let expires_ms = kept.expires_ms;
                cx.send(peer, MailFrame::Copy(LetterCopy { reader, sent_ms, expires_ms, letter }));
            }
        }
        self.offer(cx, peer, reader);
    }

    // ---- accepting ----

    /// Answers an offer of letters for a reader whose mailbox this node is.
    pub fn handle_offer(&self, cx: &mut Context, peer: NodeId, offer: TokenList) {
        let new = offer.tokens.iter().filter(|token| !self.seen.contains(token));
        let tokens = List::first_of(new.copied());
        cx.send(peer, MailFrame::Want(TokenList { tokens, ..offer }));
    }

    /// Forgets a letter that could not be saved, so that the next offer of it is accepted.
    pub fn want_again(&mut self, token: &Token) {
        self.seen.remove(token);
    }

    /// Returns the letter of a copy, if it is new. If the clocks differ, it gets the lifetime that it has left.
    pub fn handle_copy(&mut self, cx: &Context, copy: &LetterCopy) -> Option<KeptLetter> {
        let token = copy.letter.token;
        if !self.seen.insert(token) {
            return None;
        }
        let now_ms = cx.now_ms();
        let expires_ms = match copy.sent_ms.abs_diff(now_ms) {
            0..=CLOCK_TOLERANCE_MS => copy.expires_ms,
            _ => now_ms.saturating_add(copy.expires_ms.saturating_sub(copy.sent_ms)),
        };
        let sealed = copy.letter.sealed().filter(|_| expires_ms > now_ms)?.to_vec();
        Some(KeptLetter { token, expires_ms, sealed })
    }
}
