"""Runs the trials of the cases in turns, and goes on after a failure."""

import sys
import threading
import traceback
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from .inputs import Inputs
from .lab.failure import Failure
from .lab.lab import Lab
from .lab.meter import largest_resident_bytes
from .results import API, BASELINE, KITH, FailedTrial, Results, Sample, Subject
from .trial import GROWTH, Case, Trial

SUMMARY_ROUNDS = 3
LATER_S = 60
LOG_LINES = 5


@dataclass(frozen=True)
class Plan:
    kith: Path
    baseline: Path | None
    # The systems to run; all if it is empty.
    only: list[str]
    rounds: int | None
    usual_only: bool
    scale: float
    seed: int
    limit_s: float

    def subjects(self, case: Case) -> Iterator[Subject]:
        """The systems take turns, so that a slow minute of the machine affects each of them."""
        systems = [system for system in case.systems if not self.only or system in self.only]
        if self.baseline and KITH in systems:
            systems.insert(systems.index(KITH) + 1, BASELINE)
        for size in self.sizes(case):
            for number in range(self.rounds or (1 if case.is_feature else SUMMARY_ROUNDS)):
                for system in systems:
                    if number == 0 or (KITH if system == BASELINE else system) not in case.slow:
                        yield Subject(case.name, system, size)

    def sizes(self, case: Case) -> list[int]:
        if not case.is_feature:
            return [0]
        usual = max(1, round(case.size * self.scale))
        return [usual] if self.usual_only else [usual, usual * GROWTH]


class Afterlife:
    """Keeps the idle daemons of a finished trial while the next ones run, to see whether they give memory back."""

    def __init__(self, lab: Lab, sample: Sample, delay_s: float) -> None:
        self.lab = lab
        self.sample = sample
        self.timer = threading.Timer(delay_s, self.measure, [lab.processes()])
        self.timer.start()

    def measure(self, pids: list[int]) -> None:
        self.sample.daemon_later_bytes = largest_resident_bytes(pids)

    def close(self) -> None:
        self.timer.cancel()
        self.lab.close()


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def show_logs(lab: Lab) -> None:
    for machine in lab.machines[:3]:
        for log in [*machine.home.glob("daemon.log"), *machine.home.glob(".local/share/kith/*/kith.log")]:
            for line in log.read_text(errors="replace").splitlines()[-LOG_LINES:]:
                say(f"    {machine.name}: {line}")


class Runner:
    def __init__(self, plan: Plan, directory: Path, results: Results) -> None:
        self.plan = plan
        self.directory = directory
        self.results = results
        self.inputs = Inputs(plan.seed)
        self.afterlives: list[Afterlife] = []

    def run(self, cases: list[Case]) -> None:
        try:
            for case in cases:
                for subject in self.plan.subjects(case):
                    self.end_afterlives()
                    self.run_trial(case, subject)
            for afterlife in self.afterlives:
                afterlife.timer.join(2 * LATER_S)
            self.end_afterlives()
        finally:
            for afterlife in self.afterlives:
                afterlife.close()

    def end_afterlives(self) -> None:
        """Runs between trials, because a step would count the time of a daemon that ends during it."""
        for afterlife in [afterlife for afterlife in self.afterlives if not afterlife.timer.is_alive()]:
            self.afterlives.remove(afterlife)
            try:
                afterlife.lab.require_daemons()
            except Failure as failure:
                self.results.samples.remove(afterlife.sample)
                self.fail(afterlife.sample.subject, afterlife.sample.step, f"afterwards, {failure}")
            finally:
                afterlife.close()

    def run_trial(self, case: Case, subject: Subject) -> None:
        say(f"{case.name}: {subject.system}" + (f", {subject.size:,} {case.unit}" if case.is_feature else ""))
        trial = self.prepare(subject)
        afterlife = None
        try:
            if self.attempt(case, trial) and case.is_feature and trial.system in (KITH, API):
                last = [sample for sample in trial.samples if sample.cost and sample.subject == subject][-1]
                afterlife = Afterlife(trial.lab, last, LATER_S * min(1, self.plan.scale))
                self.afterlives.append(afterlife)
        finally:
            if not afterlife:
                trial.lab.close()
        self.results.samples += trial.samples
        for sample in trial.samples:
            cpu = f", CPU {sample.cost.cpu_s:.2f} s" if sample.cost else ""
            say(f"  {sample.step} ({sample.subject.system}): {sample.value:,.3f} {sample.unit}{cpu}")

    def prepare(self, subject: Subject) -> Trial:
        lab = Lab(self.directory, self.plan.limit_s)
        if self.plan.baseline and subject.system == BASELINE:
            return Trial(subject, KITH, self.plan.baseline, lab, self.inputs, self.plan.scale)
        return Trial(subject, subject.system, self.plan.kith, lab, self.inputs, self.plan.scale)

    def attempt(self, case: Case, trial: Trial) -> bool:
        try:
            if case.in_memory:
                trial.lab.move_to_memory()
            case.run(trial)
            return True
        except Failure as failure:
            reason = str(failure)
        except Exception as error:
            # A daemon that hangs up or changes its JSON ends here, but so does a fault of this program.
            traceback.print_exc()
            reason = repr(error)
        self.fail(trial.subject, trial.last_step, reason)
        show_logs(trial.lab)
        titles = [sample.step for sample in trial.samples]
        if trial.last_step in titles:
            del trial.samples[titles.index(trial.last_step) :]
        return False

    def fail(self, subject: Subject, step: str | None, reason: str) -> None:
        say(f"  FAILED: {subject.case}, {step or 'preparation'}: {reason}")
        self.results.failures.append(FailedTrial(subject, step, reason))
