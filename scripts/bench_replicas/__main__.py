"""Measures an encrypted replica beside a plain kith member, Syncthing's untrusted device and restic, in turns.

Run it as scripts/bench.sh replicas. It needs root. restic's server is `rclone serve restic`, without TLS.

  tree, file   the first upload of a source tree, and of an incompressible file, over a slow line with delay
  changes      then a rename, a copy and a five-byte edit of that file (implies file)
  recovery     of that tree or file over the line, beside `restic restore` (implies both, unless one is selected)
  space        the stored size of ten successive database dumps and of an incompressible file, beside restic
  restart      a start of the member, and `folder versions`, with very many unchanged files
  crossing     a saved file crosses the replica on loopback, between members that cannot connect to each other
  memory       the replica's memory with very many objects

Before an upload, both sides already share a folder of ten small files. The time runs from moving the data into it,
through a requested scan, until the sender knows that it is stored: for kith, until `folder wait --for` returns. Bytes
are counted in both directions, with packet headers. The contents are decrypted and compared afterwards.
"""

import argparse
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import TypeVar

SCRIPTS = Path(__file__).resolve().parent.parent
sys.path += [str(SCRIPTS / name) for name in ("bench_folders", "bench_pieces", "bench_tunnels")]

import procs  # noqa: E402
import uploads  # noqa: E402
from crossing import LocalReplica, Loopback, crossing  # noqa: E402
from many_files import restart  # noqa: E402
from many_objects import memory  # noqa: E402
from space import space  # noqa: E402
from stores import Member, Replica, Restic, Store, Untrusted  # noqa: E402
from workloads.header import header, output  # noqa: E402
from workloads.inputs import Inputs  # noqa: E402
from workloads.line import Line, Shape  # noqa: E402
from workloads.options import positive  # noqa: E402
from workloads.report import Report, Table  # noqa: E402
from workloads.rounds import turns  # noqa: E402
from workloads.waiting import Failed  # noqa: E402

SYSTEMS: dict[str, type[Store]] = {"replica": Replica, "member": Member, "syncthing": Untrusted, "restic": Restic}
WORKLOADS = ["tree", "file", "changes", "recovery", "space", "restart", "crossing", "memory"]
PROGRAMS = {"syncthing": ["syncthing"], "restic": ["restic", "rclone"], "crossing": ["nft"]}
S = TypeVar("S", bound=Store)


def selection(valid: list[str], text: str) -> list[str]:
    for name in set(text.split(",")) - set(valid):
        raise argparse.ArgumentTypeError(f"{name!r} is not one of {', '.join(valid)}")
    return text.split(",")


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/bench.sh replicas", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    for flag, names in [("--only", list(SYSTEMS)), ("--what", WORKLOADS)]:
        parser.add_argument(flag, type=partial(selection, names), default=names, help=f"some of {','.join(names)}")
    for flag, default, about in [
        ("--rounds", 1, "rounds of all systems in turns"),
        ("--limit", 180, "seconds after which a system is reported as not done"),
        ("--mbit", 40, "rate of the line in Mbit/s"),
        ("--rtt", 30, "round-trip time in ms"),
        ("--mib", 48, "size of the incompressible file"),
        ("--tree-files", 4300, "files of the source tree, taken from the crates in Cargo.lock"),
        ("--files", 100_000, "files for restart"),
        ("--objects", 1_000_000, "objects for memory"),
    ]:
        parser.add_argument(flag, type=positive, default=default, metavar="N", help=f"{about} ({default})")
    parser.add_argument("--syncthing-rounds", type=positive, metavar="N", help="fewer rounds for Syncthing (--rounds)")
    parser.add_argument("--tree", type=Path, metavar="DIR", help="use this directory as the source tree")
    parser.add_argument("--dir", type=os.path.abspath, default=tempfile.gettempdir(), help="where the files are")
    args = parser.parse_args()
    args.syncthing_rounds = min(args.rounds, args.syncthing_rounds or args.rounds)
    args.what = {*args.what, *(["file"] if "changes" in args.what else [])}
    if not args.what & {"tree", "file"}:
        if "recovery" in args.what:
            args.what |= {"tree", "file"}
        else:
            args.only = ["replica", "restic"] if "space" in args.what and "restic" in args.only else ["replica"]
    return args


