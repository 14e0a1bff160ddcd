#!/usr/bin/env python3
"""test_handlers.py BUILD MODULE - forms, proxies, files, and the reports of errors. The module is handlers.c.

With ES_BROWSER=1 it runs only Chromium's upload, which has 1 GB with ES_ROUNDS_DIVISOR=1."""
import filecmp
import http.client
import os
import pathlib
import re
import shutil
import sys

from site_case import END, SiteCase
import procfs
import runner

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'dashboard'))
from chromium import Chromium  # noqa: E402

UPLOAD_MB = 1000 if os.environ.get('ES_ROUNDS_DIVISOR') == '1' else 60
MULTIPART = {'Content-Type': 'Multipart/Form-Data; charset=x; boundary="a;b"'}
URL_ENCODED = {'Content-Type': 'application/x-www-form-urlencoded'}
LAST = b'--a;b--\r\n'


def part(disposition, content, lines=''):
    return f'--a;b\r\nContent-Disposition: form-data; {disposition}\r\n{lines}\r\n'.encode() + content + b'\r\n'


class Case(SiteCase):
    def setUp(self):
        super().setUp()
        self.start()


class Forms(Case):
    def test_repeated_fields_keep_their_order(self):
        self.assertEqual(self.ask('/fields?a=1&b&a', 'a=x+y&&b=1&%61=%26&a', URL_ENCODED).data, b'1||x y|&||')
        body = b''.join(part(f'name={name}', b'%d' % number) for number in range(300) for name in ('a', number))
        self.assertEqual(self.ask('/fields', body + part('name=a; filename=f', b'\0') + LAST, MULTIPART).data,
                         b''.join(b'%d|' % number for number in range(300)))
        self.assertEqual(self.ask('/upload', 'a=1&a=2', URL_ENCODED).data, b'end 1')

    def test_files_arrive_whole_however_the_body_is_divided(self):
        content = b'\r\r\n--a;\r\n--a\0--a;b\r\n-'
        body = (b'preamble\r\n' + part(r'name="f"; filename="C:\x\../o;n%22e"', content, 'Content-Type: a/b\r\n') + part('name=a', 'ü'.encode())
                + part('filename=..; name=skipped', b'x') + part('name=e; filename=""', b'') + part('name=g; filename=two', b'') + LAST + b'rest')
        connection = self.keep_alive()
        for query, first in ('', '-'), ('?whole', 'ü'):
            for sent in body, (body[i:i + 1] for i in range(len(body))):
                response = self.ask('/upload' + query, sent, MULTIPART, on=connection)
                self.assertEqual(response.data.decode(), f'f o;n"e a/b {first}\nskipped _ text/plain ü\ng two text/plain ü\nend ü')
                self.assertFalse(response.will_close)
                self.assertEqual((self.home / 'o;n"e').read_bytes(), content)

    def test_each_form_of_a_file_name_is_read(self):
        for disposition, name in {
            "filename*=UTF-8'de'%C3%9C%20a": 'Ü a', "filename*=utf-8''..%2F%C3%9C; filename=U": 'Ü', 'filename="=?utf-8?B?w5w/Pz4=?="': 'Ü??>',
            'filename="=?utf-8?B?YS9i?="': 'b', 'filename="=?utf-8?B?AA==?="': '=?utf-8?B?AA==?=', "filename=U; filename*=UTF-8''a%0D%0Ab": 'U',
            "filename=U; filename*=ISO-8859-1''%DC": 'U', '\r\n\tfilename=folded': 'folded', 'x="y" filename="z"': 'z',
        }.items():
            response = self.ask('/upload', part(f'name="=?utf-8?B?w6Q=?="; {disposition}', b'x') + LAST, MULTIPART)
            self.assertEqual(response.data.decode(), f'ä {name} text/plain -\nend -')

    def test_a_form_may_have_bare_line_feeds(self):
        content = b'\r\n\n--a;\r\n'
        body = b'preamble\n--a;b\nContent-Disposition: form-data; name=f; filename=f\n\n' + content + b'\n' + (part('name=a', b'1') + LAST).replace(b'\r', b'')
        for sent in body, (body[i:i + 1] for i in range(len(body))):
            self.assertEqual(self.ask('/upload', sent, MULTIPART).data, b'f f text/plain -\nend 1')
            self.assertEqual((self.home / 'f').read_bytes(), content)

    def test_a_file_that_cannot_be_read_does_not_vanish(self):
        file = part('name=f; filename=f', b'x')
        for body, rule in (
                (part('name=f', b'--c--', 'Content-Type: multipart/mixed; boundary=c\r\n'), 'nested multipart'),
                (part("name=f; filename*=UTF-8''%00", b'x'), 'RFC 8187'), (part("name=f; filename*=UTF-8''%FF", b'x'), 'RFC 8187'),
                (part('name=f; filename*0=a; filename*1=b', b'x'), 'RFC 8187'), (b'\xef\xbb\xbf' + file, 'precedes the first boundary'),
                (file.replace(b'\r', b'', 1), 'mixes LF and CRLF'), (file.replace(b'\r', b'', 3), 'mixes LF and CRLF'),
                (file.replace(b'\r', b'') + file, 'mixes LF and CRLF')):
            response = self.ask('/upload', body + LAST, MULTIPART)
            self.assertEqual(response.status, 400, body)
            self.assertIn(rule, response.data.decode())

    def test_a_part_may_have_no_body(self):
        empty = part('name=a', b'').removesuffix(b'\r\n')
        for content in b'', b'-', b'--a;', b'--a;c', b'\n--a;':
            crlf = empty + part('name=f; filename=f', content) + empty + LAST
            for body in crlf, crlf.replace(b'\r', b''):
                for sent in body, (body[i:i + 1] for i in range(len(body))):
                    self.assertEqual(self.ask('/upload', sent, MULTIPART).data, b'f f text/plain \nend ')
                    self.assertEqual((self.home / 'f').read_bytes(), content)

    def assert_rejected(self, body, rule):
        for query in '', '?whole':
            for sent in body, (body[i:i + 1] for i in range(len(body))):
                response = self.ask('/upload' + query, sent, MULTIPART)
                self.assertEqual(response.status, 400, body)
                self.assertIn(rule, response.data.decode())

    def test_a_part_after_the_last_boundary_is_rejected(self):
        field = part('name=a', b'1')
        self.assert_rejected(field + LAST + part('name=f; filename=f', b'x') + LAST, 'follows the last boundary')
        self.assertEqual(self.ask('/upload', field + LAST + LAST, MULTIPART).data, b'end 1')
        far = field + LAST + b'x' * 500_000 + part('name=f; filename=f', b'x') + LAST
        self.assertIn(b'follows the last boundary', self.ask('/upload', far, MULTIPART).data)

    def test_a_bare_line_feed_before_a_boundary_hides_no_part(self):
        file = part('name=f; filename=f', b'x')
        for disposition in 'name=a', 'name=g; filename=g':
            for hidden in file, file.replace(b'\r', b'', 3):
                self.assert_rejected(part(disposition, b'x\n' + hidden[:-2]) + LAST, 'mixes LF and CRLF')
        for content in b'x\n--a;b\ny', b'x\n--a;bc\nContent-Disposition: y', b'Content-Disposition: y\n--a;b\n':
            self.assertEqual(self.ask('/upload', 2 * part('name=f; filename=f', content) + LAST, MULTIPART).status, 200)
            self.assertEqual((self.home / 'f').read_bytes(), content)

    def test_an_empty_file_input_is_an_empty_field(self):
        for value in '""', '', "utf-8''":
            body = part(f'name=a; filename=""; filename*={value}', b'') + LAST
            self.assertEqual(self.ask('/upload', body, MULTIPART).data, b'end ')

    def test_an_indented_header_does_not_continue_a_name(self):
        for body in part('name=a', b'1', ' Content-Type: text/plain\r\n'), part('name=\r\n a', b'1', 'Content-Type: text/plain\r\n'):
            self.assertEqual(self.ask('/upload', body + LAST, MULTIPART).data, b'end 1')
        body = part('name=f;\r\n filename="C:/f"', b'x') + LAST
        self.assertEqual(self.ask('/upload', body, MULTIPART).data, b'f f text/plain -\nend -')

    def test_an_invalid_form_is_rejected_with_its_rule(self):
        large = b'x' * (1 << 20)
        for body, status, rule in (
                (part('name=f; filename=f', 3 * large) + LAST, 200, 'end'), (part('name=skipped; filename=f', large) + LAST, 413, '1048576'),
                (part('name=a', large) + LAST, 413, '1048576'), (LAST + large, 413, '1048576'), (part('name=f; filename=f', b'x'), 400, 'last boundary'),
                (part('x=y', b'') + LAST, 400, 'with a name'), (part('name=a', b'\0') + LAST, 400, 'zero byte'), (b'--a;bc', 400, 'line end'),
                (part('name=' + 'a' * 9000, b'') + LAST, 400, '8192'), (part('name=a', b'', 'Content-Transfer-Encoding: base64\r\n'), 400, '4.7')):
            response = self.ask('/upload', body, MULTIPART)
            self.assertEqual(response.status, status, rule)
            self.assertIn(rule, response.data.decode())
        self.assertIn(b'boundary of 1 to 70', self.ask('/upload', '', {'Content-Type': 'multipart/form-data'}).data)

    def test_a_body_within_its_limit_fits_into_any_memory_limit(self):
        for body in bytes(9_000_000), iter([bytes(100_000)] * 90):
            self.assertEqual(self.ask('/body', body, port=self.other).status, 204)
        self.assertEqual(self.ask('/body', '', {'Content-Length': '9000001'}).status, 413)
        self.assertEqual(self.ask('/fields', 'b&' * 300_000 + 'a=1', URL_ENCODED, port=self.other).data, b'1|')
        self.assertEqual(self.ask('/fields', 'a=1&' + 'b=a&' * 200_000 + 'a=2&a', URL_ENCODED).data, b'1|2||')


