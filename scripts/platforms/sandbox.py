"""Runs the lab in its own network, process and mount namespaces, with a temporary directory.

The network leads nowhere. When the lab ends, the kernel ends every process that it has started.
"""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from checks import LabError, require

WORK = "KITH_LAB_WORK"
# The shell is process 1, and reaps the daemons that have detached.
INIT = 'ip link set lo up && "$@"; exit $?'


def work_directory() -> Path | None:
    """The temporary directory, or None outside the sandbox."""
    work = os.environ.get(WORK)
    return Path(work) if work else None


def need(program: str, package: str) -> str:
    """The path of a program that the lab cannot do without."""
    path = shutil.which(program)
    if path is None:
        raise LabError(f"{program} is missing; on Debian, install {package}")
    return path


def enter(arguments: list[str], timeout: float, keep: bool) -> int:
    """Runs this program with these arguments inside a sandbox, and returns its exit status."""
    need("ip", "iproute2")
    unshare = [need("unshare", "util-linux"), "--net", "--pid", "--mount-proc", "--kill-child"]
    if os.geteuid() != 0:
        unshare.append("--map-root-user")
    probe = subprocess.run([*unshare, "true"], capture_output=True, text=True, timeout=30, check=False)
    require(probe.returncode == 0, f"the lab needs root or user namespaces: {probe.stderr.strip()}")

    signal.signal(signal.SIGTERM, lambda number, _frame: sys.exit(128 + number))
    work = tempfile.mkdtemp(prefix="kith-lab-")
    command = [*unshare, "sh", "-c", INIT, "sh", sys.executable, "-B", sys.argv[0], *arguments]
    try:
        return subprocess.run(command, env=os.environ | {WORK: work}, timeout=timeout, check=False).returncode
    except subprocess.TimeoutExpired:
        raise LabError(f"not finished after {timeout:.0f} s") from None
    finally:
        if keep:
            print(f"the files are in {work}", file=sys.stderr)
        else:
            # Unlike shutil.rmtree, this copes with processes that are still being killed.
            subprocess.run(["sh", "-c", 'rm -rf "$0" 2>/dev/null || { sleep 1; rm -rf "$0"; }', work], check=False)


def add_router() -> None:
    """Gives the sandbox a default gateway like a home router without port mapping: it answers only with ICMP errors."""
    router = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
    assert router.stdout is not None
    require(router.stdout.readline(), "the router has not started")
    there = f"nsenter --target {router.pid} --net"
    for command in [
        f"ip link add lan type veth peer name lan netns {router.pid}",
        "ip address add 192.168.77.2/24 dev lan",
        "ip link set lan up",
        f"{there} ip address add 192.168.77.1/24 dev lan",
        f"{there} ip link set lan up",
        f"{there} sysctl --quiet net.ipv4.ip_forward=1 net.ipv4.icmp_ratelimit=0",
        "ip route add default via 192.168.77.1",
    ]:
        done = subprocess.run(command.split(), capture_output=True, text=True, timeout=30, check=False)
        require(done.returncode == 0, f"{command}: {done.stderr}")
