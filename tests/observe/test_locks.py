"""test_locks.py LOCKED LIBRARY CLASS - the log and `doctor` name the processes that need a lock, and the one that has ended with it."""
import os
import pathlib
import re
import shutil
import sys
import tempfile
import unittest

import support
import runner

LOCKED, LIBRARY = (os.path.abspath(path) for path in sys.argv[1:3])
SOURCE = (pathlib.Path(__file__).parent / 'fixtures/locked.c').read_text()
LINES = {mark[1]: SOURCE.count('\n', 0, mark.start()) + 1 for mark in re.finditer(r'/\* at: (\w+) \*/', SOURCE)}
CRASHED = rf'\(culprit\) crashed \d+ s ago at .*locked\.c:{LINES["crash"]}\)'
LEFT = r'\(culprit\) has exited with the lock, which it took at '
CERTAIN = 'The thread on which it ended there has taken the lock'


class Case(unittest.TestCase):
    def start(self, *cases):
        """The nodes wait at the same time."""
        env = {**os.environ, 'ES_SCHEDULERS': '2', 'ES_REPORTS': '1'}
        return [self.enterContext(support.Node(LOCKED, *case.split(), env=env)) for case in cases]

    def expect_in_log(self, node, pattern):
        support.soon(lambda: sum(map(int, re.findall(r'E0123\]: (\d+) process', node.log()))) >= 3)
        report = node.log().split('error[E0123]')[1]
        self.assertRegex(report, r'waiters +process <[\d.]+> \(waiter\)')
        self.assertRegex(re.sub(r'\n +evidence +', '. ', report), pattern)

    def expect(self, node, pattern):
        self.expect_in_log(node, pattern)
        self.assertNotRegex(node.log(), r'E0120.*waiter')
        finding, = node.query('doctor', duration_ms=500)['findings']
        self.assertEqual((finding['kind'], finding['count']), ('lock', 3))
        self.assertEqual([each['name'] for each in finding['processes']], ['waiter'] * 3)
        self.assertRegex(finding['text'], pattern)
        return finding

    def expect_dead(self, node, site):
        support.soon(lambda: len(re.findall(r'\(waiter\) crashed: \{lock_owner_died,', node.log())) == 3)
        self.assertRegex(node.log(), rf'E0125\].*\(culprit\) has exited with a lock held\n +locked at +{site}')
        self.assertRegex(node.log(), rf'detail +process <[\d.]+> {LEFT}{site}')
        findings = {each['kind']: each for each in node.query('doctor', duration_ms=500)['findings']}
        self.assertRegex(findings['lock']['text'], rf'The node needs a restart: 3 processes have crashed.*{LEFT}{site}')
        self.assertEqual(node.query('overview')['needs_restart'], 1)
        return findings


class Locks(Case):
    def test_a_lock_of_a_library(self):
        with tempfile.TemporaryDirectory() as folder:
            late = shutil.copy(LIBRARY, f'{folder}/liblate.so')
            *nodes, late = self.start('library crashes', 'library exits', 'library killed', 'library crashes hidden', late + ' crashes')
        for node in nodes[:3]:
            findings = self.expect_dead(node, r'call_back_locked\+\w+ in libtest_foreign\.so')
            self.assertEqual(findings['crash_loop']['processes'][0]['location']['line'], LINES['library'])
        support.soon(lambda: nodes[3].log().count('{lock_owner_died,') == 3)
        self.expect_dead(late, r'(call_back_locked\+\w+ in )?liblate\.so')

    def test_a_mutex_of_the_program(self):
        crashes, *others = self.start('mutex crashes', 'mutex exits', 'mutex killed', 'mutex moves')
        site = rf'.*locked\.c:{LINES["mutex"]}\)'
        finding = self.expect_dead(crashes, site)['lock']
        self.assertEqual(finding['processes'][0]['location']['line'], LINES['crash'])
        for node in others:
            self.expect_dead(node, site)

    def test_a_lock_that_cannot_be_seen_to_be_dead(self):
        stream, in_callback, read = self.start('stream crashes', 'rwlock crashes', 'read exits')
        self.expect(stream, rf'{CRASHED}, below .*(libc|san[-\w]*)\.so.*\. {CERTAIN}')
        for node in in_callback, read:
            self.expect(node, rf'{LEFT}.*locked\.c:{LINES["read"]}\)')
            self.assertEqual(node.query('overview')['needs_restart'], 0)

    def test_an_event_manager_may_yet_unlock_what_its_handler_has_left(self):
        node, = self.start('mutex handles')
        self.expect(node, rf'has crashed in a handler with the lock, which it took at .*locked\.c:{LINES["mutex"]}\)')
        self.assertEqual(node.query('overview')['needs_restart'], 0)

    def test_a_program_that_may_not_read_its_system_calls(self):
        node, = self.start('stream crashes hidden')
        self.expect_in_log(node, CRASHED + ', below ')

    def test_a_holder_that_lives_is_no_reason_to_name_a_crash(self):
        for node in self.start('mutex lives', 'mutex follows', 'mutex thread', 'stream thread'):
            support.soon(lambda: len(re.findall(r'E0120.*waiter', node.log())) == 3)
            self.assertEqual({each['kind'] for each in node.query('doctor', duration_ms=500)['findings']}, {'blocked'})
            self.assertNotIn('E0123', node.log())


class SQLite(Case):
    def test_a_crash_in_the_callback_of_a_query(self):
        node, = self.start('sqlite crashes')
        self.expect_dead(node, r'.*libsqlite3\.so\.0')
        self.assertRegex(node.log(), r'below +sqlite3_exec\+\w+ in libsqlite3\.so\.0, which may still hold a lock: the thread retires')


runner.main(sys.argv[3:])
