"""Measures meshes: of kith and serf in turns. Run it as scripts/bench.sh mesh; see its --help."""

import argparse
import contextlib
import json
import os
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from itertools import product
from pathlib import Path

from baseline import executable
from falsely import STUTTERING, falsely
from figures import Figures
from limit import limit
from rounds import Round
from systems import KITHS, versions

DAEMONS = (*KITHS, "serf")
# Possible runs: systems, default systems, sizes, rounds.
WHAT = {
    "mesh": (DAEMONS, ("kith", "pinging", "serf"), [5, 50], 3),
    "idle": (DAEMONS, ("kith", "pinging", "serf"), [5, 50], 1),
    "cold": (DAEMONS, ("kith", "serf"), [50, 200], 3),
    "query": (DAEMONS, ("kith", "serf"), [50], 1),
    "split": (DAEMONS, ("kith", "serf"), [10], 3),
    "false": (DAEMONS, ("kith", "serf"), [50], 1),
    "limit": (tuple(KITHS), ("kith",), [200], 1),
}


def load():
    return os.getloadavg()[0]


def number(text):
    if not text.isdecimal() or not 1 <= int(text) <= 999_999:
        raise argparse.ArgumentTypeError(f"a whole number of at least 1 is wanted, not '{text}'")
    return int(text)


def arguments():
    parser = argparse.ArgumentParser(prog="scripts/bench.sh", description=__doc__)
    add = parser.add_argument
    add("what", choices=WHAT)
    add("sizes", nargs="*", type=number, metavar="N")
    add("--rounds", type=number)
    add("--trials", type=number, default=3)
    add("--idle", type=number)
    add("--settle", type=number)
    add("--baseline", type=executable)
    add("--for", dest="seconds", type=number)
    add("--only")
    add("--set", action="append", default=[])
    add("--limit", type=number)
    add("--phases", default="quiet,busy")
    args = parser.parse_intermixed_args()
    able, usual, sizes, rounds = WHAT[args.what]
    args.systems = args.only.split(",") if args.only else list(usual)
    if args.baseline and "baseline" not in args.systems:
        args.systems.append("baseline")
    if "baseline" in args.systems and not args.baseline:
        parser.error("the system baseline needs --baseline PATH")
    if any(setting.partition("=")[0].strip() == "network.quiet" for setting in args.set):
        parser.error("the system decides network.quiet: use --only kith or --only pinging")
    args.idle = args.idle or (120 if args.what == "idle" else 60)
    args.sizes = args.sizes or sizes
    args.rounds = args.rounds or rounds
    args.seconds = args.seconds or {"false": 600, "limit": 60}.get(args.what, 20)
    args.hold = args.seconds
    args.phases = args.phases.split(",")
    args.cores = os.cpu_count()
    if strange := set(args.systems) - set(able):
        parser.error(f"{args.what} does not know {', '.join(strange)}; it knows {', '.join(able)}")
    if strange := set(args.phases) - {"quiet", "busy"}:
        parser.error(f"there is no phase {', '.join(strange)}; there are quiet and busy")
    least = STUTTERING + 1 if args.what == "false" else 3
    most = 254 if args.what in ("split", "idle") else 1000  # on a bridge, the number is a byte of the address
    if min(args.sizes) < least or max(args.sizes) > most:
        parser.error(f"N must be from {least} to {most}")
    return args


# ---- inside: one round, in a namespace of network and process ids ----


def inside(told):
    told = json.loads(told)
    args = argparse.Namespace(**told["args"])
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with open(told["results"], "a") as out:
        one = Round(args, told["system"], told["size"], told["home"], out)
        one.record("load", load())
        {"mesh": one.mesh, "cold": one.start_all, "query": one.query, "split": one.split,
         "idle": lambda: one.idle_on_lan(Path(told["started"])),
         "false": lambda: falsely(one), "limit": lambda: limit(one)}[args.what]()
        one.record("load", load())
    # Ending this process also ends all its children.
    os._exit(0)


