"""Runs the random folder test of tests/folders/life.rs with one machine under Wine."""

import json
import os
import subprocess
from pathlib import Path

from checks import require, step
from wine import HERE, Wine

ROOT = HERE.parents[1]
# Seconds that a run may take on top of its random changes. The test's own timeouts are shorter.
JUDGING = 600


def build_test() -> Path:
    """Builds the test program. Cargo may need the network, so this runs outside the sandbox."""
    command = ["cargo", "test-optimised", "--locked", "--test=integration", "--no-run"]
    command.append("--message-format=json-render-diagnostics")
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    require(done.returncode == 0, "the test cannot be built")
    messages = [json.loads(line) for line in done.stdout.splitlines()]
    return next(Path(one["executable"]) for one in messages if one.get("executable") and one["profile"]["test"])


def run(work: Path, test: Path, windows_program: Path, seeds: list[int], seconds: int) -> None:
    wine = Wine(work / "windows")
    for seed in seeds:
        settings = {
            "KITH_LIFE_WINDOWS": str(windows_program),
            "KITH_LIFE_SEED": str(seed),
            "KITH_LIFE_SECONDS": str(seconds),
            # The sandbox decides whether files are kept.
            "KITH_LIFE_KEEP": "1",
        }
        with step(f"seed {seed}"):
            done = subprocess.run(
                [test, "life::after_a_week", "--ignored", "--nocapture"],
                cwd=ROOT,
                env=os.environ | wine.env | settings,
                timeout=seconds + JUDGING,
                check=False,
            )
            require(done.returncode == 0, f"seed {seed} has failed; --keep leaves its files and logs")
