"""Hosts and nodes for surroundings.py. It runs as root of a user namespace, with a network and PIDs of its own.

That network is a bridge between the hosts. Each host has its own network, name and hosts file."""
import contextlib
import os
import shutil
import socket
import subprocess
import sys
import threading
from collections.abc import Sequence
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "support"))
import os_process
import procfs
import runner
from os_process import Child
from waiting import PATIENCE_S, soon

UNSHARE = ["unshare", "--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]
MAPPER_PORT = 4369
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


def need_namespaces(*tools: str) -> None:
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    runner.need("unshare", "nsenter", "mount", "hostname", "ip", "erl", *tools)
    trial = os_process.run(*UNSHARE, "sh", "-ec", "ip link add type bridge; ip link add type veth; ip address add 2001:db8::1 dev lo", status=None)
    if trial.returncode:
        runner.skip(f"this system refuses the namespaces, or their network: {trial.stderr.strip()}")


def bridge_open() -> None:
    os_process.run("sh", "-ec", "ip link set lo up; ip link add bridge0 type bridge; ip link set bridge0 up")


class Host:
    """`addresses` gives each interface its address, as in 192.0.2.2/24."""

    def __init__(self, name: str, hosts: str, addresses: Sequence[str] = (), setup: str = "", has_dns: bool = False) -> None:
        Path(f"{name}.hosts").write_text(hosts)
        Path(f"{name}.nsswitch").write_text("passwd: files\ngroup: files\nhosts: files\n" if not has_dns else
                                             "passwd: files\ngroup: files\nhosts: files dns\n")
        self.holder = Child("unshare", "--net", "--mount", "--uts", "sh", "-ec", f"""
            hostname {name}
            mount --bind {name}.hosts /etc/hosts
            mount --bind {name}.nsswitch /etc/nsswitch.conf
            {"mount --bind resolv.conf /etc/resolv.conf" if has_dns else ""}
            ip link set lo up
            echo
            exec sleep infinity""", stdout=subprocess.PIPE)
        self.holder.await_line("")
        self.enter = [shutil.which("nsenter") or "nsenter", f"--target={self.holder.pid}", "--net", "--mount", "--uts", f"--wd={os.getcwd()}"]
        for i, address in enumerate(addresses):
            os_process.run("ip", "link", "add", f"{name}{i}", "up", "master", "bridge0", "type", "veth", "peer", "name", f"eth{i}", "netns",
                           str(self.holder.pid))
            self.run(f"ip address add {address} dev eth{i} {'nodad' if ':' in address else ''}; ip link set eth{i} up")
        self.run(setup)

    def run(self, script: str) -> None:
        os_process.run(*self.enter, "sh", "-ec", script)

    def sockets(self, state: str) -> list[procfs.Socket]:
        return [each for each in procfs.sockets(self.holder.pid, "tcp", "tcp6") if each.state == state]

    def listening(self, port: int = MAPPER_PORT) -> set[str]:
        return {each.local[0] for each in self.sockets(procfs.LISTEN) if each.local[1] == port}

    def peers(self) -> set[str]:
        return {each.remote[0] for each in self.sockets(procfs.ESTABLISHED)}

    def expect_mapper_at(self, wanted: set[str]) -> None:
        """epmd opens its listeners one after the other."""
        soon(self.listening, f"the port mapper does not listen at {sorted(wanted)}", holds=lambda found: found == wanted)


class Node(Child):
    """surroundings_node.c, or an Erlang node that does the same. Its log is in a file with its name."""

    def __init__(self, host: Host, name: str, command: Sequence[str], env: dict[str, str]) -> None:
        self.name = name
        super().__init__(*host.enter, *command, log=f"{name}.log", env=os.environ | env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        print(self.await_line(), end="")

    def answer(self) -> str:
        """Erlang logs to its standard output."""
        for line in self.stdout or ():
            if line.strip() in ("pong", "pang"):
                return line.strip()
            print(f"{self.name}: {line}", end="")
        return "ended"

    def does(self, line: str) -> bool:
        print(line, file=self.stdin, flush=True)
        return self.answer() == "pong"

    def expect_to_reach(self, other: "Node") -> None:
        soon(lambda: self.does(other.name), f"{self.name} does not reach {other.name}")

    def end(self) -> None:
        self.communicate(timeout=PATIENCE_S)
        expect(self.returncode == 0, f"{self.name} ends with status {self.returncode}")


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
