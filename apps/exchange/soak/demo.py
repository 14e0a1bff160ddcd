#!/usr/bin/env python3
"""demo.py - a telephone exchange keeps its calls while its processes are killed, a node is killed, and its code is replaced.

Builds without optimisation in build/demo, and tells the runs of single.py, failover.py and upgrade.py in at most 60 lines. The
dashboard follows the exchange through all scenes. Ends with 0 when all holds, 1 when something does not, 130 after Ctrl-C.
"""
import argparse
import itertools
import os
import re
import shutil
import statistics
import subprocess
import sys
from collections import Counter
from pathlib import Path

import single
import upgrade
from calls import CRASHES_MAX, REPEATED, Call, Lines
from failover import Failover
from scene import number, positive

ROWS = 8  # of the table of scene 1
KEEP_S = 8 * 3600
MODULES = [f'apps/exchange/exchange_{version}.so' for version in (1, 2, 3)]
ENGSET, EXCHANGE, ATTACKED = 'src/cli/engset', 'apps/exchange/exchange', 'apps/exchange/exchange_attacked'
VICTIMS = {'call': 'the process of a call', 'calls': 'the supervisor of all calls', 'partition': 'the supervisor of 1 call in 64',
           'front': 'the supervisor of the SIP servers', 'farewells': 'the supervisor of failed calls',
           'listener': 'the server that reads the socket', 'router': 'the server that routes messages',
           'registrar': 'the server that lists telephones', 'guard': 'the server that checks passwords',
           'neighbours': 'the server that connects nodes', 'keeper': 'the server that saves to disk',
           'journal': 'the server that writes the log', 'records': 'the server that records calls',
           'board': 'the server that keeps statistics', 'recovery': 'the server that restarts calls',
           'null_read': 'a call: NULL pointer', 'recursion': 'a call: stack overflow', 'division': 'a call: division by zero',
           'abort': 'a call: abort()', 'loop': 'a call: endless loop'}
NEXT = '''What to try next:
  a longer look    make demo KEEP=1   (with the dashboard, until Ctrl-C)
  more kills       scripts/demo.sh --kills-per-second 5
  bugs, not kills  scripts/demo.sh --kills-per-second 0 --crashes-per-second 20
  your own bug     put one into apps/exchange/call/call.c, and run this again
  your own phone   apps/exchange/README.md, which also says how it is made'''


def show_progress(text: str) -> None:
    """On a terminal, replaces the current line. The next line that is told replaces it again."""
    if sys.stdout.isatty() and os.environ.get('TERM') != 'dumb':
        print(f'\033[G\033[K{text[:shutil.get_terminal_size().columns - 1]}', end='', flush=True)


def tell(*lines: str) -> None:
    show_progress('')
    print(*lines, sep='\n', flush=True)


def carried(calls: dict[str, Call]) -> str:
    return f'  Result: {sum(call.is_carried() for call in calls.values()):,} of {len(calls):,} calls carried.'


class Table:
    """The progress of scene 1, in at most ROWS rows."""

    def __init__(self, scene: single.Single, total_s: float) -> None:
        self.telephones, self.journal = scene.telephones, Lines(scene.node.lives[0].journal)
        self.due_s = [min(total_s * row / ROWS, 5 ** row) for row in range(1, ROWS)]  # a long run shows its first rows early
        self.unsettled: list[Call] = []
        self.settled = Counter[bool]()  # by whether they were carried
        self.second, self.faults, self.victim = -1, 0, ''
        tell('     time  calls up   carried  lost  faults  last victim')

    def row(self) -> str:
        self.telephones.read()
        calls = [*self.unsettled, *itertools.islice(self.telephones.calls.values(), self.settled.total() + len(self.unsettled), None)]
        self.unsettled = [call for call in calls if call.is_unsettled]
        self.settled.update(call.is_carried() for call in calls if not call.is_unsettled)
        for _, what, *about in self.journal.new():
            if what == 'killed':
                self.faults, self.victim = self.faults + 1, VICTIMS.get(about[1], about[1])
        return f'{self.second:7} s{self.telephones.up:10,}{self.settled[True]:10,}{self.settled[False]:6,}{self.faults:8,}  {self.victim}'

    def show(self, seconds: float) -> None:
        is_new, self.second = int(seconds) > self.second, int(seconds)
        if self.due_s and seconds >= self.due_s[0]:
            del self.due_s[0]
            tell(self.row())
        elif is_new:
            show_progress(self.row())


