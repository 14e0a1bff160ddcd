"""test_operation.py DRIVER STORM ENGSET CLASS - cancels, frequent statements, the facts of errors, migrations beside other nodes, and the tools."""
import json
import os
import pathlib
import re
import shutil
import sys
import unittest

import test_sql
from test_sql import ITEMS, PATIENT, RAISE, SAMPLE, SHORT_MS, Node, binary
import os_process
import postgres
import runner
from waiting import soon

STORM, ENGSET = sys.argv.pop(1), sys.argv.pop(1)
STORM_COUNT = 10_000 if os.environ.get('ES_ROUNDS_DIVISOR') == '1' else 200
STARTS = pathlib.Path(__file__).with_name('starts_1.sql').read_text()
ALONE = '/* no transaction */ '
OFTEN = range(8)  # enough uses for a statement to be prepared


def status(node):
    return json.loads(node.command('status').json)


class Both:
    start = test_sql.Both.start

    def test_an_error_keeps_its_facts(self):
        node = self.start([(1, 'CREATE TABLE t (id INTEGER PRIMARY KEY, parent INTEGER REFERENCES t, n INTEGER NOT NULL CONSTRAINT positive CHECK (n > 0))')])
        node.rows('INSERT INTO t VALUES (1, NULL, 1)')
        for values, facts in (('1, 1, 1', {'sqlstate': '23505', 'table': 't'}), ('2, 9, 1', {'sqlstate': '23503'}),
                              ('2, 1, NULL', {'sqlstate': '23502', 'column': 'n'}), ('2, 1, 0', {'sqlstate': '23514', 'constraint': 'positive'})):
            self.assertRegex(node.fails('ES_EEXIST', f'INSERT INTO t VALUES ({values})'), rf'\(SQLSTATE {facts["sqlstate"]}\)$')
            self.assertLessEqual(facts.items(), status(node).items())
        self.assertRegex(node.fails('ES_EINVAL', f"SELECT 'ü', {'ü' * 200} FROM t"), r'\(SQLSTATE 42703\)$')
        self.assertEqual(status(node)['position'], 13)
        node.rows('SELECT 1')
        self.assertFalse(any(status(node).values()))

    def test_changed_rows_are_counted(self):
        node = self.start(size=1)
        for sql, count in (('INSERT INTO items VALUES (2, 0), (3, 0)', 2), ('SELECT * FROM items', 0), ('CREATE TABLE t (n INTEGER)', 0),
                           ('BEGIN', 0), (RAISE + ' RETURNING id', 3), ('DELETE FROM t', 0), ('COMMIT', 0)):
            node.rows(sql)
            self.assertEqual(status(node)['changed_rows'], count, sql)

    def test_a_cached_statement_follows_the_ddl_of_another_client(self):
        node = self.start(size=1)
        for column, before, after in ('a', [], []), ('b', ['BEGIN'], ['COMMIT']):
            for _ in OFTEN:
                node.rows('SELECT * FROM items WHERE id = $1', 1)
            self.script(f'ALTER TABLE items ADD COLUMN {column} TEXT')
            for sql in before:
                node.rows(sql)
            self.assertIn(column, node.rows('SELECT * FROM items WHERE id = $1', 1)[0])
            for sql in after:
                node.rows(sql)

    def test_a_read_that_has_been_quick_may_take_long(self):
        node, sql = self.start(size=1), 'WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < $1) SELECT n FROM c WHERE n IN (1, 9999)'
        for _ in OFTEN:
            node.rows(sql, 1)
        self.assertEqual(node.rows(sql, 9999), [{'n': 1}, {'n': 9999}])

    def test_the_exit_of_its_caller_stops_a_statement_in_a_transaction(self):
        node = self.start(size=1)
        node.rows('BEGIN')
        node.post(self.ENDLESS, timeout_ms=-1)
        node.fails('ES_ETIMEOUT', 'SELECT 1', who='b', timeout_ms=SHORT_MS)
        node.kill('a')
        self.assertEqual(node.price(), 0)

    def test_the_error_of_a_migration_has_its_line(self):
        self.start([(1, "SELECT 'üüüüüüüüüüüüüüüüüüüüüüüüüüüüüü';\nSELECT 1,\nabsent;\nSELECT 2")], refusal='migration 1 has failed: line 3: ')

    def test_an_edited_migration_is_logged_and_an_interrupted_one_is_not_repeated(self):
        self.script(SAMPLE + STARTS)
        for sql, edits in (RAISE, 0), (RAISE + ' WHERE id = 1', 1):
            node = self.start([(1, 'SELECT 1'), (2, ITEMS), (3, sql), (20261230, 'unknown')])
            node.begin_start(self.address, [(2, 'edited')], verb='prepare')
            node.receive('prepare')
            node.close()
            self.assertEqual(node.child.log().count('has run with another text'), edits + 1)
        self.start([(5, ALONE + RAISE)], refusal='was interrupted.*number = 5')
        for refusal in 'SELEC', 'was interrupted':
            self.start([(6, ALONE + 'SELEC')], refusal=refusal)
        self.script('DELETE FROM engset_migration_starts WHERE number = 5')
        self.assertEqual(self.start([(5, ALONE + RAISE)]).price(), 2)

    def test_a_migration_without_a_transaction_runs_once_on_three_nodes(self):
        nodes = [Node(self) for _ in range(3)]
        for node in nodes:
            node.begin_start(self.address, [(1, ITEMS), (2, ALONE + self.NEEDS_NO_TRANSACTION), (3, ALONE + RAISE)])
        self.assertEqual([node.receive('start').error for node in nodes], ['ES_OK'] * 3)
        self.assertEqual([node.price() for node in nodes], [1] * 3)


