"""Encrypted backups: to another device, and to a disk beside restic and borg."""

import os
import time
from collections.abc import Callable
from pathlib import Path

from ..disk import require_same, size_mib
from ..inputs import MIB, insert_line
from ..lab.failure import require
from ..results import API, FLOOR, KITH
from ..systems.archivers import ARCHIVERS, Archiver
from ..systems.device import wait_until_online
from ..systems.users import User, start_users, wait_for_member
from ..trial import Case, Trial

PHOTO_MIB = 5


def back_up(laptop: User, server: User, folder: Path) -> str:
    """Makes a first backup on the server, and returns its recovery code."""
    code = laptop.offer_backup(folder, server.device.name)
    server.device.wait_for_offer()
    server.accept(folder.name, server.device.home / "store")
    wait_for_member(laptop, folder)
    return code


def to_device(trial: Trial) -> None:
    """Back small files up to a device, show the state, rename their directory, and verify and recover them."""
    laptop, server = start_users(trial)
    folder = laptop.device.home / "papers"
    archive = trial.inputs.small_files(folder / "archive", trial.size)
    trial.rest()
    with trial.step("first backup"):
        code = back_up(laptop, server, folder)

    with trial.step("show the state"):
        is_complete = laptop.is_backed_up()
    require(is_complete, "the backup is not shown as complete")

    with trial.step("rename their directory"):
        archive.rename(folder / "renamed")
        laptop.wait(folder)

    with trial.step("verify --all"):
        laptop.verify(folder)

    # The recovery also checks the steps before it. It needs no daemon, and so has no route.
    copy = laptop.device.home / "recovered"
    with trial.step("recover"):
        laptop.device.run("restore", copy, "--from", server.device.machine.host.address + ":8100", text=code)
    require_same(folder, copy)


def preview(trial: Trial) -> None:
    """Preview the restore of a very large backed-up folder, in which one file has been deleted."""
    laptop, server = start_users(trial)
    folder = trial.inputs.small_files(laptop.device.home / "papers", trial.size)
    back_up(laptop, server, folder)
    trial.rest()
    before_s = time.time()
    trial.rest()
    deleted = folder / "album-00000/item-0000000.txt"
    deleted.unlink()
    laptop.wait(folder)
    # A new daemon has no free memory from the first backup, in which the preview's use could hide.
    laptop.device.stop()
    laptop.device.up()
    wait_until_online([laptop.device, server.device])
    laptop.wait(folder)
    trial.lab.wait_until_quiet()
    with trial.step("preview of restore --at"):
        files = laptop.preview(folder, before_s)
    require(files == 1, f"the preview counts {files} files")
    require(not deleted.exists(), "the preview has written the file")


def measure_on_disk(trial: Trial, title: str, action: Callable[[], None]) -> None:
    """Not every system syncs what it writes, so each time includes a sync."""
    os.sync()
    with trial.step(title):
        action()
        os.sync()


def verify_and_recover(trial: Trial, archiver: Archiver) -> None:
    measure_on_disk(trial, "verify --all", archiver.verify)
    measure_on_disk(trial, "recover", archiver.recover)
    require_same(archiver.source, archiver.copy)


def first_backup(trial: Trial, archiver: Archiver) -> None:
    trial.rest()
    measure_on_disk(trial, "first backup", archiver.back_up)
    trial.note("size of the backup", size_mib(archiver.store), "MiB")


def disk_tree(trial: Trial) -> None:
    """Back a source tree up to a disk, and verify and recover it."""
    archiver = ARCHIVERS[trial.system](trial)
    trial.inputs.source_tree(archiver.source, trial.size)
    first_backup(trial, archiver)
    verify_and_recover(trial, archiver)


def disk_photos(trial: Trial) -> None:
    """Back incompressible photos up to a disk, and verify and recover them."""
    archiver = ARCHIVERS[trial.system](trial)
    trial.inputs.photos(archiver.source, max(1, trial.size // PHOTO_MIB), PHOTO_MIB * MIB)
    first_backup(trial, archiver)
    verify_and_recover(trial, archiver)


def disk_dump(trial: Trial) -> None:
    """Back a dump up to a disk again, after a line was inserted near its start."""
    archiver = ARCHIVERS[trial.system](trial)
    dump = trial.inputs.noise(archiver.source / "dump", trial.size)
    archiver.back_up()
    stored_mib = size_mib(archiver.store)
    staged = archiver.machine.home / dump.name
    insert_line(dump, staged)
    trial.rest()
    with trial.step("second backup"):
        staged.rename(dump)
        archiver.back_up()
        os.sync()
    trial.note("growth of the backup", size_mib(archiver.store) - stored_mib, "MiB")
    archiver.recover()
    require_same(archiver.source, archiver.copy)


PEERS = ("restic", "borg")
CASES = [
    Case("backup", to_device, 10_000, "files", in_memory=True),
    Case("preview", preview, 50_000, "files", systems=(KITH,), in_memory=True),
    Case("disk-tree", disk_tree, 2000, "files", systems=(KITH, API, *PEERS, FLOOR)),
    Case("disk-photos", disk_photos, 100, "MiB", systems=(KITH, *PEERS, FLOOR)),
    Case("disk-dump", disk_dump, 20, "MiB", systems=(KITH, *PEERS)),
]
