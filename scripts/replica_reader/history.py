"""Finds the keys, and the state of the folder at a time: steps 1 to 4 of recovery."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from attributes import Attributes
from charter import anchor
from contents import read_contents
from encoding import Invalid
from keys import Keyring, RecoveryCode
from packs import Series
from records import Change, Condition, Kind, Record
from times import choose


@contextmanager
def noting(problems: list[str], subject: str) -> Iterator[None]:
    """Adds a failure to `problems`, so that the rest is still recovered."""
    try:
        yield
    except (Invalid, OSError) as error:
        problems.append(f"{subject}: {error}")


class History:
    def __init__(self, directory: Path, code: RecoveryCode) -> None:
        # Read first, so that it is not ahead of the log of a running replica.
        self.contents = read_contents(directory)
        self.records: dict[int, Record] = {}
        # These make a result incomplete only if it needs the record.
        self.warnings: list[str] = []
        keys, log = Series(directory, "keys"), Series(directory, "log")
        verified: list[Record] = []
        writers = anchor(directory, code)
        for item in (*keys.items.values(), *log.items.values()):
            number = int.from_bytes(item.name, "big")
            with noting(self.warnings, f"record {number}"):
                record = Record(item.data())
                record.verify(number, writers)
                self.records[number] = record
                verified.append(record)
        if not verified:
            raise Invalid("\n".join([f"{directory} has no record for this recovery code", *self.warnings[:1]]))
        self.keyring = Keyring(verified[0].folder)
        for record in verified:
            with noting(self.warnings, f"record {record.number}"):
                self.collect_keys(record, code)
        if not self.keyring.keys:
            raise Invalid("\n".join(["the recovery code opens no key record", *self.warnings[:1]]))
        self.expected = self.expected_numbers(log)

    def expected_numbers(self, log: Series) -> range:
        """The records that the log should have, at least."""
        numbers = [int.from_bytes(name, "big") for name in log.items]
        end = max([*numbers, *self.records]) + 1
        # This also counts with contents, because version 0.4 may have added records since they were written.
        if log.ends_in_damage or not numbers:
            end += 1
        if self.contents:
            return range(self.contents.first, max(end, self.contents.next))
        return range(min([*numbers, self.records[max(self.records)].base]), end)

    def collect_keys(self, record: Record, code: RecoveryCode) -> None:
        for recipient, encapsulated, sealed in record.grants[:1]:
            if recipient == code.public:
                self.keyring.add(code.open_grant(record.folder, encapsulated, sealed))
                for key in record.body(self.keyring).keys:
                    self.keyring.add(key)

    def last(self, problems: list[str]) -> Record:
        number, contents = max(self.records), self.contents
        if number + 1 < self.expected.stop:
            problems.append(f"the records after {number} are missing")
        elif contents and contents.next == number + 1 and contents.last not in (bytes(32), self.records[number].hash):
            problems.append(f"record {number} is not the one that the contents name")
        return self.records[number]

    def at(self, at_ms: int, problems: list[str]) -> Record:
        arrivals = {number: record.arrival_ms for number, record in self.records.items()}
        record = self.records[choose(arrivals, self.expected, at_ms, problems)]
        if self.contents and record.base < self.contents.first:
            raise Invalid("the state of that time has expired")
        return record

    def state(self, last: Record, problems: list[str]) -> list[Change]:
        """The last change of each path that exists."""
        paths: dict[str, Change] = {}
        expected, known = last.base, len(problems)
        for number in sorted(number for number in self.records if last.base <= number <= last.number):
            record = self.records[number]
            if number != expected:
                problems.append(f"records {expected} to {number - 1} are missing")
            elif number > last.base and record.previous not in (bytes(32), self.records[number - 1].hash):
                problems.append(f"record {number} does not follow record {number - 1}")
            with noting(problems, f"record {number}"):
                paths.update((change.path, change) for change in record.changes(self.keyring))
            expected = number + 1
        if len(problems) > known:
            paths = self.before(last.base) | paths
        kept = (change for change in paths.values() if change.condition is not Condition.DROPPED)
        return [change for change in kept if change.kind is not Kind.DELETED]

    def attributes(self, last: Record) -> dict[str, Attributes]:
        """The last attributes of each path that has its own. `state` reports the records that fail."""
        paths: dict[str, Attributes | None] = {}
        for number in sorted(number for number in self.records if number <= last.number):
            with suppress(Invalid):
                paths.update(self.records[number].body(self.keyring).attributes)
        return {path: own for path, own in paths.items() if own}

    def before(self, base: int) -> dict[str, Change]:
        """The earlier changes, which a damaged checkpoint may have repeated."""
        paths: dict[str, Change] = {}
        for number in sorted(number for number in self.records if number < base):
            with suppress(Invalid):
                paths.update((change.path, change) for change in self.records[number].changes(self.keyring))
        return paths
