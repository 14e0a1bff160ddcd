#!/usr/bin/env python3
"""The query process, against fixtures/call/states.c."""
import sys
import unittest

from support import Connection, Node, soon
import runner

STATES = sys.argv.pop(1)


class States(unittest.TestCase):
    def test_garbage_in_a_state_or_a_message_does_not_end_the_node(self):
        fillers = [*range(0x40, 0x48), 0xff]  # each tag of a term
        with Node(STATES) as node, Connection(node.pid) as tracer:
            tracer.send('trace', id=1, processes='sleeper', events='messages', max=len(fillers), duration_ms=600000)
            soon(lambda: node.query('trace_read', id=1)['is_running'])
            for byte in fillers:
                node.query('call', process='damaged', term=str(byte), timeout_ms=60000)
                self.assertRegex(soon(lambda: node.query('process', process='damaged')['behaviour_state']), r'^\{damaged,\{plain,.*\}$')
            messages = soon(lambda: node.query('process', process='sleeper', messages=100)['first_messages'])
            self.assertEqual(len(messages), len(fillers))
            for text in messages[0], tracer.receive()['events'][0]['text']:
                self.assertRegex(text, r'^\{plain,undefined,')

    def test_of_a_large_state_only_what_is_shown_is_read(self):
        """A search for the owner of each term would hold the process for many minutes."""
        with Node(STATES, 'large') as node:
            self.assertRegex(soon(lambda: node.query('process', process='large')['behaviour_state']),
                             r'^\{large,\[\{0\},\{1\},.*\{63\},\.\.\.\],\[0,0,.*,\.\.\.\],\{ok\}\}$')

    def test_a_static_link_tells_the_program_from_the_runtime(self):
        with Node(STATES) as node:
            soon(lambda: 'es_sleep' in (node.query('process', process='sleeper')['waits_for'] or ''))
            stack = node.query('process', process='sleeper')['stack']
            self.assertEqual([frame['function'] for frame in stack if frame['is_program']], ['sleep_long', 'sleeper'])


runner.main()