class Kills(single.Single):
    """Scene 1."""

    def play(self) -> None:
        options, hold_s = self.options, self.options.hold_ms / 1000
        length = 'until Ctrl-C' if options.seconds == KEEP_S else f'{options.seconds + hold_s:,.0f} s'
        tell('', f'Scene 1 of 4: a telephone exchange whose parts keep failing ({length})',
             f'  Telephones make {options.rate:,} calls a second. Each lasts {hold_s:g} s and is an Engset process.')
        if options.kills:
            tell(f'  Processes are killed, {options.kills} a second: calls, servers, and their supervisors.')
        if options.crashes:
            tell(f'  Calls run into bugs, {options.crashes} a second: NULL pointers, endless loops and others.')
        tell('  A call is "carried" if it connects, and its hang-up reaches the other side.')
        self.begin()
        table = Table(self, options.seconds + hold_s)
        try:
            self.carry_calls(table.show)
        finally:
            tell(table.row())
        self.count_calls()
        if times_ms := [float(ms) for ms in re.findall(r'started it again after (\S+) ms', self.text('exchange.out'))]:
            tell(f'  A killed process was replaced after {statistics.median(times_ms):.1f} ms (median).')
        tell(f'  {len(self.journal.resumed):,} calls were hit, and went on in a new process.')
        if repeated := list(self.hurt.values()).count(REPEATED):
            tell(f'  A call that crashes {CRASHES_MAX} times in a row is hung up on purpose. That hit {repeated:,}.')
        tell(carried(self.telephones.calls))
        self.judge()


class Nodes(Failover):
    """Scene 2."""

    def say(self, text: str) -> None:
        tell(f'  {text[0].upper()}{text[1:]}.'.replace('bob', 'Bob').replace(' and has ended', ''))

    def play(self) -> None:
        tell('', 'Scene 2 of 4: two exchanges form a cluster, and one gets SIGKILL')
        super().play()


class Versions(upgrade.Upgrade):
    """Scenes 3 and 4."""

    def check(self) -> None:
        """Each wait calls this."""
        super().check()
        if self.telephones.callers:
            self.telephones.read()
            show_progress(f'  {self.telephones.up:,} calls are up ... ')

    def play(self) -> None:
        tell('', f'Scene 3 of 4: the exchange gets new code while it takes {self.options.rate:,} calls a second',
             '  Anna has no telephone, so version 1 refuses calls to her.')
        self.begin()
        (count, ms), = re.findall(r'(\d+) processes changed over from \S+ in (\S+) ms', self.upgrade())
        tell('  $ engset upgrade exchange 2.0.0', f'  {int(count):,} running processes changed to version 2 in {ms} ms.',
             "  Version 2 forwards Anna's calls, and Bob answers.")
        tell(carried(self.promote()))
        tell('', 'Scene 4 of 4: version 3 has a bug, and each new call reads a NULL pointer')
        crashes, = re.findall(r'refused: it has crashed (\d+) times', self.try_bad_version())
        tell('  $ engset upgrade exchange 3.0.0', f'  After {crashes} crashes the exchange went back to version 2 by itself.')
        calls = self.check_rollback()
        tell(f'  {len(self.journal.doomed):,} calls met the bug. Their telephones repeated the request, as SIP does.', carried(calls))
        self.finish()


