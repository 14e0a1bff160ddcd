"""test_sql.py DRIVER CLASS - engset/sql.h on a real SQLite or PostgreSQL. Most tests expect the same of both."""
import base64
import collections
import contextlib
import json
import os
import pathlib
import random
import socket
import sqlite3
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import postgres
import runner
from os_process import Child
from waiting import soon

DRIVER = sys.argv.pop(1)
LIMIT_MS, SHORT_MS = 100000, 200
PATIENT = '?connect_timeout=100'  # for a busy machine
ITEMS = 'CREATE TABLE items (id INTEGER PRIMARY KEY, price INTEGER NOT NULL); INSERT INTO items VALUES (1, 0)'
RAISE = 'UPDATE items SET price = price + 1'
SAMPLE = pathlib.Path(__file__).with_name('format_1.sql').read_text()
Answer = collections.namedtuple('Answer', 'error term json')


def binary(text):
    return f'<<{",".join(map(str, text.encode() if isinstance(text, str) else text))}>>'


class Node:
    """A running driver.c. Parameters are terms as text."""

    def __init__(self, test, prefix=()):
        self.test, self.answers = test, collections.defaultdict(collections.deque)
        self.child = test.enterContext(Child(*prefix, DRIVER, stdin=subprocess.PIPE, stdout=subprocess.PIPE, log=True))
        test.addCleanup(self.close)

    def close(self):
        if self.child.returncode is None:
            self.child.communicate()
            self.test.assertEqual(self.child.returncode, 0, self.child.log())

    def send(self, term):
        print(term, file=self.child.stdin, flush=True)

    def receive(self, who):
        while not self.answers[who]:
            line = self.child.stdout.readline()
            if not line:
                self.test.fail(self.child.log())
            name, *answer = line.rstrip('\n').split('\t', 3)
            self.answers[name].append(Answer(*answer))
        return self.answers[who].popleft()

    def begin_start(self, address, migrations, size=0, queue=0, idle_ms=LIMIT_MS, result_bytes=0, migration_ms=0, no_cache=False,
                    verb='start'):
        steps = ','.join(f'{{{number},{binary(sql)}}}' for number, sql in migrations)
        self.send(f'{{{verb},{binary(address)},{size},{queue},{idle_ms},{result_bytes},{migration_ms},{str(no_cache).lower()},'
                  f'[{steps}]}}')

    def post(self, sql, *parameters, who='a', timeout_ms=LIMIT_MS):
        self.send(f'{{{who},{{{timeout_ms},{binary(sql)},[{",".join(map(str, parameters))}]}}}}')

    def ask(self, sql, *parameters, who='a', **options):
        self.post(sql, *parameters, who=who, **options)
        return self.receive(who)

    def rows(self, sql, *parameters, **options):
        answer = self.ask(sql, *parameters, **options)
        self.test.assertEqual(answer.error, 'ES_OK', f'{sql}: {answer.term}\n{self.child.log()}')
        return json.loads(answer.json)

    def fails(self, error, sql, *parameters, **options):
        answer = self.ask(sql, *parameters, **options)
        self.test.assertEqual(answer.error, error, f'{sql} {parameters}: {answer.term}')
        return answer.term

    def command(self, command, who='a'):
        self.send(f'{{{who},{command}}}')
        return self.receive(who)

    def kill(self, name):
        self.command(name, 'kill')

    def price(self):
        return self.rows('SELECT price FROM items', who='reader')[0]['price']


