"""Two network namespaces, and the line between them."""

import http.client
import itertools
import json
import socket
import subprocess
import sys
from dataclasses import dataclass
from typing import Any

import procs
from long_path import SO_SNDBUFFORCE
from network import ip, on, run, socket_on
from path_end import DEVICE

from .waiting import until

SIDES = ("a", "b")
ADDRESSES = {"a": "10.77.0.1", "b": "10.77.0.2"}
NUMBERS = itertools.count()


@dataclass(frozen=True)
class Shape:
    """The rate of a line in each direction, and its round-trip time."""

    mbit: int
    rtt_ms: int


class Line:
    """Connects the sides a and b. Without a shape, it is as fast as the machine."""

    def __init__(self, shape: Shape | None) -> None:
        number = next(NUMBERS)
        self.hosts = {side: f"folders{number}{side}" for side in SIDES}
        self.ends: list[Any] = []
        for host in self.hosts.values():
            ip_netns("add", host)
            ip(host, "link set lo up")
        if shape:
            self.connect_shaped(shape)
        else:
            self.connect_directly()

    def connect_directly(self) -> None:
        ip(self.hosts["a"], f"link add {DEVICE} type veth peer name {DEVICE} netns {self.hosts['b']}")
        for side, host in self.hosts.items():
            # With one hardware address and no IPv6 address, the kernel sends nothing of its own.
            ip(host, f"link set {DEVICE} address 02:00:00:00:00:01 arp off addrgenmode none")
            ip(host, f"addr add {ADDRESSES[side]}/24 dev {DEVICE}")
            ip(host, f"link set {DEVICE} up")
        # Otherwise discovery would find the interface only later, in the middle of a measurement.
        for host in self.hosts.values():
            until(lambda: "state UP" in run(host, "ip", "link", "show", DEVICE), 30)

    def connect_shaped(self, shape: Shape) -> None:
        program = procs.ROOT / "scripts/bench_pieces/path_end.py"
        for side, end in zip(SIDES, socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)):
            with end:
                end.setsockopt(socket.SOL_SOCKET, SO_SNDBUFFORCE, 1 << 24)
                words = self.on(side, sys.executable, program, end.fileno(), shape.rtt_ms / 2000, 0, ADDRESSES[side])
                self.ends.append(procs.start(*words, pass_fds=[end.fileno()]))
        for host in self.hosts.values():
            until(lambda: f"{DEVICE}:" in run(host, "ip", "link", "show", "up"), 30)
            run(host, *f"tc qdisc add dev {DEVICE} root tbf rate {shape.mbit}mbit burst 64k latency 60ms".split())

    def on(self, side: str, *words: object) -> list[str]:
        """The command line that runs a command on one side."""
        return on(self.hosts[side], *words)

    def wire_bytes(self) -> int:
        """The bytes that have crossed the line in both directions, including packet headers."""
        counters = json.loads(run(self.hosts["a"], "ip", "-s", "-j", "link", "show", DEVICE))[0]["stats64"]
        return int(counters["rx"]["bytes"] + counters["tx"]["bytes"])

    def request(self, side: str, port: int, path: str, token: str, body: object = None) -> Any:
        """Calls a JSON API on the loopback interface of one side. This is cheaper than starting a process."""
        with socket_on(self.hosts[side]) as stream:
            stream.settimeout(30)
            stream.connect(("127.0.0.1", port))
            connection = http.client.HTTPConnection("127.0.0.1", port)
            connection.sock = stream
            method, data = ("GET", None) if body is None else ("POST", json.dumps(body))
            connection.request(method, path, data, {"Authorization": f"Bearer {token}", "X-API-Key": token})
            with connection.getresponse() as response:
                text = response.read()
        if response.status >= 300:
            raise OSError(f"{path}: status {response.status}")
        return json.loads(text) if text.strip() else None

    def close(self) -> None:
        procs.stop(*self.ends)
        for host in self.hosts.values():
            ip_netns("del", host)


def ip_netns(action: str, host: str) -> None:
    subprocess.run(["ip", "netns", action, host], check=True)
