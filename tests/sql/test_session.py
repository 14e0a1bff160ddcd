"""test_session.py DRIVER CLASS - no caller gets the state of another, a value in another type, or one of two columns. It runs on SQLite,
and on PostgreSQL directly and behind two poolers. A pool has one connection, so that the next caller gets the same one."""
import sys
import unittest

import test_sql
from test_sql import ITEMS, LIMIT_MS, PATIENT, RAISE, SHORT_MS, binary
import postgres
import runner
from waiting import soon

OFTEN = range(8)  # enough uses for a statement to be prepared
ROOMS = ITEMS + '; CREATE TABLE rooms (id INTEGER PRIMARY KEY, item INTEGER REFERENCES items); INSERT INTO rooms VALUES (7, 1)'


class Both:
    def start(self, migrations=((1, ROOMS),), address=None, size=1, **options):
        return test_sql.Both.start(self, migrations, address, size=size, **options)

    def run_all(self, node, *statements, who='a'):
        """Returns the rows of the last one."""
        return [node.rows(sql, who=who) for sql in statements][-1]

    def ignore_rows(self, node, sql):
        return node.command(f'{{ignore,{LIMIT_MS},{binary(sql)}}}').error

    def each_ending(self, node):
        """Yields functions that end the transaction of the caller `a`."""
        def fail_and_commit():
            node.fails('ES_EINVAL', 'SELEC')
            node.fails('ES_EINVAL', 'COMMIT')
        yield lambda: node.rows('COMMIT')
        yield lambda: node.rows('ROLLBACK')
        yield fail_and_commit
        yield lambda: node.kill('a')

    def test_two_columns_of_one_name_are_an_error_unless_the_rows_are_ignored(self):
        node = self.start()
        for sql, name in (('SELECT * FROM rooms JOIN items ON item = items.id', 'id'), ("SELECT 1 AS z, 'b' AS a, 3 AS z", 'z'),
                          ('SELECT id, id FROM items WHERE id = 0', 'id')):
            for _ in OFTEN:
                self.assertEqual(self.ignore_rows(node, sql), 'ES_OK')
            for _ in range(2):
                self.assertRegex(node.fails('ES_EINVAL', sql), f'use AS .*"{name}"')
        self.assertEqual(node.rows('SELECT * FROM items JOIN items AS same USING (id, price)'), [{'id': 1, 'price': 0}])

    def test_a_statement_with_effects_is_rejected_before_it_runs(self):
        node, sql = self.start(), RAISE + ' RETURNING price, id AS price'
        for _ in OFTEN:
            node.fails('ES_EINVAL', sql)
        self.assertEqual(self.ignore_rows(node, sql), 'ES_OK')
        self.assertEqual(node.rows(RAISE + ' RETURNING price'), [{'price': 2}])

    def test_a_name_that_a_new_column_repeats_is_noticed(self):
        node, sql = self.start(), 'SELECT rooms.*, items.price FROM rooms, items'
        for _ in OFTEN:
            node.rows(sql)
        self.script('ALTER TABLE rooms ADD price INTEGER')
        self.assertIn('"price"', node.fails('ES_EINVAL', sql))

    def test_a_migration_may_use_its_session_and_repeat_a_name(self):
        self.start([(1, 'CREATE TEMP TABLE t (n INTEGER); SELECT 1 AS n, 2 AS n'), (2, '/* no transaction */ SELECT 1 AS n, 2 AS n'),
                    (3, f'/* no transaction */ {self.SETTING}')])

    def test_numbers_and_times_are_compared_as_such(self):
        node = self.start([])
        for large, small in ((100, 20), (2**40, 9), (-2, -10), (100.0, 20.5), (100, 20.5), ('{decimal,<<"100">>}', '{decimal,<<"20.5">>}'),
                             ('{time,1}', '{time,0}'), (binary('20'), binary('100'))):
            for _ in OFTEN:
                self.assertFalse(node.rows('SELECT $1 <= $2 AS x', large, small)[0]['x'], large)
                self.assertTrue(node.rows('SELECT $1 <= $2 AS x', small, large)[0]['x'], large)
        for sql in 'BEGIN', 'SAVEPOINT s':
            node.rows(sql)
        self.assertEqual(node.rows('SELECT $1 AS n', 5), [{'n': 5}])

    def test_the_key_of_the_last_insert_needs_a_transaction(self):
        node, insert = self.start([(1, self.COUNTED)]), 'INSERT INTO t (n) VALUES (0)'
        for key in range(1, 3):
            self.assertEqual(self.run_all(node, 'BEGIN', insert, f'SELECT {self.LAST_KEY} AS id'), [{'id': key}])
            node.rows('COMMIT')
            self.assertIn('RETURNING', node.fails('ES_EINVAL', f'SELECT {self.LAST_KEY} AS id'))
        node.fails('ES_EINVAL', f'INSERT INTO t (n) VALUES ({self.LAST_KEY})')
        node.rows(f'{insert} RETURNING {self.LAST_KEY}')


