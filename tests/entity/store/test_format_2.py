"""test_format_2.py BUILD CLASS - `migrate`, extras, deletion and listing of a store, and their part of docs/clusters/stores.md."""
import ast
import contextlib
import itertools
import os
import pathlib
import re
import select
import shutil
import signal
import socket
import sqlite3
import sys
import tempfile
import unittest
from subprocess import PIPE

import conformance
from conformance import FENCED, HERE, LIMIT_S, OK, PROGRAMS, REFUSED, REPLACED, Driver, Failure

ROOT = HERE.parents[2]
sys.path.append(str(ROOT / 'tests/support'))
import os_process
import postgres
import runner
from os_process import Child
from waiting import soon

OLD_KEY = b'b\0\3old'  # of format_1.*.sql
BIG = 1 << 40
ROWS = 5000
EXECUTE = b'E\0\0\0\t\0\0\0\0\0'  # the message of the protocol


def sample(format_number, store):
    return (HERE / f'format_{format_number}.{store}.sql').read_text()


def run_sqlite(file, script):
    with contextlib.closing(sqlite3.connect(file)) as database:
        database.executescript(script)


class Format2(conformance.Connections):
    """A subclass also has OBJECTS, REFUSE_EXTRAS, .ask() for one value, and .count_objects()."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def migrated(self, **how):
        store = self.holder(**how)
        store.call('migrate')
        return store

    def whole_format(self):
        """Of the sample of format 1. Checks that it is one format or the other, and that it can be migrated."""
        found = self.ask('SELECT shards FROM engset_services'), self.count_objects()
        self.assertIn(found, [('4', 0), ('-4', self.OBJECTS)])
        store = self.open()
        version, _, data = store.load_2(OLD_KEY)[0]
        self.assertEqual((version, data), (2, b'' if found[1] else None))
        store.call('migrate')
        self.assertEqual(store.write(OLD_KEY, 2, 3, b'1', b'x', fence=2), OK)
        store.close()
        return 2 if found[1] else 1

    def assert_sample_goes_on(self):
        output = os_process.output(PROGRAMS / 'sample', 'read', self.address, encoding='utf-8')
        self.assertIn('sender=89 receiver=11\n', output)

    def test_a_migration_concerns_one_service_and_can_be_repeated(self):
        store, other = self.holder(), self.holder(service='carts')
        store.commit((0, 1, b'a', 0, b'1'))
        self.assertEqual(store.load_2(b'a', b'b'), [(1, b'1', None), (0, b'', None)])
        self.assertEqual(self.count_objects(), 0)
        for _ in range(2):
            store.call('migrate')
            self.assertEqual(store.load_2(b'a', b'b'), [(1, b'1', b''), (0, b'', b'')])
        self.assertEqual(other.commit((0, 1, b'a', 0, b'2')), [OK])
        self.assertEqual(other.load_2(b'a'), [(1, b'2', None)])
        self.assertEqual(self.ask('SELECT service FROM engset_services WHERE shards = -4'), 'counters')
        self.assertEqual(self.ask('SELECT format FROM engset_format'), '1')
        store.close()
        self.assertRaisesRegex(Failure, r'ES_EINVAL.* has 4 shards .* set \.shards = 4', self.open, shards=8)
        self.assertEqual(self.open().load_2(b'a'), [(1, b'1', b'')])

    def test_an_extra_is_written_kept_and_removed_with_or_without_its_row(self):
        store, other = self.migrated(), self.migrated(service="o'brien%s$migrate$ä\\")
        other.write(b'a', 0, 1, b'other', b'other', 3)
        version = 0
        for next_version, state, data, due_ms, stored, times in [(BIG, b'1', b'x', 5, b'x', [5]),
                                                                 (BIG + 1, b'2', None, 9, b'x', [5]),
                                                                 (0, b'', None, 0, b'x', [5]),
                                                                 (0, b'', b'y', BIG, b'y', [BIG]),
                                                                 (7, b'3', b'z', 0, b'z', []),
                                                                 (8, b'4', b'', 5, b'', []),
                                                                 (0, b'', b'w', 6, b'w', [6]),
                                                                 (0, b'', b'', 0, b'', [])]:
            self.assertEqual(store.write(b'a', version, next_version, state, data, due_ms), OK)
            self.assertEqual(store.load_2(b'a'), [(next_version, state, stored)])
            self.assertEqual(store.list_due(), [(time, b'a') for time in times])
            version = next_version
        self.assertEqual(self.ask('SELECT count(*) FROM engset_extras'), '1')
        self.assertEqual(other.load_2(b'a'), [(1, b'other', b'other')])

    def test_another_fence_or_version_leaves_row_and_extra(self):
        store = self.migrated()
        store.write(b'a', 0, 5, b'1', b'x', 1)
        for version, next_version, data in itertools.product((0, 4, 5), (0, 6), (b'', b'y')):
            self.assertEqual(store.write(b'a', version, next_version, b'2', data, 2, fence=2), FENCED)
            if version != 5:
                self.assertEqual(store.write(b'a', version, next_version, b'2', data, 2), REPLACED)
        self.assertEqual([store.write(b'b', 5, next_version, b'2', b'y', 2) for next_version in (0, 6)], [REPLACED] * 2)
        self.assertEqual(store.load_2(b'a', b'b'), [(5, b'1', b'x'), (0, b'', b'')])

    def test_an_extra_that_the_database_refuses_takes_only_its_row_along(self):
        store = self.migrated()
        self.sql(self.REFUSE_EXTRAS)
        rows = [(0, 1, key, 0, b'1', 1, 1, 0, key) for key in (b'a', b'bad', b'c')]
        self.assertEqual(store.call('commit2', *itertools.chain(*rows)), [OK, REFUSED, OK])
        self.assertEqual(store.load_2(b'a', b'bad', b'c'), [(1, b'1', b'a'), (0, b'', b''), (1, b'1', b'c')])

    def test_a_connection_follows_the_format_that_others_set(self):
        store = self.holder()
        self.assertEqual(store.load_2(b'a'), [(0, b'', None)])
        self.migrated(service='carts').write(b'a', 0, 0, data=b'x')
        self.sql("UPDATE engset_extras SET service = 'counters'; UPDATE engset_services SET shards = -4")
        self.assertEqual(store.load_2(b'a'), [(0, b'', b'x')])
        self.sql('UPDATE engset_services SET shards = 4')
        self.assertEqual(store.load_2(b'a'), [(0, b'', None)])
        self.assertEqual([store.write(b'a', 0, 1, b'1', b'y', fence=2), store.write(b'a', 1, 2, b'1', b'y')], [FENCED, REPLACED])
        self.assertEqual(store.write(b'a', 0, 1, b'1', b'y'), REFUSED)
        self.assertIn('no longer has format 2', store.detail)
        self.assertRaisesRegex(Failure, 'has format 1, but rows in engset_extras: see docs/clusters/stores.md', store.call, 'migrate')
        self.sql('DROP TABLE engset_extras')
        store = self.open()
        self.assertEqual(store.load_2(b'a'), [(0, b'', None)])
        store.call('migrate')
        self.assertEqual(store.write(b'a', 0, 1, b'1', b'y'), OK)

    def test_loads_and_pages_stop_behind_large_rows_and_extras(self):
        store, large = self.migrated(), bytes(2 << 20)
        store.write(b'a', 0, 0, data=large)
        for key in b'b', b'c', b'd':
            store.write(key, 0, 1, large)
        store.write(b'e', 0, 0, data=b'x')
        self.assertTrue(store.load_2(b'a', b'b', b'e', b'c') == [(0, b'', large), (1, large, b''), 'ES_EFULL', 'ES_EFULL'])
        self.assertEqual([[row[0] for row in store.list(after)] for after in (b'', b'c', b'd')], [[b'b', b'c'], [b'd'], []])

    def test_rows_are_listed_in_the_order_of_their_bytes_without_a_migration(self):
        store, keys = self.holder(), [b'\xff', b'a\0', b'a', b'\0', b'B', b"',%s", b'\x80', b'ab']
        self.holder(service='d').commit((0, 1, b'b', 0, b'other'))
        self.assertEqual(store.list(), [])
        store.commit(*((i % 4, 1, key, 0, key) for i, key in enumerate(keys)))
        rows = [(key, 1, key) for key in sorted(keys)]
        self.assertEqual(store.list(), rows)
        self.assertEqual([store.list(row[0], 2) for row in rows], [rows[i + 1:i + 3] for i in range(len(rows))])
        self.sql('UPDATE engset_rows SET version = 0 WHERE length(key) = 4')
        self.assertEqual(store.list(), [rows[0], (b"',%s", REFUSED), *rows[2:]])
        self.assertEqual(self.count_objects(), 0)

    def test_times_are_listed_by_shard_and_in_order(self):
        store, times = self.migrated(), [(1, b'z'), (5, b'a'), (5, b'a\0'), (5, b'\xff'), (2**63 - 1, b'b')]
        for due_ms, key in [*reversed(times), (0, b'never')]:
            store.write(key, 0, 0, data=b'x', due_ms=due_ms, shard=1)
        store.write(b'other', 0, 0, data=b'x', due_ms=3, shard=2)
        self.assertEqual([store.list_due(shard) for shard in range(3)], [[], times, [(3, b'other')]])
        self.assertEqual([store.list_due(1, after, 2) for after in times], [times[i + 1:i + 3] for i in range(len(times))])

    def test_a_service_goes_on_with_a_database_of_format_2(self):
        self.sql(sample(2, self.STORE))
        self.assert_sample_goes_on()


class Sqlite(Format2, unittest.TestCase):
    STORE = 'sqlite'
    OBJECTS = 2
    REFUSE_EXTRAS = "CREATE TRIGGER t AFTER INSERT ON engset_extras WHEN length(new.data) = 3 BEGIN SELECT RAISE(FAIL, 'no'); END"

    def setUp(self):
        super().setUp()
        self.address = self.folder / 'state.db'

    def sql(self, script):
        run_sqlite(self.address, script)

    def ask(self, query):
        with contextlib.closing(sqlite3.connect(self.address)) as database:
            return '\n'.join(str(row[0]) for row in database.execute(query))

    def count_objects(self):
        return int(self.ask("SELECT count(*) FROM sqlite_master WHERE name LIKE 'engset_extras%'"))

    def test_a_migration_that_is_killed_at_any_write_or_sync_leaves_one_format(self):
        formats = set()
        for step in itertools.count(1):
            self.address = self.folder / f'{step}.db'
            self.sql(sample(1, 'sqlite'))
            store = self.open()
            store.call('die', step)
            store.send('migrate')
            answer = store.process.stdout.readline()
            store.kill()
            if answer:
                break
            formats.add(self.whole_format())
        self.assertEqual(self.whole_format(), 2)
        self.assertEqual(formats, {1, 2})

    def test_a_migration_that_gets_no_lock_says_so(self):
        store = self.holder()
        store.call('timeout', 0)
        with contextlib.closing(sqlite3.connect(self.address)) as database:
            database.execute('BEGIN IMMEDIATE')
            self.assertRaisesRegex(Failure, 'ES_ETAKEN', store.call, 'migrate')

    def test_the_file_keeps_nothing_of_a_deleted_row(self):
        store = self.migrated()
        store.write(b'secret key', 0, 1, b'secret' * 10000, b'secret', 1)
        store.write(b'secret key', 1, 2, b'secret')
        store.write(b'secret key', 2, 0, data=b'')
        store.close()
        self.assertEqual([file.name for file in self.folder.iterdir() if b'secret' in file.read_bytes()], [])

    def test_the_last_page_costs_no_more_than_the_first(self):
        """It counts SQLite's instructions, without statistics and with those of one row."""
        source = (ROOT / 'src/stores/sqlite_schema.h').read_text()
        self.migrated().write(b'\0', 0, 1, b'', b'x', 1)
        database = self.enterContext(contextlib.closing(sqlite3.connect(self.address)))
        database.executescript(f"""ANALYZE;
            WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {ROWS})
              INSERT INTO engset_rows SELECT 'counters', CAST(printf('%05d', i) AS BLOB), 1, x'' FROM n;
            INSERT OR IGNORE INTO engset_extras SELECT service, key, 0, 1, x'00' FROM engset_rows""")
        steps = []
        database.set_progress_handler(lambda: steps.append(1), 1)
        for script in '', 'DELETE FROM sqlite_stat1; ANALYZE sqlite_master':
            database.executescript(script)
            for (name, arguments), after in itertools.product([('LIST', ()), ('LIST_DUE', (0, 1))], [b'', b'%05d' % (ROWS - 10)]):
                query = ast.literal_eval('(' + re.search(rf'\[{name}\] =(.*?"),\n', source, re.S)[1] + ')')
                steps.clear()
                self.assertEqual(len(database.execute(query, ('counters', after, *arguments)).fetchmany(5)), 5)
                self.assertLess(len(steps), ROWS / 10, name)


