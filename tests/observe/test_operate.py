"""test_operate.py ENGSET OPERATED [TEST]... - looking changes nothing; the log level; tables, sockets and functions."""
import fcntl
import json
import os
import resource
import socket
import sys
import tempfile
import time
import unittest

from support import PATIENCE_S, Connection, Node, QueryError, soon, threads
import os_process
import procfs
import runner

ENGSET, OPERATED = (os.path.abspath(sys.argv.pop(1)) for _ in range(2))


class Case(unittest.TestCase):
    def start(self, scene, **options):
        home = self.enterContext(tempfile.TemporaryDirectory())
        self.node = self.enterContext(Node(OPERATED, scene, cwd=home, env={**os.environ, 'ES_LOG_LEVEL': 'notice'}, **options))
        self.query = self.enterContext(Connection(self.node.pid)).query

    def text(self, *words, status=0):
        done = self.node.engset(ENGSET, *words)
        self.assertEqual(done.returncode, status, done)
        return done.stdout + done.stderr

    def json(self, *words):
        return json.loads(self.text(*words, '--json'))

    def call(self, term, process='control'):
        return self.query('call', process=process, term=term, timeout_ms=1000 * PATIENCE_S)['reply']

    def row(self, name):
        """The filter also matches other processes by the name of their function."""
        row, = (each for each in self.query('processes', filter=name)['processes'] if each['name'] == name)
        return row


class Looking(Case):
    def inspect_until_it_ends(self, pid):
        with self.assertRaisesRegex(QueryError, 'no process|has ended'):
            soon(lambda: not self.query('process', process=pid))

    def test_inspect_does_not_keep_a_server_alive(self):
        self.start('idle')
        soon(lambda: self.query('process', process='session')['behaviour_state'] == 'touch')
        self.inspect_until_it_ends(self.call('touch', 'session'))

    def test_inspect_does_not_keep_an_entity_alive(self):
        self.start('idle')
        self.inspect_until_it_ends(self.call('touch'))

    def test_an_idle_server_is_not_shown_in_its_callback(self):
        self.start('idle')
        soon(lambda: not self.query('process', process='session')['has_stack'])
        self.assertRegex(self.text('inspect', 'session'), r'stack +none.*\n +callback +session_call')

    def test_a_message_restarts_the_time_of_a_wait_only_if_it_ends_the_wait(self):
        self.start('waits')
        for name in 'sleeper', 'writer', 'caller', 'napper':
            soon(lambda: (row := self.row(name))['state'] in ('waiting', 'hibernated') and row['state_ms'] > 1500)
            before, sent = self.row(name), time.monotonic()
            self.query('send', process=name, term='touch')
            soon(lambda: (row := self.row(name))['reductions'] > before['reductions'] and row['state'] in ('waiting', 'hibernated'))
            if name == 'napper':
                self.assertLess(self.row(name)['state_ms'], 1000 + 1000 * (time.monotonic() - sent))
            else:
                self.assertGreater(self.row(name)['state_ms'], before['state_ms'], name)

    def test_the_node_sleeps_again_after_inspect(self):
        def is_quiet():
            """A thread that spins is runnable all the time, also on a busy machine."""
            return all(status['State'].startswith('S') for _ in range(5) for status in procfs.threads(self.node.pid))
        self.start('waits')
        soon(is_quiet)
        for name in 'sleeper', 'writer', 'caller', 'napper':
            self.text('inspect', name)
            soon(is_quiet)
            soon(lambda: self.row(name)['reductions'] == self.query('process', process=name)['reductions'] == self.row(name)['reductions'])

    def test_nothing_is_missing_after_the_main_thread_has_ended(self):
        self.start('no_main')
        soon(lambda: procfs.status(self.node.pid)['State'].startswith('Z'))
        self.assertEqual(self.query('sockets', filter='control')['matched'], 2)
        self.assertRegex(os_process.run(ENGSET, 'ps', status=None).stderr, rf'{self.node.pid} +/')
        self.assertGreater(self.query('overview')['descriptors'], 4)
        self.assertGreater(self.query('overview')['resident_bytes'], 0)
        self.assertRegex(self.text('inspect', 'control'), r'control_serve at\s+\S*operated.c:\d+')

    def test_a_descriptor_past_the_limit_does_not_count_against_it(self):
        high = fcntl.fcntl(1, fcntl.F_DUPFD, 200)
        self.addCleanup(os.close, high)
        self.start('resources', pass_fds=[high])
        for limit, past in (high + 1, 0), (high, 1):
            resource.prlimit(self.node.pid, resource.RLIMIT_NOFILE, (limit, limit))
            soon(lambda: self.query('overview')['descriptors'] == len(procfs.numbers(self.node.pid, 'fd')) - past)
        full = min(set(range(high)) - set(procfs.numbers(self.node.pid, 'fd')))
        resource.prlimit(self.node.pid, resource.RLIMIT_NOFILE, (full, full))
        self.assertEqual(self.query('overview')['descriptors'], full)

    def test_a_silent_port_mapper_is_named_with_the_node(self):
        with socket.create_server(('127.0.0.1', 0)) as mapper, tempfile.TemporaryDirectory() as home:
            port = mapper.getsockname()[1]
            done = os_process.run(ENGSET, 'ps', 'shop', status=None, env={**os.environ, 'HOME': home, 'ERL_EPMD_PORT': str(port)})
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, 'shop@127.0.0.1 .*port mapper .*does not answer')