class Sqlite(Both, unittest.TestCase):
    SETTING, COUNTED, LAST_KEY = 'PRAGMA cache_size = 7', 'CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)', 'last_insert_rowid()'
    setUp, script = test_sql.Sqlite.setUp, test_sql.Sqlite.script
    STATE = ("SELECT 'a' LIKE 'A' AS ignores_case, (SELECT count(*) FROM temp.sqlite_master) AS temporary, * FROM pragma_foreign_keys, pragma_query_only,"
             " pragma_journal_size_limit, (SELECT count(*) AS attached FROM pragma_database_list WHERE seq > 1)")
    SETTERS = ['PRAGMA query_only = ON', 'pragma/**/main."journal_size_limit"(7)', "PRAGMA 'case_sensitive_like' = 1", 'PRAGMA [foreign_keys] = OFF',
               'EXPLAIN PRAGMA query_only = 1', '; PRAGMA `query_only` = 1', "ATTACH ':memory:' AS other", 'CREATE TEMP TABLE items (id)',
               'CREATE TABLE IF NOT EXISTS temp.t (id)', 'CREATE TEMPORARY VIEW v AS SELECT 1']

    def test_outside_a_transaction_state_is_rejected_with_a_remedy(self):
        node = self.start()
        before = node.rows(self.STATE)
        for sql in *self.SETTERS, 'PRAGMA defer_foreign_keys = ON', 'PRAGMA journal_mode = OFF', 'SELECT changes()':
            self.assertIn('transaction', node.fails('ES_EINVAL', sql))
            self.assertEqual(node.rows(self.STATE), before, sql)

    def test_state_lasts_until_the_end_of_its_transaction(self):
        node = self.start()
        before = node.rows(self.STATE)
        self.assertEqual(self.run_all(node, 'BEGIN', 'CREATE TEMP TABLE t AS SELECT 7 AS n', 'SELECT n FROM t'), [{'n': 7}])
        node.rows('COMMIT')
        for sql in self.SETTERS:
            for end in self.each_ending(node):
                self.run_all(node, 'BEGIN', sql)
                end()
                self.assertEqual(node.rows(self.STATE, who='b'), before, sql)

    def test_other_statements_keep_their_connection(self):
        node, changes = self.start(), 'SELECT total_changes() AS n'
        node.rows(RAISE)
        for sql in ('PRAGMA foreign_keys', 'PRAGMA foreign_keys = ON', 'PRAGMA journal_mode = WAL', 'PRAGMA user_version = 7', 'PRAGMA table_info(items)',
                    'PRAGMA wal_checkpoint(TRUNCATE)', 'VACUUM', 'CREATE TABLE temp (n)', 'CREATE TABLE changes (n)', 'SELECT * FROM changes',
                    'INSERT INTO changes (n) SELECT 1 WHERE 0', "SELECT 'changes()' -- changes()", 'BEGIN', 'PRAGMA defer_foreign_keys = ON', 'COMMIT'):
            node.rows(sql)
            self.assertEqual(node.rows(changes), [{'n': 1}], sql)


