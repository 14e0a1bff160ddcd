#!/usr/bin/env python3
"""matrix.py BUILD - does the trouble of one route stay in that route, and end with its cause? This is `make overload`.

It runs each cell of cell.py on the template http of BUILD and on that of the last release, without and with the deadline check.
verdict.py has the criteria. This tree's template must set no limit. The cells of blockers.py follow, one at a time.
ES_TEST_ONLY='sql/*' selects cells, and ES_RELEASE_PREFIX is as in tests/released/releases.py."""
import concurrent.futures
import os
import pathlib
import re
import sys
import tempfile

import shop  # it sets the path of the next modules
import blockers
import cell
import releases
import runner
import verdict
from releases import Engset
from verdict import Run

JOBS = 2
REPEATS_OF_RUN, REPEATS_MAX = 2, 12
LIMITS = r'\.(?:grace_ms|late_max|request_ms|keep_alive_ms|queue_limit|memory_limit_bytes) ='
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
    print(LEGEND)
    print_columns(columns)


def print_columns(columns):
    widths = [max(map(len, column)) for column in columns]
    for row in zip(*columns):
        print('   '.join(map(str.ljust, row, widths)).rstrip())


def check_routes(names, tree, last_release, directory):
    """Prints the table of cell.py, and returns its faults."""
    runs = [Run(name, checks_deadline) for name in names for checks_deadline in (False, True)]
    today = shop.Shop(tree, directory / 'today')
    limits = re.findall(LIMITS, ''.join(re.findall(r'^ES_(?:HTTP|SQL)\([\s\S]*?\);$', today.code('src/routes.c'), re.M)))
    results, released = measure([today, shop.Shop(last_release, directory / releases.VERSION)], runs)
    repeated = repeat_faults(today, results, released)
    print_table(names, releases.VERSION, results, released, repeated)
    print(f'\nrepeats: {len(repeated)}')
    faults = [f'{describe(run)} {fault}' for run, fault in verdict.faults(results, released).items()]
    return faults + [f'the template sets {limit[:-2]}' for limit in limits]


def check_blockers(names, tree, last_release, directory):
    """Prints the table of blockers.py, and returns its faults."""
    today = blockers.Blockers(tree, directory / 'blockers')
    released = blockers.Blockers(last_release, directory / 'released_blockers')
    rows, faults = [('blocking in', releases.VERSION, 'this tree')], []
    for name in names:
        stalls_s = [today.stall_s(name)]
        while stalls_s[-1] > blockers.STALL_MAX_S and len(stalls_s) <= REPEATS_OF_RUN:
            stalls_s.append(today.stall_s(name))
        rows.append((name, f'{released.stall_s(name):.2f}', f'{stalls_s[-1]:.2f}' + (' *' if len(stalls_s) > 1 else '')))
        if stalls_s[-1] > blockers.STALL_MAX_S:
            faults.append(f'{name} stalls another process for more than {blockers.STALL_MAX_S} s')
    print('\nAn entry has the seconds of the longest stall of another process. *: repeated.\n')
    print_columns(list(zip(*rows)))
    return faults


def main():
    shop.prepare()
    build = pathlib.Path(sys.argv[1]).resolve()
    names = runner.chosen(cell.NAMES + blockers.NAMES)
    print(f'building Engset {releases.VERSION}, and then measuring {len(names)} cells, in half a minute each', flush=True)
    last_release = Engset.installed(releases.install(build, 'release'))
    faults = []
    with tempfile.TemporaryDirectory() as directory:
        for check, known in (check_routes, cell.NAMES), (check_blockers, blockers.NAMES):
            if chosen := [name for name in names if name in known]:
                faults += check(chosen, Engset.built(build), last_release, pathlib.Path(directory))
    print(f'\nload of the last 15 minutes: {os.getloadavg()[2]:.1f}; faults: {len(faults)}', flush=True)
    sys.exit('\n'.join(faults) or 0)


if __name__ == '__main__':
    main()
