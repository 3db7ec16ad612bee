"""What the summary runs, and which of the figures it shows."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Row:
    title: str
    # A regular expression for the name under which the benchmark notes the figure.
    measure: str
    unit: str
    divisor: float = 1


@dataclass(frozen=True)
class Run:
    """One call of scripts/bench.sh."""

    arguments: str
    # The value of --only; empty if the benchmark has no such flag.
    systems: str
    # For each other column: the name under which the benchmark notes it, and its title.
    peers: dict[str, str]
    rows: list[Row]


HOME = {"`rsync -az`": "rsync", "Syncthing": "Syncthing"}

RUNS = [
    Run(
        "folders --what home.rename,home.insert,home.update",
        "kith,rsync,syncthing",
        HOME,
        [
            Row("home: sync a source tree", r"source tree.*\[s]", "s"),
            Row("home: its traffic", r"source tree.*\[MiB]", "MiB"),
            Row("home: rename that tree", r"rename.*\[s]", "s"),
            Row("home: 48 MiB, incompressible", r"new file.*\[s]", "s"),
            Row("home: insert a line near its start", r"insert.*\[s]", "s"),
            Row("home: change 400 rows in 32 MiB of SQLite", r"update.*\[s]", "s"),
        ],
    ),
    Run(
        "folders --what lan.file,lan.tree --rounds 3",
        "kith,rsync",
        {"`rsync -a` and `sync`": "rsync"},
        [
            Row("LAN: sync 1 GiB", r"new file.*\[s]", "s"),
            Row("LAN: sync the source tree", r"source tree.*\[s]", "s"),
        ],
    ),
    Run(
        "folders --what idle --idle-after 30 --idle-for 60",
        "kith,syncthing",
        {"Syncthing": "Syncthing", "kith, both in low-power mode": "low-power mode"},
        [
            Row("idle traffic of two devices", r"traffic.*", "B/s"),
            Row("wake-ups of one of them", r"wake-ups per second, second.*", "/s"),
        ],
    ),
    Run(
        "pieces --what throughput --rounds 3",
        "kith,syncthing,nginx",
        {"syncthing": "Syncthing", "nginx": "nginx"},
        [Row("send 1 GiB, in memory", "throughput", "MiB/s")],
    ),
    Run(
        "tunnels --what throughput --rounds 3",
        "",
        {"ssh": "`ssh -L`"},
        [Row("1 GiB through a forward", "throughput", "MiB/s")],
    ),
    Run(
        "mesh 50 --rounds 1 --settle 15 --idle 1",
        "kith,serf",
        {"serf": "serf"},
        [
            Row("50 nodes: cold start", "cold_start", "s", 1000),
            Row("50 nodes: all know of a join", "join", "s", 1000),
            Row("50 nodes: all know of a crash", "crash", "s", 1000),
            Row("50 nodes: all know of a silent death", "silent_death", "s", 1000),
            Row("50 nodes: memory of one", "memory_kib", "MiB", 1024),
        ],
    ),
    Run(
        "query 50 --trials 5",
        "kith,serf",
        {"serf": "serf"},
        [Row("50 nodes: last answer to a query", "query", "s", 1000)],
    ),
    Run(
        "mail --what latency --rounds 1 --count 100",
        "kith,lxmf",
        {"lxmf": "LXMF"},
        [Row("a message of 256 B over three relays", "way_256_p50", "ms")],
    ),
]
