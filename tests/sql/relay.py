"""relay.py - stands between a client and PostgreSQL, as a gateway does. It counts, holds back or drops what passes."""
import contextlib
import select
import socket
import struct
import threading
import time

IP_MINTTL, TTL_MAX = 21, 255
SSL_REQUEST, READY = struct.pack('>II', 8, 80877103), b'Z\0\0\0\5'


class Relay:
    """With an SSLContext it ends TLS itself, and sends each response in records of the largest size.

    The query for the server's role waits for `queue_s`, as in the queue of a busy pooler."""

    def __init__(self, server, address=('127.0.0.1', 0), tls=None, queue_s=0):
        self.server, self.tls, self.queue_s = server, tls, queue_s
        self.listener = socket.create_server(address)
        self.port = self.listener.getsockname()[1]
        self.uri = server.uri_of(ports=[self.port])
        self.clients, self.round_trips, self.role_queries = [], 0, 0
        self.is_open = threading.Event()  # new connections wait for it
        self.is_open.set()

    def __enter__(self):
        threading.Thread(target=self.accept, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.is_open.set()
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                self.clients.append(self.listener.accept()[0])
                threading.Thread(target=self.serve, args=[self.clients[-1]], daemon=True).start()

    def serve(self, client):
        self.is_open.wait()
        with contextlib.suppress(OSError), client, socket.create_connection(('127.0.0.1', self.server.port)) as server:
            if self.tls and client.recv(len(SSL_REQUEST)) == SSL_REQUEST:
                client.sendall(b'S')
                with self.tls.wrap_socket(client, server_side=True) as encrypted:
                    self.forward(encrypted, server)
            else:
                self.forward(client, server)

    def forward(self, client, server):
        response = b''
        while data := (source := select.select([client, server], [], [])[0][0]).recv(1 << 20):
            if source is client:
                if b'transaction_read_only' in data:
                    self.role_queries += 1
                    time.sleep(self.queue_s)
                server.sendall(data)
                continue
            response += data
            is_complete = response[-6:-1] == READY
            self.round_trips += response.count(READY)
            if is_complete or not response.startswith(b'1'):  # ParseComplete begins the response to a query
                client.sendall(response)
                response = b''

    @contextlib.contextmanager
    def dropping_packets(self):
        """The kernel acknowledges nothing that the clients send meanwhile: their packets have too low a TTL."""
        clients = [client for client in self.clients if client.fileno() >= 0]
        for client in clients:
            client.setsockopt(socket.IPPROTO_IP, IP_MINTTL, TTL_MAX)
        yield
        for client in clients:
            client.setsockopt(socket.IPPROTO_IP, IP_MINTTL, 0)
