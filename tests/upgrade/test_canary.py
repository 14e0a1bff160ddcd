#!/usr/bin/env python3
"""test_canary.py BUILD [CLASS] - a canary for the listeners of the templates tcp, http and chat, under load.

With ES_ROUNDS_DIVISOR=1 a slow version is only 50 ms slower, and a good one is promoted 20 times, also on PostgreSQL."""
import collections
import concurrent.futures
import contextlib
import functools
import http.client
import os
import pathlib
import re
import socket
import sys
import threading
import uuid

from release_node import ENGSET, PATIENCE_S, SCRATCH, Node, flags_of, main, os_process

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'http'))
import postgres  # noqa: E402
from ports import reserve_port  # noqa: E402
from site_case import HANDSHAKE, TEXT, Client, frame  # noqa: E402

IS_LONG = os.environ.get('ES_ROUNDS_DIVISOR') == '1'
CLIENTS = 4
CANARY = 'upgrade', 'app', 2, '--again', '--proxy', 'listener', '--step-seconds', 1 if IS_LONG else '0.05'
FOR_EVER = '--step-calls', 10**9

# A file in the node's directory turns a fault on: `crash2` in version 2.
HAS = 'access("%s" VERSION, F_OK) == 0'
FAULTS = f'''if ({HAS % "crash"}) es_exit(1);
    if ({HAS % "hang"}) es_sleep(ES_INFINITY);
    if ({HAS % "kill"}) es_send_exit(es_self(), es_am_kill);
    if ({HAS % "lag"}) es_sleep(200);
    if ({HAS % "slow"}) es_sleep({50 if IS_LONG else 1000});'''
IN_ROUTE = f'''es_http_add_header(request, "Version", VERSION);
    if ({HAS % "error"}) return es_http_error(request, 500, "error");
    if ({HAS % "header"}) es_http_add_header(request, es_http_query(request, "name") ?: "Date", "x");
    if ({HAS % "body"} && es_http_try_body(request, &(es_bin){{0}}) != ES_OK) return;'''
EDITS = {
    'tcp': [('connection', 'self->requests++;', FAULTS), ('connection', '"OK ', '" VERSION " '),
            ('connection', 'es_term args)\n{', f'if ({HAS % "init"}) return es_stop(1); if ({HAS % "info"}) es_send(es_self(), 1);'),
            ('connection', 'es_term message)\n{', 'es_sleep(ES_INFINITY);')],
    'http': [('routes', 'health_get(es_http *request)\n{', IN_ROUTE + FAULTS)],
    'chat': [('routes', '"after", &after))\n        return;', IN_ROUTE),
             ('socket', 'es_bin text)\n{', FAULTS + 'es_websocket_text(VERSION);')],
}


@functools.cache
def module_of(template, version):
    project = pathlib.Path(SCRATCH.name, f'{template}{version}', 'app')
    project.parent.mkdir()
    os_process.run(ENGSET, 'new', 'app', '--template', template, cwd=project.parent)
    for name, place, code in EDITS[template]:
        file = project / f'src/{name}.c'
        assert place in file.read_text(), place
        file.write_text(file.read_text().replace(place, place + code))
    if template == 'http':  # the tests use /health as a route of users
        file.write_text(file.read_text().replace('es_http_configure(request, .is_probe = true);', ''))
    packages = {'tcp': '', 'http': 'engset-http engset-sql jansson', 'chat': 'engset-http engset-sql'}[template]
    flags = flags_of(f'engset-module {packages}')
    os_process.run('cc', '-g', '-include', 'unistd.h', f'-DVERSION="{version}"', '-DGUARDED=0', '-o', 'app.so', *project.glob('src/*.c'), *flags,
                   *(f'-Wl,-rpath,{flag[2:]}' for flag in flags if flag.startswith('-L')), cwd=project)
    return str(project / 'app.so')


