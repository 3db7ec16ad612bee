"""Machines on one switch, each with its own network namespace and a daemon with the settings of `kith up`."""

import contextlib
import ctypes
import json
import os
import signal
import struct
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

# The longest wait for anything, in seconds.
TIMEOUT = 60
CLOCK_SOURCE = Path(__file__).resolve().parents[2] / "tests/common/clock.c"
CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)
NO_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))
# A router that drops everything, as the internet does with packets for a machine that is off.
SILENT_ROUTER = "192.168.7.254"


def wait(what: str, done: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not done():
        if time.monotonic() > deadline:
            sys.exit(f"bench: timed out waiting for {what}")
        time.sleep(0.002)


def ip(line: str) -> None:
    subprocess.run(["ip", *line.split()], check=True)


def set_network(namespace: int) -> None:
    if LIBC.setns(namespace, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")


class Lan:
    """A network: the first machine creates it, and invites the others."""

    def __init__(self, name: str, program: str, root: Path, size: int) -> None:
        self.name = name
        self.program = program
        self.root = root
        self.clock_library = root / "clock.so"
        if not self.clock_library.exists():
            options = ["-O2", "-shared", "-fPIC", "-o", str(self.clock_library)]
            subprocess.run(["cc", *options, CLOCK_SOURCE, "-ldl"], check=True)
        ip(f"link add {name} up type bridge")
        self.machines = [Machine(self, number) for number in range(1, size + 1)]
        admin = self.machines[0]
        admin.set_up("-s", f"label={admin.name}")
        for machine in self.machines[1:]:
            machine.set_up(admin.run("invite", "--name", machine.name))
        for machine in self.machines:
            machine.await_links(size - 1)

    def close(self) -> None:
        for machine in self.machines:
            machine.stop()


class Machine:
    def __init__(self, lan: Lan, number: int) -> None:
        self.lan = lan
        self.name = f"{lan.name}-{number}"
        self.address = f"192.168.7.{number}"
        self.home = lan.root / self.name
        self.state = self.home / ".local/share/kith/home"
        self.process: subprocess.Popen[bytes] | None = None
        self.slept_ns = 0
        self.suspended_ns = 0
        self.home.mkdir()
        self.clock = self.home / "clock"
        self.clock.write_bytes(bytes(16))
        self.environment = {"HOME": str(self.home), "XDG_RUNTIME_DIR": str(self.home / "run")}
        ip(f"netns add {self.name}")
        ip(f"link add {self.name} up master {lan.name} type veth peer name eth0 netns {self.name}")
        with self.inside():
            # The kernel's own IPv6 packets would count as idle traffic.
            Path("/proc/sys/net/ipv6/conf/eth0/disable_ipv6").write_text("1")
            for line in ("link set lo up", f"addr add {self.address}/24 dev eth0", "link set eth0 up"):
                ip(line)
            ip(f"route add 10.0.0.0/8 via {SILENT_ROUTER}")
        self.silence(SILENT_ROUTER)

    @contextlib.contextmanager
    def inside(self) -> Iterator[None]:
        """Sockets and processes that are created in this block are on this machine."""
        with open("/proc/thread-self/ns/net") as outer, open(f"/run/netns/{self.name}") as inner:
            set_network(inner.fileno())
            try:
                yield
            finally:
                set_network(outer.fileno())

    def silence(self, address: str) -> None:
        """Sends packets for an address nowhere, so that a dial ends only with its timeout."""
        ip(f"-n {self.name} neighbor replace {address} lladdr 02:00:00:00:00:01 dev eth0 nud permanent")

    def run(self, *words: str) -> str:
        with self.inside():
            done = subprocess.run([self.lan.program, *words], env=self.environment, capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(f"bench: {words[0]} failed on {self.name}: {done.stderr}")
        return done.stdout.strip()

    def ask(self, route: str, body: object = None) -> Any:
        address = (self.state / "control.addr").read_text().strip()
        token = (self.state / "control.token").read_text().strip()
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"http://{address}/api/v1/{route}", data, headers)
        with self.inside(), NO_PROXY.open(request, timeout=TIMEOUT) as answer:
            return json.load(answer)

    def await_links(self, links: int) -> None:
        """Waits until the daemon answers, and has at least this many connections."""

        def has_links() -> bool:
            try:
                return bool(self.ask("status")["links"] >= links)
            except (OSError, ValueError):
                return False

        wait(f"{links} connections of {self.name}", has_links)

    def set_up(self, *words: str) -> None:
        self.run("up", "--no-service", *words)
        self.run("stop")
        self.start()
        self.await_links(0)

    def start(self) -> None:
        clock = {"LD_PRELOAD": str(self.lan.clock_library), "KITH_TEST_CLOCK": str(self.clock)}
        with self.inside(), open(self.home / "log", "ab") as log:
            command = [self.lan.program, "--profile=home", "serve"]
            self.process = subprocess.Popen(command, env=self.environment | clock, stdout=log, stderr=log)

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait()
            self.process = None

    def sleep(self, seconds: float) -> None:
        self.suspend()
        time.sleep(seconds)
        self.resume(self.lan.name)

    def suspend(self) -> None:
        """The machine receives nothing, and its monotonic clock stands still while the others go on."""
        assert self.process
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)
        self.suspended_ns = time.monotonic_ns()
        ip(f"link set {self.name} nomaster")

    def resume(self, switch: str) -> None:
        assert self.process
        ip(f"link set {self.name} master {switch}")
        self.slept_ns += time.monotonic_ns() - self.suspended_ns
        with open(self.clock, "r+b") as clock:
            clock.write(struct.pack("qq", 0, -self.slept_ns))
        self.process.send_signal(signal.SIGCONT)

    def wake_ups(self) -> int:
        """How often the threads of the daemon have waited so far."""
        assert self.process
        threads = Path(f"/proc/{self.process.pid}/task").glob("*/status")
        lines = [line for thread in threads for line in thread.read_text().splitlines()]
        return sum(int(line.split()[1]) for line in lines if line.startswith("voluntary_ctxt_switches"))

    def private_kib(self) -> int:
        assert self.process
        lines = Path(f"/proc/{self.process.pid}/status").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith("RssAnon"))

    def sent_bytes(self) -> int:
        with self.inside():
            lines = Path("/proc/thread-self/net/dev").read_text().splitlines()
        return next(int(line.split()[9]) for line in lines if "eth0:" in line)
