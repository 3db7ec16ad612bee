//! Decides when a port mapping is requested from the router, and how long a granted mapping counts as open.
//!
//! A mapping stays valid until its lease ends, even if renewals get no answer (RFC 6887, section 11.2.1).

use std::time::Duration;

use kith_base::backoff;

use super::Time;
use super::peers::{ForwardedPort, PortError};

/// Maximum time between two renewals. A router that restarts forgets its mappings and may have a new address.
const RENEW_EVERY: Duration = Duration::from_secs(120);
/// Replaces [`RENEW_EVERY`] for an open port in low-power mode.
const LOW_POWER_RENEW_EVERY: Duration = Duration::from_secs(900);
/// Minimum time between two requests (RFC 6887, section 11.2.1).
const REQUEST_GAP: Duration = Duration::from_secs(4);
/// Maximum wait before an unanswered renewal is repeated.
const REPEAT_MAX: Duration = Duration::from_secs(30);
/// Wait after the first failure. It doubles with each further failure.
const RETRY_MIN: Duration = Duration::from_secs(15);
/// Maximum wait between requests to a router that has never granted a mapping.
const RETRY_MAX: Duration = Duration::from_secs(1800);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantedMapping {
    /// The public address.
    pub port: ForwardedPort,
    pub lifetime: Duration,
}

/// The state of the mapping on one router.
#[derive(Clone, Debug)]
pub struct PortLease {
    /// The open port, or why there is none. `None` before the first request has ended.
    state: Option<Result<ForwardedPort, PortError>>,
    /// When the lease of the open port ends.
    expires: Time,
    last_request: Option<Time>,
    next_request: Time,
    retry: Duration,
    /// Whether peers may know the mapped address, so that a lost mapping must be restored soon.
    has_worked: bool,
    low_power: bool,
}

impl PortLease {
    /// A lease whose first request is due. `has_worked` says whether a mapping was granted earlier.
    pub fn new(has_worked: bool) -> PortLease {
        PortLease {
            state: None,
            expires: Time(0),
            last_request: None,
            next_request: Time(0),
            retry: RETRY_MIN,
            has_worked,
            low_power: false,
        }
    }

    /// Sets whether this node is in low-power mode. This counts from the next answer of the router on.
    pub fn set_low_power(&mut self, low_power: bool) {
        self.low_power = low_power;
    }

    /// The open port, or why there is none. `None` before the first request has ended.
    pub fn state(&self) -> Option<&Result<ForwardedPort, PortError>> {
        self.state.as_ref()
    }

    pub fn next_request(&self) -> Time {
        self.next_request
    }

    /// Moves the next request to the earliest permitted time.
    pub fn hurry(&mut self) {
        let earliest = self.last_request.map_or(Time(0), |at| at + REQUEST_GAP);
        self.next_request = self.next_request.min(earliest);
    }

    /// Records the result of a request that was sent at `sent` and has ended at `now`.
    pub fn record(&mut self, sent: Time, now: Time, result: Result<GrantedMapping, PortError>) {
        let is_open = matches!(self.state, Some(Ok(_))) && now < self.expires;
        let wait = match result {
            Ok(GrantedMapping { port, lifetime }) => {
                self.state = Some(Ok(port));
                self.expires = sent + lifetime;
                self.retry = RETRY_MIN;
                self.has_worked = true;
                let longest = if self.low_power { LOW_POWER_RENEW_EVERY } else { RENEW_EVERY };
                (self.expires.since(now) / 2).min(longest)
            }
            Err(PortError::Silent) if is_open => (self.expires.since(now) / 2).min(REPEAT_MAX),
            Err(error) => {
                self.state = Some(Err(error));
                let longest = if self.has_worked { RENEW_EVERY } else { RETRY_MAX };
                let wait = self.retry;
                self.retry = backoff::next(wait, longest);
                wait
            }
        };
        self.last_request = Some(now);
        self.next_request = now + wait.max(REQUEST_GAP);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::PortProtocol;

    fn grant(seconds: u64) -> Result<GrantedMapping, PortError> {
        let public = ([198, 51, 100, 2], 8100).into();
        let port = ForwardedPort { public, protocol: PortProtocol::Pcp };
        Ok(GrantedMapping { port, lifetime: Duration::from_secs(seconds) })
    }

    /// Answers the next request at once, and returns its time in milliseconds.
    fn answer(lease: &mut PortLease, result: Result<GrantedMapping, PortError>) -> u64 {
        let now = lease.next_request();
        lease.record(now, now, result);
        now.as_ms()
    }

    #[test]
    fn low_power_mode_renews_rarely_but_within_the_lease() {
        let mut lease = PortLease::new(false);
        lease.set_low_power(true);
        let requests = [3600, 60, 60].map(|seconds| answer(&mut lease, grant(seconds)));
        assert_eq!(requests, [0, 900_000, 930_000]);
    }

    #[test]
    fn unanswered_renewals_are_repeated_and_the_port_stays_open_until_its_lease_ends() {
        let mut lease = PortLease::new(false);
        answer(&mut lease, grant(60));
        let mut requests = Vec::new();
        while matches!(lease.state(), Some(Ok(_))) {
            requests.push(answer(&mut lease, Err(PortError::Silent)));
        }
        assert_eq!(requests, [30_000, 45_000, 52_500, 56_500, 60_500]);
    }

    #[test]
    fn a_refused_renewal_ends_the_lease_at_once() {
        let mut lease = PortLease::new(false);
        answer(&mut lease, grant(3600));
        assert_eq!(answer(&mut lease, Err(PortError::Refused("no".into()))), 120_000);
        assert!(matches!(lease.state(), Some(Err(PortError::Refused(_)))));
    }

    #[test]
    fn a_short_lease_is_renewed_before_it_ends() {
        let mut lease = PortLease::new(false);
        answer(&mut lease, grant(10));
        assert_eq!(lease.next_request(), Time::from_ms(5000));
    }

    /// Tailscale lost its mappings when the router restarted (tailscale/tailscale#8214).
    #[test]
    fn a_mapping_that_worked_is_restored_soon_after_a_long_outage() {
        for (has_worked, longest) in [(true, RENEW_EVERY), (false, RETRY_MAX)] {
            let mut lease = PortLease::new(has_worked);
            let mut last = 0;
            for _ in 0..20 {
                last = answer(&mut lease, Err(PortError::Silent));
            }
            assert_eq!(lease.next_request(), Time::from_ms(last) + longest);
        }
    }

    #[test]
    fn hurrying_keeps_a_gap_between_requests() {
        let mut lease = PortLease::new(false);
        answer(&mut lease, Err(PortError::Silent));
        lease.hurry();
        assert_eq!(lease.next_request(), Time(0) + REQUEST_GAP);
    }
}