class OnPostgres(Format2):
    STORE = 'postgres'
    OBJECTS = 3
    REFUSE_EXTRAS = 'ALTER TABLE engset_extras ADD CHECK (length(data) <> 3)'

    @classmethod
    def setUpClass(cls):
        options = '--synchronous_commit=off', '--wal_writer_delay=10s', '--default_transaction_isolation=serializable', '--autovacuum=off'
        cls.server = cls.enterClassContext(postgres.Server(options))
        cls.address = cls.server.uri

    def setUp(self):
        super().setUp()
        self.empty()

    def empty(self):
        self.sql('DROP SCHEMA public CASCADE; CREATE SCHEMA public')

    def sql(self, script):
        return self.server.ask(script)

    ask = sql

    def count_objects(self):
        return int(self.ask("SELECT num_nonnulls(to_regclass('engset_extras'), to_regclass('engset_extras_due'), to_regproc('engset_write_2'))"))

    @contextlib.contextmanager
    def transaction(self, statement):
        with Child(self.server.programs / 'psql', '-XAtq', self.server.uri, stdin=PIPE, stdout=PIPE) as psql:
            print(f'BEGIN; {statement}; SELECT 1;', file=psql.stdin, flush=True)
            psql.stdout.readline()
            yield
            psql.communicate('ROLLBACK')

    def test_nodes_migrate_at_the_same_time(self):
        """One that has waited too long for the others is told so, and tries again."""
        nodes = [(self.open(service=service), service) for service in 'aabbc']
        with self.transaction(f"SELECT pg_advisory_xact_lock({int.from_bytes(b'engset', 'big')})"):
            for node, _ in nodes:
                node.send('migrate')
            soon(lambda: self.ask('SELECT count(*) > 1 FROM pg_locks WHERE NOT granted') == 't' or
                 select.select([node.process.stdout for node, _ in nodes], [], [], 0)[0])
        answers = [(node.process.stdout.readline(), service) for node, service in nodes]
        for answer, service in answers:
            if not answer.startswith(OK):
                self.assertRegex(answer, 'ES_ETAKEN')
                self.open(service=service).call('migrate')
        self.assertEqual([node.load_2(b'a') for node in map(self.open, 'abc')], [[(0, b'', b'')]] * 3)

    def test_a_migration_waits_for_no_write_of_another_service(self):
        first, second = self.holder(), self.holder(service='carts')
        with self.transaction('LOCK engset_rows, engset_fences, engset_services IN ROW EXCLUSIVE MODE'):
            first.call('migrate')
        with self.transaction('LOCK engset_extras IN ROW EXCLUSIVE MODE'):
            second.call('migrate')

    def test_each_call_says_when_it_gets_no_lock(self):
        store = self.migrated()
        store.write(b'a', 0, 1, b'1', b'x')
        with self.transaction('UPDATE engset_extras SET due_ms = 1'):
            self.assertEqual(store.write(b'a', 1, 2, b'2', b'y'), 'ES_ETAKEN')
        calls = {self.open(): call for call in [('migrate',), ('load2', b'a'), ('list', b'', 1), ('due', 0, 0, b'', 1)]}
        with self.transaction('LOCK engset_rows, engset_extras'):
            for node, call in calls.items():
                self.assertRaisesRegex(Failure, 'ES_ETAKEN.*lock timeout', node.call, *call)
        self.assertEqual(store.load_2(b'a'), [(1, b'1', b'x')])

    def test_a_migration_or_a_write_that_no_standby_has_confirmed_is_unknown(self):
        """Also a migration that finds the service migrated."""
        calls = {self.holder(): ('migrate',), self.open(): ('migrate',), self.open(): ('commit2', 0, 1, b'a', 0, b'', 0, 1, 1, b'x')}
        self.server.require_standby()
        self.addCleanup(self.server.require_standby, '')
        for store, call in calls.items():
            store.send(*call)
            soon(lambda: self.server.cancel_waiting_commits() or select.select([store.process.stdout], [], [], 0)[0])
            self.assertRaisesRegex(Failure, 'ES_ECLOSED.*no synchronous standby', store.receive)

    def test_another_store_behind_the_connection_is_not_migrated(self):
        store = self.holder()
        self.sql('UPDATE engset_fences SET fence = 1 WHERE shard = -1')
        self.assertRaisesRegex(Failure, 'another store', store.call, 'migrate')
        self.assertEqual(self.count_objects(), 0)