class Server(Both):
    SETTING, COUNTED, LAST_KEY = "SET work_mem = '7MB'", 'CREATE TABLE t (id serial, n INTEGER)', 'lastval()'
    setUp, script = test_sql.Postgres.setUp, test_sql.Postgres.script
    STATE = ("SELECT current_user, current_setting('search_path') AS path, current_setting('TimeZone') AS zone, current_setting('DateStyle') AS style,"
             " current_setting('extra_float_digits') AS digits, current_setting('default_transaction_isolation') AS level,"
             " nullif(current_setting('app.tenant', true), '') AS tenant, (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory') AS locks,"
             ' (SELECT count(*) FROM pg_class WHERE relnamespace = pg_my_temp_schema()) AS temporary, (SELECT count(*) FROM pg_listening_channels()) AS channels,'
             " (SELECT count(*) FROM pg_cursors WHERE is_holdable) AS cursors, (SELECT count(*) FROM pg_prepared_statements WHERE from_sql) AS prepared")
    # Each has a word of its remedy.
    SETTERS = {
        'SET search_path = other': 'SET LOCAL', '/* /* */ */ ;set\tSESSION app.tenant TO 7': 'SET LOCAL', '--\rSET ROLE pg_monitor': 'SET LOCAL',
        "SET TIME ZONE 'Asia/Tokyo'": 'SET LOCAL', 'SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE': 'SET LOCAL',
        'SET local.tenant = 7': 'SET LOCAL', 'RESET ALL': 'SET LOCAL', "UPDATE pg_settings SET setting = 'other' WHERE name = 'search_path'": 'SET LOCAL',
        "SELECT set_config('app.tenant', concat('a', true), false)": 'true', "SELECT pg_catalog.\"set_config\"('app.tenant', '7', true AND false) AS a": 'true',
        "SELECT set_config('a.b', '7', true) AS a, set_config('app.tenant', '7', 'f') AS b FROM items, rooms": 'true',
        'SELECT pg_advisory_lock(42)': 'xact', "SELECT E'\\'', id FROM items WHERE pg_try_advisory_lock_shared (id)": 'xact', 'SELECT pg_advisory_unlock(1)': 'xact',
        'CREATE TEMP TABLE t (n int) ON COMMIT DELETE ROWS': 'ON COMMIT DROP', 'CREATE OR REPLACE LOCAL TEMPORARY VIEW v AS SELECT 1': 'ON COMMIT DROP',
        'CREATE TABLE IF NOT EXISTS pg_temp.t (n int)': 'ON COMMIT DROP', 'SELECT 1 AS n INTO TEMP t': 'ON COMMIT DROP',
        'LISTEN news': 'libpq', 'PREPARE own AS SELECT 1': 'parameters', 'DECLARE c NO SCROLL CURSOR WITH HOLD FOR SELECT 1': 'one transaction',
        "LOAD 'plpgsql'": 'session_preload_libraries',
    }
    WORKERS = ["SELECT set_config('app.tenant', '7', false), price FROM items", "UPDATE items SET price = set_config('app.tenant', '0', false)::int",
               'DO $a$BEGIN IF true THEN SET app.tenant = 7; END IF; END$a$', 'DO $$BEGIN PERFORM pg_advisory_lock(1); END$$',
               "DO $$BEGIN EXECUTE format('SET search_path = %I', 'other'); END$$"]

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(postgres.Server(('-c', 'TimeZone=Asia/Kolkata', '-c', 'DateStyle=German', '-c', 'log_min_duration_statement=0')))
        cls.address = cls.front().uri + PATIENT

    def run_or_reject(self, node, sql):
        answer = node.ask(sql)
        self.assertIn(answer.error, self.OUTCOMES, f'{sql}: {answer.term}')
        if answer.error != 'ES_OK':
            self.assertIn('behind a pooler', answer.term)
        return answer.error == 'ES_OK'

    def test_outside_a_transaction_state_is_rejected_with_a_remedy(self):
        node = self.start()
        before = node.rows(self.STATE)
        local = dict.fromkeys(['SET LOCAL app.tenant = 7', 'SET TRANSACTION READ ONLY', 'CREATE TEMP TABLE t (n int) ON COMMIT DROP',
                               "SELECT set_config('role', 'pg_monitor', true)", 'SELECT pg_try_advisory_xact_lock(1) AS a',
                               'CREATE TEMP TABLE t ON COMMIT DROP AS SELECT 1'], 'BEGIN')
        for sql, remedy in (self.SETTERS | local).items():
            self.assertIn(remedy, node.fails('ES_EINVAL', sql))
        self.assertEqual(node.rows(self.STATE), before)

    def test_no_state_outlasts_its_transaction(self):
        node = self.start()
        before = node.rows(self.STATE)
        for sql in *self.SETTERS, *self.WORKERS:
            for end in self.each_ending(node):
                node.rows('BEGIN')
                if self.run_or_reject(node, sql):
                    end()
                else:
                    node.rows('ROLLBACK')
                self.assertEqual(node.rows(self.STATE, who='b'), before, sql)

    def test_no_state_outlasts_a_statement_that_also_does_other_work(self):
        node = self.start()
        before = node.rows(self.STATE)
        for sql in *self.WORKERS, 'DISCARD ALL', "CREATE TABLE z AS SELECT set_config('app.tenant', '7', false)":
            self.run_or_reject(node, sql)
            self.assertEqual(node.rows(self.STATE, who='b'), before, sql)

    def test_a_parameter_decides_whether_set_config_is_local(self):
        node, sql = self.start(), "SELECT set_config('app.tenant', $1, $2::boolean)"
        before = node.rows(self.STATE)
        for is_local in [True] * len(OFTEN) + [False, True]:
            node.rows('BEGIN')
            error = node.ask(sql, binary('7'), str(is_local).lower()).error
            self.assertIn(error, ['ES_OK'] if is_local else self.OUTCOMES)
            node.rows('COMMIT' if error == 'ES_OK' else 'ROLLBACK')
            self.assertEqual(node.rows(self.STATE), before)

    def test_the_local_forms_work_and_other_statements_cause_no_reset(self):
        node = self.start()
        before, resets = node.rows(self.STATE), self.log().count('RESET ROLE')
        inside = self.run_all(node, 'BEGIN', 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ', 'SET CONSTRAINTS ALL DEFERRED', RAISE,
                              'CREATE TEMP TABLE t ON COMMIT DROP AS SELECT 1', 'DECLARE c CURSOR FOR WITH hold AS (SELECT 1) TABLE hold',
                              'SET LOCAL search_path = other', "SELECT set_config('app.tenant', (ARRAY['7', '8'])[1], TRUE)", 'SELECT pg_advisory_xact_lock(1)', self.STATE)
        self.assertEqual(inside, [before[0] | {'path': 'other', 'tenant': '7', 'locks': 1, 'temporary': 1}])
        for sql in ('COMMIT', "SELECT set_config('app.tenant', '7', 't'), price FROM items", 'SELECT 1 AS n INTO temp FROM items', 'INSERT INTO temp VALUES (1)',
                    "SELECT 'it''s pg_advisory_lock(1)' AS a, $x$ $$ set_config(1, 2, 3) $x$ AS \"lastval(\" -- pg_advisory_lock(1)",
                    'CREATE VIEW v AS SELECT pg_try_advisory_lock(1)', 'ALTER TABLE items ALTER price SET DEFAULT 1', 'CREATE SEQUENCE s',
                    "SELECT nextval('s'), currval('s')", 'CREATE TABLE u (id serial, n int)', 'INSERT INTO u DEFAULT VALUES RETURNING lastval()', 'NOTIFY news',
                    "CREATE FUNCTION set_config(int) RETURNS int LANGUAGE sql AS 'SELECT 1'", 'SELECT public.set_config(1)'):
            node.rows(sql)
        self.assertEqual(node.rows(self.STATE), before)
        self.assertEqual(self.log().count('RESET ROLE'), resets)
        node.rows('DO $$DECLARE reset int; load int; temp int; BEGIN reset := 1; SET LOCAL app.tenant = 7;'
                  ' UPDATE items SET price = CASE WHEN true THEN reset END RETURNING id INTO temp; END$$')

    def log(self):
        return (self.server.folder / 'log').read_text()

    def test_a_number_means_what_its_literal_means(self):
        node = self.start([(1, 'CREATE TABLE t (s text, v varchar(9), c char(3), b boolean)')])
        for _ in OFTEN:
            for expression, *parameters, result in (('greatest($1, $2)', 100, 20, 100), ("'[7,8]'::jsonb ->> $1", 1, '8'), ("substring('abcd' FROM $1)", 3, 'cd'),
                                                    ("($1 || ' days')::interval", 2, '2 days'), ('$1::text', 2**40, str(2**40)), ('greatest($1, $2)', 'null', 20, 20)):
                self.assertEqual(node.rows(f'SELECT {expression} AS x', *parameters), [{'x': result}])
            self.assertEqual(node.rows('INSERT INTO t VALUES ($1, $2, $3, $4) RETURNING *', 7, 2.5, 100, 1), [{'s': '7', 'v': '2.5', 'c': '100', 'b': True}])
            for column in 'svc':
                self.assertRegex(node.fails('ES_EINVAL', f'SELECT FROM t WHERE b = $1 AND {column} > $2', 1, 20), r'write \$2::text.*\(SQLSTATE 42883\)$')
            self.assertIn('$1::text', node.fails('ES_EINVAL', "SELECT $1 = ''", 1))
            self.assertNotIn('::text', node.fails('ES_ERANGE', 'SELECT 1 / 0, $1 AS n', 1))

    def test_each_tenant_has_its_own_types(self):
        node = self.start([(1, 'CREATE SCHEMA a; CREATE SCHEMA b; CREATE TABLE a.t (v int); CREATE TABLE b.t (v text)')])
        for tenant, error in ('a', 'ES_OK'), ('b', 'ES_EINVAL'), ('a', 'ES_OK'):
            self.run_all(node, 'BEGIN', f'SET LOCAL search_path = {tenant}')
            self.assertEqual(node.ask('SELECT v FROM t WHERE v <= $1', 20).error, error)
            node.rows('ROLLBACK')

    def test_a_number_stays_one_after_a_blob_and_in_a_text_that_is_too_long_for_the_cache(self):
        node, sql = self.start([]), 'SELECT $1 <= $2 AS x'
        node.rows(sql + ', 1', '{blob,<<"a">>}', '{blob,<<"b">>}')
        for text in sql + ', 1', sql + ' ' * 9000:
            self.assertIs(node.rows(text, 100, 20)[0]['x'], False)
        node.fails('ES_EINVAL', sql + ', 1', 100, 20, 3)

    def test_the_server_is_asked_once_for_a_text_and_only_if_that_is_needed(self):
        def extra_parses(sql, *parameters):
            node = self.start([], no_cache=True)
            before = self.log()
            for _ in OFTEN:
                node.rows(sql, *parameters)
            node.close()
            return self.log()[len(before):].count(f'parse <unnamed>: {sql}') - len(OFTEN)
        soon(lambda: extra_parses('SELECT $1 <= $2 AS x, 1 AS y', 100, 20), holds=lambda count: count == 1)
        self.assertEqual(extra_parses('SELECT $1 AS x', binary('a')), 0)

    def test_a_timeout_while_the_server_is_asked_keeps_the_connection_usable(self):
        node, sql = self.start(size=2), 'SELECT id, price FROM items WHERE id = $1'
        self.run_all(node, 'BEGIN', 'LOCK items', who='holder')
        node.rows('SELECT 1')
        node.fails('ES_ETIMEOUT', sql, 1, timeout_ms=SHORT_MS)
        self.assertEqual(node.rows('SELECT $1 AS n', 1), [{'n': 1}])
        node.rows('COMMIT', who='holder')
        self.assertEqual(node.rows(sql, 1), [{'id': 1, 'price': 0}])

    def test_a_function_with_effects_does_not_run_for_two_columns_of_one_name(self):
        node = self.start([(1, 'CREATE SEQUENCE s')])
        node.fails('ES_EINVAL', "SELECT nextval('s'), nextval('s')")
        self.assertEqual(node.rows("SELECT nextval('s')"), [{'nextval': 1}])

    def test_a_string_with_a_backslash_is_no_blob(self):
        node = self.start([])
        self.assertIn('ES_SQL_BLOB', node.fails('ES_EINVAL', 'SELECT length($1::bytea)', binary(r'a\\b')))
        self.assertEqual(node.rows('SELECT length($1::bytea) AS a, length($2) AS b', binary('ab'), binary(r'a\\b')), [{'a': 2, 'b': 4}])


