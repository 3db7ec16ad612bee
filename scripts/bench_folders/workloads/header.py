"""Describes the programs and the machine of a run."""

import os
import platform
import re
import subprocess
from argparse import Namespace
from datetime import date
from pathlib import Path

import procs
import syncthing_setup


def output(*words: str) -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def header(args: Namespace) -> str:
    programs, rounds = [], f"Rounds: {args.rounds}"
    if "kith" in args.only:
        programs.append(f"kith {output(procs.NODE, '--version').splitlines()[0].partition(' ')[2]}")
    if "rsync" in args.only:
        programs.append(f"rsync {output('rsync', '--version').split()[2]}")
    if "rclone" in args.only:
        programs.append(output("rclone", "--version").splitlines()[0])
    if any(system.startswith("syncthing") for system in args.only):
        programs.append(f"Syncthing {syncthing_setup.version()}")
        rounds += f" (Syncthing: {args.syncthing_rounds})"
    models = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text()) or [platform.machine()]
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1 << 30)
    disk = output("findmnt", "--noheadings", "--output", "FSTYPE", "--target", args.dir).split()[-1]
    congestion = Path("/proc/sys/net/ipv4/tcp_congestion_control").read_text().strip()
    return (
        f"{', '.join(programs)}; {date.today()}. {rounds}; figures are medians.\n"
        f"{models[0]}, {os.cpu_count()} cores, {memory:.0f} GiB, Linux {platform.release()}, {disk}, "
        f"TCP {congestion}; load {procs.load():.1f} at the start."
    )
