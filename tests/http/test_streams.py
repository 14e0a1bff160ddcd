#!/usr/bin/env python3
"""test_streams.py BUILD MODULE... - WebSocket and server-sent events, also with TLS."""
import asyncio
import contextlib
import http.client
import importlib.util
import os
import shutil
import socket
import ssl
import time
import unittest

from site_case import BINARY, BUILD, CLOSE, CONTINUATION, END, HANDSHAKE, PING, PONG, TEXT, Client, SiteCase, frame, statuses
import os_process
import runner
from waiting import PATIENCE_S


class WebSockets(SiteCase):
    def test_a_server_gets_whole_messages(self):
        self.start()
        client = self.connect().send(f'GET /socket HTTP/1.1\r\n{HANDSHAKE}\r\n'.encode() + frame(TEXT, b'early'))
        client.until_empty_line()
        self.assertEqual(client.frame(), (TEXT, b'early'))
        for size in 0, 125, 126, 65535, 65536, 200000:
            payload = os.urandom(size)
            self.assertEqual(client.send(frame(BINARY, payload)).frame(), (BINARY, payload))
        client.send(frame(TEXT, b'\xc3', 0) + frame(PING, b'between') + frame(PONG) + frame(CONTINUATION, b'', 0) + frame(CONTINUATION, b'\xbc'))
        self.assertEqual([client.frame(), client.frame()], [(PONG, b'between'), (TEXT, 'ü'.encode())])
        self.assertEqual(client.send(frame(BINARY, b'a', 0) + frame(CONTINUATION, b'b')).frame(), (BINARY, b'ab'))
        self.assertEqual(client.ask('latin'), 'ES_EINVAL')
        self.assertEqual(client.send(frame(CLOSE, b'\x0f\xa0bye')).close_code(), 4000)
        self.await_log('a member ends with normal')

    def test_each_end_has_its_code(self):
        self.start()
        for data, code in (
                (frame(TEXT, b'stop'), 1000), (frame(TEXT, b'crash'), 1011), (frame(CLOSE), 0), (b'\x81\x00', 1002), (frame(3), 1002),
                (frame(TEXT, b'', 0xc0), 1002), (frame(CONTINUATION), 1002), (frame(TEXT, b'', 0) + frame(TEXT), 1002),
                (frame(PING, bytes(126)), 1002), (frame(PING, b'', 0), 1002), (frame(CLOSE, b'a'), 1002), (frame(CLOSE, b'\x03\xed'), 1002),
                (b'\x81\xfe\x00\x01', 1002), (frame(CLOSE, b'\x03\xe8\xff'), 1007), (frame(TEXT, b'\xed\xa0\x80'), 1007),
                (frame(BINARY, bytes(200001)), 1009), (frame(BINARY, bytes(100001), 0) + frame(CONTINUATION, bytes(100000)), 1009)):
            self.assertEqual(self.websocket().send(data).close_code(), code, data[:20])
        self.assertEqual(self.websocket('refuse').close_code(), 4001)
        self.assertEqual(self.websocket('crash').close_code(), 1011)
        self.assertEqual(self.websocket('fail').close_code(), 1011)
        self.assertEqual(self.websocket('leave').close_code(), 4002)
        reason = 'close ' + 'ü' * 100  # it is cut between two characters
        self.assertEqual(self.websocket().send(frame(TEXT, reason.encode())).frame(), (CLOSE, b'\x0f\xa3' + reason.encode()[:122]))
        client = self.websocket('stay').send(frame(TEXT, b'unheard') + frame(CLOSE, b'\x03\xe8'))
        self.assertEqual((client.frame(), client.close_code()), ((TEXT, b'goodbye'), 1000))
        self.await_members(0)

    def test_the_handshake_and_the_origin_are_checked(self):
        self.start()
        for lines, status in {
            HANDSHAKE + 'Origin: http://A\r\n': 101, HANDSHAKE + 'Origin: https://friend.example\r\n': 101,
            HANDSHAKE + 'Origin: http://a:81\r\n': 403, HANDSHAKE + 'Origin: http://a.example\r\n': 403, HANDSHAKE + 'Origin: null\r\n': 403,
            HANDSHAKE + 'Origin: https://friend.example.org\r\n': 403, HANDSHAKE + 'Origin:\r\n': 403, HANDSHAKE + 'X-Stranger: 1\r\n': 401,
            HANDSHAKE + 'Origin: http://a\r\nForwarded: proto=https\r\n': 403, HANDSHAKE + 'Origin: https://a\r\nForwarded: proto=https\r\n': 101,
            'Host: a\r\n': 426, HANDSHAKE.replace('13', '8'): 426, HANDSHAKE.replace('dGhl', ''): 400,
            HANDSHAKE + 'Transfer-Encoding: chunked\r\n': 400,
        }.items():
            self.assertEqual(statuses(self.connect().send(f'GET /socket HTTP/1.1\r\n{lines}\r\n').until_empty_line()), [status], lines)
        self.assertEqual(self.ask('/socket').getheader('Connection'), 'Upgrade')
        self.assertEqual(self.ask('/events', headers={'Origin': 'http://b'}).status, 403)

    def test_a_client_that_answers_no_ping_is_closed_and_pings_cancel_no_timeout(self):
        self.start()
        client = self.websocket(port=self.other)
        self.assertEqual((client.frame(), client.close_code()), ((PING, b''), 1001))
        self.await_log('a member ends with {shutdown,timeout}')
        client = self.websocket('leave')
        while (answer := client.send(frame(PING)).frame())[0] == PONG:
            pass
        self.assertEqual(answer, (CLOSE, b'\x0f\xa2idle'))

    def read_slowly(self):
        """Reads for about ten pings, which wait behind the data. False: the socket was closed, as after a stall of the machine."""
        with socket.socket() as connection:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
            connection.connect(('127.0.0.1', self.other))
            with contextlib.closing(self.websocket(client=Client(connection))) as client, contextlib.suppress(ConnectionError):
                client.send(frame(BINARY, bytes(2000)) * 200)
                while (opcode := client.frame()[0]) == BINARY:
                    time.sleep(0.005)
                return opcode == PING and client.send(frame(TEXT, b'a')).frame() == (TEXT, b'a')
        return False

    def test_a_ping_spares_a_client_that_still_reads_earlier_output(self):
        self.start()
        self.soon(self.read_slowly)

    def test_a_slow_reader_is_closed_and_delays_no_other(self):
        self.start()
        self.websocket()
        reader, payload = self.websocket(), bytes(200000)
        while self.ask('/push', payload).data == b'2':
            self.assertEqual(reader.frame(), (BINARY, payload))
        self.assertEqual(reader.frame(), (BINARY, payload))
        self.await_log('a member ends with {shutdown,max_queued_bytes}')

    @unittest.skipUnless(importlib.util.find_spec('websockets'), 'python3-websockets is not installed')
    def test_another_client_talks_and_closes_cleanly(self):
        import websockets
        self.start()

        async def talk():
            with socket.create_connection(('127.0.0.1', self.port)) as connection:
                async with websockets.connect(f'ws://127.0.0.1:{self.port}/socket', sock=connection, open_timeout=PATIENCE_S) as client:
                    await client.send(['grü', 'ße'])
                    self.assertEqual(await client.recv(), 'grüße')
                    await (await client.ping())
                    await client.send('stop')
                    await client.wait_closed()
                    self.assertEqual(client.close_code, 1000)
        asyncio.run(talk())


