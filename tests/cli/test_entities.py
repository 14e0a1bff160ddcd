#!/usr/bin/env python3
"""test_entities.py BUILD ELIXIR CLASS - the template entities of `engset new`: on SQLite, and as its manifests would run it.

The first two arguments are those of test_new.py. The class Kubernetes runs in its own network namespace."""
import collections
import contextlib
import http.server
import itertools
import json
import os
import random
import re
import shlex
import shutil
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

if sys.argv[-1] == 'Kubernetes' and os.geteuid() == 0 and shutil.which('unshare') and not os.environ.get('ES_TEST_HAS_NETWORK'):
    if os.spawnlp(os.P_WAIT, 'unshare', 'unshare', '--net', 'true') == 0:
        os.execvpe('unshare', ['unshare', '--net', sys.executable, *sys.argv], os.environ | {'ES_TEST_HAS_NETWORK': '1'})

import test_deploy
import test_http
import test_new
from test_new import LIMIT_S

import os_process
import pods
import postgres
import runner
from ports import is_listening, reserve_port
from waiting import soon

setUpModule = test_new.setUpModule
PAGE = test_deploy.SOURCE / 'docs/operations/deploy.md'
SEEDS = max(2, 200 // int(os.environ.get('ES_ROUNDS_DIVISOR', '100')))
LEASE_S = 5  # the default, which the manifests keep
TEA = '{"item": "tea", "cents": 300}'
# Replaces a line of report.c. A count waits while the file `hold` exists, and fails while the file `fail` does.
CONTROLLED_LISTING = '''
    if (access("hold", F_OK) == 0)
        es_log(ES_LOG_NOTICE, "a count waits");
    while (access("hold", F_OK) == 0)
        es_sleep(10);
    es_listing listing = {.service = access("fail", F_OK) == 0 ? "absent" : "orders"};'''


class Receiver(http.server.ThreadingHTTPServer):
    """Receives webhooks. `status_of(id, attempt)` chooses each response, and may take its time."""
    request_queue_size = 128

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = 'HTTP/1.1'

        def do_POST(self):
            self.server.clients.add(self.client_address)
            body = self.rfile.read(int(self.headers['Content-Length'])).decode()
            order = json.loads(body)['id']
            attempts = self.server.attempts[order]
            attempts.append((self.headers['Idempotency-Key'], body))
            status = self.server.status_of(order, len(attempts))
            if status < 300:
                self.server.confirmed.add(order)
            with contextlib.suppress(OSError):  # the sender may have stopped
                self.send_response(status)
                self.send_header('Content-Length', '0')
                self.end_headers()

        def log_message(self, *_):
            pass

    def __init__(self, address, status_of):
        super().__init__((address, 0), self.Handler)
        self.status_of, self.attempts, self.confirmed = status_of, collections.defaultdict(list), set()
        self.clients = set()
        self.url = f'http://{address}:{self.server_port}/paid'
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def link_system_headers():
    test_http.LIBRARIES.append('libcurl')
    test_http.link_system_headers()


def secret_commands(text):
    return re.search(r'^(mkdir -m 700 secret\n.*?)^kubectl', text, re.S | re.M)[1]


class Sqlite(test_new.Installed):
    def ask(self, method, path, body=None):
        return pods.request('127.0.0.1', self.port, method, path, body, LIMIT_S)

    def serve(self, settings=''):
        command = f'engset run build/release --name web_shop --set web_shop.listen={self.port} --set web_shop.request_ms={test_http.LONG_MS}'
        return self.start(f'{command} {settings}', lambda _: is_listening(self.port) and self.ask('GET', '/health')[0] == 200)[0]

    def check_wrong_requests(self):
        for path, body, text in (('a%0D%0Ab', TEA, 'an id has'), ('x' * 65, TEA, 'an id has'), ('c', '{', 'not JSON'),
                                 ('c', '{"item": "tea"}', 'cents'), ('c', TEA.replace('300', '0'), 'positive'),
                                 ('c', TEA.replace('tea', 'x' * 101), '1 to 100 bytes'), ('c', TEA.replace('tea', r'\u0000'), 'not JSON')):
            status, response = self.ask('PUT', f'/orders/{path}', body)
            self.assertEqual(status, 400, response)
            self.assertIn(text, json.loads(response)['error'])
        self.assertEqual(self.ask('PUT', '/orders/c/payment')[0], 404)
        self.assertIn('positive', self.ask('PUT', '/orders/c', TEA.replace('300', '0'))[1])
        item = '"\\%s\n' + 'é' * 47 + 'x'
        self.assertEqual(json.loads(self.ask('PUT', f'/orders/{"x" * 64}', json.dumps({'item': item, 'cents': 2**63 - 1}))[1]),
                         {'id': 'x' * 64, 'item': item, 'cents': 2**63 - 1, 'paid': False, 'notified': False})

    def test_the_readme_holds_and_a_webhook_survives_a_kill(self):
        link_system_headers()
        self.port = reserve_port()
        self.make_project('web-shop --template entities')
        self.env['CFLAGS'] = '-g -Wall -Wextra -Wno-unused-parameter'
        self.assertIn(f'{SEEDS} seeds passed', self.shell(f'make test SEEDS={SEEDS}'))
        self.shell('make release')
        node = self.serve()
        self.follow_readme(('8080', str(self.port)), 'orders')
        self.check_wrong_requests()
        self.assertRegex(self.shell(f'curl -sfi --noproxy "*" 127.0.0.1:{self.port}/live'), 'X-Request-Id: [0-9a-f]{32}')
        node.soon(lambda: 'the webhook paid-a1 waits' in node.log())
        self.assertNotIn('nodes is not set', node.log())
        node.stop(signal.SIGKILL)

        may_respond = threading.Event()

        def status_of(order, attempt):
            may_respond.wait(LIMIT_S)
            return 500 if (order, attempt) == ('b2', 1) else 204
        receiver = self.enterContext(Receiver('127.0.0.1', status_of))
        node = self.serve(f'--set web_shop.webhook={receiver.url} --set web_shop.report_ms=100')
        self.ask('PUT', '/orders/b2', TEA)
        self.ask('PUT', '/orders/b2/payment')
        node.soon(lambda: receiver.attempts['b2'])
        self.assertIn('"paid":true,"notified":false', self.ask('GET', '/orders/b2')[1])  # while its webhook waits
        node.soon(lambda: '"orders":3,"paid":2,"notified":0' in self.ask('GET', '/report')[1])
        may_respond.set()
        node.soon(lambda: '"orders":3,"paid":2,"notified":2' in self.ask('GET', '/report')[1], LIMIT_S)
        key, body = re.search(r'^Idempotency-Key: (.*)\n.*\n\n(.*\n)', (self.folder / 'README.md').read_text(), re.M).groups()
        self.assertEqual(set(receiver.attempts['a1']), {(key, body)})
        self.assertEqual({key for key, _ in receiver.attempts['b2']}, {'paid-b2'})
        self.assertGreater(len(receiver.attempts['b2']), 1)
        self.assertEqual(node.stop(signal.SIGTERM), 0)

    def check_report_during_and_after_a_failing_count(self, node):
        def order_count():
            status, text = self.ask('GET', '/report')
            self.assertEqual(status, 200, text)
            return json.loads(text)['orders']
        node.soon(lambda: order_count() == 4)
        self.shell('touch hold')
        node.soon(lambda: 'a count waits' in node.log())
        self.ask('PUT', '/orders/e', TEA)
        self.assertEqual(order_count(), 4)
        self.shell('touch fail && rm hold')
        node.soon(lambda: 'the orders cannot be counted' in node.log())
        self.assertEqual(order_count(), 4)
        self.shell('rm fail')
        node.soon(lambda: order_count() == 5)

    def test_the_node_keeps_its_connection_through_an_upgrade_and_a_purge_and_repeats_no_webhook(self):
        link_system_headers()
        self.port = reserve_port()
        self.make_project('web-shop --template entities')
        self.env['CFLAGS'] = '-g'
        self.shell('sed -i "s/.size = 16/.size = 1/" src/webhook.c && sed -i "s/RETRY_FIRST_MS = 5000/RETRY_FIRST_MS = 50/" src/order.c')
        report = self.folder / 'src/report.c'
        report.write_text('#include <unistd.h>\n' + re.sub(r'\n *es_listing listing = .*', CONTROLLED_LISTING, report.read_text()))
        self.shell('make release && make release')
        may_respond = threading.Event()
        receiver = self.enterContext(Receiver('127.0.0.1', lambda *_: may_respond.wait(LIMIT_S) and 204))
        node = self.serve(f'--version 1 --set web_shop.webhook={receiver.url} --set web_shop.listen=localhost:{self.port} '
                          '--set web_shop.report_ms=100')

        def pay(order):
            self.ask('PUT', f'/orders/{order}', TEA)
            self.ask('PUT', f'/orders/{order}/payment')

        def await_idle(*orders):
            node.soon(lambda: all('"notified":true' in self.ask('GET', f'/orders/{order}')[1] for order in orders))
            node.soon(lambda: 'attempt_run' not in self.shell('engset ps web_shop --limit 1000'))
        pay('a'), pay('b')
        node.soon(lambda: self.shell('engset ps web_shop --limit 1000').count('attempt_run') >= 6)
        may_respond.set()
        await_idle('a', 'b')
        self.assertLessEqual(len(receiver.attempts['a']) + len(receiver.attempts['b']), 4)
        self.shell('engset upgrade web_shop 2 && engset promote web_shop')
        node.soon(lambda: self.attempt('engset purge web_shop').returncode == 0)
        pay('c'), await_idle('c')
        self.assertEqual(len(receiver.clients), 1)
        [worker] = re.findall(r'^(<\S+) .*sender_server', self.shell('engset ps web_shop --limit 1000'), re.M)
        self.shell(f'engset kill web_shop "{worker}"')
        pay('d'), await_idle('d')
        self.assertEqual(len(receiver.clients), 1)
        self.check_report_during_and_after_a_failing_count(node)
        self.assertNotRegex(node.log(), 'crashed|leak')

    def test_the_readme_makes_the_secret_as_the_manual_does(self):
        runner.need('openssl')
        self.make_project('shop --template entities')
        commands = secret_commands((self.folder / 'README.md').read_text())
        self.assertEqual(commands, secret_commands(PAGE.read_text()))
        self.shell(commands)
        self.shell('openssl verify -CAfile secret/ca.crt -verify_hostname 10-1-2-3.default.pod.cluster.local secret/tls.crt')
        self.shell('openssl verify -CAfile secret/ca.crt -verify_hostname 10-1-2-3.other.pod.cluster.local secret/tls.crt', 2)
        self.assertIn('two labels', self.shell('engset certs "shop@*.local"', 2))
        for node in 'shop@*', 'shop@*.', 'shop@a*.b.c', 'shop@*.*.b.c', '*@a.b.c':
            self.assertIn('use name@host', self.shell(f'engset certs "{node}"', 2))

    def test_the_names_in_the_manifests_are_dns_labels(self):
        self.make_project('Web_Shop- --template entities')
        manifests = (self.folder / 'kubernetes/manifests.yaml').read_text()
        self.assertEqual(set(re.findall(r'(?:ame|app): "(.*?)"', manifests)), {'web-shop'})


class Load:
    """Each client places an order, pays it and reads it, each time through any pod. It repeats no request."""
    CLIENTS, PAUSE_S = 4, 0.2

    def __init__(self, cluster):
        self.cluster, self.numbers, self.is_over = cluster, itertools.count(), threading.Event()
        self.requests, self.paid = [], []
        self.threads = [threading.Thread(target=self.run_client) for _ in range(self.CLIENTS)]
        for thread in self.threads:
            thread.start()

    def send(self, method, path, body, expected):
        began_s, endpoints = time.monotonic(), self.cluster.endpoints()
        status, text = pods.request(*random.choice(endpoints), method, path, body) if endpoints else (0, 'no pod is ready')
        is_right = status == 200 and expected in text
        self.requests.append((is_right, time.monotonic() - began_s, status, f'{method} {path}: {text}'))
        return is_right

    def run_client(self):
        while not self.is_over.wait(self.PAUSE_S):
            order = str(next(self.numbers))
            if self.send('PUT', f'/orders/{order}', TEA, '"paid":false') and self.send('PUT', f'/orders/{order}/payment', None, '"paid":true'):
                self.paid.append(order)
                self.send('GET', f'/orders/{order}', None, '"paid":true')

    def take_failures(self, title):
        """Lets more requests pass. Returns the status and the text of those that have failed since the last call."""
        count = len(self.requests)
        soon(lambda: len(self.requests) >= count + 100)
        done = self.requests[:]
        del self.requests[:len(done)]
        failures = [(status, text) for is_right, _, status, text in done if not is_right]
        print(f'{title}: {len(failures)} of {len(done)} requests failed; the longest took {max(each[1] for each in done):.2f} s', flush=True)
        return failures

    def stop(self):
        self.is_over.set()
        for thread in self.threads:
            thread.join()


class Database(postgres.Server):
    def create(self):
        super().create()
        with open(self.folder / 'data/pg_hba.conf', 'a') as rules:
            print(f'host all all {pods.NETWORK} password', file=rules)


class Kubernetes(test_deploy.Containers):
    @staticmethod
    def status_of(order, attempt):
        """The receiver rejects the first attempt of every fifth order, and is slow for every 25th."""
        if int(order) % 25 == 1:
            time.sleep(2)
        return 500 if int(order) % 5 == 0 and attempt == 1 else 204

    def read_secret(self):
        return {file.name: file.read_bytes() for file in (self.folder / 'secret').iterdir()}

    def make_cluster(self):
        import yaml
        link_system_headers()
        self.make_project('shop --template entities')
        self.build('libengset-postgres.so.4', 'libengset-sqlite.so.4')
        source, target = re.search(r'^COPY --chmod=755 (\S+) /image(\S+)', (self.folder / 'Dockerfile').read_text(), re.M).groups()
        self.shell(f'install -m 755 {source} ../root{target}')
        self.cluster = pods.Cluster(self, list(yaml.safe_load_all((self.folder / 'kubernetes/manifests.yaml').read_text())), {})
        self.database = self.enterContext(Database(('-h', f'127.0.0.1,{pods.BRIDGE}')))
        self.receiver = self.enterContext(Receiver(pods.BRIDGE, self.status_of))
        self.shell(secret_commands(PAGE.read_text()))
        (self.folder / 'secret/database').write_text(self.database.uri.replace('127.0.0.1', pods.BRIDGE) + '\n')
        (self.folder / 'secret/webhook').write_text(self.receiver.url + '\n')
        self.cluster.secret = self.read_secret()

    def change_secret(self, commands):
        """A pod joins while the change has reached only the oldest, which then leaves."""
        self.shell(commands)
        self.cluster.secret = self.read_secret()
        first, *others = self.cluster.pods
        first.mount_secret(self.cluster.secret)
        self.cluster.add_pod()
        self.cluster.await_ready()
        for pod in others:
            pod.mount_secret(self.cluster.secret)
        self.cluster.scale(len(self.cluster.pods) - 1)

    def change_secrets_as_the_manual_says(self):
        section = PAGE.read_text().split('\n## Rotate the cookie and the certificate\n')[1].split('\n## ')[0]
        steps = re.findall(r'^(.*) && apply +# (.*)', section, re.M)
        self.assertEqual(len(steps), 6)
        functions = ''.join(re.findall(r'^(?!apply)\w+\(\) .*\n', section, re.M))
        for commands, title in steps:
            before = self.read_secret()
            self.change_secret(functions + commands)
            self.assertNotEqual(self.cluster.secret, before)
            self.assert_no_failure(title)
        self.assertIn('has a new cookie', self.cluster.logs())

    def assert_no_failure(self, title):
        self.assertEqual(self.load.take_failures(title), [])

    def assert_each_pod_has_shards(self):
        command = shlex.split(re.search(r'^kubectl exec deploy/shop -- (.*)', PAGE.read_text(), re.M)[1])
        names = [f'shop@{pod.address.replace(".", "-")}.default.pod.cluster.local (' for pod in self.cluster.pods]
        soon(lambda: os_process.output(*self.cluster.pods[0].command(command)), holds=lambda text: all(name in text for name in names))

    def lose_two_of_three(self):
        *lost, survivor = self.cluster.pods
        orders = self.load.paid[-512:]  # each of the 64 shards has about eight
        self.cluster.pods = [survivor]
        for pod in lost:
            pod.lose()
        began_s = time.monotonic()

        def await_order(order):
            _, text = soon(lambda: pods.request(survivor.address, survivor.ports['http'], 'GET', f'/orders/{order}'),
                           holds=lambda response: response[0] == 200)
            self.assertIn('"paid":true', text)
        with ThreadPoolExecutor(16) as threads:
            list(threads.map(await_order, orders))
        leases = (time.monotonic() - began_s) / LEASE_S
        print(f'2 of 3 are lost: {len(orders)} orders have responded after {leases:.2f} leases')
        runner.measured('the leases until all orders respond', leases, 3.25)
        self.cluster.scale(3)
        self.assertNotIn(200, [status for status, _ in self.load.take_failures('2 of 3 are lost')])  # a wrong response

    def check_readiness_follows_the_database(self):
        self.database.stop()
        soon(lambda: not self.cluster.endpoints())
        self.database.start()
        self.cluster.await_ready()

    def check_webhooks(self):
        paid = set(self.load.paid)
        soon(lambda: paid - self.receiver.confirmed, holds=lambda missing: not missing)
        for order, attempts in list(self.receiver.attempts.items()):
            self.assertEqual(set(attempts), {(f'paid-{order}', attempts[0][1])})
        print(f'{len(paid)} webhooks have arrived, in {sum(map(len, self.receiver.attempts.values()))} attempts')
        soon(lambda: json.loads(pods.request(*self.cluster.endpoints()[0], 'GET', '/report')[1]),
             holds=lambda report: report.get('notified', 0) >= len(paid), patience_s=LIMIT_S)

    def operate(self):
        self.cluster.scale(1)
        self.load = Load(self.cluster)
        self.addCleanup(self.load.stop)
        self.assert_no_failure('1 replica')
        self.cluster.roll()
        self.assert_no_failure('a rolling update of 1')
        for count in 3, 5, 2:
            self.cluster.scale(count)
            self.assert_each_pod_has_shards()
            self.assert_no_failure(f'to {count} replicas')
        self.cluster.roll()
        self.assert_no_failure('a rolling update of 2')
        self.change_secrets_as_the_manual_says()
        self.cluster.scale(3)
        self.assert_each_pod_has_shards()
        self.assert_no_failure('to 3 replicas')
        self.lose_two_of_three()
        self.load.stop()
        self.check_readiness_follows_the_database()
        self.check_webhooks()

    def test_the_manifests_scale_update_and_rotate_without_a_failed_request(self):
        self.make_cluster()
        try:
            self.operate()
        except BaseException:
            print(self.cluster.logs())
            raise


if __name__ == '__main__':
    runner.need('make', 'pkg-config', 'curl', 'readelf')
    for library in *test_http.LIBRARIES, 'libcurl':
        if os_process.run('pkg-config', '--exists', library, status=None).returncode:
            runner.skip(f'{library} is not installed')
    if sys.argv[-1] == 'Kubernetes':
        runner.need('ip', 'nsenter', 'openssl', postgres.INITDB or 'initdb')
        if not os.environ.get('ES_TEST_HAS_NETWORK'):
            runner.skip('it needs root, with the right to make namespaces')
    runner.main()
