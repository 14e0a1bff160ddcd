#!/usr/bin/env python3
"""test_stacks.py BUILD - an upgrade changes the sizes of stacks."""
from release_node import Node, main

MIB = 1 << 20
DEEP = MIB // 2


class Stacks(Node):
    def version(self, version, child=0, pool=0, default=0):
        self.build(version, 'stacks.c', f'-DCHILD={child}', f'-DPOOL={pool}', f'-DDEFAULT={default}')

    def upgrade(self, *options):
        self.engset('upgrade', 'app', '2', *options)
        self.engset('promote', 'app')

    def test_a_child_and_a_worker_get_the_new_size_when_they_start_again(self):
        self.version(1, child=MIB // 4, pool=MIB // 4)
        self.version(2, child=MIB, pool=MIB)
        self.start()
        self.upgrade('--accept-loss', 'root/child,root/workers')
        self.assertIn('failed', self.ask('child', str(DEEP)))
        self.soon(lambda: self.ask('child', '0') == 'ok')
        self.assertEqual(self.ask('child', str(DEEP)), 'ok')
        self.assertEqual(self.ask('front', f'{{worker, {DEEP}}}'), 'error')
        self.assertEqual(self.ask('front', f'{{worker, {DEEP}}}'), 'ok')

    def test_a_version_raises_the_default(self):
        self.version(1)
        self.version(2, default=MIB)
        self.start()
        self.assertEqual(self.ask('front', f'{{spawned, {DEEP}}}'), 'error')
        self.upgrade()
        self.assertEqual(self.ask('front', f'{{spawned, {DEEP}}}'), 'ok')

    def test_a_version_with_too_large_a_size_is_refused(self):
        self.version(1)
        fields = {'2': 'child', '3': 'pool', '4': 'default'}
        for version, field in fields.items():
            self.version(version, **{field: 64 * MIB + 1})
        self.start()
        for version in fields:
            self.assertIn('.stack_size_bytes is at most 64 MiB', self.engset('upgrade', 'app', version, status=1))
        self.assertEqual(self.ask('front', '{worker, 0}'), 'ok')


if __name__ == '__main__':
    main()
