#!/usr/bin/env python3
"""test_failover.py BUILD - a service on three real nodes that are killed, paused, upgraded and stopped."""
import pathlib
import re
import shutil
import signal
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import lease
from release_cluster import LISTED
from release_node import Node, compiled, main


class Failover(Node):
    def begin(self, *flags):
        compiled('ask.c', package='engset')
        for version in 1, 2:
            self.build(version, 'failover.c', *flags)
        self.number = 0
        self.nodes = {}
        for name in 'cba':  # c is the port mapper
            shutil.copytree(self.home / 'app', self.home / name)
            self.launch(name)
        self.await_new_copy('a')

    def launch(self, name):
        self.nodes[name] = self.run_release(name, '--name', f'{name}@127.0.0.1', '--set', f'app.number_folder=<<"{name}">>',
                                            '--set', f'app.lease_ms={self.lease_ms}', *LISTED)

    def counter(self, name, request='get'):
        """Returns [version, count, number], or None if no copy with a lease answers."""
        found = re.match(r'\{(\d+), ?(\d+), ?(\d+)\}', self.ask('counter', request, node=name))
        return found and [int(field) for field in found.groups()]

    def await_new_copy(self, name):
        """Returns its version and count."""
        version, count, number = self.soon(lambda: self.counter(name))
        if number <= self.number:
            raise lease.Unsafe(f'the number {number} follows {self.number}\n{self.log()}')
        self.number = number
        return version, count

    @lease.must_last
    def test_an_application_survives_its_node_and_returns_with_its_state(self):
        self.begin('-DAPPLICATION')
        self.counter('a', 'add')
        self.nodes['a'].kill()
        start = time.monotonic()
        self.assertEqual(self.await_new_copy('b'), (1, 0))
        print(f'the successor has answered {time.monotonic() - start:.1f} s after SIGKILL')
        self.counter('b', 'add')
        self.counter('b', 'add')
        self.launch('a')
        self.assertEqual(self.await_new_copy('a'), (1, 2), self.log())
        self.assertIsNone(self.counter('b'))
        self.assertEqual(self.nodes['a'].stop(signal.SIGTERM), 0, self.log())
        self.await_new_copy('b')
        self.assertNotIn('is killed', self.log())

    @lease.must_last
    def test_a_subtree_is_upgraded_paused_and_restarted(self):
        self.begin()
        self.counter('a', 'add')
        self.engset('upgrade', 'a@127.0.0.1', '2')
        self.engset('promote', 'a@127.0.0.1')
        self.engset('purge', 'a@127.0.0.1', '1')
        self.assertEqual(self.counter('a'), [2, 1, self.number])
        self.expects_lapse = True
        self.nodes['a'].send_signal(signal.SIGSTOP)
        self.await_new_copy('b')
        self.nodes['a'].send_signal(signal.SIGCONT)
        self.assertEqual(self.await_new_copy('a'), (2, 0))  # the paused copy never gets its number again
        self.upgrade_by_restart('a@127.0.0.1', '1')
        self.assertEqual(self.await_new_copy('a'), (1, 0))

    @lease.must_last
    def test_the_state_survives_sigterm_and_a_restart(self):
        self.begin()
        self.counter('a', 'add')
        self.assertEqual(self.nodes['a'].stop(signal.SIGTERM), 0, self.log())
        self.assertEqual(self.await_new_copy('b'), (1, 1), self.log())
        self.launch('a')
        self.assertEqual(self.await_new_copy('a'), (1, 1), self.log())
        self.upgrade_by_restart('a@127.0.0.1', '2')
        self.assertEqual(self.await_new_copy('a'), (2, 1), self.log())


if __name__ == '__main__':
    main()
