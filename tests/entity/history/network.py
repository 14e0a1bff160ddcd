"""network.py - a network on loopback that can cut a node from the others or from the database, without root.

Each node has a port mapper of its own here, which gives it the port of a relay in place of that of another node."""
import contextlib
import itertools
import socket
import struct
import threading


def background(function, *arguments):
    def run():
        with contextlib.suppress(OSError):  # nodes are killed
            function(*arguments)
    threading.Thread(target=run, daemon=True).start()


def serve(handler, *arguments):
    """Returns a port whose connections go to `handler`."""
    listener = socket.create_server(('127.0.0.1', 0))

    def handle(connection):
        with connection:
            handler(connection, *arguments)

    def accept():
        while True:
            background(handle, listener.accept()[0])
    background(accept)
    return listener.getsockname()[1]


def forward(reader, writer, *events):
    with contextlib.suppress(OSError):
        writer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        data = True
        while data:
            data = reader.recv(1 << 16)
            for event in events:
                event.wait()
            writer.sendall(data)
    with contextlib.suppress(OSError):
        writer.shutdown(socket.SHUT_WR)


def splice(connection, port, *events):
    """Joins `connection` to a new one to `port`. Bytes pass only while all `events` are set."""
    with socket.create_connection(('127.0.0.1', port)) as peer:
        back = threading.Thread(target=forward, args=(peer, connection, *events), daemon=True)
        back.start()
        forward(connection, peer, *events)
        back.join()


class Network:
    def __init__(self, names):
        self.registered = {}
        self.creations = itertools.count(4)
        self.connected = {name: threading.Event() for name in names}  # while it is clear, that node's bytes wait
        self.reaches_database = {name: threading.Event() for name in names}  # the same, for its database_relay()
        for event in *self.connected.values(), *self.reaches_database.values():
            event.set()
        self.relays = {pair: serve(self.relay, *pair) for pair in itertools.permutations(names, 2)}
        self.mappers = {name: serve(self.map_ports, name) for name in [*names, 'operator']}

    def map_ports(self, connection, source):
        size = int.from_bytes(connection.recv(2, socket.MSG_WAITALL), 'big')
        request = connection.recv(size, socket.MSG_WAITALL)
        kind, body = request[:1], request[1:]
        if kind == b'x':  # ALIVE2_REQ
            port, name_size = struct.unpack_from('>H6xH', body)
            name = body[10:10 + name_size].decode()
            entry = self.registered[name] = port, body[2:]
            connection.sendall(struct.pack('>cBI', b'v', 0, next(self.creations)))
            with contextlib.suppress(OSError):
                connection.recv(1)
            if self.registered.get(name) is entry:
                del self.registered[name]
        elif kind == b'z':  # PORT_PLEASE2_REQ
            port, rest = self.registered.get(body.decode(), (0, b''))
            port = self.relays.get((source, body.decode()), port)
            connection.sendall(struct.pack('>cBH', b'w', 0, port) + rest if rest else b'w\1')
        elif kind == b'n':  # NAMES_REQ
            lines = ''.join(f'name {name} at port {port}\n' for name, (port, _) in self.registered.copy().items())
            connection.sendall(struct.pack('>I', self.mappers[source]) + lines.encode())

    def relay(self, connection, source, target):
        entry = self.registered.get(target)
        if entry:
            splice(connection, entry[0], self.connected[source], self.connected[target])

    def database_relay(self, name, port):
        """Returns the port at which that node reaches the database's `port`."""
        return serve(splice, port, self.reaches_database[name])