class Both:
    def start(self, migrations=((1, ITEMS),), address=None, refusal=None, prefix=(), **options):
        node = Node(self, prefix)
        node.begin_start(address or self.address, migrations, **options)
        answer = node.receive('start')
        self.assertEqual(answer.error, 'ES_ECLOSED' if refusal else 'ES_OK', answer.term)
        self.assertRegex(answer.term, refusal or '^')
        return node

    def numbers(self):
        return [row['number'] for row in self.start([]).rows('SELECT number FROM engset_migrations ORDER BY number')]

    # ---- values ----

    def test_values_come_back_equal(self):
        blob = bytes(range(256)) + rb'\\x\\000'
        columns = {
            'BOOLEAN': [('true', 'true'), ('false', 'false')],
            'BIGINT': [(str(n), str(n)) for n in (0, -2**63, 2**63 - 1)],
            'DOUBLE PRECISION': [(n, n) for n in ('19.99', '0.30000000000000004', '1.0e300', '5.0e-324', '-2.0')],
            'TEXT': [('<<>>', '""'), ('<<"007">>', '"007"'), (binary('ü😀"\\\n\1'), r'"ü😀\"\\\n\u0001"')],
            'BYTEA': [(f'{{blob,{binary(data)}}}', f'"{base64.b64encode(data).decode()}"') for data in (b'', b'\0', b'\0\1', b'\x0012', blob)],
            'DECIMAL(40, 15)': [(f'{{decimal,<<"{n}">>}}', n) for n in ('19.99', '20', '-0.001', '0', '0.000000000000001', '1234567890123.45',
                                                                        '9223372036854775807', '100000000000000000000')],
            'TIMESTAMPTZ': [('{time,0}', '"1970-01-01T00:00:00Z"'), ('{time,-1}', '"1969-12-31T23:59:59.999999Z"'),
                            ('{time,1772359200500000}', '"2026-03-01T10:00:00.5Z"'), ('{time,-62135596800000000}', '"0001-01-01T00:00:00Z"'),
                            ('{time,253402300799999999}', '"9999-12-31T23:59:59.999999Z"')],
            'TIMESTAMP': [('{time,1772359200000000}', '"2026-03-01T10:00:00Z"')],
            'JSONB': [(f'{{json,<<{json.dumps(text)}>>}}', text) for text in ('{"a": [1, null]}', '"a"', '7', '0.30000000000000004', 'null', 'true')],
        }
        node = self.start([(number, f'CREATE TABLE t{number} (v {kind})') for number, kind in enumerate(columns, 1)])
        for number, (kind, values) in enumerate(columns.items(), 1):
            for term, text in *values, ('null', 'null'):
                with self.subTest(kind=kind, term=term):
                    answers = [node.ask(f'INSERT INTO t{number} VALUES ($1) RETURNING v', term), node.ask(f'SELECT v FROM t{number}')]
                    node.rows(f'DELETE FROM t{number}')
                    for answer in answers:
                        self.assertEqual(answer.json, f'[{{"v":{text}}}]', answer.term)
                        if kind != 'TEXT':
                            self.assertEqual(answer.term.replace(' ', ''), f'[#{{<<"v">>=>{term}}}]'.replace(' ', ''))

    def test_many_rows_keep_their_floats_and_texts_of_each_length(self):
        rows = self.start().rows('WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 2999) '
                                 'SELECT i, CAST(i AS DOUBLE PRECISION) / 4 AS f, substr($1, 1 + i % 7, i % 80) AS t FROM n', binary('abcdefghi' * 10))
        self.assertEqual(rows, [{'i': i, 'f': i / 4, 't': ('abcdefghi' * 10)[i % 7:][:i % 80]} for i in range(3000)])

    def test_returning_gives_the_types_of_the_columns(self):
        node = self.start([(1, 'CREATE TABLE a (f DOUBLE PRECISION, n BIGINT, b BOOLEAN, d DECIMAL);'
                               'CREATE TABLE b (n BIGINT, f DOUBLE PRECISION, b BOOLEAN, d DECIMAL)')])
        for table in 'ab':
            answer = node.ask(f'INSERT INTO {table} (b, d, f, n) VALUES (TRUE, 1234567890123456, $1, 3) RETURNING *', 2.0)
            self.assertEqual(answer.json, '[{"b":true,"d":1234567890123456,"f":2.0,"n":3}]')

    def test_the_literals_of_sql_and_other_spellings_give_the_same_values(self):
        node = self.start([(1, 'CREATE TABLE t (b BOOLEAN, d DECIMAL(10, 2), t TIMESTAMPTZ, now TIMESTAMPTZ DEFAULT CURRENT_TIMESTAMP)')])
        node.rows("INSERT INTO t (b, d, t) VALUES (TRUE, 19.90, '2026-03-01T12:30:00+02:30'), (FALSE, $1, '2026-03-01 10:00Z')", '{decimal,<<"+0199e-1">>}')
        self.assertEqual(node.ask('SELECT d, t FROM t').json, '[%s,%s]' % (('{"d":19.9,"t":"2026-03-01T10:00:00Z"}',) * 2))
        self.assertEqual(node.rows("UPDATE t SET t = '2026-03-01 07:30-02:30' WHERE b RETURNING t"), [{'t': '2026-03-01T10:00:00Z'}])
        self.assertEqual(node.ask('SELECT count(*) AS n, sum(CAST(2 AS BIGINT)) AS s FROM t WHERE now > $1 AND d > $2', '{time,1}', '{decimal,<<"3">>}').term,
                         node.ask('SELECT 2 AS n, 4 AS s').term)
        self.assertEqual(node.rows('SELECT b FROM t WHERE b = $2 AND d > $1 AND d > $1', 1, 'true'), [{'b': True}])

    def test_a_wrong_query_gets_its_error_and_the_connection_goes_on(self):
        node = self.start(size=1)
        for value in binary(b'\xff'), binary('a\0'), 2**63, '{time,253402300800000000}', '{json,<<"{">>}', *(
                f'{{decimal,<<"{text}">>}}' for text in ('', '.', '1e', '1e 1', '1 ', 'NaN', '1e1001', '--1', '0x1')):
            self.assertIn('$1', node.fails('ES_ERANGE', 'SELECT $1', value))
        for value in 'other', '[1]', '{blob,1}':
            node.fails('ES_EINVAL', 'SELECT $1', value)
        for sql, *parameters in ('SELEC',), ('',), ('SELECT 1; SELECT 2',), ('SELECT $1',), ('SELECT 1', 1), ('SELECT $2', 1):
            node.fails('ES_EINVAL', sql, *parameters)
        self.assertIn('absent', node.fails('ES_EINVAL', 'SELECT absent FROM items'))
        node.fails('ES_EEXIST', 'INSERT INTO items VALUES (1, 1)')
        node.fails('ES_ERANGE', 'INSERT INTO items VALUES ($1, 1)', '<<"x">>')
        self.assertEqual(node.rows('/* a */ SELECT price FROM items; -- b'), [{'price': 0}])

    def test_rows_have_a_limit(self):
        node = self.start(size=1, result_bytes=10000)
        node.fails('ES_ELIMIT', 'WITH RECURSIVE ones(n) AS (SELECT 1 UNION ALL SELECT n FROM ones) SELECT n FROM ones')
        node.fails('ES_ELIMIT', 'SELECT $1', binary('a' * 10000))
        self.assertEqual(node.price(), 0)

    # ---- transactions ----

    def test_transactions_that_read_and_then_write_all_succeed(self):
        node, names = self.start(), [f'p{number}' for number in range(20)]
        statements = ['begin transaction;', 'SELECT price FROM items', RAISE, 'COMMIT', 'BEGIN', 'SELECT price FROM items', RAISE, 'COMMIT'] * 2
        for sql in statements:
            for who in names:
                node.post(sql, who=who)
        self.assertEqual({node.receive(who).error for who in names for _ in statements}, {'ES_OK'})
        self.assertEqual(node.price(), 80)

    def test_after_an_error_only_a_rollback_succeeds(self):
        node = self.start(size=1)
        for end, error in ('COMMIT', 'ES_EINVAL'), ('rollback', 'ES_OK'):
            node.rows('BEGIN')
            node.rows(RAISE)
            node.fails('ES_EEXIST', 'INSERT INTO items VALUES (1, 1)')
            node.fails('ES_EINVAL', RAISE)
            self.assertEqual(node.command('is_open').json, 'true')
            node.fails(error, end)
            self.assertEqual(node.command('is_open').json, 'false')
            self.assertEqual(node.price(), 0)
        for sql in 'BEGIN', RAISE, 'SAVEPOINT s', RAISE, 'SELEC', 'ROLLBACK TO s', 'COMMIT':
            node.fails('ES_EINVAL' if sql == 'SELEC' else 'ES_OK', sql)
        self.assertEqual(node.price(), 1)
        self.assertNotIn('rolled back', node.child.log())

    def test_a_commit_that_fails_ends_the_transaction(self):
        node = self.start([(1, ITEMS), (2, 'CREATE TABLE orders (item INTEGER REFERENCES items DEFERRABLE INITIALLY DEFERRED)')], size=1)
        for sql in 'BEGIN', RAISE, 'INSERT INTO orders VALUES (9)':
            node.rows(sql)
        node.fails('ES_EEXIST', 'COMMIT')
        self.assertEqual(node.price(), 0)

    def test_a_verb_in_the_wrong_place_has_the_same_result_on_both_databases(self):
        node = self.start()
        node.rows('ROLLBACK')
        for sql in 'BEGIN', RAISE:
            node.rows(sql)
        node.fails('ES_EINVAL', 'BEGIN')
        for _ in range(2):
            node.fails('ES_EINVAL', 'COMMIT')
        self.assertEqual(node.price(), 0)

    def test_a_transaction_that_its_process_leaves_open_is_an_error(self):
        node = self.start(size=1)
        for number in range(20):
            node.rows('BEGIN', who=f'p{number}')
            node.rows(RAISE, who=f'p{number}')
            node.send(f'{{p{number},exit}}')
        self.assertEqual(node.price(), 0)
        node.child.soon(lambda: node.child.log().count('has ended. End it with COMMIT') == 20)

    def test_the_next_caller_of_a_connection_never_joins_a_transaction(self):
        node = self.start(size=1)
        node.command('begin_and_give')
        node.rows(RAISE, who='b')
        self.assertEqual(node.command('is_open', 'b').json, 'false')

    def test_a_killed_caller_frees_its_locks_before_its_connection_is_used_again(self):
        node = self.start(idle_ms=-1)
        for sql in 'BEGIN', RAISE:
            node.rows(sql)
            node.post(sql, who='b')
        node.kill('b')
        node.kill('a')
        node.child.soon(lambda: 'has ended' in node.child.log())
        self.assertEqual(node.rows(RAISE + ' RETURNING price', who='c'), [{'price': 1}])

    def test_an_idle_transaction_is_rolled_back_and_its_statements_never_run_outside_it(self):
        node = self.start(size=1, idle_ms=SHORT_MS)
        node.rows('BEGIN')
        self.assertEqual(node.price(), 0)
        node.fails('ES_ECLOSED', RAISE)
        node.fails('ES_EINVAL', RAISE)
        node.fails('ES_EINVAL', 'COMMIT')
        self.assertEqual(node.rows(RAISE + ' RETURNING price'), [{'price': 1}])
        node.child.soon(lambda: '.transaction_idle_ms' in node.child.log())

    # ---- the pool ----

    def test_a_caller_waits_for_a_connection_within_its_limits(self):
        for queue, error, timeout_ms in (1, 'ES_ETIMEOUT', SHORT_MS), (-1, 'ES_EFULL', LIMIT_MS):
            node = self.start(size=1, queue=queue)
            node.rows('BEGIN')
            node.fails(error, 'SELECT 1', who='b', timeout_ms=timeout_ms)
            self.assertEqual(node.command(f'{{ping,{LIMIT_MS}}}', 'b').error, 'ES_OK')
            node.rows('COMMIT')
            node.close()

    def test_a_statement_stops_at_its_time_limit(self):
        node = self.start(size=1)
        node.price()
        node.fails('ES_ETIMEOUT', self.ENDLESS, timeout_ms=SHORT_MS)
        node.rows(RAISE)
        self.check_that_nothing_runs()

    def test_a_database_that_does_not_run_is_named(self):
        node = Node(self)
        self.assertIn('database does not run', node.fails('ES_ECLOSED', 'SELECT 1'))
        self.assertEqual(node.command(f'{{ping,{LIMIT_MS}}}').error, 'ES_ECLOSED')

    def test_a_negative_timeout_is_an_error(self):
        node = self.start()
        node.fails('ES_EINVAL', 'SELECT 1', timeout_ms=-2)
        self.assertEqual(node.command('{ping,-2}').error, 'ES_EINVAL')

    # ---- migrations ----

    def test_each_migration_runs_once_when_three_nodes_start_together(self):
        nodes = [Node(self) for _ in range(3)]
        for node in nodes:
            node.begin_start(self.address, [(1, ITEMS)] + [(number, RAISE) for number in range(2, 12)])
        self.assertEqual([node.receive('start').error for node in nodes], ['ES_OK'] * 3)
        self.assertEqual(nodes[0].price(), 10)

    def test_older_code_starts_and_a_migration_between_others_runs_later(self):
        self.start([(1, ITEMS), (3, RAISE)])
        self.assertEqual(self.start().price(), 1)
        self.assertEqual(self.start([(1, ITEMS), (2, RAISE), (3, RAISE)]).price(), 2)

    def test_a_migration_that_fails_refuses_the_start_and_leaves_nothing(self):
        self.start([(1, ITEMS), (2, RAISE + '; CREATE TABLE more (a TEXT); SELEC'), (3, RAISE)], refusal='migration 2 has failed.*SELEC')
        self.start([(1, ITEMS), (2, 'COMMIT')], refusal='remove COMMIT')
        self.start([(1, ITEMS), (2, self.ENDLESS)], migration_ms=SHORT_MS, refusal='time')
        self.assertEqual(self.numbers(), [1])
        self.assertEqual(self.start([(1, ITEMS), (2, 'CREATE TABLE more (a TEXT)')]).price(), 0)

    def test_a_migration_cannot_commit_a_part_of_itself(self):
        for sql in f'{RAISE}; COMMIT', f'BEGIN; {RAISE}; COMMIT;', f'{RAISE}; END; BEGIN; {RAISE}', f'{RAISE}; ROLLBACK', f'ROLLBACK; {RAISE}':
            self.start([(1, ITEMS), (2, sql)], refusal='remove COMMIT')
        self.assertEqual(self.start([(1, ITEMS), (2, f'SAVEPOINT s; {RAISE}; ROLLBACK TO s; {RAISE}; ROLLBACK TRANSACTION TO s; RELEASE s')]).price(), 0)

    def test_an_upgrade_runs_the_new_migrations_and_one_that_fails_leaves_the_database_running(self):
        node = self.start()
        for sql, error, price in (RAISE + '; SELEC', 'ES_EINVAL', 0), (RAISE, 'ES_OK', 1), (RAISE, 'ES_OK', 1):
            node.begin_start(self.address, [(1, ITEMS), (2, sql)], verb='prepare')
            self.assertEqual(node.receive('prepare').error, error)
            self.assertEqual(node.price(), price)

    def test_a_wrong_description_refuses_the_start(self):
        for numbers in [0], [1, 1], [2, 1]:
            self.start([(number, ITEMS) for number in numbers], refusal='positive number')
        for field in 'size', 'idle_ms', 'migration_ms':
            self.start(refusal='must not be negative', **{field: -2})
        for address in ':memory:', 'mysql://host/shop', 'host=a password=sesame':
            self.start(address=address, refusal='^(?!.*sesame).*must begin with postgresql://')
        self.start(address='postgresql://a:sesame@b@127.0.0.1/', refusal='^(?!.*sesame).*no valid URI')

    def test_a_database_without_the_table_is_adopted(self):
        self.script(ITEMS + ';' + RAISE)
        self.assertEqual(self.start([(1, 'CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY, price INTEGER NOT NULL)')]).price(), 1)

    def test_format_1_is_read_and_written_and_a_later_one_is_refused(self):
        self.script(SAMPLE)
        self.start([(1, 'SELEC'), (20261230, 'SELEC'), (20261231, ITEMS)])
        self.assertEqual(self.numbers(), [1, 20261230, 20261231])
        columns = self.columns()
        self.script('UPDATE engset_migrations SET format = 2 WHERE number = 1')
        self.start(refusal='another format than 1')
        self.script('DROP TABLE engset_migrations; DROP TABLE items')
        self.assertEqual(self.start().rows('SELECT number, format FROM engset_migrations'), [{'number': 1, 'format': 1}])
        self.assertEqual(self.columns(), columns)


