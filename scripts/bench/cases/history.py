"""Conflicts, and getting deleted files back."""

import re
import time

from ..disk import files_below, require_listed, require_same
from ..inputs import FILE_NAME, append_line
from ..lab.failure import require
from ..systems.users import start_users, sync_folder
from ..trial import Case, Trial

CONFLICT_COPY = r"item-\d+\.conflict-"
LOG_LINES = 50


def conflicts(trial: Trial) -> None:
    """Change files on two devices at once, and resolve each conflict."""
    laptop, desk = start_users(trial)
    folder = trial.inputs.small_files(laptop.device.home / "folder", trial.size)
    paths = files_below(folder)
    copy = sync_folder(laptop, desk, folder)
    desk.device.run("folder", "pause", copy)
    for path in paths:
        append_line(folder / path, "on the laptop")
        append_line(copy / path, "on the desk")
    trial.rest()
    with trial.step("sync both changes"):
        desk.device.run("folder", "resume", copy)
        desk.wait(copy)
        laptop.wait(folder)
    require_same(folder, copy)
    require(len(files_below(folder)) == 2 * trial.size, "not every file has one conflict copy")

    with trial.step("list the conflicts"):
        listing = laptop.conflicts(folder)
    require(len(set(re.findall(CONFLICT_COPY, listing))) == trial.size, "not every conflict is listed")

    with trial.step("resolve each"):
        for path in paths:
            laptop.keep_current(folder / path)
        laptop.wait(folder)
    require_same(folder, copy)
    require(sorted(files_below(folder)) == sorted(paths), "conflict copies are left, or files are lost")


def history(trial: Trial) -> None:
    """Look for files that another device has deleted, and restore them."""
    laptop, desk = start_users(trial)
    folder = laptop.device.home / "folder"
    archive = trial.inputs.small_files(folder / "archive", trial.size)
    # A folder without any file would look like a missing mount.
    (folder / "kept").write_text("kept\n")
    copy = sync_folder(laptop, desk, folder)
    trial.rest()
    before_s = time.time()
    trial.rest()
    original = archive.rename(laptop.device.home / "original")
    laptop.wait(folder)
    require(files_below(copy) == ["./kept"], "the deletion has not arrived")

    with trial.step("log"):
        listing = desk.log(copy, LOG_LINES)
    require(re.search(FILE_NAME, listing) and "deleted" in listing, "the log shows no deletion")

    with trial.step("versions of one directory"):
        listing = desk.versions(copy / "archive/album-00000")
    require_listed(listing, files_below(original / "album-00000"))

    name = f"item-{trial.size // 2:07}.txt"
    with trial.step("find a deleted file"):
        listing = desk.find_deleted(copy, name)
    require_listed(listing, [name])

    with trial.step("preview of restore --at"):
        files = desk.preview(copy, before_s)
    require(files == trial.size, f"the preview counts {files} files")
    require(files_below(copy) == ["./kept"], "the preview has written files")

    with trial.step("restore --at, and sync"):
        desk.restore(copy, before_s)
        desk.wait(copy)
    require_same(original, archive)


CASES = [
    Case("conflicts", conflicts, 50, "files"),
    Case("history", history, 1000, "files"),
]
