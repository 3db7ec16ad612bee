"""What the web UI does with many selected files. A command would name their directory."""

import shutil
import zipfile
from pathlib import Path

from ..disk import Arrival, files_below, require_same
from ..inputs import append_line
from ..lab.failure import require
from ..results import API
from ..systems.users import start_users, sync_folder
from ..trial import Case, Trial


def paths_below(root: Path) -> list[str]:
    return [str(root / path) for path in files_below(root)]


def selection(trial: Trial) -> None:
    """Download, free and keep a selection of small files, and resolve their conflicts."""
    laptop, desk = start_users(trial)
    folder = trial.inputs.small_files(laptop.device.home / "folder", trial.size)
    copy = sync_folder(laptop, desk, folder)
    paths = paths_below(copy)
    archive = desk.device.home / "selection.zip"
    trial.rest()
    with trial.step("download"), open(archive, "wb") as opened:
        link = desk.device.post("save", path=str(copy), archive=True, only=paths)
        shutil.copyfileobj(desk.device.api.open("GET", link["url"]), opened)
    with zipfile.ZipFile(archive) as zipped:
        require(sum(not one.is_dir() for one in zipped.infolist()) == trial.size, "the archive lacks files")

    with trial.step("free"):
        desk.device.post("folders/free", paths=paths)
    require(not files_below(copy), "files are left")

    arrival = Arrival(folder, copy, files_below(folder))
    with trial.step("keep"):
        desk.device.post("folders/select", paths=paths, rule="include")
        arrival.wait(trial.lab)
    require_same(folder, copy)

    desk.device.run("folder", "pause", copy)
    for path in files_below(folder):
        append_line(folder / path, "on the laptop")
        append_line(copy / path, "on the desk")
    desk.device.run("folder", "resume", copy)
    desk.wait(copy)
    laptop.wait(folder)
    conflicts = [path for path in paths_below(folder) if ".conflict-" in path]
    require(len(conflicts) == trial.size, "not every file has one conflict copy")
    with trial.step("resolve"):
        laptop.device.post("folders/resolve-all", paths=conflicts, keep="current")
    require(len(files_below(folder)) == trial.size, "conflict copies are left, or files are lost")


def selection_from_backup(trial: Trial) -> None:
    """Restore a selection of deleted files from a backup on a disk."""
    (laptop,) = start_users(trial, [trial.lab.machine("laptop")])
    folder = laptop.device.home / "folder"
    archive = trial.inputs.small_files(folder / "archive", trial.size)
    # A folder without any file would look like a missing mount.
    (folder / "kept").write_text("kept\n")
    laptop.device.run("backup", folder, laptop.device.home / "disk")
    first, *more = paths_below(archive)
    original = archive.rename(laptop.device.home / "original")
    laptop.wait(folder, allow_only_here=True)
    trial.rest()
    with trial.step("plan"):
        plan = laptop.device.post("folders/restore", path=first, more_paths=more, dry_run=True)
    require(plan["restored"] == trial.size, f"the plan counts {plan['restored']} files")

    with trial.step("restore"):
        laptop.device.post("folders/restore", path=first, more_paths=more)
    require_same(original, archive)


CASES = [
    Case("selection", selection, 100, "files", systems=(API,)),
    Case("selection-backup", selection_from_backup, 1000, "files", systems=(API,)),
]
