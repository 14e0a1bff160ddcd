#!/usr/bin/env python3
"""matrix.py BUILD - does the trouble of one route stay in that route, and end with its cause? This is `make overload`.

It runs each cell of cell.py on the template http of BUILD and on that of the last release, without and with the deadline check.
verdict.py has the criteria. ES_TEST_ONLY='sql/*' selects cells, and ES_RELEASE_PREFIX is as in tests/released/releases.py."""
import concurrent.futures
import os
import pathlib
import sys
import tempfile

import shop  # it sets the path of the next modules
import cell
import releases
import runner
import verdict
from releases import Engset
from verdict import Run

JOBS = 2
REPEATS_OF_RUN, REPEATS_MAX = 2, 12
LEGEND = '''
An entry has the seconds from the end of the disturbance to normal service (-: too many), and the peak of threads.
live!N, items!N: so many probes of /live, or of a healthy route, failed or took over a second.
RESTART: the route stays dead, or has lost a permit or a handle. *: repeated. A cell holds without -, live! and RESTART.
'''


def describe(run):
    return run.cell + (' with the check' if run.checks_deadline else '')


def measure(shops, runs):
    """Returns the results of each shop. Each job is an OS process, so that the clients of one do not delay those of another."""
    with concurrent.futures.ProcessPoolExecutor(JOBS) as jobs:
        futures = [{run: jobs.submit(cell.run, each, *run) for run in runs} for each in shops]
        return [{run: future.result() for run, future in of_shop.items()} for of_shop in futures]


def repeat_faults(today, results, released):
    """Replaces results whose fault the load of the machine may have caused. Returns the repeated runs."""
    repeated = []
    while len(repeated) < REPEATS_MAX:
        faults = verdict.faults(results, released)
        candidates = [run for run in faults if not results[run].needs_restart and repeated.count(run) < REPEATS_OF_RUN]
        if not candidates:
            break
        run = min(candidates, key=repeated.count)
        print(f'repeating alone: {describe(run)} {faults[run]}: {results[run]}', flush=True)
        results[run] = cell.run(today, *run)
        repeated.append(run)
    return repeated


def print_table(names, version, results, released, repeated):
    columns = [['cell', *names, f'hold, of {len(names)}']]
    for checks_deadline in False, True:
        runs = [Run(name, checks_deadline) for name in names]
        for title, of_shop, marked in (version, released, []), ('this tree', results, repeated):
            entries = [f'{of_shop[run]}{" *" if run in marked else ""}' for run in runs]
            held_count = sum(of_shop[run].holds() for run in runs)
            columns.append([title + (', check' if checks_deadline else ''), *entries, str(held_count)])
    widths = [max(map(len, column)) for column in columns]
    print(LEGEND)
    for row in zip(*columns):
        print('   '.join(map(str.ljust, row, widths)).rstrip())


def main():
    shop.prepare()
    build = pathlib.Path(sys.argv[1]).resolve()
    names = runner.chosen(cell.NAMES)
    runs = [Run(name, checks_deadline) for name in names for checks_deadline in (False, True)]
    version = releases.VERSION
    print(f'building Engset {version}, and then measuring {len(names)} cells, in half a minute each', flush=True)
    last_release = Engset.installed(releases.install(build, 'release'))
    with tempfile.TemporaryDirectory() as directory:
        today = shop.Shop(Engset.built(build), pathlib.Path(directory, 'today'))
        results, released = measure([today, shop.Shop(last_release, pathlib.Path(directory, version))], runs)
        repeated = repeat_faults(today, results, released)
    print_table(names, version, results, released, repeated)
    faults = verdict.faults(results, released)
    print(f'\nrepeats: {len(repeated)}; load of the last 15 minutes: {os.getloadavg()[2]:.1f}; faults: {len(faults)}', flush=True)
    sys.exit('\n'.join(f'{describe(run)} {fault}' for run, fault in faults.items()) or 0)


if __name__ == '__main__':
    main()
