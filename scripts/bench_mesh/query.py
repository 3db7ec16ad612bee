"""A query to all daemons: the time from starting the command until it prints the last answer."""

import subprocess
import time
from collections.abc import Callable, Iterable

SETTLE_S = 30  # until the records of the start have spread
PAUSE_S = 2


def time_queries(commands: Iterable[tuple[list[str], str]], size: int, record: Callable[[str, float], None]) -> None:
    """Each command comes with the text that marks an answer."""
    time.sleep(SETTLE_S)
    for command, marker in commands:
        answers: list[float] = []
        begin = time.monotonic()
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
            for line in child.stdout or ():
                if marker in line:
                    answers.append(time.monotonic() - begin)
        if not answers:
            raise SystemExit(f"bench: {' '.join(command)} printed no answer")
        record("query", answers[-1] * 1000)
        record("query_returned", (time.monotonic() - begin) * 1000)
        record("query_missing", size - len(answers))
        time.sleep(PAUSE_S)
