"""test_service.py BUILD CLASS - a running service whose database is locked, refuses writes, is replaced, or is behind a pooler."""
import contextlib
import json
import os
import select
import shutil
import signal
import sqlite3
import sys
import unittest
from subprocess import PIPE

from conformance import BUILD, HERE, PROGRAMS

sys.path.append(str(HERE.parents[1] / 'support'))
import os_process
import postgres
import runner
from nodes import NodeCase


class Service(NodeCase):
    ENGSET = BUILD / 'src/cli/engset'

    def start(self, address):
        self.node = self.spawn(PROGRAMS / 'counter', '-', address, stdin=PIPE, stdout=PIPE)

    def stop(self):
        self.node.communicate(timeout=self.patience_s)

    def send(self, key):
        print(key, file=self.node.stdin, flush=True)

    def receive(self):
        """Returns the count, or the text of the error."""
        line = self.node.stdout.readline().strip()
        return int(line) if line.isdigit() else line

    def call(self, key):
        self.send(key)
        return self.receive()

    def await_count(self, key, count):
        self.soon(lambda: self.call('?' + key) == count)

    def await_error(self, key, part):
        self.soon(lambda: part in str(self.call(key)))

    def status(self):
        return json.loads(self.engset('services', self.node.pid, '--json'))['services'][0]


class Sqlite(Service):
    def setUp(self):
        super().setUp()
        self.file = self.home / 'state.db'

    def sql(self, script):
        with contextlib.closing(sqlite3.connect(self.file, timeout=self.patience_s)) as database:
            database.executescript(script)

    def test_it_logs_where_its_rows_are_and_that_it_has_created_the_tables(self):
        for count in 1, 2:
            self.start(self.file)
            self.assertEqual(self.call('a'), count)
            self.stop()
        self.assertEqual(self.log().count(f'has created its tables in {self.file}'), 1)
        self.assertEqual(self.log().count(f'its rows are in {self.file}'), 2)

    def test_a_file_that_has_lost_its_name_takes_no_writes_and_has_all_earlier_ones(self):
        self.start(self.file)
        self.assertEqual(self.call('a'), 1)
        moved = self.file.rename(self.home / 'moved')
        self.assertIsInstance(self.call('a'), str)
        self.await_error('a', 'is empty or gone')
        self.assertFalse(self.file.exists())
        for log in self.home.glob('state.db-wal'):
            log.unlink()
        moved.rename(self.file)
        self.await_count('a', 1)

    def test_a_removed_log_loses_no_write(self):
        self.start(self.file)
        self.assertEqual(self.call('a'), 1)
        os.unlink(f'{self.file}-wal')
        self.await_count('b', 0)
        self.assertEqual(self.call('a'), 2)
        self.node.kill()
        self.node.wait()
        self.start(self.file)
        self.assertEqual(self.call('?a'), 2)

    def test_another_file_is_refused_and_an_older_copy_is_loaded_again(self):
        for file in self.home / 'foreign', self.file:
            self.start(file)
            self.assertEqual(self.call('a'), 1)
            self.stop()
        shutil.copy(self.file, self.home / 'backup')
        self.start(self.file)
        self.assertEqual(self.call('a'), 2)
        (self.home / 'foreign').replace(self.file)
        self.await_error('b', 'is another store')
        (self.home / 'backup').replace(self.file)
        self.await_count('a', 1)
        self.soon(lambda: 'has gone back in time' in self.log())

    def test_the_tools_tell_when_writes_fail_but_not_of_one_bad_row(self):
        self.start(self.file)
        self.assertEqual(self.call('good'), 1)
        self.sql("CREATE TRIGGER t BEFORE INSERT ON engset_rows BEGIN SELECT RAISE(ABORT, 'no new rows'); END")
        for key in 'aaa':
            self.assertIn('no new rows', self.call(key))
        self.engset('services', self.node.pid, '--wait')
        for key in 'bc':
            self.assertIn('no new rows', self.call(key))
        metrics = self.engset('metrics', self.node.pid)
        for line in 'problem 1', 'commits_total 6', 'commit_failures_total 5', 'loads_total 6', 'load_failures_total 0':
            self.assertIn('engset_service_' + line.replace(' ', '{service="counters"} '), metrics)
        for name in 'load_seconds_total', 'commit_seconds_total':
            self.assertIn(f'engset_service_{name}{{service="counters"}} ', metrics)
        self.assertGreater(self.status()['commit_us'], 0)
        self.assertIn('its writes fail', ' '.join(self.engset('doctor', self.node.pid, status=None).split()))
        self.assertIn('error', self.engset('services', self.node.pid, '--wait', '--timeout', '1s', status=1))
        self.assertEqual(self.call('good'), 2)
        self.engset('services', self.node.pid, '--wait')

    def test_the_tools_tell_when_rows_cannot_be_read(self):
        self.start(self.file)
        self.assertEqual([self.call(key) for key in 'abc'], [1] * 3)
        self.stop()
        self.sql("UPDATE engset_rows SET state = x'00' WHERE service = 'counters'")
        self.start(self.file)
        for key in 'abc':
            self.assertIn('damaged', self.call(key))
        self.assertEqual(self.call('?new'), 0)
        self.assertIn('its loads fail: the row is damaged', self.status()['problem'])


