"""Keystroke echo on an idle line with delay and loss, against plain TCP and QUIC at the same time."""

import argparse
import importlib.util
import random
import shutil
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from echo import KEYSTROKE_INTERVAL
from lab import Address, Lab, connect, heading, is_listening, open_lab, stop, wait
from lossy_line import lossy_line
from network import ADDRESSES, ECHO_PORT
from services import echo_once, serve

TARGETS = {"direct": "relay", "relayed": "server"}
ROUND_TRIP_MS = 50
LOSS = 0.02
GOAL_MS = 130
QUIC_PORT = 7002


def start_quic(lab: Lab) -> Address:
    """Starts an echo server on the relay. Returns the address on the client that leads to it."""
    address = ADDRESSES["relay"]
    request = (
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout quic.key -out quic.pem"
        f" -subj /CN=relay -addext subjectAltName=IP:{address}"
    )
    if lab.start("relay", *request.split()).wait():
        sys.exit("bench: cannot create a certificate for QUIC")
    script = Path(__file__).resolve().with_name("quic.py")
    lab.start("relay", sys.executable, script, "serve", address, QUIC_PORT, "quic.pem", "quic.key")
    lab.start("client", sys.executable, script, "forward", address, QUIC_PORT, "quic.pem")
    wait("QUIC", lambda: is_listening("client", QUIC_PORT))
    return "127.0.0.1", QUIC_PORT


def type_keys(address: Address, count: int) -> list[float]:
    """Returns the time of each echo in milliseconds, sorted."""
    times = []
    with connect(address) as shell:
        echo_once(shell)
        for _ in range(count):
            time.sleep(KEYSTROKE_INTERVAL * random.uniform(0.5, 1.5))
            typed = time.monotonic()
            echo_once(shell)
            times.append((time.monotonic() - typed) * 1000)
    return sorted(times)


def measure(args: argparse.Namespace, target: str, with_quic: bool) -> dict[str, list[float]]:
    with open_lab(args.congestion) as lab, serve(target), lossy_line(ROUND_TRIP_MS / 1000, LOSS):
        # TCP remembers its shortest round trip, so the client must connect again over the slower line.
        stop(lab.nodes["client"])
        lab.start_node("client")
        wait("the client to connect again", lambda: lab.nodes_alive("client") == len(lab.nodes))
        addresses = {"plain TCP": (ADDRESSES[target], ECHO_PORT)}
        if with_quic:
            addresses["QUIC"] = start_quic(lab)
        addresses["kith"] = lab.forward(target, ECHO_PORT)
        with ThreadPoolExecutor(len(addresses)) as pool:
            typists = {name: pool.submit(type_keys, address, args.keys) for name, address in addresses.items()}
        if lab.is_relayed(target) != (target == "server"):
            sys.exit("bench: the connection did not take the intended path")
        return {name: typist.result() for name, typist in typists.items()}


def loss(args: argparse.Namespace) -> None:
    heading(f"echo of {args.keys} keys, {ROUND_TRIP_MS} ms round trip, {LOSS:.0%} loss each way, {args.congestion}")
    has_quic = bool(importlib.util.find_spec("aioquic") and shutil.which("openssl"))
    if not has_quic:
        print("  QUIC SKIPPED: it needs openssl and the Python package aioquic")
    print(f"  {'path':8} {'system':10} {'median':>9} {'p95':>9} {'p99':>9} {'mean':>9}  over {GOAL_MS} ms")
    for path in filter(TARGETS.__contains__, args.paths):
        for name, times in measure(args, TARGETS[path], has_quic and path == "direct").items():
            figures = [*(times[int(len(times) * share)] for share in (0.5, 0.95, 0.99)), statistics.mean(times)]
            late = sum(took > GOAL_MS for took in times) / len(times)
            print(f"  {path:8} {name:10}", *(f"{ms:6.0f} ms" for ms in figures), f"{late:12.1%}", flush=True)
