"""test_locks.py LOCKED LIBRARY CLASS - the log and `doctor` name the waiters for a lock, and the process that has ended with it."""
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
ENDED = r'\(culprit\) exited or was killed \d+ s ago'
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


class Locks(Case):
    def test_a_lock_of_a_library(self):
        below = rf', below call_back_locked\+\w+ in libtest_foreign\.so\. {CERTAIN}'
        crashes, exits, killed = self.start('library crashes', 'library exits', 'library killed')
        finding = self.expect(crashes, CRASHED + below)
        self.assertEqual(finding['processes'][0]['location']['line'], LINES['library'])
        self.expect(exits, ENDED + below)
        self.expect(killed, ENDED + below)

    def test_other_locks_below_a_library(self):
        with tempfile.TemporaryDirectory() as folder:
            stream, rwlock, late = self.start('stream crashes', 'rwlock crashes', shutil.copy(LIBRARY, f'{folder}/liblate.so') + ' crashes')
        self.expect(stream, rf'{CRASHED}, below .*(libc|san[-\w]*)\.so.*\. {CERTAIN}')
        self.expect(rwlock, rf'{CRASHED}, below call_back\+.*The holder of the lock is not known')
        if os.confstr('CS_GNU_LIBC_VERSION') != 'glibc 2.34':  # it cannot find a module in a signal handler
            self.expect(late, rf'{CRASHED}, below call_back_locked\+\w+ in liblate\.so\. {CERTAIN}')

    def test_a_mutex_of_the_program(self):
        crashes, exits, killed, moves = self.start('mutex crashes', 'mutex exits', 'mutex killed', 'mutex moves')
        self.expect(crashes, CRASHED + r'\. The thread on which it ended has taken the lock, for it or for another process')
        for node in exits, killed, moves:
            self.expect(node, ENDED)

    def test_a_program_that_may_not_read_its_system_calls(self):
        node, = self.start('library crashes hidden')
        self.expect_in_log(node, CRASHED + ', below call_back_locked')

    def test_a_holder_that_lives_is_no_reason_to_name_a_crash(self):
        for node in self.start('mutex lives', 'mutex follows', 'mutex thread', 'stream thread'):
            support.soon(lambda: len(re.findall(r'E0120.*waiter', node.log())) == 3)
            self.assertEqual({each['kind'] for each in node.query('doctor', duration_ms=500)['findings']}, {'blocked'})
            self.assertNotIn('E0123', node.log())


class SQLite(Case):
    def test_a_crash_in_the_callback_of_a_query(self):
        node, = self.start('sqlite crashes')
        self.expect(node, rf'{CRASHED}, below sqlite3_exec\+\w+ in libsqlite3\.so\.0\. {CERTAIN}')
        self.assertRegex(node.log(), r'below +sqlite3_exec\+\w+ in libsqlite3\.so\.0, which may still hold a lock: the thread retires')


runner.main(sys.argv[3:])