class Requests(Case):
    def test_only_a_trusted_proxy_names_the_client(self):
        connection = self.keep_alive()
        for hops, client in {'1.1.1.1, 2.2.2.2:9, 10.127.0.1': '2.2.2.2', '1.1.1.1,10.128.0.1': '10.128.0.1', '10.0.0.2, 10.0.0.1': '10.0.0.2',
                             '[2001:db8::1]:5, fd00::1': '[2001:db8::1]', '1.1.1.1, unknown, 10.0.0.1': '10.0.0.1', '1.1.1.1, ,10.0.0.1,': '1.1.1.1'}.items():
            response = self.ask('/client', headers={'X-Forwarded-For': hops, 'X-Forwarded-Proto': 'http, https, ,'}, on=connection)
            self.assertEqual(response.data.decode(), f'https {client}:0')
            self.assertIn('Secure', response.getheader('Set-Cookie'))
        self.assertIn(b'http 127.0.0.1:', self.ask('/client', headers={'X-Forwarded-For': '1.1.1.1, x'}, on=connection).data)
        self.await_log('2.2.2.2:0')
        forged = {'X-Forwarded-For': '1.1.1.1', 'X-Forwarded-Proto': 'https'}
        self.assertIn(b'http 127.0.0.1:', self.ask('/client', headers=forged, port=self.other).data)
        stranger = self.keep_alive()
        stranger.source_address = '127.0.0.2', 0
        self.assertIn(b'http 127.0.0.2:', self.ask('/client', headers=forged, on=stranger).data)

    def test_a_400_names_its_rule_and_a_query_may_have_utf8(self):
        for lines, rule in {'': 'missing Host', 'Host: a\r\nHost: a\r\n': 'duplicate Host', 'Host: a\n': 'CR and LF', 'Host: a\r\n b\r\n': 'whitespace',
                            'Host: a\r\nContent-Length: x\r\n': 'in Content-Length'}.items():
            self.assertIn(rule.encode(), self.exchange(f'GET / HTTP/1.1\r\n{lines}\r\n'))
        request = f'GET /fields?a=Zürich HTTP/1.1\r\nContent-Type: {URL_ENCODED["Content-Type"]}\r\n{END}'
        self.assertIn('Zürich|'.encode(), self.exchange(request.encode()))
        self.assertIn(b'percent-encode', self.exchange(request.encode('latin-1')))

    def test_a_route_with_an_unsupported_method_gets_a_warning(self):
        self.ask('/client')
        self.await_log('path=/client')
        self.assertEqual(re.findall('route "(.*?)" can never', self.log()), ['BAN /'] * 2)

    def test_an_error_keeps_the_headers_of_the_middleware_and_is_reported(self):
        connection, names = self.keep_alive(), ('Access-Control-Allow-Origin', 'Request-Id', 'Cache-Control', 'Content-Language', 'X-Handler')
        self.assertEqual(self.ask('/fail/cleanup', on=connection).status, 201)
        self.await_log('an es_defer() function has not finished: it has failed')
        self.soon(lambda: self.ask('/fail/receive').status == 201 and 'cannot receive or call' in self.log())
        for how, status in ('before', 500), ('exit', 500), ('header', 500), ('hang', 504):
            response = self.ask(f'/fail/{how}', on=connection)
            self.assertEqual([response.status, *map(response.getheader, names)], [status, '*', f'/fail/{how}', 'no-store', None, None])
        self.soon(lambda: self.ask('/fail/hang') and 'timeout; it was in fail_get (' in self.log())
        for how, finding in ('hang', 'timed out'), ('exit', 'failed'):
            self.soon(lambda: self.ask(f'/fail/{how}') and f'GET /fail/{{how}} has {finding}' in self.engset('doctor', 'site', '--json', status=None))

    def test_the_access_log_has_what_was_sent(self):
        with open(self.home / 'sparse', 'wb') as file:
            file.truncate(50_000_000)
        for path in '/large', '/files/sparse':
            client = self.connect().send(f'GET {path} HTTP/1.1\r\n{END}')
            client.until_empty_line()
            client.close()
            self.await_log(f'path={path} status=200')
            self.assertNotIn(f'path={path} status=200 bytes=50000000', self.log())
            self.ask(path)
            self.await_log(f'path={path} status=200 bytes=50000000')
        self.connect().send('POST /body HTTP/1.1\r\nContent-Length: 900000\r\n' + END).close()
        self.await_log('path=/body status=499 bytes=0')


