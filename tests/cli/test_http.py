#!/usr/bin/env python3
"""test_http.py BUILD ELIXIR CLASS - the template http of `engset new`: on SQLite, and under wrk on a real PostgreSQL.

The first two arguments are those of test_new.py."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
import time
import urllib.parse

import test_new
from test_new import LIMIT_S

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import postgres
import os_process
import procfs
import runner
from os_process import Child
from ports import is_listening, reserve_port
from waiting import soon

setUpModule = test_new.setUpModule
MANUAL = pathlib.Path(__file__).resolve().parents[2] / 'docs/web/project.md'
ITEMS_OF_0_3 = pathlib.Path(__file__).resolve().parents[1] / 'released/0.3/stored/items.sql'
LIBRARIES = ['jansson', 'sqlite3', 'libpq']
if not os.path.exists('/usr/share/llhttp/llhttp.c'):  # the sources, which are compiled in place of the library
    LIBRARIES.append('libllhttp')
ROUTES = '''{"GET /test/null", test_null}, {"GET /test/jansson", test_jansson}, {"GET /test/loop", test_loop},
    {"POST /test/sql", test_sql}, {"GET /test/values", test_values}, {"PUT /test/limit/{number}", test_limit},
    {"GET /test/node", test_node}, {"POST /test/echo/{word}", test_echo}, {"GET /test/text/{number}", test_text},
    {"GET /test/status/{number}", test_status}, {"POST /test/fields", test_fields},
    {"GET /test/double_free", test_double_free}, {"GET /test/conflict", test_conflict},'''
WORKERS = 16
SPARES_KEPT = 2  # threads that a node keeps once it has needed them
OUTAGE_S = 10
SHORT_MS, LONG_MS = 1000, 100000  # time limits: one that requests are to exceed, and one that a busy machine keeps
TRIAL_MS = 200  # a limit that many requests in a row are to exceed
LATE_S = OUTAGE_S / 2  # an answer that takes so long has waited for the database, and not for its time limit
COUNT = 'UPDATE items SET price = price + 1 WHERE id = 1 RETURNING price'
CHUNKED = b'POST /test/echo/a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n'
LAST = b'GET /nothing HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'
# Reads and writes in turn, and prints the number of answers with each status.
LOAD = '''
local turn, threads = 0, {}
statuses = {}
function setup(thread) table.insert(threads, thread) end
function request()
    turn = turn + 1
    return turn %% 4 == 0 and wrk.format("POST", "/test/sql", nil, "%s") or wrk.format("GET", "/items/1")
end
function response(status) statuses[status] = (statuses[status] or 0) + 1 end
function done(summary, latency)
    for status, count in pairs(threads[1]:get("statuses")) do print("status " .. status .. " " .. count) end
    print("slowest " .. latency.max)
end
''' % COUNT


def link_system_headers():
    """pkg-config puts the folder of the installation in front of the system's folders, too."""
    for flag in os_process.run('pkg-config', '--cflags-only-I', *LIBRARIES).stdout.split():
        link = pathlib.Path(test_new.ROOT.name + flag[2:])
        link.parent.mkdir(parents=True, exist_ok=True)
        if not link.exists():
            link.symlink_to(flag[2:])


