//! Finds mailboxes, the nodes that keep letters for us while we are away, and fetches the letters.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_base::wire::bounded::List;
use kith_mesh::{NodeId, Time};

use super::clocks::shift;
use super::context::Context;
use super::mailbox_server::{DAY_MS, GRANT_MS};
use super::members::MailMembers;
use super::network::Network;
use super::own_keys::OwnKeys;
use super::partial_letters::PartialLetters;
use super::pending_work::{CryptoJob, PendingWrite};
use crate::event::Effect;
use crate::frame::{KeptLetterFrame, MailFrame, TOKENS_MAX};
use crate::work::PeelInput;

/// A mailbox's promise to keep letters is renewed when it has less than this time left, milliseconds.
const RENEW_MS: u64 = 8 * DAY_MS;
/// How long this node relies on a mailbox's promise to keep letters, milliseconds. The promise lasts for [`GRANT_MS`],
/// but it may be half a day old when the mailbox sends it.
const AGREED_MS: u64 = GRANT_MS - DAY_MS / 2;
/// How long to wait for an answer before a node is asked again. The first request may have come before the node knew of
/// the link.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);
/// How long to wait before a node that has answered is asked again.
const ASK_AGAIN: Duration = Duration::from_secs(60);
/// A mailbox that is away for this long is replaced, if another node can take its place.
const AWAY_MAX: Duration = Duration::from_hours(1);
/// How often linked mailboxes are asked for letters, even if they announce none.
const FETCH_EVERY: Duration = Duration::from_secs(60);
/// Replaces [`FETCH_EVERY`] on a low-power link.
const LOW_POWER_FETCH_EVERY: Duration = Duration::from_mins(30);
/// How often this node requests a link to a mailbox that it is not linked with. Requests are rare, because in a partial
/// mesh a mailbox cannot have links with many readers. A mailbox that has a letter for us requests a link itself.
const VISIT_EVERY: Duration = Duration::from_hours(1);
/// A fetch that is not complete after this time is repeated.
const FETCH_WITHIN: Duration = Duration::from_secs(10);
/// Up to this many letters are left in mailboxes for later; further letters are deleted there. Each fetch lists the
/// letters that were left, so that the mailbox does not send them again. The limit keeps this list short.
const LEFT_MAX: usize = TOKENS_MAX / 2;
/// How long a letter is left in a mailbox before it is fetched again.
const LEFT_FOR: Duration = Duration::from_hours(1);

/// The copy of a letter, or of a fragment of one, in a mailbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MailboxCopy {
    pub mailbox: NodeId,
    pub token: [u8; 16],
}

#[derive(Debug, Default)]
pub(super) struct MailboxClient {
    /// Nodes that agreed to keep letters for us, and until when (Unix milliseconds). The list is saved.
    mailboxes: Vec<(NodeId, u64)>,
    /// Nodes that were asked to keep letters, and when they can be asked again.
    asked: BTreeMap<NodeId, Time>,
    /// Mailboxes that are away, and since when.
    away: BTreeMap<NodeId, Time>,
    /// When this node was last linked with each mailbox. A mailbox without an entry was not linked since the start, so
    /// it may have letters.
    visited: BTreeMap<NodeId, Time>,
    /// Mailboxes that are sending letters, and since when.
    fetching: BTreeMap<NodeId, Time>,
    /// When all mailboxes are checked again.
    check_at: Time,
    /// When mailboxes on low-power links are checked again.
    low_power_check_at: Time,
    /// Letters that came from a mailbox and are not on our disk yet.
    unsaved: BTreeSet<MailboxCopy>,
    /// Letters that cannot be accepted now, and until when they are left in the mailbox.
    left: BTreeMap<MailboxCopy, Time>,
    /// For each mailbox, the tokens of letters that it may delete. The mailbox has not been told about them yet.
    released: BTreeMap<NodeId, Vec<[u8; 16]>>,
    /// Mailboxes that may have more letters. A mailbox is asked for them after the letters that it has sent are on our
    /// disk.
    more: BTreeSet<NodeId>,
}

