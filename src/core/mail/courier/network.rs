//! What the courier knows of the network: its nodes, the queues of packets to neighbors, and the routes of new
//! packets.

use std::collections::BTreeMap;

use kith_mesh::NodeId;
use sha2::{Digest, Sha256};

use super::context::Context;
use super::forward_queues::ForwardQueues;
use super::guards::{GUARDS, Guards};
use super::letter_queue::OutboxEntry;
use super::members::MailMembers;
use super::path_selector::{PathRequest, PathSelector};
use crate::event::Fallback;
use crate::onion::{HOPS_MAX, OnionHop};
use crate::rows::OutLetter;
use crate::work::{MailboxDeposit, PacketSpec, WHOLE_BYTES_MAX};

pub(super) struct Network {
    pub members: MailMembers,
    pub queues: ForwardQueues,
    pub paths: PathSelector,
    pub guards: Guards,
}

impl Network {
    pub fn new(me: NodeId, guards: Vec<(NodeId, u64)>) -> Network {
        Network {
            members: MailMembers::new(me),
            queues: ForwardQueues::default(),
            paths: PathSelector::default(),
            guards: Guards::new(guards),
        }
    }

    /// Sends waiting packets and drops packets that have waited too long. The next hop of a dropped packet is avoided
    /// for a while.
    pub fn wake(&mut self, cx: &mut Context) {
        for peer in self.queues.wake(cx) {
            self.paths.record_timeout(cx.now, &[peer]);
            self.guards.remove(&peer);
        }
    }

    /// How far the clock of each neighbor is ahead of ours, milliseconds. Neighbors whose clock is unknown are left
    /// out.
    pub fn neighbor_clocks(&self) -> Vec<(i64, NodeId)> {
        let linked = self.members.iter().map(|(id, _)| id).filter(|id| self.queues.is_linked(id));
        linked.filter_map(|id| Some((self.members.clock_ahead_ms(id)?, *id))).collect()
    }

    /// The mailboxes of a reader that this node has a link with.
    pub fn linked_mailboxes(&self, cx: &Context, reader: &NodeId) -> Vec<NodeId> {
        let live = self.members.mailboxes(reader, cx.now).into_iter().map(|hop| hop.id);
        live.filter(|id| self.queues.is_linked(id)).collect()
    }

    /// Whether a receipt of this reader would have reached us: the reader is alive, or all its mailboxes are.
    pub fn would_hear_from(&self, reader: &NodeId) -> bool {
        self.members.is_alive(reader)
            || self.members.all_mailboxes(reader).iter().all(|id| self.members.is_alive(id))
    }

    /// Picks one of the reader's live mailboxes at random. The mailbox that has just `failed` is picked only if there is
    /// no other. Before any has failed, mailboxes that are awake are preferred.
    pub fn pick_mailbox(
        &self,
        cx: &mut Context,
        reader: &NodeId,
        failed: Option<NodeId>,
    ) -> Option<OnionHop> {
        let rank = |hop: &OnionHop| match failed {
            Some(failed) => hop.id != failed,
            None => !self.members.may_sleep(&hop.id),
        };
        let mut there = self.members.mailboxes(reader, cx.now);
        let best = there.iter().map(rank).max()?;
        there.retain(|hop| rank(hop) == best);
        there.get(cx.rng.index(there.len())).copied()
    }

    /// The relays for packets about `reader` that go to `end`. Relays that may be asleep are left out, unless the
    /// others do not lead there or are fewer than `needed`. `straight`: a direct link will do.
    fn relays_for(
        &self,
        cx: &mut Context,
        [reader, end]: [NodeId; 2],
        hops: usize,
        needed: usize,
        straight: bool,
    ) -> Vec<NodeId> {
        let mut avoid = vec![reader, end];
        let all = self.paths.candidates(&self.members, cx.now, &avoid, hops);
        if !all.iter().any(|id| self.members.may_sleep(id)) {
            return all;
        }
        let sleepers = self.members.iter().filter(|(_, member)| member.alive && member.may_sleep);
        avoid.extend(sleepers.map(|(id, _)| *id));
        let awake = self.paths.candidates(&self.members, cx.now, &avoid, hops);
        let used = &BTreeMap::new();
        let wanted = PathRequest { end, hops, used, from: cx.me, guards: &[], straight };
        let leads = straight && self.members.linked(&cx.me, &end)
            || self.paths.leads(&self.members, cx.now, &awake, &wanted, &mut cx.rng);
        if leads && awake.len() >= needed { awake } else { all }
    }

    /// Whether letters can reach a reader through relays. If the reader is away, any relay is enough, because it may
    /// reach the reader later.
    pub fn has_relays_to(&self, cx: &mut Context, reader: NodeId, hops: usize) -> bool {
        let candidates = self.paths.candidates(&self.members, cx.now, &[reader], hops);
        let (used, from) = (&BTreeMap::new(), cx.me);
        let wanted = PathRequest { end: reader, hops, used, from, guards: &[], straight: false };
        !candidates.is_empty()
            && (!self.members.is_alive(&reader)
                || self.paths.leads(&self.members, cx.now, &candidates, &wanted, &mut cx.rng))
    }

