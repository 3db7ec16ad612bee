"""Keystroke echo beside an upload on a slow line, against plain TCP beside a plain TCP upload."""

import argparse
import os
import statistics
import sys
import time
from dataclasses import dataclass

from lab import Address, Lab, connect, heading, open_lab, program
from network import ADDRESSES, ECHO_PORT, SINK_PORT
from services import echo_once, serve

# Time for the queues to fill before echoes are measured, in seconds.
WARM_UP = 8
KEYSTROKE_INTERVAL = 0.1


@dataclass(frozen=True)
class Route:
    """The target of the traffic, and the router and device with the slow line."""

    target: str
    router: str
    device: str


PATHS = {
    "direct": Route("relay", "client-router", "wan"),
    "relayed": Route("server", "client-router", "wan"),
    "onward": Route("server", "server-router", "lan"),
}
BULK = ["forward", "file", "folder"]


@dataclass(frozen=True)
class Result:
    median_ms: float
    p95_ms: float
    # The share of the slow line that was used, including packet headers.
    line_used: float
    # The rate at which the sink received the upload; 0 for files and folders.
    upload_kbit: float


def start_upload(lab: Lab, sink: Address) -> None:
    lab.start("client", "bash", "-c", f"exec cat /dev/zero >/dev/tcp/{sink[0]}/{sink[1]}")


def start_bulk(lab: Lab, bulk: str, target: str, size: int) -> None:
    """Starts traffic from the client to the target that lasts for at least `size` bytes."""
    if bulk == "plain":
        start_upload(lab, (ADDRESSES[target], SINK_PORT))
        return
    if bulk == "forward":
        start_upload(lab, lab.forward(target, SINK_PORT))
        return
    source = lab.home / "source"
    source.mkdir()
    (source / "file").write_bytes(os.urandom(size))
    if bulk == "file":
        ticket = lab.kith("client", "share", source / "file")
        lab.start(target, program(), "get", ticket, "--out", lab.home / "copy", "--progress", "none")
    else:
        ticket = lab.kith("client", "folder", "add", source)
        lab.kith(target, "folder", "join", ticket, lab.home / "copy")


def measure(args: argparse.Namespace, route: Route, bulk: str) -> Result:
    with open_lab(args.congestion) as lab, serve(route.target) as services:
        address = (ADDRESSES[route.target], ECHO_PORT) if bulk == "plain" else lab.forward(route.target, ECHO_PORT)
        with connect(address) as shell:
            echo_once(shell)
            lab.network.limit(route.router, route.device, args.kbit)
            bytes_per_second = args.kbit * 125
            start_bulk(lab, bulk, route.target, 3 * (WARM_UP + args.seconds) * bytes_per_second)
            time.sleep(WARM_UP)
            sent = lab.network.bytes_sent(route.router, route.device)
            sunk = services.sunk_bytes
            started = time.monotonic()
            times = []
            while time.monotonic() < started + args.seconds:
                typed = time.monotonic()
                echo_once(shell)
                times.append((time.monotonic() - typed) * 1000)
                time.sleep(KEYSTROKE_INTERVAL)
            elapsed = time.monotonic() - started
            sunk = services.sunk_bytes - sunk
            sent = lab.network.bytes_sent(route.router, route.device) - sent
        if bulk != "plain" and lab.is_relayed(route.target) != (route.target == "server"):
            sys.exit("bench: the connection did not take the intended path")
    p95 = sorted(times)[int(len(times) * 0.95)]
    return Result(statistics.median(times), p95, sent / elapsed / bytes_per_second, sunk / elapsed / 125)


def print_row(path: str, traffic: str, result: Result, plain: Result) -> None:
    upload = f"{result.upload_kbit:.0f} kbit/s" if result.upload_kbit else "-"
    print(
        f"  {path:8} {traffic:13} {result.median_ms:6.0f} ms {result.p95_ms:6.0f} ms"
        f" {result.median_ms / plain.median_ms:12.2f} {result.line_used:10.0%} {upload:>13}",
        flush=True,
    )


def echo(args: argparse.Namespace) -> None:
    heading(f"keystroke echo beside an upload, {args.kbit} kbit/s with a buffer of 500 ms, {args.congestion}")
    print("  direct and relayed: the client's uplink is slow; onward: the line from the relay to the server is slow")
    print(f"  {'path':8} {'traffic':13} {'median':>9} {'p95':>9} {'/ plain TCP':>12} {'line used':>10} {'upload':>13}")
    for path in args.paths:
        plain = measure(args, PATHS[path], "plain")
        print_row(path, "plain TCP", plain, plain)
        for bulk in args.bulk:
            print_row(path, f"kith {bulk}", measure(args, PATHS[path], bulk), plain)