impl MailboxClient {
    pub fn new(mailboxes: Vec<(NodeId, u64)>) -> MailboxClient {
        MailboxClient { mailboxes, ..MailboxClient::default() }
    }

    pub fn saved(&self) -> &[(NodeId, u64)] {
        &self.mailboxes
    }

    pub fn ids(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.mailboxes.iter().map(|(id, _)| *id)
    }

    /// How many letters came from mailboxes and are not on our disk yet.
    pub fn unsaved(&self) -> usize {
        self.unsaved.len()
    }

    // ---- finding mailboxes ----

    /// Asks linked mailboxes to keep our letters, until enough of them have agreed. Renews agreements before they end.
    pub fn ask(&mut self, cx: &mut Context, network: &Network) {
        let (now, now_ms) = (cx.now, cx.now_ms());
        self.asked.retain(|_, until| now < *until);
        let mut willing: Vec<NodeId> =
            willing(network).filter(|id| !self.asked.contains_key(id)).collect();
        let ours = |id: &NodeId| self.mailboxes.iter().find(|(ours, _)| ours == id);
        let due = |id: &NodeId| ours(id).is_some_and(|(_, until)| *until < now_ms + RENEW_MS);
        let mut ask: Vec<NodeId> = willing.iter().copied().filter(due).collect();
        willing.retain(|id| ours(id).is_none());
        cx.rng.shuffle(&mut willing);
        // When a node answers, its time in `asked` is set far beyond `soon`. So earlier times belong to nodes that have
        // not answered yet.
        let soon = now + ANSWER_WITHIN;
        let open = self.asked.iter().filter(|(_, until)| **until <= soon);
        let open = open.filter(|(id, _)| ours(id).is_none()).count();
        let room = cx.policy.letters.mailboxes.saturating_sub(self.mailboxes.len() + open);
        ask.extend(willing.into_iter().take(room));
        for peer in ask {
            self.asked.insert(peer, now + ANSWER_WITHIN);
            cx.send(peer, MailFrame::AskKeep);
        }
    }

    /// Handles a node's answer to our request. The node agrees to keep our letters until `until_ms` by its own clock,
    /// or refuses (0). If the list of mailboxes has changed, the caller must save the list with the returned write.
    pub fn handle_answer(
        &mut self,
        cx: &Context,
        members: &mut MailMembers,
        peer: NodeId,
        until_ms: u64,
    ) -> Option<PendingWrite> {
        *self.asked.get_mut(&peer)? = cx.now + ASK_AGAIN;
        if until_ms > 0 {
            members.record_clock(&peer, until_ms.saturating_sub(GRANT_MS), cx.now_ms());
        }
        let before = self.mailboxes.clone();
        self.mailboxes.retain(|(id, _)| *id != peer);
        if until_ms > 0 && self.mailboxes.len() < cx.policy.letters.mailboxes {
            self.mailboxes.push((peer, cx.now_ms() + AGREED_MS));
            self.mailboxes.sort_unstable();
            self.visited.insert(peer, cx.now);
        }
        let same_nodes = self.ids().eq(before.iter().map(|(id, _)| *id));
        match before == self.mailboxes {
            true => None,
            false if same_nodes => Some(PendingWrite::Other),
            false => Some(PendingWrite::Mailboxes),
        }
    }

    /// Drops mailboxes that were removed or have stopped keeping letters. A mailbox that has been away for long, or has
    /// not renewed its agreement, is dropped only if another node can take its place. Returns whether any was dropped.
    pub fn drop_lost(&mut self, cx: &Context, network: &Network) -> bool {
        let before = self.mailboxes.len();
        let spare = willing(network).filter(|id| self.ids().all(|ours| ours != *id)).count();
        let mut spare = (before + spare).saturating_sub(cx.policy.letters.mailboxes);
        let (now, now_ms, away) = (cx.now, cx.now_ms(), &mut self.away);
        away.retain(|id, _| self.mailboxes.iter().any(|(ours, _)| ours == id));
        away.retain(|id, _| !network.members.is_alive(id));
        self.mailboxes.retain(|(id, until)| {
            let live = network.members.get(id).filter(|member| member.alive);
            let has_quit = cx.access.is_removed(id) || live.is_some_and(|member| !member.mailbox);
            let is_stale = *until <= now_ms
                || live.is_none() && now.since(*away.entry(*id).or_insert(now)) >= AWAY_MAX;
            let is_dropped = has_quit || is_stale && spare > 0;
            spare = spare.saturating_sub(is_dropped.into());
            !is_dropped
        });
        self.mailboxes.len() != before
    }

