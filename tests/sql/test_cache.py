"""test_cache.py DRIVER UNTAPPED - what PostgreSQL prepares by default, and what a schema change then does.

The differential test runs 20 seeds, and 1,000 with ES_ROUNDS_DIVISOR=1. ES_TEST_SEED runs one."""
import itertools
import os
import random
import re
import sys
import time
import unittest
import unittest.mock

import test_sql
from test_sql import ITEMS, LIMIT_MS, PATIENT, RAISE, SHORT_MS, binary
import postgres
import runner
from waiting import soon

UNTAPPED = sys.argv.pop(1)
SEEDS = range(1000 if os.environ.get('ES_ROUNDS_DIVISOR') == '1' else 20)
if 'ES_TEST_SEED' in os.environ:
    SEEDS = [int(os.environ['ES_TEST_SEED'])]
WARM_UP, STEPS = 6, 30
PLANS = "SELECT sum(custom_plans)::int AS custom, sum(generic_plans)::int AS generic FROM pg_prepared_statements"
OFTEN = range(8)  # enough uses for a statement to be prepared
NUMBERS = itertools.count(2)  # of migrations
LOOK_UP = 'SELECT price FROM items WHERE id = $1'

# Each type has values that fit it, as terms. The first one is also stored.
TYPES = {
    'smallint': ['30000', '0', '-7'],
    'integer': ['16777217', '1', '100000'],
    'bigint': ['1099511627776', '2', '0'],
    'real': ['0.1', '16777217', '3'],
    'float8': ['0.30000000000000004', '1'],
    'numeric': ['{decimal,<<"1234567890.123456789">>}', '7'],
    'text': ['<<"007">>', '<<"7">>', '<<"true">>'],
    'varchar': ['<<"abcd">>', '<<"1">>'],
    'boolean': ['true', 'false'],
    'date': ['<<"2026-03-01">>'],
    'jsonb': ['{json,<<"[1]">>}'],
    'bytea': ['{blob,<<"a">>}'],
}
COLUMN_TYPES = [*TYPES, 'varchar(3)', 'numeric(4, 1)']
COMMON_TYPES = ['smallint', 'integer', 'bigint', 'real', 'float8', 'numeric']

# ? is a parameter for the column a, and # is one for id.
STATEMENTS = [
    'SELECT * FROM t WHERE a = ? ORDER BY id',
    'SELECT id FROM t WHERE a > ? AND id <> # ORDER BY id LIMIT #',
    'SELECT id FROM t WHERE a IN (?, ?) ORDER BY id',
    'SELECT id FROM t WHERE a IN (?, 1234567890.123456788) ORDER BY id',
    'SELECT id FROM t WHERE a BETWEEN ? AND ? ORDER BY id',
    'SELECT id FROM t WHERE a IS DISTINCT FROM ? ORDER BY id',
    'SELECT COALESCE(?, a) AS v FROM t ORDER BY id',
    'SELECT COALESCE(?, a) * COALESCE(?, a) AS v FROM t ORDER BY id',
    'SELECT CASE WHEN id = # THEN ? ELSE a END AS v FROM t ORDER BY id',
    'SELECT v + v AS w FROM (SELECT a AS v FROM t UNION ALL SELECT ?) u ORDER BY 1',
    'SELECT v * v AS w FROM t, LATERAL (VALUES (a), (?)) u (v) ORDER BY 1',
    'SELECT ARRAY[?, a] AS v FROM t ORDER BY id',
    'SELECT a + ? AS v, 1 / # AS w FROM t WHERE id = #',
    'SELECT count(*) FROM t x JOIN t y USING (a) WHERE x.id = #',
    'SELECT * FROM t ORDER BY id',
    'INSERT INTO t (a) VALUES (?) RETURNING *',
    'INSERT INTO t (id, a) VALUES (#, ?) ON CONFLICT (id) DO UPDATE SET a = ?',
    'UPDATE t SET a = ? WHERE id = #',
    'UPDATE t SET a = COALESCE(?, a) WHERE id = # RETURNING a',
    'UPDATE t SET a = CASE WHEN id = # THEN ? ELSE a END',
    'WITH gone AS (DELETE FROM t WHERE a = ? AND id = # RETURNING *) SELECT * FROM gone',
]
CHANGES = [
    'ALTER TABLE t ADD b integer DEFAULT 5',
    'ALTER TABLE t DROP b',
    'ALTER TABLE t RENAME a TO c; ALTER TABLE t ADD a bigint DEFAULT 2',
    'ALTER TABLE t ADD CHECK (id < 6) NOT VALID',
    'ALTER TABLE t ALTER a SET NOT NULL',
    'CREATE INDEX ON t (a)',
    'ANALYZE t',
    'ALTER TABLE t RENAME TO old; CREATE VIEW t AS SELECT a, id FROM old',
]


