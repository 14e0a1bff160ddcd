#!/usr/bin/env python3
"""test_wire.py BUILD MODULE... - HTTP as clients speak it: requests, bodies, answers, files, limits."""
import email.utils
import http.client
import json
import os
import shutil
import signal
import socket
import time
import unittest

from site_case import END, SiteCase, statuses
import os_process
import runner

GET, LAST = 'GET /version HTTP/1.1\r\nHost: a\r\n\r\n', 'GET /version HTTP/1.1\r\n' + END
POST = 'POST / HTTP/1.1\r\n'
CHUNKED = POST + 'Transfer-Encoding: chunked\r\n' + END
FORM = {'Content-Type': 'application/x-www-form-urlencoded; charset=utf-8'}


class Requests(SiteCase):
    def test_an_invalid_request_gets_its_status_and_ends_the_connection(self):
        self.start()
        for request, status in {
            'GET / HTTP/1.1\r\n\r\n': 400,
            'GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n': 400,
            'GET / HTTP/1.1\r\nHost: a/b\r\n\r\n': 400,
            'GET / HTTP/1.1\r\nHost : a\r\n\r\n': 400,
            'GET / HTTP/1.1\r\nHost: a\r\n: b\r\n\r\n': 400,
            'GET / HTTP/1.1\r\nHost: a\r\nnothing\r\n\r\n': 400,
            'GET / HTTP/1.1\r\nHost: a\r\nA: b\r\n c\r\n\r\n': 400,
            'GET / HTTP/1.1\r\nHost: a\r\nConnection: a,\r\n b: c\r\n\r\n': 400,
            'GET / HTTP/1.1\nHost: a\n\n': 400,
            'GET / HTTP/1.1\r\nHost: a\rA: b\r\n\r\n': 400,
            'GET  / HTTP/1.1\r\nHost: a\r\n\r\n': 400,
            'GET /\r\n\r\n': 400,
            'GET /\xfc HTTP/1.1\r\nHost: a\r\n\r\n': 400,
            'GET /a%00 HTTP/1.1\r\nHost: a\r\n\r\n': 400,
            'GET * HTTP/1.1\r\nHost: a\r\n\r\n': 400,
            '\x16\x03\x01': 400,
            'GET / HTTP/2.0\r\nHost: a\r\n\r\n': 505,
            'BAN / HTTP/1.1\r\nHost: a\r\n\r\n': 501,
            'PLAY / HTTP/1.1\r\nHost: a\r\n\r\n': 501,
            'GET http:///version HTTP/1.1\r\nHost: a\r\n\r\n': 400,
            'GET http://a@b/version HTTP/1.1\r\nHost: a\r\n\r\n': 400,
            'CONNECT a:1 HTTP/1.1\r\nHost: a\r\n\r\n': 501,
            'GET /' + 'a' * 40000: 414,
            'GET / HTTP/1.1\r\nA: ' + 'a' * 40000: 431,
            POST + 'Host: a\r\nExpect: more\r\n\r\n': 417,
            POST + 'Host: a\r\nContent-Length: -1\r\n\r\n': 400,
            POST + 'Host: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nab': 400,
            POST + 'Host: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n': 400,
            POST + 'Host: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n': 501,
            POST + 'Host: a\r\nContent-Length: 500001\r\nExpect: 100-continue\r\n\r\n': 413,
            POST + 'Host: a\r\nTransfer-Encoding: chunked\r\n\r\n80000\r\n' + 'a' * 0x80000: 413,
            POST + 'Host: a\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n': 400,
            POST + 'Host: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\n0\r\n\r\n': 400,
            POST + 'Host: a\r\nTransfer-Encoding: chunked\r\n\r\n1;' + 'a' * 40000: 431,
            'POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n': 400,
        }.items():
            with self.subTest(request[:100]):
                data = self.exchange(request)
                self.assertEqual(statuses(data), [status])
                self.assertIn(b'Connection: close\r\n', data)

    def test_a_valid_request_is_understood(self):
        self.start()
        for request, (expected, part) in {
            'GET /none HTTP/1.1\r\n' + END: ([404], '404 Not Found'),
            'GET /version/ HTTP/1.1\r\n' + END: ([404], ''),
            'GET /show%2Fa/b HTTP/1.1\r\n' + END: ([404], ''),
            'GET /show//b HTTP/1.1\r\n' + END: ([404], ''),
            'PUT /version HTTP/1.1\r\n' + END: ([405], 'Allow: GET, HEAD, POST\r\n'),
            'OPTIONS * HTTP/1.1\r\n' + END: ([204], ''),
            'GET http://a:80/v%65rsion?q=http://b/c HTTP/1.1\r\n' + END: ([200], '\r\n\r\n1'),
            'GET http://b:81/host HTTP/1.1\r\n' + END: ([200], '\r\n\r\nb:81'),
            'GET /host?expired HTTP/1.1\r\n' + END: ([200], 'expired=; Max-Age=0; Path'),
            'GET /host?session HTTP/1.1\r\n' + END: ([200], 'session=; Path'),
            'GET /version HTTP/1.1\r\nA:\r\nB: \xfc \t\r\nCookie: ' + 'a' * 30000 + '\r\n' + END: ([200], ''),
            'GET /version HTTP/1.0\r\nConnection: keep-alive\r\n\r\nGET /version HTTP/1.0\r\n\r\n': ([200, 200], 'keep-alive'),
            'GET /download/3 HTTP/1.0\r\nConnection: keep-alive\r\n\r\n': ([200], 'close\r\n\r\nxxx'),
            POST + 'Host: a\r\nContent-Length: 2\r\n\r\nab\r\n' + LAST: ([200, 200], '\r\n\r\nab'),
            CHUNKED + 'A;n=v\r\n0123456789\r\n02\r\nab\r\n0\r\nSum: 1\r\n\r\n': ([200], '\r\n\r\n0123456789ab'),
            POST + 'Host: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n' + LAST: ([200, 200], ''),
            'GET /large/300000 HTTP/1.1\r\nHost: a\r\n\r\nGET /none HTTP/1.1\r\nHost: a\r\n\r\n' + GET * 300 + LAST: ([200, 404] + [200] * 301, ''),
            'POST /version HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n' + LAST: ([200], 'close'),  # the body is not read
            'GET /none HTTP/1.1\r\nX-Stranger: 1\r\n' + END: ([401], ''),
            'GET /version HTTP/1.1\r\nX-Regret: 1\r\n' + END: ([409], ''),
        }.items():
            with self.subTest(request[:100]):
                data = self.exchange(request)
                self.assertEqual(statuses(data), expected)
                self.assertIn(part.encode(), data)
        for path, header in ('/large/7', b'Content-Length: 7\r\n'), ('/download/7', b'text/plain'), ('/none', b' 404 '):
            data = self.exchange(f'HEAD {path} HTTP/1.1\r\n' + END)
            self.assertIn(header, data)
            self.assertEqual(data.partition(b'\r\n\r\n')[2], b'')

    def test_a_request_may_arrive_in_any_parts_and_be_followed_by_a_half_close(self):
        self.start()
        client = self.connect()
        for byte in '\r\n' + CHUNKED + '2\r\nab\r\n0\r\n\r\n':
            client.send(byte)
            self.ask('/version')  # the server has a turn
        self.assertTrue(client.rest().endswith(b'\r\n\r\nab'))
        for request, expected in (GET + GET, [200, 200]), (POST + 'Content-Length: 9\r\n' + END + 'ab', []), (CHUNKED + '9\r\nab', []):
            client = self.connect().send(request)
            client.socket.shutdown(socket.SHUT_WR)
            self.assertEqual(statuses(client.rest()), expected)

    def test_a_route_reads_its_path_query_headers_cookies_and_peer(self):
        self.start()
        client = self.connect().send('PUT /show/a%2Fb+%C3%BC%/c/d%20e?x&%71=a+b%2B%3d&q=2 HTTP/1.1\r\nX-List: 1 \r\nx-list:2\r\n'
                                     'Cookie: names=0; a=name=1\r\nCookie: b=2;name="c%3Bd+"\r\n' + END)
        self.assertEqual(client.rest().partition(b'\r\n\r\n')[2].decode().split('\n'),
                         ['PUT', '/show/a/b+ü%/c/d e', 'a/b+ü%', 'c/d e', '(null)', 'a b+=', 'x&%71=a+b%2B%3d&q=2', '1, 2', 'c;d+',
                          '%s:%d' % client.socket.getsockname()])

    def test_no_text_of_a_client_splits_a_header_an_error_or_the_log(self):
        self.start()
        answer = self.ask('/form', 'to=/a+b&name=%C3%BC;%0D%0AA:+b%25', FORM)
        self.assertEqual((answer.status, answer.getheader('Location')), (303, '/a b'))
        self.assertEqual(answer.getheader('Set-Cookie'), 'name=%C3%BC%3B%0D%0AA:%20b%25; Max-Age=60; Path=/; HttpOnly; SameSite=Lax')
        for form in 'to=%0D%0Aforged:+1', 'header=%0Aforged', 'header=content-length', 'type=a%0Aforged:+1', 'to=' + 'a' * 40000:
            answer = self.ask('/form', form, FORM)
            self.assertEqual((answer.status, answer.getheader('forged'), answer.getheader('Set-Cookie')), (500, None, None))
        self.assertEqual(self.ask('/form', 'to=%00', FORM).status, 400)
        self.assertEqual(self.ask('/form', 'to=a').status, 415)
        answer = self.ask('/refuse?text=%22%5C%0A%FF%C3%BC', port=self.other)
        self.assertEqual((answer.status, json.loads(answer.data)), (422, {'error': 'not "\\\n?ü'}))
        self.exchange('GET /a\x1b\xffforged HTTP/1.1\r\n', self.other)
        self.ask('/last/%0Aforged?secret', port=self.other)
        self.await_log('/last/%0Aforged')
        self.assertRegex(self.log(), r'peer="?127.0.0.1:\d+"? method=GET path=/refuse status=422 bytes=\d+ ms=\d+')
        self.assertNotRegex(self.log(), '\nforged|\x1b|secret')

    def test_a_route_that_fails_ends_only_its_request(self):
        self.start()
        connection = self.keep_alive()
        for how in 'abort', 'status', 'memory', 'socket', 'return':
            self.assertEqual(self.ask(f'/fail/{how}?secret', headers={'Authorization': 'secret'}, on=connection).status, 500)
        port = connection.sock.getsockname()
        self.assertIn(b'http_requests_total{status="500"} 5\n', self.ask('/metrics', on=connection).data)
        self.assertEqual(connection.sock.getsockname(), port)
        self.await_log('path=/fail/return')
        self.assertNotIn('secret', self.log())

    def test_a_client_sees_that_an_answer_is_incomplete(self):
        self.start()
        with self.assertRaises(http.client.IncompleteRead):
            self.ask('/fail/abort?late')
        with self.assertRaises(ConnectionResetError):  # a close would be the end of its body
            self.exchange('GET /fail/abort?late HTTP/1.0\r\n\r\n')

    def test_a_wrong_form_is_no_crash_after_the_answer_has_begun(self):
        self.start()
        self.exchange('GET /fail/form?late HTTP/1.1\r\n' + END)
        self.await_log('path=/fail/form')
        self.assertNotIn('badarg', self.log())

    @unittest.skipUnless(shutil.which('curl'), 'curl is not installed')
    def test_curl_gets_continue_and_a_refusal_in_the_middle_of_its_upload(self):
        self.start()
        (self.home / 'large').write_bytes(bytes(8 << 20))

        def curl(path, *arguments):
            return os_process.output('curl', '-sS', '--noproxy', '*', *arguments, f'http://127.0.0.1:{self.port}{path}', cwd=self.home)
        self.assertEqual(curl('/upload', '--data-binary', '@large', '--expect100-timeout', '600'), str(8 << 20))
        self.assertEqual(curl('/', '--data-binary', '@large', '-H', 'Expect:', '-o', os.devnull, '-w', '%{http_code}'), '413')
        self.assertEqual(curl('/', '-d', 'abc', '-H', 'Transfer-Encoding: chunked', '-H', 'Upgrade: h2c', '-H', 'Connection: Upgrade'), 'abc')


