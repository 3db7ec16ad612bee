"""Prints the table of docs/benchmarks.md. Run it as scripts/bench.sh summary; it needs root."""

import argparse
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

import journal
from baseline import executable
from runs import RUNS, Row, Run

BENCH = Path(__file__).resolve().parent.parent / "bench.sh"
PROGRAMS = ["rsync", "syncthing", "nginx", "curl", "ssh", "sshd", "ip", "tc", "nft"]
UNKNOWN = "not measured"


@dataclass
class Result:
    # Measure, system and value.
    figures: list[tuple[str, str, float]]
    has_failed: bool

    def median(self, row: Row, system: str) -> float | None:
        own = [value for name, of, value in self.figures if of == system and re.fullmatch(row.measure, name)]
        return statistics.median(own) / row.divisor if own else None


def measure(run: Run, program: str, systems: str) -> Result:
    """Runs a benchmark. Its own output goes to standard error."""
    words = [str(BENCH), *run.arguments.split(), *(["--only", systems] if run.systems else [])]
    print("summary:", program, *words[1:], file=sys.stderr, flush=True)
    with tempfile.NamedTemporaryFile("r", encoding="utf-8", prefix="bench-summary") as notes:
        environment = {**os.environ, "KITH_NODE": program, journal.VARIABLE: notes.name}
        done = subprocess.run(words, env=environment, stdout=sys.stderr, check=False)
        return Result([tuple(json.loads(line)) for line in notes], done.returncode != 0)


def amount(value: float | None, unit: str) -> str:
    """About three significant digits."""
    if value is None:
        return UNKNOWN
    return f"{value:,.{sum(value < bound for bound in (100, 10))}f} {unit}"


def beside(ours: float | None, theirs: float | None, unit: str) -> str:
    return amount(theirs, unit) + (f" ({ours / theirs:.2f}×)" if ours is not None and theirs else "")


def cells(run: Run, row: Row, result: Result, older: list[Result]) -> list[str]:
    ours = result.median(row, "kith")
    peers = [f"{title} {beside(ours, result.median(row, name), row.unit)}" for name, title in run.peers.items()]
    baselines = [beside(ours, old.median(row, "kith"), row.unit) for old in older]
    return [row.title, amount(ours, row.unit), "; ".join(peers), *baselines]


def version(program: str) -> str:
    return subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout.split()[1]


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench.sh summary", description=__doc__)
    parser.add_argument(
        "--baseline", type=executable, action="append", default=[], metavar="PATH", help="also measure this older kith"
    )
    baselines = parser.parse_args().baseline
    if missing := [program for program in PROGRAMS if not shutil.which(program)]:
        sys.exit(f"bench: missing {', '.join(missing)}; docs/benchmarks.md says how to install them")
    program, begun = os.environ["KITH_NODE"], time.monotonic()
    table = [["measure", "kith", "beside it", *(f"kith {version(old)}" for old in baselines)]]
    table.append(["---"] * len(table[0]))
    failed = []
    for run in RUNS:
        result = measure(run, program, run.systems)
        older = [measure(run, old, "kith") for old in baselines]
        table += [cells(run, row, result, older) for row in run.rows]
        if any(one.has_failed for one in (result, *older)):
            failed.append(run.arguments)
    print(*(f"| {' | '.join(line)} |" for line in table), sep="\n")
    print(f"\nFactors are kith's figure divided by the other. This took {(time.monotonic() - begun) / 60:.0f} minutes.")
    if failed or any(UNKNOWN in cell for line in table for cell in line):
        sys.exit(f"bench: the table is incomplete; failed: {'; '.join(failed) or 'a measure that timed out'}")


if __name__ == "__main__":
    main()