class Sqlite(Both, unittest.TestCase):
    ENDLESS, NEEDS_NO_TRANSACTION = test_sql.Sqlite.ENDLESS, 'VACUUM'
    setUp, script = test_sql.Sqlite.setUp, test_sql.Sqlite.script

    def engset(self, node, *arguments):
        return os_process.run(ENGSET, arguments[0], node.child.pid, *arguments[1:], status=None).stdout

    def test_waiting_writers_leave_connections_to_readers(self):
        node = self.start(size=4)
        node.rows('BEGIN')
        for number in range(8):
            node.post(RAISE, who=f'w{number}')
        self.assertEqual([node.price() for _ in OFTEN], [0] * len(OFTEN))
        node.rows('COMMIT')
        self.assertEqual({node.receive(f'w{number}').error for number in range(8)}, {'ES_OK'})

    def test_vacuum_into_does_not_wait_for_a_writer(self):
        node = self.start(size=2)
        node.rows('BEGIN')
        node.rows('VACUUM INTO $1', binary(self.address + '.copy'), who='b')

    def test_a_removed_or_replaced_file_is_noticed_and_may_come_back(self):
        node = self.start(size=1)
        node.rows(RAISE)
        os.rename(self.address, self.address + '.away')
        for _ in range(2):
            self.assertIn('removed or replaced', node.fails('ES_EBUSY', RAISE))
        shutil.copy(self.address + '.away', self.address)
        node.fails('ES_EBUSY', 'SELECT 1')
        os.rename(self.address + '.away', self.address)
        self.assertEqual(node.price(), 1)

    def test_a_removed_log_is_noticed_and_loses_no_write(self):
        node = self.start(size=1)
        node.rows(RAISE)
        os.remove(self.address + '-wal')
        self.assertIn('removed or replaced', node.fails('ES_EBUSY', RAISE))
        self.assertEqual(node.price(), 1)

    def test_a_read_only_database_is_busy(self):
        node = self.start(size=1)
        for sql in 'BEGIN DEFERRED', 'PRAGMA query_only = ON':
            node.rows(sql)
        node.fails('ES_EBUSY', RAISE)

    def test_a_migration_without_a_transaction_must_not_begin_one(self):
        self.start([(1, ALONE + 'BEGIN DEFERRED')], refusal='must not begin one')

    def test_a_migration_keeps_its_session_to_itself_and_a_violation_names_its_table(self):
        self.assertEqual(self.start([(1, ITEMS), (2, 'CREATE TEMP TABLE items (price); PRAGMA query_only = ON'), (3, RAISE)]).price(), 1)
        self.start([(4, 'CREATE TABLE orders (item INTEGER REFERENCES items); INSERT INTO orders VALUES (9)')], refusal='table orders')

    def start_with_slow_statement(self):
        """Returns a node with one connection and one timeout, whose statement the doctor names.

        None: on a busy machine the statement may start late, lose its worker, or not be the slowest."""
        node = self.start(size=1)
        node.price()
        detail = node.fails('ES_ETIMEOUT', self.ENDLESS + ' WHERE $1 NOT NULL', binary('sesame'), timeout_ms=3 * SHORT_MS)
        report = self.engset(node, 'doctor', '--json')
        self.assertNotIn('sesame', report)
        if '57014' in detail and re.search('slowest recent statement[^"]*WITH RECURSIVE', report):
            return node
        node.close()
        return None

    def test_the_doctor_names_the_reader_that_pins_the_log_and_no_query_fails(self):
        node = self.start()
        for sql in 'BEGIN DEFERRED /* yearly report */', 'SELECT * FROM items':
            node.rows(sql)
        self.script('CREATE TABLE photos AS SELECT zeroblob(20000000)')  # the pool finishes no statement meanwhile
        soon(lambda: re.search('write-ahead log of the database database[^"]*yearly report', self.engset(node, 'doctor', '--json')), node.child.log)
        node.rows(RAISE, who='b')
        self.assertEqual(node.price(), 1)
        self.assertEqual(node.rows('SELECT price FROM items'), [{'price': 0}])
        node.rows('COMMIT')
        soon(lambda: 'write-ahead log' not in self.engset(node, 'doctor', '--json'), node.child.log)

    def test_the_tools_name_a_full_pool_a_slow_statement_and_a_lost_database(self):
        node = soon(self.start_with_slow_statement)
        node.rows('BEGIN')
        node.post('SELECT $1', binary('sesame'), who='b')
        soon(lambda: 'is saturated' in self.engset(node, 'doctor', '--json'), node.child.log)
        metrics = self.engset(node, 'metrics')
        for name in 'connections_busy', 'waiting', 'timeouts_total', 'connects_total':
            self.assertIn(f'engset_sql_{name}{{database="database"}} 1\n', metrics)
        node.rows('ROLLBACK')
        node.receive('b')
        os.remove(self.address)
        for _ in range(2):
            node.fails('ES_EBUSY', RAISE)
        report = self.engset(node, 'doctor', '--json')
        self.assertIn('The database database cannot be reached', report)
        self.assertNotIn('sesame', report)


