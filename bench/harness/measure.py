"""measure.py - measures the published tables in parts, each of which takes a few minutes."""
import functools
import os
import re
import subprocess
import sys
from typing import Any, Callable

from harness.samples import REPEATS_MAX, RUNS_PER_REPEAT, is_inverted, is_noisy, value_of
from harness.sections import MAIN, OTHERS, PEERS, SAVINA, Section, benchmarks_of, rows_in
from report import ROOT, Run, last_run, peer_titles, rows_of_run, table

# The option of scripts/bench-http for each of its tables.
HTTP_OPTIONS = {'bench http': '--main', 'bench bodies and connections': '--bodies', 'bench json and sql': '--sql'}
KV_MARK = 'bench kv and redis'

Part = dict[str, Any]  # `tables` by their marks. A part of scripts/bench.sh also has `machine`, `compiler`, `peers` and `unsteady`.


def output_of(command: list[str], **variables: str) -> str:
    done = subprocess.run(command, cwd=ROOT, env=os.environ | variables, stdout=subprocess.PIPE, encoding='utf-8', check=False)
    if done.returncode:
        sys.exit(f'{command[0]} failed with status {done.returncode}, so nothing is written')
    return done.stdout


def run_rows(names: list[str], **variables: str) -> Run:
    options = [word for benchmark in benchmarks_of(names) for word in ('--only', benchmark)]
    output_of(['scripts/bench.sh', '--main', *options], **variables)
    return last_run()


def add_runs(run: Run, more: Run) -> None:
    def key(result: dict[str, Any]) -> tuple[object, ...]:
        return tuple(result[field] for field in ('bench', 'impl', 'cores', 'style'))

    added = {key(result): result['runs'] for result in more['results']}
    for result in run['results']:
        result['runs'] += added.get(key(result), [])
    run['unsteady'] += more['unsteady']


def noisy_rows(run: Run) -> set[str]:
    scattered = {result['bench'] for result in run['results'] if is_noisy(result['runs'])}
    inverted = {name for name, row in rows_of_run(run).items() if is_inverted(value_of(row['engset']), value_of(row.get('guarded', '-')))}
    return scattered | inverted


def measure_sections(sections: tuple[Section, ...]) -> Part:
    names = rows_in(sections)
    run = run_rows(names)
    measured = rows_of_run(run).keys() | {result['impl'] for result in run['results']}
    programs = [*PEERS, 'guarded'] if sections[0] in MAIN else PEERS
    if missing := [name for name in (*names, *programs) if name not in measured]:
        sys.exit(f'the run lacks {", ".join(missing)}, so nothing is written. scripts/setup.sh bench installs the peers')
    for _ in range(REPEATS_MAX):
        noisy = sorted(noisy_rows(run) & set(names), key=names.index)
        if noisy:
            add_runs(run, run_rows(noisy, ES_BENCH_REPEAT=str(RUNS_PER_REPEAT)))
    rows = rows_of_run(run)
    return {'tables': {section.mark: table(section, rows) for section in sections}, 'machine': run['machine'],
            'compiler': run['versions']['compiler'], 'peers': peer_titles(run), 'unsteady': run['unsteady']}


def measure_script(mark: str, command: list[str]) -> Part:
    """The script repeats its noisy rows itself."""
    output = output_of(command)
    tables = {f'bench {title.lower()}': text.rstrip() for title, text in re.findall(r'^## (.*)\n\n((?:\|.*\n)+)', output, re.M)}
    if mark not in tables:
        sys.exit(f'{" ".join(command)} printed no table, so nothing is written')
    return {'tables': {mark: tables[mark]}}


PARTS: dict[str, Callable[[], Part]] = {
    **{mark.removeprefix('bench '): functools.partial(measure_script, mark, ['scripts/bench-http', option])
       for mark, option in HTTP_OPTIONS.items()},
    'kv': functools.partial(measure_script, KV_MARK, ['scripts/bench-kv', '--main']),
    'savina': functools.partial(measure_sections, (SAVINA,)),
    'main rows': functools.partial(measure_sections, tuple(section for section in MAIN if section != SAVINA)),
    'other rows': functools.partial(measure_sections, OTHERS),
}
