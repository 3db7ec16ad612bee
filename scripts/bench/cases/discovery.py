"""Global discovery: a desk stays at home while a laptop sleeps, and the laptop then wakes behind another router."""

import json
import os
import shlex
import signal
import subprocess
import time
from pathlib import Path

from ..lab.failure import require
from ..lab.network import INTERFACE, Host, make_router, plug_in
from ..results import KITH, SECONDS
from ..systems.device import start_network
from ..trial import Case, Trial
from .idle import WakeUps

DHT_PROGRAM = Path(__file__).resolve().parents[3] / "tests/common/dht.py"
NODES = [f"203.0.113.{last}" for last in range(1, 201)]
GATEWAY = "203.0.113.254"
# They fall silent later, and so stay in the routing tables of the others.
SILENT_NODES = NODES[4::5]
# Between each router and the DHT.
ROUND_TRIP_MS = 100
# The time in which the nodes fill their routing tables.
SETTLE_S = 45
ASLEEP_S = 200
# The devices, at the same port in each home.
PORT = 8100


def start_dht(trial: Trial) -> Host:
    """Returns the internet, through which the nodes are reached."""
    internet = trial.lab.network.host()
    internet.forward_packets()
    # libtorrent answers only on the interface that has its address, so the nodes need a host of their own.
    machine = trial.lab.machine("dht")
    internet.add_cable("dht", machine.host)
    internet.configure(f"ip address add {GATEWAY}/24 dev dht")
    internet.configure("ip link set dht up")
    machine.host.bring_up(NODES[0])
    for address in NODES[1:]:
        machine.host.configure(f"ip address add {address}/24 dev {INTERFACE}")
    machine.host.configure(f"ip route add default via {GATEWAY}")
    # Debian's package is only for its own Python. The program ends with its input.
    dht = machine.spawn(("/usr/bin/python3", DHT_PROGRAM, *NODES), subprocess.PIPE, subprocess.PIPE, subprocess.STDOUT)
    machine.children.append(dht)
    require(dht.stdout and dht.stdout.readline() == b"ready\n", "the DHT needs python3-libtorrent")
    time.sleep(SETTLE_S)
    silence = f'iifname "{INTERFACE}" ip daddr {{ {", ".join(SILENT_NODES)} }} drop;'
    table = f"table ip dht {{ chain inbound {{ type filter hook input priority 0; {silence} }}; }}"
    machine.host.configure(f"nft {shlex.quote(table)}")
    return internet


class Household:
    def __init__(self, trial: Trial, internet: Host, number: int) -> None:
        lab = trial.lab
        self.router, self.office = (lab.network.far_from(internet, 2 * number + n, ROUND_TRIP_MS) for n in (0, 1))
        make_router(self.router, "192.168.7", keeps_ports=True)
        make_router(self.office, "192.168.8", keeps_ports=True)
        machines = [lab.machine(f"desk{number}"), lab.machine(f"laptop{number}")]
        for last, machine in enumerate(machines, 2):
            plug_in(machine.host, self.router, f"192.168.7.{last}")
        self.desk, self.laptop = start_network(trial.kith, lab, machines)
        for device in (self.desk, self.laptop):
            device.run("config", "set", "network.discovery.bootstrap", json.dumps([f"{NODES[0]}:6881"]))

    def open_port(self) -> None:
        rule = f"iifname {INTERFACE} tcp dport {PORT} dnat to {self.desk.machine.host.address}"
        self.router.configure(f"nft add rule ip home forwards {rule}")

    def traffic_bytes(self) -> int:
        return self.router.sent_bytes() + self.router.received_bytes()

    def close_lid(self) -> None:
        os.kill(self.laptop.pid, signal.SIGSTOP)
        self.laptop.machine.host.configure(f"ip link delete {INTERFACE}")

    def wake_elsewhere(self) -> float:
        """The seconds until the desk has a connection."""
        lab = self.desk.lab
        lab.wait("the desk to miss the laptop", lambda: not self.desk.get("status")["links"])
        plug_in(self.laptop.machine.host, self.office, "192.168.8.2")
        begun = time.monotonic()
        os.kill(self.laptop.pid, signal.SIGCONT)
        lab.wait(f"{self.laptop.name} to find its desk", lambda: self.desk.get("status")["links"])
        return time.monotonic() - begun


def discovery(trial: Trial) -> None:
    """Find a desk at home through a DHT of 200 nodes, from behind another router."""
    internet = start_dht(trial)
    homes = without, with_port, behind_nat = [Household(trial, internet, number) for number in (1, 2, 3)]
    with_port.open_port()
    for home in (with_port, behind_nat):
        home.desk.run("config", "set", "global_discovery", "true")
    # The laptops must learn of it before they sleep.
    time.sleep(5)
    for home in homes:
        home.close_lid()
    wake_ups = {home: WakeUps(home.desk.machine) for home in homes}
    before = behind_nat.traffic_bytes()
    seconds = trial.scaled(ASLEEP_S)
    for _ in range(seconds):
        time.sleep(1)
        for counter in wake_ups.values():
            counter.sample()
    additional = wake_ups[behind_nat].count() - wake_ups[without].count()
    trial.note("discovery: traffic with one member off", (behind_nat.traffic_bytes() - before) / seconds, "B/s")
    trial.note("discovery: additional wake-ups", additional / seconds, "/s")
    trial.note("discovery: wake to connection, with an open port", with_port.wake_elsewhere(), SECONDS)
    trial.note("discovery: the same without one", behind_nat.wake_elsewhere(), SECONDS)


CASES = [Case("discovery", discovery, systems=(KITH,), slow=(KITH,))]