class Postgres(OnPostgres, unittest.TestCase):
    def follow(self, heading):
        """Runs the commands of a section of the page."""
        page = (ROOT / 'docs/clusters/stores.md').read_text()
        commands = re.search(rf'^## {heading}\n.*?^```sh\n(.*?)^```', page, re.S | re.M)[1]
        env = {**os.environ, 'DATABASE': self.address, 'PASSWORD': self.server.password, 'PATH': f'{self.server.programs}:{os.environ["PATH"]}'}
        shutil.copy(ROOT / 'docs/clusters/format-2.sql', self.folder)
        os_process.run('sh', '-ec', commands, env=env, cwd=self.folder)

    @contextlib.contextmanager
    def relayed(self):
        """Yields an open store, its two sockets, and a function that relays a call and returns what the store has sent."""
        store = Driver(self.STORE)
        with socket.create_server(('127.0.0.1', 0)) as proxy, socket.create_connection(('127.0.0.1', self.server.port)) as server:
            store.send('open', 'counters', 4, self.server.uri_of(ports=[proxy.getsockname()[1]]) + '?sslmode=disable&gssencmode=disable')
            with proxy.accept()[0] as client:
                def relay():
                    sent = b''
                    while (ready := select.select([store.process.stdout, client, server], [], [], LIMIT_S)[0][0]) in (client, server):
                        received = ready.recv(65536)
                        (server if ready is client else client).sendall(received)
                        sent += received if ready is client else b''
                    store.receive()
                    return sent
                try:
                    relay()
                    yield store, client, server, relay
                finally:
                    store.kill()

    def await_no_node(self):
        self.server.await_answer("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'engset'", '0')

    def test_a_migration_is_one_message_and_a_kill_of_its_node_leaves_one_format(self):
        for unsent, expected in (1 << 20, 1), (1, 1), (0, 2):
            self.empty()
            self.sql(sample(1, 'postgres'))
            with self.relayed() as (store, client, server, _):
                store.send('migrate')
                header = client.recv(5, socket.MSG_WAITALL)
                message = header + client.recv(int.from_bytes(header[1:], 'big') - 4, socket.MSG_WAITALL)
                server.sendall(message[:max(len(message) - unsent, 0)])
                if not unsent:  # it commits, although the node hears nothing
                    self.server.await_answer('SELECT shards FROM engset_services', '-4')
            self.await_no_node()
            self.assertEqual(self.whole_format(), expected)

    def test_a_session_that_ends_at_any_statement_of_a_migration_leaves_format_1(self):
        body = "BEGIN IF nextval('steps') = 0 THEN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); END IF;"
        self.sql(sample(1, 'postgres') + f"""CREATE SEQUENCE steps MINVALUE -99 START 1;
            CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ {body} RETURN new; END $$;
            CREATE FUNCTION g() RETURNS event_trigger LANGUAGE plpgsql AS $$ {body} END $$;
            CREATE TRIGGER a AFTER UPDATE ON engset_services FOR EACH ROW EXECUTE FUNCTION f();
            CREATE CONSTRAINT TRIGGER at_commit AFTER UPDATE ON engset_services INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION f();
            CREATE EVENT TRIGGER e ON ddl_command_end WHEN TAG IN ('CREATE TABLE', 'CREATE INDEX', 'CREATE PROCEDURE') EXECUTE FUNCTION g()""")
        for step in range(self.OBJECTS + 2):
            self.sql(f"SELECT setval('steps', {-step}, false)")
            self.assertRaisesRegex(Failure, 'terminating connection', self.open().call, 'migrate')
            self.await_no_node()
            self.assertEqual((self.ask('SELECT shards FROM engset_services'), self.count_objects()), ('4', 0))
        self.assertEqual(self.whole_format(), 1)

    def test_a_load_is_one_query_but_for_the_first_after_a_migration(self):
        other = self.holder()
        with self.relayed() as (store, _, _, relay):
            def queries():
                """Returns how many the server executes, and how many it parses."""
                store.send('load2', b'a')
                sent = relay()
                return sent.count(EXECUTE), sent.count(b'engset_rows')
            self.assertEqual([queries(), queries()], [(1, 1), (1, 0)])
            other.call('migrate')
            self.assertEqual([queries(), queries()], [(2, 1), (1, 0)])

    def test_the_server_parses_only_the_first_write_of_each_format(self):
        other = self.holder()
        with self.relayed() as (store, _, _, relay):
            def parses(*call):
                store.send(*call)
                return relay().count(b'CALL')
            self.assertEqual([parses('commit', 0, 1, key, 0, b'1') for key in (b'a', b'b')], [1, 0])
            other.call('migrate')
            self.assertEqual([parses('commit2', 0, 1, key, 1, b'2', 2, 1, 0, b'x') for key in (b'a', b'b')], [1, 0])
        self.assertEqual(other.load_2(b'a', b'b'), [(2, b'2', b'x')] * 2)

    def test_a_migration_survives_a_crash(self):
        self.migrated()
        self.server.stop(signal.SIGQUIT)
        self.server.start()
        self.assertEqual(self.open().load_2(b'a'), [(0, b'', b'')])

    def test_the_objects_go_into_the_schema_of_the_tables(self):
        self.open()
        self.sql('CREATE SCHEMA first')
        self.addCleanup(self.sql, 'DROP SCHEMA first CASCADE')
        self.migrated(address=self.address + '?options=-csearch_path%3Dfirst,public')
        self.assertEqual(self.count_objects(), self.OBJECTS)

    def test_a_listing_reads_each_row_once_whatever_the_statistics_say(self):
        fill = ("INSERT INTO engset_rows SELECT 'counters', int4send(i), 1, '' FROM generate_series({0}, {1}) i;"
                "INSERT INTO engset_extras SELECT 'counters', int4send(i), 0, 1 + i % 2, 'x' FROM generate_series({0}, {1}) i;")
        read = ('SELECT (SELECT sum(seq_tup_read) FROM pg_stat_user_tables WHERE relname ~ {0}) +'
                ' (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE relname ~ {0})').format("'rows|extras'")
        for analyze in ('', ''), ('ANALYZE;', ''), ('', 'ANALYZE;'):
            with self.subTest(analyze):
                self.empty()
                store = self.migrated()
                self.sql(analyze[0] + fill.format(1, 1) + analyze[1] + fill.format(2, ROWS))
                self.assertEqual([store.call('walk', shard) for shard in (-1, 0)], [[str(ROWS)]] * 2)
                store.close()
                soon(lambda: int(self.ask(read)) >= 2 * ROWS)
                self.await_no_node()
                self.assertLess(int(self.ask(read)), 3 * ROWS)

    def test_the_page_creates_what_a_migration_creates(self):
        def schema():
            dump = os_process.output(self.server.programs / 'pg_dump', '--schema-only', self.address, encoding='utf-8')
            return [line for line in dump.splitlines() if not line.startswith('\\')]  # those have a random key
        self.migrated()
        expected = schema()
        self.empty()
        self.open()
        self.follow('Create the objects of format 2')
        self.assertEqual(schema(), expected)

    def test_a_role_without_create_is_led_to_the_page_and_needs_each_grant(self):
        address, refusal = self.server.uri_of('carts'), 'ES_EBUSY.*docs/clusters/stores.md.*permission denied'
        self.holder()
        self.follow('Run under a role without CREATE')
        self.assertRaisesRegex(Failure, refusal, self.open(address=address).call, 'migrate')
        self.follow('Create the objects of format 2')
        for right in ['DELETE ON engset_rows', 'EXECUTE ON PROCEDURE engset_write_2',
                      *(right + ' ON engset_extras' for right in ('SELECT', 'INSERT', 'UPDATE', 'DELETE'))]:
            self.follow('Grant the privileges for format 2')
            self.sql(f'REVOKE {right} FROM carts, PUBLIC')
            self.assertRaisesRegex(Failure, refusal, self.open(address=address).call, 'migrate')
        self.assertEqual(self.ask('SELECT shards FROM engset_services'), '4')
        self.follow('Grant the privileges for format 2')
        store = self.open(address=address)
        store.call('migrate')
        self.assertEqual([store.write(b'a', 0, 1, b'1', b'x', 1), store.write(b'a', 1, 0, data=b'')], [OK, OK])

    def test_the_page_removes_the_extras_that_a_restore_has_left(self):
        store, other = self.migrated(), self.migrated(service='carts')
        for each in store, other:
            each.write(b'a', 0, 0, data=b'x')
        self.sql("UPDATE engset_services SET shards = 4 WHERE service = 'counters'")
        self.follow('Restore a PostgreSQL dump')
        store.call('migrate')
        self.assertEqual([each.load_2(b'a') for each in (store, other)], [[(0, b'', b'')], [(0, b'', b'x')]])

    @unittest.skipUnless(shutil.which('sqlite3'), 'sqlite3 is not installed')
    def test_the_page_moves_a_file_of_format_2(self):
        run_sqlite(self.folder / 'carts.db', sample(2, 'sqlite') + 'UPDATE engset_fences SET fence = 7 WHERE shard >= 0')
        self.open(service='accounts').raise_fences(0, 1, 2, 3)
        self.follow('Create the objects of format 2')
        self.follow('Move from SQLite to PostgreSQL')
        self.assertEqual(self.ask('SELECT max(fence) FROM engset_fences WHERE shard >= 0'), '7')
        self.assert_sample_goes_on()


@unittest.skipUnless(postgres.PGBOUNCER, 'pgbouncer is not installed')
class Pooled(OnPostgres, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.pooler = cls.enterClassContext(postgres.Pooler(cls.server, 'transaction', size=3))
        cls.address = cls.pooler.uri

    def test_no_call_leaves_a_setting(self):
        pooler = self.enterContext(postgres.Pooler(self.server, 'transaction', size=1))
        settings = "SELECT name, setting FROM pg_settings WHERE name NOT LIKE 'plpgsql.%'"  # they appear with that language
        before = pooler.ask(settings)
        store = self.migrated(address=pooler.uri)
        store.write(b'a', 0, 1, b'1', b'x', 1)
        self.assertEqual([store.load_2(b'a'), store.list(), store.list_due()], [[(1, b'1', b'x')], [(b'a', 1, b'1')], [(1, b'a')]])
        self.assertEqual(pooler.ask(settings), before)


if __name__ == '__main__':
    if sys.argv[2] != 'Sqlite' and not postgres.INITDB:
        runner.skip('postgresql is not installed')
    runner.main(sys.argv[2:])
