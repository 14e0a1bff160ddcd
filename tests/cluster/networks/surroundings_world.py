"""Hosts and nodes for surroundings.py. It runs as root of a user namespace, with a network and PIDs of its own.

That network is a bridge between the hosts. Each host has its own network, name and hosts file."""
import contextlib
import ipaddress
import os
import shutil
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

MAPPER_PORT = 4369
PATIENCE_S = 40
ERLANG_LOOP = """io:format("ready~n"),
    (fun Loop() ->
         Peer = case io:get_line("") of eof -> halt(); Line -> list_to_atom(string:trim(Line)) end,
         Answer = net_adm:ping(Peer),
         disconnect_node(Peer),
         io:format("~w~n", [Answer]),
         Loop()
     end)()."""


def expect(is_true: bool, what: str) -> None:
    if not is_true:
        sys.exit(f"FAILED: {what}")


def await_true(condition: Callable[[], bool], what: str) -> None:
    """A node does not report when it has registered again."""
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        expect(time.monotonic() < deadline, what)
        time.sleep(0.1)


def bridge_open() -> None:
    subprocess.run(["sh", "-ec", "ip link set lo up; ip link add bridge0 type bridge; ip link set bridge0 up"], check=True)


def address_of(text: str) -> tuple[str, int]:
    """Reads the form of /proc/net/tcp."""
    digits, _, port = text.partition(":")
    packed = b"".join(int(digits[i:i + 8], 16).to_bytes(4, sys.byteorder) for i in range(0, len(digits), 8))
    return str(ipaddress.ip_address(packed)), int(port, 16)


class Host:
    """`addresses` gives each interface its address, as in 192.0.2.2/24."""

    def __init__(self, name: str, hosts: str, addresses: Sequence[str] = (), setup: str = "", has_dns: bool = False) -> None:
        Path(f"{name}.hosts").write_text(hosts)
        Path(f"{name}.nsswitch").write_text("passwd: files\ngroup: files\nhosts: files\n" if not has_dns else
                                             "passwd: files\ngroup: files\nhosts: files dns\n")
        self.holder = subprocess.Popen(["unshare", "--net", "--mount", "--uts", "sh", "-ec", f"""
            hostname {name}
            mount --bind {name}.hosts /etc/hosts
            mount --bind {name}.nsswitch /etc/nsswitch.conf
            {"mount --bind resolv.conf /etc/resolv.conf" if has_dns else ""}
            ip link set lo up
            echo
            exec sleep infinity"""], stdout=subprocess.PIPE)
        expect(self.holder.stdout is not None and self.holder.stdout.readline() == b"\n", f"the host {name} cannot be made")
        self.enter = [shutil.which("nsenter") or "nsenter", f"--target={self.holder.pid}", "--net", "--mount", "--uts", f"--wd={os.getcwd()}"]
        for i, address in enumerate(addresses):
            subprocess.run(["ip", "link", "add", f"{name}{i}", "up", "master", "bridge0", "type", "veth",
                            "peer", "name", f"eth{i}", "netns", str(self.holder.pid)], check=True)
            self.run(f"ip address add {address} dev eth{i} {'nodad' if ':' in address else ''}; ip link set eth{i} up")
        self.run(setup)

    def run(self, script: str) -> None:
        subprocess.run([*self.enter, "sh", "-ec", script], check=True)

    def sockets(self, state: str) -> Iterator[tuple[tuple[str, int], tuple[str, int]]]:
        """The local and the remote end of each TCP socket in that state of the kernel."""
        for file in ("tcp", "tcp6"):
            for line in Path(f"/proc/{self.holder.pid}/net/{file}").read_text().splitlines()[1:]:
                words = line.split()
                if words[3] == state:
                    yield address_of(words[1]), address_of(words[2])

    def listening(self, port: int = MAPPER_PORT) -> set[str]:
        return {address for (address, at), _ in self.sockets("0A") if at == port}

    def peers(self) -> set[str]:
        return {address for _, (address, _) in self.sockets("01")}

    def expect_mapper_at(self, wanted: set[str]) -> None:
        """epmd opens its listeners one after the other."""
        deadline = time.monotonic() + PATIENCE_S
        while (found := self.listening()) != wanted:
            expect(time.monotonic() < deadline, f"the port mapper listens at {sorted(found)}, not at {sorted(wanted)}")
            time.sleep(0.1)


class Node:
    """surroundings_node.c, or an Erlang node that does the same. Its log is in a file with its name."""

    def __init__(self, host: Host, name: str, command: Sequence[str], env: dict[str, str]) -> None:
        self.name = name
        self.log = Path(f"{name}.log")
        with self.log.open("a") as log:
            self.process = subprocess.Popen([*host.enter, *command], env=os.environ | env, text=True,
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        expect(self.answer() == "ready", f"{name} does not start")

    def answer(self) -> str:
        """Erlang logs to its standard output."""
        for line in self.process.stdout or ():
            if line.strip() in ("ready", "pong", "pang"):
                return line.strip()
            print(f"{self.name}: {line}", end="")
        return "ended"

    def does(self, line: str) -> bool:
        print(line, file=self.process.stdin, flush=True)
        return self.answer() == "pong"

    def expect_to_reach(self, other: "Node") -> None:
        await_true(lambda: self.does(other.name), f"{self.name} does not reach {other.name}")

    def end(self) -> None:
        self.process.communicate(timeout=PATIENCE_S)
        expect(self.process.returncode == 0, f"{self.name} ends with status {self.process.returncode}")


def erlang_command(name: str, port: int = 0, protocol: str = "inet_tcp") -> list[str]:
    return ["erl", "+S", "1", "+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none", "-noshell", "-hidden", "-sname", name,
            "-proto_dist", protocol, "-kernel", "inet_dist_listen_min", str(port), "-eval", ERLANG_LOOP]


def publish(outside: str, inside: str, port: int) -> None:
    """Forwards the connections to a port of the bridge, as Docker's proxy does."""
    def copy(source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)

    def forward(listener: socket.socket) -> None:
        while True:
            caller, _ = listener.accept()
            try:
                called = socket.create_connection((inside, port))
            except OSError:
                caller.close()
                continue
            for ends in ((caller, called), (called, caller)):
                threading.Thread(target=copy, args=ends, daemon=True).start()

    threading.Thread(target=forward, args=(socket.create_server((outside, port)),), daemon=True).start()
