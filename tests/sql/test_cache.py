"""test_cache.py DRIVER - PostgreSQL gives the same results, errors, rows and plans with and without the statement cache.

The differential test runs 100 seeds, and 5,000 with ES_ROUNDS_DIVISOR=1. ES_TEST_SEED runs one."""
import itertools
import os
import random
import re
import unittest

import test_sql
from test_sql import LIMIT_MS, PATIENT, binary
import postgres
import runner

SEEDS = range(5000 if os.environ.get('ES_ROUNDS_DIVISOR') == '1' else 100)
if 'ES_TEST_SEED' in os.environ:
    SEEDS = [int(os.environ['ES_TEST_SEED'])]
WARM_UP, STEPS = 6, 30
PLANS = "SELECT sum(custom_plans)::int AS custom, sum(generic_plans)::int AS generic FROM pg_prepared_statements WHERE name <> 'engset_path_check'"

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
        yield ['DEALLOCATE ALL']
        for step in range(STEPS):
            if step >= WARM_UP and self.random.random() < 0.15:
                yield f'BEGIN {self.draw_change()}; EXCEPTION WHEN OTHERS THEN NULL; END'
            for sql, marks in self.queries:
                yield [sql, *map(self.draw_value, marks)]
        yield ['SELECT * FROM t ORDER BY id']


class Cache(unittest.TestCase):
    start, setUp, script = test_sql.Both.start, test_sql.Postgres.setUp, test_sql.Postgres.script

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(postgres.Server(('-c', 'autovacuum=off', '-c', 'log_min_messages=fatal')))
        cls.address = cls.server.uri + PATIENT
        if int(cls.server.ask('SHOW server_version_num')) < 140000:
            raise unittest.SkipTest('the counters of plans need PostgreSQL 14')

    def plans_after(self, node, count, sql, *parameters):
        for _ in range(count):
            node.rows(sql, *parameters)
        return node.rows(PLANS)[0]

    def test_a_cached_statement_never_gets_a_generic_plan(self):
        for query in ['SELECT price FROM items WHERE id = $1', 1], ['SELECT price FROM items'], ['UPDATE items SET price = $1', 1]:
            node = self.start(size=1)
            plans = [self.plans_after(node, 1, *query) for _ in range(20)]
            self.assertEqual({each['generic'] for each in plans}, {None, 0}, query)
            self.assertEqual(max(each['custom'] or 0 for each in plans), 5, query)
            self.assertEqual(node.rows("SELECT current_setting('plan_cache_mode') AS m"), [{'m': 'auto'}])

    def test_the_plan_cache_mode_of_the_user_applies(self):
        for mode, plans in ('auto', (5, 10)), ('force_generic_plan', (0, 15)), ('force_custom_plan', (15, 0)):
            node = self.start(address=f'{self.address}&options=-cplan_cache_mode%3D{mode}', size=1)
            counts = self.plans_after(node, 20, 'SELECT price FROM items WHERE id = $1', 1)
            self.assertEqual((counts['custom'], counts['generic']), plans, mode)

    def test_the_switch_turns_the_cache_off(self):
        node = self.start(size=1, no_cache=True)
        for _ in range(20):
            node.price()
        self.assertEqual(node.rows('SELECT name FROM pg_prepared_statements'), [])

    def test_a_locked_partition_delays_no_query_of_another(self):
        node = self.start([(1, 'CREATE TABLE t (n int) PARTITION BY LIST (n); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1);'
                               'CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2)')], self.address + '&options=-clock_timeout%3D1000', size=2)
        for sql in 'BEGIN', 'LOCK t1':
            node.rows(sql, who='holder')
        self.assertGreater(self.plans_after(node, 20, 'SELECT n FROM t WHERE n = $1', 2)['custom'], 0)

    def test_null_does_not_keep_the_old_type_of_a_column(self):
        node, update = self.start([(1, 'CREATE TABLE t AS SELECT 1::float8 AS a')], size=1), 'UPDATE t SET a = COALESCE($1, a)'
        self.plans_after(node, 7, update, 'null')
        self.script('ALTER TABLE t ALTER a TYPE numeric; UPDATE t SET a = 1234567890.123456789')
        node.rows(update, 'null')
        self.assertEqual(self.server.ask('SELECT a FROM t'), '1234567890.123456789')

    def test_a_function_may_drop_the_statements_at_any_time(self):
        node = self.start([(1, "CREATE FUNCTION forget() RETURNS void LANGUAGE plpgsql AS 'BEGIN DEALLOCATE ALL; END'")], size=1)
        for count in range(1, 14):
            for number in range(count):
                self.assertEqual(node.rows('SELECT $1::text AS t', binary(str(number))), [{'t': str(number)}])
            node.rows('SELECT forget()')

    def run_story(self, steps, node, admin):
        """Returns the answer and the status of each query, and the number of plans that prepared statements have now."""
        seen = []
        for is_script, group in itertools.groupby(steps, lambda step: isinstance(step, str)):
            group = list(group)
            if is_script:
                admin.rows(f'DO $$BEGIN {"; ".join(group)}; END$$')
                continue
            node.send('\n'.join(f'{{a,{{{LIMIT_MS},<<"{sql}">>,[{",".join(map(str, values))}]}}}}\n{{a,status}}' for sql, *values in group))
            seen += [(query, node.receive('a'), node.receive('a').json) for query in group]
        return seen, node.rows(PLANS)[0]['custom'] or 0

    def test_seeded_statements_and_schema_changes_have_the_same_effects_without_the_cache(self):
        sides = []
        for name in 'cached', 'plain':
            self.script(f'CREATE SCHEMA {name}')
            address = f'{self.address}&options=-csearch_path%3D{name}'
            sides.append([self.start([], address, size=1, no_cache=name == 'plain', prefix=['env', 'ES_SCHEDULERS=1']) for _ in range(2)])
        prepared_seeds = errors = queries = 0
        for seed in SEEDS:
            steps = list(Story(seed).steps())
            (cached, plans), (plain, _) = (self.run_story(steps, *side) for side in sides)
            context = f'ES_TEST_SEED={seed}: {[step for step in steps if isinstance(step, str)]}'
            for ours, theirs in zip(cached, plain):
                self.assertEqual(ours, theirs, context)
            prepared_seeds += plans > 0
            queries += len(cached)
            errors += sum(answer.error != 'ES_OK' for _, answer, _ in cached)
        print(f'{len(SEEDS)} seeds, {prepared_seeds} with prepared statements; {queries} queries, {errors} errors')
        self.assertGreaterEqual(prepared_seeds, len(SEEDS) // 3)


if __name__ == '__main__':
    if not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    runner.main()