class Events(SiteCase):
    def test_no_text_splits_an_event_and_a_lost_client_is_noticed(self):
        self.start()
        client = self.connect().send('GET /events HTTP/1.0\r\n\r\n')
        self.assertIn(b'Content-Type: text/event-stream\r\n', client.until_empty_line())
        self.ask('/push', b' a\n\nevent: forged\r\nb\rc\n')
        self.assertEqual(client.until_empty_line(), b'event: push\nid: 7\ndata:  a\ndata: \ndata: event: forged\ndata: b\ndata: c\ndata: \n')
        client.close()
        self.await_members(0)
        client = self.connect(self.other).send('GET /events HTTP/1.0\r\n\r\n')
        client.until_empty_line()
        self.assertEqual([client.until_empty_line() for _ in range(3)], [b':\n'] * 3)
        self.assertEqual(self.ask('/events', method='HEAD').status, 200)

    def test_a_kill_of_the_node_leaves_events_incomplete_in_both_versions_of_http(self):
        self.start()
        old, connection = self.connect().send('GET /events HTTP/1.0\r\n\r\n'), self.keep_alive()
        connection.request('GET', '/events')
        response = connection.getresponse()
        self.await_members(2)
        self.ask('/push', b'a')
        self.assertEqual([response.readline() for _ in range(4)], [b'event: push\n', b'id: 7\n', b'data: a\n', b'\n'])
        self.node.kill()
        self.assertRaises(http.client.IncompleteRead, response.read)
        self.assertRaises(ConnectionResetError, old.rest)


@unittest.skipUnless((BUILD / 'src/tls/libengset-tls.so').exists() and shutil.which('openssl'), 'OpenSSL is missing')
class Encrypted(SiteCase):
    def test_each_orderly_end_has_close_notify(self):
        os_process.run('openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=a',
                       '-addext', 'subjectAltName=DNS:a', '-keyout', 'tls.key', '-out', 'tls.pem', cwd=self.home)
        self.start()
        self.assertEqual(self.ask('/secure', b'').status, 204)
        context = ssl.create_default_context(cafile=self.home / 'tls.pem')
        context.options &= ~getattr(ssl, 'OP_IGNORE_UNEXPECTED_EOF', 0)

        def connect():
            plain = socket.create_connection(('127.0.0.1', self.secure), PATIENCE_S)
            client = Client(context.wrap_socket(plain, server_hostname='a', suppress_ragged_eofs=False))
            self.addCleanup(client.close)
            return client
        self.assertTrue(connect().send('GET /download/3000000 HTTP/1.0\r\n\r\n').rest().endswith(b'\r\n\r\n' + b'x' * 3000000))
        self.assertEqual(statuses(connect().send('POST / HTTP/1.1\r\nContent-Length: 9000000\r\n' + END).send(bytes(100000)).rest()), [413])
        self.assertIn(b'SameSite=Lax; Secure\r\n',
                      connect().send('POST /form HTTP/1.1\r\nContent-Type: application/x-www-form-urlencoded\r\n' + END).rest())
        self.assertEqual(statuses(connect().send(f'GET /socket HTTP/1.1\r\n{HANDSHAKE}Origin: http://a\r\n\r\n').until_empty_line()), [403])
        client = self.websocket(client=connect())
        self.assertEqual(client.ask('hello'), 'hello')
        self.assertEqual(client.send(frame(TEXT, b'stop')).close_code(), 1000)


if __name__ == '__main__':
    runner.main([])
