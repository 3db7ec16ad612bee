"""Syncing a folder over a home line and a LAN, beside rsync and Syncthing."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

from ..disk import Arrival, files_below, require_same
from ..inputs import MIB, insert_line
from ..lab.network import Line
from ..results import FLOOR, KITH
from ..systems.mirrors import RSYNC, RSYNC_OVER_SSH, SYNCTHING, Mirror, start_mirror
from ..trial import Case, Trial

HOME = Line(mbit=40, round_trip_ms=30)
TREE_FILES = 4300


def begin_with_note(mirror: Mirror) -> None:
    """Syncs a folder with one small file, so that the next step measures no setup."""
    (mirror.source / "note").write_text("note\n")
    mirror.begin()
    mirror.settle()


def sync_tree(trial: Trial, mirror: Mirror, title: str) -> None:
    """The time includes creating the folder, and its first scan."""
    trial.inputs.source_tree(mirror.source / "tree", trial.scaled(TREE_FILES))
    arrival = Arrival(mirror.source, mirror.copy, files_below(mirror.source))
    trial.rest()
    with trial.step(title) as step:
        mirror.begin()
        arrival.wait(trial.lab)
        step.report(step.elapsed_s())
        mirror.settle()
    require_same(mirror.source, mirror.copy)


def sync_change(trial: Trial, mirror: Mirror, title: str, change: Callable[[], object], paths: list[str]) -> None:
    """The time runs from the end of the change until the paths are in place, and the cost until both sides rest."""
    trial.rest()
    with trial.step(title) as step:
        change()
        step.restart_clock()
        mirror.push()
        Arrival(mirror.source, mirror.copy, paths).wait(trial.lab)
        step.report(step.elapsed_s())
        mirror.settle()
    require_same(mirror.source, mirror.copy)


def sync_saved(trial: Trial, mirror: Mirror, title: str, staged: Path) -> None:
    """Saves a file as an editor does: it is written elsewhere, and then takes its place at once."""
    sync_change(trial, mirror, title, lambda: staged.rename(mirror.source / staged.name), [staged.name])


def home_tree(trial: Trial) -> None:
    """Sync a source tree over a home line, and rename it."""
    mirror = start_mirror(trial, HOME)
    sync_tree(trial, mirror, "home: sync a source tree")
    trial.note("home: its traffic", trial.last_cost().sent_bytes / MIB, "MiB")
    tree = mirror.source / "tree"
    paths = ["tree", *(f"moved/{path}" for path in files_below(tree))]
    sync_change(trial, mirror, "home: rename that tree", lambda: tree.rename(mirror.source / "moved"), paths)


def home_file(trial: Trial) -> None:
    """Sync a large file over a home line, and insert a line."""
    mirror = start_mirror(trial, HOME)
    begin_with_note(mirror)
    staged = trial.inputs.noise(mirror.sender.home / "large", trial.scaled(48))
    sync_saved(trial, mirror, "home: 48 MiB, incompressible", staged)
    insert_line(mirror.source / staged.name, staged)
    sync_saved(trial, mirror, "home: insert a line near its start", staged)


def home_database(trial: Trial) -> None:
    """Change rows of a SQLite database that is synced over a home line."""
    mirror = start_mirror(trial, HOME)
    database = trial.inputs.database(mirror.source / "notes.db", trial.scaled(32))
    mirror.begin()
    mirror.settle()
    change = partial(trial.inputs.change_database, database, updates=300, inserts=100)
    sync_change(trial, mirror, "home: change 400 rows in 32 MiB of SQLite", change, [database.name])


def lan_file(trial: Trial) -> None:
    """Sync 1 GiB on a LAN."""
    mirror = start_mirror(trial)
    begin_with_note(mirror)
    sync_saved(trial, mirror, "LAN: sync 1 GiB", trial.inputs.noise(mirror.sender.home / "large", trial.scaled(1024)))


def lan_tree(trial: Trial) -> None:
    """Sync a source tree on a LAN."""
    sync_tree(trial, start_mirror(trial), "LAN: sync the source tree")


AT_HOME = (KITH, RSYNC, RSYNC_OVER_SSH, SYNCTHING)
ON_LAN = (KITH, RSYNC, RSYNC_OVER_SSH, FLOOR)
CASES = [
    Case("home-tree", home_tree, systems=AT_HOME, slow=(SYNCTHING,)),
    Case("home-file", home_file, systems=AT_HOME, slow=(SYNCTHING,)),
    Case("home-database", home_database, systems=AT_HOME, slow=(SYNCTHING,)),
    Case("lan-file", lan_file, systems=ON_LAN),
    Case("lan-tree", lan_tree, systems=ON_LAN),
]
