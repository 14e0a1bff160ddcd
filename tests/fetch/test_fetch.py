"""test_fetch.py DRIVER - es_fetch() against a server on loopback that shows what it receives."""
import contextlib
import http.server
import os
import pathlib
import queue
import socket
import ssl
import sys
import tempfile
import threading
import unittest
from subprocess import PIPE

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import procfs
import runner
from waiting import PATIENCE_S, soon

DRIVER = sys.argv.pop(1)
LONG_MS = PATIENCE_S * 1000


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    disable_nagle_algorithm = True

    def respond(self, status=200, body=b'', headers=()):
        self.send_response_only(status)
        for name, value in [*headers, ('Content-Length', len(body))]:
            self.send_header(name, value)
        self.end_headers()
        if self.command != 'HEAD':
            self.wfile.write(body)

    def serve(self):
        body = self.rfile.read(int(self.headers['Content-Length'] or 0))
        self.server.requests.append((self.command, self.path, dict(self.headers), body))
        _, action, *numbers = self.path.split('/')
        is_first = [request[1] for request in self.server.requests].count(self.path) == 1
        if action == 'crash' and is_first:
            self.close_connection = True
        elif action == 'raw':
            self.wfile.write(self.server.raw)
            self.close_connection = True
        elif action == 'last':
            self.respond()
            self.server.last_words.get()(self.connection)
            self.close_connection = True
            self.server.last_words.task_done()
        elif action == 'hold':
            self.server.may_respond.wait(PATIENCE_S)
            self.respond()
        elif action == 'stall':
            self.wfile.write(b'HTTP/1.1 200 OK\r\nContent-Length: 999999\r\n\r\n' + b'x' * 200000)
            self.rfile.read()
        elif action == 'moved':
            self.respond(307, headers=[('Location', '/echo'), ('Set-Cookie', 'a'), ('set-cookie', 'B')])
        else:
            self.respond(body=b'x' * int(numbers[0]) if action == 'bytes' else body)

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = do_PATCH = serve

    def handle(self):
        self.server.opened.append(self.client_address)
        with contextlib.suppress(OSError):
            super().handle()
        self.server.closed.append(self.client_address)


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, context=None):
        super().__init__(('127.0.0.1', 0), Handler)
        if context:
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.requests, self.opened, self.closed, self.may_respond = [], [], [], threading.Event()
        self.url = f'{"https://localhost" if context else "http://127.0.0.1"}:{self.server_port}'
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def __exit__(self, *_):
        self.may_respond.set()
        self.shutdown()
        self.server_close()


def send_close_notify(connection):
    connection.setblocking(False)
    with contextlib.suppress(ssl.SSLWantReadError):
        connection.unwrap()


def term(value):
    if value is None:
        return 'null'
    data = value if isinstance(value, bytes) else value.encode()
    return f'<<{",".join(map(str, data))}>>'


