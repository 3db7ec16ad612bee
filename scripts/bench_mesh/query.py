"""A query to all daemons: the time from starting the command until it prints the last answer."""

import subprocess
import time

from rounds import Round

SETTLE_S = 30  # until the records of the start have spread
PAUSE_S = 2


def query(round_: Round) -> None:
    round_.start_all()
    time.sleep(SETTLE_S)
    for trial in range(round_.args.trials):
        command, marker = round_.system.query(round_.pick(trial))
        answers: list[float] = []
        begin = time.monotonic()
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
            for line in child.stdout or ():
                if marker in line:
                    answers.append(time.monotonic() - begin)
        if not answers:
            raise SystemExit(f"bench: {' '.join(command)} printed no answer")
        round_.record("query", answers[-1] * 1000)
        round_.record("query_returned", (time.monotonic() - begin) * 1000)
        round_.record("query_missing", round_.size - len(answers))
        time.sleep(PAUSE_S)
