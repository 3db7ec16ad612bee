"""How soon a problem is known on another device, and what health reports cost."""

import argparse
import statistics
import time
from pathlib import Path

from lan import Lan, Machine, wait

# Daemons announce themselves and their round trips for a while after their start.
WARM_UP_SECONDS = 130
FLAPS = 20
FLAP_SECONDS = 3


def lists(machine: Machine, kind: str, folder: str | None = None) -> bool:
    problems = machine.ask("status").get("problem_list", [])
    return any(one["kind"] == kind and (one["folder"] or {}).get("name") == folder for one in problems)


def spread(laptop: Machine, nas: Machine, folder: str) -> float:
    """Seconds from a folder's stop until the laptop lists it. Asking the NAS for its status would hasten that."""
    (laptop.home / folder).mkdir()
    laptop.run("folder", "add", str(laptop.home / folder))
    laptop.run("folder", "share", folder, "--with", nas.name)
    wait("the offer", lambda: nas.ask("folders")["offers"])
    nas.run("folder", "accept", folder, str(nas.home / folder))
    time.sleep(3)
    (nas.home / folder).rename(nas.home / f"{folder}-away")
    wait("the stop", lambda: all(one["stopped"] for one in nas.ask("folders")["folders"]))
    detected = time.monotonic()
    wait("the report", lambda: lists(laptop, "folder-missing", folder))
    return time.monotonic() - detected


def flap(laptop: Machine, nas: Machine) -> int:
    """Lets a hook fail and succeed in turn. Returns how often the laptop's list changes."""
    with open(nas.home / ".config/kith/network/home.toml", "a") as profile:
        profile.write("\n[[hooks]]\nevent = 'broadcast'\ncommand = 'test \"$KITH_PAYLOAD\" = 1'\n")
    nas.run("reload")
    seen = [False]
    for turn in range(FLAPS):
        laptop.run("shout", str(turn % 2))
        for _ in range(10 * FLAP_SECONDS):
            time.sleep(0.1)
            if lists(laptop, "hook") != seen[-1]:
                seen.append(not seen[-1])
    return len(seen) - 1


def health(args: argparse.Namespace, root: Path) -> None:
    programs = {"now": args.program} | ({"before": args.baseline} if args.baseline else {})
    lans = [Lan(name, program, root, 3) for name, program in programs.items()]
    time.sleep(WARM_UP_SECONDS)
    before = {machine: machine.sent_bytes() for lan in lans for machine in lan.machines}
    time.sleep(args.seconds)
    rates = [statistics.mean(one.sent_bytes() - before[one] for one in lan.machines) / args.seconds for lan in lans]
    print(f"idle: {rates[0]:.1f} bytes sent per second")
    if args.baseline:
        print(f"idle, baseline: {rates[1]:.1f}; ratio {rates[0] / rates[1]:.3f}")
    laptop, nas, _ = lans[0].machines
    times = [spread(laptop, nas, f"folder{number}") for number in range(args.rounds)]
    print(f"a problem is on another device after {statistics.median(times):.2f} s, at worst {max(times):.2f} s")
    print(f"{FLAPS} changes of a flapping problem: {flap(laptop, nas)} reach another device")
    for lan in lans:
        lan.close()
