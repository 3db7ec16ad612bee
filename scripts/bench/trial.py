"""What a case is, and the means with which it measures."""

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path

from .inputs import Inputs
from .lab.lab import Lab
from .lab.machine import Machine
from .lab.meter import Cost, Meter
from .results import API, KITH, SECONDS, Sample, Subject

# rsync compares modification times in whole seconds, and the daemons distrust times that are very recent.
REST_S = 2
# The second size of a feature, as a multiple of the usual one.
GROWTH = 10


@dataclass(frozen=True)
class Case:
    """A case with a size is a feature, and runs at that size and ten times that. The others form the summary."""

    name: str
    # Its docstring describes the case in the help.
    run: Callable[["Trial"], None]
    size: int = 0
    unit: str = ""
    systems: tuple[str, ...] = (KITH, API)
    # The systems that take minutes, and so run only in the first round.
    slow: tuple[str, ...] = ()
    in_memory: bool = False

    @property
    def is_feature(self) -> bool:
        return self.size > 0


class Step:
    """Its figure is the time that it takes, unless the case sets another."""

    def __init__(self) -> None:
        self.begun = time.monotonic()
        self.figure: tuple[float, str] | None = None

    def restart_clock(self) -> None:
        self.begun = time.monotonic()

    def elapsed_s(self) -> float:
        return time.monotonic() - self.begun

    def report(self, value: float, unit: str = SECONDS) -> None:
        self.figure = value, unit


@dataclass
class Trial:
    """One run of a case with one system at one size, in a lab of its own."""

    subject: Subject
    # What the case must drive. For the baseline, this is KITH.
    system: str
    kith: Path
    lab: Lab
    inputs: Inputs
    scale: float
    samples: list[Sample] = field(default_factory=list)
    last_step: str | None = None

    @property
    def size(self) -> int:
        return self.subject.size

    def scaled(self, amount: int, least: int = 1) -> int:
        return max(least, round(amount * self.scale))

    def rest(self) -> None:
        """Keeps the writing of the input out of the next step."""
        os.sync()
        time.sleep(REST_S)

    @contextmanager
    def step(self, title: str) -> Iterator[Step]:
        """Measures a block. Check its result right afterwards: a failure discards the figures of the last step."""
        self.last_step = title
        meter = Meter(self.lab)
        step = Step()
        yield step
        value, unit = step.figure or (step.elapsed_s(), SECONDS)
        # Work that the daemons put off is part of the cost, though not of the time.
        self.lab.wait_until_quiet()
        self.lab.require_daemons()
        self.samples.append(Sample(self.subject, title, value, unit, meter.read()))

    def last_cost(self) -> Cost:
        return [sample.cost for sample in self.samples if sample.cost][-1]

    def note(self, title: str, value: float, unit: str) -> None:
        """Records a figure that has no cost of its own."""
        self.samples.append(Sample(self.subject, title, value, unit))

    def beside(self, peer: str, machine: Machine, *words: object) -> None:
        """Measures a standard tool that does the job of the last step, once for all ways to drive kith."""
        if self.subject.system == KITH and self.last_step:
            with self.step(self.last_step):
                machine.run(*words)
            self.samples[-1].subject = replace(self.subject, system=peer)
