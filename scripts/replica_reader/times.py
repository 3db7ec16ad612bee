"""Chooses the record of a time, although the replica's clock may have been wrong."""

import time

from encoding import Invalid

HOUR_MS = 3_600_000
SLACK_MS = 300_000


def possible(arrivals: dict[int, int]) -> dict[int, int]:
    latest = time.time() * 1000 + HOUR_MS
    past = [(number, arrival) for number, arrival in sorted(arrivals.items()) if arrival <= latest]
    return {number: arrival for number, arrival in past if arrival >= past[0][1] - HOUR_MS}


def choose(arrivals: dict[int, int], expected: range, at_ms: int, problems: list[str]) -> int:
    """`arrivals` has the time of each record by its number, and `expected` the numbers that the log should have."""
    usable = possible(arrivals)
    against = sum(arrival <= at_ms for arrival in usable.values())
    candidates: list[tuple[int, int]] = []
    for number, arrival in usable.items():
        against += -1 if arrival <= at_ms else 1
        if arrival <= at_ms:
            candidates.append((against, number))
    if not candidates:
        raise Invalid("the replica has no record from that time")
    against, chosen = min(candidates)
    if against:
        problems.append(f"the time is uncertain: other records contradict record {chosen}")
    if chosen + 1 in expected and chosen + 1 not in usable:
        problems.append(f"the time is uncertain: record {chosen + 1} is missing or has an impossible time")
    if arrivals[chosen] < at_ms - HOUR_MS and any(number not in arrivals for number in range(expected.start, chosen)):
        problems.append(f"the time is uncertain: a record before {chosen} is missing")
    before = [arrival for number, arrival in usable.items() if number <= chosen]
    after = [arrival for number, arrival in usable.items() if number > chosen]
    if max(before) - before[-1] > SLACK_MS or (after and after[0] - min(after) > SLACK_MS):
        problems.append(f"the time is uncertain: the records around {chosen} are out of order")
    return chosen


def is_later(modified_ns: int, arrival_ms: int, at_ms: int) -> bool:
    """Whether the date of a file shows that its state is not that of the time."""
    return max(at_ms, arrival_ms + SLACK_MS) < modified_ns // 1_000_000 <= time.time() * 1000
