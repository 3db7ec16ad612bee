"""Measures what members that are offline cost the others.

reach   The time from a start, and from a wake, until a forwarded port delivers its first byte. Three members are on one
        LAN; one of them is off and does not answer, or else all are on.
idle    Memory and sent bytes of two idle members, with and without offline members. These have signed cards in the
        directory, with addresses that do not answer.
health  The time from a detected problem until another member lists it, how much of a flapping problem is sent, and the
        idle traffic of three members.
discovery  Global discovery, with 200 libtorrent nodes of which a fifth are silent, 100 ms away: the traffic and
        wake-ups of a desk while a laptop sleeps, and the time from its wake behind another router to a connection.

Run it as scripts/bench.sh offline. KITH_NODE=PATH measures that program, and nothing is compiled.
"""

import argparse
import os
import signal
import socket
import statistics
import sys
import tempfile
import threading
import time
from pathlib import Path

from cards import add_members
from discovery import discovery
from health import health
from lan import TIMEOUT, Lan, Machine, wait

SERVICE_PORT = 7000
LOCAL_PORT = 2222
# Longer than the heartbeat timeout, so that the peers close their connections.
SLEEP_SECONDS = 6
# After a start, a daemon tries every address, and announces itself on the LAN.
WARM_UP_SECONDS = 30


def serve(machine: Machine) -> None:
    """Offers a port that greets each client with one byte, as an ssh server does with its version."""
    with machine.inside():
        server = socket.create_server(("127.0.0.1", SERVICE_PORT))

    def greet() -> None:
        while True:
            with server.accept()[0] as client:
                client.sendall(b"!")

    threading.Thread(target=greet, daemon=True).start()
    machine.run("offer", str(SERVICE_PORT))


def first_byte(machine: Machine) -> float:
    """The seconds until a client gets a byte. It connects again whenever it is refused."""

    def is_greeted() -> bool:
        try:
            with machine.inside(), socket.create_connection(("127.0.0.1", LOCAL_PORT), TIMEOUT) as client:
                return bool(client.recv(1))
        except ConnectionError:
            return False

    begun = time.monotonic()
    wait("a forwarded byte", is_greeted)
    return time.monotonic() - begun


def reach(args: argparse.Namespace, root: Path) -> None:
    lans = {
        "all on": Lan("on", args.program, root, 3),
        "one off": Lan("off", args.program, root, 3),
    }
    if args.baseline:
        lans["one off, baseline"] = Lan("base", args.baseline, root, 3)
    for kind, lan in lans.items():
        laptop, nas, desk = lan.machines
        serve(nas)
        laptop.run("forward", str(LOCAL_PORT), f"{nas.name}:{SERVICE_PORT}", "--save")
        first_byte(laptop)
        if kind != "all on":
            desk.stop()
            laptop.silence(desk.address)
            nas.silence(desk.address)
    times: dict[tuple[str, str], list[float]] = {(event, kind): [] for event in ("start", "wake") for kind in lans}
    for _ in range(args.rounds):
        for kind, lan in lans.items():
            laptop = lan.machines[0]
            laptop.stop()
            laptop.start()
            times["start", kind].append(first_byte(laptop))
            laptop.sleep(SLEEP_SECONDS)
            times["wake", kind].append(first_byte(laptop))
    for (event, kind), seconds in times.items():
        figures = f"median {statistics.median(seconds) * 1000:.0f} ms, worst {max(seconds) * 1000:.0f} ms"
        print(f"{event} to first forwarded byte, {kind}: {figures}")
    for lan in lans.values():
        lan.close()


def with_offline_members(args: argparse.Namespace, root: Path, count: int) -> Lan:
    lan = Lan(f"idle{count}", args.program, root, 2)
    admin, other = lan.machines
    # The first card of a daemon has neither its address nor its keys.
    wait("a complete card", lambda: all(node["addrs"] for node in admin.ask("graph")["nodes"]))
    wait("message keys", lambda: [node["state"] for node in admin.ask("relays")["nodes"]] == ["ready"])
    admin.stop()
    add_members(admin, other, count)
    admin.start()
    admin.await_links(1)

    def has_all_cards() -> bool:
        time.sleep(1)
        return sum(bool(node["addrs"]) for node in other.ask("graph")["nodes"]) == count + 2

    # The other member verifies the cards, so they are known to be real.
    wait("the cards to spread", has_all_cards)
    lan.close()
    return lan


def idle(args: argparse.Namespace, root: Path) -> None:
    lans = {count: with_offline_members(args, root, count) for count in sorted({0, 20, args.members})}
    machines = [machine for lan in lans.values() for machine in lan.machines]
    for machine in machines:
        machine.start()
    time.sleep(WARM_UP_SECONDS)
    before = {machine: machine.sent_bytes() for machine in machines}
    time.sleep(args.seconds)
    for count, lan in lans.items():
        rate = statistics.mean(machine.sent_bytes() - before[machine] for machine in lan.machines) / args.seconds
        memory = statistics.mean(machine.private_kib() for machine in lan.machines)
        if count == 0:
            base_rate, base_memory = rate, memory
        print(
            f"{count} offline members: {memory:.0f} KiB of memory ({memory - base_memory:+.0f}), "
            f"{rate:.0f} bytes sent per second ({rate - base_rate:+.0f})"
        )
        lan.machines[0].await_links(1)
        lan.close()


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="scripts/bench.sh offline", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parts = ["reach", "idle", "health", "discovery"]
    parser.add_argument("--what", choices=parts, help="only this part (all but discovery)")
    parser.add_argument("--baseline", help="another build of kith, for reach and health")
    parser.add_argument("--rounds", type=int, default=4, help="number of starts and of wakes (4)")
    parser.add_argument("--members", type=int, default=1000, help="number of offline members (1000)")
    parser.add_argument("--seconds", type=int, default=60, help="how long idle traffic is counted (60)")
    parser.add_argument("--asleep", type=int, default=3600, help="seconds of sleep in discovery (3600)")
    args = parser.parse_args()
    if os.getpid() != 1:
        sys.exit("bench: this needs its own namespaces; run scripts/bench.sh offline")
    args.program = os.environ["KITH_NODE"]
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as root:
        for measure in (reach, idle, health, discovery):
            if args.what == measure.__name__ or args.what is None and measure is not discovery:
                measure(args, Path(root))
    print(f"load average: {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    main()
