"""Many idle connections through one port, and the memory that each costs on both ends, against ssh -L."""

import argparse
import re
import resource
import socket
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from lab import Address, connect, heading, is_listening, open_lab, wait
from network import ADDRESSES, ECHO_PORT
from services import echo_once, expect_echo, serve

SSH_LOCAL_PORT = 20000
# How long the connections are idle before the memory is measured, in seconds.
IDLE = 3
# How many connections are opened at once. It is below the listen backlog of ssh.
BATCH = 100


@dataclass(frozen=True)
class Result:
    opened: int
    # Resident memory for each connection, on the client and on the server.
    kib: list[float]
    # Why no more connections could be opened.
    failure: str


def resident_kib(pid: int) -> int:
    """The resident memory of a process and its descendants."""
    process = Path(f"/proc/{pid}")
    own = sum(map(int, re.findall(r"VmRSS:\s+(\d+)", (process / "status").read_text())))
    children = [child for task in process.glob("task/*/children") for child in task.read_text().split()]
    return own + sum(resident_kib(int(child)) for child in children)


@contextmanager
def more_open_files(needed: int) -> Iterator[None]:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < needed:
        sys.exit(f"bench: this needs {needed} open files, but the limit is {hard}; raise it with ulimit -Hn")
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, needed), hard))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def echo_all(batch: list[socket.socket]) -> Iterator[socket.socket]:
    """Sends a byte on all connections at once. Yields each connection when its echo has arrived."""
    for connection in batch:
        connection.sendall(b"x")
    for connection in batch:
        expect_echo(connection)
        yield connection


def measure(address: Address, count: int, pids: list[int]) -> Result:
    """Opens connections until one fails. Each must echo a byte before and after it is idle."""
    with ExitStack() as stack:
        # The first connection pays for what all share, such as the link.
        opened = [stack.enter_context(connect(address))]
        echo_once(opened[0])
        before = [resident_kib(pid) for pid in pids]
        failure = ""
        try:
            while len(opened) < count:
                batch = [stack.enter_context(connect(address)) for _ in range(min(BATCH, count - len(opened)))]
                opened.extend(echo_all(batch))
        except OSError as error:
            failure = f"the next one failed: {error}"
        time.sleep(IDLE)
        growth = [resident_kib(pid) - kib for pid, kib in zip(pids, before)]
        alive = sum(1 for _ in echo_all(opened))
    return Result(alive, [kib / max(len(opened) - 1, 1) for kib in growth], failure)


def print_row(name: str, result: Result, remark: str) -> None:
    client, server = result.kib
    print(f"  {name:7} {result.opened:6} {client:8.1f} KiB {server:8.1f} KiB   {remark}".rstrip(), flush=True)
    if result.failure:
        print(f"  {name:7} {result.failure}", flush=True)


def connections(args: argparse.Namespace) -> None:
    # The daemons start before the limit is raised, so they have the limit that a user's daemon has.
    with open_lab(args.congestion) as lab, more_open_files(2 * args.connections + 256), serve("server") as services:
        pids = [lab.nodes[host].pid for host in ("client", "server")]
        kith = measure(lab.forward("server", ECHO_PORT), args.connections, pids)
        wait("the connections to close", lambda: services.connections() == 0)
        options = lab.start_sshd("server")
        sshd = lab.processes[-1]
        tunnel = f"{SSH_LOCAL_PORT}:127.0.0.1:{ECHO_PORT}"
        client = lab.start("client", "ssh", *options, "-N", "-L", tunnel, ADDRESSES["server"])
        wait("ssh -L", lambda: is_listening("client", SSH_LOCAL_PORT))
        ssh = measure(("127.0.0.1", SSH_LOCAL_PORT), args.connections, [client.pid, sshd.pid])
    heading(f"{args.connections} idle connections through one port, resident memory for each")
    print(f"  {'':7} {'open':>6} {'client':>12} {'server':>12}")
    print_row("ssh -L", ssh, "")
    print_row("kith", kith, f"kith / ssh {sum(kith.kib) / sum(ssh.kib):.2f}" if sum(ssh.kib) > 0 else "")
