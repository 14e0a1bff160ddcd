#!/usr/bin/env python3
"""test_by_pid.py ASK HOST STATIC_HOST TROUBLED - attaches to programs of many kinds, with watchers of many kinds."""
import contextlib
import os
import signal
import sys
import time
import unittest

from support import MARK, Connection, Node, QueryError, listener, soon, threads
from watcher import Lost, Watcher, tell
import procfs
import runner

ASK, HOST, STATIC_HOST, TROUBLED = map(os.path.abspath, sys.argv[1:5])
LONG_MS = 600000  # far more than the test may take

# Keeps each signal pending. Its arguments are the names of its threads.
OTHER_PROGRAM = '''
import ctypes, signal, sys, threading
signal.signal(signal.SIGRTMIN + 5, print)
signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
for name in sys.argv[1:]:
    ctypes.CDLL(None).prctl(15, name.encode())
    threading.Thread(target=threading.Event().wait).start()
print('ready', flush=True)
'''


def status_values(pid, *keys):
    return [status[key] for status in procfs.threads(pid) for key in keys]


class ByPid(unittest.TestCase):
    def start(self, *command, **env):
        return self.enterContext(Node(*command or [HOST], env={**os.environ, **env}))

    def watch(self, node, **options):
        return self.enterContext(Watcher([ASK], node.pid, **options))

    def answers(self, node):
        with Watcher([ASK], node.pid) as watcher:
            self.assertEqual(watcher.query('overview')['os_pid'], node.pid)
            self.assertEqual(watcher.query('process', process='idle')['name'], 'idle')

    def test_a_function_for_all_threads_may_use_a_descriptor_while_a_watcher_is_attached(self):
        node = self.start()
        with Connection(node.pid) as connection:
            connection.send('doctor', duration_ms=600000)
            tell(node, 'restrict')
            if not os.path.exists(f'/proc/{node.pid}/task/{threads(node.pid).get("engset-socket")}/fd/99'):  # TSan has one table
                self.assertRaises((QueryError, ConnectionError), connection.receive)
                soon(lambda: not listener(node.pid))  # until its end, the old listener refuses each watcher
        self.answers(node)

    def refused(self, text, pid, **options):
        with self.assertRaisesRegex(QueryError, text):
            Watcher([ASK], pid, **options)

    def skip_with_thread_sanitizer(self, node):
        if b'__tsan_init' in procfs.path(node.pid, 'exe').read_bytes():
            self.skipTest('ThreadSanitizer has a thread that wakes, and needs one descriptor table')

    def test_each_kind_of_program_answers_and_is_not_interrupted(self):
        for command in (HOST, 'threads'), (HOST, 'driven'), (HOST, 'blocked'), (STATIC_HOST, 'threads'):
            with self.subTest(command), Node(*command) as node:
                if 'driven' not in command:
                    tell(node, 'block')
                self.answers(node)
                tell(node, 'nothing')

    def test_a_node_answers_while_its_only_scheduler_is_stuck(self):
        for trouble in 'spin', 'block':
            with self.subTest(trouble), Node(HOST, 'driven') as node:
                tell(node, trouble)
                self.answers(node)

    def test_a_node_without_descriptors_answers(self):
        node = self.start()
        self.skip_with_thread_sanitizer(node)
        tell(node, 'exhaust')
        self.answers(node)
        tell(node, 'replenish')  # the node does not remember that it could not read its symbols
        soon(lambda: any(frame['function'] == 'idle' and frame['line'] for frame in node.query('process', process='idle')['stack']))

    def test_nothing_listens_or_wakes_before_and_after(self):
        def is_quiet():
            before = status_values(node.pid, 'voluntary_ctxt_switches')
            time.sleep(0.5)
            return before == status_values(node.pid, 'voluntary_ctxt_switches')
        node = self.start()
        self.skip_with_thread_sanitizer(node)
        soon(is_quiet)
        before = threads(node.pid)
        trimmer = {'engset-trim': None}  # starts by the program's size, attached or not
        self.assertIsNone(listener(node.pid))
        with Connection(node.pid):
            name = listener(node.pid)[1:]
            self.assertIn(name, procfs.read('self', 'net/unix'))
            tell(node, 'fork')
        soon(lambda: threads(node.pid) | trimmer == before | trimmer)
        self.assertNotIn(name, procfs.read('self', 'net/unix'))
        soon(is_quiet)
        self.answers(node)

    def test_a_program_without_the_mark_gets_no_signal(self):
        for name in 'other', 'engset-watch', MARK:  # the second is the watchdog of an older Engset
            program = self.start(sys.executable, '-c', OTHER_PROGRAM, name)
            self.refused('opened no socket' if name == MARK else 'has no node', program.pid, timeout_ms=1000)
            self.assertEqual(any(int(mask, 16) for mask in status_values(program.pid, 'SigPnd', 'ShdPnd')), name == MARK)

    def test_the_socket_of_another_program_is_refused(self):
        node = self.start()
        with Connection(node.pid):
            program = self.start(sys.executable, '-c', OTHER_PROGRAM, MARK, listener(node.pid)[1:])
            self.refused('does not answer', program.pid, timeout_ms=500)

    def test_these_have_no_mark(self):
        self.refused('has no node', self.start(ES_ATTACH='0').pid)
        self.refused('has no node', int(tell(self.start(), 'fork')))
        misspelt = self.start(ES_ATTACH='off')
        self.refused('has no node', misspelt.pid)
        soon(lambda: 'ES_ATTACH is neither' in misspelt.log())
        self.refused('has no node', self.start(TROUBLED, 'ticker', ES_SIM='1').pid)

    def test_an_isolated_child_neither_attaches_nor_has_a_mark(self):
        script = r'export CHILD_COMMAND="$1 {\"node\":\"$$\",\"timeout_ms\":60000}"; exec "$0"'
        node = self.start('sh', '-c', script, HOST, ASK)
        tell(node, 'isolate')
        soon(lambda: 'isolated children and child programs may not attach' in node.log())
        child, = (child for server in procfs.children(node.pid) for child in procfs.children(server))
        self.refused('has no node', child)

    def test_errors_name_the_cause(self):
        node = self.start()
        self.refused('there is no OS process', 10 ** 30)
        self.refused('not a pid', node.pid, certs='certs')
        watcher = self.watch(node)
        for text, name, arguments in (('has no query', 'other', {}),
                                      ('must be a text', 'kill', {'process': 'idle', 'reason': 1}),
                                      ('not be named query', 'overview', {'query': 'stop'}),
                                      ('1 MiB', 'send', {'term': 'a' * 2 ** 20}),
                                      ('no process', 'process', {'process': '<0.268435455.0>'}),
                                      ('no process', 'process', {'process': 'é' * 300})):
            with self.assertRaisesRegex(QueryError, text):
                watcher.query(name, **arguments)
        pid = watcher.query('process', process='idle')['pid']
        self.assertEqual(watcher.query('process', process=pid.strip('<>'))['pid'], pid)
        node.send_signal(signal.SIGSTOP)
        os.waitpid(node.pid, os.WUNTRACED)
        self.refused('kill -CONT', node.pid)
        node.stop()
        for _ in range(2):
            self.assertRaisesRegex(Lost, 'has ended', watcher.query, 'overview')

    def test_a_malformed_request_is_refused(self):
        with Connection(self.start().pid) as connection:
            for packet in b'', b'\x83', b'\x83t\xff\xff\xff\xff', b'\x83t\0\0\0\1m\0\0\0\1aj', b'\x83t\0\0\0\0j':
                connection.send_packet(packet)
                self.assertRaisesRegex(QueryError, 'malformed', connection.receive)
            connection.socket.sendall(b'\xff' * 4)
            self.assertRaisesRegex(QueryError, '1 MiB', connection.receive)

    def test_watchers_are_limited_and_a_dead_one_frees_its_slot(self):
        def connect():
            with contextlib.suppress(QueryError):
                return Connection(node.pid)
        node = self.start()
        for _ in range(2):
            with contextlib.ExitStack() as stack:
                for _ in range(16):
                    stack.enter_context(soon(connect)).send('doctor', duration_ms=LONG_MS)
                self.refused('16 watchers', node.pid)

    def test_a_watched_node_stops_and_starts_again(self):
        for kind in 'threads', 'driven':
            node = self.start(HOST, kind)
            watcher = self.watch(node)
            waiting, partial, deaf = (self.enterContext(Connection(node.pid)) for _ in range(3))
            waiting.send('doctor', duration_ms=LONG_MS)
            partial.socket.sendall(b'\0\0')
            deaf.socket.settimeout(0.2)
            with contextlib.suppress(TimeoutError):
                while True:
                    deaf.send('overview')
            self.assertLess(watcher.query('overview')['watching_cpu_ns'], watcher.query('overview')['watching_cpu_ns'])
            tell(node, 'stop')
            soon(lambda: not {'engset-query', 'engset-socket', MARK} & set(threads(node.pid)) and not listener(node.pid))
            self.assertRaisesRegex(Lost, 'has ended', watcher.query, 'overview')
            self.assertRaisesRegex(Lost, 'has no node', watcher.query, 'overview')
            tell(node, 'start')
            self.assertEqual(watcher.query('overview')['os_pid'], node.pid)


if __name__ == '__main__':
    runner.main(sys.argv[5:])
