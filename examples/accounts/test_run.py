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
REQUESTS = re.findall(r'^\| `(.*?)` \| `(.*?)` \|', (HERE / 'README.md').read_text(), re.M)
NAMES = ['alice', *(f"o'{i}" for i in range(12))]  # enough for some on each node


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
                if not answer.startswith(('unknown', 'not done')):
                    return [answer]
            return []
        return self.script.soon(answers, PATIENCE_S)[0]

    def converse(self, node: int, balance: int) -> None:
        self.assertTrue(REQUESTS)
        for name in NAMES:
            self.assertEqual(self.ask(node, f'balance {name}'), f'ok {balance}')
            for request, answer in REQUESTS:
                self.assertEqual(self.ask(node, request.replace('alice', name)), answer)

    def test_sqlite(self) -> None:
        self.assertLessEqual((HERE / 'accounts.c').read_text().count('\n'), 150)
        self.start()
        self.converse(0, 0)
        for request in '', 'add alice 1', 'add alice 1x 9', 'add alice 1 9 9', f'add alice {2**63} 9':
            self.assertRegex(self.ask(0, request), '^usage')
        self.assertEqual(self.ask(0, f'add alice {2**63 - 1} 9'), 'refused 70')
        self.script.stop()
        self.start()
        self.converse(0, 70)

    def test_postgres(self) -> None:
        self.start('--cluster')
        self.converse(0, 0)
        assert self.script.stdout
        os.kill(int(self.script.stdout.readline().split()[-1]), signal.SIGKILL)
        self.converse(1, 70)
        self.assertEqual(self.script.stop(signal.SIGTERM, PATIENCE_S), 0)
        self.start('--cluster')
        self.converse(2, 70)


if __name__ == '__main__':
    if 'postgres' in sys.argv[2] and not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    runner.main(sys.argv[2:])
