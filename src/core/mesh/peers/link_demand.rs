//! Remembers that a service needs a link with a node. The node is dialled at once. If the dial fails or hangs, a
//! neighbor is asked to tell the node to dial us.

use std::time::Duration;

use super::connections::HANGING;
use crate::Time;

/// How long a service's request for a link is valid.
const NEEDED_FOR: Duration = Duration::from_secs(10);
/// How long a direct dial may take before ways over other nodes are looked for.
const HEAD_START: Duration = Duration::from_millis(150);
/// A link that a service asked for is kept for this long, even if there are enough other links.
const USED_FOR: Duration = Duration::from_mins(10);
/// Minimum time between two requests that ask the same node to dial us.
const REQUEST_EVERY: Duration = Duration::from_secs(3);
/// Minimum time between two dials to a node that asks to be dialled.
const ANSWER_EVERY: Duration = Duration::from_secs(2);

/// Whether services need a link with one node, and when either end last asked the other to dial.
#[derive(Debug, Default)]
pub(super) struct LinkDemand {
    request: Option<LinkRequest>,
    /// When a service last asked for the link.
    asked_at: Option<Time>,
    /// When the node was last asked to dial us.
    dial_back_at: Option<Time>,
    /// When the node was last dialled at its own request.
    answered_at: Option<Time>,
}

/// A service's request for a link that is not up yet.
#[derive(Debug)]
struct LinkRequest {
    /// The last time that a service asked.
    since: Time,
    /// The first time that a service asked. Repeated requests do not change it.
    begun: Time,
    /// A dial to the node has failed or was hanging.
    failed: bool,
    /// Since the last request of a service, the node has been asked to dial us.
    dial_back: bool,
}

impl LinkDemand {
    /// Records that a service needs the link.
    pub(super) fn request(&mut self, now: Time, is_up: bool) {
        self.asked_at = Some(now);
        if !is_up {
            // If the last request has failed, this one counts as failed, too. So other ways to the node are tried at
            // once, and not only after another failed dial.
            let before = self.request.take().filter(|before| now.since(before.since) < NEEDED_FOR);
            let begun = before.as_ref().map_or(now, |before| before.begun);
            let failed = before.is_some_and(|before| before.failed || before.dial_back);
            self.request = Some(LinkRequest { since: now, begun, failed, dial_back: false });
        }
    }

    /// Records that a dial to the node has failed.
    pub(super) fn dial_failed(&mut self) {
        if let Some(request) = &mut self.request {
            request.failed = true;
        }
    }

    /// Records that the node has refused a link that seemed to be up. A recent request is open again, and has failed.
    pub(super) fn refused(&mut self, now: Time) {
        if let Some(since) = self.asked_at.filter(|at| now.since(*at) < NEEDED_FOR) {
            self.request =
                Some(LinkRequest { since, begun: since, failed: true, dial_back: false });
        }
    }

    /// Forgets the request for the link, because the link is up or must not be made.
    pub(super) fn end_request(&mut self) {
        self.request = None;
    }

    /// Whether a service has lately asked for the link, and the link is not up yet.
    pub(super) fn is_needed(&self, now: Time) -> bool {
        self.request.as_ref().is_some_and(|request| now.since(request.since) < NEEDED_FOR)
    }

    /// Whether a service is assumed to use the link.
    pub(super) fn is_used(&self, now: Time) -> bool {
        self.asked_at.is_some_and(|at| now < at + USED_FOR)
    }

    /// When the node is to be asked to dial us. `dialing_since` is when the oldest dial under way began.
    pub(super) fn dial_back_due(
        &self,
        has_address: bool,
        dialing_since: Option<Time>,
    ) -> Option<Time> {
        let request = self.request.as_ref().filter(|request| !request.dial_back)?;
        let hopeless = request.failed || !has_address;
        let at = if hopeless { request.since } else { dialing_since? + HANGING };
        let again = self.dial_back_at.map_or(Time(0), |at| at + REQUEST_EVERY);
        Some(at.max(again)).filter(|at| *at < request.since + NEEDED_FOR)
    }

    /// When to look for ways over other nodes, but not before `earliest`. `hopeless` means that the last dials failed
    /// or that there is no address.
    pub(super) fn carriers_due(&self, hopeless: bool, earliest: Time) -> Option<Time> {
        let request = self.request.as_ref()?;
        let head_start = if hopeless || request.failed { Duration::ZERO } else { HEAD_START };
        let at = earliest.max(request.begun + head_start);
        Some(at).filter(|at| *at < request.since + NEEDED_FOR)
    }

    /// Records that the node is asked to dial us.
    pub(super) fn ask_for_dial_back(&mut self, now: Time) {
        if let Some(request) = &mut self.request {
            request.dial_back = true;
        }
        self.dial_back_at = Some(now);
    }

    /// Whether the node may be dialled at its own request, because enough time has passed since the last such dial.
    pub(super) fn may_answer(&self, now: Time) -> bool {
        self.answered_at.is_none_or(|at| now.since(at) >= ANSWER_EVERY)
    }

    /// Records that the node is dialled at its own request.
    pub(super) fn answer(&mut self, now: Time) {
        self.answered_at = Some(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_is_asked_to_dial_back_once_the_dial_hangs_or_fails() {
        let start = Time::from_ms(1000);
        let mut demand = LinkDemand::default();
        demand.request(start, false);
        assert_eq!(demand.dial_back_due(true, None), None, "the dial has not begun");
        assert_eq!(demand.dial_back_due(true, Some(start)), Some(start + HANGING));
        assert_eq!(demand.dial_back_due(false, None), Some(start), "it cannot be dialled");
        demand.dial_failed();
        assert_eq!(demand.dial_back_due(true, None), Some(start));
        demand.ask_for_dial_back(start);
        assert_eq!(demand.dial_back_due(true, None), None, "once for each request");
        demand.request(start + HANGING, false);
        assert_eq!(demand.dial_back_due(true, None), Some(start + REQUEST_EVERY));
    }

    #[test]
    fn a_requested_link_counts_as_used_for_longer_than_it_counts_as_needed() {
        let (start, mut demand) = (Time::from_ms(1000), LinkDemand::default());
        demand.request(start, false);
        let later = start + NEEDED_FOR;
        assert!(demand.is_needed(start) && !demand.is_needed(later) && demand.is_used(later));
        assert!(!demand.is_used(start + USED_FOR));
    }
}