class Sqlite(Both, unittest.TestCase):
    ENDLESS = 'WITH RECURSIVE ones(n) AS (SELECT 1 UNION ALL SELECT n FROM ones) SELECT count(*) FROM ones'

    def setUp(self):
        self.address = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), 'shop.db')

    def script(self, sql):
        with contextlib.closing(sqlite3.connect(self.address)) as database:
            database.executescript(sql)

    def columns(self):
        return self.start([]).rows("SELECT * FROM pragma_table_info('engset_migrations')")

    def check_that_nothing_runs(self):
        """The only connection has answered since."""

    def test_a_value_that_is_not_of_its_column_comes_back_as_it_is_stored(self):
        node = self.start([(1, 'CREATE TABLE t (j JSON, t TIMESTAMP, d DECIMAL, b BOOLEAN, s TEXT, f FLOAT)')])
        node.rows("""INSERT INTO t VALUES ('1,"a":2', '2026-02-30 00:00:00', 'x', 'yes', CAST(x'ff' AS TEXT), 9e999)""")
        self.assertEqual(node.rows('SELECT * FROM t'), [{'j': '1,"a":2', 't': '2026-02-30 00:00:00', 'd': 'x', 'b': 'yes', 's': '/w==', 'f': None}])
        node.rows("UPDATE t SET t = '2026-03-01:30'")
        self.assertEqual(node.rows('SELECT t FROM t'), [{'t': '2026-03-01:30'}])
        self.assertIn('15 digits', node.fails('ES_ERANGE', 'INSERT INTO t (d) VALUES ($1)', '{decimal,<<"1.234567890123456">>}'))

    def test_json_is_checked_as_python_does(self):
        def is_json(text):
            with contextlib.suppress(ValueError):
                json.loads(text)
                return True
            return False
        node, dice, texts = self.start(), random.Random(1), ['', ' ', '[' * 500 + ']' * 500]
        for _ in range(1500):
            text = list(dice.choice(['{"a": [1, -0.5e+3, {}], "b\\n\\u00e9": {"c": [[], true]}}', ' [null,false] ', '-10.0', '""']))
            for _ in range(dice.randrange(3)):
                at = dice.randrange(len(text) + 1)
                text[at:at + dice.randrange(2)] = dice.choices('{}[],:"\\ 01-+.eu\n\0', k=dice.randrange(2))
            texts.append(''.join(text))
        for text in texts:
            node.fails('ES_OK' if is_json(text) else 'ES_ERANGE', 'SELECT 1 WHERE $1 IS NULL', f'{{json,{binary(text)}}}')
        node.fails('ES_ERANGE', 'SELECT $1', f'{{json,{binary("[" * 2049 + "]" * 2049)}}}')

    def test_a_worker_that_ends_inside_a_statement_commits_no_part_of_it(self):
        node = self.start([(1, ITEMS + ', (2, 0)')])
        node.fails('ES_ECLOSED', 'UPDATE items SET price = CASE id WHEN 1 THEN 1 ELSE end_worker() END')
        node.rows(RAISE)
        self.assertEqual(node.price(), 1)

    def test_a_migration_that_rebuilds_a_table_keeps_the_rows_that_refer_to_it(self):
        first = (1, ITEMS + '; CREATE TABLE orders (item INTEGER REFERENCES items ON DELETE CASCADE); INSERT INTO orders VALUES (1)')
        self.start([first, (2, 'DELETE FROM items')], refusal='foreign key')
        node = self.start([first, (2, 'CREATE TABLE new (id INTEGER PRIMARY KEY); INSERT INTO new SELECT id FROM items; DROP TABLE items;'
                                      'ALTER TABLE new RENAME TO items')])
        self.assertEqual(node.rows('SELECT * FROM orders'), [{'item': 1}])

    def test_a_start_without_due_migrations_does_not_wait_for_a_writer(self):
        self.start().rows('BEGIN')
        node = self.start()
        self.assertEqual(node.price(), 0)
        node.fails('ES_ETIMEOUT', RAISE, timeout_ms=SHORT_MS)

    def test_a_database_starts_again_before_its_old_pool_has_ended(self):
        node = self.start()
        node.command('delay_pool')
        node.kill('database')
        node.begin_start(self.address, [])
        self.assertEqual(node.receive('start').error, 'ES_OK')
        self.assertEqual(node.price(), 0)

    def test_a_migration_waits_for_a_writer(self):
        node = self.start()
        node.rows('BEGIN')
        node.begin_start(self.address, [(1, ITEMS), (2, RAISE)], migration_ms=SHORT_MS, verb='prepare')
        self.assertEqual(node.receive('prepare').error, 'ES_ETIMEOUT')

    def test_a_file_that_cannot_be_opened_refuses_the_start(self):
        self.start([], address=self.address + '/absent.db', refusal='directory must exist')


