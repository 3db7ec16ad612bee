//! Plans the next ping on each link.

use std::collections::BTreeSet;
use std::time::Duration;

use super::pace::{LINKS_WITHOUT_STRETCH, Pace, resting_period, spare_period};
use super::{Effect, FailureDetector, MonitoredLink, Policy, VERIFY_AFTER};
use crate::record::{Direction, Record};
use crate::{NodeId, Time};

/// With this many links or more, the heartbeats on a link are half as frequent as the settings say. Several neighbors
/// then ping a node, and the first one that misses an answer makes the others check their links.
const MANY_LINKS: u32 = 4;
/// If some links are spare, fewer neighbors ping a node. The other links then slow down only as for this many links.
const MANY_LINKS_WITH_SPARE: u32 = 3;

impl FailureDetector {
    fn link_count(&self) -> u32 {
        u32::try_from(self.links.len()).unwrap_or(u32::MAX)
    }

    /// Time between heartbeats on a link that does not rest. Spare links slow down only each other.
    pub(super) fn period(&self, spare: bool) -> Duration {
        let all = self.link_count();
        let others = self.links.values().filter(|link| !spare && link.pace.spare).count();
        let links = all - u32::try_from(others).unwrap_or(all);
        let most = if links < all { MANY_LINKS_WITH_SPARE } else { MANY_LINKS };
        let shared = self.policy.period * all.clamp(MANY_LINKS / 2, most) / (MANY_LINKS / 2);
        match links > LINKS_WITHOUT_STRETCH {
            true => shared.max(Duration::from_secs(2) * links / LINKS_WITHOUT_STRETCH),
            false => shared,
        }
    }

    /// Time between heartbeats on a link at its present pace.
    fn interval(&self, now: Time, peer: &NodeId) -> Option<Duration> {
        let pace = &self.links.get(peer)?.pace;
        let rest = match pace.rests(now, &self.policy) {
            true if pace.is_low_power(&self.policy) => resting_period(&self.policy),
            true => spare_period(&self.policy, self.link_count()),
            false => Duration::ZERO,
        };
        Some(rest.max(self.period(pace.spare)))
    }

    /// Plans the ping after the one that is sent now.
    pub(super) fn plan_ping(&mut self, now: Time, peer: &NodeId) {
        let Some(interval) = self.interval(now, peer) else { return };
        let Some(link) = self.links.get_mut(peer) else { return };
        link.next_ping = match link.pace.rests(now, &self.policy) {
            // All low-power links share one wake-up.
            true if link.pace.is_low_power(&self.policy) => now.next_multiple_of(interval),
            _ => now + self.rng.between(interval * 9 / 10, interval),
        };
    }

    /// Handles a heartbeat on a link that the peer dialled. This node pings only if the peer's next ping is late.
    pub(super) fn expect_ping(&mut self, now: Time, peer: &NodeId) {
        let Some(interval) = self.interval(now, peer) else { return };
        let Some(link) = self.links.get_mut(peer).filter(|link| link.dir == Direction::In) else {
            return;
        };
        let gap = link.beat_at.replace(now).map_or(interval, |before| now.since(before));
        let punctual = interval * 33 / 32;
        let wait = match link.pace.rests(now, &self.policy) {
            true if link.pace.is_low_power(&self.policy) => interval * 9 / 8,
            // A peer with more links pings less often.
            true => interval * 2,
            false if gap < punctual => punctual,
            false => gap.min(interval * 3) * 9 / 8,
        };
        link.next_ping = now + wait;
    }

    /// Plans a ping after data, no sooner than a link in constant use would have one.
    pub(super) fn verify(&mut self, now: Time, peer: &NodeId) {
        let period = self.period(false);
        if let Some(link) = self.links.get_mut(peer) {
            link.verify_at.get_or_insert(now.max(link.heard + period) + VERIFY_AFTER);
        }
    }

    /// Moves the next ping on a link forward, unless the link rests.
    fn resume_pings(&mut self, now: Time, peer: &NodeId) {
        let period = self.period(false);
        let Some(link) = self.links.get_mut(peer) else { return };
        if !link.pace.rests(now, &self.policy) {
            link.next_ping = link.next_ping.min(link.heard + period);
            link.beat_at = None;
        }
    }

    /// Changes the pace of a link, if there is one.
    pub(super) fn change_pace(
        &mut self,
        now: Time,
        peer: &NodeId,
        change: impl FnOnce(&mut Pace, &Policy),
    ) {
        let Some(link) = self.links.get_mut(peer) else { return };
        let rested = link.pace.rests(now, &self.policy);
        change(&mut link.pace, &self.policy);
        if rested {
            self.resume_pings(now, peer);
        }
    }

    /// Gives a link the normal heartbeats for a moment.
    pub(super) fn watch(&mut self, now: Time, peer: &NodeId) {
        self.change_pace(now, peer, |pace, policy| pace.activate(now, policy));
        self.resume_pings(now, peer);
    }

    pub(super) fn set_spare(&mut self, now: Time, spare: BTreeSet<NodeId>) {
        let changed = &self.spare ^ &spare;
        self.spare = spare;
        changed.iter().for_each(|peer| self.update_spare(now, peer));
    }

    pub(super) fn set_used(&mut self, now: Time, peer: NodeId, used: bool) {
        if used {
            self.used.insert(peer);
        } else {
            self.used.remove(&peer);
        }
        self.update_spare(now, &peer);
    }

    pub(super) fn update_spare(&mut self, now: Time, peer: &NodeId) {
        let spare = self.spare.contains(peer) && !self.used.contains(peer);
        self.change_pace(now, peer, |pace, _| pace.spare = spare);
    }

    pub(super) fn read_card(&mut self, now: Time, record: &Record) {
        let Some(card) = record.card() else { return };
        self.change_pace(now, &record.id(), |pace, _| pace.set_peer_mode(card));
    }

    pub(super) fn low_power_peers(&self) -> Vec<NodeId> {
        self.peers_with(|link| link.pace.is_low_power(&self.policy))
    }

    fn peers_with(&self, suits: impl Fn(&MonitoredLink) -> bool) -> Vec<NodeId> {
        self.links.iter().filter(|(_, link)| suits(link)).map(|(peer, _)| *peer).collect()
    }

    /// Pings the peers on links that may rest, unless a ping is under way.
    pub(super) fn check_links(&mut self, now: Time, out: &mut Vec<Effect>) {
        for peer in
            self.peers_with(|link| link.pace.may_rest(&self.policy) && link.unanswered.is_none())
        {
            self.ping(now, peer, out);
        }
    }

    pub(super) fn configure(&mut self, now: Time, policy: Policy) {
        let low_power = self.low_power_peers();
        self.policy = policy;
        low_power.iter().for_each(|peer| self.resume_pings(now, peer));
    }
}