class Direct(Server, unittest.TestCase):
    OUTCOMES = ['ES_OK']

    @classmethod
    def front(cls):
        return cls.server

    def test_a_reset_keeps_the_connection_with_the_settings_and_the_role_of_the_uri(self):
        node = self.start([], self.address + '&options=-csearch_path%3Dfront%20-crole%3Dpg_monitor')
        before = node.rows(self.STATE + ', pg_backend_pid()')
        self.assertLessEqual({'current_user': 'pg_monitor', 'path': 'front', 'zone': 'UTC'}.items(), before[0].items())
        self.run_all(node, 'BEGIN', 'SET ROLE NONE', 'SET search_path = other', 'SET extra_float_digits = 0', 'COMMIT AND CHAIN')
        self.assertEqual(node.rows(self.STATE)[0]['path'], 'other')
        node.rows('COMMIT')
        self.assertEqual(node.rows(self.STATE + ', pg_backend_pid()'), before)

    def test_statements_are_prepared_again_after_a_reset(self):
        node = self.start()
        for statement in 'SET app.tenant = 1', 'DEALLOCATE ALL', 'SET app.tenant = 2':
            self.run_all(node, 'BEGIN', *[RAISE] * len(OFTEN), statement, RAISE, 'COMMIT')
        soon(lambda: self.run_all(node, *[RAISE] * len(OFTEN), 'SELECT statement FROM pg_prepared_statements'), holds=lambda rows: {'statement': RAISE} in rows)

    def test_a_block_that_builds_its_statements_or_fails_leaves_nothing(self):
        node = self.start()
        before = node.rows(self.STATE)
        node.rows("DO $$BEGIN EXECUTE 'S' || 'ET app.tenant = 7'; END$$")
        self.assertEqual(node.rows(self.STATE), before)
        self.assertIn('division by zero', node.fails('ES_ERANGE', 'DO $$BEGIN PERFORM pg_advisory_lock(1); PERFORM 1 / 0; END$$'))
        soon(lambda: node.rows(self.STATE) == before)