class Template:
    """A subclass has open(), which returns a new client, and use(client), which returns the version that has served it."""
    # `hang` follows `slow`, since the handlers that it leaves keep the breaker of version 2 open until a request succeeds.
    faults = {'crash': 'crashed', 'error': 'are errors', 'slow': 'it answers in', 'hang': 'timed out'}

    def launch(self, *arguments):
        self.port = reserve_port()
        for version in 1, 2:
            self.put(version, module_of(self.template, version))
        self.start('--set', f'app.listen={self.port}', *arguments)
        self.soon(lambda: 'serves' in self.log())

    def connect(self, timeout_s=PATIENCE_S):
        return Client(socket.create_connection(('127.0.0.1', self.port), timeout_s))

    def kept(self):
        return self.enterContext(contextlib.closing(self.open()))

    def visit(self, timeout_s=PATIENCE_S):
        try:
            with contextlib.closing(self.open(timeout_s)) as client:
                return self.use(client)
        except (OSError, ValueError, http.client.HTTPException) as error:
            return repr(error)

    def misbehave(self):
        with contextlib.suppress(OSError), contextlib.closing(self.connect(0.05)) as client:
            client.send(b'GET /health HTTP/1.1\r\n' + os.urandom(40)).rest()

    @contextlib.contextmanager
    def load(self, work):
        results, is_over = [], threading.Event()

        def run():
            while not is_over.wait(0.002):
                results.append(work())
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(run) for _ in range(CLIENTS)]
            try:
                yield results
            finally:
                is_over.set()
            for client in clients:
                client.result()

    @contextlib.contextmanager
    def fault(self, *names):
        for name in names:
            (self.home / name).touch()
        yield
        for name in names:
            (self.home / name).unlink()

    def begin(self, share, *arguments):
        """Returns the command when it has reached the step."""
        earlier = len(self.log())
        command = self.background(ENGSET, *CANARY, *arguments)
        self.soon(lambda: f'proxy: {share} %' in self.log()[earlier:])
        return command

    @contextlib.contextmanager
    def step(self, share, *arguments):
        """The canary must survive the block."""
        command = self.begin(share, '--steps', share, *FOR_EVER, *arguments)
        yield
        self.engset('rollback', 'app', 2)
        self.assertIn('rolled back by command', command.communicate(timeout=PATIENCE_S)[0])

    def sample(self, count):
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            return collections.Counter(pool.map(lambda _: self.visit(), range(count)))

    def test_each_step_has_its_share_and_a_rejection_takes_the_connections_back(self):
        self.launch()
        for share in 10, 50:
            with self.step(share):
                self.assertEqual(self.sample(100), {'1': 100 - share, '2': share})
                client = self.soon(lambda: self.use(client := self.kept()) == '2' and client)
            self.assertEqual(self.use(client), '1')
        with self.fault('crash1', 'crash2'), self.step(50):
            self.assertFalse({'1', '2'} & set(self.sample(200)))

    def test_a_bad_version_is_rejected_at_the_first_step(self):
        self.launch()
        for name, reason in self.faults.items():
            with self.fault(name + '2'), self.load(lambda: self.visit(0.2)):
                output = self.engset(*CANARY, *(FOR_EVER if name == 'slow' and not IS_LONG else ()), status=1)
            self.assertEqual(re.findall(r'proxy: (\d+) %', output)[-1], '10', output)
            self.assertRegex(output, f'(?s)version 1: .*version 2: .*version 2 is refused, and 1 stays: .*{reason}')
            self.assertEqual(self.visit(), '1')
        self.soon(lambda: 'stays loaded' not in self.engset('purge', 'app', status=None))

    def test_a_good_version_is_promoted_and_no_client_notices(self):
        has_server = IS_LONG and postgres.INITDB and self.template != 'tcp'
        database = self.enterContext(postgres.Server()) if has_server else None
        self.launch(*(['--set', f'app.database={database.uri}'] if database else []), '--set', 'app.request_ms=60000')
        for run in range(20 if IS_LONG else 1):
            has_outage = database and run % 4 == 1
            old = self.kept()
            with self.load(self.visit) as results, self.load(self.misbehave if run % 2 == 0 else int):
                command = self.begin(10, '--step-calls', 300 if IS_LONG else 20)
                if has_outage:
                    database.stop()
                    database.start()
                new = None if has_outage else self.soon(lambda: self.use(client := self.kept()) == '2' and client)
                output = command.communicate(timeout=4 * PATIENCE_S)[0]
            self.assertEqual(command.returncode, 0, output)
            if not has_outage:
                self.assertEqual(set(results), {'1', '2'})
                self.assertEqual([self.use(old), self.use(new)], ['2', '2'])
            self.engset('rollback', 'app')