    // ---- fetching letters ----

    /// Notes a new link. Returns true if the new neighbor is one of our mailboxes.
    pub fn link_up(&mut self, now: Time, peer: NodeId) -> bool {
        self.fetching.remove(&peer);
        self.unsaved.retain(|copy| copy.mailbox != peer);
        let ours = self.ids().any(|id| id == peer);
        if ours {
            self.visited.insert(peer, now);
            self.more.insert(peer);
        }
        ours
    }

    pub fn link_down(&mut self, now: Time, peer: &NodeId) {
        if let Some(visited) = self.visited.get_mut(peer) {
            *visited = now;
        }
        self.more.remove(peer);
        self.fetching.remove(peer);
    }

    /// Notes that a mailbox has letters for us.
    pub fn has_more(&mut self, mailbox: NodeId) {
        self.more.insert(mailbox);
    }

    /// Notes that a mailbox has answered a fetch completely. `more` says whether it has further letters.
    pub fn fetched(&mut self, mailbox: NodeId, more: bool) {
        self.fetching.remove(&mailbox);
        if more {
            self.more.insert(mailbox);
        }
    }

    /// Opens a letter that came from a mailbox.
    pub fn handle_letter(
        &mut self,
        cx: &mut Context,
        keys: &OwnKeys,
        mailbox: NodeId,
        letter: &KeptLetterFrame,
    ) {
        let asked = self.fetching.contains_key(&mailbox);
        let Some(sealed) = letter.sealed().filter(|_| asked) else {
            cx.counters.dropped_malformed += 1;
            return;
        };
        if self.unsaved.len() >= TOKENS_MAX {
            // Several mailboxes are sending at once. The letter is fetched again when there is room.
            return self.has_more(mailbox);
        }
        let copy = MailboxCopy { mailbox, token: letter.token };
        if self.unsaved.insert(copy) {
            let sealed = PeelInput::Sealed(sealed.to_vec());
            cx.peel(CryptoJob::Fetched(copy), keys.ring().clone(), sealed);
        }
    }

    /// Notes that mailboxes can delete these letters, because the letters are on our disk or useless.
    pub fn release(&mut self, copies: impl IntoIterator<Item = MailboxCopy>) {
        for copy in copies {
            self.unsaved.remove(&copy);
            self.released.entry(copy.mailbox).or_default().push(copy.token);
        }
    }

    /// Leaves letters in their mailboxes, because they cannot be accepted now. At most [`LEFT_MAX`] letters are left;
    /// the mailboxes delete any further ones.
    pub fn leave(&mut self, now: Time, copies: Vec<MailboxCopy>) {
        for copy in copies {
            if self.left.len() >= LEFT_MAX {
                self.release([copy]);
            } else {
                self.unsaved.remove(&copy);
                self.left.insert(copy, now + LEFT_FOR);
            }
        }
    }

    /// Fetches the letters that were left in mailboxes again, because their senders may have access now.
    pub fn retry_left(&mut self) {
        self.more.extend(std::mem::take(&mut self.left).into_keys().map(|copy| copy.mailbox));
    }

