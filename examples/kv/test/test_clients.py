#!/usr/bin/env python3
"""test_clients.py BUILD - 200 clients misbehave, while a good one is served and the memory stays within README.md's bound.

Each client misbehaves once; with ES_ROUNDS_DIVISOR=1 again and again for a minute."""
import collections
import concurrent.futures
import contextlib
import multiprocessing
import os
import select
import socket
import struct
import time

from test_redis import PATIENCE_S, Case, request
import procfs
import runner
from ports import reserve_port

MIB = 1 << 20
DURATION_S = 60 if os.environ.get('ES_ROUNDS_DIVISOR') == '1' else 0
CLIENTS, MAX_CONNECTIONS, STORE_BYTES, MEMORY_LIMIT_BYTES = 200, 210, 16 * MIB, 16 * MIB
BOUND_BYTES = 64 * MIB + STORE_BYTES + MAX_CONNECTIONS * (MEMORY_LIMIT_BYTES + 2 * MIB)
VALUE = b'v' * 1000000
MGET = request('MGET', *100 * ['large'])


def await_end(client):
    """Does not read. A byte that arrives at a closed socket causes a reset."""
    poll = select.poll()
    poll.register(client, select.POLLRDHUP)
    deadline = time.monotonic() + PATIENCE_S
    with contextlib.suppress(ConnectionError):
        while not poll.poll(1000):
            assert time.monotonic() < deadline, 'a client that does not read keeps its connection'
            client.sendall(b'\n')


def never_read(client, _):
    client.sendall(100 * request('GET', 'large'))
    await_end(client)


def never_read_100_mb(client, _):
    client.sendall(MGET)
    await_end(client)


def read_100_mb(client, replies):
    client.sendall(MGET)
    assert replies.readline() == b'*100\r\n'
    value = bytearray(len(VALUE) + 2)
    for _ in range(100):
        assert replies.readline() == b'$1000000\r\n'
        assert replies.readinto(value) == len(value)


def drip(client, replies):
    for byte in request('SET', 'drip', 'x'):
        client.sendall(bytes([byte]))
        time.sleep(0.1)
    assert replies.readline() == b'+OK\r\n'


def reset(client, replies):
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
    client.sendall(MGET + b'*2\r\n$3')
    assert replies.readline() == b'*100\r\n'


def subscribe_without_end(client, replies):
    """kv has each name twice: in the connection's table, and in the registry."""
    name_bytes, batch = 2000, 16
    with contextlib.suppress(ConnectionError):
        for first in range(0, MEMORY_LIMIT_BYTES // (2 * name_bytes) + batch, batch):
            client.sendall(request('SUBSCRIBE', *(f'{id(client)} {first + i}'.ljust(name_bytes) for i in range(batch))))
            if b':%d\r\n' % (first + batch) not in replies:
                return
        raise AssertionError('a subscriber exceeds its memory limit')


KINDS = 2 * [never_read, drip, reset, subscribe_without_end] + [read_100_mb, never_read_100_mb]


def misbehave(port, kind, deadline):
    rounds = 0
    while not rounds or time.monotonic() < deadline:
        with socket.create_connection(('127.0.0.1', port), PATIENCE_S) as client, client.makefile('rb') as replies:
            kind(client, replies)
        rounds += 1
        time.sleep(0.1)
    return collections.Counter({kind.__name__: rounds})


def crowd(port):
    deadline = time.monotonic() + DURATION_S
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        counts = pool.map(lambda i: misbehave(port, KINDS[i % len(KINDS)], deadline), range(CLIENTS))
        print('connections:', dict(sum(counts, collections.Counter())))


class Crowd(Case):
    def test_200_clients_misbehave(self):
        port = reserve_port()
        self.start('a', 'single', '--set', f'kv.store_bytes={STORE_BYTES}',
                   '--set', f'kv.listen=#{{address => {port}, max_connections => {MAX_CONNECTIONS}}}')
        self.ports['a'] = port
        client, replies = self.connect()
        client.sendall(request('SET', 'large', VALUE))
        self.assertEqual(replies.readline(), b'+OK\r\n')

        # In this OS process the good client would wait for the lock of the interpreter.
        others = multiprocessing.get_context('fork').Process(target=crowd, args=[port])
        others.start()
        self.addCleanup(others.kill)
        times_ms = []
        while others.is_alive():
            began = time.monotonic()
            client.sendall(request('INCR', 'n'))
            self.assertEqual(replies.readline(), b':%d\r\n' % (len(times_ms) + 1))
            times_ms.append(1000 * (time.monotonic() - began))
            others.join(0.01)
        self.assertEqual(others.exitcode, 0, self.log()[-4000:])

        peak_bytes = 1024 * int(procfs.status(self.nodes['a'].pid)['VmHWM'].split()[0])
        times_ms.sort()
        print(f'resident: at most {peak_bytes // MIB} MiB of {BOUND_BYTES // MIB}; {len(times_ms)} requests of the good client: '
              f'median {times_ms[len(times_ms) // 2]:.1f} ms, 99th percentile {times_ms[len(times_ms) * 99 // 100]:.1f} ms')
        self.assertLess(peak_bytes, BOUND_BYTES)
        self.soon(lambda: '{active,1}' in self.engset('call', 'a', 'listener', 'count_children'))


if __name__ == '__main__':
    runner.main([])
