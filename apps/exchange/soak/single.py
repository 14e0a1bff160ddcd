#!/usr/bin/env python3
"""single.py - one exchange carries calls while it injects faults into itself. No kill and no single crash may lose a call.

Needs no Erlang. Ends with 0 when all holds, 1 when something does not, 130 after Ctrl-C.
"""
import argparse
import itertools
import math
import os
import re
import socket
import statistics
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

from calls import REPEATED, SUPERVISORS, TRANSACTION_S, Journal, Lines, cause_of
from scene import Scene, number, positive, program
from stage import Broken

VICTIMS = ('keeper', 'journal', 'records', 'board', 'recovery', 'guard', 'registrar', 'router', 'listener', 'neighbours',
           'call', 'calls', *SUPERVISORS)
BUGS = ('null_read', 'recursion', 'division', 'abort', 'loop')
GARBAGE = (b'INVITE sip:bob@127.0.0.1 SIP/2.0\r\nVia: \r\n\r\nSIP/2.0 200 OK\r\nVia: SIP/2.0/UDP h\r\nCall-ID: 1\r\n'
           b'CSeq: x\r\n\r\n\001\377 this is no SIP at all').splitlines(keepends=True)
WARM_UP_S, FEW_DESCRIPTORS = 45, 48
Checks = Iterator[tuple[str, object]]  # what must hold, and whether it does


class Single(Scene):
    """One run."""

    def __init__(self, options: argparse.Namespace) -> None:
        super().__init__(options.folder, 'exchange')
        self.options, self.node, self.count = options, self.nodes[0], options.rate * options.seconds
        self.usage: dict[int, tuple[int, int]] = {}  # of the node, by second

    def noted(self, pattern: str) -> list[str]:
        return re.findall(f' {pattern}\n', self.text('exchange.log'))

    def unkilled(self) -> set[str]:
        return set(VICTIMS) - set(self.noted(r'killed \S+ (\w+)'))

    def begin(self) -> None:
        options = self.options
        command = [options.exchange]
        command += [f'--set=attack.crashes={options.crashes}'] if options.crashes else []
        command += [f'--set=attack.kills={options.kills}', '--set=exchange.quiet=true'] if options.kills else []
        if options.pressure:
            self.env['ES_PRESSURE_S'] = str(options.pressure)
            command = ['prlimit', f'--nofile={FEW_DESCRIPTORS}', *command]
        self.start_exchange(self.node, 'office', *command, **({'stdout': None} if options.show else {}))
        self.register_bob(self.node)

    def carry_calls(self, show: Callable[[float], None] = lambda seconds: None) -> None:
        """Ends when the telephones are idle, or when they have logged nothing for so long that their calls hang."""
        options, garbage = self.options, itertools.cycle(GARBAGE)
        caller = self.start_load('exchange', self.node, options.rate, options.hold_ms, '-m', self.count)
        log, silence_s = self.folder / 'exchange.caller.log', options.hold_ms / 1000 + TRANSACTION_S
        self.begun = time.monotonic()
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            while caller.process.poll() is None and time.time() < log.stat().st_mtime + silence_s:
                self.check()
                show(seconds := time.monotonic() - self.begun)
                with suppress(PermissionError):  # it has just ended
                    self.usage.setdefault(int(seconds), self.node.usage())
                for datagram in itertools.islice(garbage, math.ceil(options.garbage / 10)):
                    udp.sendto(datagram, ('127.0.0.1', self.node.port))
                time.sleep(0.1)
        self.settle(caller)
        self.ticks = sum(map(int, Path(f'/proc/{self.node.process.pid}/stat').read_text().rpartition(')')[2].split()[11:13]))
        self.wait(30, lambda: not (options.kills and self.unkilled()))  # a busy machine makes fewer kills
        self.stop_exchanges()

    def check_pressure(self) -> Checks:
        """A Call-ID begins with the number of its call. pressure.c opens descriptors at times, so the least counts."""
        self.say(report := ''.join(re.findall(r'(?m)^pressure:.*', self.text('exchange.out'))))
        later = [call_id for call_id in self.hurt if int(call_id.split('-')[0]) > (self.options.pressure + 1) * self.options.rate]
        yield f'no call was lost that began after the pressure{self.examples(later)}', not later
        yield ('allocations failed, descriptors ran out, and later everybody met',
               re.fullmatch(r'pressure: [1-9]\d* of .* out [1-9]\d* times; .* after, ([1-9]\d*) of \1 later', report))
        counts = [descriptors for descriptors, _ in self.usage.values()]
        first, last = min(counts[2:6], default=0), min(counts[-6:-1], default=math.inf)
        yield f'as few descriptors as at first are open ({first}, {last})', last <= first

    def check_causes(self) -> Checks:
        others = [call_id for call_id, cause in self.hurt.items() if cause != REPEATED]
        yield f'no call was lost, unless an injected crash repeated{self.examples(others)}', not others
        others = [call_id for call_id in self.journal.lost
                  if cause_of(call_id, self.telephones.calls[call_id], [self.journal]) != REPEATED]
        yield f'the exchange gave up no other call{self.examples(others)}', not others

    def check_takeovers(self) -> Checks:
        killed_ms, pids, longest_ms = dict[str, float](), dict[str, str](), 0.0
        for ms, what, *about in Lines(self.journal.life.journal).new():
            if what == 'killed':
                killed_ms.setdefault(about[0], float(ms))
            if what == 'resumed':
                longest_ms = max(longest_ms, float(ms) - killed_ms.get(pids[about[1]], math.inf))
            if what in ('begun', 'resumed'):
                pids[about[1]] = about[2]
        yield f'each takeover came within 1 s of its crash (the longest took {longest_ms:.0f} ms)', longest_ms <= 1000

    def check_all(self) -> Checks:
        options, calls = self.options, self.telephones.calls
        only_calls_crash = not (options.kills or options.pressure)
        yield from self.check_pressure() if options.pressure else self.check_causes()
        yield f'all {self.count} calls were made and came to an end', sum(bool(call.over) for call in calls.values()) == self.count
        untold = [call_id for call_id, call in calls.items() if call.is_untold]
        yield f'each telephone was told that its call is over{self.examples(untold)}', not untold
        if options.crashes or options.kills or options.pressure:
            yield f'new processes took calls over ({len(self.journal.resumed)})', self.journal.resumed
        if options.crashes and only_calls_crash and not options.untimed:
            yield from self.check_takeovers()
        if options.kills:
            missed = ''.join(f', but no {kind}' for kind in sorted(self.unkilled()))
            yield f'processes of every kind were killed ({len(self.journal.faults)}){missed}', not missed
        if options.kinds:
            fewest = min(len(self.noted(f'crashed .* {bug}')) for bug in BUGS)
            yield f'each kind of crash came at least {options.kinds} times (the rarest: {fewest})', fewest >= options.kinds
        if only_calls_crash:
            records = self.text('office/calls.log').splitlines()
            yield f'each call has a record ({len(records)} lines)', {record.split()[5] for record in records} == set(calls)
        if options.garbage:
            counts = [int(count) for count in self.noted(r'garbage (\d+)')]
            yield (f'garbage was counted ({sum(counts)} datagrams), one log line a second ({len(counts)})',
                   any(counts) and len(counts) <= time.monotonic() - self.begun + 2)
        if options.seconds >= 2 * WARM_UP_S:
            quarter_s = (options.seconds - WARM_UP_S) / 4
            early, late = (statistics.mean(kb for second, (_, kb) in self.usage.items() if begin <= second < begin + quarter_s)
                           for begin in (WARM_UP_S, options.seconds - quarter_s))
            yield f'memory is flat: {early:.0f} kB after the warm-up, {late:.0f} kB at the end', late <= 1.05 * early
        yield 'the exchange lived to the end, and ended with 0', self.node.process.returncode == 0

    def count_calls(self) -> None:
        calls, self.journal = self.telephones.calls, Journal(self.node.lives[0])
        self.hurt = {call_id: cause_of(call_id, call, [self.journal]) for call_id, call in calls.items() if call.is_hurt()}
        self.heading('What the telephones say:')
        self.say(f'calls made {len(calls)}, ended as they should {len(calls) - len(self.hurt)}, failed or cut off {len(self.hurt)}')
        for cause, count in Counter(self.hurt.values()).items() if not self.options.pressure else ():
            self.say(f'{count:8}  {cause}')
        self.say(f'processor time of the exchange: {self.ticks * 10**6 // os.sysconf("SC_CLK_TCK") // self.count} microseconds a call')

    def judge(self) -> None:
        checks = dict(self.check_all())
        for what, holds in checks.items():
            self.say(f'{"holds " if holds else "BROKEN"}  {what}')
        if broken := [what for what, holds in checks.items() if not holds]:
            raise Broken(f'this does not hold: {broken[0]}')

    def play(self) -> None:
        self.begin()
        self.carry_calls()
        self.count_calls()
        self.judge()


