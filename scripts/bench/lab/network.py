"""Network namespaces, and the lines and routers between them."""

import ctypes
import fcntl
import os
import shlex
import socket
import struct
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from .failure import require

CLONE_NEWNET = 0x40000000  # linux/sched.h
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000  # linux/if_tun.h
OWN_NAMESPACE = "/proc/thread-self/ns/net"
INTERFACE = "eth0"
TOOL_LIMIT_S = 30


def firewall(keeps_ports: bool) -> str:
    """Random source ports defeat hole punching, so devices behind two such routers need a relay."""
    translation = "masquerade" if keeps_ports else "masquerade fully-random"
    return f"""table ip home {{
      chain forwards {{ type nat hook prerouting priority -100; }}
      chain outbound {{ type nat hook postrouting priority 100; oifname "{INTERFACE}" {translation}; }}
      chain inbound {{ type filter hook input priority 0; iifname "{INTERFACE}" ct state {{ new, invalid }} drop; }}
    }}"""


@dataclass(frozen=True)
class Line:
    """A line with this rate in each direction."""

    mbit: int
    round_trip_ms: int


def call_libc(function: str, *arguments: int) -> None:
    """Python has os.unshare and os.setns only from version 3.12."""
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments):
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")


@contextmanager
def returning() -> Iterator[None]:
    """Brings this thread back to its present namespace."""
    with open(OWN_NAMESPACE) as origin:
        try:
            yield
        finally:
            call_libc("setns", origin.fileno(), CLONE_NEWNET)


class Host:
    """A network namespace. It has no name, so it ends with its last process, even if this program is killed."""

    def __init__(self) -> None:
        self.address = "127.0.0.1"
        with returning():
            call_libc("unshare", CLONE_NEWNET)
            self.namespace = os.open(OWN_NAMESPACE, os.O_RDONLY)
        self.configure("ip link set lo up")

    @contextmanager
    def entered(self) -> Iterator[None]:
        """The sockets and processes that this thread creates meanwhile belong to the host."""
        with returning():
            call_libc("setns", self.namespace, CLONE_NEWNET)
            yield

    def configure(self, command: str) -> None:
        with self.entered():
            done = subprocess.run(shlex.split(command), capture_output=True, text=True, timeout=TOOL_LIMIT_S)
        require(done.returncode == 0, f"`{command}` failed: {done.stderr}")

    def add_cable(self, interface: str, other: "Host") -> None:
        """Connects a new interface to the main interface of the other host."""
        namespace = f"/proc/{os.getpid()}/fd/{other.namespace}"
        self.configure(f"ip link add {interface} type veth peer name {INTERFACE} netns {namespace}")

    def add_tunnel(self, interface: str = INTERFACE) -> int:
        """Creates an interface, and returns the descriptor through which its packets pass."""
        with self.entered():
            tunnel = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            fcntl.ioctl(tunnel, TUNSETIFF, struct.pack("16sH22x", interface.encode(), IFF_TUN | IFF_NO_PI))
        return tunnel

    def bring_up(self, address: str) -> None:
        self.address = address
        # Without an IPv6 address, the kernel sends no solicitations, which would count as the daemons' traffic.
        self.configure(f"ip link set {INTERFACE} addrgenmode none")
        self.configure(f"ip address add {address}/24 dev {INTERFACE}")
        self.configure(f"ip link set {INTERFACE} up")

    def forward_packets(self) -> None:
        with self.entered():
            Path("/proc/sys/net/ipv4/ip_forward").write_text("1")

    def socket(self) -> socket.socket:
        with self.entered():
            created = socket.socket()
        created.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return created

    def read_table(self, name: str) -> list[list[str]]:
        with self.entered():
            return [line.split() for line in Path("/proc/thread-self/net", name).read_text().splitlines()]

    def is_listening(self, port: int) -> bool:
        """Makes no connection, which a server would take for a client."""
        listening = "0A"
        sockets = self.read_table("tcp")
        return any(local.endswith(f":{port:04X}") and state == listening for _, local, _, state, *_ in sockets)

    def sent_bytes(self) -> int:
        """What has left the main interface, with packet headers."""
        return sum(int(row[9]) for row in self.read_table("dev") if row[0] == f"{INTERFACE}:")

    def received_bytes(self) -> int:
        return sum(int(row[1]) for row in self.read_table("dev") if row[0] == f"{INTERFACE}:")


