#!/usr/bin/env python3
"""test_omissions.py BUILD - a version that lacks a required field gets a message that names it."""
from release_node import Node, main

NOTHING = 'it has nothing to start: set .supervisor or .start'


class Omissions(Node):
    def version(self, version, root='&root', worker='&worker'):
        self.build(version, 'omissions.c', f'-DROOT={root}', f'-DWORKER={worker}')

    def test_an_upgrade_names_the_missing_field(self):
        self.version(1)
        self.version(2, root='NULL')
        self.version(3, worker='NULL')
        self.start()
        for options in [], ['--dry-run']:
            self.assertIn(NOTHING, self.engset('upgrade', 'app', '2', *options, status=1))
        self.assertIn('pool workers needs .worker', self.engset('upgrade', 'app', '3', status=1))
        self.engset('upgrade', 'app', '2', '--restart', status=1)
        self.soon(lambda: NOTHING in self.log())
        self.assertIn('runs already', self.engset('upgrade', 'app', '1', status=1))


if __name__ == '__main__':
    main()
