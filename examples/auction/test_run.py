#!/usr/bin/env python3
"""test_run.py BUILD TEST - the commands and the requests of README.md."""
import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / 'tests/support'))
import postgres
import runner
from nodes import NodeCase
from ports import reserve_port

PATIENCE_S = 120
BEFORE, AFTER = (re.findall(r'^\| `(.*?)` \| `(.*?)` \|', part, re.M) for part in (HERE / 'README.md').read_text().split('After the deadline:'))
OPEN_S = 2, 8, 30  # a longer auction is tried only if the machine was too slow for the bids


class Run(NodeCase):
    def setUp(self) -> None:
        super().setUp()
        self.home.chmod(0o755)
        self.ports = [str(reserve_port()) for _ in range(3)]
        self.env |= {'DATA': str(self.home), 'PORTS': ' '.join(self.ports), 'PKG_CONFIG_PATH': os.path.abspath(sys.argv[1] + '/meson-uninstalled')}

    def start(self, *arguments: str) -> None:
        self.script = self.spawn(HERE / 'run', *arguments, stdout=subprocess.PIPE)
        self.addCleanup(self.script.stop, signal.SIGTERM, PATIENCE_S)  # it stops its database

    def ask(self, node: int, request: str) -> str:
        def answers() -> list[str]:
            with contextlib.suppress(ConnectionRefusedError), socket.create_connection(('127.0.0.1', int(self.ports[node])), PATIENCE_S) as client:
                client.sendall(request.encode() + b'\n')
                answer = client.makefile().readline().strip()
                if not re.search(r'^(not done|in doubt|\{error)|\(incomplete', answer):
                    return [answer]
            return []
        return self.script.soon(answers, PATIENCE_S)[0]

    def await_answer(self, node: int, request: str, answer: str) -> None:
        self.script.soon(lambda: self.ask(node, request) == answer, PATIENCE_S)

    def sell(self, name: str = '') -> str:
        """Returns the suffix of the names in the auction that has got all its bids."""
        self.assertTrue(BEFORE)
        for seconds in OPEN_S:
            self.await_answer(0, 'list', '(end)')
            suffix = f'{name}{seconds}'
            rows = [(renamed(request, suffix).replace(' 60', f' {seconds}'), renamed(answer, suffix)) for request, answer in BEFORE]
            answered = [(request, self.ask(0, request)) for request, _ in rows]
            if answered == rows:
                break
        self.assertEqual(answered, rows)
        return suffix

    def settle(self, node: int, suffix: str) -> None:
        """Nothing calls the auction until it has paid, and has left the list."""
        *awaited, (late_bid, refusal) = [(renamed(request, suffix), answer) for request, answer in AFTER]
        for request, answer in awaited:
            self.await_answer(node, request, answer)
        self.assertIn(self.ask(node, late_bid), (refusal, 'unknown'))
        self.await_answer(node, late_bid, 'unknown')
        for request, answer in awaited:
            self.assertEqual(self.ask(node, request), answer)

    def test_sqlite(self) -> None:
        self.assertLessEqual(sum(file.read_text().count('\n') for file in HERE.glob('*.[ch]')), 200)
        self.start()
        for request in '', 'sell vase alice', 'sell vase alice -1', 'bid vase bob 1x', 'bid vase bob 1 2', f'bid vase bob {2**63}', 'list all':
            self.assertRegex(self.ask(0, request), '^usage')
        self.assertEqual(self.ask(0, 'sell vase alice 0'), 'closed')
        self.assertEqual(self.ask(0, 'bid vase bob 1'), 'unknown')
        suffix = self.sell()
        self.script.stop()
        self.start()
        self.settle(0, suffix)

    def test_postgres(self) -> None:
        self.start('--cluster')
        for node in range(3):
            self.assertEqual(self.ask(node, 'show vase'), 'unknown')
        suffix = self.sell()
        assert self.script.stdout
        os.kill(int(self.script.stdout.readline().split()[-1]), signal.SIGKILL)
        self.settle(1, suffix)
        self.assertEqual(self.script.stop(signal.SIGTERM, PATIENCE_S), 0)


def renamed(text: str, suffix: str) -> str:
    return re.sub('lamp|alice|bob|carol', lambda name: name[0] + suffix, text)


if __name__ == '__main__':
    if 'postgres' in sys.argv[2] and not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    runner.main(sys.argv[2:])