class PgBouncer(Server, unittest.TestCase):
    OUTCOMES = ['ES_EINVAL']

    @classmethod
    def front(cls):
        return cls.enterClassContext(postgres.Pooler(cls.server, 'transaction', 3))

    def pooler_with(self, setting):
        self.script(f'ALTER ROLE shop SET {setting}')
        self.addCleanup(self.script, 'ALTER ROLE shop RESET ALL')
        return self.enterContext(postgres.Pooler(self.server, 'transaction'))

    def test_the_description_of_a_text_is_never_that_of_another_client(self):
        with postgres.Pooler(self.server, 'transaction', 1) as pooler:
            node, numbers = self.start([], pooler.uri + PATIENT, size=4), range(100)
            for number in numbers:
                for who in 'ab':
                    node.post(f'SELECT $1 <= $2 AS x -- {number}', 100, 20, who=who)
                    node.post(f'SELECT $1::boolean AS x, 1 AS y -- {number}', 0, who=who * 2)
            self.assertEqual({node.receive(who).json for who in ('a', 'b', 'aa', 'bb') for _ in numbers}, {'[{"x":false}]', '[{"x":false,"y":1}]'})

    def test_a_float_that_the_server_would_round_is_an_error(self):
        node = self.start([], self.pooler_with('extra_float_digits = 0').uri + PATIENT)
        for kind in 'float8', 'real':
            self.assertIn('extra_float_digits', node.fails('ES_EINVAL', f'SELECT 0.1::{kind}'))
        node.rows('SELECT 0.1')

    def test_a_server_that_hides_a_missed_standby_is_not_used(self):
        pooler = self.pooler_with('client_min_messages = error')
        self.start([], pooler.uri + PATIENT).rows('SELECT 1')
        self.server.require_standby()
        self.addCleanup(self.server.require_standby, '')
        soon(lambda: 'client_min_messages' in self.start([], pooler.uri + PATIENT).ask('SELECT 1').term)


