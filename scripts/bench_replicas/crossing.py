"""The time in which a saved file gets from member a to member c, if both can reach only the replica b."""

import statistics
import time
from functools import partial
from pathlib import Path

from network import ip, run
from stores import FOLDER, Replica
from uploads import Rows
from workloads.arrival import INTERVAL_S
from workloads.line import NUMBERS, Line, ip_netns
from workloads.report import Figure
from workloads.waiting import Failed

SAVES, BETWEEN_S = 20, 0.3


class Loopback(Line):
    """Three sides in one network namespace."""

    def __init__(self) -> None:
        self.host = f"replicas{next(NUMBERS)}"
        self.hosts = dict.fromkeys("abc", self.host)
        ip_netns("add", self.host)
        ip(self.host, "link set lo up")

    def close(self) -> None:
        ip_netns("del", self.host)


class LocalReplica(Replica):
    addresses = dict.fromkeys("abc", "127.0.0.1")


def separate_members(store: Replica) -> None:
    """Leaves only the replica's port and the APIs reachable. No daemon relays."""
    apis = [(state / "control.addr").read_text().strip().rpartition(":")[2] for state in store.state.values()]
    ports = ", ".join([str(store.ports["b"]), *apis])
    rules = f"""table inet apart {{
      chain input {{
        type filter hook input priority 0; policy drop;
        tcp sport {{ {ports} }} accept; tcp dport {{ {ports} }} accept; tcp flags rst accept; reject with tcp reset;
      }}
    }}"""
    run(store.line.hosts["b"], "nft", rules)
    store.wait(lambda: [store.ask(side, "status").get("links") for side in "abc"] == [1, 2, 1])


def has_text(path: Path, text: str) -> bool:
    return path.exists() and path.read_text() == text


def crossing(store: Replica) -> Rows:
    store.state["c"], other = store.home / "state-c", store.home / "other"
    store.admit("c")
    store.wait(lambda: store.ask("c", "status").get("links") == 2)
    separate_members(store)
    store.prepare()
    store.command("c", "folder", "join", store.command("a", "folder", "ticket", FOLDER).strip(), other)
    store.wait(lambda: store.scanned("c"))
    seconds = []
    for name in (f"saved{number}" for number in range(SAVES)):
        time.sleep(BETWEEN_S)
        (store.source / name).write_text(name)
        begun = time.monotonic()
        store.wait(partial(has_text, other / name, name), INTERVAL_S)
        seconds.append(time.monotonic() - begun)
    if [peer["label"] for peer in store.ask("c", "folders")["folders"][0]["with"]] != ["b"]:
        raise Failed("the members reached each other")
    store.compare(other)
    figures = [Figure(statistics.median(seconds), "s median"), Figure(max(seconds), "s at worst")]
    yield f"a saved file crosses the replica, {SAVES} times", figures