class Tcp(Template, Node):
    template = 'tcp'
    faults = {name: reason for name, reason in Template.faults.items() if name != 'error'} | {'init': 'crashed', 'kill': 'crashed', 'info': 'timed out'}
    open = Template.connect

    def use(self, client):
        _, version, _ = client.send('GET\n').input.readline().decode().split()
        return version

    def test_a_burst_of_connections_is_divided_too(self):
        self.launch()
        with self.step(50):
            self.engset('call', 'app', 'listener', 'suspend')
            clients = [self.kept() for _ in range(100)]
            self.engset('call', 'app', 'listener', 'resume')
            self.assertEqual(collections.Counter(map(self.use, clients)), {'1': 50, '2': 50})

    def test_a_connection_of_an_earlier_canary_does_not_count_in_the_next(self):
        def calls():
            return sum(map(float, re.findall(r'(?m)^canary_calls_total\S* (\S+)', self.engset('metrics', 'app'))))

        self.launch()
        with self.step(100):
            survivor = self.kept()
            self.assertEqual(self.use(survivor), '2')
            self.soon(lambda: calls() > 0)
        with self.step(100):
            before = calls()
            self.assertEqual({self.use(survivor) for _ in range(20)}, {'1'})
            self.assertEqual(calls(), before)
            self.assertEqual(self.use(self.kept()), '2')
            self.soon(lambda: calls() > before)

    def test_only_the_last_four_versions_have_metrics(self):
        self.launch()
        for version in range(2, 7):
            self.put(version, module_of(self.template, version))
            command = self.background(ENGSET, 'upgrade', 'app', version, '--canary', *FOR_EVER)
            self.soon(lambda: f'{{version="{version}"' in self.engset('metrics', 'app'))
            self.engset('rollback', 'app', version)
            command.wait(PATIENCE_S)
        self.assertEqual(set(re.findall(r'(?m)^canary_\w+\{version="(\d)"', self.engset('metrics', 'app'))), set('1456'))

    def test_the_canary_ends_instead_of_a_supervisor(self):
        self.launch()
        command = self.begin(10, *FOR_EVER)
        while 'is restarted when' not in self.log() and command.poll() is None:
            self.engset('kill', 'app', 'counter', status=None)
        self.assertIn('would have given up', command.communicate(timeout=PATIENCE_S)[0])
        self.soon(lambda: self.visit() == '1')

    def test_an_outage_at_the_last_step_rejects_nothing(self):
        self.launch()
        command = self.begin(50, '--steps', 50, '--step-calls', 200)
        self.sample(400)
        self.soon(lambda: self.visit() and 'proxy: 100 %' in self.log())
        with self.fault('crash1', 'crash2'):
            self.soon(lambda: self.visit() and 'proxy: 50 %' in self.log().partition('proxy: 100 %')[2])
        with self.load(self.visit):
            self.assertEqual(command.wait(PATIENCE_S), 0)

    def test_one_slow_connection_neither_rejects_nor_promotes_a_version(self):
        self.launch()
        command = self.begin(50, '--steps', 50, '--timeout', 10)
        clients = {}
        while len(clients) < 2:
            client = self.kept()
            clients[self.use(client)] = client
        for _ in range(200):
            self.use(clients['1'])
        with self.fault('lag2'):
            while command.poll() is None:
                self.use(clients['2'])
        self.assertIn('too few clients confirm that it answers in', command.communicate()[0])
        self.assertNotIn('refused', self.engset('status', 'app'))
        self.assertEqual(self.visit(), '1')

    def test_the_connections_go_back_when_the_handler_is_killed(self):
        self.launch()
        self.assertIn('no ES_HTTP()', self.engset(*CANARY, '--sticky-cookie', 'a', '--dry-run', status=1))
        command = self.begin(100, '--steps', 100, *FOR_EVER)
        client = self.kept()
        self.assertEqual(self.use(client), '2')
        self.engset('kill', 'app', re.findall(r'(<[\d.]+>) release: proxy', self.log())[-1])
        self.assertEqual(command.wait(PATIENCE_S), 1)
        self.soon(lambda: self.use(client) == '1')
        self.assertEqual(self.visit(), '1')