    /// Tells mailboxes which letters they may delete, and asks the mailboxes that may have more letters.
    pub fn fetch(&mut self, cx: &mut Context, network: &Network, partials: &PartialLetters) {
        for (peer, tokens) in std::mem::take(&mut self.released) {
            for some in tokens.chunks(TOKENS_MAX) {
                let tokens = List::first_of(some.iter().copied());
                cx.send(peer, MailFrame::Fetched { tokens });
            }
        }
        let ready = |mailbox: &&NodeId| {
            !self.fetching.contains_key(mailbox)
                && network.queues.is_linked(mailbox)
                // Nothing is fetched before the first view of the network, because every sender would be a stranger.
                && network.members.is_alive(mailbox)
                && self.unsaved.len() < TOKENS_MAX
                && !self
                    .unsaved
                    .iter()
                    .any(|copy| copy.mailbox == **mailbox && !partials.contains(copy))
        };
        let ready: Vec<NodeId> = self.more.iter().filter(ready).copied().collect();
        for mailbox in ready {
            self.more.remove(&mailbox);
            self.fetching.insert(mailbox, cx.now);
            // The mailbox leaves out fragments that have come, and letters that were left for later.
            let but = self.unsaved.iter().chain(self.left.keys());
            let but = but.filter(|copy| copy.mailbox == mailbox).map(|copy| copy.token);
            cx.send(mailbox, MailFrame::Fetch { but: List::first_of(but) });
        }
    }

    /// Gives up fetches that take too long, so that they are repeated.
    pub fn give_up_slow(&mut self, now: Time) {
        let slow = |since: &Time| now.since(*since) >= FETCH_WITHIN;
        self.more.extend(self.fetching.iter().filter(|(_, at)| slow(at)).map(|(id, _)| *id));
        self.fetching.retain(|_, since| !slow(since));
    }

    pub fn check_is_due(&self, now: Time) -> bool {
        now >= self.check_at
    }

    /// Looks for letters in all mailboxes, also in those that have announced none.
    pub fn check_all(&mut self, cx: &mut Context, network: &Network, partials: &PartialLetters) {
        let now = cx.now;
        self.check_at = now + FETCH_EVERY;
        let due = self.left.iter().filter(|(_, until)| now >= **until).map(|(copy, _)| copy);
        // Copies that are still not on our disk are fetched again, except fragments of incomplete letters.
        let unsaved = self.unsaved.iter().filter(|copy| !partials.contains(copy));
        self.more.extend(due.chain(unsaved).map(|copy| copy.mailbox));
        self.left.retain(|_, until| now < *until);
        self.unsaved.retain(|copy| partials.contains(copy));
        let wakes_all = now >= self.low_power_check_at;
        if wakes_all {
            self.low_power_check_at = now + LOW_POWER_FETCH_EVERY;
        }
        self.visited.retain(|id, _| self.mailboxes.iter().any(|(ours, _)| ours == id));
        for (mailbox, _) in &self.mailboxes {
            let visited = self.visited.get(mailbox);
            if network.queues.is_linked(mailbox) {
                if wakes_all || !network.members.saves_power_with(mailbox) {
                    self.more.insert(*mailbox);
                }
            } else if network.members.is_alive(mailbox)
                && visited.is_none_or(|at| now.since(*at) >= VISIT_EVERY)
            {
                cx.out.push(Effect::NeedLink(*mailbox));
            }
        }
    }

    pub fn next_wake(&self) -> Time {
        let slow = self.fetching.values().map(|since| *since + FETCH_WITHIN);
        let unanswered = self.asked.values().copied();
        slow.chain(unanswered).fold(self.check_at, Time::min)
    }

    // ---- clocks ----

    /// Corrects the agreements that were loaded from the disk: none lasts longer than [`GRANT_MS`] from now.
    pub fn check_times(&mut self, now_ms: u64) {
        for (_, until_ms) in &mut self.mailboxes {
            *until_ms = (*until_ms).min(now_ms + GRANT_MS);
        }
    }

    pub fn clock_was_set(&mut self, by_ms: i64) {
        shift(&mut self.mailboxes, by_ms);
    }
}

/// The neighbors that offer to keep letters.
fn willing(network: &Network) -> impl Iterator<Item = NodeId> {
    let offering = network.members.iter().filter(|(_, member)| member.mailbox && member.alive);
    offering.map(|(id, _)| *id).filter(|id| network.queues.is_linked(id))
}
