#!/usr/bin/env python3
"""The queries processes, process and profile, against fixtures/inspected.c without optimization."""
import pathlib
import re
import sys
import unittest

import support
import runner

SOURCE = pathlib.Path(__file__).parent / 'fixtures' / 'inspected.c'
LINES = {mark[1]: number for number, line in enumerate(SOURCE.read_text().splitlines(), 1)
         if (mark := re.search(r'/\* at: (\w+)', line))}


def program_frames(process):
    return [frame for frame in process['stack'] if frame['is_program']]


def settled(query, is_settled, **arguments):
    return support.soon(lambda: node.query(query, **arguments), holds=is_settled)


def inspect(name):
    """Returns the details when the process has reached its marked line."""
    return settled('process', lambda p: p['is_complete'] and program_frames(p)[0]['line'] == LINES[name], process=name)


class Processes(unittest.TestCase):
    def test_each_process_shows_its_line(self):
        for name in LINES:
            self.assertTrue(program_frames(inspect(name))[0]['file'].endswith('inspected.c'))

    def test_a_process_says_what_it_waits_for(self):
        for name, text in [('owner', 'a message'), ('server', 'a message'), ('caller', 'a reply from sleeper <'),
                           ('sleeper', 'the end of es_sleep'), ('blocked', 'the system call poll')]:
            settled('process', lambda p: (p['waits_for'] or '').startswith(text), process=name)

    def test_a_process_in_a_named_library_waits_and_shows_its_descriptors(self):
        for name, text in [('asker', 'descriptor 77'), ('poller', 'one of the descriptors 78, 79'),
                           ('dozer', 'the end of a sleep in a library')]:
            settled('process', lambda p, text=text: (p['state'], p['waits_for']) == ('waiting', text), process=name)
        self.assertIn('ask', [frame['function'] for frame in inspect('asker')['stack']])

    def test_a_hibernated_process_stays_so(self):
        before = settled('process', lambda p: p['state'] == 'hibernated', process='hibernator')
        after = inspect('hibernator')
        self.assertEqual((after['state'], after['reductions']), ('hibernated', before['reductions']))

    def test_a_blocked_call_shows_its_callers_and_is_not_interrupted(self):
        node.query('profile', duration_ms=100, hz=1000)
        self.assertEqual([f['function'] for f in program_frames(inspect('blocked'))], ['block_in_poll', 'blocked'])

    def test_a_behaviour_shows_its_state_also_in_a_callback(self):
        self.assertEqual(inspect('server')['behaviour'], 'gen_server bank')
        self.assertEqual(inspect('caller')['behaviour_state'], '{account,4711}')
        self.assertEqual(inspect('machine')['behaviour_state'], '{locked,{account,0}}')
        shown = settled('process', lambda p: p['behaviour_state'], process='formatter')
        self.assertEqual(shown['behaviour_state'], 'formatted')

    def test_a_sensitive_process_shows_neither_state_nor_messages(self):
        vault = settled('process', lambda p: p['messages'] == 1, process='vault')
        self.assertEqual((vault['is_sensitive'], vault['behaviour_state'], vault['first_messages']), (True, None, []))

    def test_links_monitors_descriptors_and_memory(self):
        owner, sleeper = inspect('owner'), inspect('sleeper')
        self.assertEqual(owner['links'] + owner['monitors'], ['sleeper ' + sleeper['pid']] * 2)
        settled('process', lambda p: p['monitored_by'] == ['owner ' + owner['pid']], process='sleeper')
        self.assertEqual([d['description'] for d in owner['descriptors']], ['/dev/null'])
        self.assertEqual([owner['memory'][kind] // 100000 for kind in ('messages', 'allocated', 'binaries')], [0, 1, 2])
        kinds = ('loans', 'registries', 'timers', 'aliases', 'channels', 'resources', 'monitors', 'links')
        self.assertEqual([kind for kind in kinds if owner['memory'][kind]], ['resources', 'monitors', 'links'])
        self.assertEqual(sum(owner['memory'].values()), owner['memory_bytes'])

    def test_messages_count_although_they_are_never_received(self):
        expected = [('spinner', 30), ('blocked', 20), ('yielder', 10)]
        settled('processes', lambda r: [(p['name'], p['messages']) for p in r['processes']] == expected, limit=3)
        for name, count in expected:
            process = inspect(name)
            self.assertEqual((process['messages'], process['first_messages']), (count, ['{mail,%d}' % i for i in range(5)]))

    def test_a_filter_finds_names_functions_states_and_pids(self):
        for text, name in [('VAUL', 'vault'), ('door', 'machine'), ('hibernated', 'hibernator'), (inspect('owner')['pid'], 'owner')]:
            found = settled('processes', lambda r: r['matched'], filter=text)
            self.assertEqual([p['name'] for p in found['processes']], [name])

    def test_only_a_process_that_computes_has_processor_time(self):
        settled('processes', lambda r: {p['name'] for p in r['processes'] if p['cpu_permille']} == {'spinner', 'yielder'}, sort='cpu')

    def test_a_profile_has_the_stacks_of_the_chosen_process(self):
        profile = settled('profile', lambda r: r['samples'], duration_ms=300, process='spinner')
        self.assertEqual({(s['process'], s['frames'][0]) for s in profile['stacks']}, {('spinner', 'spinner')})
        self.assertEqual(sum(s['count'] for s in profile['stacks']), profile['samples'])

    def test_bad_arguments_are_refused(self):
        for query, arguments, text in [('processes', {'sort': 'age'}, 'cannot sort'), ('processes', {'limit': 10001}, 'from 1 to'),
                                       ('process', {'process': 'owner', 'messages': 101}, 'from 0 to'), ('profile', {'hz': 0}, 'samples')]:
            with self.assertRaisesRegex(Exception, text):
                node.query(query, **arguments)


if __name__ == '__main__':
    with support.Node(sys.argv[-1]) as node:
        runner.main([])
