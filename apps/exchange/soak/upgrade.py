#!/usr/bin/env python3
"""upgrade.py - upgrades the exchange while telephones call through it.

Scene 1: after the upgrade to version 2 a call is forwarded, version 1 is retired, and no call is lost.
Scene 2: version 3 crashes, and the node goes back by itself and says why. No call is lost.
Scene 3: a new OS process takes over, the old one ends with its last call, and no call is lost.
Times are printed, not judged. Ends with 0 when all holds, 1 when something does not, 130 after Ctrl-C.
"""
import argparse
import csv
import hashlib
import os
import re
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

from calls import Call, Journal
from scene import Scene, positive, program, require
from stage import PATIENCE_S


def is_running(pid: int) -> bool:
    with suppress(OSError):
        return 'State:\tZ' not in Path(f'/proc/{pid}/status').read_text()
    return False


class Upgrade(Scene):
    """One run. Each scene has its own caller."""

    def __init__(self, options: argparse.Namespace) -> None:
        super().__init__(options.folder, 'node')
        self.options, self.node = options, self.nodes[0]
        self.patience_s = PATIENCE_S + options.seconds + options.hold_ms / 1000
        self.successor = 0  # the new OS process of scene 3

    def begin(self) -> None:
        self.remove('release', 'office')
        for number, module in enumerate(self.options.modules, 1):
            (version := self.folder / f'release/{number}.0.0').mkdir(parents=True)
            (version / 'exchange.so').write_bytes(code := module.read())
            (version / 'SHA256SUMS').write_text(f'{hashlib.sha256(code).hexdigest()}  exchange.so\n')
        self.start_exchange(self.node, 'office', self.options.engset, 'run', 'release', '--name', 'exchange', '--version', '1.0.0',
                            '--trial-seconds', 'never', '--set', 'exchange.quiet=true',
                            '--set', 'exchange.forward=#{<<"anna">> => <<"bob">>}')
        self.register_bob(self.node)

    def give(self, subcommand: str, *arguments: str) -> str:
        """Reports a command of `engset` with its answer, and returns that."""
        words = subcommand, 'exchange', *arguments
        done = subprocess.run([self.options.engset, *words], env=self.env, cwd=self.folder, stdin=subprocess.DEVNULL, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.say('\n    '.join([f'$ engset {" ".join(words)}', *done.stdout.splitlines()]))
        require(done.returncode == 0, ' '.join([f'engset {subcommand} has failed:', *done.stdout.splitlines()[-1:]]))
        return done.stdout

    def await_log(self, text: str) -> None:
        self.until(f'the node logs "{text}"', lambda: text in self.text('node.out'), self.patience_s)

    def let_calls_begin(self) -> None:
        count = len(self.calls_of(self.load)) + self.options.rate * self.options.seconds
        self.until('more calls have begun', lambda: len(self.calls_of(self.load)) >= count, self.patience_s)

    def begin_load(self, name: str) -> None:
        self.load = self.start_load(name, self.node, self.options.rate, self.options.hold_ms, '-trace_stat', '-stf', 'load.csv')
        self.let_calls_begin()

    def end_load(self) -> dict[str, Call]:
        """Checks the calls of the scene, and returns them."""
        self.load.process.send_signal(signal.SIGUSR1)  # SIPp makes no new calls, and ends with its last one
        self.until('the last call has ended', lambda: self.load.process.poll() is not None, self.patience_s)
        calls, self.journal = self.settle(self.load), Journal(self.node.lives[0])
        hurt = {call_id: call for call_id, call in calls.items() if call.is_hurt()}
        *_, figures = csv.DictReader(self.text('load.csv').splitlines(), delimiter=';')
        self.say(f'SIPp: {len(calls)} calls made, {len(calls) - len(hurt)} successful, {len(hurt)} failed, '
                 f'{figures["Retransmissions(C)"]} messages repeated')
        require(not hurt, f'no call may be lost{self.examples(list(hurt))}')
        return calls

    def upgrade(self) -> str:
        """Returns the answer of the command."""
        self.heading(f'Version 2 adds call forwarding. Meanwhile {self.options.rate} calls begin each second, '
                     f'and each lasts {self.options.hold_ms} ms:')
        call = self.call_once(self.node, 'anna', '-trace_msg', '-message_file', 'anna.log')
        require(call.refused and 'SIP/2.0 404' in self.text('anna.log'), 'version 1 has not answered a call to anna with 404')
        self.say('version 1 answers a call to anna with 404: she has no telephone')
        self.begin_load('upgrade')
        self.upgrade_begun, answer, self.upgrade_ended = time.time(), self.give('upgrade', '2.0.0'), time.time()
        require(re.search('registrar_server .* state converted', answer), "the registrar's state was not converted")
        require(self.call_once(self.node, 'anna').is_carried() and ' forwarded ' in self.text('node.log'),
                'version 2 has not forwarded the call to anna')
        self.say('version 2 forwards a call to anna, and bob answers')
        return answer

    def promote(self) -> dict[str, Call]:
        self.give('promote')
        self.await_log('version 1.0.0 is retired')
        self.say('the node has retired version 1')
        calls, during, others = self.end_load(), list[float](), list[float]()
        for call in calls.values():
            (during if self.upgrade_begun - call.delay_s <= call.begun <= self.upgrade_ended else others).append(1000 * call.delay_s)
        self.say(f'from INVITE to 200, at most: {max(during, default=0):.0f} ms for the {len(during)} calls during the upgrade, '
                 f'{max(others, default=0):.0f} ms for the {len(others)} others')
        return calls

    def try_bad_version(self) -> str:
        """Returns the status of the node after it has gone back."""
        self.heading('Version 3 has a bug: each new call crashes.')
        self.begin_load('rollback')
        self.give('upgrade', '3.0.0')
        self.await_log('version 3.0.0 is refused, and 2.0.0 runs again')
        self.await_log('version 3.0.0 is retired')
        status: str = self.until('the status says why', lambda: re.search('3.0.0 *refused: it has crashed', self.give('status'))).string
        require('running version 2.0.0' in status, 'version 2 does not run')
        return status

    def check_rollback(self) -> dict[str, Call]:
        self.let_calls_begin()
        require(self.call_once(self.node, 'anna').is_carried(), 'version 2 does not forward after the rollback')
        calls = self.end_load()
        hurt, doomed = {call_id for call_id, call in calls.items() if call.is_hurt()}, self.journal.doomed
        self.say(f'{len(doomed)} calls began in version 3; {len(hurt & doomed)} of them failed, and {len(hurt - doomed)} other calls')
        for fifth in sorted(calls[call_id].begun for call_id in doomed)[4:5]:  # its INVITE has left just before the crash
            answered = min(call.answered for call in calls.values() if call.answered and call.begun > fifth)
            self.say(f'from the fifth crash until the next call is answered: {1000 * (answered - fifth):.0f} ms')
        return calls

    def have_saved_calls_ended(self) -> bool:
        """A call stays in the store for 32 s after its end. The eighth word of its text is `has_ended`: see saved_call.c."""
        texts = dict(re.findall(r'(?m)^\w+ [+-] call (\S+)(?: = (.*))?\n', self.text('office/store')))
        return bool(texts) and all(text.split()[7] == '1' for text in texts.values() if text)

    def restart(self) -> None:
        self.heading('A new OS process takes the socket, and the old one finishes its calls.')
        self.begin_load('restart')
        del self.needed['node']
        self.successor = int(re.findall(r'runs in the OS process (\d+);', self.give('upgrade', '2.0.0', '--restart'))[0])
        self.await_log('this OS process ends: it has drained')
        self.until('the old OS process has ended', lambda: self.node.process.poll() is not None)
        self.say('the old OS process has ended with its last call')
        self.let_calls_begin()
        self.end_load()
        self.until('the calls of both OS processes have ended in the store', self.have_saved_calls_ended)
        os.kill(self.successor, signal.SIGTERM)
        self.until('the new OS process has ended', lambda: not is_running(self.successor))

    def finish(self) -> None:
        self.stop_exchanges()
        require(self.node.process.returncode == 0, f'the node has ended with status {self.node.process.returncode}')

    def end(self) -> None:
        if is_running(self.successor):
            os.kill(self.successor, signal.SIGKILL)
        super().end()

    def play(self) -> None:
        self.begin()
        self.upgrade()
        self.promote()
        self.try_bad_version()
        self.check_rollback()
        if self.options.restart:
            self.restart()
        self.finish()


def read_options(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('engset', type=program, help='the command engset')
    parser.add_argument('modules', type=argparse.FileType('rb'), nargs=3, help='exchange_1.so, exchange_2.so and exchange_3.so')
    parser.add_argument('--rate', type=positive, default=200, help='new calls a second (200)')
    parser.add_argument('--hold-ms', type=positive, default=10000, help='how long a call is held (10000)')
    parser.add_argument('--seconds', type=positive, default=12, help='how long calls are made before each upgrade, and after the last (12)')
    parser.add_argument('--restart', action='store_true', help='plays scene 3, too')
    parser.add_argument('--folder', type=Path, help='keeps the release and the logs there; else they are deleted unless something failed')
    return parser.parse_args(arguments)


if __name__ == '__main__':
    sys.exit(Upgrade(read_options(sys.argv[1:])).run('exchange-upgrade'))
