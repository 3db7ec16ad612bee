"""Hands the figures of a benchmark to the summary, if that runs it."""

import json
import os

VARIABLE = "BENCH_JOURNAL"


def note(measure: str, system: str, value: float) -> None:
    """Records the result of one round."""
    if path := os.environ.get(VARIABLE):
        with open(path, "a", encoding="utf-8") as journal:
            print(json.dumps([measure, system, value]), file=journal)
