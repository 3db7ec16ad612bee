"""Measures a backup to a disk beside restic and borg, in turns, with the defaults of each.

Run it as scripts/bench.sh disks. The source, the backup and the recovered copy are all in --dir.

  first backup   `kith backup DIR DESTINATION` with a running daemon; `restic backup`; `borg create`
  recovery       `kith restore --from` without a daemon; `restic restore`; `borg extract`
  verification   `kith folder verify --all`; `restic check --read-data`; `borg check --verify-data`

The repositories of restic and borg are made beforehand, untimed. Each time includes a `sync`, and all that is read is
in the page cache. The floor is `cp -a` for the first two, and reading the files for the third. Processor time is that
of the whole machine. Each recovered copy is compared with the source.
"""

import argparse
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parent.parent
sys.path += [str(SCRIPTS / name) for name in ("bench_folders", "bench_pieces", "bench_tunnels")]

import procs  # noqa: E402
from systems import SYSTEMS, System  # noqa: E402
from workloads.header import header, output  # noqa: E402
from workloads.inputs import Inputs, file_sizes  # noqa: E402
from workloads.options import positive  # noqa: E402
from workloads.report import MIB, Figure, Report, Table  # noqa: E402

# The least and the greatest size of a photo.
PHOTO_BYTES = (2 * MIB, 8 * MIB)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/bench.sh disks", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--only", nargs="+", choices=list(SYSTEMS), default=list(SYSTEMS))
    parser.add_argument("--what", nargs="+", choices=["tree", "photos"], default=["tree", "photos"])
    for flag, default, about in [
        ("--rounds", 3, "rounds of all systems in turns"),
        ("--mib", 2048, "size of the photos, which are incompressible"),
        ("--tree-files", 4300, "files of the source tree, taken from the crates in Cargo.lock"),
    ]:
        parser.add_argument(flag, type=positive, default=default, metavar="N", help=f"{about} ({default})")
    parser.add_argument("--tree", type=Path, metavar="DIR", help="use a copy of this directory as the source tree")
    parser.add_argument("--dir", type=os.path.abspath, default=tempfile.gettempdir(), help="where the files are")
    return parser.parse_args()


def photos(directory: Path, mib: int) -> Path:
    rng, left, number = random.Random(1), mib * MIB, 0
    while left > 0:
        path = directory / f"{number // 100:03}" / f"IMG_{number:05}.jpg"
        path.parent.mkdir(parents=True, exist_ok=True)
        left -= path.write_bytes(rng.randbytes(min(left, rng.randint(*PHOTO_BYTES))))
        number += 1
    return directory


def busy_s() -> float:
    user, nice, system, _idle, _waiting, *interrupts = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + sum(interrupts)) / procs.TICK


def measure(action: Callable[[], None]) -> list[Figure]:
    os.sync()
    begun, busy = time.monotonic(), busy_s()
    action()
    os.sync()
    seconds = time.monotonic() - begun
    return [Figure(seconds, "s", compared=True), Figure(busy_s() - busy, "s of processor", compared=True)]


def trial(table: Table, title: str, name: str, system: System) -> None:
    try:
        system.prepare()
        table.add(f"{title}: first backup", name, *measure(system.back_up))
        table.add(f"{title}: recovery", name, *measure(system.recover))
        table.add(f"{title}: verification", name, *measure(system.verify))
        subprocess.run(["diff", "-rq", "--no-dereference", "-x", ".kith", system.source, system.copy], check=True)
    finally:
        procs.stop(*procs.children)
        shutil.rmtree(system.source / ".kith", ignore_errors=True)


def main() -> None:
    args = arguments()
    if os.getpid() != 1:
        sys.exit("bench: this needs its own namespaces; run scripts/bench.sh disks")
    versions = []
    for name, word in [("restic", "version"), ("borg", "--version")]:
        if name in args.only:
            if not shutil.which(name):
                sys.exit(f"bench: {name} is missing; install it, or leave it out with --only")
            versions.append(" ".join(output(name, word).split()[:2]) + ", ")
    print("".join(versions) + header(args), flush=True)
    report = Report()
    table = report.table("A backup to a disk.", "restic")
    for workload in args.what:
        with tempfile.TemporaryDirectory(dir=args.dir, prefix="bench") as directory:
            source = Path(directory) / workload
            if workload == "photos":
                photos(source, args.mib)
            elif (tree := Inputs(Path(directory), args.tree, args.tree_files).tree) != source:
                shutil.copytree(tree, source, symlinks=True)
            sizes = file_sizes(source)
            title = f"{workload}, {len(sizes):,} files, {sum(sizes) / MIB:,.0f} MiB"
            for name in args.only * args.rounds:
                with tempfile.TemporaryDirectory(dir=directory) as home:
                    trial(table, title, name, SYSTEMS[name](source, Path(home)))
    report.show()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    main()
