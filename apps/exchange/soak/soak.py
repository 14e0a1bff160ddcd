#!/usr/bin/env python3
"""soak.py - two exchanges carry calls while faults are injected. Prints a table, and checks what must hold on any machine.

bench/soak.md describes the run. Times are printed, not judged. Ends with 0 when all holds, 1 when something does not, 130 after Ctrl-C.
"""
from __future__ import annotations

import argparse
import gc
import itertools
import math
import os
import re
import shutil
import signal
import sys
import tempfile
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Callable

from calls import FORBIDDEN, REPEATED, SUPERVISORS, TRANSACTION_S, Journal, Telephones, cause_of
from stage import PATIENCE_S, Broken, Cluster, Node
from table import Record, table

CRASHES_A_SECOND, RING_MS = 30, 600
KILLS_AT = (5 / 20, 12 / 20)  # as parts of the run
HANG_UP_PAUSE_S = 0.001  # between two callers who hang up at the end
TRIM_S = 15  # a node gives back the memory that it has not needed between two checks, which are 5 s apart
TRIAL_S = 30  # how long version 2 stays on trial


def say(text: str) -> None:
    print(f'soak: {text}', file=sys.stderr, flush=True)


class Soak:
    """One run. Each kind of fault that the Erlang node does not inject has a thread."""

    def __init__(self, options: argparse.Namespace, stage: Cluster) -> None:
        self.options, self.stage, self.run = options, stage, Record(stage.nodes, options.calls * options.seconds)
        self.seconds: float = options.seconds
        self.telephones = Telephones(stage.folder, stage.nodes)
        self.run.calls = self.telephones.calls
        self.failures: list[Exception] = []

    def measure(self, moment: str) -> None:
        self.run.figures[moment] = [self.stage.figures(node) for node in self.stage.nodes]

    def look(self) -> None:
        self.telephones.read()
        if self.run.faults_begin:
            self.stage.watch_nodes()

    def calls_up(self) -> int:
        self.look()
        return self.telephones.up

    def wait(self, seconds: float) -> None:
        """The logs are read meanwhile: a large backlog would take a core from the exchanges."""
        end = time.monotonic() + seconds
        while (left_s := end - time.monotonic()) > 0:
            time.sleep(min(left_s, 0.2))
            self.stage.check()
            self.look()

    def sleep_until(self, part: float) -> None:
        time.sleep(max(0, self.run.faults_begin + part * self.seconds - time.time()))

    def fill(self) -> None:
        calls = self.options.calls
        self.stage.until(f'{calls} calls are up', lambda: self.calls_up() >= calls, PATIENCE_S + calls / 100)

    # ---- faults ----

    def kill_nodes(self) -> None:
        """Always the same node, so that the other one shows what grows in the whole run."""
        for part in KILLS_AT:
            self.sleep_until(part)
            say('node two is killed')
            self.stage.kill(self.stage.nodes[1])

    def press_nodes(self) -> None:
        count = max(4, round(self.seconds / 30))
        for number, (what, node) in zip(range(count), itertools.cycle(itertools.product(('descriptors', 'memory'), self.stage.nodes))):
            self.sleep_until((number + 0.4) / count)
            self.stage.press(node, what, min(1, self.seconds / 20))

    def version_of(self, node: Node) -> str:
        found = self.stage.until(f'node {node.name} tells its version',
                                 lambda: re.search(r'running version (\S+\d)', self.stage.command(node, 'status')[1]))
        return str(found[1])

    def change(self, node: Node, what: str, is_done: Callable[[], bool], *command: str) -> None:
        """Gives a command until it has succeeded. Another fault may make it fail, or take its answer."""
        def succeeds() -> bool:
            begun = time.time()
            if not (self.stage.command(node, *command)[0] or is_done()):
                self.run.repeated_commands += 1
                return False
            self.run.changes += [(begun, node, what)] if what else []
            return True

        self.stage.until(f'node {node.name} has taken the command {" ".join(command)}', succeeds)

    def upgrade_to_good_version(self, node: Node) -> None:
        self.change(node, 'upgrade to version 2', lambda: self.version_of(node) == '2.0.0', 'upgrade', '2.0.0', '--again')

    def try_good_version(self, node: Node) -> None:
        """Leaves it on trial under the faults, and then promotes it. A node that is killed meanwhile starts in version 1."""
        life = node.lives[-1]
        self.upgrade_to_good_version(node)
        time.sleep(min(TRIAL_S, self.seconds / 10))
        has_left = self.version_of(node) != '2.0.0'
        if not life.killed_at:
            self.run.good_trials.append(has_left)
        while not self.stage.command(node, 'promote', '2.0.0')[0]:
            if self.version_of(node) != '2.0.0':
                self.upgrade_to_good_version(node)

    def try_bad_version(self, node: Node) -> None:
        begun = time.time()
        self.change(node, '', lambda: False, 'upgrade', '3.0.0', '--again')
        self.stage.until(f'node {node.name} has left the bad version', lambda: self.version_of(node) != '3.0.0')
        self.run.changes.append((begun, node, 'upgrade to the bad version, and back by itself'))

    def change_versions(self, node: Node) -> None:
        """Every five minutes: to version 2, to the bad version 3 and back, and back to version 1."""
        rounds = max(1, round(self.seconds / 300))
        for number in range(rounds):
            first = (number + 0.3 + 0.05 * self.stage.nodes.index(node)) / rounds
            self.sleep_until(first)
            say(f'node {node.name} changes its version')
            self.try_good_version(node)
            self.sleep_until(first + 0.2 / rounds)
            self.try_bad_version(node)
            self.sleep_until(first + 0.4 / rounds)
            while self.version_of(node) != '1.0.0':
                self.change(node, 'roll-back to version 1', lambda: self.version_of(node) == '1.0.0', 'rollback', '2.0.0')

    def in_thread(self, function: Callable[..., None], *arguments: Node) -> threading.Thread:
        def guarded() -> None:
            try:
                function(*arguments)
            except Exception as failure:  # the main thread raises it
                self.failures.append(failure)

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def has_had_all_faults(self) -> bool:
        """The Erlang node leaves out the faults for a node that is down."""
        noted = ''.join(life.journal.read_text() for node in self.stage.nodes for life in node.lives if life.journal.exists())
        self.look()
        repeated = set(re.findall(r' repeats (\S+)\n', noted)) & set(re.findall(r' lost (\S+) crashed\n', noted))
        return (all(text in noted for text in (' joined ', '> abort\n', *(f'> {kind}\n' for kind in SUPERVISORS)))
                and any(self.run.calls[call_id].cut for call_id in repeated))

    def inject(self) -> None:
        run, supervisor_ms, connection_ms = self.run, min(2000, round(self.seconds * 100)), min(10000, round(self.seconds * 250))
        repeat_ms = min(30000, round(self.seconds * 250))
        run.faults_begin = time.time()
        self.stage.watch_nodes()
        self.stage.ask(f'{{faults, {self.options.crashes}, {supervisor_ms}, {connection_ms}, {repeat_ms}}}')
        threads = [self.in_thread(self.kill_nodes), self.in_thread(self.press_nodes)]
        threads += [self.in_thread(self.change_versions, node) for node in self.stage.nodes]
        while time.time() < run.faults_begin + self.seconds or any(thread.is_alive() for thread in threads):
            self.wait(0.2)
            run.up.append(self.telephones.up)
            with suppress(OSError):  # it has just ended
                run.resident_kb.append((time.time(), self.stage.nodes[0].resident_kb()))
            if self.failures:
                raise self.failures[0]
            if len(run.up) % 300 == 0:
                say(f'{time.time() - run.faults_begin:.0f} s: {run.up[-1]} calls are up')
        if self.options.quick:
            self.stage.until('each kind of fault has come', self.has_had_all_faults)
        self.stage.ask('calm')
        run.faults_end = time.time()

    # ---- the end ----

    def have_answered(self) -> bool:
        """Whether each node has connected a call that began after the faults."""
        self.look()
        return len({call.node.name for call in self.run.begun_between(self.run.faults_end, math.inf) if call.answered}) == 2

    def hang_up(self) -> None:
        """Each caller hangs up, so that its call is proven like all others. A re-INVITE and then the BYE may have to time out."""
        self.stage.stop_calling()
        self.run.closed, deadline = time.time(), math.inf
        while time.monotonic() < deadline:
            self.wait(0.5)
            unsettled = {call_id: call for call_id, call in self.run.calls.items() if call.is_unsettled}
            if not unsettled and all(caller.poll() is not None for caller in self.stage.callers):
                return
            for call_id, call in unsettled.items():
                if call.is_up and not call.hangs_up:
                    call.node.hang_up(call_id)
                    time.sleep(HANG_UP_PAUSE_S)
            deadline = min(deadline, time.monotonic() + 2 * TRANSACTION_S)

    def check_calls(self) -> dict[str, bool]:
        """Finds the cause of each call that was hurt, and lists those in the file `hurt`."""
        def none(what: str, call_ids: list[str]) -> tuple[str, bool]:
            return what + (f'; but {len(call_ids)}: {" ".join(call_ids[:5])}' if call_ids else ''), not call_ids

        run = self.run
        run.journals = {node.name: [Journal(life) for life in node.lives] for node in run.nodes}
        run.hurt = {call_id: cause_of(call_id, call, run.journals[call.node.name]) for call_id, call in run.calls.items() if call.is_hurt()}
        untold = [call_id for call_id in run.hurt if run.calls[call_id].is_untold]
        (self.stage.folder / 'hurt').write_text(''.join(f'{call_id} {cause}{"; untold" * run.calls[call_id].is_untold}\n'
                                                        for call_id, cause in run.hurt.items()))
        ended = [run.calls[call_id] for call_id, cause in run.hurt.items() if cause == REPEATED]
        return dict([
            none('no telephone is left untold', untold),
            none('no call is hurt by the bad version, a single crash or a killed supervisor, or without a fault',
                 [call_id for call_id, cause in run.hurt.items() if cause in FORBIDDEN]),
            none('no call outlives a crash that repeats', [call_id for journal in run.all_journals() for call_id in journal.survives]),
            ('such a crash has ended a call, with a BYE to both telephones', any(call.cut and call.told for call in ended)),
            ('calls were taken over, and then carried', any(call_id not in run.hurt for call_id in run.takeovers())),
            ('re-INVITEs have reached the callee', any(call.proven for call in run.calls.values()))])

    def is_idle(self) -> bool:
        """Whether the calls have lingered to their end, which takes them 32 s."""
        self.measure('empty')
        return all(now.calls == 0 and now.processes <= idle.processes and now.timers <= idle.timers
                   for now, idle in zip(self.run.figures['empty'], self.run.figures['idle']))

    def holds(self, what: str, condition: Callable[[], bool]) -> bool:
        """Waits until it holds."""
        try:
            self.stage.until(what, condition, PATIENCE_S / 2)
        except Broken:
            self.stage.check()
            return False
        return True

    def close(self) -> dict[str, bool]:
        """Ends all calls. Returns what must hold, and whether it does."""
        stage, run = self.stage, self.run
        self.hang_up()
        checks = {'no node has ended by itself': not any(node.own_ends for node in stage.nodes),
                  'all three nodes are connected again':
                  self.holds('they are', lambda: all(stage.figures(node).known_nodes == 2 for node in stage.nodes)),
                  'the nodes have no more descriptors than at first':
                  self.holds('they have', lambda: all(stage.figures(node).descriptors <= idle.descriptors
                                                      for node, idle in zip(stage.nodes, run.figures['idle'])))}
        if not self.options.quick:
            if self.holds('none is', self.is_idle):
                time.sleep(TRIM_S)
            checks['no call, process or timer is left'] = self.holds('none is', self.is_idle)
        self.telephones.read()
        return checks | self.check_calls()

    def play(self) -> dict[str, bool]:
        stage, run, options = self.stage, self.run, self.options
        calm_s = min(60, self.seconds / 4)
        stage.start_cluster()
        stage.until('the nodes are connected', lambda: all(stage.figures(node).known_nodes == 2 for node in stage.nodes))
        self.measure('idle')
        say(f'{options.calls} calls are put up')
        # SIPp also counts the calls that are being set up, and each call for a second after its end.
        stage.start_telephones(options.calls + 3 * options.rate, max(800, 2 * options.rate), options.calls / options.rate, RING_MS)
        self.fill()
        run.full = time.time()
        self.wait(calm_s)
        self.measure('before')
        say(f'faults are injected for {self.seconds:.0f} s')
        self.inject()
        if not options.quick:
            self.fill()
            self.wait(calm_s / 2)
        stage.until('each node has answered a new call', self.have_answered)
        self.measure('after')
        say('all callers hang up')
        return self.close()


