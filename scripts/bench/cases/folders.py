"""Synced folders: scanning, syncing, changing, listing, and keeping only a part."""

import os
import shutil
from pathlib import Path

from ..disk import Arrival, files_below, require_listed, require_same, size_mib
from ..inputs import append_line
from ..lab.failure import require
from ..results import KITH
from ..systems.routes import Routes
from ..systems.users import User, offer_folder, start_users, sync_folder, wait_for_member
from ..trial import Case, Trial

# The names of one file in a hundred contain this.
SEARCHED = "00.txt"


def matching(root: Path) -> list[str]:
    return [path for path in files_below(root) if SEARCHED in path]


def scan(trial: Trial, user: User, folder: Path, files: int) -> None:
    user.add(folder)
    trial.lab.wait("the first scan", lambda: user.device.is_done_with(files))


def scan_and_sync(trial: Trial, laptop: User, desk: User) -> tuple[Path, Path]:
    """Measures a new folder of small files up to its first change. Returns the folder and its copy."""
    folder = laptop.device.home / "folder"
    trial.inputs.small_files(folder / "archive", trial.size)
    state_mib = size_mib(laptop.device.state)
    trial.rest()
    with trial.step("add, and the first scan"):
        scan(trial, laptop, folder, trial.size)
    trial.note("size of the index", size_mib(laptop.device.state) - state_mib, "MiB")

    copy = offer_folder(laptop, desk, folder)
    with trial.step("accept, and the first sync"):
        desk.accept(folder.name, copy)
        wait_for_member(laptop, folder)
    require_same(folder, copy)

    changed = "archive/album-00000/item-0000000.txt"
    with trial.step("change one file"):
        append_line(folder / changed)
        Arrival(folder, copy, [changed]).wait(trial.lab)
    require_same(folder / changed, copy / changed)
    return folder, copy


def many_files(trial: Trial) -> None:
    """Scan and sync very many small files, and restart."""
    laptop, desk = start_users(trial)
    folder, _ = scan_and_sync(trial, laptop, desk)
    laptop.device.stop()
    # The daemon knows of this file only when it has scanned.
    (folder / "new").write_text("new\n")
    with trial.step("start, and scan"):
        laptop.device.up()
        trial.lab.wait("the scan", lambda: laptop.device.is_done_with(trial.size + 1))


def folder_life(trial: Trial) -> None:
    """Scan and sync small files on a disk, scan them again, and rename and delete their directory."""
    laptop, desk = start_users(trial)
    folder, copy = scan_and_sync(trial, laptop, desk)
    # A folder without any file would look like a missing mount.
    (folder / "kept").write_text("kept\n")
    with trial.step("rescan"):
        laptop.rescan(folder)
        trial.lab.wait("the scan", lambda: laptop.device.is_done_with(trial.size + 1))
    trial.beside("du", laptop.device.machine, "du", "-s", folder)

    with trial.step("rename their directory"):
        (folder / "archive").rename(folder / "renamed")
        laptop.wait(folder)
    require_same(folder, copy)

    with trial.step("delete their directory"):
        shutil.rmtree(folder / "renamed")
        laptop.wait(folder)
    require_same(folder, copy)


def listing(trial: Trial) -> None:
    """List and search one large directory."""
    (laptop,) = start_users(trial, [trial.lab.machine("laptop")])
    folder = trial.inputs.small_files(laptop.device.home / "folder", trial.size, per_directory=trial.size)
    (directory,) = folder.iterdir()
    scan(trial, laptop, folder, trial.size)
    trial.rest()
    if isinstance(laptop, Routes):
        with trial.step("first page"):
            listed = laptop.first_page(directory)
        require_listed(listed, sorted(os.listdir(directory))[:200])

    with trial.step("ls --find"):
        listed = laptop.search(folder, SEARCHED)
    require_listed(listed, matching(folder))
    trial.beside("find", laptop.device.machine, "find", folder, "-name", f"*{SEARCHED}", "-ls")

    with trial.step("ls"):
        listed = laptop.list_directory(directory)
    require_listed(listed, os.listdir(directory))
    trial.beside("ls -l", laptop.device.machine, "ls", "-l", directory)


def append(trial: Trial) -> None:
    """Append a line to a large synced file on a disk."""
    laptop, desk = start_users(trial)
    file = trial.inputs.noise(laptop.device.home / "folder/large", trial.size)
    copy = sync_folder(laptop, desk, file.parent)
    trial.rest()
    with trial.step("append a line"):
        append_line(file)
        laptop.wait(file.parent)
    require_same(file.parent, copy)
    trial.note("size of the receiver's history", size_mib(copy / ".kith"), "MiB")


def on_demand(trial: Trial) -> None:
    """Search and read files that only another device has, fetch them, and free their space again."""
    laptop, desk = start_users(trial)
    folder = laptop.device.home / "folder"
    archive = trial.inputs.small_files(folder / "archive", trial.size)
    film = trial.inputs.noise(folder / "film", 1 + trial.size // 100)
    scan(trial, laptop, folder, trial.size + 1)
    copy = offer_folder(laptop, desk, folder)
    trial.rest()
    with trial.step("accept on demand"):
        desk.accept(folder.name, copy, on_demand=True)
        trial.lab.wait("the list of files", lambda: has_announced_all(laptop))

    with trial.step("ls --find on the other device"):
        listed = desk.search(copy, SEARCHED)
    require_listed(listed, matching(folder))

    with trial.step("cat, of 1 MiB for 100 files"):
        desk.read(copy / film.name, desk.device.home / film.name)
    require_same(film, desk.device.home / film.name)

    arrival = Arrival(archive, copy / archive.name, files_below(archive))
    with trial.step("include"):
        desk.include(copy / archive.name)
        arrival.wait(trial.lab)
    require_same(archive, copy / archive.name)

    with trial.step("free"):
        desk.free(copy / archive.name)
    require(not files_below(copy), "files are left")
    require(len(files_below(archive)) == trial.size, "the other device has lost files")


def has_announced_all(owner: User) -> bool:
    return [member["backlog"] for member in owner.device.folder()["members"]] == [0]


CASES = [
    Case("folder", folder_life, 2000, "files"),
    Case("many-files", many_files, 50_000, "files", systems=(KITH,), in_memory=True),
    Case("ls", listing, 10_000, "files", in_memory=True),
    Case("append", append, 50, "MiB", systems=(KITH,)),
    Case("on-demand", on_demand, 1000, "files"),
]
