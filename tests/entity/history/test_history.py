#!/usr/bin/env python3
"""test_history.py BUILD - clients append to 1,000 entities on three real nodes and a PostgreSQL, while all of these fail.

Each fault happens once. With ES_ROUNDS_DIVISOR=1 they go on for five minutes in each test, and the tests of a standby and of a
pooler have the faults of the nodes too. ES_TEST_SEED repeats their order."""
import contextlib
import os
import random
import signal
import sys
import time
from subprocess import PIPE

from cluster import ALL, CALLS_PER_S, LISTED, PATIENCE_S, TIMEOUT_MS, Cluster, main
import lease
import postgres
import runner

DIVISOR = int(os.environ.get('ES_ROUNDS_DIVISOR', 100))
FAULTS_S = 300 / DIVISOR
IS_LONG = DIVISOR == 1
SEED = int(os.environ.get('ES_TEST_SEED') or random.randrange(1 << 30))


class Faults(Cluster):
    """A fault gets the name of a node that has shards, and returns when it is over."""
    versions = [1, 2]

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

    def node_faults(self):
        return [self.kill_node, self.pause, self.cut_off, self.drain, self.upgrade]

    def inject(self, faults):
        print(f'ES_TEST_SEED={SEED}')
        draw = random.Random(SEED)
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


class History(Faults):
    def test_no_answered_write_is_lost_and_no_read_is_stale(self):
        self.start_with_database()
        self.inject([*self.node_faults(), self.crash_database, self.cut_from_database])
        self.check_stored_history()

    @lease.must_last
    def test_a_rolling_restart_fails_no_call(self):
        self.start_with_database()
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
        self.start_with_database()
        self.start_calls('d', 1000 * PATIENCE_S)
        self.await_shards('b')
        self.upgrade_by_restart('b@127.0.0.1', '2')
        self.await_vote('b')
        self.await_shards('b')
        self.await_answers()
        self.stop_calls()
        self.check_history()
        self.assertEqual((self.shared.not_done, self.shared.unknown), (0, 0), self.log())


class Replicas(Cluster):
    """Two nodes without `nodes` share the database, as in a rolling deployment. Each runs the entities that it calls."""

    def start_replica(self, name):
        self.launch(name, '--set', 'app.nodes=[]')
        self.await_vote(name)

    def test_no_answered_write_is_lost_and_no_read_is_stale(self):
        self.database = self.enterContext(postgres.Server())
        self.addresses = dict.fromkeys('ab', self.database.uri)
        for name in 'ab':
            self.start_replica(name)
        self.start_calls('ab', TIMEOUT_MS)
        start = time.monotonic()
        while time.monotonic() - start < FAULTS_S:
            for name, how in ('a', signal.SIGTERM), ('b', signal.SIGKILL):
                for _ in range(3):
                    self.await_answers()
                self.end(name, how)
                self.start_replica(name)
        self.await_answers()
        self.stop_calls()
        for name in 'ab':
            self.assertEqual(self.call(name, 'check'), 'true', self.log())


class Standby(Faults):
    """The URI names two ports. The primary and its synchronous standby change places at each failover."""

    def promote(self):
        """The new primary commits nothing until it has a standby, too."""
        old = self.database
        self.standby.promote()
        old.remove()
        self.database = self.standby
        self.standby = self.enterContext(postgres.Standby(self.database, old.port))

    def fail_over(self, _):
        self.database.stop(signal.SIGQUIT)
        self.promote()

    def fail_over_after(self, end_waits):
        """The standby is away, so the failover loses each commit from then on. `end_waits()` makes these visible on the primary."""
        self.standby.stop()
        self.database.await_answer("SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'", 't')
        end_waits()
        goal = self.outcomes() + 2 * CALLS_PER_S * len(ALL)

        def have_calls_ended():
            self.database.cancel_waiting_commits()
            return self.outcomes() >= goal
        self.soon(have_calls_ended)
        self.database.stop(signal.SIGQUIT)
        self.standby.start()
        self.promote()

    def fail_over_after_cancels(self, _):
        self.fail_over_after(lambda: self.soon(self.database.cancel_waiting_commits))

    def fail_over_after_crash(self, name):
        self.fail_over_after(lambda: self.crash_database(name))

    def test_a_promoted_standby_has_each_answered_write(self):
        self.database = self.enterContext(postgres.Server(('-c', 'synchronous_standby_names=*')))
        self.standby = self.enterContext(postgres.Standby(self.database))
        self.start_nodes(lambda _: self.database.uri_of(ports=[self.database.port, self.standby.port]))
        more = [*self.node_faults(), self.fail_over_after_crash] if IS_LONG else []
        self.inject([self.fail_over, self.fail_over_after_cancels, *more])
        self.check_stored_history()


class Pooler(Faults):
    """All connections of the nodes share two of the server."""

    def kill_pooler(self, _):
        refused = self.shared.not_done
        self.pooler.stop()
        self.soon(lambda: self.shared.not_done > refused)
        self.pooler.start()

    def settings_left(self):
        """Each open transaction keeps one connection of the pool, so all are asked.

        PgBouncer itself sets a few for each client. transaction_isolation keeps its source, but each transaction resets its value."""
        query = ("BEGIN; SELECT string_agg(name, ' ') FROM pg_settings WHERE source = 'session' AND name NOT IN"
                 " ('application_name', 'client_encoding', 'DateStyle', 'TimeZone', 'standard_conforming_strings', 'transaction_isolation');")
        names = []
        with contextlib.ExitStack() as clients:
            for _ in range(self.pooler.size):
                client = self.spawn(self.pooler.programs / 'psql', '-XAtq', '-v', 'ON_ERROR_STOP=1', self.pooler.uri, stdin=PIPE, stdout=PIPE)
                clients.callback(client.communicate, timeout=PATIENCE_S)
                print(query, file=client.stdin, flush=True)
                line = client.stdout.readline()
                self.assertTrue(line, self.log())
                names += line.split()
        return names

    def test_transaction_pooling_loses_no_write_and_leaves_no_setting(self):
        self.database = self.enterContext(postgres.Server())
        self.pooler = self.enterContext(postgres.Pooler(self.database, 'transaction'))
        self.start_nodes(lambda _: self.pooler.uri)
        more = [*self.node_faults(), self.crash_database] if IS_LONG else [self.pause]
        self.inject([self.kill_pooler, *more])
        self.check_history()
        self.assertEqual(self.settings_left(), [])
        if IS_LONG:
            self.check_stored_history()


if __name__ == '__main__':
    if 'Pooler' in sys.argv[2:] and not postgres.PGBOUNCER:
        runner.skip('PgBouncer is not installed')
    main()