class Server(Both):
    ENDLESS, NEEDS_NO_TRANSACTION = test_sql.Postgres.ENDLESS, 'CREATE INDEX CONCURRENTLY ON items (price)'
    setUp, script = test_sql.Postgres.setUp, test_sql.Postgres.script

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(postgres.Server(('-c', 'TimeZone=Asia/Kolkata', '-c', 'DateStyle=German')))
        cls.address = cls.server.uri + PATIENT

    def await_waiting(self, condition, count=1):
        self.server.await_answer(f'SELECT count(*) FROM pg_stat_activity WHERE {condition}', str(count))

    def test_a_timeout_cancels_and_keeps_the_connection(self):
        node = self.start(size=1)

        def survives():
            """On a busy machine a cancel may take so long that the connection is closed."""
            for sql in 'ROLLBACK', 'BEGIN', 'SAVEPOINT s':
                node.rows(sql)
            return '57014' in node.fails('ES_ETIMEOUT', self.ENDLESS, timeout_ms=SHORT_MS) and node.ask('ROLLBACK TO s').error == 'ES_OK'
        soon(survives, node.child.log)

    def test_the_exit_of_its_caller_stops_neither_a_single_statement_nor_a_commit(self):
        node = self.start([(1, ITEMS + "; CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';"
                               'CREATE CONSTRAINT TRIGGER wait AFTER UPDATE ON items INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION wait()')])
        for price, statements in (1, [RAISE]), (2, ['BEGIN', RAISE, 'COMMIT']):
            for sql in 'BEGIN', 'SELECT pg_advisory_xact_lock(1)':
                node.rows(sql, who='holder')
            for sql in statements:
                node.post(sql)
            self.await_waiting("wait_event = 'advisory'")
            node.kill('a')
            for sql in 'SELECT pg_sleep(0.4)', 'COMMIT':  # longer than the worker needs to notice an exit
                node.rows(sql, who='holder')
            self.server.await_answer('SELECT price FROM items', str(price))

    def test_the_settings_of_a_migration_reach_nothing_later(self):
        node = self.start([(1, "SELECT set_config('search_path', '', false); SET work_mem = '7MB'; CREATE TEMP TABLE items (a INTEGER)"), (2, ITEMS)])
        self.assertEqual(node.rows("SELECT price, current_setting('work_mem') AS m FROM items"), [{'price': 0, 'm': '4MB'}])

    def test_no_caller_gets_the_rows_the_cancel_or_the_transaction_of_another(self):
        print(os_process.run(STORM, self.address, STORM_COUNT, timeout=3000).stdout, end='')