def stored_value(kind):
    term = TYPES.get(kind, ['1'])[0]
    text = term.split('"')[1] if '"' in term else term
    return f"'{text}'::{kind}"


class Story:
    """The statements, parameters and schema changes of one seed."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.kind = self.draw_type()
        self.queries = [self.draw_query() for _ in range(2)]

    def draw_type(self):
        return self.random.choice(COMMON_TYPES if self.random.random() < 0.6 else COLUMN_TYPES)

    def draw_query(self):
        marks, cast_share = [], self.random.choice([0, 0, 0.5, 1])

        def parameter(match):
            marks.append(match[0])
            kind = 'integer' if match[0] == '#' else self.kind.split('(')[0]
            return f'${len(marks)}' + (f'::{kind}' if self.random.random() < cast_share else '')
        return re.sub('[?#]', parameter, self.random.choice(STATEMENTS)), marks

    def draw_value(self, mark):
        if mark == '#':
            return self.random.randrange(5)
        kind = self.kind.split('(')[0] if self.random.random() < 0.8 else self.random.choice(list(TYPES))
        return self.random.choice(self.random.choice([['null'], ['1', '200', '30000'], ['1', '40000'], TYPES[kind]]))

    def draw_change(self):
        if self.random.random() < 0.3:
            return self.random.choice(CHANGES)
        self.kind = self.draw_type()
        return f'ALTER TABLE t ALTER a TYPE {self.kind} USING {stored_value(self.kind)}'

    def steps(self):
        """Yields scripts as strings, and queries as lists."""
        yield ('DROP TABLE IF EXISTS old CASCADE; DROP TABLE IF EXISTS t;'
               f'CREATE UNLOGGED TABLE t (id serial PRIMARY KEY, a {self.kind}); INSERT INTO t (a) SELECT {stored_value(self.kind)} FROM generate_series(1, 3)')
        for step in range(STEPS):
            if step >= WARM_UP and self.random.random() < 0.15:
                yield f'BEGIN {self.draw_change()}; EXCEPTION WHEN OTHERS THEN NULL; END'
            for sql, marks in self.queries:
                yield [sql, *map(self.draw_value, marks)]
        yield ['SELECT * FROM t ORDER BY id']


def setUpModule():
    Case.server = unittest.enterModuleContext(postgres.Server(('-c', 'autovacuum=off', '-c', 'log_min_messages=fatal')))
    Case.address = Case.server.uri + PATIENT
    if int(Case.server.ask('SHOW server_version_num')) < 140000:
        raise unittest.SkipTest('the counters of plans need PostgreSQL 14')


class Case(unittest.TestCase):
    start, setUp, script = test_sql.Both.start, test_sql.Postgres.setUp, test_sql.Postgres.script

    def prepared(self, node, **options):
        """A statement that begins with a parenthesis is never prepared itself."""
        return [row['statement'] for row in node.rows('(SELECT statement FROM pg_prepared_statements)', **options)]

    def plans_after(self, node, count, sql, *parameters):
        for _ in range(count):
            node.rows(sql, *parameters)
        return node.rows(f'({PLANS})')[0]

    def warm(self, node, sql, *parameters, who='a'):
        """Returns when the connection has prepared the statement, which its ten seconds may undo."""
        soon(lambda: [node.rows(sql, *parameters, who=who) for _ in OFTEN] and sql in self.prepared(node, who=who))

    def warm_two(self, node, sql, *parameters):
        """Both connections of the pool prepare the statement."""
        for who in 'ab':
            node.rows('BEGIN', who=who)
        for who in 'ab':
            self.warm(node, sql, *parameters, who=who)
        for who in 'ab':
            node.rows('COMMIT', who=who)

    def migrate(self, node, number, sql, address=None):
        node.begin_start(address or self.address, [(number, sql)], verb='prepare')
        answer = node.receive('prepare')
        self.assertEqual(answer.error, 'ES_OK', answer.term)


class Unprepared(Case):
    def start(self, *arguments, **options):
        return super().start(*arguments, no_cache=True, **options)

    def test_nothing_is_prepared_with_no_statement_cache(self):
        self.assertEqual(self.plans_after(self.start(size=1), 20, LOOK_UP, 1), {'custom': None, 'generic': None})

    def test_a_locked_partition_delays_no_query_of_another(self):
        node = self.start([(1, 'CREATE TABLE t (n int) PARTITION BY LIST (n); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1);'
                               'CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2)')], self.address + '&options=-clock_timeout%3D1000', size=2)
        for sql in 'BEGIN', 'LOCK t1':
            node.rows(sql, who='holder')
        for _ in range(20):
            self.assertEqual(node.rows('SELECT n FROM t WHERE n = $1', 2), [])


class Prepared(Case):
    """A connection may forget its statements between any two steps, since that depends on the time."""

    def start(self, *arguments, size=1, **options):
        return super().start(*arguments, size=size, **options)

    def test_the_server_keeps_the_plan_for_any_parameter_also_in_a_transaction(self):
        self.script('CREATE TABLE t (id bigint PRIMARY KEY, name text UNIQUE); INSERT INTO t SELECT n, n FROM generate_series(1, 999) n; ANALYZE t')
        for query in ['SELECT name FROM t WHERE id = $1', 2**40], ['UPDATE t SET id = id WHERE name = $1', binary('7')]:
            for before, after in ([], []), (['BEGIN'], ['COMMIT']):
                node = self.start([])

                def plans():
                    for sql in before:
                        node.rows(sql)
                    counts = self.plans_after(node, 20, *query)
                    for sql in after:
                        node.rows(sql)
                    return counts
                soon(plans, holds=lambda counts: counts['custom'] == 5 and counts['generic'] >= 11)

    def test_null_does_not_keep_the_old_type_of_a_column(self):
        node, update = self.start([(1, 'CREATE TABLE t AS SELECT 1::float8 AS a')]), 'UPDATE t SET a = COALESCE($1, a)'
        self.plans_after(node, 7, update, 'null')
        self.script('ALTER TABLE t ALTER a TYPE numeric; UPDATE t SET a = 1234567890.123456789')
        node.rows(update, 'null')
        self.assertEqual(self.server.ask('SELECT a FROM t'), '1234567890.123456789')

    def test_a_literal_that_names_a_moment_is_never_frozen(self):
        node = self.start([])
        for literal in "'now'", "' NOW '", '$$now$$', "lower('[now,)'::tstzrange)", "('{now}'::timestamptz[])[1]":
            times = {node.rows(f'SELECT {literal}::timestamptz AS t')[0]['t'] for _ in range(2 * len(OFTEN))}
            self.assertEqual(len(times), 2 * len(OFTEN), literal)
        for literal in "'today'", "'10:00 tomorrow'", "'yesterday 10:00'":
            self.plans_after(node, len(OFTEN), f'SELECT {literal}::timestamptz')
        self.assertEqual(self.prepared(node), [])
        self.warm(node, "SELECT now(), 'known' AS today -- now")

    def test_no_value_is_changed_by_the_type_that_its_column_has_had(self):
        node, insert = self.start([]), 'INSERT INTO t VALUES ($1)'
        uuid, digits = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '0.12345678901234567891'
        for before, first, after, term, stored in (
                ('integer', 1, 'text', binary('007'), '007'), ('integer', 1, 'bigint', 2**40, str(2**40)),
                ('smallint', 1, 'integer', -2**20, str(-2**20)), ('smallint', 1, 'integer', 2**20, str(2**20)), ('bigint', 1, 'numeric', 2.5, '2.5'),
                ('numeric', 1, 'text', binary('007'), '007'), ('real', 0.5, 'float8', 0.1, '0.1'),
                ('float8', 0.5, 'numeric', 0.1 + 0.2, str(0.1 + 0.2)),
                ('float8', 0.5, 'numeric', f'{{decimal,{binary(digits)}}}', digits), ('boolean', 'true', 'text', binary('y'), 'y'),
                ('uuid', binary(uuid), 'text', binary(uuid.upper()), uuid.upper()), ('jsonb', '{json,<<"1">>}', 'text', binary('[1,2]'), '[1,2]'),
                ('date', binary('2026-03-01'), 'timestamp', binary('2026-03-01 10:00'), '2026-03-01 10:00:00'),
                ('date', binary('2026-03-01'), 'text', binary('2026/03/01'), '2026/03/01'), ('date', binary('2026-03-01'), 'text', binary('Mar-1-2026'), 'Mar-1-2026'),
                ('timestamptz', '{time,0}', 'text', binary('2026-03-01'), '2026-03-01'), ('bytea', binary('a'), 'text', binary('a'), 'a'),
                ('interval', binary('1 h'), 'text', binary('1 h'), '1 h')):
            with self.subTest(before=before, after=after):
                node.rows('ROLLBACK')
                self.migrate(node, next(NUMBERS), f'DROP TABLE IF EXISTS t; CREATE TABLE t (a {before})')
                self.warm(node, insert, first)
                self.script(f'TRUNCATE t; ALTER TABLE t ALTER a TYPE {after} USING NULL')
                for query in ['BEGIN'], [insert, term], ['COMMIT']:
                    node.rows(*query)
                self.assertEqual(self.server.ask('SELECT a FROM t'), stored)

    def test_nor_is_a_value_of_a_read(self):
        node, select = self.start([(1, "CREATE TABLE t AS SELECT '2026-03-01'::date AS a")]), 'SELECT FROM t WHERE a = $1'
        self.warm(node, select, binary('2026-03-01'))
        self.script('ALTER TABLE t ALTER a TYPE timestamp')
        self.assertEqual(node.rows(select, binary('2026-03-01 10:00')), [])

    def test_the_usual_value_of_each_type_runs_prepared(self):
        node = self.start([(1, "CREATE TYPE mood AS ENUM ('a')")])
        writes = [('smallint', 2**15 - 1), ('integer', binary('-42')), ('bigint', 2**63 - 1), ('numeric', 1), ('numeric', '{decimal,<<"1.5">>}'),
                  ('text', binary('007')), ('text', 7), ('varchar(9)', binary('a')), ('boolean', 'true'), ('bytea', '{blob,<<"a">>}'), ('mood', 'null'),
                  ('json', '{json,<<"1">>}'), ('jsonb', '{json,<<"1">>}'), ('timestamp', '{time,0}'), ('timestamptz', '{time,0}'),
                  ('date', binary('2026-03-19')), ('uuid', binary('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380f11'))]
        reads = [('float8', 0.5), ('mood', binary('a')), ('boolean', 1), ('uuid', binary('A' * 32)), ('jsonb', binary('1')), ('bytea', binary('a'))]
        for sql, cases in ('INSERT INTO t VALUES ($1)', writes), ('SELECT FROM t WHERE a = $1', reads):
            for kind, term in cases:
                def plans():
                    self.migrate(node, next(NUMBERS), f'DROP TABLE IF EXISTS t; CREATE TABLE t (a {kind})')
                    return kind, self.plans_after(node, len(OFTEN), sql, term)
                soon(plans, holds=lambda result: result[1]['custom'] == len(OFTEN) - 4)

    def test_a_change_of_the_schema_by_the_pool_itself_fails_no_transaction(self):
        node = self.start(size=2)
        for kind, before, after in ('bigint', [], []), ('smallint', ['BEGIN'], ['COMMIT']):
            self.warm_two(node, LOOK_UP, 1)
            for sql in *before, f'ALTER TABLE items ALTER price TYPE {kind}':
                node.rows(sql)
            for _ in before:
                self.assertEqual(node.rows(LOOK_UP, 1), [{'price': 0}])
            for sql in after:
                node.rows(sql)
            for sql in 'BEGIN', 'SELECT 1':
                for who in 'ab':
                    node.rows(sql, who=who)
            for who in 'ab':
                self.assertEqual(node.rows(LOOK_UP, 1, who=who), [{'price': 0}])
                node.rows('COMMIT', who=who)

    def test_a_table_that_a_transaction_creates_hides_that_of_a_prepared_statement(self):
        node = self.start()
        for sql in 'BEGIN', 'CREATE TEMP TABLE other (n int) ON COMMIT DROP', 'COMMIT':
            node.rows(sql)
        self.warm(node, LOOK_UP, 1)
        for sql in 'BEGIN', 'CREATE TEMP TABLE items ON COMMIT DROP AS SELECT 1 AS id, 7 AS price':
            node.rows(sql)
        self.assertEqual(node.rows(LOOK_UP, 1), [{'price': 7}])

    def test_the_plan_cache_mode_of_the_user_applies(self):
        node = self.start(address=self.address + '&options=-cplan_cache_mode%3Dforce_custom_plan')
        soon(lambda: self.plans_after(node, 20, LOOK_UP, 1), holds=lambda counts: counts['generic'] == 0 and counts['custom'] >= 16)

    def test_outside_a_transaction_a_stale_statement_runs_as_text(self):
        node = self.start()
        for sql, value, change, rows in (
                ('SELECT * FROM items WHERE id = $1', 1, 'ADD note text', [{'id': 1, 'price': 0, 'note': None}]),
                ('SELECT price FROM items WHERE price = $1', 0, 'ALTER price TYPE bigint', [{'price': 0}]),
                ('SELECT id FROM items WHERE price <> $1', binary('7'), 'ALTER price TYPE text', [{'id': 1}])):
            self.warm(node, sql, 1)
            self.script(f'ALTER TABLE items {change}')
            self.assertEqual(node.rows(sql, value), rows)
            self.assertEqual(node.command('status').json.count('"sqlstate":""'), 1)
            self.assertEqual(self.prepared(node), [])

    def test_so_it_does_if_its_parameter_has_become_valid(self):
        node, sql = self.start([(1, "CREATE TYPE mood AS ENUM ('a'); CREATE TABLE t AS SELECT 'a'::mood AS m")]), 'SELECT FROM t WHERE m <> $1'
        self.warm(node, sql, binary('a'))
        self.script('ALTER TABLE t ALTER m TYPE text')
        self.assertEqual(node.rows(sql, binary('b')), [{}])
        self.assertEqual(self.prepared(node), [])

    def test_a_number_for_a_column_that_has_become_text_is_rejected(self):
        node, sql = self.start(), 'SELECT id FROM items WHERE price < $1'
        self.warm(node, sql, 1)
        self.script('ALTER TABLE items ALTER price TYPE text')
        soon(lambda: '$1::text' in node.ask(sql, 1).term)

    def test_so_it_does_if_the_server_adds_the_parameters_to_errors(self):
        node, sql = self.start(address=self.address + '&options=-clog_parameter_max_length_on_error%3D64'), 'SELECT * FROM items WHERE id = $1'
        self.warm(node, sql, 1)
        self.script('ALTER TABLE items ADD note text')
        self.assertEqual(node.rows(sql, 1), [{'id': 1, 'price': 0, 'note': None}])

    def test_inside_a_transaction_a_stale_statement_is_busy_once_for_the_whole_pool(self):
        node, lengths = self.start([(1, ITEMS + '; ALTER TABLE items ALTER price TYPE varchar(1)')], size=2), itertools.count(2)

        def make_stale():
            self.warm_two(node, LOOK_UP, 1)
            self.script(f'ALTER TABLE items ALTER price TYPE varchar({next(lengths)})')
            node.rows('BEGIN')
            answer = node.ask(LOOK_UP, 1)
            node.rows('ROLLBACK')
            return answer
        answer = soon(make_stale, holds=lambda answer: answer.error != 'ES_OK')
        self.assertRegex(f'{answer.error} {answer.term}', r'^ES_EBUSY .*retry the transaction.*\(SQLSTATE 0A000\)$')
        for who in 'ab':
            node.rows('BEGIN', who=who)
            self.assertEqual(self.prepared(node, who=who), [])
            self.assertEqual(node.rows(LOOK_UP, 1, who=who), [{'price': '0'}])

    def test_an_invalid_value_has_its_own_error_and_empties_no_cache(self):
        node = self.start()
        for sql, error in (LOOK_UP, 'ES_ERANGE'), ('SELECT $1::tsquery', 'ES_EINVAL'):
            def is_still_prepared():
                self.warm(node, sql, 1)
                node.fails(error, sql, binary('a b'))
                node.rows('BEGIN')
                node.fails(error, sql, binary('a b'))
                node.rows('ROLLBACK')
                return sql in self.prepared(node)
            soon(is_still_prepared)

    def test_a_statement_is_stale_when_the_type_of_its_parameter_is_replaced(self):
        node, sql = self.start([(1, "CREATE TYPE mood AS ENUM ('a')")]), 'SELECT $1::mood::text AS m'
        self.warm(node, sql, binary('a'))
        self.script("DROP TYPE mood; CREATE TYPE mood AS ENUM ('a')")
        node.rows('BEGIN')
        self.assertIn(node.ask(sql, binary('a')).error, ['ES_EBUSY', 'ES_OK'])
        node.rows('ROLLBACK')
        self.assertEqual(node.rows(sql, binary('a')), [{'m': 'a'}])

    def test_so_it_is_if_it_has_waited_for_the_lock_of_that_migration(self):
        migrator = self.start([])
        self.script("CREATE TYPE mood AS ENUM ('a'); CREATE TABLE t (m mood)")
        for sql, begins in itertools.product(['SELECT 1 FROM t WHERE m = $1', 'INSERT INTO t VALUES ($1)', 'UPDATE t SET m = $1'], [False, True]):
            node = self.start([])
            self.warm(node, sql, binary('a'))
            for step in ('BEGIN', 'ALTER TYPE mood RENAME TO former', "CREATE TYPE mood AS ENUM ('a')",
                         'ALTER TABLE t ALTER m TYPE mood USING m::text::mood', 'DROP TYPE former'):
                migrator.rows(step)
            if begins:
                node.rows('BEGIN')
            node.post(sql, binary('a'))
            self.server.await_answer("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'relation'", '1')
            migrator.rows('COMMIT')
            answer = node.receive('a')
            self.assertIn(answer.error, ['ES_OK', 'ES_EBUSY'] if begins else ['ES_OK'], answer.term)
            node.close()

    def test_a_transaction_that_chooses_a_schema_uses_no_statement_of_another(self):
        node, sql = self.start([]), 'SELECT status FROM orders WHERE id = $1'
        for tenant in 'ab':
            self.script(f"CREATE ROLE {tenant}; CREATE SCHEMA AUTHORIZATION {tenant}; SET ROLE {tenant}; CREATE TYPE status AS ENUM ('{tenant}');"
                        f"CREATE TABLE orders AS SELECT 1 AS id, '{tenant}'::status AS status")
            self.addCleanup(self.script, f'DROP OWNED BY {tenant}; DROP ROLE {tenant}')
        for choice, *parameters in (['SET LOCAL search_path = {}'], ["set local schema '{}'"], ['/* tenant */ SET LOCAL ROLE {}'],
                                    ['SET LOCAL SESSION AUTHORIZATION {}'], ["SELECT set_config('search_path', '{}', true)"],
                                    ['SELECT SET_CONFIG($2, $1, true)', '<<"{}">>', '<<"role">>']):
            for tenant in 'ab' * len(OFTEN):
                node.rows('BEGIN')
                node.rows(choice.format(tenant), *(each.format(tenant) for each in parameters))
                node.rows('SELECT 1')
                self.assertEqual(node.rows(sql, 1), [{'status': tenant}])
                node.rows('COMMIT')

    def test_neither_such_a_transaction_nor_another_setting_ends_the_preparing(self):
        node = self.start()

        def is_prepared():
            for step in (['BEGIN'], ['SET LOCAL ROLE shop'], ['COMMIT'], ['BEGIN'], ['SET LOCAL app.tenant = 1'], ['SET LOCAL lock_timeout = 0'],
                         ['SET CONSTRAINTS ALL DEFERRED'], ["SELECT set_config('lock_timeout', '0', true)"], ["SELECT 'role'"]):
                node.rows(*step)
            node.rows('SELECT set_config($1, $2::text, true), $3::text, $4::bytea', binary('app.tenant'), 1, 'null', '{blob,<<"role">>}')
            for _ in OFTEN:
                node.rows(LOOK_UP, 1)
            statements = self.prepared(node)
            node.rows('COMMIT')
            return LOOK_UP in statements
        soon(is_prepared)

    def test_an_upgrade_that_adds_a_column_under_load_fails_no_query_on_any_node(self):
        nodes = [self.start(size=3) for _ in range(2)]
        star = 'SELECT * FROM items WHERE id = 1'
        script = ['BEGIN', star, 'UPDATE items SET price = price + 1 RETURNING price', 'SELECT price FROM items', 'COMMIT']
        callers = [(node, who) for node in nodes for who in 'abc']

        def serve(meanwhile=lambda: None):
            """Returns whether all have seen the column."""
            for (node, who), sql in itertools.product(callers, script):
                node.post(sql, who=who)
            meanwhile()
            answers = [(sql, node.receive(who)) for (node, who), sql in itertools.product(callers, script)]
            self.assertEqual([answer for _, answer in answers if answer.error != 'ES_OK'], [])
            return all('note' in answer.json for sql, answer in answers if sql == star)
        for _ in OFTEN:
            serve()
        serve(lambda: self.migrate(nodes[0], 2, 'ALTER TABLE items ADD note text'))
        self.assertTrue(all([serve() for _ in OFTEN]))
        self.assertEqual(nodes[1].price(), len(callers) * (2 * len(OFTEN) + 1))

    def test_a_transaction_does_not_use_a_prepared_statement_with_a_star(self):
        node, star = self.start(), 'SELECT * FROM items WHERE id = $1'
        self.warm(node, star, 1)
        self.script('ALTER TABLE items ADD note text')
        node.rows('BEGIN')
        self.assertIn('note', node.rows(star, 1)[0])

    def test_after_a_migration_of_this_node_no_connection_keeps_the_type_of_a_parameter(self):
        node, insert = self.start([(1, 'CREATE TABLE t (a integer)')], size=2), 'INSERT INTO t VALUES ($1)'
        self.warm_two(node, insert, 1)
        node.rows('BEGIN', who='early')
        self.migrate(node, 2, 'TRUNCATE t; ALTER TABLE t ALTER a TYPE text')
        for who in 'early', 'a':
            node.rows(insert, binary('007'), who=who)
        node.rows('COMMIT', who='early')
        self.assertEqual(self.server.ask('SELECT a FROM t').split(), ['007', '007'])

    def test_another_schema_change_is_noticed_within_ten_seconds_also_in_an_open_transaction(self):
        node, insert = self.start([(1, 'CREATE TABLE t (a integer)')], size=2), 'INSERT INTO t VALUES ($1)'
        self.warm_two(node, insert, 1)
        node.rows('BEGIN', who='early')
        self.script('TRUNCATE t; ALTER TABLE t ALTER a TYPE text')
        time.sleep(10)  # the promise is this time
        for who in 'early', 'a':
            node.rows(insert, binary('007'), who=who)
        node.rows('COMMIT', who='early')
        self.assertEqual(self.server.ask('SELECT a FROM t').split(), ['007', '007'])

    def test_forgetting_disturbs_neither_the_start_nor_the_own_statements_of_a_transaction(self):
        node = self.start()
        self.warm(node, LOOK_UP, 1)
        self.migrate(node, 2, 'SELECT 1')
        for sql in 'BEGIN ISOLATION LEVEL SERIALIZABLE', 'PREPARE own AS SELECT 7 AS n':
            node.rows(sql)
        self.migrate(node, 3, 'SELECT 1')
        for _ in OFTEN:
            node.rows(LOOK_UP, 1)
        self.assertEqual(node.rows('EXECUTE own'), [{'n': 7}])

    def test_a_function_may_drop_the_statements_at_any_time(self):
        node = self.start([(1, "CREATE FUNCTION forget() RETURNS void LANGUAGE plpgsql AS 'BEGIN DEALLOCATE ALL; END'")])
        for count in range(1, 14):
            for number in range(count):
                self.assertEqual(node.rows('SELECT $1::text AS t', binary(str(number))), [{'t': str(number)}])
            node.rows('SELECT forget()')

    def test_a_statement_reports_the_failure_of_its_commit(self):
        node, insert = self.start([(1, 'CREATE TABLE t (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)')]), 'INSERT INTO t VALUES ($1)'
        self.warm(node, insert, 'null')
        backend = node.rows('SELECT pg_backend_pid()')
        node.rows(insert, 0)
        node.fails('ES_EEXIST', insert, 0)
        self.assertEqual(node.rows('SELECT pg_backend_pid()'), backend)

    def test_a_blob_stays_one_in_a_statement_that_was_prepared_for_a_string(self):
        node = self.start([])
        for count in 1, 70:
            sql, others = 'SELECT ' + ' || '.join(f'${number + 1}::text' for number in range(count)) + ' AS t', ['<<>>'] * (count - 1)
            self.warm(node, sql, *others, binary('a'))
            self.assertEqual(node.rows(sql, *others, '{blob,<<"a">>}'), [{'t': r'\x61'}])

    def test_a_statement_that_has_run_is_not_repeated(self):
        node = self.start([(1, "CREATE SEQUENCE s; CREATE FUNCTION f() RETURNS void LANGUAGE plpgsql AS $$BEGIN PERFORM nextval('s'); EXECUTE 'EXECUTE absent'; END$$;"
                               'CREATE VIEW v AS SELECT f()::text')])
        for _ in OFTEN:
            node.fails('ES_EINVAL', 'SELECT * FROM v')
        self.assertEqual(self.server.ask('SELECT last_value FROM s'), str(len(OFTEN)))

    def test_nor_is_one_whose_error_looks_like_that_of_a_stale_statement(self):
        """Without the tap only a row shows that it has run."""
        sql = "SELECT nextval('s'), CASE WHEN n = $1 THEN array_in('{1}', n::oid, -1) IS NULL END FROM generate_series(1, 2) n"
        self.script('CREATE SEQUENCE s')
        for driver, failing_row in (test_sql.DRIVER, 1), (test_sql.DRIVER, 2), (UNTAPPED, 2):
            self.script('ALTER SEQUENCE s RESTART')
            with unittest.mock.patch.object(test_sql, 'DRIVER', driver):
                node = self.start([])
            for _ in OFTEN:
                self.assertIn('cache lookup failed for type', node.fails('ES_EINVAL', sql, failing_row))
            self.assertEqual(self.server.ask('SELECT last_value FROM s'), str(failing_row * len(OFTEN)))

    def test_a_wrong_statement_keeps_its_error_in_a_transaction(self):
        node = self.start([])
        for _ in OFTEN:
            node.rows('BEGIN')
            self.assertIn('42P01', node.fails('ES_EINVAL', 'SELECT 1 FROM absent'))
            node.rows('ROLLBACK')

    def test_the_cache_is_bounded_and_survives_a_discard(self):
        node = self.start()
        for number in range(300):
            for _ in OFTEN:
                node.post(f'SELECT {number} AS n')
            self.assertEqual({node.receive('a').json for _ in OFTEN}, {f'[{{"n":{number}}}]'})
        self.assertLessEqual(len(self.prepared(node)), 256)
        node.rows('DEALLOCATE ALL')
        node.rows('SELECT 0 AS n')
        self.warm(node, 'SELECT 0 AS n')

    def test_a_statement_is_cancelled_before_while_and_after_it_is_prepared(self):
        holder = self.start()
        for uses in 3, 4, 5:
            node, price = self.start(), holder.price()
            for _ in range(uses):
                node.rows(RAISE)
            for sql in 'BEGIN', 'LOCK items':
                holder.rows(sql)
            node.fails('ES_ETIMEOUT', RAISE, timeout_ms=SHORT_MS)
            self.server.await_answer("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'relation'", '0')
            holder.rows('COMMIT')
            for _ in OFTEN:
                node.rows(RAISE)
            self.assertEqual(node.price(), price + uses + len(OFTEN))


class Differential(Case):
    def run_story(self, steps, node, change, comment=str):
        """Returns the answer and the status of each query, and the number of plans that prepared statements have now."""
        seen = []
        for is_script, group in itertools.groupby(steps, lambda step: isinstance(step, str)):
            group = list(group)
            if is_script:
                change(f'DO $$BEGIN {"; ".join(group)}; END$$')
                continue
            node.send('\n'.join(f'{{a,{{{LIMIT_MS},<<"{sql}{comment()}">>,[{",".join(map(str, values))}]}}}}\n{{a,status}}' for sql, *values in group))
            seen += [(query, node.receive('a'), node.receive('a').json) for query in group]
        return seen, node.rows(f'({PLANS})')[0]['custom'] or 0

    def test_seeded_statements_have_the_same_effects_in_each_mode(self):
        """The reference is a pool that has never seen a text before. The schema is changed by a migration, or through the pool. No plan is generic."""
        def start(name, **options):
            self.script(f'CREATE SCHEMA IF NOT EXISTS {name}')
            address = f'{self.address}&options=-csearch_path%3D{name}%20-cplan_cache_mode%3Dforce_custom_plan'
            return self.start([], address, size=1, prefix=['env', 'ES_SCHEDULERS=1'], **options)
        fresh, own, prepared, numbers = start('fresh', no_cache=True), start('own'), start('prepared'), itertools.count(1)
        sides = [(fresh, start('fresh').rows, lambda: f' -- {next(numbers)}'), (own, own.rows), (prepared, lambda sql: self.migrate(prepared, next(numbers), sql))]
        prepared_seeds = errors = queries = 0
        for seed in SEEDS:
            steps = list(Story(seed).steps())
            (plain, _), (usual, _), (cached, plans) = (self.run_story(steps, *side) for side in sides)
            context = f'ES_TEST_SEED={seed}: {[step for step in steps if isinstance(step, str)]}'
            for ours, theirs in *zip(usual, plain), *zip(cached, plain):
                self.assertEqual(ours, theirs, context)
            prepared_seeds += plans > 0
            queries += len(cached)
            errors += sum(answer.error != 'ES_OK' for _, answer, _ in cached)
        print(f'{len(SEEDS)} seeds, {prepared_seeds} with prepared statements; {queries} queries, {errors} errors')
        self.assertGreaterEqual(prepared_seeds, len(SEEDS) // 4)


if __name__ == '__main__':
    if not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    runner.main()