class Postgres(Service):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(postgres.Server())

    def setUp(self):
        super().setUp()
        self.empty()

    def empty(self):
        self.server.ask('DROP SCHEMA public CASCADE; CREATE SCHEMA public')

    def dump(self):
        return os_process.output(self.server.programs / 'pg_dump', self.server.uri)

    def restore(self, dump):
        script = self.home / 'dump.sql'
        script.write_text('DROP SCHEMA public CASCADE; CREATE SCHEMA public;' + dump)
        os_process.run(self.server.programs / 'psql', '-Xq1f', script, self.server.uri)

    def test_it_finds_its_tables_in_a_later_schema_and_says_so(self):
        self.server.ask('CREATE SCHEMA IF NOT EXISTS staging')
        for count, options in (1, ''), (2, '?options=-csearch_path%3Dstaging,public'):
            self.start(self.server.uri + options)
            self.assertEqual(self.call('a'), count)
            self.stop()
        self.assertEqual(self.log().count('has created its tables in the schema "public"'), 1)
        self.assertEqual(self.log().count('its rows are in the schema "public" of the database "postgres"'), 2)

    def test_an_empty_database_is_refused_and_a_restored_one_is_loaded_again(self):
        self.start(self.server.uri)
        self.assertEqual([self.call(key) for key in 'abcdefgh'], [1] * 8)
        dump = self.dump()
        self.assertEqual([self.call(key) for key in 'abcdefgh'], [2] * 8)
        self.server.ask('TRUNCATE engset_services, engset_fences, engset_rows')
        self.assertIn('is empty or gone', self.call('?new'))
        self.empty()
        self.await_error('a', 'is empty or gone')
        self.assertEqual(self.server.ask("SELECT to_regclass('engset_rows')"), '')
        self.restore(dump)
        for key in 'abcdefgh':
            self.await_count(key, 1)
        self.soon(lambda: 'has gone back in time' in self.log())

    def test_a_call_waits_for_a_lock_and_the_service_has_no_problem(self):
        self.start(self.server.uri + '?options=-clog_lock_waits%3Don%20-cdeadlock_timeout%3D100ms')
        for count, (lock, key) in enumerate([('engset_rows IN SHARE MODE', 'a'), ('engset_fences IN EXCLUSIVE MODE', 'a')], 1):
            self.assertEqual(self.call('?a'), count - 1)
            self.check_lock(lock, key, count)
        self.check_lock('engset_rows', 'not loaded', 1)

    def check_lock(self, lock, key, count):
        def timeouts():
            return (self.server.folder / 'log').read_text().count('still waiting for')
        with self.spawn(self.server.programs / 'psql', '-XAtq', self.server.uri, stdin=PIPE, stdout=PIPE) as psql:
            print(f'BEGIN; LOCK {lock}; SELECT 1;', file=psql.stdin, flush=True)
            psql.stdout.readline()
            before = timeouts()
            self.send(key)
            self.soon(lambda: timeouts() >= before + 2)  # a second attempt
            self.assertFalse(self.status()['is_store_failing'])
            psql.communicate('ROLLBACK')
        self.assertEqual(self.receive(), count)

    def test_a_role_without_rights_on_the_rows_does_not_pass_for_healthy(self):
        self.start(self.server.uri)
        self.assertEqual(self.call('a'), 1)
        self.stop()
        self.server.ask(f"CREATE USER reader PASSWORD '{self.server.password}'; GRANT USAGE ON SCHEMA public TO reader;"
                        'GRANT ALL ON engset_format, engset_services, engset_fences TO reader; GRANT SELECT ON engset_rows TO reader')
        self.start(self.server.uri_of('reader'))
        self.await_error('?a', 'grant SELECT, INSERT and UPDATE on engset_rows')
        self.assertTrue(self.status()['is_store_failing'])

    def test_no_read_shows_a_commit_that_no_standby_has(self):
        self.start(self.server.uri)
        self.assertEqual(self.call('a'), 1)
        self.server.require_standby()
        self.addCleanup(self.server.require_standby, '')
        for key in 'a', '?a':
            self.send(key)
            self.soon(lambda: self.server.cancel_waiting_commits() or select.select([self.node.stdout], [], [], 0)[0])
            self.assertRegex(str(self.receive()), 'no synchronous standby|no answer from')
        self.server.require_standby('')
        self.await_count('a', 2)


