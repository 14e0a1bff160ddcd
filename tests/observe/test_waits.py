"""test_waits.py ENGSET WAITS - `engset doctor` names the end of each chain of waits first, and no healthy program."""
import concurrent.futures
import json
import os
import pathlib
import re
import sys
import unittest

import support
import runner

ENGSET, WAITS = sys.argv[1:3]
HERE = pathlib.Path(__file__).resolve().parent
SOURCE = (HERE / 'fixtures/waits.c').read_text()
LINES = {name: SOURCE.count('\n', 0, mark.start()) + 1 for mark in re.finditer(r'/\* at: ([\w ]+) \*/', SOURCE) for name in mark[1].split()}
# The kind and the number of waiters; None: any.
CASES = {'bottleneck': ('bottleneck', 31), 'stuck': ('no_reply', 6), 'dropped': ('no_reply', 20), 'mutex': ('no_reply', 4),
         'timeouts': ('timeouts', 2), 'backlog': ('backlog', 0), 'pool': ('pool', 4), 'refusals': ('pool', 0), 'threads': ('pool', 4),
         'init': ('init', 2), 'backoff': ('backoff', 0), 'peer': ('peer', 0), 'overload': ('overload', None), 'errors': ('errors', 0),
         'blocked': ('blocked', 2), 'consumer': ('backlog', 0), 'retry': ('no_reply', 2), 'accept': ('backlog', 0),
         'channel': ('no_reply', 1), 'full': ('backlog', 0), 'holder': ('blocked', 2)}
LONGEST_THRESHOLD_MS = 5000


def start(case, health='troubled'):
    return support.Node(WAITS, case, health, env={**os.environ, 'ES_SCHEDULERS': '1'})


class Waits(unittest.TestCase):
    def check_troubled(self, case):
        """A trouble needs time to build up, so this asks again."""
        def names_the_culprit(findings):
            if not findings:
                return False
            first = findings[0]
            process = (first['processes'] or [{}])[0]
            line = (process.get('location') or {}).get('line')
            return (first['kind'], process.get('name'), line) == (kind, 'culprit', LINES.get(case, line)) and waiters in (None, first['waiters'])
        kind, waiters = CASES[case]
        with start(case) as node:
            findings = support.soon(lambda: node.query('doctor')['findings'], holds=names_the_culprit)
        print(f'{case}: {findings[0]["text"]}')

    def check_healthy(self, case):
        """A loaded machine can make a program slow in truth, so this waits until it is not. waiting.c has the thresholds."""
        def is_healthy():
            findings = node.query('doctor')['findings']
            for finding in findings:
                print(f'healthy {case}: {finding["text"]}')
            return not findings
        with start(case, 'healthy') as node:
            node.query('doctor', duration_ms=LONGEST_THRESHOLD_MS)
            support.soon(is_healthy)
            if case == 'dropped':
                done = support.soon(lambda: (run := node.doctor(ENGSET, '--for', '500ms')).stdout.startswith('note') and run)
                self.assertRegex(done.stdout, r'rule no_reply:\s+culprit ')
                self.assertEqual(done.returncode, 0)

    def test_each_trouble_is_named_and_its_healthy_counterpart_is_not(self):
        with concurrent.futures.ThreadPoolExecutor(2 * len(CASES)) as threads:
            runs = {(check.__name__, case): threads.submit(check, case) for check in (self.check_troubled, self.check_healthy) for case in CASES}
        for name, run in runs.items():
            with self.subTest(name):
                run.result()

    def test_a_rule_can_be_skipped_and_each_rule_has_its_docs(self):
        with start('backoff') as node:
            support.soon(lambda: node.query('doctor', duration_ms=500)['findings'])
            done = node.doctor(ENGSET, '--for', '500ms', '--skip', 'backoff', '--skip', 'memory', '--json')
        reply = json.loads(done.stdout)
        self.assertEqual((done.returncode, reply['skipped']), (0, ['memory', 'backoff']))
        self.assertNotIn('backoff', reply['examined'])
        self.assertIn('bottleneck', reply['examined'])
        docs = ''.join((HERE / '../../docs' / page).read_text() for page in ('operations/doctor.md', 'crashes/leaks.md'))
        self.assertEqual([kind for kind in reply['examined'] + reply['skipped'] if f'`{kind}`' not in docs], [])

    def test_an_unknown_kind_is_refused(self):
        with start('misspelt') as node:
            done = node.doctor(ENGSET, '--skip', 'spin')
            self.assertEqual(done.returncode, 2)
            self.assertRegex(done.stderr, r"no rule 'spin'.* spinning ")
            self.assertRaisesRegex(support.QueryError, 'no rule', node.query, 'doctor', skip='lock,spin')
            support.soon(lambda: 'spining' in node.log())


if __name__ == '__main__':
    runner.main(sys.argv[3:])