def check_environment(args: argparse.Namespace) -> None:
    if os.getpid() != 1:
        sys.exit("bench: this needs its own namespaces; run scripts/bench.sh replicas")
    for name in (*args.only, *args.what):
        for program in PROGRAMS.get(name, []):
            if not shutil.which(program):
                sys.exit(f"bench: {program} is missing; install it, or leave out {name}")


def trial(system: type[S], line: Line, workload: Callable[[S], uploads.Rows], args: argparse.Namespace) -> uploads.Rows:
    """Runs a workload with new daemons and directories, and closes the line."""
    with closing(line), tempfile.TemporaryDirectory(dir=args.dir, prefix="bench") as home:
        store = system(Path(home), line, args.limit)
        try:
            store.start()
            yield from workload(store)
            store.verify()
        finally:
            store.stop()


def record(table: Table, workload: str, system: str, rows: uploads.Rows) -> None:
    try:
        for row, figures in rows:
            table.add(row, system, *figures)
    except Failed as failure:
        table.fail(workload, system, failure)


def over_home_line(report: Report, args: argparse.Namespace) -> None:
    table = report.table(f"Home line: {args.mbit} Mbit/s, round trip {args.rtt} ms.", "member")
    with tempfile.TemporaryDirectory(dir=args.dir, prefix="bench") as directory:
        inputs = Inputs(Path(directory), args.tree, args.tree_files)
        for name, workload in [("tree", uploads.tree), ("file", uploads.file)]:
            if name in args.what:
                for system in turns(args, SYSTEMS):
                    line = Line(Shape(args.mbit, args.rtt))
                    rows = trial(SYSTEMS[system], line, partial(workload, inputs=inputs, args=args), args)
                    record(table, name, system, rows)
    if "restart" in args.what:
        rows = trial(Replica, Line(Shape(args.mbit, args.rtt)), partial(restart, files=args.files), args)
        record(table, "restart", "replica", rows)


def stored_sizes(report: Report, args: argparse.Namespace) -> None:
    table = report.table("Stored size.", "restic")
    with tempfile.TemporaryDirectory(dir=args.dir, prefix="bench") as directory:
        workload = partial(space, inputs=Inputs(Path(directory), args.tree, args.tree_files), mib=args.mib)
        for system in turns(args, ["replica", "restic"]) if "space" in args.what else []:
            record(table, "space", system, trial(SYSTEMS[system], Line(Shape(1000, 1)), workload, args))


def over_loopback(report: Report, args: argparse.Namespace) -> None:
    table = report.table("Over loopback.")
    workloads: dict[str, Callable[[Replica], uploads.Rows]] = {
        "crossing": crossing,
        "memory": partial(memory, objects=args.objects),
    }
    for name, workload in workloads.items():
        if name in args.what:
            for system in turns(args, ["replica"]):
                record(table, name, system, trial(LocalReplica, Loopback(), workload, args))


def main() -> None:
    args = arguments()
    check_environment(args)
    # Some programs run in another directory.
    procs.NODE = os.path.abspath(procs.NODE)
    restic = f"restic {output('restic', 'version').split()[1]}, " if "restic" in args.only else ""
    print(restic + header(argparse.Namespace(**{**vars(args), "only": ["kith", *args.only]})), flush=True)
    report = Report()
    try:
        over_home_line(report, args)
        stored_sizes(report, args)
        over_loopback(report, args)
    finally:
        procs.stop(*procs.children)
        report.show()
    sys.exit(report.broken())


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    main()
