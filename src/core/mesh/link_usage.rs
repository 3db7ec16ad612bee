//! Decides whether a relayed link is in use. An unused one is closed, because it takes a slot at its relay.

use std::time::Duration;

use super::Time;

/// A link counts as used for this long after its last use.
pub const IDLE_AFTER: Duration = Duration::from_secs(60);

/// When a link was last used. Heartbeats do not count.
#[derive(Clone, Copy, Debug)]
pub struct LinkUsage {
    active_at: Time,
    reserved_at: Option<Time>,
}

impl LinkUsage {
    /// The usage of a link that has just come up.
    pub fn new(now: Time) -> LinkUsage {
        LinkUsage { active_at: now, reserved_at: None }
    }

    /// Data has passed in either direction.
    pub fn active(&mut self, now: Time) {
        self.active_at = now;
    }

    /// A stream or a file transfer uses the link.
    pub fn reserve(&mut self, now: Time) {
        self.active_at = now;
        self.reserved_at = Some(now);
    }

    /// Whether the link must stay open even if folders are done with it.
    pub fn is_reserved(&self, now: Time) -> bool {
        self.reserved_at.is_some_and(|at| now.since(at) < IDLE_AFTER)
    }

    /// Whether nothing has used the link for [`IDLE_AFTER`].
    pub fn is_idle(&self, now: Time) -> bool {
        now.since(self.active_at) >= IDLE_AFTER
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_reserves_a_link_for_a_minute_and_folder_traffic_does_not() {
        let mut usage = LinkUsage::new(Time(0));
        let used = Time(0) + IDLE_AFTER / 2;
        usage.active(used);
        assert!(!usage.is_reserved(used) && !usage.is_idle(Time(0) + IDLE_AFTER));
        usage.reserve(used);
        assert!(usage.is_reserved(Time(0) + IDLE_AFTER));
        assert!(!usage.is_reserved(used + IDLE_AFTER) && usage.is_idle(used + IDLE_AFTER));
    }
}
