//! Tracks whether this node's shouts have reached a neighbor. Until then, they end with this run.

use std::collections::VecDeque;
use std::time::Duration;

use super::message::SeriesId;
use crate::mesh::Time;

/// How long the caller of a shout waits for a confirmation.
pub(super) const CONFIRM_WAIT: Duration = Duration::from_secs(1);

/// The caller of a shout that was sent. The pacer limits their number.
#[derive(Debug)]
struct Caller {
    ticket: u64,
    shout: (SeriesId, u32),
    deadline: Time,
}

#[derive(Debug, Default)]
pub(super) struct Confirmations {
    series: Option<SeriesId>,
    sent: u32,
    confirmed: u32,
    callers: VecDeque<Caller>,
}

impl Confirmations {
    pub fn sent(&mut self, ticket: u64, series: SeriesId, number: u32, deadline: Time) {
        if self.series.replace(series) != Some(series) {
            self.confirmed = 0;
        }
        self.sent = number;
        self.callers.push_back(Caller { ticket, shout: (series, number), deadline });
    }

    /// A neighbor needs nothing up to this number.
    pub fn confirm(&mut self, series: SeriesId, number: u32) {
        if self.series == Some(series) {
            self.confirmed = self.confirmed.max(number.min(self.sent));
        }
    }

    pub fn unconfirmed(&self) -> u32 {
        self.sent.saturating_sub(self.confirmed)
    }

    pub fn next_due(&self) -> Option<Time> {
        self.callers.front().map(|caller| caller.deadline)
    }

    /// Takes the next caller whose wait is over: its ticket, and whether its shout is confirmed.
    pub fn pop_answer(&mut self, now: Time) -> Option<(u64, bool)> {
        let &Caller { ticket, shout: (series, number), deadline } = self.callers.front()?;
        let is_confirmed = self.series == Some(series) && number <= self.confirmed;
        if !is_confirmed && now < deadline {
            return None;
        }
        self.callers.pop_front();
        Some((ticket, is_confirmed))
    }
}
