#!/usr/bin/env python3
"""test_history.py BUILD - clients append to 1,000 entities on three real nodes and a PostgreSQL, while all of these fail.

Each fault happens once; with ES_ROUNDS_DIVISOR=1 they go on for five minutes. ES_TEST_SEED repeats their order.
The node d is only a client. node.c records the calls of all nodes, and checks them."""
import ctypes
import mmap
import os
import pathlib
import random
import re
import shutil
import signal
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parents[1] / 'support'), str(HERE.parents[1] / 'upgrade')]
import lease
import postgres
from network import Network
from release_node import PATIENCE_S, Node, compiled, main
import os_process
import runner

LISTED, ALL = 'abc', 'abcd'
TIMEOUT_MS = 3000
FAULTS_S = 300 / int(os.environ.get('ES_ROUNDS_DIVISOR', 100))
SEED = int(os.environ.get('ES_TEST_SEED') or random.randrange(1 << 30))


class Shared(ctypes.Structure):
    """The beginning of struct shared in node.c."""
    _fields_ = [(name, ctypes.c_uint32) for name in ('callers', 'timeout_ms', 'unknown', 'answered', 'not_done')]


class History(Node):
    lease_ms = lease.LEASES_MS[0]

    def setUp(self):
        super().setUp()
        self.database = self.enterContext(postgres.Server())
        self.network = Network(ALL)
        self.env['ERL_EPMD_PORT'] = str(self.network.mappers['operator'])
        with open(self.home / 'history', 'w+b') as file:
            file.truncate(ctypes.sizeof(Shared))
            self.shared = Shared.from_buffer(mmap.mmap(file.fileno(), 0))
        for version in 1, 2:
            self.build(version, str(HERE / 'node.c'))
        self.version, self.nodes = 1, {}
        for name in ALL:
            shutil.copytree(self.home / 'app', self.home / name)
            self.launch(name)
        for name in LISTED:
            self.await_vote(name)

    def launch(self, name):
        self.nodes[name] = self.run_release(name, '--name', f'{name}@127.0.0.1', '--set', f'app.lease_ms={self.lease_ms}',
                                            '--set', f'app.database=<<"{self.database.uri}">>', version=self.version,
                                            env={**self.env, 'ERL_EPMD_PORT': str(self.network.mappers[name])})

    def end(self, name, how):
        self.assertEqual(self.nodes[name].stop(how), 0 if how == signal.SIGTERM else -how, self.log())
        self.soon(lambda: name not in self.network.registered)

    def await_vote(self, name):
        self.engset('services', f'{name}@127.0.0.1', '--wait', '--timeout', '50s')

    def call(self, name, request, server='driver'):
        return os_process.run(compiled('ask.c', package='engset'), f'{name}@127.0.0.1', server, request, str(3000 * PATIENCE_S), env=self.env,
                              timeout=None).stdout.strip()

    def await_shards(self, name):
        """A fault of a node without shards would prove little."""
        self.soon(lambda: re.search(r'\bheld ?=> ?[1-9]\d', self.call(name, 'status', 'service/lists')))

    def await_all_entities(self):
        self.assertEqual(self.call('d', 'read_all'), 'true', self.log())

    def await_answers(self):
        goal = self.shared.answered + 50
        self.soon(lambda: self.shared.answered >= goal)

    def start_calls(self, names, timeout_ms):
        self.shared.timeout_ms = timeout_ms
        self.shared.callers = sum(1 << ALL.index(name) for name in names)
        self.await_answers()

    def stop_calls(self):
        self.shared.callers = 0
        self.soon(lambda: all(self.call(name, 'pending') == '0' for name in ALL))
        print(f'{self.shared.answered} calls answered, {self.shared.not_done} not done, {self.shared.unknown} unknown', flush=True)

    def check_history(self):
        if self.call('d', 'check') != 'true':
            raise lease.Unsafe(self.log())

    def kill_node(self, name):
        start = time.monotonic()
        self.end(name, signal.SIGKILL)
        self.await_all_entities()
        print(f'all entities have answered {time.monotonic() - start:.1f} s after SIGKILL')
        self.launch(name)

    def pause(self, name):
        self.nodes[name].send_signal(signal.SIGSTOP)
        self.await_all_entities()
        self.await_answers()
        self.nodes[name].send_signal(signal.SIGCONT)

    def cut_off(self, name):
        """The node still reaches the database, and its clients still call."""
        self.network.connected[name].clear()
        self.await_all_entities()
        self.await_answers()
        self.network.connected[name].set()

    def drain(self, name):
        """A node that has not heard from the others for a lease refuses a drain, or undoes it."""
        def is_drained():
            printed = self.engset('drain', f'{name}@127.0.0.1', '--timeout', '15s', status=None)
            return 'this node is drained' in printed and 'error:' not in printed
        self.soon(is_drained)
        self.await_answers()
        self.engset('drain', f'{name}@127.0.0.1', '--undo')

    def upgrade(self, name):
        self.version = 3 - self.version
        self.engset('upgrade', f'{name}@127.0.0.1', str(self.version), '--all')
        self.engset('promote', f'{name}@127.0.0.1', str(self.version), '--all')

    def crash_database(self, _):
        refused = self.shared.not_done
        self.database.stop(signal.SIGQUIT)
        self.soon(lambda: self.shared.not_done > refused)
        self.database.start()

    def test_no_answered_write_is_lost_and_no_read_is_stale(self):
        print(f'ES_TEST_SEED={SEED}')
        draw = random.Random(SEED)
        faults = [self.kill_node, self.pause, self.cut_off, self.drain, self.upgrade, self.crash_database]
        self.start_calls(ALL, TIMEOUT_MS)
        start = time.monotonic()
        while time.monotonic() - start < FAULTS_S:
            for fault in draw.sample(faults, len(faults)):
                name = draw.choice(LISTED)
                self.await_shards(name)
                print(f'{time.monotonic() - start:5.1f} s: {fault.__name__} {name}', flush=True)
                fault(name)
                self.await_vote(name)
                self.await_answers()
        self.stop_calls()
        for name in LISTED:  # so that the check reads the database
            self.end(name, signal.SIGKILL)
        for name in LISTED:
            self.launch(name)
        self.check_history()

    @lease.must_last
    def test_a_rolling_restart_fails_no_call(self):
        self.start_calls('d', 1000 * PATIENCE_S)
        for name in LISTED:
            self.await_shards(name)
            self.end(name, signal.SIGTERM)
            self.launch(name)
            self.await_vote(name)
            self.await_answers()
        self.stop_calls()
        self.check_history()
        self.assertEqual((self.shared.not_done, self.shared.unknown), (0, 0), self.log())

    @lease.must_last
    def test_an_upgrade_by_restart_fails_no_call(self):
        self.start_calls('d', 1000 * PATIENCE_S)
        self.await_shards('b')
        self.upgrade_by_restart('b@127.0.0.1', '2')
        self.await_vote('b')
        self.await_shards('b')
        self.await_answers()
        self.stop_calls()
        self.check_history()
        self.assertEqual((self.shared.not_done, self.shared.unknown), (0, 0), self.log())


if __name__ == '__main__':
    if not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    main()