class Postgres(Both, unittest.TestCase):
    ENDLESS = 'SELECT pg_sleep(1000)'

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(postgres.Server(('-c', 'TimeZone=Asia/Kolkata', '-c', 'DateStyle=German', '-c', 'extra_float_digits=0')))
        cls.address = cls.server.uri + PATIENT

    def setUp(self):
        self.script('DROP SCHEMA public CASCADE; CREATE SCHEMA public')

    def script(self, sql):
        self.server.ask(sql)

    def columns(self):
        return self.server.ask(r'\d engset_migrations')

    def check_that_nothing_runs(self):
        if int(self.server.ask('SHOW server_version_num')) >= 140000:
            self.server.await_answer("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'", '0')

    def test_other_types_are_texts_and_decimals_keep_all_digits(self):
        digits = '12345678901234567890.123456789012345678901'
        answer = self.start().ask("SELECT $1::numeric AS a, $2::date AS b, 'NaN'::float AS c, 'infinity'::timestamp AS d, '{1}'::int[] AS e",
                                  f'{{decimal,<<"{digits}">>}}', '<<"2026-03-01">>')
        self.assertEqual(answer.json, f'[{{"a":{digits},"b":"2026-03-01","c":null,"d":"infinity","e":"{{1}}"}}]')

    def test_a_chained_transaction_stays_one(self):
        node = self.start()
        for sql in 'BEGIN', RAISE, 'COMMIT AND CHAIN', RAISE, 'ROLLBACK AND CHAIN', RAISE, 'ROLLBACK':
            node.rows(sql)
        self.assertEqual(node.price(), 1)

    def test_a_failure_of_serialization_may_be_repeated(self):
        node = self.start()
        for sql in 'BEGIN ISOLATION LEVEL REPEATABLE READ', 'SELECT price FROM items':
            node.rows(sql)
        node.rows(RAISE, who='b')
        node.fails('ES_EBUSY', RAISE)

    def test_a_migration_waits_five_seconds_for_a_table(self):
        node = self.start([(1, "CREATE TABLE t AS SELECT current_setting('lock_timeout') AS v")])
        self.assertEqual(node.rows('SELECT v FROM t'), [{'v': '5s'}])

    def test_copy_is_refused(self):
        node = self.start(size=1)
        node.fails('ES_EINVAL', 'COPY items FROM STDIN')
        self.assertEqual(node.price(), 0)

    def test_a_start_without_due_migrations_needs_no_right_to_create_and_no_lock(self):
        migrations = [(1, ITEMS), (2, 'ALTER TABLE items ADD COLUMN note TEXT')]
        holder = self.start(migrations)
        self.script(f"CREATE USER service PASSWORD '{self.server.password}'; GRANT USAGE ON SCHEMA public TO service;"
                    'GRANT SELECT ON items, engset_migrations TO service')
        for sql in 'BEGIN', 'SELECT pg_advisory_xact_lock(1936287828) FROM items':
            holder.rows(sql)
        self.assertEqual(self.start(migrations, self.server.uri_of('service') + PATIENT).price(), 0)
        holder.rows('COMMIT')
        self.start(migrations + [(3, 'CREATE TABLE more (a TEXT)')], self.server.uri_of('service') + PATIENT, 'migration 3.*permission denied')

    def test_a_node_starts_without_its_server_and_outlives_a_restart_of_it(self):
        self.server.stop()
        try:
            node = self.start(size=2)
            node.fails('ES_EBUSY', 'SELECT 1')
            self.assertEqual(node.command(f'{{ping,{LIMIT_MS}}}').error, 'ES_EBUSY')
        finally:
            self.server.start()
        for sql in 'BEGIN', RAISE:
            node.rows(sql)
        self.assertEqual(node.price(), 0)
        self.server.stop()
        self.server.start()
        node.fails('ES_ECLOSED', RAISE)
        node.fails('ES_EINVAL', RAISE)
        node.rows('ROLLBACK')
        self.assertEqual(node.price(), 0)
        self.assertNotIn(self.server.password, node.child.log())

    def silent_port(self):
        return self.enterContext(socket.create_server(('127.0.0.1', 0))).getsockname()[1]

    def test_a_silent_host_leaves_time_for_the_next_one(self):
        node = self.start([], self.server.uri_of(ports=[self.silent_port(), self.server.port]), size=1)
        soon(lambda: node.ask('SELECT 1', timeout_ms=1000).error == 'ES_OK', node.child.log)
        soon(lambda: node.command('{ping,1000}').error == 'ES_OK', node.child.log)

    def test_the_connect_timeout_of_the_uri_does_not_prolong_a_ping(self):
        node = self.start([], self.server.uri_of(ports=[self.silent_port()]) + '?connect_timeout=100000')
        self.assertIn(node.command(f'{{ping,{SHORT_MS}}}').error, ('ES_EBUSY', 'ES_ETIMEOUT'))

    def test_a_server_that_does_not_answer_costs_only_the_time_limit(self):
        node = self.start([], self.server.uri, size=1)
        soon(lambda: node.ask('SELECT 1').error == 'ES_OK', node.child.log)
        self.server.freeze()
        try:
            node.fails('ES_ETIMEOUT', 'SELECT 1', timeout_ms=SHORT_MS)
            self.assertIn(node.ask('SELECT 1', timeout_ms=SHORT_MS).error, ('ES_EBUSY', 'ES_ETIMEOUT'))
            self.assertIn(node.command(f'{{ping,{SHORT_MS}}}').error, ('ES_EBUSY', 'ES_ETIMEOUT'))
        finally:
            self.server.thaw()
        soon(lambda: node.ask('SELECT 1').error == 'ES_OK', node.child.log)


if __name__ == '__main__':
    if sys.argv[1].startswith('Postgres') and not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    runner.main()
