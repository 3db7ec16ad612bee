//! Decides when a link rests: it is a low-power link or a spare one, and nothing happens on it, so its heartbeats are rare.

use std::time::Duration;

use super::Policy;
use crate::record::Card;
use crate::{Time, Ver};

/// On a resting low-power link, the time between heartbeats is this many times `heartbeat_period`.
const RESTING_PERIODS: u32 = 45;
/// A longer `heartbeat_period` does not stretch that time beyond this. Some NATs forget a connection after 4 minutes.
const RESTING_PERIOD_MAX: Duration = Duration::from_secs(120);
/// On a resting spare link, that time is this many times `heartbeat_period` for each link of the node. So more links do
/// not cause more traffic.
const SPARE_PERIODS_PER_LINK: u32 = 3;
/// With the usual number of links, it is at most this many periods, so a broken link is given up within half a minute.
const SPARE_PERIODS_MAX: u32 = 25;
/// A node with more links than this pings each peer less often, so that it does not send more heartbeats in all.
pub(super) const LINKS_WITHOUT_STRETCH: u32 = 12;
/// A link keeps the normal heartbeats for this many periods after it was last active.
const ACTIVE_PERIODS: u32 = 5;
/// Data that arrives within this time is a single burst, such as one record, and does not make a link active.
const BURST: Duration = Duration::from_millis(200);

/// Time between heartbeats on a resting low-power link.
pub(super) fn resting_period(policy: &Policy) -> Duration {
    (policy.period * RESTING_PERIODS).min(RESTING_PERIOD_MAX)
}

/// Time between heartbeats on a resting spare link of a node with this many links.
pub(super) fn spare_period(policy: &Policy, links: u32) -> Duration {
    let most = if links > LINKS_WITHOUT_STRETCH { RESTING_PERIODS } else { SPARE_PERIODS_MAX };
    (policy.period * SPARE_PERIODS_PER_LINK.saturating_mul(links).min(most))
        .min(resting_period(policy))
}

/// The mode and the activity of one link.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// Neither end watches the other, and no stream uses the link.
    pub(super) spare: bool,
    peer_is_low_power: bool,
    /// The version of the card that `peer_is_low_power` is from.
    card: Ver,
    active_until: Time,
    /// When the last burst of data began.
    data_at: Option<Time>,
}

impl Pace {
    /// The pace of a new link. It is active, so that its round trip is measured and the graphs are compared.
    pub(super) fn new(now: Time, policy: &Policy) -> Pace {
        let mut pace = Pace::default();
        pace.activate(now, policy);
        pace
    }

    /// Takes the peer's mode from a card, unless a newer card is known.
    pub(super) fn set_peer_mode(&mut self, card: &Card) {
        if card.ver >= self.card {
            self.card = card.ver;
            self.peer_is_low_power = card.is_low_power();
        }
    }

    pub(super) fn is_low_power(&self, policy: &Policy) -> bool {
        policy.low_power || self.peer_is_low_power
    }

    pub(super) fn may_rest(&self, policy: &Policy) -> bool {
        self.spare || self.is_low_power(policy)
    }

    pub(super) fn rests(&self, now: Time, policy: &Policy) -> bool {
        self.may_rest(policy) && now >= self.active_until
    }

    pub(super) fn activate(&mut self, now: Time, policy: &Policy) {
        self.active_until = now + policy.period * ACTIVE_PERIODS;
    }

    /// Notes that data has arrived. Data that keeps coming makes the link active: the peer's pings may wait behind it
    /// for a long time, and then only our pings show the peer that this node is alive.
    pub(super) fn data_arrived(&mut self, now: Time, policy: &Policy) {
        let gap = self.data_at.map(|at| now.since(at));
        if gap.is_some_and(|gap| gap < BURST) {
            return;
        }
        self.data_at = Some(now);
        if gap.is_some_and(|gap| gap <= policy.timeout) {
            self.activate(now, policy);
        }
    }
}
