"""test_guards.py ENGSET GUARDS - `engset doctor` names vm.max_map_count before stacks run out, and afterwards."""
import json
import sys
import unittest

import support
import runner

ENGSET, GUARDS = sys.argv[1:3]


def limits_with(count):
    with support.Node(GUARDS, str(count)) as node:
        done = node.doctor(ENGSET, '--json', '--for', '500ms')
    return [each['text'] for each in json.loads(done.stdout)['findings'] if each['kind'] == 'limit']


class Guards(unittest.TestCase):
    def test_a_limit_that_is_not_near_is_not_named(self):
        self.assertEqual(limits_with(500), [])

    def test_the_limit_is_named_before_it_is_reached(self):
        text, = limits_with(820)
        self.assertRegex(text, r'uses [89]\d\d of its 1000 stack guards, which vm.max_map_count limits')

    def test_a_node_without_a_free_stack_still_answers(self):
        text, = limits_with(1005)
        self.assertRegex(text, r'of its 1000 stack guards, which vm.max_map_count limits')


runner.main([])
