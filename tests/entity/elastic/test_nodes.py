#!/usr/bin/env python3
"""test_nodes.py BUILD - real elastic members join, leave and fail, and so does their PostgreSQL.

The simulated tests beside this file have the bounds in time. These print what they have taken. With ES_ROUNDS_DIVISOR=1 the history
takes ten minutes, and each failover runs five times. ES_TEST_SEED repeats the order of the faults."""
import contextlib
import itertools
import os
import random
import re
import signal
import string
import sys
import time

from members import IS_LONG, PATIENCE_S, Members, main
import lease
import os_process
import postgres
import runner

TIMEOUT_MS = 3000
HISTORY_S = 600 if IS_LONG else 0
FAILOVERS = 5 if IS_LONG else 1
SEED = int(os.environ.get('ES_TEST_SEED') or random.randrange(1 << 30))


@contextlib.contextmanager
def timed(test, what):
    start = time.monotonic()
    yield
    print(f'{what}: {(time.monotonic() - start) * 1000 / test.lease_ms:.2f} leases of {test.lease_ms} ms', flush=True)


class Size(Members):
    @lease.must_last
    def test_growing_shrinking_and_renaming_fail_no_call(self):
        self.start_database()
        for names in 'a', 'abc', 'abcde', 'abc', 'abcf', 'bcf', 'f':
            new = [name for name in names if name not in self.nodes]
            self.join(new)
            for name in sorted(set(self.nodes) - set(names)):
                self.leave(name)
            with timed(self, f'balance of {names}'):
                self.await_balance(names)
            self.start_calls(new, 1000 * PATIENCE_S)
        self.stop_calls()
        self.check_history('f')
        self.assert_no_call_failed()
        self.assertNotIn('was evicted', self.log())


class Failures(Members):
    def test_any_survivor_takes_over_and_a_lone_member_restarts(self):
        self.start_database()
        self.join('abcde')
        self.await_balance('abcde')
        self.start_calls('e', TIMEOUT_MS)
        for names in 'a', 'bcd':
            for name in names:
                self.leave(name, signal.SIGKILL)
            with timed(self, f'all keys after SIGKILL of {names}'):
                self.await_all_entities('e')
        self.soon(lambda: self.status('e', 'evictions') >= 4)
        self.stop_calls()
        for how in signal.SIGTERM, signal.SIGKILL:
            self.leave('e', how)
            with timed(self, f'all keys after {how.name} and a start'):
                self.launch('e')
                self.check_history('e')


class Outages(Members):
    flags = ('-DWITH_SERVICE',)

    def test_a_quick_restart_of_the_database_reopens_nothing(self):
        self.lease_ms = 10000
        self.start_database()
        self.join('ab')
        self.await_balance('ab')
        self.soon(lambda: self.shared.copies == 1)
        number = max(self.status(name, 'number') for name in 'ab')
        timeline = self.map_timeline()
        with timed(self, 'the restart'):
            self.database.stop()
            self.database.start()
        self.soon(lambda: self.map_timeline() != timeline)
        self.await_all_entities('a')
        self.assertEqual([self.status(name, 'number') for name in 'ab'], [number, number], self.log())
        self.assertEqual(self.shared.copies, 1, self.log())

    def map_timeline(self):
        return self.database.ask("SELECT substring(state FROM 10 FOR 8) FROM engset_rows WHERE service = 'lists/members' AND key = 'map'")


class Upgrades(Members):
    versions = [1, 2]
    flags = ('-DWITH_SERVICE',)

    def seat_count(self):
        """Each join adds to the order in a seat."""
        return self.database.ask("SELECT max(get_byte(state, 27)) FROM engset_rows WHERE service = 'lists/members' AND key LIKE 'seat%'")

    @lease.must_last
    def test_a_live_upgrade_keeps_the_seat_and_a_restart_leaves_it(self):
        self.start_database()
        self.join('a')
        self.soon(lambda: self.shared.copy_node == ord('a'))
        self.join('b')
        self.await_balance('ab')
        self.start_calls('b', 1000 * PATIENCE_S)
        self.engset('upgrade', 'b@127.0.0.1', 2)
        self.assertEqual(self.seat_count(), '2')
        self.upgrade_by_restart('a@127.0.0.1', 2)
        self.soon(lambda: self.seat_count() == '3')
        self.await_balance('ba')
        self.await_answers()
        self.stop_calls()
        self.check_history('b')
        self.assert_no_call_failed()
        self.assertEqual((self.shared.copy_node, self.shared.overlaps), (ord('b'), 0))
        self.assertNotIn('was evicted', self.log())