# ---- outside: the rounds in turn, and the table ----


class Running:
    """A round in another process, which ends with `stack` at the latest."""

    def __init__(self, args: argparse.Namespace, temp: Path, size: int, turn: int, system: str,
                 stack: contextlib.ExitStack) -> None:
        self.title, self.begin = f"N={size} round {turn} {system}", time.monotonic()
        self.home = Path(tempfile.mkdtemp(dir=temp))
        self.results, self.started = self.home / "results", self.home / "started"
        self.results.touch()
        (self.home / "home").mkdir()
        told = {"args": vars(args), "system": system, "size": size, "home": str(self.home / "home"),
                "results": str(self.results), "started": str(self.started)}
        self.child = stack.enter_context(namespaced(json.dumps(told)))

    def comes_to_rest(self) -> bool:
        """Waits until the round no longer needs the processors (true) or has ended (false)."""
        while self.child.poll() is None and not self.started.exists():
            time.sleep(0.1)
        return self.started.exists()

    def finish(self, figures: Figures) -> None:
        code = self.child.wait()
        for line in self.results.read_text().splitlines():
            figures.add(*line.split())
        if code:
            keep = Path(tempfile.mkdtemp(prefix="bench-mesh-"))
            shutil.copytree(self.home, keep, dirs_exist_ok=True)
            sys.exit(f"bench: {self.title} failed; what it left is in {keep}")
        print(f"bench: {self.title} took {time.monotonic() - self.begin:.0f} s, load {load():.1f}", file=sys.stderr)
        shutil.rmtree(self.home)


def in_turn(args: argparse.Namespace, temp: Path, figures: Figures) -> None:
    for size, turn, system in product(args.sizes, range(1, args.rounds + 1), args.systems):
        with contextlib.ExitStack() as stack:
            Running(args, temp, size, turn, system, stack).finish(figures)


def together(args: argparse.Namespace, temp: Path, figures: Figures) -> None:
    """Starts all sizes and systems one after another and lets them wait at the same time."""
    for turn in range(1, args.rounds + 1):
        with contextlib.ExitStack() as stack:
            resting = []
            for size, system in product(args.sizes, args.systems):
                one = Running(args, temp, size, turn, system, stack)
                if one.comes_to_rest():
                    resting.append(one)
                else:
                    one.finish(figures)
            # No measurement may overlap the start of another system.
            for one in resting:
                one.started.unlink()
            for one in resting:
                one.finish(figures)


@contextlib.contextmanager
def namespaced(told: str) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a round in new network and process namespaces, so that ports cannot collide and no process
    remains."""
    words = ["unshare", *([] if os.geteuid() == 0 else ["--map-root-user"]), "--net", "--pid", "--fork",
             "--kill-child", "--mount-proc", sys.executable, str(Path(__file__).parent), "--round", told]
    if shutil.which("setpriv"):
        words = ["setpriv", "--pdeathsig", "TERM", *words]  # not even kill -9 leaves anything behind
    child = subprocess.Popen(words)
    try:
        yield child
    finally:
        child.kill()
        child.wait()


def main():
    args = arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    signal.signal(signal.SIGHUP, lambda *_: sys.exit(143))
    print(f"{versions(args.systems, args.baseline)}; {args.cores} processors,",
          f"load {' '.join(f'{l:.2f}' for l in os.getloadavg())}, rounds: {args.rounds}", flush=True)
    figures = Figures()
    with tempfile.TemporaryDirectory(prefix="bench-mesh-") as temp:
        try:
            (together if args.what == "idle" else in_turn)(args, Path(temp), figures)
        finally:
            print()
            figures.table(args.sizes, args.systems)
            print(f"load at the end {' '.join(f'{l:.2f}' for l in os.getloadavg())}")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--round"]:
        inside(sys.argv[2])
    main()
