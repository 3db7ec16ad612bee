"""The processes on the simulated network: three kith daemons, and OpenSSH."""

import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from network import PORTS, PUBLIC, Network, on, run, socket_on

Address = tuple[str, int]
NODES = ["relay", "client", "server"]
KITH_PORT = 21000
# The longest wait for anything that should happen at once, in seconds.
TIMEOUT = 60


def wait(what: str, done: Callable[[], object], interval: float = 0.05) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not done():
        if time.monotonic() > deadline:
            sys.exit(f"bench: timed out after {TIMEOUT} s waiting for {what}")
        time.sleep(interval)


def connect(address: Address, host: str = "client") -> socket.socket:
    connection = socket_on(host)
    connection.settimeout(TIMEOUT)
    try:
        connection.connect(address)
    except OSError:
        connection.close()
        raise
    return connection


def is_listening(host: str, port: int) -> bool:
    with socket_on(host) as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def stop(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    try:
        process.wait(5)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def heading(text: str) -> None:
    print(f"\n{text} (load {os.getloadavg()[0]:.1f})", flush=True)


class Lab:
    """A network and its processes. All their files are in `home`."""

    def __init__(self, network: Network, home: Path) -> None:
        self.network = network
        self.home = home
        self.processes: list[subprocess.Popen[bytes]] = []
        self.nodes: dict[str, subprocess.Popen[bytes]] = {}

    def environment(self, host: str) -> dict[str, str]:
        """An environment without the user's configuration and proxies."""
        return {"PATH": os.environ["PATH"], "HOME": str(self.home), "KITH_STATE": str(self.home / host)}

    def start(self, host: str, *words: object, piped: bool = False) -> subprocess.Popen[bytes]:
        """Starts a process that ends with the lab. Its output goes to the log of its host, or to a pipe."""
        with open(self.home / f"{host}.log", "ab") as log:
            process = subprocess.Popen(
                on(host, *words),
                env=self.environment(host),
                cwd=self.home,
                bufsize=0,
                stdin=subprocess.PIPE if piped else subprocess.DEVNULL,
                stdout=subprocess.PIPE if piped else log,
                stderr=log,
            )
        self.processes.append(process)
        return process

    def start_node(self, host: str) -> None:
        settings = [
            f"label={host}",
            f"state.dir={self.home / host}",
            f"forward.offer={json.dumps([str(port) for port in PORTS])}",
            "network.controller.listen.router=false",
        ]
        words = [word for setting in settings for word in ("-s", setting)]
        if host != "relay":
            words += ["--connect", f"{PUBLIC['relay']}:{KITH_PORT}"]
        self.nodes[host] = self.start(host, program(), "--port", KITH_PORT, *words)

    def start_nodes(self) -> None:
        for host in NODES:
            self.start_node(host)
        wait("the nodes to find each other", lambda: all(self.nodes_alive(host) == len(NODES) for host in NODES))

    def try_kith(self, host: str, *words: object) -> subprocess.CompletedProcess[str]:
        command = on(host, program(), *words)
        return subprocess.run(
            command, env=self.environment(host), cwd=self.home, capture_output=True, text=True, check=False
        )

    def kith(self, host: str, *words: object) -> str:
        done = self.try_kith(host, *words)
        if done.returncode:
            sys.exit(f"bench: kith {' '.join(map(str, words))} failed on the {host}:\n{done.stderr}")
        return done.stdout.strip()

    def nodes_alive(self, host: str) -> int:
        status = self.try_kith(host, "status", "--json").stdout
        return int(json.loads(status)["nodes_alive"]) if status else 0

    def is_relayed(self, target: str) -> bool:
        peers: list[dict[str, Any]] = json.loads(self.kith("client", "peers", "--json"))["peers"]
        return any(peer["label"] == target and peer["over"] for peer in peers)

    def forward(self, target: str, port: int) -> Address:
        """Forwards a port of the client to `port` of the target. Returns the address on the client."""
        local = 10000 + port
        self.kith("client", "forward", local, f"{target}:{port}")
        return "127.0.0.1", local

    def start_sshd(self, host: str) -> list[str]:
        """Starts an ssh server. Returns the options with which ssh and scp log in."""
        key = self.home / "key"
        run(host, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        Path("/run/sshd").mkdir(exist_ok=True)
        server = [
            f"HostKey={key}",
            f"AuthorizedKeysFile={key}.pub",
            "StrictModes=no",
            "PidFile=none",
            "PermitUserRC=no",
            f"SetEnv=HOME={self.home}",
            "Subsystem=sftp internal-sftp",
        ]
        self.start(host, shutil.which("sshd"), "-D", "-e", "-f", "/dev/null", *(f"-o{option}" for option in server))
        wait("sshd", lambda: is_listening(host, 22))
        client = [
            f"IdentityFile={key}",
            "IdentityAgent=none",
            "StrictHostKeyChecking=no",
            "UserKnownHostsFile=/dev/null",
            "BatchMode=yes",
            "LogLevel=error",
        ]
        return ["-F", "/dev/null", *(f"-o{option}" for option in client)]

    def print_logs(self) -> None:
        for log in sorted(self.home.glob("*.log")):
            lines = log.read_text(errors="replace").splitlines()
            print(f"--- end of {log.name}", *lines[-15:], sep="\n", file=sys.stderr)


def program() -> str:
    return os.path.abspath(os.environ["KITH_NODE"])


@contextmanager
def open_lab(congestion: str) -> Iterator[Lab]:
    """A new lab with running daemons. If the measurement fails, the ends of the logs are printed."""
    network = Network(congestion)
    with tempfile.TemporaryDirectory(prefix="bench") as home:
        lab = Lab(network, Path(home))
        try:
            lab.start_nodes()
            yield lab
        except (OSError, SystemExit, subprocess.SubprocessError):
            lab.print_logs()
            raise
        finally:
            for process in reversed(lab.processes):
                stop(process)
            network.close()