class CartsPooler(postgres.Pooler):
    """It knows the role without CREATE, and can be led to another server."""

    def create(self):
        super().create()
        (self.folder / 'users').write_text(f'"shop" "{self.password}"\n"carts" "{self.password}"\n')

    def lead_to(self, server):
        self.server = server
        self.create()
        self.process.send_signal(signal.SIGHUP)


class Failover(Members):
    """Each node has a PgBouncer of its own, and a role without CREATE. The node a has the service first."""
    flags = ('-DWITH_SERVICE',)

    def start_behind_poolers(self, *options):
        self.start_database(*options)
        standby = self.enterContext(postgres.Standby(self.database))
        self.launch('a')
        self.leave('a')
        self.database.ask('REVOKE ALL ON DATABASE postgres FROM PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC')
        self.follow('Run under a role without CREATE')
        self.poolers = {name: self.enterContext(CartsPooler(self.database, 'transaction', 4)) for name in 'ab'}
        self.addresses = {name: pooler.uri_of('carts') for name, pooler in self.poolers.items()}
        self.join('a')
        self.soon(lambda: self.shared.copy_node == ord('a'))
        self.join('b')
        return standby

    def repeat(self, scenario):
        for run in range(FAILOVERS):
            if run > 0:
                self.doCleanups()
                self.setUp()
            scenario()
            self.assertEqual(self.shared.overlaps, 0, self.log())

    def promote_a_standby_that_has_missed_a_move(self):
        """The node a reaches the new server first, where it is still the owner."""
        standby = self.start_behind_poolers()
        self.await_balance('ab')
        standby.await_answer("SELECT count(*) FROM engset_rows WHERE service = 'single/members' AND get_byte(state, 9) = 1 AND key LIKE 'seat%'", '2')
        standby.stop()
        self.drain('a')
        self.soon(lambda: self.shared.copy_node == ord('b'))
        self.drain('a', '--undo')
        standby.options = '-c', 'primary_conninfo='
        standby.start()
        self.database.stop(signal.SIGQUIT)
        standby.promote()
        self.poolers['a'].lead_to(standby)
        self.soon(lambda: self.shared.copy_node == ord('a'))
        self.poolers['b'].lead_to(standby)
        self.await_ready('b')
        self.await_all_entities('b')

    def cancel_the_waits_of_a_former_primary(self):
        """The node a stays on that server, whose commits become visible and are not confirmed."""
        standby = self.start_behind_poolers('-c', 'synchronous_standby_names=*')
        standby.promote()
        self.enterContext(postgres.Standby(standby))
        self.poolers['b'].lead_to(standby)

        def has_moved():
            self.database.cancel_waiting_commits()
            return self.shared.copy_node == ord('b') and self.status('b', 'held') == 64
        self.soon(has_moved)
        self.assertEqual(self.status('a', 'held'), 0)

    def test_a_standby_that_has_missed_a_move_gives_no_second_copy(self):
        self.repeat(self.promote_a_standby_that_has_missed_a_move)

    def test_a_former_primary_without_its_standby_renews_no_lease(self):
        self.repeat(self.cancel_the_waits_of_a_former_primary)


class Twenty(Members):
    @lease.must_last
    def test_twenty_members_share_a_pool_of_ten_and_three_are_drained(self):
        names = string.ascii_lowercase[:20]
        self.start_database()
        self.address = self.enterContext(postgres.Pooler(self.database, 'transaction', 10)).uri
        self.env['ES_SCHEDULERS'] = '1'
        self.join(names, '--set', 'app.connections=1')
        self.await_balance(names)
        self.start_calls(names[-3:], 1000 * PATIENCE_S)
        for name in names[:3]:
            self.drain(name)
        with timed(self, 'balance after the drains'):
            self.await_balance(names[3:])
        self.await_answers()
        self.stop_calls()
        self.check_history(names[-1])
        self.assert_no_call_failed()