def build(folder: Path, log: Path) -> None:
    commands = [['ninja', '-C', str(folder), EXCHANGE, ATTACKED, *MODULES, 'commands']]
    if not (folder / 'build.ninja').exists():
        shutil.rmtree(folder, ignore_errors=True)
        commands.insert(0, ['meson', 'setup', str(folder), '-Doptimization=0', '-Ddebug=true', '-Db_ndebug=false', '-Dtests=disabled',
                            '-Dsip=enabled'])
    tell('demo: building')
    log.parent.mkdir(exist_ok=True)
    with open(log, 'wb', buffering=0) as out:
        for command in commands:
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
                for line in process.stdout or ():
                    out.write(line)
                    if step := re.match(rb'\[(\d+)/(\d+)\]', line):
                        show_progress(f'  step {int(step[1])} of {int(step[2])} ')
            show_progress('')
            if process.returncode:
                sys.exit('\n'.join([*log.read_text(errors='replace').splitlines()[-20:], f'demo: the build failed; see {log}']))


def play(options: argparse.Namespace, programs: Path) -> int:
    folder, rate = options.folder, f'--rate={options.rate or (20 if options.keep else 200)}'
    seconds = options.seconds or (KEEP_S if options.keep else 60)
    kills = single.read_options([
        f'{programs}/{ATTACKED}', f'--folder={folder}', rate, f'--seconds={seconds}', f'--hold-ms={options.hold_ms}', '--untimed',
        f'--kills-per-second={options.kills_per_second}', f'--crashes-per-second={options.crashes_per_second}'])
    versions = upgrade.read_options([*(f'{programs}/{file}' for file in (ENGSET, *MODULES)), f'--folder={folder}/upgrade', rate,
                                     f'--seconds={min(seconds, 4)}', f'--hold-ms={min(options.hold_ms, 3000)}'])
    with open(folder / 'report.txt', 'w', encoding='utf-8') as report:
        status = (Kills(kills).run('demo', report) or Nodes(programs.resolve() / EXCHANGE, folder / 'cluster').run('demo', report)
                  or Versions(versions).run('demo', report))
    if status != 1:
        tell('', f'{"Interrupted" if status else "All four scenes passed"}. The logs are in {folder}: report.txt has the',
             'checks, exchange.out each kill, and office/calls.log the calls.', '', NEXT)
    return status


def main() -> int:
    parser = argparse.ArgumentParser(prog='scripts/demo.sh', description=__doc__)
    parser.add_argument('--seconds', type=positive, metavar='N', help='how long new calls are made in scene 1 (60)')
    parser.add_argument('--rate', type=positive, metavar='N', help='new calls a second (200)')
    parser.add_argument('--hold-ms', type=positive, default=10000, metavar='N', help='how long a call of scene 1 lasts (10000)')
    parser.add_argument('--kills-per-second', type=number, default=1, metavar='N', help='processes anywhere in the tree that are killed (1)')
    parser.add_argument('--crashes-per-second', type=number, default=0, metavar='N', help='processes of calls that crash by a bug (0)')
    parser.add_argument('--keep', action='store_true', help='for a look at the dashboard: 20 calls a second until Ctrl-C, at most 8 hours')
    parser.add_argument('--build', type=Path, help='takes the programs from this build folder, and builds nothing')
    parser.add_argument('--folder', type=Path, default='build/demo-logs', help='for the logs (build/demo-logs)')
    options = parser.parse_args()
    programs = options.build or Path('build/demo')
    if not options.build:
        build(programs, Path('build/demo.log'))
    elif not (programs / ENGSET).exists():
        parser.error(f'{programs} has no {ENGSET}')
    options.folder.mkdir(parents=True, exist_ok=True)
    pid_file, log = options.folder / 'exchange.pid', options.folder / 'dashboard.out'
    pid_file.unlink(missing_ok=True)
    os.environ['EXCHANGE_PID_FILE'] = str(pid_file)
    with open(log, 'wb') as errors, subprocess.Popen([programs / ENGSET, 'observe', '--pid-file', pid_file], text=True,
                                                     stdout=subprocess.PIPE, stderr=errors) as dashboard:
        try:
            address = dashboard.stdout and dashboard.stdout.readline().strip()
            tell(f'demo: the dashboard is at {address}' if address else f'demo: no dashboard: {log.read_text().strip()}')
            return play(options, programs)
        finally:
            dashboard.terminate()


if __name__ == '__main__':
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
