"""summary.py - makes the speed table of the project's README.md, and its claim about speed, from the tables of bench/README.md."""
import decimal
import re
import statistics
from typing import NamedTuple

from harness.samples import value_of, with_unit
from harness.sections import COLUMNS, MAIN, PEERS
from report import Rows, cells_of, peers_of, savina_ratios

RATE = ': requests per CPU second'
PLAINTEXT = 'plaintext, 1 core'
DATABASE_US = ": PostgreSQL's CPU µs per request"
# The worst row is shown too.
SHOWN = {
    PLAINTEXT: 'serve an HTTP request (CPU time, one core)',
    'one query': 'the same with one PostgreSQL query',
    'call': 'call a server, with a timeout',
    'spawn_seq': 'start a process and receive its message',
    'memory': 'memory of an idle process with a stack, at least',
}
# Shorter labels than those of bench/README.md, for a row that is shown only if it is the worst.
IF_WORST = {'late_50ms': 'timer delay beside 50 ms computations, 99th percentile'}


class Result(NamedTuple):
    """In nanoseconds or bytes. 0: not measured."""
    plain: float
    guarded: float
    peers: dict[str, float]
    unit: str = 'ns_per_op'


def rounded(value: float, unit: str) -> str:
    """To two significant digits, since two runs differ in the third."""
    if not value:
        return '-'
    number, name = with_unit(float(f'{value:.2g}'), unit).split()
    return f'{float(number):g} {name}'


def main_results(rows: Rows) -> dict[str, Result]:
    return {name: Result(value_of(row['engset']), value_of(row.get('guarded', '-')),
                         {COLUMNS[peer]: value_of(row[peer]) for peer in PEERS if value_of(row.get(peer, '-'))},
                         'bytes' if 'memory' in name else 'ns_per_op') for name, row in rows.items()}


def http_results(tables: list[str]) -> dict[str, Result]:
    results = {}
    for table in tables:
        headings, _rule, *rows = cells_of(table)
        for label, *cells in rows:
            if label.endswith(RATE):
                times_ns = {heading.split()[0]: 1e9 / value_of(cell) for heading, cell in zip(headings[1:], cells)
                            if 'ratio' not in heading and value_of(cell)}
                plain, guarded = times_ns.pop('Engset'), times_ns.pop('guarded')
                results[label.removesuffix(RATE)] = Result(plain, guarded, times_ns)
    return results


def ratios_with_database(tables: list[str]) -> list[float]:
    """For each workload with queries, Go's processor time over that of our slower build. Both include PostgreSQL's."""
    servers = http_results(tables)
    ratios = []
    for table in tables:
        headings, _rule, *rows = cells_of(table)
        for label, *cells in rows:
            if label.endswith(DATABASE_US):
                database_ns = {heading.split()[0]: 1e3 * value_of(cell) for heading, cell in zip(headings[1:], cells) if 'ratio' not in heading}
                server = servers[label.removesuffix(DATABASE_US)]
                ours_ns = max(server.plain + database_ns['Engset'], server.guarded + database_ns['guarded'])
                ratios.append((server.peers['Go'] + database_ns['Go']) / ours_ns)
    return ratios


def row_of(label: str, result: Result) -> str:
    peers = ', '.join(f'{peer} {rounded(result.peers[peer], result.unit)}' for peer in sorted(result.peers, key=result.peers.__getitem__))
    return f'| {label} | {rounded(result.plain, result.unit)} | {rounded(result.guarded, result.unit)} | {peers or "-"} |'


def speed_table(rows: Rows, http_tables: list[str], stamp: str) -> str:
    """`rows` are the main rows, and `stamp` names the peers' versions."""
    results = main_results(rows) | http_results(http_tables)
    ratios = {name: min(result.peers.values()) / result.plain for name, result in results.items() if result.peers}
    worst = min(ratios, key=ratios.__getitem__)
    known = {name: f'{section.title}: {label}' for section in MAIN for name, label in section.labels.items()} | IF_WORST | SHOWN
    labels = SHOWN | {worst: known.get(worst, f'HTTP: {worst}') + ' (our worst main result)'}
    versions = '\n'.join([stamp, *http_tables])
    peers = [*peers_of(versions).values(), *re.findall(r'nginx \d[\d.]*', versions)[:1]]
    guarded = statistics.geometric_mean(savina_ratios(rows, 'guarded').values())
    return '\n'.join([
        f'Lower is better. Medians on two cores, beside {", ".join(peers)}.', '',
        '| | plain build | guarded build | others |', '|---|---:|---:|---|',
        *(row_of(label, results[name]) for name, label in labels.items()), '',
        f'Averaged over the Savina actor benchmarks, the guarded build is {to_tenths(guarded)} times as fast as the faster of Erlang and Go.'])


def to_tenths(ratio: float) -> str:
    """Rounds the two decimals of the tables as a reader would: 1.45 becomes 1.5."""
    return str(decimal.Decimal(f'{ratio:.2f}').quantize(decimal.Decimal('0.1'), decimal.ROUND_HALF_UP))


def compared_with_go(ratios: list[float]) -> str:
    lowest, highest = to_tenths(min(ratios)), to_tenths(max(ratios))
    if lowest in ('1.0', '1.1') and highest in ('1.0', '1.1'):  # too small a lead to claim
        return 'about as fast as Go'
    if lowest != highest:
        return f'{lowest} to {highest} times as fast as Go'
    return f'about {lowest} times as fast as Go'


def claim(rows: Rows, http_tables: list[str]) -> str:
    """Speaks of the guarded build, which a new project uses. Where that beats the plain build, the plain one's result counts."""
    spawn, http = main_results(rows)['spawn_seq'], http_results(http_tables)[PLAINTEXT]
    spawn_ns, request_ns = max(spawn.plain, spawn.guarded), max(http.plain, http.guarded)
    return (f'With memory checks on, a process starts in about {rounded(spawn_ns, spawn.unit)}. '
            f'The HTTP server is {compared_with_go([http.peers["Go"] / request_ns])}. '
            f"With PostgreSQL queries it is {compared_with_go(ratios_with_database(http_tables))}, if you count the database's time too.")
