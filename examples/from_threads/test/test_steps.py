#!/usr/bin/env python3
"""test_steps.py PROGRAM - runs one step of the proxy between clients and a target, and checks what its page promises."""
import pathlib
import random
import re
import resource
import socket
import sys
import threading

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / 'tests/support'))
import procfs
import runner
from nodes import NodeCase
from waiting import PATIENCE_S

PROGRAM = pathlib.Path(sys.argv[1]).resolve()
STEP = int(PROGRAM.name[0])
IDLE_COUNT = 300  # more than the node has spare threads


def read_to_end(connection):
    return b''.join(iter(lambda: connection.recv(1 << 16), b''))


def from_step(first):
    """An earlier step does not promise this, so it does not have the test."""
    return lambda test: test if STEP >= first else None


class Proxy(NodeCase):
    def setUp(self):
        super().setUp()
        self.target = self.keep(socket.create_server(('127.0.0.1', 0)))
        self.proxy = self.spawn(PROGRAM, 0, self.target.getsockname()[1], env={**self.env, 'ES_SCHEDULERS': '2'})
        self.port = int(self.logged(r'listening on port (\d+)\n')[1])

    def keep(self, connection):
        connection.settimeout(PATIENCE_S)
        self.addCleanup(connection.close)
        return connection

    def logged(self, pattern):
        return self.proxy.soon(lambda: re.search(pattern, self.log()))

    def dial(self):
        return self.keep(socket.create_connection(('127.0.0.1', self.port)))

    def connect(self):
        """Both ends of a connection through the proxy."""
        return self.dial(), self.keep(self.target.accept()[0])

    def check_relays(self, client, server):
        for sender, receiver in (client, server), (server, client):
            sender.sendall(b'x')
            self.assertEqual(receiver.recv(1), b'x')

    def count(self, folder):
        return len(procfs.numbers(self.proxy.pid, folder))

    def test_an_answer_comes_after_a_half_close_and_is_counted(self):
        for total in 14, 28:
            client, server = self.connect()
            client.sendall(b'question')
            client.shutdown(socket.SHUT_WR)
            self.assertEqual(read_to_end(server), b'question')
            server.sendall(b'answer')
            server.close()
            self.assertEqual(read_to_end(client), b'answer')
            self.logged(f'\n{total} bytes in all')

    def test_a_slow_reader_gets_all_data_and_delays_no_other(self):
        client, server = self.connect()
        block, sent = b'.' + random.randbytes(1 << 16), bytearray()
        server.settimeout(0.1)
        with self.assertRaises(socket.timeout):  # the buffers on the way are full
            while len(sent) < 1 << 28:
                sent += block[:server.send(block)]
        self.check_relays(*self.connect())
        server.settimeout(PATIENCE_S)
        client.sendall(b'x')
        self.assertEqual(server.recv(1), b'x')
        rest = threading.Thread(target=lambda: (server.sendall(block), server.close()))
        rest.start()
        self.assertTrue(read_to_end(client) == sent + block)
        rest.join()

    @from_step(1)
    def test_idle_connections_need_few_threads(self):
        pairs = [self.connect() for _ in range(IDLE_COUNT)]
        for pair in pairs:
            self.check_relays(*pair)
        self.proxy.soon(lambda: self.count('task') <= 12)  # a loaded machine adds spare threads for a while

    @from_step(1)
    def test_a_crash_leaves_the_other_connections(self):
        other = self.connect()
        self.connect()[0].sendall(b'crash')
        self.logged('sigsegv')
        self.check_relays(*other)
        self.check_relays(*self.connect())

    @from_step(2)
    def test_a_crash_loses_no_descriptor_and_hangs_no_client(self):
        self.check_relays(*self.connect())
        before = self.count('fd')
        for _ in range(50):
            client, server = self.connect()
            client.sendall(b'crash')
            self.assertEqual(read_to_end(client), b'')
            self.assertEqual(read_to_end(server), b'')
        self.proxy.soon(lambda: self.count('fd') <= before)

    @from_step(3)
    def test_it_serves_again_after_a_lack_of_descriptors(self):
        other = self.connect()
        self.check_relays(*other)
        limits = resource.prlimit(self.proxy.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(self.proxy.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        waiting = self.dial()
        self.logged('accept_failed' if STEP == 3 else 'no descriptors left')
        resource.prlimit(self.proxy.pid, resource.RLIMIT_NOFILE, limits)
        waiting.close()
        self.check_relays(*other)
        self.dial().sendall(b'later')
        while self.keep(self.target.accept()[0]).recv(5) != b'later':
            pass  # the connection of `waiting`


if __name__ == '__main__':
    runner.main(sys.argv[2:])
