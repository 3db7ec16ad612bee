"""Measures the member list: the time to join, the time of a removal, and the cost of many members.

Run it as scripts/bench.sh members.
"""

import argparse
import json
import os
import secrets
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

# The longest wait for anything that should happen at once, in seconds.
TIMEOUT = 60
NO_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def wait(what: str, done: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not done():
        if time.monotonic() > deadline:
            sys.exit(f"bench: timed out waiting for {what}")
        time.sleep(0.001)


class Node:
    """A daemon with its own home directory."""

    def __init__(self, program: str, root: Path) -> None:
        self.program = program
        self.home = Path(tempfile.mkdtemp(dir=root))
        self.state = self.home / "state"
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, *words: str) -> "Node":
        settings = [f"state.dir={self.state}", f"label={self.home.name}", "network.controller.listen.router=false"]
        flags = [word for setting in settings for word in ("-s", setting)]
        with open(self.home / "log", "ab") as log:
            self.process = subprocess.Popen(
                [self.program, *flags, "--port", "0", *words], env={"HOME": str(self.home)}, stdout=log, stderr=log
            )
        wait("a daemon to start", self.answers)
        return self

    def stop(self) -> None:
        assert self.process
        self.process.terminate()
        self.process.wait()

    def answers(self) -> bool:
        try:
            return bool(self.ask("status"))
        except (OSError, ValueError):
            return False

    def ask(self, route: str, body: object = None) -> Any:
        address = (self.state / "control.addr").read_text().strip()
        token = (self.state / "control.token").read_text().strip()
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        with NO_PROXY.open(urllib.request.Request(f"http://{address}/api/v1/{route}", data, headers)) as answer:
            return json.load(answer)

    def await_links(self, links: int) -> None:
        wait("links", lambda: self.ask("status")["links"] >= links)

    def private_kib(self) -> int:
        assert self.process
        lines = Path(f"/proc/{self.process.pid}/status").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith("RssAnon"))


def network(program: str, root: Path, listed: bool, size: int) -> list[Node]:
    nodes = [Node(program, root).start("-s", f"network.secret={secrets.token_hex(32)}")]
    if listed:
        nodes[0].ask("members/enable", {})
    while len(nodes) < size:
        nodes.append(join(nodes[0], root, len(nodes))[0])
    return nodes


def join(first: Node, root: Path, links: int) -> tuple[Node, float]:
    """A new node, and the seconds from the start of `join` until it has all its links."""
    listed = (first.state / "members.bin").exists()
    line = first.ask("invitation", {} if listed else None)["line"]
    begun = time.monotonic()
    node = Node(first.program, root).start("join", line)
    node.await_links(links)
    return node, time.monotonic() - begun


def join_times(args: argparse.Namespace, root: Path) -> None:
    kinds = {"secret only": (args.program, False), "member list": (args.program, True)}
    if args.baseline:
        kinds = {"baseline": (args.baseline, False), **kinds}
    networks = {name: network(program, root, listed, 4) for name, (program, listed) in kinds.items()}
    times: dict[str, list[float]] = {name: [] for name in kinds}
    for _ in range(args.rounds):
        for name, nodes in networks.items():
            node, seconds = join(nodes[0], root, len(nodes))
            times[name].append(seconds)
            node.stop()
    reference = statistics.median(next(iter(times.values())))
    for name, seconds_each in times.items():
        median = statistics.median(seconds_each)
        print(f"join as the fifth node, {name}: {median * 1000:.0f} ms ({median / reference:.2f} times)")
        for node in networks[name]:
            node.stop()


def removal_times(args: argparse.Namespace, root: Path) -> None:
    nodes = network(args.program, root, True, 4)
    closed, confirmed = [], []
    with socket.create_server(("127.0.0.1", 0)) as service:
        nodes[1].ask("offer", {"service": f"22=localhost:{service.getsockname()[1]}"})
        server = nodes[1].ask("status")["id"]
        for _ in range(args.rounds):
            lost = join(nodes[0], root, len(nodes))[0]
            who = lost.ask("status")["id"]
            port = lost.ask("forward", {"local": 0, "to": server, "port": 22})["local"]
            with socket.create_connection(("127.0.0.1", port)), service.accept()[0] as session:
                command = [args.program, "-s", f"state.dir={nodes[0].state}", "remove", who, "--yes"]
                begun = time.monotonic()
                with subprocess.Popen(command, env={"HOME": str(root)}, stdout=subprocess.DEVNULL) as remove:
                    session.settimeout(TIMEOUT)
                    try:
                        session.recv(1)
                    except ConnectionResetError:
                        pass
                    closed.append(time.monotonic() - begun)
                confirmed.append(time.monotonic() - begun)
                if remove.returncode != 0:
                    sys.exit("bench: remove failed")
            lost.stop()
    print(f"remove, until another member resets a forwarded connection: at most {max(closed) * 1000:.0f} ms")
    print(f"remove, until all have confirmed: median {statistics.median(confirmed) * 1000:.0f} ms")
    for node in nodes:
        node.stop()


def cost(args: argparse.Namespace, root: Path) -> None:
    (node,) = network(args.program, root, True, 1)

    def kib_after_restart() -> float:
        sizes = []
        for _ in range(5):
            node.stop()
            node.start()
            time.sleep(0.5)
            sizes.append(node.private_kib())
        return statistics.median(sizes)

    before = kib_after_restart()
    for number in range(args.members - 1):
        node.ask("members/add", {"id": secrets.token_hex(32), "name": f"machine-{number}"})
    memory = kib_after_restart() - before
    disk = (node.state / "members.bin").stat().st_size / 1024
    print(f"{args.members} members: {memory:.0f} KiB of memory, {disk:.0f} KiB on disk")
    node.stop()


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench.sh members", description=__doc__)
    parser.add_argument("--baseline", help="another build of kith, whose join time is the reference")
    parser.add_argument("--rounds", type=int, default=15, help="number of joins and of removals (15)")
    parser.add_argument("--members", type=int, default=1000, help="size of the large list (1000)")
    args = parser.parse_args()
    if os.getpid() != 1:
        sys.exit("bench: this needs its own namespaces; run scripts/bench.sh members")
    args.program = os.environ["KITH_NODE"]
    with tempfile.TemporaryDirectory() as root:
        for measure in (join_times, removal_times, cost):
            measure(args, Path(root))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    main()
