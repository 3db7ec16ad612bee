#!/usr/bin/env python3
"""Tests kith across platforms on one Linux machine, with Wine and qemu-user.

Every command runs in a private network with temporary home directories, and leaves no process behind. It needs root
or user namespaces.
"""

import argparse
import os
import subprocess
import sys
from pathlib import Path

import life
import sandbox
import scenarios
from checks import LabError
from wine import Wine


def existing(text: str) -> Path:
    if not Path(text).exists():
        raise argparse.ArgumentTypeError(f"{text} does not exist")
    return Path(text).resolve()


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keep", action="store_true", help="keep the temporary files and logs")
    parser.add_argument("--timeout", type=float, default=3600, help="seconds for the whole run (default: 3600)")
    commands = parser.add_subparsers(dest="command", required=True)

    wine = commands.add_parser("wine", help="run one Windows program; works as a cargo runner")
    wine.add_argument("program", type=existing)
    wine.add_argument("arguments", nargs=argparse.REMAINDER)

    smoke = commands.add_parser("smoke", help="test a Windows machine with a Linux machine")
    smoke.add_argument("--linux", type=existing, required=True, metavar="BIN")
    smoke.add_argument("--windows", type=existing, required=True, metavar="EXE")

    mixed = commands.add_parser("mixed", help="test the archives of scripts/release.sh in one network")
    mixed.add_argument("artifacts", type=existing, metavar="DIR")

    random = commands.add_parser("life", help="run the random folder test with a Windows member")
    random.add_argument("--windows", type=existing, required=True, metavar="EXE", help="a debug build")
    random.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3], metavar="SEED")
    random.add_argument("--seconds", type=int, default=75, help="how long each seed makes changes (default: 75)")
    random.add_argument("--test", type=existing, metavar="BIN", help="the built test `folders` (default: build it)")
    return parser.parse_args()


def run_windows_program(work: Path, program: Path, arguments: list[str]) -> int:
    wine = Wine(work / "windows")
    return subprocess.run([wine.loader, program, *arguments], env=os.environ | wine.env, check=False).returncode


def main() -> int:
    options = parse_arguments()
    work = sandbox.work_directory()
    if work is None:
        arguments = sys.argv[1:]
        if options.command == "life" and options.test is None:
            arguments += ["--test", str(life.build_test())]
        return sandbox.enter(arguments, options.timeout, options.keep)
    if options.command == "wine":
        return run_windows_program(work, options.program, options.arguments)
    if options.command == "smoke":
        scenarios.smoke(work, options.linux, options.windows)
    elif options.command == "mixed":
        scenarios.mixed(work, options.artifacts)
    else:
        life.run(work, options.test, options.windows, options.seeds, options.seconds)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (LabError, subprocess.TimeoutExpired) as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
