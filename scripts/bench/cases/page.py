"""The web UI in Chromium."""

import json
from functools import partial
from pathlib import Path

from ..results import KITH, SECONDS
from ..systems.device import Device, extract
from ..systems.users import start_users
from ..trial import Case, Trial

TIMINGS = Path(__file__).parents[3] / "web/e2e/timings.mjs"
FILES_PER_FOLDER = 1000
IDLE_S = 30


def has_scanned(device: Device, files: int) -> bool:
    folders = device.get("folders")["folders"]
    return sum(folder["files"] for folder in folders) == files and not any(folder["scanning"] for folder in folders)


def page(trial: Trial) -> None:
    """Open each view of the web UI, with all files in one directory and a folder for each thousand."""
    laptop = start_users(trial)[0].device
    large = trial.inputs.small_files(laptop.home / "large", trial.size, per_directory=trial.size)
    others = max(1, trial.size // FILES_PER_FOLDER) - 1
    small = [trial.inputs.small_files(laptop.home / f"folder-{number}", 1) for number in range(others)]
    with trial.step("add and scan the folders"):
        for folder in (large, *small):
            laptop.post("folders", path=str(folder))
        trial.lab.wait("the scans", partial(has_scanned, laptop, trial.size + others))
    link = extract(r"http://\S+", laptop.run("open"))
    figures = laptop.machine.run("node", TIMINGS, link, large, "album-00000", laptop.pid, trial.scaled(IDLE_S))
    for title, seconds in json.loads(figures).items():
        trial.note(title, seconds, SECONDS)


CASES = [Case("page", page, 10_000, "files", systems=(KITH,), in_memory=True)]
