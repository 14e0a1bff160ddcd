"""test_doctor.py ENGSET TROUBLED HEALTHY - `engset doctor` names each culprit with its line, and no healthy process."""
import json
import os
import pathlib
import re
import resource
import sys
import time
import unittest

import support
import runner

ENGSET, TROUBLED = sys.argv[1:3]
SOURCE = (pathlib.Path(__file__).parent / 'fixtures/troubled.c').read_text()
LINES = {mark[1]: SOURCE.count('\n', 0, mark.start()) + 1 for mark in re.finditer(r'/\* at: (\w+) \*/', SOURCE)}
HEALTHY = int(sys.argv[3])


def start(parts, descriptors_max=None, **environment):
    def limit():
        if descriptors_max:
            resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors_max, descriptors_max))
    return support.Node(TROUBLED, *parts.split(), env={**os.environ, 'ES_SCHEDULERS': '2', **environment}, preexec_fn=limit)


def at(kind, name, mark=None):
    return kind, name, f'troubled.c:{LINES[mark or name]}'


def culprits(reply):
    for finding in reply['findings']:
        if not finding['processes']:
            yield finding['kind'], re.fullmatch(r'The node uses \d+ of its (.*)\.', finding['text'])[1]
        for process in finding['processes']:
            location = process['location'] or {}
            yield finding['kind'], process['name'], f'{os.path.basename(location.get("file") or "")}:{location.get("line")}'