    /// Plans the packets of one try of a letter: a single packet, or one for each fragment. They go to `last`, which is
    /// the reader or a mailbox. A mailbox replies over another route to `reply_to`, which is this node. Returns None if
    /// there is no relay and the letter must wait for one.
    pub fn plan_letter(
        &mut self,
        cx: &mut Context,
        entry: &OutboxEntry,
        last: OnionHop,
        reply_to: Option<OnionHop>,
    ) -> Option<Vec<PacketSpec>> {
        let letter = &entry.letter;
        let relays = relays_wanted(letter.hops.unwrap_or(cx.policy.letters.hops));
        let indices: Vec<u8> = match (letter.shards, &entry.missing) {
            (None, _) => vec![0],
            // A mailbox gets all fragments, even if the reader has some of them: the reader may have dropped those by
            // the time it fetches the rest.
            (Some(_), Some(missing)) if reply_to.is_none() => missing.clone(),
            (Some(shards), _) => (0..shards.n).collect(),
        };
        // If the writer asked for fragments, they go through separate relays, over shorter paths if there are few
        // relays. If a letter is split only because it is long, its fragments take paths of full length and may share
        // relays.
        let long = usize::try_from(letter.bytes).is_ok_and(|bytes| bytes > WHOLE_BYTES_MAX);
        let separate = if indices.len() > 1 && !long { indices.len() } else { 0 };
        let straight = cx.policy.letters.fallback == Fallback::Always;
        let candidates = self.relays_for(cx, [letter.reader, last.id], relays, separate, straight);
        if candidates.is_empty() && relays > 0 && !straight {
            return None;
        }
        let hops = candidates.len().checked_div(separate).map_or(relays, |n| relays.min(n.max(1)));
        let reader_key = self.members.onion_key(&letter.reader).unwrap_or_default();
        let guards = match indices.len() {
            // If there are more fragments than guards, no guards are used, because some fragments would share one.
            n if n > GUARDS => Vec::new(),
            _ => self.guards_among(cx, &candidates),
        };
        let (from, guards) = (cx.me, &guards[..]);
        let (mut used, unused) = (BTreeMap::new(), BTreeMap::new());
        let mut packets = Vec::with_capacity(indices.len());
        for index in indices {
            let wanted = PathRequest { end: last.id, hops, used: &used, from, guards, straight };
            let path = self.choose_path(cx, &candidates, &wanted);
            let route = self.members.route(&path, last, cx.now);
            path.into_iter().for_each(|id| *used.entry(id).or_default() += 1);
            let store = reply_to.map(|own| {
                let wanted =
                    PathRequest { used: &unused, end: last.id, hops, from, guards, straight };
                // The mailbox does not know the sender, so the packet contains a route for the mailbox's reply: a path
                // to the mailbox, reversed.
                let path = self.choose_path(cx, &candidates, &wanted);
                let back = Some((self.members.route(path.iter().rev(), own, cx.now), cx.token()));
                let token = deposit_token(letter, index, &reader_key);
                MailboxDeposit { token, expires_ms: entry.ends_ms, back }
            });
            packets.push(PacketSpec { index, route, store });
        }
        Some(packets)
    }

    /// Plans the route of a receipt or a withdrawal to `reader`. `resent` is true if the last receipt or withdrawal for
    /// `reader` was lost. Returns None if there is no relay and the settings say to wait for one.
    pub fn plan_receipt(
        &mut self,
        cx: &mut Context,
        reader: NodeId,
        last: OnionHop,
        resent: bool,
    ) -> Option<Vec<OnionHop>> {
        let hops = relays_wanted(cx.policy.letters.hops);
        let straight = cx.policy.letters.fallback != Fallback::Never;
        let candidates = self.relays_for(cx, [reader, last.id], hops, 0, straight);
        if candidates.is_empty() && hops > 0 && !straight {
            return None;
        }
        // Receipts are not answered, so the reason for a loss is unknown. Perhaps no guard reaches the reader, so the
        // next receipt takes any first hop.
        let guards = match resent {
            true => Vec::new(),
            false => self.guards_among(cx, &candidates),
        };
        if resent {
            self.paths.blame_last(cx.now, &self.members, [cx.me, last.id]);
        }
        let used = &BTreeMap::new();
        let wanted =
            PathRequest { end: last.id, hops, used, from: cx.me, guards: &guards, straight };
        let path = self.choose_path(cx, &candidates, &wanted);
        Some(self.members.route(&path, last, cx.now))
    }

    fn guards_among(&mut self, cx: &mut Context, candidates: &[NodeId]) -> Vec<NodeId> {
        let linked = |id: &NodeId| self.queues.is_linked(id);
        self.guards.choose(cx.now_ms(), candidates, linked, &mut cx.rng)
    }

    fn choose_path(
        &mut self,
        cx: &mut Context,
        candidates: &[NodeId],
        wanted: &PathRequest<'_>,
    ) -> Vec<NodeId> {
        let path = self.paths.choose(&self.members, cx.now, candidates, wanted, &mut cx.rng);
        path.unwrap_or_default()
    }
}

/// The token of a letter or fragment in mailboxes. It stays the same until the reader has been online, so that repeated
/// tries take no further room. After that the reader may have discarded the letter, so it must count as a new one.
fn deposit_token(letter: &OutLetter, index: u8, reader_key: &[u8; 32]) -> [u8; 16] {
    let parts = [b"kith1/deposit\0".as_slice(), &letter.split_seed, &[index], reader_key];
    let hash: [u8; 32] = Sha256::digest(parts.concat()).into();
    *hash.first_chunk().expect("16 of 32 bytes")
}

/// The number of relays for this value of the setting `hops`. It is at most [`HOPS_MAX`] - 1, because the last node of
/// a path counts as a hop, too.
pub(super) fn relays_wanted(hops: u8) -> usize {
    usize::from(hops).min(HOPS_MAX - 1)
}
