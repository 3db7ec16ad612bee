"""What two connected devices cost while nothing happens."""

import time

from ..disk import require_same
from ..lab import usage
from ..lab.machine import Machine
from ..lab.meter import Meter
from ..results import KITH, LOW_POWER
from ..systems.mirrors import SYNCTHING, start_mirror
from ..trial import Case, Trial
from .sync import begin_with_note

# The pause lets the announcements and measurements of the start pass.
PAUSE_S = 30
WINDOW_S = 60


class WakeUps:
    """Counts the context switches on a machine from its creation."""

    def __init__(self, machine: Machine) -> None:
        self.pids = usage.processes_on([machine.host])
        self.by_thread: dict[str, int] = {}
        self.sample()
        self.before = sum(self.by_thread.values())

    def sample(self) -> None:
        """Must be called often, because a thread's count is lost when the thread ends."""
        for pid in self.pids:
            for thread, count in usage.context_switches(pid).items():
                self.by_thread[thread] = max(count, self.by_thread.get(thread, 0))

    def count(self) -> int:
        return sum(self.by_thread.values()) - self.before


def idle(trial: Trial) -> None:
    """Traffic and wake-ups of two devices with an idle folder."""
    mirror = start_mirror(trial)
    begin_with_note(mirror)
    time.sleep(trial.scaled(PAUSE_S))
    counters = [WakeUps(machine) for machine in trial.lab.machines]
    with trial.step("idle traffic of two devices") as step:
        meter = Meter(trial.lab)
        for _ in range(trial.scaled(WINDOW_S)):
            time.sleep(1)
            for counter in counters:
                counter.sample()
        seconds = step.elapsed_s()
        step.report(meter.read().sent_bytes / seconds, "B/s")
    trial.note("wake-ups of the busier one", max(counter.count() for counter in counters) / seconds, "/s")
    # Devices that have lost each other would be cheap too.
    (mirror.source / "afterwards").write_text("still connected\n")
    mirror.settle()
    require_same(mirror.source, mirror.copy)


SYSTEMS = (KITH, SYNCTHING, LOW_POWER)
CASES = [Case("idle", idle, systems=SYSTEMS, slow=SYSTEMS)]