class Client(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Server())
        self.start()

    def start(self, **variables):
        env = {name: value for name, value in os.environ.items() if not name.lower().endswith('_proxy')}
        env |= {'ES_SCHEDULERS': '1', 'ES_REPORTS': '0', 'GLIBC_TUNABLES': 'glibc.malloc.tcache_count=0', 'SSL_CERT_FILE': ''}
        self.driver = self.enterContext(os_process.Child(DRIVER, stdin=PIPE, stdout=PIPE, env=env | variables))

    def command(self, text):
        print(text, file=self.driver.stdin, flush=True)
        return self.driver.stdout.readline().rstrip('\n')

    def fetch(self, url, method=None, headers=(), body='', timeout_ms=LONG_MS, bytes_max=0):
        url = self.server.url + url if url and url.startswith('/') else url
        texts = ','.join(term(text) for header in headers for text in header)
        return self.command(f'{{fetch,{term(method)},{term(url)},{{{texts}}},{term(body)},{timeout_ms},{bytes_max}}}')

    def start_callers(self, count, url, memory_bytes=0):
        self.assertEqual(self.command(f'{{start,{count},{term(url)},{memory_bytes}}}'), 'ok')

    def sockets(self):
        return sum('socket:' in name for name in procfs.open_files(self.driver.pid))

    def secure_server(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        os_process.run('openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=localhost',
                       '-keyout', folder / 'key', '-out', folder / 'certificate')
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(folder / 'certificate', folder / 'key')
        return self.enterContext(Server(context)), str(folder / 'certificate')

    def test_the_server_gets_the_request_as_it_was_written(self):
        usual = {'Host': self.server.url.removeprefix('http://'), 'Accept': '*/*'}
        headers = {'Content-Type': 'text/plain', 'X-Empty': '', 'Accept': 'a/b'}
        large = b'\0\xff' * 200000
        self.assertEqual(self.fetch('/echo'), 'ES_OK|200|0||content-length=0')
        self.assertEqual(self.fetch('/echo', 'POST', headers.items(), 'é'), 'ES_OK|200|2|é|content-length=2')
        self.assertEqual(self.fetch('/echo', 'PUT', body=large), 'ES_OK|200|400000||content-length=400000')
        self.assertEqual(self.fetch('/echo', 'DELETE'), 'ES_OK|200|0||content-length=0')
        self.assertEqual(self.fetch('/bytes/9', 'HEAD'), 'ES_OK|200|0||content-length=9')
        self.assertEqual(self.server.requests, [('GET', '/echo', usual, b''),
                                                ('POST', '/echo', usual | headers | {'Content-Length': '2'}, 'é'.encode()),
                                                ('PUT', '/echo', usual | {'Content-Length': '400000'}, large),
                                                ('DELETE', '/echo', usual | {'Content-Length': '0'}, b''),
                                                ('HEAD', '/bytes/9', usual, b'')])
        self.assertEqual(len(self.server.opened), 1)

    def test_a_redirect_is_a_response_and_sets_no_cookie(self):
        self.assertEqual(self.fetch('/moved'), 'ES_OK|307|0||location=/echo|set-cookie=a|set-cookie=B|content-length=0')
        self.fetch('/echo')
        self.assertEqual([(path, 'Cookie' in headers) for _, path, headers, _ in self.server.requests], [('/moved', False), ('/echo', False)])

    def test_an_invalid_request_is_not_sent(self):
        host = self.server.url.removeprefix('http://')
        for url in None, '', host, 'file:///etc/passwd', f'ftp://{host}/', f'gopher://{host}/', f'ws://{host}/', '/a\r\nX: secret', '/a secret':
            self.assertRegex(self.fetch(url), r'^ES_EINVAL\|fetch: .url (?!.*secret)')
        for header in ('X', 'secret\r\nY: 1'), ('X', 'secret\n'), ('X\r\nY', '1'), ('X: 1', '2'), ('', '1'), ('X', None), \
                ('content-length', '1'), ('Transfer-Encoding', 'chunked'):
            self.assertRegex(self.fetch('/echo', headers=[('Good', '1'), header]), r'^ES_EINVAL\|fetch: .*header(?!.*secret)')
        for method in '', 'GET /other HTTP/1.1\r\nX:':
            self.assertRegex(self.fetch('/echo', method), r'^ES_EINVAL\|fetch: .method')
        self.assertRegex(self.fetch('/echo', 'HEAD', body='x'), r'^ES_EINVAL\|.*HEAD')
        self.assertRegex(self.fetch('/echo', timeout_ms=-2), r'^ES_EINVAL\|.*timeout_ms')
        self.assertEqual(self.server.opened, [])

    def test_only_a_safe_request_is_repeated_when_a_reused_connection_dies(self):
        for method, result, count in ('GET', 'ES_OK', 2), ('POST', 'ES_ECLOSED', 1), ('PUT', 'ES_ECLOSED', 1), \
                ('DELETE', 'ES_ECLOSED', 1), ('PATCH', 'ES_ECLOSED', 1):
            self.fetch('/echo')
            self.assertEqual(self.fetch(f'/crash/{method}', method).split('|')[0], result, method)
            self.assertEqual([request[1] for request in self.server.requests].count(f'/crash/{method}'), count, method)

    def test_a_post_takes_a_new_connection_if_the_server_has_ended_the_idle_one(self):
        runner.need('openssl')
        secure, certificate = self.secure_server()
        self.start(SSL_CERT_FILE=certificate)
        timeout = b'HTTP/1.1 408 Request Timeout\r\nContent-Length: 0\r\n\r\n'
        for server, end in (self.server, lambda connection: connection.shutdown(socket.SHUT_WR)), \
                (self.server, lambda connection: connection.sendall(timeout)), (secure, send_close_notify):
            server.last_words = queue.Queue()
            self.assertRegex(self.fetch(server.url + '/last'), r'^ES_OK\|200')
            server.last_words.put(end)
            server.last_words.join()
            self.assertEqual(self.fetch(server.url + '/echo', 'POST', body='a'), 'ES_OK|200|1|a|content-length=1')

    def test_each_failure_has_its_error_and_names_only_the_origin(self):
        with socket.socket() as unused:
            unused.bind(('127.0.0.1', 0))
            port = unused.getsockname()[1]
            self.assertRegex(self.fetch(f'http://a:secret@127.0.0.1:{port}/secret'), rf'^ES_EOS\|fetch: http://127.0.0.1:{port}: (?!.*secret)')
        self.assertRegex(self.fetch('/hold', timeout_ms=50), r'^ES_ETIMEOUT\|.* within 50 ms')
        head = b'HTTP/1.1 200 OK\r\n'
        for self.server.raw, error in (b'hello\r\n', 'ECLOSED'), (head + b'Content-Length: 9\r\n\r\nhalf', 'ECLOSED'), \
                (head + b'A: 1\r\n' * 300 + b'\r\n', 'ELIMIT'), (head + (b'A: ' + b'1' * 9000 + b'\r\n') * 8 + b'\r\n', 'ELIMIT'):
            self.assertRegex(self.fetch('/raw'), rf'^ES_{error}\|fetch: http://127.0.0.1:\d+: \w')

    def test_the_body_has_a_limit(self):
        self.assertRegex(self.fetch('/bytes/100000', bytes_max=100000), r'^ES_OK\|200\|100000\|')
        self.assertRegex(self.fetch('/bytes/100001', bytes_max=100000), r'^ES_ELIMIT\|.*body_bytes_max')
        self.assertRegex(self.fetch(f'/bytes/{16 << 20}'), r'^ES_OK\|200\|16777216\|')
        self.assertRegex(self.fetch(f'/bytes/{(16 << 20) + 1}'), r'^ES_ELIMIT\|')

    def test_a_certificate_is_verified(self):
        runner.need('openssl')
        server, certificate = self.secure_server()
        self.assertRegex(self.fetch(server.url + '/echo'), r'^ES_EAUTH\|.*certificate')
        self.start(SSL_CERT_FILE=certificate)
        self.assertRegex(self.fetch(server.url.replace('localhost', '127.0.0.1') + '/echo'), r'^ES_EAUTH\|.*127.0.0.1')
        self.assertEqual(server.requests, [])
        for _ in range(3):
            self.assertRegex(self.fetch(server.url + '/bytes/300000'), r'^ES_OK\|200\|300000\|')
        self.assertEqual(len(server.opened), 3)

    def test_a_proxy_from_the_environment_gets_the_request(self):
        self.start(http_proxy=self.server.url)
        self.assertRegex(self.fetch('http://127.0.0.1:1/echo'), r'^ES_OK\|200')
        self.assertEqual(self.server.requests[0][1], 'http://127.0.0.1:1/echo')

    def test_a_simulated_world_sends_nothing(self):
        self.start(ES_SIM='1', ES_SIM_FAULTS='none')
        self.assertRegex(self.fetch('/echo'), r'^ES_EINVAL\|.*simulated')

    def test_callers_wait_without_threads_and_leave_few_connections(self):
        self.start_callers(100, self.server.url + '/hold')
        soon(lambda: len(self.server.requests) == 100)
        self.assertLess(len(procfs.threads(self.driver.pid)), 30)
        self.server.may_respond.set()
        self.assertEqual(self.command("{'end',normal}"), '0')
        soon(lambda: len(self.server.closed) == 100 - 64)
        self.start_callers(64, self.server.url + '/echo')
        self.assertEqual(self.command("{'end',normal}"), '0')
        self.assertEqual((len(self.server.opened), len(self.server.closed)), (100, 100 - 64))

    def test_a_kill_leaks_nothing(self):
        def kill_some():
            for path, waits in ('/stall', True), ('/stall', False), ('/bytes/9000000', False):
                count = len(self.server.requests)
                self.start_callers(20, self.server.url + path, memory_bytes=1 << 20)
                soon(lambda waits=waits, count=count: not waits or len(self.server.requests) >= count + 20)
                self.assertEqual(self.command("{'end',kill}"), '20')
            self.start_callers(2, self.server.url + '/bytes/2000000', memory_bytes=1 << 20)
            self.assertEqual(self.command("{'end',normal}"), '2')
        idle_sockets = 3 * 22  # a session has a pair to wake it, and a whole response leaves its connection open
        kill_some()
        heap_bytes = int(self.command('heap'))
        for _ in range(3):
            kill_some()
        soon(lambda: self.sockets() <= idle_sockets)
        soon(lambda: int(self.command('heap')) < heap_bytes + 600000)  # a stalled transfer alone has 200 KB


if __name__ == '__main__':
    runner.main()
