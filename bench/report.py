"""report.py - divides a run of scripts/bench.sh into the tables of README.md, and sums it up.

    python3 bench/report.py               prints the main tables, and writes their chart to build/bench.svg
    python3 bench/report.py --rows        prints the patterns of the main rows
    python3 bench/report.py --only-main   copies the names of main rows from stdin to stdout
    python3 bench/report.py --means       prints the geometric means of the Savina rows, if the run has any
"""
import fnmatch
import json
import pathlib
import re
import statistics
import sys
from typing import NamedTuple

from harness import chart

ROOT = pathlib.Path(__file__).resolve().parent.parent
PEERS = ('erlang', 'go', 'tokio')
PROGRAMS = ('engset', 'guarded', *PEERS)
# The styles in which a process waits, with their names in build/bench.json.
STYLES = {'es_receive': 'direct', 'es_react': 'react'}
NAMES = {'engset': 'Engset', 'erlang': 'Erlang', 'go': 'Go', 'tokio': 'Tokio'}

# A column is a program and a number of cores, or a program and what is computed for it.
FIGURES = tuple(f'{program} {cores}' for program in PROGRAMS for cores in (1, 2))
RATIOS = ('ratio', 'range', 'guarded ratio')
SPEEDUPS = ('engset 1', 'engset 2', 'engset speedup', 'guarded 1', 'guarded 2', 'go 1', 'go 2', 'go speedup', *RATIOS)
HEADINGS = {f'{program} {kind}': NAMES.get(program, program) + words for program in (*PROGRAMS, *STYLES)
            for kind, words in ((1, ', 1 core'), (2, ', 2 cores'), ('speedup', ' speedup'))}

Row = dict[str, str]  # the cells by their columns


class Section(NamedTuple):
    mark: str  # in README.md
    title: str
    patterns: str
    columns: tuple[str, ...] = (*FIGURES, *RATIOS)


SAVINA = Section('bench savina', 'Savina', 'savina_*',
                 (*(f'{program} {cores}' for program in (*STYLES, 'guarded', *PEERS) for cores in (1, 2)),
                  *(f'{style} ratio' for style in STYLES), 'guarded ratio'))