class Doctor(unittest.TestCase):
    def expect(self, node, *expected, first_ms=500, count=None):
        """Waits for a reply with just these culprits, in `count` findings. An earlier one may name another process only for a delay."""
        for duration_ms in support.watch_times_ms(first_ms):
            began = time.monotonic()
            done = node.doctor(ENGSET, '--json', '--for', f'{duration_ms}ms')
            print(f'{self.id()}: watched for {duration_ms} ms, answered in {time.monotonic() - began:.2f} s')
            self.assertEqual(done.stderr, '')
            reply = json.loads(done.stdout)
            found = set(culprits(reply))
            self.assertEqual((reply['schema'], done.returncode), (1, 1 if found else 0))
            named = {each[1] for each in found if each[0] not in support.OF_DELAY}
            self.assertLessEqual(named, {each[1] for each in expected}, reply)
            if found == set(expected) and count in (None, len(reply['findings'])):
                return reply
            print('  differs in', found ^ set(expected))

    def test_each_culprit_is_found_among_many_healthy_processes(self):
        with start(f'healthy={HEALTHY} ticker subscriber cycle leaker keeper spinner crasher blocked') as node:
            reply = self.expect(node, at('mailbox', 'subscriber'), at('deadlock', 'sessions', 'cycle'), at('deadlock', 'router', 'cycle'),
                                at('memory', 'leaker'), at('memory', 'keeper'), at('spinning', 'spinner'),
                                at('crash_loop', 'crasher'), at('blocked', 'blocked'), first_ms=2000)
        self.assertGreater(reply['processes'], HEALTHY)
        for finding in reply['findings']:
            self.assertRegex(finding['hint'], rf'Next: engset \w+ {node.pid}\b')
            for process in finding['processes']:
                self.assertRegex(finding['text'], rf'{process["name"]} {process["pid"]}.*troubled\.c:{process["location"]["line"]} ')

    def test_a_busy_node_is_healthy(self):
        with start('healthy=100 ticker busy=4 registry') as node:
            def undelayed():
                done = node.doctor(ENGSET)
                print(done.stdout)
                return support.OF_DELAY.isdisjoint(re.findall(r'(?m)^\w+', done.stdout)) and done
            done = support.soon(undelayed)
        self.assertRegex(done.stdout, r'(?m)^Nothing is wrong among [\d,]+ processes, watched for 2s\.\nExamined: +deadlock, ')
        self.assertEqual(done.returncode, 0)

    def test_a_leak_is_found_while_the_node_gains_processes(self):
        with start('registry leaker') as node:
            self.expect(node, at('memory', 'leaker'))

    def test_a_table_is_no_leak_but_counts_for_the_limit_of_its_owner(self):
        with start('cache leaker table_limit') as node:
            self.expect(node, at('memory', 'leaker'), at('limit', 'table_limit', 'healthy'), first_ms=2000)
            shown = node.engset(ENGSET, 'inspect', 'table_limit').stdout
        self.assertRegex(shown, r'memory +88\d KiB: .*tables 88\d KiB')
        self.assertRegex(shown, r'tables +\d+: protected set, size 1, 88\d KiB')

    def test_slow_troubles_are_found_and_a_victim_is_not_named(self):
        with start('laggard hoarder slow_leaker cycle victim') as node:
            self.expect(node, at('mailbox', 'laggard'), at('mailbox', 'hoarder', 'healthy'), at('memory', 'slow_leaker'),
                        at('deadlock', 'sessions', 'cycle'), at('deadlock', 'router', 'cycle'), first_ms=2000)

    def test_a_loop_that_calls_the_runtime_spins_too(self):
        with start('yielder poller ticker') as node:
            self.expect(node, at('spinning', 'yielder'), at('spinning', 'poller'))

    def test_a_call_in_es_blocking_is_a_finding_only_after_an_engset_call(self):
        with start('declared=8 spoilt=8 ticker') as node:
            def found():
                findings = node.query('doctor', duration_ms=1000)['findings']
                return [each for each in findings if each['kind'] in ('blocking', 'blocked')]
            findings = support.soon(lambda: (seen := found()) and all(each['kind'] == 'blocking' for each in seen) and seen)
        self.assertEqual([(each['kind'], each['processes'][0]['name']) for each in findings], [('blocking', 'spoilt')])
        self.assertIn('Put another ES_BLOCKING', findings[0]['hint'])

    def test_a_function_that_blocks_often_is_named_with_its_cure(self):
        with start('napper=8 client=8 ticker') as node:
            def found():
                findings = node.query('doctor', duration_ms=1000)['findings']
                return {each['processes'][0]['name']: each for each in findings if each['kind'] == 'blocking'}
            often = support.soon(lambda: len(seen := found()) >= 2 and seen)
        self.assertEqual(set(often), {'napper', 'client'})
        for name, finding in often.items():
            self.assertRegex(finding['text'], rf'troubled\.c:{LINES[name]} \({name}_main\).* \d+ times a second')
        self.assertIn('in read(2) of libtest_client.so', often['client']['text'])
        self.assertIn('es_cooperate("libtest_client.so")', often['client']['hint'])
        self.assertRegex(often['napper']['hint'], r'^Use ES_BLOCKING \{ \} .* \.blocks = true')

    def finding_of(self, node, kind):
        return support.soon(lambda: [each for each in node.query('doctor', duration_ms=1000)['findings'] if each['kind'] == kind])[0]

    def test_a_named_library_that_blocks_is_named_with_the_cause(self):
        with start('locked_client=8 ticker') as node:
            finding = self.finding_of(node, 'blocking')
        self.assertIn('es_cooperate() names libtest_client.so, but the process holds a lock', finding['text'])
        self.assertNotIn('es_cooperate', finding['hint'])

    def test_processes_that_wait_for_a_blocked_thread_are_named(self):
        with start('binder', ES_SCHEDULERS='1', ES_DEDICATED_THREADS='1') as node:
            finding = self.finding_of(node, 'blocked')
            support.soon(lambda: 'processes that share its thread wait for it' in node.log())
        self.assertIn('es_cooperate() names libtest_client.so, but this call is not redirected', finding['text'])
        self.assertRegex(finding['text'], r'<[\d.]+> (is|and \d more are) ready, but must continue on the thread of <')

    def test_it_answers_while_all_schedulers_are_stuck(self):
        with start('hoarder ticker stuck=300', ES_DEDICATED_THREADS='1') as node:
            support.soon(lambda: 259 in [each['count'] for each in node.query('doctor', duration_ms=500)['findings']])
            reply = self.expect(node, at('blocked', 'stuck', 'blocked'), at('mailbox', 'hoarder', 'healthy'), ('limit', '256 spare threads'),
                                at('limit', 'stuck', 'blocked'))
            self.assertRegex(reply['findings'][0]['text'], r'blocked in read\(2\).* 258 more ')
            self.assertRaises(support.QueryError, node.query, 'call', process='counter', term='get', timeout_ms=100)

    def test_a_node_without_free_descriptors_is_read_correctly(self):
        with start('blocked descriptors=20') as node:
            if b'__tsan_init' in pathlib.Path(TROUBLED).read_bytes():
                self.skipTest('ThreadSanitizer needs one descriptor table')
            self.expect(node, at('blocked', 'blocked'))
            resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (20, 20))
            reply = self.expect(node, at('blocked', 'blocked'), ('limit', '20 descriptors'))
            self.assertIn('blocked in read(2)', reply['findings'][0]['text'])
            self.assertIn('uses 20 of its 20 descriptors', reply['findings'][1]['text'])
            self.assertTrue(node.query('overview')['resident_bytes'])

    def test_children_that_are_killed_again_and_again_are_named_in_one_finding(self):
        def pid_of(node, name):
            return next((each['pid'] for each in node.query('processes', filter=name)['processes'] if each['name'] == name), None)

        def findings_of_both():
            """For doctor a loop is over 5 s after its last restart, so a late reply needs new kills."""
            with start('') as node:
                for name in ('counter', 'workers') * 3:
                    node.query('kill', process=(pid := pid_of(node, name)))
                    support.soon(lambda: pid_of(node, name) not in (pid, None))
                findings = node.query('doctor', duration_ms=500)['findings']
            return 'counter' in str(findings) and 'workers' in str(findings) and findings
        finding, = support.soon(findings_of_both)
        self.assertRegex(finding['text'], r'root .* keeps restarting workers \(3 times .*, counter \(3 times ')

    def test_limits_that_are_near_are_named(self):
        with start('healthy=900 descriptors=170 message_limit=90 memory_limit', 200, ES_PROCESS_LIMIT='1024') as node:
            self.expect(node, ('limit', '1024 processes'), ('limit', '200 descriptors'),
                        at('limit', 'message_limit', 'healthy'), at('limit', 'memory_limit', 'healthy'))

    def test_limits_that_are_not_near_are_not_named(self):
        with start('healthy=700 descriptors=120 message_limit=70', 200, ES_PROCESS_LIMIT='1024') as node:
            self.expect(node)

    def test_stranded_processes_are_found(self):
        with start('locked=2 spin_locked=2') as node:
            reply = self.expect(node, at('blocked', 'locked'), at('spinning', 'spin_locked'), count=4)
            for finding in reply['findings']:
                node.query('kill', process=finding['processes'][0]['pid'])
            support.soon(lambda: node.query('overview')['stranded'] == len(reply['findings']))
            self.expect(node, at('stranded', 'locked'), at('stranded', 'spin_locked'))

    def test_it_counts_the_findings_that_it_leaves_out_and_keeps_names_as_text(self):
        with start('crashers=22') as node:
            done = support.soon(lambda: 'Not shown: 2 of the kinds above.' in (run := node.doctor(ENGSET, '--for', '500ms')).stdout and run)
        self.assertIn(r'crash_loop  NODE\x1b[', done.stdout)
        self.assertNotIn('\x1b', done.stdout)

    def test_a_wrong_duration_is_refused(self):
        with start('') as node:
            self.assertEqual(node.doctor(ENGSET, '--for', '100ms').returncode, 2)
            self.assertRaisesRegex(support.QueryError, 'from 500 to 600000 ms', node.query, 'doctor', duration_ms=600001)


if __name__ == '__main__':
    runner.main(sys.argv[4:])
