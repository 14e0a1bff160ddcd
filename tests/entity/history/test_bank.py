#!/usr/bin/env python3
"""test_bank.py BUILD - accounts on three real nodes pay each other, while their version changes and PostgreSQL goes back in time.

Each fault happens once. With ES_ROUNDS_DIVISOR=1 they continue for five minutes."""
import contextlib
import os
import random
import re
import signal
import time

from cluster import LISTED, Cluster, main
import postgres
from ports import reserve_port

DURATION_S = 300 if os.environ.get('ES_ROUNDS_DIVISOR') == '1' else 0
AS_OPERATOR = '--name', 'operator@127.0.0.1'
SPOIL_MARK = "UPDATE engset_fences SET fence = 4611686018427387903 WHERE service = 'left' AND abs(shard) > 1000000"


class Bank(Cluster):
    """The node d pays. The URI of `self.database` names the port of its next copy, too."""
    module, service = 'bank_node.c', 'left'
    lease_ms = 2000
    other = None  # the database of the service `right`, if that has its own

    def launch(self, name, *arguments):
        self.env['RIGHT_DATABASE'] = self.other.uri if self.other else self.addresses[name]
        super().launch(name, '--trial-seconds', 'never', '--operator', 'operator@127.0.0.1', *arguments)

    def start_bank(self):
        self.database = self.enterContext(postgres.Server())
        self.spare_port = reserve_port()
        self.start_nodes(lambda _: self.database.uri_of(ports=[self.database.port, self.spare_port]))
        self.start_payments()

    def start_payments(self):
        self.call('d', '{pay, true}')
        self.await_payments()

    def await_payments(self):
        goal = int(self.call('d', 'paid')) + 30
        self.soon(lambda: int(self.call('d', 'paid')) >= goal)

    def pending(self):
        servers = filter(None, [self.database, self.other])
        return sum(int(server.ask('SELECT count(*) FROM engset_extras WHERE due_ms > 0')) for server in servers)

    def final_sum(self):
        print(f"{self.call('d', '{pay, false}')} payments", flush=True)
        while count := self.pending():
            self.soon(lambda: self.pending() < count)
        self.soon(lambda: self.call('d', 'sum') != 'error')
        return int(self.call('d', 'sum'))

    def promoted_copy(self):
        """The old primary has committed further payments."""
        copy = self.enterContext(postgres.Standby(self.database, self.spare_port))
        copy.promote()
        self.await_payments()
        return copy

    def replace_database(self, copy):
        self.database.stop(signal.SIGQUIT)
        self.database.remove()
        self.spare_port, self.database = self.database.port, copy

    def fail_over(self):
        """For a while the nodes are connected to both servers."""
        copy = self.promoted_copy()
        victims = self.database.ask("SELECT pid FROM pg_stat_activity WHERE query LIKE '%engset%' AND pid <> pg_backend_pid()").split()
        self.database.process.send_signal(signal.SIGTERM)  # it serves its clients, and accepts no new one
        for pid in victims[::2]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGTERM)
        self.await_payments()
        self.replace_database(copy)
        self.await_payments()

    def restore(self):
        copy = self.promoted_copy()
        for name in LISTED:
            self.end(name, signal.SIGKILL)
        self.replace_database(copy)
        for name in LISTED:
            self.launch(name)
        self.await_payments()


class OneDatabase(Bank):
    versions = [1, 2]

    def upgrade(self, name, version):
        self.engset('upgrade', f'{name}@127.0.0.1', version, '--again', *AS_OPERATOR, '--timeout', 60)

    def test_the_sum_survives_changes_of_version_failovers_and_restores(self):
        self.start_bank()
        until = time.monotonic() + DURATION_S
        while True:
            name = random.choice(LISTED)
            self.await_shards(name)
            self.upgrade(name, 2)
            self.soon(lambda: 'bonus' in self.log())
            self.await_payments()
            self.fail_over()
            self.soon(lambda: 'has gone back in time' in self.log())
            self.upgrade(name, 1)
            self.restore()
            if time.monotonic() > until:
                break
        for name in LISTED:
            self.upgrade(name, 2)
        self.assertEqual(self.final_sum(), 0)
        self.check_that_an_unchanged_state_is_not_written()

    def check_that_an_unchanged_state_is_not_written(self):
        """The procedure is first made that of 0.4.0. A payment changes its sender's state twice."""
        def log_bytes():
            return int(self.database.ask("SELECT pg_current_wal_lsn() - '0/0'"))
        self.database.ask("DO $$ BEGIN EXECUTE replace(pg_get_functiondef('engset_write_2'::regproc), 'coalesce(states[i], state)', 'states[i]'); END $$")
        ballast = random.randbytes(50_000).hex()
        self.soon(lambda: self.call('a', f'{{call, large, <<"{ballast}">>, 30000}}', 'service/left/host') == '{ok,ok}')
        self.database.ask('ALTER SYSTEM SET full_page_writes = off')
        self.database.ask('ALTER SYSTEM SET autovacuum = off')
        self.database.ask('SELECT pg_reload_conf()')
        self.database.ask('CHECKPOINT')
        before = log_bytes()
        self.soon(lambda: self.call('a', '{call, large, {pay, right, 1, 1}, 30000}', 'service/left/host') == '{ok,ok}')
        self.assertEqual(self.final_sum(), 0)
        self.assertLess(log_bytes() - before, 5 * len(ballast))  # it would be written eight times


class TwoAddresses(Bank):
    def launch(self, name, *arguments):
        self.env['RIGHT_DATABASE'] = self.addresses[name] + '?application_name=right'
        Cluster.launch(self, name, '--operator', 'operator@127.0.0.1', *arguments)

    def test_marks_that_do_not_match_stop_delivery_within_one_database(self):
        """They come apart if the two services use different servers for a while."""
        self.start_bank()
        self.assertEqual(self.final_sum(), 0)
        self.database.stop()
        self.database.start()
        self.assertEqual(self.database.ask(SPOIL_MARK), 'UPDATE 1')
        self.start_payments()
        self.soon(lambda: re.search('is retried.*from different times', self.log()))
        self.engset('entities', 'a@127.0.0.1', 'left', '--resume', 'right', '--timeout', '60s', *AS_OPERATOR)
        self.assertEqual(self.final_sum(), 0)


class TwoDatabases(Bank):
    def test_a_failover_of_one_stops_delivery_until_the_operator_resumes_it(self):
        self.other = self.enterContext(postgres.Server())
        self.start_bank()
        self.assertEqual(self.final_sum(), 0)
        self.start_payments()
        copy = self.promoted_copy()
        self.assertEqual(self.final_sum(), 0)
        self.assertNotIn('from different times', self.log())
        self.replace_database(copy)
        self.start_payments()
        self.soon(lambda: 'engset entities NODE left --resume right' in self.log())
        self.assertRegex(self.engset('entities', 'b@127.0.0.1', 'left', '--pending', '--timeout', '60s', *AS_OPERATOR), r'unsent messages: [1-9].*<<"right">>')
        self.engset('entities', 'a@127.0.0.1', 'left', '--resume', 'right', '--timeout', '60s', *AS_OPERATOR)
        wrong_sum = self.final_sum()
        self.start_payments()
        self.assertEqual(self.final_sum(), wrong_sum)


if __name__ == '__main__':
    main()
