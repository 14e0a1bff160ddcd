#!/usr/bin/env python3
"""test_cxx.py BUILD [TEST...] - an application that is written in C++ serves through an upgrade and a rollback."""
import http.client

from release_node import PATIENCE_S, Node, flags_of, main
from ports import reserve_port
import runner


class Words(Node):
    def make(self, version: int, *flags: str) -> None:
        libraries = flags_of('engset-http') + flags_of('engset-sql')
        paths = [f'-Wl,-rpath,{flag[2:]}' for flag in libraries if flag.startswith('-L')]
        self.build(version, 'words.cpp', '-std=c++20', f'-DNUMBER={version}', *flags, *libraries, *paths, compiler='c++')

    def add(self, word: str) -> str:
        connection = http.client.HTTPConnection('127.0.0.1', self.port, timeout=PATIENCE_S)
        self.addCleanup(connection.close)
        connection.request('GET', f'/{word}')
        return connection.getresponse().read().decode()

    def test_state_database_and_metrics_are_found_in_a_namespace(self) -> None:
        self.make(1)
        self.make(3)
        self.port = reserve_port()
        self.start(f'--set=app.web=127.0.0.1:{self.port}')
        self.assertEqual(self.add('tide'), '1 1 [{"word":"tide"}]')

        self.assertIn('ES_CONVERT', self.engset('upgrade', 'app', '3', status=1))
        self.make(2, '-DCONVERTS')
        plan = self.engset('upgrade', 'app', '2')
        self.assertIn('the database gets migration 2', plan)
        self.assertIn('this metric is not recorded', plan)
        self.assertEqual(self.add('moon'), '2 2 [{"word":"moon"}]')
        self.soon(lambda: 'added moon' in self.log())

        self.engset('rollback', 'app')
        self.assertEqual(self.add('sun'), '1 3 [{"word":"sun"}]')


if __name__ == '__main__':
    runner.need('c++')
    main()