def read_options(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('exchange', type=program, help='exchange; exchange_attacked for crashes and kills; exchange_pressed for pressure')
    for name, default, text in (
            ('seconds', 300, 'how long new calls are made; from 90 on, memory must not grow'),
            ('rate', 200, 'new calls a second'),
            ('hold-ms', 10000, 'how long a call is held'),
            ('crashes-per-second', 1, 'processes of calls that crash'),
            ('kills-per-second', 0, 'processes anywhere in the tree that are killed, supervisors included'),
            ('garbage', 0, 'datagrams a second that are not SIP'),
            ('kinds', 0, 'how often each kind of crash must come'),
            ('pressure', 0, 'memory and descriptors are short for the first N seconds; no later call may fail')):
        parser.add_argument(f'--{name}', dest=name.removesuffix('-per-second').replace('-', '_'), default=default,
                            type=positive if name in ('seconds', 'rate') else number, metavar='N', help=f'{text} ({default})')
    parser.add_argument('--untimed', action='store_true', help='for a busy machine: a takeover after a crash may take more than 1 s')
    parser.add_argument('--show', action='store_true', help='shows what the exchange prints')
    parser.add_argument('--folder', type=Path, help='keeps the logs there; else they are deleted unless something failed')
    parser.add_argument('--epilogue', metavar='TEXT', help='is printed last')
    return parser.parse_args(arguments)


def main() -> int:
    options = read_options(sys.argv[1:])
    status = Single(options).run('soak')
    if options.epilogue:
        print(f'\n{options.epilogue}')
    return status


if __name__ == '__main__':
    sys.exit(main())
