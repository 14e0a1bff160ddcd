#!/usr/bin/env python3
"""single.py - one exchange carries calls while it injects faults into itself. Checks that no other call is lost.

Needs no Erlang. Ends with 0 when all holds, 1 when something does not, 130 after Ctrl-C.
"""
import argparse
import itertools
import math
import os
import re
import shutil
import signal
import socket
import statistics
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

from calls import SUPERVISORS, Journal, Lines, Telephones
from stage import HERE, Broken, Life, Stage, write_scenarios

VICTIMS = ('listener', 'router', 'registrar', 'directory', 'keeper', 'journal', 'board', 'call', 'leg', 'farewell', *SUPERVISORS)
BUGS = ('null_read', 'recursion', 'division', 'abort', 'loop')
GARBAGE = (b'INVITE sip:bob@127.0.0.1 SIP/2.0\r\nVia: \r\n\r\nSIP/2.0 200 OK\r\nVia: SIP/2.0/UDP h\r\nCall-ID: 1\r\n'
           b'CSeq: x\r\n\r\n\001\377 this is no SIP at all').splitlines(keepends=True)
WARM_UP_S, FEW_DESCRIPTORS = 45, 48
STOP_SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
HANG_MS = 34000  # SIP's timer of 32 s ends a leg whose telephone does not answer
Checks = Iterator[tuple[str, object]]  # what must hold, and whether it does


def call_ids(entries: list[str], pattern: str = '') -> set[str]:
    return {found for entry in entries if re.search(pattern, entry) for found in re.findall(r'\d+-\d+@127\.0\.0\.1', entry)}


