"""The command line."""

import argparse
import math
import os
import tempfile
from pathlib import Path

from .cases import FEATURES, SUMMARY
from .trial import GROWTH, Case

GROUPS = {"all": SUMMARY + FEATURES, "summary": SUMMARY, "features": FEATURES}
DESCRIPTION = """\
Times kith's features, and compares it with other programs. It prints Markdown tables, and its progress on standard
error. The exit status is 1 if a case has failed. docs/reference/benchmarks.md has the methods and what to install.

KITH_NODE=PATH measures that program, and nothing is compiled. KITH_FLOOR=PATH names the example `floor`."""


def positive_number(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise argparse.ArgumentTypeError(f"{text} is not a positive number")
    return float(text)


def positive_integer(text: str) -> int:
    positive_number(text)
    return int(text)


def executable(text: str) -> Path:
    if not os.path.isfile(text) or not os.access(text, os.X_OK):
        raise argparse.ArgumentTypeError(f"'{text}' is not an executable file")
    return Path(text).absolute()


def directory(text: str) -> Path:
    if not os.path.isdir(text):
        raise argparse.ArgumentTypeError(f"'{text}' is not a directory")
    return Path(text).resolve()


def new_file(text: str) -> Path:
    """A wrong path should not be noticed only after the run."""
    if os.path.isdir(text):
        raise argparse.ArgumentTypeError(f"'{text}' is a directory")
    return directory(os.path.dirname(text) or ".") / os.path.basename(text)


def describe(cases: list[Case]) -> str:
    lines = []
    for case in cases:
        sizes = f" ({case.size:,} and {case.size * GROWTH:,} {case.unit})" if case.is_feature else ""
        lines.append(f"  {case.name:16}{str(case.run.__doc__).rstrip('.')}{sizes}")
    return "\n".join(lines)


def parse() -> argparse.Namespace:
    """The result has the selected cases as `cases`."""
    parser = argparse.ArgumentParser(
        prog="scripts/bench.sh",
        description=DESCRIPTION,
        epilog=f"summary:\n{describe(SUMMARY)}\n\nfeatures:\n{describe(FEATURES)}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("names", nargs="+", metavar="CASE", help="all (over an hour), summary, features, or a case below")
    add("--baseline", type=executable, metavar="PATH", help="also measure this build of kith")
    add("--only", type=lambda text: text.split(","), default=[], metavar="SYSTEMS", help="such as kith,API,rsync")
    add("--rounds", type=positive_integer, metavar="N", help="rounds of each case (3 in the summary, otherwise 1)")
    add("--usual", action="store_true", help="run the features only at their usual size")
    add("--scale", type=positive_number, default=1.0, metavar="X", help="multiply all sizes and pauses, as by 0.01")
    add("--seed", type=int, default=1, metavar="N", help="the seed of all inputs (1)")
    add("--limit", type=positive_integer, default=300, metavar="SECONDS", help="the longest wait for anything (300)")
    add("--dir", type=directory, default=tempfile.gettempdir(), help="where the files are; it needs 20 GiB")
    add("--json", type=new_file, metavar="FILE", help="also write every sample to this file")
    options = parser.parse_args()

    known = GROUPS | {case.name: [case] for case in GROUPS["all"]}
    if unknown := [name for name in options.names if name not in known]:
        parser.error(f"there is no case {', '.join(unknown)}; --help lists the cases")
    options.cases = [case for case in GROUPS["all"] if any(case in known[name] for name in options.names)]
    systems = {system for case in options.cases for system in case.systems}
    if unknown := [system for system in options.only if system not in systems]:
        parser.error(f"these cases have no system {', '.join(unknown)}, only {', '.join(sorted(systems))}")
    return options