class Service(test_new.Installed):
    def setUp(self):
        super().setUp()
        link_system_headers()
        self.port = reserve_port()
        self.database = 'web_shop.db'
        self.make_project('web-shop --template http')

    def edit(self, old, new, name='routes.c'):
        source = self.folder / 'src' / name
        self.assertIn(old, source.read_text())
        source.write_text(source.read_text().replace(old, new))

    def add_migration(self, number, sql):
        self.edit('NOT NULL)"}', f'NOT NULL)"}}, {{{number}, .sql = "{sql}"}}')

    def serve(self, settings='', is_guarded=False):
        """Starts the service with the routes of http_routes.c and of the manual, and one item. A plain build compiles faster."""
        if not is_guarded:
            self.env['GUARDED'] = '0'
        function, row = re.search(r'```c sketch\n(.*?)```.*?`(.*?)`', MANUAL.read_text(), re.S).groups()
        self.edit('ES_HTTP(', pathlib.Path(__file__).with_name('http_routes.c').read_text() + function + 'ES_HTTP(')
        self.edit('ES_ROUTES(', 'ES_ROUTES(' + row + ROUTES)
        if '.grace_ms' not in (self.folder / 'src/routes.c').read_text():
            self.edit('.has_json_errors', '.grace_ms = 2000, .has_json_errors')  # or an endless loop takes a core for so long
        self.shell('make release CFLAGS=-g')
        self.node, _ = self.start(f'''engset run build/release --name web_shop --set web_shop.listen={self.port} {settings} \\
            --set web_shop.request_ms={LONG_MS} --set 'web_shop.database="{self.database}"' >log 2>&1''', lambda _: is_listening(self.port))
        self.expect('POST /items', 201, '{"name": "tea", "price": 0}')

    def log(self):
        return (self.folder / 'log').read_text()

    def count(self, kind):
        return len(procfs.numbers(self.node.pid, kind))

    def connect(self):
        return http.client.HTTPConnection('127.0.0.1', self.port, LIMIT_S)

    def ask(self, request, body=None, connection=None):
        client = connection or self.connect()
        try:
            client.request(*request.split(), body)
            answer = client.getresponse()
            return answer.status, json.loads(answer.read() or 'null')
        finally:
            if not connection:
                client.close()

    def expect(self, request, status, body=None, connection=None):
        answer = self.ask(request, body, connection)
        self.assertEqual(answer[0], status, f'{request}: {answer[1]}\n{self.log()[-3000:]}')
        return answer[1]

    def sql(self, status, *lines):
        return self.expect('POST /test/sql', status, '\n'.join(lines))

    def set_limit(self, limit_ms):
        self.expect(f'PUT /test/limit/{limit_ms}', 204)

    def at_once(self, count, action):
        with concurrent.futures.ThreadPoolExecutor(count) as threads:
            return list(threads.map(lambda _: action(), range(count)))

    def wait_until(self, look, holds):
        return soon(look, lambda: self.log()[-3000:], holds)

    def check_values(self):
        self.assertEqual(self.expect('GET /test/values?text=%C3%A9%27', 200),
                         [{'text': "é'", 'integer': -2**63, 'absent': None, 'real': 0.1, 'truth': True}])
        self.assertEqual(self.expect('GET /test/values?text=', 200)[0]['text'], '')
        self.expect('GET /test/values?text=%FF', 400)
        self.expect('GET /test/values?text=a%00b', 400)
        for number, truth in (3, True), (0.5, False):
            self.assertEqual(self.expect('POST /test/fields', 200, json.dumps({'number': number, 'truth': truth})), [number, truth])
        self.expect('POST /test/fields', 400, '{"number": "3", "truth": true}')
        self.expect('POST /test/fields', 400, '{"number": 3, "truth": 0}')
        self.expect('POST /test/fields', 400, '{"number": null, "truth": true}')
        self.expect('POST /test/fields', 400, '[3, true]')
        self.assertEqual(self.sql(200, 'SELECT sum(price) AS total FROM items'), [{'total': 0}])
        self.sql(200, 'unlimited', 'SELECT 1')
        for wrong in 'SELECT absent FROM items', 'SELECT 1; SELECT 2', 'SELECT id FROM items WHERE id = $1':
            self.assertNotIn('absent', self.sql(500, wrong)['error'])
        self.wait_until(self.log, lambda log: 'absent' in log)

    def check_transactions(self):
        """Each write would wait for ever for the lock of a transaction that was left open."""
        for end, status in ('refuse', 403), ('crash', 500), ("INSERT INTO items (name, price) VALUES ('tea', 1)", 409), ('SELECT 1', 500):
            self.sql(status, 'BEGIN', COUNT, end)
        self.sql(403, 'BEGIN', COUNT, 'refuse', 'COMMIT')
        self.wait_until(self.log, lambda log: '{missing_commit,' in log)
        self.set_limit(SHORT_MS)
        self.sql(504, 'BEGIN', COUNT, 'hang')
        self.set_limit(LONG_MS)
        self.at_once(2 * WORKERS, lambda: self.sql(200, 'BEGIN', COUNT, COUNT, 'COMMIT'))
        self.assertEqual(self.expect('GET /items/1', 200)['price'], 4 * WORKERS)

    def check_the_route_of_the_manual(self):
        price = self.expect('GET /items/1', 200)['price']
        self.assertEqual(self.expect('POST /prices', 200, '{"amount": 2}'), [{'price': price + 2}])

    def check_time_limit(self, endless_query):
        """Each worker gets a query that never ends, and other requests wait behind those."""
        self.set_limit(SHORT_MS)
        self.at_once(2 * WORKERS, lambda: self.sql(504, endless_query))
        self.set_limit(LONG_MS)
        self.at_once(2 * WORKERS, lambda: self.expect('GET /health', 200))
        self.assertNotRegex(self.log(), 'E012[134]')
        self.set_limit(SHORT_MS)
        self.assertIn('time limit', self.expect('GET /test/loop', 504)['error'])
        self.set_limit(LONG_MS)

    def upgrade_with_short_limit(self):
        self.shell('make release CFLAGS=-g && engset upgrade web_shop 2')
        self.set_limit(TRIAL_MS)

    def check_fall_back(self, request, body=None):
        self.wait_until(lambda: self.ask(request, body) and self.log(), lambda log: '1 runs again' in log)
        self.assertRegex(self.log(), 'version 2 is refused.*it has failed.*last by request_timeout')