class Streams(SiteCase):
    def test_bodies_stream_both_ways(self):
        self.start()
        connection, size = self.keep_alive(), 20_000_001
        self.assertEqual(self.ask('/upload', bytes(size), on=connection).data, b'%d' % size)
        self.assertEqual(self.ask('/upload', iter([b'a' * 1000] * 1000), on=connection).data, b'1000000')
        self.assertEqual(self.ask(f'/download/{size}', on=connection).data.count(b'x'), size)
        self.assertEqual(self.ask(f'/large/{size}', on=connection).data.count(b'x'), size)
        self.assertEqual(self.ask('/', b'ab' * 200000, on=connection).data, b'ab' * 200000)
        client = self.connect().send('POST /mirror HTTP/1.1\r\nHost: a\r\nContent-Length: 100000\r\n\r\n')
        client.until_empty_line()
        self.assertEqual(client.send('ab').input.read(7), b'2\r\nab\r\n')

    def test_a_route_that_has_begun_its_answer_gets_a_body_that_waits_for_continue(self):
        self.start()
        client = self.connect().send('POST /mirror HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n')
        self.assertEqual(statuses(client.until_empty_line()), [100])
        self.assertEqual(statuses(client.send('ab' + LAST).rest()), [200, 200])

    def test_expect_may_have_empty_elements(self):
        self.start()
        for expect, expected in ('', [200, 200]), (', 100-continue,', [100, 200, 200]):
            client = self.connect().send(f'{POST}Host: a\r\nExpect: {expect}\r\nContent-Length: 2\r\n\r\nab' + LAST)
            self.assertEqual(statuses(client.rest()), expected)

    def test_a_streamed_response_keeps_the_connection_although_the_body_is_unread(self):
        self.start(client_ms=2000)
        head, chunked = 'GET /download/1 HTTP/1.1\r\nHost: a\r\n', 'Transfer-Encoding: chunked\r\n\r\n'
        for rest, expected in ((f'{chunked}{len(GET):x}\r\n{GET}\r\n0\r\n\r\n{LAST}', [200, 200]), (f'{chunked}x\r\n{LAST}', [200]),
                               (f'Content-Length: 100000\r\n\r\n{"x" * 100000}{LAST}', [200, 200]), (chunked, [200])):
            self.assertEqual(statuses(self.connect().send(head + rest).rest()), expected)

    def test_a_client_waits_for_a_route_that_does_not_read_and_a_route_for_a_client(self):
        self.start()
        client = self.connect().send('GET /wait HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000000\r\n\r\n')
        client.socket.settimeout(0.3)
        with self.assertRaises(TimeoutError):
            for _ in range(2000):  # the timeout is for each call, so only a full socket ends the loop
                client.send(bytes(50000))
        client = self.connect().send('GET /download/100000000000 HTTP/1.1\r\n' + END)
        client.until_empty_line()
        self.assertEqual(self.ask('/version').status, 200)
        client.close()
        self.await_log('download cleans up')

    def test_a_client_that_makes_no_progress_is_closed(self):
        self.start(client_ms=300)
        requests = {'GET / HT': [408], POST + 'Content-Length: 9\r\n' + END + 'a': [408], CHUNKED + '9\r\na': [408],
                    'POST /upload HTTP/1.1\r\nContent-Length: 999999\r\n' + END + 'a': [408]}
        self.node.send_signal(signal.SIGSTOP)  # so no connection is idle before its request, however slow the test is
        os.waitpid(self.node.pid, os.WUNTRACED)
        clients = [self.connect().send(request) for request in requests]
        self.connect().send('GET /download/100000000000 HTTP/1.1\r\n' + END)
        self.node.send_signal(signal.SIGCONT)
        self.assertEqual([statuses(client.rest()) for client in clients], list(requests.values()))
        self.await_log('upload cleans up')
        self.await_log('download cleans up')

    def test_the_time_of_a_route_does_not_run_while_it_waits_for_its_client(self):
        self.start(request_ms=3000)
        upload = self.connect().send('POST /upload HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n' + END)
        self.assertEqual(statuses(upload.until_empty_line()), [100])
        download = self.connect().send('GET /download/50000000 HTTP/1.1\r\n' + END)
        download.until_empty_line()
        late = self.connect().send('GET /fail/hang?late HTTP/1.1\r\n' + END)
        self.assertEqual(statuses(self.exchange('GET /fail/hang HTTP/1.1\r\nHost: a\r\n\r\n' + LAST)), [504, 200])
        self.assertTrue(late.rest().endswith(b'4\r\npart\r\n'))
        self.assertEqual(statuses(upload.send('ab').rest()), [200])
        self.assertTrue(download.rest().endswith(b'x\r\n0\r\n\r\n'))


