"""Proves the options of examples/erlang_node. The program is its own port mapper, and this one makes the handshake.

    options.py PROGRAM"""
import contextlib
import hashlib
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "support"))
import os_process
import procfs
from nodes import environment_of
from os_process import Child

LIMIT_S = 40  # less than three quarters of the default tick time
FLAGS = 0x1403070F94  # those that every release demands
PUBLISHED = 1


def read(peer: socket.socket) -> bytes:
    """A message of the handshake; empty: the connection is closed."""
    size = int.from_bytes(peer.recv(2, socket.MSG_WAITALL), "big")
    data = b""
    while len(data) < size and (more := peer.recv(size - len(data))):
        data += more
    return data


def write(peer: socket.socket, data: bytes) -> None:
    peer.sendall(struct.pack(">H", len(data)) + data)


@contextlib.contextmanager
def connection(mapper: int, alive: bytes, cookie: str) -> Iterator[tuple[socket.socket, int, bool]]:
    """The socket, the flags of the node, and whether it has accepted the cookie."""
    with socket.create_connection(("127.0.0.1", mapper), LIMIT_S) as asked:
        write(asked, b"z" + alive)
        _, result, port = struct.unpack(">BBH", asked.makefile("rb").read(4))
        assert result == 0
    with socket.create_connection(("127.0.0.1", port), LIMIT_S) as peer:
        name = cookie.encode() + b"@127.0.0.1"
        write(peer, b"N" + struct.pack(">QIH", FLAGS, 7, len(name)) + name)
        assert read(peer) == b"sok"
        flags, challenge = struct.unpack_from(">QI", read(peer), 1)
        write(peer, b"r\0\0\0\1" + hashlib.md5(f"{cookie}{challenge}".encode()).digest())
        yield peer, flags, read(peer).startswith(b"a")


@contextlib.contextmanager
def node(command: list[str], home: str, name: str = "c1") -> Iterator[tuple[int, int, str]]:
    """The OS pid of the program, the port of its mapper, and what it has printed until it was ready."""
    env = environment_of(home)
    with Child(*command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as program:
        yield program.pid, int(env["ERL_EPMD_PORT"]), program.await_line(f"{name}@127.0.0.1 is ready")


def main(program: str, home: str) -> None:
    file = Path(home, "cookie")
    file.write_text("from_the_file")
    file.chmod(0o400)
    with node([program, "--name", "other@127.0.0.1", "--cookie-file", str(file), "--hidden"], home, "other") as (_, mapper, said):
        assert "--cookie shows" not in said, said
        with connection(mapper, b"other", "from_the_file") as (_, flags, is_accepted):
            assert is_accepted and not flags & PUBLISHED
        with connection(mapper, b"other", "wrong") as (_, _, is_accepted):
            assert not is_accepted
    with node([program, "--cookie", "from_the_line", "--ticktime", "1"], home) as (pid, mapper, said):
        assert "--cookie shows the cookie to all users: use --cookie-file" in said and "from_the_line" not in said, said
        arguments = procfs.path(pid, "cmdline").read_bytes()
        assert b"--cookie\0" in arguments and b"from_the_line" not in arguments, arguments
        with connection(mapper, b"c1", "from_the_line") as (peer, flags, is_accepted):
            assert is_accepted and flags & PUBLISHED
            deadline = time.monotonic() + LIMIT_S
            while peer.recv(4096):  # until the node gives up a peer that is silent
                assert time.monotonic() < deadline
    for options, status in ((["--no-such-option"], 2), (["--cookie-file", f"{home}/missing/cookie"], 1)):
        ended = os_process.run(program, *options, status=None, env=environment_of(home), timeout=LIMIT_S)
        assert ended.returncode == status and ended.stderr, ended


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        main(sys.argv[1], folder)
