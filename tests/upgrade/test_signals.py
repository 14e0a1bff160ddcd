#!/usr/bin/env python3
"""test_signals.py BUILD - OS signals reach a process of `engset run`."""
import signal

from release_node import Node, main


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


if __name__ == '__main__':
    main()
