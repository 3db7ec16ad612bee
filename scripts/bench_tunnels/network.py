"""The simulated network: a client and a server behind NAT routers, and a relay with a public address.

The routers randomize source ports, so hole punching fails and kith must use the relay. The server's router forwards
the ports of the test services, so that plain TCP can be compared on the same lines.
"""

import ctypes
import json
import os
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

SSH_PORT = 22
ECHO_PORT = 7000
SINK_PORT = 7001
PORTS = [SSH_PORT, ECHO_PORT, SINK_PORT]

PUBLIC = {"client-router": "198.51.100.2", "server-router": "198.51.100.3", "relay": "198.51.100.9"}
SUBNETS = {"client": "10.1.0", "server": "10.2.0"}
HOSTS = ["internet", *PUBLIC, *SUBNETS]
# The address at which plain TCP reaches a host.
ADDRESSES = {"relay": PUBLIC["relay"], "server": PUBLIC["server-router"]}
CLONE_NEWNET = 0x40000000
FIREWALL = """table ip home {
  chain inbound { type nat hook prerouting priority -100; }
  chain outbound { type nat hook postrouting priority 100; oifname "wan" masquerade fully-random; }
  chain self { type filter hook input priority 0; iifname "wan" ct state { new, invalid } drop; }
  chain outage { type filter hook forward priority -1; }
  chain through {
    type filter hook forward priority 0; policy drop;
    ct state established,related accept; iifname "lan" accept; ct status dnat accept;
  }
}"""


def on(host: str, *words: object) -> list[str]:
    """The command line that runs a command on a host."""
    return ["ip", "netns", "exec", host, *map(str, words)]


def run(host: str, *words: object) -> str:
    return subprocess.run(on(host, *words), check=True, stdout=subprocess.PIPE, text=True).stdout


def ip(host: str, command: str) -> None:
    subprocess.run(["ip", "-n", host, *command.split()], check=True)


def enter(namespace: int) -> None:
    """Moves this thread to a network namespace. Python has os.setns only from version 3.12."""
    if ctypes.CDLL(None, use_errno=True).setns(namespace, CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextmanager
def inside(host: str) -> Iterator[None]:
    """Sockets and devices that this thread creates meanwhile belong to the host."""
    with open("/proc/thread-self/ns/net") as ours, open(Path("/run/netns") / host) as theirs:
        enter(theirs.fileno())
        try:
            yield
        finally:
            enter(ours.fileno())


def socket_on(host: str) -> socket.socket:
    """A new TCP socket that belongs to a host."""
    with inside(host):
        created = socket.socket()
    created.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return created


class Network:
    """The hosts and their lines."""

    def __init__(self, congestion: str) -> None:
        self.congestion = congestion
        for host in HOSTS:
            subprocess.run(["ip", "netns", "add", host], check=True)
            ip(host, "link set lo up")
        ip("internet", "link add name switch up type bridge")
        for host, address in PUBLIC.items():
            ip(host, f"link add wan up type veth peer name {host} netns internet")
            ip("internet", f"link set {host} master switch up")
            ip(host, f"addr add {address}/24 dev wan")
        ip("relay", f"route replace 198.51.100.0/24 dev wan congctl {congestion}")
        for host, subnet in SUBNETS.items():
            router = f"{host}-router"
            ip(router, f"link add lan up type veth peer name eth0 netns {host}")
            ip(router, f"addr add {subnet}.1/24 dev lan")
            run(router, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
            run(router, "nft", FIREWALL)
            ip(host, "link set eth0 up")
            self.set_address(host, 2)
        ports = ", ".join(map(str, PORTS))
        rule = f"iifname wan tcp dport {{ {ports} }} dnat to {SUBNETS['server']}.2"
        run("server-router", "nft", f"add rule ip home inbound {rule}")

    def set_address(self, host: str, number: int) -> None:
        ip(host, "-4 addr flush dev eth0")
        ip(host, f"addr add {SUBNETS[host]}.{number}/24 dev eth0")
        ip(host, f"route replace default via {SUBNETS[host]}.1 congctl {self.congestion}")

    def limit(self, router: str, device: str, kbit: int) -> None:
        """Limits what a router sends on one side. Like many home routers, it buffers half a second."""
        burst = max(4096, kbit // 2)
        run(router, *f"tc qdisc replace dev {device} root tbf rate {kbit}kbit burst {burst} latency 500ms".split())

    def bytes_sent(self, router: str, device: str) -> int:
        """How many bytes have passed a limited line, including packet headers."""
        return int(json.loads(run(router, "tc", "-s", "-j", "qdisc", "show", "dev", device))[0]["bytes"])

    def disconnect_client(self) -> None:
        run("client-router", "nft", "add rule ip home outage drop")

    def reconnect_client(self) -> None:
        run("client-router", "nft", "flush chain ip home outage")

    def move_client(self) -> None:
        """Gives the client a new private and a new public address."""
        ip("client-router", "-4 addr flush dev wan")
        ip("client-router", "addr add 198.51.100.12/24 dev wan")
        self.set_address("client", 12)

    def close(self) -> None:
        for host in HOSTS:
            subprocess.run(["ip", "netns", "del", host], check=True)