class Log(Case):
    def infos(self):
        return [event['text'] for event in self.query('log', after=0, limit=2000)['events'] if event['level'] == 'info']

    def test_the_ring_overwrites_only_its_oldest_events(self):
        self.start('resources')
        self.call('{level, 6}')
        logged = []
        for count, size in [(300, 10)] * 5 + [(7, 1900)] * 60 + [(300, 250)] * 5:
            self.call(f'{{lines, {count}, {size}}}')
            logged += [f'{n} ' + chr(97 + n % 26) * (n * 577 % size) for n in range(len(logged), len(logged) + count)]
            kept = self.infos()
            self.assertEqual(kept, logged[-len(kept):])
            if sum(map(len, kept)) < 100000:
                self.assertGreaterEqual(len(kept), min(len(logged), 950))

    def test_a_level_lasts_for_its_time(self):
        self.start('resources')
        self.call('{lines, 1, 1}')
        self.assertRegex(self.text('loglevel', 'debug'), r'^debug for (10m|9m).*, then notice\n$')
        self.call('{lines, 1, 1}')
        soon(lambda: 'log level debug for 600000 ms, asked by user' in self.node.log())
        self.text('loglevel', 'info', '--for', '100ms')
        soon(lambda: 'engset-level' not in threads(self.node.pid))
        self.call('{lines, 1, 1}')
        self.assertEqual(self.infos(), ['1 '])
        self.assertEqual(self.text('loglevel'), 'notice\n')

    def test_a_reset_keeps_a_level_that_the_program_has_set(self):
        self.start('resources')
        self.assertEqual(self.json('loglevel', 'error')['restored_level'], 'notice')
        self.assertEqual(self.text('loglevel', 'reset'), 'notice\n')
        self.text('loglevel', 'debug')
        self.call('{level, 4}')
        self.assertEqual(self.text('loglevel'), 'warning\n')
        self.assertEqual(self.text('loglevel', 'reset'), 'warning\n')

    def test_a_level_does_not_delay_the_stop(self):
        self.start('resources')
        self.text('loglevel', 'debug', '--for', '24h')
        self.node.stdin.close()
        self.assertEqual(self.node.wait(PATIENCE_S), 0)

    def test_a_wrong_request_changes_nothing(self):
        self.start('resources')
        for line, cause in {'loud': 'one of debug', '--for 1s': 'needs a level', 'reset --for 1s': 'needs a level', 'info --for 25h': 'needs a time'}.items():
            self.assertIn(cause, self.text('loglevel', *line.split(), status=2))
        for level, for_ms in ('loud', 100000), ('debug', 1 << 62), ('debug', 'long'):
            self.assertRaises(QueryError, self.query, 'log_level', level=level, for_ms=for_ms)
        self.assertEqual(self.text('loglevel'), 'notice\n')


class Lists(Case):
    def test_tables_are_sorted_filtered_and_cut(self):
        self.start('resources')
        self.assertRegex(self.text('tables'), r'\nlarge +set +private +1 +1.0 MiB +control\nmany +set +protected +100 ')
        self.assertRegex(self.text('tables', '--sort', 'size', '--limit', '1'), r'OWNER\nmany .*\n1 of 2 tables')
        self.assertEqual([self.json('tables', word)['matched'] for word in ('MAN', 'control', 'nothing')], [1, 2, 0])

    def test_sockets_have_owners_states_and_queues(self):
        theirs, ours = socket.socketpair()
        with theirs, ours, socket.create_server(('127.0.0.1', 0)) as server, socket.create_connection(server.getsockname()) as client:
            name = f'operated\0{os.getpid()}'
            theirs.bind('\0' + name)
            ours.send(b'12345')
            server.accept()[0].close()
            self.start('resources', pass_fds=[theirs.fileno(), client.fileno()])
            self.assertRegex(self.text('sockets'), rf'OWNER\n *\d+ +unix connected +@operated@{os.getpid()} +- +5 +0 +-\n')
            row, = soon(lambda: self.json('sockets', 'close_wait')['sockets'])
            self.assertEqual(row['remote'], f'127.0.0.1:{server.getsockname()[1]}')
        udp, tcp = self.json('sockets', 'control')['sockets']
        self.assertEqual((udp['protocol'], tcp['state'], tcp['owner']['name']), ('udp', 'listening', 'control'))
        with socket.create_connection(tuple(tcp['local'].split(':'))):
            soon(lambda: self.json('sockets', tcp['local'])['sockets'][0]['receive_queue'] == 1)

    def test_a_crowd_is_counted_by_function_and_folded_with_its_ids(self):
        self.start('crowd')
        self.assertRegex(self.text('ps', '--by-function'), r'^COUNT .*\n5,000 +cart_server\(\) .*\n +3 +sleeper\(\) ')
        soon(lambda: self.json('ps', '--by-function', '--sort', 'mailbox', '--limit', '1')['functions'][0]['messages'] == 3)
        self.assertEqual(self.json('ps', '--by-function', 'sleep')['function_count'], 1)
        self.assertIn('needs --by-function', self.text('ps', '--sort', 'count', status=2))
        self.assertIn('excludes --by-function', self.text('ps', '--by-function', '--sort', 'pid', status=2))
        self.assertIn('5,000: c0 ... c4999', self.text('tree'))
        self.assertIn('a\ufffdb', [row['name'] for row in self.json('ps', 'sleeper')['processes']])


if __name__ == '__main__':
    runner.main()