@unittest.skipUnless(postgres.PGBOUNCER, 'pgbouncer is not installed')
class Pooled(Service):
    def setUp(self):
        super().setUp()
        self.server = self.enterContext(postgres.Server())

    def test_it_works_in_transaction_mode_and_leaves_no_setting(self):
        self.server.ask('ALTER ROLE shop SET default_transaction_isolation = serializable')
        pooler = self.enterContext(postgres.Pooler(self.server, 'transaction', size=1))
        settings = "SELECT name, setting FROM pg_settings WHERE name NOT LIKE 'plpgsql.%'"  # they appear with that language
        before = pooler.ask(settings)
        self.start(pooler.uri)
        self.await_count('a', 0)
        self.assertEqual([self.call(key) for key in 'abcdefgha'], [1] * 8 + [2])
        self.assertEqual(pooler.ask(settings), before)

    def test_another_server_behind_an_open_connection_takes_no_write(self):
        """The two have the same fence, and the same version of the row."""
        with postgres.Standby(self.server) as other:
            other.promote()
            pooler = self.enterContext(postgres.Pooler(self.server, 'transaction'))
            for uri in other.uri, pooler.uri:
                self.start(uri)
                self.await_count('a', 0)
                self.assertEqual(self.call('a'), 1)
            other.stop()
            self.server.stop()
            other.port, other.uri = self.server.port, self.server.uri
            other.start()
            self.await_error('a', 'is another store')
            self.assertEqual(other.ask("SELECT version FROM engset_rows WHERE service = 'counters'"), '1')

    def test_a_commit_that_waits_for_a_standby_is_cancelled_when_its_node_has_given_up(self):
        pooler = self.enterContext(postgres.Pooler(self.server, 'transaction', size=8))
        self.start(pooler.uri)
        self.await_count('a', 0)
        self.server.require_standby()
        self.assertIn('no answer from', self.call('a'))
        self.soon(lambda: 'canceling wait for synchronous replication' in (self.server.folder / 'log').read_text())
        self.server.stop(signal.SIGQUIT)


if __name__ == '__main__':
    if sys.argv[2] != 'Sqlite' and not postgres.INITDB:
        runner.skip('postgresql is not installed')
    runner.main(sys.argv[2:])