MAIN = (
    SAVINA,
    Section('bench shapes', 'Shapes of programs', 'shape_*_1us shape_*_10us', SPEEDUPS),
    Section('bench lateness', 'Lateness', 'late_*'),
    Section('bench', 'Processes', 'spawn_seq skynet big call timers crash_restart fault_restart monitor_restart'),
    Section('bench memory', 'Memory', 'memory* server_memory'),
)
# A row belongs to the first section that matches it.
SECTIONS = (
    *MAIN,
    Section('bench more shapes', 'Other amounts of work', 'shape_*', SPEEDUPS),
    Section('bench behaviours', 'Behaviours', 'server_* statem_* family_*'),
    Section('bench channels', 'Channels', 'rendezvous channel_* contract_* commstime* choice8* give5 radix_channels',
            (*FIGURES, 'floor', *RATIOS)),
    Section('bench tables', 'Tables', 'table_*'),
    Section('bench cluster', 'Clusters', 'terms_* far_* ei_* tcp_* isolated_*'),
    Section('bench more', 'More about processes', '*'),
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


def cells_of(text: str) -> list[list[str]]:
    """The lines of the table in `text`. The second one is the rule."""
    return [[cell.strip() for cell in line[1:-1].split('|')] for line in text.splitlines() if line.startswith('|')]


def rows_of(text: str) -> dict[str, Row]:
    """The rows of the table in `text`, by the names of their benchmarks."""
    headings, _rule, *rows = cells_of(text)
    columns = {heading: column for column, heading in HEADINGS.items()}
    return {cells[0].split(',')[0]: {columns.get(heading, heading): cell for heading, cell in zip(headings, cells)} for cells in rows}


def value_of(cell: str) -> float:
    """0 for an empty cell."""
    return 0 if cell == '-' else float(cell.lstrip('~').replace(',', ''))


def range_of(ratios: list[float]) -> str:
    return f'{min(ratios):.2f} to {max(ratios):.2f}' if len(ratios) > 1 else '-'


def cores_of(text: str) -> int:
    """The most cores for which the tables in `text` have figures."""
    return 2 if re.search(r' (Engset|es_receive), 2 cores \|', text) else 1


def ratios_of(row: Row, ours: str, cores: int) -> dict[str, float]:
    """Each peer's figure divided by that of `ours`, as the table shows them."""
    figures = {program: value_of(row.get(f'{program} {cores}', '-')) for program in (ours, *PEERS)}
    return {peer: figures[peer] / figures[ours] for peer in PEERS if figures[peer] and figures[ours]}


def peers_of(text: str) -> dict[str, str]:
    """The title of each peer that `text` names with its versions, as Erlang/OTP 29 for `erlang`."""
    titles = {peer: sorted(set(re.findall(rf'{peer.title()}(?:/OTP)? \d+(?:\.\d+)*', text))) for peer in PEERS}
    return {peer: ', '.join(found) for peer, found in titles.items() if found}


def svg(blocks: dict[Section, str]) -> str:
    """The chart of texts of Run.block(), which may come from several runs."""
    text = '\n'.join(blocks.values())
    cores = cores_of(text)
    groups = {}
    for section, block in blocks.items():
        for ours in ('engset', *STYLES):
            rows = {name: ratios for name, row in rows_of(block).items() if (ratios := ratios_of(row, ours, cores))}
            if rows:
                groups[f'{section.title}, {ours}' if ours in STYLES else section.title] = rows
    title = f"Each peer's time or memory divided by Engset's, on {'two cores' if cores == 2 else 'one core'}"
    return chart.draw(title + (' (QUICK run)' if 'QUICK' in text else ''), peers_of(text), groups)


class Run:
    """The last run: its numbers from build/bench.json, and its cells as build/bench.md shows them."""

    def __init__(self) -> None:
        try:
            self.data = json.loads((ROOT / 'build/bench.json').read_text())
            self.lines = (ROOT / 'build/bench.md').read_text().splitlines()
        except FileNotFoundError as error:
            sys.exit(f'{error.filename} is missing: run make bench')
        # By benchmark, peer or style of Engset, and cores.
        self.turns: dict[tuple[str, str, int], list[float]] = {
            (row['bench'], row['style'] if row['impl'] == 'engset' else row['impl'], row['cores']): row['runs']
            for row in self.data['results'] if row['median'] > 0}
        self.cores = len(self.data['machine']['used'].split(','))
        self.cells = rows_of('\n'.join(self.lines))
        self.warnings = [line for line in self.lines if line.startswith(('QUICK:', 'NOISY:', 'INCOMPLETE:'))]

    def names(self, section: Section) -> list[str]:
        return [name for name, cells in self.cells.items()
                if section_of(name) == section and (cells['engset 1'], cells['engset 2']) != ('-', '-')]

    def left_out(self, section: Section) -> list[str]:
        return [name for name in self.data.get('left_out', []) if section_of(name) == section]

    def figures(self, name: str, program: str, cores: int) -> list[float]:
        """One for each turn."""
        return self.turns.get((name, {'engset': 'direct', **STYLES}.get(program, program), cores), [])

    def median(self, name: str, program: str, cores: int) -> float | None:
        figures = self.figures(name, program, cores)
        return statistics.median(figures) if figures else None

    def ratios(self, name: str, ours: str) -> list[float]:
        """For each turn, the figure of the peer with the best median divided by that of `ours`. Savina needs both Erlang
        and Go, and has no other peer."""
        is_savina = section_of(name) == SAVINA
        peers = [self.figures(name, peer, self.cores) for peer in (('erlang', 'go') if is_savina else PEERS)]
        if not (all(peers) if is_savina else any(peers)):
            return []
        best = min(filter(None, peers), key=statistics.median)
        return [theirs / figure for theirs, figure in zip(best, self.figures(name, ours, self.cores)) if figure]

    def savina_line(self, style: str) -> str | None:
        """`style` may also be the guarded build."""
        turns = {name: ratios for name in self.names(SAVINA) if (ratios := self.ratios(name, style))}
        if not turns:
            return None
        means = [statistics.geometric_mean(turn) for turn in zip(*turns.values())]
        spread = f' ({range_of(means)})' if len(means) > 1 else ''
        medians = {name: statistics.median(ratios) for name, ratios in turns.items()}
        worst = min(medians, key=medians.__getitem__)
        ahead = sum(ratio > 1 for ratio in medians.values())
        subject = f'With `{style}`' if style in STYLES else 'In the guarded build'
        return (f'- {subject} the geometric mean is {statistics.median(means):.2f}{spread}. '
                f'Engset is ahead in {ahead} of {len(medians)}; the worst ratio is {medians[worst]:.2f}, in `{worst}`.')

    def savina_summary(self) -> str:
        lines = [line for style in (*STYLES, 'guarded') if (line := self.savina_line(style))]
        if not lines:
            return 'The geometric mean of the Savina benchmarks needs both Erlang and Go.'
        return '\n'.join(['Compared with the faster of Erlang and Go in each Savina benchmark:', '', *lines])

    def cell(self, name: str, column: str) -> str:
        program, _, kind = column.rpartition(' ')
        if kind == 'range':
            return range_of(self.ratios(name, program or 'engset'))
        if kind == 'ratio':
            ratios = self.ratios(name, program or 'engset')
            return f'{statistics.median(ratios):.2f}' if ratios else '-'
        if kind == 'speedup':
            one, two = (self.median(name, program, cores) for cores in (1, 2))
            return f'{one / two:.2f}' if one and two else '-'
        if program == 'guarded':  # it runs with one number of cores
            return self.cells[name].get(program, '-') if int(kind) == self.cores else '-'
        return self.cells[name].get(column.replace('es_receive', 'engset').replace('es_react', 'react'), '-')

    def table(self, section: Section) -> str:
        """The rows of the section, without empty columns. Of the main tables, only that of the shapes compares numbers of cores."""
        names = self.names(section)
        hides_one_core = self.cores == 2 and section in MAIN and section.columns != SPEEDUPS
        columns = [column for column in ('benchmark', *section.columns)
                   if any(self.cell(name, column) not in ('-', '') for name in names) and not (hides_one_core and column.endswith(' 1'))]
        text = markdown([HEADINGS.get(column, column) for column in columns],
                        [[self.cell(name, column) for column in columns] for name in names])
        return f'{text}\n\n{self.savina_summary()}' if section == SAVINA else text

    def peer_titles(self) -> dict[str, str]:
        """For example, Erlang/OTP 29 for `erlang`."""
        versions = self.data['versions']
        return {peer: ' '.join(versions[peer].replace('OTP', 'Erlang/OTP').replace('go', 'Go ').split()[:2])
                for peer in PEERS if peer in versions}

    def machine(self) -> str:
        return '\n'.join(line for line in self.lines if line.startswith(('- machine:', '- versions:')))

    def origin(self, section: Section) -> str:
        """The line below a table. Of each warning it has the first word."""
        peers = [title for peer, title in self.peer_titles().items()
                 if any(self.median(name, peer, self.cores) for name in self.names(section))]
        return '; '.join([f"`{self.data['command']}`, {self.data['date'][:10]}, commit {self.data['commit']}",
                          ', '.join([self.data['machine']['model'], *peers]),
                          *(warning.split(':')[0] for warning in self.warnings)]) + '.'

    def block(self, section: Section) -> str:
        """What stands between the section's marks in README.md."""
        return f'{self.table(section)}\n\n{self.origin(section)}'


def main() -> None:
    if sys.argv[1:] == ['--rows']:
        print(*(section.patterns for section in MAIN))
        return
    if sys.argv[1:] == ['--only-main']:
        sys.stdout.writelines(line for line in sys.stdin if section_of(line.strip()) in MAIN)
        return
    if sys.argv[1:] not in ([], ['--means']):
        sys.exit(__doc__)
    run = Run()
    if sys.argv[1:]:
        if run.names(SAVINA):
            print(run.savina_summary())
        return
    for section in MAIN:
        if run.names(section):
            print(f'{section.title}\n\n{run.table(section)}\n')
    print('Nanoseconds per operation, unless the row names a unit. bench/README.md explains the tables.',
          run.machine(), *run.warnings, sep='\n')
    (ROOT / 'build/bench.svg').write_text(svg({section: run.block(section) for section in MAIN if run.names(section)}))


if __name__ == '__main__':
    main()