class Network:
    """Builds the hosts of one lab. None of them has a route to the outside."""

    def __init__(self, cleanup: ExitStack) -> None:
        self.cleanup = cleanup

    def host(self) -> Host:
        host = Host()
        self.cleanup.callback(os.close, host.namespace)
        return host

    def pair(self, line: Line | None = None) -> list[Host]:
        """Two connected hosts. Without a line, the connection is as fast as the machine."""
        hosts = [self.host(), self.host()]
        if line:
            self.connect_slowly(hosts, line)
        else:
            hosts[0].add_cable(INTERFACE, hosts[1])
            for host in hosts:
                # With one hardware address for both ends, no ARP is needed, which would count as traffic.
                host.configure(f"ip link set {INTERFACE} address 02:00:00:00:00:01 arp off")
        for number, host in enumerate(hosts, 1):
            host.bring_up(f"10.77.0.{number}")
        return hosts

    def connect_slowly(self, hosts: list[Host], line: Line) -> None:
        tunnels = [host.add_tunnel() for host in hosts]
        for host in hosts:
            host.configure(f"ip link set {INTERFACE} txqueuelen 10000")
            host.configure(f"tc qdisc add dev {INTERFACE} root tbf rate {line.mbit}mbit burst 64k latency 60ms")
        self.join_tunnels(tunnels, line.round_trip_ms)

    def join_tunnels(self, tunnels: list[int], round_trip_ms: int) -> None:
        for tunnel in tunnels:
            self.cleanup.callback(os.close, tunnel)
        # It runs on no host, so its processor time is not counted.
        words = [sys.executable, Path(__file__).with_name("delay.py"), round_trip_ms / 2000, *tunnels]
        delay = self.cleanup.enter_context(subprocess.Popen(list(map(str, words)), pass_fds=tunnels))
        self.cleanup.callback(delay.kill)

    def lan(self, count: int, subnet: str = "10.77.0") -> list[Host]:
        """Hosts on one switch."""
        switch = self.host()
        switch.configure("ip link add name switch up type bridge")
        hosts = [self.host() for _ in range(count)]
        for number, host in enumerate(hosts, 1):
            switch.add_cable(f"port{number}", host)
            switch.configure(f"ip link set port{number} master switch up")
            host.bring_up(f"{subnet}.{number}")
        return hosts

    def far_from(self, internet: Host, number: int, round_trip_ms: int) -> Host:
        """A new host with a public address, and a line of its own to a host that forwards packets."""
        host = self.host()
        self.join_tunnels([host.add_tunnel(), internet.add_tunnel(f"line{number}")], round_trip_ms)
        host.bring_up(f"198.51.100.{number}")
        host.configure(f"ip route add default dev {INTERFACE}")
        internet.configure(f"ip link set line{number} up")
        internet.configure(f"ip route add {host.address} dev line{number}")
        return host

    def behind(self, router: Host, subnet: str) -> Host:
        """Makes a host a home router with NAT, and returns a new host behind it."""
        host = self.host()
        make_router(router, subnet, keeps_ports=False)
        plug_in(host, router, f"{subnet}.2")
        return host


def make_router(router: Host, subnet: str, keeps_ports: bool) -> None:
    """Gives a host a switch for a home, and NAT."""
    router.configure("ip link add name home up type bridge")
    router.configure(f"ip address add {subnet}.1/24 dev home")
    router.configure(f"nft {shlex.quote(firewall(keeps_ports))}")
    router.forward_packets()


def plug_in(host: Host, router: Host, address: str) -> None:
    subnet, _, number = address.rpartition(".")
    router.add_cable(f"port{number}", host)
    router.configure(f"ip link set port{number} master home up")
    host.bring_up(address)
    host.configure(f"ip route add default via {subnet}.1")
