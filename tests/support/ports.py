"""ports.py - gives a test ports of loopback that no other test gets."""
import atexit
import errno
import random
import socket

PORTS = range(10000, 20000)  # below the ephemeral ports, so no client takes one while its server is down


def reserve_port(candidates=PORTS):
    """Returns a port, for TCP and UDP, that belongs to this OS process until it ends.

    A TCP socket is the lock. It binds without SO_REUSEADDR, which fails while any other socket has the port. Then it sets that
    option and does not listen, so a server that sets it can."""
    for port in random.sample(candidates, len(candidates)):
        holder = socket.socket()
        try:
            holder.bind(('127.0.0.1', port))
            with socket.socket(type=socket.SOCK_DGRAM) as probe:
                probe.bind(('127.0.0.1', port))
        except OSError as error:
            holder.close()
            if error.errno != errno.EADDRINUSE:
                raise
            continue
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        atexit.register(holder.close)
        return port
    raise OSError(f'no port of {candidates} is free')


def is_listening(port):
    with socket.socket() as client:
        return client.connect_ex(('127.0.0.1', int(port))) == 0
