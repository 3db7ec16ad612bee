"""Measures the processor time of a daemon with many idle folders, beside many other processes.

Run it as scripts/bench.sh idle-folders. All systems run at the same time. Syncthing takes part if it is installed.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).parent.parent / "bench_pieces"))

import procs
import syncthing_setup

NO_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))
SYNCTHING_PORT = 21010


def start(stack: ExitStack, home: Path, *command: str) -> int:
    env = {"HOME": str(home), "PATH": os.environ["PATH"], "STNOUPGRADE": "1"}
    process = subprocess.Popen(command, env=env, cwd=home, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    stack.enter_context(process)
    stack.callback(process.terminate)
    return process.pid


def retry(call: Callable[[], object]) -> None:
    """Repeats a call while the daemon is starting."""
    for _ in range(300):
        try:
            call()
            return
        except (OSError, subprocess.CalledProcessError):
            time.sleep(0.1)
    call()


def kith(stack: ExitStack, program: str, home: Path, folders: list[Path]) -> int:
    node = [program, "-s", f"state.dir={home / 'state'}"]
    pid = start(stack, home, *node, "--port", "0", "serve")
    for folder in folders:
        retry(partial(subprocess.run, [*node, "folder", "add", str(folder)], check=True, capture_output=True))
    return pid


def syncthing(stack: ExitStack, program: str, home: Path, folders: list[Path]) -> int:
    key, _ = syncthing_setup.generate(home / "config", SYNCTHING_PORT, f"127.0.0.1:{SYNCTHING_PORT + 1}")
    pid = start(stack, home, program, "serve", "--home", "config", "--no-browser", "--no-restart")
    for folder in folders:
        body = json.dumps({"id": folder.name, "path": str(folder)}).encode()
        url = f"http://127.0.0.1:{SYNCTHING_PORT}/rest/config/folders"
        request = urllib.request.Request(url, body, {"X-API-Key": key})
        retry(partial(NO_PROXY.open, request))
    return pid


def cpu_seconds(pid: int) -> float:
    # This is the clock id of clock_getcpuclockid(3), which Python lacks.
    return sum(time.clock_gettime(~one << 3 | 2) for one in procs.tree(pid))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--folders", type=int, default=100)
    parser.add_argument("--processes", type=int, default=240, help="other processes")
    parser.add_argument("--settle", type=int, default=60, help="seconds before the measurement")
    parser.add_argument("--seconds", type=int, default=180, help="seconds of measurement")
    parser.add_argument("--baseline", help="another kith, such as the last release")
    args = parser.parse_args()
    systems = [
        ("kith", kith, os.environ["KITH_NODE"]),
        ("baseline", kith, args.baseline and os.path.abspath(args.baseline)),
        ("Syncthing", syncthing, shutil.which("syncthing")),
    ]
    with tempfile.TemporaryDirectory() as temp, ExitStack() as stack:
        for _ in range(args.processes):
            start(stack, Path(temp), "sleep", "infinity")
        pids = {}
        for name, run, program in systems:
            if program:
                folders = [Path(temp, name, f"folder-{number}") for number in range(args.folders)]
                for folder in folders:
                    folder.mkdir(parents=True)
                    (folder / "note").write_text(folder.name)
                pids[name] = run(stack, program, Path(temp, name), folders)
        time.sleep(args.settle)
        before = {name: cpu_seconds(pid) for name, pid in pids.items()}
        time.sleep(args.seconds)
        shares = {name: (cpu_seconds(pid) - before[name]) / args.seconds for name, pid in pids.items()}
    print(f"{args.folders} idle folders beside {args.processes} processes, for {args.seconds} s")
    for name, share in shares.items():
        print(f"{name:<10} {share:7.3%} of a core; kith takes {shares['kith'] / share:.2f} times that")


if __name__ == "__main__":
    main()
