"""support.py - starts a program, and queries its node without the command: src/observe/attach/protocol.h."""
import contextlib
import ctypes
import io
import pathlib
import signal
import socket
import struct
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import procfs
from os_process import Child
from waiting import PATIENCE_S, soon

MARK = 'engset/watch'
# The findings of doctor that are true of any program on a machine that holds it up.
OF_DELAY = {'overload', 'bottleneck', 'no_reply', 'timeouts', 'blocked', 'blocking'}


class QueryError(Exception):
    pass


def watch_times_ms(first_ms=2000):
    """Yields longer and longer times for doctor, since a culprit that gets no core shows nothing. Fails when they add up to PATIENCE_S."""
    yield first_ms
    watched_ms = 0
    while watched_ms < 1000 * PATIENCE_S:
        duration_ms = min(max(watched_ms, 2000), 16000)
        yield duration_ms
        watched_ms += duration_ms
    raise AssertionError('doctor has not given the expected reply')


def encode(value):
    if isinstance(value, dict):
        return struct.pack('>cI', b't', len(value)) + b''.join(encode(part) for pair in value.items() for part in pair)
    if isinstance(value, int):
        return struct.pack('<cB?Q', b'n', 8, value < 0, abs(value))
    return struct.pack('>cI', b'm', len(value.encode())) + value.encode()


def decode(stream):
    tag = stream.read(1)
    if tag == b'j':
        return []
    if tag == b'w':
        return {b'true': True, b'false': False, b'null': None}[stream.read(stream.read(1)[0])]
    if tag == b'n':
        size, sign = stream.read(2)
        return (-1) ** sign * int.from_bytes(stream.read(size), 'little')
    number, = struct.unpack('>i', stream.read(4))
    if tag == b'm':
        return stream.read(number).decode(errors='replace')
    if tag == b'l':
        return [decode(stream) for _ in range(number)] + decode(stream)
    if tag == b't':
        return {decode(stream): decode(stream) for _ in range(number)}
    assert tag == b'b', tag
    return number


def threads(pid):
    """Returns the oldest thread of each name."""
    return {status['Name']: int(status['Pid']) for status in reversed(procfs.threads(pid))}


def listener(pid):
    return next(('\0' + name for name in threads(pid) if name.startswith('engset@')), None)


class Connection(contextlib.AbstractContextManager):
    def __init__(self, pid):
        soon(lambda: self.connect(pid))

    def __exit__(self, *_):
        self.socket.close()

    def connect(self, pid):
        address = listener(pid)
        if not address:
            ctypes.CDLL(None).tgkill(pid, threads(pid)[MARK], signal.SIGRTMIN + 5)
            return False
        with socket.socket(socket.AF_UNIX) as self.socket, contextlib.suppress(ConnectionError):
            self.socket.settimeout(PATIENCE_S)
            self.socket.connect(address)
            self.receive()
            self.socket = self.socket.dup()
            return True
        return False

    def read(self, size):
        data = bytearray()
        while len(data) < size:
            if not (part := self.socket.recv(size - len(data))):
                raise ConnectionError('the node has closed the connection')
            data += part
        return data

    def receive(self):
        reply = decode(io.BytesIO(self.read(int.from_bytes(self.read(4), 'big'))[1:]))
        if isinstance(reply, str):
            raise QueryError(reply)
        return reply

    def send_packet(self, packet):
        self.socket.sendall(struct.pack('>I', len(packet)) + packet)

    def send(self, name, /, **arguments):
        self.send_packet(b'\x83' + encode({'query': name, **arguments}))

    def query(self, name, /, **arguments):
        self.send(name, **arguments)
        return self.receive()


def query(pid, name, /, **arguments):
    with Connection(pid) as connection:
        return connection.query(name, **arguments)


class Node(Child):
    """A program that prints the line `ready`."""

    def __init__(self, *command, **options):
        super().__init__(*command, log=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, **options)
        self.await_line()

    def query(self, name, /, **arguments):
        return query(self.pid, name, **arguments)

    def doctor(self, command, *arguments):
        return self.engset(command, 'doctor', '--timeout', f'{PATIENCE_S}s', *arguments)

    def engset(self, command, subcommand, *arguments):
        """Runs `COMMAND SUBCOMMAND PID ARGUMENTS`, where `command` is the path of engset."""
        return os_process.run(command, subcommand, str(self.pid), *arguments, status=None)
