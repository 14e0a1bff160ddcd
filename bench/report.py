"""report.py - makes the tables of README.md, and their chart, from a run of scripts/bench.sh.

    python3 bench/report.py               prints the tables, and writes the chart of the main ones to build/bench.svg
    python3 bench/report.py --rows        prints the names of the main benchmarks
    python3 bench/report.py --only-main   copies the names of main benchmarks from stdin to stdout
    python3 bench/report.py --means       prints the geometric means of the Savina rows, if the run has any

Each ratio, speedup and mean is computed from the cells as they are printed.
"""
import json
import pathlib
import re
import statistics
import sys
from typing import Any

from harness import chart
from harness.samples import cell_of, ratio_of, value_of, with_unit
from harness.sections import MAIN, PEERS, SAVINA, SECTIONS, Section, benchmarks_of, rows_in

ROOT = pathlib.Path(__file__).resolve().parent.parent
SUBJECTS = {'engset': 'With `es_receive`', 'react': 'With `es_react`', 'guarded': 'In the guarded build'}

Row = dict[str, str]  # the cells by their columns
Rows = dict[str, Row]  # by their names
Run = dict[str, Any]  # as in build/bench.json


def markdown(heading: list[str], rows: list[list[str]]) -> str:
    """A table whose columns also line up on a terminal."""
    widths = [max(map(len, column)) for column in zip(heading, *rows)]
    rule = ['-' * widths[0], *('-' * (width - 1) + ':' for width in widths[1:])]
    return '\n'.join('| ' + ' | '.join([row[0].ljust(widths[0]), *map(str.rjust, row[1:], widths[1:])]) + ' |'
                     for row in (heading, rule, *rows))


def cells_of(text: str) -> list[list[str]]:
    """The lines of the table in `text`. The second one is the rule."""
    return [[cell.strip() for cell in line[1:-1].split('|')] for line in text.splitlines() if line.startswith('|')]


def rows_of_table(section: Section, text: str) -> Rows:
    headings, _rule, *lines = cells_of(text)
    columns = {heading: column for column, heading in section.columns.items()}
    names = {label: name for name, label in section.labels.items()}
    return {names[label]: {columns[heading]: cell for heading, cell in zip(headings[1:], cells)} for label, *cells in lines}


def cores_of(run: Run) -> int:
    return len(run['machine']['used'].split(','))


def rows_of_run(run: Run) -> Rows:
    rows: Rows = {}
    for result in run['results']:
        column = 'react' if result['style'] == 'react' else result['impl']
        if result['cores'] != cores_of(run):
            column += f' {result["cores"]}'
        rows.setdefault(result['bench'], {})[column] = cell_of(result['runs'], lambda median: with_unit(median, result['unit']))
    return {name: row for name, row in rows.items() if 'engset' in row}


def cell(section: Section, row: Row, column: str) -> str:
    program, _, kind = column.partition(' ')
    if kind == 'ratio':
        best = min((row[peer] for peer in section.rivals if value_of(row.get(peer, '-'))), key=value_of, default='-')
        return ratio_of(best, row.get(program, '-'))
    if kind == 'speedup':
        return ratio_of(row.get(f'{program} 1', '-'), row.get(program, '-'))
    return row.get(column, '-')


def savina_ratios(rows: Rows, ours: str) -> dict[str, float]:
    """By label. A row counts only if it has both Erlang and Go."""
    complete = [name for name in SAVINA.labels if all(value_of(rows.get(name, {}).get(column, '-')) for column in (ours, *SAVINA.rivals))]
    return {SAVINA.labels[name]: float(cell(SAVINA, rows[name], f'{ours} ratio')) for name in complete}


def savina_summary(rows: Rows) -> str:
    lines = []
    for ours, subject in SUBJECTS.items():
        if ratios := savina_ratios(rows, ours):
            worst = min(ratios, key=ratios.__getitem__)
            ahead = sum(ratio > 1 for ratio in ratios.values())
            mean = statistics.geometric_mean(ratios.values()) if ratios[worst] else 0
            lines.append(f'- {subject} the geometric mean is {mean:.2f}. '
                         f'Engset is ahead in {ahead} of {len(ratios)}; the worst ratio is {ratios[worst]:.2f} ({worst}).')
    if not lines:
        return 'The geometric mean of the Savina benchmarks needs both Erlang and Go.'
    return '\n'.join(['Compared with the faster of Erlang and Go in each Savina benchmark:', '', *lines])