class Pgpool(Server, unittest.TestCase):
    """It keeps a client's session, and may pass on the server's pid. So the library may or may not take it for a pooler."""
    OUTCOMES = ['ES_OK', 'ES_EINVAL']

    @classmethod
    def front(cls):
        return cls.enterClassContext(postgres.Pgpool([cls.server], cls.server))

    def test_no_setting_stays_on_the_standby(self):
        path = "SELECT current_setting('transaction_read_only') AS is_standby, current_setting('search_path') AS path, current_setting('TimeZone') AS zone"
        with postgres.Standby(self.server) as standby, postgres.Pgpool([self.server, standby], standby) as pool:
            node = self.start([], pool.uri + PATIENT)
            before = node.rows(path)
            self.assertLessEqual({'is_standby': 'on', 'zone': 'UTC'}.items(), before[0].items())
            node.rows('BEGIN')
            node.rows('COMMIT' if self.run_or_reject(node, 'SET search_path = other') else 'ROLLBACK')
            self.assertEqual(node.rows(path), before)
            for _ in OFTEN:
                self.assertEqual(node.rows('SELECT $1 <= $2 AS x', 100, 20), [{'x': False}])
            node.close()


if __name__ == '__main__':
    kind = sys.argv[1].split('.')[0]
    if kind != 'Sqlite' and not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    if not {'PgBouncer': postgres.PGBOUNCER, 'Pgpool': postgres.PGPOOL}.get(kind, True):
        runner.skip(f'{kind} is not installed')
    runner.main()