def read_options() -> argparse.Namespace:
    def positive(text: str) -> int:
        if not text.isdigit() or int(text) == 0:
            raise argparse.ArgumentTypeError(f"needs a number above 0, not '{text}'")
        return int(text)

    def file(text: str) -> Path:
        if not Path(text).is_file():
            raise argparse.ArgumentTypeError(f'{text} is no file')
        return Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('engset', type=file, help='the command engset')
    parser.add_argument('node', type=file, help='exchange_soak_node')
    parser.add_argument('modules', type=file, nargs=3, help='exchange_1.so, exchange_2.so and exchange_3.so')
    parser.add_argument('--calls', type=positive, default=50000, help='calls that are up (50000)')
    parser.add_argument('--rate', type=positive, default=200, help='calls that their callers end each second (200)')
    parser.add_argument('--seconds', type=positive, default=1200, help='how long faults are injected (1200)')
    parser.add_argument('--crashes', type=positive, default=CRASHES_A_SECOND, choices=range(2, 129), metavar='N',
                        help='processes of calls that crash each second (30)')
    parser.add_argument('--quick', action='store_true', help="waits for none of SIP's time-outs, and so does not check that all processes end")
    parser.add_argument('--table', type=Path, help='a file for the table')
    parser.add_argument('--folder', type=Path, help='keeps the logs in a new folder there; else they are deleted unless something failed')
    options = parser.parse_args()
    for program, package in (('sipp', 'sip-tester'), ('erl', 'erlang-base')):
        if not shutil.which(program):
            parser.error(f'{program} is missing (Debian: {package})')
    return options


def main() -> int:
    options = read_options()
    gc.disable()  # a pass over all calls would take a core from the exchanges
    os.umask(0o022)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if options.folder:
        options.folder.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix='soak-', dir=options.folder)).resolve()
    stage = Cluster(folder, options.engset, options.node, options.modules)
    soak = Soak(options, stage)
    try:
        checks = soak.play()
    except (Broken, KeyboardInterrupt) as failure:
        say(f'{str(failure) or "interrupted"}; the logs are in {folder}')
        return 1 if isinstance(failure, Broken) else 130
    finally:
        stage.end()
    print(figures := table(soak.run))
    if options.table:
        options.table.write_text(figures)
    for what, holds in checks.items():
        print(f'  {"holds " if holds else "BROKEN"}  {what}')
    if options.folder or not all(checks.values()):
        say(f'the logs are in {folder}')
    else:
        shutil.rmtree(folder)
    return 0 if all(checks.values()) else 1


if __name__ == '__main__':
    sys.exit(main())
