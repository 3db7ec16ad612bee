"""How fast 50 nodes learn of each other, beside serf."""

import signal
import time
from collections.abc import Callable
from statistics import median

from ..inputs import MIB
from ..lab import usage
from ..lab.failure import require
from ..results import SECONDS
from ..systems.clusters import CLUSTERS, Cluster, View
from ..trial import Case, Trial

NODES = 50
QUERIES = 3
# Until the records of the start have spread, and until a later event has died down.
SETTLE_S = 15
PAUSE_S = 3
# Polling takes processor time that the nodes need, and no result depends on it.
POLL_S = 0.25

# Since when a node's view is as it should be, or None if it is not.
Condition = Callable[[View], float | None]


def wait_for_all(cluster: Cluster, what: str, since: Condition) -> float:
    """Waits until all running nodes meet a condition and show the same connections. Returns the latest time."""
    times: list[float] = []

    def all_agree() -> bool:
        times.clear()
        connections = set()
        for number in cluster.running:
            view = cluster.view(number)
            connections.add(view.connections)
            if (unix_s := since(view)) is None or len(connections) > 1:
                return False
            times.append(unix_s)
        return True

    time.sleep(POLL_S)
    cluster.trial.lab.wait(what, all_agree, POLL_S)
    return max(times)


def start_nodes(cluster: Cluster, numbers: range) -> float:
    """Returns the seconds until every node knows every other, and every connection with its round trip."""
    begun = time.time()
    for number in numbers:
        cluster.start(number)
    names = {cluster.machines[number].name for number in cluster.running}

    def knows_all(view: View) -> float | None:
        return max(view.changed_s, *view.alive.values()) if view.alive.keys() == names and view.is_complete else None

    return wait_for_all(cluster, "all nodes to know each other", knows_all) - begun


def lose_node(cluster: Cluster, number: int, sent: signal.Signals) -> float:
    """Returns the seconds until the last of the others calls the node failed."""
    name = cluster.machines[number].name
    begun = time.time()
    cluster.signal(number, sent)
    return wait_for_all(cluster, f"all to miss {name}", lambda view: view.failed.get(name)) - begun


def query(cluster: Cluster, number: int) -> float:
    """Returns the seconds from starting the command until it prints the last answer."""
    begun = time.time()
    output = cluster.query(number)

    def answers() -> list[float]:
        return [line.unix_s for line in output if cluster.answer_marker in line.text]

    cluster.trial.lab.wait("all answers", lambda: len(answers()) >= len(cluster.running), POLL_S)
    require(len(answers()) == len(cluster.running), "a node has answered twice")
    return max(answers()) - begun


def fifty_nodes(trial: Trial) -> None:
    """Start 50 nodes at once, query them, and let one join, one crash and one freeze."""
    size = trial.scaled(NODES, least=5)
    pause_s = trial.scaled(PAUSE_S)
    cluster = CLUSTERS[trial.system](trial, size + 1)
    with trial.step("50 nodes: cold start") as step:
        step.report(start_nodes(cluster, range(size)))
    time.sleep(trial.scaled(SETTLE_S))
    memory_mib = median(map(usage.proportional_bytes, cluster.running.values())) / MIB

    query_times = []
    for number in range(1, QUERIES + 1):
        query_times.append(query(cluster, number))
        time.sleep(pause_s)

    trial.note("50 nodes: all know of a join", start_nodes(cluster, range(size, size + 1)), SECONDS)
    time.sleep(pause_s)
    trial.note("50 nodes: all know of a crash", lose_node(cluster, 2, signal.SIGKILL), SECONDS)
    time.sleep(pause_s)
    trial.note("50 nodes: all know of a silent death", lose_node(cluster, 3, signal.SIGSTOP), SECONDS)
    trial.note("50 nodes: memory of one", memory_mib, "MiB")
    trial.note("50 nodes: last answer to a query", median(query_times), SECONDS)


CASES = [Case("cluster", fifty_nodes, systems=tuple(CLUSTERS))]