class Direct(Server, unittest.TestCase):
    """With .no_statement_cache a frequent statement means what its text means. test_cache.py has the tests of the default."""

    def start_unprepared(self, *arguments, **options):
        return self.start(*arguments, size=1, no_cache=True, **options)

    def repeat(self, node, sql, *parameters):
        for _ in OFTEN:
            node.rows(sql, *parameters)

    def test_a_new_type_of_a_column_changes_no_meaning(self):
        node, update = self.start_unprepared(), 'UPDATE items SET price = $1'
        self.repeat(node, update, 1)
        self.repeat(node, 'SELECT 1 FROM items WHERE price = $1', 1)
        for kind, term, value in ('BIGINT', 2**40, 2**40), ('TEXT', binary('007'), '007'):
            self.script(f'ALTER TABLE items ALTER price TYPE {kind}')
            node.rows(update, term)
            self.assertEqual(node.price(), value)
        self.assertEqual(node.rows('SELECT 1 FROM items WHERE price = $1', 7), [])

    def test_a_frequent_statement_follows_a_renamed_label_a_new_overload_and_a_real_column(self):
        node = self.start_unprepared([(1, "CREATE TYPE mood AS ENUM ('a'); CREATE TABLE t AS SELECT 'a'::mood AS m, 16777217 AS n;"
                                          "CREATE FUNCTION f(bigint) RETURNS int LANGUAGE sql AS 'SELECT 1'")])
        for query, ddl, count in (
                (["SELECT FROM t WHERE m = 'a'"], "ALTER TYPE mood RENAME VALUE 'a' TO 'b'; ALTER TYPE mood ADD VALUE 'a'", 0),
                (['SELECT FROM t WHERE f(n) = 1'], "CREATE FUNCTION f(int) RETURNS int LANGUAGE sql AS 'SELECT 2'", 0),
                (['SELECT FROM t WHERE n = $1', 16777217], 'ALTER TABLE t ALTER n TYPE real', 1)):
            with self.subTest(ddl):
                self.repeat(node, *query)
                self.script(ddl)
                self.assertEqual(len(node.rows(*query)), count)

    def test_a_frequent_statement_follows_the_settings_of_its_session(self):
        node = self.start([], size=1)
        for command in ('SET transform_null_equals = {}', 'SET LOCAL transform_null_equals = {}',
                        "SELECT set_config('transform_null_equals', '{}', false)", "SELECT set_config('transform_null_equals', '{}', true)"):
            for value, result in ('on', False), ('off', None):
                for sql in 'BEGIN', command.format(value):
                    node.rows(sql)
                for _ in OFTEN:
                    self.assertEqual(node.rows('SELECT 1 = NULL AS result'), [{'result': result}])
                node.rows('COMMIT')

    def test_a_frequent_statement_follows_a_replaced_type(self):
        node = self.start([(1, "CREATE TYPE mood AS ENUM ('a')")], size=1)
        self.repeat(node, 'SELECT $1::mood::text AS m', binary('a'))
        self.script("DROP TYPE mood; CREATE TYPE mood AS ENUM ('b')")
        self.assertEqual(node.rows('SELECT $1::mood::text AS m', binary('b')), [{'m': 'b'}])

    def test_migrations_need_one_connection(self):
        self.script(f"CREATE ROLE lone LOGIN PASSWORD '{self.server.password}' CONNECTION LIMIT 1; GRANT ALL ON SCHEMA public TO lone")
        self.start([(1, ITEMS), (2, RAISE)], self.address + '&user=lone', size=1)
        self.assertEqual(self.server.ask('SELECT price FROM items'), '1')

    def test_a_new_table_hides_one_that_is_later_in_the_search_path(self):
        node = self.start_unprepared(address=self.address + '&options=-csearch_path%3Dfront,public')
        node.price()
        self.script('CREATE SCHEMA front')
        self.addCleanup(self.script, 'DROP SCHEMA front CASCADE')
        self.assertEqual({node.price() for _ in OFTEN}, {0})
        self.script('CREATE TABLE front.items AS SELECT 7 AS price')
        self.assertEqual(node.price(), 7)

    def test_a_new_table_hides_that_of_a_statement_that_was_frequent_before_its_schema_existed(self):
        node, update = self.start_unprepared(), 'UPDATE items SET price = price + 1 RETURNING price'
        self.repeat(node, update)
        self.script('CREATE SCHEMA AUTHORIZATION CURRENT_USER')
        self.addCleanup(self.script, "DO $$BEGIN EXECUTE format('DROP SCHEMA %I CASCADE', current_user); END$$")
        self.assertEqual(node.rows(update), [{'price': len(OFTEN) + 1}])
        self.script('CREATE TABLE items AS SELECT 100 AS price')
        self.assertEqual(node.rows(update), [{'price': 101}])

    def test_a_statement_that_fails_beside_a_new_schema_is_not_used_again_unchecked(self):
        node = self.start_unprepared()
        self.script('ALTER TABLE items ADD CHECK (price < 50)')
        update = 'UPDATE items SET price = $1::int RETURNING id'
        self.repeat(node, update, 1)
        self.script('CREATE SCHEMA AUTHORIZATION CURRENT_USER')
        self.addCleanup(self.script, "DO $$BEGIN EXECUTE format('DROP SCHEMA %I CASCADE', current_user); END$$")
        node.fails('ES_EEXIST', update, 99)
        self.script('CREATE TABLE items AS SELECT 0 AS price, 7 AS id')
        self.assertEqual(node.rows(update, 2), [{'id': 7}])

    def test_a_temporary_table_that_a_function_creates_hides_that_of_a_frequent_statement(self):
        node, select = self.start_unprepared(address=self.address + '&options=-csearch_path%3Dpublic'), 'SELECT price FROM items'
        node.price()
        self.script('CREATE FUNCTION create_temporary(name text) RETURNS void LANGUAGE plpgsql AS'
                    " $$BEGIN EXECUTE format('CREATE TEMP TABLE %I AS SELECT 7 AS price', name); END$$")
        self.repeat(node, select)
        node.rows("SELECT create_temporary('other')")
        self.repeat(node, select)
        node.rows("SELECT create_temporary('items')")
        self.assertEqual(node.rows(select), [{'price': 7}])

    def test_a_large_parameter_waits_for_a_lock(self):
        node = self.start(address=self.address + '&tcp_user_timeout=700')
        for sql in 'BEGIN', 'LOCK items':
            node.rows(sql, who='holder')
        node.post('UPDATE items SET price = length($1)', f'<<"{"x" * 1_000_000}">>')
        self.await_waiting("wait_event = 'relation' AND now() - query_start > '2 s'")
        node.rows('COMMIT', who='holder')
        self.assertEqual(node.receive('a').error, 'ES_OK')

    def test_a_cancelled_wait_for_a_standby_is_no_success(self):
        node = self.start([(1, ITEMS + "; CREATE FUNCTION hush() RETURNS text LANGUAGE sql AS $$SELECT set_config('client_min_messages', 'error', false)$$")],
                          size=1)
        node.rows('SELECT hush()')  # it hides the server's warning
        self.server.require_standby()
        self.addCleanup(self.server.require_standby, '')
        node.fails('ES_ETIMEOUT', RAISE, timeout_ms=SHORT_MS)

    def test_a_role_without_create_migrates_a_database_of_0_4_0(self):
        self.script(f"{SAMPLE} {ITEMS}; CREATE USER service PASSWORD '{self.server.password}'; GRANT USAGE ON SCHEMA public TO service;"
                    'GRANT SELECT, INSERT, UPDATE ON items, engset_migrations TO service')
        self.assertEqual(self.start([(2, RAISE)], self.server.uri_of('service') + PATIENT).price(), 1)


class Pooled(Server, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.pooler = cls.enterClassContext(postgres.Pooler(cls.server, 'transaction', 3))
        cls.address = cls.pooler.uri + PATIENT

    def test_nothing_stays_in_a_session_and_times_come_back_equal(self):
        show = ("SELECT current_setting('TimeZone'), current_setting('client_connection_check_interval'), current_setting('extra_float_digits'),"
                ' count(*) FROM pg_prepared_statements')
        node = self.start(size=1)
        for _ in OFTEN:
            self.assertEqual(node.rows('SELECT $1::timestamptz::timestamp AS t', '{time,0}'), [{'t': '1970-01-01T00:00:00Z'}])
            self.assertEqual(self.pooler.ask(show), self.server.ask(show))


if __name__ == '__main__':
    if not sys.argv[1].startswith('Sqlite') and not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    if sys.argv[1].startswith('Pooled') and not postgres.PGBOUNCER:
        runner.skip('PgBouncer is not installed')
    runner.main()