class Departure(Members):
    """Counts the bytes that the other nodes send each other when one stops. The long lease makes renewals rare."""
    flags = ('-DWITH_OVERLAP',)

    def received(self):
        """{addresses: bytes} of the nodes' sockets, other than those to the database."""
        listing = os_process.run('ss', '-HOtinp', 'state', 'established', f'not dport = :{self.database.port}').stdout
        pids = {str(node.pid) for node in self.nodes.values()}
        found = re.findall(r'^\d+ +\d+ +(\S+ +\S+) .*pid=(\d+).* bytes_received:(\d+)', listing, re.M)
        return {tuple(addresses.split()): int(size) for addresses, pid, size in found if pid in pids}

    def await_rest(self):
        """Returns the counters when a second has brought only the probes of the connections for votes."""
        while True:
            before = self.received()
            time.sleep(1)
            after = self.received()
            if all(size - before.get(key, 0) <= 32 for key, size in after.items()):
                return after

    def measure(self, count):
        names = ['abcdefgh'[number % 8] * (1 + number // 8) for number in range(count)]
        self.join([name for name in names if name not in self.nodes], '--set', 'app.connections=1')
        before = self.await_rest()
        self.leave(names[0])
        after = self.await_rest()
        self.assertEqual(self.status(names[1], 'unheld'), 0)
        size = sum(size - before.get(key, 0) for key, size in after.items())
        print(f'one of {count} nodes has left: {size} bytes', flush=True)
        return size

    def test_the_traffic_grows_at_most_with_the_square_of_the_cluster(self):
        runner.need('ss')
        self.start_database()
        self.join('a')  # only the first start on a database waits for 1.5 leases
        self.leave('a')
        self.lease_ms, self.env['ES_SCHEDULERS'] = 600000, '1'
        small, large = self.measure(8), self.measure(32)
        self.assertLessEqual(large / (31 * 30), 1.1 * small / (7 * 6))


class History(Members):
    """The URI names two ports. The primary and its synchronous standby change places at each failover. The node z stays."""
    flags = ('-DWITH_BANK',)

    def add_node(self, _):
        name = next(name for name in self.names if name not in self.nodes)
        self.join(name)
        self.start_calls(name, TIMEOUT_MS)

    def replace_node(self, name):
        self.add_node(None)
        self.leave(name)

    def kill_node(self, name):
        self.leave(name, signal.SIGKILL)
        self.add_node(None)

    def pause_node(self, name):
        self.nodes[name].send_signal(signal.SIGSTOP)
        self.await_all_entities('z')
        self.await_answers()
        self.nodes[name].send_signal(signal.SIGCONT)

    def drain_node(self, name):
        self.drain(name)
        self.await_answers()
        self.drain(name, '--undo')

    def restart_database(self, _):
        self.database.stop(self.draw.choice([signal.SIGINT, signal.SIGQUIT]))
        self.database.start()

    def fail_over(self, _):
        old = self.database
        old.stop(signal.SIGQUIT)
        self.standby.promote()
        old.remove()
        self.database = self.standby
        self.standby = self.enterContext(postgres.Standby(self.database, old.port))

    def unsent_count(self):
        return int(self.database.ask('SELECT count(*) FROM engset_extras WHERE due_ms > 0'))

    def test_no_write_is_lost_no_read_is_stale_and_each_message_takes_effect_once(self):
        print(f'ES_TEST_SEED={SEED}')
        self.draw, self.names = random.Random(SEED), itertools.cycle(string.ascii_lowercase[:-1])
        self.start_database('-c', 'synchronous_standby_names=*')
        self.standby = self.enterContext(postgres.Standby(self.database))
        self.address = self.database.uri_of(ports=[self.database.port, self.standby.port])
        self.join('zab')
        self.shared.pays = 1
        self.start_calls('zab', TIMEOUT_MS)
        faults = [self.replace_node, self.kill_node, self.pause_node, self.drain_node, self.restart_database, self.fail_over]
        start = time.monotonic()
        while True:
            for fault in self.draw.sample(faults, len(faults)):
                self.await_balance(sorted(self.nodes))
                name = self.draw.choice(sorted(set(self.nodes) - {'z'}))
                print(f'{time.monotonic() - start:5.1f} s: {fault.__name__} {name}', flush=True)
                fault(name)
                self.await_answers()
            if time.monotonic() - start > HISTORY_S:
                break
        self.stop_calls()
        while count := self.unsent_count():
            self.soon(lambda: self.unsent_count() < count)
        for name in list(self.nodes):  # a new node has no entity in memory
            self.leave(name, signal.SIGKILL)
        self.join('z')
        self.check_history('z')
        print(f'{self.shared.paid} payments')
        self.assertGreater(self.shared.paid, 0)
        self.assertEqual(self.call('z', 'sum'), '0')


class HistoryWithOverlap(History):
    flags = (*History.flags, '-DWITH_OVERLAP')


if __name__ == '__main__':
    if {'Failover', 'Twenty'} & set(sys.argv[2:]) and not postgres.PGBOUNCER:
        runner.skip('PgBouncer is not installed')
    main()