class RequestIds(SiteCase):
    def test_the_log_has_the_id_of_a_request_and_not_that_of_the_previous_one(self):
        self.start(client_ms=100)
        connection = self.keep_alive()
        for path, headers in ('/fail/exit', {'Id': 'first'}), ('/client', {}), ('/absent', {'Id': 'x' * 65}):
            self.ask(path, headers=headers, on=connection)
        connection.send(b'GET /unfinished')
        self.await_log('status=408')
        lines = [line for line in self.log().splitlines() if 'a request ' in line]
        self.assertEqual([re.findall(r'request_id=(\S*)', line) for line in lines], [['first'], ['first'], [], ['x' * 64], []], lines)


class Files(Case):
    def test_types_and_old_dates_while_the_threads_of_es_blocking_hang(self):
        (self.home / 'a.FLAC').write_text('a')
        (self.home / 'link').symlink_to('a.FLAC')
        os.utime(self.home / 'a.FLAC', (784111777,) * 2)
        self.assertEqual(self.ask('/blocking').status, 204)
        for path, kind in {'a.FLAC': 'audio/flac', 'link?type=a/b': 'a/b', 'none?type=a/b': 'text/plain; charset=utf-8'}.items():
            self.assertEqual(self.ask('/files/' + path).getheader('Content-Type'), kind)
        for date, status in {'Sunday, 06-Nov-94 08:49:37 GMT': 304, 'Sun Nov  6 08:49:37 1994': 304, 'Wednesday, 01-Jan-25 00:00:00 GMT': 304,
                             'Sunday, 06-Nov-94 08:49:36 GMT': 200, 'Sun Nov  6 08:49:36 1994': 200}.items():
            self.assertEqual(self.ask('/files/link', headers={'If-Modified-Since': date}).status, status, date)

    def test_a_large_file_is_whole_with_and_without_the_cache_or_incomplete_if_it_shrinks(self):
        content, connection = os.urandom(30_000_001), self.keep_alive()
        with open(self.home / 'data', 'wb', buffering=0) as file:
            file.write(content)
            self.assertTrue(self.ask('/files/data', headers={'Range': 'bytes=3-'}, on=connection).data == content[3:])
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 5_000_000, 10_000_000, os.POSIX_FADV_DONTNEED)
            self.assertTrue(self.ask('/files/data', on=connection).data == content)
            self.soon(lambda: str(self.home / 'data') not in procfs.open_files(self.node.pid))
            file.truncate(1 << 30)
            connection.request('GET', '/files/data')
            response = connection.getresponse()
            file.truncate(0)
        with self.assertRaises(http.client.IncompleteRead):
            response.read()


