"""Finds the keys, and the state of the folder at a time: steps 1 to 4 of recovery."""

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import takewhile
from pathlib import Path

from encoding import Invalid
from keys import Keyring, RecoveryCode
from packs import folder_id, read_series
from records import Change, Condition, Kind, Record


@contextmanager
def noting(problems: list[str], subject: str) -> Iterator[None]:
    """Adds a failure to `problems`, so that the rest is still recovered."""
    try:
        yield
    except (Invalid, OSError) as error:
        problems.append(f"{subject}: {error}")


class History:
    def __init__(self, directory: Path, code: RecoveryCode) -> None:
        folder = folder_id(directory)
        self.keyring = Keyring(folder)
        self.records: dict[int, Record] = {}
        # These make a result incomplete only if it needs the record.
        self.warnings: list[str] = []
        for series in ("keys", "log"):
            for name, item in read_series(directory, series).items():
                number = int.from_bytes(name, "big")
                with noting(self.warnings, f"record {number}"):
                    record = Record(item.data())
                    record.verify(folder, number, code.anchor)
                    self.records[number] = record
                    self.collect_keys(record, code)
        if not self.keyring.keys:
            raise Invalid("\n".join(["the recovery code opens no key record", *self.warnings[:1]]))

    def collect_keys(self, record: Record, code: RecoveryCode) -> None:
        for recipient, encapsulated, sealed in record.grants[:1]:
            if recipient == code.public:
                self.keyring.add(code.open_grant(record.folder, encapsulated, sealed))
                for key in record.body(self.keyring).keys:
                    self.keyring.add(key)

    def last(self, at_ms: int | None = None) -> Record:
        ordered = (self.records[number] for number in sorted(self.records))
        arrived = list(takewhile(lambda record: at_ms is None or record.arrival_ms <= at_ms, ordered))
        if not arrived:
            raise Invalid("the replica has no record from that time")
        return arrived[-1]

    def state(self, last: Record, problems: list[str]) -> list[Change]:
        """The last change of each path that exists."""
        paths: dict[str, Change] = {}
        expected = last.base
        for number in sorted(number for number in self.records if last.base <= number <= last.number):
            record = self.records[number]
            if number != expected:
                problems.append(f"records {expected} to {number - 1} are missing")
            elif number > last.base and record.previous not in (bytes(32), self.records[number - 1].hash):
                problems.append(f"record {number} does not follow record {number - 1}")
            with noting(problems, f"record {number}"):
                paths.update((change.path, change) for change in record.changes(self.keyring))
            expected = number + 1
        kept = (change for change in paths.values() if change.condition is not Condition.DROPPED)
        return [change for change in kept if change.kind is not Kind.DELETED]