class Single(Stage):
    """One run."""

    def __init__(self, folder: Path, options: argparse.Namespace) -> None:
        super().__init__(folder, 'exchange')
        self.options, self.node, self.count = options, self.nodes[0], options.rate * options.seconds
        self.telephones = Telephones(folder, self.nodes)
        self.only_calls_crash = not (options.kills or options.pressure)  # else a farewell may crash too, and begin again
        self.patience_ms = 20000 if options.kills or options.untimed else 5000  # how late the other side may hang up
        self.usage: dict[int, tuple[int, int]] = {}  # of the node, by second

    def text(self, name: str) -> str:
        return (self.folder / name).read_text('latin-1') if (self.folder / name).exists() else ''

    def noted(self, pattern: str) -> list[str]:
        return re.findall(f' {pattern}\n', self.text('exchange.log'))

    def errors(self, name: str) -> list[str]:
        """SIPp's errors, which begin with a date. A message that is repeated after a good call is no error."""
        entries = re.split(r'20\d\d-\d\d-\d\d\t', self.text(f'{name}.err'))
        return [entry for entry in entries if not re.search(r'Dead call .*\(successful\)', entry)]

    def unkilled(self) -> set[str]:
        return set(VICTIMS) - set(self.noted(r'killed \S+ (\w+)'))

    def is_callee_idle(self) -> bool:
        self.telephones.read()
        return not any(call.dialogs for call in self.telephones.calls.values())

    def wait(self, seconds: float, condition: Callable[[], bool]) -> None:
        """A check follows, so a timeout does not end the run."""
        with suppress(Broken):
            self.until('', condition, seconds)

    def start_exchange(self) -> None:
        options, command = self.options, [self.options.exchange.resolve()]
        settings = [f'exchange.port={self.node.port}', 'exchange.log=<<"exchange.log">>', 'exchange.folder=<<"office">>']
        settings += [f'attack.crashes={options.crashes}'] if options.crashes else []
        settings += [f'attack.kills={options.kills}', 'exchange.quiet=true'] if options.kills else []
        if options.pressure:
            self.env['ES_PRESSURE_S'] = str(options.pressure)
            command = ['prlimit', f'--nofile={FEW_DESCRIPTORS}:', *command]
        process = self.start('exchange', *command, *(f'--set={setting}' for setting in settings),
                             start_new_session=True, **({'stdout': None} if options.show else {}))
        self.node.lives.append(Life(self.folder / 'exchange.log', process))
        if pid_file := os.environ.get('EXCHANGE_PID_FILE'):  # for the demo's dashboard
            Path(pid_file).write_text(f'{process.pid}\n')

    def play(self) -> None:
        """The programs have their own sessions, so that Ctrl-C leaves their order to end()."""
        options, to_bob = self.options, (f'127.0.0.1:{self.node.port}', '-s', 'bob')
        limit_s = options.seconds + options.hold_ms // 1000 + (30 if self.only_calls_crash else 60)
        timeout = '-timeout_error', '-timeout'
        write_scenarios(self.folder, f'distribution="fixed" value="{options.hold_ms}"', 1000)
        self.start_callee(1, '-m', self.count * (1 if self.only_calls_crash else 2), *timeout, limit_s + 30,
                          '-recv_timeout', options.hold_ms + self.patience_ms, start_new_session=True)
        self.start_exchange()
        if self.start_sipp('register', f'{HERE.parent}/scenarios/register', self.spare_ports.pop(), *to_bob,
                           '-key', 'port', self.callee_port, '-m', 1, *timeout, 30).wait():
            raise Broken('bob could not register')
        caller = self.start_sipp('exchange.caller', 'caller', self.spare_ports.pop(), *to_bob, '-r', options.rate, '-m', self.count,
                                 '-l', options.rate * (options.hold_ms // 1000 + 3), *timeout, limit_s, start_new_session=True)
        self.needed = {'the exchange': self.node.process}
        self.begun, garbage = time.monotonic(), itertools.cycle(GARBAGE)
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            while caller.poll() is None:
                self.check()
                with suppress(PermissionError):  # it has just ended
                    self.usage.setdefault(int(time.monotonic() - self.begun), self.node.usage())
                for datagram in itertools.islice(garbage, math.ceil(options.garbage / 10)):
                    udp.sendto(datagram, ('127.0.0.1', self.node.port))
                time.sleep(0.1)
        self.wait(30, lambda: not (options.kills and self.unkilled()))  # a busy machine makes fewer kills
        self.wait(5, lambda: not self.only_calls_crash or self.is_callee_idle())
        self.check()
        self.ticks = sum(map(int, Path(f'/proc/{self.node.process.pid}/stat').read_text().rpartition(')')[2].split()[11:13]))

    def end(self) -> None:
        """The exchange hangs up the remaining calls while the telephones still listen. No signal cuts that short."""
        signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        self.needed.clear()
        for life in self.node.lives:
            life.process.terminate()
            self.wait(60, lambda: life.process.poll() is not None)
        super().end()
        signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)

    def check_pressure(self, failed: set[str]) -> Checks:
        """A Call-ID begins with the number of its call. pressure.c opens descriptors at times, so the least counts."""
        print(report := ''.join(re.findall(r'(?m)^pressure:.*', self.text('exchange.out'))))
        later = sum(int(call_id.split('-')[0]) > (self.options.pressure + 1) * self.options.rate for call_id in failed)
        yield (f'some calls that began under pressure failed ({len(failed) - later}), none that began later ({later})',
               failed and not later)
        yield ('allocations failed, descriptors ran out, and later everybody met',
               re.fullmatch(r'pressure: [1-9]\d* of .* out [1-9]\d* times; .* after, ([1-9]\d*) of \1 later', report))
        counts = [descriptors for descriptors, _ in self.usage.values()]
        first, last = min(counts[2:6], default=0), min(counts[-6:-1], default=math.inf)
        yield f'as few descriptors as at first are open ({first}, {last})', last <= first

    def check_causes(self, failed: set[str], journal: Journal) -> Checks:
        """A fault is no cause if it comes so late that the call should have been over."""
        attacked = {call_id: kind for call_id, (ms, kind) in journal.hits.items()
                    if ms <= journal.taken.get(call_id, 0) + self.options.hold_ms + self.patience_ms}
        if self.options.kills:
            hits = Counter(attacked[call_id] for call_id in failed if call_id in attacked)
            print('  of those that failed the attack hit:', *(f'{hits[kind]:10}  {kind}' for kind in sorted(hits)), sep='\n')
        others = sorted(failed.difference(attacked))
        yield ' '.join([f'each of those {len(failed)} was attacked, by itself or from above; others that were lost: {len(others)}',
                        *others[:5]]), not others
        yield 'no call was lost for another reason', call_ids(self.noted('lost .*')).issubset(attacked)

    def check_releases(self, journal: Journal) -> Checks:
        since, times_ms, unreleased = dict[str, float](), [], set()
        for ms, what, *about in Lines(journal.life.journal).new():
            if what in ('crashed', 'releasing', 'released'):
                key = about[1].removeprefix('b.') if self.only_calls_crash else about[1]
                if what == 'released':
                    times_ms.append(float(ms) - since.get(key, 0))
                    unreleased.discard(key)
                elif key not in since or what == 'releasing' and not self.only_calls_crash:
                    since[key] = float(ms)  # `releasing` may stand before `crashed`
                    unreleased |= {key} if what == 'crashed' else set()
        longest_ms, limit_ms = max(times_ms, default=0), 1000 if self.only_calls_crash and not self.options.untimed else HANG_MS
        yield (f'no leg hangs for {limit_ms // 1000} s ({len(times_ms)} were released after a crash, the longest took {longest_ms:.0f} ms)',
               longest_ms <= limit_ms)
        if self.only_calls_crash:
            # A call that crashes as it begins or ends has no leg to release, and a caller who hangs up just then gets 481.
            few = len(journal.crashed) // 10
            yield f'after a crash both legs were released ({len(unreleased)} crashes had none)', len(unreleased) <= few
            # SIPp also aborts a call whose caller knows of its end. The indexes are steps of caller.xml.
            errors, aborted = self.errors('exchange.caller'), r'Aborting call on unexpected message .*\(index '
            refused, crossed = call_ids(errors, aborted + r"[2-6]\), received 'SIP/2.0 500 "), call_ids(errors, aborted + r'1[12]\)')
            untold = ((call_ids(errors) - crossed) | call_ids(self.errors('callee'))) - refused
            yield (f'both telephones of a crashed call were told that it is over ({len(refused)} were refused, {len(untold)} not told)',
                   len(untold) <= few)

    def check_all(self) -> Checks:
        """Prints the figures first. A call has also failed if SIPp logs an error for it and goes on."""
        self.telephones.read()
        options, calls, journal = self.options, self.telephones.calls, Journal(self.node.lives[0])
        failed = {call_id for call_id, call in calls.items() if call.has_failed_before(math.inf)}
        failed |= call_ids(self.errors('exchange.caller') + self.errors('callee'))
        print('\nWhat the telephones say:\n'
              f'  calls made {len(calls)}, ended as they should {len(calls) - len(failed)}, failed or cut off {len(failed)}\n'
              f'  processor time of the exchange: {self.ticks * 10**6 // os.sysconf("SC_CLK_TCK") // self.count} microseconds a call')
        yield from self.check_pressure(failed) if options.pressure else self.check_causes(failed, journal)
        yield f'all {self.count} calls were made and came to an end', sum(bool(call.over) for call in calls.values()) == self.count
        yield from self.check_releases(journal)
        if options.kills:
            missed = ''.join(f', but no {kind}' for kind in sorted(self.unkilled()))
            yield f'processes of every kind were killed ({len(journal.faults)}){missed}', not missed
        if options.crashes or options.kills:
            yield 'processes crashed', journal.crashed
        if options.kinds:
            fewest = min(len(self.noted(f'crashed .* {bug}')) for bug in BUGS)
            yield f'each kind of crash came at least {options.kinds} times (the rarest: {fewest})', fewest >= options.kinds
        if self.only_calls_crash:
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


def read_options() -> argparse.Namespace:
    def number(text: str) -> int:
        if not re.fullmatch('[0-9]{1,6}', text):
            raise argparse.ArgumentTypeError(f"needs a number from 0 to 999999, not '{text}'")
        return int(text)

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('exchange', type=Path, help='exchange; exchange_attacked for crashes and kills; exchange_pressed for pressure')
    for name, default, text in (
            ('seconds', 300, 'how long new calls are made; from 90 on, memory must not grow'),
            ('rate', 200, 'new calls a second'),
            ('hold-ms', 10000, 'how long a call is held'),
            ('crashes-per-second', 1, 'processes of calls that crash'),
            ('kills-per-second', 0, 'processes anywhere in the tree that are killed, supervisors included'),
            ('garbage', 0, 'datagrams a second that are not SIP'),
            ('kinds', 0, 'how often each kind of crash must come'),
            ('pressure', 0, 'memory and descriptors are short for the first N seconds; no later call may fail')):
        parser.add_argument(f'--{name}', dest=name.removesuffix('-per-second').replace('-', '_'), type=number, default=default,
                            metavar='N', help=f'{text} ({default})')
    parser.add_argument('--untimed', action='store_true', help='for a busy machine: a release after a crash may take more than 1 s')
    parser.add_argument('--show', action='store_true', help='shows what the exchange prints')
    parser.add_argument('--folder', type=Path, help='keeps the logs there; else they are deleted unless something failed')
    parser.add_argument('--epilogue', metavar='TEXT', help='is printed last')
    options = parser.parse_args()
    for holds, error in ((options.seconds and options.rate, '--seconds and --rate must be more than 0'),
                         (shutil.which(options.exchange.resolve()), f'{options.exchange} is no program'),
                         (shutil.which('sipp'), 'sipp is missing (Debian: sip-tester)')):
        if not holds:
            parser.error(error)
    return options


def main() -> int:
    options, status = read_options(), 0
    for number in STOP_SIGNALS:
        signal.signal(number, signal.default_int_handler)
    folder = Path(options.folder or tempfile.mkdtemp(prefix='soak-')).resolve()
    folder.mkdir(parents=True, exist_ok=True)
    for name in ('exchange.log', 'exchange.out', 'exchange.caller.err', 'callee.err', 'office/store', 'office/calls.log'):
        (folder / name).unlink(missing_ok=True)
    run = Single(folder, options)
    try:
        try:
            run.play()
        finally:
            run.end()
        for what, holds in run.check_all():
            print(f'  {"holds " if holds else "BROKEN"}  {what}', flush=True)
            status |= not holds
        if status:
            raise Broken('a check has failed')
    except KeyboardInterrupt:
        status = 130
    except Broken as failure:
        print(*run.text('exchange.out').splitlines()[-20:], f'soak: {failure}; the logs are in {folder}', sep='\n', file=sys.stderr)
        return 1
    finally:
        if options.epilogue:
            print(f'\n{options.epilogue}')
    if not options.folder:
        shutil.rmtree(folder)
    return status


if __name__ == '__main__':
    sys.exit(main())