class Http(Template, Node):
    template = 'http'

    def open(self, timeout_s=PATIENCE_S):
        client = http.client.HTTPConnection('127.0.0.1', self.port, timeout=timeout_s)
        client.connect()
        return client

    def use(self, client, path='/health', **headers):
        client.request('GET', path, headers=headers)
        response = client.getresponse()
        self.body = response.read().decode()
        return response.headers['Version'] if response.status == 200 else response.status

    def test_a_cookie_or_a_header_keeps_a_user_on_one_version(self):
        token = 'a' * 16
        self.launch('--set', f'app.metrics_token={token}')
        client, earlier = self.kept(), set()
        for share, option, name, form in (30, 'cookie', 'Cookie', 'a=%d; user=%d'), (60, 'header', 'User', '%.0s%d'):
            with self.step(share, f'--sticky-{option}', 'user'):
                first, second = ({user for user in range(100) if self.use(client, **{name: form % (n, user)}) == '2'} for n in (1, 2))
                with self.fault('crash1', 'crash2'):  # one user proves nothing
                    self.assertEqual({self.use(client, **{name: form % (0, min(first))}) for _ in range(60)}, {500})
            self.assertEqual(first, second)
            self.assertLess(earlier, first)
            self.assertAlmostEqual(len(first), share, delta=15)
            earlier = first
        self.use(client, '/metrics', Authorization=f'Bearer {token}')
        self.assertIn('canary_calls_total{version="2",outcome="crash"} 120\n', self.body)
        self.assertIn('http_requests_total{status="500"} 120\n', self.body)

    def test_a_request_that_is_shed_counts_as_a_slow_timeout(self):
        """As a quick error, it would make a version that repairs the route look slow."""
        def count(series):
            return float((re.search(f'^{series} (.*)', self.engset('metrics', 'app'), re.M) or [0, 0])[1])
        self.launch('--set', 'app.request_ms=1000')
        with self.fault('hang1'), self.step(50):
            shed_count = self.soon(lambda: self.sample(20) and count('http_shed_requests_total.route="GET /health".*'))
            self.assertGreaterEqual(count('canary_calls_total{version="1",outcome="timeout"}'), 16 + shed_count)
            self.assertGreaterEqual(count('canary_call_seconds_sum{version="1"}'), 16 + shed_count)

    def test_errors_that_begin_at_the_last_step_reject_the_version(self):
        self.launch()
        command = self.begin(50, '--steps', 50, '--step-calls', 100)
        self.soon(lambda: self.sample(20) and 'proxy: 100 %' in self.log())
        with self.fault('error2'), self.load(self.visit):
            output = command.communicate(timeout=PATIENCE_S)[0]
        self.assertRegex(output, r'(?s)proxy: 100 %.*compared again.*proxy: 50 %.*version 2 is refused')

    def test_errors_in_the_trial_postpone_the_promotion_until_they_cease(self):
        self.launch('--trial-seconds', 1, '--trial-reductions', 10000)
        command = self.begin(50, '--steps', 50)
        self.soon(lambda: self.sample(20) and 'version 2 runs' in self.log())  # too little work for a promotion
        self.assertRegex(command.communicate(timeout=PATIENCE_S)[0], r'rules out an error rate above [\d.]+ %')
        with self.fault('error2'):
            self.sample(1100)
            self.soon(lambda: 'excess errors' in self.engset('status', 'app'))
            self.assertIn('excess errors', self.engset('doctor', 'app', status=1))
            self.assertIn('current, on trial', self.engset('status', 'app'))
        with self.load(self.visit):
            self.soon(lambda: 'version 2 is known good' in self.log())
        self.assertNotIn('excess', self.engset('status', 'app'))

    def test_the_repeated_crashes_of_few_sticky_users_reject_the_version(self):
        self.launch()
        client = self.kept()
        with self.fault('crash2'):
            command = self.begin(50, '--steps', 50, '--sticky-cookie', 'user', *FOR_EVER)
            self.soon(lambda: [self.use(client, Cookie=f'user={user}') for user in range(8)] and command.poll() is not None)
        self.assertRegex(command.communicate()[0], 'version 2 is refused, and 1 stays: it has crashed')

    def test_an_invalid_header_counts_only_if_it_is_a_constant(self):
        self.launch()
        client = self.kept()
        with self.fault('header2'):
            self.engset('upgrade', 'app', 2)
            self.assertEqual({self.use(client, '/health?name=Date') for _ in range(200)}, {500})
            self.soon(lambda: self.use(client) == '1')
        self.soon(lambda: 'last by invalid_header' in self.log())

    def test_the_time_for_which_a_route_waits_for_its_client_does_not_count(self):
        self.launch('--set', 'app.client_ms=6000')
        with self.fault('body2'), self.step(50):
            clients = [self.connect().send('GET /health HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n') for _ in range(100)]
            self.assertEqual({client.input.readline().split()[1] for client in clients}, {b'200', b'408'})
            for client in clients:
                client.close()


