"""Prints results as Markdown tables, in the form of docs/reference/benchmarks.md."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from statistics import median

from .inputs import MIB
from .results import API, BASELINE, FLOOR, KITH, LOW_POWER, RATE, SECONDS, Results, Sample
from .trial import GROWTH, Case

GROWTH_MAX = 15
# Below these, a figure is mostly noise, and its growth or its ratio to a peer says nothing.
NOTICEABLE_S = 0.1
NOTICEABLE_MIB = 1
RANKED = 15
NO_PEERS = (KITH, API, BASELINE, FLOOR, LOW_POWER)

Line = list[str]


@dataclass(frozen=True)
class Row:
    case: str
    step: str
    size: int


@dataclass(frozen=True)
class Rounds:
    """The samples of one system in one row."""

    samples: list[Sample]

    @property
    def unit(self) -> str:
        return self.samples[0].unit

    @property
    def value(self) -> float:
        return median(sample.value for sample in self.samples)

    def cost(self, name: str, divisor: int = 1) -> float | None:
        """The median of a field of Cost."""
        values = [getattr(sample.cost, name) / divisor for sample in self.samples if sample.cost]
        return median(values) if values else None

    def mib(self, name: str) -> float | None:
        return self.cost(f"{name}_bytes", MIB)

    @property
    def cpu_s(self) -> float | None:
        return self.cost("cpu_s")

    @property
    def later_mib(self) -> float | None:
        values = [sample.daemon_later_bytes / MIB for sample in self.samples if sample.daemon_later_bytes]
        return median(values) if values else None

    @property
    def is_noticeable(self) -> bool:
        return self.unit != SECONDS or max(self.value, self.cpu_s or 0) >= NOTICEABLE_S

    def describe(self, ours: "Rounds | None" = None) -> str:
        """The median, its range and the processor time, and then our median as a multiple of it."""
        values = [sample.value for sample in self.samples]
        details = [f"{number(min(values))}–{number(max(values))}"] if len(values) > 1 else []
        if self.cpu_s is not None:
            details.append(f"CPU {number(self.cpu_s)}")
        text = f"{number(self.value)} {self.unit}" + (f" ({', '.join(details)})" if details else "")
        return f"{text} {ours.value / self.value:.2f}×" if ours and self.value else text


def number(value: float | None) -> str:
    """About three significant digits."""
    if value is None:
        return ""
    decimals = sum(abs(value) < bound for bound in (100, 10, 0.1)) if value else 0
    return f"{value:,.{decimals}f}"


def table(title: str, header: Line, lines: list[Line]) -> str:
    if not lines:
        return ""
    rows = [f"| {' | '.join(line)} |\n" for line in (header, ["---"] * len(header), *lines)]
    return f"\n## {title}\n\n{''.join(rows)}"


def numbers(*values: float | None) -> str:
    return "; ".join(number(value) for value in values if value is not None)


def factor(before: float | None, after: float | None, noticeable: float) -> str:
    """A growth factor, which is bold if it is too large."""
    if not before or after is None:
        return "–"
    is_excessive = after / before > GROWTH_MAX and after >= noticeable
    return f"**{after / before:.1f}**" if is_excessive else f"{after / before:.1f}"


def growth(small: Rounds, large: Rounds) -> str:
    """The factors for the result, the processor time and the bytes written."""
    if large.unit == RATE:
        # The time is the size divided by the rate.
        result = factor(1 / small.value, GROWTH / large.value, 0)
    else:
        result = factor(small.value, large.value, NOTICEABLE_S if large.unit == SECONDS else NOTICEABLE_MIB)
    if large.cpu_s is None:
        return result
    cpu = factor(small.cpu_s, large.cpu_s, NOTICEABLE_S)
    written = factor(small.mib("written"), large.mib("written"), NOTICEABLE_MIB)
    return f"{result}; {cpu}; {written}"


class Report:
    def __init__(self, cases: list[Case], results: Results) -> None:
        self.cases = {case.name: case for case in cases}
        self.failures = results.failures
        samples: dict[Row, dict[str, list[Sample]]] = defaultdict(lambda: defaultdict(list))
        for sample in results.samples:
            samples[Row(sample.subject.case, sample.step, sample.subject.size)][sample.subject.system].append(sample)
        self.rows = {row: {name: Rounds(systems[name]) for name in systems} for row, systems in samples.items()}

    def markdown(self) -> str:
        summary = ["measure", "kith", "beside it"]
        if any(BASELINE in systems for systems in self.rows.values()):
            summary.append(BASELINE)
        features = ["step", "size", "through", "result", "CPU, s", "written; to disk; sent, MiB"]
        features += ["daemon before; peak; later, MiB", "command, MiB", "growth", "beside it"]
        return "".join(
            [
                table("Summary", summary, [line[: len(summary)] for line in self.summary()]),
                *(table(name, features, list(self.feature(name))) for name in self.cases),
                table("The worst gaps to a peer", ["step", "peer", "result", "CPU"], self.gaps()),
                table("The most processor time", ["step", "CPU, s", "growth"], self.costliest()),
                table("Failed", ["case", "system", "step", "reason"], list(self.failed())),
            ]
        )

    def size(self, case: str, size: int) -> str:
        return f"{size:,} {self.cases[case].unit}"

    def title(self, row: Row, system: str) -> str:
        if not row.size:
            return row.step
        return f"{row.case}: {row.step}, {self.size(row.case, row.size)}" + (", API" if system == API else "")

    def beside(self, row: Row, ours: Rounds | None, without: tuple[str, ...]) -> str:
        others = [(name, rounds) for name, rounds in self.rows[row].items() if name not in without]
        return "<br>".join(f"{name} {rounds.describe(ours)}" for name, rounds in others)

    def growth(self, row: Row, system: str) -> str:
        small = self.rows.get(Row(row.case, row.step, row.size // GROWTH), {}).get(system)
        return growth(small, self.rows[row][system]) if small and row.size else ""

    def summary(self) -> Iterator[Line]:
        for row, systems in self.rows.items():
            if not row.size:
                ours, baseline = systems.get(KITH), systems.get(BASELINE)
                peers = self.beside(row, ours, without=(KITH, BASELINE))
                yield [row.step, ours.describe() if ours else "", peers, baseline.describe(ours) if baseline else ""]

    def feature(self, case: str) -> Iterator[Line]:
        rows = [row for row in self.rows if row.case == case and row.size]
        steps = list(dict.fromkeys(row.step for row in rows))
        for row in sorted(rows, key=lambda row: (steps.index(row.step), row.size)):
            systems = self.rows[row]
            beside = self.beside(row, systems.get(KITH), without=(KITH, API))
            if KITH in systems:
                yield [*self.figures(row, KITH), beside]
            elif beside:
                yield [row.step, self.size(case, row.size), *[""] * 7, beside]
            if API in systems:
                yield [*self.figures(row, API), ""]

    def figures(self, row: Row, system: str) -> Line:
        ours = self.rows[row][system]
        return [
            row.step,
            self.size(row.case, row.size),
            "command" if system == KITH else system,
            f"{number(ours.value)} {ours.unit}",
            number(ours.cpu_s),
            numbers(ours.mib("written"), ours.mib("disk"), ours.mib("sent")),
            numbers(ours.mib("daemon_before"), ours.mib("daemon_peak"), ours.later_mib),
            number(ours.mib("command_peak") or None),
            self.growth(row, system),
        ]

    def gaps(self) -> list[Line]:
        """The rows in which kith is furthest behind a peer, in the result or in processor time."""
        found: list[tuple[float, Line]] = []
        for row, systems in self.rows.items():
            ours = systems.get(KITH)
            if ours and ours.is_noticeable:
                peers = [name for name, peer in systems.items() if name not in NO_PEERS and peer.value]
                found += sorted(self.gap(row, ours, peer) for peer in peers)[-1:]
        return [line for gap, line in sorted(found, reverse=True)[:RANKED] if gap > 1]

    def gap(self, row: Row, ours: Rounds, name: str) -> tuple[float, Line]:
        """Both ratios are above 1 if kith is worse. The larger one is the rank."""
        peer = self.rows[row][name]
        result = peer.value / ours.value if ours.unit == RATE else ours.value / peer.value
        cpu = ours.cpu_s / peer.cpu_s if ours.cpu_s and peer.cpu_s else 0
        return max(result, cpu), [self.title(row, KITH), name, f"{result:.2f}×", f"{cpu:.2f}×" if cpu else ""]

    def costliest(self) -> list[Line]:
        """Most features have no peer, so they are ranked by what they cost."""
        found = [
            (rounds.cpu_s, [self.title(row, name), number(rounds.cpu_s), self.growth(row, name)])
            for row, systems in self.rows.items()
            for name, rounds in systems.items()
            if row.size and name in (KITH, API) and rounds.cpu_s
        ]
        return [line for _, line in sorted(found, reverse=True)[:RANKED]]

    def failed(self) -> Iterator[Line]:
        for failure in self.failures:
            subject = failure.subject
            case = f"{subject.case}, {self.size(subject.case, subject.size)}" if subject.size else subject.case
            reason = " ".join(failure.reason.replace("|", "\\|").split())
            yield [case, subject.system, failure.step or "", reason[:300]]
