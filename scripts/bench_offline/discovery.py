"""Global discovery: a desk stays at home while a laptop sleeps, and the laptop then wakes behind another router."""

import argparse
import json
import statistics
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lan import Lan, Machine
from lan import ip as ip_here

sys.path.append(str(Path(__file__).resolve().parent.parent / "bench_tunnels"))

from lossy_line import carry, open_tap  # noqa: E402
from network import FIREWALL, ip, on, run  # noqa: E402

DHT_PROGRAM = Path(__file__).resolve().parents[2] / "tests/common/dht.py"
NODES = [f"203.0.113.{last}" for last in range(1, 201)]
SILENT_NODES = NODES[4::5]
# Between each router and the DHT, in seconds.
ROUND_TRIP = 0.1
# The time in which the nodes fill their routing tables.
SETTLE_SECONDS = 45
GIVE_UP_SECONDS = 300
METER = """table ip traffic {
  counter dht {}
  chain through {
    type filter hook forward priority 1;
    udp dport 6881 counter name dht; udp sport 6881 counter name dht;
  }
}"""


def start_dht() -> "subprocess.Popen[str]":
    """Creates the internet. The silent nodes stay in the routing tables of the others."""
    ip_here("netns add internet")
    ip("internet", "link set lo up")
    # Otherwise the near end of a line would answer for the addresses at its far end.
    run("internet", "sh", "-c", "echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore")
    ip("internet", "link add name switch address 02:00:00:00:00:02 up type bridge")
    ip("internet", "addr add 198.51.100.1/24 dev switch")
    for address in NODES:
        ip("internet", f"addr add {address}/24 dev switch")
    command = on("internet", "/usr/bin/python3", DHT_PROGRAM, *NODES)
    dht = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    if dht.stdout is None or dht.stdout.readline() != "ready\n":
        sys.exit("bench: the DHT needs python3-libtorrent")
    time.sleep(SETTLE_SECONDS)
    silence = f'iifname "switch" ip daddr {{ {", ".join(SILENT_NODES)} }} drop;'
    run("internet", "nft", f"table ip dht {{ chain in {{ type filter hook input priority 0; {silence} }}; }}")
    return dht


def add_router(switch: str, subnet: str, number: int) -> str:
    """Connects a LAN to the internet through a router that keeps ports, and returns its name."""
    router = f"r{number}"
    ip_here(f"netns add {router}")
    ip_here(f"link add {router} up master {switch} type veth peer name lan netns {router}")
    ip(router, f"link add wan up type veth peer name {router} netns internet")
    ip("internet", f"link add name line{number} up type bridge")
    ip("internet", f"link set {router} master line{number} up")
    near, far = open_tap(f"near{number}", f"line{number}"), open_tap(f"far{number}", "switch")
    for ends in [(near, far), (far, near)]:
        threading.Thread(target=carry, args=(*ends, ROUND_TRIP / 2, 0, threading.Event()), daemon=True).start()
    ip(router, "link set lan up")
    ip(router, f"addr add {subnet}.253/24 dev lan")
    ip(router, f"addr add 198.51.100.{number}/24 dev wan")
    ip(router, "route add default via 198.51.100.1")
    run(router, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
    run(router, "nft", FIREWALL.replace(" fully-random", ""))
    run(router, "nft", METER)
    return router


class Household:
    """`kind` is "open" for a home whose router forwards the port, "closed", or "off" without global discovery."""

    def __init__(self, kind: str, number: int, program: str, root: Path) -> None:
        self.kind = kind
        self.lan = Lan(f"{kind}{number}", program, root, 2)
        self.desk, self.laptop = self.lan.machines
        self.office = f"office{number}"
        ip_here(f"link add {self.office} up type bridge")
        self.router = add_router(self.lan.name, "192.168.7", 2 * number)
        add_router(self.office, "192.168.8", 2 * number + 1)
        ip(self.desk.name, "route add default via 192.168.7.253")
        if kind == "open":
            run(self.router, "nft", f"add rule ip home inbound iifname wan tcp dport 8100 dnat to {self.desk.address}")
        for machine in self.lan.machines:
            machine.run("config", "set", "network.discovery.bootstrap", json.dumps([f"{NODES[0]}:6881"]))
        self.desk.run("config", "set", "global_discovery", json.dumps(kind != "off"))

    def dht_bytes(self) -> int:
        """In both directions, with the headers of IP."""
        listed = json.loads(run(self.router, "nft", "-j", "list counter ip traffic dht"))
        return int(listed["nftables"][1]["counter"]["bytes"])

    def wake_elsewhere(self) -> float:
        """The seconds until the desk has a connection."""
        ip(self.laptop.name, "-4 addr flush dev eth0")
        ip(self.laptop.name, "addr add 192.168.8.2/24 dev eth0")
        ip(self.laptop.name, "route add default via 192.168.8.253")
        begun = time.monotonic()
        self.laptop.resume(self.office)
        while not is_connected(self.desk):
            if time.monotonic() - begun > GIVE_UP_SECONDS:
                sys.exit(f"bench: {self.laptop.name} has not found its desk")
            time.sleep(0.1)
        return time.monotonic() - begun


def is_connected(machine: Machine) -> bool:
    return bool(machine.ask("status")["links"])


def discovery(args: argparse.Namespace, root: Path) -> None:
    dht = start_dht()
    kinds = ["off", *["open", "closed"] * args.rounds]
    homes = [Household(kind, number, args.program, root) for number, kind in enumerate(kinds, 1)]
    time.sleep(5)
    for home in homes:
        home.laptop.suspend()
    before = [home.desk.wake_ups() for home in homes]
    time.sleep(args.asleep)
    base, *rates = [(home.desk.wake_ups() - count) / args.asleep for home, count in zip(homes, before, strict=True)]
    off, *searching = homes
    most = max(home.dht_bytes() for home in searching)
    print(f"with one member off for {args.asleep} s: at most {most / 1000:.0f} kB to and from the DHT")
    print(f"wake-ups per second: at most {max(rates):.2f}, and {base:.2f} without global discovery")

    def wake(number: int) -> float:
        # Each laptop meets another moment of its desk's polls.
        time.sleep(number * 30 / len(searching))
        return searching[number].wake_elsewhere()

    with ThreadPoolExecutor(len(searching)) as threads:
        times = list(threads.map(wake, range(len(searching))))
    for kind in ("open", "closed"):
        seconds = [took for home, took in zip(searching, times, strict=True) if home.kind == kind]
        print(f"wake to connection, port {kind}: median {statistics.median(seconds):.1f} s, worst {max(seconds):.1f} s")
    off.laptop.resume(off.lan.name)
    for home in homes:
        home.lan.close()
    dht.communicate()
