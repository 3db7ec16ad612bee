"""Many daemons of kith or serf on one loopback interface, and what each knows of the others."""

import os
import re
from abc import ABC, abstractmethod
from dataclasses import dataclass

from ..lab.machine import StampedLine
from ..results import KITH
from ..trial import Trial
from .device import Device

# A node's port is its number above one of these. They lie below the ports that the kernel gives to connections.
GOSSIP_PORTS = 20000
RPC_PORTS = 30000
SEED = f"127.0.0.1:{GOSSIP_PORTS}"

KITH_PROFILE = """
label = "{name}"
[network]
quiet = true
[network.controller]
listen = {{ addr = "127.0.0.1", port = {port} }}
target = {{ connect = ["{seed}"] }}
[[hooks]]
event = "query"
name = "load"
allow = "*"
command = "echo ok"
"""


@dataclass(frozen=True)
class View:
    """What one node knows. Its times are those that the node has recorded, so slow polling does not change them."""

    # By name, since when the node is alive or has failed, in Unix seconds.
    alive: dict[str, float]
    failed: dict[str, float]
    # The connections between live nodes. serf tracks none.
    connections: frozenset[tuple[str, str]] = frozenset()
    # Whether both ends have confirmed and measured each of them.
    is_complete: bool = True
    changed_s: float = 0


class Cluster(ABC):
    # What each line of a query's output contains that is an answer.
    answer_marker: str

    def __init__(self, trial: Trial, size: int) -> None:
        """Prepares the machines, and starts nothing. The first one is the seed."""
        self.trial = trial
        host = trial.lab.network.host()
        self.machines = [trial.lab.machine(f"n{number}", host) for number in range(size)]
        # The process ids of the nodes that should answer, by number.
        self.running: dict[int, int] = {}

    @abstractmethod
    def start(self, number: int) -> None: ...

    @abstractmethod
    def view(self, number: int) -> View: ...

    @abstractmethod
    def query(self, number: int) -> list[StampedLine]:
        """Starts the command that asks all nodes, and returns its growing output."""

    def signal(self, number: int, sent: int) -> None:
        """Kills or freezes a node."""
        self.machines[number].daemons.clear()
        os.kill(self.running.pop(number), sent)


class KithCluster(Cluster):
    """Nodes without a member list, as in docs/cluster.md."""

    answer_marker = "exit status 0"

    def __init__(self, trial: Trial, size: int) -> None:
        super().__init__(trial, size)
        self.devices = [Device(trial.kith, trial.lab, machine) for machine in self.machines]
        for number, machine in enumerate(self.machines):
            profile = machine.home / ".config/kith/network/home.toml"
            profile.parent.mkdir(parents=True)
            profile.write_text(KITH_PROFILE.format(name=machine.name, port=GOSSIP_PORTS + number, seed=SEED))

    def start(self, number: int) -> None:
        self.running[number] = self.machines[number].start(self.trial.kith, "--profile=home")

    def view(self, number: int) -> View:
        device = self.devices[number]
        if not all((device.state / name).exists() for name in ("control.addr", "control.token")):
            return View({}, {})
        graph = device.get("graph")
        nodes = graph["nodes"]
        names = {node["id"]: node["label"] for node in nodes if node["state"] == "alive"}
        links = [link for link in graph["links"] if link["from"] in names and link["to"] in names]
        return View(
            alive={node["label"]: node["since_ms"] / 1000 for node in nodes if node["state"] == "alive"},
            failed={node["label"]: node["since_ms"] / 1000 for node in nodes if node["state"] == "failed"},
            connections=frozenset((names[link["from"]], names[link["to"]]) for link in links),
            is_complete=all(link["state"] == "confirmed" and link.get("rtt_us") is not None for link in links),
            changed_s=graph["changed_ms"] / 1000,
        )

    def query(self, number: int) -> list[StampedLine]:
        return self.machines[number].follow(self.trial.kith, "query", "load", "--online")[1]


class SerfCluster(Cluster):
    """serf records no times, so the lines of its log are stamped as they come."""

    answer_marker = "Response from"

    def __init__(self, trial: Trial, size: int) -> None:
        super().__init__(trial, size)
        self.logs: dict[int, list[StampedLine]] = {}

    def start(self, number: int) -> None:
        machine = self.machines[number]
        self.running[number], self.logs[number] = machine.follow(
            "serf",
            "agent",
            f"-node={machine.name}",
            f"-bind=127.0.0.1:{GOSSIP_PORTS + number}",
            f"-rpc-addr=127.0.0.1:{RPC_PORTS + number}",
            f"-retry-join={SEED}",
            # The default is 30 s, which would make a node that starts before its seed look slow.
            "-retry-interval=1s",
            "-event-handler=query:load=echo ok",
        )
        machine.daemons.append(self.running[number])

    def view(self, number: int) -> View:
        view = View({}, {})
        for line in list(self.logs[number]):
            if event := re.search(r"EventMember(Join|Failed): (\S+)", line.text):
                now, before = (view.alive, view.failed) if event[1] == "Join" else (view.failed, view.alive)
                now[event[2]] = line.unix_s
                before.pop(event[2], None)
        return view

    def query(self, number: int) -> list[StampedLine]:
        return self.machines[number].follow("serf", "query", f"-rpc-addr=127.0.0.1:{RPC_PORTS + number}", "load")[1]


CLUSTERS: dict[str, type[Cluster]] = {KITH: KithCluster, "serf": SerfCluster}
