//! Detects that another daemon runs with our key, for example after a disk was copied. Both daemons raise an alarm.
//! Other nodes link with the newer daemon.

use std::time::Duration;

use super::Effect;
use crate::Time;

/// How long signs of another daemon must continue before the alarm is raised. A stale link of our earlier boot causes
/// signs for a shorter time only.
const SURE_AFTER: Duration = Duration::from_secs(8);
/// Time without a sign of another daemon after which the alarm is cleared.
const OVER_AFTER: Duration = Duration::from_mins(7);

/// What is known of another daemon with our key.
#[derive(Debug, Default)]
pub(super) struct DuplicateIdentity {
    /// When the first and the last sign of the other daemon came.
    seen: Option<(Time, Time)>,
    alarmed: bool,
}

impl DuplicateIdentity {
    /// Records a sign that another daemon runs with our key.
    pub(super) fn record(&mut self, now: Time, out: &mut Vec<Effect>) {
        let first = self.seen.map_or(now, |(first, _)| first);
        self.seen = Some((first, now));
        if !self.alarmed && now.since(first) >= SURE_AFTER {
            self.alarmed = true;
            out.push(Effect::Double(true));
        }
    }

    /// Clears the alarm when the last sign is old.
    pub(super) fn expire(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.seen.is_some_and(|(_, last)| now.since(last) >= OVER_AFTER) {
            if self.alarmed {
                out.push(Effect::Double(false));
            }
            *self = DuplicateIdentity::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_sign_is_no_alarm_and_silence_clears_it() {
        let (mut duplicate, mut out) = (DuplicateIdentity::default(), Vec::new());
        let start = Time::from_ms(1000);
        duplicate.record(start, &mut out);
        duplicate.record(start + Duration::from_secs(1), &mut out);
        assert!(out.is_empty());
        let last = start + SURE_AFTER;
        duplicate.record(last, &mut out);
        duplicate.expire(last + Duration::from_secs(1), &mut out);
        assert!(matches!(out[..], [Effect::Double(true)]));
        duplicate.expire(last + OVER_AFTER, &mut out);
        assert!(matches!(out[..], [_, Effect::Double(false)]));
    }
}