def table(section: Section, rows: Rows) -> str:
    """The section's rows among `rows`, without empty columns."""
    names = [name for name in section.labels if name in rows]
    columns = [column for column in section.columns if any(cell(section, rows[name], column) != '-' for name in names)]
    text = markdown(['benchmark', *(section.columns[column] for column in columns)],
                    [[section.labels[name], *(cell(section, rows[name], column) for column in columns)] for name in names])
    return f'{text}\n\n{savina_summary(rows)}' if section == SAVINA else text


def peer_titles(run: Run) -> str:
    """For example, "Erlang/OTP 29, Go 1.26.3"."""
    versions = [run['versions'][peer] for peer in PEERS if peer in run['versions']]
    return ', '.join(' '.join(version.replace('OTP', 'Erlang/OTP').replace('go', 'Go ').split()[:2]) for version in versions)


def peers_of(text: str) -> dict[str, str]:
    """The title of each peer that `text` names with its versions, as Erlang/OTP 29 for `erlang`."""
    titles = {peer: sorted(set(re.findall(rf'{peer.title()}(?:/OTP)? \d+(?:\.\d+)*', text))) for peer in PEERS}
    return {peer: ', '.join(found) for peer, found in titles.items() if found}


def svg(rows: Rows, peers: dict[str, str], conditions: str) -> str:
    groups: dict[str, dict[str, dict[str, float]]] = {}
    for section in MAIN:
        for ours in ('engset', 'react') if section == SAVINA else ('engset',):
            title = f'{section.title}, {section.columns[ours]}' if section == SAVINA else section.title
            for name, label in section.labels.items():
                figures = {column: value_of(rows.get(name, {}).get(column, '-')) for column in (ours, *PEERS)}
                if figures[ours] and (ratios := {peer: figures[peer] / figures[ours] for peer in PEERS if figures[peer]}):
                    groups.setdefault(title, {})[label.partition(' (`')[0].replace('`', '')] = ratios
    return chart.draw(f"Each peer's time or memory divided by Engset's, {conditions}", peers, groups)


def last_run() -> Run:
    try:
        return dict(json.loads((ROOT / 'build/bench.json').read_text()))
    except FileNotFoundError as error:
        sys.exit(f'{error.filename} is missing: run make bench')


def print_tables(run: Run) -> None:
    rows = rows_of_run(run)
    for section in SECTIONS:
        if rows.keys() & section.labels.keys():
            print(f'{section.title}\n\n{table(section, rows)}\n')
    conditions = 'on two cores' if cores_of(run) == 2 else 'on one core'
    notes = re.findall(r'^(?:- machine|- versions|QUICK|NOISY|INCOMPLETE):.*', (ROOT / 'build/bench.md').read_text(), re.M)
    print(f'Medians {conditions}. bench/README.md explains the tables, and build/bench.md has all rows.', *notes, sep='\n')
    if run['quick']:
        conditions += ' (QUICK run)'
    (ROOT / 'build/bench.svg').write_text(svg(rows, peers_of(peer_titles(run)), conditions))


def main() -> None:
    arguments, main_benchmarks = sys.argv[1:], benchmarks_of(rows_in(MAIN))
    if arguments == ['--rows']:
        print(*main_benchmarks)
    elif arguments == ['--only-main']:
        sys.stdout.writelines(line for line in sys.stdin if line.strip() in main_benchmarks)
    elif arguments == ['--means']:
        rows = rows_of_run(last_run())
        if rows.keys() & SAVINA.labels.keys():
            print(savina_summary(rows))
    elif arguments:
        sys.exit(__doc__)
    else:
        print_tables(last_run())


if __name__ == '__main__':
    main()
