"""Runs the selected cases, and prints their results."""

import json
import os
import platform
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict
from pathlib import Path

from .lab.network import TOOL_LIMIT_S
from .options import parse
from .report import Report
from .results import Results
from .runner import Plan, Runner


def version(program: Path) -> str:
    return subprocess.check_output([program, "--version"], text=True, timeout=TOOL_LIMIT_S).split()[1]


def describe(plan: Plan) -> str:
    """What a reader of the tables must know about the run."""
    baseline = f", and {version(plan.baseline)} as the baseline" if plan.baseline else ""
    scale = f" All sizes are {plan.scale:g} times those that the summary names." if plan.scale != 1 else ""
    return (
        f"kith {version(plan.kith)}{baseline}, on {time.strftime('%Y-%m-%d')}, with the seed {plan.seed}. The machine "
        f"has {os.cpu_count()} {platform.machine()} cores, and had a load of {os.getloadavg()[0]:.1f} before.{scale}"
    )


def main() -> int:
    options = parse()
    # Elsewhere, daemons could reach real hosts and outlive the run, and the mounts would be those of the machine.
    if os.getpid() != 1:
        sys.exit("bench: this needs namespaces of its own; run scripts/bench.sh")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    plan = Plan(
        kith=Path(os.environ["KITH_NODE"]).absolute(),
        baseline=options.baseline,
        only=options.only,
        rounds=options.rounds,
        usual_only=options.usual,
        scale=options.scale,
        seed=options.seed,
        limit_s=options.limit,
    )
    description = describe(plan)
    results = Results()
    begun = time.monotonic()
    try:
        with tempfile.TemporaryDirectory(dir=options.dir, prefix="bench") as directory:
            Runner(plan, Path(directory), results).run(options.cases)
    except KeyboardInterrupt:
        description += " It was interrupted."
        return 128 + signal.SIGINT
    finally:
        # A run is long, so what it has found is printed however it ends.
        print(f"{description} The run took {(time.monotonic() - begun) / 60:.0f} minutes.")
        print(Report(options.cases, results).markdown(), end="")
        if options.json:
            options.json.write_text(json.dumps({"description": description, **asdict(results)}, indent=1))
    return 1 if results.has_failed() else 0


if __name__ == "__main__":
    sys.exit(main())
