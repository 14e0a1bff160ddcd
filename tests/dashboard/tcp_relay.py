"""tcp_relay.py - stands between a browser and a server on loopback, as a tunnel does. It can stall without closing."""
import contextlib
import socket
import threading
import time


class TcpRelay:
    def __init__(self, server_port: int) -> None:
        self.server_port = server_port
        self.listener = socket.create_server(('127.0.0.1', 0))
        self.port = self.listener.getsockname()[1]
        self.delay_s = 0.0  # before a connection's first byte
        self.gate = threading.Event()  # of new connections; their bytes pass while it is set
        self.gate.set()
        self.gates = [self.gate]

    def __enter__(self) -> 'TcpRelay':
        threading.Thread(target=self.accept, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        for gate in self.gates:
            gate.set()
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def stall(self) -> None:
        self.gate.clear()

    def resume(self) -> None:
        self.gate.set()

    def resume_only_for_new_connections(self) -> None:
        """As a router that has forgotten the others."""
        gate = threading.Event()
        gate.set()
        self.gates.append(gate)
        self.gate = gate

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                threading.Thread(target=self.serve, args=[client, self.gate], daemon=True).start()

    def serve(self, client: socket.socket, gate: threading.Event) -> None:
        time.sleep(self.delay_s)
        with contextlib.suppress(OSError), client, socket.create_connection(('127.0.0.1', self.server_port)) as server:
            responses = threading.Thread(target=self.forward, args=[server, client, gate], daemon=True)
            responses.start()
            self.forward(client, server, gate)
            responses.join()

    @staticmethod
    def forward(source: socket.socket, destination: socket.socket, gate: threading.Event) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                gate.wait()
                destination.sendall(data)
        gate.wait()
        with contextlib.suppress(OSError):
            destination.shutdown(socket.SHUT_WR)