class Chat(Template, Node):
    template = 'chat'

    def launch(self, *arguments):
        super().launch(*arguments)
        with contextlib.closing(http.client.HTTPConnection('127.0.0.1', self.port, timeout=PATIENCE_S)) as client:
            client.request('POST', '/login', 'name=a', {'Content-Type': 'application/x-www-form-urlencoded'})
            self.cookie = client.getresponse().headers['Set-Cookie'].split(';')[0]

    def open(self, timeout_s=PATIENCE_S):
        with contextlib.ExitStack() as stack:
            client = stack.enter_context(contextlib.closing(self.connect(timeout_s)))
            head = client.send(f'GET /rooms/{uuid.uuid4().hex} HTTP/1.1\r\nCookie: {self.cookie}\r\n{HANDSHAKE}\r\n').until_empty_line()
            if b' 101 ' not in head:
                raise ValueError(head)
            stack.pop_all()
        return client

    def receive(self, client):
        return (client.frame()[1] or client.frame()[1]).decode()  # a ping is empty

    def use(self, client):
        client.send(frame(TEXT, b'hello'))
        version = self.receive(client)
        if self.receive(client) != '{"stored":true}':
            raise ValueError('the message is not stored')
        self.receive(client)
        return version

    def test_a_trial_fails_if_a_socket_hangs_but_not_if_it_waits_for_the_database(self):
        if not postgres.INITDB:
            self.skipTest('PostgreSQL is not installed')
        database = self.enterContext(postgres.Server())
        self.launch('--trial-seconds', 5, '--trial-reductions', 10**11, '--set', f'app.database={database.uri}')
        clients = [self.kept() for _ in range(6)]
        for client in clients:
            self.use(client)
        self.engset('upgrade', 'app', 2)
        database.freeze()
        for client in clients:
            client.socket.sendall(2 * b'\x81\x81\0\0\0\0a')
        self.assertEqual([self.receive(clients[0]) for _ in range(2)], ['2', '{"stored":false}'])  # the query times out after 10 s
        database.thaw()
        self.assertNotIn('is refused', self.log())
        with self.fault('hang2'):
            self.soon(lambda: self.visit(0.5) == '1')
        self.soon(lambda: 'it hangs: input waits' in self.log())


if __name__ == '__main__':
    main()
