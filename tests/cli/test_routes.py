#!/usr/bin/env python3
"""test_routes.py BUILD ELIXIR CLASS - bugs, ordinary C and shared libraries in the routes of a new project.

The first two arguments are those of test_new.py."""
import collections
import concurrent.futures
import json
import os
import pathlib
import re
import socket
import sqlite3
import sys

import test_http
import os_process
import procfs
import runner

setUpModule = test_http.setUpModule
HERE = pathlib.Path(__file__).parent
CLIENTS = 4
ROUNDS = max(1000 // int(os.environ.get('ES_ROUNDS_DIVISOR', 100)) // CLIENTS, 1)  # of each client
BUGS = ['null', 'heap_overflow', 'local_overflow', 'bad_free', 'double_free', 'use_after_free', 'assertion', 'division',
        'recursion', 'endless_allocation']
PACKAGES = {'Ordinary': ['sqlite3'], 'Contained': [], 'Failing': [], 'Ids': [], 'Hanging': [],
            'Libraries': ['libcrypto', 'glib-2.0', 'libpcre2-8', 'json-c', 'libarchive']}


class Routes(test_http.Service):
    def serve_with(self, source, rows):
        """The project is unchanged except for its routes, and the libraries that they call."""
        self.edit('ES_HTTP(', (HERE / source).read_text() + 'ES_HTTP(')
        self.edit('ES_ROUTES(', 'ES_ROUTES(' + ''.join(f'{{"{path}", {function}}}, ' for path, function in rows.items()))
        makefile = self.folder / 'Makefile'
        makefile.write_text(makefile.read_text().replace(' jansson\n', ' '.join([' jansson', *PACKAGES[type(self).__name__]]) + '\n'))
        self.serve(is_guarded=True)

    def repeat(self, request, status):
        def client():
            connection = self.connect()
            for _ in range(ROUNDS):
                self.expect(request, status, connection=connection)
            connection.close()
        self.at_once(CLIENTS, client)

    def resident_kib(self):
        return int(procfs.status(self.node.pid)['RssAnon'].split()[0])

    def check_nothing_is_left(self, files_before):
        self.expect('GET /health', 200)
        self.wait_until(lambda: self.expect('GET /test/node', 200), lambda node: node['stranded'] == 0)
        # `files_before` may include a file that was open only for a moment, such as one of a request that had not yet exited.
        self.wait_until(lambda: collections.Counter(self.files()) - collections.Counter(files_before), lambda added: not added)

    def files(self):
        """The pool opens its connections when it needs them."""
        return sorted(name for name in procfs.open_files(self.node.pid) if 'socket:' not in name and '.db' not in name)


class Ordinary(Routes):
    names = 'cache', 'stream', 'descriptor', 'once', 'environment', 'library'

    def serve_bugs(self):
        (self.folder / 'kept').write_text('kept')
        self.serve_with('routes_ordinary.c', {'/bug/{name}': 'bug_get', **{f'/{name}': f'{name}_get' for name in self.names}})

    def check_bugs(self, bugs):
        def run_all():
            for bug in bugs:
                with self.subTest(bug):
                    if bug != 'division' or os.uname().machine == 'x86_64':
                        self.repeat(f'GET /bug/{bug}', 500)
        run_all()
        files, before_kib = self.files(), self.resident_kib()
        run_all()
        self.check_nothing_is_left(files)
        # The node returns free memory to the kernel only after it has been idle for a moment.
        growth_kib = self.wait_until(lambda: self.resident_kib() - before_kib, lambda kib: kib < 32 << 10)
        print(f'{growth_kib} KiB after each bug has struck {CLIENTS * ROUNDS} times')

    def check_what_is_kept(self):
        for name in self.names:
            self.assertEqual(self.expect(f'GET /{name}', 200), 'kept')

    def test_a_bug_fails_only_its_request_and_what_is_kept_works(self):
        """The bugs between the requests reuse all memory that is free. An endless allocation leaks up to its limit."""
        self.serve_bugs()
        self.check_what_is_kept()
        self.check_bugs(set(BUGS) - {'endless_allocation'})
        for _ in range(2):
            self.expect('GET /bug/endless_allocation', 500)
        self.check_what_is_kept()
        self.expect('GET /library?replace', 200)
        self.assertNotIn('es_contain', self.log())


class Contained(Routes):
    contained = {f'/{name}': f'{name}_get' for name in ('library', 'locked', 'leak')}

    def test_leaks_fail_the_liveness_probe_while_they_last(self):
        self.serve_with('routes_contained.c', self.contained)
        for count in range(1, 7):  # the threshold is lower in a small cgroup
            self.expect('GET /leak', 500)
            status, body = self.ask('GET /live')
            if status != 204:
                break
        self.assertEqual(status, 503, count)
        self.assertIn('leaked', body['error'])
        self.assertIn('\nengset_needs_restart 0\n', self.shell('engset metrics web_shop'))
        self.expect('GET /leak?free', 204)
        self.expect('GET /live', 204)

    def test_doctor_names_the_line_of_a_crash_and_a_dead_lock_fails_the_liveness_probe(self):
        self.serve_with('routes_contained.c', self.contained)
        line, = (number for number, text in enumerate((self.folder / 'src/routes.c').read_text().splitlines(), 1) if '/* bug */' in text)
        self.expect('GET /library', 500)
        finding, = json.loads(self.attempt('engset doctor web_shop --json --for 500ms').stdout)['findings']
        self.assertIn(f'routes.c:{line} (library_get)', finding['text'])
        self.assertEqual([each['location'] and each['location']['line'] for each in finding['processes']], [line, None])

        self.expect('GET /locked', 500)
        self.expect('GET /live', 204)
        self.assertIn('\nengset_needs_restart 0\n', self.shell('engset metrics web_shop'))
        self.expect('GET /locked?name=tea', 500)
        self.expect('GET /live', 503)
        self.assertIn('\nengset_needs_restart 1\n', self.shell('engset metrics web_shop'))
        self.expect('GET /health', 200)


class Failing(Routes):
    """A correct route that holds a block and a stream fails in each way. Only a crash leaks."""
    count = 2000 // int(os.environ.get('ES_ROUNDS_DIVISOR', 100))
    held_bytes = 100000
    tea = '{"name": "tea", "price": 1}'

    def often(self, action, clients=CLIENTS):
        self.at_once(clients, lambda: [action() for _ in range(self.count // clients)])

    def leave(self, how, request_rest):
        """Leaves as soon as the handler has asked for the body, or has begun its response."""
        with socket.create_connection(('127.0.0.1', self.port), test_http.LIMIT_S) as client:
            client.sendall(f'POST /failing/{how} HTTP/1.1\r\nHost: a\r\n{request_rest}'.encode())
            self.assertRegex(client.recv(100), rb'^HTTP/1.1 [12]00 ')

    def time_out_queries(self):
        database = sqlite3.connect(self.folder / self.database, test_http.LIMIT_S, isolation_level=None)
        database.execute('BEGIN IMMEDIATE')
        self.set_limit(100)
        self.often(lambda: self.expect('POST /failing/create', 504, '{"name": "cake", "price": 1}'), clients=20)
        self.wait_until(lambda: self.ask(f'PUT /test/limit/{test_http.LONG_MS}')[0], lambda status: status == 204)
        self.wait_until(lambda: self.expect('GET /held', 200), lambda now: now['held'] == 0)
        database.close()

    def fail_without_crashes(self):
        """Returns the size of the heap afterwards, in KiB."""
        partial = f'Expect: 100-continue\r\nContent-Length: 900000\r\n\r\n{self.tea.replace("tea", "half")}'
        self.often(lambda: self.expect('POST /failing/create', 409, self.tea))
        self.often(lambda: self.expect('POST /failing/create', 400, self.tea[:-1]))
        self.often(lambda: self.leave('create', partial))
        self.often(lambda: self.leave('upload', partial))
        self.often(lambda: self.leave('download', '\r\n'))
        self.time_out_queries()
        self.often(lambda: self.expect('POST /crash', 500, self.tea))
        state = self.wait_until(lambda: self.expect('GET /held', 200), lambda now: now['held'] == 0)
        self.assertEqual(state['stored'], 0)
        self.assertEqual([item['name'] for item in self.expect('GET /items', 200)], ['tea'])
        return state['heap_kib']

    def leaks(self):
        found = re.findall(r'^engset_leaked_bytes_total{source="(.*)"} ([1-9].*)', self.shell('engset metrics web_shop'), re.M)
        return {source: float(value) for source, value in found}

    def test_only_a_crash_leaks_and_the_node_names_its_route_and_bytes(self):
        self.serve_with('routes_failing.c', {'/failing/{how}': 'failing_post', '/crash': 'crash_post', '/held': 'held_get'})
        self.expect('POST /failing/crash', 400, '{}')
        files = self.files()
        before_kib = self.fail_without_crashes()
        growth_kib = self.fail_without_crashes() - before_kib
        print(f'{growth_kib} KiB after each failure has happened {self.count} times')
        self.assertLess(growth_kib, 12 << 10)  # the quarantines vary by less
        self.check_nothing_is_left(files)
        self.assertEqual(self.leaks(), {})
        self.assertNotRegex(self.log(), 'transaction')

        self.often(lambda: self.expect('POST /failing/crash', 500, self.tea))
        self.assertEqual(self.leaks(), {'/failing/{how}': self.count * self.held_bytes})
        self.wait_until(lambda: self.expect('POST /failing/crash', 500, self.tea) and self.log(),
                        lambda log: re.search(r'\(/failing/{how}\) crashed.*\n( .*\n)* +leaked +100\d\d\d bytes.*es_own', log))
        output = self.attempt('engset doctor web_shop --for 500ms').stdout
        self.assertRegex(' '.join(output.split()), r'/failing/{how} has leaked \d+00000 bytes .*es_alloc\(\).*es_own\(\)')


class Hanging(Routes):
    LATE_MAX, STUCK_MAX = 16, 64
    HANG = 'GET /backend?limit_ms=100'

    def serve_hanging(self, grace_ms, late_max=LATE_MAX):
        self.edit('.has_json_errors', f'.grace_ms = {grace_ms}, .late_max = {late_max}, .has_json_errors')
        rows = {f'{method} /{name}': f'{name}_{method.lower()}' for name in ('backend', 'gate') for method in ('PUT', 'GET', 'DELETE')}
        self.serve_with('routes_hanging.c', rows | {'GET /waiting': 'waiting_get', 'GET /locked_backend': 'locked_backend_get'})
        self.expect('PUT /backend', 204)

    def metric(self, name):
        return int(re.search(f'^{re.escape(name)} (.*)', self.shell('engset metrics web_shop'), re.M)[1])

    def all_stranded(self):
        return self.metric('engset_stranded_processes')

    def stranded(self):
        return self.expect('GET /test/node', 200)['stranded']

    def strand(self, request, count, probe):
        """Repeats `request` until `probe()` reaches `count`. On a loaded machine, its limit may kill a handler before it blocks."""
        def add_one():
            self.expect(request, 504)
            return probe()
        self.at_once(count - probe(), lambda: self.expect(request, 504))
        self.wait_until(add_one, lambda stranded: stranded >= count)

    def wait_for_rejection(self):
        self.wait_until(lambda: self.ask(self.HANG), lambda answer: answer[0] == 503 and 'overloaded' in answer[1]['error'])

    def check_reports(self, cause, waits_in):
        line = f'GET /backend rejects requests with 503: {cause}.*backend_get'
        self.wait_until(self.log, lambda log: re.search(line, log))
        findings = json.loads(self.attempt('engset doctor web_shop --json --for 500ms').stdout)['findings']
        self.assertRegex(str(findings), f'GET /backend has rejected requests .*: {cause}.*backend_get')
        self.assertGreater(self.metric(f'http_shed_requests_total{{route="GET /backend",waits_in="{waits_in}"}}'), 0)

    def check_recovery(self):
        self.expect('GET /live', 204)
        self.expect('GET /items', 200)
        self.expect('DELETE /backend', 204)
        self.wait_until(lambda: self.expect('GET /waiting', 200), lambda count: count == 0)
        request = f'GET /backend?limit_ms={test_http.LONG_MS}'
        self.wait_until(lambda: [self.ask(request)[0] for _ in range(10)], lambda statuses: set(statuses) == {204})

    def test_a_route_sheds_while_killed_handlers_have_not_returned_and_is_named(self):
        self.serve_hanging(grace_ms=1)
        self.at_once(self.LATE_MAX, lambda: self.expect(self.HANG, 504))
        self.wait_for_rejection()
        self.wait_until(lambda: self.ask(self.HANG) and self.all_stranded(), lambda count: count >= self.LATE_MAX)
        self.wait_for_rejection()
        self.check_reports(r'\d+ of its handlers are late', 'backend_get')
        self.check_recovery()

    def test_a_route_does_not_get_the_last_threads(self):
        self.env.update(ES_SPARE_THREADS='24', ES_DEDICATED_THREADS='1')
        self.serve_hanging(grace_ms=test_http.LONG_MS, late_max='ES_INFINITY')
        self.wait_for_rejection()
        self.assertIn(self.expect('GET /waiting', 200), range(18, 24))
        self.check_reports("its handlers hold too many of the node's last threads", '(threads)')
        self.check_recovery()

    def test_a_burst_waits_for_threads(self):
        self.env.update(ES_SPARE_THREADS='24', ES_DEDICATED_THREADS='1')
        self.serve_hanging(grace_ms=test_http.LONG_MS)
        with concurrent.futures.ThreadPoolExecutor(40) as clients:
            responses = []
            for count in range(1, 41):
                responses.append(clients.submit(self.expect, f'GET /backend?limit_ms={test_http.LONG_MS}', 204))
                self.wait_until(lambda: self.expect('GET /waiting', 200), lambda waiting: waiting >= min(count, 18))
            self.check_recovery()
        for response in responses:
            response.result()

    def test_the_liveness_probe_fails_for_a_deadlock_but_not_for_a_backend(self):
        count = self.STUCK_MAX + 1
        self.serve_hanging(grace_ms=1, late_max='ES_INFINITY')
        self.strand(self.HANG, count, self.all_stranded)
        blocked = self.all_stranded() + count + 1
        self.strand('GET /locked_backend?limit_ms=100', blocked, self.all_stranded)
        self.expect('PUT /gate', 204)
        self.strand('GET /gate', count, self.stranded)
        self.wait_until(lambda: self.ask('GET /live')[0], lambda status: status == 503)
        self.assertEqual(self.metric('engset_needs_restart'), 0)
        self.expect('DELETE /gate', 204)
        self.wait_until(self.stranded, lambda stranded: stranded == 0)
        self.assertGreaterEqual(self.all_stranded(), blocked)
        self.check_recovery()


class Ids(Routes):
    TRACE = '0af7651916cd43dd8448eb211c80319c'

    def id_of(self, path, status, **headers):
        connection = self.connect()
        self.addCleanup(connection.close)
        connection.request('GET', path, headers=headers)
        response = connection.getresponse()
        self.assertEqual(response.status, status)
        self.assertRegex(response.headers['X-Request-Id'], '^[0-9a-f]{32}$')
        return response.headers['X-Request-Id']

    def test_the_id_is_that_of_a_valid_traceparent_and_finds_the_lines_of_its_request_alone(self):
        self.serve_with('routes_failing_with_id.c', {'/end/{how}/{client}': 'end_get'})
        valid = f'00-{self.TRACE}-b7ad6b7169203331-01'
        for parent in valid, '01' + valid[2:] + '-more':
            self.assertEqual(self.id_of('/live', 204, traceparent=parent), self.TRACE)
        for parent in (valid[:-1], valid + '-more', 'ff' + valid[2:], valid.upper(), valid.replace('b7ad6b7169203331', '0' * 16),
                       valid.replace(self.TRACE, '0' * 32), valid[:35], '', valid.replace('-', '_'), 'ff' + valid[2:] + '-more',
                       '01' + valid[2:] + '0', f'01{valid[2:]}-more, {valid}'):
            self.assertNotIn(self.id_of('/absent', 404, traceparent=parent), (self.TRACE, '0' * 32))

        ends = [('crash', 500), ('timeout', 504), ('error', 500)] + [('ok', 204)] * 47
        with concurrent.futures.ThreadPoolExecutor(len(ends)) as pool:
            ids = list(pool.map(lambda client: self.id_of(f'/end/{ends[client][0]}/{client}', ends[client][1]), range(len(ends))))
        self.assertEqual(len(set(ids)), len(ends))
        log = self.wait_until(self.log, lambda text: text.count('a request has failed') == 2 and text.count('client ') >= len(ends))
        entries = re.split(r'\n(?! )', log)
        for client, (how, _) in enumerate(ends):
            expected = [f'client {client} begins'] + {'crash': ['crashed', 'has failed'], 'timeout': ['has failed: timeout']}.get(how, [])
            found = [entry for entry in entries if ids[client] in entry]
            self.assertEqual(len(found), len(expected), log)
            for text in expected:
                self.assertIn(text, ''.join(found))


class Libraries(Routes):
    def time_out(self, name):
        """Returns the size of the heap afterwards, in KiB."""
        self.set_limit(5)
        self.repeat(f'GET /library/{name}?forever', 504)
        self.wait_until(lambda: self.ask(f'PUT /test/limit/{test_http.LONG_MS}')[0], lambda status: status == 204)
        return self.expect('GET /heap', 200)

    def test_each_library_survives_timeouts_and_leaks_little(self):
        self.serve_with('routes_libraries.c', {'/library/{name}': 'library_get', '/heap': 'heap_get'})
        for name in 'openssl', 'glib', 'pcre2', 'json-c', 'libarchive':
            with self.subTest(name):
                before_kib = self.time_out(name)
                files = self.files()
                growth_kib = self.time_out(name) - before_kib
                print(f'{name}: {growth_kib} KiB after {CLIENTS * ROUNDS} timeouts')
                self.assertLess(growth_kib, 12 << 10)  # the quarantines and the released blocks vary by less
                self.check_nothing_is_left(files)
                self.repeat(f'GET /library/{name}', 204)


if __name__ == '__main__':
    test_http.LIBRARIES += PACKAGES[sys.argv[1].split('.')[0]]
    for package in test_http.LIBRARIES:
        if os_process.run('pkg-config', '--exists', package, status=None).returncode:
            runner.skip(f'{package} is not installed')
    runner.main()
