#!/usr/bin/env python3
"""test_clients.py BUILD MODULE - what browsers, caches and proxies need of files and origins. The module is clients.c."""
import email.utils
import os

from site_case import HANDSHAKE, SiteCase, statuses
import runner


class Files(SiteCase):
    def setUp(self):
        super().setUp()
        (self.home / 'public/a/private').mkdir(parents=True)
        for name, text in {'a/private/x': 'secret', 'a/x': 'open', 'empty': ''}.items():
            (self.home / 'public' / name).write_text(text)
        self.start()

    def test_no_other_spelling_of_a_path_passes_the_check_of_its_prefix(self):
        for query in '', '?whole':
            self.assertEqual(self.ask('/a/x' + query).data, b'open')
            for path, status in {'/a/private/x': 401, '/a%2Fprivat%65/x': 401, '//a/private/x': 404, '/%2Fa/private/x': 404,
                                 '/a//private/x': 404, '/a/%2fprivate/x': 404, '/a/./private/x': 404}.items():
                self.assertEqual(self.ask(path + query).status, status, path + query)

    def test_an_error_has_none_of_the_headers_that_describe_the_file(self):
        names = 'Cache-Control', 'Content-Encoding', 'Content-Disposition', 'Expires', 'Vary', 'Set-Cookie'
        answer = self.ask('/asset?name=a/x')
        kept = [answer.getheader(name) for name in names]
        self.assertEqual(kept[:3], ['max-age=31536000', 'gzip', 'attachment'])
        for name, headers, status in ('none', {}, 404), ('a/x', {'Range': 'bytes=9-'}, 416), ('a/x', {'If-Match': '"a"'}, 412):
            answer = self.ask('/asset?name=' + name, headers=headers)
            self.assertEqual(answer.status, status)
            self.assertEqual([answer.getheader(name) for name in names], ['no-store', None, None, None] + kept[4:])

    def test_a_missing_name_is_no_crash(self):
        self.assertEqual(self.ask('/asset').status, 404)

    def test_the_log_names_a_missing_folder(self):
        self.assertEqual(self.ask('/asset?name=none').status, 404)
        self.assertEqual(self.ask('/asset?name=a/x&folder=missing').status, 404)
        self.await_log('the directory missing cannot be found in the working directory')
        self.assertNotIn('the folder public', self.log())

    def test_head_ignores_a_range(self):
        self.assertEqual(self.ask('/a/x', method='HEAD', headers={'Range': 'bytes=1-'}).status, 200)

    def test_no_file_was_modified_after_the_date_of_its_answer(self):
        os.utime(self.home / 'public/a/x', (2**31 - 1, 2**31 - 1))
        answer = self.ask('/a/x')
        self.assertLessEqual(*(email.utils.parsedate_to_datetime(answer.getheader(name)) for name in ('Last-Modified', 'Date')))

    def test_an_empty_file_is_the_answer_to_a_range(self):
        for part in '0-', '-5':
            self.assertEqual(self.ask('/empty', headers={'Range': 'bytes=' + part}).status, 200)


class Origins(SiteCase):
    def setUp(self):
        super().setUp()
        self.start()

    def status_of(self, origin, host):
        lines = HANDSHAKE.replace('Host: a', f'Host: {host}\r\nOrigin: {origin}')
        return statuses(self.connect().send(f'GET /socket HTTP/1.1\r\n{lines}\r\n').until_empty_line())[0]

    def test_a_proxy_may_add_the_default_port_to_host(self):
        for origin, host, status in (
                ('https://a', 'A:443', 101), ('http://[::1]', '[::1]:80', 101), ('https://a:8443', 'a:8443', 101),
                ('https://a', 'a:8443', 403), ('https://a', 'a:4430', 403), ('http://a', 'a:443', 403), ('https://a:8443', 'a', 403),
                ('https://a', 'ab', 403), ('https://a', 'a.b:443', 403), ('ftp://a', 'a', 403), ('h', 'a', 403)):
            self.assertEqual(self.status_of(origin, host), status, (origin, host))

    def test_a_handshake_with_a_body_is_not_accepted(self):
        head = self.connect().send(f'GET /socket HTTP/1.1\r\n{HANDSHAKE}Transfer-Encoding: chunked\r\n\r\n').until_empty_line()
        self.assertEqual(statuses(head), [400])
        self.assertNotIn(b'Sec-WebSocket-Accept', head)

    def test_the_log_names_a_refused_origin(self):
        self.assertEqual(self.status_of('https://shop.example', '127.0.0.1:8080'), 403)
        self.await_log('a page of https://shop.example may not connect to 127.0.0.1:8080')

    def test_a_browser_may_show_events_to_an_allowed_page(self):
        friend = 'https://friend.example'
        for port, path, origin, expected in (
                (self.port, '/events', friend, (friend, 'true')), (self.port, '/events?cors', friend, ('own', None)),
                (self.port, '/events', 'http://a', (None, None)), (self.other, '/events', 'https://b', ('*', None)),
                (self.other, '/events', friend, (friend, 'true'))):
            answer = self.ask(path, headers={'Host': 'a', 'Origin': origin}, port=port)
            self.assertEqual(answer.status, 200)
            self.assertEqual((answer.getheader('Access-Control-Allow-Origin'), answer.getheader('Access-Control-Allow-Credentials')), expected)

    def test_an_origin_that_no_browser_sends_fails_the_start_and_so_does_a_hidden_route(self):
        self.assertEqual(self.ask('/wrong').data, b'')
        self.await_log('.origins must have the form')
        self.await_log('the route "GET /users/me" can never match: move it before')


if __name__ == '__main__':
    runner.main([])
