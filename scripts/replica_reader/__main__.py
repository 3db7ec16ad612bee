"""Recovers a folder from the directory of an encrypted replica. Reads the recovery code from standard input.

It is written from docs/internals/replica-format.md alone, and shares no code with kith. It needs a Unix system and
the packages in its requirements.txt. Exit status 0 means complete. If something is lost or the time is uncertain, the
rest is recovered and the exit status is 1.
"""

import argparse
import sys
from datetime import datetime
from pathlib import Path

from encoding import Invalid
from history import History
from keys import RecoveryCode
from objects import Objects
from output import write_tree
from times import is_later


def time_ms(text: str) -> int:
    seconds = float(text[1:]) if text[:1] == "@" else datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()
    return round(seconds * 1000)


def recover(directory: Path, target: Path, at_ms: int | None) -> list[str]:
    """Returns what could not be recovered."""
    history = History(directory, RecoveryCode(sys.stdin.read()))
    for warning in history.warnings:
        print(f"warning: {warning}", file=sys.stderr)
    problems: list[str] = []
    last = history.last(problems) if at_ms is None else history.at(at_ms, problems)
    state = history.state(last, problems)
    if at_ms is not None and any(is_later(change.modified_ns, last.arrival_ms, at_ms) for change in state):
        problems.append("the time is uncertain: files were modified after it")
    target.mkdir(mode=0o700, parents=True, exist_ok=True)
    if any(target.iterdir()):
        raise Invalid(f"{target} is not empty")
    write_tree(target, state, history.attributes(last), Objects(directory, history.keyring), problems)
    return problems


def main() -> None:
    parser = argparse.ArgumentParser(prog="python3 scripts/replica_reader", description=__doc__)
    parser.add_argument("directory", type=Path, metavar="DIR", help="the replica's directory, or a copy of it")
    parser.add_argument("target", type=Path, metavar="TARGET", help="a new or empty directory for the files")
    parser.add_argument("--at", type=time_ms, metavar="TIME", help="an earlier time: ISO 8601, or @UNIXSECONDS")
    args = parser.parse_args()
    try:
        problems = recover(args.directory, args.target, args.at)
    except (Invalid, OSError) as error:
        sys.exit(f"error: {error}")
    if problems:
        sys.exit("\n".join([*problems, "error: the result is incomplete"]))


if __name__ == "__main__":
    main()
