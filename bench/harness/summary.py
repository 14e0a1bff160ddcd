"""summary.py - makes the speed table of the project's README.md from the tables of bench/README.md.

It shows rounded medians and no ratios of rows: a median of ratios may disagree with the medians beside it.
"""
import re
from typing import NamedTuple

from report import NAMES, PEERS, SAVINA, Section, cells_of, cores_of, peers_of, rows_of, value_of

HTTP_MARK = 'bench http'
HTTP_ROWS = {'plaintext, 1 core: requests per CPU second': 'http', '16 pipelined, 1 core: requests per CPU second': 'http_pipelined'}
SHOWN = {
    'http': 'serve a plaintext HTTP request (CPU time, one core)',
    'call': 'call a server, with a timeout',
    'spawn_seq': 'start a process and receive its message',
    'timers': 'start and cancel a timer',
    'crash_restart': 'replace a process after `abort()`, without a crash report',
    'fault_restart': 'the same after a segmentation fault',
    'server_memory': 'memory of an idle server',
    'memory': 'memory of an idle process with a stack, at least',
    'late_50ms': 'timer delay beside 50 ms computations, 99th percentile',
}
# The worst row is shown too. These are likely candidates; any other appears under its name.
OTHERS = {
    'http_pipelined': 'serve a pipelined HTTP request (CPU time, one core)',
    'big': 'a message among 200 processes',
    'late_200us': 'timer delay beside 0.2 ms computations, 99th percentile',
}
UNITS = {False: ('ns', 'µs', 'ms', 's'), True: ('bytes', 'KB', 'MB', 'GB')}
WARNINGS = {'QUICK': 'QUICK: these numbers only show that everything runs.', 'INCOMPLETE': 'INCOMPLETE: some runs failed.'}


class Result(NamedTuple):
    """In nanoseconds or bytes. 0: not measured."""
    plain: float
    guarded: float
    peers: dict[str, float]
    is_bytes: bool = False


def rounded(value: float, is_bytes: bool) -> str:
    """Two significant digits, and a unit."""
    if not value:
        return '-'
    value = float(f'{value:.2g}')
    *smaller, largest = UNITS[is_bytes]
    unit = largest
    for candidate in smaller:
        if value < 1000:
            unit = candidate
            break
        value /= 1000
    return f'{value:.{1 if value < 10 else 0}f} {unit}'


def main_results(blocks: dict[Section, str], cores: int) -> dict[str, Result]:
    results = {}
    for section, block in blocks.items():
        programs = ('es_receive' if section == SAVINA else 'engset', 'guarded', *PEERS)
        for name, row in rows_of(block).items():
            plain, guarded, *others = (value_of(row.get(f'{program} {cores}', '-')) for program in programs)
            peers = {NAMES[peer]: value for peer, value in zip(PEERS, others) if value}
            results[name] = Result(plain, guarded, peers, row['benchmark'].endswith('bytes'))
    return results


def http_results(block: str) -> dict[str, Result]:
    headings, _rule, *rows = cells_of(block)
    results = {}
    for label, *cells in rows:
        if label in HTTP_ROWS:
            times_ns = {heading.split()[0]: 1e9 / value_of(cell) for heading, cell in zip(headings[1:], cells)
                        if 'ratio' not in heading and value_of(cell)}
            plain, guarded = times_ns.pop('Engset'), times_ns.pop('guarded', 0)
            results[HTTP_ROWS[label]] = Result(plain, guarded, times_ns)
    return results


def row_of(label: str, result: Result) -> str:
    peers = ', '.join(f'{peer} {rounded(result.peers[peer], result.is_bytes)}' for peer in sorted(result.peers, key=result.peers.__getitem__))
    return f'| {label} | {rounded(result.plain, result.is_bytes)} | {rounded(result.guarded, result.is_bytes)} | {peers or "-"} |'


def savina_lines(block: str) -> list[str]:
    means = {subject: f'{float(mean):#.2g} ×' for subject, mean in re.findall(r'(es_receive|es_react|guarded)\S* (?:build )?the geometric mean is ([\d.]+\d)', block)}
    if 'es_receive' not in means:
        return []
    others = [f'{means[subject]} {words}' for subject, words in (('es_react', 'with `es_react()`'), ('guarded', 'guarded')) if subject in means]
    return ['', f'In the Savina actor benchmarks, Engset runs at {means["es_receive"]} the speed of the faster of Erlang and Go (geometric mean)'
            + (f':\n{", and ".join(others)}.' if others else '.')]


def summary(blocks: dict[Section, str], http_block: str) -> str:
    text = '\n'.join(blocks.values())
    cores = cores_of(text)
    results = {name: result for name, result in (main_results(blocks, cores) | http_results(http_block)).items() if result.plain}
    labels = {name: label for name, label in SHOWN.items() if name in results}
    ratios = {name: min(result.peers.values()) / result.plain for name, result in results.items() if result.peers}
    if ratios:
        worst = min(ratios, key=ratios.__getitem__)
        labels[worst] = (SHOWN | OTHERS).get(worst, f'the benchmark `{worst}`') + ' (our worst main result)'
    peers = [*peers_of(text).values(), *re.findall(r'nginx [\d.]+', http_block)]
    warnings = [sentence for mark, sentence in WARNINGS.items() if mark in text]
    return '\n'.join([
        ' '.join([f'Lower is better. These are medians on {"two cores" if cores == 2 else "one core"}, beside {", ".join(peers)}.', *warnings]), '',
        '| | plain build | guarded build | others |', '|---|---:|---:|---|',
        *(row_of(label, results[name]) for name, label in labels.items()),
        *savina_lines(blocks[SAVINA])])