class Sqlite(Service):
    def test_the_database_of_a_project_without_migrations_is_adopted(self):
        with contextlib.closing(sqlite3.connect(self.folder / self.database)) as database:
            database.executescript(ITEMS_OF_0_3.read_text())
        self.serve()
        self.assertEqual([item['name'] for item in self.expect('GET /items', 200)], ["'); DROP TABLE items; --", 'tea'])

    def test_a_version_whose_requests_hang_goes_back(self):
        self.serve()
        self.upgrade_with_short_limit()
        self.check_fall_back('POST /test/sql', 'hang')

    def test_a_migration_runs_before_an_upgrade_and_one_that_fails_refuses_it(self):
        self.serve()
        self.add_migration(2, 'ALTER TABLE items ADD COLUMN note TEXT; CREATE TABLE slow AS WITH RECURSIVE ones(n) AS '
                           '(SELECT 1 UNION ALL SELECT n FROM ones) SELECT count(*) FROM ones')
        self.edit('ES_SQL(database,', 'ES_SQL(database, .migration_ms = 500,')
        self.shell('make release CFLAGS=-g && engset upgrade web_shop 2 --dry-run')
        self.assertRegex(self.shell('engset upgrade web_shop 2', 1), 'version 1 stays: database: migration 2 has failed.*time limit')
        self.sql(500, 'SELECT note FROM items')
        self.edit('SELECT n FROM ones', 'SELECT 2')
        self.edit('.migration_ms = 500, ', '')
        self.assertNotIn('not checked', self.shell('make release CFLAGS=-g && engset upgrade web_shop 3'))
        self.assertEqual(self.sql(200, 'SELECT note FROM items'), [{'note': None}])
        self.shell('engset rollback web_shop && engset upgrade web_shop 3 --again && engset promote web_shop')
        self.wait_until(lambda: self.attempt('engset purge web_shop'), lambda result: result.returncode == 0)
        self.assertEqual(self.sql(200, 'SELECT number FROM engset_migrations'), [{'number': 1}, {'number': 2}])

    def test_slow_clients_do_not_count_against_a_version(self):
        self.serve('--set web_shop.client_ms=1000')
        self.upgrade_with_short_limit()

        def stall():
            with socket.create_connection(('127.0.0.1', self.port), LIMIT_S) as client:
                client.sendall(CHUNKED)
                self.assertIn(b' 408 ', client.recv(1000))
        self.at_once(20, stall)
        self.assertIn('processes', self.shell('engset promote web_shop && engset status web_shop'))
        self.assertNotIn('refused', self.log())

    def test_the_readme_holds(self):
        self.assertIn('a library is missing', self.shell('make test LIBRARIES=absent', 2))
        self.assertIn('all tests passed', self.shell('make test'))
        self.make_run(f'--set web_shop.listen={self.port} --set web_shop.request_ms={LONG_MS}', 'listener')
        self.follow_readme(('8080', str(self.port)), 'database')
        for setting in '\'database="mysql://host/shop"\'', '\'database=":memory:"\'', 'request_ms=0':
            output = self.shell(f'make release RELEASE=other VERSION=1 CFLAGS= >/dev/null 2>&1; engset run other --set web_shop.{setting}', 1)
            self.assertRegex(output, 'web_shop.(database must|request_ms is 0)')
        self.edit('out->price < 0', 'false')
        self.assertIn('expected 400 and negative', self.shell('make test CFLAGS=', 2))

    def talk(self, *parts):
        """Returns all that the service sends until it closes."""
        with socket.create_connection(('127.0.0.1', self.port), LIMIT_S) as client, client.makefile('rb') as answers:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for part in parts:
                client.sendall(part)
                if len(parts) > 1:
                    self.expect('GET /nothing', 404)  # the service reads the part meanwhile
            return answers.read().decode()

    def exchange(self, data):
        return re.findall(r'HTTP/1.1 (\d+)', self.talk(data))

    def check_a_request_in_parts(self):
        request = (b'POST /test/echo/%41+%4?x&&a+b=%26+=% HTTP/1.1\r\nHost: a\r\nEmpty:\r\nNAME:  a b \r\nTransfer-Encoding: chunked\r\n'
                   b'Connection: close\r\n\r\n2\r\nab\r\n1;x=y\r\nc\r\n0\r\nName: trailer\r\n\r\n')
        for parts in [request + LAST], [bytes([byte]) for byte in request]:
            self.assertEqual(self.talk(*parts).split('\r\n\r\n')[1:], ['["A+%4","& =%","","a b","abc"]\n'])
        with socket.create_connection(('127.0.0.1', self.port), LIMIT_S) as client, client.makefile('rb') as answers:
            client.sendall(b'POST /test/echo/a HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n')
            self.assertEqual(answers.readline(), b'HTTP/1.1 100 Continue\r\n')
            client.sendall(b'ok')
            client.shutdown(socket.SHUT_WR)
            self.assertIn(b'"ok"]', answers.read())

    def check_the_ends_of_requests_and_answers(self):
        for first in (b'GET /health HTTP/1.0\r\nConnection: keep-alive\r\n\r\n', b'GET /test/text/20000000 HTTP/1.1\r\nHost: a\r\n\r\n',
                      b'POST /test/echo/a HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 1\r\n\r\na\r\n'):
            self.assertEqual(self.exchange(first + LAST), ['200', '404'])
        self.assertEqual(self.exchange(b'GET /test/text/1 HTTP/1.1\r\nHost: a\r\n\r\n' * 300 + LAST), ['200'] * 300 + ['404'])
        self.assertRegex(self.talk(b'HEAD /test/text/7 HTTP/1.0\r\n\r\n'), r'(?s)Date: \w+, .* GMT\r.*Content-Length: 7\r\n(\S[^\r]*\r\n)*\r\n\Z')
        self.expect('GET /test/text/1?type=a%0D%0Ab:c', 500)
        for header, status in ((b'Content-Length : 0', '400'), (b'Content-Length: 0\r\nContent-Length: 1', '400'), (b'A: \0', '400'),
                               (b'Content-Length: 5\r\nTransfer-Encoding: chunked', '400'), (b'Transfer-Encoding: gzip, chunked', '501')):
            self.assertEqual(self.exchange(b'POST /test/echo/a HTTP/1.1\r\nHost: a\r\n%s\r\n\r\n' % header + LAST), [status], header)

    def check_line_ends(self):
        self.assertEqual(self.exchange(CHUNKED + b'4\r\n\n \r\r\r\n0\r\n\r\n' + LAST), ['200', '404'])
        heads = b'A: b\rXC: d', b'A:\rXC: d', b'A:\rC: d', b'A: b\nC: d', b'A:\nC: d', b'A: b\r\n c', b': a', b'A: b\r\n\rX'
        bodies = b'1\rXa\r\n0', b'1\na\r\n0', b'1\r\naXX0', b'1\r\na\n0', b'1;a="\n"\r\na\r\n0', b'0\r\nA:\rB: c'
        for wrong in (*(b'GET /health HTTP/1.1\r\nHost: a\r\n' + head for head in heads), *(CHUNKED + body for body in bodies),
                      b'GET /health HTTP/1.1\nA: b', b'GET /health', CHUNKED.replace(b'1.1', b'1.0') + b'0'):
            self.assertEqual(self.exchange(wrong + b'\r\n\r\n' + LAST), ['400'], wrong)
        self.assertEqual(self.exchange(b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n' + LAST), ['505'])
        self.assertIn(' 400 ', self.talk(b'GET /health HTTP/1.1\r\nHost: a\r\nA:\r', b'C: d\r\n\r\n' + LAST))

    def check_the_limit_of_lines(self):
        for size, statuses in (32768, ['200', '404']), (32769, ['431']):
            self.assertEqual(self.exchange(b'GET /health HTTP/1.1\r\nHost: a\r\nA:'.ljust(size - 5) + b'b\r\n\r\n' + LAST), statuses)
        for beginning in b'1;', b'0\r\nA: ':
            self.assertEqual(self.exchange(CHUNKED + beginning + b'a' * 33000), ['431'])
        self.assertEqual(self.exchange(CHUNKED + b'1\r\na\r\n' * 20000 + b'0\r\n\r\n' + LAST), ['200', '404'])

    def check_urls_and_statuses(self):
        self.assertEqual(self.expect('POST /test/%65cho/a%2Fb%2541', 200)[0], 'a/b%41')
        self.expect('GET /items%2F1', 404)
        self.expect('GET http://shop:80/items/1?a=b', 200)
        self.expect('GET http://shop?/health', 404)
        self.expect('GET /test/status/298', 298)
        self.assertIn('percent-encode', self.talk(b'GET /items?\x7f HTTP/1.0\r\n\r\n'))
        self.assertIn('Allow: GET, HEAD, POST\r', self.talk(b'PATCH /items HTTP/1.0\r\n\r\n'))

    def check_requests_in_parts_outlast_their_version(self):
        request = b'POST /test/echo/abc HTTP/1.0\r\nName: def\r\nContent-Length: 3\r\n\r\nghi'
        self.shell('make release CFLAGS=-g')
        clients = [socket.create_connection(('127.0.0.1', self.port), LIMIT_S) for _ in request]
        for size, client in enumerate(clients):
            self.addCleanup(client.close)
            client.sendall(request[:size])
        self.shell('engset upgrade web_shop 2 && engset promote web_shop')
        self.attempt('engset purge web_shop')  # a parser may hold version 1
        for size, client in enumerate(clients):
            client.sendall(request[size:])
            with client, client.makefile('rb') as answer:
                self.assertIn(b'["abc",null,null,"def","ghi"]', answer.read(), self.log()[-3000:])

    def check_damaged_requests(self):
        """A connection that crashes gives no answer. The end of each request completes what the damage has left open."""
        dice = random.Random(1)
        for _ in range(300):
            request = bytearray(b'GET /a%41?b=%4&c HTTP/1.1\r\nHost: a\r\nA:\r\nB: c d\r\nExpect: e\r\n\r\n')
            for _ in range(2):
                at = dice.randrange(len(request))
                request[at:at + dice.randrange(3)] = dice.choices(b'\0\t\r\n %&:=?a\xff', k=dice.randrange(3))
            self.assertIn(self.exchange(request + b'\r\n\r\n' + LAST)[:1], (['400'], ['404'], ['417'], ['501'], ['505']), request)

    def check_a_client_takes_one_descriptor_and_one_process(self):
        descriptors, processes = self.count('fd'), self.expect('GET /test/node', 200)['processes']
        clients = [self.connect() for _ in range(100)]
        for client in clients:
            self.addCleanup(client.close)
            self.expect('GET /nothing', 404, connection=client)
        self.assertLess(self.count('fd') - descriptors, 1.5 * len(clients))
        self.assertLess(self.expect('GET /test/node', 200)['processes'] - processes, 1.5 * len(clients))

    def test_http_in_its_forms(self):
        self.serve(f'--set web_shop.client_ms={LIMIT_S * 1000}', is_guarded=True)
        self.check_a_request_in_parts()
        self.check_line_ends()
        self.check_the_limit_of_lines()
        self.check_urls_and_statuses()
        self.check_the_ends_of_requests_and_answers()
        self.check_damaged_requests()
        self.check_a_client_takes_one_descriptor_and_one_process()
        self.check_requests_in_parts_outlast_their_version()

    def test_each_wrong_request_gets_its_answer(self):
        self.serve('--set web_shop.body_bytes_max=5000')
        item = '{"name": "cake", "price": 1}'
        self.expect('POST /items', 201, item.ljust(5000))
        for body in item.ljust(5001), bytes(3000000), iter([bytes(3000)] * 2):  # the last one goes in chunks
            self.assertIn('5000 bytes', self.expect('POST /items', 413, body)['error'])
        for body in '', '[' * 4000, b'{"name": "\xff"}', '{"name": "a\\u0000", "price": 1}', item.replace('1', '1' * 30):
            self.expect('POST /items', 400, body)
        for path in 'null', 'jansson':
            self.expect(f'GET /test/{path}', 500)
        self.assertEqual(self.exchange(b'GET /health HTTP/1.1\r\nHost: a\r\n\r\nHEAD /items/9 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'),
                         ['200', '404'])
        self.assertEqual(self.exchange(b'POST /items HTTP/1.1\r\nHost: a\r\nContent-Length: x\r\n\r\n')[:1], ['400'])
        self.assertEqual(self.exchange(b'GET /health HTTP/1.1\r\nHost: %s\r\n\r\n' % (b'a' * 33000)), ['431'])

    def test_a_client_that_is_too_slow_is_closed(self):
        self.serve('--set web_shop.client_ms=2000')
        beginnings = [b'', b'GET /hea', b'POST /items HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{']
        self.assertEqual(sorted(self.at_once(3, lambda: self.exchange(beginnings.pop()))), [[], ['408'], ['408']])
        with socket.create_connection(('127.0.0.1', self.port), LIMIT_S) as client, self.assertRaises(ConnectionError):
            client.sendall(b'GET /test/text/50000000 HTTP/1.1\r\nHost: a\r\n\r\n')
            self.wait_until(lambda: client.send(b'\n'), lambda _: False)  # it takes no answer

    def test_a_request_gets_504_at_once_if_too_many_wait(self):
        self.edit('.setting = "database",', '.setting = "database", .size = 1, .queue_limit = -1,')
        self.serve()
        holder = self.connect()
        self.addCleanup(holder.close)
        holder.request('POST', '/test/sql', 'BEGIN\nhang')
        self.wait_until(lambda: self.expect('GET /test/node', 200), lambda node: node['hanging'] == 1)
        self.assertIn('too many', self.expect('GET /health', 504)['error'])

    def check_a_route_continues_after_an_error(self):
        self.expect('GET /test/double_free', 500)
        for _ in range(2):
            self.expect('GET /test/conflict', 409)
            self.assertEqual(self.sql(200, 'SELECT name FROM items ORDER BY id'), [{'name': 'tea'}, {'name': 'noted'}])
            self.sql(200, "DELETE FROM items WHERE name = 'noted'")
        self.assertNotIn('leaked', self.shell(f'ls -l /proc/{self.node.pid}/fd || true'))  # a socket may close meanwhile

    def test_ignoring_a_failure_gives_a_warning(self):
        calls = ['api_query(r, "")', 'api_fetch(r, &t, "")', 'api_field(r, "", 0, &j)', 'api_optional(r, "", 0, &j)',
                 'api_integer(r, "", "", &n)', 'api_reject(r, 400, "no")', 'es_http_try_body(r, &b)', 'es_http_try_read(r, &n, 1)',
                 'es_http_try_write(r, "")']
        head = '#include "api.h"\nvoid ignores(es_http *r, es_term t, json_t *j, int64_t n, es_bin b) {\n'
        (self.folder / 'src/ignores.c').write_text(head + ''.join(f'{call};\n' for call in calls) + '}\n')
        output = self.attempt('$CC -Wall -c src/ignores.c $(pkg-config --cflags engset jansson)').stdout
        for line, call in enumerate(calls, 3):
            self.assertIn(f'ignores.c:{line}:', output, call)

    def test_values_transactions_and_the_time_limit(self):
        self.serve(is_guarded=True)
        self.check_a_route_continues_after_an_error()
        self.check_values()
        self.check_transactions()
        self.check_time_limit('WITH RECURSIVE ones(n) AS (SELECT 1 UNION ALL SELECT n FROM ones) SELECT count(*) FROM ones')
        self.check_the_route_of_the_manual()


class Postgres(Service):
    def setUp(self):
        super().setUp()
        self.server = self.enterContext(postgres.Server())
        self.database = self.server.uri

    def load_start(self):
        (self.folder / 'load.lua').write_text(LOAD)
        self.load = Child('wrk', '-t1', '-c64', f'-d{LIMIT_S}s', f'--timeout={LIMIT_S}s', '-s', self.folder / 'load.lua',
                          f'http://127.0.0.1:{self.port}', stdout=subprocess.PIPE)
        self.enterContext(self.load)
        self.load_await()

    def load_await(self):
        """Returns when the load has written 100 times more."""
        def writes():
            return self.wait_until(lambda: self.ask('GET /items/1'), lambda answer: answer[0] == 200)[1]['price']
        before = writes()
        self.wait_until(writes, lambda now: now >= before + 100)

    def load_stop(self, statuses, optional=frozenset()):
        self.load_await()
        self.load.send_signal(signal.SIGINT)
        output = self.load.stdout.read()
        print(output)
        self.assertNotIn('Socket errors', output)
        self.assertEqual({int(status) for status in re.findall(r'^status (\d+)', output, re.M)} - optional, statuses, output + self.log()[-3000:])
        return int(re.search(r'^slowest (\d+)', output, re.M)[1]) / 1e6

    def backends(self):
        return int(self.server.ask("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'engset'"))

    def test_make_test_values_transactions_and_the_time_limit(self):
        self.assertIn('all tests passed', self.shell(f'make test CFLAGS=-g DATABASE={self.database}'))
        self.assertEqual(self.server.ask('SELECT count(*) FROM items; DROP TABLE items, engset_migrations').split()[0], '2')
        self.serve(is_guarded=True)
        self.check_values()
        self.sql(400, "SELECT CAST('x' AS INTEGER)")
        self.check_transactions()
        self.server.stop()  # the workers are idle
        self.server.start()
        self.at_once(2 * WORKERS, lambda: self.expect('GET /health', 200))
        self.check_time_limit('SELECT pg_sleep(1000)')
        self.check_the_route_of_the_manual()
        self.wait_until(lambda: self.server.ask("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"),
                        lambda count: count == '0')

    def test_neither_a_crash_nor_an_upgrade_fails_another_request(self):
        self.serve(f'--set web_shop.client_ms={LIMIT_S * 1000}')
        self.edit('"ok"', '"fine"')
        self.add_migration(2, 'CREATE TABLE orders (id BIGINT)')
        self.shell('make release CFLAGS=-g && make release CFLAGS=-g')
        self.load_start()
        client = self.connect()
        self.addCleanup(client.close)
        for path in ['null', 'jansson'] * 20:
            self.expect(f'GET /test/{path}', 500, connection=client)
            self.expect('GET /items/1', 200, connection=client)
        self.assertIn('test_null', self.log())
        self.addCleanup(self.attempt, 'engset stop web_shop')  # after the restart it is no child of the test
        for command, status in ('upgrade web_shop 2', 'fine'), ('rollback web_shop', 'ok'), ('upgrade web_shop 3 --restart', 'fine'):
            if '--restart' in command:
                client.close()
            self.shell(f'engset {command}')
            self.assertEqual(self.expect('GET /health', 200, connection=client), {'status': status})
            self.assertIsNotNone(client.sock)
            self.assertEqual(self.expect('GET /health', 200), {'status': status})
            self.sql(200, 'SELECT id FROM orders')
            self.load_await()
        self.load_stop({200})
        self.wait_until(self.backends, lambda count: count == WORKERS)

    def test_timeouts_count_against_a_version_only_while_the_database_answers(self):
        self.serve()
        self.upgrade_with_short_limit()
        self.server.freeze()
        try:
            for _ in range(40):  # these outlast several probes
                self.at_once(4, lambda: self.expect('GET /health', 504))
        finally:
            self.server.thaw()
        self.assertIn('current, on trial', self.attempt('engset status web_shop').stdout)  # it warns of the errors
        self.check_fall_back('POST /test/sql', 'SELECT pg_sleep(1000)')

    def test_requests_get_504_while_the_database_is_stopped_and_then_all_is_as_before(self):
        self.serve()
        processes = self.expect('GET /test/node', 200)['processes']
        threads = self.count('task')
        descriptors = self.count('fd') + WORKERS - 1
        for stop, start in (self.server.stop, self.server.start), (self.server.freeze, self.server.thaw):
            self.set_limit(SHORT_MS)
            self.load_start()
            stop()
            end = time.monotonic() + OUTAGE_S
            while time.monotonic() < end:
                self.expect('GET /health', 504)
                time.sleep(0.1)
            start()
            self.assertLess(self.load_stop({200, 504}, optional={503}), LATE_S)  # the breaker may open

            self.set_limit(LONG_MS)
            self.load_start()
            self.load_stop({200})
            self.wait_until(self.backends, lambda count: count == WORKERS)
            self.wait_until(lambda: self.count('fd'), lambda count: count <= descriptors)
            self.wait_until(lambda: self.count('task'), lambda count: count <= threads + SPARES_KEPT)
            self.wait_until(lambda: self.expect('GET /test/node', 200), lambda now: now['processes'] <= processes and not now['stranded'])
        self.assertNotRegex(self.log(), r'error\[E')


class Prometheus(Service):
    def fetch(self, port, path, **headers):
        """Returns the body; nothing while the server starts."""
        client = http.client.HTTPConnection('127.0.0.1', port, LIMIT_S)
        try:
            client.request('GET', path, headers=headers)
            answer = client.getresponse()
            return answer.read() if answer.status == 200 else b''
        except ConnectionRefusedError:
            return b''
        finally:
            client.close()

    def query(self, port, expression):
        return json.loads(self.fetch(port, '/api/v1/query?query=' + urllib.parse.quote(expression)))['data']['result']

    def follow_metrics_section(self):
        """Returns the port of Prometheus."""
        self.port, port = reserve_port(), reserve_port()
        self.env |= {'WEB_SHOP_LISTEN': str(self.port), 'WEB_SHOP_REQUEST_MS': str(LONG_MS), 'GUARDED': '0', 'CFLAGS': '-g'}
        section = (self.folder / 'README.md').read_text().split('## Let Prometheus scrape it')[1]
        section = section.replace(':8080', f':{self.port}').replace(':9091', f':{port}')
        service, job, clients = re.findall(r'^```\w+\n(.*?)^```', section, re.S | re.M)[:3]
        (make_token, run), (curl, prometheus) = service.splitlines(), clients.splitlines()
        self.shell(make_token)
        self.start(f'sh -c {shlex.quote(run)}', lambda _: is_listening(self.port))
        self.assertEqual(self.fetch(self.port, '/metrics'), b'')
        self.assertIn('\nhttp_requests_total{status="401"} 1\n', self.shell(curl))
        (self.folder / 'prometheus.yml').write_text(job)
        self.start(prometheus + ' --log.level=error', lambda _: self.fetch(port, '/-/ready'))
        return port

    def test_prometheus_scrapes_each_template_as_its_readme_says(self):
        ports, top = {}, self.home
        for template in 'http', 'chat', 'entities':
            self.home = top / template
            self.home.mkdir()
            self.make_project(f'web-shop --template {template}')
            self.env['ERL_EPMD_PORT'] = str(reserve_port())  # the nodes have the same name
            ports[template] = self.follow_metrics_section()
        for template, port in ports.items():
            series = soon(lambda port=port: self.query(port, 'http_requests_total{job="web_shop",status="401"}'), lambda: template)
            self.assertEqual(series[0]['value'][1], '1', template)

    def test_prometheus_scrapes_the_service_with_the_installed_rules(self):
        token = '007' * 6  # a variable is read as it is written
        self.env['WEB_SHOP_METRICS_TOKEN'] = token
        self.serve()
        self.expect('GET /test/null', 500)
        for _ in range(3):
            self.expect('GET /nothing', 404)
        text = self.fetch(self.port, '/metrics', Authorization=f'Bearer {token}')
        self.assertIn(b'\nhttp_request_seconds_count 5\n', text)
        os_process.run('promtool', 'check', 'metrics', input=text, text=False)

        job = {'job_name': 'shop', 'scrape_interval': '2s', 'authorization': {'credentials': token},
               'static_configs': [{'targets': [f'127.0.0.1:{self.port}']}]}
        rules = next(pathlib.Path(test_new.ROOT.name).rglob('engset/alerts.yml'))
        (self.folder / 'prometheus.yml').write_text(json.dumps({'rule_files': [str(rules)], 'scrape_configs': [job]}))
        port = reserve_port()
        self.start(f'prometheus --config.file=prometheus.yml --storage.tsdb.path=series --web.listen-address=127.0.0.1:{port} '
                   '--log.level=error', lambda _: self.fetch(port, '/-/ready'))
        series = self.wait_until(lambda: self.query(port, 'http_requests_total{status!="200"}'), lambda found: len(found) == 3)
        self.assertEqual({one['metric']['status']: one['value'][1] for one in series}, {'201': '1', '404': '3', '500': '1'})
        self.assertEqual(self.query(port, 'engset_crashes_total')[0]['value'][1], '1')
        self.assertIn(b'EngsetCallsTimeOut', self.fetch(port, '/api/v1/rules'))


if __name__ == '__main__':
    tools = ['make', 'pkg-config', *{'Sqlite': ['curl'], 'Postgres': ['wrk'], 'Prometheus': ['prometheus', 'promtool', 'curl', 'openssl']}[sys.argv[1].split('.')[0]]]
    if sys.argv[1].startswith('Prometheus'):
        LIBRARIES.append('libcurl')  # for the template entities
    missing = [tool for tool in tools if not shutil.which(tool)]
    missing = missing or [name for name in LIBRARIES if os_process.run('pkg-config', '--exists', name, status=None).returncode]
    if sys.argv[1].startswith('Postgres') and not postgres.INITDB:
        missing.append('PostgreSQL')
    if missing:
        runner.skip(f'{missing[0]} is not installed')
    runner.main()
