"""tables.py - formats the measurements, and finds the rows that are slow or grow too fast. It computes from the printed medians."""
import itertools
import math
from typing import Iterator, NamedTuple

from harness.samples import cell_of, ratio_of, value_of, with_unit
from report import markdown

SIDES = ('plain', 'guarded', 'peer')
SLOW_FACTORS = (5, 2)
GROWTH_MAX = 15  # for ten times the size


class Line(NamedTuple):
    suite: str
    row: str
    operation: str
    size: int
    work: str  # lines of a suite with the same work differ only in their size
    is_per_element: bool
    runs: dict[str, list[float]]  # the nanoseconds of each side that was measured

    def cell(self, side: str) -> str:
        return cell_of(self.runs[side], lambda ns: with_unit(ns, 'ns_per_op')) if self.runs.get(side) else '-'

    def ratio(self) -> str:
        return ratio_of(self.cell('plain'), self.cell('peer'))

    def cost(self, side: str) -> float:
        """Of the whole work. 0: not measured."""
        return value_of(self.cell(side)) * (self.size if self.is_per_element else 1)


def table(lines: list[Line], peer: str) -> str:
    """An operation is described only in the first line that has it."""
    cells = []
    for before, line in zip([None, *lines], lines):
        operation = '' if before and before.work == line.work and before.operation == line.operation else f': {line.operation}'
        cells.append([f'`{line.row}`{operation}', f'{line.size:,}', *map(line.cell, SIDES), line.ratio()])
    return markdown(['one operation', 'size', 'plain', 'guarded', peer or 'peer', 'plain / peer'], cells)


def growth(small: Line, large: Line, side: str) -> float:
    """Returns the factor by which the cost grows for ten times the size, if it follows a power law. 0: not measured."""
    if not small.cost(side) or not large.cost(side):
        return 0
    return math.pow(large.cost(side) / small.cost(side), 1 / math.log10(large.size / small.size))


def slow_rows(lines: list[Line]) -> Iterator[str]:
    """Lists each row under the greatest factor that it exceeds."""
    compared = sorted((line for line in lines if line.ratio() != '-'), key=lambda line: -float(line.ratio()))
    listed = 0
    for factor in SLOW_FACTORS:
        slow = [line for line in compared if float(line.ratio()) > factor]
        also = f', including the {listed} above' if listed else ''
        yield f"- Rows that take more than {factor} times their peer's time: {len(slow)} of {len(compared)}{also}."
        yield from (f'    - `{line.suite}` `{line.row}`, size {line.size:,}: {line.ratio()}' for line in slow[listed:])
        listed = len(slow)


def steep_rows(lines: list[Line]) -> Iterator[str]:
    steep = []
    for small, large in itertools.pairwise(lines):
        if (small.suite, small.work) != (large.suite, large.work) or small.size >= large.size:
            continue
        ours, theirs = growth(small, large, 'plain'), growth(small, large, 'peer')
        if ours > GROWTH_MAX >= theirs:
            peer = f"the peer's {theirs:.1f}" if theirs else 'no peer'
            steep.append(f'    - `{large.suite}` `{large.row}`, from size {small.size:,} to {large.size:,}: {ours:.1f} times; {peer}')
    yield f"- Rows whose cost grows more than {GROWTH_MAX} times for ten times the size, while their peer's does not: {len(steep)}."
    yield from steep


def summary(lines: list[Line]) -> str:
    return '\n'.join(['In the plain build:', '', *slow_rows(lines), *steep_rows(lines)])
