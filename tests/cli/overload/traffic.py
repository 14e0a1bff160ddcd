"""traffic.py - clients that send at a fixed rate whatever the responses are, and a backend that is slow or hangs."""
import asyncio
import collections
import contextlib
import dataclasses
import itertools
import math
import socket
import struct
import time

import shop

RESET_AT_CLOSE = struct.pack('ii', 1, 0)  # or thousands of ports would stay in TIME_WAIT


@dataclasses.dataclass
class Request:
    sent_s: float
    latency_s: float = math.inf  # until it has ended
    has_succeeded: bool = False


class Clients:
    """Times are seconds since its creation. Each request has its own connection and X-Forwarded-For."""

    def __init__(self, port):
        self.port, self.start = port, time.monotonic()
        self.serials = itertools.count()
        self.streams = collections.defaultdict(list)  # the requests, by the name of their stream
        self.senders, self.exchanges = [], []

    def now(self):
        return time.monotonic() - self.start

    async def sleep_until(self, time_s):
        await asyncio.sleep(time_s - self.now())

    async def exchange(self, path, request):
        loop = asyncio.get_running_loop()
        with socket.socket() as client, contextlib.suppress(OSError):
            client.setblocking(False)
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET_AT_CLOSE)
            await loop.sock_connect(client, ('127.0.0.1', self.port))
            await loop.sock_sendall(client, f'GET {path} HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: c{next(self.serials)}\r\n\r\n'.encode())
            response = await loop.sock_recv(client, 4096)
            request.has_succeeded = response.startswith(b'HTTP/1.1 2')
        request.latency_s = self.now() - request.sent_s

    def send(self, path):
        """Returns a Request, which is updated when it ends."""
        request = Request(self.now())
        self.exchanges.append(asyncio.create_task(self.exchange(path, request)))
        return request

    def stream(self, name, path, rate, begin_s=0, end_s=math.inf):
        async def send_all():
            for count in itertools.count():
                time_s = begin_s + count / rate
                if time_s >= end_s:
                    return
                await self.sleep_until(time_s)
                self.streams[name].append(self.send(path))
        self.senders.append(asyncio.create_task(send_all()))

    def stop_streams(self):
        for sender in self.senders:
            sender.cancel()


class Backend:
    """An HTTP server that serves one call in `service_s`, and none while `is_up` is clear."""

    def __init__(self, service_s):
        self.service_s, self.free_at = service_s, 0
        self.is_up, self.turn = asyncio.Event(), asyncio.Lock()
        self.is_up.set()
        self.calls = set()

    async def __aenter__(self):
        self.listener = socket.create_server(('127.0.0.1', 0), backlog=socket.SOMAXCONN)
        self.listener.setblocking(False)
        self.port = self.listener.getsockname()[1]
        self.acceptor = asyncio.create_task(self.accept())
        return self

    async def __aexit__(self, *_):
        self.acceptor.cancel()
        with self.listener, contextlib.suppress(asyncio.CancelledError):
            await self.acceptor

    async def accept(self):
        while True:
            call, _ = await asyncio.get_running_loop().sock_accept(self.listener)
            self.calls.add(asyncio.create_task(self.serve(call)))

    async def wait_for_service(self):
        """The times are absolute, so that a sleep that ends late does not lower the capacity."""
        arrival = time.monotonic()
        async with self.turn:
            self.free_at = max(self.free_at, arrival) + self.service_s
            await asyncio.sleep(self.free_at - time.monotonic())

    async def serve(self, call):
        with call, contextlib.suppress(OSError):
            await self.is_up.wait()
            if self.service_s:
                await self.wait_for_service()
            call.send(shop.BACKEND_RESPONSE)
            await asyncio.get_running_loop().sock_recv(call, 4096)  # a close before libcurl's request would reset the connection
