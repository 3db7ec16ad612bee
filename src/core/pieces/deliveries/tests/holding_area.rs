//! What the recipient holds, and what the sender learns of it.

use LocalCopy::{Complete, Nothing, Partial, Unrelated};

use super::*;
use crate::ticket::{Hints, Ticket};

const KEY: DeliveryKey = DeliveryKey {
    direction: DeliveryDirection::Incoming,
    peer: SENDER,
    file: FILE,
    message: [1; 16],
};

/// A file of 20 bytes has been sent.
fn sent(bytes_max: u64, is_trusted: bool) -> (Pair, HoldingArea) {
    let mut pair = Pair::linked();
    pair.send(1);
    let mut area = HoldingArea::default();
    area.bytes_max = bytes_max;
    assert_eq!(area.plan(&mut pair.recipient, 0, |_| Complete(20), &mut Vec::new()), None);
    let ticket = Ticket { file: FILE, bytes: 20, hints: Hints::default() };
    area.inbox_read([(KEY, InboxTicket { ticket, received_ms: 0, is_trusted })].into());
    (pair, area)
}

fn plan(
    (pair, area): &mut (Pair, HoldingArea),
    at_ms: u64,
    copy: LocalCopy,
) -> (HoldPlan, Option<HoldingState>) {
    let mut out = Vec::new();
    let plan = area.plan(&mut pair.recipient, at_ms, |_| copy, &mut out).unwrap();
    pair.run(out);
    (plan, pair.sender.rows(None)[0].record.hold)
}

#[test]
fn only_a_trusted_file_that_fits_and_has_its_stated_size_is_held() {
    for (limit, is_trusted, copy, hold, kept, fetched) in [
        (20, true, Nothing, HoldingState::Fetching, 1, 1),
        (20, true, Partial(20), HoldingState::Fetching, 1, 1),
        (0, true, Complete(20), HoldingState::Held, 1, 0),
        (19, true, Nothing, HoldingState::TooLarge, 0, 0),
        (0, true, Partial(20), HoldingState::Refused, 0, 0),
        (20, false, Nothing, HoldingState::Refused, 0, 0),
        (20, true, Unrelated, HoldingState::Refused, 0, 0),
        (99, true, Partial(21), HoldingState::Refused, 0, 0),
        (99, true, Complete(21), HoldingState::Refused, 0, 0),
    ] {
        let (plan, told) = plan(&mut sent(limit, is_trusted), 0, copy);
        assert_eq!(
            (told, plan.keep.len(), plan.fetch.len()),
            (Some(hold), kept, fetched),
            "{limit} {copy:?}"
        );
    }
}

#[test]
fn a_failed_fetch_is_removed_and_repeated_only_after_a_full_disk() {
    for is_full in [false, true] {
        let mut ends = sent(20, true);
        ends.1.fetch_failed(FILE, is_full, 0);
        assert_eq!(plan(&mut ends, 1, Partial(20)).0, HoldPlan::default());
        assert_eq!(plan(&mut ends, 3_600_000, Nothing).0.fetch.len(), usize::from(is_full));
    }
}

#[test]
fn a_held_file_outlasts_its_original_and_the_inbox_but_not_a_withdrawal() {
    for (obstacle, state) in [
        (DeliveryObstacle::Missing, Waiting),
        (DeliveryObstacle::Changed, Waiting),
        (DeliveryObstacle::Withdrawn, Failed),
    ] {
        let mut ends = sent(20, true);
        let mut out = Vec::new();
        ends.0.sender.checked(FILE, Err(obstacle), &mut out);
        ends.0.run(out);
        assert_eq!(plan(&mut ends, 1, Complete(20)).0.keep.is_empty(), state == Failed);
        assert_eq!(ends.0.sender.rows(None)[0].state, state);
        let mut running = std::mem::take(&mut ends.1);
        ends.1.inbox_read(BTreeMap::new());
        assert_eq!(plan(&mut ends, 2, Complete(20)).0.keep.is_empty(), state == Failed);
        running.inbox_read(BTreeMap::new());
        ends.1 = running;
        let dropped = HoldPlan { unwanted: [FILE].into(), ..HoldPlan::default() };
        assert_eq!(plan(&mut ends, 3, Complete(20)), (dropped, None));
    }
}

#[test]
fn after_thirty_days_a_whole_file_is_saved_and_a_part_removed() {
    let mut ends = sent(20, true);
    ends.1.inbox_read(BTreeMap::new());
    assert_eq!(plan(&mut ends, LISTED_MS, Complete(20)).0.expired, [KEY]);
    let (next, _) = plan(&mut ends, LISTED_MS + 1, Complete(20));
    assert_eq!((next.keep.len(), next.expired.len()), (1, 0));
    assert_eq!(plan(&mut ends, LISTED_MS, Partial(20)).0, HoldPlan::default());
}

#[test]
fn more_small_files_than_large_ones_are_fetched_at_a_time() {
    for (bytes, at_a_time) in [(3_000, 6), (500_000, 4), (50_000_000, 2)] {
        let (mut pair, mut area) = (Pair::linked(), HoldingArea::default());
        area.bytes_max = u64::MAX;
        let keys = (0..40).map(|number| DeliveryKey { file: FileId([number; 32]), ..KEY });
        let offer =
            |key: DeliveryKey| FileOffer { message: key.message, file: key.file, obstacle: None };
        let offers = Vec::from_iter(keys.clone().map(offer));
        pair.recipient.offers((NOW, 0), SENDER, &offers, |_| false, &mut Vec::new());
        let sent = |key: DeliveryKey| {
            let ticket = Ticket { file: key.file, bytes, hints: Hints::default() };
            (key, InboxTicket { ticket, received_ms: 0, is_trusted: true })
        };
        area.inbox_read(keys.map(sent).collect());
        let plan = area.plan(&mut pair.recipient, 0, |_| Nothing, &mut Vec::new()).unwrap();
        assert_eq!(plan.fetch.len(), at_a_time, "{bytes}");
    }
}
