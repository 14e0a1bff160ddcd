#!/usr/bin/env python3
"""test_signals.py BUILD - OS signals reach a process of `engset run`."""
import re
import signal
import time

from release_node import Node, main
import procfs


class Signals(Node):
    def test_a_subscription_outlives_an_upgrade(self):
        for version in 1, 2:
            self.build(version, 'hangup.c')
        self.start()
        self.node.send_signal(signal.SIGHUP)
        self.soon(lambda: 'version 1 has had 1 hangups' in self.log())
        self.engset('upgrade', 'app', '2')
        self.node.send_signal(signal.SIGHUP)
        self.soon(lambda: 'version 2 has had 2 hangups' in self.log())

    def test_signals_that_the_node_survives_do_not_kill_its_successor(self):
        for version in 1, 2:
            self.build(version, 'hangup.c')
        self.start('--keep-pid')
        command = self.background(self.ENGSET, 'upgrade', 'app', 2, '--restart')
        while command.poll() is None:
            self.node.send_signal(signal.SIGHUP)
            self.node.send_signal(signal.SIGUSR1)
            time.sleep(0.001)  # only limits the rate
        output = command.communicate()[0]
        self.assertEqual(command.returncode, 0, output)
        successor = int(re.search(r'runs in the OS process (\d+)', output)[1])
        self.assertFalse(int(procfs.status(successor)['SigBlk'], 16) & 1 << signal.SIGHUP - 1)
        self.soon(lambda: self.node.send_signal(signal.SIGHUP) or 'version 2 has had' in self.log())


if __name__ == '__main__':
    main()
