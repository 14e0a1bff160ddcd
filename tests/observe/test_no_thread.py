#!/usr/bin/env python3
"""test_no_thread.py ENGSET BLOCKERS - a node that has no thread left says so, and can be watched."""
import fcntl
import json
import os
import re
import signal
import sys
import termios
import unittest

from support import PATIENCE_S, Connection, Node, listener, soon, threads
import runner

ENGSET, BLOCKERS = map(os.path.abspath, sys.argv[1:3])
LONG_MS = 600000  # far more than the test may take
ERROR = 'no thread is left, so a scheduler is stalled'


class NoThread(unittest.TestCase):
    def start(self, *commands, **env):
        self.node = self.enterContext(Node(BLOCKERS, env={**os.environ, **env}))
        self.tell(*commands)

    def tell(self, *commands):
        for command in commands:
            print(command, file=self.node.stdin, flush=True)
            self.assertEqual(self.node.stdout.readline(), 'ready\n')

    def logs(self, limit):
        """The hand-over has failed at each tick for a second when E0120 comes."""
        soon(lambda: ERROR in self.node.log() and 'no thread is left for other processes' in self.node.log())
        error, = (line for line in self.node.log().splitlines() if ERROR in line)
        hint = [line for line in self.node.log().splitlines() if 'for other processes' in line][0]
        for text in limit, 'ES_COOPERATE', 'es_cooperate()':
            self.assertIn(text, error)
            self.assertIn(text, hint)
        return error

    def answers(self, connection):
        self.assertEqual(connection.query('overview')['os_pid'], self.node.pid)

    def test_the_limit_of_spare_threads_is_logged_once(self):
        self.start('block', ES_SPARE_THREADS='3', ES_DEDICATED_THREADS='1')
        self.assertIn('all 3 spare threads', self.logs('ES_SPARE_THREADS'))

    def test_the_limit_of_the_os_is_logged_once_by_a_logger_without_a_thread(self):
        self.start('limit', 'block')
        self.logs('RLIMIT_NPROC')
        self.assertNotIn('nothing is broken', self.node.log())
        self.assertNotIn('es-log', threads(self.node.pid))

    def test_enough_threads_are_no_error(self):
        self.start('block')
        soon(lambda: 'nothing is broken' in self.node.log())
        self.assertNotIn('no thread', self.node.log())

    def test_the_commands_attach_and_doctor_names_the_limit(self):
        self.start('limit', 'block')
        soon(lambda: ERROR in self.node.log())
        self.assertIn('the OS refuses another: RLIMIT_NPROC', ' '.join(self.node.doctor(ENGSET).stdout.split()))
        self.assertIn('first', self.node.engset(ENGSET, 'ps').stdout)
        soon(lambda: not listener(self.node.pid))
        self.assertEqual(threads(self.node.pid)['blockers'], self.node.pid)
        self.assertEqual(self.node.engset(ENGSET, 'stop').returncode, 0)
        self.assertEqual(self.node.wait(PATIENCE_S), 0)

    def dedicated(self, key):
        """Returns the status of doctor, and the texts and hints of its findings or notes about dedicated threads."""
        result = self.node.engset(ENGSET, 'doctor', '--for', '500ms', '--json')
        found = [f for f in json.loads(result.stdout)[key] if 'dedicated' in f['text']]
        return result.returncode, sorted(f"{f['text']} {f['hint']}" for f in found)

    def test_doctor_counts_dedicated_threads_by_reason_and_function(self):
        self.start('pin', 'lock')  # the last two may still hold the schedulers
        soon(lambda: len([note for note in self.dedicated('notes')[1] if re.match('1[012] threads', note)]) == 2)
        status, notes = self.dedicated('notes')
        self.assertEqual(status, 0)
        said = ' '.join(notes)
        self.assertRegex(said, r'1[012] threads are dedicated to processes of waits_pinned that are pinned by es_pin\(\)[^;]*es_unpin')
        self.assertRegex(said, r'1[012] threads are dedicated to processes of waits_with_lock that are waiting with a lock[^;]*es_mutex')
        self.assertEqual(self.node.log(), '')
        example = re.search(r'es_pin\(\), such as <([\d.]+)>', said).group(1)
        self.assertRegex(self.node.engset(ENGSET, 'inspect', example).stdout, r'own thread +pinned by es_pin')

    def test_the_limit_of_dedicated_threads_is_logged_once_and_is_a_finding(self):
        self.start('pin', ES_DEDICATED_THREADS='5')
        soon(lambda: 'the limit of dedicated threads is reached at 5.' in self.node.log())
        status, findings = self.dedicated('findings')
        self.assertEqual(status, 1)
        self.assertIn('The node uses 5 of its 5 dedicated threads', findings[0])
        self.assertEqual(len(re.findall('To raise the limit, change ES_DEDICATED_THREADS', self.node.log())), 1)

    @unittest.skipUnless(os.geteuid() == 0, 'it needs a user without other tasks')
    def test_the_default_limit_leaves_half_of_the_tasks_that_were_free(self):
        self.start(*['pin'] * 5, 'block', TASKS_MAX='100')
        soon(lambda: 'change pids.max or ulimit -u' in self.node.log())
        soon(lambda: 'nothing is broken' in self.node.log() or 'share its thread' in self.node.log())
        self.assertLessEqual(int(re.search(r'is reached at (\d+)', self.node.log()).group(1)), 25)
        self.assertNotIn('refuses', self.node.log())

    def test_a_thread_that_the_os_refuses_counts_as_that_limit(self):
        self.start('limit', 'pin')
        soon(lambda: 'To raise the limit, change RLIMIT_NPROC' in self.node.log())
        self.tell('end')
        self.assertEqual(self.node.wait(PATIENCE_S), 0)

    def test_a_listener_that_has_its_thread_serves_a_watcher_that_gets_none(self):
        self.start()
        with Connection(self.node.pid) as first:
            self.answers(first)
            self.tell('limit')
            with Connection(self.node.pid) as second:
                self.answers(second)
                self.answers(first)
                self.node.send_signal(signal.SIGTERM)
                self.assertEqual(self.node.wait(PATIENCE_S), 0)

    def test_a_query_ends_when_its_watcher_has_gone(self):
        self.start('limit')
        with Connection(self.node.pid) as connection:
            connection.send('doctor', duration_ms=LONG_MS)
        with Connection(self.node.pid) as connection:
            self.answers(connection)

    def test_the_node_stops_during_a_query(self):
        for stop in lambda: self.tell('end'), lambda: self.node.send_signal(signal.SIGTERM):
            self.start('limit')
            with Connection(self.node.pid) as connection:
                self.answers(connection)
                connection.send('doctor', duration_ms=LONG_MS)
                soon(lambda: not unread_bytes(connection))
                stop()
                self.assertEqual(self.node.wait(PATIENCE_S), 0)

    def test_several_watchers_attach_again_when_there_are_threads(self):
        self.start('limit')
        self.node.query('overview')
        self.tell('unlimit')
        soon(lambda: not listener(self.node.pid))
        with Connection(self.node.pid) as first, Connection(self.node.pid) as second:
            self.answers(first)
            self.answers(second)


def unread_bytes(connection):
    return int.from_bytes(fcntl.ioctl(connection.socket, termios.TIOCOUTQ, bytes(4)), sys.byteorder)


if __name__ == '__main__':
    runner.main(sys.argv[3:])
