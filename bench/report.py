"""report.py - divides a run of scripts/bench.sh into the tables of README.md, and sums it up.

    python3 bench/report.py           prints the main tables, and writes their chart to build/bench.svg
    python3 bench/report.py --rows    prints the patterns of the main rows
"""
import fnmatch
import json
import pathlib
import statistics
import sys
from typing import NamedTuple

import chart

ROOT = pathlib.Path(__file__).resolve().parent.parent
PEERS = ('erlang', 'go', 'tokio')
FIGURES = tuple(f'{program} {cores}' for program in ('engset', *PEERS) for cores in (1, 2))
GAINS = ('engset 1', 'engset 2', 'engset gains', 'go 1', 'go 2', 'go gains', 'at least')


class Section(NamedTuple):
    mark: str  # in README.md
    title: str
    patterns: str
    columns: tuple[str, ...] = (*FIGURES, 'at least')


SAVINA = Section('bench savina', 'Savina', 'savina_*', (*FIGURES, 'ratio'))
MAIN = (
    SAVINA,
    Section('bench shapes', 'Shapes of programs', 'shape_*_1us shape_*_10us', GAINS),
    Section('bench lateness', 'Lateness', 'late_*'),
    Section('bench', 'Processes', 'spawn_seq skynet big call timers monitor_restart', FIGURES),
    Section('bench memory', 'Memory', 'memory*', FIGURES),
)
# A row belongs to the first section that matches it.
SECTIONS = (
    *MAIN,
    Section('bench more shapes', 'Other amounts of work', 'shape_*', GAINS),
    Section('bench behaviours', 'Behaviours', 'server_* statem_* family_*'),
    Section('bench channels', 'Channels', 'rendezvous channel_* contract_* commstime* choice8* give5',
            (*FIGURES, 'floor', 'at least')),
    Section('bench tables', 'Tables', 'table_*'),
    Section('bench cluster', 'Clusters', 'terms_* far_* ei_* tcp_* isolated_*'),
    Section('bench more', 'More about processes', '*', FIGURES),
)


def section_of(name: str) -> Section:
    return next(section for section in SECTIONS
                if any(fnmatch.fnmatchcase(name, pattern) for pattern in section.patterns.split()))


def markdown(heading: list[str], rows: list[list[str]]) -> str:
    """A table whose columns also line up on a terminal."""
    widths = [max(map(len, column)) for column in zip(heading, *rows)]
    rule = ['-' * widths[0], *('-' * (width - 1) + ':' for width in widths[1:])]
    return '\n'.join('| ' + ' | '.join([row[0].ljust(widths[0]), *map(str.rjust, row[1:], widths[1:])]) + ' |'
                     for row in (heading, rule, *rows))


class Run:
    """The last run: its numbers from build/bench.json, and its cells as build/bench.md shows them."""

    def __init__(self) -> None:
        try:
            self.data = json.loads((ROOT / 'build/bench.json').read_text())
            self.lines = (ROOT / 'build/bench.md').read_text().splitlines()
        except FileNotFoundError as error:
            sys.exit(f'{error.filename} is missing: run make bench')
        self.medians: dict[tuple[str, str, int], float] = {
            (row['bench'], row['impl'], row['cores']): row['median'] for row in self.data['results']
            if row['style'] != 'react' and row['median'] > 0}
        self.cores = len(self.data['machine']['used'].split(','))
        heading, _, *rows = ([cell.strip() for cell in line.strip('|').split('|')]
                             for line in self.lines if line.startswith('|'))
        self.cells = {row[0].split(',')[0]: dict(zip(heading, row)) for row in rows}
        self.warnings = [line for line in self.lines if line.startswith(('QUICK:', 'NOISY:', 'INCOMPLETE:'))]

    def names(self, section: Section) -> list[str]:
        return [name for name, cells in self.cells.items()
                if section_of(name) == section and (cells['engset 1'], cells['engset 2']) != ('-', '-')]

    def left_out(self, section: Section) -> list[str]:
        return [name for name in self.data.get('left_out', []) if section_of(name) == section]

    def ratios(self, name: str) -> dict[str, float]:
        """Each peer's figure divided by Engset's, on all cores of the run."""
        ours = self.medians.get((name, 'engset', self.cores))
        return {peer: self.medians[name, peer, self.cores] / ours for peer in PEERS
                if ours and (name, peer, self.cores) in self.medians}

    def savina_ratio(self, name: str) -> float | None:
        """Against the better of Erlang and Go; None unless both ran."""
        ratios = self.ratios(name)
        return min(ratios['erlang'], ratios['go']) if {'erlang', 'go'} <= ratios.keys() else None

    def savina_summary(self) -> str:
        ratios = {name: ratio for name in self.names(SAVINA) if (ratio := self.savina_ratio(name))}
        if not ratios:
            return 'The geometric mean of the Savina benchmarks needs both Erlang and Go.'
        worst = min(ratios, key=ratios.__getitem__)
        return (f'Against the better of Erlang and Go in each of {len(ratios)} Savina benchmarks, the geometric mean of the '
                f'ratios is {statistics.geometric_mean(ratios.values()):.2f}.\nThe worst is {ratios[worst]:.2f}, in `{worst}`.')

    def cell(self, name: str, column: str) -> str:
        if column == 'ratio':
            value = self.savina_ratio(name)
        elif column.endswith(' gains'):
            one, two = (self.medians.get((name, column.split()[0], cores)) for cores in (1, 2))
            value = one / two if one and two else None
        else:
            return self.cells[name].get(column, '-')
        return f'{value:.2f}' if value else '-'

    def table(self, section: Section) -> str:
        """The rows of the section, without empty columns."""
        names = self.names(section)
        columns = [column for column in ('benchmark', *section.columns)
                   if any(self.cell(name, column) not in ('-', '') for name in names)]
        text = markdown(columns, [[self.cell(name, column) for column in columns] for name in names])
        return f'{text}\n\n{self.savina_summary()}' if section == SAVINA else text

    def peer_titles(self) -> dict[str, str]:
        """For example, Erlang/OTP 29 for `erlang`."""
        versions = self.data['versions']
        return {peer: ' '.join(versions[peer].replace('OTP', 'Erlang/OTP').replace('go', 'Go ').split()[:2])
                for peer in PEERS if peer in versions}

    def machine(self) -> str:
        return '\n'.join(line for line in self.lines if line.startswith(('- machine:', '- versions:')))

    def svg(self) -> str:
        groups = {section.title: {name: self.ratios(name) for name in self.names(section) if self.ratios(name)}
                  for section in MAIN}
        title = f"Each peer's time or memory divided by Engset's, on {'two cores' if self.cores == 2 else 'one core'}"
        return chart.draw(title + (' (QUICK run)' if self.data['quick'] else ''), self.peer_titles(),
                          {group: rows for group, rows in groups.items() if rows})


def main() -> None:
    if sys.argv[1:] == ['--rows']:
        print(*(section.patterns for section in MAIN))
        return
    if sys.argv[1:]:
        sys.exit(__doc__)
    run = Run()
    for section in MAIN:
        if run.names(section):
            print(f'{section.title}\n\n{run.table(section)}\n')
    print('Nanoseconds an operation, or what the name says; 1 and 2 are cores. bench/README.md explains the tables.',
          run.machine(), *run.warnings, sep='\n')
    (ROOT / 'build/bench.svg').write_text(run.svg())


if __name__ == '__main__':
    main()