class Browser(Case):
    def test_chromium_uploads_a_large_file_and_the_server_stays_small(self):
        def megabytes(field):
            return int(procfs.status(self.node.pid)[field].split()[0]) / 1000
        source = self.home / 'source/"größe".bin'
        source.parent.mkdir()
        with open(source, 'wb') as file:
            for _ in range(UPLOAD_MB):
                file.write(os.urandom(1_000_000))
        browser = Chromium()
        self.addCleanup(browser.close)
        browser.call('Page.navigate', url=f'http://127.0.0.1:{self.port}/')
        self.soon(lambda: browser.holds('!!document.querySelector("[name=none]")'))
        field = browser.call('Runtime.evaluate', expression='document.forms[0].f')['result']['objectId']
        browser.call('DOM.setFileInputFiles', objectId=field, files=[str(source)])
        before = megabytes('VmRSS')
        browser.holds('document.forms[0].submit()')
        self.soon(lambda: browser.holds('document.body?.innerText.endsWith("end Zürich")'))
        growth = megabytes('VmHWM') - before
        print(f'{UPLOAD_MB} MB: the server has grown by {growth:.1f} MB')
        self.assertTrue(filecmp.cmp(source, self.home / source.name, shallow=False))
        self.assertLess(growth, 20)


if __name__ == '__main__':
    if os.environ.get('ES_BROWSER') and not shutil.which('chromium'):
        runner.skip('Chromium is not installed')
    runner.main(['Browser'] if os.environ.get('ES_BROWSER') else ['Forms', 'Requests', 'RequestIds', 'Files'])
