"""A device with files on demand looks at photos in the web UI, and includes many files."""

import re
import resource
import subprocess
from pathlib import Path

from . import scale, usage
from .pairs import Kith
from .report import Figure
from .waiting import Failed, TimedOut

PHOTOS = 200
INCLUDES = 2_800


def browser(pair: Kith, *words: object) -> str:
    command = pair.line.on("b", "node", Path(__file__).with_name("grid.mjs"), *words)
    try:
        return subprocess.run(command, capture_output=True, text=True, check=True, timeout=pair.limit).stdout
    except subprocess.CalledProcessError as error:
        raise Failed("the browser failed", error.stderr) from None
    except subprocess.TimeoutExpired:
        raise TimedOut(pair.limit) from None


def grid(pair: Kith) -> list[Figure]:
    browser(pair, "photos", pair.source, PHOTOS)
    pair.share()
    pair.join_on_demand()
    link = re.findall(r"http://\S+", pair.command("b", "open"))[0]
    before = pair.line.wire_bytes()
    shown = int(browser(pair, "look", pair.copy, link))
    return [Figure((pair.line.wire_bytes() - before) / 1e6, "MB"), Figure(shown, "pictures")]


def cpu_seconds(pair: Kith) -> float:
    """The processor time of side b's daemon, and of the commands that have ended."""
    commands = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.cpu_seconds(pair, "b") + commands.ru_utime + commands.ru_stime


def include(pair: Kith) -> list[Figure]:
    scale.fill(pair.source, INCLUDES)
    pair.share()
    pair.join_on_demand()
    paths = [pair.copy / scale.name(number) for number in range(INCLUDES)]
    before = cpu_seconds(pair)
    pair.command("b", "folder", "include", *paths)
    answered = cpu_seconds(pair)
    pair.wait(lambda: all(path.exists() for path in paths))
    arrived = cpu_seconds(pair)
    pair.verify()
    return [Figure(answered - before, "s"), Figure(arrived - before, "s with the downloads")]


STEPS = {
    "partial.grid": (f"the first screen of a grid of {PHOTOS} camera photos", grid),
    "partial.include": (f"processor time of one `folder include` with {INCLUDES:,} files", include),
}