class Files(SiteCase):
    def setUp(self):
        super().setUp()
        self.public = self.home / 'public'
        for name in 'index.html', 'a b.CSS', 'sub/index.html', '.git/config', '.well-known/x', '../secret', '../public2/secret':
            (self.public / name).parent.mkdir(parents=True, exist_ok=True)
            (self.public / name).write_text(name)
        self.start()

    def test_no_path_leaves_the_folder(self):
        for name, target in {'inside': 'sub', 'outside': '../secret', 'beside': '../public2', 'loop': 'loop'}.items():
            (self.public / name).symlink_to(target)
        os.mkfifo(self.public / 'fifo')
        for path, text in {'': 'index.html', 'a%20b.CSS': 'a b.CSS', 'inside/': 'sub/index.html', '.well-known/x': '.well-known/x'}.items():
            self.assertEqual(self.ask('/files/' + path).data.decode(), text)
        self.assertEqual(self.ask('/files/a%20b.CSS').getheader('Content-Type'), 'text/css; charset=utf-8')
        for path in ('../secret', '%2e%2e%2fsecret', 'sub/../index.html', f'{self.home}/secret', 'outside', 'beside/secret', 'loop', 'fifo',
                     '.git/config', 'sub', 'none', 'index.html/', 'a' * 5000):
            self.assertEqual(self.ask('/files/' + path).status, 404, path)

    def test_conditions_and_ranges(self):
        content = os.urandom(200000)
        (self.public / 'data').write_bytes(content)
        whole = self.ask('/files/data')
        tag, date = whole.getheader('ETag'), whole.getheader('Last-Modified')
        self.assertEqual(date, email.utils.formatdate(int((self.public / 'data').stat().st_mtime), usegmt=True))
        earlier = email.utils.formatdate(time.time() - 86400, usegmt=True)
        for headers, status, body in (
                ({}, 200, content), ({'If-None-Match': f'"a", W/{tag}'}, 304, b''), ({'If-Modified-Since': date}, 304, b''),
                ({'If-None-Match': '"a"', 'If-Modified-Since': date}, 200, content), ({'If-Modified-Since': earlier}, 200, content),
                ({'If-Match': tag}, 200, content), ({'If-Match': 'W/' + tag}, 412, None), ({'If-Unmodified-Since': earlier}, 412, None),
                ({'Range': 'bytes=1-3'}, 206, content[1:4]), ({'Range': 'bytes=7-'}, 206, content[7:]), ({'Range': 'bytes=-5'}, 206, content[-5:]),
                ({'Range': 'bytes=0-' + '9' * 30}, 206, content), ({'Range': 'bytes=200000-'}, 416, None), ({'Range': 'bytes=3-1'}, 200, content),
                ({'Range': 'bytes=0-1,3-4'}, 200, content), ({'Range': 'bytes=0-0', 'If-Range': tag}, 206, content[:1]),
                ({'Range': 'bytes=0-0', 'If-Range': earlier}, 200, content)):
            answer = self.ask('/files/data', headers=headers)
            self.assertEqual(answer.status, status, headers)
            self.assertTrue(body in (None, answer.data), headers)
        self.assertEqual(self.ask('/files/data', headers={'Range': 'bytes=-5'}).getheader('Content-Range'), 'bytes 199995-199999/200000')
        self.assertEqual(self.ask('/files/data', method='HEAD').getheader('Content-Length'), '200000')


if __name__ == '__main__':
    runner.main([])
