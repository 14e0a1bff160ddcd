#!/usr/bin/env python3
"""test_hibernation.py BUILD - a node of `engset run` whose own processes hibernate is inspected, upgraded and stopped."""
from release_node import PATIENCE_S, Node, main


class Hibernation(Node):
    def test_the_runtime_touches_no_hibernated_stack(self):
        for version in 1, 2:
            self.build(version, 'hangup.c')
        self.start('--hibernate-seconds', '0.001')
        pid = str(self.node.pid)
        self.soon(lambda: 'hibernated' in self.engset('ps', pid, '--limit', 1000))
        for line in self.engset('ps', pid, '--limit', 1000).splitlines():
            if 'hibernated' in line:
                self.engset('inspect', pid, line.split()[0], status=None)  # it may have ended
        self.engset('upgrade', 'app', '2')
        self.engset('promote', 'app')
        self.engset('purge', 'app', '1')
        self.node.terminate()
        self.assertEqual(self.node.wait(PATIENCE_S), 0, self.log())
        self.assertNotIn('hibernates', self.log())


if __name__ == '__main__':
    main()
