"""What a run has found."""

from dataclasses import dataclass, field

from .lab.meter import Cost

# kith through its command, kith through the routes of its web UI, and the build that --baseline names.
KITH = "kith"
API = "API"
BASELINE = "baseline"
# These show what is possible, but nobody would use them in place of kith, so they have no rank among the gaps.
FLOOR = "floor"
LOW_POWER = "low-power mode"

SECONDS = "s"
# The only unit of which more is better.
RATE = "MiB/s"


@dataclass(frozen=True)
class Subject:
    """What a trial measures."""

    case: str
    system: str
    size: int


@dataclass
class Sample:
    """The result of one step in one round."""

    subject: Subject
    step: str
    value: float
    unit: str
    # A plain figure, such as the size of an index, has no cost.
    cost: Cost | None = None
    # The largest daemon's memory a minute later. Only the last step of a trial has it.
    daemon_later_bytes: int | None = None


@dataclass(frozen=True)
class FailedTrial:
    subject: Subject
    # The step that had begun last, if any.
    step: str | None
    reason: str


@dataclass
class Results:
    samples: list[Sample] = field(default_factory=list)
    failures: list[FailedTrial] = field(default_factory=list)

    def has_failed(self) -> bool:
        """The baseline does not count, because an older build may lack a feature."""
        return any(failure.subject.system != BASELINE for failure in self.failures)
