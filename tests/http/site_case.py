"""site_case.py - starts the application of site.c, and has the clients of the tests. Arguments: BUILD MODULE..., by version."""
import http.client
import pathlib
import re
import socket
import struct
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
from nodes import NodeCase, put_version  # noqa: E402
from ports import reserve_port  # noqa: E402
from waiting import PATIENCE_S  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
MODULES = [pathlib.Path(path).resolve() for path in sys.argv[2:]]
END = 'Host: a\r\nConnection: close\r\n\r\n'
HANDSHAKE = ('Host: a\r\nConnection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\nSec-WebSocket-Version: 13\r\n'
             'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n')
CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10


def statuses(data):
    return [int(status) for status in re.findall(rb'HTTP/1\.1 (\d{3}) ', data)]


def frame(opcode, payload=b'', first=0x80):
    mask, size = b'\x01\x02\x03\x04', len(payload)
    length = bytes([0x80 | size]) if size < 126 else struct.pack('!BH', 0xfe, size) if size < 65536 else struct.pack('!BQ', 0xff, size)
    masked = int.from_bytes(payload, 'big') ^ int.from_bytes((mask * (size // 4 + 1))[:size], 'big')
    return bytes([first | opcode]) + length + mask + masked.to_bytes(size, 'big')


class Client:
    def __init__(self, connection):
        self.socket = connection
        self.input = connection.makefile('rb')

    def close(self):
        self.input.close()
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data.encode('latin-1') if isinstance(data, str) else data)
        return self

    def until_empty_line(self):
        lines = b''
        while (line := self.input.readline()).strip(b'\r\n'):
            lines += line
        return lines

    def rest(self):
        return self.input.read()

    def frame(self):
        """Returns the opcode and the payload of the next frame."""
        first, size = self.input.read(2)
        if size >= 126:
            size = int.from_bytes(self.input.read(2 if size == 126 else 8), 'big')
        return first & 15, self.input.read(size)

    def ask(self, text):
        return self.send(frame(TEXT, text.encode())).frame()[1].decode()

    def close_code(self):
        """Expects the frame Close, and then the end."""
        opcode, payload = self.frame()
        assert (opcode, self.rest()) == (CLOSE, b''), (opcode, payload)
        return int.from_bytes(payload[:2], 'big')


class SiteCase(NodeCase):
    ENGSET = BUILD / 'src/cli/engset'

    def start(self, *arguments, **settings):
        self.port, self.other, self.secure = reserve_port(), reserve_port(), reserve_port()
        self.env['LD_LIBRARY_PATH'] = ':'.join(str(BUILD / 'src' / folder) for folder in ('', 'http', 'tls'))
        put_version(self.home / 'release/1', MODULES[0])
        for key, value in {'listen': self.port, 'other': self.other, 'secure': self.secure, **settings}.items():
            arguments += ('--set', f'site.{key}={value}')
        self.node = self.run_release('release', '--name', 'site', *arguments)

    def upgrade(self, version, *arguments, status=0):
        put_version(self.home / f'release/{version}', MODULES[version - 1])
        return self.engset('upgrade', 'site', version, *arguments, status=status)

    def connect(self, port=None):
        client = Client(socket.create_connection(('127.0.0.1', port or self.port), PATIENCE_S))
        client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.addCleanup(client.close)
        return client

    def exchange(self, request, port=None):
        """Returns all that the server sends before it closes."""
        client = self.connect(port).send(request)
        data = client.rest()
        client.close()
        return data

    def keep_alive(self, port=None):
        connection = http.client.HTTPConnection('127.0.0.1', port or self.port, timeout=PATIENCE_S)
        self.addCleanup(connection.close)
        return connection

    def ask(self, path, body=None, headers=None, method=None, port=None, on=None):
        """Returns the answer, with its body in `data`."""
        connection = on or self.keep_alive(port)
        connection.request(method or ('GET' if body is None else 'POST'), path, body, headers or {})
        answer = connection.getresponse()
        answer.data = answer.read()
        if not on:
            connection.close()
        return answer

    def websocket(self, how='', client=None, port=None):
        client = (client or self.connect(port)).send(f'GET /socket?how={how} HTTP/1.1\r\n{HANDSHAKE}\r\n')
        self.assertIn(b'Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n', client.until_empty_line())
        return client

    def await_members(self, count):
        self.soon(lambda: int(self.ask('/push', b'').data) == count)

    def await_log(self, text):
        self.soon(lambda: text in self.log())
